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

use veritar_steps::Client;

use super::classify::Classifier;
use super::installation::Installation;
use super::log::{LINE_PREFIX, LogReader, ServerLog};
use crate::confinement::{Confined, Confinement, Invocation, Lines, Streams, Tail, Watch, input_of, no_input};
use crate::plan::{PostgresPlan, filled};
use crate::{Failure, input_output, not_possible};

/// The role that loads the dump, as on most new servers.
pub(super) const SUPERUSER: &str = "postgres";
/// The role for veritar's own queries, because a dump by `pg_dumpall` may change the other.
const OBSERVER: &str = "veritar_rehearsal";

/// These settings decide what the server logs. They are given for the server and again for the session that loads the
/// dump, where they override any settings of the restored databases.
const LOG_SETTINGS: &str =
    "-c log_min_messages=error -c log_min_error_statement=error -c log_error_verbosity=terse -c lc_messages=C";

/// The data is thrown away, so it need not survive a crash. Nothing but the dump should change it.
const SERVER_SETTINGS: &str = "-c listen_addresses= -c fsync=off -c full_page_writes=off -c restart_after_crash=off \
    -c autovacuum=off -c max_logical_replication_workers=0 -c max_worker_processes=0 -c timescaledb.telemetry_level=off";

/// veritar's own queries are kept out of the log, and are not affected by the settings of a restored database.
const QUERY_SETTINGS: &str = "-c log_min_messages=panic -c lc_messages=C -c search_path=pg_catalog -c role=none \
    -c standard_conforming_strings=on -c statement_timeout=0 -c row_security=off";

/// The options with which `psql` runs its standard input, and prints nothing but values.
pub(super) const PSQL_OPTIONS: [&str; 3] = ["--no-align", "--tuples-only", "--file=-"];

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
    pub(super) const INITIAL: Self = Self { user: OBSERVER.as_bytes(), database: b"postgres", encoding: None };
    const RESTORING: Self = Self { user: SUPERUSER.as_bytes(), ..Self::INITIAL };
}

impl<'a> Server<'a> {
    /// Creates a server, and waits until it accepts connections.
    pub(super) fn start(
        installation: &'a Installation,
        confinement: &'a Confinement,
        plan: &PostgresPlan<'_>,
        classifier: Classifier,
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        create_data_directory(installation, confinement, plan, watch)?;

        let launch = |settings| Self::launch(installation, confinement, settings, classifier.clone(), watch);
        let server = match preload_settings(plan) {
            // If a library is not installed, the script names it.
            Some(settings) => launch(settings).or_else(|_| launch(Vec::new()))?,
            None => launch(Vec::new())?,
        };
        let create_role = format!("CREATE ROLE {OBSERVER} SUPERUSER LOGIN;");
        server.query(&Session::RESTORING, create_role.as_bytes(), watch, &mut io::sink(), &mut io::sink())?;
        Ok(server)
    }

    fn launch(
        installation: &'a Installation,
        confinement: &'a Confinement,
        settings: Vec<Vec<u8>>,
        classifier: Classifier,
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        let invocation = installation
            .invoke("postgres")
            .arguments(["-D", "data", "-k"])
            .arguments([confinement.home()])
            .arguments(SERVER_SETTINGS.split(' ').chain(LOG_SETTINGS.split(' ')))
            .arguments([format!("--log_line_prefix={LINE_PREFIX}%e ")])
            .arguments(settings.into_iter().map(OsString::from_vec))
            .until_input_ends("INT");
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

    /// Prepares to run `psql` so that the server logs its errors.
    pub(super) fn loading_client(&self) -> Invocation {
        self.client(&Session::RESTORING, LOG_SETTINGS).arguments(Client::Psql.arguments())
    }

    fn client(&self, session: &Session<'_>, settings: &str) -> Invocation {
        let client = self
            .installation
            .invoke("psql")
            .variable("PGHOST", self.confinement.home())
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
        let no_timeout = if self.installation.major >= 17 { " -c transaction_timeout=0" } else { "" };
        let psql = self
            .client(session, &[QUERY_SETTINGS, no_timeout].concat())
            .arguments(["--no-psqlrc", "--quiet"])
            .arguments(PSQL_OPTIONS);
        self.confinement.run(psql, watch, input_of(script), output, errors)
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

/// Returns the options for the extensions that must be loaded when the server starts.
fn preload_settings(plan: &PostgresPlan<'_>) -> Option<Vec<Vec<u8>>> {
    let libraries = Some(plan.preloaded_libraries().join(",")).filter(|list| !list.is_empty())?;
    let mut settings = vec![filled("--shared_preload_libraries={}", &[libraries.as_bytes()])];
    settings.extend(plan.cron_database().map(|name| filled("--cron.database_name={}", &[name])));
    Some(settings)
}

/// Runs `initdb`. Most dumps do not state the locale of their database. `C.UTF-8` comes closest to the usual ones,
/// because it knows the upper and lower case of all letters, but not every machine has it.
fn create_data_directory(
    installation: &Installation,
    confinement: &Confinement,
    plan: &PostgresPlan<'_>,
    watch: &Watch<'_>,
) -> Result<(), Failure> {
    let encoding = plan.server_encoding().unwrap_or("UTF8");
    let locales: &[&str] = if encoding == "UTF8" { &["C.UTF-8", "C"] } else { &["C"] };
    let mut errors = Tail::default();
    for locale in locales {
        let initdb = installation
            .invoke("initdb")
            .arguments(["--pgdata=data", "--auth=trust", "--no-sync", "--encoding", encoding, "--locale", locale])
            .arguments(["--username", SUPERUSER]);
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
        "initdb of {} failed in the sandbox: {reason}; check that the installation is complete \
             and readable by all users",
        installation.name()
    )))
}
