//! `veritar restore` for a registry without DTR. A real registry says whether its images are back.

use std::fs;
use std::path::Path;

use support::launch::{tool, veritar};
use support::registry::{Registry, storage};
use support::{executable, program};

use crate::restore::{NEW_ENGINE, command, restore, steps, workplace};

/// Connects curl to this registry instead of the default address.
fn listen_at_default_address(registry: &Registry, folder: &Path) {
    fs::write(folder.join(".curlrc"), format!("connect-to = localhost:5000:127.0.0.1:{}\n", registry.port)).unwrap();
}

#[test]
#[ignore = "nightly: restores and starts two registries"]
fn a_registry_comes_back_to_its_own_folder() {
    let Some(original) = storage().filter(|_| program("bash") && program("curl")) else { return };
    let original = original.join("storage");
    for (options, place) in
        [(&[][..], "srv/my images"), (&["--volume", "registry"], "kept/root/volumes/registry/_data")]
    {
        let workplace = workplace();
        let folder = workplace.path();
        executable(&folder.join("bin/docker"), NEW_ENGINE);
        let place = folder.join(place);
        fs::create_dir_all(&place).unwrap();
        fs::create_dir(folder.join("backups")).unwrap();
        assert!(tool("cp").arg("-a").arg(original.join("docker")).arg(&place).status().unwrap().success());
        let mut backup = veritar();
        backup.args([
            "backup",
            "images",
            "--unencrypted",
            "--archive-name",
            "images",
            "--to",
            "../backups",
            "--directory",
        ]);
        backup.arg(Path::new("..").join(place.strip_prefix(folder).unwrap())).args(options);
        let output = backup.current_dir(folder.join("kept")).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        fs::remove_dir_all(place.join("docker")).unwrap();

        // The commands must not touch this machine.
        let steps = steps(folder, &[], &["backups"]);
        assert!(!command(&steps, "veritar extract").contains("/var/lib"), "{steps:#?}");
        // This one uses another folder.
        let registry = Registry::serve(folder, &folder.join("elsewhere"));
        listen_at_default_address(&registry, folder);
        let (code, log) = restore(folder, &["backups", "--yes"], "");
        assert!(code == Some(1) && !log.contains("All steps are done"), "{log}");
        assert!(!log.contains("DTR"), "{log}");
        drop(registry);
        let registry = Registry::serve(folder, &place);
        listen_at_default_address(&registry, folder);
        let (code, log) = restore(folder, &["--yes"], "");
        assert!(code == Some(0) && log.contains("team/oci") && log.contains("lists/many"), "{log}");
        let same = tool("diff").arg("-r").arg(original.join("docker")).arg(place.join("docker")).output();
        assert!(same.unwrap().status.success());
    }
}

/// The image of Docker's registry has its storage there.
#[test]
fn without_a_receipt_the_default_folder_is_used() {
    let folder = workplace();
    let archive = veritar_testkit::products::pack(&veritar_testkit::products::images::classic(""));
    fs::write(folder.path().join("images.tar"), archive).unwrap();
    let steps = steps(folder.path(), &[], &["images.tar"]);
    assert!(command(&steps, "veritar extract").contains(" /var/lib/registry/docker\n"), "{steps:#?}");
}
