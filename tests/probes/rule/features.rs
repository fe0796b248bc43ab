//! Conditions, numbered members, age and size of the backup, severities by code, and files that extend others.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use support::rules::{Member, directory, entry, errors, file, set};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, Entry, EntryKind, Limits};
use veritar_probe::ProbeResult;
use veritar_rule::{
    ArchiveFacts, EndMarker, Evaluation, RuleErrors, RuleEvaluator, RuleSelection, RuleSet, find_built_in, parse_rules,
    parse_rules_with,
};

use super::files::{above_info, apply, apply_with, complete};

const HEAD: &str = "schema = 1\nid = \"own\"\ntitle = \"own\"\nproduct = \"own\"\n";

/// Code and rule of every finding.
fn findings(evaluation: &Evaluation) -> Vec<(&str, &str)> {
    let rule =
        |rule: &Option<String>| rule.as_deref().map_or("", |rule| rule.split_once('#').unwrap().1.to_owned().leak());
    evaluation.findings.iter().map(|finding| (finding.code.id, rule(&finding.rule))).collect()
}

#[test]
fn conditions_limit_rules_to_versions() {
    let text = format!(
        "{HEAD}\
         [[capture]]\nid = \"version\"\npath = '^v(?<version>[0-9.]+)/'\n\
         [[entry]]\nid = \"old\"\npath = \"*/old\"\nwhen.version = \"<3.2\"\nwhy = \"x\"\n\
         [[entry]]\nid = \"new\"\npath = \"*/new\"\nwhen.version = \">=3.2, <4\"\nwhy = \"x\"\n\
         [[forbidden]]\nid = \"gone\"\npath = \"*/gone\"\nwhen.version = \">=3.2\"\nwhy = \"x\"\n\
         [[coverage]]\ndata = \"scans\"\nstatus = \"included\"\nwhen.version = \">=3.2\"\n"
    );
    for (version, members, expected, lines) in [
        ("3.1.9", &["old"][..], &[][..], 0),
        ("3.1.9", &["new", "gone"], &[("rule/missing", "old")], 0),
        ("3.10.0", &["new"], &[], 1),
        ("3.10.0", &["old", "gone"], &[("rule/forbidden", "gone"), ("rule/missing", "new")], 1),
        ("4.0", &["any"], &[], 1),
    ] {
        let members: Vec<Member> = members.iter().map(|name| file(format!("v{version}/{name}"), 1)).collect();
        let evaluation = apply(&text, &members);
        assert_eq!(findings(&evaluation), expected, "{version}: {members:?}");
        assert_eq!(evaluation.coverage.len(), lines, "{version}");
    }
    // Without a version, such rules are skipped, and each is reported.
    let evaluation = apply(&text, &[file("else/gone", 1)]);
    let unknown =
        [("rule/condition-unknown", "old"), ("rule/condition-unknown", "new"), ("rule/condition-unknown", "gone")];
    let skipped: Vec<_> =
        findings(&evaluation).into_iter().filter(|(code, _)| *code == "rule/condition-unknown").collect();
    assert_eq!(skipped, unknown);
    let above_info: Vec<&str> = above_info(&evaluation).iter().map(|(id, ..)| *id).collect();
    assert_eq!(above_info, ["rules/nothing-applied"]);
}

#[test]
fn violations_of_skipped_rules_do_not_displace_others() {
    let text = format!(
        "{HEAD}\
         [[capture]]\nid = \"version\"\npath = '^v(?<version>[0-9.]+)/'\n\
         [[entry]]\nid = \"rows\"\npath = \"*/row-*\"\nsize.min = 2\nwhen.version = \"<3\"\nwhy = \"x\"\n\
         [[entry]]\nid = \"key\"\npath = \"*/key\"\nsize.min = 2\nwhy = \"x\"\n"
    );
    let mut members: Vec<Member> = (0..500).map(|number| file(format!("v4/row-{number}"), 1)).collect();
    members.push(file("v4/key", 1));
    assert_eq!(findings(&apply(&text, &members)), [("rule/size", "key")]);
}

