//! Opens the header with an identity or a passphrase. Only the kind of secret that the header needs is requested,
//! because a request for passphrases may prompt the user.

use std::io::{self, BufReader, Chain, Cursor, Read as _};

use age::secrecy::SecretString;
use age::stream::StreamReader;
use age::{DecryptError, Decryptor, Identity};
use veritar_core::{Limits, Secret, SecretProvider, UsedSecret, code};

use super::header::{Header, Problem};
use super::input::SharedInput;

/// scrypt needs this much memory for each unit of its cost, with the parameters of age.
pub(super) const SCRYPT_BLOCK_BYTES: u64 = 1024;

/// Yields the decrypted payload.
pub(super) type PayloadReader = StreamReader<Chain<Cursor<Vec<u8>>, BufReader<SharedInput>>>;

/// The decrypted payload, or the reason why the header could not be opened.
type Unlocked = Result<PayloadReader, Problem>;

/// Finds the key and authenticates the header. Nothing is read from `input` yet, which must be at the first chunk.
///
/// # Errors
/// Secrets could not be read.
pub(super) fn unlock(
    header: &Header,
    input: &SharedInput,
    secrets: &mut dyn SecretProvider,
    limits: &Limits,
) -> io::Result<Unlocked> {
    if let Some(work_factor) = header.work_factor {
        let memory = SCRYPT_BLOCK_BYTES.saturating_mul(2_u64.saturating_pow(work_factor.into()));
        if memory > limits.argon2_bytes {
            let message = format!(
                "scrypt with work factor {work_factor} needs {memory} bytes of memory; --limit argon2-bytes={memory} \
                 allows it"
            );
            return Ok(Err(Problem::new(&code::LIMIT_REACHED, 0, message)));
        }
        // The library would abort the process if its allocation failed.
        let mut trial = Vec::<u8>::new();
        if trial.try_reserve_exact(veritar_core::to_usize(memory)).is_err() {
            let message = format!(
                "scrypt needs {memory} bytes of memory, which the system refuses; raise the memory limit of the process"
            );
            return Ok(Err(Problem::new(&code::LIMIT_REACHED, 0, message)));
        }
        drop(std::hint::black_box(trial));
        return try_passphrases(header, input, secrets, (work_factor, memory), limits);
    }
    if header.supported_types.is_empty() {
        let message = format!("the file has no recipient of a supported type{}", other_recipients(header));
        return Ok(Err(Problem::new(&code::AGE_UNSUPPORTED, 0, message)));
    }
    let files = secrets.secret_keys()?;
    let unlocked = try_identities(header, input, &files);
    let opens = |file: &&Secret| attempt(header, input, &identities_in(file).collect::<Vec<_>>()).is_some();
    if unlocked.is_ok()
        && let Some(file) = files.iter().find(|file| files.len() == 1 || opens(file))
    {
        secrets.note_used(UsedSecret::key_file(file));
    }
    Ok(unlocked)
}

/// Charges the `memory` of each key that is derived to the budget, because every member of an archive can ask for one.
fn try_passphrases(
    header: &Header,
    input: &SharedInput,
    secrets: &mut dyn SecretProvider,
    (work_factor, memory): (u8, u64),
    limits: &Limits,
) -> io::Result<Unlocked> {
    let mut known = secrets.passphrases()?.into_iter();
    let mut count = 0_usize;
    let mut has_other_encoding = false;
    loop {
        // If none of the known passphrases fits, the provider may prompt the user for more.
        let next = match known.next() {
            Some(passphrase) => Some(passphrase),
            None => secrets.another_passphrase("")?,
        };
        let Some(passphrase) = next else { break };
        count = crate::count_passphrase(count, &passphrase);
        let Ok(text) = str::from_utf8(passphrase.reveal()) else {
            has_other_encoding = true;
            continue;
        };

        limits.budget().add_work(memory);
        let mut identity = age::scrypt::Identity::new(SecretString::from(text));
        // The caller has applied the limit. The crate's own limit would depend on the speed of the machine.
        identity.set_max_work_factor(work_factor);
        if let Some(unlocked) = attempt(header, input, &[Box::new(identity)]) {
            secrets.note_used(UsedSecret::passphrase(&passphrase, memory));
            return Ok(unlocked);
        }
    }

    let (code, problem) = match count {
        0 => (&code::AGE_SECRET_MISSING, "no passphrase given".to_owned()),
        _ if has_other_encoding => (&code::AGE_SECRET_WRONG, "a passphrase that is not UTF-8 was not tried".to_owned()),
        1 => (&code::AGE_SECRET_WRONG, "wrong passphrase".to_owned()),
        _ => (&code::AGE_SECRET_WRONG, format!("all {count} passphrases are wrong")),
    };
    Ok(Err(Problem::new(code, 0, format!("the archive is encrypted with age; {problem}"))))
}

