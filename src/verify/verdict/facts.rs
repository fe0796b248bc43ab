//! Collects the [`Facts`] about an archive, before the user's severities and the limit on findings apply.

use std::collections::BTreeMap;

use veritar_archive::needs_privileges;
use veritar_core::{Container, Entry, Finding, LayerFormat, code, normalized, to_u64};
use veritar_envelope::{Format, LayerReport};
use veritar_history::{
    ArchivedFiles, BackupSize, ChainLink, Facts, InnerSnapshotArchives, ListingReader, LossSigns, Packaging,
    PackagingLayer, ProfileTaker, SizeChange, SnapshotArchive,
};
use veritar_rule::Evaluation;

use crate::content::MemberResult;
use crate::duplicity::{ChangeList, DuplicitySets, RestoredChain};
use crate::options::VerifyOptions;
use crate::read::settle::ReadOutcome;
use crate::survey::{BackupSurvey, Survey, SurveyRequest};
use crate::verdict::census::{CountedFile, MemberCensus};
use crate::verdict::outcome::MemberCounts;

/// The absent files are counted for at most this many inner archives.
const MAX_INNER_ARCHIVES: usize = 1000;

/// Describes an archive with its layers around `innermost`, the format that holds the members.
pub(crate) fn packaging(read: &ReadOutcome, innermost: Option<Format>) -> Packaging {
    let typed = |layer: &LayerReport| PackagingLayer {
        format: layer.format.as_layer().unwrap_or(LayerFormat::Unknown),
        protection: layer.protection(),
    };
    Packaging {
        has_zip_password: read.has_zip_password(),
        layers: read.layers.iter().map(typed).collect(),
        container: innermost.and_then(Format::as_container),
    }
}

#[derive(Default)]
pub(crate) struct FactCollector {
    pub(crate) census: MemberCensus,
    pub(crate) profile: Option<Box<ProfileTaker>>,
    /// Present if the archive is a directory.
    pub(crate) duplicity_sets: Option<Box<DuplicitySets>>,
    /// Present if the archive is one of the files of duplicity.
    pub(crate) duplicity_changes: Option<Box<ChangeList>>,
    watched: Option<Vec<String>>,
    backup: Option<BackupSurvey>,
    paths: Option<Box<ArchivedFiles>>,
    inner_paths: Option<Box<ArchivedFiles>>,
    /// The number of members that are named like archives and were written during the backup, but were not read.
    unread_new_archives: u64,
    has_encrypted_content: bool,
    listing: Option<Box<ListingReader>>,
    inner_snapshot_archives: InnerSnapshotArchives,
    /// For each checksum list or inner archive, the number of absent files that have no finding of their own.
    further_absent_files: BTreeMap<Vec<u8>, u64>,
    may_lack_signs: bool,
    has_privileged_members: bool,
}

impl FactCollector {
    pub(crate) fn new(is_single_file: bool, is_directory: bool) -> Self {
        Self {
            duplicity_sets: is_directory.then(Box::default),
            census: MemberCensus::new(is_single_file),
            ..Self::default()
        }
    }

    pub(crate) fn set_survey(&mut self, request: &SurveyRequest, is_single_file: bool) {
        self.backup = request.backup;
        if is_single_file {
            return;
        }
        // The census says whether the names of recorded files are confidential.
        if request.skips_census && request.recorded.is_empty() {
            self.census.skip();
        }
        self.watched.clone_from(&request.profile);
        self.start_profile();
        if self.backup.is_some() {
            self.census.identify_files();
        }
        if request.wants_paths || self.backup.is_some_and(|backup| backup.paths_since.is_some()) {
            self.paths = Some(Box::default());
        }
    }

    /// Whether the command of the backup may have written this member, so that it may be an increment.
    pub(crate) fn is_new(&self, entry: &Entry<'_>) -> bool {
        self.backup.and_then(|backup| backup.paths_since).is_some_and(|start| entry.mtime.seconds >= start)
    }

    fn start_profile(&mut self) {
        self.profile = self.watched.as_deref().map(|watched| Box::new(ProfileTaker::new(watched)));
    }

