//! Stops decompression bombs by limiting both the total output and its ratio to the input.
//!
//! Each decompressor has an allowance for output in excess of the ratio. Input that expands less refills the allowance,
//! but only to its initial size, so that incompressible data at the beginning cannot hide a bomb after it. Zeros use up
//! little of the allowance, because they need no memory and little time, and healthy archives contain disk images and
//! databases that are full of them.

use std::sync::LazyLock;

use bytes::Bytes;
use veritar_core::{DecoderMeter, Limits, to_u64};
use veritar_io::CHUNK_BYTES;

/// The cost of zeros is divided by this number. A gigabyte of zeros takes a second, whereas a gigabyte of keys and
/// certificates takes up to half a minute to check.
const ZEROS_DIVISOR: u64 = 32;

/// A chunk of zeros that all decompressors share, so that they need not write one.
pub(crate) static ZERO_CHUNK: LazyLock<Bytes> = LazyLock::new(|| vec![0; CHUNK_BYTES].into());

/// Counts the input and output of one decompressor.
#[derive(Debug)]
pub(crate) struct BombGuard {
    max_ratio: u64,
    max_allowance: u64,
    max_output_bytes: u64,
    total_output: u64,
    /// Bytes of output that are allowed without further input.
    allowance: u64,
    /// The output that earlier input has left unused. Only zeros may use it, such as the free space of a disk image.
    credit_for_zeros: u64,
    meter: DecoderMeter,
}

impl BombGuard {
    pub(crate) fn new(limits: &Limits) -> Self {
        Self {
            max_ratio: limits.ratio,
            max_allowance: limits.ratio_after_bytes,
            max_output_bytes: limits.output_bytes,
            total_output: 0,
            allowance: limits.ratio_after_bytes,
            credit_for_zeros: 0,
            meter: limits.budget().meter(),
        }
    }

    /// Whether a deflate stream can produce another `output_bytes`, a few megabytes at most, without reaching a limit.
    /// Deflate expands by little more than 1,000 to 1, so at a ratio limit of 1,000 or more, a full allowance of 1 MiB
    /// covers the excess.
    pub(crate) fn is_far_from_limits(&self, output_bytes: u64) -> bool {
        let has_allowance =
            self.max_ratio >= 1_000 && self.allowance == self.max_allowance && self.allowance >= 1 << 20;
        (self.max_ratio == 0 || has_allowance)
            && (self.max_output_bytes == 0 || self.total_output.saturating_add(output_bytes) <= self.max_output_bytes)
    }

    /// Whether the unfinished chunk and another `output_bytes` are well within the limits, even without further input.
    pub(crate) fn has_room_for(&self, output_bytes: u64) -> bool {
        let bytes = output_bytes.saturating_add(to_u64(CHUNK_BYTES));
        (self.max_ratio == 0 || self.allowance >= bytes.saturating_add(self.max_allowance / 2))
            && (self.max_output_bytes == 0 || self.total_output.saturating_add(bytes) <= self.max_output_bytes)
    }

    /// Records that `input` bytes were decoded to `output`, and checks the limits.
    ///
    /// # Errors
    /// A limit is exceeded; the message says which, and how to raise it.
    pub(crate) fn check(&mut self, input: u64, output: &[u8]) -> Result<(), String> {
        let (bytes, is_uniform) = (to_u64(output.len()), is_uniform(output));
        let by_budget = self.meter.add(input, bytes, is_uniform);
        self.check_layer(input, bytes, is_uniform).and(by_budget)
    }

    /// Applies the limits for one layer.
    fn check_layer(&mut self, input: u64, bytes: u64, is_uniform: bool) -> Result<(), String> {
        self.total_output = self.total_output.saturating_add(bytes);
        if self.max_output_bytes > 0 && self.total_output > self.max_output_bytes {
            let limit = self.max_output_bytes;
            return Err(format!("decompressed data exceeds {limit} bytes (--limit output-bytes={limit})"));
        }
        if self.max_ratio == 0 {
            return Ok(());
        }
        let allowed = input.saturating_mul(self.max_ratio);
        let Some(excess) = bytes.checked_sub(allowed) else {
            let unused = allowed.saturating_sub(bytes);
            self.credit_for_zeros = self.credit_for_zeros.saturating_add(unused);
            self.allowance = self.allowance.saturating_add(unused).min(self.max_allowance);
            return Ok(());
        };
        if is_uniform
            && self.max_allowance > 0
            && let Some(credit) = self.credit_for_zeros.checked_sub(excess)
        {
            self.credit_for_zeros = credit;
            return Ok(());
        }
        let cost = if is_uniform { excess.div_ceil(ZEROS_DIVISOR) } else { excess };
        let Some(allowance) = self.allowance.checked_sub(cost) else {
            let (ratio, bytes) = (self.max_ratio, self.max_allowance);
            return Err(format!(
                "compression ratio exceeds {ratio}:1 for too long (--limit ratio={ratio}, 0 for no limit; --limit ratio-after-bytes={bytes})"
            ));
        };
        self.allowance = allowance;
        Ok(())
    }
}

