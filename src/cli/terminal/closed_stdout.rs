//! Detects whether standard output was closed or read-only when the program started.
//!
//! The standard library hides both cases, so a verdict would be lost without an error. It replaces a closed descriptor
//! with `/dev/null` before `main` starts, and it ignores the error from writing to a read-only descriptor. The check
//! therefore runs in a function that the loader calls even earlier.
#![cfg_attr(target_os = "linux", expect(unsafe_code, reason = "the loader finds the function by the section it is in"))]

use std::sync::atomic::{AtomicBool, Ordering};

static WAS_CLOSED: AtomicBool = AtomicBool::new(false);

/// Whether standard output was closed or read-only at the start.
pub(crate) fn was_closed() -> bool {
    WAS_CLOSED.load(Ordering::Relaxed)
}

#[cfg(target_os = "linux")]
extern "C" fn check() {
    // SAFETY: this only reads the flags of a descriptor, which may be closed.
    let flags = unsafe { libc::fcntl(libc::STDOUT_FILENO, libc::F_GETFL) };
    WAS_CLOSED.store(flags == -1 || flags & libc::O_ACCMODE == libc::O_RDONLY, Ordering::Relaxed);
}

// SAFETY: the loader calls every function pointer in this section once; `check` needs nothing that `main` sets up.
#[cfg(target_os = "linux")]
#[used]
#[unsafe(link_section = ".init_array")]
static CHECK: extern "C" fn() = check;
