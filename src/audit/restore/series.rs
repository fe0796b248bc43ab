//! Plans the restore of a backup that belongs to no cluster: extract it, and then load the dumps in it.
//!
//! A server never gets bytes that have not been verified, because `veritar extract` delivers the files only after the
//! last checksum. Everything is restored under a new name, so no step replaces existing data.

use std::path::Path;

use veritar_core::{SuffixRole, base_name_str, code, counted, escaped, human_bytes, last_suffix_role, shell_quoted};
use veritar_history::Loss;
use veritar_history::document::{ArchiveRecord, Database, DatabaseKind, is_generic_rule_set};

use super::databases::{self, DatabaseNames, Dump};
use super::download::{is_web, without_leading_dash};
use super::{PlannedRestoreStep, archive};

/// SQLite does not check that a log belongs to the database next to it. Only the user knows where the old database is,
/// so every step that leads to replacing one has this warning.
const OLD_SQLITE_LOGS: &str = "Before you put an SQLite file in its place, stop its program, and move the old database \
    aside together with its -wal, -shm and -journal files. SQLite would apply them to the restored file, and damage it. \
    If the restored file has such files of its own, keep them with it.";

const NO_DELETIONS: &str = "These increments do not record deletions, so files that were deleted or renamed since the \
    full backup come back.";

/// Returns the steps that restore `archives`, which are a full backup and any incremental backups after it.
///
/// `label` names the new directory and databases. `secret_options` are the options that decrypt the archives.
pub(crate) fn series_steps(
    archives: &[&ArchiveRecord],
    label: &str,
    secret_options: &str,
    names: &mut DatabaseNames,
) -> Vec<PlannedRestoreStep> {
    let Some(newest) = archives.last() else { return Vec::new() };
    let plan = Plan { archives, label, directory: format!("restored-{label}"), secret_options };
    let has_inner_increment = |archive: &&ArchiveRecord| {
        let chain = archive.receipt.as_ref().and_then(|receipt| receipt.chain.as_ref());
        chain.is_some_and(|chain| chain.inner_increment.is_some())
    };
    if archives.iter().any(has_inner_increment) {
        return plan.extract_inner_chain();
    }

    let mut steps = vec![match archives {
        [only] if only.packaging().is_directory() => plan.copy(only),
        [only] => plan.extract(only),
        _ => plan.extract_chain(archives[0], &archives[1..]),
    }];
    let dumps = plan.dumps(newest);
    steps.extend(databases::steps(&dumps, names));
    steps.extend(plan.last_step(newest, &dumps));
    steps
}

/// Returns the step that extracts the last `archive` with items that the restored backup lacks.
pub(crate) fn recovery_step(
    archive: &ArchiveRecord,
    losses: &[&Loss],
    label: &str,
    secret_options: &str,
) -> PlannedRestoreStep {
    let subjects: Vec<String> = losses.iter().map(|loss| loss.subject()).collect();
    let (source, directory) = (quoted_source(archive), format!("recovered-{label}"));
    let command = format!("veritar extract {source} --to {directory} {}", secret_options.trim());
    PlannedRestoreStep {
        action: format!("Recover {} from {}", subjects.join(" and "), escaped(archive.source.as_bytes())),
        warning: has_sqlite(archive).then_some(OLD_SQLITE_LOGS),
        commands: [command.trim_end().to_owned()].into_iter().chain(copy_sqlite_logs(archive, &directory)).collect(),
        check: Some(format!("{directory} has the data; an incremental archive also needs the archives before it")),
        ..PlannedRestoreStep::default()
    }
}

/// Whether restoring the archive yields an SQLite file.
fn has_sqlite(archive: &ArchiveRecord) -> bool {
    let is_sqlite = |database: &Database| matches!(database.kind, DatabaseKind::Sqlite | DatabaseKind::SqliteSql);
    archive.all_databases().iter().any(is_sqlite)
}

/// The newest changes of an SQLite database can be in a file next to it, which `veritar extract` does not read. Returns
/// the command that copies such files into `directory`, if the archive is a single database that has any.
fn copy_sqlite_logs(archive: &ArchiveRecord, directory: &str) -> Option<String> {
    let has_log = archive.findings.iter().any(|finding| finding.code == code::SQLITE_LOG.id);
    let source = quoted_source(archive);
    let copy = format!("if test -e {source}\"$log\"; then cp {source}\"$log\" {directory}/; fi");
    (has_log && archive.packaging().is_single_file()).then(|| format!("for log in -wal -journal; do {copy}; done"))
}

fn quoted_source(archive: &ArchiveRecord) -> String {
    shell_quoted(&without_leading_dash(&archive.source))
}

