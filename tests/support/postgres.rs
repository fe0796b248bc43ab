//! Runs a PostgreSQL server of any installed version.

use std::path::PathBuf;
use std::process::Output;

use veritar_verify::{Archive, HashAlgorithms, Outcome, verify};

use crate::databases::postgres_versions;
use crate::launch::tool;
use crate::{Need, is_nightly, options, program, search_path_with, secrets, skip};

/// A server with a few tables, stopped when it is dropped. It refuses to run as root.
pub struct Server {
    pub folder: tempfile::TempDir,
    pub programs: PathBuf,
    is_root: bool,
}

impl Server {
    /// `None` if PostgreSQL is not installed.
    pub fn start() -> Option<Self> {
        let Some(programs) = postgres_versions("/usr/lib/postgresql").pop() else {
            skip(Need::Program("initdb"));
            return None;
        };
        Self::of(programs)
    }

    /// The server whose programs are in this folder.
    pub fn of(programs: PathBuf) -> Option<Self> {
        let is_root =
            std::fs::metadata("/proc/self").map(|own| std::os::unix::fs::MetadataExt::uid(&own) == 0).unwrap();
        if is_root && !program("runuser") {
            return None;
        }
        let server = Self { folder: tempfile::tempdir().unwrap(), programs, is_root };
        server.shell("true");
        if is_root {
            assert!(tool("chown").arg("postgres").arg(server.folder.path()).status().unwrap().success());
        }
        // Small segments, so that the WAL of a backup has several.
        server.shell("initdb -D data -U postgres --no-sync -A trust --wal-segsize=1 > log");
        server.shell(
            "if [ $(cat data/PG_VERSION) -lt 13 ]; then keep=wal_keep_segments=100; else keep=wal_keep_size=100MB; fi
             pg_ctl -D data -l log -w -o \"-k $PWD -c listen_addresses= -c fsync=off -c $keep\" start > log",
        );
        server.shell(
            "mkdir space; psql -q -c \"create tablespace space location '$PWD/space'\" \
             -c 'create table one as select number, md5(number::text) from generate_series(1, 20000) number' \
             -c 'create table two tablespace space as select * from one'",
        );
        Some(server)
    }

    pub fn try_shell(&self, script: &str) -> Output {
        let mut command = if self.is_root { tool("runuser") } else { tool("sh") };
        if self.is_root {
            command.args(["-u", "postgres", "--", "sh"]);
        }
        let path = search_path_with(&self.programs);
        command.args(["-e", "-c", script]).current_dir(self.folder.path());
        command.env("PATH", path).env("PGHOST", self.folder.path()).env("PGUSER", "postgres").env("LC_ALL", "C");
        command.output().unwrap()
    }

    pub fn shell(&self, script: &str) {
        let output = self.try_shell(script);
        let log = std::fs::read_to_string(self.path("log")).unwrap_or_default();
        assert!(output.status.success(), "{script}: {}{log}", String::from_utf8_lossy(&output.stderr));
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Verifies an archive, with the manifest beside it.
    pub fn verify(&self, name: &str) -> Outcome {
        let mut options = options(2);
        if !is_nightly() {
            // These archives have tens of megabytes, and no test looks at their digests.
            options.read.hashes = HashAlgorithms::NONE;
            options.read.archive_hashes = HashAlgorithms::NONE;
        }
        verify(Archive::at(&self.path(name)), &options, &mut secrets()).unwrap()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.try_shell("pg_ctl -D data -m immediate stop");
    }
}

/// The directories with the programs of each installed version, and of those in the directory `VERITAR_POSTGRES`.
/// That directory has the programs of each version in `VERSION/bin`.
pub fn all_versions() -> Vec<PathBuf> {
    let more = std::env::var("VERITAR_POSTGRES").unwrap_or_default();
    [postgres_versions("/usr/lib/postgresql"), postgres_versions(&more)].concat()
}
