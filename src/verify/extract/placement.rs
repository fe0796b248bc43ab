//! Decides where in the staging directory each member is written.

use std::borrow::Cow;
use std::collections::{HashMap, HashSet};

use veritar_archive::{Staging, UnpackError, Unpacker};
use veritar_core::{Entry, EntryKind, Finding, Location, clipped_path, code, counted, escaped_short, normalized};

use super::ExtractOptions;
use super::chain::Chain;
use super::collisions::Collisions;
use super::parents::Parents;
use super::selection::Selection;
use crate::query::typed_name::WrongGuess;

/// The memory that is charged for a remembered path, in addition to its length.
const PATH_BYTES: usize = 96;

/// The members that are not selected, but whose content a selected hard link needs. Each has a number.
#[derive(Default)]
pub(super) struct Originals(HashMap<MemberKey, usize>);

/// The age of an archive in its chain, and the normalised path of a member in it.
type MemberKey = (usize, Vec<u8>);

/// The damaged files of a salvaged archive, which are kept apart from the others.
pub(super) struct DamagedFiles {
    /// The directory in the target that receives them.
    pub(super) directory: Vec<u8>,
    /// Their normalised paths.
    pub(super) paths: HashSet<Vec<u8>>,
}

/// The place of one member.
pub(super) struct Destination {
    pub(super) path: Vec<u8>,
    /// The target of a symbolic link, or the place of the original of a hard link.
    pub(super) link: Vec<u8>,
    /// It is false for a member that is written only for the sake of hard links.
    pub(super) is_in_tree: bool,
}

pub(super) struct Placement<'a> {
    pub(super) staging: &'a Staging,
    pub(super) options: &'a ExtractOptions,
    pub(super) selection: Selection,
    pub(super) chain: Option<Chain>,
    parents: Parents,
    originals: Originals,
    /// The originals that this pass has missed, and the first hard link that needed one.
    missed_originals: HashSet<MemberKey>,
    first_incomplete_link: Option<Finding>,
    pub(super) damaged: Option<&'a DamagedFiles>,
    /// The paths of the hard links to damaged files.
    damaged_links: HashSet<Vec<u8>>,
    /// The number of selected members, other than directories, whose entire path was stripped.
    stripped_members: u64,
    /// It only sees the members if components are stripped.
    pub(super) collisions: Collisions,
    /// The memory that has been used since the last call of [`Self::take_new_bytes`].
    new_bytes: usize,
}

impl<'a> Placement<'a> {
    pub(super) fn new(
        staging: &'a Staging,
        options: &'a ExtractOptions,
        originals: Originals,
        damaged: Option<&'a DamagedFiles>,
    ) -> Self {
        Self {
            staging,
            options,
            selection: Selection::new(options),
            chain: (!options.increments.is_empty()).then(Chain::default),
            parents: Parents::default(),
            originals,
            missed_originals: HashSet::new(),
            first_incomplete_link: None,
            damaged,
            damaged_links: HashSet::new(),
            stripped_members: 0,
            collisions: Collisions::default(),
            new_bytes: 0,
        }
    }

    /// Shows the next member to the guesses, before it is placed.
    pub(super) fn guess(&mut self, entry: &Entry<'_>) -> Result<(), WrongGuess> {
        if !self.selection.has_guesses() {
            return Ok(());
        }
        self.selection.guess(&normalized(&self.decoded(entry.path)), entry.kind)
    }

    /// Returns the place of the next member, or `None` if it is not written.
    pub(super) fn place(&mut self, entry: &Entry<'_>) -> Option<Destination> {
        let path =
            self.chain.as_mut().map_or(Some(Cow::Borrowed(entry.path)), |chain| chain.add(entry).map(Cow::Owned));
        let requested = path.filter(|path| self.selection.add_member(&normalized(&self.decoded(path))));
        if entry.kind == EntryKind::Hardlink && self.is_damaged(entry.link) {
            self.new_bytes += PATH_BYTES + entry.path.len();
            self.damaged_links.insert(normalized(entry.path).into_owned());
        }

        let in_tree = requested.as_ref().and_then(|path| self.place_in_tree(path));
        if requested.is_some() && in_tree.is_none() && entry.kind != EntryKind::Directory {
            self.stripped_members += 1;
        }
        if let (Some(stored), Some(place)) = (&requested, &in_tree) {
            let decoded = self.decoded(stored);
            self.new_bytes += self.parents.use_above(&normalized(&decoded));
            if self.options.strip_components > 0 {
                self.new_bytes += self.collisions.occupy(place, stored, entry);
            }
        }
        let is_in_tree = in_tree.is_some();
        let path = in_tree.or_else(|| self.place_of_original(entry.path))?;
        let link = match entry.kind {
            EntryKind::Hardlink => self.find_original(entry)?,
            _ => self.decoded(entry.link).into_owned(),
        };
        Some(Destination { path, link, is_in_tree })
    }

    /// Gives `unpacker` the metadata of the unselected directories above the selected members.
    pub(super) fn add_parents(&mut self, unpacker: &mut Unpacker) -> Result<(), UnpackError> {
        for (directory, place) in self.parents.in_use() {
            if self.options.strip_components > 0 {
                unpacker.hold(self.collisions.occupy(place, directory.path, &directory))?;
            }
            unpacker.add_possible_parent(&directory, place)?;
        }
        Ok(())
    }