    /// Replaces the files of a directory of duplicity with those that it restores.
    pub(crate) fn restore_duplicity(&mut self, mut survey: Option<&mut Survey>) -> Option<RestoredChain> {
        let sets = self.duplicity_sets.take().filter(|sets| sets.has_backups())?;
        self.census = MemberCensus::new(false);
        self.start_profile();
        if let Some(survey) = &mut survey {
            survey.forget_members();
        }
        sets.finish(|entry| {
            self.add_entry(entry);
            if let Some(survey) = &mut survey {
                survey.add_restored(entry.path, entry.size);
            }
        })
    }

    /// Whether a backup with these `facts` has a harmless reason to be smaller than the previous one.
    pub(crate) fn may_be_smaller(&self, facts: &Facts, content_bytes: Option<u64>) -> bool {
        let Some(backup) = self.backup else { return false };
        let size = content_bytes.map(|bytes| BackupSize::new(bytes, facts.volatile_bytes));
        let change = size.zip(backup.previous_size).map(|(size, previous)| size.change_since(previous));
        backup.may_be_incremental || change == Some(SizeChange::OnlyTemporaryDataGone)
    }

    pub(crate) fn add_entry(&mut self, entry: &Entry<'_>) {
        self.census.add_entry(entry);
        self.has_privileged_members |= needs_privileges(entry);
        if let Some(paths) = &mut self.paths {
            paths.add(entry);
            if entry.kind.is_file() && self.is_new(entry) && ArchivedFiles::is_named_like_archive(entry.path) {
                self.unread_new_archives += 1;
            }
        }
        if let Some(sets) = &mut self.duplicity_sets {
            sets.add_file(entry.path);
        }
        if let Some(changes) = &mut self.duplicity_changes {
            changes.add_entry(entry);
        }
        if let Some(profile) = &mut self.profile {
            profile.add_entry(entry);
        }
    }

    /// Says that the current member has a private key.
    pub(crate) fn add_key(&mut self, path: &[u8]) {
        self.census.add_key(path);
        if let Some(profile) = &mut self.profile {
            profile.add_key(path);
        }
    }

    /// Adds what the content check has found in the member at `path`.
    pub(crate) fn add_checked(&mut self, path: &[u8], file: &mut CountedFile, result: &MemberResult) {
        if let Some(reason) = result.unreadable {
            self.census.add_unreadable(path, *file, reason);
        } else if result.counts.checked == 0 && result.counts.not_checked > 0 {
            self.census.add_unread(path);
        } else if let Some(inner) = &result.facts {
            self.has_encrypted_content |= result.is_encrypted;
            self.census.add_inner(path, file, inner);
        } else if let Some(content) = &result.content {
            self.census.add_probed(path, file, &content.result);
        }
        if let Some(inner) = &result.facts {
            self.add_inner(path, *file, inner);
        }
    }

    /// Calls `add_unchanged` with the directory and the name of each file that is only listed.
    pub(crate) fn add_listing(&mut self, bytes: &[u8], mut add_unchanged: impl FnMut(&[u8], &[u8])) {
        let directory = self.census.directory().to_vec();
        self.listing.get_or_insert_default().feed(&directory, bytes, |_, name| {
            self.census.add_unchanged(name);
            add_unchanged(&directory, name);
            if let Some(profile) = &mut self.profile {
                profile.add_unchanged(&directory, name);
            }
        });
    }

    /// Adds what the findings about the inner archive at `path` do not show.
    fn add_inner(&mut self, path: &[u8], file: CountedFile, inner: &Facts) {
        self.inner_snapshot_archives.add(file.modified, file.bytes, inner);
        let is_tar = inner.packaging.as_ref().is_some_and(|packaging| packaging.container == Some(Container::Tar));
        if is_tar && let Some(paths) = &inner.paths {
            self.inner_paths.get_or_insert_default().merge(paths);
        }
        if ArchivedFiles::is_named_like_archive(path) && inner.paths.is_some() {
            self.unread_new_archives = self.unread_new_archives.saturating_sub(1);
        }
        let further = inner.losses.further_files();
        if further > 0 && self.further_absent_files.len() < MAX_INNER_ARCHIVES {
            self.further_absent_files.insert(normalized(path).into_owned(), further);
        } else {
            self.may_lack_signs |= further > 0;
        }
    }

