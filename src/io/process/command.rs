//! Describes a command to run, and formats it as a shell command for messages and receipts.

use std::ffi::{OsStr, OsString};
use std::fmt::Write as _;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use veritar_core::{Secret, escaped_message};

use super::executables::{find_executables, is_executable};
use super::{MaskedCommand, Redactor, program_name};

/// The text that replaces a secret in messages.
pub const REDACTED: &str = "[secret]";

const DEFAULT_STALL_TIMEOUT: Duration = Duration::from_mins(10);

/// This matches the default of `docker stop`.
const DEFAULT_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// The value of an environment variable. Serializing a secret is an error.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum EnvValue {
    /// A value that is shown in messages.
    Plain(OsString),
    /// A value that is hidden in messages. The program's user and root can still read it in `/proc/PID/environ`.
    #[serde(skip)]
    Secret(Secret),
}

/// A program with its arguments, environment, input and time limits. Its input is not serialized.
///
/// A new field needs a default: during an upgrade, a run can pass commands to a process of the next version.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Command {
    /// A path, or a name that is looked up in `PATH`.
    pub program: OsString,
    /// The arguments, which every user of the machine can see.
    pub args: Vec<OsString>,
    /// Environment variables in addition to veritar's own. `VERITAR_*` is never inherited.
    pub env: Vec<(OsString, EnvValue)>,
    /// Whether the program inherits the locale. Otherwise `LC_ALL` is `C`, so that veritar can read its messages.
    #[serde(default)]
    pub keeps_locale: bool,
    /// The content of stdin. If it is `None`, stdin is `/dev/null`.
    #[serde(skip)]
    pub stdin: Option<Secret>,
    /// A file or directory that the program writes. A change to it counts as output, and so prevents the stall timeout.
    #[serde(default)]
    pub output: Option<PathBuf>,
    /// The program is terminated if it writes nothing to stdout or stderr for this long.
    pub stall_timeout: Duration,
    /// The time between SIGTERM and SIGKILL.
    pub grace_period: Duration,
    /// Whether a second process sends SIGTERM if veritar itself is killed.
    pub has_watchdog: bool,
    /// Whether a timeout terminates only the program itself, so that the processes it has started survive.
    pub keeps_descendants: bool,
    /// Whether the output includes what background processes write after the program has exited.
    #[serde(default)]
    pub waits_for_background: bool,
}

impl Command {
    /// Creates a command that runs `program` without arguments.
    pub fn new(program: impl Into<OsString>) -> Self {
        Self {
            program: program.into(),
            args: Vec::new(),
            env: Vec::new(),
            keeps_locale: false,
            stdin: None,
            output: None,
            stall_timeout: DEFAULT_STALL_TIMEOUT,
            grace_period: DEFAULT_GRACE_PERIOD,
            has_watchdog: false,
            keeps_descendants: false,
            waits_for_background: false,
        }
    }

    /// Adds an argument.
    pub fn arg(mut self, arg: impl Into<OsString>) -> Self {
        self.args.push(arg.into());
        self
    }

    /// Adds arguments.
    pub fn args<T: Into<OsString>>(mut self, args: impl IntoIterator<Item = T>) -> Self {
        self.args.extend(args.into_iter().map(Into::into));
        self
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: impl Into<OsString>, value: impl Into<OsString>) -> Self {
        self.env.push((name.into(), EnvValue::Plain(value.into())));
        self
    }

    /// Sets an environment variable whose value is not shown.
    pub fn secret_env(mut self, name: impl Into<OsString>, value: Secret) -> Self {
        self.env.push((name.into(), EnvValue::Secret(value)));
        self
    }

    /// Sets the content of stdin.
    pub fn stdin(mut self, secret: Secret) -> Self {
        self.stdin = Some(secret);
        self
    }

    /// Sets the file or directory that the program writes.
    pub fn writing_to(mut self, path: &Path) -> Self {
        self.output = Some(path.to_owned());
        self
    }

    /// Sets the [stall timeout](Self::stall_timeout).
    pub fn stall_timeout(mut self, timeout: Duration) -> Self {
        self.stall_timeout = timeout;
        self
    }

    /// Sets the time between SIGTERM and SIGKILL.
    pub fn grace_period(mut self, period: Duration) -> Self {
        self.grace_period = period;
        self
    }

    /// Adds a watchdog process, which sends SIGTERM to the program if veritar itself is killed.
    pub fn with_watchdog(mut self) -> Self {
        self.has_watchdog = true;
        self
    }