struct Plan<'a> {
    archives: &'a [&'a ArchiveRecord],
    label: &'a str,
    /// The new directory that receives the files. Its name needs no quotes.
    directory: String,
    secret_options: &'a str,
}

impl Plan<'_> {
    /// Returns the options that open an archive, each after a space.
    fn options(&self, archive: &ArchiveRecord) -> String {
        let mut options = String::new();
        if archive.packaging().is_encrypted() && !self.secret_options.is_empty() {
            options = format!(" {}", self.secret_options);
        }
        if archive::is_unauthenticated(archive) {
            options += " --allow-unauthenticated";
        }
        options
    }

    fn needs(&self) -> Vec<String> {
        let archives = || self.archives.iter().copied();
        let bytes = archives().map(|archive| archive.inventory.map_or(archive.bytes, |members| members.content_bytes));
        let mut needs = vec![format!("{} of free space", human_bytes(bytes.fold(0, u64::saturating_add)))];
        if self.secret_options.is_empty() && archives().any(archive::needs_passphrase) {
            needs.push("the passphrase; veritar asks for it, unless you add `--passphrase-file FILE`".to_owned());
        }
        if self.secret_options.is_empty() && archives().any(archive::needs_secret_key) {
            needs.push("the secret key; add `--secret-key FILE`".to_owned());
        }
        if archives().any(|archive| is_web(&archive.source)) {
            needs.push("the complete URL, because passwords and signatures are not shown here".to_owned());
        }
        needs
    }

    fn extract(&self, archive: &ArchiveRecord) -> PlannedRestoreStep {
        let (source, directory) = (quoted_source(archive), &self.directory);
        let mut command = format!("veritar extract {source} --to {directory}{}", self.options(archive));
        for accepted in archive::accepted_findings(archive) {
            command += &format!(" --severity {}=warning", accepted.id);
        }

        let commands = [command].into_iter().chain(copy_sqlite_logs(archive, directory)).collect();
        let is_single_file = archive.packaging().is_single_file();
        PlannedRestoreStep {
            action: format!("Extract the {} into a new directory", if is_single_file { "backup" } else { "files" }),
            needs: self.needs(),
            commands,
            ..PlannedRestoreStep::default()
        }
    }

    /// Copies a backup that is a directory, because a program that uses it may change it.
    fn copy(&self, archive: &ArchiveRecord) -> PlannedRestoreStep {
        let (source, directory) = (quoted_source(archive), &self.directory);
        let action = "Copy the backup into a new directory, and verify the copy".to_owned();
        let verify = format!("veritar verify {directory}");
        if super::download::is_remote(archive) {
            let mut needs = self.needs();
            needs.push(format!("a copy of all objects below {source} in the directory {directory}"));
            return PlannedRestoreStep { action, needs, commands: vec![verify], ..PlannedRestoreStep::default() };
        }
        let commands = vec![format!("mkdir {directory}"), format!("cp -a {source}/. {directory}"), verify];
        PlannedRestoreStep { action, needs: self.needs(), commands, ..PlannedRestoreStep::default() }
    }

    fn extract_chain(&self, full: &ArchiveRecord, increments: &[&ArchiveRecord]) -> PlannedRestoreStep {
        let sources: Vec<String> = increments.iter().map(|archive| quoted_source(archive)).collect();
        let options =
            self.archives.iter().map(|archive| self.options(archive)).max_by_key(String::len).unwrap_or_default();
        let (source, sources, directory) = (quoted_source(full), sources.join(" "), &self.directory);
        let mut command = format!("veritar extract {source} --increments {sources} --to {directory}{options}");
        // In a full backup, the files that tar lists as unchanged have been excluded.
        if full.facts.as_ref().and_then(|facts| facts.listing.as_ref()).is_some_and(|listing| listing.unchanged > 0) {
            command += &format!(" --severity {}=warning", code::EXTRACT_CHAIN_GAP.id);
        }
        let increments = counted(increments.len(), "incremental backup");
        PlannedRestoreStep {
            action: format!("Extract the full backup and {increments} into a new directory"),
            warning: full.facts().listing.is_none().then_some(NO_DELETIONS),
            needs: self.needs(),
            commands: vec![command],
            ..PlannedRestoreStep::default()
        }
    }

    /// Extracts archives that each hold one link of a chain. The links may share a name, so each gets a directory.
    fn extract_inner_chain(&self) -> Vec<PlannedRestoreStep> {
        let directory = &self.directory;
        let extract = |(archive, number): (&&ArchiveRecord, usize)| {
            format!("veritar extract {} --to {directory}/{number}{}", quoted_source(archive), self.options(archive))
        };
        let unpack = PlannedRestoreStep {
            action: "Extract each backup into a numbered directory".to_owned(),
            needs: self.needs(),
            commands: [format!("mkdir {directory}")]
                .into_iter()
                .chain(self.archives.iter().zip(1..).map(extract))
                .collect(),
            ..PlannedRestoreStep::default()
        };
        let action = format!(
            "Restore the full backup in {directory}/1 and the increments in the other directories, in the order of their \
             numbers, with `veritar extract FULL --increments INCREMENT… --to DIRECTORY`"
        );
        vec![unpack, PlannedRestoreStep { action, ..PlannedRestoreStep::default() }]
    }

    /// Returns the dumps and databases that the new directory has after the first step.
    fn dumps(&self, archive: &ArchiveRecord) -> Vec<Dump> {
        let mut found = archive.all_databases();
        if archive.packaging().is_single_file() {
            found.iter_mut().for_each(|database| database.member = Database::extracted_name(archive.file_name()));
        }
        // The script in a dump of the directory format is only for people to read.
        let directories = found.iter().filter(|database| database.kind == DatabaseKind::PostgresDirectory);
        let scripts: Vec<_> = directories.map(|dump| Path::new(&dump.member).join("restore.sql")).collect();
        found.retain(|database| scripts.iter().all(|script| script != Path::new(&database.member)));
        // `pg_dumpall` creates the roles that other dumps need, so it comes first.
        found.sort_by_key(|database| database.kind);
        let is_whole_archive = |database: &Database| archive.packaging().is_single_file() || database.member.is_empty();
        let dump = |(database, number): (Database, usize)| {
            let stem =
                if is_whole_archive(&database) { self.label } else { base_name_str(&database.member) }.to_owned();
            self.locate(database, &stem, number)
        };
        found.into_iter().zip(1..).map(dump).collect()
    }

    /// Returns where a dump is after the extraction, and the command that unpacks it if it is compressed once more.
    fn locate(&self, database: Database, stem: &str, number: usize) -> Dump {
        let member_path = format!("{}/{}", self.directory, database.member).trim_end_matches('/').to_owned();
        let own_directory = format!("{}-dump{number}", self.directory);
        let stem = stem.split('.').next().unwrap_or_default().to_owned();
        if !database.is_packed {
            return Dump { path: shell_quoted(&member_path), unpack: None, spare_path: own_directory, stem, database };
        }

        let mut unpack = format!("veritar extract {} --to {own_directory}", shell_quoted(&member_path));
        let is_encrypted = last_suffix_role(database.member.as_bytes()).is_some_and(SuffixRole::is_encryption);
        if is_encrypted && !self.secret_options.is_empty() {
            unpack = format!("{unpack} {}", self.secret_options);
        }
        let path = match database.kind {
            DatabaseKind::PostgresDirectory => own_directory.clone(),
            _ => shell_quoted(&format!("{own_directory}/{}", Database::extracted_name(&database.member))),
        };
        Dump { path, unpack: Some(unpack), spare_path: own_directory, stem, database }
    }

    /// Returns the step that the user has to do by hand, if the earlier steps have not restored everything.
    fn last_step(&self, archive: &ArchiveRecord, dumps: &[Dump]) -> Option<PlannedRestoreStep> {
        let directory = &self.directory;
        let mut needs = Vec::new();
        if let Some(rules) = archive.rules.iter().find(|rules| !is_generic_rule_set(&rules.id)) {
            needs.push(format!("this is a backup of a product ({}), so follow its manual if it has one", rules.title));
        }
        if dumps.iter().any(|dump| dump.database.is_at_limit(dumps.iter().map(|listed| &listed.database))) {
            needs.push(format!("the steps above cover only the first {} databases of a kind", Database::MAX_PER_KIND));
        }

        let is_only_a_dump =
            archive.packaging().is_single_file() || dumps.iter().any(|dump| dump.database.member.is_empty());
        // An incremental backup lacks the databases that have not changed.
        let warning = self.archives.iter().copied().any(has_sqlite).then_some(OLD_SQLITE_LOGS);
        let action = match (is_only_a_dump, dumps.is_empty()) {
            (true, false) if warning.is_some() => "Replace the old database with the restored file".to_owned(),
            (true, false) => return None,
            (true, true) => format!("Load the file in {directory} with the program that it belongs to"),
            (false, _) => {
                format!("Stop the programs that use the files, and move the files from {directory} to their place")
            }
        };
        Some(PlannedRestoreStep { action, warning, needs, ..PlannedRestoreStep::default() })
    }
}
