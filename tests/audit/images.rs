//! Compares the images of a registry with its metadata. The backups of both are spoiled as it happens in practice.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use serde::Deserialize as _;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use support::{options, pieces, whole};
use veritar_audit::{AuditOptions, PartKind, audit};
use veritar_core::KnownSecrets;
use veritar_history::document::ArchiveRecord;
use veritar_io::Source;
use veritar_report::{ArchiveReport, archive_record};
use veritar_testkit::products::images::{self, Blob, VOLUME, by_id, classic};
use veritar_testkit::products::{Member, dtr, pack};
use veritar_verify::{Archive, HashAlgorithms, Outcome, VerifyOptions, verify};

const METADATA: &str = "dtr-2026-11-20T0100.tar";
const IMAGES: &str = "images-2026-11-20T0200.tar";
/// Images that were backed up before [`METADATA`].
const EARLIER_IMAGES: &str = "images-2026-11-20T0000.tar";

/// Verifies an archive as an audit does.
fn verified(name: &str, source: Box<dyn Source>, options: VerifyOptions) -> Outcome {
    let mut options = options;
    options.read.blobs = true;
    verify(Archive::from_source(name, source), &options, &mut KnownSecrets::default()).unwrap()
}

fn record(name: &str, members: &[Member]) -> Value {
    let outcome = verified(name, whole(&pack(members)), options(2));
    assert_eq!(outcome.verdict.to_string(), "pass", "{name}: {:?}", outcome.findings);
    serde_json::to_value(archive_record(&ArchiveReport::Outcome(Box::new(outcome)), None)).unwrap()
}

/// The findings of an audit about images: severity, code and message.
fn audited(reports: &[Value]) -> Vec<String> {
    let records: Vec<ArchiveRecord> =
        reports.iter().map(|report| ArchiveRecord::deserialize(report).unwrap()).collect();
    let mut options = AuditOptions::at("2026-11-21T00:00:00Z".parse().unwrap());
    options.parts = vec![PartKind::Dtr, PartKind::Images];
    let audit = audit(&records, &options);
    assert_eq!(audit.sets.len(), 1);
    let findings = audit.sets[0].findings.iter();
    let findings = findings.filter(|finding| finding.code.id.contains("images") || finding.code.id.contains("blobs"));
    findings.map(|finding| format!("{} {} {}", finding.severity.as_str(), finding.code.id, finding.message)).collect()
}

fn compared(metadata: &[Member], name: &str, images: &[Member]) -> Vec<String> {
    audited(&[record(METADATA, metadata), record(name, images)])
}

/// Removes a blob from storage by ID or by digest.
fn remove(storage: &mut Vec<Member>, blob: &Blob) {
    let members = storage.len();
    storage.retain(|member| !member.name.contains(&blob.id) && !member.name.contains(&blob.hex));
    assert!(storage.len() < members);
}

/// Calls `edit` for each row of a table.
fn edit(metadata: &mut [Member], table: &str, edit: impl Fn(&mut Value)) {
    let rows = metadata.iter_mut().filter(|member| member.name.contains(&format!("/{table}/")));
    for content in rows.filter_map(|row| row.content.as_mut()) {
        let mut row = serde_json::from_slice(content).unwrap();
        edit(&mut row);
        *content = row.to_string().into_bytes();
    }
}

fn add_row(metadata: &mut Vec<Member>, table: &str, row: &Value) {
    let folder = format!("/{table}/");
    let rows = || metadata.iter().filter(|member| member.name.contains(&folder) && member.content.is_some());
    let mut member = rows().next().unwrap().clone();
    let (path, _) = member.name.rsplit_once('/').unwrap();
    member.name = format!("{path}/{}", rows().count());
    member.content = Some(row.to_string().into_bytes());
    metadata.push(member);
}

fn add_blob(storage: &mut Vec<Member>, id: &str, content: &[u8]) {
    images::put(storage, &format!("{VOLUME}docker/registry/v2/blobs/id/{}/{id}/data", &id[..2]), content);
}

/// A digest as docker shows it.
fn short(blob: &Blob) -> String {
    format!("sha256:{}…", &blob.hex[..12])
}

