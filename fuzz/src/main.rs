//! The program for libFuzzer, which `fuzz/run` builds and starts.
//!
//! `VERITAR_FUZZ_TARGET` selects the target. Without that variable, the program prints the names of all targets. If
//! `VERITAR_FUZZ_SEEDS` names a directory, the program only writes the seeds of the target into it.
#![no_main]

use std::path::Path;
use std::sync::LazyLock;
use std::{env, fs, process};

use veritar_fuzz::{TARGETS, Target, input_name};

static TARGET: LazyLock<&'static Target> = LazyLock::new(selected_target);

libfuzzer_sys::fuzz_target!(init: prepare(), |data: &[u8]| (TARGET.property)(data));

fn prepare() {
    let target = *TARGET;
    if let Some(directory) = env::var_os("VERITAR_FUZZ_SEEDS") {
        for seed in target.seeds() {
            let path = Path::new(&directory).join(input_name(&seed));
            fs::write(path, seed).expect("the directory for the seeds can be written");
        }
        process::exit(0);
    }
}

fn selected_target() -> &'static Target {
    let Ok(name) = env::var("VERITAR_FUZZ_TARGET") else {
        for target in TARGETS {
            println!("{}", target.name);
        }
        process::exit(0);
    };
    let Some(target) = Target::named(&name) else {
        eprintln!("there is no fuzz target `{name}`; fuzz/README.md lists the targets");
        process::exit(2);
    };
    target
}
