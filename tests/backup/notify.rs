//! Notifications of `veritar backup`, and what `--quiet` prints.

use std::io::{Read, Write};
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt as _;
use std::process::Stdio;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use rustls::pki_types::PrivateKeyDer;
use rustls::{ServerConfig, ServerConnection, StreamOwned};
use support::http::read_request;
use support::launch::{send_signal, text};
use support::machine::Machine;
use veritar_io::tls_provider;

use super::ucp_api::fake_ucp::Identity;

const UUID: &str = "5f1c2a7e-monitor";

/// Saves its input, its arguments and veritar's variables.
const NOTIFIER: &str = "cat > \"$ROOT/input\"; for word; do echo \"$word\"; done > \"$ROOT/arguments\"; \
                        env | grep ^VERITAR_ | sort > \"$ROOT/variables\"; echo notified";

fn read(machine: &Machine, name: &str) -> String {
    std::fs::read_to_string(machine.root().join(name)).unwrap_or_default()
}

/// Others must not read the passphrase: that is a warning even with `--quiet`.
fn protect_passphrase(machine: &Machine) {
    std::fs::set_permissions(machine.root().join("passphrase"), std::fs::Permissions::from_mode(0o600)).unwrap();
}

/// A monitor that records the first line and the body of each request, and the fake commands that had run before.
pub struct Monitor {
    pub url: String,
    ca: String,
    requests: Arc<Mutex<Vec<(String, String, String)>>>,
}

impl Monitor {
    pub fn start(machine: &Machine, with_tls: bool, status: &'static str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let scheme = if with_tls { "https" } else { "http" };
        let url = format!("{scheme}://{}/{UUID}", listener.local_addr().unwrap());
        let Identity { ca, certificate, key } = Identity::issued(&["127.0.0.1"], "monitor");
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let provider = Arc::new(tls_provider());
        let config = ServerConfig::builder_with_provider(provider).with_safe_default_protocol_versions().unwrap();
        let config = Arc::new(config.with_no_client_auth().with_single_cert(vec![certificate], key).unwrap());
        let requests = Arc::new(Mutex::new(Vec::new()));
        let (recorded, log) = (Arc::clone(&requests), machine.root().join("log"));
        std::thread::spawn(move || {
            for socket in listener.incoming().flatten() {
                // veritar runs its next command as soon as it has the response, so the log must be read before that.
                let log = std::fs::read_to_string(&log).unwrap_or_default().replace("docker\n", "").replace('\n', " ");
                let (first, body) = if with_tls {
                    answer(StreamOwned::new(ServerConnection::new(Arc::clone(&config)).unwrap(), socket), status)
                } else {
                    answer(socket, status)
                };
                recorded.lock().unwrap().push((first, body, log));
            }
        });
        Self { url, ca, requests }
    }

    /// The requests so far, after waiting for this many.
    pub fn requests(&self, count: usize) -> Vec<(String, String, String)> {
        let until = Instant::now() + Duration::from_secs(20);
        while self.requests.lock().unwrap().len() < count && Instant::now() < until {
            std::thread::sleep(Duration::from_millis(10));
        }
        self.requests.lock().unwrap().clone()
    }
}

/// Reads a request, and closes the connection after the response: a status, and perhaps a body on the next line.
fn answer(mut stream: impl Read + Write, status: &str) -> (String, String) {
    let Some(request) = read_request(&mut stream) else { return ("no request".to_owned(), String::new()) };

    let (status, body) = status.split_once('\n').unwrap_or((status, ""));
    stream.write_all(format!("HTTP/1.1 {status}\r\n\r\n{body}").as_bytes()).unwrap();
    stream.flush().unwrap();

    let request_line = request.head.lines().next().unwrap().to_owned();
    (request_line, String::from_utf8_lossy(&request.body).into_owned())
}

#[test]
fn a_failure_is_passed_to_the_notifier() {
    let machine = Machine::new();
    machine.script("tell", NOTIFIER);
    let notify = ["--notify", "tell 'two words' $HOME"];
    let output = machine.backup(&[&["--archive-name", "good"], &notify[..]].concat());
    assert_eq!((output.status.code(), read(&machine, "input").as_str()), (Some(0), ""), "{}", text(&output));

    machine.spoil();
    let output = machine.backup(&[&["--archive-name", "bad"], &notify[..]].concat());
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    // Its output must not mix with a receipt on standard output.
    assert!(String::from_utf8_lossy(&output.stderr).contains("notified\n"), "{}", text(&output));
    assert!(!String::from_utf8_lossy(&output.stdout).contains("notified"), "{}", text(&output));
    let receipt: serde_json::Value = serde_json::from_str(&read(&machine, "input")).unwrap();
    assert_eq!((&receipt["verdict"], &receipt["archive"]), (&"fail".into(), &"bad.tar.gpg".into()));
    assert_eq!(read(&machine, "arguments"), "two words\n$HOME\n");
    let variables = read(&machine, "variables");
    let expected = "VERITAR_EXIT_CODE=1\nVERITAR_SUMMARY=FAIL bad.tar.gpg: not published: verification did not pass: \
                    certificates/swarm-root-ca.crt is missing\nVERITAR_VERDICT=fail\n";
    assert_eq!(variables, expected);
}

