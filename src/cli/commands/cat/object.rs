//! Writes one object of a cluster.

use veritar_core::escaped;
use veritar_verify::{ClusterObjects, ObjectQuery, ReadOptions, SimilarPaths};

use super::member_writer::{MemberWriter, WantedCopy};
use super::terminal_guard::TerminalGuard;
use super::{Cat, MemberName, Output, comparable};
use crate::cli::args::options;
use crate::cli::args::secrets::Secrets;
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{self, Unreported};
use crate::cli::read::objects;
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// Writes the object that the user has `typed`.
pub(super) fn write(
    args: &Cat,
    typed: &[u8],
    query: &ObjectQuery,
    files: &ArchiveFiles,
    options: &ReadOptions,
    secrets: &mut Secrets,
) -> Result<Unreported<MemberWriter<Output>>, CliError> {
    let archive = files.open(options);
    let bar = inspect::progress_bar(&archive, &args.reading, options);
    let read = objects::read(archive, query, &options::inside(&args.reading), options, secrets)?;
    drop(bar);

    let new_writer = |objects: &ClusterObjects| {
        let name = MemberName { paths: vec![path_of(typed, objects)], charset: None };
        let out: Output = TerminalGuard::new(Box::new(output::raw()));
        MemberWriter::new(out, name, SimilarPaths::new(typed), WantedCopy::Number(1))
    };
    read.walk(new_writer)?.try_map(MemberWriter::finish)
}

/// Returns the path that `typed` stands for. It can be the end of a path, if only one object has that.
fn path_of(typed: &[u8], objects: &ClusterObjects) -> Vec<u8> {
    let (path, end) = (comparable(typed), [b"/", typed].concat());
    let mut with_end = objects.iter().filter(|object| object.path.ends_with(&end) || object.path == path);
    match (with_end.next(), with_end.next()) {
        (Some(only), None) if only.path != path => {
            output::print_note(&format!("{} is the only object with that name", escaped(only.path)));
            only.path.to_vec()
        }
        _ => path,
    }
}
