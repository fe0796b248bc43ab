//! Registry storage with correct digests, with blobs stored by digest or by id.

use std::collections::BTreeMap;

use sha2::{Digest, Sha256};

use super::{Member, TIME};
use crate::tarball::Tarball;

/// The path in the volume of DTR.
pub const VOLUME: &str = "dtr-registry-1a2b3c4d5e6f/_data/";

const MANIFEST: &str = "application/vnd.docker.distribution.manifest.v2+json";
const CONFIG: &str = "application/vnd.docker.container.image.v1+json";
const LAYER: &str = "application/vnd.docker.image.rootfs.diff.tar.gzip";

/// A blob, with the id that DTR assigned.
pub struct Blob {
    pub hex: String,
    pub content: Vec<u8>,
    pub media_type: &'static str,
    pub id: String,
}

/// An image with its blobs.
pub struct Image {
    pub repository: &'static str,
    pub tag: &'static str,
    pub layers: Vec<Blob>,
    pub config: Blob,
    pub manifest: Blob,
}

impl Image {
    pub fn blobs(&self) -> impl Iterator<Item = &Blob> {
        self.layers.iter().chain([&self.config, &self.manifest])
    }

    /// The same image with other layers, which its configuration does not know.
    pub fn with_layers(self, change: impl FnOnce(&mut Vec<Vec<u8>>)) -> Self {
        let mut layers = self.layers.into_iter().map(|layer| layer.content).collect();
        change(&mut layers);
        Self::new(self.repository, self.tag, layers, self.config)
    }

    fn new(repository: &'static str, tag: &'static str, layers: Vec<Vec<u8>>, config: Blob) -> Self {
        let layers: Vec<Blob> = layers.into_iter().map(|layer| blob(layer, LAYER)).collect();
        let descriptor = |blob: &Blob| {
            let (size, kind) = (blob.content.len(), blob.media_type);
            format!("{{\"mediaType\":\"{kind}\",\"size\":{size},\"digest\":\"sha256:{}\"}}", blob.hex)
        };
        let listed: Vec<String> = layers.iter().map(descriptor).collect();
        let manifest = format!(
            "{{\"schemaVersion\":2,\"mediaType\":\"{MANIFEST}\",\"config\":{},\"layers\":[{}]}}",
            descriptor(&config),
            listed.join(",")
        );
        Self { repository, tag, layers, config, manifest: blob(manifest.into_bytes(), MANIFEST) }
    }
}

pub fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn blob(content: Vec<u8>, media_type: &'static str) -> Blob {
    let digest = hex(&Sha256::digest(&content));
    // Ids are random; a digest of other data makes this one reproducible.
    let id = hex(&Sha256::digest(format!("id of {digest}")))[..32].to_owned();
    let id = [&id[..8], &id[8..12], &id[12..16], &id[16..20], &id[20..]].join("-");
    Blob { hex: digest, content, media_type, id }
}

pub fn image(repository: &'static str, tag: &'static str, layers: &[&str]) -> Image {
    let tar = |name: &&str| Tarball::default().file(name, format!("content of {name}\n").as_bytes()).end();
    let tars: Vec<Vec<u8>> = layers.iter().map(tar).collect();
    let diff_ids: Vec<String> = tars.iter().map(|tar| format!("\"sha256:{}\"", hex(&Sha256::digest(tar)))).collect();
    let config = format!(
        "{{\"architecture\":\"amd64\",\"os\":\"linux\",\"config\":{{\"Cmd\":[\"/{tag}\"]}},\"rootfs\":{{\"type\":\"layers\",\"diff_ids\":[{}]}}}}",
        diff_ids.join(",")
    );
    let layers = tars.iter().map(|tar| crate::gzip(tar)).collect();
    Image::new(repository, tag, layers, blob(config.into_bytes(), CONFIG))
}

/// Two images that share a layer.
pub fn all() -> [Image; 2] {
    [image("library/hello", "1", &["base", "hello"]), image("library/web", "2.0", &["base", "web"])]
}

/// Each blob once, by its digest.
pub fn blobs(images: &[Image]) -> BTreeMap<&str, &Blob> {
    images.iter().flat_map(Image::blobs).map(|blob| (blob.hex.as_str(), blob)).collect()
}

