//! The kinds of input: inner archives, volumes, single files, padded archives and object stores.

use std::io::Write as _;
use std::net::TcpListener;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};

use support::http::read_request;
use support::{passphrase, program};
use veritar_testkit::products::{self, containers, databases};
use veritar_testkit::tarball::Tarball;
use veritar_testkit::{bbolt, encrypt, gzip};

use super::site::{NONE, Run, Site};

#[test]
fn an_inner_archive_is_extracted_only_if_the_outer_one_is_intact() {
    let site = Site::new();
    let inner = gzip(&Tarball::default().file("file", b"content").end());
    let mut outer = gzip(&Tarball::default().file("inner.tgz", &inner).file("other", b"x").end());
    site.write("intact", &outer);
    let checksum = outer.len() - 8;
    outer[checksum] ^= 1;
    site.write("damaged", &outer);

    site.extract("damaged --inside inner.tgz --to target").assert(1, &["gzip/checksum"]);
    assert_ne!(site.extract("intact --inside missing.tgz --to target").code, Some(0));
    assert_eq!(site.names("."), ["damaged", "intact"]);

    site.extract("intact --inside inner.tgz --to target").assert(0, &NONE);
    assert_eq!((site.files("target"), site.read("target/file")), (vec!["file".to_owned()], b"content".to_vec()));
}

#[test]
#[ignore = "nightly: starts many programs"]
fn volumes_are_extracted_together() {
    if !program("tar") {
        return;
    }
    let site = Site::new();
    site.shell(
        "mkdir source; seq 5000 > source/a; seq 3000 > source/b
         tar -cM -L 20 -f 1.tar -f 2.tar -f 3.tar source; tar -czf whole source; split -n 2 whole part.
         mv part.ab rest",
    );

    for (first, rest) in [("1.tar", "2.tar 3.tar"), ("part.aa", "rest")] {
        assert!(site.extract(&format!("{first} --to target")).code != Some(0) && !site.has("target"), "{first}");
        site.extract(&format!("{first} --to target --volumes {rest}")).assert(0, &NONE);
        site.shell("diff -r source target/source; rm -r target");
    }
}

#[test]
fn each_volume_must_match_its_checksum() {
    let site = Site::new();
    site.write("whole", Tarball::default().file("a", &[b'a'; 9000]).end());
    site.shell("split -n 3 whole part.; sha256sum part.* > SHA256SUMS");
    let arguments = "part.aa --to target --volumes part.ab part.ac";
    site.extract(arguments).assert(0, &NONE);

    site.shell("rm -r target; printf b | dd of=part.ab conv=notrunc status=none");
    site.extract(arguments).assert(1, &["source/digest-mismatch"]);
    assert!(!site.has("target"));
}

#[test]
fn a_dump_is_extracted_as_one_private_file() {
    let site = Site::new();
    let dump = databases::mysql_dump("shop", "8.0.36");
    site.write("shop.sql.gz.gpg", encrypt(&gzip(dump.as_bytes())));
    site.write("shop.sql.gz", gzip(dump.as_bytes()));

    site.extract(&format!("shop.sql.gz.gpg --to named --passphrase-file {}", passphrase()))
        .assert(0, &["openpgp/weak-s2k"]);
    site.extract_piped("shop.sql.gz", "--to piped").assert(0, &NONE);

    assert_eq!((site.files("named"), site.read("named/shop.sql")), (vec!["shop.sql".to_owned()], dump.clone().into()));
    assert_eq!(site.path("named/shop.sql").metadata().unwrap().mode() & 0o777, 0o600);
    let [name] = site.files("piped").try_into().unwrap();
    assert_eq!(site.read(&format!("piped/{name}")), dump.as_bytes());
}

#[test]
fn a_damaged_dump_is_extracted() {
    let site = Site::new();
    let dump = databases::mysql_dump("shop", "8.0.36");
    let truncated = &dump.as_bytes()[..dump.rfind("-- Dump completed").unwrap()];
    site.write("archive", Tarball::default().file("shop.sql", truncated).file("other", b"x").end());
    site.write("shop.sql.gz", gzip(truncated));

    site.extract("archive --to member").assert(3, &["source/unproved", "sql/truncated-dump"]);
    site.extract("shop.sql.gz --to single").assert(0, &["sql/truncated-dump"]);
    site.extract("archive other --to unselected").assert(0, &NONE);
    site.extract("archive --to unchecked --skip-content '*.sql'").assert(0, &NONE);

    for target in ["member", "single", "unchecked"] {
        assert_eq!(site.read(&format!("{target}/shop.sql")), truncated);
    }
}

