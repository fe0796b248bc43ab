//! Images as docker, skopeo and podman save them: good ones pass, and damage to each file is found.

use std::path::{Path, PathBuf};

use support::launch::tool;
use support::{Need, engine, program, skip, verify_file};
use veritar_testkit::products::{containers, pack};
use veritar_verify::{Outcome, Verdict};

fn rule_sets(outcome: &Outcome) -> Vec<&str> {
    outcome.rules.iter().map(|set| set.id.as_str()).collect()
}

fn check(path: &Path, expected: &str) {
    let outcome = verify_file(path, 2);
    assert_eq!(rule_sets(&outcome), [expected], "{}: {:#?}", path.display(), outcome.findings);
    assert_eq!(outcome.findings.iter().filter(|finding| finding.code.id != "rule/unmatched").count(), 0);
    check_damage(path, expected);
}

/// Flips a byte in the middle of each large file of the archive: no format stores an image without its SHA-256.
fn check_damage(path: &Path, expected: &str) {
    let bytes = std::fs::read(path).unwrap();
    let mut damaged = 0;
    for entry in tar::Archive::new(&bytes[..]).entries().unwrap() {
        let entry = entry.unwrap();
        let name = entry.path().unwrap().to_string_lossy().into_owned();
        // Other programs ignore these files, which old engines used.
        let is_legacy = name.ends_with("/json") || name.ends_with("/VERSION") || name == "repositories";
        if entry.size() < 300 || is_legacy {
            continue;
        }
        let mut copy = bytes.clone();
        copy[usize::try_from(entry.raw_file_position() + entry.size() / 2).unwrap()] ^= 0x20;
        let file = path.with_extension("damaged");
        std::fs::write(&file, copy).unwrap();
        let outcome = verify_file(&file, 2);
        assert_eq!((outcome.verdict, rule_sets(&outcome)), (Verdict::Fail, vec![expected]), "{name}");
        damaged += 1;
    }
    assert!(damaged >= 2, "{}: only {damaged} files", path.display());
}

/// Packs a folder with two files as a layer.
fn layer(folder: &Path) -> PathBuf {
    std::fs::create_dir(folder.join("files")).unwrap();
    std::fs::write(folder.join("files/a"), "one".repeat(1000)).unwrap();
    std::fs::write(folder.join("files/b"), "two").unwrap();
    let layer = folder.join("layer.tar");
    run("tar", &["-cf", layer.to_str().unwrap(), "-C", folder.join("files").to_str().unwrap(), "."]);
    layer
}

fn run(program: &str, arguments: &[&str]) {
    let output = tool(program).args(arguments).output().unwrap();
    assert!(output.status.success(), "{program} {arguments:?}: {}", String::from_utf8_lossy(&output.stderr));
}

