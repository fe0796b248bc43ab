//! The entry point of the veritar program. All of its logic is in [`veritar::cli`].

use std::process::ExitCode;

fn main() -> ExitCode {
    veritar::cli::run(std::env::args_os())
}
