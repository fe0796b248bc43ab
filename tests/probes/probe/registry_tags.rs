//! Every tag in a registry's storage must lead to an image that can be pulled. A real registry decides: it serves each
//! storage, and a client asks for all tags that it lists.

use std::collections::BTreeSet;
use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;

use serde_json::{Value, json};
use support::digest::sha256;
use support::launch::tool;
use support::registry::Registry;
use support::{program, verify_source, whole};
use veritar_core::Finding;
use veritar_core::code::Severity;
use veritar_testkit::products::{Member, images, pack};
use veritar_verify::{Outcome, Verdict};

const ROOT: &str = "docker/registry/v2";
const IMAGE: &str = "application/vnd.oci.image.manifest.v1+json";
const INDEX: &str = "application/vnd.oci.image.index.v1+json";
const LAYER: &str = "application/vnd.oci.image.layer.v1.tar+gzip";

/// The storage of a registry, written by hand.
#[derive(Clone, Default)]
struct Storage(Vec<Member>);

fn blob_path(digest: &str) -> String {
    format!("{ROOT}/blobs/sha256/{}/{digest}/data", &digest[..2])
}

impl Storage {
    fn put(&mut self, path: &str, content: &[u8]) {
        self.remove(path);
        images::put(&mut self.0, path, content);
    }

    /// Removes a file or a directory with everything in it.
    fn remove(&mut self, path: &str) {
        self.0.retain(|member| member.name != path && !member.name.starts_with(&format!("{path}/")));
    }

    fn link(&mut self, repository: &str, link: &str, digest: &str) {
        let content = format!("sha256:{digest}");
        self.put(&format!("{ROOT}/repositories/{repository}/{link}/link"), content.as_bytes());
    }

    /// Adds a blob to a repository, and returns its descriptor.
    fn blob(&mut self, repository: &str, content: &[u8], media_type: &str) -> Value {
        let digest = sha256(content);
        self.put(&blob_path(&digest), content);
        self.link(repository, &format!("_layers/sha256/{digest}"), &digest);
        json!({"mediaType": media_type, "digest": format!("sha256:{digest}"), "size": content.len()})
    }

    fn manifest(&mut self, repository: &str, manifest: &Value) -> Value {
        let content = manifest.to_string();
        let digest = sha256(content.as_bytes());
        self.put(&blob_path(&digest), content.as_bytes());
        self.link(repository, &format!("_manifests/revisions/sha256/{digest}"), &digest);
        json!({"mediaType": manifest["mediaType"], "digest": format!("sha256:{digest}"), "size": content.len()})
    }

    /// Adds an image with a layer of its own and one that all images share.
    fn image(&mut self, repository: &str, name: &str) -> Value {
        let config = self.blob(
            repository,
            format!("{{\"os\":\"linux\",\"author\":\"{name}\"}}").as_bytes(),
            "application/vnd.oci.image.config.v1+json",
        );
        let layers = [b"shared layer".as_slice(), name.as_bytes()].map(|layer| self.blob(repository, layer, LAYER));
        self.manifest(repository, &json!({"schemaVersion": 2, "mediaType": IMAGE, "config": config, "layers": layers}))
    }

    fn index(&mut self, repository: &str, manifests: &[Value]) -> Value {
        self.manifest(repository, &json!({"schemaVersion": 2, "mediaType": INDEX, "manifests": manifests}))
    }

    fn tag(&mut self, repository: &str, tag: &str, manifest: &Value) {
        let digest = manifest["digest"].as_str().unwrap().trim_start_matches("sha256:");
        self.link(repository, &format!("_manifests/tags/{tag}/index/sha256/{digest}"), digest);
        self.link(repository, &format!("_manifests/tags/{tag}/current"), digest);
    }

    fn read(folder: &Path) -> Self {
        let mut storage = Self::default();
        let mut folders = vec![folder.to_owned()];
        while let Some(next) = folders.pop() {
            for entry in fs::read_dir(next).unwrap() {
                let path = entry.unwrap().path();
                let name = path.strip_prefix(folder).unwrap().to_str().unwrap();
                if path.is_dir() {
                    images::folders(&mut storage.0, &format!("{name}/"));
                    folders.push(path);
                } else {
                    storage.put(name, &fs::read(&path).unwrap());
                }
            }
        }
        storage
    }

    fn write(&self, folder: &Path) {
        let _ = fs::remove_dir_all(folder);
        for Member { name, content, .. } in &self.0 {
            let path = folder.join(name);
            match content {
                Some(content) => {
                    fs::create_dir_all(path.parent().unwrap()).unwrap();
                    fs::write(path, content).unwrap();
                }
                None => fs::create_dir_all(path).unwrap(),
            }
        }
    }
}

