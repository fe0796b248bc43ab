//! A proxy between client and store that counts what it passes on, and can fail like networks and stores do.

use std::io::{self, Read, Write};
use std::net::{Shutdown, TcpListener, TcpStream};
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// What happens to requests for parts of an object. Other requests are passed on.
#[derive(Clone)]
pub enum Fault {
    None,
    /// Each answer comes late.
    Delay(Duration),
    /// So many answers end in the middle, and the connection with them.
    Cut(usize),
    /// So many answers are complete, but have only half of the part.
    Short(usize),
    /// So many requests get the answer 503.
    Busy(usize),
    /// All answers have other bytes than requested.
    OtherRange,
    /// After so many answers, the credentials have expired.
    Expired(usize),
    /// Requests whose address contains the first text never reach the store, and get the second as answer. Unlike the
    /// others, this is also for requests that are not for parts.
    Answer(&'static str, &'static str),
    /// Each write with `If-None-Match` gets the answer 501.
    NoConditionalWrites,
    /// The first attempt to upload each part gets S3's `RequestTimeout`.
    UploadTimeout,
    /// Calls a function before it answers the request with this number.
    Before(usize, Arc<dyn Fn() + Send + Sync>),
}

pub struct Proxy {
    /// Host and port.
    pub address: String,
    state: Arc<State>,
}

struct State {
    server: String,
    fault: Fault,
    /// Requests for parts of an object.
    parts: AtomicUsize,
    bytes: AtomicU64,
    /// Method and address of each request.
    requests: Mutex<Vec<String>>,
}

impl Proxy {
    /// Passes requests on to `server`.
    pub fn start(server: &str, fault: Fault) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap().to_string();
        let (parts, bytes, requests) = (AtomicUsize::new(0), AtomicU64::new(0), Mutex::default());
        let state = Arc::new(State { server: server.to_owned(), fault, parts, bytes, requests });
        let shared = Arc::clone(&state);
        // The thread ends with the process.
        std::thread::spawn(move || {
            for client in listener.incoming().flatten() {
                let state = Arc::clone(&shared);
                std::thread::spawn(move || while state.answer(&client).is_ok_and(|is_open| is_open) {});
            }
        });
        Self { address, state }
    }

    /// Bytes that the client received.
    pub fn bytes(&self) -> u64 {
        self.state.bytes.load(Ordering::Relaxed)
    }

    /// Method and address of each request so far.
    pub fn requests(&self) -> Vec<String> {
        self.state.requests.lock().unwrap().clone()
    }

    /// Requests for parts of objects.
    pub fn parts(&self) -> usize {
        self.state.parts.load(Ordering::Relaxed)
    }
}

