//! A pattern that does not do what its author meant is pointed out.

use support::shell::Shell;

#[test]
fn an_exclusion_without_effect_is_named() {
    let shell = Shell::new("mkdir site b; seq 99 | tee site/data site/a.key > site/a.log");
    let backup = "veritar backup files site --unencrypted --to b --exclude '*.log'";
    let report = shell.ok(&format!("{backup} --exclude '*.tmp' --exclude '*.{{x,y}}' 2>&1"));
    assert!(report.contains("*.tmp") && !report.contains("warning"), "{report}");
    let report = shell.ok(&format!("{backup} --name second --exclude '*.key,*.pem' 2>&1"));
    assert!(report.lines().any(|line| line.contains("warning") && line.contains("*.key,*.pem")), "{report}");
}

#[test]
fn a_forbidden_name_in_a_subdirectory_causes_a_warning() {
    let shell =
        Shell::new("mkdir -p shop/run; seq 99 | tee shop/data shop/run/pid > shop/app.lock; tar -cf a.tar shop");
    for (pattern, exit, code) in [
        ("*.lock", 0, "rule/forbidden-below"),
        ("run/*", 0, "rule/forbidden-below"),
        ("**/*.lock", 1, "rule/forbidden"),
    ] {
        shell.write("r.toml", format!("[[entry]]\npath = 'shop/data'\n[[forbidden]]\npath = '{pattern}'").as_bytes());
        let report = shell.fails("veritar verify a.tar --rules r.toml --format jsonl", exit, &[]);
        assert!(report.contains(&format!("\"{code}\"")), "{report}");
    }
}

#[test]
fn a_rule_with_the_mark_of_an_inner_archive_causes_a_warning() {
    let shell = Shell::new("");
    for (pattern, warns) in [("a.tar!file", true), ("[!a]*", false)] {
        shell.write("r.toml", format!("[[entry]]\npath = '{pattern}'").as_bytes());
        assert_eq!(shell.ok("veritar rules check r.toml 2>&1").contains("--require"), warns, "{pattern}");
    }
}

#[test]
fn case_is_ignored_in_every_script() {
    let shell = Shell::new("touch Überweisung ΟΔΟΣ отчёт; tar -cf a.tar Ü* Ο* о*");
    for (pattern, name) in [("über*", "Überweisung"), ("οδος", "ΟΔΟΣ"), ("ОТЧЁТ", "отчёт")] {
        assert_eq!(shell.lines(&format!("veritar find -i '{pattern}' a.tar --format jsonl"))[0]["path"], name);
        shell.fails(&format!("veritar find '{pattern}' a.tar"), 1, &[]);
    }
}

#[test]
fn the_expressions_of_a_rule_file_have_a_total_limit() {
    let shell = Shell::new("");
    let rule = |number| format!("[[entry]]\npath = 'f{number}'\nprobe = {{ kind = 'text', required = '\\w{{60}}' }}\n");
    shell.write("r.toml", (0..200).map(rule).collect::<String>().as_bytes());
    let (exit, _, errors) = shell.run("veritar rules check r.toml");
    assert_eq!((exit, errors.matches("128 MiB").count()), (2, 1), "{errors}");
}

#[test]
fn a_shared_sidecar_file_counts_for_every_archive() {
    let shell = Shell::new(
        "seq 99 > f; mkdir b; for n in 1 2 3; do tar -cf b/a-$n.tar f; done; echo done > b/one.log; echo error > b/two.log",
    );
    let rules = "[[entry]]\npath = '*.log'\nbeside = true\nprobe = { kind = 'text', forbidden = 'error' }";
    shell.write("r.toml", rules.as_bytes());
    let report = shell.fails("veritar verify b --rules r.toml --threads 1 --format jsonl", 1, &[]);
    assert_eq!(report.matches("\"text/line-forbidden\"").count(), 3, "{report}");
    shell.ok("echo done > b/two.log; veritar verify b --rules r.toml");
}
