//! Which archives the keep rules delete.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use support::shell::Shell;
use support::{by_tier, program, sampled};
use veritar_backup::{Expired, KeepReason, Pruner, Retention, TargetDirectory};

use super::publish::{LOCK, manifest, names, prune, run, with_content};

const BYTES: &[u8] = b"an archive";
const HOUR: i64 = 3600;
const DAY: i64 = 24 * HOUR;
/// 2026-01-01, a Thursday.
const START: i64 = 1_767_225_600;

const NONE: Retention =
    Retention { last: 0, daily: 0, weekly: 0, monthly: 0, yearly: 0, within_days: 0, within_seconds: 0 };

/// A folder with archives `a1`, `a2` … of the series `f`.
struct Series {
    target: tempfile::TempDir,
    folder: TargetDirectory,
}

impl Series {
    /// An archive for each time.
    fn new(times: impl IntoIterator<Item = i64>) -> Self {
        let target = tempfile::tempdir().unwrap();
        let series = Self { folder: TargetDirectory::lock(target.path()).unwrap(), target };
        for (index, time) in (1..).zip(times) {
            series.add(&format!("a{index}"), index, time);
        }
        series
    }

    /// Like a run would write them, without syncing.
    fn add(&self, name: &str, sequence: u64, time: i64) {
        let created = jiff::Timestamp::from_second(time).unwrap().to_string();
        fs::write(self.target.path().join(name), BYTES).unwrap();
        let receipt = manifest(name, "f", sequence, &created, BYTES);
        fs::write(self.target.path().join(format!("{name}.manifest.json")), receipt).unwrap();
    }

    /// Deletes expired archives, checks the preview and the files, and returns the names of the deleted ones.
    /// `content_bytes` gets the name of an archive.
    fn delete_expired(&self, retention: Retention, content_bytes: impl Fn(&str) -> Option<u64>) -> Vec<String> {
        let folder = &self.folder;
        let before = names(folder.path());
        for name in before.iter().filter_map(|name| name.strip_suffix(".manifest.json")) {
            let receipt = folder.path().join(format!("{name}.manifest.json"));
            fs::write(&receipt, with_content(&fs::read(&receipt).unwrap(), content_bytes(name))).unwrap();
        }
        let preview = Pruner::dry_run(&folder.path().into(), retention, Arc::default()).unwrap().prune(&"f".into());
        assert_eq!(names(folder.path()), before, "the preview deletes nothing");
        let result = prune(folder, retention, "f");
        assert_eq!(preview, result);
        let deleted = file_names(&result.archives);
        let is_left =
            |name: &&String| !deleted.iter().any(|deleted| name.trim_end_matches(".manifest.json") == deleted);
        assert_eq!(names(folder.path()), before.iter().filter(is_left).cloned().collect::<Vec<_>>());
        assert_eq!(prune(folder, retention, "f").archives, [""; 0].map(PathBuf::from), "repeated");
        deleted
    }

    /// The number of archives that stay of those that all passed.
    fn count_after(&self, retention: Retention) -> usize {
        self.delete_expired(retention, |_| Some(0));
        names(self.target.path()).iter().filter(|name| name.ends_with(".manifest.json")).count()
    }
}

fn file_names(paths: &[PathBuf]) -> Vec<String> {
    paths.iter().map(|path| path.file_name().unwrap().to_str().unwrap().to_owned()).collect()
}

