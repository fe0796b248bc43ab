//! `veritar cat`: writes one member, or the decrypted tar, to standard output.

mod held_content;
mod member_writer;
mod object;
mod terminal_guard;

use std::io::Write;
use std::os::unix::ffi::OsStrExt as _;

use clap::{Args as ClapArgs, ValueHint};
use veritar_archive::SkipAllSink;
use veritar_core::{Charset, ClusterStore, LogFilter, composed, escaped, escaped_message, normalized, unescaped};
use veritar_io::ArchivePath;
use veritar_verify::{
    ArchiveReader, ExpectedMembers, NameGuess, ReadOptions, Reliance, SeverityOverrides, SimilarPaths, assess_members,
    write_salvaged_tar,
};

use crate::cli::args::archive_path::file_parser;
use crate::cli::args::secrets::Secrets;
use crate::cli::args::{AcceptArgs, CharsetArgs, MetadataArgs, ReadArgs, options};
use crate::cli::read::archive_files::ArchiveFiles;
use crate::cli::read::inspect::{self, ArchiveCount, Inspected, Unreported};
use crate::cli::read::member_names::{MemberNames, may_lead_into_archive, note_only_member};
use crate::cli::read::{charset, objects};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;
use member_writer::{MemberWriter, WantedCopy};
use terminal_guard::{TerminalGuard, output_error};

const EXAMPLES: &str = "\
Examples:
  # Show one file from a backup
  veritar cat backup.tar.gz app/app.yml

  # Show a config of a Swarm
  veritar cat --objects swarm.tgz swarm/configs/nginx.conf

  # Decrypt a backup, and save the tar
  veritar cat backup.tar.gpg --passphrase-file passphrase > backup.tar

To get files back, use `veritar extract`, which waits for the checksums.

Exit codes: 1 if the archive is damaged, or if MEMBER is missing or is not a
regular file. The other codes are those of `veritar verify`.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES, mut_arg("quiet", |quiet| quiet.help("Do not show progress").long_help(None)))]
pub(crate) struct Cat {
    /// Archive to read, or `-` for standard input
    #[arg(value_name = "ARCHIVE", value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) archive: ArchivePath,
    /// Path of the member to write
    ///
    /// You can copy the path from the output of `veritar list`. A leading `./` or `/` makes no difference. If several
    /// members have this path, veritar writes the last one. Until the archive ends, it keeps a large member encrypted
    /// in `TMPDIR`, or reads it again. From a pipe, it writes the first one, and exits with 3 if another follows.
    ///
    /// Unless the archive comes from a pipe, you can also give a file name that only one member has, or a path such as
    /// `inner.tar!file` from `veritar find --nested`, or `inner.tar/file`.
    ///
    /// Without MEMBER, veritar writes the tar itself, decrypted and decompressed. veritar refuses to write a tar or
    /// other binary data to a terminal, so redirect the output to a file or a pipe.
    #[arg(value_name = "MEMBER")]
    pub(crate) member: Option<std::ffi::OsString>,
    /// Write an object of a cluster instead of a file
    ///
    /// MEMBER is then a path from `veritar list --objects`. A secret, a config or a key of etcd gives its value, a tag
    /// its manifest, and a service, a network or a node its settings as JSON.
    #[arg(long, requires = "member", conflicts_with = "salvage")]
    objects: bool,
    #[command(flatten)]
    metadata: MetadataArgs,
    /// Further volumes of the archive, in order
    ///
    /// An archive can be split into several files, called volumes, by `tar --multi-volume` or `split`. Give the first
    /// volume as ARCHIVE. Put this option after MEMBER, or veritar would take MEMBER for another volume.
    #[arg(long, value_name = "VOLUME", num_args = 1.., value_hint = ValueHint::AnyPath, value_parser = file_parser())]
    pub(crate) volumes: Vec<ArchivePath>,
    #[command(flatten)]
    pub(crate) names: CharsetArgs,
    /// Continue reading after damage
    ///
    /// Without MEMBER, veritar writes a new tar of all members that can be salvaged.
    #[arg(long)]
    pub(crate) salvage: bool,
    #[command(flatten)]
    accepted: AcceptArgs,
    #[command(flatten)]
    pub(crate) reading: ReadArgs,
}

