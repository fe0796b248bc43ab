//! Backups of images, with fake clients, and with a real registry and engine if they are installed.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Write};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

use serde_json::Value;
use support::launch::{library_command, tool, veritar, veritar_path, wrapper};
use support::registry::{Layout, Registry, skopeo, storage};
use support::{Need, as_nobody, engine, has_root, program, search_path_with, skip};
use veritar_backup::{
    BackupContext, BackupError, BackupResult, ImageSource, Images, ImagesOptions, Inspection, KubernetesCluster,
    PlannedStep, Product, ProductReport, back_up, preview,
};
use veritar_core::{KnownSecrets, hex};
use veritar_testkit::products::images::{by_id, classic};
use veritar_testkit::tarball::Tarball;
use veritar_verify::{DigestHasher, HashAlgorithms};

use super::fake_client::{backup_options, calls, context, fake_program, file_names};

const REPLICA: &str = "1a2b3c4d5e6f";

/// A fake `docker` on the node of the replica, with these volumes and the one that the registry has mounted.
fn docker(volumes: &[&str], mounted: Option<&str>) -> String {
    let volumes: Vec<String> = volumes.iter().map(|volume| format!("'{volume}'")).collect();
    let registry = match mounted {
        Some(volume) => format!(
            r#"printf '%s' '[{{"Id":"0","Config":{{"Env":["PATH=/bin","DTR_VERSION=2.9.4"]}},"Mounts":[{{"Type":"bind","Source":"/x"}},{{"Type":"volume","Name":"{volume}"}}]}}]'"#
        ),
        None => "echo 'Error: No such container' >&2; exit 1".to_owned(),
    };
    format!(
        r#"
"container ls --filter name=dtr-rethink --format {{{{.Names}}}}") echo node-1/dtr-rethinkdb-{REPLICA};;
"container inspect dtr-registry-{REPLICA}") {registry};;
"volume ls --quiet --filter name={REPLICA}") printf '%s\n' dtr-ca-{REPLICA} {};;
"volume inspect "*)
    printf '[{{"Driver":"local","Mountpoint":"%s/volumes/%s/_data","Name":"%s","Options":%s,"Scope":"local"}}]' \
        "$here" "$3" "$3" "$(cat "$here/$3.options" 2>/dev/null || echo null)";;"#,
        volumes.join(" ")
    )
}

/// A fake `docker`, a volume with a small storage, and a target directory.
struct Setup {
    folder: tempfile::TempDir,
}

impl Setup {
    fn new(volume: &str, cases: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("target")).unwrap();
        let setup = Self { folder };
        setup.add_volume(volume);
        fake_program(setup.path(), "docker", cases);
        setup
    }

    /// Creates a volume with images.
    fn add_volume(&self, volume: &str) {
        for member in classic("") {
            let path = self.volumes().join(volume).join("_data").join(&member.name);
            match &member.content {
                Some(content) => fs::write(path, content).unwrap(),
                None => fs::create_dir_all(path).unwrap(),
            }
        }
    }

    fn path(&self) -> &Path {
        self.folder.path()
    }

    fn volumes(&self) -> PathBuf {
        self.path().join("volumes")
    }

    fn data(&self, volume: &str) -> PathBuf {
        self.volumes().join(volume).join("_data")
    }

    fn target(&self) -> PathBuf {
        self.path().join("target")
    }

    fn volume(&self, volume: Option<&str>, replica: Option<&str>) -> Images {
        let docker = self.path().join("docker");
        let owned = |text: Option<&str>| text.map(str::to_owned);
        self.images(ImageSource::Volume {
            docker: library_command(docker),
            volume: owned(volume),
            replica: owned(replica),
        })
    }

    fn directory(&self, path: PathBuf, volume: Option<&str>) -> Images {
        self.images(ImageSource::Directory { path, volume: volume.map(str::to_owned) })
    }

    fn images(&self, source: ImageSource) -> Images {
        Images::new(ImagesOptions { source, target: Some(self.target()) })
    }

    fn back_up(&self, mut images: Images) -> BackupResult {
        back_up(&mut images, &backup_options(&self.target()), &context(), &mut KnownSecrets::default())
    }

    /// Runs a backup that must fail before it writes anything, and returns its error.
    fn run_to_error(&self, images: Images) -> (BackupError, String) {
        let mut backup = self.back_up(images);
        assert!(file_names(&self.target()).is_empty(), "{:?}", file_names(&self.target()));
        assert_eq!(backup.errors.len(), 1, "{backup:#?}");
        let trouble = backup.errors.remove(0);
        let text = trouble.to_string();
        (trouble, text)
    }
}

