//! An initramfs is any sequence of zeros, plain archives and compressed archives. Long runs of zeros may hide a lost
//! part.

use support::random::Random;
use support::shell::Shell;
use support::{by_tier, program};

const COMPRESSORS: [&str; 6] = ["cat", "gzip", "zstd", "xz", "bzip2", "lz4"];

/// A directory with the files `NUMBER.PROGRAM`: archives by GNU cpio, each with the one member `file-NUMBER`.
fn parts() -> Option<Shell> {
    let has_programs = COMPRESSORS.iter().chain(&["cpio"]).all(|name| program(name));
    let script = "for n in 0 1 2 3; do seq 3000 > file-$n; echo file-$n | cpio --quiet -o -H newc > $n.cat
        for c in gzip zstd xz bzip2; do $c < $n.cat > $n.$c; done; lz4 -l < $n.cat > $n.lz4; done";
    has_programs.then(|| Shell::new(script))
}

#[test]
#[ignore = "nightly: tries many variants"]
fn every_sequence_of_parts_is_read_to_its_end() {
    let Some(shell) = parts() else { return };
    let mut random = Random::new(7);
    for _ in 0..by_tier(25, 1000) {
        let count = 1 + random.below(4);
        let (mut image, mut case) = (vec![0; 8 * random.below(2)], String::new());
        let mut last_part = 0..0;
        for number in 0..count {
            let compressor = COMPRESSORS[random.below(COMPRESSORS.len())];
            let part = shell.read(&format!("{number}.{compressor}"));
            last_part = image.len()..image.len() + part.len();
            image.extend(part);
            // The old format of lz4 has no end mark, so Linux needs zeros after it, too.
            let zeros = [0, 4, 600][random.below(3)].max(if compressor == "lz4" { 4 } else { 0 });
            image.resize(image.len() + zeros, 0);
            case += &format!("{compressor}, {zeros} zeros, ");
        }
        shell.write("initrd", &image);
        shell.write("truncated", &image[..last_part.start + last_part.len() / 2]);
        let (code, out, error) =
            shell.run("veritar verify --allow-unknown --quiet initrd; veritar list --format names initrd");
        let expected: String = (0..count).map(|number| format!("file-{number}\n")).collect();
        assert_eq!((code, out), (0, expected), "{case}{error}");
        // After zeros, a truncated first part may show too little to be recognised.
        let is_recognisable = image[0] != 0 || count > 1;
        let code = shell.run("veritar verify --allow-unknown truncated").0;
        assert!(code == 1 || code == 3 && !is_recognisable, "{case}: {code}");
    }
}

#[test]
fn zeros_in_place_of_a_part_are_reported_and_padding_is_not() {
    let Some(shell) = parts() else { return };
    shell.ok("tar -cf - file-0 | xz > tar.xz; seq 9 | xz > lost.xz; tar -b 2048 -cf record.tar file-0; tar -b 8192 -cf huge.tar file-0");
    for (script, warning) in [
        ("cat 0.cat; head -c 250000 /dev/zero", Some("cpio/zeros")),
        ("cat 0.cat; head -c 250000 /dev/zero; cat 1.gzip", Some("cpio/zeros")),
        ("cat 0.gzip; head -c 250001 /dev/zero", Some("compressed/zeros")),
        ("cat tar.xz; head -c $(stat -c %s lost.xz) /dev/zero; xz < /dev/null", Some("compressed/zeros")),
        ("cat huge.tar", Some("tar/long-padding")),
        ("cat record.tar", None),
        ("dd if=0.cat bs=1M conv=sync status=none", None),
        ("dd if=tar.xz bs=1M conv=sync status=none", None),
    ] {
        let (code, out, _) = shell.run(&format!("({script}) > x; veritar verify --allow-unknown --fail-on warning x"));
        let expected = warning.map_or(0, |code| if code.ends_with("/zeros") { 3 } else { 1 });
        assert_eq!(code, expected, "{script}: {out}");
        assert!(warning.is_none_or(|code| out.contains(&format!("[{code}]"))), "{script}: {out}");
    }
}
