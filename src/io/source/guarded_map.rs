//! Provides memory maps that survive the truncation of their file, and prefetch hints for the processor. All `unsafe`
//! code of this crate is here.
//!
//! Touching a page of a map beyond the end of its file raises SIGBUS, which kills the process by default. This module
//! installs one process-wide handler for SIGBUS when the first file is mapped. If the fault lies in one of these maps,
//! the handler replaces the rest of the map by zeros and records the truncation, which [`GuardedMap::was_truncated`]
//! reports: nothing read that way is trusted. A read error also raises SIGBUS, and on a mount that has failed, each
//! further page could take minutes to fail. Any other fault goes to the handler that was installed before.
#![expect(unsafe_code, reason = "mapping memory and handling SIGBUS need it; nothing else in this crate does")]

use std::fs::File;
use std::io;
use std::ops::Range;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

use memmap2::{Advice, Mmap, UncheckedAdvice};

/// The number of maps that can be guarded at a time. If all slots are taken, [`GuardedMap::new`] returns `None` and the
/// caller reads the file instead.
const SLOTS: usize = 64;

/// Linux maps this many bytes around a page that is touched (fault-around), if they are in the page cache.
#[cfg(target_os = "linux")]
const FAULT_AROUND_BYTES: usize = 64 << 10;

/// The address range of one guarded map, readable from a signal handler.
#[derive(Debug)]
struct Slot {
    is_taken: AtomicBool,
    /// A sequence lock that is odd while `start` and `end` are being changed. The handler trusts the range only if the
    /// generation is even before reading it and unchanged afterwards.
    generation: AtomicUsize,
    start: AtomicUsize,
    end: AtomicUsize,
    is_truncated: AtomicBool,
}

impl Slot {
    /// Takes a free slot of the table, if there is one.
    fn claim() -> Option<&'static Self> {
        SLOT_TABLE
            .iter()
            .find(|slot| slot.is_taken.compare_exchange(false, true, Ordering::AcqRel, Ordering::Relaxed).is_ok())
    }
    fn set(&self, start: usize, end: usize) {
        self.generation.fetch_add(1, Ordering::SeqCst);
        self.start.store(start, Ordering::SeqCst);
        self.end.store(end, Ordering::SeqCst);
        self.generation.fetch_add(1, Ordering::SeqCst);
    }

    fn contains(&self, address: usize) -> bool {
        let before = self.generation.load(Ordering::SeqCst);
        let range = self.start.load(Ordering::SeqCst)..self.end.load(Ordering::SeqCst);
        before.is_multiple_of(2) && range.contains(&address) && self.generation.load(Ordering::SeqCst) == before
    }
}

static SLOT_TABLE: [Slot; SLOTS] = [const {
    Slot {
        is_taken: AtomicBool::new(false),
        generation: AtomicUsize::new(0),
        start: AtomicUsize::new(0),
        end: AtomicUsize::new(0),
        is_truncated: AtomicBool::new(false),
    }
}; SLOTS];

/// The SIGBUS handler that was installed before ours.
static PREVIOUS_HANDLER: OnceLock<libc::sigaction> = OnceLock::new();
static PAGE_BYTES: AtomicUsize = AtomicUsize::new(4096);

/// A read-only map of a regular file that survives the truncation of the file.
#[derive(Debug)]
pub(super) struct GuardedMap {
    map: Mmap,
    slot: &'static Slot,
}

impl GuardedMap {
    /// Maps the first `bytes` of `file`. Returns `None` if the system refuses or too many files are mapped.
    pub(super) fn new(file: &File, bytes: usize) -> Option<Self> {
        install_handler().ok()?;
        let slot = Slot::claim()?;
        // SAFETY: the map is read-only and its users see plain bytes. Another process may change these while they are
        // read; no parser here relies on reading the same byte twice, and the caller checks the file's size and time at
        // the end.
        let map = unsafe { memmap2::MmapOptions::new().len(bytes).map(file) };
        let Ok(map) = map else {
            slot.is_taken.store(false, Ordering::Release);
            return None;
        };
        let page = PAGE_BYTES.load(Ordering::Relaxed);
        let start = map.as_ptr() as usize;
        slot.is_truncated.store(false, Ordering::Relaxed);
        slot.set(start, start.saturating_add(map.len()).next_multiple_of(page));
        // This is only a hint. If the system refuses it, reading still works.
        let _ = map.advise(Advice::Sequential);
        Some(Self { map, slot })
    }

    /// Maps the pages of a range before they are used. Returns false if that fails.
    ///
    /// Requesting one page of each fault-around group is enough. A page beyond the end of the file raises no signal
    /// here.
    pub(super) fn prefetch(&self, range: Range<usize>) -> bool {
        #[cfg(target_os = "linux")]
        {
            for offset in range.step_by(FAULT_AROUND_BYTES) {
                let advised = self.map.advise_range(Advice::PopulateRead, offset, 1);
                // The kernel does not know this advice, or the file cannot be read.
                if advised.is_err() {
                    return false;
                }
            }
            true
        }
        // Other systems cannot prefetch, so only an empty range succeeds.
        #[cfg(not(target_os = "linux"))]
        range.is_empty()
    }

