//! An intact backup for each built-in rule set.

use veritar_testkit::products::{self, Member, containers, databases, dtr, duplicity, images, successors, swarm, ucp};

use crate::members::add;

/// Generates the members of an archive.
pub type Good = fn() -> Vec<Member>;

/// For each set, an archive without errors. Only the directory of a worker always has one.
pub const GOOD: &[(&str, Good)] = &[
    ("bbolt", || vec![Member::file("snapshot.db", veritar_testkit::bbolt::sample(), 0o600, products::TIME)]),
    ("docker-archive", containers::docker_archive),
    ("docker-save", containers::docker_save),
    ("etcd-backup-restore", containers::etcd_backup_restore),
    ("etcd-data", containers::etcd_data),
    ("etcd-snapshot", containers::etcd_snapshot),
    ("duplicity", duplicity::chain),
    ("git-bundle", || vec![Member::file("git-repository.bundle", containers::git_bundle(), 0o600, products::TIME)]),
    ("gitlab", containers::gitlab),
    ("gitlab-settings", containers::gitlab_settings),
    ("home-assistant", || containers::home_assistant(false)),
    ("home-assistant-partial", || containers::home_assistant_partial(false)),
    ("k0s", containers::k0s),
    ("k3s", containers::k3s),
    ("k3s-snapshots", containers::k3s_snapshots),
    ("mydumper", databases::mydumper),
    ("oci-layout", containers::oci_layout),
    ("openshift", containers::openshift),
    ("openshift-resources", containers::openshift_resources),
    ("velero", containers::velero),
    ("dtr-2.0", || dtr::with_etcd("2.0.3")),
    ("dtr-2.1", || dtr::with_etcd("2.1.4")),
    ("dtr-2.2", || dtr::plain_root("2.5.3")),
    ("dtr-2.10", || dtr::plain_root("2.10.0")),
    ("dtr-2.9", dtr::full),
    ("dtr-images", || images::classic(images::VOLUME)),
    ("dtr-images-id", || images::by_id(images::VOLUME)),
    ("harbor-settings", successors::harbor_settings),
    ("hashicorp", databases::hashicorp),
    ("mke-4", successors::mke_4),
    ("msr-4", successors::msr_4),
    ("msr-4-velero", successors::msr_4_velero),
    ("msr-3", || dtr::plain_root("3.1.5")),
    ("postgres", databases::postgres),
    ("postgres-custom", || custom_dump("shop", "15.18")),
    ("postgres-data", databases::postgres_data),
    ("postgres-dump", databases::postgres_dump),
    ("postgres-part", databases::postgres_part),
    ("redis", databases::redis),
    ("skopeo-dir", containers::skopeo_dir),
    ("sql-dump", databases::sql_dump),
    ("sqlite", databases::sqlite_database),
    ("swarm", swarm::manager),
    ("swarm-legacy", swarm::legacy),
    ("swarm-worker", swarm::worker),
    ("ucp-1.1", ucp::ucp_1_1),
    ("ucp-2.0", ucp::ucp_2_0),
    ("ucp-2.1", products::ucp_2_2),
    ("ucp-3.0", ucp::ucp_3_1),
    ("ucp-3.2", products::mke),
    ("ucp-3.2", ucp::mke_3_8),
];

/// A dump by PostgreSQL 15.18 of the database `shop`, with other names of the same length in its header.
pub fn custom_dump(database: &str, version: &str) -> Vec<Member> {
    let mut dump = std::fs::read(crate::corpus().join("kept/shop.pgdump")).unwrap();
    for (from, to) in [("shop", database), ("15.18", version)] {
        let at = dump.windows(from.len()).position(|bytes| bytes == from.as_bytes()).unwrap();
        dump[at..at + to.len()].copy_from_slice(to.as_bytes());
    }
    let mut members = Vec::new();
    add(&mut members, "database.pgdump", &dump);
    members
}
