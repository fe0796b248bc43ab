//! Restores the directory of a Swarm manager into an engine that can start no container.
//!
//! The *engine* is a `dockerd` in a sandbox. The Swarm keeps its *objects*, such as services and secrets, in a database
//! called the *Raft log*. The rehearsal compares the objects in that log with those that the restored engine lists.
//!
//! The restored services must not run. Before the restore, three safeguards are therefore checked: the engine's only
//! container runtime is `/bin/false`, it has no images, and it has no network.

use std::collections::{BTreeMap, HashSet};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use veritar_core::known::capture;
use veritar_core::{Limits, code, escaped_short};
use veritar_history::document::Restored;
use veritar_io::process::{Command, run_command};
use veritar_probe::{Certificate, SwarmObject, SwarmObjectKind, SwarmObjects, SwarmStore, UnlockKey, unlock_key_file};
use zeroize::Zeroizing;

use super::sandbox::{Sandbox, find_program, find_programs, missing_for_sandbox};
use super::unix_http::{EngineError, Server};
use super::work_dir::WorkDir;
use super::{Failure, Rehearsal, RehearsalContext, RehearsalOptions, VerifiedArchive, input_output, not_possible};

/// The name of the runtime that starts nothing.
const RUNTIME: &str = "veritar-none";
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// A restored manager answers only once it is the leader of the Swarm, which takes a while if the Raft log is long.
const RESTORE_TIMEOUT: Duration = Duration::from_secs(120);
/// The address of the restored manager. The usual port can be used, because the sandbox has a network of its own.
const ADDRESS: &str = "127.0.0.1:2377";
/// The file with the manager's private key and the key of its Raft log. If Docker's `autolock` option is on, the file
/// is encrypted with an *unlock key* that the user has to supply.
const KEY_FILE: &str = "certificates/swarm-node.key";
/// The maximum number of objects that a message names.
const MAX_NAMES: usize = 5;

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let options = context.options;
    let written_by = archive.outcome.captured(capture::ENGINE);
    let (dockerd, version) = find_engine(options, written_by)?;
    rehearsal.engine = Some(format!("dockerd {version}"));
    if let Some(backup) = written_by.filter(|backup| release(backup) != release(&version)) {
        let message = format!("the backup was written by engine {backup}, but restored with {version}");
        rehearsal.add(&code::REHEARSE_OTHER_VERSION, message);
    }
    let unlock_keys = context.secrets.unlock_keys();
    let unlock_keys = unlock_keys.map_err(|error| Failure::InputOutput(error.to_string()))?;
    let unlock_keys: Vec<UnlockKey> = unlock_keys.iter().filter_map(UnlockKey::parse).collect();

    let work = options.work_dir()?;
    let directory = work.path().join("data/swarm");
    rehearsal.step("extract", || {
        std::fs::create_dir(work.path().join("data")).map_err(input_output)?;
        let mut root = None;
        let extracted = context.extract(archive, &work, "data/swarm", |path: &[u8]| select(path, &mut root))?;
        if extracted.files == 0 {
            let message = "the archive does not contain the directory of a Swarm manager";
            return Err(Failure::Finding(&code::REHEARSE_NOT_RESTORED, message.to_owned()));
        }
        unlock(&directory, &unlock_keys)
    })?;
    let expected = read_objects(&directory, &options.read.limits)?;
    let node = node_id(&directory)?;

    let engine = rehearsal.step("start the engine", || Engine::start(&work, &dockerd, &version, options))?;
    let restored_node = rehearsal.step("restore the cluster", || engine.restore(options))?;
    if restored_node != node {
        let message = format!(
            "the restored engine has the node ID {}, but the backup has {node}",
            escaped_short(restored_node.as_bytes())
        );
        return Err(Failure::Finding(&code::REHEARSE_NEW_CLUSTER, message));
    }
    let objects = rehearsal.rehearsal_only_step("list everything", || engine.objects(options))?;
    compare_swarm(&expected, &objects, rehearsal);
    engine.check_nothing_ran()
}

