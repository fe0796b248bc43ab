//! Probes of a registry's storage, compared with a real registry: they must report exactly the damage that stops it
//! from serving an image.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Value, json};
use sha2::Digest as _;
use support::digest::sha256;
use support::findings::warnings_and_errors;
use support::launch::tool;
use support::registry::{RULES, Registry, skopeo, storage};
use support::{by_tier, corpus, options, secrets, whole};
use veritar_core::Limits;
use veritar_core::code::Severity;
use veritar_io::MemorySource;
use veritar_probe::{Evidence, ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_rule::{RuleSelection, parse_rules};
use veritar_testkit::products::{images, pack};
use veritar_testkit::tarball::Tarball;
use veritar_verify::{Archive, HashAlgorithms, Outcome};

use super::{codes, run_probe};

/// The images that are pulled. `team/foreign:1` is not, because its foreign layer does not exist.
const IMAGES: &[&str] = &["team/oci:1", "team/v2s2:1", "team/v2s1:1", "team/many:1", "lists/many:1"];

/// Verifies an archive of a storage with [`RULES`].
fn verify(tar: Vec<u8>) -> Outcome {
    let mut options = options(1);
    options.rules =
        vec![Arc::new(parse_rules("own.toml", RULES, &Limits::default()).unwrap_or_else(|e| panic!("{e}")).among(&[]))];
    options.selection = RuleSelection::Named;
    let archive = Archive::from_source("storage", Box::new(MemorySource::new(tar)));
    veritar_verify::verify(archive, &options, &mut secrets()).unwrap()
}

fn packed(storage: &Path) -> Vec<u8> {
    let output = tool("tar").arg("-C").arg(storage).args(["-cf", "-", "docker"]).output().unwrap();
    assert!(output.status.success());
    output.stdout
}

/// Errors and warnings, each code once.
fn problems(outcome: &Outcome) -> BTreeSet<(Severity, &'static str)> {
    warnings_and_errors(outcome).map(|finding| (finding.severity, finding.code.id)).collect()
}

/// A copy of the storage that a test may damage.
struct StorageCopy {
    folder: tempfile::TempDir,
}

impl StorageCopy {
    fn of(original: &Path) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let copied = tool("cp").arg("-a").arg(original.join("storage")).arg(folder.path()).status().unwrap();
        assert!(copied.success());
        Self { folder }
    }

    fn storage(&self) -> PathBuf {
        self.folder.path().join("storage")
    }

    fn v2(&self) -> PathBuf {
        self.storage().join("docker/registry/v2")
    }

    fn blob(&self, digest: &str) -> PathBuf {
        let hex = digest.strip_prefix("sha256:").unwrap();
        self.v2().join(format!("blobs/sha256/{}/{hex}/data", &hex[..2]))
    }

    fn repository(&self, name: &str) -> PathBuf {
        self.v2().join("repositories").join(name)
    }

    /// Digest and content of the manifest that tag `1` refers to.
    fn manifest(&self, repository: &str) -> (String, Value) {
        let digest = fs::read_to_string(self.repository(repository).join("_manifests/tags/1/current/link")).unwrap();
        let manifest = serde_json::from_slice(&fs::read(self.blob(&digest)).unwrap()).unwrap();
        (digest, manifest)
    }

    /// Changes the content of a file. `None` removes it with its folder.
    fn change(path: &Path, change: impl FnOnce(Vec<u8>) -> Option<Vec<u8>>) {
        match change(fs::read(path).unwrap()) {
            Some(bytes) => fs::write(path, bytes).unwrap(),
            None => fs::remove_dir_all(path.parent().unwrap()).unwrap(),
        }
    }

    fn images_pulled(&self) -> BTreeSet<&'static str> {
        let registry = Registry::serve(self.folder.path(), &self.storage());
        IMAGES.iter().copied().filter(|image| registry.pull(image, self.folder.path())).collect()
    }
}

const ERROR: Severity = Severity::Error;
const WARNING: Severity = Severity::Warning;

