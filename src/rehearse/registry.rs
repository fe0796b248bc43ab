//! Rehearses the restore of a container registry.
//!
//! A read-only registry serves the extracted storage, and every tag is pulled for all platforms. Each manifest and
//! layer is hashed and compared with its digest.
//!
//! A tag names a *manifest*, which lists the *blobs* of an image: its layers and its configuration. For an image with
//! several platforms, the tag names an *index* instead, which lists one manifest for each platform.

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsString;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use rayon::prelude::*;
use serde_json::Value;
use veritar_core::known::rule_set;
use veritar_core::{code, escaped_short, hex};
use veritar_history::document::Restored;
use veritar_io::Sha256;
use walkdir::WalkDir;

use super::sandbox::{Sandbox, find_program, missing_for_sandbox};
use super::unix_http::Server;
use super::work_dir::WorkDir;
use super::{Failure, Rehearsal, RehearsalContext, VerifiedArchive, dtr, input_output, not_possible};

/// The name for tags in [`Restored::what`].
pub(super) const TAG: &str = "tag";
/// The directory in which every registry keeps its images.
const STORAGE: &str = "docker/registry/v2/";
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The registry accepts no larger manifest.
const MAX_MANIFEST_BYTES: u64 = 4 << 20;
/// The maximum nesting of manifests. An index refers to manifests or to further indexes.
const MAX_DEPTH: u32 = 4;
const BUFFER_BYTES: usize = 256 << 10;
/// The number of parallel requests.
const REQUESTS: usize = 16;
/// The maximum number of failed tags that a message lists.
const MAX_NAMES: usize = 5;

const ACCEPT: &[u8] = b"application/vnd.oci.image.index.v1+json, application/vnd.oci.image.manifest.v1+json, \
    application/vnd.docker.distribution.manifest.list.v2+json, application/vnd.docker.distribution.manifest.v2+json, \
    application/vnd.docker.distribution.manifest.v1+prettyjws, */*";

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    metadata: Option<VerifiedArchive<'_>>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    // Docker Trusted Registry (DTR) can store blobs under IDs. Only its metadata says which digest each ID has.
    if metadata.is_none() && archive.outcome.rules.iter().any(|set| set.id == rule_set::DTR_IMAGES_ID) {
        let message = "the blobs in this archive are stored by ID; also give the backup of the DTR metadata";
        return Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()));
    }

    let program = find_registry()?;
    let options = context.options;
    let work = options.work_dir()?;
    let mut root = None;
    rehearsal.step("extract", || context.extract(archive, &work, "storage", |path: &[u8]| select(path, &mut root)))?;
    let storage = work.path().join("storage").join(STORAGE);
    if let Some(metadata) = metadata {
        rehearsal.step("join with the metadata", || {
            context.extract(metadata, &work, "metadata", |path: &[u8]| Ok(dtr::select(path)))?;
            dtr::join(&storage, &work.path().join("metadata")).map_err(input_output)
        })?;
    }

    let repositories = storage.join("repositories");
    let mut tags = Vec::new();
    if repositories.exists() {
        find_tags(&repositories, &mut tags).map_err(input_output)?;
    }
    tags.sort();

    let (sandbox, server) = rehearsal.step("start the registry", || start(&work, &program, &options.stop))?;
    rehearsal.engine = Some("docker-registry".to_owned());
    let client = Client { server, stop: &options.stop };
    let pulled = rehearsal.rehearsal_only_step("pull every tag", || client.pull_all(&tags));
    let pulled = pulled.map_err(Failure::InputOutput)?;
    drop(sandbox);

    report_pulled(&tags, pulled, rehearsal);
    Ok(())
}

/// Returns the path of the registry program. Fails if this machine cannot run it in a sandbox.
fn find_registry() -> Result<PathBuf, Failure> {
    let program = find_program("docker-registry").or_else(|| find_program("registry"));
    let mut missing = missing_for_sandbox(&[]);
    if program.is_none() {
        missing.push("docker-registry is not installed (package docker-registry)".to_owned());
    }
    match program {
        Some(program) if missing.is_empty() => Ok(program),
        _ => Err(not_possible(missing.join("; "))),
    }
}

