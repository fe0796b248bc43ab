//! `veritar backup`: turns the options into a [`Product`] and [`BackupOptions`], runs the backup, and prints the
//! result.
//!
//! All options are checked before anything runs. Signals set a stop flag, so that the backup can clean up.

mod all;
pub(crate) mod args;
mod brief;
mod command;
mod file_backup;
mod images;
mod kubernetes;
mod msr;
mod dtr;
mod notify;
mod plan_errors;
mod progress;
mod shared_series;
mod show;
mod swarm;
mod ucp;
mod ucp_api;
mod ucp_history;

use std::ffi::{OsStr, OsString};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use veritar_backup::{
    ArchiveEncoding, BackupContext, BackupError, BackupOptions, BackupResult, CertificateFile, Command,
    CommandProgress, Compression, Encryption, OnFailure, Product, ProgressHandler, SeipdVersion, back_up,
    command_series, preview, receipt_of_refusal, rules_for, write_refusal_report,
};
use veritar_core::known::Producer;
use veritar_core::{KnownSecrets, Opening, Secret, SecretProvider as _, escaped_message, escaped_path};
use veritar_history::document::Overall;
use veritar_io::ArchivePath;
use veritar_report::add_rescue;
use veritar_rule::built_in_rules;
use veritar_verify::Verdict;

use crate::cli::args::secrets::{Secrets, opening_with_secrets};
use crate::cli::args::{files, options, times};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use crate::cli::terminal::signals::Signals;
use args::{BackupCommand, CommonArgs, ProductCommand, Seipd};
use notify::{Notifier, NotifyArgs, NotifyOn, RunEnd};
use progress::ProgressDisplay;

pub(crate) fn run(args: args::Backup, config: Option<&Path>) -> Result<Exit, CliError> {
    let command = match args.command {
        BackupCommand::All(args) => return all::run(&args, config),
        BackupCommand::RestartEngine => return swarm::restart_engine(),
        BackupCommand::Product(command) => command,
    };
    if let ProductCommand::UcpApi(args) = &*command
        && args.list
    {
        return ucp_history::run(args);
    }
    let common = command.common();
    let notifier = Arc::new(Notifier::new(&common.notify)?);
    let prepared = PreparedBackup::new(&command).inspect_err(|error| report_refusal(&command, &notifier, error))?;
    let signals = Signals::register()?;
    if common.dry_run {
        return prepared.preview(common, &signals);
    }

    notifier.start(&signals);
    let progress = Arc::clone(&prepared.progress);
    let result = prepared.run(&signals, &[Arc::clone(&notifier)]);
    let mut end = RunEnd::of(&result, exit_code(&result, &signals));
    if let Err(error) = show::result(&result, common, progress.last_message().as_deref()) {
        error.print();
        // The archive is published, but the caller has not been told, so the run must not count as a pass.
        if end.exit == Exit::Pass {
            end.exit = Exit::InputOutput;
        }
    }
    notifier.finish(&end);
    Ok(end.exit)
}

/// Reports that a backup did not start because a configuration file is invalid, or because its settings cannot be
/// applied. The notification options come from the command line.
pub(crate) fn notify_of_invalid_configuration(args: &args::Backup, error: &CliError) {
    if let BackupCommand::Product(command) = &args.command
        && let Ok(notifier) = Notifier::new(&command.common().notify)
    {
        report_refusal(command, &notifier, error);
    }
}

/// Reports that a backup did not start because its command line is invalid. Since clap has failed, the notification
/// options are picked out of the raw arguments.
pub(crate) fn notify_of_invalid_command_line(words: &[OsString], error: &clap::Error) {
    // The arguments after `--` belong to another program.
    let words: Vec<&str> = words.iter().take_while(|word| *word != "--").filter_map(|word| word.to_str()).collect();
    let Some(product) = words.iter().skip_while(|word| **word != "backup").nth(1) else { return };
    let notifier = Notifier::new(&NotifyArgs {
        notify: option_value(&words, "--notify"),
        notify_on: NotifyOn::Failure,
        ping: option_value(&words, "--ping"),
        ping_file: option_value(&words, "--ping-file").map(PathBuf::from),
    });
    if let Ok(notifier) = notifier
        && notifier.is_set()
        && !words.contains(&"--dry-run")
    {
        let error = CliError::Usage(first_line(error));
        let receipt = receipt_of_refusal(product, &BackupError::Usage(error.message()));
        notifier.finish(&RunEnd::not_started(&error, receipt.to_json()));
    }
}

