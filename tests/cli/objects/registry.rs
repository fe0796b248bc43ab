//! The tags in a registry's storage are those that it serves, and its images come back unchanged.

use std::collections::BTreeMap;

use support::random::Random;
use support::registry::{Layout, Registry, skopeo, storage};
use support::shell::Shell;
use support::{engine, programs, scratch};

#[test]
fn after_random_pushes_deletions_and_a_garbage_collection() {
    if !programs(&["docker-registry", "skopeo", "curl"]) {
        return;
    }
    let (folder, mut random) = (scratch(), Random::new(165));
    let (layout, storage) = (Layout::make(folder.path()), folder.path().join("storage"));
    let registry = Registry::serve(folder.path(), &storage);
    let (shell, repositories) = (Shell::new(""), ["web", "shop/api", "shop/api/v2"]);
    let get = |path: &str| shell.run(&format!("curl -s --noproxy '*' http://127.0.0.1:{}/v2/{path}", registry.port)).1;

    for round in 0..3 {
        for _ in 0..6 {
            let image = format!("{}:{}", repositories[random.below(3)], ["1", "job-2026-03-01", "v2"][random.below(3)]);
            match random.below(4) {
                0 if round > 0 => drop(skopeo("delete").args(["--tls-verify=false", &registry.at(&image)]).output()),
                0 | 1 => registry.push(&layout, "many", &image, &["--all"]),
                _ => registry.push(&layout, "one", &image, &["--format", ["oci", "v2s2"][random.below(2)]]),
            }
        }
        if round == 2 {
            shell.ok(&format!("docker-registry garbage-collect {:?}", registry.config));
        }

        let mut expected = BTreeMap::new();
        for repository in repositories {
            let listed: serde_json::Value = serde_json::from_str(&get(&format!("{repository}/tags/list"))).unwrap();
            for tag in listed["tags"].as_array().into_iter().flatten() {
                let image = format!("{repository}:{}", tag.as_str().unwrap());
                let manifest = shell.ok(&format!("skopeo inspect --raw --tls-verify=false {}", registry.at(&image)));
                expected.insert(format!("registry/{image}"), support::digest::sha256(manifest.as_bytes()));
            }
        }
        shell.ok(&format!("tar -C {storage:?} -czf images.tgz ."));
        let listed = shell.lines("veritar list --objects images.tgz --format jsonl --hash sha256");
        let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
        let found: BTreeMap<_, _> =
            listed.iter().map(|tag| (text(&tag["path"]), text(&tag["digests"]["sha256"]))).collect();
        assert!(!expected.is_empty());
        assert_eq!(found, expected, "round {round}");
    }
}

fn with_images() -> Option<Shell> {
    Some(Shell::new(&format!("cp -r {:?}/storage .; tar -cf images.tar storage", storage()?)))
}

/// Returns the digest in the link of a tag.
fn digest_of(shell: &Shell, image: &str) -> String {
    let (repository, tag) = image.split_once(':').unwrap();
    shell.ok(&format!(
        "cut -c 8- storage/docker/registry/v2/repositories/{repository}/_manifests/tags/{tag}/current/link"
    ))
}

