//! Audits of a set that is ready for a restore, and of the same set spoiled in many ways.
//!
//! `tests/evidence/readiness.md` is the table of them.
//! `VERITAR_WRITE_DOCS=1 cargo test --test audit readiness` writes it.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;
use std::time::{Duration, UNIX_EPOCH};

use serde_json::Value;
use support::launch::{tool, veritar};
use support::{corpus, root};
use veritar_testkit::products::{self, Member, dtr, images, swarm, ucp};
use veritar_testkit::{encrypt, gzip};

/// The time of the Swarm backup in the corpus, 2026-11-20 11:03 UTC.
const SWARM_TIME: u64 = 1_795_172_600;
const MINUTE: u64 = 60;
/// The identifier in the certificate of the Swarm.
const CLUSTER: &str = "ypjvwjhvza2nyrbz88isssjtp";
/// The identifier in the generated backups of UCP.
const GENERATED_CLUSTER: &str = "dq1o7bmxkq8xbb5o6e7e0e3tz";

/// The archives of a set by name, and the options of the audit.
struct Set {
    files: BTreeMap<String, Vec<u8>>,
    options: Vec<&'static str>,
    passphrase: &'static str,
    unlock_key: &'static str,
}

/// A backup of UCP taken at this time in seconds since 1970.
fn ucp(cluster: &str, version: &str, time: u64) -> Vec<Member> {
    let mut members = ucp::mke();
    for member in &mut members {
        member.name = member.name.replace(&(products::TIME * 1000 + 123).to_string(), &(time * 1000 + 123).to_string());
        if member.name.ends_with(".json") {
            let text = String::from_utf8(member.content.take().unwrap()).unwrap();
            member.content = Some(text.replace(GENERATED_CLUSTER, cluster).replace("3.4.5", version).into_bytes());
        }
    }
    members
}

fn encrypted(members: &[Member]) -> Vec<u8> {
    encrypt(&products::pack(members))
}

fn packed(members: &[Member]) -> Vec<u8> {
    gzip(&products::pack(members))
}

impl Set {
    fn ready() -> Self {
        let files = [
            ("swarm.tgz", packed(&swarm::locked())),
            ("ucp.tar.gpg", encrypted(&ucp(CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE))),
            ("dtr-2026-11-20T1130.tar.gz", packed(&dtr::full())),
            ("images-2026-11-20T1140.tar.gz", packed(&images::by_id(images::VOLUME))),
        ];
        Self {
            files: files.into_iter().map(|(name, bytes)| (name.to_owned(), bytes)).collect(),
            options: Vec::new(),
            passphrase: "passphrase",
            unlock_key: "unlock-key",
        }
    }

    /// The archive whose name begins with `part`.
    fn archive(&mut self, part: &str) -> &mut Vec<u8> {
        self.files.iter_mut().find(|(name, _)| name.starts_with(part)).unwrap().1
    }

    fn remove(&mut self, part: &str) {
        self.files.retain(|name, _| !name.starts_with(part));
    }

    fn put(&mut self, name: &str, bytes: Vec<u8>) {
        self.files.insert(name.to_owned(), bytes);
    }

    fn rename(&mut self, part: &str, name: &str) {
        let bytes = std::mem::take(self.archive(part));
        self.remove(part);
        self.put(name, bytes);
    }

