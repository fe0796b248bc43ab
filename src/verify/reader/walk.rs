//! Defines the entry point for programs that bring their own sink.

use veritar_archive::Sink;
use veritar_core::SecretProvider;

use super::ArchiveReader;
use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::settle::Unsettled;

/// Reads `archive` and passes its members to `sink`.
///
/// The sink receives members before the archive is fully authenticated. Call [`Unsettled::settle`] on the result: it
/// discards everything that turned out to be untrustworthy, and returns the sink if its content can be trusted.
///
/// ```
/// use std::collections::BTreeMap;
/// use veritar::{Entry, KnownSecrets, MemberAction, ReadOptions, Sink};
/// # std::env::set_current_dir("../..")?;
///
/// /// Counts members by the ending of their name.
/// #[derive(Default)]
/// struct Endings(BTreeMap<String, u64>);
///
/// impl Sink for Endings {
///     fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
///         let path = String::from_utf8_lossy(entry.path);
///         *self.0.entry(path.rsplit('.').next().unwrap_or_default().to_owned()).or_default() += 1;
///         MemberAction::Skip
///     }
/// }
///
/// let archive = "corpus/good/ucp-mke-3.4.5.tar";
/// let result = veritar::walk(archive, Endings::default(), &ReadOptions::default(), &mut KnownSecrets::default())?;
/// // An error if the archive is damaged or incomplete.
/// let endings = result.settle().intact()?;
/// assert!(endings.0["pem"] > 0);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// # Errors
/// Fails if the archive cannot be read, or if a secret cannot be fetched. Damage is reported in the result instead.
pub fn walk<S: Sink>(
    archive: impl Into<Archive>,
    sink: S,
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
) -> Result<Unsettled<S>, Error> {
    ArchiveReader::open(archive.into(), options, secrets)?.walk(sink)
}
