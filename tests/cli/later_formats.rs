//! A document that a later veritar has written is refused, and nothing is deleted or replaced on its word.

use support::shell::Shell;

const LATER: &str = "written by a later veritar, in format version 99";

/// Three backups in `b`, of which an audit has seen all and the oldest is gone since.
fn site() -> Shell {
    Shell::new(
        "mkdir site b; seq 9000 > site/data
        for night in 1 2 3; do echo $night >> site/data; veritar backup files site --to b --unencrypted -q; done
        veritar audit b --results results -q; veritar prune b --keep-last 2 -q",
    )
}

/// Raises the first `key` in `files`, and checks that each command fails with the reason and changes no file.
fn assert_refused(shell: &Shell, files: &str, key: &str, commands: &[&str]) {
    shell.ok(&format!(r#"sed -i -E '0,/"{key}": ?1\b/s//"{key}": 99/' {files}; grep -q '"{key}": 99' {files}"#));
    let state = || shell.ok(&format!("ls b; sha256sum {files}"));
    let before = state();
    for command in commands {
        let (code, out, error) = shell.run(&format!("veritar {command}"));
        let text = [out, error].concat().split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(code != 0 && text.contains(LATER), "{command}: {code}\n{text}");
        assert_eq!(state(), before, "{command}");
    }
}

#[test]
fn receipts() {
    assert_refused(&site(), "b/*.manifest.json", "schema", &["status b", "prune b --keep-last 1", "audit b"]);

    // The newest backup could be an increment that needs the others.
    let shell = site();
    shell.ok("veritar backup files site --to b --unencrypted -q; ls b/*.manifest.json | tail -n 1 > newest");
    assert_refused(&shell, "$(cat newest)", "schema", &["status b", "prune b --keep-last 1", "audit b"]);
}

#[test]
fn reports_on_failed_runs() {
    let shell = Shell::new(
        "mkdir site b; seq 9000 > site/data
        veritar backup command --name site --to b --unencrypted -q -- tar cf - site
        ! veritar backup command --name site --to b --unencrypted -q -- false",
    );
    assert_refused(&shell, "b/*.failed.json", "schema", &["status b", "audit b"]);

    // A damaged report must not hide the failure either.
    shell.ok("truncate -s 100 b/*.failed.json");
    shell.fails("veritar status b", 4, &[]);
    shell.fails("veritar audit b", 4, &[".failed.json"]);
}

#[test]
fn decisions() {
    for file in ["b/.veritar-series.json", "b/.veritar-accepted.json", "b/.veritar-archives.json"] {
        let shell = site();
        shell.write(file, br#"{"schema": 1}"#);
        assert_refused(&shell, file, "schema", &["status b", "prune b --keep-last 1", "audit b"]);
    }
}

#[test]
fn reports_and_audits() {
    for command in ["verify $(ls b/*.zst | tail -n 1)", "audit b"] {
        let shell = site();
        shell.ok(&format!("cp $(ls b/*.zst | tail -n 1) a.tar.zst; veritar {command} --format json > saved.json"));
        let readers = ["audit saved.json", "diff saved.json a.tar.zst", "verify a.tar.zst --previous saved.json"];
        assert_refused(&shell, "saved.json", "schema", &readers);
    }
}

#[test]
fn entries_sightings_and_censuses() {
    let audit = ["audit b --results results"];
    assert_refused(&site(), "results/*.json", "schema", &audit);
    for (files, key) in [("results/.history/*.json", "schema"), ("results/.history/*.census", "version")] {
        // Entries last a week, and then only the history is left.
        let shell = site();
        shell.ok("rm results/*.json");
        assert_refused(&shell, files, key, &audit);
    }
}

#[test]
fn a_census_in_a_report() {
    let shell = site();
    shell.ok("veritar verify b --format json > saved.json");
    assert_refused(&shell, "saved.json", "version", &["audit saved.json"]);
}

#[test]
fn histories_of_rehearsals() {
    let shell = site();
    shell.ok("veritar rehearse b --history rehearsals.jsonl -q");
    let readers = ["audit b --rehearsals rehearsals.jsonl", "rehearse b --history rehearsals.jsonl"];
    assert_refused(&shell, "rehearsals.jsonl", "schema", &readers);
}

#[test]
fn the_plan_of_a_restore() {
    let shell = Shell::new("mkdir b; mkdir -m 700 work; echo '{\"steps\": 0, \"schema\": 1}' > work/plan.json");
    assert_refused(&shell, "work/plan.json", "schema", &["restore --work-dir work"]);
}

#[test]
fn rule_files() {
    let shell = Shell::new("printf 'schema = 99\\n[[entry]]\\npath = \"a\"\\n' > site.toml");
    shell.fails("veritar rules check site.toml", 2, &["schema"]);
}

#[test]
fn the_catalog_is_rebuilt() {
    let shell = site();
    let listed = shell.ok("veritar list b --results results");
    let files = shell.ok("find results/.catalog -type f -size +0 | xargs grep -l '^{\"format\":[0-9],'");
    for name in files.lines() {
        let stored = shell.read(name);
        let mut later = stored[..stored.len() - blake3::OUT_LEN].to_vec();
        later[r#"{"format":"#.len()] = b'9';
        later.extend(*blake3::hash(&later).as_bytes());
        shell.write(name, &later);
    }
    assert_eq!(shell.ok("veritar list b --results results"), listed);
    shell.ok("grep -rq '^{\"format\":[0-8],' results/.catalog");
}
