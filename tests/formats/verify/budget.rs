//! All layers and inner archives of a file share one budget. These tests count work or bytes, never seconds.

use serde_json::json;
use sha2::{Digest as _, Sha256};
use support::random::Random;
use support::shell::Shell;
use support::{at, by_tier, options, program, secrets, whole};
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Limits};
use veritar_rule::RuleSelection;
use veritar_testkit::gzip;
use veritar_testkit::tarball::Tarball;
use veritar_verify::{Archive, Outcome, Verdict, verify};

const KIB: u64 = 1 << 10;

/// Verifies with 1, 2 and 8 threads, and requires the same findings each time.
fn verify_with_any_threads(archive: &[u8], limits: &Limits) -> Outcome {
    let [one, two, eight] = [1, 2, 8].map(|threads| {
        let mut options = options(threads);
        options.rules.extend(veritar_rule::find_built_in(veritar_rule::ARCHIVE_ONLY).cloned());
        options.selection = RuleSelection::AutoOrLast;
        options.read.limits = limits.clone();
        verify(Archive::from_source("backup", whole(archive)), &options, &mut secrets()).unwrap()
    });
    for other in [two, eight] {
        assert_eq!((other.verdict, &other.findings), (one.verdict, &one.findings));
    }
    one
}

fn names_limit(finding: &Finding, limit: &str) -> bool {
    finding.code == &code::LIMIT_REACHED && finding.message.contains(&format!("--limit {limit}="))
}

fn refusals(outcome: &Outcome, limit: &str) -> u64 {
    outcome.findings.iter().filter(|finding| names_limit(finding, limit)).count() as u64
}

/// A compressed tar with a wrong CRC. Only reading all of it shows that, so the findings count how many were read.
fn marked_archive(content_bytes: u64) -> Vec<u8> {
    let mut archive = gzip(&Tarball::default().file("data", &b"ab".repeat(content_bytes as usize / 2)).end());
    let crc = archive.len() - 8;
    archive[crc] ^= 1;
    archive
}

fn marks(outcome: &Outcome) -> u64 {
    let errors = outcome.findings.iter().filter(|finding| finding.severity == Severity::Error);
    errors.filter(|finding| finding.code != &code::LIMIT_REACHED).count() as u64
}

fn copies(archive: &[u8], count: u64) -> Vec<u8> {
    (0..count).fold(Tarball::default(), |tar, index| tar.file(&format!("{index}.tar.gz"), archive)).end()
}

/// Each layer may expand freely to `layer_bytes`, and all together to `budget_bytes`.
fn small_budget(layer_bytes: u64, budget_bytes: u64) -> Limits {
    Limits::default().adjusted(|limits| {
        (limits.ratio, limits.ratio_after_bytes, limits.budget_bytes) = (100, layer_bytes, budget_bytes);
        limits.findings_per_code = 1000;
    })
}

#[test]
fn inner_archives_share_the_decompressed_bytes() {
    for seed in 0..by_tier(3, 100) {
        let mut random = Random::new(seed);
        let inner_bytes = (100 + random.below(200) as u64) * KIB;
        let limits = small_budget(400 * KIB, (400 + random.below(1500) as u64) * KIB);
        let file = gzip(&copies(&marked_archive(inner_bytes), 50));

        let outcome = verify_with_any_threads(&file, &limits);
        let decoded_bytes = marks(&outcome) * inner_bytes;
        let allowed_bytes = limits.budget_bytes + limits.ratio * file.len() as u64;
        assert!(decoded_bytes <= allowed_bytes + inner_bytes, "seed {seed}: {decoded_bytes}");
        // Two rule sets also unpack each of these members, in case it is a layer of an image or a tablespace.
        assert!(4 * decoded_bytes >= limits.budget_bytes, "seed {seed}: {decoded_bytes}");
        assert_eq!(marks(&outcome) + refusals(&outcome, "budget-bytes"), 50, "seed {seed}: {:?}", outcome.findings);
    }
}

