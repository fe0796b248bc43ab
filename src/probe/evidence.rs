//! Defines evidence: information from one member that can only be checked together with other members.
//!
//! The most common kinds are a [`Definition`], which says that a name exists, and a [`Reference`], which requires it.
//!
//! Many of their fields exist for container registries. There, the tag `app:1` refers to a *manifest*, which is the
//! *parent* of the references to the image's layers. Each repository is a *scope*: it can only serve a layer that is
//! both stored in the registry and *linked* into that repository.

use std::borrow::Cow;
use std::sync::Arc;

use veritar_core::KeyHash;
use veritar_core::code::{self, Code, Severity};

use crate::checksums::{ChecksumList, FileTable};
use crate::image::ImagePart;
use crate::pki::{Certificate, PublicHalf};
use crate::postgres::{DataFile, WalSegment};
use crate::raft;
use crate::result::{ContentFault, ProbeResult};
use crate::sqlite::DatabasePart;

/// A member and its probe result, kept for a comparison with other members.
#[derive(Clone)]
pub struct MemberEvidence {
    /// The member's path, which is shortened if it is very long.
    pub path: Vec<u8>,
    /// Its offset in the archive.
    pub offset: u64,
    /// The result that contains the evidence.
    pub result: Arc<ProbeResult>,
}

impl MemberEvidence {
    /// Creates a fault that is located at this member.
    pub fn fault(&self, code: &'static Code, message: String) -> ComparedFault {
        ComparedFault { member: Some((self.path.clone(), Some(self.offset))), ..ComparedFault::new(code, message) }
    }
}

/// A fault that only shows when members are compared.
#[derive(Debug)]
pub struct ComparedFault {
    /// The problem, with its finding code.
    pub fault: ContentFault,
    /// The path and offset of the member at which the fault is reported.
    pub member: Option<(Vec<u8>, Option<u64>)>,
    /// Number of further faults with the same code and severity, which were dropped.
    pub further: u64,
}

impl ComparedFault {
    /// Creates a fault that is not located at any member.
    pub(crate) fn new(code: &'static Code, message: String) -> Self {
        Self { fault: ContentFault { code, severity: None, message, offset: None }, member: None, further: 0 }
    }

    /// Creates a fault which says that a limit prevented part of the comparison.
    pub fn limit_reached(message: impl Into<String>) -> Self {
        Self::new(&code::LIMIT_REACHED, message.into())
    }
}

/// One member's contribution to a check that involves several members.
#[derive(Debug)]
pub enum Evidence {
    /// A name that references may lead to.
    Definition(Definition),
    /// The member has an unknown name, so it may be what any reference with this role leads to.
    Unnamed(String),
    /// A name that must be defined by some member.
    Reference(Reference),
    /// A part of a container image.
    Image(ImagePart),
    /// A WAL file of a Raft log.
    RaftLog(Box<raft::WalFile>),
    /// A file in the WAL directory of a Raft log that is not itself part of the log.
    RaftLeftover(raft::Leftover),
    /// The index of the last Raft log entry that was applied to an etcd database.
    RaftApplied(u64),
    /// A snapshot of a Raft log.
    RaftSnapshot(Box<raft::RaftSnapshot>),
    /// The encryption keys of a Raft log, from a Swarm node's key file.
    SwarmKey(Box<raft::SwarmKeyFile>),
    /// The public half of the first private key in a file.
    PrivateKey(PublicHalf),
    /// The certificates in a file, in the order in which they appear.
    Certificates(Vec<Certificate>),
    /// The expected checksums of files, from a checksum list.
    Checksums(Box<ChecksumList>),
    /// Files and their actual checksums.
    Files(FileTable),
    /// An SQLite database, or its log.
    DatabasePart(DatabasePart),
    /// A segment of PostgreSQL's WAL.
    WalSegment(Box<WalSegment>),
    /// A file in a PostgreSQL data directory that describes which other files the server needs.
    DataFile {
        /// The directory that the file describes.
        directory: Vec<u8>,
        /// The parsed content of the file.
        file: Box<DataFile>,
    },
}

/// Defines a name that other members can refer to, such as the digest of a blob or the key of a row.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Definition {
    /// The defined name.
    pub name: String,
    /// The namespace in which the name is defined. For example, each registry in an archive has its own, so that a blob
    /// in one registry does not satisfy a reference in another.
    pub namespace: Vec<u8>,
    /// Size in bytes, if known.
    pub size: Option<u64>,
    /// If this is set, the definition only links `name` into a scope, such as a repository of a registry. Another
    /// member must define the name itself, without a scope.
    pub scope: Option<String>,
    /// Whether the name may belong to an image manifest. If `scope` is also set, the name is linked into the scope only
    /// for references that have [`Reference::must_be_manifest`].
    pub is_manifest: bool,
    /// If this is set, the definition only says that `name` is the configuration of the platform that `docker save`
    /// has saved. The other platforms of its image then need not be complete.
    pub is_saved_platform: bool,
    /// If the member is a full backup, the number of the last change that it contains. See [`Reference::needed_after`].
    pub full_up_to: Option<u64>,
}

/// A value that no other member of the same directory may have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UniqueValue {
    /// Describes the value in messages. The value itself may be a secret.
    pub name: Arc<str>,
    /// The hash of the directory, the name and the value.
    pub hash: KeyHash,
}

/// Requires that a name is defined.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reference {
    /// A word or two for messages that describe the target, such as `layer`, `config` or `link target`.
    pub role: Cow<'static, str>,
    /// The name that must be defined.
    pub name: String,
    /// The namespace in which the name is looked up. See [`Definition::namespace`].
    pub namespace: Vec<u8>,
    /// The size that the definition must have, if the reference states one.
    pub size: Option<u64>,
    /// The severity of a broken reference, if it differs from the default of the finding code.
    pub severity: Option<Severity>,
    /// The name of the item that contains this reference, such as the manifest that lists a layer.
    ///
    /// A reference without a parent is always checked. One with a parent is checked only if something refers to the
    /// parent, so an unused manifest may lack its layers. It also inherits a lower severity: if a missing manifest
    /// would only be a warning, so is a missing layer of that manifest.
    pub parent: Option<String>,
    /// The scope that needs this name. The scope also needs everything that the named item refers to.
    pub scope: Option<String>,
    /// Whether the name must be that of an image manifest.
    pub must_be_manifest: bool,
    /// Whether the name must also be linked into each scope that needs it.
    pub must_be_linked: bool,
    /// Whether `parent` is incomplete if the name is missing.
    pub need: Need,
    /// Whether to report the reference if the name is defined but incomplete, such as a tag whose image lacks a layer.
    pub must_be_complete: bool,
    /// For a reference from an incremental backup to its predecessor, the number of the first change in the incremental
    /// backup. The reference is not checked if a full backup already contains that change.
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
