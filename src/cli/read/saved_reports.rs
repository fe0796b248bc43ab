//! Reads the JSON reports that an audit takes in place of archives, and says which conditions they cannot show.

use veritar_audit::add_finding;
use veritar_core::{Finding, Location, Policy, code, escaped_short, hex};
use veritar_history::document::ArchiveRecord;
use veritar_history::reported_archives;
use veritar_io::{ArchivePath, read_whole};
use veritar_rule::{ARCHIVE_ONLY, RuleSelection, RuleSet};
use veritar_verify::VerifyOptions;

use crate::cli::args::options::REPORT_BYTES;
use crate::cli::args::typed_options::TypedOptions;
use crate::cli::terminal::exit::CliError;

/// The options that only matter while an archive is read.
pub(crate) const READING_OPTIONS: [&str; 4] = ["skip-content", "inside", "hash", "archive-hash"];

/// Returns the archives in the `reports`. Each has an error for every condition that it was not checked for.
pub(crate) fn read(
    reports: &[ArchivePath],
    options: &VerifyOptions,
    given: &TypedOptions,
) -> Result<Vec<ArchiveRecord>, CliError> {
    let mut records = Vec::new();
    for path in reports {
        let json = path.reader().and_then(|report| read_whole(report, REPORT_BYTES)).map_err(|error| error.to_string());
        let archives = json.and_then(|json| reported_archives(&json));
        records.extend(archives.map_err(|reason| CliError::Usage(format!("{path}: {reason}")))?);
    }
    let not_applied =
        |message: String| options.severities.apply(Finding::new(&code::AUDIT_NOT_APPLIED, Location::whole(), message));

    let is_named = options.selection == RuleSelection::Named;
    let is_demanded = |set: &RuleSet| match is_named || set.is_addition() {
        true => given.has("rules") && set.id() != ARCHIVE_ONLY,
        false => given.has("rules-path") && set.is_from_user(),
    };
    for set in options.rules.iter().filter(|set| is_demanded(set)) {
        // A file that is not named may be meant for only some of the archives.
        if is_named || !records.iter().any(|record| was_checked_with(record, set)) {
            let message = format!("its report was made without --rules {}", escaped_short(set.file_name().as_bytes()));
            for record in records.iter_mut().filter(|record| !was_checked_with(record, set)) {
                add_finding(record, &not_applied(message.clone()), Some(Policy::Demand));
            }
        }
    }

    if !options.read.trust.certificates.is_empty() {
        for record in &mut records {
            // A configured certificate has presumably applied to the report too, if that names a good signature.
            let is_signed = record.findings.iter().any(|finding| finding.code == code::OPENPGP_SIGNATURE_GOOD.id);
            if given.has("certificate") || !is_signed {
                add_finding(record, &not_applied("--certificate cannot be applied to its report".to_owned()), None);
            }
        }
    }
    Ok(records)
}

fn was_checked_with(record: &ArchiveRecord, set: &RuleSet) -> bool {
    let digest = set.is_from_user().then(|| hex(&set.sha256()));
    record.rules.iter().any(|rules| match &digest {
        Some(digest) => rules.sha256 == *digest,
        None => rules.product == set.product(),
    })
}