/// Adds the numbers of pulled tags and blobs to `rehearsal`, and a finding if any tags failed.
fn report_pulled(tags: &[Tag], pulled: Pulled, rehearsal: &mut Rehearsal) {
    let Pulled { failed, blobs } = pulled;
    let expected = tags.len() as u64;
    if !failed.is_empty() {
        let more = failed.len().saturating_sub(MAX_NAMES);
        let more = if more > 0 { format!(", and {more} more") } else { String::new() };
        let names = failed.get(..MAX_NAMES).unwrap_or(&failed).join(", ");
        let message = format!("{} of {expected} tags cannot be pulled: {names}{more}", failed.len());
        rehearsal.add(&code::REHEARSE_MISSING, message);
    }
    rehearsal.restored.push(Restored { what: TAG.into(), expected, restored: expected - failed.len() as u64 });
    // Only intact blobs are counted, because a damaged one is already reported through the tags that need it.
    rehearsal.restored.push(Restored { what: "blob".into(), expected: blobs, restored: blobs });
}

/// Selects everything below `docker/registry/v2`, except unfinished uploads. `root` remembers the path before that
/// directory, to detect a second registry.
fn select(path: &[u8], root: &mut Option<Vec<u8>>) -> Result<Option<Vec<u8>>, String> {
    let Some(start) = memchr::memmem::find(path, STORAGE.as_bytes()) else { return Ok(None) };
    let (before, rest) = path.split_at_checked(start).unwrap_or_default();
    if is_upload(rest) {
        return Ok(None);
    }
    if root.get_or_insert_with(|| before.to_vec()) != before {
        return Err("the archive contains the storage of several registries".to_owned());
    }
    Ok(Some(rest.to_vec()))
}

/// Returns whether `path` is in the directory `_uploads` of a repository.
///
/// A tag can have that name as well, as in `web/_manifests/tags/_uploads`. No part of a repository's name begins with
/// an underscore, so only the first component that does is compared.
fn is_upload(path: &[u8]) -> bool {
    let internal_directory = path.split(|byte| *byte == b'/').find(|component| component.starts_with(b"_"));
    internal_directory == Some(b"_uploads")
}

#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Tag {
    repository: String,
    name: String,
    /// The digest of the manifest that the tag names, which the registry stores in the file `current/link`.
    digest: String,
}

/// Adds the tags below `root`. Repositories are named by their path relative to it.
fn find_tags(root: &Path, tags: &mut Vec<Tag>) -> io::Result<()> {
    let text = |path: &Path| path.to_string_lossy().into_owned();
    let mut walk = WalkDir::new(root).min_depth(1).into_iter().filter_entry(|entry| entry.file_type().is_dir());
    while let Some(entry) = walk.next().transpose()? {
        // Names with an underscore, such as `_layers`, are internal directories and not repositories.
        if entry.file_name().as_encoded_bytes().starts_with(b"_") {
            walk.skip_current_dir();
        }
        let Some(repository) = entry.path().parent().filter(|_| entry.file_name() == "_manifests") else { continue };
        for name in std::fs::read_dir(entry.path().join("tags")).into_iter().flatten() {
            let name = name?;
            let digest = std::fs::read_to_string(name.path().join("current/link")).unwrap_or_default();
            tags.push(Tag {
                repository: text(repository.strip_prefix(root).unwrap_or(repository)),
                name: text(Path::new(&name.file_name())),
                digest: digest.trim().to_owned(),
            });
        }
    }
    Ok(())
}

/// Starts a read-only registry in a sandbox, and waits until it answers.
fn start<'a>(work: &'a WorkDir, program: &Path, stop: &AtomicBool) -> Result<(Sandbox<'a>, Server), Failure> {
    let (socket, config) = (work.path().join("registry.sock"), work.path().join("config.yml"));
    // The registry expects YAML, of which JSON is a subset.
    let settings = serde_json::json!({
        "version": "0.1",
        "log": { "level": "error" },
        "storage": {
            "filesystem": { "rootdirectory": work.path().join("storage") },
            "maintenance": { "readonly": { "enabled": true } },
        },
        "http": { "net": "unix", "addr": socket },
    });
    std::fs::write(&config, settings.to_string()).map_err(input_output)?;

    let arguments: [OsString; 2] = ["serve".into(), config.into()];
    let sandbox = Sandbox::start(work, program, &arguments, &[]).map_err(not_possible)?;
    let server = Server(socket);
    let started = sandbox.wait(START_TIMEOUT, stop, || server.get("/v2/").ok().map(drop));
    started.map_err(|reason| not_possible(format!("docker-registry does not start: {reason}")))?;
    Ok((sandbox, server))
}

