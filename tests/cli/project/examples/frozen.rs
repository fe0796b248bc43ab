//! Runs copies of the examples of 0.1.2, which stand for the programs that users have written with the library.
//! `tests/stored/README.md` says when they may change.

#[expect(dead_code, reason = "the test does not call `main`")]
#[path = "../../../stored/examples/audit_backups.rs"]
mod audit_backups;
#[expect(dead_code, reason = "the test does not call `main`")]
#[path = "../../../stored/examples/check_backup.rs"]
mod check_backup;
#[expect(dead_code, reason = "the test does not call `main`")]
#[path = "../../../stored/examples/restore_files.rs"]
mod restore_files;

use std::{fs, io};

use support::{corpus, scratch};
use veritar::{Readiness, Verdict};

#[test]
fn programs_for_an_earlier_release_still_work() {
    let directory = scratch();
    let dump = directory.path().join("shop.sql.gz");
    fs::write(&dump, fs::read(corpus().join("good/shop.sql.gz")).unwrap()).unwrap();
    assert_eq!(check_backup::check(&dump, &mut io::sink()).unwrap(), Verdict::Pass);
    assert_eq!(audit_backups::audit(directory.path(), &mut io::sink()).unwrap(), Readiness::Ready);

    let target = directory.path().join("restored");
    let paths = ["var/lib/docker/swarm/certificates".into()];
    restore_files::restore(&corpus().join("kept/swarm-20.10.24.tgz"), &target, &paths, &mut io::sink()).unwrap();
    assert!(target.join("var/lib/docker/swarm/certificates/swarm-node.key").is_file());
}
