//! Plans the restore of a backup that belongs to no cluster: extract it, and then load the dumps in it.
//!
//! A server never gets bytes that have not been verified, because `veritar extract` delivers the files only after the
//! last checksum. Everything is restored under a new name, so no step replaces existing data.

use veritar_core::escaped_path_text;
use veritar_history::document::{ArchiveRecord, Database, DatabaseKind, is_generic_rule_set};
use veritar_history::{ItemKind, Loss};

use crate::databases::{self, DatabaseNames, Dump};
use crate::reading::UserOptions;
use crate::{Step, files};

/// A step names at most this many lost items.
const MAX_NAMED_LOSSES: usize = 10;

/// SQLite does not check that a log belongs to the database next to it. Only the user knows where the old database is,
/// so every step that leads to replacing one has this warning.
const OLD_SQLITE_LOGS: &str = "Before you put an SQLite file in its place, stop its program, and move the old database \
    aside together with its -wal, -shm and -journal files. SQLite would apply them to the restored file, and damage it. \
    If the restored file has such files of its own, keep them with it.";

/// The restore of one backup of a series.
pub struct SeriesRestore<'a> {
    /// A full backup, and any incremental backups after it.
    pub archives: &'a [&'a ArchiveRecord],
    /// The word that names the new directories and databases. It must not need quotes.
    pub label: &'a str,
    /// The options with which the archives were verified.
    pub options: &'a UserOptions,
}

impl SeriesRestore<'_> {
    /// Returns the directory that the first of the [steps](Self::steps) fills.
    pub fn directory(&self) -> String {
        format!("restored-{}", self.label)
    }

    /// Returns the steps that restore everything.
    pub fn steps(&self, names: &mut DatabaseNames) -> Vec<Step> {
        let Some((newest, earlier)) = self.archives.split_last() else { return Vec::new() };
        let directory = self.directory();
        let mut steps = vec![files::step(self.archives, &directory, self.options)];
        if files::is_inner_chain(self.archives) {
            steps.push(join_inner_chain(&directory));
            return steps;
        }

        let dumps = Dump::all_in(newest, earlier, self.label, &directory, self.options);
        steps.extend(databases::steps(&dumps, names));
        steps.extend(self.last_step(newest, &dumps));
        steps
    }

    /// Returns the steps that recover only the items that later backups have lost. The last step is an instruction,
    /// because only the user knows where the items belong, and what has been written there since.
    pub fn recovery_steps(&self, losses: &[&Loss]) -> Vec<Step> {
        let Some(newest) = self.archives.last() else { return Vec::new() };
        let directory = format!("recovered-{}", self.label);
        let mut subjects =
            losses.iter().take(MAX_NAMED_LOSSES).map(|loss| loss.subject()).collect::<Vec<_>>().join(" and ");
        if let further @ 1.. = losses.len().saturating_sub(MAX_NAMED_LOSSES) {
            subjects += &format!(" and {further} more (`lost_items` in the JSON report)");
        }
        let action = format!("Recover {subjects} from {}", escaped_path_text(&newest.source));
        let mut steps = vec![Step { action, ..files::step(self.archives, &directory, self.options) }];
        steps.extend(files::is_inner_chain(self.archives).then(|| join_inner_chain(&directory)));

        let has = |kind| losses.iter().any(|loss| loss.kind == kind && loss.object.is_none());
        let mut needs = Vec::new();
        if has(ItemKind::Database) || has(ItemKind::Table) {
            needs.push(
                "if the data is in a dump, load that on a spare server; an audit of the dump prints the steps"
                    .to_owned(),
            );
        }
        if has(ItemKind::Table) {
            needs.push("copy only the rows of the lost table from there".to_owned());
        }
        if losses.iter().any(|loss| loss.object.is_some()) {
            needs.push(
                "restore that backup on spare machines, and copy the lost objects or images from there".to_owned(),
            );
        }
        let place = if losses.len() == 1 { "its place" } else { "their places" };
        let action = format!("Put {subjects} from {directory} in {place}. Take nothing else, because it is outdated");
        steps.push(Step { action, warning: self.sqlite_warning(), needs, ..Step::default() });
        steps
    }

    /// An incremental backup lacks the databases that have not changed, so all archives count.
    fn sqlite_warning(&self) -> Option<&'static str> {
        let mut databases = self.archives.iter().flat_map(|archive| archive.all_databases());
        let is_sqlite = |database: Database| matches!(database.kind, DatabaseKind::Sqlite | DatabaseKind::SqliteSql);
        databases.any(is_sqlite).then_some(OLD_SQLITE_LOGS)
    }

    /// Returns the step that the user has to do by hand, if the earlier steps have not restored everything.
    fn last_step(&self, archive: &ArchiveRecord, dumps: &[Dump]) -> Option<Step> {
        let directory = self.directory();
        let mut needs = Vec::new();
        if archive.duplicity().is_none()
            && let Some(rules) = archive.rules.iter().find(|rules| !is_generic_rule_set(&rules.id))
        {
            needs.push(format!("this is a backup of a product ({}), so follow its manual if it has one", rules.title));
        }
        if dumps.iter().any(|dump| dump.database.is_at_limit(dumps.iter().map(|listed| &listed.database))) {
            needs.push(format!("the steps above cover only the first {} databases of a kind", Database::MAX_PER_KIND));
        }

        let is_only_a_dump =
            archive.packaging().is_single_file() || dumps.iter().any(|dump| dump.database.member.is_empty());
        let warning = self.sqlite_warning();
        let action = match (is_only_a_dump, dumps.is_empty()) {
            (true, false) if warning.is_some() => "Replace the old database with the restored file".to_owned(),
            (true, false) => return None,
            (true, true) => format!("Load the file in {directory} with the program that it belongs to"),
            (false, _) => {
                format!("Stop the programs that use the files, and move the files from {directory} to their place")
            }
        };
        Some(Step { action, warning, needs, ..Step::default() })
    }
}

fn join_inner_chain(directory: &str) -> Step {
    let action = format!(
        "Restore the full backup in {directory}/1 and the increments in the other directories, in the order of their \
         numbers, with `veritar extract` and its option `--increments`"
    );
    Step { action, ..Step::default() }
}