fn for_platform(mut manifest: Value, architecture: &str) -> Value {
    let os = if architecture == "unknown" { "unknown" } else { "linux" };
    manifest["platform"] = json!({"os": os, "architecture": architecture});
    manifest
}

/// Images of every kind, all complete.
fn healthy() -> Storage {
    let mut storage = Storage::default();
    let single = storage.image("team/app", "single");
    storage.tag("team/app", "1", &single);
    storage.tag("team/app", "latest", &single);

    let amd64 = for_platform(storage.image("team/many", "amd64"), "amd64");
    let arm64 = for_platform(storage.image("team/many", "arm64"), "arm64");
    let attestation = for_platform(storage.image("team/many", "attestation"), "unknown");
    let index = storage.index("team/many", &[amd64, arm64, attestation]);
    storage.tag("team/many", "1", &index);

    let inner = storage.image("team/nested", "nested");
    let inner = storage.index("team/nested", &[for_platform(inner, "amd64")]);
    let outer = storage.index("team/nested", &[inner]);
    storage.tag("team/nested", "1", &outer);

    // An artifact with an empty config, and the list of the artifacts that belong to an image.
    let empty = storage.blob("team/artifact", b"{}", "application/vnd.oci.empty.v1+json");
    let artifact = json!({
        "schemaVersion": 2, "mediaType": IMAGE, "artifactType": "application/example", "config": empty, "layers": [empty],
        "subject": {"mediaType": IMAGE, "digest": format!("sha256:{}", "0".repeat(64)), "size": 7}
    });
    let artifact = storage.manifest("team/artifact", &artifact);
    storage.tag("team/artifact", "1", &artifact);
    let referrers = storage.index("team/artifact", &[artifact]);
    storage.tag("team/artifact", &format!("sha256-{}", "0".repeat(64)), &referrers);
    let none = storage.index("team/artifact", &[]);
    storage.tag("team/artifact", "none", &none);

    // A foreign layer, which is downloaded from elsewhere.
    let config = storage.blob("team/foreign", b"{\"os\":\"windows\"}", "application/vnd.oci.image.config.v1+json");
    let foreign = json!({
        "mediaType": "application/vnd.oci.image.layer.nondistributable.v1.tar+gzip", "size": 7,
        "digest": format!("sha256:{}", sha256(b"foreign")), "urls": ["https://elsewhere.example/layer"]
    });
    let manifest = json!({"schemaVersion": 2, "mediaType": IMAGE, "config": config, "layers": [foreign]});
    let manifest = storage.manifest("team/foreign", &manifest);
    storage.tag("team/foreign", "1", &manifest);
    storage
}

/// How much of a tag the registry serves.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Pull {
    /// Not even one platform, or one without its layers.
    Nothing,
    SomePlatforms,
    All,
}

/// Pulls from a registry over HTTP.
struct Client {
    port: u16,
}

impl Client {
    /// The body of a successful answer.
    fn get(&self, path: &str) -> Option<Vec<u8>> {
        let mut stream = TcpStream::connect(("127.0.0.1", self.port)).unwrap();
        let accept = format!("{IMAGE}, {INDEX}");
        write!(stream, "GET /v2/{path} HTTP/1.0\r\nAccept: {accept}\r\n\r\n").unwrap();
        let mut answer = Vec::new();
        stream.read_to_end(&mut answer).unwrap();
        let end = answer.windows(4).position(|bytes| bytes == b"\r\n\r\n").unwrap();
        answer.starts_with(b"HTTP/1.0 200").then(|| answer.split_off(end + 4))
    }

    fn json(&self, path: &str) -> Value {
        self.get(path).map(|body| serde_json::from_slice(&body).unwrap()).unwrap_or_default()
    }

    fn has(&self, repository: &str, kind: &str, descriptor: &Value) -> Option<Vec<u8>> {
        let expected = descriptor["digest"].as_str().unwrap();
        let content = self.get(&format!("{repository}/{kind}/{expected}"))?;
        (format!("sha256:{}", sha256(&content)) == expected).then_some(content)
    }

    fn pull_manifest(&self, repository: &str, manifest: &[u8]) -> Pull {
        let manifest: Value = serde_json::from_slice(manifest).unwrap();
        let Some(platforms) = manifest["manifests"].as_array() else {
            let layers = manifest["layers"].as_array().unwrap().iter();
            let mut blobs = layers.filter(|layer| layer["urls"].is_null()).chain([&manifest["config"]]);
            return if blobs.all(|blob| self.has(repository, "blobs", blob).is_some()) {
                Pull::All
            } else {
                Pull::Nothing
            };
        };
        // A platform without a manifest may never have been copied.
        let pull =
            |platform: &Value| Some(self.pull_manifest(repository, &self.has(repository, "manifests", platform)?));
        let is_image = |platform: &&Value| platform["platform"]["architecture"] != "unknown";
        if platforms.iter().all(|platform| pull(platform) == Some(Pull::All)) {
            return Pull::All;
        }
        let images = platforms.iter().filter(is_image).filter_map(pull);
        images.min().map_or(Pull::Nothing, |least| least.min(Pull::SomePlatforms))
    }

