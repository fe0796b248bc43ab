//! Finds references that lead nowhere: an image without one of its layers, a tag without its manifest.
//!
//! ```text
//!   link ──► manifest ──► config          needed: everything that a link leads to
//!                    └──► layer
//!            manifest ──► layer           not needed: nothing refers to this manifest, so its layers may be gone
//! ```
//! Definitions and references may come in any order. Past the limit `references` nothing is reported as missing. Each
//! of them takes about 50 bytes, because a registry may have millions.

mod first_problems;
mod images;
mod search;
mod texts;

use std::borrow::Cow;
use std::collections::HashMap;

use veritar_core::code::{self, Code, Severity};
use veritar_core::{HashIndex, Limits, escaped, to_u64, to_usize};

use crate::evidence::{Definition, Need, Reference};
use crate::registry;
use crate::result::ContentFault;
use first_problems::Found;
use images::Images;
use search::{EdgeId, Problem, Search};
use texts::{TextId, Texts};

/// Long texts count towards the limit once for each piece of this length.
const TEXT_BYTES_PER_ITEM: usize = 64;

/// Index in [`ReferenceGraph::names`].
type NameId = u32;

/// Mark a missing name, text or size.
const NONE: u32 = u32::MAX;
const NO_SIZE: u64 = u64::MAX;

/// Collects definitions and references, and finds the broken references among them.
#[derive(Default)]
pub struct ReferenceGraph {
    limit: u64,
    /// Names, references, links and texts kept so far.
    kept: u64,
    is_limit_reached: bool,
    /// Whether a member that may define names could not be read.
    has_unread_member: bool,
    /// By namespace and name.
    name_ids: HashIndex<[u8; 4]>,
    names: Vec<Name>,
    kind_ids: HashMap<EdgeKind, u32>,
    kinds: Vec<EdgeKind>,
    edges: Vec<Edge>,
    /// Names that are linked into a scope; see [`link`].
    links: Vec<u64>,
    /// Path and name of members whose unique name another member defines, too.
    duplicates: Vec<(TextId, TextId)>,
    /// The last change in any full backup, and references of incremental ones, which are only needed after it.
    full_up_to: u64,
    increments: Vec<(Vec<u8>, Reference)>,
    texts: Texts,
    last_path: (Vec<u8>, TextId),
    images: Images,
}

struct Name {
    size: u64,
    /// Only for messages, so names without references have none.
    text: TextId,
    is_defined: bool,
    is_manifest: bool,
    is_damaged: bool,
}

/// A reference.
struct Edge {
    parent: NameId,
    to: NameId,
    scope: NameId,
    /// Index in [`ReferenceGraph::kinds`].
    kind: u32,
    /// The member that has it.
    path: TextId,
    size: u64,
}

/// The properties that many references share.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct EdgeKind {
    role: Cow<'static, str>,
    severity: Option<Severity>,
    need: Need,
    must_be_manifest: bool,
    must_be_linked: bool,
    must_be_complete: bool,
}

/// A reference to something that is missing or does not fit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BrokenReference {
    /// The first member that has the reference. A long path is shortened.
    pub path: Vec<u8>,
    /// See [`Reference::role`].
    pub role: Cow<'static, str>,
    /// The name referred to. A long name is shortened.
    pub name: String,
    /// What is wrong.
    pub problem: ReferenceProblem,
    /// Replaces the code's own severity.
    pub severity: Option<Severity>,
    /// How many references have this problem.
    pub count: u64,
    /// Whether another reference with the same role leads to a defined name, which shows that such references are understood.
    pub is_role_confirmed: bool,
    /// Number of later problems of the same kind and severity that are not returned.
    pub further: u64,
}

