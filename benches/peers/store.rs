//! Generates the archives for the measurements and keeps them in the target folder.

use std::error::Error;
use std::fs::File;
use std::io::{BufWriter, Write};
use std::path::{Path, PathBuf};
use std::process::Command;

use sha2::{Digest as _, Sha256};
use veritar_testkit::products::large_registry::{self, LargeRegistry};

use crate::dumps::Dump;
use crate::trees::Tree;
use crate::wrap::{self, Gpg, Wrapper};
use crate::{archive, framing, shapes, storage, ucp};

/// gpg derives keys from as many octets as it can hash in 0.1 seconds, up to this maximum, which fast processors reach.
/// The benchmark always uses the maximum, so that results are comparable between machines.
const MAX_OCTETS: u32 = 65_011_712;

/// A tar that is only needed until it is compressed.
const UNWRAPPED: &str = "unwrapped.tar";

/// The sizes of the archives.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Scale {
    folder: &'static str,
    large: u64,
    many: u64,
    database_bytes: usize,
    dump_rows: u64,
    tags: usize,
    nights: u32,
    usr: &'static [&'static str],
    /// See [`Gpg`].
    octets: u32,
    /// SHA-256 of `large.tar` and `many.tar`. If they change, all archives are generated again.
    digests: [&'static str; 2],
}

pub(crate) const FULL: Scale = Scale {
    folder: "peers",
    large: 4_000,
    many: 200_000,
    database_bytes: 6 << 20,
    dump_rows: 3_000_000,
    tags: 20_000,
    nights: 365,
    usr: &["share", "include"],
    octets: MAX_OCTETS,
    digests: [
        "ffc6654e2212fc5e206b04cf34c084954c039450d32b841accada5f83e2e070c",
        "7290a0dcbc9ccc74b0c7d1e32d18aa1bea4940ccbbbf8df82206befc27d1fe34",
    ],
};

pub(crate) const TINY: Scale = Scale {
    folder: "peers-tiny",
    large: 12,
    many: 300,
    database_bytes: 100 << 10,
    dump_rows: 1_000,
    tags: 30,
    nights: 3,
    usr: &["include/stdio.h"],
    octets: 1 << 20,
    digests: [
        "b0c27bb6c0dc60f68ce5cf078a12537b7574d938e1ec0fec63f2ec6fbd2f31b7",
        "ae832b259218c507aae2af04a64c6930b119e393742db05c6cc39dd61ef78fb8",
    ],
};

/// An archive or folder to measure with.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Input {
    /// A plain tar with large members, 1 GiB in total. The inputs from `Gzip` to `OpenSsl` have the same members.
    Large,
    /// A plain tar with members of about 1 KB.
    Many,
    Gzip,
    Zstd,
    Xz,
    /// The default output of gpg: AES-256, compressed with deflate, in partial lengths.
    Gpg,
    /// Encrypted without compression, as one packet of known length.
    OneLength,
    /// The same in partial lengths, as gpg writes them if it reads from a pipe.
    PartialLengths,
    /// The same in partial lengths of 1 and 16,384 octets, as Go's `x/crypto/openpgp` wrote them until 2020.
    GoLengths,
    /// Encrypted by age for an X25519 identity.
    Age,
    /// The members of `large.tar` in a zip file, deflated by bsdtar.
    Zip,
    /// The same with a password.
    ZipPassword,
    /// `large.tar.gz`, encrypted by `openssl enc`.
    OpenSsl,
    /// A UCP backup, encrypted by gpg with its default options.
    Ucp,
    /// The metadata of DTR, compressed by gzip.
    Dtr,
    /// Registry storage with tiny blobs, packed by tar and compressed by gzip.
    Registry,
    /// The directories `/usr/share` and `/usr/include` of this machine.
    Usr,
    /// A folder with registry storage; the blobs are the members of `large.tar`.
    Storage,
    /// A folder with the members of `system.tar`.
    SystemTree,
    /// A plain tar with many files.
    Files(Tree),
    /// An SQL dump that is neither compressed nor in an archive.
    Sql(Dump),
}