#[test]
fn storage_of_a_registry_is_valid() {
    let Some(original) = storage() else { return };
    let outcome = verify(packed(&original.join("storage")));
    assert_eq!(outcome.findings, [], "{:#?}", outcome.findings);
    let copy = StorageCopy::of(original);
    assert_eq!(copy.images_pulled().len(), IMAGES.len());
    // Every kind of manifest is recognized, with all of its references.
    for (repository, references) in
        [("team/oci", 3), ("team/v2s2", 3), ("team/v2s1", 2), ("team/many", 2), ("lists/many", 2), ("team/foreign", 2)]
    {
        let (digest, _) = copy.manifest(repository);
        let result = blob(&copy.blob(&digest));
        let count = result.evidence.iter().filter(|one| matches!(one, Evidence::Reference(_))).count();
        assert_eq!(count, references, "{repository}: {:?}", result.evidence);
    }
}

fn blob(path: &Path) -> ProbeResult {
    run_probe(
        "registry-blob",
        path.to_str().unwrap().trim_start_matches('/'),
        &fs::read(path).unwrap(),
        &ProbeSettings::new(),
        None,
    )
}

#[test]
fn storage_in_the_corpus_is_valid() {
    let outcome = verify(fs::read(corpus().join("kept/registry-2.8.2.tar")).unwrap());
    assert_eq!(outcome.findings, [], "{:#?}", outcome.findings);
}

/// Blobs wait for their digests, and links do not.
#[test]
fn problems_are_in_the_order_of_the_archive() {
    let count = by_tier(60, 200);
    let members = images::many(count).into_iter().enumerate().filter(|(index, _)| index % 7 != 0);
    let archive = pack(&members.map(|(_, member)| member).collect::<Vec<_>>());
    let findings = |threads, hashes| {
        let mut options = options(threads);
        options.read.hashes = hashes;
        let archive = Archive::from_source("registry", whole(&archive));
        veritar_verify::verify(archive, &options, &mut secrets()).unwrap().findings
    };
    let expected = findings(1, HashAlgorithms::SHA256);
    assert!(expected.len() > by_tier(60, 200));
    for hashes in [HashAlgorithms::NONE, HashAlgorithms::SHA256] {
        assert_eq!(findings(4, hashes), expected);
    }
}

#[test]
fn each_storage_in_an_archive_must_be_complete() {
    let kept = fs::read(corpus().join("kept/registry-2.8.2.tar")).unwrap();
    // Two copies of a storage, the second without one blob.
    let packed = |without: Option<&str>| {
        let mut out = tar::Builder::new(Vec::new());
        for folder in ["one", "two/repositories"] {
            for entry in tar::Archive::new(&kept[..]).entries().unwrap() {
                let mut entry = entry.unwrap();
                let path = entry.path().unwrap().to_str().unwrap().to_owned();
                if !entry.header().entry_type().is_file() || (folder != "one" && Some(&*path) == without) {
                    continue;
                }
                let mut header = entry.header().clone();
                out.append_data(&mut header, format!("{folder}/{path}"), &mut entry).unwrap();
            }
        }
        out.into_inner().unwrap()
    };
    assert_eq!(problems(&verify(packed(None))), BTreeSet::new());
    let mut archive = tar::Archive::new(&kept[..]);
    let paths = archive.entries().unwrap().map(|entry| entry.unwrap().path().unwrap().to_str().unwrap().to_owned());
    let blobs: Vec<String> = paths.filter(|path| path.contains("/blobs/") && path.ends_with("/data")).collect();
    assert!(blobs.len() > 2);
    for blob in blobs {
        let codes: Vec<_> = problems(&verify(packed(Some(&blob)))).into_iter().map(|(_, code)| code).collect();
        assert!(codes.contains(&"reference/missing"), "{blob}: {codes:?}");
    }
}