fn try_identities(header: &Header, input: &SharedInput, files: &[Secret]) -> Unlocked {
    let identities: Vec<_> = files.iter().flat_map(identities_in).collect();
    if let Some(unlocked) = attempt(header, input, &identities) {
        return unlocked;
    }

    let (code, problem) = match identities.len() {
        0 if files.is_empty() => (&code::AGE_SECRET_MISSING, "no identity given".to_owned()),
        0 => (&code::AGE_SECRET_MISSING, "the given files contain no supported age identity".to_owned()),
        1 => (&code::AGE_SECRET_WRONG, "the given identity does not open it".to_owned()),
        count => (&code::AGE_SECRET_WRONG, format!("none of the {count} given identities opens it")),
    };
    Err(Problem::new(code, 0, format!("the archive is encrypted with age; {problem}{}", other_recipients(header))))
}

/// Returns the end of a message that names the unsupported recipients. It is empty if there are none.
fn other_recipients(header: &Header) -> String {
    if header.other_types.is_empty() {
        return String::new();
    }
    format!(
        "; for recipients of type {}, run `age --decrypt --identity KEY FILE | veritar verify -`",
        header.other_types.join(", ")
    )
}

/// Tries `identities` on the header. Returns `None` if none of them fits.
fn attempt(header: &Header, input: &SharedInput, identities: &[Box<dyn Identity>]) -> Option<Unlocked> {
    let file = Cursor::new(header.bytes.clone()).chain(BufReader::new(input.clone()));
    let identities = identities.iter().map(AsRef::as_ref);
    let (code, message) = match Decryptor::new_buffered(file).and_then(|decryptor| decryptor.decrypt(identities)) {
        Ok(reader) => return Some(Ok(reader)),
        Err(DecryptError::NoMatchingKeys | DecryptError::DecryptionFailed) => return None,
        Err(DecryptError::InvalidMac) => (&code::AGE_INTEGRITY, "the header fails its authentication"),
        Err(DecryptError::InvalidHeader) => (&code::AGE_MALFORMED, "a recipient in the header is not valid"),
        Err(_) => (&code::AGE_UNSUPPORTED, "the header uses parameters that are not supported"),
    };
    Some(Err(Problem::new(code, 0, message)))
}

/// Whether a key file has an age identity of a supported type.
pub fn has_age_identity(file: &Secret) -> bool {
    identities_in(file).next().is_some()
}

/// Yields the identities in a file, which has one on each line. All other lines are skipped, such as comments and
/// OpenPGP keys. The crate zeroes an identity when it is dropped.
fn identities_in(file: &Secret) -> impl Iterator<Item = Box<dyn Identity>> {
    let lines = file.reveal().split(|byte| matches!(byte, b'\n' | b'\r'));
    lines.filter_map(|line| parse_identity(str::from_utf8(line.trim_ascii()).ok()?))
}

fn parse_identity(line: &str) -> Option<Box<dyn Identity>> {
    if let Ok(identity) = line.parse::<age::x25519::Identity>() {
        return Some(Box::new(identity));
    }
    Some(Box::new(line.parse::<age::pq::Identity>().ok()?))
}
