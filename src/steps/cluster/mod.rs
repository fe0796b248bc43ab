//! Plans the restore of a cluster from a backup set, as steps with commands for a root shell. The steps follow the
//! order of the vendors' manuals.
//!
//! A backup set has up to four archives: Swarm, its management layer UCP (later MKE), the metadata of the registry DTR
//! (later MSR), and the images of that registry. Each is described by its *record*, the report on its verification.
//!
//! The module `download` builds the commands that fetch an archive, and `archive` those that unpack it. `target` and
//! `storage` find out where the products belong. Each other module handles one product.
//!
//! File names and values from archives are always quoted in commands.

mod archive;
mod download;
mod dtr;
mod interlock;
mod msr;
mod registry;
mod storage;
mod successors;
mod target;
mod swarm;
mod ucp;

pub use successors::is_successor;
pub use target::{DtrPorts, RestoreTarget};
pub use ucp::ucp_restore_command;

use veritar_core::known::capture;
use veritar_core::{PrintedCommand, code};
use veritar_history::cluster::registry_origin::{belongs_to_dtr, belongs_to_msr_3};
use veritar_history::cluster::{AuditedArchive as _, PartKind};
use veritar_history::document::ArchiveRecord;
use veritar_history::name_before_rejection;

use crate::command::shell;
use crate::{Reading, Step, UserOptions, stop_if};

impl Step {
    /// Returns the placeholders in the commands that the user must replace, each with its meaning.
    pub fn placeholders(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let script = self.script().unwrap_or_default();
        PLACEHOLDERS.into_iter().filter(move |(name, _)| script.contains(name))
    }
}

/// The placeholders for values that no archive states, each with its meaning.
const PLACEHOLDERS: [(&str, &str); 12] = [
    ("DTR_VERSION", "the version of DTR that wrote the backup"),
    ("IMAGE_VOLUME", "the directory at which the volume for the images is mounted"),
    ("KUBE_CONTEXT", "the kubeconfig context of the cluster to restore MSR in"),
    ("MANAGER_ADDRESS", "the IP address of the manager that was backed up"),
    ("MSR_INSTALLATION", "the name of the installation of MSR to overwrite, which is usually msr"),
    ("MSR_NAMESPACE", "the Kubernetes namespace of that installation"),
    ("NFS_PATH", "the exported directory, without the first slash"),
    ("NFS_SERVER", "the server of the share with the images"),
    ("REPLICA_ID", "the 12 hexadecimal digits at the end of the old DTR's volume names"),
    ("STORAGE_ACCOUNT", "the storage account of the container"),
    ("UCP_ADDRESS", "the address of a UCP manager, with its port unless that is 443"),
    ("UCP_VERSION", "the version of UCP that wrote the backup"),
];

/// The archives of a cluster to restore, and the user's choices of where to restore them.
#[derive(Clone, Copy)]
pub struct ClusterRestore<'a> {
    target: &'a RestoreTarget,
    options: &'a UserOptions,
    swarm: Option<&'a ArchiveRecord>,
    ucp: Option<&'a ArchiveRecord>,
    dtr: Option<&'a ArchiveRecord>,
    images: Option<&'a ArchiveRecord>,
}

/// Adds the steps that restore Swarm, UCP and the registry. `steps` already holds the download and the verification.
fn add_cluster_steps(steps: &mut Vec<Step>, set: ClusterRestore<'_>) {
    steps.extend(set.swarm.into_iter().flat_map(swarm::steps));
    steps.extend(set.ucp.into_iter().flat_map(|ucp| ucp::steps(ucp, set)));
    if set.swarm.is_some() || set.ucp.is_some() {
        // The first step that changes the machine already needs the old manager's address.
        if let Some(step) = steps.iter_mut().find(|step| !step.is_read_only) {
            let address = set.manager_address().unwrap_or("which no archive states");
            // Every machine has a loopback address.
            let hint = match set.manager_address().unwrap_or("ADDRESS") {
                loopback if loopback.starts_with("127.") => String::new(),
                address => format!("; to add it, run `ip addr add {address}/32 dev INTERFACE`"),
            };
            let manager = if set.keeps_swarm() { "a manager of the existing Swarm, or else " } else { "" };
            step.needs.insert(0, format!("{manager}a machine with the address of the old manager, {address}{hint}"));
            step.needs.extend(set.data_path_address().map(|address| format!("its address for data too, {address}")));
        }
        steps.push(join_nodes(set));
    }

    steps.extend(match (set.dtr, set.images) {
        (Some(metadata), _) if belongs_to_msr_3(metadata) => msr::steps(metadata, set),
        (None, Some(images)) if !belongs_to_dtr(images) => registry::steps(images),
        _ => dtr::steps(set),
    });
    steps.extend(set.not_archived());
    steps.extend(set.swarm.map(swarm::clean_up));
    steps.extend(interlock::apply(set));
}

