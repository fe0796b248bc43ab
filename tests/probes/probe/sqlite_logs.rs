//! Databases together with write-ahead logs, matching or not. SQLite itself says which pairs are intact.

use std::path::Path;

use support::archives::tar_of;
use support::launch::{veritar_path, wrapper};
use support::{by_tier, program};
use veritar::{Archive, KnownSecrets, RuleSelection};
use veritar_rule::{ARCHIVE_ONLY, find_built_in};
use veritar_testkit::mangled::random;
use veritar_verify::{Outcome, Verdict, VerifyOptions};

use super::sqlite::{CONTENT_ONLY, sqlite3};

/// The number of copies that are taken of each generated history.
const MOMENTS: usize = 7;

/// Verifies a tar with these members by their content alone, or by `options`.
fn verify(members: &[(&str, &[u8])], options: &VerifyOptions) -> Outcome {
    let file = tempfile::NamedTempFile::with_suffix(".tar").unwrap();
    std::fs::write(&file, tar_of(members, &[])).unwrap();
    veritar_verify::verify(Archive::at(file.path()), options, &mut KnownSecrets::default()).unwrap()
}

fn without_rules() -> VerifyOptions {
    let rules = find_built_in(ARCHIVE_ONLY).into_iter().cloned().collect();
    VerifyOptions { rules, selection: RuleSelection::Named, ..VerifyOptions::default() }
}

/// The place of the number of schema changes in the header of a database. It is big-endian.
const SCHEMA_COOKIE: std::ops::Range<usize> = 40..44;

fn with_memory(bytes: u64) -> VerifyOptions {
    let mut options = without_rules();
    for limit in ["sqlite-log-bytes", "probe-bytes"] {
        options.read.limits.set(limit, bytes).unwrap();
    }
    options
}

/// Changes a database at random, and returns a copy of the database and of its log for each moment.
fn history(directory: &Path, seed: u64) -> Vec<(Vec<u8>, Vec<u8>)> {
    let page_size = [512, 1024, 4096][seed as usize % 3];
    let vacuum = seed / 3 % 3;
    let mut commands = format!(
        ".open live.db
pragma page_size = {page_size}; pragma auto_vacuum = {vacuum}; pragma journal_mode = wal; pragma synchronous = off;
pragma wal_autocheckpoint = 0;
create table t(id integer primary key, body); create index by_body on t(body);
with recursive n(i) as (select 1 union all select i + 1 from n where i < 300)
insert into t select i, printf('%0100d', i * 7919 % 1009) from n;
pragma wal_checkpoint(truncate);
"
    );

    for (moment, numbers) in random(4 * MOMENTS, seed + 1).chunks_exact(4).enumerate() {
        let (step, length) = (numbers[1] % 9 + 2, u32::from(numbers[2]) * 4 + 1);
        commands +=
            ["", "pragma wal_checkpoint(passive);", "pragma wal_checkpoint(truncate);"][usize::from(numbers[3] % 3)];
        commands += &match numbers[0] % 6 {
            0 => format!("delete from t where id % {step} = 0; pragma incremental_vacuum;"),
            1 => format!("insert into t(body) select printf('%0{length}d', id) from t where id % {step} = 1;"),
            2 => format!("create table copy{moment} as select * from t where id % {step} = 1;"),
            3 => format!("delete from t where id % {step} = 1; vacuum;"),
            _ => format!("update t set body = printf('%0{length}d', id * 13) where id % {step} = 1;"),
        };
        commands += &format!("\n.shell cp live.db {moment}.db; cp live.db-wal {moment}.log\n");
    }
    sqlite3(directory, &commands);

    let read = |name: String| std::fs::read(directory.join(name)).unwrap();
    (0..MOMENTS).map(|moment| (read(format!("{moment}.db")), read(format!("{moment}.log")))).collect()
}

#[test]
fn pairs_from_any_two_moments_get_the_verdict_of_sqlite() {
    if !program("sqlite3") {
        return;
    }
    let options = without_rules();
    let (mut intact, mut damaged, mut only_values_differ) = (0, 0, 0);
    // Seed 35 puts a page of an index where the schema expects a table. With seed 86, a log has more pages
    // than the header of the database states.
    for seed in by_tier(vec![0, 4, 35, 86], (0..90).collect()) {
        let directory = tempfile::tempdir().unwrap();
        let copies = history(directory.path(), seed);
        let pairs: Vec<(usize, usize)> = (0..MOMENTS * MOMENTS).map(|pair| (pair / MOMENTS, pair % MOMENTS)).collect();

        let mut commands = String::new();
        for (database, log) in &pairs {
            let name = format!("pair-{database}-{log}");
            std::fs::write(directory.path().join(&name), &copies[*database].0).unwrap();
            std::fs::write(directory.path().join(format!("{name}-wal")), &copies[*log].1).unwrap();
            commands += &format!(".open {name}\n.print @\npragma integrity_check;\n");
        }
        let output = sqlite3(directory.path(), &commands);
        let answers: Vec<&str> = output.split("@\n").skip(1).collect();
        assert_eq!(answers.len(), pairs.len());

        for ((database, log), answer) in pairs.into_iter().zip(answers) {
            let mut members = [("app.db", &copies[database].0[..]), ("app.db-wal", &copies[log].1[..])];
            members.rotate_left((database + log) % 2);
            let outcome = verify(&members, &options);
            let case = format!("seed {seed}, database {database}, log {log}: {answer} {:?}", outcome.findings);

            let is_about_values = |line: &str| CONTENT_ONLY.iter().any(|part| line.contains(part));
            if answer == "ok\n" {
                // SQLite has applied the log and closed the file. An intact result may still have lost its newest
                // schema.
                let opened = std::fs::read(directory.path().join(format!("pair-{database}-{log}"))).unwrap();
                let is_rolled_back = opened[SCHEMA_COOKIE] < copies[database].0[SCHEMA_COOKIE];
                assert_eq!(outcome.verdict, if is_rolled_back { Verdict::Fail } else { Verdict::Pass }, "{case}");
                intact += 1;
            } else if !answer.is_empty() && answer.lines().all(is_about_values) {
                only_values_differ += 1;
            } else {
                assert_eq!(outcome.verdict, Verdict::Fail, "{case}");
                damaged += 1;
            }
            assert!(database != log || answer == "ok\n", "{case}");
        }
    }
    println!("{intact} intact, {damaged} damaged, {only_values_differ} with wrong values only");
    assert!(intact > 20 && damaged > 20, "{intact} intact, {damaged} damaged");
}