#[test]
fn gaps_in_numbered_members_are_reported() {
    let text = format!(
        "{HEAD}\
         [[entry]]\nid = \"any\"\npath = \"**\"\nseverity = \"info\"\n\
         [[group]]\nid = \"rows\"\npath = '^r/(?<table>[^/]+)/(?<row>[0-9]+)$'\nnumber = \"row\"\nby = \"table\"\n\
         required = [\"tags\"]\nwhy = \"x\"\n"
    );
    let rows = |table: &str, numbers: &[u32]| -> Vec<Member> {
        numbers.iter().map(|number| file(format!("r/{table}/{number}"), 1)).collect()
    };
    let both = |one: Vec<Member>, other: Vec<Member>| one.into_iter().chain(other).collect::<Vec<_>>();
    let message = |members: &[Member]| {
        let evaluation = apply(&text, members);
        let findings = above_info(&evaluation).into_iter();
        findings.map(|(code, _, message, _)| format!("{code}: {message}")).collect::<Vec<_>>()
    };
    assert!(message(&rows("tags", &[2, 0, 1])).is_empty());
    assert!(message(&both(rows("tags", &[0]), vec![directory("r/events/")])).is_empty(), "an empty table has no gap");
    assert_eq!(
        message(&both(rows("tags", &[0, 1]), rows("blobs", &[0, 1, 4]))),
        ["rule/gap: blobs: 2 numbers missing from 0 to 4: 2 to 3"]
    );
    assert_eq!(message(&rows("blobs", &[0])), ["rule/missing: no numbered members in tags"]);
    // Gaps are not reported for an incomplete archive.
    let members = rows("tags", &[0, 2]);
    let facts = ArchiveFacts { is_complete: false, ..complete(&members) };
    assert_eq!(apply_with(&text, &members, &facts).findings.iter().filter(|one| one.code.id == "rule/gap").count(), 0);
    // A huge number takes no memory, and does not pass.
    let members = both(rows("tags", &[0]), vec![file("r/tags/18446744073709551615", 1)]);
    let found = message(&members);
    assert!(found[0].starts_with("limit/reached: ") && found[0].contains("--limit group-numbers"), "{found:?}");
}

fn aged(text: &str, seconds: i64, now: Option<i64>) -> Evaluation {
    let member = file("x/1000000000000", 1);
    let mut evaluator = RuleEvaluator::new(vec![set(text)], RuleSelection::Named, Depth(1), &Limits::default());
    if let Some(now) = now {
        evaluator.set_restore_time(now);
    }
    let mut entry = entry(0, &member);
    entry.mtime.seconds = seconds;
    evaluator.entry(&entry);
    evaluator.finish(&complete(std::slice::from_ref(&member)))
}

#[test]
fn max_age_limits_the_age_of_the_backup() {
    let rule = "[[entry]]\nid = \"any\"\npath = \"**\"\nseverity = \"info\"\n[archive]\n";
    let text = format!("{HEAD}{rule}max-age = \"26h\"\n");
    let day = 86_400;
    for (mtime, now, expected) in [
        (day, Some(2 * day), vec![]),
        (day, Some(2 * day + 2 * 3_600), vec![]),
        (day, Some(2 * day + 2 * 3_600 + 1), vec![("rule/too-old", "archive.max-age")]),
        (day, None, vec![]),
        (0, Some(2 * day), vec![("rule/age-unknown", "archive.max-age")]),
    ] {
        assert_eq!(findings(&aged(&text, mtime, now)), expected, "{mtime} {now:?}");
    }
    let message = aged(&text, day, Some(4 * day)).findings[0].message.clone();
    assert_eq!(message, "the backup is 3 days old, expected at most 1 day 2 hours");
    // A captured time in milliseconds.
    let captured = format!(
        "{HEAD}[[capture]]\nid = \"t\"\npath = '^x/(?<time>[0-9]+)$'\n{rule}max-age = {{ limit = \"1d\", time = \"time\", severity = \"warning\" }}\n"
    );
    let old = aged(&captured, 3_000_000_000, Some(1_000_000_000 + 2 * day));
    assert_eq!(findings(&old), [("rule/too-old", "archive.max-age")]);
    assert_eq!(old.findings[0].severity.as_str(), "warning");
    assert!(aged(&captured, 5, Some(1_000_000_000 + day)).findings.is_empty());
}

