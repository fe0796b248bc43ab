//! The steps of a restore that `veritar audit` prints: bash runs their commands as they are.

use std::fs;
use std::path::Path;
use std::process::{Output, Stdio};

use serde_json::Value;
use support::engine::{Engine, objects};
use support::launch::{tool, veritar, veritar_path, wrapper};
use support::ports::port;
use support::{Need, corpus, etcd, executable, program, registry, scratch, search_path, search_path_with, skip};
use veritar_testkit::openpgp::{Chunks, Message};
use veritar_testkit::products::{self, Member, images, successors, ucp};

pub const PASSPHRASE: &str = "seven brave otters";
/// A client that keeps its arguments, its environment and its input instead of starting a product.
pub const CLIENT: &str = r#"#!/bin/bash
case "$*" in
    *' restore'*) printf '%s\n' "$@" > "$KEPT/arguments"; env > "$KEPT/environment"; cat > "$KEPT/input" ;;
    'swarm init'*) touch "$KEPT/initialised" ;;
    info*DockerRootDir*) mkdir -p docker; echo docker ;;
    info*) echo node7 ;;
esac
"#;

/// The steps for the archives at `paths`, which must be ready for a restore.
pub fn steps(folder: &Path, options: &[&str], paths: &[&str]) -> Vec<Value> {
    let mut audit = veritar();
    audit.args(["audit", "--format", "json", "--max-distance", "9999d"]).args(options).arg("--").args(paths);
    let output = audit.current_dir(folder).output().unwrap();
    let report: Value = serde_json::from_slice(&output.stdout)
        .unwrap_or_else(|error| panic!("{error}: {}", String::from_utf8_lossy(&output.stderr)));
    assert_eq!(report["verdict"], "ready", "{:#}", report["sets"]);
    report["sets"][0]["steps"].as_array().unwrap().clone()
}

/// The step whose command contains `text`.
pub fn command<'a>(steps: &'a [Value], text: &str) -> &'a str {
    let commands = steps.iter().filter_map(|step| step["command"].as_str());
    commands.into_iter().find(|command| command.contains(text)).unwrap_or_else(|| panic!("no {text} in {steps:#?}"))
}

/// Runs lines as if they were pasted into a terminal, where bash replaces `!`. The programs in `folder/bin` come first.
pub fn paste(folder: &Path, lines: &str) -> Output {
    let path = search_path_with(&folder.join("bin"));
    let mut bash = wrapper("bash")
        .args(["--norc", "-o", "history", "-o", "histexpand"])
        .env("PATH", path)
        .env("KEPT", folder.join("kept"))
        .env("GNUPGHOME", folder.join("gnupg"))
        .env("HOME", folder)
        .env("HISTFILE", "")
        .current_dir(folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap();
    std::io::Write::write_all(&mut bash.stdin.take().unwrap(), format!("{lines}\n").as_bytes()).unwrap();
    bash.wait_with_output().unwrap()
}

/// A folder with veritar and other programs in `bin`, a passphrase, and an empty key ring.
pub fn workplace() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for name in ["bin", "kept", "gnupg"] {
        fs::create_dir(folder.path().join(name)).unwrap();
    }
    std::os::unix::fs::symlink(veritar_path(), folder.path().join("bin/veritar")).unwrap();
    let private = std::os::unix::fs::PermissionsExt::from_mode(0o700);
    fs::set_permissions(folder.path().join("gnupg"), private).unwrap();
    fs::write(folder.path().join("passphrase"), format!("{PASSPHRASE}\n")).unwrap();
    folder
}

pub const GPG: &str = "gpg --batch --pinentry-mode loopback --passphrase-file passphrase --s2k-count 65536 --symmetric";

pub fn run(folder: &Path, pipeline: &str) {
    let output = paste(folder, &format!("set -o pipefail\n{pipeline}"));
    assert!(output.status.success(), "{pipeline}: {}", String::from_utf8_lossy(&output.stderr));
}

