//! Healthy archives by other programs: the tree equals those of GNU tar and bsdtar wherever these two agree.

use std::path::{Path, PathBuf};

use serde_json::Value;
use support::engine::Engine;
use support::launch::tool;
use support::openpgp::{Gpg, files};
use support::{by_tier, corpora, corpus, has_root, is_nightly, passphrase, program};

use super::site::{Run, Site, program_path};
use super::tree::{Property, Tree, now};
use crate::verify::gallery::declare_shared_programs;

const GALLERY_CONTENT: &str = include_str!("../gallery/content.sh");
const GALLERY_ARCHIVES: &str = include_str!("../gallery/archives.txt");

/// Writes the tar or cpio inside the file `$1` to `decoded`.
const DECOMPRESS: &str = r#"bsdcat "$1" > decoded"#;
const DECRYPT: &str = r#"
    bsdcat "$1" > encrypted
    gpg --batch --quiet --yes --pinentry-mode loopback --passphrase-file "$2" --output decrypted --decrypt encrypted
    bsdcat decrypted > decoded"#;

/// File flags such as "immutable" would keep the test from cleaning up.
const EXTRACT_WITH_PEERS: &str = "
    mkdir gnu bsd
    tar -xpf decoded -C gnu --numeric-owner --xattrs --xattrs-include='*' --acls
    bsdtar -xpf decoded -C bsd --numeric-owner --xattrs --acls --no-fflags";

/// Compares archives, and collects the results.
struct Comparison {
    site: Site,
    gpg_home: PathBuf,
    /// The options with which veritar decrypts.
    secrets: Vec<String>,
    seen: usize,
    healthy: usize,
    /// The number of archives that both programs extracted.
    compared: usize,
    /// The number of those for which their trees were entirely equal.
    agreed: usize,
    problems: Vec<String>,
}

impl Comparison {
    fn new(gpg_home: &Path) -> Option<Self> {
        let has_programs = ["tar", "bsdtar", "bsdcat", "gpg"].iter().all(|name| program(name));
        (has_programs && has_root()).then(|| Self {
            site: by_tier(Site::new as fn() -> Site, Site::on_disk)(),
            gpg_home: gpg_home.to_owned(),
            secrets: vec!["--passphrase-file".to_owned(), passphrase()],
            seen: 0,
            healthy: 0,
            compared: 0,
            agreed: 0,
            problems: Vec::new(),
        })
    }

    fn veritar(&self, arguments: &str, archive: &Path, secrets: &[String]) -> Run {
        let mut command = self.site.command(&program_path());
        command.args(arguments.split(' ')).args(["--format", "json"]).args(secrets).arg(archive);
        Run::of(&command.output().unwrap())
    }

    /// Returns the result of `verify` and the options that it needed, if the archive passes.
    fn verify(&self, archive: &Path) -> Option<(Value, Vec<String>)> {
        // Holes would be hashed as zeros, and some archives have many gigabytes of them.
        let arguments = "verify --allow-unknown --limit hole-bytes=1048576";
        let mut secrets = Vec::new();
        let mut run = self.veritar(arguments, archive, &secrets);
        // A secret for an archive that needs none is suspicious.
        if run.text.contains("openpgp/passphrase-missing") || run.text.contains("openpgp/key-missing") {
            secrets.clone_from(&self.secrets);
            run = self.veritar(arguments, archive, &secrets);
        }
        (run.code == Some(0)).then(|| (run.report["archives"][0].take(), secrets))
    }

    fn add(&mut self, name: &str, archive: &Path) {
        self.seen += 1;
        let Some((verified, secrets)) = self.verify(archive) else { return };
        self.healthy += 1;
        // Other programs might follow such a link. veritar refuses the member, which `awkward` tests.
        if verified["findings"].as_array().unwrap().iter().any(|finding| finding["code"] == "entry/through-link") {
            return;
        }

        for directory in ["ours", "gnu", "bsd"] {
            self.site.remove(directory);
        }
        // The clock of the file system lags a little.
        let start = now() - 1;
        let run = self.veritar("extract --keep-privileges --to ours", archive, &secrets);
        if run.code != Some(0) {
            return self.problems.push(format!("{name} is healthy, but was not extracted: {}", run.text));
        }

        let has_layer = |format: &str| verified["layers"].as_array().unwrap().iter().any(|it| it["format"] == format);
        let decode = if has_layer("openpgp") { DECRYPT } else { DECOMPRESS };
        let mut peers = self.site.command("sh");
        peers.args(["-e", "-c", &format!("{decode}\n{EXTRACT_WITH_PEERS}"), "sh"]).arg(archive).arg(passphrase());
        peers.env("GNUPGHOME", &self.gpg_home).env("LC_ALL", "C.UTF-8");
        if !has_layer("tar") || !peers.output().unwrap().status.success() {
            return println!("{name}: GNU tar, bsdtar or gpg does not read it");
        }

        let end = now();
        let trees = ["ours", "gnu", "bsd"].map(|directory| Tree::of(&self.site.path(directory)));
        // The target of an encrypted archive is private.
        let is_private_mode = |path: &str, property| has_layer("openpgp") && path == "." && property == Property::Mode;
        let [ours, gnu, bsd] = trees.map(|tree| tree.without_times_between(start, end).without(is_private_mode));
        self.compared += 1;
        self.agreed += usize::from(gnu == bsd);
        let differences = ours.differences_from_both(&gnu, &bsd);
        self.problems.extend(differences.iter().take(5).map(|difference| format!("{name}: {difference}")));
    }

