//! Conversions between integer types, and integers at an offset in a slice.

/// Converts a `usize` to `u64`. This is lossless on all current platforms.
#[inline]
pub fn to_u64(number: usize) -> u64 {
    u64::try_from(number).unwrap_or(u64::MAX)
}

/// Converts a number to `usize`, and saturates on platforms where it does not fit.
#[inline]
pub fn to_usize(number: impl Into<u64>) -> usize {
    usize::try_from(number.into()).unwrap_or(usize::MAX)
}

/// Returns the bytes at `offset` as an array for functions like [`u32::from_le_bytes`], or `None` if the slice is too
/// short.
#[inline]
pub fn bytes_at<const LENGTH: usize>(bytes: &[u8], offset: usize) -> Option<[u8; LENGTH]> {
    bytes.get(offset..)?.first_chunk().copied()
}

/// Reads a little-endian `u16` at `offset`, or 0 if the slice is too short.
#[inline]
pub fn le_u16(bytes: &[u8], offset: usize) -> u16 {
    bytes_at(bytes, offset).map_or(0, u16::from_le_bytes)
}

/// Reads a little-endian `u32` at `offset`, or 0 if the slice is too short.
#[inline]
pub fn le_u32(bytes: &[u8], offset: usize) -> u32 {
    bytes_at(bytes, offset).map_or(0, u32::from_le_bytes)
}

/// Reads a little-endian `u64` at `offset`, or 0 if the slice is too short.
#[inline]
pub fn le_u64(bytes: &[u8], offset: usize) -> u64 {
    bytes_at(bytes, offset).map_or(0, u64::from_le_bytes)
}

/// Reads a big-endian `u16` at `offset`, or 0 if the slice is too short.
#[inline]
pub fn be_u16(bytes: &[u8], offset: usize) -> u16 {
    bytes_at(bytes, offset).map_or(0, u16::from_be_bytes)
}

/// Reads a big-endian `u32` at `offset`, or 0 if the slice is too short.
#[inline]
pub fn be_u32(bytes: &[u8], offset: usize) -> u32 {
    bytes_at(bytes, offset).map_or(0, u32::from_be_bytes)
}