    /// Audits the set. Returns its verdict, and the codes of all errors and warnings.
    fn audit(&self) -> (String, Vec<String>) {
        let folder = tempfile::tempdir().unwrap();
        for (name, bytes) in &self.files {
            std::fs::write(folder.path().join(name), bytes).unwrap();
            let file = std::fs::File::options().append(true).open(folder.path().join(name)).unwrap();
            file.set_modified(UNIX_EPOCH + Duration::from_secs(SWARM_TIME + 15 * MINUTE)).unwrap();
        }
        let mut command = veritar();
        command.arg("audit").arg(folder.path()).args(["--format", "json", "--threads", "1", "--quiet"]);
        if !self.options.contains(&"--at") {
            command.args(["--at", "2026-11-21"]);
        }
        for (option, name) in [("--passphrase-file", self.passphrase), ("--unlock-key-file", self.unlock_key)] {
            match name {
                "" => {}
                "other" => {
                    let path = folder.path().join(".other");
                    std::fs::write(&path, "SWMKEY-1-AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA\n").unwrap();
                    command.arg(option).arg(path);
                }
                name => _ = command.arg(option).arg(corpus().join(name)),
            }
        }
        let output = command.args(&self.options).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout)
            .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
        let verdict = report["verdict"].as_str().unwrap().to_owned();
        let code = match verdict.as_str() {
            "ready" => 0,
            "not-ready" => 1,
            _ => 3,
        };
        assert_eq!(output.status.code(), Some(code), "{report:#}");
        let sets = report["sets"].as_array().unwrap();
        for set in sets {
            let steps = set["steps"].to_string();
            let is_mixed = set["findings"].to_string().contains("audit/other-cluster");
            assert!(!is_mixed || !steps.contains("ucp.tar") || !steps.contains("swarm.tgz"), "{steps}");
        }
        let findings = sets.iter().flat_map(|set| set["findings"].as_array().unwrap());
        let findings = findings.filter(|finding| finding["severity"] != "info");
        (verdict, findings.map(|finding| finding["code"].as_str().unwrap().to_owned()).collect())
    }
}

