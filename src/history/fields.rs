//! Splits a path into *words*, which say what was backed up, and *fields*, which may change from run to run.

use std::collections::HashMap;
use std::ops::Range;
use std::sync::LazyLock;

use core::net::Ipv4Addr;

use veritar_core::{SuffixReader, SuffixRole, is_date_number, month_names, weekday_names};

/// A hexadecimal word of this length is an identifier. Without any digit, it needs two more characters.
const MIN_ID_CHARS: usize = 6;

/// A number that counts rotated files has at most this many digits.
const MAX_ROTATION_DIGITS: usize = 3;

/// The word that stands for all suffixes of tar.
pub(crate) const TAR_WORD: &str = ".tar";

/// The lengths of the groups in a UUID.
const UUID_GROUPS: [usize; 5] = [8, 4, 4, 4, 12];
const UUID_CHARS: usize = 36;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FieldKind {
    Number,
    /// The number in `shop.tar.1`, `daily.0` or `week.52`.
    Rotation,
    /// A hexadecimal or random identifier.
    Id,
    Month(u8),
    /// A day of the week, a time zone, `PM`, or a unit as in `06h25m`.
    TimeWord,
    /// A word such as `weekly`, which says how long the backup is kept.
    Tier,
    Level(Level),
}

/// The extent of a backup.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    /// It has all files.
    Full,
    /// It has the changes since an earlier backup. This includes differential backups.
    Incremental,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct Field<'a> {
    pub(crate) text: &'a str,
    pub(crate) kind: FieldKind,
    /// The offset in the path.
    pub(crate) start: usize,
    pub(crate) words_before: u16,
    /// The character before the field, or a slash at the start of the path.
    pub(crate) preceded_by: char,
    pub(crate) is_in_file_name: bool,
}

impl Field<'_> {
    pub(crate) fn range(&self) -> Range<usize> {
        self.start..self.start + self.text.len()
    }

    pub(crate) fn is_numeric(&self) -> bool {
        matches!(self.kind, FieldKind::Number | FieldKind::Rotation)
    }

    /// Whether the field continues a word, as in `web1`.
    pub(crate) fn is_attached(&self) -> bool {
        self.preceded_by.is_alphabetic()
    }
}

#[derive(Clone, Copy)]
enum Meaning {
    Field(FieldKind),
    /// A word such as `backup`.
    Generic,
    /// A suffix of compression or encryption, or of the previous version of a file.
    LayerSuffix,
    TarSuffix,
    /// Letters that belong to a time if they directly follow a digit.
    Unit,
}

fn meaning(word: &str) -> Option<Meaning> {
    static MEANINGS: LazyLock<HashMap<&str, Meaning>> = LazyLock::new(|| {
        let lists = [
            ("hourly daily nightly weekly monthly yearly day week month year", Meaning::Field(FieldKind::Tier)),
            ("full master", Meaning::Field(FieldKind::Level(Level::Full))),
            ("incremental incr inc differential diff", Meaning::Field(FieldKind::Level(Level::Incremental))),
            (
                "am pm utc gmt bst cet cest eet eest est edt cst cdt mst mdt pst pdt aest aedt",
                Meaning::Field(FieldKind::TimeWord),
            ),
            ("backup backups archive archives snapshot latest", Meaning::Generic),
            ("t h m s st nd rd th", Meaning::Unit),
        ];
        let listed = lists.into_iter().flat_map(|(words, meaning)| words.split(' ').map(move |word| (word, meaning)));
        let months = month_names().map(|(name, number)| (name, Meaning::Field(FieldKind::Month(number))));
        let weekdays = weekday_names().map(|name| (name, Meaning::Field(FieldKind::TimeWord)));
        listed.chain(months).chain(weekdays).collect()
    });
    let word = word.to_lowercase();
    MEANINGS.get(word.as_str()).copied().or_else(|| meaning_of_suffix(&word))
}

fn meaning_of_suffix(suffix: &str) -> Option<Meaning> {
    match SuffixReader::Series.role(suffix.as_bytes())? {
        SuffixRole::Tar(_) => Some(Meaning::TarSuffix),
        SuffixRole::BackupOrSpareCopy | SuffixRole::SpareCopy => Some(Meaning::LayerSuffix),
        role => role.is_layer().then_some(Meaning::LayerSuffix),
    }
}

