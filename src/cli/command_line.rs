//! Lists all commands. The options of each are defined in its own module or in `args`.

use clap::{Parser, Subcommand};

use super::args::Global;
use super::args::audit::Audit;
use super::args::deferred::Deferred;
use super::args::inputs::Inputs;
use super::commands::{
    backup, cat, completions, config, diff, explain, extract, find, job, list, man, prune, rehearse, repair, restore,
    restore_script, rules, schema, series, show, status, unlock_swarm, verify,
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
pub(super) struct Args<const IS_LAZY: bool = true> {
    #[command(flatten)]
    pub(super) global: Global,
    #[command(subcommand)]
    pub(super) command: Command<IS_LAZY>,
}

/// The command line with the options of all commands.
pub(super) type CompleteArgs = Args<false>;

#[derive(Debug, Subcommand)]
pub(super) enum Command<const IS_LAZY: bool = true> {
    /// Check archives for damage and for missing files
    ///
    /// veritar reads every byte. It decrypts and decompresses each archive, and checks every checksum and header.
    /// It also checks the dumps and databases in the archive. If veritar recognises the product that made the backup,
    /// it also checks that all the files needed for a restore are there.
    ///
    /// A pass does not prove that a restore succeeds on a given machine.
    Verify(Deferred<verify::Verify, IS_LAZY>),
    /// Check that the newest backups can be restored, and show how
    ///
    /// veritar verifies the archives in the given directories, and groups them into series. A series is the archives
    /// that one backup job writes over time. It is ready if its newest archive is intact, is recent, and is not much
    /// smaller than usual. If it is not ready, veritar names the newest good archive. veritar then prints the steps to
    /// restore the files and databases.
    ///
    /// The backups of a Docker cluster are checked together. A cluster has up to four parts, each with its own backup:
    /// Swarm, UCP, DTR metadata and DTR images. The newest backups of these parts must fit together. For example, they
    /// must have been made at about the same time.
    Audit(Deferred<Audit, IS_LAZY>),
    /// Print a Swarm or Kubernetes job that runs an audit
    ///
    /// The job spreads the archives over several machines, and then merges their results.
    Job(Deferred<job::Job, IS_LAZY>),
    /// List the members of an archive, even a damaged one
    List(Deferred<list::List, IS_LAZY>),
    /// Write one member, or the decrypted tar, to standard output
    Cat(Deferred<cat::Cat, IS_LAZY>),
    /// Extract files, but only if the archive is intact
    ///
    /// veritar writes the files into a hidden directory while it checks the archive. The target appears only after
    /// every checksum that covers them, and any recorded digest or signature, has been verified.
    /// After damage, a full disk or a signal, nothing is left.
    ///
    /// Modes, times, links, holes, extended attributes and access control lists are restored. If you are root, owners
    /// are restored too, by their numbers. A dump that is only compressed or encrypted is extracted as one file.
    Extract(Deferred<extract::ExtractArgs, IS_LAZY>),
    /// Repair a damaged archive, or salvage its readable files
    ///
    /// veritar writes a new file, and never changes the damaged archive. It first tries to reconstruct the original
    /// exactly. This is possible, for example, if the archive has PAR2 recovery files, or if a single bit of a gzip
    /// file has flipped.
    ///
    /// If that fails, veritar salvages the archive. The new file then contains all members that could be read,
    /// including those after the damage. A second file, FILE.members.txt, says which members are known to be intact.
    ///
    /// Salvaging needs free space in TMPDIR, up to twice the size of the unpacked archive.
    Repair(Deferred<repair::RepairArgs, IS_LAZY>),
    /// Compare an archive with another one, or with a directory
    ///
    /// With two archives, veritar shows what changed between them. In place of either archive, you can give its receipt
    /// (NAME.manifest.json) or its listing. A listing is the saved output of `veritar list --format jsonl --hash
    /// sha256`.
    ///
    /// With an archive and a directory, veritar checks that the backup contains everything that it should. It names the
    /// files that were in the directory before the backup, and that are missing from the archive or differ. Later
    /// changes are only counted.
    Diff(Deferred<diff::Diff, IS_LAZY>),
    /// Find which archives contain a file, and when it changed
    ///
    /// veritar sorts the archives by the date in their file names. If a file name has no date, veritar uses the
    /// modification time of the newest member. In place of an archive, you can also search its listing, which is the
    /// saved output of `veritar list`.
    Find(Deferred<find::FindArgs, IS_LAZY>),
    /// List, write and test rules that say what a backup must contain
    Rules(Deferred<rules::Rules, IS_LAZY>),
    /// Make a backup, and publish it only if it passes verification
    ///
    /// veritar writes the archive under a temporary name, and verifies it at the same time. To publish the archive
    /// means to give it its final name. veritar also writes a receipt, which is a JSON file with the digests of the
    /// archive and its verdict.
    Backup(Deferred<backup::args::Backup, IS_LAZY>),
    /// Show when each backup last succeeded
    ///
    /// This command reads only the receipts, which are the JSON files that `veritar backup` writes next to its
    /// archives. It does not read the archives.
    Status(Deferred<status::StatusArgs, IS_LAZY>),
    /// Show, join or end the series of backups in a directory
    ///
    /// Use this command after you have replaced or renamed a machine, or changed the passphrase of a backup.
    Series(Deferred<series::SeriesArgs, IS_LAZY>),
    /// Delete old archives according to the --keep options
    ///
    /// Unlike `veritar backup`, which has the same --keep options, this command makes no new backup.
    Prune(Deferred<prune::PruneArgs, IS_LAZY>),
    /// Test a restore in temporary servers on this machine
    ///
    /// veritar restores the backups and compares the result with the archives. Afterwards, it removes the servers and
    /// the restored data. It loads dumps into the installed PostgreSQL, MySQL, MariaDB or SQLite, extracts ordinary
    /// files, and checks SQLite databases. Only backups of Docker clusters, registries and etcd need root.
    ///
    /// The servers have no network. By default, Docker engines cannot start containers, so the restored services do not
    /// run. With --with-ucp, veritar does start containers, because it runs UCP's own restore.
    Rehearse(Deferred<rehearse::RehearseArgs, IS_LAZY>),
    /// Print the SQL that restores a dump into a new database
    ///
    /// veritar verifies the dump, and prints the script that `veritar rehearse` runs. The script creates the database
    /// and the missing roles, and stops if it would replace existing data. Pipe it into psql, mariadb or mysql.
    RestoreScript(Deferred<restore_script::RestoreScriptArgs, IS_LAZY>),
    /// Say what an archive is, and what takes the space
    ///
    /// veritar verifies the archive, and shows its product, dates, largest directories, databases and private keys. It
    /// never shows the value of a secret. For a directory, it prints one line for each archive.
    Show(Deferred<show::ShowArgs, IS_LAZY>),
    /// Restore a cluster on this machine, step by step
    ///
    /// veritar runs the steps that `veritar audit` prints. It asks for confirmation before each step that changes
    /// something. To continue after an interruption, run `veritar restore` again without a path.
    ///
    /// This command must run as root. It refuses to restore Swarm on a machine that is part of a Swarm or has running
    /// containers. With `--parts ucp`, it restores UCP on a manager and keeps the Swarm.
    ///
    /// For backups that are not of a Docker cluster, run `veritar audit` and follow the steps that it prints.
    Restore(Deferred<restore::RestoreArgs, IS_LAZY>),
    /// Remove the autolock from a restored Swarm directory
    ///
    /// To restore a Swarm, you need `docker swarm init --force-new-cluster`, which does not accept an autolocked
    /// directory. Run `veritar unlock-swarm` first, while Docker is stopped. veritar decrypts swarm-node.key, and keeps
    /// the locked file as swarm-node.key.locked.
    ///
    /// Until you turn autolock on again, anyone who can read the directory can read all secrets of the Swarm.
    UnlockSwarm(Deferred<unlock_swarm::UnlockSwarm, IS_LAZY>),
    /// Explain a finding, and what to do about it
    Explain(Deferred<explain::Explain, IS_LAZY>),
    /// Show the settings in effect and where they come from
    Config(Deferred<config::Config, IS_LAZY>),
    /// Print the JSON Schema of a report or of rule files
    Schema(Deferred<schema::Schema, IS_LAZY>),
    /// Print a shell completion script
    ///
    /// The deb and rpm packages install these scripts for you.
    Completions(Deferred<completions::Completions, IS_LAZY>),
    /// Show or install the manual pages
    ///
    /// If the output goes to a file or a pipe, veritar writes the page in the roff format that `man` reads.
    Man(Deferred<man::Man, IS_LAZY>),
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
            Self::Extract(args) => args.inputs(),
            Self::Repair(args) => Inputs::new(std::slice::from_ref(&args.archive), &args.reading),
            Self::Diff(args) => Inputs::new(&[args.old.clone(), args.new.clone()], &args.reading),
            Self::Find(args) => Inputs::new(&args.archives, &args.reading),
            Self::Rules(args) => match &args.command {
                rules::RulesCommand::Init(args) => Inputs::new(&args.from, &args.reading),
                _ => Inputs::default(),
            },
            Self::RestoreScript(args) => Inputs::new(std::slice::from_ref(&args.dump), &args.reading),
            Self::Show(args) => Inputs::new(&args.archives, &args.reading),
            Self::Rehearse(args) => Inputs::new(&args.archives, &args.reading),
            _ => Inputs::default(),
        }
    }
}
