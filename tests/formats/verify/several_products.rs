//! Two backups in one tar get the worse of their two verdicts, in either order.

use support::by_tier;
use support::members::{add, verify, without};
use support::products::GOOD;
use support::random::Random;
use veritar::{Outcome, Verdict};
use veritar_testkit::products::{Member, databases, swarm};

/// A backup, and what veritar says about it alone.
struct Backup {
    name: String,
    members: Vec<Member>,
    outcome: Outcome,
}

impl Backup {
    fn new(name: String, members: Vec<Member>) -> Self {
        Self { name, outcome: verify(&members), members }
    }

    /// The same backup with one file truncated, if there is a file whose truncation makes it fail.
    fn damaged(&self, random: &mut Random) -> Option<Self> {
        let start = random.below(self.members.len());
        (0..self.members.len()).map(|step| (start + step) % self.members.len()).find_map(|index| {
            let mut members = self.members.clone();
            let content = members[index].content.as_mut().filter(|content| content.len() > 1)?;
            content.truncate(content.len() / 2);
            let damaged = Self::new(format!("{} with {} truncated", self.name, members[index].name), members);
            (damaged.outcome.verdict == Verdict::Fail).then_some(damaged)
        })
    }

    fn product(&self) -> Option<&str> {
        self.outcome.rules.first().map(|set| set.product.as_str())
    }
}

fn below(directory: &str, mut members: Vec<Member>) -> Vec<Member> {
    for member in &mut members {
        member.name = format!("{directory}/{}", member.name.trim_start_matches("./"));
    }
    members
}

fn check_pair(one: &Backup, other: &Backup) {
    let has_failure = [one, other].iter().any(|backup| backup.outcome.verdict == Verdict::Fail);
    let expected = if has_failure { Verdict::Fail } else { Verdict::Pass };
    for (first, second) in [(one, other), (other, one)] {
        let outcome = verify(&[&first.members[..], &second.members].concat());
        let errors: Vec<_> = outcome.findings.iter().filter(|it| it.severity == veritar::Severity::Error).collect();
        assert_eq!(outcome.verdict, expected, "{}, then {}: {errors:#?}", first.name, second.name);
    }
}

#[test]
fn two_backups_get_the_worse_of_their_verdicts() {
    let mut random = Random::new(2);
    let passes = |backup: &Backup| backup.outcome.verdict == Verdict::Pass;
    let at_top: Vec<Backup> = GOOD.iter().map(|(set, good)| Backup::new((*set).to_owned(), good())).collect();
    // Some products find their backup only at the top of an archive.
    let must_be_alone = |backup: &Backup| matches!(backup.product(), Some("ucp" | "dtr"));
    let in_volume = GOOD.iter().map(|(set, good)| Backup::new(format!("{set} in a volume"), below("v/b", good())));
    let in_volume: Vec<Backup> = in_volume.filter(passes).filter(|backup| !must_be_alone(backup)).collect();
    assert!(in_volume.len() >= 12, "only {} products are recognised in a directory", in_volume.len());

    // Some formats consist of a fixed list of members. With anything else in it, an archive is no longer of that
    // format.
    let allows_other_members = |backup: &&Backup| {
        let mut members = backup.members.clone();
        add(&mut members, "v/b/notes.txt", b"bread");
        verify(&members).verdict == Verdict::Pass
    };
    for one in at_top.iter().step_by(by_tier(15, 1)).filter(allows_other_members) {
        // A second directory of the same product inside the first one is a copy, which does not decide the verdict.
        let is_other_product = |other: &&Backup| other.product() != one.product();
        let partners: Vec<&Backup> = in_volume.iter().filter(is_other_product).collect();
        let start = random.below(partners.len());
        for other in partners.iter().cycle().skip(start).take(by_tier(1, partners.len())) {
            check_pair(one, other);
            one.damaged(&mut random).iter().for_each(|damaged| check_pair(damaged, other));
            other.damaged(&mut random).iter().for_each(|damaged| check_pair(one, damaged));
        }
    }
}

/// The files of PostgreSQL come before the first one that identifies it, and after another product was recognised.
#[test]
fn a_database_after_another_product_is_complete() {
    let mut database = below("volumes/db", databases::stopped_postgres());
    database.sort_by_key(|member| !member.name.contains("pg_wal"));
    assert_eq!(verify(&[&swarm::manager()[..], &database].concat()).verdict, Verdict::Pass);
}

/// Whichever file a data directory cannot do without, an intact copy elsewhere in the archive does not replace it.
#[test]
fn a_data_directory_does_not_borrow_files_from_another() {
    let intact = Backup::new("intact".to_owned(), below("first", databases::stopped_postgres()));
    check_pair(&intact, &Backup::new("its copy".to_owned(), below("second", databases::stopped_postgres())));
    for lost in ["pg_wal/0", "global/pg_control", "global/pg_filenode.map", "pg_xact/"] {
        let mut members = below("second", databases::stopped_postgres());
        without(&mut members, lost);
        let damaged = Backup::new(format!("without {lost}"), members);
        assert_eq!(damaged.outcome.verdict, Verdict::Fail, "{}", damaged.name);
        check_pair(&intact, &damaged);
    }
}

/// A server often keeps its base backups near its data directory. Their manifests say nothing about that directory.
#[test]
fn a_data_directory_is_not_compared_with_the_manifest_of_a_packed_backup() {
    let with_backup = |data: Vec<Member>, backup: Vec<Member>| [below("15/main", data), backup].concat();
    for data in [databases::stopped_postgres(), databases::postgres_data()] {
        let outcome = verify(&with_backup(data.clone(), databases::postgres()));
        assert_eq!(outcome.verdict, Verdict::Pass, "{:#?}", outcome.findings);

        let mut without_wal = data.clone();
        without(&mut without_wal, "pg_wal/0");
        assert_eq!(verify(&with_backup(without_wal, databases::postgres())).verdict, Verdict::Fail);

        let mut incomplete = databases::postgres();
        without(&mut incomplete, "16384.tar");
        assert_eq!(verify(&with_backup(data, incomplete)).verdict, Verdict::Fail);
    }
}

#[test]
fn a_database_inside_the_data_of_harbor_must_be_able_to_start() {
    let mut members = below("database/pg15", databases::stopped_postgres());
    add(&mut members, "secret/keys/secretkey", b"0123456789abcdef");
    assert_eq!(verify(&members).verdict, Verdict::Pass);
    without(&mut members, "pg_wal/");
    let outcome = verify(&members);
    assert_eq!(outcome.verdict, Verdict::Fail);
    assert!(outcome.findings.iter().any(|finding| finding.code.id == "rules/other-product"), "{:#?}", outcome.findings);
}

#[test]
fn the_log_of_a_swarm_is_not_taken_for_that_of_etcd() {
    let etcd = below("volumes/etcd/_data", veritar_testkit::products::containers::etcd_data());
    let outcome = verify(&[&swarm::manager()[..], &etcd].concat());
    let sets: Vec<&str> = outcome.rules.iter().map(|set| set.id.as_str()).collect();
    assert_eq!((outcome.verdict, sets), (Verdict::Pass, vec!["etcd-data", "swarm"]), "{:#?}", outcome.findings);
}
