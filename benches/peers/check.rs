//! Checks that veritar and the other program do the same work, by comparing their output.
//!
//! Depending on the row, both must report the same names or the same SHA-256 for each member, write backups with the
//! same members, or extract the same files. Compressed and encrypted archives must also have the content digest of
//! `large.tar`.

use std::error::Error;

use serde_json::Value;

use crate::rows::{EXTRACTED, MEMBERS_ALONE, Row, Sealed, TARGET, Work, veritar};
use crate::run::Job;
use crate::store::{Input, Store};
use crate::wrap::{BY_PATH, PASSPHRASE_FILE};

/// Paths with their SHA-256, in the order of the paths.
type Hashed = Vec<(String, String)>;

/// Compares the results of a row with those of another program.
pub(crate) fn same_work(row: &Row, peer: &Job<'_>, store: &Store) -> Result<(), Box<dyn Error>> {
    if let Work::BackUp(sealed) = row.work {
        return same_backup(row, peer, sealed, store);
    }
    if let Work::Use(command) = row.work {
        let [ours, theirs] = command.results(store)?;
        return same(&[ours], &[theirs]);
    }
    if row.work == Work::BackUpFiles {
        row.veritar(store).output()?;
        let ours = Job::new(store).pipe(&["sh", "-c", &format!("tar -tf {TARGET}/*.zst")]).output()?;
        let sorted = |names: &[u8]| {
            let mut names: Vec<String> = String::from_utf8_lossy(names).lines().map(str::to_owned).collect();
            names.sort_unstable();
            names
        };
        return same(&sorted(&ours), &sorted(&peer.output()?));
    }
    if row.work == Work::Extract {
        return same(&extracted(&row.veritar(store), store)?, &extracted(peer, store)?);
    }
    let report = Report::of(store, row.work, row.input)?;
    let theirs = String::from_utf8(peer.output()?)?;
    match row.work {
        // tar and veritar escape unusual names differently.
        Work::UsualCheck(_) if row.input == Input::Usr => report.has(theirs.lines().count())?,
        Work::Names | Work::Judge | Work::UsualCheck(_) => {
            let ours = veritar(store, &["list", "--format", "names"], row.input).output()?;
            let ours = String::from_utf8(ours)?;
            same(&ours.lines().collect::<Vec<_>>(), &theirs.lines().collect::<Vec<_>>())?;
            report.has(theirs.lines().count())?;
        }
        Work::Members | Work::MembersAndFile | Work::Defaults | Work::NoRules => {
            let ours = veritar(store, &["list", "--hash", "sha256", "--format", "sha256sum"], row.input).output()?;
            let theirs = mtree(&theirs);
            same(&sha256sum(&String::from_utf8(ours)?), &theirs)?;
            report.has(theirs.len())?;
        }
        Work::TestZip => report.has(theirs.lines().filter(|line| line.trim_start().starts_with("testing:")).count())?,
        Work::CheckFile => same(&[report.file.as_deref()], &[theirs.split(' ').next()])?,
        Work::BackUp(_) | Work::BackUpFiles | Work::Extract | Work::Use(_) => {}
    }
    if row.input.is_large() && row.input != Input::Large {
        store.make(Input::Large)?;
        let unwrapped = Report::of(store, Work::Members, Input::Large)?;
        if report.content != unwrapped.content {
            return Err("the content digest differs from that of the plain archive".into());
        }
    }
    Ok(())
}

/// Checks that both archives have the same members, as listed by veritar.
fn same_backup(row: &Row, peer: &Job<'_>, sealed: Sealed, store: &Store) -> Result<(), Box<dyn Error>> {
    let packed = |job: &Job<'_>, who: &str| -> Result<Hashed, Box<dyn Error>> {
        job.output()?;
        let list = ["list", "--hash", "sha256", "--format", "sha256sum", "--passphrase-file", PASSPHRASE_FILE];
        let archive = format!("{TARGET}/{who}.{}", sealed.extension());
        let program = [env!("CARGO_BIN_EXE_veritar")];
        let listed = Job::new(store).pipe(&[&program, &list[..], &[&archive]].concat()).output()?;
        Ok(sha256sum(&String::from_utf8(listed)?))
    };
    same(&packed(&row.veritar(store), "veritar")?, &packed(peer, "peer")?)
}

