//! Facts about a member that can only be checked together with other members.

use std::borrow::Cow;
use std::sync::Arc;

use veritar_core::code::{self, Code, Severity};

use crate::checksums::{ChecksumList, FileTable};
use crate::image::ImagePart;
use crate::pki::{Certificate, PublicHalf};
use crate::postgres::{DataFile, WalSegment};
use crate::raft;
use crate::result::{ContentFault, ProbeResult};
use crate::sqlite::DatabasePart;

/// A member and what a probe found in it, to compare it with others.
pub struct MemberEvidence {
    /// Its path, perhaps clipped.
    pub path: Vec<u8>,
    /// Its offset in the archive.
    pub offset: u64,
    /// What the probe found.
    pub result: Arc<ProbeResult>,
}

impl MemberEvidence {
    /// A fault of this member.
    pub fn fault(&self, code: &'static Code, message: String) -> ComparedFault {
        ComparedFault { member: Some((self.path.clone(), Some(self.offset))), ..ComparedFault::new(code, message) }
    }
}

/// A fault that only shows when members are compared.
#[derive(Debug)]
pub struct ComparedFault {
    /// The problem, with its finding code.
    pub fault: ContentFault,
    /// Path and offset of the member to report it for.
    pub member: Option<(Vec<u8>, Option<u64>)>,
    /// Number of further faults with the same code and severity, which were dropped.
    pub further: u64,
}

impl ComparedFault {
    /// A fault of no member in particular.
    pub(crate) fn new(code: &'static Code, message: String) -> Self {
        Self { fault: ContentFault { code, severity: None, message, offset: None }, member: None, further: 0 }
    }

    /// Says that not everything was compared.
    pub fn limit_reached(message: impl Into<String>) -> Self {
        Self::new(&code::LIMIT_REACHED, message.into())
    }
}

/// What one member contributes to a check over several members.
#[derive(Debug)]
pub enum Evidence {
    /// A name that references may lead to.
    Definition(Definition),
    /// A name that must be defined by some member.
    Reference(Reference),
    /// What a member says about a container image.
    Image(ImagePart),
    /// A WAL file of a Raft log.
    RaftLog(Box<raft::WalFile>),
    /// A file beside the WAL files of a Raft log.
    RaftLeftover(raft::Leftover),
    /// The last entry of a Raft log that a database of etcd has.
    RaftApplied(u64),
    /// A snapshot of a Raft log.
    RaftSnapshot(Box<raft::RaftSnapshot>),
    /// The encryption keys of a Raft log, from a Swarm node's key file.
    SwarmKey(Box<raft::SwarmKeyFile>),
    /// The public half of the first private key in a file.
    PrivateKey(PublicHalf),
    /// The certificates of a file, in its order.
    Certificates(Vec<Certificate>),
    /// Files and their checksums, as a member lists them.
    Checksums(Box<ChecksumList>),
    /// Files and their actual checksums.
    Files(FileTable),
    /// An SQLite database, or its log.
    DatabasePart(DatabasePart),
    /// A segment of PostgreSQL's WAL.
    WalSegment(Box<WalSegment>),
    /// What a file in a data directory of PostgreSQL says about the rest of it.
    DataFile {
        /// The data directory.
        folder: Vec<u8>,
        /// What the file says.
        file: Box<DataFile>,
    },
}

/// Defines a name that references may lead to: a blob's digest, a row's key.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Definition {
    /// The defined name.
    pub name: String,
    /// Where the name is valid. Two registry storages in one archive may hold the same digest, and each must have it.
    pub namespace: Vec<u8>,
    /// Size in bytes, if known.
    pub size: Option<u64>,
    /// If set, this only links `name` into a scope (a registry repository); another member defines it without a scope.
    pub scope: Option<String>,
    /// Whether the name is, or may be, that of an image manifest. Such a link makes only manifests available.
    pub is_manifest: bool,
    /// Whether the name must be unique.
    pub is_unique: bool,
    /// If the member is a full backup: the last change in it, see [`Reference::needed_after`].
    pub full_up_to: Option<u64>,
}

/// Requires that a name is defined.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reference {
    /// What is referred to, in a word or two: `layer`, `config`, `link target`.
    pub role: Cow<'static, str>,
    /// The name that must be defined.
    pub name: String,
    /// Where the name is valid, as in [`Definition`].
    pub namespace: Vec<u8>,
    /// The size that the definition must have, if the reference states one.
    pub size: Option<u64>,
    /// Severity if the reference is broken, instead of the code's own.
    pub severity: Option<Severity>,
    /// The name that this reference belongs to, such as the manifest that lists a layer. The reference is checked only
    /// if something refers to that name, and is at most as severe as the reference to it. `None` is always checked.
    pub parent: Option<String>,
    /// The scope that needs the name, and everything that it refers to in turn.
    pub scope: Option<String>,
    /// Whether the name must be that of an image manifest.
    pub must_be_manifest: bool,
    /// Whether the name must also be linked into each scope that needs it.
    pub must_be_linked: bool,
    /// Whether `parent` is incomplete if the name is missing.
    pub need: Need,
    /// Whether to report the reference if the name is defined but incomplete, such as a tag whose image lacks a layer.
    pub must_be_complete: bool,
    /// The first change in an incremental backup. If a full backup has it, too, the reference to the previous one is not checked.
    pub needed_after: Option<u64>,
}

/// How an item, such as an image, depends on a name that it refers to.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum Need {
    /// The item is incomplete without the name.
    #[default]
    Required,
    /// The item needs at least one complete alternative, such as one platform of an image.
    Alternative,
    /// The item is complete without the name.
    Optional,
}
