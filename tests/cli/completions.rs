//! Completions, as somebody at a terminal gets them: each shell runs in one, and the text is typed. A script takes the
//! place of veritar and prints its arguments.

use std::fs;
use std::io::{Read as _, Write as _};
use std::path::Path;
use std::process::{Child, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::Duration;

use support::launch::{run, tool};
use support::{executable, program, scratch, search_path_with};

/// What is typed after `veritar `, and the arguments that result.
const TYPED: &[(&str, &str)] = &[
    ("unlo\t", "<unlock-swarm>"),
    ("verify --passphrase-fi\t", "<verify><--passphrase-file>"),
    // Files, also with a space, and folders.
    ("verify my\t", "<verify><my backup.tar>"),
    ("verify --passphrase-file my\\ b\t", "<verify><--passphrase-file><my backup.tar>"),
    ("verify --report junit=mine\t", "<verify><--report><junit=mine.toml>"),
    // Known values.
    ("verify --format sar\t", "<verify><--format><sarif>"),
    ("verify --format=sar\t", "<verify><--format=sarif>"),
    ("verify --rules etcd-s\t", "<verify><--rules><etcd-snapshot>"),
    ("verify --rules mine\t", "<verify><--rules><mine.toml>"),
    ("rules show swa\t", "<rules><show><swarm>"),
    ("explain tar/tru\t", "<explain><tar/truncated>"),
    ("schema repo\t", "<schema><report>"),
    ("man unlo\t", "<man><unlock-swarm>"),
    // For the program itself only.
    ("backup restart\t", "<backup><restart>"),
];

/// A shell in a terminal.
struct Terminal {
    child: Child,
    output: Receiver<Vec<u8>>,
    seen: String,
}

impl Terminal {
    fn start(shell: &str, folder: &Path) -> Self {
        let path = search_path_with(&folder.join("bin"));
        let mut child = tool("script")
            .args(["--quiet", "--command", shell, "/dev/null"])
            .current_dir(folder.join("files"))
            .envs([("PATH", path.as_str()), ("TERM", "xterm"), ("HOME", folder.to_str().unwrap())])
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let (sender, output) = channel();
        let mut stdout = child.stdout.take().unwrap();
        std::thread::spawn(move || {
            let mut bytes = [0; 4096];
            while let Ok(count @ 1..) = stdout.read(&mut bytes) {
                if sender.send(bytes[..count].to_vec()).is_err() {
                    break;
                }
            }
        });
        Self { child, output, seen: String::new() }
    }

    /// Types `text`, and returns what follows until `end` is shown.
    fn type_until(&mut self, text: &str, end: &str) -> String {
        self.child.stdin.as_mut().unwrap().write_all(text.as_bytes()).unwrap();
        loop {
            if let Some((before, after)) = self.seen.split_once(end) {
                let (before, after) = (before.to_owned(), after.to_owned());
                self.seen = after;
                return before;
            }
            let bytes = self.output.recv_timeout(Duration::from_secs(60));
            let bytes = bytes.unwrap_or_else(|_| panic!("{text:?} did not give {end:?}: {:?}", self.seen));
            self.seen.push_str(&String::from_utf8_lossy(&bytes));
        }
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

/// `setup` reads the script at `$1`.
fn check(shell: &str, command: &str, setup: &str) {
    if !program(shell) || !program("script") {
        return;
    }
    let folder = scratch();
    for name in ["bin", "files"] {
        fs::create_dir(folder.path().join(name)).unwrap();
    }
    for name in ["my backup.tar", "mine.toml"] {
        fs::write(folder.path().join("files").join(name), "").unwrap();
    }
    let arguments = "#!/bin/sh\nprintf ' ARGUMENTS'\nfor argument; do printf '<%s>' \"$argument\"; done\necho '.END'\n";
    executable(&folder.path().join("bin/veritar"), arguments);
    let (code, script, errors) = run(&["completions", shell]);
    assert_eq!((code, errors.as_str()), (0, ""));
    fs::write(folder.path().join("_veritar"), script).unwrap();

    let mut terminal = Terminal::start(command, folder.path());
    // The quotes keep the echo of the line from being taken for its output.
    terminal.type_until(&format!("{setup}; echo REA''DY\n"), "READY");
    for (typed, expected) in TYPED {
        let output = terminal.type_until(&format!("veritar {typed}\n"), ".END");
        let given = output.rsplit_once(" ARGUMENTS").unwrap_or_else(|| panic!("{output:?}")).1;
        assert_eq!(given, *expected, "{shell}: {typed:?}");
    }
}

#[test]
fn bash_completes() {
    check("bash", "bash --norc --noprofile -i", "source ../_veritar");
}

#[test]
fn zsh_completes() {
    // Where packages install it: in a folder of the path for functions.
    let setup = "fpath=($HOME $fpath); autoload -Uz compinit; compinit -u -d $HOME/cache";
    check("zsh", "zsh -f -i", setup);
}

#[test]
fn fish_completes() {
    check("fish", "fish --no-config", "source ../_veritar");
}

#[test]
fn help_completes_the_names_of_subcommands() {
    let script = r#"source <(veritar completions bash); COMP_WORDS=(veritar help rules in) COMP_CWORD=3
        _veritar veritar in rules; echo "${COMPREPLY[@]}""#;
    assert_eq!(support::shell::Shell::new("").ok(script), "init\n");
}
