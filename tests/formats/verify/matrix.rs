//! The damage matrix: which programs detect which damage to a backup; writes `tests/evidence/damage-matrix.md`.
//!
//! Copies of one backup with 27 entries are damaged and checked by veritar, and by other programs at night. veritar
//! must report all damage except that listed in [`UNREPORTED`]. The page is the record of what the other programs do.
//! They are only compared with it if they have the versions that it names.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Mutex, OnceLock};

use sha2::Digest as _;
use support::launch::{tool, veritar};
use support::{by_tier, corpus, is_nightly, options, program, root, secrets, verify_source, whole, with_programs};
use veritar_core::{KnownSecrets, Secret};
use veritar_testkit::damage::{self, Damaged, Marks};
use veritar_testkit::openpgp::{Chunks, Message};
use veritar_testkit::products::{mke, pack};
use veritar_testkit::{gzip, passphrase};
use veritar_verify::{Archive, Outcome, Verdict, verify};

/// The identity that opens the backup which age has encrypted.
pub(super) const IDENTITY_FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/data/parts/age/identity");

/// The column for a zip file with the members of the tar. The damaged header field is the method of the first member.
const ZIP: &str = "zip";

/// A compression or encryption format, and the program for it.
struct Wrapper {
    column: &'static str,
    suffix: &'static str,
    /// `None` for encryption: neither tar nor Python can decrypt, so that they get the output of gpg or age.
    write: Option<&'static [&'static str]>,
    read: &'static [&'static str],
    /// Whether Python 3.11's tarfile can read it.
    python: bool,
    marks: Marks,
}

const fn marks(magic: usize, field: usize, check_from_end: usize) -> Marks {
    Marks { magic, field, check_from_end }
}

/// The damaged header fields are: gzip's time, zstd's frame descriptor, xz's stream flags, bzip2's block size, lzip's
/// dictionary size, compress's flags, OpenPGP's salt, and age's ephemeral key. The damaged checksum is that at the end
/// of the file; compress has none, so that its last codes are damaged.
const WRAPPERS: &[Wrapper] = &[
    Wrapper {
        column: "gzip",
        suffix: "gz",
        write: Some(&["gzip", "-n", "-c"]),
        read: &["gzip", "-dc"],
        python: true,
        marks: marks(1, 4, 6),
    },
    Wrapper {
        column: "zstd",
        suffix: "zst",
        write: Some(&["zstd", "-q", "-c"]),
        read: &["zstd", "-q", "-dc"],
        python: false,
        marks: marks(1, 4, 2),
    },
    Wrapper {
        column: "xz",
        suffix: "xz",
        write: Some(&["xz", "-c", "-T1"]),
        read: &["xz", "-dc"],
        python: true,
        marks: marks(1, 7, 6),
    },
    Wrapper {
        column: "bzip2",
        suffix: "bz2",
        write: Some(&["bzip2", "-c"]),
        read: &["bzip2", "-dc"],
        python: true,
        marks: marks(1, 3, 3),
    },
    Wrapper {
        column: "lzip",
        suffix: "lz",
        write: Some(&["lzip", "-c"]),
        read: &["lzip", "-dc"],
        python: false,
        marks: marks(1, 5, 18),
    },
    Wrapper {
        column: "compress",
        suffix: "Z",
        write: Some(&["compress", "-c", "-f"]),
        read: &["compress", "-dc"],
        python: false,
        marks: marks(1, 2, 2),
    },
    Wrapper {
        column: "OpenPGP, gpg",
        suffix: "gpg",
        write: None,
        read: &["gpg", "--decrypt"],
        python: true,
        marks: marks(0, 6, 10),
    },
    Wrapper {
        column: "OpenPGP, Go",
        suffix: "pgp",
        write: None,
        read: &["gpg", "--decrypt"],
        python: true,
        marks: marks(0, 6, 10),
    },
    Wrapper {
        column: "gzip in OpenPGP, Go",
        suffix: "gz.pgp",
        write: None,
        read: &["gpg", "--decrypt"],
        python: true,
        marks: marks(0, 6, 10),
    },
    Wrapper {
        column: "age",
        suffix: "age",
        write: None,
        read: &["age", "--decrypt", "--identity", IDENTITY_FILE],
        python: true,
        marks: marks(1, 40, 10),
    },
    Wrapper {
        column: ZIP,
        suffix: "zip",
        write: Some(&["bsdtar", "-cf", "-", "--format=zip", "@-"]),
        read: &["unzip", "-tqq"],
        python: false,
        marks: marks(0, 8, 10),
    },
];

/// Damage that veritar does not report.
struct Unreported {
    rows: &'static [&'static str],
    columns: &'static [&'static str],
    /// `=` if the content is unchanged, `?` if it has changed.
    letter: char,
    why: &'static str,
}

