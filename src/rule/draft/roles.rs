//! Guesses from its name what a file or directory in an application's backup is for.
//!
//! All names are compared in lower case.

/// Directories whose content is disposable.
const SCRATCH_DIRECTORIES: &str = "cache caches .cache __pycache__ tmp temp .tmp session sessions run pids locks \
    spool queue trash thumbnails thumbs";
const LOG_DIRECTORIES: &str = "log logs";
/// Directories with the files that users add and delete.
const UPLOAD_DIRECTORIES: &str = "upload uploads media attachments avatars documents photos pictures";
/// Directories whose files are replaced by updates, or which belong to other software.
const MANAGED_DIRECTORIES: &str = "node_modules vendor venv .venv site-packages dist-packages .git plugins themes \
    migrations migrate assets static dist locale locales test tests fixtures examples repositories";

const CONFIGURATION_DIRECTORIES: &str = "etc conf config configs configuration settings secrets";
const DATABASE_DIRECTORIES: &str = "db database databases dump dumps sql";

const COMPRESSION_EXTENSIONS: &str = "gz bz2 xz zst lz4 gpg age enc";
const DATABASE_EXTENSIONS: &str = "sql dump dmp pgdump sqlite sqlite3 db rdb bson archive ldif";
const ARCHIVE_EXTENSIONS: &str = "tar tgz zip";
const CONFIGURATION_EXTENSIONS: &str = "conf cfg cnf ini env toml yml yaml properties key pem crt";
const CONFIGURATION_WORDS: &str = "config configuration settings localsettings secret secrets credentials env";
/// A file with one of these extensions is configuration only if its name says so, as in `wp-config.php`.
const GENERAL_EXTENSIONS: &str = "json xml php py js rb txt config";
/// These files are not configuration, even in a directory called `config`.
const SOURCE_EXTENSIONS: &str = "c h cpp cs go rs java class py pyc ts md html css";
const TEMPORARY_EXTENSIONS: &str = "log pid lock sock tmp temp swp old orig part cache out ds_store";
const DOCUMENT_EXTENSIONS: &str = "jpg jpeg png gif webp svg heic pdf doc docx xls xlsx odt ods mp3 mp4 mov eml";

/// A kind of directory in which files come and go.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ChangingDirectory {
    Scratch,
    Logs,
    Uploads,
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
    let name = lower_case(name);
    // The last word decides, so that `user_uploads` and `page-cache` are recognised.
    let last_word = name.rsplit(['-', '_']).next().unwrap_or_default();
    let is_in = |list| is_one_of(&name, list) || is_one_of(last_word, list);
    // At the top, `files` usually holds the whole application, next to a dump of its database.
    let has_user_files = name == "files" && !is_top_level;

    if is_in(SCRATCH_DIRECTORIES) {
        Some(ChangingDirectory::Scratch)
    } else if is_in(LOG_DIRECTORIES) {
        Some(ChangingDirectory::Logs)
    } else if is_in(UPLOAD_DIRECTORIES) || has_user_files {
        Some(ChangingDirectory::Uploads)
    } else if is_one_of(&name, MANAGED_DIRECTORIES) {
        Some(ChangingDirectory::Managed)
    } else {
        None
    }
}

/// Classifies a file by its name and the name of the directory that contains it.
pub(super) fn file_role(directory: &[u8], name: &[u8]) -> FileRole {
    let (directory, name) = (lower_case(directory), lower_case(name));
    // Compression and rotation do not change the role: `error.log.2.gz` is a log.
    let is_suffix = |part: &str| is_one_of(part, COMPRESSION_EXTENSIONS) || !part.contains(char::is_alphabetic);
    let extension = name.rsplit('.').find(|part| !is_suffix(part)).unwrap_or_default();
    // A date may follow the extension, as in `error.log-20260301`.
    let extension = extension.trim_end_matches(|character: char| !character.is_alphabetic());
    let has_extension = |list: &str| {
        name.contains('.') && list.split(' ').any(|listed| listed.trim_end_matches(char::is_numeric) == extension)
    };
    let has_word = |list| name.split(|character: char| !character.is_alphabetic()).any(|word| is_one_of(word, list));

    let is_by_product = ["~", "-wal", "-shm", "-journal"].iter().any(|ending| name.ends_with(ending));
    // SQL Server writes its dumps as `shop.bak`, whereas `config.yml.bak` is a leftover copy.
    let is_copy = extension == "bak" && name.matches('.').count() > 1;
    let is_temporary =
        is_by_product || is_copy || name == "thumbs.db" || name == "lock" || has_extension(TEMPORARY_EXTENSIONS);

    let may_be_configuration = !name.contains('.') || name.starts_with(".env") || has_extension(GENERAL_EXTENSIONS);
    let is_named_configuration = may_be_configuration && has_word(CONFIGURATION_WORDS);

    if is_temporary || has_extension(DOCUMENT_EXTENSIONS) {
        FileRole::Changing
    } else if has_extension(DATABASE_EXTENSIONS) {
        FileRole::Database
    } else if has_extension(CONFIGURATION_EXTENSIONS) || is_named_configuration {
        FileRole::Configuration
    } else if is_one_of(&directory, DATABASE_DIRECTORIES) && is_dump_like(&name, extension) {
        FileRole::Database
    } else if is_one_of(&directory, CONFIGURATION_DIRECTORIES) && !has_extension(SOURCE_EXTENSIONS) {
        FileRole::Configuration
    } else if has_extension(ARCHIVE_EXTENSIONS) {
        FileRole::Archive
    } else {
        FileRole::Other
    }
}

/// Returns whether a file in a directory such as `db` is likely to hold data rather than source code.
fn is_dump_like(name: &str, extension: &str) -> bool {
    let is_compressed = name.rsplit_once('.').is_some_and(|(_, last)| is_one_of(last, COMPRESSION_EXTENSIONS));
    is_compressed || !name.contains('.') || is_one_of(extension, "bak bin dat json csv tar backup")
}
