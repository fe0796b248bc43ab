//! The rows of the table: an archive, a command of veritar, and other programs for the same work.

use std::error::Error;

use crate::commands::{self, Use};
use crate::dumps::Dump;
use crate::run::Job;
use crate::store::{Input, Store};
use crate::trees::Tree;
use crate::wrap::{BY_PATH, IDENTITY_FILE, OPENSSL_ENC, PASSPHRASE, PASSPHRASE_FILE, UNATTENDED};

/// A row of the table.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) name: &'static str,
    pub(crate) input: Input,
    pub(crate) work: Work,
}

/// The work to measure.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Work {
    /// Lists the names of the members.
    Names,
    /// veritar verifies with this option for its report. The other programs only list the members, as most people do.
    UsualCheck(&'static str),
    /// Packs and compresses a tree, syncs the archive and checks it.
    BackUpFiles,
    /// Hashes all members. veritar also checks the layers, the headers, the safety of extraction and a minimal rule
    /// set, and computes the content digest. The other program lists paths, owners, times, sizes and SHA-256.
    Members,
    /// The same, but veritar also hashes the archive itself.
    MembersAndFile,
    /// veritar verifies with its default options. The other program only hashes the members.
    Defaults,
    /// The same, but without the built-in rule sets.
    NoRules,
    /// veritar checks a file with its default options. The other program only hashes the file.
    CheckFile,
    /// veritar checks a zip file with its default options, and so hashes it and its members. unzip checks the CRCs.
    TestZip,
    /// veritar checks the archive with the matching built-in rule set and its probes. The other program only decrypts
    /// and lists.
    Judge,
    /// Packs a folder into an archive. veritar also verifies the archive while writing it.
    BackUp(Sealed),
    /// Extracts all members, and syncs them to disk. veritar also checks the layers and the content of the members.
    Extract,
    /// Runs another command.
    Use(&'static Use),
}

/// How a new archive is written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sealed {
    /// Unencrypted and synced to disk.
    No,
    /// The same, but the other program does not sync its archive, and so ends while it is still in the page cache.
    NoAndInCache,
    /// Encrypted and synced to disk.
    Yes,
}

impl Sealed {
    /// The extension of the archive's name.
    pub(crate) fn extension(self) -> &'static str {
        if self == Self::Yes { "tar.gpg" } else { "tar" }
    }
}

const fn row(name: &'static str, input: Input, work: Work) -> Row {
    Row { name, input, work }
}

