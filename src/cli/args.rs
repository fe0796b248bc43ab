//! Options as typed: those that commands share, and those of most commands. Their documentation is the help text.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args as ClapArgs, Subcommand, ValueEnum, ValueHint};

use super::output::When;
use super::selection::SelectionArgs;
use super::values::{CharsetChoice, charset, duration};
use crate::cli::archive_path::file_parser;
use crate::cli::archive_path::path_parser;
use crate::cli::values::parse_partition;
use crate::path::ArchivePath;
use crate::results::Partition;

#[derive(Debug, ClapArgs)]
pub(super) struct Global {
    /// When to use colours in the output
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto", env = "VERITAR_COLOR")]
    pub(super) color: When,
    /// Configuration file that takes precedence over those of the user and the system. A veritar.toml in the current directory is read
    /// only if it is named here
    #[arg(long, global = true, value_name = "FILE", env = "VERITAR_CONFIG")]
    pub(super) config: Option<PathBuf>,
}

/// Options of all commands that read archives.
#[derive(Debug, ClapArgs)]
pub(super) struct ReadArgs {
    #[command(flatten)]
    pub(super) keys: SecretArgs,
    /// Read the archive that is this member of the archive (repeatable for deeper nesting). If the name exists several times,
    /// the first is used
    #[arg(long, value_name = "MEMBER")]
    pub(super) inside: Vec<std::ffi::OsString>,
    /// File with OpenPGP certificates, binary or armored (repeatable). The archive must have a valid signature by one of them
    #[arg(long, value_name = "FILE", env = "VERITAR_CERTIFICATE", help_heading = "Trust")]
    pub(super) certificate: Vec<PathBuf>,
    /// Also read encrypted content without integrity protection, which anyone with write access could have changed
    #[arg(long, help_heading = "Trust")]
    pub(super) allow_unauthenticated: bool,
    #[command(flatten)]
    pub(super) effort: RunArgs,
}

#[derive(Debug, Clone, Copy, ClapArgs)]
pub(super) struct CharsetArgs {
    /// Character set of names that are not UTF-8, such as latin1, cp850, koi8-r, shift_jis or gbk. `auto` guesses it, and reads the
    /// archive twice
    #[arg(long, value_name = "NAME", value_parser = charset)]
    pub(super) charset: Option<CharsetChoice>,
}

#[derive(Debug, ClapArgs)]
pub(super) struct SecretArgs {
    /// File with the passphrase in its first line (repeatable; each is tried)
    #[arg(long, value_name = "FILE", env = "VERITAR_PASSPHRASE_FILE", help_heading = "Secrets")]
    pub(super) passphrase_file: Vec<PathBuf>,
    /// File descriptor to read the passphrase from
    #[arg(long, value_name = "N", help_heading = "Secrets")]
    pub(super) passphrase_fd: Option<u32>,
    /// Command that prints the passphrase; run by `sh -c`, and only if an archive needs one
    #[arg(long, value_name = "COMMAND", env = "VERITAR_PASSPHRASE_COMMAND", help_heading = "Secrets")]
    pub(super) passphrase_command: Option<String>,
    /// Name of a systemd credential with the passphrase
    #[arg(long, value_name = "NAME", help_heading = "Secrets")]
    pub(super) passphrase_credential: Option<String>,
    /// File with the unlock key of an autolocked Swarm, SWMKEY-1-… (repeatable; each is tried)
    #[arg(long, value_name = "FILE", env = "VERITAR_UNLOCK_KEY_FILE", help_heading = "Secrets")]
    pub(super) unlock_key_file: Vec<PathBuf>,
    /// File with an OpenPGP secret key, binary or armored (repeatable)
    #[arg(long, value_name = "FILE", env = "VERITAR_SECRET_KEY", help_heading = "Secrets")]
    pub(super) secret_key: Vec<PathBuf>,
}

impl SecretArgs {
    /// Whether any option names a passphrase.
    pub(super) fn names_passphrase(&self) -> bool {
        !self.passphrase_file.is_empty()
            || self.passphrase_fd.is_some()
            || self.passphrase_command.is_some()
            || self.passphrase_credential.is_some()
    }
}

/// How archives are found in folders.
#[derive(Debug, ClapArgs)]
pub(super) struct SearchArgs {
    /// Leave out files and folders in the named folders (repeatable). Patterns are those of `find`, relative to the named folder
    #[arg(long, value_name = "PATTERN")]
    pub(super) exclude: Vec<String>,
}