pub(crate) fn run(args: &Cat) -> Result<Exit, CliError> {
    let mut options = options::read_options(&args.reading, "none", "none")?;
    options.salvage = args.salvage;
    let files = ArchiveFiles::new(&args.archive, &args.volumes)?;
    let severities = args.accepted.severities()?;
    let Some(member) = &args.member else { return write_tar(args, &files, &options, &severities) };
    let member = member.as_bytes();
    args.names.check(files.can_be_read_again())?;
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let mut names = MemberNames { inside: options::inside(&args.reading), paths: vec![member.to_vec()] };
    let read = if args.objects {
        // The writer itself looks for the end of a path, because it knows no wildcards.
        let prefix = if member.starts_with(b"/") { objects::missing_prefix(member) } else { "" };
        let path = [prefix.as_bytes(), member].concat();
        match objects::query_to_fetch(&[&path], args.metadata.path(), &severities, &options, &mut secrets)? {
            Ok(query) => object::write(args, &path, &query, &files, &options, &mut secrets)?,
            Err(exit) => return Ok(exit),
        }
    } else {
        write_member(args, member, &mut names, &files, &options, &mut secrets)?
    };
    report(args, member, &names, read.report(ArchiveCount::One, &severities)?)
}

/// Standard output.
type Output = TerminalGuard<Box<dyn Write>>;

/// Writes the file that the user has named `member`. If that is no path, `names` gets the one that it stands for.
fn write_member(
    args: &Cat,
    member: &[u8],
    names: &mut MemberNames,
    files: &ArchiveFiles,
    options: &ReadOptions,
    secrets: &mut Secrets,
) -> Result<Unreported<MemberWriter<Output>>, CliError> {
    let mut name = MemberName::new(member, args, files, options, secrets)?;
    charset::report_guess(name.charset, &args.archive.name());

    let mut wanted = if files.can_be_read_again() { WantedCopy::Last } else { WantedCopy::Number(1) };
    let mut guess = NameGuess::new(member).filter(|_| files.can_be_read_again());
    loop {
        let options = ReadOptions { progress: Default::default(), ..options.clone() };
        let new_writer = |reader: &ArchiveReader| {
            let wanted = if reader.is_single_file() { WantedCopy::Number(1) } else { wanted };
            let out: Output = TerminalGuard::new(Box::new(output::raw()));
            let mut writer = MemberWriter::new(out, name.clone(), SimilarPaths::new(member), wanted);
            writer.is_cheap_to_read_again = reader.has_mapped_members();
            writer.guess = Ok(guess.clone().filter(|_| wanted == WantedCopy::Last));
            writer
        };
        let (mut unwritten, mut guessed, mut may_resolve) = (None, Ok(None), false);
        let finish = |writer| {
            let mut writer = MemberWriter::finish(writer)?;
            guessed = std::mem::replace(&mut writer.guess, Ok(None));
            unwritten = writer.unwritten_copy();
            may_resolve = writer.matches == 0 && (!writer.similar.is_empty() || may_lead_into_archive(member));
            Ok(writer)
        };
        let archive = files.open(&options);
        let _bar = inspect::progress_bar(&archive, &args.reading, &options);
        let read =
            inspect::read_with(archive, Reliance::Content, &names.inside, &options, secrets, |archive, secrets| {
                let reader = ArchiveReader::open(archive, &options, secrets)?;
                let writer = new_writer(&reader);
                reader.read_checked(writer, finish, &options)
            })?;

        guess = None;
        let Ok(guessed) = guessed else { continue };
        if let Some(path) = guessed.as_ref().and_then(NameGuess::path) {
            note_only_member(path);
            name.paths = vec![comparable(path)];
        }
        if let Some(copy) = unwritten {
            wanted = copy;
        } else if may_resolve && let Some(resolved) = names.resolved(files, &options, secrets)? {
            name.paths = resolved.paths.iter().map(|path| comparable(path)).collect();
            *names = resolved;
        } else {
            return Ok(read);
        }
    }
}

