//! The budget that an archive shares with all layers and archives inside it.
//!
//! Other limits apply to one layer. If they were the only ones, a small file could hold a thousand inner archives, and
//! each would get a fresh allowance. The budget instead compares all work with the bytes that were read of the file.
//!
//! The result must not depend on the timing of threads, although decoders run ahead and inner archives are read in
//! parallel. Two rules ensure this:
//!
//! - The input that counts for a member is derived from the member's offset, not from how far the file has been read.
//! - The work for an inner archive is added up on its own, and is only charged when a later one is opened.
//!
//! So the budget can be overdrawn by one inner archive on each level, which the limits of its own layers bound.

use std::collections::VecDeque;
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::integer::to_u64;
use crate::limits::Limits;

/// A further inner archive may be opened for every so many bytes of the file. The name, the time and the content of a
/// real one take more than that.
const INPUT_BYTES_PER_ARCHIVE: u64 = 4;

/// Zeros count this many times less in the sum of all archives. They are not much faster to decode than other output.
const TOTAL_ZEROS_DIVISOR: u64 = 2;

/// Zeros count this many times less for a single decoder, so that an empty disk image of 32 GiB can be read.
const DECODER_ZEROS_DIVISOR: u64 = 16;

/// An inner archive may stay uncharged while it is read in the background, if this much of the budget is left for it.
const BACKGROUND_RESERVE_BYTES: u64 = 8 << 30;

/// The number of inner archives that may stay uncharged.
const MAX_UNCHARGED: usize = 64;

/// A decoder records its position whenever its output has grown by this fraction. A terabyte takes 20,000 records.
const CHECKPOINT_FRACTION: u64 = 1024;

/// One archive's share in the budget of a file. Clones are the same share. The default has no budget at all.
#[derive(Clone, Default)]
pub struct Budget(Option<Share>);

#[derive(Clone)]
struct Share {
    account: Arc<Account>,
    origin: Arc<Origin>,
    work: Arc<Work>,
}

/// The limits and the totals for one file.
struct Account {
    ratio: u64,
    free_bytes: u64,
    free_archives: u64,
    charged_bytes: AtomicU64,
    opened_archives: AtomicU64,
}

/// Where the bytes of an archive come from.
#[derive(Default)]
struct Origin {
    /// The archive around this one, and the member of it that this one is.
    outer: Option<(Arc<Self>, MemberPlace)>,
    /// The checkpoints of each decoder of this archive, outermost first.
    decoders: Mutex<Vec<Vec<Checkpoint>>>,
}

/// How much input a decoder needed for its output so far.
#[derive(Clone, Copy)]
struct Checkpoint {
    input: u64,
    output: u64,
}

#[derive(Clone, Copy, Default, PartialEq, Eq)]
struct MemberPlace {
    offset: u64,
    /// Whether the content is stored without holes, so that an offset in it maps to an offset in the archive.
    is_contiguous: bool,
}