#[test]
fn min_size_ratio_limits_the_size_of_the_backup() {
    let text =
        format!("{HEAD}[[entry]]\nid = \"any\"\npath = \"**\"\nseverity = \"info\"\n[archive]\nmin-size-ratio = 0.5\n");
    let members = [file("x", 1)];
    for (bytes, previous, expected) in [
        (50, Some(100), vec![]),
        (49, Some(100), vec![("rule/shrunk", "archive.min-size-ratio")]),
        (u64::MAX, Some(u64::MAX), vec![]),
        (0, Some(0), vec![]),
        (0, None, vec![("rule/unmatched", "archive.min-size-ratio")]),
    ] {
        let facts = ArchiveFacts { bytes, previous_bytes: previous, ..complete(&members) };
        assert_eq!(findings(&apply_with(&text, &members, &facts)), expected, "{bytes} {previous:?}");
    }
}

#[test]
fn a_set_that_declines_checks_nothing() {
    let text = format!(
        "{HEAD}declines = \"version {{v}} is backed up by other means\"\n[[capture]]\nid = \"v\"\npath = '^v(?<v>[0-9]+)$'\n\
         [[entry]]\nid = \"none\"\npath = \"none\"\nwhy = \"x\"\n"
    );
    let evaluation = apply(&text, &[file("v4", 1)]);
    assert_eq!(findings(&evaluation), [("rules/declined", "declines")]);
    assert_eq!(evaluation.findings[0].message, "version 4 is backed up by other means");
    assert_eq!(evaluation.findings[0].code.on_error, code::OnError::Inconclusive);
}

#[test]
fn severities_apply_by_code() {
    let text = format!(
        "{HEAD}[severity]\n\"rule/missing\" = \"warning\"\n[[entry]]\nid = \"a\"\npath = \"a\"\nwhy = \"x\"\n\
         [[entry]]\nid = \"b\"\npath = \"b\"\nseverity = \"error\"\nwhy = \"x\"\n"
    );
    let evaluation = apply(&text, &[file("c", 1)]);
    let levels: Vec<_> = evaluation.findings.iter().map(|finding| finding.severity.as_str()).collect();
    assert_eq!(levels, ["warning", "error"], "the severity of a rule comes first");
}

/// Rules that the members of [`severities`] break in every possible way.
const STRICT: &str = r#"
schema = 1
id = "own"
title = "own"
product = "own"
[archive]
entries = { min = 1000, why = "x" }
encryption = "recommended"
end-marker = "required"
max-age = "1h"
min-size-ratio = 0.5
[[entry]]
id = "missing"
path = "missing"
why = "x"
[[entry]]
id = "many"
path = "many/*"
count.max = 1
why = "x"
[[entry]]
id = "kind"
path = "many"
kind = "file"
why = "x"
[[entry]]
id = "size"
path = "many/*"
size.min = 10
why = "x"
[[entry]]
id = "mode"
path = "probed"
mode.max = "0400"
why = "x"
[[entry]]
id = "owner"
path = "probed"
owner = 4711
why = "x"
[[entry]]
id = "optional"
path = "optional"
count.min = 0
[[entry]]
id = "probed"
path = "probed"
probe = "text"
why = "x"
[[entry]]
id = "conditional"
path = "missing"
when.version = ">1"
why = "x"
[[forbidden]]
id = "forbidden"
path = "many/0"
why = "x"
[[capture]]
id = "version"
path = '^v(?<version>[0-9])$'
[[group]]
id = "rows"
path = '^v(?<row>[0-9]+)$'
number = "row"
why = "x"
[severity]
"#;

