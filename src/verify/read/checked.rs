//! Checks the content that `cat` writes or `--inside` opens, as an extraction would.

use std::io::{self, Write};
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::{FileName, MemberAction, Sink};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{ArchiveCondition, Area, Entry, Finding, FindingKind, KnownSecrets, SecretProvider};
use veritar_io::{BufferedSource, CHUNK_BYTES, Chunk, ConsumerThread};

use crate::archive::Archive;
use crate::error::Error;
use crate::options::{ReadOptions, VerifyOptions};
use crate::read::settle::{ReadOutcome, Settled, Unsettled};
use crate::read::verification::new_verifier;
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::verdict::conclusion::simplify_location;
use crate::verdict::grading::{FaultOrigin, relevant_rule_findings};
use crate::verifier::{ListComparison, SelectionVerifier, Verified};

impl ArchiveReader {
    /// Like [`Self::read`], but also checks the content of each member that `sink` reads. The sink only receives the
    /// members and their content.
    ///
    /// # Errors
    /// Fails if the archive cannot be read, or with the error of `finish`.
    pub fn read_checked<S: Sink, T, E: From<Error>>(
        self,
        sink: S,
        finish: impl FnOnce(S) -> Result<T, E>,
        options: &ReadOptions,
    ) -> Result<Settled<T>, E> {
        Ok(self.walk_checked(sink, |_| true, &VerifyOptions::for_content(options))?.try_map(finish)?.settle())
    }

    /// Checks each member that `sink` reads, if `is_checked` agrees after the sink has seen its header.
    pub(crate) fn walk_checked<S: Sink>(
        self,
        sink: S,
        is_checked: fn(&S) -> bool,
        options: &VerifyOptions,
    ) -> Result<Unsettled<S>, Error> {
        // Encrypted members are passed on as they are, so nobody is asked for their passphrases.
        let mut no_secrets = KnownSecrets::default();
        let verifier = SelectionVerifier::new(new_verifier(&self, options, &mut no_secrets), ListComparison::Now);
        let walked = self.walk(CheckedSink { sink, is_checked, verifier, is_selected: false })?;
        walked.try_map_with_outcome(|CheckedSink { sink, verifier, .. }, outcome| {
            if outcome.is_complete() {
                add_content_findings(verifier.finish()?, outcome);
            }
            Ok(sink)
        })
    }

    /// Like [`Self::copy_to`], but another thread looks for damage to the container, or to a single file.
    ///
    /// # Errors
    /// Fails if the archive cannot be read, or with the result of `write_error`.
    pub fn copy_checked<E: From<Error>>(
        self,
        out: &mut dyn Write,
        write_error: fn(&io::Error) -> E,
        options: &ReadOptions,
    ) -> Result<Settled<()>, E> {
        let convert = |written: io::Result<()>| written.map_err(|error| write_error(&error));
        let Some(kind) = self.kind_unchecked_by_copy() else {
            return Ok(self.copy_to(out)?.try_map(convert)?.settle());
        };

        let options = ReadOptions {
            threads: 1,
            limits: options.limits.clone(),
            archive_hashes: Default::default(),
            ..ReadOptions::default()
        };
        let check = ConsumerThread::spawn("check", move |chunks| {
            let decoded = Archive::of_member(Box::new(BufferedSource::new(chunks)));
            let mut reader =
                Self::open_layers(decoded, &options, &mut KnownSecrets::default(), GzipDecoding::Sequential)?;
            reader.set_content_kind(FileName::new(b""), kind);
            let sink = UniformSink(if reader.is_single_file() { MemberAction::Read } else { MemberAction::Skip });
            reader.read_checked(sink, |_| Ok::<_, Error>(()), &options).map(|settled| settled.outcome)
        });
        let check = check.map_err(|error| self.input_error(error))?;
        let mut settled = self.copy_to(&mut Tee { out, check: &check })?.try_map(convert)?.settle();
        let outcome = &mut settled.outcome;
        let copy = check.finish().map_err(|error| Error::Input { archive: outcome.archive.clone(), error })??;

        // A layer that has failed explains the damage inside it, and that may be forged.
        if outcome.condition() <= ArchiveCondition::PossiblyDamaged {
            // The check has seen only the decoded bytes, and so none of the checksums around them.
            let is_proved = outcome.has_own_checksum() || outcome.records.has_matching_digest;
            outcome.copied = Some(copy.facts(0, None, None));
            for mut finding in copy.findings {
                if !matches!(finding.kind(), FindingKind::Damaged | FindingKind::Unchecked)
                    || (is_proved && *finding.code == code::SOURCE_UNPROVED)
                {
                    continue;
                }
                // The copy is complete in any case, and some products always write zeros after their tar.
                if finding.code.on_error == OnError::Inconclusive && finding.is_blocking() {
                    finding.severity = finding.severity.min(Severity::Warning);
                }
                finding.location.depth = outcome.depth;
                outcome.findings.push(finding);
            }
        }
        Ok(settled)
    }
}