/// What is wrong with a reference.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ReferenceProblem {
    /// The name is not defined.
    Missing,
    /// The definition has another size.
    Size {
        /// The size that the reference states.
        expected: u64,
        /// The size of the definition.
        actual: u64,
    },
    /// The name is defined, but not linked where it is needed.
    Unlinked {
        /// Where the link is missing.
        scope: String,
    },
    /// The name is defined, but a name that it needs is missing.
    Incomplete,
    /// Another member defines the same name, which must be unique.
    Duplicate,
    /// An image cannot be loaded, or was not checked completely: the code and the message of the finding.
    Image(&'static Code, String),
}

/// A name that is linked into a scope, as an item of [`ReferenceGraph::links`]. Some links only make manifests available.
fn link(name: NameId, scope: NameId, is_manifest: bool) -> u64 {
    u64::from(name) << 32 | (u64::from(scope) << 1 & 0xFFFF_FFFF) | u64::from(is_manifest)
}

impl ReferenceGraph {
    /// An empty graph, bounded by `--limit references`.
    pub fn new(limits: &Limits) -> Self {
        Self {
            // `link` stores identifiers in 31 bits.
            limit: limits.references.min(u64::from(NONE / 2)),
            last_path: (Vec::new(), NONE),
            ..Self::default()
        }
    }

    /// The number of names and references kept so far.
    pub fn kept(&self) -> u64 {
        self.kept
    }

    /// Adds a definition by the member at `path`. If a name is defined several times, the first counts. `is_damaged` means
    /// that the content of the member has errors.
    pub fn define(&mut self, path: &[u8], definition: &Definition, is_damaged: bool) {
        let Definition { name, namespace, size, scope, is_manifest, is_unique, full_up_to } = definition;
        self.full_up_to = self.full_up_to.max(full_up_to.unwrap_or_default());
        let Some(id) = self.name_id(namespace, name, false) else { return };
        if let Some(scope) = scope {
            let Some(scope) = self.name_id(namespace, scope, true) else { return };
            if self.reserve(0) {
                self.links.push(link(id, scope, *is_manifest));
            }
            return;
        }
        let Some(known) = self.names.get_mut(to_usize(id)) else { return };
        if !known.is_defined {
            known.size = size.unwrap_or(NO_SIZE);
            (known.is_defined, known.is_manifest, known.is_damaged) = (true, *is_manifest, is_damaged);
        } else if *is_unique && let (Some(path), Some(name)) = (self.path(path), self.text(name.as_bytes())) {
            self.duplicates.push((path, name));
        }
    }

    /// Adds a reference that the member at `path` has.
    pub fn refer(&mut self, path: &[u8], reference: &Reference) {
        if reference.needed_after.is_some() {
            if self.reserve(path.len().saturating_add(size_of::<Reference>())) {
                self.increments.push((path.to_vec(), reference.clone()));
            }
            return;
        }
        let namespace = &reference.namespace;
        let mut optional_id = |name: &Option<String>, has_text| match name {
            Some(name) => self.name_id(namespace, name, has_text),
            None => Some(NONE),
        };
        let (Some(parent), Some(scope)) = (optional_id(&reference.parent, false), optional_id(&reference.scope, true))
        else {
            return;
        };
        let Some(to) = self.name_id(namespace, &reference.name, true) else { return };
        let (Some(kind), Some(path)) = (self.kind_id(reference), self.path(path)) else { return };
        if self.reserve(0) {
            let size = reference.size.unwrap_or(NO_SIZE);
            self.edges.push(Edge { parent, to, scope, kind, path, size });
        }
    }

    /// Records that a member was not read, and may define any name.
    pub fn add_unread_member(&mut self) {
        self.has_unread_member = true;
    }

    /// Whether one more item may be kept, with a text of this length.
    fn reserve(&mut self, text_bytes: usize) -> bool {
        let cost = to_u64(text_bytes / TEXT_BYTES_PER_ITEM).saturating_add(1);
        self.kept = self.kept.saturating_add(cost);
        self.is_limit_reached |= self.kept > self.limit;
        !self.is_limit_reached
    }

