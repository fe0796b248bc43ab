//! Recognises the options that take a password.
//!
//! A long option says so by its name. A short one depends on the program: `-p5433` is a password for mysqldump, and a
//! port for pg_dump.

use std::ops::Range;

use veritar_core::base_name_str;

use super::values::is_secret_name;
use Form::{Attached, Flags, Login, Operand, Prompt, Value};

/// A way in which a program takes a password.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    /// The password is in the same word as this option.
    Attached(&'static str),
    /// The password is in the same word as this option, or in the next one.
    Value(&'static str),
    /// The value of this option consists of a user, this separator and the password.
    Login(&'static str, char),
    /// An operand has the form `user/password@database`.
    Operand,
    /// This option makes the program ask, so the next word is no password.
    Prompt(&'static str),
    /// These short options have no value, so another one can follow in the same word, as in `curl -su`.
    Flags(&'static str),
}

const PROGRAMS: &[(&str, &[Form])] = &[
    (
        "mysql mysqldump mysqlpump mysqladmin mysqlbinlog mysqlcheck mysqlsh mariadb mariadb-dump mariadb-admin",
        &[Attached("-p"), Prompt("-p"), Prompt("--password"), Flags("ABCEFKRcdflnqtvx")],
    ),
    ("pg_dump pg_dumpall pg_basebackup psql", &[Prompt("--password")]),
    ("mongo mongosh mongodump mongoexport mydumper xtrabackup mariabackup mariadb-backup", &[Value("-p")]),
    ("redis-cli valkey-cli", &[Value("-a")]),
    ("sqlcmd bcp", &[Value("-P")]),
    ("zip", &[Value("-P"), Flags("0123456789DXejkmqruvy")]),
    ("7z 7za 7zz rar", &[Attached("-p"), Attached("-hp")]),
    ("ldapsearch", &[Value("-w")]),
    ("influx", &[Value("-t")]),
    ("openssl", &[Value("-k"), Value("-K")]),
    (
        "curl etcdctl",
        &[Login("-u", ':'), Login("--user", ':'), Login("--proxy-user", ':'), Flags("#046GIJLNORSZfgijklnqsv")],
    ),
    ("lftp", &[Login("-u", ',')]),
    ("smbclient", &[Login("-U", '%'), Login("--user", '%')]),
    ("exp expdp rman sqlplus", &[Operand]),
];

/// The program that receives a word. It need not be the first word, as `docker exec db mysqldump` shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Program(&'static [Form]);

impl Program {
    pub(super) const UNKNOWN: Self = Self(&[]);

    /// Returns the program that receives the words after `word`.
    pub(super) fn after(self, word: &str, before: &[String]) -> Self {
        // This ends the options of a program such as kubectl, whose namespace may have been taken for the program.
        if word == "--" {
            return Self::UNKNOWN;
        }
        // A host or a user can have the name of a program.
        if self != Self::UNKNOWN && before.last().is_some_and(|last| last.starts_with('-')) {
            return self;
        }
        let name = base_name_str(word).trim_matches(['$', '{', '}']);
        let known = PROGRAMS.iter().find(|(names, _)| names.split(' ').any(|known| known.eq_ignore_ascii_case(name)));
        known.map_or(self, |(_, forms)| Self(forms))
    }

    /// Returns the place of the password in `word`, which follows the words `before`.
    pub(super) fn password_in(self, word: &str, before: &[String]) -> Option<Range<usize>> {
        let previous = before.last().map_or("", String::as_str);
        if let Some(place) = self.0.iter().find_map(|form| form.password_in(word, &self.without_flags(previous))) {
            return Some(place);
        }
        let last_option = self.without_flags(word);
        if let Some(place) = self.0.iter().find_map(|form| form.password_in(&last_option, "")) {
            return Some(word.len() - place.len()..word.len());
        }
        if self.0.iter().any(|form| matches!(form, Prompt(option) if *option == previous)) {
            return None;
        }
        if previous.starts_with('-') && is_secret_name(previous) && !is_option(word) && !self.has_password(before) {
            let start = if word.starts_with("pass:") { "pass:".len() } else { 0 };
            return Some(start..word.len());
        }
        if self == Self::UNKNOWN { in_short_option(word, before) } else { None }
    }

    /// Removes the joined flags from the start of a word. For curl, `-fsu` becomes `-u`.
    fn without_flags(self, word: &str) -> String {
        let flags = self.0.iter().find_map(|form| if let Flags(letters) = form { Some(*letters) } else { None });
        match word.strip_prefix('-').zip(flags) {
            Some((options, flags)) => format!("-{}", options.trim_start_matches(|letter| flags.contains(letter))),
            None => word.to_owned(),
        }
    }

    /// Whether the last of the `words` has its password already, as `-psecret` does, which looks like a long option.
    fn has_password(self, words: &[String]) -> bool {
        let Some((last, before)) = words.split_last() else { return false };
        let is_attached = self.0.iter().any(|form| form.password_in(&self.without_flags(last), "").is_some());
        is_attached || (self == Self::UNKNOWN && in_short_option(last, before).is_some())
    }
}

impl Form {
    fn password_in(self, word: &str, previous: &str) -> Option<Range<usize>> {
        let password = match self {
            Attached(option) => word.strip_prefix(option)?,
            Value(option) => value_of(option, word, previous)?,
            Login(option, separator) => value_of(option, word, previous)?.split_once(separator)?.1,
            Operand => return in_operand(word),
            Prompt(_) | Flags(_) => return None,
        };
        Some(word.len() - password.len()..word.len())
    }
}

/// Whether a command takes a password on standard input.
pub(super) fn reads_password(words: &[String]) -> bool {
    let is_sudo = words.first().is_some_and(|program| base_name_str(program) == "sudo");
    words
        .iter()
        .any(|word| (is_sudo && word == "-S") || word.starts_with("--passphrase-fd") || word == "--password-stdin")
}

/// Finds the value of `-p` if it follows `sshpass` or a user name, as in `dump.sh -u shop -p PASSWORD`.
fn in_short_option(word: &str, before: &[String]) -> Option<Range<usize>> {
    let (password, before_option) = match before.split_last()? {
        (last, earlier) if last == "-p" && !is_option(word) => (word, earlier),
        _ => (word.strip_prefix("-p")?, before),
    };
    let is_port_or_path = password.starts_with('/') || password.split(':').all(|part| part.parse::<u16>().is_ok());
    let is_password = match before_option {
        [.., program] if base_name_str(program) == "sshpass" => true,
        _ if is_port_or_path || matches!(word, "-password" | "-pass" | "-pw" | "-port") => false,
        [.., option, _] if option == "-u" => true,
        [.., user] => user.starts_with("-u") && user != "-u",
        [] => false,
    };
    is_password.then(|| word.len() - password.len()..word.len())
}

/// Returns the end of `word` that is the value of `option`.
fn value_of<'w>(option: &str, word: &'w str, previous: &str) -> Option<&'w str> {
    if previous == option && !is_option(word) {
        return Some(word);
    }
    let rest = word.strip_prefix(option)?;
    if option.starts_with("--") { rest.strip_prefix('=') } else { Some(rest) }
}

fn in_operand(word: &str) -> Option<Range<usize>> {
    let (user, rest) = word.split_once('/')?;
    let user = user.to_ascii_lowercase();
    let user = user.strip_prefix("userid=").unwrap_or(&user);
    if user.is_empty() || user.contains(['=', '@', '.', ' ']) {
        return None;
    }
    let start = word.len() - rest.len();
    Some(start..start + rest.rfind('@').unwrap_or(rest.len()))
}

/// A longer word with one dash may be a password.
fn is_option(word: &str) -> bool {
    word.starts_with("--") || (word.starts_with('-') && word.len() <= 2)
}
