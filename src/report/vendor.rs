//! Says whether a backup of UCP or DTR meets the check in the vendor's manual, and how to apply only that check.

use std::io;

use veritar_core::code::{self, Severity};
use veritar_core::{Area, Finding, escaped_message, is_salvageable};
use veritar_rule::{RuleOrigin, VendorCheck, VendorResult};
use veritar_verify::Outcome;

use crate::prose::TextWriter;

/// Returns the result as a phrase, unless the archive is of another product.
pub(crate) fn vendor_result(outcome: &Outcome) -> Option<String> {
    let VendorCheck { rules, result } = outcome.vendor_check.as_ref()?;
    let result = match result {
        VendorResult::Met => "is met".to_owned(),
        VendorResult::NotMet(reason) => format!("is not met: {}", escaped_message(reason)),
        VendorResult::NotIntact => "is not met: the archive is not known to be intact".to_owned(),
    };
    Some(format!("the vendor's check ({rules}) {result}"))
}

/// Writes the result and the command, for a report that has no labelled rows.
pub(crate) fn write_vendor_check(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    if let Some(result) = vendor_result(outcome) {
        out.prose("note: ", &result)?;
    }
    write_vendor_command(out, outcome)
}

/// Whether this is an error that placeholders do not explain, so that a weaker check would only hide it.
fn is_beyond_placeholders(finding: &Finding) -> bool {
    let wrong_content = [
        &code::CERTIFICATE_KEY_MISMATCH,
        &code::CERTIFICATE_NOT_ISSUED,
        &code::CERTIFICATE_EXPIRED,
        &code::CERTIFICATE_NOT_YET_VALID,
        &code::RULE_CAPTURE_CONFLICT,
    ];
    let is_about_container = is_salvageable(finding.code) || Area::of(finding.code) == Area::Entry;
    let is_lost_image = Area::of(finding.code) == Area::Reference;
    finding.severity == Severity::Error
        && (is_lost_image || is_about_container || wrong_content.contains(&finding.code))
}

/// Writes how to apply only the vendor's check, if the archive meets it, but has missing or malformed members.
pub(crate) fn write_vendor_command(out: &mut dyn TextWriter, outcome: &Outcome) -> io::Result<()> {
    let Some(VendorCheck { rules, result: VendorResult::Met }) = &outcome.vendor_check else { return Ok(()) };
    // The vendor's check is no way around the user's own conditions.
    let mut errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let fails_built_in_rules = errors.any(|error| match RuleOrigin::of(error.rule.as_deref()) {
        RuleOrigin::Product => true,
        RuleOrigin::None => outcome.rules.is_empty(),
        RuleOrigin::OtherBuiltIn | RuleOrigin::Own => false,
    });
    if !fails_built_in_rules || outcome.findings.iter().any(is_beyond_placeholders) {
        return Ok(());
    }

    if rules == "vendor-dtr-images" {
        out.prose(
            "",
            "The directory rethink belongs to DTR's metadata, whose check (vendor-dtr) is not met. \
             A backup of the images has docker/registry/v2.",
        )?;
    }
    let Some(command) = outcome.verify_command.clone() else {
        return out
            .prose("", &format!("To apply only the vendor's check, which proves much less, use `--rules {rules}`."));
    };
    out.prose("", "To apply only the vendor's check, which proves much less:")?;
    writeln!(out, "  {}", command.option("--rules", rules))
}
