//! Collects secrets from the sources that the options name: files, file descriptors, commands and systemd credentials.
//! If the options name no passphrase, the user is prompted for one.
//!
//! Files are read before an archive is opened, so that a wrong name is a usage error. A command runs only when an
//! archive needs the passphrase, and at most once. Prompts are also delayed until then.

use std::fs::File;
use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tracing::debug;
use veritar_audit::JOB_FILES;
use veritar_core::{
    ExpectedEncryption, Opening, Secret, SecretProvider, before_secret, decode_text, escaped, escaped_path, path_text,
    shell_quoted,
};
use veritar_envelope::{has_age_identity, has_secret_key};
use veritar_history::document::SecretOptions;
use veritar_io::process::SpawnLogged as _;
use veritar_io::read_whole;
use veritar_probe::UnlockKey;
use zeroize::Zeroizing;

use super::SecretArgs;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;
use crate::cli::terminal::shown_bar::without_bar;

/// The maximum size of a file with a secret.
const MAX_BYTES: u64 = 1 << 20;

/// A passphrase, and a description of its source for messages.
struct Passphrase {
    source: String,
    /// The first line without its line feed, which is what gpg takes for the passphrase.
    line: Secret,
    /// The line as an editor shows it: in UTF-8, and without a byte order mark or carriage return.
    visible: Secret,
    /// Everything that the source has given.
    whole: Secret,
}

impl Passphrase {
    /// Takes the passphrase from the first line of `bytes`. Returns `None` if that line is empty.
    fn new(source: String, bytes: Vec<u8>) -> Option<Self> {
        let bytes = Zeroizing::new(bytes);
        let visible = first_line(&Zeroizing::new(decode_text(&bytes).into_owned()))?;
        let line = bytes.split(|byte| *byte == b'\n').next().unwrap_or_default();
        Some(Self { source, line: Secret::new(line.to_vec()), visible, whole: Secret::new(bytes.to_vec()) })
    }

    fn from_file(path: &Path) -> Result<Self, CliError> {
        let source = format!("passphrase file {}", escaped_path(path));
        let bytes = read(path).map_err(|error| unreadable("passphrase file", path, &error))?;
        let passphrase = Self::new(source, bytes).ok_or_else(|| empty_file_error("passphrase file", path))?;
        if let Some(invisible) = passphrase.invisible_part() {
            output::print_warning(&format!(
                "{} has {invisible}, which gpg treats as part of the passphrase; convert the file with `dos2unix`, but keep a copy \
                 for the archives that were encrypted with it",
                passphrase.source
            ));
        }
        Ok(passphrase)
    }

    fn from_descriptor(descriptor: u32) -> Result<Self, CliError> {
        let path = PathBuf::from(format!("/dev/fd/{descriptor}"));
        let bytes = read(&path).map_err(|error| {
            CliError::Usage(format!("failed to read the passphrase from file descriptor {descriptor}: {error}"))
        })?;
        Self::new(format!("file descriptor {descriptor}"), bytes).ok_or_else(|| {
            CliError::Usage(format!(
                "the first line of file descriptor {descriptor} is empty; it must contain the passphrase"
            ))
        })
    }

    /// Describes the invisible bytes that gpg would treat as a part of the passphrase, if there are any.
    fn invisible_part(&self) -> Option<&'static str> {
        match self.line.reveal() {
            line if line.contains(&0) && !self.visible.reveal().contains(&0) => Some("the encoding UTF-16"),
            line if line.contains(&0) => Some("zero bytes, as in UTF-16"),
            line if line == self.visible.reveal() => None,
            line if line.ends_with(b"\r") => Some("a Windows line end (CR LF)"),
            _ => Some("a byte order mark"),
        }
    }

    fn ends_with_space(&self) -> bool {
        matches!(self.visible.reveal().last(), Some(b' ' | b'\t'))
    }

    /// Returns all passphrases that the line can stand for. gpg would use the first candidate, so new
    /// backups are encrypted with that one.
    fn candidates(&self) -> impl Iterator<Item = Secret> {
        let mut candidates = Vec::new();
        if self.invisible_part().is_some() {
            let line = self.line.reveal();
            candidates.push(Secret::new(line.to_vec()));
            // gpg ends a passphrase at the first NUL.
            if let Some(end) = line.iter().position(|byte| *byte == 0) {
                candidates.push(Secret::new(line[..end].to_vec()));
            }
        }
        candidates.push(self.visible.clone());
        candidates.into_iter()
    }

    /// Returns the whole content as sq reads it, and without its final line breaks, as a shell variable has it.
    fn whole_candidates(&self) -> impl Iterator<Item = Secret> {
        let whole = self.whole.reveal();
        let line_breaks = whole.iter().rev().take_while(|byte| **byte == b'\n').count();
        let mut candidates = vec![&whole[..whole.len() - line_breaks], whole];
        candidates.dedup();
        candidates.retain(|candidate| *candidate != self.line.reveal());
        candidates.into_iter().map(|candidate| Secret::new(candidate.to_vec()))
    }
}