const UNREPORTED: &[Unreported] = &[
    Unreported {
        rows: &["512 bytes repeated"],
        columns: &["end marker"],
        letter: '=',
        why: "every tar pads its last record with zeros after the end-of-archive marker",
    },
    Unreported {
        rows: &["zeros appended"],
        columns: &["the tar"],
        letter: '=',
        why: "every tar pads its last record with zeros after the end-of-archive marker",
    },
    Unreported {
        rows: &["one bit flipped in a field of the header", "one byte overwritten in a field of the header"],
        columns: &["gzip"],
        letter: '=',
        why: "the field is the timestamp of the compressed file, which has no checksum and no effect",
    },
    Unreported {
        rows: &["one bit flipped in a field of the header"],
        columns: &["bzip2"],
        letter: '=',
        why: "the field is the block size, changed from 9 to 8; it has no checksum, and the only block fits both",
    },
    Unreported {
        rows: &["zeros appended"],
        columns: &[ZIP],
        letter: '=',
        why: "bsdtar pads a zip file with zeros when it writes to a pipe",
    },
    Unreported {
        rows: &["one bit flipped"],
        columns: &["content"],
        letter: '?',
        why: "tar has no checksum for content; the change affects one letter of a text",
    },
    Unreported {
        rows: &["one byte overwritten in the middle"],
        columns: &["compress"],
        letter: '?',
        why: "compress has no checksum, which is a warning; 84 bytes of a text have changed, but not its length",
    },
];

/// Cells that are also checked with the binary, and the expected exit codes.
const EXIT_CODES: &[(&str, &str, i32)] = &[
    ("one bit flipped", "a header in the middle", 1),
    ("one bit flipped", "content", 0),
    ("cut before the end marker", "the tar", 1),
    ("a second archive appended", "the tar", 1),
    ("one bit flipped in the check or trailer", "gzip", 1),
    ("cut off at the start, nothing left", "gzip", 1),
    ("one bit flipped in the middle", "OpenPGP, Go", 1),
    // With another salt the passphrase gives another key, as if the passphrase was wrong.
    ("one bit flipped in a field of the header", "OpenPGP, Go", 3),
];

/// Which programs detected the damage; `None` if a program cannot read the format or is not installed.
struct Cell {
    section: usize,
    row: String,
    column: String,
    path: PathBuf,
    /// The program of the wrapper.
    own: Option<bool>,
    tar: Option<bool>,
    bsdtar: Option<bool>,
    python: Option<bool>,
    /// The vendor's check: `tar --list` at the end of a pipe exits with 0 and prints at least 27 names, one of them the
    /// controller's key.
    check: Option<bool>,
    veritar: char,
    /// Whether the program of the wrapper still returns the undamaged tar.
    is_intact: Option<bool>,
}

impl Cell {
    fn letters(&self) -> String {
        let mark =
            |detected: Option<bool>, letter| detected.map_or('-', |detected| if detected { letter } else { '·' });
        let programs = [mark(self.tar, 't'), mark(self.bsdtar, 'b'), mark(self.python, 'p'), mark(self.check, 'c')];
        let own = (self.section == WRAPPED).then(|| mark(self.own, 'w'));
        own.into_iter().chain(programs).chain([self.veritar]).collect()
    }
}

/// Sections of the page.
const BLOCKS: usize = 0;
const WHOLE: usize = 1;
const WRAPPED: usize = 2;

struct Case {
    section: usize,
    damaged: Damaged,
    path: PathBuf,
    wrapper: Option<&'static Wrapper>,
}

fn is_installed(name: &'static str) -> bool {
    static INSTALLED: OnceLock<Mutex<BTreeMap<&'static str, bool>>> = OnceLock::new();
    let mut installed = INSTALLED.get_or_init(Mutex::default).lock().unwrap();
    // A missing program is reported once, but each thread has to declare an installed one.
    *installed.entry(name).or_insert_with(|| program(name)) && program(name)
}

/// Whether a program failed, and its output.
fn run(command: &mut Command, input: Option<&[u8]>) -> (bool, Vec<u8>) {
    command.env("LC_ALL", "C").stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.stdin(if input.is_some() { Stdio::piped() } else { Stdio::null() }).spawn().unwrap();
    std::thread::scope(|scope| {
        if let (Some(input), Some(mut stdin)) = (input, child.stdin.take()) {
            // Writing fails if the program does not read all of its input.
            scope.spawn(move || drop(stdin.write_all(input)));
        }
        let output = child.wait_with_output().unwrap();
        (!output.status.success(), output.stdout)
    })
}

