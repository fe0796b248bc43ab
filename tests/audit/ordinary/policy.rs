//! What the user demands beyond intact archives decides the verdict, but hides no loss and does not choose the data.

use serde_json::{Value, json};
use support::shell::Shell;
use support::{at, program};

use super::{AUDIT, audit, json_of, three_nights_and};

/// Checks that neither `--fail-on` nor stored results change the commands of the steps.
pub(super) fn assert_steps_are_stable(shell: &Shell, command: &str) {
    let steps = |options: &str| {
        let report: Value = serde_json::from_str(&shell.run(&format!("{command} {options} --format json")).1).unwrap();
        let all = |value: &Value| value.as_array().cloned().unwrap_or_default();
        let mut commands = Vec::new();
        for subject in [all(&report["series"]), all(&report["sets"])].concat() {
            let steps = [all(&subject["steps"]), all(&subject["lossy_steps"])].concat();
            commands.extend(steps.iter().filter_map(|step| step["command"].as_str().map(str::to_owned)));
        }
        commands
    };
    assert_eq!(steps(""), steps("--fail-on warning"), "{command}");
    let directory = support::scratch();
    let results = format!("--results '{}'", directory.path().display());
    assert_eq!(steps(&results), steps(&format!("{results} --fail-on warning")), "{command}");
}

/// The newest backup lacks its database. The earlier ones have an absolute path, and a file that the newest lacks.
fn lost_database() -> Shell {
    three_nights_and(&format!(
        "cp {} data; touch data/core; for day in 1 2 3; do tar -Pczf b/shop-2030-01-0$day.tar.gz data $PWD/data/core; done
         rm data/shop.sql.gz data/core; tar -czf b/shop-2030-01-04.tar.gz --mtime 2030-01-04T23:00Z data",
        at("good/shop.sql.gz")
    ))
}

#[test]
fn archives_that_break_a_policy_still_show_a_loss() {
    let shell = lost_database();
    shell.write("age.toml", b"archive.entries.min = 1\narchive.max-age.limit = '26h'");
    shell.write("tidy.toml", b"[[forbidden]]\npath = 'data/core'");
    for policy in ["--fail-on warning", "--rules age.toml", "--rules tidy.toml", "--severity entry/unsafe-path=error"] {
        let (exit, report) = audit(&shell, policy);
        assert!(exit == 1 && report["series"][0]["findings"].to_string().contains("loss/database"), "{policy}");
    }
    assert_steps_are_stable(&shell, AUDIT);
    assert_steps_are_stable(&shell, &format!("veritar audit {}", at("cluster")));
}

#[test]
fn errors_from_own_rules_only_rank_the_candidates() {
    let shell = three_nights_and("touch data/core; night shop-2030-01-04.tar.gz");
    for (forbidden, restored) in [("core", "b/shop-2030-01-03.tar.gz"), ("orders", "b/shop-2030-01-04.tar.gz")] {
        shell.write("own.toml", format!("[[forbidden]]\npath = 'data/{forbidden}'").as_bytes());
        let (exit, report) = audit(&shell, "--rules own.toml");
        assert_eq!((exit, &report["series"][0]["to_restore"]), (1, &json!([restored])));
    }
}

#[test]
fn required_members_may_come_from_any_link() {
    for (option, sees_deletion) in [("-g state", true), ("--newer ./stamp", false)] {
        let night =
            |name: &str| format!("sleep 0.02; date +%N > data/log; tar {option} -czf b/{name}.tgz data; touch stamp");
        let shell = three_nights_and(&format!(
            "rm b/*; touch -d 2001-01-01 stamp; {}; sleep 0.02; echo 1 > data/key; {}; {}",
            night("shop-2030-01-01-full"),
            night("shop-2030-01-02-incr"),
            night("shop-2030-01-03-incr"),
        ));
        let exit_for = |name: &str| {
            shell.write("own.toml", format!("[[entry]]\npath = 'data/{name}'").as_bytes());
            audit(&shell, "--rules own.toml --fail-on warning").0
        };
        assert_eq!(["orders", "key", "absent"].map(exit_for), [0, 0, 1], "{option}");
        shell.ok(&format!("rm data/key; {}", night("shop-2030-01-04-incr")));
        assert_eq!(exit_for("key"), i32::from(sees_deletion), "{option}");
    }
}

#[test]
fn a_stored_result_ages() {
    if !program("faketime") {
        return;
    }
    let shell = three_nights_and("rm b/*; night shop.tar.gz");
    shell.write("age.toml", b"archive.entries.min = 1\narchive.max-age.limit = '1h'");
    let command = "veritar audit b --rules age.toml --results r";
    shell.ok(command);
    let (exit, out, log) = shell.run(&format!("VERITAR_LOG=debug NO_FAKE_STAT=1 faketime -f +2h {command}"));
    assert!(exit == 1 && out.contains("rule/too-old") && log.contains("its stored result"), "{out}{log}");
}

