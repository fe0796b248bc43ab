//! Archives of old programs, compared with what GNU tar and unzip extract from them.

use support::programs;
use support::shell::Shell;

const BLOCK_BYTES: usize = 512;

/// Writes an archive as the tar of 4.3BSD does: through a buffer that is never cleared, and that the whole records of a
/// large file bypass.
struct BsdTar {
    buffer: Vec<u8>,
    used: usize,
    out: Vec<u8>,
}

impl BsdTar {
    fn of_files(record_blocks: usize, file_blocks: &[usize]) -> Vec<u8> {
        let mut tar = Self { buffer: vec![0; record_blocks * BLOCK_BYTES], used: 0, out: Vec::new() };
        for (number, blocks) in file_blocks.iter().enumerate() {
            let content: String = (0..blocks * 32).map(|line| format!("{number:3} {line:11}\n")).collect();
            tar.write(&header(&format!("file{number}"), content.len(), "", b"\0 "));
            tar.write(content.as_bytes());
        }
        tar.write(&header("link", file_blocks[0] * BLOCK_BYTES, "file0", b"\0 "));
        tar.write(&[0; BLOCK_BYTES]);
        tar.write(&[0; BLOCK_BYTES]);
        if tar.used > 0 {
            tar.out.extend(&tar.buffer);
        }
        tar.out
    }

    fn write(&mut self, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let piece = bytes.split_off(..bytes.len().min(self.buffer.len() - self.used)).unwrap();
            if piece.len() == self.buffer.len() {
                self.out.extend(piece);
                continue;
            }
            self.buffer[self.used..][..piece.len()].copy_from_slice(piece);
            self.used = (self.used + piece.len()) % self.buffer.len();
            if self.used == 0 {
                self.out.extend(&self.buffer);
            }
        }
    }
}

fn header(name: &str, size: usize, link: &str, checksum_end: &[u8]) -> Vec<u8> {
    let kind = if link.is_empty() { '\0' } else { '1' };
    let fields = format!("{name:\0<100}   644 \0     0 \0     0 \0{size:11o} {:11o}         {kind}{link}", 600_000_000);
    let mut block = format!("{fields:\0<512}").into_bytes();
    let sum: u32 = block.iter().copied().map(u32::from).sum();
    block[148..156].copy_from_slice(&[format!("{sum:6o}").as_bytes(), checksum_end].concat());
    block
}

const AGREES_WITH_TAR: &str = "rm -rf ours theirs; mkdir theirs; tar -xf old.tar -C theirs
    veritar extract old.tar --to ours; diff -r ours theirs
    rm -r ours; veritar extract --salvage old.tar --to ours; diff -r ours theirs
    gzip -1 < old.tar | veritar list --format names - | cmp - <(tar -tf old.tar)
    veritar verify --allow-unknown --verbose old.tar";

#[test]
fn leftovers_are_no_damage_but_anything_else_after_the_end_is() {
    let shell = Shell::new("true");
    for (record_blocks, files) in [(20, &[9, 3, 2, 6][..]), (16, &[3, 44]), (112, &[70, 30, 20]), (20, &[9, 2012])] {
        let mut tar = BsdTar::of_files(record_blocks, files);
        shell.write("old.tar", &tar);
        assert!(shell.ok(AGREES_WITH_TAR).contains("tar/leftovers"), "{files:?}");

        shell.fails("{ cat old.tar; seq 500; } | veritar verify --allow-unknown -", 1, &[]);
        let twice = shell.fails("cat old.tar old.tar | veritar list --format names -", 1, &["tar/second-archive"]);
        assert_eq!(twice, shell.ok("tar -tf old.tar").repeat(2));
        *tar.last_mut().unwrap() ^= 1;
        shell.write("old.tar", &tar);
        shell.fails("veritar verify --allow-unknown old.tar", 1, &[]);
    }
}

