//! The probe `json`, compared with Python's parser and the examples of RFC 6901.

use std::io::Write as _;
use std::process::Stdio;

use support::launch::tool;
use support::program;
use veritar_core::Limits;
use veritar_probe::{Evidence, ProbeInput, ProbeResult, ProbeSettings, find_probe};

use super::{codes, run_probe};

fn settings(of: &[(&str, &[&str])]) -> ProbeSettings {
    of.iter().map(|(name, values)| ((*name).to_owned(), values.iter().map(|v| (*v).to_owned()).collect())).collect()
}

fn json(content: &[u8], of: &[(&str, &[&str])]) -> ProbeResult {
    run_probe("json", "rethink/blobs/0", content, &settings(of), None)
}

/// Valid and invalid documents.
fn documents() -> Vec<Vec<u8>> {
    let mut all: Vec<Vec<u8>> = [
        r#"{}"#,
        r#"[]"#,
        "0",
        "-0",
        "-1.5e-3",
        "1E+2",
        "true",
        "null",
        r#""""#,
        " \t\r\n{ } \n",
        r#"{"a":[1,{"b":null}]}"#,
        r#""\u00e9\ud83d\ude00\n\/""#,
        "\"é\u{10FFFF}\"",
        r#"{"":0}"#,
        "18446744073709551616",
        "123456789012345678901234567890",
        "1.7976931348623157e308",
        "1e-999",
        r#"{"a":1,"a":2}"#,
        "[1, 2 ,3]",
        "",
        " ",
        "{",
        "}",
        "[1,]",
        "[,1]",
        "{\"a\":1,}",
        "{a:1}",
        "{'a':1}",
        "[1 2]",
        "{\"a\" 1}",
        "{\"a\"}",
        "01",
        "-",
        "+1",
        ".5",
        "1.",
        "1e",
        "0x10",
        "NaN",
        "Infinity",
        "-Infinity",
        "nul",
        "True",
        "\"a",
        "\"\\x\"",
        "\"\\u12\"",
        "\"\\u12g4\"",
        "\"a\nb\"",
        "\"a\tb\"",
        "\"a\u{7f}b\"",
        "[] []",
        "{}{}",
        "1 2",
        "{} x",
        "// comment\n{}",
        "[1] // comment",
        "/**/1",
        "\u{feff}{}",
        "\u{a0}1",
        "[\u{c}1]",
        "\"\0\"",
        "{\"a\":1\0}",
        "\0",
    ]
    .iter()
    .map(|text| text.as_bytes().to_vec())
    .collect();
    all.extend(
        [&b"\"\xFF\""[..], b"\"\xC3\"", b"\xEF\xBB", b"\"\xED\xA0\x80\"", b"\"\xC0\x80\"", b"{\"\xE9\":1}"]
            .map(<[u8]>::to_vec),
    );
    // One document, truncated at every offset, and with every byte changed.
    let row = br#"{"id":"9a1b","sha256sum":"sha256:00","size":-12.5e3,"tags":["a\n",null,true]}"#;
    all.extend((0..=row.len()).map(|end| row[..end].to_vec()));
    for at in 0..row.len() {
        for flip in [0x01, 0x20, 0x80] {
            let mut broken = row.to_vec();
            broken[at] ^= flip;
            all.push(broken);
        }
    }
    all
}

#[test]
fn agrees_with_python() {
    if !program("python3") {
        return;
    }
    let script = "import json, sys\n\
        def no(word): raise ValueError(word)\n\
        for line in sys.stdin:\n\
        \x20 try: json.loads(bytes.fromhex(line.strip()).decode(), parse_constant=no); print('good')\n\
        \x20 except ValueError: print('bad')\n";
    let documents = documents();
    let lines: Vec<String> =
        documents.iter().map(|bytes| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()).collect();
    let mut child = tool("python3").args(["-c", script]).stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().unwrap();
    child.stdin.take().unwrap().write_all((lines.join("\n") + "\n").as_bytes()).unwrap();
    let output = child.wait_with_output().unwrap();
    let answers = String::from_utf8(output.stdout).unwrap();
    let answers: Vec<&str> = answers.lines().collect();
    assert_eq!(answers.len(), documents.len());
    assert!(answers.iter().filter(|answer| **answer == "good").count() > 50);
    let mut differences = Vec::new();
    for (document, answer) in documents.iter().zip(answers) {
        let result = json(document, &[]);
        let is_malformed = codes(&result).contains(&"json/malformed");
        if is_malformed != (answer == "bad") {
            differences.push(format!(
                "{:?}: Python: {answer}, veritar: {:?}",
                String::from_utf8_lossy(document),
                result.faults()
            ));
        }
    }
    assert!(differences.is_empty(), "{}", differences.join("\n"));
}

