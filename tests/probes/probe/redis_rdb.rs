//! Snapshots that Redis writes. `redis-check-rdb` decides which are intact.

use std::path::Path;

use support::launch::wrapper;
use support::random::Random;
use support::samples::site;
use support::{allowing_unknown, by_tier, program, scratch, secrets, whole};
use tempfile::TempDir;
use veritar::{Archive, Verdict, verify};
use veritar_probe::{ProbeResult, ProbeSettings};
use veritar_testkit::products::databases::redis_snapshot;

use super::{codes, fact, run_probe};

/// Writes `dump.rdb`, `piped.rdb` and `unchecked.rdb`. The server ends with the script, also after an error.
const SNAPSHOTS: &str = r#"
    start() {
        redis-server --port 0 --unixsocket socket --save '' --repl-diskless-sync-delay 0 "$@" > log &
        server=$!
        trap 'kill $server 2> /dev/null || :' EXIT
        until cli ping; do kill -0 $server; sleep 0.01; done
    }
    cli() { redis-cli -s socket "$@" > /dev/null 2>&1; }
    stop() { cli shutdown nosave; wait $server; }

    start
    cli mset $(seq 2000)
    cli rpush list $(seq 500)
    cli xadd stream '*' bread rye
    cli setrange zeros 5000 x
    cli save
    redis-cli -s socket --rdb - > piped.rdb 2> /dev/null
    stop
    start --rdbchecksum no --dbfilename unchecked.rdb
    cli set bread rye
    cli save
    stop"#;

fn snapshots() -> Option<TempDir> {
    if !program("redis-server") {
        return None;
    }
    let directory = scratch();
    assert!(wrapper("sh").args(["-e", "-c", SNAPSHOTS]).current_dir(&directory).status().unwrap().success());
    Some(directory)
}

fn probe(path: &str, content: &[u8]) -> ProbeResult {
    run_probe("redis-rdb", path, content, &ProbeSettings::default(), None)
}

fn verdict(content: &[u8]) -> Verdict {
    verify(Archive::from_source("backup", whole(content)), &allowing_unknown(), &mut secrets()).unwrap().verdict
}

fn redis_accepts(directory: &Path, content: &[u8]) -> bool {
    std::fs::write(directory.join("checked.rdb"), content).unwrap();
    wrapper("redis-check-rdb").arg("checked.rdb").current_dir(directory).output().unwrap().status.success()
}

#[test]
fn snapshots_get_the_verdict_of_redis() {
    let Some(directory) = snapshots() else { return };
    let read = |name| std::fs::read(directory.path().join(name)).unwrap();
    let intact = read("dump.rdb");
    for content in [&intact, &read("piped.rdb"), &redis_snapshot()] {
        assert!(redis_accepts(directory.path(), content));
        assert_eq!(probe("dump.rdb", content).faults(), []);
        assert_eq!((verdict(content), verdict(&site("dump.rdb", content))), (Verdict::Pass, Verdict::Pass));
    }
    assert_eq!(codes(&probe("dump.rdb", &read("unchecked.rdb"))), ["redis/no-checksum"]);
    assert_eq!(verdict(&read("unchecked.rdb")), Verdict::Pass);

    let mut random = Random::new(1);
    for round in 0..by_tier(12, 600) {
        // Damage in the first ten bytes makes the file something else than a snapshot.
        let position = 10 + random.below(intact.len() - 10);
        let mut damaged = intact.clone();
        match round % 3 {
            0 => damaged.truncate(position),
            1 => damaged[position] ^= 1 << random.below(8),
            _ => damaged[position.min(intact.len() - 9)..].fill(0),
        }
        let case = format!("round {round}, position {position}");
        assert!(!redis_accepts(directory.path(), &damaged), "{case}");
        assert_eq!((verdict(&damaged), verdict(&site("dump.rdb", &damaged))), (Verdict::Fail, Verdict::Fail), "{case}");
    }
}

#[test]
fn each_kind_of_damage_has_its_code() {
    let intact = redis_snapshot();
    assert_eq!(fact(&probe("dump.rdb", &intact), "version"), ["9"]);
    for length in 9..intact.len() {
        assert_eq!(codes(&probe("dump.rdb", &intact[..length])), ["redis/truncated"], "{length}");
    }
    let mut changed = intact.clone();
    changed[15] ^= 1;
    assert_eq!(codes(&probe("dump.rdb", &changed)), ["redis/checksum"]);
    assert_eq!(codes(&probe("dump.rdb", &intact[1..])), ["redis/header"]);

    assert_eq!(probe("dump.rdb", &[&intact[..], b"done\n"].concat()).faults(), []);
    let appended = probe("dump.rdb", &intact.repeat(2));
    assert_eq!(codes(&appended), ["redis/second-snapshot"]);
    assert_eq!(appended.faults()[0].offset, Some(intact.len() as u64));
}

#[test]
fn other_files_in_the_directory_of_redis_raise_no_alarm() {
    let intact = redis_snapshot();
    let unfinished = &intact[..intact.len() - 12];
    assert_eq!(verdict(&site("dump.rdb", unfinished)), Verdict::Fail);
    assert_eq!(verdict(&site("temp-17.rdb", unfinished)), Verdict::Pass);

    // Redis 4 to 6 append commands to a snapshot that has this setting.
    let append_only = b"REDIS0009\xFA\x0Caof-preamble\xC0\x01\xFF12345678*2\r\n$6\r\nSELECT\r\n$1\r\n0\r\n";
    assert_eq!(verdict(&site("appendonly.aof", append_only)), Verdict::Pass);
    assert_eq!(verdict(&site("hosts", b"REDIS0001 is the cache\n")), Verdict::Pass);
}
