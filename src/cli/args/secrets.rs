//! Secrets as the options name them: files, descriptors, commands, credentials, a prompt.
//!
//! Files are read before an archive is opened, so that a wrong name is a usage error. Commands and prompts run only if an archive
//! needs them, and once.

use std::fs::File;
use std::io::{self, IsTerminal as _, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::{Mutex, MutexGuard, PoisonError};

use veritar_core::{ExpectedEncryption, Secret, SecretProvider, decode_text, escaped, escaped_path};
use veritar_envelope::has_secret_key;
use veritar_probe::UnlockKey;
use veritar_verify::document::SecretOptions;
use zeroize::Zeroizing;

use super::SecretArgs;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;
use crate::cli::terminal::shown_bar::without_bar;

/// Larger files contain no secret.
const MAX_BYTES: u64 = 1 << 20;

/// A passphrase, and where it comes from.
struct Passphrase {
    source: String,
    /// The first line without its line feed, which is what gpg takes for the passphrase.
    line: Secret,
    /// What a person sees in it: without a byte order mark and a carriage return, and in UTF-8.
    seen: Secret,
}

impl Passphrase {
    /// `None` if the line is empty.
    fn new(source: String, bytes: Vec<u8>) -> Option<Self> {
        let bytes = Zeroizing::new(bytes);
        let seen = first_line(&Zeroizing::new(decode_text(&bytes).into_owned()))?;
        let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
        Some(Self { source, line: Secret::new(line.to_vec()), seen })
    }

    fn of_file(path: &Path) -> Result<Self, CliError> {
        let source = format!("passphrase file {}", escaped_path(path));
        let bytes = read(path).map_err(|error| unreadable("passphrase file", path, &error))?;
        let passphrase = Self::new(source, bytes).ok_or_else(|| empty("passphrase file", path))?;
        if let Some(invisible) = passphrase.invisible_part() {
            output::print_warning(&format!(
                "{} has {invisible}, which gpg takes for a part of the passphrase; convert it with `dos2unix`, but keep the old file for \
                 archives encrypted with it",
                passphrase.source
            ));
        }
        Ok(passphrase)
    }

    /// What gpg reads and people do not see.
    fn invisible_part(&self) -> Option<&'static str> {
        match self.line.reveal() {
            line if line == self.seen.reveal() => None,
            line if line.contains(&0) => Some("the encoding UTF-16"),
            line if line.ends_with(b"\r") => Some("a Windows line end (CR LF)"),
            _ => Some("a byte order mark"),
        }
    }

    /// The passphrases that the line can mean. Backups are encrypted with the first, which is that of gpg.
    fn readings(&self) -> impl Iterator<Item = Secret> {
        let line = self.invisible_part().map(|_| self.line.reveal());
        // gpg ends a passphrase at the first NUL.
        let start = line.and_then(|line| line.split(|byte| *byte == 0).next()).filter(|start| Some(*start) != line);
        let others = line.into_iter().chain(start).map(|reading| Secret::new(reading.to_vec()));
        others.chain([self.seen.clone()])
    }
}

/// The secrets of one run.
pub(crate) struct Secrets {
    passphrases: Vec<Passphrase>,
    secret_keys: Vec<Secret>,
    unlock_keys: Vec<Secret>,
    command: Option<String>,
    /// How often a person can be asked.
    prompts: u8,
    expected_encryption: ExpectedEncryption,
}

/// How often a person is asked for the passphrase, as by gpg.
const MAX_PROMPTS: u8 = 3;

