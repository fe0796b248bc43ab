//! Reading OpenPGP messages, compared with gpg and Sequoia.

mod encryption;
mod gpg_samples;
mod interop;
mod messages;
mod packets;
pub mod signatures;
