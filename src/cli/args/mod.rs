//! Defines the options that several commands share, and validates them. The doc comments of options are their help
//! text.
//!
//! This directory imports only `terminal`.

pub(crate) mod archive_path;
pub(crate) mod audit;
pub(crate) mod codes;
pub(crate) mod config;
pub(crate) mod deferred;
pub(crate) mod files;
pub(crate) mod given_records;
pub(crate) mod help;
mod home;
pub(crate) mod inputs;
pub(crate) mod keep;
pub(crate) mod options;
pub(crate) mod orchestrator;
pub(crate) mod results;
pub(crate) mod secrets;
pub(crate) mod selection;
pub(crate) mod times;
pub(crate) mod typed_options;
pub(crate) mod typing_errors;
pub(crate) mod values;

use std::io::{self, IsTerminal as _};
use std::path::PathBuf;
use std::sync::Arc;

use clap::{Args as ClapArgs, ValueEnum};
use veritar_core::{Opening, PrintedCommand};
use veritar_history::{AcceptedLoss, GroupRule, Grouping, ItemChoices, SeriesTable, SeriesTables};
use veritar_io::ArchivePath;
use veritar_report::JsonLayout;
use veritar_verify::SeverityOverrides;

use crate::cli::terminal::exit::CliError;

use super::terminal::output::When;
use values::{CharsetChoice, charset};

#[derive(Debug, ClapArgs)]
pub(crate) struct Global {
    /// When to use colours in the output
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", env = "VERITAR_COLOR")]
    #[arg(hide_short_help = true, ignore_case = true)]
    pub(crate) color: When,
    /// Read settings from this file
    ///
    /// The settings in this file override those in the configuration files of the user and the system. veritar does not
    /// read a veritar.toml in the current directory automatically. To use that file, give `--config veritar.toml`.
    #[arg(long, global = true, value_name = "FILE", env = "VERITAR_CONFIG", hide_short_help = true)]
    pub(crate) config: Option<PathBuf>,
}

/// Options of all commands that read archives.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReadArgs {
    #[command(flatten)]
    pub(crate) keys: SecretArgs,
    /// Read an archive that is stored inside the archive
    ///
    /// MEMBER is the path of the inner archive. If several members have this path, veritar uses the first one. To reach
    /// an archive inside the inner archive, repeat the option.
    #[arg(long, value_name = "MEMBER", hide_short_help = true)]
    pub(crate) inside: Vec<std::ffi::OsString>,
    /// Require a valid signature by an OpenPGP certificate in this file (repeatable)
    ///
    /// The file may be binary or ASCII-armored.
    #[arg(long, value_name = "FILE", env = "VERITAR_CERTIFICATE", help_heading = "Trust", hide_short_help = true)]
    pub(crate) certificate: Vec<PathBuf>,
    /// Read encrypted archives that have no integrity protection
    ///
    /// Without integrity protection, the encryption does not reveal changes. Anyone who can write to the archive can
    /// therefore change its content without being noticed.
    #[arg(long, help_heading = "Trust", hide_short_help = true)]
    pub(crate) allow_unauthenticated: bool,
    #[command(flatten)]
    pub(crate) effort: RunArgs,
}

impl ReadArgs {
    /// Returns the options that a printed command needs to open the same archives.
    pub(crate) fn opening(&self) -> Opening {
        Opening {
            openssl: self.effort.openssl_enc.as_ref().and_then(|options| options.parse().ok()),
            allows_unauthenticated: self.allow_unauthenticated,
            limits: self.effort.limit.clone(),
            ..secrets::opening_with_secrets(&self.keys)
        }
    }

    /// Starts a printed command that reads `archive` as this run has read it.
    pub(crate) fn command(&self, subcommand: &'static str, archive: &ArchivePath) -> PrintedCommand {
        let command = archive.add_to(PrintedCommand::new(subcommand)).opening(&self.opening());
        command.options("--certificate", &self.certificate).options("--inside", &self.inside)
    }
}