/// A path as words and fields.
#[derive(Default)]
pub(crate) struct SplitPath<'a> {
    /// The words, each followed by a space. A slash follows the words of a directory.
    pub(crate) words: String,
    pub(crate) fields: Vec<Field<'a>>,
    /// Whether the file name, without its suffixes, has a word that is not generic.
    pub(crate) names_source: bool,
}

impl<'a> SplitPath<'a> {
    pub(crate) fn of(path: &'a str) -> Self {
        Self::with_id(path, None)
    }

    /// Like [`Self::of`], but the letters and digits at the offset `id_start` are known to be an identifier.
    pub(crate) fn with_id(path: &'a str, id_start: Option<usize>) -> Self {
        Self::split(path, id_start, repetition(path).unwrap_or_default())
    }

    /// Returns all fields of a name, including those that only repeat its start.
    pub(crate) fn all_fields(name: &'a str) -> Vec<Field<'a>> {
        Self::split(name, None, 0..0).fields
    }

    fn split(path: &'a str, id_start: Option<usize>, skipped: Range<usize>) -> Self {
        let name_start = path.rfind('/').map_or(0, |slash| slash + 1);
        let mut splitter = Splitter { path, name_start, ..Splitter::default() };
        let mut end = 0;
        for (start, run) in runs(path) {
            if start < end || skipped.contains(&start) {
                continue;
            }
            if path.get(end..start).is_some_and(|between| between.contains('/')) {
                splitter.end_directory();
            }
            let rest = path.get(start..).unwrap_or_default();
            let id = uuid_at(rest).or((id_start == Some(start) || is_hexadecimal_id(run)).then_some(run));
            let address = if splitter.char_before(start) != '.' { private_address_at(rest) } else { None };
            match (id, address) {
                (Some(id), _) => splitter.add_field(start, id, FieldKind::Id),
                (None, Some(address)) => splitter.add_word(start, address),
                (None, None) => splitter.add_run(start, run),
            }
            end = start + id.or(address).unwrap_or(run).len();
        }
        splitter.split.fields.shrink_to_fit();
        splitter.split
    }
}

#[derive(Default)]
struct Splitter<'a> {
    path: &'a str,
    name_start: usize,
    split: SplitPath<'a>,
    word_count: u16,
    is_after_tar: bool,
    /// The offset after the last suffix or tier. A short number there counts rotated files.
    rotation_after: Option<usize>,
}

impl<'a> Splitter<'a> {
    fn char_before(&self, start: usize) -> char {
        self.path.get(..start).and_then(|before| before.chars().next_back()).unwrap_or('/')
    }

    fn is_suffix(&self, start: usize) -> bool {
        start > self.name_start && self.char_before(start) == '.'
    }

    fn end_directory(&mut self) {
        if self.split.words.ends_with(' ') {
            self.split.words.push('/');
        }
        self.rotation_after = None;
    }

    fn add_run(&mut self, start: usize, run: &'a str) {
        if self.is_suffix(start) {
            let suffix = meaning(run);
            // SQL Server writes `shop.bak`, whereas `shop.sql.bak` is the previous dump.
            let is_layer = matches!(suffix, Some(Meaning::TarSuffix | Meaning::LayerSuffix))
                && (run != "bak" || self.rotation_after.is_some());
            if !self.is_after_tar && matches!(suffix, Some(Meaning::TarSuffix)) {
                self.is_after_tar = true;
                self.push_word(TAR_WORD);
            }
            if is_layer || ["sql", "dump", "zip"].contains(&run) {
                self.rotation_after = Some(start + run.len());
            }
            if is_layer {
                return;
            }
        }
        if let Some(number) = run.strip_prefix("level").filter(|number| number.parse::<u8>().is_ok()) {
            let level = if number == "0" { Level::Full } else { Level::Incremental };
            return self.add_field(start, run, FieldKind::Level(level));
        }

        let mut offset = start;
        for piece in pieces(run) {
            self.add_piece(offset, piece);
            offset += piece.len();
        }
    }

