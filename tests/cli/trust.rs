//! The options `--allow-unauthenticated` and `--certificate`.

use std::path::Path;

use sequoia_openpgp::packet::signature::SignatureBuilder;
use sequoia_openpgp::serialize::{Serialize as _, SerializeInto as _};
use sequoia_openpgp::types::SignatureType;
use sequoia_openpgp::{Cert, Packet};
use support::launch::run;
use support::signing::{cert, days_ago, generate, message, public, signing_key};
use support::{at, passphrase, scratch};
use veritar_testkit::tarball::Tarball;

#[test]
fn unauthenticated_archives_are_read_only_if_allowed() {
    let archive = at("bad/packet-9.tar.gz.pgp");
    let secret = passphrase();
    let with = |command: &str, more: &[&str]| run(&[&[command, &archive, "--passphrase-file", &secret], more].concat());
    let (code, out, _) = with("verify", &[]);
    assert_eq!(code, 3, "{out}");
    assert!(out.contains("openpgp/no-integrity") && out.contains("--allow-unauthenticated"), "{out}");
    let (code, out, _) = with("verify", &["--allow-unauthenticated"]);
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("warning[openpgp/no-integrity]"), "{out}");
    assert_eq!(with("verify", &["--allow-unauthenticated", "--fail-on", "warning"]).0, 1);
    let (code, names, _) = with("list", &["--format", "names"]);
    assert_eq!((code, names.as_str()), (3, ""));
    let (code, names, error) = with("list", &["--format", "names", "--allow-unauthenticated"]);
    assert_eq!(code, 0, "{error}");
    assert!(error.contains("openpgp/no-integrity"), "{error}");
    let member = names.lines().find(|name| !name.ends_with('/')).unwrap();
    let (code, content, error) = with("cat", &[member, "--allow-unauthenticated"]);
    assert_eq!(code, 0, "{error}");
    assert!(!content.is_empty());
    // A failed integrity check is an error all the same.
    let forged = at("bad/aead-first-chunk-flipped.tar.gz.pgp");
    assert_eq!(run(&["verify", &forged, "--passphrase-file", &secret, "--allow-unauthenticated"]).0, 1);
}

#[test]
fn signatures_are_verified_against_the_given_certificates() {
    let folder = scratch();
    let at = |name: &str, bytes: &[u8]| {
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        path.to_str().unwrap().to_owned()
    };
    let (alice, bob) = (generate(cert("Alice")), generate(cert("Bob")));
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let signed = at("backup.tar.pgp", &message(&tar, &alice, false, |signer| signer));
    let (alice_file, bob_file) = (at("alice.pgp", &public(&alice)), at("bob.pgp", &public(&bob)));
    let (code, out, _) =
        run(&["verify", "--verbose", &signed, "--certificate", &bob_file, "--certificate", &alice_file]);
    assert_eq!(code, 0, "{out}");
    assert!(out.contains("openpgp/signature-good") && out.contains(&alice.fingerprint().to_hex()), "{out}");
    let (code, out, _) = run(&["verify", &signed, "--certificate", &bob_file]);
    assert_eq!(code, 1, "{out}");
    assert!(out.contains("openpgp/signature-unknown") && out.contains("openpgp/unsigned"), "{out}");
    let mut changed = message(&tar, &alice, false, |signer| signer);
    let middle = changed.len() / 2;
    changed[middle] ^= 1;
    let changed = at("changed.tar.pgp", &changed);
    let (code, out, _) = run(&["verify", &changed, "--certificate", &alice_file]);
    assert_eq!(code, 1, "{out}");
    assert!(out.contains("openpgp/signature-bad"), "{out}");
    // A secret key contains the certificate.
    let secret_key = at("alice.key", &alice.as_tsk().to_vec().unwrap());
    assert!(run(&["verify", "--verbose", &signed, "--certificate", &secret_key]).1.contains("openpgp/signature-good"));
    // A plain archive and an encrypted message, both without a signature.
    let plain = at("plain.tar", &tar);
    let encrypted = support::at("good/ucp-mke-3.4.5.tar.gz.pgp");
    let secret = passphrase();
    for (archive, more) in [(&plain, vec![]), (&encrypted, vec!["--passphrase-file", secret.as_str()])] {
        let (code, out, _) = run(&[&["verify", archive, "--certificate", &alice_file], &more[..]].concat());
        assert_eq!(code, 1, "{out}");
        assert!(out.contains("openpgp/unsigned"), "{out}");
        assert_eq!(run(&[&["list", archive, "--certificate", &alice_file], &more[..]].concat()).0, 1);
        assert!(!run(&[&["verify", archive], &more[..]].concat()).1.contains("openpgp/unsigned"));
    }
    // A file without a certificate is a usage error.
    for wrong in [&signed, "/nonexistent"] {
        let (code, out, error) = run(&["verify", &signed, "--certificate", wrong]);
        assert_eq!((code, out.as_str()), (2, ""), "{error}");
        assert!(error.contains("certificate"), "{error}");
    }
}

