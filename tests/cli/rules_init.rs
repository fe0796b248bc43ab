//! Drafts from good archives: the archive passes its draft, and fails a strict one without any single member.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use proptest::prelude::*;
use support::launch::{run, tool};
use support::rules::{Member, directory, entry, file};
use support::{at, by_tier, corpus, options, passphrase, program, scratch, secrets, whole};
use veritar_archive::{MemberAction, Sink};
use veritar_core::code::Severity;
use veritar_core::{Depth, Entry, EntryKind, Limits, normalized, parent_path};
use veritar_rule::{
    ArchiveFacts, Draft, DraftError, DraftInfo, EndMarker, Evaluation, RuleEvaluator, RuleSelection, RuleSet,
    parse_rules,
};
use veritar_verify::{Archive, Outcome, Verdict, verify, walk};

/// The archives of the corpus that pass.
fn good() -> Vec<PathBuf> {
    let mut found = Vec::new();
    for folder in ["good", "kept"] {
        for item in std::fs::read_dir(corpus().join(folder)).unwrap() {
            let path = item.unwrap().path();
            let Some(archive) = path.to_str().unwrap().strip_suffix(".expect") else { continue };
            if std::fs::read_to_string(&path).unwrap().contains("verdict = \"pass\"") {
                found.push(PathBuf::from(archive));
            }
        }
    }
    found.sort();
    assert!(found.len() > 10, "{found:?}");
    found
}

/// The strict draft, which requires every member.
fn drafted(archive: &Path) -> String {
    drafted_with(archive, &["--strict"])
}

fn drafted_with(archive: &Path, options: &[&str]) -> String {
    let init = ["rules", "init", "--quiet", "--from", archive.to_str().unwrap(), "--passphrase-file", &passphrase()];
    let (code, out, error) = run(&[&init, options].concat());
    assert_eq!(code, 0, "{}: {error}", archive.display());
    out
}

fn set(text: &str) -> Arc<RuleSet> {
    Arc::new(parse_rules("draft.toml", text, &Limits::default()).unwrap_or_else(|errors| panic!("{errors}\n{text}")))
}

fn verified(archive: Archive, rules: &Arc<RuleSet>, selection: RuleSelection) -> Outcome {
    let mut options = options(2);
    (options.rules, options.selection) = (vec![Arc::clone(rules)], selection);
    // The day of the draft, because certificates expire.
    let today = std::time::SystemTime::now().duration_since(std::time::UNIX_EPOCH).unwrap().as_secs();
    options.read.restore_time = Some(today.try_into().unwrap());
    verify(archive, &options, &mut secrets()).unwrap()
}

/// The members of an archive.
#[derive(Default)]
struct Listing(Vec<Member>);

impl Sink for Listing {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let Entry { kind, size, mode, .. } = *entry;
        self.0.push(Member { path: entry.path.to_vec(), kind, size, mode });
        MemberAction::Skip
    }
}

fn listing(path: &Path) -> Vec<Member> {
    let result = walk(Archive::at(path), Listing::default(), &options(1).read, &mut secrets()).unwrap();
    result.settle().into_parts().1.unwrap_or_else(|| panic!("{} cannot be opened", path.display())).0
}

fn evaluated<'m>(
    rules: &Arc<RuleSet>,
    selection: RuleSelection,
    members: impl Iterator<Item = &'m Member>,
) -> Evaluation {
    let mut evaluator = RuleEvaluator::new(vec![Arc::clone(rules)], selection, Depth(0), &Limits::default());
    let mut entries = 0;
    for (index, member) in members.enumerate() {
        evaluator.entry(&entry(index, member));
        entries += 1;
    }
    evaluator.finish(&ArchiveFacts {
        encrypted: true,
        entries,
        is_complete: true,
        end_marker: EndMarker::Complete,
        trailing_bytes: 0,
        file_name: None,
        bytes: 0,
        previous_bytes: None,
    })
}

/// The errors of rules about members. Those about the whole archive would hide whether any rule is about the member,
/// and a generated listing may have links and duplicates that the extraction check reports.
fn broken(evaluation: &Evaluation) -> Vec<String> {
    let errors = evaluation.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let of = errors.filter(|finding| finding.rule.as_deref().is_some_and(|rule| !rule.contains("#archive.")));
    of.map(|finding| format!("{} {}: {}", finding.code.id, finding.rule.as_deref().unwrap_or(""), finding.message))
        .collect()
}

