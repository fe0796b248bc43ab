//! Backups of MSR 3, with a fake `kubectl` that accepts only the documented commands.

use std::fs;
use std::path::Path;
use std::process::Stdio;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use serde_json::Value;
use support::launch::{library_command, send_signal, veritar};
use support::wait::wait_for;
use support::{program, search_path_with};
use veritar_backup::{
    ArchiveEncoding, BackupError, BackupOptions, BackupResult, Encryption, KubernetesCluster, Msr, MsrOptions,
    Product as _, VolumeSource, back_up, preview,
};
use veritar_core::{KnownSecrets, Secret};
use veritar_testkit::products::{dtr, pack};

use super::fake_client::{backup_options, calls, context, fake_program, file_names};

const NAME: &str = "msr-3.1.5-mymsr-1631549510+0200.tar";

/// A fake `kubectl` for a healthy installation, whose backup command is `backup`.
fn cases(backup: &str) -> String {
    format!(
        r#"
"config current-context") echo prod;;
"--namespace myns get deployment mymsr-api -o jsonpath="*)
    printf 'myns\nistio/proxyv2:1.20.0\nregistry.mirantis.com/msr/msr-api:3.1.5\n';;
"--namespace myns get persistentvolumeclaim mymsr -o jsonpath="*) printf 'pvc-1\nBound\n';;
"--namespace myns get persistentvolume pvc-1 -o jsonpath="*) printf '%s\n\n\n\n\n\n' "$here";;
"--namespace myns exec -i deployment/mymsr-api -- msr backup -") {backup};;
"#
    )
}

/// An archive that is large enough for a failed backup to have something to keep.
fn good_archive() -> Vec<u8> {
    archive_with_value(600_000)
}

fn archive_with_value(value_bytes: usize) -> Vec<u8> {
    let mut members = dtr::plain_root("3.1.5");
    let row = members.iter_mut().find(|member| member.name.ends_with("/properties/0")).unwrap();
    row.content = Some(format!("{{\"id\":\"properties-0\",\"value\":\"{}\"}}", "v".repeat(value_bytes)).into_bytes());
    pack(&members)
}

/// A fake `kubectl`, its archive, and a target directory.
struct Setup {
    folder: tempfile::TempDir,
}

impl Setup {
    fn new(cases: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("target")).unwrap();
        fs::write(folder.path().join("good.tar"), good_archive()).unwrap();
        fake_program(folder.path(), "kubectl", cases);
        Self { folder }
    }

    fn good() -> Self {
        Self::new(&cases("cat \"$here/good.tar\""))
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    fn target(&self) -> std::path::PathBuf {
        self.path().join("target")
    }

    fn options(&self) -> MsrOptions {
        let kubectl = self.path().join("kubectl");
        let cluster =
            KubernetesCluster { kubectl: library_command(kubectl), context: None, namespace: Some("myns".to_owned()) };
        MsrOptions { cluster, name: "mymsr".to_owned(), ..MsrOptions::default() }
    }

    fn back_up(&self, options: MsrOptions) -> BackupResult {
        self.back_up_with(options, &backup_options(&self.target()), KnownSecrets::default())
    }

    fn back_up_with(
        &self,
        options: MsrOptions,
        backup_options: &BackupOptions,
        mut secrets: KnownSecrets,
    ) -> BackupResult {
        back_up(&mut Msr::new(options), backup_options, &context(), &mut secrets)
    }

    /// Checks that nothing was published, and returns the receipt of the failed backup.
    fn failed_receipt(&self, backup: &BackupResult, kept: bool) -> Value {
        assert!(backup.published.is_none(), "{backup:#?}");
        let failed = [format!("{NAME}.failed"), format!("{NAME}.failed.json")];
        // Of an empty archive, only the receipt is kept.
        assert_eq!(file_names(&self.target()), if kept { &failed[..] } else { &failed[1..] });
        serde_json::from_slice(&fs::read(self.target().join(&failed[1])).unwrap()).unwrap()
    }
}

fn error_text(backup: &BackupResult) -> String {
    backup.errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n")
}

