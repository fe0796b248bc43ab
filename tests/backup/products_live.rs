//! Backups of UCP and DTR with a real Docker engine; their backup commands are small scripts in containers.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Output, Stdio};
use std::time::{Duration, Instant};

use support::archives::tar_directory;
use support::engine::Engine;
use support::launch::{self, send_signal, tool};
use support::ports::port;
use support::{Need, corpus, program, root, search_path, skip};

const SECRET: &str = "an administrator's passphrase";

/// Behaves like the documented backup commands of UCP and DTR, and logs its arguments.
const SCRIPT: &str = r#"#!/bin/sh
echo "level=info msg=\"$*\"" >&2
file=/dev/stdout
for argument; do
    test "$before" = --file && file=/backup/$argument
    before=$argument
done
case "$UCP_PASSPHRASE$UCP_PASSWORD" in
    '') cat /data/ucp.tar > "$file" ;;
    "an administrator's passphrase") cat /data/dtr.tar ;;
    *) echo 'level=fatal msg="401 Unauthorized"' >&2; exit 1 ;;
esac
# The first process of a container ignores SIGTERM by default.
test ! -e /data/slow || sleep 100
"#;

/// Imports an image with a shell, two tools and the script.
pub fn import_image(engine: &Engine, folder: &Path, name: &str, slow: bool) -> Option<()> {
    let system = tempfile::tempdir_in(folder).unwrap();
    let put = |path: &Path, from: &Path| {
        let to = system.path().join(path.strip_prefix("/").unwrap());
        fs::create_dir_all(to.parent().unwrap()).unwrap();
        fs::copy(from, to).unwrap();
    };
    for name in ["sh", "cat", "sleep"] {
        let found =
            std::env::split_paths(&search_path()).map(|folder| folder.join(name)).find(|path| path.is_file())?;
        put(&Path::new("/bin").join(name), &found);
        let libraries = tool("ldd").arg(&found).output().ok()?;
        for word in String::from_utf8(libraries.stdout).ok()?.split_whitespace().filter(|word| word.starts_with('/')) {
            put(Path::new(word), Path::new(word));
        }
    }
    put(Path::new("/data/ucp.tar"), &corpus().join("good/ucp-mke-3.4.5.tar"));
    put(Path::new("/data/dtr.tar"), &corpus().join("good/dtr-2.9.4-metadata.tar"));
    let script = folder.join("script");
    fs::write(&script, SCRIPT).unwrap();
    fs::set_permissions(&script, fs::Permissions::from_mode(0o755)).unwrap();
    put(Path::new("/bin/product"), &script);
    if slow {
        put(Path::new("/data/slow"), &script);
    }
    let archive = folder.join("system.tar");
    tar_directory(&archive, ".", system.path());
    engine.docker(&["import", "-c", r#"ENTRYPOINT ["/bin/product"]"#, archive.to_str()?, name], "").map(drop)
}

/// Docker creates a directory for a bind mount that does not exist; this removes it again.
struct SocketPath(bool);

impl SocketPath {
    const PATH: &str = "/var/run/docker.sock";

    fn new() -> Self {
        Self(Path::new(Self::PATH).exists())
    }
}

impl Drop for SocketPath {
    fn drop(&mut self) {
        if !self.0 {
            // This fails if the directory is not empty.
            let _ = fs::remove_dir(Self::PATH);
        }
    }
}

/// Removes all containers before the engine ends, because their mounts would remain.
pub struct Containers<'a>(pub &'a Engine);

impl Drop for Containers<'_> {
    fn drop(&mut self) {
        let listed = self.0.docker(&["container", "ls", "--all", "--quiet"], "").unwrap_or_default();
        let words: Vec<&str> = ["container", "rm", "--force"].into_iter().chain(listed.lines()).collect();
        if words.len() > 3 {
            self.0.docker(&words, "");
        }
    }
}

