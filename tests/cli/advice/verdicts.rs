//! A verdict says no more than the evidence supports.

use support::shell::Shell;
use support::{passphrase, programs, root};
use veritar_testkit::encrypt;

#[test]
fn an_encrypted_key_is_unknown_content() {
    let shell = Shell::new(":");
    let key = std::fs::read(root().join("corpus/bad/secret-key.tar.asc")).unwrap();
    let cases: [(&str, &[u8], i32); 5] = [
        ("key.asc.gpg", &key, 3),
        ("identity.gpg", b"# created: 2026-01-01\nAGE-SECRET-KEY-1QQQQ\n", 3),
        ("backup.tar.gpg", &key, 1),
        ("nothing.gpg", b"", 1),
        ("message.gpg", b"bash: gpg: command not found\n", 1),
    ];
    for (name, content, exit) in cases {
        shell.write(name, &encrypt(content));
        shell.fails(&format!("veritar verify --allow-unknown {name} --passphrase-file {}", passphrase()), exit, &[]);
    }
}

#[test]
fn a_later_format_of_pg_dump_is_inconclusive() {
    let shell = Shell::new(":");
    let mut dump = std::fs::read(root().join("corpus/kept/shop.pgdump")).unwrap();
    // The magic number and the major version come before the minor one.
    dump["PGDMP".len() + 1] = 17;
    shell.write("shop.pgdump", &dump);
    shell.fails("veritar verify shop.pgdump >&2", 3, &["postgres/later-format"]);
}

#[test]
fn a_failed_checksum_is_blamed_on_the_only_file() {
    let shell = Shell::new(
        "seq 3000 > one; cp one two; tar -cf 1.tar one; tar -cf 2.tar one two
         for n in 1 2; do { sed s/1500/7777/ $n.tar | gzip | head -c -8; gzip < $n.tar | tail -c 8; } > $n.tgz; done",
    );
    let conditions = |archive: &str| shell.run(&format!("veritar list --salvage {archive} --format jsonl")).1;
    assert!(conditions("1.tgz").contains(r#""condition":"damaged""#), "{}", conditions("1.tgz"));
    assert_eq!(conditions("2.tgz").matches(r#""condition":"unproved""#).count(), 2);
}

#[test]
fn a_chain_of_duplicity_with_two_passphrases_warns() {
    if !programs(&["duplicity", "gpg"]) {
        return;
    }
    let back_up = |passphrase: &str, age: u32| {
        format!(
            "echo {passphrase} | tee {passphrase} > site/{passphrase}; chmod 600 {passphrase}
             PASSPHRASE={passphrase} duplicity -v0 --current-time $(($(date +%s) - {age})) \
               --gpg-options=--s2k-count=65536 site file://store; gpgconf --kill gpg-agent"
        )
    };
    let shell = Shell::new(&format!("mkdir site; {}", back_up("first", 7200)));
    let audit = "veritar audit store --results results --passphrase-file first --passphrase-file second";
    assert!(!shell.ok(&format!("echo second > second; {audit}")).contains("passphrases"));
    shell.ok(&back_up("second", 60));
    assert!(shell.run(audit).1.contains("openpgp/several-passphrases"));
}
