//! Backups of other products around containers: saved images, Kubernetes, GitLab, Home Assistant. The layouts are those
//! of real archives of docker 20.10 and skopeo 1.9, and otherwise of the products' source code.

use std::io::Write as _;

use sha1::Sha1;
use sha2::{Digest, Sha256};

use super::databases::SQL_DUMP;
use super::images::{self, hex};
use super::{Member, TIME, ucp};
use crate::gzip;
use crate::raft::Wal;
use crate::tarball::Tarball;

fn file(name: &str, content: impl AsRef<[u8]>) -> Member {
    Member::file(name, content, 0o600, TIME)
}

fn tar(name: &str) -> Vec<u8> {
    Tarball::default().file(name, format!("content of {name}\n").as_bytes()).end()
}

/// `docker save` of Docker 25 and later: an OCI image layout, and `manifest.json` for older versions.
pub fn oci_layout() -> Vec<Member> {
    let all = images::all();
    let mut members = vec![Member::directory("blobs/", 0o755, TIME), Member::directory("blobs/sha256/", 0o755, TIME)];
    members.extend(images::blobs(&all).iter().map(|(hex, blob)| file(&format!("blobs/sha256/{hex}"), &blob.content)));
    let manifests = all.iter().map(|image| {
        let (hex, size, kind) = (&image.manifest.hex, image.manifest.content.len(), image.manifest.media_type);
        format!("{{\"mediaType\":\"{kind}\",\"digest\":\"sha256:{hex}\",\"size\":{size}}}")
    });
    let index = format!("{{\"schemaVersion\":2,\"manifests\":[{}]}}", manifests.collect::<Vec<_>>().join(","));
    let items = all.iter().map(|image| {
        let layers: Vec<_> = image.layers.iter().map(|layer| format!("\"blobs/sha256/{}\"", layer.hex)).collect();
        let (config, tag) = (&image.config.hex, format!("{}:{}", image.repository, image.tag));
        let layers = layers.join(",");
        format!("{{\"Config\":\"blobs/sha256/{config}\",\"RepoTags\":[\"{tag}\"],\"Layers\":[{layers}]}}")
    });
    members.push(file("index.json", index));
    members.push(file("manifest.json", format!("[{}]", items.collect::<Vec<_>>().join(","))));
    members.push(file("oci-layout", "{\"imageLayoutVersion\":\"1.0.0\"}"));
    members
}

/// As `skopeo copy dir:` writes an image, and with `--all` one for two platforms.
pub fn skopeo_dir() -> Vec<Member> {
    let all = images::all();
    let mut members = vec![
        file("mirror/hello:1/manifest.json", &all[0].manifest.content),
        file("mirror/hello:1/version", "Directory Transport Version: 1.1\n"),
        file("mirror/all/version", "Directory Transport Version: 1.1\n"),
    ];
    let mut manifests = Vec::new();
    for (index, image) in all.iter().enumerate() {
        let (hex, size) = (&image.manifest.hex, image.manifest.content.len());
        manifests.push(format!("{{\"digest\":\"sha256:{hex}\",\"size\":{size}}}"));
        members.push(file(&format!("mirror/all/{hex}.manifest.json"), &image.manifest.content));
        for blob in image.layers.iter().chain([&image.config]) {
            let folders: &[&str] = if index == 0 { &["all", "hello:1"] } else { &["all"] };
            let paths = folders.iter().map(|folder| format!("mirror/{folder}/{}", blob.hex));
            for path in paths {
                if members.iter().all(|member| member.name != path) {
                    members.push(file(&path, &blob.content));
                }
            }
        }
    }
    let list = format!("{{\"schemaVersion\":2,\"manifests\":[{}]}}", manifests.join(","));
    members.push(file("mirror/all/manifest.json", list));
    members
}

