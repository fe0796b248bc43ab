//! Writes one screen about an archive, or one line about each of many.

use std::collections::BTreeSet;
use std::io;

use veritar_core::{counted, escaped_message, human_bytes, parent_path_str};
use veritar_history::document::Overall;

use super::{Database, Made, Share, ShownArchive};
use crate::prose::{TextWriter, wrapped_lines};
use crate::row::wide_row_label;
use crate::text::{DIMMED, GREEN, RED, YELLOW};

/// A terminal has 24 lines, two of which are for prompts.
const SCREEN_LINES: usize = 22;
const USUAL_WIDTH: usize = 80;
const LABEL_COLUMNS: usize = 15;
const BAR_COLUMNS: usize = 12;
const MAX_DATABASES: usize = 3;
const MAX_FILES: usize = 3;
const MAX_CERTIFICATES: usize = 10;

/// Describes one archive.
///
/// # Errors
/// The output could not be written.
pub fn write_overview(out: &mut dyn TextWriter, archive: &ShownArchive) -> io::Result<()> {
    let width = out.width().unwrap_or(USUAL_WIDTH).max(60);
    let mut lines = vec![format!("{}: {}{}", archive.source, condition(archive, 0), earlier_check(archive))];
    for (label, text) in rows(archive, width - LABEL_COLUMNS) {
        lines.extend(wrapped_lines(&wide_row_label(label, DIMMED), &text, width));
    }

    let room = SCREEN_LINES.saturating_sub(lines.len() + 2).max(2);
    let files = (room / 3).clamp(1, MAX_FILES);
    for (heading, shares, count) in
        [("directories", &archive.largest_directories, room - files), ("files", &archive.largest_files, files)]
    {
        let notable = shares
            .iter()
            .enumerate()
            .take_while(|(index, share)| *index < count && (*index == 0 || share.bytes >= archive.content_bytes / 200));
        lines.extend((!shares.is_empty()).then(|| format!("Largest {heading}{}:", archive.extent())));
        lines.extend(notable.map(|(_, share)| bar(share, archive.content_bytes, width)));
    }
    writeln!(out, "{}", lines.join("\n"))
}

impl ShownArchive {
    /// Returns the words that follow each figure if the archive could not be read to its end.
    fn extent(&self) -> &'static str {
        if self.partial { " in the readable part" } else { "" }
    }
}

fn rows(archive: &ShownArchive, room: usize) -> Vec<(&str, String)> {
    let mut rows = Vec::new();
    if let Some(problem) = &archive.problem {
        rows.extend([("problem", format!("{} ({})", problem.message, problem.code)), ("fix", problem.fix.clone())]);
    }
    let layers: Vec<&str> = archive.layers.iter().rev().map(AsRef::as_ref).collect();
    let layers = if layers.is_empty() { "unknown".to_owned() } else { layers.join(" in ") };
    let incremental = if archive.incremental { "incremental " } else { "" };
    rows.push(("format", format!("{incremental}{layers}, {}", human_bytes(archive.bytes))));
    for product in archive.products.iter().take(2) {
        let version = product.version.as_ref().map(|version| format!("; version {version}")).unwrap_or_default();
        rows.push(("product", format!("{}{version}", product.title)));
        let facts = ["program", "database", "address", "cluster", "replica", "orchestrator"]
            .iter()
            .filter_map(|name| Some(format!("{name} {}", product.facts.get(*name)?)));
        rows.push(("", as_many_as_fit(facts.collect(), room)));
    }
    rows.extend(
        archive.made.iter().map(|made| ("made", format!("{}, according to {}", time_of(made), made.according_to))),
    );
    let extent = archive.extent();
    if let Some(keys) = &archive.private_keys {
        let dates = archive.oldest_file.zip(archive.newest_file).map(|(oldest, newest)| {
            let [first, last] = [oldest, newest].map(|time| time.strftime("%F").to_string());
            if first == last { format!(", dated {first}") } else { format!(", dated {first} to {last}") }
        });
        rows.push((
            "content",
            format!(
                "{}, {}{extent}{}",
                counted(archive.files, "file"),
                human_bytes(archive.content_bytes),
                dates.unwrap_or_default()
            ),
        ));
        let start = format!(
            "in {}{extent}{}: ",
            counted(keys.members, "file"),
            if keys.encrypted { "" } else { ", not encrypted" }
        );
        let found = format!("{start}{}", as_many_as_fit(keys.paths.clone(), room.saturating_sub(start.len())));
        rows.push(("private keys", if keys.members == 0 { format!("none found{extent}") } else { found }));
    }
    rows.extend(certificate_rows(archive, room));
    let unopened = archive.unopened.map(|count| counted(count, "member"));
    rows.extend(
        unopened.map(|members| ("not checked", format!("the inside of {members}; `veritar verify` says why with -v"))),
    );
    for (kind, names) in &archive.cluster {
        rows.push((
            kind,
            format!("{}{extent}: {}", names.len(), as_many_as_fit(names.clone(), room - 7 - extent.len())),
        ));
    }
    rows.extend(archive.cluster_not_read.as_ref().map(|reason| ("services", format!("not shown, because {reason}"))));
    rows.extend(
        archive.databases.iter().take(MAX_DATABASES).flat_map(|database| database_rows(database, extent, room)),
    );
    if archive.databases.len() > MAX_DATABASES {
        rows.push((
            "",
            format!("{} (see --format json)", counted(archive.databases.len() - MAX_DATABASES, "more database")),
        ));
    }
    rows.retain(|(_, text)| !text.is_empty());
    rows
}

