//! Checks private keys and certificates with the probes `private-key` and `certificate`, and compares them.
//!
//! ```text
//!  file ──► pem ──► der ──┬─► private_key ──► PublicHalf ───┐
//!                         └─► certificate ──► Certificate ──┴─► pair: check_key, check_issuer ──► PairCheck
//! ```
//! No private key leaves the probes. Other members are compared with its *public half*, the matching public key. Only
//! `decryption` returns a private key, so that a key file can be rewritten without encryption.

mod certificate;
mod certificate_probe;
mod content_type;
mod decryption;
mod der;
mod members;
mod name;
mod oid;
mod pair;
mod pem;
mod private_key;
mod private_key_probe;
mod public_key;
mod rsa_numbers;
mod signature;

pub use certificate::Certificate;
pub(crate) use certificate_probe::CERTIFICATE;
pub(crate) use decryption::{DecryptionError, decrypt_pkcs8, decrypt_traditional};
pub use members::{check_directories, check_issued};
pub(crate) use pair::MAX_SIGNATURE_CHECKS;
pub use pair::{PairCheck, check_issuer, check_key};
pub use private_key::PublicHalf;
pub(crate) use private_key::is_intact_private_key;
pub(crate) use private_key_probe::PRIVATE_KEY;
