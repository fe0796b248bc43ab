//! Runs `veritar_fuzz::age`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| veritar_fuzz::age(data));