/// The work for one archive that has not been charged yet.
#[derive(Default)]
struct Work {
    decoded_bytes: AtomicU64,
    current_member: Mutex<MemberPlace>,
    inner: Mutex<VecDeque<(MemberPlace, Arc<Self>)>>,
    /// Waits for the end of the work, if it continues after the end of its member.
    wait: Mutex<Option<Box<dyn FnOnce() + Send>>>,
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Budget {
    /// A new budget for a file that is read with `limits`.
    #[must_use]
    pub fn new(limits: &Limits) -> Self {
        let account = Account {
            ratio: limits.ratio,
            free_bytes: limits.budget_bytes.max(limits.ratio_after_bytes),
            free_archives: limits.inner_archives,
            charged_bytes: AtomicU64::new(0),
            opened_archives: AtomicU64::new(0),
        };
        Self(Some(Share { account: Arc::new(account), origin: Arc::default(), work: Arc::default() }))
    }

    /// Whether this is a share in a budget.
    #[must_use]
    pub fn is_set(&self) -> bool {
        self.0.is_some()
    }

    /// Tells the budget that the member at `offset` of this archive is read next.
    pub fn begin_member(&self, offset: u64, is_contiguous: bool) {
        if let Some(share) = &self.0 {
            *lock(&share.work.current_member) = MemberPlace { offset, is_contiguous };
        }
    }

    /// Returns the share for an archive in the current member. Its work must end with that member, unless
    /// [`Self::continues_until`] is called.
    ///
    /// # Errors
    /// The budget is used up. The message names the limit.
    pub fn open_inner(&self) -> Result<Self, String> {
        let Some(Share { account, origin, work }) = &self.0 else { return Ok(Self::default()) };
        let member = *lock(&work.current_member);
        let file_bytes = origin.file_bytes(member.offset, usize::MAX);
        let allowed_bytes = account.allowed_bytes(file_bytes);
        work.charge_earlier_members(member, account, allowed_bytes);

        if account.charged_bytes.load(Ordering::Relaxed) > allowed_bytes {
            return Err(account.too_many_bytes());
        }
        // Several rule sets may each want to read a member.
        let is_new = lock(&work.inner).back().is_none_or(|(last, _)| *last != member);
        let allowed_archives = account.free_archives.saturating_add(file_bytes / INPUT_BYTES_PER_ARCHIVE);
        if is_new && account.opened_archives.load(Ordering::Relaxed) >= allowed_archives {
            let limit = account.free_archives;
            return Err(format!(
                "there are too many inner archives for a file of this size (--limit inner-archives={limit})"
            ));
        }

        account.opened_archives.fetch_add(u64::from(is_new), Ordering::Relaxed);
        let origin = Origin { outer: Some((Arc::clone(origin), member)), ..Origin::default() };
        let inner = Share { account: Arc::clone(account), origin: Arc::new(origin), work: Arc::default() };
        lock(&work.inner).push_back((member, Arc::clone(&inner.work)));
        Ok(Self(Some(inner)))
    }

    /// Declares that the work for this inner archive goes on in the background. `wait` must return when it has ended.
    pub fn continues_until(&self, wait: impl FnOnce() + Send + 'static) {
        if let Some(share) = &self.0 {
            *lock(&share.work.wait) = Some(Box::new(wait));
        }
    }

    /// Charges work that costs as much as decoding this many bytes.
    pub fn add_work(&self, bytes: u64) {
        if let Some(share) = &self.0 {
            share.work.decoded_bytes.fetch_add(bytes, Ordering::Relaxed);
        }
    }

    /// Registers the next decoder of this archive. Call it for the outermost layer first.
    #[must_use]
    pub fn meter(&self) -> Meter {
        let index = self.0.as_ref().map_or(0, |share| {
            let mut decoders = lock(&share.origin.decoders);
            decoders.push(Vec::new());
            decoders.len().saturating_sub(1)
        });
        Meter { budget: self.clone(), index, position: Checkpoint { input: 0, output: 0 }, recorded_output: 0, cost: 0 }
    }
}

impl Account {
    fn allowed_bytes(&self, file_bytes: u64) -> u64 {
        if self.ratio == 0 { u64::MAX } else { file_bytes.saturating_mul(self.ratio).saturating_add(self.free_bytes) }
    }

