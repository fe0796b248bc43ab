//! Checksum lists that no rule asks for: veritar reports exactly those files that `sha256sum --check` rejects.

use std::collections::BTreeSet;

use serde_json::Value;
use support::random::Random;
use support::shell::Shell;
use support::{by_tier, program};

/// Commands that write a list for the files in `data`, each with the command that checks the list.
const LISTS: [(&str, &str); 6] = [
    ("sha256sum $PWD/data/*/* > data/SHA256SUMS", "sha256sum --check data/SHA256SUMS"),
    ("cd data; sha256sum */* > SHA256SUMS", "cd data; sha256sum --check SHA256SUMS"),
    ("cd data; sha256sum --tag */* > Backup.SHA256", "cd data; sha256sum --check Backup.SHA256"),
    ("sha256sum data/*/* > data/sha256sums.txt", "sha256sum --check data/sha256sums.txt"),
    ("cd data/a; sha256sum * > ../x; mv ../x a.sha256", "cd data/a; sha256sum --check a.sha256"),
    // This list names itself.
    (
        "cd data; touch SHA256SUMS; find . -type f | xargs sha256sum > SHA256SUMS",
        "cd data; sha256sum --check SHA256SUMS",
    ),
];

/// Returns the verdict, and the findings of the area `checksum`.
fn verify(shell: &Shell, arguments: &str) -> (String, Vec<Value>) {
    let (_, report, error) = shell.run(&format!("veritar verify --format json {arguments}"));
    let report: Value = serde_json::from_str(&report).unwrap_or_else(|_| panic!("{error}"));
    let is_about_checksums = |finding: &&Value| finding["code"].as_str().unwrap().starts_with("checksum/");
    let findings = report["archives"][0]["findings"].as_array().unwrap().iter().filter(is_about_checksums);
    (report["verdict"].as_str().unwrap().to_owned(), findings.cloned().collect())
}

fn file_name(path: &str) -> String {
    path.rsplit('/').next().unwrap().to_owned()
}

fn summary(findings: &[Value]) -> Vec<(&str, &str)> {
    findings.iter().map(|finding| (finding["code"].as_str().unwrap(), finding["severity"].as_str().unwrap())).collect()
}

#[test]
fn changed_files_are_those_that_sha256sum_rejects() {
    let mut changed_files = 0;
    for seed in 0..by_tier(8, 120) {
        let mut random = Random::new(seed);
        let (write_list, check_list) = LISTS[usize::try_from(seed).unwrap() % LISTS.len()];
        let shell = Shell::new("mkdir -p data/a data/b");
        let paths: Vec<String> = (0..6).map(|index| format!("data/{}/file{index}", ["a", "b"][index % 2])).collect();
        for path in &paths {
            let size = 100 + random.below(3_000);
            shell.write(path, &[b"text ".to_vec(), random.bytes(size)].concat());
        }
        shell.ok(&format!("({write_list}); find data -type f -exec touch -d '1 hour ago' {{}} +"));

        // The first file stays intact, because a list with other paths is only used if one of its files matches.
        for path in &paths[1..] {
            if random.below(4) == 0 {
                let mut content = shell.read(path);
                let position = 50 + random.below(content.len() - 50);
                content[position] ^= 1;
                shell.write(path, &content);
            }
        }
        // The list comes before its files in some archives, and after them in others.
        let order = ["sort", "sort --reverse"][random.below(2)];
        shell.ok(&format!("find data -type f | LC_ALL=C {order} | tar -cf backup.tar --files-from -"));

        let (_, checked, _) = shell.run(check_list);
        let rejected = checked.lines().filter_map(|line| line.strip_suffix(": FAILED")).map(file_name);
        let rejected: BTreeSet<String> = rejected.filter(|name| name != "SHA256SUMS").collect();

        let (verdict, findings) = verify(&shell, "--allow-unknown backup.tar");
        assert_eq!(verdict, "pass", "seed {seed}");
        assert_eq!(summary(&findings), vec![("checksum/differs", "warning"); rejected.len()], "seed {seed}");
        let reported = findings.iter().map(|finding| file_name(finding["entry"].as_str().unwrap()));
        assert_eq!(reported.collect::<BTreeSet<_>>(), rejected, "seed {seed}");
        changed_files += rejected.len();
    }
    assert!(changed_files >= 5, "only {changed_files} files were changed");
}

