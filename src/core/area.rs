//! Groups the finding codes into areas, and answers the questions that depend on the area alone.
//!
//! Each area has one row, which lists the questions whose answer is yes.

use crate::code::Code;

const FIXED: u16 = 1 << 0;
const CONTAINER: u16 = 1 << 1;
const ENCRYPTION: u16 = 1 << 2;
const UNREADABLE: u16 = 1 << 3;
const INNER_DAMAGE: u16 = 1 << 4;
const LISTED: u16 = 1 << 5;
const NOT_EXTRACTED: u16 = 1 << 6;
const UNREAD: u16 = 1 << 7;
const SALVAGEABLE: u16 = 1 << 8;
const SEVERAL: u16 = 1 << 9;

macro_rules! areas {
    ($($area:ident = $name:literal: [$($trait:ident),*];)+) => {
        /// The part of a finding code before the slash, such as `tar` in `tar/truncated`.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[expect(missing_docs, reason = "the names are those in the finding codes")]
        pub enum Area {
            $($area,)+
            /// The area of a code that a later release or a user of the library has defined.
            Unknown,
        }

        impl Area {
            const fn named(name: &[u8]) -> Self {
                match name {
                    $($name => Self::$area,)+
                    _ => Self::Unknown,
                }
            }

            fn traits(self) -> u16 {
                match self {
                    $(Self::$area => 0 $(| $trait)*,)+
                    Self::Unknown => 0,
                }
            }
        }
    };
}

areas! {
    Age = b"age": [FIXED, CONTAINER, ENCRYPTION, UNREAD, SALVAGEABLE];
    Audit = b"audit": [SEVERAL];
    Bbolt = b"bbolt": [INNER_DAMAGE];
    Certificate = b"certificate": [];
    Checksum = b"checksum": [LISTED];
    Compressed = b"compressed": [FIXED, CONTAINER, INNER_DAMAGE, SALVAGEABLE];
    Content = b"content": [INNER_DAMAGE, UNREAD];
    Cpio = b"cpio": [FIXED, CONTAINER, INNER_DAMAGE, SALVAGEABLE];
    Digest = b"digest": [];
    Dump = b"dump": [];
    Entry = b"entry": [NOT_EXTRACTED];
    Etcd = b"etcd": [];
    Export = b"export": [];
    Extract = b"extract": [];
    Git = b"git": [];
    Gzip = b"gzip": [FIXED, CONTAINER, INNER_DAMAGE, SALVAGEABLE];
    Image = b"image": [];
    Inspect = b"inspect": [];
    Json = b"json": [];
    Key = b"key": [];
    Limit = b"limit": [FIXED, LISTED, UNREAD];
    Loss = b"loss": [SEVERAL];
    Mangled = b"mangled": [FIXED, CONTAINER, UNREADABLE, SALVAGEABLE];
    Nested = b"nested": [];
    Objects = b"objects": [FIXED];
    OpenPgp = b"openpgp": [FIXED, CONTAINER, ENCRYPTION, UNREAD, SALVAGEABLE];
    OpenSsl = b"openssl": [FIXED, CONTAINER, ENCRYPTION, UNREAD, SALVAGEABLE];
    Postgres = b"postgres": [LISTED];
    Probe = b"probe": [];
    Raft = b"raft": [];
    Redis = b"redis": [];
    Reference = b"reference": [];
    Registry = b"registry": [];
    Rehearse = b"rehearse": [];
    Rule = b"rule": [NOT_EXTRACTED];
    Rules = b"rules": [FIXED, NOT_EXTRACTED];
    Salvage = b"salvage": [SALVAGEABLE];
    Source = b"source": [FIXED, UNREADABLE, UNREAD];
    Sql = b"sql": [INNER_DAMAGE];
    Sqlite = b"sqlite": [INNER_DAMAGE];
    Swarm = b"swarm": [];
    Tar = b"tar": [FIXED, CONTAINER, INNER_DAMAGE, SALVAGEABLE];
    Text = b"text": [];
    Volume = b"volume": [FIXED, CONTAINER, SALVAGEABLE];
    Wrapper = b"wrapper": [FIXED, UNREADABLE, UNREAD];
    Zip = b"zip": [FIXED, CONTAINER, INNER_DAMAGE, UNREAD, SALVAGEABLE];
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

        Self::named(id.split_at(length).0)
    }

    /// Whether an error means that the archive itself is damaged or was not checked. The user cannot lower it.
    pub fn is_fixed(self) -> bool {
        self.traits() & FIXED != 0
    }

    /// Whether a failure is damage to a layer or a container, from which other errors may follow.
    pub fn is_about_layer_or_container(self) -> bool {
        self.traits() & CONTAINER != 0
    }

    /// Whether the findings are about a layer that can be encrypted.
    pub fn is_about_encryption(self) -> bool {
        self.traits() & ENCRYPTION != 0
    }

    /// Whether an error inside a layer says that the layer contains something that veritar cannot read.
    pub fn is_about_unreadable_input(self) -> bool {
        self.traits() & UNREADABLE != 0
    }

    /// Whether an error in an inner archive means damage, even if a rule reports it. Any other error of a rule only
    /// means that the inner archive lacks a file, which may be stored in the outer archive instead.
    pub fn is_damage_in_inner_archive(self) -> bool {
        self.traits() & INNER_DAMAGE != 0
    }

    /// Whether the findings can come from comparing the members with a list of their checksums.
    pub fn is_about_listed_members(self) -> bool {
        self.traits() & LISTED != 0
    }

    /// Whether the findings are about names or about a product's requirements. An extraction checks the names itself,
    /// and the requirements do not matter for it.
    pub fn is_irrelevant_to_extraction(self) -> bool {
        self.traits() & NOT_EXTRACTED != 0
    }

    /// Whether an inconclusive finding only says that a member was not read, for example because it is encrypted.
    /// Other inconclusive findings, such as a dump without an end marker, can mean that data is missing.
    pub fn is_unread_if_inconclusive(self) -> bool {
        self.traits() & UNREAD != 0
    }

    /// Whether `--salvage` can help with a failure.
    pub fn is_salvageable(self) -> bool {
        self.traits() & SALVAGEABLE != 0
    }

    /// Whether the findings come from comparing backups with each other or with a schedule.
    pub fn is_about_several_backups(self) -> bool {
        self.traits() & SEVERAL != 0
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
        assert_eq!(["tar", "tarball/empty", ""].map(Area::of_id), [Area::Tar, Area::Unknown, Area::Unknown]);
    }
}
