//! Accepts the padding of tapes and the links of old programs, unless they can hide something.

use support::programs;
use support::shell::Shell;
use tar::{EntryType, Header};

use super::LOCKS;

#[test]
fn padding_after_openssl_needs_an_inner_checksum() {
    if !programs(&["openssl"]) {
        return;
    }
    let shell = Shell::new("seq 200000 > rows");
    for record in ["10240", "1M"] {
        for (pipeline, exit) in [("gzip | lock", 0), ("lock", 1), ("gzip | lock | head -c -32", 1)] {
            let script = format!(
                "{LOCKS} tar -c rows | {pipeline} | dd bs={record} iflag=fullblock conv=sync status=none > a.enc
                rm -rf out; veritar extract a.enc --passphrase-file key --to out; cmp rows out/rows"
            );
            assert_eq!(shell.run(&script).0, exit, "{pipeline}, {record}");

            if exit == 0 {
                assert!(
                    shell
                        .ok("veritar verify a.enc --allow-unknown --passphrase-file key --format json")
                        .contains("\"openssl/padding\"")
                );
            }
        }
    }
}

fn header(name: &str, kind: EntryType, size: u64) -> Vec<u8> {
    fill(Header::new_gnu(), name, kind, size)
}

fn fill(mut header: Header, name: &str, kind: EntryType, size: u64) -> Vec<u8> {
    header.set_path(name).unwrap();
    header.set_entry_type(kind);
    if kind == EntryType::Link {
        header.set_link_name("a").unwrap();
    }
    header.set_size(size);
    header.set_mode(0o644);
    header.set_cksum();
    header.as_bytes().to_vec()
}

#[test]
fn a_hard_link_may_state_a_size_that_hides_nothing() {
    let file = |name| [header(name, EntryType::Regular, 512), vec![b'x'; 512]].concat();
    let shell = Shell::new("");
    for (size, payload, exit) in [
        (512, vec![], 0),
        (1 << 20, vec![], 0),
        (1024, vec![], 1),
        (2048, vec![], 1),
        (512, vec![b'x'; 512], 1),
        (1024, vec![0; 1024], 1),
    ] {
        let link = header("b", EntryType::Link, size);
        shell.write("a.tar", &[file("a"), link, payload, file("c"), file("d"), vec![0; 1024]].concat());
        shell.fails("veritar verify --allow-unknown a.tar", exit, &[]);
        if exit == 0 {
            shell
                .ok("rm -rf own tar; mkdir tar; tar -xf a.tar -C tar; veritar extract a.tar --to own; diff -r own tar");
        }
    }
}

#[test]
fn a_hard_link_with_a_size_fails_where_bsdtar_overwrites_its_target() {
    if !programs(&["bsdtar"]) {
        return;
    }
    let ustar = |name, kind, size| fill(Header::new_ustar(), name, kind, size);
    let file = |name| [ustar(name, EntryType::Regular, 512), vec![b'x'; 512]].concat();
    let mut pax_header = [ustar("pax", EntryType::XHeader, 13), b"13 mtime=1.5\n".to_vec()].concat();
    pax_header.resize(1024, 0);

    let shell = Shell::new("head -c 512 /dev/zero | tr '\\0' x > original");
    let (mode, size, magic) = (100, 124, 257);
    // What comes first, the bytes that replace a part of the link's header, and the exit code.
    let cases: [(&[u8], usize, &[u8], i32); 7] = [
        (&[], magic, b"ustar\x0000", 0),
        (&pax_header, magic, b"ustar\x0000", 1),
        (&[], magic, b"ustar  \0", 0),
        (&[], magic, b"ustar\0\0\0", 1),
        (&[], size, b"    1000 \0\0\0", 0),
        (&[], size, b"1000\0", 1),
        (&[], mode, b"644\0", 1),
    ];
    for (start, offset, bytes, exit) in cases {
        let mut link = Header::new_ustar();
        link.as_mut_bytes().copy_from_slice(&ustar("b", EntryType::Link, 512));
        link.as_mut_bytes()[offset..][..bytes.len()].copy_from_slice(bytes);
        link.set_cksum();
        shell.write("a.tar", &[start, &file("a"), link.as_bytes(), &file("c"), &[0; 1024]].concat());
        assert_eq!(shell.run("rm -f a b c; bsdtar -xf a.tar 2> log || true; cmp a original").0, exit);
        assert!(shell.fails("veritar verify --verbose --allow-unknown a.tar", exit, &[]).contains("link-with-size"));
    }
}
