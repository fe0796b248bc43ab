//! Text files as people and other systems save them: with a byte order mark, in UTF-16, with other line ends.

use std::fs;
use std::path::{Path, PathBuf};

use support::launch::{run, veritar};
use support::{at, scratch};

const GOOD: &str = "good/dtr-2.9.4-metadata.tar";

/// The ways to save a text, and the bytes of the file.
fn saved(text: &str) -> Vec<(&'static str, Vec<u8>)> {
    let marked = format!("\u{feff}{text}").replace('\n', "\r\n");
    vec![
        ("Unix", text.into()),
        ("Windows", marked.clone().into()),
        ("old Mac", text.replace('\n', "\r").into()),
        ("UTF-16", marked.encode_utf16().flat_map(u16::to_le_bytes).collect()),
        ("UTF-16 with the high byte first", marked.encode_utf16().flat_map(u16::to_be_bytes).collect()),
    ]
}

/// Writes the text to `path` in each way, and passes the way to `check`.
fn with_each_way(path: &Path, text: &str, mut check: impl FnMut(&str)) {
    for (way, bytes) in saved(text) {
        fs::write(path, bytes).unwrap();
        check(way);
    }
}

#[test]
fn settings_and_rules_are_read() {
    let folder = scratch();
    let (path, archive) = (folder.path().join("file.toml"), at(GOOD));
    let file = path.to_str().unwrap();
    with_each_way(&path, "# Müller\nhash = \"blake3\"\n", |way| {
        let (code, out, error) = run(&["--config", file, "config", "show"]);
        assert!(code == 0 && out.contains("hash = \"blake3\""), "{way}: {out}{error}");
    });
    let (_, rules, _) = run(&["rules", "show", "template"]);
    with_each_way(&path, &rules, |way| assert_eq!(run(&["rules", "check", file]).0, 0, "{way}"));
    with_each_way(&path, &format!("[[case]]\narchive = '{archive}'\nverdict = 'pass'\n"), |way| {
        let (code, out, error) = run(&["rules", "test", file]);
        assert_eq!(code, 0, "{way}: {out}{error}");
    });
    // Another encoding is not guessed.
    fs::write(&path, "hash = 'blake3'".encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<u8>>()).unwrap();
    let (code, _, error) = run(&["--config", file, "config", "show"]);
    assert!(code == 2 && error.contains("save the file as UTF-8"), "{error}");
    fs::write(&path, b"hash = \"blake3\"\n# M\xfcller\n").unwrap();
    let (code, _, error) = run(&["--config", file, "config", "show"]);
    assert!(code == 2 && error.contains("UTF-8") && error.contains("byte 19") && error.contains("line 2"), "{error}");
}

#[test]
fn listings_and_reports_are_read() {
    let folder = scratch();
    let (path, archive) = (folder.path().join("listing"), at(GOOD));
    let file = path.to_str().unwrap();
    let (_, listing, _) = run(&["list", "--format", "jsonl", "--hash", "sha256", &archive]);
    for (way, bytes) in saved(&(listing + "\n")).into_iter().filter(|(way, _)| *way != "old Mac") {
        fs::write(&path, bytes).unwrap();
        let (code, out, error) = run(&["diff", &archive, file]);
        assert_eq!(code, 0, "{way}: {out}{error}");
    }
    // As the size of the file, that of the report would be the one to compare with.
    let (_, report, _) = run(&["verify", "--format", "json", &archive]);
    let report = report.replace("\"bytes\": ", "\"bytes\": 9");
    with_each_way(&path, &report, |way| {
        let (_, out, error) = run(&["verify", &archive, "--previous", file]);
        assert!(out.contains("rule/shrunk"), "{way}: {out}{error}");
    });
    let path = folder.path().join("report.json");
    with_each_way(&path, &report, |way| {
        let (code, _, error) = run(&["audit", path.to_str().unwrap()]);
        assert!(code != 2 && error.is_empty(), "{way}: {error}");
    });
}

#[test]
#[ignore = "nightly: tries many variants"]
fn backup_verify_and_audit_read_receipts_and_decisions() {
    for way in 0..saved("").len() {
        let directory = scratch();
        let to = directory.path().to_str().unwrap();
        let back_up = || {
            let options = ["--to", to, "--name", "dtr", "--unencrypted", "--format", "json"];
            let (code, out, error) = run(&[&["backup", "command"], &options[..], &["--", "cat", &at(GOOD)]].concat());
            assert_eq!(code, 0, "way {way}: {out}{error}");
            serde_json::from_str::<serde_json::Value>(&out).unwrap()
        };
        let first = back_up();
        let archive = format!("{to}/{}", first["archive"].as_str().unwrap());
        assert_eq!(run(&["series", to, "--end", first["family"].as_str().unwrap()]).0, 0);

        for file in [format!("{archive}.manifest.json"), format!("{to}/.veritar-series.json")] {
            let (_, bytes) = saved(&fs::read_to_string(&file).unwrap()).swap_remove(way);
            fs::remove_file(&file).unwrap();
            fs::write(&file, bytes).unwrap();
        }

        // Only the receipt and the decisions together show that the series of this archive has ended.
        let (_, audit, _) = run(&["audit", to, "--format", "json"]);
        assert!(audit.contains("\"ended\": true"), "way {way}: {audit}");
        let (_, series, _) = run(&["series", to]);
        assert!(series.contains("  ended "), "way {way}: {series}");

        // A backup continues the numbers in the receipts, and would warn about decisions that it cannot read.
        let second = back_up();
        assert_eq!(second["sequence"], 2, "way {way}");
        assert!(!second.to_string().contains(".veritar-series.json"), "way {way}: {second}");

        // Only the digest in the receipt shows that the archive was replaced.
        fs::remove_file(&archive).unwrap();
        fs::copy(at("good/ucp-mke-3.4.5.tar"), &archive).unwrap();
        let (code, out, _) = run(&["verify", &archive]);
        assert!(code == 1 && out.contains("source/digest"), "way {way}: {out}");
    }
}