#[test]
fn the_rules_keep_the_same_archives_as_those_of_restic() {
    // Every night at 3:00 from Monday 2025-11-24 to Sunday 2026-01-11, except from 12-23 to 12-29, and on Mondays also
    // at 15:30.
    let nights = (-38..=10).filter(|day| !(-9..=-3).contains(day));
    let times = nights.flat_map(|day: i64| {
        let afternoon = (day.rem_euclid(7) == 4).then_some(START + day * DAY + 15 * HOUR + HOUR / 2);
        [START + day * DAY + 3 * HOUR].into_iter().chain(afternoon)
    });
    let times: Vec<i64> = times.collect();
    assert_eq!(times.len(), 48);
    let several = Retention { last: 2, daily: 3, weekly: 5, monthly: 12, ..NONE };
    // Printed by `restic forget --dry-run` of restic 0.14 for snapshots of these times.
    for (retention, kept) in [
        (Retention { last: 3, ..NONE }, &["01-09T03:00", "01-10T03:00", "01-11T03:00"][..]),
        (Retention { daily: 5, ..NONE }, &["01-07T03:00", "01-08T03:00", "01-09T03:00", "01-10T03:00", "01-11T03:00"]),
        (Retention { weekly: 4, ..NONE }, &["12-21T03:00", "12-22T15:30", "01-04T03:00", "01-11T03:00"]),
        (Retention { monthly: 2, ..NONE }, &["12-31T03:00", "01-11T03:00"]),
        (Retention { yearly: 2, ..NONE }, &["12-31T03:00", "01-11T03:00"]),
        (
            Retention { within_days: 6, ..NONE },
            &["01-05T15:30", "01-06T03:00", "01-07T03:00", "01-08T03:00", "01-09T03:00", "01-10T03:00", "01-11T03:00"],
        ),
        (
            several,
            &[
                "11-30T03:00",
                "12-14T03:00",
                "12-21T03:00",
                "12-22T15:30",
                "12-31T03:00",
                "01-04T03:00",
                "01-09T03:00",
                "01-10T03:00",
                "01-11T03:00",
            ],
        ),
    ] {
        let series = Series::new(times.iter().copied());
        let deleted = series.delete_expired(retention, |_| Some(0));
        let left = (1..).zip(&times).filter(|(index, _)| !deleted.contains(&format!("a{index}")));
        let left =
            left.map(|(_, time)| jiff::Timestamp::from_second(*time).unwrap().strftime("%m-%dT%H:%M").to_string());
        assert_eq!(left.collect::<Vec<_>>(), kept, "{retention:?}");
    }
}

#[test]
fn a_rule_does_not_delete_what_another_keeps() {
    let nights = || (0..40).map(|day| START + day * DAY);
    let (last, within) = (Retention { last: 14, ..NONE }, Retention { within_days: 30, ..NONE });
    assert_eq!(Series::new(nights()).count_after(last), 14);
    assert_eq!(Series::new(nights()).count_after(within), 30);
    assert_eq!(Series::new(nights()).count_after(Retention { last: 14, ..within }), 30);
    assert_eq!(Series::new(nights()).count_after(Retention { last: 35, ..within }), 35);
    assert_eq!(Series::new(nights()).count_after(NONE), 40);
}

#[test]
fn a_wrong_clock_or_a_pause_deletes_nothing() {
    const YEAR: i64 = 365 * DAY;
    for (interval, days) in [(HOUR, 3), (DAY, 7), (DAY, 30), (7 * DAY, 60)] {
        let retention = Retention { within_days: days, ..NONE };
        // After two more runs, the oldest archive is still young enough.
        let count = (i64::from(days) * DAY - 1) / interval - 1;
        let regular = || (0..count).map(move |night| START + night * interval);
        let next = START + count * interval;
        for (what, more) in [
            ("the clock is a year ahead", vec![next + YEAR]),
            ("a year without backups", vec![next + YEAR, next + YEAR + interval]),
            ("a year behind", vec![next - YEAR]),
            ("a year ahead for one night", vec![next + YEAR, next + interval]),
            ("a day ahead", vec![next + DAY, next + DAY + interval]),
        ] {
            let series = Series::new(regular().chain(more.iter().copied()));
            assert_eq!(
                series.delete_expired(retention, |_| Some(0)),
                [""; 0],
                "{what}, interval {interval}, {days} days"
            );
        }
        // The same series expires when it continues.
        let series = Series::new((0..4 * count).map(|night| START + night * interval));
        assert_eq!(
            series.count_after(retention),
            usize::try_from((i64::from(days) * DAY + interval - 1) / interval).unwrap()
        );
    }
    // Two archives do not show which interval is usual, and a clock without a battery starts anew each time.
    let retention = Retention { within_days: 30, ..NONE };
    for times in [vec![0, YEAR], vec![0, 20 * YEAR, DAY, 20 * YEAR + DAY, 2 * DAY, 20 * YEAR + 2 * DAY]] {
        assert_eq!(Series::new(times.iter().map(|time| START + time)).delete_expired(retention, |_| Some(0)), [""; 0]);
    }
}