/// The severities of the findings for an archive that breaks all rules, by code. `line` is added to `[severity]`.
fn severities(line: &str, mtime: i64) -> Result<BTreeMap<&'static str, BTreeSet<Severity>>, RuleErrors> {
    let set = parse_rules("own.toml", &format!("{STRICT}{line}\n"), &Limits::default())?;
    let mut evaluator = RuleEvaluator::new(vec![Arc::new(set)], RuleSelection::Named, Depth(1), &Limits::default());
    evaluator.set_clock(1_000_000);
    evaluator.set_restore_time(1_000_000);
    let (file, link, hard_link) = (EntryKind::File, EntryKind::Symlink, EntryKind::Hardlink);
    let members: [(&str, EntryKind, u32, &str); 22] = [
        ("many", EntryKind::Directory, 0o700, ""),
        ("many/0", file, 0o600, ""),
        ("many/0", file, 0o600, ""),
        ("many/A", file, 0o600, ""),
        ("many/a", file, 0o600, ""),
        ("probed", file, 0o600, ""),
        ("v1", file, 0o600, ""),
        ("v3", file, 0o600, ""),
        ("/absolute", file, 0o600, ""),
        ("outside", link, 0o777, "/etc"),
        ("outside/x", file, 0o600, ""),
        ("inside", link, 0o777, "many"),
        ("inside/x", file, 0o600, ""),
        ("loop", link, 0o777, "loop"),
        ("dangling", hard_link, 0o600, "nothing"),
        ("changed", file, 0o600, ""),
        ("changed/x", file, 0o600, ""),
        ("aux.c", file, 0o600, ""),
        ("device", EntryKind::Block, 0o600, ""),
        ("set-id", file, 0o4700, ""),
        ("open", file, 0o666, ""),
        ("odd\u{1}", file, 0o600, ""),
    ];
    for (index, (path, kind, mode, link)) in members.into_iter().enumerate() {
        let member = Member { path: path.as_bytes().to_vec(), kind, size: 1, mode };
        let mut entry = Entry { link: link.as_bytes(), ..entry(index, &member) };
        entry.mtime.seconds = if path == "open" { -1 } else { mtime };
        evaluator.entry(&entry);
        for request in evaluator.take_probe_requests() {
            // One fault for every code that only a probe reports.
            let mut result = ProbeResult::default();
            let probed = code::ALL.iter().copied().filter(|code| !["rule", "entry"].contains(&code.area()));
            let probed = probed.chain([&code::RULE_DIGEST]);
            probed.for_each(|code| result.add_fault(code, None, "x"));
            evaluator.add_probe_result(&request, path.as_bytes(), entry.offset, &Arc::new(result));
        }
    }
    let facts = ArchiveFacts {
        encrypted: false,
        end_marker: EndMarker::Missing,
        bytes: 1,
        previous_bytes: if mtime > 0 { Some(100) } else { None },
        ..complete(&[])
    };
    let mut severities: BTreeMap<_, BTreeSet<_>> = BTreeMap::new();
    for finding in evaluator.finish(&facts).findings {
        severities.entry(finding.code.id).or_default().insert(finding.severity);
    }
    Ok(severities)
}

