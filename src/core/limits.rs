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
    /// Maximum total size of the extension headers of one member. These headers hold what does not fit in a normal tar
    /// header, such as pax records and GNU long names. For comparison, Go's tar reader allows 1 MiB for each header,
    /// and the Rust library tar-core allows 1 MiB in total. A pax header of an incremental archive lists a whole
    /// directory, and may be 32 times as large.
    extension_bytes: "extension-bytes" = MIB;
    /// Maximum number of extension headers of one member. The Rust library tar-core has the same limit.
    extension_headers: "extension-headers" = 16;
    /// Maximum number of data regions in one sparse member. A sparse member consists of data regions with holes between
    /// them. Each region takes 16 bytes of memory.
    sparse_regions: "sparse-regions" = 2 * MIB;
    /// Maximum total size of the holes that veritar expands in sparse members. To hash or write a sparse member,
    /// veritar must fill its holes with zeros. Hashing them takes half a second per gigabyte. If veritar reaches this
    /// limit while it only computes a digest, it omits that digest, reports a note, and continues the check.
    /// `veritar diff` cannot do without the digest, so its default is 1 TiB.
    hole_bytes: "hole-bytes" = 32 * GIB;
    /// Maximum length in bytes of a path that can be restored. A longer path causes the error `tar/long-path`. The
    /// default is the longest path that Linux allows. That is 4 KiB (PATH_MAX), minus one byte for the NUL character
    /// that ends a path.
    path_bytes_warn: "path-bytes-warn" = 4 * KIB - 1;
    /// Maximum length in bytes of a path that veritar reads.
    path_bytes: "path-bytes" = 64 * KIB;
    /// Maximum number of components in a path. For example, `a/b/c` has three. The tar library of Node.js has the same
    /// limit.
    path_depth: "path-depth" = 1_024;
    /// Maximum number of compression and encryption layers around one archive. For example, a `.tar.gz.gpg` file has
    /// two.
    layers: "layers" = 4;
    /// Maximum depth to which veritar reads archives inside other archives. For example, a tar inside a backup is at
    /// depth 1, and a tar inside that tar is at depth 2.
    nested_archives: "nested-archives" = 4;
    /// Maximum nesting depth of the packets in one OpenPGP message. For example, an encrypted packet may contain a
    /// compressed packet, which contains the data. gpg and the OpenPGP library Sequoia allow deeper nesting, but
    /// backups do not need it.
    openpgp_nesting: "openpgp-nesting" = 4;
    /// Maximum number of session-key packets in one OpenPGP message. A message has one such packet for each passphrase
    /// or recipient. An attempt to decrypt one packet can take a third of a second.
    openpgp_session_keys: "openpgp-session-keys" = 64;
    /// Maximum size of an OpenPGP packet that is held in memory, such as a session key or a signature.
    openpgp_packet_bytes: "openpgp-packet-bytes" = MIB;
    /// Maximum size of one chunk in an OpenPGP message with authenticated encryption (AEAD). veritar holds each chunk
    /// in memory until it has checked the integrity of that chunk. RFC 9580 allows only 4 MiB, but GnuPG has been able
    /// to write larger chunks.
    openpgp_chunk_bytes: "openpgp-chunk-bytes" = 64 * MIB;
    /// Maximum compression ratio. By default, each compressed byte may expand to 1,000 bytes. 0 means no limit.
    ratio: "ratio" = 1_000;
    /// Number of extra bytes that one compression layer may produce, in addition to what `ratio` allows. For example,
    /// with the defaults, a layer of 1 MiB may expand to 1,000 MiB plus 1 GiB. For this limit, 32 zeros count as one
    /// byte. The default therefore allows 32 GiB of zeros. Zeros may also use whatever the earlier data has left of
    /// `ratio`.
    ratio_after_bytes: "ratio-after-bytes" = GIB;
    /// Limits the total decompressed size of the inner archives and image layers in a file. Every file is allowed this
    /// amount, and a larger file is allowed more. With the defaults, the allowance is 2 GiB, plus 1,000 MiB for each
    /// MiB that veritar has read from the file. For example, a file of 10 MiB is allowed about 12 GiB. The factor of
    /// 1,000 is the value of `ratio`. If you set `ratio-after-bytes` higher than `budget-bytes`, veritar raises
    /// `budget-bytes` to the same value.
    budget_bytes: "budget-bytes" = 2 * GIB;
    /// Limits the number of inner archives in a file. veritar may open this many, plus one for every 4 bytes that it
    /// reads from the file. Compressed members and image layers also count as inner archives here.
    inner_archives: "inner-archives" = 25_000;
    /// Limits the temporary data that veritar stores while it salvages a file. veritar may store this amount, plus the
    /// size of the file multiplied by `ratio`. The data in memory and the files in `TMPDIR` count together.
    temporary_bytes: "temporary-bytes" = GIB;
    /// Number of bytes that veritar may decode while it searches a damaged file for readable data. Failed attempts
    /// count too. Each byte of the file allows 64 more bytes. The allowance also grows whenever veritar finds a piece
    /// of gzip, bzip2 or xz data with a correct checksum.
    salvage_work_bytes: "salvage-work-bytes" = 256 * MIB;
    /// Limits the size of a file that is repaired from PAR2 files. Normally, the repaired file is no larger than the
    /// damaged file and the recovery data together. This limit says how many bytes larger it may be. A repaired file
    /// can only be larger if it contains repeated blocks, such as blocks of zeros.
    par2_growth_bytes: "par2-growth-bytes" = GIB;
    /// Maximum decompressed size of one layer. 0 means no limit.
    output_bytes: "output-bytes" = 0;
    /// Maximum memory for the window of an xz, lzip or zstd decoder. The window, also called the dictionary, is the
    /// recent data that the decoder must keep. Files written by `xz -9` need 64 MiB. The zstd program has the same
    /// default limit as veritar.
    decoder_memory: "decoder-memory" = 128 * MIB;
    /// Maximum number of findings with the same code and severity that a report lists. Further findings are counted,
    /// but not listed. Reaching this limit does not change the verdict.
    findings_per_code: "findings-per-code" = 100;
    /// Maximum number of paths that veritar remembers. It needs them to detect two members with the same path.
    unique_paths: "unique-paths" = 16 * MIB;
    /// Maximum memory for remembering symbolic links. veritar needs them to detect members whose path leads through a
    /// link. For example, if `data` is a link to `/etc`, the member `data/passwd` would be extracted to `/etc/passwd`.
    symlink_bytes: "symlink-bytes" = 512 * MIB;
    /// Maximum memory for remembering the names in a cpio archive. veritar needs the names to resolve hard links. Each
    /// name takes 256 bytes plus the length of its path.
    hard_link_bytes: "hard-link-bytes" = 256 * MIB;
    /// Maximum number of symbolic links that are followed for one path. A longer chain is reported as
    /// `entry/link-loop`. Linux has the same limit.
    symlink_steps: "symlink-steps" = 40;
    /// Maximum size of a member that veritar loads into memory in order to check it. veritar loads only members in
    /// certain formats, such as PEM and JSON.
    probe_bytes: "probe-bytes" = 16 * MIB;
    /// Maximum memory for the encrypted Raft log of a Swarm. In the archive, the log may come before the key that
    /// decrypts it. veritar therefore keeps the log in memory until it has read the key. If the log exceeds this limit,
    /// veritar keeps only the start of each large log entry. The start is enough to test whether the key is the right
    /// one. If the log is still too large, veritar drops the oldest log entries.
    raft_held_bytes: "raft-held-bytes" = 32 * MIB;
    /// Maximum number of pages that are checked in a bbolt database, such as an etcd snapshot. Each page takes 100
    /// bytes of memory. With 4 KiB pages, the default is enough for a database of 16 GiB. That is twice the largest
    /// size that etcd recommends. Pages also contain links to other pages. The total number of these links is limited
    /// to eight times `bbolt-pages`.
    bbolt_pages: "bbolt-pages" = 4 * MIB;
    /// Maximum number of pages that may overlap at one place in a bbolt database. Some overlap is normal. For example,
    /// bbolt frees a large page, and later writes a new page into the second half of that space. The header of the
    /// large page is still in the file and gives the old length, so the two pages seem to overlap.
    bbolt_overlaps: "bbolt-overlaps" = 64;
    /// Maximum number of pages that are checked in an SQLite database. Each page takes about 60 bytes of memory. With 4
    /// KiB pages, the default is enough for a database of 64 GiB.
    sqlite_pages: "sqlite-pages" = 16 * MIB;
    /// Maximum memory for applying SQLite logs to their databases. veritar keeps the changed pages of each log in
    /// memory. A log is normally no larger than 4 MiB. In an archive, a database and its log are separate members.
    /// Whichever of the two comes first also stays in memory until veritar has read the second. If you set
    /// `probe-bytes` higher than `sqlite-log-bytes`, veritar raises `sqlite-log-bytes` to the same value.
    sqlite_log_bytes: "sqlite-log-bytes" = 256 * MIB;
    /// Maximum number of names and references that veritar remembers. For example, the manifest of an image refers to
    /// image layers by their names. veritar compares the references with the names to find missing members. Each name
    /// or reference takes about 50 bytes of memory. In the backup of a registry, each image needs about 25 names and
    /// references.
    references: "references" = 16 * MIB;
    /// Maximum total size of the image layers that veritar unpacks in the backup of a registry. For the remaining image
    /// layers, veritar only checks the digests. The report then has a note, and the verdict does not change.
    layer_bytes: "layer-bytes" = 10_000_000_000;
    /// Maximum number of numbered members that veritar checks for gaps. For example, the rows of a table may be stored
    /// in members named `1`, `2` and `3`. Each member takes one bit of memory.
    group_numbers: "group-numbers" = 64 * MIB;
    /// Maximum number of roots that veritar checks in one archive. A root is a directory that may contain the backup of
    /// a product, such as `var/lib/docker/swarm`. If there are too many roots, veritar prefers those with the directory
    /// name that the product uses. Among these, it prefers the roots nearest to the top of the archive.
    roots: "roots" = 4 * KIB;
    /// Maximum number of keys, certificates and log files that veritar remembers in order to compare them with each
    /// other.
    evidence: "evidence" = 16 * KIB;
    /// Maximum memory for the names and checksums of files that are compared with a checksum list. Beyond 16 MiB,
    /// they move to a temporary file, and count for an eighth of their size. The default is enough for about ten
    /// million files, or for seven million with a `[[checksums]]` rule.
    checksum_bytes: "checksum-bytes" = 256 * MIB;
    /// Maximum number of certificates in one member. For comparison, the bundle of all public CAs has 150.
    certificates: "certificates" = 256;
    /// Maximum memory for the list of members in `veritar diff` and `veritar find`. `diff` remembers the members that
    /// it compares, and `find` remembers the members that it has found. Each member takes about 110 bytes plus the
    /// length of its path.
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
    /// Maximum memory for deriving a key from a passphrase with Argon2 or scrypt. The OpenPGP library rPGP has the same
    /// limit.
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
