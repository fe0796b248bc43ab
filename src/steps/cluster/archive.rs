//! Builds the shell commands that extract an archive, or pass its decoded tar to a product.
//!
//! A *layer* is one level of compression or encryption around the tar. Docker's *data root* is the directory in which
//! it keeps its state, usually `/var/lib/docker`.

use std::fmt;

use veritar_core::known::product;
use veritar_core::{LayerFormat, OpensslOptions, PrintedCommand, Protection, shell_quoted};
use veritar_history::PackagingLayer;
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Layer};

use super::download;
use crate::{accepted_findings, is_unauthenticated, needs_passphrase, needs_secret_key};

/// Returns whether the secret key of the archive is an identity of age.
pub(super) fn needs_age_identity(archive: &ArchiveRecord) -> bool {
    archive.packaging().layers.iter().any(|layer| layer.format == LayerFormat::Age && layer.protection.accepts_key())
}

/// Returns the options with which veritar decrypts the archive. There are none if it is not encrypted.
fn decryption_options(archive: &ArchiveRecord) -> Vec<String> {
    let mut options = Vec::new();
    if needs_passphrase(archive) {
        options.push("--passphrase-file passphrase");
    }
    if needs_secret_key(archive) {
        options.push("--secret-key secret-key");
    }
    // If the audit knows the options that opened the archive, the restore uses the same ones.
    if let Some(known) = archive.opened_with.as_ref()
        && !options.is_empty()
    {
        options = vec![&*known.decrypt];
    }
    if is_unauthenticated(archive) {
        options.push("--allow-unauthenticated");
    }
    let stated = archive.layers.iter().find_map(|layer| layer.details.get(OpensslOptions::STATED_DETAIL));
    let openssl = stated.map(|stated| format!("--openssl-enc {}", shell_quoted(stated)));
    options.into_iter().map(str::to_owned).chain(openssl).collect()
}

/// Returns the commands that pass a backup of UCP or DTR to the product's `restore`. A backup that was packed with its
/// parent directory is repacked first, and completely, because the product deletes its data before it reads.
pub(super) fn pass_to_product(archive: &ArchiveRecord, restore: &str) -> String {
    let rules = archive.rules.iter().filter(|rules| matches!(&*rules.product, product::UCP | product::DTR));
    let mut roots = rules.filter_map(|rules| rules.root.clone()?.into_bytes().ok());
    let Some(parent) = roots.find(|root| !root.is_empty()) else { return pipe(archive, restore) };

    let parent = shell_quoted(&String::from_utf8_lossy(&parent));
    // UCP begins its paths with `./`, and DTR does not.
    let members = if archive.part() == Some(PartKind::Ucp) { "./*" } else { "*" };
    let commands = [
        "repack=$(mktemp -d)".to_owned(),
        r#"trap 'rm -rf "$repack"' EXIT"#.to_owned(),
        extract(archive, "", &r#""$repack/files""#),
        format!(
            r#"(cd "$repack/files"/{parent} && tar --exclude '._*' --exclude .DS_Store -cf - {members}) > "$repack/backup.tar""#
        ),
        format!(r#"{restore} < "$repack/backup.tar""#),
    ];
    commands.join("\n")
}

/// Returns a pipeline that passes the decoded tar in `archive` to the standard input of `consumer`.
///
/// The file is opened by redirection, so that no program interprets its name.
pub(super) fn pipe(archive: &ArchiveRecord, consumer: &str) -> String {
    let file = veritar_core::shell_quoted_path(download::local_path(archive));
    let options = decryption_options(archive);
    if download::has_data_key(archive) {
        // Only the name of the archive leads to its data key.
        let cat = PrintedCommand::new("cat").path(download::local_path(archive)).shell_text(options.join(" "));
        return format!("{cat} | {consumer}");
    }
    let veritar_cat = PrintedCommand::new("cat").flag("-").shell_text(options.join(" ")).to_string();
    let has_known_secrets = archive.opened_with.is_some() && !options.is_empty();
    let packaging = archive.packaging();
    let layers = packaging.layers.iter().zip(&archive.layers);
    let standard: Option<Vec<&str>> = layers.map(|(layer, described)| decoder(*layer, described)).collect();
    let decoders = match standard {
        Some(decoders) if !has_known_secrets => decoders,
        _ => vec![veritar_cat.as_str()],
    };
    if archive.parts.len() > 1 {
        let parts: Vec<String> = download::local_parts(archive).iter().map(veritar_core::shell_quoted_path).collect();
        let join = format!("cat {}", parts.join(" "));
        return [&[join.as_str()], &decoders[..], &[consumer]].concat().join(" | ");
    }
    match &decoders[..] {
        [] => format!("{consumer} < {file}"),
        [first] => format!("{first} < {file} | {consumer}"),
        [first, others @ ..] => format!("{first} < {file} | {} | {consumer}", others.join(" | ")),
    }
}

/// Returns the standard command that decodes a layer, or `None` if only veritar can do that.
fn decoder(layer: PackagingLayer, described: &Layer) -> Option<&'static str> {
    match layer.format {
        LayerFormat::OpenPgp => gpg_command(layer.protection, described),
        LayerFormat::Gzip | LayerFormat::Compress => Some("gzip -dc"),
        LayerFormat::Zstd => Some("zstd -dc"),
        LayerFormat::Xz => Some("xz -dc"),
        LayerFormat::Bzip2 => Some("bzip2 -dc"),
        LayerFormat::Lzip => Some("lzip -dc"),
        LayerFormat::Lz4 => Some("lz4 -dc"),
        // The program `age` cannot read a passphrase file, and `unzip` cannot read a pipe.
        // An old OpenSSL lacks PBKDF2.
        LayerFormat::Age | LayerFormat::OpenSsl | LayerFormat::Zip | LayerFormat::Unknown => None,
    }
}

/// Returns the command that decrypts an OpenPGP layer, unless gpg 2.2 cannot do that correctly. That has two possible
/// reasons:
///
/// - The layer uses SEIPD v2, the encrypted packet of RFC 9580, which gpg does not support.
/// - The content is marked as text (mode `t`), as in UCP backups before 2020. gpg then drops every carriage return.
fn gpg_command(protection: Protection, described: &Layer) -> Option<&'static str> {
    let has = |name: &str, value: &str| described.details.get(name).is_some_and(|known| known == value);
    if has("packet", "SEIPD v2") || has("mode", "t") {
        return None;
    }

    // SED is the oldest encrypted packet, and has no integrity protection. gpg reports that as an error, unless it is
    // given `--ignore-mdc-error`.
    let command = if !protection.accepts_passphrase() {
        "gpg --decrypt"
    } else if has("packet", "SED") {
        "gpg --batch --pinentry-mode loopback --passphrase-file passphrase --ignore-mdc-error --decrypt"
    } else {
        "gpg --batch --pinentry-mode loopback --passphrase-file passphrase --decrypt"
    };
    Some(command)
}

