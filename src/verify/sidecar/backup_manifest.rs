//! Reads the `backup_manifest` that `pg_basebackup --format tar` writes next to its archives.
//!
//! Such a backup has several *parts*, each in its own archive: `base.tar`, `pg_wal.tar`, and one for each tablespace.
//! The manifest lists the files of all parts with their checksums.
//!
//! A *probe* is a parser that checks one kind of member. It reports problems as *faults*, which become findings.

use std::io;

use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{Area, Finding, LayerFormat, Limits, SuffixRole, last_suffix_role, to_u64, without_suffixes};
use veritar_io::ArchivePath;
use veritar_probe::{BackupPart, Evidence, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use crate::compare::Comparison;
use crate::records::{POSTGRES_MANIFEST, has_sidecar_name, is_detached_signature};

/// The manifest of a PostgreSQL backup, as it applies to one of the archives of that backup.
pub struct BackupManifest {
    /// The name of the manifest in reports, and its content. It is `None` if the backup has no manifest.
    file: Option<(String, Vec<u8>)>,
    part: BackupPart,
    /// The parts of the backup that exist in the directory.
    present_parts: Vec<BackupPart>,
}

impl BackupManifest {
    /// Creates the manifest from the file `name` with the content `json`. `beside` lists all files in the directory of
    /// `archive`. Returns `None` if `archive` is not named like a part of a backup.
    #[must_use]
    pub fn new(name: String, archive: &str, json: Vec<u8>, beside: &[String]) -> Option<Self> {
        let present_parts = parts(beside, "");
        // If there is no `pg_wal.tar`, the write-ahead log is expected inside `base.tar`.
        let part = match BackupPart::from_file_name(archive)? {
            BackupPart::Base { .. } => BackupPart::Base { has_wal: !present_parts.contains(&BackupPart::Wal) },
            part => part,
        };
        Some(Self { file: Some((name, json)), part, present_parts })
    }

    /// Describes a backup that has no manifest. `beside` lists the files in the directory of `archive`. Returns `None`
    /// if `archive` is not named like a part of a backup.
    #[must_use]
    pub fn absent(archive: &str, beside: impl FnOnce() -> Option<Vec<String>>) -> Option<Self> {
        let prefix = name_prefix(archive);
        let part = BackupPart::from_file_name(archive.strip_prefix(prefix)?)?;
        Some(Self { file: None, part, present_parts: parts(&beside()?, prefix) })
    }

    /// Returns the parts of the backup that exist in the directory of the archive.
    pub(crate) fn present_parts(&self) -> &[BackupPart] {
        &self.present_parts
    }

    /// Whether the directory has an archive for `part`. This archive counts too.
    fn is_present(&self, part: &BackupPart) -> bool {
        self.present_parts.iter().chain([&self.part]).any(|known| known.stem() == part.stem())
    }

    pub(crate) fn into_name(self) -> Option<String> {
        self.file.map(|(name, _)| name)
    }

    /// Parses the manifest with the probe `checksums`, as if the manifest were a member of the archive.
    ///
    /// Returns the path for that member and the result of the probe. The result lists only the files of this part, and
    /// has a fault for each part that is missing.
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
                missing.extend(list.parts().into_iter().filter(|part| !self.is_present(part)));
                list.reduce_to(&self.part);
            }
        }
        for part in missing {
            let message = format!(
                "there is no {}.tar next to this archive, but {} lists its files",
                part.stem(),
                POSTGRES_MANIFEST
            );
            result.add_fault(&code::CHECKSUM_MISSING, None, message);
        }
        Some((POSTGRES_MANIFEST.as_bytes(), result))
    }
}

/// Returns the parts of a backup among the file `names` that begin with `prefix`.
fn parts(names: &[String], prefix: &str) -> Vec<BackupPart> {
    names.iter().filter_map(|name| part_with_name(name, prefix)).collect()
}

/// Returns the prefix that the names of all parts share, such as `shop-` for `shop-base.tar.gz`. It is usually empty.
fn name_prefix(archive: &str) -> &str {
    let usual_name_start = ["base.t", "pg_wal.t"].iter().find_map(|name| archive.rfind(name));
    archive.get(..usual_name_start.unwrap_or(0)).unwrap_or_default()
}

