//! Builds the databases of etcd page by page, and runs a real etcd.

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant};

use sha2::{Digest as _, Sha256};
use veritar_core::Limits;
use veritar_probe::{ProbeInput, ProbeResult, ProbeSettings, find_probe};
use veritar_testkit::bbolt::{Element, branch, bucket, freelist, inline_bucket, leaf, pair};

use crate::launch::tool;

/// The result for content that comes in one piece.
pub fn probe_once(content: &[u8]) -> ProbeResult {
    let (settings, limits) = (ProbeSettings::default(), Limits::default());
    let size = content.len() as u64;
    let input = ProbeInput { path: b"db", size, settings: &settings, limits: &limits, restore_time: None };
    let mut probe = (find_probe("etcd-snapshot").unwrap().start)(&input);
    probe.update(content);
    probe.finish()
}

pub fn fact<'a>(result: &'a ProbeResult, name: &str) -> Option<&'a str> {
    result.facts().iter().find(|(fact, _)| fact == name).map(|(_, value)| value.as_str())
}

/// Whether the digest at the end matches the content.
pub fn has_valid_digest(content: &[u8], result: &ProbeResult) -> bool {
    let (front, tail) = content.split_at(content.len() - 32);
    let expected = result.expected_digest.as_ref().unwrap();
    assert_eq!(expected.sha256, tail);
    assert_eq!(expected.on_mismatch.code.id, "etcd/digest");
    Sha256::digest(front).as_slice() == expected.sha256
}

/// Appends the digest.
pub fn with_digest(database: &[u8]) -> Vec<u8> {
    [database, Sha256::digest(database).as_slice()].concat()
}

/// The key of a revision, as etcd stores it.
pub fn revision(main: u64, sub: u64) -> Vec<u8> {
    [&main.to_be_bytes()[..], b"_", &sub.to_be_bytes()].concat()
}

/// A put in the bucket `key`, with a `KeyValue` message of etcd.
pub fn put(main: u64, sub: u64) -> Element {
    assert!(main < 1 << 14);
    let number = [0x80 | u8::try_from(main & 0x7F).unwrap(), u8::try_from(main >> 7).unwrap()];
    let record = [b"\x0A\x02/k\x10", &number[..], b"\x18", &number, b"\x20\x01\x2A\x05value"].concat();
    pair(&revision(main, sub), &record)
}

/// The members of etcd's root bucket, with their names.
pub fn etcd_buckets() -> Vec<Element> {
    vec![
        inline_bucket(b"alarm", &[]),
        inline_bucket(b"auth", &[]),
        inline_bucket(b"authRoles", &[]),
        inline_bucket(b"authUsers", &[]),
        inline_bucket(b"cluster", &[pair(b"clusterVersion", b"3.6.0"), pair(b"term", b"not in meta")]),
        bucket(b"key", 4),
        inline_bucket(b"lease", &[]),
        bucket(b"members", 7),
        inline_bucket(b"members_removed", &[]),
        bucket(b"meta", 8),
    ]
}

/// The pages after the meta pages of a database with etcd's buckets, compacted at revision 300.
pub fn pages_of_etcd() -> Vec<Vec<u8>> {
    let keys = |range: std::ops::Range<u64>| range.map(|main| put(main, 0)).collect::<Vec<_>>();
    let meta = [
        pair(b"confState", b"{}"),
        pair(b"consistent_index", &77_u64.to_be_bytes()),
        pair(b"finishedCompactRev", &revision(300, 0)),
        pair(b"scheduledCompactRev", &revision(300, 0)),
        pair(b"storageVersion", b"3.6.0"),
        pair(b"term", &5_u64.to_be_bytes()),
    ];
    vec![
        freelist(2, &[9]),
        leaf(3, &etcd_buckets()),
        branch(4, &[(&revision(1, 0), 5), (&revision(300, 0), 6)]),
        leaf(5, &keys(1..20)),
        leaf(6, &[keys(300..320), vec![pair(&[&revision(320, 0)[..], b"t"].concat(), b"\x0A\x02/k")]].concat()),
        leaf(7, &[pair(b"1", b"{}"), pair(b"2", b"{}"), pair(b"3", b"{}")]),
        leaf(8, &meta),
        // A free page with an older copy of page 8.
        leaf(9, &[pair(b"consistent_index", &76_u64.to_be_bytes())]),
    ]
}

