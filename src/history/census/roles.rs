//! Guesses from its name whether the content of a directory, file or table is expected to come and go.

use veritar_core::{DirectoryRole, directory_role, name_words};

/// How a census treats a directory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Caches, logs, temporary files, sessions and queues.
    Volatile,
    /// Uploads and mail. They are not volatile even inside a directory that is, such as `spool`.
    UserData,
    /// Files of other software, or data under hashed names. The directory counts, but its subdirectories change freely.
    Managed,
}

pub(super) fn of_directory(name: &str) -> Option<Role> {
    match directory_role(name)? {
        DirectoryRole::Scratch | DirectoryRole::Logs | DirectoryRole::WriteAheadLog => Some(Role::Volatile),
        DirectoryRole::Uploads | DirectoryRole::Mail => Some(Role::UserData),
        DirectoryRole::Foreign | DirectoryRole::HashedData => Some(Role::Managed),
        // A lost plugin or repository is a loss like any other.
        DirectoryRole::Application => None,
    }
}

/// Whether the directory at `path` is emptied in normal use, although its files count for the directories around it.
/// `git gc` moves the references of a repository into one file, and mail programs purge junk.
pub(super) fn is_purged(path: &str) -> bool {
    let is_references = path.split_once(".git/").is_some_and(|(_, inner)| inner.split('/').next() == Some("refs"));
    is_references || path.split('/').any(|name| matches!(name, ".Junk" | ".Spam" | ".spam"))
}

/// Tables are named like `django_session` as well as `cache_render`.
pub(super) fn is_volatile_table(name: &str) -> bool {
    let name = name.rsplit('.').next().unwrap_or(name).to_ascii_lowercase();
    let is_short_lived =
        |word: &str| word.ends_with("cache") || matches!(word, "jobs" | "nonces" | "semaphore" | "watchdog" | "flood");
    name_words(&name).next_back().is_some_and(|last| is_volatile_word(last) || is_short_lived(last))
        || name_words(&name).any(|word| matches!(word, "cache" | "queue" | "tmp"))
}

/// Whether a database file is named like `cache.db` or `sessions.sqlite`.
pub(super) fn is_volatile_database(name: &str) -> bool {
    is_volatile_table(name.split('.').next().unwrap_or(name))
}

/// Whether a file is a log such as `error.log.2.gz`, a temporary file, or the journal of a database.
pub(super) fn is_volatile_file(name: &[u8]) -> bool {
    let name = name.strip_suffix(b".gz").unwrap_or(name);
    let stem = name.iter().rposition(u8::is_ascii_alphabetic).and_then(|last| name.get(..=last));
    matches!(stem.and_then(<[u8]>::last_chunk), Some(b".log" | b"_log" | b".tmp" | b".pid" | b"-wal" | b"-shm"))
}

/// Whether a table whose name ends with this word is volatile.
fn is_volatile_word(word: &str) -> bool {
    matches!(
        word,
        "cache" | "caches" | "tmp" | "temp" | "session" | "sessions" | "lock" | "locks" | "queue" | "log" | "logs"
    )
}
