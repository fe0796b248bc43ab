//! Lists all commands. The options of each are defined in its own module or in `args`.

use clap::{Parser, Subcommand};

use super::args::Global;
use super::args::audit::Audit;
use super::args::inputs::Inputs;
use super::commands::{
    backup, cat, completions, config, diff, explain, find, job, list, man, prune, rehearse, repair, restore, rules,
    schema, series, status, unlock_swarm, verify,
};

/// Verifies backup archives: is this archive whole, authentic and complete enough to restore from?
#[derive(Debug, Parser)]
#[command(name = "veritar", version, about, max_term_width = 100, propagate_version = true)]
#[command(after_help = "Exit codes: 0 pass, 1 fail, 2 usage error, 3 inconclusive, 4 input or output error.\n\
    A pass proves that the archive is whole, authentic to its passphrase, consistent and complete by its rule set.\n\
    It does not prove that a restore succeeds on a given machine.")]
pub(super) struct Args {
    #[command(flatten)]
    pub(super) global: Global,
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// Verify archives: check every layer and byte, and apply the rules of the product
    Verify(verify::Verify),
    /// Check whether a cluster can be restored from its backups: Swarm, UCP, DTR metadata and DTR images together
    ///
    /// Finds the archives in the folders, verifies each, sorts them by cluster, and judges the newest archive of each
    /// part.
    Audit(Box<Audit>),
    /// Print the definition of an audit by several machines: a job of Docker Swarm or Kubernetes
    Job(Box<job::Job>),
    /// List the members, also of a damaged archive
    List(list::List),
    /// Write one member, or the decrypted tar, to standard output
    Cat(cat::Cat),
    /// Write a repaired copy of a damaged archive, or salvage its readable files
    ///
    /// The archive itself is never changed. PAR2 files beside it, or a single flipped bit in gzip, give the original.
    /// Otherwise the new file is an archive of all members that came back, also from after the damage, and
    /// FILE.members.txt says which are proved. Large archives need space for their unpacked content in TMPDIR.
    #[command(
        after_help = "Example: veritar repair backup.tar.gpg --to repaired.tar.gpg --passphrase-file passphrase\n\
        Exit codes: 0 the result is proved, or there is no damage; 1 members are unproved, damaged or missing;\n\
        2 usage error; 3 probably repaired, a limit was reached, or a passphrase is missing; 4 input or output error."
    )]
    Repair(repair::RepairArgs),
    /// Show what changed between two archives
    ///
    /// Each can also be a listing by `veritar list --format jsonl --hash sha256`, or a receipt, NAME.manifest.json. The
    /// exit code is 0 if they are the same, and 1 if they differ.
    Diff(diff::Diff),
    /// Find the archives that have a member, and when it changed
    ///
    /// The archives are sorted by the date in their names, or else by that of their newest member. The exit code is 1
    /// if none has it.
    Find(find::FindArgs),
    /// Show and check rule sets
    Rules(rules::Rules),
    /// Run a backup, verify it while it is written, and keep it only if it passes
    Backup(Box<backup::args::Backup>),
    /// Show when each backup last succeeded, from the receipts beside the archives
    Status(status::StatusArgs),
    /// Show the series of backups in a folder, and decide about them: after a machine, a name or a passphrase has
    /// changed
    Series(series::SeriesArgs),
    /// Delete the archives that no --keep option names, without a backup
    Prune(prune::PruneArgs),
    /// Restore backups into temporary engines on this machine, and compare what comes back with the archives
    ///
    /// The engines have no network and cannot start containers. Everything is removed at the end. Needs root
    /// (docs/rehearse.md).
    Rehearse(Box<rehearse::RehearseArgs>),
    /// Restore a cluster on this machine: runs the steps that `audit` prints, each after a question
    ///
    /// Only on a machine that has nothing to lose: in no Swarm, and without running containers. If it is stopped,
    /// `veritar restore` continues it. Needs root (docs/restore.md).
    Restore(Box<restore::RestoreArgs>),
    /// Take the autolock off a restored Swarm directory, so that `docker swarm init --force-new-cluster` accepts it
    ///
    /// Run it while docker is stopped. It decrypts swarm-node.key, and keeps the locked file as swarm-node.key.locked.
    /// Until autolock is on again, anyone who can read the directory can read all secrets of the Swarm. docs/restore.md
    /// has all steps of a restore.
    UnlockSwarm(unlock_swarm::UnlockSwarm),
    /// Explain a finding: what it means, why it matters and what to do
    Explain(explain::Explain),
    /// Show the settings in effect and where they come from
    Config(config::Config),
    /// Print a JSON Schema
    Schema(schema::Schema),
    /// Print a script with which a shell completes commands, options and values
    ///
    /// Packages install it. Otherwise, write it to a file that your shell reads:
    ///
    ///   bash  ~/.local/share/bash-completion/completions/veritar
    ///
    ///   zsh   _veritar, in a folder of your fpath
    ///
    ///   fish  ~/.config/fish/completions/veritar.fish
    #[command(verbatim_doc_comment)]
    Completions(completions::Completions),
    /// Show the manual page of a command; into a pipe or file, it is written as roff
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
