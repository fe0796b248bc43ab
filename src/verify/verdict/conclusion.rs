//! Turns everything that was read from an archive into its [`Outcome`].
//!
//! This is the last step of a verification. It finishes the rules, collects and grades the findings of all stages, and
//! decides the verdict.
//!
//! A *rule set* describes the backups of one *product*, such as PostgreSQL. To *grade* a finding is to give it its
//! final severity. A *record* is a stored digest or signature of the archive file.

use std::sync::Arc;

use veritar_core::code::{self, Severity};
use veritar_core::known::{capture, product, rule_set};
use veritar_core::{
    Area, CappedFindings, Finding, FindingCounts, Location, Remedy, SkippedCheck, escaped_short, sort_by_location,
};
use veritar_envelope::Format;
use veritar_history::cluster::PartKind;
use veritar_history::document::is_generic_rule_set;
use veritar_history::{AgeRule, ChainLink, Facts, RequestedFiles, SizeRule};
use veritar_io::ArchivePath;
use veritar_rule::{
    ARCHIVE_ONLY, AppliedAgeLimit, AppliedSizeRatio, Evaluation, RuleSelection, RuleSet, VendorCheck, VendorResult,
    is_built_in_product,
};

use crate::archive::wrong_suffix;
use crate::compare::Record;
use crate::duplicity::{OtherChains, RestoredChain};
use crate::options::VerifyOptions;
use crate::read::second_pass::SecondPass;
use crate::read::settle::ReadOutcome;
use crate::records::FolderChecksums;
use crate::sidecar::backup_manifest::{ManifestUse, manifest_comparison};
use crate::split::{SplitArchive, put_missing_parts_first};
use crate::verdict::certificates::list_certificates;
use crate::verdict::facts::packaging;
use crate::verdict::grading::{FaultOrigin, Grading, is_irregular_end_accepted, relevant_rule_findings};
use crate::verdict::outcome::{MemberCounts, Outcome, Secrets, Verdict, layers};
use crate::verdict::policy::mark_policy;
use crate::verdict::relaxed::RelaxedChecks;
use crate::verifier::Verified;

/// An archive that was read, but has no verdict yet.
#[derive(Default)]
pub(crate) struct ReadArchive {
    pub(crate) read_outcome: ReadOutcome,
    /// The results for the members. It is `None` if there was no tar, or if its content cannot be trusted.
    pub(crate) verified: Option<Box<Verified>>,
    pub(crate) file_name: Option<String>,
    /// When the archive file was last modified, in seconds since 1970.
    pub(crate) modified: Option<i64>,
    /// The name of the sidecar file that lists the members of the archive.
    pub(crate) manifest: Option<String>,
    /// Whether the file has an SQLite write-ahead log next to it, and the changes in that log could not be applied.
    pub(crate) has_write_ahead_log: bool,
    /// See [`crate::SurveyRequest`].
    pub(crate) skips_layers_by_default: bool,
    pub(crate) second_pass: Option<SecondPass>,
    /// The findings about sidecar files.
    pub(crate) sidecar_findings: Vec<Finding>,
    /// The sidecar files that the rules have asked for.
    pub(crate) requested_files: Option<RequestedFiles>,
    /// The message to report if the input is a directory and a program was writing to it.
    pub(crate) in_use: Option<String>,
    pub(crate) other_chains: OtherChains,
    /// The patterns that excluded files from the directory that was read.
    pub(crate) excluded: Vec<String>,
    /// The location of the archive file, unless it is a stream.
    pub(crate) location: Option<ArchivePath>,
    /// The parts of the archive, if `split` has written it.
    pub(crate) split: Option<Arc<SplitArchive>>,
    /// The recorded digests and signatures of the archive file.
    pub(crate) records: Vec<Record>,
    /// The cache of directory listings, which all archives of this run share.
    pub(crate) directories: Arc<FolderChecksums>,
    /// Whether the archive was read to extract it. Problems inside its members are then no errors.
    pub(crate) is_for_extraction: bool,
}

