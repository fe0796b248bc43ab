//! Archives altered in transit: the cause is reported, and never a wrong one.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::Stdio;

use support::launch::tool;
use support::{by_tier, corpus, pieces, program, verify_source, whole};
use veritar_testkit::mangled::{crlf, frames, lines, random};
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{gzip, products};
use veritar_verify::{Outcome, Verdict};

/// The codes of the causes in `outcome`.
fn causes(outcome: &Outcome) -> BTreeSet<&'static str> {
    let ids = outcome.findings.iter().map(|finding| finding.code.id);
    ids.filter(|id| id.starts_with("mangled/") || matches!(*id, "source/other-archive" | "source/no-archive")).collect()
}

fn diagnose(bytes: &[u8]) -> BTreeSet<&'static str> {
    let outcome = verify_source("made", whole(bytes), 2);
    assert_eq!(outcome, verify_source("made", pieces(bytes, &[4093]), 1));
    causes(&outcome)
}

/// The output of `command` for `input`.
fn pipe_through(command: &[&str], input: &[u8]) -> Vec<u8> {
    let mut child = tool(command[0])
        .args(&command[1..])
        .env("LC_ALL", "C")
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (mut stdin, input) = (child.stdin.take().unwrap(), input.to_vec());
    let writer = std::thread::spawn(move || stdin.write_all(&input));
    let output = child.wait_with_output().unwrap();
    writer.join().unwrap().unwrap();
    assert!(output.status.success(), "{command:?}");
    output.stdout
}

#[test]
#[ignore = "nightly: tries many variants"]
fn random_damage_has_no_cause() {
    for name in
        ["good/ucp-mke-3.4.5.tar", "kept/registry-2.8.2.tar", "kept/swarm-20.10.24.tgz", "kept/ucp-mke-3.4.5.tar.gpg"]
    {
        let bytes = std::fs::read(corpus().join(name)).unwrap();
        // A Swarm's log has 64 MB of zeros, which take long.
        let steps = if name.contains("swarm") { 12 } else { 60 };
        // The kind of damage depends on the remainder by four.
        for step in (0..steps).step_by(by_tier(5, 1)) {
            let at = bytes.len() * step / steps;
            let mut changed = bytes.clone();
            match step % 4 {
                0 => changed[at] ^= 1 << (step % 8),
                1 => drop(changed.drain(at..at + 7)),
                2 => drop(changed.splice(at..at, random(13, step as u64))),
                _ => drop(changed.splice(at..(at + 600).min(bytes.len()), random(600, step as u64))),
            }
            assert_eq!(causes(&verify_source(name, whole(&changed), 1)), BTreeSet::new(), "{name} hit at {at}");
        }
    }
    for seed in 0..by_tier(50, 300) {
        assert_eq!(causes(&verify_source("random", whole(&random(20_000, seed)), 1)), BTreeSet::new(), "seed {seed}");
    }
}

#[test]
fn text_with_crlf_is_not_mistaken_for_changed_line_endings() {
    let mut tar = Tarball::default();
    for index in 0..20 {
        tar = tar.file(&format!("part-{index}.ini"), "[section]\r\nkey=value\r\n".repeat(30).as_bytes());
    }
    let good = tar.end();
    let mut flipped = good.clone();
    flipped[3 * 1536 + 5] ^= 1;
    assert_eq!(diagnose(&flipped), BTreeSet::new());
    // Inserted bytes misalign the headers, but are no line endings.
    let mut misaligned = good.clone();
    misaligned.splice(3 * 1536 + 600..3 * 1536 + 600, *b"12345");
    assert_eq!(diagnose(&misaligned), BTreeSet::new());
    // The same in gzip without compression.
    let mut stored = Vec::new();
    let mut encoder = flate2::write::GzEncoder::new(&mut stored, flate2::Compression::none());
    encoder.write_all(&good).unwrap();
    encoder.finish().unwrap();
    let at = stored.len() - 5;
    stored[at] ^= 1;
    assert_eq!(diagnose(&stored), BTreeSet::new());
}

#[test]
fn zeros_in_compressed_data_are_not_mistaken_for_lost_pages() {
    // A file full of zeros compresses to runs of zeros.
    let mut packed = gzip(&Tarball::default().file("random", &random(3_000, 7)).file("zeros", &vec![0; 8 << 20]).end());
    assert!(packed.windows(1024).any(|window| window.iter().all(|byte| *byte == 0)));
    let end = packed.len();
    packed[end - 6] ^= 1;
    assert_eq!(diagnose(&packed), BTreeSet::new());
    assert_eq!(diagnose(&packed[..end / 2]), BTreeSet::new());
}

