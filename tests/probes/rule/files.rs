//! Rule files: problems of the files themselves, the selection of rule sets, and the findings of each kind of rule.

use std::sync::Arc;

use proptest::prelude::*;
use support::by_tier;
use support::rules::{Member, directory, entry, errors, file, set};
use veritar_core::code::{self, Severity};
use veritar_core::{Depth, EntryKind, Finding, Limits};
use veritar_rule::{
    ARCHIVE_ONLY, ArchiveFacts, BUILT_IN_FILES, CoverageStatus, EndMarker, Evaluation, RULE_TEMPLATE, RuleEvaluator,
    RuleSelection, RuleSet, built_in_rules, find_built_in, parse_rules,
};

// --- archives that consist of a listing only ---

/// The facts about a complete, encrypted archive with these members.
pub fn complete(members: &[Member]) -> ArchiveFacts {
    ArchiveFacts {
        encrypted: true,
        entries: members.len() as u64,
        is_complete: true,
        end_marker: EndMarker::Complete,
        trailing_bytes: 0,
        file_name: None,
        bytes: 0,
        previous_bytes: None,
    }
}

fn evaluate(
    sets: Vec<Arc<RuleSet>>,
    selection: RuleSelection,
    members: &[Member],
    facts: &ArchiveFacts,
    limits: &Limits,
) -> Evaluation {
    let mut evaluator = RuleEvaluator::new(sets, selection, Depth(1), limits);
    for (index, member) in members.iter().enumerate() {
        evaluator.entry(&entry(index, member));
    }
    evaluator.finish(facts)
}

fn auto(members: &[Member]) -> Evaluation {
    evaluate(built_in_rules().to_vec(), RuleSelection::Auto, members, &complete(members), &Limits::default())
}

pub fn apply(text: &str, members: &[Member]) -> Evaluation {
    apply_with(text, members, &complete(members))
}

pub fn apply_with(text: &str, members: &[Member], facts: &ArchiveFacts) -> Evaluation {
    evaluate(vec![set(text)], RuleSelection::Named, members, facts, &Limits::default())
}

fn selected_id(evaluation: &Evaluation) -> &str {
    assert_eq!(evaluation.rule_sets.len(), 1, "{evaluation:#?}");
    &evaluation.rule_sets[0].id
}

/// Warnings and errors.
pub fn above_info(evaluation: &Evaluation) -> Vec<(&'static str, Severity, &str, Option<&str>)> {
    evaluation
        .findings
        .iter()
        .filter(|finding| finding.severity > Severity::Info)
        .map(|finding| (finding.code.id, finding.severity, finding.message.as_str(), finding.rule.as_deref()))
        .collect()
}

fn errors_in(evaluation: &Evaluation) -> Vec<&Finding> {
    evaluation.findings.iter().filter(|finding| finding.severity == Severity::Error).collect()
}

const DUMPS: [&str; 12] = [
    "ucp-auth-store",
    "ucp-kube-apiserver",
    "ucp-kube-controller-manager",
    "ucp-kubelet",
    "ucp-kube-proxy",
    "ucp-kube-scheduler",
    "ucp-controller",
    "ucp-swarm-manager",
    "ucp-kv",
    "ucp-proxy",
    "ucp-client-root-ca",
    "ucp-cluster-root-ca",
];

/// MKE 3.4.5 with one manager: 27 entries in the order of a real archive.
fn ucp() -> Vec<Member> {
    let mut members: Vec<Member> =
        DUMPS.iter().map(|name| Member { mode: 0o644, ..file(format!("./{name}.json"), 9_000) }).collect();
    let agent = format!("./ucp-manager-agent.{}.{}.json", "a1b2c3d4e5f6g7h8i9j0k1l2m", "m2l1k0j9i8h7g6f5e4d3c2b1a");
    members.push(Member { mode: 0o644, ..file(agent, 9_000) });
    members.push(directory("./ucp-backup/1631549510123/"));
    members.push(file("./ucp-backup/1631549510123/auth-store.tar.gz", 40_000));
    members.push(file("./ucp-backup/1631549510123/etcd.backup.db", 4_128));
    for (folder, names) in [
        ("ucp-client-root-ca", &["cert.pem", "key.pem"][..]),
        ("ucp-cluster-root-ca", &["cert.pem", "key.pem"]),
        ("ucp-controller-server-certs", &["ca.pem", "cert.pem", "client_ca.pem", "key.pem"]),
    ] {
        members.push(directory(format!("./{folder}/")));
        for name in names {
            let size = match *name {
                "client_ca.pem" => 0,
                "key.pem" => 227,
                _ => 700,
            };
            members.push(file(format!("./{folder}/{name}"), size));
        }
    }
    members
}

/// UCP 2.2: inspect dumps, then volumes.
fn ucp_2() -> Vec<Member> {
    let mut members: Vec<Member> =
        ["ucp-controller", "ucp-kv", "ucp-proxy"].iter().map(|name| file(format!("./{name}.json"), 9_000)).collect();
    for volume in [
        "ucp-auth-api-certs",
        "ucp-auth-store-certs",
        "ucp-auth-worker-certs",
        "ucp-client-root-ca",
        "ucp-cluster-root-ca",
        "ucp-controller-client-certs",
        "ucp-controller-server-certs",
        "ucp-kv-certs",
        "ucp-node-certs",
    ] {
        members.push(directory(format!("./{volume}/")));
        for name in ["ca.pem", "cert.pem", "key.pem"] {
            members.push(file(format!("./{volume}/{name}"), 1_700));
        }
    }
    for volume in ["ucp-auth-store-data", "ucp-kv"] {
        members.push(directory(format!("./{volume}/")));
        members.extend((0..50).map(|number| file(format!("./{volume}/{number}.db"), 1 << 20)));
    }
    members
}

fn dtr() -> Vec<Member> {
    let root = "dtr-backup-v2.9.4-online";
    let mut members = vec![directory(format!("{root}/")), directory(format!("{root}/rethink/"))];
    for (table, rows) in [
        ("manifests", 2),
        ("tags", 2),
        ("namespace_team_access", 0),
        ("blob_links", 0),
        ("tuf_files", 0),
        ("private_keys", 0),
        ("helm_charts", 0),
        ("webhooks", 0),
        ("repository_team_access", 0),
        ("promotion_policies", 0),
        ("pruning_policies", 0),
        ("poll_mirroring_policies", 0),
        ("push_mirroring_policies", 0),
        ("properties", 53),
        ("repositories", 1),
        ("crons", 3),
        ("events", 0),
    ] {
        members.push(directory(format!("{root}/rethink/{table}/")));
        members.extend((0..rows).map(|row| file(format!("{root}/rethink/{table}/{row}"), 80)));
    }
    members
}

