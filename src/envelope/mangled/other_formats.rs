//! Recognises other archive formats, and files that are not archives, by their magic numbers.
//!
//! A magic number either has at least five bytes, or is confirmed by other fields. Random data therefore matches less
//! than once in 10^10 times.

use veritar_core::bytes_at;
use veritar_core::code::{self, Code};

use super::Cause;

/// The offset of the magic, the magic, and a description of the format.
type Signature = (usize, &'static [u8], &'static str);

/// Archives, images and dumps that may contain a backup.
const ARCHIVES: &[Signature] = &[
    (0, b"PK\x03\x04", "a zip archive; `unzip -t` tests it"),
    (0, b"PK\x05\x06", "an empty zip archive"),
    (0, b"7z\xBC\xAF\x27\x1C", "a 7z archive; `7z t` tests it"),
    (0, b"Rar!\x1A\x07", "a rar archive; `unrar t` tests it"),
    (0, b"xar!\0\x1C\0", "an xar archive"),
    (0, b"MSCF\0\0\0\0", "a cabinet archive"),
    (0, b"MSWIM\0\0\0", "a WIM image"),
    (0, b"WARC/1.", "a WARC archive"),
    (0, b"#!/bin/sh\n# This is a shell archive", "a shell archive"),
    (0, b"070701", "a cpio archive (newc)"),
    (0, b"070702", "a cpio archive (newc with checksums)"),
    (0, b"070707", "a cpio archive (odc)"),
    (0, b"!<arch>\n", "an ar archive or a Debian package"),
    (0, b"\xED\xAB\xEE\xDB", "an rpm package; `rpm --checksig` tests it"),
    // Compressed, encrypted or encoded.
    (0, b"\x89LZO\0\r\n\x1A\n", "an lzop file; `lzop --decompress` reads it"),
    (0, b"LRZI\0", "an lrzip file; `lrzip --decompress` reads it"),
    (0, b"\xFF\x06\0\0sNaPpY", "a framed snappy stream"),
    (0, b"AES\x02\0", "a file encrypted by AES Crypt; `aescrypt -d` reads it"),
    (0, b"scrypt\0", "a file encrypted by scrypt; `scrypt dec` reads it"),
    (0, b"RCLONE\0\0", "a file encrypted by rclone; download it with rclone"),
    (0, b"$ANSIBLE_VAULT;", "a file encrypted by Ansible; `ansible-vault decrypt` reads it"),
    (0, b"LUKS\xBA\xBE", "a volume encrypted by LUKS"),
    (0, b"begin 6", "a uuencoded file; `uudecode` restores it"),
    (0, b"begin-base64 ", "a file in base64; `uudecode` restores it"),
    (0, b"-----BEGIN PGP ARMORED FILE-----", "a file in ASCII armor; `gpg --dearmor` restores it"),
    // Disk images and file systems.
    (0, b"hsqs", "a squashfs image; `unsquashfs` reads it"),
    (0, b"QFI\xFB", "a qcow2 disk image; `qemu-img check` tests it"),
    (0, b"KDMV", "a VMDK disk image"),
    (0, b"# Disk DescriptorFile", "the description of a VMDK disk image, whose data is in another file"),
    (0, b"vhdxfile", "a VHDX disk image"),
    (0, b"conectix", "a VHD disk image"),
    (64, b"\x7F\x10\xDA\xBE\x01\0", "a VDI disk image"),
    (0x8001, b"CD001", "an ISO 9660 image"),
    (0x8001, b"BEA01", "a UDF image"),
    (0x438, b"\x53\xEF\x01\0\x01\0", "an ext file system"),
    (0x438, b"\x53\xEF\0\0\x01\0", "an ext file system that was in use"),
    (0, b"XFSB\0\0", "an XFS file system"),
    (0x1_0040, b"_BHRfS_M", "a Btrfs file system"),
    (3, b"NTFS    ", "an NTFS file system"),
    (54, b"FAT16   ", "a FAT file system"),
    (82, b"FAT32   ", "a FAT file system"),
    (512, b"EFI PART", "a disk image with a GPT partition table"),
    (512, b"LABELONE", "an LVM volume"),
    // Backups of other programs.
    (0, b"PGDMP", "the table of contents of a PostgreSQL dump; its data is in the files next to it"),
    (0, b"--\n-- PostgreSQL database", "a PostgreSQL dump as SQL"),
    (0, b"-- MySQL dump", "a MySQL dump"),
    (0, b"-- MariaDB dump", "a MariaDB dump"),
    (22, b"<mysqldump xmlns", "a MySQL or MariaDB dump as XML; veritar reads dumps as SQL"),
    (0, b"/*M!999999", "a MariaDB dump"),
    (0, b"\x6D\xE2\x99\x81", "a MongoDB dump"),
    (0, b"REDIS00", "a Redis dump; `redis-check-rdb` tests it"),
    (0, b"SQLite format 3\0", "an SQLite database"),
    (0, b"RethinkDB", "a RethinkDB data file"),
    (16, b"\xED\xDA\x0C\xED\x02\0\0\0", "a bbolt database, such as an etcd snapshot"),
    (0, b"ANDROID BACKUP\n", "an Android backup; `veritar list` reads it with --salvage, unless it has a password"),
    (0, b"BORG_SEG", "a segment of a Borg repository; `borg check` tests it"),
    (0, b"[repository]\nversion = ", "the configuration of a Borg repository"),
];