/// Returns the path and version of the engine that best fits the backup. It prefers the version that wrote the backup,
/// then the same major and minor version, and then the first engine found.
fn find_engine(options: &RehearsalOptions, written_by: Option<&str>) -> Result<(PathBuf, String), Failure> {
    let package = "package docker.io, docker-ce or moby-engine";
    let mut needed = vec![("containerd", "package containerd or containerd.io")];
    if options.dockerd.is_empty() {
        needed.push(("dockerd", package));
    }
    let missing = missing_for_sandbox(&needed);
    if !missing.is_empty() {
        return Err(not_possible(missing.join("; ")));
    }

    let mut programs = options.dockerd.clone();
    if programs.is_empty() {
        programs.extend(find_programs("dockerd").filter_map(|path| path.canonicalize().ok()));
        // Several directories can lead to the same program.
        let mut seen = HashSet::new();
        programs.retain(|path| seen.insert(path.clone()));
    }

    let mut best: Option<(PathBuf, String)> = None;
    let mut last_failure = None;
    for program in programs {
        match engine_version(&program, options) {
            Ok(version) => {
                let fit = version_fit(&version, written_by);
                if best.as_ref().is_none_or(|(_, best_version)| fit > version_fit(best_version, written_by)) {
                    best = Some((program, version));
                }
            }
            Err(failure) => last_failure = Some(failure),
        }
    }
    // An engine that fails to run matters only if no other engine runs.
    best.ok_or_else(|| last_failure.unwrap_or_else(|| not_possible("dockerd cannot be read")))
}

/// How well the version of an engine fits a backup, from worst to best.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum VersionFit {
    Different,
    SameMinor,
    SameRelease,
}

fn version_fit(version: &str, written_by: Option<&str>) -> VersionFit {
    let Some(backup) = written_by else { return VersionFit::Different };
    let (version, backup) = (release(version), release(backup));
    if version == backup {
        VersionFit::SameRelease
    } else if version.split('.').take(2).eq(backup.split('.').take(2)) {
        VersionFit::SameMinor
    } else {
        VersionFit::Different
    }
}

/// Returns the version that `dockerd --version` prints.
fn engine_version(dockerd: &Path, options: &RehearsalOptions) -> Result<String, Failure> {
    let command = Command::new(dockerd).arg("--version").stall_timeout(START_TIMEOUT);
    let mut output = Vec::new();
    run_command(&command, &mut output, &options.stop, &mut |_| ()).map_err(|error| not_possible(error.to_string()))?;
    let output = String::from_utf8_lossy(&output);
    let version = output.split_whitespace().skip_while(|word| *word != "version").nth(1);
    let version = version.map(|version| version.trim_end_matches(',').to_owned());
    version.ok_or_else(|| not_possible(format!("`{}` did not print a version", command.describe())))
}

/// Strips the suffix that distributions append to a version: `20.10.24+dfsg1` becomes `20.10.24`.
fn release(version: &str) -> &str {
    version.split(['+', '~', '-']).next().unwrap_or_default()
}

/// Selects the certificates and the Raft log of a manager, wherever its directory is in the archive. The other files
/// are skipped, because they would make the engine look for its old cluster. `root` remembers the manager's directory,
/// to detect a second one.
fn select(path: &[u8], root: &mut Option<Vec<u8>>) -> Result<Option<Vec<u8>>, String> {
    // Try every way to split the path at a slash. For `backup/swarm/raft/wal/0.wal`, the match has `before` equal to
    // `backup/swarm/` and `rest` equal to `raft/wal/0.wal`.
    let after_slashes = memchr::memchr_iter(b'/', path).map(|slash| slash + 1);
    for start in std::iter::once(0).chain(after_slashes) {
        let (before, rest) = path.split_at_checked(start).unwrap_or_default();
        let parts: Vec<&[u8]> = rest.split(|byte| *byte == b'/').collect();
        let is_needed = match parts[..] {
            [b"certificates", name] => name.starts_with(b"swarm-"),
            [b"raft", subdirectory, name] => {
                (subdirectory.starts_with(b"wal") && name.ends_with(b".wal"))
                    || (subdirectory.starts_with(b"snap") && name.ends_with(b".snap"))
            }
            _ => false,
        };
        if is_needed {
            return match root {
                Some(root) if root.as_slice() != before => {
                    Err("the archive has the directories of several Swarm nodes".to_owned())
                }
                _ => {
                    *root = Some(before.to_vec());
                    Ok(Some(rest.to_vec()))
                }
            };
        }
    }
    Ok(None)
}