fn is_root(member: &Member) -> bool {
    normalized(&member.path).is_empty()
}

/// Checks that the complete listing breaks no rule, and that each listing without one file or empty folder does.
fn check_every_member_is_required(rules: &Arc<RuleSet>, members: &[Member], selection: RuleSelection, text: &str) {
    assert_eq!(broken(&evaluated(rules, selection, members.iter())), Vec::<String>::new(), "{text}");
    let full: HashSet<Vec<u8>> = members.iter().map(|member| parent_path(&normalized(&member.path)).to_vec()).collect();
    let is_full = |member: &Member| member.kind == EntryKind::Directory && full.contains(&*normalized(&member.path));
    // Without its only member, nothing is left to recognise.
    let others = members.iter().enumerate().filter(|(_, member)| members.len() > 1 && !is_root(member));
    for (dropped, member) in others.filter(|(_, member)| !is_full(member)) {
        let rest = members.iter().enumerate().filter(|(index, _)| *index != dropped).map(|(_, member)| member);
        let evaluation = evaluated(rules, selection, rest);
        let name = member.path.escape_ascii();
        assert!(!evaluation.rule_sets.is_empty(), "not recognised without {name}\n{text}");
        assert!(!broken(&evaluation).is_empty(), "no rule requires {name}\n{text}");
    }
}

#[test]
#[ignore = "nightly: tries many variants"]
fn good_archives_pass_their_drafts_which_require_every_member() {
    for archive in good().into_iter().step_by(by_tier(3, 1)) {
        let name = archive.display();
        let text = drafted(&archive);
        let rules = set(&text);
        let selection = if rules.is_detectable() { RuleSelection::Auto } else { RuleSelection::Named };
        let outcome = verified(Archive::at(&archive), &rules, selection);
        assert_eq!(outcome.verdict, Verdict::Pass, "{name}: {:#?}\n{text}", outcome.findings);
        assert_eq!(outcome.rules.len(), 1, "{name}");
        // The only warning of the rules is that the archive is not encrypted.
        let warnings: Vec<_> =
            outcome.findings.iter().filter(|finding| finding.severity == Severity::Warning).collect();
        let by_rules = warnings.iter().filter_map(|finding| finding.rule.as_deref());
        let unexpected: Vec<_> = by_rules.filter(|rule| !rule.ends_with("#archive.encryption")).collect();
        assert!(unexpected.is_empty(), "{name}: {warnings:#?}");
        check_every_member_is_required(&rules, &listing(&archive), selection, &text);
    }
}

/// The number of members, and a tar archive of those for which `keep` returns a new name.
fn rebuilt(archive: &Path, keep: impl Fn(usize, &str) -> Option<String>) -> (usize, Vec<u8>) {
    let bytes = std::fs::read(archive).unwrap();
    let mut reader = tar::Archive::new(bytes.as_slice());
    let mut builder = tar::Builder::new(Vec::new());
    let mut count = 0;
    for (index, entry) in reader.entries().unwrap().enumerate() {
        let mut entry = entry.unwrap();
        count += 1;
        let path = String::from_utf8(entry.path_bytes().into_owned()).unwrap();
        let mut header = entry.header().clone();
        if let Some(path) = keep(index, &path) {
            builder.append_data(&mut header, path, &mut entry).unwrap();
        }
    }
    (count, builder.into_inner().unwrap())
}

#[test]
fn archives_without_a_single_member_fail() {
    for name in ["good/dtr-2.9.4-metadata.tar", "good/ucp-mke-3.4.5.tar"] {
        let archive = corpus().join(name);
        let rules = set(&drafted(&archive));
        let (count, all) = rebuilt(&archive, |_, path| Some(path.to_owned()));
        let outcome = verified(Archive::from_source("all", whole(&all)), &rules, RuleSelection::Auto);
        assert_eq!(outcome.verdict, Verdict::Pass, "{name}: {:#?}", outcome.findings);
        for dropped in 0..count {
            let (_, bytes) = rebuilt(&archive, |index, path| (index != dropped).then(|| path.to_owned()));
            let outcome = verified(Archive::from_source("one less", whole(&bytes)), &rules, RuleSelection::Auto);
            assert_eq!(outcome.verdict, Verdict::Fail, "{name} without member {dropped}");
            let mut findings = outcome.findings.iter();
            let is_expected = |id: &str| ["rule/missing", "rule/entries"].contains(&id);
            assert!(findings.any(|finding| is_expected(finding.code.id)), "{name} without member {dropped}");
        }
    }
}

