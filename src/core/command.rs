//! Builds every command of veritar that is printed for the user to run.

use std::ffi::{OsStr, OsString};
use std::fmt;
use std::path::PathBuf;

use crate::openssl::OpensslOptions;
use crate::text::{shell_quoted_bytes, shell_quoted_path, without_url_secrets};

/// The values of these options are secret themselves, or are gone when the run has ended.
const UNREPEATABLE_OPTIONS: [&str; 3] = ["--passphrase-command", "--passphrase-fd", "--passphrase-credential"];

const SUPPLY_URL_SECRET: &str = "complete the URL with any password or query";
const SUPPLY_INPUT: &str = "pipe the archive into this command";

/// A command of veritar that can be pasted into bash. It has no secret and no control character. If the user must
/// supply something, a comment at its end says so.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct PrintedCommand {
    /// The quoted words of the pipeline.
    words: Vec<String>,
    /// The quoted operands that follow all options.
    operands: Vec<String>,
    has_operand_with_dash: bool,
    to_supply: Vec<String>,
}

/// The options with which the user has opened an archive.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Opening {
    /// The options that name a file with a secret, if that file outlasts the run.
    pub secret_files: Vec<(&'static str, PathBuf)>,
    /// An option that has supplied a secret, but cannot be repeated.
    pub unrepeatable_secret: Option<&'static str>,
    /// The value of `--openssl-enc`.
    pub openssl: Option<OpensslOptions>,
    /// Whether `--allow-unauthenticated` was given.
    pub allows_unauthenticated: bool,
    /// The values of `--limit`.
    pub limits: Vec<String>,
}

impl Opening {
    /// Returns the options for input that is not encrypted.
    #[must_use]
    pub fn without_secrets(&self) -> Self {
        Self { openssl: self.openssl, limits: self.limits.clone(), ..Self::default() }
    }

    /// Returns the options as quoted words.
    #[must_use]
    pub fn words(&self) -> Vec<String> {
        let mut words = Vec::new();
        for (option, path) in &self.secret_files {
            words.extend([(*option).to_owned(), shell_quoted_path(path.as_os_str())]);
        }
        if let Some(options) = self.openssl {
            words.extend(["--openssl-enc".to_owned(), quoted(options.to_string().as_ref())]);
        }
        if self.allows_unauthenticated {
            words.push("--allow-unauthenticated".to_owned());
        }
        for limit in &self.limits {
            words.extend(["--limit".to_owned(), quoted(limit.as_ref())]);
        }
        words
    }
}

fn quoted(word: &OsStr) -> String {
    shell_quoted_bytes(word.as_encoded_bytes())
}

impl PrintedCommand {
    /// Starts a command, such as `cat` or `backup files`.
    pub fn new(subcommand: &'static str) -> Self {
        Self::without_subcommand().flag(subcommand)
    }

    fn without_subcommand() -> Self {
        let words = vec!["veritar".to_owned()];
        Self { words, operands: Vec::new(), has_operand_with_dash: false, to_supply: Vec::new() }
    }

    /// Repeats the `arguments` that the user has typed after the name of the program.
    pub fn typed(arguments: &[OsString]) -> Self {
        let mut command = Self::without_subcommand();
        let mut arguments = arguments.iter();
        while let Some(argument) = arguments.next() {
            let text = argument.to_string_lossy();
            let (name, attached) = text.split_once('=').map_or((&*text, None), |(name, value)| (name, Some(value)));
            let value = attached.map(OsStr::new).or(arguments.as_slice().first().map(OsString::as_os_str));
            let takes_secret = ["--passphrase-file", "--secret-key", "--unlock-key-file"].contains(&name);
            if text == "--" {
                return arguments.fold(command, Self::operand);
            } else if UNREPEATABLE_OPTIONS.contains(&name) || (takes_secret && value.is_some_and(is_pipe)) {
                if attached.is_none() {
                    arguments.next();
                }
                command = command.supply_option(name);
            } else if text == "-" || is_pipe(argument) {
                command = command.standard_input();
            } else {
                let word = command.without_secret(argument);
                command.words.push(word);
            }
        }
        command
    }

    /// Quotes `word`, and hides the secrets of a URL.
    fn without_secret(&mut self, word: &OsStr) -> String {
        let text = word.to_string_lossy();
        let hidden = without_url_secrets(&text);
        if hidden == text {
            return quoted(word);
        }
        self.supply(SUPPLY_URL_SECRET);
        quoted(hidden.as_ref())
    }

    fn supply(&mut self, what: &str) {
        if !self.to_supply.iter().any(|known| known == what) {
            self.to_supply.push(what.to_owned());
        }
    }

    fn supply_option(mut self, option: &str) -> Self {
        self.supply(&format!("add your {option}"));
        self
    }

    /// Adds a path or URL.
    pub fn path(mut self, path: impl AsRef<OsStr>) -> Self {
        self.words.push(shell_quoted_path(path.as_ref()));
        self
    }

    /// Adds several paths or URLs.
    pub fn paths(self, paths: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        paths.into_iter().fold(self, Self::path)
    }

