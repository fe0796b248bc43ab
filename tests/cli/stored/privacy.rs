//! The list of an archive can only be read by those who can open that archive.

use support::programs;
use support::shell::Shell;

use super::{answers, ask};

const SITE: &str =
    "umask 077; mkdir b site; echo plan > site/merger.txt; echo first-secret > one; echo other-secret > two";

/// The weak key derivation keeps the tests quick.
const GPG: &str = "gpg --batch --quiet --pinentry-mode loopback --s2k-count 65536";

/// Returns the names of the archives in which a search finds the member, and the number of stored answers.
fn found_with(shell: &Shell, secrets: &str) -> (Vec<String>, usize) {
    let (_, out, errors) = shell.run(&format!("veritar find merger.txt b --results r {secrets}"));
    (out.lines().filter_map(|line| Some(line.rsplit_once(" b/")?.1.to_owned())).collect(), answers(&errors))
}

#[test]
fn each_passphrase_opens_only_the_lists_of_its_archives() {
    if !programs(&["gpg"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "{SITE}; for name in one two; do tar -c site | {GPG} --passphrase-file $name -c > b/$name.tar.gpg; done
        gpgconf --kill gpg-agent; umask 022
        veritar audit b --results r -q --passphrase-file one --passphrase-file two"
    ));
    assert_eq!(shell.ok("stat -c %a r/.catalog/* | uniq"), "600\n");
    for list in shell.ok("ls r/.catalog/*.{members,overview}").lines() {
        let bytes = shell.read(list);
        let body = bytes.splitn(2, |byte| *byte == b'\n').nth(1).unwrap();
        assert!(body.starts_with(b"age-encryption.org/v1\n"), "{list}");
    }

    assert_eq!(found_with(&shell, ""), (vec![], 0));
    assert_eq!(found_with(&shell, "--passphrase-file two"), (vec!["two.tar.gpg".to_owned()], 1));
    assert_eq!(ask(&shell, "find merger.txt b --passphrase-file two --passphrase-command 'cat one'"), 2);
    assert!(!shell.run("veritar show b --results r --format json").1.contains("merger"));
    assert_eq!(ask(&shell, "find merger.txt b/one.tar.gpg --passphrase-command false"), 0);

    // Without its key, a list is written again.
    shell.ok("truncate -s 100 r/.catalog/*.age");
    assert_eq!([0, 1].map(|_| ask(&shell, "list b/one.tar.gpg --passphrase-file one")), [0, 1]);
}

#[test]
fn a_list_needs_every_secret_that_its_archive_needs() {
    if !programs(&["gpg", "age"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "{SITE}; mkdir .gnupg; echo s2k-count 65536 > .gnupg/gpg-agent.conf
        {GPG} --passphrase-file one --quick-generate-key test future-default
        {GPG} --passphrase-file one --export-secret-keys > locked.key
        tar -c site | {GPG} -e -r test > b/locked.tar.gpg
        age-keygen -o age.key; age-keygen -o unused.key
        tar -c site | {GPG} --passphrase-file two -c | age -e -i age.key > b/twice.tar.gpg.age
        gpgconf --kill gpg-agent"
    ));
    let keys = "--secret-key unused.key --secret-key locked.key --secret-key age.key";
    let passphrases = "--passphrase-file one --passphrase-file two";
    assert_eq!(found_with(&shell, &format!("{keys} {passphrases}")).0.len(), 2);

    assert_eq!(found_with(&shell, keys), (vec![], 0));
    assert_eq!(found_with(&shell, &format!("--secret-key unused.key {passphrases}")), (vec![], 0));
    for (secrets, archive) in [
        ("--secret-key locked.key --passphrase-file one", "locked.tar.gpg"),
        ("--secret-key age.key --passphrase-file two", "twice.tar.gpg.age"),
    ] {
        assert_eq!(found_with(&shell, secrets), (vec![archive.to_owned()], 1));
    }
}

#[test]
fn an_overview_does_not_reveal_an_encrypted_member() {
    if !programs(&["gpg", "sqlite3"]) {
        return;
    }
    let shell = Shell::new(&format!(
        "{SITE}; sqlite3 db 'create table salaries(x); insert into salaries values (1)'
        {GPG} --passphrase-file one -c < db > site/hr.db.gpg; gpgconf --kill gpg-agent; tar -cf b/site.tar site"
    ));
    assert!(shell.ok("veritar show b/site.tar --results r --passphrase-file one").contains("salaries"));
    assert_eq!(ask(&shell, "show b/site.tar --passphrase-file two"), 0);
}
