//! Runs a target on all inputs in a directory, for `fuzz/coverage`. The directory must have the name of the target.

use std::panic::catch_unwind;
use std::path::PathBuf;
use std::{env, fs, io};

use veritar_fuzz::Target;

fn main() -> io::Result<()> {
    let directory = PathBuf::from(env::args_os().nth(1).expect("usage: veritar-replay fuzz/corpus/TARGET"));
    let name = directory.file_name().unwrap_or_default().to_string_lossy();
    let Some(target) = Target::named(&name) else {
        eprintln!("skipped {}, because there is no such target", directory.display());
        return Ok(());
    };

    for file in fs::read_dir(&directory)? {
        let path = file?.path();
        let input = fs::read(&path)?;
        // One failure must not hide the coverage of the remaining inputs.
        if catch_unwind(|| (target.property)(&input)).is_err() {
            eprintln!("the property does not hold for {}", path.display());
        }
    }
    Ok(())
}
