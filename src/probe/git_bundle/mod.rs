//! The probe `git-bundle` checks a Git bundle, which holds a repository in one file (gitformat-bundle(5)).
//!
//! A bundle has a text header that lists references, followed by a pack that holds the objects.
//!
//! ```text
//!   member ──► HeaderReader: references ──► PackReader ──┬──► checksum of the pack
//!                                                        └──► ObjectSearch: the objects that references name
//! ```
//! `git bundle verify` reads only the header, and the checksum covers only the pack. This probe therefore detects a
//! damaged reference by searching the pack for the object that the reference points to.
//!
//! An incremental bundle needs the previous bundle. Gitaly, the Git server of GitLab, numbers its bundles, so a
//! `[[reference]]` rule can check that none is missing.

mod encoding;
mod header;
mod objects;
mod pack;

use veritar_core::code::{self, Severity};
use veritar_core::known::rule_set;
use veritar_core::{Area, SkippedCheck, hex};

use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{DatabaseFormat, Probe, ProbeKind};
use crate::result::{ContentFault, ProbeResult};
use header::{BundleHeader, HeaderReader};
use objects::SearchOutcome;
use pack::PackReader;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "git-bundle",
    about: "checks a Git bundle, which is a file with the history of a repository. A bundle consists of a header and \
            a *pack*, which holds the Git objects. The probe checks the header, the checksum of the pack, and whether \
            git can clone from the bundle.\n\
            \n\
            Gitaly, the Git service of GitLab, writes numbered incremental bundles, such as \
            `REPOSITORY/BACKUP/002.bundle`. Each of these bundles depends on the one with the previous number, here \
            `001.bundle`. With a [reference rule](#checks-across-members), the probe also checks that the previous \
            bundle exists",
    facts: &[
        ("version", "version of the bundle format: `2` or `3`"),
        ("object-format", "hash algorithm of the repository: `sha1` or `sha256`"),
        ("references", "number of branches, tags and other references"),
        (
            "prerequisites",
            "number of commits that the bundle needs but does not contain. They must be restored first, from an \
             earlier bundle. The number is `0` if the bundle is complete",
        ),
        ("objects", "number of objects in the pack"),
    ],
    ..ProbeKind::new(|input| {
        Box::new(GitBundle {
            numbered: NumberedBundle::parse(input.path),
            state: State::Header(HeaderReader::default()),
        })
    })
};

pub(crate) static FORMAT: DatabaseFormat = DatabaseFormat {
    file: veritar_archive::SingleFile::GitBundle,
    probes: &[&KIND],
    rule_sets: &[rule_set::GIT_BUNDLE],
    areas: &[Area::Git],
    truncated: None,
};

struct GitBundle {
    numbered: Option<NumberedBundle>,
    state: State,
}

enum State {
    Header(HeaderReader),
    Pack(BundleHeader, Box<PackReader>),
    Damaged(ContentFault),
}

