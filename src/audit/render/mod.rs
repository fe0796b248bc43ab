//! Writes the result of an audit as text and as JSON.

mod failed_cluster;
mod json;
mod parts;
mod points;
mod rows;
mod series_text;
mod series_json;
mod text;

use serde_json::Value;
use veritar_report::{Headline, schema_of};

use crate::readiness::Readiness;

pub(crate) use json::AuditDocument;
pub use json::{RestoreStep, audit_document};
pub use rows::AuditRows;
pub use text::{
    AuditTextOptions, write_audit, write_audit_with, write_audited_archives, write_restore_losses, write_restore_step,
};
pub(crate) use text::{Explained, styled, word};

/// Returns the JSON Schema of the audit report.
pub fn audit_schema() -> Value {
    schema_of::<AuditDocument<'static>>()
}

/// Returns the heading of a report with this verdict.
pub fn headline(readiness: Readiness) -> Headline {
    let title = match readiness {
        Readiness::Ready => "Ready to restore",
        Readiness::NotReady => "Not ready to restore",
        _ => "Undecided",
    };
    Headline { title, verdict: readiness.into() }
}