    fn name_id(&mut self, namespace: &[u8], name: &str, has_text: bool) -> Option<NameId> {
        let hash = self.name_ids.hash((namespace, name));
        let id = match self.name_ids.get(hash) {
            Some(id) => NameId::from_ne_bytes(id),
            None => {
                let id = NameId::try_from(self.names.len()).ok().filter(|_| self.reserve(0))?;
                self.name_ids.insert(hash, id.to_ne_bytes());
                let (is_defined, is_manifest, is_damaged) = (false, false, false);
                self.names.push(Name { size: NO_SIZE, text: NONE, is_defined, is_manifest, is_damaged });
                id
            }
        };
        if has_text && self.names.get(to_usize(id))?.text == NONE {
            let text = self.text(name.as_bytes())?;
            self.names.get_mut(to_usize(id))?.text = text;
        }
        Some(id)
    }

    fn kind_id(&mut self, reference: &Reference) -> Option<u32> {
        let Reference { severity, need, must_be_manifest, must_be_linked, must_be_complete, .. } = *reference;
        let role = reference.role.clone();
        let kind = EdgeKind { role, severity, need, must_be_manifest, must_be_linked, must_be_complete };
        if let Some(id) = self.kind_ids.get(&kind) {
            return Some(*id);
        }
        let id = u32::try_from(self.kinds.len()).ok().filter(|_| self.reserve(kind.role.len().saturating_mul(4)))?;
        self.kind_ids.insert(kind.clone(), id);
        self.kinds.push(kind);
        Some(id)
    }

    /// Keeps a text for messages.
    fn text(&mut self, text: &[u8]) -> Option<TextId> {
        if text.len() >= TEXT_BYTES_PER_ITEM.saturating_mul(2) && !self.reserve(text.len().min(texts::MAX_BYTES)) {
            return None;
        }
        let id = self.texts.add(text);
        self.is_limit_reached |= id.is_none();
        id
    }

    /// Consecutive references often come from one member, so its path is kept once.
    fn path(&mut self, path: &[u8]) -> Option<TextId> {
        if self.last_path.1 == NONE || self.last_path.0 != path {
            self.last_path = (path.to_vec(), self.text(path)?);
        }
        Some(self.last_path.1)
    }

    /// Returns the broken references that are needed, in the order in which they were added. Several references with
    /// the same problem are returned as one, with the highest severity among them. Of each kind of problem, only the first
    /// `max_problems` are returned, and the last of them states the number of [further](BrokenReference::further) ones.
    ///
    /// # Errors
    /// A fault where a limit was reached: a name that was not kept or read cannot be told from one that is missing.
    pub fn finish(mut self, max_problems: usize) -> Result<Vec<BrokenReference>, ContentFault> {
        let unchecked = |message| ContentFault { code: &code::LIMIT_REACHED, severity: None, message, offset: None };
        if self.has_unread_member {
            return Err(unchecked("references not checked: a member that they may lead to was not read".to_owned()));
        }
        for (path, reference) in std::mem::take(&mut self.increments) {
            if reference.needed_after > Some(self.full_up_to) {
                self.refer(&path, &Reference { needed_after: None, ..reference });
            }
        }
        self.name_ids = HashIndex::default();
        let images = self.find_image_problems();
        let problems = if self.is_limit_reached { None } else { Search::new(&mut self, max_problems).find_problems() };
        let Some((problems, followed)) = problems.map(|(problems, followed)| (problems.finish(), followed)) else {
            let message = format!(
                "references not checked: more than {} names and references; raise --limit references=N",
                self.limit
            );
            return Err(unchecked(message));
        };
        let broken = problems.iter().filter_map(|problem| self.broken_reference(problem));
        let duplicates = self.duplicates.iter().take(max_problems).map(|(path, name)| BrokenReference {
            path: self.texts.get(*path),
            role: "".into(),
            name: self.text_of(*name),
            problem: ReferenceProblem::Duplicate,
            severity: None,
            count: 1,
            is_role_confirmed: true,
            further: 0,
        });
        let mut broken: Vec<BrokenReference> = broken.chain(duplicates).collect();
        if let Some(last) = broken.last_mut().filter(|last| last.problem == ReferenceProblem::Duplicate) {
            last.further = to_u64(self.duplicates.len().saturating_sub(max_problems));
        }
        let is_followed = |name| followed.get(to_usize(name)).is_some_and(|scope| *scope > 0);
        broken.extend(self.report_images(images, is_followed, max_problems));
        Ok(broken)
    }

