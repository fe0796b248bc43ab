//! Reads a file that is to be restored: the archive itself, or a member that was extracted from it.

use std::fs::{File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use veritar_archive::{HEAD_BYTES, PackOptions, SqlEngine, pack};
use veritar_core::code::Severity;
use veritar_core::{Secret, SecretProvider, TextDecoder};
use veritar_probe::{ClientOutline, ClientOutlineReader};
use veritar_verify::{Archive, ArchiveReader, Digests, ReadOptions};

use super::confinement::Watch;
use super::extract::ExtractError;
use super::{
    Failure, RehearsalContext, VerifiedArchive, check_unchanged, entangled_command, input_output, too_many_objects,
};

/// A file that may be compressed or encrypted.
pub(super) enum Source<'a> {
    Archive(VerifiedArchive<'a>),
    /// A member, given by its path in the work directory.
    Member(PathBuf),
}

impl Source<'_> {
    /// Opens the file, and passes it to `read` together with the options and secrets for it.
    pub(super) fn read<T>(
        &self,
        context: &mut RehearsalContext<'_>,
        read: impl FnOnce(Archive, &ReadOptions, &mut dyn SecretProvider) -> Result<T, ExtractError>,
    ) -> Result<T, Failure> {
        match self {
            Self::Archive(archive) => Ok(read(archive.open(), &context.read_options(), context.secrets)?),
            Self::Member(path) => {
                let options = ReadOptions { threads: 1, ..context.member_options() };
                let member = Archive::from_reader("a member", open_member(path).map_err(input_output)?);
                Ok(read(member, &options, &mut WithoutPrompts(context.secrets))?)
            }
        }
    }

    /// Fails if the `digests` of a complete read show that the archive has changed since it was verified.
    pub(super) fn check_unchanged(&self, digests: Digests) -> Result<(), Failure> {
        match self {
            Self::Archive(archive) => check_unchanged(*archive, digests),
            Self::Member(_) => Ok(()),
        }
    }

    /// Returns the first decoded bytes. They are empty unless the content is an archive, a database or a dump.
    pub(super) fn head(&self, context: &mut RehearsalContext<'_>) -> Result<Vec<u8>, Failure> {
        self.start(context, HEAD_BYTES)
    }

    /// Like [`Self::head`], but returns up to `max_bytes`.
    pub(super) fn start(&self, context: &mut RehearsalContext<'_>, max_bytes: usize) -> Result<Vec<u8>, Failure> {
        self.read(context, |archive, options, secrets| {
            let mut head = vec![0; max_bytes];
            let mut room = head.as_mut_slice();
            // Copying ends when the buffer is full. The verification has already checked the layers.
            let _ = ArchiveReader::open(archive, options, secrets)?.copy_to(&mut room)?;
            let length = max_bytes - room.len();
            head.truncate(length);
            Ok(head)
        })
    }

    /// Like [`Self::stream`], but without a byte order mark, which clients only accept at the start of their input.
    pub(super) fn stream_text(
        &self,
        context: &mut RehearsalContext<'_>,
        watch: &Watch<'_>,
        out: &mut dyn Write,
    ) -> Result<(), Failure> {
        let mut writer = DecodingWriter { decoder: TextDecoder::default(), out };
        self.stream(context, watch, &mut writer)?;
        let mut rest = Vec::new();
        writer.decoder.finish(&mut |text| rest.extend_from_slice(text));
        writer.out.write_all(&rest).map_err(input_output)
    }

    /// Reads a whole dump for MySQL or SQLite.
    pub(super) fn client_outline(
        &self,
        engine: SqlEngine,
        context: &mut RehearsalContext<'_>,
    ) -> Result<ClientOutline, Failure> {
        let mut reader = ClientOutlineReader::new(engine);
        self.stream_text(
            context,
            &Watch::checking(context.options),
            &mut Observer(|bytes: &[u8]| reader.update(bytes)),
        )?;
        let outline = reader.finish();
        if let Some(offset) = outline.shell_command_in_event() {
            return Err(entangled_command(offset, "is part of a statement"));
        }
        if outline.is_too_large { Err(too_many_objects()) } else { Ok(outline) }
    }

    /// Writes the decoded content to `out`.
    pub(super) fn stream(
        &self,
        context: &mut RehearsalContext<'_>,
        watch: &Watch<'_>,
        out: &mut dyn Write,
    ) -> Result<(), Failure> {
        let copied = self.read(context, |archive, options, secrets| {
            let copied = ArchiveReader::open(archive, options, secrets)?.copy_to(&mut watch.guard(out))?;
            let (outcome, _) =
                copied.try_map(|written| written.map_err(|_| ExtractError::Cancelled))?.settle().into_parts();
            let is_damaged = outcome.all_findings().any(|finding| finding.severity == Severity::Error);
            if is_damaged { Err(ExtractError::Incomplete) } else { Ok(outcome.digests) }
        });
        // An interruption is the real reason for a failed write.
        watch.check()?;
        self.check_unchanged(copied?)
    }
}

/// Opens a file unless it is a symbolic link. For an extracted member, the unpacker has made sure that no parent
/// directory is one either.
pub(super) fn open_member(path: &Path) -> io::Result<File> {
    OpenOptions::new().read(true).custom_flags(libc::O_NOFOLLOW | libc::O_NONBLOCK).open(path)
}

/// Whether an extracted member is a regular file, and not a link to one.
pub(super) fn is_regular_file(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|metadata| metadata.is_file())
}

/// Opens a directory, such as one that `pg_dump --format directory` wrote, as if it were a tar of its files.
pub(super) fn open_directory(directory: &Path) -> Archive {
    let name = directory.to_string_lossy();
    // If the directory cannot be packed, the tar is incomplete, and its reader reports that.
    let Ok((reader, mut writer)) = io::pipe() else { return Archive::of_folder(&name, io::empty()) };
    let directory = directory.to_owned();
    std::thread::spawn(move || pack(&directory, &PackOptions::default(), &mut writer).is_ok());
    Archive::of_folder(&name, reader)
}

/// Supplies only the secrets that are already known, because an archive may hold many unrelated encrypted files.
pub(super) struct WithoutPrompts<'a>(pub(super) &'a mut dyn SecretProvider);

impl SecretProvider for WithoutPrompts<'_> {
    fn passphrases(&mut self) -> io::Result<Vec<Secret>> {
        self.0.passphrases()
    }

    fn secret_keys(&mut self) -> io::Result<Vec<Secret>> {
        self.0.secret_keys()
    }
}

/// A writer that shows everything to a function.
pub(super) struct Observer<F>(pub(super) F);

impl<F: FnMut(&[u8])> Write for Observer<F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct DecodingWriter<'a> {
    decoder: TextDecoder,
    out: &'a mut dyn Write,
}

impl Write for DecodingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut written = Ok(());
        self.decoder.update(bytes, &mut |text| {
            if written.is_ok() {
                written = self.out.write_all(text);
            }
        });
        written.map(|()| bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}
