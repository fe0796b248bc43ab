//! Directories that are emptied in normal use cost at most one failed night.

use support::random::Random;

use super::{NOT_READY, READY, Site};

const JOB: &str = "files site --keep-last 1";

/// The other files keep the size of the backup steady.
fn office() -> Site {
    Site::new("texts site/contracts 40")
}

#[test]
fn an_outbox_needs_only_one_acceptance() {
    let site = office();
    site.prepare("texts site/outbox 12 january; texts site/invoices 12");
    let filled = site.back_up(JOB).expect_silence();

    site.prepare("rm site/outbox/*");
    let emptied = site.back_up(JOB).expect(NOT_READY).archive();
    assert_eq!(site.archives(), [filled, emptied]);
    let accepted = site.back_up(&format!("{JOB} --accept-loss site/outbox")).expect(READY).archive();
    assert_eq!(site.archives(), [accepted]);

    // A directory is expected again after three backups.
    site.prepare("texts site/outbox 12 february");
    for _ in 0..3 {
        site.back_up(JOB).expect_silence();
    }
    site.prepare("rm site/outbox/*");
    site.back_up(JOB).expect(READY);
    site.expect("veritar status b", READY);
    site.expect("veritar audit b", READY);

    // The acceptance says nothing about another directory.
    site.prepare("rm site/invoices/*");
    site.back_up(JOB).expect(NOT_READY);
}

#[test]
fn a_spool_that_is_empty_every_weekend_becomes_temporary() {
    let site = office();
    let mut last_weekend = None;
    for week in ["first", "second", "third", "fourth"] {
        for day in ["monday", "wednesday", "friday"] {
            site.prepare(&format!("rm -f site/import/*; texts site/import 5 {week}-{day}"));
            site.back_up(JOB).expect(READY);
        }
        site.prepare("rm site/import/*");
        last_weekend = Some(site.back_up(JOB).expect(READY));
    }

    let newest = last_weekend.unwrap().expect_silence();
    assert_eq!(site.archives(), [newest]);
}

#[test]
fn a_large_loss_stays_protected_when_its_directory_becomes_a_spool() {
    let site = office();
    site.prepare("texts site/import 9 precious");
    let filled = site.back_up(JOB).expect_silence();

    let mut warnings = String::new();
    for week in ["first", "second", "third"] {
        site.prepare("rm site/import/*");
        warnings = site.back_up(JOB).expect(READY).warnings().join("\n");
        site.prepare(&format!("texts site/import 3 {week}"));
        site.back_up(JOB).expect(READY);
    }
    assert!(warnings.contains("site/import"), "{warnings}");
    assert_eq!(site.archives()[0], filled);
}

#[test]
fn ransomware_is_noticed_in_a_directory_that_was_lost_and_refilled() {
    let site = office();
    site.prepare("texts site/scans 12 old");
    site.back_up(JOB).expect_silence();
    site.prepare("rm -r site/scans");
    site.back_up(JOB).expect(READY);

    site.prepare("texts site/scans 12 new");
    for _ in 0..2 {
        site.back_up(JOB).expect(READY);
    }
    let readable = site.back_up(JOB).expect(READY).archive();

    let mut random = Random::new(0);
    for number in 1..=12 {
        site.shell.write(&format!("site/scans/new{number}"), &random.bytes(1000));
    }
    site.back_up(JOB).expect(NOT_READY);
    assert!(site.archives().contains(&readable));
}

#[test]
fn files_that_return_after_an_outage_are_no_refill() {
    let site = office();
    site.prepare("texts site/scans 8 old");
    let filled = site.back_up(JOB).expect_silence();

    for change in ["rm -r site/scans", "texts site/scans 8 new", "mv site/scans .", "mv scans site"] {
        site.prepare(change);
        site.back_up(JOB).expect(READY);
        assert_eq!(site.archives()[0], filled, "{change}");
    }
}

#[test]
fn a_directory_that_returns_does_not_hide_the_loss_of_a_similar_one() {
    let site = office();
    site.prepare("texts site/north 12; texts site/south 12");
    for _ in 0..3 {
        site.back_up(JOB).expect_silence();
    }
    site.prepare("rm site/north/*");
    let last_with_south = site.back_up(JOB).expect(NOT_READY).archive();

    // The files of both directories have the same names and sizes, but not the same content.
    site.prepare("texts site/north 12; rm site/south/*");
    site.back_up(JOB).expect(NOT_READY);
    assert!(site.archives().contains(&last_with_south));
}
