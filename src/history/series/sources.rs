//! Divides files with the same words by the fields that identify a *source*, such as the number in `web1`.
//!
//! Merging two sources would hide that one of them has stopped or failed. A field therefore identifies a source unless
//! the files show that it only tells runs apart.

use std::collections::{BTreeMap, BTreeSet};

use super::dating::MAX_ZONE_OFFSET;
use super::reading::{Stamp, date_at};
use super::rhythm::{BETWEEN_RUNS, DAY, HOUR, MINUTE, Rhythm, TOGETHER, are_alike, most};
use crate::fields::{Field, FieldKind, Level};

/// The times of numbered files show a counter only if there are at least this many files.
const MIN_COUNTED_FILES: usize = 3;

/// People rarely number machines or customers with this many digits.
const MIN_RANDOM_DIGITS: usize = 5;

/// The place of a field, which is the same in paths with and without a time or a tier.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Slot {
    words_before: u16,
    pub(super) role: Role,
    ordinal: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    /// A number or an identifier.
    Value,
    /// Numbers with dots between them.
    Version,
    /// A word of the calendar, the offset of a time zone, or the number of a rotation.
    Cycle,
    Tier,
    Level,
}

/// A file whose date has been read.
pub(super) struct Candidate<'a> {
    pub(super) index: usize,
    pub(super) stamp: Option<Stamp>,
    /// The offset of the date in the path.
    pub(super) date_start: Option<usize>,
    /// Whether the file name has a date before its suffixes.
    pub(super) has_dated_name: bool,
    /// The best estimate of its time, in seconds since 1970.
    pub(super) moment: i64,
    /// Whether only the newest member gives that estimate.
    pub(super) is_dated_by_member: bool,
    pub(super) names_source: bool,
    /// The words of its path.
    pub(super) words: String,
    /// The slots that will change with the calendar.
    pub(super) calendar_slots: Vec<Slot>,
    /// The fields that are not part of the date.
    pub(super) slots: Vec<(Slot, Field<'a>)>,
}

impl<'a> Candidate<'a> {
    fn field(&self, slot: Slot) -> Option<&Field<'a>> {
        self.slots.iter().find(|(own, _)| *own == slot).map(|(_, field)| field)
    }

    pub(super) fn value(&self, slot: Slot) -> Option<&'a str> {
        self.field(slot).map(|field| field.text)
    }

    pub(super) fn level(&self) -> Option<Level> {
        self.slots
            .iter()
            .rev()
            .find_map(|(_, field)| if let FieldKind::Level(level) = field.kind { Some(level) } else { None })
    }

    /// Names say first what was backed up, so a level after the date cannot be a part of that, as it is in `acme-inc`.
    pub(super) fn has_level_after_date(&self) -> bool {
        let mut levels = self.slots.iter().filter(|(slot, _)| slot.role == Role::Level);
        self.has_dated_name && levels.any(|(_, field)| Some(field.start) > self.date_start)
    }

    /// Whether `field` is a short number right after a date without a time, which may be an hour or a counter.
    pub(super) fn may_divide_day(&self, field: &Field<'_>) -> bool {
        let follows_date =
            |start: usize| ["20270131-", "2027-01-31-"].iter().any(|date| start + date.len() == field.start);
        field.kind == FieldKind::Number
            && field.text.len() <= 2
            && matches!(field.preceded_by, '-' | '_' | '.' | 'T' | ' ')
            && self.stamp.as_ref().is_some_and(|stamp| stamp.seconds == DAY)
            && self.date_start.is_some_and(follows_date)
    }

    pub(super) fn tier(&self) -> Option<&'a str> {
        self.slots.iter().rfind(|(slot, _)| slot.role == Role::Tier).map(|(_, field)| field.text)
    }
}

