//! Pastes the commands that veritar prints into bash.

use std::collections::BTreeSet;

use support::shell::Shell;
use support::{programs, root};

/// It begins with a dash, and has quotes, a variable, a pattern and a line feed.
const AWKWARD_DIRECTORY: &str = r#"$'-it\'s "a" `dir` $HOME (1)! *\nx'"#;

/// These files are damaged before their first member. Only the attempt shows that nothing follows.
const HOPELESS: &[&str] = &[
    "aead-old-session-key.tar.gz.pgp",
    "aead-zlib-damaged.tar.pgp",
    "command-not-found.tar",
    "compress-corrupt.tar.Z",
    "gpg-flipped-first-block.tar.gpg",
    "pgp-no-message.tar.pgp",
    "xz-corrupt.tar.xz",
    "zeros.tar",
    "zstd-corrupt.tar.zst",
];

/// Returns the commands in backticks or at the end of a row. A mere name, such as `veritar list`, is no command.
fn printed_commands(output: &str) -> Vec<String> {
    let mut commands = BTreeSet::new();
    for line in output.lines() {
        let row = line.split_once("  veritar ").map(|(_, rest)| format!("veritar {rest}"));
        commands.extend(line.split('`').skip(1).step_by(2).map(str::to_owned).chain(row));
    }
    let has_operand = |command: &String| command.contains(['/', '.']) || command.contains("repaired-");
    commands.into_iter().filter(|command| command.starts_with("veritar ") && has_operand(command)).collect()
}

fn output_of(shell: &Shell, command: &str) -> (i32, String) {
    let (exit, out, error) = shell.run(&format!("exec </dev/null; {command}"));
    (exit, out + &error)
}

/// Runs the commands in `output`, and those that they print in turn. Returns the number of rescue commands in `output`.
fn paste_all(shell: &Shell, name: &str, output: &str) -> usize {
    let commands = printed_commands(output);
    for command in &commands {
        let (exit, output) = output_of(shell, command);
        assert!(exit != 2 && exit != 4 && !output.contains("passphrase-missing"), "{command}\n{output}");
        if command.starts_with("veritar verify") {
            continue;
        }
        let has_rescued = ["REPAIRED", "PROBABLY", "SALVAGED", "EXTRACTED"].iter().any(|word| output.starts_with(word));
        assert_eq!(has_rescued, !HOPELESS.contains(&name), "{command}\n{output}");
        assert!(!command.contains("--salvage") || !output.contains("--salvage"), "{command}\n{output}");
        paste_all(shell, name, &output);
    }
    commands.iter().filter(|command| !command.starts_with("veritar verify")).count()
}

#[test]
fn every_command_for_the_failing_corpus_works() {
    let mut rescued = 0;
    for entry in std::fs::read_dir(root().join("corpus/bad")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_str().unwrap();
        if name.ends_with(".expect") {
            continue;
        }
        let passphrase = root().join("corpus/passphrase");
        let shell = Shell::new(&format!(
            "d=./{AWKWARD_DIRECTORY}; mkdir \"$d\"; install -m 600 {path:?} {passphrase:?} \"$d\""
        ));
        let verify =
            format!("d={AWKWARD_DIRECTORY}; veritar verify --passphrase-file=\"$d/passphrase\" -- \"$d/{name}\"");
        let rescue_commands = paste_all(&shell, name, &output_of(&shell, &verify).1);
        assert!(rescue_commands <= 1, "{name}");
        rescued += rescue_commands;
    }
    assert!(rescued > 50, "{rescued}");
}

fn with_truncated_archive() -> Shell {
    Shell::new(
        "mkdir site; echo 'port: 1' > site/app.yml; seq 90000 > site/data; tar --sort=name -czf whole.tgz site
         head -c 50000 whole.tgz > 'cut (1).tgz'",
    )
}

#[test]
fn json_and_audits_have_the_command() {
    let shell = with_truncated_archive();
    shell.ok("mkdir b; cp cut* b");
    let verify = "veritar verify --allow-unknown b --format json";
    let audit = "veritar audit b --results results --format json";
    // The second audit uses the stored result.
    for command in [verify, audit, audit] {
        let (_, report) = output_of(&shell, &format!("rm -rf restored*; {command} 2>/dev/null"));
        let report: serde_json::Value = serde_json::from_str(&report).unwrap();
        let findings = report["archives"][0]["findings"].as_array().unwrap();
        let help: String = findings.iter().map(|finding| format!("{}\n", finding["help"].as_str().unwrap())).collect();
        assert_eq!(help.matches("--salvage").count(), 1, "{help}");
        assert_eq!(paste_all(&shell, "cut", &help), 1, "{help}");
        shell.ok("cmp site/app.yml restored*/site/app.yml");
    }
}

#[test]
fn an_inner_archive_is_rescued_through_a_pipe() {
    let shell = with_truncated_archive();
    shell.ok("tar -cf outer.tar cut*");
    for command in ["verify outer.tar --inside 'cut (1).tgz'", "extract outer.tar 'cut (1).tgz!site/app.yml' --to out"]
    {
        let (_, output) = output_of(&shell, &format!("rm -rf restored*; veritar {command}"));
        assert_eq!(paste_all(&shell, "outer", &output), 1, "{output}");
        shell.ok("cmp site/app.yml restored*/site/app.yml");
    }
}