fn fact<'a>(backup: &'a BackupResult, name: &str) -> &'a str {
    backup.receipt.facts.get(name).map_or("", String::as_str)
}

/// Lists the members with GNU tar.
fn list_members(archive: &Path) -> Vec<String> {
    let output = tool("tar").arg("-tf").arg(archive).output().unwrap();
    assert!(output.status.success(), "{output:?}");
    String::from_utf8(output.stdout).unwrap().lines().map(str::to_owned).collect()
}

fn unpack(archive: &Path, into: &Path) {
    fs::create_dir_all(into).unwrap();
    let status = tool("tar").arg("-xf").arg(archive).arg("-C").arg(into).status().unwrap();
    assert!(status.success());
}

fn assert_same(one: &Path, other: &Path) {
    let output = tool("diff").arg("-r").arg(one).arg(other).output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
}

/// Repository and digest of all manifests in a storage.
fn manifests(storage: &Path) -> BTreeSet<(String, String)> {
    let home = storage.join("docker/registry/v2/repositories");
    let output = tool("find").arg(&home).args(["-path", "*/revisions/*/link"]).output().unwrap();
    let found: BTreeSet<(String, String)> = String::from_utf8(output.stdout)
        .unwrap()
        .lines()
        .map(|link| {
            let repository = link.strip_prefix(home.to_str().unwrap()).unwrap().split_once("/_manifests").unwrap().0;
            (repository[1..].to_owned(), fs::read_to_string(link).unwrap())
        })
        .collect();
    found
}

#[test]
fn all_images_can_be_pulled_after_the_documented_restore() {
    let Some(made) = storage() else {
        return;
    };
    let volume = format!("dtr-registry-{REPLICA}");
    let setup = Setup::new("other", &docker(&[&volume], Some(&volume)));
    fs::create_dir_all(setup.data(&volume)).unwrap();
    let copied = tool("cp").arg("-a").arg(made.join("storage/docker")).arg(setup.data(&volume)).status();
    assert!(copied.unwrap().success());

    let backup = setup.back_up(setup.volume(None, None));
    assert!(backup.errors.is_empty(), "{backup:#?}");
    let published = backup.published.unwrap();
    let fresh = tempfile::tempdir().unwrap();
    unpack(&published.archive, &fresh.path().join("var/lib/docker/volumes"));
    let restored = fresh.path().join("var/lib/docker/volumes").join(&volume).join("_data");
    assert_same(&setup.data(&volume), &restored);

    let manifests = manifests(&made.join("storage"));
    assert!(manifests.len() >= 6, "{manifests:?}");
    assert_eq!(count_pulled(fresh.path(), &restored, &manifests), manifests.len());
}

/// Counts the images that can be pulled by digest from a registry with the restored storage.
fn count_pulled(folder: &Path, restored: &Path, manifests: &BTreeSet<(String, String)>) -> usize {
    let registry = Registry::serve(folder, restored);
    fs::create_dir_all(folder.join("pulled")).unwrap();
    let is_pulled = |(repository, digest): &&(String, String)| {
        let image = registry.at(&format!("{repository}@{digest}"));
        let mut pull = skopeo("inspect");
        pull.args(["--raw", "--tls-verify=false", &image]);
        // This image has a layer that only another server has.
        if repository != "team/foreign" {
            let to = format!("dir:{}", folder.join("pulled").join(&digest[7..]).display());
            pull = skopeo("copy");
            pull.args(["--all", "--src-tls-verify=false", &image, &to]);
        }
        pull.status().unwrap().success()
    };
    manifests.iter().filter(is_pulled).count()
}

/// Runs `action` when the archive is being written.
struct WithAction<F> {
    images: Images,
    action: F,
}

/// Runs `action` before the first write.
struct ActionWriter<'a, F> {
    out: &'a mut dyn Write,
    action: Option<&'a F>,
}

