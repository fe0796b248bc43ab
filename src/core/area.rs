//! Groups the finding codes into areas, and answers the questions that depend on the area alone.
//!
//! Every answer lists all areas, so a new area does not compile until each question has been decided for it.

use Area::*;

use crate::code::Code;

/// The part of a finding code before the slash, such as `tar` in `tar/truncated`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "the names are those in the finding codes")]
pub enum Area {
    Age,
    Audit,
    Bbolt,
    Certificate,
    Checksum,
    Compressed,
    Content,
    Cpio,
    Digest,
    Dump,
    Entry,
    Etcd,
    Export,
    Extract,
    Git,
    Gzip,
    Image,
    Inspect,
    Json,
    Key,
    Limit,
    Loss,
    Mangled,
    Nested,
    OpenPgp,
    OpenSsl,
    Postgres,
    Probe,
    Raft,
    Redis,
    Reference,
    Registry,
    Rehearse,
    Rule,
    Rules,
    Salvage,
    Source,
    Sql,
    Sqlite,
    Swarm,
    Tar,
    Text,
    Volume,
    Wrapper,
    Zip,
    /// The area of a code that a later release or a user of the library has defined.
    Unknown,
}

impl Area {
    /// Returns the area of `code`.
    pub fn of(code: &Code) -> Self {
        Self::of_id(code.id)
    }

    /// Returns the area of the code with this identifier.
    pub const fn of_id(id: &str) -> Self {
        let id = id.as_bytes();
        let mut length = 0;
        while length < id.len() && id[length] != b'/' {
            length += 1;
        }

        match id.split_at(length).0 {
            b"age" => Age,
            b"audit" => Audit,
            b"bbolt" => Bbolt,
            b"certificate" => Certificate,
            b"checksum" => Checksum,
            b"compressed" => Compressed,
            b"content" => Content,
            b"cpio" => Cpio,
            b"digest" => Digest,
            b"dump" => Dump,
            b"entry" => Entry,
            b"etcd" => Etcd,
            b"export" => Export,
            b"extract" => Extract,
            b"git" => Git,
            b"gzip" => Gzip,
            b"image" => Image,
            b"inspect" => Inspect,
            b"json" => Json,
            b"key" => Key,
            b"limit" => Limit,
            b"loss" => Loss,
            b"mangled" => Mangled,
            b"nested" => Nested,
            b"openpgp" => OpenPgp,
            b"openssl" => OpenSsl,
            b"postgres" => Postgres,
            b"probe" => Probe,
            b"raft" => Raft,
            b"redis" => Redis,
            b"reference" => Reference,
            b"registry" => Registry,
            b"rehearse" => Rehearse,
            b"rule" => Rule,
            b"rules" => Rules,
            b"salvage" => Salvage,
            b"source" => Source,
            b"sql" => Sql,
            b"sqlite" => Sqlite,
            b"swarm" => Swarm,
            b"tar" => Tar,
            b"text" => Text,
            b"volume" => Volume,
            b"wrapper" => Wrapper,
            b"zip" => Zip,
            _ => Unknown,
        }
    }

    /// Whether an error means that the archive itself is damaged or was not checked. The user cannot lower it.
    pub fn is_fixed(self) -> bool {
        match self {
            Age | Compressed | Cpio | Gzip | Limit | Mangled | OpenPgp | OpenSsl | Rules | Source | Tar | Volume
            | Wrapper | Zip => true,
            Audit | Bbolt | Certificate | Checksum | Content | Digest | Dump | Entry | Etcd | Export | Extract
            | Git | Image | Inspect | Json | Key | Loss | Nested | Postgres | Probe | Raft | Redis | Reference
            | Registry | Rehearse | Rule | Salvage | Sql | Sqlite | Swarm | Text | Unknown => false,
        }
    }

    /// Whether a failure is damage to a layer or a container, from which other errors may follow.
    pub fn is_about_layer_or_container(self) -> bool {
        match self {
            Age | Compressed | Cpio | Gzip | Mangled | OpenPgp | OpenSsl | Tar | Volume | Zip => true,
            Audit | Bbolt | Certificate | Checksum | Content | Digest | Dump | Entry | Etcd | Export | Extract
            | Git | Image | Inspect | Json | Key | Limit | Loss | Nested | Postgres | Probe | Raft | Redis
            | Reference | Registry | Rehearse | Rule | Rules | Salvage | Source | Sql | Sqlite | Swarm | Text
            | Wrapper | Unknown => false,
        }
    }

    /// Whether the findings are about a layer that can be encrypted.
    pub fn is_about_encryption(self) -> bool {
        match self {
            Age | OpenPgp | OpenSsl => true,
            Audit | Bbolt | Certificate | Checksum | Compressed | Content | Cpio | Digest | Dump | Entry | Etcd
            | Export | Extract | Git | Gzip | Image | Inspect | Json | Key | Limit | Loss | Mangled | Nested
            | Postgres | Probe | Raft | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage | Source
            | Sql | Sqlite | Swarm | Tar | Text | Volume | Wrapper | Zip | Unknown => false,
        }
    }

