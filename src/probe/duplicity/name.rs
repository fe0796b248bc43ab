//! The names that duplicity gives its files, such as `duplicity-inc.START.to.END.vol1.difftar.gpg`.
//!
//! Each run of duplicity writes a full or incremental *backup set*. The set has *volumes* with the data, a *manifest*
//! that lists them, and *signatures*, which are the block checksums from which the next run computes its differences.

/// The role of a file in its backup set.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileRole {
    /// The list of the volumes.
    Manifest,
    /// A volume with its number, which starts at 1.
    Volume(u64),
    /// The checksums of all files that the set adds or changes, and the names of those that it deletes.
    Signatures,
}

/// The time of a backup, as in `20261225T213012Z`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BackupTime {
    pub(super) text: String,
    /// The digits as one number, so that a later time has a greater number.
    pub(super) number: u64,
}

impl BackupTime {
    /// Returns the time in the basic format of ISO 8601.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    fn parse(text: &str) -> Option<Self> {
        let (date, time) = text.strip_suffix('Z')?.split_once('T')?;
        let number = format!("{date}{time}").parse().ok()?;
        Some(Self { text: text.to_owned(), number })
    }
}

/// The parsed name of a file in a backup set.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SetFile {
    /// The value of `--file-prefix`, or of its variant for this role.
    pub prefix: String,
    /// The role of the file in its set.
    pub role: FileRole,
    /// The time of the previous backup, if the set is incremental.
    pub previous: Option<BackupTime>,
    /// The time of the set.
    pub time: BackupTime,
    /// Whether the name ends in `.gpg`.
    pub is_encrypted: bool,
}

impl SetFile {
    /// Parses a file name, which may begin with a `--file-prefix`.
    pub fn parse(name: &str) -> Option<Self> {
        let (prefix, name) = name.rsplit_once("duplicity-")?;
        let parts: Vec<&str> = name.split('.').collect();
        let (previous, time, rest) = match parts.as_slice() {
            ["full" | "full-signatures", time, rest @ ..] => (None, time, rest),
            ["inc" | "new-signatures", previous, "to", time, rest @ ..] => {
                (Some(BackupTime::parse(previous)?), time, rest)
            }
            _ => return None,
        };
        let (role, layer) = match rest {
            ["manifest", layer @ ..] => (FileRole::Manifest, layer),
            ["sigtar", layer @ ..] => (FileRole::Signatures, layer),
            [volume, "difftar", layer @ ..] => (FileRole::Volume(volume.strip_prefix("vol")?.parse().ok()?), layer),
            _ => return None,
        };
        Some(Self {
            prefix: prefix.to_owned(),
            role,
            previous,
            time: BackupTime::parse(time)?,
            is_encrypted: layer == ["gpg"],
        })
    }

    /// The name of a volume in this set, without any prefix and without the suffix of its compression or encryption.
    pub(super) fn volume_name(&self, number: u64) -> String {
        let time = &self.time.text;
        match &self.previous {
            Some(previous) => format!("duplicity-inc.{}.to.{time}.vol{number}.difftar", previous.text),
            None => format!("duplicity-full.{time}.vol{number}.difftar"),
        }
    }
}
