//! Guesses from its name what a file or directory in an application's backup is for.
//!
//! All names are compared in lower case.

use veritar_core::{DirectoryRole, SuffixRole, directory_role, last_suffix_role, name_words, suffix_role};

const CONFIGURATION_DIRECTORIES: &str = "etc conf config configs configuration settings secrets";
const DATABASE_DIRECTORIES: &str = "db database databases dump dumps sql";

const CONFIGURATION_EXTENSIONS: &str = "conf cfg cnf ini env toml yml yaml properties key pem crt";
const CONFIGURATION_WORDS: &str = "config configuration settings localsettings secret secrets credentials env";
/// A file with one of these extensions is configuration only if its name says so, as in `wp-config.php`.
const GENERAL_EXTENSIONS: &str = "json xml php py js rb txt config";
/// These files are not configuration, even in a directory called `config`.
const SOURCE_EXTENSIONS: &str = "c h cpp cs go rs java class py pyc ts md html css";
const TEMPORARY_EXTENSIONS: &str = "log pid lock sock temp swp part cache out ds_store";
const DOCUMENT_EXTENSIONS: &str = "jpg jpeg png gif webp svg heic pdf doc docx xls xlsx odt ods mp3 mp4 mov eml";

/// A kind of directory in which files come and go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangingDirectory {
    Scratch,
    Logs,
    Uploads,
    /// Its files are replaced by updates, or belong to other software.
    Managed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileRole {
    /// A database or a dump of one.
    Database,
    /// Settings, keys and certificates.
    Configuration,
    Archive,
    /// A log, a temporary file or a user's document, which the next backup may lack.
    Changing,
    Other,
}

fn is_one_of(name: &str, list: &str) -> bool {
    list.split(' ').any(|listed| listed == name)
}

fn lower_case(name: &[u8]) -> String {
    String::from_utf8_lossy(name).to_ascii_lowercase()
}

/// Classifies a directory by its name. `is_top_level` says whether it is at the top of the backup.
pub(super) fn changing_directory(name: &[u8], is_top_level: bool) -> Option<ChangingDirectory> {
    // At the top, `files` usually holds the whole application, next to a dump of its database.
    if name.eq_ignore_ascii_case(b"files") && !is_top_level {
        return Some(ChangingDirectory::Uploads);
    }
    match directory_role(&String::from_utf8_lossy(name))? {
        DirectoryRole::Scratch => Some(ChangingDirectory::Scratch),
        DirectoryRole::Logs => Some(ChangingDirectory::Logs),
        DirectoryRole::Uploads => Some(ChangingDirectory::Uploads),
        DirectoryRole::Foreign | DirectoryRole::Application => Some(ChangingDirectory::Managed),
        // A restore needs these directories, and names such as `etc/mail` also hold configuration files.
        DirectoryRole::WriteAheadLog | DirectoryRole::HashedData | DirectoryRole::Mail => None,
    }
}

/// Classifies a file by its name and the name of the directory that contains it.
pub(super) fn file_role(directory: &[u8], name: &[u8]) -> FileRole {
    let (directory, name) = (lower_case(directory), lower_case(name));
    // Compression and rotation do not change the role: `error.log.2.gz` is a log.
    let is_layer = |part: &str| suffix_role(part.as_bytes()).is_some_and(SuffixRole::is_layer);
    let is_suffix = |part: &str| is_layer(part) || !part.contains(char::is_alphabetic);
    let extension = name.rsplit('.').find(|part| !is_suffix(part)).unwrap_or_default();
    // A date may follow the extension, as in `error.log-20260301`.
    let extension = extension.trim_end_matches(|character: char| !character.is_alphabetic());
    let role = if name.contains('.') { suffix_role(extension.as_bytes()) } else { None };
    let has_extension = |list: &str| {
        name.contains('.') && list.split(' ').any(|listed| listed.trim_end_matches(char::is_numeric) == extension)
    };
    let has_word = |list: &str| name_words(&name).any(|word| is_one_of(word, list));

    let is_by_product = ["~", "-wal", "-shm", "-journal"].iter().any(|ending| name.ends_with(ending));
    // SQL Server writes its dumps as `shop.bak`, whereas `config.yml.bak` is a leftover copy.
    let is_copy = match role {
        Some(SuffixRole::BackupOrSpareCopy) => name.matches('.').count() > 1,
        other => other == Some(SuffixRole::SpareCopy),
    };
    let is_temporary =
        is_by_product || is_copy || name == "thumbs.db" || name == "lock" || has_extension(TEMPORARY_EXTENSIONS);

    let may_be_configuration = !name.contains('.') || name.starts_with(".env") || has_extension(GENERAL_EXTENSIONS);
    let is_named_configuration = may_be_configuration && has_word(CONFIGURATION_WORDS);

    if is_temporary || has_extension(DOCUMENT_EXTENSIONS) {
        FileRole::Changing
    } else if role.is_some_and(SuffixRole::is_database) {
        FileRole::Database
    } else if has_extension(CONFIGURATION_EXTENSIONS) || is_named_configuration {
        FileRole::Configuration
    } else if is_one_of(&directory, DATABASE_DIRECTORIES) && is_dump_like(&name, extension) {
        FileRole::Database
    } else if is_one_of(&directory, CONFIGURATION_DIRECTORIES) && !has_extension(SOURCE_EXTENSIONS) {
        FileRole::Configuration
    } else if role.is_some_and(SuffixRole::is_archive) {
        FileRole::Archive
    } else {
        FileRole::Other
    }
}

/// Returns whether a file in a directory such as `db` is likely to hold data rather than source code.
fn is_dump_like(name: &str, extension: &str) -> bool {
    let has_layer = last_suffix_role(name.as_bytes()).is_some_and(SuffixRole::is_layer);
    has_layer || !name.contains('.') || is_one_of(extension, "bak bin dat json csv tar backup")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_layer_changes_the_role_of_a_file() {
        for layer in ["", ".gz", ".lz", ".Z", ".zstd", ".lzo", ".pgp", ".xz.asc"] {
            for (name, role) in [
                ("shop.sql", FileRole::Database),
                ("shop.sqlite3", FileRole::Database),
                ("site.tbz2", FileRole::Archive),
                ("app.yml", FileRole::Configuration),
                ("error.log.2", FileRole::Changing),
                ("shop.sql.old", FileRole::Changing),
                ("film.mp4", FileRole::Changing),
                ("notes.txt", FileRole::Other),
            ] {
                assert_eq!(file_role(b"app", format!("{name}{layer}").as_bytes()), role, "{name}{layer}");
            }
        }
    }

    #[test]
    fn directories_that_a_restore_needs_are_not_disposable() {
        assert_eq!(changing_directory(b"page-cache", true), Some(ChangingDirectory::Scratch));
        assert_eq!(changing_directory(b"Files", false), Some(ChangingDirectory::Uploads));
        for name in ["files", "pg_wal", "blobs", "mail"] {
            assert_eq!(changing_directory(name.as_bytes(), true), None, "{name}");
        }
    }
}
