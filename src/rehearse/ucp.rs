//! Rehearses a UCP backup: restores its etcd database, and tests its server certificate in a TLS handshake.
//!
//! UCP (Universal Control Plane) is the management layer of Docker Enterprise. A *rehearsal* is a trial restore.
//! Running UCP itself needs the vendor's images. The module `ucp_restore` does that on request.

use std::collections::BTreeSet;
use std::path::Path;

use veritar_core::{code, escaped_message};
use veritar_history::document::Restored;
use zeroize::Zeroizing;

use super::{Failure, Rehearsal, RehearsalContext, VerifiedArchive, etcd, tls, ucp_restore};

/// The directory of the certificate that UCP presents to browsers, nodes and other clients.
const CERTIFICATES: &[u8] = b"ucp-controller-server-certs";
const KEY: &str = "key.pem";
const CERTIFICATE: &str = "cert.pem";
/// The authority that issued the certificate.
const AUTHORITY: &str = "ca.pem";
/// The file name of the etcd snapshot in the archive.
const SNAPSHOT_MEMBER: &[u8] = b"etcd.backup.db";

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    etcd::check_programs()?;
    let work = context.options.work_dir()?;

    let mut contents = Contents::default();
    let select = |path: &[u8]| {
        contents.add_member(path);
        Ok(extracted_name(path))
    };
    rehearsal.step("extract", || context.extract(archive, &work, "data", select))?;
    let Contents { snapshots, containers } = contents;

    let data = work.path().join("data");
    check_certificate(&data, rehearsal);

    match snapshots {
        1 => etcd::restore(&data.join(etcd::SNAPSHOT), &work, context.options, rehearsal)?,
        0 => {
            let message = "the database was not restored, because backups before UCP 3.2 contain no etcd snapshot";
            rehearsal.add(&code::REHEARSE_UNSUPPORTED, message);
        }
        _ => {
            let message = format!("the archive has {snapshots} snapshots of etcd, expected one");
            return Err(Failure::Finding(&code::REHEARSE_NOT_RESTORED, message));
        }
    }

    // UCP's own restore creates another work directory, so this one is removed first.
    drop(work);
    if context.options.with_ucp { ucp_restore::rehearse(archive, &containers, context, rehearsal) } else { Ok(()) }
}

/// The facts about a UCP backup that the paths of its members reveal.
#[derive(Default)]
struct Contents {
    /// The number of etcd snapshots.
    snapshots: usize,
    /// The names of the containers that were running during the backup.
    containers: BTreeSet<String>,
}

impl Contents {
    fn add_member(&mut self, path: &[u8]) {
        let components: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
        match components[..] {
            [.., SNAPSHOT_MEMBER] => self.snapshots += 1,
            [name] => self.containers.extend(container(name)),
            _ => {}
        }
    }
}

/// Returns the file name to extract a member to, or `None` if the rehearsal does not need the member.
fn extracted_name(path: &[u8]) -> Option<Vec<u8>> {
    let components: Vec<&[u8]> = path.split(|byte| *byte == b'/').collect();
    let is_wanted = |name: &[u8]| [KEY, CERTIFICATE, AUTHORITY].iter().any(|wanted| wanted.as_bytes() == name);
    match components[..] {
        [.., CERTIFICATES, name] if is_wanted(name) => Some(name.to_vec()),
        [.., SNAPSHOT_MEMBER] => Some(etcd::SNAPSHOT.into()),
        _ => None,
    }
}

/// Tests the certificate that was extracted to `directory`, if there is one, and adds the result to `rehearsal`.
fn check_certificate(directory: &Path, rehearsal: &mut Rehearsal) {
    let Some(accepted) = rehearsal.rehearsal_only_step("serve the certificate", || serve_certificate(directory)) else {
        return;
    };
    rehearsal.restored.push(Restored {
        what: "certificate".into(),
        expected: 1,
        restored: u64::from(accepted.is_ok()),
    });
    if let Err(reason) = accepted {
        let message = format!("clients reject the certificate of the controller: {}", escaped_message(&reason));
        rehearsal.add(&code::REHEARSE_CERTIFICATE, message);
    }
}

/// Returns the name of the container that a member describes, such as `ucp-proxy` for `ucp-proxy.json`. The backup has
/// such a file for each running container.
///
/// Returns `None` for the containers of Swarm services, whose names have dots, as in `ucp-agent.NODE.TASK`. Swarm gives
/// them new names after a restore, so the old names cannot be expected there.
fn container(member: &[u8]) -> Option<String> {
    let name = std::str::from_utf8(member).ok()?.strip_suffix(".json")?;
    (name.starts_with("ucp-") && !name.contains('.')).then(|| name.to_owned())
}

/// Tests whether a client accepts the certificate. Returns `None` if the certificate, its key or its authority is
/// missing.
fn serve_certificate(directory: &Path) -> Option<Result<(), String>> {
    let read = |name: &str| std::fs::read(directory.join(name)).ok().filter(|content| !content.is_empty());
    let key = Zeroizing::new(read(KEY)?);
    Some(tls::handshake(&read(CERTIFICATE)?, &key, &read(AUTHORITY)?))
}
