//! Compares the images of a registry with its metadata, blob by blob.
//!
//! The registry DTR is backed up in two archives: its metadata, which is a database, and its images. A *blob* is a
//! layer or another file of an image. The metadata lists the blobs, and the image backup stores them. The *place* of a
//! blob is a number that identifies its path in the storage.
//!
//! A layer that several images share is listed only for the image that was pushed first (see [`TaggedImage::blobs`]).
//! Each blob is therefore compared and counted once.
//!
//! The registry keeps running between the two backups: images are pushed, and garbage collection deletes others. A blob
//! that is missing for such a reason is reported with a separate code.

use jiff::{SignedDuration, Timestamp};
use veritar_core::code::{self, Code, Severity};
use veritar_core::known::rule_set;
use veritar_core::{Finding, Location, counted, escaped_message, escaped_short, hex, human_bytes};
use veritar_history::Census;
use veritar_history::cluster::registry_origin::{is_storage, is_undated_storage};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::{ArchiveRecord, Blob, RegistryBlobs, TaggedImage};

use crate::acceptance::Acceptances;
use crate::details::Details;
use crate::options::AuditOptions;
use crate::part::{Part, PartStatus};

/// The maximum number of images that a message names.
const MAX_NAMED: usize = 3;

/// The clocks of the replicas of a registry are assumed to differ by less than this.
const MAX_CLOCK_DIFFERENCE: SignedDuration = SignedDuration::from_mins(10);

/// Without a receipt, the time of a backup may be that of its end, which can be this much later than its start.
const MAX_BACKUP_DURATION: SignedDuration = SignedDuration::from_hours(24);

/// The rule sets for the versions of DTR whose tables veritar can read, which begin with 2.2.
const READABLE_LAYOUTS: [&str; 4] = [rule_set::DTR_2_2, rule_set::DTR_2_9, rule_set::DTR_2_10, rule_set::MSR_3];

/// The tables of which at least one has a row if the registry has any image.
const IMAGE_TABLES: [&str; 3] = ["repositories", "tags", "blobs"];

/// Errors with these codes mean that metadata and images which passed one by one do not fit together.
pub(super) const MISMATCH_CODES: [&Code; 4] = [
    &code::AUDIT_IMAGES_INCOMPLETE,
    &code::AUDIT_BLOBS_CHANGED,
    &code::AUDIT_IMAGES_DELETED,
    &code::AUDIT_METADATA_EMPTY,
];

/// Compares the image backup among `parts` with the metadata backup, if both passed their verification.
pub(super) fn check(
    parts: &[Part],
    records: &[ArchiveRecord],
    options: &AuditOptions,
    details: &dyn Details,
) -> Vec<Finding> {
    let passed = |kind| {
        let index = parts.iter().find(|part| part.kind == kind && part.status == PartStatus::Present)?.archive?;
        Some((index, records.get(index)?))
    };
    let (Some((index, metadata)), Some((_, images))) = (passed(PartKind::Dtr), passed(PartKind::Images)) else {
        return Vec::new();
    };

    let stored = images.blobs.as_ref().map_or(0, |blobs| blobs.stored.len());
    if stored > 0 && knows_no_image(metadata, || details.census(index)) {
        let (metadata, images, stored) = (name(metadata), name(images), counted(stored, "blob"));
        let message = format!("{metadata} has no repository, tag or blob, but {images} has {stored}");
        return vec![Finding::new(&code::AUDIT_METADATA_EMPTY, Location::whole(), message)];
    }
    compare(metadata, images, options)
}

/// Whether the tables about images have no rows. Rows that veritar does not understand still show in the census.
fn knows_no_image(metadata: &ArchiveRecord, census: impl FnOnce() -> Option<Census>) -> bool {
    let is_readable = metadata.rules.iter().any(|rules| READABLE_LAYOUTS.contains(&&*rules.id));
    let lists_nothing = metadata.blobs.as_ref().is_some_and(|listed| *listed == RegistryBlobs::default());
    if !is_readable || !lists_nothing {
        return false;
    }
    let is_image_table =
        |item: &str| item.rsplit_once("rethink/").is_some_and(|(_, table)| IMAGE_TABLES.contains(&table));
    census().is_some_and(|census| !census.items.iter().any(|(name, item)| is_image_table(name) && item.amount() > 0))
}