impl Input {
    pub(crate) fn file(self) -> &'static str {
        match self {
            Self::Large => "large.tar",
            Self::Many => "many.tar",
            Self::Gzip => "large.tar.gz",
            Self::Zstd => "large.tar.zst",
            Self::Xz => "large.tar.xz",
            Self::Gpg => "large.tar.gpg",
            Self::OneLength => "large-one.tar.gpg",
            Self::PartialLengths => "large-partial.tar.gpg",
            Self::GoLengths => "large-go.tar.gpg",
            Self::Age => "large.tar.age",
            Self::Zip => "large.zip",
            Self::ZipPassword => "large-password.zip",
            Self::OpenSsl => "large.tar.gz.enc",
            Self::Ucp => "ucp.tar.gpg",
            Self::Dtr => "dtr.tar.gz",
            Self::Registry => "images.tar.gz",
            Self::Usr => "usr.tar",
            Self::Storage => "storage",
            Self::SystemTree => "system",
            Self::Files(Tree::Json) => "json.tar",
            Self::Files(Tree::Notes) => "notes.tar",
            Self::Files(Tree::System) => "system.tar",
            Self::Sql(Dump::Copy) => "copy.sql",
            Self::Sql(Dump::Inserts) => "inserts.sql",
            Self::Sql(Dump::Mysql) => "mysql.sql",
        }
    }

    /// The compression or encryption; `None` for other inputs.
    fn wrapper(self, octets: u32) -> Option<Wrapper> {
        let gpg = |deflated, piped| Some(Wrapper::Gpg(Gpg { deflated, piped, octets }));
        match self {
            Self::Large
            | Self::Many
            | Self::GoLengths
            | Self::Usr
            | Self::Storage
            | Self::SystemTree
            | Self::Files(_)
            | Self::Sql(_) => None,
            Self::Gzip | Self::Dtr | Self::Registry => Some(Wrapper::Gzip),
            Self::Zstd => Some(Wrapper::Zstd),
            Self::Xz => Some(Wrapper::Xz),
            Self::Age => Some(Wrapper::Age),
            Self::Zip => Some(Wrapper::Zip),
            Self::ZipPassword => Some(Wrapper::ZipPassword),
            Self::OpenSsl => Some(Wrapper::OpenSsl),
            Self::Gpg | Self::Ucp => gpg(true, false),
            Self::OneLength => gpg(false, false),
            Self::PartialLengths => gpg(false, true),
        }
    }

    /// Whether the archive has the members of `large.tar`.
    pub(crate) fn is_large(self) -> bool {
        self.file().starts_with("large")
    }

    pub(crate) fn is_encrypted(self) -> bool {
        matches!(self.program(), Some("gpg" | "age" | "openssl"))
    }

    /// The program required to generate or to pack the input.
    pub(crate) fn program(self) -> Option<&'static str> {
        match self {
            Self::GoLengths => Self::OneLength.program(),
            Self::SystemTree => Self::Zstd.program(),
            _ => self.wrapper(0)?.program(),
        }
    }
}

/// The folder with the inputs.
#[derive(Debug)]
pub(crate) struct Store {
    pub(crate) folder: PathBuf,
    scale: Scale,
}

impl Store {
    /// Opens the folder, and empties it if the generator has changed.
    pub(crate) fn open(scale: Scale) -> Result<Self, Box<dyn Error>> {
        let target = Path::new(env!("CARGO_TARGET_TMPDIR")).parent().ok_or("no target folder")?;
        let store = Self { folder: target.join(scale.folder), scale };
        let mark = store.folder.join("made-by");
        let version = scale.digests.join("\n");
        if !std::fs::read_to_string(&mark).is_ok_and(|made_by| made_by == version) {
            store.remove()?;
        }
        wrap::prepare(&store.folder)?;
        std::fs::write(mark, version)?;
        Ok(store)
    }

    pub(crate) fn remove(&self) -> Result<(), Box<dyn Error>> {
        if self.folder.exists() {
            std::fs::remove_dir_all(&self.folder)?;
        }
        Ok(())
    }

    /// Returns the number of backups in a long series.
    pub(crate) fn nights(&self) -> u32 {
        self.scale.nights
    }

    fn file_count(&self, tree: Tree) -> u64 {
        match tree {
            Tree::Json => self.scale.many,
            Tree::Notes => self.scale.many / 2,
            Tree::System => self.scale.many * 31 / 100,
        }
    }

    /// Lets tar pack the storage of a registry, so that the archive has a member for each directory.
    fn pack_registry(&self) -> Result<(), Box<dyn Error>> {
        let (archive, tree) = (self.folder.join(UNWRAPPED), tempfile::tempdir_in(&self.folder)?);
        large_registry::write(LargeRegistry::new(self.scale.tags / 2).storage(), File::create(&archive)?)?;
        tar::Archive::new(File::open(&archive)?).unpack(&tree)?;

        let mut tar = Command::new("tar");
        let packed = tar.arg("-cf").arg(&archive).args(["--sort=name", "docker"]).current_dir(&tree).status()?;
        if packed.success() { Ok(()) } else { Err("tar failed to pack the registry".into()) }
    }