#[test]
fn a_good_backup_is_published() {
    let setup = Setup::good();
    let backup = setup.back_up(setup.options());
    assert!(backup.errors.is_empty(), "{backup:#?}");
    let published = backup.published.as_ref().unwrap();
    assert_eq!(published.archive, setup.target().join(NAME));
    assert_eq!(fs::read(&published.archive).unwrap(), good_archive());
    let receipt: Value = serde_json::from_slice(&fs::read(&published.receipt).unwrap()).unwrap();
    assert_eq!(receipt["verdict"], "pass");
    assert_eq!(receipt["family"], "msr/prod/myns/mymsr");
    let facts = &receipt["facts"];
    assert_eq!(facts["version"], "3.1.5");
    assert_eq!(facts["image"], "registry.mirantis.com/msr/msr-api:3.1.5");
    assert_eq!((&facts["context"], &facts["namespace"]), (&"prod".into(), &"myns".into()));
    // The receipt says where the images are stored, which is a local directory here.
    let images = facts["images"].as_str().unwrap();
    assert!(images.contains(setup.path().to_str().unwrap()), "{images}");
    assert!(images.contains("`veritar backup images --claim mymsr --namespace myns`"), "{images}");
    assert_eq!(receipt["report"]["archives"][0]["rules"][0]["id"], "msr-3");
    let log = calls(setup.path(), "kubectl");
    assert_eq!(log.last().unwrap(), "--namespace myns exec -i deployment/mymsr-api -- msr backup -");
    assert_eq!(log.iter().filter(|line| line.contains("exec")).count(), 1);
}

#[test]
fn options_are_passed_as_documented() {
    let setup = Setup::new(
        r#"
"--context c --namespace myns get deployment mymsr-api -o jsonpath="*) printf 'myns\nmsr/msr-api:3.1.5\n';;
"--context c --namespace myns get persistentvolumeclaim other -o jsonpath="*) printf '\nPending\n';;
"--context c --namespace myns exec -i deployment/mymsr-api -- msr backup --ignore-scan-data -") cat "$here/good.tar";;
"#,
    );
    let mut options = setup.options();
    options.cluster.context = Some("c".to_owned());
    options.ignore_scan_data = true;
    options.claim = Some("other".to_owned());
    let backup = setup.back_up(options);
    assert!(backup.published.is_some(), "{backup:#?}");
    let images = &backup.receipt.facts["images"];
    assert!(images.contains("other has no volume, its status is Pending"), "{images}");
}

#[test]
fn an_empty_answer_about_the_claim_is_recorded() {
    let setup = Setup::new(
        r#"
config*) echo prod;;
*get\ deployment*) printf 'myns\nmsr/msr-api:3.1.5\n';;
*get\ persistentvolumeclaim*) ;;
*exec*) cat "$here/good.tar";;
"#,
    );
    let backup = setup.back_up(MsrOptions { claim: Some("other".to_owned()), ..setup.options() });
    assert!(backup.receipt.facts["images"].contains("unexpected output from"), "{backup:#?}");
}

#[test]
fn incomplete_archives_are_not_published() {
    for (backup, kept, expected) in [
        // Truncated with exit code 0, as when `kubectl` loses its connection.
        ("head -c 400000 \"$here/good.tar\"", true, "fail"),
        // All members, but no end-of-archive marker.
        ("head -c -1024 \"$here/good.tar\"", true, "fail"),
        ("true", false, "fail"),
        ("echo 'time=\"now\" level=info msg=\"log line\"'; cat \"$here/good.tar\"", true, "fail"),
        // Complete, but the command failed.
        ("cat \"$here/good.tar\"; echo 'command terminated with exit code 1' >&2; exit 1", true, "error"),
        ("head -c 400000 \"$here/good.tar\"; kill -9 $$", true, "error"),
    ] {
        let setup = Setup::new(&cases(backup));
        let result = setup.back_up(setup.options());
        let report = setup.failed_receipt(&result, kept);
        assert_eq!(report["verdict"], expected, "{backup}: {report:#}");
        assert_eq!(result.errors.is_empty(), expected == "fail", "{backup}: {}", error_text(&result));
    }
}

