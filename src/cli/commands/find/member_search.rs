//! Finds the matching members in one archive, stored list or saved listing.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::ops::ControlFlow;
use std::sync::Arc;

use veritar_audit::CatalogEntry;
use veritar_core::{
    ArchiveCondition, Charset, CharsetGuesser, Entry, EntryKind, KnownSecrets, SharedSecrets, inner_archive_splits,
    known_size, normalized,
};
use veritar_history::SharedDirectory;
use veritar_io::ArchivePath;
use veritar_report::DecodedNames;
use veritar_verify::{
    Archive, ComparedMember, DeepResults, DeepSearch, Digests, Error, Hit, ListedArchive, MemberDigester, MemberTally,
    NameFilter, ObjectQuery, Progress, Query, ReadOptions, Reliance, StoredList, StoredMember, WithUnchanged,
    has_archive_suffix, store_of_file,
};

use super::suggestion::{Suggestion, WiderPatterns};
use crate::cli::args::CharsetArgs;
use crate::cli::read::inspect::{self, Unreported};
use crate::cli::read::member_source::{MemberSource, SavedListing, SourceKind};
use crate::cli::read::objects;
use crate::cli::read::stored::Stored;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The estimated memory that a member takes in addition to its path.
const MEMBER_BYTES: u64 = 256;

/// The estimated memory that each archive in a listing takes.
const ARCHIVE_BYTES: u64 = 1024;

/// The pattern to look for, and the options for reading the archives.
pub(super) struct MemberSearch {
    pub(super) query: Arc<Query>,
    /// Present if the objects of a cluster are searched in place of the members.
    pub(super) objects: Option<ObjectQuery>,
    pub(super) name_filter: Option<NameFilter>,
    pub(super) wider_patterns: WiderPatterns,
    pub(super) names: CharsetArgs,
    pub(super) inside: Vec<Vec<u8>>,
    pub(super) options: ReadOptions,
    pub(super) secrets: SharedSecrets<'static>,
    pub(super) stored: Arc<Stored>,
}

