//! Builds the steps that load extracted dumps into their servers.
//!
//! The steps for PostgreSQL and MySQL run the output of `veritar restore-script`, which a rehearsal runs too. Each step
//! stops at the first error, and never replaces existing data.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use veritar_core::{PrintedCommand, base_name_str, escaped_path, escaped_short, shell_quoted_path};
use veritar_history::document::{ArchiveRecord, Database, DatabaseKind, DumpScope};
use veritar_history::stable_path;

use crate::command::{Client, Command, Extraction, Source};
use crate::reading::{Reading, UserOptions};
use crate::switch::AS_ROOT;
use crate::{Step, switch};

const CHECKED_BY_SCRIPT: &str = "the script names what is missing before it changes anything";

/// The maximum length of the part of a new name that comes from the dump. PostgreSQL allows 63 bytes in total.
const MAX_NAME_CHARS: usize = 45;

/// A dump or database in the directory that the first step has filled.
pub(crate) struct Dump {
    pub(crate) database: Database,
    /// The path of the extracted member.
    member_path: PathBuf,
    /// The beginning of the names of further files for this dump. It needs no quotes.
    spare_path: String,
    /// The name to use for a database whose dump states none.
    stem: String,
    /// The options for the member, if it is compressed, encrypted or a tar.
    unpacking: Reading,
    reading: Reading,
    /// Whether it is from an earlier archive of a chain, so that a later one may have deleted it.
    is_inherited: bool,
}

impl Dump {
    /// Returns the dumps and databases of `archive`, and those that it inherits from the `earlier` ones of its chain,
    /// once they are in `directory`. They are in the order of their restore.
    pub(crate) fn all_in(
        archive: &ArchiveRecord,
        earlier: &[&ArchiveRecord],
        label: &str,
        directory: &str,
        options: &UserOptions,
    ) -> Vec<Self> {
        let is_single_file = archive.packaging().is_single_file();
        let mut found = archive.all_databases();
        if is_single_file {
            for database in found.iter_mut() {
                database.set_member(Database::extracted_name(&archive.source_path()).as_bytes());
            }
        }
        let own: BTreeSet<String> = found.iter().map(|database| database.member.clone()).collect();
        for link in earlier.iter().rev() {
            // A dump with a newer date in its name replaces the older ones.
            let name = |database: &Database| stable_path(database.member.as_bytes());
            let known: BTreeSet<String> = found.iter().map(name).collect();
            found.extend(link.all_databases().into_iter().filter(|database| !known.contains(&name(database))));
        }
        let chain = [earlier, &[archive]].concat();
        // The script in a dump of the directory format is only for people to read.
        let directories = found.iter().filter(|database| database.kind == DatabaseKind::PostgresDirectory);
        let scripts: Vec<_> = directories.map(|dump| Path::new(&dump.member).join("restore.sql")).collect();
        found.retain(|database| scripts.iter().all(|script| script != Path::new(&database.member)));

        let revision = |database: &Database| database.replica.as_ref().map(|replica| replica.revision);
        found.sort_by_key(|database| (database.kind, database.scope(), Reverse(revision(database))));
        // All members of an etcd cluster are restored from its newest snapshot.
        let mut clusters = BTreeSet::new();
        found.retain(|database| database.replica.as_ref().is_none_or(|own| clusters.insert(own.membership.clone())));

        let locate = |(database, number): (Database, usize)| {
            let is_whole_archive = is_single_file || database.member.is_empty();
            let name = if is_whole_archive { label } else { base_name_str(&database.member) };
            Self {
                member_path: Path::new(directory).join(database.member_path()).components().collect(),
                spare_path: format!("{directory}-dump{number}"),
                stem: name.split('.').next().unwrap_or_default().to_owned(),
                unpacking: Reading::decrypting(&chain, options),
                reading: Reading::of(&chain, options),
                is_inherited: !own.contains(&database.member),
                database,
            }
        };
        found.into_iter().zip(1..).map(locate).collect()
    }

    /// Returns the command that creates [`Self::path`], unless the first step has done that.
    fn unpack(&self) -> Option<Command> {
        let (source, target) = (Source::Extracted(self.member_path.clone()), self.spare_path.clone());
        self.database.is_packed.then(|| {
            Command::Extract(Extraction { source, target, reading: self.unpacking.clone(), keeps_privileges: false })
        })
    }

    /// Returns the path of the file or directory that a client reads.
    fn path(&self) -> PathBuf {
        match self.database.kind {
            _ if !self.database.is_packed => self.member_path.clone(),
            DatabaseKind::PostgresDirectory => PathBuf::from(&self.spare_path),
            _ => Path::new(&self.spare_path).join(Database::extracted_name(&self.member_path)),
        }
    }

    fn load(&self, new_name: Option<&str>, client: Client) -> Vec<Command> {
        let database = new_name.map(str::to_owned);
        vec![Command::LoadDump { dump: self.path(), database, reading: self.reading.clone(), client }]
    }
}

