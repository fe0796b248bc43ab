//! Backups that OpenSSL or a zip program has encrypted. Their plain twins are the oracle.

use support::shell::Shell;
use support::{at, by_tier, programs};
use veritar::{Archive, KnownSecrets, Secret, Verdict, VerifyOptions, verify};

const VERIFY: &str = "veritar verify --allow-unknown --passphrase-file pw";
const LIST: &str = "veritar list --hash sha256 --format sha256sum";
const ENC: &str = "openssl enc -pass file:pw 2>/dev/null";

fn site() -> Option<Shell> {
    let setup = "umask 077; echo right > pw; echo wrong > other; mkdir b site
        seq 60000 > site/orders; echo 1 > site/key; : > site/empty
        head -c 70000 /dev/zero | openssl enc -aes-128-ctr -K 01 -iv 02 > site/photo 2>/dev/null
        tar -cf a.tar site; gzip -k a.tar";
    programs(&["openssl", "zip"]).then(|| Shell::new(setup))
}

#[test]
fn openssl_is_read_with_all_usual_options() {
    let Some(shell) = site() else { return };
    let expected = shell.ok(&format!("{LIST} a.tar"));
    let derivations =
        ["-md md5", "-md sha1", "", "-pbkdf2", "-pbkdf2 -md sha512", "-iter 100000", "-iter 100000 -md sha512"];
    let mut all = Vec::new();
    for derivation in derivations {
        for bits in [128, 192, 256] {
            let forms = ["< a.tar", "< a.tar.gz", "-a < a.tar", "-a -A < a.tar.gz"];
            all.extend(forms.map(|form| format!("-aes-{bits}-cbc {derivation} {form}")));
        }
    }
    for options in all.iter().step_by(by_tier(7, 1)) {
        let script = format!("{ENC} {options} > a.enc; {VERIFY} -q a.enc; cat a.enc | {LIST} - --passphrase-file pw");
        assert_eq!(shell.ok(&script), expected, "{options}");
    }
}

#[test]
fn other_options_must_be_stated_and_are_repeated_by_the_steps() {
    let Some(shell) = site() else { return };
    for options in
        ["-aes-256-ctr -pbkdf2", "-aes-128-ctr -md sha512", "-aes192 -md md5 -iter 7", "-aes256 -md sha384 -iter 9"]
    {
        shell.write("c.toml", format!("openssl-enc = '{options}'").as_bytes());
        shell.ok(&format!("rm -rf restored-a; {ENC} {options} < a.tar.gz > b/a.tgz.enc"));
        assert_eq!(shell.run(&format!("{VERIFY} b")).0, 3, "{options}");

        let report = shell.ok("veritar audit b --passphrase-file pw --config c.toml --format json");
        let report: serde_json::Value = serde_json::from_str(&report).unwrap();
        let command = report["series"][0]["steps"][0]["command"].as_str().unwrap();
        shell.ok(&format!("{command}; diff -r site restored-a/site"));
    }
    let (exit, _, errors) = shell.run(&format!("{VERIFY} b --openssl-enc '-k hunter2'"));
    assert_eq!((exit, errors.contains("hunter2")), (2, false));
}

#[test]
fn damage_is_only_claimed_with_the_right_passphrase() {
    let Some(shell) = site() else { return };
    for (form, damage, code) in [
        ("< a.tar", "truncate -s -5 a.enc", "openssl/truncated"),
        ("< a.tar", "truncate -s -16 a.enc", "openssl/damaged"),
        ("< a.tar.gz", "truncate -s 48 a.enc", "gzip/truncated"),
        ("< a.tar", "dd if=/dev/zero of=a.enc seek=2 count=20 conv=notrunc status=none", "openssl/damaged"),
        ("-a < a.tar", "echo finished >> a.enc", "openssl/damaged"),
        ("< site/empty", ":", "source/empty"),
    ] {
        let (exit, out, _) = shell.run(&format!("{ENC} -aes256 {form} > a.enc; {damage}; {VERIFY} a.enc -v"));
        assert_eq!((exit, out.contains(code)), (1, true), "{damage}: {out}");
        assert_eq!(shell.run("veritar verify a.enc --passphrase-file other").0, 3, "{damage}");
    }
}

