//! No generated rule file removes a finding from any archive of the corpus.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;
use support::random::Random;
use support::shell::Shell;
use support::{by_tier, passphrase};

use super::{problems, rule_sets, verify, with_corpus};

/// Adds archives whose problems only the automatic checks find.
const BUNDLES: &str = r"
    mkdir bundles
    pack() { echo notes > site/notes; tar -cf bundles/$1.tar site; rm -r site; mkdir site; }
    mkdir site
    for name in ucp-without-key.tar.gz shop-cut.sql; do cp corpus/bad/$name site; pack $name; done
    : > site/dump.sql; pack empty-dump
    echo 'pg_dump: error: connection to server failed' | gzip > site/dump.sql.gz; pack message
    seq 9 > site/a; seq 8 > site/b; (cd site; sha256sum a b > SHA256SUMS)
    seq 7 > site/a; touch -d 2020-01-01 site/a; pack changed";

/// Returns a rule file that applies to every archive with a member, and lowers nothing.
fn generated_rules(random: &mut Random) -> String {
    let mut choose = |choices: &[&'static str]| choices[random.below(choices.len())];
    let mut text = choose(&["product = 'site'\n", "product = 'ucp'\n", "extends = 'none'\n", ""]).to_owned();
    text += &format!("detect = {{ any = '**', priority = {} }}\n", choose(&["100", "0", "-100"]));
    text += "[[entry]]\npath = '**'\n";
    for _ in 0..4 {
        let path = choose(&["**", "*", "*/*", "**/*.gz", "**/*.sql*", "**/*.pem", "**/*SUMS"]);
        let key = choose(&["count.min = 0", "with-content = true", "severity = 'warning'", "kind = 'file'"]);
        let probe = choose(&["text", "json", "sql-dump", "archive", "sqlite", "checksums", "private-key"]);
        text += &format!("[[entry]]\npath = '{path}'\n{key}\nprobe = '{probe}'\n");
    }
    text
}

fn verify_all(shell: &Shell, rules: &str, round: u64) -> BTreeMap<String, Value> {
    // Deriving the keys of the encrypted archives takes most of the time.
    let skipped = if round < by_tier(0, 3) { "expect" } else { "expect|gpg|pgp|age|asc" };
    let archives = format!("$(ls -d bundles/* corpus/{{good,bad,odd,cluster}}/* | grep -vE '[.]({skipped})$')");
    let (_, out, error) =
        shell.run(&format!("veritar verify {archives} {rules} --format jsonl --passphrase-file {}", passphrase()));
    let records = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    let records: BTreeMap<_, _> = records.map(|record| (record["source"].to_string(), record)).collect();
    assert!(records.len() > 100, "{error}");
    records
}

/// Returns the code and member of each finding with one of these severities.
fn findings(record: &Value, severities: &[&str]) -> BTreeSet<String> {
    let all = record["findings"].as_array().unwrap().iter();
    // That no rules match is no longer true once the file applies.
    all.filter(|finding| {
        severities.contains(&finding["severity"].as_str().unwrap()) && finding["code"] != "rules/none-fit"
    })
    .map(|finding| format!("{} {}", finding["code"], finding["entry"]))
    .collect()
}

fn assert_nothing_is_lost(without_file: &str, with_file: &str) {
    let shell = with_corpus(BUNDLES);
    let before = verify_all(&shell, without_file, 0);
    for seed in 1..=by_tier(2, 20) {
        let rules = generated_rules(&mut Random::new(seed));
        shell.write("own.toml", rules.as_bytes());
        let mut lost = Vec::new();
        for (archive, after) in verify_all(&shell, with_file, seed) {
            assert!(rule_sets(&before[&archive]).is_empty() || rule_sets(&after).contains(&"own"), "{archive}");
            for severities in [&["error"][..], &["error", "warning"]] {
                let missing = &findings(&before[&archive], severities) - &findings(&after, severities);
                lost.extend(missing.iter().map(|finding| format!("{archive}: {finding}")));
            }
        }
        assert!(lost.is_empty(), "seed {seed}:\n{rules}\n{lost:#?}");
    }
}

#[test]
fn a_file_beside_auto_keeps_every_error_and_warning() {
    assert_nothing_is_lost("", "--rules auto --rules own.toml");
}

#[test]
fn a_file_alone_keeps_every_error_and_warning_of_none() {
    assert_nothing_is_lost("--rules none", "--rules own.toml");
}

#[test]
fn a_probe_for_another_format_does_not_replace_the_check_of_a_single_file() {
    let shell = with_corpus("");
    for (file, probe, damage) in [
        ("shop-cut.db", "sql-dump", "error sqlite/truncated"),
        ("shop-cut.pgdump", "sql-dump", "error postgres/damaged-dump"),
        ("shop-cut.sql", "sqlite", "error sql/truncated-dump"),
    ] {
        let rules = format!("[[entry]]\npath = '*'\nprobe = {{ kind = '{probe}', severity = 'warning' }}");
        shell.write("own.toml", rules.as_bytes());
        let (exit_code, record) = verify(&shell, &format!("corpus/bad/{file} --rules own.toml"));
        assert!(exit_code == 1 && problems(&record).contains(&damage.to_owned()), "{record}");
    }
}

#[test]
fn the_severity_of_a_probe_lowers_only_its_own_findings() {
    let shell = with_corpus("for kind in sql db; do tar -cf $kind.tar -C corpus/bad shop-cut.$kind; done");
    let lowered = |kind| format!("{{ kind = '{kind}', severity = 'warning' }}");
    for (archive, probes, expected) in [
        ("sql.tar", lowered("text"), "error sql/truncated-dump"),
        ("sql.tar", format!("[{}, 'sql-dump']", lowered("text")), "error sql/truncated-dump"),
        ("db.tar", lowered("sql-dump"), "error sqlite/truncated"),
        ("db.tar", format!("[{}, 'sqlite']", lowered("text")), "error sqlite/truncated"),
        ("sql.tar", lowered("sql-dump"), "warning sql/truncated-dump"),
        ("db.tar", lowered("sqlite"), "warning sqlite/truncated"),
    ] {
        shell.write("own.toml", format!("[[entry]]\npath = '*'\nprobe = {probes}").as_bytes());
        let (exit_code, record) = verify(&shell, &format!("{archive} --rules own.toml"));
        assert!(problems(&record).contains(&expected.to_owned()), "{probes}: {record}");
        assert_eq!(exit_code, i32::from(expected.starts_with("error")), "{probes}");
    }
}

#[test]
fn a_probe_for_another_format_does_not_replace_the_check_of_a_sidecar_file() {
    let shell = with_corpus("seq 9 > shop; tar -cf site.tar shop; cp corpus/bad/shop-cut.{db,sql} .");
    for (file, probe, damage) in
        [("shop-cut.db", "sql-dump", "error sqlite/truncated"), ("shop-cut.sql", "sqlite", "error sql/truncated-dump")]
    {
        let entry = format!("[[entry]]\npath = '{file}'\nbeside = true\n");
        for rules in [entry.clone(), format!("{entry}probe = {{ kind = '{probe}', severity = 'warning' }}")] {
            shell.write("own.toml", rules.as_bytes());
            let (exit_code, record) = verify(&shell, "site.tar --rules own.toml");
            assert!(exit_code == 1 && problems(&record).contains(&damage.to_owned()), "{rules}: {record}");
        }
    }
}
