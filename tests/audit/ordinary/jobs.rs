//! Simulates backup jobs with random names, schedules and rotation. It knows which source wrote each file, and when.

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, ToSpan as _};
use support::random::Random;

const ZONES: [&str; 6] =
    ["UTC0", "CET-1CEST,M3.5.0,M10.5.0/3", "PST8PDT,M3.2.0,M11.1.0", "IST-5:30", "NZST-12", "EST5"];

const HOURS_PER_MONTH: i64 = 31 * 24;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mishap {
    None,
    /// The job of the first source has stopped, and its files remain.
    Stopped,
    /// The newest archive of the first source is truncated.
    Truncated,
}

#[derive(Debug)]
pub(super) struct File {
    pub(super) path: String,
    pub(super) modified: Timestamp,
    pub(super) newest_member: Timestamp,
    pub(super) is_newest: bool,
    pub(super) is_truncated: bool,
}

#[derive(Debug)]
pub(super) struct History {
    /// The files of each source, oldest first.
    pub(super) files: Vec<File>,
    pub(super) mishap: Mishap,
    pub(super) now: Timestamp,
    /// The zone of the machine that checks the backups, as a value of `TZ`.
    pub(super) zone: &'static str,
    pub(super) hours_between_runs: i64,
    /// Whether only the members show when the backups were made.
    pub(super) needs_members: bool,
    /// Whether retention and overwritten names have left fewer than three daily files, so that nothing shows a daily
    /// job.
    pub(super) hides_schedule: bool,
    /// Whether a copy has left only the times in the names, and those make a punctual job look late: they are in
    /// another zone, or its runs start on either side of midnight.
    pub(super) has_misleading_names: bool,
    /// Whether two runs around midnight got the same name, which leaves a real gap between the backups.
    pub(super) has_overwritten_run: bool,
    pub(super) description: String,
}

fn pick<T: Copy>(random: &mut Random, choices: &[T]) -> T {
    choices[random.below(choices.len())]
}

fn seconds_below(random: &mut Random, limit: i64) -> SignedDuration {
    SignedDuration::from_secs(i64::try_from(random.below(usize::try_from(limit).unwrap())).unwrap())
}

/// Returns `strftime` fields that differ between any two runs.
fn date_format(random: &mut Random, needs_clock: bool) -> String {
    if random.below(12) == 0 {
        return pick(random, &["%s", "%s123", "%s_%Y_%m_%d"]).to_owned();
    }
    let (year, month) = (pick(random, &["%Y", "%Y", "%Y", "%y"]), pick(random, &["%m", "%m", "%m", "%m", "%b", "%B"]));
    let order = pick(random, &[[year, month, "%d"], [year, month, "%d"], ["%d", month, year], [month, "%d", year]]);
    let separators: &[&str] = if order[0] == "%Y" { &["-", "-", "", "_", ".", "/"] } else { &["-", "", "_", "."] };
    let mut format = order.join(pick(random, separators));
    if needs_clock || random.below(2) == 0 {
        format += pick(random, &["-", "_", "T", " ", "."]);
        format +=
            pick(random, &["%H%M", "%H%M%S", "%H-%M", "%H:%M:%S", "%H.%M", "%Hh%Mm", "%H_%M_%S", "%H", "%H%M%S%z"]);
    }
    format + pick(random, &["", "", "", "", "", "-%a", ".%A", "_%V", "_%Z"])
}

/// Returns a path with `strftime` fields and words in capitals, which stand for the other fields.
fn template(random: &mut Random, hours: i64, is_dated: bool) -> String {
    let extension = pick(random, &[".tar.gz", ".tgz"]);
    let mut fields = Vec::new();
    if is_dated {
        fields.push(date_format(random, hours < 24));
        fields.extend(
            (random.below(3) == 0).then(|| pick(random, &["COUNTER", "HEX", "UUID", "PID", "MKTEMP"]).to_owned()),
        );
        fields.extend((random.below(5) == 0).then(|| pick(random, &["VERSION", "vVERSION"]).to_owned()));
    } else {
        match random.below(6) {
            0 => return format!("b/SOURCE{extension}ROTATED"),
            1 => return pick(random, &["b/daily.AGE/SOURCE", "b/SOURCE.AGE", "b/SOURCE-AGE"]).to_owned() + extension,
            2 if hours == 24 => fields.push(pick(random, &["%a", "%A", "%u", "%d", "%m%d", "%j"]).to_owned()),
            _ => fields.push(pick(random, &["COUNTER", "COUNTER", "HEX", "UUID"]).to_owned()),
        }
    }
    fields.insert(random.below(fields.len() + 1), "SOURCE".to_owned());
    fields.extend((random.below(3) == 0).then(|| pick(random, &["backup", "files", "данные"]).to_owned()));
    let mut path = "b/".to_owned() + &fields[0];
    for field in &fields[1..] {
        path = path + pick(random, &["-", "-", "_", "_", "/"]) + field;
    }
    path + extension
}

fn random_text(random: &mut Random, alphabet: &str, length: usize) -> String {
    (0..length).map(|_| char::from(pick(random, alphabet.as_bytes()))).collect()
}

/// Fills in the identifiers, which are new in each file.
fn with_identifiers(path: &str, random: &mut Random) -> String {
    const HEX: &str = "0123456789abcdef";
    const ALPHANUMERIC: &str = "0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ";
    path.replace("UUID", &[8, 4, 4, 4, 12].map(|length| random_text(random, HEX, length)).join("-"))
        .replace("HEX", &random_text(random, HEX, 8))
        .replace("PID", &(300 + random.below(4_000_000)).to_string())
        .replace("MKTEMP", &random_text(random, ALPHANUMERIC, 8))
}

