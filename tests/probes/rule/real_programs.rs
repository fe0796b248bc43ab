//! Compares the built-in rule sets with the programs that write and restore the backups.

use support::databases::{MARIADB, has_postgres};
use support::programs;
use support::shell::Shell;

/// Makes an image with `umoci insert`, and defines functions that change its only layer.
const IMAGE: &str = r#"
    mkdir files; echo hello > files/motd
    umoci init --layout good; umoci new --image good:app; umoci insert --image good:app files /etc
    cat > replace_layer.py <<'PYTHON'
import hashlib, json, sys
directory, stored, unpacked, media_type = sys.argv[1:]
def read(descriptor): return json.load(open(f"{directory}/blobs/sha256/{descriptor['digest'][7:]}"))
def write(descriptor, content):
    digest = hashlib.sha256(content).hexdigest()
    open(f"{directory}/blobs/sha256/{digest}", "wb").write(content)
    descriptor.update(digest="sha256:" + digest, size=len(content))
index = json.load(open(f"{directory}/index.json"))
manifest = read(index["manifests"][0])
config = read(manifest["config"])
config["rootfs"]["diff_ids"] = ["sha256:" + hashlib.sha256(open(unpacked, "rb").read()).hexdigest()]
write(manifest["layers"][0], open(stored, "rb").read())
manifest["layers"][0]["mediaType"] = "application/vnd.oci.image.layer.v1." + media_type
write(manifest["config"], json.dumps(config).encode())
write(index["manifests"][0], json.dumps(manifest).encode())
json.dump(index, open(f"{directory}/index.json", "w"))
PYTHON
    tar -cf plain.tar -C files motd
    ln files/motd files/link; tar -cf link.tar -C files motd link; tar --delete -f link.tar motd
    truncate -s 1M files/hole; tar -cSf sparse.tar -C files hole
    tar -cf label.tar -V label -C files motd
    tar -cf below.tar -C files motd; tar -rf below.tar -C files --transform 's,^,motd/,' hole
    gzip -k *.tar; xz -k plain.tar; lz4 -q plain.tar plain.tar.lz4; gzip < plain.tar.gz > twice.gz"#;

/// Imports `image.tar` into a containerd of its own.
const IMPORT: &str = r#"
    state=$(mktemp -d /tmp/veritar-XXXXXX)
    printf 'version = 2\ndisabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]\n' > config.toml
    containerd --config config.toml --root $state/root --state $state/state --address $state/socket > log 2>&1 &
    trap 'kill $!; wait; rm -rf $state' EXIT
    # ctr waits for the socket to appear, but gives up if containerd does not listen on it yet.
    for attempt in $(seq 60); do ctr --address $state/socket version > /dev/null 2>&1 && break; sleep 0.5; done
    ctr --connect-timeout 60s --address $state/socket images import --base-name test --snapshotter native image.tar"#;

#[test]
#[ignore = "nightly: starts containerd, which needs root"]
fn images_pass_without_a_warning_if_containerd_unpacks_them() {
    if !programs(&["umoci", "containerd", "ctr", "python3", "xz", "lz4"]) {
        return;
    }
    let shell = Shell::new(IMAGE);
    let mut imported = 0;
    for layer in [
        "",
        "plain.tar plain.tar tar",
        "plain.tar.gz plain.tar tar+gzip",
        "plain.tar.gz plain.tar tar",
        "plain.tar.xz plain.tar tar+gzip",
        "plain.tar.lz4 plain.tar tar+gzip",
        "twice.gz plain.tar tar+gzip",
        "link.tar.gz link.tar tar+gzip",
        "sparse.tar.gz sparse.tar tar+gzip",
        "label.tar.gz label.tar tar+gzip",
        "below.tar.gz below.tar tar+gzip",
    ] {
        let change =
            if layer.is_empty() { "true".to_owned() } else { format!("python3 replace_layer.py copy {layer}") };
        shell.ok(&format!("rm -rf copy; cp -r good copy; {change}; tar -cf image.tar -C copy ."));
        let (import_code, _, import_errors) = shell.run(IMPORT);
        let report = &shell.lines("veritar verify --format jsonl image.tar || true")[0];
        let findings = report["findings"].as_array().unwrap();
        let is_refused = findings.iter().any(|finding| finding["code"].as_str().unwrap().starts_with("image/layer"));
        assert_eq!(is_refused, import_code != 0, "{layer}\n{import_errors}\n{findings:#?}");
        imported += usize::from(import_code == 0);
    }
    assert_eq!(imported, 3);
}