/// Packs `content` with a pipeline into the file `name`.
pub fn pack(folder: &Path, packer: &str, content: &[u8], name: &str) {
    fs::write(folder.join("kept/plain"), content).unwrap();
    run(folder, &format!("cat kept/plain | {packer} > kept/packed"));
    fs::rename(folder.join("kept/packed"), folder.join(name)).unwrap();
}

#[test]
fn products_receive_the_tar_from_archives_with_any_name() {
    if !["bash", "gpg", "gzip", "zstd", "xz", "bzip2"].iter().all(|name| program(name)) {
        return;
    }
    let tar = products::pack(&ucp::mke());
    for (packer, name) in [
        ("cat", "-xf.tar"),
        ("gzip", "host:ucp.tar.gz"),
        ("zstd", "it's $(touch hacked) `touch hacked`; touch hacked"),
        ("xz", "two\nlines !!"),
        (GPG, "back\\slash \"and\" \u{202e}rat"),
        (&format!("bzip2 | {GPG}"), "!ls * ~ {a,b} \\x27'\n!"),
    ] {
        let folder = workplace();
        pack(folder.path(), packer, &tar, name);
        executable(&folder.path().join("bin/docker"), CLIENT);
        let steps = steps(folder.path(), &["--parts", "ucp", "--passphrase-file", "passphrase"], &[name]);
        let output = paste(folder.path(), command(&steps, " restore"));
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(fs::read(folder.path().join("kept/input")).unwrap() == tar, "{name:?}: {errors}\n{steps:#?}");
        assert!(!folder.path().join("hacked").exists(), "{name:?}");
        let arguments = fs::read_to_string(folder.path().join("kept/arguments")).unwrap();
        assert!(arguments.contains("\nmirantis/ucp:3.4.5\nrestore\n"), "{arguments}");
    }
}

/// Reports name the URLs of such archives, which no other command can read.
#[test]
#[ignore = "nightly: starts a store"]
fn archives_in_stores_are_downloaded_first() {
    if !program("bash") || !program("gzip") {
        return;
    }
    let folder = workplace();
    pack(folder.path(), "gzip", &products::pack(&ucp::mke()), "ucp.tgz");
    executable(&folder.path().join("bin/docker"), CLIENT);
    let verified =
        veritar().args(["verify", "--format", "json", "ucp.tgz"]).current_dir(folder.path()).output().unwrap();
    let mut report: Value = serde_json::from_slice(&verified.stdout).unwrap();
    // The arguments that the manuals of these programs describe.
    for (url, client, expected) in [
        ("s3://b/x/it's.tgz", "aws", &["s3", "cp", "s3://b/x/it's.tgz", "archives/ucp/it's.tgz"][..]),
        ("gs://b/ucp.tgz", "gcloud", &["storage", "cp", "gs://b/ucp.tgz", "archives/ucp/ucp.tgz"]),
        ("az://b/x/ucp.tgz", "az", &["--container-name", "b", "--name", "x/ucp.tgz", "--file", "archives/ucp/ucp.tgz"]),
        ("https://h/ucp.tgz", "curl", &["--output", "archives/ucp/ucp.tgz", "https://h/ucp.tgz"]),
    ] {
        report["archives"][0]["source"] = url.into();
        fs::write(folder.path().join("report.json"), report.to_string()).unwrap();
        let steps = steps(folder.path(), &["--parts", "ucp"], &["report.json"]);
        let script = "#!/bin/bash\nprintf '%s\\n' \"$@\" > \"$KEPT/download\"\nfor name; do\n    \
                      case $name in archives/*) cp ucp.tgz \"$name\" ;; esac\ndone\n";
        executable(&folder.path().join("bin").join(client), script);
        paste(folder.path(), steps[0]["command"].as_str().unwrap());
        let arguments = fs::read_to_string(folder.path().join("kept/download")).unwrap();
        assert!(arguments.ends_with(&(expected.join("\n") + "\n")), "{arguments}");
        paste(folder.path(), command(&steps, " restore"));
        assert!(fs::read(folder.path().join("kept/input")).unwrap() == products::pack(&ucp::mke()), "{steps:#?}");
        assert!(!steps[1]["command"].as_str().unwrap().contains("://"), "{steps:#?}");
        fs::remove_file(folder.path().join("kept/input")).unwrap();
        fs::remove_dir_all(folder.path().join("archives")).unwrap();
    }
}

