//! `veritar schema`: prints JSON Schemas.

use std::io::Write as _;

use crate::audit::render::audit_schema;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::report::{json, schema};
use clap::Args as ClapArgs;
use clap::ValueEnum;

#[derive(Debug, ClapArgs)]
pub(crate) struct Schema {
    /// The format that the schema describes
    #[arg(value_name = "WHAT")]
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
    /// The differences of `diff --format json`
    Diff,
    /// The receipt of `backup`, NAME.manifest.json
    Receipt,
    /// The report of `status --format json`
    Status,
}

pub(crate) fn run(args: &Schema) -> Result<Exit, CliError> {
    let document = match args.what {
        SchemaOf::Rules => schema::rules().map_err(|error| CliError::output(&error.into()))?,
        SchemaOf::Report => schema::report(),
        SchemaOf::Audit => audit_schema(),
        SchemaOf::Diff => schema::diff(),
        SchemaOf::Receipt => schema::receipt(),
        SchemaOf::Status => crate::backup::status::Status::schema(),
    };
    let mut out = output::buffered();
    let written =
        json::write_pretty(&mut out, &document).and_then(|()| out.write_all(b"\n")).and_then(|()| out.flush());
    written.map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}
