//! Builds the report of an age layer.

use std::io;

use veritar_core::code::{self, OnError};
use veritar_core::{Depth, Finding, Location, to_u64};

use super::header::{Header, Problem};
use crate::layer::Layer;
use crate::layer_report::{Format, Integrity, LayerReport};

pub(super) struct ReportBuilder {
    report: LayerReport,
    is_armored: bool,
}

impl ReportBuilder {
    pub(super) fn new(depth: Depth, is_armored: bool) -> Self {
        let report = LayerReport { encrypted: true, authenticated: true, ..LayerReport::new(Format::Age, depth) };
        Self { report, is_armored }
    }

    /// Adds the details of the header. They have the same names as for OpenPGP, because restore steps read from these
    /// names which secret an archive needs.
    pub(super) fn describe(&mut self, header: &Header) {
        let details = &mut self.report.details;
        details.push(("cipher", "ChaCha20-Poly1305".to_owned()));
        details.extend(header.work_factor.map(|factor| ("s2k", format!("scrypt, work factor {factor}"))));
        let types = [header.supported_types.as_slice(), header.other_types.as_slice()].concat();
        if !types.is_empty() {
            details.push(("recipients", types.join(", ")));
        }
    }

    pub(super) fn add(&mut self, problem: Problem) {
        let location = Location::at(self.report.depth, problem.offset);
        self.report.findings.push(Finding::new(problem.code, location, problem.message));
    }

    pub(super) fn count_output(&mut self, bytes: usize) {
        self.report.output_bytes = self.report.output_bytes.saturating_add(to_u64(bytes));
    }

    pub(super) fn output_bytes(&self) -> u64 {
        self.report.output_bytes
    }

    /// Records that every chunk was authentic, and that the last one was marked as the last.
    pub(super) fn set_verified(&mut self) {
        self.report.integrity = Integrity::Verified;
    }

    /// Reads the rest of the `binary` file and closes it. Returns the reports of all layers, outermost first.
    pub(super) fn close(mut self, mut binary: Box<dyn Layer>) -> io::Result<Vec<LayerReport>> {
        binary.skip(u64::MAX)?;
        self.report.input_bytes = binary.position();
        let mut reports = binary.close()?;
        if self.is_armored
            && let Some(armor) = reports.pop()
        {
            self.add_armor(armor);
        }

        if self.report.findings.iter().any(|finding| finding.code.on_error == OnError::Fail) {
            self.report.integrity = Integrity::Failed;
        }
        reports.push(self.report);
        Ok(reports)
    }

    fn add_armor(&mut self, mut armor: LayerReport) {
        self.report.input_bytes = armor.input_bytes;
        self.report.details.push(("armor", "yes; offsets refer to the decoded bytes".to_owned()));
        if !armor.findings.is_empty() {
            // Damaged armor ends the binary file early, which is no separate damage.
            let consequences = [&code::AGE_TRUNCATED, &code::AGE_INTEGRITY];
            self.report.findings.retain(|finding| !consequences.contains(&finding.code));
            self.report.findings.append(&mut armor.findings);
        }
    }
}
