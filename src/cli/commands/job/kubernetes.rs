//! Generates the manifest for Kubernetes. An Indexed Job verifies the archives, and a second Job merges the results
//! into a verdict.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use veritar_audit::JOB_FILES;
use veritar_core::shell_quoted;

use super::JobArgs;
use super::definition::{ContainerFile, Definition};
use crate::cli::terminal::exit::{CliError, Exit};

/// The number of times that a failed pod is restarted. If one archive crashes the pod again and again, the audit
/// gives up on that archive before this limit is reached.
const MAX_RESTARTS: usize = 30;

/// The number of times that the merging pod is restarted if it ends without a verdict.
const MAX_MERGES: usize = 6;

/// The number of hours after which the results are merged even if some are missing.
const MAX_HOURS: u32 = 12;

/// The maximum length of the name of a volume.
const MAX_VOLUME_NAME: usize = 63;

/// The label with the name of the CronJob that has started a Job.
const LABEL: &str = "app.kubernetes.io/instance";

/// Returns the manifest as YAML. Its leading comments say what must be created first.
pub(super) fn manifest(job: &JobArgs, schedule: Option<&str>, definition: &Definition) -> Result<String, CliError> {
    let JobArgs { name, workers, .. } = job;
    let claims = claims(definition)?;
    let mut arguments: Vec<String> = definition.verify.iter().map(|word| escaped(word)).collect();
    // Kubernetes counts from 0.
    arguments.push(format!("--partition=$(JOB_COMPLETION_INDEX)/{workers}"));
    let verify = json!({
        "completionMode": "Indexed",
        "completions": workers,
        "parallelism": workers,
        "backoffLimitPerIndex": MAX_RESTARTS,
        "activeDeadlineSeconds": MAX_HOURS * 3600,
        // A restart cannot fix invalid options.
        "podFailurePolicy": failing_at_once(&[Exit::Usage]),
        "template": pod(job, definition, &claims, "verify", &arguments, |file| file.needed_by.includes_verify()),
    });

    let mut arguments: Vec<String> = definition.merge.iter().map(|word| escaped(word)).collect();
    arguments.push(format!("--merge-timeout={MAX_HOURS}h"));
    let merge = json!({
        "backoffLimit": MAX_MERGES,
        // The extra hour allows for starting the pod and writing the report.
        "activeDeadlineSeconds": (MAX_HOURS + 1) * 3600,
        "podFailurePolicy": failing_at_once(&[Exit::Fail, Exit::Usage, Exit::Inconclusive, Exit::InputOutput]),
        "template": pod(job, definition, &claims, "judge", &arguments, |file| file.needed_by.includes_merge()),
    });

    // The Jobs of a CronJob have its name with a suffix.
    let verdict = match schedule {
        None => format!("job/{name}-verdict"),
        Some(_) => format!(
            "\"$(kubectl get jobs --selector {LABEL}={name}-verdict --sort-by .metadata.creationTimestamp --output name | tail -n 1)\""
        ),
    };
    let mut text = format!(
        "# {name} verifies the archives. {name}-verdict merges the results. To see the verdict: kubectl logs --follow \
         {verdict}\n# That works once its pod has started. Delete these jobs before you apply them again.\n"
    );
    if !claims.is_empty() {
        text.push_str(
            "# The PersistentVolumeClaims must exist, and the one for the results must allow ReadWriteMany.\n",
        );
    }
    if !definition.files.is_empty() {
        let files =
            definition.files.iter().map(|file| format!(" --from-file={}={}", file.name, shell_quoted(&file.path)));
        let files: String = files.collect();
        text.push_str(&format!(
            "# First: kubectl create secret generic {name}{files} --dry-run=client --output=yaml | kubectl apply --filename -\n"
        ));
    }

    for (name, spec) in [(name.clone(), verify), (format!("{name}-verdict"), merge)] {
        let document = match schedule {
            None => json!({ "apiVersion": "batch/v1", "kind": "Job", "metadata": { "name": name }, "spec": spec }),
            Some(schedule) => json!({
                "apiVersion": "batch/v1",
                "kind": "CronJob",
                "metadata": { "name": name },
                "spec": {
                    "schedule": schedule,
                    "concurrencyPolicy": "Forbid",
                    "jobTemplate": { "metadata": { "labels": { LABEL: name } }, "spec": spec },
                },
            }),
        };
        let document = serde_saphyr::to_string(&document)
            .map_err(|error| CliError::Usage(format!("the definition cannot be written as YAML: {error}")))?;
        text.push_str("---\n");
        text.push_str(&document);
    }
    Ok(text)
}