#[test]
fn the_message_with_an_unlock_key_is_a_key_file() {
    let folder = scratch();
    let (path, archive) = (folder.path().join("key"), at(GOOD));
    let file = path.to_str().unwrap();
    let verify = || run(&["verify", &archive, "--unlock-key-file", file]);
    let key = format!("SWMKEY-1-{}", "a".repeat(42) + "A");
    let message = format!(
        "To unlock a swarm manager after it restarts, run the `docker swarm unlock`\ncommand and provide the following key:\n\n    \
         {key}\n\nRemember to store this key in a password manager, since without it you\nwill not be able to restart the manager.\n"
    );
    for text in [&message, &key, &format!("{{\"UnlockKey\":\"{key}\"}}\n")] {
        with_each_way(&path, text, |way| {
            let (code, out, error) = verify();
            assert_eq!(code, 0, "{way}: {out}{error}");
        });
    }
    fs::write(&path, message.replace("aaaa", "")).unwrap();
    let (code, _, error) = verify();
    assert!(code == 2 && error.contains("contains no unlock key") && !error.contains("aA"), "{error}");
}

/// A plan for backups of images, in a folder with them.
fn plan(folder: &Path) -> (PathBuf, String) {
    let (images, target) = (folder.join("images"), folder.join("target"));
    fs::create_dir_all(&images).unwrap();
    fs::create_dir(&target).unwrap();
    tar::Archive::new(fs::File::open(at("kept/registry-2.8.2.tar")).unwrap()).unpack(&images).unwrap();
    let directory = images.join("dtr-registry-1a2b3c4d5e6f/_data");
    let text = format!(
        "# Müller\n[common]\nto = '{}'\nunencrypted = true\n[images]\ndirectory = '{}'\n",
        target.display(),
        directory.display()
    );
    (folder.join("plan.toml"), text)
}

#[test]
fn plans_are_read() {
    let folder = scratch();
    let (path, text) = plan(folder.path());
    with_each_way(&path, &text, |way| {
        let (code, out, error) = run(&["backup", "all", "--dry-run", "--plan", path.to_str().unwrap()]);
        assert_eq!(code, 0, "{way}: {out}{error}");
    });
}

#[test]
#[ignore = "nightly: starts the program many times"]
fn variables_that_are_set_to_nothing_are_unset() {
    let (folder, archive) = (scratch(), at(GOOD));
    let config = folder.path().join("veritar.toml");
    fs::write(&config, "rules-path = ['rules']\n").unwrap();
    fs::create_dir(folder.path().join("rules")).unwrap();
    let program = veritar::cli::command();
    let options = program.get_arguments().chain(program.find_subcommand("verify").unwrap().get_arguments());
    let variables = options.filter_map(|option| option.get_env()?.to_str().map(str::to_owned));
    let lists = ["RULES_PATH", "SEVERITY", "LIMIT"].map(|name| format!("VERITAR_{name}"));
    let variables: Vec<String> = variables.chain(lists).collect();
    assert!(variables.len() > 14, "{variables:?}");
    for variable in variables {
        let output = veritar().args(["verify", "--quiet", &archive]).env(&variable, "").output().unwrap();
        let error = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.code() == Some(0) && error.is_empty(), "{variable}: {error}");
        let mut show = veritar();
        show.args(["config", "show", "--config"]).arg(&config).env(&variable, "");
        let shown = String::from_utf8(show.output().unwrap().stdout).unwrap();
        assert!(shown.contains("/rules\"]") && !shown.contains("environment"), "{variable}: {shown}");
    }
    // An option that is empty remains an error.
    assert_eq!(run(&["verify", &archive, "--hash", ""]).0, 2);
}

#[test]
fn mistyped_commands_and_options_lead_on() {
    let archive = at(GOOD);
    for (arguments, tip) in [
        (["check", &archive], "veritar verify PATH"),
        (["untar", &archive], "veritar extract ARCHIVE --to DIRECTORY"),
        (["ls", &archive], "veritar list ARCHIVE"),
        ([&archive, "--quiet"], "veritar verify PATH"),
    ] {
        let (code, _, error) = run(&arguments);
        assert!(code == 2 && error.contains(tip), "{error}");
    }
    for option in ["--passphrase", "--password"] {
        for typed in [vec![option.to_owned(), "hunter2".to_owned()], vec![format!("{option}=hunter2")]] {
            let typed: Vec<&str> = ["verify", &archive].into_iter().chain(typed.iter().map(String::as_str)).collect();
            let (code, _, error) = run(&typed);
            assert!(code == 2 && error.contains("'--passphrase-file'") && !error.contains("hunter2"), "{error}");
        }
    }
    let (code, _, error) = run(&["verify", &archive, "--max-age", "99999"]);
    assert_eq!(
        (code, &*error),
        (0, "warning: 99999 without a unit means 99999 days; write 99999d, or 99999h for hours\n")
    );
}