impl Probe for GitBundle {
    fn update(&mut self, bytes: &[u8]) {
        match &mut self.state {
            State::Header(reader) => match reader.update(bytes) {
                Ok(None) => {}
                Ok(Some(rest)) => {
                    let mut header = std::mem::take(reader).into_header();
                    let mut pack = Box::new(PackReader::new(&mut header));
                    pack.update(rest);
                    self.state = State::Pack(header, pack);
                }
                Err(fault) => self.state = State::Damaged(fault),
            },
            State::Pack(_, pack) => pack.update(bytes),
            State::Damaged(_) => {}
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if let Some(numbered) = &self.numbered {
            result.evidence.push(numbered.definition());
        }
        let (header, pack) = match self.state {
            State::Pack(header, pack) => (header, pack),
            State::Header(reader) => {
                result.push_fault(reader.truncated());
                return result;
            }
            State::Damaged(fault) => {
                result.push_fault(fault);
                return result;
            }
        };
        result.add_fact("version", header.version.to_string());
        result.add_fact("object-format", header.format_name());
        result.add_fact("references", header.references.to_string());
        result.add_fact("prerequisites", header.prerequisites.to_string());
        if header.prerequisites > 0 {
            match self.numbered.and_then(|numbered| numbered.reference_to_previous()) {
                Some(reference) => result.evidence.push(reference),
                None => {
                    let message = "Git bundle is incremental, so git cannot clone from it without the previous bundle";
                    result.add_fault(&code::GIT_INCREMENTAL, None, message);
                }
            }
        }
        let (objects, searched) = match pack.finish() {
            Ok(found) => found,
            Err(fault) => {
                result.push_fault(fault);
                return result;
            }
        };
        result.add_fact("objects", objects.to_string());
        if let Some(fault) = missing_objects_fault(&header, searched) {
            result.push_fault(fault);
        }
        result
    }
}

/// Returns a fault if the pack lacks objects that Git needs to clone from the bundle.
fn missing_objects_fault(header: &BundleHeader, outcome: SearchOutcome) -> Option<ContentFault> {
    let fault = |missing: &str| {
        let message = format!("Git bundle lacks {missing}");
        ContentFault { code: &code::GIT_OBJECT, severity: None, message, offset: None }
    };
    if let Some(filter) = &header.filter {
        return Some(fault(&format!("objects, because it was written with --filter={filter}")));
    }

    match outcome {
        SearchOutcome::Complete => None,
        SearchOutcome::Stopped(reason) => {
            let skipped = SkippedCheck::new("the search for missing objects in the Git bundle", reason);
            Some(ContentFault { code: skipped.code, severity: None, message: skipped.message(), offset: None })
        }
        SearchOutcome::MissingParents => {
            Some(fault("the parents of some commits, because it was written from a shallow clone"))
        }
        SearchOutcome::Missing { count, name, offset, is_certain } => {
            // Programs other than Git may leave objects out of an incremental bundle if the previous bundle has them.
            let is_incremental = header.prerequisites > 0;
            let severity = if is_certain && !is_incremental { None } else { Some(Severity::Warning) };
            let more = if count > 1 { format!(", and {} more", count.saturating_sub(1)) } else { String::new() };
            let missing = format!("the object {} that a reference points to{more}", hex(&name));
            Some(ContentFault { severity, offset: Some(offset), ..fault(&missing) })
        }
    }
}

/// A bundle whose path follows Gitaly's scheme. `REPOSITORY/BACKUP/001.bundle` is a full bundle, and `002.bundle` holds
/// the objects that were added later. The two may be in the directories of different backups.
struct NumberedBundle {
    repository: Vec<u8>,
    /// A number that does not fit into 16 bits is not a sequence number but something else, such as a date.
    number: u16,
}

impl NumberedBundle {
    fn parse(path: &[u8]) -> Option<Self> {
        let mut parts = path.rsplitn(3, |byte| *byte == b'/');
        let name = parts.next()?;
        let number = std::str::from_utf8(name.strip_suffix(b".bundle")?).ok()?.parse().ok()?;
        let _backup = parts.next()?;
        let repository = parts.next()?.to_vec();
        // Gitaly pads the number to three digits, so `2.bundle` is not one of its names.
        let is_gitaly_name = Self::name(number).as_bytes() == name;
        is_gitaly_name.then_some(Self { repository, number })
    }

    fn name(number: u16) -> String {
        format!("{number:03}.bundle")
    }

    fn definition(&self) -> Evidence {
        let (name, namespace) = (Self::name(self.number), self.repository.clone());
        Evidence::Definition(Definition { name, namespace, ..Definition::default() })
    }

    /// Returns `None` for the first bundle.
    fn reference_to_previous(self) -> Option<Evidence> {
        let name = Self::name(self.number.checked_sub(1).filter(|number| *number > 0)?);
        let (role, namespace) = ("previous bundle".into(), self.repository);
        Some(Evidence::Reference(Reference { role, name, namespace, ..Reference::default() }))
    }
}

/// Creates a fault with the code `git/damaged-bundle`.
fn damaged(offset: u64, problem: &str) -> ContentFault {
    let message = format!("Git bundle is damaged: {problem}");
    ContentFault { code: &code::GIT_BUNDLE, severity: None, message, offset: Some(offset) }
}
