//! `veritar unlock-swarm`: removes the autolock from a restored Swarm directory.
//!
//! Autolock encrypts the node's key file with the unlock key. This command replaces that file atomically with a
//! decrypted one, and keeps the locked file under a second name.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Write as _};
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::{Path, PathBuf};

use clap::Args as ClapArgs;
use tempfile::NamedTempFile;
use veritar_core::{Secret, escaped_path};
use veritar_io::{OnExisting, directory_of, publish_file, sync_name};
use veritar_probe::{UnlockError, UnlockKey, unlock_key_file};

use crate::cli::args::secrets;
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

/// The path of the key file relative to each directory that the user may name: the Swarm directory, the engine's data
/// directory, and the directory of certificates.
const KEY_FILES: [&str; 3] = ["certificates/swarm-node.key", "swarm/certificates/swarm-node.key", "swarm-node.key"];
/// The maximum size of a key file.
const MAX_BYTES: u64 = 1 << 20;

const EXAMPLES: &str = "\
Examples:
  # Unlock a restored Swarm directory while Docker is stopped
  veritar unlock-swarm /var/lib/docker/swarm --unlock-key-file unlock-key
  # Try two keys, if you do not know which was valid for the backup
  veritar unlock-swarm swarm-node.key --unlock-key-file a --unlock-key-file b

Exit codes: 1 if the key file is damaged, 2 if the unlock key is missing or
wrong, 3 if the key file uses an unknown encryption.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct UnlockSwarm {
    /// Restored Swarm directory, or its swarm-node.key
    ///
    /// The directory is usually /var/lib/docker/swarm.
    #[arg(value_name = "DIRECTORY|KEY_FILE")]
    pub(crate) path: PathBuf,
    /// File with the unlock key, SWMKEY-1-…
    ///
    /// If you repeat this option, each key is tried.
    #[arg(long, value_name = "FILE", env = "VERITAR_UNLOCK_KEY_FILE")]
    pub(crate) unlock_key_file: Vec<PathBuf>,
}

pub(crate) fn run(args: &UnlockSwarm) -> Result<Exit, CliError> {
    let keys = args.unlock_key_file.iter().map(|path| secrets::unlock_key_file(path)).collect::<Result<Vec<_>, _>>()?;
    let keys: Vec<UnlockKey> = keys.iter().filter_map(UnlockKey::parse).collect();
    let path = find_key_file(&args.path)?;
    let shown = escaped_path(&path);
    let (file, content) = read(&path).map_err(|error| CliError::Usage(format!("failed to read {shown}: {error}")))?;

    let result = match unlock_key_file(content.reveal(), &keys) {
        Ok(None) => format!("{shown} is not locked; nothing to do"),
        Ok(Some(unlocked)) => {
            let kept = replace(&path, &file, &content, &unlocked)?;
            format!(
                "{shown} is unlocked; the locked file is kept as {}\n\
                 next: start docker, then run `docker swarm init --force-new-cluster`",
                escaped_path(&kept)
            )
        }
        Err(UnlockError::Damaged(reason)) => {
            output::print_error(&format!("{shown} is damaged: {reason}; restore it from the backup again"));
            return Ok(Exit::Fail);
        }
        Err(UnlockError::WrongKey) if keys.is_empty() => {
            return Err(CliError::Usage(format!("{shown} is locked; set --unlock-key-file")));
        }
        Err(UnlockError::WrongKey) => {
            return Err(CliError::Usage(format!(
                "wrong unlock key for {shown}; find the one that was valid on the day of the backup"
            )));
        }
        Err(UnlockError::Unsupported) => {
            output::print_error(&format!("{shown} uses an unknown encryption; check for a newer version of veritar"));
            return Ok(Exit::Inconclusive);
        }
    };

    let mut out = output::standard();
    writeln!(out, "{result}").and_then(|()| out.flush()).map_err(|error| CliError::output(&error))?;
    Ok(Exit::Pass)
}

