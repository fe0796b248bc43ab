//! Disables core dumps, which would contain passphrases and keys.
//!
//! Setting `RLIMIT_CORE` instead would be inherited by child processes. As a side effect, other processes of the same
//! user can no longer read this one's memory and environment.

/// Disables core dumps for this process.
#[cfg(target_os = "linux")]
pub(crate) fn forbid() {
    // This is best effort. If the system refuses, veritar still works.
    let _ = rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable);
}

/// Does nothing, because this system has no such setting.
#[cfg(not(target_os = "linux"))]
pub(crate) fn forbid() {}
