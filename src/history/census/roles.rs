//! Guesses from its name whether the content of a directory, file or table is expected to come and go.

/// What a directory is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Role {
    /// Caches, logs, temporary files, sessions and queues.
    Volatile,
    /// Uploads and mail. They are not volatile even inside a directory that is, such as `spool`.
    UserData,
    /// Files of other software, or data under hashed names. The directory counts, but its subdirectories change freely.
    Managed,
}

/// The last word of a name decides, so that `user_uploads` and `page-cache` are recognised.
pub(super) fn of_directory(name: &str) -> Option<Role> {
    let name = name.to_ascii_lowercase();
    match &*name {
        "_uploads" | "pg_wal" | "pg_xlog" | "pg_subtrans" | "pg_stat" | "wal-v3-encrypted" | "snap-v3-encrypted"
        | "templates_c" => return Some(Role::Volatile),
        "node_modules" | "site-packages" | "dist-packages" | ".git" | "_manifests" | "_layers" => {
            return Some(Role::Managed);
        }
        _ => {}
    }
    match words(&name).next_back()? {
        "run" | "pids" | "spool" | "trash" | "thumbnails" | "thumbs" | "pycache" | "wal" | "joblogs" => {
            Some(Role::Volatile)
        }
        "upload" | "uploads" | "media" | "attachments" | "avatars" | "documents" | "photos" | "pictures" | "mail"
        | "vmail" | "maildir" | "imap" => Some(Role::UserData),
        "vendor" | "venv" | "blobs" | "objects" | "fixtures" | "testdata" => Some(Role::Managed),
        word => is_volatile_word(word).then_some(Role::Volatile),
    }
}

/// Tables are named like `django_session` as well as `cache_render`.
pub(super) fn is_volatile_table(name: &str) -> bool {
    let name = name.rsplit('.').next().unwrap_or(name).to_ascii_lowercase();
    let is_short_lived =
        |word: &str| word.ends_with("cache") || matches!(word, "jobs" | "nonces" | "semaphore" | "watchdog" | "flood");
    words(&name).next_back().is_some_and(|last| is_volatile_word(last) || is_short_lived(last))
        || words(&name).any(|word| matches!(word, "cache" | "queue" | "tmp"))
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

fn is_volatile_word(word: &str) -> bool {
    matches!(
        word,
        "cache" | "caches" | "tmp" | "temp" | "session" | "sessions" | "lock" | "locks" | "queue" | "log" | "logs"
    )
}

fn words(name: &str) -> impl DoubleEndedIterator<Item = &str> {
    name.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty())
}
