//! The published schemas contain every key, and accept what the program accepts.

use std::collections::BTreeSet;
use std::io::Write as _;
use std::process::Stdio;

use serde_json::{Value, json};
use support::launch::{run, tool};
use support::machine::Machine;
use support::status::StatusFolder;
use support::{ENCRYPTED_UCP, at, corpus, passphrase, python_modules};
use veritar_audit::audit_schema;
use veritar_backup::Status;
use veritar_core::Limits;
use veritar_report::{diff_schema, receipt_schema, report_schema, rules_schema};
use veritar_rule::{RULE_TEMPLATE, built_in_rules, parse_rules};

/// A validator for the keywords that these schemas use. Returns the path and the reason if `value` is invalid; `root`
/// is the complete schema.
fn validate(schema: &Value, value: &Value, root: &Value) -> Option<String> {
    let schema = match schema {
        Value::Bool(true) => return None,
        Value::Bool(false) => return Some("no value is allowed".to_owned()),
        Value::Object(schema) => schema,
        other => panic!("{other} is not a schema"),
    };
    for (keyword, argument) in schema {
        let all = || argument.as_array().unwrap().iter();
        let is_valid = |schema: &Value| validate(schema, value, root).is_none();
        let error = match keyword.as_str() {
            "$schema" | "title" | "description" | "$defs" | "then" | "else" | "format" | "default" => None,
            "$ref" => {
                let target = root.pointer(argument.as_str().unwrap().strip_prefix('#').unwrap());
                validate(target.unwrap_or_else(|| panic!("{argument} does not exist")), value, root)
            }
            "const" => (value != argument).then(|| format!("{value} is not {argument}")),
            "enum" => (!all().any(|option| option == value)).then(|| format!("{value} is not in {argument}")),
            "anyOf" => (!all().any(is_valid)).then(|| format!("{value} matches nothing in {argument}")),
            "oneOf" => (all().filter(|option| is_valid(option)).count() != 1)
                .then(|| format!("{value} does not match exactly one of {argument}")),
            "if" => {
                let branch = if is_valid(argument) { "then" } else { "else" };
                schema.get(branch).and_then(|branch| validate(branch, value, root))
            }
            "type" => {
                let is_type = |name: &Value| match name.as_str().unwrap() {
                    "object" => value.is_object(),
                    "array" => value.is_array(),
                    "string" => value.is_string(),
                    "boolean" => value.is_boolean(),
                    "integer" => value.is_i64() || value.is_u64(),
                    "number" => value.is_number(),
                    "null" => value.is_null(),
                    other => panic!("type {other}"),
                };
                let is_match = if argument.is_array() { all().any(is_type) } else { is_type(argument) };
                (!is_match).then(|| format!("{value} is not of type {argument}"))
            }
            "pattern" => {
                let expression = regex::Regex::new(argument.as_str().unwrap()).unwrap();
                value
                    .as_str()
                    .filter(|text| !expression.is_match(text))
                    .map(|text| format!("{text:?} does not match {argument}"))
            }
            "minimum" => value
                .as_f64()
                .filter(|number| *number < argument.as_f64().unwrap())
                .map(|number| format!("{number} is too small")),
            "maximum" => value
                .as_f64()
                .filter(|number| *number > argument.as_f64().unwrap())
                .map(|number| format!("{number} is too large")),
            "minProperties" => value
                .as_object()
                .filter(|object| (object.len() as u64) < argument.as_u64().unwrap())
                .map(|_| format!("{value} has too few properties")),
            "required" => value.as_object().and_then(|object| {
                all().find(|key| !object.contains_key(key.as_str().unwrap())).map(|key| format!("{key} is missing"))
            }),
            "properties" => value.as_object().and_then(|object| {
                let known = argument.as_object().unwrap();
                object
                    .iter()
                    .find_map(|(key, value)| validate(known.get(key)?, value, root).map(|why| format!("{key}: {why}")))
            }),
            "additionalProperties" => value.as_object().and_then(|object| {
                let known = schema.get("properties").and_then(Value::as_object);
                let mut others = object.iter().filter(|(key, _)| known.is_none_or(|known| !known.contains_key(*key)));
                others.find_map(|(key, value)| validate(argument, value, root).map(|why| format!("{key}: {why}")))
            }),
            "propertyNames" => {
                value.as_object().and_then(|object| object.keys().find_map(|key| validate(argument, &json!(key), root)))
            }
            "items" => value.as_array().and_then(|items| items.iter().find_map(|item| validate(argument, item, root))),
            other => panic!("unsupported keyword {other}"),
        };
        if error.is_some() {
            return error;
        }
    }
    None
}