#[test]
fn the_stop_flag_ends_kubectl_and_publishes_nothing() {
    // The pipe holds 1 MiB. kubectl writes more, so veritar has read part of the archive before it is stopped.
    let setup = Setup::new(&cases("head -c 1500000 \"$here/good.tar\"; echo $$ > \"$here/pid\"; exec sleep 600"));
    fs::write(setup.path().join("good.tar"), archive_with_value(2_000_000)).unwrap();
    let (context, pid) = (context(), setup.path().join("pid"));
    let stop = std::sync::Arc::clone(&context.stop);
    let backup = std::thread::scope(|scope| {
        scope.spawn(|| {
            let begun = Instant::now();
            // The shell creates the file before it writes the number.
            let has_pid = || fs::read_to_string(&pid).is_ok_and(|text| text.ends_with('\n'));
            while !has_pid() && begun.elapsed() < Duration::from_secs(60) {
                std::thread::sleep(Duration::from_millis(20));
            }
            stop.store(true, Ordering::Relaxed);
        });
        back_up(
            &mut Msr::new(setup.options()),
            &backup_options(&setup.target()),
            &context,
            &mut KnownSecrets::default(),
        )
    });
    assert!(backup.errors.iter().all(BackupError::is_stopped) && backup.errors.len() == 1, "{}", error_text(&backup));
    setup.failed_receipt(&backup, true);
    let process = fs::read_to_string(pid).unwrap();
    assert!(!Path::new("/proc").join(process.trim()).exists(), "kubectl is still running");
}

#[test]
fn errors_of_kubectl_get_a_next_step() {
    for (cases, words) in [
        (
            "config*) echo prod;;\n*get\\ deployment*) echo 'Error from server (NotFound): deployments.apps \"mymsr-api\" not found' >&2; exit 1;;",
            &["not found", "set --installation"][..],
        ),
        ("config*) echo prod;;\n*get\\ deployment*) ;;", &["unexpected output from"]),
        ("config*) echo prod;;\n*get\\ deployment*) echo;;", &["unexpected output from"]),
        (
            "config*) echo prod;;\n*get\\ deployment*) printf 'myns\\ngoharbor/harbor-core:v2.9.0\\n';;",
            &["MSR 4 is Harbor", "Velero"],
        ),
        ("config*) echo prod;;\n*get\\ deployment*) printf 'myns\\nmsr/msr-api:4.0.0\\n';;", &["MSR 4 is Harbor"]),
    ] {
        let setup = Setup::new(cases);
        let backup = setup.back_up(setup.options());
        let text = error_text(&backup);
        assert!(words.iter().all(|word| text.contains(word)), "{text}");
        assert!(file_names(&setup.target()).is_empty(), "nothing was written");
    }
    let setup = Setup::good();
    for name in ["-x", "my msr", "--all", ""] {
        let backup = setup.back_up(MsrOptions { name: name.to_owned(), ..setup.options() });
        assert!(matches!(backup.errors[..], [BackupError::Usage(_)]), "{name}: {}", error_text(&backup));
    }
    assert_eq!(calls(setup.path(), "kubectl"), [""; 0]);
    let mut options = setup.options();
    options.cluster.kubectl = library_command(setup.path().join("veritar-no-such-kubectl"));
    let backup = setup.back_up(options);
    assert!(error_text(&backup).contains("program not found"), "{}", error_text(&backup));
}

#[test]
fn without_a_context_the_backup_still_works() {
    let cases =
        cases("cat \"$here/good.tar\"").replace("echo prod", "echo 'error: current-context is not set' >&2; exit 1");
    let setup = Setup::new(&cases.replace("msr-api:3.1.5", "msr-api@sha256:00ff"));
    let backup = setup.back_up(setup.options());
    let published = backup.published.as_ref().unwrap();
    assert_eq!(published.archive, setup.target().join("msr-mymsr-1631549510+0200.tar"));
    assert!(!backup.receipt.facts.contains_key("context"));
    assert!(backup.receipt.warnings.iter().any(|warning| warning.contains("version of MSR")), "{backup:#?}");
}

#[test]
fn the_preview_shows_the_command_and_writes_nothing() {
    let setup = Setup::good();
    let preview = preview(&mut Msr::new(setup.options()), &backup_options(&setup.target()), &context()).unwrap();
    assert_eq!(preview.archive, setup.target().join(NAME));
    let command = preview.steps[0].command.as_ref().unwrap();
    assert!(command.ends_with("exec -i deployment/mymsr-api -- msr backup -"), "{command}");
    assert_eq!((preview.steps.len(), preview.commands.len()), (1, 4));
    assert!(calls(setup.path(), "kubectl").iter().all(|line| !line.contains("exec")));
    assert!(file_names(&setup.target()).is_empty());
}

