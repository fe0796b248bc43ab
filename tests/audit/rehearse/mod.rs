//! Restores backups into throw-away engines.
//!
//! After a change of `src/rehearse/sandbox.sh`, run these tests as root, with dockerd, a static `docker` client and
//! busybox-static in `PATH`:
//!
//! ```text
//! cargo test --test audit rehearse:: -- --ignored --test-threads 1
//! ```
//!
//! After a change of `src/rehearse/confinement` or of how dumps are rehearsed, run this as root. DIRECTORY has the
//! programs of each version of PostgreSQL in `VERSION/bin`.
//!
//! ```text
//! VERITAR_POSTGRES=DIRECTORY cargo test --test audit -- --include-ignored \
//!     rehearse::healthy_dumps rehearse::dumps rehearse::containment
//! ```

mod client_commands;
mod containment;
mod dumps;
mod extract;
mod files;
mod guards;
mod healthy_dumps;
mod live_data;
mod others;
mod chains;
mod containers;
mod mysql_and_sqlite;
mod same_steps;
mod swarm;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use serde_json::Value;
use support::engine::Engine;
use support::launch::{text, tool, veritar};
use support::postgres::all_versions;
use support::{Need, has, program, skip};

/// Whether rehearsals with these programs are possible here. If not, the test is skipped.
fn is_possible(programs: &[&str]) -> bool {
    if !programs.iter().chain(&["unshare", "mount", "ip"]).all(|name| program(name)) {
        return false;
    }
    let namespaces = tool("unshare").args(["--mount", "--net", "--pid", "--fork", "true"]).output().unwrap();
    has(Need::Mounts, namespaces.status.success())
}

/// Whether the sandbox for dumps and databases works here. If not, the test is skipped.
fn has_user_namespaces() -> bool {
    if !["unshare", "setpriv", "mount"].iter().all(|name| program(name)) {
        return false;
    }
    has_user_namespaces_as("")
}

/// Like [`has_user_namespaces`], with the rights that these options of `setpriv` leave.
fn has_user_namespaces_as(user: &str) -> bool {
    let script = format!("setpriv {user} unshare --user --map-root-user --mount --net mount -n -t tmpfs test /tmp");
    has(Need::UserNamespaces, tool("sh").args(["-c", &script]).output().unwrap().status.success())
}

/// Whether PostgreSQL dumps can be rehearsed here. If not, the test is skipped.
fn can_restore_dumps() -> bool {
    if all_versions().is_empty() {
        skip(Need::Program("initdb"));
        return false;
    }
    has_user_namespaces()
}

/// Returns `statements` between the first and last lines that `pg_dump` writes.
fn as_dump(statements: &str) -> String {
    format!("--\n-- PostgreSQL database dump\n--\n\n{statements}\n\n--\n-- PostgreSQL database dump complete\n--\n\n")
}

/// The JSON report on one archive.
struct Report {
    exit_code: i32,
    archive: Value,
    /// Everything that veritar has printed.
    text: String,
}

impl Report {
    fn of(output: &Output) -> Self {
        let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(output)));
        Self { exit_code: output.status.code().unwrap(), archive: report["archives"][0].clone(), text: text(output) }
    }

    fn list(&self, name: &str) -> impl Iterator<Item = &Value> {
        self.archive[name].as_array().into_iter().flatten()
    }

    /// The codes of the findings with this severity, without repetitions.
    fn codes(&self, severity: &str) -> Vec<&str> {
        let findings = self.list("findings").filter(|finding| finding["severity"] == severity);
        let mut codes: Vec<&str> = findings.map(|finding| finding["code"].as_str().unwrap()).collect();
        codes.dedup();
        codes
    }

    #[track_caller]
    fn assert(&self, exit_code: i32, errors: &[&str]) {
        assert_eq!((self.exit_code, self.codes("error").as_slice()), (exit_code, errors), "{}", self.text);
    }

    /// The expected and restored numbers of items of one kind.
    fn restored(&self, what: &str) -> (u64, u64) {
        let kind = self.list("restored").find(|kind| kind["what"] == what);
        let kind = kind.unwrap_or_else(|| panic!("no {what} in {}", self.text));
        (kind["expected"].as_u64().unwrap(), kind["restored"].as_u64().unwrap())
    }

    /// The expected and restored rows of a table.
    fn rows(&self, name: &str) -> (u64, Option<u64>) {
        let table = self.list("tables").find(|table| table["table"] == name);
        let table = table.unwrap_or_else(|| panic!("no {name} in {}", self.text));
        (table["expected"].as_u64().unwrap(), table["restored"].as_u64())
    }

    fn prerequisites(&self, kind: &str) -> Vec<&str> {
        let of_kind = self.list("prerequisites").filter(|prerequisite| prerequisite["kind"] == kind);
        of_kind.map(|prerequisite| prerequisite["name"].as_str().unwrap()).collect()
    }
}

