//! Causes are distinguished from each other, and quoted text is escaped.

use super::*;

fn diagnosed_code(head: &[u8]) -> Option<&'static str> {
    diagnose(head, &|_| false).map(|cause| cause.code.id)
}

#[test]
fn causes_are_distinguished() {
    for (head, expected) in [
        (&b""[..], "source/empty"),
        (&[0; 100], "mangled/zeros"),
        (b"\x01\0\0\0\0\0\x02\0rest", "mangled/docker-stream"),
        (b"<!DOCTYPE html><html>", "mangled/error-page"),
        (b"\n  <html lang=en>", "mangled/error-page"),
        (b"<?xml version='1.0'?><Error><Code>AccessDenied</Code></Error>", "mangled/error-page"),
        (b"{\"message\":\"unauthorized\"}", "mangled/json-message"),
        (b"\xEF\xBB\xBF{ \"errors\": [] }", "mangled/json-message"),
        (b"{\"result\":{\"remaining_bytes\":\"0\",\"blob\":\"AAECAw==\"}}", "mangled/base64"),
        (b"{ \"PostgreSQL-Backup-Manifest-Version\": 1,\n\"Files\": [", "source/no-archive"),
        (b"{\"schema\":1,\"tool\":{\"name\":\"veritar\"},\"message\":\"\"}", "source/no-archive"),
        (b"[{\"Id\":\"4f5\",\"Created\":\"2026-01-01\"}]", "source/no-archive"),
        (b"d41d8cd98f00b204e9800998ecf8427e  a.tar\n", "source/no-archive"),
        (b"time=\"2021-09-13T16:11:50Z\" level=info msg=x", "mangled/log-text"),
        (b"\x1b[36mINFO\x1b[0m[0003] Creating backup", "mangled/log-text"),
        (b"INFO[0003] Creating backup", "mangled/log-text"),
        (b"2021/09/13 16:11:50 starting", "mangled/log-text"),
        (b"docker: Error response from daemon: conflict.", "mangled/log-text"),
        (b"sh: 1: dokcer: not found\n", "mangled/log-text"),
        (b"HTTP/1.1 502 Bad Gateway\r\n\r\n", "mangled/http-response"),
        (b"version https://git-lfs.github.com/spec/v1\n", "mangled/git-lfs-pointer"),
        (b"\x1f\xef\xbf\xbd\x08\0\0\0\0\0", "mangled/text-encoding"),
        (b"H4sIAAAAAAACA+3BMQEAAADCoPVPbQwfoAAAAAAAAAAA", "mangled/base64"),
        (b"PK\x03\x04\x14\0\0\0\x08\0", "source/other-archive"),
        (b"\x7FELF\x02\x01\x01\0", "source/no-archive"),
        (b"070701rest", "source/other-archive"),
        (b"PGDMP\x01\x0E\0", "source/other-archive"),
        (b"\xFF\x06\0\0sNaPpY", "source/other-archive"),
        (b"BORG_SEG", "source/other-archive"),
        (b"]\0\0\x80\0\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\0", "source/other-archive"),
        (b"SQLite format 3\0", "source/other-archive"),
        (b"-----BEGIN RSA PRIVATE KEY-----\n", "source/no-archive"),
        (b"H4sI is how base64 of gzip begins", "source/no-archive"),
        (b"the input device is not a TTY\n", "source/no-archive"),
        (b"Killed\n", "source/no-archive"),
        (b"{ nothing", "source/no-archive"),
        (b"Password: ", "source/no-archive"),
    ] {
        assert_eq!(diagnosed_code(head), Some(expected), "{}", head.escape_ascii());
    }
    for head in [
        &b"SELECT 1;\nTRUNCATE x;\n"[..],
        b"text",
        b"\x01\0\0\0\0\0\0\0",
        b"PK",
        b"x\x9C is no zlib stream",
        b"]\0\0\x81\0\xFF\xFF\xFF\xFF\xFF\xFF\xFF\xFF\0",
        b"PK\x03\x04\x14\x7F",
        b"{\"\x01\x02",
        b"{\"\xFF\xFF",
        b"\xFF\xFEab",
    ] {
        assert_eq!(diagnosed_code(head), None, "{}", head.escape_ascii());
    }
}

#[test]
fn binary_data_as_utf_8_is_recognised() {
    let mut state = 1_u32;
    let mut random = || {
        state = state.wrapping_mul(1_664_525).wrapping_add(1_013_904_223);
        char::from(state.to_be_bytes()[0])
    };
    let text: String = "\u{1f}\u{8b}\u{8}".chars().chain((0..5_000).map(|_| random())).collect();
    let message = |text: &str| diagnose(text.as_bytes(), &|_| false).map(|cause| cause.message);
    assert!(message(&text).unwrap().ends_with("--to-code=ISO-8859-1` restores it"));
    // Windows-1252 has other characters for some bytes.
    let converted = text.replace('\u{80}', "€");
    assert!(message(&converted).unwrap().ends_with("they cannot be restored exactly"));
    assert!(message(&"Grüße aus Köln. ".repeat(100)).unwrap().contains("short text"));
    assert_eq!(message(&"Grüße aus Köln. ".repeat(10_000)), None);
    assert_eq!(message(&"Привет, мир\0\0\0".repeat(100)), None);
}

#[test]
fn quoted_text_is_short_and_escaped() {
    let line = format!("INFO[0001] \x1b[2J{}", "x".repeat(200));
    let cause = diagnose(line.as_bytes(), &|_| false).unwrap();
    assert!(cause.message.contains("\\x1b[2J") && !cause.message.contains('\x1b'), "{}", cause.message);
    assert!(cause.message.len() < 100, "{}", cause.message);
}

#[test]
fn runs_of_zeros_do_not_depend_on_chunks() {
    use veritar_io::{Source, SplitSource};
    let mut bytes: Vec<u8> = (0..20_000_u32).map(|number| u8::try_from(number % 255 + 1).unwrap()).collect();
    for (from, to) in [(500, 1100), (4096, 8192), (9000, 9511), (12_287, 13_000), (19_000, 20_000)] {
        bytes.get_mut(from..to).unwrap().fill(0);
    }
    let messages = |chunk_size: usize| {
        let trace = InputTrace::default();
        let source: Box<dyn Source> = Box::new(SplitSource::split(bytes.clone(), &[chunk_size]));
        TracedInput::new(Box::new(source), &trace).skip(u64::MAX).unwrap();
        trace.zeros_in_encrypted_data()
    };
    let expected = messages(20_000);
    assert!(expected.contains("600 zeros") && expected.contains("3 more"), "{expected}");
    for chunk_size in [1, 2, 511, 512, 513, 4097] {
        assert_eq!(messages(chunk_size), expected, "in chunks of {chunk_size}");
    }
}
