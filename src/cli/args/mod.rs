//! Defines the options that several commands share, and validates them. The doc comments of options are their help
//! text.
//!
//! This directory imports only `terminal`.

pub(crate) mod archive_path;
pub(crate) mod audit;
pub(crate) mod codes;
pub(crate) mod config;
pub(crate) mod files;
pub(crate) mod given_records;
pub(crate) mod inputs;
pub(crate) mod keep;
pub(crate) mod options;
pub(crate) mod secrets;
pub(crate) mod selection;
pub(crate) mod typing_errors;
pub(crate) mod values;

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;

use clap::{Args as ClapArgs, ValueEnum};

use super::terminal::json_layout::JsonLayout;
use super::terminal::output::When;
use values::{CharsetChoice, charset};

#[derive(Debug, ClapArgs)]
pub(crate) struct Global {
    /// When to use colours in the output
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", env = "VERITAR_COLOR")]
    pub(crate) color: When,
    /// Configuration file that takes precedence over those of the user and the system. A veritar.toml in the current
    /// directory is read only if it is named here
    #[arg(long, global = true, value_name = "FILE", env = "VERITAR_CONFIG")]
    pub(crate) config: Option<PathBuf>,
}

/// Options of all commands that read archives.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReadArgs {
    #[command(flatten)]
    pub(crate) keys: SecretArgs,
    /// Read the archive that is this member of the archive (repeatable for deeper nesting). If the name exists several
    /// times, the first is used
    #[arg(long, value_name = "MEMBER")]
    pub(crate) inside: Vec<std::ffi::OsString>,
    /// File with OpenPGP certificates, binary or armored (repeatable). The archive must have a valid signature by one
    /// of them
    #[arg(long, value_name = "FILE", env = "VERITAR_CERTIFICATE", help_heading = "Trust")]
    pub(crate) certificate: Vec<PathBuf>,
    /// Also read encrypted content without integrity protection, which anyone with write access could have changed
    #[arg(long, help_heading = "Trust")]
    pub(crate) allow_unauthenticated: bool,
    #[command(flatten)]
    pub(crate) effort: RunArgs,
}