fn is_complete(listing: &[u8]) -> bool {
    let names = listing.split(|byte| *byte == b'\n').filter(|name| !name.is_empty());
    let (mut count, mut key) = (0, false);
    for name in names {
        count += 1;
        key |= name == b"./ucp-controller-server-certs/key.pem";
    }
    count >= 27 && key
}

/// A temporary home directory for gpg. Its agent is stopped when this is dropped.
struct GpgHome(tempfile::TempDir);

impl GpgHome {
    fn decrypt(&self, path: &Path) -> Command {
        let mut command = tool("gpg");
        command.args(["--batch", "--quiet", "--no-options", "--pinentry-mode", "loopback", "--homedir"]);
        command.arg(self.0.path()).arg("--passphrase-file").arg(corpus().join("passphrase")).arg("--decrypt").arg(path);
        command
    }
}

impl Drop for GpgHome {
    fn drop(&mut self) {
        if is_installed("gpg") {
            let _ = tool("gpgconf").arg("--homedir").arg(self.0.path()).args(["--kill", "gpg-agent"]).status();
        }
    }
}

/// Decompresses or decrypts a file with the program of its wrapper.
fn unwrap(wrapper: &Wrapper, home: &GpgHome, path: &Path) -> (bool, Vec<u8>) {
    if wrapper.read[0] == "gpg" {
        return run(&mut home.decrypt(path), None);
    }
    if wrapper.column == ZIP {
        return run(tool(wrapper.read[0]).args(&wrapper.read[1..]).arg(path), None);
    }
    run(tool(wrapper.read[0]).args(&wrapper.read[1..]), Some(&std::fs::read(path).unwrap()))
}

fn message(content: &[u8]) -> Vec<u8> {
    let secret = passphrase();
    let chunks = Chunks::Since2020;
    Message { passphrase: &secret, chunks, mode: b'b', without_check: false, tag: 18, literals: 1 }.encrypt(content)
}

/// Removes the zeros that bsdtar writes after a zip file if its output is a pipe.
fn without_padding(mut zip: Vec<u8>) -> Vec<u8> {
    const END_RECORD_BYTES: usize = 22;
    let end_record = memchr::memmem::rfind(&zip, b"PK\x05\x06").unwrap();
    zip.truncate(end_record + END_RECORD_BYTES);
    zip
}

fn has_programs(wrapper: &Wrapper) -> bool {
    is_installed(wrapper.read[0]) && wrapper.write.is_none_or(|write| is_installed(write[0]))
}

/// Whether the programs for all columns are installed.
pub fn has_all_columns() -> bool {
    WRAPPERS.iter().all(has_programs)
}

/// The undamaged backup in each wrapper whose program is installed.
fn wrap(tar: &[u8]) -> Vec<(&'static Wrapper, Vec<u8>)> {
    let mut wrapped = Vec::new();
    for wrapper in WRAPPERS {
        if !has_programs(wrapper) {
            continue;
        }
        let bytes = match (wrapper.write, wrapper.column) {
            (Some(write), ZIP) => without_padding(run(tool(write[0]).args(&write[1..]), Some(tar)).1),
            (Some(write), _) => run(tool(write[0]).args(&write[1..]), Some(tar)).1,
            // gpg writes different bytes each time; the corpus has a message that it wrote.
            (None, "OpenPGP, gpg") => std::fs::read(corpus().join("kept/ucp-mke-3.4.5.tar.gpg")).unwrap(),
            (None, "age") => std::fs::read(root().join("tests/data/parts/age/ucp-mke-3.4.5.tar.age")).unwrap(),
            (None, "OpenPGP, Go") => message(tar),
            (None, _) => message(&gzip(tar)),
        };
        wrapped.push((wrapper, bytes));
    }
    wrapped
}

/// All tar archives of the matrix. The boolean says whether a compression or encryption layer was damaged.
pub(super) fn damaged_archives() -> Vec<(Damaged, bool)> {
    let members = mke();
    let plain = damage::blocks(&members).into_iter().chain(damage::whole(&members));
    let wrappers = wrap(&pack(&members)).into_iter().filter(|(wrapper, _)| wrapper.column != ZIP);
    let wrapped = wrappers.flat_map(|(wrapper, bytes)| damage::wrapped(wrapper.column, &bytes, wrapper.marks));
    plain.map(|damaged| (damaged, false)).chain(wrapped.map(|damaged| (damaged, true))).collect()
}

/// The secrets that open all archives of the matrix.
pub(super) fn all_secrets() -> KnownSecrets {
    KnownSecrets { secret_keys: vec![Secret::new(std::fs::read(IDENTITY_FILE).unwrap())], ..secrets() }
}

fn verify_with_all_secrets(path: &Path) -> Outcome {
    super::second_pass::verify_both_ways(path, &mut all_secrets())
}

