//! The checks from the vendor's manual.

use super::{rule_sets, verify, with_corpus};

const PLACEHOLDERS: &str = "
    mkdir -p u/ucp-controller-server-certs; for name in ucp-controller-server-certs/key.pem $(seq 24); do echo x > u/$name; done
    tar -C u -cf ucp.tar .
    D=dtr-backup-v2.3.0; mkdir -p $D/rethink/layers; tar -cf dtr-images.tar $D
    mkdir $D/rethink/properties; touch $D/rethink/properties/0; tar -cf dtr.tar $D";

#[test]
fn the_check_of_ucp_agrees_with_the_commands_of_the_manual() {
    let shell = with_corpus(PLACEHOLDERS);
    for change in ["true", "rm u/1", "echo x > u/auth-store.tar.gz", "mv u/*/key.pem u"] {
        shell.ok(&format!("{change}; tar -C u -cf a.tar .; tar -tf a.tar > list"));
        let (expected, ..) =
            shell.run("test $(wc -l < list) -ge 27; grep -x ./ucp-controller-server-certs/key.pem list");
        assert_eq!(verify(&shell, "a.tar --rules vendor-ucp").0, expected, "{change}");
    }
    shell.ok("head -c 20000 ucp.tar > truncated.tar");
    for archive in ["truncated.tar", "corpus/bad/ucp-empty-key.tar.gz"] {
        assert_eq!(verify(&shell, &format!("{archive} --rules vendor-ucp")).0, 1, "{archive}");
    }
}

#[test]
fn the_default_fails_placeholders_and_prints_a_command_that_passes() {
    let shell = with_corpus(PLACEHOLDERS);
    for product in ["ucp", "dtr", "dtr-images"] {
        let report = shell.fails(&format!("veritar verify {product}.tar"), 1, &[]);
        let command = report.lines().find(|line| line.starts_with("  veritar verify")).unwrap();
        assert!(command.ends_with(&format!("vendor-{product}")), "{report}");
        assert!(shell.ok(command).contains("names and counts only"));
    }
    assert_eq!(rule_sets(&verify(&shell, "ucp.tar").1), ["ucp-unknown"]);
}

#[test]
fn a_backup_whose_volumes_are_empty_is_not_an_unknown_archive() {
    let shell = with_corpus(&format!("{PLACEHOLDERS}; mv u/*/key.pem u; tar -C u -cf a.tar ."));
    for options in ["", "--allow-unknown"] {
        let report = shell.fails(&format!("veritar verify a.tar {options}"), 1, &[]);
        assert!(report.contains("(vendor-ucp) is not met: ucp-controller-server-certs/key.pem is missing"), "{report}");
    }
}

#[test]
fn a_report_says_met_exactly_if_the_rule_set_passes() {
    let shell = with_corpus("");
    for product in ["ucp", "dtr"] {
        for archive in shell.ok(&format!("ls corpus/{{good,bad}}/{product}-*.tar.gz | grep -v dtr-and-ucp")).lines() {
            let (_, report, _) = shell.run(&format!("veritar verify {archive}"));
            let passes = verify(&shell, &format!("{archive} --rules vendor-{product}")).0 == 0;
            assert_eq!(report.contains(&format!("(vendor-{product}) is met")), passes, "{report}");
        }
    }
}

#[test]
fn the_check_alone_permits_no_restore() {
    let shell = with_corpus(PLACEHOLDERS);
    shell.write("mine.toml", b"extends = 'vendor-ucp'");
    shell.ok("veritar verify ucp.tar --rules vendor-ucp --report json=report.json");
    for input in ["ucp.tar --rules vendor-ucp", "ucp.tar --rules mine.toml", "report.json"] {
        let report = shell.fails(&format!("veritar audit --parts ucp {input}"), 3, &[]);
        assert!(report.contains("rules/only-vendor-check") && !report.contains("docker container run"), "{report}");
    }
    shell.fails("veritar restore --parts ucp ucp.tar --rules vendor-ucp", 3, &["no archive could"]);
}

#[test]
fn retention_keeps_the_last_archive_that_passed_the_full_rules() {
    let shell = with_corpus("");
    let back_up = |rules: &str| {
        shell.ok(&format!(
            "veritar backup command --name a --to b --unencrypted --level full --keep-last 1 --rules {rules} -- cat corpus/good/ucp-mke-3.4.5.tar >&2
             ls b/*.json"
        ))
    };
    back_up("vendor-ucp");
    let checked = back_up("auto");
    assert_eq!(checked.lines().count(), 1, "the full rules replace the vendor's check");
    shell.write("own.toml", b"archive.entries.min = 1");
    for rules in ["vendor-ucp", "vendor-ucp", "own.toml --rules none", "none"] {
        let kept = back_up(rules);
        assert!(kept.contains(&checked) && kept.lines().count() == 2, "{kept}");
    }
    assert!(!back_up("auto").contains(&checked));
}

#[test]
fn the_check_alone_replaces_no_archive_that_had_other_rules() {
    let shell = with_corpus(PLACEHOLDERS);
    let back_up = "veritar backup command --name a --to b --unencrypted --keep-last 1";
    for rules in ["none", "vendor-ucp", "vendor-ucp"] {
        shell.ok(&format!("{back_up} --rules {rules} -- cat ucp.tar"));
    }
    assert_eq!(shell.ok("ls b/*.json").lines().count(), 2, "the first and the last archive are kept");
}

#[test]
fn a_pass_does_not_contradict_itself() {
    let shell = with_corpus("mkdir u; tar -C u -xf corpus/good/ucp-2.2.tar.gz; tar -C u --mode a+r -cf open.tar .");
    let report = shell.ok("veritar verify open.tar");
    assert!(report.contains("rule/mode") && report.contains("Restrict the permissions"), "{report}");
    assert!(!report.contains("- volume ucp-node-certs"), "{report}");
}

#[test]
fn an_audit_names_the_failed_archives_that_meet_the_check() {
    let shell = with_corpus(&format!("{PLACEHOLDERS}; mv *.tar b"));
    let report = shell.fails("veritar audit b", 1, &[]);
    assert!(!report.contains("if it has more"), "all four parts are required: {report}");
    for product in ["ucp", "dtr", "dtr-images"] {
        assert!(report.contains(&format!("{product}.tar meets the vendor's check (vendor-{product})")), "{report}");
    }

    assert!(report.contains("but has no images"), "{report}");

    shell.ok("truncate -s 2000 b/*.tar");
    let report = shell.fails("veritar audit b", 1, &[]);
    assert!(!report.contains("meets the vendor's check"), "{report}");
}

#[test]
fn checks_for_different_archives_cannot_be_combined() {
    let shell = with_corpus(PLACEHOLDERS);
    shell.fails("veritar verify ucp.tar dtr.tar --rules vendor-ucp --rules vendor-dtr", 2, &["once for each check"]);
    shell.fails("veritar audit . --rules vendor-ucp --rules vendor-dtr", 2, &["needs the built-in rules"]);
}
