//! Names programs without their arguments, in messages and in the debug log.

use std::ffi::OsStr;
use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::Path;
use std::process::{Child, Command};

use tracing::debug;
use veritar_core::escaped_message;

use super::words::simple_commands;

/// The subcommands of these programs are shown. Other arguments never are, because they can contain a password.
const WITH_SUBCOMMANDS: [&str; 3] = ["docker", "kubectl", "systemctl"];

const MAX_SUBCOMMAND_WORDS: usize = 2;

/// Adds the debug log to [`Command::spawn`].
pub trait SpawnLogged {
    /// Starts the program, and logs its name and process ID.
    ///
    /// # Errors
    /// The program could not be started. Its name is not logged then, because it may be a whole command line.
    fn spawn_logged(&mut self) -> io::Result<Child>;
}

impl SpawnLogged for Command {
    fn spawn_logged(&mut self) -> io::Result<Child> {
        let child = self.spawn()?;
        debug!("started `{}` as process {}", public_words(self.get_program(), self.get_args()), child.id());
        Ok(child)
    }
}

/// Names the program of a `line` in the format of [`Command::describe`](super::Command::describe).
pub fn program_name(line: &str) -> String {
    let words = simple_commands(line.as_bytes()).into_iter().next().unwrap_or_default();
    let start = words.iter().position(|word| !word.bytes.contains(&b'=')).unwrap_or(0);
    let mut words = words.iter().skip(start).map(|word| OsStr::from_bytes(&word.bytes));
    let program = words.next().unwrap_or_default();

    // A whole command line may have been given in place of the program.
    match program.to_string_lossy().split_once([' ', '\t', '\n', '=']) {
        Some((first, _)) => format!("{}…", escaped_message(first)),
        None => escaped_message(&public_words(program, words)),
    }
}

fn public_words<'a>(program: &OsStr, arguments: impl Iterator<Item = &'a OsStr>) -> String {
    let program = Path::new(program);
    let mut words = vec![program.to_string_lossy()];
    if WITH_SUBCOMMANDS.iter().any(|name| program.ends_with(name)) {
        let arguments = arguments.take(MAX_SUBCOMMAND_WORDS).map(|word| word.to_string_lossy());
        words.extend(arguments.take_while(|word| word.bytes().all(|byte| byte.is_ascii_lowercase())));
    }
    words.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_subcommands_of_known_programs_are_shown() {
        for (line, expected) in [
            ("mysqldump secret", "mysqldump"),
            ("/bin/docker swarm unlock secret", "/bin/docker swarm unlock"),
            ("docker login -p secret", "docker login"),
            ("kubectl --token secret exec", "kubectl"),
        ] {
            assert_eq!(program_name(line), expected);
        }
    }
}