/// Reports the findings about the archive, and says why `member` was not written.
fn report(
    args: &Cat,
    member: &[u8],
    names: &MemberNames,
    inspected: Inspected<MemberWriter<Output>>,
) -> Result<Exit, CliError> {
    let archive_name = inspected.archive.as_ref().map(|archive| archive.outcome.archive.clone()).unwrap_or_default();
    let (condition, written) = inspected.conclude();
    let exit = Exit::from(condition);
    let Some(writer) = written else { return Ok(exit) };

    // Messages show the name as it was typed, so its backslashes are not escaped again.
    let path = str::from_utf8(member).map_or_else(|_| escaped(member).to_string(), escaped_message);
    let count = writer.matches;
    if writer.is_outdated() {
        output::print_error(&format!(
            "{path} is in the archive {count} times, and the last one was not written; save the archive to a file, and \
             run this command on that"
        ));
        return Ok(exit.worse(Exit::Inconclusive));
    }
    if writer.is_file {
        if count > 1 {
            output::print_warning(&format!("{path} is in the archive {count} times; the last one was written"));
        }
        return Ok(exit);
    }

    // The findings have said why the object is unknown.
    if args.objects && exit != Exit::Pass {
        return Ok(exit);
    }

    // Suggested paths must begin with the inner archives that the typed one has named.
    let named_archives = names.inside.iter().skip(args.reading.inside.len());
    let prefix: Vec<u8> = named_archives.flat_map(|archive| [archive, b"!".as_slice()].concat()).collect();
    let problem = if writer.matches == 0 {
        let archive_name = if prefix.is_empty() { archive_name } else { args.archive.name().to_string() };
        let (kind, list) = match args.objects {
            true => ("object", "veritar list --objects"),
            false if may_lead_into_archive(member) => ("member", "veritar list --nested"),
            false => ("member", "veritar list"),
        };
        format!("{} has no {kind} {path}; `{list}` shows all {kind}s", escaped(archive_name.as_bytes()))
    } else if writer.directory.is_some() {
        format!("{path} is a directory, and `veritar cat` writes only files")
    } else {
        let advice = writer.hard_link.map(|target| {
            format!("; it is a hard link to {}, so use that path instead", escaped(&[&prefix[..], &target].concat()))
        });
        format!("{path} is not a regular file and has no content{}", advice.unwrap_or_default())
    };
    output::print_error(&problem);
    if writer.matches == 0 {
        print_similar(&writer.similar, &prefix);
        if !args.objects && ClusterStore::of_path(member).is_some() && writer.similar.is_empty() {
            output::print_note("if this is an object of a cluster, add --objects");
        }
    }
    if let Some(directory) = writer.directory {
        print_extraction(args, &[prefix, directory].concat());
    }
    Ok(exit.or_not_found())
}

/// Tells the user how to extract the directory that is stored as `path`.
fn print_extraction(args: &Cat, path: &[u8]) {
    let mut command = args.reading.command("extract", &args.archive);
    if !args.volumes.is_empty() {
        command = args.volumes.iter().fold(command.flag("--volumes"), |command, volume| volume.add_to(command));
    }
    let path = path.strip_suffix(b"/").filter(|path| !path.is_empty()).unwrap_or(path);
    output::print_note("to extract the directory, run:");
    output::print_message(&format!("  {}", command.option("--to", "restored").operand(escaped(path).to_string())));
}

fn print_similar(similar: &SimilarPaths, prefix: &[u8]) {
    if similar.is_empty() {
        return;
    }
    output::print_note("these members have similar paths:");
    for path in similar.best() {
        output::print_message(&format!("  {}", escaped(&[prefix, path].concat())));
    }
    if similar.omitted() > 0 {
        output::print_message(&format!("  and {} more", similar.omitted()));
    }
}