/// Adds the folder of a path and its parents, unless they exist.
pub fn folders(members: &mut Vec<Member>, path: &str) {
    let ends: Vec<usize> = path.match_indices('/').map(|(at, _)| at + 1).collect();
    for end in ends {
        let folder = &path[..end];
        if !members.iter().any(|member| member.name == folder) {
            members.push(Member::directory(folder, 0o755, TIME));
        }
    }
}

pub fn put(members: &mut Vec<Member>, path: &str, content: &[u8]) {
    folders(members, path);
    members.push(Member::file(path, content, 0o644, TIME));
}

/// Storage with blobs by digest, and links in each repository.
pub fn classic(root: &str) -> Vec<Member> {
    storage(root, &all())
}

/// The same with these images.
pub fn storage(root: &str, images: &[Image]) -> Vec<Member> {
    let base = format!("{root}docker/registry/v2/");
    let mut members = Vec::new();
    for (hex, blob) in blobs(images) {
        put(&mut members, &format!("{base}blobs/sha256/{}/{hex}/data", &hex[..2]), &blob.content);
    }
    for image in images {
        let repository = format!("{base}repositories/{}/", image.repository);
        for blob in image.layers.iter().chain([&image.config]) {
            put(&mut members, &format!("{repository}_layers/sha256/{}/link", blob.hex), link(blob).as_bytes());
        }
        let (hex, tag, to) = (&image.manifest.hex, image.tag, link(&image.manifest));
        for path in
            [format!("revisions/sha256/{hex}"), format!("tags/{tag}/current"), format!("tags/{tag}/index/sha256/{hex}")]
        {
            put(&mut members, &format!("{repository}_manifests/{path}/link"), to.as_bytes());
        }
        folders(&mut members, &format!("{repository}_uploads/"));
    }
    members
}

fn link(blob: &Blob) -> String {
    format!("sha256:{}", blob.hex)
}

/// Storage with blobs by id. The metadata archive maps ids to digests.
pub fn by_id(root: &str) -> Vec<Member> {
    let images = all();
    let mut members = Vec::new();
    for blob in blobs(&images).values() {
        let path = format!("{root}docker/registry/v2/blobs/id/{}/{}/data", &blob.id[..2], blob.id);
        put(&mut members, &path, &blob.content);
    }
    members
}

/// Storage with this number of images in one repository. They share three layers, and each has two of its own.
pub fn many(images: u64) -> Vec<Member> {
    let (root, mut members) = ("docker/registry/v2", Vec::new());
    let mut put = |path: String, content: &[u8]| {
        members.push(Member {
            name: format!("{root}/{path}"),
            content: Some(content.to_vec()),
            mode: 0o644,
            mtime: TIME,
            owner: "",
        });
    };
    let mut put_blob = |folder: &str, content: String, kind: &str| {
        let digest = hex(&Sha256::digest(&content));
        put(format!("blobs/sha256/{}/{digest}/data", &digest[..2]), content.as_bytes());
        put(format!("repositories/{folder}/{digest}/link"), format!("sha256:{digest}").as_bytes());
        let descriptor = format!(
            "{{\"mediaType\":\"application/vnd.docker.{kind}\",\"size\":{},\"digest\":\"sha256:{digest}\"}}",
            content.len()
        );
        (digest, descriptor)
    };
    let mut tags = Vec::new();
    let layer = "image.rootfs.diff.tar.gzip";
    let shared: Vec<String> =
        (0..3).map(|number| put_blob("app/_layers/sha256", format!("base {number}"), layer).1).collect();
    for tag in 0..images {
        let (_, config) =
            put_blob("app/_layers/sha256", format!("{{\"os\":\"linux\",\"tag\":{tag}}}"), "container.image.v1+json");
        let own = [0, 1].map(|number| put_blob("app/_layers/sha256", format!("layer {number} of {tag}"), layer).1);
        let layers = [&shared[..], &own].concat().join(",");
        let kind = "distribution.manifest.v2+json";
        let manifest = format!(
            "{{\"schemaVersion\":2,\"mediaType\":\"application/vnd.docker.{kind}\",\"config\":{config},\"layers\":[{layers}]}}"
        );
        tags.push((tag, put_blob("app/_manifests/revisions/sha256", manifest, kind).0));
    }
    for (tag, digest) in tags {
        put(format!("repositories/app/_manifests/tags/{tag}/current/link"), format!("sha256:{digest}").as_bytes());
    }
    members
}