fn codes(outcome: &Outcome) -> BTreeSet<&'static str> {
    outcome.findings.iter().map(|finding| finding.code.id).collect()
}

/// `V` for a verdict other than pass, `n` for a pass with an additional finding, else `=` or `?` by the content's
/// digest.
fn letter(outcome: &Outcome, good: &Outcome) -> char {
    match outcome.verdict {
        Verdict::Fail | Verdict::Inconclusive => 'V',
        Verdict::Pass if !codes(outcome).is_subset(&codes(good)) => 'n',
        Verdict::Pass if outcome.content == good.content => '=',
        Verdict::Pass => '?',
    }
}

/// Whether Python's tarfile raises an exception for each archive; one process reads them all.
fn python(paths: &[PathBuf]) -> Vec<bool> {
    let script = "import sys, tarfile\nfor path in sys.stdin.read().splitlines():\n    try:\n        \
                  with tarfile.open(path) as archive:\n            archive.getnames()\n        print(0)\n    \
                  except Exception:\n        print(1)\n";
    let list: Vec<&str> = paths.iter().map(|path| path.to_str().unwrap()).collect();
    let (failed, answers) = run(tool("python3").args(["-c", script]), Some(list.join("\n").as_bytes()));
    let answers: Vec<bool> = String::from_utf8(answers).unwrap().lines().map(|line| line == "1").collect();
    assert!(!failed && answers.len() == paths.len(), "python3 answered {} of {}", answers.len(), paths.len());
    answers
}

/// Checks an archive with veritar, and at night with all programs except Python.
fn check(case: &Case, home: &GpgHome, tar: &[u8], good: &Outcome) -> Cell {
    let outcome = verify_with_all_secrets(&case.path);
    let by_veritar_alone = Cell {
        section: case.section,
        row: case.damaged.row.clone(),
        column: case.damaged.column.clone(),
        path: case.path.clone(),
        own: None,
        tar: None,
        bsdtar: None,
        python: None,
        check: None,
        veritar: letter(&outcome, good),
        is_intact: None,
    };
    if !is_nightly() {
        return by_veritar_alone;
    }
    let bytes = &case.damaged.bytes;
    let unwrapped = case.wrapper.map(|wrapper| unwrap(wrapper, home, &case.path));
    let content = unwrapped.as_ref().map_or(bytes, |(_, content)| content);
    let list = || [("tar", "--list"), ("bsdtar", "-t")];
    let from_file = |(name, list): (&'static str, &str)| {
        is_installed(name).then(|| run(tool(name).args([list, "--file"]).arg(&case.path), None).0)
    };
    if case.damaged.column == ZIP {
        return Cell { own: unwrapped.map(|(failed, _)| failed), bsdtar: from_file(list()[1]), ..by_veritar_alone };
    }
    let zipped = case.damaged.column.starts_with("gzip in");
    let from_pipe = |(name, list): (&'static str, &str)| {
        // GNU tar detects compression in files, but needs the option for a pipe.
        let option = (zipped && name == "tar").then_some("--gzip");
        is_installed(name).then(|| run(tool(name).args([list, "--file", "-"]).args(option), Some(content)))
    };
    let piped = from_pipe(list()[0]);
    let encrypted = case.wrapper.is_some_and(|wrapper| wrapper.write.is_none());
    let (by_tar, by_bsdtar) = if encrypted {
        std::fs::write(case.path.with_extension("out"), content).unwrap();
        (piped.as_ref().map(|(failed, _)| *failed), from_pipe(list()[1]).map(|(failed, _)| failed))
    } else {
        (from_file(list()[0]), from_file(list()[1]))
    };
    Cell {
        own: unwrapped.as_ref().map(|(failed, _)| *failed),
        tar: by_tar,
        bsdtar: by_bsdtar,
        check: piped.map(|(failed, listing)| failed || !is_complete(&listing)),
        is_intact: unwrapped.map(|(_, content)| content == if zipped { gzip(tar) } else { tar.to_vec() }),
        ..by_veritar_alone
    }
}