/// Pulls images like a container engine, but discards their content.
struct Client<'a> {
    server: Server,
    stop: &'a AtomicBool,
}

struct Pulled {
    /// The tags that cannot be pulled, each with the reason.
    failed: Vec<String>,
    /// The number of intact blobs, not counting manifests.
    blobs: u64,
}

/// The result of pulling one blob from all repositories that need it.
struct PulledBlob<'a> {
    /// Whether a repository has served the blob, and its content matches the digest.
    is_intact: bool,
    /// The repositories that do not serve the intact blob, each with the reason.
    failures: BTreeMap<&'a str, String>,
}

/// The digests of the layers and configurations that a tag needs, or the reason why its manifests cannot be pulled.
type Needed = Result<BTreeSet<String>, String>;

impl Client<'_> {
    /// Pulls all manifests, then each blob once. Several requests run at the same time, because each waits for the
    /// registry.
    fn pull_all(&self, tags: &[Tag]) -> Result<Pulled, String> {
        let threads =
            rayon::ThreadPoolBuilder::new().num_threads(REQUESTS).build().map_err(|error| error.to_string())?;
        let needed: Vec<Needed> = threads.install(|| tags.par_iter().map(|tag| self.pull_tag(tag)).collect());

        let mut repositories_by_digest: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
        for (tag, blobs) in tags.iter().zip(&needed) {
            for digest in blobs.iter().flatten() {
                repositories_by_digest.entry(digest).or_default().insert(&tag.repository);
            }
        }
        let pulled_blobs: BTreeMap<&str, PulledBlob<'_>> = threads.install(|| {
            let blobs = repositories_by_digest.par_iter();
            blobs.map(|(digest, repositories)| (*digest, self.pull_blob(digest, repositories))).collect()
        });

        let mut failed = Vec::new();
        for (tag, blobs) in tags.iter().zip(&needed) {
            let failure_of = |digest: &String| pulled_blobs.get(digest.as_str())?.failures.get(tag.repository.as_str());
            let reason = match blobs {
                Ok(blobs) => blobs.iter().find_map(failure_of),
                Err(reason) => Some(reason),
            };
            if let Some(reason) = reason {
                let name = format!("{}:{}", tag.repository, tag.name);
                failed.push(format!("{} ({reason})", escaped_short(name.as_bytes())));
            }
        }
        let intact_blobs = pulled_blobs.values().filter(|blob| blob.is_intact).count();
        Ok(Pulled { failed, blobs: intact_blobs as u64 })
    }

    /// Pulls the manifests of a tag, for all platforms.
    fn pull_tag(&self, tag: &Tag) -> Needed {
        let manifest = self.fetch_manifest(&format!("/v2/{}/manifests/{}", tag.repository, tag.name))?;
        if digest_of(&manifest) != tag.digest {
            let expected = escaped_short(tag.digest.as_bytes());
            return Err(format!("the registry has {} instead of {expected}", digest_of(&manifest)));
        }
        let mut blobs = BTreeSet::new();
        self.pull_manifest(&tag.repository, &tag.digest, MAX_DEPTH, &mut blobs)?;
        Ok(blobs)
    }

    /// Pulls a manifest and those it refers to, and adds their blobs to `blobs`. `depth` is the remaining nesting
    /// limit.
    fn pull_manifest(
        &self,
        repository: &str,
        digest: &str,
        depth: u32,
        blobs: &mut BTreeSet<String>,
    ) -> Result<(), String> {
        let depth = depth.checked_sub(1).ok_or("the image indexes are nested too deeply")?;
        let shown = escaped_short(digest.as_bytes());
        let manifest = self.fetch_manifest(&format!("/v2/{repository}/manifests/{digest}"))?;
        if digest_of(&manifest) != digest {
            return Err(format!("manifest {shown} does not match its digest"));
        }

        let manifest: Value =
            serde_json::from_slice(&manifest).map_err(|_| format!("manifest {shown} is not valid JSON"))?;
        let list = |name: &str| manifest.get(name).and_then(Value::as_array).into_iter().flatten();
        let digest_in = |object: &Value, name: &str| object.get(name).and_then(Value::as_str).map(str::to_owned);
        for platform in list("manifests").filter_map(|platform| digest_in(platform, "digest")) {
            self.pull_manifest(repository, &platform, depth, blobs)?;
        }
        // Layers with URLs are downloaded from those URLs, so the registry need not have them.
        let layers = list("layers").filter(|layer| layer.get("urls").is_none());
        blobs.extend(manifest.get("config").into_iter().chain(layers).filter_map(|blob| digest_in(blob, "digest")));
        // The old manifest format, schema 1, lists its layers under other names.
        blobs.extend(list("fsLayers").filter_map(|layer| digest_in(layer, "blobSum")));
        Ok(())
    }

    /// Pulls a blob from each of `repositories`.
    ///
    /// The repositories share one copy of the content, so it is downloaded and hashed only once. But a repository
    /// serves the blob only if it has its own link to it, so the others are still asked with `HEAD`.
    fn pull_blob<'r>(&self, digest: &str, repositories: &BTreeSet<&'r str>) -> PulledBlob<'r> {
        // The result of comparing the content with the digest, once a repository has served the blob.
        let mut content_check: Option<Result<(), String>> = None;
        let mut failures = BTreeMap::new();
        for repository in repositories {
            let result = match &content_check {
                Some(check) => self.request_blob("HEAD", repository, digest).and_then(|_| check.clone()),
                None => self.request_blob("GET", repository, digest).and_then(|body| {
                    let check = self.check_content(body, digest);
                    content_check = Some(check.clone());
                    check
                }),
            };
            if let Err(reason) = result {
                failures.insert(*repository, reason);
            }
        }
        PulledBlob { is_intact: content_check == Some(Ok(())), failures }
    }

    /// Requests a blob, and returns the body of the response. Fails if the repository does not offer the blob.
    fn request_blob(&self, method: &str, repository: &str, digest: &str) -> Result<impl Read + use<>, String> {
        let shown = escaped_short(digest.as_bytes());
        match self.server.send(&format!("{method} /v2/{repository}/blobs/{digest}"), &[], "") {
            Ok((200, body)) => Ok(body),
            Ok((status, _)) => Err(format!("layer {shown}: status {status}")),
            Err(error) => Err(format!("layer {shown}: {error}")),
        }
    }

    /// Hashes the content of a blob, and fails unless it matches `digest`.
    fn check_content(&self, mut content: impl Read, digest: &str) -> Result<(), String> {
        let shown = escaped_short(digest.as_bytes());
        let mut hasher = Sha256::new();
        let mut buffer = vec![0; BUFFER_BYTES];
        loop {
            if self.stop.load(Ordering::Relaxed) {
                return Err("cancelled".to_owned());
            }
            match content.read(&mut buffer).map_err(|error| format!("layer {shown}: {error}"))? {
                0 => break,
                read => hasher.update(buffer.get(..read).unwrap_or_default()),
            }
        }
        if format!("sha256:{}", hex(&hasher.finish())) != digest {
            return Err(format!("layer {shown} does not match its digest"));
        }
        Ok(())
    }

    /// Downloads a manifest, and returns the bytes that its digest covers.
    fn fetch_manifest(&self, path: &str) -> Result<Vec<u8>, String> {
        if self.stop.load(Ordering::Relaxed) {
            return Err("cancelled".to_owned());
        }
        let (status, body) =
            self.server.send(&format!("GET {path}"), &[("accept", ACCEPT)], "").map_err(|error| error.to_string())?;
        let mut content = Vec::new();
        body.take(MAX_MANIFEST_BYTES).read_to_end(&mut content).map_err(|error| error.to_string())?;
        if status != 200 {
            return Err(format!("manifest: status {status}"));
        }
        Ok(without_signatures(&content).unwrap_or(content))
    }
}

