//! Crosses content, suffixes, layers and places.

use support::shell::Shell;
use support::{by_tier, programs};

use super::LOCKS;

/// The suffix of some content, the command that writes it, and whether it is what a failed dump leaves.
const CONTENTS: [(&str, &str, bool); 8] = [
    (".ldif", "seq -f 'dn: uid=u%g,dc=example' 3000", false),
    (".sql", "echo 'mysqldump: Got error: 1045: Access denied for user'", true),
    (".img", "head -c 1024 /dev/zero; seq 9000", false),
    ("", "printf 'DB_HOST=db\\nDB_USER=shop\\nDB_NAME=shop\\nMAIL_FROM=shop@example.org\\n'", false),
    (".csv", "seq -f '%g,pencil,3' 3000", false),
    (".tar", "tar -c site", false),
    (".bundle", "seq 9000 | tr 1-5 '\\1-\\5'", false),
    (".dump", "true", true),
];

/// The filter, and its usual suffixes. The first one is the control without encryption.
const LAYERS: [(&str, &str); 4] =
    [("gzip", ".gz"), ("gzip | lock", ".gz.enc"), ("seal", ".gpg"), ("gzip | seal", ".gz.gpg")];

const PLACES: [(&str, &str); 4] = [
    ("named", "verify --allow-unknown b/data*"),
    ("found", "verify --allow-unknown b"),
    ("stated", "audit b --config tables.toml"),
    ("member", "verify --allow-unknown - --severity rule/not-encrypted=info < <(tar -c b)"),
];

fn beside_a_backup() -> Shell {
    Shell::new(
        "mkdir site b; seq 5000 > site/data; tar -czf b/site.tar.gz site
        printf '[series.data]\\nfiles = \"data*\"\\n' > tables.toml",
    )
}

/// Returns the exit code for each place, and whether the quiet run names the file.
fn results(shell: &Shell) -> [(i32, bool); 4] {
    PLACES.map(|(_, command)| {
        let (exit, output, _) = shell.run(&format!("veritar {command} --passphrase-file key -q 2>&1"));
        (exit, output.contains("data"))
    })
}

