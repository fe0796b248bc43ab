//! Runs `veritar_fuzz::salvage`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| veritar_fuzz::salvage(data));
