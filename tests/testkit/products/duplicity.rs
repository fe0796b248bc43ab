//! Backup sets as duplicity 0.8 writes them with `--no-encryption`.

use sha1::{Digest as _, Sha1};

use super::images::hex;
use super::{Member, TIME};
use crate::gzip;
use crate::tarball::Tarball;

/// The names of a full set and of the two incremental sets after it.
pub const FULL: &str = "full.20261201T020000Z";
pub const FIRST_INCREMENT: &str = "inc.20261201T020000Z.to.20261202T020000Z";
pub const SECOND_INCREMENT: &str = "inc.20261202T020000Z.to.20261203T020000Z";

/// A volume with one member. It has no end marker.
pub fn volume(path: &str, content: &[u8]) -> Vec<u8> {
    let tar = Tarball::default().file(path, content).end();
    gzip(&tar[..tar.len() - 1024])
}

/// The volumes, the manifest and the signatures of the set `name`.
pub fn set(name: &str, volumes: &[Vec<u8>]) -> Vec<Member> {
    let file = |name: String, content: Vec<u8>| Member::file(&format!("target/duplicity-{name}"), content, 0o600, TIME);
    let mut members = Vec::new();
    let mut manifest = "Hostname db1\nLocaldir /srv\n".to_owned();
    for (number, content) in (1..).zip(volumes) {
        let sha1 = hex(&Sha1::digest(content));
        manifest +=
            &format!("Volume {number}:\n    StartingPath   .  \n    EndingPath     z  \n    Hash SHA1 {sha1}\n");
        members.push(file(format!("{name}.vol{number}.difftar.gz"), content.clone()));
    }
    members.push(file(format!("{name}.manifest"), (manifest + "Filelist 0\n").into_bytes()));
    let signatures = name.replace("full.", "full-signatures.").replace("inc.", "new-signatures.");
    members.push(file(format!("{signatures}.sigtar.gz"), volume("signature/orders.csv", b"rs\x016")));
    members
}

pub fn chain() -> Vec<Member> {
    // Pieces of a file and records of deleted files look like damaged backups.
    let database_piece = &super::databases::sqlite("goods", &["salt"])[..600];
    let full = [volume("snapshot/orders.csv", b"1,salt\n"), volume("multivol_snapshot/app.db/1", database_piece)];
    let mut members = set(FULL, &full);
    members.extend(set(FIRST_INCREMENT, &[volume("deleted/shop.sql.gz", b"")]));
    members.extend(set(SECOND_INCREMENT, &[volume("snapshot/notes.txt", b"buy tea\n")]));
    members
}
