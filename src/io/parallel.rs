//! Runs a few tasks in parallel, such as requests to an object store, whose latency that hides.

use std::panic::resume_unwind;
use std::sync::{Mutex, PoisonError};
use std::thread::{Builder, scope};

/// Calls `request` for each item on up to `max_threads` threads, and returns the results in the order of the items.
/// If a request panics, the panic continues in the caller.
pub fn map_in_parallel<T: Sync, R: Send>(items: &[T], max_threads: usize, request: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let items_per_thread = items.len().div_ceil(max_threads.max(1)).max(1);
    let request_all = |batch: &[T]| batch.iter().map(&request).collect::<Vec<R>>();
    run_in_parallel(items.chunks(items_per_thread), request_all).into_iter().flatten().collect()
}

/// Calls `work` for each item on a thread of its own, and returns the results in the order of the items. The caller's
/// thread takes the first item, and any for which the system refuses a thread.
pub fn run_in_parallel<T: Send, R: Send>(items: impl Iterator<Item = T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
    let slots: Vec<Mutex<Option<T>>> = items.map(|item| Mutex::new(Some(item))).collect();
    let run = |slot: &Mutex<Option<T>>| slot.lock().unwrap_or_else(PoisonError::into_inner).take().map(&work);
    scope(|scope| {
        let others = slots.iter().skip(1).map(|slot| Builder::new().spawn_scoped(scope, || run(slot)).ok());
        let threads: Vec<_> = std::iter::once(None).chain(others).collect();
        let results = slots.iter().zip(threads).map(|(slot, thread)| match thread {
            Some(thread) => thread.join().unwrap_or_else(|panic| resume_unwind(panic)),
            None => run(slot),
        });
        results.flatten().collect()
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_are_in_the_order_of_the_items() {
        for (count, max_threads) in [(0, 0), (0, 4), (3, 4), (10, 4), (10, 1)] {
            let items: Vec<u32> = (0..count).collect();
            assert_eq!(map_in_parallel(&items, max_threads, |item| *item), items);
        }
    }
}
