//! The file that UCP wrote is removed after the archive was published, and never before.

use std::path::PathBuf;
use std::sync::{Arc, OnceLock};

use support::launch::{tool, wrapper};
use support::{Need, corpus, programs, skip};
use veritar_core::Secret;

use super::{Hook, NODE, STATUS, Setup, archive, assert_contains, command, encrypted_archive, no_hook, typed};

const FILE: &str = "ucp-3.4.5-127.0.0.1-1631549510.tar";

#[test]
fn removed_after_the_archive_was_published() {
    for (content, passphrase) in [(archive(), None), (encrypted_archive(), Some(veritar_testkit::passphrase()))] {
        let mut setup = Setup::new(&content, no_hook());
        setup.options.passphrase = passphrase.map(Secret::new);
        std::fs::write(setup.ucp_dir.join("other.tar"), "another backup").unwrap();
        let backup = setup.run();
        assert!(backup.is_success(), "{:?}", backup.errors);
        assert!(!setup.ucp_dir.join(FILE).exists());
        assert!(setup.ucp_dir.join("other.tar").exists());
        assert_contains(&backup.receipt.facts["removed"], &["UCP's own copy, ", FILE]);
        assert_eq!(backup.receipt.warnings, [""; 0]);
        assert_eq!(std::fs::read(&backup.published.unwrap().archive).unwrap(), content);
    }
}

#[test]
fn kept_if_wanted() {
    let mut setup = Setup::new(&archive(), no_hook());
    setup.options.keep_copy = true;
    let backup = setup.run();
    assert!(backup.is_success(), "{:?}", backup.errors);
    assert_eq!(std::fs::read(setup.ucp_dir.join(FILE)).unwrap(), archive());
    let receipt = std::fs::read_to_string(&backup.published.unwrap().receipt).unwrap();
    assert_contains(
        &receipt,
        &["UCP's own copy remains on ucp-node-ubuntu-0 at /secure-location/", ", unencrypted; remove it"],
    );
}

/// Failed backups keep the only good copy there may be, and say where it is.
#[test]
fn kept_if_the_backup_failed() {
    let damaged = std::fs::read(corpus().join("good/ucp-mke-3.4.5.tar")).unwrap();
    let setup = Setup::new(&damaged[..damaged.len() / 2], no_hook());
    let backup = setup.run();
    assert!(backup.published.is_none());
    assert!(setup.ucp_dir.join(FILE).exists());
    let receipt = setup.files().into_iter().find(|name| name.ends_with(".failed.json")).unwrap();
    let receipt = std::fs::read_to_string(setup.target.join(receipt)).unwrap();
    assert_contains(&receipt, &["UCP's own copy remains on", NODE]);

    // The archive passes, but its name is taken when it is published.
    let taken: Arc<OnceLock<PathBuf>> = Arc::default();
    let target = Arc::clone(&taken);
    let hook: Hook = Box::new(move |request, _| {
        if request.is("GET", STATUS) {
            std::fs::write(target.get().unwrap(), "taken").unwrap();
        }
        None
    });
    let setup = Setup::new(&archive(), hook);
    taken.set(setup.target.join("ucp-3.4.5-127.0.0.1-1631549510+0200.tar")).unwrap();
    let backup = setup.run();
    assert!(backup.published.is_none() && !backup.errors.is_empty());
    assert_eq!(std::fs::read(taken.get().unwrap()).unwrap(), b"taken");
    assert!(setup.ucp_dir.join(FILE).exists());
}

/// A directory that is mounted read-only here: the archive is published, and the run reports the copy as an error.
#[test]
fn reported_if_it_cannot_be_removed() {
    if !programs(&["unshare", "mount"]) {
        return;
    }
    let setup = Setup::new(&archive(), no_hook());
    setup.ucp.ucp().polls = 0;
    let directory = setup.ucp_dir.to_str().unwrap().to_owned();
    let mount = "mount --bind \"$0\" \"$0\" && mount -o remount,ro,bind \"$0\"";
    let can_mount = tool("unshare").args(["--mount", "sh", "-c", mount, &directory]).output().unwrap();
    if !can_mount.status.success() {
        skip(Need::Mounts);
        return;
    }
    let run = |more: &[&str]| {
        let inner = command(&setup, &[&["--unencrypted", "--collect", &directory], more].concat());
        let mut outer = wrapper("unshare");
        outer.args(["--mount", "sh", "-c", &format!("{mount} && exec \"$@\""), &directory]);
        outer.arg(inner.get_program()).args(inner.get_args());
        let output = outer.output().unwrap();
        (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
    };
    let (code, said) = run(&[]);
    assert_eq!(code, Some(4), "{said}");
    assert_eq!(setup.archives().len(), 2, "{said}");
    assert_contains(
        &said,
        &[
            "verified and published, but ",
            "error: failed to remove",
            "Read-only file system",
            "remains on ucp-node-ubuntu-0 at /secure-location/",
            ", unencrypted, so remove it",
            "--keep-ucp-copy",
        ],
    );
    let (code, said) = typed(&setup, &["--unencrypted", "--keep-ucp-copy"]);
    assert_eq!(code, Some(2), "without --collect, nothing is ever removed: {said}");
}