#[test]
fn changed_line_endings_in_compressed_data() {
    let packed = gzip(&Tarball::default().file("random", &random(40_000, 3)).end());
    let stripped: Vec<u8> = packed.iter().copied().filter(|byte| *byte != b'\r').collect();
    assert_eq!(diagnose(&stripped), BTreeSet::from(["mangled/carriage-returns"]));
    assert_eq!(diagnose(&crlf(&packed)), BTreeSet::from(["mangled/newlines"]));
    // A short piece is not enough evidence.
    assert_eq!(diagnose(&stripped[..4_000]), BTreeSet::new());
}

#[test]
fn reported_repairs_restore_the_archive() {
    let good = lines(12, false).end();
    let mangled = frames(&good, 1500, "level=warning msg=x\n");
    assert_eq!(diagnose(&mangled), BTreeSet::from(["mangled/docker-stream"]));
    for (name, first) in [("bad/http-response.tar", 53), ("bad/log-before.tar", 80)] {
        let bytes = std::fs::read(corpus().join(name)).unwrap();
        let outcome = verify_source(name, whole(&bytes[first - 1..]), 1);
        assert_eq!(outcome.verdict, Verdict::Pass, "{name} from byte {first} on");
    }
    let between = std::fs::read(corpus().join("bad/log-between.tar")).unwrap();
    let undone = [&between[..2048], &between[2048 + 84..]].concat();
    let outcome = verify_source("undone", whole(&undone), 1);
    let damage = outcome.findings.iter().find(|finding| finding.code.id.starts_with("tar/"));
    assert!(damage.is_none() && outcome.inventory.entries == 5, "{:?}", outcome.findings);
}

/// What a web server on this machine receives from `curl` with `arguments`.
fn upload(arguments: &[&str]) -> Vec<u8> {
    let listener = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}/", listener.local_addr().unwrap());
    let mut client =
        tool("curl").args(["--silent", "--noproxy", "*", "--max-time", "10"]).args(arguments).arg(url).spawn().unwrap();
    let (mut stream, _) = listener.accept().unwrap();
    let mut request = Vec::new();
    let mut buffer = [0; 4096];
    let content = loop {
        let end = request.windows(4).position(|bytes| bytes == b"\r\n\r\n").map(|end| end + 4);
        let header = String::from_utf8_lossy(&request[..end.unwrap_or(0)]).to_ascii_lowercase();
        let length = header.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse::<usize>().ok());
        if let (Some(end), Some(length)) = (end, length)
            && request.len() >= end + length
        {
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n").unwrap();
            break request.split_off(end);
        }
        let count = std::io::Read::read(&mut stream, &mut buffer).unwrap();
        assert!(count > 0, "curl ended early");
        request.extend_from_slice(&buffer[..count]);
    };
    assert!(client.wait().unwrap().success());
    content
}

#[test]
fn files_sent_by_curl_as_text_are_recognised() {
    if !program("curl") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let tar = Tarball::default().file("random", &random(60_000, 5)).end();
    for (name, bytes) in
        [("a.tar", &tar), ("a.tar.gz", &gzip(&tar)), ("a.tar.gpg", &veritar_testkit::encrypt(&gzip(&tar)))]
    {
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).unwrap();
        let argument = format!("@{}", path.display());
        assert_eq!(diagnose(&upload(&["--data", &argument])), BTreeSet::from(["mangled/curl-data"]), "{name}");
        assert!(upload(&["--data-binary", &argument]) == *bytes, "{name}");
    }
}