/// Each run with a wrong clock used to make the older archives look two days older.
#[test]
fn clocks_that_are_often_wrong_delete_nothing() {
    let retention = Retention { within_days: 30, ..NONE };
    for error in [-900, -40, -2, 2, 40, 900] {
        for every in [3, 7] {
            let times = (0..30).map(|day| START + (day + if day % every == 1 { error } else { 0 }) * DAY);
            assert_eq!(
                Series::new(times).delete_expired(retention, |_| Some(0)),
                [""; 0],
                "{error} days, every {every}"
            );
        }
    }
}

#[test]
fn twelve_archives_survive_a_clock_that_is_a_year_ahead() {
    let nights = (0..12).map(|day| START + day * DAY).chain([START + 377 * DAY]);
    assert_eq!(Series::new(nights).count_after(Retention { last: 14, within_days: 30, ..NONE }), 13);
}

#[test]
fn what_is_newest_by_number_or_by_time_stays() {
    // The clock was two weeks behind during the last two runs, or they are from another folder.
    let series = Series::new([18, 19, 20, 5, 6].map(|day| START + day * DAY));
    assert_eq!(series.delete_expired(Retention { last: 2, ..NONE }, |_| Some(0)), ["a1"]);
    let series = Series::new([18, 19, 20, 5, 6].map(|day| START + day * DAY));
    assert_eq!(series.delete_expired(Retention { daily: 3, ..NONE }, |_| Some(0)), [""; 0]);
}

#[test]
fn only_good_archives_count() {
    // Good archives, and those deleted with a count of 2. One that did not pass is never deleted.
    for (good, deleted) in [
        (&["a1", "a2", "a3", "a4", "a5"][..], &["a1", "a2", "a3"][..]),
        (&["a1", "a2", "a3", "a4"], &["a1", "a2"]),
        (&["a1", "a2", "a5"], &["a1"]),
        (&["a1", "a2"], &[]),
        (&["a3"], &[]),
        (&[], &[]),
    ] {
        let series = Series::new((16..=20).map(|day| START + day * DAY));
        let content_bytes = |name: &str| good.contains(&name).then_some(0);
        assert_eq!(series.delete_expired(Retention { last: 2, ..NONE }, content_bytes), deleted, "{good:?}");
    }
}

#[test]
fn a_larger_archive_stays_until_a_newer_one_holds_half_as_much() {
    let retention = Retention { last: 2, ..NONE };
    let series = Series::new((1..=6).map(|day| START + day * DAY));
    // The data shrank after a4. One of the larger archives is enough.
    let sizes = |name: &str| Some(if name <= "a4" { 1001 } else { 500 });
    assert_eq!(series.delete_expired(retention, sizes), ["a1", "a2", "a3"]);
    let result = prune(&series.folder, retention, "f");
    let reasons: Vec<_> = result.kept.iter().map(|(_, reasons)| reasons.as_slice()).collect();
    assert_eq!(reasons, [&[KeepReason::Larger][..], &[KeepReason::Last], &[KeepReason::Newest, KeepReason::Last]]);
    let [warning] = &result.warnings[..] else { panic!("{:?}", result.warnings) };
    let warning = &warning.message;
    assert!(warning.contains("/a4 is kept") && warning.contains("contain less than half as much"), "{warning}");
    // A new archive holds enough.
    series.add("a7", 7, START + 7 * DAY);
    let sizes = |name: &str| if name == "a7" { Some(501) } else { sizes(name) };
    assert_eq!(series.delete_expired(retention, sizes), ["a4", "a5"]);
}

/// tar and diff show that the older remaining archive has the data from before the mishap.
#[test]
fn the_last_archive_without_a_loss_warning_is_kept() {
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1";
    let count = |shell: &Shell| shell.ok("ls b/*.tar | wc -l").trim().to_owned();
    for (mishap, exit) in [(": > site/a", 0), ("rm site/a", 0), (": > site/dump.sql", 1)] {
        let shell = Shell::new(
            "mkdir -m 700 b site; cd site; for name in a b c d; do seq 900 > $name; done; sha256sum * > SHA256SUMS
            touch -d yesterday SHA256SUMS
            printf 'BEGIN TRANSACTION;\\nCREATE TABLE t(a);\\nINSERT INTO t VALUES(1);\\nCOMMIT;\\n' > dump.sql",
        );
        shell.ok(&format!("{back_up}; cp -a site good; {mishap}"));
        assert_eq!([shell.run(back_up).0, shell.run(back_up).0], [exit; 2], "{mishap}");
        assert_eq!(count(&shell), "2", "{mishap}");
        assert_eq!(shell.run("veritar prune b --keep-last 1").0, 4, "{mishap}");

        shell.ok("rm site/*; tar -C site -xf $(ls -tr b/*.tar | sed -n 1p); diff -r good site");
        shell.ok(back_up);
        // Nothing shows that the rows of an emptied database are the old ones.
        assert_eq!(count(&shell), if mishap.contains("dump") { "2" } else { "1" }, "{mishap}");
    }
}

