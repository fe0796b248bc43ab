//! Checks the Raft log in which the managers of a Docker Swarm store its state.
//!
//! The log is a sequence of numbered *entries*, which are stored in write-ahead log (WAL) files. A *snapshot* holds the
//! state up to one entry, and replaces the entries before it. A *term* is the period of one leader. Each kind of file
//! has a probe, and `node` then checks the files of a node together.
//!
//! ```text
//! swarm-node.key ─ raft-dek ◄─ unlock key          <seq>-<index>.wal  <seq+1>-<index>.wal  …
//!                     │                             checksum ───────► checksum ───────►
//!                     └── decrypts ──► <term>-<index>.snap  +  every entry after it
//! ```
//! The framing and the checksums come from etcd, so the log of an etcd server can be checked as well. SwarmKit adds the
//! encryption of entries and snapshots. The structure and the checksums can be verified without any key.

mod decryption;
mod encryption;
mod file_name;
mod frames;
mod hidden_records;
mod key_file;
mod leftover;
mod node;
mod nodes;
mod object_content;
mod snapshot;
mod snapshot_content;
mod store;
mod unlock;
mod unlock_key;
mod wal_file;

pub(crate) use key_file::KIND as SWARM_KEY;
pub use key_file::SwarmKeyFile;
pub use leftover::Leftover;
pub use node::{NodeFiles, NodeReport, check_node};
pub use nodes::{SwarmCheck, check_nodes};
pub use object_content::SwarmContent;
pub(crate) use snapshot::KIND as RAFT_SNAPSHOT;
pub use snapshot::RaftSnapshot;
pub use store::{SwarmNetwork, SwarmObject, SwarmObjectKind, SwarmObjects, SwarmStore};
pub use unlock::{UnlockError, unlock_key_file};
pub use unlock_key::UnlockKey;
pub(crate) use wal_file::KIND as RAFT_LOG;
pub use wal_file::WalFile;

use std::sync::{Mutex, MutexGuard, PoisonError};

use zeroize::Zeroizing;

use crate::protobuf;

/// Appends to a buffer of secret data. It grows the buffer itself, because `Vec` would free the old allocation without
/// zeroing it.
fn extend(buffer: &mut Zeroizing<Vec<u8>>, bytes: &[u8]) {
    let length = buffer.len().saturating_add(bytes.len());
    if length > buffer.capacity() {
        let mut larger = Zeroizing::new(Vec::with_capacity(length.max(buffer.len().saturating_mul(2))));
        larger.extend_from_slice(buffer);
        *buffer = larger;
    }
    buffer.extend_from_slice(bytes);
}

fn lock<T>(shared: &Mutex<T>) -> MutexGuard<'_, T> {
    shared.lock().unwrap_or_else(PoisonError::into_inner)
}
