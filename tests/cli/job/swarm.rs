//! A swarm of three nodes runs the script that `veritar job swarm` prints. One node is lost meanwhile, and one archive
//! needs more memory than a container has.
//!
//! After a change of how several runs share an audit, run this test with more archives:
//!
//! ```text
//! VERITAR_SWARM_ARCHIVES=500 cargo test --test cli job::swarm -- --ignored
//! ```

use std::fs;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use serde_json::Value;
use support::audits::remove_times;
use support::launch::{run, tool, veritar_path};
use support::{Need, at, passphrase, program, scratch, skip};

/// Runs a shell command, and returns its output; `None` if it fails.
fn sh(command: &str) -> Option<String> {
    let output = tool("bash").args(["-c", command]).stderr(Stdio::null()).output().unwrap();
    output.status.success().then(|| String::from_utf8(output.stdout).unwrap())
}

/// Engines with a process, mount and network namespace each, so that one of them can lose its power.
struct Swarm {
    root: PathBuf,
    /// Begins the names of network namespaces and control groups.
    id: String,
    nodes: Vec<Child>,
}

impl Swarm {
    /// Starts three engines and joins them; `None` if that is impossible here.
    fn start(root: &Path) -> Option<Self> {
        let id = format!("veritar-{}", std::process::id());
        let mut swarm = Self { root: root.to_owned(), id: id.clone(), nodes: Vec::new() };
        sh(&format!("ip netns add {id} && ip -n {id} link add br0 type bridge && ip -n {id} link set br0 up"))?;
        for node in 0..3 {
            swarm.nodes.push(swarm.start_node(node)?);
        }
        let started = Instant::now();
        while (0..3).any(|node| swarm.docker(node, "version").is_none()) {
            if started.elapsed() > Duration::from_secs(60) {
                return None;
            }
            std::thread::sleep(Duration::from_millis(100));
        }
        swarm.docker(0, "swarm init --advertise-addr 10.99.0.1 --default-addr-pool 10.200.0.0/16")?;
        let token = swarm.docker(0, "swarm join-token --quiet worker")?;
        for node in [1, 2] {
            swarm.docker(node, &format!("swarm join --token {} 10.99.0.1:2377", token.trim()))?;
        }
        Some(swarm)
    }

    fn start_node(&self, node: usize) -> Option<Child> {
        let (id, folder) = (&self.id, self.root.join(node.to_string()));
        fs::create_dir_all(&folder).unwrap();
        sh(&format!(
            "ip netns add {id}-{node} && ip -n {id}-{node} link set lo up &&
             ip -n {id}-{node} link add eth0 type veth peer name node{node} netns {id} &&
             ip -n {id} link set node{node} master br0 up &&
             ip -n {id}-{node} addr add 10.99.0.{}/24 dev eth0 && ip -n {id}-{node} link set eth0 up",
            node + 1
        ))?;
        let folder = folder.display();
        let script = format!(
            "hostname node-{node}; dockerd --data-root {folder}/data --exec-root {folder}/exec --pidfile {folder}/pid \
             --cgroup-parent /{id} --host unix://{folder}/socket >{folder}/log 2>&1 & wait"
        );
        let mut command = tool("nsenter");
        command.arg(format!("--net=/run/netns/{id}-{node}"));
        command.args([
            "unshare",
            "--uts",
            "--pid",
            "--fork",
            "--kill-child",
            "--mount",
            "--mount-proc",
            "bash",
            "-c",
            &script,
        ]);
        Some(command.stdin(Stdio::null()).spawn().unwrap())
    }

    fn host(&self, node: usize) -> String {
        format!("unix://{}", self.root.join(format!("{node}/socket")).display())
    }

    /// The output of a `docker` command on a node.
    fn docker(&self, node: usize, arguments: &str) -> Option<String> {
        sh(&format!("docker --host {} {arguments}", self.host(node)))
    }

    /// Loads an image with nothing but veritar on all nodes.
    fn load_image(&self) {
        let root = self.root.display();
        let image = format!(
            "cd {root} && mkdir -p image/usr/bin && strip -o image/usr/bin/veritar {program_path} &&
             ldd {program_path} | grep -o '/[^ ]*' | xargs -I FILE cp --parents --dereference FILE image &&
             tar -C image -cf image.tar . && docker --host {} import --change 'ENTRYPOINT [\"/usr/bin/veritar\"]' image.tar veritar:test &&
             docker --host {} save veritar:test >saved.tar",
            self.host(0),
            self.host(0), program_path = veritar_path());
        sh(&image).unwrap();
        for node in [1, 2] {
            self.docker(node, &format!("load --input {root}/saved.tar")).unwrap();
        }
    }

    /// Ends a node with all its containers, like a power cut.
    fn kill(&mut self, node: usize) {
        self.nodes[node].kill().unwrap();
        self.nodes[node].wait().unwrap();
    }
}

impl Drop for Swarm {
    fn drop(&mut self) {
        for node in &mut self.nodes {
            let _ = node.kill();
            let _ = node.wait();
        }
        let id = &self.id;
        sh(&format!("for name in $(ip netns list | grep -o '^{id}[-0-9]*'); do ip netns delete $name; done"));
        sh(&format!("find /sys/fs/cgroup -depth -path '*/{id}*' -type d -exec rmdir {{}} +"));
    }
}

