//! Probes of databases, JSON documents, inspect dumps and registry files. JSON results are compared with serde_json.

use sha2::{Digest as _, Sha256};
use veritar_core::Limits;
use veritar_probe::{Evidence, ProbeInput, ProbeResult, ProbeSettings, ReferenceGraph, find_probe};

use crate::pieces::Random;

/// Runs a probe. The result must not depend on the sizes of the pieces.
fn run_probe(name: &str, path: &str, content: &[u8], settings: &ProbeSettings) -> ProbeResult {
    let limits = Limits::default();
    let kind = find_probe(name).unwrap();
    let run = |sizes: &mut dyn FnMut() -> usize| {
        let size = content.len() as u64;
        let input = ProbeInput { path: path.as_bytes(), size, settings, limits: &limits, restore_time: None };
        let mut probe = (kind.start)(&input);
        let mut rest = content;
        while !rest.is_empty() {
            let (piece, after) = rest.split_at(sizes().clamp(1, rest.len()));
            probe.update(piece);
            rest = after;
        }
        probe.finish()
    };
    let whole = run(&mut || usize::MAX);
    let mut random = Random::from(content);
    for result in [run(&mut || 1), run(&mut || random.size())] {
        assert_eq!(result.faults(), whole.faults());
        assert_eq!(result.facts(), whole.facts());
        assert_eq!(format!("{:?}", result.evidence), format!("{:?}", whole.evidence));
    }
    for fault in whole.faults() {
        assert!(!fault.message.is_empty() && !fault.message.chars().any(char::is_control), "{:?}", fault.message);
        assert!(fault.offset.is_none_or(|offset| offset <= content.len() as u64));
    }
    whole
}

/// Probes the input as an SQLite database, and as a dump.
pub fn probe_database(data: &[u8]) {
    for name in ["sqlite", "sql-dump", "postgres-custom-dump"] {
        run_probe(name, "database", data, &ProbeSettings::new());
    }
}

/// Probes the input as a JSON document. If its last line is a JSON pointer, it must find the same value as serde_json.
pub fn probe_json(data: &[u8]) {
    let (document, line) = match data.iter().rposition(|byte| *byte == b'\n') {
        Some(end) => (&data[..end], &data[end + 1..]),
        None => (data, &[][..]),
    };
    run_probe("docker-inspect", "folder/ucp-kv.json", document, &ProbeSettings::new());
    let pointer = std::str::from_utf8(line).unwrap_or_default();
    let mut settings = ProbeSettings::new();
    for (name, value) in [("required", pointer.to_owned()), ("facts", format!("fact={pointer}"))] {
        settings.insert(name.to_owned(), vec![value]);
    }
    let references =
        [("refers", "part=/layers/*/digest"), ("refers-size", "/size"), ("unless", "/urls"), ("defines", "/id")];
    settings.extend(references.map(|(name, value)| (name.to_owned(), vec![value.to_owned()])));
    if (find_probe("json").unwrap().check_settings)(&settings).is_err() {
        return;
    }
    let result = run_probe("json", "row", document, &settings);
    let has = |id: &str| result.faults().iter().any(|fault| fault.code.id == id);
    let is_read = !has("json/malformed") && !has("json/beyond-reader");
    match serde_json::from_slice::<serde_json::Value>(document) {
        Err(error) => assert!(!is_read, "{error}"),
        Ok(value) => {
            assert!(is_read, "{:?}", result.faults());
            let expected = value.pointer(pointer).filter(|value| !value.is_null());
            // serde_json keeps the last of duplicate keys.
            if !has("json/duplicate-key") {
                assert_eq!(expected.is_none(), has("json/member-missing"), "{pointer}");
            }
            if let (Some(serde_json::Value::String(text)), [(name, fact)]) = (expected, result.facts())
                && !has("json/duplicate-key")
            {
                assert_eq!((&**name, fact), ("fact", text));
            }
        }
    }
}

/// Probes the input as a blob stored by digest, as a link, and as a blob stored by id.
pub fn probe_registry(data: &[u8]) {
    let hex: String = Sha256::digest(data).iter().map(|byte| format!("{byte:02x}")).collect();
    let root = "docker/registry/v2";
    let blob = run_probe(
        "registry-blob",
        &format!("{root}/blobs/sha256/{}/{hex}/data", &hex[..2]),
        data,
        &ProbeSettings::new(),
    );
    let expected = blob.expected_digest.as_ref().map(|expected| expected.sha256);
    assert_eq!(expected, Some(Sha256::digest(data).into()));
    let repository = format!("{root}/repositories/team/app");
    let revision = format!("{repository}/_manifests/revisions/sha256/{hex}/link");
    let mut results = vec![blob];
    for path in [&*revision, "repositories/_layers/link", &String::from_utf8_lossy(data)] {
        results.push(run_probe("registry-link", path, data, &ProbeSettings::new()));
    }
    results.push(run_probe("registry-link", &revision, format!("sha256:{hex}").as_bytes(), &ProbeSettings::new()));
    results.push(run_probe("registry-id-blob", &format!("{root}/blobs/id/ab/abc/data"), data, &ProbeSettings::new()));
    // The order of definitions and references must not matter.
    let problems = |order: &mut dyn Iterator<Item = &ProbeResult>| {
        let mut graph = ReferenceGraph::new(&Limits::default());
        for evidence in order.flat_map(|result| &result.evidence) {
            if let Evidence::Definition(definition) = evidence {
                graph.define(b"member", definition, false);
            }
            if let Evidence::Reference(reference) = evidence {
                graph.refer(b"member", reference);
            }
        }
        let problems = graph.finish(usize::MAX).expect("below the limit");
        let mut names: Vec<String> = problems
            .iter()
            .map(|problem| format!("{} {:?} {:?}", problem.name, problem.problem, problem.severity))
            .collect();
        names.sort();
        names
    };
    assert_eq!(problems(&mut results.iter()), problems(&mut results.iter().rev()));
}
