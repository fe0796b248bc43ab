//! Tests a certificate from a backup in a TLS handshake. The server uses the certificate and its private key, and the
//! client trusts only the certificate authority from the same backup.

use std::sync::Arc;

use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use rustls::{ClientConfig, ClientConnection, Connection, RootCertStore, ServerConfig, ServerConnection};
use veritar_io::tls_provider;
use veritar_probe::Certificate;

/// Completes a TLS handshake in memory. All arguments are PEM.
///
/// # Errors
/// Returns the reason if the input cannot be parsed, or if the client or server rejects it.
pub(super) fn handshake(certificate: &[u8], key: &[u8], authority: &[u8]) -> Result<(), String> {
    let name = server_name(certificate).ok_or("it has no name that clients accept")?;
    let chain = certificates(certificate)?;
    let key = PrivateKeyDer::from_pem_slice(key).map_err(|_| "its private key cannot be read")?;
    let mut authorities = RootCertStore::empty();
    authorities.add_parsable_certificates(certificates(authority)?);
    exchange(name, chain, key, authorities).map_err(|error| error.to_string())
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, &'static str> {
    CertificateDer::pem_slice_iter(pem).collect::<Result<_, _>>().map_err(|_| "a certificate cannot be read")
}

fn exchange(
    name: ServerName<'static>,
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
    authorities: RootCertStore,
) -> Result<(), rustls::Error> {
    let provider = Arc::new(tls_provider());
    let server = ServerConfig::builder_with_provider(Arc::clone(&provider)).with_safe_default_protocol_versions()?;
    let server = server.with_no_client_auth().with_single_cert(chain, key)?;
    let client = ClientConfig::builder_with_provider(provider).with_safe_default_protocol_versions()?;
    let client = client.with_root_certificates(authorities).with_no_client_auth();
    let mut server = Connection::from(ServerConnection::new(Arc::new(server))?);
    let mut client = Connection::from(ClientConnection::new(Arc::new(client), name)?);
    while client.is_handshaking() || server.is_handshaking() {
        send(&mut client, &mut server)?;
        send(&mut server, &mut client)?;
    }
    Ok(())
}

/// Delivers the pending TLS records of `from` to `to`.
fn send(from: &mut Connection, to: &mut Connection) -> Result<(), rustls::Error> {
    let failed = |error: std::io::Error| rustls::Error::General(error.to_string());
    let mut bytes = Vec::new();
    while from.wants_write() {
        from.write_tls(&mut bytes).map_err(failed)?;
    }
    let mut bytes = bytes.as_slice();
    while !bytes.is_empty() {
        to.read_tls(&mut bytes).map_err(failed)?;
        to.process_new_packets()?;
    }
    Ok(())
}

/// Returns a server name that the certificate is valid for. A wildcard is replaced with an arbitrary label.
fn server_name(certificate: &[u8]) -> Option<ServerName<'static>> {
    let certificate = Certificate::from_pem(certificate)?;
    certificate.alt_names().iter().find_map(|name| {
        // Each name has a type prefix, as in `DNS:example.com`.
        let (_, name) = name.split_once(':')?;
        ServerName::try_from(name.replacen('*', "any", 1)).ok()
    })
}