#[test]
fn the_next_backup_passes_the_draft() {
    for (name, changes) in [
        (
            "good/ucp-mke-3.4.5.tar",
            &[
                ("1631549510123", "1731549510999"),
                ("k3xq0v9p2m7c5w8t1z6r4y0b3", "z9xq0v9p2m7c5w8t1z6r4y0zz"),
                ("a7d1f5h9j3l6n0q4s8u2w6y1c", "b8d1f5h9j3l6n0q4s8u2w6y9d"),
            ][..],
        ),
        ("good/dtr-2.9.4-metadata.tar", &[("v2.9.4", "v2.9.16")]),
    ] {
        let archive = corpus().join(name);
        let renamed = |path: &str| changes.iter().fold(path.to_owned(), |path, (from, to)| path.replace(from, to));
        let (_, bytes) = rebuilt(&archive, |_, path| Some(renamed(path)));
        for options in [&[][..], &["--strict"]] {
            let rules = set(&drafted_with(&archive, options));
            let outcome = verified(Archive::from_source("tomorrow", whole(&bytes)), &rules, RuleSelection::Auto);
            assert_eq!(outcome.verdict, Verdict::Pass, "{name} {options:?}: {:#?}", outcome.findings);
        }
    }
}

/// The table of the rule with this path, as toml reads it.
fn entry_of(text: &str, path: &str) -> toml::Table {
    let file: toml::Table = toml::from_str(text).unwrap();
    let entries = file["entry"].as_array().unwrap().iter().map(|entry| entry.as_table().unwrap());
    let mut found = entries.filter(|entry| entry["path"].as_str() == Some(path));
    found.next().unwrap_or_else(|| panic!("no rule for {path}\n{text}")).clone()
}

#[test]
fn drafts_have_kinds_sizes_modes_and_probes() {
    let text = drafted(&corpus().join("good/ucp-mke-3.4.5.tar"));
    assert!(text.contains("extends = \"ucp-3.2\""), "{text}");
    let key = entry_of(&text, "ucp-controller-server-certs/key.pem");
    assert_eq!(key["probe"].as_str(), Some("private-key"));
    assert_eq!(key["mode"]["max"].as_str(), Some("0600"));
    assert_eq!(key["size"]["min"].as_integer(), Some(1));
    assert_eq!(entry_of(&text, "ucp-backup/*/etcd.backup.db")["probe"].as_str(), Some("etcd-snapshot"));
    assert_eq!(entry_of(&text, "ucp-backup/*/auth-store.tar.gz")["probe"].as_str(), Some("archive"));
    assert_eq!(entry_of(&text, "ucp-kv.json")["probe"].as_str(), Some("json"));
    entry_of(&text, "ucp-manager-agent.*.json");
    // It is empty, so it has no probe.
    let empty = entry_of(&text, "ucp-controller-server-certs/client_ca.pem");
    assert!(!empty.contains_key("size") && !empty.contains_key("probe"), "{empty:?}");

    let text = drafted(&corpus().join("good/dtr-2.9.4-metadata.tar"));
    assert_eq!(entry_of(&text, "dtr-backup-v*-online/rethink/tags")["kind"].as_str(), Some("directory"));
    assert_eq!(entry_of(&text, "dtr-backup-v*-online/rethink/properties/*")["count"]["min"].as_integer(), Some(4));

    let text = drafted(&corpus().join("kept/registry-2.8.2.tar"));
    let blobs = entry_of(&text, "dtr-registry-*/_data/docker/registry/v2/blobs/sha256/*/*/data");
    assert_eq!(blobs["probe"].as_str(), Some("registry-blob"));
    assert!(blobs["count"]["min"].as_integer().unwrap() > 3);

    let text = drafted(&corpus().join("good/ucp-mke-3.4.5.tar.pgp"));
    assert!(text.contains("encryption = \"required\""), "{text}");
}

