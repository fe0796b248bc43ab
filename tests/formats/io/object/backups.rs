//! `veritar backup --to s3://…`: an archive is there only if it passed, with its receipt.

use std::path::{Path, PathBuf};

use support::launch::tool;
use support::{at, program, scratch};

use super::client::{Client, Task};
use super::proxy::{Fault, Proxy};
use super::{run, servers};

/// Unpacks the storage of registry 2.8.2 into `folder`, and returns its path.
fn storage(folder: &Path) -> PathBuf {
    let archive = std::fs::File::open(at("kept/registry-2.8.2.tar")).unwrap();
    tar::Archive::new(archive).unpack(folder).unwrap();
    folder.join("dtr-registry-1a2b3c4d5e6f/_data")
}

/// Runs a script in which `curl` has the credentials of the store, and `BUCKET` is the address of its bucket.
fn shell(server: &servers::Server, folder: &Path, script: &str) -> String {
    let curl = "curl --fail --silent --show-error --aws-sigv4 aws:amz:us-east-1:s3 --user key:hidden-secret";
    let script = script.replace("curl", curl).replace("BUCKET", &format!("http://{}/backups", server.address));
    let output = tool("sh").args(["-e", "-c", &script]).current_dir(folder).output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn backups_are_published_in_a_store() {
    const TARGET: &str = "s3://backups/nightly";
    let client = Client::new();
    let Some(server) = servers::seaweed() else { return };
    let folder = scratch();
    let storage = storage(folder.path());
    let back_up = |name: &str, options: &[&str]| {
        let passphrase = support::passphrase();
        let command =
            ["backup", "images", "--directory", storage.to_str().unwrap(), "--to", TARGET, "--archive-name", name];
        run(&server, &server.address, &[&command[..], &["--passphrase-file", &passphrase], options].concat())
    };
    let names = || {
        let text = client.run(&server.environment, Task::PrintNames, &format!("{TARGET}/"));
        text.lines().filter_map(|line| line.strip_prefix("object ").map(str::to_owned)).collect::<Vec<_>>()
    };

    let (code, out, error) = back_up("one", &["--read-back"]);
    assert_eq!(code, 0, "{out}{error}");
    assert!(out.contains("s3://backups/nightly/one.tar.gpg: verified and published"), "{out}");
    assert_eq!(names(), ["one.tar.gpg", "one.tar.gpg.manifest.json"]);
    // The receipt is compared with the archive.
    let verify = ["verify", "s3://backups/nightly/", "--passphrase-file", &support::passphrase(), "--format", "json"];
    let (code, report, error) = run(&server, &server.address, &verify);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    assert_eq!((code, report["archives"].as_array().unwrap().len()), (0, 1), "{error}");
    assert_eq!(report["archives"][0]["compared"][0]["agrees"], true, "{}", report["archives"][0]["compared"]);

    let status =
        |folder: &str, options: &[&str]| run(&server, &server.address, &[&["status", folder], options].concat());
    let (code, out, error) = status(TARGET, &["--max-age", "1d"]);
    assert!(code == 0 && out.contains(" s3://backups/nightly/one.tar.gpg, "), "{out}{error}");
    let (code, out, error) = status("s3://backups/none/", &[]);
    assert!(code == 3 && !out.contains("mounted"), "{out}{error}");

    let (code, out, _) = back_up("one", &[]);
    assert!(code == 4 && out.contains("one.tar.gpg already exists"), "{code} {out}");
    let (code, out, error) = back_up("two", &["--keep-last", "1"]);
    assert_eq!(code, 0, "{out}{error}");
    assert_eq!(names(), ["two.tar.gpg", "two.tar.gpg.manifest.json"], "{out}");

    // Of two runs with the same name, one is refused, and removes nothing of the other.
    let codes = std::thread::scope(|scope| {
        let runs = [(); 2].map(|()| scope.spawn(|| back_up("race", &["--read-back"]).0));
        runs.map(|run| run.join().unwrap())
    });
    assert!([[0, 4], [4, 0]].contains(&codes), "{codes:?}");
    assert_eq!(names().iter().filter(|name| name.contains("race")).count(), 2);
    assert_eq!(run(&server, &server.address, &verify).0, 0);

    // A damaged blob: only the report stays.
    let blobs = storage.join("docker/registry/v2/blobs/sha256");
    let blob = std::fs::read_dir(blobs).unwrap().next().unwrap().unwrap().path();
    let data = std::fs::read_dir(blob).unwrap().next().unwrap().unwrap().path().join("data");
    std::fs::write(&data, b"damaged").unwrap();
    let (code, out, error) = back_up("three", &[]);
    assert_eq!(code, 1, "{out}{error}");
    // The refused run has left its report if it ended after the other one.
    let mut left = names();
    left.retain(|name| !name.starts_with(".veritar-refused-"));
    assert_eq!(
        left,
        [
            "race.tar.gpg",
            "race.tar.gpg.manifest.json",
            "three.tar.gpg.failed.json",
            "two.tar.gpg",
            "two.tar.gpg.manifest.json"
        ],
        "{out}"
    );
}

#[test]
#[ignore = "nightly: repeats the checks of files in an object store"]
fn par2_files_are_written_read_and_deleted_in_a_store() {
    const TARGET: &str = "s3://backups/healing/";
    let Some(server) = servers::seaweed() else { return };
    if !["curl", "par2"].iter().all(|name| program(name)) {
        return;
    }
    let folder = scratch();
    let storage = storage(folder.path());
    let veritar = |arguments: &[&str]| run(&server, &server.address, arguments);
    let back_up = |name: &str| {
        let command =
            ["backup", "images", "--directory", storage.to_str().unwrap(), "--to", TARGET, "--archive-name", name];
        let (code, out, error) =
            veritar(&[&command[..], &["--unencrypted", "--redundancy", "1%", "--keep-last", "1"]].concat());
        assert_eq!(code, 0, "{out}{error}");
    };
    let shell = |script: &str| shell(&server, folder.path(), script);
    back_up("one");
    back_up("two");
    let list = shell("curl 'BUCKET?list-type=2'");
    assert!(!list.contains("one.tar") && list.matches("<Key>healing/two.tar").count() == 4, "{list}");
    assert_eq!(veritar(&["verify", TARGET]).0, 0);
    assert!(veritar(&["status", TARGET]).1.contains("par2      1%"));

    shell(
        "curl BUCKET/healing/two.tar > whole; tail -c +100 whole > two.tar
         curl --request PUT --data-binary @two.tar --header x-amz-content-sha256:UNSIGNED-PAYLOAD BUCKET/healing/two.tar
         curl BUCKET/healing/two.tar.vol000%2B002.par2 > two.par2; par2 repair two.par2; cmp whole two.tar",
    );
    let (code, out, error) = veritar(&["verify", &format!("{TARGET}two.tar")]);
    assert!(code == 1 && out.contains("source/repairable") && out.contains("(1 of"), "{code} {out}{error}");
}

#[test]
#[ignore = "nightly: starts a store"]
fn a_single_object_is_compared_with_every_kind_of_checksum() {
    let Some(server) = servers::seaweed() else { return };
    if !program("curl") || !program("par2") {
        return;
    }
    for (directory, record) in [
        ("own", "md5sum a.tar > a.tar.md5"),
        ("list", "sha256sum a.tar > checksums.txt"),
        ("par2", "par2 create -s1000 -c4 monday.par2 a.tar; rm *.vol*"),
    ] {
        let folder = scratch();
        let verify_after = |change: &str| {
            let put = "curl --request PUT --header x-amz-content-sha256:UNSIGNED-PAYLOAD --data-binary";
            shell(&server, folder.path(), &format!("{change}; for f in *; do {put} @$f BUCKET/{directory}/$f; done"));
            let archive = format!("s3://backups/{directory}/a.tar");
            run(&server, &server.address, &["verify", "--allow-unknown", "--fail-on", "warning", &archive])
        };
        let (code, out, error) = verify_after(&format!("seq 9000 > data; tar -cf a.tar data; {record}"));
        assert_eq!(code, 0, "{record}: {out}{error}");
        let (code, out, error) = verify_after("sed -i s/8999/xxxx/ a.tar");
        assert!(code == 1 && out.contains("error[source/digest-mismatch]"), "{record}: {out}{error}");
    }
}

/// `curl` asks the store, because veritar should not confirm itself.
#[test]
#[ignore = "nightly: starts a store"]
fn archives_can_be_locked() {
    let Some(server) = servers::seaweed() else { return };
    if !program("curl") {
        return;
    }
    let folder = scratch();
    let storage = storage(folder.path());
    let back_up_by = |address: &str, target: &str, options: &[&str]| {
        let passphrase = support::passphrase();
        let command = ["backup", "images", "--directory", storage.to_str().unwrap(), "--to", target];
        run(&server, address, &[&command[..], options, &["--passphrase-file", &passphrase]].concat())
    };
    let back_up = |target: &str, lock: &str| {
        back_up_by(&server.address, target, &["--archive-name", "one", "--object-lock", lock, "--redundancy", "1%"])
    };
    let curl = |method: &str, path: &str, options: &[&str]| {
        let url = format!("http://{}/{path}", server.address);
        let mut command = tool("curl");
        command.args(["--silent", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user", "key:hidden-secret"]);
        let answer = command.args(["--request", method, &url]).args(options).output().unwrap();
        String::from_utf8(answer.stdout).unwrap()
    };

    // Nothing is uploaded to a bucket that has no locks.
    let (code, out, error) = back_up("s3://backups/nightly", "governance:30d");
    assert!(code == 4 && out.contains("turn on object lock for the bucket"), "{code} {out}{error}");
    assert!(!curl("GET", "backups?list-type=2", &[]).contains("one.tar"));

    assert_eq!(curl("PUT", "locked", &["--header", "x-amz-bucket-object-lock-enabled: true"]), "");
    let (code, out, error) = back_up("s3://locked/nightly", "compliance:30d");
    assert!(code == 0 && out.contains("(compliance)"), "{code} {out}{error}");
    let (code, _, error) = back_up("/tmp", "compliance:30d");
    assert!(code == 2 && error.contains("URL of a store"), "{code} {error}");
    let day = |days: i64| {
        (jiff::Timestamp::now() + jiff::SignedDuration::from_hours(24 * days)).strftime("%Y-%m-%d").to_string()
    };
    for name in ["one.tar.gpg", "one.tar.gpg.manifest.json", "one.tar.gpg.par2"] {
        let retention = curl("GET", &format!("locked/nightly/{name}?retention="), &[]);
        assert!(
            retention.contains("COMPLIANCE") && [29, 30].map(day).iter().any(|day| retention.contains(day)),
            "{retention}"
        );
        let versions = curl("GET", &format!("locked?prefix=nightly%2F{name}&versions="), &[]);
        let (_, version) = versions.split_once("<VersionId>").unwrap_or_else(|| panic!("{versions}"));
        let version = version.split('<').next().unwrap();
        let answer = curl("DELETE", &format!("locked/nightly/{name}?versionId={version}"), &[]);
        assert!(answer.contains("AccessDenied"), "{answer}");
    }

    // The bucket gives each object a lock that a weaker one cannot replace. That is said before the upload.
    let own = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled><Rule><DefaultRetention>\
               <Mode>COMPLIANCE</Mode><Days>30</Days></DefaultRetention></Rule></ObjectLockConfiguration>";
    let strict = Proxy::start(&server.address, Fault::Answer("object-lock=", own));
    let weaker = ["--archive-name", "weaker", "--object-lock", "governance:60d"];
    let (code, out, error) = back_up_by(&strict.address, "s3://locked/nightly", &weaker);
    assert!(
        code == 4 && out.contains("--object-lock compliance:60d") && out.contains("governance:30d"),
        "{code} {out}{error}"
    );
    // `veritar status` is to show the run.
    let is_allowed = |request: &String| request.starts_with("GET") || request.contains("/.veritar-refused-");
    assert!(strict.requests().iter().all(is_allowed), "{:?}", strict.requests());
    // Some stores take the question for a list, and the lock for the new content of the object.
    let options = ["--archive-name", "two", "--object-lock", "governance:30d", "--keep-last", "1"];
    let ignorant =
        Proxy::start(&server.address, Fault::Answer("object-lock=", "<ListBucketResult></ListBucketResult>"));
    let (code, out, error) = back_up_by(&ignorant.address, "s3://locked/nightly", &options);
    assert!(code == 4 && out.contains("does not support object locks"), "{code} {out}{error}");
    // Others accept the lock, and do nothing. The older archive, which is locked, stays.
    let idle = Proxy::start(&server.address, Fault::Answer("retention=", ""));
    let (code, out, error) = back_up_by(&idle.address, "s3://locked/nightly", &options);
    assert!(code == 4 && out.contains("the object has none") && !out.contains("deleted"), "{code} {out}{error}");
    let (code, out, error) = run(&server, &server.address, &["status", "s3://locked/nightly"]);
    assert!(code == 1 && out.contains("lacks the protection"), "{code} {out}{error}");
    let three = ["--archive-name", "three", "--object-lock", "governance:30d"];
    assert_eq!(back_up_by(&server.address, "s3://locked/nightly", &three).0, 0);
    assert_eq!(run(&server, &server.address, &["status", "s3://locked/nightly"]).0, 0);
}

#[test]
fn a_path_that_a_killed_run_left_is_recorded_in_a_store() {
    let Some(server) = servers::seaweed() else { return };
    let directory = scratch();
    let back_up = |script: &str| {
        let mut command = support::launch::veritar();
        command.args(["backup", "command", "--to", "s3://backups/killed", "--unencrypted", "--name", "app", "--quiet"]);
        command.args(["--path", "dump", "--", "sh", "-ec", script]).current_dir(directory.path());
        let output = command.envs(server.environment.clone()).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).split_whitespace().collect::<Vec<_>>().join(" ");
        (output.status.code(), text.contains("/dump was left behind"))
    };
    let dump = "mkdir dump; echo rows > dump/rows";

    assert_eq!(back_up(support::shell::CRASH), (None, false));
    // The killed run has reserved the archive name of its second.
    std::thread::sleep(std::time::Duration::from_secs(1));
    assert_eq!(back_up(dump), (Some(4), true));
    std::fs::remove_dir_all(directory.path().join("dump")).unwrap();
    assert_eq!(back_up(dump), (Some(0), false));

    // The record is gone, so a directory that appears later is not reported.
    std::fs::create_dir(directory.path().join("dump")).unwrap();
    assert_eq!(back_up(dump), (Some(4), false));
}

#[test]
fn a_backup_reaches_a_store_that_refuses_some_writes() {
    let Some(server) = servers::seaweed() else { return };
    for (fault, name) in [(Fault::NoConditionalWrites, "conditions"), (Fault::UploadTimeout, "timeout")] {
        let (proxy, target) = (Proxy::start(&server.address, fault), format!("s3://backups/{name}/"));
        let backup = ["backup", "command", "--name", "a", "--path", &at("README.md"), "--to", &target, "--unencrypted"];
        let (code, out, error) = run(&server, &proxy.address, &backup);
        assert_eq!(code, 0, "{name}: {out}{error}");
        assert_eq!(run(&server, &server.address, &["verify", &target]).0, 0, "{name}");
    }
}

#[test]
fn an_object_that_cannot_be_read_back_is_withdrawn() {
    const TARGET: &str = "s3://backups/unreadable/";
    let Some(server) = servers::seaweed() else { return };
    let proxy = Proxy::start(&server.address, Fault::Expired(0));
    let source = at("README.md");
    let backup =
        ["backup", "command", "--name", "a", "--path", &source, "--to", TARGET, "--unencrypted", "--read-back"];
    let (code, out, error) = run(&server, &proxy.address, &backup);
    assert!(code == 4 && out.contains("failed to read back"), "{code} {out}{error}");
    assert_eq!(run(&server, &server.address, &["status", TARGET]).0, 1);
}

#[test]
fn the_steps_for_an_sqlite_file_in_a_store_need_its_log() {
    if !program("sqlite3") || !program("curl") {
        return;
    }
    let Some(server) = servers::seaweed() else { return };
    let directory = scratch();
    let upload = "mkdir copy; sqlite3 app.db 'PRAGMA journal_mode=WAL' 'CREATE TABLE t AS SELECT 1' \
        'PRAGMA wal_checkpoint(TRUNCATE)' 'INSERT INTO t VALUES (2), (3)' '.system cp app.db app.db-wal copy'
        for file in app.db app.db-wal; do
            curl -X PUT -H x-amz-content-sha256:UNSIGNED-PAYLOAD --data-binary @copy/$file BUCKET/sqlite/$file
        done";
    shell(&server, directory.path(), upload);
    let (_, report, _) = run(&server, &server.address, &["audit", "s3://backups/sqlite/", "--format", "json"]);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    let extract = || {
        let mut bash = support::launch::wrapper("bash");
        bash.args(["-e", "-c", report["series"][0]["steps"][0]["command"].as_str().unwrap()]);
        bash.envs(server.environment.iter().cloned()).env("PATH", support::launch::path_with_veritar());
        bash.current_dir(directory.path()).output().unwrap()
    };

    assert!(!extract().status.success());
    shell(&server, directory.path(), "cp copy/app.db-wal restored-app-wal");
    let output = extract();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(shell(&server, directory.path(), "sqlite3 restored-app/app.db 'SELECT count(*) FROM t'"), "3\n");
}