/// Damages one file inside the archive, as a failing disk does, in backups with different ages and amounts of unlisted
/// files. `test -ot` says whether the restored file is older than its list.
#[test]
fn a_changed_file_fails_if_its_list_is_not_older_and_names_most_files() {
    let mut verdicts = BTreeSet::new();
    for seed in 0..by_tier(8, 120) {
        let mut random = Random::new(seed);
        let (listed_count, unlisted_count) = (1 + random.below(4), random.below(4));
        let shell = Shell::new("mkdir -p data/listed restored");
        for index in 0..listed_count {
            shell.write(&format!("data/listed/file{index}"), format!("row {index} of the table").as_bytes());
        }
        for index in 0..unlisted_count {
            shell.write(&format!("data/other{index}"), b"a note");
        }
        let write_lists =
            ["sha256sum file* > SHA256SUMS", "for file in file*; do sha256sum $file > $file.sha256; done"]
                [random.below(2)];
        let file_time = 1_700_000_000 + [-3_600, -1, 0, 1][usize::try_from(seed).unwrap() % 4];
        let format = ["gnu", "posix", "ustar"][random.below(3)];
        shell.ok(&format!(
            "cd data/listed; {write_lists}; touch -d @1700000000 *; touch -d @{file_time} file0
            tar --format={format} -cf ../../backup.tar -C ../.. data"
        ));
        shell.ok("sed -i 's/row 0/rox 0/' backup.tar; tar -xf backup.tar -C restored");

        let in_restored = "cd restored/data/listed; list=SHA256SUMS; test -e $list || list=file0.sha256;";
        let (_, checked, _) = shell.run(&format!("{in_restored} sha256sum --check $list"));
        assert!(checked.contains("file0: FAILED"), "seed {seed}: {checked}");
        let (_, age, _) =
            shell.run(&format!("{in_restored} test file0 -ot $list && echo older; test file0 -nt $list && echo newer"));
        let expected = match (age.trim(), listed_count > unlisted_count) {
            ("older", true) => ("fail", vec![("checksum/mismatch", "error")]),
            ("", true) => ("fail", vec![("checksum/differs", "error")]),
            _ => ("pass", vec![("checksum/differs", "warning")]),
        };

        let (verdict, findings) = verify(&shell, "--allow-unknown backup.tar");
        assert_eq!((verdict.as_str(), summary(&findings)), expected, "seed {seed}");
        verdicts.insert(verdict);
    }
    assert_eq!(verdicts.len(), 2, "every case had the same verdict");
}

/// Snapshots share unchanged files as hard links, and that includes their lists.
#[test]
fn changed_files_in_linked_snapshots_are_those_that_sha256sum_rejects() {
    if !program("bsdtar") {
        return;
    }
    const LISTS: [&str; 5] = [
        "cd snapshots/1; sha256sum file* > SHA256SUMS",
        "cd snapshots; for file in 1/file*; do sha256sum $file > $file.sha256; done",
        "for file in $PWD/snapshots/1/file*; do sha256sum $file > $file.sha256; done",
        "for file in snapshots/1/file*; do sha256sum < $file > $file.sha256; done",
        "for file in snapshots/1/file*; do sha256sum $file | cut -c 1-64 > $file.sha256; done",
    ];
    // In newc, the content follows the last name of a file. In tar, it follows the first.
    const PACKERS: [&str; 2] = ["tar -cf backup --files-from -", "bsdtar --format newc -cf backup --files-from -"];
    for seed in 0..by_tier(11, 120) {
        let mut random = Random::new(seed);
        let shell = Shell::new("mkdir -p snapshots/1; for i in 0 1 2; do echo row $i > snapshots/1/file$i; done");
        shell.ok(LISTS[usize::try_from(seed).unwrap() % LISTS.len()]);
        shell.ok("cd snapshots; sha256sum 1/file* > ../reference");
        let has_one_list = shell.run("test -e snapshots/1/SHA256SUMS").0 == 0;
        // A list with a directory in its names only describes the snapshot that it was written for.
        let snapshot = if has_one_list { 1 + random.below(3) } else { 1 };
        if has_one_list {
            shell.ok("cd snapshots; cp -al 1 2; cp -al 1 3; sha256sum */file* > ../reference");
        }
        let file = format!("snapshots/{snapshot}/file{}", random.below(3));
        shell.ok(&format!("rm {file}; echo damage > {file}; touch -d '1 hour ago' {file}"));
        let order = ["sort", "sort --reverse"][random.below(2)];
        let pack = PACKERS[usize::try_from(seed).unwrap() % PACKERS.len()];
        shell.ok(&format!("find snapshots -type f | LC_ALL=C {order} | {pack}"));

        let (_, checked, _) = shell.run("cd snapshots; sha256sum --check ../reference");
        let rejected = checked.lines().filter_map(|line| line.strip_suffix(": FAILED"));
        let rejected: Vec<String> = rejected.map(|path| format!("snapshots/{path}")).collect();
        let (verdict, findings) = verify(&shell, "--allow-unknown backup");
        assert_eq!(
            (verdict.as_str(), summary(&findings)),
            ("fail", vec![("checksum/mismatch", "error")]),
            "seed {seed}"
        );
        assert_eq!(rejected, [findings[0]["entry"].as_str().unwrap()], "seed {seed}");
    }
}

