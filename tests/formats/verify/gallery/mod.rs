//! The gallery: healthy archives by many programs, and the verdict on each; writes `tests/evidence/gallery.md`.
//!
//! `archives.txt` lists the programs and their commands. Programs that are not installed are skipped by name. Only
//! `just nightly` runs all.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use support::engine::Engine;
use support::launch::{tool, veritar_path, wrapper};
use support::{Need, by_tier, corpus, is_nightly, options, program, root, secrets, skip, with_programs};
use veritar_core::code::Severity;
use veritar_core::{KnownSecrets, Secret};
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, find_built_in};
use veritar_verify::{Archive, Outcome, Verdict, verify};

const CONTENT: &str = include_str!("content.sh");
const ARCHIVES: &str = include_str!("archives.txt");

/// Errors that name a format which veritar does not read.
const OTHER_FORMAT: [&str; 1] = ["source/other-archive"];

/// Writers that are tried every day: veritar has failed healthy archives by them before.
const EVERY_DAY: [&str; 3] = ["GNU tar", "bsdtar", "Python"];

/// Declares the programs that single commands of several writers use. If one is missing, these archives are not made.
pub fn declare_shared_programs() {
    for name in ["gpg", "fakeroot", "bzip2", "compress", "lzip", "zstd"] {
        let _ = program(name);
    }
}

/// A program that writes archives.
struct Writer {
    name: &'static str,
    programs: Vec<&'static str>,
    /// The name of each archive, and the command for it.
    archives: Vec<(&'static str, &'static str)>,
}

fn writers() -> Vec<Writer> {
    let mut writers: Vec<Writer> = Vec::new();
    for line in ARCHIVES.lines().filter(|line| !line.is_empty() && !line.starts_with('#')) {
        if let Some(header) = line.strip_prefix('[') {
            let (name, programs) = header.trim_end_matches(']').split_once(": ").unwrap();
            writers.push(Writer { name, programs: programs.split(' ').collect(), archives: Vec::new() });
        } else {
            let (name, command) = line.split_once(' ').unwrap();
            writers.last_mut().unwrap().archives.push((name, command.trim()));
        }
    }
    writers.retain(|writer| is_nightly() || EVERY_DAY.contains(&writer.name));
    writers
}

/// A shell command in `folder`, with the variables that `archives.txt` uses.
fn shell(folder: &Path, script: &str) -> Command {
    let home = folder.join("gnupg");
    let gpg = "gpg --batch --yes --quiet --trust-model always --pinentry-mode loopback --passphrase-file passphrase";
    // Other writers keep the environment, because they need the locale and their own installations.
    let mut command = if script.contains("$veritar") { wrapper("sh") } else { tool("sh") };
    command.args(["-c", script, "sh"]).current_dir(folder).stdin(Stdio::null());
    let gpg = format!("{gpg} {}", by_tier("--s2k-count 1048576", ""));
    command.env("GNUPGHOME", home).env("gpg", gpg).env("veritar", veritar_path());
    command
}

