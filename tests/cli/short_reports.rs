//! The short reports of `verify` on a terminal, for every archive in the corpus.

use serde_json::Value;
use support::shell::Shell;
use support::{by_tier, corpus, program};

/// Runs `command` on a terminal with 80 columns, and returns the lines that it shows.
fn screen(shell: &Shell, command: &str) -> Vec<String> {
    shell.write("on-terminal.sh", format!("stty cols 80 rows 50\nexport NO_COLOR=1 TERM=dumb\n{command}\n").as_bytes());
    let (_, screen, _) = shell.run("script --quiet --command 'sh on-terminal.sh' /dev/null");
    screen.lines().map(|line| line.trim_end().to_owned()).collect()
}

/// A directory with `shop.tar.gz`, which no rules match, and a truncated copy.
fn shop() -> Shell {
    Shell::new("mkdir shop; seq 30000 > shop/orders; tar -czf shop.tar.gz shop; head -c 20000 shop.tar.gz > cut.tar.gz")
}

/// The JSON report is the oracle: the short report must agree with it and hide no independent problem.
#[test]
fn short_reports_agree_with_the_json_report() {
    if !program("script") {
        return;
    }
    let shell = Shell::new(&format!("install -m 600 {0}/passphrase {0}/unlock-key .", corpus().display()));
    let mut archives = Vec::new();
    for directory in ["good", "odd", "bad", "kept"] {
        archives.extend(std::fs::read_dir(corpus().join(directory)).unwrap().map(|file| file.unwrap().path()));
    }
    archives.retain(|path| path.extension().is_none_or(|extension| extension != "expect"));
    archives.sort();

    for archive in archives.iter().step_by(by_tier(29, 1)) {
        let secrets = "--passphrase-file passphrase --unlock-key-file unlock-key";
        let command = format!("veritar verify '{}' {secrets} --report json=report.json", archive.display());
        let lines = screen(&shell, &command);
        let text = lines.join("\n");
        let report: Value = serde_json::from_str(&shell.run("cat report.json").1).unwrap();
        let verdict = report["verdict"].as_str().unwrap().to_uppercase();
        assert!(text.starts_with(&verdict), "{text}");
        assert_eq!(lines.iter().filter(|line| line.starts_with(&verdict)).count(), 1, "{text}");

        let findings = report["archives"][0]["findings"].as_array().unwrap();
        let with_severity =
            |severity: &'static str| findings.iter().filter(move |finding| finding["severity"] == severity);
        if verdict == "PASS" {
            let vendor_lines = text.matches("\n  vendor ").count() + text.matches(" is not met").count();
            assert!(lines.len() <= 6 + vendor_lines && lines.iter().all(|line| line.chars().count() <= 80), "{text}");
            assert_eq!(text.contains("\n  warning "), with_severity("warning").count() > 0, "{text}");
        } else if verdict == "FAIL" {
            let codes: Vec<&str> = with_severity("error").map(|finding| finding["code"].as_str().unwrap()).collect();
            let shown: Vec<&str> =
                text.lines().filter_map(|line| line.strip_prefix("error[")?.split(']').next()).collect();
            assert!(!shown.is_empty() && shown.iter().all(|code| codes.contains(code)), "{codes:?}\n{text}");
            assert!(text.contains("\n     fix "), "{text}");
        }
    }
}

#[test]
fn truncation_is_explained_once() {
    if !program("script") {
        return;
    }
    let shell = shop();
    for command in ["veritar verify cut.tar.gz", "veritar verify cut.tar.gz shop.tar.gz"] {
        let text = screen(&shell, command).join("\n");
        let counts = ["error[", "error[gzip/truncated]", " at byte 20000", "shop/orders", " fix "]
            .map(|part| text.matches(part).count());
        assert_eq!(counts, [1; 5], "{text}");
    }
    // A pipe gets all errors, each with its code.
    let (_, piped, _) = shell.run("veritar verify cut.tar.gz shop.tar.gz");
    assert!(piped.contains("\nerror[gzip/truncated]") && piped.contains("\nerror[tar/truncated]"), "{piped}");
}

#[test]
fn the_answer_for_an_unknown_product_ends_with_a_command_that_passes() {
    if !program("script") {
        return;
    }
    let shell = shop();
    shell.run("mv shop.tar.gz 'my shop.tar.gz'");
    let lines = screen(&shell, "veritar --color never verify 'my shop.tar.gz' --threads 1");
    assert!(lines.len() <= 5 && lines[0].starts_with("INCONCLUSIVE"), "{lines:#?}");
    assert_eq!(shell.run(lines.last().unwrap()).0, 0, "{lines:#?}");
}

#[test]
fn the_configuration_can_allow_unknown_products_and_limit_the_age() {
    let shell = shop();
    shell.run("touch -d '3 days ago' shop/orders shop; tar -czf old.tar.gz shop; touch -r shop old.tar.gz");
    for (settings, archive, expected) in [
        ("allow-unknown = true", "shop", 0),
        ("allow-unknown = false", "shop", 3),
        ("allow-unknown = 'yes'", "shop", 2),
        ("allow-unknown = true\nmax-age = '26h'", "shop", 0),
        ("allow-unknown = true\nmax-age = '26h'", "old", 1),
        ("max-age = '26'", "shop", 2),
    ] {
        shell.write("settings.toml", settings.as_bytes());
        let (code, out, error) = shell.run(&format!("veritar verify --config settings.toml {archive}.tar.gz"));
        assert_eq!(code, expected, "{settings}: {out}{error}");
    }
}

#[test]
fn a_space_after_the_passphrase_is_named_as_the_cause() {
    let shell = Shell::new(&format!("umask 077; sed 's/$/ /' {}/passphrase > padded", corpus().display()));
    let archive = corpus().join("kept/ucp-mke-3.4.5.tar.gpg");
    let (code, _, error) = shell.run(&format!("veritar verify {} --passphrase-file padded", archive.display()));
    assert!(code == 3 && error.contains("padded") && error.contains("space"), "{error}");
}

#[test]
fn a_long_path_leaves_room_for_its_warning() {
    if !program("script") {
        return;
    }
    let shell =
        Shell::new(&format!("install -m 600 {0}/unlock-key {0}/bad/swarm-broken-snapshot.tgz .", corpus().display()));
    let lines = screen(&shell, "veritar verify swarm-broken-snapshot.tgz --unlock-key-file unlock-key");
    let text = lines.join("\n");
    assert!(text.contains("8.snap.broken") && text.contains("is forbidden"), "{text}");
    assert!(lines.iter().all(|line| line.chars().count() <= 80), "{text}");
}
