//! Defines how `veritar list` takes further volumes, and helps users who meant member names, as with `tar --list`.

use std::ops::Deref;

use clap::{Args as ClapArgs, ValueHint};
use veritar_io::ArchivePath;

use crate::cli::args::ReadArgs;
use crate::cli::args::archive_path::{file_parser, path_parser};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The volumes after the first. They follow either `--volumes` or the archive itself.
#[derive(Debug, ClapArgs)]
pub(crate) struct VolumeArgs {
    /// Further archives, or the same as --volumes
    #[arg(value_name = "VOLUME", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    #[arg(hide = true, conflicts_with = "volumes")]
    positional_volumes: Vec<ArchivePath>,
    /// Further volumes of the archive, in order
    ///
    /// An archive can be split into several files, called volumes, by `tar --multi-volume` or `split`. Give the first
    /// volume as ARCHIVE. Put this option after ARCHIVE, or veritar would take ARCHIVE for another volume.
    #[arg(long, value_name = "VOLUME", num_args = 1.., value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    volumes: Vec<ArchivePath>,
}

impl Deref for VolumeArgs {
    type Target = [ArchivePath];

    fn deref(&self) -> &[ArchivePath] {
        if self.volumes.is_empty() { &self.positional_volumes } else { &self.volumes }
    }
}

impl VolumeArgs {
    /// Returns all arguments, unless they are the volumes of one archive.
    pub(super) fn as_separate_archives(&self, first: &ArchivePath) -> Option<Vec<ArchivePath>> {
        let others = self.positional_volumes.iter().filter(|path| *path != first);
        let are_separate = first.is_directory()
            || others.clone().next().is_some_and(|second| veritar_verify::are_separate_archives(first, second));
        (are_separate && self.volumes.is_empty()).then(|| [first].into_iter().chain(others).cloned().collect())
    }

    /// Rejects directories. The parser accepts them, so that the error can be followed by an explanation.
    pub(super) fn check(&self) -> Result<(), CliError> {
        match self.positional_volumes.iter().find(|path| path.is_directory()) {
            Some(directory) => Err(CliError::Usage(format!("{directory} is a directory, not a volume"))),
            None => Ok(()),
        }
    }

    /// Explains that the arguments after `archive` are not member names. Call this after a problem was reported.
    pub(super) fn explain_positional(&self, archive: &ArchivePath, reading: &ReadArgs) {
        let Some(volume) = self.positional_volumes.iter().find(|path| *path != archive) else { return };
        let list = reading.command("list", archive).option("--only", volume.name());
        output::print_note(&format!(
            "{volume} was taken as the next volume of the archive, which may be the cause of the problem above; if \
             you meant a member, run `{list}`"
        ));
    }
}