#[test]
fn a_dump_without_an_end_marker_is_a_warning() {
    let site = Site::new();
    // `mysqldump --compact` writes neither the first nor the last comment.
    let compact = b"/*!40101 SET character_set_client = utf8 */;\nCREATE TABLE `orders` (`id` int NOT NULL);\n";
    site.write("shop.sql.gz", gzip(compact));

    site.extract("shop.sql.gz --to target").assert(0, &["sql/no-end-marker"]);
    assert_eq!(site.read("target/shop.sql"), compact);
}

/// bbolt grows its file in large steps, and the check of a database reads at most 64 MiB after its last page.
#[test]
#[ignore = "nightly: writes 66 MiB"]
fn all_bytes_after_the_last_page_of_a_bbolt_file_are_written() {
    let site = Site::on_disk();
    let file = std::fs::File::create(site.path("state.db")).unwrap();
    file.write_all_at(&bbolt::sample(), 0).unwrap();
    file.write_all_at(&[7; 4096], 66 << 20).unwrap();

    assert_eq!(site.extract("state.db --to target").code, Some(0));

    site.shell("cmp state.db target/state.db; \"$veritar\" cat state.db snapshot.db | cmp - state.db");
}

/// Home Assistant fills a backup with zeros when it decrypts it. In other archives, zeros may have replaced members.
#[test]
fn zeros_after_the_end_are_accepted_only_where_they_are_usual() {
    let site = Site::new();
    let padded = |archive: Vec<u8>| [archive, vec![0; 400 * 512]].concat();
    site.write("backup.tar", padded(products::pack(&containers::home_assistant(false))));
    site.write("other.tar", padded(Tarball::default().file("file", b"x").end()));

    site.extract("backup.tar --to outer").assert(0, &NONE);
    site.extract("backup.tar --inside homeassistant.tar.gz --to inner").assert(0, &NONE);
    site.extract("other.tar --to target").assert(3, &["tar/zeros-at-end"]);

    assert_eq!(site.files("outer").len(), 5);
    assert_eq!(site.files("inner"), ["data/configuration.yaml"]);
    assert!(!site.has("target"));
}

/// Returns the first and last byte that an HTTP request asks for, in an object of `bytes`.
fn requested_range(head: &str, bytes: usize) -> Option<(usize, usize)> {
    let (first, last) = head.lines().find_map(|line| line.strip_prefix("range: bytes="))?.split_once('-')?;
    Some((first.parse().ok()?, last.parse().unwrap_or(usize::MAX).min(bytes - 1)))
}

/// Starts a local stand-in for an object store with one small object, and returns its URL.
fn serve(path: &'static str, object: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    // The thread ends with the process.
    std::thread::spawn(move || {
        for mut client in listener.incoming().flatten() {
            let Some(request) = read_request(&mut client) else { continue };
            let (status, body) = match requested_range(&request.head, object.len()) {
                _ if request.head.split(' ').nth(1) != Some(path) => ("404 Not Found".to_owned(), &[][..]),
                Some((first, last)) => {
                    let range = format!("Content-Range: bytes {first}-{last}/{}", object.len());
                    (format!("206 Partial Content\r\n{range}"), &object[first..=last])
                }
                None => ("200 OK".to_owned(), &object[..]),
            };
            let head = format!("HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len());
            let _ = client.write_all(&[head.as_bytes(), body].concat());
        }
    });
    url
}

#[test]
#[ignore = "nightly: starts an HTTP client twice"]
fn an_archive_is_extracted_from_an_object_store() {
    let archive = veritar_testkit::extraction::pack(&[('f', "first", ""), ('h', "second", "first")]);
    let store = serve("/backups/a.tar", archive);
    let site = Site::new();

    // The hard link makes veritar read the object a second time.
    let mut command = site.extract_command("s3://backups/a.tar second --to target");
    command.env("AWS_ENDPOINT_URL", store).env("AWS_REGION", "us-east-1").env("AWS_EC2_METADATA_DISABLED", "true");
    command.env("AWS_ACCESS_KEY_ID", "key").env("AWS_SECRET_ACCESS_KEY", "secret");
    Run::of(&command.output().unwrap()).assert(0, &NONE);

    assert_eq!((site.files("target"), site.read("target/second")), (vec!["second".to_owned()], b"written".to_vec()));
}

#[test]
fn a_limit_leaves_nothing() {
    let site = Site::new();
    site.write("archive", Tarball::default().file("a", b"12345").file("b", b"12345").end());

    for (limit, too_low) in [("extracted-members", 1), ("extracted-bytes", 9), ("deferred-bytes", 300)] {
        let run = site.extract(&format!("archive --to target --limit {limit}={too_low}"));
        assert!(run.code == Some(3) && run.text.contains(limit), "{}", run.text);
        assert_eq!(site.names("."), ["archive"]);
    }
}
