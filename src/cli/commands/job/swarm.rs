//! The definition for Docker Swarm: a script for a manager. It runs two services: one verifies the archives, and one judges the results.

use veritar_core::shell_quoted;

use super::JobArgs;
use super::definition::{ContainerFile, Definition};
use crate::cli::args::values::{PARTITION_FROM_ENVIRONMENT, PARTITION_VARIABLE};

/// A task that fails is started again so many times. An archive that ends its task each time is given up before that.
const MAX_RESTARTS: usize = 30;

/// The part that is the same for all jobs. It calls the functions that [`script`] adds.
const STEPS: &str = include_str!("swarm.sh");

/// The script that creates the secrets, runs the job and prints the verdict.
pub(super) fn script(job: &JobArgs, definition: &Definition) -> String {
    let JobArgs { name, workers, user, .. } = job;
    let secrets: Vec<String> = definition.files.iter().map(|file| secret(name, file)).collect();
    let create = definition.files.iter().zip(&secrets);
    let create = create.map(|(file, secret)| format!("  create_secret {secret} {}\n", shell_quoted(&file.path)));
    let create: String = create.collect();
    let verify = [
        format!("--replicas={workers} --max-concurrent={workers}"),
        format!("--restart-condition=on-failure --restart-delay=5s --restart-max-attempts={MAX_RESTARTS}"),
        format!("--env='{}={{{{.Task.Slot}}}}/{workers}'", PARTITION_VARIABLE),
    ];
    let mut arguments = definition.verify.clone();
    arguments.push(format!("--partition={}", PARTITION_FROM_ENVIRONMENT));
    let verify = service(job, definition, name, &verify, &arguments, |file| file.to_verify);
    let judge = ["--restart-condition=none".to_owned()];
    let judge = service(job, definition, &format!("{name}-verdict"), &judge, &definition.merge, |file| file.to_merge);
    format!(
        "#!/bin/bash\n\
         # Verifies archives on the nodes of a swarm, and judges the results. Run it on a manager.\n\
         # The exit code is that of the audit, and 4 if the job cannot run.\n\
         # The folders must be on a shared disk, at the same place on all nodes, and open to user {user}.\n\
         # A task whose node is lost runs elsewhere after `docker node rm --force NODE`.\n\
         name={name}\n\
         secrets='{}'\n\
         create_secrets() {{\n  :\n{create}}}\n\
         verify() {{\n  {verify}\n}}\n\
         judge() {{\n  {judge}\n}}\n\
         {STEPS}",
        secrets.join(" ")
    )
}

/// The name of the secret for a file.
fn secret(name: &str, file: &ContainerFile) -> String {
    format!("{name}-{}", file.name)
}

/// The command that creates a service whose tasks run once, and prints its identifier.
fn service(
    job: &JobArgs,
    definition: &Definition,
    service: &str,
    options: &[String],
    arguments: &[String],
    is_needed: impl Fn(&ContainerFile) -> bool,
) -> String {
    let JobArgs { name, image, memory, cpus, user, .. } = job;
    let mut lines = vec![format!("docker service create --detach --quiet --name={service} --mode=replicated-job")];
    lines.extend_from_slice(options);
    lines.push(format!("--user={user} --read-only --cap-drop=ALL --limit-memory={memory}"));
    lines.extend(cpus.map(|cpus| format!("--limit-cpu={cpus}")));
    lines.extend(definition.folders.iter().map(|(folder, is_written)| {
        let readonly = if *is_written { "" } else { ",readonly" };
        shell_quoted(&format!("--mount=type=bind,source={folder},target={folder}{readonly}"))
    }));
    lines.extend(definition.variables.iter().map(|(name, value)| shell_quoted(&format!("--env={name}={value}"))));
    for file in definition.files.iter().filter(|file| is_needed(file)) {
        let owner = format!("uid={user},gid={user},mode=0400");
        lines.push(format!("--secret=source={},target={},{owner}", secret(name, file), file.target()));
    }
    let words = std::iter::once(image).chain(arguments).map(|word| shell_quoted(word));
    lines.push(words.collect::<Vec<_>>().join(" "));
    lines.join(" \\\n    ")
}