impl ReadArchive {
    /// Applies the rules, collects all findings and decides the verdict.
    pub(crate) fn conclude(mut self, options: &VerifyOptions) -> Outcome {
        let mut verified = *self.verified.take().unwrap_or_default();
        let format = self.format();
        self.correct_sizes_and_secrets(&mut verified);

        // Finish the rules. Only now is it known which rule sets apply.
        let facts = self.read_outcome.facts(verified.inventory.entries, self.file_name.clone(), options.previous_bytes);
        let packaging = packaging(&self.read_outcome, format);
        let is_complete = facts.is_complete && verified.evaluator.is_some();
        let restored = verified.facts.restore_duplicity(verified.survey.as_deref_mut());
        let mut structure =
            verified.facts.take_structure(packaging, &verified.inventory, &self.read_outcome.findings, is_complete);
        structure.other_file = self.read_outcome.other_file();
        if structure.link == ChainLink::Incremental
            && let Some(evaluator) = &mut verified.evaluator
        {
            evaluator.set_incremental();
        }
        if let (Some(survey), Some(evaluator)) = (&mut verified.survey, &mut verified.evaluator) {
            survey.finish_objects(evaluator, self.read_outcome.proves_objects());
        }
        let mut evaluation = verified.evaluator.take().map(|evaluator| evaluator.finish(&facts)).unwrap_or_default();
        let applied = applied_rule_sets(&evaluation, options);
        if let Some(mut restored) = restored {
            restored.add_others(std::mem::take(&mut self.other_chains));
            if verified.has_several_passphrases {
                let message = "no single passphrase opens all files of the newest chain";
                evaluation.findings.push(Finding::new(&code::OPENPGP_SEVERAL_PASSPHRASES, Location::whole(), message));
            }
            add_restored_chain(restored, &mut structure, &mut evaluation);
        }

        // Collect the findings, and give each its final severity.
        let content_bytes = self.read_outcome.summary.map(|summary| summary.counts.payload_bytes);
        let may_be_smaller = verified.facts.may_be_smaller(&structure, content_bytes);
        let grading = self.grading(facts.is_complete, may_be_smaller, &evaluation, &applied, options);
        let mut relaxed_checks = RelaxedChecks::new(options);
        let condition = self.read_outcome.condition();
        let mut ungraded = self.take_findings(&verified, &mut evaluation, options);
        ungraded.retain(|finding| grading.applies(finding));
        let (required_paths, missing) =
            verified.survey.as_ref().map(|survey| survey.check_required(condition)).unwrap_or_default();
        ungraded.extend(missing);
        if let Some(split) = &self.split {
            split.explain(&mut ungraded);
        }
        let losses = verified.facts.loss_signs(&ungraded, &evaluation, format, options);
        let is_harmless =
            |id: &&str| code::find(id).and_then(|code| options.severities.get(code)) == Some(Severity::Info);
        let harmless = losses.codes().filter(is_harmless).map(str::to_owned).collect();
        // A part of a backup may leave the rest of a database to another part, and a product has its own rules.
        let is_whole_backup = is_complete && structure.link != ChainLink::Incremental && !self.is_for_extraction;
        if is_whole_backup && applied.iter().all(|set| is_generic_rule_set(set.id()) || !is_built_in_product(set.id()))
        {
            let (files, depth) = (verified.inventory.files, self.read_outcome.depth);
            verified.purposes.hollow.report(&verified.databases, files, depth, &mut ungraded);
        }
        if !self.is_for_extraction {
            let mut skipped = structure.skipped_checks();
            skipped.extend(verified.survey.as_ref().and_then(|survey| survey.add_facts(&mut structure)));
            ungraded.extend(skipped.iter().map(SkippedCheck::finding));
        }
        require_own_checks(&mut ungraded, &applied, options);
        let unlisted_rules =
            if structure.link == ChainLink::Incremental { &evaluation.unlisted_rules[..] } else { &[] };
        let policy_of_unlisted = mark_policy(&mut ungraded, &applied, unlisted_rules, &options.severities);
        add_limits_of_rules(&mut evaluation, &mut structure);
        structure.requested_files = self.requested_files.take();
        let mut unlisted = std::mem::take(&mut verified.unlisted);
        unlisted.merge(&self.read_outcome.unlisted);
        unlisted.merge(&evaluation.unlisted);
        let (mut findings, unlisted) = final_findings(ungraded, &unlisted, &grading, &mut relaxed_checks, options);
        for note in findings.iter_mut().filter(|finding| *finding.code == code::LIMIT_FINDINGS) {
            note.policy = policy_of_unlisted;
        }

        settle_vendor_check(&findings, &mut evaluation, &mut structure);

        // List the settings that made the checks weaker.
        let mut relaxed = relaxed_checks.finish(&evaluation.rule_sets, self.skips_layers_by_default);
        if evaluation.has_only_vendor_check {
            relaxed.insert(0, "names and counts only, so keys and data may be unusable".to_owned());
        }
        relaxed.extend(self.excluded.iter().map(|pattern| format!("{} excluded", escaped_short(pattern.as_bytes()))));

        // List the files that the archive was compared with.
        let read = self.read_outcome;
        let mut compared = read.records.comparisons;
        let usage = manifest_use(facts.is_complete, &evaluation, &applied);
        compared.extend(self.manifest.map(|name| manifest_comparison(name, usage, &findings)));

        let layers = layers(read.layers, format);
        verified.counts.checked = verified.counts.checked.saturating_add(evaluation.probed_members);
        let split = if layers.is_empty() { None } else { self.split.as_ref() };
        let parts = split.into_iter().flat_map(|split| split.parts());
        let (databases, other_databases) =
            format.map(|format| verified.databases.into_reported(&evaluation.rule_sets, format)).unwrap_or_default();
        let is_part = evaluation.rule_sets.iter().any(|set| PartKind::of_product(&set.product).is_some());
        if is_part && let Some(census) = &mut structure.census {
            census.leave_to_product();
        }
        // These circumstances change the severities of the findings, so they must not be derived again.
        if self.is_for_extraction || grading.is_in_use {
            evaluation.certificates.clear();
        }
        let certificates = list_certificates(std::mem::take(&mut evaluation.certificates), &options.severities);
        let Evaluation { has_only_vendor_check, skips_product_rules, .. } = evaluation;
        let facts =
            Facts { losses, harmless, other_databases, has_only_vendor_check, skips_product_rules, ..structure };
        Outcome {
            unlisted,
            facts,
            certificates,
            outer: Vec::new(),
            inner: Vec::new(),
            member_digests: verified.members,
            required_paths,
            vendor_check: evaluation.vendor_check,
            verify_command: None,
            unapplied_rules: evaluation.unapplied_rules,
            has_encrypted_members: verified.has_encrypted_members,
            overview: verified.survey.and_then(|survey| survey.into_overview()),
            counts: format.map(|_| verified.counts),
            databases,
            parts: parts.map(|part| part.name().to_owned()).collect(),
            source: read.archive,
            verdict: Verdict::of(&findings, options.fail_on_warning),
            bytes: read.bytes,
            modified: self.modified,
            newest_member: evaluation.newest_member,
            digests: read.digests,
            compared,
            content: verified.content,
            totals: if read.is_directory { None } else { read.summary.map(|summary| summary.counts) },
            layers,
            inventory: verified.inventory,
            secrets: verified.secrets,
            blobs: verified.blobs,
            relaxed,
            rules: evaluation.rule_sets,
            coverage: evaluation.coverage,
            findings,
        }
    }

