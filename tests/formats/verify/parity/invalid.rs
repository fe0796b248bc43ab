//! PAR2 files whose packets have the right MD5, and wrong content. They are built here, by the specification.

use md5::{Digest as _, Md5};

use super::{Folder, noise};

const MAIN: &[u8; 16] = b"PAR 2.0\0Main\0\0\0\0";
const RECOVERY: &[u8; 16] = b"PAR 2.0\0RecvSlic";

fn packet(kind: &[u8; 16], body: &[&[u8]]) -> Vec<u8> {
    let rest = [&[7; 16][..], kind, &body.concat()].concat();
    [b"PAR2\0PKT", &(rest.len() as u64 + 32).to_le_bytes()[..], &Md5::digest(&rest), &rest].concat()
}

fn main(block_bytes: u64, files: &[u8]) -> Vec<u8> {
    let ids: Vec<u8> = files.iter().flat_map(|id| [*id; 16]).collect();
    packet(MAIN, &[&block_bytes.to_le_bytes(), &(files.len() as u32).to_le_bytes(), &ids])
}

/// The description of a file, and the MD5 and CRC of its blocks.
fn file(id: u8, name: &[u8; 4], bytes: u64, md5: &[u8], blocks: &[u8]) -> Vec<u8> {
    let description = packet(b"PAR 2.0\0FileDesc", &[&[id; 16], md5, &[0; 16], &bytes.to_le_bytes(), name]);
    [description, packet(b"PAR 2.0\0IFSC\0\0\0\0", &[&[id; 16], blocks])].concat()
}

fn checksums(block: &[u8]) -> Vec<u8> {
    let mut crc = flate2::Crc::new();
    crc.update(block);
    [&Md5::digest(block)[..], &crc.sum().to_le_bytes()].concat()
}

#[test]
fn invalid_par2_files_are_errors_that_say_why() {
    let (folder, block) = (Folder::new(), noise("a", 8));
    let a = |bytes| file(1, b"a\0\0\0", bytes, &Md5::digest(&block), &checksums(&block));
    // With the exponent 0, it is the sum of all blocks.
    let recovery = |data: &[u8]| packet(RECOVERY, &[&[0; 4], data]);
    folder.write("a.par2", &[main(8, &[1]), a(8), recovery(&block)].concat());
    assert_eq!(folder.mend("a", b"").unwrap().1, block);

    // It exists, but is not in the archive's folder.
    folder.shell("mkdir below");
    folder.write("x", &[0; 8]);
    let outside = file(2, b"../x", 8, &[0; 16], &checksums(&[0; 8]));
    // Each claims to be as long as all that follow.
    let header = |left: u64| [b"PAR2\0PKT", &(64 * left).to_le_bytes()[..], &[0; 32], RECOVERY].concat();
    for (packets, reason) in [
        (vec![], "no packet is intact"),
        (vec![b"PAR2\0PKT".repeat(1000)], "no packet is intact"),
        ((1..4000).rev().map(header).collect(), "no packet is intact"),
        (vec![a(8), recovery(&block)], "no main packet"),
        (vec![packet(MAIN, &[&[8, 0, 0, 0]])], "invalid block size"),
        (vec![main(0, &[1]), a(8)], "invalid block size 0"),
        (vec![main(6, &[1]), a(8)], "invalid block size 6"),
        (vec![main(1 << 60, &[1]), a(8)], "invalid block size"),
        (vec![main(8, &[1, 1]), a(8)], "invalid list of files"),
        (vec![main(8, &[]), a(8)], "does not cover a file named a"),
        (vec![main(8, &[1, 2]), a(8)], "no intact description"),
        (vec![main(8, &[1]), a(u64::MAX)], "more than 32768 blocks"),
        (vec![main(8, &[1]), a(9)], "no list of the 2 blocks"),
        (vec![main(8, &[1]), a(8), recovery(&[0; 4])], "0 recovery blocks"),
        (vec![main(8, &[1]), a(8), recovery(&[0; 8])], "does not match the MD5"),
        (vec![main(8, &[1, 2]), a(8), outside, recovery(&block)], "1 more in other files"),
    ] {
        folder.write("below/a.par2", &packets.concat());
        let error = folder.mend("below/a", b"").map(drop).expect_err(reason).to_string();
        assert!(error.contains(reason), "{reason}: {error}");
    }
    folder.shell("rm below/a.par2; mkfifo below/a.par2");
    assert!(folder.mend("below/a", b"").unwrap_err().to_string().contains("a.par2: not a regular file"));
}

/// Each match costs an MD5 of a whole block: here, 64 GB in all.
#[test]
fn search_ends_if_the_crc_matches_at_every_offset() {
    const BYTES: usize = 1 << 16;
    let (folder, mut block) = (Folder::new(), checksums(&[0; BYTES]));
    block[0] ^= 1;
    folder.write("a.par2", &[main(BYTES as u64, &[1]), file(1, b"a\0\0\0", BYTES as u64, &[0; 16], &block)].concat());
    assert_eq!(folder.parity("a").unwrap().unwrap().assess(&vec![0; 1 << 20]).unwrap().damaged_blocks, 1);
}

/// One block of zeros in the archive can stand in for all blocks of the file that the set describes.
#[test]
fn a_set_cannot_demand_far_more_output_than_it_has_data() {
    const BLOCK_BYTES: u64 = 1 << 20;
    let (folder, block) = (Folder::new(), vec![0; BLOCK_BYTES as usize]);
    let description = file(1, b"a\0\0\0", 30_000 * BLOCK_BYTES, &[0; 16], &checksums(&block).repeat(30_000));
    folder.write("a.par2", &[main(BLOCK_BYTES, &[1]), description].concat());
    folder.write("a", &block);
    // The kernel ends the program if it writes more than 4 MB.
    let (code, output) = folder.run("ulimit -f 4000; veritar repair a --to repaired");
    assert!(code == 3 && output.contains("--limit par2-growth-bytes"), "{code}: {output}");
    assert!(!folder.path("repaired").exists());
}
