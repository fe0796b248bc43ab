//! HTTP for tests: a local server that stands in for a cloud service, and the request reader of other fake servers.

use std::io::{Read, Write as _};
use std::net::TcpListener;
use std::sync::{Arc, Mutex};

/// A server that records each request, and answers it with a function of the test.
pub struct StandIn {
    /// With `http://`.
    pub url: String,
    requests: Arc<Mutex<Vec<String>>>,
}

impl StandIn {
    /// `answer` gets a whole request, and returns a status and a body.
    pub fn start(answer: impl Fn(&str) -> (u16, String) + Send + Sync + 'static) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (recorded, answer) = (Arc::clone(&requests), Arc::new(answer));
        // The thread ends with the process.
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let (recorded, answer) = (Arc::clone(&recorded), Arc::clone(&answer));
                std::thread::spawn(move || {
                    let Some(request) = read_request(&mut &client) else { return };
                    let request = request.head + &String::from_utf8_lossy(&request.body);
                    let (status, body) = answer(&request);
                    let head = request.starts_with("HEAD");
                    recorded.lock().unwrap().push(request);
                    let length = body.len();
                    let range = match status {
                        206 => format!("Content-Range: bytes 0-{}/{length}\r\n", length - 1),
                        _ => String::new(),
                    };
                    let sent = if head { "" } else { &body };
                    let _ = write!(
                        &client,
                        "HTTP/1.1 {status} Status\r\nConnection: close\r\n{range}Content-Length: {length}\r\n\r\n{sent}"
                    );
                });
            }
        });
        Self { url, requests }
    }

    /// The requests so far.
    pub fn requests(&self) -> Vec<String> {
        self.requests.lock().unwrap().clone()
    }
}

pub struct RawRequest {
    /// The request line and the headers, including the empty line after them.
    pub head: String,
    pub body: Vec<u8>,
}

/// Reads one request. Returns `None` if the connection ends before the request is complete.
pub fn read_request(stream: &mut impl Read) -> Option<RawRequest> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        let mut byte = [0];
        stream.read_exact(&mut byte).ok()?;
        head.extend(byte);
    }
    let head = String::from_utf8(head).unwrap();

    let lower_case = head.to_ascii_lowercase();
    let length = lower_case.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().unwrap())];
    stream.read_exact(&mut body).ok()?;

    Some(RawRequest { head, body })
}