#[test]
fn without_its_archive_a_restore_changes_nothing() {
    if !program("bash") {
        return;
    }
    let folder = workplace();
    fs::copy(corpus().join("kept/swarm-20.10.24.tgz"), folder.path().join("swarm.tgz")).unwrap();
    executable(&folder.path().join("bin/systemctl"), "#!/bin/sh\ntest \"$1\" = start || touch \"$KEPT/stopped\"\n");
    executable(&folder.path().join("bin/docker"), CLIENT);
    // The machine has the key of another Swarm, which must not become the new cluster.
    let swarm = folder.path().join("docker/swarm");
    fs::create_dir_all(swarm.join("certificates")).unwrap();
    fs::write(swarm.join("certificates/swarm-node.key"), "another").unwrap();
    let steps = steps(folder.path(), &["--parts", "swarm"], &["swarm.tgz"]);
    let unpack = command(&steps, "systemctl stop");
    assert!(!unpack.contains(" /"), "{unpack}");
    for (is_there, name) in [(false, "missing"), (true, "swarm.tgz")] {
        let output = paste(folder.path(), &unpack.replace("swarm.tgz", name));
        assert_eq!(output.status.success(), is_there, "{unpack}");
        assert_eq!(folder.path().join("kept/stopped").exists(), is_there, "{unpack}");
        assert_eq!(folder.path().join("docker/swarm.old").exists(), is_there, "{unpack}");
        assert_eq!(swarm.join("raft").exists(), is_there, "{unpack}");
        // The next step does not start another Swarm instead.
        fs::remove_file(folder.path().join("kept/initialised")).ok();
        let start = command(&steps, "swarm init");
        paste(folder.path(), start);
        assert_eq!(folder.path().join("kept/initialised").exists(), is_there, "{start}");
    }
}

