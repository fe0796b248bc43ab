//! Every limit can be reached, and the finding names it.

use std::collections::BTreeSet;

use support::{ENCRYPTED_UCP, corpus, options, secrets};
use veritar_core::Limits;
use veritar_core::code::{self, Code};
use veritar_envelope::Integrity;
use veritar_io::MemorySource;
use veritar_rule::{RuleSelection, parse_rules};
use veritar_testkit::cases::with_checksum;
use veritar_testkit::depth::gnu_sparse;
use veritar_testkit::tarball::{Header, Tarball, octal};
use veritar_verify::{Archive, Outcome, Verdict, verify};

fn verify_with_limit(archive: Archive, limit: &str, value: u64) -> Outcome {
    let mut options = options(2);
    options.read.limits.set(limit, value).unwrap();
    verify(archive, &options, &mut secrets()).unwrap()
}

fn corpus_archive(name: &str) -> Archive {
    Archive::at(&corpus().join(name))
}

fn in_memory(bytes: Vec<u8>) -> Archive {
    Archive::from_source("made", Box::new(MemorySource::new(bytes)))
}

/// An old GNU sparse member with five regions, the last one in a further block.
fn sparse() -> Vec<u8> {
    let regions: Vec<(u64, u64)> = (0..4).map(|index| (index * 8, 2)).collect();
    let mut block = gnu_sparse("sparse", &regions, 64);
    block[482] = 1;
    let mut more = [0; 512];
    more[..11].copy_from_slice(&octal(64));
    more[12..23].copy_from_slice(&octal(0));
    let mut tar = Tarball::default();
    tar.0.extend_from_slice(&with_checksum(block));
    tar.0.extend_from_slice(&more);
    tar.content(b"{\"a\":1}").end()
}

/// An OpenPGP message whose passphrase needs Argon2 with 2 GiB of memory. The content is garbage.
fn argon2() -> Vec<u8> {
    let mut packet = vec![4, 9, 4];
    packet.extend_from_slice(&[7; 16]);
    packet.extend_from_slice(&[1, 4, 21]);
    let mut message = vec![0xC3, u8::try_from(packet.len()).unwrap()];
    message.extend_from_slice(&packet);
    message.extend_from_slice(&[0xD2, 101, 1]);
    message.extend_from_slice(&[0xA5; 100]);
    message
}

/// An OpenPGP message in AEAD chunks of 2 KiB. The content is garbage.
fn aead_chunks() -> Vec<u8> {
    let mut message = vec![0xC3, 4, 4, 9, 0, 8, 0xD2, 100, 2, 9, 2, 5];
    message.extend_from_slice(&[0xA5; 96]);
    message
}

