//! Notes in the debug log which programs are started.

use std::io;
use std::path::Path;
use std::process::{Child, Command};

use tracing::debug;

/// The subcommands of these programs are logged. Other arguments never are, because they can contain a password.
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
        debug!("started `{}` as process {}", public_words(self), child.id());
        Ok(child)
    }
}

fn public_words(command: &Command) -> String {
    let program = Path::new(command.get_program());
    let mut words = vec![program.to_string_lossy()];
    if WITH_SUBCOMMANDS.iter().any(|name| program.ends_with(name)) {
        let arguments = command.get_args().take(MAX_SUBCOMMAND_WORDS).map(|word| word.to_string_lossy());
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
            let mut words = line.split(' ');
            assert_eq!(public_words(Command::new(words.next().unwrap()).args(words)), expected);
        }
    }
}
