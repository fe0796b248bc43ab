//! A member that is an archive and that no rule describes: it is verified like an archive of its own, while the outer one is read.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::sync::{Arc, LazyLock};
use std::thread::JoinHandle;

use bytes::Bytes;
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, KnownSecrets, escaped_short};
use veritar_envelope::TrustPolicy;
use veritar_io::BufferedSource;
use veritar_probe::{ArchiveOpener, ContentFault, Probe, ProbeResult};
use veritar_rule::{ARCHIVE_ONLY, RuleSelection};

use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::nested::{MemberFeed, QUEUED_CHUNKS};
use crate::options::{Progress, ReadOptions};
use crate::verification::{VerifyOptions, read_alone};

/// Opens the archives in an archive that is verified with `options`. They have no secrets.
pub(crate) fn opener(options: &VerifyOptions) -> ArchiveOpener {
    let mut limits = options.read.limits.clone();
    let is_allowed = limits.nested_archives > 0;
    limits.nested_archives = limits.nested_archives.saturating_sub(1);
    let read = ReadOptions {
        limits,
        trust: TrustPolicy::default(),
        threads: 1,
        hashes: HashAlgorithms::default(),
        archive_hashes: HashAlgorithms::default(),
        blobs: false,
        salvage: false,
        progress: Arc::<Progress>::default(),
        ..options.read.clone()
    };
    // Rule sets that were selected by name are about the outer archive.
    let is_unruled = matches!(options.rules.as_slice(), [only] if only.id() == ARCHIVE_ONLY);
    let unruled =
        is_unruled.then(|| VerifyOptions { read: read.clone(), selection: RuleSelection::Named, ..options.clone() });
    // Most archives have none inside, and then no rule sets need to be read.
    let options = LazyLock::new(move || unruled.unwrap_or_else(|| VerifyOptions { read, ..VerifyOptions::default() }));
    Arc::new(move |_| {
        let (sender, receiver) = sync_channel(QUEUED_CHUNKS);
        let options = VerifyOptions::clone(&options);
        let verify = move || {
            let archive = Archive::of_member(Box::new(BufferedSource::new(MemberFeed(receiver))));
            let read = read_alone(archive, &options, &mut KnownSecrets::default(), false);
            read.map(|read| read.conclude(&options).findings).unwrap_or_default()
        };
        let builder = std::thread::Builder::new().name("inner-archive".to_owned());
        let thread = if is_allowed { builder.spawn(verify).ok() } else { None };
        Box::new(MemberArchive { sender: Some(sender), thread })
    })
}

struct MemberArchive {
    /// `None` once the thread needs no more content.
    sender: Option<SyncSender<Bytes>>,
    /// `None` if it could not be started.
    thread: Option<JoinHandle<Vec<Finding>>>,
}

impl Probe for MemberArchive {
    fn update(&mut self, bytes: &[u8]) {
        if self.sender.as_ref().is_some_and(|sender| sender.send(Bytes::copy_from_slice(bytes)).is_err()) {
            self.sender = None;
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        drop(self.sender);
        let mut result = ProbeResult::default();
        match self.thread.map(JoinHandle::join) {
            Some(Ok(findings)) => {
                // A member need not be a backup, so it may be empty.
                let is_failure = |finding: &Finding| {
                    finding.severity == Severity::Error
                        && finding.code != &code::TAR_NO_FILES
                        && (finding.code.on_error == OnError::Fail || finding.code == &code::LIMIT_REACHED)
                };
                result.extend_faults(findings.into_iter().filter(is_failure).map(to_fault));
            }
            _ => {
                let message = "inner archive not read; raise --limit nested-archives=N";
                result.add_fault(&code::LIMIT_REACHED, None, message);
            }
        }
        result
    }
}

fn to_fault(finding: Finding) -> ContentFault {
    let Finding { code, severity, message, location, .. } = finding;
    let message = match &location.entry {
        Some(path) => format!("inner archive, member {}: {message}", escaped_short(path)),
        None => format!("inner archive: {message}"),
    };
    ContentFault { code, severity: Some(severity), message, offset: None }
}