    /// Every tag that the registry lists, as `repository/_manifests/tags/tag`.
    fn pull_all(&self) -> Vec<(String, Pull)> {
        let mut pulled = Vec::new();
        for repository in self.json("_catalog")["repositories"].as_array().unwrap() {
            let repository = repository.as_str().unwrap();
            for tag in self.json(&format!("{repository}/tags/list"))["tags"].as_array().into_iter().flatten() {
                let tag = tag.as_str().unwrap();
                let manifest = self.get(&format!("{repository}/manifests/{tag}"));
                let pull = manifest.map_or(Pull::Nothing, |manifest| self.pull_manifest(repository, &manifest));
                pulled.push((format!("{repository}/_manifests/tags/{tag}"), pull));
            }
        }
        pulled
    }
}

fn path_in(repository: &str, path: &str) -> String {
    format!("{ROOT}/repositories/{repository}/{path}")
}

/// The digest of the manifest that tag `1` refers to, and the manifest.
fn current(storage: &Storage, repository: &str) -> (String, Value) {
    let content = |path: &str| {
        let member = storage.0.iter().find(|member| member.name == path).unwrap();
        member.content.clone().unwrap()
    };
    let link = String::from_utf8(content(&path_in(repository, "_manifests/tags/1/current/link"))).unwrap();
    let digest = link.trim_start_matches("sha256:").to_owned();
    let manifest = serde_json::from_slice(&content(&blob_path(&digest))).unwrap();
    (digest, manifest)
}

/// Removes a platform from `team/many` like garbage collection does: its link, and its blob.
fn remove_platform(storage: &mut Storage, number: usize) {
    let digest = current(storage, "team/many").1["manifests"][number]["digest"].as_str().unwrap()[7..].to_owned();
    storage.remove(&path_in("team/many", &format!("_manifests/revisions/sha256/{digest}")));
    storage.remove(blob_path(&digest).trim_end_matches("/data"));
}

type Change = fn(&mut Storage);

const CHANGES: &[(&str, Change)] = &[
    ("nothing", |_| ()),
    ("no directories", |storage| storage.0.retain(|member| member.content.is_some())),
    ("no link of the tag", |storage| storage.remove(&path_in("team/app", "_manifests/tags/1/current"))),
    ("directory `current` without a link", |storage| {
        storage.remove(&path_in("team/app", "_manifests/tags/1/current/link"));
    }),
    ("empty directory of the tag", |storage| {
        storage.remove(&path_in("team/app", "_manifests/tags/1/current"));
        storage.remove(&path_in("team/app", "_manifests/tags/1/index"));
    }),
    ("no link of the tag, no directories", |storage| {
        storage.remove(&path_in("team/app", "_manifests/tags/1/current"));
        storage.0.retain(|member| member.content.is_some());
    }),
    ("empty link of the tag", |storage| storage.put(&path_in("team/app", "_manifests/tags/1/current/link"), b"")),
    ("upper-case digest", |storage| {
        let link = format!("sha256:{}", current(storage, "team/app").0.to_uppercase());
        storage.put(&path_in("team/app", "_manifests/tags/1/current/link"), link.as_bytes());
    }),
    ("no revision link", |storage| {
        let digest = current(storage, "team/app").0;
        storage.remove(&path_in("team/app", &format!("_manifests/revisions/sha256/{digest}")));
    }),
    ("manifest linked among the layers, as registry 2.1.0 did", |storage| {
        let digest = current(storage, "team/app").0;
        storage.remove(&path_in("team/app", &format!("_manifests/revisions/sha256/{digest}")));
        storage.link("team/app", &format!("_layers/sha256/{digest}"), &digest);
    }),
    ("blob linked in another repository only", |storage| {
        storage.remove(&path_in("team/app", &format!("_layers/sha256/{}", sha256(b"shared layer"))));
    }),
    ("no config", |storage| {
        let config = current(storage, "team/app").1["config"]["digest"].as_str().unwrap()[7..].to_owned();
        storage.remove(blob_path(&config).trim_end_matches("/data"));
    }),
    ("empty layer", |storage| storage.put(&blob_path(&sha256(b"single")), b"")),
    ("one platform", |storage| remove_platform(storage, 0)),
    ("one attestation", |storage| remove_platform(storage, 2)),
    ("all but the attestation", |storage| [0, 1].into_iter().for_each(|number| remove_platform(storage, number))),
    ("all platforms", |storage| [0, 1, 2].into_iter().for_each(|number| remove_platform(storage, number))),
    ("a layer of one platform", |storage| {
        storage.remove(blob_path(&sha256(b"amd64")).trim_end_matches("/data"));
    }),
    ("a layer of each platform", |storage| {
        for layer in ["amd64", "arm64"] {
            storage.remove(blob_path(&sha256(layer.as_bytes())).trim_end_matches("/data"));
        }
    }),
    ("the only image of a nested index", |storage| {
        storage.remove(blob_path(&sha256(b"nested")).trim_end_matches("/data"));
    }),
    ("a foreign layer without an address", |storage| {
        let mut manifest = current(storage, "team/foreign").1;
        manifest["layers"][0].as_object_mut().unwrap().remove("urls");
        let manifest = storage.manifest("team/foreign", &manifest);
        storage.tag("team/foreign", "1", &manifest);
    }),
];

