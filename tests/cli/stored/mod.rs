//! `--results` for `find`, `show`, `list` and `diff`. The oracle is the same command without the option, which reads
//! the archives.

mod model;
mod privacy;

use serde_json::Value;
use support::shell::Shell;
use support::{by_tier, corpus, has_root, passphrase, sampled};

const NOTE: &str = "note: used stored results for ";

/// Three nights of a small site. The last one has a change.
const SHELF: &str = "mkdir -p site/etc b; echo one > site/etc/app.yml; seq 900 > site/data; ln site/data site/link
    for night in 1 2; do tar -czf b/site-2030-01-0$night.tar.gz site; done
    echo other > site/etc/app.yml; tar -czf b/site-2030-01-03.tar.gz site";

/// Whether a search prints this depends on the load of the machine.
const SLOW_SEARCH_HINT: &str =
    "note: with `--results DIRECTORY`, veritar remembers the members, and the next search is quick\n";

/// Runs a command with and without the results in `r`, and checks that the answers are equal. Returns the number of
/// archives for which it has used stored results.
#[track_caller]
fn ask(shell: &Shell, command: &str) -> usize {
    let (direct_exit, direct_out, direct_errors) = shell.run(&format!("veritar {command}"));
    let direct = (direct_exit, direct_out, direct_errors.replace(SLOW_SEARCH_HINT, ""));
    let (exit, out, errors) = shell.run(&format!("veritar {command} --results r"));
    let (notes, others): (Vec<&str>, Vec<&str>) = errors.split_inclusive('\n').partition(|line| line.starts_with(NOTE));
    assert_eq!((exit, out, others.concat()), direct, "{command}");
    answers(&notes.concat())
}

fn answers(errors: &str) -> usize {
    errors.split_once(NOTE).map_or(0, |(_, rest)| rest.split(' ').next().unwrap().parse().unwrap())
}

#[test]
fn an_audit_leaves_the_answers_to_all_questions() {
    let shell = Shell::new(&format!("{SHELF}; veritar audit b --results r --at 2030-01-03 -q"));
    let digest = shell.ok("sha256sum site/data | cut -c -12");
    let now = shell.ok("date -u +%FT%TZ");
    for (command, stored) in [
        ("find app.yml b", 3),
        ("find APP b", 3),
        (&format!("find --digest {} b --format json", digest.trim()), 3),
        ("find --min-size 1K b", 3),
        ("list b --format csv --hash sha256", 3),
        ("list b/site-2030-01-01.tar.gz --only etc --format json", 1),
        ("diff b/site-2030-01-02.tar.gz b/site-2030-01-03.tar.gz", 2),
        (&format!("diff b/site-2030-01-01.tar.gz site --since {}", now.trim()), 1),
        // These need the content.
        ("find --content other b", 0),
        ("list b --hash md5", 0),
        ("list b/site-2030-01-01.tar.gz --salvage", 0),
    ] {
        assert_eq!(ask(&shell, command), stored, "{command}");
    }
}

#[test]
fn a_stored_verdict_has_its_date_and_is_no_verification() {
    let shell = Shell::new(&format!("{SHELF}; veritar audit b --results audited -q || true"));
    let shown = |options: &str| -> Value {
        serde_json::from_str(&shell.ok(&format!("veritar show b --format json {options}"))).unwrap()
    };
    let direct = shown("");
    assert_eq!(shown("--results r"), direct);
    for results in ["r", "audited"] {
        let mut stored = shown(&format!("--results {results}"));
        for archive in stored["archives"].as_array_mut().unwrap() {
            assert!(archive.as_object_mut().unwrap().remove("verified").is_some(), "{results}");
        }
        assert_eq!(stored, direct, "{results}");
    }
    assert_eq!(shell.ok("veritar show b --results r").matches("(as of 20").count(), 3);
    assert_eq!(shell.run("veritar audit b --results r --merge").0, 4);
}

#[test]
fn lists_of_the_corpus_give_the_same_answers() {
    let shell = Shell::new("");
    let secrets = format!("--passphrase-file {}", passphrase());
    for directory in by_tier(&["odd"][..], &["odd", "good", "kept", "bad"]) {
        let directory = corpus().join(directory).display().to_string();
        let list = format!("list {directory} {secrets} --format jsonl --hash sha256");
        // Both kinds of command write a list, each in its own way.
        for first in sampled(2, [format!("audit {directory}"), format!("find none {directory}")]) {
            shell.run(&format!("rm -rf r; veritar {first} {secrets} --results r"));
            let stored = ask(&shell, &list);
            assert!(stored > 0, "{first}");
            assert_eq!(ask(&shell, &format!("find '*e*' {directory} {secrets} --format json")), stored, "{first}");
        }
    }
}

