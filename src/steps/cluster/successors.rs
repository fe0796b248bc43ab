//! Plans the restore of MKE 4 and MSR 4. Each needs only its own backup.
//!
//! MKE 4 (Mirantis Kubernetes Engine) succeeds the cluster manager UCP, and MSR 4 (Mirantis Secure Registry) succeeds
//! the registry DTR. MSR 4 runs either with Docker Compose or on Kubernetes, where the tool Velero backs it up.

use veritar_core::known::capture;
use veritar_core::shell_quoted;
use veritar_history::document::ArchiveRecord;

use super::{Step, archive, download};
use crate::command::shell;

// These are the identifiers of the rule sets that recognise the backups of the two products.
const MKE: &str = "mke-4";
const MSR: &str = "msr-4";
const MSR_ON_KUBERNETES: &str = "msr-4-velero";

fn has_rules(record: &ArchiveRecord, id: &str) -> bool {
    record.rules.iter().any(|rules| rules.id == id)
}

/// Whether the archive is a backup of MKE 4 or MSR 4.
pub fn is_successor(record: &ArchiveRecord) -> bool {
    [MKE, MSR, MSR_ON_KUBERNETES].iter().any(|id| has_rules(record, id))
}

pub(super) fn steps(record: &ArchiveRecord) -> Vec<Step> {
    if has_rules(record, MKE) {
        mke(record)
    } else if has_rules(record, MSR_ON_KUBERNETES) {
        velero(record)
    } else if has_rules(record, MSR) {
        harbor(record)
    } else {
        Vec::new()
    }
}

fn mke(record: &ArchiveRecord) -> Vec<Step> {
    // A compressed or encrypted backup is first decoded into a plain tar file.
    let mut commands = Vec::new();
    let file = if record.layers.is_empty() {
        veritar_core::shell_quoted_path(download::local_path(record))
    } else {
        let decoded = "mke-4-backup.tar";
        commands.push(archive::pipe(record, &format!("cat > {decoded}")));
        decoded.to_owned()
    };
    commands.push(format!("mkectl restore --name {file} --hosts-path hosts.yaml"));

    let check = "`kubectl get nodes` shows the machine as Ready; then add the others to the configuration, and run \
                 `mkectl apply`";
    vec![Step {
        action: "Restore MKE 4 on one machine, and let the others join".to_owned(),
        warning: Some("replaces the cluster on the machines in hosts.yaml"),
        needs: vec![
            "the same build of mkectl that made the backup".to_owned(),
            "machines without MKE or k0s, and a hosts.yaml that lists one of them with the role controller+worker"
                .to_owned(),
        ],
        commands: shell(commands),
        check: Some(check.to_owned()),
        ..Step::default()
    }]
}

fn velero(record: &ArchiveRecord) -> Vec<Step> {
    vec![Step {
        action: "Restore MSR 4 with Velero".to_owned(),
        needs: vec!["a cluster with Velero, which uses the same bucket, and without the namespace of MSR".to_owned()],
        commands: shell([format!("velero restore create --from-backup {}", shell_quoted(velero_name(record)))]),
        check: Some(
            "an image can be pulled; if MSR is still read-only, as it was for the backup, turn that off".to_owned(),
        ),
        ..Step::default()
    }]
}

/// Returns the name of a Velero backup, which is the file name of its archive without the extension.
fn velero_name(record: &ArchiveRecord) -> &str {
    record.file_name().split(".tar").next().unwrap_or_default()
}

/// Plans the restore of MSR 4, which is based on Harbor, with Docker Compose.
///
/// If the database was running during the backup, its directory is not a usable copy. It is moved aside, because
/// loading the dump into it would mix the two states.
fn harbor(record: &ArchiveRecord) -> Vec<Step> {
    let unpack = vec![
        "rm -rf /data.new".to_owned(),
        archive::extract(record, "", &archive::RestorePath::at("/data.new")),
        // The data directory can be anywhere in the archive. It is the one that contains `secret/keys/secretkey`.
        "data=$(find /data.new -path '*/secret/keys/secretkey' -printf '%h\\n')".to_owned(),
        r#"mv -T "${data%/secret/keys}" /data"#.to_owned(),
    ];
    let mut steps = vec![
        Step {
            action: "Install the same version of MSR, with the harbor.yml of the backup, and stop it".to_owned(),
            needs: vec!["harbor-config-backup.tar.gz, or another copy of harbor.yml and its certificates".to_owned()],
            commands: shell(["docker compose down".to_owned()]),
            ..Step::default()
        },
        Step {
            action: "Unpack the data to the `data_volume` of harbor.yml, assumed here to be /data".to_owned(),
            needs: vec!["no existing directory /data; move the one from the new installation elsewhere".to_owned()],
            commands: shell(unpack),
            ..Step::default()
        },
    ];

    if record.captured(capture::STATE) != Some("shut-down") {
        steps.push(Step {
            action: "Restore the database from its dump".to_owned(),
            needs: vec![
                "harbor-db-backup.sql of the same backup, decrypted, in the current directory; it may also be in /data"
                    .to_owned(),
            ],
            commands: shell([
                "if test -e /data/database; then mv /data/database /data/database.running; fi".to_owned(),
                // The database runs as user 999. If Docker created the directory, it would belong to root.
                "install -d -o 999 -g 999 -m 700 /data/database".to_owned(),
                "docker compose up -d postgresql".to_owned(),
                // While the database is initialised, a temporary server listens only on its socket.
                "timeout 300 sh -c 'until docker exec harbor-db pg_isready -h 127.0.0.1; do sleep 1; done'".to_owned(),
                "docker exec -i harbor-db psql -U postgres < harbor-db-backup.sql".to_owned(),
            ]),
            check: Some("the only errors say that something exists already: the role postgres, the database registry, or a table that Harbor creates in it".to_owned()),
            ..Step::default()
        });
    }
    steps.push(Step {
        action: "Start MSR".to_owned(),
        commands: shell(["docker compose up -d".to_owned()]),
        check: Some(
            "an image can be pulled; if MSR is still read-only, as it was for the backup, turn that off".to_owned(),
        ),
        ..Step::default()
    });
    steps
}