/// Writes archives of very different sizes, and one that takes 128 MiB of memory to decompress.
fn write_archives(folder: &Path, count: usize) {
    for name in ["ucp-mke-3.4.5.tar.gpg", "swarm-20.10.24.tgz"] {
        fs::copy(at(&format!("kept/{name}")), folder.join(name)).unwrap();
    }
    let mut content = vec![0; 64 << 20];
    let mut state = 1_u64;
    for byte in &mut content {
        state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1);
        *byte = state.to_be_bytes()[0];
    }
    for number in 3..count {
        let mut archive = tar::Builder::new(fs::File::create(folder.join(format!("{number:05}.tar"))).unwrap());
        let mut header = tar::Header::new_gnu();
        let bytes = &content[number..number + (48 << 20) / (number - 2)];
        header.set_size(bytes.len() as u64);
        header.set_mode(0o644);
        archive.append_data(&mut header, "data", bytes).unwrap();
        archive.finish().unwrap();
    }
    fs::File::options().append(true).open(folder.join("00004.tar")).unwrap().set_len(1 << 20).unwrap();
    let mut header = tar::Header::new_gnu();
    header.set_path("zeros").unwrap();
    header.set_size(160 << 20);
    header.set_cksum();
    let mut zstd = tool("zstd");
    zstd.args(["--quiet", "--long=27", "-o"]).arg(folder.join("window.tar.zst"));
    let mut zstd = zstd.stdin(Stdio::piped()).spawn().unwrap();
    let mut input = zstd.stdin.take().unwrap();
    input.write_all(header.as_bytes()).unwrap();
    std::io::copy(&mut std::io::Read::take(std::io::repeat(0), (160 << 20) + 1024), &mut input).unwrap();
    drop(input);
    assert!(zstd.wait().unwrap().success());
}

/// The archives in a report as text, without `left_out`.
fn archives(report: &mut Value, left_out: &str) -> String {
    remove_times(report);
    let archives = report["archives"].as_array_mut().unwrap();
    archives.retain(|archive| !archive["source"].as_str().unwrap().ends_with(left_out));
    serde_json::to_string(archives).unwrap()
}

#[test]
#[ignore = "nightly: runs a swarm of three engines"]
fn a_swarm_finds_what_one_machine_finds() {
    if !["dockerd", "docker", "ip", "zstd", "strip"].iter().all(|name| program(name)) {
        return;
    }
    let folder = scratch();
    let Some(mut swarm) = Swarm::start(&folder.path().join("nodes")) else {
        skip(Need::DockerEngine);
        return;
    };
    swarm.load_image();
    let (backups, results) = (folder.path().join("backups"), folder.path().join("results"));
    fs::create_dir(&backups).unwrap();
    fs::create_dir(&results).unwrap();
    let count = std::env::var("VERITAR_SWARM_ARCHIVES").map_or(40, |count| count.parse().unwrap());
    write_archives(&backups, count);

    let passphrase = passphrase();
    let audit = [backups.to_str().unwrap(), "--passphrase-file", &passphrase, "--format", "json"];
    let job =
        ["job", "swarm", "--image", "veritar:test", "--workers", "6", "--memory", "100M", "--user", "0", "--results"];
    let (code, script, errors) = run(&[&job[..], &[results.to_str().unwrap()], &audit].concat());
    assert_eq!(code, 0, "{errors}");
    let started = Instant::now();
    let mut command = tool("bash");
    command.args(["-c", &script]).env("DOCKER_HOST", swarm.host(0)).stdout(Stdio::piped()).stderr(Stdio::piped());
    // Of two jobs with the same name that start at the same moment, one runs.
    let jobs = [(); 2].map(|()| command.spawn().unwrap());

    while fs::read_dir(&results).unwrap().count() < count / 4 {
        assert!(
            started.elapsed() < Duration::from_secs(120),
            "{:?}",
            swarm.docker(0, "service ps --no-trunc veritar-audit")
        );
        std::thread::sleep(Duration::from_millis(20));
    }
    swarm.kill(2);
    println!("{:.1?}: node 2 is lost", started.elapsed());
    let definition = swarm.docker(0, "service inspect veritar-audit").unwrap();

    let mut outputs = jobs.map(|job| job.wait_with_output().unwrap());
    println!("{:.1?}: the job has ended", started.elapsed());
    outputs.sort_by_key(|output| output.stdout.len());
    let [other, output] = outputs;
    assert!(other.status.code() == Some(4) && other.stdout.is_empty(), "{other:?}");
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(!errors.contains("veritar-audit-verdict: task"), "{errors}");
    let mut merged: Value = serde_json::from_slice(&output.stdout).unwrap_or_else(|error| panic!("{error}: {errors}"));
    assert_eq!(merged["missing"], Value::Null, "{merged:#}");
    assert_eq!(merged["failed"], serde_json::json!([backups.join("window.tar.zst").to_str().unwrap()]));
    let secret = fs::read_to_string(&passphrase).unwrap();
    assert!(!definition.contains(secret.trim()) && !errors.contains(secret.trim()));

    let (_, out, _) = run(&[&["audit"], &audit[..]].concat());
    let mut alone: Value = serde_json::from_str(&out).unwrap();
    assert_eq!(alone["planned"], count);
    assert!(archives(&mut merged, "window.tar.zst") == archives(&mut alone, "window.tar.zst"), "{merged:#}");
}