/// Runs an extraction, and returns bsdtar's description of each file: its path, mode, owner, time and SHA-256.
fn extracted(job: &Job<'_>, store: &Store) -> Result<Vec<String>, Box<dyn Error>> {
    job.output()?;
    let describe = ["bsdtar", "-cf", "-", "--format=mtree", "--options=mtree:sha256", "-C", EXTRACTED, "."];
    let listing = String::from_utf8(Job::new(store).pipe(&describe).output()?)?;
    let mut files: Vec<String> = listing.lines().filter(|line| line.contains("type=file")).map(str::to_owned).collect();
    files.sort_unstable();
    Ok(files)
}

/// Values from the JSON report of veritar.
struct Report {
    entries: u64,
    content: String,
    /// The SHA-256 of the file, if it was computed.
    file: Option<String>,
}

impl Report {
    /// Runs the same command as for the measurement, but with a JSON report. The archive must pass.
    fn of(store: &Store, work: Work, input: Input) -> Result<Self, Box<dyn Error>> {
        let rules: &[&str] = match work {
            Work::Judge => &[],
            Work::Defaults | Work::TestZip | Work::CheckFile | Work::UsualCheck(_) => &["--allow-unknown"],
            Work::NoRules => &["--rules", "none"],
            _ => &["--rules", BY_PATH],
        };
        let hashes: &[&str] = if work == Work::Members { MEMBERS_ALONE } else { &[] };
        let report = veritar(store, &[&["verify", "--format", "json"], rules, hashes].concat(), input).output()?;
        let report: Value = serde_json::from_slice(&report)?;
        let archive = &report["archives"][0];
        if archive["verdict"] != "pass" {
            return Err(format!("the verdict is {}", archive["verdict"]).into());
        }
        if work == Work::Judge && archive["rules"][0]["id"] != "ucp-3.2" {
            return Err(format!("rule sets applied: {}", archive["rules"]).into());
        }
        let entries = archive["entries"].as_u64().ok_or("no number of entries")?;
        let content = archive["content"]["sha256"].as_str().ok_or("no content digest")?.to_owned();
        let file = archive["digests"]["sha256"].as_str().map(str::to_owned);
        Ok(Self { entries, content, file })
    }

    fn has(&self, entries: usize) -> Result<(), Box<dyn Error>> {
        if self.entries != entries as u64 {
            return Err(format!("veritar has {} entries, the other program {entries}", self.entries).into());
        }
        Ok(())
    }
}

fn same<T: PartialEq + std::fmt::Debug>(ours: &[T], theirs: &[T]) -> Result<(), Box<dyn Error>> {
    if ours.is_empty() {
        return Err("no members were listed".into());
    }
    let differs = (0..ours.len().max(theirs.len())).find(|&index| ours.get(index) != theirs.get(index));
    differs.map_or(Ok(()), |index| {
        let shown = |all: &[T]| all.get(index).map_or_else(|| "nothing".to_owned(), |member| format!("{member:?}"));
        Err(format!("member {index} is {} for veritar and {} for the other program", shown(ours), shown(theirs)).into())
    })
}

/// Parses lines with a SHA-256, two spaces and a path.
fn sha256sum(text: &str) -> Hashed {
    let mut hashed: Hashed = text
        .lines()
        .filter_map(|line| line.split_once("  "))
        .map(|(digest, path)| (path.to_owned(), digest.to_owned()))
        .collect();
    hashed.sort_unstable();
    hashed
}

/// Parses lines with a path and keywords. Lines without a digest are ignored; the paths have no characters to escape.
fn mtree(text: &str) -> Hashed {
    let digest = |line: &str| line.split(' ').find_map(|word| word.strip_prefix("sha256digest=").map(str::to_owned));
    let mut hashed: Hashed = text
        .lines()
        .filter_map(|line| Some((line.split(' ').next()?.trim_start_matches("./").to_owned(), digest(line)?)))
        .collect();
    hashed.sort_unstable();
    hashed
}