#[test]
fn every_limit_can_be_reached() {
    let dtr = "good/dtr-2.9.4-metadata.tar";
    let swarm = "kept/swarm-20.10.24.tgz";
    let cases: Vec<(&str, u64, Archive, &Code)> = vec![
        ("extension-bytes", 10, corpus_archive("odd/pax-long-name.tar"), &code::LIMIT_REACHED),
        ("extension-headers", 1, corpus_archive("bad/pax-twice.tar"), &code::LIMIT_REACHED),
        ("group-numbers", 1, corpus_archive("good/dtr-2.9.4-metadata.tar"), &code::LIMIT_REACHED),
        ("evidence", 1, corpus_archive("good/ucp-mke-3.4.5.tar"), &code::LIMIT_REACHED),
        ("sparse-regions", 4, in_memory(sparse()), &code::LIMIT_REACHED),
        ("path-bytes-warn", 30, corpus_archive(dtr), &code::TAR_LONG_PATH),
        ("path-bytes", 30, corpus_archive(dtr), &code::LIMIT_REACHED),
        ("path-depth", 2, corpus_archive(dtr), &code::LIMIT_REACHED),
        ("layers", 1, corpus_archive("good/ucp-mke-3.4.5.tar.gz.pgp"), &code::LIMIT_REACHED),
        ("openpgp-nesting", 1, corpus_archive(ENCRYPTED_UCP), &code::LIMIT_REACHED),
        ("openpgp-session-keys", 0, corpus_archive("good/ucp-mke-3.4.5.tar.pgp"), &code::LIMIT_REACHED),
        ("openpgp-chunk-bytes", 1 << 10, in_memory(aead_chunks()), &code::LIMIT_REACHED),
        ("openpgp-packet-bytes", 4, corpus_archive("good/ucp-mke-3.4.5.tar.pgp"), &code::LIMIT_REACHED),
        ("ratio-after-bytes", 0, corpus_archive(swarm), &code::LIMIT_REACHED),
        ("output-bytes", 1000, corpus_archive(swarm), &code::LIMIT_REACHED),
        ("decoder-memory", 4095, corpus_archive("kept/dtr-2.9.4-metadata.tar.zst"), &code::LIMIT_REACHED),
        ("decoder-memory", 4095, corpus_archive("kept/dtr-2.9.4-metadata.tar.xz"), &code::LIMIT_REACHED),
        ("decoder-memory", 4095, corpus_archive("kept/dtr-2.9.4-metadata.tar.lz"), &code::LIMIT_REACHED),
        ("findings-per-code", 1, corpus_archive("bad/ucp-without-key.tar.gz"), &code::RULE_MISSING),
        ("unique-paths", 3, corpus_archive("good/ucp-mke-3.4.5.tar"), &code::LIMIT_REACHED),
        ("symlink-bytes", 100, corpus_archive("bad/symlink-outside.tar"), &code::LIMIT_REACHED),
        ("symlink-steps", 1, corpus_archive("bad/symlink-chain-outside.tar"), &code::ENTRY_LINK_LOOP),
        ("roots", 0, corpus_archive("kept/registry-2.8.2.tar"), &code::LIMIT_REACHED),
        ("sqlite-pages", 1, corpus_archive("good/shop.db.gz"), &code::LIMIT_REACHED),
        ("layer-bytes", 0, corpus_archive("good/images-classic.tar.gz"), &code::IMAGE_NOT_UNPACKED),
        ("argon2-bytes", 1 << 30, in_memory(argon2()), &code::LIMIT_REACHED),
    ];
    let mut covered: BTreeSet<&str> = cases.iter().map(|(limit, ..)| *limit).collect();
    for (limit, value, archive, expected) in cases {
        let name = archive.name().to_owned();
        let outcome = verify_with_limit(archive, limit, value);
        let found = outcome.findings.iter().find(|finding| finding.code == expected);
        let found = found.unwrap_or_else(|| panic!("{limit}={value} on {name}: {:?}", outcome.findings));
        if expected == &code::LIMIT_REACHED {
            assert!(
                found.message.contains(&format!("--limit {limit}")) || limit == "ratio-after-bytes",
                "{}",
                found.message
            );
            assert_ne!(outcome.verdict, Verdict::Pass, "{limit}={value} on {name}");
        }
    }
    // Covered by other tests: below, and in `tar`, `cpio`, `rule`, `rules_init`, `diff`, `nested`, `probe` and
    // `rehearse`.
    covered.extend(["hole-bytes", "ratio", "rule-file-bytes", "nested-archives", "bbolt-pages", "bbolt-overlaps"]);
    // `probe::sqlite_logs` reaches this one.
    covered.extend(["sqlite-log-bytes"]);
    // `budget` and `parity::invalid` reach these.
    covered.extend(["budget-bytes", "inner-archives", "temporary-bytes", "salvage-work-bytes", "par2-growth-bytes"]);
    covered.extend(["probe-bytes", "references", "certificates", "raft-held-bytes", "draft-bytes", "checksum-bytes"]);
    covered.extend(["compared-bytes", "extracted-members", "extracted-bytes", "hard-link-bytes"]);
    // `deferred_members_stop_at_their_limit` reaches this one.
    covered.extend(["deferred-bytes"]);
    let all: BTreeSet<&str> = Limits::ALL.iter().map(|(name, ..)| *name).collect();
    assert_eq!(covered, all);
}

#[test]
fn deferred_members_stop_at_their_limit() {
    let directory = support::scratch();
    let target = directory.path().join("restored");
    let mut options = veritar::ExtractOptions::default();
    options.read.limits.set("deferred-bytes", 1000).unwrap();
    let archive = corpus_archive("kept/registry-2.8.2.tar");
    let error = veritar::extract(archive, &target, &options, &mut veritar::KnownSecrets::default()).unwrap_err();
    assert!(error.to_string().contains("--limit deferred-bytes"), "{error}");
    assert!(!target.exists());
}

