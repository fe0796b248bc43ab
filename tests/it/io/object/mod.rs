//! Archives in object stores: the same verdicts as for files, whatever happens between client and store.

mod backups;
mod credentials;
mod proxy;
mod servers;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use proxy::{Fault, Proxy};
use serde_json::Value;
use servers::{SECRET, Server};
use veritar::ObjectUrl;

use crate::audit::shared::{remove_times, verified};
use crate::support::launch::{tool, veritar};
use crate::support::{at, by_tier, corpus, passphrase, scratch};
use crate::verify::places::{Content, contents};

/// Set for tests that run in a process of their own: credentials are read from the environment.
const URL: &str = "VERITAR_TEST_URL";

/// Runs a test of this module in a new process, with the credentials of a store.
fn run_with_store(server: &Server, test: &str, url: &str) {
    let mut command = tool(std::env::current_exe().unwrap());
    command.args([&format!("io::object::{test}"), "--exact", "--ignored", "--nocapture"]);
    let output = command.envs(server.environment.clone()).env(URL, url).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success() && text.contains("1 passed"), "{test} with {url}:\n{text}");
}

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
    let Some(server) = servers::seaweed("runs_share_an_audit_through_a_store") else { return };
    run_with_store(&server, "good_archives_are_written", "s3://backups/");
    let passphrase = passphrase();
    let audit = ["audit", "s3://backups/corpus/good/", "--at", "2026-11-21", "--passphrase-file", &passphrase];
    let report = |options: &[&str]| {
        let (code, out, error) = run(&server, &server.address, &[&audit, options, &["--format", "json"]].concat());
        let mut report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{error}"));
        remove_times(&mut report);
        (code, report)
    };
    run_with_store(&server, "a_record_is_written", "s3://backups/corpus/good/SHA256SUMS");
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
        // The other files in the folder are read once, too, to see that they are no archives.
        let before = requests.len();
        requests.retain(|request| !request.ends_with(".expect"));
        assert_eq!(before - requests.len(), count);
        let each = if expected > 0 { 3 } else { 1 };
        assert_eq!(requests.iter().filter(|request| request.contains("SHA256SUMS")).count(), 1, "{requests:#?}");
        assert_eq!(requests.len(), 1 + each * count, "{requests:#?}");
    }
    assert_eq!(report(&[&results[..], &["--merge"]].concat()), alone);
    // A new record can change the verdict on an archive.
    run_with_store(&server, "a_record_is_written", "s3://backups/corpus/good/swarm.tgz.sha256");
    let (code, changed) = report(&[&results[..], &["--merge"]].concat());
    assert_eq!((code, &changed["missing"]), (4, &serde_json::json!(["s3://backups/corpus/good/swarm.tgz"])));
}

#[test]
#[ignore = "the test of shared audits runs it, with credentials"]
fn a_record_is_written() {
    let Ok(url) = std::env::var(URL) else { return };
    ObjectUrl::parse(&url).unwrap().unwrap().put(format!("{:064}  swarm.tgz\n", 0).into_bytes()).unwrap();
}

#[test]
#[ignore = "the test of shared audits runs it, with credentials"]
fn good_archives_are_written() {
    let Ok(url) = std::env::var(URL) else { return };
    let directory = corpus().join("good");
    for file in files_below(&directory) {
        let object = ObjectUrl::parse(&format!("{url}corpus/good/{file}")).unwrap().unwrap();
        object.put(std::fs::read(directory.join(file)).unwrap()).unwrap();
    }
}

/// Copies the corpus to a store, and checks all functions for writing and listing.
#[test]
#[ignore = "the tests of stores run it, with credentials"]
fn objects_are_written_and_listed() {
    let Ok(url) = std::env::var(URL) else { return };
    let at = |name: &str| ObjectUrl::parse(&format!("{url}{name}")).unwrap().unwrap();
    let files = files_below(&corpus());
    std::thread::scope(|scope| {
        for files in files.chunks(files.len().div_ceil(8)) {
            let put = |file: &String| at(&format!("corpus/{file}")).put(std::fs::read(corpus().join(file)).unwrap());
            scope.spawn(move || files.iter().for_each(|file| put(file).unwrap()));
        }
    });
    let mut listed: Vec<String> = Vec::new();
    for object in at("corpus/").list().unwrap() {
        let (object, info) = object.unwrap();
        let name = object.to_string().strip_prefix(&format!("{url}corpus/")).unwrap().to_owned();
        assert_eq!(info.bytes, std::fs::metadata(corpus().join(&name)).unwrap().len(), "{name}");
        listed.push(name);
    }
    listed.sort();
    assert_eq!(listed, files);
    let files = at("corpus/README.md").files_in_folder().unwrap();
    let mut names: Vec<String> = files.into_iter().map(|(name, _)| name).collect();
    names.sort();
    assert_eq!(names, ["README.md", "passphrase", "unlock-key"]);

    let once = at("once");
    assert!(once.put_new(b"first".to_vec()).unwrap());
    assert!(!once.put_new(b"second".to_vec()).unwrap());
    assert_eq!((once.read_up_to(100).unwrap(), once.read_up_to(2).unwrap()), (b"first".to_vec(), b"fi".to_vec()));
    assert_eq!(at("missing").read_up_to(1).unwrap_err().kind(), std::io::ErrorKind::NotFound);

    // Three parts. An upload that is not finished leaves nothing.
    let folder = scratch();
    let path = folder.path().join("large.tar");
    large_archive(&path, 17);
    let bytes = std::fs::read(&path).unwrap();
    for (name, is_finished) in [("large.tar", true), ("partial.tar", false)] {
        let mut upload = at(name).upload(0).unwrap();
        upload.write_all(&bytes).unwrap();
        if is_finished {
            upload.finish().unwrap();
        }
    }
    assert_eq!(at("large.tar").object().unwrap().info().bytes, bytes.len() as u64);
    assert!(at("partial.tar").object().is_err());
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
        (source, archive.to_string().replace(folder, ""))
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
    let Some(server) = servers::seaweed("s3_gives_the_same_verdicts_as_files") else { return };
    run_with_store(&server, "objects_are_written_and_listed", "s3://backups/");
    compare_corpus(&server, "s3://backups/", by_tier("good/", ""));
    faults_never_change_a_verdict(&server);
    a_listing_reads_only_headers(&server);
    commands_read_objects(&server);
}