/// An intact database, its own log, and a later log that damages it.
fn database_and_logs() -> [Vec<u8>; 3] {
    let directory = tempfile::tempdir().unwrap();
    sqlite3(
        directory.path(),
        ".open live.db
pragma journal_mode = wal; create table t(x); create index i on t(x);
with recursive n(i) as (select 1 union all select i + 1 from n where i < 100) insert into t select printf('%0300d', i) from n;
pragma wal_checkpoint(truncate);
update t set x = printf('%0600d', rowid);
.shell cp live.db database; cp live.db-wal own
pragma wal_checkpoint(truncate);
update t set x = printf('%0900d', rowid) where rowid % 20 = 0;
.shell cp live.db-wal later
",
    );
    ["database", "own", "later"].map(|name| std::fs::read(directory.path().join(name)).unwrap())
}

#[test]
fn a_mismatch_is_found_among_many_intact_pairs() {
    if !program("sqlite3") {
        return;
    }
    let [database, own, later] = database_and_logs();
    let names: Vec<[String; 2]> = (0..110).map(|number| [format!("{number}.db"), format!("{number}.db-wal")]).collect();
    let intact: Vec<(&str, &[u8])> =
        names.iter().flat_map(|[name, log]| [(name.as_str(), &database[..]), (log.as_str(), &own[..])]).collect();

    // The memory holds only a few of the pairs, and the last log is far from its database.
    for (log, expected) in [(&own, Verdict::Pass), (&later, Verdict::Fail)] {
        let members = [&[("z.db", &database[..])], &intact[..], &[("z.db-wal", &log[..])]].concat();
        assert_eq!(verify(&members, &with_memory(1 << 20)).verdict, expected);
    }
}

#[test]
fn a_log_that_cannot_be_applied_does_not_pass() {
    if !program("sqlite3") {
        return;
    }
    let [database, own, _] = database_and_logs();
    let pair = [("a.db", &database[..]), ("a.db-wal", &own[..])];
    assert_eq!(verify(&pair, &with_memory(8 << 10)).verdict, Verdict::Inconclusive);

    // The first member is given up before the one that belongs to it arrives.
    let names: Vec<String> = (0..200).map(|number| format!("{number}.db")).collect();
    let others: Vec<(&str, &[u8])> = names.iter().map(|name| (name.as_str(), &database[..])).collect();
    for (first, last) in [(pair[0], pair[1]), (pair[1], pair[0])] {
        let members = [&[first], &others[..], &[last]].concat();
        assert_eq!(verify(&members, &with_memory(400 << 10)).verdict, Verdict::Inconclusive);
        assert_eq!(verify(&members, &without_rules()).verdict, Verdict::Pass);
    }

    // SQLite ignores these files, however large they are.
    let erased = vec![0; 64 << 10];
    let ignored = [pair[0], ("a.db-wal", &erased[..]), ("a.db-journal", &erased[..])];
    assert_eq!(verify(&ignored, &with_memory(8 << 10)).verdict, Verdict::Pass);
}

#[test]
fn the_log_is_applied_if_a_rule_describes_only_the_database() {
    if !program("sqlite3") {
        return;
    }
    let rules = "schema = 1\nid = \"app\"\ntitle = \"App\"\nproduct = \"app\"\nextends = \"none\"\n\n\
                 [[entry]]\nid = \"database\"\npath = \"app.db\"\nprobe = \"sqlite\"\nwhy = \"it has the data\"\n";
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("app.toml"), rules).unwrap();

    let [database, own, later] = database_and_logs();
    std::fs::write(directory.path().join("app.db"), database).unwrap();
    for (log, expected) in [(own, 0), (later, 1)] {
        std::fs::write(directory.path().join("app.db-wal"), log).unwrap();
        let script = "tar -cf app.tar app.db app.db-wal && \"$0\" verify --rules app.toml app.tar";
        let mut command = wrapper("sh");
        command.args(["-c", script, veritar_path()]).current_dir(directory.path());
        let output = command.output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
    }
}
