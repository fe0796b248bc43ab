//! Programs written against the released versions of the library, which must keep compiling and working.
//!
//! There is one module for each release. The first uses every item that `cargo doc` showed for that release, and each
//! later one uses what its release added. Each module also compiles against its own release, so it shows what the users
//! of that release could write. If a change breaks a module, repair the library and leave the module as it is.

#![expect(clippy::unwrap_used, clippy::panic, reason = "tests panic to fail")]

#[macro_use]
mod declarations;
mod samples;

mod a481365;
mod d334833e;
mod d4bcdae;
mod r151b9d59;
mod r8ffe22e7;
mod r9724685b;
