//! Archives in several files: the volumes of GNU tar, and parts by `split`.

use support::shell::Shell;
use support::{ENCRYPTED_UCP, at, by_tier, passphrase, program};

/// Files of which the second has a long name and spans three volumes.
const FILES: &str =
    "mkdir t; cd t; seq 1000 > a; seq 6000 > b$(printf '%0130d' 0); seq 7 > c; seq 3000 > d; sha256sum * > ../sums";

/// Writes the volumes v1, v2 and so on, of 10 KiB each.
fn write_volumes(shell: &Shell, options: &str) {
    shell.ok(&format!("rm -f v?; tar -c -M -L 10 {options} -F 'echo v$TAR_VOLUME >&$TAR_FD' -f v1 -C t $(ls t)"));
}

#[test]
fn members_that_span_volumes_are_whole() {
    if !program("tar") {
        return;
    }
    let shell = Shell::new(FILES);
    for options in ["--format=gnu", "--format=gnu -V weekly", "--format=posix", "--format=posix -V weekly"] {
        // The first volume ends in the first member, between the headers of the second, and in its content.
        for blocks in (13..20).step_by(by_tier(3, 1)) {
            shell.ok(&format!("head -c {} /dev/urandom > t/a; cd t; sha256sum * > ../sums", blocks * 512));
            write_volumes(&shell, options);
            let (_, _, error) = shell.run("veritar list --format sha256sum v? > listed");
            assert!(shell.read("listed") == shell.read("sums"), "{options} {blocks}: {error}");
            assert!(error.is_empty() || error.starts_with("warning: volume/stale-header"), "{error}");
        }
        shell.ok("veritar cat v1 d --volumes v? | cmp - t/d");
        // Without `--ignore-zeros`, tar may close the pipe before veritar has written the padding.
        shell.ok("veritar cat v1 --volumes v? | tar --ignore-zeros -xO d | cmp - t/d");
    }
}

#[test]
fn volumes_may_be_compressed_one_by_one() {
    let shell = Shell::new(FILES);
    write_volumes(&shell, "--format=gnu");
    shell.ok("gzip v?; veritar list --format sha256sum v?.gz | cmp - sums");
    shell.fails("truncate -s -4 v2.gz; veritar list v?.gz", 1, &["gzip/truncated", "v2.gz: "]);
}

#[test]
fn headers_that_gnu_tar_gets_wrong_are_passed_over() {
    // The second volume begins between the headers of `b`.
    let shell = Shell::new("mkdir t; cd t; head -c 7680 /dev/zero > a; seq 6000 > b; sha256sum * > ../sums");
    write_volumes(&shell, "--format=posix");
    let is_refused = shell.run("tar -xO -M $(printf -- '-f %s ' v?) < /dev/null").0 != 0;
    let (code, out, error) = shell.run("veritar list --format sha256sum v?");
    assert_eq!((code, out.as_bytes(), error.contains("volume/stale-header")), (0, &*shell.read("sums"), is_refused));
}

#[test]
fn sparse_files_span_volumes() {
    let shell = Shell::new("mkdir t; truncate -s 1M t/s; seq 6000 >> t/s; cd t; sha256sum * > ../sums");
    for format in ["gnu", "posix"] {
        write_volumes(&shell, &format!("--sparse --format={format}"));
        shell.ok("test -e v3; veritar list --format sha256sum v? | cmp - sums");
    }
}

#[test]
fn a_wrong_order_and_a_missing_volume_are_named() {
    let shell = Shell::new(FILES);
    for options in ["--format=gnu", "--format=gnu -V weekly", "--format=posix"] {
        write_volumes(&shell, options);
        for (volumes, message) in [
            ("v1 v3 v2 v4 v5", "put v2 after v1"),
            ("v1 v2 v4 v5", "the volume after v2 is missing"),
            ("v1 v2", "the volume after v2 is missing"),
            ("v2 v1 v3", "put v3 after v2"),
        ] {
            let out =
                shell.fails(&format!("veritar list --format sha256sum {volumes}"), 1, &["volume/sequence", message]);
            // The member that lacks a part has no digest.
            assert!(!out.contains("  b0"), "{options} {volumes}: {out}");
        }
        // What follows a lost volume can still be read.
        assert!(shell.fails("veritar list --format sha256sum v[3-9]", 3, &[]).contains(&shell.ok("cd t; sha256sum d")));
    }
    shell.ok("tar -cf one.tar t/c; tar -cf two.tar t/a; gzip -k one.tar two.tar");
    shell.fails("veritar cat one.tar --volumes two.tar > out", 1, &["two.tar begins an archive"]);
    assert_eq!(shell.ok("veritar list one.tar.gz two.tar.gz | grep -c ' t/'"), "2\n");
    assert_eq!(shell.fails("veritar list one.tar t/nothing", 4, &["volume t/nothing"]), "");
}

#[test]
fn parts_by_split_are_joined_outside_the_layers() {
    let shell = Shell::new(&format!("{FILES}; tar -cf ../t.tar *; gzip -k ../t.tar"));
    for (archive, bytes) in [("t.tar", 4096), ("t.tar", 333), ("t.tar.gz", 5000)] {
        shell.ok(&format!("rm -f x??; split -b {bytes} {archive}"));
        shell.ok("veritar list --format sha256sum x?? 2> errors | cmp - sums; cmp errors /dev/null");
    }
    shell.fails("veritar list xaa xac", 1, &["xac does not follow xaa"]);
    // Nothing in a plain tar shows that two parts of one member were swapped.
    shell.fails("split -b 5120 t.tar y; veritar list yaa yab yad yac ya[e-z]", 0, &["warning: volume/doubtful"]);
    let (encrypted, list) = (at(ENCRYPTED_UCP), format!("veritar list --passphrase-file {}", passphrase()));
    assert_eq!(shell.ok(&format!("split -n 3 {encrypted} z; {list} z??")), shell.ok(&format!("{list} {encrypted}")));
    // A volume that is a member of a tar is content, also at the start of a part.
    write_volumes(&shell, "--format=gnu");
    shell.ok("tar -cf outer.tar v2; split -b 512 outer.tar w; veritar cat waa v2 --volumes w?? | cmp - v2");
}

#[test]
fn each_volume_has_its_own_offsets_and_digests() {
    let shell = Shell::new(FILES);
    write_volumes(&shell, "--format=gnu");
    let lines = shell.lines("veritar list --format jsonl --file-offsets v?");
    let file = &lines[3]["file"];
    let (volume, offset) = (file["volume"].as_str().unwrap(), file["offset"].as_u64().unwrap());
    assert_ne!(volume, "v1");
    assert!(shell.read(volume)[usize::try_from(offset).unwrap()..].starts_with(b"d\0"), "{file}");
    assert_eq!(shell.ok("veritar list --archive-hash md5 v? | grep ^MD5"), shell.ok("md5sum --tag v?"));
}