    /// Returns the format that holds the members, unless nothing was read.
    fn format(&self) -> Option<Format> {
        self.read_outcome.summary.map(|summary| match self.read_outcome.is_directory {
            true => Format::Folder,
            false => summary.format,
        })
    }

    fn grading(
        &self,
        is_complete: bool,
        may_be_smaller: bool,
        evaluation: &Evaluation,
        applied: &[Arc<RuleSet>],
        options: &VerifyOptions,
    ) -> Grading {
        Grading {
            format: self.format(),
            is_complete,
            may_be_smaller: may_be_smaller && !applied.iter().any(|set| set.limits_size_ratio()),
            is_in_use: self.in_use.is_some(),
            accepts_end: !evaluation.rule_sets.iter().any(|set| set.has_product_rules)
                && is_irregular_end_accepted(&self.read_outcome.findings, &options.severities),
            ignores_end: options.severities.get(&code::RULE_TAR_POLICY) == Some(Severity::Info),
            allows_zeros_at_end: applied.iter().any(|set| allows_zeros_at_end(set)),
            needs_no_end_marker: (allows_unknown(options) || self.read_outcome.records.is_published)
                && options.severities.get(&code::SQL_NO_END).is_none(),
            needs_no_rules: self.read_outcome.records.is_published
                && options.severities.get(&code::RULES_NONE).is_none(),
        }
    }

