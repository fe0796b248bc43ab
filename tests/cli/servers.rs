//! Connects to servers with self-signed certificates, and through a proxy.

use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::TcpListener;
use std::sync::{Arc, mpsc};

use rcgen::{BasicConstraints, CertificateParams, IsCa, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use support::shell::Shell;

/// Answers one request, and returns its first line. Only GET succeeds.
fn answer(mut stream: impl Read + Write, content: &[u8]) -> std::io::Result<String> {
    let mut reader = BufReader::new(&mut stream);
    let head: Vec<String> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
    let length = head.iter().find_map(|line| line.strip_prefix("Content-Length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let request = head.into_iter().next().unwrap_or_default();
    let is_found =
        request.starts_with("GET") && !request.contains(".tgz.") && !request.to_lowercase().contains("sha256");
    let (status, body) = if is_found { (200, content) } else { (404, &[][..]) };
    write!(stream, "HTTP/1.1 {status} -\r\nConnection: close\r\nContent-Length: {}\r\n\r\n", body.len())?;
    stream.write_all(body).and_then(|()| stream.flush()).map(|()| request)
}

/// Starts a server with a certificate like that of `openssl req -x509`. Returns its port and that certificate.
fn self_signed_server(name: &str, last_year: i32, content: Vec<u8>) -> (u16, String) {
    let mut params = CertificateParams::new([name.to_owned()]).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
    let key = KeyPair::generate().unwrap();
    let certificate = params.self_signed(&key).unwrap();
    let key = PrivateKeyDer::try_from(key.serialize_der()).unwrap();
    let config = Arc::new(
        ServerConfig::builder_with_provider(Arc::new(veritar_io::tls_provider()))
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate.der().clone()], key)
            .unwrap(),
    );

    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    std::thread::spawn(move || {
        for socket in listener.incoming().flatten() {
            let _ = answer(StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), socket), &content);
        }
    });
    (port, certificate.pem())
}

#[test]
fn only_the_named_self_signed_certificate_is_trusted() {
    let shell = Shell::new("seq 999 > data");
    let (_, another) = self_signed_server("127.0.0.1", 2099, Vec::new());
    for (name, last_year, is_named, refusal) in [
        ("127.0.0.1", 2099, true, ""),
        ("127.0.0.1", 2099, false, "self-signed"),
        ("127.0.0.1", 2020, true, "expired"),
        ("other.example", 2099, true, "another name"),
    ] {
        let (port, own) = self_signed_server(name, last_year, Vec::new());
        shell.write("named.pem", if is_named { own.as_bytes() } else { another.as_bytes() });
        let output = shell.ok(&format!(
            "SSL_CERT_FILE=named.pem veritar backup command --unencrypted --name site --to $(mktemp -d -p .) --path data --ping https://127.0.0.1:{port}/a 2>&1"
        ));
        assert!(output.contains(refusal) && output.contains("ping to") != refusal.is_empty(), "{output}");
    }
}

#[test]
fn a_store_may_have_a_self_signed_certificate() {
    let shell = Shell::new("seq 999 > data; mkdir .aws; printf '[default]\\nca_bundle = named.pem\\n' > config");
    let (port, own) = self_signed_server("127.0.0.1", 2099, shell.ok("tar -c data").into_bytes());
    shell.write("named.pem", own.as_bytes());
    for setting in ["AWS_CA_BUNDLE=named.pem", "AWS_CA_BUNDLE= AWS_CONFIG_FILE=config"] {
        let url = format!("https://127.0.0.1:{port}/t0ken/a.tgz");
        let log =
            shell.ok(&format!("{setting} VERITAR_LOG=debug veritar verify --allow-unknown {url} 2>&1 > /dev/null"));
        assert!(log.contains("verifying") && !log.contains("t0ken"), "{log}");
    }
}

#[test]
fn a_failure_reaches_a_monitor_for_get_behind_a_proxy() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let proxy = listener.local_addr().unwrap();
    let unreachable = TcpListener::bind("127.0.0.1:0").unwrap().local_addr().unwrap();
    let (sender, requests) = mpsc::channel();
    std::thread::spawn(move || {
        listener.incoming().flatten().try_for_each(|socket| sender.send(answer(socket, b"OK").unwrap()))
    });

    let (_, output, _) = Shell::new("mkdir b").run(&format!(
        "no_proxy= NO_PROXY= http_proxy=http://{proxy} HTTP_PROXY=http://{proxy} veritar backup command --unencrypted --name site --to b --ping http://{unreachable}/a -- false 2>&1"
    ));
    assert!(output.contains("false") && !output.contains("ping to"), "{output}");
    assert_eq!(requests.iter().nth(3).unwrap(), format!("GET http://{unreachable}/a/fail HTTP/1.1"));
}

#[test]
fn no_result_is_reused_if_the_server_does_not_say_when_a_file_changes() {
    let shell = Shell::new("");
    let dump = shell.ok(&format!("gzip -dc {}/good/shop.sql.gz", support::corpus().display()));
    let content = Arc::new(std::sync::Mutex::new(dump.clone()));
    let served = Arc::clone(&content);
    let server = support::http::StandIn::start(move |request| {
        match request.contains("shop.sql.") || !request.contains("shop.sql") {
            true => (404, String::new()),
            false => (200, served.lock().unwrap().clone()),
        }
    });
    let audit = format!("veritar audit {}/shop.sql --results results", server.url);
    // Without a time, the audit is undecided, but the dump passes.
    assert!(shell.fails(&audit, 3, &[]).contains("intact"));
    *content.lock().unwrap() = dump.replace("bread", "br\0ad");
    shell.fails(&audit, 1, &[]);
}