#[test]
fn the_advice_says_what_it_cannot_repeat() {
    let corpus = root().join("corpus");
    let shell =
        Shell::new(&format!("cp {corpus:?}/bad/gpg-truncated.tar.gpg cut; cp {corpus:?}/passphrase opensesame"));
    for subcommand in ["verify --allow-unknown", "extract --to out"] {
        let command = format!("cat cut | veritar {subcommand} - --passphrase-command 'cat opensesame'");
        let (_, output) = output_of(&shell, &command);
        assert!(output.contains("# pipe the archive into this command, and add your --passphrase-command"), "{output}");
        assert!(!output.contains("opensesame"), "{output}");
    }
}

#[test]
fn the_fix_of_a_site_is_never_rewritten() {
    let shell = with_truncated_archive();
    let rules = "schema = 1\nid = 'site'\n[[entry]]\npath = 'absent'\nfix = 'Run `check ARCHIVE now`.'\n";
    shell.write("site.toml", rules.as_bytes());
    let (_, output) = output_of(&shell, "veritar verify --rules site.toml whole.tgz");
    assert!(output.lines().any(|line| line.ends_with(" Run `check ARCHIVE now`.")), "{output}");
}

#[test]
fn only_swarm_gets_the_advice_for_swarm() {
    if !programs(&["openssl"]) {
        return;
    }
    let shell = Shell::new(
        "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=web -keyout key -out web.crt
         tar -cf web.tar web.crt",
    );
    shell.write("web.toml", b"schema = 1\nid = 'web'\n[[entry]]\npath = 'web.crt'\nprobe = 'certificate'\n");
    let (_, web) = output_of(&shell, "veritar verify --rules web.toml web.tar --at 2200-01-01");
    assert!(web.contains("certificate/expired") && !web.contains("swarm"), "{web}");

    let swarm = root().join("corpus/good/swarm.tgz");
    let (_, swarm) = output_of(&shell, &format!("veritar verify {swarm:?} --at 2200-01-01"));
    assert!(swarm.contains("docker swarm ca --rotate"), "{swarm}");
}

#[test]
fn a_rescue_knows_the_digest_that_has_revealed_the_damage() {
    for command in [
        "verify b/sub/p.tar --rules none --checksums usb/SUMS",
        "verify b/sub/p.tar --rules none --checksums <(cat usb/SUMS)",
        "verify b/sub/p.tar --rules none --digest sha256:$(cut -c -64 usb/SUMS)",
        "verify b --rules none",
        "audit b",
    ] {
        let shell = Shell::new(
            "mkdir -p b/sub usb d; seq 100000 > d/a; tar -cf b/sub/p.tar d; sha256sum b/sub/p.tar > usb/SUMS
             (cd b; sha256sum sub/p.tar > SHA256SUMS); printf X | dd of=b/sub/p.tar bs=1 seek=9000 conv=notrunc",
        );
        let (_, output) = output_of(&shell, &format!("veritar {command}"));
        let rescues = printed_commands(&output);
        assert!(!rescues.is_empty(), "{output}");
        for rescue in rescues {
            let rescue = rescue.replace("# add your --checksums", "--checksums usb/SUMS");
            let (exit, output) = output_of(&shell, &format!("rm -rf restored-p; {rescue}"));
            assert_eq!((exit, output.starts_with("SALVAGED")), (1, true), "{rescue}\n{output}");
        }
    }
}

#[test]
fn the_files_of_a_truncated_member_are_rescued() {
    let shell = Shell::new(
        "mkdir d o; seq 999 > d/a; seq 99999 > d/b; tar -czf 'o/in ner.tar.gz' d/a d/b
         truncate -s 99999 o/*; tar -cf out.tar o",
    );
    let (_, output) = output_of(&shell, "veritar verify out.tar --rules none");
    assert_eq!(paste_all(&shell, "out.tar", &output), 1, "{output}");
    shell.ok("cmp d/a restored-in_ner/d/a");
}

#[test]
fn a_rejected_backup_is_rescued_with_its_passphrase() {
    let shell = Shell::new("mkdir d 'to ü'; seq 999 > d/a; echo a long and secret phrase > 'p w'; chmod 600 'p w'");
    for command in [
        "backup command --name site --to 'to ü' --passphrase-file 'p w' -- tar -c d gone",
        "verify 'to ü'/*.failed --rules none --passphrase-file 'p w'",
    ] {
        let (_, output) = output_of(&shell, &format!("veritar {command}"));
        assert_eq!(paste_all(&shell, "site", &output), 1, "{output}");
        shell.ok("cmp d/a restored-*/d/a; rm -r restored-*");
    }
}

#[test]
fn only_a_checksum_file_is_to_be_written_again() {
    let shell = Shell::new(
        "mkdir d b; seq 9999 > d/a; veritar backup command --name d --to b --unencrypted -q -- tar -c d
         tar -cf own.tar d; sha256sum own.tar > own.tar.sha256; touch -d yesterday own.tar.sha256 b/*.json
         for file in own.tar b/*[!n]; do printf X | dd of=$file bs=1 seek=2000 conv=notrunc; done",
    );
    for (path, is_advised) in [("own.tar", true), ("b", false)] {
        let (_, output) = output_of(&shell, &format!("veritar verify --rules none {path}"));
        assert!(output.contains("source/digest-mismatch"), "{output}");
        assert_eq!(output.contains("write it again"), is_advised, "{output}");
    }
}