/// gpg decrypts these archives with exit code 0, but drops bytes from them; sequoia refuses them.
#[test]
fn old_backups_of_ucp_are_decrypted_by_veritar() {
    if !program("bash") {
        return;
    }
    let folder = workplace();
    let tar = products::pack(&ucp::mke());
    let message = Message {
        passphrase: PASSPHRASE.as_bytes(),
        chunks: Chunks::OneByteFirst,
        mode: b't',
        without_check: false,
        tag: 18,
        literals: 1,
    };
    fs::write(folder.path().join("old.tar"), message.encrypt(&tar)).unwrap();
    executable(&folder.path().join("bin/docker"), CLIENT);
    let steps = steps(folder.path(), &["--parts", "ucp", "--passphrase-file", "passphrase"], &["old.tar"]);
    let output = paste(folder.path(), command(&steps, " restore"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(fs::read(folder.path().join("kept/input")).unwrap() == tar, "{errors}\n{steps:#?}");
}

#[test]
fn the_password_for_dtr_is_asked_and_appears_in_no_command() {
    if !program("bash") || !program("gzip") {
        return;
    }
    let folder = workplace();
    let path = |name: &str| corpus().join("good").join(name).into_os_string().into_string().unwrap();
    let archives = [path("msr-2.9.18-metadata.tar.gz"), path("images-by-id.tar.gz")];
    executable(&folder.path().join("bin/docker"), CLIENT);
    let steps = steps(folder.path(), &["--parts", "dtr,images"], &[&archives[0], &archives[1]]);
    // Whoever pastes the command types the values afterwards.
    let typed = "admin\nopen sesame\nhttps://dtr.example";
    let output = paste(folder.path(), &format!("{}\n{typed}", command(&steps, " restore")));
    let kept = |name: &str| fs::read(folder.path().join("kept").join(name)).unwrap();
    let text = |name: &str| String::from_utf8(kept(name)).unwrap();
    let plain = tool("gzip").arg("-dc").arg(&archives[0]).output().unwrap().stdout;
    assert!(kept("input") == plain, "{}", String::from_utf8_lossy(&output.stderr));
    assert!(!text("arguments").contains("sesame"));
    for line in ["UCP_USERNAME=admin", "UCP_PASSWORD=open sesame", "DTR_EXTERNAL_URL=https://dtr.example"] {
        assert!(text("environment").lines().any(|known| known == line), "{line}");
    }
    // The manual: the images are unpacked first, on the node that gets the replica with the same ID.
    let arguments = text("arguments");
    for option in ["--ucp-node\nnode7\n", "--replica-id\n1a2b3c4d5e6f\n", "--dtr-use-default-storage\n"] {
        assert!(arguments.contains(option), "{option}: {arguments}");
    }
    let position = |text: &str| steps.iter().position(|step| step["command"].to_string().contains(text)).unwrap();
    assert!(position("destroy") < position("/volumes/") && position("volumes") < position(" restore"));
}

/// The images and options that the manuals of these versions name.
#[test]
fn commands_are_those_of_the_version() {
    let folder = workplace();
    let shared = images::by_id("dtr-nfs-registry-1a2b3c4d5e6f/_data/");
    fs::write(folder.path().join("images.tar"), products::pack(&shared)).unwrap();
    for (archive, more, expected) in [
        ("ucp-3.1.tar.gz", None, &["docker/ucp:3.1", "restore"][..]),
        ("ucp-mke-3.8.2.tar.gz", None, &["mirantis/ucp:3.8.2 restore"]),
        ("dtr-2.5.3-metadata.tar.gz", None, &["docker/dtr:2.5.3 restore", "--replica-id REPLICA_ID"]),
        ("dtr-2.5.3-metadata.tar.gz", Some("images.tar"), &["--dtr-storage-volume dtr-images"]),
        (
            "dtr-2.9.4-metadata.tar",
            Some("images.tar"),
            &["mirantis/dtr:2.9.4 restore", "--dtr-storage-volume dtr-images"],
        ),
        (
            "msr-3.1.5-metadata.tar.gz",
            None,
            &["MSR_NAMESPACE exec -i deployment/MSR_INSTALLATION-api -- msr restore -"],
        ),
    ] {
        fs::copy(corpus().join("good").join(archive), folder.path().join(archive)).unwrap();
        let part = if archive.starts_with("ucp") { "ucp" } else { "dtr" };
        let parts = if more.is_some() { "dtr,images" } else { part };
        let paths: Vec<&str> = [archive].into_iter().chain(more).collect();
        let steps = steps(folder.path(), &["--parts", parts], &paths);
        let restore = command(&steps, " restore");
        assert!(expected.iter().all(|text| restore.contains(text)), "{archive}: {restore}");
        assert!(!restore.contains("--dtr-use-default-storage"), "{archive}: {restore}");
    }
}

/// Stops and starts the engine like systemd, and passes everything but the products on to Docker.
pub fn install_programs(folder: &Path, engine: &Engine) {
    let (start, stop) = (engine.start_script(), engine.stop_script());
    let systemctl = format!(
        "#!/bin/sh\ncase $1 in\n    stop) {} ;;\n    start) {} && until docker version > /dev/null 2>&1; do sleep 0.1; done ;;\nesac\n",
        stop.display(),
        start.display()
    );
    let paths = search_path();
    let docker = std::env::split_paths(&paths).map(|folder| folder.join("docker")).find(|path| path.is_file()).unwrap();
    // Of its own answers, only the restore of a product stays.
    let own = CLIENT.find("    'swarm init'").unwrap()..CLIENT.find("esac").unwrap();
    let client = CLIENT.replace(
        CLIENT.get(own).unwrap(),
        &format!("    'container run'*) ;;\n    *) exec {} --host {} \"$@\" ;;\n", docker.display(), engine.host()),
    );
    executable(&folder.join("bin/systemctl"), &systemctl);
    executable(&folder.join("bin/docker"), &client);
}

/// A backup of UCP in this cluster, with a snapshot of a real etcd.
pub fn ucp_backup(cluster: &str, snapshot: Vec<u8>) -> Vec<Member> {
    let mut members = ucp::mke();
    for member in members.iter_mut().filter(|member| member.name.ends_with(".json")) {
        let text = String::from_utf8(member.content.take().unwrap()).unwrap();
        member.content = Some(text.replace("dq1o7bmxkq8xbb5o6e7e0e3tz", cluster).into_bytes());
    }
    members.iter_mut().find(|member| member.name.ends_with("etcd.backup.db")).unwrap().content = Some(snapshot);
    members
}

/// Backups of a real Swarm, etcd and registry whose machine is lost, and another machine with Docker. UCP is only a
/// client that keeps its input.
struct Disaster {
    folder: tempfile::TempDir,
    second: Engine,
    /// What the lost Swarm had.
    expected: Vec<String>,
    node: String,
}

const ARCHIVES: [&str; 3] = ["the Swarm.tgz.gpg", "ucp.tar.gz", "images.tar"];
const RESTORE: [&str; 6] =
    ["--parts", "swarm,ucp,images", "--passphrase-file", "passphrase", "--unlock-key-file", "unlock-key"];
const VOLUME: &str = "dtr-registry-1a2b3c4d5e6f/_data";

impl Disaster {
    fn strike() -> Option<Self> {
        let programs = ["bash", "dockerd", "docker", "setsid", "gpg", "gzip", "tar", "etcd", "etcdctl"];
        if !programs.iter().all(|name| program(name)) {
            return None;
        }
        let original = registry::storage()?;
        let workplace = workplace();
        let folder = workplace.path();
        let Some(first) = Engine::start(&folder.join("first")) else {
            skip(Need::DockerEngine);
            return None;
        };

        // An autolocked Swarm, packed with the manual's command.
        let address = format!("127.0.0.1:{}", port());
        first.docker_retry(
            &["swarm", "init", "--autolock", "--advertise-addr", &address, "--listen-addr", &address],
            "",
        );
        first.docker_retry(&["secret", "create", "database-password", "-"], "swordfish");
        first.docker_retry(&["config", "create", "site", "-"], "listen 80");
        first.docker_retry(
            &["service", "create", "--detach", "--no-resolve-image", "--replicas", "0", "--name", "web", "nginx"],
            "",
        );
        let expected = objects(&first);
        let node = first.docker_retry(&["info", "--format", "{{.Swarm.NodeID}}"], "").trim().to_owned();
        let cluster = first.docker_retry(&["info", "--format", "{{.Swarm.Cluster.ID}}"], "").trim().to_owned();
        let key = first.docker_retry(&["swarm", "unlock-key", "-q"], "");
        fs::write(folder.join("unlock-key"), key).unwrap();
        first.stop();
        let tar = "tar --transform 's,^swarm,var/lib/docker/swarm,' -cz -C first/data swarm";
        run(folder, &format!("{tar} | {GPG} > 'the Swarm.tgz.gpg'"));

        // UCP with a real etcd, and the storage of a real registry.
        fs::create_dir(folder.join("etcd")).unwrap();
        let etcd = etcd::Server::start(&folder.join("etcd"));
        etcd.run(&["put", "/ucp/license", "valid"], b"");
        let members = ucp_backup(&cluster, etcd.snapshot("db"));
        drop(etcd);
        pack(folder, "gzip", &products::pack(&members), "ucp.tar.gz");
        let original = original.display();
        run(folder, &format!("tar --transform 's,^storage,{VOLUME},' -cf images.tar -C {original} storage"));

        let second = Engine::start(&folder.join("second")).unwrap();
        install_programs(folder, &second);
        Some(Self { folder: workplace, second, expected, node })
    }

    /// Checks that the second machine has everything, and nothing else.
    fn check(self, log: &str) {
        let folder = self.folder.path();
        assert_eq!(objects(&self.second), self.expected, "{log}");
        let restored = self.second.docker_retry(&["info", "--format", "{{.Swarm.NodeID}}"], "");
        assert_eq!(restored.trim(), self.node, "{log}");
        let key = self.second.docker_retry(&["swarm", "unlock-key", "-q"], "");
        assert!(key.starts_with("SWMKEY-1-"), "autolock is on again");
        self.second.stop();
        check_etcd(folder);
        let registry = registry::Registry::serve(folder, &folder.join("second/data/volumes").join(VOLUME));
        for image in ["team/oci:1", "team/many:1"] {
            let to = format!("dir:{}", folder.join("pulled").display());
            let mut pull = registry::skopeo("copy");
            pull.args(["--all", "--src-tls-verify=false"]).arg(registry.at(image)).arg(to);
            assert!(pull.status().unwrap().success(), "{image}");
        }
    }
}

#[test]
#[ignore = "nightly: restores Swarm, etcd and a registry"]
fn real_engines_are_restored_with_the_printed_commands() {
    let Some(disaster) = Disaster::strike() else {
        return;
    };
    let folder = disaster.folder.path();
    let mut log = String::new();
    for step in &steps(folder, &RESTORE, &ARCHIVES) {
        let Some(command) = step["command"].as_str() else { continue };
        let output = paste(folder, command);
        log += &format!(
            "{command}\n{}{}",
            String::from_utf8_lossy(&output.stdout),
            String::from_utf8_lossy(&output.stderr)
        );
        assert!(output.status.success(), "{log}");
    }
    assert!(log.contains("PASS 3 archives"), "{log}");
    disaster.check(&log);
}

/// Runs `veritar restore` with these answers. Returns its exit code and what it printed.
pub fn restore(folder: &Path, arguments: &[&str], answers: &str) -> (Option<i32>, String) {
    let path = search_path_with(&folder.join("bin"));
    let mut restore = veritar();
    restore.arg("restore").args(arguments).args(["--work-dir", "work"]).current_dir(folder);
    restore.env("PATH", path).env("KEPT", folder.join("kept")).env("GNUPGHOME", folder.join("gnupg"));
    restore.env("HOME", folder);
    let mut restore = restore.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A refusal reads no answer.
    let _ = std::io::Write::write_all(&mut restore.stdin.take().unwrap(), answers.as_bytes());
    let output = restore.wait_with_output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
#[ignore = "nightly: restores Swarm, etcd and a registry"]
fn a_restore_that_was_stopped_continues() {
    let Some(disaster) = Disaster::strike() else { return };
    let folder = disaster.folder.path();
    // It begins, and unpacks the Swarm.
    let arguments = [&ARCHIVES[..], &RESTORE].concat();
    let (code, mut log) = restore(folder, &arguments, "y\ny\n");
    assert_eq!(code, Some(3), "{log}");
    assert!(!folder.join("kept/input").exists(), "{log}");
    let (code, rest) = restore(folder, &RESTORE[2..], &"y\n".repeat(20));
    log += &rest;
    assert_eq!(code, Some(0), "{log}");
    assert!(!folder.join("work").exists(), "{log}");
    // The machine has something to lose now.
    let (code, refusal) = restore(folder, &arguments, "y\n");
    assert!(code == Some(1) && refusal.contains("part of a Swarm"), "{refusal}");
    disaster.check(&log);
}

/// A client of an engine that is in no Swarm until it creates one.
pub const NEW_ENGINE: &str = r#"#!/bin/bash
case "$*" in
    'swarm init'*) touch "$KEPT/initialised" ;;
    info*'json .'*) echo '{"DockerRootDir":"docker","ContainersRunning":'"${RUNNING:-0}"',"Swarm":{"LocalNodeState":"inactive"}}' ;;
    info*DockerRootDir*) mkdir -p "$KEPT/root"; echo "$KEPT/root" ;;
    info*NodeID*) test ! -e "$KEPT/initialised" || echo "$NODE" ;;
