//! Restores a MySQL or MariaDB dump into a temporary server.
//!
//! ```text
//! dump ──► header, outline ──► plan ──► server ──► load ──► messages ──► checks
//! ```
//! A dump passes only if the client has read it to its end without an error, no value was changed, each table has as
//! many rows as the dump, and each view can be queried.

mod checks;
mod header;
mod installation;
mod messages;
mod server;

use veritar_archive::SqlEngine;
use veritar_core::{code, escaped_short};

use crate::confinement::{Confinement, Input, Lines, Scratch, Watch};
use crate::counts::{report_differences, report_figures};
use crate::plan::{MysqlPlan, Purpose, account_name, filled};
use crate::script::{DEFAULT_DATABASE, warn_about_skipped_commands, warn_about_skipped_rows};
use crate::source::Source;
use crate::{Failure, Rehearsal, RehearsalContext, listed};
use header::Header;
use installation::Installation;
use messages::{ClientOutput, END_QUERY, FirstError};
use server::{CREATE_OBSERVER, Server};

/// Restores a dump. `member` is its path in the archive, unless it is the archive itself.
pub(crate) fn rehearse(
    source: &Source<'_>,
    database: Option<&str>,
    member: Option<&str>,
    scratch: &Scratch,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let (options, header) = (context.options, Header::read(&source.head(context)?));
    let installation = Installation::choose(header.version)?;
    let is_original_version = header.version.is_some_and(|original| original.series() == installation.version.series());
    if let Some(original) = header.version
        && !is_original_version
    {
        rehearsal.add(
            &code::REHEARSE_OTHER_VERSION,
            format!("the dump is from {original}, but the server is {}", installation.version),
        );
    }
    let confinement = Confinement::new(scratch, &installation.paths(), options, rehearsal)?;

    let outline = rehearsal.step("read the dump", || source.client_outline(SqlEngine::Mysql, context))?;
    let plan = MysqlPlan::new(&outline, header.database.as_deref(), wanted_name(database, header.database.as_deref()));
    rehearsal.check_overwritten(outline.overwritten_table.as_deref(), options);
    let settings: Vec<String> = plan.settings().into_iter().map(|setting| setting.assignment).collect();
    rehearsal.add_prerequisites("setting", settings.clone());
    rehearsal.add_prerequisites("tablespace", outline.tablespaces.iter().map(|name| escaped_short(name)).collect());
    let definers = outline.definers.iter().map(account_name);
    rehearsal.add_prerequisites("definer", definers.filter(|account| account != "root@localhost").collect());
    if plan.skipped_tables().next().is_some() {
        rehearsal.leave_out("the rows of tables that are stored elsewhere");
    }
    rehearsal.add_engine(&installation.version.to_string());

    let watch = Watch::restoring(options, rehearsal);
    let server =
        rehearsal.step("start the server", || Server::create(&installation, &confinement, &settings, &watch))?;
    outline.tablespaces.iter().try_for_each(|name| server.create_tablespace(name, &watch))?;
    let script = plan.script(Purpose::Rehearsal);
    let (mut output, mut errors) = (Lines::new(ClientOutput::new(&outline)), Lines::<FirstError>::default());
    let feed = |input: Input<'_>| {
        let written = script.write(input, |editor| source.stream_text(context, &watch, editor))?;
        let ending = filled(&[END_QUERY, CREATE_OBSERVER].concat(), &[outline.delimiter.as_slice(); 5]);
        // If the client has stopped reading, the answer is missing.
        let _ = written.and_then(|()| input.write_all(&ending));
        Ok(())
    };
    let client = server.loading_client();
    let exit_code =
        rehearsal.step("load the dump", || confinement.run(client, &watch, feed, &mut output, &mut errors))?;
    if let Some(error) = errors.finish().0 {
        return Err(error.explain(&script, &plan, is_original_version));
    }

    let earlier_errors = rehearsal.error_count();
    output.finish().report(exit_code, rehearsal)?;
    let watch = Watch::checking(options);
    let counts = rehearsal.rehearsal_only_step("count the rows", || checks::count_rows(&plan, &server, &watch))?;
    report_differences(&counts, rehearsal);
    checks::query_views(&plan, &server, &watch, is_original_version, rehearsal)?;
    checks::find_orphans(&server, &watch, rehearsal)?;
    checks::describe_databases(&plan, member, &server, &watch, rehearsal)?;
    if !counts.is_empty() {
        rehearsal.count("MySQL dump", 1, (rehearsal.error_count() == earlier_errors).into());
    }
    report_figures(counts, member, rehearsal);
    Ok(())
}

fn wanted_name<'n>(given: Option<&'n str>, original: Option<&'n [u8]>) -> &'n [u8] {
    given.map(str::as_bytes).or(original).unwrap_or(DEFAULT_DATABASE.as_bytes())
}

/// Writes the script for a real restore.
pub(crate) fn write_script(
    source: &Source<'_>,
    database: Option<&str>,
    context: &mut RehearsalContext<'_>,
    out: Input<'_>,
    warn: &dyn Fn(&str),
) -> Result<std::io::Result<()>, Failure> {
    let (outline, original) =
        (source.client_outline(SqlEngine::Mysql, context)?, Header::read(&source.head(context)?).database);
    let wanted = wanted_name(database, original.as_deref());
    let watch = Watch::checking(context.options);
    let plan = MysqlPlan::new(&outline, original.as_deref(), wanted);
    if database.is_some() && !plan.databases().contains(wanted) {
        let names: Vec<String> = plan.databases().into_iter().map(escaped_short).collect();
        warn(&format!("--database does not apply, because the dump refers to {} by name", names.join(", ")));
    }
    let outside: Vec<String> = plan.outside_databases().into_iter().map(escaped_short).collect();
    if !outside.is_empty() {
        warn(&format!(
            "definitions in the dump name {}, and will keep using that instead of the restored database",
            listed(&outside)
        ));
    }
    if plan.has_unknown_targets() {
        let alternative = if original.is_some() { ", or leave out --database" } else { "" };
        warn(&format!(
            "a routine builds statements that could change any database; use a server without data{alternative}"
        ));
    }
    warn_about_skipped_rows(&plan.skipped_tables().map(escaped_short).collect::<Vec<_>>(), warn);
    let commands =
        outline.shell_commands.iter().map(|position| format!("`\\!` or `system` at byte {}", position.start));
    warn_about_skipped_commands(&commands.collect::<Vec<_>>(), warn);
    if !outline.events.is_empty() {
        warn(
            "events are created disabled, because they could delete restored rows; see `SHOW EVENTS`, \
                 and start each with `ALTER EVENT … ENABLE`",
        );
    }
    plan.script(Purpose::Restore).write(out, |editor| source.stream_text(context, &watch, editor))
}