#[test]
fn matching_backups_have_no_findings() {
    // Both images have a foreign layer, which is in neither storage.
    for storage in [by_id(VOLUME), classic(VOLUME)] {
        assert_eq!(compared(&dtr::full(), IMAGES, &storage), [""; 0]);
        assert_eq!(compared(&dtr::full(), EARLIER_IMAGES, &storage), [""; 0]);
    }
    // Storage by digest, of a version that has no table of blobs.
    let mut old = dtr::plain_root("2.5.3");
    old.retain(|member| !member.name.contains("/blobs/"));
    assert_eq!(compared(&old, IMAGES, &classic(VOLUME)), [""; 0]);
}

#[test]
fn missing_blobs_are_an_error() {
    let [hello, web] = images::all();
    for mut storage in [by_id(VOLUME), classic(VOLUME)] {
        // A registry with links to a missing blob does not pass.
        storage.retain(|member| !member.name.contains("/repositories/library/hello/"));
        for image in [&hello, &web] {
            images::put(&mut storage, &format!("{VOLUME}docker/registry/v2/repositories/{}/x", image.repository), b"");
        }
        remove(&mut storage, &hello.layers[1]);
        let found = compared(&dtr::full(), IMAGES, &storage);
        let expected = format!(
            "error audit/images-incomplete blobs of images are missing: {IMAGES} lacks 1 blob: library/hello:1 ({})",
            short(&hello.layers[1])
        );
        assert_eq!(found, [expected]);
    }
}

#[test]
fn changed_blobs_are_an_error() {
    let [hello, web] = images::all();
    let mut storage = by_id(VOLUME);
    for blob in [&hello.layers[1], &web.config] {
        let member = storage.iter_mut().find(|member| member.name.contains(&blob.id) && member.content.is_some());
        member.unwrap().content.as_mut().unwrap()[20] ^= 1;
    }
    let expected = format!(
        "error audit/blobs-changed blobs do not match their digests in the metadata: {IMAGES} has 2 blobs: \
         library/hello:1 ({}), library/web:2.0 ({})",
        short(&hello.layers[1]),
        short(&web.config)
    );
    assert_eq!(compared(&dtr::full(), IMAGES, &storage), [&*expected]);
    // Without digests of members, those of blobs are still computed.
    let mut options = options(2);
    options.read.hashes = HashAlgorithms::NONE;
    let outcome = verified(IMAGES, whole(&pack(&storage)), options);
    assert_eq!(outcome.content, None);
    let report = serde_json::to_value(archive_record(&ArchiveReport::Outcome(Box::new(outcome)), None)).unwrap();
    assert_eq!(audited(&[record(METADATA, &dtr::full()), report]), [expected]);
}