/// Each site has a loss warning in every backup, and then loses a file that causes the same warning. tar and diff show
/// that an archive with the data from before the mishap remains.
#[test]
fn a_permanent_loss_warning_does_not_hide_a_new_one() {
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1 --quiet 2>&1";
    let count = |shell: &Shell| shell.ok("ls b/*.tar | wc -l").trim().to_owned();
    let setup = "mkdir -m 700 b site; cd site; for name in a b c d e f; do seq 900 > $name; done
        for name in db1 db2; do
            printf 'BEGIN TRANSACTION;\\nCREATE TABLE t(a);\\nINSERT INTO t VALUES(1);\\nCOMMIT;\\n' > $name.sql
        done
        cp db1.sql ../full.sql; sha256sum ? > SHA256SUMS; touch -d yesterday SHA256SUMS; cd ..";
    let pack = "tar -C inner -cf site/inner.tar .";
    let inner_permanent = format!("mkdir inner; mv site/*.sql inner; : > inner/db1.sql; {pack}");
    let inner_mishap = format!(": > inner/db2.sql; {pack}");

    // The columns are the permanent state, a harmless change, the mishap, and the exit code after it.
    for (permanent, change, mishap, exit) in [
        (": > site/a", "date > site/a", ": > site/b", 0),
        ("rm site/a", "seq 5 > site/g; (cd site; sha256sum g >> SHA256SUMS)", "rm site/b", 0),
        (": > site/db1.sql", ":", "cp full.sql site/db1.sql; : > site/db2.sql", 1),
        (": > site/db1-2030-01-04.sql", "mv site/db1-2030-01-0{4,5}.sql", ": > site/db2.sql", 1),
        (&inner_permanent, ":", &inner_mishap, 1),
    ] {
        let shell = Shell::new(&format!("{setup}; {permanent}"));
        assert_ne!(shell.ok(back_up), "", "{permanent} causes no warning");
        assert_eq!(shell.ok(&format!("{change}; {back_up}")), "", "{change}");
        assert_eq!(count(&shell), "1", "{change}");

        let notice = shell.fails(&format!("cp -a site good; {mishap}; {back_up}"), exit, &[]);
        let code = ["checksum/differs", "checksum/missing", "content/no-backup"];
        assert!(code.iter().any(|code| notice.contains(code)), "{mishap}: {notice}");
        shell.fails(back_up, exit, &[]);
        assert_eq!(count(&shell), "2", "{mishap}");
        shell.ok("mkdir old; tar -C old -xf $(ls -tr b/*.tar | sed -n 1p); diff -r good old");
    }
}