#[test]
fn probes_stop_at_their_limits() {
    let inspect = r#"
schema = 1
id = "dumps"
title = "inspect dumps"
product = "ucp"
versions = "3"
[detect]
any = ["*.json"]
[[entry]]
id = "dumps"
path = "*.json"
probe = "docker-inspect"
why = "each tells how its container was set up"
"#;
    let registry = support::registry::RULES;
    for (limit, name, rules, enough, too_few, expected) in [
        ("probe-bytes", "good/ucp-mke-3.4.5.tar", inspect, 16 << 10, 1 << 10, &code::PROBE_TOO_LARGE),
        ("references", "kept/registry-2.8.2.tar", registry, 200, 10, &code::LIMIT_REACHED),
    ] {
        let verify_with = |value| {
            let mut options = options(2);
            options.rules = vec![std::sync::Arc::new(parse_rules("own.toml", rules, &Limits::default()).unwrap())];
            options.selection = RuleSelection::Named;
            options.read.limits.set(limit, value).unwrap();
            verify(corpus_archive(name), &options, &mut secrets()).unwrap()
        };
        let outcome = verify_with(enough);
        assert_eq!(outcome.verdict, Verdict::Pass, "{limit}={enough}: {:?}", outcome.findings);
        let outcome = verify_with(too_few);
        assert_eq!(outcome.verdict, Verdict::Inconclusive, "{limit}={too_few}");
        let found = outcome.findings.iter().find(|finding| finding.code == expected);
        let found = found.unwrap_or_else(|| panic!("{limit}={too_few}: {:?}", outcome.findings));
        assert!(found.message.contains(&format!("--limit {limit}")), "{}", found.message);
    }
}

#[test]
fn ratio_limit_stops_decompression() {
    // gzip compresses zeros to about a thousandth.
    let bytes: u64 = support::by_tier(64, 256) << 20;
    let mut tar = Tarball::default().header(&Header { name: b"zeros", size: octal(bytes), ..Header::default() });
    tar.0.extend_from_slice(&vec![0; usize::try_from(bytes).unwrap()]);
    let packed = veritar_testkit::gzip(&tar.end());
    let verify_with_ratio = |ratio, ratio_after_bytes| {
        let mut options = options(2);
        options.read.limits.ratio = ratio;
        options.read.limits.ratio_after_bytes = ratio_after_bytes;
        verify(in_memory(packed.clone()), &options, &mut secrets()).unwrap()
    };
    let stopped = verify_with_ratio(900, 1 << 16);
    assert!(
        stopped
            .findings
            .iter()
            .any(|finding| finding.code == &code::LIMIT_REACHED && finding.message.contains("--limit ratio"))
    );
    assert!(stopped.inventory.content_bytes > 0);
    // Zeros of an ordinary size pass, whatever their ratio.
    for complete in [verify_with_ratio(1_100, 0), verify_with_ratio(10, Limits::default().ratio_after_bytes)] {
        assert!(
            !complete.findings.iter().any(|finding| finding.code == &code::LIMIT_REACHED),
            "{:?}",
            complete.findings
        );
        assert_eq!(complete.layers[0].integrity, Some(Integrity::Verified));
    }
}

#[test]
fn counts_findings_past_the_limit() {
    let mut options = options(1);
    options.read.limits.set("path-bytes-warn", 10).unwrap();
    options.read.limits.set("findings-per-code", 5).unwrap();
    let outcome = verify(corpus_archive("kept/registry-2.8.2.tar"), &options, &mut secrets()).unwrap();
    let count = |code: &Code| outcome.findings.iter().filter(|finding| finding.code == code).count();
    assert_eq!(count(&code::TAR_LONG_PATH), 5);
    // All 71 paths exceed 10 bytes.
    let note = outcome.findings.iter().find(|finding| finding.code == &code::LIMIT_FINDINGS).unwrap();
    assert!(note.message.starts_with("66 more tar/long-path"), "{}", note.message);
}