/// Validates `values`, and compares the results with Python's jsonschema if it is installed.
fn validate_all(schema: &Value, values: &[Value]) -> Vec<Option<String>> {
    let errors: Vec<Option<String>> = values.iter().map(|value| validate(schema, value, schema)).collect();
    let script = "import json, sys\nfrom jsonschema import Draft202012Validator as V\n\
                  schema, values = json.load(sys.stdin)\nV.check_schema(schema)\n\
                  print(json.dumps([V(schema).is_valid(value) for value in values]))";
    if !python_modules(&["jsonschema"]) {
        return errors;
    }
    let mut python = tool("python3")
        .args(["-c", script])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    python.stdin.take().unwrap().write_all(json!([schema, values]).to_string().as_bytes()).unwrap();
    let output = python.wait_with_output().unwrap();
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{complaint}");
    let expected: Vec<bool> = serde_json::from_slice(&output.stdout).unwrap();
    assert_eq!(errors.iter().map(Option::is_none).collect::<Vec<_>>(), expected, "{errors:#?}");
    errors
}

fn toml(text: &str) -> Value {
    toml::from_str(text).unwrap_or_else(|error| panic!("{error}\n{text}"))
}

const ALL_FEATURES: &str = r#"
schema = 1
id = "mine"
title = "every feature that the template does not show"
extends = "ucp-3.2"
without = ["etcd-snapshot"]
[severity]
"entry/time" = "warning"
[archive]
max-age = { limit = "26h", time = "time", severity = "warning", why = "x", fix = "y" }
min-size-ratio = 0.5
unique = true
paths = { policy = "any", why = "x" }
[[entry]]
id = "rows"
path = ["a", "b"]
probe = ["text", { kind = "archive", required = ["x", "y"], entries = 3 }]
when = { version = ">=3.2, <3.5" }
[[capture]]
id = "version"
fact = "layers"
entry = "rows"
as = "version"
[[pair]]
id = "pair"
key = "rows"
certificate = "rows"
issuer = "rows"
[[issued]]
id = "issued"
certificate = ["rows"]
issuer = "rows"
named = "Root CA"
[[group]]
id = "group"
path = '^(?<table>[a-z]+)/(?<row>[0-9]+)$'
number = "row"
by = "table"
first = 1
required = ["properties"]
[[reference]]
id = "reference"
from = ["rows"]
to = "rows"
[[raft]]
id = "raft"
wal = "rows"
snapshot = "rows"
key = "rows"
[[together]]
id = "together"
of = "rows"
needs = ["rows"]
[[checksums]]
id = "checksums"
list = "rows"
with = "rows"
algorithms = "md5"
[[coverage]]
data = "x"
status = "included"
when = { version = "1" }
"#;

#[test]
fn rule_files_are_valid() {
    let schema = rules_schema().unwrap();
    let mut texts: Vec<String> = built_in_rules().iter().map(|set| set.text().to_owned()).collect();
    texts.extend([RULE_TEMPLATE.to_owned(), ALL_FEATURES.to_owned()]);
    let values: Vec<Value> = texts.iter().map(|text| toml(text)).collect();
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{}", value["id"]);
    }
}

