//! `veritar repair`, with archives that other programs write, and read again afterwards.

mod claims;
mod mishaps;
mod stack;

use std::collections::BTreeMap;

use sha2::{Digest as _, Sha256};
use support::{by_tier, is_nightly, program};
use veritar_testkit::openpgp::{Chunks, Message};
use veritar_testkit::openpgp_encrypted::{AeadFormat, AeadMessage, literal};
use veritar_testkit::products::images::hex;
use veritar_testkit::tarball::Tarball;

use crate::archive::salvage::{MEMBERS, archive};
use crate::verify::parity::{Folder, noise};

const PASSPHRASE: &[u8] = b"example-passphrase";
const GPG: &str =
    "gpg --batch --quiet --homedir . --pinentry-mode loopback --passphrase-file passphrase --s2k-count 1048576";
const REPAIR: &str = "veritar repair old --to new --passphrase-file passphrase";

/// With `tar` and `passphrase`.
fn folder(tar: &[u8]) -> Folder {
    let folder = Folder::new();
    folder.write("tar", tar);
    folder.write("passphrase", PASSPHRASE);
    folder.shell("chmod 700 .; chmod 600 passphrase");
    folder
}

/// A small archive with text.
fn small_tar() -> Vec<u8> {
    let text = |name: &str| noise(name, 500).iter().map(|byte| format!("volume-{}\n", byte / 8)).collect::<String>();
    ["a", "b", "c"].iter().fold(Tarball::default(), |tar, name| tar.file(name, text(name).as_bytes())).end()
}

/// Writes `old`: `whole` with `removed` bytes in its middle replaced by `added`.
fn damage(folder: &Folder, whole: &[u8], removed: usize, added: &[u8]) {
    let (before, after) = whole.split_at(whole.len() / 2);
    folder.shell("rm -rf new new.members.txt out; mkdir out");
    folder.write("old", &[before, added, &after[removed..]].concat());
}

/// Compares the files in `out` with the list of the repair. Returns how many are right, and how many are called proved.
fn check_list(folder: &Folder, digests: &BTreeMap<String, String>) -> (usize, usize) {
    let is_right = |path: &str| {
        let content = std::fs::read(folder.path("out").join(path)).unwrap_or_default();
        digests.get(path) == Some(&hex(&Sha256::digest(content)))
    };
    let list = String::from_utf8(folder.read("new.members.txt")).unwrap();
    let proved: Vec<&str> = list.lines().filter_map(|line| line.strip_prefix("proved\t")).collect();
    assert!(proved.iter().all(|path| is_right(path)), "{list}");
    (digests.keys().filter(|path| is_right(path)).count(), proved.len())
}

#[test]
fn a_flipped_bit_is_proved_only_by_a_digest() {
    if !program("gzip") {
        return;
    }
    let folder = folder(&small_tar());
    // The second member is the damaged one.
    folder.shell("(head -c 1000 tar | gzip; tail -c +1001 tar | gzip) > old; cp old whole; sha256sum old > digest");
    let mut old = folder.read("whole");
    old[1200] ^= 8;
    folder.write("old", &old);
    let (code, text) = folder.run(REPAIR);
    assert!(code == 3 && text.starts_with("PROBABLY REPAIRED new: bit 3 of byte 1200"), "{text}");
    let text = folder.shell(&format!("cmp new whole; rm new; mv digest old.sha256; {REPAIR}; cmp new whole"));
    assert!(text.starts_with("REPAIRED new: bit 3 of byte 1200") && text.contains("digest proves"), "{text}");
    // The digest of another file rules the bit out.
    let (code, text) = folder.run(&format!("rm new; {REPAIR} --digest sha256:{}", "0".repeat(64)));
    assert!(code == 1 && text.starts_with("SALVAGED"), "{text}");
    assert_eq!(folder.read("old"), old);
}

