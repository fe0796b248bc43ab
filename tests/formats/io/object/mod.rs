//! Archives in object stores: the same verdicts as for files, whatever happens between client and store.

mod backups;
mod client;
mod credentials;
mod proxy;
mod servers;
mod web;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use support::audits::{remove_times, verified};
use support::launch::veritar;
use support::{at, by_tier, corpus, passphrase, scratch};

use crate::verify::places::{Content, contents};
use client::{Client, Task};
use proxy::{Fault, Proxy};
use servers::{SECRET, Server};

/// Exit code and output of the program with the credentials of a store, which must not appear in it.
fn run(server: &Server, address: &str, arguments: &[&str]) -> (i32, String, String) {
    let mut command = veritar();
    for (name, value) in &server.environment {
        command.env(name, value.replace(&server.address, address));
    }
    let output = command.args(arguments).env("AWS_MAX_ATTEMPTS", "4").output().unwrap();
    let text = |bytes| String::from_utf8(bytes).unwrap();
    let (out, error) = (text(output.stdout), text(output.stderr));
    assert!(!out.contains(SECRET) && !error.contains(SECRET), "a secret is shown");
    (output.status.code().unwrap(), out, error)
}

/// Writes a test archive of `count` files of 4 MiB that differ in all bytes.
fn large_archive(path: &Path, count: u8) {
    let mut archive = tar::Builder::new(std::fs::File::create(path).unwrap());
    for number in 0..count {
        let mut content = vec![0; 4 << 20];
        blake3::Hasher::new().update(&[number]).finalize_xof().fill(&mut content);
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, format!("file-{number}"), &content[..]).unwrap();
    }
    archive.finish().unwrap();
}

/// Results in a store are found by the next run, and judged like those of one machine.
#[test]
#[ignore = "nightly: runs many audits"]
fn runs_share_an_audit_through_a_store() {
    let client = Client::new();
    let Some(server) = servers::seaweed() else { return };
    client.run(&server.environment, Task::WriteGoodArchives, "s3://backups/");
    let passphrase = passphrase();
    let audit = ["audit", "s3://backups/corpus/good/", "--at", "2026-11-21", "--passphrase-file", &passphrase];
    let report = |options: &[&str]| {
        let (code, out, error) = run(&server, &server.address, &[&audit, options, &["--format", "json"]].concat());
        let mut report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{error}"));
        remove_times(&mut report);
        (code, report)
    };
    client.run(&server.environment, Task::WriteRecord, "s3://backups/corpus/good/SHA256SUMS");
    let alone = report(&[]);
    let count = alone.1["archives"].as_array().unwrap().len();
    let files = files_below(&corpus().join("good"));
    assert_eq!(count, files.iter().filter(|file| !file.ends_with(".expect")).count());
    let results = ["--results", "s3://backups/results"];
    for (partition, expected) in [("1/2", count), ("2/2", 0)] {
        let arguments = [&audit[..], &results, &["--partition", partition]].concat();
        let proxy = Proxy::start(&server.address, Fault::None);
        let (code, out, error) = run(&server, &proxy.address, &arguments);
        assert_eq!((code, verified(&out)), (0, expected), "{error}");
        // For each archive one that reads it, and two that write its result; or one that reads a result.
        let mut requests = proxy.requests();
        requests.retain(|request| !request.contains("list-type=2"));
        // Only the first run reads the other files in the directory. The search reads each once. So does the
        // verification of each archive whose name it begins with, because it may be a checksum file. Those are at most
        // two, as for `a.tar.pgp.expect`.
        let before = requests.len();
        requests.retain(|request| !request.ends_with(".expect"));
        assert!((expected..=3 * expected).contains(&(before - requests.len())), "{before} requests");
        // A run searches twice, and reads the list of those files each time. Only the first run writes that list.
        let before = requests.len();
        requests.retain(|request| !request.ends_with(".kinds"));
        assert_eq!(before - requests.len(), if expected > 0 { 3 } else { 2 });
        let each = if expected > 0 { 3 } else { 1 };
        // The history and the catalog get up to two files each. A key or a failed archive adds a few requests.
        let before = requests.len();
        requests.retain(|request| !request.contains("/.history/") && !request.contains("/.catalog/"));
        assert!(before - requests.len() <= 5 * expected, "{before} requests");
        assert_eq!(requests.iter().filter(|request| request.contains("SHA256SUMS")).count(), 1, "{requests:#?}");
        assert_eq!(requests.len(), 1 + each * count, "{requests:#?}");
    }
    assert_eq!(report(&[&results[..], &["--merge"]].concat()), alone);
    let find = ["find", "*.pem", "s3://backups/corpus/good/", "--passphrase-file", &passphrase];
    let proxy = Proxy::start(&server.address, Fault::None);
    let (code, found, error) = run(&server, &proxy.address, &[&find[..], &results].concat());
    let (expected_code, expected, _) = run(&server, &server.address, &find);
    assert_eq!((code, found), (expected_code, expected), "{error}");
    // Only swarm.tgz has no list, because it has failed the comparison with its record.
    let is_archive =
        |request: &&String| request.contains("/good/") && !request.ends_with(".expect") && !request.ends_with("SUMS");
    assert!(proxy.requests().iter().filter(is_archive).all(|request| request.ends_with("/swarm.tgz")), "{error}");
    // A new record can change the verdict on an archive.
    client.run(&server.environment, Task::WriteRecord, "s3://backups/corpus/good/swarm.tgz.sha256");
    let (code, changed) = report(&[&results[..], &["--merge"]].concat());
    assert_eq!((code, &changed["missing"]), (4, &serde_json::json!(["s3://backups/corpus/good/swarm.tgz"])));
}

