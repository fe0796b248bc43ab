//! The rules and checksum lists of a site apply to whole directories of backups.

use support::program;
use support::shell::Shell;

const SERIES: &str = "mkdir b; seq 90000 > data; tar -cf b/site-$(date -d yesterday +%F).tar data
    seq 60000 > data; tar -cf b/site-$(date +%F).tar data; echo 'archive.min-size-ratio = 0.9' > site.toml";

#[test]
fn the_printed_option_accepts_a_smaller_backup() {
    let shell = Shell::new(SERIES);
    for command in ["audit", "verify"] {
        let report = shell.fails(&format!("veritar {command} b --rules site.toml"), 1, &[]);
        let option = report.split('`').find(|text| text.starts_with("--accept-loss")).expect(&report);
        shell.ok(&format!("veritar {command} b --rules site.toml {option}"));
    }
}

#[test]
fn a_receipt_shows_that_a_smaller_backup_was_accepted() {
    let backup = "veritar backup files data --to b --unencrypted --compress none";
    let first = format!(
        "echo 'archive.min-size-ratio = 0.9' > site.toml; seq 90000 > data; mkdir b; {backup}; seq 60000 > data"
    );
    Shell::new(&format!("{first}; {backup}")).fails("veritar audit b --rules site.toml >&2", 1, &["rule/shrunk"]);
    let accepted = Shell::new(&format!("{first}; {backup} --rules site.toml --severity rule/shrunk=warning"));
    accepted.ok("veritar audit b --rules site.toml; veritar verify b --rules site.toml");
}

#[test]
fn a_ratio_without_a_predecessor_is_mentioned() {
    let shell = Shell::new(&format!("{SERIES}; rm b/site-$(date +%F).tar"));
    for command in ["audit b", "verify b", "verify b/*"] {
        let report = shell.ok(&format!("veritar {command} --rules site.toml 2>&1"));
        assert!(report.contains("min-size-ratio"), "{command}: {report}");
    }
}

#[test]
fn a_stored_result_depends_on_the_files_that_rules_require() {
    let rule = "printf '[[entry]]\\npath = \"*.key\"\\nbeside = true\\nsize.min = 2' > site.toml";
    let shell = Shell::new(&format!("{SERIES}; {rule}; echo key > b/site.key"));
    let audit = "veritar audit b --rules site.toml --results results >&2";
    shell.ok(audit);
    shell.fails(&format!("echo > b/other.key; {audit}"), 1, &["rule/size"]);
    shell.ok(&format!("rm b/other.key; {audit}"));
    shell.fails(&format!("rm b/site.key; {audit}"), 1, &["rule/missing"]);
}

#[test]
fn an_owner_that_is_not_stored_does_not_pass() {
    let rule = |owner| format!("printf '[[entry]]\\npath = \"data\"\\nowner = {owner}' > site.toml");
    let shell = Shell::new("seq 99 > data; tar --numeric-owner --owner 0 -cf a.tar data");
    shell.ok(&format!("{}; veritar verify a.tar --rules site.toml", rule("0")));
    shell.fails(&format!("{}; veritar verify a.tar --rules site.toml >&2", rule("\"root\"")), 3, &["rule/unchecked"]);
    if program("zip") {
        let verify = "zip -qX a.zip data; veritar verify a.zip --rules site.toml >&2";
        shell.fails(&format!("{}; {verify}", rule("0")), 3, &["rule/unchecked"]);
    }
}

#[test]
fn each_incomplete_directory_is_named_even_without_a_member_of_its_own() {
    let shell =
        Shell::new("mkdir -p s/{a,b,c}; echo | tee s/{a,b,c}/index s/b/key s/file; tar -cf a.tar $(find s -type f)");
    shell.write("site.toml", b"[[entry]]\nin-each = 's/*'\npath = 'key'");
    let report = shell.fails("veritar verify a.tar --rules site.toml | tee /dev/stderr", 1, &["in s/a", "in s/c"]);
    assert!(!report.contains("s/b") && !report.contains("s/file"), "{report}");
}

#[test]
fn findings_quote_no_content() {
    let shell =
        Shell::new(r#"printf 'a\r\npassword=hunter2\r\n' > text; echo '["hunter2"]' > json; tar -cf a.tar text json"#);
    let text = "[[entry]]\npath = 'text'\nprobe = { kind = 'text', forbidden = '^password=.*[0-9]$' }";
    shell.write(
        "site.toml",
        format!("{text}\n[[entry]]\npath = 'json'\nprobe = {{ kind = 'json', equals = '/*=x' }}").as_bytes(),
    );
    let report = shell.fails(
        "veritar verify a.tar --rules site.toml --format json | tee /dev/stderr",
        1,
        &["line 2 ", "json/other-value"],
    );
    assert!(!report.contains("hunter2"), "{report}");
}

#[test]
fn lists_above_an_archive_apply_up_to_the_named_directory() {
    let shell = Shell::new(
        "mkdir -p b/x/y b/y; seq 9000 > data; tar -cf b/x/y/a.tar data; cd b; sha256sum x/y/a.tar > SHA256SUMS",
    );
    let verify = |path| format!("veritar verify --allow-unknown --fail-on warning {path} >&2");
    // This archive has the same name and directory, but not the same path.
    shell.ok(&format!("seq 9 > data; tar -cf b/y/a.tar data; {}", verify("b")));
    shell.ok("sed -i s/^8999$/0000/ b/x/y/a.tar; touch -d 2020-01-01 b/x/y/a.tar; cd b; ! sha256sum -c SHA256SUMS");
    shell.fails(&verify("b"), 1, &["error[source/digest-mismatch]"]);
    shell.fails("veritar audit b >&2", 1, &["source/digest-mismatch"]);
    shell.ok(&verify("b/x"));

    shell.fails(&format!("(cd b/x/y; sha256sum a.tar > SHA256SUMS); {}", verify("b")), 1, &["warning[source/differs]"]);
    shell.ok(&format!("touch -d 2019-01-01 b/SHA256SUMS; {}", verify("b")));
    shell.ok(&format!("touch b/SHA256SUMS; mv b/x/y/SHA256SUMS b/x/y/a.tar.sha256; {}", verify("b")));
}

#[test]
fn all_commands_agree_on_a_missing_end_marker() {
    let shell = Shell::new("mkdir b; seq 999 > data; tar -b1 -c data | head -c -1024 | gzip > b/site-$(date +%F).tgz");
    shell.fails("veritar verify b/*", 1, &[]);
    for (severity, expected) in
        [("rule/size=info", 1), ("rule/archive-form=warning", 0), ("tar/end-marker-missing=info", 0)]
    {
        for command in ["verify --allow-unknown b/*", "extract b/* --to $(mktemp -u -p .)", "audit b"] {
            let (code, out, error) = shell.run(&format!("veritar {command} --severity {severity}"));
            assert_eq!(code, expected, "{command} {severity}: {out}{error}");
        }
    }
}

#[test]
fn a_rule_about_encryption_applies_to_what_a_backup_stores() {
    let shell = Shell::new("mkdir b; seq 99 > data; echo long enough secret > passphrase");
    shell.write("site.toml", b"archive.encryption = 'required'");
    let backup = "veritar backup files data --to b --rules site.toml";
    shell.fails(&format!("{backup} --unencrypted >&2"), 1, &["rule/not-encrypted"]);
    shell.ok(&format!("{backup} --passphrase-file passphrase"));
}