    /// Keeps an `entry` that is not written, if it is a directory that may be above a selected member.
    pub(super) fn keep_as_parent(&mut self, entry: &Entry<'_>) {
        if entry.kind != EntryKind::Directory {
            return;
        }
        let Some(stored) = self.final_path(entry.path) else { return };
        let decoded = self.decoded(&stored);
        let path = normalized(&decoded);
        if self.selection.may_select_below(&path)
            && let Some(place) = self.place_in_tree(&stored)
        {
            self.new_bytes += self.parents.keep(entry, &path, place);
        }
    }

    fn final_path<'p>(&self, stored: &'p [u8]) -> Option<Cow<'p, [u8]>> {
        self.chain.as_ref().map_or(Some(Cow::Borrowed(stored)), |chain| chain.final_path(stored).map(Cow::Owned))
    }

    pub(super) fn is_selected(&self, path: &[u8]) -> bool {
        self.selection.contains(&normalized(&self.decoded(path)))
    }

    fn key(&self, stored: &[u8]) -> MemberKey {
        (self.chain.as_ref().map_or(0, |chain| chain.age), normalized(stored).into_owned())
    }

    /// Returns the place of the member that the hard link `entry` refers to.
    fn find_original(&mut self, entry: &Entry<'_>) -> Option<Vec<u8>> {
        let requested = self.final_path(entry.link).filter(|path| self.is_selected(path));
        let in_tree = requested.and_then(|path| self.place_in_tree(&path));
        let place = in_tree.or_else(|| self.place_of_original(entry.link));
        if place.is_none() {
            self.new_bytes += PATH_BYTES + entry.link.len();
            self.missed_originals.insert(self.key(entry.link));
            self.first_incomplete_link.get_or_insert_with(|| {
                let message = format!("it is a hard link to {}, which is not extracted", escaped_short(entry.link));
                Finding::new(
                    &code::EXTRACT_LINK_NOT_SELECTED,
                    Location::whole().of_entry(clipped_path(entry.path)),
                    message,
                )
            });
        }
        place
    }

    /// Returns the place of a selected member, or `None` if its entire path is stripped.
    fn place_in_tree(&self, stored: &[u8]) -> Option<Vec<u8>> {
        let decoded = self.decoded(stored);
        let path = normalized(without_components(&decoded, self.options.strip_components)?);
        Some(match self.damaged.filter(|_| self.is_damaged(stored)) {
            Some(damaged) => self.staging.path_in_tree(&[&damaged.directory, &b"/"[..], &path].concat()),
            None => self.staging.path_in_tree(&path),
        })
    }

    fn place_of_original(&self, stored: &[u8]) -> Option<Vec<u8>> {
        if self.originals.0.is_empty() {
            return None;
        }
        self.originals.0.get(&self.key(stored)).map(|number| self.staging.path_outside_tree(*number))
    }

    fn is_damaged(&self, stored: &[u8]) -> bool {
        self.damaged.is_some_and(|damaged| {
            let path = normalized(stored);
            damaged.paths.contains(&*path) || self.damaged_links.contains(&*path)
        })
    }

    /// Converts a name to UTF-8 if the options name its character set.
    fn decoded<'n>(&self, name: &'n [u8]) -> Cow<'n, [u8]> {
        match self.options.charset.and_then(|charset| charset.decode(name)) {
            Some(decoded) => Cow::Owned(decoded.into_bytes()),
            None => Cow::Borrowed(name),
        }
    }

    pub(super) fn take_new_bytes(&mut self) -> usize {
        std::mem::take(&mut self.new_bytes)
            + self.chain.as_mut().map_or(0, |chain| std::mem::take(&mut chain.new_bytes))
    }

    /// Whether a selected hard link could not be created, because its original had been skipped.
    pub(super) fn lacks_originals(&self) -> bool {
        !self.missed_originals.is_empty()
    }

    /// Returns the originals that the next pass must write.
    pub(super) fn into_originals(self) -> Originals {
        let paths = self.originals.0.into_keys().chain(self.missed_originals);
        Originals(paths.zip(0..).collect())
    }

    /// Reports what was requested but not placed.
    pub(super) fn errors(&self) -> impl Iterator<Item = Finding> {
        self.selection.errors(self.options.objects.is_some()).chain(self.first_incomplete_link.clone())
    }

    pub(super) fn chain_findings(&self) -> impl Iterator<Item = Finding> {
        self.chain.iter().flat_map(|chain| chain.findings(|path| self.is_selected(path))).map(|finding| {
            let severity = self.options.severities.without_errors().get(finding.code).unwrap_or(finding.severity);
            let is_doubt = finding.code != &code::EXTRACT_CHAIN_GAP;
            super::findings::as_error_if(self.options.strict && is_doubt, finding.with_severity(severity))
        })
    }

    pub(super) fn warnings(&self) -> Option<Finding> {
        (self.stripped_members > 0).then(|| {
            let (members, count) = (counted(self.stripped_members, "member"), self.options.strip_components);
            let message = format!("--strip-components {count} removed the entire path of {members}");
            Finding::new(&code::EXTRACT_LEFT_OUT, Location::whole(), message)
        })
    }
}

/// Removes the first `count` components of `path`. Returns `None` if there are no further ones.
fn without_components(path: &[u8], count: usize) -> Option<&[u8]> {
    fn after_slashes(path: &[u8]) -> &[u8] {
        &path[path.iter().take_while(|byte| **byte == b'/').count()..]
    }

    let mut rest = path;
    for _ in 0..count {
        rest = after_slashes(rest);
        rest = after_slashes(&rest[memchr::memchr(b'/', rest)?..]);
        if rest.is_empty() {
            return None;
        }
    }
    Some(rest)
}
