//! `veritar rehearse` with snapshots of etcd and the storage of a registry.

use std::io::Read as _;

use support::engine::Engine;
use support::etcd::Server;
use support::launch::{text, tool};
use support::{at, executable};
use veritar_core::code;
use veritar_history::document::Restored;
use veritar_rehearse::{Rehearsal, RehearsalRun};
use veritar_testkit::products::{self, images, ucp};
use veritar_testkit::tarball::Tarball;

use super::{Rehearsals, accept_all, are_static, is_possible, restored};

#[test]
fn a_snapshot_of_etcd_is_restored_and_compared() {
    if !is_possible(&["etcd", "etcdctl"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let server = Server::start(&rehearsals.path(""));
    for key in 0..30 {
        server.run(&["put", &format!("/key/{key}"), "value"], b"");
    }
    server.run(&["put", "/key/1", "changed"], b"");
    server.run(&["del", "/key/2"], b"");
    let snapshot = server.snapshot("snapshot.db");
    drop(server);
    let archive = rehearsals.path("snapshot.db");
    let output = rehearsals.run(&archive, &["--format", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(restored(&output), [("key".to_owned(), (29, 29))].into());

    // UCP has it among other files.
    let ucp = rehearsals.path("ucp.tar");
    let tar = Tarball::default().directory("ucp-client-root-ca/").file("./ucp-backup/1/etcd.backup.db", &snapshot);
    std::fs::write(&ucp, tar.file("ucp-kv.json", b"[]").end()).unwrap();
    let output = rehearsals.run(&ucp, &["--format", "json", "--rules", &accept_all(&rehearsals, "ucp")]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(restored(&output), [("key".to_owned(), (29, 29))].into());

    // etcd itself rejects a changed snapshot.
    let mut changed = snapshot;
    changed[9000] ^= 1;
    let tar = Tarball::default().file("./ucp-backup/1/etcd.backup.db", &changed).end();
    std::fs::write(&ucp, tar).unwrap();
    let options = ["--rules", &accept_all(&rehearsals, "ucp"), "--skip-content", "ucp-backup"];
    let output = rehearsals.run(&ucp, &options);
    assert_eq!(output.status.code(), Some(1), "{}", text(&output));
    assert!(text(&output).contains("rehearse/not-restored"), "{}", text(&output));
}

#[test]
fn the_certificate_of_ucp_is_served() {
    if !is_possible(&["etcd", "etcdctl"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let output = rehearsals.run(at("good/ucp-mke-3.4.5.tar"), &["--format", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    let restored = restored(&output);
    assert!(restored["certificate"] == (1, 1) && restored["key"].0 > 0, "{restored:?}");
    // The certificate of another authority, and one with the key of another certificate.
    let (archive, rules) = (rehearsals.path("ucp.tar"), accept_all(&rehearsals, "ucp"));
    let (_, certificate, key) = ucp::OTHER;
    for changed in [&[("cert.pem", certificate), ("key.pem", key)][..], &[("key.pem", key)]] {
        let mut members = ucp::mke();
        for (name, content) in changed {
            let path = format!("./ucp-controller-server-certs/{name}");
            members.iter_mut().find(|member| member.name == path).unwrap().content = Some(content.to_vec());
        }
        std::fs::write(&archive, products::pack(&members)).unwrap();
        let output = rehearsals.run(&archive, &["--rules", &rules]);
        assert_eq!(output.status.code(), Some(1), "{}", text(&output));
        assert!(text(&output).contains("rehearse/certificate-rejected"), "{}", text(&output));
    }
    // Before version 3.2, there is no snapshot of etcd.
    let output = rehearsals.run(at("good/ucp-3.1.tar.gz"), &[]);
    assert_eq!(output.status.code(), Some(3), "{}", text(&output));
}

/// Stands for the image of UCP: its restore starts the containers that the archive describes.
const UCP: &str = "#!/bin/sh
case $1 in
images) echo docker/ucp:3.4.5 ;;
wait) exec sleep 1000 ;;
restore)
    mkdir /backup && cd /backup && tar -x && rm -f \"$MISSING\"
    for file in ucp-*.json; do
        name=${file%.json}
        case $name in *.*) ;; *) docker run --detach --name $name --network none docker/ucp:3.4.5 wait ;; esac
    done ;;
esac
";

#[test]
#[ignore = "nightly: runs twelve containers twice"]
fn the_restore_of_ucp_runs() {
    if !is_possible(&["dockerd", "containerd"]) || !are_static(&["docker", "busybox"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let engine = Engine::start(&rehearsals.path("engine")).unwrap();
    executable(&rehearsals.image("docker busybox").join("bin/ucp"), UCP);
    for (missing, code) in [("", 0), ("ucp-kv.json", 1)] {
        let missing = format!("ENV MISSING={missing}");
        rehearsals.import(&engine, &["ENV PATH=/bin", &missing, "ENTRYPOINT [\"/bin/ucp\"]"], "docker/ucp:3.4.5");
        let mut command = rehearsals.command(at("good/ucp-mke-3.4.5.tar"), &["--with-ucp", "--format", "json"]);
        let output = command.env("DOCKER_HOST", engine.host()).output().unwrap();
        assert_eq!(output.status.code(), Some(code), "{}", text(&output));
        assert_eq!(restored(&output)["container"], (12, 12 - code as u64), "{}", text(&output));
        assert_eq!(rehearsals.leftovers(), (0, 0));
        let cgroups = tool("find").args(["/sys/fs/cgroup", "-name", "veritar-rehearse-*"]).output().unwrap();
        assert_eq!(String::from_utf8_lossy(&cgroups.stdout), "");
    }
    engine.stop();
}

#[test]
fn images_by_id_are_joined_with_the_metadata() {
    if !is_possible(&["docker-registry"]) {
        return;
    }
    let rehearsals = Rehearsals::new();
    let (images, metadata) = (rehearsals.path("images.tar"), at("good/msr-2.9.18-metadata.tar.gz"));
    let mut members = images::by_id(images::VOLUME);
    std::fs::write(&images, products::pack(&members)).unwrap();
    let output = rehearsals.run(&images, &["--format", "json"]);
    assert!(output.status.code() == Some(3) && text(&output).contains("metadata"), "{}", text(&output));
    let output = rehearsals.run(&images, &[&metadata, "--format", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    assert_eq!(restored(&output), [("tag".to_owned(), (2, 2))].into(), "of the metadata");

    members.retain(|member| !member.name.contains(&images::all()[1].layers[1].id));
    std::fs::write(&images, products::pack(&members)).unwrap();
    let output = rehearsals.run(&images, &[&metadata]);
    let said = text(&output);
    assert!(
        output.status.code() == Some(1) && said.contains("1 of 2 tags cannot be pulled: library/web:2.0"),
        "{said}"
    );
}

#[test]
fn every_tag_of_a_registry_is_pulled() {
    if !is_possible(&["docker-registry"]) {
        return;
    }
    let (rehearsals, archive) = (Rehearsals::new(), at("kept/registry-2.8.2.tar"));
    let output = rehearsals.run(&archive, &["--format", "json"]);
    assert_eq!(output.status.code(), Some(0), "{}", text(&output));
    // Two images of one layer each, which they share, and a configuration each.
    let restored = restored(&output);
    assert_eq!(restored["tag"], (2, 2));

    // The same without their layer, with a changed one, and without any tag.
    let mut files = Vec::new();
    for entry in tar::Archive::new(std::fs::File::open(&archive).unwrap()).entries().unwrap() {
        let mut entry = entry.unwrap();
        let (path, mut content) = (entry.path().unwrap().to_str().unwrap().to_owned(), Vec::new());
        entry.read_to_end(&mut content).unwrap();
        if entry.header().entry_type().is_file() {
            files.push((path, content));
        }
    }
    let layer = files.iter().find(|(_, content)| content.starts_with(&[0x1F, 0x8B])).unwrap().0.clone();
    let (rules, spoiled) = (accept_all(&rehearsals, "registry"), rehearsals.path("spoiled.tar"));
    let rehearse = |files: &mut dyn Iterator<Item = (String, Vec<u8>)>| {
        let tar = files.fold(Tarball::default(), |tar, (path, content)| {
            let tar = tar.pax(&[("path", &path)]);
            tar.file("long", &content)
        });
        std::fs::write(&spoiled, tar.end()).unwrap();
        let output = rehearsals.run(&spoiled, &["--rules", &rules]);
        (output.status.code(), text(&output))
    };
    let (code, said) = rehearse(&mut files.iter().filter(|(path, _)| *path != layer).cloned());
    assert!(code == Some(1) && said.contains("2 of 2 tags cannot be pulled"), "{said}");
    let (code, said) = rehearse(&mut files.iter().cloned().map(|(path, mut content)| {
        content[9] ^= u8::from(path == layer);
        (path, content)
    }));
    assert!(code == Some(1) && said.contains("2 of 2 tags cannot be pulled") && said.contains("its digest"), "{said}");
    let (code, said) = rehearse(&mut files.iter().filter(|(path, _)| !path.contains("/_manifests/tags/")).cloned());
    assert!(code == Some(3) && said.contains("0 of 0 tags"), "{said}");
}

#[test]
fn the_first_line_says_what_was_restored() {
    let first_line = |code, restored| {
        let mut rehearsal = Rehearsal::new("ucp.tar", "ucp");
        rehearsal.restored.push(Restored { what: "key".into(), expected: restored, restored });
        rehearsal.add(code, "reason");
        let run =
            RehearsalRun { rehearsals: vec![rehearsal], started: jiff::Timestamp::UNIX_EPOCH, earlier: Vec::new() };
        let mut out = Vec::new();
        run.write_text(&mut out).unwrap();
        String::from_utf8(out).unwrap().lines().next().unwrap().to_owned()
    };
    for (code, restored, expected) in [
        (&code::REHEARSE_TOO_SLOW, 5, "restored in 0.0 s, which is too slow"),
        (&code::REHEARSE_MISSING, 5, "the restore failed"),
        (&code::REHEARSE_NOT_POSSIBLE, 5, "only some of the data could be restored"),
        (&code::REHEARSE_NOT_POSSIBLE, 0, "not restored"),
    ] {
        let line = first_line(code, restored);
        assert!(line.ends_with(&format!("rehearsal: {expected}")), "{line}");
    }
}
