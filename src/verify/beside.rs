//! What lies beside an archive and belongs to it: records of its digests, the manifest and other parts of a backup, the log of a database.

use std::io::{self, Read as _};
use std::sync::Arc;

use veritar_core::code::{self, Code};
use veritar_core::{Entry, EntryKind, Finding, Location};
use veritar_io::{ArchivePath, CHUNK_BYTES};
use veritar_probe::{Evidence, ProbeInput};
use veritar_rule::RuleEvaluator;

use crate::archive::Archive;
use crate::backup_manifest::BackupManifest;
use crate::content::ContentCheck;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::records;
use crate::verification::VerifyOptions;
use veritar_probe::finds_all_damage;

/// Maximum size of a `backup_manifest`. A database cluster with a million files has 200 MiB.
const MANIFEST_BYTES: u64 = 1 << 30;

/// What the warnings say about the changes of a database that are in another file, by the end of its name.
const LOGS: [(&str, &Code, &str); 2] = [
    (
        "-journal",
        &code::SQLITE_JOURNAL,
        "the database was copied during a transaction: restore it together with the file beside it that ends with -journal",
    ),
    (
        "-wal",
        &code::SQLITE_LOG,
        "the last changes are in the file beside the database that ends with -wal: restore both together",
    ),
];

impl Archive {
    /// Adds the records and the manifest that lie beside the archive.
    pub(crate) fn with_neighbours(self, options: &ReadOptions) -> Result<Self, Error> {
        let Some(path) = &self.place else { return Ok(self) };
        let found = records::sidecar_records(path, &options.trust.certificates, &self.lists);
        let input_error = |error| Error::Input { archive: path.name(), error };
        let manifest = if self.manifest.is_some() { None } else { manifest(path).map_err(input_error)? };
        let archive = self.compared_with(found);
        Ok(if manifest.is_some() { archive.with_manifest(manifest) } else { archive })
    }
}

/// The `backup_manifest` beside an archive by `pg_basebackup --format tar`.
fn manifest(archive: &ArchivePath) -> io::Result<Option<BackupManifest>> {
    let path = records::manifest_path(archive);
    let json = path.as_ref().map(|path| path.read_if_there(MANIFEST_BYTES)).transpose()?.flatten();
    let name = archive.file_name().unwrap_or_default();
    match path.zip(json) {
        Some((path, (_, json))) => Ok(BackupManifest::new(path.name(), name, json, &archive.names_in_folder()?)),
        // Who may not list the folder can still verify the archive.
        None => Ok(BackupManifest::absent(name, || archive.names_in_folder().ok())),
    }
}

/// Passes the files beside `archive` that belong to it to the rules, as if they were members. Returns what is to be said about them, and whether
/// there is a log of which nothing was checked.
pub(crate) fn add_members(
    evaluator: &mut RuleEvaluator,
    by_content: &mut ContentCheck<'_>,
    archive: &ArchivePath,
    options: &VerifyOptions,
) -> io::Result<(Vec<Finding>, bool)> {
    let wanted = evaluator.beside();
    let (mut findings, mut has_unread_log) = (Vec::new(), false);
    let (own, member) = (archive.file_name().unwrap_or_default(), evaluator.only_member().map(<[u8]>::to_vec));
    // `DATABASE-wal` belongs to `DATABASE`, which is read as a member with another name.
    let file_name = |path: &[u8]| match member.as_ref().and_then(|member| path.strip_prefix(member.as_slice())) {
        Some(suffix) => format!("{own}{}", String::from_utf8_lossy(suffix)),
        None => String::from_utf8_lossy(path).into_owned(),
    };
    let files: Vec<(String, Vec<u8>)> = match wanted.names() {
        Some(paths) => paths.into_iter().map(|path| (file_name(path), path.to_vec())).collect(),
        None => {
            let names = archive.names_in_folder().unwrap_or_default().into_iter();
            names
                .filter(|name| wanted.contains(name.as_bytes()))
                .map(|name| (name.clone(), name.into_bytes()))
                .collect()
        }
    };
    for (name, path) in files {
        let file = archive.with_file_name(&name).filter(ArchivePath::exists);
        let Some(file) = file.filter(ArchivePath::can_be_read_again) else { continue };
        let size = file.bytes().unwrap_or_default();
        let mut content = file.reader()?;
        evaluator.entry_beside(&Entry { size, stored_size: size, ..Entry::new(&path, EntryKind::File) });
        let requests = evaluator.take_probe_requests();
        let limits = &options.read.limits;
        let start = |settings| ProbeInput { path: &path, size, settings, limits, restore_time: None };
        let mut probes: Vec<_> =
            requests.iter().map(|request| (request.spec().kind.start)(&start(&request.spec().settings))).collect();
        let is_probed = requests.iter().any(|request| finds_all_damage(request.spec().kind));
        if !is_probed && options.judged_content.matches(&path) {
            by_content.begin(&path, size);
        }
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let read = content.read(&mut buffer)?;
            let Some(bytes) = buffer.get(..read).filter(|bytes| !bytes.is_empty()) else { break };
            probes.iter_mut().for_each(|probe| probe.update(bytes));
            by_content.data(bytes);
        }
        if let Some(content) = by_content.end(true).and_then(|result| result.content) {
            evaluator.add_by_content(&path, 0, content);
        }
        for (request, probe) in requests.iter().zip(probes) {
            let result = Arc::new(probe.finish());
            let has_changes = result.evidence.iter().any(|evidence| matches!(evidence, Evidence::DatabasePart(_)));
            has_unread_log |= !has_changes && size > 0 && name.ends_with("-wal");
            let log = LOGS.iter().find(|(suffix, ..)| has_changes && name.ends_with(suffix));
            findings.extend(log.map(|(_, code, message)| Finding::new(code, Location::whole(), *message)));
            evaluator.add_probe_result(request, &path, 0, &result);
        }
    }
    Ok((findings, has_unread_log))
}