/// `docker save` of docker 20.10: an image with two layers.
pub fn docker_save() -> Vec<Member> {
    let sha256 = |content: &[u8]| hex(&Sha256::digest(content));
    let layers = [tar("base"), tar("app")];
    let diff_ids = layers.each_ref().map(|layer| format!("\"sha256:{}\"", sha256(layer))).join(",");
    let config = format!(
        "{{\"architecture\":\"amd64\",\"os\":\"linux\",\"rootfs\":{{\"type\":\"layers\",\"diff_ids\":[{diff_ids}]}}}}"
    );
    let config_name = format!("{}.json", sha256(config.as_bytes()));
    let mut members = Vec::new();
    let mut paths = Vec::new();
    for layer in &layers {
        // The IDs of layers are no digests of their content.
        let id = sha256(&[layer, &b"id"[..]].concat());
        members.push(Member::directory(&format!("{id}/"), 0o755, TIME));
        members.push(file(&format!("{id}/VERSION"), "1.0"));
        members.push(file(&format!("{id}/json"), format!("{{\"id\":\"{id}\"}}")));
        members.push(file(&format!("{id}/layer.tar"), layer));
        paths.push(format!("\"{id}/layer.tar\""));
    }
    let (paths, tags) = (paths.join(","), "\"team/app:1\"");
    members.push(file(&config_name, config));
    members.push(file(
        "manifest.json",
        format!("[{{\"Config\":\"{config_name}\",\"RepoTags\":[{tags}],\"Layers\":[{paths}]}}]\n"),
    ));
    members.push(file("repositories", "{\"team/app\":{\"1\":\"0\"}}\n"));
    members
}

/// An image with two layers as `tarball.Write` of google/go-containerregistry writes it for crane, kaniko and ko.
pub fn docker_archive() -> Vec<Member> {
    let sha256 = |content: &[u8]| hex(&Sha256::digest(content));
    let layers = [tar("base"), tar("app")];
    let diff_ids = layers.each_ref().map(|layer| format!("\"sha256:{}\"", sha256(layer))).join(",");
    let config = format!(
        "{{\"architecture\":\"amd64\",\"os\":\"linux\",\"rootfs\":{{\"type\":\"layers\",\"diff_ids\":[{diff_ids}]}}}}"
    );
    let config_name = format!("sha256:{}", sha256(config.as_bytes()));
    let packed = layers.map(|layer| gzip(&layer));
    let names = packed.each_ref().map(|layer| format!("{}.tar.gz", sha256(layer)));
    let list = names.each_ref().map(|name| format!("\"{name}\"")).join(",");
    let mut members = vec![file(&config_name, config)];
    members.extend(names.iter().zip(&packed).map(|(name, layer)| file(name, layer)));
    let manifest = format!("[{{\"Config\":\"{config_name}\",\"RepoTags\":[\"team/app:1\"],\"Layers\":[{list}]}}]");
    members.push(file("manifest.json", manifest));
    members
}

/// A snapshot with keys, from [`ucp::mke`].
pub fn snapshot() -> Vec<u8> {
    let snapshot = ucp::mke().into_iter().find(|member| member.name.ends_with("etcd.backup.db"));
    snapshot.and_then(|member| member.content).unwrap()
}

pub fn etcd_snapshot() -> Vec<Member> {
    vec![file("etcd-snapshot-node1-1631549510", snapshot())]
}

/// Events as etcd-backup-restore writes them, followed by their SHA-256.
pub fn etcd_increment() -> Vec<u8> {
    let events = br#"[{"etcdEvent":{"kv":{"key":"L2E=","mod_revision":40}},"time":"2026-12-01T03:04:00Z"}]"#;
    [&events[..], &Sha256::digest(events)].concat()
}

/// A full snapshot by etcd-backup-restore, and an incremental one.
pub fn etcd_backup_restore() -> Vec<Member> {
    vec![
        file("v2/Full-00000000-00000035-1720166401", snapshot()),
        file("v2/Incr-00000036-00000040-1720166701", etcd_increment()),
    ]
}

pub fn openshift_resources() -> Vec<Member> {
    vec![file("static-pod-resources/kube-apiserver-pod-7/kube-apiserver-pod.yaml", "{\"kind\":\"Pod\"}\n")]
}

