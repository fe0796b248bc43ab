//! Plans the restore of DTR or MSR 2: first the images, then the metadata.
//!
//! DTR (Docker Trusted Registry, later renamed MSR) runs on a cluster that UCP manages. Each of its servers is called a
//! *replica*. The metadata is its database, which is backed up separately from the images.

use veritar_core::known::{capture, recorded};
use veritar_core::shell_quoted;
use veritar_history::cluster::ProductImage;
use veritar_history::cluster::registry_origin::is_storage;
use veritar_history::document::ArchiveRecord;

use super::archive::{self, RestorePath};
use super::storage::{Storage, is_in_bucket};
use super::target::{DtrPorts, Image, assumed};
use super::{ClusterRestore, Step, release, stop_if};
use crate::command::shell;

/// The steps ask for each of these environment variables that is not set, with these arguments of `read`.
const QUESTIONS: [(&str, &str); 3] = [
    ("UCP_USERNAME", "-rp 'Name of a UCP administrator: '"),
    ("UCP_PASSWORD", "-rsp 'Password: '"),
    ("DTR_EXTERNAL_URL", "-rp 'URL of DTR for its users: '"),
];

pub(super) fn steps(set: ClusterRestore<'_>) -> Vec<Step> {
    let stated = Storage::of(set);
    let assumption =
        stated.is_none().then(|| assumed("a DTR that kept its images in its default volume or in the cloud"));
    let storage = stated.unwrap_or_else(|| Storage::Volume(default_volume(set)));

    let mut steps = Vec::new();
    if let Some(dtr) = set.dtr
        && set.target.dtr_node.is_none()
    {
        steps.extend([check_ports(set.dtr_ports()), remove(dtr, set, &storage)]);
    }
    let images = set.images.map(|images| storage.unpack(images));
    let metadata = set.dtr.map(|dtr| restore(dtr, set, &storage));
    for mut step in images.into_iter().chain(metadata) {
        step.needs.extend(assumption.clone());
        steps.push(step);
    }

    // Without that UCP, the last step fails, so the user must know before anything is destroyed.
    if set.ucp.is_none()
        && set.dtr.is_some()
        && let Some((_, earlier)) = steps.split_last_mut()
        && let Some(first_change) = earlier.iter_mut().find(|step| !step.is_read_only)
    {
        let check = format!("stop here unless `curl -fk {}/_ping` succeeds and those users exist", ucp_url(set));
        first_change.needs.insert(0, format!("{}; these backups do not restore it, so {check}", ucp_need(set)));
    }
    steps
}

fn ucp_need(set: ClusterRestore<'_>) -> String {
    format!("the UCP of the backup at {}, because no other has the users who own the repositories", ucp_url(set))
}

/// Returns the ID that the restored replica gets. It must be the one in the name of the volume with the images.
fn replica(set: ClusterRestore<'_>) -> &str {
    let archives = [set.images, set.dtr].into_iter().flatten();
    let mut stated =
        archives.filter_map(|archive| archive.captured(capture::REPLICA).or(archive.recorded(recorded::REPLICA)));
    stated.find(|id| id.bytes().all(|byte| byte.is_ascii_hexdigit())).unwrap_or("REPLICA_ID")
}

fn default_volume(set: ClusterRestore<'_>) -> String {
    format!("dtr-registry-{}", replica(set))
}

fn ucp_url(set: ClusterRestore<'_>) -> String {
    shell_quoted(set.ucp_url().as_deref().unwrap_or("https://UCP_ADDRESS"))
}