/// All cells, in the order of the page.
fn cells(folder: &Path) -> Vec<Cell> {
    let (members, home) = (mke(), GpgHome(tempfile::tempdir().unwrap()));
    let tar = pack(&members);
    let mut cases = Vec::new();
    let mut goods = BTreeMap::new();
    let mut add = |section, wrapper: Option<&'static Wrapper>, list: Vec<Damaged>| {
        for damaged in list {
            let suffix = wrapper.map_or(String::new(), |wrapper| format!(".{}", wrapper.suffix));
            let path = folder.join(format!("{}.tar{suffix}", cases.len()));
            std::fs::write(&path, &damaged.bytes).unwrap();
            cases.push(Case { section, damaged, path, wrapper });
        }
    };
    add(BLOCKS, None, damage::blocks(&members));
    add(WHOLE, None, damage::whole(&members));
    goods.insert("", verify_source("good", whole(&tar), 1));
    for (wrapper, bytes) in wrap(&tar) {
        let path = folder.join(format!("good.tar.{}", wrapper.suffix));
        std::fs::write(&path, &bytes).unwrap();
        goods.insert(wrapper.column, verify_with_all_secrets(&path));
        // This also starts gpg's agent, before several threads would.
        assert!(!unwrap(wrapper, &home, &path).0, "{} cannot read the undamaged backup", wrapper.read[0]);
        let damages = damage::wrapped(wrapper.column, &bytes, wrapper.marks).into_iter().enumerate();
        // Every day, each wrapper gets an eighth of the rows, and the next wrapper gets the next eighth.
        let is_sampled = |row: usize| (row + goods.len()).is_multiple_of(by_tier(11, 1));
        let chosen = damages.filter(|(row, damaged)| is_sampled(*row) || is_listed(damaged));
        add(WRAPPED, Some(wrapper), chosen.map(|(_, damaged)| damaged).collect());
    }
    for (column, good) in &goods {
        assert_eq!((good.verdict, good.content), (Verdict::Pass, goods[""].content), "the undamaged backup, {column}");
    }
    let (next, results) = (AtomicUsize::new(0), Mutex::new(BTreeMap::new()));
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(2, usize::from).min(8) {
            scope.spawn(with_programs(|| {
                loop {
                    let index = next.fetch_add(1, Ordering::Relaxed);
                    let Some(case) = cases.get(index) else { break };
                    let good = &goods[case.wrapper.map_or("", |wrapper| wrapper.column)];
                    let cell = check(case, &home, &tar, good);
                    results.lock().unwrap().insert(index, cell);
                }
            }));
        }
    });
    let mut cells: Vec<Cell> = results.into_inner().unwrap().into_values().collect();
    assert_eq!(cells.len(), cases.len());
    if is_nightly() && is_installed("python3") {
        let is_readable = |case: &&Case| case.wrapper.is_none_or(|wrapper| wrapper.python);
        let paths: Vec<PathBuf> = cases.iter().filter(is_readable).map(python_path).collect();
        let mut answers = python(&paths).into_iter();
        for (cell, case) in cells.iter_mut().zip(&cases) {
            if is_readable(&case) {
                cell.python = answers.next();
            }
        }
    }
    cells
}

/// Whether `UNREPORTED` or `EXIT_CODES` has an expectation for this damage.
fn is_listed(damaged: &Damaged) -> bool {
    let (row, column) = (damaged.row.as_str(), damaged.column.as_str());
    UNREPORTED.iter().any(|entry| entry.rows.contains(&row) && entry.columns.contains(&column))
        || EXIT_CODES.iter().any(|entry| (entry.0, entry.1) == (row, column))
}

/// The file for Python: for an encrypted archive, the output of gpg or age.
fn python_path(case: &Case) -> PathBuf {
    match case.wrapper {
        Some(wrapper) if wrapper.write.is_none() => case.path.with_extension("out"),
        _ => case.path.clone(),
    }
}

// --- the page ---

/// The first line of the version message of a program.
fn version(name: &'static str) -> Option<String> {
    let option = if name == "compress" { "-V" } else { "--version" };
    let output = is_installed(name).then(|| tool(name).arg(option).stdin(Stdio::null()).output().unwrap())?;
    let text = [output.stdout, output.stderr].concat();
    let text = String::from_utf8_lossy(&text).into_owned();
    Some(text.lines().find(|line| !line.trim().is_empty())?.trim().trim_matches('*').trim().to_owned())
}

const PROGRAMS: &[&str] =
    &["tar", "bsdtar", "python3", "gpg", "gzip", "zstd", "xz", "bzip2", "lzip", "compress", "age"];

fn versions() -> String {
    PROGRAMS.iter().filter_map(|name| Some(format!("- `{name}`: {}\n", version(name)?))).collect()
}

/// The names without repetitions, in their order.
fn distinct<'a>(names: impl Iterator<Item = &'a str>) -> Vec<&'a str> {
    let mut seen = BTreeSet::new();
    names.filter(|name| seen.insert(*name)).collect()
}

fn table(page: &mut String, cells: &[&Cell], rows: &str) {
    let columns = distinct(cells.iter().map(|cell| cell.column.as_str()));
    writeln!(page, "| {rows} | {} |\n|---|{}", columns.join(" | "), "---|".repeat(columns.len())).unwrap();
    for row in distinct(cells.iter().map(|cell| cell.row.as_str())) {
        write!(page, "| {row} |").unwrap();
        for column in &columns {
            let cell = cells.iter().find(|cell| cell.row == row && cell.column == *column);
            write!(page, " {} |", cell.map_or(String::new(), |cell| format!("`{}`", cell.letters()))).unwrap();
        }
        page.push('\n');
    }
}

