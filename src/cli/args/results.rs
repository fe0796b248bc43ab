//! Defines `--results` for the commands that ask about archives, and the settings that stored results depend on.

use clap::{Args as ClapArgs, ValueHint};
use veritar_audit::ReadSettings;
use veritar_io::ArchivePath;

use super::SecretArgs;
use super::archive_path::path_parser;

#[derive(Debug, ClapArgs)]
pub(crate) struct ResultsArgs {
    /// Answer from stored results, and add to them
    ///
    /// Give the directory or URL of `veritar audit --results`, or a new one. veritar does not read an archive again
    /// while its size and times stay the same, so it does not notice new damage in it. The environment variable
    /// VERITAR_RESULTS can also name the directory.
    #[arg(long, value_name = "DIRECTORY", value_hint = ValueHint::DirPath, value_parser = path_parser())]
    #[arg(env = "VERITAR_RESULTS", hide_env = true)]
    pub(crate) results: Option<ArchivePath>,
    /// Read the archives if the results cannot be used, because only the configuration names them
    #[arg(long, hide = true)]
    pub(crate) configured_results: bool,
}

/// Collects the settings outside of the library's options that a stored verdict depends on.
pub(crate) fn read_settings<'a>(
    keys: &'a SecretArgs,
    inside: &'a [Vec<u8>],
    exclude: &'a [String],
) -> ReadSettings<'a> {
    ReadSettings {
        inside,
        exclude,
        passphrase_files: &keys.passphrase_file,
        unlock_key_files: &keys.unlock_key_file,
        secret_key_files: &keys.secret_key,
        has_changing_secret: keys.passphrase_command.is_some()
            || keys.passphrase_credential.is_some()
            || keys.passphrase_fd.is_some(),
    }
}
