//! Measures how many members per second the tar walk skips.

#![expect(clippy::unwrap_used, reason = "a benchmark may panic if it cannot generate its data")]

use std::hint::black_box;

use bytes::Bytes;
use criterion::{Criterion, Throughput, criterion_group, criterion_main};
use veritar_archive::{MemberAction, Sink, WalkOptions, walk_tar};
use veritar_core::{Depth, Entry, Limits};
use veritar_io::MemorySource;

struct Count(u64);

impl Sink for Count {
    fn entry(&mut self, entry: &Entry<'_>) -> MemberAction {
        self.0 += entry.path.len() as u64;
        MemberAction::Skip
    }
}

fn archive(members: usize) -> Vec<u8> {
    let mut builder = tar::Builder::new(Vec::new());
    for index in 0..members {
        let mut header = tar::Header::new_gnu();
        header.set_size(1200);
        header.set_mode(0o600);
        builder.append_data(&mut header, format!("some/folder/{index}"), &[b'x'; 1200][..]).unwrap();
    }
    builder.into_inner().unwrap()
}

fn frames(criterion: &mut Criterion) {
    const MEMBERS: usize = 10_000;
    let bytes = Bytes::from(archive(MEMBERS));
    let mut group = criterion.benchmark_group("frames");
    group.throughput(Throughput::Elements(MEMBERS as u64));
    group.bench_function("hop", |bencher| {
        bencher.iter(|| {
            let mut source = MemorySource::new(bytes.clone());
            let mut count = Count(0);
            let summary = walk_tar(
                &mut source,
                WalkOptions { limits: &Limits::default(), depth: Depth::default(), salvage: false },
                &mut count,
            );
            black_box((summary.map(|summary| summary.counts.members).ok(), count.0))
        });
    });
    group.finish();
}

criterion_group!(benches, frames);
criterion_main!(benches);
