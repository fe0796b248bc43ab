//! Inputs with one fault each, behind valid checksums, where random damage does not get.
//!
//! The tables are shell scripts, and `functions.sh` has their vocabulary.

use support::shell::Shell;
use support::{programs, root};

fn run_table(name: &str, needed: &[&str]) {
    if programs(needed) {
        let root = root().display().to_string();
        let tables = format!("{root}/tests/formats/verify/rare_faults");
        let script = format!("corpus='{root}/corpus'; . '{tables}/functions.sh'; . '{tables}/{name}.sh'");
        assert_eq!(Shell::new("true").ok(&script), "");
    }
}

#[test]
fn tar_and_cpio() {
    run_table("tar", &[]);
}

#[test]
fn zip() {
    run_table("zip", &["zip", "unzip"]);
}

#[test]
fn layers() {
    run_table("layers", &["xz", "zstd", "lz4", "age", "age-keygen"]);
}

#[test]
fn members() {
    run_table("members", &[]);
}

#[test]
fn limits_and_records() {
    run_table("limits", &["par2"]);
}

#[test]
fn sqlite() {
    run_table("sqlite", &["sqlite3"]);
}

#[test]
fn postgres() {
    run_table("postgres", &[]);
}

#[test]
fn keys() {
    run_table("keys", &["openssl"]);
}

#[test]
fn backups() {
    run_table("backups", &[]);
}

#[test]
fn audits() {
    run_table("audits", &[]);
}