/// Decrypts the manager's [`KEY_FILE`] in place if the Swarm is autolocked. This cannot be left to Docker, whose own
/// commands cannot restore a locked manager from a cluster with several managers.
fn unlock(directory: &Path, keys: &[UnlockKey]) -> Result<(), Failure> {
    let content = read(directory, KEY_FILE)?;
    match unlock_key_file(&content, keys) {
        Ok(None) => Ok(()),
        // Overwriting the existing file keeps its mode, so only the owner can read the key.
        Ok(Some(unlocked)) => std::fs::write(directory.join(KEY_FILE), unlocked.reveal()).map_err(input_output),
        Err(_) => {
            let message = "the Swarm is autolocked, and none of the given unlock keys opens it; set --unlock-key-file";
            Err(Failure::Finding(&code::SWARM_UNLOCK_KEY_NEEDED, message.to_owned()))
        }
    }
}

fn read(directory: &Path, name: &str) -> Result<Zeroizing<Vec<u8>>, Failure> {
    match std::fs::read(directory.join(name)) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            Err(not_restored(format!("the archive has no {name}")))
        }
        content => content.map(Zeroizing::new).map_err(input_output),
    }
}

fn node_id(directory: &Path) -> Result<String, Failure> {
    let certificate = read(directory, "certificates/swarm-node.crt")?;
    let name = Certificate::from_pem(&certificate).and_then(|certificate| certificate.subject_attribute("CN"));
    name.ok_or_else(|| not_restored("the certificate of the node has no name"))
}

fn not_restored(message: impl Into<String>) -> Failure {
    Failure::Finding(&code::REHEARSE_NOT_RESTORED, message.into())
}

/// Reads the objects, such as services and secrets, from the Raft log of an extracted manager.
fn read_objects(directory: &Path, limits: &Limits) -> Result<SwarmObjects, Failure> {
    let mut store = SwarmStore::new(&read(directory, KEY_FILE)?)
        .ok_or_else(|| not_restored("the key file does not contain the key for the Raft log"))?;
    let in_log = |reason: String| not_restored(format!("the Raft log cannot be read: {reason}"));
    if let Some(newest) = raft_files(directory, "snap")?.last() {
        store.add_snapshot(std::fs::read(newest).map_err(input_output)?).map_err(in_log)?;
    }
    for log in raft_files(directory, "wal")? {
        let content = std::fs::read(log).map_err(input_output)?;
        store.add_log(veritar_core::to_u64(content.len()), [content], limits).map_err(in_log)?;
    }
    store.finish().map_err(in_log)
}

/// Returns the sorted Raft files of one `kind`: `snap` for snapshots, or `wal` for the log of changes.
///
/// `raft` can have a subdirectory for each format version, such as `wal` and `wal-v3-encrypted`. Only the newest one is
/// used, and its name sorts last.
fn raft_files(directory: &Path, kind: &str) -> Result<Vec<PathBuf>, Failure> {
    let list = |directory: &Path| -> std::io::Result<Vec<PathBuf>> {
        let entries = std::fs::read_dir(directory)?.map(|entry| Ok(entry?.path()));
        let mut paths = entries.collect::<std::io::Result<Vec<_>>>()?;
        paths.sort();
        Ok(paths)
    };
    let subdirectories = list(&directory.join("raft")).map_err(|_| not_restored("the archive has no Raft log"))?;
    let is_kind = |subdirectory: &&PathBuf| {
        subdirectory.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(kind.as_bytes()))
    };
    match subdirectories.iter().rfind(is_kind) {
        Some(subdirectory) => list(subdirectory).map_err(input_output),
        None => Ok(Vec::new()),
    }
}

/// A Docker engine that runs in a sandbox.
struct Engine<'a> {
    sandbox: Sandbox<'a>,
    api: Server,
}