    /// Corrects the figures for a directory or a single file, both of which were read as if they were a tar.
    fn correct_sizes_and_secrets(&mut self, verified: &mut Verified) {
        let read = &mut self.read_outcome;
        verified.secrets.encrypted = read.summary.is_some() && read.is_encrypted();
        if read.is_directory {
            // Secrets are not reported for a directory, because the program that owns it needs them there.
            verified.secrets = Secrets::default();
            read.bytes = verified.inventory.content_bytes.saturating_add(self.other_chains.bytes);
        }
        if let Some(summary) = read.summary.filter(|summary| summary.format == Format::File) {
            verified.inventory.content_bytes = summary.counts.payload_bytes;
        }
    }

    /// Moves the findings of all stages into one list.
    fn take_findings(&mut self, verified: &Verified, rules: &mut Evaluation, options: &VerifyOptions) -> Vec<Finding> {
        // The code further down empties the lists of findings. `is_intact` and `about_archive` need those lists, and so
        // are computed first.
        let is_intact = self.read_outcome.is_complete()
            && self.read_outcome.all_findings().all(|finding| finding.severity < Severity::Error);
        let origin = FaultOrigin::of(&self.read_outcome);
        let about_archive = [
            self.unused_secret(verified, rules),
            self.file_name.as_ref().and_then(|name| wrong_suffix(name, &self.read_outcome.layers)),
            self.nothing_to_restore(verified, rules, options),
            self.unapplied_log(rules),
        ];

        let in_use = self.in_use.take().map(|message| Finding::new(&code::SOURCE_CHANGED, Location::whole(), message));
        let mut findings = Vec::from_iter(in_use);
        findings.extend(self.read_outcome.lack_of_proof(&options.severities));
        for layer in &mut self.read_outcome.layers {
            findings.append(&mut layer.findings);
        }
        findings.append(&mut self.read_outcome.findings);
        // A member that represents omitted ones must keep its severity.
        if !rules.has_omitted_members && rules.rule_sets.iter().all(|set| !is_built_in_product(&set.id)) {
            for finding in &mut rules.content_findings {
                verified.purposes.excuse(finding, rules.newest_member);
            }
        }
        if self.is_for_extraction {
            findings.extend(relevant_rule_findings(rules, origin));
            return findings;
        }
        findings.append(&mut rules.findings);
        let has_members = self.read_outcome.summary.is_some_and(|summary| summary.format != Format::File);
        for mut finding in rules.content_findings.drain(..) {
            if is_intact && has_members {
                // Only a sidecar file has no offset.
                let origin = if finding.location.offset.is_none() { FaultOrigin::Sidecar } else { origin };
                offer_to_skip(&mut finding, origin);
            }
            findings.push(finding);
        }
        if is_intact && rules.rule_sets.iter().all(|set| !is_built_in_product(&set.id)) {
            self.add_missing_logs(verified, &mut findings);
        }
        findings.extend(about_archive.into_iter().flatten());
        findings.append(&mut self.sidecar_findings);
        findings
    }

    /// Warns about SQLite databases without rows and without logs, unless a rule has already done so.
    fn add_missing_logs(&self, verified: &Verified, findings: &mut Vec<Finding>) {
        // An incremental archive leaves out the logs and the other databases that have not changed.
        if findings.iter().all(|finding| ![&code::DUMP_NO_ROWS, &code::TAR_INCREMENTAL].contains(&finding.code)) {
            findings.extend(verified.purposes.missing_logs.findings(self.read_outcome.depth));
        }
    }

