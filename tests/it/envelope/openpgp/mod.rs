//! Reading OpenPGP messages, compared with gpg and Sequoia.

mod encryption;
mod interop;
mod messages;
mod packets;
pub mod signatures;
