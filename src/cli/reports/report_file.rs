//! Writes report files. Each path is checked before an archive is read, and the file is replaced atomically.
//!
//! A report only replaces an earlier report or an empty file: `--report json=backup.tar` must not destroy the backup.

use std::fs::{File, Metadata, OpenOptions, Permissions};
use std::io::{self, BufReader, BufWriter, Write};
use std::os::unix::fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use clap::ValueEnum;
use veritar_core::{escaped_path, without_url_secrets};
use veritar_io::{OnExisting, partial_file, publish_file};
use veritar_report::{TextWriter as _, is_report};
use veritar_verify::resolved_path;

use super::line_file::LineFile;
use crate::cli::args::inputs::{Inputs, metadata_of};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// The prefixes of paths that refer to open file descriptors. Reports are appended to these, because truncating would
/// destroy earlier output.
const DESCRIPTORS: [&str; 4] = ["/dev/stdout", "/dev/stderr", "/dev/fd/", "/proc/self/fd/"];

/// A file that a report is written to.
pub(crate) struct ReportFile<'a, F> {
    pub(crate) format: F,
    path: PathBuf,
    inputs: &'a Inputs,
}

/// The kind of file that currently exists at the path of a report.
enum Destination {
    /// A pipe, a device or an open descriptor: the report is appended.
    Stream,
    /// No file exists yet.
    New,
    /// An earlier report or an empty file, with links resolved.
    Earlier { path: PathBuf, metadata: Metadata },
}

impl<'a, F: ValueEnum> ReportFile<'a, F> {
    /// Parses `FORMAT=PATH`, and checks that the report may be written there.
    pub(crate) fn parse(typed: &str, inputs: &'a Inputs) -> Result<Self, CliError> {
        let invalid = || {
            let formats = F::value_variants().iter().filter_map(F::to_possible_value);
            let formats: Vec<String> = formats.map(|format| format!("{}=PATH", format.get_name())).collect();
            CliError::Usage(format!("--report takes {}, not {typed:?}", formats.join(", ")))
        };
        let (format, path) = typed.split_once('=').filter(|(_, path)| !path.is_empty()).ok_or_else(invalid)?;
        let format = F::from_str(format, true).map_err(|_| invalid())?;
        let report = Self { format, path: PathBuf::from(path), inputs };
        report.target().map_err(CliError::Usage)?;
        report.check_directory()?;
        Ok(report)
    }

    /// Fails on a terminal if the directory of the report is missing. A script only gets a warning, because it relies
    /// on exit code 1 for a damaged archive.
    fn check_directory(&self) -> Result<(), CliError> {
        let directory = self.path.parent().filter(|directory| !directory.as_os_str().is_empty() && !directory.is_dir());
        let Some(directory) = directory else { return Ok(()) };
        let directory = without_url_secrets(&escaped_path(directory).to_string());
        let message = format!("the directory {directory} of --report does not exist; create it");
        if output::text().width().is_some() {
            return Err(CliError::InputOutput(message));
        }
        output::print_warning(&message);
        Ok(())
    }

