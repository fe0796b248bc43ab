//! What `audit --quiet` prints about a cluster that is ready.

use support::shell::Shell;
use veritar_testkit::products::{self, images};

#[test]
fn a_bad_newest_backup_is_printed_although_the_cluster_is_ready() {
    let audit = "veritar audit b --parts images --max-age 9d --at 2030-01-03T08:00:00Z --quiet";
    let shell = Shell::new("mkdir b");
    shell.write("good", &products::pack(&images::by_id(images::VOLUME)));
    let three_nights = "for day in 1 2 3; do cp good b/images-2030-01-0$day.tar; done";
    assert_eq!(shell.ok(&format!("{three_nights}; {audit}")), "");

    for (mishap, warning) in [
        ("truncate -s $(($(stat -c %s good) / 2)) b/*03.tar", "audit/newer-failed"),
        ("seq 300000 > more; tar -rf b/*01.tar more; tar -rf b/*02.tar more", "audit/shrunk"),
    ] {
        let report = shell.ok(&format!("{three_nights}; {mishap}; {audit}"));
        assert!(report.contains(warning), "{mishap}: {report}");
    }
}
