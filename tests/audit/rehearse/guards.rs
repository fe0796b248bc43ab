//! What the guards of a rehearsal prevent, each alone and in a plain engine.

use std::time::Duration;

use support::engine::Engine;
use support::launch::tool;
use support::ports::port;

use super::{Rehearsals, are_static, is_possible};

const IMAGE: &str = "rehearsed:1";
const NO_RUNTIME: &str = "--add-runtime off=/bin/false --default-runtime off";

/// Without a network, the service would run: that guard only keeps the engine from reaching others.
#[test]
#[ignore = "nightly: starts engines without one of their guards"]
fn a_missing_runtime_and_missing_images_each_keep_services_from_running() {
    if !is_possible(&["dockerd", "containerd"]) || !are_static(&["busybox"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    rehearsals.image("busybox");
    let address = format!("127.0.0.1:{}", port());
    let init = ["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address];
    let starts_service = |engine: &Engine| {
        (0..50).any(|_| {
            std::thread::sleep(Duration::from_millis(300));
            engine.docker(&["ps", "--quiet"], "").is_some_and(|containers| !containers.is_empty())
        })
    };
    let stop = |engine: Engine| {
        engine.docker_retry(&["service", "rm", "web"], "");
        while engine.docker(&["ps", "--quiet"], "").is_some_and(|containers| !containers.is_empty()) {
            std::thread::sleep(Duration::from_millis(100));
        }
        engine.stop();
    };

    let first = Engine::start(&rehearsals.path("first")).unwrap();
    rehearsals.import(&first, &[], IMAGE);
    first.docker_retry(&init, "");
    let service =
        ["service", "create", "--detach", "--no-resolve-image", "--network", "host", "--stop-grace-period", "1s"];
    first.docker_retry(&[&service[..], &["--name", "web", IMAGE, "/bin/sleep", "1000"]].concat(), "");
    assert!(starts_service(&first));
    first.halt();
    let save = "mkdir swarm && cd first/data/swarm && cp -a certificates raft ../../../swarm";
    assert!(tool("sh").args(["-c", save]).current_dir(rehearsals.path("")).status().unwrap().success());
    first.resume();
    stop(first);

    for (name, options, has_image, runs) in
        [("no-guard", "", true, true), ("no-runtime", NO_RUNTIME, true, false), ("no-images", "", false, false)]
    {
        let root = rehearsals.path(name);
        if has_image {
            let engine = Engine::start(&root).unwrap();
            rehearsals.import(&engine, &[], IMAGE);
            engine.stop();
        }
        let copy = format!("mkdir -p {name}/data && rm -rf {name}/data/swarm && cp -a swarm {name}/data/");
        assert!(tool("sh").args(["-c", &copy]).current_dir(rehearsals.path("")).status().unwrap().success());
        let engine = Engine::start_with(&root, options).unwrap();
        engine.docker_retry(&[&init[..], &["--force-new-cluster"]].concat(), "");
        assert_eq!(starts_service(&engine), runs, "{name}");
        stop(engine);
    }
}
