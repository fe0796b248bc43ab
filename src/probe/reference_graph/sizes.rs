//! Stores the optional sizes of names and references in four bytes each.

use veritar_core::to_usize;

/// A code below this number is the size itself. The others count the items of [`Sizes::large`].
const FIRST_LARGE: u32 = 1 << 31;

#[derive(Clone, Copy)]
pub(super) struct SizeCode(u32);

impl SizeCode {
    pub(super) const UNKNOWN: Self = Self(u32::MAX);
}

#[derive(Default)]
pub(super) struct Sizes {
    /// The limit of the graph keeps this list shorter than [`FIRST_LARGE`].
    large: Vec<u64>,
}

impl Sizes {
    pub(super) fn add(&mut self, size: Option<u64>) -> SizeCode {
        let Some(size) = size else { return SizeCode::UNKNOWN };
        if let Ok(small @ ..FIRST_LARGE) = u32::try_from(size) {
            return SizeCode(small);
        }
        let index = u32::try_from(self.large.len()).unwrap_or(u32::MAX);
        self.large.push(size);
        SizeCode(FIRST_LARGE | index)
    }

    pub(super) fn get(&self, SizeCode(code): SizeCode) -> Option<u64> {
        match code.checked_sub(FIRST_LARGE) {
            None => Some(code.into()),
            Some(index) => self.large.get(to_usize(index)).copied(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_come_back_unchanged() {
        let all = [Some(0), Some((1 << 31) - 1), Some(1 << 31), None, Some(u32::MAX.into()), Some(u64::MAX)];
        let mut sizes = Sizes::default();
        let codes = all.map(|size| sizes.add(size));
        assert_eq!(codes.map(|code| sizes.get(code)), all);
    }
}
