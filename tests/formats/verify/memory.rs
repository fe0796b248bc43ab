//! Backups of large clusters must pass with the default limits, and within the memory that `docs/reference/settings.md`
//! states.

use support::shell::Shell;
use support::{options, secrets, whole};
use veritar_core::Limits;
use veritar_testkit::products::images::many;
use veritar_testkit::products::{Member, pack, swarm};
use veritar_testkit::raft::{FILE_BYTES, Wal, bytes, number, sealed};
use veritar_verify::{Archive, Verdict, verify};

/// Runs a command on `swarm.tar`. The kernel refuses to allocate more than `mebibytes`.
fn run_within(mebibytes: u32, shell: &Shell, command: &str) -> String {
    shell.ok(&format!("ulimit -d {}; veritar {command} --threads 1 swarm.tar", mebibytes << 10))
}

/// The key of the Raft log, from the header of a node's key file.
fn raft_key(key_file: &[u8]) -> Vec<u8> {
    use base64::Engine as _;
    let text = std::str::from_utf8(key_file).unwrap();
    let record = text.lines().find_map(|line| line.strip_prefix("raft-dek: ")).unwrap();
    let record = base64::engine::general_purpose::STANDARD.decode(record).unwrap();
    // The key is the last field of the record.
    record[record.len() - 32..].to_vec()
}

/// 150 configs of 500 kB, the largest size that Swarm accepts: 75 MB, of which a part is kept until the key is known.
#[test]
#[ignore = "nightly: reads a large input"]
fn swarm_with_large_configs() {
    let mut members = swarm::manager();
    let key = members.iter().find(|member| member.name.ends_with("swarm-node.key")).unwrap();
    let key = raft_key(key.content.as_ref().unwrap());
    let specification = [bytes(1, &bytes(1, b"large-config")), bytes(2, &vec![7; 500_000])].concat();
    let config = [bytes(1, b"id"), bytes(3, &specification)].concat();
    let request = [number(1, 1 << 60), bytes(2, &[number(1, 1), bytes(10, &config)].concat())].concat();
    // Encrypting one record takes long enough in a debug build.
    let record = sealed(&key, 1, &request);
    let mut log = Wal::first("node").state(2, 1);
    // Index of the first entry and content of each file. etcd begins another one after 64 MB.
    let (mut files, mut first) = (Vec::new(), 0);
    for index in 1..=150 {
        if log.bytes.len() > FILE_BYTES {
            let next = Wal::new(log.crc, "node").state(2, index - 1);
            files.push((first, std::mem::replace(&mut log, next).bytes));
            first = index;
        }
        log = log.entry(index, 2, &record).state(2, index);
    }
    files.push((first, log.spare()));
    assert_eq!(files.len(), 2);
    let at = members.iter().position(|member| member.name.ends_with(".wal")).unwrap();
    let small = members.remove(at);
    let (folder, _) = small.name.rsplit_once('/').unwrap();
    for (number, (index, content)) in files.into_iter().enumerate() {
        let name = format!("{folder}/{number:016x}-{index:016x}.wal");
        members.push(Member { name, content: Some(content), ..small.clone() });
    }
    let archive = pack(&members);
    assert!(archive.len() > 75_000_000);
    let shell = Shell::new("");
    shell.write("swarm.tar", &archive);
    run_within(64, &shell, "verify --hash none --archive-hash none");
    run_within(96, &shell, "audit --at 2026-11-21");
    assert!(run_within(96, &shell, "show").contains("large-config"));
}

/// Names, references and links that one image may need, as `--limit references` counts them: see the description of
/// that limit.
const PER_IMAGE: u64 = 25;

/// With this number for each image, 60,000 images need a tenth of the default limit.
#[test]
fn registry_with_many_images() {
    const IMAGES: u64 = 200;
    let archive = pack(&many(IMAGES));
    let mut options = options(1);
    options.read.limits.references = IMAGES * PER_IMAGE;
    let outcome = verify(Archive::from_source("registry", whole(&archive)), &options, &mut secrets()).unwrap();
    assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);
    assert!(60_000 * PER_IMAGE < Limits::default().references / 10);
}
