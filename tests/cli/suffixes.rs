//! `verify`, `audit` and `rules init` agree on the suffixes of compression and encryption.

use serde_json::Value;

use support::shell::Shell;
use support::{passphrase, program, sampled};

/// The suffixes of a format that veritar reads, with the program and the command that write it.
const FORMATS: [(&[&str], Option<&str>, &str); 9] = [
    (&["tar.gz", "tar.GZ", "tgz"], None, "gzip"),
    (&["tar.zst", "tar.zstd", "tzst"], Some("zstd"), "zstd -q"),
    (&["tar.xz", "txz"], Some("xz"), "xz"),
    (&["tar.bz2", "tbz", "tbz2"], Some("bzip2"), "bzip2"),
    (&["tar.lz", "tlz"], Some("lzip"), "lzip"),
    (&["tar.lz4"], Some("lz4"), "lz4 -q -c"),
    (&["tar.Z", "taz"], Some("compress"), "compress -c -f"),
    (&["tar.gpg", "tar.pgp", "tar.asc"], None, "cat encrypted"),
    (&["tar.age"], Some("age"), "age-keygen -o identity; age -r \"$(age-keygen -y identity)\""),
];

/// veritar cannot read these formats, but knows that they say nothing about the content.
const UNREAD_SUFFIXES: [&str; 4] = ["bz", "lzma", "lzo", "enc"];

/// Earlier releases have stored series in which these suffixes are part of the name.
const SEPARATE_SERIES: [&str; 2] = ["tlz", "taz"];

#[test]
fn all_commands_know_every_suffix() {
    let shell = Shell::new("mkdir data; seq 9000 > data/orders; tar -cf plain data");
    shell.write("encrypted", &veritar_testkit::encrypt(&shell.read("plain")));

    for (suffixes, writer, command) in sampled(3, FORMATS) {
        if writer.is_some_and(|name| !program(name)) {
            continue;
        }
        shell.ok(&format!("{command} < plain > packed"));
        let secret = match suffixes[0] {
            "tar.gpg" => format!("--passphrase-file {}", passphrase()),
            "tar.age" => "--secret-key identity".to_owned(),
            _ => String::new(),
        };
        for suffix in suffixes {
            verify_compares_the_suffix_with_the_content(&shell, suffix, &secret);
            audit_finds_the_archive(&shell, suffix, &secret);
            if let Some(layer) = suffix.strip_prefix("tar.") {
                a_draft_requires_the_dump(&shell, layer);
            }
        }
    }
    for layer in UNREAD_SUFFIXES {
        a_draft_requires_the_dump(&shell, layer);
    }
}

fn verify_compares_the_suffix_with_the_content(shell: &Shell, suffix: &str, secret: &str) {
    let verify = format!("veritar verify --allow-unknown --format json v/shop.{suffix}");
    let report = shell.ok(&format!("rm -rf v; mkdir v; cp packed v/shop.{suffix}; {verify} {secret}"));
    assert!(!report.contains("wrapper/suffix"), "{suffix}: {report}");

    let (_, report, _) = shell.run(&format!("cp plain v/shop.{suffix}; {verify}"));
    assert!(report.contains("wrapper/suffix"), "{suffix}: {report}");
}

fn audit_finds_the_archive(shell: &Shell, suffix: &str, secret: &str) {
    let newest = format!("b/shop-2030-01-04.{suffix}");
    let (_, out, errors) = shell.run(&format!(
        "rm -rf b; mkdir b; for day in 1 2 3; do gzip < plain > b/shop-2030-01-0$day.tar.gz; done; cp packed {newest}
         veritar audit b --at 2030-01-05T08:00:00Z --format json {secret}"
    ));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|_| panic!("{suffix}: {out}{errors}"));

    let archives = report["archives"].as_array().unwrap();
    let archive = archives.iter().find(|archive| archive["source"] == newest.as_str());
    assert!(archive.is_some_and(|archive| archive["verdict"] == "pass"), "{suffix}: {out}");
    let expected_series = if SEPARATE_SERIES.contains(&suffix) { 2 } else { 1 };
    assert_eq!(report["series"].as_array().unwrap().len(), expected_series, "{suffix}: {out}");
}

/// The dump is not at the top of the backup, and its content is no database, so only its name can make it required.
fn a_draft_requires_the_dump(shell: &Shell, layer: &str) {
    let draft = shell.ok(&format!(
        "rm -rf app r; mkdir app r; gzip < data/orders > app/shop.sql.{layer}; tar -cf r/site.tar app data
         veritar rules init --quiet --from r/site.tar"
    ));
    assert!(draft.contains(&format!("\npath = \"app/shop.sql.{layer}\"\n")), "{layer}: {draft}");
}