/// Whether a program detected the damage of a cell.
type Noticed = fn(&Cell) -> Option<bool>;

/// "N of M": how many of the archives that a program can read it detected as damaged.
fn share<'a>(cells: impl Iterator<Item = &'a Cell>, detected: Noticed) -> String {
    let answers: Vec<bool> = cells.filter_map(detected).collect();
    format!("{} of {}", answers.iter().filter(|detected| **detected).count(), answers.len())
}

fn totals(page: &mut String, cells: &[Cell]) {
    // The vendor's check does not apply to zip, so the comparison leaves that column out.
    let cells: Vec<&Cell> = cells.iter().filter(|cell| cell.column != ZIP).collect();
    let silent = |letter| cells.iter().filter(|cell| cell.veritar == letter).count();
    let passed: Vec<&Cell> = cells.iter().copied().filter(|cell| cell.check == Some(false)).collect();
    writeln!(
        page,
        "The vendor's check passes {} of {} damaged tar archives. veritar passes {} without reporting the damage: {} have lost no data, \
         and {} show\nno trace of the change. They are listed at the end of this page.\n",
        passed.len(),
        cells.len(),
        silent('=') + silent('?'),
        silent('='),
        silent('?')
    )
    .unwrap();
    page.push_str("| detected by | in a plain tar | in a compressed or encrypted tar |\n|---|---|---|\n");
    let programs: [(&str, Noticed); 6] = [
        ("the wrapper's own program", |cell| cell.own),
        ("GNU tar", |cell| cell.tar),
        ("bsdtar", |cell| cell.bsdtar),
        ("Python's tarfile", |cell| cell.python),
        ("the vendor's check", |cell| cell.check),
        ("veritar", |cell| Some(matches!(cell.veritar, 'V' | 'n'))),
    ];
    for (name, detected) in programs {
        let part = |wrapped: bool| cells.iter().copied().filter(move |cell| (cell.section == WRAPPED) == wrapped);
        let (plain, wrapped) = (share(part(false), detected), share(part(true), detected));
        let plain = if plain == "0 of 0" { "" } else { plain.as_str() };
        writeln!(page, "| {name} | {plain} | {wrapped} |").unwrap();
    }
}

const OPENING: &str = "\
# The damage matrix

Which tools detect which damage? The test takes an MKE 3.4.5 backup with 27 entries, `corpus/good/ucp-mke-3.4.5.tar`, damages copies of it,
and checks them with common tools and with `veritar verify`.

`just record` writes this page. `cargo test` compares it with the current results of veritar, and `just nightly` also with those of the other
programs, if they have the versions listed below.

Each cell has one letter for each tool that detects the damage, `·` for one that does not, and `-` for one that cannot read the format.

| letter | tool | the damage is detected if |
|---|---|---|
| `w` | the wrapper's own program: `gzip -d`, `gpg --decrypt`, … | its exit code is not 0; at the start of a pipe, this is easily missed |
| `t` | GNU tar, `tar --list` | its exit code is not 0 |
| `b` | bsdtar, `bsdtar -t` | its exit code is not 0 |
| `p` | Python's `tarfile`, `getnames()` | it raises an exception |
| `c` | the vendor's check: decrypt or decompress, pipe to `tar --list` | tar's exit code is not 0, there are fewer than 27 names, or the controller's `key.pem` is missing |
| `V` | veritar | the verdict is not pass |
| `n` | veritar | the verdict is pass, with a finding that the undamaged archive does not have |

Instead of `V` or `n`, two signs mark damage that veritar does not report:

| sign | meaning |
|---|---|
| `=` | all members are unchanged |
| `?` | a member has changed, and nothing in the archive shows it; only a digest recorded earlier can |

tar, bsdtar and tarfile decompress files themselves. OpenPGP messages are decrypted by `gpg --decrypt` first, and age files by `age --decrypt`.
";