esac
"#;

#[test]
fn a_restore_asks_and_remembers() {
    if !program("bash") || !program("openssl") {
        return;
    }
    let folder = workplace();
    let folder = folder.path();
    fs::copy(corpus().join("kept/swarm-20.10.24.tgz"), folder.join("swarm.tgz")).unwrap();
    executable(&folder.join("bin/systemctl"), "#!/bin/sh\n");
    executable(&folder.join("bin/docker"), &NEW_ENGINE.replace("$NODE", "another"));
    let restored = folder.join("kept/root/swarm/certificates/swarm-node.key");
    let (code, log) = restore(folder, &["swarm.tgz"], "no\n");
    assert!(code == Some(3) && !folder.join("work").exists() && !restored.exists(), "{log}");
    let (code, log) = restore(folder, &["swarm.tgz"], "y\ny\n");
    assert!(code == Some(3) && restored.exists() && !folder.join("kept/initialised").exists(), "{log}");
    // Other archives belong to another restore.
    let (code, log) = restore(folder, &["swarm.tgz"], "y\n");
    assert!(code == Some(2) && log.contains("is not finished"), "{log}");
    // The engine made a new Swarm.
    let (code, log) = restore(folder, &[], "y\ny\ny\n");
    assert!(code == Some(1) && log.contains("new, empty Swarm"), "{log}");
    fs::remove_file(folder.join("kept/initialised")).unwrap();
    let certificate = fs::read(restored.with_file_name("swarm-node.crt")).unwrap();
    fs::write(folder.join("node.crt"), certificate).unwrap();
    let subject = ["x509", "-noout", "-subject", "-nameopt", "multiline", "-in", "node.crt"];
    let subject = tool("openssl").args(subject).current_dir(folder).output().unwrap().stdout;
    let subject = String::from_utf8(subject).unwrap();
    let node = subject.lines().find_map(|line| line.trim().strip_prefix("commonName")).unwrap();
    let node = node.trim_start_matches([' ', '=']);
    executable(&folder.join("bin/docker"), &NEW_ENGINE.replace("$NODE", node));
    let (code, log) = restore(folder, &[], "y\ny\ny\n");
    assert!(code == Some(0) && !folder.join("work").exists(), "{log}");
}

