//! Changes the members of a generated backup, and verifies the result.

use veritar_rule::{RuleSelection, find_built_in};
use veritar_testkit::products::{self, Member, pack};
use veritar_verify::{Archive, Outcome, VerifyOptions};

use crate::{options, secrets, verify_source, whole};

pub fn verify(members: &[Member]) -> Outcome {
    verify_source("builtin", whole(&pack(members)), 1)
}

/// Verifies the members with a built-in rule set, as `--rules NAME` does.
pub fn verify_as(members: &[Member], name: &str) -> Outcome {
    let rules = vec![find_built_in(name).unwrap().clone()];
    let options = VerifyOptions { rules, selection: RuleSelection::Named, ..options(1) };
    let archive = Archive::from_source("builtin", whole(&pack(members)));
    veritar_verify::verify(archive, &options, &mut secrets()).unwrap()
}

pub fn without(members: &mut Vec<Member>, part: &str) {
    let before = members.len();
    members.retain(|member| !member.name.contains(part));
    assert!(members.len() < before, "no member has {part} in its name");
}

pub fn each(members: &mut [Member], end: &str, mut change: impl FnMut(&mut Member)) {
    let mut found = false;
    for member in members.iter_mut().filter(|member| member.name.ends_with(end)) {
        change(member);
        found = true;
    }
    assert!(found, "no name ends in {end}");
}

pub fn put(members: &mut [Member], end: &str, content: &[u8]) {
    each(members, end, |member| member.content = Some(content.to_vec()));
}

pub fn add(members: &mut Vec<Member>, name: &str, content: &[u8]) {
    let content = (!name.ends_with('/')).then(|| content.to_vec());
    members.push(Member { name: name.to_owned(), content, mode: 0o600, mtime: products::TIME, owner: "" });
}

pub fn rename(members: &mut [Member], from: &str, to: &str) {
    members.iter_mut().for_each(|member| member.name = member.name.replace(from, to));
}
