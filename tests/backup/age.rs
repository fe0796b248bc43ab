//! The age of a backup whose files have not changed for a long time.

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;
use support::shell::Shell;

const RULES: &str = "schema = 1\nid = \"fresh\"\nextends = \"none\"\ntitle = \"fresh\"\n[archive]\nmax-age = \"26h\"\n";
const RECEIPT: &str = "copy/app.tar.manifest.json";

/// The two ways to limit the age.
const LIMITS: [&str; 2] = ["--rules fresh.toml", "--rules none --max-age 26h"];

/// Backs up files that are 30 days old, and copies the archive and its receipt to a name without a date.
fn backup_of_old_files(options: &str) -> Shell {
    let shell = Shell::new("mkdir data to copy; seq 1000 > data/file; touch -d '30 days ago' data/file data");
    shell.write("fresh.toml", RULES.as_bytes());
    shell.ok(&format!(
        "veritar backup command --to to --name app --path data --unencrypted --compress none {options}
         cp to/app*.tar copy/app.tar
         cp to/app*.manifest.json {RECEIPT}"
    ));
    shell
}

fn report(shell: &Shell, options: &str) -> Value {
    let (_, out, error) = shell.run(&format!("veritar verify copy/app.tar --format json {options}"));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{out}{error}"));
    report["archives"][0].clone()
}

fn is_too_old(shell: &Shell, options: &str) -> bool {
    let report = report(shell, options);
    report["findings"].as_array().unwrap().iter().any(|finding| finding["code"] == "rule/too-old")
}

fn days_from_now(days: i64) -> String {
    let time = Timestamp::now() + SignedDuration::from_hours(24 * days);
    time.strftime("%Y-%m-%dT%H:%M:%SZ").to_string()
}

#[test]
fn a_running_backup_is_not_too_old() {
    backup_of_old_files("--rules fresh.toml");
}

#[test]
fn the_age_comes_from_the_receipt() {
    let shell = backup_of_old_files("");
    for limit in LIMITS {
        assert!(!is_too_old(&shell, limit), "{limit}");
        assert!(!is_too_old(&shell, &format!("{limit} --archive-hash none")), "{limit}");
        assert!(is_too_old(&shell, &format!("{limit} --at {}", days_from_now(2))), "{limit}");
    }

    let receipt: Value = serde_json::from_slice(&shell.read(RECEIPT)).unwrap();
    let second = |time: &Value| time.as_str().unwrap().parse::<Timestamp>().unwrap().as_second();
    assert_eq!(second(&report(&shell, "--rules none")["made"]), second(&receipt["created"]));
}

#[test]
fn a_receipt_that_proves_nothing_does_not_make_a_backup_new() {
    let shell = backup_of_old_files("");
    let original: Value = serde_json::from_slice(&shell.read(RECEIPT)).unwrap();
    let changes = [
        ("digests", serde_json::json!({ "sha256": "00".repeat(32) })),
        ("digests", serde_json::json!({})),
        ("created", days_from_now(400).into()),
    ];
    for (field, value) in changes {
        let mut receipt = original.clone();
        receipt[field] = value.clone();
        shell.write(RECEIPT, receipt.to_string().as_bytes());
        for limit in LIMITS {
            assert!(is_too_old(&shell, limit), "{field} = {value}, {limit}");
        }
    }

    shell.ok(&format!("rm {RECEIPT}"));
    for limit in LIMITS {
        assert!(is_too_old(&shell, limit), "without a receipt, {limit}");
    }
}
