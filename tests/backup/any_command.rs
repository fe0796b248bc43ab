//! `veritar backup command`: backups by other programs.

use std::path::PathBuf;
use std::process::Output;

use support::launch::{tool, veritar};
use support::program;

struct Folder(tempfile::TempDir);

/// Writes a dump by the real sqlite3.
const DUMP: &str = "sqlite3 shop.db .dump";

impl Folder {
    /// With a database; `None` without sqlite3.
    fn new() -> Option<Self> {
        program("sqlite3").then(|| {
            let folder = Self(tempfile::tempdir().unwrap());
            folder.shell(
                "mkdir backups; (umask 077; echo 'example-passphrase' > passphrase)
                 sqlite3 shop.db 'create table goods (name); insert into goods values (1), (2)'",
            );
            folder
        })
    }

    fn shell(&self, script: &str) {
        let output = tool("sh").args(["-e", "-c", script]).current_dir(self.0.path()).output().unwrap();
        assert!(output.status.success(), "{script}: {output:?}");
    }

    fn veritar(&self, args: &[&str]) -> (i32, String) {
        let mut command = veritar();
        let Output { status, stdout, stderr } = command.args(args).current_dir(self.0.path()).output().unwrap();
        (status.code().unwrap(), String::from_utf8([stdout, stderr].concat()).unwrap())
    }

    /// Backs up what `args` say.
    fn back_up(&self, args: &[&str]) -> (i32, String) {
        let common = ["backup", "command", "--to", "backups", "--passphrase-file", "passphrase", "--name", "shop"];
        self.veritar(&[&common, args].concat())
    }

    /// The published archives.
    fn archives(&self) -> Vec<PathBuf> {
        let files = std::fs::read_dir(self.0.path().join("backups")).unwrap().map(|entry| entry.unwrap().path());
        let mut archives: Vec<PathBuf> =
            files.filter(|path| path.extension().is_some_and(|suffix| suffix == "gpg")).collect();
        archives.sort();
        archives
    }
}

#[test]
fn the_output_of_any_command_is_published_if_it_passes() {
    let Some(folder) = Folder::new() else { return };
    let (code, text) = folder.back_up(&["--suffix", "sql", "--", "sqlite3", "shop.db", ".dump"]);
    assert!(code == 0 && text.contains("passes sql-dump"), "{text}");
    let [archive] = &folder.archives()[..] else { panic!("{text}") };
    assert!(archive.to_str().unwrap().ends_with(".sql.gpg"), "{archive:?}");
    let (code, text) = folder.veritar(&["verify", archive.to_str().unwrap(), "--passphrase-file", "passphrase"]);
    assert!(code == 0 && text.contains("passes sql-dump"), "{text}");
}

/// What goes wrong at night.
#[test]
fn commands_that_fail_publish_nothing() {
    let Some(folder) = Folder::new() else { return };
    for (command, expected, reason) in [
        ("sqlite3 shop.db .dump; exit 1", 4, "exit code 1"),
        ("sqlite3 shop.db .dump | head -c 90", 1, "truncated"),
        ("echo 'Error: no such container: shop'", 1, "no such container: shop"),
        ("true", 1, "0 bytes"),
        ("sleep 60", 4, "no output for 1 second;"),
        ("mkdir empty; tar c empty", 1, "tar/no-files"),
    ] {
        let (code, text) = folder.back_up(&["--stall-timeout", "1", "--", "sh", "-c", command]);
        assert!(code == expected && text.contains(reason), "{command}: {code}\n{text}");
    }
    let (code, text) = folder.back_up(&["--", "no-such-program"]);
    assert!(code == 4 && text.contains("was not found"), "{text}");
    for (args, reason) in [(&["--run", "pg_dump | gzip"][..], "not run by a shell"), (&[], "nothing to back up")] {
        let (code, text) = folder.back_up(args);
        assert!(code == 2 && text.contains(reason), "{text}");
    }
    assert!(folder.archives().is_empty());
}

#[test]
fn commands_may_write_into_a_file_or_folder() {
    let Some(folder) = Folder::new() else { return };
    let write = |path: &str, script: &str| folder.back_up(&["--path", path, "--", "sh", "-c", script]);
    // What the command made is removed, and what was there before stays.
    let (code, text) = write("new.sql", &format!("{DUMP} > new.sql"));
    assert!(code == 0 && text.contains("passes sql-dump"), "{text}");
    assert!(!folder.0.path().join("new.sql").exists());
    folder.shell(&format!("mkdir old; {DUMP} > old/one.sql"));
    let (code, text) = write("old", &format!("{DUMP} > old/two.sql"));
    assert!(code == 0 && text.contains("2 files"), "{text}");
    assert!(folder.0.path().join("old/two.sql").exists());
    // The job writes elsewhere, and the old dump must not pass for a new one.
    let (code, text) = write("old", "true");
    assert!(code == 4 && text.contains("wrote nothing to old"), "{text}");
}

