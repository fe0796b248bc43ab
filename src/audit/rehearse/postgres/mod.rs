//! Restores a PostgreSQL dump into a temporary server.
//!
//! ```text
//! dump ──► outline ──► installation ──► server ──► prerequisites ──► load ──► rows
//!                                         └──► log ──► classify, mask ──┴───────┴──► conclusion
//! ```
//! A dump is a program, so the server and each client run in a sandbox. A dump passes only with three pieces of
//! evidence. The client has read it to the end. The server's log is complete, and has only harmless errors. And each
//! table has as many rows as the dump.
//!
//! An *obstacle* is an error that this machine causes, such as a missing extension. It says nothing about the dump, and
//! neither do the errors that follow it.

mod classify;
mod conclusion;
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

use super::confinement::{Confinement, Scratch, Watch};
use super::{Failure, Rehearsal, RehearsalContext};
use classify::Classifier;
use conclusion::Evidence;
use installation::Installation;
use load::Target;
use prerequisites::Prerequisites;
use server::Server;

pub(super) use dump::{Dump, TABLE_OF_CONTENTS, is_part_of_dump};

/// Restores a dump. `member` is its path in the archive, unless it is the archive itself.
pub(super) fn rehearse(
    dump: &Dump<'_>,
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
    let confinement = Confinement::new(scratch, &installation.paths())?;
    dump.provide(&confinement)?;

    let outline =
        rehearsal.rehearsal_only_step("read the dump", || dump.outline(&installation, &confinement, context))?;
    let outline = Arc::new(outline);
    let prerequisites = Prerequisites::of(&outline);
    prerequisites.report(rehearsal);
    rehearsal.add_engine(&installation.name());

    let classifier = Classifier::new(Arc::clone(&outline), &installation, &versions, &prerequisites.superuser);
    let watch = Watch::restoring(options, rehearsal);
    let (server, target) = rehearsal.step("start the server", || {
        let server = Server::start(&installation, &confinement, &prerequisites, classifier, &watch)?;
        prerequisites.create(&server, &watch)?;
        let target = Target::choose(dump, &outline, &server, &watch)?;
        Ok::<_, Failure>((server, target))
    })?;
    let client = rehearsal.step("load the dump", || load::load(dump, target, &server, context, &watch))?;

    let watch = Watch::checking(options);
    let counts = rehearsal.rehearsal_only_step("count the rows", || rows::count(&outline, target, &server, &watch))?;
    let log = server.stop(&watch)?;
    Evidence { outline: &outline, target, client, log, counts }.report(member, rehearsal)
}