/// Starts `veritar backup` with this engine.
fn veritar(engine: &Engine, folder: &Path, arguments: &[&str]) -> Child {
    launch::veritar()
        .arg("backup")
        .args(arguments)
        .args(["--to", "target", "--host", &engine.host()])
        .current_dir(folder)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

fn finish(child: Child) -> (Option<i32>, String) {
    let Output { status, stdout, stderr } = child.wait_with_output().unwrap();
    let output = String::from_utf8(stdout).unwrap() + &String::from_utf8(stderr).unwrap();
    assert!(!output.contains(SECRET));
    (status.code(), output)
}

/// Archives in the target directory.
fn archives(folder: &Path) -> Vec<PathBuf> {
    let entries = fs::read_dir(folder.join("target")).unwrap().map(|entry| entry.unwrap().path());
    entries.filter(|path| path.extension().is_some_and(|ending| ending == "tar")).collect()
}

fn check_and_remove(folder: &Path, good: &str) {
    let [archive] = &archives(folder)[..] else { panic!("{:?}", archives(folder)) };
    assert_eq!(fs::read(archive).unwrap(), fs::read(corpus().join(good)).unwrap());
    fs::remove_file(archive).unwrap();
}

#[test]
#[ignore = "nightly: waits for containers that ignore signals"]
fn backups_run_in_real_containers() {
    if !["dockerd", "docker", "ldd"].iter().all(|name| program(name)) {
        return;
    }
    let home = tempfile::tempdir().unwrap();
    let folder = home.path();
    let Some(engine) = Engine::start(&folder.join("engine")) else {
        skip(Need::DockerEngine);
        return;
    };
    let _socket = SocketPath::new();
    let _containers = Containers(&engine);
    let runs = ["run", "--rm", "--entrypoint", "/bin/cat", "mirantis/ucp:3.4.5", "/dev/null"];
    if import_image(&engine, folder, "mirantis/ucp:3.4.5", false).is_none() || engine.docker(&runs, "").is_none() {
        skip(Need::Containers);
        return;
    }
    let address = format!("127.0.0.1:{}", port());
    engine.docker_retry(&["swarm", "init", "--advertise-addr", &address, "--listen-addr", &address], "");
    for tag in ["mirantis/ucp-agent:3.4.5", "mirantis/dtr:2.9.4", "mirantis/dtr-registry:2.9.4"] {
        engine.docker(&["tag", "mirantis/ucp:3.4.5", tag], "").unwrap();
    }
    for (name, image, more) in [
        ("ucp-proxy", "mirantis/ucp-agent:3.4.5", ["--label", "com.docker.ucp.version=3.4.5"]),
        ("dtr-registry-5eb9459a7832", "mirantis/dtr-registry:2.9.4", ["--env", "DTR_VERSION=2.9.4"]),
        ("dtr-rethinkdb-5eb9459a7832", "mirantis/dtr-registry:2.9.4", ["--env", "HIDDEN=1"]),
    ] {
        let words =
            [&["run", "--detach", "--name", name], &more[..], &["--entrypoint", "/bin/sleep", image, "10000"]].concat();
        engine.docker(&words, "").unwrap();
    }
    fs::create_dir(folder.join("target")).unwrap();
    fs::create_dir(folder.join("output")).unwrap();
    for (file, content) in [("password", SECRET), ("wrong", "another password")] {
        fs::write(folder.join(file), content).unwrap();
        fs::set_permissions(folder.join(file), fs::Permissions::from_mode(0o600)).unwrap();
    }

    let (code, output) = finish(veritar(&engine, folder, &["ucp", "--unencrypted", "--archive-name", "one"]));
    assert_eq!(code, Some(0), "{output}");
    check_and_remove(folder, "good/ucp-mke-3.4.5.tar");

    let (code, output) = finish(veritar(
        &engine,
        folder,
        &["ucp", "--unencrypted", "--archive-name", "two", "--via-directory", "output"],
    ));
    assert_eq!(code, Some(0), "{output}");
    check_and_remove(folder, "good/ucp-mke-3.4.5.tar");
    assert_eq!(fs::read_dir(folder.join("output")).unwrap().count(), 0);

    // With the passphrase, the script writes a backup of DTR, which is none of UCP.
    let (code, output) = finish(veritar(
        &engine,
        folder,
        &["ucp", "--archive-name", "three", "--encrypt-by-product", "--passphrase-file", "password"],
    ));
    assert!(code != Some(0) && archives(folder).is_empty(), "{output}");

    let authority = root().join("tests/data/parts/pki/ucp-cluster-root-ca/cert.pem");
    let dtr = ["dtr", "--unencrypted", "--ucp-url", "ucp.example", "--ucp-username", "admin", "--ucp-ca"];
    for (password, wanted) in [("wrong", 4), ("password", 0)] {
        let more = [authority.to_str().unwrap(), "--ucp-password-file", password, "--archive-name", password];
        let (code, output) = finish(veritar(&engine, folder, &[&dtr[..], &more].concat()));
        assert_eq!(code, Some(wanted), "{output}");
        assert_eq!(output.contains("UCP rejected the login"), wanted == 4, "{output}");
    }
    check_and_remove(folder, "good/dtr-2.9.4-metadata.tar");

    // The engine kills a container that ignores SIGTERM, and removes it.
    import_image(&engine, folder, "mirantis/ucp:3.4.6", true).unwrap();
    let child = veritar(&engine, folder, &["ucp", "--unencrypted", "--archive-name", "five", "--ucp-version", "3.4.6"]);
    let begun = Instant::now();
    let is_there = || {
        engine
            .docker(&["container", "ls", "--all", "--format", "{{.Names}}"], "")
            .unwrap()
            .lines()
            .any(|name| name == "ucp")
    };
    while !is_there() {
        assert!(begun.elapsed() < Duration::from_secs(60), "no container was started");
    }
    assert!(send_signal("TERM", child.id()));
    let (code, output) = finish(child);
    assert_eq!(code, Some(143), "{output}");
    assert!(output.contains("remove the leftover container: done"), "{output}");
    let begun = Instant::now();
    while is_there() {
        assert!(begun.elapsed() < Duration::from_secs(90), "the container still exists");
    }
    assert!(archives(folder).is_empty());
}
