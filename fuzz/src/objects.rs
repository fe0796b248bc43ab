//! The readers of a cluster's objects: the keys of etcd, the content of a swarm's objects, and whole archives.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use bytes::Bytes;
use veritar_archive::{MemberAction, Sink};
use veritar_core::code::Severity;
use veritar_core::{Entry, KnownSecrets, Limits, known_size, normalized};
use veritar_io::{Chunk, Sha256, Source};
use veritar_probe::{SwarmObjectKind, SwarmStore, etcd_check, for_each_change};
use veritar_testkit::raft::{Wal, bytes, clear, key_file, number};
use veritar_verify::{Archive, ObjectQuery, ObjectUse, ReadOptions, read_objects};

use crate::limits;
use crate::pieces::{pieces, whole};
use crate::seeds::{self, Seeds};

/// Reads the keys of any database. If its check finds no fault, they must be those that the check has counted.
pub(crate) fn etcd_keys(data: &[u8]) {
    let database = crate::bbolt::content(data);
    let mut keys = BTreeSet::new();
    let mut has_long_name = false;
    let read = for_each_change(&&database[..], |change| {
        has_long_name |= change.key.len() > 450;
        let Some(value) = change.value else {
            keys.remove(change.key);
            return;
        };
        assert!(value.start <= value.end && value.end <= database.len() as u64, "{value:?}");
        keys.insert(change.key.to_vec());
    });

    let mut check = etcd_check(database.len() as u64, false, &Limits::default());
    check.update(&database);
    let result = check.finish();
    let has_error =
        result.faults().iter().any(|fault| fault.severity.unwrap_or(fault.code.severity) == Severity::Error);
    if let (Some(counted), false) = (result.fact("live-keys"), has_error) {
        read.expect("the keys of an intact database can be read");
        // The check does not know a key with a long name.
        assert!(has_long_name || counted == keys.len().to_string(), "{counted}: {keys:?}");
    }
}

/// Puts the input into a valid log as one request, and reads the objects that it creates.
pub(crate) fn swarm_objects(data: &[u8]) {
    let key = key_file("PRIVATE KEY", &[("raft-dek", clear(&[7; 32]))]);
    let mut store = SwarmStore::new(key.as_bytes()).expect("the key file has a key");
    store.keep_contents();
    let request = veritar_testkit::raft::sealed(&[7; 32], 1, data);
    let log = Wal::first("node").entry(1, 1, &request).state(1, 1).spare();
    if store.add_log(log.len() as u64, [log], &Limits::default()).is_err() {
        return;
    }

    let (objects, contents) = store.finish_with_contents().expect("the entry is committed");
    assert!(objects.keys().eq(contents.keys()));
    for ((kind, _), content) in contents {
        let is_data = matches!(kind, SwarmObjectKind::Secret | SwarmObjectKind::Config);
        assert!(is_data || serde_json::from_slice::<serde_json::Value>(content.bytes.reveal()).is_ok());
    }
}

/// Returns requests that create an object of each kind, with the fields of SwarmKit that are read.
pub(crate) fn swarm_seeds() -> Seeds {
    let annotations =
        bytes(1, &[bytes(1, b"web"), bytes(2, &[bytes(1, b"team"), bytes(2, b"shop")].concat())].concat());
    let mount = bytes(8, &[number(1, 1), bytes(2, b"files"), bytes(3, b"/files")].concat());
    let container =
        [bytes(1, b"shop/web:1"), bytes(4, b"serve"), bytes(5, b"A=1"), mount, bytes(12, &bytes(2, b"key"))];
    let task = [bytes(1, &container.concat()), bytes(5, &bytes(1, b"a==b")), bytes(7, &bytes(1, b"net"))].concat();
    let ports = bytes(8, &bytes(2, &[number(2, 1), number(3, 80), number(4, 8080)].concat()));
    let spec = bytes(3, &[annotations, bytes(2, &task), bytes(3, &number(1, 2)), ports].concat());
    let meta =
        bytes(2, &[bytes(1, &number(1, 5)), bytes(3, &[number(1, 1_700_000_000), number(2, 1)].concat())].concat());
    let object = [bytes(1, b"id"), meta, spec, bytes(5, &bytes(3, &bytes(2, b"10.0.0.0/24")))].concat();
    [2, 3, 5, 7, 10].map(|kind| bytes(2, &[number(1, 1), bytes(kind, &object)].concat())).into()
}

/// The path, the stated size and the content of each object, and whether that content is complete.
#[derive(Debug, Default, PartialEq)]
struct Objects(Vec<(Vec<u8>, u64, Vec<u8>, bool)>);

impl Sink for Objects {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.0.push((entry.path.to_vec(), entry.size, Vec::new(), false));
        MemberAction::Read
    }

    fn data(&mut self, chunk: &Chunk) -> ControlFlow<()> {
        self.0.last_mut().expect("an object has begun").2.extend_from_slice(&chunk.bytes);
        ControlFlow::Continue(())
    }

    fn end(&mut self, is_complete: bool) -> ControlFlow<()> {
        self.0.last_mut().expect("an object has begun").3 = is_complete;
        ControlFlow::Continue(())
    }
}

/// Reads the objects of any archive.
pub(crate) fn cluster_objects(data: &[u8]) {
    let data = Bytes::copy_from_slice(data);
    let objects = objects_in(whole(&data));
    for (name, source) in pieces(&data) {
        assert_eq!(objects_in(source), objects, "{name}");
    }

    let Some((objects, digests)) = objects else { return };
    assert!(objects.0.is_sorted_by(|one, next| one.0 < next.0));
    for ((path, size, content, is_complete), digest) in objects.0.iter().zip(digests) {
        assert!(*normalized(path) == **path && path.iter().all(|byte| matches!(byte, b' '..=b'~')), "{path:?}");
        assert!(digest.is_none() || path.starts_with(b"registry/"), "{path:?}");
        if *is_complete {
            assert_eq!(known_size(*size), Some(content.len() as u64));
            assert!(digest.is_none_or(|digest| digest == Sha256::of(content)));
        }
    }
}

type ListedDigests = Vec<Option<[u8; 32]>>;

fn objects_in(source: Box<dyn Source>) -> Option<(Objects, ListedDigests)> {
    let options = ReadOptions { limits: limits(), threads: 1, ..ReadOptions::default() };
    let query = ObjectQuery::new::<&str>(&[], ObjectUse::Search, &Default::default());
    let read = read_objects(Archive::from_source("input", source), &query, &options, &mut KnownSecrets::default());
    let mut digests = Vec::new();
    let walked = read.expect("memory can be read").walk(|objects| {
        digests = objects.iter().map(|object| object.listed().digests?.sha256).collect();
        Objects::default()
    });
    Some((walked.expect("memory can be read").into_parts().1?, digests))
}

pub(crate) fn archive_seeds() -> Seeds {
    let unpacked = |path: &str| {
        let mut tar = Vec::new();
        std::io::copy(&mut flate2::read::GzDecoder::new(&seeds::file(path)[..]), &mut tar).expect("it is gzip");
        tar
    };
    let mut archives =
        ["images-classic", "msr-2.9.18-metadata"].map(|name| unpacked(&format!("corpus/good/{name}.tar.gz"))).to_vec();
    archives.extend(["corpus/good/ucp-mke-3.4.5.tar", "tests/data/parts/etcd.backup.db"].map(seeds::file));
    archives
}
