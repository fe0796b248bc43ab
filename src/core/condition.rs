//! Grades how far content that was salvaged from a damaged archive can be trusted.

/// How far salvaged content can be trusted, from the best to the worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// A checksum or a digest confirms the content, and nothing contradicts that.
    Proved,
    /// Nothing confirms the content, and nothing points to damage.
    Unproved,
    /// The content is probably wrong. It was decoded or copied from damaged data, or the next header is not where it
    /// should be.
    Suspect,
    /// Some bytes of the content are lost, or the content differs from its digest.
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

    /// Returns [`Self::Proved`] if `is_proved`, and [`Self::Unproved`] otherwise.
    pub fn proved_if(is_proved: bool) -> Self {
        if is_proved { Self::Proved } else { Self::Unproved }
    }
}