    fn too_many_bytes(&self) -> String {
        let (ratio, limit) = (self.ratio, self.free_bytes);
        format!("all layers and inner archives together expand more than {ratio} times (--limit budget-bytes={limit})")
    }
}

impl Origin {
    /// The bytes of the file that are needed, at least, for `offset` bytes of output of the first `decoder_count` decoders.
    /// These bytes have been decoded, so the result does not depend on how far any decoder is ahead.
    fn file_bytes(&self, offset: u64, decoder_count: usize) -> u64 {
        let input_for = |output: u64, checkpoints: &Vec<Checkpoint>| {
            let reached = checkpoints.partition_point(|checkpoint| checkpoint.output <= output);
            reached.checked_sub(1).and_then(|last| checkpoints.get(last)).map_or(0, |checkpoint| checkpoint.input)
        };
        let input = lock(&self.decoders).iter().take(decoder_count).rev().fold(offset, input_for);
        match &self.outer {
            None => input,
            Some((outer, member)) => {
                let inside_member = if member.is_contiguous { input } else { 0 };
                outer.file_bytes(member.offset.saturating_add(inside_member), usize::MAX)
            }
        }
    }
}

impl Work {
    /// Charges the inner archives before the `current` member. Those that are read in the background are only waited
    /// for if little of the budget is left.
    fn charge_earlier_members(&self, current: MemberPlace, account: &Account, allowed_bytes: u64) {
        let mut inner = lock(&self.inner);
        let is_in_background = |work: &Self| lock(&work.wait).is_some();
        inner.retain(|(member, work)| {
            let has_ended = *member != current && !is_in_background(work);
            if has_ended {
                account.charged_bytes.fetch_add(work.finish(), Ordering::Relaxed);
            }
            !has_ended
        });

        loop {
            let left = allowed_bytes.saturating_sub(account.charged_bytes.load(Ordering::Relaxed));
            let reserve = to_u64(inner.len()).saturating_mul(BACKGROUND_RESERVE_BYTES);
            let must_wait = left < reserve || inner.len() > MAX_UNCHARGED;
            let Some((_, oldest)) = inner.pop_front_if(|(member, _)| must_wait && *member != current) else { return };
            account.charged_bytes.fetch_add(oldest.finish(), Ordering::Relaxed);
        }
    }

    /// Waits for the end of this work, and returns its bytes together with those of its uncharged inner archives.
    fn finish(&self) -> u64 {
        let wait = lock(&self.wait).take();
        wait.into_iter().for_each(|wait| wait());
        let inner = std::mem::take(&mut *lock(&self.inner));
        inner
            .iter()
            .map(|(_, work)| work.finish())
            .fold(self.decoded_bytes.load(Ordering::Relaxed), u64::saturating_add)
    }
}

/// Counts the work of one decoder against a [`Budget`].
pub struct Meter {
    budget: Budget,
    /// The number of decoders before this one in its archive.
    index: usize,
    position: Checkpoint,
    recorded_output: u64,
    cost: u64,
}

impl Meter {
    /// Adds a step that made `output` bytes of `input` bytes. `is_zeros` means that all bytes of the output are the same.
    ///
    /// # Errors
    /// This decoder alone exceeds the budget. The message names the limit.
    pub fn add(&mut self, input: u64, output: u64, is_zeros: bool) -> Result<(), String> {
        let Some(Share { account, origin, .. }) = &self.budget.0 else { return Ok(()) };
        self.position.input = self.position.input.saturating_add(input);
        self.position.output = self.position.output.saturating_add(output);
        let cost = |zeros_divisor| if is_zeros { output.div_ceil(zeros_divisor) } else { output };
        self.cost = self.cost.saturating_add(cost(DECODER_ZEROS_DIVISOR));
        self.budget.add_work(cost(TOTAL_ZEROS_DIVISOR));

        if self.position.output.saturating_sub(self.recorded_output) > self.recorded_output / CHECKPOINT_FRACTION {
            self.recorded_output = self.position.output;
            if let Some(checkpoints) = lock(&origin.decoders).get_mut(self.index) {
                checkpoints.push(self.position);
            }
        }

        // The first decoder reads the file itself, so its own ratio is all that counts.
        let is_first = self.index == 0 && origin.outer.is_none();
        let is_free = is_first || self.cost <= account.free_bytes;
        if is_free || self.cost <= account.allowed_bytes(origin.file_bytes(self.position.input, self.index)) {
            return Ok(());
        }
        Err(account.too_many_bytes())
    }
}

impl fmt::Debug for Meter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Meter").field("cost", &self.cost).finish_non_exhaustive()
    }
}

/// A budget is the state of one reading, and no setting. So it does not make limits differ.
impl PartialEq for Budget {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for Budget {}
