//! The restore steps that call `veritar extract`. They restore the images of a registry into a Docker volume.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use serde_json::json;
use support::{executable, program};
use tempfile::TempDir;
use veritar_testkit::openpgp::{Chunks, Message};
use veritar_testkit::products::{self, Member, images};

use crate::restore::{GPG, NEW_ENGINE, PASSPHRASE, command, pack, paste, restore, run, steps, workplace};

const VOLUME: &str = "images/_data/";

/// A machine with an engine, and with a registry that answers every request.
fn machine() -> TempDir {
    let machine = workplace();
    executable(&machine.path().join("bin/docker"), NEW_ENGINE);
    executable(&machine.path().join("bin/curl"), "#!/bin/sh\n");
    machine
}

fn volumes(machine: &Path) -> PathBuf {
    machine.join("kept/root/volumes")
}

/// Checks that the volumes have the files of `members`, and removes them for the next case.
fn check_and_remove(machine: &Path, members: &[Member], log: &str) {
    for member in members.iter().filter(|member| member.content.is_some()) {
        assert_eq!(fs::read(volumes(machine).join(&member.name)).ok(), member.content, "{}: {log}", member.name);
    }
    fs::remove_dir_all(volumes(machine)).unwrap();
}

#[test]
fn only_the_images_are_extracted_and_the_step_can_be_repeated() {
    if !["bash", "tar", "sha256sum"].iter().all(|name| program(name)) {
        return;
    }
    for (volume, prefix, archive) in [("-v", "", "-images.tar"), ("it's [a] *", "./", "host:images $x.tar")] {
        let machine = machine();
        let machine = machine.path();
        let members = images::classic(&format!("{volume}/_data/"));
        fs::write(machine.join("kept/plain"), products::pack(&members)).unwrap();
        run(machine, "mkdir in && tar -xf kept/plain -C in && chmod 2750 in/*/_data/docker && touch in/other");
        run(machine, &format!("cd in && printf '{prefix}%s\\0' * | tar -cf ../kept/packed --null -T -"));
        fs::rename(machine.join("kept/packed"), machine.join(archive)).unwrap();
        let steps = steps(machine, &[], &[archive]);
        let unpack = command(&steps, "veritar extract");
        let data = volumes(machine).join(volume).join("_data");

        // The archive contradicts its checksum file.
        let checksum_file = machine.join(format!("{archive}.sha256"));
        fs::write(&checksum_file, format!("{}  {archive}\n", "0".repeat(64))).unwrap();
        assert_eq!(paste(machine, unpack).status.code(), Some(1), "{unpack}");
        assert!(!volumes(machine).exists(), "{unpack}");
        fs::remove_file(checksum_file).unwrap();

        // An earlier attempt was interrupted after the extraction.
        fs::create_dir_all(data.join("docker.new/left")).unwrap();
        let output = paste(machine, unpack);
        assert!(output.status.success(), "{unpack}\n{output:?}");
        assert_eq!(data.join("docker").metadata().unwrap().permissions().mode() & 0o7777, 0o2750);
        for directory in [&data, &volumes(machine)] {
            assert_eq!(fs::read_dir(directory).unwrap().count(), 1, "{}", directory.display());
        }
        check_and_remove(machine, &members, unpack);
    }
}

