//! The probe `etcd-increment`, in folders of etcd-backup-restore.

use support::members::{add, verify};
use veritar_core::code::Severity;
use veritar_testkit::gzip;
use veritar_testkit::products::containers;

/// What is wrong with a full snapshot up to revision 35 and these incremental ones.
fn problems(increments: &[(&str, &[u8])]) -> Vec<String> {
    let mut members = containers::etcd_backup_restore();
    members.truncate(1);
    increments.iter().for_each(|(name, content)| add(&mut members, &format!("v2/{name}"), content));
    let findings = verify(&members).findings.into_iter().filter(|finding| finding.severity == Severity::Error);
    findings.map(|finding| finding.message).collect()
}

#[test]
fn a_restore_needs_all_increments_after_the_full_snapshot() {
    let (plain, compressed) = (&containers::etcd_increment()[..], &gzip(&containers::etcd_increment())[..]);
    let next = ("Incr-00000036-00000040-1720166701.gz", compressed);
    assert_eq!(problems(&[next, ("Incr-00000041-00000050-1720166801", plain)]), [""; 0]);
    let missing = ["previous snapshot not found: revision 41"];
    assert_eq!(problems(&[next, ("Incr-00000042-00000050-1720166801", plain)]), missing);
    // Those before the full snapshot are deleted one by one.
    assert_eq!(problems(&[next, ("Incr-00000020-00000022-1720160000", plain)]), [""; 0]);
}

#[test]
fn increments_match_the_digest_at_their_end() {
    let name = "Incr-00000036-00000040-1720166701";
    let increment = containers::etcd_increment();
    for length in [0, 20, 32, increment.len() - 1] {
        assert_eq!(problems(&[(name, &increment[..length])]).len(), 1, "{length} bytes");
    }
}

#[test]
fn a_snapshot_that_cannot_be_decompressed_does_not_pass() {
    for suffix in ["Z", "lzw", "Z.final", "br", "gz.part"] {
        let name = format!("Incr-00000036-00000040-1720166701.{suffix}");
        assert!(!problems(&[(&name, b"\x00\xb7\xec\x11 unknown compression")]).is_empty(), "{name}");
    }
}

type Compress = fn(&[u8]) -> Vec<u8>;

fn zlib(content: &[u8]) -> Vec<u8> {
    use std::io::Write as _;
    let mut encoder = flate2::write::ZlibEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(content).unwrap();
    encoder.finish().unwrap()
}

/// The simplest valid stream of Go's `compress/lzw`: 9-bit literals, with a clear code before the table needs wider
/// codes.
fn lzw(content: &[u8]) -> Vec<u8> {
    const CLEAR: u16 = 256;
    const END: u16 = 257;
    let runs = content.chunks(200).flat_map(|run| [CLEAR].into_iter().chain(run.iter().copied().map(u16::from)));
    let bits: Vec<bool> = runs.chain([END]).flat_map(|code| (0..9).map(move |bit| code >> bit & 1 == 1)).collect();
    bits.chunks(8).map(|byte| byte.iter().rev().fold(0, |value, bit| value << 1 | u8::from(*bit))).collect()
}

#[test]
fn compressed_increments_match_the_digest_at_their_end() {
    let increment = containers::etcd_increment();
    let compressions: [(&str, Compress); 4] = [("", <[u8]>::to_vec), (".gz", gzip), (".zlib", zlib), (".Z", lzw)];
    for (suffix, compress) in compressions {
        for last in ["", ".final"] {
            let name = format!("Incr-00000036-00000040-1720166701{suffix}{last}");
            let whole = compress(&increment);
            assert_eq!(problems(&[(&name, &whole)]), [""; 0], "{name}");
            for length in [20, 32, increment.len() - 32, increment.len() - 1] {
                assert!(!problems(&[(&name, &compress(&increment[..length]))]).is_empty(), "{name}: {length} bytes");
            }
            assert!(!problems(&[(&name, &whole[..whole.len() - 1])]).is_empty(), "{name}");
        }
    }
}