#[test]
fn a_data_key_opens_the_backup_of_mosk() {
    let Some(shell) = site() else { return };
    let encrypt = "openssl enc -aes-256-cbc -pbkdf2 -pass file:key < ucp.tar > b/ucp.tar.encrypted";
    shell.ok(&format!(
        r"cat {} > ucp.tar; printf 'k\377\r\0rest\nmore' > key; {encrypt}; {ENC} -aes256 -pbkdf2 < key > b/ucp.tar.dek",
        at("good/ucp-mke-3.4.5.tar")
    ));
    let report = shell.ok("for paths in b b/*.encrypted 'b/*'; do veritar verify $paths --passphrase-file pw; done");
    assert!(report.contains("tampering"), "{report}");
    shell.ok("veritar cat b/ucp.tar.encrypted --passphrase-file pw | cmp - ucp.tar");

    shell.ok(&format!("mkdir x; tar -xf ucp.tar -C x; tar -cf ucp.tar -C x --exclude key.pem .; {encrypt}"));
    shell.fails("veritar verify b --passphrase-file pw >&2", 1, &["rule/missing", "key.pem"]);
    assert!(shell.run(": > b/ucp.tar.dek; veritar verify b --passphrase-file pw").1.contains("has no key"));
    assert_eq!(shell.run("rm b/*.dek; veritar verify b --passphrase-file pw").0, 3);
}

#[test]
fn decrypted_keys_are_not_quoted() {
    let Some(shell) = site() else { return };
    shell
        .ok(&format!("echo hunter2hunter2hunter2hunter2hunter2 | {ENC} -aes256 | tee b/a.dek b/env.enc > b/a.tar.enc"));
    shell.ok("tar -cf outer.tar b");
    let (_, out, errors) = shell.run(&format!("{VERIFY} b/* outer.tar --format json"));
    assert!(out.contains("may be a key") && !(out + &errors).contains("hunter2"));

    // A key can look like any text, and is no failed backup.
    shell.fails(&format!("echo 'Error: denied' | {ENC} -aes256 > b.tar.dek; {VERIFY} b.tar.dek"), 3, &[]);
}

#[test]
fn zip_passwords_of_all_programs_are_read() {
    let Some(shell) = site() else { return };
    let mut commands = Vec::from(
        ["a.zip site", "-0 a.zip site", "-Z bzip2 a.zip site", "-fz a.zip site", "- site | cat > a.zip"]
            .map(|rest| format!("zip -qr -P right {rest}")),
    );
    commands.push("zip -q0 a.zip site/orders; zip -qr -P right a.zip site -x site/orders".to_owned());
    if programs(&["7zz", "bsdtar"]) {
        for method in ["ZipCrypto", "AES128 -mm=Copy", "AES192 -mm=Deflate64", "AES256"] {
            commands.push(format!("7zz a -pright -mem={method} a.zip site"));
        }
        for method in ["zipcrypt", "aes128,compression=store", "aes256"] {
            commands.push(format!("bsdtar -acf a.zip --passphrase right --options encryption={method} site"));
        }
    }
    let expected = shell.ok("sha256sum site/* | sort");
    for command in commands {
        shell.ok(&format!("rm -rf a.zip back; {command}; tar -cf outer.tar a.zip; {VERIFY} a.zip outer.tar"));
        shell
            .ok("veritar extract a.zip --to back --passphrase-file other --passphrase-file pw; diff -r site back/site");
        assert_eq!(shell.ok(&format!("cat a.zip | {LIST} - --passphrase-file pw | sort")), expected, "{command}");

        let mut zip = shell.read("a.zip");
        let position = zip.len() - 9000;
        zip[position] ^= 1;
        shell.write("a.zip", &zip);
        shell.ok("tar -cf outer.tar a.zip");
        assert_eq!(["a.zip", "outer.tar"].map(|file| shell.run(&format!("{VERIFY} {file}")).0), [1, 1], "{command}");
    }
}

