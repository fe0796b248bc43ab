//! Says whether a backup of UCP or DTR meets the check in the vendor's manual, and how to apply only that check.

use std::io;

use veritar_core::code::Severity;
use veritar_core::escaped_message;
use veritar_rule::{RuleOrigin, VendorCheck, VendorResult};
use veritar_verify::Verification;

use crate::prose::TextWriter;

/// Returns the result as a phrase, unless the archive is of another product.
pub(crate) fn vendor_result(outcome: &Verification) -> Option<String> {
    let VendorCheck { rules, result } = outcome.contents.vendor_check.as_ref()?;
    let result = match result {
        VendorResult::Met => "is met".to_owned(),
        VendorResult::NotMet(reason) => format!("is not met: {}", escaped_message(reason)),
        VendorResult::NotIntact => "is not met: the archive is not known to be intact".to_owned(),
    };
    Some(format!("the vendor's check ({rules}) {result}"))
}

/// Writes the result and the command, for a report that has no labelled rows.
pub(crate) fn write_vendor_check(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    if let Some(result) = vendor_result(outcome) {
        out.prose("note: ", &result)?;
    }
    write_vendor_command(out, outcome)
}

/// Writes how to apply only the vendor's check, if the archive meets it and has errors all the same.
pub(crate) fn write_vendor_command(out: &mut dyn TextWriter, outcome: &Verification) -> io::Result<()> {
    let Some(VendorCheck { rules, result: VendorResult::Met }) = &outcome.contents.vendor_check else { return Ok(()) };
    // The vendor's check is no way around the user's own conditions.
    let mut errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
    let fails_built_in_rules = errors.any(|error| match RuleOrigin::of(error.rule.as_deref()) {
        RuleOrigin::Product => true,
        RuleOrigin::None => outcome.rules.is_empty(),
        RuleOrigin::OtherBuiltIn | RuleOrigin::Own => false,
    });
    if !fails_built_in_rules {
        return Ok(());
    }

    if rules == "vendor-dtr-images" {
        out.prose(
            "",
            "The directory rethink belongs to DTR's metadata, whose check (vendor-dtr) is not met. \
             A backup of the images has docker/registry/v2.",
        )?;
    }
    let Some(command) = outcome.contents.verify_command.clone() else {
        return out
            .prose("", &format!("To apply only the vendor's check, which proves much less, use `--rules {rules}`."));
    };
    out.prose("", "To apply only the vendor's check, which proves much less:")?;
    writeln!(out, "  {}", command.option("--rules", rules))
}
