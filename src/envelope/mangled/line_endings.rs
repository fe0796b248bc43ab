//! Recognises changed line endings. A terminal converts LF to CR LF, some programs remove every CR, and `curl --data`
//! removes every CR, LF and NUL.
//!
//! In compressed or encrypted data, one line feed in 256 follows a carriage return, so eight CR LF pairs without a lone
//! line feed occur by chance once in 10^19 times. The members of a plain tar may be Windows text, so counting proves
//! nothing there. Instead, removing the carriage returns must align the member headers again.

use veritar_core::{code, to_u64};

use super::{Cause, IsHeader, restores_alignment};

/// A conversion is only reported if there are at least this many line feeds, and each follows a carriage return.
const MIN_LINE_FEEDS: u64 = 8;

/// The odds that this many random bytes contain no carriage return are one in e^64.
const MIN_BYTES_WITHOUT_RETURN: u64 = 16 << 10;

/// The odds that this many random bytes contain no NUL, LF or CR are one in 10^10.
const MIN_BYTES_FOR_CURL: u64 = 2048;

/// Random data must have at least this many different byte values. A thousand random bytes have about 251.
const MIN_DISTINCT_VALUES: usize = 192;

/// Counts the line endings and byte values of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LineEndingCounts {
    /// The number of bytes that have been added.
    pub bytes: u64,
    /// The number of CR LF pairs.
    pairs: u64,
    /// The number of line feeds that do not follow a carriage return.
    lone_line_feeds: u64,
    returns: u64,
    value_counts: [u64; 256],
    last: u8,
}

impl Default for LineEndingCounts {
    fn default() -> Self {
        Self { bytes: 0, pairs: 0, lone_line_feeds: 0, returns: 0, value_counts: [0; 256], last: 0 }
    }
}

impl LineEndingCounts {
    /// Adds the next bytes of the stream.
    pub fn add(&mut self, bytes: &[u8]) {
        for byte in bytes {
            match (*byte, self.last) {
                (b'\n', b'\r') => self.pairs = self.pairs.saturating_add(1),
                (b'\n', _) => self.lone_line_feeds = self.lone_line_feeds.saturating_add(1),
                (b'\r', _) => self.returns = self.returns.saturating_add(1),
                _ => {}
            }
            if let Some(count) = self.value_counts.get_mut(usize::from(*byte)) {
                *count = count.saturating_add(1);
            }
            self.last = *byte;
        }
        self.bytes = self.bytes.saturating_add(to_u64(bytes.len()));
    }

    fn distinct_values(&self) -> usize {
        self.value_counts.iter().filter(|count| **count > 0).count()
    }

    /// Whether the data looks random, as compressed and encrypted data does: nearly every value occurs, and none much
    /// more often than the others. Stored text does not.
    fn looks_random(&self) -> bool {
        let max_count = self.value_counts.iter().max().copied().unwrap_or_default();
        self.distinct_values() >= MIN_DISTINCT_VALUES && max_count.saturating_mul(16) <= self.bytes
    }

    /// Whether there is none of the bytes that `curl --data` removes.
    fn lacks_curl_bytes(&self) -> bool {
        let is_missing = |byte: u8| self.value_counts.get(usize::from(byte)) == Some(&0);
        self.bytes >= MIN_BYTES_FOR_CURL && [0, b'\n', b'\r'].into_iter().all(is_missing)
    }

    /// The cause, if binary data has none of the bytes that `curl --data` removes.
    pub(super) fn diagnose_removed(&self) -> Option<Cause> {
        if self.distinct_values() < MIN_DISTINCT_VALUES || !self.lacks_curl_bytes() {
            return None;
        }
        let message = format!("the first {} bytes are binary data without any NUL, LF and CR", self.bytes);
        Some(Cause::new(&code::MANGLED_CURL, message))
    }

    /// The cause, if every line feed follows a carriage return. Text from Windows looks the same.
    pub fn diagnose_pairs(&self) -> Option<Cause> {
        (self.lone_line_feeds == 0 && self.pairs >= MIN_LINE_FEEDS).then(|| {
            let message = format!(
                "every one of {} line feeds in the first {} bytes follows a carriage return: LF was changed to CR LF",
                self.pairs, self.bytes
            );
            Cause::new(&code::MANGLED_NEWLINES, message)
        })
    }

    /// The cause, if compressed or encrypted data has unlikely line endings.
    pub(super) fn diagnose(&self) -> Option<Cause> {
        if let Some(cause) = self.diagnose_removed() {
            return Some(cause);
        }
        let is_random = self.looks_random();
        // Very repetitive content compresses to data in which some byte values are frequent, so it does not look
        // random. But unlike text, it still contains all 256 values.
        if (is_random || self.distinct_values() == 256)
            && let Some(cause) = self.diagnose_pairs()
        {
            return Some(cause);
        }
        if !is_random {
            return None;
        }
        if self.returns == 0
            && self.pairs == 0
            && self.bytes >= MIN_BYTES_WITHOUT_RETURN
            && self.distinct_values() == 255
        {
            let message = format!(
                "the first {} bytes contain every byte value except the carriage return, so all carriage returns \
                     were removed",
                self.bytes
            );
            return Some(Cause::new(&code::MANGLED_RETURNS, message));
        }
        None
    }
}

/// Recognises a file that curl sent without its NUL, LF and CR bytes.
pub(super) fn diagnose_removed(head: &[u8]) -> Option<Cause> {
    let mut counts = LineEndingCounts::default();
    counts.add(head);
    counts.diagnose_removed()
}

/// Returns a hint about an unknown format, based on its byte values. The hint is not certain.
pub(super) fn describe_unknown(head: &[u8]) -> Option<&'static str> {
    let mut counts = LineEndingCounts::default();
    counts.add(head);
    if counts.looks_random() {
        Some("the content looks random, so another program may have encrypted it")
    } else if counts.lacks_curl_bytes() {
        Some("there is no NUL, LF or CR, which `curl --data @FILE` removes but `curl --data-binary @FILE` keeps")
    } else {
        None
    }
}

/// Recognises LF changed to CR LF in a plain archive, near a missing member header.
pub(super) fn diagnose_missing_header(window: &[u8], is_header: IsHeader<'_>) -> Option<Cause> {
    let mut undone = Vec::with_capacity(window.len());
    let (mut pairs, mut lone_line_feeds) = (0_u64, 0_u64);
    let mut bytes = window.iter().copied().enumerate().peekable();
    while let Some((offset, byte)) = bytes.next() {
        if byte == b'\r' && bytes.next_if(|(_, next)| *next == b'\n').is_some() {
            pairs = pairs.saturating_add(1);
            undone.push(b'\n');
            continue;
        }
        // The carriage return of a first line feed may be right before the window.
        lone_line_feeds = lone_line_feeds.saturating_add(u64::from(byte == b'\n' && offset > 0));
        undone.push(byte);
    }
    let is_cause = pairs > 0 && lone_line_feeds == 0 && restores_alignment(window, &undone, is_header);
    is_cause.then(|| {
        let message = format!(
            "all {pairs} line feeds in the next {} bytes follow a carriage return; removing these aligns the archive",
            window.len()
        );
        Cause::new(&code::MANGLED_NEWLINES, message)
    })
}