/// A member, and its names decoded with the character set of `--charset`.
pub(super) type MatchedMember = (ComparedMember<'static>, Option<Box<DecodedNames>>);

/// The matching members of one archive or listing.
#[derive(Default)]
pub(super) struct ArchiveMembers {
    pub(super) members: Vec<(Hit, Option<Box<DecodedNames>>)>,
    /// The position in `members` of each path, while a search by digest looks for hard links.
    link_targets: HashMap<Vec<u8>, usize>,
    /// The matching files that an incremental archive only lists.
    pub(super) unchanged: BTreeSet<Vec<u8>>,
    /// Whether an incremental archive only lists any file, matching or not.
    pub(super) lists_unchanged: bool,
    /// Whether a path that was not found may still be in the backup.
    pub(super) may_have_others: bool,
    /// Whether the members of all inner archives were seen.
    pub(super) has_read_inner_archives: bool,
    /// The number of inner archives and compressed members that were not opened.
    pub(super) unopened: u64,
    /// An inner archive that may have objects, if the archive itself has none.
    pub(super) unopened_archive: Option<String>,
    /// Whether the files of a cluster's store were searched, which does not find its objects.
    pub(super) has_objects: bool,
    /// Whether the services of a Swarm were searched.
    pub(super) has_services: bool,
    /// The number of documents whose text could not be searched.
    pub(super) unsearchable: u64,
    /// The matching members that a later copy without a match replaces.
    pub(super) replaced: BTreeSet<Vec<u8>>,
    /// Describes what could not be searched.
    pub(super) gaps: Vec<String>,
    pub(super) is_listing: bool,
    /// The marks of a listing.
    pub(super) listed: ListedArchive,
    /// Whether further archives may have followed this one in its listing.
    pub(super) may_lack_successors: bool,
    pub(super) condition: ArchiveCondition,
    pub(super) charset: Option<Charset>,
    /// The modification time of the newest member, matching or not, in seconds since 1970.
    pub(super) newest: Option<i64>,
    /// The directory with all files, matching or not.
    pub(super) shared: SharedDirectory,
    pub(super) suggestion: Option<Suggestion>,
    /// The estimated memory that `members` takes.
    pub(super) bytes: u64,
    /// Whether members were left out because of the memory limit.
    pub(super) is_too_large: bool,
}

/// The result of searching one file.
pub(super) enum Searched {
    /// The members must be discarded unless the layers of the archive prove to be authentic.
    Archive(Box<Unreported<()>>, Box<ArchiveMembers>),
    /// The archives in a saved listing. The listing of a single archive goes by its own name.
    Listing(Vec<(ArchivePath, ArchiveMembers)>),
}

impl MemberSearch {
    /// Finds the matching members at `path`.
    pub(super) fn run(
        &self,
        path: &ArchivePath,
        threads: usize,
        progress: &Arc<Progress>,
    ) -> Result<Searched, CliError> {
        let options = ReadOptions { progress: Arc::clone(progress), threads, ..self.options.clone() };
        let open_again = || Archive::of(path);
        let charset = || self.names.resolve(open_again, &self.inside, &options, &mut &self.secrets);
        let entry = self.stored.entry(path);

        let (reading, found) = if let Some(list) = self.stored.members(entry.as_ref(), &mut &self.secrets)? {
            self.in_stored_list(list, charset()?)?
        } else {
            // Looking at the start of a remote object costs a request, so its name is trusted.
            let is_remote_archive = path.file().is_none() && path.file_name().is_some_and(has_archive_suffix);
            let archive = if is_remote_archive {
                open_again()
            } else {
                let source = MemberSource::open(path)?;
                if self.objects.is_some() {
                    objects::require_archive(path, source.kind)?;
                }
                if source.kind == SourceKind::Listing {
                    source.warn_if_signature_is_required(&options);
                    if !self.inside.is_empty() {
                        output::print_warning(&format!("--inside has no effect on the listing {path}"));
                    }
                    return self.in_listing(path, source.into_listing()).map(Searched::Listing);
                }
                source.into_archive()
            };
            let archive = archive.listed_in(entry.as_ref().map(CatalogEntry::target));
            if let Some(query) = &self.objects {
                self.in_objects(archive, query, &options)?
            } else if self.query.is_deep() || (self.query.digest.is_some() && !path.can_be_read_again()) {
                self.in_depth(archive, charset()?, &options)?
            } else {
                self.in_archive(archive, charset()?, &options)?
            }
        };

        // Only a search of the content learns the size of a member whose header has none.
        let lacks_size = found.members.iter().any(|(hit, _)| known_size(hit.member.size).is_none());
        let (reading, found) = match self.query.digest {
            Some(_) if lacks_size && self.objects.is_none() && path.can_be_read_again() => {
                self.in_depth(open_again(), found.charset, &options)?
            }
            _ => (reading, found),
        };
        Ok(Searched::Archive(Box::new(reading), Box::new(found)))
    }

    fn reliance(&self) -> Reliance {
        if self.query.content.is_some() || self.query.digest.is_some() { Reliance::Content } else { Reliance::Names }
    }

    fn in_archive(
        &self,
        archive: Archive,
        charset: Option<Charset>,
        options: &ReadOptions,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let (found, mut tally) = (RefCell::new(self.no_members(charset)), MemberTally::default());
        let select = |entry: &Entry<'_>| {
            tally.add(entry);
            self.select(entry, &mut found.borrow_mut())
        };
        let receive = |member, digests| {
            self.add(member, digests, &mut found.borrow_mut());
            ControlFlow::Continue(())
        };
        let add_unchanged = |path: &[u8]| self.add_unchanged(path, &mut found.borrow_mut());
        let new_sink = |_: &_| {
            WithUnchanged::new(MemberDigester::new(options, select, receive).with_optional_digests(), &add_unchanged)
        };
        let finish = |all: WithUnchanged<'_, MemberDigester<_, _, _>>| {
            all.sink.finish().map_err(|error| Error::from(error).into())
        };
        let reading =
            inspect::read(archive, self.reliance(), &self.inside, options, &mut &self.secrets, new_sink, finish)?;
        Ok((reading, self.completed(found.into_inner(), tally)))
    }

    fn in_stored_list(
        &self,
        list: StoredList,
        charset: Option<Charset>,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let (found, mut tally) = (RefCell::new(self.no_members(charset)), MemberTally::default());
        let mut receive = |member: &StoredMember<'_>| {
            self.add_listed(&member.entry, member.digests, &mut found.borrow_mut());
            ControlFlow::Continue(())
        };
        let add_unchanged = |path: &[u8]| self.add_unchanged(path, &mut found.borrow_mut());
        // In some character sets, even ASCII bytes stand for other letters.
        let filter = if charset.is_none() { self.name_filter.as_ref() } else { None };
        let replayed = list.replay_with_unchanged(filter, &mut receive, &add_unchanged)?;
        let reading = replayed.try_map(|of_all_members| {
            tally = of_all_members;
            Ok::<_, CliError>(())
        })?;
        Ok((reading.into(), self.completed(found.into_inner(), tally)))
    }

    fn in_depth(
        &self,
        archive: Archive,
        charset: Option<Charset>,
        options: &ReadOptions,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let found = RefCell::new(self.no_members(charset));
        let add_unchanged = |path: &[u8]| self.add_unchanged(path, &mut found.borrow_mut());
        let new_sink = |_: &_| {
            let secrets = match self.query.opens_inner_archives() {
                true => inspect::inner_secrets(&mut &self.secrets),
                false => KnownSecrets::default(),
            };
            WithUnchanged::new(DeepSearch::new(Arc::clone(&self.query), charset, options, secrets), &add_unchanged)
        };
        let finish = |search: WithUnchanged<'_, DeepSearch>| {
            self.add_deep_results(search.sink.finish(), &mut found.borrow_mut());
            Ok(())
        };
        let reading =
            inspect::read(archive, self.reliance(), &self.inside, options, &mut &self.secrets, new_sink, finish)?;
        Ok((reading, found.into_inner()))
    }

    pub(super) fn add_deep_results(&self, results: DeepResults, found: &mut ArchiveMembers) {
        found.charge(results.bytes, self.options.limits.compared_bytes);
        (found.newest, found.unopened, found.shared) = (results.newest, results.unopened, results.shared);
        (found.unsearchable, found.replaced) = (results.unsearchable, results.replaced);
        found.has_objects = results.has_raft_log;
        let has_doubt = results.gaps.has_doubt || results.has_inner_increment;
        found.gaps = results.gaps.into_messages();
        found.has_read_inner_archives = self.query.opens_inner_archives() && found.gaps.is_empty() && !has_doubt;
        for hit in results.hits {
            let entry = Entry::new(&hit.member.path, hit.member.kind);
            let decoded = found.charset.and_then(|charset| DecodedNames::of(&entry, charset));
            found.members.push((hit, decoded.map(Box::new)));
        }
    }

    fn in_listing(
        &self,
        path: &ArchivePath,
        listing: SavedListing,
    ) -> Result<Vec<(ArchivePath, ArchiveMembers)>, CliError> {
        let charset = self.names.resolve_with(|guesser| add_listed_names(guesser, path))?;
        let no_members = || {
            let mut found = ArchiveMembers { is_listing: true, ..self.no_members(charset) };
            if self.query.content.is_some() || self.query.is_nested {
                found.gaps.push("the content of its members, because it is only a listing".to_owned());
            }
            (found, MemberTally::default())
        };
        let wanted = self.query.digest.as_ref();
        let mut archives = BTreeMap::new();
        let mut has_end = false;
        let mut free_bytes = self.options.limits.compared_bytes;
        listing.read_several(|origin, entry, digests| {
            let source = origin.source.unwrap_or_default();
            if !archives.contains_key(source) {
                archives.insert(source.to_owned(), no_members());
                free_bytes = free_bytes.saturating_sub(ARCHIVE_BYTES + source.len() as u64);
            }
            let Some((found, tally)) = archives.get_mut(source) else { return ControlFlow::Continue(()) };
            tally.add(entry);
            // A listing does not name the unchanged files that such a directory of an incremental archive has.
            found.may_have_others |= entry.kind == EntryKind::Directory && entry.stored_size > 0;
            found.listed.add(origin.archive);
            // The listing of one archive names no source, and ends with that archive.
            has_end |= origin.may_end_listing || origin.source.is_none();
            let lacks_digest =
                wanted.is_some_and(|wanted| wanted.legacy_algorithms().any() || digests.sha256.is_none());
            if lacks_digest && entry.kind.is_file() && entry.size > 0 && found.gaps.is_empty() {
                found.gaps.push("its files, because a listing can only be searched by the SHA-256 in it".to_owned());
            }

            let bytes_before = found.bytes;
            if self.query.content.is_none() {
                self.add_listed(entry, Some(digests), found);
            }
            free_bytes = free_bytes.saturating_sub(found.bytes - bytes_before);
            found.is_too_large |= free_bytes == 0;
            if found.is_too_large { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        })?;

        if let Some((last, _)) = archives.values_mut().next_back() {
            last.may_lack_successors = !has_end;
        }
        for (found, _) in archives.values_mut() {
            found.condition = found.listed.condition_of_listing();
            found.has_read_inner_archives = found.listed.is_nested;
        }
        if archives.is_empty() {
            archives.insert(String::new(), no_members());
        }
        // A name in a listing is never taken for a URL, so that a listing cannot cause a request.
        let path_of = |source: String| if source.is_empty() { path.clone() } else { ArchivePath::File(source.into()) };
        Ok(archives
            .into_iter()
            .map(|(source, (found, tally))| (path_of(source), self.completed(found, tally)))
            .collect())
    }

    pub(super) fn no_members(&self, charset: Option<Charset>) -> ArchiveMembers {
        // A path that is not found may only have other content, or another time.
        let may_have_others = self.query.needs_content() || self.query.bounds.is_set();
        ArchiveMembers { charset, may_have_others, ..ArchiveMembers::default() }
    }

    /// Adds what is known about all members, including those that do not match.
    fn completed(&self, found: ArchiveMembers, tally: MemberTally) -> ArchiveMembers {
        // A compressed member can hide a content, but no name.
        let wrapped = if self.query.digest.is_some() { tally.wrapped } else { 0 };
        // With --nested, a listing has a gap instead.
        let unopened = if found.is_listing && (self.query.is_nested || found.listed.is_nested) {
            0
        } else {
            tally.archives.saturating_add(wrapped)
        };
        ArchiveMembers { newest: tally.newest, shared: tally.shared, unopened, link_targets: HashMap::new(), ..found }
    }

    /// Returns the member if its header matches. Other members only contribute to the suggestion.
    pub(super) fn select(&self, entry: &Entry<'_>, found: &mut ArchiveMembers) -> Option<MatchedMember> {
        if !self.query.bounds.admit(entry) {
            return None;
        }

        let path = normalized(entry.path);
        let decoded = found.charset.and_then(|charset| charset.decode(&path));
        let decoded = decoded.as_ref().map(String::as_bytes);
        let matches = self.query.name.matches(&path) || decoded.is_some_and(|path| self.query.name.matches(path));
        // A listing can have the members of inner archives.
        let is_inner_match = || {
            inner_archive_splits(&path).any(|(archive, member)| {
                has_archive_suffix(&String::from_utf8_lossy(archive)) && self.query.name.matches(member)
            })
        };
        if !(matches || (found.is_listing && is_inner_match())) {
            if found.members.is_empty() && self.query.digest.is_none() {
                self.wider_patterns.improve(&mut found.suggestion, decoded.unwrap_or(&path));
                found.has_objects = found.has_objects || (self.objects.is_none() && store_of_file(&path).is_some());
            }
            return None;
        }

        let decode = |charset| DecodedNames::of(&Entry { path: &path, ..entry.clone() }, charset);
        Some((ComparedMember::of(entry, None), found.charset.and_then(decode).map(Box::new)))
    }

    /// Adds a member whose digests are already known, if it matches.
    fn add_listed(&self, entry: &Entry<'_>, digests: Option<Digests>, found: &mut ArchiveMembers) {
        // The digest is much quicker to test than the name.
        if (entry.kind == EntryKind::Hardlink || self.has_wanted_digest(digests))
            && let Some(member) = self.select(entry, found)
        {
            self.add(member, digests, found);
        }
    }

    fn has_wanted_digest(&self, digests: Option<Digests>) -> bool {
        let sha256 = digests.and_then(|digests| digests.sha256);
        self.query.digest.as_ref().is_none_or(|wanted| sha256.is_some_and(|sha256| wanted.has_sha256(&sha256)))
    }

    /// Adds a member whose header matches, unless it has another digest or needs too much memory.
    pub(super) fn add(&self, (member, names): MatchedMember, digests: Option<Digests>, found: &mut ArchiveMembers) {
        let mut member = ComparedMember { sha256: digests.and_then(|digests| digests.sha256), ..member };
        let has_digest = self.query.digest.is_some();
        if has_digest && member.kind == EntryKind::Hardlink {
            // A hard link matches if its target has.
            let position = found.link_targets.get(&*normalized(&member.target));
            let Some((target, _)) = position.and_then(|position| found.members.get(*position)) else { return };
            member = ComparedMember { path: member.path, ..target.member.clone() };
        } else if has_digest && !(member.kind.is_file() && self.has_wanted_digest(digests)) {
            return;
        }

        // A decoded name takes up to three more bytes for each byte of the raw name.
        let factor = if names.is_some() { 4 } else { 1 } + u64::from(has_digest);
        let weight = MEMBER_BYTES.saturating_add(member.path.len() as u64).saturating_mul(factor);
        if found.charge(weight, self.options.limits.compared_bytes) {
            if has_digest {
                found.link_targets.insert(member.path.to_vec(), found.members.len());
            }
            found.members.push((Hit { member, line: None, is_nested: false, undated_path: None }, names));
        }
    }

    /// Adds a file that an incremental archive only lists, if its name matches.
    fn add_unchanged(&self, path: &[u8], found: &mut ArchiveMembers) {
        let decoded = found.charset.and_then(|charset| charset.decode(path));
        let matches =
            || self.query.name.matches(path) || decoded.is_some_and(|path| self.query.name.matches(path.as_bytes()));
        let max_bytes = self.options.limits.compared_bytes;
        found.lists_unchanged = true;
        if !found.may_have_others && matches() && found.charge(MEMBER_BYTES + path.len() as u64, max_bytes) {
            found.unchanged.insert(path.to_vec());
        }
    }
}

/// Reads the start of the listing at `path` to guess its character set.
fn add_listed_names(guesser: &mut CharsetGuesser, path: &ArchivePath) -> Result<(), CliError> {
    MemberSource::open(path)?.into_listing().read_several(|_, entry, _| {
        guesser.add_names_of(entry);
        if guesser.has_enough() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })
}

impl ArchiveMembers {
    /// Returns whether there is room for further `bytes`.
    fn charge(&mut self, bytes: u64, max_bytes: u64) -> bool {
        self.bytes = self.bytes.saturating_add(bytes);
        self.is_too_large = self.bytes > max_bytes;
        !self.is_too_large
    }
}