#[test]
fn truncation_is_never_silent_and_encryption_changes_no_verdict() {
    if !programs(&["gpg", "openssl"]) {
        return;
    }
    let shell = beside_a_backup();
    let mut faults = Vec::new();
    for (suffix, content, has_failed) in CONTENTS {
        for has_layer_suffix in [true, false] {
            let mut control = None;
            for (filter, layer_suffix) in &LAYERS[..by_tier(3, 4)] {
                let name = format!("data{suffix}{}", if has_layer_suffix { layer_suffix } else { "" });
                shell.ok(&format!("{LOCKS} rm -f b/data*; ({content}) | {filter} > b/{name}"));
                let exits = results(&shell).map(|(exit, _)| exit);
                let are_others_right = exits[1..3].iter().all(|exit| *exit == i32::from(has_failed));
                if exits != *control.get_or_insert(exits) || !are_others_right {
                    faults.push(format!("{name} by {filter}: {exits:?}, without encryption {control:?}"));
                }

                shell.ok(&format!("truncate -s -9 b/{name}"));
                for ((place, _), (exit, is_named)) in PLACES.iter().zip(results(&shell)) {
                    let may_be_piece = *place == "member" && !has_layer_suffix;
                    if !is_named || (exit == 0 && !may_be_piece) {
                        faults.push(format!("{name} by {filter}, truncated and {place}: {exit}"));
                    }
                }
            }
        }
    }
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn other_files_are_read_once_and_logs_never() {
    let shell = beside_a_backup();
    shell.ok("seq -f 'dn: uid=u%g' 9000 | gzip > b/people.ldif.gz; head -c 999 b/people.ldif.gz | tee b/syslog.2.gz > b/a.log.1.gz");
    let audit = "VERITAR_LOG=debug veritar audit b --results r 2>&1 | sed -n 's/.* \\(.*\\): verifying$/\\1/p' | sort";
    assert_eq!(shell.ok(audit), "b/people.ldif.gz\nb/site.tar.gz\n");
    assert_eq!(shell.ok(audit), "");
    assert_eq!(shell.ok("mv b/people.ldif.gz .; veritar audit b --results r -q 2>&1"), "");

    shell.ok("mkdir alone plain; mv people.ldif.gz alone; zcat alone/* > plain/people.ldif");
    for command in ["verify", "audit"] {
        let exit = |directory| shell.run(&format!("veritar {command} {directory}")).0;
        assert!(exit("alone") == exit("plain") && exit("alone") != 0, "{command}");
    }
}

#[test]
fn only_the_newest_file_decides_about_an_unread_series() {
    let shell = beside_a_backup();
    let night = |ago| format!("b/data-$(date -d '{ago} days ago' +%F).ldif.gz");
    for ago in 0..3 {
        shell.ok(&format!("seq -f 'dn: uid=u%g' 9000 | gzip > {}", night(ago)));
    }
    let audit = "veritar audit b --config tables.toml";
    shell.fails(&format!("truncate -s -9 {}; {audit} >&2", night(1)), 0, &["does not pass"]);
    shell.fails(&format!("echo 'slapcat: cannot open' | gzip > {}; {audit} >&2", night(0)), 1, &["slapcat"]);
}

#[test]
fn encrypted_settings_stop_no_command_but_cannot_replace_a_backup() {
    if !programs(&["openssl"]) {
        return;
    }
    let shell = beside_a_backup();
    shell.ok(&format!("{LOCKS} seq -f 'set port %g' 900 | tee settings | lock > b/env.enc"));
    for command in ["list b", "find data b", "rehearse b --work-dir .", "extract b/env.enc --to out"] {
        shell.ok(&format!("veritar {command} --passphrase-file key"));
    }
    shell.ok("cmp out/* settings; cp b/env.enc b/shop-2026-01-02.enc");
    shell.ok(&format!("{LOCKS} tar -cz site | lock > b/shop-2026-01-01.enc"));
    for command in ["verify --allow-unknown b", "audit b --max-age 9999d", "rehearse b --work-dir ."] {
        assert_ne!(shell.run(&format!("veritar {command} --passphrase-file key")).0, 0, "{command}");
    }
}

#[test]
fn a_dump_in_an_unsupported_format_is_not_counted_as_checked() {
    let shell = beside_a_backup();
    shell.ok(
        r"(printf '\x6d\xe2\x99\x81\x66\0\0\0'; seq 999) > a.archive; gzip -k a.archive; cp a.archive.gz b.archive",
    );
    let report = shell.lines("tar -c site ?.archive* | veritar verify --allow-unknown - --format jsonl");
    assert_eq!(report[0]["content_checks"]["not_checked"], 3);
}

#[test]
fn the_whole_passphrase_file_is_tried_after_its_first_line() {
    if !programs(&["openssl"]) {
        return;
    }
    let shell = beside_a_backup();
    for (passphrase, exit) in [(r"one\ntwo\n", 0), (r"one\ntwo", 0), ("one", 0), ("two", 3)] {
        let script = format!(
            "printf 'one\\ntwo\\n' > key; P=$'{passphrase}' openssl enc -aes-256-cbc -pass env:P < b/site.tar.gz > a.enc
            veritar list a.enc --passphrase-file key"
        );
        assert_eq!(shell.run(&script).0, exit, "{passphrase}");
    }
}

#[test]
fn refusals_fail_and_logs_and_settings_pass() {
    let shell = beside_a_backup();
    for (name, content, exit) in [
        ("db-2027-01-02.gz", "<html><body>502 Bad Gateway</body></html>", 1),
        ("db-2027-01-02.json.gz", r#"{"message":"401 Unauthorized"}"#, 1),
        ("db-2027-01-02.ldif.gz", "Zugriff verweigert", 1),
        ("report-2027-01-02.html.gz", "<html><body>All is well</body></html>", 0),
        ("php.ini.gz", "error_reporting = E_ALL", 0),
        ("mail.err.2.gz", "", 0),
        ("secure-20261201.gz", "", 0),
        ("job.err.1.gz", "rsync error: timeout", 0),
    ] {
        let script = format!("printf '{content}' | gzip > b/{name}; veritar verify --allow-unknown b");
        assert_eq!(shell.run(&script).0.min(1), exit, "{name}");
        shell.ok(&format!("rm b/{name}"));
    }
}
