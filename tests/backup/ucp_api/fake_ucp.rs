//! A fake UCP: an HTTPS server with the documented backup API, which checks every request.

use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use support::http::{self, RawRequest};
use veritar_io::tls_provider;

pub const TOKEN: &str = "8c28a72d-6f42-4953-9b36-658ad26ebb25";
pub const NODE: &str = "ucp-node-ubuntu-0";
pub const ID: &str = "0d0525dd-948a-41b4-9f25-c6b4cd6d9fe4";

/// A received request.
#[derive(Debug, Clone)]
pub struct Request {
    pub method: String,
    pub path: String,
    pub head: String,
    pub body: Vec<u8>,
}

impl Request {
    pub fn is(&self, method: &str, path: &str) -> bool {
        self.method == method && self.path == path
    }

    pub fn json(&self) -> serde_json::Value {
        serde_json::from_slice(&self.body).unwrap()
    }
}

#[derive(Debug, Clone)]
pub enum Reply {
    /// A valid response.
    Json(u16, String),
    /// These bytes, then the connection is closed with close_notify.
    Raw(Vec<u8>),
    /// These bytes, then the connection is closed without close_notify.
    Cut(Vec<u8>),
    /// The connection is reset.
    Reset,
    /// No response for this long.
    Hang(Duration),
    /// One byte every 50 ms, forever.
    Trickle,
    /// A body that never ends.
    Endless,
}

impl Reply {
    pub fn status(status: u16, body: &str) -> Self {
        Self::Json(status, body.to_owned())
    }
}

/// Lets a test replace replies; `None` uses that of [`Ucp`].
pub type Hook = Box<dyn FnMut(&Request, &mut Ucp) -> Option<Reply> + Send>;

/// The state behind the API.
pub struct Ucp {
    pub version: &'static str,
    /// Written to [`directory`](Self::directory) when a backup is complete.
    pub archive: Vec<u8>,
    /// The directory behind the host path.
    pub directory: PathBuf,
    /// Requests for the state of a backup before it is complete.
    pub polls: usize,
    pub backups: Vec<serde_json::Value>,
    pub requests: Vec<Request>,
}

impl Ucp {
    /// Counts the requests of one kind.
    pub fn count(&self, method: &str, path: &str) -> usize {
        self.requests.iter().filter(|request| request.is(method, path)).count()
    }

    pub fn backup_info(file_name: &str, state: &str, error: &str) -> serde_json::Value {
        let completed = if state == "IN_PROGRESS" { "0001-01-01T00:00:00Z" } else { "2019-04-10T21:56:01.184Z" };
        serde_json::json!({
            "id": ID, "encrypted": false, "fileName": file_name, "logFileName": "", "backupPath": "/secure-location",
            "backupState": state, "nodeLocation": NODE, "shortError": error,
            "created_at": "2019-04-10T21:55:53.775Z", "completed_at": completed,
        })
    }

    /// Starts a backup, and checks its parameters.
    pub fn start_backup(&mut self, request: &Request) -> Reply {
        let parameters = request.json();
        let parameters = parameters.as_object().unwrap();
        let known = ["passphrase", "noPassphrase", "fileName", "includeLogs", "logFileName", "hostPath"];
        if let Some(unknown) = parameters.keys().find(|key| !known.contains(&key.as_str())) {
            return Reply::status(400, &format!("{{\"message\":\"unknown field {unknown}\"}}"));
        }
        let is_encrypted = parameters.contains_key("passphrase");
        if is_encrypted == parameters.get("noPassphrase").is_some_and(|no| no == true) {
            return Reply::status(400, "{\"message\":\"either passphrase or noPassphrase\"}");
        }
        if self.backups.iter().any(|one| one["backupState"] == "IN_PROGRESS") {
            return Reply::status(500, "{\"message\":\"another backup is in progress\"}");
        }
        let mut described = Self::backup_info(parameters["fileName"].as_str().unwrap(), "IN_PROGRESS", "");
        described["encrypted"] = is_encrypted.into();
        described["backupPath"] = parameters["hostPath"].clone();
        self.backups.push(described);
        Reply::Json(200, format!("{{\"backupId\":\"{ID}\"}}"))
    }

    /// Completes the running backup.
    pub fn finish_backup(&mut self) {
        let running = self.backups.iter_mut().find(|one| one["backupState"] == "IN_PROGRESS").unwrap();
        running["backupState"] = "SUCCESS".into();
        running["completed_at"] = "2019-04-10T21:56:01.184Z".into();
        std::fs::write(self.directory.join(running["fileName"].as_str().unwrap()), &self.archive).unwrap();
    }

    fn reply(&mut self, request: &Request) -> Reply {
        match (request.method.as_str(), request.path.as_str()) {
            ("GET", "/version") => Reply::Json(200, format!("{{\"Version\":\"ucp/{}\"}}", self.version)),
            ("GET", "/api/ucp/backups") => {
                let list = (!self.backups.is_empty()).then_some(&self.backups);
                Reply::Json(200, serde_json::to_string(&list).unwrap())
            }
            ("POST", "/api/ucp/backup") => self.start_backup(request),
            ("GET", path) if path == format!("/api/ucp/backup/{ID}") => {
                if self.count("GET", path) > self.polls {
                    self.finish_backup();
                }
                Reply::Json(200, self.backups.last().unwrap().to_string())
            }
            _ => Reply::status(404, "{\"message\":\"not found\"}"),
        }
    }
}

