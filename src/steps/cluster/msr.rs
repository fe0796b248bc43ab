//! Plans the restore of MSR 3 (Mirantis Secure Registry), which runs on Kubernetes or on Swarm.
//!
//! The restore overwrites a running installation. Its name, namespace and context are therefore never defaults: if
//! neither an option nor a backup states them, they are placeholders.
//!
//! The commands follow "Restore from an MSR backup" and "Restore the data extract" in the manual of MSR 3.1.

use veritar_core::known::recorded;
use veritar_core::shell_quoted;
use veritar_history::cluster::Orchestrator;
use veritar_history::cluster::registry_origin::msr_stack;
use veritar_history::document::ArchiveRecord;

use super::archive::{self, RestorePath};
use super::storage::{Storage, storage_member, unpack_images};
use super::target::assumed;
use super::{ClusterRestore, Step, stop_if};
use crate::command::shell;

/// The commands that differ between Kubernetes and Swarm.
struct Installation {
    /// The place of the installation, as the end of a sentence.
    place: String,
    /// These commands fail unless MSR is running. They also set the variables that the others use.
    find: Vec<String>,
    restore: String,
    register: String,
    restart: String,
}

impl Installation {
    fn on_kubernetes(name: &str, metadata: &ArchiveRecord, set: ClusterRestore<'_>) -> Self {
        let context = set.target.context.as_deref().or(metadata.recorded(recorded::CONTEXT)).unwrap_or("KUBE_CONTEXT");
        let namespace =
            set.target.namespace.as_deref().or(metadata.recorded(recorded::NAMESPACE)).unwrap_or("MSR_NAMESPACE");
        let [name, context, namespace] = [name, context, namespace].map(shell_quoted);
        let kubectl = format!("kubectl --context {context} --namespace {namespace}");
        let api = format!("deployment/{name}-api");
        Self {
            place: format!("on Kubernetes, as {name} in the namespace {namespace}"),
            find: vec![format!("{kubectl} get {api}")],
            restore: format!("{kubectl} exec -i {api} -- msr restore -"),
            register: format!("{kubectl} exec -it {api} -- msr auth register https://{name}-enzi:4443/enzi"),
            restart: format!("{kubectl} rollout restart deployment -l app.kubernetes.io/instance={name}"),
        }
    }

    fn on_swarm(stack: &str) -> Self {
        let stack = shell_quoted(stack);
        let label = format!("com.docker.swarm.service.name={stack}_msr-api-server");
        Self {
            place: format!("on Swarm, as the stack {stack}, and go to one of its nodes"),
            find: vec![
                format!("api=$(docker container ls --quiet --filter label={label} | sed -n 1p)"),
                stop_if(r#"test -z "$api""#, "the API server of MSR is not running on this node"),
            ],
            restore: r#"docker exec -i "$api" msr restore -"#.to_owned(),
            // Docker refuses `-t` without a terminal.
            register:
                r#"docker exec -i $(test -t 0 && echo -t) "$api" msr auth register https://msr-enzi-api:4443/enzi"#
                    .to_owned(),
            restart: format!(
                "printf '%s\\n' {stack}_msr-{{enzi-api,api-server,registry,garant,jobrunner}} | \
                 xargs -n 1 docker service update --force"
            ),
        }
    }
}

pub(super) fn steps(metadata: &ArchiveRecord, set: ClusterRestore<'_>) -> Vec<Step> {
    let (deployment, stack) = (metadata.recorded(recorded::INSTALLATION), set.archives().find_map(msr_stack));
    let name = set.target.installation.as_deref().or(deployment).or(stack).unwrap_or("MSR_INSTALLATION");
    let stated = deployment.map(|_| Orchestrator::Kubernetes).or(stack.map(|_| Orchestrator::Swarm));
    let orchestrator = set.target.orchestrator.or(stated);
    let is_on_swarm = orchestrator == Some(Orchestrator::Swarm);
    let Installation { place, find, restore, register, restart } =
        if is_on_swarm { Installation::on_swarm(name) } else { Installation::on_kubernetes(name, metadata, set) };

    let version = metadata.recorded(recorded::VERSION).or(metadata.version()).unwrap_or("3");
    let mut needs = Vec::from_iter(metadata.recorded(recorded::IMAGE).map(|image| format!("the image {image}")));
    if orchestrator.is_none() {
        needs.push(assumed("Kubernetes") + "; for Swarm, run `veritar restore` with `--orchestrator swarm`");
    }
    let step =
        |action: &str, commands| Step { action: action.to_owned(), commands: shell(commands), ..Default::default() };
    let after_finding = |command: String| [find.clone(), vec![command]].concat();

    let install = step(&format!("Install MSR {version} {place}"), find.clone());
    let mut steps = vec![Step { needs, is_read_only: true, ..install }];
    steps.extend(set.images.map(|images| {
        if !is_on_swarm {
            return unpack_images(images, storage_member(images), &RestorePath::at("IMAGE_VOLUME/docker"));
        }
        // Another stack has its own volume.
        let storage = if stack == Some(name) { Storage::of(set) } else { None };
        storage.unwrap_or_else(|| Storage::Volume(format!("{name}_msr-storage"))).unpack(images)
    }));
    steps.push(Step {
        warning: Some("replaces all repositories, users and settings of this MSR"),
        ..step("Restore the metadata of MSR", after_finding(archive::pass_to_product(metadata, &restore)))
    });
    steps.push(step("Register MSR with its user service again", after_finding(register)));
    steps.push(Step {
        needs: Vec::from_iter(
            is_on_swarm.then(|| "a manager; on a worker, run this there and skip it here".to_owned()),
        ),
        check: Some("an image can be pulled".to_owned()),
        ..step("Restart MSR", vec![restart])
    });
    steps
}
