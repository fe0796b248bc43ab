//! Finds the *parts* that the program `split` has made of an archive, such as `site.tar.gz.aa` and `site.tar.gz.ab`.
//!
//! The path of the first part stands for the whole archive. [`Archive::of`] joins the parts, so commands need no
//! special code for them. The *joined name* is the name without the counter, such as `site.tar.gz`.
//!
//! The parts are found by trying the next name, and not by listing the directory. That also works on a web server, and
//! for a user who may not list a bucket.
//!
//! [`Archive::of`]: crate::Archive::of

mod ends;
mod evidence;
mod names;
mod report;
mod sidecars;

use veritar_archive::FileName;
use veritar_core::has_day_date;
use veritar_io::ArchivePath;

use crate::search::is_named_like_record;
use ends::{PartZero, end_like_dump, ends_like_tar, ends_with_newline, part_zero_of_tar};
pub use evidence::are_separate_archives;
use evidence::{Candidates, Head, has_chosen_sizes, is_round_size, short_inner_part};
use names::{PartName, Style};

pub(crate) use report::put_missing_parts_first;
pub(crate) use sidecars::detached_signatures;
pub use sidecars::{paths_in_checksum_lists, records_in_shared_lists, sidecar_paths, sidecar_records};

/// The search for further parts ends after this many missing names in a row. The archive is then reported as truncated.
/// A small number keeps unrelated files out of the set, and saves requests to object stores.
const MAX_GAP: usize = 4;

/// The maximum number of parts. Some web servers answer for any name, and the search would then never end.
const MAX_PARTS: usize = 100_000;

/// A part that exists.
#[derive(Debug, Clone)]
pub(crate) struct Part {
    pub(crate) path: ArchivePath,
    pub(crate) bytes: u64,
    /// The names of the missing parts between the previous part and this one.
    missing_before: Vec<String>,
}

impl Part {
    /// Returns `None` unless `path` is a regular file or an object.
    fn at(path: &ArchivePath) -> Option<Self> {
        let mut path = Some(path).filter(|path| !path.is_directory())?.clone();
        if let ArchivePath::Object(object) = &mut path {
            object.info = Some(object.find()?);
        }
        Some(Self { bytes: path.bytes()?, path, missing_before: Vec::new() })
    }

    fn next_to(sibling: &ArchivePath, name: &PartName) -> Option<Self> {
        Self::at(&sibling.with_file_name(&name.name()).filter(|path| !sibling.is_known_to_lack(path))?)
    }

    pub(crate) fn name(&self) -> &str {
        self.path.file_name().unwrap_or_default()
    }
}

/// An archive that consists of parts.
#[derive(Debug)]
pub(crate) struct SplitArchive {
    /// The parts that exist, in order. There is at least one.
    parts: Vec<Part>,
    joined_name: String,
    /// The name of the part before the first one that exists, if the start of the archive is missing.
    missing_start: Option<String>,
    /// The name of the part before the first one that exists, if nothing shows whether it ever existed. For example,
    /// the parts of a plain tar are a valid archive without a part 0 that ended between two members.
    possible_start: Option<String>,
    /// The name of the first part, if the user has named a later one.
    unread_start: Option<String>,
    /// The name of a part that is too short, although another follows it.
    short_part: Option<String>,
    /// The name of a file that is named like the second part, although the first part is complete alone.
    unused_file: Option<String>,
    /// Whether the content is a dump or database without layers, in which nothing shows that bytes were lost or added.
    is_single_file: bool,
    /// Whether the start of the first part cannot show a search that this is a backup. An unknown start is only joined
    /// if the names suggest a backup. A zip file could be a document, but nobody splits those.
    has_inconclusive_start: bool,
}

impl SplitArchive {
    /// Returns the archive whose first remaining part is at `path`, or `None` if the file is not such a part.
    pub(crate) fn find(path: &ArchivePath) -> Option<Self> {
        Self::with_counter(path).or_else(|| Self::without_counter(path)).or_else(|| Self::later_part(path))
    }