impl Secrets {
    /// Reads the secrets that are in files. With `from_stdin`, standard input is an archive and cannot contain a passphrase too.
    pub(crate) fn gather(typed: &SecretArgs, from_stdin: bool) -> Result<Self, CliError> {
        let is_stdin = |path: &PathBuf| ["-", "/dev/stdin", "/dev/fd/0"].iter().any(|name| path.as_os_str() == *name);
        if from_stdin
            && (typed.passphrase_fd == Some(0)
                || typed.passphrase_file.iter().chain(&typed.unlock_key_file).any(is_stdin))
        {
            let message = "standard input is the archive; pass the passphrase another way";
            return Err(CliError::Usage(message.to_owned()));
        }
        let mut passphrases = Vec::new();
        for path in &typed.passphrase_file {
            warn_if_readable_by_others(path);
            passphrases.push(Passphrase::of_file(path)?);
        }
        if let Some(descriptor) = typed.passphrase_fd {
            let path = PathBuf::from(format!("/dev/fd/{descriptor}"));
            let bytes = read(&path).map_err(|error| {
                CliError::Usage(format!("failed to read the passphrase from file descriptor {descriptor}: {error}"))
            })?;
            let source = format!("file descriptor {descriptor}");
            passphrases.push(Passphrase::new(source, bytes).ok_or_else(|| {
                CliError::Usage(format!(
                    "the first line of file descriptor {descriptor} is empty; it must contain the passphrase"
                ))
            })?);
        }
        if let Some(name) = &typed.passphrase_credential {
            let path = credential(name)?;
            warn_if_readable_by_others(&path);
            passphrases.push(Passphrase::of_file(&path)?);
        }
        let mut secret_keys = Vec::new();
        for path in &typed.secret_key {
            let key = whole_secret("secret key", path)?;
            if !has_secret_key(&key) {
                output::print_warning(&format!("{} contains no OpenPGP secret key", escaped_path(path)));
            }
            secret_keys.push(key);
        }
        let unlock_keys = typed.unlock_key_file.iter().map(|path| unlock_key_file(path)).collect::<Result<_, _>>()?;
        let may_prompt = passphrases.is_empty() && typed.passphrase_command.is_none() && io::stderr().is_terminal();
        let prompts = if may_prompt { MAX_PROMPTS } else { 0 };
        let command = typed.passphrase_command.clone();
        let has_secret = !passphrases.is_empty() || command.is_some() || !secret_keys.is_empty();
        let expected_encryption = if has_secret { ExpectedEncryption::Named } else { ExpectedEncryption::Unknown };
        Ok(Self { passphrases, secret_keys, unlock_keys, command, prompts, expected_encryption })
    }

    /// The same secrets, given for a single archive.
    pub(crate) fn for_one_archive(mut self) -> Self {
        if self.expected_encryption == ExpectedEncryption::Named {
            self.expected_encryption = ExpectedEncryption::Always;
        }
        self
    }

    /// The passphrases and unlock keys in these files, and no other.
    pub(crate) fn of_files(passphrases: &[PathBuf], unlock_keys: &[PathBuf]) -> Result<Self, CliError> {
        Ok(Self {
            passphrases: passphrases.iter().map(|path| Passphrase::of_file(path)).collect::<Result<_, _>>()?,
            secret_keys: Vec::new(),
            unlock_keys: unlock_keys.iter().map(|path| unlock_key_in(path)).collect::<Result<_, _>>()?,
            command: None,
            prompts: 0,
            expected_encryption: if passphrases.is_empty() {
                ExpectedEncryption::Unknown
            } else {
                ExpectedEncryption::Named
            },
        })
    }

    /// Asks for a passphrase, unless that was done too often or cannot be done.
    fn prompt(&mut self, text: &str) -> io::Result<Option<Secret>> {
        let Some(left) = self.prompts.checked_sub(1) else { return Ok(None) };
        self.prompts = left;
        let typed = without_bar(|| rpassword::prompt_password(text))?;
        let typed = Passphrase::new("prompt".to_owned(), typed.into_bytes());
        let secret = typed.as_ref().map(|typed| typed.seen.clone());
        self.passphrases.extend(typed);
        Ok(secret)
    }

    /// Fails if gpg could not open an archive encrypted with these passphrases with the same source, or a person who types what is seen. Call
    /// it after [`SecretProvider::passphrases`], which runs the command.
    pub(crate) fn check_for_backup(&self) -> Result<(), CliError> {
        for passphrase in &self.passphrases {
            let (source, line) = (&passphrase.source, passphrase.line.reveal());
            if let Some(invisible) = passphrase.invisible_part().filter(|_| line.ends_with(b"\r") || line.contains(&0))
            {
                return Err(CliError::Usage(format!(
                    "{source} has {invisible}, which gpg takes for a part of the passphrase, so it could not open the archive; \
                     convert it with `dos2unix` or `sed -i 's/\\r$//'`, then retry"
                )));
            }
            if line.ends_with(b" ") || line.ends_with(b"\t") {
                output::print_warning(&format!(
                    "{source} has a blank at the end, which gpg takes for a part of the passphrase; type it, too, to open the archive"
                ));
            }
        }
        Ok(())
    }
}

