//! Mishaps of clusters that have no counterpart in an ordinary series, and the archives that are restored after them.

use jiff::SignedDuration;
use support::etcd;
use veritar_audit::PartKind::{self, Dtr, Images, Swarm, Ucp};
use veritar_testkit::bbolt;
use veritar_testkit::products::Member;

use super::site::{PUSHES, REGISTRY, Run, Site};

/// A registry that was installed anew three days ago.
fn wiped() -> Run {
    Run { kept_images: 0..3, ..Run::default() }
}

#[test]
fn a_wiped_registry_is_not_restored() {
    let upgraded = Run { dtr_version: "2.10.1", ..wiped() };
    let moved = Run { directory: "new", ..wiped() };
    for run in [wiped(), upgraded, moved] {
        let mut site = Site::new();
        site.write(0..12, &[Swarm, Ucp], &Run::default());
        site.write(3..12, &REGISTRY, &Run::default());
        site.write(0..3, &REGISTRY, &run);
        let audit = site.audit(&[]);
        audit.assert_alarm(1, "error[audit/shrunk]");
        assert_eq!(Vec::from_iter(audit.restored.into_values()), [0, 0, 3, 3]);
        let parts = audit.report["sets"][0]["parts"].as_array().unwrap();
        assert!(parts.iter().all(|part| part["status"] == "present"), "{parts:?}");

        let lowered = site.audit(&["--severity", "audit/shrunk=warning"]);
        lowered.assert_alarm(0, "warning[audit/shrunk]");
        assert_eq!(Vec::from_iter(lowered.restored.into_values()), [0; 4]);
    }
}

#[test]
fn a_lowered_failure_leaves_the_checks_to_the_archive_that_is_used() {
    let options = ["--max-distance", "8d", "--severity", "audit/newer-failed=warning"];
    let mut site = Site::healthy(&[Dtr]);
    site.truncate(Dtr, 0, &Run::default());
    site.audit(&options[..2]).assert_alarm(1, "error[audit/newer-failed]");
    site.audit(&options).assert_alarm(0, "warning[audit/newer-failed]");
    site.audit(&[&options[..], &["--max-age", "26h"]].concat()).assert_alarm(1, "error[audit/too-old]");

    site.write([1], &[Dtr], &wiped());
    let audit = site.audit(&options);
    audit.assert_alarm(1, "error[audit/shrunk]");
    assert_eq!(audit.restored[&Dtr], 2);
}

#[test]
fn a_failing_spare_warns_until_it_is_ignored() {
    for minutes in [-20, 20, 240] {
        let second = Run { host: "node2", delay: SignedDuration::from_mins(minutes), ..Run::default() };
        let mut site = Site::healthy(&[Swarm]);
        site.write(0..12, &[Swarm], &second);
        site.truncate(Swarm, 0, &second);
        let audit = site.audit(&[]);
        audit.assert_alarm(0, "warning[audit/newer-failed]");
        site.audit(&["--ignore-series", &audit.offered("audit/newer-failed", "--ignore-series")]).assert_silent();

        site.configure("[series.both]\nfiles = \"swarm-*\"\n");
        site.audit(&[]).assert_alarm(0, "warning[audit/newer-failed]");
        site.configure("[series.second]\nfiles = \"swarm-node2-*\"\n");
        site.audit(&[]).assert_alarm(1, "error[audit/newer-failed]");
    }
}

#[test]
fn a_copy_that_is_a_night_behind_does_not_excuse_a_failed_backup() {
    let mut site = Site::healthy(&[Ucp]);
    site.write(1..12, &[Ucp], &Run { directory: "offsite", ..Run::default() });
    site.truncate(Ucp, 0, &Run::default());
    let audit = site.audit(&["--max-distance", "8d"]);
    audit.assert_alarm(1, "error[audit/newer-failed]");
    assert_eq!(audit.restored[&Ucp], 1);
}

#[test]
fn metadata_without_images_is_not_ready_even_without_a_history() {
    for version in ["2.2.4", "2.7.5", "2.9.18"] {
        let mut site = Site::new();
        site.write([0], &[Dtr], &Run { kept_images: 0..0, dtr_version: version, ..Run::default() });
        site.write([0], &[Images], &Run::default());
        site.audit(&[]).assert_alarm(1, "error[audit/metadata-empty]");
    }
}

