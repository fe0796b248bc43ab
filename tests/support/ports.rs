//! Hands out TCP ports for servers that the tests start as other programs.

use std::net::TcpStream;
use std::sync::atomic::{AtomicU32, Ordering};

/// The kernel gives out ports from 32768 on. If a test took one of those and released it for its server, any other
/// socket could get it in between.
const FIRST_PORT: u32 = 20_000;
const PORT_COUNT: u32 = 12_000;

/// Returns a port that is free, and that no other test of this run has got.
pub fn port() -> u16 {
    static HANDED_OUT: AtomicU32 = AtomicU32::new(0);
    // Test runs at the same time start at different places.
    let start = std::process::id().wrapping_mul(997) % PORT_COUNT;
    for _ in 0..PORT_COUNT {
        let index = start + HANDED_OUT.fetch_add(1, Ordering::Relaxed);
        let port = u16::try_from(FIRST_PORT + index % PORT_COUNT).unwrap();
        // Listening on the port would be no safe test. A process that another test starts at that moment inherits the
        // socket until it executes its program, and so blocks the port and answers in place of the server.
        if TcpStream::connect(("127.0.0.1", port)).is_err() {
            return port;
        }
    }
    panic!("no port is free");
}