    fn edge(&self, id: EdgeId) -> Option<(&Edge, &EdgeKind)> {
        let edge = self.edges.get(to_usize(id))?;
        Some((edge, self.kinds.get(to_usize(edge.kind))?))
    }

    /// The name that a reference leads to.
    fn target(&self, edge: EdgeId) -> NameId {
        self.edges.get(to_usize(edge)).map_or(NONE, |edge| edge.to)
    }

    /// Sorts references in the order of the members that have them.
    fn order(&self, edge: EdgeId) -> (TextId, NameId, EdgeId) {
        self.edges.get(to_usize(edge)).map_or((NONE, NONE, edge), |found| (found.path, found.to, edge))
    }

    fn broken_reference(&self, found: &Found) -> Option<BrokenReference> {
        let Found { broken, count, is_role_confirmed, further } = *found;
        let (edge, kind) = self.edge(broken.edge)?;
        let name = self.names.get(to_usize(edge.to))?;
        let problem = match broken.problem {
            Problem::Missing => ReferenceProblem::Missing,
            Problem::Size(expected) => ReferenceProblem::Size { expected, actual: name.size },
            Problem::Unlinked(scope) => {
                ReferenceProblem::Unlinked { scope: self.text_of(self.names.get(to_usize(scope))?.text) }
            }
            Problem::Incomplete => ReferenceProblem::Incomplete,
        };
        let (role, severity) = (kind.role.clone(), broken.severity);
        let (path, name) = (self.texts.get(edge.path), self.text_of(name.text));
        Some(BrokenReference { path, role, name, problem, severity, count, is_role_confirmed, further })
    }

    fn text_of(&self, id: TextId) -> String {
        String::from_utf8_lossy(&self.texts.get(id)).into_owned()
    }
}

impl BrokenReference {
    /// The fault to report for the member at its path.
    pub fn fault(&self) -> ContentFault {
        let name = escaped(self.name.as_bytes());
        // People know an image by its tag.
        let image = registry::tagged_image(&self.path).map(|image| format!("image {image}"));
        let role = image.as_deref().unwrap_or(&self.role);
        let (code, mut message) = match &self.problem {
            ReferenceProblem::Missing => (&code::REFERENCE_MISSING, format!("{role} not found: {name}")),
            ReferenceProblem::Size { expected, actual } => {
                let message = format!("{role} size mismatch: {name} has {actual} bytes, expected {expected}");
                (&code::REFERENCE_SIZE, message)
            }
            ReferenceProblem::Unlinked { scope } => {
                (&code::REFERENCE_UNLINKED, format!("{role} not linked in {scope}: {name}"))
            }
            ReferenceProblem::Incomplete => (&code::REFERENCE_INCOMPLETE, format!("{role} is incomplete: {name}")),
            ReferenceProblem::Duplicate => {
                (&code::REFERENCE_DUPLICATE, format!("{name} is not unique: another member has the same"))
            }
            ReferenceProblem::Image(code, message) => (*code, message.clone()),
        };
        if self.count > 1 {
            let noun = if matches!(self.problem, ReferenceProblem::Image(..)) { "images" } else { "references" };
            message.push_str(&format!(" ({} {noun})", self.count));
        }
        ContentFault { code, severity: self.severity, message, offset: None }
    }
}

#[cfg(test)]
#[path = "graph_tests.rs"]
mod tests;
