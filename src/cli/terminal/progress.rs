//! Shows a progress bar on the terminal while archives are read.

use std::io;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::thread::JoinHandle;
use std::time::Duration;

use indicatif::{ProgressBar, ProgressStyle};
use veritar_audit::BatchProgress;
use veritar_core::escaped;

use super::shown_bar;

/// The bar appears only after this time, so that short runs show none.
const DELAY: Duration = Duration::from_millis(400);
const REFRESH_INTERVAL: Duration = Duration::from_millis(100);

/// Terminals with fewer columns get a short bar, because a line that wraps would be repeated at each update.
const WIDE_COLUMNS: u16 = 110;

/// Shows a bar until it is dropped.
pub(crate) struct Bar(Option<(Sender<()>, JoinHandle<()>)>);

impl Bar {
    /// Shows the progress of one or several archives, if `is_wanted`.
    pub(crate) fn start(is_wanted: bool, name: &str, progress: &Arc<BatchProgress>) -> Self {
        if !is_wanted {
            return Self(None);
        }
        // Nothing is ever sent. Dropping the sender disconnects the channel, which ends the thread.
        let (keep_alive, dropped) = channel::<()>();
        let (progress, name) = (Arc::clone(progress), name.to_owned());
        let show = move || show_until_dropped(&progress, &name, &dropped);
        match std::thread::Builder::new().name("progress".to_owned()).spawn(show) {
            Ok(thread) => Self(Some((keep_alive, thread))),
            // If no thread can be started, the work continues without a bar.
            Err(_) => Self(None),
        }
    }
}

/// Draws the bar until the sender of `dropped` is dropped.
fn show_until_dropped(progress: &BatchProgress, name: &str, dropped: &Receiver<()>) {
    let is_dropped_within = |time| dropped.recv_timeout(time) != Err(RecvTimeoutError::Timeout);
    if is_dropped_within(DELAY) {
        return;
    }
    while !progress.is_walking() {
        if is_dropped_within(REFRESH_INTERVAL) {
            return;
        }
    }

    let bar = bar(progress.total_bytes(), name);
    shown_bar::set(Some(bar.clone()));
    while !is_dropped_within(REFRESH_INTERVAL) {
        let (bytes, members) = progress.bytes_and_members();
        bar.set_position(bytes);
        bar.set_message(match progress.member() {
            Some(path) => format!("{members} members, {}", path_end(&path, 40)),
            None => format!("{members} members"),
        });
    }
    bar.finish_and_clear();
    shown_bar::set(None);
}

impl Drop for Bar {
    fn drop(&mut self) {
        if let Some((keep_alive, thread)) = self.0.take() {
            drop(keep_alive);
            let _ = thread.join();
        }
    }
}

/// Shortens a path to its last characters, which are more specific than the first.
fn path_end(path: &[u8], max_characters: usize) -> String {
    let shown = escaped(path).to_string();
    let excess = shown.chars().count().saturating_sub(max_characters);
    if excess == 0 { shown } else { std::iter::once('…').chain(shown.chars().skip(excess + 1)).collect() }
}

/// Creates a bar that fits into 60 columns. In a wide terminal, it also shows the speed and the current member.
fn bar(total: Option<u64>, name: &str) -> ProgressBar {
    let width = terminal_size::terminal_size_of(io::stderr()).map_or(WIDE_COLUMNS, |(width, _)| width.0);
    let is_wide = width >= WIDE_COLUMNS;
    let (bar, template) = match total {
        Some(bytes) if is_wide => {
            (ProgressBar::new(bytes), "{prefix} {bar:24} {bytes}/{total_bytes} {bytes_per_sec} eta {eta} {wide_msg}")
        }
        Some(bytes) => (ProgressBar::new(bytes), "{prefix} {bar:8} {bytes}/{total_bytes} eta {eta}"),
        None => (ProgressBar::no_length(), "{prefix} {spinner} {bytes} {bytes_per_sec} {wide_msg}"),
    };
    let style = ProgressStyle::with_template(template).unwrap_or_else(|_| ProgressStyle::default_bar());
    bar.with_style(style).with_prefix(path_end(name.as_bytes(), if is_wide { 40 } else { 16 }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_names_keep_their_end() {
        assert_eq!(path_end(b"a/b.tar", 7), "a/b.tar");
        assert_eq!(path_end("backups/müller.tar".as_bytes(), 11), "…müller.tar");
    }
}