#[derive(Debug, Clone, Copy, ClapArgs)]
pub(crate) struct CharsetArgs {
    /// Character set of names that are not UTF-8, such as latin1, cp850, koi8-r, shift_jis or gbk. `auto` guesses it,
    /// and reads the archive twice
    #[arg(long, value_name = "NAME", value_parser = charset)]
    pub(crate) charset: Option<CharsetChoice>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct SecretArgs {
    /// File with the passphrase in its first line (repeatable; each is tried)
    #[arg(long, value_name = "FILE", env = "VERITAR_PASSPHRASE_FILE", help_heading = "Secrets")]
    pub(crate) passphrase_file: Vec<PathBuf>,
    /// File descriptor to read the passphrase from
    #[arg(long, value_name = "N", help_heading = "Secrets")]
    pub(crate) passphrase_fd: Option<u32>,
    /// Command that prints the passphrase; run by `sh -c`, and only if an archive needs one
    #[arg(long, value_name = "COMMAND", env = "VERITAR_PASSPHRASE_COMMAND", help_heading = "Secrets")]
    pub(crate) passphrase_command: Option<String>,
    /// Name of a systemd credential with the passphrase
    #[arg(long, value_name = "NAME", help_heading = "Secrets")]
    pub(crate) passphrase_credential: Option<String>,
    /// File with the unlock key of an autolocked Swarm, SWMKEY-1-… (repeatable; each is tried)
    #[arg(long, value_name = "FILE", env = "VERITAR_UNLOCK_KEY_FILE", help_heading = "Secrets")]
    pub(crate) unlock_key_file: Vec<PathBuf>,
    /// File with an OpenPGP secret key, binary or armored (repeatable)
    #[arg(long, value_name = "FILE", env = "VERITAR_SECRET_KEY", help_heading = "Secrets")]
    pub(crate) secret_key: Vec<PathBuf>,
}

impl SecretArgs {
    /// Whether any option names a passphrase.
    pub(crate) fn names_passphrase(&self) -> bool {
        !self.passphrase_file.is_empty()
            || self.passphrase_fd.is_some()
            || self.passphrase_command.is_some()
            || self.passphrase_credential.is_some()
    }
}

/// How archives are found in folders.
#[derive(Debug, ClapArgs)]
pub(crate) struct SearchArgs {
    /// Leave out files and folders in the named folders (repeatable). Patterns are those of `find`, relative to the
    /// named folder
    #[arg(long, value_name = "PATTERN")]
    pub(crate) exclude: Vec<String>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct RunArgs {
    /// Number of threads [default: number of processors]
    #[arg(long, value_name = "N", env = "VERITAR_THREADS")]
    pub(crate) threads: Option<usize>,
    /// Set a safety limit (repeatable; VERITAR_LIMIT takes several with commas). An unknown name lists all limits
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) limit: Vec<String>,
    /// Do not show progress, and print nothing on success
    #[arg(long, short)]
    pub(crate) quiet: bool,
    /// When to show progress on standard error
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    pub(crate) progress: When,
}

impl RunArgs {
    /// Whether the options and the terminal allow a progress bar.
    pub(crate) fn shows_progress(&self) -> bool {
        match self.progress {
            When::Always => true,
            When::Never => false,
            When::Auto => !self.quiet && io::stderr().is_terminal(),
        }
    }
}

/// Options of all commands that judge archives.
#[derive(Debug, ClapArgs)]
pub(crate) struct CheckArgs {
    /// Rule set to apply, by ID or file (repeatable); `auto` detects the product, `none` checks only for damage
    /// [default: auto]
    #[arg(long, value_name = "ID|FILE", env = "VERITAR_RULES")]
    pub(crate) rules: Vec<String>,
    /// Pass archives that no rule set recognises, if they are intact and have something to restore
    #[arg(long)]
    pub(crate) allow_unknown: bool,
    /// Do not check the content of the members that match, such as test data, beyond what rules require (repeatable)
    #[arg(long, value_name = "PATTERN")]
    pub(crate) skip_content: Vec<String>,
    /// Folder with your own rule files, which `auto` selects from, too (repeatable; VERITAR_RULES_PATH takes several
    /// with colons)
    #[arg(long, value_name = "FOLDER")]
    pub(crate) rules_path: Vec<PathBuf>,
    /// Digests of the members and the archive file: sha256, blake3, both with a comma, or none [default: sha256]
    #[arg(long, value_name = "NAMES", env = "VERITAR_HASH")]
    pub(crate) hash: Option<String>,
    /// Digests of the archive file only; `none` halves the hashing of an unencrypted, uncompressed tar [default: as
    /// --hash]
    #[arg(long, value_name = "NAMES", env = "VERITAR_ARCHIVE_HASH")]
    pub(crate) archive_hash: Option<String>,
    /// Lowest severity that fails an archive, and in an audit a cluster [default: error]
    #[arg(long, value_name = "SEVERITY", env = "VERITAR_FAIL_ON")]
    pub(crate) fail_on: Option<FailOn>,
    /// Set the severity of a finding code to error, warning or info (repeatable; VERITAR_SEVERITY takes several with
    /// commas). Damage always stays an error
    #[arg(long, value_name = "CODE=SEVERITY")]
    pub(crate) severity: Vec<String>,
}

/// Where verdicts are written.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReportArgs {
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(crate) format: VerdictFormat,
    /// Also write a report to a file, in any of these formats (repeatable). Only an earlier report is replaced
    #[arg(long, value_name = "FORMAT=PATH")]
    pub(crate) report: Vec<String>,
    /// File with the private key for the format intoto: Ed25519 or P-256, as `openssl genpkey` writes it
    #[arg(long, value_name = "FILE")]
    pub(crate) sign_key: Option<PathBuf>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum FailOn {
    Error,
    Warning,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum ReportFormat {
    Text,
    /// One JSON document
    Json,
    /// The same document on one line
    Jsonl,
}

impl ReportFormat {
    pub(crate) fn json_layout(self) -> JsonLayout {
        if self == Self::Jsonl { JsonLayout::OneLine } else { JsonLayout::Indented }
    }
}

/// Formats of verdicts on archives and clusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum VerdictFormat {
    Text,
    /// One document
    Json,
    /// One archive a line, as soon as it is verified
    Jsonl,
    /// One page for a browser, which loads nothing else
    Html,
    /// A signed in-toto statement; needs --sign-key
    Intoto,
    /// Test results for Jenkins, GitLab and others
    Junit,
    /// Static Analysis Results Interchange Format 2.1.0, for code scanning
    Sarif,
    /// Annotations of a GitHub workflow, and the summary of its step
    Github,
    /// The summary of a GitHub step. It is written to the file that `GITHUB_STEP_SUMMARY` names.
    #[value(skip)]
    GithubSummary,
    /// Metrics for the textfile collector of the node exporter
    Prometheus,
}
