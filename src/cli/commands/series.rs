//! `veritar series`: shows the series of backups in a directory, and records the user's decisions about them, such as
//! ending a series or holding an archive.

use std::collections::BTreeSet;
use std::io::{self, Write as _};

use clap::builder::{OsStringValueParser, TypedValueParser as _};
use clap::{Args as ClapArgs, ValueHint};
use jiff::Timestamp;
use veritar_backup::{Expectations, Status, StoredReceipts, Target, TargetDirectory, held_archives, write_status};
use veritar_core::{base_name_str, escaped};
use veritar_history::document::SeriesDecisions;
use veritar_report::TextWriter;

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "Examples:
  # List the series that `veritar backup` has written to a directory
  veritar series /backups

  # Protect an archive from deletion
  veritar series /backups --hold 'shop.tar.gpg=before the upgrade'

  # Give up an archive that is only kept for its lost data
  veritar series /backups --expire shop.tar.gpg

  # Stop expecting backups of a series
  veritar series /backups --end command/web1/shop

Exit codes: 0 if the changes were saved. Without options, the exit code is the
same as for `veritar status`.";

/// The status only knows why the last backup kept an archive, which was before the acceptance.
const EFFECT_OF_ACCEPTING: &str = "The archives with an earlier host, secret, scope or database may now expire, even \
    if they were kept so far. `veritar prune` with --dry-run and your --keep options lists them, and --hold protects one.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct SeriesArgs {
    /// Directory with archives and their receipts
    ///
    /// The directory can also be in an object store, such as s3://BUCKET/backups/.
    #[arg(value_name = "DIRECTORY", value_hint = ValueHint::DirPath)]
    #[arg(value_parser = OsStringValueParser::new().try_map(Target::parse))]
    folder: Target,
    /// Accept a changed host, secret or database, or a narrower scope
    ///
    /// After such a change, veritar keeps the newest archive from before the change, in case the change was a mistake.
    /// Once you accept the change, the --keep options may delete the earlier archives. This covers only the archives
    /// that exist when you run the command. This option can be repeated.
    #[arg(long, value_name = "SERIES")]
    accept: Vec<String>,
    /// Continue the series OLD under the name NEW
    ///
    /// The archives of OLD then belong to NEW. Use this option if a backup job has moved to a new host, for example.
    /// This option can be repeated.
    #[arg(long = "continue", value_name = "OLD=NEW")]
    continued: Vec<String>,
    /// Mark a series as ended
    ///
    /// `veritar status` then expects no new backups of the series. `veritar prune` still deletes its old archives. This
    /// option can be repeated.
    #[arg(long, value_name = "SERIES")]
    end: Vec<String>,
    /// Stop keeping an archive beyond the --keep options
    ///
    /// veritar keeps the last archive with lost data, or with an earlier host, secret or scope. This option gives that
    /// up. The next backup or `prune` then deletes the archive, unless a --keep option, a hold or an incremental backup
    /// keeps it, or no newer archive is intact. This option can be repeated.
    #[arg(long, value_name = "ARCHIVE")]
    expire: Vec<String>,
    /// Confirm that an archive is a full backup
    ///
    /// Use this option if the level of the archive is unknown or veritar takes it for an increment, and you know
    /// that it has all files. It can then replace the older archives. This option can be repeated.
    #[arg(long, value_name = "ARCHIVE")]
    full: Vec<String>,
    /// Protect an archive from deletion
    ///
    /// The archive is then on hold, and veritar keeps it regardless of the --keep options. If you give a REASON, the
    /// list of series shows it. This option can be repeated.
    #[arg(long, value_name = "ARCHIVE[=REASON]")]
    hold: Vec<String>,
    /// Remove the hold from an archive
    ///
    /// This option can be repeated.
    #[arg(long, value_name = "ARCHIVE")]
    release: Vec<String>,
}

pub(crate) fn run(args: &SeriesArgs) -> Result<Exit, CliError> {
    let changes_series = [&args.accept, &args.continued, &args.end].iter().any(|list| !list.is_empty());
    let changes_archives = [&args.expire, &args.full, &args.hold, &args.release].iter().any(|list| !list.is_empty());
    let has_decisions = changes_series || changes_archives;
    if has_decisions {
        let directory = TargetDirectory::open(&args.folder)?;
        let history = StoredReceipts::read(&args.folder)?.with_decisions()?;
        let decisions = decide(args, &history)?;
        for (archive, reason) in args.hold.iter().map(|typed| parse_hold(typed)) {
            directory.write_hold(archive, reason)?;
        }
        directory.decide(&decisions)?;
        for archive in &args.release {
            directory.remove_hold(base_name_str(archive))?;
        }
    }

    let mut out = output::text();
    // For single archives, a terminal only gets a confirmation.
    if has_decisions && !changes_series && out.width().is_some() {
        confirm(&mut out, args).map_err(|error| CliError::output(&error))?;
        return Ok(Exit::Pass);
    }

    let status = read_status(args);
    let held = held_archives(&args.folder)?;
    let write = |out: &mut dyn TextWriter| -> io::Result<()> {
        write_status(out, &status)?;
        held.iter().try_for_each(|(archive, reason)| write_hold(out, archive, reason))?;
        if !args.accept.is_empty() {
            writeln!(out, "{EFFECT_OF_ACCEPTING}")?;
        }
        Ok(())
    };
    write(&mut out).and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(if has_decisions { Exit::Pass } else { status.overall().into() })
}

