//! `veritar rules test`: cases that are ok, cases that are not, and invalid files. `veritar rules check`: warnings.

use std::path::Path;

use support::launch::{run, veritar};
use support::{ENCRYPTED_UCP, at, scratch};
use veritar_rule::find_built_in;

fn write(folder: &Path, name: &str, text: &str) -> String {
    let path = folder.join(name);
    std::fs::write(&path, text).unwrap();
    path.to_str().unwrap().to_owned()
}

/// A file with cases, and copies of the archives that it names.
fn cases(folder: &Path, text: &str) -> String {
    for archive in ["good/ucp-mke-3.4.5.tar", ENCRYPTED_UCP, "bad/ucp-without-key.tar.gz", "passphrase"] {
        let name = archive.rsplit('/').next().unwrap();
        let _ = std::fs::copy(at(archive), folder.join(name));
    }
    write(folder, "cases.toml", text)
}

const GOOD: &str = r#"
[[case]]
archive = "ucp-mke-3.4.5.tar"
verdict = "pass"
codes = ["rule/not-encrypted"]

[[case]]
archive = "ucp-mke-3.4.5.tar.gpg"
verdict = "pass"
passphrase-file = "passphrase"
at = "2026-12-01"

[[case]]
archive = "ucp-mke-3.4.5.tar.gpg"
verdict = "inconclusive"
codes = ["openpgp/passphrase-missing"]

[[case]]
archive = "ucp-without-key.tar.gz"
verdict = "fail"
"#;

#[test]
fn expected_results_are_ok() {
    let folder = scratch();
    let file = cases(folder.path(), GOOD);
    let (exit, out, errors) = run(&["rules", "test", &file]);
    assert_eq!((exit, &*errors), (0, ""), "{out}");
    assert_eq!(out.lines().filter(|line| line.starts_with("ok     ")).count(), 4, "{out}");
    assert!(out.ends_with("4 of 4 cases ok\n"), "{out}");
    // Environment variables and configuration files are ignored.
    write(
        folder.path(),
        "veritar.toml",
        "fail-on = \"warning\"\nrules = \"swarm\"\n[severity]\n\"rule/missing\" = \"info\"\n",
    );
    let mut command = veritar();
    command.args(["rules", "test", &file]).current_dir(folder.path());
    command.envs([
        ("VERITAR_FAIL_ON", "warning"),
        ("VERITAR_SEVERITY", "rule/missing=info"),
        ("VERITAR_RULES", "swarm"),
    ]);
    assert_eq!(command.output().unwrap().status.code(), Some(0));
    // A rule file.
    let rules = write(folder.path(), "mine.toml", find_built_in("ucp-3.2").unwrap().text());
    assert_eq!(run(&["rules", "test", "--rules", &rules, &file]).0, 0);
}

#[test]
fn every_difference_is_listed() {
    let folder = scratch();
    let text = GOOD
        .replace("verdict = \"pass\"\ncodes = [\"rule/not-encrypted\"]", "verdict = \"pass\"\ncodes = [\"rule/size\"]")
        .replace("verdict = \"fail\"", "verdict = \"pass\"");
    let file = cases(folder.path(), &text);
    let (exit, out, _) = run(&["rules", "test", &file]);
    assert_eq!(exit, 1, "{out}");
    for expected in [
        "not ok ucp-mke-3.4.5.tar: pass\n",
        "missing    rule/size\n",
        "unexpected warning[rule/not-encrypted] (ucp-3.2#archive.encryption) ",
        "not ok ucp-without-key.tar.gz: fail\n",
        "verdict fail, expected pass\n",
        "found      error[rule/missing] (ucp-3.2#",
        "2 of 4 cases ok\n",
    ] {
        assert!(out.contains(expected), "{expected:?} is not in\n{out}");
    }
    // A missing archive has another exit code, but does not hide a wrong result.
    let file = cases(folder.path(), "[[case]]\narchive = \"nothing.tar\"\nverdict = \"fail\"\n");
    let (exit, out, _) = run(&["rules", "test", &file]);
    assert!(exit == 4 && out.contains("not ok nothing.tar: failed to read"), "{exit} {out}");
    let both = format!("{text}\n[[case]]\narchive = \"nothing.tar\"\nverdict = \"fail\"\n");
    assert_eq!(run(&["rules", "test", &cases(folder.path(), &both)]).0, 1);
}

#[test]
fn invalid_files_are_refused() {
    let folder = scratch();
    for (text, expected) in [
        ("", "has no [[case]]"),
        ("[[cases]]\narchive = \"x\"\n", "did you mean `case`?"),
        ("[[case]]\nverdict = \"pass\"\n", "[[case]] has no `archive`"),
        ("[[case]]\narchive = \"x\"\nverdict = \"good\"\n", "unknown verdict `good`"),
        ("[[case]]\narchive = \"x\"\nverdict = \"fail\"\ncodes = \"rule/mising\"\n", "did you mean `rule/missing`?"),
        ("[[case]]\narchive = \"x\"\nverdict = \"fail\"\nat = \"soon\"\n", "`at` must be a date"),
        ("[[case]]\narchive = \"x\"\nverdict = \"fail\"\ncode = []\n", "did you mean `codes`?"),
        ("[[case]\n", "cases.toml:1"),
    ] {
        let (exit, out, errors) = run(&["rules", "test", &cases(folder.path(), text)]);
        assert!(exit == 2 && out.is_empty() && errors.contains(expected), "{text}: {errors}");
    }
    let file = cases(folder.path(), &format!("{GOOD}passphrase-file = \"none\"\n"));
    let (exit, out, errors) = run(&["rules", "test", &file]);
    assert!(exit == 2 && out.is_empty() && errors.contains("failed to read passphrase file"), "{errors}");
}

#[test]
fn rules_check_reports_unused_probes() {
    let folder = scratch();
    let text = "schema = 1\nid = \"own\"\ntitle = \"own\"\nproduct = \"own\"\n\n[[entry]]\nid = \"links\"\npath = \"**/link\"\n\
                probe = \"registry-link\"\nwhy = \"x\"\n";
    let file = write(folder.path(), "own.toml", text);
    let (exit, out, errors) = run(&["rules", "check", &file]);
    assert_eq!((exit, out), (0, format!("{file}: valid (own, 1 rule)\n")));
    let expected = format!(
        "warning: {file}:9:9: no [[reference]] resolves the references of `links`; name these rules in `from` of a [[reference]]\n"
    );
    assert_eq!(errors, expected);
}
