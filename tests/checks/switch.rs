// `run` appends this file to `src/core/lib.rs` in its copy of the sources.
//
// Tests clear the environment of their children. The orders therefore arrive in RLIMIT_LOCKS, which every process
// inherits, and which Linux ignores. The soft limit is the check to switch off. If it is zero, the checks that apply
// are recorded for the test whose number is the hard limit.

/// Is called when the condition of a check is true. Returns whether the check takes effect.
#[expect(unsafe_code, reason = "this crate has no wrapper for system calls")]
#[inline(never)]
pub fn is_on(check: u64) -> bool {
    use std::io::Write as _;

    unsafe extern "C" {
        safe fn getrlimit(resource: i32, limits: &mut [u64; 2]) -> i32;
    }
    const RLIMIT_LOCKS: i32 = 10;
    static ORDERS: std::sync::OnceLock<[u64; 2]> = std::sync::OnceLock::new();
    static RECORDED: std::sync::Mutex<Vec<u64>> = std::sync::Mutex::new(Vec::new());

    let [switched_off, test] = *ORDERS.get_or_init(|| {
        let mut limits = [u64::MAX; 2];
        getrlimit(RLIMIT_LOCKS, &mut limits);
        limits
    });
    if switched_off == 0
        && let Ok(mut recorded) = RECORDED.lock()
        && !recorded.contains(&check)
        && let Ok(mut file) = std::fs::File::options().append(true).open(format!("/tmp/reached-{test}"))
    {
        recorded.push(check);
        let _ = file.write_all(format!("{check}\n").as_bytes());
    }
    check != switched_off
}

/// Wraps a requirement, so that everything meets it while it is switched off.
pub fn demanding<T>(check: u64, is_met: impl Fn(&T) -> bool) -> impl Fn(&T) -> bool {
    move |value| is_met(value) || !is_on(check)
}