pub fn openshift() -> Vec<Member> {
    vec![
        file("backup/snapshot_2026-12-22_140740.db", snapshot()),
        file("backup/static_kuberesources_2026-12-22_140740.tar.gz", gzip(&super::pack(&openshift_resources()))),
    ]
}

pub fn k0s() -> Vec<Member> {
    let (_, certificate, key) = ucp::OTHER;
    vec![
        file("etcd-snapshot.db", snapshot()),
        Member::directory("pki", 0o755, TIME),
        file("pki/ca.crt", certificate),
        file("pki/ca.key", key),
        file("pki/k0s-api.crt", certificate),
        Member::directory("manifests", 0o755, TIME),
        file("k0s.yaml", "apiVersion: k0s.k0sproject.io/v1beta1\nkind: ClusterConfig\n"),
    ]
}

/// The log of an etcd, up to the last entry that [`snapshot`] has.
fn etcd_log() -> Vec<u8> {
    (1..=44).fold(Wal::first(""), |log, index| log.entry(index, 2, b"change")).state(2, 44).spare()
}

/// The data directory of an etcd that was stopped.
pub fn etcd_data() -> Vec<Member> {
    let database = snapshot();
    vec![
        file("default.etcd/member/snap/db", &database[..database.len() - 32]),
        file("default.etcd/member/wal/0000000000000000-0000000000000000.wal", etcd_log()),
    ]
}

pub fn k3s() -> Vec<Member> {
    let database = snapshot();
    vec![
        file("k3s/server/token", "K10example::server:example\n"),
        file("k3s/server/tls/server-ca.crt", ucp::OTHER.1),
        file("k3s/server/db/snapshots/etcd-snapshot-node1-1631549510", &database),
        file("k3s/server/db/etcd/member/snap/db", &database[..database.len() - 32]),
        file("k3s/server/db/etcd/member/wal/0000000000000000-0000000000000000.wal", etcd_log()),
    ]
}

/// Without its database.
pub fn k3s_snapshots() -> Vec<Member> {
    let mut members = k3s();
    members.retain(|member| !member.name.contains("/etcd/"));
    members
}

pub fn velero() -> Vec<Member> {
    vec![
        file("metadata/version", "1.1.0\n"),
        file("resources/namespaces/cluster/shop.json", "{\"apiVersion\":\"v1\",\"kind\":\"Namespace\"}"),
        file(
            "resources/deployments.apps/namespaces/shop/web.json",
            "{\"apiVersion\":\"apps/v1\",\"kind\":\"Deployment\"}",
        ),
    ]
}

/// A repository with one commit, like `git bundle create` writes it.
pub fn git_bundle() -> Vec<u8> {
    let mut pack = [b"PACK".as_slice(), &2_u32.to_be_bytes(), &3_u32.to_be_bytes()].concat();
    let mut add = |kind: u8, name: &str, content: &[u8]| {
        let size = content.len();
        // Four bits and seven bits.
        assert!(size < 1 << 11);
        pack.extend([0x80 | kind << 4 | (size & 15) as u8, (size >> 4) as u8]);
        let mut encoder = flate2::write::ZlibEncoder::new(&mut pack, flate2::Compression::best());
        encoder.write_all(content).unwrap();
        encoder.finish().unwrap();
        Sha1::digest([format!("{name} {size}\0").as_bytes(), content].concat())
    };
    let blob = add(3, "blob", b"hello\n");
    let tree = add(2, "tree", &[b"100644 README\0".as_slice(), &blob].concat());
    let person = "Example <example@example.org> 1631549510 +0000";
    let commit = format!("tree {}\nauthor {person}\ncommitter {person}\n\nfirst\n", hex(&tree));
    let commit = hex(&add(1, "commit", commit.as_bytes()));
    let checksum = Sha1::digest(&pack);
    let header = format!("# v2 git bundle\n{commit} refs/heads/main\n{commit} HEAD\n\n");
    [header.as_bytes(), &pack, &checksum].concat()
}