impl SecretProvider for Secrets {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        if let Some(command) = self.command.take() {
            self.passphrases.push(run(&command)?);
        }
        Ok(self.passphrases.iter().flat_map(Passphrase::readings).collect())
    }

    fn passphrases_for(&mut self, archive: &str) -> io::Result<Vec<Secret>> {
        if self.prompts == MAX_PROMPTS {
            self.prompt(&format!("Passphrase for {}: ", escaped(archive.as_bytes())))?;
        }
        self.passphrases()
    }

    fn another_passphrase(&mut self, archive: &str) -> io::Result<Option<Secret>> {
        // Nothing was typed the last time.
        if self.passphrases.is_empty() {
            return Ok(None);
        }
        self.prompt(&format!("Wrong passphrase. Passphrase for {}: ", escaped(archive.as_bytes())))
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.secret_keys.clone())
    }

    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        Ok(self.unlock_keys.clone())
    }

    fn expected_encryption(&self) -> ExpectedEncryption {
        self.expected_encryption
    }
}

/// The secrets of archives that are verified at the same time. A command runs once, and a prompt appears once.
pub(crate) struct SharedSecrets(Mutex<Secrets>);

impl SharedSecrets {
    pub(crate) fn new(secrets: Secrets) -> Self {
        Self(Mutex::new(secrets))
    }

    fn lock(&self) -> MutexGuard<'_, Secrets> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl SecretProvider for &SharedSecrets {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.lock().passphrases()
    }

    fn passphrases_for(&mut self, archive: &str) -> io::Result<Vec<Secret>> {
        self.lock().passphrases_for(archive)
    }

    fn another_passphrase(&mut self, archive: &str) -> io::Result<Option<Secret>> {
        self.lock().another_passphrase(archive)
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.lock().secret_keys()
    }

    fn unlock_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.lock().unlock_keys()
    }

    fn expected_encryption(&self) -> ExpectedEncryption {
        self.lock().expected_encryption
    }
}

/// The first file of each kind of secret in the folder of a restore.
pub(crate) const RESTORE_FILES: [&str; 3] = ["passphrase", "secret-key", "unlock-key"];

/// The options for the files that a restore has in its folder.
pub(crate) fn restore_options(typed: &SecretArgs) -> SecretOptions {
    let options = |option: &str, paths: &[PathBuf], first: &str| -> Vec<String> {
        paths.iter().zip(secret_names(first)).map(|(_, name)| format!("{option} {name}")).collect()
    };
    let [passphrase, secret_key, unlock_key] = RESTORE_FILES;
    // Without a file, a command names the one that is missing.
    let mut decrypt = options("--passphrase-file", &typed.passphrase_file, passphrase);
    decrypt.extend(options("--secret-key", &typed.secret_key, secret_key));
    if decrypt.is_empty() {
        decrypt.push(format!("--passphrase-file {passphrase}"));
    }
    let mut unlock = options("--unlock-key-file", &typed.unlock_key_file, unlock_key);
    if unlock.is_empty() {
        unlock.push(format!("--unlock-key-file {unlock_key}"));
    }
    SecretOptions { decrypt: decrypt.join(" "), unlock: unlock.join(" ") }
}

/// The names of several files with secrets of one kind.
pub(crate) fn secret_names(first: &str) -> impl Iterator<Item = String> {
    std::iter::once(first.to_owned()).chain((2..).map(move |number| format!("{first}-{number}")))
}

/// The secret in the first line of a file; `what` names the file in errors.
pub(crate) fn secret_file(what: &str, path: &Path) -> Result<Secret, CliError> {
    first_line(whole_secret(what, path)?.reveal()).ok_or_else(|| empty(what, path))
}

/// The whole content of a file, such as a key.
pub(crate) fn whole_secret(what: &str, path: &Path) -> Result<Secret, CliError> {
    warn_if_readable_by_others(path);
    text_of(what, path)
}

/// The content of a file without a byte order mark.
fn text_of(what: &str, path: &Path) -> Result<Secret, CliError> {
    let bytes = Zeroizing::new(read(path).map_err(|error| unreadable(what, path, &error))?);
    Ok(Secret::new(decode_text(&bytes).into_owned()))
}

fn empty(what: &str, path: &Path) -> CliError {
    CliError::Usage(format!("the first line of {what} {} is empty", escaped_path(path)))
}

