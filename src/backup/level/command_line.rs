//! Reads what a backup command says about its own output: whether tar makes increments, and what is left out.
//!
//! The command can be a shell script, or start tar through other programs. It is only split into words, and nothing is
//! expanded. What this misses, the archive itself can still show.

use std::path::PathBuf;

use veritar_core::base_name_str;
use veritar_history::document::Scope;

/// The short options of GNU tar that take a value.
const OPTIONS_WITH_VALUE: &str = "bCfFgHIKLNTVX";

/// The options of tar, rsync and the dump programs whose value names what is left out.
const EXCLUSIONS: [&str; 7] = [
    "--exclude",
    "--exclude-database",
    "--exclude-schema",
    "--exclude-table",
    "--exclude-table-data",
    "--ignore-database",
    "--ignore-table",
];

/// The way in which a command makes incremental backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IncrementalMode {
    /// tar leaves out the files that are older than a date.
    Newer,
    /// tar starts a new snapshot file, so the archive is a full backup.
    LevelZero,
    /// tar compares the files with a snapshot file. The path is known if the command names one, exactly once.
    Snapshot(Option<PathBuf>),
}

/// The simple commands in a command line, each as its words.
pub(crate) struct CommandLine(Vec<Vec<String>>);

impl CommandLine {
    /// Reads a program and its arguments. A word with spaces is also read as a script, unless tar receives it.
    pub(crate) fn of_words(words: Vec<String>) -> Self {
        let scripts = words.iter().take_while(|word| !is_tar(word)).filter(|word| word.contains(char::is_whitespace));
        let mut commands: Vec<Vec<String>> = scripts.flat_map(|script| Self::of_script(script).0).collect();
        commands.push(words);
        Self(commands)
    }

    /// Reads a script. Quotes are dropped, so that a script inside a script is read too.
    pub(crate) fn of_script(script: &str) -> Self {
        let script = script.replace("\\\n", " ").replace(['\'', '"'], "");
        let words = |command: &str| command.split_whitespace().map(str::to_owned).collect();
        Self(script.split([';', '|', '&', '\n', '(', ')', '`']).map(words).collect())
    }

    pub(crate) fn incremental_mode(&self) -> Option<IncrementalMode> {
        let options: Vec<TarOption<'_>> = self.0.iter().flat_map(|words| tar_options(words)).collect();
        if options.contains(&TarOption::Newer) {
            return Some(IncrementalMode::Newer);
        }
        let snapshots: Vec<&str> = options
            .iter()
            .filter_map(|option| if let TarOption::Snapshot(path) = option { Some(*path) } else { None })
            .collect();
        match snapshots[..] {
            [] => None,
            ["/dev/null"] => Some(IncrementalMode::LevelZero),
            [_] if options.contains(&TarOption::LevelZero) => Some(IncrementalMode::LevelZero),
            [path] => {
                // Another mention may delete or replace the file before tar reads it.
                let words = self.0.iter().flatten().filter(|word| !word.contains(char::is_whitespace));
                let mentions = words.filter(|word| word.ends_with(base_name_str(path))).count();
                Some(IncrementalMode::Snapshot((mentions <= 1).then(|| path.into())))
            }
            _ => Some(IncrementalMode::Snapshot(None)),
        }
    }

    /// Adds the options that leave something out to `scope`. The file of `--exclude-from` is often temporary, so such
    /// options count without their values.
    pub(crate) fn add_exclusions_to(&self, scope: &mut Scope) {
        for words in &self.0 {
            let mut words = words.iter().map(String::as_str);
            while let Some(word) = words.next() {
                let (name, value) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
                if EXCLUSIONS.contains(&name) {
                    scope.add_exclusion(value.or_else(|| words.next()).unwrap_or_default().as_bytes());
                } else if name.starts_with("--exclude-") {
                    scope.add_exclusion(name.as_bytes());
                } else if name == "--one-file-system" {
                    scope.set_one_file_system();
                }
            }
        }
    }
}

