//! What packages install: manual pages, systemd units, and the lists of files in `Cargo.toml`.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use support::launch::{run, tool, veritar_path};
use support::{program, root, scratch};

#[test]
fn manual_pages_are_valid() {
    let folder = scratch();
    let (code, _, errors) = run(&["man", "--to", folder.path().to_str().unwrap()]);
    assert_eq!((code, errors.as_str()), (0, ""));
    let page = folder.path().join("veritar-backup-swarm.1");
    assert_eq!(run(&["man", "backup", "swarm"]).1, fs::read_to_string(&page).unwrap());
    assert!(!folder.path().join("veritar-backup-restart-engine.1").exists());
    let (code, _, errors) = run(&["man", "backup", "swam"]);
    assert_eq!(code, 2);
    assert!(errors.contains("swarm, ucp,"), "{errors}");
    if !program("groff") {
        return;
    }
    for page in fs::read_dir(folder.path()).unwrap() {
        let page = page.unwrap().path();
        let output = tool("groff").args(["-ww", "-man", "-Tutf8", "-P-cbou"]).arg(&page).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "", "{}", page.display());
        let text = String::from_utf8(output.stdout).unwrap();
        for heading in ["NAME", "SYNOPSIS", "DESCRIPTION", "OPTIONS", "EXIT STATUS", "SEE ALSO"] {
            assert!(text.lines().any(|line| line == heading), "{} has no {heading}", page.display());
        }
    }
}

#[test]
fn systemd_accepts_the_units_of_verify_and_audit() {
    if !program("systemd-analyze") {
        return;
    }
    let folder = scratch();
    for unit in ["veritar-verify@.service", "veritar-verify@.timer", "veritar-audit@.service", "veritar-audit@.timer"] {
        let text = fs::read_to_string(root().join("packaging/systemd").join(unit)).unwrap();
        let text = text.replace("/usr/bin/veritar", veritar_path());
        fs::write(folder.path().join(unit), text).unwrap();
    }
    let settings = folder.path().join("veritar-audit@.service.d");
    fs::create_dir(&settings).unwrap();
    fs::copy(root().join("examples/systemd.conf"), settings.join("passphrase.conf")).unwrap();
    let analyze = |arguments: &[&str]| {
        let path = format!("{}:", folder.path().display());
        let output = tool("systemd-analyze").args(arguments).env("SYSTEMD_UNIT_PATH", path).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr);
        (output.status.success(), text)
    };
    for unit in ["verify@backups.timer", "verify@backups.service", "audit@backups.timer", "audit@backups.service"] {
        let unit = &format!("veritar-{unit}");
        let (is_good, text) = analyze(&["verify", "--man=no", unit]);
        let complaints: Vec<&str> = text.lines().filter(|line| line.contains("veritar")).collect();
        assert!(is_good && complaints.is_empty(), "{unit}: {text}");
    }
    // 10 stands for a service without any protection, and 2 is the best tenth of those that come with Debian.
    for unit in ["veritar-verify@.service", "veritar-audit@.service"].map(|name| folder.path().join(name)) {
        let (is_good, text) = analyze(&["security", "--offline=yes", "--threshold=20", unit.to_str().unwrap()]);
        assert!(is_good, "{text}");
    }
    // It starts and stops the engine, and must not have mounts of its own.
    let unit = root().join("packaging/systemd/veritar-backup.service");
    let (is_good, text) = analyze(&["security", "--offline=yes", "--threshold=45", unit.to_str().unwrap()]);
    assert!(is_good, "{text}");
}

#[test]
fn packages_install_the_same_files() {
    let manifest: toml::Table = fs::read_to_string(root().join("Cargo.toml")).unwrap().parse().unwrap();
    let metadata = &manifest["package"]["metadata"];
    let sources = |format: &str, key: &dyn Fn(&toml::Value) -> String| -> BTreeSet<String> {
        metadata[format]["assets"].as_array().unwrap().iter().map(key).collect()
    };
    let deb = sources("deb", &|asset| asset[0].as_str().unwrap().to_owned());
    let rpm = sources("generate-rpm", &|asset| asset["source"].as_str().unwrap().to_owned());
    let only_deb: Vec<&String> = deb.symmetric_difference(&rpm).collect();
    assert_eq!(only_deb, ["packaging/lintian-overrides"]);
    for source in deb.iter().filter(|source| !source.starts_with("target/")) {
        let (folder, name) = source.rsplit_once('/').unwrap_or(("", source));
        let (start, end) = name.split_once('*').unwrap_or((name, ""));
        let names = fs::read_dir(root().join(folder)).unwrap().map(|file| file.unwrap().file_name());
        let names: Vec<String> = names.map(|name| name.into_string().unwrap()).collect();
        assert!(names.iter().any(|name| name.starts_with(start) && name.ends_with(end)), "{source} does not exist");
    }
}

/// The versions of veritar in the names of images, packages, tags and downloads, and in output.
fn named_versions(text: &str) -> Vec<String> {
    let mention = regex::Regex::new(r"(?:veritar(?:[-_: ]|@v)|`v|download/v)(\d+\.\d+\.\d+)").unwrap();
    mention.captures_iter(text).map(|found| found[1].to_owned()).collect()
}

fn files_below(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        return vec![path.to_owned()];
    }
    fs::read_dir(path).unwrap().flat_map(|entry| files_below(&entry.unwrap().path())).collect()
}

#[test]
fn every_example_names_this_version() {
    let examples = "veritar:1.0.0 veritar_2.0.0-1.deb o/veritar@v3.0.0 `v4.0.0` download/v5.0.0/ dtr-backup-v2.7.0";
    assert_eq!(named_versions(examples), ["1.0.0", "2.0.0", "3.0.0", "4.0.0", "5.0.0"]);

    let places = ["README.md", "action.yml", "justfile", ".github", "docs", "examples", "packaging"];
    let mut mentions = 0;
    for file in places.iter().flat_map(|place| files_below(&root().join(place))) {
        let bytes = fs::read(&file).unwrap();
        for version in named_versions(&String::from_utf8_lossy(&bytes)) {
            assert_eq!(version, env!("CARGO_PKG_VERSION"), "{}", file.display());
            mentions += 1;
        }
    }
    assert!(mentions >= 10, "only {mentions} versions found");
}

#[test]
fn the_changelog_begins_with_this_version() {
    let changelog = fs::read_to_string(root().join("CHANGELOG.md")).unwrap();
    let newest = changelog.lines().find_map(|line| line.strip_prefix("## "));
    assert_eq!(newest, Some(env!("CARGO_PKG_VERSION")));
}
