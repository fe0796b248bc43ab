//! The probe `digest`, in an archive whose members refer to each other by path and by SHA-256.

use sha2::{Digest as _, Sha256};
use support::archives::tar_of;
use support::{finding_codes, options, secrets, whole};
use veritar_core::Limits;
use veritar_rule::{RuleSelection, parse_rules};
use veritar_testkit::products::images::hex;
use veritar_verify::{Archive, Outcome, verify};

const RULES: &str = r#"
schema = 1
id = "test"
title = "test"
product = "test"

[[entry]]
id = "list"
path = "list.json"
probe = { kind = "json", refers = ["file=/files/*"] }
why = "test"

[[entry]]
id = "files"
path = "files/*"
probe = "digest"
why = "test"

[[reference]]
id = "listed"
from = ["list", "files"]
to = ["files"]
why = "test"
"#;

fn judge(files: &[&str], members: &[(&str, &[u8])], links: &[(&str, &str)]) -> Outcome {
    let files: Vec<_> = files.iter().map(|file| format!("\"{file}\"")).collect();
    let list = format!("{{\"files\":[{}]}}", files.join(","));
    let members = [&[("list.json", list.as_bytes())], members].concat();
    let mut options = options(1);
    options.rules = vec![parse_rules("test.toml", RULES, &Limits::default()).unwrap().into()];
    options.selection = RuleSelection::Named;
    let archive = Archive::from_source("digest", whole(&tar_of(&members, links)));
    verify(archive, &options, &mut secrets()).unwrap()
}

#[test]
fn members_are_found_by_path_and_by_content() {
    let digest = format!("sha256:{}", hex(&Sha256::digest(b"one")));
    let members: [(&str, &[u8]); 2] = [("files/a", b"one"), ("files/b", b"two")];
    let links = [("files/c", "b")];
    assert_eq!(finding_codes(&judge(&["files/a", "files/b", "files/c", &digest], &members, &links)), [""; 0]);
    assert_eq!(finding_codes(&judge(&["files/a", &digest], &members[1..], &links)), ["reference/missing"; 2]);
    // A link that leads nowhere is no file.
    assert_eq!(finding_codes(&judge(&["files/c"], &members, &[("files/c", "../gone")])), ["reference/missing"]);
    let changed: [(&str, &[u8]); 1] = [("files/a", b"ONE")];
    assert_eq!(finding_codes(&judge(&["files/a", &digest], &changed, &[])), ["reference/missing"]);
}

#[test]
fn names_are_compared_with_the_content() {
    let digest = hex(&Sha256::digest(b"one"));
    for name in [format!("files/{digest}"), format!("files/{digest}.tar.gz"), format!("files/sha256:{digest}")] {
        assert_eq!(finding_codes(&judge(&[], &[(&name, b"one")], &[])), [""; 0], "{name}");
        assert_eq!(finding_codes(&judge(&[], &[(&name, b"onE")], &[])), ["digest/mismatch"], "{name}");
    }
}