/// What a restore prints ends up in logs.
#[test]
fn keys_of_the_new_swarm_are_kept_in_private_files() {
    if !program("bash") || !program("openssl") {
        return;
    }
    let folder = workplace();
    let folder = folder.path();
    fs::copy(corpus().join("kept/swarm-20.10.24-autolock.tgz"), folder.join("swarm.tgz")).unwrap();
    fs::copy(corpus().join("unlock-key"), folder.join("unlock-key")).unwrap();
    executable(&folder.join("bin/systemctl"), "#!/bin/sh\n");
    // It says the same as Docker, and restores the node of the certificate.
    let answers = "    'swarm init'*) touch \"$KEPT/initialised\"; echo 'docker swarm join --token SWMTKN-1-worker' ;;
    'swarm join-token'*) echo \"docker swarm join --token SWMTKN-1-$3\" ;;
    'swarm update'*) echo 'docker swarm unlock: SWMKEY-1-new' ;;
    'swarm unlock-key'*) echo SWMKEY-1-new ;;\n";
    let node = "$(openssl x509 -noout -subject -nameopt multiline -in \"$KEPT/root/swarm/certificates/swarm-node.crt\" | \
                sed -n 's/ *commonName *= //p')";
    let client =
        NEW_ENGINE.replace("    'swarm init'*) touch \"$KEPT/initialised\" ;;\n", answers).replace("$NODE", node);
    executable(&folder.join("bin/docker"), &client);
    let arguments = ["swarm.tgz", "--yes", "--unlock-key-file", "unlock-key"];
    let (code, log) = restore(folder, &arguments, "");
    assert_eq!(code, Some(0), "{log}");
    assert!(!log.contains("SWMTKN-") && !log.contains("SWMKEY-"), "{log}");
    let private = |secret: &str| {
        let files = fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()).filter(|path| path.is_file());
        let file = files.into_iter().find(|path| fs::read_to_string(path).is_ok_and(|text| text.contains(secret)));
        let file = file.unwrap_or_else(|| panic!("no file has {secret}: {log}"));
        let mode = std::os::unix::fs::PermissionsExt::mode(&fs::metadata(&file).unwrap().permissions());
        assert_eq!(mode & 0o777, 0o600, "{}", file.display());
        assert!(log.contains(file.to_str().unwrap()), "{}: {log}", file.display());
    };
    ["SWMTKN-1-manager", "SWMTKN-1-worker", "SWMKEY-1-new"].into_iter().for_each(private);
}

