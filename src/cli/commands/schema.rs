//! `veritar schema`: prints JSON Schemas.

use std::io::Write as _;

use clap::{Args as ClapArgs, ValueEnum};
use veritar_audit::audit_schema;
use veritar_report::{diff_schema, receipt_schema, report_schema, rules_schema, schema_of, write_json_pretty};
use veritar_verify::document::{ExtractionReport, RepairReport};

use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Save the schema of the JSON report of verify
  veritar schema report > report.schema.json";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Schema {
    /// The format that the schema describes
    #[arg(value_name = "WHAT", ignore_case = true)]
    pub(crate) what: SchemaOf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum SchemaOf {
    /// Rule files (TOML converted to JSON)
    Rules,
    /// The report of `verify --format json`
    Report,
    /// The report of `audit --format json`
    Audit,
    /// The report of `diff --format json`
    Diff,
    /// The report of `diff ARCHIVE DIRECTORY --format json`
    DirectoryDiff,
    /// The receipt of `backup`, NAME.manifest.json
    Receipt,
    /// The report of `status --format json`
    Status,
    /// The report of `repair --format json`
    Repair,
    /// The report of `extract --format json`
    Extract,
}

pub(crate) fn run(args: &Schema) -> Result<Exit, CliError> {
    let document = match args.what {
        SchemaOf::Rules => rules_schema().map_err(|error| CliError::output(&error.into()))?,
        SchemaOf::Report => report_schema(),
        SchemaOf::Audit => audit_schema(),
        SchemaOf::Diff => diff_schema(),
        SchemaOf::DirectoryDiff => veritar_report::directory_diff_schema(),
        SchemaOf::Receipt => receipt_schema(),
        SchemaOf::Status => veritar_backup::Status::schema(),
        SchemaOf::Extract => schema_of::<ExtractionReport>(),
        SchemaOf::Repair => schema_of::<RepairReport>(),
    };
    let mut out = output::document();
    let written = write_json_pretty(&mut out, &document).and_then(|()| out.write_all(b"\n")).and_then(|()| out.flush());
    written.map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}
