//! Defines the options of `veritar backup files`, which packs files and directories into a tar.

use std::ffi::OsString;
use std::path::PathBuf;

use clap::{Arg, Args as ClapArgs};
use veritar_backup::{Exclusion, FileSelection, FilesBackup};
use veritar_verify::NamePattern;

use super::args::CommonArgs;
use crate::cli::terminal::exit::CliError;

const EXAMPLES: &str = r"Examples:
  # Back up a directory without its cache, and keep a week of archives
  veritar backup files /srv/shop --to /backups --exclude cache \
      --passphrase-file /root/pass --keep-daily 7

To run it every night at 02:00, add the command to `crontab -e` on one line,
after `0 2 * * *`. With --quiet, cron only sends mail about problems.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(super) struct FilesArgs {
    /// Files and directories to back up
    #[arg(required = true, value_name = "PATH")]
    pub(super) paths: Vec<PathBuf>,
    #[command(flatten)]
    excluded: ExcludeArgs,
    /// Do not enter other file systems
    #[arg(long)]
    one_file_system: bool,
    #[command(flatten)]
    pub(super) common: CommonArgs,
}

#[derive(Debug, ClapArgs)]
pub(super) struct ExcludeArgs {
    /// Leave out matching files and directories (repeatable)
    ///
    /// A pattern without a slash, such as `*.log`, matches a name in any directory. Any other pattern is an absolute
    /// path, a path in the archive, or a path below the directory that is backed up.
    #[arg(long, value_name = "PATTERN")]
    exclude: Vec<OsString>,
}

impl ExcludeArgs {
    pub(super) fn selection(&self) -> Result<FileSelection, CliError> {
        let compile = |typed: &OsString| {
            NamePattern::new(typed.as_encoded_bytes(), false)
                .map_err(|invalid| CliError::Usage(format!("--exclude: {invalid}")))
        };
        let mut selection = FileSelection::default();
        for typed in &self.exclude {
            selection.exclusions.push(Exclusion { typed: typed.as_encoded_bytes().to_vec(), pattern: compile(typed)? });
        }
        Ok(selection)
    }
}

impl FilesArgs {
    /// Turns `--archive-name` into the optional `--name`.
    pub(super) fn name(option: Arg) -> Arg {
        let help = "Name of the archives [default: that of the first path]";
        let details = "Backups with the same name form a series. Without a name, those of the same paths do.";
        option.long("name").hide_short_help(false).help(help).long_help(format!("{help}\n\n{details}"))
    }

    pub(super) fn product(&self) -> Result<FilesBackup, CliError> {
        let selection = FileSelection { one_file_system: self.one_file_system, ..self.excluded.selection()? };
        Ok(FilesBackup::new(&self.paths, self.common.name.as_deref(), selection, self.common.to.clone()))
    }
}
