//! Runs `veritar_fuzz::cpio_frames`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| veritar_fuzz::cpio_frames(data));
