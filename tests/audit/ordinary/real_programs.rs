//! Runs Debian's backup programs night after night across the end of a month, and audits each morning.
//!
//! Healthy mornings must be silent, each mishap must be reported, and the printed steps must restore the source. The
//! scripts in `real_programs/` do the work. They can also be run by hand, to audit one history with several builds.

use support::databases::has_postgres;
use support::launch::tool;
use support::shell::Shell;
use support::{Need, has, has_root, programs, root};

/// Records and checks a job from `jobs.py`, which starts the programs in `needs`.
fn nights_of(job: &str, needs: &[&str]) {
    if !has_root() || !programs(&["python3", "faketime", "mount", "rsync"]) || !programs(needs) {
        return;
    }
    let namespaces = tool("unshare").args(["--mount", "--net", "--pid", "--fork", "true"]).output().unwrap();
    if !has(Need::Mounts, namespaces.status.success()) {
        return;
    }

    let scripts = root().join("tests/audit/ordinary/real_programs");
    let command = |script: &str| format!("python3 -B '{}' {job} history", scripts.join(script).display());
    Shell::new(&command("record.py")).ok(&command("check.py"));
}

const BACKUP_MANAGER: &[&str] = &["backup-manager", "awk", "envsubst", "gettext", "openssl", "perl", "which"];

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn automysqlbackup() {
    nights_of("automysqlbackup", &["automysqlbackup", "awk", "mariadb-install-db", "mysql", "mysqldump"]);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn autopostgresqlbackup() {
    if has_postgres() {
        nights_of("autopostgresqlbackup", &["autopostgresqlbackup", "pg_createcluster", "su"]);
    }
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn backup_manager() {
    nights_of("backup-manager", BACKUP_MANAGER);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn backup_manager_with_increments() {
    nights_of("backup-manager-incremental", BACKUP_MANAGER);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn backupninja_with_tar() {
    nights_of("backupninja-tar", &["backupninja", "awk", "bzip2", "openssl", "which"]);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn backupninja_with_mysql() {
    let needs = ["backupninja", "awk", "mariadb-install-db", "mysql", "mysqladmin", "mysqldump", "su", "which"];
    nights_of("backupninja-mysql", &needs);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn backup2l() {
    nights_of("backup2l", &["backup2l", "awk", "openssl", "which"]);
}

#[test]
#[ignore = "nightly: runs a backup program for 24 nights"]
fn pg_backupcluster() {
    if has_postgres() {
        nights_of("pg_backupcluster", &["pg_backupcluster", "pg_createcluster"]);
    }
}