/// Assigns a slot to each field of `path` that is not part of `stamp`.
pub(super) fn slots<'a>(path: &'a str, fields: &[Field<'a>], stamp: Option<&Stamp>) -> Vec<(Slot, Field<'a>)> {
    let mut roles: Vec<(Role, Field<'a>)> = Vec::new();
    for (index, field) in fields.iter().enumerate() {
        if stamp.is_some_and(|stamp| stamp.fields.contains(&index)) {
            continue;
        }
        // Without a date, `vm-101.2` is more likely a rotated file than a version.
        let has_third_number = fields
            .get(index + 1)
            .is_some_and(|next| next.kind == FieldKind::Number && path.get(field.range().end..next.start) == Some("."));
        if let Some((role, last)) = roles.last_mut()
            && [last.kind, field.kind] == [FieldKind::Number; 2]
            && path.get(last.range().end..field.start) == Some(".")
            && (stamp.is_some() || *role == Role::Version || last.preceded_by == 'v' || has_third_number)
        {
            *role = Role::Version;
            last.text = path.get(last.start..field.range().end).unwrap_or(last.text);
            continue;
        }
        let follows_clock = stamp.is_some_and(|stamp| stamp.fields.end == index && stamp.seconds < HOUR);
        let is_zone = follows_clock
            && (field.preceded_by == '+'
                || (field.text.len() == "0500".len() && field.text.starts_with('0') && field.text.ends_with("00")));
        let role = match field.kind {
            FieldKind::Number if is_zone => Role::Cycle,
            FieldKind::Number
                if stamp.is_some()
                    && path.get(..field.start).is_some_and(|before| before.ends_with("-v"))
                    && field.text.len() > 2 =>
            {
                Role::Version
            }
            FieldKind::Number | FieldKind::Id => Role::Value,
            FieldKind::Rotation | FieldKind::Month(_) | FieldKind::TimeWord => Role::Cycle,
            FieldKind::Tier => Role::Tier,
            FieldKind::Level(_) => Role::Level,
        };
        roles.push((role, *field));
    }

    let mut slots: Vec<(Slot, Field<'a>)> = Vec::with_capacity(roles.len());
    for (role, field) in roles {
        let words_before = field.words_before;
        let ordinal = slots.iter().filter(|(slot, _)| (slot.words_before, slot.role) == (words_before, role)).count();
        slots.push((Slot { words_before, role, ordinal }, field));
    }
    slots
}

/// Returns the files of each source.
pub(super) fn divide(mut files: Vec<Candidate<'_>>) -> Vec<Vec<Candidate<'_>>> {
    files.sort_by_key(|file| file.moment);
    // A `shop.tar` among dated archives is a copy that someone has made, and not the next backup.
    let (dated, undated): (Vec<_>, Vec<_>) = files.into_iter().partition(|file| file.has_dated_name);
    let mut undivided = vec![dated, undated];
    let mut sources = Vec::new();
    while let Some(files) = undivided.pop() {
        let Some(slot) = source_slot(&files) else {
            sources.push(files);
            continue;
        };
        let mut by_value = BTreeMap::<Option<&str>, Vec<Candidate<'_>>>::new();
        for file in files {
            by_value.entry(file.value(slot)).or_default().push(file);
        }
        undivided.extend(by_value.into_values());
    }
    sources
}

/// Returns the slot that most clearly identifies a source. The others are judged again within each source.
fn source_slot(files: &[Candidate<'_>]) -> Option<Slot> {
    let slots: BTreeSet<Slot> = files.iter().flat_map(|file| &file.slots).map(|(slot, _)| *slot).collect();
    let rhythm: Rhythm = files.iter().map(|file| file.moment).collect();
    let columns = slots.into_iter().rev().map(|slot| Column::new(slot, files, &rhythm));
    let sources = columns.filter(|column| column.by_value.len() > 1 && column.identifies_source());
    sources
        .max_by_key(|column| {
            (
                column.slot.role == Role::Value && column.recurs(),
                column.slot.role <= Role::Version,
                column.mean_runs_percent(),
            )
        })
        .map(|column| column.slot)
}

/// The values of one slot in files that are sorted by time.
struct Column<'c> {
    slot: Slot,
    files: &'c [Candidate<'c>],
    rhythm: &'c Rhythm,
    by_value: BTreeMap<Option<&'c str>, Rhythm>,
}

impl<'c> Column<'c> {
    fn new(slot: Slot, files: &'c [Candidate<'c>], rhythm: &'c Rhythm) -> Self {
        let mut times = BTreeMap::<Option<&str>, Vec<i64>>::new();
        for file in files {
            times.entry(file.value(slot)).or_default().push(file.moment);
        }
        let by_value = times.into_iter().map(|(value, times)| (value, Rhythm::from_iter(times))).collect();
        Self { slot, files, rhythm, by_value }
    }

    fn fields(&self) -> impl Iterator<Item = &Field<'c>> {
        self.files.iter().filter_map(|file| file.field(self.slot))
    }

    fn is_dated(&self) -> bool {
        most(self.files.iter().map(|file| file.stamp.is_some()))
    }

    /// Names usually say first what was backed up, and then when.
    fn precedes_date(&self) -> bool {
        most(self.files.iter().filter_map(|file| Some(file.field(self.slot)?.start < file.date_start?)))
    }

    /// Whether a word such as `april` is not the month of its file.
    fn has_foreign_month(&self) -> bool {
        self.files.iter().any(|file| match (file.field(self.slot).map(|field| field.kind), &file.stamp) {
            (Some(FieldKind::Month(month)), Some(stamp)) => ![-DAY, DAY]
                .into_iter()
                .filter_map(|shift| date_at(stamp.start + shift))
                .any(|date| date.month().unsigned_abs() == month),
            _ => false,
        })
    }

    fn identifies_source(&self) -> bool {
        let has_increments = || self.files.iter().any(|file| file.level() == Some(Level::Incremental));
        match self.slot.role {
            Role::Tier => false,
            Role::Level => {
                let are_separate_periods = self.runs().all(|runs| runs > 1) && !self.overlaps();
                !has_increments() && (self.shared_runs(BETWEEN_RUNS) > 0 || are_separate_periods)
            }
            // A host may be called `sun` or `mars`.
            Role::Cycle => self.is_dated() && (self.has_foreign_cycle() || self.has_foreign_month()),
            Role::Version if self.is_dated() => self.overlaps() && (self.recurs() || self.rhythm.span() < BETWEEN_RUNS),
            Role::Version if self.recurs() => self.overlaps(),
            _ if self.follows_calendar() || self.is_bare_counter() || self.divides_days() => false,
            _ if self.recurs() => !self.is_handed_over() && !self.is_time_of_day(),
            _ => !self.tells_runs_apart(),
        }
    }

    /// Counts how often two values of the same tier occur within `duration`.
    fn shared_runs(&self, duration: i64) -> usize {
        let is_shared = |[one, next]: &&[Candidate<'_>; 2]| {
            next.moment - one.moment < duration
                && one.value(self.slot) != next.value(self.slot)
                && one.tier() == next.tier()
        };
        self.files.array_windows().filter(is_shared).count()
    }

    /// Whether one stated day has several values again and again, which no word of the calendar can.
    fn has_foreign_cycle(&self) -> bool {
        let is_within_day = |field: &Field<'_>| ["am", "pm"].contains(&&*field.text.to_lowercase());
        let mut by_day = BTreeMap::<_, BTreeSet<Option<&str>>>::new();
        for file in self.files.iter().filter(|file| !file.field(self.slot).is_some_and(is_within_day)) {
            if let Some(stamp) = file.stamp.as_ref().filter(|stamp| stamp.seconds <= DAY) {
                by_day.entry((stamp.start / DAY, file.tier())).or_default().insert(file.value(self.slot));
            }
        }
        // Snapshots such as `daily.0` and `daily.1` hold copies of the same dated files.
        let is_rotation = |field: &Field<'_>| field.is_numeric() && field.preceded_by == '.';
        !self.fields().all(is_rotation)
            && self.recurs()
            && by_day.values().filter(|values| values.len() > 1).count() > 1
    }

    /// Returns the number of runs in which each value occurs.
    fn runs(&self) -> impl Iterator<Item = usize> {
        let has_nights = self.rhythm.gaps().filter(|gap| *gap >= BETWEEN_RUNS / 2).count() > 1;
        let duration = if has_nights { BETWEEN_RUNS / 2 } else { HOUR / 2 };
        self.by_value.values().map(move |times| times.runs(duration))
    }

    fn mean_runs_percent(&self) -> usize {
        100 * self.runs().sum::<usize>() / self.by_value.len()
    }

    /// Whether the typical file shares its value with a file of another run.
    fn recurs(&self) -> bool {
        self.runs().filter(|runs| *runs > 1).sum::<usize>() > self.runs().filter(|runs| *runs == 1).count()
    }

    /// Returns the time from the last use of each value to the first use of the next.
    fn handovers(&self) -> Vec<i64> {
        let mut periods: Vec<(i64, i64)> = self.by_value.values().map(|times| (times.first(), times.last())).collect();
        periods.sort_unstable();
        periods.array_windows().map(|[(_, end), (start, _)]| start - end).collect()
    }

    /// Whether two values were in use at the same time. An upgrade may have one backup just before and one just after.
    fn overlaps(&self) -> bool {
        let min_pause = if self.recurs() { 0 } else { TOGETHER / 2 };
        self.handovers().iter().any(|pause| *pause < min_pause)
    }

    /// Whether each value replaces the one before without a pause, like the number of a build. Two plain numbers are
    /// more likely two machines, of which one has stopped.
    fn is_handed_over(&self) -> bool {
        let longest_gap = self.by_value.values().flat_map(Rhythm::gaps).max().unwrap_or(0);
        let is_seamless = self.handovers().iter().all(|pause| (1..longest_gap * 3 / 2).contains(pause));
        is_seamless
            && !self.precedes_date()
            && (self.by_value.len() > 2 || self.fields().all(|field| field.kind == FieldKind::Id))
    }

    /// Whether the values are the hours or the counters of one job's runs. Two that are in regular use at the same time
    /// are two machines.
    fn divides_days(&self) -> bool {
        let follows_date = |file: &Candidate<'_>| file.field(self.slot).is_none_or(|field| file.may_divide_day(field));
        if !self.files.iter().all(follows_date) {
            return false;
        }
        let is_in_regular_use = |times: &&Rhythm| {
            let gaps: Vec<i64> = times.gaps().collect();
            gaps.array_windows().any(|[one, next]| *one >= BETWEEN_RUNS && are_alike(*one, *next))
        };
        let regular = self.by_value.values().filter(is_in_regular_use).count();
        let has_one_job = regular == 1 || (regular > 1 && !self.overlaps());
        (has_one_job && self.follows_clock(HOUR - MINUTE)) || (regular == 1 && self.restarts_every_day())
    }

    /// Whether each day counts up from the same value, and few days have a second run.
    fn restarts_every_day(&self) -> bool {
        let number = |file: &Candidate<'_>| file.value(self.slot).and_then(|text| text.parse::<u8>().ok());
        let day = |file: &Candidate<'_>| file.stamp.as_ref().map(|stamp| stamp.start);
        let days: Vec<&[Candidate<'_>]> = self.files.chunk_by(|one, next| day(one) == day(next)).collect();
        let first = self.files.iter().map(number).min().flatten();
        let is_next_run =
            |[one, next]: &[Candidate<'_>; 2]| number(one) < number(next) && next.moment - one.moment >= TOGETHER;
        first <= Some(1)
            && days.iter().all(|runs| number(&runs[0]) == first && runs.array_windows().all(is_next_run))
            && days.iter().filter(|runs| runs.len() > 1).count() * 3 <= days.len()
    }

    /// Whether the values are the hours of a job that runs around the clock.
    fn is_time_of_day(&self) -> bool {
        self.rhythm.is_around_the_clock() && self.follows_clock(HOUR)
    }

    /// Whether each value is the hour of its file in one time zone, give or take `tolerance` seconds.
    fn follows_clock(&self, tolerance: i64) -> bool {
        let delay = |file: &Candidate<'_>| {
            let field =
                file.field(self.slot).filter(|field| !field.is_attached() && [2, 4, 6].contains(&field.text.len()))?;
            Some(file.moment - field.text.get(..2)?.parse::<i64>().ok()? * HOUR)
        };
        let is_steady = |[one, next]: &[Candidate<'_>; 2]| {
            delay(one)
                .zip(delay(next))
                .is_some_and(|(one, next)| (next - one + tolerance).rem_euclid(DAY) <= 2 * tolerance)
        };
        self.shared_runs(TOGETHER) == 0 && self.files.array_windows().all(is_steady)
    }

    /// Whether each value is the day, week, month or year of its file, in some time zone.
    fn follows_calendar(&self) -> bool {
        const DAYS: [&str; 3] = ["%d", "%u", "%w"];
        const OTHER_UNITS: [&str; 8] = ["%j", "%V", "%U", "%W", "%m", "%Y", "%Y%m", "%Y%m%d"];
        const WORKING_DAYS: usize = 5;

        // `web1` on every Monday and `web2` on every Tuesday are two sources.
        let has_whole_cycles = self.by_value.len() >= WORKING_DAYS && !self.fields().any(Field::is_attached);
        let may_be_days = has_whole_cycles || self.by_value.values().all(|times| times.span() <= DAY);
        let days = if may_be_days { DAYS.as_slice() } else { &[] };
        let units = || days.iter().chain(&OTHER_UNITS);
        let matches = |shift: i64, unit: &str| {
            self.files.iter().all(|file| {
                let Some(field) = file.field(self.slot) else { return true };
                let local_stamp = file.stamp.as_ref().filter(|stamp| stamp.seconds <= DAY && !stamp.is_utc);
                let Some(date) = date_at(local_stamp.map_or(file.moment + shift, |stamp| stamp.start)) else {
                    return false;
                };
                // `db-11` in November and `db-12` in December are two versions of a server.
                let has_year = || file.slots.iter().any(|(_, other)| other.text.parse() == Ok(date.year()));
                let is_plausible = unit != "%m" || !field.is_in_file_name || file.stamp.is_none() || has_year();
                is_plausible && field.text.parse::<u32>() == date.strftime(unit).to_string().parse()
            })
        };
        let has_enough = self.by_value.len() >= MIN_COUNTED_FILES
            || (self.is_dated() && self.fields().all(|field| field.text.len() > 1));
        let max_steps = MAX_ZONE_OFFSET / (HOUR / 2);
        let mut shifts = (-max_steps..=max_steps).map(|steps| steps * HOUR / 2);
        has_enough && self.shared_runs(TOGETHER) == 0 && shifts.any(|shift| units().any(|unit| matches(shift, unit)))
    }

    /// In `backup-17.tar`, no word says what the number could identify.
    fn is_bare_counter(&self) -> bool {
        let is_last_number = |file: &Candidate<'_>| {
            let last = file.slots.iter().rfind(|(slot, _)| slot.role < Role::Tier);
            last.is_some_and(|(slot, field)| {
                *slot == self.slot && field.kind == FieldKind::Number && field.is_in_file_name
            })
        };
        self.slot.role == Role::Value
            && self.files.iter().all(|file| !file.names_source && file.stamp.is_none() && is_last_number(file))
    }

    /// Whether files whose values do not recur follow each other like the runs of one job.
    fn tells_runs_apart(&self) -> bool {
        let changes = || self.files.array_windows().filter(|[one, next]| one.value(self.slot) != next.value(self.slot));
        let are_apart = |min_gap: i64| most(changes().map(|[one, next]| next.moment - one.moment >= min_gap));
        let is_regular = self.rhythm.is_regular() && are_apart(TOGETHER);
        // The newest members of different sources have arbitrary times.
        if self.files.iter().any(|file| file.is_dated_by_member) && !is_regular {
            return false;
        }

        let is_random = most(self.fields().map(|field| {
            field.kind == FieldKind::Id || (self.slot.role == Role::Value && field.text.len() >= MIN_RANDOM_DIGITS)
        }));
        let has_enough = self.by_value.len() >= MIN_COUNTED_FILES;
        let has_more_than_enough = self.by_value.len() > MIN_COUNTED_FILES;
        if self.precedes_date() {
            return is_random && is_regular && has_more_than_enough;
        }
        if is_random {
            return (are_apart(BETWEEN_RUNS) && (has_enough || self.is_dated()))
                || (is_regular && has_more_than_enough);
        }
        let has_separate_runs = are_apart(BETWEEN_RUNS) || (is_regular && self.rhythm.is_around_the_clock());
        let is_attached = self.fields().any(Field::is_attached);
        let is_unordered_job =
            is_regular && has_more_than_enough && !is_attached && (self.is_dated() || self.wraps_once());
        (has_enough && has_separate_runs && (self.counts_up() || is_unordered_job))
            || (self.counts_down() && (has_separate_runs || is_regular))
    }

    fn numbers(&self) -> Vec<Vec<u64>> {
        let parse = |text: &str| text.split('.').filter_map(|number| number.parse().ok()).collect();
        self.files.iter().map(|file| file.value(self.slot).map(parse).unwrap_or_default()).collect()
    }

    fn counts_up(&self) -> bool {
        self.numbers().is_sorted()
    }

    /// Whether the numbers count up to a limit and begin again.
    fn wraps_once(&self) -> bool {
        let numbers = self.numbers();
        let restarts: Vec<&Vec<u64>> =
            numbers.array_windows().filter(|[one, next]| next < one).map(|[_, next]| next).collect();
        matches!(restarts[..], [restart] if restart.first() < Some(&24)) && numbers.last() < numbers.first()
    }

    /// Whether the files are rotated, so that the newest has the number 0 or 1, or none.
    fn counts_down(&self) -> bool {
        let numbers = self.numbers();
        let has_enough =
            self.by_value.len() >= MIN_COUNTED_FILES || self.fields().all(|field| field.preceded_by == '.');
        let may_be_hosts = self.fields().any(Field::is_attached) && !self.rhythm.is_regular();
        has_enough
            && !may_be_hosts
            && numbers.iter().rev().is_sorted()
            && numbers.last().is_some_and(|newest| newest.first() <= Some(&1))
    }
}