/// The unlock key in a file.
pub(crate) fn unlock_key_file(path: &Path) -> Result<Secret, CliError> {
    warn_if_readable_by_others(path);
    unlock_key_in(path)
}

/// The first unlock key in a file, which may be the whole message of `docker swarm unlock-key`.
fn unlock_key_in(path: &Path) -> Result<Secret, CliError> {
    let text = text_of("unlock key file", path)?;
    if text.reveal().trim_ascii().is_empty() {
        return Err(empty("unlock key file", path));
    }
    let is_in_key = |byte: &u8| byte.is_ascii_alphanumeric() || b"-+/".contains(byte);
    let words = text.reveal().split(|byte| !is_in_key(byte)).filter(|word| word.starts_with(b"SWMKEY-"));
    words.map(|word| Secret::new(word.to_vec())).find(|key| UnlockKey::parse(key).is_some()).ok_or_else(|| {
        let path = escaped_path(path);
        CliError::Usage(format!(
            "{path} contains no unlock key: SWMKEY-1- and 43 more characters, as `docker swarm unlock-key` prints it"
        ))
    })
}

fn unreadable(what: &str, path: &Path, error: &io::Error) -> CliError {
    let is_list = error.kind() == io::ErrorKind::NotFound && path.as_os_str().as_encoded_bytes().contains(&b':');
    let help = if is_list { "; a variable names one file, and options can be repeated" } else { "" };
    CliError::Usage(format!("failed to read {what} {}: {error}{help}", escaped_path(path)))
}

fn credential(name: &str) -> Result<PathBuf, CliError> {
    if name.is_empty() || name.contains('/') || name == ".." {
        return Err(CliError::Usage(format!("invalid credential name {name:?}")));
    }
    match std::env::var_os("CREDENTIALS_DIRECTORY").filter(|folder| !folder.is_empty()) {
        Some(folder) => Ok(PathBuf::from(folder).join(name)),
        None => {
            Err(CliError::Usage("CREDENTIALS_DIRECTORY is not set; use LoadCredential= in the systemd unit".to_owned()))
        }
    }
}

fn read(path: &Path) -> io::Result<Vec<u8>> {
    let file = File::open(path)?;
    if file.metadata()?.is_dir() {
        return Err(io::Error::new(io::ErrorKind::IsADirectory, "is a directory"));
    }
    read_all(file)
}

fn read_all(source: impl io::Read) -> io::Result<Vec<u8>> {
    // Large enough for all of it: a growing buffer would leave copies of the secret in memory.
    let mut bytes = Zeroizing::new(Vec::with_capacity(64 << 10));
    source.take(MAX_BYTES + 1).read_to_end(&mut bytes)?;
    if bytes.len() as u64 > MAX_BYTES {
        return Err(io::Error::other("larger than 1 MiB, so it is not a secret"));
    }
    Ok(std::mem::take(&mut *bytes))
}

/// The first line without its line ending; `None` if it is empty.
fn first_line(text: &[u8]) -> Option<Secret> {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    (!line.is_empty()).then(|| Secret::new(line.to_vec()))
}

fn warn_if_readable_by_others(path: &Path) {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    if let Ok(metadata) = std::fs::metadata(path)
        && metadata.is_file()
        && metadata.permissions().mode() & shared_bits(metadata.uid()) != 0
    {
        let shown = escaped_path(path);
        output::print_warning(&format!(
            "{shown} can be read by other users (mode {:03o}); change its mode to 0600",
            metadata.permissions().mode() & 0o777
        ));
    }
}

/// The permissions that share a secret. Who does not own the file reads it as a member of its group, as in a Kubernetes pod.
fn shared_bits(owner: u32) -> u32 {
    let user = rustix::process::geteuid();
    if user.is_root() || user.as_raw() == owner { 0o077 } else { 0o027 }
}

fn run(command: &str) -> io::Result<Passphrase> {
    let mut child = Command::new("sh").arg("-c").arg(command).stdin(Stdio::null()).stdout(Stdio::piped()).spawn()?;
    let output = child.stdout.take().map_or_else(|| Ok(Vec::new()), read_all);
    let status = child.wait()?;
    let line = Passphrase::new("the output of the passphrase command".to_owned(), output?);
    if !status.success() {
        return Err(io::Error::other(format!("the passphrase command failed with {status}")));
    }
    line.ok_or_else(|| io::Error::other("the passphrase command printed nothing"))
}
