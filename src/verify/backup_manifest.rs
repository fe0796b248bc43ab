//! The manifest that `pg_basebackup --format tar` writes beside its archives.

use veritar_core::code::{self, OnError, Severity};
use veritar_core::{Finding, Limits, to_u64};
use veritar_probe::{BackupPart, Evidence, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::compare::Comparison;
use crate::records::POSTGRES_MANIFEST;

/// How the names of archives end, compressed and encrypted or not. Others are checksums and signatures.
const ARCHIVE_SUFFIXES: [&str; 11] =
    [".tar", ".tgz", ".gz", ".zst", ".lz4", ".xz", ".bz2", ".gpg", ".pgp", ".asc", ".age"];

/// The manifest of a backup, for one of its archives.
pub struct BackupManifest {
    /// The file's name in reports, and its content. `None` if only the other parts of the backup are known.
    file: Option<(String, Vec<u8>)>,
    part: BackupPart,
    /// The parts of the backup that are beside the manifest.
    beside: Vec<BackupPart>,
}

impl BackupManifest {
    /// The manifest in the file `name`, with the content `json`. `beside` has the names of all files in the folder of `archive`.
    #[must_use]
    pub fn new(name: String, archive: &str, json: Vec<u8>, beside: &[String]) -> Option<Self> {
        let beside = parts(beside, "");
        let part = match BackupPart::from_file_name(archive)? {
            BackupPart::Base { .. } => BackupPart::Base { has_wal: !beside.contains(&BackupPart::Wal) },
            part => part,
        };
        Some(Self { file: Some((name, json)), part, beside })
    }

    /// Stands for the manifest of a backup without one, if `archive` is a part of it. `beside` lists the files in its folder.
    #[must_use]
    pub fn absent(archive: &str, beside: impl FnOnce() -> Option<Vec<String>>) -> Option<Self> {
        // All archives of a backup may have more in their names, such as `shop-base.tar.gz.gpg`.
        let named = ["base.t", "pg_wal.t"].iter().find_map(|name| archive.rfind(name));
        let start = archive.get(..named.or(BackupPart::from_file_name(archive).map(|_| 0))?)?;
        let part = BackupPart::from_file_name(archive.get(start.len()..)?)?;
        Some(Self { file: None, part, beside: parts(&beside()?, start) })
    }

    /// The parts of the backup that are beside the archive.
    pub(crate) fn beside(&self) -> &[BackupPart] {
        &self.beside
    }

    /// Whether a part of the backup is there.
    fn has(&self, part: &BackupPart) -> bool {
        self.beside.iter().chain([&self.part]).any(|known| known.stem() == part.stem())
    }

    pub(crate) fn into_name(self) -> Option<String> {
        self.file.map(|(name, _)| name)
    }

    /// Its path as a member, and what the probe `checksums` finds in it.
    pub(crate) fn read(&self, limits: &Limits) -> Option<(&'static [u8], ProbeResult)> {
        let (_, json) = self.file.as_ref()?;
        let settings = ProbeSettings::new();
        let size = to_u64(json.len());
        let input =
            ProbeInput { path: POSTGRES_MANIFEST.as_bytes(), size, settings: &settings, limits, restore_time: None };
        let mut result = ProbeResult::default();
        if let Some(kind) = find_probe("checksums") {
            let mut probe = (kind.start)(&input);
            probe.update(json);
            result = probe.finish();
        }
        let mut missing = Vec::new();
        for evidence in &mut result.evidence {
            if let Evidence::Checksums(list) = evidence {
                missing.extend(list.parts().into_iter().filter(|part| !self.has(part)));
                list.reduce_to(&self.part);
            }
        }
        for part in missing {
            let message = format!(
                "{}.tar is missing beside this archive, but {} lists its files",
                part.stem(),
                POSTGRES_MANIFEST
            );
            result.add_fault(&code::CHECKSUM_MISSING, None, message);
        }
        Some((POSTGRES_MANIFEST.as_bytes(), result))
    }
}

/// The parts of a backup among these files, whose names have `start` before the usual ones.
fn parts(names: &[String], start: &str) -> Vec<BackupPart> {
    let archives = names.iter().filter(|name| ARCHIVE_SUFFIXES.iter().any(|suffix| name.ends_with(suffix)));
    archives.filter_map(|name| BackupPart::from_file_name(name.strip_prefix(start)?)).collect()
}

/// The result of comparing the members with the manifest `name`, if a rule set did that.
pub(crate) fn comparison(name: String, is_compared: bool, findings: &[Finding]) -> Comparison {
    let is_about_members = |finding: &Finding| ["checksum", "postgres", "limit"].contains(&finding.code.area());
    let about_members = || findings.iter().filter(|finding| is_about_members(finding));
    let has_error =
        about_members().any(|finding| finding.severity == Severity::Error && finding.code.on_error == OnError::Fail);
    let is_undecided = about_members().any(|finding| finding.code.on_error == OnError::Inconclusive);
    let (agrees, meaning) = match (is_compared, has_error) {
        (false, _) => (None, "no rule set for PostgreSQL was selected"),
        (true, true) => (Some(false), "the members differ"),
        (true, false) if is_undecided => (None, "not all members were compared with checksums, so they may be damaged"),
        (true, false) => (Some(true), "the members have these checksums, which excludes bit rot but not tampering"),
    };
    Comparison { with: name, agrees, meaning, backup_time: None }
}