#[derive(Debug, ClapArgs)]
pub(super) struct RunArgs {
    /// Number of threads [default: number of processors]
    #[arg(long, value_name = "N", env = "VERITAR_THREADS")]
    pub(super) threads: Option<usize>,
    /// Set a safety limit (repeatable; VERITAR_LIMIT takes several with commas). An unknown name lists all limits
    #[arg(long, value_name = "NAME=VALUE")]
    pub(super) limit: Vec<String>,
    /// Do not show progress, and print nothing on success
    #[arg(long, short)]
    pub(super) quiet: bool,
    /// When to show progress on standard error
    #[arg(long, value_name = "WHEN", default_value = "auto")]
    pub(super) progress: When,
}

/// Options of all commands that judge archives.
#[derive(Debug, ClapArgs)]
pub(super) struct JudgeArgs {
    /// Rule set to apply, by ID or file (repeatable); `auto` detects the product, `none` checks only for damage [default: auto]
    #[arg(long, value_name = "ID|FILE", env = "VERITAR_RULES")]
    pub(super) rules: Vec<String>,
    /// Pass archives that `auto` does not recognise if they are intact
    #[arg(long)]
    pub(super) allow_unknown: bool,
    /// Do not judge databases, dumps and archives among the members that match, such as test data, unless a rule set describes them (repeatable)
    #[arg(long, value_name = "PATTERN")]
    pub(super) skip_content: Vec<String>,
    /// Folder with your own rule files, which `auto` selects from, too (repeatable; VERITAR_RULES_PATH takes several with colons)
    #[arg(long, value_name = "FOLDER")]
    pub(super) rules_path: Vec<PathBuf>,
    /// Digests of the members and the archive file: sha256, blake3, both with a comma, or none [default: sha256]
    #[arg(long, value_name = "NAMES", env = "VERITAR_HASH")]
    pub(super) hash: Option<String>,
    /// Digests of the archive file only; `none` halves the hashing of an unencrypted, uncompressed tar [default: as --hash]
    #[arg(long, value_name = "NAMES", env = "VERITAR_ARCHIVE_HASH")]
    pub(super) archive_hash: Option<String>,
    /// Lowest severity that fails an archive, and in an audit a cluster [default: error]
    #[arg(long, value_name = "SEVERITY", env = "VERITAR_FAIL_ON")]
    pub(super) fail_on: Option<FailOn>,
    /// Set the severity of a finding code to error, warning or info (repeatable; VERITAR_SEVERITY takes several with commas).
    /// Damage always stays an error
    #[arg(long, value_name = "CODE=SEVERITY")]
    pub(super) severity: Vec<String>,
}

