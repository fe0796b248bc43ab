//! Finds the installations of PostgreSQL on this machine, and chooses one for a dump.

use std::path::{Path, PathBuf};

use veritar_core::escaped_short;
use veritar_probe::DumpVersions;

use crate::confinement::{Invocation, ask};
use crate::sandbox::find_programs;
use crate::{Failure, not_possible};

const PROGRAMS: [&str; 4] = ["initdb", "postgres", "psql", "pg_restore"];

/// The usual places outside of `PATH`. Each is a directory, and the start of the names of the installations in it.
const USUAL_PLACES: [(&str, &str); 6] = [
    // Debian and Ubuntu
    ("/usr/lib/postgresql", ""),
    // The RPM packages of the PostgreSQL project
    ("/usr", "pgsql-"),
    // SUSE
    ("/usr/lib", "postgresql"),
    // Gentoo
    ("/usr/lib64", "postgresql"),
    // Alpine
    ("/usr/libexec", "postgresql"),
    // A build from source
    ("/usr/local", "pgsql"),
];

/// The programs of one version of PostgreSQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Installation {
    /// The canonical path of the directory with the programs.
    bin: PathBuf,
    /// The full version, such as `15.4`.
    version: String,
    pub(super) major: u32,
}

impl Installation {
    /// Returns the installation that fits a dump best.
    pub(super) fn choose(versions: &DumpVersions) -> Result<Self, Failure> {
        let installed = Self::find_all();
        if let Some(best) = best_fit(&installed, versions) {
            return Ok(best.clone());
        }

        let package = match major_version(&versions.server) {
            Some(major) => format!("postgresql-{major} or postgresql{major}-server"),
            None => "postgresql or postgresql-server".to_owned(),
        };
        Err(not_possible(format!(
            "the PostgreSQL server is not installed; install the package {package}, or add the \
                 directory of `initdb` to PATH"
        )))
    }

    /// Returns all complete installations, beginning with those in `PATH`.
    fn find_all() -> Vec<Self> {
        let mut programs: Vec<PathBuf> = find_programs("initdb").collect();
        for (parent, prefix) in USUAL_PLACES {
            let entries = std::fs::read_dir(parent).into_iter().flatten().flatten();
            for entry in entries.filter(|entry| entry.file_name().as_encoded_bytes().starts_with(prefix.as_bytes())) {
                programs.extend([entry.path().join("bin/initdb"), entry.path().join("initdb")]);
            }
        }

        let mut found: Vec<Self> = Vec::new();
        for program in programs.iter().filter_map(|program| program.canonicalize().ok()) {
            if let Some(bin) = program.parent()
                && found.iter().all(|known| known.bin != bin)
            {
                found.extend(Self::at(bin));
            }
        }
        found
    }

    fn at(bin: &Path) -> Option<Self> {
        if !PROGRAMS.iter().all(|name| bin.join(name).is_file()) {
            return None;
        }
        // The answer is a line such as `postgres (PostgreSQL) 15.4 (Debian 15.4-1)`.
        let answer = ask(&bin.join("postgres"), &["--version"])?;
        let version = short(answer.split_once(") ")?.1);
        Some(Self { bin: bin.to_owned(), major: major_version(&version)?, version })
    }

    pub(super) fn name(&self) -> String {
        format!("PostgreSQL {}", self.version)
    }

    /// Returns a warning if this is not the version that wrote the dump.
    pub(super) fn describe_difference(&self, versions: &DumpVersions) -> Option<String> {
        let is_same =
            major_version(&versions.server)? == self.major || major_version(&versions.program) == Some(self.major);
        (!is_same).then(|| {
            format!("the dump is from PostgreSQL {}, but the server is {}", short(&versions.server), self.version)
        })
    }

    /// Returns the files and directories that the programs need. The installation may share its directory with other
    /// things, as in `~/.local`, so only these parts of it are shown in the sandbox.
    pub(super) fn paths(&self) -> Vec<PathBuf> {
        let prefix = self.prefix();
        let mut paths: Vec<PathBuf> = PROGRAMS.iter().map(|name| self.bin.join(name)).collect();
        paths.extend(["lib", "lib64", "share/postgresql", "share/zoneinfo", "share/icu"].map(|name| prefix.join(name)));
        // `pg_config` knows the paths that are compiled into the programs, but not every distribution installs it.
        let directories = ask(&self.bin.join("pg_config"), &["--sharedir", "--pkglibdir"]).unwrap_or_default();
        paths.extend(directories.lines().map(PathBuf::from).filter(|directory| directory.is_absolute()));
        if prefix.join("share/postgres.bki").is_file() {
            paths.push(prefix.join("share"));
        }
        // In Debian's layout, the programs are in `usr/lib/postgresql/15`, and their data in `usr/share/postgresql`.
        if prefix.parent().is_some_and(|parent| parent.ends_with("lib/postgresql")) {
            paths.extend(prefix.ancestors().nth(3).map(|usr| usr.join("share/postgresql")));
        }
        paths
    }

    fn prefix(&self) -> &Path {
        self.bin.parent().unwrap_or(&self.bin)
    }

    pub(super) fn path_of(&self, program: &str) -> PathBuf {
        self.bin.join(program)
    }

    /// Prepares to run one of the programs.
    pub(super) fn invoke(&self, program: &str) -> Invocation {
        Invocation::new(self.path_of(program)).with_libraries_of(self.prefix())
    }
}

/// A dump may use the syntax of its `pg_dump`, which can be newer than the server. The best installation is therefore
/// the oldest one that is not older than either. Failing that, it is the newest one.
fn best_fit<'i>(installed: &'i [Installation], versions: &DumpVersions) -> Option<&'i Installation> {
    let server = major_version(&versions.server);
    let program = major_version(&versions.program).max(server);
    let at_least = |major: u32| installed.iter().filter(move |installation| installation.major >= major);
    let fitting = program.and_then(|program| at_least(program).min_by_key(|installation| installation.major));
    // Among equal versions, `max_by_key` returns the last one, but the first one in `PATH` is wanted.
    fitting.or_else(|| installed.iter().rev().max_by_key(|installation| installation.major))
}

/// Returns the number at the start of a version such as `15.4` or `18beta1`.
pub(super) fn major_version(version: &str) -> Option<u32> {
    version.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()
}

/// Removes the name of the distribution from a version such as `15.4 (Debian 15.4-1)`.
fn short(version: &str) -> String {
    escaped_short(version.split_whitespace().next().unwrap_or_default().as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_version_that_understands_the_dump_is_chosen() {
        let installed = [17, 12, 15].map(|major| Installation { bin: PathBuf::new(), version: String::new(), major });
        for (server, program, expected) in [
            ("15.4 (Debian)", "15.4", Some(15)),
            ("9.6.24", "9.6.24", Some(12)),
            ("13.1", "13.1", Some(15)),
            ("12.1", "16beta1", Some(17)),
            ("12.1", "18.0", Some(17)),
            ("18.0", "18.0", Some(17)),
            ("", "", Some(17)),
        ] {
            let versions = DumpVersions { server: server.to_owned(), program: program.to_owned() };
            assert_eq!(best_fit(&installed, &versions).map(|best| best.major), expected, "{versions:?}");
        }
    }
}
