//! Runs a separate Docker engine for tests that need a real swarm.

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

use crate::executable;
use crate::launch::{clean_up_at_exit, tool};

/// An engine that tests share if they neither stop it nor count its objects; `None` if dockerd cannot run on this
/// machine.
pub fn shared() -> Option<&'static Engine> {
    static SHARED: OnceLock<Option<Engine>> = OnceLock::new();
    let start = || {
        let root = tempfile::tempdir().unwrap().keep();
        let engine = Engine::start(&root);
        clean_up_at_exit(&root, r#""$0/stop"; umount $(grep -o " $0[^ ]*" /proc/mounts); rm -rf "$0""#);
        engine
    };
    SHARED.get_or_init(start).as_ref()
}

/// An engine with its own data directory. It is stopped when dropped.
pub struct Engine {
    root: PathBuf,
}

impl Engine {
    /// Starts an engine in `root`, which may already contain a swarm; `None` if dockerd cannot run on this machine.
    pub fn start(root: &Path) -> Option<Self> {
        Self::start_with(root, "")
    }

    /// The same with more `options`.
    pub fn start_with(root: &Path, options: &str) -> Option<Self> {
        std::fs::create_dir_all(root).unwrap();
        let engine = Self { root: root.to_owned() };
        engine.write_scripts(options);
        assert!(tool(engine.start_script()).status().unwrap().success());
        for _ in 0..300 {
            if engine.docker(&["version"], "").is_some() {
                return Some(engine);
            }
            if ["failed to start daemon", "level=fatal"].iter().any(|end| engine.log().contains(end)) {
                break;
            }
            std::thread::sleep(Duration::from_millis(200));
        }
        None
    }

    /// Writes two scripts that start and stop the engine, as systemd would.
    fn write_scripts(&self, options: &str) {
        let root = self.root.display();
        let start = format!(
            "#!/bin/sh\nsetsid dockerd --iptables=false --ip6tables=false --bridge=none --storage-driver=vfs --data-root \
             {root}/data --exec-root {root}/exec --pidfile {root}/pid --host {host} {options} < /dev/null >> {root}/log 2>&1 &\n",
            host = self.host(),
        );
        // The engine removes its pid file when it ends.
        let stop = format!(
            "#!/bin/sh\npid=$(cat {root}/pid 2> /dev/null) || exit 0\nkill \"$pid\"\n\
             while test -e /proc/\"$pid\" && ! grep -q '^State:.Z' /proc/\"$pid\"/status; do sleep 0.05; done\n"
        );
        for (path, script) in [(self.start_script(), start), (self.stop_script(), stop)] {
            executable(&path, &script);
        }
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn start_script(&self) -> PathBuf {
        self.root.join("start")
    }

    pub fn stop_script(&self) -> PathBuf {
        self.root.join("stop")
    }

    /// The address for `docker --host`.
    pub fn host(&self) -> String {
        format!("unix://{}", self.root.join("socket").display())
    }

    fn log(&self) -> String {
        std::fs::read_to_string(self.root.join("log")).unwrap_or_default()
    }

    /// The output of a `docker` command; `None` if it fails.
    pub fn docker(&self, arguments: &[&str], input: &str) -> Option<String> {
        let mut docker = tool("docker")
            .arg("--host")
            .arg(self.host())
            .args(arguments)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        docker.stdin.take().unwrap().write_all(input.as_bytes()).unwrap();
        let output = docker.wait_with_output().unwrap();
        output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
    }

    /// The same, retried for 30 seconds: most commands fail until the node is the leader of its swarm.
    pub fn docker_retry(&self, arguments: &[&str], input: &str) -> String {
        for _ in 0..100 {
            if let Some(output) = self.docker(arguments, input) {
                return output;
            }
            std::thread::sleep(Duration::from_millis(300));
        }
        panic!("docker {arguments:?}: {}", self.log());
    }

    /// Stops the engine for good, and checks that it ended.
    pub fn stop(self) {
        self.halt();
        assert!(!self.root.join("pid").exists(), "{}", self.log());
    }

    /// Starts the engine again after [`Self::halt`].
    pub fn resume(&self) {
        assert!(tool(self.start_script()).status().unwrap().success());
        self.docker_retry(&["version"], "");
    }

    /// Stops the engine; [`Self::resume`] starts it again.
    pub fn halt(&self) {
        let started = Instant::now();
        let _ = tool(self.stop_script()).status();
        while self.root.join("pid").exists() && started.elapsed() < Duration::from_secs(10) {
            std::thread::sleep(Duration::from_millis(50));
        }
    }
}

impl Drop for Engine {
    fn drop(&mut self) {
        self.halt();
        // The engine leaves the mounts of its networks.
        let mounts = std::fs::read_to_string("/proc/mounts").unwrap_or_default();
        for mounted in mounts.lines().filter_map(|line| line.split(' ').nth(1)) {
            if Path::new(mounted).starts_with(&self.root) {
                let _ = tool("umount").arg(mounted).status();
            }
        }
    }
}

/// The first line of `dockerd --version`.
pub fn version() -> String {
    let output = tool("dockerd").arg("--version").output().unwrap();
    String::from_utf8(output.stdout).unwrap().trim().to_owned()
}

/// Kind, ID and name of all objects in a swarm.
pub fn objects(engine: &Engine) -> Vec<String> {
    let mut objects = Vec::new();
    for kind in ["secret", "config", "service"] {
        let listed = engine.docker_retry(&[kind, "ls", "--format", "{{.ID}} {{.Name}}"], "");
        objects.extend(listed.lines().map(|line| format!("{kind} {line}")));
    }
    objects.sort();
    objects
}