/// Escapes `$`, because Kubernetes expands `$(NAME)` and reduces `$$` in arguments and variables.
fn escaped(word: &str) -> String {
    word.replace('$', "$$")
}

/// Returns a policy that fails the Job at once on these exit codes. Evicted pods do not count as failures.
fn failing_at_once(exits: &[Exit]) -> Value {
    let codes: Vec<u8> = exits.iter().map(|exit| exit.number()).collect();
    json!({ "rules": [
        { "action": "FailJob", "onExitCodes": { "operator": "In", "values": codes } },
        { "action": "Ignore", "onPodConditions": [{ "type": "DisruptionTarget", "status": "True" }] },
    ] })
}

fn pod(
    job: &JobArgs,
    definition: &Definition,
    claims: &BTreeMap<String, &str>,
    container: &str,
    arguments: &[String],
    is_needed: impl Fn(&ContainerFile) -> bool,
) -> Value {
    let JobArgs { name, image, memory, cpus, user, .. } = job;
    let mut resources = json!({ "requests": { "memory": memory }, "limits": { "memory": memory } });
    if let Some(cpus) = cpus {
        resources["requests"]["cpu"] = json!(cpus);
        resources["limits"]["cpu"] = json!(cpus);
    }

    let (mut mounts, mut volumes) = (Vec::new(), Vec::new());
    for (volume, directory) in claims {
        let is_written = definition.directories.get(*directory).is_some_and(|is_written| *is_written);
        mounts.push(json!({ "name": volume, "mountPath": directory, "readOnly": !is_written }));
        volumes
            .push(json!({ "name": volume, "persistentVolumeClaim": { "claimName": volume, "readOnly": !is_written } }));
    }

    let files = definition.files.iter().filter(|file| is_needed(file));
    let files: Vec<Value> = files.map(|file| json!({ "key": file.name, "path": file.file_name })).collect();
    if !files.is_empty() {
        mounts.push(json!({ "name": "files", "mountPath": JOB_FILES, "readOnly": true }));
        // The files belong to root, but their group can read them. `fsGroup` makes that the group of the job's user.
        volumes
            .push(json!({ "name": "files", "secret": { "secretName": name, "defaultMode": 0o440, "items": files } }));
    }

    let variables = definition.variables.iter().map(|(name, value)| json!({ "name": name, "value": escaped(value) }));
    let variables: Vec<Value> = variables.collect();
    let mut pod = json!({ "spec": {
        "restartPolicy": "Never",
        "automountServiceAccountToken": false,
        "securityContext": {
            "runAsNonRoot": *user != 0,
            "runAsUser": user,
            "runAsGroup": user,
            "fsGroup": user,
            "fsGroupChangePolicy": "OnRootMismatch",
            "seccompProfile": { "type": "RuntimeDefault" },
        },
        "containers": [{
            "name": container,
            "image": image,
            "args": arguments,
            "resources": resources,
            "securityContext": {
                "allowPrivilegeEscalation": false,
                "readOnlyRootFilesystem": true,
                "capabilities": { "drop": ["ALL"] },
            },
            "volumeMounts": mounts,
        }],
        "volumes": volumes,
    } });
    if *user == 0 {
        // An earlier run as another user may own the results, and NFS ignores `fsGroup`.
        pod["spec"]["containers"][0]["securityContext"]["capabilities"]["add"] = json!(["DAC_OVERRIDE"]);
    }
    if !variables.is_empty() {
        pod["spec"]["containers"][0]["env"] = Value::from(variables);
    }
    pod
}

/// Maps the name of each PersistentVolumeClaim to its directory. For example, `/mnt/backups` uses the claim
/// `mnt-backups`.
fn claims(definition: &Definition) -> Result<BTreeMap<String, &str>, CliError> {
    let mut claims = BTreeMap::new();
    for directory in definition.directories.keys() {
        let name = directory.to_ascii_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "-");
        let name = name.trim_matches('-').to_owned();
        if name.is_empty() || name.len() > MAX_VOLUME_NAME {
            let message =
                format!("no valid volume name can be derived from {directory:?}; mount it at another, short path");
            return Err(CliError::Usage(message));
        }
        if let Some(other) = claims.insert(name.clone(), directory.as_str()) {
            let message = format!(
                "{other:?} and {directory:?} would both get the volume name {name}; mount one of them at another path"
            );
            return Err(CliError::Usage(message));
        }
    }
    Ok(claims)
}
