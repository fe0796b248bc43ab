//! The true content of a source that suffers mishaps. It calls no code of veritar.

use super::directory::{FILE_BYTES, Files};
use super::world::Random;

const PLACES: [&str; 3] = ["site/letters", "site/orders", "site/plans"];

/// This file changes every day.
pub const JOURNAL: &str = "site/journal";

/// This file has most of the data. Even its collapsed size exceeds that of all other files, so only it decides whether
/// a backup has halved.
const IMAGE: &str = "site/image";
const IMAGE_BYTES: u64 = 900 * FILE_BYTES;
const COLLAPSED_IMAGE_BYTES: u64 = 100 * FILE_BYTES;

/// What happens during one day. A number selects one of the [`PLACES`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    Nothing,
    /// Without a `place`, the whole tree is encrypted.
    Ransomware {
        place: Option<usize>,
        renames: bool,
    },
    Empty(usize),
    Collapse,
    /// The files of a place are restored. If the user has given them up, new ones arrive.
    Refill(usize),
    RestoreAll,
    /// A program starts or stops to rewrite the journal while it is read.
    ToggleWriter,
    /// The user accepts all that the backups lack.
    Accept,
}

impl Event {
    pub fn random(random: &mut Random) -> Self {
        let (place, renames) = (random.below(PLACES.len()), random.below(2) == 0);
        match random.below(32) {
            0 => Self::Ransomware { place: None, renames },
            1..=2 => Self::Ransomware { place: Some(place), renames },
            3..=4 => Self::Empty(place),
            5 => Self::Collapse,
            6..=7 => Self::Refill(place),
            8..=10 => Self::RestoreAll,
            11 => Self::ToggleWriter,
            12..=13 => Self::Accept,
            _ => Self::Nothing,
        }
    }

    pub fn harms_directory(self) -> bool {
        matches!(self, Self::Ransomware { .. } | Self::Empty(_))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Content {
    Readable,
    Encrypted { is_renamed: bool },
    Empty,
}

#[derive(Debug, Clone, PartialEq, Eq)]
struct Place {
    names: Vec<usize>,
    content: Content,
    /// The content that the user has accepted. A place that may be empty once may be so again.
    accepted: Option<Content>,
}

impl Place {
    fn new(random: &mut Random) -> Self {
        let names = (0..10 + random.below(16)).map(|_| random.below(1 << 40)).collect();
        Self { names, content: Content::Readable, accepted: None }
    }

    fn is_as_intended(&self) -> bool {
        self.content == Content::Readable || self.accepted == Some(self.content)
    }
}

/// One file in a backup.
pub struct File {
    pub path: String,
    pub bytes: u64,
    pub is_encrypted: bool,
}

/// The state of the source, apart from the daily change of the journal.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Source {
    places: [Place; 3],
    image_bytes: u64,
    intended_image_bytes: u64,
    pub has_writer: bool,
}

impl Source {
    pub fn new(random: &mut Random) -> Self {
        let places = PLACES.map(|_| Place::new(random));
        Self { places, image_bytes: IMAGE_BYTES, intended_image_bytes: IMAGE_BYTES, has_writer: false }
    }

    pub fn apply(&mut self, event: Event, random: &mut Random) {
        match event {
            Event::Nothing => {}
            Event::Ransomware { place: only, renames } => {
                for (index, place) in self.places.iter_mut().enumerate() {
                    if only.is_none_or(|only| only == index) && place.content == Content::Readable {
                        place.content = Content::Encrypted { is_renamed: renames };
                    }
                }
            }
            // Files that are encrypted on purpose stay as they are.
            Event::Empty(index) | Event::Refill(index)
                if matches!(self.places[index].accepted, Some(Content::Encrypted { .. })) => {}
            Event::Empty(index) if self.places[index].is_as_intended() => self.places[index].content = Content::Empty,
            Event::Empty(_) => {}
            Event::Collapse => self.image_bytes = COLLAPSED_IMAGE_BYTES,
            Event::Refill(index) => {
                let place = &mut self.places[index];
                if place.accepted == Some(place.content) {
                    place.names = Place::new(random).names;
                }
                place.content = Content::Readable;
            }
            Event::RestoreAll => {
                for place in self.places.iter_mut().filter(|place| !place.is_as_intended()) {
                    place.content = Content::Readable;
                }
                (self.image_bytes, self.has_writer) = (self.intended_image_bytes, false);
            }
            Event::ToggleWriter => self.has_writer = !self.has_writer,
            Event::Accept => {
                for place in self.places.iter_mut().filter(|place| !place.is_as_intended()) {
                    place.accepted = Some(place.content);
                }
                self.intended_image_bytes = self.image_bytes;
            }
        }
    }

    /// Whether the source has all the data that the user wants it to have.
    pub fn is_as_intended(&self) -> bool {
        self.places.iter().all(Place::is_as_intended) && self.image_bytes == self.intended_image_bytes
    }

    /// Whether the user has accepted the size that was too small in the `earlier` state.
    pub fn has_accepted_size_of(&self, earlier: &Self) -> bool {
        earlier.image_bytes != earlier.intended_image_bytes && earlier.image_bytes == self.intended_image_bytes
    }

    /// Returns all files, or only those that differ from an `earlier` state.
    pub fn files(&self, earlier: Option<&Self>) -> Vec<File> {
        let mut files = vec![File { path: JOURNAL.to_owned(), bytes: FILE_BYTES, is_encrypted: false }];
        if earlier.is_none_or(|earlier| earlier.image_bytes != self.image_bytes) {
            files.push(File { path: IMAGE.to_owned(), bytes: self.image_bytes, is_encrypted: false });
        }

        for (index, place) in self.places.iter().enumerate() {
            let is_unchanged = earlier.is_some_and(|earlier| earlier.places[index].content == place.content);
            if is_unchanged || place.content == Content::Empty {
                continue;
            }
            let suffix = if place.content == (Content::Encrypted { is_renamed: true }) { ".locked" } else { "" };
            files.extend(place.names.iter().map(|name| File {
                path: format!("{}/f{name}{suffix}", PLACES[index]),
                bytes: FILE_BYTES,
                is_encrypted: place.content != Content::Readable,
            }));
        }
        files
    }

    pub fn empty_directories(&self) -> impl Iterator<Item = &'static str> {
        PLACES.into_iter().zip(&self.places).filter(|(_, place)| place.content == Content::Empty).map(|(name, _)| name)
    }
}

/// Returns the paths of `files`, all with one version.
pub fn paths_of(files: &[File]) -> Files {
    files.iter().map(|file| (file.path.clone(), 1)).collect()
}