#[test]
fn secrets_reach_neither_kubectl_nor_the_receipt() {
    let passphrase = "example-passphrase";
    let secrets = || KnownSecrets { passphrases: vec![Secret::new(passphrase.into())], ..KnownSecrets::default() };
    for backup in ["cat \"$here/good.tar\"", "cat \"$here/good.tar\"; head -c 600000 /dev/zero; echo bad >&2; exit 3"] {
        let setup = Setup::new(&cases(backup));
        let encryption = Encryption {
            passphrases: vec![Secret::new(passphrase.into())],
            has_weak_s2k: true,
            ..Encryption::default()
        };
        let options = BackupOptions {
            encoding: ArchiveEncoding { encryption: Some(encryption), ..ArchiveEncoding::default() },
            ..backup_options(&setup.target())
        };
        let result = setup.back_up_with(setup.options(), &options, secrets());
        assert_eq!(result.published.is_some(), !backup.contains("exit 3"), "{result:#?}");
        let mut seen = format!("{result:?}");
        seen.push_str(&fs::read_to_string(setup.path().join("kubectl.seen")).unwrap());
        assert!(seen.contains("msr\nbackup\n-\n"), "the log contains the arguments");
        seen.push_str(&String::from_utf8_lossy(&result.receipt.to_json()));
        assert_eq!(file_names(&setup.target()).len(), 2, "{:?}", file_names(&setup.target()));
        for name in file_names(&setup.target()) {
            seen.push_str(&String::from_utf8_lossy(&fs::read(setup.target().join(name)).unwrap()));
        }
        assert!(!seen.contains(passphrase));
    }
}

/// The real `kubectl` applies the templates to objects in files.
#[test]
fn the_real_kubectl_accepts_the_templates() {
    if !program("kubectl") {
        return;
    }
    let local = "kubectl label --local -f \"$here/$object.yaml\" veritar=test -o \"$last\"";
    let setup = Setup::new(&format!(
        "*) for last; do :; done\n case \"$*\" in\n config*) kubectl config current-context;;\n\
         *persistentvolumeclaim*) object=claim; {local};;\n *persistentvolume*) object=volume; {local};;\n \
         *deployment*) object=deployment; {local};;\n esac;;"
    ));
    let put = |object: &str, text: &str| fs::write(setup.path().join(object), text).unwrap();
    put(
        "deployment.yaml",
        "apiVersion: apps/v1\nkind: Deployment\nmetadata: {name: mymsr-api, namespace: myns}\nspec:\n  selector: {matchLabels: {a: b}}\n  \
         template:\n    metadata: {labels: {a: b}}\n    spec:\n      containers:\n      - {name: proxy, image: 'istio/proxyv2:1.20.0'}\n      \
         - {name: api, image: 'registry.mirantis.com/msr/msr-api:3.1.5'}\n",
    );
    put(
        "claim.yaml",
        "apiVersion: v1\nkind: PersistentVolumeClaim\nmetadata: {name: mymsr, namespace: myns}\nspec: {volumeName: pvc-1}\nstatus: {phase: Bound}\n",
    );
    let volume = |spec: &str| {
        format!(
            "apiVersion: v1\nkind: PersistentVolume\nmetadata: {{name: pvc-1}}\nspec:\n  capacity: {{storage: 1Gi}}\n{spec}"
        )
    };
    put("volume.yaml", &volume("  nfs: {server: nas, path: /export}\n"));
    let survey = Msr::new(setup.options()).inspect(&context()).unwrap();
    assert_eq!(survey.name, NAME.strip_suffix(".tar").unwrap());
    let facts: std::collections::BTreeMap<_, _> = survey.facts.into_iter().collect();
    assert_eq!(facts["namespace"], "myns");
    assert!(facts["images"].contains("mount -t nfs -o ro nas:/export /mnt"), "{facts:?}");
    let affinity = "  local: {path: /disk/msr}\n  nodeAffinity:\n    required:\n      nodeSelectorTerms:\n      - matchExpressions:\n        - {key: \
                    kubernetes.io/hostname, operator: In, values: [node-1, node-2]}\n";
    for (spec, source, nodes) in [
        (
            "  hostPath: {path: /tmp/hostpath-provisioner/myns/msr}\n",
            VolumeSource::Directory("/tmp/hostpath-provisioner/myns/msr".into()),
            0,
        ),
        (affinity, VolumeSource::Directory("/disk/msr".into()), 2),
        ("  csi: {driver: rbd.csi.ceph.com, volumeHandle: x}\n", VolumeSource::Csi("rbd.csi.ceph.com".to_owned()), 0),
        ("  fc: {wwids: [x]}\n", VolumeSource::Other, 0),
    ] {
        put("volume.yaml", &volume(spec));
        let volume = setup.options().cluster.volume("mymsr", &context()).unwrap();
        assert_eq!((volume.source, volume.nodes.len()), (source, nodes));
    }
}