#[test]
fn schema_and_program_reject_the_same_mistakes() {
    let schema = rules_schema().unwrap();
    let good = RULE_TEMPLATE;
    let mistakes = [
        ("schema = 1", "schema = 2"),
        ("id = \"example\"", "id = \"Example!\""),
        ("title = ", "titel = "),
        ("product = \"example\"", "product = 7"),
        ("encryption = \"recommended\"", "encryption = \"wanted\""),
        ("unique = true", "unique = \"maybe\""),
        ("paths = \"safe\"", "paths = { policy = \"sure\" }"),
        ("entries = { min = 3,", "entries = { minimum = 3,"),
        ("count = { min = 1, max = 1 }", "count = {}"),
        ("kind = \"file\"", "kind = \"folder\""),
        ("mode = { max = \"0640\" }", "mode = { max = \"rw\" }"),
        ("severity = \"error\"\n", "severity = \"fatal\"\n"),
        ("kind = \"file\"", "kind = \"file\"\nprobe = \"telepathy\""),
        ("kind = \"file\"", "kind = \"file\"\nprobe = { required = [\"x\"] }"),
        ("status = \"included\"", "status = \"maybe\""),
        ("\"certificate/expired\" = \"warning\"", "\"no/code\" = \"info\""),
        ("path = \"example/data/*.lock\"", ""),
    ];
    let mut values = vec![toml(good)];
    for (from, to) in mistakes {
        let text = good.replacen(from, to, 1);
        assert_ne!(text, good, "{from} is not in the template");
        assert!(parse_rules("mistake.toml", &text, &Limits::default()).is_err(), "{to}");
        values.push(toml(&text));
    }
    let errors = validate_all(&schema, &values);
    assert_eq!(errors[0], None);
    for ((_, to), error) in mistakes.iter().zip(&errors[1..]) {
        assert!(error.is_some(), "the schema accepts {to}");
    }
}

/// Adds the names of all properties in the schema to `names`.
fn collect_properties(schema: &Value, names: &mut BTreeSet<String>) {
    match schema {
        Value::Object(map) => {
            for (word, inner) in map {
                if let ("properties", Value::Object(known)) = (word.as_str(), inner) {
                    names.extend(known.keys().cloned());
                }
                collect_properties(inner, names);
            }
        }
        Value::Array(items) => items.iter().for_each(|item| collect_properties(item, names)),
        _ => {}
    }
}

#[test]
fn schema_has_exactly_the_keys_that_the_parser_reads() {
    let mut known = BTreeSet::new();
    collect_properties(&rules_schema().unwrap(), &mut known);
    // For an unknown key, the parser lists those of the table.
    let tables = "[root] [detect] [archive] [archive.entries] [archive.unique] [archive.max-age] [archive.min-size-ratio] \
                  [[entry]] [entry.count] [entry.mode] [[forbidden]] [[capture]] [[group]] [[pair]] [[issued]] [[reference]] \
                  [[raft]] [[together]] [[checksums]] [[coverage]] [[detect.common]]";
    let unknown = format!("{} = 1\n", "x".repeat(100));
    let text: String = tables.split(' ').map(|table| format!("{table}\n{unknown}")).collect();
    let errors = parse_rules("keys.toml", &format!("{unknown}{text}"), &Limits::default()).unwrap_err();
    let lists = errors.problems().iter().filter_map(|problem| problem.help.as_deref()?.strip_prefix("the keys are "));
    let read: BTreeSet<String> = lists.flat_map(|list| list.split(", ")).map(str::to_owned).collect();
    assert!(read.len() > 40, "{read:?}");
    assert_eq!(known, read);
}

#[test]
fn reports_are_valid() {
    let schema = report_schema();
    let mut values = Vec::new();
    for archive in [
        ENCRYPTED_UCP,
        "kept/swarm-20.10.24.tgz",
        "good/ucp-mke-3.4.5.tar.gz.pgp",
        "bad/unknown-layout.tar",
        "bad/empty.tar",
        "bad/ucp-without-key.tar.gz",
        "no-such-file",
    ] {
        let (_, out, _) = run(&["verify", &at(archive), "--format", "json", "--passphrase-file", &passphrase()]);
        values.push(serde_json::from_str(&out).unwrap_or_else(|error| panic!("{archive}: {error}")));
    }
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    // Missing and wrong fields are detected.
    let mut invalid: Value = values[0].clone();
    invalid["archives"][0].as_object_mut().unwrap().remove("verdict");
    assert!(validate(&schema, &invalid, &schema).is_some());
    let mut invalid: Value = values[1].clone();
    invalid["archives"][0]["secrets"]["members"] = json!("one");
    assert!(validate(&schema, &invalid, &schema).is_some());
}