/// A path on the machine that is being restored.
#[derive(Debug, Clone)]
pub(super) struct RestorePath {
    /// Whether `path` is relative to Docker's data root, which is only known when the commands run.
    is_in_data_root: bool,
    path: String,
}

impl RestorePath {
    pub(super) fn at(path: &str) -> Self {
        Self { is_in_data_root: false, path: path.to_owned() }
    }

    /// Creates a path below Docker's data root, which [`FIND_ROOT`] looks up. `path` must begin with a slash.
    pub(super) fn in_data_root(path: &str) -> Self {
        Self { is_in_data_root: true, path: path.to_owned() }
    }

    /// Returns this path with `suffix` appended. No slash is inserted.
    pub(super) fn with_suffix(&self, suffix: &str) -> Self {
        Self { path: format!("{}{suffix}", self.path), ..self.clone() }
    }

    /// Returns the commands that must run before this path can be used.
    pub(super) fn setup_commands(&self) -> Vec<String> {
        if self.is_in_data_root { FIND_ROOT.map(str::to_owned).to_vec() } else { Vec::new() }
    }
}

/// Formats the path as one quoted word for bash.
impl fmt::Display for RestorePath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_in_data_root { "\"$root\"" } else { "" }, shell_quoted(&self.path))
    }
}

/// Asks Docker for its data root, and stores it in `$root`. Assuming `/var/lib/docker` would be unsafe: on a machine
/// with another data root, Docker would start without the restored data.
pub(super) const FIND_ROOT: [&str; 2] = ["root=$(docker info --format '{{.DockerRootDir}}')", r#"test -d "$root""#];

/// Returns the command that extracts the directory `member` of an archive into `target`, which must be new or empty.
/// If `member` is empty, the entire archive is extracted.
///
/// The member keeps its path below `target`, and the caller moves it from there. `--strip-components` cannot do that,
/// because it would lose the mode and owner of the directory, and because the record does not say whether the paths in
/// the archive begin with `./`.
pub(super) fn extract(archive: &ArchiveRecord, member: &str, target: &dyn fmt::Display) -> String {
    let command = PrintedCommand::new("extract").path(download::local_path(archive));
    let command = if member.is_empty() { command } else { command.path(member) };
    command
        .flag("--to")
        .shell_text(target)
        .flag("--keep-privileges")
        // An earlier step has checked the members' content. For a registry, that takes longer than extracting.
        .option("--skip-content", "**")
        .options("--severity", accepted_findings(archive).map(|code| format!("{}=warning", code.id)))
        .shell_text(decryption_options(archive).join(" "))
        .to_string()
}

/// Returns the commands that extract the directory `member` of an archive as `target`, which must not exist. They first
/// remove what an interrupted attempt has left.
pub(super) fn unpack_member(archive: &ArchiveRecord, member: &str, target: &RestorePath) -> Vec<String> {
    let staging = target.with_suffix(".new");
    let mut commands = target.setup_commands();
    commands.extend([
        format!("if test -e {target}; then echo {target} exists already >&2; exit 1; fi"),
        format!("rm -rf {staging}"),
        extract(archive, member, &staging),
        format!("mv -T {} {target}", staging.with_suffix(&format!("/{member}"))),
        format!("rm -rf {staging}"),
    ]);
    commands
}