fn images() -> Vec<Member> {
    let root = "dtr-registry-1a2b3c4d5e6f/_data/docker/registry/v2";
    let digest = "1e93cf090ac787e2248b4e962d9496cd6ac868a58825a9ee0e318221969db529";
    let hello = format!("{root}/repositories/library/hello");
    vec![
        directory("dtr-registry-1a2b3c4d5e6f/"),
        directory(format!("{root}/")),
        directory(format!("{root}/blobs/sha256/1e/{digest}/")),
        file(format!("{root}/blobs/sha256/1e/{digest}/data"), 107),
        file(format!("{hello}/_layers/sha256/{digest}/link"), 71),
        file(format!("{hello}/_manifests/revisions/sha256/{digest}/link"), 71),
        file(format!("{hello}/_manifests/tags/1/current/link"), 71),
        directory(format!("{hello}/_uploads/")),
    ]
}

/// Docker 20.10.24, a new manager.
fn swarm(prefix: &str) -> Vec<Member> {
    let at = |path: &str| format!("{prefix}{path}");
    let readable = |member: Member| Member { mode: 0o644, ..member };
    vec![
        directory(at("certificates/")),
        file(at("certificates/swarm-node.key"), 316),
        readable(file(at("certificates/swarm-root-ca.crt"), 554)),
        readable(file(at("certificates/swarm-node.crt"), 826)),
        file(at("state.json"), 65),
        directory(at("worker/")),
        readable(file(at("worker/tasks.db"), 32_768)),
        directory(at("raft/")),
        directory(at("raft/snap-v3-encrypted/")),
        directory(at("raft/wal-v3-encrypted/")),
        file(at("raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal"), 64_000_000),
        file(at("docker-state.json"), 205),
    ]
}

fn without(mut members: Vec<Member>, end: &str) -> Vec<Member> {
    let before = members.len();
    members.retain(|member| !member.path.ends_with(end.as_bytes()));
    assert!(members.len() < before, "no path ends in {end}");
    members
}

fn change(mut members: Vec<Member>, end: &str, change: impl Fn(&mut Member)) -> Vec<Member> {
    let mut changed = 0;
    for member in &mut members {
        if member.path.ends_with(end.as_bytes()) {
            change(member);
            changed += 1;
        }
    }
    assert!(changed > 0, "no path ends in {end}");
    members
}

// --- rule files ---

/// Common rules, only used through `extends`, and the file for the archive without its content.
const BASES: [&str; 6] = ["dtr.toml", "none.toml", "registry.toml", "swarm-node.toml", "ucp.toml", "ucp-volumes.toml"];

#[test]
fn built_in_files_and_the_template_are_valid() {
    for (name, text) in BUILT_IN_FILES.iter().chain([&("template.toml", RULE_TEMPLATE)]) {
        let set = parse_rules(name, text, &Limits::default()).unwrap_or_else(|errors| panic!("{errors}"));
        assert_eq!(set.text(), *text);
        assert_eq!(set.warnings(), [], "{name}");
        let is_vendor_check = name.starts_with("vendor-");
        assert_eq!(set.is_detectable(), !BASES.contains(name) && !is_vendor_check, "{name}");
        assert!(!set.sources().is_empty(), "{name} names no source");
        let is_about_members = set.id() != ARCHIVE_ONLY && set.declines().is_none();
        assert!(set.rule_ids().count() > 1 || is_vendor_check || !is_about_members, "{name}");
    }
    assert_eq!(built_in_rules().len(), BUILT_IN_FILES.len());
    for (set, (name, _)) in built_in_rules().iter().zip(BUILT_IN_FILES) {
        assert_eq!(format!("{}.toml", set.id()), *name);
        assert_eq!(find_built_in(set.id()).map(|found| found.id()), Some(set.id()));
    }
    assert!(find_built_in("example").is_none());
}

#[test]
fn built_in_rules_name_their_sources() {
    for (name, text) in BUILT_IN_FILES {
        for block in text.split("\n\n").filter(|block| block.contains("[[")) {
            // Similar rules share the comment of the first.
            let marked =
                ["doc", "seen", "source", "old", "guess"].iter().any(|mark| block.contains(&format!("# {mark}")));
            let follows = !block.starts_with('#');
            assert!(marked || follows, "{name}:\n{block}");
        }
    }
}

#[test]
fn the_template_shows_every_key() {
    for key in [
        "schema",
        "id",
        "title",
        "product",
        "versions",
        "sources",
        "[detect]",
        "all",
        "any",
        "none",
        "priority",
        "[archive]",
        "entries",
        "encryption",
        "end-marker",
        "trailing-data",
        "unique",
        "paths",
        "policy",
        "[[entry]]",
        "path",
        "count",
        "min",
        "max",
        "kind",
        "size",
        "mode",
        "severity",
        "why",
        "fix",
        "[[forbidden]]",
        "[[capture]]",
        "file-name",
        "fact",
        "entry",
        "as",
        "probe",
        "when",
        "[[pair]]",
        "key",
        "certificate",
        "issuer",
        "[[group]]",
        "number",
        "by",
        "first",
        "required",
        "[[reference]]",
        "from",
        "to",
        "[[raft]]",
        "wal",
        "snapshot",
        "max-age",
        "min-size-ratio",
        "limit",
        "[severity]",
        "[[coverage]]",
        "data",
        "status",
        "covered-by",
        "note",
    ] {
        let shown = RULE_TEMPLATE.lines().filter(|line| !line.starts_with('#')).any(|line| {
            line.starts_with(key) || line.contains(&format!("{{ {key} =")) || line.contains(&format!(", {key} ="))
        });
        assert!(shown, "{key}");
    }
}

const TEN_MISTAKES: &str = r#"schema = 2
id = "Own Rules"
title = "ten mistakes"
product = "own"

[detect]
priority = 1

[archive]
encription = "required"

[[entry]]
id = "key"
pth = "./key.pem"
path = "a**"
kind = "flie"
count = { min = 5, max = 3 }
why = "é{versoin}"

[[entry]]
id = "key"
path = "x"

[[capture]]
id = "version"
path = 'v([0-9]+'
"#;

#[test]
fn all_problems_are_reported_at_once() {
    let errors = errors(TEN_MISTAKES);
    let found: Vec<(usize, usize, &str, Option<&str>)> = errors
        .problems()
        .iter()
        .map(|problem| (problem.line, problem.column, problem.message.as_str(), problem.help.as_deref()))
        .collect();
    assert_eq!(
        found,
        [
            (1, 10, "schema 2 is not supported; this version of veritar reads schema 1", None),
            (2, 6, "invalid identifier `Own Rules`; use up to 64 lower-case letters, digits, `-` and `.`", None),
            (
                6,
                1,
                "[detect] needs a pattern in `all` or `any`",
                Some("remove [detect] if the rule set is only selected by name")
            ),
            (10, 1, "archive has no key `encription`", Some("did you mean `encryption`?")),
            (14, 1, "[[entry]] has no key `pth`", Some("did you mean `path`?")),
            (
                15,
                8,
                "invalid pattern: `**` must be a whole component",
                Some("`*` matches within a component, `**/` any number of components")
            ),
            (16, 8, "unknown kind `flie`", Some("did you mean `file`?")),
            (17, 26, "the maximum 3 is below the minimum 5", None),
            (21, 6, "duplicate identifier `key`, first used in line 13", None),
            (26, 8, "invalid regular expression: unclosed group", None),
        ]
    );
}