/// Files that cannot contain a backup.
const OTHER_FILES: &[Signature] = &[
    (0, b"\x7FELF", "an ELF program"),
    (0, b"%PDF-", "a PDF document"),
    (0, b"\x89PNG\r\n\x1A\n", "a PNG image"),
    (0, b"\xFF\xD8\xFF\xE0\0\x10JFIF", "a JPEG image"),
    (8, b"KBXf", "a GnuPG keybox"),
    (0, b"\x01gpg\x03", "a GnuPG trust database"),
    (0, b"#mtree\n", "an mtree listing"),
    (0, b"-----BEGIN CERTIFICATE", "a PEM certificate"),
    (0, b"-----BEGIN OPENSSH PRIVATE KEY-----", "an OpenSSH private key"),
    (0, b"-----BEGIN RSA PRIVATE KEY-----", "an RSA private key"),
    (0, b"-----BEGIN EC PRIVATE KEY-----", "an elliptic-curve private key"),
    (0, b"-----BEGIN PRIVATE KEY-----", "a PEM private key"),
    (0, b"-----BEGIN ENCRYPTED PRIVATE KEY-----", "an encrypted PEM private key"),
    (0, b"-----BEGIN PUBLIC KEY-----", "a PEM public key"),
];

/// The cause for a file that begins with `head`.
pub(super) fn recognise(head: &[u8]) -> Option<Cause> {
    let find = |signatures: &[Signature], code: &'static Code| {
        let matches = |(offset, magic, _): &&Signature| {
            head.get(*offset..).is_some_and(|rest| rest.starts_with(magic))
                && (magic.len() > 4 || confirms_short_magic(head))
        };
        signatures
            .iter()
            .find(matches)
            .map(|(_, _, description)| Cause::new(code, format!("the file is {description}")))
    };
    let archive = |description: &str| Cause::new(&code::SOURCE_OTHER_ARCHIVE, format!("the file is {description}"));
    find(ARCHIVES, &code::SOURCE_OTHER_ARCHIVE)
        .or_else(|| is_binary_cpio(head).then(|| archive("a cpio archive (old binary format)")))
        .or_else(|| is_lzma_alone(head).then(|| archive("an lzma file; `xz --decompress` reads it")))
        .or_else(|| is_zlib(head).then(|| archive("a zlib stream; `pigz --decompress` reads it")))
        .or_else(|| find(OTHER_FILES, &code::SOURCE_NO_ARCHIVE))
}

/// Confirms a magic number of only four bytes by checking one more field. The first byte tells which format matched.
fn confirms_short_magic(head: &[u8]) -> bool {
    let byte = |offset: usize| head.get(offset).copied().unwrap_or(u8::MAX);
    match head {
        // zip: the upper byte of the required version, or of the disk number.
        [b'P', b'K', ..] => byte(5) == 0,
        // rpm, squashfs, qcow2 and VMDK: the major version.
        [0xED, ..] => matches!(byte(4), 3 | 4),
        [b'h', ..] => byte(28) == 4,
        [b'Q', ..] => matches!(byte(7), 1..=3),
        [b'K', ..] => matches!(byte(4), 1..=3),
        // MongoDB: the upper byte of the size of a document.
        [0x6D, ..] => byte(7) == 0,
        // GnuPG keybox: the type of the first record.
        [0, ..] => byte(4) == 1,
        // ELF: the class, 32 or 64 bits.
        [0x7F, ..] => matches!(byte(4), 1 | 2),
        _ => true,
    }
}

/// Recognises a binary cpio archive. Its magic number has only two bytes, so the first file name must also be
/// plausible. A short name, such as the directory `.`, must be followed by another member.
fn is_binary_cpio(head: &[u8]) -> bool {
    let name_bytes = match (head, bytes_at(head, 20)) {
        ([0xC7, 0x71, ..], Some(field)) => u16::from_le_bytes(field),
        ([0x71, 0xC7, ..], Some(field)) => u16::from_be_bytes(field),
        _ => return false,
    };
    let Some((name, rest)) = head.get(26..).and_then(|rest| rest.split_at_checked(name_bytes.into())) else {
        return false;
    };
    let Some((0, name)) = name.split_last() else { return false };
    let next = rest.get(usize::from(name_bytes & 1)..).unwrap_or_default();
    // About one random file in 10^11 matches. It needs one of two 16-bit magic numbers, a NUL after the name, and
    // either a second magic number or eight printable characters.
    name.iter().all(|byte| matches!(byte, b' '..=b'~')) && (name.len() >= 8 || next.get(..2) == head.get(..2))
}

/// Recognises lzma, the predecessor of xz, which has no magic number. The header must have the usual properties, a
/// usual dictionary size, and a plausible or unknown length. The first byte of the data is always zero.
fn is_lzma_alone(head: &[u8]) -> bool {
    let Some([0x5D, d0, d1, d2, d3, length @ .., 0]) = head.first_chunk::<14>() else { return false };
    let dictionary = u32::from_le_bytes([*d0, *d1, *d2, *d3]);
    // A dictionary size is a power of two, or 1.5 times a power of two.
    let is_size = dictionary >= 4096 && matches!(dictionary >> dictionary.trailing_zeros(), 1 | 3);
    is_size && (*length == [0xFF; 8] || length.ends_with(&[0, 0, 0]))
}

/// Recognises a zlib stream. Its magic has two bytes with few values, so its data must decompress.
fn is_zlib(head: &[u8]) -> bool {
    const SAMPLE_BYTES: usize = 4096;
    if !matches!(head, [0x78, 0x01 | 0x5E | 0x9C | 0xDA, ..]) {
        return false;
    }
    let mut sample = [0; SAMPLE_BYTES];
    let mut inflate = flate2::Decompress::new(true);
    let is_valid = inflate.decompress(head, &mut sample, flate2::FlushDecompress::None).is_ok();
    is_valid && inflate.total_out() >= 512
}