/// How to spoil a set, the verdict, and a code that is reported.
type Case = (&'static str, fn(&mut Set), &'static str, &'static str);

const CASES: &[Case] = &[
    ("the Swarm backup is missing", |set| set.remove("swarm"), "not-ready", "audit/part-missing"),
    ("the UCP backup is missing", |set| set.remove("ucp"), "not-ready", "audit/part-missing"),
    ("the DTR metadata is missing", |set| set.remove("dtr"), "not-ready", "audit/part-missing"),
    ("the DTR images are missing", |set| set.remove("images"), "not-ready", "audit/part-missing"),
    (
        "UCP was backed up before Swarm",
        |set| *set.archive("ucp") = encrypted(&ucp(CLUSTER, "3.4.5", SWARM_TIME - 10 * MINUTE)),
        "ready",
        "audit/wrong-order",
    ),
    (
        "UCP comes from another cluster",
        |set| *set.archive("ucp") = encrypted(&ucp(GENERATED_CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE)),
        "not-ready",
        "audit/other-cluster",
    ),
    (
        "Swarm comes from another cluster",
        |set| *set.archive("swarm") = packed(&swarm::manager()),
        "not-ready",
        "audit/other-cluster",
    ),
    (
        "the metadata is a month old",
        |set| set.rename("dtr", "dtr-2026-10-20T1130.tar.gz"),
        "not-ready",
        "audit/part-stale",
    ),
    (
        "Swarm and UCP are three days older than DTR",
        |set| {
            set.rename("dtr", "dtr-2026-11-23T1130.tar.gz");
            set.rename("images", "images-2026-11-23T1140.tar.gz");
            set.options = vec!["--at", "2026-11-24"];
        },
        "not-ready",
        "audit/part-stale",
    ),
    (
        "all backups are older than allowed",
        |set| set.options = vec!["--max-age", "26h", "--at", "2026-11-23"],
        "not-ready",
        "audit/too-old",
    ),
    (
        "UCP is to be restored with another minor version",
        |set| set.options = vec!["--target-version", "ucp=3.5.1"],
        "not-ready",
        "audit/wrong-version",
    ),
    (
        "DTR was backed up with an older version than the one to restore with",
        |set| {
            *set.archive("dtr") = packed(&dtr::plain_root("2.7.5"));
            set.options = vec!["--target-version", "dtr=2.9.18"];
        },
        "not-ready",
        "audit/wrong-version",
    ),
    ("the passphrase is wrong", |set| set.passphrase = "other", "undecided", "openpgp/passphrase-wrong"),
    ("there is no passphrase", |set| set.passphrase = "", "undecided", "openpgp/passphrase-missing"),
    ("the unlock key is wrong", |set| set.unlock_key = "other", "undecided", "swarm/unlock-key-wrong"),
    ("there is no unlock key", |set| set.unlock_key = "", "undecided", "swarm/unlock-key-needed"),
    (
        "the certificates of UCP expire before the day of the restore",
        |set| set.options = vec!["--at", "2057-01-01"],
        "not-ready",
        "certificate/expired",
    ),
    (
        "one byte of the Swarm backup changed",
        |set| {
            // The CRC-32 of the content.
            let archive = set.archive("swarm");
            let checksum = archive.len() - 8;
            archive[checksum] ^= 1;
        },
        "not-ready",
        "gzip/checksum",
    ),
    (
        "the UCP backup is truncated",
        |set| {
            let archive = set.archive("ucp");
            archive.truncate(archive.len() * 2 / 3);
        },
        "not-ready",
        "openpgp/truncated",
    ),
    (
        "the encrypted UCP backup was tampered with",
        |set| {
            let archive = set.archive("ucp");
            let middle = archive.len() / 2;
            archive[middle] ^= 1;
        },
        "not-ready",
        "openpgp/integrity",
    ),
    ("the UCP backup is an empty file", |set| set.archive("ucp").clear(), "not-ready", "source/empty"),
    (
        "an error page was saved instead of the metadata",
        |set| *set.archive("dtr") = b"<!DOCTYPE html><html><title>502 Bad Gateway</title></html>".to_vec(),
        "not-ready",
        "mangled/error-page",
    ),
    (
        "the etcd snapshot of UCP is missing",
        |set| {
            let mut members = ucp(CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE);
            members.retain(|member| !member.name.ends_with("etcd.backup.db"));
            *set.archive("ucp") = encrypted(&members);
        },
        "not-ready",
        "rule/missing",
    ),
    (
        "the node certificate of the Swarm is missing",
        |set| {
            let mut members = swarm::locked();
            members.retain(|member| !member.name.ends_with("swarm-node.crt"));
            *set.archive("swarm") = packed(&members);
        },
        "not-ready",
        "rule/missing",
    ),
    (
        "one character of the locked node key changed",
        |set| {
            let mut members = swarm::locked();
            let key = members.iter_mut().find(|member| member.name.ends_with("swarm-node.key")).unwrap();
            let content = key.content.as_mut().unwrap();
            // In the last line but one of the private key.
            let position = content.iter().rposition(|byte| *byte == b'-').unwrap() - 100;
            content[position] = if content[position] == b'A' { b'B' } else { b'A' };
            *set.archive("swarm") = packed(&members);
        },
        "not-ready",
        "swarm/key-damaged",
    ),
    (
        "the Swarm backup comes from a worker",
        |set| *set.archive("swarm") = packed(&swarm::worker()),
        "not-ready",
        "rule/missing",
    ),
    (
        "a row of the metadata is lost",
        |set| {
            let mut members = dtr::full();
            members.retain(|member| !member.name.ends_with("properties/2"));
            *set.archive("dtr") = packed(&members);
        },
        "not-ready",
        "rule/gap",
    ),
    (
        "a tag refers to a manifest that is missing",
        |set| {
            let mut members = dtr::full();
            let last = members.iter().rfind(|member| member.name.contains("/manifests/")).unwrap().name.clone();
            members.retain(|member| member.name != last);
            *set.archive("dtr") = packed(&members);
        },
        "not-ready",
        "reference/missing",
    ),
    (
        "a layer of an image is missing",
        |set| {
            let mut members = images::by_id(images::VOLUME);
            members.retain(|member| !member.name.contains(&images::all()[0].layers[1].id));
            *set.archive("images") = packed(&members);
        },
        "not-ready",
        "audit/images-incomplete",
    ),
    (
        "one byte of a layer changed before the images were backed up",
        |set| {
            let mut members = images::by_id(images::VOLUME);
            let layer = members.iter_mut().rfind(|member| member.name.contains(&images::all()[0].layers[1].id));
            layer.unwrap().content.as_mut().unwrap()[20] ^= 1;
            *set.archive("images") = packed(&members);
        },
        "not-ready",
        "audit/blobs-changed",
    ),
    (
        "the newest UCP backup is damaged, and an earlier one passes",
        |set| {
            let mut damaged = encrypted(&ucp(CLUSTER, "3.4.5", SWARM_TIME + 20 * MINUTE));
            damaged.truncate(damaged.len() / 2);
            set.put("ucp-2026-11-20T1135.tar.gpg", damaged);
        },
        "not-ready",
        "audit/newer-failed",
    ),
    (
        "the newest UCP backup has a passphrase that was not given, and an earlier one passes",
        |set| {
            let locked = std::fs::read(corpus().join("bad/pgp-other-passphrase.tar.pgp")).unwrap();
            set.put("ucp-2026-11-20T1135.tar.pgp", locked);
        },
        "undecided",
        "audit/newer-undecided",
    ),
    (
        "the receipt beside the UCP backup has another digest",
        |set| set.put("ucp.tar.gpg.sha256", format!("{}  ucp.tar.gpg\n", "0".repeat(64)).into_bytes()),
        "not-ready",
        "source/digest-mismatch",
    ),
    (
        "metadata and images come from different replicas",
        |set| set.rename("dtr", "dtr-2.9.18-0123456789ab-1795173000+0000.tar.gz"),
        "ready",
        "audit/other-replica",
    ),
    (
        "the metadata does not state its version",
        |set| *set.archive("dtr") = packed(&dtr::dtr_2_0_0()),
        "ready",
        "audit/version-unknown",
    ),
];

#[test]
fn a_complete_set_is_ready() {
    let (verdict, codes) = Set::ready().audit();
    assert_eq!(verdict, "ready", "{codes:?}");
    // All of them are properties of the archives: UCP's own encryption, and an autolocked Swarm beside unencrypted
    // metadata.
    assert_eq!(codes, ["swarm/autolocked", "rule/not-encrypted", "openpgp/weak-s2k", "rule/not-encrypted"]);
}

#[test]
#[ignore = "nightly: audits a spoiled set for each finding"]
fn spoiled_sets_are_not_ready_or_warn() {
    let mut table = String::new();
    let mut failures = Vec::new();
    for (name, spoil, expected, code) in CASES {
        let mut set = Set::ready();
        spoil(&mut set);
        let (verdict, codes) = set.audit();
        if verdict != *expected || !codes.iter().any(|known| known == code) {
            failures.push(format!("{name}: expected {expected} and {code}, found {verdict} and {codes:?}"));
        }
        writeln!(table, "| {name} | {} | `{code}` |", expected.replace('-', " ")).unwrap();
    }
    assert!(failures.is_empty(), "{failures:#?}");
    let page = format!(
        "# What an audit notices\n\nA set with Swarm, UCP, DTR metadata and DTR images is ready for a restore. Then one thing is changed. This page is written \
         by\n`VERITAR_WRITE_DOCS=1 cargo test --test audit readiness`.\n\n| change | verdict | code |\n|---|---|---|\n{table}"
    );
    check_page(&root().join("tests/evidence/readiness.md"), &page);
}

/// Runs an audit of `folder` with results, and returns the report.
fn audit_with_results(folder: &Path, results: &Path) -> Value {
    let mut command = veritar();
    command.arg("audit").arg(folder).arg("--results").arg(results).args(["--format", "json", "--at", "2026-11-21"]);
    let output = command.arg("--parts").arg("ucp").output().unwrap();
    serde_json::from_slice(&output.stdout).unwrap()
}

/// A copy by `scp` has the time of the copy.
#[test]
fn copies_without_times_are_ordered_by_their_content() {
    let folder = tempfile::tempdir().unwrap();
    let put = |name: &str, newest: u64, copied: u64| {
        let mut members = images::classic(images::VOLUME);
        members.last_mut().unwrap().mtime = newest;
        let path = folder.path().join(name);
        std::fs::write(&path, products::pack(&members)).unwrap();
        let file = std::fs::File::options().append(true).open(&path).unwrap();
        file.set_modified(UNIX_EPOCH + Duration::from_secs(copied)).unwrap();
    };
    put("a.tar", SWARM_TIME - 86_400, SWARM_TIME + 2 * MINUTE);
    put("b.tar", SWARM_TIME, SWARM_TIME + MINUTE);
    let mut command = veritar();
    command.arg("audit").arg(folder.path()).args(["--parts", "images", "--format", "json", "--at", "2026-11-21"]);
    let report: Value = serde_json::from_slice(&command.output().unwrap().stdout).unwrap();
    assert!(report["sets"][0]["parts"][0]["archive"].as_str().unwrap().ends_with("/b.tar"), "{report:#}");
}

#[test]
fn results_show_how_backups_developed() {
    let folders = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (folder, results) = (folders.0.path(), folders.1.path());
    let put = |day: u64, members: &[Member]| {
        let path = folder.join(format!("ucp-{day}.tar"));
        std::fs::write(&path, products::pack(members)).unwrap();
        path
    };
    let codes = |report: &Value| -> Vec<String> {
        let findings = report["sets"][0]["findings"].as_array().unwrap();
        findings.iter().map(|finding| finding["code"].as_str().unwrap().to_owned()).collect()
    };
    let large = ucp(CLUSTER, "3.4.5", SWARM_TIME - 2 * 86_400);
    let earlier = put(1, &large);
    assert_eq!(codes(&audit_with_results(folder, results)), ["rule/not-encrypted"]);

    // The earlier archive is deleted by retention, and the next one has dumps of a few bytes.
    std::fs::remove_file(earlier).unwrap();
    let mut small = ucp(CLUSTER, "3.4.5", SWARM_TIME);
    let dumps = small.iter_mut().filter(|member| member.name.ends_with(".json"));
    for dump in dumps {
        let name = dump.name.trim_start_matches("./").trim_end_matches(".json");
        dump.content = Some(
            format!("{{\"Name\":\"/{name}\",\"Config\":{{\"Labels\":{{\"com.docker.ucp.InstanceID\":\"{CLUSTER}\",\"com.docker.ucp.version\":\"3.4.5\"}}}}}}")
                .into_bytes(),
        );
    }
    let newer = put(2, &small);
    assert!(products::pack(&small).len() * 2 < products::pack(&large).len());
    let report = audit_with_results(folder, results);
    assert!(codes(&report).contains(&"audit/shrunk".to_owned()), "{report:#}");

    // Without any archive, the report names the last one.
    std::fs::remove_file(newer).unwrap();
    let report = audit_with_results(folder, results);
    assert_eq!(codes(&report), ["audit/part-missing"]);
    let message = report["sets"][0]["findings"][0]["message"].as_str().unwrap();
    assert!(message.contains("ucp-2.tar") && message.contains("2026-11-20"), "{message}");
}

#[test]
fn unchanged_archives_are_not_read_again() {
    let folders = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    let (folder, results) = (folders.0.path(), folders.1.path());
    let path = folder.join("ucp.tar");
    let good = products::pack(&ucp(CLUSTER, "3.4.5", SWARM_TIME));
    std::fs::write(&path, &good).unwrap();
    let verdict = |report: &Value| report["verdict"].as_str().unwrap().to_owned();
    assert_eq!(verdict(&audit_with_results(folder, results)), "ready");

    // A change of the stored result appears in the report, so the archive was not read.
    let mut paths = std::fs::read_dir(results).unwrap().map(|entry| entry.unwrap().path());
    let stored = paths.find(|path| path.is_file()).unwrap();
    let text = std::fs::read_to_string(&stored).unwrap();
    assert!(text.contains("\"entries\":27,"));
    std::fs::write(&stored, text.replace("\"entries\":27,", "\"entries\":28,")).unwrap();
    assert_eq!(audit_with_results(folder, results)["archives"][0]["entries"], 28);

    // Other content leads to a new verification, even with the old time and size, and a failure is never reused.
    let modified = std::fs::metadata(&path).unwrap().modified().unwrap();
    std::fs::write(&path, vec![0; good.len()]).unwrap();
    std::fs::File::options().append(true).open(&path).unwrap().set_modified(modified).unwrap();
    assert_eq!(verdict(&audit_with_results(folder, results)), "not-ready");
    std::fs::write(&path, &good).unwrap();
    assert_eq!(verdict(&audit_with_results(folder, results)), "ready");
}

/// Archives can be verified on other machines, also by later versions.
#[test]
fn reports_from_elsewhere_are_judged() {
    let rules = serde_json::json!([{ "id": "ucp-3.2", "product": "ucp", "captures": { "version": "3.4.5" } }]);
    let audit = |archive: Value| {
        let report = serde_json::json!({
            "schema": 1, "tool": { "name": "veritar", "version": "9.9" }, "verdict": "pass", "archives": [archive]
        });
        let file = tempfile::Builder::new().suffix(".json").tempfile().unwrap();
        std::fs::write(file.path(), report.to_string()).unwrap();
        let mut command = veritar();
        let output =
            command.arg("audit").arg(file.path()).args(["--parts", "ucp", "--format", "json"]).output().unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        let findings = report["sets"][0]["findings"].as_array().unwrap();
        let codes: Vec<String> = findings.iter().map(|finding| finding["code"].as_str().unwrap().to_owned()).collect();
        (output.status.code(), codes)
    };
    let archive = |verdict: &str, findings: Value, more: (&str, &str)| serde_json::json!({ "source": "ucp.tar", "verdict": verdict, "rules": rules, "findings": findings, more.0: more.1 });
    let made = ("made", "2026-11-20T11:00:00Z");
    assert_eq!(audit(archive("pass", serde_json::json!([]), made)), (Some(0), vec![]));
    assert_eq!(
        audit(archive("pass", serde_json::json!([]), ("x", ""))),
        (Some(0), vec!["audit/time-unknown".to_owned()])
    );
    // Warnings fail the archive if its verification was told so.
    assert_eq!(audit(archive("fail", serde_json::json!([]), made)), (Some(1), vec!["audit/part-failed".to_owned()]));
    let unknown = serde_json::json!([{ "code": "future/code", "severity": "error", "message": "something new" }]);
    assert_eq!(audit(archive("fail", unknown, made)), (Some(1), vec!["audit/part-failed".to_owned()]));
    let unreadable = serde_json::json!({ "source": "ucp.tar", "verdict": "error", "error": "failed to read ucp.tar", "modified": made.1 });
    assert_eq!(audit(unreadable).1, ["audit/part-unreadable"]);
}

#[test]
fn reports_replace_earlier_ones() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("swarm.tgz"), packed(&swarm::manager())).unwrap();
    for _ in 0..2 {
        let mut command = veritar();
        command.args(["audit", "swarm.tgz", "--report", "text=report.txt", "--report", "json=report.json"]);
        let output = command.current_dir(folder.path()).output().unwrap();
        assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
        assert_eq!(std::fs::read(folder.path().join("report.txt")).unwrap(), output.stdout);
    }
}

