//! Fake `docker` and `kubectl` programs: shell scripts that accept only the documented arguments.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use support::{executable, options, search_path};
use veritar_backup::{ArchiveEncoding, BackupContext, BackupOptions, OnFailure, Retention};

/// Creates a program in `directory`; `cases` are the branches of a shell `case` over its arguments.
///
/// `$here` is the directory. Each call is logged in `NAME.log`, and with its environment in `NAME.seen`. Other
/// arguments give exit code 64.
pub fn fake_program(directory: &Path, name: &str, cases: &str) -> PathBuf {
    let path = directory.join(name);
    let here = directory.display();
    // The library may start the script from the test process, whose `PATH` is not restricted.
    let search_path = search_path();
    let text = format!(
        "#!/bin/sh\nPATH='{search_path}'\nhere='{here}'\nprintf '%s\\n' \"$*\" >> \"$here/{name}.log\"\ntr '\\0' '\\n' < /proc/$$/cmdline >> \"$here/{name}.seen\"\n\
         env >> \"$here/{name}.seen\"\ncase \"$*\" in\n{cases}\n*) echo \"{name}: not documented: $*\" >&2; exit 64;;\nesac\n"
    );
    executable(&path, &text);
    path
}

/// The arguments of each call.
pub fn calls(directory: &Path, name: &str) -> Vec<String> {
    let log = std::fs::read_to_string(directory.join(format!("{name}.log"))).unwrap_or_default();
    log.lines().map(str::to_owned).collect()
}

/// A context at 2021-09-13 16:11:50 UTC, in a time zone two hours ahead.
pub fn context() -> BackupContext {
    let now = jiff::Timestamp::new(1_631_549_510, 0).unwrap();
    let now = now.to_zoned_datetime(jiff::tz::TimeZone::fixed(jiff::tz::offset(2)));
    BackupContext::new(Arc::default(), now, Arc::new(|_| {}))
}

/// An unencrypted archive in `folder`, verified with the matching rules.
pub fn backup_options(folder: &Path) -> BackupOptions {
    BackupOptions {
        target: folder.into(),
        required_mount: None,
        level: None,
        lock_timeout: Duration::ZERO,
        series: None,
        plan_entry: None,
        name: None,
        encoding: ArchiveEncoding::default(),
        verify: options(1),
        items: Default::default(),
        can_decrypt: true,
        read_back: true,
        object_lock: None,
        redundancy: None,
        retention: Retention::default(),
        on_failure: OnFailure::Keep,
    }
}

/// File names in a directory, without the lock.
pub fn file_names(directory: &Path) -> Vec<String> {
    let names = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
    let mut names: Vec<String> = names.filter(|name| !name.starts_with(".veritar")).collect();
    names.sort();
    names
}
