//! Builds the steps that load extracted dumps into their servers.
//!
//! The steps for PostgreSQL and MySQL run the output of `veritar restore-script`, which a rehearsal runs too. Each step
//! stops at the first error, and never replaces existing data.

use std::collections::BTreeMap;

use veritar_core::{escaped_short, shell_quoted};
use veritar_history::document::{Database, DatabaseKind};

use super::{PIPEFAIL, PlannedRestoreStep, stop_if};

/// The maximum length of the part of a new name that comes from the dump. PostgreSQL allows 63 bytes in total.
const MAX_NAME_CHARS: usize = 45;

/// A dump or database in the directory that the first step has filled.
pub(super) struct Dump {
    pub(super) database: Database,
    /// The quoted path of the file or directory that a client reads.
    pub(super) path: String,
    /// The command that creates `path`, if the member is compressed, encrypted or a tar.
    pub(super) unpack: Option<String>,
    /// The beginning of the names of further files for this dump. It needs no quotes.
    pub(super) spare_path: String,
    /// The name to use for a database whose dump states none.
    pub(super) stem: String,
}

/// Counts how often the steps of a report have used each name for a new database. Several series can hold dumps of the
/// same database, and their steps may run on the same server.
#[derive(Default)]
pub(crate) struct DatabaseNames(BTreeMap<String, usize>);

/// Returns a step for each dump, and one for all SQLite databases.
pub(super) fn steps(dumps: &[Dump], names: &mut DatabaseNames) -> Vec<PlannedRestoreStep> {
    let mut steps = Vec::new();
    for dump in dumps {
        let name = new_name(dump, &mut names.0);
        let mut step = match dump.database.kind {
            DatabaseKind::PostgresServer => postgres_server(dump),
            DatabaseKind::PostgresSql | DatabaseKind::PostgresCustom | DatabaseKind::PostgresDirectory => {
                postgres(dump, &name)
            }
            DatabaseKind::Mysql => mysql(dump, &name),
            DatabaseKind::SqliteSql => sqlite_sql(dump),
            DatabaseKind::EtcdSnapshot => etcd(dump),
            DatabaseKind::RedisSnapshot => redis(dump),
            DatabaseKind::Sqlite => continue,
        };
        step.commands.splice(0..0, dump.unpack.clone());
        steps.push(step);
    }

    let files: Vec<&Dump> = dumps.iter().filter(|dump| dump.database.kind == DatabaseKind::Sqlite).collect();
    if !files.is_empty() {
        steps.push(sqlite_files(&files));
    }
    steps
}

/// Returns a name such as `shop_restored`, which needs no quotes in the shell or in SQL. `uses` counts the earlier
/// names.
fn new_name(dump: &Dump, uses: &mut BTreeMap<String, usize>) -> String {
    let original = dump.database.name.as_deref().filter(|name| !name.is_empty()).unwrap_or(&dump.stem);
    let safe = |letter: char| if letter.is_ascii_alphanumeric() { letter.to_ascii_lowercase() } else { '_' };
    let name: String = original.chars().map(safe).take(MAX_NAME_CHARS).collect();
    let count = uses.entry(name.clone()).or_default();
    *count += 1;
    if *count == 1 { format!("{name}_restored") } else { format!("{name}_restored{count}") }
}

fn postgres_needs(dump: &Dump) -> Vec<String> {
    let major = dump.database.version.as_deref().and_then(|version| version.split(['.', ' ']).next());
    let version = major.map(|major| format!(" {} or later", escaped_short(major.as_bytes()))).unwrap_or_default();
    vec![format!(
        "a PostgreSQL server{version}, and access as a superuser; set PGHOST, PGUSER and PGPASSWORD if needed"
    )]
}

/// Returns the commands that pipe the restore script of a dump into `client`.
fn run_script(dump: &Dump, new_name: Option<&str>, client: &str) -> Vec<String> {
    let option = new_name.map(|name| format!(" --database {name}")).unwrap_or_default();
    vec![PIPEFAIL.to_owned(), format!("veritar restore-script {}{option} |\n  {client}", dump.path)]
}

/// `-X` ignores the user's `.psqlrc`.
const PSQL: &str = "psql -X -q -d postgres";

