//! `status` remembers the damage that `prune` has found, and an audit notices a directory whose jobs have stopped.

use veritar_testkit::products::databases::SQL_DUMP;

use super::{NOT_READY, READY, Site, UNDECIDED};

/// Returns a site with two backups, and the name of the newer archive, which is damaged. `copy` is its intact copy.
fn site_with_damage() -> (Site, String) {
    let site = Site::new("texts site 3");
    site.back_up("files site").expect_silence();
    let newest = site.back_up("files site").expect_silence();
    site.prepare(&format!("cp b/{newest} copy"));
    site.damage(&newest);
    (site, newest)
}

#[test]
fn known_damage_lapses_when_the_file_is_replaced() {
    let (site, newest) = site_with_damage();
    site.shell.run("veritar prune b --keep-last 1 --dry-run");
    site.expect("veritar status b", READY);

    site.expect("veritar prune b --keep-last 1", NOT_READY);
    assert_eq!(site.archives().len(), 2);
    let status = site.expect("veritar status b", NOT_READY);
    assert!(status.contains("damaged"), "{status}");

    site.prepare(&format!("cp copy b/{newest}"));
    site.expect("veritar status b", READY);
    site.expect("veritar prune b --keep-last 1", READY);
    assert_eq!(site.archives(), [newest]);
}

#[test]
fn the_next_backup_ends_the_alarm_about_known_damage() {
    let (site, _) = site_with_damage();
    site.expect("veritar prune b --keep-last 1", NOT_READY);

    site.back_up("files site").expect(READY);
    site.expect("veritar status b", READY);
}

#[test]
fn an_increment_on_a_damaged_backup_is_not_ready() {
    let site = Site::new("texts site 30");
    let job = "command --name site -- tar -g state -c site";
    site.back_up(job).expect(READY);
    site.prepare("rm state");
    let full = site.back_up(job).expect(READY).archive();
    site.damage(&full);
    site.expect("veritar prune b --keep-last 1", NOT_READY);

    site.back_up(job).expect(NOT_READY);
    for command in ["status", "audit"] {
        let report = site.expect(&format!("veritar {command} b"), NOT_READY);
        assert!(report.contains("make a full backup"), "{report}");
    }
    site.prepare("rm state");
    site.back_up(job).expect(READY);
    site.expect("veritar status b; veritar audit b", READY);
}

#[test]
fn a_directory_without_a_schedule_or_a_recent_backup_is_undecided() {
    let site = Site::new("");
    site.shell.write("b/shop-2026-03-01.sql", SQL_DUMP.as_bytes());
    site.prepare("touch -d 2026-03-01T02:00Z b/*");
    let (after_34_days, after_37_days) = ("--at 2026-04-04T00:00:00Z", "--at 2026-04-07T12:00:00Z");

    site.expect(&format!("veritar audit b {after_34_days}"), READY);
    let report = site.expect(&format!("veritar audit b {after_37_days}"), UNDECIDED);
    assert!(report.contains("psql"), "the steps are missing: {report}");
    site.expect(&format!("veritar audit b {after_37_days} --max-age 60d"), READY);
    site.expect(&format!("veritar audit b/shop-2026-03-01.sql {after_37_days}"), READY);

    // One stray archive does not fail a directory that is in use.
    site.prepare("cp b/shop-2026-03-01.sql b/wiki-2026-04-07.sql; touch -d 2026-04-07T02:00Z b/wiki*");
    site.expect(&format!("veritar audit b {after_37_days}"), READY);
}