/// An empty database is normal, so it only counts as a loss if it had data before. tar and diff show that an archive
/// with that data remains.
#[test]
fn the_last_archive_before_a_database_became_empty_is_kept() {
    if !program("sqlite3") {
        return;
    }
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1 --quiet 2>&1";
    let count = |shell: &Shell| shell.ok("ls b/*.tar | wc -l").trim().to_owned();
    let setup =
        "mkdir -m 700 b site; seq 30000 > site/data; sqlite3 full.db 'create table t(a); insert into t values(1)'";

    // The columns are the suffix of the file, and the commands that print it with and without data.
    for (suffix, full, empty) in sampled(
        3,
        [
            ("sql", "sqlite3 full.db .dump", "sqlite3 typo.db .dump"),
            ("sql.gz", "sqlite3 full.db .dump | gzip", "sqlite3 typo.db .dump | gzip"),
            ("db", "cat full.db", "sqlite3 typo.db vacuum; cat typo.db"),
            ("sql", "sqlite3 full.db .dump", "sqlite3 :memory: 'create table t(a)' .dump"),
            ("db", "cat full.db", ":"),
            ("tar.gz", "tar -cz full.db", "tar -cz -T /dev/null"),
            ("tar.gz", "tar -cz full.db", "mkdir -p unmounted; tar -cz unmounted"),
            ("tar", "tar -c full.db", "tar -c -T /dev/null"),
        ],
    ) {
        for names in
            sampled(2, [["shop_2030-01-04_06h25m.Friday", "shop_2030-01-05_06h26m.Saturday"], ["shop", "shop"]])
        {
            let [before, after] = names.map(|name| format!("site/{name}.{suffix}"));
            let shell = Shell::new(&format!("{setup}; ({full}) > {before}; ({empty}) > site/unused.{suffix}"));
            shell.ok(&format!("{back_up}; cp -a site good; rm {before}; ({empty}) > {after}"));

            let member = after.trim_start_matches("site/");
            assert!(shell.fails(back_up, 1, &[]).contains(member), "{after}: {empty}");
            let output = shell.fails(back_up, 1, &[]);
            assert!(output.contains("published, but not ready"), "{output}");
            let warning = output.lines().find(|line| line.contains("is kept")).expect(&output);
            assert!(warning.contains(member), "{warning}");
            assert_eq!(count(&shell), "2", "{after}: {empty}");
            shell.ok("mkdir old; tar -C old -xf $(ls -tr b/*.tar | sed -n 1p); diff -r good old");

            // Deletion resumes when the data is back, although an application has created another empty database.
            shell.ok("veritar series b --expire $(ls -tr b/*.tar | sed -n 1p)");
            shell.ok(&format!("({full}) > {after}; : > site/cache.db; sqlite3 site/new.db vacuum"));
            assert_eq!(shell.ok(back_up), "", "{after}: {empty}");
            assert_eq!(count(&shell), "1", "{after}: {empty}");
        }
    }
}

/// Such an archive is common, so the note does not even fail a strict check.
#[test]
fn an_inner_archive_without_data_gets_a_note() {
    let shell = Shell::new("mkdir uploads; seq 9 > data");
    let verify = "tar -cf outer.tar data inner.tar; veritar verify outer.tar --allow-unknown --fail-on warning -v";
    assert!(shell.ok(&format!("tar -cf inner.tar uploads; {verify}")).contains("content/empty-archive"));
    assert!(!shell.ok(&format!("tar -cf inner.tar uploads data; {verify}")).contains("content/empty-archive"));
}

/// After each mishap, nothing in the new archive is recognisable as an empty dump. tar and diff show that an archive
/// with the data remains.
#[test]
fn the_last_archive_with_a_vanished_dump_is_kept() {
    if !program("sqlite3") {
        return;
    }
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1 --quiet 2>&1";
    let setup =
        "mkdir -m 700 b site; seq 30000 > site/data; sqlite3 full.db 'create table t(a); insert into t values(1)'";
    let two_dumps = "sqlite3 full.db .dump | tee site/wiki.sql > site/shop.out";
    for content in [two_dumps, "cp full.db site/shop.out"] {
        for mishap in [": > site/shop.out", "echo > site/shop.out", "rm site/shop.out"] {
            let shell = Shell::new(&format!("{setup}; {content}"));
            shell.ok(&format!("{back_up}; cp -a site good; {mishap}"));
            let notice = shell.fails(back_up, 1, &[]);
            assert!(notice.contains("shop.out"), "{content}; {mishap}: {notice}");
            shell.ok("mkdir old; tar -C old -xf $(ls -tr b/*.tar | sed -n 1p); diff -r good old");
        }
    }
}

#[test]
fn the_last_dump_with_rows_is_kept_if_it_is_the_whole_archive() {
    if !program("sqlite3") {
        return;
    }
    let back_up = "veritar backup command --name site --suffix sql --to b --unencrypted --keep-last 1 -- \
        sqlite3 shop.db .dump";
    let shell = Shell::new(
        "mkdir -m 700 b; sqlite3 shop.db 'create table customers(name, address, country); \
         insert into customers values(1, 2, 3)'",
    );
    shell.ok(&format!("{back_up}; sqlite3 shop.db 'delete from customers'"));
    assert_eq!([shell.run(back_up).0, shell.run(back_up).0], [1; 2]);
    let rows = shell.ok("sqlite3 old.db < $(ls -tr b/*.sql | sed -n 1p); sqlite3 old.db 'select * from customers'");
    assert_eq!(rows.trim(), "1|2|3");
}

