//! The backups of a registry with any number of tiny images. Members are generated while they are written.

use std::io::{self, Write};

use super::images::{self, Blob, Image};
use super::{Member, TIME, dtr, pack};

/// The directory of the tables in the metadata.
pub const TABLES: &str = "dtr-backup-v2.9.18-offline/rethink";

const TAGS_PER_REPOSITORY: usize = 100;
const EVENTS_PER_TAG: usize = 10;

/// Each image has one tag, and three blobs of its own.
pub struct LargeRegistry(Vec<Image>);

fn repository(image: usize) -> String {
    format!("team/app{}", image / TAGS_PER_REPOSITORY)
}

fn table(name: &str, rows: impl Iterator<Item = String>) -> impl Iterator<Item = Member> {
    rows.enumerate().map(move |(number, row)| Member::file(&format!("{TABLES}/{name}/{number}"), row, 0o600, 0))
}

impl LargeRegistry {
    pub fn new(tags: usize) -> Self {
        Self((0..tags).map(|number| images::image("", "start", &[&number.to_string()])).collect())
    }

    /// Returns the backup of MSR 2.9. Its last member is the row of a layer.
    pub fn metadata(&self) -> impl Iterator<Item = Member> {
        let images = || self.0.iter().enumerate().map(|(number, image)| (number, repository(number), image));
        let repositories = (0..self.0.len().div_ceil(TAGS_PER_REPOSITORY))
            .map(|number| format!(r#"{{"id":"{number}","namespaceName":"team","name":"app{number}"}}"#));
        let tags = images().map(|(tag, repository, image)| {
            let manifest = format!("{repository}@sha256:{}", image.manifest.hex);
            format!(
                r#"{{"pk":"{repository}:b{tag}","name":"b{tag}","repository":"{repository}","digestPK":"{manifest}"}}"#
            )
        });
        let events =
            (0..self.0.len() * EVENTS_PER_TAG).map(|id| format!(r#"{{"id":"{id:036}","type":"GET","actor":"ci"}}"#));
        let manifests = images().map(|(_, repository, image)| manifest_row(&repository, image));
        let blobs = self.0.iter().flat_map(|image| [&image.manifest, &image.config, &image.layers[0]]);
        let blobs = blobs.map(|Blob { id, hex, content, .. }| {
            format!(r#"{{"id":"{id}","sha256sum":"sha256:{hex}","size":{}}}"#, content.len())
        });

        let mut others = dtr::full();
        let replaced = ["/repositories/", "/tags/", "/manifests/", "/blobs/"];
        others.retain(|member| member.content.is_none() || !replaced.iter().any(|table| member.name.contains(table)));
        others
            .into_iter()
            .chain(table("repositories", repositories))
            .chain(table("tags", tags))
            .chain(table("events", events))
            .chain(table("manifests", manifests))
            .chain(table("blobs", blobs))
    }

    /// Returns the storage, with blobs by digest and without directories.
    pub fn storage(&self) -> impl Iterator<Item = Member> {
        self.0.iter().enumerate().flat_map(|(tag, image)| {
            let file = |path: String, content: &[u8]| {
                Member::file(&format!("docker/registry/v2/{path}"), content, 0o644, TIME)
            };
            let mut members = Vec::new();
            for Blob { hex, content, .. } in image.blobs() {
                members.push(file(format!("blobs/sha256/{}/{hex}/data", &hex[..2]), content));
            }
            let (manifest, config, layer) = (&image.manifest.hex, &image.config.hex, &image.layers[0].hex);
            for (directory, hex) in [
                (format!("_layers/sha256/{config}"), config),
                (format!("_layers/sha256/{layer}"), layer),
                (format!("_manifests/revisions/sha256/{manifest}"), manifest),
                (format!("_manifests/tags/b{tag}/current"), manifest),
            ] {
                let path = format!("repositories/{}/{directory}/link", repository(tag));
                members.push(file(path, format!("sha256:{hex}").as_bytes()));
            }
            members
        })
    }
}

fn manifest_row(repository: &str, Image { manifest, config, layers, .. }: &Image) -> String {
    let Blob { hex, content, media_type, .. } = &layers[0];
    let layer = format!(r#"{{"digest":"sha256:{hex}","size":{},"mediaType":"{media_type}"}}"#, content.len());
    let Blob { hex, media_type, .. } = manifest;
    let names = format!(r#""pk":"{repository}@sha256:{hex}","digest":"sha256:{hex}","repository":"{repository}""#);
    format!(r#"{{{names},"mediaType":"{media_type}","configDigest":"sha256:{}","layers":[{layer}]}}"#, config.hex)
}

/// Like [`pack`], for more members than fit into memory.
pub fn write(members: impl Iterator<Item = Member>, to: impl Write) -> io::Result<()> {
    let (mut to, end_marker) = (io::BufWriter::new(to), pack(&[]));
    for member in members {
        let tar = pack(&[member]);
        to.write_all(&tar[..tar.len() - end_marker.len()])?;
    }
    to.write_all(&end_marker)?;
    to.flush()
}
