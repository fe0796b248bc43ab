//! Runs the `openssl` program, which makes keys and certificates for the tests and checks them.

use std::path::PathBuf;
use std::process::Stdio;

use support::launch::tool;
use support::{program, root};
use veritar_probe::{Certificate, Evidence, ProbeResult, ProbeSettings, PublicHalf};

use super::run_probe;

pub use super::fact as facts;

/// `openssl` with a temporary working folder.
pub struct Openssl(tempfile::TempDir);

pub struct Output {
    pub success: bool,
    /// Standard output and standard error.
    pub text: String,
    pub stdout: Vec<u8>,
}

impl Openssl {
    /// `None` if it is not installed, with a message that names the skipped test.
    pub fn new() -> Option<Self> {
        program("openssl").then(|| Self(tempfile::tempdir().unwrap()))
    }

    /// Runs `openssl` with arguments separated by spaces. `~` stands for a space in an argument.
    pub fn try_run(&self, arguments: &str) -> Output {
        let arguments = arguments.split_whitespace().map(|argument| argument.replace('~', " "));
        let output = tool("openssl")
            .args(arguments)
            .current_dir(self.0.path())
            .env("OPENSSL_CONF", "/dev/null")
            .stdin(Stdio::null())
            .output()
            .unwrap();
        let text = [&output.stdout[..], &output.stderr[..]].concat();
        let text = String::from_utf8_lossy(&text).into_owned();
        Output { success: output.status.success(), text, stdout: output.stdout }
    }

    /// Runs `openssl`, which must succeed, and returns its standard output.
    pub fn run(&self, arguments: &str) -> Vec<u8> {
        let output = self.try_run(arguments);
        assert!(output.success, "openssl {arguments}: {}", output.text);
        output.stdout
    }

    pub fn read(&self, name: &str) -> Vec<u8> {
        std::fs::read(self.0.path().join(name)).unwrap_or_else(|error| panic!("{name}: {error}"))
    }

    pub fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        std::fs::write(self.0.path().join(name), bytes).unwrap();
    }

    /// Makes a key `name`.key with a certificate `name`.crt, self-signed or issued by the CA `issuer`.
    pub fn certificate(&self, name: &str, key: &str, subject: &str, extensions: &str, issuer: Option<&str>) {
        self.certificate_signed(name, key, subject, extensions, issuer, "-sha256");
    }

    pub fn certificate_signed(
        &self,
        name: &str,
        key: &str,
        subject: &str,
        extensions: &str,
        issuer: Option<&str>,
        options: &str,
    ) {
        self.run(&format!("genpkey {key} -out {name}.key"));
        self.certify(name, subject, extensions, issuer, options);
    }

    /// Makes a certificate for an existing key.
    pub fn certify(&self, name: &str, subject: &str, extensions: &str, issuer: Option<&str>, options: &str) {
        self.write("request.conf", "[req]\ndistinguished_name = dn\n[dn]\n");
        self.write(&format!("{name}.ext"), extensions);
        self.run(&format!("req -new -config request.conf -key {name}.key -subj {subject} -out {name}.csr -sha256"));
        let signer = match issuer {
            None => format!("-signkey {name}.key"),
            Some(issuer) => format!("-CA {issuer}.crt -CAkey {issuer}.key"),
        };
        self.run(&format!(
            "x509 -req -in {name}.csr {signer} -extfile {name}.ext -days 400 -set_serial 0x1F2E3D4C {options} \
             -out {name}.crt"
        ));
    }
}

/// Reads a committed key or certificate.
pub fn fixture(name: &str) -> Vec<u8> {
    let path: PathBuf = root().join("tests/data/parts/pki").join(name);
    std::fs::read(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

pub fn key(content: &[u8]) -> ProbeResult {
    run_probe("private-key", "key.pem", content, &ProbeSettings::new(), None)
}

pub fn certificate(content: &[u8]) -> ProbeResult {
    run_probe("certificate", "cert.pem", content, &ProbeSettings::new(), None)
}

/// The public half of a private key, from the evidence.
pub fn public_half(result: &ProbeResult) -> &PublicHalf {
    let mut halves = result.evidence.iter().filter_map(|evidence| match evidence {
        Evidence::PrivateKey(half) => Some(half),
        _ => None,
    });
    halves.next().expect("evidence of a private key")
}

/// The certificates, from the evidence.
pub fn chain(result: &ProbeResult) -> &[Certificate] {
    let mut chains = result.evidence.iter().filter_map(|evidence| match evidence {
        Evidence::Certificates(certificates) => Some(&certificates[..]),
        _ => None,
    });
    chains.next().unwrap_or_default()
}

/// The value of a fact that is reported once.
pub fn fact<'a>(result: &'a ProbeResult, name: &str) -> &'a str {
    match facts(result, name)[..] {
        [value] => value,
        ref values => panic!("{name} is {values:?} in {:?}", result.facts()),
    }
}

/// Decodes the first PEM block with an independent base64 decoder.
pub fn decode_pem(pem: &[u8]) -> Vec<u8> {
    use base64::Engine as _;
    let text = std::str::from_utf8(pem).unwrap();
    let body: String = text.lines().filter(|line| !line.starts_with('-') && !line.contains(':')).collect();
    base64::engine::general_purpose::STANDARD.decode(body).unwrap()
}

/// All copies with one bit flipped: the byte, the bit and the copy.
pub fn bit_flips(bytes: &[u8]) -> impl Iterator<Item = (usize, u8, Vec<u8>)> + '_ {
    (0..bytes.len()).flat_map(move |at| {
        (0..8).map(move |bit| {
            let mut flipped = bytes.to_vec();
            flipped[at] ^= 1 << bit;
            (at, bit, flipped)
        })
    })
}