/// Whether programs run in an image without libraries. If not, the test is skipped.
fn are_static(programs: &[&str]) -> bool {
    programs.iter().all(|name| {
        if !program(name) {
            return false;
        }
        let ldd = tool("sh").args(["-c", "ldd \"$(command -v \"$0\")\"", name]).output().unwrap();
        has(Need::StaticProgram(name), !ldd.status.success())
    })
}

struct Rehearsals {
    folder: tempfile::TempDir,
}

impl Rehearsals {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("work")).unwrap();
        Self { folder }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    fn command(&self, archive: impl AsRef<Path>, options: &[&str]) -> Command {
        let mut command = veritar();
        command.arg("rehearse").arg(archive.as_ref()).arg("--work-dir").arg(self.path("work")).args(options);
        command
    }

    /// Runs the command, and checks that it left nothing.
    fn run(&self, archive: impl AsRef<Path>, options: &[&str]) -> Output {
        let output = self.command(archive, options).output().unwrap();
        assert_eq!(self.leftovers(), (0, 0), "{}", text(&output));
        output
    }

    /// Like [`Self::run`], but returns the JSON report.
    fn report(&self, archive: impl AsRef<Path>, options: &[&str]) -> Report {
        Report::of(&self.run(archive, &[&["--format", "json"], options].concat()))
    }

    /// Writes a file, and returns its path.
    fn write(&self, name: &str, content: impl AsRef<[u8]>) -> PathBuf {
        std::fs::write(self.path(name), content).unwrap();
        self.path(name)
    }

    /// Makes a folder for an image, with statically linked `programs` and commands of busybox.
    fn image(&self, programs: &str) -> PathBuf {
        let (root, commands) = (self.path("image"), "sh tar rm mkdir sleep");
        let script = format!(
            "mkdir -p bin && for name in {programs}; do cp $(command -v $name) bin || exit; done \
             && for name in {commands}; do ln -s busybox bin/$name; done"
        );
        std::fs::create_dir(&root).unwrap();
        assert!(tool("sh").args(["-c", &script]).current_dir(&root).status().unwrap().success());
        root
    }

    /// Imports the folder as an image with these `changes`.
    fn import(&self, engine: &Engine, changes: &[&str], name: &str) {
        let image = self.path("image.tar");
        let tar = tool("tar").arg("-C").arg(self.path("image")).arg("-cf").arg(&image).arg(".").status();
        assert!(tar.unwrap().success());
        let changes = changes.iter().flat_map(|change| ["-c", *change]);
        let arguments: Vec<&str> =
            ["import"].into_iter().chain(changes).chain([image.to_str().unwrap(), name]).collect();
        engine.docker_retry(&arguments, "");
    }

    /// Numbers of files in the work directory, and of processes that use it.
    fn leftovers(&self) -> (usize, usize) {
        let work = self.path("work");
        let processes = std::fs::read_dir("/proc").unwrap().flatten().filter(|process| {
            let read = |name: &str| std::fs::read(process.path().join(name)).unwrap_or_default();
            let name = work.to_str().unwrap().as_bytes();
            ["cmdline", "mountinfo"].iter().any(|file| memchr::memmem::find(&read(file), name).is_some())
        });
        (std::fs::read_dir(&work).unwrap().count(), processes.count())
    }
}

fn restored(output: &Output) -> BTreeMap<String, (u64, u64)> {
    let report: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{}", text(output)));
    let kinds = report["archives"][0]["restored"].as_array().unwrap();
    let number = |kind: &Value, name: &str| kind[name].as_u64().unwrap();
    kinds
        .iter()
        .map(|kind| (kind["what"].as_str().unwrap().to_owned(), (number(kind, "expected"), number(kind, "restored"))))
        .collect()
}

/// Writes a rule file for `product` that accepts every archive, and returns its path.
fn accept_all(rehearsals: &Rehearsals, product: &str) -> String {
    let rules = rehearsals.path("rules.toml");
    let text = format!(
        "schema = 1\nid = \"any\"\ntitle = \"anything\"\nproduct = \"{product}\"\nextends = \"none\"\n[archive]\n\
         entries = {{ min = 1, why = \"it must not be empty\" }}\n"
    );
    std::fs::write(&rules, text).unwrap();
    rules.to_str().unwrap().to_owned()
}