/// Returns whether `metadata` has tags, and `images` has every blob that they needed when it was made.
pub(super) fn has_all_needed(metadata: &ArchiveRecord, images: &ArchiveRecord) -> bool {
    let (Some(listed), Some(stored)) = (&metadata.blobs, &images.blobs) else { return false };
    let needed = Comparison::of_tags(&Storage::new(&stored.stored), listed);
    let order = BackupOrder::new(metadata, images, listed);
    let are_all_newer = needed.missing.iter().all(|(_, image)| order.was_pushed_after_backup(*image));
    needed.count > 0 && !needed.is_mostly_missing() && are_all_newer
}

/// Returns whether `images` has most of the blobs that the tags in `metadata` need.
pub(super) fn are_of_same_registry(metadata: &ArchiveRecord, images: &ArchiveRecord) -> bool {
    let (Some(listed), Some(stored)) = (&metadata.blobs, &images.blobs) else { return false };
    let needed = Comparison::of_tags(&Storage::new(&stored.stored), listed);
    needed.count > 0 && !needed.is_mostly_missing()
}

fn compare(metadata: &ArchiveRecord, images: &ArchiveRecord, options: &AuditOptions) -> Vec<Finding> {
    let (metadata_name, images_name) = (name(metadata), name(images));
    let (Some(listed), Some(stored)) = (&metadata.blobs, &images.blobs) else {
        let message = format!("the images in {images_name} were not compared with the metadata in {metadata_name}");
        // Nothing else shows that such storage is current.
        let severity = if is_undated_storage(images) { Severity::Error } else { Severity::Warning };
        return vec![Finding::new(&code::AUDIT_IMAGES_UNCHECKED, Location::whole(), message).with_severity(severity)];
    };
    let storage = Storage::new(&stored.stored);

    // The metadata lists three kinds of blobs. Tagged images need the first kind, so only these must be present.
    let needed = Comparison::of_tags(&storage, listed);
    // No tagged image needs the unused blobs, so garbage collection may delete them.
    let unused = Comparison::new(&storage, group_by_digest(&listed.unused, None));
    // The registry need not store the optional blobs, such as layers that are hosted elsewhere.
    let optional = Comparison::new(&storage, group_by_digest(&listed.optional, None));

    let order = BackupOrder::new(metadata, images, listed);
    let mut findings = Vec::new();
    for (code, missing) in missing_by_cause(&needed, &unused, &order) {
        if !missing.is_empty() {
            let message = format!("{}: {images_name} lacks {}", code.title, describe(&missing));
            let finding = Finding::new(code, Location::whole(), message);
            let (accepted, event) = (Acceptances::of_part(metadata, options), format!("{}/{}", code.id, missing.len()));
            if *code != code::AUDIT_IMAGES_DELETED {
                findings.push(finding);
            } else if !accepted.covers(&event, metadata.taken()) {
                findings.push(accepted.offer(finding, "the images were deleted on purpose", &event, metadata.taken()));
            }
        }
    }
    findings.extend(report_changed(&[needed.changed, unused.changed, optional.changed].concat(), &images_name));
    findings.extend(report_unlisted(&storage, listed, &images_name));
    findings
}

/// Groups the missing blobs of tagged images by the likely cause, and pairs each group with the code for that cause.
fn missing_by_cause<'a>(
    needed: &Comparison<'a>,
    unused: &Comparison<'_>,
    order: &BackupOrder,
) -> Vec<(&'static Code, Vec<ListedBlob<'a>>)> {
    // If most blobs are missing, the image backup belongs to a different registry. Pushes and deletions between the two
    // backups cannot explain such a loss.
    if needed.is_mostly_missing() {
        return vec![(&code::AUDIT_IMAGES_INCOMPLETE, needed.missing.clone())];
    }

    let (pushed_later, lost) = needed.missing.iter().partition(|(_, image)| order.was_pushed_after_backup(*image));
    // If the images were backed up later and most unused blobs are gone, garbage collection ran in between.
    let was_garbage_collected = !order.is_metadata_newer && unused.is_mostly_missing();
    let lost_code = if was_garbage_collected { &code::AUDIT_IMAGES_DELETED } else { &code::AUDIT_IMAGES_INCOMPLETE };
    vec![(lost_code, lost), (&code::AUDIT_IMAGES_OLDER, pushed_later)]
}

