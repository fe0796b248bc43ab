//! The files that ship with the program: documentation, examples and packaging.

mod declarations;
mod docs;
pub mod examples;
mod instructions;
mod packaging;
mod stored_data;
mod installation;