#[test]
fn a_machine_with_something_to_lose_is_left_alone() {
    let folder = workplace();
    let folder = folder.path();
    fs::copy(corpus().join("kept/swarm-20.10.24.tgz"), folder.join("swarm.tgz")).unwrap();
    executable(&folder.join("bin/docker"), &NEW_ENGINE.replace("${RUNNING:-0}", "3"));
    let (code, log) = restore(folder, &["swarm.tgz", "--yes"], "");
    assert!(code == Some(1) && log.contains("containers on this machine (3 "), "{log}");
    // A plan by someone else would run his commands.
    fs::create_dir(folder.join("work")).unwrap();
    fs::set_permissions(folder.join("work"), std::os::unix::fs::PermissionsExt::from_mode(0o777)).unwrap();
    let (code, log) = restore(folder, &[], "y\n");
    assert!(code == Some(2) && log.contains("other users can write"), "{log}");
}

/// UCP received an archive whose etcd snapshot can be restored.
pub fn check_etcd(folder: &Path) {
    let mut archive = tar::Archive::new(fs::File::open(folder.join("kept/input")).unwrap());
    let mut entries = archive.entries().unwrap().map(Result::unwrap);
    let mut entry = entries.find(|entry| entry.path().unwrap().ends_with("etcd.backup.db")).unwrap();
    let mut snapshot = Vec::new();
    std::io::Read::read_to_end(&mut entry, &mut snapshot).unwrap();
    let etcd = etcd::restored(&folder.join("restored"), &snapshot);
    assert_eq!(etcd.run(&["get", "/ucp/license", "--print-value-only"], b""), "valid\n");
}

/// Neither needs a backup of another part.
#[test]
fn mke_4_and_msr_4_are_restored_from_one_backup_each() {
    let mut running_msr_4 = successors::running_msr_4();
    running_msr_4.push(Member::file("data/harbor-db-backup.sql", products::databases::SQL_DUMP, 0o600, 0));
    for (archive, members, expected) in [
        ("backup.tar", successors::mke_4(), "mkectl restore --name"),
        ("msr.tar", successors::msr_4(), "secret/keys/secretkey"),
        ("msr.tar", running_msr_4, "psql -U postgres < harbor-db-backup.sql"),
        ("velero.tar", successors::msr_4_velero(), "Restore MSR 4 with Velero"),
    ] {
        let folder = scratch();
        fs::write(folder.path().join(archive), products::pack(&members)).unwrap();
        let output = veritar().arg("audit").arg(folder.path()).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        assert!(output.status.success() && text.contains("READY 1 cluster") && text.contains(expected), "{text}");
    }
}
