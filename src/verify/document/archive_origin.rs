//! Accessors for the name of an archive in a report, and for the cluster and host that it comes from.

use veritar_core::{last_name_str, parent_path_str};

use super::ArchiveRecord;

impl ArchiveRecord {
    /// The identifier of the cluster that it comes from. For an archive that cannot be read, the receipt may have it.
    pub fn cluster(&self) -> Option<&str> {
        self.captured("cluster").or_else(|| self.recorded("cluster"))
    }

    /// Whether people may call its origin so: by its host or series, or by the identifier of its cluster or node, or the start of one.
    pub fn is_of(&self, name: &str) -> bool {
        let captured = ["cluster", "node"].into_iter().filter_map(|fact| self.captured(fact));
        captured.chain(self.cluster()).any(|id| id.starts_with(name))
            || self.receipt.as_ref().is_some_and(|receipt| receipt.is_of(name))
    }

    /// A fact from its receipt, such as `host`.
    pub fn recorded(&self, name: &str) -> Option<&str> {
        self.receipt.as_ref()?.facts.get(name).map(String::as_str).filter(|fact| !fact.is_empty())
    }

    /// The version that wrote it: of the product, or of the engine for a Swarm backup.
    pub fn version(&self) -> Option<&str> {
        self.captured("version").or_else(|| self.captured("engine"))
    }

    /// A value that its rules captured, such as `node` or `cluster`.
    pub fn captured(&self, name: &str) -> Option<&str> {
        self.rules.iter().find_map(|rules| rules.captures.get(name)).map(String::as_str)
    }

    /// The last part of its name.
    pub fn file_name(&self) -> &str {
        last_name_str(&self.source)
    }

    /// The folder it is in; empty if its name has none.
    pub fn folder(&self) -> &str {
        parent_path_str(&self.source)
    }
}