/// The output of `docker save` for an image with `count` compressed layers of this size.
fn saved_image(layer_bytes: u64, count: u64) -> Vec<u8> {
    let layer = Tarball::default().file("data", &b"ab".repeat(layer_bytes as usize / 2)).end();
    let hex =
        |bytes: &[u8]| Sha256::digest(bytes).iter().map(|byte| format!("{byte:02x}")).collect::<Vec<_>>().concat();
    let diff_ids = vec![format!("sha256:{}", hex(&layer)); count as usize];
    let config = json!({"architecture": "amd64", "os": "linux", "rootfs": {"type": "layers", "diff_ids": diff_ids}});
    let config = config.to_string();
    let config_name = format!("{}.json", hex(config.as_bytes()));
    let names: Vec<String> = (0..count).map(|index| format!("{index:064x}/layer.tar")).collect();
    let manifest = json!([{"Config": config_name, "RepoTags": ["shop:1"], "Layers": names}]).to_string();

    let layer = gzip(&layer);
    let tar = names.iter().fold(Tarball::default(), |tar, name| tar.file(name, &layer));
    tar.file(&config_name, config.as_bytes()).file("manifest.json", manifest.as_bytes()).end()
}

#[test]
fn image_layers_share_the_decompressed_bytes() {
    let (layer_bytes, count) = (300 * KIB, 30);
    let file = gzip(&saved_image(layer_bytes, count));
    let outcome = verify_with_any_threads(&file, &Limits::default());
    assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);

    let limits = small_budget(400 * KIB, 2000 * KIB);
    let outcome = verify_with_any_threads(&file, &limits);
    assert_eq!(outcome.verdict, Verdict::Inconclusive, "{:?}", outcome.findings);
    let decoded_bytes = (count - refusals(&outcome, "budget-bytes")) * layer_bytes;
    let allowed_bytes = limits.budget_bytes + limits.ratio * file.len() as u64;
    assert!(decoded_bytes <= allowed_bytes + layer_bytes, "{decoded_bytes}: {:?}", outcome.findings);
}

#[test]
fn tiny_inner_archives_are_counted() {
    let limits = Limits::default().adjusted(|limits| (limits.inner_archives, limits.findings_per_code) = (20, 1000));
    let file = gzip(&gzip(&copies(&marked_archive(2), 300)));
    let outcome = verify_with_any_threads(&file, &limits);
    assert!((20..=20 + file.len() as u64 / 4).contains(&marks(&outcome)), "{}", marks(&outcome));
    assert_eq!(marks(&outcome) + refusals(&outcome, "inner-archives"), 300);

    // A thousand archives on three levels, of which none has more than the limit.
    let leaf = gzip(&Tarball::default().file("data", b"x").end());
    let nested = (0..3).fold(leaf, |inner, _| gzip(&copies(&inner, 10)));
    let outcome = verify_with_any_threads(&nested, &limits);
    assert_eq!(outcome.verdict, Verdict::Inconclusive);
    assert!(refusals(&outcome, "inner-archives") > 0, "{:?}", outcome.findings);
}

/// Real archives pay for themselves, so they need nothing of what the limits grant in advance.
#[test]
fn ordinary_inner_archives_need_no_allowance() {
    let mut random = Random::new(1);
    let mut inner = || gzip(&Tarball::default().file("data", &random.bytes(100)).end());
    let tar =
        (0..by_tier(100, 20_000)).fold(Tarball::default(), |tar, index| tar.file(&format!("{index}.tgz"), &inner()));
    let limits = Limits::default().adjusted(|limits| {
        (limits.inner_archives, limits.budget_bytes, limits.ratio_after_bytes) = (1, 64 * KIB, 64 * KIB);
    });
    let outcome = verify_with_any_threads(&tar.end(), &limits);
    assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);
}

