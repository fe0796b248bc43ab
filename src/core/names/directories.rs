//! Guesses from its name what a directory is for.
//!
//! A census stores which directories are items, and which of them may shrink. A further name changes that, unless its
//! role is [`DirectoryRole::Application`].

/// The purpose of a directory, as its name suggests it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DirectoryRole {
    /// Caches, temporary files, sessions and queues.
    Scratch,
    /// The logs that people read.
    Logs,
    /// The write-ahead log of a database, or its snapshots. The files are replaced all the time, but a restore needs
    /// them.
    WriteAheadLog,
    /// The files that users add and delete.
    Uploads,
    /// Mailboxes.
    Mail,
    /// The files of other software, and data for tests.
    Foreign,
    /// Data under hashed names.
    HashedData,
    /// A part of an application whose files are replaced by updates, such as its plugins.
    Application,
}

/// Returns the role of a directory with this name, in any case.
pub fn directory_role(name: &str) -> Option<DirectoryRole> {
    let name = name.to_ascii_lowercase();
    // The last word decides, so that `user_uploads` and `page-cache` are recognised.
    role_of_whole_name(&name).or_else(|| name_words(&name).next_back().and_then(role_of_last_word))
}

fn role_of_whole_name(name: &str) -> Option<DirectoryRole> {
    match name {
        // A container registry keeps unfinished uploads in `_uploads`.
        "_uploads" | "pg_subtrans" | "pg_stat" | "templates_c" => Some(DirectoryRole::Scratch),
        "pg_xlog" | "wal-v3-encrypted" | "snap-v3-encrypted" => Some(DirectoryRole::WriteAheadLog),
        "node_modules" | "site-packages" | "dist-packages" | ".git" => Some(DirectoryRole::Foreign),
        "_manifests" | "_layers" => Some(DirectoryRole::HashedData),
        "plugins" | "themes" | "migrations" | "migrate" | "assets" | "static" | "dist" | "locale" | "locales"
        | "test" | "tests" | "examples" | "repositories" => Some(DirectoryRole::Application),
        _ => None,
    }
}

fn role_of_last_word(word: &str) -> Option<DirectoryRole> {
    match word {
        "cache" | "caches" | "pycache" | "thumbnails" | "thumbs" | "tmp" | "temp" | "trash" | "session"
        | "sessions" | "run" | "pids" | "lock" | "locks" | "queue" | "spool" => Some(DirectoryRole::Scratch),
        "log" | "logs" | "joblogs" => Some(DirectoryRole::Logs),
        "wal" => Some(DirectoryRole::WriteAheadLog),
        "upload" | "uploads" | "media" | "attachments" | "avatars" | "documents" | "photos" | "pictures" => {
            Some(DirectoryRole::Uploads)
        }
        "mail" | "vmail" | "maildir" | "imap" => Some(DirectoryRole::Mail),
        "vendor" | "venv" | "fixtures" | "testdata" => Some(DirectoryRole::Foreign),
        "blobs" | "objects" => Some(DirectoryRole::HashedData),
        _ => None,
    }
}

/// Returns the runs of letters in a name: `page` and `cache` for `page-cache2`.
pub fn name_words(name: &str) -> impl DoubleEndedIterator<Item = &str> {
    name.split(|letter: char| !letter.is_alphabetic()).filter(|word| !word.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_whole_name_decides_and_then_its_last_word() {
        for (name, role) in [
            ("Page-Cache2", Some(DirectoryRole::Scratch)),
            ("__pycache__", Some(DirectoryRole::Scratch)),
            ("_uploads", Some(DirectoryRole::Scratch)),
            ("user_uploads", Some(DirectoryRole::Uploads)),
            ("pg_wal", Some(DirectoryRole::WriteAheadLog)),
            ("logs-2026", Some(DirectoryRole::Logs)),
            (".venv", Some(DirectoryRole::Foreign)),
            ("plugins", Some(DirectoryRole::Application)),
            ("my-plugins", None),
            ("cache-settings", None),
            ("blog", None),
            ("2026", None),
            ("", None),
        ] {
            assert_eq!(directory_role(name), role, "{name}");
        }
    }
}
