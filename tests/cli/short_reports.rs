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

/// Undoes the wrapping of lines.
fn words(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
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
        shell.ok(&format!("cp {archive:?} ."));
        let command = format!("veritar verify {:?} {secrets} --report json=report.json", archive.file_name().unwrap());
        let lines = screen(&shell, &command);
        let text = lines.join("\n");
        let report: Value = serde_json::from_str(&shell.run("cat report.json").1).unwrap();
        let verdict = report["verdict"].as_str().unwrap().to_uppercase();

        let findings = report["archives"][0]["findings"].as_array().unwrap();
        let with_severity =
            |severity: &'static str| findings.iter().filter(move |finding| finding["severity"] == severity);
        if verdict == "PASS" {
            assert!(text.starts_with("PASS") && !text.contains('…'), "{text}");
            assert_eq!(text.contains("\n  warning "), with_severity("warning").count() > 0, "{text}");
        } else if verdict == "FAIL" {
            let codes: Vec<&str> = with_severity("error").map(|finding| finding["code"].as_str().unwrap()).collect();
            let shown: Vec<&str> =
                text.lines().filter_map(|line| line.strip_prefix("error[")?.split(']').next()).collect();
            assert!(!shown.is_empty() && shown.iter().all(|code| codes.contains(code)), "{codes:?}\n{text}");
            let rows: usize = lines.iter().map(|line| line.chars().count().div_ceil(80)).sum();
            let max_rows = if codes.len() == 1 { 10 } else { 23 };
            // One member has a path of 4,500 bytes.
            assert!(rows <= max_rows || archive.ends_with("long-path.tar"), "{text}");
            assert!(lines.iter().rfind(|line| !line.starts_with(' ')).unwrap().starts_with("FAIL "), "{text}");
            assert!(text.contains("     fix "), "{text}");

            let (_, log, _) = shell.run(&format!("{command} --format short"));
            assert_eq!(words(&log), words(&text));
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
        let counts = ["error[", "error[gzip/truncated]", "after 20000 bytes", "shop/orders", " fix "]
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
fn a_warning_with_a_long_path_is_not_cut_off() {
    if !program("script") {
        return;
    }
    let shell =
        Shell::new(&format!("install -m 600 {0}/unlock-key {0}/bad/swarm-broken-snapshot.tgz .", corpus().display()));
    let lines = screen(&shell, "veritar verify swarm-broken-snapshot.tgz --unlock-key-file unlock-key");
    let text = lines.join("\n");
    assert!(text.contains("8.snap.broken") && text.contains("is forbidden"), "{text}");
    assert!(!text.contains('…'), "{text}");
}

#[test]
fn missing_parts_have_names_and_one_explanation() {
    if !program("script") {
        return;
    }
    let shell = Shell::new("mkdir dtr-backup-v2.7.6; echo 1 > dtr-backup-v2.7.6/a; tar -cf dtr.tar dtr-backup-*");
    let command = "veritar verify dtr.tar --severity rule/not-encrypted=info";
    let piped = shell.fails(&format!("{command} --report text=report"), 1, &[]);
    for text in [&screen(&shell, command).join("\n"), &piped, &shell.fails(&format!("{command} -q"), 1, &[])] {
        assert!(
            text.lines().find(|line| !line.starts_with("FAIL")).unwrap().starts_with("error[rule/missing]"),
            "{text}"
        );
        assert!(text.matches("[rule/missing]").count() >= 3, "{text}");
        assert_eq!(text.matches(" why ").count(), 1, "{text}");
        assert!(!text.contains("[!p]"), "{text}");
    }
    // The file is recognised as a report, so it may be replaced.
    let verbose = shell.fails(&format!("{command} --verbose --report text=report"), 1, &[]);
    assert!(verbose.contains("This table lists the repositories."), "{verbose}");
}

#[test]
fn a_ready_cluster_shows_its_commands_only_on_request_or_in_a_pipe() {
    if !program("script") {
        return;
    }
    let (shell, command) = (Shell::new(""), format!("veritar audit {}/cluster/swarm-*", corpus().display()));
    let short = screen(&shell, &command).join("\n");
    assert!(short.contains("Unpack the Swarm backup") && !short.contains("systemctl"), "{short}");
    assert!(screen(&shell, &format!("{command} --verbose")).concat().contains("systemctl"));
    assert!(shell.ok(&command).contains("systemctl"));
}

#[test]
fn wrong_turns_get_a_hint() {
    let shell = shop();
    let (rules, config) = ("shop.tar.gz --rules own.toml", "shop.tar.gz --config own.toml");
    for (file, arguments, exit, hint) in [
        ("", "shop.tar.gz --volumes cut.tar.gz", 2, "`veritar list FIRST --volumes"),
        ("", "< shop.tar.gz", 2, "`veritar verify -`"),
        ("", "shop.tar.gz --secret-key backup@example.org", 2, "gpg --export-secret-keys backup@example.org"),
        ("[[entry]]\npath = 'orders'", rules, 1, "did you mean shop/orders?"),
        ("[[entry]]\npath = 'ord*'", rules, 1, "did you mean shop/orders?"),
        ("[[entry]]\npath = 'hop/orders'", rules, 1, "hop/orders is missing\n"),
        ("[[entry]]\npath = 'shop'\nproduct = 'ucp'", rules, 2, "above the first table"),
        ("[severity]\nallow-unknown = true", config, 2, "above the first table"),
        ("[limits]\nfail-on = 'warning'", config, 2, "above the first table"),
        ("[series.a]\nfiles = 'a'\nthreads = 2", config, 2, "above the first table"),
    ] {
        shell.write("own.toml", file.as_bytes());
        let text = shell.fails(&format!("veritar verify {arguments} 2>&1"), exit, &[]);
        assert!(text.contains(hint), "{file} {arguments}\n{text}");
    }
}

#[test]
fn the_log_of_a_backup_has_the_verdict_twice_and_no_default_as_a_setting() {
    let shell = Shell::new(&format!("mkdir s b; tar -C s -xf {}/kept/registry-2.8.2.tar", corpus().display()));
    let log = shell.ok("veritar backup images --directory s/*/_data --to b --unencrypted");
    assert_eq!(log.matches("PASS").count(), 2, "{log}");
    assert!(!log.contains("relaxed"), "{log}");
    assert!(shell.ok("veritar verify b --limit layer-bytes=0").contains("relaxed"));
}

#[test]
fn a_slash_leads_into_an_inner_archive_but_a_directory_stays_one() {
    let shell = shop();
    shell.ok("mkdir old.tar; touch old.tar/a; tar -cf outer.tar shop.tar.gz old.tar
        veritar cat outer.tar shop.tar.gz/shop/orders | cmp - shop/orders
        veritar extract outer.tar shop.tar.gz/shop --to out; diff -r shop out/shop");
    shell.fails("veritar cat outer.tar old.tar/b", 1, &["has no member old.tar/b"]);
}

#[test]
fn a_restore_names_what_it_lacks_before_its_first_change() {
    let shell = Shell::new(&format!("mkdir b; cp {}/cluster/dtr-* b", corpus().display()));
    let steps = words(&shell.ok("veritar audit b --parts dtr --at 2026-11-21"));
    let (before, _) = steps.split_once("destroy --replica-id").unwrap();
    assert!(before.contains("the UCP of the backup"), "{steps}");

    shell.ok(r#"mkdir stub; echo '{"DockerRootDir": "data"}' > info
        printf '#!/bin/sh\ntest $1 = info && cat info\n' > stub/docker; chmod +x stub/docker"#);
    let restore =
        format!("PATH=$PWD/stub:$PATH veritar restore {}/cluster/swarm-* --yes --work-dir w", corpus().display());
    shell.fails(&restore, 1, &["`systemctl`, which this machine does not have"]);
}

#[test]
fn advice_for_a_path_into_an_inner_archive_can_be_followed() {
    let shell =
        Shell::new("mkdir etc; seq 9 > etc/app.yml; seq 8 > top; tar -czf in.tgz etc; tar -cf o.tar in.tgz top");
    let advice = |path: &str| shell.run(&format!("veritar cat o.tar '{path}'")).2.lines().last().unwrap().to_owned();
    shell.ok(&format!("{}; diff -r etc restored/etc", advice("in.tgz!etc")));
    shell.ok(&format!("veritar cat o.tar {} | cmp - etc/app.yml", advice("in.tgz!etc/ap.yml")));

    for (arguments, exit_code, hint) in [
        ("--exclude 'in.tgz!etc/app.yml'", 2, "leave out its name"),
        ("top", 1, "one command for each archive"),
        ("--salvage; diff -r etc out/etc", 0, "only the outer archive"),
    ] {
        shell.fails(&format!("veritar extract o.tar --to out 'in.tgz!etc' {arguments}"), exit_code, &[hint]);
    }
}

#[test]
fn the_rules_of_a_product_do_not_hide_that_a_plain_tar_can_change_unnoticed() {
    if !program("script") {
        return;
    }
    let shell = Shell::new(
        r#"rows=dtr-backup-v2.7.5/rethink/properties; mkdir -p $rows; echo '{"key": "a", "value": "old"}' > $rows/0
        tar -cf original.tar dtr-*; sed 's/"old"/"new"/' original.tar > dtr.tar; tar -xOf dtr.tar | grep -q new"#,
    );
    let reports = || (shell.ok("veritar verify dtr.tar"), words(&screen(&shell, "veritar verify dtr.tar").join(" ")));
    let (full, short) = reports();
    assert!(full.contains("dtr-2.2") && full.contains("could go unnoticed"), "{full}");
    assert!(short.contains("changed bytes"), "{short}");

    shell.ok("sha256sum dtr.tar > dtr.tar.sha256");
    let (full, short) = reports();
    assert!(!full.contains("could go unnoticed") && !short.contains("changed bytes"), "{full}{short}");
}

#[test]
fn a_short_report_replaces_an_earlier_one_but_no_log() {
    let shell = shop();
    shell.ok(&format!("cp -r {:?} b; mkdir c; cp shop.tar.gz c", corpus().join("cluster")));
    let commands = ["verify cut.tar.gz", "verify shop.tar.gz", "verify --allow-unknown shop.tar.gz", "verify *.gz"];
    let audits =
        ["audit b", "audit b --max-age 1s", "audit c", "audit cut.tar.gz", "audit b c cut.tar.gz --all-series"];
    for command in commands.iter().chain(&audits) {
        let command = format!("veritar {command} --report short=report");
        let (first, _, _) = shell.run(&format!("rm -f report; {command}"));
        let (second, _, error) = shell.run(&command);
        assert_eq!(first, second, "{command}: {error}");
        shell.fails(&format!("cat report report > log; mv log report; {command}"), 2, &["not a report"]);
    }
}

#[test]
fn the_configuration_can_ask_for_short_reports() {
    let shell = shop();
    shell.write("veritar.toml", b"format = 'short'\n");
    let output = |command: &str| shell.run(&format!("veritar {command}")).1;
    for command in ["verify cut.tar.gz", "audit cut.tar.gz"] {
        let configured = output(&format!("--config veritar.toml {command}"));
        assert_eq!(configured, output(&format!("{command} --format short")));
        assert_ne!(configured, output(command));
    }
    shell.ok("veritar --config veritar.toml list shop.tar.gz; veritar --config veritar.toml audit shop.tar.gz --print-config");
}

#[test]
fn a_failed_audit_of_a_cluster_fits_on_a_screen_and_names_the_archive_to_use() {
    if !program("script") {
        return;
    }
    let shell = Shell::new(&format!("cp -r {:?} b", corpus().join("cluster")));
    shell.ok("head -c 3000 b/ucp-* > cut; mv cut b/ucp-2026-11-20T111200Z.tgz");
    for age in ["", "--max-age 1s"] {
        let lines = screen(&shell, &format!("veritar audit b {age}"));
        let (rows, text) = (lines.iter().map(|line| line.len().div_ceil(80)).sum::<usize>(), lines.join("\n"));
        assert!(rows <= 24 && text.contains("\nNOT READY: the newest UCP backup is damaged"), "{text}");
        assert!(lines.iter().any(|line| line.contains(" use ") && line.contains("T111000Z")), "{text}");
    }
}
