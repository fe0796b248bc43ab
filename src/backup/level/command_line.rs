//! Reads what a backup command says about its own output: whether tar makes increments, and what is left out.
//!
//! The command can be a shell script, or start tar through other programs. It is only split into words, and nothing is
//! expanded. What this misses, the archive itself can still show.

use std::path::PathBuf;

use veritar_core::base_name_str;
use veritar_history::document::Scope;

use super::SourceTree;

/// The short options of GNU tar that take a value.
const OPTIONS_WITH_VALUE: &str = "bCfFgHIKLNTVX";

/// Another name of `--newer`.
const AFTER_DATE: &str = "--after-date";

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

/// The options that leave out a whole kind of data, or whose value is often a temporary file.
const OMITTING_FLAGS: [&str; 4] = ["--data-only", "--no-data", "--schema-only", "--exclude-"];

/// The way in which a command makes incremental backups.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum IncrementalMode {
    /// tar may leave out the files that are older than a date. The path is known if the time of one file is that date.
    Newer(Option<PathBuf>),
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

    /// Reads a script. Quotes are dropped, so that a script inside a script is read too. A shell's way of splitting
    /// would hide the tar in `ssh HOST 'tar …'`, and so pass an increment as a full backup.
    pub(crate) fn of_script(script: &str) -> Self {
        let script = script.replace("\\\n", " ").replace(['\'', '"'], "");
        let words = |command: &str| command.split_whitespace().map(str::to_owned).collect();
        Self(script.split([';', '|', '&', '\n', '(', ')', '`']).map(words).collect())
    }

    pub(crate) fn incremental_mode(&self) -> Option<IncrementalMode> {
        let (mut dates, mut snapshots, mut is_level_zero) = (Vec::new(), Vec::new(), false);
        for argument in self.0.iter().flat_map(|words| tar_arguments(words)) {
            match argument {
                TarArgument::Newer(date) => dates.push(date),
                TarArgument::Snapshot(path) => snapshots.push(path),
                TarArgument::LevelZero => is_level_zero = true,
                _ => {}
            }
        }
        match (&dates[..], &snapshots[..]) {
            ([], []) => self.mentions_newer().then_some(IncrementalMode::Newer(None)),
            ([date], _) if date.starts_with(['/', '.']) => Some(IncrementalMode::Newer(self.if_mentioned_once(date))),
            ([_, ..], _) => Some(IncrementalMode::Newer(None)),
            ([], [path]) if is_level_zero || *path == "/dev/null" => Some(IncrementalMode::LevelZero),
            ([], [path]) => Some(IncrementalMode::Snapshot(self.if_mentioned_once(path))),
            ([], _) => Some(IncrementalMode::Snapshot(None)),
        }
    }

    /// Whether the command is tar itself, and packs all files below its operands. An option that selects by a date or
    /// by a list, or that removes the packed files, can leave only the latest changes.
    pub(crate) fn is_plain_tar(&self) -> bool {
        /// The shortest abbreviations of those options in GNU tar and bsdtar.
        const SELECTING: [&str; 9] = [
            "--files",
            "--exclude-fr",
            "--remo",
            "--star",
            "--older",
            "--incr",
            "--include",
            "--add-file",
            "--no-recurs",
        ];

        let mut commands = self.0.iter().filter(|words| !words.is_empty());
        let (Some(words), None) = (commands.next(), commands.next()) else { return false };
        let Some((program, arguments)) = words.split_first() else { return false };
        let selects = |word: &String| word.starts_with('@') || SELECTING.iter().any(|option| word.starts_with(option));
        let has_list = tar_arguments(words)
            .iter()
            .any(|argument| matches!(argument, TarArgument::ExcludeFrom | TarArgument::FilesFrom));
        is_tar(program) && self.incremental_mode().is_none() && !has_list && !arguments.iter().any(selects)
    }

    /// Returns the value of `--newer`, if the command runs only one tar, and always gives it that option.
    pub(crate) fn only_date(&self) -> Option<String> {
        let mut tars = self.0.iter().filter(|words| words.iter().any(|word| is_tar(word)));
        let (Some(words), None) = (tars.next(), tars.next()) else { return None };
        tar_arguments(words).into_iter().find_map(|argument| match argument {
            TarArgument::Newer(date) => Some(date.to_owned()),
            _ => None,
        })
    }

    /// Whether `--newer` stands anywhere, such as after a substitution, in a variable, or among a script's arguments.
    fn mentions_newer(&self) -> bool {
        let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && letter != '-';
        let has_option = |words: &[String], is_wanted: fn(&str) -> bool| {
            words.iter().flat_map(|word| word.split(is_separator)).any(is_wanted)
        };
        // Other programs have `-N` too, so it only counts among words that no program begins.
        let has_no_program = |words: &[String]| {
            let first_option = words.iter().position(|word| word.starts_with('-') || word.contains("=-"));
            first_option == Some(0)
        };
        let has_tar = self.0.iter().flatten().any(|word| is_tar(word));
        self.0.iter().any(|words| {
            has_option(words, |name| is_newer_option(name) && (name.starts_with("--newer") || name == AFTER_DATE))
                || (has_tar && has_no_program(words) && has_option(words, |name| name == "-N" || is_newer_option(name)))
        })
    }

    /// Another mention may delete or replace the file before tar reads it.
    fn if_mentioned_once(&self, path: &str) -> Option<PathBuf> {
        let words = self.0.iter().flatten().filter(|word| !word.contains(char::is_whitespace));
        let mentions = words.filter(|word| word.ends_with(base_name_str(path))).count();
        (mentions <= 1).then(|| path.into())
    }

    /// Returns the files and directories that tar is given. The list can have other words, such as those of a shell.
    pub(crate) fn tar_operands(&self) -> Vec<PathBuf> {
        let mut operands = Vec::new();
        for words in &self.0 {
            let mut directory = PathBuf::new();
            for argument in tar_arguments(words) {
                match argument {
                    TarArgument::Directory(path) => directory.push(path),
                    TarArgument::Operand(path) => operands.push(directory.join(path)),
                    _ => {}
                }
            }
        }
        operands
    }

    pub(crate) fn source_tree(&self) -> SourceTree {
        SourceTree::of_words(self.0.iter().flatten().map(String::as_str))
    }

    /// Adds the options that leave something out to `scope`.
    pub(crate) fn add_exclusions_to(&self, scope: &mut Scope) {
        for command in &self.0 {
            if tar_arguments(command).contains(&TarArgument::ExcludeFrom) {
                scope.add_exclusion(b"--exclude-from");
            }
            add_pg_dump_selection(command, scope);

            let mut words = command.iter().map(String::as_str);
            while let Some(word) = words.next() {
                let (name, value) = split_long_option(word);
                if EXCLUSIONS.contains(&name) {
                    scope.add_exclusion(value.or_else(|| words.next()).unwrap_or_default().as_bytes());
                } else if OMITTING_FLAGS.iter().any(|flag| name.starts_with(flag)) {
                    scope.add_exclusion(name.as_bytes());
                } else if name == "--one-file-system" {
                    scope.set_one_file_system();
                }
            }
        }
    }
}