#[test]
fn skopeo_copies_an_extracted_image_with_its_digest() {
    let Some(shell) = with_images() else { return };
    // A program that merges identical files turns most links into hard links.
    shell.ok("cp -r storage merged; cd merged/docker/registry/v2/repositories/team/oci/_manifests
        ln -f revisions/sha256/*/link tags/1/current/link; cd ~; tar --sort=name -cf merged.tar merged");
    for (archive, image) in [
        ("images", "team/oci:1"),
        ("images", "team/v2s2:1"),
        ("images", "team/many:1"),
        ("images", "lists/many:1"),
        ("merged", "team/oci:1"),
    ] {
        let copied = shell.ok(&format!(
            "rm -rf image copy; veritar extract -q --objects {archive}.tar registry/{image} --to image
            skopeo --insecure-policy copy -q --all --preserve-digests oci:image dir:copy
            sha256sum < copy/manifest.json | cut -c -64"
        ));
        assert_eq!(copied, digest_of(&shell, image), "{image}");
    }
    shell.ok("veritar extract -q --objects images.tar registry/team/foreign:1 --to foreign");
    shell.fails("veritar extract --objects images.tar registry/team/v2s1:1 --to old >&2", 3, &["kind of manifest"]);
    shell.fails("veritar extract --objects images.tar registry/team --to several", 2, &["only one tag"]);
    shell.fails("cat images.tar | veritar extract --objects - registry/team/oci:1 --to piped", 2, &["pipe"]);
}

#[test]
fn docker_loads_an_extracted_image() {
    if !programs(&["docker", "dockerd"]) {
        return;
    }
    let (Some(shell), Some(engine)) = (with_images(), engine::shared()) else { return };
    for image in ["team/v2s2:1", "team/many:1"] {
        let id = shell.ok(&format!(
            "rm -rf image; veritar extract -q --objects images.tar registry/{image} --to image; export DOCKER_HOST={}
            tar -C image -c . | docker load -q >&2; docker inspect -f '{{{{.Id}}}}' {image} | cut -c 8-; docker rmi {image} >&2",
            engine.host()
        ));
        // The ID of an image is the digest of its configuration.
        shell.ok(&format!("grep -q '\"architecture\"' storage/docker/registry/v2/blobs/sha256/*/{}/data", id.trim()));
    }
}

#[test]
fn a_tag_with_a_broken_link_or_without_its_manifest_is_neither_removed_nor_changed() {
    let Some(shell) = with_images() else { return };
    let (root, digest) = ("c/docker/registry/v2", digest_of(&shell, "team/v2s2:1"));
    let link = format!("{root}/repositories/team/v2s2/_manifests/tags/1/current/link");
    for (mishap, code, change) in [
        (format!("rm {link}"), 1, "unknown"),
        (format!("truncate -s 0 {link}"), 1, "unknown"),
        (format!("rm {root}/blobs/sha256/*/{}/data", digest.trim()), 0, "same"),
    ] {
        shell.ok(&format!(
            "rm -rf b c; mkdir b; cp -r storage c; cp images.tar b/a-2027-01-01.tar; {mishap}; tar -cf b/a-2027-01-02.tar c"
        ));
        let found = shell.fails("veritar find --objects team/v2s2:1 b --format jsonl", code, &[]);
        assert!(found.lines().nth(1).is_some_and(|line| line.contains(&format!(r#""change":"{change}""#))), "{found}");
        assert!(!shell.fails("veritar diff --objects b/*", code, &[]).contains("removed"), "{mishap}");
    }
}

#[test]
fn a_damaged_blob_only_affects_the_images_that_need_it() {
    let Some(shell) = with_images() else { return };
    shell.ok(
        "for image in many oci; do veritar extract -q --objects images.tar registry/team/$image:1 --to $image; done",
    );
    let own_blobs = shell.ok("comm -23 <(ls many/blobs/sha256) <(ls oci/blobs/sha256)");
    assert!(own_blobs.lines().count() >= 4, "the index, and a manifest with its configuration and layer");
    for blob in own_blobs.lines() {
        for mishap in ["printf X | dd bs=1 seek=20 conv=notrunc status=none of=", "rm "] {
            let path = format!("c/docker/registry/v2/blobs/sha256/{}/{blob}/data", &blob[..2]);
            shell.ok(&format!("rm -rf c got; cp -r storage c; {mishap}{path}; tar -cf damaged.tar c"));
            shell.fails(
                "veritar extract --objects damaged.tar registry/team/many:1 --to got >&2",
                1,
                &["objects/damaged"],
            );
            shell.ok("test ! -e got; veritar extract -q --objects damaged.tar registry/team/oci:1 --to got");
        }
    }
}
