//! Messages of every common kind, which the installed gpg writes once for all tests.

use std::collections::BTreeMap;
use std::sync::OnceLock;

use support::launch::tool;
use support::openpgp::{Gpg, noise};
use support::program;
use veritar_testkit::tarball::Tarball;

/// The name of each message and the options that write it. The passphrase is `secret`, and the key is that of `A`.
///
/// gpg reads the content from a pipe if the name ends with `pipe`. It cannot write definite lengths then.
const MESSAGES: &[(&str, &str)] = &[
    ("hidden-recipient", "--encrypt --hidden-recipient A"),
    ("key", "--encrypt --recipient A"),
    ("key-and-passphrase", "--encrypt --recipient A --symmetric"),
    ("key-pipe", "--encrypt --recipient A"),
    ("key-signed", "--encrypt --recipient A --sign"),
    ("signed-only", "--sign"),
    ("3des", "--symmetric --cipher-algo 3DES"),
    ("aes128", "--symmetric --cipher-algo AES128"),
    ("twofish", "--symmetric --cipher-algo TWOFISH"),
    ("armor", "--symmetric --armor"),
    ("bzip2", "--symmetric --compress-algo BZIP2"),
    ("zip", "--symmetric --compress-algo ZIP"),
    ("zlib", "--symmetric --compress-algo ZLIB"),
    ("uncompressed", "--symmetric --compress-level 0"),
    ("uncompressed-pipe", "--symmetric --compress-level 0"),
    ("passphrase", "--symmetric --s2k-digest-algo SHA1"),
    ("passphrase-pipe", "--symmetric"),
    ("no-mdc", "--symmetric --rfc2440 --cipher-algo AES256"),
    ("rfc4880", "--symmetric --rfc4880 --cipher-algo AES256"),
    ("s2k-simple", "--symmetric --s2k-mode 0"),
    ("s2k-salted", "--symmetric --s2k-mode 1"),
    ("s2k-sha512", "--symmetric --s2k-digest-algo SHA512"),
];

/// Enough octets that the key derivation does not count as weak, and few enough for quick tests.
pub(super) const S2K_OCTETS: &str = "1048576";

pub(super) struct GpgSamples {
    /// The content of every message, with the file name `plain.tar`.
    pub plain: Vec<u8>,
    pub public_key: Vec<u8>,
    /// It is protected with the passphrase `secret`.
    pub secret_key: Vec<u8>,
    pub messages: BTreeMap<&'static str, Vec<u8>>,
}

impl GpgSamples {
    /// Returns `None` if gpg is not installed.
    pub(super) fn get() -> Option<&'static Self> {
        static SAMPLES: OnceLock<GpgSamples> = OnceLock::new();
        program("gpg").then(|| SAMPLES.get_or_init(|| Self::write(&Gpg::start().unwrap())))
    }

    fn write(gpg: &Gpg) -> Self {
        // The compressed messages have more than 512 bytes, so that gpg writes them with partial lengths.
        let plain = Tarball::default().file("noise", &noise(500)).file("text", &[b'a'; 70_000]).end();
        let file = gpg.home.path().join("plain.tar");
        std::fs::write(&file, &plain).unwrap();
        gpg.run(&["--quick-generate-key", "A", "future-default", "default", "never"]);

        let message = |name: &str, options: &str| {
            let input = if name.ends_with("pipe") { "cat plain.tar | \"$@\"" } else { "\"$@\" plain.tar" };
            let mut command = tool("sh");
            command.args(["-c", input, "sh", "gpg", "--homedir"]).arg(gpg.home.path()).current_dir(gpg.home.path());
            command.args(["--batch", "--no-options", "--pinentry-mode", "loopback", "--passphrase", "secret"]);
            command.args(["--s2k-count", S2K_OCTETS, "--output", "-"]).args(options.split(' '));
            let output = command.output().unwrap();
            assert!(output.status.success(), "{name}: {}", String::from_utf8_lossy(&output.stderr));
            output.stdout
        };
        Self {
            plain,
            public_key: gpg.run(&["--armor", "--export"]),
            secret_key: gpg.run(&["--armor", "--export-secret-keys"]),
            messages: MESSAGES.iter().map(|(name, options)| (*name, message(name, options))).collect(),
        }
    }
}