impl<F: Fn() + Send> Product for WithAction<F> {
    fn name(&self) -> &'static str {
        self.images.name()
    }

    fn inspect(&mut self, context: &BackupContext) -> Result<Inspection, BackupError> {
        self.images.inspect(context)
    }

    fn plan(&self) -> Vec<PlannedStep> {
        self.images.plan()
    }

    fn write_archive(&mut self, context: &BackupContext, out: &mut dyn Write) -> Result<ProductReport, BackupError> {
        self.images.write_archive(context, &mut ActionWriter { out, action: Some(&self.action) })
    }
}

impl<F: Fn()> Write for ActionWriter<'_, F> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if let Some(action) = self.action.take() {
            action();
        }
        self.out.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.out.flush()
    }
}

#[test]
fn a_push_during_the_backup_is_complete_in_the_archive() {
    if !["docker-registry", "skopeo", "tar"].iter().all(|name| program(name)) {
        return;
    }
    let setup = Setup::new("unused", "");
    let data = setup.data("live");
    let layout = Layout::make(setup.path());
    let registry = Registry::serve(setup.path(), &data);
    registry.push(&layout, "one", "team/live:1", &[]);
    // Large uploads before and after the others, so that the push comes early in either order.
    for repository in ["aaa", "zzz"] {
        let upload = data.join("docker/registry/v2/repositories").join(repository).join("_uploads/abandoned");
        fs::create_dir_all(&upload).unwrap();
        fs::write(upload.join("data"), vec![7; 8 << 20]).unwrap();
    }
    let mut product = WithAction {
        images: setup.directory(data.clone(), None),
        action: || registry.push(&layout, "many", "team/live:2", &["--all"]),
    };
    let backup = back_up(&mut product, &backup_options(&setup.target()), &context(), &mut KnownSecrets::default());
    let published = backup.published.unwrap_or_else(|| panic!("{:#?}", backup.outcome));
    let fresh = tempfile::tempdir().unwrap();
    let restored = fresh.path().join("storage");
    unpack(&published.archive, &restored);
    // The archive has the new tag, and everything that it refers to.
    assert!(restored.join("docker/registry/v2/repositories/team/live/_manifests/tags/2/current/link").exists());
    let manifests = manifests(&restored);
    assert!(manifests.len() >= 3, "{manifests:?}");
    assert_eq!(count_pulled(fresh.path(), &restored, &manifests), manifests.len());
}

#[test]
fn the_archive_of_a_volume_is_restored_into_the_volumes_directory() {
    for kind in ["dtr-registry", "dtr-nfs-registry", "dtr-registry-nfs"] {
        let volume = format!("{kind}-{REPLICA}");
        let setup = Setup::new(&volume, &docker(&[&volume], Some(&volume)));
        let backup = setup.back_up(setup.volume(None, None));
        let published = backup.published.as_ref().unwrap_or_else(|| panic!("{backup:#?}"));
        assert_eq!(published.archive, setup.target().join(format!("images-2.9.4-{REPLICA}-1631549510+0200.tar")));
        let listed = list_members(&published.archive);
        assert_eq!(listed[0], format!("{volume}/_data/"));
        assert!(listed.iter().all(|member| member.starts_with(&listed[0])), "{listed:?}");
        let again = tempfile::tempdir().unwrap();
        unpack(&published.archive, again.path());
        assert_same(&setup.volumes(), again.path());

        assert_eq!(fact(&backup, "unpack-into"), setup.volumes().to_str().unwrap());
        assert_eq!((fact(&backup, "volume"), fact(&backup, "replica")), (&*volume, REPLICA));
        assert_eq!((fact(&backup, "version"), fact(&backup, "layout")), ("2.9.4", "blobs by digest"));
        assert_eq!(fact(&backup, "members"), listed.len().to_string());
        let receipt: Value = serde_json::from_slice(&fs::read(&published.receipt).unwrap()).unwrap();
        assert_eq!(receipt["family"], format!("images/{volume}"));
        assert_eq!(receipt["verdict"], "pass");
        assert_eq!(receipt["report"]["archives"][0]["rules"][0]["id"], "dtr-images");
        assert_eq!(receipt["ran"].as_array().unwrap().len(), 3);
        assert!(backup.receipt.warnings.is_empty(), "{:?}", backup.receipt.warnings);
    }
}

