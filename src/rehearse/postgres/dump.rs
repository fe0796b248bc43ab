//! Reads the versions, the SQL and the outline of a dump in any of its formats.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use tempfile::TempDir;
use veritar_archive::HEAD_BYTES;
use veritar_core::code;
use veritar_io::process::{SpawnLogged as _, isolated};
use veritar_probe::{DumpOutline, DumpVersions, OutlineReader};

use super::installation::Installation;
use crate::confinement::{Confinement, Input, Tail, Watch};
use crate::source::{Observer, Source, is_regular_file, open_member};
use crate::{Failure, RehearsalContext, entangled_command, input_output, not_possible, too_many_objects};

/// The file that describes a dump in the directory or tar format.
pub(crate) const TABLE_OF_CONTENTS: &str = "toc.dat";

/// A dump to restore.
pub(crate) enum Dump<'a> {
    /// SQL by `pg_dump` or `pg_dumpall`.
    Plain(&'a Source<'a>),
    /// A dump by `pg_dump --format custom`.
    Custom(&'a Source<'a>),
    /// A dump by `pg_dump --format directory` in the work directory. An extracted `--format tar` has the same layout.
    Directory(&'a Path),
}

/// Whether a file with this name, next to a table of contents, belongs to the dump.
pub(crate) fn is_part_of_dump(name: &[u8]) -> bool {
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

    /// Puts the files of a dump in the directory format into the sandbox. The other formats are streamed.
    pub(super) fn provide(&self, confinement: &Confinement) -> Result<(), Failure> {
        let Self::Directory(directory) = self else { return Ok(()) };
        let files = files_of(directory).map_err(input_output)?;
        let (own, second): (Vec<_>, Vec<_>) =
            files.into_iter().partition(|(name, path)| path.file_name() == Some(name));
        second.into_iter().try_for_each(|(name, path)| confinement.link_in(&path, name))?;
        own.into_iter().try_for_each(|(name, path)| confinement.move_in(&path, name))
    }

    /// Writes the dump as SQL. `out` must not fail.
    pub(super) fn write_sql(
        &self,
        converter: &Converter<'_>,
        context: &mut RehearsalContext<'_>,
        watch: &Watch<'_>,
        out: Input<'_>,
    ) -> Result<(), Failure> {
        let (source, directory) = match self {
            Self::Plain(source) => return source.stream_text(context, watch, out),
            Self::Custom(source) => (Some(source), None),
            Self::Directory(directory) => (None, Some(*directory)),
        };
        let feed = |input: Input<'_>| source.map_or(Ok(()), |source| source.stream(context, watch, input));
        let format = directory.map(|_| "--format=directory");
        let mut errors = Tail::default();
        let (name, exit_code) = match converter {
            Converter::Confined(installation, confinement) => {
                // Before version 12, standard output is the default, and `-` is an ordinary file name.
                let output = (installation.major >= 12).then_some("--file=-");
                let options = [Some("--create"), output, format, format.and(Some("."))];
                let convert = installation.invoke("pg_restore").arguments(options.into_iter().flatten());
                (installation.name(), confinement.run(convert, watch, feed, out, &mut errors)?)
            }
            Converter::InPath => {
                let links = directory.map(with_missing_names).transpose().map_err(|error| {
                    Failure::InputOutput(format!("failed to link the files of the dump: {error}; check TMPDIR"))
                })?;
                let directory = links.iter().flatten().map(TempDir::path).next().or(directory);
                let mut convert = isolated("pg_restore".as_ref());
                convert.args(["--create", "--file=-"]).args(format).arg("--").args(directory);
                ("this machine".to_owned(), run_unconfined(convert, feed, out, &mut errors)?)
            }
        };
        if exit_code == 0 { Ok(()) } else { Err(unreadable(&name, exit_code, &errors)) }
    }

    /// Reads the whole dump.
    pub(super) fn outline(
        &self,
        converter: &Converter<'_>,
        context: &mut RehearsalContext<'_>,
    ) -> Result<DumpOutline, Failure> {
        let watch = Watch::checking(context.options);
        let mut reader = OutlineReader::default();
        self.write_sql(converter, context, &watch, &mut Observer(|bytes: &[u8]| reader.update(bytes)))?;
        let outline = reader.finish();
        if let Some((offset, problem)) = outline.entangled_command {
            return Err(entangled_command(offset, problem));
        }
        if outline.is_too_large { Err(too_many_objects()) } else { Ok(outline) }
    }
}

/// Returns the files of a dump in the directory format, by the names under which `pg_restore` looks for them.
fn files_of(directory: &Path) -> io::Result<BTreeMap<OsString, PathBuf>> {
    let mut files = BTreeMap::new();
    for entry in std::fs::read_dir(std::path::absolute(directory)?)? {
        let (name, path) = entry.map(|entry| (entry.file_name(), entry.path()))?;
        if !is_part_of_dump(name.as_encoded_bytes()) || !is_regular_file(&path) {
            continue;
        }
        // Since version 17, the table of contents of the tar format calls the list of large objects `N.dat`, although
        // the tar stores it as `blobs_N.toc`.
        if let Some(number) = name.to_str().and_then(|name| name.strip_prefix("blobs_")?.strip_suffix(".toc")) {
            files.entry(format!("{number}.dat").into()).or_insert_with(|| path.clone());
        }
        files.insert(name, path);
    }
    Ok(files)
}

/// Returns a directory of links to the files of a dump, if any of them needs a second name.
fn with_missing_names(directory: &Path) -> io::Result<Option<TempDir>> {
    let files = files_of(directory)?;
    if files.iter().all(|(name, path)| path.file_name() == Some(name)) {
        return Ok(None);
    }
    let links = tempfile::tempdir()?;
    files.iter().try_for_each(|(name, path)| std::os::unix::fs::symlink(path, links.path().join(name)))?;
    Ok(Some(links))
}

/// The `pg_restore` that converts the other formats to SQL.
pub(super) enum Converter<'a> {
    Confined(&'a Installation, &'a Confinement),
    /// A real restore trusts the dump, and needs no installed server.
    InPath,
}

fn run_unconfined(
    mut command: Command,
    feed: impl FnOnce(Input<'_>) -> Result<(), Failure>,
    out: Input<'_>,
    errors: &mut Tail,
) -> Result<i32, Failure> {
    let failed =
        |error| not_possible(format!("failed to run pg_restore: {error}; install the package postgresql-client"));
    let mut child =
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn_logged().map_err(failed)?;
    let (input, output, messages) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let fed = std::thread::scope(|scope| {
        scope.spawn(move || output.map(|mut output| io::copy(&mut output, out)));
        scope.spawn(move || messages.map(|mut messages| io::copy(&mut messages, errors)));
        input.map_or(Ok(()), |mut input| feed(&mut input))
    });
    let status = child.wait().map_err(failed)?;
    fed.map(|()| status.code().unwrap_or(-1))
}

/// Explains why `pg_restore` could not convert a dump that has passed its verification.
fn unreadable(name: &str, exit_code: i32, errors: &Tail) -> Failure {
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
