//! Generates a shell script for a manager of Docker Swarm. The script runs two services: one verifies the archives, and
//! the other merges the results into a verdict.

use veritar_core::shell_quoted;

use super::JobArgs;
use super::definition::{ContainerFile, Definition};
use crate::cli::args::values::{PARTITION_FROM_ENVIRONMENT, PARTITION_VARIABLE};

/// The number of times that a failed task is restarted. If one archive crashes the task again and again, the audit
/// gives up on that archive before this limit is reached.
const MAX_RESTARTS: usize = 30;

/// The part of the script that is the same for all jobs. It calls the shell functions that [`script`] defines.
const STEPS: &str = include_str!("swarm.sh");

/// Returns the script that creates the secrets, runs the job and prints the verdict.
pub(super) fn script(job: &JobArgs, definition: &Definition) -> String {
    let JobArgs { name, workers, user, .. } = job;
    let secrets: Vec<String> = definition.files.iter().map(|file| secret(name, file)).collect();
    let mut create = String::new();
    for (file, secret) in definition.files.iter().zip(&secrets) {
        create.push_str(&format!("  create_secret {secret} {}\n", shell_quoted(&file.path)));
    }

    let verify_options = [
        format!("--replicas={workers} --max-concurrent={workers}"),
        format!("--restart-condition=on-failure --restart-delay=5s --restart-max-attempts={MAX_RESTARTS}"),
        format!("--env='{PARTITION_VARIABLE}={{{{.Task.Slot}}}}/{workers}'"),
    ];
    let mut arguments = definition.verify.clone();
    arguments.push(format!("--partition={PARTITION_FROM_ENVIRONMENT}"));
    let verify = service(job, definition, name, &verify_options, &arguments, |file| file.needed_by.includes_verify());

    let merge_options = [r#"--restart-condition=none "$@""#.to_owned()];
    let merge_name = format!("{name}-verdict");
    let merge = service(job, definition, &merge_name, &merge_options, &definition.merge, |file| {
        file.needed_by.includes_merge()
    });

    format!(
        "#!/bin/bash\n\
         # Verifies archives on the nodes of a Swarm, and merges the results into a verdict. Run it on a manager.\n\
         # The exit code is that of the audit, or 4 if the job cannot run.\n\
         # The directories must be on a shared disk, at the same path on all nodes, and usable by user {user}.\n\
         # If the image is in a private registry, run `docker login` on this manager first.\n\
         name={name}\n\
         workers={workers}\n\
         max_restarts={MAX_RESTARTS}\n\
         secrets='{}'\n\
         create_secrets() {{\n  :\n{create}}}\n\
         verify() {{\n  {verify}\n}}\n\
         merge() {{\n  {merge}\n}}\n\
         {STEPS}",
        secrets.join(" ")
    )
}

/// Returns the name of the Swarm secret that holds a file.
fn secret(name: &str, file: &ContainerFile) -> String {
    format!("{name}-{}", file.name)
}

/// Quotes a field of `--mount`, which Docker reads as CSV.
fn mount_field(key: &str, value: &str) -> String {
    if value.contains([',', '"', '\n', '\r']) {
        format!("\"{key}={}\"", value.replace('"', "\"\""))
    } else {
        format!("{key}={value}")
    }
}

/// Returns the shell command that creates a service whose tasks run once. The command prints the ID of the service.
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
    // Without this option, the nodes do not get the login of the manager, and they never use their own.
    lines.push("--with-registry-auth".to_owned());
    lines.extend_from_slice(options);
    lines.push(format!("--user={user} --read-only --cap-drop=ALL --limit-memory={memory}"));
    // An earlier run as another user may own the results.
    lines.extend((*user == 0).then(|| "--cap-add=DAC_OVERRIDE".to_owned()));
    lines.extend(cpus.map(|cpus| format!("--limit-cpu={cpus}")));
    lines.extend(definition.directories.iter().map(|(directory, is_written)| {
        let readonly = if *is_written { "" } else { ",readonly" };
        let [source, target] = ["source", "target"].map(|key| mount_field(key, directory));
        shell_quoted(&format!("--mount=type=bind,{source},{target}{readonly}"))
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
