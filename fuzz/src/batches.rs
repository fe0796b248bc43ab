//! Compares the pipeline of a verification, which checks small members later and on other threads, with a verification
//! that checks each member while it is read, and applies the patterns of the rules to each without a plan.
//!
//! The input is a recipe, because a mutated tar seldom has hundreds of intact members. Its first bytes choose the
//! options, and each further group of bytes adds a run of members.

use std::io::Write as _;

use bytes::Bytes;
use flate2::Compression;
use flate2::write::GzEncoder;
use sha2::{Digest as _, Sha256};
use veritar_core::{KnownSecrets, hex};
use veritar_io::{MemorySource, Source};
use veritar_testkit::tarball::Tarball;
use veritar_verify::{Archive, HashAlgorithms, Outcome, SurveyRequest, VerifyOptions, verify};

use crate::pieces::{Random, pieces};
use crate::seeds::Seeds;

const OPTION_BYTES: usize = 4;
const MAX_RUNS: usize = 24;
const MAX_MEMBERS: usize = 6000;
const KINDS: u8 = 16;

const TABLES: &str = "dtr-backup-v2.9.4/rethink";

pub(crate) fn batches(data: &[u8]) {
    let Some((choices, runs)) = data.split_first_chunk::<OPTION_BYTES>() else { return };
    let mut builder = Builder::default();
    for &[kind, count, variant] in runs.as_chunks::<3>().0.iter().take(MAX_RUNS) {
        // A few runs are long enough to fill several batches, and the queue.
        let count = if count < 252 { usize::from(count % 8) + 1 } else { 300 << (count - 252) };
        for _ in 0..count.min(MAX_MEMBERS.saturating_sub(builder.members)) {
            builder.add(kind % KINDS, variant);
        }
    }
    let mut archive = Bytes::from(builder.tarball.end());
    if choices[3] >= 224 {
        archive.truncate(Random::from(data).below(archive.len()));
    }

    let whole = || Box::new(MemorySource::new(archive.clone()));
    let expected = verification(whole(), *choices, 1, true);
    assert_eq!(expected, verification(whole(), *choices, 3, false), "3 threads");
    let (name, source) = pieces(&archive).pop().expect("there is a split");
    assert_eq!(expected, verification(source, *choices, 1, false), "{name}");
}

pub(crate) fn seeds() -> Seeds {
    let mut seeds = Seeds::new();
    for number in 0..40_u8 {
        let mut random = Random::from(&[number]);
        let mut seed: Vec<u8> = (0..OPTION_BYTES + 3 * 10).map(|_| random.below(252) as u8).collect();
        if number < KINDS {
            seed.extend([number, 253, 0]);
        }
        seeds.push(seed);
    }
    // Images in several roots, of which the limit `references` drops one while later members wait for their results.
    let (images, next_root) = ([2, 7, 0], |host| [11, 0, host]);
    seeds.push([&[0, 4, 91, 0][..], &next_root(1), &images, &next_root(2), &images, &images].concat());
    seeds
}

fn verification(source: Box<dyn Source>, choices: [u8; OPTION_BYTES], threads: usize, streams: bool) -> Outcome {
    let [flags, limit, value, _] = choices;
    let mut options = VerifyOptions::default();
    (options.read.threads, options.read.now) = (threads, None);
    options.read.blobs = flags & 1 == 1;
    if flags & 2 == 2 {
        options.read.hashes = HashAlgorithms::NONE;
    }
    let (limits, value) = (&mut options.read.limits, u64::from(value));
    match limit % 10 {
        0 => (limits.ratio, limits.budget_bytes, limits.ratio_after_bytes) = (1, value << 12, value << 12),
        1 => (limits.ratio, limits.budget_bytes, limits.ratio_after_bytes) = (1, value << 17, value << 17),
        2 => limits.layer_bytes = value << 4,
        3 => limits.probe_bytes = value,
        4 => limits.references = value,
        5 => limits.findings_per_code = value % 4 + 1,
        6 => limits.nested_archives = value % 2,
        7 => limits.roots = value % 4,
        _ => {}
    }
    let survey = SurveyRequest { streams_all_members: streams, ..SurveyRequest::default() };
    let archive = Archive::from_source("input.tar", source);
    verify(archive.collecting(survey), &options, &mut KnownSecrets::default()).expect("memory can be read")
}

#[derive(Default)]
struct Builder {
    tarball: Tarball,
    members: usize,
    rows: usize,
    /// The directory around the registry and the other backups that can be anywhere.
    root: String,
    /// The path and the SHA-256 of the last file.
    last: (String, String),
}