#[test]
#[ignore = "nightly: tries many combinations"]
fn severities_are_applied_or_refused_for_every_code() {
    let line = STRICT.lines().count() + 1;
    for code in code::ALL {
        // Rules may say that their product pads its archives, which these rules do not check.
        if code == &&code::TAR_ZEROS_AT_END {
            continue;
        }
        // These need other archives, and are tested in `cli/own_rules` and `cli/inputs`.
        let need_other_archives =
            [&code::RULE_PARENT_DIRECTORY, &code::RULE_EMPTY, &code::RULE_UNCHECKED, &code::RULE_FORBIDDEN_BELOW];
        if need_other_archives.contains(code) {
            continue;
        }
        let is_of_the_reader =
            code.is_fixed() || ["nested/container", "nested/member-missing", "nested/member-twice"].contains(&code.id);
        for severity in Severity::ALL {
            let setting = format!("\"{}\" = \"{}\"", code.id, severity.as_str());
            // The age is either too high or unknown.
            let found = severities(&setting, 1).and_then(|mut found| {
                for (id, levels) in severities(&setting, 0)? {
                    found.entry(id).or_default().extend(levels);
                }
                Ok(found)
            });
            match found {
                Ok(found) => {
                    assert!(!is_of_the_reader, "{setting} is accepted");
                    assert_eq!(found.get(code.id), Some(&BTreeSet::from([severity])), "{setting}");
                }
                Err(errors) => {
                    assert!(is_of_the_reader, "{setting}: {errors}");
                    let [problem] = errors.problems() else { panic!("{errors}") };
                    assert_eq!((problem.line, problem.column), (line, 1), "{errors}");
                    let message = format!("a rule file cannot set the severity of `{}`", code.id);
                    assert_eq!(problem.message, message);
                }
            }
        }
    }
}

#[test]
fn severities_of_disabled_checks_are_refused() {
    let entry = "[[entry]]\nid = \"a\"\npath = \"a\"\nwhy = \"x\"\n";
    for (archive, code, key) in [
        ("", "rule/not-encrypted", "`archive.encryption`"),
        ("unique = false", "entry/duplicate", "`archive.unique`"),
        ("paths = \"any\"", "entry/unsafe-path", "`archive.paths`"),
    ] {
        let errors = errors(&format!("{HEAD}{entry}[archive]\n{archive}\n[severity]\n\"{code}\" = \"error\"\n"));
        let [problem] = errors.problems() else { panic!("{errors}") };
        assert_eq!(problem.message, format!("`{code}` is never reported, because {key} is off"));
        assert_eq!((problem.line, problem.column), (12, 1));
    }
    // A policy in the file replaces an inherited severity.
    let limits = Limits::default();
    let base = format!("{HEAD}{entry}[severity]\n\"entry/duplicate\" = \"info\"\n");
    let base = Arc::new(parse_rules("base.toml", &base, &limits).unwrap());
    let members = [file("a", 1), file("a", 1)];
    for (archive, expected) in [("", Severity::Info), ("[archive]\nunique = true\n", Severity::Error)] {
        let text = format!("{HEAD}extends = \"base\"\n{archive}");
        let set = parse_rules_with("own.toml", &text, &limits, &|_| Ok(Arc::clone(&base))).unwrap();
        let mut evaluator = RuleEvaluator::new(vec![Arc::new(set)], RuleSelection::Named, Depth(1), &limits);
        members.iter().enumerate().for_each(|(index, member)| evaluator.entry(&support::rules::entry(index, member)));
        let evaluation = evaluator.finish(&complete(&members));
        let duplicate = evaluation.findings.iter().find(|finding| finding.code == &code::ENTRY_DUPLICATE);
        assert_eq!(duplicate.map(|finding| finding.severity), Some(expected), "{archive}");
    }
}