#[test]
#[ignore = "nightly: repairs and extracts many archives"]
fn the_new_archive_has_the_layers_of_the_old_one() {
    let (tar, digests) = archive();
    let folder = folder(&tar);
    // The program, how it writes and reads, and how many members come back and are proved at least.
    let cases = [
        ("tar", "cat", "cat", 59, 0),
        // The text repeats itself, so lost bytes are copied into every later text.
        ("gzip", "gzip", "gzip -d", 43, 0),
        ("bzip2", "bzip2 -1", "bzip2 -d", 46, 46),
        ("xz", "xz -0 --block-size=100000", "xz -d", 52, 46),
        ("lzip", "split -b 100000 --filter='lzip -0'", "lzip -d", 52, 46),
        ("zstd", "split -b 100000 --filter='zstd -q'", "zstd -d", 52, 46),
        ("lz4", "lz4 -B4 -BX", "lz4 -d", 52, 46),
        ("gpg", "GPG --cipher-algo CAST5 --armor --compress-algo none -c", "GPG -d", 57, 0),
        ("gpg", "GPG --compress-algo zlib -c", "GPG -d", 43, 0),
        ("gpg", "bzip2 -1 | GPG --compress-algo none -c", "GPG -d | bzip2 -d", 46, 46),
    ];
    // In gzip, the search for a flipped bit takes long. Every day, `mishaps` salvages smaller gzip files instead.
    for (name, write, read, right, proved) in cases.into_iter().skip(by_tier(5, 0)).step_by(by_tier(4, 1)) {
        if !program(name) || (write.contains("bzip2") && !program("bzip2")) {
            continue;
        }
        folder.shell(&format!("cat tar | {} > whole", write.replace("GPG", GPG)));
        damage(&folder, &folder.read("whole"), 1024, &[0; 512]);
        let (code, text) = folder.run(REPAIR);
        assert!(code == 1 && text.starts_with("SALVAGED") && text.contains("is readable"), "{write}: {text}");
        folder.shell(&format!("bash -o pipefail -c 'cat new | {} | tar -x -C out'", read.replace("GPG", GPG)));
        let found = check_list(&folder, &digests);
        assert!(found.0 >= right && found.1 >= proved, "{write}: {found:?}\n{text}");
    }
}

#[test]
#[ignore = "nightly: repairs and extracts many archives"]
fn chunks_after_lost_bytes_are_authenticated() {
    if !program("tar") {
        return;
    }
    let (tar, digests) = archive();
    let folder = folder(&tar);
    for format in [AeadFormat::Seipd2, AeadFormat::Gnupg] {
        // OCB in chunks of 128 KiB, which hold up to 6 members.
        let message = AeadMessage { passphrase: PASSPHRASE, format, mode: 2, cipher: 9, chunk_size: 11 };
        let whole = message.encrypt(&literal(&tar));
        let repair = |removed: usize, added: &[u8], option: &str| {
            damage(&folder, &whole, removed, added);
            let (code, text) = folder.run(&format!("{REPAIR} {option}"));
            // The next command repeats the option.
            let is_advised =
                text.lines().any(|line| line.contains("--allow-unauthenticated") && !line.contains("veritar extract"));
            assert_eq!((code, is_advised), (1, option.is_empty()), "{text}");
            // The session-key packet is the same, and the salt is new.
            let key_bytes = 6 + usize::from(whole[5]);
            assert!(folder.read("new")[..key_bytes] == whole[..key_bytes]);
            assert!(memchr::memmem::find(&folder.read("new")[key_bytes..200], b"thirty-two").is_none());
            folder.shell("veritar cat new --passphrase-file passphrase | tar -x -C out");
            check_list(&folder, &digests)
        };
        let (right, proved) = repair(777, &[], "");
        assert!(right == proved && (MEMBERS - 8..MEMBERS - 2).contains(&proved), "{right}, {proved}");
        if is_nightly() || matches!(format, AeadFormat::Seipd2) {
            assert_eq!(repair(1, &[0], "--allow-unauthenticated"), (MEMBERS - 1, proved));
        }
    }
}

