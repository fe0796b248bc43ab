//! The list of all probes that rules can request. `docs/reference/probes.md` is generated from their descriptions.

use crate::kind::ProbeKind;
use crate::{
    archive, bbolt, checksums, digest, docker_inspect, duplicity, etcd_snapshot, git_bundle, image, json, mydumper,
    pki, postgres, raft, redis, registry, secrets, sql_dump, sqlite, swarm_state, text,
};

/// Every kind of probe, in alphabetical order.
pub const PROBES: &[&ProbeKind] = &[
    &archive::KIND,
    &bbolt::KIND,
    &pki::CERTIFICATE,
    &checksums::KIND,
    &digest::KIND,
    &docker_inspect::KIND,
    &duplicity::KIND,
    &etcd_snapshot::INCREMENT,
    &etcd_snapshot::KIND,
    &git_bundle::KIND,
    &image::LIST,
    &image::LAYER,
    &json::KIND,
    &mydumper::KIND,
    &registry::OCI_BLOB,
    &registry::OCI_INDEX,
    &postgres::CONTROL,
    &postgres::CUSTOM_DUMP,
    &postgres::DATA_FILE,
    &postgres::LARGE_OBJECTS,
    &postgres::PAGES,
    &postgres::ROWS,
    &postgres::TOC,
    &postgres::WAL,
    &pki::PRIVATE_KEY,
    &raft::RAFT_LOG,
    &raft::RAFT_SNAPSHOT,
    &redis::KIND,
    &registry::BLOB,
    &registry::ID_BLOB,
    &registry::LINK,
    &secrets::KIND,
    &sql_dump::KIND,
    &sqlite::KIND,
    &raft::SWARM_KEY,
    &swarm_state::KIND,
    &text::KIND,
];

/// Whether a user's rule shows this probe the content inside any compression and encryption. The other probes describe
/// the stored bytes, or files whose form a product prescribes.
pub fn reads_decoded_content(probe: &ProbeKind) -> bool {
    const DECODED: [&ProbeKind; 15] = [
        &archive::KIND,
        &bbolt::KIND,
        &pki::CERTIFICATE,
        &checksums::KIND,
        &docker_inspect::KIND,
        &etcd_snapshot::KIND,
        &git_bundle::KIND,
        &json::KIND,
        &postgres::CUSTOM_DUMP,
        &postgres::ROWS,
        &pki::PRIVATE_KEY,
        &redis::KIND,
        &sql_dump::KIND,
        &sqlite::KIND,
        &text::KIND,
    ];
    DECODED.contains(&probe)
}

/// Whether a probe checks nothing unless its member is a file. The others derive evidence from the paths of links and
/// directories, or only report facts.
pub fn needs_file(probe: &ProbeKind) -> bool {
    ![&digest::KIND, &image::LAYER, &registry::LINK, &secrets::KIND].contains(&probe)
}

/// Finds a kind of probe by its name.
pub fn find_probe(name: &str) -> Option<&'static ProbeKind> {
    PROBES.iter().copied().find(|kind| kind.name == name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn catalog_is_sorted_by_name() {
        let names: Vec<&str> = PROBES.iter().map(|kind| kind.name).collect();
        assert!(names.is_sorted_by(|a, b| a < b), "{names:?}");
    }
}
