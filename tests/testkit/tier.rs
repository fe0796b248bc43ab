//! Chooses between the quick tests of every day and the exhaustive ones of the night.

/// Whether `just nightly` runs the tests: it tries every case, asks other programs again, and also runs ignored tests.
pub fn is_nightly() -> bool {
    std::env::var_os("VERITAR_NIGHTLY").is_some()
}

/// The first value every day, the second at night.
pub fn by_tier<T>(every_day: T, at_night: T) -> T {
    if is_nightly() { at_night } else { every_day }
}

/// Returns every `step`th case, beginning with the first one. At night, it returns all cases.
pub fn sampled<T>(step: usize, cases: impl IntoIterator<Item = T>) -> impl Iterator<Item = T> {
    cases.into_iter().step_by(by_tier(step, 1))
}