/// The option of the commands that hand out the images of DTR.
#[derive(Debug, ClapArgs)]
pub(crate) struct MetadataArgs {
    /// Take the tags from this backup of DTR's metadata
    ///
    /// DTR stores its images without their names and digests. With --objects, give the backup of the images as ARCHIVE,
    /// and that of the metadata here. veritar opens both with the same secrets.
    #[arg(long, value_name = "ARCHIVE", requires = "objects", hide_short_help = true)]
    #[arg(value_hint = clap::ValueHint::AnyPath, value_parser = archive_path::file_parser())]
    metadata: Option<ArchivePath>,
}

impl MetadataArgs {
    pub(crate) fn path(&self) -> Option<&ArchivePath> {
        self.metadata.as_ref()
    }
}

/// The option of the commands that read an archive without applying rules.
#[derive(Debug, ClapArgs)]
pub(crate) struct AcceptArgs {
    /// Lower the severity of a finding code to warning or info (repeatable)
    ///
    /// Use this to accept an archive that you have checked in another way. For example, `--severity
    /// rule/archive-form=warning` accepts a tar without an end marker. You cannot lower an error about certain damage.
    #[arg(long, value_name = "CODE=SEVERITY", help_heading = "Trust", hide_short_help = true)]
    severity: Vec<String>,
}

impl AcceptArgs {
    pub(crate) fn severities(&self) -> Result<SeverityOverrides, CliError> {
        options::severities(&self.severity)
    }
}

#[derive(Debug, Clone, Copy, ClapArgs)]
pub(crate) struct CharsetArgs {
    /// Character set of member names that are not UTF-8
    ///
    /// Examples are latin1, cp850, koi8-r, shift_jis and gbk. With `auto`, veritar guesses the character set. To do so,
    /// it must read the archive twice. `find --content` also reads text in this character set.
    #[arg(long, value_name = "NAME", value_parser = charset, hide_short_help = true)]
    pub(crate) charset: Option<CharsetChoice>,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct SecretArgs {
    /// Read the passphrase from this file
    ///
    /// The passphrase is the first line of the file. Repeat the option to try several passphrases. The environment
    /// variable VERITAR_PASSPHRASE_FILE can also name the file.
    #[arg(long, value_name = "FILE", env = "VERITAR_PASSPHRASE_FILE", hide_env = true, help_heading = "Secrets")]
    pub(crate) passphrase_file: Vec<PathBuf>,
    /// Read the passphrase from this file descriptor
    #[arg(long, value_name = "N", help_heading = "Secrets", hide_short_help = true)]
    pub(crate) passphrase_fd: Option<u32>,
    /// Run this command to get the passphrase
    ///
    /// The command must print the passphrase. veritar runs it with `sh -c`, but only if an archive needs a passphrase.
    #[arg(long, value_name = "COMMAND", env = "VERITAR_PASSPHRASE_COMMAND", help_heading = "Secrets")]
    #[arg(hide_short_help = true)]
    pub(crate) passphrase_command: Option<String>,
    /// Read the passphrase from this systemd credential
    #[arg(long, value_name = "NAME", help_heading = "Secrets", hide_short_help = true)]
    pub(crate) passphrase_credential: Option<String>,
    /// Read the unlock key of an autolocked Swarm from this file
    ///
    /// The key begins with SWMKEY-1-. Repeat the option to try several keys.
    #[arg(
        long,
        value_name = "FILE",
        env = "VERITAR_UNLOCK_KEY_FILE",
        help_heading = "Secrets",
        hide_short_help = true
    )]
    pub(crate) unlock_key_file: Vec<PathBuf>,
    /// Decrypt with the OpenPGP secret key or age identity in this file (repeatable)
    ///
    /// An OpenPGP key may be binary or ASCII-armored. A file from `age-keygen` may hold several identities.
    #[arg(long, value_name = "FILE", env = "VERITAR_SECRET_KEY", help_heading = "Secrets", hide_short_help = true)]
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