impl State {
    /// Answers one request. Returns whether the connection stays open.
    fn answer(&self, mut client: &TcpStream) -> io::Result<bool> {
        let request = read_head(&mut client)?;
        if request.is_empty() {
            return Ok(false);
        }
        let line = request.lines().next().unwrap_or_default().trim_end_matches(" HTTP/1.1");
        self.requests.lock().unwrap().push(line.to_owned());
        if let Fault::Answer(query, answer) = self.fault
            && line.contains(query)
        {
            let body = header(&request, "content-length").and_then(|length| length.parse().ok());
            io::copy(&mut client.take(body.unwrap_or(0)), &mut io::sink())?;
            write!(client, "HTTP/1.1 200 OK\r\nContent-Length: {}\r\n\r\n{answer}", answer.len())?;
            return Ok(true);
        }
        let is_first_attempt = || self.requests.lock().unwrap().iter().filter(|earlier| *earlier == line).count() == 1;
        let refusal = match self.fault {
            Fault::NoConditionalWrites if header(&request, "if-none-match").is_some() => {
                Some(("501 Not Implemented", "NotImplemented"))
            }
            Fault::UploadTimeout if line.contains("partNumber") && is_first_attempt() => {
                Some(("400 Bad Request", "RequestTimeout"))
            }
            _ => None,
        };
        if let Some((status, code)) = refusal {
            let body = header(&request, "content-length").and_then(|length| length.parse().ok());
            io::copy(&mut client.take(body.unwrap_or(0)), &mut io::sink())?;
            return self.refuse(client, status, code, "Refused.");
        }
        let is_part = request.starts_with("GET") && request.to_ascii_lowercase().contains("\r\nrange:");
        let number = if is_part { self.parts.fetch_add(1, Ordering::Relaxed) } else { usize::MAX };
        match &self.fault {
            Fault::Delay(time) if is_part => std::thread::sleep(*time),
            Fault::Busy(count) if number < *count => {
                return self.refuse(client, "503 Slow Down", "SlowDown", "Please reduce your request rate.");
            }
            Fault::Expired(count) if is_part && number >= *count => {
                return self.refuse(client, "400 Bad Request", "ExpiredToken", "The provided token has expired.");
            }
            Fault::Before(wanted, act) if number == *wanted => act(),
            _ => {}
        }
        let mut server = TcpStream::connect(&self.server)?;
        server.write_all(with_header(&request, "connection", "close").as_bytes())?;
        let length = |head: &str| header(head, "content-length").and_then(|length| length.parse().ok());
        io::copy(&mut client.take(length(&request).unwrap_or(0)), &mut server)?;
        let mut head = read_head(&mut server)?;
        let length = if request.starts_with("HEAD") { Some(0) } else { length(&head) };
        let Some(length) = length else {
            // The end of the connection ends the answer.
            client.write_all(head.as_bytes())?;
            io::copy(&mut server, &mut client)?;
            client.shutdown(Shutdown::Both)?;
            return Ok(false);
        };
        let mut sent = length;
        match self.fault {
            Fault::Cut(count) if number < count => sent /= 2,
            Fault::Short(count) if number < count => {
                sent /= 2;
                head = with_header(&head, "content-length", &sent.to_string());
            }
            Fault::OtherRange if is_part => {
                let range = header(&head, "content-range").unwrap().replace("bytes ", "bytes 1");
                head = with_header(&head, "content-range", &range);
            }
            _ => {}
        }
        client.write_all(head.as_bytes())?;
        let copied = io::copy(&mut server.take(sent), &mut client)?;
        self.bytes.fetch_add(head.len() as u64 + copied, Ordering::Relaxed);
        if matches!(self.fault, Fault::Cut(count) if number < count) {
            client.shutdown(Shutdown::Both)?;
            return Ok(false);
        }
        Ok(true)
    }

    fn refuse(&self, mut client: &TcpStream, status: &str, code: &str, message: &str) -> io::Result<bool> {
        let xml = format!("<?xml version=\"1.0\"?><Error><Code>{code}</Code><Message>{message}</Message></Error>");
        let length = xml.len();
        write!(client, "HTTP/1.1 {status}\r\nContent-Type: application/xml\r\nContent-Length: {length}\r\n\r\n{xml}")?;
        Ok(true)
    }
}

/// Reads up to the empty line after the headers; nothing at the end of the connection.
fn read_head(stream: &mut impl Read) -> io::Result<String> {
    let (mut head, mut byte) = (Vec::new(), [0]);
    while !head.ends_with(b"\r\n\r\n") && stream.read(&mut byte)? > 0 {
        head.push(byte[0]);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut headers = head.lines().filter_map(|line| line.split_once(": "));
    headers.find(|(known, _)| known.eq_ignore_ascii_case(name)).map(|(_, value)| value)
}

fn with_header(head: &str, name: &str, value: &str) -> String {
    let is_other = |line: &&str| !line.to_ascii_lowercase().starts_with(&format!("{name}:"));
    let lines: Vec<&str> = head.trim_end().lines().filter(is_other).collect();
    format!("{}\r\n{name}: {value}\r\n\r\n", lines.join("\r\n"))
}
