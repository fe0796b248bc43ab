//! Remembers which servers have stopped answering.
//!
//! After a failed upload, a backup still tries to remove its parts and to write a report. Each of those requests would
//! otherwise take minutes to time out.

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// A server is given up after this long without an answer.
const MAX_SILENCE: Duration = Duration::from_mins(3);

/// The servers whose last request has failed, each with the time since which it has been silent.
pub(super) struct Outages(Mutex<BTreeMap<String, Instant>>);

impl Outages {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(BTreeMap::new()))
    }

    pub(super) fn add_answer(&self, server: &str) {
        self.servers().remove(server);
    }

    pub(super) fn add_silence(&self, server: &str, since: Instant) {
        self.servers().entry(server.to_owned()).or_insert(since);
    }

    pub(super) fn is_given_up(&self, server: &str, now: Instant) -> bool {
        self.servers().get(server).is_some_and(|since| now.duration_since(*since) >= MAX_SILENCE)
    }

    fn servers(&self) -> MutexGuard<'_, BTreeMap<String, Instant>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_silent_server_is_given_up_until_it_answers() {
        let (outages, start) = (Outages::new(), Instant::now());
        let minute = |number| start + Duration::from_mins(number);
        outages.add_silence("store", minute(0));
        outages.add_silence("store", minute(2));
        assert!(!outages.is_given_up("store", minute(2)));
        assert!(outages.is_given_up("store", minute(3)));
        assert!(!outages.is_given_up("other", minute(3)));

        outages.add_answer("store");
        assert!(!outages.is_given_up("store", minute(4)));
    }
}