pub(crate) const ROWS: &[Row] = &[
    // A tar has no checksum of its content, so veritar only touches each page of the cache.
    row("quiet-plain", Input::Large, Work::UsualCheck("--quiet")),
    row("quiet-many", Input::Many, Work::UsualCheck("--quiet")),
    // In the next two rows, the limit is the one thread that decodes.
    row("quiet-gz", Input::Gzip, Work::UsualCheck("--quiet")),
    row("quiet-zst", Input::Zstd, Work::UsualCheck("--quiet")),
    row("quiet-gpg", Input::Gpg, Work::UsualCheck("--quiet")),
    // In the next two rows, the limit is that one thread computes each SHA-1.
    row("quiet-gpg-plain", Input::PartialLengths, Work::UsualCheck("--quiet")),
    row("quiet-ucp", Input::Ucp, Work::UsualCheck("--quiet")),
    // In the next two rows and in `full-dtr`, one thread applies the rules in the order of the archive, which is almost
    // half of the work. Without directory members, tar has less to do, and the ratio for the registry is lower.
    row("quiet-dtr", Input::Dtr, Work::UsualCheck("--quiet")),
    row("quiet-registry", Input::Registry, Work::UsualCheck("--quiet")),
    // In the next two rows, veritar decompresses the `.gz` members, which tar skips.
    row("quiet-usr", Input::Usr, Work::UsualCheck("--quiet")),
    row("quiet-system", Input::Files(Tree::System), Work::UsualCheck("--quiet")),
    row("quiet-enc", Input::OpenSsl, Work::UsualCheck("--quiet")),
    row("full-plain", Input::Large, Work::UsualCheck("--format=json")),
    row("full-many", Input::Many, Work::UsualCheck("--format=json")),
    row("full-gz", Input::Gzip, Work::UsualCheck("--format=json")),
    row("full-zst", Input::Zstd, Work::UsualCheck("--format=json")),
    row("full-gpg", Input::Gpg, Work::UsualCheck("--format=json")),
    // The limit is the one thread that computes the SHA-256 of the file.
    row("full-gpg-plain", Input::PartialLengths, Work::UsualCheck("--format=json")),
    row("full-ucp", Input::Ucp, Work::UsualCheck("--format=json")),
    row("full-dtr", Input::Dtr, Work::UsualCheck("--format=json")),
    row("full-enc", Input::OpenSsl, Work::UsualCheck("--format=json")),
    // veritar also hashes and verifies what it writes. The ratio falls if the peer waits less for the disk.
    row("backup-files", Input::SystemTree, Work::BackUpFiles),
    row("json", Input::Files(Tree::Json), Work::Defaults),
    row("json-no-rules", Input::Files(Tree::Json), Work::NoRules),
    row("notes", Input::Files(Tree::Notes), Work::Defaults),
    row("notes-no-rules", Input::Files(Tree::Notes), Work::NoRules),
    row("system", Input::Files(Tree::System), Work::Defaults),
    row("large", Input::Large, Work::Defaults),
    row("large-openssl", Input::Large, Work::CheckFile),
    row("large-gz", Input::Gzip, Work::Defaults),
    row("large-zst", Input::Zstd, Work::Defaults),
    row("large-gpg", Input::Gpg, Work::Defaults),
    row("sql-copy", Input::Sql(Dump::Copy), Work::CheckFile),
    row("sql-inserts", Input::Sql(Dump::Inserts), Work::CheckFile),
    row("sql-mysql", Input::Sql(Dump::Mysql), Work::CheckFile),
    row("list", Input::Many, Work::Names),
    row("plain", Input::Large, Work::Members),
    row("plain+file", Input::Large, Work::MembersAndFile),
    row("many", Input::Many, Work::Members),
    row("gz", Input::Gzip, Work::Members),
    row("zst", Input::Zstd, Work::Members),
    row("xz", Input::Xz, Work::Members),
    row("gpg", Input::Gpg, Work::Members),
    row("pgp-one", Input::OneLength, Work::Members),
    row("pgp-partial", Input::PartialLengths, Work::Members),
    row("pgp-go", Input::GoLengths, Work::Members),
    row("age", Input::Age, Work::Members),
    row("zip", Input::Zip, Work::TestZip),
    row("zip-password", Input::ZipPassword, Work::TestZip),
    row("ucp", Input::Ucp, Work::Judge),
    row("backup", Input::Storage, Work::BackUp(Sealed::No)),
    row("backup-cache", Input::Storage, Work::BackUp(Sealed::NoAndInCache)),
    row("backup-gpg", Input::Storage, Work::BackUp(Sealed::Yes)),
    row("extract", Input::Large, Work::Extract),
    // This row can take ten minutes.
    row("extract-many", Input::Many, Work::Extract),
    row("extract-gz", Input::Gzip, Work::Extract),
    row("extract-gpg", Input::Gpg, Work::Extract),
    row("cat-zip", Input::Files(Tree::System), Work::Use(&commands::CAT_ZIP)),
    row("cat-name", Input::Files(Tree::System), Work::Use(&commands::CAT_NAME)),
    row("cat-large", Input::Sql(Dump::Copy), Work::Use(&commands::CAT_LARGE)),
    row("week", Input::Files(Tree::System), Work::Use(&commands::VERIFY_WEEK)),
    row("bzip2", Input::Files(Tree::System), Work::Use(&commands::VERIFY_BZIP2)),
    row("backup-gzip", Input::SystemTree, Work::Use(&commands::BACKUP_GZIP)),
    row("status", Input::Files(Tree::System), Work::Use(&commands::STATUS)),
    row("objects", Input::Registry, Work::Use(&commands::OBJECTS)),
];

