//! `backup files` and `verify --require`. GNU tar is the oracle for what a backup contains.

use support::program;
use support::shell::Shell;

const SITE: &str = "mkdir -p to site/{cache,app/cache,empty} other/site; : > site/blank
    for name in site/{cache/a,app/cache/b,app/c.log,app/d.yml} other/site/e orders.csv; do seq 99 | sed 's/$/,x/' > $name; done";

#[test]
fn files_are_selected_as_tar_selects_them() {
    if !program("zstd") {
        return;
    }
    for arguments in ["site orders.csv", "--exclude cache site", "--exclude '*.log' --exclude site/cache site other"] {
        Shell::new(SITE).ok(&format!(
            "veritar backup files {arguments} --to to --unencrypted -q; tar -df to/site-*-20??-??-??T*.tar.zst
            diff <(tar -tf to/*.zst | sort) <(tar -c {arguments} | tar -t | sort) >&2"
        ));
    }
}

#[test]
fn retention_tells_directories_of_the_same_name_apart() {
    if !program("zstd") {
        return;
    }
    let out = Shell::new(SITE).ok("for path in other/site site site; do veritar backup files $path --to to --unencrypted --keep-last 1 > log; done
        for archive in to/*.zst; do tar -tf $archive | sed -n 1p; done");
    assert_eq!(out, "other/site/\nsite/\n");
}

#[test]
fn an_ordinary_file_is_packed_and_a_failed_dump_is_not() {
    let shell = Shell::new(SITE);
    let backup = |path| format!("veritar backup command --name f --path {path} --to to --unencrypted -q");
    shell.ok(&format!("{}; tar -xOf to/*.tar orders.csv | cmp - orders.csv", backup("orders.csv")));
    shell.write("db.sql", b"pg_dump: error: connection to server failed\n");
    assert_eq!([shell.run(&backup("db.sql")).0, shell.run(&backup("site/blank")).0], [1, 1]);
}

#[test]
fn a_required_pattern_needs_content() {
    let shell = Shell::new(&format!("{SITE}; tar -czf a.tgz ./site; head -c -4 a.tgz > cut.tgz"));
    let cases = [
        ("d.yml", 0),
        ("site/app", 0),
        ("site/*/*.log", 0),
        ("blank", 1),
        ("site/empty", 1),
        ("d.yml --require x", 1),
        ("d.yml cut.tgz", 1),
    ];
    for (pattern, code) in cases {
        assert_eq!(shell.run(&format!("set -f; veritar verify a.tgz --require {pattern}")).0, code, "{pattern}");
    }
}

#[test]
fn an_emptied_path_does_not_replace_its_last_backup() {
    if !program("zstd") {
        return;
    }
    let shell = Shell::new(SITE);
    let backup = "veritar backup files site other/site --to to --unencrypted --keep-last 1";
    shell.ok(&format!("{backup}; rm other/site/e"));
    assert_ne!(shell.run(backup).0, 0);
    shell.ok("tar -tf to/*.zst other/site/e");
}

#[test]
fn tips_only_recommend_options_that_the_command_has() {
    let shell = Shell::new("");
    shell.fails("veritar verify a.tar --json", 2, &["--format json"]);
    shell.fails("veritar audit . --require key.pem", 2, &["require = [", "--print-config"]);
    shell.fails("veritar status . --passphrase-file pw", 2, &["needs no passphrase"]);
    assert!(!shell.run("veritar cat a.tar --json").2.contains("--format"));
}

#[test]
fn a_missing_member_comes_before_its_consequences() {
    let verify = format!("veritar verify {}", support::at("bad/ucp-without-key.tar.gz"));
    let report = Shell::new("").fails(&verify, 1, &[]);
    let first_error = report.lines().find(|line| line.starts_with("error["));
    for line in [first_error, report.lines().last()] {
        assert!(line.unwrap().contains("key.pem is missing"), "{report}");
    }
}
