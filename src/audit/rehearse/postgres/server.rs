//! Creates, starts and stops the temporary server, and connects clients to it.
//!
//! The server and each client have a sandbox of their own. They share only the directory with the server's socket.

use std::ffi::OsString;
use std::io::{self, Write};
use std::os::unix::ffi::OsStringExt as _;
use std::process::ChildStdin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use super::classify::Classifier;
use super::installation::Installation;
use super::log::{LINE_PREFIX, LogReader, ServerLog};
use super::prerequisites::Prerequisites;
use crate::rehearse::confinement::{Confined, Confinement, HOME, Invocation, Lines, Streams, Tail, Watch, no_input};
use crate::rehearse::{Failure, input_output, not_possible};

/// The name of the superuser that loads the dump, and of the database in which it starts. A dump by `pg_dumpall` may
/// drop or change the usual role and database.
pub(super) const REHEARSAL_NAME: &str = "veritar_rehearsal";

/// Runs the server `$1` until standard input closes. The other arguments are the locations of tablespaces, which become
/// links into the writable directory. If a link cannot be created, the server later refuses that tablespace.
const SCRIPT: &str = r#"
server=$1 number=0
shift
for location; do
    number=$((number + 1)) location=${location%/}
    mkdir "tablespace-$number" && mkdir -p "${location%/*}/" && ln -sT "$HOME/tablespace-$number" "$location"
done 2>/dev/null
exec 3<&0 </dev/null
( (read -r _ <&3; kill -s INT $$) & )
exec "$server" -D data $SETTINGS -c "log_line_prefix=$LINE_PREFIX" 3<&- >/dev/null
"#;

/// These settings decide what the server logs. They are given for the server and again for the session that loads the
/// dump, where they override any settings of the restored databases.
const LOG_SETTINGS: &str =
    "-c log_min_messages=error -c log_min_error_statement=error -c log_error_verbosity=terse -c lc_messages=C";

/// The data is thrown away, so it need not survive a crash. Nothing but the dump should change it.
const SERVER_SETTINGS: &str = "-c listen_addresses= -c fsync=off -c full_page_writes=off -c restart_after_crash=off \
    -c autovacuum=off -c max_logical_replication_workers=0";

/// veritar's own queries are kept out of the log, and are not affected by the settings of a restored database.
const QUERY_SETTINGS: &str = "-c log_min_messages=panic -c lc_messages=C -c search_path=pg_catalog -c role=none \
    -c standard_conforming_strings=on -c statement_timeout=0 -c row_security=off";

/// The options with which `psql` runs its standard input, and prints nothing but values.
pub(super) const PSQL_OPTIONS: [&str; 5] = ["--no-psqlrc", "--quiet", "--no-align", "--tuples-only", "--file=-"];

/// A running server. Dropping it kills it.
pub(super) struct Server<'a> {
    pub(super) installation: &'a Installation,
    pub(super) confinement: &'a Confinement,
    process: Confined,
    /// Closing this pipe shuts the server down.
    control: ChildStdin,
    log: JoinHandle<ServerLog>,
}

/// Says how a client connects.
pub(super) struct Session<'a> {
    pub(super) user: &'a [u8],
    pub(super) database: &'a [u8],
    /// The encoding of the statements, if it is known.
    pub(super) encoding: Option<&'a str>,
}

impl Session<'_> {
    pub(super) const INITIAL: Self =
        Self { user: REHEARSAL_NAME.as_bytes(), database: REHEARSAL_NAME.as_bytes(), encoding: None };
}

impl<'a> Server<'a> {
    /// Creates a server, and waits until it accepts connections.
    pub(super) fn start(
        installation: &'a Installation,
        confinement: &'a Confinement,
        prerequisites: &Prerequisites<'_>,
        classifier: Classifier,
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        create_data_directory(installation, confinement, prerequisites, watch)?;

        let invocation = installation
            .invoke_script(SCRIPT)
            .arguments([installation.path_of("postgres")])
            .arguments(prerequisites.tablespace_locations().into_iter().map(OsString::from_vec))
            .variable("SETTINGS", format!("-k {HOME} {SERVER_SETTINGS} {LOG_SETTINGS}"))
            .variable("LINE_PREFIX", format!("{LINE_PREFIX}%e "));
        let (process, Streams { input: control, mut errors, .. }) = confinement.start(invocation)?;
        let is_ready = Arc::new(AtomicBool::new(false));
        let mut lines = Lines::new(LogReader::new(classifier, Arc::clone(&is_ready)));
        let log = std::thread::spawn(move || {
            // If reading fails, the log lacks its last line, and so does not count as complete.
            let _ = io::copy(&mut errors, &mut lines);
            lines.finish().finish()
        });

        let mut server = Self { installation, confinement, process, control, log };
        while !is_ready.load(Ordering::Relaxed) {
            if server.process.exit_code()?.is_some() {
                let reason = server.stop(watch)?.startup.last_lines().unwrap_or_default();
                return Err(not_possible(format!("{} did not start: {reason}", installation.name())));
            }
            watch.pause()?;
        }
        Ok(server)
    }

