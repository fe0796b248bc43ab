//! Defines the commands of a restore, and spells them for bash.

use std::path::PathBuf;

use veritar_core::{PrintedCommand, shell_quoted, shell_quoted_path as quoted};

use crate::reading::Reading;

/// Makes a pipeline fail if any of its commands does.
pub const PIPEFAIL: &str = "set -o pipefail";

/// With these options, `sqlite3` ignores the user's `.sqliterc`, and stops at the first error.
pub const SQLITE_OPTIONS: [&str; 4] = ["-batch", "-init", "/dev/null", "-bail"];
/// The statement that checks an SQLite database.
pub const SQLITE_CHECK: &str = "PRAGMA integrity_check";
/// SQLite applies the files with these suffixes when it opens a database.
pub const SQLITE_LOGS: [&str; 2] = ["-wal", "-journal"];

/// A server from a package admits only the system user `postgres`. This sets `$as` to the command that becomes this
/// user, if that is both needed and possible.
const CHOOSE_POSTGRES_USER: &str = "as='runuser -u postgres --'
if psql -Xwl &> /dev/null || ! $as psql -Xwl &> /dev/null; then as=; fi";

/// `sqlite3` cannot check an index that uses a collation or a function of the application.
const SQLITE_RESULTS: &str = "^ok$|no such collation|(unknown|no such) function";

/// A command of a restore. A `backup` is named as in its record. All other paths are below the current directory.
#[derive(Debug)]
#[expect(missing_docs, reason = "each variant explains its fields")]
pub enum Command {
    /// Commands for bash that change a cluster, and that no rehearsal runs.
    Shell(String),
    /// Ends the step successfully unless this command for bash succeeds.
    OnlyIf(String),
    /// Creates an empty directory.
    CreateDirectory(String),
    /// Ends the step successfully if this path does not exist.
    EndUnlessPresent(PathBuf),
    /// Runs `veritar extract`.
    Extract(Extraction),
    /// Copies a `backup` that is a directory to the new directory `target`.
    CopyDirectory { backup: PathBuf, target: String },
    /// Verifies the copy in `directory`.
    Verify { directory: String, reading: Reading },
    /// Copies any logs next to the SQLite database `backup` into the directory `target`.
    CopySqliteLogs { backup: PathBuf, target: String },
    /// Stops unless the user has downloaded the object at `url` to `file`.
    ExpectDownload { url: String, file: String },
    /// Copies such a `file` to the path `target`.
    CopyDownload { file: String, target: String },
    /// Pipes the output of `veritar restore-script` for `dump` into `client`. `database` is the new name, if any.
    LoadDump { dump: PathBuf, database: Option<String>, reading: Reading, client: Client },
    /// Loads the SQL in `dump` into the new SQLite database `file`.
    LoadSqlite { dump: PathBuf, file: String },
    /// Runs [`SQLITE_CHECK`] on a database.
    CheckSqlite(PathBuf),
    /// Creates the data `directory` of etcd from a `snapshot`.
    RestoreEtcd { snapshot: PathBuf, directory: String },
    /// Creates the data `directory` of Redis from a `snapshot`.
    RestoreRedis { snapshot: PathBuf, directory: String },
}

/// The arguments of `veritar extract`.
#[derive(Debug)]
pub struct Extraction {
    /// The backup to extract.
    pub source: Source,
    /// The new directory.
    pub target: String,
    /// The options for reading the source.
    pub reading: Reading,
    /// Whether the source has devices or setuid programs, which a restored system needs.
    pub keeps_privileges: bool,
}

/// The input of an [`Extraction`].
#[derive(Debug)]
pub enum Source {
    /// A backup, followed by any increments.
    Backups(Vec<PathBuf>),
    /// A file that an earlier command has extracted.
    Extracted(PathBuf),
}

/// A program that sends a restore script to its server.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Client {
    /// The client of PostgreSQL.
    Psql,
    /// The client of MySQL.
    Mysql,
    /// The client of MariaDB.
    Mariadb,
}

impl Client {
    pub(crate) fn program(self) -> &'static str {
        match self {
            Self::Psql => "psql",
            Self::Mysql => "mysql",
            Self::Mariadb => "mariadb",
        }
    }

    /// Returns the arguments, apart from those that say how to reach the server.
    pub fn arguments(self) -> &'static [&'static str] {
        match self {
            // `-X` ignores the user's `.psqlrc`.
            Self::Psql => &["-X", "-q", "-d", "postgres"],
            // `--skip-force` overrules an option file that tells the client to continue after errors.
            // Without `--comments`, routines would lose their comments.
            Self::Mysql | Self::Mariadb => &["--skip-force", "--comments", "--max-allowed-packet=1G"],
        }
    }
}