#[test]
fn a_run_that_cannot_start_is_passed_to_the_notifier() {
    let machine = Machine::new();
    machine.script("tell", NOTIFIER);
    std::fs::remove_file(machine.root().join("passphrase")).unwrap();
    assert_eq!(machine.backup(&["--notify", "tell", "--dry-run"]).status.code(), Some(2));
    assert_eq!(read(&machine, "input"), "");
    let output = machine.backup(&["--notify", "tell"]);
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    let receipt: serde_json::Value = serde_json::from_str(&read(&machine, "input")).unwrap();
    assert_eq!((&receipt["verdict"], &receipt["product"]), (&"error".into(), &"swarm".into()));
    assert!(receipt["troubles"][0].as_str().unwrap().contains("failed to read passphrase file"), "{receipt}");
    assert!(read(&machine, "variables").contains("VERITAR_EXIT_CODE=2\n"));
}

#[test]
fn a_mistake_anywhere_is_passed_to_the_notifier() {
    let machine = Machine::new();
    machine.script("tell", NOTIFIER);
    let settings = machine.root().join("veritar.toml");
    std::fs::write(&settings, "ruels = []\n").unwrap();
    let mut command = machine.command(&["--notify", "tell"]);
    assert_eq!(command.arg("--config").arg(&settings).output().unwrap().status.code(), Some(2));
    assert!(read(&machine, "input").contains("ruels"), "{}", read(&machine, "input"));
    std::fs::remove_file(machine.root().join("input")).unwrap();
    let output = machine.backup(&["--kep-last", "7", "--notify=tell"]);
    assert_eq!(output.status.code(), Some(2));
    assert!(read(&machine, "input").contains("--kep-last"), "{}", read(&machine, "input"));
    std::fs::remove_file(machine.root().join("input")).unwrap();
    // The plan names the notifier, and has a mistake elsewhere.
    let plan = machine.root().join("plan.toml");
    std::fs::write(&plan, "[common]\nnotify = \"tell\"\n[swarm]\nto = \"/\n").unwrap();
    let mut command = machine.program();
    assert_eq!(command.args(["backup", "all", "--plan"]).arg(&plan).output().unwrap().status.code(), Some(2));
    assert!(read(&machine, "input").contains("plan.toml"), "{}", read(&machine, "input"));
}

#[test]
fn notifications_can_be_tested() {
    let machine = Machine::new();
    let plan = machine.root().join("plan.toml");
    let root = machine.root().display();
    let write = |notify: &str| {
        let common = format!("[common]\nto = \"{root}/backups\"\npassphrase-file = \"{root}/passphrase\"\n{notify}");
        std::fs::write(&plan, format!("{common}[swarm]\nstop-command = \"stop\"\nstart-command = \"start\"\n"))
            .unwrap();
    };
    let test = || {
        let mut command = machine.program();
        command.args(["backup", "all", "--test-notify", "--plan"]).arg(&plan).output().unwrap().status.code()
    };
    write("");
    assert_eq!(test(), Some(2), "nobody is told");
    write("notify = \"tell\"\n");
    assert_eq!(test(), Some(4), "there is no such program");
    machine.script("tell", NOTIFIER);
    assert_eq!(test(), Some(0));
    assert!(read(&machine, "variables").contains("test of the notifications"), "{}", read(&machine, "variables"));
    assert_eq!(machine.log(), ["tell"], "no backup ran");
}

