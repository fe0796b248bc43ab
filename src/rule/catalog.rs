//! The catalogue of built-in rule sets. Their files are embedded in the program, and each is parsed on first use.

use std::sync::{Arc, LazyLock};

use veritar_core::known::rule_set;

use crate::check;
use crate::outline::Outline;
use crate::parse::RuleSetResolver;
use crate::problem::Problems;
use crate::set::{RuleSet, RuleSetContent};

/// A rule file that shows and explains every key.
pub const RULE_TEMPLATE: &str = include_str!("rules/template.toml");

/// The JSON Schema of rule files, without the lists of kinds, probes and finding codes.
pub const RULE_SCHEMA: &str = include_str!("rules/schema.json");

/// The identifier of the rule set that checks the structure of an archive but requires no particular members.
pub const ARCHIVE_ONLY: &str = rule_set::NONE;

/// The rule sets with the checks from the vendor's manual. A report names the first one that an archive meets.
pub(crate) const VENDOR_CHECKS: [&str; 3] = ["vendor-ucp", "vendor-dtr", "vendor-dtr-images"];

macro_rules! files {
    ($($id:literal,)*) => { &[$((concat!($id, ".toml"), include_str!(concat!("rules/", $id, ".toml")))),*] };
}

/// The name and text of every built-in rule file, in alphabetical order.
pub const BUILT_IN_FILES: &[(&str, &str)] = files! {
    "barman", "bbolt", "docker-archive", "docker-save", "dtr-2.0", "dtr-2.1", "dtr-2.10", "dtr-2.2", "dtr-2.9", "dtr-images-id",
    "dtr-images", "dtr", "duplicati", "duplicity", "etcd-backup-restore", "etcd-data", "etcd-snapshot", "git-bundle", "gitlab-settings", "gitlab", "harbor-settings", "hashicorp", "home-assistant-partial",
    "home-assistant-protected", "home-assistant", "k0s", "k3s-snapshots", "k3s", "mke-4", "msr-3", "msr-4-velero", "msr-4", "mydumper", "none",
    "oci-layout", "openshift-resources", "openshift", "pgbackrest", "postgres-custom", "postgres-data", "postgres-dump",
    "postgres-part", "postgres", "redis", "registry", "skopeo-dir", "sql-dump", "sqlite", "swarm-legacy", "swarm-node", "swarm-worker",
    "swarm", "ucp-1.1", "ucp-2.0", "ucp-2.1", "ucp-3.0", "ucp-3.2", "ucp-unknown", "ucp-volumes", "ucp", "velero",
    "vendor-dtr-images", "vendor-dtr", "vendor-ucp",
};

/// Returns every built-in rule set, in alphabetical order.
pub fn built_in_rules() -> &'static [Arc<RuleSet>] {
    static SETS: LazyLock<Vec<Arc<RuleSet>>> =
        LazyLock::new(|| Outline::all().map(RuleSet::built_in).map(Arc::new).collect());
    &SETS
}

/// Returns the rule sets for single files, such as SQL dumps. Such a file is treated as an archive with one member.
pub fn single_file_rules() -> impl Iterator<Item = &'static Arc<RuleSet>> {
    let is_listed = |id: &str| veritar_probe::DATABASE_FORMATS.iter().any(|format| format.rule_sets.contains(&id));
    built_in_rules().iter().filter(move |set| is_listed(set.id()))
}

/// Returns whether a built-in rule set exists for `product`.
pub fn is_known_product(product: &str) -> bool {
    Outline::all().any(|outline| outline.product == product)
}

/// Whether `id` is one of the built-in rule sets with a check from the vendor's manual.
pub fn is_vendor_check(id: &str) -> bool {
    VENDOR_CHECKS.contains(&id)
}

/// Whether `id` is a built-in rule set that describes the backups of a product.
pub fn is_built_in_product(id: &str) -> bool {
    id != ARCHIVE_ONLY && !is_vendor_check(id) && file(id).is_some()
}

/// The author of the rule that a finding names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RuleOrigin {
    /// The finding names no rule.
    None,
    /// A built-in rule set for a product.
    Product,
    /// The check from the vendor's manual, or another built-in rule set that describes no product.
    OtherBuiltIn,
    /// A rule file of the user.
    Own,
}

impl RuleOrigin {
    /// `rule` has the form `set#rule`.
    pub fn of(rule: Option<&str>) -> Self {
        match rule.and_then(|rule| rule.split_once('#')) {
            None => Self::None,
            Some((set, _)) if is_built_in_product(set) => Self::Product,
            Some((set, _)) if file(set).is_some() => Self::OtherBuiltIn,
            Some(_) => Self::Own,
        }
    }
}