impl Command {
    /// Returns the command as lines for bash. All paths in them are quoted.
    pub fn lines(&self) -> Vec<String> {
        let sqlite =
            |file: &dyn AsRef<std::ffi::OsStr>| format!("sqlite3 {} {}", SQLITE_OPTIONS.join(" "), quoted(file));
        match self {
            Self::Shell(commands) => vec![commands.clone()],
            Self::OnlyIf(condition) => vec![format!("{condition} || {{ echo 'this step is not needed'; exit 0; }}")],
            Self::CreateDirectory(directory) => vec![create_directory(directory)],
            Self::EndUnlessPresent(path) => {
                vec![format!(
                    "test -e {} || {{ echo 'a later backup has deleted or moved this'; exit 0; }}",
                    quoted(path)
                )]
            }
            Self::Extract(extraction) => vec![extraction.line()],
            Self::CopyDirectory { backup, target } => {
                vec![create_directory(target), format!("cp -a {}/. {}", quoted(backup), quoted(target))]
            }
            Self::Verify { directory, reading } => {
                vec![reading.add_to(PrintedCommand::new("verify").shell_text(quoted(directory))).to_string()]
            }
            Self::CopySqliteLogs { backup, target } => {
                let (log, target) = (format!("{}\"$log\"", quoted(backup)), quoted(target));
                let copy = format!("if test -e {log}; then cp {log} {target}/; fi");
                vec![format!("for log in {}; do {copy}; done", SQLITE_LOGS.join(" "))]
            }
            Self::ExpectDownload { url, file } => {
                let message = shell_quoted(&format!("download {url} to {file} first"));
                vec![format!("test -s {} || {{ echo {message} >&2; exit 1; }}", quoted(file))]
            }
            Self::CopyDownload { file, target } => vec![format!("cp {} {}", quoted(file), quoted(target))],
            Self::LoadDump { dump, database, reading, client } => {
                let script = PrintedCommand::new("restore-script").shell_text(quoted(dump));
                let script =
                    script.shell_text(database.as_ref().map(|name| format!("--database {name}")).unwrap_or_default());
                let mut lines = vec![PIPEFAIL.to_owned()];
                let mut receiver = format!("{} {}", client.program(), client.arguments().join(" "));
                if *client == Client::Psql {
                    lines.push(CHOOSE_POSTGRES_USER.to_owned());
                    receiver.insert_str(0, "$as ");
                }
                lines.push(format!("{} |\n  {receiver}", reading.add_to(script)));
                lines
            }
            Self::LoadSqlite { dump, file } => vec![
                stop_if(&format!("test -e {}", quoted(file)), &format!("{file} exists already")),
                format!("{} < {}", sqlite(file), quoted(dump)),
            ],
            Self::CheckSqlite(file) => {
                vec![format!("{{ {} '{SQLITE_CHECK}' 2>&1 || true; }} |\n  grep -E '{SQLITE_RESULTS}'", sqlite(file))]
            }
            // `etcdctl` cannot restore a snapshot since etcd 3.6.
            Self::RestoreEtcd { snapshot, directory } => vec![
                "tool=$(command -v etcdutl || echo etcdctl)".to_owned(),
                format!(
                    "ETCDCTL_API=3 \"$tool\" snapshot restore {} --data-dir {}",
                    quoted(snapshot),
                    quoted(directory)
                ),
            ],
            Self::RestoreRedis { snapshot, directory } => {
                vec![create_directory(directory), format!("cp {} {}/dump.rdb", quoted(snapshot), quoted(directory))]
            }
        }
    }
}

impl Extraction {
    fn line(&self) -> String {
        let mut sources: Vec<String> = match &self.source {
            Source::Backups(backups) => backups.iter().map(quoted).collect(),
            Source::Extracted(path) => vec![quoted(path)],
        };
        if sources.len() > 1 {
            sources.insert(1, "--increments".to_owned());
        }
        let command = PrintedCommand::new("extract").shell_text(sources.join(" "));
        let command = command.flag("--to").shell_text(quoted(&self.target));
        self.reading.add_to(if self.keeps_privileges { command.flag("--keep-privileges") } else { command }).to_string()
    }
}

/// Returns a line that ends the step with `message` if `condition` holds.
pub fn stop_if(condition: &str, message: &str) -> String {
    format!("if {condition}; then\n  echo {} >&2; exit 1\nfi", shell_quoted(message))
}

fn create_directory(path: &str) -> String {
    format!("mkdir {}", quoted(path))
}

pub(crate) fn shell(commands: impl IntoIterator<Item = String>) -> Vec<Command> {
    commands.into_iter().map(Command::Shell).collect()
}
