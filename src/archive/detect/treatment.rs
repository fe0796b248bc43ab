//! The table that decides how to treat the content of a file or member.
//!
//! It has three inputs: what the content is ([`ContentKind`]), what its name leads a user to expect
//! ([`ExpectedContent`]), and how veritar came across it ([`ContentOrigin`]). For example, an empty file fails if it is
//! called `site.tar`.

use super::content::ContentKind;
use super::name::ExpectedContent;

/// How veritar came across some content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ContentOrigin {
    /// The user named the file, so it must be a backup.
    Named,
    /// A search found the file in a directory, possibly among files that are not backups.
    Found,
    /// It is a member of an archive, or a file in a directory that is one backup.
    Member,
}

/// How to treat some content.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Treatment {
    /// Read it, and check it according to its kind.
    Check,
    /// It should be a backup, and certainly is not.
    Fail,
    /// It may be what a failed backup left behind, but such files also occur for harmless reasons.
    Warn,
    /// It is usually harmless, but means a loss if an earlier backup had data under the same name.
    Note,
    /// It may be a backup, but veritar cannot check it.
    CannotCheck,
    /// It is not a backup.
    Skip,
}

/// Decides how to treat content of `kind`. `promise` is the content that its name leads a user to expect.
pub fn treatment(kind: ContentKind, promise: ExpectedContent, origin: ContentOrigin) -> Treatment {
    use ContentKind as Kind;
    use ExpectedContent::{
        Archive, Data, Database, Document, Dump, Hint, Sql, Wrapped, WrappedDump, WrappedPossibleDump,
    };
    use Treatment::{CannotCheck, Check, Fail, Note, Skip, Warn};

    // Each row gives the treatment for a named file, for a file that a search found, and for a member.
    let (named, found, member) = match (kind, promise) {
        (Kind::Layer | Kind::PossibleLayer | Kind::Tar | Kind::Cpio | Kind::Zip | Kind::File(_), _) => {
            (Check, Check, Check)
        }

        // Other SQL in UTF-16 may be intact, because the tools of SQL Server write it.
        (Kind::RecodedDump | Kind::DisplacedDatabase, _) => (Fail, Fail, Fail),

        (Kind::FailedExport, _) => (Fail, Skip, Warn),

        (Kind::Script, Dump | WrappedDump) => (Check, Check, Check),
        (Kind::Script, Sql | WrappedPossibleDump | Database | Hint) => (Check, Skip, Check),
        (Kind::Script, _) => (Check, Skip, Skip),

        // An empty member is only a warning, because tar may have packed its own output file while that was still
        // empty.
        (Kind::Empty, Archive) => (Fail, Fail, Warn),
        // These names are only given to backups, so any other content is a failure.
        (
            Kind::Empty | Kind::Zeros | Kind::ErrorMessage | Kind::ShortText | Kind::Mangled,
            Archive | WrappedDump | WrappedPossibleDump,
        ) => (Fail, Fail, Fail),

        (Kind::Zeros | Kind::ErrorMessage, Wrapped | Dump | Sql) | (Kind::ErrorMessage, Database) => (Fail, Fail, Fail),
        // dpkg keeps short texts under the names of compressed manual pages.
        (Kind::ShortText, Wrapped) => (Fail, Warn, Warn),
        (Kind::Zeros, Database)
        | (Kind::ErrorMessage, Hint)
        | (Kind::Empty | Kind::ShortText | Kind::Mangled, Wrapped | Dump) => (Fail, Fail, Warn),
        // Source trees have empty SQL files, and applications create empty databases.
        (Kind::Empty | Kind::ShortText, Sql) => (Fail, Warn, Warn),
        (Kind::Empty, Database) => (Fail, Fail, Note),
        (Kind::Mangled, Sql) => (Fail, Fail, Skip),
        (Kind::Empty | Kind::Zeros, Hint) | (Kind::Empty | Kind::ErrorMessage, Data) => (Fail, Fail, Skip),
        (Kind::Empty | Kind::Zeros | Kind::ErrorMessage | Kind::Mangled, _) => (Fail, Skip, Skip),

        (Kind::Unsupported, Document) => (CannotCheck, Skip, Skip),
        (Kind::Unsupported, _) => (CannotCheck, CannotCheck, CannotCheck),

        (Kind::Unknown, Archive | WrappedDump | WrappedPossibleDump | Wrapped | Dump | Sql)
        | (Kind::Ordinary, Archive | WrappedDump) => (CannotCheck, CannotCheck, CannotCheck),
        (Kind::Unknown, Hint) => (CannotCheck, CannotCheck, Skip),
        (Kind::Unknown | Kind::Ordinary | Kind::ShortText, _) => (CannotCheck, Skip, Skip),
    };
    match origin {
        ContentOrigin::Named => named,
        ContentOrigin::Found => found,
        ContentOrigin::Member => member,
    }
}
