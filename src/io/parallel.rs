//! Runs several requests in parallel, which hides the latency of an object store.

use std::panic::resume_unwind;

/// Calls `request` for each item on up to `max_threads` threads, and returns the results in the order of the items.
/// If a request panics, the panic continues in the caller.
pub fn map_in_parallel<T: Sync, R: Send>(items: &[T], max_threads: usize, request: impl Fn(&T) -> R + Sync) -> Vec<R> {
    let items_per_thread = items.len().div_ceil(max_threads.max(1)).max(1);
    let request_all = |batch: &[T]| batch.iter().map(&request).collect::<Vec<R>>();
    std::thread::scope(|scope| {
        let batches = items.chunks(items_per_thread);
        let threads: Vec<_> = batches.map(|batch| scope.spawn(move || request_all(batch))).collect();
        threads.into_iter().flat_map(|thread| thread.join().unwrap_or_else(|panic| resume_unwind(panic))).collect()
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