    /// Returns the name of the file, without its extension.
    pub(crate) fn name(&self) -> String {
        self.path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// Whether another user must read the file, as the textfile collector of the node exporter does.
    fn is_read_by_other_users(&self) -> bool {
        self.format.to_possible_value().is_some_and(|format| format.get_name() == "prometheus")
    }

    /// Fails if two reports go to the same file.
    pub(crate) fn check_distinct(reports: &[Self]) -> Result<(), CliError> {
        let mut files = Vec::new();
        for report in reports.iter().filter(|report| !matches!(report.target(), Ok(Destination::Stream))) {
            let file = report.path.canonicalize().ok().or_else(|| resolved_path(&report.path));
            if file.is_some() && files.contains(&file) {
                let path = escaped_path(&report.path);
                return Err(CliError::Usage(format!("two reports cannot be written to the same file {path}")));
            }
            files.push(file);
        }
        Ok(())
    }

    /// Writes the report that `render` produces. An earlier report is kept until the new one is complete.
    pub(crate) fn write(&self, render: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> Result<(), CliError> {
        let failed = |error: io::Error| {
            CliError::InputOutput(format!("failed to write report {}: {error}", escaped_path(&self.path)))
        };
        // `parse` has inspected the path already, but a file may have appeared there while the archives were read.
        let target = self.target().map_err(CliError::InputOutput)?;
        let mut report = render_to_spool(render).map_err(failed)?;

        match self.store(&mut report, target) {
            // A file has appeared during the rendering. It may be the report of another run, which can be replaced.
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
                let new_target = self.target().map_err(CliError::InputOutput)?;
                self.store(&mut report, new_target).map_err(failed)
            }
            stored => stored.map_err(failed),
        }
    }

    fn store(&self, report: &mut LineFile, target: Destination) -> io::Result<()> {
        match target {
            Destination::Stream if self.path == Path::new("/dev/stdout") => report.copy_to(&mut output::raw()),
            Destination::Stream => report.copy_to(&mut OpenOptions::new().append(true).open(&self.path)?),
            Destination::New => {
                // The mode is set explicitly, so that a strict umask cannot lock out the node exporter.
                let permissions = self.is_read_by_other_users().then(|| Permissions::from_mode(0o644));
                publish(report, &self.path, permissions, OnExisting::Fail)
            }
            Destination::Earlier { path, metadata } => {
                match publish(report, &path, Some(metadata.permissions()), OnExisting::Replace) {
                    // Overwriting in place would also run out of space, and would destroy the earlier report.
                    Err(error) if is_out_of_space(&error) => Err(error),
                    // The directory may be read-only, or the file itself may be a mount point, as in a container.
                    Err(_) => overwrite(report, &path, &metadata),
                    Ok(()) => Ok(()),
                }
            }
        }
    }

    /// Inspects the file at the path. Fails if it must not be replaced.
    fn target(&self) -> Result<Destination, String> {
        Destination::find(&self.path, self.inputs).map_err(|reason| {
            format!("--report would replace {}, {reason}; choose another path", escaped_path(&self.path))
        })
    }
}

impl Destination {
    /// Returns the target at `path`, or the reason why it must not be replaced.
    fn find(path: &Path, inputs: &Inputs) -> Result<Self, String> {
        if inputs.is_sidecar_file(path) {
            return Err("the name of a receipt, checksum file or signature of an archive".to_owned());
        }
        let Ok(metadata) = std::fs::metadata(path) else {
            // A dangling link is not replaced either.
            let is_link = path.symlink_metadata().is_ok();
            return if is_link { Err("a symbolic link without a target".to_owned()) } else { Ok(Self::New) };
        };
        if let Some(input) = inputs.find(&metadata) {
            return Err(format!("which is the input {}", escaped_path(input)));
        }
        let is_descriptor =
            DESCRIPTORS.iter().any(|name| path.as_os_str().as_encoded_bytes().starts_with(name.as_bytes()));
        let kind = metadata.file_type();
        if is_descriptor || kind.is_char_device() || kind.is_fifo() {
            return Ok(Self::Stream);
        }
        if !kind.is_file() {
            return Err("which is not a regular file".to_owned());
        }
        let is_same = |stream: io::Result<Metadata>| stream.is_ok_and(|stream| is_same_file(&stream, &metadata));
        if is_same(metadata_of(io::stdout())) || is_same(metadata_of(io::stderr())) {
            return Err("which standard output or standard error is redirected to".to_owned());
        }
        let is_replaceable = File::open(path)
            .and_then(|file| if metadata.len() == 0 { Ok(true) } else { is_report(&mut BufReader::new(file)) });
        match is_replaceable {
            Ok(true) => {}
            Ok(false) => return Err("which is not a report by veritar".to_owned()),
            Err(error) => return Err(format!("which may not be a report, because it cannot be read ({error})")),
        }
        let path = path.canonicalize().map_err(|error| error.to_string())?;
        Ok(Self::Earlier { path, metadata })
    }
}

fn render_to_spool(render: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<LineFile> {
    let mut report = LineFile::default();
    let mut out = BufWriter::with_capacity(64 << 10, &mut report);
    render(&mut out)?;
    out.flush()?;
    drop(out);
    Ok(report)
}

fn is_same_file(first: &Metadata, second: &Metadata) -> bool {
    (first.dev(), first.ino()) == (second.dev(), second.ino())
}

/// Writes the report to a temporary file in the same directory, and moves it to `path` atomically.
fn publish(
    report: &mut LineFile,
    path: &Path,
    permissions: Option<Permissions>,
    on_existing: OnExisting,
) -> io::Result<()> {
    let mut file = partial_file(path, "report", 0o666)?;
    report.copy_to(file.as_file_mut())?;
    if let Some(permissions) = permissions {
        file.as_file().set_permissions(permissions)?;
    }
    publish_file(file, path, on_existing)
}

fn is_out_of_space(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded | io::ErrorKind::FileTooLarge)
}

/// Overwrites an earlier report in place.
fn overwrite(report: &mut LineFile, path: &Path, earlier: &Metadata) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    if !is_same_file(&file.metadata()?, earlier) {
        return Err(io::Error::other("another file was created at this path during the run"));
    }
    file.set_len(0)?;
    report.copy_to(&mut file)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::args::ReportFormat;

    #[test]
    fn two_runs_can_write_the_same_report() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("report.json");
        let inputs = Inputs::default();
        let report = ReportFile { format: ReportFormat::Json, path: path.clone(), inputs: &inputs };
        let document =
            |verdict: &str| format!(r#"{{"tool":{{"name":"veritar"}},"verdict":"{verdict}","archives":[]}}"#);
        let written = report.write(|out| {
            std::fs::write(&path, document("fail"))?;
            out.write_all(document("pass").as_bytes())
        });
        assert!(written.is_ok(), "{written:?}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), document("pass"));
        // A file that is not a report is left untouched.
        std::fs::remove_file(&path).unwrap();
        let written = report.write(|out| {
            std::fs::write(&path, "a backup")?;
            out.write_all(document("pass").as_bytes())
        });
        assert!(matches!(written, Err(CliError::InputOutput(_))), "{written:?}");
        assert_eq!(std::fs::read_to_string(&path).unwrap(), "a backup");
    }
}
