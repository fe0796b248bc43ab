//! Checksum lists that no rule asks for: veritar warns about exactly those files that `sha256sum --check` rejects.

use std::collections::BTreeSet;

use serde_json::Value;

use crate::support::by_tier;
use crate::support::random::Random;
use crate::support::shell::Shell;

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
    for seed in 0..by_tier(12, 120) {
        let mut random = Random::new(seed);
        let (write_list, check_list) = LISTS[usize::try_from(seed).unwrap() % LISTS.len()];
        let shell = Shell::new("mkdir -p data/a data/b");
        let paths: Vec<String> = (0..6).map(|index| format!("data/{}/file{index}", ["a", "b"][index % 2])).collect();
        for path in &paths {
            let size = 100 + random.below(3_000);
            shell.write(path, &[b"text ".to_vec(), random.bytes(size)].concat());
        }
        shell.ok(write_list);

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

const CHANGED_BACKUP: &str = "mkdir data; cd data; echo bread > a; echo rolls > b; sha256sum a b > SHA256SUMS
    echo broad > a; tar -cf ../backup.tar a b SHA256SUMS";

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
    for (arguments, count) in [("--rules none backup.tar", "2 of 2"), ("--allow-unknown partial.tar", "1 of 2")] {
        let (verdict, findings) = verify(&shell, arguments);
        assert_eq!((verdict.as_str(), summary(&findings)), ("pass", vec![("checksum/not-compared", "info")]));
        assert!(findings[0]["message"].as_str().unwrap().starts_with(count), "{findings:?}");
    }
}

#[test]
fn a_member_that_is_only_named_like_a_list_gets_a_note() {
    for content in ["", "see the web site"] {
        let shell = Shell::new(&format!("printf '{content}' > SHA256SUMS; echo bread > a; tar -cf backup.tar a *SUMS"));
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
