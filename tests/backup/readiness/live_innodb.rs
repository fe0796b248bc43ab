//! The files of an InnoDB server only fit together if it has written nothing while they were packed.

use std::fs::File;
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, SystemTime};

use support::wait::wait_for;

use super::{Backup, NOT_READY, READY, Site};

const JOB: &str = "files db --keep-last 1";

fn stopped_server() -> Site {
    Site::new("texts db/shop 20; seq 100000 > db/ibdata1; seq 1000 > db/ib_logfile0")
}

fn has_torn_file(backup: &Backup) -> bool {
    let mut findings = backup.json["run_findings"].as_array().into_iter().flatten();
    findings.any(|finding| finding["torn"] == true && finding["subject"] == "db/ibdata1")
}

/// Runs backups while the redo log is touched, and returns the first one that overlaps a write. On a busy machine, the
/// writer may get no processor time during one.
fn back_up_busy_server(site: &Site, arguments: &str) -> Backup {
    let redo_log = File::open(site.prepare("realpath db/ib_logfile0").trim()).unwrap();
    let (running, stopped) = channel::<()>();
    let writer = std::thread::spawn(move || {
        while stopped.recv_timeout(Duration::from_micros(500)) == Err(RecvTimeoutError::Timeout) {
            redo_log.set_modified(SystemTime::now()).unwrap();
        }
    });

    let mut torn = None;
    wait_for("a backup notices the writer", || {
        torn = Some(site.back_up(arguments)).filter(has_torn_file);
        torn.is_some()
    });
    drop(running);
    writer.join().unwrap();
    torn.unwrap()
}

#[test]
fn a_copy_of_a_busy_server_is_published_but_replaces_no_ready_one() {
    let site = stopped_server();
    site.back_up(JOB).expect_silence();

    let torn = back_up_busy_server(&site, JOB).expect(NOT_READY);
    assert_eq!(torn.json["verdict"], "pass");
    let kept = site.archives();
    assert!(kept.len() == 2 && kept[1] == torn.archive(), "{kept:?}");
    site.expect("veritar status b", NOT_READY);
    site.expect("veritar audit b", NOT_READY);

    let stopped = site.back_up(JOB).expect_silence();
    assert_eq!(site.archives(), [stopped]);
}

#[test]
fn the_user_can_accept_a_copy_of_a_busy_server() {
    let site = stopped_server();
    site.back_up(JOB).expect_silence();

    let accepted = back_up_busy_server(&site, &format!("{JOB} --accept-loss db/ibdata1")).expect(READY);
    assert_eq!(site.archives(), [accepted.archive()]);
    site.expect("veritar status b", READY);
    site.expect("veritar audit b", READY);
}