    /// Returns an archive without a start if the file at `path` looks like a backup, but continues the parts before it.
    fn later_part(path: &ArchivePath) -> Option<Self> {
        let name = path.file_name()?;
        if !is_cheap_to_search(path) {
            return None;
        }
        PartName::readings(name).find_map(|counter| {
            let names = std::iter::successors(counter.previous(), PartName::previous).take(MAX_PARTS);
            let mut earlier = names.map_while(|name| Part::next_to(path, &name)).peekable();
            let without_counter = || Part::at(&path.with_file_name(&counter.joined_name())?);
            let previous = match earlier.peek() {
                Some(part) => part.clone(),
                None if counter.value() <= 2 => without_counter()?,
                None => return None,
            };
            let parts = vec![Part::at(path)?];
            let head = Head::of(&parts)?;
            // Numbered files are mostly complete archives, which must be ruled out cheaply.
            let may_continue = match counter.style() {
                Style::Letters => head.begins_archive() || head.is_text(),
                Style::Padded | Style::Digit => head.is_tar() && !ends_like_tar(&previous),
            };
            if !may_continue {
                return None;
            }
            let counted = earlier.last().and_then(|first| Self::with_counter(&first.path));
            let whole = without_counter().and_then(|first| Self::without_counter(&first.path)).or(counted)?;
            let (first, later) = whole.parts.split_first()?;
            let unread_start = later.iter().any(|part| part.name() == name).then(|| first.name().to_owned());
            Some(Self { unread_start: Some(unread_start?), ..Self::new(parts, name, &head) })
        })
    }

    /// Like [`Self::find`], but only for a part whose name has a counter.
    pub(crate) fn with_counter(path: &ArchivePath) -> Option<Self> {
        let name = path.file_name()?;
        let archive = PartName::readings(name).find_map(|counter| Self::starting_at(path, &counter))?;
        // Rotated logs have counters too, and so do the sidecar files of parts.
        (!is_named_like_record(path)).then_some(archive)
    }

    /// Returns the archive whose first remaining part is at `path`, and has the name `counter`.
    fn starting_at(path: &ArchivePath, counter: &PartName) -> Option<Self> {
        if has_day_date(path.file_name()?.as_bytes()) && !has_day_date(counter.joined_name().as_bytes()) {
            // The counter is the day of the month.
            return None;
        }
        let mut parts = files_from(path, counter)?;
        // Reading an object costs a request, which is not spent on files that look like complete archives.
        let is_object = path.file().is_none();
        if is_object && counter.has_suffix_of_archive() && !has_chosen_sizes(&parts) {
            return None;
        }
        let (mut head, style) = (Head::of(&parts)?, counter.style());
        let count = Candidates::new(&parts, counter, &head).count_before_next_archive();
        let is_before_archive = count < parts.len();
        if is_before_archive {
            parts.truncate(count);
            head = Head::of(&parts)?;
        }
        if counter.has_suffix_of_archive() && !are_evidently_parts(&parts, &head) {
            return None;
        }
        let mut archive = Self::new(parts, &counter.joined_name(), &head);
        // Parts of equal size are compressed to different sizes.
        archive.short_part.take_if(|_| counter.has_layer_per_part());

        // Numbers start at 0 or at 1, so only the content shows whether number 1 is the first part.
        let is_first = counter.value() == 0 || (counter.can_be_first() && head.begins_archive());
        if !is_first {
            return archive.without_start(counter, &head);
        }
        // Under the name of a backup, unknown content is more likely a damaged start than another kind of file.
        let is_backup = head.begins_archive() || (counter.suggests_backup() && style != Style::Digit);
        if !is_backup {
            return None;
        }

        let candidates = Candidates::new(&archive.parts, counter, &head);
        if candidates.is_first_incomplete() {
            return Some(archive.with_check_of_part_zero(counter, &head));
        }
        // A first part can also be alone. Letters show that it comes from `split`, and so does a tar without an end.
        let is_lone_part = match style {
            Style::Letters => true,
            Style::Padded => !is_before_archive && candidates.is_first_cut_between_members(),
            Style::Digit => false,
        };
        is_lone_part.then(|| archive.with_first_part_only())
    }

