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
    /// Maximum size of the extension headers (pax records, GNU long names) before one member. Go allows 1 MiB for each
    /// header, and tar-core 1 MiB in total.
    extension_bytes: "extension-bytes" = MIB;
    /// Maximum number of extension headers before one member. tar-core allows 16.
    extension_headers: "extension-headers" = 16;
    /// Maximum number of sparse regions in one member. tar-core allows 10,000.
    sparse_regions: "sparse-regions" = 10_000;
    /// Maximum total size of the holes in sparse members that are hashed or written as zeros. Hashing takes half a
    /// second per gigabyte. Files beyond the limit get no digest.
    hole_bytes: "hole-bytes" = 32 * GIB;
    /// Length in bytes above which a path is reported as too long to restore. Linux allows 4 KiB (PATH_MAX), including
    /// the final NUL.
    path_bytes_warn: "path-bytes-warn" = 4 * KIB - 1;
    /// Maximum length of a path in bytes.
    path_bytes: "path-bytes" = 64 * KIB;
    /// Maximum number of components in a path. node-tar allows 1,024.
    path_depth: "path-depth" = 1_024;
    /// Maximum number of compression and encryption layers around one archive.
    layers: "layers" = 4;
    /// Maximum depth to which archives inside archives are read.
    nested_archives: "nested-archives" = 4;
    /// Maximum nesting depth of the packets in one OpenPGP message. gpg and Sequoia allow more, but backups do not need
    /// it.
    openpgp_nesting: "openpgp-nesting" = 4;
    /// Maximum number of session-key packets in one OpenPGP message. Each can take a third of a second to try.
    openpgp_session_keys: "openpgp-session-keys" = 64;
    /// Maximum size of an OpenPGP packet that is held in memory, such as a session key or a signature.
    openpgp_packet_bytes: "openpgp-packet-bytes" = MIB;
    /// Maximum size of an AEAD chunk in an OpenPGP message. A chunk is held in memory until it is authenticated. RFC
    /// 9580 allows 4 MiB, but GnuPG could write larger chunks.
    openpgp_chunk_bytes: "openpgp-chunk-bytes" = 64 * MIB;
    /// Maximum compression ratio, in decompressed bytes per compressed byte. 0 means no limit.
    ratio: "ratio" = 1_000;
    /// Number of decompressed bytes by which one layer may exceed `ratio`. A zero byte counts as 1/32 of a byte, so the
    /// default allows a run of 32 GiB of zeros.
    ratio_after_bytes: "ratio-after-bytes" = GIB;
    /// Number of decompressed bytes by which all inner archives and image layers together may exceed `ratio` times the
    /// bytes read from the file. A zero byte counts as half a byte. The limit also applies to each inner compression
    /// layer, where a zero byte counts as 1/16. If `ratio-after-bytes` is larger, it applies instead.
    budget_bytes: "budget-bytes" = 2 * GIB;
    /// Maximum number of inner archives, compressed members and image layers that are opened. One more is allowed for
    /// every 4 bytes read from the file.
    inner_archives: "inner-archives" = 25_000;
    /// Maximum space that salvaging uses at one time in memory and in `TMPDIR`, in addition to `ratio` times the size
    /// of the file.
    temporary_bytes: "temporary-bytes" = GIB;
    /// Maximum number of bytes that salvaging decodes in searches and failed attempts, in addition to 64 times the size
    /// of the file. Each gzip, bzip2 or xz frame with a correct checksum raises the allowance.
    salvage_work_bytes: "salvage-work-bytes" = 256 * MIB;
    /// Number of bytes by which a file that is repaired from PAR2 files may exceed the combined size of the damaged
    /// file and the recovery data. This only happens with repeated blocks, such as zeros.
    par2_growth_bytes: "par2-growth-bytes" = GIB;
    /// Maximum decompressed size of one layer. 0 means no limit.
    output_bytes: "output-bytes" = 0;
    /// Maximum window size of an xz, lzip or zstd decoder, in bytes. `xz -9` needs 64 MiB, and the zstd program allows
    /// 128 MiB.
    decoder_memory: "decoder-memory" = 128 * MIB;
    /// Maximum number of findings that are listed for each code and severity. Further findings are only counted.
    findings_per_code: "findings-per-code" = 100;
    /// Maximum number of paths that are remembered to detect duplicate members.
    unique_paths: "unique-paths" = 16 * MIB;
    /// Maximum memory for the symbolic links that are remembered to detect members written through a link.
    symlink_bytes: "symlink-bytes" = 64 * MIB;
    /// Maximum memory for the names that are remembered to resolve hard links in a cpio archive. Each name takes 256
    /// bytes plus the length of its path.
    hard_link_bytes: "hard-link-bytes" = 256 * MIB;
    /// Maximum number of symbolic links that are followed for one path. Linux follows 40.
    symlink_steps: "symlink-steps" = 40;
    /// Maximum size of a member that must be held in memory to be checked, such as a PEM or JSON file.
    probe_bytes: "probe-bytes" = 16 * MIB;
    /// Maximum memory for encrypted Raft entries and snapshots whose key has not been read yet. Above the limit,
    /// veritar keeps only the start of large records, which is enough to test the key. After that, it drops the oldest
    /// entries.
    raft_held_bytes: "raft-held-bytes" = 32 * MIB;
    /// Maximum number of pages that are checked in a bbolt database. Each takes 100 bytes of memory, and eight times as
    /// many references between pages are allowed. With 4 KiB pages, the default covers 16 GiB. etcd advises against
    /// more than 8 GiB.
    bbolt_pages: "bbolt-pages" = 4 * MIB;
    /// Maximum number of overlapping pages of a bbolt database that are read at the same time. Newer pages can overlap
    /// free ones.
    bbolt_overlaps: "bbolt-overlaps" = 64;
    /// Maximum number of pages that are checked in an SQLite database. Each takes about 60 bytes of memory. With 4 KiB
    /// pages, the default covers 64 GiB.
    sqlite_pages: "sqlite-pages" = 16 * MIB;
    /// Maximum memory for the changed pages in an SQLite log, and for a database or log whose counterpart comes later
    /// in the archive. Inner archives share this memory. If `probe-bytes` is larger, it applies instead. SQLite
    /// normally restarts a log at 4 MiB.
    sqlite_log_bytes: "sqlite-log-bytes" = 256 * MIB;
    /// Maximum number of names and references that are remembered to detect missing members. Each takes about 50 bytes
    /// of memory. A registry has 25 for each image.
    references: "references" = 16 * MIB;
    /// Maximum total size of the image layers in a registry that are unpacked, as a container engine would do. The
    /// remaining layers are only compared with their digests.
    layer_bytes: "layer-bytes" = 10_000_000_000;
    /// Maximum count of numbered members, such as table rows, that are tracked to detect gaps. Each takes one bit of
    /// memory.
    group_numbers: "group-numbers" = 64 * MIB;
    /// Maximum number of directories in one archive that are checked as possible backups of a product. Those with the
    /// shortest paths are checked first.
    roots: "roots" = 4 * KIB;
    /// Maximum number of members whose keys, certificates and logs are kept for comparison with each other.
    evidence: "evidence" = 16 * KIB;
    /// Maximum memory for the names and checksums of files that are compared with a checksum list. Each file takes
    /// about 100 bytes.
    checksum_bytes: "checksum-bytes" = 256 * MIB;
    /// Maximum number of certificates in one member. The bundle of all public CAs has 150.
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
    /// Maximum memory for an Argon2 key derivation. rPGP allows 2 GiB.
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