/// Derives the identifier of a user's rule set from a name. It is never that of a built-in rule set or product, which
/// the user's set would replace.
pub fn own_rule_set_id(name: &str) -> String {
    const MAX_BYTES: usize = 64;
    let mut id = String::new();
    for character in name.to_ascii_lowercase().chars() {
        if character.is_ascii_lowercase() || character.is_ascii_digit() {
            id.push(character);
        } else if character == '.' && id.ends_with(|last: char| last.is_ascii_digit()) {
            id.push('.');
        } else if !id.is_empty() && !id.ends_with(['-', '.']) {
            id.push('-');
        }
    }
    id.truncate(MAX_BYTES);

    match id.trim_end_matches(['-', '.']) {
        "" => "my-backup".to_owned(),
        id if find_built_in(id).is_some() || is_known_product(id) => format!("my-{id}"),
        id => id.to_owned(),
    }
}

/// Looks up a built-in rule set by its identifier.
pub fn find_built_in(id: &str) -> Option<&'static Arc<RuleSet>> {
    built_in_rules().iter().find(|set| set.id() == id)
}

/// Looks up the built-in rule set that a rule file names in `extends`.
///
/// # Errors
/// Returns a message that lists the valid identifiers if `id` is unknown.
pub fn base_rules(id: &str) -> Result<Arc<RuleSet>, String> {
    let unknown = || format!("unknown built-in rule set `{id}`; use one of {}", ids().collect::<Vec<_>>().join(", "));
    find_built_in(id).cloned().ok_or_else(unknown)
}

pub(crate) fn ids() -> impl Iterator<Item = &'static str> {
    BUILT_IN_FILES.iter().filter_map(|(name, _)| name.strip_suffix(".toml"))
}

/// Returns the name and the text of the built-in rule file `id`.
pub(crate) fn file(id: &str) -> Option<(&'static str, &'static str)> {
    BUILT_IN_FILES.iter().copied().find(|(name, _)| name.strip_suffix(".toml") == Some(id))
}

/// Parses the built-in rule file `id`. Its problems are discarded, because tests ensure that these files are valid.
pub(crate) fn parse(id: &str, bases: RuleSetResolver<'_>) -> Option<Arc<RuleSetContent>> {
    let (name, text) = file(id)?;
    check::read(name, text, bases, &Problems::default()).map(Arc::new)
}

#[cfg(test)]
mod tests {
    use veritar_core::known::capture;

    use super::*;

    /// The captures that each rule file defines. Code reads some of them, and users find all in stored reports.
    const CAPTURES: &[(&str, &[&str])] = &[
        ("bbolt", &["writer", "named"]),
        ("dtr-2.2", &["blob_table"]),
        ("dtr", &["image_table", "tag_table", "version", "mode", "replica"]),
        ("etcd-snapshot", &["writer", "keys", "node", "epoch"]),
        ("git-bundle", &["prerequisites"]),
        ("gitlab", &["version", "backup_id", "skipped", "installation"]),
        ("hashicorp", &["index", "term"]),
        ("home-assistant", &["protected", "version"]),
        ("k0s", &["kind", "storage", "external_etcd", "kine", "time"]),
        ("k3s", &["certificates", "store"]),
        ("mke-4", &["version", "purpose"]),
        ("msr-3", &["row_layout"]),
        ("msr-4", &["token_key", "state", "database_directory", "database_transactions", "set"]),
        ("mydumper", &["table_list"]),
        ("oci-layout", &["reference", "name", "tag"]),
        ("openshift-resources", &["revision"]),
        ("openshift", &["date"]),
        ("postgres-custom", &["database", "server_version"]),
        ("postgres-data", &["state", "version", "page_checksums"]),
        ("postgres-dump", &["database", "server_version"]),
        ("redis", &["version"]),
        ("registry", &["replica", "storage", "above"]),
        ("sql-dump", &["program", "database", "server_version"]),
        ("sqlite", &["tables", "rows"]),
        (
            "swarm-node",
            &[
                "cluster",
                "node",
                "role",
                "cluster_ca",
                "address",
                "listen",
                "manager_addresses",
                "data_path_address",
                "data_path_port",
                "address_pools",
                "subnet_size",
                "locked",
                "certificates",
                "engine",
                "host",
                "epoch",
                "zone",
            ],
        ),
        ("ucp-3.2", &["etcd_live_keys", "epoch_ms", "orchestrator", "node"]),
        ("ucp-volumes", &["node_volume", "kv_layout"]),
        ("ucp", &["version", "cluster", "cluster_ca", "address", "ucp_port", "ucp_image"]),
        ("velero", &["phase", "bucket_lists"]),
    ];

    #[test]
    fn captures_keep_their_names() {
        for (id, names) in CAPTURES {
            let defined: Vec<&str> = find_built_in(id).unwrap().groups().collect();
            assert!(names.iter().all(|name| defined.contains(name)), "{id} captures {defined:?}");
        }
        let is_listed = |name: &str| CAPTURES.iter().any(|(_, names)| names.contains(&name));
        for name in built_in_rules().iter().flat_map(|set| set.groups()).chain(capture::ALL.iter().copied()) {
            assert!(is_listed(name), "{name}");
        }
    }
}