/// `date` names the files of a healthy site in which one dump is always empty. The site either replaces its files every
/// day, or collects them.
#[test]
fn dated_names_do_not_stop_deletion() {
    if !program("sqlite3") {
        return;
    }
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1 --quiet";
    let setup = "mkdir -m 700 b site; sqlite3 :memory: 'create table t(a); insert into t values(1)' .dump > full.sql";
    for format in
        sampled(3, ["-%F", "%Y%m%d", "-%y%m%d", "_%F_%Hh%Mm.%A", "-%a", "-%d%b%Y", "-%b-%d-%Y", "-%s", "-%FT%H%M%S"])
    {
        for clean_up in ["rm -f site/*", ":"] {
            let shell = Shell::new(setup);
            for day in ["2030-12-30 23:59", "2030-12-31 00:01", "2031-01-01 12:00"] {
                shell.ok(&format!(
                    "{clean_up}; day=$(LC_ALL=C date -d '{day}' +{format})
                     cp full.sql site/shop$day.sql; : > site/test$day.sql; {back_up}"
                ));
            }
            assert_eq!(shell.ok("ls b/*.tar | wc -l").trim(), "1", "{format} {clean_up}");
        }
    }
}

/// A new chain starts every fourth night. After each night, GNU tar restores the remaining archives in their order, and
/// diff compares each state with a copy of the source from that night.
#[test]
fn every_kept_incremental_backup_can_be_restored() {
    if !program("sqlite3") {
        return;
    }
    const CHAIN_LENGTH: usize = 4;
    // The new directories come first, and cause more notes than a report lists.
    let change = "mkdir -p site/a$night/{1..150}; head -c 99999 /dev/urandom > site/z/file$night";
    let restore = "rm -rf restored; mkdir restored
        for archive in $(ls -tr b/site* | grep -v json); do
            tar -x --incremental -C restored -f $archive; diff -r restored/site copy$(cat restored/site/night)
        done";

    for (keep_last, options) in sampled(3, [(2, ""), (1, ""), (3, "--severity tar/incremental=info")]) {
        let shell = Shell::new(
            "mkdir -m 700 b site site/z; : > site/z/unused.sql
             sqlite3 :memory: 'create table t(a); insert into t values(1)' .dump > site/z/shop.sql",
        );
        let back_up = format!(
            "veritar backup command --name site --to b --unencrypted --keep-last {keep_last} {options} -- \
             tar --listed-incremental snapshot -c site 2>&1"
        );
        for night in 0..by_tier(CHAIN_LENGTH + 2, 2 * CHAIN_LENGTH + 1) {
            let start_chain = if night % CHAIN_LENGTH == 0 { "rm -f snapshot" } else { ":" };
            let output = shell.ok(&format!(
                "night={night}; {change}; echo $night > site/night; cp -a site copy$night; sleep 0.05
                 {start_chain}; {back_up}"
            ));
            assert!(!output.contains("is kept") && !output.contains("shrank"), "night {night}: {output}");
            shell.ok(restore);

            let oldest_wanted = (night + 1).saturating_sub(keep_last);
            let oldest_needed = oldest_wanted - oldest_wanted % CHAIN_LENGTH;
            let count = shell.ok("ls b/site* | grep -vc json");
            assert_eq!(count.trim(), (night + 1 - oldest_needed).to_string(), "night {night}, keep {keep_last}");
        }
    }
}

/// A receipt lists only the first databases. The one that loses its data comes after those.
#[test]
fn the_last_archive_before_an_unlisted_database_became_empty_is_kept() {
    if !program("sqlite3") {
        return;
    }
    let back_up = "veritar backup command --name site --to b --unencrypted --keep-last 1 --quiet -- \
        tar --sort=name -c site";
    let setup = "mkdir -m 700 b site; sqlite3 full.db 'create table t(a); insert into t values(1)'; \
        sqlite3 empty.db vacuum; cp full.db site/last.db; head -c 9999 /dev/urandom > site/data";
    for others in ["full.db", "empty.db"] {
        let shell = Shell::new(&format!("{setup}; for n in $(seq 60); do cp {others} site/customer$n.db; done"));
        shell.ok(&format!("{back_up}; cp -a site good; cp empty.db site/last.db; {back_up}; {back_up}"));
        shell.ok("mkdir old; tar -C old -xf $(ls -tr b/site* | grep -v json | sed -n 1p); diff -r good old/site");
    }
}