/// Returns the part that a file is named after. Returns `None` for a sidecar file of a part, such as
/// `base.tar.sha256`, even if that file was compressed or signed, as `base.tar.sha256.asc` is.
fn part_with_name(name: &str, prefix: &str) -> Option<BackupPart> {
    let name = name.strip_prefix(prefix)?;
    // A file in a format that veritar cannot read, such as `16384.tar.enc`, is no evidence that the part exists.
    let stem = without_suffixes(name, |role| matches!(role, SuffixRole::Layer(_) | SuffixRole::Tar(_)));
    let has_archive_suffix = stem != name;
    if has_archive_suffix && !has_sidecar_name(stem) { BackupPart::from_file_name(name) } else { None }
}

/// Lists the files in the directory of `archive`, without the detached signatures that are named like parts.
///
/// `16384.tar.asc` can be an encrypted tablespace, or just the signature of a `16384.tar` that was lost. Only the
/// content of the file can tell which it is.
pub(crate) fn sibling_names_without_signatures(archive: &ArchivePath) -> io::Result<Vec<String>> {
    let prefix = name_prefix(archive.file_name().unwrap_or_default());
    let is_signature_of_part = |name: &str| {
        let has_openpgp_suffix = last_suffix_role(name.as_bytes()) == Some(SuffixRole::Layer(LayerFormat::OpenPgp));
        let is_ambiguous = has_openpgp_suffix && part_with_name(name, prefix).is_some();
        is_ambiguous && archive.with_file_name(name).is_some_and(|file| is_detached_signature(&file))
    };
    let mut names = archive.sibling_names()?;
    names.retain(|name| !is_signature_of_part(name));
    Ok(names)
}

/// Says whether the rules compared the members of the archive with the manifest.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ManifestUse {
    /// None of the applied rule sets compares checksums.
    NoRuleSet,
    /// The rules skipped the comparison, because they make it only after the archive was read to its end.
    ArchiveIncomplete,
    /// The rules compare checksums, but did not use this manifest. For example, the archive holds a dump or the
    /// directory of a stopped server, or the manifest could not be parsed.
    Skipped,
    /// The comparison has reported that it used this manifest.
    Compared,
}

/// These findings state that the members differ from the manifest. That remains true if their severity is lowered.
const DIFFERENCES: [&Code; 3] = [&code::CHECKSUM_MISMATCH, &code::CHECKSUM_MISSING, &code::CHECKSUM_UNLISTED];

/// Summarises the comparison of the members with the manifest `name`. The archive agrees with the manifest only if the
/// comparison was made, covered all listed files and found no difference.
pub(crate) fn manifest_comparison(name: String, usage: ManifestUse, findings: &[Finding]) -> Comparison {
    let (agrees, meaning) = match usage {
        ManifestUse::NoRuleSet => (None, "no rule set for PostgreSQL was selected"),
        ManifestUse::ArchiveIncomplete => (None, "the archive was not read to its end"),
        ManifestUse::Skipped => (None, "the archive is not a base backup, or this manifest could not be used"),
        ManifestUse::Compared if findings.iter().any(shows_difference) => (Some(false), "the members differ"),
        ManifestUse::Compared if findings.iter().any(shows_partial_comparison) => {
            (None, "not all members were compared with checksums, so they may be damaged")
        }
        ManifestUse::Compared => {
            (Some(true), "the members match these checksums, which rules out bit rot but not tampering")
        }
    };
    Comparison { with: name, agrees, meaning, backup_time: None, given: None }
}

/// Whether a finding shows that the archive is not the backup that the manifest describes.
fn shows_difference(finding: &Finding) -> bool {
    let fails_archive = finding.severity == Severity::Error && finding.code.on_error == OnError::Fail;
    DIFFERENCES.contains(&finding.code) || (fails_archive && is_about_members(finding))
}

/// Whether a finding shows that some members may not have been compared.
fn shows_partial_comparison(finding: &Finding) -> bool {
    let is_inconclusive = finding.code.on_error == OnError::Inconclusive;
    finding.code == &code::CHECKSUM_LIST || (is_inconclusive && is_about_members(finding))
}

/// Whether a finding can come from the comparison of the members.
fn is_about_members(finding: &Finding) -> bool {
    Area::of(finding.code).is_about_listed_members()
}