    /// Adds all archives in `directory` at night, and otherwise those in `sample`.
    fn add_directory(&mut self, directory: &Path, sample: &[&str]) {
        let is_archive = |path: &PathBuf| path.extension().is_some_and(|end| end != "expect" && end != "json");
        let is_chosen = |path: &PathBuf| is_nightly() || sample.iter().any(|name| path.ends_with(name));
        for path in files(directory).into_iter().filter(is_archive).filter(is_chosen) {
            self.add(&path.display().to_string(), &path);
        }
    }

    fn finish(self, min_agreed: usize) {
        let Self { seen, healthy, compared, agreed, .. } = self;
        let summary = format!("{seen} files, {healthy} healthy, {compared} compared, {agreed} with equal peers");
        println!("{summary}");
        assert!(self.problems.is_empty(), "{}", self.problems.join("\n"));
        assert!(agreed >= min_agreed, "too few archives were compared: {summary}");
    }
}

#[test]
fn the_corpus_is_extracted_as_by_gnu_tar_and_bsdtar() {
    let Some(gpg) = Gpg::start() else { return };
    let Some(mut comparison) = Comparison::new(gpg.home.path()) else { return };
    comparison.add_directory(&corpus(), &["odd/sparse-1.0.tar", "good/dtr-2.0.0-metadata.tar.gz"]);
    comparison.finish(by_tier(2, 60));
}

#[test]
#[ignore = "needs the test files of other projects"]
fn corpora_test_files_of_other_projects_are_extracted_as_by_gnu_tar_and_bsdtar() {
    let corpora = corpora();
    let Some(gpg) = Gpg::start() else { return };
    let Some(mut comparison) = Comparison::new(gpg.home.path()) else { return };
    comparison.add_directory(&corpora.join("tar"), &["go/hardlink.tar", "node-tar/links.tar"]);
    comparison.finish(by_tier(2, 40));
}

#[test]
#[ignore = "nightly: runs 40 programs"]
fn the_gallery_is_extracted_as_by_gnu_tar_and_bsdtar() {
    let gallery = Site::on_disk();
    let gpg_home = gallery.path("gnupg");
    let Some(mut comparison) = Comparison::new(&gpg_home) else { return };
    comparison.secrets.extend(["--secret-key".to_owned(), gallery.path("secret.asc").display().to_string()]);

    // The writers keep the environment, because they need the locale and their own installations.
    let gpg = "gpg --batch --yes --quiet --trust-model always --pinentry-mode loopback --passphrase-file passphrase";
    let shell = |script: &str| {
        let is_veritar = script.contains("$veritar");
        let mut command = if is_veritar { gallery.command("sh") } else { tool("sh") };
        command.args(["-c", script, "sh"]).current_dir(gallery.root()).env("GNUPGHOME", &gpg_home).env("gpg", gpg);
        command
    };
    declare_shared_programs();
    assert!(shell(GALLERY_CONTENT).arg(corpus()).output().unwrap().status.success());

    for (number, section) in GALLERY_ARCHIVES.split("\n[").skip(1).enumerate() {
        let (header, archives) = section.split_once("]\n").unwrap();
        let (writer, programs) = header.split_once(": ").unwrap();
        if !programs.split(' ').all(program) {
            continue;
        }
        let directory = gallery.path(&format!("writer-{number}"));
        std::fs::create_dir(&directory).unwrap();
        let engine = programs.contains("dockerd").then(|| Engine::start(&directory.join("engine")));
        let docker = match &engine {
            Some(Some(engine)) => format!("docker --host {}", engine.host()),
            _ => "false".to_owned(),
        };

        for (name, script) in archives.lines().filter(|line| !line.starts_with('#')).filter_map(|it| it.split_once(' '))
        {
            let path = directory.join(name);
            if shell(script).env("docker", &docker).env("out", &path).output().unwrap().status.success() {
                comparison.add(&format!("{writer}, {name}"), &path);
            }
        }
    }
    let _ = shell("gpgconf --kill all").output();
    comparison.finish(150);
}