impl<'a> Engine<'a> {
    /// Starts the engine, and checks that it cannot run containers.
    fn start(work: &'a WorkDir, dockerd: &Path, version: &str, options: &RehearsalOptions) -> Result<Self, Failure> {
        let path = |name: &str| work.path().join(name).into_os_string();
        std::fs::write(path("daemon.json"), "{}").map_err(input_output)?;
        let socket = path("docker.sock");

        let mut host = OsString::from("unix://");
        host.push(&socket);
        let mut arguments: Vec<OsString> = vec!["--config-file".into(), path("daemon.json")];
        arguments.extend(["--data-root".into(), path("data"), "--host".into(), host]);
        arguments.extend(["--exec-root", "/run/docker", "--pidfile", "/run/docker.pid"].map(OsString::from));
        arguments.extend(["--bridge=none", "--iptables=false", "--storage-driver=vfs"].map(OsString::from));
        // Since version 25, the engine otherwise refuses to start without `docker-proxy`.
        arguments.push("--userland-proxy=false".into());
        let runtime = format!("{RUNTIME}=/bin/false");
        arguments.extend(["--add-runtime", &runtime, "--default-runtime", RUNTIME].map(OsString::from));
        // Engines before version 20 do not know `--ip6tables`.
        let major = version.split('.').next().and_then(|major| major.parse::<u32>().ok());
        if major.is_some_and(|major| major >= 20) {
            arguments.push("--ip6tables=false".into());
        }

        // Docker's binary releases ship a matching `containerd` next to `dockerd`.
        let bundled = dockerd.with_file_name("containerd");
        let containerd = if bundled.is_file() { Some(bundled) } else { find_program("containerd") };
        // The engine does not start without a program named `runc`, but never runs it.
        let tools = [("containerd", containerd), ("runc", find_program("false"))];
        let tools: Vec<_> = tools.into_iter().filter_map(|(name, tool)| Some((name, tool?))).collect();

        let sandbox = Sandbox::start(work, dockerd, &arguments, &tools).map_err(not_possible)?;
        let api = Server(socket.into());
        let started = sandbox.wait(START_TIMEOUT, &options.stop, || api.get("/info").ok());
        let info =
            started.map_err(|reason| not_possible(format!("dockerd does not start in the sandbox: {reason}")))?;

        let engine = Self { sandbox, api };
        if info.get("DefaultRuntime").and_then(Value::as_str) != Some(RUNTIME) {
            return Err(not_possible(
                "the engine did not accept the runtime that prevents containers from starting".to_owned(),
            ));
        }
        if engine.api.get("/images/json?all=1").ok() != Some(Value::Array(Vec::new())) {
            return Err(not_possible("the engine has images, although its directory is new".to_owned()));
        }
        Ok(engine)
    }

    /// Makes a new cluster from the restored directory, and returns the ID of its node.
    fn restore(&self, options: &RehearsalOptions) -> Result<String, Failure> {
        let request = serde_json::json!({
            "ListenAddr": ADDRESS, "AdvertiseAddr": ADDRESS, "ForceNewCluster": true,
        });
        if let Err(reason) = self.api.request("POST /swarm/init", &request.to_string()) {
            let message = match reason {
                EngineError::Rejected { .. } => reason.to_string(),
                // The engine has crashed, and only its log says why.
                EngineError::NoAnswer(_) => format!("{reason}; its log ends with {}", self.sandbox.errors()),
            };
            return Err(not_restored(message));
        }

        let node = self.sandbox.wait(RESTORE_TIMEOUT, &options.stop, || {
            self.api.get("/nodes").ok()?;
            let info = self.api.get("/info").ok()?;
            info.pointer("/Swarm/NodeID").and_then(Value::as_str).filter(|id| !id.is_empty()).map(str::to_owned)
        });
        node.map_err(|reason| not_restored(format!("the engine has no cluster: {reason}")))
    }

    fn objects(&self, options: &RehearsalOptions) -> Result<SwarmObjects, Failure> {
        let mut objects = BTreeMap::new();
        for kind in SwarmObjectKind::ALL {
            let path = format!("/{}s", kind.as_str());
            let listed = self.sandbox.wait(START_TIMEOUT, &options.stop, || self.api.get(&path).ok());
            let listed = listed
                .map_err(|reason| not_restored(format!("the engine does not list its {}s: {reason}", kind.as_str())))?;
            let listed = listed.as_array().map(Vec::as_slice).unwrap_or_default();
            objects.extend(listed.iter().filter_map(|object| listed_object(kind, object)));
        }
        Ok(objects)
    }

