//! Limits on the resources that an archive may demand. Every length, count, depth and ratio from the input is checked
//! against one of these limits before it is used.

use std::fmt;

use crate::budget::Budget;

/// Defines [`Limits`] from a list of fields, each with its name for `--limit` and its default.
///
/// The doc comment of a field is also the description that users see. Its lines are joined into one, so it can be
/// wrapped at any space. The reason for a default goes into an ordinary comment below it.
macro_rules! limits {
    ($($(#[doc = $doc:literal])+ $field:ident : $name:literal = $value:expr;)+) => {
        /// The limits of one run. Sizes are in bytes.
        #[derive(Clone, PartialEq, Eq)]
        #[non_exhaustive]
        pub struct Limits {
            $($(#[doc = $doc])+ pub $field: u64,)+
            budget: Budget,
        }

        impl fmt::Debug for Limits {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.debug_struct("Limits")$(.field(stringify!($field), &self.$field))+.finish()
            }
        }

        impl Default for Limits {
            fn default() -> Self {
                Self { $($field: $value,)+ budget: Budget::default() }
            }
        }

        impl Limits {
            /// The name, default and description of every limit.
            pub const ALL: &'static [(&'static str, u64, &'static str)] =
                &[$(($name, $value, concat!($($doc),+)),)+];

            /// Applies `change` to the limits. Other crates need this because they cannot write a struct literal of
            /// this type.
            #[doc(hidden)]
            #[must_use]
            pub fn adjusted(mut self, change: impl FnOnce(&mut Self)) -> Self {
                change(&mut self);
                self
            }

            /// Returns the budget that is charged for all work done under these limits.
            #[doc(hidden)]
            #[must_use]
            pub fn budget(&self) -> &Budget {
                &self.budget
            }

            /// Returns a copy of the limits that charges work to `budget`.
            #[doc(hidden)]
            #[must_use]
            pub fn with_budget(&self, budget: Budget) -> Self {
                Self { budget, ..self.clone() }
            }

            /// Returns the name and value of every limit.
            #[doc(hidden)]
            pub fn values(&self) -> impl Iterator<Item = (&'static str, u64)> {
                [$(($name, self.$field),)+].into_iter()
            }

            /// Returns the name, value and default of every limit that differs from its default.
            pub fn changed(&self) -> impl Iterator<Item = (&'static str, u64, u64)> {
                let defaults = Self::default();
                let limits = [$(($name, self.$field, defaults.$field),)+];
                limits.into_iter().filter(|(_, value, default)| value != default)
            }

            /// Sets the limit called `name`.
            ///
            /// # Errors
            /// No limit has this name.
            pub fn set(&mut self, name: &str, value: u64) -> Result<(), UnknownLimit> {
                match name {
                    $($name => self.$field = value,)+
                    _ => return Err(UnknownLimit(name.to_owned())),
                }
                Ok(())
            }
        }
    };
}

const KIB: u64 = 1 << 10;
const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;

limits! {
    /// Maximum total size of the extension headers of one member, such as pax records and GNU long names. A pax header
    /// of an incremental archive lists a whole directory, and may be 32 times as large.
    // Go's tar reader allows 1 MiB for each header, and tar-core allows 1 MiB in total.
    extension_bytes: "extension-bytes" = MIB;
    /// Maximum number of extension headers of one member.
    // tar-core has the same limit.
    extension_headers: "extension-headers" = 16;
    /// Maximum number of data regions in one sparse member. Each region takes 16 bytes of memory.
    sparse_regions: "sparse-regions" = 2 * MIB;
    /// Maximum total size of the holes that veritar fills with zeros to hash or write sparse members. If it only
    /// computes a digest, it omits that digest and continues. `veritar diff` needs the digest, so its default is 1 TiB.
    // Hashing the zeros takes half a second per gigabyte.
    hole_bytes: "hole-bytes" = 32 * GIB;
    /// Maximum length in bytes of a path that can be restored. A longer path causes the error `tar/long-path`.
    // This is PATH_MAX of Linux, without the NUL character that ends a path.
    path_bytes_warn: "path-bytes-warn" = 4 * KIB - 1;
    /// Maximum length in bytes of a path that veritar reads.
    path_bytes: "path-bytes" = 64 * KIB;
    /// Maximum number of components in a path.
    // node-tar has the same limit.
    path_depth: "path-depth" = 1_024;
    /// Maximum number of compression and encryption layers around one archive. For example, a `.tar.gz.gpg` file has
    /// two.
    layers: "layers" = 4;
    /// Maximum depth to which veritar reads archives inside other archives. A tar inside a backup is at depth 1.
    nested_archives: "nested-archives" = 4;
    /// Maximum nesting depth of the packets in one OpenPGP message.
    // gpg and Sequoia allow more, but a backup only has data in a compressed packet in an encrypted one.
    openpgp_nesting: "openpgp-nesting" = 4;
    /// Maximum number of session-key packets in one OpenPGP message, which has one for each passphrase or recipient.
    // An attempt to decrypt one packet can take a third of a second.
    openpgp_session_keys: "openpgp-session-keys" = 64;
    /// Maximum size of an OpenPGP packet that is held in memory, such as a session key or a signature.
    openpgp_packet_bytes: "openpgp-packet-bytes" = MIB;
    /// Maximum size of one chunk in an OpenPGP message with authenticated encryption (AEAD). veritar holds each chunk
    /// in memory until it has checked it.
    // RFC 9580 allows only 4 MiB, but GnuPG has been able to write larger chunks.
    openpgp_chunk_bytes: "openpgp-chunk-bytes" = 64 * MIB;
    /// Maximum compression ratio. 0 means no limit.
    ratio: "ratio" = 1_000;
    /// Number of bytes that one compression layer may produce in addition to what `ratio` allows. For this limit, 32
    /// zeros count as one byte.
    // Zeros may also use whatever the earlier data has left of `ratio`.
    ratio_after_bytes: "ratio-after-bytes" = GIB;
    /// Maximum decompressed size of all inner archives and image layers in a file, in addition to `ratio` times the
    /// bytes read from the file. It is never lower than `ratio-after-bytes`.
    budget_bytes: "budget-bytes" = 2 * GIB;
    /// Maximum number of inner archives, compressed members and image layers in a file, in addition to one for every 4
    /// bytes read from the file.
    inner_archives: "inner-archives" = 25_000;
    /// Maximum size of the data in memory and in `TMPDIR` while veritar salvages a file, in addition to `ratio` times
    /// the size of the file.
    temporary_bytes: "temporary-bytes" = GIB;
    /// Number of bytes that veritar may decode while it searches a damaged file for readable data, in addition to 64
    /// times the size of the file.
    // Failed attempts count too. The allowance grows with each piece of gzip, bzip2 or xz data that has a correct
    // checksum.
    salvage_work_bytes: "salvage-work-bytes" = 256 * MIB;
    /// Number of bytes by which a file that is repaired from PAR2 files may be larger than the damaged file and the
    /// recovery data together.
    // A repaired file can only be larger if it contains repeated blocks, such as blocks of zeros.
    par2_growth_bytes: "par2-growth-bytes" = GIB;
    /// Maximum decompressed size of one layer. 0 means no limit.
    output_bytes: "output-bytes" = 0;
    /// Maximum memory for the window, or dictionary, of an xz, lzip or zstd decoder. Files written by `xz -9` need 64
    /// MiB.
    // The zstd program has the same default limit.
    decoder_memory: "decoder-memory" = 128 * MIB;
    /// Maximum number of findings with the same code and severity that a report lists. Further findings are counted in
    /// `unlisted_findings` of the JSON report, and the verdict does not change.
    findings_per_code: "findings-per-code" = 100;
    /// Maximum number of paths that veritar remembers. It needs them to detect two members with the same path.
    unique_paths: "unique-paths" = 16 * MIB;
    /// Maximum memory for remembering symbolic links. veritar needs them to detect members whose path leads through a
    /// link.
    symlink_bytes: "symlink-bytes" = 512 * MIB;
    /// Maximum memory for the names that resolve the hard links of a cpio archive. Each name takes 256 bytes plus the
    /// length of its path.
    hard_link_bytes: "hard-link-bytes" = 256 * MIB;
    /// Maximum number of symbolic links that are followed for one path. A longer chain is reported as
    /// `entry/link-loop`.
    // Linux has the same limit.
    symlink_steps: "symlink-steps" = 40;
    /// Maximum size of a member that veritar loads into memory in order to check it, such as a PEM file.
    probe_bytes: "probe-bytes" = 16 * MIB;
    /// Maximum memory for an encrypted Raft log that comes before its key in the archive. Beyond it, veritar keeps only
    /// the start of each large log entry, and then drops the oldest entries.
    // The start of an entry is enough to test whether the key is the right one.
    raft_held_bytes: "raft-held-bytes" = 32 * MIB;
    /// Maximum number of pages that are checked in a bbolt database, such as an etcd snapshot. Each page takes 100
    /// bytes of memory. With 4 KiB pages, the default is enough for 16 GiB.
    // That is twice the largest size that etcd recommends. The links between pages are limited to eight times this
    // number.
    bbolt_pages: "bbolt-pages" = 4 * MIB;
    /// Maximum number of pages that may overlap at one place in a bbolt database.
    // Some overlap is normal. If bbolt writes a new page into the second half of a large page that it has freed, the
    // header of the large page still gives the old length.
    bbolt_overlaps: "bbolt-overlaps" = 64;
    /// Maximum number of pages that are checked in an SQLite database. Each page takes about 60 bytes of memory. With 4
    /// KiB pages, the default is enough for 64 GiB.
    sqlite_pages: "sqlite-pages" = 16 * MIB;
    /// Maximum memory for applying the SQLite logs in a file to their databases. It is never lower than `probe-bytes`.
    // This holds the changed pages of each log, which is normally no larger than 4 MiB. Whichever of a database and its
    // log comes first also stays in memory until the other has been read.
    sqlite_log_bytes: "sqlite-log-bytes" = 256 * MIB;
    /// Maximum number of names and references that veritar remembers to find missing members, such as the layers of an
    /// image. Each takes about 50 bytes of memory, and an image needs about 25.
    references: "references" = 16 * MIB;
    /// Maximum total size of the image layers that veritar unpacks in the backup of a registry. It only checks the
    /// digests of the remaining layers, and reports the note `image/not-unpacked`.
    layer_bytes: "layer-bytes" = 10_000_000_000;
    /// Maximum number of numbered members, such as the rows of a table, that veritar checks for gaps. Each takes one
    /// bit of memory.
    group_numbers: "group-numbers" = 64 * MIB;
    /// Maximum number of directories in one archive that are checked as the backup of a product, such as
    /// `var/lib/docker/swarm`.
    // Beyond it, veritar prefers those with the directory name that the product uses, and then those nearest to the top
    // of the archive.
    roots: "roots" = 4 * KIB;
    /// Maximum number of keys, certificates and log files that veritar remembers in order to compare them with each
    /// other.
    evidence: "evidence" = 16 * KIB;
    /// Maximum memory for the names and checksums of files that are compared with a checksum list. The default is
    /// enough for about ten million files, or for seven million with a `[[checksums]]` rule.
    // Beyond 16 MiB, they move to a temporary file, and count for an eighth of their size.
    checksum_bytes: "checksum-bytes" = 256 * MIB;
    /// Maximum number of certificates in one member.
    // The bundle of all public CAs has 150.
    certificates: "certificates" = 256;
    /// Maximum memory for the members that `veritar diff` compares or `veritar find` has found. Each takes about 110
    /// bytes plus the length of its path.
    compared_bytes: "compared-bytes" = GIB;
    /// Maximum memory for the members that `veritar rules init` remembers while it drafts rules. Each member takes 256
    /// bytes plus the length of its path.
    draft_bytes: "draft-bytes" = 256 * MIB;
    /// Maximum size of a rule file.
    rule_file_bytes: "rule-file-bytes" = MIB;
    /// Maximum number of members that `veritar extract` or `veritar rehearse` extracts. The backup of a registry has
    /// about ten members for each image.
    extracted_members: "extracted-members" = 16 * MIB;
    /// Maximum number of bytes that `veritar extract` or `veritar rehearse` extracts. With 0, the only limit is the
    /// free disk space.
    extracted_bytes: "extracted-bytes" = 0;
    /// Maximum memory for what an extraction must remember until its end. Each file takes 32 bytes. Each directory and
    /// symbolic link takes about 256 bytes plus twice the length of its path.
    deferred_bytes: "deferred-bytes" = 2 * GIB;
    /// Maximum memory for deriving a key from a passphrase with Argon2 or scrypt.
    // rPGP has the same limit.
    argon2_bytes: "argon2-bytes" = 2 * GIB;
}

/// No limit has this name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnknownLimit(pub String);

impl fmt::Display for UnknownLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "there is no limit called {:?}; the limits are", self.0)?;
        for (index, (name, ..)) in Limits::ALL.iter().enumerate() {
            write!(f, "{} {name}", if index == 0 { "" } else { "," })?;
        }
        Ok(())
    }
}

impl std::error::Error for UnknownLimit {}
