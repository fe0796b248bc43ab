//! Runs a program that reads untrusted data, such as PostgreSQL with a dump, in a sandbox that needs no privileges.
//!
//! ```text
//! veritar ──► enter.sh ──► unshare ──► confine.sh ──► program
//!    └─ standard input, output and error ────────────────┘
//! ```
//! The program sees only the system's programs and libraries, its own installation, and one writable directory. It has
//! no network and no capabilities. If veritar is root, the program runs as a user that owns nothing else. This is
//! stricter than the `sandbox` of Docker engines, which need root and can read the whole file system.
//!
//! Where namespaces are forbidden, the user can accept the weaker confinement of [`container`].
//!
//! veritar learns everything through the program's output. It never opens a file that the program could have changed,
//! so a link in the writable directory cannot mislead it.

mod container;
mod mounts;
mod output;
mod process;
mod scratch;
mod watch;

use std::ffi::OsString;
use std::fs::DirBuilder;
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt as _, lchown};
use std::path::{Path, PathBuf};

use super::{Failure, Rehearsal, RehearsalOptions, input_output, not_possible};
use mounts::Mount;
use process::Caller;
use tracing::debug;

pub(super) use output::{FirstLines, LineReader, Lines, Tail};
pub(super) use process::{Confined, Streams, ask};
pub(super) use scratch::Scratch;
pub(super) use watch::Watch;

/// The path of the writable directory inside the sandbox. Programs start there.
const HOME: &str = "/rehearsal";

/// The programs of a root user run with this user and group ID. Debian and systemd give it to nobody, whereas other
/// services may share the user `nobody` and could then read the restored data.
const UNPRIVILEGED_ID: u32 = 65_530;

/// A file system view and a writable directory, in which several programs can run. Dropping it removes the directory.
pub(super) struct Confinement {
    /// This directory contains the writable directory, and the empty directory on which each sandbox builds its root.
    directory: PathBuf,
    mounts: Vec<Mount>,
    caller: Caller,
    isolation: Isolation,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Isolation {
    Namespaces,
    Container,
}

/// The standard input of a program.
pub(super) type Input<'a> = &'a mut (dyn Write + Send);

/// Runs a server until standard input closes, and then sends it the signal `$0`.
const UNTIL_INPUT_ENDS: &str = r#"
exec 3<&0 </dev/null
( (read -r _ <&3; kill -s "$0" $$) 2>/dev/null & )
exec "$@" 3<&- >/dev/null
"#;

/// A program with its arguments and environment.
pub(super) struct Invocation {
    variables: Vec<OsString>,
    words: Vec<OsString>,
    keeps_ids: bool,
}

impl Invocation {
    pub(super) fn new(program: impl Into<OsString>) -> Self {
        Self { variables: Vec::new(), words: vec![program.into()], keeps_ids: false }
    }

    pub(super) fn arguments(mut self, arguments: impl IntoIterator<Item = impl Into<OsString>>) -> Self {
        self.words.extend(arguments.into_iter().map(Into::into));
        self
    }

    pub(super) fn variable(mut self, name: &str, value: impl Into<OsString>) -> Self {
        let mut assignment = OsString::from(format!("{name}="));
        assignment.push(value.into());
        self.variables.push(assignment);
        self
    }

    /// Lets the program find the libraries of an installation at `prefix`. The sandbox has no `/proc`, without which a
    /// program cannot find libraries relative to its own path.
    pub(super) fn with_libraries_of(self, prefix: &Path) -> Self {
        if prefix == Path::new("/usr") { self } else { self.variable("LD_LIBRARY_PATH", prefix.join("lib")) }
    }

    /// Gives the program valid user and group IDs, which `chown` needs. It may then appear to be root.
    pub(super) fn keeping_ids(self) -> Self {
        Self { keeps_ids: true, ..self }
    }

    /// Makes a server receive `signal` when its standard input closes.
    pub(super) fn until_input_ends(mut self, signal: &str) -> Self {
        self.words.splice(0..0, ["sh", "-c", UNTIL_INPUT_ENDS, signal].map(OsString::from));
        self
    }

    fn into_words(self, home: &Path) -> Vec<OsString> {
        let Self { variables, words, .. } = self.variable("HOME", home).variable("TMPDIR", home);
        ["env".into()].into_iter().chain(variables).chain(words).collect()
    }
}

impl Confinement {
    /// Creates the writable directory. Besides the system's programs and libraries, the sandbox shows the files and
    /// directories in `installation`.
    pub(super) fn new(
        scratch: &Scratch,
        installation: &[PathBuf],
        options: &RehearsalOptions,
        rehearsal: &mut Rehearsal,
    ) -> Result<Self, Failure> {
        let complete = Self::create(scratch.new_path(), installation, Isolation::Namespaces);
        if !options.is_disposable {
            return complete;
        }
        let watch = Watch::checking(options);
        let works = |complete: &Self| {
            matches!(complete.run(Invocation::new("true"), &watch, no_input, &mut io::sink(), &mut io::sink()), Ok(0))
        };
        if let Some(complete) = complete.ok().filter(works) {
            return Ok(complete);
        }

        rehearsal.not_isolated = container::not_isolated();
        let confinement =
            Self::create(scratch.new_reachable_path().map_err(input_output)?, installation, Isolation::Container)?;
        scratch::allow_passing(&confinement.directory).map_err(input_output)?;
        Ok(confinement)
    }