/// Where verdicts are written.
#[derive(Debug, ClapArgs)]
pub(super) struct ReportArgs {
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(super) format: VerdictFormat,
    /// Also write a report to a file, in any of these formats (repeatable). Only an earlier report is replaced
    #[arg(long, value_name = "FORMAT=PATH")]
    pub(super) report: Vec<String>,
    /// File with the private key for the format intoto: Ed25519 or P-256, as `openssl genpkey` writes it
    #[arg(long, value_name = "FILE")]
    pub(super) sign_key: Option<PathBuf>,
}

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress, and print only what does not pass")))]
pub(super) struct Verify {
    /// Archives to verify, or folders that stand for all archives in them, at any depth; `-` is standard input. URLs such as
    /// s3://BUCKET/FOLDER/ are read from object stores (docs/object-stores.md)
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(super) archives: Vec<ArchivePath>,
    #[command(flatten)]
    pub(super) search: SearchArgs,
    #[command(flatten)]
    pub(super) judging: JudgeArgs,
    /// Date of the restore, for certificates and the age of the backup: 2026-03-01 (start of the day in UTC) or
    /// 2026-03-01T08:00:00Z [default: now]
    #[arg(long, value_name = "DATE")]
    pub(super) at: Option<String>,
    /// Maximum age of the backup, such as 26h or 8d; a number alone means days. In folders, the newest of each series counts, whose file
    /// names differ only in the date
    #[arg(long, value_name = "AGE", value_parser = duration)]
    pub(super) max_age: Option<Duration>,
    /// The previous backup, or a JSON report about it. An archive with less than half its size is a warning, unless the rules say otherwise
    #[arg(long, value_name = "FILE")]
    pub(super) previous: Option<PathBuf>,
    /// Digest that the archive file must have: sha256:HEX or blake3:HEX
    #[arg(long, value_name = "ALGORITHM:HEX")]
    pub(super) digest: Option<String>,
    /// File with SHA-256 checksums that must list the archive (repeatable). Checksum files, NAME.manifest.json, NAME.sig and NAME.asc
    /// beside the archive are always read (docs/records.md)
    #[arg(long, value_name = "FILE")]
    pub(super) checksums: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) reports: ReportArgs,
    /// Also show informational findings
    #[arg(long, short)]
    pub(super) verbose: bool,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Audit {
    /// Archives, folders of archives, or JSON reports by `veritar audit` or `veritar verify`
    #[arg(required = true, value_name = "PATH", value_hint = ValueHint::AnyPath, value_parser = path_parser())]
    pub(super) paths: Vec<ArchivePath>,
    #[command(flatten)]
    pub(super) search: SearchArgs,
    /// Parts that each cluster must have: swarm, ucp, dtr, images, separated by commas [default: every part up to the last one that
    /// has a backup]
    #[arg(long, value_name = "PARTS", value_delimiter = ',')]
    pub(super) parts: Vec<PartName>,
    #[command(flatten)]
    pub(super) selection: SelectionArgs,
    /// Maximum age of the newest backups, such as 26h or 8d; a number alone means days
    #[arg(long, value_name = "AGE", value_parser = duration)]
    pub(super) max_age: Option<Duration>,
    /// Maximum time between the backups of the parts, such as 12h or 8d; a number alone means days [default: 24h]
    #[arg(long, value_name = "TIME", value_parser = duration)]
    pub(super) max_distance: Option<Duration>,
    /// History or JSON report of `veritar rehearse` (repeatable). The report shows how long the last restore of each part took, and warns
    /// of parts without one
    #[arg(long, value_name = "FILE")]
    pub(super) rehearsals: Vec<PathBuf>,
    /// Maximum age of the last rehearsal, such as 8d or 4w; a number alone means days [default: 31d]
    #[arg(long, value_name = "AGE", value_parser = duration, requires = "rehearsals")]
    pub(super) max_rehearsal_age: Option<Duration>,
    /// Version to restore to, such as ucp=3.4.5 (repeatable)
    #[arg(long, value_name = "PART=VERSION")]
    pub(super) target_version: Vec<String>,
    /// Folder for the results, or a URL such as s3://BUCKET/FOLDER. Archives that passed and have not changed since are not read again
    /// for a week
    #[arg(long, value_name = "FOLDER", value_hint = ValueHint::DirPath, value_parser = path_parser())]
    pub(super) results: Option<ArchivePath>,
    /// Verify a share of the archives first, such as 2/8, then those that no other run verifies, and store the results. A run with --merge
    /// judges all. The exit code is 0 whatever the archives are like, and 4 if one cannot be read
    #[arg(long, value_name = "N/M", value_parser = parse_partition, requires = "results", conflicts_with_all = ["report", "sign_key"])]
    pub(super) partition: Option<Partition>,
    /// Leave unreadable archives and folders to the verdict: a cluster would start a container that fails again and again
    #[arg(long, requires = "partition", hide = true)]
    pub(super) in_job: bool,
    /// Verify nothing, and judge by the results of other runs. The exit code is 4 as long as any is missing
    #[arg(long, requires = "results", conflicts_with = "partition")]
    pub(super) merge: bool,
    /// Wait until all results are there, but not longer than this, such as 12h; a number alone means days
    #[arg(long, value_name = "TIME", value_parser = duration, requires = "merge")]
    pub(super) wait: Option<Duration>,
    /// Date of the restore, as for `verify` [default: now]
    #[arg(long, value_name = "DATE")]
    pub(super) at: Option<String>,
    #[command(flatten)]
    pub(super) reports: ReportArgs,
    #[command(flatten)]
    pub(super) judging: JudgeArgs,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

/// A part of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum PartName {
    Swarm,
    Ucp,
    Dtr,
    Images,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum FailOn {
    Error,
    Warning,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ReportFormat {
    Text,
    Json,
}

/// Formats of verdicts on archives and clusters.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum VerdictFormat {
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
    /// The second of these, which an environment variable of the workflow names a file for
    #[value(skip)]
    GithubSummary,
    /// Metrics for the textfile collector of the node exporter
    Prometheus,
}

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")))]
pub(super) struct List {
    /// Archive to list; `-` is standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) archive: ArchivePath,
    /// Further volumes of the same archive in their order, by `tar --multi-volume` or `split`
    #[arg(value_name = "VOLUME", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) volumes: Vec<ArchivePath>,
    /// Digests to list for each member: sha256, blake3, md5, sha1, several with commas, or none [default: none]
    #[arg(long, value_name = "NAMES")]
    pub(super) hash: Option<String>,
    /// Digests of the archive file, or of each volume, to list after the members; the names are those of --hash
    #[arg(long, value_name = "NAMES", conflicts_with_all = ["layers", "frames"])]
    pub(super) archive_hash: Option<String>,
    /// Also list the offset of each member in the file, and how exact it is; with --format text, jsonl or csv
    #[arg(long, conflicts_with_all = ["layers", "frames", "inside"])]
    pub(super) file_offsets: bool,
    #[command(flatten)]
    pub(super) names: CharsetArgs,
    /// Format of the listing
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(super) format: ListFormat,
    /// List only members with findings, each with its findings; then findings about the whole archive
    #[arg(long)]
    pub(super) anomalies: bool,
    /// List the layers of compression and encryption instead of the members, outermost first
    #[arg(long, conflicts_with = "anomalies")]
    pub(super) layers: bool,
    /// List the raw structure of the tar: headers, payloads and padding with their offsets
    #[arg(long, conflicts_with_all = ["anomalies", "layers"])]
    pub(super) frames: bool,
    /// Read on after damage, and say of each member whether its content is proved
    #[arg(long)]
    pub(super) salvage: bool,
    /// An earlier listing by `--format jsonl --hash sha256`, or checksums of the members, which prove them (repeatable)
    #[arg(long, value_name = "FILE", requires = "salvage")]
    pub(super) listing: Vec<PathBuf>,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum ListFormat {
    /// Like `tar --list --verbose`, times in UTC
    Text,
    /// Like `tar --list`
    Names,
    /// One JSON object for each member
    Jsonl,
    /// One JSON document, with --layers
    Json,
    /// Comma-separated values with a header row
    Csv,
    /// Specification for mtree(5)
    Mtree,
    /// Body file for mactime of The Sleuth Kit
    Bodyfile,
    /// Lines for `sha256sum --check`
    Sha256sum,
}

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")))]
pub(super) struct Cat {
    /// Archive to read; `-` is standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) archive: ArchivePath,
    /// Member to write, also as `list` prints it; `./x`, `/x` and `x` are the same. If it exists several times, the first is written, with
    /// a warning. Without MEMBER, the tar itself is written, decrypted and decompressed
    #[arg(value_name = "MEMBER")]
    pub(super) member: Option<std::ffi::OsString>,
    /// Further volumes of the same archive in their order, by `tar --multi-volume` or `split`. Put this after MEMBER
    #[arg(long, value_name = "VOLUME", num_args = 1.., value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) volumes: Vec<ArchivePath>,
    #[command(flatten)]
    pub(super) names: CharsetArgs,
    /// Also search for the member after damage. Without MEMBER, a new tar of all members that came back is written
    #[arg(long)]
    pub(super) salvage: bool,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress, and print nothing if there is no difference")))]
pub(super) struct Diff {
    /// The earlier archive, listing or receipt; `-` is standard input
    #[arg(value_name = "OLD", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) old: ArchivePath,
    /// The later one
    #[arg(value_name = "NEW", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) new: ArchivePath,
    /// Properties that may differ, separated by commas. With `content`, nothing is hashed
    #[arg(long, value_name = "PROPERTIES", value_delimiter = ',')]
    pub(super) ignore: Vec<IgnoredProperty>,
    /// The same as --ignore mode,owner,mtime,attributes
    #[arg(long)]
    pub(super) content_only: bool,
    /// Compare only members that match, and what is below them (repeatable). Patterns are those of `find`
    #[arg(long, value_name = "PATTERN")]
    pub(super) only: Vec<String>,
    /// Do not compare members that match, and what is below them (repeatable)
    #[arg(long, value_name = "PATTERN")]
    pub(super) exclude: Vec<String>,
    /// Format of standard output
    #[arg(long, value_name = "FORMAT", default_value = "text")]
    pub(super) format: ReportFormat,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

/// A property that `diff` can ignore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum IgnoredProperty {
    /// The content. Files with another size still differ
    Content,
    /// Permission bits
    Mode,
    /// Owner and group
    Owner,
    /// Modification time
    Mtime,
    /// Extended attributes and access control lists
    Attributes,
}

#[derive(Debug, ClapArgs)]
pub(super) struct UnlockSwarm {
    /// The restored Swarm directory, such as /var/lib/docker/swarm, or its swarm-node.key
    #[arg(value_name = "DIRECTORY|KEY_FILE")]
    pub(super) path: PathBuf,
    /// File with the unlock key, SWMKEY-1-… (repeatable; each is tried)
    #[arg(long, value_name = "FILE", env = "VERITAR_UNLOCK_KEY_FILE")]
    pub(super) unlock_key_file: Vec<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Rules {
    #[command(subcommand)]
    pub(super) command: RulesCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum RulesCommand {
    /// List the built-in rule sets
    List,
    /// Print a rule set, as a start for your own; `template` has every key
    Show {
        /// ID of the rule set
        id: String,
    },
    /// Check rule files, and report all problems with line and column
    Check {
        /// Rule files
        #[arg(required = true, value_name = "FILE")]
        files: Vec<PathBuf>,
    },
    /// Test rule sets with archives whose verdict is known
    Test(RulesTest),
    /// Write a rule file for archives like good ones
    Init(Box<RulesInit>),
}

#[derive(Debug, ClapArgs)]
#[command(mut_arg("quiet", |quiet| quiet.help("Do not show progress")))]
pub(super) struct RulesInit {
    /// An archive that is known to be good; `-` is standard input. With several, such as those of the last days, what differs between
    /// them is left open (repeatable)
    #[arg(long, value_name = "ARCHIVE", required = true, value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(super) from: Vec<ArchivePath>,
    /// ID of the rule set [default: from the archive's name]
    #[arg(long, value_name = "ID")]
    pub(super) id: Option<String>,
    /// Title of the rule set [default: from the archive's name]
    #[arg(long, value_name = "TEXT")]
    pub(super) title: Option<String>,
    /// Product that makes such backups, in one word [default: from the archive's name]
    #[arg(long, value_name = "WORD")]
    pub(super) product: Option<String>,
    #[command(flatten)]
    pub(super) reading: ReadArgs,
}

#[derive(Debug, ClapArgs)]
pub(super) struct RulesTest {
    /// Rule set to test, by ID or file (repeatable); `auto` detects the product [default: auto]
    #[arg(long, value_name = "ID|FILE")]
    pub(super) rules: Vec<String>,
    /// Files with test cases: `[[case]]` with archive, verdict and, optionally, codes, at, passphrase-file, unlock-key-file
    #[arg(required = true, value_name = "CASES")]
    pub(super) cases: Vec<PathBuf>,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Config {
    #[command(subcommand)]
    pub(super) command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
pub(super) enum ConfigCommand {
    /// Show the settings in effect, and which file or environment variable sets each
    Show,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Schema {
    /// The format that the schema describes
    #[arg(value_name = "WHAT")]
    pub(super) what: SchemaOf,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum SchemaOf {
    /// Rule files (TOML converted to JSON)
    Rules,
    /// The report of `verify --format json`
    Report,
    /// The report of `audit --format json`
    Audit,
    /// The differences of `diff --format json`
    Diff,
    /// The receipt of `backup`, NAME.manifest.json
    Receipt,
    /// The report of `status --format json`
    Status,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Explain {
    /// Finding code, such as tar/truncated; without one, all codes are listed
    pub(super) code: Option<String>,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Completions {
    /// The shell
    #[arg(value_name = "SHELL")]
    pub(super) shell: clap_complete::Shell,
}

#[derive(Debug, ClapArgs)]
pub(super) struct Man {
    /// Command, such as `verify` or `backup swarm` [default: veritar itself]
    pub(super) command: Vec<String>,
    /// Write the pages of all commands to this folder, such as ~/.local/share/man/man1
    #[arg(long, value_name = "FOLDER", conflicts_with = "command")]
    pub(super) to: Option<PathBuf>,
}
