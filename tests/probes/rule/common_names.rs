//! Backups of unknown programs that share one file name with a known product.

use serde_json::Value;
use support::shell::Shell;

/// Returns the exit code and the rule sets for a tar of the directory `d`.
fn verified(shell: &Shell) -> (i32, Vec<String>) {
    let (exit, out, _) = shell.run("tar -cf a.tar -C d .; veritar verify --allow-unknown --format json a.tar");
    let report: Value = serde_json::from_str(&out).unwrap();
    let sets = report["archives"][0]["rules"].as_array().unwrap();
    (exit, sets.iter().map(|set| set["id"].as_str().unwrap().to_owned()).collect())
}

#[test]
fn one_common_name_selects_no_product() {
    let (text, tar) = ("seq 900", "tar -cz d/orders");
    let sql = "printf 'PRAGMA foreign_keys=OFF;\\nBEGIN TRANSACTION;\\nCREATE TABLE t(a);\\nINSERT INTO t VALUES(1);\\nCOMMIT;\\n'";
    let mut claimed = Vec::new();
    for (path, content) in [
        ("backup_information.yml", "echo ':app_version: 7.0.0'"),
        ("db/database.sql.gz", &format!("{sql} | gzip")),
        ("meta.json", "echo '{\"app\": 1}'"),
        ("state.bin", text),
        ("20261201_site.tar.gz", tar),
        ("core_files.tar.gz", tar),
        ("scripts/restore.sql", sql),
        ("images/base.tar.gz", tar),
        ("backup_manifest", text),
        ("base/2026/notes", text),
        ("metadata/version", "echo 3"),
        ("app/server/db/snapshots/1.json", "echo {}"),
        ("app/server/tls/server-ca.crt", text),
        ("app/secret/keys/api", text),
        ("charts/trivy-adapter/values", text),
        ("playbooks/harbor.yml", "echo '- hosts: all'"),
        ("on-demand-prices.txt", text),
        ("Full-2026-12-01.tar.gz", tar),
    ] {
        let shell = Shell::new(&format!("mkdir -p $(dirname d/{path}); seq 9000 > d/orders; {content} > d/{path}"));
        let (exit, sets) = verified(&shell);
        if exit != 0 || sets != ["none"] {
            claimed.push((path, exit, sets));
        }
    }
    assert_eq!(claimed, []);
}

#[test]
fn a_second_sign_shows_an_incomplete_backup_of_the_product() {
    for (files, product) in [
        ("echo ':gitlab_version: 17.5.1' > backup_information.yml; seq 9 > notes", "gitlab"),
        ("touch backup_information.yml; seq 9 > log; tar -czf builds.tar.gz log", "gitlab"),
        ("seq 9 | tee meta.json state.bin", "hashicorp"),
        ("mkdir metadata; echo 1.1.0 > metadata/version", "velero"),
    ] {
        let shell = Shell::new(&format!("mkdir d; cd d; {files}"));
        assert_eq!(verified(&shell), (1, vec![product.to_owned()]), "{files}");
    }
}

#[test]
fn a_common_name_must_refer_to_a_pattern_and_to_rules() {
    let shell = Shell::new("");
    let file = "schema = 1\nid = 'a'\ntitle = 'a'\nproduct = 'a'\n[detect]\nany = 'x'\n\
                [[detect.common]]\npath = 'y'\nconfirmed-by = 'z'\n";
    shell.write("a.toml", file.as_bytes());
    let (exit, out, _) = shell.run("veritar rules check a.toml 2>&1");
    assert!(exit != 0 && out.contains("`y`") && out.contains("`z`"), "{out}");
}
