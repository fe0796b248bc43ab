//! The evidence for content that was salvaged from a damaged archive.

/// How far salvaged content can be trusted, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// A checksum or a digest confirms it, and nothing contradicts that.
    Proved,
    /// Nothing confirms it, and nothing points to damage.
    Unproved,
    /// It is probably wrong: it was decoded or copied from damaged data, or the next header is not where it should be.
    Suspect,
    /// Bytes in it are lost, or it differs from its digest.
    Damaged,
}

impl Condition {
    /// The name used in lists. Scripts rely on there being three names, so suspect content counts as damaged.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Proved => "proved",
            Self::Unproved => "unproved",
            Self::Suspect | Self::Damaged => "damaged",
        }
    }

    /// The condition of data that is present, with or without proof.
    pub fn proved_if(is_proved: bool) -> Self {
        if is_proved { Self::Proved } else { Self::Unproved }
    }
}