#[test]
fn a_failed_notifier_is_only_a_warning() {
    let machine = Machine::new();
    machine.script("tell", "exit 7");
    for (name, command, reason) in [("a", "tell", "exit status: 7"), ("b", "no-such-program", "No such file")] {
        let output = machine.backup(&["--archive-name", name, "--notify-on", "always", "--notify", command]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        let warning = format!("warning: notification by `{command}` failed: {reason}");
        assert!(String::from_utf8_lossy(&output.stderr).contains(&warning), "{}", text(&output));
    }
    // Port 9 is reserved for a service that nobody runs.
    let output = machine.backup(&["--archive-name", "c", "--ping", &format!("http://127.0.0.1:9/{UUID}")]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("warning: ping to http://127.0.0.1:9 failed: no connection"), "{}", text(&output));
    assert!(!text(&output).contains(UUID), "{}", text(&output));
    let output = machine.backup(&["--archive-name", "d", "--ping", &format!("htp://127.0.0.1/{UUID}")]);
    assert_eq!(output.status.code(), Some(2), "{}", text(&output));
    assert!(!text(&output).contains(UUID) && machine.names().len() == 6, "{}", text(&output));
}

#[test]
fn a_monitor_is_pinged_only_while_the_engine_runs() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "200 OK");
    assert_eq!(machine.backup(&["--archive-name", "good", "--ping", &monitor.url]).status.code(), Some(0));
    let request = |method: &str, end: &str| format!("{method} /{UUID}{end} HTTP/1.1");
    let requests = monitor.requests(2);
    let expected = [
        (request("POST", "/start"), String::new(), String::new()),
        (request("POST", ""), String::new(), "stop start ".to_owned()),
    ];
    assert_eq!(requests, expected);

    machine.spoil();
    let file = machine.root().join("ping");
    std::fs::write(&file, format!("{}\n", monitor.url)).unwrap();
    let output = machine.backup(&["--archive-name", "bad", "--ping-file", file.to_str().unwrap()]);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(!text(&output).contains(UUID), "{}", text(&output));
    let requests = monitor.requests(4);
    assert_eq!(requests.len(), 4);
    assert_eq!((&requests[3].0, requests[3].2.as_str()), (&request("POST", "/fail"), "stop start stop start "));
    let reason = &requests[3].1;
    assert!(reason.starts_with("FAIL bad.tar.gpg: not published") && reason.contains("swarm-root-ca.crt"), "{reason}");
}

#[test]
fn a_monitor_is_pinged_over_tls() {
    let machine = Machine::new();
    protect_passphrase(&machine);
    let monitor = Monitor::start(&machine, true, "200 OK");
    let ca = machine.root().join("ca.pem");
    std::fs::write(&ca, &monitor.ca).unwrap();
    let backup = |name: &str, ca: &std::path::Path| {
        let mut command = machine.program();
        machine.arguments(&mut command, &["--archive-name", name, "--quiet", "--ping", &monitor.url]);
        command.env("SSL_CERT_FILE", ca).output().unwrap()
    };
    let output = backup("a", &ca);
    assert_eq!((output.status.code(), text(&output).as_str()), (Some(0), "\n"));
    assert_eq!(monitor.requests(2)[1].0, format!("POST /{UUID} HTTP/1.1"));
    // A server that another CA vouches for learns nothing.
    std::fs::write(&ca, Identity::issued(&["127.0.0.1"], "monitor").ca).unwrap();
    let output = backup("b", &ca);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("not issued by a trusted CA"), "{}", text(&output));
    assert!(monitor.requests(2).iter().skip(2).all(|request| request.0 == "no request"));
}

#[test]
fn a_rejected_ping_is_a_warning() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "404 Not Found");
    let output = machine.backup(&["--archive-name", "a", "--ping", &monitor.url]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert!(text(&output).contains("it returned 404; check that the URL"), "{}", text(&output));
    // Only temporary errors are retried, so the start and the end each have one POST and one GET.
    assert_eq!(monitor.requests(4).len(), 4);
}

/// The monitor was deleted, but the service answers 200.
#[test]
fn a_ping_that_does_not_count_is_a_warning() {
    for (name, answer, is_accepted) in
        [("a", "200 OK\nOK", true), ("b", "200 OK\nOK (not found)", false), ("c", "200 OK\n{\"ok\":false}", false)]
    {
        let machine = Machine::new();
        let monitor = Monitor::start(&machine, false, answer);
        let output = machine.backup(&["--archive-name", name, "--ping", &monitor.url]);
        assert_eq!(output.status.code(), Some(0), "{}", text(&output));
        assert_eq!(text(&output).contains("it did not count the ping"), !is_accepted, "{}", text(&output));
        assert!(!text(&output).contains(UUID), "{}", text(&output));
    }
}

#[test]
fn a_cancelled_run_is_reported() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "200 OK");
    machine.script("tell", NOTIFIER);
    machine.script("stop", "sleep 30");
    let mut command = machine.program();
    machine.arguments(&mut command, &["--archive-name", "a", "--notify", "tell", "--ping", &monitor.url]);
    let child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let until = Instant::now() + Duration::from_secs(20);
    while machine.log() != ["stop"] && Instant::now() < until {
        std::thread::sleep(Duration::from_millis(20));
    }
    assert!(send_signal("TERM", child.id()));
    let output = child.wait_with_output().unwrap();
    assert_eq!(output.status.code(), Some(143), "{}", text(&output));
    assert!(text(&output).contains("run it again when ready"), "{}", text(&output));
    assert!(read(&machine, "variables").contains("VERITAR_EXIT_CODE=143\n"));
    let (first, _, log) = monitor.requests(2)[1].clone();
    assert_eq!((first, log.as_str()), (format!("POST /{UUID}/fail HTTP/1.1"), "stop start "));
}