#[test]
#[ignore = "nightly: compares many cases with other programs"]
fn the_steps_decrypt_with_passphrases_and_keys() {
    if !["bash", "gpg"].iter().all(|name| program(name)) {
        return;
    }
    let machine = machine();
    let machine = machine.path();
    let members = images::classic(VOLUME);
    let tar = products::pack(&members);
    let gpg = "gpg --batch --pinentry-mode loopback --passphrase ''";
    for (user, file) in [("other", "secret-key"), ("owner", "secret-key-2")] {
        run(machine, &format!("{gpg} --quick-generate-key {user} future-default"));
        run(machine, &format!("{gpg} --export-secret-keys {user} > {file}"));
    }
    let for_other = "gpg --batch --encrypt --recipient other";
    pack(machine, GPG, &tar, "passphrase.tar.gpg");
    pack(machine, "gpg --batch --encrypt --recipient owner", &tar, "key.tar.gpg");
    pack(machine, &format!("{for_other} | {GPG}"), &tar, "both.tar.gpg");
    // The agent removes its sockets while it exits, so `rm` may no longer find them.
    run(machine, "gpgconf --kill all && rm -rf gnupg");
    let unprotected = Message {
        passphrase: PASSPHRASE.as_bytes(),
        chunks: Chunks::OneByteFirst,
        mode: b'b',
        without_check: true,
        tag: 18,
        literals: 1,
    };
    fs::write(machine.join("unprotected.tar.gpg"), unprotected.encrypt(&tar)).unwrap();

    for (archive, options) in [
        ("passphrase.tar.gpg", "--passphrase-file passphrase"),
        ("key.tar.gpg", "--secret-key secret-key --secret-key secret-key-2"),
        ("both.tar.gpg", "--passphrase-file passphrase --secret-key secret-key"),
        ("unprotected.tar.gpg", "--passphrase-file passphrase --allow-unauthenticated"),
    ] {
        let options: Vec<&str> = options.split(' ').collect();
        let steps = steps(machine, &options, &[archive]);
        run(machine, command(&steps, "veritar verify"));
        run(machine, command(&steps, "veritar extract"));
        check_and_remove(machine, &members, archive);

        let (code, log) = restore(machine, &[&[archive, "--yes"][..], &options].concat(), "");
        assert_eq!(code, Some(0), "{log}");
        check_and_remove(machine, &members, &log);
    }
}

#[test]
fn the_steps_get_the_settings_of_the_restore() {
    if !program("bash") {
        return;
    }
    let machine = machine();
    let machine = machine.path();
    let members = images::classic(VOLUME);
    fs::write(machine.join("images.tar"), products::pack(&members)).unwrap();
    fs::write(machine.join("settings.toml"), "[limits]\nextracted-members = 3\n").unwrap();
    fs::rename(machine.join("passphrase"), machine.join("secret")).unwrap();

    // These paths do not exist in the work directory.
    let restore = "VERITAR_CONFIG=settings.toml VERITAR_PASSPHRASE_FILE=secret veritar restore --yes --work-dir work";
    let output = paste(machine, &format!("{restore} images.tar"));
    let errors = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.code() == Some(1) && errors.contains("--limit extracted-members"), "{errors}");
    run(machine, &format!("{restore} --limit extracted-members=1000"));
    check_and_remove(machine, &members, "");
}

/// Earlier versions saved steps that pipe the archive into tar.
#[test]
fn a_plan_of_an_earlier_version_continues() {
    if !["bash", "gpg", "tar"].iter().all(|name| program(name)) {
        return;
    }
    let machine = machine();
    let machine = machine.path();
    let members = images::classic(VOLUME);
    pack(machine, GPG, &products::pack(&members), "images.tar.gpg");
    let command = "(\n  set -eo pipefail\n  mkdir -p \"$KEPT\"/root/volumes\n  veritar cat - --passphrase-file passphrase \
                   < ../images.tar.gpg | tar -xpf - --numeric-owner -C \"$KEPT\"/root/volumes\n)";
    let step = json!({
        "do": "Unpack the images", "needs": [], "command": command,
        "is_read_only": false, "placeholders": [], "done": null, "is_skipped": false,
    });
    let plan = json!({ "schema": 1, "started": "2026-11-20T11:03:00Z", "archives": [], "steps": [step] });
    run(machine, "mkdir -m 700 work");
    fs::write(machine.join("work/plan.json"), plan.to_string()).unwrap();

    let (code, log) = restore(machine, &["--yes", "--passphrase-file", "passphrase"], "");
    assert_eq!(code, Some(0), "{log}");
    check_and_remove(machine, &members, &log);
}
