//! Probe `mydumper-file`: links the files with the rows of a table to the file with its definition, by their names.

use veritar_core::parent_path;

use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "mydumper-file",
    about: "a file by mydumper, of which only the name counts. A `[[reference]]` from these members to themselves checks that each \
            table with rows has a definition",
    ..ProbeKind::new(|input| Box::new(NameProbe(evidence(input.path))))
};

/// mydumper numbers the parts of a table with at least this many digits.
const PART_DIGITS: usize = 5;

/// The role of a file in the dump, with the name of its table as `DATABASE.TABLE`.
#[derive(Debug, PartialEq)]
enum TableFile<'a> {
    Definition(&'a str),
    Rows(&'a str),
}

impl<'a> TableFile<'a> {
    fn parse(name: &'a str) -> Option<Self> {
        let name = name.strip_suffix(".gz").or_else(|| name.strip_suffix(".zst")).unwrap_or(name);
        let mut table = name.strip_suffix(".sql").or_else(|| name.strip_suffix(".dat"))?;
        if let Some(table) = table.strip_suffix("-schema") {
            return Some(Self::Definition(table));
        }
        let is_part_number = |text: &str| text.len() >= PART_DIGITS && text.bytes().all(|byte| byte.is_ascii_digit());
        while let Some((start, last)) = table.rsplit_once('.')
            && is_part_number(last)
            && start.contains('.')
        {
            table = start;
        }
        // Triggers, views and routines have names like `TABLE-schema-triggers`.
        (table.contains('.') && !table.contains("-schema-")).then_some(Self::Rows(table))
    }
}

fn evidence(path: &[u8]) -> Option<Evidence> {
    let name = String::from_utf8_lossy(path.rsplit(|byte| *byte == b'/').next()?);
    let namespace = parent_path(path).to_vec();
    Some(match TableFile::parse(&name)? {
        TableFile::Definition(table) => {
            Evidence::Definition(Definition { name: table.to_owned(), namespace, ..Definition::default() })
        }
        TableFile::Rows(table) => {
            let role = "definition of the table".into();
            Evidence::Reference(Reference { role, name: table.to_owned(), namespace, ..Reference::default() })
        }
    })
}

struct NameProbe(Option<Evidence>);

impl Probe for NameProbe {
    fn update(&mut self, _: &[u8]) {}

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        result.evidence = self.evidence_from_path();
        result
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        self.0.into_iter().collect()
    }
}
