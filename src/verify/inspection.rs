//! Opens an archive for a command that applies no product's rules, such as `list`, `find`, `diff` or `cat`.
//!
//! The command only says whether it uses the content. The sidecar files to compare follow from that, and their
//! findings become part of the [`condition`](crate::ReadOutcome::condition) of the settled archive.

use std::sync::Arc;

use veritar_core::SecretProvider;

use crate::archive::Archive;
use crate::error::Error;
use crate::options::ReadOptions;
use crate::read::nested::{OuterArchive, OuterArchives, OuterCheck, share_protection};
use crate::read::settle::{ComparedRecords, Settled};
use crate::recovery::{FirstPass, find_change};
use crate::split::detached_signatures;

/// The part of an archive that the answer of a command depends on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reliance {
    /// Only a signature that the user requires is checked, so that nothing else is hashed.
    Names,
    /// The archive is compared with its receipt, checksum files, signatures and PAR2 files.
    Content,
}

/// An archive that has been read, with the archives around it.
pub struct Inspection<T, E> {
    /// The outer archives, outermost first.
    pub outer: Vec<OuterArchive>,
    /// The innermost archive, or `None` if it could not be reached.
    pub innermost: Option<Result<Settled<T>, E>>,
}

/// Lets `read` read `archive`, or the archive at the path `inside` it. If `read` fails with an error that `is_final`
/// accepts, the rest of the outer archives is not read.
///
/// # Errors
/// Fails if an outer archive cannot be read, or with a final error.
pub fn inspect<T, E: From<Error>>(
    archive: Archive,
    reliance: Reliance,
    inside: &[Vec<u8>],
    options: &ReadOptions,
    secrets: &mut dyn SecretProvider,
    read: impl FnOnce(Archive, &mut dyn SecretProvider) -> Result<Settled<T>, E>,
    is_final: fn(&E) -> bool,
) -> Result<Inspection<T, E>, E> {
    let directories = Arc::clone(&archive.lists);
    let (files, volumes, archive) = match reliance {
        Reliance::Names => (Vec::new(), ComparedRecords::default(), with_signatures(archive, options)),
        Reliance::Content => {
            let files = match &archive.split {
                Some(split) => split.paths_with_own_checksums(),
                None => Vec::from_iter(archive.location.clone()),
            };
            (files, archive.compare_volumes(options)?, archive.with_records(options))
        }
    };

    let extent = if reliance == Reliance::Content { OuterCheck::Member } else { OuterCheck::Headers };
    let (innermost, outer) = OuterArchives::open(archive, inside, options, extent, secrets)?;
    let mut innermost = match innermost.map(|archive| read(archive, secrets)) {
        Some(Err(error)) if is_final(&error) => return Err(error),
        innermost => innermost,
    };
    let mut outer = outer.finish()?;
    let mut inner = innermost.as_mut().and_then(|read| read.as_mut().ok()).map(|settled| &mut settled.outcome);
    if let Some(inner) = &mut inner {
        share_protection(&mut outer, inner);
    }

    let outermost = outer.first_mut().map(|archive| &mut archive.result.outcome).or(inner);
    if let Some(file) = outermost.filter(|file| !file.is_stopped()) {
        file.add_comparisons(volumes);
        let first = FirstPass {
            has_own_checksum: file.has_own_checksum(),
            compared: &file.records.comparisons,
            condition: file.condition(),
        };
        file.add_comparisons(find_change(&first, &files, &directories, options));
    }
    Ok(Inspection { outer, innermost })
}

fn with_signatures(archive: Archive, options: &ReadOptions) -> Archive {
    let certificates = &options.trust.certificates;
    let signatures = match &archive.location {
        Some(path) if !certificates.is_empty() => detached_signatures(path, certificates),
        _ => Vec::new(),
    };
    archive.compared_with(signatures)
}
