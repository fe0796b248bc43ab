//! Builds the steps that load extracted dumps into PostgreSQL, MariaDB, SQLite and etcd.
//!
//! Each step stops at the first error. It restores into a new database. Some dumps choose their databases themselves,
//! and may drop them first. The step then refuses a server on which that would destroy data.

use std::collections::BTreeMap;

use veritar_core::{escaped_short, shell_quoted};
use veritar_history::document::{Database, DatabaseKind};

use super::{PlannedRestoreStep, stop_if};

/// The maximum length of the part of a new name that comes from the dump. PostgreSQL allows 63 bytes in total.
const MAX_NAME_CHARS: usize = 45;

/// `-X` ignores the user's `.psqlrc`, which could switch `ON_ERROR_STOP` off again.
const PSQL: &str = "psql -X -q -v ON_ERROR_STOP=1";

/// Prints the roles that own objects or have privileges in the SQL that it reads.
const FIND_ROLES: &str =
    r#"sed -nE 's/^(ALTER .* OWNER|ALTER DEFAULT .*|GRANT .*) TO (\w+|"[[:alnum:] _.@-]+")( WITH .*)?;$/\2/p'"#;

/// Turns the name of each role into a command for psql that creates the role if it is missing.
const CREATE_ROLES: &str = r"sed '/^PUBLIC$/d; s/.*/SELECT $$CREATE ROLE &$$ WHERE to_regrole($$&$$) IS NULL \\gexec/'";

/// Removes what `pg_dump --clean` writes before the first object. These statements fail in a new database, and with
/// `--create` they would drop the existing one.
const WITHOUT_CLEANING: &str = r"sed -E '1,/^-- .*Name: /{/^(DROP|ALTER) /d}'";

/// Lists the databases of MySQL that have any content, apart from those of the server itself.
const USED_DATABASES: &str = "SELECT name FROM (SELECT table_schema AS name FROM tables\n  \
    UNION SELECT routine_schema FROM routines UNION SELECT event_schema FROM events) AS used\n  \
    WHERE name NOT IN ('information_schema', 'mysql', 'performance_schema', 'sys')";

/// Reads the MySQL dump `$dump`, and sets two variables.
///
/// `$code` has the statements without comments, strings, rows and the queries of views. `$named` has a line for each
/// database that a statement selects, creates or drops, or that qualifies a name. It has the line `?` for a statement
/// whose target cannot be read, such as the client's `source` or a `USE` that continues in the next line.
///
/// The queries of views are kept if the dump has an event, because that runs by itself and can write through a view.
const FIND_MYSQL_TARGETS: &str = include_str!("mysql_targets.sh");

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
            DatabaseKind::PostgresSql => postgres_sql(dump, &name),
            DatabaseKind::PostgresCustom | DatabaseKind::PostgresDirectory => postgres_archive(dump, &name),
            DatabaseKind::Mysql => mysql(dump, &name),
            DatabaseKind::SqliteSql => sqlite_sql(dump),
            DatabaseKind::EtcdSnapshot => etcd(dump),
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

/// Returns the command that creates the missing roles of a dump. `script` is the command that prints its SQL.
fn create_roles(script: &str) -> String {
    format!("{script} |\n  {FIND_ROLES} |\n  sort -u | {CREATE_ROLES} |\n  {PSQL} -d postgres")
}

const ROLES_WARNING: &str = "Roles that the dump needs and the server lacks are created without the right to log in.";

fn postgres_check(name: &str) -> Option<String> {
    Some(format!("`psql -d {name} -c '\\dt *.*'` lists your tables"))
}

fn postgres_archive(dump: &Dump, name: &str) -> PlannedRestoreStep {
    let path = &dump.path;
    PlannedRestoreStep {
        action: format!("Restore the PostgreSQL dump into the new database {name}"),
        warning: Some(ROLES_WARNING),
        needs: postgres_needs(dump),
        commands: vec![
            format!("createdb --template template0 {name}"),
            create_roles(&format!("pg_restore --schema-only --file - {path}")),
            format!("pg_restore --exit-on-error --dbname {name} {path}"),
        ],
        check: postgres_check(name),
        ..PlannedRestoreStep::default()
    }
}

