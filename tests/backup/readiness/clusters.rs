//! The readiness of a cluster's parts, and of the series beside them.

use jiff::Timestamp;
use support::etcd::Server;
use support::{at, programs};
use veritar_backup::{Inventory, JobSelection, KeepReason, Retention, StoredArchive, StoredFileState, plan_deletions};
use veritar_history::document::{LevelBasis, Overall, Receipt};
use veritar_testkit::products::databases::SQL_DUMP;
use veritar_testkit::products::{pack, swarm};
use veritar_testkit::raft::{Wal, bytes, clear, key_file, number, sealed};

use super::{NOT_READY, READY, Site};

/// The cluster of the corpus was backed up some hours before.
const AUDIT: &str = "veritar audit b --quiet --at 2026-11-20T18:00:00Z --max-age 30h";

fn site_with_cluster() -> Site {
    Site::new(&format!("cp {}/*.tgz b", at("cluster")))
}

#[test]
fn a_damaged_dump_beside_a_cluster_fails_the_audit() {
    let site = site_with_cluster();
    site.shell.write("dump", SQL_DUMP.as_bytes());
    site.prepare(
        "for day in 2026-11-{18,19,20}; do cp dump b/shop-$day.sql; touch -d ${day}T02:00Z b/shop-$day.sql; done",
    );
    site.expect(AUDIT, READY);

    site.prepare("head -n -8 dump > b/shop-2026-11-20.sql; touch -d 2026-11-20T02:00Z b/shop-2026-11-20.sql");
    let report = site.expect(AUDIT, NOT_READY);
    assert!(report.contains("shop-2026-11-20.sql"), "{report}");
}

#[test]
fn a_link_to_the_latest_backup_is_no_second_cluster() {
    let site = site_with_cluster();
    site.prepare("cd b; mkdir nightly latest; mv *.tgz nightly; ln -sr nightly/dtr-*.tgz latest/dtr.tgz");
    site.expect(AUDIT, READY);

    site.prepare("rm b/nightly/images-*");
    site.expect(AUDIT, NOT_READY);
}

fn stored_part(product: &str, night: u64, cluster: &str) -> StoredArchive {
    let minutes = night * 24 * 60 + if product == "ucp" { 10 } else { 0 };
    let mut receipt = Receipt::new(product, Timestamp::from_second(60 * minutes.cast_signed()).unwrap());
    receipt.archive = format!("{product}{night}");
    receipt.family = format!("{product}/manager");
    receipt.sequence = night;
    receipt.verdict = Overall::Pass;
    receipt.level = Some(LevelBasis::Proved);
    receipt.add_fact("cluster", cluster.to_owned());
    StoredArchive { receipt, condition: StoredFileState::Intact, is_held: false }
}

#[test]
fn retention_keeps_the_partner_of_the_last_backup_of_another_part() {
    let newest = ("swarm9", KeepReason::Newest);
    for (last_ucp_night, cluster, expected) in [
        (9, "own", vec![newest]),
        (5, "own", vec![("swarm5", KeepReason::Partner), newest]),
        (5, "other", vec![newest]),
        // No backup of the swarm is within a day of this one.
        (1, "own", vec![newest]),
    ] {
        let mut archives: Vec<_> = (3..=9).map(|night| stored_part("swarm", night, "own")).collect();
        archives.extend((1..=last_ucp_night).map(|night| stored_part("ucp", night, cluster)));
        let inventory = Inventory { archives, ..Inventory::default() };

        let policy = Retention { last: 1, ..Retention::default() };
        let plan = plan_deletions(&inventory, &inventory.series_of("swarm9").unwrap(), &policy, JobSelection::All);
        let kept: Vec<_> = plan.kept.iter().map(|(receipt, reasons)| (receipt.archive.as_str(), reasons[0])).collect();
        assert_eq!(kept, expected, "UCP of the {cluster} cluster until night {last_ucp_night}");
    }
}

/// Returns the archive of a manager whose log creates these services. The field numbers are those of SwarmKit's
/// `InternalRaftRequest`, `StoreAction`, `Service`, `ServiceSpec` and `Annotations`.
fn swarm_with_services(names: &[&str]) -> Vec<u8> {
    const RAFT_KEY: [u8; 32] = [9; 32];

    let mut wal = Wal::first("manager");
    for (index, name) in (1..).zip(names) {
        let spec = bytes(1, &bytes(1, name.as_bytes()));
        let service = [bytes(1, format!("id{index}").as_bytes()), bytes(3, &spec)].concat();
        let creation = [number(1, 1), bytes(3, &service)].concat();
        wal = wal.entry(index, 1, &sealed(&RAFT_KEY, index, &[number(1, index), bytes(2, &creation)].concat()));
    }

    let mut members = swarm::manager();
    let log = members.iter_mut().find(|member| member.name.ends_with(".wal")).unwrap();
    log.content = Some(wal.state(1, names.len() as u64).spare());

    // Only the header with the key of the log is replaced, so that the node's key still fits its certificate.
    let key = members.iter_mut().find(|member| member.name.ends_with("swarm-node.key")).unwrap();
    let header_in = |text: &str| text.lines().find(|line| line.starts_with("raft-dek:")).unwrap().to_owned();
    let original = String::from_utf8(key.content.take().unwrap()).unwrap();
    let header = header_in(&key_file("PRIVATE KEY", &[("raft-dek", clear(&RAFT_KEY))]));
    key.content = Some(original.replace(&header_in(&original), &header).into_bytes());
    pack(&members)
}

#[test]
fn the_services_of_msr_do_not_count_as_those_of_the_user() {
    let site = Site::new("");
    for (names, expected) in
        [(["shop_web", "shop_db", "msr_monitor"], 3), (["shop_web", "msr_msr-api", "msr_msr-nginx"], 1)]
    {
        site.shell.write("swarm.tar", &swarm_with_services(&names));
        let (_, out, _) = site.shell.run("veritar verify --format json swarm.tar");
        let report: serde_json::Value = serde_json::from_str(&out).unwrap();
        let archive = &report["archives"][0];
        let services = &archive["facts"]["census"]["objects"]["swarm/services"];
        assert_eq!(services["count"], expected, "{}", archive["findings"]);
    }
}

#[test]
fn etcd_loses_keys_by_a_deletion_and_not_by_a_compaction() {
    if !programs(&["etcd", "etcdctl"]) {
        return;
    }
    let site = Site::new("mkdir etcd");
    let server = Server::start(site.prepare("realpath etcd").trim().as_ref());
    let back_up = || {
        server.snapshot("snapshot.db");
        site.back_up("command --name etcd -- cat etcd/snapshot.db")
    };

    // An empty etcd has the revision 1. After the compaction, a twelfth of the records is left.
    let puts: String = (0..120).map(|key| format!("put /key/{key} value\n")).collect();
    for _ in 0..12 {
        server.run(&["txn"], format!("\n{puts}\n\n").as_bytes());
    }
    back_up().expect_silence();
    server.run(&["compact", "13", "--physical"], b"");
    back_up().expect_silence();

    server.run(&["del", "--prefix", "/key/"], b"");
    back_up().expect(NOT_READY);
}
