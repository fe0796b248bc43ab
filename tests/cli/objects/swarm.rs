//! The objects in the backup of a swarm are those that Docker shows.

use std::collections::BTreeMap;

use serde_json::Value;
use support::engine::Engine;
use support::ports::port;
use support::random::Random;
use support::scratch;
use support::shell::Shell;

/// Whether Docker has everything that `ours` has. It leaves out some empty fields.
fn is_part_of(ours: &Value, docker: &Value) -> bool {
    match ours {
        Value::Object(fields) => {
            fields.iter().all(|(name, value)| name == "SpecVersion" || is_part_of(value, &docker[name]))
        }
        Value::Array(items) => {
            let theirs = docker.as_array().map_or(&[][..], Vec::as_slice);
            items.len() == theirs.len() && items.iter().zip(theirs).all(|(item, other)| is_part_of(item, other))
        }
        _ => ours == docker,
    }
}

#[test]
#[ignore = "nightly: changes a swarm at random, and restarts its engine three times"]
fn after_random_changes_and_snapshots() {
    if !support::programs(&["docker", "dockerd"]) {
        return;
    }
    let (folder, shell, mut random) = (scratch(), Shell::new(""), Random::new(165));
    let Some(engine) = Engine::start(folder.path()) else { return };
    let docker = |command: &str| engine.docker_retry(&Vec::from_iter(command.split(' ')), "");
    docker(&format!("swarm init --advertise-addr 127.0.0.1:{0} --listen-addr 127.0.0.1:{0}", port()));
    docker("network create --driver overlay --attachable --internal --label a=b back");
    let settings = [
        "--replicas 3 --env A=1 --env B=2 --user 1000 --network back",
        "--mode global --publish target=53,protocol=udp,mode=host --entrypoint sh",
        "--mode replicated-job --replicas 4 --max-concurrent 2 --label z=1 --label a=2",
        "--mode global-job --mount type=tmpfs,target=/a --mount type=bind,source=/b,target=/c",
    ];

    let mut data = BTreeMap::new();
    for round in 0..3 {
        for _ in 0..20 {
            let (kind, name) = (["secret", "config", "service"][random.below(3)], format!("n{}", random.below(6)));
            let path = format!("swarm/{kind}s/{name}");
            if kind == "service" && data.contains_key(&path) && random.below(2) == 0 {
                docker(&format!("service update --detach --no-resolve-image --image shop/api:{round} {name}"));
            } else if data.remove(&path).is_some() {
                docker(&format!("{kind} rm {name}"));
            } else if kind == "service" {
                let options =
                    format!("--detach --no-resolve-image --constraint node.labels.a==b {}", settings[random.below(4)]);
                docker(&format!("service create {options} --name {name} shop/api:1 serve"));
                data.insert(path, String::new());
            } else {
                let content = format!("value {}\n", random.below(1_000_000));
                engine.docker_retry(&[kind, "create", &name, "-"], &content);
                data.insert(path, content);
            }
        }
        docker(&format!("swarm update --snapshot-interval {}", [7, 10_000, 3][round]));

        let mut inspected = BTreeMap::new();
        for (kind, filter, name) in [
            ("service", "", "{{.Name}}"),
            ("network", " -f scope=swarm", "{{.Name}}"),
            ("node", "", "{{.Hostname}}.{{.ID}}"),
        ] {
            for line in docker(&format!("{kind} ls{filter} --format {{{{.ID}}}}={name}")).lines() {
                let (id, name) = line.split_once('=').unwrap();
                let object: Value = serde_json::from_str(&docker(&format!("{kind} inspect {id}"))).unwrap();
                inspected.insert(format!("swarm/{kind}s/{name}"), object[0].clone());
            }
        }
        engine.halt();
        shell.ok(&format!("tar -C {:?} -Scf swarm.tar swarm", engine.root().join("data")));
        engine.resume();

        let found = super::extracted(&shell, "swarm.tar");
        let expected: std::collections::BTreeSet<_> = data.keys().chain(inspected.keys()).collect();
        assert_eq!(Vec::from_iter(found.keys()), Vec::from_iter(expected), "round {round}");
        for (path, content) in found.iter().map(|(path, content)| (path, String::from_utf8_lossy(content))) {
            match inspected.get(path) {
                Some(docker) => {
                    assert!(is_part_of(&serde_json::from_str(&content).unwrap(), docker), "{content}{docker}")
                }
                None => assert_eq!(content, data[path], "{path}"),
            }
        }
    }
    assert!(shell.ok("tar -tf swarm.tar").contains(".snap"), "the engine has written no snapshot");
}

#[test]
fn a_locked_swarm_is_unknown_without_its_key() {
    let shell = super::site();
    assert_eq!(shell.fails("veritar list --objects locked.tgz", 3, &["--unlock-key-file"]), "");
    shell.fails("veritar extract --objects locked.tgz --to got", 3, &[]);
    shell.ok("(umask 077; printf 'SWMKEY-1-%043d' 0 | tr 0 A > other-key)");
    shell.fails("veritar list --objects locked.tgz --unlock-key-file other-key", 3, &["no given key"]);
    assert!(shell.ok("veritar list --objects locked.tgz --unlock-key-file unlock-key").contains("swarm/services/web"));
}

#[test]
fn a_copy_of_the_swarm_is_named_but_not_read() {
    if !support::programs(&["zstd"]) {
        return;
    }
    let shell = super::site();
    shell.ok("tar -xf before.tar.zst; mv swarm swarm.old; tar -xf after.tar.zst; cp -al swarm swarm.linked
        tar -Scf both.tar swarm.old swarm.linked swarm");
    let listed = shell.fails("veritar list --objects both.tar", 0, &["objects/other-swarm", "swarm.old"]);
    assert_eq!(listed, shell.ok("veritar list --objects after.tar.zst"));
}
