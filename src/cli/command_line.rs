//! Lists all commands. The options of each are defined in its own module or in `args`.

use clap::{Parser, Subcommand};

use super::args::Global;
use super::args::audit::Audit;
use super::args::inputs::Inputs;
use super::commands::{
    backup, cat, completions, config, diff, explain, find, job, list, man, prune, rehearse, repair, restore, rules,
    schema, series, status, unlock_swarm, verify,
};

const EXAMPLES: &str = "\
Examples:
  # Check a backup for damage, then see all options of that command
  veritar verify --allow-unknown backup.tar.gz
  veritar verify --help

Exit codes: 0 pass, 1 fail, 2 usage error, 3 inconclusive, 4 I/O error.";

/// Check that a backup is intact, authentic and complete enough to restore from
#[derive(Debug, Parser)]
#[command(name = "veritar", version, max_term_width = 100, propagate_version = true, after_help = EXAMPLES)]
pub(super) struct Args {
    #[command(flatten)]
    pub(super) global: Global,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Check archives for damage and for missing files
    ///
    /// veritar reads each archive once. It decrypts and decompresses it, checks every checksum and header, and checks
    /// the dumps and databases inside. If it recognises the product that made the backup, it also checks that all the
    /// files needed for a restore are there.
    ///
    /// A pass does not prove that a restore succeeds on a given machine.
    Verify(verify::Verify),
    /// Check whether a cluster can be restored from its backups
    ///
    /// veritar verifies the archives in the given directories and sorts them by cluster. It then checks that the newest
    /// backups of Swarm, UCP, DTR metadata and DTR images fit together, and prints the steps to restore them.
    ///
    /// For backups that are not of a Docker cluster, use `veritar verify`.
    Audit(Box<Audit>),
    /// Print a Swarm or Kubernetes job that runs an audit
    ///
    /// The job spreads the archives over several machines, and then merges their results.
    Job(Box<job::Job>),
    /// List the members of an archive, even a damaged one
    List(list::List),
    /// Write one member, or the decrypted tar, to standard output
    Cat(cat::Cat),
    /// Repair a damaged archive, or salvage its readable files
    ///
    /// veritar writes a new file and never changes the archive itself. It can restore the original exactly from PAR2
    /// files, or if a single bit of a gzip file has flipped. Otherwise, the new archive contains all members that could
    /// be read, including those after the damage. FILE.members.txt then lists which members are known to be intact.
    ///
    /// TMPDIR may need twice as much space as the unpacked content of the archive.
    Repair(repair::RepairArgs),
    /// Show what changed between two archives
    ///
    /// Either side can also be a receipt (NAME.manifest.json), or a listing saved with `veritar list --format jsonl
    /// --hash sha256`.
    Diff(diff::Diff),
    /// Find which archives contain a file, and when it changed
    ///
    /// Archives are sorted by the date in their names. If a name has no date, the time of the newest member is used.
    /// Saved listings can be searched in place of the archives.
    Find(find::FindArgs),
    /// List, write and test rules that say what a backup must contain
    Rules(rules::Rules),
    /// Make a backup, and publish it only if it passes verification
    Backup(Box<backup::args::Backup>),
    /// Show when each backup last succeeded
    ///
    /// This reads the receipts that `veritar backup` writes next to its archives. It does not read the archives.
    Status(status::StatusArgs),
    /// Show, join or end the series of backups in a directory
    ///
    /// A series is the sequence of archives that one backup job writes. Use this command after a machine was replaced
    /// or renamed, or after its passphrase was changed.
    Series(series::SeriesArgs),
    /// Delete old archives according to the --keep options
    ///
    /// This does not run a backup.
    Prune(prune::PruneArgs),
    /// Test a restore in temporary Docker engines on this machine
    ///
    /// veritar restores the backups and compares the result with the archives. The engines have no network and cannot
    /// start containers. Everything is removed afterwards. This command must run as root.
    Rehearse(Box<rehearse::RehearseArgs>),
    /// Restore a cluster on this machine, step by step
    ///
    /// This runs the steps that `veritar audit` prints, and asks for confirmation before each step that changes
    /// something. The machine must not be part of a Swarm or have running containers. After an interruption, run
    /// `veritar restore` again to continue. This command must run as root.
    Restore(Box<restore::RestoreArgs>),
    /// Remove the autolock from a restored Swarm directory
    ///
    /// `docker swarm init --force-new-cluster` does not accept a locked directory. Run this command while Docker is
    /// stopped. It decrypts swarm-node.key, and keeps the locked file as swarm-node.key.locked.
    ///
    /// Until you turn autolock on again, anyone who can read the directory can read all secrets of the Swarm.
    UnlockSwarm(unlock_swarm::UnlockSwarm),
    /// Explain a finding, and what to do about it
    Explain(explain::Explain),
    /// Show the settings in effect and where they come from
    Config(config::Config),
    /// Print the JSON Schema of a report or of rule files
    Schema(schema::Schema),
    /// Print a shell completion script
    ///
    /// The deb and rpm packages install these scripts for you.
    Completions(completions::Completions),
    /// Show or install the manual pages
    ///
    /// If the output is not a terminal, the page is written as roff.
    Man(man::Man),
}

impl Command {
    /// Returns the input files that the command line names. Files from the configuration are not included.
    pub(super) fn inputs(&self) -> Inputs {
        match self {
            Self::Verify(args) => args.inputs(&args.archives),
            Self::Audit(args) => Inputs::of_audit(args, &args.paths),
            Self::List(args) => {
                Inputs::new(&[std::slice::from_ref(&args.archive), &args.volumes].concat(), &args.reading)
            }
            Self::Cat(args) => {
                Inputs::new(&[std::slice::from_ref(&args.archive), &args.volumes].concat(), &args.reading)
            }
            Self::Repair(args) => Inputs::new(std::slice::from_ref(&args.archive), &args.reading),
            Self::Diff(args) => Inputs::new(&[args.old.clone(), args.new.clone()], &args.reading),
            Self::Find(args) => Inputs::new(&args.archives, &args.reading),
            Self::Rules(args) => match &args.command {
                rules::RulesCommand::Init(args) => Inputs::new(&args.from, &args.reading),
                _ => Inputs::default(),
            },
            Self::Rehearse(args) => Inputs::new(&args.archives, &args.reading),
            _ => Inputs::default(),
        }
    }
}