/// The row of the table in `verify/places.rs` that is about stores: each backup as objects, alone in their folder.
#[test]
#[ignore = "nightly: repeats the checks of files in an object store"]
fn backups_get_the_same_verdict_in_a_store() {
    let test = "backups_get_the_same_verdict_in_a_store";
    let Some(server) = servers::seaweed(test) else { return };
    run_with_store(&server, "contents_are_written", "s3://backups/");
    for (number, Content { name, is_damaged, .. }) in contents(test).into_iter().enumerate() {
        let (code, out, error) = run(&server, &server.address, &["verify", &format!("s3://backups/{number}/")]);
        assert_eq!(code == 1, is_damaged, "{name}, damaged: {is_damaged}: {out}{error}");
    }
}

#[test]
#[ignore = "the test of places runs it, with credentials"]
fn contents_are_written() {
    let Ok(url) = std::env::var(URL) else { return };
    std::thread::scope(|scope| {
        for (number, content) in contents("contents_are_written").into_iter().enumerate().step_by(by_tier(3, 1)) {
            let url = &url;
            scope.spawn(move || {
                for file in content.files.iter().filter(|file| !file.name.ends_with('/')) {
                    let object = ObjectUrl::parse(&format!("{url}{number}/{}", file.name)).unwrap().unwrap();
                    object.put(file.content.clone().unwrap_or_default()).unwrap();
                }
            });
        }
    });
}

#[test]
fn azure_gives_the_same_verdicts_as_files() {
    let Some(mut server) = servers::azurite("azure_gives_the_same_verdicts_as_files") else { return };
    run_with_store(&server, "objects_are_written_and_listed", "az://backups/");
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
    let Some(server) = servers::fake_gcs("google_gives_the_same_verdicts_as_files") else { return };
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

fn faults_never_change_a_verdict(server: &Server) {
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
    let replace = move || {
        let mut command = tool(std::env::current_exe().unwrap());
        command.args(["io::object::an_object_is_replaced", "--exact", "--ignored"]);
        assert!(command.envs(environment.clone()).env(URL, LARGE).output().unwrap().status.success());
    };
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

#[test]
#[ignore = "the test of faults runs it, with credentials"]
fn an_object_is_replaced() {
    let Ok(url) = std::env::var(URL) else { return };
    let folder = scratch();
    let path = folder.path().join("large.tar");
    large_archive(&path, 16);
    ObjectUrl::parse(&url).unwrap().unwrap().put(std::fs::read(path).unwrap()).unwrap();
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

fn commands_read_objects(server: &Server) {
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
    let with_object = |name: &str| run_with_store(server, "a_record_is_written", name);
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
    let test = "a_web_server_without_ranges_is_read_from_start_to_end";
    let Some(server) = servers::python(test, &corpus()) else { return };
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
    let Some(server) = servers::seaweed("parts_by_split_are_joined_in_a_store") else { return };
    run_with_store(&server, "parts_are_written", "s3://backups/");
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

#[test]
#[ignore = "the test of split archives runs it, with credentials"]
fn parts_are_written() {
    let Ok(url) = std::env::var(URL) else { return };
    let archive = std::fs::read(at("good/ucp-mke-3.4.5.tar")).unwrap();
    let parts: Vec<&[u8]> = archive.chunks(archive.len().div_ceil(3)).collect();
    for (directory, suffix, index) in
        [("whole", "aa", 0), ("whole", "ab", 1), ("whole", "ac", 2), ("gap", "aa", 0), ("gap", "ac", 2)]
    {
        let object = ObjectUrl::parse(&format!("{url}{directory}/ucp.tar.{suffix}")).unwrap().unwrap();
        object.put(parts[index].to_vec()).unwrap();
    }
}
