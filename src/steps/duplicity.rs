//! Builds the command with which duplicity restores its own backups.

use veritar_core::{human_bytes, shell_quoted};
use veritar_history::DuplicityChain;
use veritar_history::document::ArchiveRecord;

use crate::Step;
use crate::command::Command;
use crate::reading::{UserOptions, is_remote};

/// The directory into which the user downloads a backup from an object store.
const DOWNLOAD: &str = "duplicity-files";

pub(crate) fn step(archive: &ArchiveRecord, chain: &DuplicityChain, directory: &str, options: &UserOptions) -> Step {
    let mut needs = Vec::from_iter(chain.bytes.map(|bytes| format!("about {} of free space", human_bytes(bytes))));
    if is_remote(archive) {
        needs
            .push(format!("a copy of all objects below {} in the directory {DOWNLOAD}", shell_quoted(&archive.source)));
    }
    let mut command = command(archive, chain, directory);
    if !chain.options.contains("--no-encryption") {
        match &options.only_passphrase_file {
            Some(file) => command = format!("PASSPHRASE=$(head -n 1 < {file} | tr -d '\\r') {command}"),
            None => needs.push("the passphrase, which duplicity asks for".to_owned()),
        }
        needs.push("the secret key in your keyring, if the backup is encrypted to one".to_owned());
    }
    let action = match chain.has_several_jobs {
        true => "Restore one job with duplicity, and repeat that with the prefix of each other job in the directory",
        false => "Restore the newest backup into a new directory with duplicity",
    };
    let commands = vec![Command::Shell(command)];
    Step { action: action.to_owned(), needs, commands, ..Step::default() }
}

/// Returns the command that restores the last backup with files into `directory`.
pub(crate) fn command(archive: &ArchiveRecord, chain: &DuplicityChain, directory: &str) -> String {
    let source = if is_remote(archive) { DOWNLOAD.into() } else { archive.source_path() };
    let backend = if chain.has_parity { "par2+file" } else { "file" };
    let mut url = format!("{backend}://");
    for chunk in source.as_os_str().as_encoded_bytes().utf8_chunks() {
        url += &chunk.valid().replace('%', "%25").replace('#', "%23").replace('?', "%3F");
        url += &veritar_core::percent_encoded(chunk.invalid());
    }
    let time = chain.last_with_files.map(|time| format!("--time={time}"));
    let words = chain.options.iter().chain(&time).chain([&url]).map(|word| shell_quoted(word));
    format!("duplicity restore {} {directory}", words.collect::<Vec<_>>().join(" "))
}