/// Returns a finding if the content of any blobs differs from their digests.
fn report_changed(changed: &[ListedBlob<'_>], images_name: &str) -> Option<Finding> {
    if changed.is_empty() {
        return None;
    }
    let code = &code::AUDIT_BLOBS_CHANGED;
    let message = format!("{}: {images_name} has {}", code.title, describe(changed));
    let mut finding = Finding::new(code, Location::whole(), message);
    if changed.iter().all(|(_, image)| image.is_none()) {
        finding.severity = Severity::Warning;
        finding.why = Some("No tagged image needs these blobs, but the same damage may affect others.".to_owned());
    }
    Some(finding)
}

/// Returns a finding if the storage has blobs that the metadata does not list.
fn report_unlisted(storage: &Storage, listed: &RegistryBlobs, images_name: &str) -> Option<Finding> {
    let (count, bytes) = storage.unlisted(listed);
    if count == 0 {
        return None;
    }
    let code = &code::AUDIT_BLOBS_UNLISTED;
    let message = format!("{}: {count} in {images_name}, {}", code.title, human_bytes(bytes));
    let mut finding = Finding::new(code, Location::whole(), message);
    // A few unlisted blobs are just garbage or new. If most are unlisted, the metadata is old or belongs to another
    // registry.
    if count > storage.blobs.len() as u64 / 2 {
        finding.severity = Severity::Warning;
    }
    Some(finding)
}

/// A blob in the metadata, and the tagged image that needs it. Unused and optional blobs have no such image.
type ListedBlob<'a> = (&'a Blob, Option<&'a TaggedImage>);

/// Groups consecutive blobs with the same digest, and pairs each group with `image`.
///
/// A [`Blob`] names a single place. If the same content was stored under several IDs, the metadata therefore has
/// several `Blob` values for it. An intact copy of any one of them is enough.
fn group_by_digest<'a>(
    blobs: &'a [Blob],
    image: Option<&'a TaggedImage>,
) -> impl Iterator<Item = (&'a [Blob], Option<&'a TaggedImage>)> {
    blobs.chunk_by(|left, right| left.sha256 == right.sha256).map(move |places| (places, image))
}

/// The listed blobs that are missing from the storage, and those whose content differs.
#[derive(Default)]
struct Comparison<'a> {
    /// The number of distinct blobs that were compared.
    count: usize,
    missing: Vec<ListedBlob<'a>>,
    changed: Vec<ListedBlob<'a>>,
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

    /// Compares the blobs that tagged images need.
    fn of_tags(storage: &Storage, listed: &'a RegistryBlobs) -> Self {
        Self::new(storage, listed.images.iter().flat_map(|image| group_by_digest(&image.blobs, Some(image))))
    }

    fn is_mostly_missing(&self) -> bool {
        self.missing.len() > self.count / 2
    }
}

/// The blobs in an image backup, sorted by place. A place can occur twice if the backup holds several storages.
struct Storage {
    blobs: Vec<Blob>,
}

impl Storage {
    fn new(blobs: &[Blob]) -> Self {
        let mut blobs = blobs.to_vec();
        blobs.sort_unstable_by_key(|blob| blob.place);
        Self { blobs }
    }

    /// Returns the stored blobs at the places where the registry looks for `listed`. It looks under the blob's ID, or
    /// under its digest if the blob was pushed before IDs were introduced.
    fn copies(&self, listed: &Blob) -> impl Iterator<Item = &Blob> {
        let at = |place: u64| {
            let start = self.blobs.partition_point(|blob| blob.place < place);
            self.blobs.iter().skip(start).take_while(move |blob| blob.place == place)
        };
        at(listed.place).chain(at(Blob::place_of_digest(&listed.sha256)))
    }

