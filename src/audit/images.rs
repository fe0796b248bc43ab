//! Compares the images of a registry with its metadata, blob by blob.
//!
//! Between the two backups, the registry goes on: images are pushed, and its garbage collection deletes others. Blobs that are missing for
//! such a reason are only a warning.

use jiff::Timestamp;
use veritar_core::code::{self, Code, Severity};
use veritar_core::{Finding, Location, counted, escaped_message, escaped_short, hex, human_bytes};
use veritar_verify::document::{ArchiveRecord, Blob, RegistryBlobs, TaggedImage};

use crate::assessment::{AuditOptions, Part, PartKind, PartStatus};
use crate::record::AuditedArchive as _;

/// Images that a message names.
const MAX_NAMED: usize = 3;

/// Compares the images of a set with its metadata, if both passed.
pub(crate) fn check(parts: &[Part], records: &[ArchiveRecord], options: &AuditOptions) -> Vec<Finding> {
    let passed = |kind| {
        let part = parts.iter().find(|part| part.kind == kind && part.status == PartStatus::Present)?;
        records.get(part.archive?)
    };
    match (passed(PartKind::Dtr), passed(PartKind::Images)) {
        (Some(metadata), Some(images)) => compare(metadata, images, options),
        _ => Vec::new(),
    }
}

fn compare(metadata: &ArchiveRecord, images: &ArchiveRecord, options: &AuditOptions) -> Vec<Finding> {
    let (metadata_name, images_name) = (name(metadata), name(images));
    let finding = |code: &'static Code, message: String| Finding::new(code, Location::whole(), message);
    let (Some(listed), Some(stored)) = (&metadata.blobs, &images.blobs) else {
        let message = format!("the images in {images_name} were not compared with the metadata in {metadata_name}");
        return vec![finding(&code::AUDIT_IMAGES_UNCHECKED, message)];
    };
    let storage = Storage::new(&stored.stored);
    let mut findings = Vec::new();

    let needed =
        Comparison::new(&storage, listed.images.iter().flat_map(|image| with_image(&image.blobs, Some(image))));
    let unused = Comparison::new(&storage, with_image(&listed.unused, None));
    let optional = Comparison::new(&storage, with_image(&listed.optional, None));

    let order = Order::new(metadata, images, listed, options);
    // If most blobs are missing, this is another storage.
    let is_right_storage = needed.missing.len() <= needed.count / 2;
    let is_collected = !order.is_metadata_newer && unused.missing.len() > unused.count / 2;
    let (newer, lost): (Vec<Listed<'_>>, Vec<Listed<'_>>) =
        needed.missing.iter().partition(|(_, image)| is_right_storage && order.is_newer(*image));
    let lost_code =
        if is_right_storage && is_collected { &code::AUDIT_IMAGES_DELETED } else { &code::AUDIT_IMAGES_INCOMPLETE };
    for (missing, code) in [(lost, lost_code), (newer, &code::AUDIT_IMAGES_OLDER)] {
        if !missing.is_empty() {
            let blobs = describe(&missing);
            findings.push(finding(code, format!("{}: {images_name} lacks {blobs}", code.title)));
        }
    }

    let changed = [needed.changed, unused.changed, optional.changed].concat();
    if !changed.is_empty() {
        let code = &code::AUDIT_BLOBS_CHANGED;
        let mut finding = finding(code, format!("{}: {images_name} has {}", code.title, describe(&changed)));
        if changed.iter().all(|(_, image)| image.is_none()) {
            finding.severity = Severity::Warning;
            finding.why = Some("no tagged image needs them, but the same damage may affect others".to_owned());
        }
        findings.push(finding);
    }
    let (count, bytes) = storage.unlisted(listed);
    if count > 0 {
        let code = &code::AUDIT_BLOBS_UNLISTED;
        let message = format!("{}: {count} in {images_name}, {}", code.title, human_bytes(bytes));
        let mut finding = finding(code, message);
        // A few are garbage or new. Most of them mean that the metadata is old, or of another registry.
        if count > stored.stored.len() as u64 / 2 {
            finding.severity = Severity::Warning;
        }
        findings.push(finding);
    }
    findings
}

/// A blob in the metadata, and the image that needs it.
type Listed<'a> = (&'a Blob, Option<&'a TaggedImage>);

/// The different blobs in a list. Each is a slice of its places in the storage.
fn with_image<'a>(
    blobs: &'a [Blob],
    image: Option<&'a TaggedImage>,
) -> impl Iterator<Item = (&'a [Blob], Option<&'a TaggedImage>)> {
    blobs.chunk_by(|one, other| one.sha256 == other.sha256).map(move |places| (places, image))
}

/// Which of the listed blobs are missing, and which have another content.
#[derive(Default)]
struct Comparison<'a> {
    count: usize,
    missing: Vec<Listed<'a>>,
    changed: Vec<Listed<'a>>,
}

