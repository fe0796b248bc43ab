//! Measures the complete verification of archives in memory: plain, compressed and encrypted.
//!
//! Each format runs with one and with two threads. Criterion compares the times with those of the previous run.

#![expect(clippy::unwrap_used, reason = "a benchmark may panic if it cannot generate its data")]

#[path = "data/archive.rs"]
mod archive;

use std::hint::black_box;
use std::io::Write as _;
use std::sync::Arc;

use bytes::Bytes;
use criterion::{BenchmarkId, Criterion, Throughput, criterion_group, criterion_main};
use sequoia_openpgp as pgp;
use sha2::{Digest as _, Sha256};
use veritar_core::{KnownSecrets, Limits, Secret, hex};
use veritar_io::MemorySource;
use veritar_rule::{RuleSelection, find_built_in, parse_rules};
use veritar_verify::{Archive, ReadOptions, VerifyOptions, verify};

use archive::Seed;

const PASSPHRASE: &str = "benchmark";

/// A path that is recognised as DTR, but read by no probe.
fn path(index: usize) -> String {
    format!("dtr-backup-v2.9.4-online/other/{index}")
}

fn tar_of(members: usize, member_bytes: usize) -> Vec<u8> {
    archive::write(Vec::new(), std::iter::repeat_n(member_bytes, members), path).unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn encrypt(bytes: &[u8]) -> pgp::Result<Vec<u8>> {
    use pgp::serialize::stream::{Encryptor, LiteralWriter, Message};
    let mut encrypted = Vec::new();
    let message = Message::new(&mut encrypted);
    let message = Encryptor::with_passwords(message, [PASSPHRASE]).build()?;
    let mut literal = LiteralWriter::new(message).build()?;
    literal.write_all(bytes)?;
    literal.finalize()?;
    Ok(encrypted)
}

fn options(threads: usize) -> VerifyOptions {
    VerifyOptions { read: ReadOptions { threads, ..ReadOptions::default() }, ..VerifyOptions::default() }
}

/// Factor for the size of the data: 1 if the benchmarks are only tested, else 64.
fn scale() -> usize {
    let is_test = std::env::args().any(|argument| argument == "--test")
        || !std::env::args().any(|argument| argument == "--bench");
    if is_test { 1 } else { 64 }
}

fn whole(criterion: &mut Criterion) {
    let scale = scale();
    for (shape, tar) in [("large", tar_of(4 * scale, 256 << 10)), ("small", tar_of(800 * scale, 1 << 10))] {
        let mut group = criterion.benchmark_group(format!("verify/{shape}"));
        group.sample_size(10).throughput(Throughput::Bytes(tar.len() as u64));
        let forms = [("tar", tar.clone()), ("tar.gz", gzip(&tar)), ("tar.pgp", encrypt(&tar).unwrap())];
        for (form, bytes) in forms {
            let bytes = Bytes::from(bytes);
            for threads in [1, 2] {
                let options = options(threads);
                group.bench_with_input(BenchmarkId::new(form, threads), &bytes, |bencher, bytes| {
                    bencher.iter(|| {
                        let source = MemorySource::new(bytes.clone());
                        let mut secrets = KnownSecrets {
                            passphrases: vec![Secret::new(PASSPHRASE.as_bytes().to_vec())],
                            ..KnownSecrets::default()
                        };
                        let outcome = verify(Archive::from_source("bench", Box::new(source)), &options, &mut secrets);
                        black_box(outcome.map(|outcome| outcome.inventory.entries)).ok()
                    });
                });
            }
        }
        group.finish();
    }
}

/// Registry storage with blobs named by their digest.
fn registry(blobs: usize, blob_bytes: usize) -> Vec<u8> {
    let mut seed = Seed(7);
    let mut builder = tar::Builder::new(Vec::new());
    for _ in 0..blobs {
        let content = seed.content(blob_bytes);
        let name = hex(&Sha256::digest(&content));
        let mut header = tar::Header::new_ustar();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        let path = format!("docker/registry/v2/blobs/sha256/{}/{name}/data", &name[..2]);
        builder.append_data(&mut header, path, &content[..]).unwrap();
    }
    builder.into_inner().unwrap()
}

/// A rule set for the same members without probes.
const UNPROBED: &str = r#"
schema = 1
id = "unprobed"
title = "blobs, without probes"
product = "registry"
[[entry]]
id = "blobs"
path = "**/blobs/sha256/*/*/data"
why = "images need their blobs"
"#;

/// Measures the cost of probes: the same archive with and without them.
fn probed(criterion: &mut Criterion) {
    let scale = scale();
    let plain = Arc::new(parse_rules("unprobed.toml", UNPROBED, &Limits::default()).unwrap());
    let probing = Arc::clone(find_built_in("dtr-images").unwrap());
    let tar = Bytes::from(registry(4 * scale, 1 << 20));
    let mut group = criterion.benchmark_group("verify/registry");
    group.sample_size(10).throughput(Throughput::Bytes(tar.len() as u64));
    for (name, set) in [("by-paths", plain), ("probed", probing)] {
        for threads in [1, 2] {
            let options =
                VerifyOptions { rules: vec![Arc::clone(&set)], selection: RuleSelection::Named, ..options(threads) };
            group.bench_with_input(BenchmarkId::new(name, threads), &tar, |bencher, bytes| {
                bencher.iter(|| {
                    let archive = Archive::from_source("bench", Box::new(MemorySource::new(bytes.clone())));
                    let outcome = verify(archive, &options, &mut KnownSecrets::default());
                    black_box(outcome.map(|outcome| outcome.inventory.entries)).ok()
                });
            });
        }
    }
    group.finish();
}

criterion_group!(benches, whole, probed);
criterion_main!(benches);
