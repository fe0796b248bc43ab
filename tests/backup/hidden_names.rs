//! A receipt is not encrypted, so it must not show the names that an encryption hides, whichever program applied it.

use serde_json::{Value, json};
use support::samples::IDENTITY;
use support::shell::Shell;
use support::{program, sampled};
use veritar_history::document::ArchiveRecord;

use super::encrypt::new_certificate;

const DIRECTORY: &str = "merger-plans";
const TABLE: &str = "sealed_bids";

/// `site` has the directory, and `shop.sql` has the table. Each function encrypts its input to a public key, except
/// for `with_passphrase`. `inside NAME` packs its input as the only member of a plain tar.
const FUNCTIONS: &str = r#"
    by_veritar() {
        rm -rf own; mkdir own; cat > input
        veritar backup command --to own --name own --compress none --quiet "$@" -- cat input >&2
        cat own/*.gpg
    }
    with_openpgp() { by_veritar --recipient certificate "$@"; }
    with_passphrase() { by_veritar --passphrase-file passphrase --seipd 2; }
    with_age() { age --encrypt --identity identity "$@"; }
    inside() { cat > "$1"; tar -c "$1"; }
"#;

fn site() -> Option<Shell> {
    if !program("age") {
        return None;
    }
    let shell = Shell::new(&format!(
        r#"mkdir -p site/{DIRECTORY}
           for n in 1 2 3 4; do seq 3000 > site/{DIRECTORY}/file$n; done
           printf '%s\n' 'PRAGMA foreign_keys=OFF;' 'BEGIN TRANSACTION;' 'CREATE TABLE {TABLE}(id);' > shop.sql
           seq -f 'INSERT INTO {TABLE} VALUES(%g);' 3000 >> shop.sql
           echo 'COMMIT;' >> shop.sql
           echo example-secret > passphrase; echo {IDENTITY} > identity"#
    ));
    let (certificate, key) = new_certificate(|builder| builder);
    shell.write("certificate", &certificate);
    shell.write("key", &key);
    shell.ok("chmod 600 passphrase identity key");
    Some(shell)
}

/// Backs up what `pipeline` writes, and returns the receipt.
fn receipt(shell: &Shell, pipeline: &str, options: &str) -> String {
    shell.ok(&format!(
        "{FUNCTIONS}
         {pipeline} > data
         rm -rf to; mkdir to
         veritar backup command --to to --name app --secret-key identity --secret-key key {options} -- cat data >&2
         cat to/*.manifest.json"
    ))
}

/// Two jobs of one encrypted series. `copies NAME` counts the archives in which GNU tar finds that file.
const TWO_JOBS: &str = r#"
    wide() {
        veritar backup files site --name site --to b --compress none --recipient certificate --keep-last 2 "$@" 2>&1
    }
    narrow() { wide --exclude '*.d'; }
    copies() { for archive in b/*.gpg; do gpg --quiet --decrypt $archive | tar -t; done | grep -c $1; }
    export GNUPGHOME=$PWD/gnupg
"#;

fn site_with_two_jobs() -> Option<Shell> {
    let shell = site().filter(|_| program("gpg"))?;
    shell.ok(&format!(
        "{TWO_JOBS}
         mkdir -m 700 b gnupg site/base site/thumbs.d
         for n in $(seq 19); do seq $n 3000 > site/base/page$n; seq $n 300 > site/thumbs.d/thumb$n; done
         wide; wide"
    ));
    Some(shell)
}

#[test]
fn a_directory_that_a_glob_excludes_is_no_loss_once_the_wider_job_has_returned() {
    let Some(shell) = site_with_two_jobs() else { return };
    let output = shell.ok(&format!("{TWO_JOBS} {{ narrow; wide; }} > /dev/null; narrow; narrow"));
    assert!(!output.contains("loss/"), "{output}");
}

#[test]
fn a_glob_does_not_explain_a_loss_that_the_wider_job_has_too() {
    let Some(shell) = site_with_two_jobs() else { return };
    let output = shell.ok(&format!("{TWO_JOBS} rm -r site/{DIRECTORY}; {{ narrow; wide; }} > /dev/null; narrow"));
    assert!(output.contains("directory with 4 files") && !output.contains("with 19 files"), "{output}");

    // Both jobs report the loss, and both find the last copy, which is an archive of the wider one.
    let (_, audit, _) = shell.run("veritar audit b --secret-key key --no-steps --format json");
    let audit: Value = serde_json::from_str(&audit).unwrap();
    let of_series = |series: &Value| series["lost_items"].as_array().unwrap().clone();
    let losses: Vec<Value> = audit["series"].as_array().unwrap().iter().flat_map(of_series).collect();
    assert_eq!(losses.len(), 2, "{audit}");
    for loss in losses {
        assert_eq!(loss["name"], format!("site/{DIRECTORY}"));
        shell.ok(&format!("test -f {}", loss["last"]["archive"]));
    }

    let copies =
        shell.ok(&format!("{TWO_JOBS} wide >&2; gpg --import key; copies {DIRECTORY}/file1; gpgconf --kill all"));
    assert_eq!(copies.trim(), "1");
}

#[test]
fn the_last_copy_stays_if_the_wider_job_has_never_seen_the_lost_directory() {
    let Some(shell) = site_with_two_jobs() else { return };
    let copies = shell.ok(&format!(
        "{TWO_JOBS}
         {{
             narrow; wide
             mkdir site/orders; for n in $(seq 12); do seq $n 2000 > site/orders/order$n; done
             narrow; narrow; narrow
             rm -r site/orders
             narrow; wide; narrow; narrow; narrow
         }} >&2
         gpg --import key; copies orders/order12; gpgconf --kill all"
    ));
    assert_eq!(copies.trim(), "1");
}

#[test]
fn no_encryption_leaves_a_name_in_the_receipt() {
    let Some(shell) = site() else { return };
    // In each case, the filter in the first column encrypts, and that in the second is the control.
    let filters = [
        ("with_age", "cat"),
        ("with_age --armor", "cat"),
        ("with_openpgp", "cat"),
        ("with_openpgp --seipd 2", "cat"),
        ("gzip | with_age", "gzip"),
        ("with_age | gzip", "gzip"),
        ("with_openpgp | gzip", "gzip"),
        ("with_age | inside NAME.age", "inside NAME"),
        ("with_openpgp | inside NAME.gpg", "inside NAME"),
        ("with_age | gzip | inside NAME.age.gz", "gzip | inside NAME.gz"),
        ("inside NAME | with_age", "inside NAME"),
        ("with_age | inside NAME.age | inside middle.tar", "inside NAME | inside middle.tar"),
    ];

    for (source, file, name) in [("tar -c site", "site.tar", DIRECTORY), ("cat shop.sql", "dump.sql", TABLE)] {
        let filtered =
            |filter: &str, options| receipt(&shell, &format!("{source} | {}", filter.replace("NAME", file)), options);
        for (encrypting, control) in sampled(7, filters) {
            assert!(filtered(control, "--unencrypted").contains(name), "{source} | {control}");
            let hidden = filtered(encrypting, "--unencrypted");
            assert!(!hidden.contains(name) && hidden.contains("\"salt\""), "{source} | {encrypting}\n{hidden}");
        }
        for options in ["--passphrase-file passphrase", "--recipient certificate"] {
            let hidden = filtered("cat", options);
            assert!(!hidden.contains(name) && hidden.contains("\"salt\""), "{source}, {options}\n{hidden}");
        }
    }
}

/// The receipts of the first releases have no baseline, so the next backup builds one from the censuses of their
/// archives. Those receipts do not say that another program has encrypted the archive, so the census must.
#[test]
fn the_census_of_an_encrypted_archive_is_confidential() {
    let Some(shell) = site() else { return };
    let report = shell.ok(&format!(
        "{FUNCTIONS} tar -c site | with_age | veritar verify - --secret-key identity --rules none --format json"
    ));
    let report: Value = serde_json::from_str(&report).unwrap();
    assert_eq!(report["archives"][0]["facts"]["census"]["confidential"], true);
}

#[test]
fn a_record_of_an_earlier_release_has_the_same_packaging() {
    let Some(shell) = site() else { return };
    let layer = |format: &str, protection: &str| json!({"format": format, "protection": protection});
    let both = "by_veritar --recipient certificate --passphrase-file passphrase --seipd 2";
    let cases = [
        ("tar -c site", json!({"container": "tar"})),
        ("gzip < shop.sql", json!({"layers": [layer("gzip", "none")], "container": "file"})),
        (
            "tar -c site | with_age | gzip",
            json!({"layers": [layer("gzip", "none"), layer("age", "key")], "container": "tar"}),
        ),
        ("tar -c site | with_passphrase", json!({"layers": [layer("openpgp", "passphrase")], "container": "tar"})),
        (
            &format!("tar -c site | {both}"),
            json!({"layers": [layer("openpgp", "passphrase-or-key")], "container": "tar"}),
        ),
        // The key is not given, so the container is not reached.
        ("tar -c site | with_openpgp", json!({"layers": [layer("openpgp", "key")]})),
        ("echo age-encryption.org/v1", json!({"layers": [layer("age", "unknown")]})),
    ];

    for (pipeline, expected) in cases {
        let verify = "veritar verify data --secret-key identity --passphrase-file passphrase --format json";
        let (_, out, error) = shell.run(&format!("{FUNCTIONS} {pipeline} > data; {verify}"));
        let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{pipeline}: {error}"));
        assert_eq!(report["archives"][0]["facts"]["packaging"], expected, "{pipeline}");

        let mut record: ArchiveRecord = serde_json::from_value(report["archives"][0].clone()).unwrap();
        record.facts.as_mut().unwrap().packaging = None;
        veritar_history::Stored::migrate(&mut record);
        assert_eq!(json!(record.packaging()), expected, "{pipeline}, without the field");
        record.facts = None;
        veritar_history::Stored::migrate(&mut record);
        assert_eq!(json!(record.packaging()), expected, "{pipeline}, without facts");
    }
}

#[test]
fn formats_of_a_later_release_can_be_read() {
    let packaging = json!({"layers": [{"format": "brotli", "protection": "token"}], "container": "7z"});
    let record: ArchiveRecord = serde_json::from_value(json!({"facts": {"packaging": packaging}})).unwrap();
    assert!(record.packaging().is_encrypted() && !record.packaging().is_single_file());
}