#[cfg(test)]
mod tests {
    use veritar_core::Location;

    use super::*;

    fn agreement(usage: ManifestUse, code: &'static Code, severity: Severity) -> Option<bool> {
        let finding = Finding::new(code, Location::whole(), "").with_severity(severity);
        manifest_comparison(String::new(), usage, &[finding]).agrees
    }

    #[test]
    fn files_in_unreadable_formats_are_not_parts() {
        for name in ["1.tar.lzo", "1.tar.lzma", "1.tar.bz"] {
            assert_eq!(part_with_name(name, ""), None, "{name}");
        }
    }

    #[test]
    fn sidecar_files_are_not_parts() {
        for name in ["1.tar", "1.tgz", "1.tar.gz.gpg", "1.tar.asc", "1.tar.monday.gz", "1.tar.lz", "1.tar.Z"] {
            assert_eq!(part_with_name(name, ""), Some(BackupPart::Tablespace("1".to_owned())), "{name}");
        }
        for name in ["1.tar.sha256", "1.tar.sha256.asc", "1.tar.md5.gpg", "1.tar.manifest.json.gz", "1.tar.par2.gpg"] {
            assert_eq!(part_with_name(name, ""), None, "{name}");
        }
    }

    #[test]
    fn the_signature_of_a_lost_part_is_not_that_part() {
        // GnuPG wrote both files, with `--armor --detach-sign` and with `--armor --sign`.
        const SIGNATURE: &str = "\
-----BEGIN PGP SIGNATURE-----

iHUEABYIAB0WIQQEkHBZZ6SOf2Ug4KGYKoxZoKv2hAUCay+0VAAKCRCYKoxZoKv2
hEzDAQC8TqM8QFF00nx4fIhwJiZLX4nPB6dRucJCyXIaU7Jr/QEAnkpANyody4cU
ZxLkV9moPiO+jZAT5Cl4fdLY9MpI8gM=
=kSL8
-----END PGP SIGNATURE-----
";
        const SIGNED_MESSAGE: &str = "\
-----BEGIN PGP MESSAGE-----

owGbwMvMwCE2Q6sncsHqby2MpzmSGLL1t4RUcHWUsjCIcTDIiimysEwoiExf0lef
qvBgIUwlKxNIGQMXpwBMxOcwI8Mev8U2DoEll2oqajoK1NS84zvPsy8P3HnI6WSR
VPCm7L+MDPO8HMy1ZE+3i6QLPQm/ucJOeV/vBOEnmhW1l258OeXxiRkA
=Rgul
-----END PGP MESSAGE-----
";

        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("1.tar.asc"), SIGNATURE).unwrap();
        std::fs::write(directory.path().join("2.tar.asc"), SIGNED_MESSAGE).unwrap();
        let archive = ArchivePath::File(directory.path().join("base.tar"));
        assert_eq!(sibling_names_without_signatures(&archive).unwrap(), ["2.tar.asc"]);
    }

    #[test]
    fn a_comparison_that_was_skipped_does_not_agree() {
        assert_eq!(agreement(ManifestUse::ArchiveIncomplete, &code::TAR_TRUNCATED, Severity::Error), None);
        assert_eq!(manifest_comparison(String::new(), ManifestUse::NoRuleSet, &[]).agrees, None);
        assert_eq!(manifest_comparison(String::new(), ManifestUse::Compared, &[]).agrees, Some(true));
    }

    #[test]
    fn lowering_a_severity_does_not_make_the_manifest_agree() {
        for severity in [Severity::Info, Severity::Warning] {
            for code in [&code::CHECKSUM_MISMATCH, &code::CHECKSUM_MISSING, &code::CHECKSUM_UNLISTED] {
                assert_eq!(agreement(ManifestUse::Compared, code, severity), Some(false), "{}", code.id);
            }
            for code in [&code::CHECKSUM_LIST, &code::CHECKSUM_NOT_COMPARED] {
                assert_eq!(agreement(ManifestUse::Compared, code, severity), None, "{}", code.id);
            }
        }
        // The mode of a directory says nothing about the checksums of the files.
        assert_eq!(agreement(ManifestUse::Compared, &code::POSTGRES_MODE, Severity::Warning), Some(true));
    }
}