/// The same, but it needs a commit of an earlier bundle.
pub fn incremental_git_bundle() -> Vec<u8> {
    let mut bundle = git_bundle();
    let start = "# v2 git bundle\n".len();
    bundle.splice(start..start, format!("-{} earlier\n", "5".repeat(40)).bytes());
    bundle
}

pub fn gitlab() -> Vec<Member> {
    // As large as that of an empty GitLab.
    let rows: String = (0..1000).map(|row| format!("{}\n", hex(&Sha256::digest(format!("row {row}"))))).collect();
    let dump = SQL_DUMP.replace("2\tsalt\n", &rows.replace('\n', "\tx\n"));
    let mut members = vec![
        file(
            "backup_information.yml",
            "---\n:db_version: '20251101000000'\n:gitlab_version: 18.6.1-ee\n:installation_type: gitlab-omnibus-package\n:skipped: registry\n",
        ),
        Member::directory("db/", 0o700, TIME),
        file("db/database.sql.gz", gzip(dump.as_bytes())),
        Member::directory("repositories/", 0o700, TIME),
        file("repositories/@hashed/6b/86/6b86.bundle", git_bundle()),
        file("repositories/@hashed/6b/86/6b86.refs", "5f2c0d4e0a0b8b5a1f0c2d3e4f5061728394a5b6 refs/heads/main\n"),
        file("repositories/@hashed/6b/86/6b86/custom_hooks.tar", tar("custom_hooks/update")),
    ];
    let parts = ["uploads", "builds", "artifacts", "pages", "lfs", "terraform_state", "packages", "ci_secure_files"]
        .into_iter();
    members.extend(parts.map(|part| file(&format!("{part}.tar.gz"), gzip(&tar("./file")))));
    members
}

/// A protected backup has encrypted parts, which look random.
pub fn home_assistant(is_protected: bool) -> Vec<Member> {
    let part = |name: &str| match is_protected {
        true => [b"SecureTar\x02\0\0\0\0\0\0".to_vec(), Sha256::digest(name).repeat(20)].concat(),
        false => gzip(&tar(name)),
    };
    vec![
        file("./homeassistant.tar.gz", part("data/configuration.yaml")),
        file("./core_ssh.tar.gz", part("addon.json")),
        file("./share.tar.gz", part("./notes.txt")),
        file("./addons_local.tar.gz", part("./hello/config.yaml")),
        file(
            "./backup.json",
            format!(
                "{{\"slug\":\"1a2b3c4d\",\"type\":\"full\",\"protected\":{is_protected},\"homeassistant\":{{\"version\":\"2024.5.1\"}},\
                 \"addons\":[{{\"slug\":\"core_ssh\",\"name\":\"SSH\",\"version\":\"9.14.0\",\"size\":0.1}}],\
                 \"folders\":[\"share\",\"addons/local\"]}}"
            ),
        ),
    ]
}

/// A partial backup of one folder and an add-on of one's own, whose name has a dot.
pub fn home_assistant_partial(is_protected: bool) -> Vec<Member> {
    let mut members = home_assistant(is_protected);
    members.retain(|member| member.name == "./share.tar.gz" || member.name == "./core_ssh.tar.gz");
    members.iter_mut().for_each(|member| member.name = member.name.replace("core_ssh", "local_my.app"));
    members.push(file(
        "./backup.json",
        format!(
            "{{\"slug\":\"2b3c4d5e\",\"type\":\"partial\",\"protected\":{is_protected},\"homeassistant\":null,\
             \"addons\":[{{\"slug\":\"local_my.app\",\"name\":\"App\",\"version\":\"1.0\",\"size\":0.1}}],\"folders\":[\"share\"]}}"
        ),
    ));
    members
}

/// The archive of `gitlab-ctl backup-etc`.
pub fn gitlab_settings() -> Vec<Member> {
    vec![
        file("etc/gitlab/gitlab.rb", "external_url 'https://git.example.com'\n"),
        file("etc/gitlab/gitlab-secrets.json", r#"{"gitlab_rails":{"db_key_base":"0123"}}"#),
    ]
}
