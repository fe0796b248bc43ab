//! Tests of audits and their restore steps, and of the crates `rehearse` and `report`.

#![expect(clippy::unwrap_used, clippy::panic, reason = "tests fail by panicking")]
#![expect(clippy::print_stdout, reason = "the harness shows what a failed test has printed")]
#![expect(unreachable_pub, reason = "the modules of a test program are not exported")]

mod certificates;
mod clusters;
mod histories;
mod images;
mod ordinary;
mod packed;
mod readiness;
mod rehearsals;
mod rehearse;
mod report;
mod rescue;
mod restore;
mod restore_earlier;
mod restore_extraction;
mod restore_registry;
mod restore_ucp;
mod sets;
mod shared;
mod vendor;
