//! Verifies a member that is compressed, encrypted or an archive, in the same way as a separate file.
//!
//! A *layer* is one level of compression or encryption. The findings about the inner archive become *faults* of the
//! member, which the rules of the outer archive then report.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use veritar_archive::{
    ContentKind, ContentOrigin, ExpectedContent, FileName, HEAD_BYTES, SingleFile, Treatment, classify, treatment,
};
use veritar_core::code::{self, OnError, Severity};
use veritar_core::{
    Area, Budget, ExpectedEncryption, Finding, KnownSecrets, Limits, SecretProvider, SkippedCheck, base_name,
    escaped_short,
};
use veritar_envelope::TrustPolicy;
use veritar_history::{Unreadable, suggests_data_loss};
use veritar_io::{CHUNK_BYTES, Source};
use veritar_probe::ContentFault;
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, built_in_rules, find_built_in};

use super::decoded_probes::DecodedProbes;
use super::no_backup::{self, ZeroRun};
use super::{ContentCounts, MemberResult, databases};
use crate::archive::Archive;
use crate::digest::HashAlgorithms;
use crate::error::Error;
use crate::options::{Progress, ReadOptions, VerifyOptions};
use crate::read::second_pass::{SecondPass, StoredBytes};
use crate::read::settle::{ReadOutcome, is_about_trailing_data};
use crate::read::verification::read_opened;
use crate::reader::{ArchiveReader, GzipDecoding};
use crate::severity_overrides::SeverityOverrides;
use crate::survey::{InnerRequirements, RequiredPattern, SurveyRequest};

/// A compressed member may expand to this size before its compression ratio is limited. The value is lower than for a
/// separate archive, because one archive can have many such members.
const MAX_RATIO_AFTER_BYTES: u64 = 64 << 20;

/// The options for the archives inside an archive.
pub(super) struct InnerOptions {
    /// The options without any rule sets.
    pub(super) base: VerifyOptions,
    /// Whether the limit allows another level of archives.
    may_open: bool,
    /// Whether the user asked for no rules at all.
    has_no_rules: bool,
    /// Shows whether the user has given any secret.
    outer_encryption: ExpectedEncryption,
    /// The options for an archive with members. Most archives have none inside, so they are built on demand.
    with_rules: OnceLock<VerifyOptions>,
}

impl InnerOptions {
    pub(super) fn new(outer: &VerifyOptions, outer_encryption: ExpectedEncryption) -> Self {
        let mut limits = outer.read.limits.clone();
        let may_open = limits.nested_archives > 0;
        limits.nested_archives = limits.nested_archives.saturating_sub(1);
        let allow_unauthenticated = outer.read.trust.allow_unauthenticated;
        let read = ReadOptions {
            limits,
            // The certificates are left out, because the user requires a signature only for the outer archive.
            trust: TrustPolicy { allow_unauthenticated, ..TrustPolicy::default() },
            threads: 1,
            hashes: HashAlgorithms::default(),
            archive_hashes: HashAlgorithms::default(),
            blobs: false,
            salvage: false,
            progress: Arc::<Progress>::default(),
            ..outer.read.clone()
        };
        let base = VerifyOptions {
            read,
            rules: Vec::new(),
            selection: RuleSelection::Auto,
            fail_on_warning: false,
            // The user's severities are left out here. They are applied later, when the findings are reported for the
            // outer archive.
            severities: SeverityOverrides::default(),
            previous_bytes: None,
            judged_content: outer.judged_content.clone(),
            required: Vec::new(),
            exclusions: Arc::clone(&outer.exclusions),
        };
        let has_no_rules = matches!(outer.rules.as_slice(), [only] if only.id() == ARCHIVE_ONLY);
        Self { base, may_open, has_no_rules, outer_encryption, with_rules: OnceLock::new() }
    }

    fn checks_all_content(&self) -> bool {
        self.may_open && self.base.judged_content.globs() == (&[], &[])
    }