/// The folder for new backups.
pub(crate) const TARGET: &str = "backups";

/// The directory for extracted files.
pub(crate) const EXTRACTED: &str = "extracted";

/// Omits the digest of the archive itself, which the other programs do not compute.
pub(crate) const MEMBERS_ALONE: &[&str] = &["--archive-hash", "none"];

impl Row {
    /// Generates the files that the row reads, unless they exist.
    pub(crate) fn make_inputs(&self, store: &Store) -> Result<(), Box<dyn Error>> {
        store.make(self.input)?;
        if let Work::Use(command) = self.work { command.make_inputs(store) } else { Ok(()) }
    }

    /// The veritar command of this row.
    pub(crate) fn veritar<'a>(&self, store: &'a Store) -> Job<'a> {
        let work: &[&str] = match self.work {
            Work::Use(command) => return command.veritar(store),
            Work::Names => &["list", "--format", "names"],
            Work::UsualCheck(report) => &["verify", "--allow-unknown", report],
            Work::BackUpFiles => {
                let options = ["backup", "files", "--to", TARGET, "--unencrypted", "--quiet"];
                return veritar(store, &options, self.input).into_folder(TARGET);
            }
            Work::Members => &[&["verify", "--rules", BY_PATH], MEMBERS_ALONE].concat(),
            Work::MembersAndFile => &["verify", "--rules", BY_PATH],
            Work::Defaults | Work::TestZip => &["verify", "--allow-unknown"],
            Work::NoRules => &["verify", "--rules", "none"],
            Work::CheckFile if self.input == Input::Large => &["verify", "--allow-unknown"],
            Work::Judge | Work::CheckFile => &["verify"],
            Work::BackUp(sealed) => return back_up(store, sealed),
            Work::Extract => return veritar(store, &["extract", "--to", EXTRACTED], self.input).into_folder(EXTRACTED),
        };
        veritar(store, work, self.input)
    }

    /// The commands of other programs that do similar work.
    pub(crate) fn peers<'a>(&self, store: &'a Store) -> Vec<Job<'a>> {
        let file = self.input.file();
        let from = if self.input.is_encrypted() { "@-".to_owned() } else { format!("@{file}") };
        let mtree = |from| vec!["bsdtar", "-cf", "-", "--format=mtree", "--options=mtree:sha256", from];
        let lines: Vec<Vec<&str>> = match self.work {
            Work::Use(command) => return vec![command.peer(store)],
            Work::BackUp(sealed) => return vec![pack(store, sealed)],
            Work::UsualCheck(_) => return usual_checks(store, self.input),
            Work::BackUpFiles => {
                let to = format!("{TARGET}/peer.tar.zst");
                let script = format!("tar -c {file} | zstd -T0 > {to} && sync {to} && zstd -dc {to} | tar -t");
                return vec![Job::new(store).into_folder(TARGET).pipe(&["sh", "-c", &script])];
            }
            Work::Names => vec![vec!["tar", "-tf", file], vec!["bsdtar", "-tf", file]],
            Work::Members | Work::MembersAndFile | Work::Defaults | Work::NoRules => vec![mtree(&from)],
            Work::CheckFile => vec![vec!["openssl", "sha256", "-r", file]],
            Work::TestZip if self.input == Input::ZipPassword => vec![vec!["unzip", "-t", "-P", PASSPHRASE, file]],
            Work::TestZip => vec![vec!["unzip", "-t", file]],
            Work::Judge => vec![vec!["tar", "-t"]],
            Work::Extract => {
                let archive = if self.input.is_encrypted() { "-" } else { file };
                ["tar", "bsdtar"].map(|program| vec![program, "-xpf", archive, "-C", EXTRACTED]).to_vec()
            }
        };
        let mut jobs: Vec<Job<'a>> = lines
            .into_iter()
            .map(|line| {
                let mut job = Job::new(store);
                if self.work == Work::Extract {
                    job = job.into_folder(EXTRACTED).durable(EXTRACTED.to_owned());
                }
                if self.input.is_encrypted() { job.pipe(&decrypt(self.input)).pipe(&line) } else { job.pipe(&line) }
            })
            .collect();

        // igzip inflates faster than bsdtar does, and runs on the other core.
        if self.input == Input::Gzip && self.work != Work::Extract {
            jobs.push(Job::new(store).pipe(&["igzip", "-dc", file]).pipe(&mtree("@-")));
        }
        jobs
    }
}