#[test]
fn text_between_members_is_named() {
    let folder = tempfile::tempdir().unwrap();
    let good = Tarball::default().file("one", &random(700, 1)).file("two", &random(900, 2)).file("three", b"3").end();
    std::fs::write(folder.path().join("a.tar"), &good).unwrap();
    // dd writes its progress to standard error, which `2>&1` mixes into the archive.
    let shell = |script: &str| tool("sh").args(["-c", script]).current_dir(folder.path()).output().unwrap().stdout;
    let bars = [
        shell("dd if=a.tar of=/dev/null bs=512 status=progress 2>&1"),
        b"\r 1.20MiB 0:00:01 [1.19MiB/s] [====>      ] 25% ETA 0:00:03".to_vec(),
        "\r\u{280b} Backing up \u{2588}\u{2588}\u{2591} 63%".as_bytes().to_vec(),
    ];
    for bar in bars {
        // After the member of three blocks, and before everything.
        let between = [&good[..1536], &bar, &good[1536..]].concat();
        assert_eq!(diagnose(&between), BTreeSet::from(["mangled/log-text"]), "{}", bar.escape_ascii());
        let before = verify_source("before", whole(&[&bar[..], &good].concat()), 1);
        let message = &before.findings[0].message;
        assert_eq!(
            (before.verdict, causes(&before)),
            (Verdict::Fail, BTreeSet::from(["mangled/log-text"])),
            "{message}"
        );
        assert!(message.contains(&format!("`tail --bytes=+{}` extracts it", bar.len() + 1)), "{message}");
    }
    // Names of members, and an empty line.
    for (text, packed) in [("etc/\netc/hosts\n", gzip(&good)), ("\n", gzip(&good)), ("\n", good.clone())] {
        assert_eq!(diagnose(&[text.as_bytes(), &packed].concat()), BTreeSet::from(["mangled/log-text"]), "{text:?}");
    }
    let encrypted = std::fs::read(corpus().join("kept/ucp-mke-3.4.5.tar.gpg")).unwrap();
    let banner = [b"Welcome to this host\n", &encrypted[..]].concat();
    assert_eq!(diagnose(&banner), BTreeSet::from(["mangled/log-text"]));
    // The end of a text file whose beginning lost bytes is no foreign text.
    let text = Tarball::default().file("notes", &b"some notes\n".repeat(1024)).file("two", b"2").end();
    let lost = [&text[..600], &text[607..]].concat();
    assert_eq!(diagnose(&lost), BTreeSet::new());
    let added = [&text[..600], b"1234567", &text[600..]].concat();
    assert_eq!(diagnose(&added), BTreeSet::new());
}

#[test]
fn later_parts_of_a_tar_are_named() {
    let good = Tarball::default().file("one", &random(3000, 1)).file("two", &random(900, 2)).end();
    let part = verify_source("part", whole(&good[1000..]), 1);
    let message = &part.findings[0].message;
    assert!(part.verdict == Verdict::Inconclusive && message.contains("byte 2584"), "{message}");
}

#[test]
fn files_of_other_encryption_are_told_how_to_go_on() {
    if !program("openssl") {
        return;
    }
    let tar = Tarball::default().file("random", &random(20_000, 5)).end();
    let encrypted = pipe_through(&["openssl", "enc", "-aes-256-ctr", "-nosalt", "-pbkdf2", "-k", "secret"], &tar);
    let outcome = verify_source("backup.enc", whole(&encrypted), 1);
    assert_eq!(outcome.verdict, Verdict::Inconclusive);
    let [finding] = outcome.findings.as_slice() else { panic!("{:?}", outcome.findings) };
    assert!(finding.message.contains("another program may have encrypted it"), "{finding:?}");
    assert!(finding.fix().contains("decrypt it and pipe the result"), "{finding:?}");
}

#[test]
fn changes_by_common_programs_are_recognised() {
    if !["sed", "iconv", "base64", "tar"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    for index in 0..6 {
        std::fs::write(folder.path().join(format!("{index}.conf")), "key = value\n".repeat(100)).unwrap();
    }
    for format in ["--format=gnu", "--format=pax"] {
        let made = tool("tar").args([format, "--create", "--file", "-", "."]).current_dir(folder.path()).output();
        let good = made.unwrap().stdout;
        let mangled = pipe_through(&["sed", "s/$/\\r/"], &good);
        assert_eq!(diagnose(&mangled), BTreeSet::from(["mangled/newlines"]), "{format}");
    }
    let packed = gzip(&products::pack(&products::mke()));
    assert_eq!(diagnose(&pipe_through(&["sed", "s/$/\\r/"], &packed)), BTreeSet::from(["mangled/newlines"]));
    assert_eq!(diagnose(&pipe_through(&["base64"], &packed)), BTreeSet::from(["mangled/base64"]));
    for page in ["ISO-8859-1", "CP437", "CP1252"] {
        // Five byte values are undefined in CP1252.
        let defined: Vec<u8> =
            packed.iter().copied().filter(|byte| ![0x81, 0x8D, 0x8F, 0x90, 0x9D].contains(byte)).collect();
        let made = pipe_through(&["iconv", &format!("--from-code={page}"), "--to-code=UTF-16"], &defined);
        assert_eq!(diagnose(&made), BTreeSet::from(["mangled/text-encoding"]), "{page}");
    }
}
