//! The probe `mydumper-file` checks that a dump by mydumper, a backup tool for MySQL, has all its files.
//!
//! Each table has a schema file (`DATABASE.TABLE-schema.sql`) and files with rows (`DATABASE.TABLE.00000.sql`). The
//! file `metadata` lists the tables. The probe turns these relations into [`Definition`]s ("this name exists") and
//! [`Reference`]s ("this name must exist"), which are matched at the end of the archive.
//!
//! A large table has several numbered files with rows, but a gap in the numbers does not prove that a file was lost.
//! With `--rows`, mydumper numbers ranges of the primary key, and keeps no file for an empty range. An intact dump can
//! therefore have only the parts `00000` and `00003`.

use veritar_core::{base_name, code, parent_path};

use crate::content_buffer::check_whole;
use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "mydumper-file",
    about: "checks a file written by mydumper, a backup program for MySQL. With a [reference \
            rule](#checks-across-members), the probe also checks that no files are missing. If there is a file with \
            the rows of a table, the schema file of that table must exist too. If the file `metadata` lists a table, \
            the files of that table must exist",
    facts: &[(
        "table-list",
        "`yes` if the file `metadata` lists the tables, and `no` if it does not. The probe reports this fact only for \
         the file `metadata`",
    )],
    ..ProbeKind::new(|input| {
        let directory = parent_path(input.path).to_vec();
        let name = String::from_utf8_lossy(base_name(input.path));
        if name == "metadata" {
            return check_whole(input, move |text, result| check_metadata(text, &directory, result));
        }
        let evidence = match TableFile::parse(&name) {
            Some(file) => file.evidence(&directory),
            None => Vec::new(),
        };
        Box::new(NameProbe(evidence))
    })
};

/// mydumper numbers the parts of a table with at least this many digits.
const PART_DIGITS: usize = 5;

/// The role of a file in the dump, with the name of its table as `DATABASE.TABLE`.
#[derive(Debug, PartialEq)]
enum TableFile<'a> {
    Schema(&'a str),
    Rows(&'a str),
}

impl<'a> TableFile<'a> {
    fn parse(name: &'a str) -> Option<Self> {
        let name = name.strip_suffix(".gz").or_else(|| name.strip_suffix(".zst")).unwrap_or(name);
        let mut table = name.strip_suffix(".sql").or_else(|| name.strip_suffix(".dat"))?;
        if let Some(table) = table.strip_suffix("-schema") {
            return Some(Self::Schema(table));
        }

        // A large table is split into numbered parts, as in `shop.orders.00001.00002`. Remove the numbers.
        let is_part_number = |text: &str| text.len() >= PART_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit());
        // `DATABASE.TABLE` must remain, so the table name in `shop.20260101` is not taken for a number.
        while let Some((start, last)) = table.rsplit_once('.')
            && is_part_number(last)
            && start.contains('.')
        {
            table = start;
        }
        // Triggers, views and routines have names like `TABLE-schema-triggers`.
        let has_rows = table.contains('.') && !table.contains("-schema-");
        has_rows.then_some(Self::Rows(table))
    }

    fn evidence(&self, directory: &[u8]) -> Vec<Evidence> {
        match self {
            Self::Schema(table) => vec![definition((*table).to_owned(), directory)],
            Self::Rows(table) => vec![definition(rows_name(table), directory), needs_schema_file(table, directory)],
        }
    }
}

fn rows_name(table: &str) -> String {
    format!("rows of {table}")
}

fn definition(name: String, directory: &[u8]) -> Evidence {
    Evidence::Definition(Definition { name, namespace: directory.to_vec(), ..Definition::default() })
}

fn reference(role: &'static str, name: String, directory: &[u8]) -> Evidence {
    Evidence::Reference(Reference { role: role.into(), name, namespace: directory.to_vec(), ..Reference::default() })
}

fn needs_schema_file(table: &str, directory: &[u8]) -> Evidence {
    reference("definition of the table", table.to_owned(), directory)
}

/// A section of `metadata` that describes a table.
struct ListedTable {
    /// The name as it appears in file names: `DATABASE.TABLE`.
    name: String,
    has_rows: bool,
    is_view_or_sequence: bool,
}

impl ListedTable {
    /// Parses the line that starts a section, such as ``[`shop`.`orders`]``. Returns `None` for other sections, such as
    /// `[config]`. A table with special characters in its name is also left out, because its files have another name.
    fn from_heading(line: &str) -> Option<Self> {
        let quoted = line.strip_prefix('[')?.strip_suffix(']')?;
        let (database, table) = quoted.split_once('.')?;
        let [database, table] = [database, table].map(|name| name.trim_matches(['`', '"']));
        let is_plain = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_- ".contains(&byte));
        let is_table = quoted.starts_with(['`', '"']) && is_plain(database) && is_plain(table);
        is_table.then(|| Self { name: format!("{database}.{table}"), has_rows: false, is_view_or_sequence: false })
    }
}

fn listed_tables(metadata: &str) -> Vec<ListedTable> {
    let mut tables = Vec::new();
    let mut current: Option<ListedTable> = None;
    for line in metadata.lines() {
        if line.starts_with('[') {
            tables.extend(current);
            current = ListedTable::from_heading(line);
        } else if let (Some(table), Some((key, value))) = (&mut current, line.split_once('=')) {
            let is_positive = value.trim().parse::<u64>().is_ok_and(|number| number > 0);
            match key.trim() {
                "rows" => table.has_rows = is_positive,
                "is_view" | "is_sequence" => table.is_view_or_sequence |= is_positive,
                _ => {}
            }
        }
    }
    tables.extend(current);
    tables
}

fn check_metadata(text: &[u8], directory: &[u8], result: &mut ProbeResult) {
    let text = String::from_utf8_lossy(text);
    if !text.contains("Finished dump at") {
        let message = "the line \"Finished dump at\" is missing, so the file is truncated or mydumper did not finish";
        result.add_fault(&code::SQL_TRUNCATED, None, message);
    }

    let tables = listed_tables(&text);
    result.add_fact("table-list", if tables.is_empty() { "no" } else { "yes" });
    for table in tables.iter().filter(|table| !table.is_view_or_sequence) {
        result.evidence.push(needs_schema_file(&table.name, directory));
        if table.has_rows {
            result.evidence.push(reference("file", rows_name(&table.name), directory));
        }
    }
}

/// Ignores the content, and returns the evidence that was derived from the file name.
struct NameProbe(Vec<Evidence>);

impl Probe for NameProbe {
    fn update(&mut self, _: &[u8]) {}

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        result.evidence = self.evidence_from_path();
        result
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        self.0
    }
}