/// Runs `veritar backup msr` with the fake `kubectl` in PATH. Returns exit code, stdout and stderr.
fn run(setup: &Setup, args: &[&str]) -> (i32, String, String) {
    let mut command = command(setup);
    let output = command.args(args).output().unwrap();
    let text = |bytes: Vec<u8>| String::from_utf8(bytes).unwrap();
    (output.status.code().unwrap(), text(output.stdout), text(output.stderr))
}

fn command(setup: &Setup) -> std::process::Command {
    let mut command = veritar();
    command.env("PATH", search_path_with(setup.path())).env("VERITAR_PASSPHRASE_FILE", support::passphrase());
    command.args(["backup", "msr", "--installation", "mymsr", "--namespace", "myns", "--to"]).arg(setup.target());
    command
}

#[test]
fn the_command_line_encrypts_and_publishes() {
    let setup = Setup::good();
    let (code, stdout, stderr) = run(&setup, &["--compress", "gzip", "--archive-name", "nightly"]);
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert_eq!(file_names(&setup.target()), ["nightly.tar.gz.gpg", "nightly.tar.gz.gpg.manifest.json"]);
    let archive = setup.target().join("nightly.tar.gz.gpg");
    let verified =
        veritar().arg("verify").arg(&archive).args(["--passphrase-file", &support::passphrase()]).output().unwrap();
    assert!(verified.status.success(), "{verified:?}");
    let seen = fs::read_to_string(setup.path().join("kubectl.seen")).unwrap();
    assert!(seen.contains("msr\nbackup\n-\n") && !seen.contains("VERITAR_"), "{seen}");
    let receipt = fs::read_to_string(setup.target().join("nightly.tar.gz.gpg.manifest.json")).unwrap();
    let secret = fs::read_to_string(support::passphrase()).unwrap();
    for text in [seen, receipt, stdout, stderr] {
        assert!(!text.contains(secret.trim_end()), "{text}");
    }
}

#[test]
fn exit_codes_match_the_result() {
    for (backup, expected) in [
        ("head -c 400000 \"$here/good.tar\"", 1),
        ("cat \"$here/good.tar\"; exit 1", 4),
        ("head -c 400000 \"$here/good.tar\"; sleep 600", 4),
    ] {
        let setup = Setup::new(&cases(backup));
        let (code, stdout, stderr) = run(&setup, &["--stall-timeout", "1"]);
        assert_eq!(code, expected, "{backup}: {stdout}{stderr}");
        assert!(stdout.contains("not published"), "{stdout}");
        // If everything is still in the encryption buffer, only the receipt is kept.
        assert!(
            file_names(&setup.target()).iter().all(|name| name.contains(".failed")),
            "{:?}",
            file_names(&setup.target())
        );
    }
    let setup = Setup::good();
    assert_eq!(run(&setup, &["--installation=-x"]).0, 2);
    assert_eq!(run(&setup, &["--kubectl", "veritar-no-such-kubectl"]).0, 4);
    let (code, stdout, _) = run(&setup, &["--dry-run"]);
    assert_eq!(code, 0);
    assert!(stdout.contains("kubectl --namespace myns exec -i deployment/mymsr-api -- msr backup -"), "{stdout}");
    assert!(file_names(&setup.target()).is_empty());
}

#[test]
fn a_signal_ends_kubectl() {
    let setup = Setup::new(&cases("head -c 400000 \"$here/good.tar\"; echo $$ > \"$here/pid\"; exec sleep 600"));
    let pid = setup.path().join("pid");
    let mut running = command(&setup).stdout(Stdio::null()).stderr(Stdio::null()).spawn().unwrap();
    wait_for("kubectl starts", || !fs::read_to_string(&pid).unwrap_or_default().is_empty());
    assert!(send_signal("TERM", running.id()));
    assert_eq!(running.wait().unwrap().code(), Some(143));
    let process = fs::read_to_string(pid).unwrap();
    assert!(!Path::new("/proc").join(process.trim()).exists(), "kubectl is still running");
    assert!(
        file_names(&setup.target()).iter().all(|name| name.contains(".failed")),
        "{:?}",
        file_names(&setup.target())
    );
}
