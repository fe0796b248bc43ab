//! Opens a file that may be an archive or a saved listing, for `diff` and `find`.

use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::ops::ControlFlow;

use veritar_core::{ArchiveCondition, Entry, KnownSecrets, Limits, decode_text, escaped, text_reader, to_usize};
use veritar_envelope::{LayerOptions, Unwrapped, open_layers};
use veritar_io::{ArchivePath, MemorySource, read_whole};
use veritar_report::is_json_listing;
use veritar_verify::{
    Archive, Digests, Error, ListedArchive, ListedOrigin, ListingError, ReadOptions, has_archive_suffix, is_jsonl,
    is_other_listing, is_reformatted_listing, read_jsonl, read_jsonl_of_several,
};
use zeroize::Zeroizing;

use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The number of bytes at the start of a file from which its kind is detected.
const START_BYTES: u64 = 512;

/// For JSON, this many bytes are needed, because the keys of a member can have any order. They also hold a whole block
/// of any compression.
const JSON_START_BYTES: u64 = 1 << 20;

/// The kind of a file, according to its first bytes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum SourceKind {
    /// A listing in the format `jsonl`.
    Listing,
    /// Any other JSON, such as a receipt.
    Json,
    /// Anything else.
    Archive,
}

/// A file whose kind is known, and which can still be read from its start.
pub(crate) struct MemberSource<'a> {
    pub(crate) kind: SourceKind,
    path: &'a ArchivePath,
    content: Box<dyn Read + Send>,
}

impl<'a> MemberSource<'a> {
    /// Opens `path`. Fails for a listing in a format that veritar writes but cannot read.
    pub(crate) fn open(path: &'a ArchivePath) -> Result<Self, CliError> {
        let unreadable = |error| input_error(path, error);
        let mut file = path.reader().map_err(unreadable)?;
        let mut start = Vec::new();
        file.by_ref().take(START_BYTES).read_to_end(&mut start).map_err(unreadable)?;
        if is_named_like_json(path) || matches!(decode_text(&start).trim_ascii_start().first(), Some(b'{' | b'[')) {
            file.by_ref().take(JSON_START_BYTES).read_to_end(&mut start).map_err(unreadable)?;
        }

        let text = decode_text(&start);
        let kind = if is_compressed_listing(path, &start) {
            return Err(CliError::Usage(format!(
                "{path} is a compressed listing; decompress it first, or pipe it into veritar and give `-` in its place"
            )));
        } else if text.contains(&0) {
            SourceKind::Archive
        } else if is_other_listing(&text) || is_json_listing(&text) {
            return Err(CliError::Usage(format!(
                "{path} is a listing in a format that veritar cannot read; write it with `--format jsonl --hash sha256`"
            )));
        } else if is_jsonl(&text) {
            SourceKind::Listing
        } else if is_reformatted_listing(&text) {
            return Err(CliError::Usage(format!(
                "{path} is a listing whose members are not on one line each; convert it with `jq -c .`, or an array with \
                 `jq -c '.[]'`"
            )));
        } else if text.trim_ascii_start().starts_with(b"{") && !path.file_name().is_some_and(has_archive_suffix) {
            SourceKind::Json
        } else {
            SourceKind::Archive
        };
        Ok(Self { kind, path, content: Box::new(Cursor::new(start).chain(file)) })
    }

    /// Warns that the signature which `--certificate` requires is not checked for this listing or receipt. Call it for
    /// every file that is not read as an archive.
    pub(crate) fn warn_if_signature_is_required(&self, options: &ReadOptions) {
        if options.trust.certificates.is_empty() {
            return;
        }
        let kind = match self.kind {
            SourceKind::Listing => "listing",
            SourceKind::Json => "receipt or report",
            SourceKind::Archive => return,
        };
        output::print_warning(&format!(
            "{} is a saved {kind}, and `--certificate` does not cover it; to check the signature, give the archive \
             instead",
            self.path
        ));
    }

    pub(crate) fn into_archive(self) -> Archive {
        // A file is opened again, because its own source is faster than a plain reader.
        if self.path.can_be_read_again() {
            return Archive::of(self.path);
        }
        Archive::from_reader(&self.path.name(), self.content)
    }

    pub(crate) fn into_listing(self) -> SavedListing {
        SavedListing { name: self.path.name(), lines: Box::new(BufReader::new(text_reader(self.content))) }
    }

    /// Returns the content, which may have at most `max_bytes`.
    pub(crate) fn into_bytes(self, max_bytes: u64) -> Result<Zeroizing<Vec<u8>>, CliError> {
        read_whole(self.content, max_bytes).map_err(|error| input_error(self.path, error))
    }
}

fn is_named_like_json(path: &ArchivePath) -> bool {
    path.file_name().is_some_and(|name| name.contains(".json"))
}

/// Whether a file that begins with `start` is a listing inside a layer. It would be taken for an archive of one file.
/// Only files that are named like JSON are tested, because that needs a decoder.
fn is_compressed_listing(path: &ArchivePath, start: &[u8]) -> bool {
    if !is_named_like_json(path) {
        return false;
    }
    let source = Box::new(MemorySource::new(start.to_vec()));
    let opened = open_layers(source, &LayerOptions::within(&Limits::default()), &mut KnownSecrets::default());
    let Ok(Unwrapped::Readable(mut stack)) = opened else { return false };
    !stack.formats.is_empty() && stack.layer.peek(to_usize(START_BYTES)).is_ok_and(is_reformatted_listing)
}

fn input_error(path: &ArchivePath, error: io::Error) -> CliError {
    Error::Input { archive: path.name(), error }.into()
}

/// A listing that `veritar list --format jsonl` wrote.
pub(crate) struct SavedListing {
    name: String,
    lines: Box<dyn BufRead>,
}

impl SavedListing {
    /// Passes each member with its digests to `receive`, until that returns `Break`. Returns what the listing
    /// says about the archive.
    pub(crate) fn read(
        self,
        receive: impl FnMut(&Entry<'_>, Digests) -> ControlFlow<()>,
    ) -> Result<ListedArchive, CliError> {
        read_jsonl(self.lines, receive).map_err(|error| listing_error(self.name, error))
    }

    /// Like [`Self::read`], but also accepts the listing of several archives.
    pub(crate) fn read_several(
        self,
        receive: impl FnMut(ListedOrigin<'_>, &Entry<'_>, Digests) -> ControlFlow<()>,
    ) -> Result<(), CliError> {
        read_jsonl_of_several(self.lines, receive).map_err(|error| listing_error(self.name, error))
    }
}

fn listing_error(name: String, error: ListingError) -> CliError {
    match error {
        ListingError::Input(error) => Error::Input { archive: name, error }.into(),
        ListingError::Line { .. } => CliError::Usage(format!("{}: {error}", escaped(name.as_bytes()))),
    }
}

/// Warns if the saved listing that goes by `name` may not have all members of an intact archive.
pub(crate) fn warn_about_listed_archive(name: &str, listed: ListedArchive) {
    let name = escaped(name.as_bytes());
    if listed.condition != ArchiveCondition::Intact {
        let predicate = listed.condition.predicate();
        output::print_warning(&format!("{name}: the listing may be incomplete, because its archive {predicate}"));
    }
    if let Some(gap) = listed.gap() {
        output::print_warning(&format!("{name}: the listing {gap}, so the paths that it lacks are unknown"));
    }
}
