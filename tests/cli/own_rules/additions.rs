//! Rule files beside `auto`.

use super::{assert_result, rule_sets, verify, with_corpus};

const UCP: &str = "corpus/good/ucp-mke-3.4.5.tar";

#[test]
fn a_file_for_ucp_decides_the_audit_of_a_cluster() {
    let shell = with_corpus("");
    for (path, code) in [("ucp-kv.json", 0), ("licence.lic", 1)] {
        shell.write("site.toml", format!("product = 'ucp'\n[[entry]]\npath = '{path}'").as_bytes());
        let (exit, out, error) =
            shell.run("veritar audit corpus/cluster --at 2026-11-21 --rules auto --rules site.toml --results r");
        assert_eq!((exit, out.contains("NOT READY"), &*error), (code, code == 1, ""), "{out}");
    }
}

#[test]
fn each_file_applies_by_product_or_detection_and_the_others_are_named() {
    let shell = with_corpus("");
    shell.write("a.toml", b"product = 'ucp'\narchive.entries.min = 1");
    shell.write("b.toml", b"detect.any = 'ucp-kv.json'\narchive.entries.min = 1");
    shell.write("c.toml", b"[[entry]]\npath = 'absent'");
    let rules = "--rules auto --rules a.toml --rules b.toml --rules c.toml";

    let (code, record) = verify(&shell, &format!("{UCP} {rules}"));
    assert_eq!((code, rule_sets(&record)), (0, vec!["ucp-3.2", "a", "b"]));
    assert!(record["unapplied_rules"][0].as_str().unwrap().ends_with("c.toml"));
    assert!(record["relaxed"].is_null());
    for command in [
        format!("verify -q {rules} {UCP}"),
        format!("audit -q {rules} corpus/cluster --at 2026-11-21"),
        format!("backup command -q --name a --to b --unencrypted {rules} -- cat {UCP}"),
    ] {
        shell.fails(&format!("veritar {command} >&2"), 0, &["c.toml applied to no archive", r#"product = "ucp""#]);
    }
}

#[test]
fn a_file_takes_the_place_of_only_the_set_that_it_extends() {
    let shell = with_corpus("");
    shell.write("site.toml", b"extends = 'ucp-3.2'\nwithout = ['needed-dumps']");
    for (archive, expected) in [(UCP, "site"), ("corpus/good/ucp-2.2.tar.gz", "ucp-2.1")] {
        let (code, record) = verify(&shell, &format!("{archive} --rules auto --rules site.toml"));
        assert_eq!((code, rule_sets(&record)), (0, vec![expected]));
    }
}

#[test]
fn a_draft_in_the_rules_path_does_not_displace_the_built_in_rules() {
    let shell = with_corpus(&format!("mkdir rules; veritar rules init --from {UCP} --id ucp-site > rules/a.toml"));
    let (code, record) = verify(&shell, "corpus/bad/ucp-key-of-another.tar.gz --rules-path rules");
    assert_eq!((code, rule_sets(&record)), (1, vec!["ucp-3.0", "ucp-site"]));
}

#[test]
fn a_fallback_does_not_make_an_unknown_archive_a_part_of_a_cluster() {
    let shell = with_corpus("seq 99 > notes; tar -cf b/notes.tar notes");
    shell.write("site.toml", b"product = 'ucp'\narchive.entries.min = 1");
    assert_result(&shell, "b/notes.tar --rules auto --rules site.toml", 0, &[]);
    assert_ne!(shell.run("veritar audit b --parts ucp --rules auto --rules site.toml").0, 0);
}

#[test]
fn a_draft_does_not_let_a_broken_inner_backup_replace_a_good_one() {
    let shell = with_corpus(&format!(
        "mkdir site; gzip < {UCP} > site/ucp.tar.gz; tar -cf first.tar site; veritar rules init --from first.tar > draft.toml"
    ));
    let backup = "veritar backup files site --to b --unencrypted --keep-last 1 --rules draft.toml";
    let good = shell.ok(&format!("{backup} >&2; ls b"));
    shell.fails(&format!("cp corpus/bad/ucp-without-key.tar.gz site/ucp.tar.gz; {backup}"), 1, &[]);
    assert_eq!(shell.ok("ls b | grep -v failed"), good);
}

#[test]
fn a_sidecar_file_counts_only_for_the_archives_of_its_rule_file() {
    let shell =
        with_corpus("cp corpus/good/swarm.tgz corpus/bad/shop-cut.sql b; seq 99 > notes; tar -czf b/notes.tgz notes");
    let entry = "[[entry]]\npath = 'shop-cut.sql'\nbeside = true";
    for product in ["swarm", "site"] {
        shell.write(&format!("{product}-dump.toml"), format!("product = '{product}'\n{entry}").as_bytes());
    }

    // The file for `site` is the fallback, so it applies only to the archive that no built-in rule set recognises.
    assert_result(&shell, "b/swarm.tgz --rules auto --rules site-dump.toml", 0, &[]);
    for arguments in
        ["b/notes.tgz --rules auto --rules site-dump.toml", "b/swarm.tgz --rules auto --rules swarm-dump.toml"]
    {
        assert_result(&shell, arguments, 1, &["error sql/truncated-dump"]);
        let report = shell.fails(&format!("veritar verify {arguments}"), 1, &[]);
        assert!(report.contains("next to the archive") && !report.contains("when it was archived"), "{report}");
        assert!(!report.contains("of the tar data"), "{report}");
    }
    let report = shell.fails("rm b/shop-cut.sql; veritar verify b/notes.tgz --rules site-dump.toml", 1, &[]);
    assert!(report.contains("in the archive and next to it"), "{report}");
}