#[test]
fn a_plan_is_reported_once() {
    let machine = Machine::new();
    protect_passphrase(&machine);
    machine.script("tell", "cat > \"$ROOT/input\"");
    let monitor = Monitor::start(&machine, false, "200 OK");
    let plan = machine.root().join("plan.toml");
    let root = machine.root().display();
    let write = |more: &str| {
        let table = "[[swarm]]\nstop-command = \"stop\"\nstart-command = \"start\"\nprefix = \"swarm\"\n";
        let common = format!("[common]\nto = \"{root}/backups\"\npassphrase-file = \"{root}/passphrase\"\n");
        std::fs::write(&plan, format!("{common}{table}archive-name = \"a\"\n{table}archive-name = \"b\"\n{more}"))
            .unwrap();
    };
    let run = || {
        let mut command = machine.program();
        command.args(["backup", "all", "--quiet", "--notify", "tell", "--ping", &monitor.url, "--plan"]);
        command.arg(&plan).output().unwrap()
    };
    write("");
    let output = run();
    assert_eq!((output.status.code(), text(&output).as_str()), (Some(0), "\n"));
    let first_lines = |count: usize| monitor.requests(count).into_iter().map(|request| request.0).collect::<Vec<_>>();
    assert_eq!(first_lines(2), [format!("POST /{UUID}/start HTTP/1.1"), format!("POST /{UUID} HTTP/1.1")]);
    // The names exist already.
    let output = run();
    assert_eq!(output.status.code(), Some(4), "{}", text(&output));
    assert!(
        text(&output).starts_with("ERROR 0 of 1 backups published; not run: swarm; swarm failed: "),
        "{}",
        text(&output)
    );
    let report: serde_json::Value = serde_json::from_str(&read(&machine, "input")).unwrap();
    assert_eq!((&report["verdict"], report["backups"].as_array().unwrap().len()), (&"error".into(), 1));
    assert!(monitor.requests(4)[3].1.contains("already exists"));
    // A plan with a mistake runs nothing, and is reported, too.
    write("nmae = \"c\"\n");
    assert_eq!(run().status.code(), Some(2));
    let report: serde_json::Value = serde_json::from_str(&read(&machine, "input")).unwrap();
    assert!(report["error"].as_str().unwrap().contains("--nmae"), "{report}");
    assert_eq!(first_lines(5)[4], format!("POST /{UUID}/fail HTTP/1.1"));
}

#[test]
fn quiet_prints_only_failures() {
    let machine = Machine::new();
    protect_passphrase(&machine);
    let output = machine.backup(&["--archive-name", "a", "--quiet"]);
    assert_eq!((output.status.code(), text(&output).as_str()), (Some(0), "\n"));
    // A receipt that was asked for is not progress.
    let output = machine.backup(&["--archive-name", "b", "--quiet", "--format", "json"]);
    assert!(output.stdout.starts_with(b"{") && output.stderr.is_empty(), "{}", text(&output));
    machine.spoil();
    let output = machine.backup(&["--archive-name", "c", "--quiet"]);
    assert_eq!(output.status.code(), Some(1));
    assert!(text(&output).contains("FAIL c.tar.gpg: not published"), "{}", text(&output));
    machine.script("stop", "echo 'no such unit' >&2; exit 5");
    let output = machine.backup(&["--archive-name", "d", "--quiet"]);
    assert!(output.status.code() == Some(4) && text(&output).contains("no such unit"), "{}", text(&output));
}

#[test]
fn a_later_success_does_not_end_the_failure_of_a_shared_monitor() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "200 OK");
    let (plan, root, url) = (machine.root().join("plan.toml"), machine.root().display(), &monitor.url);
    let common = format!("[common]\nto = '{root}/backups'\nunencrypted = true\nping = '{url}'\n");
    let tables = ["absent", "plan.toml", "gone"].map(|name| format!("[[files]]\npath = '{root}/{name}'\n"));
    std::fs::write(&plan, common + &tables.concat()).unwrap();
    let output = machine.program().args(["backup", "all", "--keep-going", "--plan"]).arg(&plan).output().unwrap();
    assert!(text(&output).contains("1 of 3"), "{}", text(&output));
    let lines: Vec<String> = monitor.requests(3).into_iter().map(|request| request.0).collect();
    assert_eq!(lines, ["start", "fail", "fail"].map(|end| format!("POST /{UUID}/{end} HTTP/1.1")));
}

#[test]
fn a_monitor_that_refuses_post_is_sent_get() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "405 Method Not Allowed");
    machine.backup(&["--ping", &monitor.url]);
    assert_eq!(monitor.requests(4)[3].0, format!("GET /{UUID} HTTP/1.1"));
}