    fn create(directory: PathBuf, installation: &[PathBuf], isolation: Isolation) -> Result<Self, Failure> {
        let home = directory.join("home");
        for path in [&directory, &home, &directory.join("root")] {
            DirBuilder::new().mode(0o700).create(path).map_err(input_output)?;
        }
        let mounts = mounts::list(installation, &home);
        let confinement = Self { directory, mounts, caller: Caller::current(), isolation };
        confinement.hand_over(&home)?;
        Ok(confinement)
    }

    /// Returns the path of the writable directory as the programs see it.
    pub(super) fn home(&self) -> PathBuf {
        match self.isolation {
            Isolation::Namespaces => HOME.into(),
            Isolation::Container => self.directory.join("home"),
        }
    }

    /// Returns the user of the programs, unless it is the one who runs veritar.
    fn other_user(&self) -> Option<u32> {
        let id = match self.isolation {
            Isolation::Namespaces => UNPRIVILEGED_ID,
            Isolation::Container => container::NOBODY,
        };
        (self.caller == Caller::Root).then_some(id)
    }

    /// Moves the regular file at `path` into the writable directory. Call this only before the first program runs.
    pub(super) fn move_in(&self, path: &Path, name: impl AsRef<Path>) -> Result<(), Failure> {
        let target = self.directory.join("home").join(name);
        std::fs::rename(path, &target).map_err(input_output)?;
        self.hand_over(&target)
    }

    /// Like [`Self::move_in`], but leaves the file at `path` as well.
    pub(super) fn link_in(&self, path: &Path, name: impl AsRef<Path>) -> Result<(), Failure> {
        let target = self.directory.join("home").join(name);
        std::fs::hard_link(path, &target).map_err(input_output)?;
        self.hand_over(&target)
    }

    fn hand_over(&self, path: &Path) -> Result<(), Failure> {
        let Some(user) = self.other_user() else { return Ok(()) };
        lchown(path, Some(user), Some(user)).map_err(|error| {
            not_possible(format!(
                "failed to give the work directory to the unprivileged user {user}: {error}; run veritar \
                 as an ordinary user, or choose another --work-dir"
            ))
        })
    }

    /// Starts a program in a new sandbox.
    pub(super) fn start(&self, invocation: Invocation) -> Result<(Confined, Streams), Failure> {
        debug!("starting `{}` in a sandbox", invocation.words[0].display());
        let ids = if invocation.keeps_ids { "keep-ids" } else { "hide-ids" };
        let words = invocation.into_words(&self.home());
        if self.isolation == Isolation::Container {
            return container::start(&words, &self.mounts, &self.home(), self.other_user()).map_err(|error| {
                not_possible(format!(
                    "failed to start a program in the work directory: {error}; it needs `sh`, and a \
                 --work-dir that all users can reach"
                ))
            });
        }

        let user = self.other_user().map_or_else(|| "same".to_owned(), |user| user.to_string());
        let mut arguments = vec![self.directory.join("root").into_os_string(), user.into(), ids.into()];
        arguments.extend(self.mounts.iter().flat_map(Mount::arguments));
        arguments.push("--".into());
        arguments.extend(words);

        Confined::start(self.caller, &arguments).map_err(|reason| {
            not_possible(format!(
                "the sandbox could not be set up: {reason}; it needs user namespaces, which this machine may forbid, \
                 and the packages util-linux and mount; in a container or CI runner that is discarded afterwards, use \
                 --disposable-container"
            ))
        })
    }

    /// Runs a program in a new sandbox, and returns its exit code. `feed` writes its standard input.
    pub(super) fn run(
        &self,
        invocation: Invocation,
        watch: &Watch<'_>,
        feed: impl FnOnce(Input<'_>) -> Result<(), Failure>,
        output: &mut (dyn Write + Send),
        errors: &mut (dyn Write + Send),
    ) -> Result<i32, Failure> {
        let (mut process, mut streams) = self.start(invocation)?;
        let (exit_code, fed) = std::thread::scope(|scope| {
            // If reading fails, the output is incomplete, and the caller misses the evidence that it looks for.
            scope.spawn(move || io::copy(&mut streams.output, output));
            scope.spawn(move || io::copy(&mut streams.errors, errors));
            // This thread kills the program if the rehearsal is interrupted, which also ends a blocked write.
            let supervisor = scope.spawn(move || process.wait(watch));

            let fed = feed(&mut streams.input);
            drop(streams.input);
            (supervisor.join(), fed)
        });
        let exit_code = exit_code.map_err(|_| input_output(io::Error::other("a thread panicked")))??;
        fed.map(|()| exit_code)
    }
}

impl Drop for Confinement {
    fn drop(&mut self) {
        scratch::remove_tree(&self.directory);
    }
}

/// The standard input of a program that reads nothing.
pub(super) fn no_input(_: Input<'_>) -> Result<(), Failure> {
    Ok(())
}

/// The standard input of a program that reads `text`. If it stops reading, its exit code says why.
pub(super) fn input_of(text: &[u8]) -> impl FnOnce(Input<'_>) -> Result<(), Failure> {
    move |input| {
        let _ = input.write_all(text);
        Ok(())
    }
}
