//! Downloads over TLS, from a server that uses OpenSSL.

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
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain('server.pem', 'server.key')
server = http.server.ThreadingHTTPServer(('127.0.0.1', 0), http.server.SimpleHTTPRequestHandler)
server.socket = context.wrap_socket(server.socket, server_side=True)
threading.Thread(target=server.serve_forever, daemon=True).start()
sys.exit(subprocess.call([*sys.argv[1:], f'https://127.0.0.1:{server.server_port}/a.tar']))
";

#[test]
fn a_private_authority_is_only_trusted_if_the_user_names_it() {
    if !programs(&["openssl", "python3"]) {
        return;
    }
    let shell = Shell::new(&format!("seq 9 > ledger; tar -cf a.tar ledger; {CERTIFICATES}"));
    shell.write("serve.py", SERVER.as_bytes());

    assert!(shell.ok("AWS_CA_BUNDLE=authority.pem python3 serve.py veritar list").contains("ledger"));
    shell.fails("python3 serve.py veritar list", 4, &["AWS_CA_BUNDLE"]);
}