/// Errors and warnings, a line for each.
fn report(outcome: &Outcome) -> String {
    let path =
        |finding: &Finding| String::from_utf8_lossy(finding.location.entry.as_deref().unwrap_or_default()).into_owned();
    let lines =
        severe(outcome).map(|one| format!("{:?} {}: {} ({})\n", one.severity, one.code.id, one.message, path(one)));
    lines.collect()
}

fn severe(outcome: &Outcome) -> impl Iterator<Item = &Finding> {
    outcome.findings.iter().filter(|finding| finding.severity > Severity::Info)
}

/// Compares what is reported about a storage with what the registry serves of it.
fn compare(name: &str, storage: &Storage, registry: &Registry) -> BTreeSet<Pull> {
    let outcome = verify_source("storage", whole(&pack(&storage.0)), 1);
    let pulled = Client { port: registry.port }.pull_all();
    assert!(pulled.len() >= 8, "{name}: {pulled:?}");
    for (tag, pull) in &pulled {
        let is_named = severe(&outcome).any(|finding| {
            let path = String::from_utf8_lossy(finding.location.entry.as_deref().unwrap_or_default());
            finding.severity == Severity::Error && path.contains(tag.as_str())
        });
        assert_eq!(is_named, *pull == Pull::Nothing, "{name}: {tag} {pull:?}\n{}", report(&outcome));
    }
    let results: BTreeSet<Pull> = pulled.into_iter().map(|(_, pull)| pull).collect();
    let least = results.first().copied();
    assert_eq!(outcome.verdict == Verdict::Fail, least == Some(Pull::Nothing), "{name}:\n{}", report(&outcome));
    assert_eq!(severe(&outcome).next().is_none(), least == Some(Pull::All), "{name}:\n{}", report(&outcome));
    results
}

#[test]
#[ignore = "nightly: starts a registry for each case"]
fn tags_that_cannot_be_pulled_are_named() {
    if !program("docker-registry") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let served = folder.path().join("storage");
    fs::create_dir(&served).unwrap();
    let registry = Registry::serve(folder.path(), &served);
    let mut results = BTreeSet::new();
    for (name, change) in CHANGES {
        let mut storage = healthy();
        change(&mut storage);
        storage.write(&served);
        results.extend(compare(name, &storage, &registry));
    }
    assert_eq!(results.len(), 3, "{results:?}");
}

#[test]
fn garbage_collection_is_judged_by_its_result() {
    if !program("docker-registry") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let served = folder.path().join("storage");
    fs::create_dir(&served).unwrap();
    let registry = Registry::serve(folder.path(), &served);
    // Registry 2.8 takes the platforms of an index for untagged images, and deletes them.
    for (options, has_index, expected) in [
        (&[][..], true, Pull::All),
        (&["--delete-untagged"], false, Pull::All),
        (&["--delete-untagged"], true, Pull::Nothing),
    ] {
        let mut storage = healthy();
        let untagged = storage.image("team/app", "untagged");
        storage.tag("team/app", "moved", &untagged);
        let single = storage.image("team/app", "single");
        storage.tag("team/app", "moved", &single);
        if !has_index {
            for repository in ["team/many", "team/nested", "team/artifact"] {
                storage.remove(&path_in(repository, "_manifests").replace("/_manifests", ""));
            }
            (0..5).for_each(|tag| storage.tag("team/app", &format!("more-{tag}"), &single));
        }
        storage.write(&served);
        let config = folder.path().join("config.yml");
        let collect = tool("docker-registry").arg("garbage-collect").args(options).arg(config).output().unwrap();
        assert!(collect.status.success(), "{collect:?}");
        let results = compare(&format!("{options:?}, {has_index}"), &Storage::read(&served), &registry);
        assert_eq!(results.first(), Some(&expected), "{options:?}");
    }
}
