//! Builds the shell commands that decrypt, decompress and unpack an archive.
//!
//! A *layer* is one level of compression or encryption around the tar. Docker's *data root* is the directory in which
//! it keeps its state, usually `/var/lib/docker`.

use std::fmt;

use veritar_core::shell_quoted;
use veritar_verify::document::{ArchiveRecord, Layer};

use super::download;

/// Returns whether the archive is encrypted with a passphrase, which OpenPGP calls a string-to-key (`s2k`) setting.
pub(super) fn needs_passphrase(archive: &ArchiveRecord) -> bool {
    archive.layers.iter().any(|layer| layer.details.contains_key("s2k"))
}

/// Returns whether a layer is encrypted only to public keys, so that no passphrase opens it.
pub(super) fn needs_secret_key(archive: &ArchiveRecord) -> bool {
    let is_for_public_keys_only =
        |layer: &Layer| layer.details.contains_key("recipients") && !layer.details.contains_key("s2k");
    archive.layers.iter().any(is_for_public_keys_only)
}

/// Returns a pipeline that passes the decoded tar in `archive` to the standard input of `consumer`.
///
/// The file is opened by redirection, because tar would treat a name with a colon as a remote host, and a name with a
/// leading dash as an option.
pub(super) fn pipe(archive: &ArchiveRecord, consumer: &str) -> String {
    let file = shell_quoted(&download::local_path(archive));
    // If the audit knows the options that opened the archive, the restore uses the same ones.
    let veritar_cat = archive.opened_with.as_ref().map(|options| format!("veritar cat - {}", options.decrypt));
    let decoders: Vec<&str> = match &veritar_cat {
        Some(veritar_cat) if needs_passphrase(archive) || needs_secret_key(archive) => vec![veritar_cat],
        _ if archive.layers.iter().any(is_unsupported_by_gpg) => {
            if needs_passphrase(archive) {
                vec!["veritar cat - --passphrase-file passphrase"]
            } else {
                vec!["veritar cat - --secret-key secret-key"]
            }
        }
        _ => archive.layers.iter().filter_map(decoder).collect(),
    };
    match &decoders[..] {
        [] => format!("{consumer} < {file}"),
        [first] => format!("{first} < {file} | {consumer}"),
        [first, others @ ..] => format!("{first} < {file} | {} | {consumer}", others.join(" | ")),
    }
}

/// Returns whether gpg 2.2 cannot decrypt a layer correctly. That has two possible reasons:
///
/// - The layer uses SEIPD v2, the encrypted packet of RFC 9580, which gpg does not support.
/// - The content is marked as text (mode `t`), as in UCP backups before 2020. gpg then drops every carriage return.
fn is_unsupported_by_gpg(layer: &Layer) -> bool {
    let has = |name: &str, value: &str| layer.details.get(name).is_some_and(|known| known == value);
    has("packet", "SEIPD v2") || has("mode", "t")
}

/// Returns the command that decodes a layer.
fn decoder(layer: &Layer) -> Option<&'static str> {
    let is_unprotected = layer.details.get("packet").is_some_and(|packet| packet == "SED");
    let command = match &*layer.format {
        // SED is the oldest encrypted packet, and has no integrity protection. gpg reports that as an error, unless it
        // is given `--ignore-mdc-error`.
        "openpgp" if is_unprotected && layer.details.contains_key("s2k") => {
            "gpg --batch --pinentry-mode loopback --passphrase-file passphrase --ignore-mdc-error --decrypt"
        }
        "openpgp" if layer.details.contains_key("s2k") => {
            "gpg --batch --pinentry-mode loopback --passphrase-file passphrase --decrypt"
        }
        "openpgp" => "gpg --decrypt",
        "gzip" | "compress" => "gzip -dc",
        "zstd" => "zstd -dc",
        "xz" => "xz -dc",
        "bzip2" => "bzip2 -dc",
        "lzip" => "lzip -dc",
        "lz4" => "lz4 -dc",
        _ => return None,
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

/// Returns the commands that unpack an archive into a fresh `directory`, removing what an earlier attempt left there.
pub(super) fn unpack_all(archive: &ArchiveRecord, directory: &RestorePath) -> [String; 3] {
    [
        format!("rm -rf {directory}"),
        format!("mkdir -p {directory}"),
        pipe(archive, &format!("tar -xpf - --numeric-owner -C {directory}")),
    ]
}

/// Returns the commands that move the directory `member` of an archive to `target`, which must not exist. The rest of
/// the archive is discarded, so it cannot overwrite anything.
pub(super) fn unpack_member(archive: &ArchiveRecord, member: &str, target: &RestorePath) -> Vec<String> {
    let staging = target.with_suffix(".new");
    let mut commands = target.setup_commands();
    commands.push(format!("if test -e {target}; then echo {target} exists already >&2; exit 1; fi"));
    commands.extend(unpack_all(archive, &staging));
    commands.push(format!("mv -T {} {target}", staging.with_suffix(&format!("/{member}"))));
    commands.push(format!("rm -rf {staging}"));
    commands
}