/// Dumps a small database, and then restores and verifies the dump without each of its table files.
const MYDUMPER: &str = r#"
    sql() { mariadb --no-defaults -S s -u root -N -e "$1"; }
    sql "create database shop; use shop; create table goods (name text); insert into goods values ('salt');
        create table people (name text); insert into people values ('a'); create view cheap as select * from goods"
    mydumper -S s -u root -B shop --compress --routines --triggers -o good
    for missing in nothing shop.goods-schema.sql.gz metadata; do
        rm -rf copy; cp -r good copy; rm -f copy/$missing; sql 'drop database if exists shop'
        myloader -S s -u root -d copy > log 2>&1 && restored=0 || restored=1
        veritar verify copy > log && verified=0 || verified=$?
        echo $missing $restored $verified
    done"#;

#[test]
#[ignore = "nightly: starts MariaDB"]
fn dumps_pass_if_myloader_restores_them() {
    if programs(&["mydumper", "myloader", "mariadb-install-db"]) {
        let out = Shell::new("").ok(&format!("{MARIADB}{MYDUMPER}"));
        assert_eq!(out, "nothing 0 0\nshop.goods-schema.sql.gz 1 1\nmetadata 1 1\n");
    }
}

/// Backs up a PostgreSQL server with pgBackRest and with Barman. It runs as the user `postgres`.
const POSTGRES_TOOLS: &str = r#"
    export HOME=$PWD
    export PGBACKREST_STANZA=main PGBACKREST_REPO1_PATH=$PWD/repository PGBACKREST_LOCK_PATH=$PWD PGBACKREST_LOG_LEVEL_FILE=off
    export PGBACKREST_PG1_PATH=$PWD/data PGBACKREST_PG1_SOCKET_PATH=$PWD PGBACKREST_CONFIG_PATH=$PWD PGBACKREST_START_FAST=y
    initdb -D data -A trust --no-sync > log
    printf "listen_addresses=''\nunix_socket_directories='$PWD'\narchive_mode=on\narchive_command='pgbackrest archive-push %%p'\n" \
        >> data/postgresql.conf
    pg_ctl -D data -l log start > /dev/null
    trap 'pg_ctl -D data stop -m immediate > /dev/null' EXIT
    pgbackrest stanza-create; pgbackrest backup
    pgbackrest --output=text --verbose verify > intact.txt
    rm repository/backup/main/latest/pg_data/global/pg_control*
    pgbackrest --output=text verify > damaged.txt

    printf '%s\n' [barman] "barman_home = $PWD/barman" 'barman_user = postgres' "log_file = $PWD/barman.log" \
        [main] 'description = main' "conninfo = host=$PWD dbname=postgres" 'backup_method = postgres' \
        'immediate_checkpoint = true' 'archiver = on' > barman.conf
    mkdir -p barman/main/incoming; cp data/pg_wal/0*1 barman/main/incoming/ 2> log || cp $(ls data/pg_wal/0*[0-9] | head -1) barman/main/incoming/
    barman -c barman.conf archive-wal main > log
    psql -h $PWD -q -c "alter system set archive_command = 'cp %p $PWD/barman/main/incoming/%f'" -c 'select pg_reload_conf()' > log
    barman -c barman.conf switch-wal --force --archive main > log
    barman -c barman.conf backup main > log"#;

#[test]
#[ignore = "nightly: starts PostgreSQL, which needs root to change the user"]
fn repositories_of_pgbackrest_and_barman_are_declined_with_advice_that_works() {
    if !programs(&["pgbackrest", "barman"]) || !has_postgres() {
        return;
    }
    let shell = Shell::new("true");
    shell.write("script", POSTGRES_TOOLS.as_bytes());
    shell.ok(
        "work=$(mktemp -d /tmp/veritar-XXXXXX); trap 'rm -rf $work' EXIT; cp script $work; chown -R postgres $work
        (cd $work; runuser -u postgres -- bash -e script) || { cat $work/log >&2; exit 1; }
        cp -r $work/repository $work/barman $work/*.txt .",
    );
    shell.ok("grep 'status: ok' intact.txt; grep 'status: error' damaged.txt");

    for (directory, advice) in [("repository", "--output=text verify"), ("barman/main", "barman recover")] {
        let (exit_code, report, _) = shell.run(&format!("veritar verify {directory}"));
        assert!(exit_code == 3 && report.contains(advice), "{report}");
    }
    shell.ok("barman recover --help");
}
