//! The debug log explains decisions, and has neither secrets nor the content of archives.

use support::http::StandIn;
use support::shell::Shell;

/// Every secret and every name inside an archive contains this word.
const MARK: &str = "hunter2";

const SITE: &str = r"mkdir -p b site/hunter2; seq 900 > site/hunter2/hunter2.txt
    (umask 077; echo example-hunter2 > pw)";

/// Runs a script with the most detailed log, and returns that log. Fails if it has the mark.
fn log_of(shell: &Shell, script: &str) -> String {
    let (code, _, errors) = shell.run(&format!("export VERITAR_LOG=trace RUST_LOG=trace; {script}"));
    assert_eq!(code, 0, "{errors}");
    assert!(!errors.contains(MARK), "{errors}");
    errors
}

#[track_caller]
fn assert_line(log: &str, words: &[&str]) {
    let mut lines = log.lines().filter(|line| line.contains("Z debug: "));
    assert!(lines.any(|line| words.iter().all(|word| line.contains(word))), "{words:?} in\n{log}");
}

#[test]
fn backups_and_audits_are_explained_without_their_secrets() {
    let shell = Shell::new(SITE);
    let monitor = StandIn::start(|_| (200, MARK.to_owned()));
    shell.ok(&format!("umask 077; echo {}/hunter2?token=hunter2 > ping", monitor.url));
    let backup = "PGPASSWORD=hunter2 veritar backup command -q --name site --to b --keep-last 1 --ping-file ping \
        --passphrase-command 'echo example-hunter2' --stdin-file pw \
        --notify 'true hunter2' --notify-on always -- tar -c --label=hunter2 site";
    log_of(&shell, backup);
    let first = shell.ok("cd b; printf %s *.gpg");
    let log = log_of(&shell, backup);
    let second = shell.ok("cd b; printf %s *.gpg");
    assert_line(&log, &["started `tar`"]);
    assert_line(&log, &[&monitor.url, "200"]);
    assert_line(&log, &[&first, "deleted", &second]);
    assert_line(&log, &[&second, "kept", "--keep-last"]);

    let audit = "veritar audit b --passphrase-file pw --results results";
    shell.ok("tar -czf b/wiki-$(date +%F).tgz site");
    let log = log_of(&shell, audit);
    assert_line(&log, &[&second, "series command/", "receipt"]);
    assert_line(&log, &["series wiki-*", "path"]);

    let log = log_of(&shell, &format!("touch b/wiki-*; {audit}"));
    assert_line(&log, &[&second, "stored result", "applies"]);
    assert_line(&log, &["b/wiki-", "read again"]);
}

#[test]
fn requests_and_retries_are_logged_without_credentials() {
    let shell = Shell::new("");
    let busy = StandIn::start(|_| (503, MARK.to_owned()));
    let variables = "AWS_ACCESS_KEY_ID=hunter2 AWS_SECRET_ACCESS_KEY=hunter2 AWS_SESSION_TOKEN=hunter2 AWS_REGION=a";
    let verify = "AWS_MAX_ATTEMPTS=2 veritar verify s3://bucket/a.tar";
    let log = log_of(&shell, &format!("! {variables} AWS_ENDPOINT_URL={} {verify}", busy.url));
    assert_eq!(log.matches("status 503").count(), busy.requests().len(), "{log}");
    assert_line(&log, &["/bucket/a.tar"]);
    assert_line(&log, &["retried"]);

    let empty = StandIn::start(|_| (404, String::new()));
    let log = log_of(&shell, &format!("! veritar verify '{}/a.tar?X-Amz-Signature=hunter2'", empty.url));
    assert!(empty.requests()[0].contains(MARK));
    assert_line(&log, &["status 404"]);
}

#[test]
fn rule_sets_are_only_logged_for_authentic_content() {
    let shell = Shell::new("");
    let mut archive = std::fs::read(support::at(support::ENCRYPTED_UCP)).unwrap();
    let verify = format!("veritar verify a.tar.gpg --passphrase-file {}", support::passphrase());
    shell.write("a.tar.gpg", &archive);
    assert_line(&log_of(&shell, &verify), &["rule set `ucp-"]);

    *archive.last_mut().unwrap() ^= 1;
    shell.write("a.tar.gpg", &archive);
    assert!(!log_of(&shell, &format!("! {verify}")).contains("ucp"));
}

#[test]
fn a_file_name_cannot_forge_a_line_and_the_log_is_off_by_default() {
    let shell = Shell::new(&format!(r"{SITE}; tar -czf b/$'a\nforged\e[31m.tgz' site"));
    let log = log_of(&shell, "veritar verify -q --allow-unknown b");
    assert_line(&log, &["forged"]);
    assert!(log.lines().all(|line| line.contains("Z debug: ") && !line.contains('\x1b')), "{log}");

    assert_eq!(shell.ok("veritar verify -q --allow-unknown b 2>&1"), "");
    assert!(shell.ok("VERITAR_LOG=1 veritar verify -q --allow-unknown b 2>&1").starts_with("warning: VERITAR_LOG"));
}