    fn add_piece(&mut self, start: usize, piece: &'a str) {
        if is_digits(piece) {
            let is_rotation =
                piece.len() <= MAX_ROTATION_DIGITS && self.rotation_after.is_some_and(|end| start <= end + 1);
            return self.add_field(start, piece, if is_rotation { FieldKind::Rotation } else { FieldKind::Number });
        }
        let follows_digit = self.char_before(start).is_ascii_digit();
        match meaning(piece) {
            Some(Meaning::Field(kind)) => self.add_field(start, piece, kind),
            Some(Meaning::Unit) if follows_digit => self.add_field(start, piece, FieldKind::TimeWord),
            _ if follows_digit && piece == "Z" => self.add_field(start, piece, FieldKind::TimeWord),
            Some(Meaning::Generic) if start < self.name_start => {}
            Some(Meaning::Generic) => self.push_word(piece),
            _ => self.add_word(start, piece),
        }
    }

    fn add_word(&mut self, start: usize, word: &'a str) {
        // What follows `.tar` names a layer or a part.
        if !self.is_after_tar {
            self.split.names_source |= start >= self.name_start && !self.is_suffix(start);
            self.push_word(word);
        }
    }

    fn push_word(&mut self, word: &'a str) {
        self.split.words.extend([word, " "]);
        self.word_count = self.word_count.saturating_add(1);
    }

    fn add_field(&mut self, start: usize, text: &'a str, kind: FieldKind) {
        if kind == FieldKind::Tier {
            self.rotation_after = Some(start + text.len());
        }
        let (words_before, preceded_by) = (self.word_count, self.char_before(start));
        self.split.fields.push(Field {
            text,
            kind,
            start,
            words_before,
            preceded_by,
            is_in_file_name: start >= self.name_start,
        });
    }
}

/// Returns the part of a name that repeats its start after a month, like the second `db1` in `db1_2026.May.db1.sql`.
fn repetition(path: &str) -> Option<Range<usize>> {
    let name = veritar_core::base_name_str(path);
    let stem = name.rsplit_once('.')?.0;
    stem.match_indices('.').find_map(|(dot, _)| {
        let part = stem.get(dot + 1..)?.split('.').next().filter(|part| part.contains(char::is_alphabetic))?;
        let between = stem.get(..dot)?.strip_prefix(part)?.strip_prefix(['_', '-'])?;
        let follows_month = matches!(meaning(between.rsplit('.').next()?), Some(Meaning::Field(FieldKind::Month(_))));
        let start = path.len() - name.len() + dot + 1;
        follows_month.then_some(start..start + part.len())
    })
}

/// Returns the runs of letters and digits in `text`, with their offsets. Everything outside ASCII counts as a letter.
pub(crate) fn runs(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let mut next = 0;
    text.split(|letter: char| letter.is_ascii() && !letter.is_ascii_alphanumeric()).filter_map(move |run| {
        let start = next;
        next += run.len() + 1;
        (!run.is_empty()).then_some((start, run))
    })
}

/// Splits a run wherever letters and digits meet.
pub(crate) fn pieces(run: &str) -> impl Iterator<Item = &str> {
    let chunks = run.as_bytes().chunk_by(|left, right| left.is_ascii_digit() == right.is_ascii_digit());
    chunks.filter_map(|piece| str::from_utf8(piece).ok())
}

pub(crate) fn is_digits(text: &str) -> bool {
    text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Whether a run can be a date or a time, like `21Dec2026`, or a word with a date, like `db20261221`.
pub(crate) fn has_date(run: &str) -> bool {
    if pieces(run).all(|piece| is_digits(piece) || piece == "Z" || meaning(piece).is_some()) {
        return true;
    }
    pieces(run).count() == 2 && pieces(run).any(|piece| is_digits(piece) && is_date_number(piece))
}

fn is_hexadecimal_id(run: &str) -> bool {
    let min_chars = if run.contains(|letter: char| letter.is_ascii_digit()) { MIN_ID_CHARS } else { MIN_ID_CHARS + 2 };
    run.len() >= min_chars && run.bytes().all(|byte| byte.is_ascii_hexdigit()) && !is_digits(run) && !has_date(run)
}

fn uuid_at(text: &str) -> Option<&str> {
    let uuid = text.get(..UUID_CHARS)?;
    let has_only_digits = uuid.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    (has_only_digits && uuid.split('-').map(str::len).eq(UUID_GROUPS)).then_some(uuid)
}

/// Other addresses cannot be told from versions, and stay fields.
fn private_address_at(text: &str) -> Option<&str> {
    let numbers = text.split(|letter: char| !letter.is_ascii_digit() && letter != '.').next()?.trim_end_matches('.');
    numbers.parse::<Ipv4Addr>().is_ok_and(|address| address.is_private()).then_some(numbers)
}
