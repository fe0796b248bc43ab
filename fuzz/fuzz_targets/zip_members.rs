//! Runs `veritar_fuzz::zip_members`.
#![no_main]

libfuzzer_sys::fuzz_target!(|data: &[u8]| veritar_fuzz::zip_members(data));