fn page(cells: &[Cell], silent: &[Unreported]) -> String {
    let mut page = format!("{OPENING}\n## Totals\n\n");
    totals(&mut page, cells);
    write!(page, "\nVersions:\n\n{}", versions()).unwrap();
    let of = |section| cells.iter().filter(|cell| cell.section == section).collect::<Vec<_>>();
    page.push_str("\n## Damage to the blocks of a plain tar\n\n");
    page.push_str("Headers have a checksum; content, padding and the end-of-archive marker have none.\n\n");
    table(&mut page, &of(BLOCKS), "action");
    page.push_str("\n## Damage to a whole plain tar, and to its members\n\n");
    page.push_str("If the damaged tar is then compressed or encrypted, the results are the same: checksums only cover later damage.\n\n");
    table(&mut page, &of(WHOLE), "action");
    page.push_str("\n## Damage to a compressed or encrypted tar\n\n");
    page.push_str(
        "`OpenPGP, gpg` is written by gpg with its defaults, `OpenPGP, Go` by the product, without compression.\n\
         `zip` has the members of the tar, and its own program is `unzip -t`. It is not part of the totals.\n\n",
    );
    table(&mut page, &of(WRAPPED), "action and place");
    page.push_str("\n## Damage that veritar does not report, and why\n\n");
    for entry in silent {
        writeln!(
            page,
            "- `{}` {}, in {}: {}.",
            entry.letter,
            entry.rows.join("; "),
            entry.columns.join(", "),
            entry.why
        )
        .unwrap();
    }
    page
}

fn check_exit_codes(cells: &[Cell]) {
    for (row, column, expected) in EXIT_CODES {
        let Some(cell) = cells.iter().find(|cell| cell.row == *row && cell.column == *column) else {
            assert!(WRAPPERS.iter().any(|wrapper| wrapper.column == *column), "no cell {row} / {column}");
            continue;
        };
        let mut command = veritar();
        command.arg("verify").arg(&cell.path).arg("--passphrase-file").arg(corpus().join("passphrase"));
        let output = command.stdin(Stdio::null()).output().unwrap();
        assert_eq!(output.status.code(), Some(*expected), "{row} / {column}");
    }
}

type Wrap = fn(&[u8]) -> Vec<u8>;

/// A tar that was damaged before it was compressed or encrypted has valid checksums; veritar must report the same
/// damage.
#[test]
fn damage_is_reported_if_the_tar_was_wrapped_afterwards() {
    let members = mke();
    let tar = pack(&members);
    let check = |bytes: &[u8], good: &Outcome| letter(&verify_source("damaged", whole(bytes), 1), good);
    let plain_good = verify_source("good", whole(&tar), 1);
    for wrap in [gzip, message] as [Wrap; 2] {
        let good = verify_source("good", whole(&wrap(&tar)), 1);
        for damaged in damage::blocks(&members).into_iter().chain(damage::whole(&members)).step_by(by_tier(11, 1)) {
            let (plain, wrapped) = (check(&damaged.bytes, &plain_good), check(&wrap(&damaged.bytes), &good));
            assert_eq!(wrapped, plain, "{} / {}", damaged.row, damaged.column);
        }
    }
}

/// veritar must report damage that serde_json finds in an inspect dump, or SHA-256 in the etcd snapshot.
#[test]
fn damage_inside_members_is_reported() {
    let members = mke();
    let is_damaged = |bytes: &[u8]| {
        let mut archive = tar::Archive::new(bytes);
        archive.entries().unwrap().map_while(Result::ok).any(|mut member| {
            let name = member.path().unwrap().to_str().unwrap().to_owned();
            let mut content = Vec::new();
            std::io::Read::read_to_end(&mut member, &mut content).unwrap();
            if name.ends_with("etcd.backup.db") {
                let (pages, checksum) = content.split_at(content.len() - 32);
                return sha2::Sha256::digest(pages)[..] != *checksum;
            }
            let Some(container) = name.strip_suffix(".json") else { return false };
            let dump: Option<serde_json::Value> = serde_json::from_slice(&content).ok();
            dump.is_none_or(|dump| dump["Name"] != format!("/{}", container.trim_start_matches("./")))
        })
    };
    assert!(!is_damaged(&pack(&members)));
    let good = verify_source("good", whole(&pack(&members)), 1);
    let mut checked = 0;
    for damaged in damage::blocks(&members).into_iter().chain(damage::whole(&members)) {
        let is_inside = ["content", "padding"].contains(&damaged.column.as_str())
            || ["dump by", "etcd"].iter().any(|part| damaged.row.contains(part));
        if is_inside && is_damaged(&damaged.bytes) {
            checked += 1;
            let letter = letter(&verify_source("damaged", whole(&damaged.bytes), 1), &good);
            assert_eq!(letter, 'V', "{} / {}", damaged.row, damaged.column);
        }
    }
    assert!(checked >= 7, "{checked}");
}

