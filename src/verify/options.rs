//! Defines the options for reading and verifying an archive, and the counters that report the progress.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::{SystemTime, UNIX_EPOCH};

use veritar_core::{Limits, OpensslOptions};
use veritar_envelope::{LayerOptions, TrustPolicy};
use veritar_rule::{
    ARCHIVE_ONLY, RequiredPattern, RuleSelection, RuleSet, built_in_rules, candidate_rules, find_built_in,
};

use crate::compare::members::PathFilter;
use crate::digest::{ArchiveDigests, HashAlgorithms};
use crate::exclusions::Exclusions;
use crate::severity_overrides::SeverityOverrides;

/// The options for reading an archive. By default, SHA-256 digests are computed, all processors are used, and the
/// time comes from the system clock.
#[derive(Debug, Clone)]
pub struct ReadOptions {
    /// The limits on the resources that an archive may use.
    pub limits: Limits,
    /// Says whether unauthenticated content is accepted, and whose signatures are checked.
    pub trust: TrustPolicy,
    /// The options of `openssl enc` that are tried in addition to the usual ones, as with `--openssl-enc`.
    pub openssl_enc: Option<OpensslOptions>,
    /// The number of threads. With 1, all work is done in the caller's thread.
    pub threads: usize,
    /// The digests that `verify()` and `member_digests()` compute for every member. `walk()` computes none.
    pub hashes: HashAlgorithms,
    /// The digests to compute for the archive file itself.
    pub archive_hashes: HashAlgorithms,
    /// Whether `verify()` lists the blobs (image layers and manifests) in a backup of a container registry. An audit
    /// needs these lists to compare the backup of the images with the backup of the metadata.
    pub blobs: bool,
    /// Whether to search for members after damage.
    pub salvage: bool,
    /// The current time in seconds since 1970. Without it, times of members are not checked.
    pub now: Option<i64>,
    /// The time of the restore in seconds since 1970. Certificates and ages are checked against it. It defaults to
    /// `now`.
    pub restore_time: Option<i64>,
    /// Progress counters, which another thread can display.
    pub progress: Arc<Progress>,
}

impl Default for ReadOptions {
    fn default() -> Self {
        let now = SystemTime::now().duration_since(UNIX_EPOCH).ok();
        Self {
            limits: Limits::default(),
            trust: TrustPolicy::default(),
            openssl_enc: None,
            threads: std::thread::available_parallelism().map_or(1, usize::from),
            hashes: HashAlgorithms::SHA256,
            archive_hashes: HashAlgorithms::SHA256,
            blobs: false,
            salvage: false,
            now: now.and_then(|now| i64::try_from(now.as_secs()).ok()),
            restore_time: None,
            progress: Arc::default(),
        }
    }
}

impl ReadOptions {
    /// The time that certificates and ages are checked against.
    #[must_use]
    pub fn effective_restore_time(&self) -> Option<i64> {
        self.restore_time.or(self.now)
    }

    pub(crate) fn for_layers(&self, limits: &Limits) -> LayerOptions {
        let Self { openssl_enc, threads, .. } = *self;
        LayerOptions {
            limits: limits.clone(),
            trust: self.trust.clone(),
            openssl_enc,
            threads,
            may_hold_any_data: false,
        }
    }
}

/// The options for verifying an archive. By default, the built-in rule sets are used to recognise the product.
#[derive(Debug, Clone)]
pub struct VerifyOptions {
    /// The options for reading the archive.
    pub read: ReadOptions,
    /// The rule sets that the archive can be checked against.
    pub rules: Vec<Arc<RuleSet>>,
    /// Whether all rule sets apply, or the one that recognises the archive.
    pub selection: RuleSelection,
    /// Whether warnings fail the archive.
    pub fail_on_warning: bool,
    /// Severities that replace those of codes and rules.
    pub severities: SeverityOverrides,
    /// The size of the previous backup, for rules that compare with it.
    pub previous_bytes: Option<u64>,
    /// Selects the members whose content is checked. Databases, dumps and archives among them are checked even if no
    /// rule set describes them.
    pub judged_content: PathFilter,
    /// The patterns that must each match a file with content, as with `--require`. To let them suffice for an archive
    /// that no rules match, also call [`allow_unknown`](Self::allow_unknown).
    pub required: Vec<RequiredPattern>,
    /// The files to leave out if the backup is a directory, or when an audit searches one, as with `--exclude-path`.
    pub exclusions: Arc<Exclusions>,
}