/// Paths relative to `folder`, sorted.
fn files_below(folder: &Path) -> Vec<String> {
    let mut folders = vec![folder.to_owned()];
    let mut files = Vec::new();
    while let Some(next) = folders.pop() {
        for entry in std::fs::read_dir(next).unwrap() {
            let path: PathBuf = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else {
                files.push(path.strip_prefix(folder).unwrap().to_str().unwrap().to_owned());
            }
        }
    }
    files.sort();
    files
}

/// The archives of a JSON report by their path in the corpus, without what differs between two runs.
fn archives(report: &str, folder: &str) -> Vec<(String, String)> {
    let report: Value = serde_json::from_str(report).unwrap();
    let archives = report["archives"].as_array().unwrap().iter().map(|archive| {
        let mut archive = archive.clone();
        let source = archive["source"].as_str().unwrap().strip_prefix(folder).unwrap().to_owned();
        for field in ["seconds", "modified"] {
            archive.as_object_mut().unwrap().remove(field);
        }
        (source, archive.to_string().replace(&passphrase(), "passphrase").replace(folder, ""))
    });
    let mut archives: Vec<(String, String)> = archives.collect();
    archives.sort();
    archives
}

/// Compares the verdicts on a folder of the corpus in a store with those on its files.
fn compare_corpus(server: &Server, bucket: &str, part: &str) {
    let verify = |folder: &str| {
        let (code, report, error) = run(
            server,
            &server.address,
            &[
                "verify",
                folder,
                "--format",
                "json",
                "--passphrase-file",
                &passphrase(),
                "--unlock-key-file",
                &at("unlock-key"),
            ],
        );
        (code, archives(&report, folder), error)
    };
    let (code, files, _) = verify(&format!("{}/{part}", corpus().display()));
    let (same_code, objects, error) = verify(&format!("{bucket}corpus/{part}"));
    assert!(files.len() >= 20, "only {} archives", files.len());
    assert_eq!(code, same_code, "{error}");
    for (file, object) in files.iter().zip(&objects) {
        assert_eq!(file, object);
    }
    assert_eq!(files.len(), objects.len());
}