    /// Like [`Self::find`], but only for a part that has the joined name, such as `site.tar.gz` before `site.tar.gz.1`.
    pub(crate) fn without_counter(path: &ArchivePath) -> Option<Self> {
        let name = path.file_name()?;
        if !is_cheap_to_search(path) {
            return None;
        }
        let second = PartName::possible_seconds(name).find(|second| Part::next_to(path, second).is_some())?;
        let mut parts = vec![Part::at(path)?];
        parts.extend(later_parts(path, Some(second.clone())));
        let head = Head::of(parts.get(..1)?).filter(Head::begins_archive)?;

        // The file may also be a copy of the archive that was split, and the next file is then the real first part.
        if Head::of(parts.get(1..)?)?.is_same_start(&head) {
            return None;
        }
        parts.truncate(Candidates::new(&parts, &second, &head).count_before_next_archive());
        if !Candidates::new(&parts, &second, &head).is_first_incomplete() {
            return None;
        }

        // `NAME.2` may be the second part or the third. In a dump, nothing else would show that a piece is missing.
        if head.is_single_file() && !second.can_be_first() {
            parts.get_mut(1)?.missing_before.extend(second.previous().map(|name| name.name()));
        }
        Some(Self::new(parts, name, &head))
    }

    /// Notes whether the parts of a plain archive, which begin with `counter`, may have lost a part before that.
    fn with_check_of_part_zero(self, counter: &PartName, head: &Head) -> Self {
        if !head.is_plain_archive() {
            return self;
        }
        let Some(part_zero) = counter.previous() else { return self };
        let evidence = if head.is_tar() && !self.has_gap() { part_zero_of_tar(&self.parts) } else { PartZero::Unknown };
        match evidence {
            PartZero::Lost => Self { missing_start: Some(part_zero.name()), ..self },
            PartZero::Unknown => Self { possible_start: Some(part_zero.name()), ..self },
            PartZero::NeverExisted => self,
        }
    }

    /// Marks the start of the archive as missing. Returns `None` if the files may be something other than later parts.
    fn without_start(self, counter: &PartName, head: &Head) -> Option<Self> {
        let has_equal_parts =
            matches!(self.parts.as_slice(), [first, second, ..] if first.bytes > 0 && first.bytes == second.bytes);
        // A high counter may be an ordinary suffix, as in `site.tar.gz`.
        if counter.value() > MAX_GAP && !has_equal_parts {
            return None;
        }

        // Rotated scripts and logs can have the same size, but they end with a complete line.
        let is_cut_text = head.is_text() && !self.parts.first().is_some_and(ends_with_newline);
        let is_named_like_part = counter.suggests_backup() || counter.mentions_part();
        let is_part_by_name = match counter.style() {
            // A later part of a plain tar can begin with a header, so its content proves nothing.
            Style::Letters => {
                let is_binary_series = self.parts.len() > 1 && head.is_binary();
                has_equal_parts || is_binary_series || is_named_like_part || counter.has_default_prefix()
            }
            Style::Padded if head.begins_archive() => false,
            Style::Padded if counter.suggests_backup() => has_equal_parts || head.is_unrecognised(),
            Style::Padded if counter.mentions_part() => head.is_binary(),
            Style::Padded => counter.has_default_prefix(),
            Style::Digit => {
                let is_other_data = head.is_unrecognised() && !head.is_text();
                counter.suggests_backup() && has_equal_parts && (is_other_data || is_cut_text)
            }
        };
        // Text that ends like a dump but does not begin like one has lost its start, whatever its name is.
        let is_part = is_part_by_name || (head.is_text() && end_like_dump(&self.parts));
        let previous = counter.previous()?.name();
        if is_part {
            return Some(Self { missing_start: Some(previous), ..self });
        }

        // The name says nothing, but the files were evidently cut from something larger. That may have been a backup.
        let is_unexplained = counter.style() == Style::Padded
            && counter.value() <= MAX_GAP
            && has_chosen_sizes(&self.parts)
            && (head.is_binary() || is_cut_text);
        is_unexplained.then_some(Self { possible_start: Some(previous), ..self })
    }

    fn with_first_part_only(mut self) -> Self {
        self.unused_file = self.parts.get(1).map(|second| second.name().to_owned());
        self.parts.truncate(1);
        Self { short_part: None, ..self }
    }

    fn new(parts: Vec<Part>, joined_name: &str, head: &Head) -> Self {
        Self {
            short_part: short_inner_part(&parts).map(|part| part.name().to_owned()),
            parts,
            joined_name: joined_name.to_owned(),
            missing_start: None,
            possible_start: None,
            unread_start: None,
            unused_file: None,
            is_single_file: head.is_single_file(),
            has_inconclusive_start: !head.begins_archive() || head.is_zip(),
        }
    }

    pub(crate) fn parts(&self) -> &[Part] {
        &self.parts
    }

    pub(crate) fn joined_name(&self) -> &str {
        &self.joined_name
    }

