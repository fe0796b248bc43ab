//! `show`, and `list` and `find` for many archives. The files on disk are the oracle, through grep, find and stat.

use support::random::Random;
use support::shell::Shell;
use support::{by_tier, program, programs};

/// Fills the directory `tree` with text files. Some have lines that are longer than a window of the search.
fn tree(seed: u64) -> Shell {
    const WORDS: [&str; 6] = ["tea", "teapot", "Order 17", "größe", "", "x"];
    let (shell, mut random) = (Shell::new("mkdir -p tree/{0,1,2}/{0,1,2}"), Random::new(seed));
    for number in 0..30 {
        let mut text = String::new();
        for _ in 0..random.below(9) {
            let filler = if random.below(40) == 0 { (1 << 20) - random.below(12) } else { random.below(2) * 700 };
            text.extend([&*"-".repeat(filler), WORDS[random.below(6)], ["\n", " ", ""][random.below(3)]]);
        }
        shell.write(&format!("tree/{}/{}/f{number}", random.below(3), random.below(3)), text.as_bytes());
    }
    shell
}

#[test]
fn find_agrees_with_grep_and_the_checksum_programs() {
    if !program("jq") {
        return;
    }
    for seed in 0..by_tier(1, 30) {
        tree(seed).ok(r#"
            printf 'tea\nOrder 1\ngröße x\n' > tree/all; tar -czf inner.tgz tree; tar -cf outer.tar inner.tgz
            for expression in '^tea' 'tea$' '\btea\b' 'Order [0-9]+' 'größe.x'; do
                LC_ALL=C.UTF-8 grep -rnE -m1 "$expression" tree | cut -d: -f1,2 | sort > expected
                for archive in inner.tgz '--nested outer.tar'; do
                    veritar find --content "$expression" $archive --format jsonl |
                        jq -r '"\(.path | ltrimstr("inner.tgz!")):\(.line)"' | sort | diff expected - >&2
                done
            done
            for sum in md5sum sha1sum sha256sum; do
                test "$(veritar find --digest $($sum < tree/all | cut -d' ' -f1) inner.tgz --format jsonl | jq -r .path)" = tree/all
            done"#);
    }
}

#[test]
fn find_says_what_it_did_not_search() {
    let shell = Shell::new("seq 999 > a; gzip a; tar -cf a.tar a.gz");
    shell.fails("veritar find --content '^500$' a.tar", 1, &["not searched", "--nested"]);
    assert!(shell.ok("veritar find --content '^500$' --nested a.tar").contains("line 500"));
}

#[test]
fn unauthenticated_content_is_never_shown() {
    if !program("gpg") {
        return;
    }
    let shell = Shell::new(
        r#"(echo hunter2; seq 999) > hunter2; seq 9999 > z; (umask 077; echo word > pass)
        tar -c hunter2 z | gpg -q --batch -c -z0 --s2k-count 65536 --no-autostart --passphrase-file pass > a.tar.gpg"#,
    );
    let commands = ["show", "find --content 'hunt.r'", "find --salvage --nested --content 'hunt.r'"];
    let run = |command| shell.run(&format!("veritar {command} a.tar.gpg --passphrase-file pass 2>&1"));
    assert!(commands.into_iter().all(|command| run(command).1.contains("hunter2")));
    let mut bytes = shell.read("a.tar.gpg");
    bytes[9000] ^= 1;
    shell.write("a.tar.gpg", &bytes);
    for command in commands {
        let (code, out, _) = run(command);
        assert!(code == 1 && !out.contains("hunter2"), "{command}: {out}");
    }
}

#[test]
fn show_agrees_with_the_sizes_on_disk() {
    if !programs(&["awk", "jq"]) {
        return;
    }
    for seed in 0..by_tier(1, 30) {
        tree(seed).ok(r#"
            find tree -type f | sort -t f -k 2 | tar -czf a.tgz -T -; veritar show a.tgz --format json > shown
            jq -er '.archives[0] | "tree \(.content_bytes) \(.files)",
                (.largest_directories[0, 1, -1], .largest_files[0] | "\(.path) \(.bytes) \(.files)")' shown > sizes
            while read path size; do
                test "$(find $path -type f -printf '%s\n' | awk '{ sum += $1 } END { print sum, NR }')" = "$size"
            done < sizes
            test $(jq '.archives[0].largest_files[0].bytes' shown) = $(find tree -type f -printf '%s\n' | sort -n | tail -1)
            test $(veritar show a.tgz | wc -l) -lt 24"#);
    }
}

#[test]
fn show_lists_a_directory_by_series() {
    let shell =
        Shell::new("mkdir b; seq 9999 > f; for name in {shop,wiki}-2020-01-0{1,2}; do tar -czf b/$name.tgz f; done");
    let (code, out, _) = shell.run("truncate -s 999 b/wiki-2020-01-01.tgz; veritar show b");
    assert_eq!((code, out.matches("2 archives").count(), out.matches("intact").count()), (1, 2, 3), "{out}");
}

#[test]
fn one_listing_has_all_archives_and_their_times() {
    Shell::new("mkdir shelf; echo 1 > a; echo 2 > b; touch -a -d @1000 a b; touch -m -d @2000 a b").ok(r#"
        stat -c 'shelf/%n.tar!%n|%X|%Y|%Z' a b > expected
        tar --format=pax -cf shelf/a.tar a; tar --format=gnu -G -cf shelf/b.tar b
        for archives in shelf 'shelf/a.tar shelf/b.tar'; do
            veritar list $archives --format bodyfile | cut -d'|' -f2,8-10 | diff expected - >&2
            test "$(veritar list $archives --format csv | tr -d '\r' | sed 's/.*,//' | xargs)" = 'source shelf/a.tar shelf/b.tar'
        done"#);
}

#[test]
fn csv_of_one_archive_has_the_other_times_on_request() {
    let shell = Shell::new("mkdir shelf; echo 1 > a; touch -a -d @1000 a; touch -m -d @2000 a");
    shell.ok(r#"
        utc() { date -u -d "@$(stat -c $1 a)" +%FT%TZ; }
        recorded="$(utc %X),$(utc %Z)"
        tar --format=gnu -G -cf shelf/a.tar a; tar --format=ustar -cf without.tar a
        further_cells() { veritar list --format csv "$@" | tr -d '\r' | cut -d, -f18- | xargs; }
        test "$(further_cells shelf/a.tar)" = ''
        test "$(further_cells shelf/a.tar --times)" = "atime,ctime $recorded"
        test "$(further_cells without.tar --times)" = 'atime,ctime ,'
        test "$(further_cells shelf)" = "atime,ctime,source $recorded,shelf/a.tar"
    "#);
    shell.fails("veritar list --times shelf/a.tar", 2, &[]);
}

#[test]
fn an_incremental_archive_removes_only_deleted_files() {
    if !program("jq") {
        return;
    }
    let shell = Shell::new("mkdir b d; for name in kept gone private; do echo $name > d/$name; done; chmod 644 d/*; sleep 0.1
        tar -g state -cf b/d-2020-01-01.tar d; sleep 0.1; rm d/gone; chmod 600 d/private; tar -g state -cf b/d-2020-01-02.tar d");
    let removed = shell.ok(r#"veritar find '*' b --format jsonl | jq -r 'select(.removed_in) | .path'"#);
    assert_eq!(removed, "d/gone\n");
    assert!(shell.ok("veritar find private b").contains("600"));
    let (_, changes, _) = shell.run("veritar diff b/*");
    assert!(changes.contains("d/gone") && !changes.contains("d/kept"), "{changes}");
}

#[test]
fn a_renamed_directory_is_no_loss_but_the_archive_that_renames_it_is_needed() {
    let shell = Shell::new(
        "mkdir -p b d/old; echo 1 > d/old/file; pack() { sleep 0.1; tar -g state -cf b/d-$1.tar d; sleep 0.1; }
        pack 2020-01-01; mv d/old d/new; pack 2020-01-02; echo 2 > d/more; pack 2020-01-03",
    );
    assert!(!shell.run("veritar diff b/*1.tar b/*2.tar").1.contains("d/old/file"));
    shell.ok("veritar audit b --max-age 99999d; rm b/*2.tar");
    assert!(shell.run("veritar audit b --max-age 99999d").1.contains("error[audit/chain-gap]"));
}

#[test]
fn one_passphrase_from_a_pipe_opens_all_listed_archives() {
    let corpus = support::corpus().display().to_string();
    let shell = Shell::new(&format!("for name in a b; do cp {corpus}/kept/ucp-mke-3.4.5.tar.gpg $name.tar.gpg; done"));
    let members =
        shell.lines(&format!("cat {corpus}/passphrase | veritar list *.gpg --format jsonl --passphrase-fd 0"));
    assert_eq!(members.len(), 2 * 27);
}
