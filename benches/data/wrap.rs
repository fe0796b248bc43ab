//! Compresses and encrypts archives with the usual programs. The resulting bytes depend on the version of the program,
//! and for OpenPGP on a random salt.

use std::error::Error;
use std::fs::File;
use std::io::{BufReader, BufWriter, Write};
use std::path::Path;
use std::process::{Command, Stdio};

use flate2::Compression;
use flate2::write::GzEncoder;

pub(crate) const PASSPHRASE: &str = "a passphrase that keeps nothing";
/// The passphrase file, in the folder of the archives.
pub(crate) const PASSPHRASE_FILE: &str = "passphrase";
/// The file with the age identity, in the folder of the archives.
pub(crate) const IDENTITY_FILE: &str = "identity";
/// A home directory for gpg without settings of the user, in the folder of the archives.
pub(crate) const GPG_HOME: &str = "gnupg";

/// A rule set without probes that accepts any archive with members.
pub(crate) const BY_PATH: &str = "by-path.toml";
const BY_PATH_TEXT: &str = r#"schema = 1
id = "by-path"
title = "any archive, without probes"
product = "any"

[[entry]]
id = "all"
path = "**"
why = "an archive without members is no backup"
"#;

/// A compression or encryption format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Wrapper {
    Gzip,
    Zstd,
    Xz,
    /// OpenPGP with a passphrase.
    Gpg(Gpg),
    /// age with an X25519 identity.
    Age,
    /// A zip file with the members of the tar.
    Zip,
    /// The same with the old cipher of zip.
    ZipPassword,
    /// AES-256 in CBC mode, with PBKDF2.
    OpenSsl,
}

/// Options for gpg.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Gpg {
    /// Whether to compress with deflate, which is the default.
    pub(crate) deflated: bool,
    /// Whether gpg reads from a pipe. It then does not know the length, and writes partial lengths.
    pub(crate) piped: bool,
    /// Octets to hash for deriving the key from the passphrase.
    pub(crate) octets: u32,
}

impl Wrapper {
    /// The required program. gzip has a fallback.
    pub(crate) fn program(self) -> Option<&'static str> {
        match self {
            Self::Gzip => None,
            Self::Zstd => Some("zstd"),
            Self::Xz => Some("xz"),
            Self::Gpg(_) => Some("gpg"),
            Self::Age => Some("age"),
            Self::Zip | Self::ZipPassword => Some("bsdtar"),
            Self::OpenSsl => Some("openssl"),
        }
    }

    /// Compresses or encrypts the file `from` to the file `to`, both in `folder`.
    pub(crate) fn wrap(self, folder: &Path, from: &str, to: &str) -> Result<(), Box<dyn Error>> {
        let input = File::open(folder.join(from))?;
        let output = File::create(folder.join(to))?;
        let mut command = match self {
            Self::Gzip if !is_installed("gzip") => {
                let mut encoder = GzEncoder::new(BufWriter::new(output), Compression::new(6));
                std::io::copy(&mut BufReader::new(input), &mut encoder)?;
                encoder.finish()?.flush()?;
                return Ok(());
            }
            Self::Gzip => program("gzip", &["-6", "-n", "-c"]),
            Self::Zstd => program("zstd", &["-q", "-c"]),
            Self::Xz => program("xz", &["-T2", "-2", "-c"]),
            Self::Age => program("age", &["--encrypt", "--identity", IDENTITY_FILE]),
            Self::Zip => program("bsdtar", &["-cf", "-", "--format=zip", "@-"]),
            Self::ZipPassword => {
                // bsdtar cannot encrypt while it converts an archive.
                let script = "mkdir -p unpacked && tar -xvC unpacked > names && \
                    bsdtar -cnf - --format=zip --options=encryption --passphrase \"$0\" -T names -C unpacked && \
                    rm -r unpacked names";
                program("sh", &["-c", script, PASSPHRASE])
            }
            Self::OpenSsl => program("openssl", OPENSSL_ENC),
            Self::Gpg(gpg) => {
                let mut command = program("gpg", UNATTENDED);
                command.arg(format!("--s2k-count={}", gpg.octets));
                command.args(["--cipher-algo", "AES256", "--output", "-", "--symmetric"]);
                if !gpg.deflated {
                    command.args(["--compress-algo", "none"]);
                }
                if !gpg.piped {
                    command.arg(from);
                }
                command
            }
        };
        let description = format!("{command:?}");
        let made = command
            .current_dir(folder)
            .env("GNUPGHOME", GPG_HOME)
            .stdin(input)
            .stdout(output)
            .stderr(Stdio::piped())
            .spawn()?
            .wait_with_output()?;
        if !made.status.success() {
            return Err(format!("{description}: {}: {}", made.status, String::from_utf8_lossy(&made.stderr)).into());
        }
        Ok(())
    }
}

pub(crate) const OPENSSL_ENC: &[&str] = &["enc", "-aes-256-cbc", "-pbkdf2", "-kfile", PASSPHRASE_FILE];

/// Options that prevent prompts of gpg.
pub(crate) const UNATTENDED: &[&str] =
    &["--batch", "--quiet", "--no-tty", "--pinentry-mode", "loopback", "--passphrase-file", PASSPHRASE_FILE];

fn program(name: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(name);
    command.args(arguments);
    command
}

/// Whether a program is installed.
pub(crate) fn is_installed(name: &str) -> bool {
    std::env::var_os("PATH").is_some_and(|path| std::env::split_paths(&path).any(|folder| folder.join(name).is_file()))
}

/// Creates the folder, with the files of the secrets, the home directory of gpg, and the rule set.
pub(crate) fn prepare(folder: &Path) -> Result<(), Box<dyn Error>> {
    std::fs::create_dir_all(folder.join(GPG_HOME))?;
    std::fs::write(folder.join(PASSPHRASE_FILE), format!("{PASSPHRASE}\n"))?;
    std::fs::write(folder.join(IDENTITY_FILE), include_bytes!("../../tests/data/parts/age/identity"))?;
    std::fs::write(folder.join(BY_PATH), BY_PATH_TEXT)?;
    #[cfg(unix)]
    {
        use std::os::unix::fs::PermissionsExt;
        for (name, mode) in [(GPG_HOME, 0o700), (PASSPHRASE_FILE, 0o600), (IDENTITY_FILE, 0o600)] {
            std::fs::set_permissions(folder.join(name), PermissionsExt::from_mode(mode))?;
        }
    }
    Ok(())
}
