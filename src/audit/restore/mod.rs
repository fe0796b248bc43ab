//! The way back: how to restore a cluster from the archives of a set, in the order of the manuals, with commands for a root shell.
//!
//! `download` has the commands that fetch an archive, `archive` those that unpack it, the other files those of each product. File names
//! and values from archives are quoted wherever they appear in a command.

mod archive;
mod download;
mod dtr;
mod msr;
mod registry;
mod successors;
mod swarm;
mod ucp;

pub(crate) use successors::is_successor;

use veritar_core::shell_quoted;
use veritar_verify::document::ArchiveRecord;

use crate::assessment::{Part, PartKind};
use crate::record::AuditedArchive as _;
use crate::registries::is_of_dtr;

/// A step of a restore.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct PlannedRestoreStep {
    /// What to do.
    pub action: String,
    /// What the commands delete, stop or start.
    pub warning: Option<&'static str>,
    /// What must be there before.
    pub needs: Vec<String>,
    /// Commands for bash, run by root. File names and values in them are quoted.
    pub commands: Vec<String>,
    /// How to see that it worked.
    pub check: Option<String>,
    /// Whether the commands only read.
    pub is_read_only: bool,
}

impl PlannedRestoreStep {
    /// Words in the commands that stand for values that no archive states, each with its meaning.
    pub fn placeholders(&self) -> impl Iterator<Item = (&'static str, &'static str)> + use<> {
        let commands = self.commands.concat();
        PLACEHOLDERS.into_iter().filter(move |(name, _)| commands.contains(name))
    }

    /// The commands as lines for a terminal; `None` without any. Several are one block, which ends at the first that fails: the next
    /// ones could delete what is still needed.
    pub fn script(&self) -> Option<String> {
        match &self.commands[..] {
            [] => None,
            [command] => Some(command.clone()),
            commands => {
                let lines: Vec<String> =
                    commands.iter().flat_map(|command| command.lines()).map(|line| format!("  {line}\n")).collect();
                Some(format!("(\n  set -eo pipefail\n{})", lines.concat()))
            }
        }
    }
}

/// Words in commands that stand for values that no archive states.
const PLACEHOLDERS: [(&str, &str); 8] = [
    ("DTR_VERSION", "the version of DTR that wrote the backup"),
    ("IMAGE_VOLUME", "the directory of the PersistentVolume for images"),
    ("NFS_PATH", "the exported directory, without the first slash"),
    ("NFS_SERVER", "the server of the share with the images"),
    ("REPLICA_ID", "the 12 hex digits that the names of the old DTR's volumes end in"),
    ("STORAGE_ACCOUNT", "the storage account of the container"),
    ("UCP_ADDRESS", "the address of a UCP manager"),
    ("UCP_VERSION", "the version of UCP that wrote the backup"),
];

/// The archives to restore.
#[derive(Clone, Copy)]
struct RestoreSet<'a> {
    swarm: Option<&'a ArchiveRecord>,
    ucp: Option<&'a ArchiveRecord>,
    dtr: Option<&'a ArchiveRecord>,
    images: Option<&'a ArchiveRecord>,
}

/// The address that the first manager must have: the Swarm keeps it.
pub(crate) fn manager_address<'a>(parts: &[Part], records: &'a [ArchiveRecord]) -> Option<&'a str> {
    RestoreSet::new(parts, records).address()
}

/// How to restore `parts`.
pub(crate) fn steps(parts: &[Part], records: &[ArchiveRecord]) -> Vec<PlannedRestoreStep> {
    let set = RestoreSet::new(parts, records);
    let mut steps: Vec<PlannedRestoreStep> = download::step(set).into_iter().chain([set.verification()]).collect();
    if set.archives().any(is_successor) {
        steps.extend(set.archives().flat_map(successors::steps));
        steps.extend(set.not_archived());
        return steps;
    }
    steps.extend(set.swarm.into_iter().flat_map(swarm::steps));
    steps.extend(set.ucp.into_iter().flat_map(|ucp| ucp::steps(ucp, set)));
    if let Some(step) = steps.iter_mut().find(|step| !step.is_read_only && (set.swarm.is_some() || set.ucp.is_some())) {
        let address = set.address().unwrap_or("which no archive states");
        let add = format!("`ip addr add {address}/32 dev INTERFACE` gives it to another one");
        step.needs.insert(0, format!("a machine with the address of the old manager, {address}: {add}"));
    }
    if set.swarm.is_some() || set.ucp.is_some() {
        steps.push(join_nodes());
    }
    steps.extend(match (set.dtr, set.images) {
        (Some(dtr), _) if msr::is_on_kubernetes(dtr) => msr::steps(set),
        (None, Some(images)) if !is_of_dtr(images) => registry::steps(images),
        _ => dtr::steps(set),
    });
    steps.extend(set.not_archived());
    steps.extend(set.swarm.map(swarm::clean_up));
    for step in &mut steps {
        let needs: Vec<String> =
            step.placeholders().map(|(name, meaning)| format!("{meaning}, in place of {name}")).collect();
        step.needs.extend(needs);
    }
    steps
}

