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
    /// Bytes of extension headers (pax records, GNU long names) before one member. Go allows 1 MiB for each, tar-core 1
    /// MiB for all.
    extension_bytes: "extension-bytes" = MIB;
    /// Extension headers before one member; tar-core allows 16.
    extension_headers: "extension-headers" = 16;
    /// Sparse regions of one member; tar-core allows 10,000.
    sparse_regions: "sparse-regions" = 10_000;
    /// Bytes of holes in all sparse members that are hashed or written as zeros. Hashing takes half a second per
    /// gigabyte. Files with more have no digest.
    hole_bytes: "hole-bytes" = 32 * GIB;
    /// Bytes of a path that can be restored: Linux counts a NUL at its end to the 4 KiB of PATH_MAX.
    path_bytes_warn: "path-bytes-warn" = 4 * KIB - 1;
    /// Bytes of a path.
    path_bytes: "path-bytes" = 64 * KIB;
    /// Components of a path; node-tar allows 1,024.
    path_depth: "path-depth" = 1_024;
    /// Layers of compression and encryption around one archive.
    layers: "layers" = 4;
    /// Archives inside archives that are read.
    nested_archives: "nested-archives" = 4;
    /// Nested containers in one OpenPGP message; gpg and sequoia allow more, no backup needs them.
    openpgp_nesting: "openpgp-nesting" = 4;
    /// Session-key packets of one OpenPGP message; each may take a third of a second.
    openpgp_session_keys: "openpgp-session-keys" = 64;
    /// Bytes of an OpenPGP packet that is buffered completely (session keys, signatures).
    openpgp_packet_bytes: "openpgp-packet-bytes" = MIB;
    /// Bytes of an AEAD chunk in an OpenPGP message, which must be buffered before it can be authenticated. RFC 9580
    /// allows 4 MiB; GnuPG could write more.
    openpgp_chunk_bytes: "openpgp-chunk-bytes" = 64 * MIB;
    /// Decompressed bytes per compressed byte; 0 means no limit.
    ratio: "ratio" = 1_000;
    /// Decompressed bytes of one layer in excess of `ratio`. Zeros count a thirty-second, so 32 GiB of them are allowed
    /// at once.
    ratio_after_bytes: "ratio-after-bytes" = GIB;
    /// Decompressed bytes of all inner archives and image layers together, in excess of `ratio` times the bytes read of
    /// the file. Zeros count half. It also applies to each inner layer of compression, where zeros count a sixteenth. A
    /// larger `ratio-after-bytes` applies instead.
    budget_bytes: "budget-bytes" = 2 * GIB;
    /// Inner archives, compressed members and image layers that are opened, in addition to one for every 4 bytes read
    /// of the file.
    inner_archives: "inner-archives" = 25_000;
    /// Bytes that salvaging keeps in memory and in `TMPDIR` at a time, in excess of `ratio` times the size of the file.
    temporary_bytes: "temporary-bytes" = GIB;
    /// Work that salvaging spends on searches and failed attempts, counted in decoded bytes, in addition to 64 times
    /// the size of the file. Frames of gzip, bzip2 and xz with a correct checksum earn more.
    salvage_work_bytes: "salvage-work-bytes" = 256 * MIB;
    /// Bytes by which a file that is restored from PAR2 files may exceed the damaged file and the recovery data
    /// together. Only repeated blocks, such as zeros, allow that.
    par2_growth_bytes: "par2-growth-bytes" = GIB;
    /// Decompressed bytes of one layer; 0 means no limit.
    output_bytes: "output-bytes" = 0;
    /// Bytes of the window of an xz, lzip or zstd decoder; `xz -9` needs 64 MiB, the zstd program allows 128 MiB.
    decoder_memory: "decoder-memory" = 128 * MIB;
    /// Findings listed for each code and severity; further ones are counted.
    findings_per_code: "findings-per-code" = 100;
    /// Paths remembered to detect duplicate members.
    unique_paths: "unique-paths" = 16 * MIB;
    /// Bytes of symbolic links remembered to detect members that would be written through them.
    symlink_bytes: "symlink-bytes" = 64 * MIB;
    /// Bytes of names in a cpio archive that are remembered to find the hard links among them. A name takes 256, and
    /// its path.
    hard_link_bytes: "hard-link-bytes" = 256 * MIB;
    /// Symbolic links followed for one path; Linux follows 40.
    symlink_steps: "symlink-steps" = 40;
    /// Bytes of a member that a probe must buffer completely: PEM, JSON.
    probe_bytes: "probe-bytes" = 16 * MIB;
    /// Bytes of encrypted Raft entries and snapshots that are kept until their key is known. Above it, only the start
    /// of large records is kept, which is enough to test the key; then the oldest entries are dropped.
    raft_held_bytes: "raft-held-bytes" = 32 * MIB;
    /// Pages of a bbolt database that are checked, at 100 bytes each, and eight times as many references between them:
    /// 16 GiB with pages of 4 KiB. etcd advises against more than 8 GiB.
    bbolt_pages: "bbolt-pages" = 4 * MIB;
    /// Overlapping pages of a bbolt database that are read in parallel: later pages may cover free ones.
    bbolt_overlaps: "bbolt-overlaps" = 64;
    /// Pages of an SQLite database that are checked, at about 60 bytes each: 64 GiB with pages of 4 KiB.
    sqlite_pages: "sqlite-pages" = 16 * MIB;
    /// Bytes of memory for the changed pages in an SQLite log, and for databases and logs that wait for each other in
    /// an archive. Inner archives get what is left, and a larger `probe-bytes` applies instead. SQLite normally
    /// restarts a log at 4 MiB.
    sqlite_log_bytes: "sqlite-log-bytes" = 256 * MIB;
    /// Names and references between members that are remembered to detect missing ones, at about 50 bytes each. A
    /// registry has 25 for each image.
    references: "references" = 16 * MIB;
    /// Bytes of the layers in the storage of a registry that are unpacked, as engines do. Others are only compared with
    /// their digests.
    layer_bytes: "layer-bytes" = 10_000_000_000;
    /// Numbers of numbered members (rows of tables) that are remembered to detect gaps, one bit each.
    group_numbers: "group-numbers" = 64 * MIB;
    /// Folders in one archive that are judged as possible backups of a product. Those with the shortest paths come
    /// first.
    roots: "roots" = 4 * KIB;
    /// Members whose keys, certificates and logs are kept for comparison with each other.
    evidence: "evidence" = 16 * KIB;
    /// Bytes of memory for the names and checksums of files that are compared with a list. A file takes about 100.
    checksum_bytes: "checksum-bytes" = 256 * MIB;
    /// Certificates in one member: the bundle of all public CAs has 150.
    certificates: "certificates" = 256;
    /// Bytes of memory for the members that `diff` compares and `find` finds. A member takes about 110, and its path.
    compared_bytes: "compared-bytes" = GIB;
    /// Bytes of memory for `rules init`: the path and 256 bytes for each member.
    draft_bytes: "draft-bytes" = 256 * MIB;
    /// Bytes of a rule file.
    rule_file_bytes: "rule-file-bytes" = MIB;
    /// Members that `rehearse` extracts: a registry has about ten for each image.
    extracted_members: "extracted-members" = 16 * MIB;
    /// Bytes that `rehearse` extracts; 0 means as much as there is space for.
    extracted_bytes: "extracted-bytes" = 0;
    /// Memory for an Argon2 key derivation; rPGP allows 2 GiB.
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
