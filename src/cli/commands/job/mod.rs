//! `veritar job`: prints a job definition with which a Swarm or Kubernetes cluster runs an audit on several machines.
//!
//! ```text
//! options of audit ──► AuditLine ──► Definition (commands, volumes, files) ──► swarm, kubernetes
//! ```
//! Scheduling, secrets and retries are left to the cluster.

mod definition;
mod kubernetes;
mod schedule;
mod swarm;

use std::ffi::{OsStr, OsString};
use std::io::Write as _;

use clap::parser::ValueSource;
use clap::{ArgMatches, Args as ClapArgs, Command, FromArgMatches, Id, Subcommand};

use veritar_core::parse_size;

use crate::cli::args::audit::Audit;
use crate::cli::args::times;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use definition::Definition;

/// The maximum length of a job name. Longer names would not fit into the names of secrets and containers.
const MAX_NAME: usize = 32;

const EXAMPLES: &str = "\
Examples:
  # Run an audit on the nodes of a Docker Swarm
  veritar job swarm /mnt/backups --results /mnt/results --user 0 > audit.sh
  bash audit.sh
  # Run an audit in a Kubernetes cluster
  veritar job kubernetes /mnt/backups --results /mnt/results > audit.yaml
  kubectl apply --filename audit.yaml";

const SWARM_EXAMPLES: &str = "\
Examples:
  # Run an audit on the nodes of a Docker Swarm
  veritar job swarm /mnt/backups --results /mnt/results --user 0 > audit.sh
  bash audit.sh
  # Use eight containers
  veritar job swarm /mnt/backups --results /mnt/results --workers 8 > audit.sh";

const KUBERNETES_EXAMPLES: &str = "\
Examples:
  # Run an audit in a Kubernetes cluster
  veritar job kubernetes /mnt/backups --results /mnt/results > audit.yaml
  kubectl apply --filename audit.yaml
  # Print CronJobs that run the audit every night
  veritar job kubernetes /mnt/backups --results /mnt/results --schedule @daily";

/// The options of `audit` that the short help of a job shows.
const COMMON_AUDIT_OPTIONS: [&str; 5] = ["paths", "results", "max_age", "passphrase_file", "unlock_key_file"];

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct Job {
    #[command(subcommand)]
    cluster: Cluster,
}

#[derive(Debug, Subcommand)]
enum Cluster {
    /// Print a script that runs an audit on Docker Swarm
    ///
    /// This command accepts most options of `veritar audit`. Run the script with bash on a manager. The exit code of
    /// the script is that of the audit. If the job cannot run, the exit code is 4.
    #[command(after_help = SWARM_EXAMPLES)]
    Swarm(JobArgs),
    /// Print a manifest that runs an audit on Kubernetes
    ///
    /// This command accepts most options of `veritar audit`. The manifest defines two Jobs. The first is an Indexed
    /// Job, whose pods verify the archives. The second Job merges their results into a verdict.
    #[command(after_help = KUBERNETES_EXAMPLES)]
    Kubernetes(KubernetesArgs),
}

#[derive(Debug, ClapArgs)]
struct JobArgs {
    /// Name of the job
    ///
    /// Use lower-case letters, digits and hyphens.
    #[arg(
        long,
        value_name = "NAME",
        default_value = "veritar-audit",
        value_parser = name,
        help_heading = "Job",
        hide_short_help = true
    )]
    name: String,
    /// Number of containers that verify archives
    #[arg(
        long,
        value_name = "N",
        default_value_t = 4,
        value_parser = clap::value_parser!(u16).range(1..),
        help_heading = "Job"
    )]
    workers: u16,
    /// Container image with veritar
    ///
    /// Every machine must have this image, or be able to pull it.
    #[arg(
        long,
        value_name = "IMAGE",
        default_value = concat!("veritar:", env!("CARGO_PKG_VERSION")),
        help_heading = "Job"
    )]
    image: String,
    /// Memory limit of each container
    #[arg(
        long,
        value_name = "SIZE",
        default_value = "1G",
        value_parser = bytes,
        help_heading = "Job",
        hide_short_help = true
    )]
    memory: u64,
    /// Processor limit of each container
    ///
    /// By default, a container may use all processors.
    #[arg(
        long,
        value_name = "N",
        value_parser = clap::value_parser!(u16).range(1..),
        help_heading = "Job",
        hide_short_help = true
    )]
    cpus: Option<u16>,
    /// User ID in the containers
    ///
    /// This user must be able to read the archives and to write the results. For archives that `veritar backup` wrote
    /// as root, give 0.
    #[arg(long, value_name = "UID", default_value_t = 65532, help_heading = "Job", hide_short_help = true)]
    user: u32,
    #[command(flatten)]
    audit: AuditLine,
}