/// Other managers and workers can join only while UCP is installed.
fn join_nodes() -> PlannedRestoreStep {
    PlannedRestoreStep {
        action: "Let the other nodes join".to_owned(),
        commands: vec![
            "docker node ls".to_owned(),
            swarm::keep_private("{ docker swarm join-token manager; docker swarm join-token worker; }", "swarm-join-tokens"),
        ],
        is_read_only: true,
        check: Some(
            "after the commands in ~/swarm-join-tokens have run on the other nodes, `docker node ls` shows every node as Ready; remove \
             those that no longer exist with `docker node rm --force NODE`"
                .to_owned(),
        ),
        ..PlannedRestoreStep::default()
    }
}

impl<'a> RestoreSet<'a> {
    fn new(parts: &[Part], records: &'a [ArchiveRecord]) -> Self {
        let archive = |kind| parts.iter().find(|part| part.kind == kind).and_then(|part| records.get(part.archive?));
        Self {
            swarm: archive(PartKind::Swarm),
            ucp: archive(PartKind::Ucp),
            dtr: archive(PartKind::Dtr),
            images: archive(PartKind::Images),
        }
    }

    fn archives(self) -> impl Iterator<Item = &'a ArchiveRecord> {
        [self.swarm, self.ucp, self.dtr, self.images].into_iter().flatten()
    }

    fn has(self, kind: PartKind) -> bool {
        self.archives().any(|archive| archive.part() == Some(kind))
    }

    /// The address of the first manager, without a port.
    fn address(self) -> Option<&'a str> {
        self.swarm.and_then(swarm::address).or_else(|| self.ucp?.captured("address"))
    }

    /// The URL of UCP on the first manager, quoted.
    fn ucp_url(self) -> String {
        shell_quoted(&format!("https://{}", self.address().unwrap_or("UCP_ADDRESS")))
    }

    /// Verifies the archives again where they are restored: with damaged ones, a restore deletes more than it brings back.
    fn verification(self) -> PlannedRestoreStep {
        let mut command = "veritar verify".to_owned();
        let mut needs = Vec::new();
        if !self.archives().all(download::is_remote) {
            needs.push("the archives on this machine; if their paths differ, run `veritar audit` there".to_owned());
        }
        let passphrase = self.archives().any(archive::needs_passphrase);
        let own = self.archives().find_map(|archive| archive.opened_with.as_ref());
        let (decrypt, unlock) = own.map_or(("--passphrase-file passphrase", "--unlock-key-file unlock-key"), |own| {
            (&*own.decrypt, &*own.unlock)
        });
        let secret_key = self.archives().any(archive::needs_secret_key);
        let unlock_key = self.swarm.is_some_and(swarm::is_locked);
        for (is_needed, option, content) in [
            (
                passphrase,
                decrypt,
                match own {
                    Some(_) => "the files that this command names, with the passphrases and keys of the archives",
                    None => "file `passphrase` with the passphrase of the archives",
                },
            ),
            (
                secret_key && !(passphrase && own.is_some()),
                if own.is_some() { decrypt } else { "--secret-key secret-key" },
                "file `secret-key` with the OpenPGP key, also imported into gpg",
            ),
            (unlock_key, unlock, "file `unlock-key` with the Swarm's unlock key at the time of the backup"),
        ] {
            if is_needed {
                command += " ";
                command += option;
                needs.push(format!("{content}, in the current folder, with mode 0600"));
            }
        }
        for archive in self.archives() {
            command += " ";
            command += &shell_quoted(&download::local_path(archive));
        }
        PlannedRestoreStep {
            action: "Verify the archives where they will be restored".to_owned(),
            needs,
            commands: vec![command],
            check: Some("the last line begins with PASS".to_owned()),
            is_read_only: true,
            ..PlannedRestoreStep::default()
        }
    }

    /// Data that none of the archives contains.
    fn not_archived(self) -> Option<PlannedRestoreStep> {
        let mut needs = Vec::new();
        // The steps of Swarm ask for the unlock key, the only thing that its backup lacks.
        let has_more =
            |archive: &&ArchiveRecord| archive.part() != Some(PartKind::Swarm) && !registry::is_plain(archive);
        let others = self.archives().filter(has_more);
        for line in others.flat_map(|archive| &archive.coverage).filter(|line| line.status == "absent-by-design") {
            let other = line.covered_by.as_deref().and_then(PartKind::of_file_name);
            let source = match (other, &line.note) {
                (Some(kind), _) if self.has(kind) => continue,
                (Some(kind), _) => format!("in a backup of {}, which is not in this set", kind.title()),
                (None, Some(note)) => note.clone(),
                (None, None) => "not in any backup".to_owned(),
            };
            needs.push(format!("{}: {source}", line.data));
        }
        (!needs.is_empty()).then(|| PlannedRestoreStep {
            action: "Bring back what these archives do not contain".to_owned(),
            needs,
            ..PlannedRestoreStep::default()
        })
    }
}

/// Major and minor version. Unknown ones count as the newest.
fn release(version: Option<&str>) -> (u32, u32) {
    let mut numbers = version.unwrap_or_default().split('.').map(|number| number.parse().unwrap_or(u32::MAX));
    (numbers.next().unwrap_or(u32::MAX), numbers.next().unwrap_or(u32::MAX))
}