/// A running etcd server.
pub struct Server {
    child: Child,
    pub folder: PathBuf,
    endpoint: String,
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

impl Server {
    pub fn start(folder: &Path) -> Self {
        Self::start_with(folder, &[])
    }

    pub fn start_with(folder: &Path, arguments: &[&str]) -> Self {
        Self::try_start(folder, arguments).unwrap_or_else(|| panic!("etcd does not start: see {}", folder.display()))
    }

    /// `None` if the server ends instead.
    pub fn try_start(folder: &Path, arguments: &[&str]) -> Option<Self> {
        let [client, peer] = [(); 2].map(|()| format!("http://127.0.0.1:{}", crate::ports::port()));
        let log = fs::File::create(folder.join("log")).unwrap();
        let child = tool("etcd")
            .args(["--name", "one", "--max-txn-ops", "5000", "--data-dir"])
            .arg(folder.join("data"))
            .args(["--listen-client-urls", &client, "--advertise-client-urls", &client])
            .args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer])
            .args(["--initial-cluster", &format!("one={peer}")])
            .args(arguments)
            .stdin(Stdio::null())
            .stdout(log.try_clone().unwrap())
            .stderr(log)
            .spawn()
            .unwrap();
        let mut server = Self { child, folder: folder.to_owned(), endpoint: client };
        let started = Instant::now();
        // Since version 3.5, a server with an alarm is not healthy.
        while !server.call(&["endpoint", "health"], b"").status.success()
            && server.call(&["alarm", "list"], b"").stdout.is_empty()
        {
            if server.child.try_wait().unwrap().is_some() || started.elapsed() > Duration::from_secs(60) {
                return None;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        Some(server)
    }

    pub fn call(&self, arguments: &[&str], input: &[u8]) -> std::process::Output {
        let mut child = etcdctl()
            .args(["--endpoints", &self.endpoint])
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        // A command that reads no input may exit before it is written.
        let _ = child.stdin.take().unwrap().write_all(input);
        child.wait_with_output().unwrap()
    }

    pub fn run(&self, arguments: &[&str], input: &[u8]) -> String {
        let output = self.call(arguments, input);
        let errors = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "etcdctl {arguments:?}: {errors}");
        String::from_utf8(output.stdout).unwrap()
    }

    /// Saves a snapshot, and compares the facts with those of etcdctl.
    pub fn snapshot(&self, name: &str) -> Vec<u8> {
        let path = self.folder.join(name);
        self.run(&["snapshot", "save", path.to_str().unwrap()], b"");
        let bytes = fs::read(&path).unwrap();
        let result = probe_once(&bytes);
        assert!(
            result.faults().iter().all(|fault| fault.code.id == "etcd/encrypted-values"),
            "{name}: {:?}",
            result.faults()
        );
        assert!(has_valid_digest(&bytes, &result), "{name}");
        let status = self.run(&["snapshot", "status", "-w", "json", path.to_str().unwrap()], b"");
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        for (ours, theirs) in [("revision", "revision"), ("keys", "totalKey"), ("size", "totalSize")] {
            assert_eq!(fact(&result, ours), Some(status[theirs].to_string().as_str()), "{name}: {ours}");
        }
        // In small pieces the result is the same.
        let limits = Limits::default();
        let settings = ProbeSettings::default();
        let input = ProbeInput { path: b"db", size: 0, settings: &settings, limits: &limits, restore_time: None };
        let mut probe = (find_probe("etcd-snapshot").unwrap().start)(&input);
        bytes.chunks(4099).for_each(|piece| probe.update(piece));
        let pieces = probe.finish();
        assert_eq!((pieces.facts(), &pieces.expected_digest), (result.facts(), &result.expected_digest), "{name}");
        assert_eq!(pieces.faults(), result.faults(), "{name}");
        bytes
    }
}

pub fn etcdctl() -> Command {
    let mut command = tool("etcdctl");
    command.env("ETCDCTL_API", "3");
    command
}

/// Starts etcd with a snapshot that was restored in a new `folder`.
pub fn restored(folder: &Path, snapshot: &[u8]) -> Server {
    fs::create_dir(folder).unwrap();
    fs::write(folder.join("db"), snapshot).unwrap();
    let paths = [folder.join("data"), folder.join("db")];
    let restore = etcdctl().args(["snapshot", "restore", "--data-dir"]).args(paths).output().unwrap();
    assert!(restore.status.success());
    Server::start(folder)
}
