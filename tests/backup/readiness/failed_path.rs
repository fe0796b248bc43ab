//! A command moves the only copy of a file to its `--path`, and then fails.

use super::{Backup, READY, RUN_ERROR, Site};

/// Like `rsync --remove-source-files`, the command writes a new file and deletes the old one.
fn move_order(site: &Site, options: &str, exit_code: i32) -> Backup {
    site.prepare("echo 'the only copy' > order");
    let script = format!("mkdir stage; cat order > stage/order; rm order; exit {exit_code}");
    site.back_up(&format!("command --name orders --path stage {options} -- sh -ec '{script}'"))
}

fn has_path(site: &Site) -> bool {
    site.shell.run("test -e stage").0 == 0
}

#[test]
fn the_path_is_deleted_once_an_archive_has_it() {
    for (exit_code, expected, archive) in [(0, READY, "b/*.tar"), (23, RUN_ERROR, "b/*.tar.failed")] {
        let site = Site::new("");
        move_order(&site, "", exit_code).expect(expected);

        assert_eq!(site.prepare(&format!("tar -xOf {archive} --wildcards '*order'")), "the only copy\n");
        assert!(!has_path(&site), "{archive}");
    }
}

#[test]
fn the_path_stays_if_the_failed_archive_is_discarded() {
    let site = Site::new("");
    move_order(&site, "--discard-failed", 0).expect(READY);
    assert!(!has_path(&site));

    move_order(&site, "--discard-failed", 23).expect(RUN_ERROR);
    assert_eq!(site.shell.read("stage/order"), b"the only copy\n");
    assert_eq!(site.prepare("find b -name '*.failed'"), "");
}
