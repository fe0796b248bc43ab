//! Runs `veritar_fuzz::par2`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| veritar_fuzz::par2(data));