    /// Adds a URL from which the password or query was removed.
    pub fn url_without_secret(mut self, url: &str) -> Self {
        self.supply(SUPPLY_URL_SECRET);
        self.path(url)
    }

    /// Adds `-` for an archive that came from a pipe.
    pub fn standard_input(mut self) -> Self {
        self.supply(SUPPLY_INPUT);
        self.flag("-")
    }

    /// Adds an option without a value.
    pub fn flag(mut self, name: &'static str) -> Self {
        self.words.push(name.to_owned());
        self
    }

    /// Adds an option with its value.
    pub fn option(mut self, name: &str, value: impl AsRef<OsStr>) -> Self {
        let (name, value) = (quoted(name.as_ref()), value.as_ref());
        if value.as_encoded_bytes().starts_with(b"-") {
            self.words.push(format!("{name}={}", quoted(value)));
        } else {
            self.words.extend([name, quoted(value)]);
        }
        self
    }

    /// Adds an option that only takes a local file. For a pipe or a URL, the user is asked to supply one.
    pub fn file_option(self, name: &str, path: &str) -> Self {
        if is_pipe(path.as_ref()) || path == "-" || path.contains("://") {
            self.supply_option(name)
        } else {
            self.option(name, path)
        }
    }

    /// Adds an option once for each of the `values`.
    pub fn options(self, name: &str, values: impl IntoIterator<Item = impl AsRef<OsStr>>) -> Self {
        values.into_iter().fold(self, |command, value| command.option(name, value))
    }

    /// Removes an option with its value.
    pub fn without_option(mut self, name: &str) -> Self {
        while let Some(position) = self.words.iter().position(|word| word == name) {
            self.words.drain(position..self.words.len().min(position.saturating_add(2)));
        }
        // A short option needs no `=` before its value.
        let attached = if name.starts_with("--") { format!("{name}=") } else { name.to_owned() };
        self.words.retain(|word| !word.trim_start_matches(['$', '\'']).starts_with(&attached));
        self
    }

    /// Adds an operand that must not be changed, such as the name of a member. It follows all options.
    pub fn operand(mut self, operand: impl AsRef<OsStr>) -> Self {
        self.has_operand_with_dash |= operand.as_ref().as_encoded_bytes().starts_with(b"-");
        let word = self.without_secret(operand.as_ref());
        self.operands.push(word);
        self
    }

    /// Adds the options that open an archive.
    pub fn opening(mut self, opening: &Opening) -> Self {
        self.words.extend(opening.words());
        match opening.unrepeatable_secret {
            Some(option) => self.supply_option(option),
            None => self,
        }
    }

    /// Adds text that is already quoted for bash, such as a path with a variable in a restore step.
    pub fn shell_text(mut self, text: impl fmt::Display) -> Self {
        let text = text.to_string();
        if !text.trim().is_empty() {
            self.words.push(text.trim().to_owned());
        }
        self
    }

    /// Passes the output of this command to `next`.
    pub fn piped_into(mut self, next: Self) -> Self {
        for what in &next.to_supply {
            self.supply(what);
        }
        let words = [self.all_words(), vec!["|".to_owned()], next.words].concat();
        Self { words, to_supply: self.to_supply, ..next }
    }

    fn all_words(&self) -> Vec<String> {
        let separator = self.has_operand_with_dash.then(|| "--".to_owned());
        self.words.iter().cloned().chain(separator).chain(self.operands.iter().cloned()).collect()
    }
}

/// Whether `path` is that of a process substitution.
fn is_pipe(path: &OsStr) -> bool {
    ["/dev/fd/", "/proc/self/fd/", "/dev/stdin"].iter().any(|prefix| path.to_string_lossy().starts_with(prefix))
}

impl fmt::Display for PrintedCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.all_words().join(" "))?;
        if !self.to_supply.is_empty() {
            write!(f, " # {}", self.to_supply.join(", and "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(line: &str) -> PrintedCommand {
        PrintedCommand::typed(&line.split(' ').map(OsString::from).collect::<Vec<_>>())
    }

    #[test]
    fn no_word_can_be_taken_for_an_option() {
        let command = PrintedCommand::new("cat").path("-a b").operand("-m").option("--inside", "-i");
        assert_eq!(command.to_string(), "veritar cat './-a b' --inside=-i -- -m");
    }

    #[test]
    fn a_typed_command_loses_its_secrets() {
        let command = typed("extract https://me:word@host/a?sig=1 --passphrase-command=echo --to=x -C y -- -m");
        assert_eq!(
            command.without_option("--to").without_option("-C").flag("--salvage").to_string(),
            "veritar extract 'https://me:***@host/a?***' --salvage -- -m \
             # complete the URL with any password or query, and add your --passphrase-command"
        );
        assert_eq!(
            typed("verify /dev/fd/62 --passphrase-file /dev/fd/63 --secret-key key").to_string(),
            "veritar verify - --secret-key key # pipe the archive into this command, and add your --passphrase-file"
        );
    }
}