impl Builder {
    /// Adds a member of this `kind`, or the few that belong together. A `variant` of 0 is always intact.
    fn add(&mut self, kind: u8, variant: u8) {
        let (number, root, registry) = (self.members, self.root.clone(), self.registry());
        let text = format!("line {number}\n").repeat(usize::from(variant % 4) + 1).into_bytes();
        match kind {
            0 | 1 => {
                let row = format!(r#"{{"pk":"a/b:{number}","name":"{number}","repository":"a/b","digestPK":"a/b@x"}}"#);
                let table = if kind == 0 { "tags" } else { "properties" };
                self.rows += 1;
                self.file(&format!("{TABLES}/{table}/{}", self.rows - 1), &spoiled(row.into_bytes(), variant));
            }
            2 => self.image(&text, variant),
            3 => self.image(&self.expanding(variant), 0),
            4 => self.file(&format!("man/{number}.1.gz"), &spoiled(gzip(&text), variant)),
            5 => self.file(&format!("log/{number}.gz"), &gzip(&self.expanding(variant))),
            6 => {
                let inner = Tarball::default().file("a.1.gz", &gzip(&text)).file("b", &text).end();
                let suffix = if variant.is_multiple_of(2) { "gz" } else { "tar.gz" };
                self.file(&format!("inner/{number}.{suffix}"), &spoiled(gzip(&inner), variant));
            }
            7 => self.directory(&format!("{registry}/repositories/a/_manifests/tags/{number}/")),
            8 => self.file(&format!("large/{number}"), &vec![b'y'; usize::from(variant % 3) << 16]),
            9 => self.file("SHA256SUMS", &spoiled(format!("{}  {}\n", self.last.1, self.last.0).into_bytes(), variant)),
            10 => self.file(&format!("{}-wal.gz", self.last.0), &gzip(&text)),
            11 => self.root = format!("host{}/", variant % 8),
            12 => {
                let name = if variant % 8 == 7 { format!("._{}", self.rows) } else { self.rows.to_string() };
                self.rows += 1;
                self.file(&format!("{TABLES}/properties/{name}"), if variant.is_multiple_of(2) { b"{}" } else { b"" });
            }
            13 => self.directory(&format!("{registry}/blobs/sha256/{:02x}/{}/", number % 5, sha256(&text))),
            14 => {
                // The third path shows that the others are no image layout, which ends their probes.
                let directory = ["blobs/sha256", "blobs/sha256", "repositories", "base/1"][usize::from(variant % 4)];
                self.file(&format!("{root}{directory}/{}", sha256(&text)), &spoiled(text, variant / 4));
            }
            _ => self.file(&format!("plain/{}", number % 200), &text),
        }
    }

    fn registry(&self) -> String {
        format!("{}docker/registry/v2", self.root)
    }

    /// Returns up to 2 MiB that compress well. Only the first members get that much, so that a run stays short.
    fn expanding(&self, variant: u8) -> Vec<u8> {
        let bytes = if self.members < 100 { usize::from(variant) << 13 } else { usize::from(variant) << 4 };
        format!("{:07}\n", self.members).repeat(bytes / 8 + 1).into_bytes()
    }

    fn image(&mut self, text: &[u8], variant: u8) {
        let tar = Tarball::default().file("file", text).end();
        let layer = spoiled(gzip(&tar), variant);
        let config = format!(r#"{{"rootfs":{{"type":"layers","diff_ids":["sha256:{}"]}}}}"#, sha256(&tar)).into_bytes();
        let part = |kind: &str, blob: &[u8]| {
            let media_type = format!("application/vnd.oci.image.{kind}");
            format!(r#"{{"mediaType":"{media_type}","digest":"sha256:{}","size":{}}}"#, sha256(blob), blob.len())
        };
        let (config_part, layer_part) = (part("config.v1+json", &config), part("layer.v1.tar+gzip", &layer));
        let manifest = format!(r#"{{"schemaVersion":2,"config":{config_part},"layers":[{layer_part}]}}"#).into_bytes();

        let (tag, registry) = (self.members, self.registry());
        for blob in [&layer, &config, &manifest] {
            let digest = sha256(blob);
            let place = if blob == &manifest { "_manifests/revisions" } else { "_layers" };
            let link = format!("sha256:{digest}").into_bytes();
            let content = spoiled(blob.clone(), variant / 16);
            self.file(&format!("{registry}/blobs/sha256/{}/{digest}/data", &digest[..2]), &content);
            self.file(&format!("{registry}/repositories/a/{place}/sha256/{digest}/link"), &link);
        }
        let link = format!("sha256:{}", sha256(&manifest));
        self.file(&format!("{registry}/repositories/a/_manifests/tags/{tag}/current/link"), link.as_bytes());
    }

    fn directory(&mut self, path: &str) {
        self.members += 1;
        self.tarball = std::mem::take(&mut self.tarball).pax(&[("path", path)]).directory("x/");
    }

    fn file(&mut self, path: &str, content: &[u8]) {
        // Large members count for more, so that a run stays short.
        self.members += 1 + content.len() / 1000;
        self.last = (path.chars().take(200).collect(), sha256(content));
        let tarball = std::mem::take(&mut self.tarball);
        self.tarball = if path.len() < 100 {
            tarball.file(path, content)
        } else {
            tarball.pax(&[("path", path)]).file("x", content)
        };
    }
}

/// Damages `content` for three of 16 variants.
fn spoiled(mut content: Vec<u8>, variant: u8) -> Vec<u8> {
    let length = content.len();
    match variant % 16 {
        _ if length < 5 => {}
        13 => content[length / 2] ^= 1,
        14 => content[length - 4] ^= 1,
        15 => content.truncate(length - 5),
        _ => {}
    }
    content
}

fn gzip(content: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
    encoder.write_all(content).and_then(|()| encoder.finish()).expect("memory can be written")
}

fn sha256(content: &[u8]) -> String {
    hex(&Sha256::digest(content))
}