#[derive(Debug, PartialEq, Eq)]
enum TarOption<'a> {
    Newer,
    LevelZero,
    Snapshot(&'a str),
}

fn is_tar(word: &str) -> bool {
    !word.contains(char::is_whitespace) && matches!(base_name_str(word), "tar" | "gtar" | "gnutar" | "bsdtar")
}

/// Returns the options of tar in one simple command, as far as they are about increments.
fn tar_options(words: &[String]) -> Vec<TarOption<'_>> {
    let mut words = words.iter().map(String::as_str).skip_while(|word| !is_tar(word)).skip(1).peekable();
    let mut options = Vec::new();
    let short_option = |letter, value| match letter {
        'g' => Some(TarOption::Snapshot(value)),
        'N' => Some(TarOption::Newer),
        _ => None,
    };

    // In the traditional style, as in `tar cgf SNAPSHOT -`, the values follow the letters in their order.
    let letters = words.next_if(|word| !word.starts_with('-')).unwrap_or_default();
    for letter in letters.chars().filter(|letter| OPTIONS_WITH_VALUE.contains(*letter)) {
        options.extend(words.next().and_then(|value| short_option(letter, value)));
    }

    while let Some(word) = words.next().filter(|word| *word != "--") {
        if word.starts_with("--") {
            let (name, value) = word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)));
            // GNU tar accepts abbreviations.
            if name.starts_with("--listed") {
                options.extend(value.or_else(|| words.next()).map(TarOption::Snapshot));
            } else if name.starts_with("--newer") || name.starts_with("--after") {
                options.push(TarOption::Newer);
            } else if name == "--level" && value.or_else(|| words.next()) == Some("0") {
                options.push(TarOption::LevelZero);
            }
        } else if let Some(letters) = word.strip_prefix('-')
            && let Some((position, letter)) =
                letters.char_indices().find(|(_, letter)| OPTIONS_WITH_VALUE.contains(*letter))
        {
            let attached = letters.get(position + 1..).filter(|value| !value.is_empty());
            options.extend(attached.or_else(|| words.next()).and_then(|value| short_option(letter, value)));
        }
    }
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The forms are those of "The Three Option Styles" in the manual of GNU tar.
    #[test]
    fn each_style_of_options_is_read() {
        let known = |path: &str| Some(IncrementalMode::Snapshot(Some(path.into())));
        let cases: [(&[&str], _); 16] = [
            (&["tar", "-g", "state", "-c", "app"], known("state")),
            (&["/bin/tar", "-czg/var/state", "app"], known("/var/state")),
            (&["tar", "cfg", "-", "state", "app"], known("state")),
            (&["nice", "tar", "--listed-incremental", "my state", "-c", "app"], known("my state")),
            (&["sh", "-c", "cd /srv && tar -c --listed-incremental='state' app | gzip"], known("state")),
            (&["sh", "-c", "cp full state; tar -cg state app"], Some(IncrementalMode::Snapshot(None))),
            (&["sh", "-c", "tar -cg one a; tar -cg two b"], Some(IncrementalMode::Snapshot(None))),
            (&["tar", "-g", "state", "--level=0", "-c", "app"], Some(IncrementalMode::LevelZero)),
            (&["tar", "-g", "/dev/null", "-c", "app"], Some(IncrementalMode::LevelZero)),
            (&["tar", "-c", "--newer-mtime=2 days ago", "app"], Some(IncrementalMode::Newer)),
            (&["ssh", "host", "tar -cN ./stamp app"], Some(IncrementalMode::Newer)),
            (&["tar", "-cflog", "app"], None),
            (&["tar", "-C", "-g", "-c", "app"], None),
            (&["tar", "-c", "--", "-g", "app"], None),
            (&["pg_dumpall", "-g"], None),
            (&["sh", "-c", "tar -c app | sort -g"], None),
        ];
        for (words, expected) in cases {
            let line = CommandLine::of_words(words.iter().map(|word| (*word).to_owned()).collect());
            assert_eq!(line.incremental_mode(), expected, "{words:?}");
        }
    }
}
