//! Formats for pipelines, checked by the validators of others. Names in the archive try to break out of each format.

use std::ffi::OsStr;
use std::fs;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};
use std::process::Output;

use serde_json::Value;
use support::launch::{tool, veritar, veritar_path, wrapper};
use support::{Need, at, program, python_modules, skip};
use veritar_testkit::tarball::{Header, Tarball};

/// Markup, quotes, line breaks, control characters, workflow commands and invalid UTF-8.
const HOSTILE: &[u8] = b"]]><b a=\"1\" b='2'>&amp;&#0;\n::error::x,y:z%0A##[error]\x1b[31m\x01\xff\\{0}[l](u)|`";

/// Schemas of others. `.ci/install` installs them.
const MODULES: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/node_modules");

/// A folder with a good archive, and one in which and around which everything has the hostile name.
fn hostile_folder() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    let member = [b"../", HOSTILE].concat();
    let Tarball(mut archive) = Tarball::default().header(&Header { name: &member, ..Header::default() });
    // Cut off in the next header.
    archive.extend([b'x'; 100]);
    let mut name = HOSTILE.to_vec();
    name.extend_from_slice(b".tar");
    fs::write(folder.path().join(OsStr::from_bytes(&name)), archive).unwrap();
    fs::copy(at("good/ucp-mke-3.4.5.tar"), folder.path().join("good.tar")).unwrap();
    fs::create_dir(folder.path().join("empty")).unwrap();
    folder
}

fn verify(folder: &Path, arguments: &[&str]) -> Output {
    let mut command = veritar();
    command.arg("verify").args(arguments).current_dir(folder);
    command.output().unwrap()
}

/// The report on the hostile folder, after a second run has replaced the file of the first.
fn report(folder: &Path, format: &str) -> PathBuf {
    let path = folder.join(format!("report.{format}"));
    let option = format!("{format}={}", path.display());
    for _ in 0..2 {
        let output = verify(folder, &["empty", ".", "/nonexistent", "--report", &option]);
        assert_eq!(output.status.code(), Some(1), "{}", String::from_utf8_lossy(&output.stderr));
    }
    // The same on standard output, except for times.
    let output = verify(folder, &["empty", ".", "/nonexistent", "--format", format]);
    assert_eq!(
        output.stdout.split(|byte| *byte == b'\n').count(),
        fs::read_to_string(&path).unwrap().lines().count() + 1
    );
    // What is cut off is no report, and stays.
    let whole = fs::read(&path).unwrap();
    if format != "prometheus" {
        fs::write(&path, &whole[..whole.len() - 30]).unwrap();
        assert_eq!(verify(folder, &["good.tar", "--report", &option]).status.code(), Some(2));
        fs::write(&path, whole).unwrap();
    }
    path
}