#[derive(Debug, ClapArgs)]
struct KubernetesArgs {
    /// Print CronJobs with this schedule
    ///
    /// For example, "17 2 * * *" runs the audit at 02:17 each night. Without this option, the Jobs run only once.
    #[arg(long, value_name = "CRON", value_parser = schedule::checked, help_heading = "Job")]
    schedule: Option<String>,
    #[command(flatten)]
    job: JobArgs,
}

fn name(typed: &str) -> Result<String, String> {
    let is_valid = |letter: u8| letter == b'-' || letter.is_ascii_digit() || letter.is_ascii_lowercase();
    let has_hyphen_outside = typed.starts_with('-') || typed.ends_with('-');
    let has_invalid_letter = !typed.bytes().all(is_valid);
    if typed.is_empty() || typed.len() > MAX_NAME || has_hyphen_outside || has_invalid_letter {
        return Err(format!("give up to {MAX_NAME} lower-case letters, digits and hyphens, such as nightly-audit"));
    }
    Ok(typed.to_owned())
}

fn bytes(typed: &str) -> Result<u64, String> {
    match parse_size(typed) {
        Ok(0) => Err("give a size such as 512M or 2G".to_owned()),
        parsed => parsed.map_err(|error| error.to_string()),
    }
}

/// The options of `audit`, both parsed and as individual arguments. Containers have neither the configuration files nor
/// the environment of this machine, so every setting must become an argument.
#[derive(Debug)]
struct AuditLine {
    typed: Audit,
    words: Vec<AuditArgument>,
}

/// One option or path of `audit`, from the command line or the environment.
#[derive(Debug)]
struct AuditArgument {
    /// The name of the field in [`Audit`] or in one of its flattened structs.
    id: String,
    /// The name of the option with its dashes, or `None` for a path.
    option: Option<String>,
    /// The value, or `None` for a flag.
    value: Option<OsString>,
}

impl ClapArgs for AuditLine {
    fn augment_args(command: Command) -> Command {
        let job_options: Vec<Id> = command.get_arguments().map(|option| option.get_id().clone()).collect();
        Audit::augment_args(command).mut_args(|option| {
            if job_options.contains(option.get_id()) {
                return option;
            }

            let id = option.get_id().as_str();
            let is_hidden = option.is_hide_set() || definition::is_refused(id);
            let is_common = COMMON_AUDIT_OPTIONS.contains(&id);
            option.hide(is_hidden).hide_short_help(!is_common)
        })
    }

    fn augment_args_for_update(command: Command) -> Command {
        Audit::augment_args_for_update(command)
    }
}

impl FromArgMatches for AuditLine {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let typed = Audit::from_arg_matches(matches)?;
        let mut words = Vec::new();
        for argument in Audit::augment_args(Command::new("audit")).get_arguments() {
            let id = argument.get_id().as_str();
            if matches.value_source(id).is_none_or(|source| source == ValueSource::DefaultValue) {
                continue;
            }
            let option = argument.get_long().map(|name| format!("--{name}"));
            let word = |value| AuditArgument { id: id.to_owned(), option: option.clone(), value };
            // The containers may have another time zone.
            let time = match id {
                "at" => typed.at,
                "before" => typed.before.time,
                _ => None,
            };
            let lacks_zone = |value: &OsStr| value.to_str().is_some_and(times::lacks_zone);
            if let Some(time) = time.filter(|_| matches.get_raw(id).into_iter().flatten().any(lacks_zone)) {
                words.push(word(Some(time.to_string().into())));
            } else if argument.get_action().takes_values() {
                words.extend(matches.get_raw(id).into_iter().flatten().map(|value| word(Some(value.to_owned()))));
            } else {
                words.push(word(None));
            }
        }
        Ok(Self { typed, words })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

pub(crate) fn run(args: &Job) -> Result<Exit, CliError> {
    let text = render(&args.cluster);
    let mut out = output::document();
    let script = match &text {
        Ok(text) => text,
        // A shell that reads the script from a pipe would succeed on empty input, so it gets a script that fails.
        Err(_) if matches!(args.cluster, Cluster::Swarm(_)) => "exit 2\n",
        Err(_) => "",
    };
    out.write_all(script.as_bytes()).and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    text.map(|_| Exit::Pass)
}

/// Returns the shell script for Swarm, or the manifest for Kubernetes.
fn render(cluster: &Cluster) -> Result<String, CliError> {
    match cluster {
        Cluster::Swarm(job) => Ok(swarm::script(job, &Definition::new(&job.audit, None)?)),
        Cluster::Kubernetes(KubernetesArgs { schedule, job }) => {
            kubernetes::manifest(job, schedule.as_deref(), &Definition::new(&job.audit, Some(&job.name))?)
        }
    }
}