/// Finds the value of the first `--option=VALUE` or `--option VALUE` in `words`.
fn option_value(words: &[&str], option: &str) -> Option<String> {
    let position = words.iter().position(|word| word.split('=').next() == Some(option))?;
    let value = match words.get(position)?.split_once('=') {
        Some((_, value)) => value,
        None => words.get(position + 1)?,
    };
    Some(value.to_owned())
}

/// Returns the first line of clap's message. The remaining lines are only hints.
fn first_line(error: &clap::Error) -> String {
    let message = error.render().to_string();
    let first_line = message.lines().next().unwrap_or_default();
    escaped_message(first_line.strip_prefix("error: ").unwrap_or(first_line))
}

/// Reports a backup that did not start. It notifies, and leaves a receipt that `veritar status` shows.
fn report_refusal(command: &ProductCommand, notifier: &Notifier, error: &CliError) {
    let common = command.common();
    if !common.dry_run {
        let mut receipt = receipt_of_refusal(command.product_name(), &BackupError::Usage(error.message()));
        if let (ProductCommand::Command(_), Some(name)) = (command, &common.name) {
            receipt.family = command_series(name);
        } else if let ProductCommand::Files(args) = command
            && let Ok(product) = args.product()
        {
            receipt.family = product.series();
        }
        if let Some(series) = common.series() {
            receipt.set_named_series(series);
        }
        write_refusal_report(receipt.clone(), &common.to, common.require_mount.as_deref());
        notifier.finish(&RunEnd::not_started(error, receipt.to_json()));
    }
}

/// A backup whose options are valid.
struct PreparedBackup {
    product: Box<dyn Product>,
    options: BackupOptions,
    secrets: KnownSecrets,
    progress: Arc<ProgressDisplay>,
    /// Additional warnings to put into the receipt.
    warnings: Vec<String>,
    /// The options that open the archive, for the advice after a failure.
    opening: Opening,
}

impl PreparedBackup {
    /// Checks all options, and reads or asks for all secrets.
    fn new(command: &ProductCommand) -> Result<Self, CliError> {
        let common = command.common();
        let secrets = BackupSecrets::read(common)?;
        let product: Box<dyn Product> = match command {
            ProductCommand::Swarm(args) => args.product(secrets.known.unlock_keys.clone())?,
            ProductCommand::Ucp(args) => args.product(secrets.passphrase())?,
            ProductCommand::UcpApi(args) => args.product(secrets.passphrase())?,
            ProductCommand::Dtr(args) => args.product()?,
            ProductCommand::Msr(args) => args.product(),
            ProductCommand::Images(args) => args.product(),
            ProductCommand::Command(args) => args.product()?,
            ProductCommand::Files(args) => Box::new(args.product()?),
        };
        let mut options = backup_options(common, product.name(), &secrets)?;
        let mut warnings = Vec::new();
        options.level = command.level();
        if let ProductCommand::Command(_) | ProductCommand::Files(_) = command {
            command::adapt(&mut options);
        } else if options.name.take_if(|name| name.is_empty()).is_some() {
            warnings.push("--archive-name is empty, so the archive gets its default name".to_owned());
        }
        Ok(Self {
            product,
            options,
            secrets: secrets.known,
            opening: opening_of_archive(common),
            progress: Arc::new(ProgressDisplay::new(common)),
            warnings,
        })
    }

    fn context(&self, signals: &Signals, notifiers: &[Arc<Notifier>]) -> BackupContext {
        let progress = progress_handler(Arc::clone(&self.progress), self.product.name(), notifiers.to_vec());
        let now = jiff::Timestamp::now().to_zoned_datetime(times::local_zone());
        BackupContext::new(Arc::clone(&signals.stop), now, progress)
    }

    /// Prints what the backup would do.
    fn preview(mut self, common: &CommonArgs, signals: &Signals) -> Result<Exit, CliError> {
        let context = self.context(signals, &[]);
        let previewed = preview(self.product.as_mut(), &self.options, &context);
        self.progress.clear();
        match previewed {
            Ok(preview) => show::preview(&preview, &self.options, common.format).map(|()| Exit::Pass),
            Err(error) => {
                output::print_error_verbatim(&escaped_message(&error.to_string()));
                if matches!(error, BackupError::Command(_)) && common.format.is_text() {
                    show::outline(&self.product.plan())?;
                }
                Ok(signals.received().map_or_else(|| error_exit_code(&error), Exit::Signal))
            }
        }
    }