#[test]
fn problems_are_rendered_with_line_and_caret() {
    let rendered = errors(TEN_MISTAKES).to_string();
    assert!(rendered.starts_with(
        "error: schema 2 is not supported; this version of veritar reads schema 1\n --> own.toml:1:10\n  |\n1 | schema = 2\n  |          ^"
    ));
    for part in [
        "error: archive has no key `encription`\n  --> own.toml:10:1\n   |\n10 | encription = \"required\"\n   | ^^^^^^^^^^\n   |\n   = help: did you mean `encryption`?",
        "  --> own.toml:15:8\n   |\n15 | path = \"a**\"\n   |        ^^^^^",
        "  --> own.toml:17:26\n   |\n17 | count = { min = 5, max = 3 }\n   |                          ^",
    ] {
        assert!(rendered.contains(part), "{part}\nin\n{rendered}");
    }
    assert!(!rendered.contains('\u{1b}'));
    let styled = errors(TEN_MISTAKES).styled();
    assert!(styled.contains("\u{1b}["), "{styled}");
    assert_eq!(rendered.matches("error:").count(), 10);
}

/// A valid file, to add mistakes to.
const GOOD: &str = r#"schema = 1
id = "own"
title = "own rules"
product = "own"

[[entry]]
id = "key"
path = "key.pem"
why = "it is needed"
"#;

#[test]
fn each_mistake_is_reported_at_its_position() {
    set(GOOD);
    for (addition, line, column, message) in [
        ("surprise = 1", 10, 1, "[[entry]] has no key `surprise`"),
        ("probe = \"pem\"", 10, 9, "unknown probe `pem`"),
        ("when = \"x\"", 10, 8, "`when` must be a table, not a string"),
        ("when.version = \">=1\"", 10, 6, "no capture defines `version`"),
        ("[[raft]]\nid = \"r\"\nwal = \"c\"", 12, 7, "unknown [[entry]] `c`"),
        (
            "[[group]]\nid = \"g\"\npath = '^(?<n>[0-9]+)$'\nnumber = \"m\"\nwhy = \"x\"",
            13,
            10,
            "the expression has no group `m`",
        ),
        ("[severity]\n\"rule/mising\" = \"info\"", 11, 1, "unknown finding code `rule/mising`"),
        ("[severity]\n\"gzip/checksum\" = \"info\"", 11, 1, "a rule file cannot set the severity of `gzip/checksum`"),
        ("[severity]\n\"rule/missing\" = \"mild\"", 11, 18, "unknown severity `mild`"),
        (
            "[[entry]]\nid = \"wide\"\npath = [\"é\", 7]\nseverity = \"info\"",
            12,
            14,
            "`path` must be a list of strings, not 7",
        ),
        ("kind = 7", 10, 8, "`kind` must be a string or a list of strings, not 7"),
        ("count = {}", 10, 9, "`min` or `max` is required"),
        ("count.max = 0", 10, 13, "`max = 0` allows no members"),
        ("count.min = -1", 10, 13, "`min` must be a whole number that is not negative, not -1"),
        ("kind = \"directory\"\nsize.min = 1", 11, 1, "`size` is only valid for files, which `kind` excludes"),
        ("mode.max = \"0888\"", 10, 12, "invalid mode `0888`; use octal digits up to 7777, as in \"0600\""),
        ("mode.max = \"+600\"", 10, 12, "invalid mode `+600`; use octal digits up to 7777, as in \"0600\""),
        ("severity = \"fatal\"", 10, 12, "unknown severity `fatal`"),
        ("fix = \"look at {version}\"", 10, 7, "no capture defines `version`"),
        ("fix = \" \"", 10, 7, "the text is empty"),
        ("[[entry]]\nid = \"none\"\npath = []\nwhy = \"x\"", 10, 1, "`path` has no pattern"),
        ("[[entry]]\nid = \"two\"\npath = [\"a\", \"a\"]\nwhy = \"x\"", 12, 14, "duplicate pattern `a`"),
        (
            "[[entry]]\nid = \"open\"\npath = \"a{b\"\nwhy = \"x\"",
            12,
            8,
            "invalid pattern: unclosed alternate group; missing '}' (maybe escape '{' with '[{]'?)",
        ),
        ("[[capture]]\nid = \"c\"\npath = 'v([0-9]+)'", 12, 8, "the regular expression has no named group"),
        ("[[capture]]\nid = \"c\"", 10, 1, "[[capture]] needs `path`, `file-name` or `fact`"),
        (
            "[[capture]]\nid = \"c\"\npath = '(?<a>x)'\nfile-name = '(?<b>x)'",
            13,
            13,
            "`path`, `file-name` and `fact` cannot be combined; use one [[capture]] for each",
        ),
        (
            "[[capture]]\nid = \"c\"\npath = '(?<a>x)'\n[[capture]]\nid = \"d\"\npath = '(?<a>y)'",
            15,
            8,
            "duplicate group `a`, first used in line 12",
        ),
        ("[[coverage]]\ndata = \"x\"\nstatus = \"absent\"", 12, 10, "unknown status `absent`"),
        (
            "[[coverage]]\ndata = \"x\"\nstatus = \"included\"\ncovered-by = \"y\"",
            13,
            14,
            "`covered-by` is only valid for data that is absent",
        ),
        (
            "[[coverage]]\ndata = \"x\"\nstatus = \"included\"\n[[coverage]]\ndata = \"x\"\nstatus = \"included\"",
            14,
            8,
            "duplicate data `x`, first used in line 11",
        ),
        ("[detect]\nall = [\"a\"]\nnone = [\"a\"]", 12, 9, "the pattern `a` is in `none` and also in `all` or `any`"),
        ("[archive]\nentries.max = 5\nentries.min = 1\nentries.why = \"x\"", 11, 9, "entries has no key `max`"),
        ("[archive]\nunique = 1", 11, 10, "`unique` must be a word or a table, not 1"),
        ("[archive]\nmax-age = \"1 fortnight\"", 11, 11, "invalid duration `1 fortnight`"),
        (
            "[archive]\nmin-size-ratio = 2",
            11,
            18,
            "the ratio must be above 0 and at most 1; for example, 0.5 means half the previous size",
        ),
        ("[archive]\nencryption = { why = \"x\" }", 11, 14, "encryption has no `policy`"),
        ("x = ", 10, 5, "string values must be quoted, expected literal string"),
    ] {
        let errors = errors(&format!("{GOOD}{addition}\n"));
        let found: Vec<(usize, usize, &str)> =
            errors.problems().iter().map(|problem| (problem.line, problem.column, problem.message.as_str())).collect();
        assert_eq!(found, [(line, column, message)], "{addition}");
    }
}

#[test]
fn an_empty_file_is_refused() {
    let errors = errors("");
    let found: Vec<&str> = errors.problems().iter().map(|problem| problem.message.as_str()).collect();
    assert_eq!(
        found,
        ["the rule file checks nothing; add [[entry]], [[forbidden]], [[group]] or a requirement in [archive]"]
    );
    assert!(errors.to_string().contains("own.toml:1:1"));
}