    /// Whether the names or a missing part show that this is a backup, whatever the first part holds.
    pub(crate) fn is_known_backup(&self) -> bool {
        let is_joined_by_name = self.has_inconclusive_start && self.parts.len() > 1;
        self.has_gap() || is_joined_by_name || FileName::new(self.joined_name.as_bytes()).promise().is_backup()
    }

    /// Returns the size of all parts that exist.
    pub(crate) fn bytes(&self) -> u64 {
        self.parts.iter().fold(0, |sum, part| sum.saturating_add(part.bytes))
    }

    /// Whether a part is missing before the last one that exists.
    pub(crate) fn has_gap(&self) -> bool {
        self.missing_start.is_some()
            || self.unread_start.is_some()
            || self.parts.iter().any(|part| !part.missing_before.is_empty())
    }

    /// Returns the parts in order, with `None` for each one that is missing between them.
    pub(crate) fn parts_and_gaps(&self) -> impl Iterator<Item = Option<&Part>> {
        self.parts.iter().flat_map(|part| part.missing_before.iter().map(|_| None).chain([Some(part)]))
    }
}

/// Whether files that are named like complete archives can only be explained as parts. `head` is their start.
fn are_evidently_parts(parts: &[Part], head: &Head) -> bool {
    let is_complete_dump_alone = parts.len() == 1 && !head.is_text();
    has_chosen_sizes(parts) || (!is_complete_dump_alone && end_like_dump(parts))
}

/// Whether a member with this `name` and size is almost certainly a part, so that it cannot be complete alone.
pub(crate) fn is_part_member(name: &[u8], bytes: u64) -> bool {
    /// The number of counters from `aa` to `az`. Later ones can be ordinary suffixes, as in `site.tar.bz`.
    const LETTERS: usize = 26;

    let Some(counter) = str::from_utf8(name).ok().and_then(PartName::parse) else { return false };
    match counter.style() {
        Style::Letters => counter.value() < LETTERS && counter.suggests_backup(),
        // Complete archives are sometimes numbered from `01`, but hardly from `00` or `001`.
        Style::Padded => {
            let is_counted_like_part = counter.value() == 0 || name.ends_with(b".001") || is_round_size(bytes);
            counter.can_be_first() && counter.suggests_backup() && is_counted_like_part
        }
        Style::Digit => false,
    }
}

/// Returns the file at `path` and those whose names follow its `counter`. Returns `None` if an earlier name exists, or
/// if nothing suggests that the file is a part.
fn files_from(path: &ArchivePath, counter: &PartName) -> Option<Vec<Part>> {
    if counter.has_suffix_of_archive() && !is_cheap_to_search(path) {
        return None;
    }
    let exists = |name: &PartName| Part::next_to(path, name).is_some();
    // Most names end with two letters or a number, as `site.tar.gz` does. They must be rejected quickly.
    let is_low = counter.value() <= MAX_GAP;
    let has_next = || is_cheap_to_search(path) && counter.next(exists).is_some_and(|next| exists(&next));
    if !is_low && !has_next() {
        return None;
    }
    let mut earlier = std::iter::successors(counter.previous(), PartName::previous).take(MAX_GAP + 1);
    if earlier.any(|name| exists(&name)) {
        return None;
    }

    let later = later_parts(path, counter.next(exists));
    if later.is_empty() && !counter.suggests_backup() && !counter.mentions_part() && !counter.has_default_prefix() {
        return None;
    }
    Some(std::iter::once(Part::at(path)?).chain(later).collect())
}

/// Whether trying other names in the directory of `path` costs no requests.
fn is_cheap_to_search(path: &ArchivePath) -> bool {
    match path {
        ArchivePath::Object(object) => object.is_listed(),
        _ => true,
    }
}

/// Returns the files in the directory of `sibling` that have the name `start` and the names after it.
fn later_parts(sibling: &ArchivePath, start: Option<PartName>) -> Vec<Part> {
    let exists = |name: &PartName| Part::next_to(sibling, name).is_some();
    let mut parts = Vec::new();
    let mut missing = Vec::new();
    for name in std::iter::successors(start, |name| name.next(exists)).take(MAX_PARTS) {
        match Part::next_to(sibling, &name) {
            Some(part) => parts.push(Part { missing_before: std::mem::take(&mut missing), ..part }),
            None if missing.len() < MAX_GAP => missing.push(name.name()),
            None => break,
        }
    }
    parts
}
