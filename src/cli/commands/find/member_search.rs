//! Finds the matching members in one archive or saved listing.

use std::cell::RefCell;
use std::ops::ControlFlow;
use std::sync::Arc;

use veritar_core::{Charset, CharsetGuesser, Entry, normalized};
use veritar_io::ArchivePath;
use veritar_report::DecodedNames;
use veritar_verify::{
    Archive, ComparedMember, Digests, Error, MemberDigester, NamePattern, Progress, ReadOptions, has_archive_suffix,
};

use super::suggestion::{Suggestion, WiderPatterns};
use crate::cli::args::CharsetArgs;
use crate::cli::args::secrets::SharedSecrets;
use crate::cli::read::charset;
use crate::cli::read::inspect::{self, Unreported};
use crate::cli::read::member_source::{MemberSource, SavedListing, SourceKind};
use crate::cli::terminal::exit::CliError;

/// The estimated memory that a member takes in addition to its path.
const MEMBER_BYTES: u64 = 256;

/// The pattern to look for, and the options for reading the archives.
pub(super) struct MemberSearch {
    pub(super) filter: NamePattern,
    pub(super) wider_patterns: WiderPatterns,
    pub(super) names: CharsetArgs,
    pub(super) inside: Vec<Vec<u8>>,
    pub(super) options: ReadOptions,
    pub(super) secrets: SharedSecrets,
}

/// A member, and its names decoded with the character set of `--charset`.
type MatchedMember = (ComparedMember<'static>, Option<Box<DecodedNames>>);

/// The matching members of one archive or listing.
#[derive(Default)]
pub(super) struct ArchiveMembers {
    pub(super) members: Vec<MatchedMember>,
    pub(super) is_listing: bool,
    pub(super) charset: Option<Charset>,
    /// The modification time of the newest member, matching or not, in seconds since 1970.
    pub(super) newest: Option<i64>,
    pub(super) suggestion: Option<Suggestion>,
    /// The estimated memory that `members` takes.
    pub(super) bytes: u64,
    /// Whether members were left out because of the memory limit.
    pub(super) is_too_large: bool,
}

impl MemberSearch {
    /// Finds the matching members at `path`. For an archive, this also returns the result of reading it, and the caller
    /// must discard the members unless its layers prove to be authentic.
    pub(super) fn run(
        &self,
        path: &ArchivePath,
        threads: usize,
        progress: &Arc<Progress>,
    ) -> Result<(Option<Unreported<()>>, ArchiveMembers), CliError> {
        let options = ReadOptions { progress: Arc::clone(progress), threads, ..self.options.clone() };
        // Looking at the start of a remote object costs a request, so its name is trusted.
        let is_remote_archive = path.file().is_none() && path.file_name().is_some_and(has_archive_suffix);
        let archive = if is_remote_archive {
            inspect::with_signatures(path, &options)
        } else {
            let source = MemberSource::open(path)?;
            if source.kind == SourceKind::Listing {
                source.warn_if_signature_is_required(&options);
                return Ok((None, self.in_listing(path, source.into_listing())?));
            }
            source.into_archive(&options)
        };
        let (reading, found) = self.in_archive(path, archive, &options)?;
        Ok((Some(reading), found))
    }

    fn in_archive(
        &self,
        path: &ArchivePath,
        archive: Archive,
        options: &ReadOptions,
    ) -> Result<(Unreported<()>, ArchiveMembers), CliError> {
        let open_again = || inspect::with_signatures(path, options);
        let charset = self.names.resolve(open_again, &self.inside, options, &mut &self.secrets)?;

        let found = RefCell::new(ArchiveMembers { charset, ..ArchiveMembers::default() });
        let select = |entry: &Entry<'_>| self.select(entry, &mut found.borrow_mut());
        let receive = |member, digests| {
            found.borrow_mut().add(member, digests, options.limits.compared_bytes);
            ControlFlow::Continue(())
        };
        let new_sink = |_: &_| MemberDigester::new(options, select, receive);
        let finish = |sink: MemberDigester<_, _, _>| sink.finish().map_err(|error| Error::from(error).into());
        let reading = inspect::read(archive, &self.inside, options, &mut &self.secrets, new_sink, finish)?;
        Ok((reading, found.into_inner()))
    }

    fn in_listing(&self, path: &ArchivePath, listing: SavedListing) -> Result<ArchiveMembers, CliError> {
        let charset = self.names.resolve_with(|guesser| add_listed_names(guesser, path))?;
        let mut found = ArchiveMembers { charset, is_listing: true, ..ArchiveMembers::default() };
        listing.read(|entry, digests| {
            if let Some(member) = self.select(entry, &mut found) {
                found.add(member, Some(digests), self.options.limits.compared_bytes);
            }
            ControlFlow::Continue(())
        })?;
        Ok(found)
    }

    /// Returns the member if it matches. Other members only contribute to the age of the archive and to the suggestion.
    fn select(&self, entry: &Entry<'_>, found: &mut ArchiveMembers) -> Option<MatchedMember> {
        found.newest = found.newest.max(Some(entry.mtime.seconds));
        // Members after the first end-of-archive marker are ignored, because tar does not extract them.
        if entry.archive != 0 {
            return None;
        }

        let path = normalized(entry.path);
        let decoded = found.charset.and_then(|charset| charset.decode(&path));
        let decoded = decoded.as_ref().map(String::as_bytes);
        let matches = self.filter.matches(&path) || decoded.is_some_and(|path| self.filter.matches(path));
        if !matches {
            if found.members.is_empty() {
                self.wider_patterns.improve(&mut found.suggestion, decoded.unwrap_or(&path));
            }
            return None;
        }

        let decode = |charset| DecodedNames::of(&Entry { path: &path, ..entry.clone() }, charset);
        Some((ComparedMember::of(entry, None), found.charset.and_then(decode).map(Box::new)))
    }
}

/// Reads the start of the listing at `path` to guess its character set.
fn add_listed_names(guesser: &mut CharsetGuesser, path: &ArchivePath) -> Result<(), CliError> {
    MemberSource::open(path)?.into_listing().read(|entry, _| {
        charset::add_names(guesser, entry);
        if guesser.has_enough() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    })
}

impl ArchiveMembers {
    /// Adds a member, unless the members would then take more than `max_bytes` of memory.
    fn add(&mut self, (member, names): MatchedMember, digests: Option<Digests>, max_bytes: u64) {
        // A decoded name takes up to three more bytes for each byte of the raw name.
        let factor = if names.is_some() { 4 } else { 1 };
        let weight = MEMBER_BYTES.saturating_add(member.path.len() as u64).saturating_mul(factor);
        let bytes = self.bytes.saturating_add(weight);
        if bytes > max_bytes {
            self.is_too_large = true;
            return;
        }

        self.bytes = bytes;
        let sha256 = digests.and_then(|digests| digests.sha256);
        self.members.push((ComparedMember { sha256, ..member }, names));
    }
}
