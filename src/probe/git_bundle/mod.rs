//! The probe `git-bundle`: the references and objects of a Git repository in one file (gitformat-bundle(5)).
//!
//! ```text
//!   member ──► HeaderReader: references ──► PackReader ──┬──► checksum of the pack
//!                                                        └──► ObjectSearch: the objects that references name
//! ```
//! `git bundle verify` reads the header only. The checksum covers the pack only, so damage to a reference shows when its object is not in
//! the pack.
//!
//! An incremental bundle needs the one before it. Gitaly numbers them, so a `[[reference]]` rule can check that none is missing.

mod encoding;
mod header;
mod objects;
mod pack;

use veritar_core::code::{self, Severity};
use veritar_core::hex;

use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{Probe, ProbeKind};
use crate::result::{ContentFault, ProbeResult};
use header::{Header, HeaderReader};
use objects::Searched;
use pack::PackReader;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "git-bundle",
    about: "a Git bundle: its header, the checksum of its pack, and whether git can clone from it. A `[[reference]]` from these members to \
            themselves checks that incremental bundles, which Gitaly names REPOSITORY/BACKUP/002.bundle and so on, have the one before them",
    facts: &[
        ("version", "`2` or `3`"),
        ("object-format", "`sha1` or `sha256`"),
        ("references", "number of branches, tags and other references"),
        ("prerequisites", "number of commits that an earlier bundle must have restored; `0` if the bundle is complete"),
        ("objects", "number of objects in the pack"),
    ],
    ..ProbeKind::new(|input| {
        Box::new(GitBundle { series: Series::of(input.path), content: Content::Header(HeaderReader::default()) })
    })
};

struct GitBundle {
    series: Option<Series>,
    content: Content,
}

enum Content {
    Header(HeaderReader),
    Pack(Header, Box<PackReader>),
    Damaged(ContentFault),
}

impl Probe for GitBundle {
    fn update(&mut self, bytes: &[u8]) {
        match &mut self.content {
            Content::Header(reader) => match reader.update(bytes) {
                Ok(None) => {}
                Ok(Some(rest)) => {
                    let mut header = std::mem::take(reader).into_header();
                    let mut pack = Box::new(PackReader::new(&mut header));
                    pack.update(rest);
                    self.content = Content::Pack(header, pack);
                }
                Err(fault) => self.content = Content::Damaged(fault),
            },
            Content::Pack(_, pack) => pack.update(bytes),
            Content::Damaged(_) => {}
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = ProbeResult::default();
        if let Some(series) = &self.series {
            result.evidence.push(series.definition());
        }
        let (header, pack) = match self.content {
            Content::Pack(header, pack) => (header, pack),
            Content::Header(reader) => {
                result.push_fault(reader.truncated());
                return result;
            }
            Content::Damaged(fault) => {
                result.push_fault(fault);
                return result;
            }
        };
        result.add_fact("version", header.version.to_string());
        result.add_fact("object-format", header.format_name());
        result.add_fact("references", header.references.to_string());
        result.add_fact("prerequisites", header.prerequisites.to_string());
        if header.prerequisites > 0 {
            match self.series.and_then(|series| series.reference_to_previous()) {
                Some(reference) => result.evidence.push(reference),
                None => {
                    let message = "Git bundle is incremental: without the one before it, git cannot clone from it";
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
        let (severity, offset, missing) = match (header.filter, searched) {
            (Some(filter), _) => (None, None, format!("objects: it was written with --filter={filter}")),
            (None, Searched::Complete) => return result,
            (None, Searched::MissingParents) => {
                (None, None, "parents of its commits: it was written from a shallow clone".to_owned())
            }
            (None, Searched::Missing { count, name, offset, is_certain }) => {
                // Other programs than Git may leave out objects that the earlier bundle has.
                let is_certain = is_certain && header.prerequisites == 0;
                let more = if count > 1 { format!(", and {} more", count.saturating_sub(1)) } else { String::new() };
                let missing = format!("the object {} that a reference names{more}", hex(&name));
                ((!is_certain).then_some(Severity::Warning), Some(offset), missing)
            }
        };
        let message = format!("Git bundle lacks {missing}");
        result.push_fault(ContentFault { code: &code::GIT_OBJECT, severity, message, offset });
        result
    }
}

/// A bundle as Gitaly names it: `REPOSITORY/BACKUP/001.bundle` is complete, and the next one has what was added later, also in the folder of
/// another backup.
struct Series {
    repository: Vec<u8>,
    /// No repository has more increments, so a larger number is something else, such as a date.
    number: u16,
}

impl Series {
    fn of(path: &[u8]) -> Option<Self> {
        let mut parts = path.rsplitn(3, |byte| *byte == b'/');
        let name = parts.next()?;
        let number = std::str::from_utf8(name.strip_suffix(b".bundle")?).ok()?.parse().ok()?;
        let repository = parts.nth(1)?.to_vec();
        (Self::name(number).as_bytes() == name).then_some(Self { repository, number })
    }

    fn name(number: u16) -> String {
        format!("{number:03}.bundle")
    }

    fn definition(&self) -> Evidence {
        let (name, namespace) = (Self::name(self.number), self.repository.clone());
        Evidence::Definition(Definition { name, namespace, ..Definition::default() })
    }

    /// `None` for the first bundle.
    fn reference_to_previous(self) -> Option<Evidence> {
        let name = Self::name(self.number.checked_sub(1).filter(|number| *number > 0)?);
        let (role, namespace) = ("previous bundle".into(), self.repository);
        Some(Evidence::Reference(Reference { role, name, namespace, ..Reference::default() }))
    }
}

/// A fault of the code `git/damaged-bundle`.
fn damaged(offset: u64, problem: &str) -> ContentFault {
    let message = format!("Git bundle is damaged: {problem}");
    ContentFault { code: &code::GIT_BUNDLE, severity: None, message, offset: Some(offset) }
}