    fn check_nothing_ran(&self) -> Result<(), Failure> {
        match self.api.get("/containers/json?all=1") {
            Ok(Value::Array(containers)) if containers.is_empty() => Ok(()),
            _ => {
                let message = "the engine created containers of the restored services; please report this";
                Err(not_possible(message))
            }
        }
    }
}

/// Converts an object from the engine's JSON. Returns `None` for node-local networks, which are not part of the Swarm.
fn listed_object(kind: SwarmObjectKind, object: &Value) -> Option<((SwarmObjectKind, String), SwarmObject)> {
    let text = |path: &str| object.pointer(path).and_then(Value::as_str);
    if kind == SwarmObjectKind::Network && text("/Scope") != Some("swarm") {
        return None;
    }
    let id = text("/ID").or_else(|| text("/Id"))?;
    // Only configs are compared by content, because the engine does not reveal the content of secrets.
    let data = if kind == SwarmObjectKind::Config {
        let content = STANDARD.decode(text("/Spec/Data").unwrap_or_default()).unwrap_or_default();
        Some(Sha256::digest(content).into())
    } else {
        None
    };
    let name = text("/Spec/Name").or_else(|| text("/Name")).unwrap_or_default().to_owned();
    let version = object.pointer("/Version/Index").and_then(Value::as_u64).unwrap_or_default();
    Some(((kind, id.to_owned()), SwarmObject { name, version, data }))
}

/// Compares the objects of the archive with those of the engine.
pub fn compare_swarm(expected: &SwarmObjects, listed: &SwarmObjects, rehearsal: &mut Rehearsal) {
    for kind in SwarmObjectKind::ALL {
        let mut missing = Vec::new();
        let mut different = Vec::new();
        let mut total = 0;
        for (key, object) in expected.iter().filter(|((object_kind, _), _)| *object_kind == kind) {
            let (_, id) = key;
            total += 1;
            match listed.get(key) {
                None => missing.push(describe(id, object)),
                Some(found) if !is_same(kind, object, found) => different.push(describe(id, object)),
                Some(_) => {}
            }
        }

        let mut added = Vec::new();
        for (key, object) in listed {
            let (object_kind, id) = key;
            if *object_kind == kind && !expected.contains_key(key) {
                added.push(describe(id, object));
            }
        }

        let what = kind.as_str();
        if !missing.is_empty() {
            let message = format!("{} of {total} {what}s are missing: {}", missing.len(), names(&missing));
            rehearsal.add(&code::REHEARSE_MISSING, message);
        }
        if !different.is_empty() {
            let message =
                format!("{} of {total} {what}s differ from the backup: {}", different.len(), names(&different));
            rehearsal.add(&code::REHEARSE_DIFFERENT, message);
        }
        if !added.is_empty() {
            let message = format!("{} {what}s are not in the backup: {}", added.len(), names(&added));
            rehearsal.add(&code::REHEARSE_DIFFERENT, message);
        }
        let restored = total - (missing.len() + different.len()) as u64;
        rehearsal.restored.push(Restored { what: what.into(), expected: total, restored });
    }
}

/// Returns whether a restored object equals the one in the backup. Services and nodes may have a higher version,
/// because the restored manager updates their state. The engine lists networks without a version.
fn is_same(kind: SwarmObjectKind, expected: &SwarmObject, found: &SwarmObject) -> bool {
    let has_expected_version = match kind {
        SwarmObjectKind::Secret | SwarmObjectKind::Config => found.version == expected.version,
        SwarmObjectKind::Service | SwarmObjectKind::Node => found.version >= expected.version,
        SwarmObjectKind::Network => true,
    };
    has_expected_version && found.name == expected.name && found.data == expected.data
}

fn describe(id: &str, object: &SwarmObject) -> String {
    let label = if object.name.is_empty() { id } else { &object.name };
    escaped_short(label.as_bytes())
}

fn names(names: &[String]) -> String {
    let listed = names.get(..MAX_NAMES).unwrap_or(names).join(", ");
    let more = names.len().saturating_sub(MAX_NAMES);
    if more > 0 { format!("{listed} and {more} more") } else { listed }
}