#[test]
fn valid_documents_that_parsers_refuse_are_inconclusive() {
    let deep = |depth: usize| [vec![b'['; depth], vec![b']'; depth]].concat();
    assert_eq!(codes(&json(&deep(127), &[])), [""; 0]);
    for document in [&deep(128)[..], &deep(100_000), b"1e999", br#""\ud800""#, br#""\udc00 ""#, br#"{"\ud800x":1}"#] {
        assert_eq!(
            codes(&json(document, &[])),
            ["json/beyond-reader"],
            "{:?}",
            String::from_utf8_lossy(document).get(..9)
        );
    }
    // Deep and truncated: the parser stops before the end.
    assert_eq!(codes(&json(&[b'['; 100_000], &[])), ["json/beyond-reader"]);
}

#[test]
fn errors_have_an_offset() {
    let result = json(b"{\n  \"a\": 1,\n  \"b\": ?\n}", &[]);
    let fault = &result.faults()[0];
    assert!(fault.message.contains("line 3 column 8"), "{}", fault.message);
    assert_eq!(fault.offset, Some(19));
    let result = json(b"{\"a\": \"\xFF\"}", &[]);
    assert_eq!(result.faults()[0].offset, Some(7));
    // Messages do not quote the content.
    let result = json(b"{\"password\": \"hunter2\" \"hunter3\"}", &[("facts", &["x=/password"])]);
    assert!(result.faults().iter().all(|fault| !fault.message.contains("hunter")));
}

