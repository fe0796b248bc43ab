//! Rule files, the built-in rule sets and the extraction check.

pub mod builtin;
mod common_names;
mod extraction;
mod features;
pub mod files;
mod real_programs;
mod roots;