    /// Makes a timeout terminate only the program itself, and not the processes that it has started.
    pub fn keeping_descendants(mut self) -> Self {
        self.keeps_descendants = true;
        self
    }

    /// Returns whether the program exists and can be executed.
    pub fn is_installed(&self) -> bool {
        if self.program.as_bytes().contains(&b'/') {
            return is_executable(Path::new(&self.program));
        }
        find_executables(&self.program, &[]).next().is_some()
    }

    /// Names the program for a message. The arguments are left out, because they can have a password in any form.
    pub fn name(&self) -> String {
        program_name(&self.describe())
    }

    /// Formats the command in shell syntax on one line, with [`REDACTED`] in place of secrets and known passwords.
    pub fn describe(&self) -> String {
        MaskedCommand::of(&self.unmasked_line()).line
    }

    /// Like [`Self::describe`], but with the passwords in the arguments. The result must be neither shown nor stored.
    pub fn unmasked_line(&self) -> String {
        let mut line = String::new();
        for (name, value) in &self.env {
            let value = match value {
                EnvValue::Plain(value) => quoted(value),
                EnvValue::Secret(_) => quoted(OsStr::new(REDACTED)),
            };
            // Writing to a string cannot fail.
            let _ = write!(line, "{}={value} ", quoted(name));
        }
        line.push_str(&quoted(&self.program));
        for arg in &self.args {
            line.push(' ');
            line.push_str(&quoted(arg));
        }
        if self.stdin.is_some() {
            // If someone pastes this into a shell, it fails with "no such file" instead of using a wrong passphrase.
            let _ = write!(line, " < {}", quoted(OsStr::new(REDACTED)));
        }
        line
    }

    /// Returns a redactor for all secrets that the program receives.
    pub(super) fn redactor(&self) -> Redactor {
        let passwords = MaskedCommand::of(&self.unmasked_line()).passwords;
        let variables = self.env.iter().filter_map(|(_, value)| match value {
            EnvValue::Secret(secret) => Some(secret),
            EnvValue::Plain(_) => None,
        });
        let mut redactor = Redactor::new(variables.chain(&self.stdin).chain(&passwords));
        for (name, value) in std::env::vars_os() {
            let value = Secret::new(value.into_encoded_bytes());
            redactor.add_guessed(&super::passwords::in_variable(name.as_bytes(), value.reveal()));
        }
        redactor
    }
}

/// Quotes a word for the shell, if it needs quotes.
pub(super) fn quoted(word: &OsStr) -> String {
    let bytes = word.as_bytes();
    let is_plain = |byte: &u8| byte.is_ascii_alphanumeric() || b"_-./:,@%+=".contains(byte);
    if let Some(text) = word.to_str() {
        if !text.is_empty() && bytes.iter().all(is_plain) {
            return text.to_owned();
        }
        if escaped_message(text) == text {
            return format!("'{}'", text.replace('\'', "'\\''"));
        }
    }
    // Control characters and invalid UTF-8 need the `$'…'` syntax of POSIX 2024.
    let mut quoted = String::from("$'");
    for byte in bytes {
        let _ = match byte {
            b'\'' | b'\\' => write!(quoted, "\\{}", char::from(*byte)),
            b'\n' => write!(quoted, "\\n"),
            b' '..=b'~' => write!(quoted, "{}", char::from(*byte)),
            // An octal escape has exactly three digits, whereas `\x` would also consume any hexadecimal digits that
            // follow.
            _ => write!(quoted, "\\{byte:03o}"),
        };
    }
    quoted.push('\'');
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn words_are_quoted_for_the_shell() {
        for (word, expected) in [
            (&b"--ucp-url"[..], "--ucp-url"),
            (b"https://a.b:443/c", "https://a.b:443/c"),
            (b"", "''"),
            (b"a b", "'a b'"),
            (b"$(id)", "'$(id)'"),
            (b"it's", "'it'\\''s'"),
            (b"a\\b", "'a\\b'"),
            (b"~/x", "'~/x'"),
            (b"a\nb", "$'a\\nb'"),
            (b"\x1b[31m1", "$'\\033[31m1'"),
            (b"\xff'", "$'\\377\\''"),
            ("Öl".as_bytes(), "'Öl'"),
        ] {
            assert_eq!(quoted(OsStr::from_bytes(word)), expected);
        }
    }
}