/// Half a database must not pass the draft.
#[test]
fn databases_and_dumps_are_checked_by_drafts() {
    if !program("sqlite3") {
        return;
    }
    let folder = scratch();
    let shell = |script: &str| {
        let output = tool("sh").args(["-e", "-c", script]).current_dir(folder.path()).output().unwrap();
        assert!(output.status.success(), "{output:?}");
    };
    shell(
        "mkdir shop; cd shop; sqlite3 orders.db 'create table a (b); insert into a values (1), (2)'
         sqlite3 orders.db .dump > dump-2026-12-14.sql; gzip -c dump-*.sql > dump.sql.gz; gzip -c orders.db > orders.gz
         echo 'create table a (b);' > schema.sql; echo 'port: 1' > shop.yml; cd ..; tar cf good.tar shop",
    );
    let text = drafted_with(&folder.path().join("good.tar"), &[]);
    let probe = |path: &str| entry_of(&text, path).get("probe").map(|probe| format!("{probe:?}"));
    assert!(probe("shop/orders.db").unwrap().contains("sqlite"));
    assert!(probe("shop/dump-*.sql").unwrap().contains("sql-dump"));
    assert!(probe("shop/dump.sql.gz").unwrap().contains("sql-dump"));
    assert!(probe("shop/orders.gz").unwrap().contains("any"));
    assert_eq!((probe("shop/schema.sql"), probe("shop/shop.yml")), (None, None));
    let rules = folder.path().join("rules.toml");
    std::fs::write(&rules, &text).unwrap();
    let verify =
        || run(&["verify", "--rules", rules.to_str().unwrap(), folder.path().join("good.tar").to_str().unwrap()]);
    let (code, out, _) = verify();
    assert!(code == 0 && !out.contains("relaxed"), "{out}");
    for cut in ["orders.db", "dump-2026-12-14.sql", "dump.sql.gz"] {
        shell(&format!("cp shop/{cut} whole; truncate -s -12 shop/{cut}; tar cf good.tar shop; mv whole shop/{cut}"));
        assert_eq!(verify().0, 1, "{cut}");
    }
}

#[test]
fn exit_codes_of_drafting() {
    let init = |more: &[&str]| run(&[&["rules", "init", "--quiet"], more].concat());
    let good = at("good/ucp-mke-3.4.5.tar");
    for (arguments, expected) in [
        (vec!["--from", &at("bad/bzip2-checksum.tar.bz2")], 1),
        (vec!["--from", &at("bad/compress-truncated.tar.Z")], 1),
        (vec!["--from", &at("bad/directory-hides-member.tar")], 1),
        (vec!["--from", &at("kept/ucp-mke-3.4.5.tar.gpg")], 3),
        (vec!["--from", "/nonexistent"], 4),
        (vec!["--from", &good, "--id", "Not an id"], 2),
        (vec!["--from", &good, "--product", ""], 2),
        (vec![], 2),
    ] {
        let (code, out, error) = init(&arguments);
        assert_eq!((code, out.as_str()), (expected, ""), "{arguments:?}: {error}");
        assert!(!error.is_empty(), "{arguments:?}");
    }
    let cut = scratch();
    let path = cut.path().join("cut.tar");
    let bytes = std::fs::read(&good).unwrap();
    std::fs::write(&path, &bytes[..bytes.len() / 2]).unwrap();
    let (code, out, error) = init(&["--from", path.to_str().unwrap()]);
    assert_eq!((code, out.as_str()), (1, ""), "{error}");
    let (code, out, error) = init(&["--from", &good, "--limit", "draft-bytes=1000"]);
    assert_eq!((code, out.as_str()), (3, ""));
    assert!(error.contains("--limit draft-bytes"), "{error}");

    // A member that is an archive.
    let inside = "ucp-backup/1631549510123/auth-store.tar.gz";
    let (code, out, error) = init(&["--from", &good, "--inside", inside]);
    assert_eq!(code, 0, "{error}");
    assert_eq!(set(&out).id(), "auth-store");
    assert_eq!(init(&["--from", &good, "--inside", "nothing"]).0, run(&["verify", "--inside", "nothing", &good]).0);

    // The options are in the file, and the file is valid.
    let (code, out, _) = init(&["--from", &good, "--id", "mine", "--title", "a \"b\"\n{version}", "--product", "p"]);
    assert_eq!(code, 0);
    let rules = cut.path().join("mine.toml");
    std::fs::write(&rules, &out).unwrap();
    let rules = rules.to_str().unwrap();
    assert_eq!(set(&out).title(), "a \"b\"\n{version}");
    let (code, out, error) = run(&["rules", "check", rules]);
    assert_eq!(code, 0, "{error}");
    assert!(out.contains("valid (mine, "), "{out}");
    assert_eq!(run(&["verify", "--rules", rules, &good]).0, 0);
    assert_eq!(run(&["verify", "--rules", rules, &at("good/dtr-2.9.4-metadata.tar")]).0, 1);
}