#[test]
fn wrong_passwords_neither_pass_nor_cause_damage() {
    let Some(shell) = site() else { return };
    shell.ok(&format!(
        "seq 300 > site/orders; truncate -s 99 site/photo; zip -qr -P right a.zip site; {ENC} -aes256 < a.tar > a.enc"
    ));
    let options = VerifyOptions {
        rules: Vec::from_iter(veritar_rule::find_built_in(veritar_rule::ARCHIVE_ONLY).cloned()),
        selection: veritar::RuleSelection::AutoOrLast,
        ..VerifyOptions::default()
    };
    // One in 256 wrong passwords passes the first check of either format. For `a.enc`, each takes half a second.
    for (name, count) in [("a.zip", by_tier(400, 2000)), ("a.enc", by_tier(1, 500))] {
        let bytes = shell.read(name);
        let verdict = |passphrases: &[&str]| {
            let passphrases = passphrases.iter().map(|text| Secret::new(text.as_bytes().to_vec())).collect();
            let archive = Archive::from_source(name, Box::new(veritar_io::MemorySource::new(bytes.clone())));
            verify(archive, &options, &mut KnownSecrets { passphrases, ..KnownSecrets::default() }).unwrap().verdict
        };
        for wrong in (0..count).map(|number: u32| number.to_string()) {
            assert_eq!([verdict(&[&wrong]), verdict(&[&wrong, "right"])], [Verdict::Inconclusive, Verdict::Pass]);
        }
    }
}

#[test]
fn foreign_members_stay_unchecked_without_hiding_later_damage() {
    let Some(shell) = site() else { return };
    shell.ok(
        "openssl enc -aes256 -pbkdf2 -pass file:other < site/key | tee b/{1..200}.enc > /dev/null; tar -cf outer.tar b",
    );
    shell.ok(&format!(
        "{ENC} -aes256 < a.tar.gz > own.tgz.enc; truncate -s 999 own.tgz.enc; tar -rf outer.tar own.tgz.enc"
    ));
    let (exit, report, _) = shell.run(&format!("{VERIFY} outer.tar --format json"));
    assert_eq!(
        (exit, report.contains("limit/reached"), report.contains("were not tried")),
        (1, false, true),
        "{report}"
    );
}

#[test]
fn an_unopened_backup_is_audited_by_its_size_and_results_hide_names() {
    let Some(shell) = site() else { return };
    for pack in [format!("tar -cz $1 | {ENC} -aes256 > $2.tgz.enc"), "zip -qr -P right $2.zip $1".to_owned()] {
        let night = format!("night() {{ {pack}; }}; night");
        shell.ok(&format!(
            "rm -rf b/* r; seq 9 > site/payroll.key; for day in 1 2 3; do {night} site b/shop-2030-01-0$day; done"
        ));
        let audit = "veritar audit b --at 2030-01-04T12:00:00Z";
        shell.ok(&format!(
            "{audit} --results r --passphrase-file pw; veritar find orders b --results r --passphrase-file pw"
        ));
        assert_eq!(shell.run("grep -r payroll r").0, 1);
        assert_eq!(shell.run(audit).0, 3);
        assert_eq!(shell.run(&format!("{night} site/key b/shop-2030-01-04; {audit}")).0, 1);
    }
}

#[test]
fn retention_keeps_the_last_archive_of_an_earlier_password() {
    let Some(shell) = site() else { return };
    for producer in ["openssl enc -aes256 -pbkdf2 -pass file:other -in a.tar", "zip -qr -P $(cat other) - site"] {
        shell.ok("rm -rf b; mkdir b");
        let backup = format!(
            "veritar backup command --name shop --to b --level full --keep-last 1 --passphrase-file pw --passphrase-file other -- {producer}"
        );
        let kept = ["old", "old", "new", "new"].map(|password| {
            shell.ok(&format!("echo {password} > other; sleep 1; {backup}"));
            shell.ok("ls b/*.gpg").lines().count()
        });
        assert_eq!(kept, [1, 1, 2, 2], "{producer}");
    }
}

#[test]
fn a_truncated_archive_is_salvaged_but_never_rewritten_without_its_encryption() {
    let Some(shell) = site() else { return };
    for pack in [
        format!("tar -cz site/orders site/photo | {ENC} -aes256"),
        "zip -q -P right - site/orders site/photo".to_owned(),
    ] {
        shell.ok(&format!("rm -rf back; {pack} > cut; truncate -s -9001 cut"));
        shell.run("veritar extract cut --salvage --to back --passphrase-file pw");
        shell.ok("cmp site/orders back/site/orders");
        assert_eq!(shell.run("veritar repair cut --to new --passphrase-file pw").0, 1);
        shell.ok("test ! -e new");
    }
}
