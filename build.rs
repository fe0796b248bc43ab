//! Links the debug build of the program to a fixed address.
//!
//! The tests start it thousands of times, and relocating its data would take half of each start. Releases stay
//! position-independent.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    let is = |variable: &str, expected: &str| std::env::var(variable).is_ok_and(|value| value == expected);
    let is_static = std::env::var("CARGO_CFG_TARGET_FEATURE").is_ok_and(|features| features.contains("crt-static"));
    if is("PROFILE", "debug") && is("TARGET", "x86_64-unknown-linux-gnu") && !is_static {
        println!("cargo::rustc-link-arg-bins=-no-pie");
    }
}
