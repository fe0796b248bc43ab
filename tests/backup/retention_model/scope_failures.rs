//! Histories of [two jobs](super::scopes) in which a last copy was once deleted.

use veritar_backup::Retention;

use super::scopes::{Acceptance, Event, NIGHTLY, WEEKLY, play_events};

/// Plays a list of events. The name of a job alone is a backup, and `disk` empties a path or brings it back.
#[track_caller]
fn play(policies: [Retention; 2], history: &'static str) {
    let job = |name| if name == "weekly" { WEEKLY } else { NIGHTLY };
    let event = |text: &'static str| match text.split_whitespace().collect::<Vec<_>>()[..] {
        [name] => Event::Backup(job(name), Acceptance::None),
        [name, "accepting"] => Event::Backup(job(name), Acceptance::Printed),
        [name, "silenced"] => Event::Backup(job(name), Acceptance::Configured),
        [name, "prunes"] => Event::Prune(job(name)),
        [name, "toggles", "media"] => Event::ToggleMedia(job(name)),
        [name, "toggles", path] => Event::TogglePath(job(name), path),
        ["disk", path] => Event::ToggleDisk(path),
        ["accept", "series"] => Event::AcceptSeries,
        ["add", dump] => Event::AddDump(dump),
        ["remove", "dump"] => Event::RemoveDump,
        _ => panic!("unknown event {text}"),
    };
    let events: Vec<Event> = history.split(',').map(event).collect();
    play_events(policies, &events).unwrap_or_else(|violation| panic!("{violation}"));
}

/// A path is emptied on the night of a narrower backup, the change is accepted, and the wider job runs once more.
#[test]
fn an_ended_job_keeps_the_last_copy_that_its_heir_has_forgotten() {
    play(
        [Retention { daily: 2, ..Retention::default() }, Retention { last: 1, ..Retention::default() }],
        "weekly accepting, disk mnt/cache/appdata, nightly, accept series, weekly, disk vault.kdbx, nightly prunes,
        add a, nightly, nightly, nightly, nightly, nightly silenced, disk vault.kdbx, disk mnt/cache/appdata,
        nightly, nightly, nightly silenced, weekly, nightly, weekly, weekly silenced, weekly silenced,
        nightly silenced, nightly, weekly, disk site, nightly, nightly, nightly",
    );
}

#[test]
fn an_acceptance_does_not_cover_a_later_change_of_the_scope() {
    play(
        [Retention { last: 2, ..Retention::default() }, Retention { last: 1, ..Retention::default() }],
        "nightly, weekly, disk vault.kdbx, disk mnt/cache/appdata, nightly silenced, nightly, accept series,
        weekly toggles mnt/cache/appdata, disk vault.kdbx, weekly, weekly, nightly, remove dump, nightly silenced,
        nightly, nightly, nightly, nightly, nightly, nightly, nightly, disk keys, nightly silenced, disk keys,
        nightly, nightly, nightly, add a, disk site, disk site",
    );
}

/// A path has data only while the wider job runs, and then an earlier, narrower job returns.
#[test]
fn an_accepted_job_replaces_only_archives_that_it_was_compared_with() {
    play(
        [Retention { weekly: 3, yearly: 2, ..Retention::default() }, Retention { last: 3, ..Retention::default() }],
        "nightly, nightly, nightly, nightly, disk vault.kdbx, disk keys, nightly, nightly accepting, nightly,
        nightly prunes, nightly prunes, nightly, nightly, nightly toggles media, disk vault.kdbx, nightly,
        nightly, disk keys, nightly toggles media, disk vault.kdbx, nightly silenced, nightly silenced,
        nightly silenced, accept series, nightly, nightly, disk mnt/cache/appdata, nightly toggles keys, nightly,
        nightly",
    );
    play(
        [Retention { last: 2, ..Retention::default() }, Retention { last: 2, within_days: 1, ..Retention::default() }],
        "add a, nightly toggles keys, add b, weekly toggles media, nightly silenced, remove dump, weekly silenced,
        nightly, nightly, weekly, nightly toggles media, disk keys, weekly silenced, disk mnt/cache/appdata,
        weekly accepting, nightly, nightly toggles keys, disk mnt/cache/appdata, nightly, disk mnt/cache/appdata,
        weekly silenced, nightly toggles media, disk vault.kdbx, accept series, weekly silenced, weekly,
        weekly silenced, nightly, weekly, nightly",
    );
}

/// An empty mount point is left out for a while, is named again when it has files, and is then emptied.
#[test]
fn the_files_that_replace_a_lost_marker_are_protected() {
    play(
        [Retention { weekly: 2, ..Retention::default() }, Retention { daily: 3, ..Retention::default() }],
        "nightly, remove dump, disk keys, nightly, nightly, nightly, nightly accepting, nightly, nightly silenced,
        nightly toggles keys, nightly, disk keys, nightly, nightly toggles keys, nightly silenced, nightly prunes,
        add c, nightly toggles media, nightly, disk keys, nightly silenced, nightly prunes, nightly silenced,
        nightly silenced, disk vault.kdbx, nightly silenced, nightly, nightly, disk mnt/cache/appdata,
        nightly toggles media",
    );
}

/// A lost directory returns in part, and is emptied again in the night in which its first loss is accepted.
#[test]
fn an_accepted_loss_does_not_give_up_the_remaining_files() {
    play(
        [Retention { last: 2, yearly: 3, ..Retention::default() }, Retention { monthly: 1, ..Retention::default() }],
        "nightly, disk mnt/cache/appdata, nightly, nightly, accept series, weekly accepting, disk site,
        weekly prunes, weekly, weekly, nightly silenced, nightly, nightly silenced, weekly, disk site, nightly,
        disk site, nightly accepting, weekly silenced, add a, nightly, weekly toggles mnt/cache/appdata, add a,
        nightly, nightly, weekly toggles vault.kdbx, nightly toggles vault.kdbx, nightly, nightly, nightly",
    );
}

/// A disk fails in the night in which the scope changes. The old scope returns once, and then lapses.
#[test]
fn a_backup_that_has_left_a_loss_to_another_job_does_not_replace_the_last_copy() {
    play(
        [
            Retention { weekly: 2, within_days: 1, ..Retention::default() },
            Retention { last: 1, daily: 2, weekly: 2, ..Retention::default() },
        ],
        "nightly accepting, disk mnt/cache/appdata, nightly toggles media, nightly toggles keys, nightly,
        nightly toggles media, nightly toggles keys, nightly, nightly toggles media, nightly, nightly silenced,
        nightly silenced, weekly, weekly silenced, weekly, weekly, weekly prunes",
    );
}

/// A disk fails in the night of the first narrower backup. The wider job runs once more, and then changes its scope.
#[test]
fn a_narrower_job_remembers_the_loss_of_a_path_that_it_names() {
    play(
        [
            Retention { last: 3, daily: 2, yearly: 3, ..Retention::default() },
            Retention { last: 3, within_days: 2, ..Retention::default() },
        ],
        "weekly, disk vault.kdbx, nightly toggles keys, weekly, disk mnt/cache/appdata, nightly, add a,
        nightly toggles keys, nightly, nightly, accept series, weekly, nightly, accept series, weekly toggles media,
        nightly, nightly, nightly toggles media, remove dump, nightly prunes, weekly, nightly prunes, weekly,
        nightly silenced, nightly, weekly, weekly, nightly",
    );
}