/// Returns the step that lets the other nodes join. It comes after the restore of UCP, which must be installed first.
fn join_nodes(set: ClusterRestore<'_>) -> Step {
    let action =
        if set.keeps_swarm() { "If the Swarm is new, let the other nodes join" } else { "Let the other nodes join" };
    Step {
        action: action.to_owned(),
        commands: shell([
            "docker node ls".to_owned(),
            swarm::keep_private("{ docker swarm join-token manager; docker swarm join-token worker; }", "swarm-join-tokens"),
        ]),
        is_read_only: true,
        check: Some(
            "after the commands in ~/swarm-join-tokens have run on the other nodes, `docker node ls` shows every node as Ready; remove \
             workers that no longer exist with `docker node rm --force NODE`"
                .to_owned(),
        ),
        ..Step::default()
    }
}

impl<'a> ClusterRestore<'a> {
    /// Prepares the restore of `archives`, which were verified with `options`. Each is of another part.
    pub fn new(archives: &[&'a ArchiveRecord], target: &'a RestoreTarget, options: &'a UserOptions) -> Self {
        let archive = |kind| archives.iter().copied().find(|archive| archive.part() == Some(kind));
        Self {
            target,
            options,
            swarm: archive(PartKind::Swarm),
            ucp: archive(PartKind::Ucp),
            dtr: archive(PartKind::Dtr),
            images: archive(PartKind::Images),
        }
    }

    /// Returns the steps of the restore. There are none without archives.
    pub fn steps(self) -> Vec<Step> {
        if self.archives().next().is_none() {
            return Vec::new();
        }
        let mut steps: Vec<Step> = download::step(self).into_iter().chain([self.verification()]).collect();
        if self.archives().any(is_successor) {
            steps.extend(self.archives().flat_map(successors::steps));
            steps.extend(self.not_archived());
        } else {
            add_cluster_steps(&mut steps, self);
        }

        for step in &mut steps {
            let needs: Vec<String> =
                step.placeholders().map(|(name, meaning)| format!("{meaning}, in place of {name}")).collect();
            step.needs.extend(needs);
        }
        steps
    }

    /// Whether the steps restore UCP into the Swarm that the machine belongs to, if there is one.
    pub fn keeps_swarm(self) -> bool {
        self.swarm.is_none() && self.ucp.is_some() && !self.archives().any(is_successor)
    }

    /// Returns the ID of the installation of UCP that was backed up.
    pub fn ucp_instance(self) -> Option<&'a str> {
        self.ucp?.captured(capture::CLUSTER)
    }

    /// Whether the steps install DTR or MSR 2.
    pub fn installs_dtr(self) -> bool {
        self.dtr.is_some_and(|dtr| !belongs_to_msr_3(dtr)) && !self.archives().any(is_successor)
    }

    /// Returns the archives of the registry, and the restore of the other parts.
    pub fn split_off_registry(self) -> (Vec<&'a ArchiveRecord>, Self) {
        (self.dtr.into_iter().chain(self.images).collect(), Self { dtr: None, images: None, ..self })
    }