    /// Runs the backup. Alarms, such as an engine that does not restart, go to `notifiers` immediately.
    fn run(mut self, signals: &Signals, notifiers: &[Arc<Notifier>]) -> BackupResult {
        let context = self.context(signals, notifiers);
        for problem in notifiers.iter().filter_map(|notifier| notifier.problem.clone()) {
            output::print_warning(&problem);
            context.add_warning(problem);
        }
        for warning in std::mem::take(&mut self.warnings) {
            context.add_warning(warning);
        }
        let mut result = back_up(self.product.as_mut(), &self.options, &context, &mut self.secrets);
        self.progress.clear();
        if let (Some(outcome), Some(kept)) = (&mut result.outcome, &result.failed_file)
            && !show::is_receipt(kept)
        {
            add_rescue(std::slice::from_mut(outcome), &ArchivePath::File(kept.clone()), &[], &self.opening);
        }
        result
    }
}

fn opening_of_archive(common: &CommonArgs) -> Opening {
    let mut opening = opening_with_secrets(&common.keys);
    if !common.recipient.is_empty() && opening.secret_files.is_empty() {
        opening.unrepeatable_secret.get_or_insert("--secret-key");
    }
    opening
}

fn exit_code(result: &BackupResult, signals: &Signals) -> Exit {
    if result.is_success() {
        return show::overall(result).into();
    }
    if result.errors.iter().any(BackupError::is_stopped)
        && let Some(signal) = signals.received()
    {
        return Exit::Signal(signal);
    }
    match (result.errors.first(), result.outcome.as_ref().map(|outcome| outcome.verdict)) {
        (Some(error), _) => error_exit_code(error),
        (None, Some(verdict)) if verdict != Verdict::Pass => Overall::from(verdict).into(),
        (None, _) => Exit::InputOutput,
    }
}

fn error_exit_code(error: &BackupError) -> Exit {
    match error {
        BackupError::Usage(_) | BackupError::Encrypt(_) => Exit::Usage,
        _ => Exit::InputOutput,
    }
}

/// Returns a handler that shows progress on `display`, and also sends alarms to `notifiers`.
fn progress_handler(
    display: Arc<ProgressDisplay>,
    product: &'static str,
    notifiers: Vec<Arc<Notifier>>,
) -> ProgressHandler {
    Arc::new(move |progress| {
        display.show(progress);
        if let CommandProgress::Alarm(message) = progress {
            for notifier in &notifiers {
                notifier.alarm(product, message);
            }
        }
    })
}

/// All secrets, read before the backup starts.
struct BackupSecrets {
    known: KnownSecrets,
    /// Whether to encrypt the archive with the first passphrase.
    has_passphrase: bool,
}

impl BackupSecrets {
    fn read(common: &CommonArgs) -> Result<Self, CliError> {
        let has_passphrase = common.keys.names_passphrase();
        if common.unencrypted && has_passphrase {
            return Err(CliError::Usage(
                "--unencrypted cannot be combined with a passphrase; leave one of them out".to_owned(),
            ));
        }
        if !common.unencrypted && !has_passphrase && common.recipient.is_empty() {
            return Err(CliError::Usage(
                "a backup contains keys, passwords or personal data, so it must be encrypted; set \
                 --passphrase-file or --recipient, or turn encryption off with --unencrypted"
                    .to_owned(),
            ));
        }

        let mut secrets = Secrets::gather(&common.keys, false)?;
        let read_error = |error: std::io::Error| CliError::Usage(format!("failed to read a secret: {error}"));
        let passphrases = if has_passphrase { secrets.passphrases().map_err(read_error)? } else { Vec::new() };
        secrets.check_for_backup()?;
        let secret_keys = secrets.secret_keys().map_err(read_error)?;
        let unlock_keys = secrets.unlock_keys().map_err(read_error)?;
        Ok(Self { known: KnownSecrets { passphrases, secret_keys, unlock_keys }, has_passphrase })
    }

    fn passphrase(&self) -> Option<&Secret> {
        if self.has_passphrase { self.known.passphrases.first() } else { None }
    }
}

