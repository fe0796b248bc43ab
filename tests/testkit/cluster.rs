//! The archives of `corpus/cluster`, which are the four backups of one cluster in one night.

use crate::gzip;
use crate::products::{self, Member, dtr, images, pack, swarm, ucp};

/// The identifier of the swarm in `corpus/kept/swarm-20.10.24.tgz`.
const CLUSTER: &str = "udjp20y6hrwcbdxv76z7fk98c";
/// 2026-11-20 11:10:00 UTC, a few minutes after the backup of that swarm.
const UCP_TIME: u64 = 1_795_173_000;

/// Returns each archive with its path below `corpus`. DTR stores no time, and git keeps none, so the names have it.
pub fn all() -> Vec<(&'static str, Vec<u8>)> {
    let archives = [
        ("cluster/swarm-2026-11-20T110400Z.tgz", swarm::manager()),
        ("cluster/ucp-2026-11-20T111000Z.tgz", ucp_of_swarm()),
        ("cluster/dtr-2026-11-20T111500Z.tgz", dtr::full()),
        ("cluster/images-2026-11-20T112000Z.tgz", images::by_id(images::VOLUME)),
    ];
    archives.into_iter().map(|(name, members)| (name, gzip(&pack(&members)))).collect()
}

fn ucp_of_swarm() -> Vec<Member> {
    let mut members = ucp::mke_3_8();
    for member in &mut members {
        member.name = member.name.replace(&products::TIME.to_string(), &UCP_TIME.to_string());
        if member.name.ends_with(".json") {
            let dump = String::from_utf8(member.content.take().unwrap()).unwrap();
            member.content = Some(dump.replace(ucp::INSTANCE, CLUSTER).replace("10.0.0.11", "127.0.0.1").into_bytes());
        } else {
            member.mtime = UCP_TIME;
        }
    }
    members
}
