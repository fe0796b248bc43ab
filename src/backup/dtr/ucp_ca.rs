//! Loads the CA certificates that DTR uses to verify UCP's certificate. The user either provides them, or veritar
//! downloads them on first use and saves them for later runs (pinning).
//!
//! DTR (Docker Trusted Registry) is an image registry. Its backup command logs in to the cluster manager UCP over TLS.

use std::ffi::OsStr;
use std::fs::{File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use sha2::{Digest as _, Sha256};
use veritar_core::{escaped, escaped_path};
use veritar_io::process::Command;

use crate::context::BackupContext;
use crate::error::BackupError;

/// The maximum size of a file with CA certificates.
const MAX_PEM_BYTES: usize = 64 << 10;

const BEGIN: &str = "-----BEGIN CERTIFICATE-----";
const END: &str = "-----END CERTIFICATE-----";

/// How DTR verifies UCP's certificate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UcpTrust {
    /// DTR uses these CA certificates, in PEM format.
    Ca(Vec<u8>),
    /// DTR uses the CA certificates in this file. If the file does not exist, veritar downloads the certificates from
    /// UCP without verification, and saves them there.
    PinnedCa(PathBuf),
    /// DTR does not verify the certificate, so any server can obtain the password.
    Insecure,
}

/// The CA certificates of UCP.
#[derive(Debug, Clone)]
pub(super) struct UcpCa {
    pem: String,
    /// The file to save the certificates in. It is set only if they were downloaded.
    save_to: Option<PathBuf>,
}

impl UcpCa {
    /// Reads or downloads the CA certificates. Returns `None` for [`UcpTrust::Insecure`].
    pub(super) fn load(
        trust: &UcpTrust,
        host: &str,
        curl: &OsStr,
        context: &BackupContext,
    ) -> Result<Option<Self>, BackupError> {
        let path = match trust {
            UcpTrust::Insecure => return Ok(None),
            UcpTrust::Ca(pem) => {
                return Ok(Some(Self {
                    pem: normalize(pem.clone(), "the file with UCP's CA certificate")?,
                    save_to: None,
                }));
            }
            UcpTrust::PinnedCa(path) => path,
        };

        let display = escaped_path(path);
        match read(path) {
            Ok(pem) => Ok(Some(Self { pem: normalize(pem, &display.to_string())?, save_to: None })),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                let url = format!("https://{host}/ca");
                let options = ["--silent", "--show-error", "--fail", "--insecure", "--max-time", "60"];
                let command = Command::new(curl).args(options).arg(&url);
                let pem = context.capture("download UCP's CA certificate", &command)?;
                let pem = normalize(pem, &escaped(url.as_bytes()).to_string())?;
                Ok(Some(Self { pem, save_to: Some(path.clone()) }))
            }
            Err(error) => Err(BackupError::Usage(format!(
                "failed to read UCP's CA certificate {display}: {error}; check its permissions, or remove it to download \
                 it again"
            ))),
        }
    }

    pub(super) fn pem(&self) -> &str {
        &self.pem
    }

    /// Returns the SHA-256 fingerprint of each certificate, formatted as by `openssl x509 -fingerprint`.
    pub(super) fn fingerprints(&self) -> String {
        let fingerprints = decode(&self.pem).into_iter().flatten().map(|der| fingerprint(&der));
        fingerprints.collect::<Vec<_>>().join(" ")
    }

    /// Returns a warning if the certificates were downloaded, because nothing has verified them.
    pub(super) fn warning(&self) -> Option<String> {
        let path = self.save_to.as_ref()?;
        Some(format!(
            "UCP's CA certificate was downloaded without verification and saved to {}; compare its SHA-256 fingerprint \
             {} with the one on a manager",
            escaped_path(path),
            self.fingerprints()
        ))
    }

    /// Returns the path that [`save`](Self::save) will write to, if any.
    pub(super) fn save_path(&self) -> Option<&Path> {
        self.save_to.as_deref()
    }

    /// Saves downloaded certificates. An existing file is never overwritten.
    pub(super) fn save(&self) -> Result<(), BackupError> {
        let Some(path) = &self.save_to else { return Ok(()) };
        let write = || {
            let mut file = OpenOptions::new().write(true).create_new(true).open(path)?;
            file.write_all(self.pem.as_bytes())?;
            file.write_all(b"\n")?;
            file.sync_all()
        };
        write().map_err(|error| {
            BackupError::Refused(format!(
                "failed to save UCP's CA certificate to {}: {error}; use a path that veritar can write to",
                escaped_path(path)
            ))
        })
    }
}

/// Reads the file, up to one byte more than [`MAX_PEM_BYTES`]. That byte lets [`normalize`] see that the file is too
/// large.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut pem = Vec::new();
    File::open(path)?.take(MAX_PEM_BYTES as u64 + 1).read_to_end(&mut pem)?;
    Ok(pem)
}

/// Checks that `pem` contains valid certificates, and removes all text outside them. `source` names the file or URL in
/// error messages.
fn normalize(pem: Vec<u8>, source: &str) -> Result<String, BackupError> {
    let invalid = |reason: &str| {
        Err(BackupError::Usage(format!(
            "{source} {reason}; download it with `curl --insecure https://UCP/ca > ucp-ca.pem`, and compare its \
             fingerprint (`openssl x509 -noout -fingerprint -sha256 -in ucp-ca.pem`) with the one on a manager"
        )))
    };

    if pem.len() > MAX_PEM_BYTES {
        return invalid("is larger than 64 KiB");
    }
    let Ok(text) = String::from_utf8(pem) else { return invalid("is not a text file") };
    if text.contains("PRIVATE KEY") {
        return invalid("contains a private key, which other users could read from the command line");
    }
    match decode(&text) {
        Some(certificates) if !certificates.is_empty() => {}
        _ => return invalid("contains no valid certificate"),
    }

    let certificates = text.split(BEGIN).skip(1).map(|part| {
        let body = part.split(END).next().unwrap_or_default();
        let lines: Vec<&str> = body.lines().map(str::trim).filter(|line| !line.is_empty()).collect();
        format!("{BEGIN}\n{}\n{END}", lines.join("\n"))
    });
    Ok(certificates.collect::<Vec<_>>().join("\n"))
}

/// Decodes all certificates to DER. Returns `None` if any of them is damaged.
fn decode(pem: &str) -> Option<Vec<Vec<u8>>> {
    let decode_one = |part: &str| {
        let (body, _) = part.split_once(END)?;
        let body: String = body.split_whitespace().collect();
        // A DER certificate begins with the tag of a SEQUENCE, 0x30.
        STANDARD.decode(body).ok().filter(|der| der.first() == Some(&0x30))
    };
    pem.split(BEGIN).skip(1).map(decode_one).collect()
}

fn fingerprint(der: &[u8]) -> String {
    let bytes: Vec<String> = Sha256::digest(der).iter().map(|byte| format!("{byte:02X}")).collect();
    bytes.join(":")
}