fn postgres(dump: &Dump, new_name: &str) -> PlannedRestoreStep {
    // SQL states its database only if it was written with `--create`, in order to be restored under that name.
    let keeps_name = |name: &&String| dump.database.kind == DatabaseKind::PostgresSql && *name != "postgres";
    let own_name = dump.database.name.as_ref().filter(keeps_name).map(|name| escaped_short(name.as_bytes()));
    let mut needs = postgres_needs(dump);
    needs.extend(own_name.iter().map(|name| format!("no database {name} on that server, because the dump creates it")));
    let name = own_name.as_deref().unwrap_or(new_name);
    PlannedRestoreStep {
        action: format!("Restore the PostgreSQL dump into the new database {name}"),
        warning: Some("Roles that the dump needs and the server lacks are created without the right to log in."),
        needs,
        commands: run_script(dump, own_name.is_none().then_some(new_name), PSQL),
        check: Some(format!("`psql -d {} -c '\\dt *.*'` lists your tables", shell_quoted(name))),
        ..PlannedRestoreStep::default()
    }
}

fn postgres_server(dump: &Dump) -> PlannedRestoreStep {
    let mut needs = postgres_needs(dump);
    needs.push("no databases or tables on that server yet".to_owned());
    PlannedRestoreStep {
        action: "Restore the roles and databases of PostgreSQL into a new server".to_owned(),
        warning: Some("The passwords of the roles, including the superuser, become those of the old server."),
        needs,
        commands: run_script(dump, None, PSQL),
        check: Some("`psql -l` lists your databases".to_owned()),
        ..PlannedRestoreStep::default()
    }
}

fn mysql(dump: &Dump, name: &str) -> PlannedRestoreStep {
    PlannedRestoreStep {
        action: format!("Restore the MySQL or MariaDB dump into the new database {name}, or into those that it names"),
        warning: Some("Missing definers are created as locked accounts, and events are disabled."),
        needs: vec![
            "a server, and access as an administrator; with MySQL's client, replace `mariadb` with `mysql`".to_owned(),
        ],
        // `--skip-force` overrules an option file that tells the client to continue after errors.
        commands: run_script(dump, Some(name), "mariadb --skip-force --max-allowed-packet=1G"),
        check: Some("`mariadb -e 'SHOW DATABASES'` lists the new databases".to_owned()),
        ..PlannedRestoreStep::default()
    }
}

fn redis(dump: &Dump) -> PlannedRestoreStep {
    let directory = format!("{}.redis", dump.spare_path);
    PlannedRestoreStep {
        action: format!("Copy the Redis snapshot into the new data directory {directory}"),
        warning: Some("With `appendonly yes`, Redis ignores the snapshot. Enable that setting only after the start."),
        commands: vec![format!("mkdir {directory}"), format!("cp {} {directory}/dump.rdb", dump.path)],
        check: Some(format!("`redis-server --dir {directory} --appendonly no` has your keys")),
        ..PlannedRestoreStep::default()
    }
}

fn sqlite_sql(dump: &Dump) -> PlannedRestoreStep {
    let file = format!("{}.sqlite", dump.spare_path);
    PlannedRestoreStep {
        action: format!("Restore the SQLite dump into the new file {file}"),
        commands: vec![
            stop_if(&format!("test -e {file}"), &format!("{file} exists already")),
            format!("sqlite3 -bail {file} < {}", dump.path),
        ],
        check: Some(format!("`sqlite3 {file} .tables` lists your tables")),
        ..PlannedRestoreStep::default()
    }
}

fn sqlite_files(files: &[&Dump]) -> PlannedRestoreStep {
    let commands = |dump: &&Dump| {
        let check = format!("sqlite3 {} 'PRAGMA integrity_check' | grep -x ok", dump.path);
        dump.unpack.clone().into_iter().chain([check])
    };
    PlannedRestoreStep {
        action: "Check the SQLite files, which a program can use as they are".to_owned(),
        commands: files.iter().flat_map(commands).collect(),
        check: Some("the output is `ok` for each file".to_owned()),
        ..PlannedRestoreStep::default()
    }
}

fn etcd(dump: &Dump) -> PlannedRestoreStep {
    let directory = format!("{}.etcd", dump.spare_path);
    PlannedRestoreStep {
        action: format!("Restore the etcd snapshot into the new data directory {directory}"),
        needs: vec![
            "etcdutl or, before etcd 3.5, etcdctl".to_owned(),
            "for several members, the options --name, --initial-cluster and --initial-advertise-peer-urls".to_owned(),
        ],
        commands: vec![
            "tool=$(command -v etcdutl || echo etcdctl)".to_owned(),
            format!("ETCDCTL_API=3 \"$tool\" snapshot restore {} --data-dir {directory}", dump.path),
        ],
        check: Some(format!("etcd starts with `--data-dir {directory}`, and has your keys")),
        ..PlannedRestoreStep::default()
    }
}