/// Options of all commands that search directories for archives.
#[derive(Debug, ClapArgs)]
pub(crate) struct SearchArgs {
    /// Skip matching files and directories when searching for archives (repeatable)
    ///
    /// A pattern without a slash, such as `*.tmp`, matches a name at any depth. A pattern with a slash, such as
    /// `old/*.tar`, matches a path relative to the directory that you gave.
    #[arg(long = "exclude-path", value_name = "PATTERN", hide_short_help = true)]
    pub(crate) exclude: Vec<String>,
    #[command(flatten)]
    pub(crate) groups: GroupArgs,
}

#[derive(Debug, ClapArgs)]
pub(crate) struct GroupArgs {
    /// Treat the matching files as one series of backups (repeatable)
    ///
    /// Use this option if veritar does not recognise which files one job has written. GLOB matches the end of a path,
    /// as in `shop=shop-*.tar.gz` or `web=web/*/files.tar`. The first match applies. An archive with a receipt stays in
    /// the series of that receipt.
    #[arg(long, value_name = "NAME=GLOB", env = "VERITAR_GROUP", hide_short_help = true)]
    group: Vec<GroupRule>,

    #[command(flatten)]
    tables: TableArgs,
}

impl GroupArgs {
    pub(crate) fn grouping(&self) -> Grouping {
        Grouping { rules: self.group.clone(), ..self.tables.grouping() }
    }
}

#[derive(Debug, ClapArgs)]
pub(crate) struct TableArgs {
    /// The table of a series from the configuration
    #[arg(long = config::SERIES_TABLE, value_name = "TOML", value_parser = config::parse_series_table, hide = true)]
    pub(crate) series_tables: Vec<SeriesTable>,
}

impl TableArgs {
    pub(crate) fn grouping(&self) -> Grouping {
        let tables = Arc::new(SeriesTables::new(self.series_tables.iter().cloned()));
        Grouping { tables, rules: Vec::new(), zone: times::local_zone() }
    }
}

#[derive(Debug, ClapArgs)]
pub(crate) struct ItemArgs {
    /// Accept that an item of earlier backups is gone (repeatable)
    ///
    /// Give the value that the finding shows, `ITEM@TIME@SERIES`. It covers that one loss of the item and of everything
    /// below it. `ITEM` alone covers every loss of it in every series. An audit also prints such values for other
    /// alarms, such as a smaller backup. Values from the configuration apply too.
    ///
    /// On the command line of `veritar backup`, the option applies to the series of that run, and lets retention delete
    /// the last copy. The receipt records the decision, so one run of each job is enough. A value from the
    /// configuration, the environment or `[common]` never permits a deletion.
    #[arg(long, value_name = "NAME", env = "VERITAR_ACCEPT_LOSS", help_heading = "Checks", hide_short_help = true)]
    accept_loss: Vec<String>,
    /// Report the loss of a file, or of an item that looks temporary (repeatable)
    ///
    /// veritar normally ignores caches, logs, sessions and queues. Give the path in the archive, such as `app/logs`, or
    /// `shop.sql/audit_log` for a table. Only an audit watches single files.
    #[arg(long, value_name = "NAME", env = "VERITAR_WATCH_ITEM", help_heading = "Checks", hide_short_help = true)]
    watch_item: Vec<String>,
}

impl ItemArgs {
    pub(crate) fn choices(&self) -> ItemChoices {
        let accepted = self.accept_loss.iter().map(|text| AcceptedLoss::parse(text)).collect();
        ItemChoices { accepted, silenced: Vec::new(), watched: self.watch_item.clone() }
    }
}