#[test]
#[ignore = "nightly: reads every good archive of the corpus from a store"]
fn s3_gives_the_same_verdicts_as_files() {
    let client = Client::new();
    let Some(server) = servers::seaweed() else { return };
    client.run(&server.environment, Task::WriteAndListObjects, "s3://backups/");
    compare_corpus(&server, "s3://backups/", by_tier("good/", ""));
    faults_never_change_a_verdict(&server, &client);
    a_listing_reads_only_headers(&server);
    commands_read_objects(&server, &client);
}

/// The row of the table in `verify/places.rs` that is about stores: each backup as objects, alone in their folder.
#[test]
#[ignore = "nightly: repeats the checks of files in an object store"]
fn backups_get_the_same_verdict_in_a_store() {
    let client = Client::new();
    let Some(server) = servers::seaweed() else { return };
    // This also declares the programs with which the client writes the same contents.
    let contents = contents();
    client.run(&server.environment, Task::WriteContents, "s3://backups/");
    for (number, Content { name, is_damaged, .. }) in contents.into_iter().enumerate() {
        let (code, out, error) = run(&server, &server.address, &["verify", &format!("s3://backups/{number}/")]);
        assert_eq!(code == 1, is_damaged, "{name}, damaged: {is_damaged}: {out}{error}");
    }
}

#[test]
#[ignore = "nightly: repeats the checks of files in an object store"]
fn azure_gives_the_same_verdicts_as_files() {
    let client = Client::new();
    let Some(mut server) = servers::azurite() else { return };
    client.run(&server.environment, Task::WriteAndListObjects, "az://backups/");
    compare_corpus(&server, "az://backups/", by_tier("good/", ""));
    // A connection string with a signature has neither key nor account. The key of another account does not count.
    server.environment = vec![
        ("AZURE_STORAGE_CONNECTION_STRING", servers::signed_connection(&server.address)),
        ("AZURE_STORAGE_KEY", "b3RoZXI=".to_owned()),
    ];
    let (code, out, error) = run(&server, &server.address, &["verify", "az://backups/corpus/good/swarm.tgz"]);
    assert_eq!(code, 0, "{out}{error}");
}

#[test]
#[ignore = "nightly: repeats the checks of files in an object store"]
fn google_gives_the_same_verdicts_as_files() {
    let Some(server) = servers::fake_gcs() else { return };
    // The fake takes objects only by an interface that veritar does not use.
    for file in files_below(&corpus()) {
        let line = format!("POST /upload/storage/v1/b/backups/o?uploadType=media&name=corpus/{file}");
        let answer = servers::request(&server.address, &line, "", &std::fs::read(corpus().join(&file)).unwrap());
        assert!(answer.starts_with("HTTP/1.1 200"), "{file}: {answer}");
    }
    compare_corpus(&server, "gs://backups/", "good/");

    // A key that cannot be requested is named, and the others are read.
    for key in ["odd/good.tgz", "odd//lost.tgz", "odd/lost", "odd/../lost.tar"] {
        let line = format!("POST /upload/storage/v1/b/backups/o?uploadType=media&name={}", key.replace('/', "%2F"));
        servers::request(&server.address, &line, "", &std::fs::read(at("good/swarm.tgz")).unwrap());
    }
    let (code, out, error) = run(&server, &server.address, &["verify", "gs://backups/odd/"]);
    assert_eq!(code, 4, "{out}{error}");
    for name in ["odd//lost.tgz", "odd/../lost.tar"] {
        let line = out.lines().find(|line| line.contains(name)).unwrap_or_else(|| panic!("{name}: {out}{error}"));
        assert!(line.contains("cannot be requested"), "{line}");
    }
    assert!(out.contains("2 pass, 2 error"), "{out}{error}");
}

