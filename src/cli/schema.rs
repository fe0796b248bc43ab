//! `veritar schema`: prints JSON Schemas.

use std::io::Write as _;

use super::args::{Schema, SchemaOf};
use super::exit::{CliError, Exit};
use super::output;
use crate::audit::render::audit_schema;
use crate::report::{json, schema};

pub(super) fn run(args: &Schema) -> Result<Exit, CliError> {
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