fn info(members: usize) -> DraftInfo {
    let (id, title, product) = ("own".to_owned(), "own".to_owned(), "own".to_owned());
    let entries = members as u64;
    DraftInfo { id, title, product, source: "x".to_owned(), entries, ..DraftInfo::default() }
}

fn draft(members: &[Member], limits: &Limits) -> Result<String, DraftError> {
    let mut draft = Draft::new(limits);
    for (index, member) in members.iter().enumerate() {
        draft.entry(&entry(index, member));
    }
    draft.finish(&info(members.len()))
}

/// A name, the minimum number of rules, and the path of each member.
type Shape = (&'static str, usize, fn(usize) -> String);

#[test]
fn large_archives_make_few_rules() {
    const MEMBERS: usize = 12_000;
    // The minimum number of rules excludes drafts that fold everything into one pattern.
    let shapes: [Shape; 6] = [
        ("one folder", 1, |number| format!("data/name-{number:06}x.txt")),
        ("blobs", 1, |number| format!("b/sha256/{:02x}/{:02x}{:062x}/data", number % 256, number % 256, number)),
        ("folders", 1, |number| format!("folder{}/file{}", number / 100, number % 100)),
        ("rows", 2, |number| format!("r/table{}/{}", letters(number / 1000), number % 1000)),
        ("deep", 10, |number| {
            let digits: Vec<String> = format!("{number:05}").chars().map(|digit| format!("d{digit}")).collect();
            format!("{}/{}/{}", digits.join("/"), "x/".repeat(number % 40), number)
        }),
        ("bushy", 40, |number| {
            format!("{}/{}/{}", letters(number % 40), letters(number / 40 % 50), letters(number / 2000))
        }),
    ];
    for (name, least, path) in shapes.into_iter().step_by(by_tier(3, 1)) {
        let members: Vec<Member> = (0..MEMBERS).map(|number| file(path(number), 1)).collect();
        let text = draft(&members, &Limits::default()).unwrap();
        let rules = set(&text);
        assert!(rules.rule_ids().count() <= 500, "{name}: {}", rules.rule_ids().count());
        assert!(rules.rule_ids().count() >= least, "{name}: {}", rules.rule_ids().count());
        assert_eq!(broken(&evaluated(&rules, RuleSelection::Named, members.iter())), Vec::<String>::new(), "{name}");
        for dropped in [777, MEMBERS - 1] {
            let rest = members.iter().enumerate().filter(|(index, _)| *index != dropped).map(|(_, member)| member);
            assert!(
                !broken(&evaluated(&rules, RuleSelection::Named, rest)).is_empty(),
                "{name}: no rule requires {dropped}"
            );
        }
    }
    // The memory limit is respected.
    let mut limits = Limits::default();
    limits.draft_bytes = 16 << 20;
    let mut draft = Draft::new(&limits);
    let long = [b'x'; 60_000];
    let count = (0..100_000).find(|_| {
        draft.entry(&entry(0, &file(long, 1)));
        draft.is_too_large()
    });
    assert_eq!(count, Some((16 << 20) / (60_000 + 256)));
    assert!(matches!(draft.finish(&info(1)), Err(DraftError::TooLarge(_))));
}

/// A number in letters.
fn letters(mut number: usize) -> String {
    let mut out = String::from("n");
    while number > 0 {
        out.push(char::from(b'a' + u8::try_from(number % 26).unwrap()));
        number /= 26;
    }
    out
}

#[test]
fn empty_archives_have_no_draft() {
    assert!(matches!(draft(&[], &Limits::default()), Err(DraftError::Empty)));
    assert!(matches!(draft(&[directory("./")], &Limits::default()), Err(DraftError::Empty)));
}

/// Names that are hard to write as patterns or as TOML.
fn hostile() -> Vec<Vec<u8>> {
    let mut names: Vec<Vec<u8>> = [
        "*",
        "**",
        "?",
        "[",
        "]",
        "[a]",
        "[!a]",
        "{",
        "}",
        "{a,b}",
        ",",
        "\\",
        "\\*",
        "a\\",
        "!",
        "^",
        "-",
        "~",
        "..",
        "...",
        "'",
        "\"",
        "'''",
        "\"\"\"",
        "#",
        "=",
        "[[entry]]",
        "a = 1",
        "\n",
        "a\nb = 1",
        "\r",
        "\t",
        "\u{0}",
        "\u{7F}",
        "\u{85}",
        "\u{202E}abc",
        "\u{FEFF}",
        "é",
        "日本",
        "(?<x>a)",
        "$",
        "^a$",
        "|",
        "a b",
        " ",
        "{version}",
        "0",
        "1",
        "2",
        "00",
        "-v2",
        "a-v2.9.4-b",
        "1631549510",
        "2021-09-13",
        "\u{1F600}",
    ]
    .iter()
    .map(|name| name.as_bytes().to_vec())
    .collect();
    names.extend([
        vec![0xFF],
        vec![b'a', 0xC3],
        vec![0x80, 0x80, b'*'],
        vec![b'y'; 300],
        vec![0xE2; 300],
        vec![b'*'; 130],
    ]);
    names
}

#[test]
fn members_with_hostile_names_are_required() {
    let names = hostile();
    // Each name alone, in a folder, as a folder, and deeply nested.
    for name in &names {
        let below = |before: &str, after: &str| [before.as_bytes(), name, after.as_bytes()].concat();
        let deep = [name.as_slice(), b"/"].concat().repeat(60);
        let members = [
            below("", ""),
            below("a/", ""),
            below("a/", "/b"),
            below("", "/b/c"),
            [deep, b"x".to_vec()].concat(),
            b"z".to_vec(),
        ];
        let members: Vec<Member> = members.iter().map(|path| file(path, 1)).collect();
        let text = draft(&members, &Limits::default()).unwrap_or_else(|why| panic!("{}: {why:?}", name.escape_ascii()));
        let controls = text.chars().filter(|character| character.is_control() && *character != '\n').count();
        assert_eq!(controls, 0, "{text}");
        check_every_member_is_required(&set(&text), &members, RuleSelection::Named, &text);
    }
    // All names together.
    let members: Vec<Member> = names
        .iter()
        .enumerate()
        .map(|(number, name)| file([format!("f{}/", number % 3).as_bytes(), name].concat(), number as u64))
        .collect();
    let text = draft(&members, &Limits::default()).unwrap();
    check_every_member_is_required(&set(&text), &members, RuleSelection::Named, &text);
}

#[test]
fn members_with_accents_as_macos_writes_them_are_required() {
    let members = [file("cafe\u{301}/menu", 1), file(b"re\xCC\x81sume\xCC\x81/Latin-1 \xE9", 1), file("z", 1)];
    let text = draft(&members, &Limits::default()).unwrap();
    check_every_member_is_required(&set(&text), &members, RuleSelection::Named, &text);
}

fn component() -> impl Strategy<Value = Vec<u8>> {
    let byte = prop_oneof![
        prop::sample::select(b"ab01*?[]{}\\,-.!^'\"".to_vec()),
        any::<u8>().prop_filter("no slash", |byte| *byte != b'/')
    ];
    prop_oneof![
        prop::collection::vec(byte, 1..6),
        prop::sample::select(hostile()),
        "[a-c]{1,2}".prop_map(String::into_bytes),
        "[0-3]".prop_map(String::into_bytes),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

    #[test]
    fn every_member_of_any_listing_is_required(
        paths in prop::collection::vec((prop::collection::vec(component(), 1..5), any::<bool>()), 1..40)
    ) {
        let members: Vec<Member> = paths
            .iter()
            .map(|(parts, is_file)| {
                let path = parts.join(&b'/');
                if *is_file { file(path, 3) } else { Member { kind: EntryKind::Directory, ..directory(path) } }
            })
            .collect();
        match draft(&members, &Limits::default()) {
            Ok(text) => check_every_member_is_required(&set(&text), &members, RuleSelection::Named, &text),
            Err(why) => prop_assert!(members.iter().all(is_root), "{:?}", why),
        }
    }
}