    /// Prepares to run the client `program` so that the server logs its errors. `settings` are further options for the
    /// session.
    pub(super) fn loading_client(&self, program: &str, settings: &str) -> Invocation {
        self.client(program, &Session::INITIAL, &format!("{LOG_SETTINGS} {settings}"))
    }

    fn client(&self, program: &str, session: &Session<'_>, settings: &str) -> Invocation {
        let client = self
            .installation
            .invoke(program)
            .variable("PGHOST", HOME)
            .variable("PGUSER", OsString::from_vec(session.user.to_vec()))
            .variable("PGDATABASE", OsString::from_vec(session.database.to_vec()))
            .variable("PGOPTIONS", settings);
        match session.encoding {
            Some(encoding) => client.variable("PGCLIENTENCODING", encoding),
            None => client,
        }
    }

    /// Runs a script of veritar's own, and returns the exit code of `psql`.
    pub(super) fn query(
        &self,
        session: &Session<'_>,
        script: &[u8],
        watch: &Watch<'_>,
        output: &mut (dyn Write + Send),
        errors: &mut (dyn Write + Send),
    ) -> Result<i32, Failure> {
        let psql = self.client("psql", session, QUERY_SETTINGS).arguments(PSQL_OPTIONS);
        let feed = |input: &mut dyn Write| {
            // If `psql` stops reading, its exit code says why.
            let _ = input.write_all(script);
            Ok(())
        };
        self.confinement.run(psql, watch, feed, output, errors)
    }

    /// Shuts the server down, and returns what it has logged.
    pub(super) fn stop(mut self, watch: &Watch<'_>) -> Result<ServerLog, Failure> {
        drop(self.control);
        let exit_code = self.process.wait(watch)?;
        let mut log = self.log.join().map_err(|_| input_output(io::Error::other("a thread panicked")))?;
        log.has_ended_normally &= exit_code == 0;
        Ok(log)
    }
}

/// Runs `initdb`. Most dumps do not state the locale of their database. `C.UTF-8` comes closest to the usual ones,
/// because it knows the upper and lower case of all letters, but not every machine has it.
fn create_data_directory(
    installation: &Installation,
    confinement: &Confinement,
    prerequisites: &Prerequisites<'_>,
    watch: &Watch<'_>,
) -> Result<(), Failure> {
    let encoding = prerequisites.server_encoding();
    let locales: &[&str] = if encoding == "UTF8" { &["C.UTF-8", "C"] } else { &["C"] };
    let mut errors = Tail::default();
    for locale in locales {
        let initdb = installation
            .invoke("initdb")
            .arguments(["--pgdata=data", "--auth=trust", "--no-sync", "--encoding", encoding, "--locale", locale])
            .arguments(["--username".into(), OsString::from_vec(prerequisites.superuser.clone())]);
        errors = Tail::default();
        if confinement.run(initdb, watch, no_input, &mut io::sink(), &mut errors)? == 0 {
            return Ok(());
        }
    }

    let reason = errors.last_lines().unwrap_or_default();
    if errors.contains("No space left on device") || errors.contains("Disk quota exceeded") {
        return Err(Failure::InputOutput(format!("the work directory is full: {reason}; choose another --work-dir")));
    }
    Err(not_possible(format!(
        "initdb of {} failed in the sandbox: {reason}; check that the installation is complete and readable by all users",
        installation.name()
    )))
}

/// Quotes a name for SQL.
pub(super) fn quoted_name(name: &[u8]) -> Vec<u8> {
    quoted(name, b'"')
}

/// Quotes a string for SQL.
pub(super) fn quoted_text(text: &[u8]) -> Vec<u8> {
    quoted(text, b'\'')
}

fn quoted(text: &[u8], quote: u8) -> Vec<u8> {
    let mut quoted = vec![quote];
    for byte in text {
        if *byte == quote {
            quoted.push(quote);
        }
        quoted.push(*byte);
    }
    quoted.push(quote);
    quoted
}
