//! Sets `allows_weak_s2k` for the tests. No profile that inherits from `release` gets it, whatever its settings.

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-check-cfg=cfg(allows_weak_s2k)");
    if std::env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        println!("cargo::rustc-cfg=allows_weak_s2k");
    }
}