    /// Returns the archives in the order of the restore.
    pub fn archives(self) -> impl Iterator<Item = &'a ArchiveRecord> {
        [self.swarm, self.ucp, self.dtr, self.images].into_iter().flatten()
    }

    /// Whether this part is restored.
    pub fn has(self, kind: PartKind) -> bool {
        self.archives().any(|archive| archive.part() == Some(kind))
    }

    /// Adds the options without which the archives would not pass.
    pub fn add_verdict_options(self, command: PrintedCommand) -> PrintedCommand {
        let archives: Vec<&ArchiveRecord> = self.archives().collect();
        let mut reading = Reading::of(&archives, self.options);
        // `verify` fails such a file for its name alone. The audit has chosen it as the last resort.
        if archives.iter().any(|archive| name_before_rejection(&archive.source).is_some()) {
            reading.accept(&code::SOURCE_REJECTED);
        }
        reading.add_to(command).shell_text(self.options.rules.join(" "))
    }

    /// Returns the step that verifies the archives again on the target machine. A restore from a damaged archive would
    /// delete more than it brings back.
    fn verification(self) -> Step {
        let mut command = PrintedCommand::new("verify");
        let mut needs = Vec::new();
        if !self.archives().all(crate::is_remote) {
            needs.push("the archives on this machine; if their paths differ, run `veritar audit` there".to_owned());
        }
        for (option, file) in self.secrets() {
            command = command.shell_text(option);
            needs.push(format!("{file}, in the current directory, with mode 0600"));
        }
        if self.archives().any(crate::is_unauthenticated) {
            command = command.flag("--allow-unauthenticated");
        }
        let command = self.add_verdict_options(command).paths(self.archives().map(download::local_path));
        Step {
            action: "Verify the archives where they will be restored".to_owned(),
            needs,
            commands: shell([command.to_string()]),
            check: Some("the last line begins with PASS".to_owned()),
            is_read_only: true,
            ..Step::default()
        }
    }

    /// Returns the options that pass the necessary secrets to `veritar verify`, each with a description of its file.
    fn secrets(self) -> Vec<(&'a str, &'static str)> {
        const KNOWN_FILES: &str = "the files that this command names, with the passphrases and keys of the archives";
        const UNLOCK_KEY_FILE: &str = "file `unlock-key` with the Swarm's unlock key at the time of the backup";

        // If the audit knows the options that opened the archives, the restore uses the same ones.
        let known_options = self.archives().find_map(|archive| archive.opened_with.as_ref());
        let needs_passphrase = self.archives().any(crate::needs_passphrase);
        let needs_secret_key = self.archives().any(crate::needs_secret_key);
        let mut secrets = Vec::new();

        if let Some(options) = known_options {
            if needs_passphrase || needs_secret_key {
                secrets.push((&*options.decrypt, KNOWN_FILES));
            }
        } else {
            if needs_passphrase {
                secrets.push(("--passphrase-file passphrase", "file `passphrase` with the passphrase of the archives"));
            }
            if needs_secret_key {
                secrets.push(("--secret-key secret-key", self.secret_key_file()));
            }
        }
        if self.swarm.is_some_and(swarm::is_locked) {
            let option = known_options.map_or("--unlock-key-file unlock-key", |options| &*options.unlock);
            secrets.push((option, UNLOCK_KEY_FILE));
        }
        secrets
    }

    /// Describes the file with the secret key. Only the archives that are piped into a product are decrypted with gpg.
    fn secret_key_file(self) -> &'static str {
        if self.archives().any(archive::needs_age_identity) {
            "file `secret-key` with the age identity"
        } else if self.ucp.into_iter().chain(self.dtr).any(crate::needs_secret_key) {
            "file `secret-key` with the OpenPGP key, also imported into gpg"
        } else {
            "file `secret-key` with the OpenPGP key"
        }
    }

    /// Returns a step that lists the data which none of the archives contains, or `None` if there is no such data.
    fn not_archived(self) -> Option<Step> {
        let mut needs = Vec::new();
        // A Swarm backup lacks only the unlock key, and the Swarm steps already ask for that.
        let may_lack_data =
            |archive: &&ArchiveRecord| archive.part() != Some(PartKind::Swarm) && !registry::is_plain(archive);
        // `coverage` lists the kinds of data of a product, and says for each whether the archive contains it.
        let others = self.archives().filter(may_lack_data);
        for line in others.flat_map(|archive| &archive.coverage).filter(|line| line.status == "absent-by-design") {
            let covering_part = line.covered_by.as_deref().and_then(PartKind::of_file_name);
            let source = match (covering_part, &line.note) {
                _ if line.data == interlock::COVERAGE => match self.interlock_configs() {
                    Some([]) => "the Swarm backup has none; if you used them, set them again by hand".to_owned(),
                    Some(_) => continue,
                    None => format!(
                        "the last step applies ~/{}; without that file, set them again by hand",
                        interlock::FILE
                    ),
                },
                (Some(kind), _) if self.has(kind) => continue,
                (Some(kind), _) => format!("only in a backup of {}, and none can be restored", kind.title()),
                (None, Some(note)) => note.clone(),
                (None, None) => "not in any backup".to_owned(),
            };
            needs.push(format!("{}: {source}", line.data));
        }
        if needs.is_empty() {
            return None;
        }
        Some(Step {
            action: "Restore the data that these archives do not contain".to_owned(),
            needs,
            ..Step::default()
        })
    }
}

/// Parses the major and minor version. An unknown number becomes `u32::MAX`, so that it compares as the newest release.
fn release(version: Option<&str>) -> (u32, u32) {
    let mut numbers = version.unwrap_or_default().split('.').map(|number| number.parse().unwrap_or(u32::MAX));
    (numbers.next().unwrap_or(u32::MAX), numbers.next().unwrap_or(u32::MAX))
}

#[cfg(test)]
mod tests {
    use veritar_history::document::Rule;

    use super::*;

    #[test]
    fn placeholders_are_explained_for_mke_4() {
        let record = ArchiveRecord {
            source: "az://backups/mke.tar".to_owned(),
            rules: vec![Rule { id: "mke-4".to_owned(), product: "mke".to_owned(), ..Rule::default() }],
            ..ArchiveRecord::default()
        };

        let steps = ClusterRestore::new(&[&record], &RestoreTarget::default(), &UserOptions::default()).steps();
        let download = steps.first().unwrap();
        assert!(download.needs.iter().any(|need| need.contains("STORAGE_ACCOUNT")), "{download:?}");
    }
}