/// Whether all bytes are equal. They are usually zeros, or the value that an erased device returns.
fn is_uniform(bytes: &[u8]) -> bool {
    // Comparing the slice with itself shifted by one byte compiles to a `memcmp`, which stops at the first difference.
    std::ptr::eq(bytes, &ZERO_CHUNK[..]) || bytes.get(1..).is_some_and(|rest| bytes.get(..rest.len()) == Some(rest))
}

#[cfg(test)]
mod tests {
    use super::*;

    const MIB: usize = 1 << 20;

    fn limits() -> Limits {
        Limits::default().adjusted(|limits| {
            limits.ratio = 1_000;
            limits.ratio_after_bytes = 64 << 20;
        })
    }

    /// The number of steps until the limit stops a decompressor that writes `output` for every `input` bytes.
    fn steps_until_stopped(guard: &mut BombGuard, input: u64, output: &[u8], max: usize) -> Option<usize> {
        (1..=max).find(|_| guard.check(input, output).is_err())
    }

    /// Compressible data that is not uniform.
    fn text(bytes: usize) -> Vec<u8> {
        b"ab".repeat(bytes / 2)
    }

    #[test]
    fn ratio_at_the_limit_never_stops_and_a_higher_one_does() {
        let output = text(256_000);
        assert_eq!(steps_until_stopped(&mut BombGuard::new(&limits()), 256, &output, 100_000), None);
        // Every step uses up 1,000 bytes of the allowance.
        let stopped = steps_until_stopped(&mut BombGuard::new(&limits()), 255, &output, 100_000);
        assert_eq!(stopped, Some((64 << 20) / 1_000 + 1));
        let error = BombGuard::new(&limits().adjusted(|limits| limits.ratio_after_bytes = 1))
            .check(0, &output)
            .expect_err("a bomb");
        assert!(error.contains("--limit ratio=1000") && error.contains("--limit ratio-after-bytes=1)"), "{error}");
    }

    #[test]
    fn output_without_input_is_allowed_up_to_the_limit() {
        let steps = |limits: &Limits, output: &[u8]| steps_until_stopped(&mut BombGuard::new(limits), 0, output, 4_000);
        assert_eq!(steps(&limits(), &text(MIB)), Some(65));
        assert_eq!(steps(&limits(), &vec![0; MIB]), Some(64 * 32 + 1));
        assert_eq!(steps(&limits(), &vec![0xFF; MIB]), Some(64 * 32 + 1));
        // zstd compresses zeros at this ratio. The limit is still reached, although zeros cost less.
        assert!(steps_until_stopped(&mut BombGuard::new(&limits()), 32, &vec![0; MIB], 4_000).is_some());
        assert_eq!(steps(&limits().adjusted(|limits| limits.ratio = 0), &text(MIB)), None);
    }

    #[test]
    fn incompressible_data_does_not_make_room_for_a_bomb() {
        let (mut guard, output) = (BombGuard::new(&limits()), text(MIB));
        assert_eq!(steps_until_stopped(&mut guard, 1 << 20, &output, 4_000), None);
        assert_eq!(steps_until_stopped(&mut guard, 0, &output, 4_000), Some(65));
    }

    #[test]
    fn output_limit_is_exact() {
        let mut guard = BombGuard::new(&Limits::default().adjusted(|limits| limits.output_bytes = 1_000));
        assert_eq!(guard.check(1, &[0; 1_000]), Ok(()));
        assert!(guard.check(1, &[0]).is_err_and(|text| text.contains("--limit output-bytes=1000")));
    }
}
