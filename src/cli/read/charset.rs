//! Implements `--charset`, which names the character set of member names or has veritar guess it.

use std::sync::Arc;

use veritar_archive::{MemberAction, Sink};
use veritar_core::{Charset, CharsetGuesser, Entry, SecretProvider, escaped};
use veritar_verify::{Archive, ReadOptions, Reliance};

use super::inspect;
use crate::cli::args::CharsetArgs;
use crate::cli::args::values::CharsetChoice;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

impl CharsetArgs {
    pub(crate) fn is_given(self) -> bool {
        self.charset.is_some()
    }

    /// Fails for `--charset auto` if the input can be read only once.
    pub(crate) fn check(self, can_be_read_again: bool) -> Result<(), CliError> {
        if matches!(self.charset, Some(CharsetChoice::Guess)) && !can_be_read_again {
            let message =
                "--charset auto reads the archive twice; save the archive to a file, or name the character set";
            return Err(CliError::Usage(message.to_owned()));
        }
        Ok(())
    }

    /// Returns the character set for one archive. To guess it, this reads the start of the archive.
    pub(crate) fn resolve(
        self,
        open: impl FnOnce() -> Archive,
        inside: &[Vec<u8>],
        options: &ReadOptions,
        secrets: &mut dyn SecretProvider,
    ) -> Result<Option<Charset>, CliError> {
        self.resolve_with(|guesser| {
            read_ahead(open(), inside, options, secrets, |entry| {
                guesser.add_names_of(entry);
                guesser.has_enough()
            })
        })
    }

    /// Like [`Self::resolve`], for any source of names. `collect_names` is only called if a guess is needed.
    pub(crate) fn resolve_with(
        self,
        collect_names: impl FnOnce(&mut CharsetGuesser) -> Result<(), CliError>,
    ) -> Result<Option<Charset>, CliError> {
        match self.charset {
            None => return Ok(None),
            Some(CharsetChoice::Named(charset)) => return Ok(Some(charset)),
            Some(CharsetChoice::Guess) => {}
        }

        let mut guesser = CharsetGuesser::default();
        collect_names(&mut guesser)?;
        Ok(guesser.guess())
    }
}

/// Prints a note if the character set of an archive was guessed.
pub(crate) fn report_guess(charset: Option<Charset>, archive: &str) {
    if let Some(charset) = charset.filter(|charset| charset.is_guessed) {
        let (archive, name) = (escaped(archive.as_bytes()), charset.name());
        output::print_note(&format!(
            "the names in {archive} are read as {name}, which is a guess; use `--charset NAME` to override it"
        ));
    }
}

/// Makes a preliminary pass over the members until `is_done` returns true. Damage is ignored, because the main pass
/// reports it.
pub(crate) fn read_ahead(
    archive: Archive,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    is_done: impl FnMut(&Entry<'_>) -> bool,
) -> Result<(), CliError> {
    struct Until<F>(F);

    impl<F: FnMut(&Entry<'_>) -> bool> Sink for Until<F> {
        fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
            if self.0(entry) { MemberAction::Stop } else { MemberAction::Skip }
        }

        fn checks_skipped_members(&self) -> bool {
            false
        }
    }

    let options = ReadOptions { progress: Arc::default(), ..options.clone() };
    inspect::read(archive, Reliance::Names, inside, &options, secrets, |_| Until(is_done), |_| Ok(())).map(drop)
}