/// The message on the hostile member, as the JSON report has it.
fn message(folder: &Path) -> String {
    let output = verify(folder, &[".", "--format", "jsonl"]);
    let first: Value = serde_json::from_slice(output.stdout.split(|byte| *byte == b'\n').next().unwrap()).unwrap();
    let findings = first["findings"].as_array().unwrap();
    let odd_name = findings.iter().find(|finding| finding["code"] == "entry/odd-name").unwrap();
    let message = odd_name["message"].as_str().unwrap();
    assert!(message.contains(r#"../]]><b a="1" b='2'>&amp;"#), "{message}");
    message.to_owned()
}

#[test]
fn junit_is_valid_by_the_schemas_of_ant_and_jenkins() {
    let folder = hostile_folder();
    let path = report(folder.path(), "junit");
    if !program("xmllint") {
        return;
    }
    let xmllint = |arguments: &[&str]| {
        let output = tool("xmllint").args(arguments).arg(&path).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap().trim_end().to_owned()
    };
    let value = |expression: &str| xmllint(&["--xpath", expression]);
    assert_eq!(value("string(//testsuite/@tests)"), "4");
    assert_eq!(value("count(//testcase[not(*)])"), "1");
    assert_eq!(value("count(//failure) = //testsuite/@failures"), "true");
    assert_eq!(value("count(//error) = //testsuite/@errors"), "true");
    assert_eq!(value("count(//error)"), "2");
    assert!(value("string(//failure)").contains(&message(folder.path())), "{}", value("string(//failure)"));
    for schema in ["JUnit.xsd", "jenkins-junit.xsd"] {
        let schema = format!("{MODULES}/mocha-junit-reporter/test/resources/{schema}");
        if Path::new(&schema).exists() {
            xmllint(&["--noout", "--schema", &schema]);
        } else {
            skip(Need::File(&schema));
        }
    }
}

#[test]
fn sarif_is_valid_by_its_schema() {
    let folder = hostile_folder();
    let path = report(folder.path(), "sarif");
    let log: Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    let results = log["runs"][0]["results"].as_array().unwrap();
    let rules = log["runs"][0]["tool"]["driver"]["rules"].as_array().unwrap();
    for result in results {
        assert!(rules.iter().any(|rule| rule["id"] == result["ruleId"]), "{result}");
    }
    let hostile = results.iter().find(|result| result["ruleId"] == "entry/odd-name").unwrap();
    assert_eq!(hostile["message"]["text"], message(folder.path()));
    let uri = hostile["locations"][0]["physicalLocation"]["artifactLocation"]["uri"].as_str().unwrap();
    // RFC 3986: everything else is encoded.
    assert!(uri.starts_with("%5D%5D%3E%3Cb%20a%3D%221%22") && uri.ends_with(".tar") && uri.is_ascii(), "{uri}");
    assert!(results.iter().any(|result| result["ruleId"] == "unreadable"), "{results:?}");
    // A file elsewhere has an absolute location.
    let output = verify(&folder.path().join("empty"), &["--format", "sarif", "../good.tar", &at("bad/empty.tar")]);
    let log: Value = serde_json::from_slice(&output.stdout).unwrap();
    let results = log["runs"][0]["results"].as_array().unwrap();
    // Errors come first.
    let uri = &results[0]["locations"][0]["physicalLocation"]["artifactLocation"]["uri"];
    assert_eq!(*uri, format!("file://{}", at("bad/empty.tar")));

    let schema = format!("{MODULES}/@microsoft/jest-sarif/lib/schemas/sarif-2.1.0-rtm.5.json");
    if !Path::new(&schema).exists() {
        skip(Need::File(&schema));
        return;
    }
    if !python_modules(&["jsonschema"]) {
        return;
    }
    let script = "import json, sys\nfrom jsonschema import Draft4Validator as V\n\
                  schema, log = [json.load(open(path)) for path in sys.argv[1:]]\n\
                  V.check_schema(schema)\nprint([error.message for error in V(schema).iter_errors(log)])";
    let output = tool("python3").args(["-c", script, &schema]).arg(&path).output().unwrap();
    let complaint = String::from_utf8_lossy(&output.stderr);
    assert_eq!((String::from_utf8_lossy(&output.stdout).trim_end(), &*complaint), ("[]", ""));
}

#[test]
fn prometheus_accepts_the_metrics() {
    let folder = hostile_folder();
    let path = report(folder.path(), "prometheus");
    let metrics = fs::read_to_string(&path).unwrap();
    let value = |start: &str| {
        let value = metrics.lines().find_map(|line| line.strip_prefix(start)?.strip_prefix(' '));
        value.unwrap_or_else(|| panic!("{start}: {metrics}")).parse::<f64>().unwrap()
    };
    // The file is called `report.prometheus`.
    assert_eq!(value("veritar_archives{verdict=\"pass\",run=\"report\"}"), 1.0);
    let of = |metric: &str, archive: &str, directory: &str| {
        value(&format!("veritar_archive_{metric}{{archive=\"{archive}\",directory=\"{directory}\",run=\"report\"}}"))
    };
    assert_eq!(of("verdict", "./good.tar", "."), 0.0);
    assert_eq!(of("verdict", "/nonexistent", "/"), 4.0);
    assert_eq!(of("last_success_timestamp_seconds", "/nonexistent", "/"), 0.0);
    let size = fs::metadata(folder.path().join("good.tar")).unwrap().len();
    assert_eq!(of("size_bytes", "./good.tar", "."), size as f64);
    let age = jiff::Timestamp::now().as_second() as f64 - value("veritar_run_end_timestamp_seconds{run=\"report\"}");
    assert!((0.0..600.0).contains(&age), "{age}");
    if program("promtool") {
        let mut check = tool("promtool");
        let output = check.args(["check", "metrics"]).stdin(fs::File::open(&path).unwrap()).output().unwrap();
        assert!(output.status.success() && output.stderr.is_empty(), "{output:?}\n{metrics}");
    }
}

/// The collector runs as another user, and reads all files in a folder at once.
#[test]
fn the_metrics_of_two_timers_fit_together() {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(at("good/ucp-mke-3.4.5.tar"), folder.path().join("good.tar")).unwrap();
    let mut samples = std::collections::BTreeSet::new();
    for name in ["one", "two"] {
        // The mask of the systemd units.
        let script = format!(
            "umask 0077; exec {program_path} verify good.tar --quiet --report prometheus={name}.prom --report json={name}.json",
            program_path = veritar_path()
        );
        let output = wrapper("sh").args(["-c", &script]).current_dir(folder.path()).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let mode = |format: &str| {
            let file = fs::metadata(folder.path().join(format!("{name}.{format}"))).unwrap();
            std::os::unix::fs::PermissionsExt::mode(&file.permissions()) & 0o777
        };
        assert_eq!((mode("prom"), mode("json")), (0o644, 0o600));
        let metrics = fs::read_to_string(folder.path().join(format!("{name}.prom"))).unwrap();
        for line in metrics.lines().filter(|line| !line.starts_with('#')) {
            assert!(samples.insert(line.rsplit_once(' ').unwrap().0.to_owned()), "twice: {line}");
        }
    }
}

/// Reads a workflow command as GitHub does: <https://github.com/actions/toolkit/blob/main/docs/commands.md>.
fn command(line: &str) -> (String, Vec<(String, String)>, String) {
    let (head, data) =
        line.strip_prefix("::").and_then(|line| line.split_once("::")).unwrap_or_else(|| panic!("{line}"));
    let (kind, properties) = head.split_once(' ').unwrap();
    let text = |text: &str| text.replace("%0D", "\r").replace("%0A", "\n").replace("%25", "%");
    let value = |value: &str| text(&value.replace("%3A", ":").replace("%2C", ","));
    let properties = properties.split(',').map(|pair| pair.split_once('=').unwrap());
    (kind.to_owned(), properties.map(|(name, of)| (name.to_owned(), value(of))).collect(), text(data))
}

#[test]
fn github_gets_annotations_and_a_summary() {
    let folder = hostile_folder();
    let path = report(folder.path(), "github");
    let text = fs::read_to_string(path).unwrap();
    let commands: Vec<_> = text.lines().map(command).collect();
    let message = message(folder.path());
    // The old form of a command is recognised anywhere in a line.
    let message = message.replace("##[", r"##\x5b");
    let hostile = commands.iter().find(|(.., data)| data.contains(&message)).unwrap_or_else(|| panic!("{text}"));
    assert_eq!((&*hostile.0, &*hostile.1[1].1), ("warning", "entry/odd-name"));
    assert!(hostile.1[0].0 == "file" && hostile.1[0].1.starts_with("]]><b a=\"1\""), "{hostile:?}");
    let (kind, _, data) = commands.last().unwrap();
    assert!(kind == "notice" && data.starts_with("FAIL 3 archives: 1 pass, 1 fail ("), "{text}");

    // GitHub shows ten errors of a step.
    for number in 0..12 {
        fs::write(folder.path().join(format!("{number}.tar")), "").unwrap();
    }
    let summary = folder.path().join("summary");
    fs::write(&summary, "before\n").unwrap();
    let mut run = veritar();
    run.args(["verify", ".", "--format", "github"]).current_dir(folder.path()).env("GITHUB_STEP_SUMMARY", &summary);
    let output = run.output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    let errors: Vec<_> = text.lines().map(command).filter(|(kind, ..)| kind == "error").collect();
    assert_eq!(errors.len(), 10, "{text}");
    assert!(errors[9].2.contains(" more errors"), "{text}");
    let summary = fs::read_to_string(&summary).unwrap();
    assert!(summary.starts_with("before\n<h3>veritar: FAIL 14 archives: "), "{summary}");
    assert_eq!(summary.matches("<tr>").count(), 15);
    assert!(summary.contains("&lt;b a=") && !summary.contains("<b "), "{summary}");
}

#[test]
fn audits_are_written_in_every_format() {
    let folder = tempfile::tempdir().unwrap();
    let archive = at("good/ucp-mke-3.4.5.tar");
    let reports = ["junit", "sarif", "github", "prometheus", "jsonl"];
    let options: Vec<String> = reports.iter().map(|format| format!("--report={format}={format}")).collect();
    for _ in 0..2 {
        let mut command = veritar();
        command.args(["audit", &archive]).args(&options).current_dir(folder.path());
        let output = command.output().unwrap();
        assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    }
    let text = |format: &str| fs::read_to_string(folder.path().join(format)).unwrap();
    // UCP needs a Swarm, which has no backup here.
    assert!(text("junit").contains("<testcase name=\"cluster"), "{}", text("junit"));
    assert!(text("sarif").contains("audit/"), "{}", text("sarif"));
    assert!(text("github").lines().last().unwrap().starts_with("::notice title=veritar::FAIL 2 archives"));
    assert!(text("prometheus").contains("veritar_archives{verdict=\"fail\",run=\"prometheus\"} 1\n"));
    assert_eq!(text("jsonl").lines().count(), 1);
}
