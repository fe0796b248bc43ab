//! Creates and starts the temporary server, and connects clients to it.

use std::ffi::OsString;
use std::io::{self, BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::ChildStdin;
use std::sync::mpsc::{self, TryRecvError};

use super::header::Product;
use super::installation::Installation;
use crate::confinement::{Confined, Confinement, Input, Invocation, Streams, Tail, Watch, input_of, no_input};
use crate::{Failure, not_possible};

/// The data is thrown away, so it need not survive a crash. Only one of the two products knows each `loose` option.
const STORAGE_OPTIONS: [&str; 6] = [
    "--innodb-flush-method=nosync",
    "--innodb-flush-log-at-trx-commit=0",
    "--innodb-doublewrite=0",
    "--innodb-use-native-aio=0",
    "--loose-debug-no-sync",
    "--skip-name-resolve",
];
const SERVER_OPTIONS: [&str; 8] = [
    "--skip-networking",
    "--loose-mysqlx=0",
    "--skip-log-bin",
    "--performance-schema=0",
    "--event-scheduler=OFF",
    "--max-allowed-packet=1G",
    "--character-set-server=utf8mb4",
    "--pid-file=pid",
];
const CLIENT_OPTIONS: [&str; 7] = [
    "--user=root",
    "--protocol=socket",
    "--socket=socket",
    "--batch",
    "--skip-column-names",
    "--max-allowed-packet=1G",
    "--default-character-set=utf8mb4",
];

/// A running server. Dropping it kills it.
pub(super) struct Server<'a> {
    installation: &'a Installation,
    confinement: &'a Confinement,
    process: Confined,
    /// Closing this pipe shuts the server down.
    control: ChildStdin,
}

impl<'a> Server<'a> {
    pub(super) fn create(
        installation: &'a Installation,
        confinement: &'a Confinement,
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
        Self::start(installation, confinement, None, watch)
    }

    fn start(
        installation: &'a Installation,
        confinement: &'a Confinement,
        option: Option<&str>,
        watch: &Watch<'_>,
    ) -> Result<Self, Failure> {
        let home = confinement.home();
        let server = with_data(installation, &installation.server, confinement)
            .arguments([path_option("--socket=", &home.join("socket")), path_option("--secure-file-priv=", &home)])
            .arguments(SERVER_OPTIONS)
            .arguments(option)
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
                Ok(Ok(())) => return Ok(Self { installation, confinement, process, control }),
                Ok(Err(startup)) => return Err(did_not_start(installation, &startup)),
                Err(TryRecvError::Disconnected) => return Err(did_not_start(installation, &Tail::default())),
                Err(TryRecvError::Empty) => watch.pause()?,
            }
        }
    }

    /// Starts the server again, so that veritar can log in although the dump has replaced the accounts.
    pub(super) fn without_passwords(mut self, watch: &Watch<'_>) -> Result<Self, Failure> {
        drop(self.control);
        self.process.wait(watch)?;
        Self::start(self.installation, self.confinement, Some("--skip-grant-tables"), watch)
    }

    pub(super) fn client(&self) -> Invocation {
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
        self.confinement
            .run(self.client().arguments(["--force", "--raw"]), watch, input_of(script), output, errors)
            .map(drop)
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