/// Returns a manifest in the old format, schema 1, as it was before it was signed. Returns `None` for other manifests.
///
/// The registry adds a new signature whenever it serves such a manifest, so the digest covers only the unsigned form.
/// Signing replaces the end of the JSON with the field `signatures`. Each signature says how to undo that: keep the
/// first `formatLength` bytes, and append `formatTail`.
fn without_signatures(signed: &[u8]) -> Option<Vec<u8>> {
    let manifest: Value = serde_json::from_slice(signed).ok()?;
    if manifest.get("schemaVersion")? != 1 {
        return None;
    }
    let decode = |text: &Value| BASE64_URL_SAFE_NO_PAD.decode(text.as_str()?).ok();
    let header: Value = serde_json::from_slice(&decode(manifest.pointer("/signatures/0/protected")?)?).ok()?;
    let length = usize::try_from(header.get("formatLength")?.as_u64()?).ok()?;
    let tail = decode(header.get("formatTail")?)?;
    Some([signed.get(..length)?, &tail].concat())
}

fn digest_of(bytes: &[u8]) -> String {
    format!("sha256:{}", hex(&Sha256::of(bytes)))
}

#[cfg(test)]
mod tests {
    use std::io::{BufRead as _, BufReader, Write as _};
    use std::os::unix::net::UnixListener;

