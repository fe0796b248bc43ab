//! Probes of databases, JSON documents, inspect dumps and registry files. JSON results are compared with serde_json.

use sha2::{Digest as _, Sha256};
use veritar_archive::rdb_version;
use veritar_core::Limits;
use veritar_probe::{Evidence, ProbeResult, ProbeSettings, ReferenceGraph, find_probe};
use veritar_testkit::products::databases;

use crate::prober::{Prober, check_faults};
use crate::seeds::{self, Seeds};

/// Runs a probe. The result must not depend on the sizes of the pieces.
fn run_probe(name: &str, path: &str, content: &[u8], settings: &ProbeSettings) -> ProbeResult {
    let mut prober = Prober::named(name, path.as_bytes());
    prober.settings.clone_from(settings);
    let result = prober.run_in_any_split(content);
    check_faults(&result, content);
    result
}

/// Probes the input as an SQLite database, as a dump in PostgreSQL's custom format, and as a snapshot of Redis.
pub(crate) fn probe_database(data: &[u8]) {
    for name in ["sqlite", "postgres-custom-dump"] {
        run_probe(name, "database", data, &ProbeSettings::new());
    }
    // The probe for Redis is slow in tiny pieces, so it only gets inputs that begin like a snapshot.
    if data.starts_with(b"REDIS") || data.starts_with(b"VALKEY") {
        run_probe("redis-rdb", "dump.rdb", data, &ProbeSettings::new());
        check_completed_snapshot(data);
    }
}

pub(crate) fn database_seeds() -> Seeds {
    let snapshot = databases::redis_snapshot();
    let generated = vec![
        databases::sqlite("goods", &["bread", "salt"]),
        databases::redis_snapshot_of_version(4),
        b"VALKEY080".to_vec(),
        snapshot.repeat(2),
        [snapshot.as_slice(), [b'a'; 40].as_slice()].concat(),
        snapshot,
    ];
    [seeds::corpus(&[".db", ".pgdump"]), seeds::own("probe_database"), generated].concat()
}

/// A snapshot of Redis with any keys must pass once it has its end marker and its checksum.
fn check_completed_snapshot(start: &[u8]) {
    const FIRST_VERSION_WITH_CHECKSUM: u16 = 5;

    let mut snapshot = start.to_vec();
    snapshot.push(0xFF);
    let checksum = crc64(&snapshot);
    snapshot.extend_from_slice(&checksum.to_le_bytes());

    let has_checksum = rdb_version(start).is_some_and(|version| version >= FIRST_VERSION_WITH_CHECKSUM);
    let may_have_second_snapshot = snapshot[1..].windows(6).any(|magic| matches!(magic, b"REDIS0" | b"VALKEY"));
    if has_checksum && !may_have_second_snapshot {
        let result = Prober::named("redis-rdb", b"dump.rdb").run(&[snapshot.as_slice()]);
        assert!(result.faults().is_empty(), "{:?}", result.faults());
    }
}

/// The CRC-64 of Redis, by its polynomial.
fn crc64(bytes: &[u8]) -> u64 {
    let mut crc: u64 = 0;
    for byte in bytes {
        crc ^= u64::from(*byte);
        for _ in 0..8 {
            crc = (crc >> 1) ^ ((crc & 1) * 0x95AC_9329_AC4B_C9B5);
        }
    }
    crc
}

/// Probes the input as a JSON document. If its last line is a JSON pointer, it must find the same value as serde_json.
pub(crate) fn probe_json(data: &[u8]) {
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

pub(crate) fn json_seeds() -> Seeds {
    let mut documents = seeds::all_members("corpus/good/dtr-2.9.4-metadata.tar");
    documents.extend(seeds::all_members("corpus/good/ucp-mke-3.4.5.tar"));
    documents.retain(|document| matches!(document.first(), Some(b'{' | b'[')));
    documents.push(b"{\"layers\": [{\"digest\": \"sha256:07\", \"size\": 1}]}\n/layers/0/digest".to_vec());
    documents
}

/// Probes the input as a blob stored by digest, as a link, and as a blob stored by id.
pub(crate) fn probe_registry(data: &[u8]) {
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
                graph.define(definition, false);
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

pub(crate) fn registry_seeds() -> Seeds {
    [seeds::all_members("corpus/kept/registry-2.8.2.tar"), seeds::own("probe_registry")].concat()
}
