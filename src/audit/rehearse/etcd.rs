//! Restores a snapshot of etcd, and compares its revision and its keys with those in the file.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde_json::Value;
use veritar_core::{Limits, code};
use veritar_probe::{ProbeInput, ProbeSettings, find_probe};
use veritar_verify::document::Restored;

use super::sandbox::{Sandbox, find_program, missing_for_sandbox};
use super::work_dir::WorkDir;
use super::{Context, Failure, Rehearsal, RehearsalOptions, VerifiedArchive, input_output, not_possible};

/// The extracted snapshot.
pub(super) const SNAPSHOT: &str = "snapshot.db";
/// A snapshot of 8 GiB is copied and read several times.
const TIMEOUT: Duration = Duration::from_mins(30);
const PIECE_BYTES: usize = 1 << 20;

/// Restores the snapshot with the program `$2`, serves it, and asks for its figures. Each file says that a step is done.
const SCRIPT: &str = r#"
set -eu
cd "$1"
export ETCDCTL_API=3
"$2" snapshot restore snapshot.db --data-dir etcd
: >restored
etcd --data-dir etcd &
until etcdctl endpoint status -w json >status; do
    kill -0 $!
    sleep 0.05
done
etcdctl get "" --from-key --keys-only --limit 1 -w json >keys || :
: >served
wait
"#;

/// Fails if this machine lacks a program.
pub(super) fn check_programs() -> Result<(), Failure> {
    let package = "package etcd-server or etcd";
    let missing = missing_for_sandbox(&[("etcd", package), ("etcdctl", "package etcd-client or etcd")]);
    if missing.is_empty() { Ok(()) } else { Err(not_possible(missing.join("; "))) }
}

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut Context<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    check_programs()?;
    let work = context.options.work_dir()?;
    // A bare snapshot is read like an archive with one member.
    let select = |path: &[u8]| Ok((!path.contains(&b'/')).then(|| SNAPSHOT.into()));
    rehearsal.step("extract", || context.extract(archive, &work, "data", select))?;
    restore(&work.path().join("data").join(SNAPSHOT), &work, context.options, rehearsal)
}

/// Restores and serves the extracted `snapshot`.
pub(super) fn restore(
    snapshot: &Path,
    work: &WorkDir,
    options: &RehearsalOptions,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    std::fs::rename(snapshot, work.path().join(SNAPSHOT)).map_err(input_output)?;
    let expected = read_figures(&work.path().join(SNAPSHOT), &options.read.limits)?;
    serve(work, &options.stop, &expected, rehearsal)
}

/// What a snapshot contains.
struct Figures {
    revision: Option<u64>,
    keys: Option<u64>,
}

/// Reads the figures with veritar's own reader of the database.
fn read_figures(path: &Path, limits: &Limits) -> Result<Figures, Failure> {
    let mut file = File::open(path).map_err(input_output)?;
    let size = file.metadata().map_err(input_output)?.len();
    // Keys are only counted if there must be some.
    let settings = ProbeSettings::from([("min-keys".to_owned(), vec!["1".to_owned()])]);
    let input = ProbeInput { path: SNAPSHOT.as_bytes(), size, settings: &settings, limits, restore_time: None };
    let kind = find_probe("etcd-snapshot").ok_or_else(|| input_output(std::io::ErrorKind::Unsupported.into()))?;
    let mut probe = (kind.start)(&input);
    let mut piece = vec![0; PIECE_BYTES];
    loop {
        match file.read(&mut piece).map_err(input_output)? {
            0 => break,
            read => probe.update(piece.get(..read).unwrap_or_default()),
        }
    }
    let result = probe.finish();
    let fact = |name: &str| result.facts().iter().find(|(known, _)| *known == name)?.1.parse().ok();
    Ok(Figures { revision: fact("revision"), keys: fact("live-keys") })
}

fn serve(work: &WorkDir, stop: &AtomicBool, expected: &Figures, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
    // Since etcd 3.6, `etcdctl` cannot restore.
    let restorer = if find_program("etcdutl").is_some() { "etcdutl" } else { "etcdctl" };
    let tools = ["etcd", "etcdctl", "etcdutl", "sleep"].map(|name| Some((name, find_program(name)?)));
    let tools: Vec<_> = tools.into_iter().flatten().collect();
    let shell = find_program("sh").unwrap_or_else(|| "/bin/sh".into());
    let arguments: [OsString; 5] = ["-c".into(), SCRIPT.into(), "etcd".into(), work.path().into(), restorer.into()];
    let sandbox = Sandbox::start(work, &shell, &arguments, &tools).map_err(not_possible)?;
    let wait_for = |name: &str| {
        let path = work.path().join(name);
        let done = sandbox.wait(TIMEOUT, stop, || path.exists().then_some(()));
        done.map_err(|reason| Failure::Finding(&code::REHEARSE_NOT_RESTORED, format!("etcd: {reason}")))
    };
    rehearsal.step("restore the snapshot", || wait_for("restored"))?;
    rehearsal.step("start etcd", || wait_for("served"))?;
    let read = |name: &str| -> Value {
        let answer = std::fs::read(work.path().join(name)).unwrap_or_default();
        serde_json::from_slice(&answer).unwrap_or_default()
    };
    let status = read("status");
    if let Some(version) = status.pointer("/0/Status/version").and_then(Value::as_str) {
        rehearsal.engine = Some(format!("etcd {version}"));
    }
    let revision = status.pointer("/0/Status/header/revision").and_then(Value::as_u64);
    if revision != expected.revision {
        let show =
            |revision: Option<u64>| revision.map_or_else(|| "unknown".to_owned(), |revision| revision.to_string());
        let message = format!("revision is {} instead of {}", show(revision), show(expected.revision));
        rehearsal.add(&code::REHEARSE_DIFFERENT, message);
    }
    // With access control, etcd does not list keys without a user.
    let keys = read("keys").get("count").and_then(Value::as_u64);
    let Some((keys, expected)) = keys.zip(expected.keys) else {
        let message = "etcd does not list its keys, or the snapshot has too many to compare";
        return Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()));
    };
    if keys < expected {
        rehearsal.add(&code::REHEARSE_MISSING, format!("{} of {expected} keys are missing", expected - keys));
    } else if keys > expected {
        rehearsal.add(&code::REHEARSE_DIFFERENT, format!("{} keys are not in the backup", keys - expected));
    }
    rehearsal.restored.push(Restored { what: "key".into(), expected, restored: keys.min(expected) });
    Ok(())
}
