//! Limits the work that salvaging spends on searches and on attempts that fail.
//!
//! Damaged input can contain a *false start*, which only looks like the start of a frame, every few bytes. Each attempt
//! to decode one can read far beyond the next false start, so the total time could be quadratic. The unit of work is
//! the time that it takes to decode one byte. Content that is kept is not counted here, because the temporary space
//! already limits it.

use std::cell::Cell;

use veritar_core::{Depth, Finding, Limits, Location, code, to_u64};

/// The work that is allowed for each byte of the file.
const WORK_PER_INPUT_BYTE: u64 = 64;

/// A frame with a correct checksum earns this much further work for each byte of its input.
const WORK_PER_PROVED_INPUT_BYTE: u64 = 256;
/// A frame with a correct checksum also earns this much for each byte of its content.
const WORK_PER_PROVED_CONTENT_BYTE: u64 = 4;

/// The cost of setting up a decoder.
pub(super) const DECODER_SETUP_WORK: u64 = 64 << 10;

/// The work that is left for salvaging one file.
#[derive(Debug)]
pub struct Effort {
    limit: u64,
    left: Cell<u64>,
    spent: Cell<u64>,
    earned: Cell<u64>,
    /// Whether an attempt was given up, so that content may be missing.
    has_given_up: Cell<bool>,
}

impl Effort {
    /// Creates the allowance for a file of this size. All layers of the file share one allowance, because overlapping
    /// false starts can make each layer larger than the one around it.
    #[must_use]
    pub fn new(file_bytes: usize, limits: &Limits) -> Self {
        Self::with_limit(file_bytes, limits.salvage_work_bytes)
    }

    /// Creates a separate allowance for detecting the format of `input`.
    pub(super) fn for_detection(input: &[u8]) -> Self {
        Self::with_limit(input.len(), 0)
    }

    fn with_limit(input_bytes: usize, limit: u64) -> Self {
        let left = to_u64(input_bytes).saturating_mul(WORK_PER_INPUT_BYTE).saturating_add(limit);
        Self { limit, left: Cell::new(left), spent: Cell::new(0), earned: Cell::new(0), has_given_up: Cell::new(false) }
    }

    /// The work that has been charged so far.
    #[must_use]
    pub fn spent(&self) -> u64 {
        self.spent.get()
    }

    /// The work that frames with a correct checksum have earned so far.
    #[must_use]
    pub fn earned(&self) -> u64 {
        self.earned.get()
    }

    /// Extends the allowance after a frame has passed its checksum, so that a file may consist of any number of small
    /// frames.
    pub(super) fn add_proved_frame(&self, input_bytes: u64, content_bytes: u64) {
        let by_input = input_bytes.saturating_mul(WORK_PER_PROVED_INPUT_BYTE);
        let earned = by_input.saturating_add(content_bytes.saturating_mul(WORK_PER_PROVED_CONTENT_BYTE));
        self.left.set(self.left.get().saturating_add(earned));
        self.earned.set(self.earned.get().saturating_add(earned));
    }

    /// The value of [`Self::spent`] at which an optional search that begins now must stop. Such a search may use a
    /// quarter of the remaining work.
    pub(super) fn end_of_search(&self) -> u64 {
        self.spent().saturating_add(self.left.get() >> 2)
    }

    /// Charges work that was done.
    pub(super) fn charge(&self, work: u64) {
        self.left.set(self.left.get().saturating_sub(work));
        self.spent.set(self.spent.get().saturating_add(work));
    }

    /// Charges `work` for another attempt, or returns false if too little is left. The caller must then give up the
    /// rest of the layer.
    pub(super) fn may_attempt(&self, work: u64) -> bool {
        let is_allowed = self.left.get() >= work;
        if is_allowed {
            self.charge(work);
        } else {
            self.has_given_up.set(true);
        }
        is_allowed
    }

    /// Whether optional `work` is affordable. Half of the remaining allowance is reserved for necessary work.
    pub(super) fn can_afford(&self, work: u64) -> bool {
        self.left.get() >> 1 >= work
    }

    /// Returns a finding for the layer at `depth` if an attempt was refused since the last call.
    pub(super) fn take_finding(&self, depth: Depth) -> Option<Finding> {
        if !self.has_given_up.take() {
            return None;
        }
        let message =
            format!("salvaging stopped after too many failed attempts (--limit salvage-work-bytes={})", self.limit);
        Some(Finding::new(&code::LIMIT_REACHED, Location::at(depth, 0), message))
    }
}