/// The secrets of one run.
pub(crate) struct Secrets {
    passphrases: Vec<Passphrase>,
    secret_keys: Vec<Secret>,
    unlock_keys: Vec<Secret>,
    command: Option<String>,
    /// How many more times the user may be asked for a passphrase.
    prompts_left: u8,
    has_warned_about_spaces: bool,
    expected_encryption: ExpectedEncryption,
}

/// The number of attempts to type a passphrase, which is the same as in gpg.
const MAX_PROMPTS: u8 = 3;

impl Secrets {
    /// Reads the secrets that are in files. If `from_stdin` is set, standard input is the archive and must not also
    /// supply a secret.
    pub(crate) fn gather(typed: &SecretArgs, from_stdin: bool) -> Result<Self, CliError> {
        let is_stdin = |path: &PathBuf| ["-", "/dev/stdin", "/dev/fd/0"].iter().any(|name| path.as_os_str() == *name);
        let reads_stdin =
            typed.passphrase_fd == Some(0) || typed.passphrase_file.iter().chain(&typed.unlock_key_file).any(is_stdin);
        if from_stdin && reads_stdin {
            let message = "standard input is the archive; pass the passphrase another way";
            return Err(CliError::Usage(message.to_owned()));
        }

        let mut passphrases = Vec::new();
        for path in &typed.passphrase_file {
            warn_if_readable_by_others(path);
            passphrases.push(Passphrase::from_file(path)?);
        }
        if let Some(descriptor) = typed.passphrase_fd {
            passphrases.push(Passphrase::from_descriptor(descriptor)?);
        }
        if let Some(name) = &typed.passphrase_credential {
            let path = credential(name)?;
            warn_if_readable_by_others(&path);
            passphrases.push(Passphrase::from_file(&path)?);
        }

        let mut secret_keys = Vec::new();
        for path in &typed.secret_key {
            refuse_name_in_keyring(path)?;
            let key = whole_secret("secret key", path)?;
            if !has_secret_key(&key) && !has_age_identity(&key) {
                let path = escaped_path(path);
                output::print_warning(&format!("{path} contains no OpenPGP secret key and no supported age identity"));
            }
            secret_keys.push(key);
        }
        let unlock_keys = typed.unlock_key_file.iter().map(|path| unlock_key_file(path)).collect::<Result<_, _>>()?;

        let may_prompt = passphrases.is_empty() && typed.passphrase_command.is_none() && io::stderr().is_terminal();
        let prompts_left = if may_prompt { MAX_PROMPTS } else { 0 };
        let command = typed.passphrase_command.clone();
        let has_secret = !passphrases.is_empty() || command.is_some() || !secret_keys.is_empty();
        let expected_encryption = if has_secret { ExpectedEncryption::Named } else { ExpectedEncryption::Unknown };
        Ok(Self {
            passphrases,
            secret_keys,
            unlock_keys,
            command,
            prompts_left,
            has_warned_about_spaces: false,
            expected_encryption,
        })
    }

    /// Records that the secrets were given for a single archive, which is therefore expected to be encrypted.
    pub(crate) fn for_one_archive(mut self) -> Self {
        if self.expected_encryption == ExpectedEncryption::Named {
            self.expected_encryption = ExpectedEncryption::Always;
        }
        self
    }