#[test]
fn syntax_errors_hide_only_problems_that_follow_from_them() {
    let errors = errors("schema = 1\nid = \"own\"\n[[entry]]\nid = \"x\"\nkind = \"fish\"\npath = [\n");
    let found: Vec<(usize, &str)> =
        errors.problems().iter().map(|problem| (problem.line, problem.message.as_str())).collect();
    assert_eq!(found.first(), Some(&(5, "unknown kind `fish`")));
    assert!(found.iter().skip(1).all(|(line, _)| *line >= 6), "{found:?}");
    assert!(found.len() > 1);
}

#[test]
fn files_above_the_size_limit_are_not_parsed() {
    let mut limits = Limits::default();
    limits.set("rule-file-bytes", 10).unwrap();
    let errors = parse_rules("own.toml", GOOD, &limits).expect_err("the file is too long");
    assert_eq!(errors.problems().len(), 1);
    assert!(errors.to_string().contains("rule-file-bytes"));
}

#[test]
fn only_the_first_problems_are_listed() {
    let text = format!("{GOOD}{}", (0..250).map(|number| format!("x{number} = 1\n")).collect::<String>());
    let errors = errors(&text);
    assert_eq!(errors.problems().len(), 100);
    assert!(errors.to_string().ends_with("and 150 more problems in own.toml"));
}

#[test]
fn control_characters_are_escaped() {
    let text = format!("{GOOD}\"\\u001b[31m\" = \"\u{85}\u{202e}x\"\n");
    let rendered =
        parse_rules("evil\u{1b}[0m.toml", &text, &Limits::default()).expect_err("the file is invalid").to_string();
    assert!(!rendered.contains('\u{1b}'), "{rendered:?}");
}

// --- the built-in sets on good archives ---

#[test]
fn good_archives_are_recognised_and_pass() {
    for (id, members) in [
        ("ucp-3.2", ucp()),
        ("ucp-2.1", ucp_2()),
        ("dtr-2.9", dtr()),
        ("dtr-images", images()),
        ("swarm", swarm("var/lib/docker/swarm/")),
        ("swarm", swarm("./swarm/")),
        ("swarm", swarm("")),
    ] {
        let evaluation = auto(&members);
        assert_eq!(selected_id(&evaluation), id);
        assert_eq!(above_info(&evaluation), [], "{id}");
        assert!(evaluation.rule_sets[0].why.starts_with("recognised by "), "{}", evaluation.rule_sets[0].why);
        assert!(evaluation.coverage.iter().any(|line| line.status == CoverageStatus::Included));
        assert!(evaluation.coverage.iter().any(|line| line.status == CoverageStatus::AbsentByDesign));
    }
    assert_eq!(ucp().len(), 27);
}

