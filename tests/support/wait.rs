//! Waits for an event instead of a fixed time, so that tests also pass on a busy machine.

use std::path::Path;
use std::time::{Duration, Instant};

/// Only a failing test waits this long, so the limit can be generous.
const TIMEOUT: Duration = Duration::from_secs(60);

const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// Waits until `has_happened` returns true. On a timeout, the test fails with the description in `event`.
#[track_caller]
pub fn wait_for(event: &str, mut has_happened: impl FnMut() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !has_happened() {
        assert!(Instant::now() < deadline, "timed out waiting for: {event}");
        std::thread::sleep(POLL_INTERVAL);
    }
}

#[track_caller]
pub fn wait_for_file(path: &Path) {
    wait_for(&format!("{} exists", path.display()), || path.exists());
}