pub(super) fn history(seed: u64) -> History {
    later_history(seed, 0, None)
}

/// Returns the files of the same jobs after `further_runs`. `outcome` replaces the random mishap.
pub(super) fn later_history(seed: u64, further_runs: i64, outcome: Option<Mishap>) -> History {
    let random = &mut Random::new(seed);
    let mishap = pick(random, &[Mishap::None, Mishap::None, Mishap::Stopped, Mishap::Truncated]);
    let mishap = outcome.unwrap_or(mishap);
    let hours = pick(random, &[1, 6, 12, 24, 24, 24, 24, 7 * 24, HOURS_PER_MONTH]);
    let (is_dated, was_copied) = (random.below(4) > 0, random.below(4) == 0);
    let template = template(random, hours, is_dated);
    let names = pick(
        random,
        &[
            ["shop", "wiki", "mail"],
            ["web1", "web2", "web3"],
            ["vm-101", "vm-102", "vm-110"],
            ["db_01", "db_02", "db_03"],
        ],
    );
    let sources = &names[..pick(random, &[1, 1, 2, 3])];
    let job_zone = pick(random, &ZONES);
    let zone = pick(random, &[job_zone, job_zone, ZONES[0]]);
    let jitter = pick(random, &[2, 90, hours.min(24) * 100]);
    let stagger = SignedDuration::from_secs(pick(random, &[1, 200, hours.min(24) * 150]));
    // A copy without dates, of data that never changes, has no evidence of any time.
    let needs_members = was_copied && !is_dated;
    let is_static = !needs_members && random.below(4) == 0;

    // These are the ages of the files that retention keeps, in runs.
    let mut ages: Vec<i64> = (0..if hours == 1 { pick(random, &[24, 30]) } else { pick(random, &[4, 5, 7]) }).collect();
    if is_dated && random.below(3) == 0 {
        ages.extend(if hours == 24 {
            [13, 20, 27, 55]
        } else {
            [0, 1, 2, 3].map(|more| ages[ages.len() - 1] + 1 + more)
        });
    }
    let last_run = "2022-01-01T00:00:00Z".parse::<Timestamp>().unwrap() + seconds_below(random, 3 * 365 * 96) * 900;
    let last_run = last_run.to_zoned_datetime(TimeZone::posix(job_zone).unwrap());
    let due_before = |runs_ago: i64| match hours {
        HOURS_PER_MONTH => &last_run - runs_ago.months(),
        24.. => &last_run - (runs_ago * hours / 24).days(),
        _ => &last_run - (runs_ago * hours).hours(),
    };
    let now = due_before(-further_runs).timestamp()
        + stagger * 3
        + SignedDuration::from_secs(jitter + 400)
        + seconds_below(random, hours * 1800);
    let (first_counter, upgrade_age) = (pick(random, &[700, 995, 5000]), pick(random, &[1, 3, 99]));

    for _ in 0..further_runs {
        random.below(2);
    }
    let mut files = Vec::new();
    let mut overwritten = 0;
    for (source, number) in sources.iter().zip(0..) {
        let lost_runs = if mishap == Mishap::Stopped && number == 0 { (10 * 24 / hours).max(3) } else { 0 };
        for age in ages.iter().rev() {
            let runs_ago = age + lost_runs - further_runs;
            let due = due_before(runs_ago);
            let start = &due + (stagger * number + seconds_below(random, jitter));
            let path = start
                .strftime(&template)
                .to_string()
                .replace("SOURCE", source)
                .replace("COUNTER", &(first_counter - runs_ago).to_string())
                .replace("VERSION", if runs_ago < upgrade_age { "17.10.0" } else { "17.9.12" })
                .replace("ROTATED", &if *age == 0 { String::new() } else { format!(".{age}") })
                .replace("AGE", &age.to_string());
            let path = with_identifiers(&path, random);
            // Jitter can give two runs the same name.
            let before = files.len();
            files.retain(|file: &File| file.path != path);
            overwritten += if number == 0 { before - files.len() } else { 0 };
            files.push(File {
                path,
                modified: if was_copied {
                    now - seconds_below(random, 60)
                } else {
                    start.timestamp() + seconds_below(random, 300)
                },
                newest_member: if is_static {
                    "2019-05-01T00:00:00Z".parse().unwrap()
                } else {
                    start.timestamp() - seconds_below(random, hours * 200)
                },
                is_newest: *age == 0,
                is_truncated: *age == 0 && number == 0 && mishap == Mishap::Truncated,
            });
        }
    }
    let description = format!(
        "seed {seed}: {template} {sources:?} every {hours} h, {mishap:?}, copied {was_copied}, static {is_static}"
    );
    let hides_schedule = ages.contains(&55) && ages.len() - overwritten < 4 + 3;
    let latest_start = &last_run + (stagger * 2 + SignedDuration::from_secs(jitter));
    let has_misleading_names = was_copied && is_dated && (zone != job_zone || latest_start.date() != last_run.date());
    History {
        files,
        mishap,
        hides_schedule,
        has_misleading_names,
        has_overwritten_run: overwritten > 0,
        now,
        zone,
        hours_between_runs: hours,
        needs_members,
        description,
    }
}