#[test]
fn hard_links_are_reported_as_unchecked() {
    let kept = fs::read(corpus().join("kept/registry-2.8.2.tar")).unwrap();
    let unchecked = BTreeSet::from([(ERROR, "probe/hard-link")]);
    // One file after the other is moved, and replaced by a hard link to its new path.
    let mut archive = tar::Archive::new(&kept[..]);
    let entries = archive.entries().unwrap().filter(|entry| entry.as_ref().unwrap().header().entry_type().is_file());
    let files = entries.count();
    assert!(files > 8);
    for number in 0..files {
        let mut out = tar::Builder::new(Vec::new());
        let mut seen = 0;
        for entry in tar::Archive::new(&kept[..]).entries().unwrap() {
            let mut entry = entry.unwrap();
            let path = entry.path().unwrap().into_owned();
            let mut header = entry.header().clone();
            let is_file = header.entry_type().is_file();
            seen += usize::from(is_file);
            if !is_file || seen != number + 1 {
                out.append_data(&mut header, path, &mut entry).unwrap();
                continue;
            }
            out.append_data(&mut header, "elsewhere", &mut entry).unwrap();
            header.set_entry_type(tar::EntryType::Link);
            header.set_size(0);
            out.append_link(&mut header, path, "elsewhere").unwrap();
        }
        // References of an unchecked manifest or tag are unknown, so nothing is reported as missing.
        assert_eq!(problems(&verify(out.into_inner().unwrap())), unchecked, "file {number}");
    }
}