    /// Returns the options for an inner archive with members. They use the built-in rule sets, because any rule sets
    /// that the user named describe the outer archive.
    fn for_container(&self) -> &VerifyOptions {
        self.with_rules.get_or_init(|| {
            let products = if self.has_no_rules { &[] } else { built_in_rules() };
            let rules = products.iter().chain(find_built_in(ARCHIVE_ONLY)).cloned().collect();
            VerifyOptions { rules, selection: RuleSelection::AutoOrLast, ..self.base.clone() }
        })
    }
}

/// The reason why a member is opened.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Task {
    Verify,
    /// Only its probes need the content.
    Decode,
}

/// A member to verify.
pub(super) struct InnerArchive {
    pub(super) path: Vec<u8>,
    pub(super) task: Task,
    pub(super) probes: Option<DecodedProbes>,
    /// The kind of the member according to its first bytes, before any layer is removed.
    pub(super) kind: ContentKind,
    pub(super) options: Arc<InnerOptions>,
    /// The member's share of the total work that is allowed for the outermost file.
    pub(super) budget: Budget,
    /// The number of bytes to return in [`MemberResult::decoded_start`]. It is ignored for an archive, database or
    /// dump.
    pub(super) wanted_decoded_bytes: usize,
    /// See [`SurveyRequest::wants_paths`].
    pub(super) wants_paths: bool,
    /// The patterns that the outer archive has to match.
    pub(super) required: Arc<[RequiredPattern]>,
    /// The memory that may still be used to apply SQLite logs to their databases inside this member.
    pub(super) sqlite_log_bytes: u64,
}

impl InnerArchive {
    /// Verifies the member, whose bytes come from `source`. If they are also `collected`, they can be read again.
    pub(super) fn verify(
        &self,
        source: Box<dyn Source>,
        collected: Option<Bytes>,
        secrets: &mut dyn SecretProvider,
    ) -> MemberResult {
        let result = match self.kind {
            // The member may be random data that only resembles a layer, which must not cause a request for a secret.
            ContentKind::PossibleLayer => self.try_verify(source, collected, &mut KnownSecrets::default()),
            _ => self.try_verify(source, collected, secrets),
        };
        if let Some(probes) = &self.probes {
            let error = result.as_ref().err().map(Error::to_string);
            if let Some(reason) = error.or_else(|| Some(probes.read_rest().err()?.to_string())) {
                probes.fail(reason);
            }
        }
        result.unwrap_or_else(|error| not_read(&error.to_string()))
    }