/// Reads `archive` to compare all members with the checksum lists among them.
pub(crate) fn compare_inner_lists(
    archive: Archive,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Vec<Finding>, Error> {
    let options = ReadOptions { progress: Default::default(), ..options.clone() };
    let reader = ArchiveReader::open_to_restore(archive.with_records(&options), &options, secrets, None)?;
    let settled = reader.read_checked(UniformSink(MemberAction::Read), |_| Ok::<_, Error>(()), &options)?;
    let mut findings = settled.outcome.findings;
    findings.retain(|finding| Area::of(finding.code) == Area::Checksum);
    Ok(findings)
}

fn add_content_findings(verified: Box<Verified>, outcome: &mut ReadOutcome) {
    let Some(evaluator) = verified.evaluator else { return };

    let mut evaluation = evaluator.finish(&outcome.facts(verified.inventory.entries, None, None));
    for finding in &mut evaluation.content_findings {
        verified.purposes.excuse(finding, evaluation.newest_member);
    }
    for mut finding in relevant_rule_findings(&mut evaluation, FaultOrigin::of(outcome)) {
        // The walk has already warned about an irregular end.
        let is_new_damage = finding.kind() == FindingKind::Damaged && *finding.code != code::RULE_TAR_POLICY;
        if is_new_damage || Area::of(finding.code) == Area::Checksum || *finding.code == code::SOURCE_UNPROVED {
            simplify_location(&mut finding.location, outcome.summary.map(|summary| summary.format));
            outcome.findings.push(finding);
        }
    }
}

struct CheckedSink<'s, S> {
    sink: S,
    is_checked: fn(&S) -> bool,
    verifier: SelectionVerifier<'s>,
    /// Whether `sink` reads the current member.
    is_selected: bool,
}

#[deny(clippy::missing_trait_methods)]
impl<S: Sink> Sink for CheckedSink<'_, S> {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        let action = self.sink.entry(entry);
        self.is_selected = action == MemberAction::Read;
        let is_checked = self.is_selected && (self.is_checked)(&self.sink);
        if action != MemberAction::Stop && self.verifier.entry(entry, is_checked) { MemberAction::Read } else { action }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_selected {
            self.sink.data(chunk)?;
        }
        self.verifier.data(chunk)
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        if self.is_selected {
            self.sink.hole(bytes)?;
        }
        self.verifier.hole(bytes)
    }

    fn excess(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        if self.is_selected { self.sink.excess(chunk) } else { ControlFlow::Continue(()) }
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if self.is_selected {
            self.sink.end(is_complete)?;
        }
        self.verifier.end(is_complete)
    }

    fn tar_type(&mut self, tar_type: u8) {
        self.sink.tar_type(tar_type);
    }

    fn other_times(&mut self, times: veritar_core::OtherTimes) {
        self.sink.other_times(times);
    }

    fn volume_label(&mut self, label: &[u8]) {
        self.sink.volume_label(label);
    }

    fn directory_listing(&mut self, bytes: &[u8]) {
        self.sink.directory_listing(bytes);
    }

    fn finding(&mut self, finding: &Finding) {
        self.sink.finding(finding);
    }

    fn segment(&mut self, segment: &veritar_archive::Segment) {
        self.sink.segment(segment);
    }

    fn checks_skipped_members(&self) -> bool {
        self.sink.checks_skipped_members()
    }

    /// The checks need every byte.
    fn skip_hole(&mut self) -> bool {
        false
    }
}

/// Selects all members or none.
struct UniformSink(MemberAction);

impl Sink for UniformSink {
    fn entry(&mut self, _: &Entry<'_>) -> MemberAction {
        self.0
    }
}

/// Passes everything that is written to the check.
struct Tee<'a> {
    out: &'a mut dyn Write,
    check: &'a ConsumerThread<Result<ReadOutcome, Error>>,
}

impl Write for Tee<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let piece = bytes.get(..CHUNK_BYTES).unwrap_or(bytes);
        self.out.write_all(piece)?;
        self.check.send(Bytes::copy_from_slice(piece));
        Ok(piece.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