/// Who replaces a backup needs no passphrase for an archive that is not encrypted.
#[test]
fn archives_named_encrypted_must_be() {
    let folder = scratch();
    let corpus = support::corpus();
    let copy = |from: &str, name: &str| write(folder.path(), name, &std::fs::read(corpus.join(from)).unwrap());
    let secret = passphrase();
    let with_secret =
        |archives: &[&str], more: &[&str]| run(&[&["verify", "--passphrase-file", &secret], more, archives].concat());
    let images = copy("good/images-by-id.tar.gz", "images.tar.gz");
    let encrypted = copy("good/ucp-mke-3.4.5.tar.gz.pgp", "backup.tar.gz.gpg");
    let forged =
        ["gpg", "PGP", "asc", "enc"].map(|suffix| copy("good/images-by-id.tar.gz", &format!("forged.{suffix}")));
    for forged in &forged {
        let (code, out, _) = with_secret(&[forged], &[]);
        assert!(code == 1 && out.contains("openpgp/not-encrypted"), "{out}");
        // Without a secret, nobody expects encryption.
        assert_eq!(run(&["verify", forged]).0, 0);
        assert_eq!(run(&["list", forged, "--passphrase-file", &secret]).0, 1);
    }
    let (code, out, _) = with_secret(&[&encrypted, &images], &[]);
    assert!(code == 0 && !out.contains("not-encrypted"), "{out}");
    assert_eq!(with_secret(&[&encrypted, &images, &forged[0]], &[]).0, 1);
    // A single archive with another name is only suspicious.
    let (code, out, _) = with_secret(&[&images], &[]);
    assert!(code == 0 && out.contains("rule/not-encrypted"), "{out}");
    // A message that is only signed was not encrypted either, but the signature proves where it comes from.
    let alice = generate(cert("Alice"));
    let tar = std::fs::read(corpus.join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let signed = write(folder.path(), "signed.tar.gpg", &message(&tar, &alice, false, |signer| signer));
    let certificate = write(folder.path(), "alice.cert", &public(&alice));
    assert_eq!(with_secret(&[&signed], &[]).0, 1);
    assert_eq!(with_secret(&[&signed], &["--certificate", &certificate]).0, 0);
    // Encryption of the archive around or inside another one is enough.
    let outer = Tarball::default().file("backup.gpg", &std::fs::read(&encrypted).unwrap()).end();
    let outer = write(folder.path(), "outer.tar.gpg", &outer);
    assert_eq!(with_secret(&[&outer], &["--inside", "backup.gpg"]).0, 0);
    let outer = Tarball::default().file("backup.gpg", &std::fs::read(&images).unwrap()).end();
    let outer = write(folder.path(), "plain.tar", &outer);
    assert_eq!(with_secret(&[&outer], &["--inside", "backup.gpg"]).0, 1);
}

fn write(folder: &Path, name: &str, bytes: &[u8]) -> String {
    std::fs::write(folder.join(name), bytes).unwrap();
    folder.join(name).to_str().unwrap().to_owned()
}

/// A detached signature over `content`.
fn detached(cert: &Cert, content: &[u8]) -> Vec<u8> {
    let builder = SignatureBuilder::new(SignatureType::Binary).set_signature_creation_time(days_ago(50)).unwrap();
    let signature = builder.sign_message(&mut signing_key(cert), content).unwrap();
    let mut bytes = Vec::new();
    Packet::from(signature).serialize(&mut bytes).unwrap();
    bytes
}

#[test]
fn detached_signatures_count_like_those_in_a_message() {
    let folder = scratch();
    let write = |name: &str, bytes: &[u8]| write(folder.path(), name, bytes);
    let (alice, bob) = (generate(cert("Alice")), generate(cert("Bob")));
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let archive = write("backup.tar", &tar);
    let certificate = write("alice.pgp", &public(&alice));
    let verify = |options: &[&str]| run(&[&["verify", "--verbose", &archive], options].concat());
    let signed = ["--certificate", &certificate];
    let good = detached(&alice, &tar);
    write("backup.tar.sig", &good);
    for threads in ["1", "3"] {
        let (code, out, _) = verify(&[&signed[..], &["--threads", threads]].concat());
        assert!(
            code == 0 && out.contains("openpgp/signature-good") && out.contains("rules out bit rot and tampering"),
            "{out}"
        );
    }
    for command in [&["list", archive.as_str()][..], &["cat", &archive, "dtr-backup-v2.9.4/rethink/layout"]] {
        assert!(!run(&[command, &signed].concat()).2.contains("openpgp/unsigned"));
    }
    let (code, out, _) = verify(&[]);
    assert!(code == 0 && out.contains("no --certificate"), "{out}");
    // Signed by another key, or for other content.
    let mut other = tar.clone();
    *other.last_mut().unwrap() ^= 1;
    for (signature, expected) in [
        (detached(&bob, &tar), "openpgp/unsigned"),
        (detached(&alice, &other), "openpgp/signature-bad"),
        (b"untrusted comment: minisign".to_vec(), "openpgp/unsigned"),
        (Vec::new(), "openpgp/unsigned"),
    ] {
        write("backup.tar.sig", &signature);
        let (code, out, _) = verify(&signed);
        assert!(code == 1 && out.contains(expected), "{expected}: {out}");
        assert_eq!(verify(&[]).0, 0);
    }
    write("backup.tar.sig", &detached(&bob, &tar));
    let (_, out, _) = verify(&signed);
    assert!(out.contains("not signed with any of them"), "{out}");
    // A copy in ASCII armor is no signature, and an armored signature is one.
    std::fs::remove_file(folder.path().join("backup.tar.sig")).unwrap();
    let armored = |kind, bytes: &[u8]| {
        let mut writer = sequoia_openpgp::armor::Writer::new(Vec::new(), kind).unwrap();
        std::io::Write::write_all(&mut writer, bytes).unwrap();
        writer.finalize().unwrap()
    };
    write(
        "backup.tar.asc",
        &armored(sequoia_openpgp::armor::Kind::Message, &message(&tar, &bob, false, |signer| signer)),
    );
    assert!(verify(&signed).1.contains("openpgp/unsigned"));
    assert_eq!(verify(&[]).0, 0);
    write("backup.tar.asc", &armored(sequoia_openpgp::armor::Kind::Signature, &good));
    assert_eq!(verify(&signed).0, 0);
}

#[test]
fn signatures_that_do_not_cover_the_archive_do_not_count() {
    let folder = scratch();
    let write = |name: &str, bytes: &[u8]| write(folder.path(), name, bytes);
    let alice = generate(cert("Alice"));
    let certificate = write("alice.pgp", &public(&alice));
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let signed = message(&tar, &alice, false, |signer| signer);
    let unsigned = veritar_testkit::openpgp_encrypted::literal(&tar);
    let small = message(b"other", &alice, false, |signer| signer);
    let expired = generate(cert("Old").set_validity_period(std::time::Duration::from_secs(60 * 86_400)));
    let late = message(&tar, &expired, false, |signer| signer.creation_time(days_ago(10)));
    let expired = write("expired.pgp", &public(&expired));
    for (name, bytes, certificate) in [
        ("signed, then a second message", [&signed[..], &unsigned].concat(), &certificate),
        ("a signed message before an unsigned one", [&small[..], &unsigned].concat(), &certificate),
        ("an unsigned message before a signed one", [&unsigned[..], &signed].concat(), &certificate),
        ("signed after the key had expired", late, &expired),
    ] {
        let archive = write("backup.tar.pgp", &bytes);
        let (code, out, _) = run(&["verify", &archive, "--certificate", certificate]);
        assert_eq!(code, 1, "{name}: {out}");
    }
    // Layers around the signed message only pack it.
    let packed = write("backup.tar.pgp.gz", &veritar_testkit::gzip(&signed));
    assert_eq!(run(&["verify", &packed, "--certificate", &certificate]).0, 0);
}

#[test]
fn nested_archives_need_one_signature() {
    let folder = scratch();
    let write = |name: &str, bytes: &[u8]| write(folder.path(), name, bytes);
    let alice = generate(cert("Alice"));
    let certificate = write("alice.pgp", &public(&alice));
    let tar = std::fs::read(support::corpus().join("good/dtr-2.9.4-metadata.tar")).unwrap();
    let sign = |content: &[u8]| message(content, &alice, false, |signer| signer);
    let outer = |content: &[u8]| Tarball::default().file("inner", content).end();
    for (name, bytes, expected) in [
        ("both unsigned", outer(&tar), 1),
        ("only the inner one signed", outer(&sign(&tar)), 0),
        ("only the outer one signed", sign(&outer(&tar)), 0),
        ("both signed", sign(&outer(&sign(&tar))), 0),
    ] {
        let archive = write("outer", &bytes);
        let options = ["--inside", "inner", "--certificate", &certificate];
        let (code, out, _) = run(&[&["verify", archive.as_str()][..], &options].concat());
        assert_eq!(code, expected, "{name}: {out}");
        assert_eq!(run(&[&["list", archive.as_str()][..], &options].concat()).0, expected, "{name}");
    }
}
