//! Runs the real program on backups that are intact but not ready, and on healthy ones that resemble them.

mod agreement;
mod clusters;
mod damage;
mod failed_path;
mod keys;
mod levels;
mod live_innodb;
mod new_files;
mod runs;
mod spools;

use serde_json::Value;
use support::shell::Shell;

/// The exit codes that the manual documents.
const READY: i32 = 0;
const NOT_READY: i32 = 1;
const UNDECIDED: i32 = 3;
const RUN_ERROR: i32 = 4;

/// `texts DIRECTORY COUNT [PREFIX]` writes files of about 1 KiB.
const FUNCTIONS: &str = r#"
    texts() { mkdir -p "$1"; for ((n = 1; n <= $2; n++)); do printf "$1 $n %s\n" {1..60} > "$1/${3:-page}$n"; done; }
"#;

const TARGET: &str = "--to b --unencrypted --compress none";

/// A directory with the target `b`.
struct Site {
    shell: Shell,
}

/// The result of `veritar backup`.
#[derive(Debug)]
struct Backup {
    code: i32,
    json: Value,
    messages: String,
}

impl Backup {
    fn archive(&self) -> String {
        self.json["archive"].as_str().unwrap().to_owned()
    }

    fn warnings(&self) -> Vec<&str> {
        self.json["warnings"].as_array().unwrap().iter().map(|warning| warning.as_str().unwrap()).collect()
    }

    #[track_caller]
    fn expect(self, code: i32) -> Self {
        assert_eq!(self.code, code, "{:?}\n{}", self.warnings(), self.messages);
        self
    }

    /// Returns the name of the archive, which must be ready and have no warning.
    #[track_caller]
    fn expect_silence(self) -> String {
        assert_eq!(self.warnings(), [""; 0]);
        self.expect(READY).archive()
    }
}

impl Site {
    fn new(script: &str) -> Self {
        Self { shell: Shell::new(&format!("{FUNCTIONS} mkdir b; {script}")) }
    }

    #[track_caller]
    fn prepare(&self, script: &str) -> String {
        self.shell.ok(&format!("{FUNCTIONS}{script}"))
    }

    /// Runs `veritar backup`. The first of the `arguments` is the product.
    #[track_caller]
    fn back_up(&self, arguments: &str) -> Backup {
        self.back_up_with("", arguments)
    }

    /// `launcher` precedes the command, as a variable or a program such as faketime does.
    #[track_caller]
    fn back_up_with(&self, launcher: &str, arguments: &str) -> Backup {
        let (product, options) = arguments.split_once(' ').unwrap();
        let command = format!("{launcher} veritar backup {product} {TARGET} --format json {options}");
        let (code, out, messages) = self.shell.run(&command);
        let json = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{command}: {code}\n{out}{messages}"));
        Backup { code, json, messages }
    }

    /// Returns the output of a `command` that must end with `code`.
    #[track_caller]
    fn expect(&self, command: &str, code: i32) -> String {
        let (actual, out, error) = self.shell.run(command);
        assert_eq!(actual, code, "{command}\n{out}{error}");
        out + &error
    }

    /// Returns the names of the published archives that exist, oldest first. The names do not show that order if
    /// several backups were made within a second.
    fn archives(&self) -> Vec<String> {
        let listing = self.shell.ok("ls b");
        let names: Vec<&str> = listing.lines().collect();
        let published = names.iter().filter_map(|name| name.strip_suffix(".manifest.json"));
        let mut archives: Vec<String> = published.filter(|name| names.contains(name)).map(str::to_owned).collect();
        archives.sort_by_cached_key(|archive| {
            let receipt: Value =
                serde_json::from_slice(&self.shell.read(&format!("b/{archive}.manifest.json"))).unwrap();
            receipt["sequence"].as_u64()
        });
        archives
    }

    /// Overwrites a byte in the first header of an archive, and keeps its size.
    fn damage(&self, archive: &str) {
        self.prepare(&format!("chmod u+w b/{archive}; printf '#' | dd of=b/{archive} conv=notrunc status=none"));
    }
}