#[test]
fn the_volume_mounted_by_the_registry_is_used() {
    let (local, nfs) = (format!("dtr-registry-{REPLICA}"), format!("dtr-nfs-registry-{REPLICA}"));
    let setup = Setup::new(&local, &docker(&[&local, &nfs], Some(&nfs)));
    setup.add_volume(&nfs);
    assert_eq!(fact(&setup.back_up(setup.volume(None, None)), "volume"), nfs);
    // Without a registry container, the choice is ambiguous.
    let setup = Setup::new(&local, &docker(&[&local, &nfs], None));
    let (trouble, text) = setup.run_to_error(setup.volume(None, None));
    assert!(matches!(trouble, BackupError::Usage(_)) && text.contains(&nfs) && text.contains("--volume"), "{text}");
    let backup = setup.back_up(setup.volume(Some(&local), None));
    assert_eq!((fact(&backup, "volume"), fact(&backup, "replica")), (&*local, REPLICA));
    assert!(
        backup
            .published
            .is_some_and(|published| published.archive.ends_with("images-1a2b3c4d5e6f-1631549510+0200.tar"))
    );
    // A single volume needs no registry container.
    let setup = Setup::new(&local, &docker(&[&local], None));
    assert_eq!(fact(&setup.back_up(setup.volume(None, Some(REPLICA))), "volume"), local);
    assert!(!calls(setup.path(), "docker").iter().any(|line| line.starts_with("container ls")));
}