#[test]
fn parts_of_different_lengths_are_found_after_many_zeros() {
    let (tar, _) = archive();
    let folder = folder(&tar);
    let message = Message {
        passphrase: PASSPHRASE,
        chunks: Chunks::OneByteFirst,
        mode: b'b',
        without_check: false,
        tag: 18,
        literals: 1,
    };
    damage(&folder, &message.encrypt(&tar), 100_000, &[0; 100_000]);
    let (_, names) = folder.run("veritar list --salvage --format names old --passphrase-file passphrase 2> errors");
    // 100,000 bytes are five members.
    assert!(names.lines().count() >= MEMBERS - 7 && names.ends_with("srv/059\n"), "{names}");
}

#[test]
fn digests_prove_members_and_a_listing_names_the_missing_ones() {
    let blob = format!("blobs/sha256/{}", hex(&Sha256::digest(b"layer")));
    let sums = format!("{}  one\n{}  two\n", hex(&Sha256::digest(b"first")), hex(&Sha256::digest(b"second")));
    let tar = Tarball::default().file("d/one", b"first").file("d/two", b"second").file("d/SHA256SUMS", sums.as_bytes());
    let mut tar = tar.file(&blob, b"layer").file("last", b"lost").end();
    let folder = folder(&tar);
    folder.shell("veritar list tar --format jsonl --hash sha256 > listing");
    tar[1024 + 512] ^= 1;
    folder.write("old", &tar[..8 * 512]);
    let list = |options: &str| {
        let (code, text) = folder.run(&format!("rm -f new new.members.txt; {REPAIR} {options}"));
        assert!(code == 1 && text.contains("d/two"), "{text}");
        String::from_utf8(folder.read("new.members.txt")).unwrap()
    };
    assert_eq!(list(""), format!("proved\td/one\ndamaged\td/two\nunproved\td/SHA256SUMS\nproved\t{blob}\ngap\n"));
    assert!(
        list("--listing listing").ends_with(&format!("\nproved\td/SHA256SUMS\nproved\t{blob}\ngap\nmissing\tlast\n"))
    );
    let (_, rows) = folder.run("veritar list --salvage --listing listing --format csv old 2> errors");
    let conditions: Vec<&str> = rows.lines().filter_map(|row| row.rsplit(',').next()).collect();
    assert_eq!(conditions, ["condition", "proved", "damaged", "proved", "proved"]);
}

#[test]
fn a_salvaged_archive_passes_only_if_that_is_accepted() {
    let folder = folder(&small_tar()[..7000]);
    let (code, text) = folder.run("veritar repair tar --to new");
    assert!(code == 1 && text.contains("bytes shorter"), "{text}");
    let (code, text) = folder.run("veritar verify --rules none new");
    assert!(code == 3 && text.contains("salvage/unproved"), "{text}");
    folder.shell("veritar verify --rules none new --severity salvage/unproved=warning");
}

#[test]
fn short_sparse_members_and_those_of_a_cpio_get_new_headers() {
    if !program("tar") || !program("cpio") {
        return;
    }
    let folder = folder(&noise("data", 40_000));
    folder.shell("dd if=tar of=sparse bs=4096 seek=100; ln -s tar link; ln tar second; mkdir out");
    for (pack, compared) in [
        ("tar -S --format=gnu -c sparse | head -c 30000", "cmp -n 430000 sparse out/sparse"),
        ("tar -S --format=pax -c sparse | head -c 30000", "cmp -n 430000 sparse out/sparse"),
        ("ls link second tar sparse | cpio -o -H newc | head -c -300000", "test -L out/link"),
        ("(ls link second tar; ls sparse) | cpio -o -H odc | head -c -300000", "cmp out/second tar; cmp out/link tar"),
    ] {
        let (code, text) = folder.run(&format!("rm -rf new* out/*; {pack} > old; {REPAIR}"));
        assert!(code == 1 && text.contains("damaged   1 file"), "{pack}: {text}");
        folder.shell(&format!("tar -xf new -C out; {compared}"));
    }
}