#[test]
fn the_steps_go_back_to_before_a_loss_that_is_an_error() {
    let mut site = Site::new();
    site.write(2..12, &[Dtr], &Run::default());
    site.write(0..2, &[Dtr], &Run { kept_images: 0..0, ..Run::default() });
    let audit = site.audit(&["--severity", "audit/shrunk=info"]);
    audit.assert_alarm(0, "warning[loss/table]");
    assert_eq!(audit.restored[&Dtr], 0);
    let audit = site.audit(&["--severity", "audit/shrunk=info", "--severity", "loss/table=error"]);
    audit.assert_alarm(1, "error[loss/table]");
    assert_eq!(audit.restored[&Dtr], 2);
}

#[test]
fn rows_that_veritar_does_not_understand_are_not_called_empty() {
    let rows = vec![("tags", 3), ("repositories", 1)];
    let mut site = Site::new();
    site.write([0], &[Dtr], &Run { kept_images: 0..0, dtr_version: "2.7.5", rows, ..Run::default() });
    site.write([0], &[Images], &Run::default());
    let audit = site.audit(&[]);
    assert_eq!((audit.exit, &audit.findings("audit/blobs-unlisted")[0]["severity"]), (0, &"warning".into()));
}

#[test]
fn metadata_that_stands_still_while_images_arrive_is_frozen() {
    let mut site = Site::new();
    site.write(0..20, &[Images], &Run::default());
    site.write(0..20, &[Dtr], &Run { kept_images: 9..PUSHES, ..Run::default() });
    site.audit(&[]).assert_alarm(0, "warning[audit/frozen]");
}

#[test]
fn a_wide_distance_excuses_only_the_images_that_were_pushed_later() {
    let mut site = Site::new();
    site.write(0..18, &[Dtr], &Run::default());
    site.write([3, 10, 17], &[Images], &Run::default());
    site.audit(&["--max-distance", "8d"]).assert_silent();

    site.write([3], &[Images], &Run { data_of: Some(9), ..Run::default() });
    site.audit(&["--max-distance", "8d"]).assert_alarm(1, "error[audit/images-incomplete]");
}

#[test]
fn the_order_is_checked_although_only_one_time_has_a_zone() {
    // UCP states its time, and the name of the metadata has no zone.
    for (hours_early, is_reported) in [(13, false), (15, true)] {
        let mut site = Site::new();
        site.write([0], &[Ucp], &Run::default());
        site.write([0], &[Dtr], &Run { delay: SignedDuration::from_hours(-hours_early), ..Run::default() });
        assert_eq!(site.audit(&[]).findings("audit/wrong-order").len(), usize::from(is_reported));
    }
}

#[test]
fn a_vendors_check_leaves_a_healthy_cluster_undecided() {
    let mut site = Site::new();
    site.write(0..2, &PartKind::ALL, &Run::default());
    for check in ["vendor-ucp", "vendor-dtr", "vendor-dtr-images"] {
        let audit = site.audit(&["--rules", check]);
        audit.assert_alarm(3, "error[rules/only-vendor-check]");
        assert_eq!(audit.mail.matches("error[").count(), 1, "{}", audit.mail);
    }

    site.truncate(Swarm, 0, &Run::default());
    assert_eq!(site.audit(&["--rules", "vendor-dtr"]).exit, 1);
}

/// Gives UCP an etcd with this number of keys, beside about 30 other records.
#[expect(clippy::ptr_arg, reason = "it is the `change` of a `Run`")]
fn with_keys<const KEYS: u8>(members: &mut Vec<Member>) {
    let key = |number: u8| {
        // A `KeyValue` message has the key, two revisions and a version. The revisions begin at 300.
        let revision = [0xAC + number, 0x02];
        let record = [&[0x0A, 2, b'/', number, 0x10][..], &revision, &[0x18], &revision, &[0x20, 1]].concat();
        bbolt::pair(&etcd::revision(300 + u64::from(number), 0), &record)
    };
    let mut pages = etcd::pages_of_etcd();
    pages[4] = bbolt::leaf(6, &Vec::from_iter((0..KEYS).map(key)));
    let snapshot = members.iter_mut().find(|member| member.name.ends_with("etcd.backup.db")).unwrap();
    snapshot.content = Some(etcd::with_digest(&bbolt::database(3, 2, &pages)));
}

#[test]
fn ucp_has_shrunk_if_most_keys_of_etcd_are_gone() {
    let mut site = Site::new();
    site.write(0..4, &[Ucp], &Run { change: with_keys::<60>, ..Run::default() });
    site.audit(&[]).assert_silent();

    site.write([0], &[Ucp], &Run { change: with_keys::<2>, ..Run::default() });
    let audit = site.audit(&[]);
    audit.assert_alarm(1, "keys in etcd");
    assert_eq!(audit.restored[&Ucp], 1);
}