#[test]
fn probes_with_unused_results_are_warnings() {
    let entry =
        |id: &str, probe: &str| format!("[[entry]]\nid = \"{id}\"\npath = \"{id}\"\nprobe = {probe}\nwhy = \"x\"\n");
    let refers = entry("a", "{ kind = \"json\", refers = [\"/b\"] }");
    let defines = entry("b", "{ kind = \"json\", defines = [\"/b\"] }");
    let key = entry("key", "\"private-key\"");
    let certificate = entry("certificate", "\"certificate\"");
    let log = entry("log", "\"raft-log\"");
    let snapshot = entry("snapshot", "\"raft-snapshot\"");
    let facts = entry("facts", "{ kind = \"json\", facts = [\"name=/name\"] }");
    let reference = "[[reference]]\nid = \"r\"\nfrom = \"a\"\nto = \"b\"\n";
    let pair = "[[pair]]\nid = \"p\"\nkey = \"key\"\ncertificate = \"certificate\"\n";
    let raft = "[[raft]]\nid = \"w\"\nwal = \"log\"\n";
    let capture = "[[capture]]\nid = \"c\"\nfact = \"name\"\nentry = \"facts\"\n";
    for (rules, expected) in [
        (vec![&*refers], vec!["no [[reference]] resolves the references of `a`"]),
        (vec![&*defines], vec!["no [[reference]] uses the definitions of `b`"]),
        (vec![&*refers, &*defines, reference], vec![]),
        (
            vec![&*entry("blobs", "\"registry-blob\""), &*entry("links", "\"registry-link\"")],
            vec!["no [[reference]] resolves the references of `blobs` and `links`"],
        ),
        (vec![&*key], vec![]),
        (vec![&*certificate], vec![]),
        (vec![&*key, &*certificate], vec!["no [[pair]] compares the keys and certificates of `key` and `certificate`"]),
        (vec![&*key, &*certificate, pair], vec![]),
        (vec![&*log, &*snapshot], vec!["no [[raft]] checks the Raft files of `log` and `snapshot`"]),
        (vec![&*log, &*snapshot, raft], vec!["no [[raft]] checks the Raft files of `snapshot`"]),
        (vec![&*facts], vec!["no [[capture]] uses the `facts` of `facts`"]),
        (vec![&*facts, capture], vec![]),
    ] {
        let set = set(&format!("{HEAD}{}", rules.concat()));
        let messages: Vec<&str> = set.warnings().iter().map(|warning| warning.message.as_str()).collect();
        assert_eq!(messages, expected, "{rules:?}");
        assert!(set.warnings().iter().all(|warning| warning.help.is_some() && warning.line > 7 && warning.column > 8));
    }
    // A relation that `without` removes is not missed.
    let legacy = find_built_in("swarm-legacy").unwrap();
    assert!(legacy.text().contains("without = [\"raft\"") && legacy.warnings().is_empty());
}

const BASE: &str = r#"
schema = 1
id = "base"
title = "base"
product = "shop"
sources = ["manual"]

[detect]
any = ["shop/**"]

[archive]
entries = { min = 2, why = "there are two" }
unique = true

[[capture]]
id = "version"
path = '^shop/v(?<version>[0-9.]+)$'

[[entry]]
id = "config"
path = "shop/config"
why = "it does not start without"

[[entry]]
id = "dump"
path = "shop/dump"
why = "all orders of version {version}"

[[forbidden]]
id = "core"
path = "shop/core"
why = "x"

[[coverage]]
data = "orders"
status = "included"
"#;

fn extended(text: &str) -> Result<RuleSet, Vec<String>> {
    let limits = Limits::default();
    let base = Arc::new(parse_rules("base.toml", BASE, &limits).unwrap());
    let bases = |id: &str| if id == "base" { Ok(Arc::clone(&base)) } else { Err(format!("unknown rule set {id}")) };
    let text = format!("schema = 1\nid = \"own\"\ntitle = \"own\"\nextends = \"base\"\n{text}");
    parse_rules_with("own.toml", &text, &limits, &bases)
        .map_err(|errors| errors.problems().iter().map(|problem| problem.message.clone()).collect())
}

fn evaluated(set: RuleSet, members: &[Member]) -> Evaluation {
    let mut evaluator = RuleEvaluator::new(vec![Arc::new(set)], RuleSelection::Auto, Depth(1), &Limits::default());
    members.iter().enumerate().for_each(|(index, member)| evaluator.entry(&entry(index, member)));
    evaluator.finish(&complete(members))
}