#[test]
fn only_the_tar_of_coherent_may_omit_the_end_marker() {
    let shell = Shell::new("true");
    let tar = |checksum_end| [header("file", BLOCK_BYTES, "", checksum_end), vec![b'x'; BLOCK_BYTES]].concat();
    shell.write("old.tar", &tar(b" \0"));
    assert!(shell.ok(AGREES_WITH_TAR).contains("tar/unmarked-end"));
    shell.fails("head -c 900 old.tar | veritar verify --allow-unknown -", 1, &[]);
    shell.write("old.tar", &tar(b"\0 "));
    shell.fails("veritar verify --allow-unknown old.tar", 1, &[]);
}

#[test]
fn only_the_dump_of_an_old_program_may_omit_the_end_marker() {
    let shell = Shell::new("true");
    for (head, code) in [
        ("-- MySQL dump 9.11", 3),
        ("-- MySQL dump 10.11", 1),
        ("-- MySQL dump 10.9\n/*!40111 SET @OLD_SQL_NOTES=@@SQL_NOTES, SQL_NOTES=0 */;", 1),
        ("--\n-- PostgreSQL database dump\n--\n\n-- TOC entry 3 (OID 17142)", 3),
        ("--\n-- PostgreSQL database dump\n--\n\n-- TOC entry 3 (class 1259 OID 17142)", 1),
    ] {
        shell.write(
            "old.sql",
            format!("{head}\n--\n\nCREATE TABLE t (id int);\nINSERT INTO t VALUES (1);\n").as_bytes(),
        );
        shell.fails("veritar verify old.sql", code, &[]);
        shell.fails("head -c -4 old.sql | veritar verify -", 1, &[]);
    }
}

/// Defines `write`, which makes a zip file without zip64 from members as `(method, data, crc, size)`.
const ZIP_WRITER: &str = r#"
import struct, zlib
def write(members, flags, start=b''):
    body, directory = start, b''
    for number, (method, data, crc, size) in enumerate(members):
        sums, name = struct.pack('<III', crc, len(data), size % 2**32), b'%d' % number
        fields = lambda sums: struct.pack('<5H', 20, flags, method, 0, 0x1421) + sums + struct.pack('<HH', 1, 0)
        directory += b'PK\1\2\24\0' + fields(sums) + struct.pack('<HHHII', 0, 0, 0, 32, len(body)) + name
        body += b'PK\3\4' + (fields(bytes(12)) + name + data + sums if flags & 8 else fields(sums) + name + data)
    end = struct.pack('<4HIIH', 0, 0, len(members), len(members), len(directory), len(body), 0)
    open('old.zip', 'wb').write(body + directory + b'PK\5\6' + end)
text = b'an old program\r\n' * 10
crc = zlib.crc32(text)
def codes(values): return sum(value << 9 * index for index, value in enumerate(values)).to_bytes(180, 'little')
"#;

#[test]
fn old_forms_of_zip_have_the_content_that_unzip_extracts() {
    if !programs(&["python3", "unzip"]) {
        return;
    }
    let shell = Shell::new("true");
    for call in [
        "write([(1, codes(text), crc, 160)], 0)",
        r"write([(6, b'\x03\xf5\xf5\xf5\xf5' * 2 + codes(byte << 1 | 1 for byte in text), crc, 160)], 0)",
        "write([(0, text, crc, 160)] * 2, 8)",
        "write([(0, text, crc, 160)], 0, b'PK00')",
        r"write([(0, text, crc, 160)], 0, b'PK\7\10')",
    ] {
        shell.write("make.py", format!("{ZIP_WRITER}{call}").as_bytes());
        let expected = shell.ok("python3 make.py; unzip -p old.zip 0");
        for command in ["veritar cat old.zip 0", "cat old.zip | veritar cat - 0"] {
            assert_eq!(shell.run(command), (0, expected.clone(), String::new()), "{call}");
        }
        shell.fails("printf X | dd of=old.zip bs=1 seek=90 conv=notrunc; veritar list old.zip", 1, &[]);
    }
}