/// Damages a copy of the storage. Returns the problems found, and the images that the registry can no longer serve.
/// That incomplete tags are named is tested in `registry_tags`.
fn damaged(
    original: &Path,
    damage: impl FnOnce(&StorageCopy),
) -> (BTreeSet<(Severity, &'static str)>, Vec<&'static str>) {
    let copy = StorageCopy::of(original);
    damage(&copy);
    let mut found = problems(&verify(packed(&copy.storage())));
    found.remove(&(ERROR, "reference/incomplete"));
    let pulled = copy.images_pulled();
    let failed: Vec<&str> = IMAGES.iter().copied().filter(|image| !pulled.contains(image)).collect();
    if found.remove(&(WARNING, "reference/mostly-broken")) {
        assert!(failed.len() * 2 > IMAGES.len(), "the registry serves most images, except {failed:?}");
    }
    (found, failed)
}

#[test]
#[ignore = "nightly: starts a registry for each case"]
fn damage_is_reported_if_the_registry_fails() {
    let Some(original) = storage() else {
        return;
    };
    let flip = |mut bytes: Vec<u8>| {
        let middle = bytes.len() / 2;
        bytes[middle] ^= 0x10;
        Some(bytes)
    };
    let layer = |copy: &StorageCopy, number: usize| {
        let (_, manifest) = copy.manifest("team/oci");
        copy.blob(manifest["layers"][number]["digest"].as_str().unwrap())
    };
    // All images that contain layer `b`.
    let with_b = ["team/oci:1", "team/v2s2:1", "team/v2s1:1", "team/many:1", "lists/many:1"];

    let (found, failed) = damaged(original, |copy| StorageCopy::change(&layer(copy, 1), flip));
    assert_eq!((found, &failed[..]), ([(ERROR, "registry/blob-digest")].into(), &with_b[..]));

    let (found, failed) = damaged(original, |copy| StorageCopy::change(&layer(copy, 1), |_| None));
    assert_eq!((found, &failed[..]), ([(ERROR, "reference/missing")].into(), &with_b[..]));

    let (found, failed) = damaged(original, |copy| {
        StorageCopy::change(&layer(copy, 1), |mut bytes| {
            bytes.truncate(bytes.len() - 1);
            Some(bytes)
        });
    });
    let expected = [(ERROR, "registry/blob-digest"), (WARNING, "reference/size")].into();
    assert_eq!((found, &failed[..]), (expected, &with_b[..]));

    // The config, which a manifest of schema 1 does not have.
    let (found, failed) = damaged(original, |copy| {
        let (_, manifest) = copy.manifest("team/oci");
        StorageCopy::change(&copy.blob(manifest["config"]["digest"].as_str().unwrap()), |_| None);
    });
    let expected = ["team/oci:1", "team/v2s2:1", "team/many:1", "lists/many:1"];
    assert_eq!((found, &failed[..]), ([(ERROR, "reference/missing")].into(), &expected[..]));

    // A manifest: its content, its link in the repository, or all of it.
    let (found, failed) =
        damaged(original, |copy| StorageCopy::change(&copy.blob(&copy.manifest("team/v2s1").0), flip));
    assert_eq!((found, &failed[..]), ([(ERROR, "registry/blob-digest")].into(), &["team/v2s1:1"][..]));
    let revision = |copy: &StorageCopy, repository: &str, digest: &str| {
        let hex = digest.strip_prefix("sha256:").unwrap();
        copy.repository(repository).join(format!("_manifests/revisions/sha256/{hex}/link"))
    };
    let (found, failed) = damaged(original, |copy| {
        StorageCopy::change(&revision(copy, "team/oci", &copy.manifest("team/oci").0), |_| None);
    });
    assert_eq!((found, &failed[..]), ([(ERROR, "reference/unlinked")].into(), &["team/oci:1"][..]));
    let (found, failed) =
        damaged(original, |copy| StorageCopy::change(&copy.blob(&copy.manifest("lists/many").0), |_| None));
    assert_eq!((found, &failed[..]), ([(ERROR, "reference/missing")].into(), &["lists/many:1"][..]));

    // The link to a layer in one of several repositories.
    let (found, failed) = damaged(original, |copy| {
        let hex = layer(copy, 0).parent().unwrap().file_name().unwrap().to_owned();
        let link = copy.repository("team/v2s2/_layers/sha256").join(hex).join("link");
        StorageCopy::change(&link, |_| None);
    });
    assert_eq!((found, &failed[..]), ([(ERROR, "reference/unlinked")].into(), &["team/v2s2:1"][..]));

    // Link files: truncated, with trailing newline, empty, and with another digest.
    let current = |copy: &StorageCopy| copy.repository("team/oci/_manifests/tags/1/current/link");
    for change in [|link: Vec<u8>| link[..60].to_vec(), |link| [link, vec![b'\n']].concat(), |_| Vec::new()] {
        let (found, failed) = damaged(original, |copy| StorageCopy::change(&current(copy), |link| Some(change(link))));
        assert_eq!((found, &failed[..]), ([(ERROR, "registry/link-malformed")].into(), &["team/oci:1"][..]));
    }
    let (found, failed) = damaged(original, |copy| {
        let other = copy.manifest("team/foreign").0;
        StorageCopy::change(&revision(copy, "team/oci", &copy.manifest("team/oci").0), |_| Some(other.into_bytes()));
    });
    assert_eq!((found, &failed[..]), ([(ERROR, "registry/link-elsewhere")].into(), &["team/oci:1"][..]));

    // A blob in the wrong folder, where the registry does not find it.
    let (found, failed) = damaged(original, |copy| {
        let folder = layer(copy, 1).parent().unwrap().to_owned();
        let elsewhere = copy.v2().join("blobs/sha256/zz");
        fs::create_dir(&elsewhere).unwrap();
        fs::rename(&folder, elsewhere.join(folder.file_name().unwrap())).unwrap();
    });
    let expected = [(ERROR, "registry/blob-misplaced"), (ERROR, "reference/missing")].into();
    assert_eq!((found, &failed[..]), (expected, &with_b[..]));
}

#[test]
fn missing_platform_of_an_index_is_a_warning() {
    let Some(original) = storage() else { return };
    let (found, failed) = damaged(original, |copy| {
        let (_, index) = copy.manifest("team/many");
        let digest = index["manifests"][1]["digest"].as_str().unwrap();
        let hex = digest.strip_prefix("sha256:").unwrap();
        let manifest: Value = serde_json::from_slice(&fs::read(copy.blob(digest)).unwrap()).unwrap();
        StorageCopy::change(&copy.blob(digest), |_| None);
        StorageCopy::change(&copy.repository(&format!("team/many/_manifests/revisions/sha256/{hex}/link")), |_| None);
        // Nothing else needs its config in this repository.
        let config = manifest["config"]["digest"].as_str().unwrap().strip_prefix("sha256:").unwrap();
        StorageCopy::change(&copy.repository(&format!("team/many/_layers/sha256/{config}/link")), |_| None);
    });
    // `skopeo copy --all` needs every platform.
    assert_eq!((found, &failed[..]), ([(WARNING, "reference/missing")].into(), &["team/many:1"][..]));
}

#[test]
fn remains_of_garbage_collection_are_no_problem() {
    let Some(original) = storage() else { return };
    let copy = StorageCopy::of(original);
    let registry = Registry::serve(copy.folder.path(), &copy.storage());
    let mut delete = skopeo("delete");
    delete.arg("--tls-verify=false").arg(registry.at("team/foreign:1"));
    assert!(delete.status().unwrap().success());
    let blobs = || walk(&copy.v2().join("blobs")).len();
    let before = blobs();
    // Before garbage collection the manifest still exists, but no tag refers to it, so its layers may be missing.
    assert!(IMAGES.iter().all(|image| registry.pull(image, copy.folder.path())));
    let foreign = copy.repository("team/foreign");
    assert!(walk(&foreign).iter().all(|path| !path.ends_with("current/link")));
    assert_eq!(problems(&verify(packed(&copy.storage()))), BTreeSet::new());
    let collect = tool("docker-registry").arg("garbage-collect").arg(&registry.config).output().unwrap();
    assert!(collect.status.success());
    assert!(blobs() < before);
    // It leaves links to the deleted blobs.
    assert_eq!(verify(packed(&copy.storage())).findings, []);
}

fn walk(folder: &Path) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            found.extend(walk(&path));
        } else {
            found.push(path);
        }
    }
    found
}

