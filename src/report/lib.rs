//! Renders verdicts and listings, for people and for programs.
//!
//! This crate is internal and may change in any release. The stable interface is the crate `veritar`.
//!
//! An [`ArchiveReport`] holds the outcome for one archive, or the reason why there is none. [`write_text`] writes it
//! for people. [`archive_record`] turns it into the record of the JSON report. The formats for CI pipelines and
//! monitoring, such as [`write_junit`], [`write_sarif`] and [`write_prometheus`], are written from these records. A
//! [`ListingWriter`] lists members in a [`ListingFormat`].
//!
//! Every byte that comes from an archive is escaped. Lines are not wrapped unless they are passed to
//! [`TextWriter::prose`] or [`TextWriter::headline`]. These methods wrap only on a terminal and never inside
//! backticks, so a command can always be copied.
//!
//! # Example
//!
//! ```
//! use veritar_core::KnownSecrets;
//! use veritar_report::{ArchiveReport, report_document, write_json, write_text};
//! use veritar_verify::{VerifyOptions, verify};
//! # std::env::set_current_dir("../..")?;
//!
//! let path = "corpus/good/ucp-mke-3.4.5.tar";
//! let outcome = verify(path, &VerifyOptions::default(), &mut KnownSecrets::default())?;
//! let reports = [ArchiveReport::Outcome(Box::new(outcome))];
//!
//! let (mut text, verbose) = (Vec::new(), false);
//! write_text(&mut text, &reports, verbose)?;
//! assert!(String::from_utf8(text)?.contains("PASS"));
//!
//! let mut json = Vec::new();
//! write_json(&mut json, &report_document(&reports))?;
//! assert_eq!(serde_json::from_slice::<serde_json::Value>(&json)?["verdict"], "pass");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod archive_report;
mod cause;
mod counts;
mod diff;
mod directory_diff;
mod earlier;
mod evidence;
mod findings;
mod found;
mod frame;
mod github;
mod html;
mod json;
mod junit;
mod layers;
mod library;
mod lines;
mod listing;
mod missing;
mod overview;
mod pipeline;
mod prometheus;
mod prose;
mod rescue;
mod row;
mod sarif;
mod schema;
mod summary;
mod terminal;
mod text;
mod text_detection;
mod vendor;

pub use archive_report::{ArchiveReport, empty_directory};
pub use cause::deciding_finding;
pub use diff::{Compared, ComparedSides, DiffResult, write_diff};
pub use directory_diff::{ComparedDirectory, Completeness, write_directory_diff};
pub use earlier::is_report;
pub use evidence::{Claim, SigningKey, write_intoto};
pub use findings::{explain_finding, write_code, write_headline, write_message};
pub use found::{FoundMember, write_found, write_found_document, write_found_lines};
pub use frame::{ListedFrame, write_frame};
pub use github::{write_github, write_github_summary};
pub use html::{Headline, write_html};
pub use json::{
    JsonLayout, JsonLines, archive_record, frame_object, layers_document, report_document, write_diff_document,
    write_directory_diff_document, write_json, write_json_pretty,
};
pub use junit::write_junit;
pub use layers::write_layers;
pub use library::{Report, verify_with_report};
pub use lines::{write_archive_lines, write_step_for_unknown, write_summary_line};
pub use listing::{
    ArchiveFile, DecodedNames, FileLocator, FilePosition, Listed, ListedMemberResult, Lister, ListingColumns,
    ListingError, ListingExtras, ListingFormat, ListingLine, ListingSelection, ListingWriter, OffsetPrecision,
    StreamedArray, is_json_listing,
};
pub use overview::{ShownArchive, write_overview, write_overview_document, write_shelf};
pub use pipeline::{ReportRow, ReportRows, RowRole, VerificationRun};
pub use prometheus::{Metric, Metrics, with_run_label, write_prometheus};
pub use prose::{TextOutput, TextWriter, usual_rows};
pub use rescue::{add_rescue, add_rescue_to_record, failed_digests, rescue_command};
pub use row::{row_label, write_row};
pub use sarif::write_sarif;
pub use schema::{diff_schema, directory_diff_schema, receipt_schema, report_schema, rules_schema, schema_of};
pub use summary::Summary;
pub use terminal::{Detail, checks_made, missing_checksums, write_problems, write_short_explanation};
pub use text::{DIMMED, GREEN, RED, YELLOW, styled_verdict, write_text, write_text_without_verdict};
