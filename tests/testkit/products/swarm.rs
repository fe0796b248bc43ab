//! Swarm directories, derived from those in `corpus/kept`, which dockerd 20.10.24 wrote.

use std::io::Read;
use std::sync::LazyLock;

use rcgen::{BasicConstraints, CertificateParams, DistinguishedName, DnType, IsCa, Issuer, KeyPair, date_time_ymd};

use super::Member;
use crate::used_bytes;

/// The members of an archive in `corpus/kept`, moved to `swarm/`. Most of the zeros after the last log record are
/// removed: etcd never reads them. Skipping them still decompresses 64 MB, so callers keep the result.
fn kept(name: &str) -> Vec<Member> {
    let packed = crate::cases::kept(name);
    let mut archive = tar::Archive::new(flate2::read::GzDecoder::new(&packed[..]));
    let mut members = Vec::new();
    for entry in archive.entries().unwrap() {
        let mut entry = entry.unwrap();
        let path = entry.path().unwrap().to_str().unwrap().replace("var/lib/docker/swarm", "swarm");
        let (mode, mtime) = (entry.header().mode().unwrap() & 0o7777, entry.header().mtime().unwrap());
        if entry.header().entry_type().is_dir() {
            members.push(Member::directory(&format!("{}/", path.trim_end_matches('/')), mode, mtime));
            continue;
        }
        // Log files have 64 MB, mostly zeros.
        let mut content = Vec::new();
        entry.by_ref().take(256 << 10).read_to_end(&mut content).unwrap();
        if path.ends_with(".wal") {
            let used = used_bytes(&content);
            content.truncate(used.next_multiple_of(4096) + 4096);
        }
        members.push(Member::file(&path, content, mode, mtime));
    }
    members
}

/// A manager without autolock.
pub fn manager() -> Vec<Member> {
    static MEMBERS: LazyLock<Vec<Member>> = LazyLock::new(|| kept("swarm-20.10.24.tgz"));
    MEMBERS.clone()
}

/// A manager with autolock, which encrypts its keys.
pub fn locked() -> Vec<Member> {
    static MEMBERS: LazyLock<Vec<Member>> = LazyLock::new(|| kept("swarm-20.10.24-autolock.tgz"));
    MEMBERS.clone()
}

/// A manager of an old engine without encrypted logs: other folder names, and no log key in the key file.
pub fn legacy() -> Vec<Member> {
    let mut members = manager();
    for member in &mut members {
        member.name = member.name.replace("-v3-encrypted", "");
        if member.name.ends_with("swarm-node.key") {
            let text = String::from_utf8(member.content.take().unwrap()).unwrap();
            let plain: Vec<&str> = text.lines().filter(|line| !line.is_empty() && !line.contains(": ")).collect();
            member.content = Some(format!("{}\n", plain.join("\n")).into_bytes());
        }
    }
    members
}

/// The certificates and the key of a node after `docker swarm ca --rotate`, by file name: that of the node comes with
/// that of the new CA, signed by the old one. Each expires at the start of a year. The key gets the headers of
/// `old_key`, which hold the key of the log. An engine crashes if the certificate names another cluster than the log.
pub fn certificates(
    cluster: &str,
    unit: &str,
    authority_expires: i32,
    node_expires: i32,
    old_key: &str,
) -> [(&'static str, String); 3] {
    let params = |subject: &[(DnType, &str)], year: i32| {
        let mut params = CertificateParams::default();
        params.distinguished_name = DistinguishedName::new();
        subject.iter().for_each(|(kind, value)| params.distinguished_name.push(kind.clone(), *value));
        params.not_after = date_time_ymd(year, 1, 1);
        params
    };
    let authority = |year: i32| {
        let mut authority = params(&[(DnType::CommonName, "swarm-ca")], year);
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        authority
    };
    let node = [
        (DnType::OrganizationName, cluster),
        (DnType::OrganizationalUnitName, unit),
        (DnType::CommonName, "mut573900lwsos784gl5tfj8j"),
    ];
    let [old_authority, key, node_key] = [(); 3].map(|()| KeyPair::generate().unwrap());
    let root = authority(authority_expires).self_signed(&key).unwrap();
    let old_authority = Issuer::new(authority(authority_expires), old_authority);
    let cross_signed = authority(node_expires).signed_by(&key, &old_authority).unwrap();
    let node =
        params(&node, node_expires).signed_by(&node_key, &Issuer::new(authority(authority_expires), key)).unwrap();
    let headers = old_key.lines().filter(|line| line.contains(": ")).collect::<Vec<_>>().join("\n");
    [
        ("swarm-root-ca.crt", root.pem()),
        ("swarm-node.crt", node.pem() + &cross_signed.pem()),
        ("swarm-node.key", node_key.serialize_pem().replacen('\n', &format!("\n{headers}\n\n"), 1)),
    ]
}

/// A manager with such [`certificates`].
pub fn rotated(unit: &str, authority_expires: i32, node_expires: i32) -> Vec<Member> {
    let mut members = manager();
    let old_key = members.iter().find(|member| member.name.ends_with("swarm-node.key")).unwrap().content.clone();
    let old_key = String::from_utf8(old_key.unwrap()).unwrap();
    for (name, content) in certificates("o8g0ghf6s0kvyyo8hpyyhzgw0", unit, authority_expires, node_expires, &old_key) {
        members.iter_mut().find(|member| member.name.ends_with(name)).unwrap().content = Some(content.into_bytes());
    }
    members
}

/// A node whose Raft log was not packed.
pub fn without_log(mut members: Vec<Member>) -> Vec<Member> {
    members.retain(|member| !member.name.starts_with("swarm/raft/"));
    members
}

/// A worker, which has no Raft log. Its certificate is a new one each time.
pub fn worker() -> Vec<Member> {
    without_log(rotated("swarm-worker", 2040, 2040))
}