/// Counts how often the steps of a report have used each name for a new database. Several series can hold dumps of the
/// same database, and their steps may run on the same server.
#[derive(Debug, Default)]
pub struct DatabaseNames {
    uses: BTreeMap<String, usize>,
    /// The kinds of servers whose accounts an earlier step has restored.
    with_accounts: BTreeSet<DatabaseKind>,
}

/// Returns a step for each dump, and one for all SQLite databases.
pub(crate) fn steps(dumps: &[Dump], names: &mut DatabaseNames) -> Vec<Step> {
    let mut steps = Vec::new();
    for dump in dumps {
        let (name, scope) = (new_name(dump, &mut names.uses), dump.database.scope());
        let mut step = match dump.database.kind {
            DatabaseKind::Mysql if scope == DumpScope::BuiltIn => built_in(dump),
            DatabaseKind::Mysql if dump.database.has_accounts() => mysql_accounts(dump),
            DatabaseKind::PostgresServer => postgres_server(dump),
            DatabaseKind::PostgresSql | DatabaseKind::PostgresCustom | DatabaseKind::PostgresDirectory => {
                postgres(dump, &name)
            }
            DatabaseKind::Mysql => mysql(dump, &name),
            DatabaseKind::SqliteSql => sqlite_sql(dump),
            DatabaseKind::EtcdSnapshot => etcd(dump),
            DatabaseKind::RedisSnapshot => redis(dump),
            DatabaseKind::Sqlite if dump.is_inherited => sqlite_files(vec![Command::CheckSqlite(dump.path())]),
            DatabaseKind::Sqlite => continue,
        };
        let condition = dump.is_inherited.then(|| Command::EndUnlessPresent(dump.member_path.clone()));
        step.commands.splice(0..0, condition.into_iter().chain(dump.unpack()));
        if scope == DumpScope::Accounts && names.with_accounts.contains(&dump.database.kind) {
            step = repeated_accounts(dump);
        }
        // The roles and the tablespaces of PostgreSQL can be in separate dumps, which both load into an empty server.
        if scope == DumpScope::Server || (scope == DumpScope::Accounts && dump.database.kind == DatabaseKind::Mysql) {
            names.with_accounts.insert(dump.database.kind);
        }
        steps.push(step);
        steps.extend(switch_over(dump, &name));
    }

    let files = dumps.iter().filter(|dump| dump.database.kind == DatabaseKind::Sqlite && !dump.is_inherited);
    let checks: Vec<Command> =
        files.flat_map(|dump| dump.unpack().into_iter().chain([Command::CheckSqlite(dump.path())])).collect();
    if !checks.is_empty() {
        steps.push(sqlite_files(checks));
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
    vec![
        format!("a PostgreSQL server{version}, and access as a superuser; set PGHOST, PGUSER and PGPASSWORD if needed"),
        format!("the extensions that the dump uses; {CHECKED_BY_SCRIPT}"),
    ]
}

fn built_in(dump: &Dump) -> Step {
    let action =
        format!("Do not load {}, because each server creates this database itself", escaped_path(&dump.member_path));
    Step { action, ..Step::default() }
}

fn repeated_accounts(dump: &Dump) -> Step {
    let path = shell_quoted_path(&dump.member_path);
    let audit = PrintedCommand::new("audit").path(&dump.member_path);
    Step {
        action: format!("Do not load {path}, because an earlier step has restored the accounts"),
        needs: vec![format!("if it is from another server, or also has data, `{audit}` prints its steps")],
        ..Step::default()
    }
}

/// Returns the instruction that gives a restored database to its application.
fn switch_over(dump: &Dump, new_name: &str) -> Option<Step> {
    if dump.database.scope() != DumpScope::Database {
        return None;
    }
    let original = dump.database.name.as_deref();
    match dump.database.kind {
        DatabaseKind::PostgresSql | DatabaseKind::PostgresCustom | DatabaseKind::PostgresDirectory => {
            Some(switch::postgres(kept_name(dump).unwrap_or(new_name), original))
        }
        DatabaseKind::Mysql => Some(switch::mysql(new_name, original, mysql_clients(dump).0)),
        _ => None,
    }
}

/// SQL states its database only if it was written with `--create`, in order to be restored under that name.
fn kept_name(dump: &Dump) -> Option<&str> {
    let name = dump.database.name.as_deref()?;
    (dump.database.kind == DatabaseKind::PostgresSql && name != "postgres").then_some(name)
}

fn postgres(dump: &Dump, new_name: &str) -> Step {
    let own_name = kept_name(dump);
    let mut needs = postgres_needs(dump);
    let name = own_name.unwrap_or(new_name);
    let shown = escaped_short(name.as_bytes());
    needs.extend(own_name.map(|_| format!("no database {shown} on that server, because the dump creates it")));
    Step {
        action: format!("Restore the PostgreSQL dump into the new database {shown}"),
        warning: Some("Roles that the dump needs and the server lacks are created without the right to log in."),
        needs,
        commands: dump.load(own_name.is_none().then_some(new_name), Client::Psql),
        check: Some(format!("`psql -d {} -c '\\dt *.*'` lists your tables; {AS_ROOT}", switch::connection_to(name))),
        ..Step::default()
    }
}

fn postgres_server(dump: &Dump) -> Step {
    let mut needs = postgres_needs(dump);
    needs.push("no databases or tables on that server yet".to_owned());
    Step {
        action: "Restore the roles and databases of PostgreSQL into a new server".to_owned(),
        warning: Some(
            "The roles get their passwords from the old server. That includes your own role, unless the dump has only roles.",
        ),
        needs,
        commands: dump.load(None, Client::Psql),
        check: Some(format!("`psql -l` lists your databases; {AS_ROOT}")),
        ..Step::default()
    }
}

/// Returns the client of the server that wrote the dump, and that of the other product.
fn mysql_clients(dump: &Dump) -> (Client, Client) {
    let is_of_mysql = dump.database.version.as_ref().is_some_and(|version| !version.contains("MariaDB"));
    if is_of_mysql { (Client::Mysql, Client::Mariadb) } else { (Client::Mariadb, Client::Mysql) }
}

fn mysql_accounts(dump: &Dump) -> Step {
    let (client, _) = mysql_clients(dump);
    let (content, database, otherwise) = match dump.database.scope() {
        DumpScope::Server => ("accounts and databases", None, ""),
        _ => ("accounts", Some("mysql"), "; on any other server, skip this step"),
    };
    let version = escaped_short(dump.database.version.as_deref().unwrap_or("as before").as_bytes());
    Step {
        action: format!("Restore the {content} of MySQL or MariaDB into a new server"),
        warning: Some(
            "This replaces all accounts. If yours had a password on the old server, the next steps need it: \
             write `[client]` and `password=…` as two lines into ~/.my.cnf. Events are disabled.",
        ),
        needs: vec![format!("a server of the same release, {version}, without data{otherwise}")],
        commands: dump.load(database, client),
        check: Some(format!("`{} -e 'SELECT user, host FROM mysql.user'` lists your accounts", client.program())),
        ..Step::default()
    }
}

fn mysql(dump: &Dump, name: &str) -> Step {
    let (client, other) = mysql_clients(dump);
    let (program, other) = (client.program(), other.program());
    Step {
        action: format!("Restore the MySQL or MariaDB dump into the new database {name}, or into those that it names"),
        warning: Some(
            "Missing definers are created as locked accounts, and existing ones get the rights that they have on the \
             original database. Events are disabled.",
        ),
        needs: vec![
            format!("a server, and access as an administrator; if you have no `{program}`, use `{other}`"),
            "a server without data, if routines in the dump use PREPARE; otherwise remove `--database` for such a dump"
                .to_owned(),
            format!(
                "for some dumps, log_bin_trust_function_creators or a larger max_allowed_packet; {CHECKED_BY_SCRIPT}"
            ),
        ],
        commands: dump.load(Some(name), client),
        check: Some(format!("`{program} -e 'SHOW DATABASES'` lists the new databases")),
        ..Step::default()
    }
}

fn redis(dump: &Dump) -> Step {
    let directory = format!("{}.redis", dump.spare_path);
    Step {
        action: format!("Copy the Redis snapshot into the new data directory {directory}"),
        warning: Some("With `appendonly yes`, Redis ignores the snapshot. Enable that setting only after the start."),
        commands: vec![Command::RestoreRedis { snapshot: dump.path(), directory: directory.clone() }],
        check: Some(format!("`redis-server --dir {directory} --appendonly no` has your keys")),
        ..Step::default()
    }
}

fn sqlite_sql(dump: &Dump) -> Step {
    let file = format!("{}.sqlite", dump.spare_path);
    Step {
        action: format!("Restore the SQLite dump into the new file {file}"),
        commands: vec![Command::LoadSqlite { dump: dump.path(), file: file.clone() }],
        check: Some(format!("`sqlite3 {file} .tables` lists your tables")),
        ..Step::default()
    }
}

fn sqlite_files(commands: Vec<Command>) -> Step {
    Step {
        action: "Check the SQLite files, which a program can use as they are".to_owned(),
        commands,
        check: Some(
            "the output is `ok` for each file, or names a collation or function that only its application has"
                .to_owned(),
        ),
        ..Step::default()
    }
}

fn etcd(dump: &Dump) -> Step {
    let directory = format!("{}.etcd", dump.spare_path);
    let mut needs = vec![
        "etcdutl or, before etcd 3.5, etcdctl".to_owned(),
        "for several members, the options --name, --initial-cluster and --initial-advertise-peer-urls".to_owned(),
        "for Kubernetes, the options --bump-revision 1000000000 --mark-compacted, so that its caches are refreshed"
            .to_owned(),
    ];
    for key in &dump.database.encryption_keys {
        needs.push(format!("the key {} in the encryption configuration of Kubernetes", escaped_short(key.as_bytes())));
    }
    Step {
        action: format!("Restore the etcd snapshot into the new data directory {directory}"),
        warning: dump.database.replica.is_some().then_some(
            "Restore every member of the cluster from this one snapshot. Members that start from different snapshots \
             keep different data.",
        ),
        needs,
        commands: vec![Command::RestoreEtcd { snapshot: dump.path(), directory: directory.clone() }],
        check: Some(format!("etcd starts with `--data-dir {directory}`, and has your keys")),
        ..Step::default()
    }
}
