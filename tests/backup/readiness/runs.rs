//! All commands agree about a run that has failed, and about one that has dumped the wrong database.

use support::program;

use super::{NOT_READY, READY, RUN_ERROR, Site};

fn expect_of_status_and_audit(site: &Site, code: i32) {
    site.expect("veritar status b", code);
    site.expect("veritar audit b", code);
}

#[test]
fn a_failed_run_without_an_archive_lasts_until_the_next_backup() {
    for options in ["", "--discard-failed"] {
        let site = Site::new("texts site 3; echo 'test ! -e broken && tar -c site' > job");
        let job = format!("command --name site {options} -- sh job");
        site.back_up(&job).expect(READY);
        site.back_up("command --name other -- tar -c site").expect(READY);

        site.prepare("touch broken");
        site.back_up(&job).expect(RUN_ERROR);
        expect_of_status_and_audit(&site, NOT_READY);
        site.expect("veritar audit b --series other", READY);

        site.prepare("rm broken");
        site.back_up(&job).expect(READY);
        expect_of_status_and_audit(&site, READY);
    }
}

/// Returns a site that has dumped the database `shop` three times.
fn site_with_dumps() -> Site {
    let site = Site::new(
        "sqlite3 shop.db 'CREATE TABLE orders AS SELECT value FROM generate_series(1, 3000)'
         sqlite3 wiki.db 'CREATE TABLE pages AS SELECT value FROM generate_series(1, 20)'",
    );
    for _ in 0..3 {
        site.back_up(&dump("shop")).expect(READY);
    }
    site
}

fn dump(database: &str) -> String {
    format!("command --name db --keep-last 2 -- sqlite3 {database}.db .dump")
}

#[test]
fn a_dump_of_a_much_smaller_database_is_not_ready() {
    if !program("sqlite3") {
        return;
    }
    let site = site_with_dumps();
    for _ in 0..3 {
        site.back_up(&dump("wiki")).expect(NOT_READY);
        expect_of_status_and_audit(&site, NOT_READY);
    }
    site.back_up(&dump("shop")).expect(READY);
    expect_of_status_and_audit(&site, READY);
}

#[test]
fn databases_that_take_turns_have_their_own_sizes() {
    if !program("sqlite3") {
        return;
    }
    let site = site_with_dumps();
    site.back_up(&dump("wiki")).expect(NOT_READY);
    for database in ["shop", "wiki", "shop", "wiki"] {
        site.back_up(&dump(database)).expect(READY);
        expect_of_status_and_audit(&site, READY);
    }
}