#[test]
fn good_archives_pass_with_a_rule_set_selected_by_name() {
    let members = ucp();
    let named = find_built_in("ucp-3.2").unwrap();
    let evaluation =
        evaluate(vec![Arc::clone(named)], RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert_eq!(above_info(&evaluation), []);
    assert!(evaluation.rule_sets[0].why.starts_with("selected by name, and recognised by "));
}

#[test]
fn captures_find_version_replica_and_time() {
    let of = |members: &[Member]| auto(members).rule_sets[0].captures.clone();
    let pair = |name: &str, value: &str| (name.to_owned(), value.to_owned());
    let images_known = pair("image_table", "manifests");
    assert_eq!(
        of(&dtr()),
        [images_known.clone(), pair("tag_table", "tags"), pair("version", "2.9.4"), pair("mode", "online")]
    );
    let storage = pair("storage", "dtr-registry-1a2b3c4d5e6f/_data/docker");
    assert_eq!(of(&images()), [pair("replica", "1a2b3c4d5e6f"), storage, pair("above", "")]);
    let node = pair("node", "a1b2c3d4e5f6g7h8i9j0k1l2m");
    assert_eq!(of(&ucp()), [pair("epoch_ms", "1631549510123"), pair("orchestrator", "kube"), node]);
    let plain: Vec<Member> = dtr()
        .into_iter()
        .map(|member| file(String::from_utf8(member.path).unwrap().replace("v2.9.4-online", "v2.7.3"), 1))
        .collect();
    assert_eq!(of(&plain), [images_known, pair("tag_table", "tags"), pair("version", "2.7.3")]);
}

#[test]
fn the_file_name_contains_engine_host_and_time() {
    let members = swarm("var/lib/docker/swarm/");
    let facts = ArchiveFacts {
        file_name: Some("swarm-20.10.24-manager-1.example-1631549510+0200.tgz".to_owned()),
        bytes: 0,
        previous_bytes: None,
        ..complete(&members)
    };
    let evaluation = evaluate(built_in_rules().to_vec(), RuleSelection::Auto, &members, &facts, &Limits::default());
    let values: Vec<&str> = evaluation.rule_sets[0].captures.iter().map(|(_, value)| value.as_str()).collect();
    assert_eq!(values, ["var/lib/docker/swarm/certificates", "20.10.24", "manager-1.example", "1631549510", "+0200"]);
}

// --- the built-in sets on bad archives: still recognised, and failed by the right rule ---

#[test]
fn ucp_without_its_key_or_with_an_empty_one_fails() {
    let evaluation = auto(&without(ucp(), "server-certs/key.pem"));
    assert_eq!(selected_id(&evaluation), "ucp-3.2");
    let messages: Vec<(&str, &str)> =
        errors_in(&evaluation).iter().map(|finding| (finding.code.id, finding.message.as_str())).collect();
    assert_eq!(
        messages,
        [
            ("rule/entries", "found 26 members, expected at least 27 (including directories)"),
            ("rule/missing", "ucp-controller-server-certs/key.pem is missing"),
        ]
    );
    let missing = errors_in(&evaluation)[1];
    assert_eq!(missing.rule.as_deref(), Some("ucp-3.2#controller-key"));
    assert!(missing.why.is_some() && missing.fix.is_some());
    assert_eq!((missing.location.depth, missing.location.offset), (Depth(1), None));

    let evaluation = auto(&change(ucp(), "server-certs/key.pem", |member| member.size = 0));
    let [empty] = errors_in(&evaluation)[..] else { panic!("{evaluation:#?}") };
    assert_eq!((empty.code, empty.message.as_str()), (&code::RULE_SIZE, "member is empty, expected at least 1 byte"));
    assert_eq!(empty.location.entry.as_deref(), Some(&b"./ucp-controller-server-certs/key.pem"[..]));
    assert_eq!(empty.location.offset, Some(26 * 512));
}

#[test]
fn ucp_fails_without_any_single_entry() {
    for left_out in 0..ucp().len() {
        let mut members = ucp();
        let gone = members.remove(left_out);
        let evaluation = auto(&members);
        assert_eq!(selected_id(&evaluation), "ucp-3.2");
        assert!(errors_in(&evaluation).iter().any(|finding| finding.code == &code::RULE_ENTRIES), "{gone:?}");
    }
}

#[test]
fn a_directory_or_link_does_not_replace_the_key() {
    for kind in [EntryKind::Directory, EntryKind::Symlink, EntryKind::Hardlink] {
        let evaluation = auto(&change(ucp(), "server-certs/key.pem", |member| {
            member.kind = kind;
            member.size = 0;
        }));
        // The hard link has no target either.
        let [finding, ..] = errors_in(&evaluation)[..] else { panic!("{evaluation:#?}") };
        assert_eq!(errors_in(&evaluation).len(), if kind == EntryKind::Hardlink { 2 } else { 1 });
        let finding =
            errors_in(&evaluation).into_iter().find(|found| found.code == &code::RULE_KIND).unwrap_or(finding);
        assert_eq!(finding.message, format!("kind is {}, expected file", kind.as_str()));
    }
}

#[test]
fn a_readable_key_is_a_warning() {
    // Not more bits, but other ones.
    let evaluation = auto(&change(ucp(), "server-certs/key.pem", |member| member.mode = 0o440));
    assert_eq!(
        above_info(&evaluation).first().map(|(_, _, message, _)| *message),
        Some("mode 0440 grants more than 0600")
    );
    let evaluation = auto(&change(ucp(), "server-certs/key.pem", |member| member.mode = 0o644));
    assert_eq!(
        above_info(&evaluation),
        [("rule/mode", Severity::Warning, "mode 0644 grants more than 0600", Some("ucp-3.2#keys"))]
    );
}

#[test]
fn ucp_2_has_its_own_checks() {
    let evaluation = auto(&without(ucp_2(), "ucp-node-certs/key.pem"));
    assert_eq!(selected_id(&evaluation), "ucp-2.1");
    assert_eq!(errors_in(&evaluation)[0].message, "ucp-node-certs/key.pem is missing");
    let mut few = ucp_2();
    few.truncate(60);
    let evaluation = auto(&few);
    assert_eq!(selected_id(&evaluation), "ucp-2.1");
    assert_eq!(errors_in(&evaluation)[0].message, "found 60 members, expected at least 101 (including directories)");
}

#[test]
fn volumes_with_kubernetes_dumps_are_ucp_3_0_even_with_fewer_than_100_members() {
    let mut members = ucp_2();
    members.push(file("ucp-kubelet.json", 9_000));
    members.truncate(95);
    members.push(file("ucp-kube-proxy.json", 9_000));
    let evaluation = auto(&members);
    assert_eq!(selected_id(&evaluation), "ucp-3.0");
    assert_eq!(errors_in(&evaluation), Vec::<&Finding>::new());
}

#[test]
fn policies_for_the_whole_archive_are_checked() {
    let members = ucp();
    let good = complete(&members);
    for (facts, id, severity, message) in [
        (
            ArchiveFacts { end_marker: EndMarker::Missing, ..good.clone() },
            "rule/archive-form",
            Severity::Error,
            "the end-of-archive marker is missing, so the archive may be truncated after a member",
        ),
        (
            ArchiveFacts { trailing_bytes: 1_024, ..good.clone() },
            "rule/archive-form",
            Severity::Error,
            "1024 bytes of trailing data after the end-of-archive marker",
        ),
        (
            ArchiveFacts { encrypted: false, ..good.clone() },
            "rule/not-encrypted",
            Severity::Warning,
            "the archive is not encrypted; ucp-3.2 recommends encryption",
        ),
    ] {
        let evaluation = evaluate(built_in_rules().to_vec(), RuleSelection::Auto, &members, &facts, &Limits::default());
        let found: Vec<_> =
            above_info(&evaluation).into_iter().map(|(id, severity, message, _)| (id, severity, message)).collect();
        assert_eq!(found, [(id, severity, message)]);
    }
}

#[test]
fn missing_members_are_not_reported_for_incomplete_archives() {
    let members = ucp()[..10].to_vec();
    let facts = ArchiveFacts { is_complete: false, end_marker: EndMarker::Missing, ..complete(&members) };
    let versions = built_in_rules().iter().filter(|set| set.id() != "ucp-unknown").cloned().collect();
    let evaluation = evaluate(versions, RuleSelection::Auto, &members, &facts, &Limits::default());
    assert_eq!(selected_id(&evaluation), "ucp-3.2");
    // Without probe results the version is unknown, and one rule depends on it.
    let [finding, unknown] = &evaluation.findings[..] else { panic!("{evaluation:#?}") };
    assert_eq!((finding.code, unknown.code), (&code::RULES_NOT_JUDGED, &code::RULE_CONDITION_UNKNOWN));
    assert!(finding.message.contains("8 of the 16") && finding.message.contains("ucp-3.2"), "{}", finding.message);

    let none = evaluate(built_in_rules().to_vec(), RuleSelection::Auto, &[], &facts, &Limits::default());
    assert_eq!(none.findings.iter().map(|finding| finding.code).collect::<Vec<_>>(), [&code::RULES_NOT_JUDGED]);
    // Other violations are reported.
    let members = change(ucp(), "server-certs/key.pem", |member| member.size = 0);
    let evaluation = evaluate(built_in_rules().to_vec(), RuleSelection::Auto, &members, &facts, &Limits::default());
    assert_eq!(errors_in(&evaluation).len(), 1);
}

#[test]
fn dtr_without_its_first_property_or_with_two_versions_fails() {
    let evaluation = auto(&without(dtr(), "/properties/0"));
    assert_eq!(selected_id(&evaluation), "dtr-2.9");
    let [finding, gap] = errors_in(&evaluation)[..] else { panic!("{evaluation:#?}") };
    assert_eq!(finding.message, "the first row of the settings (*/rethink/properties/0) is missing");
    assert_eq!((gap.code, gap.rule.as_deref()), (&code::RULE_GAP, Some("dtr-2.9#numbers")));

    let mut two = dtr();
    two.push(file("dtr-backup-v2.8.1/rethink/tags/2", 80));
    let evaluation = auto(&two);
    let [finding] = errors_in(&evaluation)[..] else { panic!("{evaluation:#?}") };
    assert_eq!(finding.code, &code::RULE_CAPTURE_CONFLICT);
    assert_eq!(finding.message, "conflicting values for version: 2.8.1 and 2.9.4");
    assert!(evaluation.rule_sets[0].captures.iter().all(|(name, _)| name != "version"));

    let evaluation = auto(&change(dtr(), "/tags/1", |member| member.size = 0));
    assert_eq!(errors_in(&evaluation).iter().map(|finding| finding.code.id).collect::<Vec<_>>(), ["rule/size"]);
}

#[test]
fn images_without_a_blob_or_with_a_short_link_fail() {
    let evaluation = auto(&without(images(), "/data"));
    assert_eq!(selected_id(&evaluation), "dtr-images");
    assert_eq!(
        errors_in(&evaluation).iter().map(|finding| finding.rule.as_deref()).collect::<Vec<_>>(),
        [Some("dtr-images#blobs")]
    );
    let evaluation = auto(&change(images(), "/current/link", |member| member.size = 0));
    assert_eq!(errors_in(&evaluation)[0].message, "member is empty, expected at least 71 bytes");
    let mut by_id = without(images(), "/data");
    by_id.push(file("x/docker/registry/v2/blobs/id/1a/1a2b/data", 12));
    // Another registry does not replace the blobs.
    let missing = "every blob (docker/registry/v2/blobs/sha256/*/*/data) is missing";
    assert_eq!(above_info(&auto(&by_id)), [("rule/missing", Severity::Error, missing, Some("dtr-images#blobs"))]);
    let nested: Vec<Member> = images()
        .into_iter()
        .map(|member| Member { path: [b"var/lib/docker/volumes/", &member.path[..]].concat(), ..member })
        .collect();
    assert_eq!(above_info(&auto(&nested)), []);
}

#[test]
fn swarm_without_its_certificate_fails() {
    for prefix in ["var/lib/docker/swarm/", ""] {
        let evaluation = auto(&without(swarm(prefix), "swarm-node.crt"));
        assert_eq!(selected_id(&evaluation), "swarm");
        let [finding] = errors_in(&evaluation)[..] else { panic!("{evaluation:#?}") };
        assert_eq!(finding.message, "certificates/swarm-node.crt is missing");
        assert!(finding.why.as_ref().unwrap().contains("dockerd clears the whole directory"));
    }
}

#[test]
fn a_node_without_a_raft_log_fails() {
    let worker: Vec<Member> =
        swarm("swarm/").into_iter().filter(|member| !String::from_utf8_lossy(&member.path).contains("raft")).collect();
    let evaluation = auto(&worker);
    assert_eq!(selected_id(&evaluation), "swarm-worker");
    assert!(
        errors_in(&evaluation)
            .iter()
            .any(|finding| finding.why.as_ref().is_some_and(|why| why.contains("cannot restore the swarm")))
    );
}

#[test]
fn each_missing_member_of_a_swarm_is_reported() {
    for (end, severity) in [
        ("swarm-root-ca.crt", Severity::Error),
        ("swarm-node.key", Severity::Error),
        (".wal", Severity::Error),
        ("docker-state.json", Severity::Warning),
        ("/state.json", Severity::Warning),
    ] {
        let evaluation = auto(&without(swarm("./"), end));
        assert_eq!(selected_id(&evaluation), "swarm", "{end}");
        let found: Vec<_> = evaluation
            .findings
            .iter()
            .filter(|finding| finding.severity > Severity::Info)
            .map(|finding| (finding.code.id, finding.severity))
            .collect();
        assert_eq!(found, [("rule/missing", severity)], "{end}");
    }
    let mut members = swarm("");
    members.push(file("raft/snap-v3-encrypted/0000000000000002-0000000000000010.snap.broken", 9));
    members.push(file("raft/wal-v3-encrypted/1.tmp", 9));
    let evaluation = auto(&members);
    assert_eq!(
        above_info(&evaluation).iter().map(|(_, _, _, rule)| rule.unwrap()).collect::<Vec<_>>(),
        ["swarm#broken-snapshot", "swarm#engine-was-running"]
    );
}

#[test]
fn an_unknown_layout_is_reported_with_its_names() {
    let mut members: Vec<Member> = (0..12).map(|number| file(format!("top{number:02}/x"), 1)).collect();
    members.push(file(b"\x1b\xff/x", 1));
    let evaluation = auto(&members);
    assert_eq!(evaluation.rule_sets, []);
    let [finding, odd] = &evaluation.findings[..] else { panic!("{evaluation:#?}") };
    assert_eq!((finding.code, odd.code), (&code::RULES_NONE, &code::ENTRY_ODD_NAME));
    let known = built_in_rules().iter().filter(|set| set.is_detectable()).count();
    assert_eq!(
        finding.message,
        format!(
            "none of {known} rule sets recognises the layout; found 13 members (top-level names: \\x1b\\xff, top00, top01, \
             top02, top03, top04, top05, top06, top07, top08, ...)"
        )
    );
    let none = evaluate(Vec::new(), RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert_eq!(none.findings[0].code, &code::RULES_NONE, "an archive never passes without a rule set");
}

// --- selection ---

#[test]
fn the_most_specific_match_is_selected() {
    let with = |id: &str, detect: &str| {
        set(&format!("{}\n[detect]\n{detect}\n", GOOD.replace("\"own\"\ntitle", &format!("\"{id}\"\ntitle"))))
    };
    let members = [file("key.pem", 1), file("other", 1)];
    for (sets, selected, reason) in [
        ([with("aa", "any = [\"*.pem\"]\npriority = -1"), with("bb", "any = [\"other\"]")], "bb", "priority 0 over -1"),
        (
            [with("aa", "any = [\"*.pem\"]"), with("bb", "any = [\"other\", \"key*\", \"x\"]")],
            "bb",
            "2 matching [detect] patterns over 1",
        ),
        ([with("bb", "all = [\"*.pem\"]"), with("aa", "any = [\"other\"]")], "aa", "first in alphabetical order"),
    ] {
        let evaluation =
            evaluate(sets.to_vec(), RuleSelection::Auto, &members, &complete(&members), &Limits::default());
        assert_eq!(selected_id(&evaluation), selected);
        let several: Vec<&Finding> =
            evaluation.findings.iter().filter(|finding| finding.code == &code::RULES_SEVERAL).collect();
        assert_eq!(several.len(), 1);
        assert!(several[0].message.ends_with(&format!("{selected} was selected ({reason})")), "{}", several[0].message);
        assert!(evaluation.rule_sets[0].why.contains(reason));
    }
}

#[test]
fn detect_combines_all_any_and_none() {
    let own = set(&format!("{GOOD}\n[detect]\nall = [\"a\", \"b\"]\nany = [\"c\", \"d\"]\nnone = [\"e\"]\n"));
    for (paths, fits) in [
        (&["a", "b", "c"][..], true),
        (&["a", "b", "c", "d"], true),
        (&["a", "c"], false),
        (&["a", "b"], false),
        (&["a", "b", "c", "e"], false),
    ] {
        let members: Vec<Member> = paths.iter().map(|path| file(path, 1)).collect();
        let evaluation =
            evaluate(vec![Arc::clone(&own)], RuleSelection::Auto, &members, &complete(&members), &Limits::default());
        assert_eq!(evaluation.rule_sets.len(), usize::from(fits), "{paths:?}");
    }
    // Without [detect], a set is never selected automatically.
    let members = [file("key.pem", 1)];
    let evaluation = evaluate(vec![set(GOOD)], RuleSelection::Auto, &members, &complete(&members), &Limits::default());
    assert_eq!(evaluation.rule_sets, []);
}

#[test]
fn a_captured_version_can_exclude_a_set() {
    let text = format!(
        "{GOOD}[detect]\nany = [\"key.pem\"]\nwhen = {{ version = \"<2\" }}\n[[capture]]\nid = \"v\"\npath = '^v(?<version>[0-9.]+)$'\n"
    );
    let own = set(&text);
    for (more, fits) in [(None, true), (Some("v1.9"), true), (Some("v2.0"), false)] {
        let members: Vec<Member> = ["key.pem"].into_iter().chain(more).map(|path| file(path, 1)).collect();
        let evaluation =
            evaluate(vec![Arc::clone(&own)], RuleSelection::Auto, &members, &complete(&members), &Limits::default());
        assert_eq!(evaluation.rule_sets.len(), usize::from(fits), "{more:?}");
    }
    let unknown = errors(&format!("{GOOD}[detect]\nany = [\"key.pem\"]\nwhen = {{ version = \"<2\" }}\n"));
    assert_eq!(unknown.problems().len(), 1, "{unknown}");
}

#[test]
fn a_set_without_detect_is_selected_by_name_only() {
    let base = set(GOOD);
    assert!(!base.is_detectable());
    let members = [file("key.pem", 1)];
    let auto =
        evaluate(vec![Arc::clone(&base)], RuleSelection::Auto, &members, &complete(&members), &Limits::default());
    assert_eq!(auto.rule_sets, []);
    let named = evaluate(vec![base], RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert_eq!(named.rule_sets.len(), 1);
}

#[test]
fn all_sets_selected_by_name_apply() {
    let members = swarm("");
    let sets = ["ucp-3.2", "dtr-2.9"].map(|id| Arc::clone(find_built_in(id).unwrap()));
    let evaluation = evaluate(sets.to_vec(), RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert_eq!(evaluation.rule_sets.len(), 2);
    for id in ["ucp-3.2#controller-key", "dtr-2.9#properties"] {
        assert!(errors_in(&evaluation).iter().any(|finding| finding.rule.as_deref() == Some(id)), "{id}");
    }
    assert!(evaluation.rule_sets[0].why.contains("does not recognise"));
    assert!(evaluation.coverage.iter().any(|line| line.set == "dtr-2.9"));
}

// --- rules ---

#[test]
fn counts_and_optional_rules() {
    let text =
        |count: &str| format!("{GOOD}[[entry]]\nid = \"many\"\npath = [\"m/*\", \"m/1*\"]\n{count}\nwhy = \"x\"\n");
    let members = |number: usize| -> Vec<Member> {
        (0..number).map(|index| file(format!("m/1{index}"), 1)).chain([file("key.pem", 1)]).collect()
    };
    for (count, number, message) in [
        ("count.min = 3", 3, None),
        ("count.min = 3", 2, Some("found 2 members matching m/* or m/1*, expected at least 3")),
        ("count.max = 2", 2, None),
        ("count.max = 2", 3, Some("found 3 members matching m/* or m/1*, expected at most 2")),
        ("count.max = 2", 0, Some("m/* or m/1* is missing")),
    ] {
        let evaluation = apply(&text(count), &members(number));
        let found: Vec<&str> = errors_in(&evaluation).iter().map(|finding| finding.message.as_str()).collect();
        assert_eq!(found, message.into_iter().collect::<Vec<_>>(), "{count} {number}");
    }
    let evaluation = apply(&text("count.min = 0"), &members(0));
    let [finding] = &evaluation.findings[..] else { panic!("{evaluation:#?}") };
    assert_eq!((finding.code, finding.severity), (&code::RULE_UNMATCHED, Severity::Info));
    assert_eq!(finding.rule.as_deref(), Some("own#many"));
}

#[test]
fn sizes_and_severities() {
    let text = |more: &str| GOOD.replace("why", &format!("size = {{ min = 2, max = 4 }}\n{more}\nwhy"));
    for (size, message) in [
        (1, Some("size is 1 byte, expected at least 2 bytes")),
        (2, None),
        (4, None),
        (5, Some("size is 5 bytes, expected at most 4 bytes")),
    ] {
        let evaluation = apply(&text(""), &[file("./key.pem", size)]);
        assert_eq!(errors_in(&evaluation).first().map(|finding| finding.message.as_str()), message);
    }
    let evaluation = apply(&text("severity = \"info\""), &[file("key.pem", 0)]);
    assert_eq!(evaluation.findings[0].severity, Severity::Info);
}

#[test]
fn unsafe_and_duplicate_paths() {
    let members = [file("key.pem", 1), file("./key.pem", 2), file("/etc/passwd", 1), file("../x", 1)];
    let findings = |archive: &str| -> Vec<(&'static str, Severity, Option<String>)> {
        apply(&format!("{GOOD}[archive]\n{archive}\n"), &members)
            .findings
            .into_iter()
            .map(|finding| {
                (finding.code.id, finding.severity, finding.location.entry.map(|path| String::from_utf8(path).unwrap()))
            })
            .collect()
    };
    let path = |path: &str| Some(path.to_owned());
    assert_eq!(
        findings("unique = true"),
        [
            ("entry/unsafe-path", Severity::Error, path("../x")),
            ("entry/unsafe-path", Severity::Warning, path("/etc/passwd")),
            ("entry/duplicate", Severity::Error, path("./key.pem")),
        ]
    );
    assert_eq!(findings("unique = false\npaths = \"any\""), []);
    assert!(findings("paths = \"warn\"").iter().all(|(_, severity, _)| *severity == Severity::Warning));
    // For an unknown layout they are warnings.
    let evaluation = auto(&members);
    assert_eq!(errors_in(&evaluation).iter().map(|finding| finding.code).collect::<Vec<_>>(), [&code::RULES_NONE]);
    assert_eq!(evaluation.findings.iter().filter(|finding| finding.severity == Severity::Warning).count(), 3);
}

#[test]
fn the_limit_for_unique_paths_is_reported() {
    let mut limits = Limits::default();
    limits.set("unique-paths", 2).unwrap();
    let members: Vec<Member> = ["key.pem", "b", "c", "c", "b"].iter().map(|path| file(path, 1)).collect();
    let text = format!("{GOOD}[archive]\nunique = true\n");
    let evaluation = evaluate(vec![set(&text)], RuleSelection::Named, &members, &complete(&members), &limits);
    assert_eq!(
        above_info(&evaluation),
        [
            (
                "limit/reached",
                Severity::Error,
                "2 paths were checked for duplicates, but 2 were not; raise `--limit unique-paths`",
                Some("own#archive.unique")
            ),
            ("entry/duplicate", Severity::Error, "an earlier member has the same path", Some("own#archive.unique")),
        ]
    );
}

#[test]
fn findings_are_capped_by_code_and_severity() {
    let mut limits = Limits::default();
    limits.set("findings-per-code", 3).unwrap();
    let text = format!(
        "{GOOD}[[forbidden]]\nid = \"soft\"\npath = \"s/*\"\nseverity = \"warning\"\n[[forbidden]]\nid = \"hard\"\npath = \"h\"\nwhy = \"x\"\n"
    );
    let mut members: Vec<Member> = (0..10).map(|number| file(format!("s/{number}"), 1)).collect();
    members.extend([file("h", 1), file("key.pem", 1)]);
    let evaluation = evaluate(vec![set(&text)], RuleSelection::Named, &members, &complete(&members), &limits);
    let of = |severity| evaluation.findings.iter().filter(|finding| finding.severity == severity).count();
    assert_eq!((of(Severity::Error), of(Severity::Warning)), (1, 3));
    let last = evaluation.findings.last().unwrap();
    assert_eq!(last.code, &code::LIMIT_FINDINGS);
    assert_eq!(
        last.message,
        "7 more rule/forbidden findings (warning) not listed; --limit findings-per-code=N lists more"
    );

    limits.set("findings-per-code", 0).unwrap();
    let evaluation = evaluate(vec![set(&text)], RuleSelection::Named, &members, &complete(&members), &limits);
    assert_eq!(errors_in(&evaluation).len(), 1, "a limit never makes an archive pass");
}

#[test]
fn texts_contain_captured_values() {
    let text = format!(
        "{}[[capture]]\nid = \"v\"\npath = '^v(?<version>[^/]+)/(?<never>x)?'\n",
        GOOD.replace("it is needed", "version {version} needs it, not {never}; {x y}")
    );
    let evaluation = apply(&text, &[file("v1.2/a", 1)]);
    assert_eq!(errors_in(&evaluation)[0].why.as_deref(), Some("version 1.2 needs it, not (unknown); {x y}"));
    let unmatched = apply(&text, &[file("key.pem", 1)]);
    assert_eq!(unmatched.findings[0].code, &code::RULE_UNMATCHED);
}

#[test]
fn paths_that_are_not_utf8_are_matched_as_bytes() {
    let text = format!("{GOOD}[[forbidden]]\nid = \"x\"\npath = \"bad/*.txt\"\nwhy = \"x\"\n");
    let evaluation = apply(&text, &[file("key.pem", 1), file(b"bad/\xff\xfe.txt", 1)]);
    assert_eq!(errors_in(&evaluation)[0].location.entry.as_deref(), Some(&b"bad/\xff\xfe.txt"[..]));
}

// --- properties ---

/// The effect of an extraction depends on the order of the entries. It has its own tests.
fn depends_on_order(finding: &Finding) -> bool {
    let is_of_one_member = finding.code == &code::ENTRY_UNSAFE_PATH;
    finding.code.id.starts_with("entry/") && (!is_of_one_member || finding.message.contains("absolute path"))
}

fn comparable(evaluation: &Evaluation) -> Vec<String> {
    let mut lines: Vec<String> = evaluation
        .findings
        .iter()
        .filter(|finding| !depends_on_order(finding))
        .map(|finding| {
            format!(
                "{} {:?} {} {:?} {:?}",
                finding.code.id, finding.severity, finding.message, finding.rule, finding.why
            )
        })
        .collect();
    lines.sort();
    lines.push(format!("{:?} {:?}", evaluation.rule_sets, evaluation.coverage));
    lines
}

/// A listing of one of the products, with some members removed, changed or added.
fn listings() -> impl Strategy<Value = Vec<Member>> {
    let base = prop_oneof![Just(ucp()), Just(dtr()), Just(images()), Just(swarm("swarm/")), Just(Vec::new())];
    let strange = prop::collection::vec(
        ("(\\./|/|)[a-c./]{0,8}|dtr-backup-v[12]/a|ucp-backup/[12]/x|raft/[ab].snap.broken", 0_u64..3, 0_usize..10),
        0..8,
    );
    (base, prop::collection::vec(any::<prop::sample::Index>(), 0..4), strange).prop_map(
        |(mut members, lost, strange)| {
            for index in lost {
                if !members.is_empty() {
                    members.remove(index.index(members.len()));
                }
            }
            members.extend(
                strange.into_iter().map(|(path, size, kind)| Member { kind: EntryKind::ALL[kind], ..file(path, size) }),
            );
            members
        },
    )
}

proptest! {
    #![proptest_config(ProptestConfig { cases: by_tier(64, 256), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn the_result_does_not_depend_on_the_order_of_entries(
        (members, shuffled) in listings().prop_flat_map(|members| (Just(members.clone()), Just(members).prop_shuffle()))
    ) {
        prop_assert_eq!(comparable(&auto(&members)), comparable(&auto(&shuffled)));
    }

    #[test]
    fn the_result_does_not_depend_on_other_candidates(members in listings()) {
        let together = auto(&members);
        if let Some(selected) = together.rule_sets.first() {
            let alone = evaluate(
                vec![Arc::clone(find_built_in(&selected.id).unwrap())], RuleSelection::Auto, &members, &complete(&members), &Limits::default(),
            );
            // Further products add the findings of their own rules.
            let is_own = |rule: &String| rule.starts_with(&format!("{}#", selected.id));
            let rules = |evaluation: &Evaluation| -> Vec<Finding> {
                let own = evaluation.findings.iter().filter(|finding| finding.rule.as_ref().is_none_or(is_own));
                // Findings about extraction name the strictest of the rule sets that apply.
                let own = own.filter(|finding| together.rule_sets.len() == 1 || finding.code.area() != "entry");
                own.filter(|finding| ![&code::RULES_SEVERAL, &code::RULES_OTHER_PRODUCT].contains(&finding.code)).cloned().collect()
            };
            prop_assert_eq!(rules(&together), rules(&alone));
        }
    }

    #[test]
    fn the_parser_never_panics(text in any::<String>()) {
        if let Err(errors) = parse_rules("any.toml", &text, &Limits::default()) {
            prop_assert!(!errors.to_string().is_empty());
        }
    }

    #[test]
    fn the_parser_never_panics_on_damaged_rule_files(
        file in 0..BUILT_IN_FILES.len() + 1,
        at in any::<prop::sample::Index>(),
        length in 0_usize..40,
        instead in "[\\PC\n\r\\]\\[={}\"'#.,]{0,6}",
    ) {
        let text = BUILT_IN_FILES.get(file).map_or(RULE_TEMPLATE, |(_, text)| text);
        let characters: Vec<char> = text.chars().collect();
        let start = at.index(characters.len());
        let end = (start + length).min(characters.len());
        let damaged: String = characters[..start].iter().copied().chain(instead.chars()).chain(characters[end..].iter().copied()).collect();
        if let Err(errors) = parse_rules("damaged.toml", &damaged, &Limits::default()) {
            prop_assert!(!errors.problems().is_empty());
            for problem in errors.problems() {
                prop_assert!(damaged.get(problem.span.clone()).is_some(), "{:?}", problem);
                prop_assert!(problem.line <= damaged.lines().count().max(1) + 1);
            }
            prop_assert!(errors.to_string().contains("damaged.toml:"));
        }
    }
}

#[test]
fn a_set_that_matches_nothing_is_reported() {
    let text = "schema = 1\nid = \"site\"\ntitle = \"Site\"\nproduct = \"site\"\n\n[[entry]]\nid = \"x\"\n\
                path = \"x/**\"\ncount.min = 0\nwhy = \"it is wanted\"\n";
    let set = Arc::new(parse_rules("site.toml", text, &Limits::default()).expect("a good rule file"));
    let members = [file("y/1", 1)];
    let evaluation =
        evaluate(vec![Arc::clone(&set)], RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert!(evaluation.findings.iter().any(|finding| finding.code == &code::RULES_IDLE), "{evaluation:#?}");
    let members = [file("x/1", 1)];
    let evaluation = evaluate(vec![set], RuleSelection::Named, &members, &complete(&members), &Limits::default());
    assert!(!evaluation.findings.iter().any(|finding| finding.code == &code::RULES_IDLE), "{evaluation:#?}");
}