/// Returns a row for each of the certificates that expire first. Several members often have the same one.
fn certificate_rows(archive: &ShownArchive, room: usize) -> Vec<(&'static str, String)> {
    let all = archive.certificates.iter().map(|own| (own.not_after, &own.subject, own.blocks_restore));
    let distinct: BTreeSet<_> = all.collect();
    let mut rows = Vec::new();
    for (end, subject, blocks_restore) in distinct.iter().take(MAX_CERTIFICATES) {
        let start = format!("until {}{}: ", end.day(), if *blocks_restore { "" } else { " (not needed)" });
        let subject = end_of(&escaped_message(subject), room.saturating_sub(start.len()));
        rows.push((if rows.is_empty() { "certificates" } else { "" }, start + &subject));
    }
    if distinct.len() > MAX_CERTIFICATES {
        rows.push((
            "",
            format!("{} (see --format json)", counted(distinct.len() - MAX_CERTIFICATES, "more certificate")),
        ));
    }
    rows
}

fn database_rows(database: &Database, extent: &str, room: usize) -> [(&'static str, String); 2] {
    let figures =
        format!("{}, {} with rows{extent}", human_bytes(database.bytes), counted(database.tables_with_rows, "table"));
    let tables = database.tables.iter().map(|table| {
        let size = table.rows.map_or_else(|| human_bytes(table.bytes).to_string(), |rows| counted(rows, "row"));
        format!("{} ({size})", table.name)
    });
    [
        ("database", format!("{}: {figures}", end_of(&database.name, room.saturating_sub(figures.len() + 2)))),
        ("", as_many_as_fit(tables.collect(), room)),
    ]
}

/// Joins the first items, and counts the others.
fn as_many_as_fit(items: Vec<String>, room: usize) -> String {
    let text = |shown: usize| match items.len() - shown {
        0 => items.join(", "),
        more => format!("{}, {more} more", items[..shown].join(", ")),
    };
    let fitting = (1..=items.len().min(room)).rev().map(text).find(|text| text.chars().count() <= room);
    fitting.unwrap_or_else(|| end_of(&text(items.len().min(1)), room))
}

fn end_of(text: &str, room: usize) -> String {
    match text.chars().count().saturating_sub(room) {
        0 => text.to_owned(),
        excess => std::iter::once('…').chain(text.chars().skip(excess + 1)).collect(),
    }
}

fn bar(share: &Share, total: u64, width: usize) -> String {
    let fraction = (share.bytes as f64 / total.max(1) as f64).min(1.0);
    let bar = "█".repeat((fraction * BAR_COLUMNS as f64).round() as usize);
    let start =
        format!("  {:>10} {:>3.0}% {bar:<BAR_COLUMNS$} ", human_bytes(share.bytes).to_string(), fraction * 100.0);
    let files = if share.files > 1 { format!(" ({} files)", share.files) } else { String::new() };
    format!("{start}{}{files}", end_of(&share.path, width.saturating_sub(start.chars().count() + files.len())))
}

fn time_of(made: &Made) -> String {
    made.time.strftime(if made.only_day { "%F" } else { "%F %H:%M UTC" }).to_string()
}

fn condition(archive: &ShownArchive, columns: usize) -> String {
    let (style, word) = match archive.verdict {
        Overall::Pass if archive.problem.is_some() => (YELLOW, "doubtful"),
        Overall::Pass => (GREEN, "intact"),
        Overall::Fail => (RED, "FAILED"),
        Overall::Inconclusive | Overall::Error => (YELLOW, "unchecked"),
    };
    format!("{style}{word:<columns$}{style:#}")
}

/// Marks a verdict that comes from the stored results.
fn earlier_check(archive: &ShownArchive) -> String {
    archive.verified.map(|time| format!(" (as of {})", time.strftime("%F %H:%M UTC"))).unwrap_or_default()
}

/// Writes a line for each archive. The archives of a series must follow each other.
///
/// # Errors
/// The output could not be written.
pub fn write_shelf(out: &mut dyn TextWriter, archives: &[ShownArchive]) -> io::Result<()> {
    for series in archives.chunk_by(|left, right| left.series == right.series) {
        let Some(first) = series.first() else { continue };
        let directory = parent_path_str(&first.source);
        let is_shared =
            !directory.is_empty() && series.iter().all(|archive| parent_path_str(&archive.source) == directory);
        let place =
            if is_shared && !first.series.starts_with(directory) { format!(" in {directory}") } else { String::new() };
        let product = series
            .iter()
            .rev()
            .find_map(|archive| archive.products.first())
            .map(|product| format!("; {}", product.title));
        out.headline(
            &format!("{}: ", first.series),
            &format!("{}{place}{}", counted(series.len(), "archive"), product.unwrap_or_default()),
        )?;
        for archive in series {
            let day = archive.made.as_ref().map(|made| made.time.strftime("%F").to_string()).unwrap_or_default();
            let more = if archive.partial { ">" } else { "" };
            let files =
                if archive.files == 0 { String::new() } else { format!("{more}{}", counted(archive.files, "file")) };
            let name = if is_shared { veritar_core::base_name_str(&archive.source) } else { &archive.source };
            writeln!(
                out,
                "  {day:<10} {} {:>9} {files:>11}  {name}{}",
                condition(archive, 9),
                human_bytes(archive.bytes).to_string(),
                earlier_check(archive)
            )?;
        }
    }
    if archives.iter().any(|archive| archive.problem.is_some()) {
        writeln!(out, "To see the problem of an archive, give its path to `veritar show`.")?;
    }
    Ok(())
}