#[test]
fn duplicate_keys_are_found_at_any_depth() {
    let of = |text: &str| json(text.as_bytes(), &[]).faults().iter().map(|f| f.message.clone()).collect::<Vec<_>>();
    assert_eq!(of(r#"{"a":{"a":1,"b":2}, "b":[{"a":1},{"a":2}]}"#), [""; 0]);
    assert_eq!(of(r#"{"a":1,"b":2,"a":3}"#), ["duplicate key \"a\" in the object at /"]);
    // The same name written with an escape; a slash in a name.
    assert_eq!(of(r#"[0,{"x/y":{"é":1,"\u00e9":2}}]"#), ["duplicate key \"é\" in the object at /1/x~1y"]);
    let many = format!("{{{}}}", vec!["\"a\":0"; 1000].join(","));
    assert_eq!(codes(&json(many.as_bytes(), &[])), ["json/duplicate-key"; 8]);
}

#[test]
fn pointers_match_as_in_rfc_6901() {
    // RFC 6901, section 5, without the values that are arrays or objects.
    let document = br#"{"foo":["bar","baz"],"":0,"a/b":1,"c%d":2,"e^f":3,"g|h":4,"i\\j":5,"k\"l":6," ":7,"m~n":8}"#;
    let pointers = ["/foo/0", "/", "/a~1b", "/c%d", "/e^f", "/g|h", "/i\\j", "/k\"l", "/ ", "/m~0n"];
    let facts: Vec<String> =
        pointers.iter().enumerate().map(|(index, pointer)| format!("f{index}={pointer}")).collect();
    let facts: Vec<&str> = facts.iter().map(String::as_str).collect();
    let result = json(document, &[("facts", &facts), ("required", &pointers)]);
    assert_eq!(codes(&result), [""; 0]);
    let values: Vec<(&str, &str)> = result.facts().iter().map(|(name, value)| (&**name, &**value)).collect();
    let expected = ["bar", "0", "1", "2", "3", "4", "5", "6", "7", "8"];
    let names: Vec<String> = (0..10).map(|index| format!("f{index}")).collect();
    assert_eq!(values, names.iter().map(String::as_str).zip(expected).collect::<Vec<_>>());
    let absent = ["/foo/2", "/foo/-", "/foo/00", "/foo/bar", "/bar", "/a/b", "/ /x"];
    let result = json(document, &[("required", &absent)]);
    assert_eq!(codes(&result), ["json/member-missing"; 7]);
    // Null counts as missing, an empty value does not.
    assert_eq!(codes(&json(b"null", &[("required", &[""])])), ["json/member-missing"]);
    for (value, faults) in [(r#""""#, 1), ("[]", 1), ("{}", 1), ("null", 1), (r#""key""#, 0), (r#"["key"]"#, 0)] {
        let result =
            json(format!(r#"{{"a":{value},"b":""}}"#).as_bytes(), &[("required", &["/b"]), ("not-empty", &["/a"])]);
        assert_eq!(codes(&result), vec!["json/member-missing"; faults], "{value}");
    }
    assert_eq!(
        codes(&json(br#"{"a":"","b":[],"c":false,"d":null}"#, &[("required", &["", "/a", "/b", "/c", "/d"])])),
        ["json/member-missing"]
    );
}

/// Definitions as `name size`, references as `role name size`.
fn evidence(result: &ProbeResult) -> Vec<String> {
    let size = |size: Option<u64>| size.map_or("-".to_owned(), |size| size.to_string());
    let lines = result.evidence.iter().filter_map(|evidence| match evidence {
        Evidence::Definition(definition) => Some(format!("{} {}", definition.name, size(definition.size))),
        Evidence::Reference(reference) => {
            Some(format!("{} -> {} {}", reference.role, reference.name, size(reference.size)))
        }
        _ => None,
    });
    lines.collect()
}

#[test]
fn reports_definitions_and_references() {
    let manifest = br#"{
        "pk": "team/app@sha256:aa", "configDigest": "sha256:cc", "empty": "", "none": null,
        "layers": [
            {"digest": "sha256:01", "size": 7, "urls": []},
            {"digest": "sha256:02", "size": 1e3},
            {"digest": "sha256:03", "size": 9, "urls": ["https://elsewhere"]},
            {"size": 4}
        ]
    }"#;
    let refers = ["layer=/layers/*/digest", "config=/configDigest", "/empty", "/none", "/absent"];
    let result = json(
        manifest,
        &[("defines", &["/pk"]), ("refers", &refers), ("refers-size", &["/size"]), ("unless", &["/urls"])],
    );
    assert_eq!(codes(&result), [""; 0]);
    let expected = ["team/app@sha256:aa -", "layer -> sha256:01 7", "layer -> sha256:02 1000", "config -> sha256:cc -"];
    assert_eq!(evidence(&result), expected);
    // Members of an object, several stars, and a number as name.
    let result = json(br#"{"a":{"x":[1,"p"],"y":["q"]}}"#, &[("refers", &["/a/*/*"])]);
    assert_eq!(evidence(&result), ["reference -> 1 -", "reference -> p -", "reference -> q -"]);
    let result = json(br#"{"id":"b","n":{"size":12.0}}"#, &[("defines", &["/id"]), ("size", &["/n/size"])]);
    assert_eq!(evidence(&result), ["b 12"]);
    // A name of several values, which must all exist.
    let joined = ["{/a}/{/b}", "x{/a}"];
    assert_eq!(evidence(&json(br#"{"a":"team","b":7}"#, &[("defines", &joined)])), ["team/7 -", "xteam -"]);
    assert_eq!(evidence(&json(br#"{"a":"team"}"#, &[("defines", &joined)])), ["xteam -"]);
    // Values that are no name or size are reported once for each pointer.
    let result =
        json(br#"{"a":[{"d":[]},{"d":{}},{"d":"x","s":-1}]}"#, &[("refers", &["/a/*/d"]), ("refers-size", &["/s"])]);
    assert_eq!(codes(&result), ["json/unfit-value"; 2]);
    assert_eq!(evidence(&result), ["reference -> x -"]);
    // An invalid document gives no evidence.
    let result = json(&manifest[..manifest.len() - 1], &[("defines", &["/pk"]), ("required", &["/gone"])]);
    assert_eq!((codes(&result), evidence(&result)), (vec!["json/malformed"], Vec::new()));
}

#[test]
fn documents_have_a_unique_value() {
    let key = |document: &str| {
        let result = json(document.as_bytes(), &[("unique", &["/pk", "/id", ""])]);
        assert_eq!(codes(&result), [""; 0], "{document}");
        format!("{:?}", result.unique.unwrap())
    };
    // The order and the other members do not matter.
    assert_eq!(key(r#"{"pk":"a","id":1}"#), key(r#"{"id":2,"pk":"a"}"#));
    assert_eq!(key(r#"{"id":1,"x":1}"#), key(r#"{"id":1,"pk":null}"#));
    assert_eq!(key("[1]"), key("[1]"));
    let different = [r#"{"pk":"a"}"#, r#"{"pk":"b"}"#, r#"{"id":"a"}"#, r#"{"id":["a"]}"#, r#"{"id":["b"]}"#, "{}"];
    let keys: std::collections::BTreeSet<_> = different.iter().map(|document| key(document)).collect();
    assert_eq!(keys.len(), different.len());
}

#[test]
fn a_row_must_be_an_object_with_members() {
    for (document, expected) in [(r#"{"a":null}"#, 0), ("{}", 1), ("null", 1), ("[1]", 1), ("\"a\"", 1), ("7", 1)] {
        let result = json(document.as_bytes(), &[("object", &["required"])]);
        assert_eq!(codes(&result), vec!["json/empty"; expected], "{document}");
    }
}

#[test]
fn settings_are_checked() {
    let check = |of: &[(&str, &[&str])]| (find_probe("json").unwrap().check_settings)(&settings(of));
    assert_eq!(check(&[("required", &["", "/a/~0~1"]), ("facts", &["version=/a/*"]), ("refers", &["/a/*/b"])]), Ok(()));
    for (of, message) in [
        (&[("required", &["a"][..])][..], "slash"),
        (&[("required", &["/~2"])], "tilde"),
        (&[("required", &["/a/*"])], "not allowed here"),
        (&[("defines", &["/*"])], "not allowed here"),
        (&[("defines", &["a"])], "must be a pointer"),
        (&[("object", &["yes"])], "can only be"),
        (&[("defines", &["{/a"])], "is missing"),
        (&[("facts", &["/a"])], "NAME=POINTER"),
        (&[("facts", &["=/a"])], "NAME=POINTER"),
        (&[("defines", &["/a"]), ("size", &["/b", "/c"])], "one pointer"),
        (&[("size", &["/b"])], "without `defines`"),
        (&[("unless", &["/b"])], "without `refers`"),
        (&[("refers-size", &["/b"])], "without `refers`"),
    ] {
        let error = check(of).unwrap_err();
        assert!(error.contains(message), "{of:?}: {error}");
    }
}

#[test]
fn limits_are_reported() {
    let mut limits = Limits::default();
    limits.set("probe-bytes", 100).unwrap();
    limits.set("references", 3).unwrap();
    let run = |content: &[u8]| {
        let settings = settings(&[("refers", &["/*"])]);
        let input = ProbeInput {
            path: b"a",
            size: content.len() as u64,
            settings: &settings,
            limits: &limits,
            restore_time: None,
        };
        let mut probe = (find_probe("json").unwrap().start)(&input);
        content.chunks(7).for_each(|piece| probe.update(piece));
        probe.finish()
    };
    let result = run(format!("\"{}\"", "x".repeat(99)).as_bytes());
    assert_eq!(codes(&result), ["probe/too-large"]);
    assert_eq!(codes(&run(format!("\"{}\"", "x".repeat(98)).as_bytes())), [""; 0]);
    assert_eq!(codes(&run(b"[1,2,3]")), [""; 0]);
    let result = run(b"[1,2,3,4]");
    assert_eq!((codes(&result), result.evidence.len()), (vec!["limit/reached"], 3));
}