/// The verdict and the number of clusters for files in folders.
fn verdict_on(files: &[(&str, &[u8])], options: &[&str]) -> (String, usize) {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    let mut command = veritar();
    command.args(["audit", ".", "--format", "json", "--at", "2026-11-21"]).args(options).current_dir(folder.path());
    let report: Value = serde_json::from_slice(&command.output().unwrap().stdout).unwrap();
    (report["verdict"].as_str().unwrap().to_owned(), report["sets"].as_array().unwrap().len())
}

#[test]
fn clusters_are_kept_apart_by_their_folders() {
    let swarm = packed(&swarm::manager());
    let own = packed(&ucp("udjp20y6hrwcbdxv76z7fk98c", "3.4.5", SWARM_TIME + 10 * MINUTE));
    let other_swarm = packed(&swarm::locked());
    let other = packed(&ucp(CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE));
    let (dtr, images) = (packed(&dtr::full()), packed(&images::by_id(images::VOLUME)));
    let key = corpus().join("unlock-key");
    let key = ["--unlock-key-file", key.to_str().unwrap()];
    // A folder for each part of each cluster.
    let files: [(&str, &[u8]); 8] = [
        ("prod/swarm/1.tgz", &swarm),
        ("prod/ucp/1.tgz", &own),
        ("prod/dtr/2026-11-20T1130.tgz", &dtr),
        ("prod/images/2026-11-20T1140.tgz", &images),
        ("test/swarm/1.tgz", &other_swarm),
        ("test/ucp/1.tgz", &other),
        ("test/dtr/2026-11-20T1130.tgz", &dtr),
        ("test/images/2026-11-20T1140.tgz", &images),
    ];
    assert_eq!(verdict_on(&files, &key), ("ready".to_owned(), 2));
    // Empty files are no spare copies for the other cluster.
    let files: [(&str, &[u8]); 4] =
        [("prod/swarm.tgz", &swarm), ("prod/ucp.tgz", &own), ("test/swarm.tgz", b""), ("test/ucp.tgz", b"")];
    assert_eq!(verdict_on(&files, &[]), ("not-ready".to_owned(), 2));
}

