//! `veritar restore-script`: prints the SQL that restores a dump.

use std::io::{self, BufWriter};
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueHint};
use veritar_audit::Batch;
use veritar_io::ArchivePath;
use veritar_rehearse::{Failure, VerifiedArchive, write_restore_script};

use crate::cli::args::archive_path::path_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{CheckArgs, ReadArgs, options};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Restore a PostgreSQL dump into a new database
  veritar restore-script shop.dump --database shop2 | psql -X -q -d postgres

  # Restore a MariaDB dump into a server in a container
  veritar restore-script shop.sql.gz | docker exec -i db mariadb";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RestoreScriptArgs {
    /// Dump of PostgreSQL, MySQL or MariaDB
    #[arg(value_name = "DUMP", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(crate) dump: ArchivePath,

    /// Name of the new database
    ///
    /// The default is the original name, or `restored` if the dump states none. The output of pg_dumpall always keeps
    /// its names. So does a MySQL dump that selects its databases or refers to them by name.
    #[arg(long, value_name = "NAME", value_parser = clap::builder::NonEmptyStringValueParser::new())]
    database: Option<String>,

    #[command(flatten)]
    checks: CheckArgs,

    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &RestoreScriptArgs) -> Result<Exit, CliError> {
    let path = &args.dump;
    options::check_archives(std::slice::from_ref(path))?;
    if path.is_standard_input() || !args.reading.inside.is_empty() {
        return Err(CliError::Usage("the dump is read several times, so write it to a file first".to_owned()));
    }
    let verifying = options::verify_options(&args.checks, &args.reading, None)?.allow_unknown();
    let batch = Batch::new(verifying, Secrets::gather(&args.reading.keys, false)?);
    let verified = batch.verify_alone(path, &Arc::default());
    let outcome = &verified.outcome.map_err(|error| CliError::InputOutput(error.to_string()))?;

    let dump = VerifiedArchive { outcome, duration: verified.time, path };
    let mut out = BufWriter::new(io::stdout());
    if io::IsTerminal::is_terminal(out.get_ref()) {
        return Err(CliError::Usage(
            "the script contains the whole dump; pipe it into psql, mariadb or less".to_owned(),
        ));
    }
    match write_restore_script(
        dump,
        args.database.as_deref(),
        &batch.options.read,
        &mut &batch.secrets,
        &mut out,
        &output::print_warning,
    ) {
        Ok(()) => Ok(Exit::Pass),
        Err(Failure::InputOutput(message)) => Err(CliError::InputOutput(message)),
        Err(Failure::Finding(code, message)) => {
            output::print_error(&format!("{path}: {}: {message}", code.id));
            Ok(code.on_error.into())
        }
    }
}
