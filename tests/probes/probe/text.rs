//! The probe `text`, compared with the UTF-8 decoder of the standard library.

use proptest::prelude::*;
use veritar_probe::{ProbeResult, ProbeSettings, find_probe};

use super::{codes, run_probe};

fn set(name: &str, value: &str) -> ProbeSettings {
    ProbeSettings::from([(name.to_owned(), vec![value.to_owned()])])
}

fn read(content: &[u8]) -> ProbeResult {
    run_probe("text", "hub.yml", content, &ProbeSettings::new(), None)
}

fn facts(content: &[u8]) -> Vec<String> {
    read(content).facts().iter().map(|(name, value)| format!("{name}={value}")).collect()
}

#[test]
fn binary_data_is_reported_with_its_offset() {
    for (content, offset, problem) in [
        (&b"a\0b"[..], 1, "NUL byte"),
        (b"log\x1b[31mred", 3, "U+001B"),
        (b"\x7f", 0, "U+007F"),
        ("né\u{9b}2J".as_bytes(), 3, "U+009B"),
        (b"ab\xff", 2, "invalid UTF-8"),
        // Latin-1, an overlong slash, a surrogate, a value above U+10FFFF.
        (b"caf\xe9 au lait", 3, "invalid UTF-8"),
        (b"..\xc0\xaf", 2, "invalid UTF-8"),
        (b"x\xed\xa0\x80", 1, "invalid UTF-8"),
        (b"x\xf4\x90\x80\x80", 1, "invalid UTF-8"),
        // Truncated in a character.
        (b"ok \xe2\x82", 3, "invalid UTF-8"),
        (b"ok \xe2\x82\0", 3, "invalid UTF-8"),
    ] {
        let result = read(content);
        assert_eq!(codes(&result), ["text/not-text"], "{content:?}");
        let fault = &result.faults()[0];
        assert_eq!(fault.offset, Some(offset), "{content:?}");
        assert!(fault.message.contains(problem), "{}", fault.message);
        assert_eq!(result.facts(), []);
    }
    let result = run_probe("text", "x", "a: é".as_bytes(), &set("encoding", "ascii"), None);
    assert_eq!((codes(&result), result.faults()[0].offset), (vec!["text/not-text"], Some(3)));
}

#[test]
fn empty_file_is_allowed_unless_refused() {
    assert_eq!(facts(b""), ["line-ends=none", "lines=0"]);
    let result = run_probe("text", "x", b"", &set("empty", "refused"), None);
    assert_eq!(codes(&result), ["text/empty"]);
    assert_eq!(codes(&run_probe("text", "x", b"a", &set("empty", "refused"), None)), [""; 0]);
}

#[test]
fn reports_line_ends_and_lines() {
    for (content, ends, lines) in [
        (&b"one"[..], "none", 1),
        (b"one\n", "lf", 1),
        (b"one\ntwo", "lf", 2),
        (b"one\r\ntwo\r\n", "crlf", 2),
        (b"one\rtwo\r", "cr", 2),
        (b"one\r\ntwo\n", "mixed", 2),
        (b"one\n\n\r\r\n", "mixed", 4),
    ] {
        let expected = ["encoding=ascii".to_owned(), format!("line-ends={ends}"), format!("lines={lines}")];
        assert_eq!(facts(content), expected, "{content:?}");
    }
    assert_eq!(facts("\u{feff}ä\n".as_bytes())[0], "encoding=utf-8 with byte order mark");
    assert_eq!(facts("ä\u{feff}\n".as_bytes())[0], "encoding=utf-8");
}

#[test]
fn settings_are_checked() {
    let check = find_probe("text").unwrap().check_settings;
    assert_eq!(check(&set("encoding", "utf-8")), Ok(()));
    assert_eq!(check(&set("encoding", "utf-16")), Err("`encoding` must be \"utf-8\" or \"ascii\"".to_owned()));
    assert!(check(&set("empty", "yes")).is_err());
}

/// Text mixed with random characters and bytes.
fn pieces() -> impl Strategy<Value = Vec<u8>> {
    let piece = prop_oneof![
        "[a-z\\r\\n\\t]{0,4}".prop_map(String::into_bytes),
        any::<char>().prop_map(|letter| letter.to_string().into_bytes()),
        prop::collection::vec(any::<u8>(), 0..3),
    ];
    prop::collection::vec(piece, 0..8).prop_map(|pieces| pieces.concat())
}

proptest! {
    #[test]
    fn agrees_with_the_standard_library(content in pieces()) {
        let valid = match std::str::from_utf8(&content) {
            Ok(text) => text,
            Err(error) => std::str::from_utf8(&content[..error.valid_up_to()]).unwrap(),
        };
        let control = valid.char_indices().find(|(_, letter)| letter.is_control() && !"\t\r\n".contains(*letter));
        let expected = control.map(|(at, _)| at).or_else(|| (valid.len() < content.len()).then_some(valid.len()));
        let actual = read(&content).faults().first().and_then(|fault| fault.offset);
        prop_assert_eq!(actual, expected.map(|at| at as u64));
    }
}