impl VerifyOptions {
    /// Accepts an intact archive that no rules match, as `--allow-unknown` does. Without this, its verdict is
    /// inconclusive.
    ///
    /// Call it after you have added your own [`rules`](Self::rules). It only has an effect with
    /// [`RuleSelection::Auto`], because the other selections always apply a rule set.
    #[must_use]
    pub fn allow_unknown(mut self) -> Self {
        if self.selection == RuleSelection::Auto {
            self.rules.extend(find_built_in(ARCHIVE_ONLY).cloned());
            self.selection = RuleSelection::AutoOrLast;
        }
        self
    }

    /// Returns all rule sets on which the verdict can depend.
    #[doc(hidden)]
    pub fn candidate_rules(&self) -> Vec<Arc<RuleSet>> {
        candidate_rules(&self.rules, self.selection)
    }
}

impl Default for VerifyOptions {
    fn default() -> Self {
        Self {
            read: ReadOptions::default(),
            rules: built_in_rules().to_vec(),
            selection: RuleSelection::Auto,
            fail_on_warning: false,
            severities: SeverityOverrides::default(),
            previous_bytes: None,
            judged_content: PathFilter::default(),
            required: Vec::new(),
            exclusions: Arc::default(),
        }
    }
}

/// The progress of reading one archive. The reader updates it, and any thread may read it.
#[derive(Debug, Default)]
pub struct Progress {
    archive: OnceLock<ArchiveDigests>,
    total_bytes: OnceLock<u64>,
    members: AtomicU64,
    /// The bytes that were read from the files of a directory, which is compared with an archive.
    file_bytes: AtomicU64,
    is_walking: AtomicBool,
    /// Whether anyone has asked for the path of the current member. Until then, that path is not stored.
    is_watched: AtomicBool,
    member: Mutex<Vec<u8>>,
}

impl Progress {
    /// Creates the counters for an archive whose size may be known before it is opened.
    #[must_use]
    pub fn of_bytes(total: Option<u64>) -> Self {
        Self { total_bytes: total.map(OnceLock::from).unwrap_or_default(), ..Self::default() }
    }

    /// Returns the number of bytes that have been read from the archive file.
    #[must_use]
    pub fn read_bytes(&self) -> u64 {
        self.archive.get().map_or(0, ArchiveDigests::bytes) + self.file_bytes.load(Ordering::Relaxed)
    }

    /// The size of the archive file, if known.
    #[must_use]
    pub fn total_bytes(&self) -> Option<u64> {
        self.total_bytes.get().copied()
    }

    /// Whether members are being read. Until then, the reader may still prompt for a passphrase.
    #[must_use]
    pub fn is_walking(&self) -> bool {
        self.is_walking.load(Ordering::Relaxed)
    }

    /// Returns the number of members that have been read.
    #[must_use]
    pub fn members(&self) -> u64 {
        self.members.load(Ordering::Relaxed)
    }

    /// Returns the path of the current member. The first call returns an empty path, because paths are only recorded
    /// once somebody has asked for one.
    #[must_use]
    pub fn member(&self) -> Vec<u8> {
        self.is_watched.store(true, Ordering::Relaxed);
        self.member.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn open(&self, archive: &ArchiveDigests, total_bytes: Option<u64>) {
        // If one `ReadOptions` is used for several archives, only the first is shown.
        let _ = self.archive.set(archive.clone());
        if let Some(bytes) = total_bytes {
            let _ = self.total_bytes.set(bytes);
        }
    }

    pub(crate) fn start_walking(&self) {
        self.is_walking.store(true, Ordering::Relaxed);
    }

    pub(crate) fn add_file_bytes(&self, bytes: u64) {
        self.file_bytes.fetch_add(bytes, Ordering::Relaxed);
    }

    pub(crate) fn add_member(&self, path: &[u8]) {
        self.members.fetch_add(1, Ordering::Relaxed);
        // Copying every path takes time, and is only needed for a progress bar.
        if self.is_watched.load(Ordering::Relaxed) {
            let mut member = self.member.lock().unwrap_or_else(PoisonError::into_inner);
            member.clear();
            member.extend_from_slice(path);
        }
    }
}
