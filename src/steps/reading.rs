//! Finds the options that veritar needs to read a backup again as the audit has read it.

use veritar_core::code::{self, Code};
use veritar_core::{Opening, PrintedCommand, Protection};
use veritar_history::document::{ArchiveRecord, Overall};
use veritar_io::ObjectUrl;

use crate::rescue::flaws;

/// The user's options that the steps repeat.
#[derive(Debug, Clone, Default)]
pub struct UserOptions {
    /// The options that have opened the archives. Without secrets, veritar asks for the passphrase.
    pub opening: Opening,
    /// The quoted path of the passphrase file, for programs that take only one. It is `None` if there are several.
    pub only_passphrase_file: Option<String>,
    /// The codes that the user has set to less than an error.
    pub lowered: Vec<&'static Code>,
    /// The quoted options that choose rules and the content to check.
    pub rules: Vec<String>,
}

/// The options with which one command reads its input.
#[derive(Debug, Clone, Default)]
pub struct Reading {
    /// The codes that are only warnings.
    pub accepted: Vec<&'static Code>,
    opening: Opening,
}

impl Reading {
    /// Returns the options for `archives`, or for a file in them, apart from the secrets.
    pub(crate) fn of(archives: &[&ArchiveRecord], options: &UserOptions) -> Self {
        let findings = || archives.iter().flat_map(|archive| &archive.findings);
        let occurs = |code: &&Code| findings().any(|finding| finding.code == code.id);
        let mut reading = Self { opening: options.opening.without_secrets(), ..Self::default() };
        let flaws = archives.iter().copied().filter_map(flaws).flatten();
        for code in options.lowered.iter().copied().filter(occurs).chain(flaws) {
            reading.accept(code);
        }
        reading
    }

    /// Like [`Self::of`], for input that may be encrypted.
    pub(crate) fn decrypting(archives: &[&ArchiveRecord], options: &UserOptions) -> Self {
        let allows_unauthenticated = archives.iter().copied().any(is_unauthenticated);
        // The needs of a step say which secret to supply.
        let opening = Opening { allows_unauthenticated, unrepeatable_secret: None, ..options.opening.clone() };
        Self { opening, ..Self::of(archives, options) }
    }

    /// Adds the options to `command`.
    pub(crate) fn add_to(&self, command: PrintedCommand) -> PrintedCommand {
        let severities = self.accepted.iter().map(|code| format!("{}=warning", code.id));
        command.opening(&self.opening).options("--severity", severities)
    }

    pub(crate) fn accept(&mut self, code: &'static Code) {
        if !self.accepted.contains(&code) {
            self.accepted.push(code);
        }
    }
}

/// Returns whether the archive is encrypted with a passphrase.
pub fn needs_passphrase(archive: &ArchiveRecord) -> bool {
    let packaging = archive.packaging();
    packaging.has_zip_password || packaging.layers.iter().any(|layer| layer.protection.accepts_passphrase())
}

/// Returns whether a layer is encrypted only to public keys, so that no passphrase opens it.
pub fn needs_secret_key(archive: &ArchiveRecord) -> bool {
    archive.packaging().layers.iter().any(|layer| layer.protection == Protection::Key)
}

/// Returns whether veritar reads the archive only with `--allow-unauthenticated`. Such an archive is part of a restore
/// only if the user has given that option to the audit.
pub fn is_unauthenticated(archive: &ArchiveRecord) -> bool {
    archive.findings.iter().any(|finding| finding.code == code::OPENPGP_NO_INTEGRITY.id)
}

/// Returns the codes that would stop an extraction, although the audit has accepted the archive with them. The rules of
/// a product or the user's settings can be more lenient than `veritar extract`.
pub fn accepted_findings(archive: &ArchiveRecord) -> impl Iterator<Item = &'static Code> {
    let has = |code: &&Code| archive.findings.iter().any(|finding| finding.code == code.id);
    let irregular_end = [&code::RULE_TAR_POLICY, &code::TAR_END_MISSING, &code::TAR_TRAILING, &code::CPIO_TRAILING];
    let archive_form = irregular_end.iter().any(has).then_some(&code::RULE_TAR_POLICY);
    let lowered = [&code::SALVAGE_UNPROVED, &code::CHECKSUM_MISMATCH].into_iter().filter(has);
    let is_accepted = archive.verdict == Overall::Pass || flaws(archive).is_some();
    is_accepted.then(|| archive_form.into_iter().chain(lowered)).into_iter().flatten()
}

/// Returns whether the archive is in an object store or on a web server.
pub fn is_remote(archive: &ArchiveRecord) -> bool {
    ObjectUrl::parse(&archive.source).is_some()
}

/// Returns whether `url` is that of a web server.
pub fn is_web(url: &str) -> bool {
    url.starts_with("http")
}
