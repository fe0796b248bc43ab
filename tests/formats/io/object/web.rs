//! Downloads from Python's web server, which uses OpenSSL for TLS.

use support::programs;
use support::shell::Shell;

const CERTIFICATES: &str = "
    issue() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout $1.key -out $1.pem \\
        -subj /CN=$1 \"${@:2}\"; }
    issue authority
    issue server -CA authority.pem -CAkey authority.key -addext subjectAltName=IP:127.0.0.1 \\
        -addext basicConstraints=CA:FALSE";

/// Serves the current directory while it runs its arguments as a command, with the address of `a.tar` appended.
const SERVER: &str = "
import http.server, ssl, subprocess, sys, threading
class Handler(http.server.SimpleHTTPRequestHandler):
    METHODS
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain('server.pem', 'server.key')
server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), Handler)
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.exit(subprocess.call([*sys.argv[1:], f'https://127.0.0.1:{server.server_port}/a.tar']))
";

const LIST: &str = "AWS_CA_BUNDLE=authority.pem VERITAR_LOG=debug python3 serve.py veritar list";

/// Prepares a server whose handler of requests has these `methods`.
fn with_server(methods: &str) -> Option<Shell> {
    if !programs(&["openssl", "python3"]) {
        return None;
    }
    let shell = Shell::new(&format!("seq 9 > ledger; tar -cf a.tar ledger; {CERTIFICATES}"));
    shell.write("serve.py", SERVER.replace("METHODS", methods).as_bytes());
    Some(shell)
}

#[test]
fn a_private_authority_is_only_trusted_if_the_user_names_it() {
    let Some(shell) = with_server("pass") else { return };
    assert!(shell.ok(LIST).contains("ledger"));
    shell.fails("python3 serve.py veritar list", 4, &["AWS_CA_BUNDLE"]);
}

#[test]
fn a_server_may_refuse_head_requests() {
    for status in [403, 405, 501] {
        let Some(shell) = with_server(&format!("def do_HEAD(self): self.send_error({status})")) else { return };
        let (exit, listing, log) = shell.run(LIST);
        assert!(exit == 0 && listing.contains("ledger"), "{status}: {log}");
        assert!(!log.contains("retried"), "{status}: {log}");
    }
}

#[test]
fn the_file_is_read_despite_unusual_answers() {
    let with_ranges = "def end_headers(self):
        self.send_header('Accept-Ranges', 'bytes')
        super().end_headers()";
    let without_length = "def do_HEAD(self):
        self.send_response(200 if self.path == '/a.tar' else 404)
        self.send_header('Content-Length', 0)
        self.end_headers()";
    let broken_once = "answers = 0
    def send_head(self):
        data = open('a.tar', 'rb').read()
        if self.path != '/a.tar': return self.send_error(404)
        first, last = map(int, self.headers.get('Range', f'bytes=0-{len(data) - 1}')[6:].split('-'))
        # Like Tornado, it answers a range that covers the whole file with status 200.
        self.send_response(206 if last + 1 - first < len(data) else 200)
        self.send_header('Content-Range', f'bytes {first}-{last}/{len(data)}')
        self.send_header('Content-Length', last + 1 - first)
        self.end_headers()
        Handler.answers += self.command == 'GET'
        if self.command == 'GET' and Handler.answers > 1: self.wfile.write(data[first:last + 1])";
    for methods in [without_length, &format!("{broken_once}\n    {with_ranges}")] {
        let Some(shell) = with_server(methods) else { return };
        assert_eq!(shell.ok(&format!("{LIST} --format sha256sum")), shell.ok("sha256sum ledger"), "{methods}");
    }
}

#[test]
fn a_broken_download_is_logged_and_is_no_damage() {
    let Some(shell) = with_server("def copyfile(self, source, out): out.write(source.read(700))") else { return };
    shell.fails(LIST, 4, &["debug: a download has broken off at byte 700", "broke off at byte 700"]);
}

#[test]
fn a_download_that_makes_progress_is_resumed_any_number_of_times() {
    let methods = "def send_head(self):
        data = open('a.tar', 'rb').read()
        if self.path != '/a.tar': return self.send_error(404)
        first, last = map(int, self.headers.get('Range', f'bytes=0-{len(data) - 1}')[6:].split('-'))
        self.send_response(206 if 'Range' in self.headers else 200)
        self.send_header('Content-Range', f'bytes {first}-{last}/{len(data)}')
        self.send_header('Content-Length', last + 1 - first)
        self.send_header('Accept-Ranges', 'bytes')
        self.end_headers()
        if self.command == 'GET': self.wfile.write(data[first:last + 1][:20000])";
    let Some(shell) = with_server(methods) else { return };
    let digest = shell.ok("seq 60000 > ledger; tar -cf a.tar ledger; sha256sum ledger");
    assert_eq!(shell.ok(&format!("{LIST} --format sha256sum")), digest);
}