fn read_status(args: &SeriesArgs) -> Status {
    Status::read(std::slice::from_ref(&args.folder), &Expectations::default(), Timestamp::now())
}

fn write_hold(out: &mut dyn TextWriter, archive: &str, reason: &str) -> io::Result<()> {
    let reason = if reason.is_empty() { String::new() } else { format!(": {}", escaped(reason.as_bytes())) };
    writeln!(out, "held {}{reason}", escaped(archive.as_bytes()))
}

/// Writes a line for each decision about an archive.
fn confirm(out: &mut dyn TextWriter, args: &SeriesArgs) -> io::Result<()> {
    for (archive, reason) in args.hold.iter().map(|typed| parse_hold(typed)) {
        write_hold(out, archive, reason)?;
    }
    for archive in &args.release {
        writeln!(out, "released {}", escaped(base_name_str(archive).as_bytes()))?;
    }
    for archive in &args.expire {
        writeln!(out, "{} may now expire with the next backup or prune", escaped(base_name_str(archive).as_bytes()))?;
    }
    for archive in &args.full {
        writeln!(out, "{} now counts as a full backup", escaped(base_name_str(archive).as_bytes()))?;
    }
    out.flush()
}

/// Applies the options to the stored decisions, and returns the updated decisions.
fn decide(args: &SeriesArgs, history: &StoredReceipts) -> Result<SeriesDecisions, CliError> {
    let mut decisions = history.decisions.clone();
    let series_names = history.receipts.iter().map(|receipt| receipt.family.as_str());
    let names: BTreeSet<&str> = series_names.flat_map(|name| [name, history.decisions.current_name(name)]).collect();
    let known = |name: &str| {
        names.get(name).map(|name| (*name).to_owned()).ok_or_else(|| {
            if names.is_empty() {
                return CliError::Usage("the directory has no receipts; check that the disk is mounted".to_owned());
            }
            let names = names.iter().copied().collect::<Vec<_>>().join(", ");
            CliError::Usage(format!(
                "there is no series named {name:?} in this directory; the existing series are {names}"
            ))
        })
    };

    for typed in &args.continued {
        let (old, new) = typed.split_once('=').filter(|(old, new)| old != new).ok_or_else(|| {
            CliError::Usage(format!("--continue takes the old and the new name of a series, OLD=NEW, not {typed:?}"))
        })?;
        let (old, new) = (known(old)?, known(new)?);
        // If NEW was continued as OLD before, that link is removed to avoid a cycle.
        if decisions.current_name(&new) == old {
            decisions.series.entry(new.clone()).or_default().continued_as = None;
        }
        decisions.series.entry(old).or_default().continued_as = Some(new);
    }

    for name in &args.accept {
        decisions.accept(&known(name)?, &history.receipts);
    }
    for name in &args.end {
        // A mistyped backup leaves a series that has no archive, and that `status` reports until it is ended.
        let name = if read_status(args).has_series(name) { name.clone() } else { known(name)? };
        let name = decisions.current_name(&name).to_owned();
        decisions.series.entry(name).or_default().ended = Some(Timestamp::now());
    }

    let receipt_of = |typed: &str| {
        let archive = base_name_str(typed);
        let unknown = || format!("there is no archive named {archive:?} with a receipt in this directory");
        history.receipts.iter().find(|receipt| receipt.archive == archive).ok_or_else(|| CliError::Usage(unknown()))
    };
    for typed in &args.expire {
        let receipt = receipt_of(typed)?;
        decisions.archives.expired.insert(receipt.archive.clone(), receipt.created);
    }
    for typed in &args.full {
        let receipt = receipt_of(typed)?;
        if receipt.chain.as_ref().is_some_and(|chain| chain.is_confirmed && chain.snapshot.is_some()) {
            return Err(CliError::Usage(format!(
                "tar's snapshot file shows that {typed:?} is an increment; delete that file to make a full backup"
            )));
        }
        decisions.archives.full.insert(receipt.archive.clone(), receipt.created);
    }
    for typed in &args.hold {
        let (archive, reason) = parse_hold(typed);
        receipt_of(archive)?;
        decisions.held.insert(archive.to_owned(), reason.to_owned());
    }
    for archive in &args.release {
        let name = base_name_str(archive);
        let was_held = decisions.held.remove(name).is_some() || history.is_held(name);
        if !was_held {
            return Err(CliError::Usage(format!("there is no hold on an archive named {archive:?}")));
        }
    }
    Ok(decisions)
}

/// Splits `ARCHIVE=REASON` into the file name of the archive and the reason, which may be empty.
fn parse_hold(typed: &str) -> (&str, &str) {
    let (archive, reason) = typed.split_once('=').unwrap_or((typed, ""));
    // Users may also type the whole path of an archive.
    (base_name_str(archive), reason)
}