#[test]
fn an_archive_with_a_differing_file_is_not_called_intact() {
    let shell = Shell::new(CHANGED_BACKUP);
    for options in ["", "--allow-unknown"] {
        let (_, report, _) = shell.run(&format!("veritar verify {options} backup.tar"));
        assert!(report.contains("checksum/differs"), "{report}");
        let summary_lines = [report.lines().next().unwrap(), report.lines().last().unwrap()];
        assert!(summary_lines.iter().all(|line| !line.contains("intact")), "{report}");
        assert!(!report.contains("could go unnoticed"), "{report}");
    }
}

const CHANGED_BACKUP: &str = "mkdir data; cd data; echo bread > a; echo rolls > b; sha256sum a b > SHA256SUMS
    echo broad > a; touch -d '1 hour ago' SHA256SUMS; tar -cf ../backup.tar a b SHA256SUMS";

#[test]
fn the_warning_can_be_raised_and_also_comes_from_inner_archives() {
    let shell = Shell::new(CHANGED_BACKUP);
    shell.ok("tar -cf outer.tar backup.tar");
    for archive in ["backup.tar", "outer.tar"] {
        let (verdict, findings) =
            verify(&shell, &format!("--allow-unknown --severity checksum/differs=error {archive}"));
        assert_eq!((verdict.as_str(), summary(&findings)), ("fail", vec![("checksum/differs", "error")]), "{archive}");
    }
}

#[test]
fn a_list_that_was_not_compared_is_mentioned() {
    let shell = Shell::new(CHANGED_BACKUP);
    shell.ok("tar -cf partial.tar -C data b SHA256SUMS");
    shell.ok("echo letter > note; tar -cf home.tar note data/b data/SHA256SUMS");
    shell.ok("tar -cf only-list.tar -C data SHA256SUMS");
    shell.ok("touch -d '1 hour ago' data/*; sleep 0.1; tar -g state -cf full.tar data; sleep 0.1
        (cd data; echo toast > a; sha256sum a b > SHA256SUMS); tar -g state -cf incremental.tar data");
    // An absent file only causes a warning if the list names most files of a full backup.
    let (note, warning) = (("checksum/not-compared", "info"), ("checksum/missing", "warning"));
    for (arguments, count, expected) in [
        ("--rules none backup.tar", "", ("checksum/differs", "warning")),
        ("--allow-unknown home.tar", "1 of 2", note),
        ("--allow-unknown incremental.tar", "1 of 2", note),
        ("--allow-unknown partial.tar", "1 of 2", warning),
        ("--allow-unknown only-list.tar", "2 of 2", warning),
    ] {
        let (verdict, findings) = verify(&shell, arguments);
        assert_eq!((verdict.as_str(), summary(&findings)), ("pass", vec![expected]), "{arguments}");
        assert!(findings[0]["message"].as_str().unwrap().starts_with(count), "{findings:?}");
    }
}

#[test]
fn a_member_that_is_only_named_like_a_list_gets_a_note() {
    for content in ["", "see the web site"] {
        let shell = Shell::new(&format!(
            "printf '{content}' > SHA256SUMS; echo bread > a; tar --remove-files -cf backup.tar a *SUMS"
        ));
        let (verdict, findings) = verify(&shell, "--allow-unknown backup.tar");
        assert_eq!((verdict.as_str(), summary(&findings)), ("pass", vec![("checksum/not-compared", "info")]));
    }
}

#[test]
fn a_list_is_not_applied_to_an_unrelated_file_of_the_same_name() {
    let shell = Shell::new(
        "mkdir -p home/Downloads; echo mine > home/README; cd home/Downloads
        echo theirs > README; sha256sum README > SHA256SUMS; rm README; tar -cf ../../backup.tar -C ../.. home",
    );
    let (_, findings) = verify(&shell, "--allow-unknown backup.tar");
    assert_eq!(summary(&findings), [("checksum/not-compared", "info")]);
}

#[test]
fn an_appended_list_replaces_the_earlier_one() {
    let shell = Shell::new(CHANGED_BACKUP);
    shell.ok("cd data; sha256sum a b > SHA256SUMS; tar -rf ../backup.tar SHA256SUMS");
    shell.ok("mkdir restored; cd restored; tar -xf ../backup.tar; sha256sum --check SHA256SUMS");
    assert_eq!(verify(&shell, "--allow-unknown backup.tar"), ("pass".to_owned(), Vec::new()));
}

#[test]
fn a_list_that_a_rule_compares_is_not_reported_twice() {
    let shell = Shell::new(CHANGED_BACKUP);
    let rules = "schema = 1\nid = 'sums'\ntitle = 'files with checksums'\nproduct = 'x'\n\
        [[entry]]\nid = 'list'\npath = 'SHA256SUMS'\nprobe = 'checksums'\nwhy = 'It has the checksums.'\n\
        [[checksums]]\nid = 'files'\nlist = 'list'\n";
    shell.write("sums.toml", rules.as_bytes());
    let (verdict, findings) = verify(&shell, "--rules sums.toml backup.tar");
    assert_eq!((verdict.as_str(), summary(&findings)), ("fail", vec![("checksum/mismatch", "error")]));
}