const DIGEST: &str = "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";

fn blob_of(content: &[u8]) -> ProbeResult {
    let hex = sha256(content);
    run_probe(
        "registry-blob",
        &format!("v2/blobs/sha256/{}/{hex}/data", &hex[..2]),
        content,
        &ProbeSettings::new(),
        None,
    )
}

#[test]
fn manifests_are_recognized_by_their_fields() {
    let names = |content: &Value| {
        let result = blob_of(content.to_string().as_bytes());
        let names: Vec<String> = result
            .evidence
            .iter()
            .filter_map(|one| {
                if let Evidence::Definition(definition) = one {
                    return Some(if definition.is_manifest { "manifest" } else { "blob" }.to_owned());
                }
                let Evidence::Reference(reference) = one else { return None };
                Some(format!("{} of a", reference.role))
            })
            .collect();
        (codes(&result), names.join(" "))
    };
    let descriptor = json!({"digest": DIGEST, "size": 3});
    let image = "application/vnd.docker.distribution.manifest.v2+json";
    let list = "application/vnd.docker.distribution.manifest.list.v2+json";
    let good =
        |content: &Value, expected: &str| assert_eq!(names(content), (Vec::new(), expected.to_owned()), "{content}");
    let plain = "blob";
    // The config of an image, and other JSON.
    good(
        &json!({"architecture": "amd64", "os": "linux", "config": {"Cmd": []}, "rootfs": {"diff_ids": [DIGEST]}}),
        plain,
    );
    good(&json!({"config": descriptor, "layers": [descriptor]}), plain);
    good(&json!({"schemaVersion": 3, "config": descriptor, "layers": [descriptor]}), plain);
    good(
        &json!({"schemaVersion": 2, "mediaType": "application/json", "config": descriptor, "layers": [descriptor]}),
        plain,
    );
    good(&json!({"schemaVersion": 2, "layers": [descriptor]}), plain);
    // Manifests, with and without a media type.
    let all = "config of a layer of a manifest";
    good(&json!({"schemaVersion": 2, "config": descriptor, "layers": [descriptor]}), all);
    good(
        &json!({"schemaVersion": 2, "mediaType": image, "config": descriptor, "layers": [descriptor], "subject": {"digest": "gone"}}),
        all,
    );
    good(&json!({"schemaVersion": 2, "config": descriptor, "layers": [], "manifests": []}), "manifest");
    good(&json!({"schemaVersion": 2, "mediaType": list, "manifests": [descriptor]}), "manifest of a manifest");
    good(
        &json!({"schemaVersion": 1, "name": "a", "fsLayers": [{"blobSum": DIGEST}], "history": []}),
        "layer of a manifest",
    );
    // A foreign layer, recognized by its URLs, one that can only come from the registry, and a digest of another
    // algorithm.
    let layers = [
        json!({"digest": DIGEST, "urls": ["https://x"]}),
        json!({"digest": DIGEST, "mediaType": "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip"}),
        json!({"digest": "sha512:00"}),
    ];
    good(&json!({"schemaVersion": 2, "config": descriptor, "layers": layers}), all);
    // Invalid manifests.
    for content in [
        json!({"schemaVersion": 2, "mediaType": image, "layers": [descriptor]}),
        json!({"schemaVersion": 2, "mediaType": image, "config": descriptor}),
        json!({"schemaVersion": 2, "mediaType": image, "config": descriptor, "layers": {"0": descriptor}}),
        json!({"schemaVersion": 2, "mediaType": list, "manifests": null}),
        json!({"schemaVersion": 2, "config": {}, "layers": []}),
        json!({"schemaVersion": 2, "config": descriptor, "layers": ["x", {"digest": "sha256:0"}, {"digest": "none"}, null]}),
        json!({"schemaVersion": 2, "config": descriptor, "layers": [{"digest": DIGEST.to_uppercase()}]}),
        json!({"schemaVersion": 1, "fsLayers": [{}]}),
    ] {
        assert_eq!(names(&content).0, ["registry/manifest-malformed"], "{content}");
    }
    let twice = format!(r#"{{"schemaVersion":2,"config":{descriptor},"layers":[],"layers":[{descriptor}]}}"#);
    assert_eq!(codes(&blob_of(twice.as_bytes())), ["json/duplicate-key"]);
}

#[test]
fn only_possible_manifests_are_buffered() {
    let manifest = json!({"schemaVersion": 2, "config": {"digest": DIGEST}, "layers": []}).to_string();
    let references =
        |content: &[u8]| blob_of(content).evidence.iter().filter(|one| matches!(one, Evidence::Reference(_))).count();
    assert_eq!(references(manifest.as_bytes()), 1);
    assert_eq!(references(format!(" \n{manifest}\n").as_bytes()), 1);
    // As large as a registry allows, and larger.
    let max_bytes = 4 << 20;
    let spaces = " ".repeat(max_bytes - manifest.len());
    assert_eq!(references(format!("{manifest}{spaces}").as_bytes()), 1);
    assert_eq!(references(format!("{spaces}{manifest}").as_bytes()), 1);
    let longer = format!("{spaces} {manifest}");
    let result = blob_of(longer.as_bytes());
    assert_eq!(codes(&result), [""; 0]);
    assert!(!result.evidence.iter().any(|one| matches!(one, Evidence::Reference(_))));
    let mut limits = Limits::default();
    limits.set("probe-bytes", 20).unwrap();
    let of = |content: &[u8]| {
        let (hex, settings) = (sha256(content), ProbeSettings::new());
        let path = format!("blobs/sha256/{}/{hex}/data", &hex[..2]);
        let (path, size) = (path.as_bytes(), content.len() as u64);
        let input = ProbeInput { path, size, settings: &settings, limits: &limits, restore_time: None };
        let mut probe = (find_probe("registry-blob").unwrap().start)(&input);
        content.chunks(3).for_each(|piece| probe.update(piece));
        probe.finish()
    };
    assert_eq!(codes(&of(manifest.as_bytes())), ["probe/too-large"]);
    assert_eq!(codes(&of(b"a layer, which is not buffered")), [""; 0]);
    // A truncated manifest is reported by its digest. Its references are unknown.
    let result = blob_of(&manifest.as_bytes()[..40]);
    assert_eq!((codes(&result), result.evidence.len()), (Vec::new(), 1));
    assert!(matches!(&result.evidence[0], Evidence::Definition(one) if one.is_manifest));
}

#[test]
fn expected_digest_is_that_in_the_path() {
    let content = b"content";
    let result = blob_of(content);
    let expected = result.expected_digest.as_ref().unwrap();
    assert_eq!(expected.sha256[..], sha2::Sha256::digest(content)[..]);
    assert_eq!(expected.on_mismatch.code.id, "registry/blob-digest");
    assert!(
        matches!(&result.evidence[..], [Evidence::Image(_), Evidence::Definition(one)] if one.size == Some(7) && one.name == format!("sha256:{}", sha256(content)))
    );
    let hex = sha256(content);
    for path in [
        format!("blobs/sha256/zz/{hex}/data"),
        format!("blobs/sha256/{}/{}/data", &hex[..2].to_uppercase(), hex.to_uppercase()),
        format!("blobs/sha256/{}/{}/data", &hex[..2], &hex[..63]),
        format!("blobs/sha512/{}/{hex}/data", &hex[..2]),
        format!("blobs/sha256/{}/{hex}/data.bak", &hex[..2]),
        format!("{hex}/data"),
        "data".to_owned(),
    ] {
        let result = run_probe("registry-blob", &path, content, &ProbeSettings::new(), None);
        assert_eq!(codes(&result), ["registry/blob-misplaced"], "{path}");
        assert_eq!(result.evidence.len(), 0, "{path}");
    }
}

#[test]
fn link_files_must_hold_only_the_right_digest() {
    let link = |path: &str, content: &[u8]| run_probe("registry-link", path, content, &ProbeSettings::new(), None);
    let path = format!("v2/repositories/a/_layers/sha256/{}/link", &DIGEST[7..]);
    assert_eq!(codes(&link(&path, DIGEST.as_bytes())), [""; 0]);
    for wrong in [
        String::new(),
        DIGEST[..70].to_owned(),
        format!("{DIGEST}\n"),
        format!("{DIGEST}0"),
        format!(" {DIGEST}"),
        DIGEST.to_uppercase(),
        DIGEST[7..].to_owned(),
        DIGEST.replace("sha256", "sha512"),
        DIGEST.replace('9', "g"),
        "\0".repeat(71),
        DIGEST.repeat(100_000),
    ] {
        let result = link(&path, wrong.as_bytes());
        assert_eq!(codes(&result), ["registry/link-malformed"], "{:?}", wrong.get(..80));
    }
    let other = DIGEST.replace('f', "e");
    assert_eq!(codes(&link(&path, other.as_bytes())), ["registry/link-elsewhere"]);
    // A path without a SHA-256 allows any digest.
    assert_eq!(codes(&link("v2/repositories/a/_manifests/tags/1/current/link", other.as_bytes())), [""; 0]);
    assert_eq!(codes(&link(&format!("a/_layers/sha512/{}/link", "0".repeat(128)), other.as_bytes())), [""; 0]);
}

#[test]
fn blobs_stored_by_id() {
    let id = "7f3c9d2e-1b4a";
    let of = |path: &str, content: &[u8]| run_probe("registry-id-blob", path, content, &ProbeSettings::new(), None);
    let result = of(&format!("v2/blobs/id/7f/{id}/data"), b"content");
    assert_eq!(codes(&result), [""; 0]);
    assert!(
        matches!(&result.evidence[..], [Evidence::Image(_), Evidence::Definition(one)] if one.size == Some(7) && one.name == format!("id:{id}"))
    );
    assert_eq!(codes(&of(&format!("v2/blobs/id/7f/{id}/data"), b"")), ["registry/blob-empty"]);
    for path in
        [format!("v2/blobs/id/70/{id}/data"), format!("v2/blobs/id/7f/{id}/link"), format!("v2/blobs/{id}/data")]
    {
        let result = of(&path, b"content");
        assert_eq!(codes(&result), ["registry/blob-misplaced"], "{path}");
        assert_eq!(result.faults()[0].severity, Some(WARNING), "{path}");
    }
}

/// The digest is that of FIPS 180-4 for the empty message.
#[test]
fn an_empty_blob_is_intact_only_under_the_digest_of_nothing() {
    let nothing = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";
    for (digest, expected) in [(nothing, veritar::Verdict::Pass), (&"e3".repeat(32), veritar::Verdict::Fail)] {
        let mut members = images::storage("", &images::all());
        let path = format!("docker/registry/v2/blobs/sha256/e3/{digest}/data");
        support::members::add(&mut members, &path, b"");
        assert_eq!(support::members::verify(&members).verdict, expected, "{digest}");
    }
}

#[test]
fn a_layer_may_begin_with_white_space() {
    let layer = Tarball::default().file(" notes.txt", b"bread").end();
    let digest = sha256(&layer);
    let path = format!("docker/registry/v2/blobs/sha256/{}/{digest}/data", &digest[..2]);
    let (settings, limits) = (ProbeSettings::new(), Limits::default());
    let size = layer.len() as u64;
    let input = ProbeInput { path: path.as_bytes(), size, settings: &settings, limits: &limits, restore_time: None };

    let mut probe = (find_probe("registry-blob").unwrap().start)(&input);
    probe.update(&layer[..1]);
    probe.update(&layer[1..]);

    let evidence = format!("{:?}", probe.finish().evidence);
    assert!(evidence.contains("digest: OfMember, fault: None"), "{evidence}");
}