    /// Releases the pages of a range. Touching them again maps them again.
    pub(super) fn release(&self, range: Range<usize>) {
        // SAFETY: the map is shared with the file and never written to, so its pages come back with the file's content,
        // or as zeros where the handler put zeros.
        let _ = unsafe { self.map.unchecked_advise_range(UncheckedAdvice::DontNeed, range.start, range.len()) };
    }

    /// Whether a page beyond the end of the file was touched.
    pub(super) fn was_truncated(&self) -> bool {
        self.slot.is_truncated.load(Ordering::Acquire)
    }
}

impl AsRef<[u8]> for GuardedMap {
    fn as_ref(&self) -> &[u8] {
        &self.map
    }
}

impl Drop for GuardedMap {
    fn drop(&mut self) {
        self.slot.set(0, 0);
        self.slot.is_taken.store(false, Ordering::Release);
    }
}

/// Asks the processor to load the first `BYTES` bytes into its cache. Does nothing if the slice is shorter.
///
/// The length is a const parameter, because the loop takes half as long when the compiler knows it.
pub fn prefetch<const BYTES: usize>(bytes: &[u8]) {
    let Some(ahead) = bytes.first_chunk::<BYTES>() else { return };
    let (cache_lines, _) = ahead.as_chunks::<CACHE_LINE_BYTES>();
    for line in cache_lines {
        let pointer = line.as_ptr();
        // SAFETY: a prefetch has no architectural effect, whatever the pointer; this one is valid.
        #[cfg(target_arch = "x86_64")]
        unsafe {
            std::arch::x86_64::_mm_prefetch::<{ std::arch::x86_64::_MM_HINT_T0 }>(pointer.cast());
        }
        // SAFETY: as above.
        #[cfg(target_arch = "aarch64")]
        unsafe {
            std::arch::asm!("prfm pldl1keep, [{}]", in(reg) pointer, options(nostack, preserves_flags, readonly));
        }
        #[cfg(not(any(target_arch = "x86_64", target_arch = "aarch64")))]
        let _ = pointer;
    }
}

const CACHE_LINE_BYTES: usize = 64;

/// Installs the SIGBUS handler, once for the process.
fn install_handler() -> io::Result<()> {
    static IS_INSTALLED: OnceLock<bool> = OnceLock::new();
    let is_installed = *IS_INSTALLED.get_or_init(|| {
        // SAFETY: sysconf has no preconditions; both sigaction calls get valid, zeroed structures, and the handler only
        // does what a signal handler may: atomics and plain system calls.
        unsafe {
            if let Ok(page) = usize::try_from(libc::sysconf(libc::_SC_PAGESIZE)) {
                PAGE_BYTES.store(page, Ordering::Relaxed);
            }
            let mut action: libc::sigaction = std::mem::zeroed();
            let mut previous: libc::sigaction = std::mem::zeroed();
            if libc::sigaction(libc::SIGBUS, std::ptr::null(), &raw mut previous) != 0 {
                return false;
            }
            let _ = PREVIOUS_HANDLER.set(previous);
            action.sa_sigaction = on_sigbus as *const () as usize;
            action.sa_flags = libc::SA_SIGINFO | libc::SA_ONSTACK;
            libc::sigemptyset(&raw mut action.sa_mask);
            libc::sigaction(libc::SIGBUS, &raw const action, std::ptr::null_mut()) == 0
        }
    });
    if is_installed { Ok(()) } else { Err(io::Error::other("failed to install the SIGBUS handler")) }
}

extern "C" fn on_sigbus(signal: libc::c_int, info: *mut libc::siginfo_t, context: *mut libc::c_void) {
    // SAFETY: the kernel hands a valid siginfo to an SA_SIGINFO handler.
    let fault = unsafe { (*info).si_addr() } as usize;
    let page = PAGE_BYTES.load(Ordering::Relaxed);
    for slot in SLOT_TABLE.iter().filter(|slot| slot.contains(fault)) {
        let start = fault - fault % page;
        // SAFETY: the pages lie inside a live map of this module (its slot is cleared before it is unmapped), so no
        // other memory is replaced; MAP_FIXED swaps them for zeros atomically. The interrupted code sees a changed
        // errno only if this fails, and then the process ends.
        let placed = unsafe {
            libc::mmap(
                start as *mut libc::c_void,
                slot.end.load(Ordering::SeqCst).saturating_sub(start),
                libc::PROT_READ,
                libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED,
                -1,
                0,
            )
        };
        if placed != libc::MAP_FAILED {
            slot.is_truncated.store(true, Ordering::Release);
            return;
        }
    }
    // The fault is not in one of our maps. Call the previous handler, or restore it and let the instruction fault
    // again.
    if let Some(previous) = PREVIOUS_HANDLER.get() {
        if previous.sa_sigaction != libc::SIG_DFL
            && previous.sa_sigaction != libc::SIG_IGN
            && previous.sa_flags & libc::SA_SIGINFO != 0
        {
            // SAFETY: with SA_SIGINFO set, the system recorded a handler with three arguments.
            let handler: extern "C" fn(libc::c_int, *mut libc::siginfo_t, *mut libc::c_void) =
                unsafe { std::mem::transmute(previous.sa_sigaction) };
            return handler(signal, info, context);
        }
        // SAFETY: the structure was filled by sigaction itself.
        unsafe { libc::sigaction(signal, previous, std::ptr::null_mut()) };
    }
}
