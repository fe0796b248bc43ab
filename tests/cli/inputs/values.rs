//! Times, durations and sizes are spelled alike in all options, settings and plans.

use clap::error::ErrorKind;
use support::shell::Shell;

use super::{all_options, value_name};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Kind {
    Duration,
    /// A duration for which users think of months.
    LongDuration,
    Time,
    Size,
}

const ROWS: [(Kind, &str); 4] = [
    (
        Kind::Duration,
        "max-age max-distance max-rehearsal-age merge-timeout max-duration retry-lock stall-timeout max-downtime \
         wait-for-backup timeout",
    ),
    (Kind::LongDuration, "keep-within object-lock"),
    (Kind::Time, "at before modified-since modified-before since"),
    (Kind::Size, "min-size max-size memory"),
];

/// The names of the values that are no time, duration or size. `paths` covers those of files and directories.
const OTHER_VALUES: &str = "ALGORITHM:HEX ARCHIVE ARCHIVE[=REASON] BY CODE=SEVERITY COMMAND CRON DIRECTORY FILE FORMAT \
    FORMAT=PATH HEX|FILE ID ID|FILE IMAGE LEVEL MEMBER N N/M NAME NAME=GLOB NAME=VALUE NAMES NAME|N OLD=NEW OPTIONS \
    PART=VERSION PARTS PATH PATTERN PERCENT PORT PROGRAM PROPERTIES REGEX SERIES SEVERITY SUFFIX TEXT TITLE UID URL \
    VERSION VOLUME WHEN WORD";

const DURATIONS: [&str; 9] = ["2h", "2H", "2 hours", "1h30min", "1h 30min", "0.5d", "90min", "7200s", "PT2H"];
const NO_DURATIONS: [&str; 6] = ["6M", "1M2d", "1 month", "-2h", "2x", ""];
const WITH_M: [&str; 2] = ["6m", "1h6m"];

const TIMES: [&str; 9] = [
    "2026-03-01T02:00:00Z",
    "2026-03-01 02:00Z",
    "2026-03-01 02:00:00 UTC",
    "2026-03-01 02:00 +0100",
    "2026-03-01 02:00",
    "2026-03-01",
    "@1772330400",
    "2 days ago",
    "now",
];

impl Kind {
    /// Returns the spellings that are accepted, and those that are refused.
    fn spellings(self) -> (Vec<&'static str>, Vec<&'static str>) {
        match self {
            Self::Duration => ([&DURATIONS[..], &WITH_M].concat(), NO_DURATIONS.to_vec()),
            Self::LongDuration => (DURATIONS.to_vec(), [&NO_DURATIONS[..], &WITH_M].concat()),
            Self::Time => (TIMES.to_vec(), vec!["6m", "6M ago", "01/02/2026", "2026-02-30", "09:00", ""]),
            Self::Size => {
                (vec!["512M", "512m", "1.5G", "1.5 GiB", "900000k", "600000000"], vec!["1GB", "-1G", "G", ""])
            }
        }
    }
}

#[test]
fn every_option_has_a_row_and_takes_the_spellings_of_its_kind() {
    for (words, command, option) in all_options() {
        let name = option.get_long().unwrap();
        let Some((kind, _)) = ROWS.iter().find(|(_, names)| names.split(' ').any(|known| known == name)) else {
            let is_other = OTHER_VALUES.split(' ').any(|known| known == value_name(&option));
            assert!(is_other, "{words:?} --{name} takes {}, so it needs a row", value_name(&option));
            continue;
        };

        let prefix = if name == "object-lock" { "governance:" } else { "" };
        let is_refused = |value: &str| {
            let parsed = command.clone().try_get_matches_from(["veritar", &format!("--{name}={prefix}{value}")]);
            parsed.is_err_and(|error| [ErrorKind::ValueValidation, ErrorKind::InvalidValue].contains(&error.kind()))
        };
        let (accepted, refused) = kind.spellings();
        for value in accepted {
            assert!(!is_refused(value), "{words:?} --{name} refuses {value:?}");
        }
        for value in refused {
            assert!(is_refused(value), "{words:?} --{name} accepts {value:?}");
        }
    }
}

#[test]
fn settings_and_plans_take_the_same_spellings() {
    let shell = Shell::new("mkdir site b; echo data > site/file");
    let plan = "[[files]]\npath = 'site'\nto = 'b'\nunencrypted = true\n";
    let (settings, backups) = ("veritar config show --config f.toml", "veritar backup all --plan f.toml --dry-run");
    let places = [
        (Kind::Duration, "max-age".to_owned(), settings),
        (Kind::Duration, "[series.a]\nfiles = ['*']\nmax-age".to_owned(), settings),
        (Kind::Size, "[limits]\nprobe-bytes".to_owned(), settings),
        (Kind::Duration, "archive.max-age".to_owned(), "veritar rules check f.toml"),
        (Kind::Duration, format!("{plan}retry-lock"), backups),
        (Kind::LongDuration, format!("{plan}keep-within"), backups),
    ];
    for (kind, key, command) in places {
        let (accepted, refused) = kind.spellings();
        for value in accepted.iter().chain(&refused) {
            shell.write("f.toml", format!("{key} = '{value}'\n").as_bytes());
            let (exit, _, errors) = shell.run(command);
            assert_eq!(exit == 0, accepted.contains(value), "{key} = {value:?}: {errors}");
        }
    }
}

#[test]
fn equal_durations_and_sizes_select_the_same_files() {
    let shell = Shell::new(
        "head -c 1536 /dev/zero > young; head -c 1535 /dev/zero > old
         touch -d '35 hours ago' young; touch -d '37 hours ago' old; tar -cf a.tar young old",
    );
    let ages = ["36H", "1.5d", "1d12h", "'36 hours ago'", "2160min"].map(|age| format!("--modified-since {age}"));
    let sizes = ["1536", "1.5k", "'1.5 KiB'"].map(|size| format!("--min-size {size}"));
    for option in ages.iter().chain(&sizes) {
        let found = shell.lines(&format!("veritar find '*' a.tar --format JSONL {option}"));
        assert_eq!(found.iter().map(|line| &line["path"]).collect::<Vec<_>>(), ["young"], "{option}");
    }
}
