//! What stops with a real engine and comes back: containers, and the last manager of a swarm that has lost its quorum.

use std::time::{Duration, Instant};

use support::engine::Engine;
use support::launch::text;
use support::ports::port;
use support::{Need, program, skip};

use super::products_live::{Containers, import_image};
use super::swarm_live::{backup, names};

#[test]
#[ignore = "nightly: starts two engines five times"]
fn containers_and_the_last_manager_come_back() {
    if !["dockerd", "docker", "ldd", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let target = folder.path().join("backups");
    std::fs::create_dir(&target).unwrap();
    let Some(first) = Engine::start(&folder.path().join("first")) else {
        skip(Need::DockerEngine);
        return;
    };
    let _containers = Containers(&first);
    let second = Engine::start(&folder.path().join("second")).unwrap();
    let join = |engine: &Engine, arguments: &[&str]| {
        let address = format!("127.0.0.1:{}", port());
        engine.docker_retry(&[arguments, &["--advertise-addr", &address, "--listen-addr", &address]].concat(), "");
        address
    };
    let address = join(&first, &["swarm", "init"]);
    let token = first.docker_retry(&["swarm", "join-token", "-q", "manager"], "");
    join(&second, &["swarm", "join", "--token", token.trim(), &address]);

    import_image(&first, folder.path(), "system:1", false).unwrap();
    for (name, option) in [("plain", "--init=false"), ("always", "--restart=always"), ("once", "--rm")] {
        let run = [
            "run",
            "--detach",
            "--network",
            "none",
            "--name",
            name,
            option,
            "--entrypoint",
            "/bin/sleep",
            "system:1",
            "10000",
        ];
        if first.docker(&run, "").is_none() {
            skip(Need::Containers);
            return;
        }
    }
    let running = || {
        let listed = first.docker_retry(&["container", "ls", "--format", "{{.Names}}"], "");
        let mut names: Vec<String> = listed.lines().map(str::to_owned).collect();
        names.sort();
        names
    };
    assert_eq!(running(), ["always", "once", "plain"]);
    let output = backup(&first, &target, &[]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("after the backup: plain;"), "{}", text(&output));
    assert!(text(&output).contains("started with --rm: once;"), "{}", text(&output));
    assert_eq!(running(), ["always", "plain"]);

    // One of two managers is lost.
    second.stop();
    let begin = Instant::now();
    while first.docker(&["node", "ls"], "").is_some() {
        assert!(begin.elapsed() < Duration::from_secs(60), "the swarm keeps its quorum");
        std::thread::sleep(Duration::from_millis(500));
    }
    let output = backup(&first, &target, &[]);
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(text(&output).contains("--allow-quorum-loss"), "{}", text(&output));
    // The second time, the node has been waiting for the other manager since its start.
    for count in [4, 6] {
        let output = backup(&first, &target, &["--allow-quorum-loss"]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        assert_eq!(names(&target).len(), count);
        assert_eq!(running(), ["always", "plain"]);
    }
}
