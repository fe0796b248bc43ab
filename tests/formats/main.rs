//! Tests of reading archives: the crates `io`, `envelope`, `archive` and `verify`.

#![expect(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "the harness shows what a failed test has printed")]
#![expect(unreachable_pub, reason = "the modules of a test program are not exported")]

mod archive;
mod envelope;
mod io;
mod verify;