fn split_long_option(word: &str) -> (&str, Option<&str>) {
    word.split_once('=').map_or((word, None), |(name, value)| (name, Some(value)))
}

/// Adds the short options of `pg_dump` that leave something out, and those that select only some tables.
fn add_pg_dump_selection(command: &[String], scope: &mut Scope) {
    let mut words = command.iter().map(String::as_str).skip_while(|word| base_name_str(word) != "pg_dump");
    let mut selected = Vec::new();
    while let Some(word) = words.next() {
        let (name, value) = match word.split_at_checked(2) {
            Some(("--", _)) | None => split_long_option(word),
            Some((option, value)) => (option, Some(value).filter(|value| !value.is_empty())),
        };
        match name {
            "-T" | "-N" => scope.add_exclusion(value.or_else(|| words.next()).unwrap_or_default().as_bytes()),
            "-t" | "-n" | "--table" | "--schema" => selected.extend(value.or_else(|| words.next())),
            "-a" => scope.add_exclusion(b"--data-only"),
            "-s" => scope.add_exclusion(b"--schema-only"),
            _ => {}
        }
    }
    if !selected.is_empty() {
        selected.sort_unstable();
        scope.add_exclusion(format!("all but {}", selected.join(" and ")).as_bytes());
    }
}

#[derive(Debug, PartialEq, Eq)]
enum TarArgument<'a> {
    Newer(&'a str),
    LevelZero,
    Snapshot(&'a str),
    ExcludeFrom,
    /// A list of the files to pack, or the first of them.
    FilesFrom,
    Directory(&'a str),
    Operand(&'a str),
}

/// GNU tar accepts each abbreviation that is not ambiguous.
fn is_newer_option(name: &str) -> bool {
    let abbreviates = |option: &str, shortest: &str| option.starts_with(name) && name.starts_with(shortest);
    abbreviates("--newer-mtime", "--newer") || abbreviates(AFTER_DATE, "--af")
}

fn is_tar(word: &str) -> bool {
    !word.contains(char::is_whitespace) && matches!(base_name_str(word), "tar" | "gtar" | "gnutar" | "bsdtar")
}

/// Returns the arguments of tar in one simple command, as far as they choose files.
fn tar_arguments(words: &[String]) -> Vec<TarArgument<'_>> {
    let words = words.iter().map(String::as_str).skip_while(|word| !is_tar(word)).skip(1);
    let mut words = words.take_while(|word| !word.trim_start_matches('2').starts_with(['<', '>'])).peekable();
    let mut arguments = Vec::new();
    let short_option = |letter, value| match letter {
        'g' => Some(TarArgument::Snapshot(value)),
        'C' => Some(TarArgument::Directory(value)),
        'N' => Some(TarArgument::Newer(value)),
        'X' => Some(TarArgument::ExcludeFrom),
        'T' | 'K' => Some(TarArgument::FilesFrom),
        _ => None,
    };

    // In the traditional style, as in `tar cgf SNAPSHOT -`, the values follow the letters in their order.
    let letters = words.next_if(|word| !word.starts_with('-')).unwrap_or_default();
    for letter in letters.chars().filter(|letter| OPTIONS_WITH_VALUE.contains(*letter)) {
        arguments.extend(words.next().and_then(|value| short_option(letter, value)));
    }

    while let Some(word) = words.next().filter(|word| *word != "--") {
        if word.starts_with("--") {
            let (name, value) = split_long_option(word);
            let mut value = || value.or_else(|| words.next());
            // GNU tar accepts abbreviations.
            match name {
                _ if name.starts_with("--listed") => arguments.extend(value().map(TarArgument::Snapshot)),
                _ if name.starts_with("--newer") || is_newer_option(name) => {
                    arguments.extend(value().map(TarArgument::Newer));
                }
                "--directory" => arguments.extend(value().map(TarArgument::Directory)),
                "--level" => arguments.extend((value() == Some("0")).then_some(TarArgument::LevelZero)),
                "--exclude" | "--exclude-from" | "--file" | "--files-from" => _ = value(),
                _ => {}
            }
        } else if let Some(letters) = word.strip_prefix('-') {
            let with_value = letters.char_indices().find(|(_, letter)| OPTIONS_WITH_VALUE.contains(*letter));
            let Some((position, letter)) = with_value else { continue };
            let attached = letters.get(position + 1..).filter(|value| !value.is_empty());
            arguments.extend(attached.or_else(|| words.next()).and_then(|value| short_option(letter, value)));
        } else {
            arguments.push(TarArgument::Operand(word));
        }
    }
    arguments.extend(words.map(TarArgument::Operand));
    arguments
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_spelling_of_an_omission_narrows_the_scope() {
        let scope = |script: &str| {
            let mut scope = Scope::default();
            CommandLine::of_script(script).add_exclusions_to(&mut scope);
            scope
        };
        let whole = scope("pg_dump -Fc -h db -U postgres shop | tar -t -s");
        assert_eq!(whole, Scope::default());
        for options in ["-T log", "-Nlog", "-t orders", "--schema=public", "-s", "--exclude-table log"] {
            assert!(!scope(&format!("pg_dump {options} shop")).covers(&whole), "{options}");
        }
        assert_eq!(scope("pg_dump -T log"), scope("pg_dump --exclude-table=log"));
        assert!(!scope("pg_dump -t a").covers(&scope("pg_dump -t a -t b")));
        assert_eq!(scope("tar -cX list app"), scope("tar -c --exclude-from other app"));
    }

    #[test]
    fn only_tar_itself_without_a_selection_is_plain() {
        let is_plain = |line: &str| CommandLine::of_words(line.split(' ').map(str::to_owned).collect()).is_plain_tar();
        for plain in ["tar -cz site", "/bin/tar cf - -C /srv site", "tar -c --exclude cache site"] {
            assert!(is_plain(plain), "{plain}");
        }
        let options = ["-T list", "-zT list", "--files-from=list", "-X list", "--remove-files", "-N now", "-g state"];
        for option in options {
            assert!(!is_plain(&format!("tar -c {option} site")), "{option}");
        }
        assert!(!is_plain("ssh host tar -c site") && !is_plain("sh pack.sh"));
    }

    #[test]
    fn operands_follow_the_directory_before_them() {
        let line = CommandLine::of_script("tar -cf out --exclude tmp a -C /srv b -C c -- -d > log");
        assert_eq!(line.tar_operands(), ["a", "/srv/b", "/srv/c/-d"].map(PathBuf::from));
    }

    /// The forms are those of "The Three Option Styles" in the manual of GNU tar.
    #[test]
    fn each_style_of_options_is_read() {
        let known = |path: &str| Some(IncrementalMode::Snapshot(Some(path.into())));
        let cases: [(&[&str], _); 22] = [
            (&["tar", "-g", "state", "-c", "app"], known("state")),
            (&["/bin/tar", "-czg/var/state", "app"], known("/var/state")),
            (&["tar", "cfg", "-", "state", "app"], known("state")),
            (&["nice", "tar", "--listed-incremental", "my state", "-c", "app"], known("my state")),
            (&["sh", "-c", "cd /srv && tar -c --listed-incremental='state' app | gzip"], known("state")),
            (&["sh", "-c", "cp full state; tar -cg state app"], Some(IncrementalMode::Snapshot(None))),
            (&["sh", "-c", "tar -cg one a; tar -cg two b"], Some(IncrementalMode::Snapshot(None))),
            (&["tar", "-g", "state", "--level=0", "-c", "app"], Some(IncrementalMode::LevelZero)),
            (&["tar", "-g", "/dev/null", "-c", "app"], Some(IncrementalMode::LevelZero)),
            (&["tar", "-c", "--newer-mtime=2 days ago", "app"], Some(IncrementalMode::Newer(None))),
            (&["ssh", "host", "tar -cN ./stamp app"], Some(IncrementalMode::Newer(Some("./stamp".into())))),
            (&["tar", "-c", "--af", "yesterday", "app"], Some(IncrementalMode::Newer(None))),
            (&["sh", "-c", "tar -c -V $(date +%F) -N ./stamp app"], Some(IncrementalMode::Newer(None))),
            (&["sh", "-c", "since='--newer ./stamp'; tar -c $since app"], Some(IncrementalMode::Newer(None))),
            (&["sh", "-c", "tar -c ${last:+--newer=$last} app"], Some(IncrementalMode::Newer(None))),
            (&["sh", "-c", "PGHOST=db pg_dump -N logs -f app/db.sql; tar -c app"], None),
            (&["sh", "-c", "git log --after 2026 > app/changes; tar -c app"], None),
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