#[test]
fn the_growth_of_a_path_counts_as_output() {
    let Some(folder) = Folder::new() else { return };
    let slow = format!(
        "{DUMP} > slow.sql.part; for i in 1 2 3 4 5; do sleep 0.5; echo >> slow.sql; done; mv slow.sql.part slow.sql"
    );
    let (code, text) = folder.back_up(&["--stall-timeout", "1", "--path", "slow.sql", "--", "sh", "-c", &slow]);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn folders_are_published_as_they_are_but_not_without_content() {
    let Some(folder) = Folder::new() else { return };
    folder.shell("mkdir www lost; echo hello > www/index.html");
    let (code, text) = folder.back_up(&["--path", "www"]);
    assert!(code == 0 && text.contains("1 file, 1 directory"), "{text}");
    // A disk that is not mounted.
    let (code, text) = folder.back_up(&["--path", "lost"]);
    assert!(code == 1 && text.contains("tar/no-files"), "{text}");
    let (code, text) = folder.back_up(&["--path", "."]);
    assert!(code == 2 && text.contains("backups is inside"), "{text}");
    // A damaged database in it counts.
    folder.shell("cp shop.db www; truncate -s 4096 www/shop.db");
    let (code, text) = folder.back_up(&["--path", "www"]);
    assert!(code == 1 && text.contains("sqlite/"), "{text}");
}

#[test]
fn a_plan_backs_up_several_programs() {
    let Some(folder) = Folder::new() else { return };
    let plan = "[common]\nto = \"backups\"\npassphrase-file = \"passphrase\"\n\n\
                [[command]]\nname = \"shop\"\nrun = \"sqlite3 shop.db .dump\"\n\n\
                [[command]]\nname = \"broken\"\nrun = \"sh -c 'echo Permission denied; exit 1'\"\n\n\
                [[command]]\nname = \"www\"\npath = \"www\"\n";
    folder.shell("mkdir www; echo hello > www/index.html");
    let plan = plan.replace("[common]", "[common]\nnotify = \"sh -c 'printenv VERITAR_SUMMARY > alert'\"");
    std::fs::write(folder.0.path().join("plan.toml"), plan).unwrap();
    let (code, text) = folder.veritar(&["backup", "all", "--plan", "plan.toml"]);
    assert!(code == 4 && text.contains("1 of 2 backups published; not run: command www"), "{text}");
    folder.shell("grep 'broken.*; not run: command www' alert");
    let (code, text) = folder.veritar(&["backup", "all", "--plan", "plan.toml", "--keep-going"]);
    assert!(code == 4 && text.contains("2 of 3 backups published"), "{text}");
    let (_, text) = folder.veritar(&["status", "backups"]);
    assert!(text.contains("/shop: last good backup") && text.contains("/broken: no good backup"), "{text}");
}

#[test]
fn a_refused_run_is_that_of_its_own_command() {
    let Some(folder) = Folder::new() else { return };
    let plan = "[common]\nto = \"backups\"\npassphrase-file = \"passphrase\"\n\n\
                [[command]]\nname = \"shop\"\nrun = \"sqlite3 shop.db .dump\"\n\n\
                [[command]]\nname = \"www\"\npath = \"www\"\n";
    std::fs::write(folder.0.path().join("plan.toml"), plan).unwrap();
    let back_up = || folder.veritar(&["backup", "all", "--plan", "plan.toml", "--keep-going"]);
    folder.shell("mkdir www; echo hello > www/index.html");
    assert_eq!(back_up().0, 0);
    folder.shell("mv www moved");
    assert_eq!(back_up().0, 4);
    let failed = |series: &str| {
        let (_, text) = folder.veritar(&["status", "backups"]);
        let start = text.find(&format!("/{series}: ")).unwrap_or_else(|| panic!("{series}: {text}"));
        let end = text[start..].find("\n\n").map_or(text.len(), |length| start + length);
        text[start..end].contains("No such file")
    };
    assert_eq!([failed("shop"), failed("www")], [false, true]);
    folder.shell("mv moved www");
    assert_eq!(back_up().0, 0);
    assert_eq!([failed("shop"), failed("www")], [false, false]);
}