    /// Warns that the user gave a secret, but nothing was encrypted.
    fn unused_secret(&self, verified: &Verified, rules: &Evaluation) -> Option<Finding> {
        // The rules may already have reported that the archive is not encrypted.
        if rules.findings.iter().any(|finding| finding.code == &code::RULE_NOT_ENCRYPTED) {
            return None;
        }
        // If no rule set applies, the archive is not known to be a backup. If members are encrypted, the secret may be
        // meant for them. Rules decline a backup whose format is unreadable, which may be the product's own encryption.
        let is_declined = rules.findings.iter().any(|finding| finding.code == &code::RULE_DECLINED);
        if rules.rule_sets.is_empty() || verified.has_encrypted_members || is_declined {
            return None;
        }
        self.read_outcome.unused_secret()
    }

    /// Reports an archive from which no data could be restored.
    fn nothing_to_restore(&self, verified: &Verified, rules: &Evaluation, options: &VerifyOptions) -> Option<Finding> {
        if !self.lacks_data(verified) {
            return None;
        }
        let members = &verified.inventory;
        let finding = Finding::new(&code::TAR_NO_FILES, Location::whole(), describe_missing_data(members));

        // The rules of a known product decide which members must have content, so only the clearest case is reported
        // for such an archive. The same applies if the product could not be determined.
        if !self.is_of_unknown_product(rules, options) {
            let has_only_directories = members.directories == members.entries;
            return has_only_directories.then_some(finding);
        }

        // Several links may be a legitimate backup of a directory of links. A single link usually means that tar was
        // pointed at a symbolic link and did not follow it.
        let may_be_backup_of_links = members.links > 1;
        let is_error = requires_data(options) && !rules.has_only_vendor_check && !may_be_backup_of_links;
        Some(if is_error { finding.with_severity(Severity::Error) } else { finding })
    }

    /// Whether the archive should have data, but none of its members has any.
    fn lacks_data(&self, verified: &Verified) -> bool {
        // An archive without any members is reported by the walk.
        if verified.inventory.entries == 0 {
            return false;
        }
        // An incremental archive has no files if nothing has changed since the previous backup.
        if self.read_outcome.findings.iter().any(|finding| finding.code == &code::TAR_INCREMENTAL) {
            return false;
        }
        let has_label = self.read_outcome.findings.iter().any(|finding| finding.code == &code::TAR_LABEL);
        let has_devices_or_pipes = verified.inventory.others > u64::from(has_label);
        !(verified.has_data || has_devices_or_pipes)
    }

    /// Whether the rule sets have seen the entire archive, and none of them has recognised a product.
    fn is_of_unknown_product(&self, rules: &Evaluation, options: &VerifyOptions) -> bool {
        let were_rules_tried = self.read_outcome.is_complete() && !options.rules.is_empty();
        let has_product = rules.rule_sets.iter().any(|set| set.has_product_rules);
        were_rules_tried && !has_product
    }

    /// Warns that an SQLite database has a write-ahead log whose changes were not checked.
    fn unapplied_log(&self, rules: &Evaluation) -> Option<Finding> {
        let is_database = rules.rule_sets.iter().any(|set| set.id == rule_set::SQLITE);
        let message = "the -wal file next to the database contains changes that were not checked";
        (self.has_write_ahead_log && is_database).then(|| Finding::new(&code::SQLITE_LOG, Location::whole(), message))
    }
}

fn add_restored_chain(chain: RestoredChain, facts: &mut Facts, evaluation: &mut Evaluation) {
    if chain.facts.bytes.is_none() {
        (facts.census, facts.profile) = (None, None);
    }
    facts.duplicity = Some(Box::new(chain.facts));
    if let Some(rules) = evaluation.rule_sets.iter_mut().find(|rules| rules.product == product::DUPLICITY) {
        rules.captures.push((capture::EPOCH.name().to_owned(), chain.made.to_string()));
        evaluation.findings.extend(chain.finding);
    }
}

/// Returns the rule sets in `options` that turned out to apply to the archive.
fn applied_rule_sets(evaluation: &Evaluation, options: &VerifyOptions) -> Vec<Arc<RuleSet>> {
    let mut sets = options.candidate_rules();
    sets.retain(|set| evaluation.rule_sets.iter().any(|applied| applied.id == set.id()));
    sets
}