#[derive(Debug, ClapArgs)]
pub(crate) struct RunArgs {
    /// Number of threads [default: number of processors]
    #[arg(long, value_name = "N", env = "VERITAR_THREADS", hide_short_help = true)]
    pub(crate) threads: Option<usize>,
    /// Also try these options of `openssl enc`
    ///
    /// veritar finds the usual options by itself. State another digest, another number of iterations or AES-CTR as your
    /// backup script does, for example '-aes-256-ctr -md sha512 -iter 600000'. Leave out the passphrase.
    #[arg(long, value_name = "OPTIONS", env = "VERITAR_OPENSSL_ENC", allow_hyphen_values = true)]
    #[arg(help_heading = "Secrets", hide_short_help = true)]
    pub(crate) openssl_enc: Option<String>,
    /// Change a safety limit (repeatable)
    ///
    /// An example is `--limit budget-bytes=8G`. `veritar config show` lists the limits. You can also set limits in the
    /// environment variable VERITAR_LIMIT, as NAME=VALUE pairs separated by commas.
    #[arg(long, value_name = "NAME=VALUE", hide_short_help = true)]
    pub(crate) limit: Vec<String>,
    /// Print nothing on success
    #[arg(long, short)]
    pub(crate) quiet: bool,
    /// When to show progress on standard error
    #[arg(long, value_name = "WHEN", default_value = "auto", hide_short_help = true, ignore_case = true)]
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

/// Options of all commands that verify archives.
#[derive(Debug, Clone, ClapArgs)]
pub(crate) struct CheckArgs {
    /// Apply this rule set or rule file [default: auto]
    ///
    /// A rule set says what a backup must contain. Give the ID of a built-in rule set from `veritar rules list`, or the
    /// path of your own rule file. With `auto`, veritar selects the rule set that matches the archive. With `none`, it
    /// applies no product's rules, but still checks the archive for damage. That check includes the dumps and databases
    /// in the archive.
    ///
    /// A file applies to every archive, and so do the rules of a product that veritar recognises. Add `--rules none` to
    /// leave those out. With `--rules auto --rules FILE`, the file applies only to the archives of its `product`, or
    /// where its `[detect]` matches. `vendor-ucp`, `vendor-dtr` and `vendor-dtr-images` check only for damage, and for
    /// the names and counts in the vendor's manual.
    ///
    /// This option can be repeated. The environment variable VERITAR_RULES can also set it.
    #[arg(long, value_name = "ID|FILE", env = "VERITAR_RULES", hide_env = true, help_heading = "Checks")]
    pub(crate) rules: Vec<String>,
    /// Pass intact archives that no rules match
    ///
    /// If no rules match an archive, veritar cannot tell whether files are missing. By default, the verdict is then
    /// inconclusive. With this option, the archive passes if it is intact. An archive without any data still fails. If
    /// rules do match an archive, veritar still applies them.
    ///
    /// `veritar backup command` always behaves as if this option were given. For `veritar verify`, you can also set the
    /// environment variable VERITAR_ALLOW_UNKNOWN to `true`.
    #[arg(long, help_heading = "Checks")]
    pub(crate) allow_unknown: bool,
    /// Do not check the content of matching members (repeatable)
    ///
    /// veritar normally checks the content of members that it recognises, such as dumps and databases. Use this option
    /// for members that are damaged on purpose, such as test data. If a rule requires a check of one of these members,
    /// veritar still makes that check.
    #[arg(long, value_name = "PATTERN", help_heading = "Checks", hide_short_help = true)]
    pub(crate) skip_content: Vec<String>,
    /// Let `--rules auto` also select from the rule files in this directory (repeatable)
    ///
    /// You can also list directories in the environment variable VERITAR_RULES_PATH, separated by colons.
    #[arg(long, value_name = "DIRECTORY", help_heading = "Checks", hide_short_help = true)]
    pub(crate) rules_path: Vec<PathBuf>,
    /// Digests to compute for the members and the archive file [default: sha256]
    ///
    /// Give `sha256`, `blake3` or `none`. To compute two digests, give `sha256,blake3`. Without this option, `verify`
    /// computes only the digests that a check or a report needs.
    #[arg(long, value_name = "NAMES", env = "VERITAR_HASH", help_heading = "Checks", hide_short_help = true)]
    pub(crate) hash: Option<String>,
    /// Digests to compute for the archive file [default: same as --hash]
    ///
    /// veritar normally hashes both the archive file and each member in it. With `--archive-hash none`, veritar skips
    /// the digest of the archive file. For a tar that is neither compressed nor encrypted, skipping that digest halves
    /// the time spent on hashing.
    #[arg(long, value_name = "NAMES", env = "VERITAR_ARCHIVE_HASH", help_heading = "Checks", hide_short_help = true)]
    pub(crate) archive_hash: Option<String>,
    /// Fail on findings of this severity or higher [default: error]
    #[arg(long, value_name = "SEVERITY", env = "VERITAR_FAIL_ON", help_heading = "Checks", hide_short_help = true)]
    #[arg(ignore_case = true)]
    pub(crate) fail_on: Option<FailOn>,
    /// Change a severity; CODE=info silences a warning
    ///
    /// The severities are error, warning and info. An example is `--severity rule/shrunk=warning`, and the option can
    /// be repeated. You cannot lower an error about damage to the archive itself.
    /// You can also set severities in the environment variable VERITAR_SEVERITY, as CODE=SEVERITY pairs separated by
    /// commas.
    #[arg(long, value_name = "CODE=SEVERITY", help_heading = "Checks", hide_short_help = true)]
    pub(crate) severity: Vec<String>,
}

/// Options that say where verdicts are written.
#[derive(Debug, ClapArgs)]
pub(crate) struct ReportArgs {
    /// Output format
    ///
    /// Use `short` for the log of a pipeline. The environment variable VERITAR_FORMAT can also choose the format.
    #[arg(long, value_name = "FORMAT", default_value = "text", help_heading = "Reports")]
    #[arg(env = "VERITAR_FORMAT", hide_env = true, ignore_case = true)]
    pub(crate) format: VerdictFormat,
    /// Also write a report file, such as html=report.html
    ///
    /// FORMAT is any value of --format. This option can be repeated. If PATH exists, veritar overwrites it only if it
    /// is empty or contains an earlier report of veritar.
    #[arg(long, value_name = "FORMAT=PATH", help_heading = "Reports")]
    pub(crate) report: Vec<String>,
    /// Sign the report format `intoto` with the private key in this file
    ///
    /// The file must contain an Ed25519 or P-256 key, in the format that `openssl genpkey` writes.
    #[arg(long, value_name = "FILE", help_heading = "Reports", hide_short_help = true)]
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

/// Formats of the result of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum BackupFormat {
    /// The short report on a terminal, and otherwise the full one
    Text,
    /// The short report, for logs
    Short,
    /// One JSON document
    Json,
    /// The same document on one line
    Jsonl,
}

impl BackupFormat {
    pub(crate) fn is_text(self) -> bool {
        matches!(self, Self::Text | Self::Short)
    }

    pub(crate) fn json_layout(self) -> JsonLayout {
        if self == Self::Jsonl { JsonLayout::OneLine } else { JsonLayout::Indented }
    }
}

/// Formats of verdicts on archives and clusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum VerdictFormat {
    /// The short report on a terminal, and otherwise the full one
    Text,
    /// The short report without wrapping, for logs
    Short,
    /// One JSON document
    Json,
    /// One line of JSON for each archive, as soon as it is verified
    Jsonl,
    /// A self-contained web page
    Html,
    /// A signed in-toto statement; needs --sign-key
    Intoto,
    /// Test results for Jenkins, GitLab and others
    Junit,
    /// Static Analysis Results Interchange Format 2.1.0, for code scanning
    Sarif,
    /// Annotations and a job summary for GitHub Actions
    Github,
    /// The summary of a GitHub step. It is written to the file that `GITHUB_STEP_SUMMARY` names.
    #[value(skip)]
    GithubSummary,
    /// Metrics for the textfile collector of the Prometheus node exporter
    Prometheus,
}

impl VerdictFormat {
    /// Whether the format is plain text for people.
    pub(crate) fn is_text(self) -> bool {
        matches!(self, Self::Text | Self::Short)
    }
}