/// Returns the key file, which is either `path` itself or below that directory.
fn find_key_file(path: &Path) -> Result<PathBuf, CliError> {
    if !path.is_dir() {
        return Ok(path.to_owned());
    }
    let mut candidates = KEY_FILES.iter().map(|name| path.join(name));
    candidates.find(|candidate| candidate.symlink_metadata().is_ok()).ok_or_else(|| {
        CliError::Usage(format!(
            "{} has no certificates/swarm-node.key; give the restored Swarm directory, such as /var/lib/docker/swarm",
            escaped_path(path)
        ))
    })
}

fn read(path: &Path) -> io::Result<(File, Secret)> {
    // With O_NONBLOCK, opening a named pipe does not wait for a writer.
    let opened = OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path);
    let file = opened.map_err(|error| match error.raw_os_error() {
        Some(libc::ELOOP) => io::Error::other("it is a symbolic link; give the file itself"),
        _ => error,
    })?;
    let metadata = file.metadata()?;
    if !metadata.is_file() || metadata.len() > MAX_BYTES {
        return Err(io::Error::other("it is not a key file; give swarm-node.key or the restored Swarm directory"));
    }
    let mut content = vec![0; usize::try_from(metadata.len()).unwrap_or_default()];
    (&file).read_exact(&mut content)?;
    Ok((file, Secret::new(content)))
}

/// Replaces the key file at `path`, and returns the path under which the locked file is kept.
fn replace(path: &Path, old: &File, old_content: &Secret, unlocked: &Secret) -> Result<PathBuf, CliError> {
    let with_suffix = |suffix| {
        let mut name = path.as_os_str().to_owned();
        name.push(suffix);
        PathBuf::from(name)
    };
    let (kept, temporary) = (with_suffix(".locked"), with_suffix(".unlocking"));
    let failed = |action: &str, path: &Path, error: &io::Error| {
        CliError::InputOutput(format!("failed to {action} {}: {error}; the key file is unchanged", escaped_path(path)))
    };

    let new = write_key(&temporary, old, unlocked).map_err(|error| failed("write", &temporary, &error))?;
    link_locked_copy(path, &kept, old_content).map_err(|error| failed("keep the locked file as", &kept, &error))?;
    publish_file(new, path, OnExisting::Replace).map_err(|error| failed("replace", path, &error))?;

    sync_name(path).map_err(|error| {
        let directory = escaped_path(directory_of(path));
        CliError::InputOutput(format!("the key file is unlocked, but failed to sync {directory}: {error}; run `sync`"))
    })?;
    Ok(kept)
}

/// Writes a new file with the owner of `old`, and with the mode that the engine gives to key files.
fn write_key(path: &Path, old: &File, content: &Secret) -> io::Result<NamedTempFile> {
    // The name is fixed, so that the next run removes a key that a killed one has left behind.
    match fs::remove_file(path) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
        _ => {}
    }
    let name = path.file_name().unwrap_or_default();
    let mut file = tempfile::Builder::new().prefix(name).rand_bytes(0).tempfile_in(directory_of(path))?;
    let (owner, current) = (old.metadata()?, file.as_file().metadata()?);
    if (owner.uid(), owner.gid()) != (current.uid(), current.gid()) {
        fchown(&file, Some(owner.uid()), Some(owner.gid()))?;
    }
    file.write_all(content.reveal())?;
    Ok(file)
}

/// Creates the hard link `kept` to the file at `path`. An identical file from a killed run is accepted.
fn link_locked_copy(path: &Path, kept: &Path, content: &Secret) -> io::Result<()> {
    match fs::hard_link(path, kept) {
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            let is_same = read(kept).is_ok_and(|(_, known)| known.reveal() == content.reveal());
            if is_same { Ok(()) } else { Err(io::Error::other("another file has this name; move it away")) }
        }
        result => result,
    }
}