    /// Returns the facts that do not depend on the rules. `walk_findings` are those about the framing.
    pub(crate) fn take_structure(
        &mut self,
        packaging: Packaging,
        members: &MemberCounts,
        walk_findings: &[Finding],
        is_complete: bool,
    ) -> Facts {
        let listing = self.listing.take().map(|reader| Box::new(reader.finish()));
        let omits_files = listing.as_ref().is_some_and(|listing| listing.unchanged > 0);
        let has_access_times = walk_findings.iter().any(|finding| finding.code == &code::TAR_ACCESS_TIMES);
        let listed = listing.as_ref().map(|listing| listing.archived);
        let non_directories = members.entries.saturating_sub(members.directories);
        let snapshot_archive = SnapshotArchive::of(non_directories, members.directories, listed, has_access_times)
            .map(|archive| SnapshotArchive { oldest_file: self.census.oldest_file, ..archive });
        let (mut paths, mut inner_paths) = (self.paths.take(), self.inner_paths.take());
        if let Some(inner) = &mut inner_paths {
            inner.has_unread_archive = self.unread_new_archives > 0;
        }
        if let Some(paths) = &mut paths {
            paths.has_unread_archive = self.unread_new_archives > 0 || inner_paths.is_some();
        }
        let (census, profile) = (std::mem::take(&mut self.census), self.profile.take());
        let (mut census, volatile_bytes) = if is_complete { census.finish().unzip() } else { (None, None) };
        let has_encrypted_names = self.has_encrypted_content || packaging.is_encrypted();
        if let Some(census) = &mut census {
            census.is_confidential = has_encrypted_names;
        }
        Facts {
            census: census.map(Box::new),
            profile: if is_complete { profile.map(|taker| Box::new(taker.finish())) } else { None },
            paths,
            inner_paths,
            volatile_bytes,
            packaging: Some(packaging),
            link: if omits_files { ChainLink::Incremental } else { ChainLink::Full },
            has_privileged_members: self.has_privileged_members,
            listing,
            snapshot_archive,
            inner_snapshot_archives: std::mem::take(&mut self.inner_snapshot_archives).finish(),
            ..Facts::default()
        }
    }

    pub(crate) fn loss_signs(
        mut self,
        ungraded: &[Finding],
        rules: &Evaluation,
        format: Option<Format>,
        options: &VerifyOptions,
    ) -> LossSigns {
        self.further_absent_files.extend(rules.further_absent_files.iter().cloned());
        let limit = options.read.limits.findings_per_code;
        let mut signs = LossSigns::default();
        for finding in ungraded {
            // A single file is read like an archive with one member, whose path means nothing.
            let entry = if format != Some(Format::File) { finding.location.entry.as_deref() } else { None };
            let member = normalized(entry.unwrap_or_default());
            let is_about_absence = finding.code == &code::CHECKSUM_MISSING;
            let further = if is_about_absence { self.further_absent_files.remove(&*member) } else { None };
            // The user can declare that a note matters, but cannot make a sign disappear.
            let severity =
                options.severities.get(finding.code).map_or(finding.severity, |set| set.max(finding.severity));
            signs.add(finding.code, severity, &member, further.unwrap_or(0).saturating_add(1), limit);
        }

        // Earlier stages apply the same limit, and leave a note if they have dropped anything.
        let has_note = ungraded.iter().any(|finding| finding.code == &code::LIMIT_FINDINGS);
        let is_at_limit = |code: &str| to_u64(signs.codes().filter(|other| *other == code).count()) >= limit;
        let has_dropped = has_note && signs.codes().any(|code| rules.has_omitted_members || is_at_limit(code));
        signs.may_be_incomplete |= has_dropped || self.may_lack_signs;
        signs
    }
}