    use super::*;

    #[test]
    fn the_digest_of_a_signed_manifest_excludes_its_signatures() {
        // docker-registry 2.8.2 served this manifest and stated its digest. The key and signature value are left out.
        let signed = concat!(
            r#"{"name":"old","tag":"1","architecture":"amd64","fsLayers":[{"blobSum":"sha256:d4b367a5d3f9480be86f36"#,
            r#"6fe1a3830de0d21476af580977e3f6dfd26b5aa2cf"}],"history":[{"v1Compatibility":"{\"architecture\":\"amd"#,
            r#"64\",\"config\":{},\"id\":\"00e389f36b14d156b5123c87f5591eab07b061cf542bd0d1905a27a68e487d78\",\"os\"#,
            r#"":\"linux\"}"}],"schemaVersion":1"#,
            r#","signatures":[{"protected":"#,
            r#""eyJmb3JtYXRMZW5ndGgiOjMzMywiZm9ybWF0VGFpbCI6ImZRIiwidGltZSI6IjIwMjYtMTItMjZUMTI6MzI6MDJaIn0"}]}"#,
        );
        let unsigned = without_signatures(signed.as_bytes()).unwrap();
        assert_eq!(digest_of(&unsigned), "sha256:c82588613eee3bcf15ca3811cea055f607398b461da6efa9022f3a3ed6ea7926");

        let schema_2 = signed.replace(r#""schemaVersion":1"#, r#""schemaVersion":2"#);
        assert_eq!(without_signatures(schema_2.as_bytes()), None);
    }

    #[test]
    fn tags_are_not_mistaken_for_uploads() {
        for (path, is_selected) in [
            ("_uploads/1/data", false),
            ("_manifests/tags/_uploads/current/link", true),
            ("_manifests/tags/_uploads1/current/link", true),
        ] {
            let path = format!("{STORAGE}repositories/team/web/{path}");
            assert_eq!(select(path.as_bytes(), &mut None).unwrap().is_some(), is_selected, "{path}");
        }
    }

    /// Pulls the same image from the repositories `a`, `b` and `c`. Its only layer should contain `intact`. The
    /// registry serves `layer` for it, except in the repository `a`, which has no link to the layer.
    fn pull_without_first_link(layer: &'static str) -> Pulled {
        let manifest = serde_json::json!({ "layers": [{ "digest": digest_of(b"intact") }] }).to_string();
        let digest = digest_of(manifest.as_bytes());
        let tags =
            ["a", "b", "c"].map(|name| Tag { repository: name.into(), name: "1".into(), digest: digest.clone() });

        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        std::thread::spawn(move || {
            for mut stream in listener.incoming().map(Result::unwrap) {
                let lines = BufReader::new(&stream).lines().map(Result::unwrap);
                let request: String = lines.take_while(|line| !line.is_empty()).collect();
                let status = if request.contains("/a/blobs/") { 404 } else { 200 };
                let body = if request.contains("/manifests/") { &manifest } else { layer };
                stream.write_all(format!("HTTP/1.0 {status} -\r\n\r\n{body}").as_bytes()).unwrap();
            }
        });
        Client { server: Server(socket), stop: &AtomicBool::new(false) }.pull_all(&tags).unwrap()
    }

    #[test]
    fn a_missing_link_fails_only_its_own_repository() {
        let Pulled { failed, blobs } = pull_without_first_link("intact");
        assert!(matches!(&failed[..], [tag] if tag.starts_with("a:1 ")), "{failed:?}");
        assert_eq!(blobs, 1);
    }

    #[test]
    fn a_changed_blob_fails_every_repository() {
        let Pulled { failed, blobs } = pull_without_first_link("changed");
        assert_eq!((failed.len(), blobs), (3, 0), "{failed:?}");
    }
}