    /// Generates an input and those that it is derived from, unless they exist.
    pub(crate) fn make(&self, input: Input) -> Result<(), Box<dyn Error>> {
        if self.folder.join(input.file()).exists() {
            return Ok(());
        }
        match input {
            Input::Large | Input::Many | Input::Storage | Input::Usr | Input::Files(_) | Input::Sql(_) => {}
            Input::Dtr => {
                let registry = LargeRegistry::new(self.scale.tags);
                large_registry::write(registry.metadata(), File::create(self.folder.join(UNWRAPPED))?)?;
            }
            Input::Registry => self.pack_registry()?,
            Input::SystemTree => self.make(Input::Files(Tree::System))?,
            Input::OpenSsl => self.make(Input::Gzip)?,
            Input::GoLengths => self.make(Input::OneLength)?,
            Input::Ucp => {
                let backup = ucp::backup(&self.folder, self.scale.database_bytes)?;
                std::fs::write(self.folder.join(ucp::PLAIN), backup)?;
            }
            _ => self.make(Input::Large)?,
        }
        eprintln!("making {}", input.file());
        let part = format!("{}.part", input.file());
        let to = self.folder.join(&part);
        match (input, input.wrapper(self.scale.octets)) {
            (Input::Ucp, Some(wrapper)) => wrapper.wrap(&self.folder, ucp::PLAIN, &part)?,
            (Input::Dtr | Input::Registry, Some(wrapper)) => wrapper.wrap(&self.folder, UNWRAPPED, &part)?,
            (Input::Usr, _) => {
                let packed =
                    Command::new("tar").arg("-cf").arg(&to).args(["-C", "/usr"]).args(self.scale.usr).status()?;
                if !packed.success() {
                    return Err("tar failed to pack the directories in /usr".into());
                }
            }
            (Input::OpenSsl, Some(wrapper)) => wrapper.wrap(&self.folder, Input::Gzip.file(), &part)?,
            (_, Some(wrapper)) => wrapper.wrap(&self.folder, Input::Large.file(), &part)?,
            (Input::GoLengths, _) => framing::reframe(&self.folder.join(Input::OneLength.file()), &to)?,
            (Input::SystemTree, _) => {
                tar::Archive::new(File::open(self.folder.join(Input::Files(Tree::System).file()))?).unpack(&to)?;
            }
            (Input::Storage, _) => storage::write(&to, shapes::large(self.scale.large))?,
            (Input::Files(tree), _) => {
                tree.write(BufWriter::new(File::create(&to)?), self.file_count(tree))?.flush()?
            }
            (Input::Sql(dump), _) => {
                let mut file = BufWriter::new(File::create(&to)?);
                dump.write(&mut file, self.scale.dump_rows)?;
                file.flush()?;
            }
            (Input::Many, _) => plain(&to, shapes::small(self.scale.many), self.scale.digests[1])?,
            _ => plain(&to, shapes::large(self.scale.large), self.scale.digests[0])?,
        }
        std::fs::rename(to, self.folder.join(input.file()))?;
        Ok(())
    }
}

/// A writer that also hashes the data.
#[derive(Debug)]
struct Hashing<W> {
    to: W,
    digest: Sha256,
}

impl<W: Write> Write for Hashing<W> {
    fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
        let written = self.to.write(bytes)?;
        self.digest.update(&bytes[..written]);
        Ok(written)
    }

    fn flush(&mut self) -> std::io::Result<()> {
        self.to.flush()
    }
}

fn plain(to: &Path, sizes: impl Iterator<Item = usize>, expected: &str) -> Result<(), Box<dyn Error>> {
    let hashing = Hashing { to: File::create(to)?, digest: Sha256::new() };
    let buffered = archive::write(BufWriter::with_capacity(1 << 20, hashing), sizes, shapes::path)?;
    let hashing = buffered.into_inner()?;
    let made: String = hashing.digest.finalize().iter().map(|byte| format!("{byte:02x}")).collect();
    if made != expected {
        return Err(format!(
            "the generated archive has the SHA-256 {made}, expected {expected}: the results would not be comparable with older \
             ones. After an intended change, update the value in benches/peers/store.rs"
        )
        .into());
    }
    Ok(())
}
