//! A fake client program that accepts only known command lines and records them, and a folder for its backups.

use std::fs::{self, OpenOptions};
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use support::{executable, options, search_path, secrets};
use veritar_backup::{
    ArchiveEncoding, BackupContext, BackupOptions, BackupResult, OnFailure, Preview, Product, Retention, back_up,
    preview, rules_for,
};
use veritar_rule::built_in_rules;

/// 2021-09-13 16:11:50 UTC.
pub const NOW: i64 = 1_631_549_510;

/// Starts as few processes as possible: hundreds of tests run it several times. `$all` has the arguments with `\x1f`
/// between them.
const SCRIPT: &str = "\
here=${0%/*}
cat /proc/$$/cmdline >> \"$here/seen\"
echo >> \"$here/seen\"
cat /proc/$$/environ >> \"$here/variables\"
IFS='\x1f'
all=$*
unset IFS
. \"$here/known\"
echo \"no such command line: $*\" >&2
exit 64
";

/// A fake program.
pub struct FakeProgram {
    folder: tempfile::TempDir,
    name: &'static str,
    known: usize,
}

impl FakeProgram {
    pub fn new(name: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join(name);
        // The library may start the script from the test process, whose `PATH` is not restricted.
        executable(&path, &format!("#!/bin/sh\nPATH='{}'\n{SCRIPT}", search_path()));
        fs::write(folder.path().join("known"), "").unwrap();
        Self { folder, name, known: 0 }
    }

    pub fn path(&self) -> PathBuf {
        self.folder.path().join(self.name)
    }

    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// Runs `script` when called with exactly these arguments.
    pub fn on(&mut self, arguments: &[&str], script: &str) {
        let number = self.known;
        self.known += 1;
        let all = arguments.join("\x1f").replace('\'', r"'\''");
        let mut known = OpenOptions::new().append(true).open(self.folder.path().join("known")).unwrap();
        writeln!(known, "test \"$all\" = '{all}' && {{ . \"$here/{number}.sh\"; exit; }}").unwrap();
        fs::write(self.folder.path().join(format!("{number}.sh")), script).unwrap();
    }

    /// Prints this text when called with exactly these arguments.
    pub fn on_print(&mut self, arguments: &[&str], output: &str) {
        let file = self.add_file(&format!("output-{}", self.known), output.as_bytes());
        self.on(arguments, &format!("cat '{}'", file.display()));
    }

    /// Creates a file in its folder.
    pub fn add_file(&self, name: &str, content: &[u8]) -> PathBuf {
        let path = self.folder.path().join(name);
        fs::write(&path, content).unwrap();
        path
    }

    /// All command lines it was called with, as other users could see them.
    pub fn command_lines(&self) -> String {
        fs::read_to_string(self.folder.path().join("seen")).unwrap_or_default().replace('\0', " ")
    }

    /// Whether a command line contained this.
    pub fn was_run(&self, part: &str) -> bool {
        self.command_lines().contains(part)
    }

    /// Whether this variable was in its environment.
    pub fn has_variable(&self, variable: &str) -> bool {
        let variables = fs::read_to_string(self.folder.path().join("variables")).unwrap();
        variables.split('\0').any(|entry| entry.split_once('=').is_some_and(|(name, _)| name == variable))
    }
}

/// A target folder and the progress messages of its backups.
pub struct Fixture {
    pub target: tempfile::TempDir,
    pub stop: Arc<AtomicBool>,
    pub encoding: ArchiveEncoding,
    messages: Arc<Mutex<String>>,
}

impl Fixture {
    pub fn new() -> Self {
        let target = tempfile::tempdir().unwrap();
        Self { target, stop: Arc::default(), encoding: ArchiveEncoding::default(), messages: Arc::default() }
    }

    fn context(&self, after: i64) -> BackupContext {
        let now = jiff::Timestamp::from_second(NOW + after).unwrap().to_zoned_datetime(jiff::tz::TimeZone::UTC);
        let messages = Arc::clone(&self.messages);
        let stop = Arc::clone(&self.stop);
        BackupContext::new(
            Arc::clone(&self.stop),
            now,
            Arc::new(move |event| {
                let message = event.to_string();
                if message.contains("please stop now") {
                    stop.store(true, Ordering::Relaxed);
                }
                messages.lock().unwrap().push_str(&format!("{message}\n"));
            }),
        )
    }

    fn options(&self, product: &str) -> BackupOptions {
        let mut options = options(2);
        options.rules = built_in_rules().iter().filter(|set| rules_for(product, set.id())).cloned().collect();
        assert!(!options.rules.is_empty());
        BackupOptions {
            target: self.target.path().into(),
            required_mount: None,
            level: None,
            lock_timeout: Duration::ZERO,
            series: None,
            plan_entry: None,
            name: None,
            encoding: self.encoding.clone(),
            verify: options,
            items: Default::default(),
            can_decrypt: true,
            read_back: true,
            object_lock: None,
            redundancy: None,
            retention: Retention::default(),
            on_failure: OnFailure::Keep,
        }
    }

    pub fn back_up(&self, product: &mut dyn Product) -> BackupResult {
        self.back_up_after(product, 0)
    }

    /// With a clock that is `seconds` later.
    pub fn back_up_after(&self, product: &mut dyn Product, seconds: i64) -> BackupResult {
        let options = self.options(product.name());
        back_up(product, &options, &self.context(seconds), &mut secrets())
    }

    pub fn preview(&self, product: &mut dyn Product) -> Result<Preview, String> {
        let options = self.options(product.name());
        preview(product, &options, &self.context(0)).map_err(|error| error.to_string())
    }

    /// All progress messages.
    pub fn messages(&self) -> String {
        self.messages.lock().unwrap().clone()
    }

    /// Files in the folder, without the lock file.
    pub fn names(&self) -> Vec<String> {
        let entries = fs::read_dir(self.target.path()).unwrap();
        let mut names: Vec<String> = entries.map(|entry| entry.unwrap().file_name().into_string().unwrap()).collect();
        names.retain(|name| !name.starts_with(".veritar"));
        names.sort_unstable();
        names
    }

    /// Asserts that no archive was published.
    pub fn assert_not_published(&self) {
        for name in self.names() {
            assert!(name.ends_with(".failed") || name.ends_with(".failed.json"), "{name}");
        }
    }

    /// Asserts that `secret` is in no message, file, receipt or command line.
    pub fn assert_hidden(&self, secret: &[u8], program: &FakeProgram, backup: &BackupResult) {
        assert!(secret.len() > 5);
        let has = |bytes: &[u8]| memchr::memmem::find(bytes, secret).is_some();
        assert!(!has(self.messages().as_bytes()) && !has(program.command_lines().as_bytes()));
        assert!(!has(&backup.receipt.to_json()) && !has(format!("{backup:?}").as_bytes()));
        assert!(backup.errors.iter().all(|error| !has(error.to_string().as_bytes())));
        for name in self.names() {
            assert!(!has(&fs::read(self.target.path().join(&name)).unwrap()), "{name}");
        }
    }
}

/// All error messages, one per line.
pub fn error_text(backup: &BackupResult) -> String {
    backup.errors.iter().map(|error| format!("{error}\n")).collect()
}