#[test]
fn a_backup_heals_with_par2_files_and_keeps_its_key_in_the_receipt() {
    let folder = folder(&[]);
    folder.shell("mkdir -m 755 backups data");
    (0..12).for_each(|number| folder.write(&format!("data/{number}"), &noise(&number.to_string(), 100_000)));
    let backup =
        "veritar backup command --to backups --path data --name shop --passphrase-file passphrase --redundancy 5%";
    let archive = folder.shell(&format!("{backup} --quiet; cp backups/*.gpg whole; ls backups/*.gpg"));
    let (archive, whole) = (archive.trim(), folder.read("whole"));
    let repair = |damaged: &[u8], options: &str| {
        folder.write(archive, damaged);
        folder.run(&format!("rm -f new new.members.txt; veritar repair {archive} --to new {options}"))
    };
    // No secret is needed.
    let (code, text) = repair(&whole[5000..], "");
    assert!(code == 0 && text.contains("came from the PAR2 files") && folder.read("new") == whole, "{text}");
    folder.shell("rm backups/*.par2");
    let (code, text) = repair(&[&[0; 20], &whole[20..]].concat(), "");
    assert!(code == 0 && text.contains("came from the receipt") && folder.read("new") == whole, "{text}");
    let (code, text) = repair(&whole[5000..], "--passphrase-file passphrase");
    assert!(code == 1 && text.contains("in the receipt was used"), "{text}");
    let names = folder.shell("veritar cat new --passphrase-file passphrase 2> /dev/null | tar -t");
    assert_eq!(names.lines().count(), 11, "{names}");
}

#[test]
fn nothing_is_written_without_need_and_nothing_is_replaced() {
    let folder = folder(&small_tar());
    let message = AeadMessage { passphrase: PASSPHRASE, format: AeadFormat::Seipd2, mode: 2, cipher: 9, chunk_size: 4 };
    folder.write("whole", &message.encrypt(&literal(&small_tar())));
    folder.write("random", &noise("random", 5000));
    folder.shell("head -c 9000 whole > old; (umask 077; echo another > wrong)");
    folder.shell(&format!("veritar cat {} | head -n 30 > cut.sql", support::at("good/shop.sql.gz")));
    let files = folder.shell("ls -A; cksum *");
    for (arguments, expected, words) in [
        ("whole --to new --passphrase-file passphrase", 0, "INTACT"),
        ("cut.sql --to new", 1, "sql/truncated-dump"),
        ("tar --to new", 0, "no checksum covers"),
        ("old --to old", 2, "never overwrites"),
        ("old --to tar", 2, "never overwrites"),
        ("old --to new --listing wrong", 2, "failed to read listing"),
        ("old --to new", 1, "passphrase"),
        ("old --to new --passphrase-file wrong", 1, "wrong passphrase"),
        ("whole --to new --passphrase-file wrong", 3, "wrong passphrase"),
        ("random --to new", 3, "NOT REPAIRED"),
        ("old --to no/new", 4, "failed to write no/new"),
        ("none --to new", 4, "failed to read none"),
    ] {
        let (code, text) = folder.run(&format!("veritar repair {arguments}"));
        assert!(code == expected && text.contains(words), "{arguments}: {code}, {text}");
        assert_eq!(folder.shell("ls -A; cksum *"), files, "{arguments}");
    }
}

#[test]
fn an_archive_in_the_archive_is_not_taken_for_it() {
    if !["tar", "xz", "zstd", "gzip"].iter().all(|name| program(name)) {
        return;
    }
    let folder = folder(&noise("outer", 300_000));
    folder.write("inner", &noise("inner", 3000));
    folder.shell("for z in xz zstd gzip; do tar -c inner | $z > in.$z; done; cp tar more; echo end > last");
    let members = "tar -c tar in.xz in.zstd more last";
    for (pack, expected) in [
        (format!("{members} | split -b 200000 --filter='zstd -q' | tail -c +2000"), "gap in.xz in.zstd more last"),
        (format!("{members} | xz -0 --block-size=200000 | tail -c +2000"), "gap in.xz in.zstd more last"),
        ("tar -c in.gzip last | tail -c +513".to_owned(), "gap last"),
    ] {
        let (code, text) = folder.run(&format!("rm -f new*; {pack} > old; {REPAIR}"));
        let names = folder.shell("cut -f 2 new.members.txt | xargs");
        assert_eq!((code, names.trim()), (1, expected), "{pack}: {text}");
        assert_eq!(text.contains("had a different format"), pack.starts_with(members), "{pack}: {text}");
    }
}