    /// Opens the layers of the member.
    pub(super) fn open(
        &self,
        source: Box<dyn Source>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<ArchiveReader, Error> {
        let mut options = self.options.base.read.clone();
        options.limits = options.limits.with_budget(self.budget.clone());
        options.limits.sqlite_log_bytes = self.sqlite_log_bytes;
        let promise = FileName::new(&self.path).inside_layers().promise();
        let is_raised = options.limits.ratio_after_bytes > Limits::default().ratio_after_bytes;
        if !promise.is_backup() && !is_raised {
            options.limits.ratio_after_bytes = options.limits.ratio_after_bytes.min(MAX_RATIO_AFTER_BYTES);
        }
        let member = Archive::of_member(source).promising(promise);
        ArchiveReader::open_layers(member, &options, secrets, GzipDecoding::Sequential)
    }

    fn try_verify(
        &self,
        source: Box<dyn Source>,
        collected: Option<Bytes>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<MemberResult, Error> {
        let mut reader = self.open(source, secrets)?;
        if let Some(probes) = &self.probes {
            probes.attach(&mut reader);
        }
        let name = FileName::new(&self.path);
        let name = if reader.formats().is_empty() { name } else { name.inside_layers() };
        let is_decrypted = reader.formats().iter().any(|format| format.can_encrypt());
        let head = reader.peek(HEAD_BYTES)?;
        let kind = classify(name, head, ContentOrigin::Member);
        if let Some(probes) = &self.probes {
            let is_scanned = self.task == Task::Verify && self.options.checks_all_content() && !is_decrypted;
            probes.set_kind(kind, is_scanned && kind == ContentKind::File(SingleFile::SqlDump) && !head.contains(&0));
        }
        if self.task == Task::Decode {
            return Ok(MemberResult::default());
        }
        let is_checked_script =
            kind == ContentKind::Script && treatment(kind, name.promise(), ContentOrigin::Member) == Treatment::Check;
        let kind = if is_checked_script { ContentKind::File(SingleFile::SqlDump) } else { kind };
        if is_container(kind) {
            reader.set_content_kind(name, kind);
            reader.fetch_zip_passwords(self.options.outer_encryption, secrets)?;
            // Deriving a key again would take longer than hashing the members.
            let collected = if is_decrypted { None } else { collected };
            let second_pass = collected.and_then(|content| self.second_pass(content, &mut reader));
            return self.verify_container(reader, kind, second_pass, secrets);
        }

        if self.kind == ContentKind::PossibleLayer {
            return Ok(MemberResult::with_data());
        }
        if !name.has_layer_suffix() && !matches!(kind, ContentKind::Empty | ContentKind::Unsupported) {
            return Ok(with_leading_layers(&reader.close()?));
        }
        let content = match kind {
            ContentKind::Zeros => {
                let mut run = ZeroRun::default();
                while let Some(chunk) = reader.take(CHUNK_BYTES)? {
                    run.update(&chunk.bytes);
                }
                let is_empty_backup = run.is_empty_tar(name) && self.is_wrapped_archive();
                let mut content = run.finish(name);
                if is_empty_backup {
                    content.set_faults([no_backup::archive_without_members()]);
                }
                // A run of duplicity without changes writes archives without members.
                content.duplicity_changes = name.is_duplicity_archive().then(Box::default);
                content
            }
            _ => {
                let content = if is_decrypted {
                    no_backup::decrypted_result(kind, name, head)
                } else {
                    no_backup::result(kind, name, head)
                };
                MemberResult { decoded_start: self.read_decoded_start(&mut reader)?, ..content }
            }
        };
        Ok(with_layers(content, reader.close()?))
    }

    fn second_pass(&self, content: Bytes, reader: &mut ArchiveReader) -> Option<SecondPass> {
        Some(SecondPass {
            secrets: reader.offer_second_pass()?,
            bytes: StoredBytes::Memory(content),
            name: "an inner archive".to_owned(),
            file_name: Some(String::from_utf8_lossy(base_name(&self.path)).into_owned()),
        })
    }

    /// Whether the member is a compressed or encrypted archive. If such an archive has no members, it is treated like a
    /// file of 0 bytes with its name. A plain archive without members is common as the layer of an image.
    fn is_wrapped_archive(&self) -> bool {
        self.kind == ContentKind::Layer && FileName::new(&self.path).promise() == ExpectedContent::Archive
    }

    fn read_decoded_start(&self, reader: &mut ArchiveReader) -> Result<Option<Vec<u8>>, Error> {
        if self.wanted_decoded_bytes == 0 {
            return Ok(None);
        }
        let mut start = Vec::new();
        while start.len() < self.wanted_decoded_bytes
            && let Some(chunk) = reader.take(self.wanted_decoded_bytes - start.len())?
        {
            start.extend_from_slice(&chunk.bytes);
        }
        Ok(Some(start))
    }

    /// Verifies content that is an archive, a database or a dump, and converts its findings to faults of the member.
    fn verify_container(
        &self,
        reader: ArchiveReader,
        kind: ContentKind,
        second_pass: Option<SecondPass>,
        secrets: &mut dyn SecretProvider,
    ) -> Result<MemberResult, Error> {
        let is_single_file = matches!(kind, ContentKind::File(_));
        if !self.options.may_open {
            return Ok(not_read("raise --limit nested-archives=N"));
        }
        let options = if is_single_file { &self.options.base } else { self.options.for_container() };
        let requirements = InnerRequirements::new(if is_single_file { &[] } else { &self.required }, &self.path);
        let survey = SurveyRequest {
            wants_paths: self.wants_paths,
            recorded: requirements.patterns(),
            ..SurveyRequest::default()
        };
        let mut read = read_opened(reader, options, secrets, None, survey)?;
        let evaluator = read.verified.as_mut().and_then(|verified| verified.evaluator.as_mut());
        if let (Some(second_pass), Some(evaluator)) = (second_pass, evaluator) {
            second_pass.run_if_needed(evaluator.files(), &options.read)?;
        }
        if let (Some(probes), Some(verified)) = (&self.probes, &mut read.verified) {
            probes.add_dump_result(verified.only_file_result.take());
        }
        let survey = read.verified.as_ref().and_then(|verified| verified.survey.as_ref());
        let required =
            survey.map(|survey| survey.answer(&requirements, read.read_outcome.condition())).unwrap_or_default();
        let is_encrypted = read.read_outcome.layers.iter().any(|layer| layer.encrypted)
            || read.read_outcome.has_zip_password()
            || read.verified.as_ref().is_some_and(|verified| verified.has_encrypted_members);
        let only_file = read.verified.as_ref().and_then(|verified| verified.databases.first()).cloned();
        let sql = read.verified.as_ref().and_then(|verified| verified.purposes.only_file);
        let wraps_empty_wal_database =
            read.verified.as_ref().is_some_and(|verified| verified.purposes.is_empty_wal_database);
        let hollow = read.verified.as_ref().map(|verified| Box::new(verified.purposes.hollow.clone()));
        let duplicity_changes = match &mut read.verified {
            Some(verified) if read.read_outcome.is_complete() => verified.facts.duplicity_changes.take(),
            _ => None,
        };
        let outcome = read.conclude(options);
        let database = match is_single_file {
            true => only_file.map(databases::packed),
            false => databases::from_inner_rules(&outcome.rules, &outcome.findings),
        };

        let is_about_no_data = |finding: &Finding| [&code::TAR_NO_FILES, &code::TAR_NO_MEMBERS].contains(&finding.code);
        let has_data = !outcome.findings.iter().any(is_about_no_data);
        let not_checked = outcome.counts.map_or(0, |counts| counts.not_checked);
        let counts = ContentCounts { checked: 1, not_checked };
        let facts = Some(Box::new(outcome.facts));
        let mut result = MemberResult {
            has_data,
            is_encrypted,
            counts,
            database,
            facts,
            duplicity_changes,
            sql,
            wraps_empty_wal_database,
            required,
            hollow,
            ..MemberResult::default()
        };

        // Each finding is dropped, or becomes a fault of the member: either damage, or a sign that files are missing.
        let mut damage = Vec::new();
        let mut incomplete = Vec::new();
        for finding in outcome.findings {
            if finding.code == &code::TAR_NO_MEMBERS && self.is_wrapped_archive() {
                damage.push(no_backup::archive_without_members());
                continue;
            }
            // A member need not be a backup, so it may be empty or come from an unknown product.
            if is_about_no_data(&finding) {
                let is_named_like_archive = FileName::new(&self.path).promise() == ExpectedContent::Archive;
                if is_named_like_archive || kind == ContentKind::Zip {
                    damage.push(no_backup::empty_archive(&finding.message));
                }
                continue;
            }
            if finding.code == &code::RULES_NONE {
                continue;
            }
            let affects_restore = *finding.code == code::SQL_RUNS_COMMANDS || finding.code.is_nonblocking_fault();
            let is_about_content = Area::of(finding.code) == Area::Content || finding.code == &code::LIMIT_SKIPPED;
            if is_about_content || affects_restore || suggests_data_loss(finding.code) {
                damage.push(to_fault(finding));
                continue;
            }
            if finding.severity != Severity::Error {
                continue;
            }

            // Failures of the inner archive are reported for the member. So is a limit that was reached, because the
            // user needs to learn of the limit in order to raise it.
            let is_failure_or_limit = finding.code.on_error == OnError::Fail || finding.code == &code::LIMIT_REACHED;
            let is_damage = finding.rule.is_none() || Area::of(finding.code).is_damage_in_inner_archive();
            let is_inconclusive_archive = !is_failure_or_limit && !is_single_file;
            if is_inconclusive_archive {
                // The inner archive is inconclusive, for example for lack of a key, so it counts as not checked.
                result.counts = ContentCounts { checked: 0, not_checked: not_checked.saturating_add(1) };
                if finding.code == &code::ZIP_UNSUPPORTED {
                    result.unreadable = Some(Unreadable::Unknown);
                }
            } else if is_damage {
                damage.push(to_fault(finding));
            } else if has_data {
                incomplete.push(to_fault(finding));
            }
        }

        for (code, severity, count) in outcome.unlisted.iter() {
            if damage.iter().chain(&incomplete).any(|fault| (fault.code, fault.severity) == (code, Some(severity))) {
                result.unlisted.add(code, severity, count);
            }
        }
        result.set_faults(damage);
        let content = result.content.get_or_insert_default();
        content.incomplete = incomplete;
        let is_unknown_sql = sql.is_some_and(|sql| !sql.has_known_header);
        content.file = if let ContentKind::File(file) = kind
            && !is_unknown_sql
        {
            Some(file)
        } else {
            None
        };
        Ok(result)
    }
}

pub(super) fn is_container(kind: ContentKind) -> bool {
    matches!(kind, ContentKind::Tar | ContentKind::Cpio | ContentKind::Zip | ContentKind::File(_))
}

/// Combines the result for decoded content with the findings of the layers around it. If a layer is damaged or could
/// not be opened, the result for the content is discarded.
pub(super) fn with_layers(content: MemberResult, read: ReadOutcome) -> MemberResult {
    let is_encrypted = read.layers.iter().any(|layer| layer.encrypted);
    let errors = || read.all_findings().filter(|finding| finding.is_blocking());
    let damage: Vec<Finding> = errors().filter(|finding| finding.code.on_error == OnError::Fail).cloned().collect();
    let first_error = errors().next();
    let mut result = match first_error {
        // The layers are intact, so the member counts as checked unless its content was already counted.
        None if content.counts == ContentCounts::default() => {
            MemberResult { counts: ContentCounts::CHECKED, ..content }
        }
        None => content,
        Some(limit) if damage.is_empty() && limit.code == &code::LIMIT_REACHED => {
            let skipped = SkippedCheck::new("the content of the member", &limit.message);
            let fault = ContentFault { code: skipped.code, severity: None, message: skipped.message(), offset: None };
            let mut result = MemberResult { counts: ContentCounts::NOT_CHECKED, ..MemberResult::with_data() };
            result.set_faults([fault]);
            result
        }
        // A layer could not be opened, for example for lack of a key.
        Some(obstacle) if damage.is_empty() => {
            MemberResult { unreadable: Some(Unreadable::Unknown), ..no_backup::not_checked(obstacle.message.clone()) }
        }
        // A layer is damaged.
        Some(_) => {
            let mut result = MemberResult { counts: ContentCounts::CHECKED, ..MemberResult::with_data() };
            result.set_faults(damage.into_iter().map(to_fault));
            result
        }
    };
    let has_no_faults = result.content.is_none();
    if has_no_faults {
        let warnings = read.all_findings().filter(|finding| suggests_data_loss(finding.code));
        result.set_faults(warnings.cloned().map(to_fault));
    }
    result.is_encrypted = is_encrypted;
    result
}

/// Returns the result for a member that begins with layers, but is not named like that. Many formats continue with
/// other data, so that is no damage. A truncation is only a warning, because some programs store files in pieces.
fn with_leading_layers(read: &ReadOutcome) -> MemberResult {
    let is_damage = |finding: &&Finding| finding.code.on_error == OnError::Fail && !is_about_trailing_data(finding);
    let errors = read.all_findings().filter(|finding| finding.severity == Severity::Error).filter(is_damage);
    let mut result = MemberResult::with_data();
    result.set_faults(errors.map(|error| to_fault(error.clone().with_severity(Severity::Warning))));
    result
}

/// Returns the result for an inner archive that was not read. It makes the verdict inconclusive.
pub(super) fn not_read(reason: &str) -> MemberResult {
    let mut result = MemberResult { counts: ContentCounts::NOT_CHECKED, ..MemberResult::with_data() };
    let message = format!("inner archive not read; {reason}");
    result.set_faults([ContentFault { code: &code::LIMIT_REACHED, severity: None, message, offset: None }]);
    result
}

pub(super) fn to_fault(finding: Finding) -> ContentFault {
    let Finding { code, severity, message, location, .. } = finding;
    let message = match &location.entry {
        Some(path) => format!("inner archive, member {}: {message}", escaped_short(path)),
        None => format!("inner archive: {message}"),
    };
    ContentFault { code, severity: Some(severity), message, offset: None }
}
