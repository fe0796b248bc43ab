//! Generates OpenPGP keys, and signs messages with Sequoia.

use std::time::{Duration, SystemTime};

use sequoia_openpgp::Cert;
use sequoia_openpgp::cert::CertBuilder;
use sequoia_openpgp::crypto::KeyPair;
use sequoia_openpgp::policy::StandardPolicy;
use sequoia_openpgp::serialize::SerializeInto as _;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message, Signer};

pub fn days_ago(days: u64) -> SystemTime {
    SystemTime::now() - Duration::from_secs(days * 86_400)
}

pub fn cert(user: &str) -> CertBuilder<'_> {
    CertBuilder::general_purpose(Some(user)).set_creation_time(days_ago(100))
}

pub fn generate(builder: CertBuilder<'_>) -> Cert {
    builder.generate().unwrap().0
}

pub fn public(cert: &Cert) -> Vec<u8> {
    cert.to_vec().unwrap()
}

pub fn signing_key(cert: &Cert) -> KeyPair {
    let policy = StandardPolicy::new();
    let valid = cert.keys().unencrypted_secret().with_policy(&policy, days_ago(50)).for_signing().next().unwrap();
    valid.key().clone().into_keypair().unwrap()
}

/// A signed message; encrypted with the passphrase "secret" if `is_encrypted`.
pub fn message(
    content: &[u8],
    cert: &Cert,
    is_encrypted: bool,
    change: impl FnOnce(Signer<'_>) -> Signer<'_>,
) -> Vec<u8> {
    let mut message = Vec::new();
    let mut writer = Message::new(&mut message);
    if is_encrypted {
        writer = Encryptor::with_passwords(writer, Some("secret")).build().unwrap();
    }
    let signer = Signer::new(writer, signing_key(cert)).unwrap().creation_time(days_ago(50));
    let writer = change(signer).build().unwrap();
    let mut writer = LiteralWriter::new(writer).build().unwrap();
    std::io::Write::write_all(&mut writer, content).unwrap();
    writer.finalize().unwrap();
    message
}
