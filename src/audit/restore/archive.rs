//! Shell commands that decrypt, decompress and unpack an archive.

use std::fmt;

use veritar_core::shell_quoted;
use veritar_verify::document::{ArchiveRecord, Layer};

use super::download;

pub(super) fn needs_passphrase(archive: &ArchiveRecord) -> bool {
    archive.layers.iter().any(|layer| layer.details.contains_key("s2k"))
}

/// Whether the archive is encrypted to certificates alone.
pub(super) fn needs_secret_key(archive: &ArchiveRecord) -> bool {
    let is_sealed = |layer: &Layer| layer.details.contains_key("recipients") && !layer.details.contains_key("s2k");
    archive.layers.iter().any(is_sealed)
}

/// A pipeline that passes the tar in `archive` to the standard input of `consumer`.
///
/// The shell opens the file: tar takes a name with a colon for another host, and a name can begin with a dash.
pub(super) fn pipe(archive: &ArchiveRecord, consumer: &str) -> String {
    let file = shell_quoted(&download::local_path(archive));
    let own = archive.opened_with.as_ref().map(|options| format!("veritar cat - {}", options.decrypt));
    let readers: Vec<&str> = match &own {
        Some(own) if needs_passphrase(archive) || needs_secret_key(archive) => vec![own],
        _ if archive.layers.iter().any(is_beyond_gpg) => vec![if needs_passphrase(archive) {
            "veritar cat - --passphrase-file passphrase"
        } else {
            "veritar cat - --secret-key secret-key"
        }],
        _ => archive.layers.iter().filter_map(reader).collect(),
    };
    match &readers[..] {
        [] => format!("{consumer} < {file}"),
        [first] => format!("{first} < {file} | {consumer}"),
        [first, others @ ..] => format!("{first} < {file} | {} | {consumer}", others.join(" | ")),
    }
}

/// Whether gpg 2.2 cannot decrypt a layer: it does not know this packet, and drops every carriage return from content that is marked
/// as text, as UCP marked it before 2020.
fn is_beyond_gpg(layer: &Layer) -> bool {
    let has = |name: &str, value: &str| layer.details.get(name).is_some_and(|known| known == value);
    has("packet", "SEIPD v2") || has("mode", "t")
}

/// The command that removes a layer.
fn reader(layer: &Layer) -> Option<&'static str> {
    let is_unprotected = layer.details.get("packet").is_some_and(|packet| packet == "SED");
    let command = match &*layer.format {
        // gpg writes everything, and then fails without this option.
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

/// A folder on the machine that is restored.
#[derive(Debug, Clone)]
pub(super) struct Place {
    is_in_engine: bool,
    path: String,
}

impl Place {
    pub(super) fn at(path: &str) -> Self {
        Self { is_in_engine: false, path: path.to_owned() }
    }

    /// A path below the data-root of the engine, which [`FIND_ROOT`] finds. It begins with a slash.
    pub(super) fn in_engine(path: &str) -> Self {
        Self { is_in_engine: true, path: path.to_owned() }
    }

    /// The place whose path has `more` at its end.
    pub(super) fn with(&self, more: &str) -> Self {
        Self { path: format!("{}{more}", self.path), ..self.clone() }
    }

    /// Commands that make the place known to those after them.
    pub(super) fn find(&self) -> Vec<String> {
        if self.is_in_engine { FIND_ROOT.map(str::to_owned).to_vec() } else { Vec::new() }
    }
}

/// One word for bash.
impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", if self.is_in_engine { "\"$root\"" } else { "" }, shell_quoted(&self.path))
    }
}

/// Asks the engine for its data-root. With another one than assumed, it would start without what was restored.
pub(super) const FIND_ROOT: [&str; 2] = ["root=$(docker info --format '{{.DockerRootDir}}')", r#"test -d "$root""#];

/// Commands that unpack an archive into a new `folder`. They remove what an earlier try left there.
pub(super) fn extract(archive: &ArchiveRecord, folder: &Place) -> [String; 3] {
    [
        format!("rm -rf {folder}"),
        format!("mkdir -p {folder}"),
        pipe(archive, &format!("tar -xpf - --numeric-owner -C {folder}")),
    ]
}

/// Commands that put the folder `member` of an archive at `target`, which must not exist. Whatever else the archive contains is left
/// out, so that it overwrites nothing.
pub(super) fn unpack(archive: &ArchiveRecord, member: &str, target: &Place) -> Vec<String> {
    let beside = target.with(".new");
    let mut commands = target.find();
    commands.push(format!("if test -e {target}; then echo {target} exists already >&2; exit 1; fi"));
    commands.extend(extract(archive, &beside));
    commands.push(format!("mv -T {} {target}", beside.with(&format!("/{member}"))));
    commands.push(format!("rm -rf {beside}"));
    commands
}
