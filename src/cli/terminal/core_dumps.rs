//! Disables core dumps, which would contain passphrases and keys.
//!
//! The process is marked as not dumpable, because the alternative, `RLIMIT_CORE`, would be inherited by child
//! processes. The mark also keeps other processes of the same user from reading this one's memory and environment.

/// Disables core dumps for this process.
#[cfg(target_os = "linux")]
pub(crate) fn forbid() {
    // This is best effort. If the system refuses, veritar still works.
    let _ = rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable);
}

/// Does nothing, because this system has no such setting.
#[cfg(not(target_os = "linux"))]
pub(crate) fn forbid() {}