#[test]
fn images_pushed_between_the_backups_are_a_warning() {
    let [hello, web] = images::all();
    let mut storage = by_id(VOLUME);
    for blob in [&web.layers[1], &web.config, &web.manifest] {
        remove(&mut storage, blob);
    }
    let message = format!("{EARLIER_IMAGES} lacks 2 blobs: library/web:2.0 ({})", short(&web.config));
    let newer = format!("warning audit/images-older the metadata is newer than the images: {message}");
    // `web` is pushed this many seconds after the time of `EARLIER_IMAGES`.
    let midnight = "2026-11-20T00:00:00Z".parse::<jiff::Timestamp>().unwrap().as_second();
    let with_times = |web: i64, as_object: bool| {
        let mut metadata = dtr::full();
        edit(&mut metadata, "tags", |tag| {
            let seconds = midnight + if tag["name"] == "1" { -1_000_000 } else { web };
            let time = jiff::Timestamp::from_second(seconds).unwrap().to_string();
            tag["updatedAt"] =
                if as_object { json!({"$reql_type$": "TIME", "epoch_time": seconds}) } else { json!(time) };
        });
        metadata
    };

    // Of two backups of the same day, the times of the files decide.
    let of_day = |name: &str, members: &[Member], modified: &str| {
        let mut report = record(name, members);
        report["modified"] = json!(modified);
        report
    };
    for (images_time, code) in [("01:00", "audit/images-older"), ("03:00", "audit/images-incomplete")] {
        let found = audited(&[
            of_day("dtr-2026-11-20.tar", &with_times(60, false), "2026-11-20T02:00:00Z"),
            of_day("images-2026-11-20.tar", &storage, &format!("2026-11-20T{images_time}:00Z")),
        ]);
        assert!(found.len() == 1 && found[0].contains(code), "{found:?}");
    }

    for as_object in [false, true] {
        assert_eq!(compared(&with_times(60, as_object), EARLIER_IMAGES, &storage), [&*newer]);
        let lost = compared(&with_times(-900_000, as_object), EARLIER_IMAGES, &storage);
        assert_eq!(lost, [format!("error audit/images-incomplete blobs of images are missing: {message}")]);
    }
    // Names and times of files may be wrong; a push after both the backup and its newest file is not.
    assert_eq!(compared(&with_times(9000, false), IMAGES, &storage), [newer.replace(EARLIER_IMAGES, IMAGES)]);

    // Another storage is not an older one.
    remove(&mut storage, &hello.layers[0]);
    for metadata in [dtr::full(), with_times(60, false)] {
        let found = compared(&metadata, EARLIER_IMAGES, &storage);
        assert!(found.len() == 1 && found[0].starts_with("error audit/images-incomplete"), "{found:?}");
    }
}

#[test]
fn images_deleted_between_the_backups_are_named() {
    let [hello, _] = images::all();
    let garbage = "1234abcd-0000-4000-8000-000000000000";
    let mut metadata = dtr::full();
    let digest = images::hex(&Sha256::digest("garbage"));
    add_row(&mut metadata, "blobs", &json!({"id": garbage, "sha256sum": format!("sha256:{digest}")}));
    let mut storage = by_id(VOLUME);
    for blob in [&hello.layers[1], &hello.config, &hello.manifest] {
        remove(&mut storage, blob);
    }
    let message = format!("{IMAGES} lacks 2 blobs: library/hello:1 ({})", short(&hello.config));
    let deleted = format!("error audit/images-deleted images were deleted between the backups: {message}");
    assert_eq!(compared(&metadata, IMAGES, &storage), [deleted]);

    let shell = support::shell::Shell::new("mkdir b");
    shell.write(&format!("b/{METADATA}"), &pack(&metadata));
    shell.write(&format!("b/{IMAGES}"), &pack(&storage));
    let mail = |option: &str| shell.run(&format!("veritar audit b -q --parts dtr,images --at 2026-11-22 {option}")).1;
    let advice = mail("").split('`').find(|text| text.starts_with("--accept-loss")).unwrap().to_owned();
    assert!(!mail(&advice).contains("audit/images-deleted"));
    shell.ok("for file in b/*; do cp $file ${file/11-20/11-21}; done");
    assert!(mail(&advice).contains("audit/images-deleted"));

    // As long as there is garbage, it was not collected.
    add_blob(&mut storage, garbage, b"garbage");
    let lost = format!("error audit/images-incomplete blobs of images are missing: {message}");
    assert_eq!(compared(&metadata, IMAGES, &storage), [lost]);
}

#[test]
fn images_without_a_tag_may_be_missing() {
    let [hello, _] = images::all();
    let mut storage = by_id(VOLUME);
    for blob in [&hello.layers[1], &hello.config, &hello.manifest] {
        remove(&mut storage, blob);
    }
    let mut metadata = dtr::full();
    edit(&mut metadata, "tags", |tag| tag["deleted"] = json!(tag["name"] == "1"));
    assert_eq!(compared(&metadata, IMAGES, &storage), [""; 0]);
    // The garbage collection deletes the manifest before the row of the tag.
    edit(&mut metadata, "manifests", |manifest| {
        if manifest["repository"] == hello.repository {
            manifest["pk"] = json!(format!("{}@sha256:{}", hello.repository, "0".repeat(64)));
        }
    });
    assert_eq!(compared(&metadata, IMAGES, &storage), [""; 0]);
    let mut metadata = dtr::full();
    edit(&mut metadata, "manifests", |manifest| {
        manifest["deleted"] = json!(manifest["repository"] == hello.repository)
    });
    assert_eq!(compared(&metadata, IMAGES, &storage), [""; 0]);
}