fn faults_never_change_a_verdict(server: &Server, client: &Client) {
    const LARGE: &str = "s3://backups/large.tar";
    let verify = |fault: Fault| {
        let proxy = Proxy::start(&server.address, fault);
        let arguments = ["verify", LARGE, "--rules", "none", "--format", "json"];
        let (code, report, error) = run(server, &proxy.address, &arguments);
        assert!(proxy.parts() >= 4, "{} requests", proxy.parts());
        let report: Value = serde_json::from_str(&report).unwrap();
        (code, report["archives"][0]["digests"].to_string(), format!("{}{error}", report["archives"][0]["error"]))
    };
    let (code, digests, _) = verify(Fault::None);
    assert_eq!(code, 0);
    assert!(digests.contains("sha256"), "{digests}");
    for (name, fault) in [
        ("delay", Fault::Delay(Duration::from_millis(300))),
        ("cut", Fault::Cut(3)),
        ("short", Fault::Short(3)),
        ("busy", Fault::Busy(3)),
    ] {
        assert_eq!(verify(fault), (0, digests.clone(), "null".to_owned()), "{name}");
    }
    // The rest of the archives would be missing without a word.
    let part = "<ListBucketResult><Name>backups</Name><KeyCount>0</KeyCount><IsTruncated>true</IsTruncated></ListBucketResult>";
    let proxy = Proxy::start(&server.address, Fault::Answer("list-type=2", part));
    let (code, out, error) = run(server, &proxy.address, &["verify", "s3://backups/corpus/"]);
    assert!(code == 4 && out.contains("incomplete listing"), "{code} {out}{error}");
    let environment = server.environment.clone();
    let client = client.clone();
    let replace = move || drop(client.run(&environment, Task::ReplaceObject, LARGE));
    for (name, fault, expected) in [
        ("always busy", Fault::Busy(usize::MAX), "SlowDown: Please reduce your request rate; try again later"),
        ("other range", Fault::OtherRange, "unexpected answer"),
        ("expired", Fault::Expired(6), "ExpiredToken: The provided token has expired; renew"),
        // The last, because the archive is another one then.
        ("replaced", Fault::Before(6, Arc::new(replace)), "was replaced or removed while it was read; verify it again"),
    ] {
        let (code, digests, error) = verify(fault);
        assert!(code == 4 && !digests.contains("sha256"), "{name}: {code} {digests} {error}");
        assert!(error.contains(expected), "{name}: {error}");
    }
}

#[test]
fn invalid_settings_are_errors() {
    for (name, value, expected) in [
        ("AWS_ACCESS_KEY_ID", "key\n", "line break"),
        ("AWS_SESSION_TOKEN", "token\n", "line break"),
        ("AWS_ENDPOINT_URL", "http://127.0.0.1:99999", "AWS_ENDPOINT_URL is not an address"),
        ("AWS_ENDPOINT_URL", "http://[::1", "AWS_ENDPOINT_URL is not an address"),
    ] {
        let mut command = veritar();
        command.envs([("AWS_ACCESS_KEY_ID", "key"), ("AWS_SECRET_ACCESS_KEY", SECRET), (name, value)]);
        let output = command.args(["verify", "s3://backups/a.tar"]).output().unwrap();
        let out = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.code() == Some(4) && out.contains(expected), "{name}: {out}");
    }
}

fn a_listing_reads_only_headers(server: &Server) {
    let folder = scratch();
    let path = folder.path().join("large.tar");
    large_archive(&path, 16);
    let proxy = Proxy::start(&server.address, Fault::None);
    let (code, listing, error) = run(server, &proxy.address, &["list", "s3://backups/large.tar"]);
    assert_eq!((code, listing), (0, run(server, "", &["list", path.to_str().unwrap()]).1), "{error}");
    let bytes = proxy.bytes();
    println!("a listing of {} bytes reads {bytes} in {} requests", path.metadata().unwrap().len(), proxy.parts());
    assert!(bytes < 2 << 20, "{bytes} bytes read");
}

