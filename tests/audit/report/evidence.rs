//! Signed statements, checked by openssl with the encoding that DSSE defines.

use std::path::Path;
use std::process::Output;

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde_json::Value;
use support::launch::{self, tool};
use support::{corpus, program};

fn openssl(folder: &Path, arguments: &[&str]) -> Output {
    tool("openssl").args(arguments).current_dir(folder).output().unwrap()
}

fn veritar(folder: &Path, arguments: &[&str]) -> Output {
    launch::veritar().args(arguments).current_dir(folder).output().unwrap()
}

#[test]
fn statements_are_signed() {
    if !program("openssl") {
        return;
    }
    let (good, bad) = (corpus().join("good/ucp-mke-3.4.5.tar"), corpus().join("bad/tar-cut-in-content.tar"));
    let (good, bad) = (good.to_str().unwrap(), bad.to_str().unwrap());
    for (key, options) in [("ed25519", vec![]), ("EC", vec!["-pkeyopt", "ec_paramgen_curve:P-256"])] {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        assert!(
            openssl(folder, &[&["genpkey", "-algorithm", key, "-out", "key"], &options[..]].concat()).status.success()
        );
        assert!(openssl(folder, &["pkey", "-in", "key", "-pubout", "-out", "public"]).status.success());
        for (archive, result) in [(good, "WARNED"), (bad, "FAILED"), (good, "WARNED")] {
            // The third run replaces the file of the second.
            let output =
                veritar(folder, &["verify", archive, "--report", "intoto=statement.json", "--sign-key", "key"]);
            assert_eq!(output.status.success(), archive == good, "{}", String::from_utf8_lossy(&output.stderr));
            let envelope: Value =
                serde_json::from_slice(&std::fs::read(folder.join("statement.json")).unwrap()).unwrap();
            let payload = BASE64_STANDARD.decode(envelope["payload"].as_str().unwrap()).unwrap();
            let kind = envelope["payloadType"].as_str().unwrap();
            // https://github.com/secure-systems-lab/dsse/blob/v1.0.2/protocol.md
            let mut signed = format!("DSSEv1 {} {kind} {} ", kind.len(), payload.len()).into_bytes();
            signed.extend_from_slice(&payload);
            std::fs::write(folder.join("signed"), &signed).unwrap();
            let signature = BASE64_STANDARD.decode(envelope["signatures"][0]["sig"].as_str().unwrap()).unwrap();
            std::fs::write(folder.join("signature"), signature).unwrap();
            let verify = [
                "pkeyutl",
                "-verify",
                "-pubin",
                "-inkey",
                "public",
                "-rawin",
                "-in",
                "signed",
                "-sigfile",
                "signature",
            ];
            let verified = openssl(folder, &verify);
            assert!(verified.status.success(), "{key}: {}", String::from_utf8_lossy(&verified.stderr));
            std::fs::write(folder.join("signed"), [&signed[..], b" "].concat()).unwrap();
            assert!(!openssl(folder, &verify).status.success());

            let statement: Value = serde_json::from_slice(&payload).unwrap();
            assert_eq!(statement["predicate"]["result"], result, "{statement:#}");
            let digest = tool("sha256sum").arg(archive).output().unwrap().stdout;
            assert_eq!(statement["subject"][0]["digest"]["sha256"].as_str().unwrap().as_bytes(), &digest[..64]);
        }
    }
}

#[test]
fn statements_need_a_key_and_a_digest() {
    let folder = tempfile::tempdir().unwrap();
    let archive = corpus().join("good/ucp-mke-3.4.5.tar");
    let archive = archive.to_str().unwrap();
    let error = |arguments: &[&str]| {
        let output = veritar(folder.path(), &[&["verify", archive, "--format", "intoto"], arguments].concat());
        (output.status.code(), String::from_utf8(output.stderr).unwrap())
    };
    let (code, message) = error(&[]);
    assert!(code == Some(2) && message.contains("--sign-key"), "{message}");
    std::fs::write(folder.path().join("key"), "no key").unwrap();
    let (code, message) = error(&["--sign-key", "key"]);
    assert!(code == Some(2) && message.contains("openssl genpkey"), "{message}");
}