fn usual_checks(store: &Store, input: Input) -> Vec<Job<'_>> {
    let file = input.file();
    let listed = |first: &[&str]| Job::new(store).pipe(first).pipe(&["tar", "-t"]);
    match input {
        Input::Gzip => vec![Job::new(store).pipe(&["tar", "-tzf", file]), listed(&["igzip", "-dc", file])],
        Input::Dtr | Input::Registry => vec![Job::new(store).pipe(&["tar", "-tzf", file])],
        Input::Zstd => vec![listed(&["zstd", "-dc", file])],
        Input::OpenSsl => vec![Job::new(store).pipe(&decrypt(input)).pipe(&["tar", "-tz"])],
        _ if input.is_encrypted() => vec![listed(&decrypt(input))],
        _ => vec![listed(&["cat", file])],
    }
}

/// A veritar command for an archive.
pub(crate) fn veritar<'a>(store: &'a Store, work: &[&str], input: Input) -> Job<'a> {
    let mut line = vec![env!("CARGO_BIN_EXE_veritar")];
    line.extend(work);
    if input == Input::Age {
        line.extend(["--secret-key", IDENTITY_FILE]);
    } else if input.is_encrypted() || input == Input::ZipPassword {
        line.extend(["--passphrase-file", PASSPHRASE_FILE]);
    }
    line.push(input.file());
    Job::new(store).pipe(&line)
}

/// A `veritar backup` command.
fn back_up(store: &Store, sealed: Sealed) -> Job<'_> {
    let seal: &[&str] =
        if sealed == Sealed::Yes { &["--passphrase-file", PASSPHRASE_FILE] } else { &["--unencrypted"] };
    let what = [
        "backup",
        "images",
        "--directory",
        Input::Storage.file(),
        "--to",
        TARGET,
        "--archive-name",
        "veritar",
        "--quiet",
    ];
    Job::new(store).into_folder(TARGET).pipe(&[&[env!("CARGO_BIN_EXE_veritar")], &what[..], seal].concat())
}

/// The same with tar and gpg.
fn pack(store: &Store, sealed: Sealed) -> Job<'_> {
    let job = Job::new(store).into_folder(TARGET);
    let archive = format!("{TARGET}/peer.{}", sealed.extension());
    let tar = |to| ["tar", "-cf", to, "-C", Input::Storage.file(), "."];
    match sealed {
        Sealed::No => job.pipe(&tar(&archive)).durable(archive),
        Sealed::NoAndInCache => job.pipe(&tar(&archive)),
        Sealed::Yes => {
            let output = format!("--output={archive}");
            let how = ["--cipher-algo", "AES256", "--compress-algo", "none", "--symmetric", &output];
            job.pipe(&tar("-")).pipe(&[&["gpg"], UNATTENDED, &how].concat()).durable(archive)
        }
    }
}

fn decrypt(input: Input) -> Vec<&'static str> {
    match input {
        Input::Age => vec!["age", "--decrypt", "--identity", IDENTITY_FILE, input.file()],
        Input::OpenSsl => [&["openssl"], OPENSSL_ENC, &["-d", "-in", input.file()]].concat(),
        _ => [&["gpg"], UNATTENDED, &["--decrypt", input.file()]].concat(),
    }
}