    /// Reads only the given passphrase and unlock key files. The result never prompts or runs a command.
    pub(crate) fn of_files(passphrases: &[PathBuf], unlock_keys: &[PathBuf]) -> Result<Self, CliError> {
        Ok(Self {
            passphrases: passphrases.iter().map(|path| Passphrase::from_file(path)).collect::<Result<_, _>>()?,
            secret_keys: Vec::new(),
            unlock_keys: unlock_keys.iter().map(|path| unlock_key_in(path)).collect::<Result<_, _>>()?,
            command: None,
            prompts_left: 0,
            has_warned_about_spaces: false,
            expected_encryption: if passphrases.is_empty() {
                ExpectedEncryption::Unknown
            } else {
                ExpectedEncryption::Named
            },
        })
    }

    /// Asks for a passphrase. Returns `None` if no attempt is left or the answer is empty.
    fn prompt(&mut self, text: &str) -> io::Result<Option<Secret>> {
        let Some(left) = self.prompts_left.checked_sub(1) else { return Ok(None) };
        self.prompts_left = left;
        let typed = without_bar(|| rpassword::prompt_password(text))?;
        let typed = Passphrase::new("prompt".to_owned(), typed.into_bytes());
        let secret = typed.as_ref().map(|typed| typed.visible.clone());
        self.passphrases.extend(typed);
        Ok(secret)
    }

    /// Points out a likely reason why no passphrase has opened an archive. The warning appears once in a run.
    fn warn_about_spaces(&mut self) {
        if std::mem::replace(&mut self.has_warned_about_spaces, true) {
            return;
        }
        for passphrase in self.passphrases.iter().filter(|passphrase| passphrase.ends_with_space()) {
            output::print_warning(&format!(
                "{} ends with a space or tab, which is part of the passphrase; remove it if that is a mistake",
                passphrase.source
            ));
        }
    }