    /// Returns the number and total size of the stored blobs that the metadata does not list.
    fn unlisted(&self, listed: &RegistryBlobs) -> (u64, u64) {
        let image_blobs = listed.images.iter().flat_map(|image| &image.blobs);
        let all_blobs = image_blobs.chain(&listed.unused).chain(&listed.optional);
        let mut places: Vec<u64> =
            all_blobs.flat_map(|blob| [blob.place, Blob::place_of_digest(&blob.sha256)]).collect();
        places.sort_unstable();
        let unlisted = self.blobs.iter().filter(|blob| places.binary_search(&blob.place).is_err());
        unlisted.fold((0, 0), |(count, bytes), blob| (count + 1, bytes.saturating_add(blob.bytes)))
    }
}

/// Says whether the metadata or the images were backed up first.
struct BackupOrder {
    /// Whether the metadata was backed up after the images, so that it can list images that their backup lacks.
    is_metadata_newer: bool,
    /// Images pushed after this time may be missing from the image backup. Without it, none may.
    complete_until: Option<Timestamp>,
}

impl BackupOrder {
    fn new(metadata: &ArchiveRecord, images: &ArchiveRecord, listed: &RegistryBlobs) -> Self {
        if is_undated_storage(images) {
            return Self { is_metadata_newer: false, complete_until: None };
        }
        let last_push = listed.images.iter().filter_map(pushed).max();
        let is_metadata_taken_later = match (metadata.stated_time(), images.stated_time()) {
            (Some(metadata), Some(images)) if metadata.end < images.start => false,
            (Some(metadata), Some(images)) if metadata.start > images.end => true,
            // Without a date, or on the same day, the times of the files decide.
            _ => metadata.modified > images.modified,
        };
        // The newest member is no measure of the backup's time, because it stays the same in storage that the registry
        // has abandoned.
        let taken = match images.stated_time() {
            Some(time) => Some(time.start),
            None => images.modified.into_iter().chain(metadata.taken()).min(),
        };
        // The dates may be wrong. A push after both the image backup and its newest file proves the order.
        let latest = images.stated_time().map(|time| time.end).or(taken);
        let has_later_push = last_push.zip(latest.max(images.newest_member)).is_some_and(|(push, end)| push > end);
        let is_metadata_newer = is_metadata_taken_later || has_later_push;

        // A receipt says when the archiving began.
        let margin = if images.receipt.is_some() { MAX_CLOCK_DIFFERENCE } else { MAX_BACKUP_DURATION };
        // Older metadata lists only images that were pushed before the archiving began.
        let complete_until = match taken {
            Some(taken) if is_metadata_newer => taken.checked_sub(margin).ok(),
            _ => None,
        };
        Self { is_metadata_newer, complete_until }
    }

    /// Returns whether the times show that an image may have been pushed after the backup of the images began.
    fn was_pushed_after_backup(&self, image: Option<&TaggedImage>) -> bool {
        image.and_then(pushed).zip(self.complete_until).is_some_and(|(pushed, complete_until)| pushed > complete_until)
    }
}

fn pushed(image: &TaggedImage) -> Option<Timestamp> {
    Timestamp::from_second(image.pushed?).ok()
}

/// Describes blobs for a message: their number, and the first few affected images, each with its first blob.
fn describe(blobs: &[ListedBlob<'_>]) -> String {
    let mut named: Vec<&ListedBlob<'_>> = blobs.iter().collect();
    // The blobs of an image are adjacent, so this keeps the first blob of each image, and all blobs without an image.
    named.dedup_by(|(_, left), (_, right)| {
        left.is_some() && left.map(|image| &image.name) == right.map(|image| &image.name)
    });
    let more = named.len().saturating_sub(MAX_NAMED);
    let named = named.iter().take(MAX_NAMED).map(|(blob, image)| {
        let digest = format!("sha256:{}…", hex(blob.sha256.get(..6).unwrap_or_default()));
        match image {
            Some(image) => format!("{} ({digest})", escaped_message(&image.name)),
            None => digest,
        }
    });
    let named = named.collect::<Vec<_>>().join(", ");
    let more = if more > 0 { format!(" and {more} more") } else { String::new() };
    format!("{}: {named}{more}", counted(blobs.len(), "blob"))
}

fn name(record: &ArchiveRecord) -> String {
    let name = if is_storage(record) { &record.source } else { record.file_name() };
    escaped_short(name.as_bytes())
}
