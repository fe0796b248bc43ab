//! What is known about content that came out of a damaged archive.

/// The best comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Condition {
    /// A checksum or a digest confirms it.
    Proved,
    /// Nothing confirms it, and nothing shows damage.
    Unproved,
    /// Bytes in it are lost, or it differs from its digest.
    Damaged,
}

impl Condition {
    /// The name used in every output.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Proved => "proved",
            Self::Unproved => "unproved",
            Self::Damaged => "damaged",
        }
    }

    /// The condition of data that is present, with or without proof.
    pub fn proved_if(is_proved: bool) -> Self {
        if is_proved { Self::Proved } else { Self::Unproved }
    }
}