#[test]
fn images_saved_by_docker_pass_and_damage_is_found() {
    if !["dockerd", "docker", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let Some(engine) = engine::shared() else {
        skip(Need::DockerEngine);
        return;
    };
    let layer = layer(folder.path());
    engine.docker_retry(&["import", layer.to_str().unwrap(), "team/app:1"], "");
    engine.docker_retry(&["import", "--change", "ENV A=b", layer.to_str().unwrap(), "team/app:2"], "");
    let saved = folder.path().join("saved.tar");
    engine.docker_retry(&["save", "--output", saved.to_str().unwrap(), "team/app:1", "team/app:2"], "");
    let version = engine.docker_retry(&["version", "--format", "{{.Server.Version}}"], "");
    let major: u32 = version.split('.').next().unwrap().parse().unwrap();
    check(&saved, if major < 25 { "docker-save" } else { "oci-layout" });
}

/// Names that are no digests, such as `config.json` of Jib and paths like those of Bazel, do not matter to `docker
/// load`.
#[test]
fn images_by_other_programs_are_judged_as_docker_loads_them() {
    if !["dockerd", "docker", "setsid"].iter().all(|name| program(name)) {
        return;
    }
    let Some(engine) = engine::shared() else {
        skip(Need::DockerEngine);
        return;
    };
    let folder = tempfile::tempdir().unwrap();
    let image = containers::docker_archive();
    let [config, layer, other, manifest] = &image[..] else { panic!("an image of four files") };
    let renamed = |from: &str, to: &str| {
        let mut members = image.clone();
        for member in &mut members {
            member.name = member.name.replace(from, to);
            if member.name == manifest.name {
                let text = String::from_utf8(member.content.take().unwrap()).unwrap();
                member.content = Some(text.replace(from, to).into_bytes());
            }
        }
        members
    };
    let with_layer = |content: Option<&Vec<u8>>| {
        let mut members = image.clone();
        members[1].content = content.cloned();
        members.retain(|member| member.content.is_some());
        members
    };
    let bazel = renamed(&layer.name, &format!("blobs/sha256/{}", layer.name));
    let mut truncated = renamed(&config.name, "config.json");
    truncated[0].content.as_mut().unwrap().truncate(50);
    for (name, members, is_loaded) in [
        ("as by Jib, with a truncated configuration", truncated, false),
        ("without a layer", with_layer(None), false),
        ("with the content of another layer", with_layer(other.content.as_ref()), false),
        ("as by crane", image.clone(), true),
        ("as by Jib", renamed(&config.name, "config.json"), true),
        ("as by Bazel", bazel, true),
    ] {
        let file = folder.path().join("image.tar");
        std::fs::write(&file, pack(&members)).unwrap();
        assert_eq!(engine.docker(&["load", "--input", file.to_str().unwrap()], "").is_some(), is_loaded, "{name}");
        let outcome = verify_file(&file, 2);
        let verdict = if is_loaded { Verdict::Pass } else { Verdict::Fail };
        assert_eq!((outcome.verdict, rule_sets(&outcome)), (verdict, vec!["docker-archive"]), "{name}");
    }
}

#[test]
fn images_copied_by_skopeo_pass_and_damage_is_found() {
    if !program("skopeo") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let layer = layer(folder.path());
    for (format, rules) in [("oci-archive", "oci-layout"), ("docker-archive", "docker-save")] {
        let file = folder.path().join(format!("{format}.tar"));
        let (from, to) = (format!("tarball:{}", layer.display()), format!("{format}:{}:team/app:1", file.display()));
        run("skopeo", &["--insecure-policy", "copy", "--quiet", &from, &to]);
        check(&file, rules);
    }
}

/// The configuration need not be named after its digest. Then only its content shows whether it is complete.
#[test]
fn renamed_configurations_are_judged_as_skopeo_reads_them() {
    if !program("skopeo") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    layer(folder.path());
    let succeeds = |script: &str| {
        tool("sh").args(["-e", "-c", script]).current_dir(folder.path()).output().unwrap().status.success()
    };
    assert!(succeeds("skopeo --insecure-policy copy tarball:layer.tar docker-archive:saved.tar:team/app:1"));

    for name in ["config.json", "1.json", "abc123.json"] {
        for lost_bytes in [0, 1, 50] {
            assert!(succeeds(&format!(
                "rm -rf image; mkdir image; cd image; tar -xf ../saved.tar; chmod u+w *.json
                old=$(ls *.json | grep -v manifest); mv $old {name}; sed -i s/$old/{name}/ manifest.json
                truncate --size -{lost_bytes} {name}; tar -cf ../renamed.tar *"
            )));
            let is_read = succeeds("skopeo inspect docker-archive:renamed.tar");
            assert_eq!(is_read, lost_bytes == 0);
            let outcome = verify_file(&folder.path().join("renamed.tar"), 2);
            let verdict = if is_read { Verdict::Pass } else { Verdict::Fail };
            assert_eq!((outcome.verdict, rule_sets(&outcome)), (verdict, vec!["docker-save"]), "{name} {lost_bytes}");
        }
    }
}

#[test]
fn images_saved_by_podman_pass_and_damage_is_found() {
    if !program("podman") {
        return;
    }
    let folder = tempfile::tempdir().unwrap();
    let (layer, root) = (layer(folder.path()), folder.path().join("storage"));
    let (root, run_root) = (root.to_str().unwrap(), folder.path().join("run"));
    let storage = ["--root", root, "--runroot", run_root.to_str().unwrap(), "--storage-driver", "vfs"];
    let import = [&storage[..], &["import", layer.to_str().unwrap(), "team/app:1"]].concat();
    if !tool("podman").args(import).output().unwrap().status.success() {
        skip(Need::PodmanStorage);
        return;
    }
    for (format, rules) in [("oci-archive", "oci-layout"), ("docker-archive", "docker-save")] {
        let file = folder.path().join(format!("{format}.tar"));
        let save = ["save", "--quiet", "--format", format, "--output", file.to_str().unwrap(), "team/app:1"];
        run("podman", &[&storage[..], &save].concat());
        check(&file, rules);
    }
}
