//! Provides the name of an archive in a report, and the cluster and host that the archive comes from.
//!
//! There are two sources for these facts. The rules *capture* some from the content of the archive. Others are
//! *recorded* in the receipt.

use veritar_core::known::{Capture, CapturedValue, capture, recorded};
use veritar_core::{base_name_str, parent_path_str};

use super::{ArchiveRecord, Database};
use crate::census::Profile;

impl ArchiveRecord {
    /// Returns all dumps and databases, including the backup itself if it is one.
    pub fn all_databases(&self) -> Vec<Database> {
        [&self.databases[..], &self.facts().other_databases].concat()
    }

    /// Returns the path or URL of the archive, for a command.
    #[must_use]
    pub fn source_path(&self) -> std::path::PathBuf {
        crate::text_or_bytes::exact_path(&self.source, self.source_base64.as_deref())
    }

    /// Returns the identifier of the cluster that the archive comes from. If the archive does not state it or cannot be
    /// read, it is taken from the receipt.
    pub fn cluster(&self) -> Option<&str> {
        self.captured(capture::CLUSTER).or_else(|| self.recorded(recorded::CLUSTER))
    }

    /// Whether `name` identifies the origin of the archive. It can be the series, the host, or a prefix of the
    /// identifier of the cluster or node.
    pub fn is_of(&self, name: &str) -> bool {
        let captured = [capture::CLUSTER, capture::NODE].into_iter().filter_map(|fact| self.captured(fact));
        captured.chain(self.cluster()).any(|id| id.starts_with(name))
            || self.receipt.as_ref().is_some_and(|receipt| receipt.is_of(name))
    }

    /// Returns a fact from the receipt of the archive, such as `host`.
    pub fn recorded(&self, name: &str) -> Option<&str> {
        self.receipt.as_ref()?.facts.get(name).map(String::as_str).filter(|fact| !fact.is_empty())
    }

    /// Returns the version of the product that wrote the archive. For a Swarm backup, this is the engine version.
    pub fn version(&self) -> Option<&str> {
        self.captured(capture::VERSION).or_else(|| self.captured(capture::ENGINE))
    }

    /// Returns a value that the rules captured from the archive, such as `node` or `cluster`.
    pub fn captured<V: CapturedValue + ?Sized>(&self, capture: Capture<V>) -> Option<V::Parsed<'_>> {
        capture.find_in(self.rules.iter().flat_map(|rules| &rules.captures))
    }

    /// Returns the name of the database, if the archive is one dump that states it.
    pub fn database_name(&self) -> Option<&str> {
        self.facts.as_ref()?.other_databases.iter().find(|database| database.member.is_empty())?.name.as_deref()
    }

    /// Returns the summary of its files, if an audit has taken one.
    pub fn profile(&self) -> Option<&Profile> {
        self.facts.as_ref()?.profile.as_deref()
    }

    /// Returns the last component of the name of the archive.
    pub fn file_name(&self) -> &str {
        base_name_str(self.path())
    }

    /// Returns the directory part of the name of the archive, which may be empty.
    pub fn directory(&self) -> &str {
        parent_path_str(self.path())
    }

    /// Returns the path at which the archive is or was.
    pub fn path(&self) -> &str {
        self.reused_path.as_deref().unwrap_or(&self.source)
    }
}