/// A report lists only the first findings of each kind, so these backups cannot show that nothing more was lost.
#[test]
fn an_archive_with_unlisted_loss_warnings_replaces_none() {
    let back_up = "veritar backup command --name site --path site --to b --unencrypted --keep-last 1";
    let pack = "mv site inner; mkdir site; tar -C inner -cf site/inner.tar .";
    for (empty_dumps, arrange) in [(9, pack), (101, ":"), (1010, ":")].into_iter().take(by_tier(2, 3)) {
        let setup = format!("for n in $(seq {empty_dumps}); do : > site/db$n.sql; done; seq 9 > site/data; {arrange}");
        let shell = Shell::new(&format!("mkdir -m 700 b site; {setup}"));
        shell.ok(&format!("{back_up}; {back_up}"));
        assert_eq!(shell.ok("ls b/*.tar | wc -l").trim(), "2", "{empty_dumps}");

        shell.ok(&format!("{back_up} --severity content/no-backup=info"));
        assert_eq!(shell.ok("ls b/*.tar | wc -l").trim(), "1", "{empty_dumps}");
    }
}

#[test]
fn unknown_files_are_not_deleted() {
    let series = Series::new((1..=3).map(|day| START + day * DAY));
    let receipt = manifest("g1", "g", 1, "2026-01-01T03:00:00Z", BYTES);
    run(&series.folder, "g1", BYTES, &receipt).unwrap();
    let at = |name: &str| series.target.path().join(name);
    // Archives without a receipt, and receipts of other programs or archives, or that are folders or links.
    fs::write(at("bare.tar"), "x").unwrap();
    fs::write(at("a1.failed"), "x").unwrap();
    fs::write(at("other.manifest.json"), "{\"schemaVersion\":2}").unwrap();
    fs::write(at("copied.manifest.json"), fs::read(at("a1.manifest.json")).unwrap()).unwrap();
    fs::write(at("copied"), BYTES).unwrap();
    fs::create_dir(at("folder.manifest.json")).unwrap();
    std::os::unix::fs::symlink("a1.manifest.json", at("link.manifest.json")).unwrap();
    // An archive that was replaced.
    fs::write(at("a2"), "something else").unwrap();
    let retention = Retention { last: 1, ..NONE };
    let result = prune(&series.folder, retention, "f");
    assert_eq!((result.archives, result.mismatched), (vec![at("a1")], vec![at("a2")]));
    assert_eq!(
        names(series.target.path()),
        [
            LOCK,
            "a1.failed",
            "a2",
            "a2.manifest.json",
            "a3",
            "a3.manifest.json",
            "bare.tar",
            "copied",
            "copied.manifest.json",
            "folder.manifest.json",
            "g1",
            "g1.manifest.json",
            "link.manifest.json",
            "other.manifest.json"
        ]
    );
    assert_eq!(prune(&series.folder, retention, "h"), Expired::default());
}

#[test]
fn missing_archives_do_not_count_and_their_sidecars_expire() {
    let series = Series::new((1..=4).map(|day| START + day * DAY));
    for lost in ["a1", "a4"] {
        fs::remove_file(series.target.path().join(lost)).unwrap();
    }
    // Without a4, a3 and a2 are the newest two.
    assert_eq!(series.delete_expired(Retention { last: 2, ..NONE }, |_| Some(0)), ["a1"]);
    // The sequence number of a4 is not reused.
    assert_eq!(series.folder.next_sequence(&"f".into()).unwrap(), 5);
}

#[test]
fn a_hold_that_is_set_during_a_run_protects_its_archive() {
    let series = Series::new((0..50).map(|day| START + day * DAY));
    let directory = series.target.path();
    let mut pruner = Pruner::new(&series.folder, Retention { last: 1, ..NONE }, Arc::default());
    let selected = ["other".into(), "f".into()];
    let mut results = pruner.prune_each(&selected);

    // The receipts and holds of all series have now been read.
    results.next().unwrap();
    fs::write(directory.join("a7.hold"), "").unwrap();

    assert_eq!(results.next().unwrap().archives.len(), 48);
    assert!(directory.join("a7").exists() && directory.join("a50").exists());
}
