//! Generates OpenPGP keys, and signs and encrypts messages with Sequoia.

use std::time::{Duration, SystemTime};

use sequoia_openpgp::cert::CertBuilder;
use sequoia_openpgp::crypto::{KeyPair, Password, S2K, SessionKey};
use sequoia_openpgp::packet::skesk::{SKESK4, SKESK6};
use sequoia_openpgp::policy::StandardPolicy;
use sequoia_openpgp::serialize::stream::{Encryptor, LiteralWriter, Message, Signer};
use sequoia_openpgp::serialize::{Serialize as _, SerializeInto as _};
use sequoia_openpgp::types::{AEADAlgorithm, HashAlgorithm, SymmetricAlgorithm};
use sequoia_openpgp::{Cert, Packet};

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
        writer = encryptor(writer, SymmetricAlgorithm::AES256, None).build().unwrap();
    }
    let signer = Signer::new(writer, signing_key(cert)).unwrap().creation_time(days_ago(50));
    let writer = change(signer).build().unwrap();
    let mut writer = LiteralWriter::new(writer).build().unwrap();
    std::io::Write::write_all(&mut writer, content).unwrap();
    writer.finalize().unwrap();
    message
}

/// Like `Encryptor::with_passwords` for the passphrase "secret", with a key derivation that is 60 times as fast.
pub fn encryptor(
    mut message: Message<'_>,
    cipher: SymmetricAlgorithm,
    mode: Option<AEADAlgorithm>,
) -> Encryptor<'_, '_> {
    let s2k = S2K::new_iterated(HashAlgorithm::SHA256, 1 << 20).unwrap();
    let key = SessionKey::new(cipher.key_size().unwrap()).unwrap();
    let password = Password::from("secret");
    let packet: Packet = match mode {
        Some(mode) => SKESK6::with_password(cipher, cipher, mode, s2k, &key, &password).unwrap().into(),
        None => SKESK4::with_password(cipher, cipher, s2k, &key, &password).unwrap().into(),
    };
    packet.serialize(&mut message).unwrap();

    let encryptor = Encryptor::with_session_key(message, cipher, key).unwrap();
    match mode {
        Some(mode) => encryptor.aead_algo(mode),
        None => encryptor,
    }
}
