//! Restores a real Swarm to a time before an incident.

use std::time::Duration;

use jiff::Timestamp;
use support::engine::{Engine, objects};
use support::ports::port;
use support::{Need, program, skip};

use crate::restore::{install_programs, restore, run, workplace};

#[test]
#[ignore = "nightly: restores a Swarm"]
fn a_secret_that_was_deleted_later_comes_back() {
    if !["bash", "dockerd", "docker", "setsid", "gzip", "tar"].into_iter().all(program) {
        return;
    }
    let workplace = workplace();
    let directory = workplace.path();
    let Some(first) = Engine::start(&directory.join("first")) else { return skip(Need::DockerEngine) };
    let back_up = || {
        first.halt();
        run(directory, "mkdir -p b; tar -czf b/swarm-$(date -u +%FT%H%M%SZ).tgz -C first/data swarm");
        // The names have whole seconds.
        std::thread::sleep(Duration::from_secs(1));
    };

    let address = format!("127.0.0.1:{}", port());
    first.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    for name in ["stripe_key", "database-password"] {
        first.docker_retry(&["secret", "create", name, "-"], "swordfish");
    }
    let expected = objects(&first);
    back_up();

    let incident = Timestamp::now().to_string();
    first.resume();
    first.docker_retry(&["secret", "rm", "stripe_key"], "");
    first.docker_retry(&["config", "create", "backdoor", "-"], "listen 4444");
    back_up();
    drop(first);

    let second = Engine::start(&directory.join("second")).unwrap();
    install_programs(directory, &second);
    let (code, log) = restore(directory, &["b", "--before", "2020-01-01"], "y\n");
    assert!(code == Some(1) && log.contains("no restore point"), "{log}");

    // The restore stops after it has unpacked the backup, and continues with the same one.
    let (code, log) = restore(directory, &["b", "--before", &incident], "y\ny\n");
    assert_eq!(code, Some(3), "{log}");
    let (code, log) = restore(directory, &[], &"y\n".repeat(10));
    assert_eq!((code, objects(&second)), (Some(0), expected), "{log}");
}
