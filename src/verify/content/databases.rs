//! Lists the members that are dumps or databases, so that an audit can say how to restore them.

use veritar_archive::SingleFile;
use veritar_core::known::{Capture, capture, probed, product};
use veritar_core::{Finding, MAX_PATH_BYTES, code, normalized};
use veritar_envelope::Format;
use veritar_history::document::{Database, DatabaseKind, DumpScope, Replica, is_generic_rule_set};
use veritar_probe::{ProbeResult, means_no_data};
use veritar_rule::AppliedRuleSet;

/// Describes a member from the result of its probe. The path is left empty. Returns `None` for content that no known
/// program restores, such as an SQL script that a person wrote.
pub(super) fn from_probe(file: SingleFile, result: &ProbeResult) -> Option<Database> {
    let fact = |name: &str| result.fact(name).map(str::to_owned);
    let kind = match file {
        SingleFile::SqlDump => match fact(probed::PROGRAM) {
            Some(program) => DatabaseKind::of_sql_program(&program)?,
            None => DatabaseKind::of_engine(result.sql?.exported_from?),
        },
        SingleFile::EtcdSnapshot if fact(probed::WRITER)? != "etcd" => return None,
        file => DatabaseKind::of_file(file)?,
    };
    let content_scope = match kind {
        DatabaseKind::PostgresServer if fact(probed::TABLES).as_deref() == Some("0") => Some(DumpScope::Accounts),
        DatabaseKind::Mysql if result.has_mysql_accounts && fact(probed::DATABASE).as_deref() != Some("mysql") => {
            Some(DumpScope::Server)
        }
        _ => None,
    };
    let revision = fact(probed::REVISION).and_then(|number| number.parse().ok());
    let mut database = Database::new(String::new(), kind);
    database.name = fact(probed::DATABASE);
    database.version = fact(probed::SERVER_VERSION);
    database.content_scope = content_scope;
    let keys = result.facts().iter().filter(|(name, _)| name == probed::ENCRYPTION_KEY);
    database.encryption_keys = keys.map(|(_, key)| key.clone()).collect();
    database.is_empty = fact(probed::EMPTY).is_some();
    database.lacks_definitions = result.lacks_definitions && !result.sql.is_some_and(|sql| sql.creates_tables);
    database.replica =
        fact(probed::MEMBERSHIP).zip(revision).map(|(membership, revision)| Box::new(Replica { membership, revision }));
    Some(database)
}

/// Marks a database as being inside a member that is compressed, encrypted or a tar.
pub(super) fn packed(mut database: Database) -> Database {
    database.is_packed = true;
    database
}

/// Describes an inner archive that `pg_dump --format tar` wrote. The path is left empty.
pub(super) fn from_inner_rules(rules: &[AppliedRuleSet], findings: &[Finding]) -> Option<Database> {
    let mut dump = rules.iter().filter_map(directory_dump).find(|dump| dump.member.is_empty())?;
    dump.is_empty = findings.iter().any(|finding| means_no_data(finding.code));
    dump.lacks_definitions = findings.iter().any(|finding| *finding.code == code::DUMP_NO_DEFINITIONS);
    Some(packed(dump))
}

/// Describes the dump in several files that a rule set has recognised.
fn directory_dump(set: &AppliedRuleSet) -> Option<Database> {
    let kind = DatabaseKind::of_rule_set(&set.id).filter(|kind| *kind == DatabaseKind::PostgresDirectory)?;
    let captured = |capture: Capture<str>| set.captured(capture).map(str::to_owned);
    let mut dump = Database::new(String::new(), kind);
    dump.set_member(set.root.as_deref().unwrap_or_default());
    (dump.name, dump.version) = (captured(capture::DATABASE), captured(capture::SERVER_VERSION));
    Some(dump)
}

/// The first dumps and databases among the members of an archive.
#[derive(Debug, Default)]
pub(crate) struct DatabaseList(Vec<Database>);

impl DatabaseList {
    /// Adds the member at `path`. A path that is too long for a command is left out.
    pub(crate) fn add(&mut self, path: &[u8], mut database: Database) {
        // The limit applies to each kind, so that many small SQLite files cannot crowd out a dump.
        if database.is_at_limit(&self.0) || path.len() >= MAX_PATH_BYTES {
            return;
        }
        database.set_member(&normalized(path));
        // A later member replaces an earlier one with the same path.
        self.0.retain(|known| known.member_path() != database.member_path());
        self.0.push(database);
    }

    pub(crate) fn add_probed(&mut self, path: &[u8], file: SingleFile, result: &ProbeResult) {
        // The probes of other rule sets also see the file, and learn nothing from it.
        if let Some(database) = from_probe(file, result).filter(|found| self.0.is_empty() || found.version.is_some()) {
            self.add(path, database);
        }
    }

    pub(super) fn all(&self) -> &[Database] {
        &self.0
    }

    pub(super) fn first(&self) -> Option<&Database> {
        self.0.first()
    }

    /// Returns the lists for the fields `databases` and `other_databases` of the report. The databases in the backup of
    /// a product such as GitLab are left out, because the product restores them itself.
    pub(crate) fn into_reported(mut self, rules: &[AppliedRuleSet], format: Format) -> (Vec<Database>, Vec<Database>) {
        if format == Format::File {
            for itself in &mut self.0 {
                itself.set_member(b"");
            }
            return (Vec::new(), self.0);
        }
        let is_of_product =
            |set: &AppliedRuleSet| veritar_rule::find_built_in(&set.id).is_some() && !is_generic_rule_set(&set.id);
        // Stored receipts list the databases of UCP in a parent directory, which would look lost if they were left out.
        let is_in_parent = rules.iter().any(|set| set.product == product::UCP && set.root.is_some());
        let members = if rules.iter().any(is_of_product) && !is_in_parent { Vec::new() } else { self.0 };
        (members, rules.iter().filter_map(directory_dump).collect())
    }
}