fn commands_read_objects(server: &Server, client: &Client) {
    let run = |arguments: &[&str]| run(server, &server.address, arguments);
    let (file, object) = (at("good/dtr-2.9.4-metadata.tar"), "s3://backups/corpus/good/dtr-2.9.4-metadata.tar");
    let (code, listing, _) = run(&["list", "--format", "names", object]);
    let member = listing.lines().find(|name| !name.ends_with('/')).unwrap();
    assert_eq!((code, run(&["cat", object, member])), (0, run(&["cat", &file, member])));
    let (code, same, error) = run(&["diff", &file, object]);
    assert_eq!(code, 0, "{same}{error}");
    let (code, found, _) = run(&["find", member, "s3://backups/corpus/good/", "--passphrase-file", &passphrase()]);
    assert!(code == 0 && found.contains(object), "{found}");
    let audit = |folder: &str| run(&["audit", folder, "--passphrase-file", &passphrase()]).0;
    assert_eq!(audit("s3://backups/corpus/good/"), audit(&at("good")));

    // An object with the name of a folder hides nothing in it.
    let with_object = |name: &str| client.run(&server.environment, Task::WriteRecord, name);
    let count = |folder: &str| {
        let (_, out, _) = run(&["verify", folder, "--format", "json"]);
        serde_json::from_str::<Value>(&out).unwrap()["archives"].as_array().unwrap().len()
    };
    let before = count("s3://backups/corpus/kept");
    with_object("s3://backups/corpus/kept");
    assert_eq!(count("s3://backups/corpus/kept"), before + 1);

    let sources = |arguments: &[&str]| -> Vec<String> {
        let (_, out, _) = run(&[&["verify", "s3://backups/corpus/kept/", "--format", "json"], arguments].concat());
        let report: Value = serde_json::from_str(&out).unwrap();
        report["archives"].as_array().unwrap().iter().map(|archive| archive["source"].to_string()).collect()
    };
    let unencrypted: Vec<String> = sources(&[]).into_iter().filter(|source| !source.contains(".gpg")).collect();
    assert_eq!(sources(&["--exclude-path", "*.gpg"]), unencrypted);

    let (code, out, _) = run(&["verify", "s3://backups/nothing/"]);
    assert!(code == 3 && out.contains("s3://backups/nothing/"), "{code} {out}");
    let (code, out, _) = run(&["verify", "s3://backups/nothing.tar"]);
    assert!(code == 4 && out.contains("there is no such object"), "{code} {out}");
    let (code, out, _) = run(&["verify", "s3://other-bucket/a.tar"]);
    assert!(code == 4 && out.contains("other-bucket"), "{code} {out}");
}

#[test]
fn a_web_server_without_ranges_is_read_from_start_to_end() {
    let Some(server) = servers::python(&corpus()) else { return };
    for (name, expected) in [("good/dtr-2.9.4-metadata.tar", 0), ("bad/ucp-26-entries.tar.gz", 1), ("missing.tar", 4)] {
        let url = format!("http://user:{SECRET}@{}/{name}?signature={SECRET}", server.address);
        let (code, out, error) = run(&server, &server.address, &["verify", &url]);
        assert_eq!(code, expected, "{out}{error}");
        assert!(out.contains(&format!("http://{}/{name}", server.address)), "{out}");
    }
}

#[test]
#[ignore = "nightly: starts a store"]
fn parts_by_split_are_joined_in_a_store() {
    let client = Client::new();
    let Some(server) = servers::seaweed() else { return };
    client.run(&server.environment, Task::WriteParts, "s3://backups/");
    for url in ["s3://backups/whole/", "s3://backups/whole/ucp.tar.aa"] {
        let (code, out, error) = run(&server, &server.address, &["verify", url, "--format", "json"]);
        let archives = &serde_json::from_str::<Value>(&out).unwrap()["archives"];
        assert!(code == 0 && archives[0]["parts"][2] == "ucp.tar.ac" && archives[1].is_null(), "{out}{error}");
    }
    for url in ["s3://backups/gap/", "s3://backups/gap/ucp.tar.aa"] {
        let (code, out, error) = run(&server, &server.address, &["verify", url]);
        assert!(code == 1 && out.contains("volume/part-missing") && out.contains("ucp.tar.ab"), "{out}{error}");
    }
}
