//! Backups of MKE 4 and MSR 4, which is Harbor, after their manuals and the sources of k0s and Harbor.

use super::databases::{CONTROL_LAYOUTS, SQL_DUMP, control_file, stopped_postgres};
use super::{Member, TIME, containers, images, pack, ucp};
use crate::gzip;

fn file(name: &str, content: impl AsRef<[u8]>) -> Member {
    Member::file(name, content, 0o600, TIME)
}

/// `mkectl backup`, whose names are guesses.
pub fn mke_4() -> Vec<Member> {
    vec![
        file("k0s_backup_1759308808.tar.gz", gzip(&pack(&containers::k0s()))),
        file("mke4.yaml", "apiVersion: mke.mirantis.com/v1alpha1\nkind: MkeConfig\nspec:\n  version: v4.2.1\n"),
    ]
}

/// The folder /data of Harbor, whose database was stopped.
pub fn msr_4() -> Vec<Member> {
    harbor_data(1)
}

/// The same while Harbor runs.
pub fn running_msr_4() -> Vec<Member> {
    harbor_data(6)
}

fn harbor_data(database_state: u32) -> Vec<Member> {
    let (_, certificate, key) = ucp::OTHER;
    let mut members = images::classic("registry/");
    members.extend([
        Member::directory("ca_download/", 0o755, TIME),
        file("secret/keys/secretkey", "0123456789abcdef"),
        file("secret/core/private_key.pem", key),
        file("secret/registry/root.crt", certificate),
    ]);
    for mut member in stopped_postgres() {
        if member.name == "global/pg_control" {
            member.content = Some(control_file(database_state, CONTROL_LAYOUTS[1]));
        }
        member.name.insert_str(0, "database/pg15/");
        members.push(member);
    }
    members.iter_mut().for_each(|member| member.name.insert_str(0, "data/"));
    members
}

/// That as the manual packs it, with the files that it puts beside the archive.
pub fn msr_4_set() -> [(&'static str, Vec<u8>); 3] {
    [
        ("harbor-registry-backup.tar.gz", gzip(&pack(&running_msr_4()))),
        ("harbor-db-backup.sql", SQL_DUMP.as_bytes().to_vec()),
        ("harbor-config-backup.tar.gz", gzip(&pack(&harbor_settings()))),
    ]
}

pub fn harbor_settings() -> Vec<Member> {
    vec![
        file("harbor/harbor.yml", "hostname: registry.example\ndata_volume: /data\n"),
        file("harbor/common/config/core/env", "LOG_LEVEL=info\n"),
    ]
}

/// Harbor by its Helm chart, in a backup by Velero.
pub fn msr_4_velero() -> Vec<Member> {
    let mut members = containers::velero();
    for (folder, name, kind) in [
        ("deployments.apps", "msr-harbor-core", "Deployment"),
        ("deployments.apps", "msr-harbor-jobservice", "Deployment"),
        ("secrets", "msr-harbor-core", "Secret"),
        ("persistentvolumeclaims", "msr-harbor-registry", "PersistentVolumeClaim"),
    ] {
        let object = format!("{{\"apiVersion\":\"v1\",\"kind\":\"{kind}\"}}");
        members.push(file(&format!("resources/{folder}/namespaces/msr/{name}.json"), object));
    }
    members
}