#[test]
fn inherited_rules_apply_unless_replaced() {
    let good = [file("shop/config", 1), file("shop/dump", 1), file("shop/v2", 1)];
    let bad = [file("shop/core", 1)];
    let as_is = || extended("").unwrap();
    assert_eq!(as_is().product(), "shop");
    assert!(as_is().is_detectable());
    assert!(findings(&evaluated(as_is(), &good)).is_empty());
    let expected = [
        ("rule/entries", "archive.entries"),
        ("rule/forbidden", "core"),
        ("rule/missing", "config"),
        ("rule/missing", "dump"),
        ("rule/unmatched", "version"),
    ];
    assert_eq!(findings(&evaluated(as_is(), &bad)), expected);
    assert!(
        evaluated(as_is(), &bad).findings.iter().all(|finding| finding.rule.as_deref().unwrap().starts_with("own#"))
    );

    // One rule added, one replaced, one removed, and the inherited [detect].
    let own = "without = [\"core\"]\n[archive]\nentries = { min = 1, why = \"one\" }\n\
               [[entry]]\nid = \"config\"\npath = \"shop/settings\"\nwhy = \"{version}\"\n\
               [[entry]]\nid = \"pictures\"\npath = \"shop/*.png\"\nwhy = \"x\"\n\
               [[coverage]]\ndata = \"orders\"\nstatus = \"absent-by-design\"\n";
    let evaluation = evaluated(extended(own).unwrap(), &bad);
    let expected = [
        ("rule/missing", "dump"),
        ("rule/missing", "config"),
        ("rule/missing", "pictures"),
        ("rule/unmatched", "version"),
    ];
    assert_eq!(findings(&evaluation), expected);
    assert_eq!(evaluation.coverage.len(), 1);
    assert_eq!(evaluation.coverage[0].status.as_str(), "absent-by-design");
    let good = [file("shop/settings", 1), file("shop/dump", 1), file("shop/a.png", 1), file("shop/v2", 1)];
    assert!(findings(&evaluated(extended(own).unwrap(), &good)).is_empty());

    // The inherited [detect] is replaced.
    let other = extended("[detect]\nany = [\"store/**\"]\n").unwrap();
    assert_eq!(findings(&evaluated(other, &good))[0].0, "rules/none-fit");
}

/// A file that was written before the extended one got these rules stays valid.
#[test]
fn rules_that_need_a_removed_one_go_too() {
    for (base, removed, gone) in [("home-assistant", "version", "settings"), ("gitlab", "bundles", "previous-bundles")]
    {
        let set = set(&format!("{HEAD}extends = \"{base}\"\nwithout = [\"{removed}\"]\n"));
        assert!(set.rule_ids().all(|id| id != removed && id != gone), "{base}");
        let messages: Vec<&str> = set.warnings().iter().map(|warning| warning.message.as_str()).collect();
        assert_eq!(messages, [format!("`without` also removes `{gone}`, which depends on a removed rule")]);
    }
}

#[test]
fn conflicts_with_the_extended_file_are_reported() {
    for (text, expected) in [
        ("without = [\"pictures\"]\n", "base has no rule `pictures`"),
        ("[[capture]]\nid = \"w\"\npath = '(?<version>x)'\n", "the extended file already captures the group `version`"),
    ] {
        assert_eq!(extended(text).unwrap_err(), [expected], "{text}");
    }
    let lost = errors(&format!("{HEAD}extends = \"nothing\"\n"));
    assert!(lost.problems()[0].message.starts_with("unknown built-in rule set `nothing`"), "{lost}");
    let alone = errors(&format!("{HEAD}without = [\"x\"]\n[[entry]]\nid = \"a\"\npath = \"a\"\nwhy = \"x\"\n"));
    assert_eq!(alone.problems()[0].message, "`without` is only valid with `extends`");
}