/// A running server.
pub struct FakeServer {
    pub url: String,
    pub ca: Vec<u8>,
    pub ucp: Arc<Mutex<Ucp>>,
}

/// The certificate of a server, and its CA.
pub struct Identity {
    /// The CA certificate in PEM.
    pub ca: String,
    pub certificate: CertificateDer<'static>,
    pub key: KeyPair,
}

impl Identity {
    /// A certificate for `names`, issued by a new CA.
    pub fn issued(names: &[&str], ca_name: &str) -> Self {
        let (params, ca_key) = (ca_params(&[], ca_name), KeyPair::generate().unwrap());
        let ca = params.self_signed(&ca_key).unwrap().pem();
        let issuer = Issuer::new(params, ca_key);
        let key = KeyPair::generate().unwrap();
        let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
        let certificate = CertificateParams::new(names).unwrap().signed_by(&key, &issuer).unwrap();
        Self { ca, certificate: certificate.der().clone(), key }
    }

    /// A CA certificate that the server uses as its own.
    pub fn self_signed(names: &[&str]) -> Self {
        let key = KeyPair::generate().unwrap();
        let certificate = ca_params(names, "ucp").self_signed(&key).unwrap();
        Self { ca: certificate.pem(), certificate: certificate.der().clone(), key }
    }
}

fn ca_params(names: &[&str], ca_name: &str) -> CertificateParams {
    let names: Vec<String> = names.iter().map(|name| (*name).to_owned()).collect();
    let mut params = CertificateParams::new(names).unwrap();
    params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    params.distinguished_name.push(DnType::CommonName, ca_name);
    params
}

impl FakeServer {
    pub fn start(identity: Identity, directory: &Path, archive: &[u8], hook: Hook) -> Self {
        let Identity { ca, certificate, key } = identity;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let provider = Arc::new(tls_provider());
        let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = Arc::new(config.with_no_client_auth().with_single_cert(vec![certificate], key).unwrap());
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("https://{}", listener.local_addr().unwrap());
        let ucp = Arc::new(Mutex::new(Ucp {
            version: "3.4.5",
            archive: archive.to_vec(),
            directory: directory.to_owned(),
            polls: 2,
            backups: Vec::new(),
            requests: Vec::new(),
        }));
        let (shared, hook) = (Arc::clone(&ucp), Arc::new(Mutex::new(hook)));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                let (config, ucp, hook) = (Arc::clone(&config), Arc::clone(&shared), Arc::clone(&hook));
                std::thread::spawn(move || serve(socket, config, &ucp, &hook));
            }
        });
        Self { url, ca: ca.into_bytes(), ucp }
    }

    pub fn ucp(&self) -> std::sync::MutexGuard<'_, Ucp> {
        self.ucp.lock().unwrap()
    }
}

fn serve(socket: TcpStream, config: Arc<ServerConfig>, ucp: &Mutex<Ucp>, hook: &Mutex<Hook>) {
    let mut stream = StreamOwned::new(ServerConnection::new(config).unwrap(), socket);
    // A client that rejects the certificate sends nothing.
    let Some(request) = read_request(&mut stream) else { return };
    let reply = {
        let mut ucp = ucp.lock().unwrap();
        ucp.requests.push(request.clone());
        let is_authorized = request.head.contains(&format!("\r\nAuthorization: Bearer {TOKEN}\r\n"));
        let replaced = hook.lock().unwrap()(&request, &mut ucp);
        match replaced {
            Some(reply) => reply,
            None if !is_authorized => Reply::status(401, "{\"message\":\"invalid token\"}"),
            None => ucp.reply(&request),
        }
    };
    let _ = write_reply(&mut stream, reply);
}

fn read_request(stream: &mut impl Read) -> Option<Request> {
    let RawRequest { head: text, body } = http::read_request(stream)?;
    let mut words = text.split_ascii_whitespace();
    let (method, path) = (words.next().unwrap().to_owned(), words.next().unwrap().to_owned());
    assert!(text.contains("\r\nHost: 127.0.0.1:") && text.contains("\r\nConnection: close\r\n"), "{text}");
    assert_eq!(!body.is_empty(), text.contains("\r\nContent-Type: application/json\r\n"), "{text}");
    Some(Request { method, path, head: text, body })
}

fn write_reply(stream: &mut StreamOwned<ServerConnection, TcpStream>, reply: Reply) -> std::io::Result<()> {
    match reply {
        Reply::Json(status, body) => {
            let head = format!(
                "HTTP/1.1 {status} X\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n",
                body.len()
            );
            stream.write_all(head.as_bytes())?;
            stream.write_all(body.as_bytes())?;
        }
        Reply::Raw(bytes) => stream.write_all(&bytes)?,
        Reply::Cut(bytes) => {
            stream.write_all(&bytes)?;
            return stream.flush();
        }
        Reply::Reset => {
            rustix::net::sockopt::set_socket_linger(&stream.sock, Some(Duration::ZERO))?;
            return Ok(());
        }
        Reply::Hang(time) => std::thread::sleep(time),
        Reply::Trickle => {
            stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n")?;
            loop {
                stream.write_all(b" ")?;
                stream.flush()?;
                std::thread::sleep(Duration::from_millis(50));
            }
        }
        Reply::Endless => {
            stream.write_all(b"HTTP/1.1 200 OK\r\n\r\n")?;
            loop {
                stream.write_all(&[b' '; 65536])?;
            }
        }
    }
    stream.conn.send_close_notify();
    stream.flush()
}