/// Returns the step that stops the restore of DTR on a node where UCP, or anything else in Docker, has its ports.
fn check_ports(ports: DtrPorts) -> Step {
    let DtrPorts { http, https, .. } = ports;
    Step {
        action: "Go to the node for DTR, which is usually a worker, and check that its ports are free".to_owned(),
        commands: shell([
            "containers=$(docker container ls --format '{{.Names}} {{.Ports}}' | sed /^dtr-/d)".to_owned(),
            // A service publishes its ports on all nodes, but only a manager can list them.
            "services=$(docker service ls --format '{{.Name}} {{.Ports}}' 2> /dev/null || true)".to_owned(),
            stop_if(
                &format!(r#"printf '%s\n' "$containers" "$services" | grep -E ':({http}|{https})->'"#),
                "a port of DTR is in use; choose another node, or other ports",
            ),
        ]),
        is_read_only: true,
        ..Step::default()
    }
}

/// Returns the step that destroys the old replica, but only if this engine has it. `destroy` acts through UCP, so it
/// could otherwise hit the live cluster during a trial restore. It may also fail if there is no replica.
fn remove(dtr: &ArchiveRecord, set: ClusterRestore<'_>, storage: &Storage<'_>) -> Step {
    let (replica, image) = (replica(set), Image::of(ProductImage::Dtr, dtr));
    let mut commands = vec![
        "names=$(docker container ls --all --filter name=dtr- --format '{{.Names}}')".to_owned(),
        r#"replicas=$(sed -nE 's/^dtr-.*-([0-9a-f]{12})$/\1/p' <<< "$names" | sort -u)"#.to_owned(),
        r#"if test -z "$replicas"; then echo 'this node has no replica'; exit 0; fi"#.to_owned(),
        stop_if(
            &format!(r#"grep -vxF {replica} <<< "$replicas""#),
            "the backup is not from this replica; destroy it yourself, or use another node",
        ),
    ];
    // Storage that was verified in place may be this very volume.
    if set.images.is_none_or(is_storage) {
        let images = RestorePath::in_data_root(&format!("/volumes/{}/_data/docker", default_volume(set)));
        commands.extend(images.setup_commands());
        commands.push(stop_if(
            &format!("test -e {images}"),
            "this would delete the images; run `veritar backup images` first, and include that part",
        ));
    } else if let Some(images) = surviving_images(set, storage) {
        commands.extend(images.setup_commands());
        commands.push(stop_if(
            &format!("ls -d {images} 2> /dev/null"),
            "these images are in the way; move them, or keep them and restore with `--parts dtr`",
        ));
    }
    commands.push("if test -t 0; then input=-it; else input=-i; fi".to_owned());
    commands.push(format!(
        "docker container run --rm $input --env UCP_USERNAME --env UCP_PASSWORD {} destroy --replica-id {replica} \\\n    --ucp-insecure-tls --ucp-url {}",
        image.name,
        ucp_url(set)
    ));
    Step {
        action: "If this node still has the old replica of DTR, remove it".to_owned(),
        warning: Some("deletes the volumes of the replica, and with them all images that are stored on this node"),
        needs: vec!["an administrator of UCP".to_owned()],
        commands: shell(commands),
        check: Some("no other node has a replica of the old DTR; if one does, destroy that replica too".to_owned()),
        ..Step::default()
    }
}

/// Returns the directory of the images if `destroy` leaves it in place. The images could then not be unpacked, which
/// must be noticed while DTR still runs.
fn surviving_images(set: ClusterRestore<'_>, storage: &Storage<'_>) -> Option<RestorePath> {
    match storage {
        Storage::Volume(name) if *name != default_volume(set) => {
            Some(RestorePath::in_data_root(&format!("/volumes/{name}/_data/docker")))
        }
        Storage::HostPath(path) => Some(RestorePath::at(path).with_suffix("/docker")),
        _ => None,
    }
}

/// Returns the options that tell DTR where the images are, and the command that must run before.
fn storage_options(dtr: &ArchiveRecord, set: ClusterRestore<'_>, storage: &Storage<'_>) -> (String, Option<String>) {
    let release = release(dtr.version());
    let volume = |name: &str| format!(" --dtr-storage-volume {}", shell_quoted(name));
    match storage {
        Storage::Volume(name) if *name != default_volume(set) => (volume(name), None),
        Storage::Volume(_) if release < (2, 6) => (String::new(), None),
        Storage::Volume(_) => (" --dtr-use-default-storage".to_owned(), None),
        Storage::HostPath(path) => (volume(path), None),
        // Docker would otherwise create an empty local volume of that name.
        Storage::External(name) => {
            (volume(name), Some(format!("docker volume inspect {} > /dev/null", shell_quoted(name))))
        }
        // `--nfs-storage-url` erases the tags in 2.5 with online garbage collection, and in 2.6.0 to 2.6.3.
        Storage::Nfs(share) if release < (2, 5) => (format!(" --nfs-storage-url {}", shell_quoted(&share.url())), None),
        Storage::Nfs(share) => (volume(share.volume), Some(share.create_volume())),
    }
}

impl ClusterRestore<'_> {
    /// Returns the environment variables that answer the questions of the steps.
    pub fn asked_variables(self) -> Vec<&'static str> {
        if self.installs_dtr() { QUESTIONS.iter().map(|(name, _)| *name).collect() } else { Vec::new() }
    }

    /// Whether some steps must run on DTR's own node, because they prepare its storage.
    pub fn needs_dtr_node(self) -> bool {
        self.images.is_some_and(|images| !is_in_bucket(images))
            || matches!(Storage::of(self), Some(Storage::Nfs(_) | Storage::External(_)))
    }
}

fn restore(dtr: &ArchiveRecord, set: ClusterRestore<'_>, storage: &Storage<'_>) -> Step {
    const THIS_NODE: &str = r#""$(docker info --format '{{.Name}}')""#;

    let image = Image::of(ProductImage::Dtr, dtr);
    let (url, replica) = (ucp_url(set), replica(set));
    let node = set.target.dtr_node.as_deref().map_or(THIS_NODE.to_owned(), shell_quoted);
    let DtrPorts { http, https, are_assumed } = set.dtr_ports();
    let (storage_options, preparation) = storage_options(dtr, set, storage);
    let run = format!(
        r#"docker container run --rm -i \
    --env UCP_USERNAME --env UCP_PASSWORD {} restore \
    --ucp-url {url} --ucp-insecure-tls --ucp-node {node} \
    --dtr-external-url "$DTR_EXTERNAL_URL" --replica-http-port {http} --replica-https-port {https} \
    --replica-id {replica}{storage_options}"#,
        image.name
    );

    let mut needs = vec![image.need(), ucp_need(set)];
    if set.is_ucp_port_assumed() && set.ucp_url().is_some() {
        needs.push(assumed("UCP at port 443"));
    }
    if are_assumed {
        needs.push(assumed(&format!("the ports {http} and {https} for DTR")));
    }

    // A user may paste these commands into a terminal. `read` does not take the following lines as its answer, because
    // `Step::script` wraps them in one block, which bash reads completely before it runs anything.
    let mut commands: Vec<String> = preparation.into_iter().collect();
    commands.extend(
        QUESTIONS.map(|(name, question)| format!(r#"test -n "${name}" || {{ read {question} {name}; echo; }}"#)),
    );
    commands.push(format!("export {}", QUESTIONS.map(|(name, _)| name).join(" ")));
    commands.push(archive::pass_to_product(dtr, &run));
    Step {
        action: format!(
            "Restore the metadata of DTR, on {}",
            set.target.dtr_node.as_deref().unwrap_or("the same node")
        ),
        needs,
        commands: shell(commands),
        check: Some("an image can be pulled; then add the other replicas with the command `join`".to_owned()),
        ..Step::default()
    }
}
