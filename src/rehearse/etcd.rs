//! Restores a snapshot of etcd, and checks that the restored server has the same revision and number of keys as the
//! snapshot.
//!
//! etcd is the key-value database of Kubernetes and UCP. Its *revision* is a counter that every change increases.

use std::ffi::OsString;
use std::fs::File;
use std::io::Read as _;
use std::path::Path;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use serde_json::Value;
use veritar_core::known::{probed, rule_set};
use veritar_core::{Limits, code};
use veritar_history::document::Restored;
use veritar_probe::{ProbeInput, ProbeSettings, find_probe};
use veritar_steps::Command;

use super::sandbox::{Sandbox, find_program, missing_for_sandbox};
use super::work_dir::WorkDir;
use super::{Failure, Rehearsal, RehearsalContext, RehearsalOptions, VerifiedArchive, input_output, not_possible};

/// The name of the extracted snapshot in the work directory.
pub(super) const SNAPSHOT: &str = "snapshot.db";
/// The timeout allows for a snapshot of 8 GiB, which is copied and read several times.
const TIMEOUT: Duration = Duration::from_mins(30);
const BUFFER_BYTES: usize = 1 << 20;

/// Restores the snapshot in the directory `$1` with the commands `$2`, starts etcd, and queries its revision and key
/// count. The script creates the files `restored` and `served` to signal its progress.
const SCRIPT: &str = r#"
set -eu
cd "$1"
export ETCDCTL_API=3
eval "$2"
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

/// Fails if a program that the rehearsal needs is not installed.
pub(super) fn check_programs() -> Result<(), Failure> {
    let package = "package etcd-server or etcd";
    let missing = missing_for_sandbox(&[("etcd", package), ("etcdctl", "package etcd-client or etcd")]);
    if missing.is_empty() { Ok(()) } else { Err(not_possible(missing.join("; "))) }
}

pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    if archive.outcome.rules.iter().any(|rules| rules.id == rule_set::ETCD_DATA) {
        let message = "the data directory of etcd starts only together with its peers; rehearse the output of \
             `etcdctl snapshot save`";
        return Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()));
    }
    check_programs()?;
    let work = context.options.work_dir()?;
    // The backup can be the snapshot file itself, without a tar around it. Such a file is read like an archive with one
    // member, whose path has no directory.
    let select = |path: &[u8]| Ok(if path.contains(&b'/') { None } else { Some(SNAPSHOT.into()) });
    rehearsal.step("extract", || context.extract(archive, &work, "data", select))?;
    let snapshot = work.path().join("data").join(SNAPSHOT);
    if !super::source::is_regular_file(&snapshot) {
        let message = "the snapshot is not at the top of the archive; extract it, and rehearse that file";
        return Err(Failure::Finding(&code::REHEARSE_UNSUPPORTED, message.to_owned()));
    }
    restore(&snapshot, &work, context.options, rehearsal)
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

/// The revision and the number of keys in a snapshot, which the restored etcd must report as well.
struct Figures {
    revision: Option<u64>,
    keys: Option<u64>,
}

/// Reads the figures with veritar's own parser, the `etcd-snapshot` probe, so that they do not depend on etcd.
fn read_figures(path: &Path, limits: &Limits) -> Result<Figures, Failure> {
    let mut file = File::open(path).map_err(input_output)?;
    let size = file.metadata().map_err(input_output)?.len();
    // The probe counts keys only if a minimum is set.
    let settings = ProbeSettings::from([("min-keys".to_owned(), vec!["1".to_owned()])]);
    let input = ProbeInput { path: SNAPSHOT.as_bytes(), size, settings: &settings, limits, restore_time: None };
    let kind = find_probe("etcd-snapshot").ok_or_else(|| input_output(std::io::ErrorKind::Unsupported.into()))?;
    let mut probe = (kind.start)(&input);

    let mut buffer = vec![0; BUFFER_BYTES];
    loop {
        match file.read(&mut buffer).map_err(input_output)? {
            0 => break,
            read => probe.update(buffer.get(..read).unwrap_or_default()),
        }
    }

    let result = probe.finish();
    let fact = |name: &str| result.fact(name)?.parse().ok();
    Ok(Figures { revision: fact(probed::REVISION), keys: fact(probed::LIVE_KEYS) })
}

/// Runs [`SCRIPT`] in a sandbox, and compares what etcd reports with the `expected` figures.
fn serve(work: &WorkDir, stop: &AtomicBool, expected: &Figures, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
    let restore = Command::RestoreEtcd { snapshot: SNAPSHOT.into(), directory: "etcd".to_owned() }.lines().join("\n");
    let tools = ["etcd", "etcdctl", "etcdutl", "sleep"].map(|name| Some((name, find_program(name)?)));
    let tools: Vec<_> = tools.into_iter().flatten().collect();
    let shell = find_program("sh").unwrap_or_else(|| "/bin/sh".into());
    // After the script come its `$0`, `$1` and `$2`.
    let arguments: [OsString; 5] = ["-c".into(), SCRIPT.into(), "etcd".into(), work.path().into(), restore.into()];
    let sandbox = Sandbox::start(work, &shell, &arguments, &tools).map_err(not_possible)?;

    let wait_for = |name: &str| {
        let path = work.path().join(name);
        let done = sandbox.wait(TIMEOUT, stop, || path.exists().then_some(()));
        done.map_err(|reason| Failure::Finding(&code::REHEARSE_NOT_RESTORED, format!("etcd: {reason}")))
    };
    rehearsal.step("restore the snapshot", || wait_for("restored"))?;
    rehearsal.step("start etcd", || wait_for("served"))?;
    compare_figures(work, expected, rehearsal)
}

/// Compares the answers of etcd, which the script saved in the work directory, with the `expected` figures.
fn compare_figures(work: &WorkDir, expected: &Figures, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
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
        let message = format!("the revision is {} instead of {}", show(revision), show(expected.revision));
        rehearsal.add(&code::REHEARSE_DIFFERENT, message);
    }

    // If authentication is enabled, etcd does not list its keys to an anonymous client.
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