#[test]
fn a_stored_list_does_not_hide_an_irregular_end() {
    // The first two blocks are the header and the content of the first file.
    let shell = Shell::new(
        "echo 1 > first; echo 2 > second; tar -cf intact.tar first second
        head -c 1024 intact.tar > truncated.tar
        seq 9000 > text; { cat intact.tar; head -c 10240 text; } > trailing.tar",
    );
    for archive in ["truncated.tar", "trailing.tar"] {
        for command in [format!("list {archive}"), format!("find first {archive}")] {
            let exit = || shell.run(&format!("veritar {command} --results r")).0;
            assert_eq!([exit(), exit()], [1, 1], "{command}");
        }
    }
}

#[test]
fn lists_of_many_blocks_give_the_same_answers() {
    let shell = Shell::new("mkdir b");
    let mut archive = tar::Builder::new(Vec::new());
    for number in 0..20_000_u64 {
        let mut header = tar::Header::new_gnu();
        let content = number.to_string();
        header.set_size(content.len() as u64);
        header.set_mode(0o644);
        header.set_uid(number / 1000);
        header.set_gid(0);
        header.set_mtime(1_700_000_000 + number * 7919 % 1000);
        archive.append_data(&mut header, format!("d{}/f{number}.txt", number / 100), content.as_bytes()).unwrap();
    }
    shell.write("b/many.tar", &archive.into_inner().unwrap());
    shell.ok("veritar audit b --results r -q");
    assert_eq!(ask(&shell, "list b/many.tar --hash sha256"), 1);
    assert_eq!(ask(&shell, "find 'f*192.txt' b"), 1);
}

#[test]
fn a_damaged_list_is_replaced() {
    let shell = Shell::new(&format!("{SHELF}; rm b/*[12].tar.gz; veritar find app.yml b --results r"));
    let name = shell.ok("echo r/.catalog/*.members");
    let list = shell.read(name.trim());
    for position in (0..list.len()).step_by(by_tier(list.len() / 4, 7)) {
        let mut flipped = list.clone();
        flipped[position] ^= 1;
        for damaged in [&flipped[..], &list[..position]] {
            shell.write(name.trim(), damaged);
            assert_eq!(ask(&shell, "list b --hash sha256"), 0, "{position}");
        }
    }
    assert_eq!(ask(&shell, "list b --hash sha256"), 1);
}

#[test]
fn a_full_disk_only_causes_a_warning() {
    let shell = Shell::new(SHELF);
    let expected = shell.ok("veritar find app.yml b");
    let full = "(trap '' XFSZ; ulimit -f 0; veritar find app.yml b --results r)";
    assert_eq!(shell.fails(full, 0, &["warning: failed to use the stored results"]), expected);
    assert_eq!(shell.ok("ls -A r/.catalog"), "");
}

#[test]
fn the_lists_of_deleted_archives_are_removed() {
    let shell = Shell::new(&format!("{SHELF}; cp -r b other; veritar find app.yml b other --results r"));
    let count = || shell.ok("ls r/.catalog/*.members").lines().count();
    shell.ok("mv b/site-2030-01-01.tar.gz b/site-2030-01-04.tar.gz; rm other/*; veritar find app.yml b --results r");
    assert_eq!(count(), 6);
    shell.ok("rm b/site-2030-01-0[23].tar.gz; veritar audit b --results r || true");
    assert_eq!(count(), 4);
}

#[test]
fn a_configured_store_is_not_required() {
    let shell =
        Shell::new(&format!("{SHELF}; mkdir -m 777 open; mkdir etc; echo 'results = \"r\"' > etc/veritar.toml"));
    shell.ok("veritar --config etc/veritar.toml audit b --partition 1/1");
    assert_eq!(answers(&shell.run("VERITAR_RESULTS=etc/r veritar list b").2), 3);

    shell.ok("chmod 777 etc/r");
    for command in ["VERITAR_RESULTS=open veritar", "veritar --config etc/veritar.toml"] {
        let found = shell.fails(&format!("{command} find app.yml b"), 0, &["are not used", "all users can write"]);
        assert!(found.contains("found in 3 of 3"), "{found}");
        // An audit would forget its history.
        shell.fails(&format!("{command} audit b"), 2, &["all users can write"]);
    }
    shell.fails("veritar find app.yml b --results open", 2, &["all users can write"]);
    shell.fails("veritar audit b --merge", 2, &["--results"]);
}

#[test]
fn a_question_by_root_does_not_lock_out_the_owner_of_the_results() {
    if !has_root() {
        return;
    }
    let shell =
        Shell::new(&format!("{SHELF}; install -d -o 1234 -g 1235 -m 770 r; veritar find app.yml b --results r"));
    assert_eq!(shell.ok("stat -c '%u %g %a' r/.catalog"), "1234 1235 770\n");
}
