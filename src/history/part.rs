//! Defines the parts in which a cluster is backed up: Swarm, UCP, the DTR metadata and the images.

use veritar_core::known::product;

/// A part of a cluster that is backed up separately, in the order of backup and restore.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PartKind {
    /// The directory of a Swarm manager.
    Swarm,
    /// Universal Control Plane (UCP), later renamed Mirantis Kubernetes Engine (MKE).
    Ucp,
    /// The metadata of Docker Trusted Registry (DTR), later renamed Mirantis Secure Registry (MSR).
    Dtr,
    /// The image content of DTR or MSR.
    Images,
}

impl PartKind {
    /// All parts, in the order of backup and restore.
    pub const ALL: [Self; 4] = [Self::Swarm, Self::Ucp, Self::Dtr, Self::Images];

    /// Returns the identifier used in options and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Swarm => "swarm",
            Self::Ucp => "ucp",
            Self::Dtr => "dtr",
            Self::Images => "images",
        }
    }

    /// Returns the name used in messages.
    pub fn title(self) -> &'static str {
        match self {
            Self::Swarm => "Swarm",
            Self::Ucp => "UCP",
            Self::Dtr => "DTR metadata",
            Self::Images => "Images",
        }
    }

    /// Returns the part for the `product` that a rule set names, such as [`Self::Ucp`] for `mke`.
    pub fn of_product(product: &str) -> Option<Self> {
        match product {
            product::SWARM => Some(Self::Swarm),
            product::UCP | product::MKE => Some(Self::Ucp),
            product::DTR | product::MSR => Some(Self::Dtr),
            product::REGISTRY => Some(Self::Images),
            _ => None,
        }
    }

    /// Whether `name` has the name of a product. Words such as `images` also occur in the names of ordinary backups.
    pub fn is_product_in(name: &str) -> bool {
        let is_product =
            |word: &str| Self::of_product(&word.to_ascii_lowercase()).is_some_and(|part| part != Self::Images);
        name.split(|letter: char| !letter.is_ascii_alphabetic()).any(is_product)
    }

    /// Guesses the part from the words in a file name.
    pub fn of_file_name(name: &str) -> Option<Self> {
        const WORDS: [(&str, PartKind); 8] = [
            ("images", PartKind::Images),
            ("registry", PartKind::Images),
            ("swarm", PartKind::Swarm),
            ("ucp", PartKind::Ucp),
            ("mke", PartKind::Ucp),
            ("dtr", PartKind::Dtr),
            ("msr", PartKind::Dtr),
            ("metadata", PartKind::Dtr),
        ];
        let name = name.to_ascii_lowercase();
        let words: Vec<&str> = name.split(|letter: char| !letter.is_ascii_alphabetic()).collect();
        let (_, part) = WORDS.iter().find(|(word, _)| words.contains(word))?;
        // The manual calls the backup of the images `dtr-image-backup-DATE.tar`. The word alone means too many things.
        Some(if *part == Self::Dtr && words.contains(&"image") { Self::Images } else { *part })
    }
}