#[test]
fn receipts_are_valid() {
    let schema = receipt_schema();
    let machine = Machine::new();
    let mut values: Vec<Value> = Vec::new();
    let mut add = |bytes: &[u8], verdict: &str| {
        let value: Value = serde_json::from_slice(bytes).unwrap();
        assert_eq!(value["verdict"], verdict, "{value:#}");
        values.push(value);
    };
    // A successful backup: the printed receipt and the one beside the archive.
    let printed = machine.backup(&["--archive-name", "good", "--compress", "gzip", "--format", "json"]).stdout;
    add(&printed, "pass");
    add(&std::fs::read(machine.target().join("good.tar.gz.gpg.manifest.json")).unwrap(), "pass");
    // An archive that fails verification, and a product that does not start.
    machine.spoil();
    machine.backup(&["--archive-name", "bad"]);
    add(&std::fs::read(machine.target().join("bad.tar.gpg.failed.json")).unwrap(), "fail");
    machine.script("stop", "exit 5");
    machine.backup(&["--archive-name", "none"]);
    add(&std::fs::read(machine.target().join("none.tar.gpg.failed.json")).unwrap(), "error");
    // A failure before the archive has a name.
    machine.script("docker", "exit 3");
    add(&machine.backup(&["--format", "json"]).stdout, "error");
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    // Missing and wrong fields are detected, also in the report inside.
    for (pointer, field) in
        [("", "sequence"), ("/tool", "version"), ("/ran/1", "command"), ("/report/archives/0", "verdict")]
    {
        let mut invalid = values[1].clone();
        assert!(
            invalid.pointer_mut(pointer).unwrap().as_object_mut().unwrap().remove(field).is_some(),
            "{pointer}/{field}"
        );
        assert!(validate(&schema, &invalid, &schema).is_some(), "{pointer}/{field}");
    }
    let mut invalid = values[1].clone();
    invalid["verified"] = json!("somehow");
    assert!(validate(&schema, &invalid, &schema).is_some());
}

#[test]
fn receipts_have_all_fields_of_their_schema() {
    let schema = receipt_schema();
    let machine = Machine::new();
    // Only a later backup has earlier sizes, and only an entry of a plan has `plan_entry`. The other missing fields are
    // those of backups of files and commands, and of retention.
    machine.backup(&["--archive-name", "first"]);
    machine.backup(&["--archive-name", "a", "--redundancy", "1%"]);
    let stored = std::fs::read(machine.target().join("a.tar.gpg.manifest.json")).unwrap();
    let stored: Value = serde_json::from_slice(&stored).unwrap();
    assert_eq!(validate(&schema, &stored, &schema), None);
    let keys = |value: &Value| value.as_object().unwrap().keys().cloned().collect::<BTreeSet<_>>();
    let missing = [
        "accepted_shrinkage",
        "shrunk_since",
        "chain",
        "changed_files",
        "job",
        "kept_beyond_policy",
        "etcd_keys",
        "low_size",
        "temporary_bytes",
        "paths",
        "plan_entry",
        "possible_chain",
        "report_omitted",
        "run_findings",
        "scope",
    ]
    .map(str::to_owned);
    assert_eq!(&keys(&schema["properties"]) - &keys(&stored), BTreeSet::from(missing));
    // Receipts of the first release lack some.
    let required = schema["required"].as_array().unwrap().iter().map(|key| key.as_str().unwrap().to_owned());
    let later = [
        "baseline",
        "level",
        "readiness",
        "stable_bytes",
        "content_bytes",
        "earlier_content_bytes",
        "encryption_header",
        "machine",
        "new_warnings",
        "redundancy",
        "secret",
    ]
    .map(str::to_owned);
    assert_eq!(required.chain(later).collect::<BTreeSet<_>>(), keys(&stored), "all other fields are required");
}

