//! Reads the versions and the outline of a dump in any of its formats.

use std::io::{self, Read as _, Write};
use std::path::Path;

use veritar_archive::HEAD_BYTES;
use veritar_core::code;
use veritar_probe::{DumpOutline, DumpVersions, OutlineReader};

use super::installation::Installation;
use crate::rehearse::confinement::{Confinement, HOME, Invocation, Tail, Watch};
use crate::rehearse::source::{Source, is_regular_file, open_member};
use crate::rehearse::{Failure, RehearsalContext, input_output, not_possible};

/// The file that describes a dump in the directory or tar format.
pub(in crate::rehearse) const TABLE_OF_CONTENTS: &str = "toc.dat";

/// A dump to restore.
pub(in crate::rehearse) enum Dump<'a> {
    /// SQL by `pg_dump` or `pg_dumpall`.
    Plain(&'a Source<'a>),
    /// A dump by `pg_dump --format custom`.
    Custom(&'a Source<'a>),
    /// A dump by `pg_dump --format directory` in the work directory. An extracted `--format tar` has the same layout.
    Directory(&'a Path),
}

/// Whether a file with this name, next to a table of contents, belongs to the dump.
pub(in crate::rehearse) fn is_part_of_dump(name: &[u8]) -> bool {
    let stem = [&b".gz"[..], b".lz4", b".zst"].iter().find_map(|suffix| name.strip_suffix(*suffix)).unwrap_or(name);
    let has_rows = stem.strip_suffix(b".dat").is_some_and(|number| number.iter().all(u8::is_ascii_digit));
    let has_large_objects = stem.starts_with(b"blob") && (stem.ends_with(b".dat") || stem.ends_with(b".toc"));
    has_rows || has_large_objects || name == TABLE_OF_CONTENTS.as_bytes() || name == b"restore.sql"
}

impl Dump<'_> {
    pub(super) fn versions(&self, context: &mut RehearsalContext<'_>) -> Result<DumpVersions, Failure> {
        let head = match self {
            // `pg_dumpall` states the versions only after the roles, which can be many.
            Self::Plain(source) => return first_versions(source, context),
            Self::Custom(source) => source.head(context)?,
            Self::Directory(directory) => {
                let mut head = Vec::new();
                let file = open_member(&directory.join(TABLE_OF_CONTENTS)).map_err(input_output)?;
                file.take(HEAD_BYTES as u64).read_to_end(&mut head).map_err(input_output)?;
                head
            }
        };
        Ok(DumpVersions::from_header(&head).unwrap_or_default())
    }

    /// Moves the files of a dump in the directory format into the sandbox. The other formats are streamed.
    pub(super) fn provide(&self, confinement: &Confinement) -> Result<(), Failure> {
        let Self::Directory(directory) = self else { return Ok(()) };
        for entry in std::fs::read_dir(directory).map_err(input_output)? {
            let entry = entry.map_err(input_output)?;
            let (name, path) = (entry.file_name(), entry.path());
            if !is_part_of_dump(name.as_encoded_bytes()) || !is_regular_file(&path) {
                continue;
            }
            // Since version 17, the table of contents of the tar format calls the list of large objects `N.dat`,
            // although the tar stores it as `blobs_N.toc`.
            if let Some(number) = name.to_str().and_then(|name| name.strip_prefix("blobs_")?.strip_suffix(".toc")) {
                confinement.link_in(&path, format!("{number}.dat"))?;
            }
            confinement.move_in(&path, name)?;
        }
        Ok(())
    }

    /// Adds the arguments with which `pg_restore` finds the dump.
    pub(super) fn add_input(&self, pg_restore: Invocation) -> Invocation {
        match self {
            Self::Directory(_) => pg_restore.arguments(["--format=directory", HOME]),
            Self::Plain(_) | Self::Custom(_) => pg_restore,
        }
    }

    /// Writes the dump to the standard input of a program, unless the program reads it from files.
    pub(super) fn feed(
        &self,
        context: &mut RehearsalContext<'_>,
        watch: &Watch<'_>,
        input: &mut dyn Write,
    ) -> Result<(), Failure> {
        match self {
            Self::Plain(source) | Self::Custom(source) => source.stream(context, watch, input),
            Self::Directory(_) => Ok(()),
        }
    }

    /// Reads the whole dump. `pg_restore` converts it to SQL first, if necessary.
    pub(super) fn outline(
        &self,
        installation: &Installation,
        confinement: &Confinement,
        context: &mut RehearsalContext<'_>,
    ) -> Result<DumpOutline, Failure> {
        let watch = Watch::checking(context.options);
        let mut reader = OutlineWriter::default();
        if matches!(self, Self::Plain(_)) {
            self.feed(context, &watch, &mut reader)?;
        } else {
            // Before version 12, standard output is the default, and `-` is an ordinary file name.
            let output = (installation.major >= 12).then_some("--file=-");
            let convert = self.add_input(installation.invoke("pg_restore").arguments(["--create"]).arguments(output));
            let mut errors = Tail::default();
            let feed = |input: &mut dyn Write| self.feed(context, &watch, input);
            let exit_code = confinement.run(convert, &watch, feed, &mut reader, &mut errors)?;
            if exit_code != 0 {
                return Err(unreadable(installation, exit_code, &errors));
            }
        }

        let outline = reader.0.finish();
        if outline.is_too_large {
            let message = "the dump has too many objects to compare; dump and rehearse each schema separately";
            return Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()));
        }
        Ok(outline)
    }
}

/// Explains why `pg_restore` could not convert a dump that has passed its verification.
fn unreadable(installation: &Installation, exit_code: i32, errors: &Tail) -> Failure {
    let name = installation.name();
    if errors.contains("unsupported version") {
        not_possible(format!("pg_restore of {name} is too old for this dump; install the version of its pg_dump"))
    } else if errors.contains("not support") {
        not_possible(format!("pg_restore of {name} lacks the compression method of this dump; install another build"))
    } else {
        let message = format!("pg_restore of {name} could not read the dump, and ended with exit code {exit_code}");
        Failure::Finding(&code::REHEARSE_UNCONFIRMED, message)
    }
}

/// Reads a dump in SQL up to the comments that state its versions.
fn first_versions(source: &Source<'_>, context: &mut RehearsalContext<'_>) -> Result<DumpVersions, Failure> {
    /// The roles and tablespaces before the comments are assumed to be shorter than this.
    const MAX_PREAMBLE_BYTES: usize = 8 << 20;

    let mut reader = OutlineReader::default();
    reader.update(&source.start(context, MAX_PREAMBLE_BYTES)?);
    Ok(reader.finish().versions)
}

#[derive(Default)]
struct OutlineWriter(OutlineReader);

impl Write for OutlineWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.update(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
