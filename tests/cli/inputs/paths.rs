//! Every file that a user can name has a limit, and every path can begin with `~/`.

use support::program;
use support::shell::Shell;

use super::{all_options, value_name};

const VERIFY: &str = "verify b/a.tgz";
const FILES: &str = "backup files site --to b";
const API: &str = "backup ucp-api --url https://127.0.0.1:9 --to b --passphrase-file secret --host-path /x";
const DTR: &str = "backup dtr --to b --unencrypted --ucp-url https://127.0.0.1:9 --ucp-username a --docker false";

/// Each option that reads a file, with a command that takes it, and the other options that it needs.
const READ_FILES: [(&str, &str, &str); 22] = [
    ("ca", API, "--token-file secret --collect site"),
    ("certificate", VERIFY, ""),
    ("checksums", VERIFY, ""),
    ("config", VERIFY, ""),
    ("digest", "find '*' b", ""),
    ("history", "rehearse b", ""),
    ("listing", "list --salvage b/a.tgz", ""),
    ("passphrase-file", VERIFY, ""),
    ("pin-ucp-ca", DTR, "--ucp-password-file secret"),
    ("ping-file", FILES, "--unencrypted"),
    ("plan", "backup all", ""),
    ("previous", VERIFY, ""),
    ("recipient", FILES, ""),
    ("rehearsals", "audit b", ""),
    ("rules", VERIFY, ""),
    ("secret-key", VERIFY, ""),
    ("sign-key", VERIFY, "--report intoto=statement"),
    ("stdin-file", "backup command --to b --unencrypted --name x --run true", ""),
    ("token-file", API, "--ca \"$CA\" --collect site"),
    ("ucp-ca", DTR, "--ucp-password-file secret"),
    ("ucp-password-file", DTR, "--ucp-insecure-tls"),
    ("unlock-key-file", VERIFY, ""),
];

/// The options with a path that veritar writes to, or that is a directory or an archive.
const OTHER_PATHS: [(&str, &str, &str); 11] = [
    ("collect", API, "--token-file secret --ca \"$CA\""),
    ("directory", "backup swarm --to b --unencrypted --docker false", ""),
    ("from", "rules init", ""),
    ("path", "backup command --to b --unencrypted --name x --run true", ""),
    ("require-mount", FILES, "--unencrypted"),
    ("results", "audit b", ""),
    ("rules-path", VERIFY, ""),
    ("to", "extract b/a.tgz", ""),
    ("to", "repair b/a.tgz", ""),
    ("via-directory", "backup ucp --to b --passphrase-file secret --docker false", ""),
    ("work-dir", "rehearse b", ""),
];

/// These paths are in an archive or on another machine.
const FOREIGN_PATHS: [&str; 2] = ["prefix", "host-path"];

fn shell() -> Option<Shell> {
    let setup = "umask 077; mkdir site b; seq 999 > site/file; tar -czf b/a.tgz site; echo twelve-letters > secret
        openssl req -x509 -newkey ed25519 -nodes -subj /CN=ucp -keyout key.pem -out ca.pem";
    (program("openssl") && program("time")).then(|| Shell::new(setup))
}

#[test]
fn every_option_with_a_path_has_a_row() {
    for (words, _, option) in all_options() {
        let name = option.get_long().unwrap();
        let is_path =
            ["FILE", "DIRECTORY", "PATH"].iter().any(|word| value_name(&option).split('|').any(|own| own == *word));
        let has_row = READ_FILES.iter().chain(&OTHER_PATHS).any(|(known, ..)| *known == name);
        assert!(!is_path || has_row || FOREIGN_PATHS.contains(&name), "{words:?} --{name} needs a row");
    }
}

#[test]
fn an_endless_file_is_refused_in_little_memory() {
    let Some(shell) = shell() else { return };
    for (option, command, others) in READ_FILES {
        let line = format!("CA=ca.pem; command time -f %M -o peak veritar {command} {others} --{option} /dev/zero");
        let (exit, out, errors) = shell.run(&line);
        assert!(exit == 2 && format!("{out}{errors}").contains("/dev/zero"), "{line}: {exit} {out}{errors}");
        let peak_kib: u64 = shell.ok("tail -1 peak").trim().parse().unwrap();
        assert!(peak_kib < 128 << 10, "{line}: {peak_kib} KiB");
    }
}

#[test]
fn every_path_is_expanded_in_the_same_way() {
    let Some(shell) = shell() else { return };
    // veritar only notices the literal directory if it has expanded the path.
    shell.ok("mkdir -p './~/stale'");
    for (option, command, others) in READ_FILES.iter().chain(&OTHER_PATHS) {
        shell.fails(&format!("CA=ca.pem; veritar {command} {others} --{option} '~/stale'"), 2, &["mv -T"]);
    }

    shell.write("site/settings.toml", b"results = '~/results'\npassphrase-file = '~/secret'");
    shell.write(
        "site/plan.toml",
        b"[[files]]\npath = '~/site'\nexclude = ['~/site/file']\nto = '~/b'\nunencrypted = true\ncompress = 'none'",
    );
    shell.ok("cd site; veritar audit ../b/a.tgz --config settings.toml; veritar backup all --plan plan.toml");
    shell.ok("test -d results; test ! -e 'site/~'");
    let members = shell.ok("tar -tf b/site-*.tar");
    assert!(members.contains("site/plan.toml") && !members.contains("site/file"), "{members}");
}