#[test]
fn schema_command_prints_each_schema() {
    for (what, expected) in
        [("rules", rules_schema().unwrap()), ("report", report_schema()), ("receipt", receipt_schema())]
    {
        let (exit, out, complaint) = run(&["schema", what]);
        assert_eq!((exit, &*complaint), (0, ""));
        let printed: Value = serde_json::from_str(&out).unwrap();
        assert_eq!(printed, expected);
        assert_eq!(printed["$schema"], "https://json-schema.org/draft/2020-12/schema");
    }
    assert_eq!(run(&["schema", "nothing"]).0, 2);
}

#[test]
fn audits_are_valid() {
    let good = |name: &str| corpus().join("good").join(name).to_str().unwrap().to_owned();
    let (swarm, images) = (good("swarm.tgz"), good("images-by-id.tar.gz"));
    let audit = |archives: &[&str]| -> Value {
        let (_, out, _) = run(&[&["audit", "--format", "json"], archives].concat());
        serde_json::from_str(&out).unwrap()
    };
    let dump = good("shop.sql.gz");
    let values = [
        audit(&[&dump]),
        audit(&[&swarm, &dump]),
        audit(&[&swarm]),
        audit(&[&swarm, &images]),
        audit(&[corpus().join("passphrase").to_str().unwrap()]),
    ];
    let schema = audit_schema();
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    let (_, printed, _) = run(&["schema", "audit"]);
    assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), schema);
}

/// Other programs check stored documents with these schemas, too, so no new field may be required.
#[test]
fn stored_documents_stay_valid() {
    for (schema, text) in [
        (receipt_schema(), include_str!("../../data/stored/receipt.json")),
        (audit_schema(), include_str!("../../data/stored/audit.json")),
    ] {
        let values = [serde_json::from_str(text).unwrap()];
        assert_eq!(validate_all(&schema, &values), [None]);
    }
}

#[test]
fn differences_are_valid() {
    let diff = |old: &str, new: &str| -> Value {
        let (_, out, _) = run(&["diff", "--format", "json", &at(old), &at(new)]);
        serde_json::from_str(&out).unwrap()
    };
    let (one, other) = ("good/ucp-mke-3.4.5.tar", "kept/swarm-20.10.24.tgz");
    let values = [diff(one, one), diff(one, other)];
    let schema = diff_schema();
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    let (_, printed, _) = run(&["schema", "diff"]);
    assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), schema);
}

#[test]
fn status_reports_are_valid() {
    let folder = StatusFolder::new();
    folder.receipt("a.tar", "swarm", "swarm-a", 1, 26 * 3600, "pass");
    folder.failure("b.tar", "swarm", "swarm-a", 2, 3600, "disk full");
    folder.receipt("c.tar", "ucp", "ucp-a", 1, 0, "fail");
    std::fs::write(folder.path().join("d.tar.manifest.json"), "{").unwrap();
    let path = folder.path().to_str().unwrap();
    let status = |arguments: &[&str]| -> Value {
        let (_, out, _) = run(&[&["status", "--format", "json"], arguments].concat());
        serde_json::from_str(&out).unwrap()
    };
    let values = [status(&[path]), status(&[path, "--max-age", "1", "--expect", "dtr"]), status(&["no-such-folder"])];
    let schema = Status::schema();
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    let (_, printed, _) = run(&["schema", "status"]);
    assert_eq!(serde_json::from_str::<Value>(&printed).unwrap(), schema);
}

#[test]
fn repair_reports_are_valid() {
    let directory = support::scratch();
    let archives =
        ["good/ucp-mke-3.4.5.tar", "bad/zstd-truncated.tar.zst", "bad/xz-trailing.tar.xz", "bad/xz-index.tar.xz"];
    let repair = |archive: &str| -> Value {
        let new = directory.path().join(archive.replace('/', "-"));
        let (_, out, _) = run(&["repair", "--format", "json", &at(archive), "--to", new.to_str().unwrap()]);
        serde_json::from_str(&out).unwrap()
    };
    let values = archives.map(repair);
    let schema = serde_json::from_str(&run(&["schema", "repair"]).1).unwrap();
    for (value, error) in values.iter().zip(validate_all(&schema, &values)) {
        assert_eq!(error, None, "{value:#}");
    }
    assert!(values.iter().any(|value| value["members"][0].is_object()));
}