/// Makes it an error that a limit has stopped a check which one of the user's rules asks for.
fn require_own_checks(findings: &mut [Finding], applied: &[Arc<RuleSet>], options: &VerifyOptions) {
    if options.severities.get(&code::LIMIT_SKIPPED).is_some() {
        return;
    }
    for finding in findings.iter_mut().filter(|finding| *finding.code == code::LIMIT_SKIPPED) {
        let is_own = finding.rule.as_ref().is_some_and(|rule| applied.iter().any(|set| set.has_own_rule(rule)));
        let is_lowered = applied.iter().any(|set| set.lowered_severities().any(|(code, _)| code == finding.code));
        if is_own && !is_lowered && finding.severity == Severity::Warning {
            finding.severity = Severity::Error;
        }
    }
}

/// Says what has become of the sidecar file that lists the members.
fn manifest_use(is_complete: bool, evaluation: &Evaluation, applied: &[Arc<RuleSet>]) -> ManifestUse {
    if !is_complete {
        ManifestUse::ArchiveIncomplete
    } else if evaluation.has_compared_sidecar_list {
        ManifestUse::Compared
    } else if applied.iter().any(|set| set.compares_checksums()) {
        ManifestUse::Skipped
    } else {
        ManifestUse::NoRuleSet
    }
}

/// Records the limits on age and size, which only an audit can apply to a whole series.
fn add_limits_of_rules(evaluation: &mut Evaluation, structure: &mut Facts) {
    for AppliedAgeLimit { set, time, max_seconds, severity } in evaluation.age_limits.drain(..) {
        structure.age_rules.push(AgeRule { set, time, max_seconds, severity });
    }
    for AppliedSizeRatio { set, ratio, severity } in evaluation.size_ratios.drain(..) {
        structure.size_rules.push(SizeRule { set, per_million: ratio.per_million, severity });
    }
}

/// Compares the result of the vendor's check with the final `findings`.
fn settle_vendor_check(findings: &[Finding], evaluation: &mut Evaluation, structure: &mut Facts) {
    if let Some(check) = &mut evaluation.vendor_check
        && findings.iter().any(fails_with_any_rules)
    {
        check.set_not_intact();
    }
    if let Some(VendorCheck { rules, result: VendorResult::Met }) = &evaluation.vendor_check
        && findings.iter().any(|finding| finding.severity == Severity::Error)
    {
        structure.met_vendor_check = Some(rules.clone());
    }
}

/// Whether a finding is an error that would remain with the vendor's check alone.
fn fails_with_any_rules(finding: &Finding) -> bool {
    let depends_on_rules = finding.rule.is_some()
        || matches!(Area::of(finding.code), Area::Rule | Area::Rules)
        || [&code::CONTENT_NO_BACKUP, &code::TAR_NO_FILES, &code::LIMIT_FINDINGS].contains(&finding.code);
    finding.severity == Severity::Error && !depends_on_rules
}

/// Whether a rule set declares that extra zeros at the end of a tar are normal for its product.
fn allows_zeros_at_end(set: &RuleSet) -> bool {
    set.lowered_severities().any(|(code, _)| code == &code::TAR_ZEROS_AT_END)
}

/// Explains why an archive with these members has nothing to restore.
fn describe_missing_data(members: &MemberCounts) -> &'static str {
    if members.directories == members.entries {
        "it contains only empty directories"
    } else if members.files == 0 && members.links == 0 {
        "it has a volume label, but no files"
    } else if members.files == 0 {
        "it contains only links, not the files that they point to"
    } else if members.content_bytes == 0 {
        "all files in it are empty"
    } else {
        "no file in it has usable content: each is empty, contains only zeros, or is not what its name suggests"
    }
}

/// Whether the options accept an intact backup whose completeness cannot be checked.
fn allows_unknown(options: &VerifyOptions) -> bool {
    options.selection == RuleSelection::AutoOrLast && options.rules.last().is_some_and(|set| set.id() == ARCHIVE_ONLY)
}