fn backup_options(common: &CommonArgs, product: &str, secrets: &BackupSecrets) -> Result<BackupOptions, CliError> {
    let encryption = if common.unencrypted {
        None
    } else {
        Some(Encryption {
            passphrases: secrets.passphrase().cloned().into_iter().collect(),
            has_weak_s2k: false,
            certificates: common.recipient.iter().map(|path| read_certificate(path)).collect::<Result<_, _>>()?,
            seipd: match common.seipd {
                Seipd::One => SeipdVersion::V1,
                Seipd::Two => SeipdVersion::V2,
            },
        })
    };

    let encoding = ArchiveEncoding { compression: parse_compression(&common.compress)?, encryption };
    encoding.check().map_err(|error| CliError::Usage(escaped_message(&error.to_string())))?;
    let keep_failed = common.keep_failed.and_then(|count| NonZeroUsize::new(usize::try_from(count).ok()?));
    if common.require_mount.is_some() && common.to.directory().is_none() {
        return Err(CliError::Usage("--require-mount needs a directory in --to, not a URL".to_owned()));
    }
    if common.object_lock.is_some() && common.to.directory().is_some() {
        return Err(CliError::Usage("--object-lock needs the URL of a store in --to, not a directory".to_owned()));
    }

    let rule_sets = || built_in_rules().iter().filter(|rules| rules_for(product, rules.id())).cloned().collect();
    let mut verify = options::check_options(&common.checks, &common.effort, rule_sets)?;
    // The digests of the image layers already prove that they were copied intact, so a backup does not unpack them.
    // `veritar verify` does, which takes several times as long.
    if product == Producer::Images.as_str()
        && !common.effort.limit.iter().any(|limit| limit.starts_with("layer-bytes="))
    {
        verify.read.limits.layer_bytes = 0;
    }

    let mut items = common.items.choices();
    if common.shared_acceptance {
        items.silenced = std::mem::take(&mut items.accepted);
    }
    items.silenced.extend(common.shared_loss.iter().map(|text| veritar_history::AcceptedLoss::parse(text)));

    Ok(BackupOptions {
        level: None,
        target: common.to.clone(),
        required_mount: common.require_mount.clone(),
        lock_timeout: Duration::from_secs(common.retry_lock.into()),
        name: common.name.clone(),
        series: common.series().map(str::to_owned),
        plan_entry: None,
        items,
        can_decrypt: secrets.has_passphrase || !secrets.known.secret_keys.is_empty(),
        encoding,
        verify,
        read_back: common.read_back,
        object_lock: common.object_lock,
        redundancy: common.redundancy,
        retention: common.keep.retention(),
        on_failure: match keep_failed {
            _ if common.discard_failed => OnFailure::Discard,
            Some(count) => OnFailure::KeepNewest(count),
            None => OnFailure::Keep,
        },
    })
}

fn read_certificate(path: &Path) -> Result<CertificateFile, CliError> {
    const NO_AGE: &str =
        "--recipient needs an OpenPGP key from `gpg --export`; veritar reads age, but does not write it";

    if path.to_string_lossy().starts_with("age1") && !path.exists() {
        return Err(CliError::Usage(NO_AGE.to_owned()));
    }
    let bytes = files::read_key(path, options::CERTIFICATE_BYTES)
        .map(|bytes| bytes.to_vec())
        .map_err(|error| CliError::Usage(format!("failed to read certificate {}: {error}", escaped_path(path))))?;
    if bytes.split(|byte| *byte == b'\n').any(|line| line.starts_with(b"age1") || line.starts_with(b"AGE-SECRET-KEY-"))
    {
        return Err(CliError::Usage(NO_AGE.to_owned()));
    }
    Ok(CertificateFile { name: path.to_string_lossy().into_owned(), bytes })
}

fn parse_compression(text: &str) -> Result<Compression, CliError> {
    let (format, level) = match text.split_once(':') {
        Some((format, level)) => (format, Some(level)),
        None => (text, None),
    };
    let invalid =
        || CliError::Usage(format!("invalid value {text:?} for --compress; use none, gzip[:LEVEL] or zstd[:LEVEL]"));
    match (format.to_ascii_lowercase().as_str(), level) {
        ("none", None) => Ok(Compression::None),
        ("gzip", level) => level.unwrap_or("6").parse().map(Compression::Gzip).map_err(|_| invalid()),
        ("zstd", level) => level.unwrap_or("3").parse().map(Compression::Zstd).map_err(|_| invalid()),
        _ => Err(invalid()),
    }
}

/// Builds the command for the Docker client. `stall_timeout` is the number of seconds for which it may produce no
/// output.
fn docker_client(program: &OsStr, host: Option<&OsStr>, stall_timeout: u32) -> Command {
    let command = Command::new(program).stall_timeout(Duration::from_secs(stall_timeout.into()));
    match host {
        Some(host) => command.arg("-H").arg(host),
        None => command,
    }
}

/// Splits the value of `option` into a program and its arguments, with quotes as in a shell.
fn parse_command(option: &str, text: &str) -> Result<Command, CliError> {
    let words = shlex::split(text).unwrap_or_default();
    let Some((program, arguments)) = words.split_first() else {
        return Err(CliError::Usage(format!(
            "invalid value for {option}; give a program with arguments, and close all quotes"
        )));
    };
    Ok(Command::new(program).args(arguments))
}
