//! Any probe that a rule can request. The seeds are for the probes that have no target of their own.

use veritar_core::normalized;
use veritar_probe::find_probe;
use veritar_testkit::products::{Member, containers, databases, duplicity, swarm};

use crate::prober::Prober;
use crate::seeds::{self, Seeds};

/// The seed for PostgreSQL's write-ahead log has two pages, because a whole segment is too large.
const WAL_SEED_BYTES: usize = 16 << 10;

/// Runs a probe, whose result must not depend on the sizes of the pieces. The first line of the input is
/// `PROBE PATH SETTING=VALUE…`, and the rest is the content.
pub(crate) fn probe_catalog(data: &[u8]) {
    let Some(line_end) = data.iter().position(|byte| *byte == b'\n') else { return };
    let line = String::from_utf8_lossy(&data[..line_end]);
    let mut words = line.split(' ');
    let Some(kind) = words.next().and_then(find_probe) else { return };
    let path = normalized(words.next().unwrap_or_default().as_bytes());

    let mut prober = Prober::new(kind.start, &path);
    for (name, value) in words.filter_map(|word| word.split_once('=')) {
        if kind.settings.iter().any(|(known, _)| *known == name) {
            prober = prober.with_setting(name, value);
        }
    }
    if (kind.check_settings)(&prober.settings).is_ok() {
        prober.run_in_any_split(&data[line_end + 1..]);
    }
}

pub(crate) fn seeds() -> Seeds {
    let from_backups = [
        of_backup("postgres-control", databases::data_files(), &["pg_control"]),
        of_backup("postgres-data-file", databases::data_files(), &["backup_label", ".map"]),
        of_backup("postgres-pages", databases::stopped_postgres(), &["global/1262"]),
        of_backup("postgres-toc", databases::postgres_dump(), &["toc.dat"]),
        of_backup("postgres-rows", databases::postgres_dump(), &["3344.dat"]),
        of_backup("postgres-large-objects", databases::postgres_dump(), &["blobs.toc"]),
        of_backup("mydumper-file", databases::mydumper(), &[".sql"]),
        of_backup("duplicity", duplicity::chain(), &[".manifest", ".gz"]),
        of_backup("image", containers::docker_save(), &["json"]),
        of_backup("image-layer", containers::docker_save(), &["layer.tar"]),
        of_backup("digest", containers::docker_save(), &[".json"]),
        of_backup("oci-index", containers::oci_layout(), &["index.json"]),
        of_backup("oci-blob", containers::oci_layout(), &[""]),
        of_backup("swarm-state", swarm::manager(), &["state.json"]),
        of_backup("secrets", swarm::manager(), &[".key"]),
    ];

    let (wal, _) = databases::wal_segment(&[b"first".as_slice(), databases::BACKUP_END]);
    let others = vec![
        seed("postgres-wal pg_wal/000000010000000000000030", &wal[..WAL_SEED_BYTES]),
        seed("postgres-data-file tablespace_map", b"16384 /srv/space\n"),
        seed(
            "postgres-data-file postgresql.conf",
            b"include 'more.conf' # comment\nssl = on\nssl_key_file = 'a.key'\n",
        ),
        seed("mydumper-file export/metadata", b"[`shop`.`goods`]\nrows = 2\nis_view = 0\n# Finished dump at: 2024\n"),
        seed("etcd-increment v2/Incr-00000036-00000040-1720166701", &containers::etcd_increment()),
        seed("git-bundle site.bundle", &containers::git_bundle()),
        seed("git-bundle site.bundle", &containers::incremental_git_bundle()),
        seed("json k0s.yaml syntax=yaml facts=kind=/kind required=/spec/0", b"kind: Cluster\nspec:\n  - {a: 1}\n"),
        seed("text VERSION empty=refused facts=version=Version:", "\u{feff}Version: \"1.2\"\r\ncafé\n".as_bytes()),
    ];
    [from_backups.concat(), others].concat()
}

fn of_backup(probe: &str, backup: Vec<Member>, suffixes: &[&str]) -> Seeds {
    let files = seeds::generated(backup, suffixes);
    files.iter().map(|(path, content)| seed(&format!("{probe} {path}"), content)).collect()
}

fn seed(first_line: &str, content: &[u8]) -> Vec<u8> {
    [first_line.as_bytes(), b"\n".as_slice(), content].concat()
}
