//! Disables core dumps, which would contain passphrases and keys.
//!
//! Setting `RLIMIT_CORE` instead would be inherited by child processes. As a side effect, other processes of the same user can no
//! longer read this one's memory and environment.

/// Disables core dumps for this process.
#[cfg(target_os = "linux")]
pub(crate) fn forbid() {
    // Best effort: if the system refuses, verifying still works.
    let _ = rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable);
}

/// Not supported on this system.
#[cfg(not(target_os = "linux"))]
pub(crate) fn forbid() {}