/// Whether the options require that an archive of an unknown product contains data.
fn requires_data(options: &VerifyOptions) -> bool {
    match options.selection {
        // This is the default, in which the archive must be a backup.
        RuleSelection::Auto => true,
        // `--rules none` asks only for a check for damage.
        RuleSelection::Named if options.rules.iter().all(|set| set.id() == ARCHIVE_ONLY) => false,
        // A rule file or `--allow-unknown` still requires data, unless the user has set a severity for the finding.
        RuleSelection::Named | RuleSelection::AutoOrLast => options.severities.get(&code::TAR_NO_FILES).is_none(),
    }
}

/// Grades the findings, limits their number for each code, and sorts them by location. `dropped` counts those that
/// earlier stages have left out. Also returns the numbers of all that are not listed.
fn final_findings(
    ungraded: Vec<Finding>,
    dropped: &FindingCounts,
    grading: &Grading,
    relaxed_checks: &mut RelaxedChecks<'_>,
    options: &VerifyOptions,
) -> (Vec<Finding>, FindingCounts) {
    let mut capped = CappedFindings::new(options.read.limits.findings_per_code);
    let mut dropped: Vec<_> = dropped.iter().collect();
    let mut unlisted = FindingCounts::default();
    for finding in ungraded {
        // The dropped findings share the fate of the first one that is like them.
        let alike =
            dropped.iter().position(|(code, severity, _)| (*code, *severity) == (finding.code, finding.severity));
        let graded = grading.grade(finding, relaxed_checks);
        if let Some((code, _, count)) = alike.map(|position| dropped.swap_remove(position)) {
            unlisted.add(code, graded.severity, count);
        }
        capped.add(graded);
    }
    unlisted.merge(capped.unlisted());

    let mut findings = capped.finish(&Location::whole());
    sort_by_location(&mut findings);
    put_missing_parts_first(&mut findings);
    for finding in &mut findings {
        simplify_location(&mut finding.location, grading.format);
    }
    (findings, unlisted)
}

/// Replaces the advice of a finding about the content of one member. The new advice says where the problem comes
/// from, and how to skip the member with `--skip-content`.
fn offer_to_skip(finding: &mut Finding, origin: FaultOrigin) {
    let Some(path) = &finding.location.entry else { return };
    if finding.severity <= Severity::Info || finding.code == &code::LIMIT_SKIPPED {
        return;
    }

    if veritar_archive::FileName::new(path).is_duplicity_archive()
        && finding.code.on_error == code::OnError::Fail
        && finding.severity == Severity::Error
    {
        finding.fix = Some("Get an intact copy of the file, or run `duplicity full`.".to_owned());
        return;
    }

    let remedy = Remedy::SkipContent(path.clone());
    // A dump with a stray line can still be used.
    let is_lost = finding.code.on_error == code::OnError::Fail && finding.code != &code::SQL_MESSAGE;
    let (situation, replacement) = match origin {
        FaultOrigin::BeforeArchiving => (
            "The outer archive is intact, so this member already had the problem when it was archived.",
            "Replace it at its source.",
        ),
        FaultOrigin::Unknown if is_lost => (
            "No checksum shows that the outer archive is intact.",
            "Check the member at its source. If it is good there, the archive is damaged; use another copy.",
        ),
        FaultOrigin::Sidecar => ("The file is next to the archive, not in it.", "Get another copy of that file."),
        FaultOrigin::File | FaultOrigin::Unknown => {
            ("The problem affects only this file.", "Replace it at its source.")
        }
    };
    let advice = if is_lost { replacement } else { finding.code.fix };
    finding.fix = Some(format!(
        "{situation} {advice} If the problem does not matter, as with test data, use `{}`.",
        remedy.option()
    ));
    finding.remedy = Some(remedy);
}

/// Removes the parts of a location that come only from reading a directory or a single file as a tar.
pub(crate) fn simplify_location(location: &mut Location, format: Option<Format>) {
    match format {
        Some(Format::Folder) => location.offset = None,
        Some(Format::File) if location.entry.is_some() => {
            location.entry = None;
            location.offset = None;
        }
        _ => {}
    }
}