#[test]
fn images_for_several_platforms_are_followed() {
    let [hello, _] = images::all();
    let mut metadata = dtr::full();
    let index = json!({"schemaVersion": 2, "manifests": [{"digest": format!("sha256:{}", hello.manifest.hex)}]});
    let (payload, digest) = (index.to_string(), images::hex(&Sha256::digest(index.to_string())));
    let key = format!("{}@sha256:{digest}", hello.repository);
    let manifest = json!({"pk": key, "repository": hello.repository, "layers": null, "configDigest": "",
        "payload": BASE64_STANDARD.encode(payload)});
    add_row(&mut metadata, "manifests", &manifest);
    edit(&mut metadata, "tags", |tag| {
        if tag["name"] == "1" {
            tag["digestPK"] = json!(key);
        }
    });
    let mut storage = by_id(VOLUME);
    assert_eq!(compared(&metadata, IMAGES, &storage), [""; 0]);
    remove(&mut storage, &hello.layers[1]);
    let found = compared(&metadata, IMAGES, &storage);
    assert!(found[0].starts_with("error audit/images-incomplete"), "{found:?}");
}

#[test]
fn blobs_without_metadata_are_counted() {
    let mut storage = by_id(VOLUME);
    add_blob(&mut storage, "1234abcd-0000-4000-8000-000000000000", &[7; 3000]);
    add_blob(&mut storage, "1234abcd-0000-4000-8000-000000000001", &[8; 72]);
    let expected =
        format!("info audit/blobs-unlisted the metadata does not list some of the blobs: 2 in {IMAGES}, 3.0 KiB");
    assert_eq!(compared(&dtr::full(), IMAGES, &storage), [expected]);
}

#[test]
fn blobs_may_be_in_any_storage_of_the_archive() {
    let [hello, web] = images::all();
    // Blobs from before the upgrade to storage by ID.
    let mut storage = by_id(VOLUME);
    remove(&mut storage, &hello.layers[0]);
    let hex = &hello.layers[0].hex;
    let path = format!("{VOLUME}docker/registry/v2/blobs/sha256/{}/{hex}/data", &hex[..2]);
    images::put(&mut storage, &path, &hello.layers[0].content);
    assert_eq!(compared(&dtr::full(), IMAGES, &storage), [""; 0]);

    // Two storages, with each blob in one of them, and a damaged copy in the other.
    let mut other = by_id("old/_data/");
    remove(&mut storage, &web.layers[1]);
    remove(&mut other, &web.config);
    let copy = other.iter_mut().find(|member| member.name.contains(&hello.config.id) && member.content.is_some());
    copy.unwrap().content = Some(b"{}".to_vec());
    storage.extend(other);
    assert_eq!(compared(&dtr::full(), IMAGES, &storage), [""; 0]);
}

#[test]
fn reports_without_lists_are_not_compared() {
    let mut metadata = record(METADATA, &dtr::full());
    metadata.as_object_mut().unwrap().remove("blobs").unwrap();
    let found = audited(&[metadata, record(IMAGES, &by_id(VOLUME))]);
    assert!(found[0].starts_with("warning audit/images-unchecked"), "{found:?}");
}

#[test]
fn earlier_images_are_offered_only_if_they_are_complete() {
    let [hello, web] = images::all();
    let offered = |earlier: &[Member]| {
        let mut incomplete = by_id(VOLUME);
        remove(&mut incomplete, &hello.layers[1]);
        let archives = [
            ("dtr-2026-11-18T0100.tar", dtr::full()),
            ("images-2026-11-18T0200.tar", earlier.to_vec()),
            (METADATA, dtr::full()),
            (IMAGES, incomplete),
        ];
        let records = archives.map(|(name, members)| ArchiveRecord::deserialize(&record(name, &members)).unwrap());
        let mut options = AuditOptions::at("2026-11-21T00:00:00Z".parse().unwrap());
        options.parts = vec![PartKind::Dtr, PartKind::Images];
        audit(&records, &options).sets[0].earlier.is_some()
    };
    let mut earlier = by_id(VOLUME);
    assert!(offered(&earlier));
    remove(&mut earlier, &web.layers[1]);
    assert!(!offered(&earlier));
}