#[test]
#[ignore = "nightly: inflates 4 GiB several times"]
fn the_size_of_a_zip_member_may_be_stored_modulo_4_gib() {
    if !programs(&["python3"]) {
        return;
    }
    let large = "
piece, deflate, crc = text * 100000, zlib.compressobj(1, 8, -15), 0
for _ in range(269): crc = zlib.crc32(piece, crc)
data = (deflate.compress(piece) + deflate.flush(zlib.Z_FULL_FLUSH)) * 269 + deflate.flush()
write([(8, data, crc, len(piece) * 269)], 8)";
    let shell = Shell::new("true");
    shell.write("make.py", format!("{ZIP_WRITER}{large}").as_bytes());
    shell.ok("python3 make.py");
    for command in ["veritar cat old.zip 0 | wc -c", "cat old.zip | veritar cat - 0 | wc -c"] {
        assert_eq!(shell.fails(command, 0, &["zip/wrapped-size"]), format!("{}\n", 16_000_000_u64 * 269));
    }
}

#[test]
fn encrypted_members_are_reported_once_and_are_not_damaged() {
    if !programs(&["zip"]) {
        return;
    }
    let shell = Shell::new("seq 900 | split -l 30; seq 9 > open; zip -q a.zip open; zip -q -P example a.zip x*");
    assert_eq!(shell.run("veritar list a.zip").2.lines().count(), 1);
    let report = shell.fails("veritar extract --salvage a.zip --to out", 3, &[]);
    assert!(!report.contains("damage"), "{report}");
    shell.ok("cmp open out/open; test -z \"$(find out -name 'x*')\"");
}

#[test]
fn all_commands_take_the_copy_that_tar_extracts() {
    for size in ["4", "33M"] {
        let shell = Shell::new(&format!(
            "echo old > notes; tar -cf a.tar notes; echo new > notes; truncate -s {size} notes; tar -rf a.tar notes"
        ));
        shell.ok("rm notes; tar -xf a.tar; veritar cat a.tar notes | cmp - notes");
        shell.fails("cat a.tar | veritar cat - notes", 3, &["2 times"]);
        shell.fails("veritar find --content old a.tar", 0, &["only an earlier copy"]);
        let found = shell.fails("touch later; tar -c later >> a.tar; veritar find later a.tar", 1, &[]);
        assert!(found.contains("a.tar"), "{found}");
    }
}

#[test]
fn text_is_found_in_the_encodings_that_iconv_writes() {
    let shell = Shell::new(
        "{ seq 30000; echo 'Grüße aus Köln'; } > UTF-8; iconv -f UTF-8 -t UTF-16 UTF-8 > UTF-16
         iconv -f UTF-8 -t LATIN1 UTF-8 > latin1; echo %PDF-1.4 > scan; tar -czf a.tar.gz UTF-* latin1 scan",
    );
    for (option, expected) in [("", 2), ("--charset latin1", 3)] {
        let command = format!("veritar find --content '^Grüße.*ln$' a.tar.gz --format jsonl {option}");
        let found = shell.fails(&command, 0, &["not searched: the text of 1 document"]);
        assert_eq!(found.lines().filter(|line| line.contains("30001")).count(), expected, "{found}");
    }
    shell.fails("veritar find --charset latin1 --content Ã a.tar.gz", 1, &[]);
}

#[test]
fn a_document_is_found_by_its_text_and_not_by_its_markup() {
    if !programs(&["zip"]) {
        return;
    }
    let shell = Shell::new(
        "mkdir word; echo '<w:p><w:t>in</w:t><w:bold/><w:t>voice 7</w:t></w:p>' > word/document.xml
         zip -qr offer.docx word; tar -cf a.tar offer.docx",
    );
    let found = shell.lines("veritar find --nested --content 'invoice 7' '*.docx' a.tar --format jsonl");
    assert_eq!(found[0]["path"], "offer.docx");
    assert!(shell.ok("sha256sum offer.docx").starts_with(found[0]["sha256"].as_str().unwrap()));
    shell.ok("veritar find --content 'invoice 7' offer.docx");
    shell.fails("veritar find --nested --content bold a.tar", 1, &[]);
    shell.fails("veritar find --content 'invoice 7' a.tar", 1, &["--nested"]);
    shell.fails("veritar find --nested --content 'invoice 7' a.tar --limit nested-archives=0", 3, &["offer.docx"]);
}