/// Several rule sets look into a member that is named like the layer of an image.
#[test]
fn a_member_counts_as_one_inner_archive() {
    let inner = Tarball::default().file("data", b"x").end();
    let tar = (0..200).fold(Tarball::default(), |tar, index| tar.file(&format!("{index}.tar"), &inner));
    let limits = Limits::default().adjusted(|limits| limits.inner_archives = 200);
    let outcome = verify_with_any_threads(&gzip(&gzip(&tar.end())), &limits);
    assert_eq!(outcome.verdict, Verdict::Pass, "{:?}", outcome.findings);
}

#[test]
fn a_sparse_disk_image_is_not_charged_for_its_holes() {
    let shell = Shell::new("truncate -s 20G disk.img; echo end >> disk.img; tar --sparse -czf disk.tar.gz disk.img");
    shell.ok("tar -cf outer.tar disk.tar.gz");
    shell.ok("veritar verify --rules none --limit budget-bytes=1000000 --limit ratio-after-bytes=1000000 outer.tar");
}

/// The logs together are larger than the memory that the kernel grants.
#[test]
fn logs_of_many_databases_are_not_all_kept() {
    if !program("sqlite3") {
        return;
    }
    let shell = Shell::new(
        "sqlite3 live 'pragma journal_mode = wal' 'pragma wal_autocheckpoint = 0' \
           'create table t as select randomblob(3000000)' '.shell cp live db; cp live-wal log'
         for i in $(seq 10 49); do ln db $i.db; ln log $i.db-wal; done
         tar --hard-dereference -cf all.tar ??.db*",
    );
    let limits = "--limit sqlite-log-bytes=16M --limit probe-bytes=4M";
    let verify = "veritar verify --rules none --threads 1 --hash none --archive-hash none";
    let out = shell.ok(&format!("ulimit -d 80000; {verify} {limits} - < all.tar"));
    assert!(out.contains("40 SQLite databases complete"), "{out}");
}

/// The kernel ends the program if a temporary file gets larger than the limit allows.
#[test]
fn salvaging_keeps_no_more_than_its_temporary_space() {
    let megabyte = gzip(&b"ab".repeat(500_000));
    let shell = Shell::new("true");
    shell.write("bomb.gz", &gzip(&gzip(&megabyte.repeat(500))));
    let (code, out, error) =
        shell.run("ulimit -f 2000; veritar list --salvage --limit temporary-bytes=1000000 bomb.gz");
    assert!(
        code == 3 && [&out, &error].iter().any(|text| text.contains("--limit temporary-bytes")),
        "{code}: {out}{error}"
    );
}

#[test]
fn false_starts_use_up_the_work_for_salvaging() {
    let xz = std::fs::read(at("kept/dtr-2.9.4-metadata.tar.xz")).unwrap();
    let xz_block_header = &xz[12..12 + (usize::from(xz[12]) + 1) * 4];
    let zstd_header = b"\x28\xb5\x2f\xfd\x00\x58";
    let mut gzip_member = gzip(b"content");
    gzip_member.truncate(gzip_member.len() - 1);
    gzip_member.push(1);
    let cases: [(&str, &[u8], Vec<u8>); 4] = [
        ("xz", &xz[..12], [xz_block_header, b"\x05\0\0\0"].concat()),
        ("zstd", zstd_header, [b"\x30\0\0", &zstd_header[..]].concat()),
        ("bzip2", b"BZh9", b"1AY&SY\0\0\0\0\0\0".to_vec()),
        ("gzip", b"", gzip_member),
    ];
    for (name, start, false_start) in cases {
        let work = |count: usize| salvage_work(&[start, &false_start.repeat(count)].concat());
        for count in [500, 2000] {
            // The manual allows 64 times the size of the file. The last attempt may overdraw that.
            let allowed = WORK_BYTES + 64 * (start.len() + false_start.len() * count) as u64;
            assert!((1..=allowed + 1024 * KIB).contains(&work(count)), "{name}, {count}: {}", work(count));
        }
    }

    let shell = Shell::new("true");
    shell.write("a.bz2", &[&b"BZh9"[..], &b"1AY&SY\0\0\0\0\0\0".repeat(500)].concat());
    let (_, out, error) = shell.run("veritar list --salvage --limit salvage-work-bytes=1000000 a.bz2");
    assert!([&out, &error].iter().any(|text| text.contains("--limit salvage-work-bytes")), "{out}{error}");
}

