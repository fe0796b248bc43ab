//! A check that did not run does not look passed.

use support::programs;
use support::shell::Shell;

use super::report;

const WITH_LIST: &str = "mkdir d; for n in $(seq 200); do echo $n > d/f$n; done; sha256sum d/* > SHA256SUMS";

/// Asserts that every way to run `verify a.tar` mentions the check that has this `code`.
fn assert_is_said(shell: &Shell, options: &str, code: &str) {
    let verify = format!("veritar verify --allow-unknown a.tar {options}");
    shell.fails(&format!("{verify} --quiet"), 0, &[code]);
    assert_ne!(shell.run(&format!("{verify} --fail-on warning")).0, 0);
    assert!(shell.ok(&format!("veritar audit a.tar {options} --quiet 2>&1")).contains(code));

    let lowered = format!("{verify} --severity {code}=info");
    assert_eq!(shell.ok(&format!("{lowered} --quiet 2>&1")), "");
    assert!(shell.ok(&lowered).starts_with("PASS a.tar: 1 check skipped"));
    assert_eq!(report(shell, &lowered).1["archives"][0]["skipped"][0]["code"], code);
}

#[test]
fn a_list_beyond_its_limit() {
    let shell = Shell::new(&format!("{WITH_LIST}; tar -cf a.tar d SHA256SUMS"));
    assert_is_said(&shell, "--limit checksum-bytes=4K", "limit/skipped");
    shell.ok("sha256sum d/f1 > SHA256SUMS; tar -cf a.tar d SHA256SUMS");
    assert_is_said(&shell, "--limit checksum-bytes=4K", "limit/skipped");
}

#[test]
fn a_checksum_file_that_cannot_be_used() {
    let shell = Shell::new("seq 99 > rows; tar -czf a.tar rows; head -c 72 /dev/zero > a.tar.sha256");
    assert_is_said(&shell, "", "source/not-compared");
}

#[test]
fn a_limit_in_the_layer_of_a_member() {
    if !programs(&["zstd"]) {
        return;
    }
    let shell =
        Shell::new("seq 9999 | zstd --long=30 | head -c -9 > rows.zst; seq 9 > notes; tar -cf a.tar notes rows.zst");
    assert_is_said(&shell, "", "limit/skipped");
    shell.ok("mv a.tar inner.tar; tar -cf a.tar inner.tar");
    assert_is_said(&shell, "", "limit/skipped");
    shell.fails("veritar verify --allow-unknown a.tar --limit decoder-memory=2G", 1, &[]);

    let backup = "veritar backup files inner.tar --to b --unencrypted --keep-last 1 --fail-on warning > /dev/null";
    assert_eq!(shell.ok(&format!("mkdir b; {backup}; {backup}; ls b/*.manifest.json | wc -l")), "1\n");
}

#[test]
fn a_name_is_found_without_the_digest_of_a_sparse_file() {
    let shell = Shell::new("seq 999 > disk.img; truncate -s 100G disk.img; tar --sparse -cf a.tar disk.img");
    for options in ["", "--nested"] {
        assert!(shell.ok(&format!("veritar find disk.img a.tar {options}")).contains("disk.img"));
    }
    assert_eq!(shell.run("veritar diff a.tar a.tar --limit hole-bytes=1M").0, 3);
}