#[test]
fn a_good_cluster_does_not_hide_a_lost_one() {
    let folder = tempfile::tempdir().unwrap();
    let write = |name: &str, content: &[u8]| {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, content).unwrap();
    };
    let audit = |options: &[&str]| {
        let mut command = veritar();
        let output = command.arg("audit").arg(folder.path()).args(options).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let good = std::fs::read(corpus().join("kept/swarm-20.10.24.tgz")).unwrap();
    write("berlin/swarm-2026-12-20.tgz", &good);
    assert_eq!(audit(&[]).0, Some(0));
    // Another day of the same cluster.
    write("2026-12-19/swarm.tgz", b"");
    assert_eq!(audit(&["--at", "2026-12-21"]).0, Some(0));
    write("paris/swarm-2026-12-19.tgz", b"");
    let (code, out) = audit(&["--at", "2026-12-21"]);
    assert!(code == Some(1) && out.contains("paris"), "{out}");
    std::fs::remove_dir_all(folder.path().join("paris")).unwrap();
    // A date that is certainly wrong says nothing about the age.
    write("berlin/swarm-2062-12-20.tgz", &good);
    let (code, out) = audit(&["--max-age", "30d"]);
    assert!(code == Some(1) && out.contains("dated in the future"), "{out}");
    // A report in a folder is no archive.
    std::fs::remove_dir_all(folder.path().join("berlin")).unwrap();
    std::fs::remove_dir_all(folder.path().join("2026-12-19")).unwrap();
    write("etcd-snapshot.json", br#"{"schema":1,"archives":[]}"#);
    let (code, out) = audit(&[]);
    assert!(code == Some(3), "{out}");
}

#[test]
fn clusters_that_no_longer_exist_can_be_left_out() {
    let folder = tempfile::tempdir().unwrap();
    // Without a backup of its Swarm, the old cluster is never ready.
    for (name, members) in [
        ("swarm.tgz", swarm::locked()),
        ("ucp.tgz", ucp(CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE)),
        ("old-ucp.tgz", ucp(GENERATED_CLUSTER, "3.4.5", SWARM_TIME - 10 * MINUTE)),
    ] {
        std::fs::write(folder.path().join(name), packed(&members)).unwrap();
    }
    let audit = |options: &[&str]| {
        let mut command = veritar();
        command.arg("audit").arg(folder.path()).arg("--unlock-key-file").arg(corpus().join("unlock-key"));
        let output = command.args(["--at", "2026-11-21"]).args(options).output().unwrap();
        (output.status.code(), String::from_utf8(output.stdout).unwrap())
    };
    let (code, out) = audit(&["--ignore-cluster", ""]);
    assert!(code == Some(1) && out.contains("--ignore-cluster ID"), "{out}");
    let (code, out) = audit(&["--ignore-cluster", &GENERATED_CLUSTER[..5]]);
    assert!(code == Some(0) && out.contains(&format!("ignored cluster {GENERATED_CLUSTER}")), "{out}");
    // The Swarm of a cluster that no longer exists, beside the UCP of another.
    std::fs::remove_file(folder.path().join("ucp.tgz")).unwrap();
    let (code, out) = audit(&["--ignore-cluster", &CLUSTER[..5]]);
    assert!(code == Some(1) && out.contains(GENERATED_CLUSTER), "{out}");
    let mut command = veritar();
    let output = command.arg("audit").arg(folder.path()).args(["--cluster", "nonsense"]).output().unwrap();
    let error = String::from_utf8(output.stderr).unwrap();
    assert!(output.status.code() == Some(2) && error.contains("--cluster nonsense"), "{error}");
}

#[test]
fn files_of_other_kinds_are_no_parts() {
    let swarm = packed(&swarm::manager());
    let mut log = swarm::manager().into_iter().find(|member| member.content.is_some()).unwrap();
    log.name = "log/today.txt".to_owned();
    let logs = packed(&[log]);
    let files: [(&str, &[u8]); 2] = [("swarm.tgz", &swarm), ("dtr-logs-2026-11-20.tar.gz", &logs)];
    assert_eq!(verdict_on(&files, &[]), ("ready".to_owned(), 1));
    // Without the rules of a product, nobody knows what an archive contains.
    assert_eq!(verdict_on(&files[..1], &["--rules", "none"]).0, "undecided");
}

/// The name of a backup in the manual of the product says nothing about what it contains.
#[test]
fn damage_does_not_hide_that_a_part_exists() {
    let (swarm, ucp) = (packed(&swarm::manager()), encrypted(&ucp(CLUSTER, "3.4.5", SWARM_TIME + 10 * MINUTE)));
    let cut = &ucp[..ucp.len() / 2];
    // Without the passphrase, nobody knows what the intact archive contains.
    for (content, verdict, with_parts) in
        [(cut, "not-ready", "not-ready"), (b"", "not-ready", "not-ready"), (&ucp, "undecided", "ready")]
    {
        let files: [(&str, &[u8]); 2] = [("swarm.tgz", &swarm), ("backup.tar.gpg", content)];
        assert_eq!(verdict_on(&files, &[]).0, verdict, "{} bytes", content.len());
        assert_eq!(verdict_on(&files, &["--parts", "swarm"]).0, with_parts, "{} bytes", content.len());
    }
}

#[test]
fn records_of_named_archives_are_no_archives() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("swarm.tgz"), packed(&swarm::manager())).unwrap();
    let run = |arguments: &[&str]| {
        let output = veritar().args(arguments).current_dir(folder.path()).output();
        output.unwrap().status.code()
    };
    assert_eq!(run(&["verify", "swarm.tgz", "--quiet"]), Some(0));
    let digest = tool("sha256sum").arg("swarm.tgz").current_dir(folder.path()).output().unwrap().stdout;
    std::fs::write(folder.path().join("SHA256SUMS"), digest).unwrap();
    // As the shell expands `*`.
    for command in ["verify", "audit"] {
        assert_eq!(run(&[command, "SHA256SUMS", "swarm.tgz"]), Some(0), "{command}");
    }
    assert_ne!(run(&["verify", "SHA256SUMS"]), Some(0));
}

#[test]
fn what_cannot_be_read_is_never_ready() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("swarm.tgz"), packed(&swarm::manager())).unwrap();
    let audit = |paths: &[&str]| {
        let mut command = veritar();
        let output = command.arg("audit").args(paths).args(["--format", "json"]).current_dir(folder.path()).output();
        let output = output.unwrap();
        let report: Value = serde_json::from_slice(&output.stdout).unwrap();
        (output.status.code(), report["verdict"].as_str().unwrap().to_owned())
    };
    assert_eq!(audit(&["swarm.tgz"]), (Some(0), "ready".to_owned()));
    assert_eq!(audit(&["swarm.tgz", "no-such-folder"]), (Some(4), "undecided".to_owned()));
    // Links to folders are followed, but not in circles.
    std::fs::create_dir(folder.path().join("links")).unwrap();
    std::os::unix::fs::symlink("..", folder.path().join("links/up")).unwrap();
    assert_eq!(audit(&["links"]), (Some(0), "ready".to_owned()));
}

fn check_page(path: &Path, page: &str) {
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        std::fs::write(path, page).unwrap();
    }
    assert_eq!(std::fs::read_to_string(path).unwrap_or_default(), page, "see the comment at the top of this file");
}
