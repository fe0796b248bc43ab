//! Stored results notice that an archive has changed.

use support::shell::Shell;

use super::site;

const AUDIT: &str = "veritar audit b --results results --max-age 30d -q";

/// Writes three nightly backups, and makes `old` a link to the first.
fn nights(suffix: &str) -> Shell {
    let shell = site();
    shell.ok(&format!(
        r#"mkdir b; for ago in 0 1 2; do
               name=b/site-$(date -ud "$ago days ago" +%F).{suffix}; echo $ago > site/state; tar -caf $name site
           done; ln -s $name old; cp -p $name good"#
    ));
    shell
}

#[test]
fn a_quiet_audit_reports_an_older_archive_that_has_decayed() {
    for (suffix, damage) in [("tar", "./spoil old"), ("tar.gz", "./spoil old"), ("tar.gz", "truncate -s 999 old")] {
        let shell = nights(suffix);
        assert_eq!(shell.ok(AUDIT), "");
        shell.ok(damage);
        for options in ["", "--limit findings-per-code=7"] {
            let report = shell.ok(&format!("{AUDIT} {options}"));
            assert!(report.contains("warning[audit/older-damaged]"), "{suffix} after {damage}: {report}");
        }
        assert_eq!(shell.ok(&format!("cp -p good old; {AUDIT}")), "", "the good copy is back");
    }
}

#[test]
fn the_first_digest_is_kept_until_the_file_is_written() {
    let shell = site();
    assert_eq!(
        shell.ok(&format!("mkdir b; tar -cf b/site.tar site; {AUDIT}; chmod 400 b/*; {AUDIT}; chmod 600 b/*")),
        ""
    );
    let first_digest = shell.ok("sha256sum < b/site.tar | cut -c -64; ./spoil b/site.tar");
    for _ in 0..2 {
        assert!(shell.fails(AUDIT, 1, &[]).contains(first_digest.trim()));
    }
    assert_eq!(shell.ok(&format!("touch b/site.tar; {AUDIT}")), "");
}

#[test]
fn an_old_failure_is_no_decay() {
    let shell = nights("tar.gz");
    assert_eq!(shell.ok(&format!("truncate -s 999 old; {AUDIT}; {AUDIT}")), "");
}

#[test]
fn an_older_file_of_an_unknown_format_is_not_called_damaged() {
    let shell = nights("data");
    let report = shell.ok("cat site/* > old; veritar audit b --no-steps");
    assert!(report.contains("audit/older-unchecked") && !report.contains("damaged"), "{report}");
}

#[test]
fn a_result_is_not_reused_if_its_checksum_file_was_unreadable() {
    let shell = nights("tar");
    shell.ok(&format!("echo busy > $(readlink old).sha256; {AUDIT}"));
    let archives = shell.lines(&format!("{AUDIT} --format jsonl"));
    let are_reused: Vec<bool> = archives.iter().map(|archive| archive["verified"].is_string()).collect();
    assert_eq!(are_reused, [false, true, true]);
}

#[test]
fn decay_is_known_after_a_rotation_and_to_other_commands() {
    let shell = site();
    shell.ok(&format!("mkdir b; tar -cf b/site.tar site; touch -d yesterday b/*; {AUDIT}; ./spoil b/site.tar"));
    let report = shell.ok(&format!("mv b/site.tar b/site.tar.1; touch site/new; tar -cf b/site.tar site; {AUDIT}"));
    assert!(report.contains("warning[audit/older-damaged] b/site.tar.1"), "{report}");
    for command in ["show", "list", "find file1"] {
        let output = shell.fails(&format!("veritar {command} b/site.tar.1 --results results 2>&1"), 1, &[]);
        assert!(output.contains("source/digest-mismatch"), "{output}");
    }
}

#[test]
fn the_loss_of_a_first_part_is_decay() {
    let shell = nights("tar");
    assert_eq!(shell.ok(&format!("for file in b/*; do split -d -b 40k $file $file.; rm $file; done; {AUDIT}")), "");
    assert!(shell.ok(&format!("rm $(readlink old).00; {AUDIT}")).contains("warning[audit/older-damaged]"));
}
