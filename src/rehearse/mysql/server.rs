//! Creates and starts the temporary server, and connects clients to it.

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::ChildStdin;
use std::sync::mpsc::{self, TryRecvError};

use veritar_steps::Client;

use super::header::Product;
use super::installation::Installation;
use crate::confinement::{Confined, Confinement, Input, Invocation, Streams, Tail, Watch, input_of, no_input};
use crate::plan::{backquoted, filled};
use crate::{Failure, not_possible};

/// The data is thrown away, so it need not survive a crash. Only one of the two products knows each `loose` option.
const STORAGE_OPTIONS: [&str; 7] = [
    "--sync-binlog=0",
    "--innodb-flush-method=nosync",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-doublewrite=0",
    "--innodb-use-native-aio=0",
    "--loose-debug-no-sync",
    "--skip-name-resolve",
];
/// These options isolate the server. Otherwise it has the vendor's defaults, apart from what the plan requires.
const SERVER_OPTIONS: [&str; 4] = ["--skip-networking", "--loose-mysqlx=0", "--event-scheduler=OFF", "--pid-file=pid"];
const CLIENT_OPTIONS: [&str; 4] = ["--protocol=socket", "--socket=socket", "--batch", "--skip-column-names"];

/// The account for veritar's own queries, because a dump of all databases replaces the others. The statements follow
/// the dump, and each takes its delimiter. They must not commit a transaction that the dump has left open.
pub(super) const CREATE_OBSERVER: &str = "ROLLBACK{}\nCREATE USER veritar_rehearsal@localhost{}\nGRANT SELECT, EXECUTE, SHOW VIEW ON *.* TO veritar_rehearsal@localhost{}\n";
const QUERY_OPTIONS: [&str; 4] = ["--user=veritar_rehearsal", "--force", "--raw", "--default-character-set=utf8mb4"];

/// A running server. Dropping it kills it.
pub(super) struct Server<'a> {
    installation: &'a Installation,
    confinement: &'a Confinement,
    _process: Confined,
    /// Closing this pipe shuts the server down.
    _control: ChildStdin,
}

impl<'a> Server<'a> {
    pub(super) fn create(
        installation: &'a Installation,
        confinement: &'a Confinement,
        settings: &[String],
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        let options: &[&str] = match installation.version.product {
            Product::Mysql => &["--initialize-insecure"],
            Product::Mariadb => &["--auth-root-authentication-method=normal", "--skip-test-db", "--cross-bootstrap"],
        };
        let install = with_data(installation, &installation.installer, confinement).arguments(options);
        let mut errors = Tail::default();
        if confinement.run(install, watch, no_input, &mut io::sink(), &mut errors)? != 0 {
            return Err(did_not_start(installation, &errors));
        }
        Self::start(installation, confinement, settings, watch)
    }

    fn start(
        installation: &'a Installation,
        confinement: &'a Confinement,
        settings: &[String],
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        let home = confinement.home();
        let server = with_data(installation, &installation.server, confinement)
            .arguments([path_option("--socket=", &home.join("socket")), path_option("--secure-file-priv=", &home)])
            .arguments(SERVER_OPTIONS)
            .arguments(settings.iter().map(|assignment| format!("--{assignment}")))
            .until_input_ends("TERM");
        // For the second trigger of a table, MariaDB copies a file together with its owner.
        let server = match installation.version.product {
            Product::Mariadb => server.keeping_ids().arguments(["--user=root"]),
            Product::Mysql => server,
        };
        let (process, Streams { input: control, errors, .. }) = confinement.start(server)?;

        let (sender, receiver) = mpsc::channel();
        std::thread::spawn(move || {
            let (mut log, mut startup) = (BufReader::new(errors), Tail::default());
            let is_ready = (&mut log).split(b'\n').map_while(Result::ok).any(|line| {
                let _ = startup.write_all(&[&line[..], b"\n"].concat());
                startup.contains("ready for connections")
            });
            let _ = sender.send(if is_ready { Ok(()) } else { Err(startup) });
            io::copy(&mut log, &mut io::sink())
        });
        loop {
            match receiver.try_recv() {
                Ok(Ok(())) => return Ok(Self { installation, confinement, _process: process, _control: control }),
                Ok(Err(startup)) => return Err(did_not_start(installation, &startup)),
                Err(TryRecvError::Disconnected) => return Err(did_not_start(installation, &Tail::default())),
                Err(TryRecvError::Empty) => watch.pause()?,
            }
        }
    }

    /// If this fails, the script reports that the tablespace is missing.
    pub(super) fn create_tablespace(&self, name: &[u8], watch: &Watch<'_>) -> Result<(), Failure> {
        let statement = filled("SET NAMES utf8mb4; CREATE TABLESPACE {};", &[&backquoted(name)]);
        self.confinement
            .run(self.loading_client(), watch, input_of(&statement), &mut io::sink(), &mut io::sink())
            .map(drop)
    }

    /// Prepares to run the client as the restore step does.
    pub(super) fn loading_client(&self) -> Invocation {
        self.client().arguments(Client::Mysql.arguments()).arguments(["--user=root", "--show-warnings"])
    }

    fn client(&self) -> Invocation {
        self.installation.invoke(&self.installation.client).arguments(CLIENT_OPTIONS)
    }

    /// Runs all statements of a script of veritar's own, even if some fail.
    pub(super) fn query(
        &self,
        script: &[u8],
        watch: &Watch<'_>,
        output: Input<'_>,
        errors: Input<'_>,
    ) -> Result<(), Failure> {
        self.confinement.run(self.client().arguments(QUERY_OPTIONS), watch, input_of(script), output, errors).map(drop)
    }
}

fn with_data(installation: &Installation, program: &Path, confinement: &Confinement) -> Invocation {
    let paths =
        [path_option("--basedir=", &installation.prefix), path_option("--datadir=", &confinement.home().join("data"))];
    installation.invoke(program).arguments(paths).arguments(STORAGE_OPTIONS)
}

fn path_option(option: &str, path: &Path) -> OsString {
    [option.as_ref(), path.as_os_str()].into_iter().collect()
}

fn did_not_start(installation: &Installation, errors: &Tail) -> Failure {
    let reason = errors.last_lines().unwrap_or_default();
    not_possible(format!(
        "{} did not start: {reason}; check that the installation is complete and readable by all users",
        installation.version
    ))
}