/// The result for an archive on the page.
enum Entry {
    Pass,
    /// The codes of the warnings.
    Warning(Vec<&'static str>),
    /// The format that is not read.
    NotRead(String),
}

impl Entry {
    /// Returns the entry for this outcome, or a description of the false alarm.
    fn new(outcome: &Outcome) -> Result<Self, String> {
        let above = |severity| outcome.findings.iter().filter(move |finding| finding.severity >= severity);
        let problem = || above(Severity::Error).map(|finding| format!("{}: {}", finding.code.id, finding.message));
        match outcome.verdict {
            Verdict::Pass if outcome.inventory.entries == 0 => Err("passes without members".to_owned()),
            Verdict::Pass => {
                let codes = above(Severity::Warning).map(|finding| finding.code.id);
                // The files of some are empty, and that is what this warning says.
                let codes: BTreeSet<&str> = codes.filter(|code| *code != "tar/no-files").collect();
                Ok(if codes.is_empty() { Self::Pass } else { Self::Warning(codes.into_iter().collect()) })
            }
            Verdict::Inconclusive if above(Severity::Error).all(|finding| OTHER_FORMAT.contains(&finding.code.id)) => {
                let reason =
                    above(Severity::Error).map(|finding| format!("{}: {}", finding.code.title, finding.message));
                Ok(Self::NotRead(reason.collect()))
            }
            verdict => Err(format!("{verdict}: {}", problem().collect::<Vec<_>>().join("; "))),
        }
    }
}

const NEEDS_SECRET: [&str; 3] = ["mangled/openssl-enc", "openpgp/passphrase-missing", "openpgp/key-missing"];

/// Runs the commands of a writer. The result is `None` if this version of the program cannot write the archive.
fn results(folder: &Path, writer: &Writer) -> Vec<Option<Result<Entry, String>>> {
    let mut secrets = secrets();
    secrets.secret_keys = std::fs::read(folder.join("secret.asc")).map(Secret::new).into_iter().collect();
    // Some programs derive names inside the archive from its name.
    let own = folder.join(format!("by {}", writer.name).replace(' ', "-"));
    std::fs::create_dir(&own).unwrap();
    let needs_engine = writer.programs.contains(&"dockerd");
    let engine = needs_engine.then(|| Engine::start(&own.join("engine"))).flatten();
    if needs_engine && engine.is_none() {
        skip(Need::DockerEngine);
        return writer.archives.iter().map(|_| None).collect();
    }
    let docker = engine.as_ref().map(|engine| format!("docker --host {}", engine.host())).unwrap_or_default();
    let result = |(name, script): &(&str, &str)| {
        let path = own.join(name);
        let output = shell(folder, script).env("docker", &docker).env("out", &path).output().unwrap();
        if !output.status.success() || !path.exists() {
            println!("{}, {name}: {}", writer.name, String::from_utf8_lossy(&output.stderr).trim());
            skip(Need::GalleryArchive(name));
            return None;
        }
        let mut options = options(1);
        if !["swarm", "ucp", "images"].iter().any(|product| name.starts_with(product)) {
            options.rules = vec![find_built_in(ARCHIVE_ONLY).unwrap().clone()];
            options.selection = RuleSelection::Named;
        }
        // A secret for an archive that needs none is suspicious.
        let mut outcome = verify(Archive::at(&path), &options, &mut KnownSecrets::default()).unwrap();
        if outcome.findings.iter().any(|finding| NEEDS_SECRET.contains(&finding.code.id)) {
            outcome = verify(Archive::at(&path), &options, &mut secrets).unwrap();
        }
        std::fs::remove_file(path).unwrap();
        Some(Entry::new(&outcome))
    };
    writer.archives.iter().map(result).collect()
}

/// The lines of the page about a writer: a row of the table, its warnings, and the formats that are not read.
fn lines(writer: &Writer, entries: &[Entry]) -> [Vec<String>; 3] {
    let (mut counts, mut warnings, mut not_read) = ([0; 3], Vec::new(), Vec::new());
    let mut passed = Vec::new();
    for ((name, _), entry) in writer.archives.iter().zip(entries) {
        match entry {
            Entry::Pass => {
                counts[0] += 1;
                passed.push(*name);
            }
            Entry::Warning(codes) => {
                counts[1] += 1;
                let link = |code: &&str| format!("`{code}`");
                let codes: Vec<String> = codes.iter().map(link).collect();
                warnings.push(format!("| {} | {name} | {} |", writer.name, codes.join(", ")));
            }
            Entry::NotRead(message) => {
                counts[2] += 1;
                not_read.push(format!("| {} | {name} | {} |", writer.name, message.replace('|', "\\|")));
            }
        }
    }
    let [pass, warning, other] = counts.map(|count| if count == 0 { String::new() } else { count.to_string() });
    let row = format!("| {} | {pass} | {warning} | {other} | {} |", writer.name, passed.join(", "));
    [vec![row], warnings, not_read]
}

const OPENING: &str = "\
# The gallery of healthy archives

Does veritar accept what other programs write? The test makes archives with the programs below and verifies each. None may fail, an
inconclusive verdict must name a format that veritar does not read, and at most 5 % may have warnings.

`just record` writes this page. `just nightly` compares it with the results of the programs that are installed, and `cargo test` with those
of a few. `tests/formats/verify/gallery/archives.txt` has the command for each archive.

Archives named swarm, ucp or images contain backups of these products, packed again, and are judged by the rules for them. The others are
judged with `--rules none`.
";

fn page(writers: &[(&Writer, Vec<Entry>)]) -> String {
    let count =
        |is: fn(&Entry) -> bool| writers.iter().flat_map(|(_, entries)| entries).filter(|entry| is(entry)).count();
    let (all, warnings) = (count(|_| true), count(|entry| matches!(entry, Entry::Warning(_))));
    let not_read = count(|entry| matches!(entry, Entry::NotRead(_)));
    let mut page = format!(
        "{OPENING}\n{all} archives by {} programs: {} pass without a warning, {warnings} pass with one, and {not_read} have a format that veritar \
         does not read.\n",
        writers.len(),
        all - warnings - not_read
    );
    let parts: Vec<[Vec<String>; 3]> = writers.iter().map(|(writer, entries)| lines(writer, entries)).collect();
    for (index, (title, header)) in [
        ("Programs", "| program | pass | with a warning | not read | archives that pass without a warning |\n|---|---|---|---|---|"),
        ("Warnings", "| program | archive | findings |\n|---|---|---|"),
        ("Formats that are not read", "| program | archive | reason |\n|---|---|---|"),
    ]
    .into_iter()
    .enumerate()
    {
        let rows: Vec<&str> = parts.iter().flat_map(|part| &part[index]).map(String::as_str).collect();
        write!(page, "\n## {title}\n\n{header}\n{}\n", rows.join("\n")).unwrap();
    }
    page
}

#[test]
fn healthy_archives_of_many_programs_pass() {
    let folder = tempfile::tempdir().unwrap();
    declare_shared_programs();
    let made = shell(folder.path(), CONTENT).arg(corpus()).output().unwrap();
    assert!(made.status.success(), "{}", String::from_utf8_lossy(&made.stderr));
    let writers = writers();
    let (next, found) = (AtomicUsize::new(0), Mutex::new(Vec::new()));
    std::thread::scope(|scope| {
        for _ in 0..4 {
            scope.spawn(with_programs(|| {
                while let Some((index, writer)) = writers.iter().enumerate().nth(next.fetch_add(1, Ordering::Relaxed)) {
                    if writer.programs.iter().all(|name| program(name)) {
                        let results = results(folder.path(), writer);
                        found.lock().unwrap().push((index, results));
                    }
                }
            }));
        }
    });
    let _ = shell(folder.path(), "gpgconf --kill all").status();

    let mut found = found.into_inner().unwrap();
    found.sort_by_key(|(index, _)| *index);
    let (mut problems, mut all, mut warnings, mut complete) = (Vec::new(), 0, 0, Vec::new());
    for (index, results) in found {
        let writer = &writers[index];
        let mut entries = Vec::new();
        for ((name, _), result) in writer.archives.iter().zip(results) {
            match result {
                Some(Ok(entry)) => entries.push(entry),
                Some(Err(problem)) => problems.push(format!("{}, {name}: {problem}", writer.name)),
                None => {}
            }
        }
        all += entries.len();
        warnings += entries.iter().filter(|entry| matches!(entry, Entry::Warning(_))).count();
        if entries.len() == writer.archives.len() {
            complete.push((writer, entries));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    let made = page(&complete);
    assert!(!is_nightly() || warnings * 20 <= all.max(150), "{warnings} of {all} archives have warnings:\n{made}");

    let path = root().join("tests/evidence/gallery.md");
    let is_complete = is_nightly() && complete.len() == writers.len();
    assert!(!is_complete || (all >= 150 && writers.len() >= 25), "{all} archives by {} programs", writers.len());
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        assert!(is_complete, "`just record` writes the page, and needs all programs");
        std::fs::write(&path, &made).unwrap();
    }
    let stored = std::fs::read_to_string(&path).unwrap();
    let rows = |page: &str| page.lines().filter(|line| line.starts_with("| ")).map(str::to_owned).collect::<Vec<_>>();
    let known = rows(&stored);
    let differs: Vec<String> = rows(&made).into_iter().filter(|row| !known.contains(row)).collect();
    assert!(differs.is_empty(), "not in tests/evidence/gallery.md:\n{}", differs.join("\n"));
    assert!(!is_complete || stored == made, "tests/evidence/gallery.md is not what the test makes");
}
