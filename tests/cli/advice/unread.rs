//! A path in a place that was not read is unknown, and never absent.

use proptest::prelude::*;
use serde_json::Value;
use support::shell::Shell;

const FILES: usize = 6;

/// Writes `b/site-2026-03-01.SUFFIX`, and returns the name for the next night.
fn first_night(suffix: &str) -> (Shell, String) {
    let shell = Shell::new(&format!(
        "mkdir site b; for n in $(seq {FILES}); do seq ${{n}}000 ${{n}}200 > site/file$n; done
         tar --sort=name --blocking-factor=1 -caf b/site-2026-03-01.{suffix} site"
    ));
    (shell, format!("b/site-2026-03-02.{suffix}"))
}

fn json(shell: &Shell, command: &str) -> (i32, Value) {
    let (exit, out, _) = shell.run(&format!("veritar {command} --format json"));
    (exit, serde_json::from_str(&out).unwrap_or_default())
}

#[derive(Debug, Clone, Copy)]
enum Damage {
    Truncation,
    FlippedBit,
    ZeroedBlocks,
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 40, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn damage_never_makes_a_file_absent(
        suffix in prop::sample::select(&["tar", "tar.gz"][..]),
        damage in prop::sample::select(&[Damage::Truncation, Damage::FlippedBit, Damage::ZeroedBlocks][..]),
        position: prop::sample::Index,
        is_at_block: bool,
    ) {
        let (shell, damaged) = first_night(suffix);
        let intact = damaged.replace("-02", "-01");
        let mut bytes = shell.read(&intact);
        let position = position.index(bytes.len());
        let position = if is_at_block { position - position % 512 } else { position };
        match damage {
            Damage::Truncation => bytes.truncate(position.max(1)),
            Damage::FlippedBit => bytes[position] ^= 4,
            Damage::ZeroedBlocks => bytes[position..].iter_mut().take(1024).for_each(|byte| *byte = 0),
        }
        shell.write(&damaged, &bytes);
        if shell.run(&format!("veritar verify --allow-unknown --fail-on warning {damaged}")).0 == 0 {
            return Ok(());
        }

        // An end marker with only one of its blocks is a warning, because no member can be missing.
        let fails = shell.run(&format!("veritar verify --allow-unknown {damaged}")).0 != 0;
        let real_paths = shell.ok(&format!("tar -tf {intact}"));
        for sides in [format!("{intact} {damaged}"), format!("{damaged} {intact}")] {
            let (exit, diff) = json(&shell, &format!("diff {sides}"));
            // Damage in a compressed stream can also make up a name, if the checksum of its header stays the same.
let is_real = |difference: &Value| {
    let path = difference["old"]["path"].as_str().or(difference["new"]["path"].as_str());
    path.is_some_and(|path| real_paths.lines().any(|real| real.trim_end_matches('/') == path))
};
let is_absence = |difference: &&Value| difference["change"] != "changed" && is_real(difference);
            prop_assert_eq!(diff["differences"].as_array().into_iter().flatten().find(is_absence), None);
            prop_assert!(exit != 0 || !fails);
        }
        let (_, directory, _) = shell.run(&format!("veritar diff {damaged} site --since now"));
        prop_assert!(!directory.contains("missing"), "{}", directory);
        for nested in ["", "--nested"] {
            let (_, found, _) = shell.run(&format!("veritar find 'file*' b {nested}"));
            prop_assert!(found.contains("file1") && !found.contains("removed"), "{}", found);
        }
        shell.ok(&format!("cp {damaged} inner.{suffix}; tar -cf outer.tar inner.{suffix}"));
        shell.ok(&format!(
            "mkdir c; mv outer.tar c/o-2026-03-02.tar; cp {intact} inner.{suffix}; tar -cf c/o-2026-03-01.tar inner.*
             cp c/*02.tar outer.tar"
        ));
        let (_, found, _) = shell.run("veritar find 'file*' c --nested");
        prop_assert!(found.contains("file1") && !found.contains("removed"), "{}", found);
        let top = format!("{damaged} --require site/file{FILES}");
        let inner = format!("outer.tar --require 'inner.{suffix}!site/file{FILES}'");
        for arguments in [top, inner] {
            let (_, report, _) = shell.run(&format!("veritar verify {arguments}"));
            prop_assert!(!report.contains("rule/missing"), "{}", report);
        }
    }
}

#[test]
fn a_real_removal_is_still_reported() {
    let (shell, second) = first_night("tar");
    shell.ok(&format!("rm site/file2; tar -cf {second} site; tar -cf outer.tar -C b ."));
    assert!(shell.run("veritar diff b/*").1.contains("removed  site/file2"));
    for nested in ["", "--nested"] {
        assert!(shell.ok(&format!("veritar find file2 b {nested}")).contains("removed"));
    }
    let (exit, report, _) = shell.run("veritar verify outer.tar --require 'site-2026-03-02.tar!site/file2'");
    assert!(exit == 1 && report.contains("rule/missing"), "{report}");
}

#[test]
fn an_inner_tar_without_its_end_proves_no_removal() {
    let (shell, _) = first_night("tar");
    shell.ok("mkdir c; cp b/* inner.tar; tar -cf c/o-2026-03-01.tar inner.tar
        head -c 2048 b/* > inner.tar; tar -cf c/o-2026-03-02.tar inner.tar
        for n in 1 2; do veritar list c/*$n.tar --nested --format jsonl > $n.jsonl; done");
    assert!(!shell.ok("veritar find file2 c --nested").contains("removed"));
    assert!(shell.run("veritar diff 1.jsonl 2.jsonl").1.contains("unknown  inner.tar!site/file2"));
}

#[test]
fn diff_lists_unknown_files_and_fails() {
    let (shell, second) = first_night("tar");
    // The cut is behind the directory and the first file.
    shell.ok(&format!("head -c 2048 b/* > cut; mv cut {second}; veritar list {second} --format jsonl --hash sha256 > cut.jsonl || true"));
    for new in [&*second, "cut.jsonl"] {
        let (exit, diff) = json(&shell, &format!("diff b/*01.tar {new}"));
        assert_eq!((exit, diff["unknown"].as_array().unwrap().len()), (1, FILES - 1), "{diff}");
    }
}

#[test]
fn a_nested_listing_only_knows_about_its_own_inner_archives() {
    let (shell, _) = first_night("tar");
    let save = "tar -cf outer.tar inner.tar; veritar list outer.tar --nested --format jsonl --hash sha256";
    shell.ok(&format!("cp b/* inner.tar; {save} > old.jsonl; veritar diff old.jsonl outer.tar"));
    shell.ok(&format!("tar --delete -f inner.tar site/file2; {save} > new.jsonl"));
    assert!(shell.run("veritar diff old.jsonl new.jsonl").1.contains("removed  inner.tar!site/file2"));
    let (_, unopened, _) = shell.run("veritar diff old.jsonl outer.tar");
    assert!(unopened.contains("unknown  inner.tar!site/file2") && !unopened.contains("removed"), "{unopened}");
}

#[test]
fn an_inner_archive_that_was_not_opened_is_inconclusive() {
    let (shell, _) = first_night("tar");
    shell.write("inner.tar.gpg", &veritar_testkit::encrypt(&shell.read("b/site-2026-03-01.tar")));
    shell.ok("cp b/* plain.tar; mkdir c; tar -cf c/outer.tar inner.tar.gpg plain.tar");
    for options in ["--require 'inner.tar.gpg!site/file1'", "--require 'plain.tar!site/file1' --skip-content plain.tar"]
    {
        shell.fails(&format!("veritar verify c/outer.tar {options} >&2"), 3, &["cannot be decided"]);
    }
}

#[test]
fn list_salvages_and_opens_inner_archives_at_once() {
    let (shell, _) = first_night("tar");
    shell.ok("cp b/* inner.tar; tar -cf outer.tar site/file1 site/file2 inner.tar");
    shell.ok("printf XXXX | dd of=outer.tar bs=1 seek=1540 conv=notrunc");
    shell.fails("veritar list outer.tar", 1, &["--salvage"]);
    let listing = shell.fails("veritar list outer.tar --salvage --nested --format names", 1, &[]);
    assert!(listing.contains("inner.tar!site/file6"), "{listing}");
}

#[test]
fn find_takes_every_digest_of_a_file() {
    let (shell, _) = first_night("tar");
    shell.ok("{ echo sha256,note; sha256sum site/file[12] | cut -c -64 | paste -sd';'; } > list");
    let (_, found, warnings) = shell.run("veritar find --digest list b");
    assert!(found.contains("file1") && found.contains("file2") && !found.contains("file3"), "{found}");
    assert!(warnings.contains("1 line without a digest"), "{warnings}");
}