#[test]
fn checksums_of_parts_do_not_prove_the_whole() {
    if !["xz", "lz4", "gzip", "par2"].iter().all(|name| program(name)) {
        return;
    }
    let folder = folder(&archive().0[..200_000]);
    folder.write("small", &small_tar());
    folder.shell(&format!("gzip -d < {} > dump", support::at("good/shop.sql.gz")));
    for (case, script) in [
        ("a stream of a dump is lost", "head -n 20 dump | xz; head -c 600 /dev/zero; tail -n +30 dump | xz; echo x"),
        (
            "linked blocks are taken for independent ones",
            "lz4 -BD -BX -B4 < tar > z; head -c 4 z; printf '\\164'; tail -c +6 z",
        ),
        (
            "it was salvaged before",
            "gzip < small | head -c 1500 > z; veritar repair z --to y > log || cat y; echo rubbish",
        ),
    ] {
        let (code, text) = folder.run(&format!("rm -f new*; ({script}) > old; {REPAIR}"));
        let list = String::from_utf8(folder.read("new.members.txt")).unwrap();
        assert!(code == 1 && !list.lines().any(|line| line.starts_with("proved")), "{case}: {text}{list}");
    }
    // The listing of an earlier backup, which had two members.
    let listing = "head -c 11264 small > old; veritar list old --format jsonl --hash sha256 > listing 2> log || true";
    assert_eq!(folder.run(&format!("rm new*; {listing}; {REPAIR} --listing listing")).0, 1);
    // The PAR2 files of an earlier backup.
    let earlier = "cp small old; par2 create -q -s512 -c40 old > log; cp dump old; sha256sum old > old.sha256";
    let (code, text) = folder.run(&format!("rm new*; {earlier}; head -c -60 dump > old; {REPAIR}"));
    assert!(code == 1 && text.contains("file with a different digest"), "{text}");
}

#[test]
#[ignore = "nightly: repairs and extracts many archives"]
fn lengths_of_parts_are_never_in_proved_members() {
    let (tar, digests) = archive();
    let folder = folder(&tar);
    // Literal data in parts of 4, 8 and 16 KiB.
    let (body, mut packet, mut at) = ([b"b\0\0\0\0\0", &tar[..]].concat(), vec![0xCB], 0);
    for power in [12, 13, 14].into_iter().cycle().take(90) {
        packet.extend([&[0xE0 | power], &body[at..at + (1 << power)]].concat());
        at += 1 << power;
    }
    packet.extend([&[0xFF], &((body.len() - at) as u32).to_be_bytes()[..], &body[at..]].concat());
    let message =
        AeadMessage { passphrase: PASSPHRASE, format: AeadFormat::Seipd2, mode: 2, cipher: 9, chunk_size: 10 };
    let whole = message.encrypt(&packet);
    for (place, least) in [(1000, 0), (whole.len() / 2, 25)] {
        folder.write("old", &whole);
        folder.damage("old", [place]);
        folder.run(&format!(
            "rm -rf new* out; mkdir out; {REPAIR} || veritar cat new --passphrase-file passphrase | tar -x -C out"
        ));
        assert!(check_list(&folder, &digests).1 >= least, "{place}");
    }
}

#[test]
fn what_was_encrypted_stays_encrypted() {
    if !program("gpg") {
        return;
    }
    let folder = folder(&small_tar());
    // Without the empty line of the armor, and with zeros after the message.
    for (damage, expected) in [("-a -c < tar | sed 2d", 1), ("-c < tar; head -c 1000 /dev/zero", 0)] {
        let (code, text) = folder.run(&format!("rm -f new*; ({GPG} {damage}) > old; {REPAIR}"));
        assert_eq!(code, expected, "{text}");
        assert_eq!(folder.shell(&format!("{GPG} -d new | tar -t; ! tar -tf new 2> log")), "a\nb\nc\n");
    }
}
