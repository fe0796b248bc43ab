//! `veritar backup ucp-api --list`: prints the backups that UCP knows.

use std::io::{self, Write};
use std::sync::Arc;

use veritar_backup::{BackupContext, BackupError, UcpHistory, UcpHistoryEntry};
use veritar_history::document::Overall;

use super::ucp_api::UcpApiArgs;
use crate::cli::args::BackupFormat;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

pub(super) fn run(args: &UcpApiArgs) -> Result<Exit, CliError> {
    let context = BackupContext::new(Arc::default(), jiff::ZonedDateTime::now(), Arc::new(|_| {}));
    let history = args.client(None)?.history(&context).map_err(|error| match error {
        BackupError::Usage(message) => CliError::Usage(message),
        error => CliError::InputOutput(error.to_string()),
    })?;

    let mut out = output::document();
    let written = match args.common.format {
        format if format.is_text() && args.common.effort.quiet && history.verdict == Overall::Pass => Ok(()),
        BackupFormat::Text | BackupFormat::Short => write_text(&mut out, &history),
        BackupFormat::Json | BackupFormat::Jsonl => args.common.format.json_layout().write(&mut out, &history),
    };
    written.and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(history.verdict.into())
}

fn write_text(out: &mut dyn Write, history: &UcpHistory) -> io::Result<()> {
    for UcpHistoryEntry { state, started, node, path, error, .. } in &history.backups {
        let time =
            started.map_or_else(|| "unknown time".to_owned(), |time| time.strftime("%Y-%m-%d %H:%M UTC").to_string());
        writeln!(out, "{time:20}  {state:11}  {node}  {path}")?;
        if let Some(error) = error {
            writeln!(out, "  {error}")?;
        }
    }
    let conclusion = match history.verdict {
        Overall::Pass => "PASS UCP reports that its newest finished backup has succeeded; the file was not verified",
        Overall::Fail => "FAIL the newest finished backup of UCP has failed; fix the cause, and run a backup",
        _ if history.backups.is_empty() => "INCONCLUSIVE UCP knows no backups; run one",
        _ => "INCONCLUSIVE UCP does not say that its newest backup has succeeded; ask again later",
    };
    writeln!(out, "{conclusion}")
}