#[test]
fn lists_do_not_depend_on_chunks_and_threads() {
    for bytes in [pack(&dtr::full()), pack(&by_id(VOLUME)), pack(&classic(VOLUME))] {
        let expected = verified("x.tar", whole(&bytes), options(1));
        let blobs = expected.blobs.as_ref().unwrap();
        assert!(!blobs.stored.is_empty() || !blobs.images.is_empty());
        for (sizes, threads) in [(&[511][..], 1), (&[513, 1, 7], 3), (&[4096, 3], 5), (&[1 << 20], 3)] {
            assert_eq!(verified("x.tar", pieces(&bytes, sizes), options(threads)), expected);
        }
    }
}

#[test]
fn only_a_push_between_the_backups_excuses_a_missing_image() {
    let [_, web] = images::all();
    let mut abandoned = by_id(VOLUME);
    remove(&mut abandoned, &web.config);
    for (pushed, name, expected) in [
        ("2026-11-20T00:30:00Z", EARLIER_IMAGES, "warning audit/images-older"),
        ("2026-11-20T00:30:00Z", IMAGES, "error audit/images-incomplete"),
        ("2026-10-20T00:30:00Z", EARLIER_IMAGES, "error audit/images-incomplete"),
        ("unknown", EARLIER_IMAGES, "error audit/images-incomplete"),
    ] {
        let mut metadata = dtr::full();
        edit(&mut metadata, "tags", |tag| tag["updatedAt"] = json!(pushed));
        let mut stored = record(name, &abandoned);
        stored["newest_member"] = json!("2026-01-01T00:00:00Z");
        let found = audited(&[record(METADATA, &metadata), stored]);
        assert!(matches!(&found[..], [only] if only.starts_with(expected)), "{pushed} {name}: {found:?}");
    }
}

#[test]
fn a_tag_finds_a_manifest_whose_key_begins_with_another_name() {
    let [_, web] = images::all();
    let mut metadata = dtr::full();
    edit(&mut metadata, "manifests", |row| {
        if row["repository"] == "library/web" {
            let digest = row["pk"].as_str().unwrap().split_once('@').unwrap().1.to_owned();
            (row["pk"], row["digest"]) = (json!(format!("old/name@{digest}")), json!(digest));
        }
    });
    let mut storage = by_id(VOLUME);
    assert_eq!(compared(&metadata, IMAGES, &storage), [""; 0]);
    remove(&mut storage, &web.config);
    assert!(compared(&metadata, IMAGES, &storage).concat().starts_with("error audit/images-incomplete"));
}

#[test]
fn storage_in_another_directory_is_ready_while_it_has_every_image() {
    let [_, web] = images::all();
    let shell = support::shell::Shell::new("mkdir paris share");
    shell.write(&format!("paris/{METADATA}"), &pack(&dtr::full()));
    shell.write("storage.tar", &pack(&by_id("")));
    let audit = "veritar audit paris share --parts dtr,images --at 2026-11-21 --max-age 30h";
    let report = shell.ok(&format!("tar -C share -xf storage.tar; {audit}"));
    assert!(report.contains("READY 1 cluster") && report.contains("cp -a"), "{report}");

    let (code, report, _) = shell.run(&format!("rm -r share/docker/registry/v2/blobs/id/*/{}; {audit}", web.config.id));
    assert!(code == 1 && report.contains("audit/images-incomplete"), "{report}");
}

#[test]
fn early_repositories_without_the_name_of_their_namespace_are_not_missing() {
    let mut metadata = dtr::full();
    edit(&mut metadata, "repositories", |row| drop(row.as_object_mut().unwrap().remove("namespaceName").unwrap()));
    assert!(!record(METADATA, &metadata)["findings"].to_string().contains("reference/missing"));
}