    /// Whether an error inside a layer says that the layer contains something that veritar cannot read.
    pub fn is_about_unreadable_input(self) -> bool {
        match self {
            Mangled | Source | Wrapper => true,
            Age | Audit | Bbolt | Certificate | Checksum | Compressed | Content | Cpio | Digest | Dump | Entry
            | Etcd | Export | Extract | Git | Gzip | Image | Inspect | Json | Key | Limit | Loss | Nested | OpenPgp
            | OpenSsl | Postgres | Probe | Raft | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage
            | Sql | Sqlite | Swarm | Tar | Text | Volume | Zip | Unknown => false,
        }
    }

    /// Whether an error in an inner archive means damage, even if a rule reports it. Any other error of a rule only
    /// means that the inner archive lacks a file, which may be stored in the outer archive instead.
    pub fn is_damage_in_inner_archive(self) -> bool {
        match self {
            Bbolt | Compressed | Content | Cpio | Gzip | Sql | Sqlite | Tar | Zip => true,
            Age | Audit | Certificate | Checksum | Digest | Dump | Entry | Etcd | Export | Extract | Git | Image
            | Inspect | Json | Key | Limit | Loss | Mangled | Nested | OpenPgp | OpenSsl | Postgres | Probe | Raft
            | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage | Source | Swarm | Text | Volume
            | Wrapper | Unknown => false,
        }
    }

    /// Whether the findings can come from comparing the members with a list of their checksums.
    pub fn is_about_listed_members(self) -> bool {
        match self {
            Checksum | Limit | Postgres => true,
            Age | Audit | Bbolt | Certificate | Compressed | Content | Cpio | Digest | Dump | Entry | Etcd | Export
            | Extract | Git | Gzip | Image | Inspect | Json | Key | Loss | Mangled | Nested | OpenPgp | OpenSsl
            | Probe | Raft | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage | Source | Sql
            | Sqlite | Swarm | Tar | Text | Volume | Wrapper | Zip | Unknown => false,
        }
    }

    /// Whether the findings are about names or about a product's requirements. An extraction checks the names itself,
    /// and the requirements do not matter for it.
    pub fn is_irrelevant_to_extraction(self) -> bool {
        match self {
            Entry | Rule | Rules => true,
            Age | Audit | Bbolt | Certificate | Checksum | Compressed | Content | Cpio | Digest | Dump | Etcd
            | Export | Extract | Git | Gzip | Image | Inspect | Json | Key | Limit | Loss | Mangled | Nested
            | OpenPgp | OpenSsl | Postgres | Probe | Raft | Redis | Reference | Registry | Rehearse | Salvage
            | Source | Sql | Sqlite | Swarm | Tar | Text | Volume | Wrapper | Zip | Unknown => false,
        }
    }

    /// Whether an inconclusive finding only says that a member was not read, for example because it is encrypted.
    /// Other inconclusive findings, such as a dump without an end marker, can mean that data is missing.
    pub fn is_unread_if_inconclusive(self) -> bool {
        match self {
            Age | Content | Limit | OpenPgp | OpenSsl | Source | Wrapper | Zip => true,
            Audit | Bbolt | Certificate | Checksum | Compressed | Cpio | Digest | Dump | Entry | Etcd | Export
            | Extract | Git | Gzip | Image | Inspect | Json | Key | Loss | Mangled | Nested | Postgres | Probe
            | Raft | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage | Sql | Sqlite | Swarm | Tar
            | Text | Volume | Unknown => false,
        }
    }

    /// Whether `--salvage` can help with a failure.
    pub fn is_salvageable(self) -> bool {
        match self {
            Age | Compressed | Cpio | Gzip | Mangled | OpenPgp | OpenSsl | Salvage | Tar | Volume | Zip => true,
            Audit | Bbolt | Certificate | Checksum | Content | Digest | Dump | Entry | Etcd | Export | Extract
            | Git | Image | Inspect | Json | Key | Limit | Loss | Nested | Postgres | Probe | Raft | Redis
            | Reference | Registry | Rehearse | Rule | Rules | Source | Sql | Sqlite | Swarm | Text | Wrapper
            | Unknown => false,
        }
    }

    /// Whether the findings come from comparing backups with each other or with a schedule.
    pub fn is_about_several_backups(self) -> bool {
        match self {
            Audit | Loss => true,
            Age | Bbolt | Certificate | Checksum | Compressed | Content | Cpio | Digest | Dump | Entry | Etcd
            | Export | Extract | Git | Gzip | Image | Inspect | Json | Key | Limit | Mangled | Nested | OpenPgp
            | OpenSsl | Postgres | Probe | Raft | Redis | Reference | Registry | Rehearse | Rule | Rules | Salvage
            | Source | Sql | Sqlite | Swarm | Tar | Text | Volume | Wrapper | Zip | Unknown => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::code;

    #[test]
    fn each_area_is_named_like_its_codes() {
        for code in code::ALL {
            assert_eq!(format!("{:?}", Area::of(code)).to_lowercase(), code.area());
        }
        assert_eq!(["tar", "tarball/empty", ""].map(Area::of_id), [Tar, Unknown, Unknown]);
    }
}
