//! Runs UCP's own restore in a temporary Swarm, with the images of UCP on this machine.
//!
//! UCP (Universal Control Plane) is the management layer of Docker Enterprise. A *rehearsal* is a trial restore.
//!
//! This is the only rehearsal that runs containers. They are UCP's own, and they run as root, but without a network and
//! on a read-only file system.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::Path;
use std::time::Duration;

use veritar_core::known::capture;
use veritar_core::{code, escaped_short};
use veritar_history::document::Restored;
use veritar_io::process::{Command, run_command};

use super::sandbox::{Sandbox, find_program, missing_for_sandbox};
use super::{Failure, Rehearsal, RehearsalContext, RehearsalOptions, VerifiedArchive, input_output, not_possible};

/// The names under which the vendors have published the UCP image.
const REPOSITORIES: [&str; 2] = ["mirantis/ucp", "docker/ucp"];
/// The name for containers in [`Restored::what`].
pub(super) const CONTAINER: &str = "container";
/// UCP starts a dozen containers, one after another.
const TIMEOUT: Duration = Duration::from_mins(30);

/// Starts an engine with the saved images in the directory `$1`, and runs the restore command `$3` with the image
/// `$2`. The script creates the files `started` and `restored` to signal its progress.
const SCRIPT: &str = r#"
set -eu
cd "$1"
export DOCKER_HOST="unix://$1/docker.sock" DOCKER_CONFIG="$1/tmp"
dockerd --config-file "$1/daemon.json" --data-root "$1/images" --host "$DOCKER_HOST" --exec-root /run/docker --pidfile /run/docker.pid \
    --bridge=none --iptables=false --userland-proxy=false --storage-driver=vfs --cgroup-parent "/${1##*/}" &
until docker version --format '{{.Server.Version}}' >version 2>/dev/null; do
    kill -0 $!
    sleep 0.1
done
docker load --quiet --input images.tar
docker swarm init --advertise-addr 127.0.0.1 --listen-addr 127.0.0.1
: >started
eval "$3" <backup.tar
docker ps --format '{{.Names}}' >containers
: >restored
wait
"#;

/// Runs the restore, and checks that the `containers` described in the archive are running afterwards.
pub(super) fn rehearse(
    archive: VerifiedArchive<'_>,
    containers: &BTreeSet<String>,
    context: &mut RehearsalContext<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    if archive.outcome.rules.iter().any(|rules| rules.root.as_ref().is_some_and(|root| !root.is_empty())) {
        return Err(not_possible("UCP cannot read a backup in a parent directory; repack it first".to_owned()));
    }
    let options = context.options;
    let package = "package docker.io, docker-ce or moby-engine";
    let missing = missing_for_sandbox(&["dockerd", "docker", "containerd", "runc"].map(|name| (name, package)));
    if !missing.is_empty() {
        return Err(not_possible(missing.join("; ")));
    }
    let version = archive.outcome.captured(capture::VERSION).unwrap_or("latest");

    // The containers use a cgroup named after the work directory. When `WorkDir` is dropped, it removes both the
    // directory and the cgroup of that name.
    let work = options.work_dir()?;
    let image = rehearsal.rehearsal_only_step("copy the images", || save_images(version, work.path(), options))?;
    rehearsal.step("decrypt", || context.copy_tar(archive, &work.path().join("backup.tar")))?;

    std::fs::write(work.path().join("daemon.json"), "{}").map_err(input_output)?;
    let tools = ["dockerd", "docker", "containerd", "containerd-shim", "containerd-shim-runc-v2", "runc", "sleep"];
    let tools: Vec<_> = tools.iter().filter_map(|name| Some((*name, find_program(name)?))).collect();
    let shell = find_program("sh").unwrap_or_else(|| "/bin/sh".into());
    // After the script come its `$0`, `$1`, `$2` and `$3`.
    let restore = veritar_steps::ucp_restore_command(r#""$2""#, r#""$1/docker.sock""#);
    let arguments: [OsString; 6] =
        ["-c".into(), SCRIPT.into(), "ucp".into(), work.path().into(), image.clone().into(), restore.into()];
    let sandbox = Sandbox::start(&work, &shell, &arguments, &tools).map_err(not_possible)?;
    let wait_for = |name: &str, code| {
        let path = work.path().join(name);
        let done = sandbox.wait(TIMEOUT, &options.stop, || path.exists().then_some(()));
        done.map_err(|reason| Failure::Finding(code, format!("{image}: {reason}")))
    };
    rehearsal.step("start a new Swarm", || wait_for("started", &code::REHEARSE_NOT_POSSIBLE))?;
    rehearsal.step("run the restore of UCP", || wait_for("restored", &code::REHEARSE_NOT_RESTORED))?;

    let running = std::fs::read_to_string(work.path().join("containers")).map_err(input_output)?;
    let running: BTreeSet<&str> = running.lines().collect();
    let stopped: Vec<String> = containers
        .iter()
        .filter(|name| !running.contains(name.as_str()))
        .map(|name| escaped_short(name.as_bytes()))
        .collect();
    let expected = containers.len() as u64;
    if !stopped.is_empty() {
        let message = format!("{} of {expected} UCP containers are not running: {}", stopped.len(), stopped.join(", "));
        rehearsal.add(&code::REHEARSE_MISSING, message);
    }
    rehearsal.restored.push(Restored { what: CONTAINER.into(), expected, restored: expected - stopped.len() as u64 });
    Ok(())
}

/// Saves the UCP images of `version` to `images.tar` in `work`, and returns the name of the image that runs the
/// restore.
fn save_images(version: &str, work: &Path, options: &RehearsalOptions) -> Result<String, Failure> {
    let docker = |arguments: &[&str]| {
        let mut output = Vec::new();
        let command = Command::new("docker").args(arguments);
        run_command(&command, &mut output, &options.stop, &mut |_| ()).map_err(|error| error.to_string())?;
        Ok::<_, String>(String::from_utf8_lossy(&output).into_owned())
    };
    let is_installed = |image: &str| docker(&["image", "inspect", "--format", "{{.Id}}", "--", image]).is_ok();

    let names = REPOSITORIES.map(|repository| format!("{repository}:{version}"));
    let image = names.iter().find(|image| is_installed(image));
    let image = image.ok_or_else(|| not_possible(format!("this machine has no image {}", names.join(" or "))))?;

    // This image can list the images of all other UCP containers.
    let listed = docker(&["run", "--rm", "--network", "none", image, "images", "--list"]).map_err(not_possible)?;
    let images: BTreeSet<&str> =
        listed.split_whitespace().chain([image.as_str()]).filter(|image| is_installed(image)).collect();
    let target = work.join("images.tar");
    let save: Vec<&str> =
        ["save", "--output", target.to_str().unwrap_or_default(), "--"].into_iter().chain(images).collect();
    docker(&save).map_err(not_possible)?;
    Ok(image.clone())
}