fn postgres_sql(dump: &Dump, new_name: &str) -> PlannedRestoreStep {
    let path = &dump.path;
    let mut needs = postgres_needs(dump);
    let mut commands = Vec::new();
    // Such a dump states its database only if it creates it. That fails if the database exists, which protects it.
    let (name, connected_to) = match &dump.database.name {
        Some(own_name) => {
            let own_name = escaped_short(own_name.as_bytes());
            needs.push(format!("no database {own_name} on that server, because the dump creates it"));
            (own_name, "postgres")
        }
        None => {
            commands.push(format!("createdb --template template0 {new_name}"));
            (new_name.to_owned(), new_name)
        }
    };
    commands.push(create_roles(&format!("cat {path}")));
    commands.push(format!("{WITHOUT_CLEANING} {path} |\n  {PSQL} -d {connected_to}"));
    PlannedRestoreStep {
        action: format!("Restore the PostgreSQL dump into the new database {name}"),
        warning: Some(ROLES_WARNING),
        needs,
        commands,
        check: postgres_check(&shell_quoted(&name)),
        ..PlannedRestoreStep::default()
    }
}

fn postgres_server(dump: &Dump) -> PlannedRestoreStep {
    let query = |variable: &str, sql: &str| format!("{variable}=$(psql -X -At -d postgres -c \"{sql}\")");
    let mut needs = postgres_needs(dump);
    needs.push("no databases or tables on that server yet".to_owned());
    PlannedRestoreStep {
        action: "Restore the roles and databases of PostgreSQL into a new server".to_owned(),
        warning: Some("The passwords of the roles, including the superuser, become those of the old server."),
        needs,
        commands: vec![
            query("databases", "SELECT 1 FROM pg_database WHERE datname NOT IN ('postgres', 'template0', 'template1')"),
            query("tables", "SELECT 1 FROM pg_stat_user_tables"),
            stop_if(r#"test -n "$databases$tables""#, "this server already has data"),
            query("user", "SELECT quote_ident(current_user)"),
            // A new server has the role of its superuser, and nothing that `pg_dumpall --clean` would have to drop.
            format!(
                "sed -E -e '1,/^-- (Roles|Databases)$/{{/^DROP /d}}' -e \"/^CREATE ROLE $user;\\$/d\" {} |\n  \
                 {PSQL} -d postgres",
                dump.path
            ),
        ],
        check: Some("`psql -l` lists your databases".to_owned()),
        ..PlannedRestoreStep::default()
    }
}

fn mysql(dump: &Dump, name: &str) -> PlannedRestoreStep {
    // `--skip-force` overrules an option file that tells the client to continue after errors. Such a file can also
    // select a database, so a dump that selects its own begins in `information_schema`, which is read-only.
    let load = |database: &str| format!(r#"mariadb --skip-force {database} < "$dump""#);

    let commands = vec![
        format!("dump={}", dump.path),
        FIND_MYSQL_TARGETS.trim_end().to_owned(),
        format!("existing=$(mariadb -N --raw --skip-table information_schema -e \"{USED_DATABASES}\")"),
        // Only names in ASCII can be compared, because the dump and the client may use different character sets.
        stop_if(
            r#"test -n "$existing" && LC_ALL=C grep -qE '[?]|[^ -~]' <<< "$named""#,
            "cannot tell which databases the dump writes to; use a server without databases",
        ),
        // A dump of all databases includes `mysql`, which every server has. It may replace that only on an unused one.
        stop_if(
            r#"test -n "$existing" && grep -Fix -e "$existing" -e mysql <<< "$named" | sort -u"#,
            "the dump could overwrite these databases; use another server",
        ),
        format!(
            "if grep -qiE '^USE\\b' <<< \"$code\"; then\n  {}\nelse\n  mariadb -e 'CREATE DATABASE {name}'\n  {}\nfi",
            load("information_schema"),
            load(name)
        ),
    ];
    PlannedRestoreStep {
        action: format!("Restore the MySQL or MariaDB dump into the new database {name}, or into those that it names"),
        needs: vec![
            "a server, and access as an administrator; with MySQL's client, replace `mariadb` with `mysql`".to_owned(),
        ],
        commands,
        check: Some("`mariadb -e 'SHOW DATABASES'` lists the new databases".to_owned()),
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
        check: Some("the output is `ok` for each file; stop the program before you put a file in its place".to_owned()),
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
