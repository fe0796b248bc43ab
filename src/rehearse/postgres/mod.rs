//! Restores a PostgreSQL dump into a temporary server.
//!
//! ```text
//! dump ──► outline ──► plan ──► server ──► load ──► rows, databases ──┬─► conclusion
//!                                └──► log ──► classify, mask ─────────┘
//! ```
//! A dump is a program, so the server and each client run in a sandbox. A dump passes only with three pieces of
//! evidence. The client has read it to the end. The server's log is complete, and has no errors. And each
//! table has as many rows as the dump.
//!
//! An *obstacle* is an error that this machine causes, such as a missing extension. It says nothing about the dump, and
//! neither do the errors that follow it.

mod classify;
mod conclusion;
mod databases;
mod dump;
mod installation;
mod load;
mod log;
mod masking;
mod prerequisites;
mod rows;
mod server;

use std::sync::Arc;

use veritar_core::code;

use super::confinement::{Confinement, Input, Scratch, Watch};
use super::plan::{PostgresPlan, Purpose};
use super::script::{DEFAULT_DATABASE, warn_about_skipped_commands, warn_about_skipped_rows};
use super::{Failure, Rehearsal, RehearsalContext};
use classify::Classifier;
use conclusion::Evidence;
use dump::Converter;
use installation::Installation;
use server::{SUPERUSER, Server};

pub(super) use dump::{Dump, TABLE_OF_CONTENTS, is_part_of_dump};

/// Restores a dump. `member` is its path in the archive, unless it is the archive itself.
pub(super) fn rehearse(
    dump: &Dump<'_>,
    database: Option<&str>,
    member: Option<&str>,
    scratch: &Scratch,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let options = context.options;
    let versions = dump.versions(context)?;
    let installation = Installation::choose(&versions)?;
    if let Some(message) = installation.describe_difference(&versions) {
        rehearsal.add(&code::REHEARSE_OTHER_VERSION, message);
    }
    let confinement = Confinement::new(scratch, &installation.paths(), options, rehearsal)?;
    dump.provide(&confinement)?;

    let converter = Converter::Confined(&installation, &confinement);
    let outline = Arc::new(rehearsal.step("read the dump", || dump.outline(&converter, context))?);
    let plan = PostgresPlan::new(&outline, database, DEFAULT_DATABASE);
    rehearsal.check_overwritten(outline.overwritten_table.as_deref(), options);
    prerequisites::report(&plan, rehearsal);
    if plan.skipped_tables().next().is_some() {
        rehearsal.leave_out("the rows of foreign tables");
    }
    rehearsal.add_engine(&installation.name());

    let invents_roles = plan.missing_roles().any(|role| role != SUPERUSER.as_bytes());
    let classifier = Classifier::new(Arc::clone(&outline), &installation, &versions, invents_roles);
    let watch = Watch::restoring(options, rehearsal);
    let server =
        rehearsal.step("start the server", || Server::start(&installation, &confinement, &plan, classifier, &watch))?;
    let script = plan.script(Purpose::Rehearsal);
    let client = rehearsal.step("load the dump", || load::load(&script, dump, &server, context, &watch))?;

    let watch = Watch::checking(options);
    let counts = rehearsal.rehearsal_only_step("count the rows", || rows::count(&plan, &server, &watch))?;
    databases::report(&plan, member, &server, &watch, rehearsal)?;
    let log = server.stop(&watch)?;
    Evidence { outline: &outline, client, log, counts }.report(member, rehearsal)
}

/// Writes the script for a real restore.
pub(super) fn write_script(
    dump: &Dump<'_>,
    database: Option<&str>,
    context: &mut RehearsalContext<'_>,
    out: Input<'_>,
    warn: &dyn Fn(&str),
) -> Result<std::io::Result<()>, Failure> {
    let outline = dump.outline(&Converter::InPath, context)?;
    let plan = PostgresPlan::new(&outline, database, DEFAULT_DATABASE);
    let shown = |name: &[u8]| prerequisites::shown(name, outline.encoding.as_deref());
    let skipped = plan.skipped_tables().map(|name| format!("{}.{}", shown(&name.schema), shown(&name.table)));
    warn_about_skipped_rows(&skipped.collect::<Vec<_>>(), warn);
    warn_about_skipped_commands(&plan.skipped_commands().collect::<Vec<_>>(), warn);

    let script = plan.script(Purpose::Restore);
    let watch = Watch::checking(context.options);
    script.write(out, |editor| dump.write_sql(&Converter::InPath, context, &watch, editor))
}