    /// Checks that the passphrases are safe for a new backup. Fails if a passphrase ends with a carriage return or
    /// contains a NUL. A user cannot type these bytes, and so could not open the archive with gpg.
    ///
    /// Call this after [`SecretProvider::passphrases`], which runs the passphrase command.
    pub(crate) fn check_for_backup(&self) -> Result<(), CliError> {
        for passphrase in &self.passphrases {
            let (source, line) = (&passphrase.source, passphrase.line.reveal());
            let is_ambiguous = line.ends_with(b"\r") || line.contains(&0);
            if is_ambiguous && let Some(invisible) = passphrase.invisible_part() {
                return Err(CliError::Usage(format!(
                    "{source} has {invisible}, which gpg treats as part of the passphrase, so nobody could type it to open the archive; \
                     convert it with `dos2unix` or `sed -i 's/\\r$//'`, then retry"
                )));
            }
            if passphrase.ends_with_space() {
                output::print_warning(&format!(
                    "{source} ends with a space or tab, which is part of the passphrase; you must type it to open the archive"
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
        let first_lines = self.passphrases.iter().flat_map(Passphrase::candidates);
        Ok(first_lines.chain(self.passphrases.iter().flat_map(Passphrase::whole_candidates)).collect())
    }

    fn passphrases_for(&mut self, archive: &str) -> io::Result<Vec<Secret>> {
        // Only the first archive causes a prompt. Later archives reuse the answer.
        if self.prompts_left == MAX_PROMPTS {
            self.prompt(&format!("Passphrase for {}: ", escaped(archive.as_bytes())))?;
        }
        self.passphrases()
    }

    fn another_passphrase(&mut self, archive: &str) -> io::Result<Option<Secret>> {
        self.warn_about_spaces();
        // An empty answer to the first prompt means that the user has no passphrase.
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

/// `veritar restore` links the secret files into its work directory. The first link of each kind has this name.
pub(crate) const RESTORE_FILES: [&str; 3] = ["passphrase", "secret-key", "unlock-key"];

/// Builds the options with which the commands of a restore refer to the secrets in its work directory.
pub(crate) fn restore_options(typed: &SecretArgs) -> SecretOptions {
    let options = |option: &str, paths: &[PathBuf], first: &str| -> Vec<String> {
        paths.iter().zip(secret_names(first)).map(|(_, name)| format!("{option} {name}")).collect()
    };
    let [passphrase, secret_key, unlock_key] = RESTORE_FILES;
    // If no file was given, the command still names one, so that the user sees what is missing.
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

/// Returns the options with which a printed command gets the same secrets. Pipes and the secrets of a job cannot be
/// repeated, because they will be gone by then.
pub(crate) fn opening_with_secrets(typed: &SecretArgs) -> Opening {
    let mut opening = Opening::default();
    for (option, paths) in [("--passphrase-file", &typed.passphrase_file), ("--secret-key", &typed.secret_key)] {
        for path in paths {
            if is_lasting(path) {
                opening.secret_files.push((option, path.clone()));
            } else {
                opening.unrepeatable_secret = Some(option);
            }
        }
    }
    let other_sources = [
        typed.passphrase_command.as_ref().and(Some("--passphrase-command")),
        typed.passphrase_fd.and(Some("--passphrase-fd")),
        typed.passphrase_credential.as_ref().and(Some("--passphrase-file")),
    ];
    opening.unrepeatable_secret = other_sources.into_iter().flatten().next().or(opening.unrepeatable_secret);
    opening
}

/// Returns the quoted path of the passphrase file, if there is exactly one and the restore steps can name it.
pub(crate) fn only_passphrase_file(typed: &SecretArgs) -> Option<String> {
    let [path] = &typed.passphrase_file[..] else { return None };
    is_lasting(path).then(|| shell_quoted(&path_text(path)))
}

fn is_lasting(path: &Path) -> bool {
    path.is_file() && !path.starts_with("/dev") && !path.starts_with(JOB_FILES)
}

/// Yields the names for several secrets of one kind, such as `passphrase`, `passphrase-2` and `passphrase-3`.
pub(crate) fn secret_names(first: &str) -> impl Iterator<Item = String> {
    std::iter::once(first.to_owned()).chain((2..).map(move |number| format!("{first}-{number}")))
}

/// Reads the secret in the first line of a file. `what` describes the file in error messages.
pub(crate) fn secret_file(what: &str, path: &Path) -> Result<Secret, CliError> {
    first_line(whole_secret(what, path)?.reveal()).ok_or_else(|| empty_file_error(what, path))
}

/// Reads a secret that fills a whole file, such as a key.
pub(crate) fn whole_secret(what: &str, path: &Path) -> Result<Secret, CliError> {
    warn_if_readable_by_others(path);
    read_decoded(what, path)
}

/// Reads a file, and converts text with a byte order mark to plain UTF-8.
fn read_decoded(what: &str, path: &Path) -> Result<Secret, CliError> {
    let bytes = Zeroizing::new(read(path).map_err(|error| unreadable(what, path, &error))?);
    Ok(Secret::new(decode_text(&bytes).into_owned()))
}

fn empty_file_error(what: &str, path: &Path) -> CliError {
    CliError::Usage(format!("the first line of {what} {} is empty", escaped_path(path)))
}

/// Reads the unlock key in a file, and warns if other users can read the file.
pub(crate) fn unlock_key_file(path: &Path) -> Result<Secret, CliError> {
    warn_if_readable_by_others(path);
    unlock_key_in(path)
}

/// Finds the first unlock key in a file, which may contain the whole output of `docker swarm unlock-key`.
fn unlock_key_in(path: &Path) -> Result<Secret, CliError> {
    let text = read_decoded("unlock key file", path)?;
    if text.reveal().trim_ascii().is_empty() {
        return Err(empty_file_error("unlock key file", path));
    }
    let is_in_key = |byte: &u8| byte.is_ascii_alphanumeric() || b"-+/".contains(byte);
    let words = text.reveal().split(|byte| !is_in_key(byte)).filter(|word| word.starts_with(b"SWMKEY-"));
    words.map(|word| Secret::new(word.to_vec())).find(|key| UnlockKey::parse(key).is_some()).ok_or_else(|| {
        let path = escaped_path(path);
        CliError::Usage(format!(
            "{path} contains no unlock key; `docker swarm unlock-key` prints one, which is SWMKEY-1- followed by 43 characters"
        ))
    })
}

/// Refuses an address or a fingerprint, which is how gpg names a key.
fn refuse_name_in_keyring(path: &Path) -> Result<(), CliError> {
    let name = path.to_string_lossy();
    let digits = name.trim_start_matches("0x");
    let is_fingerprint = [8, 16, 40].contains(&digits.len()) && digits.bytes().all(|byte| byte.is_ascii_hexdigit());
    let is_address = name.contains('@') && !name.contains(['/', ':', '\n']);
    if (is_fingerprint || is_address) && !path.exists() {
        return Err(CliError::Usage(format!(
            "--secret-key takes a file, because veritar does not read gpg's keyring; export the key with `(umask 077; \
             gpg --export-secret-keys {} > backup.key)`, and use `--secret-key backup.key`",
            escaped(shell_quoted(&name).as_bytes())
        )));
    }
    Ok(())
}

fn unreadable(what: &str, path: &Path, error: &io::Error) -> CliError {
    // A colon suggests that the user put several paths into one environment variable.
    let is_list = error.kind() == io::ErrorKind::NotFound && path.as_os_str().as_encoded_bytes().contains(&b':');
    let help =
        if is_list { "; an environment variable can name only one file, so repeat the option for several" } else { "" };
    let name = escaped(before_secret(path.as_os_str().as_encoded_bytes()));
    CliError::Usage(format!("failed to read {what} {name}: {error}{help}"))
}

/// Returns the path of a systemd credential.
fn credential(name: &str) -> Result<PathBuf, CliError> {
    if name.is_empty() || name.contains('/') || name == ".." {
        return Err(CliError::Usage(format!("invalid credential name {name:?}")));
    }
    match std::env::var_os("CREDENTIALS_DIRECTORY").filter(|directory| !directory.is_empty()) {
        Some(directory) => Ok(PathBuf::from(directory).join(name)),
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
    read_whole(source, MAX_BYTES).map(|mut bytes| std::mem::take(&mut *bytes))
}

/// Returns the first line without its line ending, or `None` if it is empty.
fn first_line(text: &[u8]) -> Option<Secret> {
    let line = text.split(|byte| *byte == b'\n').next().unwrap_or_default();
    let line = line.strip_suffix(b"\r").unwrap_or(line);
    (!line.is_empty()).then(|| Secret::new(line.to_vec()))
}

fn warn_if_readable_by_others(path: &Path) {
    use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _};
    if let Ok(metadata) = std::fs::metadata(path)
        && metadata.is_file()
        && metadata.permissions().mode() & shared_bits(path, metadata.uid()) != 0
    {
        let shown = escaped_path(path);
        output::print_warning(&format!(
            "{shown} can be read by other users (mode {:03o}); change its mode to 0600",
            metadata.permissions().mode() & 0o777
        ));
    }
}

/// Returns the permission bits that expose a secret to other users. Group read access is accepted if this user does not
/// own the file, because that is how a Kubernetes pod reads its secrets.
fn shared_bits(path: &Path, owner: u32) -> u32 {
    let user = rustix::process::geteuid();
    // Kubernetes always lets the group of a job read its secrets.
    let can_be_private = (user.is_root() || user.as_raw() == owner) && !path.starts_with(JOB_FILES);
    if can_be_private { 0o077 } else { 0o027 }
}

/// Runs the passphrase command, and takes the passphrase from the first line of its output.
fn run(command: &str) -> io::Result<Passphrase> {
    debug!("running the passphrase command");
    let mut child =
        Command::new("sh").arg("-c").arg(command).stdin(Stdio::null()).stdout(Stdio::piped()).spawn_logged()?;
    let output = child.stdout.take().map_or_else(|| Ok(Vec::new()), read_all);
    let status = child.wait()?;
    let line = Passphrase::new("the output of the passphrase command".to_owned(), output?);
    if !status.success() {
        return Err(io::Error::other(format!("the passphrase command failed with {status}")));
    }
    line.ok_or_else(|| io::Error::other("the passphrase command printed nothing"))
}