#[test]
fn inside_reports_damage_in_an_inner_archive() {
    let members = mke();
    let store = members.iter().find(|member| member.name.ends_with("auth-store.tar.gz")).unwrap();
    let name = store.name.trim_start_matches("./").as_bytes().to_vec();
    let inside = |bytes: &[u8]| {
        let archive = Archive::from_source("backup", whole(bytes));
        let outcomes =
            verify(archive.at_member(name.clone()), &options(1), &mut secrets()).map(Outcome::into_levels).unwrap();
        codes(outcomes.last().unwrap()).into_iter().filter(|code| code.starts_with("gzip/")).collect::<Vec<_>>()
    };
    let whole = damage::whole(&members);
    let damaged = whole.iter().find(|damaged| damaged.row.contains("auth-store.tar.gz")).unwrap();
    assert_eq!(inside(&pack(&members)), Vec::<&str>::new());
    assert_ne!(inside(&damaged.bytes), Vec::<&str>::new());
}

/// The letter for veritar in each cell of a page, by section, row and column.
fn verdicts(page: &str) -> BTreeMap<(String, String, String), char> {
    let mut found = BTreeMap::new();
    let (mut section, mut columns) = (String::new(), Vec::new());
    for line in page.lines() {
        if let Some(title) = line.strip_prefix("## ") {
            (section, columns) = (title.to_owned(), Vec::new());
        }
        let Some(row) = line.strip_prefix("| ") else { continue };
        let fields: Vec<String> = row.trim_end_matches('|').split('|').map(|field| field.trim().to_owned()).collect();
        if columns.is_empty() {
            columns = fields;
            continue;
        }
        for (column, cell) in columns.iter().zip(&fields).skip(1) {
            if let Some(letter) = cell.strip_prefix('`').and_then(|cell| cell.trim_end_matches('`').chars().last()) {
                found.insert((section.clone(), fields[0].clone(), column.clone()), letter);
            }
        }
    }
    found
}

#[test]
fn damage_matrix() {
    let folder = tempfile::tempdir().unwrap();
    let cells = cells(folder.path());
    let mut problems = Vec::new();
    let mut confirmed = BTreeSet::new();
    for cell in &cells {
        let name = format!("{} / {} {}", cell.row, cell.column, cell.letters());
        let listed = UNREPORTED
            .iter()
            .position(|entry| entry.rows.contains(&cell.row.as_str()) && entry.columns.contains(&cell.column.as_str()));
        match (listed, cell.veritar) {
            (None, 'V' | 'n') => {}
            (None, _) => problems.push(format!("{name}: veritar does not report the damage")),
            (Some(index), letter) if UNREPORTED[index].letter == letter => {
                confirmed.insert((index, &cell.row, &cell.column));
                // `=`: the program of the wrapper must return the undamaged tar. `?`: no other program may detect the
                // damage.
                let others = [cell.own, cell.tar, cell.bsdtar, cell.python];
                if letter == '=' && cell.is_intact == Some(false) {
                    problems.push(format!("{name}: {} returns different data", cell.column));
                }
                if letter != '=' && others.contains(&Some(true)) {
                    problems.push(format!("{name}: other programs detect the damage"));
                }
            }
            (Some(index), _) => {
                problems.push(format!("{name}: listed in UNREPORTED as {:?}", UNREPORTED[index].letter))
            }
        }
    }
    let columns: BTreeSet<&str> = cells.iter().map(|cell| cell.column.as_str()).collect();
    for (index, entry) in UNREPORTED.iter().enumerate() {
        for column in entry.columns.iter().filter(|column| columns.contains(*column)) {
            for row in entry.rows {
                if !confirmed.iter().any(|(at, cell_row, cell_column)| {
                    (*at, cell_row.as_str(), cell_column.as_str()) == (index, row, column)
                }) {
                    problems.push(format!("{row} / {column}: listed in UNREPORTED, but not such a cell"));
                }
            }
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    check_exit_codes(&cells);
    assert!(cells.iter().filter(|cell| cell.section != WRAPPED).count() > 60, "only {} cells", cells.len());

    let made = page(&cells, UNREPORTED);
    let path = root().join("tests/evidence/damage-matrix.md");
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        let is_complete = is_nightly() && PROGRAMS.iter().all(|name| is_installed(name));
        assert!(is_complete, "`just record` writes the page, and needs all programs");
        std::fs::write(&path, &made).unwrap();
    }
    let stored = std::fs::read_to_string(&path).unwrap();
    if is_nightly() && stored.contains(&format!("\nVersions:\n\n{}\n", versions())) {
        let differs = stored.lines().zip(made.lines()).find(|(stored, made)| stored != made);
        assert!(stored == made, "tests/evidence/damage-matrix.md is not what the programs do; first: {differs:?}");
        return;
    }
    if is_nightly() {
        println!("other program versions than in tests/evidence/damage-matrix.md; only veritar is compared");
    }
    let (stored, made) = (verdicts(&stored), verdicts(&made));
    for (cell, letter) in made {
        assert_eq!(stored.get(&cell), Some(&letter), "veritar on {cell:?}");
    }
}