#[test]
fn preconditions_are_checked_before_anything_is_written() {
    let volume = format!("dtr-registry-{REPLICA}");
    let refused = |cases: &str, given: Option<&str>, replica: Option<&str>, words: &[&str]| {
        let setup = Setup::new(&volume, cases);
        let (_, text) = setup.run_to_error(setup.volume(given, replica));
        assert!(words.iter().all(|word| text.contains(word)), "{text}");
    };
    refused("container\\ ls*) ;;", None, None, &["no container dtr-rethink"]);
    refused(
        "container\\ ls*) printf 'dtr-rethinkdb-000000000001\\ndtr-rethinkdb-000000000002\\n';;",
        None,
        None,
        &["several replicas", "000000000001, 000000000002"],
    );
    refused(
        "container\\ ls*) echo 'Cannot connect to the Docker daemon' >&2; exit 1;;",
        None,
        None,
        &["Cannot connect"],
    );
    let two_stacks = "*name=msr-registry*) printf '%s_msr-registry.1.x\\n' one two;; container\\ ls*) ;;";
    refused(two_stacks, None, None, &["several installations"]);
    refused(&docker(&[&volume], Some("dtr-ca")), None, None, &["has nothing mounted"]);
    refused(&docker(&[], None), None, None, &["has none of the volumes", "cloud provider"]);
    refused(&docker(&[&volume], Some(&volume)), None, Some("1A2B"), &["12 hexadecimal digits"]);
    refused(&docker(&[&volume], Some(&volume)), Some("--all"), None, &["invalid volume name"]);
    refused(
        "volume*) echo \"Error: No such volume: $3\" >&2; exit 1;;",
        Some("registry"),
        None,
        &["No such volume", "`docker volume ls`"],
    );
    refused("volume*) echo '[]';;", Some("registry"), None, &["unexpected output from"]);
    // The client is connected to an engine on another machine.
    refused(&docker(&[], None), Some("registry"), None, &["which does not exist on this machine", "DOCKER_HOST"]);

    // The mount point of an unmounted share can contain old images.
    let setup = Setup::new(&volume, &docker(&[&volume], Some(&volume)));
    fs::write(setup.path().join(format!("{volume}.options")), r#"{"type":"nfs","device":":/export","o":"addr=nas"}"#)
        .unwrap();
    let (_, text) = setup.run_to_error(setup.volume(None, None));
    assert!(text.contains("is a network share") && text.contains("start DTR"), "{text}");

    // Directories that are not the storage of a registry.
    let setup = Setup::new(&volume, &docker(&[&volume], Some(&volume)));
    let wrong = |path: PathBuf, words: &str| {
        let (_, text) = setup.run_to_error(setup.directory(path, None));
        assert!(text.contains(words), "{text}");
    };
    wrong(setup.volumes(), "contains no docker/registry/v2");
    wrong(setup.path().join("nowhere"), "does not exist");
    wrong(setup.path().join("docker"), "is not a directory");
    fs::create_dir_all(setup.path().join("new/docker/registry/v2/repositories")).unwrap();
    wrong(setup.path().join("new"), "contains no blobs");

    // The target is inside the storage, also through a symbolic link.
    symlink(setup.data(&volume), setup.path().join("link")).unwrap();
    for target in [setup.data(&volume).join("docker"), setup.path().join("link")] {
        let source = ImageSource::Directory { path: setup.data(&volume), volume: None };
        let mut images = Images::new(ImagesOptions { source, target: Some(target) });
        let text = images.inspect(&context()).unwrap_err().to_string();
        assert!(text.contains("being backed up"), "{text}");
    }
}

#[test]
fn the_archive_of_a_directory_is_restored_into_a_directory() {
    let setup = Setup::new("v", "");
    let backup = setup.back_up(setup.directory(setup.data("v"), None));
    let published = backup.published.as_ref().unwrap_or_else(|| panic!("{backup:#?}"));
    assert_eq!(list_members(&published.archive)[0], "./");
    let again = tempfile::tempdir().unwrap();
    unpack(&published.archive, again.path());
    assert_same(&setup.data("v"), again.path());
    assert!(fact(&backup, "unpack-into").starts_with(setup.data("v").to_str().unwrap()));
    assert_eq!(calls(setup.path(), "docker"), [""; 0]);

    // The data of a volume, mounted at another path.
    let volume = format!("dtr-nfs-registry-{REPLICA}");
    let backup = setup.back_up(setup.directory(setup.data("v"), Some(&volume)));
    let published = backup.published.as_ref().unwrap_or_else(|| panic!("{backup:#?}"));
    assert_eq!(list_members(&published.archive)[0], format!("{volume}/_data/"));
    assert_eq!(fact(&backup, "unpack-into"), "/var/lib/docker/volumes");
    let (trouble, _) = {
        let setup = Setup::new("v", "");
        setup.run_to_error(setup.directory(setup.data("v"), Some("../out")))
    };
    assert!(matches!(trouble, BackupError::Usage(_)), "{trouble}");
}

#[test]
fn the_volume_of_a_claim_is_packed_if_it_is_accessible() {
    let setup = Setup::new("msr", "");
    let kubectl = |volume: &str| {
        fake_program(
            setup.path(),
            "kubectl",
            &format!(
                "\"config current-context\") echo prod;;\n\
                 \"--namespace myns get persistentvolumeclaim msr -o jsonpath=\"*) printf 'pvc-1\\nBound\\n';;\n\
                 \"--namespace myns get persistentvolume pvc-1 -o jsonpath=\"*) printf '{volume}';;"
            ),
        );
    };
    let images = || {
        let kubectl = setup.path().join("kubectl");
        let cluster =
            KubernetesCluster { kubectl: library_command(kubectl), context: None, namespace: Some("myns".to_owned()) };
        setup.images(ImageSource::Claim { cluster, claim: "msr".to_owned() })
    };
    kubectl("/veritar/nowhere\\n\\n\\n\\n\\nnode-7\\n");
    let (_, text) = setup.run_to_error(images());
    assert!(text.contains("/veritar/nowhere on node-7"), "{text}");
    kubectl("\\n\\nnas\\n/export/msr\\n\\n\\n");
    let (_, text) = setup.run_to_error(images());
    assert!(text.contains("mount -t nfs -o ro nas:/export/msr /mnt"), "{text}");
    kubectl(&format!("\\n{}\\n\\n\\n\\nnode-7\\n", setup.data("msr").display()));
    let backup = setup.back_up(images());
    let published = backup.published.as_ref().unwrap_or_else(|| panic!("{backup:#?}"));
    assert_eq!(published.archive, setup.target().join("images-msr-1631549510+0200.tar"));
    assert_eq!(list_members(&published.archive)[0], "./");
    assert_eq!(fact(&backup, "persistent-volume"), "pvc-1");
    let warnings = &backup.receipt.warnings;
    assert!(matches!(&warnings[..], [warning] if warning.contains("belongs to node-7")), "{warnings:?}");
    let receipt: Value = serde_json::from_slice(&fs::read(&published.receipt).unwrap()).unwrap();
    assert_eq!(receipt["family"], "images/prod/msr/pvc-1");
}

#[test]
fn a_damaged_storage_is_not_published() {
    for damage in [
        // A damaged blob, and a missing one.
        |data: &Path| {
            let blob = blob(data);
            let bytes = fs::read(&blob).unwrap();
            fs::write(&blob, bytes.iter().map(|byte| byte ^ 1).collect::<Vec<u8>>()).unwrap();
        },
        |data: &Path| fs::remove_file(blob(data)).unwrap(),
    ] {
        let setup = Setup::new("v", "");
        damage(&setup.data("v"));
        let backup = setup.back_up(setup.directory(setup.data("v"), None));
        assert!(backup.published.is_none());
        let names = file_names(&setup.target());
        assert!(
            matches!(&names[..], [archive, report] if archive.ends_with(".tar.failed") && report.ends_with(".failed.json")),
            "{names:?}"
        );
    }
}

fn blob(data: &Path) -> PathBuf {
    let output = tool("find").arg(data.join("docker/registry/v2/blobs")).args(["-name", "data"]).output().unwrap();
    String::from_utf8(output.stdout).unwrap().lines().max().unwrap().into()
}

#[test]
fn two_backups_can_start_in_the_same_second() {
    let setup = Setup::new("v", "");
    for _ in 0..3 {
        let backup = setup.back_up(setup.directory(setup.data("v"), Some("v")));
        assert!(backup.errors.is_empty(), "{backup:#?}");
    }
    let archives = [0, 1, 2].map(|later| format!("images-v-{}+0200.tar", 1_631_549_510 + later));
    assert!(file_names(&setup.target()).iter().filter(|name| name.ends_with(".tar")).eq(&archives));
}

/// Appends to files with every write.
struct AppendToFiles {
    files: [PathBuf; 2],
    bytes: u64,
}

impl Write for AppendToFiles {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        for file in &self.files {
            fs::File::options().append(true).open(file)?.write_all(b"more")?;
        }
        self.bytes += bytes.len() as u64;
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn changed_and_skipped_files_are_reported() {
    let setup = Setup::new("v", "");
    let repository = setup.data("v").join("docker/registry/v2/repositories/library/hello");
    let files = ["_uploads/a", "other"].map(|folder| repository.join(folder).join("data"));
    for file in &files {
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, vec![7; 8 << 20]).unwrap();
    }
    let socket = std::os::unix::net::UnixListener::bind(setup.path().join("s")).unwrap();
    fs::rename(setup.path().join("s"), repository.join("other/socket")).unwrap();
    let mut images = setup.directory(setup.data("v"), None);
    let survey = images.inspect(&context()).unwrap();
    let mut out = AppendToFiles { files, bytes: 0 };
    let made = images.write_archive(&context(), &mut out).unwrap();
    let [changed, skipped] = &made.warnings[..] else { panic!("{:?}", made.warnings) };
    let (changed, skipped) = (&changed.message, &skipped.message);
    // An upload that goes on is not worth a warning.
    assert!(changed.contains("/other/data changed from ") && !changed.contains("_uploads"), "{changed}");
    assert!(skipped.contains("other/socket: skipped, because tar cannot store sockets"), "{skipped}");
    drop(socket);
    // The estimated size is sufficient and not much too large.
    let expected = survey.expected_bytes.unwrap();
    assert!(expected >= out.bytes && expected < out.bytes + out.bytes / 2, "{expected} for {}", out.bytes);
}

#[test]
fn the_preview_shows_layout_and_steps() {
    let setup = Setup::new("v", "");
    let home = setup.path().join("by-id");
    for member in by_id("") {
        let path = home.join(&member.name);
        match &member.content {
            Some(content) => {
                fs::create_dir_all(path.parent().unwrap()).unwrap();
                fs::write(path, content).unwrap();
            }
            None => fs::create_dir_all(path).unwrap(),
        }
    }
    let preview =
        preview(&mut setup.directory(home.clone(), Some("v")), &backup_options(&setup.target()), &context()).unwrap();
    assert!(preview.inspection.facts.contains(&("layout", "blobs by id".to_owned())), "{:?}", preview.inspection.facts);
    assert_eq!(preview.steps.len(), 1);
    assert_eq!(preview.steps[0].action, format!("pack {} as v/_data", home.display()));
    assert!(file_names(&setup.target()).is_empty());
    assert!(setup.back_up(setup.directory(home, None)).published.is_some());
}

#[test]
fn unreadable_directories_are_reported() {
    if !has_root() {
        return;
    }
    let setup = Setup::new("v", "");
    let blob = blob(&setup.data("v"));
    fs::set_permissions(blob.parent().unwrap(), fs::Permissions::from_mode(0o700)).unwrap();
    fs::set_permissions(setup.path(), fs::Permissions::from_mode(0o755)).unwrap();
    // Root can read everything.
    let printed = as_nobody(|| {
        let source = ImageSource::Directory { path: setup.data("v"), volume: None };
        let result = Images::new(ImagesOptions { source, target: None }).inspect(&context());
        result.map_or_else(|error| error.to_string(), |_| "no error".to_owned())
    });
    let folder = blob.parent().unwrap().display().to_string();
    let is_named =
        printed.contains("failed to read directory ") && printed.contains(&format!("{folder}: Permission denied"));
    assert!(is_named && printed.contains("run veritar as root"), "{printed}");
}

#[test]
fn the_command_line_finds_docker_in_path() {
    let volume = format!("dtr-registry-{REPLICA}");
    let setup = Setup::new(&volume, &docker(&[&volume], Some(&volume)));
    let path = search_path_with(setup.path());
    let run = |to: &Path, args: &[&str]| {
        let mut command = veritar();
        command.env("PATH", &path).args(["backup", "images", "--unencrypted", "--to"]).arg(to).args(args);
        let output = command.output().unwrap();
        let text = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        (output.status.code().unwrap(), format!("{}{}", text(&output.stdout), text(&output.stderr)))
    };
    let (code, output) = run(&setup.target(), &["--dry-run"]);
    assert_eq!(code, 0, "{output}");
    assert!(output.contains(&format!("pack {} as {volume}/_data", setup.data(&volume).display())), "{output}");
    assert!(file_names(&setup.target()).is_empty());
    let (code, output) = run(&setup.data(&volume), &[]);
    assert_eq!(code, 2, "{output}");
    assert!(output.contains("being backed up"), "{output}");
    assert_eq!(output.matches("ERROR").count(), 1, "{output}");
    let data = setup.data(&volume);
    let (_, output) = run(&setup.target(), &["--dry-run", "--directory", data.to_str().unwrap()]);
    assert!(output.ends_with("nothing was changed\n"), "{output}");
    for wrong in [["--claim", "msr", "--volume", "v"], ["--directory", "/", "--replica", REPLICA]] {
        assert_eq!(run(&setup.target(), &wrong).0, 2);
    }
    let (code, output) = run(&setup.target(), &["--read-back"]);
    assert_eq!(code, 0, "{output}");
    let there = file_names(&setup.target());
    assert_eq!(there.len(), 2, "{there:?}");
    assert!(there[0].starts_with(&format!("images-2.9.4-{REPLICA}-")) && there[0].ends_with(".tar"), "{there:?}");
    assert_eq!(list_members(&setup.target().join(&there[0]))[0], format!("{volume}/_data/"));

    fs::write(blob(&setup.data(&volume)), "rotten").unwrap();
    let (code, output) = run(&setup.target(), &["--archive-name", "rotten"]);
    assert_eq!(code, 1, "{output}");
    assert_eq!(file_names(&setup.target())[2..], ["rotten.tar.failed", "rotten.tar.failed.json"]);
}

/// The archive is synced to disk while it is written.
#[test]
fn a_disk_error_while_writing_is_reported() {
    if !program("strace") {
        return;
    }
    let setup = Setup::new("images", "");
    let big = support::openpgp::noise(1 << 20).repeat(80);
    let hash = hex(&DigestHasher::of(HashAlgorithms::SHA256, &big).sha256.unwrap());
    let folder = setup.data("images").join(format!("docker/registry/v2/blobs/sha256/{}/{hash}", &hash[..2]));
    fs::create_dir_all(&folder).unwrap();
    fs::write(folder.join("data"), &big).unwrap();
    let back_up = |fault: &str| {
        let mut strace = wrapper("strace");
        strace.args(["-f", "-qq", "-o", "/dev/null", "-e", "trace=fdatasync", "-e", fault]);
        strace.arg(veritar_path()).args(["backup", "images", "--unencrypted", "--archive-name", "a"]);
        strace.arg("--directory").arg(setup.data("images")).arg("--to").arg(setup.target()).output().unwrap()
    };
    let output = back_up("inject=fdatasync:error=EIO:when=1");
    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    if text.contains("ptrace") {
        skip(Need::Tracing);
        return;
    }
    assert_eq!(output.status.code(), Some(4), "{text}");
    assert!(text.contains("fdatasync") && text.contains("the disk may be failing"), "{text}");
    assert_eq!(file_names(&setup.target()), ["a.tar.failed", "a.tar.failed.json"]);
    // Without the fault, the same backup passes.
    let output = back_up("inject=fdatasync:delay_enter=1000:when=1");
    assert_eq!(output.status.code(), Some(0), "{}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn the_volume_of_a_real_engine_is_backed_up_and_restored() {
    if !program("dockerd") || !program("docker") {
        return;
    }
    let Some(engine) = engine::shared() else {
        skip(Need::DockerEngine);
        return;
    };
    let (local, nfs) = (format!("dtr-registry-{REPLICA}"), format!("dtr-nfs-registry-{REPLICA}"));
    let docker =
        |words: &[&str], input: &str| engine.docker(words, input).unwrap_or_else(|| panic!("docker {words:?}"));
    docker(&["volume", "create", &local], "");
    let nfs_options = ["--opt", "type=nfs", "--opt", "o=addr=127.0.0.1", "--opt", "device=:/export"];
    docker(&[&["volume", "create"], &nfs_options[..], &[&nfs]].concat(), "");
    let data = engine.root().join("data/volumes").join(&local).join("_data");
    for member in classic("") {
        let path = data.join(&member.name);
        match &member.content {
            Some(content) => fs::write(path, content).unwrap(),
            None => fs::create_dir_all(path).unwrap(),
        }
    }
    let setup = Setup::new("unused", "");
    let images = |volume: Option<&str>, replica: Option<&str>| {
        let socket = engine.host();
        let docker = library_command("docker").arg("-H").arg(socket);
        let owned = |text: Option<&str>| text.map(str::to_owned);
        setup.images(ImageSource::Volume { docker, volume: owned(volume), replica: owned(replica) })
    };
    let (_, text) = setup.run_to_error(images(None, None));
    assert!(text.contains("no container dtr-rethink"), "{text}");
    let (_, text) = setup.run_to_error(images(None, Some(REPLICA)));
    assert!(text.contains("several volumes") && text.contains(&nfs), "{text}");
    let (_, text) = setup.run_to_error(images(Some(&nfs), None));
    assert!(text.contains("is a network share"), "{text}");
    let (_, text) = setup.run_to_error(images(Some("registry"), None));
    assert!(text.to_lowercase().contains("no such volume"), "{text}");

    // A container that was only created has a version and mounts, too.
    let image = Tarball::default().file("none", b"").end();
    docker(&["import", "-", "registry:test"], std::str::from_utf8(&image).unwrap());
    let (name, mount) = (format!("dtr-registry-{REPLICA}"), format!("{local}:/storage"));
    docker(
        &["create", "--name", &name, "--env", "DTR_VERSION=2.9.4", "--volume", &mount, "registry:test", "/none"],
        "",
    );
    let backup = setup.back_up(images(None, Some(REPLICA)));
    let published = backup.published.as_ref().unwrap_or_else(|| panic!("{backup:#?}"));
    assert_eq!((fact(&backup, "volume"), fact(&backup, "version")), (&*local, "2.9.4"));
    let volumes = PathBuf::from(fact(&backup, "unpack-into"));
    assert_eq!(volumes, engine.root().join("data/volumes"));

    let before = tempfile::tempdir().unwrap();
    let copied = tool("cp").arg("-a").arg(data.join("docker")).arg(before.path()).status();
    assert!(copied.unwrap().success());
    fs::remove_dir_all(data.join("docker")).unwrap();
    unpack(&published.archive, &volumes);
    assert_same(before.path(), &data);
}