#[test]
fn steps_never_use_an_unsigned_archive() {
    if !program("gpg") {
        return;
    }
    let shell = lost_database();
    shell.ok("gpg -q --batch --passphrase '' --quick-generate-key signer@example.org ed25519 sign never
              gpg --export > signer.pgp; gpg --detach-sign b/shop-2030-01-02.tar.gz; gpgconf --kill gpg-agent
              mkdir -p .config/veritar; echo 'certificate = \"../../signer.pgp\"' > .config/veritar/veritar.toml");
    let days_in_steps = || {
        let series = audit(&shell, "").1["series"][0].take();
        let steps = format!("{}{}", series["steps"], series["lossy_steps"]);
        (1..=4).filter(|day| steps.contains(&format!("shop-2030-01-0{day}"))).collect::<Vec<_>>()
    };
    assert_eq!(days_in_steps(), [2]);
    shell.ok("rm b/*.sig");
    assert_eq!(days_in_steps(), [0; 0]);

    // The unsigned archives still show the loss.
    shell.ok("gpg --detach-sign b/shop-2030-01-04.tar.gz; gpgconf --kill gpg-agent");
    assert_eq!((audit(&shell, "").0, days_in_steps()), (1, vec![4]));
}

#[test]
fn a_report_only_stands_for_the_rules_that_it_was_made_with() {
    let shell = three_nights_and("rm b/*; night shop.tar.gz");
    shell.write("own.toml", b"[[entry]]\npath = 'data/orders'");
    shell.ok(
        "veritar verify b --rules own.toml --format json > report.json; veritar audit report.json --rules own.toml",
    );
    shell.write("own.toml", b"[[entry]]\npath = 'data/key'");
    let (exit, report) = json_of(&shell, "veritar audit report.json --rules own.toml");
    assert!(exit == 3 && report["series"].to_string().contains("audit/not-applied"), "{report:#}");
}

#[test]
fn a_named_archive_must_have_what_its_table_requires() {
    let shell = three_nights_and("tar -g state -cf b/shop-a.tar data; sleep 0.02; tar -g state -cf b/shop-b.tar data");
    let exit_for = |(required, archive): (&str, &str)| {
        shell.write("c.toml", format!("[series.shop]\nfiles = 'shop-*'\nrequire = ['{required}']").as_bytes());
        shell.run(&format!("veritar verify --allow-unknown --config c.toml b/shop-{archive}.tar")).0
    };
    assert_eq!([("orders", "a"), ("key", "a"), ("key", "b")].map(exit_for), [0, 1, 0]);
}

#[test]
fn every_format_shows_that_the_run_has_not_passed() {
    let shell = three_nights_and("mkdir unmounted; tar -Pcf absolute.tar $PWD/data");
    for command in ["audit unmounted", "verify --allow-unknown --fail-on warning absolute.tar"] {
        let report = |format: &str| shell.run(&format!("veritar {command} --format {format}")).1;
        let sarif: Value = serde_json::from_str(&report("sarif")).unwrap();
        assert_eq!(sarif["runs"][0]["results"][0]["ruleId"], "audit/run-not-passed", "{command}");
        assert!(report("github").starts_with("::error"), "{command}");
        assert!(!report("junit").contains(r#"failures="0" errors="0""#), "{command}");
    }
    let lines = shell.lines(&format!("{AUDIT} --max-age 1h --format jsonl || true"));
    assert_eq!((&lines[0]["verdict"], &lines[0]["run"]["verdict"]), (&json!("pass"), &json!("not-ready")));
}

/// Prometheus itself evaluates the first alert of the manual.
#[test]
fn the_alert_of_the_manual_fires() {
    if !program("promtool") {
        return;
    }
    let manual = std::fs::read_to_string(support::root().join("docs/automation.md")).unwrap();
    let alert = manual.lines().find(|line| line.starts_with("veritar_run_verdict")).unwrap();
    let rules =
        json!({"groups": [{"name": "backups", "rules": [{"alert": "Backup", "expr": format!("count({alert})")}]}]});
    let chain = |then: &str| {
        let night = "date +%N > app/a; sleep 0.02; veritar backup command --name app --to b --unencrypted -- tar -g state -c app";
        Shell::new(&format!("mkdir app b; seq 99 > app/b; {night}; full=$(echo b/*); {night}; {then}"))
    };
    let with_age = format!("{AUDIT} --max-age 1h");
    for (shell, command, fires) in [
        (three_nights_and(""), AUDIT, false),
        (three_nights_and("rm b/*"), AUDIT, true),
        (three_nights_and("rm -r b"), AUDIT, true),
        (three_nights_and(""), &with_age, true),
        (lost_database(), AUDIT, true),
        (chain("true"), "veritar status b", false),
        (chain("true"), "veritar status b --expect 2", true),
        (chain("rm $full"), "veritar status b", true),
        (Shell::new("echo text > a.tar"), "veritar verify a.tar", true),
    ] {
        let metrics = shell.ok(&format!("{command} --report prometheus=m.prom >&2 || true; grep -v '^#' m.prom"));
        let samples = metrics.lines().filter_map(|line| line.rsplit_once(' '));
        let series: Vec<Value> = samples.map(|(series, value)| json!({"series": series, "values": value})).collect();
        let expected = json!([{"eval_time": "1m", "alertname": "Backup", "exp_alerts": vec![json!({}); fires.into()]}]);
        let test = json!({"interval": "1m", "input_series": series, "alert_rule_test": expected});
        shell.write("rules.yml", rules.to_string().as_bytes());
        shell.write("test.yml", json!({"rule_files": ["rules.yml"], "tests": [test]}).to_string().as_bytes());
        shell.ok("promtool test rules test.yml");
    }
}