/// Writes the whole tar without its compression and encryption or, with `--salvage`, a new tar of the readable members.
fn write_tar(
    args: &Cat,
    files: &ArchiveFiles,
    options: &ReadOptions,
    severities: &SeverityOverrides,
) -> Result<Exit, CliError> {
    if !args.reading.inside.is_empty() {
        return Err(CliError::Usage(
            "--inside needs a MEMBER; to write the inner archive itself, use `veritar cat ARCHIVE MEMBER`".to_owned(),
        ));
    }
    let mut secrets = Secrets::gather(&args.reading.keys, files.has_standard_input())?;
    let read =
        inspect::read_with(files.open(options), Reliance::Content, &[], options, &mut secrets, |archive, secrets| {
            let reader = ArchiveReader::open_to_restore(archive, options, secrets, None)?;
            let Some(salvaged) = reader.salvaged().filter(|archive| reader.is_open() || archive.is_damaged()) else {
                return reader.copy_checked(&mut TerminalGuard::new(output::raw()), output_error, options);
            };
            let assessment = assess_members(salvaged, &ExpectedMembers::default(), options)?;
            let mut out = TerminalGuard::new(output::document());
            let written = write_salvaged_tar(salvaged, &assessment, options, &mut out);
            written.and_then(|_| out.flush()).map_err(|error| output_error(&error))?;
            reader.read(SkipAllSink, |_| Ok(()))
        })?;
    let (condition, _) = read.report(ArchiveCount::One, severities)?.conclude();
    Ok(condition.into())
}

/// The member that the user has named. A name with escape sequences, such as `a\x2db`, can stand for two paths: the
/// literal one, and the decoded one (`a-b`).
#[derive(Clone)]
struct MemberName {
    /// The paths to look for, normalised by [`comparable`].
    paths: Vec<Vec<u8>>,
    charset: Option<Charset>,
}

impl MemberName {
    fn new(
        typed: &[u8],
        args: &Cat,
        files: &ArchiveFiles,
        options: &ReadOptions,
        secrets: &mut Secrets,
    ) -> Result<Self, CliError> {
        let inside = options::inside(&args.reading);
        let charset = args.names.resolve(|| files.open(options), &inside, options, secrets)?;
        let mut name = Self { paths: vec![comparable(typed)], charset };
        let Some(decoded) = unescaped(typed).filter(|decoded| decoded != typed) else { return Ok(name) };

        // Real names can look like escape sequences, such as `dev-disk-by\x2duuid.swap` of systemd. A member with
        // exactly the typed name takes precedence.
        let mut is_literal = false;
        if files.can_be_read_again() {
            charset::read_ahead(files.open(options), &inside, options, secrets, |entry| {
                is_literal = name.matches(entry.path);
                is_literal
            })?;
        } else {
            // A pipe cannot be searched first. The name counts as escaped only if `list` would print the decoded path
            // exactly as the user typed it.
            let (inside_line, mut at_line_start) = (escaped(&decoded).to_string(), Vec::new());
            // Writing to memory cannot fail.
            let _ = writeln!(LogFilter::new(&mut at_line_start), "{inside_line}");
            is_literal = inside_line.as_bytes() != typed && at_line_start.strip_suffix(b"\n") != Some(typed);
        }
        if !is_literal {
            name.paths.push(comparable(&decoded));
        }
        Ok(name)
    }

    fn matches(&self, path: &[u8]) -> bool {
        let is_named = |path: &[u8]| {
            let path = normalized(path);
            let path = composed(&path);
            self.paths.iter().any(|name| *name == *path)
        };
        is_named(path)
            || self.charset.and_then(|charset| charset.decode(path)).is_some_and(|path| is_named(path.as_bytes()))
    }
}

/// Normalises a path and its Unicode form, so that different spellings compare as equal.
fn comparable(path: &[u8]) -> Vec<u8> {
    composed(&normalized(path)).into_owned()
}
