//! Incomplete backups of every built-in product. A producer that fails often still closes its tar, so only the rules
//! can notice what is missing.
//!
//! Each complete sample is packed again with each prefix of its members, and without each top-level item. A result may
//! only pass if `tests/evidence/incomplete.md` gives a reason for everything that it lacks.

use std::collections::BTreeSet;

use regex::Regex;
use support::members::{verify, verify_as, without};
use support::products::GOOD;
use support::{by_tier, is_nightly, root};
use veritar_rule::{built_in_rules, find_built_in};
use veritar_testkit::products::{Member, containers, ucp};
use veritar_verify::Verdict;

/// One pattern in a row of the table.
struct Exception {
    sets: Vec<Regex>,
    member: Regex,
    is_used: bool,
}

/// Converts the patterns in a cell of the table. `*` matches any text, and a directory stands for all that is in it.
fn patterns(cell: &str) -> Vec<Regex> {
    let quoted = cell.split('`').skip(1).step_by(2);
    let expressions = quoted.map(|pattern| regex::escape(pattern).replace(r"\*", ".*"));
    expressions.map(|expression| Regex::new(&format!("(^|/){expression}(/|$)")).unwrap()).collect()
}

fn exceptions() -> Vec<Exception> {
    let page = std::fs::read_to_string(root().join("tests/evidence/incomplete.md")).unwrap();
    let mut exceptions = Vec::new();
    for row in page.lines().filter(|line| line.starts_with("| `")) {
        let cells: Vec<&str> = row.split('|').collect();
        let sets = patterns(cells[1]);
        for member in patterns(cells[2]) {
            exceptions.push(Exception { sets: sets.clone(), member, is_used: false });
        }
    }
    exceptions
}

fn components(member: &Member) -> Vec<&str> {
    member.name.split('/').filter(|name| !["", "."].contains(name)).collect()
}

/// Returns the paths of the top-level items. A directory that only wraps the backup, such as `swarm`, is skipped.
fn top_level_items(members: &[Member]) -> BTreeSet<Vec<&str>> {
    let paths: Vec<Vec<&str>> = members.iter().map(components).collect();
    let items_at = |depth: usize| paths.iter().filter_map(|path| path.get(..depth)).map(<[&str]>::to_vec).collect();
    (1..).map(items_at).find(|items: &BTreeSet<_>| items.len() != 1).unwrap()
}

/// A sample, divided into the members that are packed again and those that are lost.
struct Variant {
    kept: Vec<Member>,
    lost: Vec<Member>,
}

fn variants(members: &[Member]) -> Vec<Variant> {
    let mut variants = Vec::new();
    for length in 1..members.len() {
        let (kept, lost) = members.split_at(length);
        variants.push(Variant { kept: kept.to_vec(), lost: lost.to_vec() });
    }
    for item in top_level_items(members) {
        let (lost, kept) = members.iter().cloned().partition(|member| components(member).starts_with(&item));
        variants.push(Variant { kept, lost });
    }
    variants
}

/// Returns the name of a rule set and those of the product's sets that it extends.
fn names_for(id: &str) -> Vec<&'static str> {
    let texts: Vec<&str> = find_built_in(id).unwrap().texts().collect();
    let sets = built_in_rules().iter().filter(|set| set.id() != "none" && texts.contains(&set.text()));
    sets.map(|set| set.id()).collect()
}

#[test]
fn an_incomplete_backup_passes_only_for_a_listed_reason() {
    let mut exceptions = exceptions();
    let mut problems = BTreeSet::new();
    let (mut tried, mut passed) = (0, 0);

    for (set, complete) in GOOD {
        for Variant { kept, lost } in variants(&complete()).into_iter().rev().step_by(by_tier(41, 1)) {
            tried += 1;
            if verify(&kept).verdict != Verdict::Pass {
                for name in names_for(set) {
                    if verify_as(&kept, name).verdict == Verdict::Pass {
                        let (count, first) = (lost.len(), &lost[0].name);
                        problems.insert(format!("{set} passes only as {name} without {count} members from {first}"));
                    }
                }
                continue;
            }

            passed += 1;
            for member in &lost {
                let explains = |exception: &&mut Exception| {
                    exception.sets.iter().any(|sets| sets.is_match(set)) && exception.member.is_match(&member.name)
                };
                if let Some(exception) = exceptions.iter_mut().find(explains) {
                    exception.is_used = true;
                } else {
                    problems.insert(format!("{set} passes without {}", member.name));
                }
            }
        }
    }

    if is_nightly() {
        let unused = exceptions.iter().filter(|exception| !exception.is_used);
        problems.extend(unused.map(|exception| format!("the table does not need {}", exception.member)));
    }
    println!("{passed} of {tried} incomplete archives pass");
    assert!(problems.is_empty(), "{problems:#?}");
}

#[test]
fn missing_members_do_not_hide_the_product_or_its_version() {
    let mut wrapped_gitlab = containers::gitlab();
    without(&mut wrapped_gitlab, "db/");
    for member in &mut wrapped_gitlab {
        member.name.insert_str(0, "backup/");
    }
    let mut ucp_without_dumps = ucp::ucp_2_2();
    ucp_without_dumps.retain(|member| components(member).len() > 1 || member.content.is_none());

    for (members, set) in [(wrapped_gitlab, "gitlab"), (ucp_without_dumps, "ucp-2.1")] {
        let outcome = verify(&members);
        assert_eq!((outcome.verdict, outcome.rules[0].id.as_str()), (Verdict::Fail, set));
    }
}
