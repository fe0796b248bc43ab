//! Computes the digests of members on several threads, and returns them in the order of the archive.

use std::fmt;
use std::ops::ControlFlow;

use veritar_archive::{MemberAction, Sink, WorkerPool};
use veritar_core::{Entry, SecretProvider, escaped};
use veritar_io::Chunk;

use crate::archive::Archive;
use crate::digest::Digests;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::queue::{HashedContent, HashingPanicked, MemberQueue};
use crate::reader::walk;

/// A member and the digests of its content.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MemberDigest {
    /// The path as stored in the archive.
    pub path: Vec<u8>,
    /// The size of the content. For a sparse file, this includes the holes.
    pub size: u64,
    /// The digests that [`ReadOptions::hashes`] requests, or `None` for a member without content, such as a directory.
    pub digests: Option<Digests>,
}

impl fmt::Display for MemberDigest {
    /// Writes a line like those of `sha256sum`: the digests in hexadecimal, or a dash, followed by the escaped path.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut digests = self.digests.iter().flat_map(Digests::named).peekable();
        if digests.peek().is_none() {
            f.write_str("-  ")?;
        }
        digests.try_for_each(|(_, digest)| write!(f, "{digest}  "))?;
        escaped(&self.path).fmt(f)
    }
}

/// Hashes every member of an intact archive, in the order of the archive.
///
/// ```
/// use veritar::{KnownSecrets, ReadOptions};
/// # std::env::set_current_dir("../..").unwrap();
///
/// let archive = "corpus/good/ucp-mke-3.4.5.tar";
/// for member in veritar::member_digests(archive, &ReadOptions::default(), &mut KnownSecrets::default())? {
///     println!("{member}");
/// }
/// # Ok::<(), veritar::Error>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read, or if it is [damaged or incomplete](Error::Damaged).
pub fn member_digests(
    archive: impl Into<Archive>,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Vec<MemberDigest>, Error> {
    let mut members = Vec::new();
    let add = |(path, size), digests| {
        members.push(MemberDigest { path, size, digests });
        ControlFlow::Continue(())
    };
    let sink = MemberDigester::new(options, |entry| Some((entry.path.to_vec(), entry.size)), add);
    walk(archive.into(), sink, options, secrets)?.try_map(MemberDigester::finish)?.settle().intact()?;
    Ok(members)
}

/// A sink that hashes members, and reports their digests in the order of the archive.
///
/// `select` is called when a member begins. It returns a value that identifies the member, or `None` to skip it.
/// `receive` later gets that value together with the digests, and can return `Break` to stop the walk.
pub struct MemberDigester<T, S, R> {
    hasher: MemberQueue<T>,
    /// Whether the options request any digest.
    is_hashed: bool,
    select: S,
    receive: R,
    /// Whether `receive` has returned `Break`.
    is_stopped: bool,
    /// Whether the current member was selected.
    is_selected: bool,
    are_digests_optional: bool,
}

impl<T, S, R> MemberDigester<T, S, R>
where
    T: Send + 'static,
    S: FnMut(&Entry<'_>) -> Option<T>,
    R: FnMut(T, Option<Digests>) -> ControlFlow<()>,
{
    /// Creates a sink that computes the digests in [`ReadOptions::hashes`].
    pub fn new(options: &ReadOptions, select: S, receive: R) -> Self {
        let hasher = MemberQueue::new(options.hashes, WorkerPool::new(options.threads));
        Self {
            hasher,
            is_hashed: options.hashes.any(),
            select,
            receive,
            is_stopped: false,
            is_selected: false,
            are_digests_optional: false,
        }
    }

    /// Lets a member go without digests if its holes exceed the limit `hole-bytes`.
    #[doc(hidden)]
    #[must_use]
    pub fn with_optional_digests(self) -> Self {
        Self { are_digests_optional: true, ..self }
    }

    /// Waits for the last digests.
    ///
    /// # Errors
    /// Fails if a hashing thread panicked.
    pub fn finish(mut self) -> Result<(), HashingPanicked> {
        while let Some((value, digests)) = self.hasher.wait()? {
            if !self.is_stopped {
                self.is_stopped = (self.receive)(value, digests).is_break();
            }
        }
        Ok(())
    }
}

impl<T, S, R> Sink for MemberDigester<T, S, R>
where
    T: Send + 'static,
    S: FnMut(&Entry<'_>) -> Option<T>,
    R: FnMut(T, Option<Digests>) -> ControlFlow<()>,
{
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        while !self.is_stopped
            && let Some((value, digests)) = self.hasher.ready()
        {
            self.is_stopped = (self.receive)(value, digests).is_break();
        }
        if self.is_stopped {
            return MemberAction::Stop;
        }

        let selected = (self.select)(entry);
        self.is_selected = selected.is_some();
        let Some(value) = selected else { return MemberAction::Skip };
        let content = if self.is_hashed { entry.content_bytes().map(HashedContent::new) } else { None };
        // The size of `value` is unknown. It is estimated from the path and the link target, which it usually holds.
        let value_bytes = entry.path.len().saturating_add(entry.link.len());
        self.hasher.begin(value, value_bytes, content);
        if content.is_some() { MemberAction::Read } else { MemberAction::Skip }
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.hasher.data(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn hole(&mut self, bytes: u64) -> ControlFlow<()> {
        self.hasher.hole(bytes);
        ControlFlow::Continue(())
    }

    fn skip_hole(&mut self) -> bool {
        self.are_digests_optional
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        if self.is_selected {
            self.hasher.end(is_complete);
        }
        ControlFlow::Continue(())
    }
}
