//! Limits on the resources that an archive may demand. Every length, count, depth and ratio from the input is checked
//! against one of these limits before it is used.

use std::fmt;

use crate::budget::Budget;

/// Defines [`Limits`] from a list of fields, each with its name for `--limit` and its default.
///
/// The doc comment of a field is also the description that users see. Its lines are joined into one, so it can be
/// wrapped at any space.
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
    /// Maximum size of the extension headers (pax records, GNU long names) before one member. For comparison, Go's tar
    /// reader allows 1 MiB for each header, and the Rust library tar-core allows 1 MiB in total.
    extension_bytes: "extension-bytes" = MIB;
    /// Maximum number of extension headers before one member. The Rust library tar-core has the same limit.
    extension_headers: "extension-headers" = 16;
    /// Maximum number of regions with data in one sparse member. The Rust library tar-core has the same limit.
    sparse_regions: "sparse-regions" = 10_000;
    /// Maximum total size of the holes in sparse members that veritar hashes or writes as zeros. Hashing takes half a
    /// second per gigabyte. If the limit is reached while veritar only computes a digest, it omits that digest, reports
    /// a note and continues.
    hole_bytes: "hole-bytes" = 32 * GIB;
    /// Maximum length in bytes of a path that can be restored. A longer path causes the error `tar/long-path`. Linux
    /// allows 4 KiB (PATH_MAX), including the final NUL.
    path_bytes_warn: "path-bytes-warn" = 4 * KIB - 1;
    /// Maximum length in bytes of a path that veritar reads.
    path_bytes: "path-bytes" = 64 * KIB;
    /// Maximum number of components in a path. The tar library of Node.js has the same limit.
    path_depth: "path-depth" = 1_024;
    /// Maximum number of compression and encryption layers around one archive.
    layers: "layers" = 4;
    /// Maximum depth to which archives inside archives are read.
    nested_archives: "nested-archives" = 4;
    /// Maximum nesting depth of the packets in one OpenPGP message. gpg and Sequoia allow more, but backups do not need
    /// it.
    openpgp_nesting: "openpgp-nesting" = 4;
    /// Maximum number of session-key packets in one OpenPGP message. A message has one for each passphrase or
    /// recipient. Trying one can take a third of a second.
    openpgp_session_keys: "openpgp-session-keys" = 64;
    /// Maximum size of an OpenPGP packet that is held in memory, such as a session key or a signature.
    openpgp_packet_bytes: "openpgp-packet-bytes" = MIB;
    /// Maximum size of one chunk in an OpenPGP message that uses AEAD encryption. A chunk is held in memory until it is
    /// authenticated. RFC 9580 allows only 4 MiB, but GnuPG has been able to write larger chunks.
    openpgp_chunk_bytes: "openpgp-chunk-bytes" = 64 * MIB;
    /// Maximum compression ratio, in decompressed bytes per compressed byte. 0 means no limit.
    ratio: "ratio" = 1_000;
    /// Extra decompressed bytes that one layer may produce, on top of what `ratio` allows. Zeros count at 1/32 of their
    /// size, so the default allows 32 GiB of zeros.
    ratio_after_bytes: "ratio-after-bytes" = GIB;
    /// Extra decompressed bytes that all inner archives and image layers together may produce, on top of what `ratio`
    /// allows. If `ratio-after-bytes` is larger, veritar uses that value instead.
    budget_bytes: "budget-bytes" = 2 * GIB;
    /// Maximum number of inner archives, compressed members and image layers that veritar opens in a very small file. A
    /// larger file may have more.
    inner_archives: "inner-archives" = 25_000;
    /// Extra space that salvaging may use in memory and `TMPDIR` together, on top of what `ratio` allows.
    temporary_bytes: "temporary-bytes" = GIB;
    /// Extra bytes that salvaging may decode while it searches for readable data. Failed attempts count too. The
    /// allowance grows with the size of the file, and with each gzip, bzip2 or xz frame that has a correct checksum.
    salvage_work_bytes: "salvage-work-bytes" = 256 * MIB;
    /// A file that is repaired from PAR2 files is normally no larger than the damaged file and the recovery data
    /// together. This limit says how much larger it may be. Only files with repeated blocks, such as zeros, need more.
    par2_growth_bytes: "par2-growth-bytes" = GIB;
    /// Maximum decompressed size of one layer. 0 means no limit.
    output_bytes: "output-bytes" = 0;
    /// Maximum memory for the window (dictionary) of an xz, lzip or zstd decoder. Files written by `xz -9` need 64 MiB.
    /// The zstd program also has a limit of 128 MiB.
    decoder_memory: "decoder-memory" = 128 * MIB;
    /// Maximum number of findings that are listed for each code and severity. Further findings are only counted. This
    /// does not change the verdict.
    findings_per_code: "findings-per-code" = 100;
    /// Maximum number of paths that are remembered to detect duplicate members.
    unique_paths: "unique-paths" = 16 * MIB;
    /// Maximum memory for remembering symbolic links. veritar needs them to detect members that are written through a
    /// link.
    symlink_bytes: "symlink-bytes" = 64 * MIB;
    /// Maximum memory for remembering the names in a cpio archive. veritar needs them to resolve hard links. Each name
    /// takes 256 bytes plus the length of its path.
    hard_link_bytes: "hard-link-bytes" = 256 * MIB;
    /// Maximum number of symbolic links that are followed for one path. A longer chain is reported as
    /// `entry/link-loop`. Linux has the same limit.
    symlink_steps: "symlink-steps" = 40;
    /// Maximum size of a member that must be held in memory to be checked, such as a PEM or JSON file.
    probe_bytes: "probe-bytes" = 16 * MIB;
    /// Maximum memory for encrypted Raft data that comes before its key in the archive. If this memory is full, veritar
    /// keeps only the start of large records, which is enough to test the key. If it is still full, veritar drops the
    /// oldest log entries.
    raft_held_bytes: "raft-held-bytes" = 32 * MIB;
    /// Maximum number of pages that are checked in a bbolt database, such as an etcd snapshot. Each page takes 100
    /// bytes of memory. With 4 KiB pages, the default covers 16 GiB, twice the largest size that etcd recommends. The
    /// number of references between pages is limited to eight times this value.
    bbolt_pages: "bbolt-pages" = 4 * MIB;
    /// Maximum number of pages of a bbolt database that may overlap at one position. Overlaps occur when new pages
    /// reuse the space of free ones.
    bbolt_overlaps: "bbolt-overlaps" = 64;
    /// Maximum number of pages that are checked in an SQLite database. Each page takes about 60 bytes of memory. With 4
    /// KiB pages, the default covers 64 GiB.
    sqlite_pages: "sqlite-pages" = 16 * MIB;
    /// Maximum memory for applying SQLite logs to their databases. veritar keeps the changed pages of each log in
    /// memory. In an archive, it also keeps whichever of the two files comes first, until it reaches the other. A log
    /// is normally no larger than 4 MiB. If `probe-bytes` is larger than this limit, veritar uses that value instead.
    sqlite_log_bytes: "sqlite-log-bytes" = 256 * MIB;
    /// Maximum number of names and references that are remembered to detect missing members. Each takes about 50 bytes
    /// of memory. A registry needs about 25 of them for each image.
    references: "references" = 16 * MIB;
    /// Maximum total size of the image layers that veritar unpacks in the backup of a registry. The remaining layers
    /// are only compared with their digests. This causes a note, and does not change the verdict.
    layer_bytes: "layer-bytes" = 10_000_000_000;
    /// Maximum number of numbered members, such as table rows, that are tracked to detect gaps. Each takes one bit of
    /// memory.
    group_numbers: "group-numbers" = 64 * MIB;
    /// Maximum number of directories in one archive that are checked as possible backups of a product. Those with the
    /// shortest paths are checked first.
    roots: "roots" = 4 * KIB;
    /// Maximum number of keys, certificates and log files that veritar remembers in order to compare them with each
    /// other.
    evidence: "evidence" = 16 * KIB;
    /// Maximum memory for the names and checksums of files that are compared with a checksum list. Each file takes
    /// about 100 bytes.
    checksum_bytes: "checksum-bytes" = 256 * MIB;
    /// Maximum number of certificates in one member. For comparison, the bundle of all public CAs has 150.
    certificates: "certificates" = 256;
    /// Maximum memory for the members that `diff` compares or `find` matches. Each takes about 110 bytes plus the
    /// length of its path.
    compared_bytes: "compared-bytes" = GIB;
    /// Maximum memory for `rules init`. Each member takes 256 bytes plus the length of its path.
    draft_bytes: "draft-bytes" = 256 * MIB;
    /// Maximum size of a rule file.
    rule_file_bytes: "rule-file-bytes" = MIB;
    /// Maximum number of members that `rehearse` extracts. A registry has about ten for each image.
    extracted_members: "extracted-members" = 16 * MIB;
    /// Maximum number of bytes that `rehearse` extracts. 0 means that only the free space limits it.
    extracted_bytes: "extracted-bytes" = 0;
    /// Maximum memory for deriving a key from a passphrase with Argon2. The OpenPGP library rPGP has the same limit.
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
