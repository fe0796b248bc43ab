//! Makes signals set a stop flag instead of ending the process. A backup can then clean up and restart what it stopped,
//! and `verify` can report the results so far.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::Duration;
use std::{io, thread};

use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGXFSZ};
use signal_hook::flag;

use super::exit::CliError;

/// How often the thread of [`Signals::on_signal`] looks for a signal.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

#[derive(Debug, Clone)]
pub(crate) struct Signals {
    /// The flag that the first signal sets.
    pub(crate) stop: Arc<AtomicBool>,
    /// The number of the most recent signal.
    last: Arc<AtomicUsize>,
}

impl Signals {
    /// Registers handlers for work that must always clean up, such as a backup.
    pub(crate) fn register() -> Result<Self, CliError> {
        let signals = Self { stop: Arc::default(), last: Arc::default() };
        let register = || -> io::Result<()> {
            for signal in [SIGHUP, SIGINT, SIGQUIT, SIGTERM] {
                // Handlers run in this order, so the number is known when the flag is set.
                let number = usize::try_from(signal).unwrap_or_default();
                flag::register_usize(signal, Arc::clone(&signals.last), number)?;
                flag::register(signal, Arc::clone(&signals.stop))?;
            }
            // With a handler, a write beyond the file size limit returns an error instead of killing veritar.
            flag::register(SIGXFSZ, Arc::default())?;
            Ok(())
        };
        register().map_err(failed)?;
        Ok(signals)
    }

    /// Registers handlers for work that can safely be aborted. A second signal ends the process at once.
    pub(crate) fn register_for_reading() -> Result<Self, CliError> {
        let signals = Self { stop: Arc::default(), last: Arc::default() };
        let register = || -> io::Result<()> {
            for signal in [SIGHUP, SIGINT, SIGTERM] {
                // The shutdown handler ends the process only if the stop flag is already set. It runs before the
                // handler that sets the flag, so it reacts only to a second signal.
                flag::register_conditional_shutdown(signal, 128 + signal, Arc::clone(&signals.stop))?;
                flag::register_usize(signal, Arc::clone(&signals.last), usize::try_from(signal).unwrap_or_default())?;
                flag::register(signal, Arc::clone(&signals.stop))?;
            }
            Ok(())
        };
        register().map_err(failed)?;
        Ok(signals)
    }

    /// Returns the number of the most recent signal, if one was received.
    pub(crate) fn received(&self) -> Option<u8> {
        if !self.stop.load(Ordering::Relaxed) {
            return None;
        }
        Some(u8::try_from(self.last.load(Ordering::Relaxed)).unwrap_or_default())
    }

    /// Starts a thread that calls `clean_up` with the number of a signal, as soon as one arrives. This is for work that
    /// may not notice the stop flag, because it waits for a pipe or is in a long computation.
    pub(crate) fn on_signal(&self, clean_up: impl FnOnce(u8) + Send + 'static) -> io::Result<()> {
        let signals = self.clone();
        let watch = move || {
            let signal = loop {
                match signals.received() {
                    Some(signal) => break signal,
                    None => thread::sleep(POLL_INTERVAL),
                }
            };
            clean_up(signal);
        };
        thread::Builder::new().name("signals".to_owned()).spawn(watch)?;
        Ok(())
    }
}

fn failed(error: io::Error) -> CliError {
    CliError::InputOutput(format!("failed to register signal handlers: {error}"))
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc::channel;

    use super::*;

    #[test]
    fn the_clean_up_receives_the_number_of_the_signal() {
        let signals = Signals { stop: Arc::default(), last: Arc::new(AtomicUsize::new(15)) };
        let (sender, cleaned_up) = channel();
        signals.on_signal(move |signal| sender.send(signal).unwrap()).unwrap();

        signals.stop.store(true, Ordering::Relaxed);
        assert_eq!(cleaned_up.recv_timeout(Duration::from_secs(30)), Ok(15));
    }
}
