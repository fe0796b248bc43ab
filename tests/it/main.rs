//! The integration tests, with one directory for each crate except `core`, and one for the command line.
//!
//! `project` tests the documentation and packaging. `support` has the shared helpers, and the crate in
//! `tests/testkit` generates archives.

#![expect(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::print_stdout,
    reason = "tests panic to fail and print why they are skipped"
)]
#![expect(unreachable_pub, reason = "the modules of a test binary are not exported")]

mod archive;
mod audit;
mod backup;
mod cli;
mod envelope;
mod io;
mod probe;
mod project;
mod rehearse;
mod report;
mod rule;
mod support;
mod verify;
