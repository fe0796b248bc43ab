//! `verify` leaves out the digests that nothing uses, and no report may show a difference.

use regex::Regex;
use support::by_tier;
use support::shell::Shell;

#[test]
fn every_report_of_the_corpus_equals_that_of_a_run_with_all_digests() {
    let shell = Shell::new(concat!("ln -s ", env!("CARGO_MANIFEST_DIR"), "/corpus ."));
    let times = Regex::new(r#"\d{4}-\d\d-\d\d[T ][\d:.]+|time="[\d.]+"|seconds\S* ?[\d.e-]+|_seconds\{.*"#).unwrap();
    let formats = by_tier("junit", "text json jsonl junit sarif github prometheus html").split(' ');
    let options = formats.map(|format| format!("--format {format}")).chain(["-q", "-v"].map(str::to_owned));
    let archives = by_tier("corpus/good/swarm*.tgz corpus/bad/[di]*.tar", "corpus/");
    let piped = options.map(|option| format!("veritar verify {archives} --at 2026-01-01 {option}"));
    let single = "veritar verify corpus/good/ucp-mke-3.4.5.tar";
    let others = [single.to_owned(), format!("script -qec 'stty cols 80 rows 24; {single}' /dev/null")];

    for command in piped.chain(others) {
        let report = |setting: &str| {
            let (code, out, _) = shell.run(&format!("{setting} {command}"));
            assert!(code <= 1 && out.contains(".tar"), "{command}: {code}");
            (code, times.replace_all(&out, "").into_owned())
        };
        let (needed, all) = (report(""), report("VERITAR_HASH=sha256"));
        let difference = needed.1.lines().zip(all.1.lines()).find(|(needed, all)| needed != all);
        assert!(needed == all, "{command}: {difference:?}");
    }
}

#[test]
fn a_quiet_run_still_compares_checksums_beside_and_inside_the_archive() {
    let shell =
        Shell::new("seq 900 > data; sha256sum data > SHA256SUMS; tar -cf a.tar data SHA256SUMS; tar -cf b.tar data");
    shell.ok("rm SHA256SUMS; sha256sum b.tar > b.tar.sha256; veritar verify -q --fail-on warning --allow-unknown a.tar b.tar");
    for archive in ["a.tar", "b.tar"] {
        shell.ok(&format!("printf X | dd of={archive} bs=1 seek=900 conv=notrunc"));
        shell.fails(&format!("veritar verify -q --fail-on warning --allow-unknown {archive}"), 1, &[]);
    }
}
