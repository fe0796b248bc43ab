//! Tests of the checks of members: the crates `probe` and `rule`.

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(unreachable_pub, reason = "the modules of a test program are not exported")]

mod probe;
mod rule;