impl<'a> Comparison<'a> {
    fn new(storage: &Storage, blobs: impl Iterator<Item = (&'a [Blob], Option<&'a TaggedImage>)>) -> Self {
        let mut comparison = Self::default();
        for (places, image) in blobs {
            let Some(blob) = places.first() else { continue };
            comparison.count += 1;
            let mut copies = places.iter().flat_map(|place| storage.copies(place)).peekable();
            if copies.peek().is_none() {
                comparison.missing.push((blob, image));
            } else if !copies.any(|copy| copy.sha256 == blob.sha256 || copy.sha256 == Blob::UNKNOWN) {
                comparison.changed.push((blob, image));
            }
        }
        comparison
    }
}

/// The blobs in a backup of images, sorted by place. It may contain several storages with the same blobs.
struct Storage {
    blobs: Vec<Blob>,
}

impl Storage {
    fn new(blobs: &[Blob]) -> Self {
        let mut blobs = blobs.to_vec();
        blobs.sort_unstable_by_key(|blob| blob.place);
        Self { blobs }
    }

    /// The blobs where the registry looks for `listed`: under its ID, or under its digest if it was pushed before IDs were introduced.
    fn copies(&self, listed: &Blob) -> impl Iterator<Item = &Blob> {
        let at = |place: u64| {
            let start = self.blobs.partition_point(|blob| blob.place < place);
            self.blobs.iter().skip(start).take_while(move |blob| blob.place == place)
        };
        at(listed.place).chain(at(Blob::place_of_digest(&listed.sha256)))
    }

    /// Number and size of the blobs that are not in the metadata.
    fn unlisted(&self, listed: &RegistryBlobs) -> (u64, u64) {
        let of_images = listed.images.iter().flat_map(|image| &image.blobs);
        let all = of_images.chain(&listed.unused).chain(&listed.optional);
        let mut places: Vec<u64> = all.flat_map(|blob| [blob.place, Blob::place_of_digest(&blob.sha256)]).collect();
        places.sort_unstable();
        let unlisted = self.blobs.iter().filter(|blob| places.binary_search(&blob.place).is_err());
        unlisted.fold((0, 0), |(count, bytes), blob| (count + 1, bytes.saturating_add(blob.bytes)))
    }
}

/// Which of the backups was taken first.
struct Order {
    is_metadata_newer: bool,
    /// Images that were pushed later may be missing in the backup of the images.
    complete_until: Option<Timestamp>,
}

impl Order {
    fn new(metadata: &ArchiveRecord, images: &ArchiveRecord, listed: &RegistryBlobs, options: &AuditOptions) -> Self {
        let last_push = listed.images.iter().filter_map(pushed).max();
        let is_taken_later = match (metadata.stated_time(), images.stated_time()) {
            (Some(metadata), Some(images)) if metadata.latest < images.earliest => false,
            (Some(metadata), Some(images)) if metadata.earliest > images.latest => true,
            // Without a date, or on the same day, the times of the files decide.
            _ => metadata.modified > images.modified,
        };
        let is_metadata_newer =
            is_taken_later || last_push.zip(images.newest_member).is_some_and(|(push, newest)| push > newest);
        // Archiving the images may take hours. What is pushed meanwhile is in the archive or not, whatever its newest file is.
        let duration = if is_metadata_newer { options.max_distance } else { jiff::SignedDuration::ZERO };
        let complete_until = images.newest_member.and_then(|newest| newest.checked_sub(duration).ok());
        Self { is_metadata_newer, complete_until }
    }

    /// Whether an image was pushed after the backup of the images began.
    fn is_newer(&self, image: Option<&TaggedImage>) -> bool {
        match (image.and_then(pushed), self.complete_until) {
            (Some(pushed), Some(complete_until)) => pushed > complete_until,
            _ => self.is_metadata_newer,
        }
    }
}

fn pushed(image: &TaggedImage) -> Option<Timestamp> {
    Timestamp::from_second(image.pushed?).ok()
}

/// The number of blobs, and the first few images that need them, each with the first of its blobs.
fn describe(blobs: &[Listed<'_>]) -> String {
    let mut named: Vec<&Listed<'_>> = blobs.iter().collect();
    named.dedup_by(|(_, one), (_, other)| {
        one.is_some() && one.map(|image| &image.name) == other.map(|image| &image.name)
    });
    let more = named.len().saturating_sub(MAX_NAMED);
    let named = named.iter().take(MAX_NAMED).map(|(blob, image)| {
        let digest = format!("sha256:{}…", hex(blob.sha256.get(..6).unwrap_or_default()));
        image.map_or_else(|| digest.clone(), |image| format!("{} ({digest})", escaped_message(&image.name)))
    });
    let named = named.collect::<Vec<_>>().join(", ");
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}: {named}{more}", counted(blobs.len(), "blob"))
}

fn name(record: &ArchiveRecord) -> String {
    escaped_short(record.file_name().as_bytes())
}
