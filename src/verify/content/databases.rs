//! Lists the members that are dumps or databases, so that an audit can say how to restore them.

use veritar_archive::SingleFile;
use veritar_core::{Finding, MAX_PATH_BYTES, normalized};
use veritar_history::document::{Database, DatabaseKind};
use veritar_probe::{EMPTY_FACT, ProbeResult, means_no_data};
use veritar_rule::{ARCHIVE_ONLY, AppliedRuleSet};

/// The rule sets that describe one dump or snapshot, which may be stored among other files.
const SETS_OF_ONE_DUMP: [&str; 2] = [POSTGRES_DUMP_RULES, "etcd-snapshot"];

const POSTGRES_DUMP_RULES: &str = "postgres-dump";

/// Describes a member from the result of its probe. The path is left empty. Returns `None` for content that no known
/// program restores, such as an SQL script that a person wrote.
pub(super) fn from_probe(file: SingleFile, result: &ProbeResult) -> Option<Database> {
    let fact = |name: &str| result.facts().iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
    let kind = match file {
        SingleFile::SqlDump => DatabaseKind::of_sql_program(&fact("program")?)?,
        SingleFile::PostgresDump => DatabaseKind::PostgresCustom,
        SingleFile::Sqlite => DatabaseKind::Sqlite,
        SingleFile::EtcdSnapshot if fact("writer")? == "etcd" => DatabaseKind::EtcdSnapshot,
        SingleFile::EtcdSnapshot | SingleFile::RedisSnapshot | SingleFile::Export => return None,
    };
    Some(Database {
        member: String::new(),
        kind,
        name: fact("database"),
        version: fact("server-version"),
        is_packed: false,
        is_empty: fact(EMPTY_FACT).is_some(),
    })
}

/// Describes an inner archive that `pg_dump --format tar` wrote. The path is left empty.
pub(super) fn from_inner_rules(rules: &[AppliedRuleSet], findings: &[Finding]) -> Option<Database> {
    let is_at_top = |set: &&AppliedRuleSet| set.root.as_ref().is_none_or(Vec::is_empty);
    let set = rules.iter().filter(is_at_top).find(|set| set.id == POSTGRES_DUMP_RULES)?;
    let captured = |name: &str| set.captures.iter().find(|(known, _)| known == name).map(|(_, value)| value.clone());
    Some(Database {
        member: String::new(),
        kind: DatabaseKind::PostgresDirectory,
        name: captured("database"),
        version: captured("server_version"),
        is_packed: true,
        is_empty: findings.iter().any(|finding| means_no_data(finding.code)),
    })
}

/// The first dumps and databases among the members of an archive.
#[derive(Debug, Default)]
pub(crate) struct DatabaseList(Vec<Database>);

impl DatabaseList {
    /// Adds the member at `path`. A path that a command could not spell is left out.
    pub(crate) fn add(&mut self, path: &[u8], database: Database) {
        // The limit applies to each kind, so that many small SQLite files cannot crowd out a dump.
        if database.is_at_limit(&self.0) || path.len() >= MAX_PATH_BYTES {
            return;
        }
        let Ok(member) = String::from_utf8(normalized(path).into_owned()) else { return };
        // A later member replaces an earlier one with the same path.
        self.0.retain(|known| known.member != member);
        self.0.push(Database { member, ..database });
    }

    pub(super) fn first(&self) -> Option<&Database> {
        self.0.first()
    }

    /// Returns the list for the report on the archive. The databases in the backup of a product such as GitLab are
    /// left out, because the product restores them itself.
    pub(crate) fn into_reported(self, rules: &[AppliedRuleSet]) -> Vec<Database> {
        let is_of_product = |set: &AppliedRuleSet| {
            let is_built_in = veritar_rule::find_built_in(&set.id).is_some();
            is_built_in && set.id != ARCHIVE_ONLY && !SETS_OF_ONE_DUMP.contains(&&*set.id)
        };
        if rules.iter().any(is_of_product) { Vec::new() } else { self.0 }
    }
}