/// As by bgzip: many small members, which compress very well. Each is an attempt, but none is a false start.
#[test]
fn small_intact_gzip_members_pay_for_their_salvage() {
    let line = |index| format!("job {index} has finished\n").repeat(1500);
    let count = by_tier(60, 2000);
    let tar =
        (0..count).fold(Tarball::default(), |tar, index| tar.file(&format!("{index}.log"), line(index).as_bytes()));
    let mut file: Vec<u8> = tar.end().chunks(60_000).flat_map(gzip).collect();
    for tenth in [1, 9] {
        let at = file.len() * tenth / 10;
        file[at..at + 20].fill(0);
    }
    let shell = Shell::new("true");
    shell.write("logs.tar.gz", &file);
    let (_, out, error) = shell.run("veritar list --salvage --limit salvage-work-bytes=2M logs.tar.gz");
    assert!(!error.contains("--limit"), "{error}");
    // Each damage touches at most two members of gzip, which have parts of five files.
    assert!(out.lines().filter(|line| line.contains(".log")).count() >= count - 10, "{out}");
}

const WORK_BYTES: u64 = 1024 * KIB;

/// The work that salvaging spends on a file.
fn salvage_work(file: &[u8]) -> u64 {
    use veritar_archive::tar::RawHeader;
    use veritar_envelope::{ArchiveFit, Effort, Proof, SalvageContext, Salvaged, TrustPolicy, open_salvaged};

    let limits = Limits::default().adjusted(|limits| limits.salvage_work_bytes = WORK_BYTES);
    let mut context = SalvageContext {
        openssl_enc: None,
        effort: Effort::new(file.len(), &limits),
        limits: limits.clone(),
        trust: &TrustPolicy::default(),
        secrets: &mut secrets(),
        is_header: &RawHeader::is_header,
        is_content: &RawHeader::is_header,
        is_complete_backup: &|_, _| false,
        read_archive: &|_, _| ArchiveFit { is_intact: false, members: 0 },
    };
    open_salvaged(Salvaged::from_file(file.to_vec().into(), Proof::default(), &limits), &mut context).unwrap();
    context.effort.spent()
}

#[test]
fn a_deep_directory_with_a_cycle_is_searched_once() {
    let shell = Shell::new(
        "deep=$(printf 'd/%.0s' $(seq 1000)); mkdir -p $deep; echo x > x; tar -cf ${deep}a.tar x; ln -s $PWD/d ${deep}up",
    );
    assert_eq!(shell.lines("veritar verify --rules none --format jsonl d").len(), 1);
}

#[test]
fn paths_in_cpio_have_the_limits_of_paths_in_tar() {
    if !program("cpio") {
        return;
    }
    let shell = Shell::new(
        "mkdir -p a/b/c; echo x > a/b/c/file-with-a-long-name; tar -cf a.tar a; find a | cpio --quiet -o -H newc > a.cpio",
    );
    for (limit, finding) in [
        ("path-bytes=20", "error[limit/reached]"),
        ("path-depth=2", "error[limit/reached]"),
        ("path-bytes-warn=20", "[tar/long-path]"),
    ] {
        for archive in ["a.tar", "a.cpio"] {
            let (code, out, _) =
                shell.run(&format!("veritar verify --rules none --fail-on warning --limit {limit} {archive}"));
            assert!(code != 0 && out.contains(finding), "{archive}, {limit}: {code}\n{out}");
        }
    }
}
