//! Audits and restores of backups that were made as the vendor's manual says, or on installations without its defaults.
//!
//! The commands and file names are those of "Create a backup" in the manual of DTR 2.7.

use support::shell::Shell;
use support::{corpus, program};

/// Creates last night's backups in `b`, with the images before the metadata.
fn site() -> Shell {
    let good = corpus().join("good");
    Shell::new(&format!(
        r#"mkdir -p b bin var/lib/docker/volumes; (umask 077; echo 'a passphrase' > pw); ln -s '{}' good
        tar -xf good/images-by-id.tar.gz -C var/lib/docker/volumes
        tar -cf b/dtr-image-backup-$(date -ud '26 hours ago' +%Y%m%d-%H_%M_%S).tar var/lib/docker/volumes/dtr-registry-*
        gzip -dc good/msr-2.9.18-metadata.tar.gz > metadata
        cp metadata b/dtr-metadata-2.9.18-backup-$(date -ud '25 hours ago' +%Y%m%d-%H_%M_%S).tar"#,
        good.display()
    ))
}

#[test]
fn following_the_manual_causes_no_warning() {
    if !program("gpg") {
        return;
    }
    let site = site();
    let audit = "veritar audit b --parts dtr,images";
    assert!(site.ok(audit).contains("warning[rule/not-encrypted]"));
    site.ok("gpg --batch --pinentry-mode loopback --passphrase-file pw --s2k-count 1048576 -c b/dtr-metadata*
         gpgconf --kill all");
    for secrets in ["", "--passphrase-file pw"] {
        let report = site.ok(&format!("{audit} {secrets}"));
        assert!(!report.contains("warning[") && report.contains("--max-age"), "{report}");
        assert!(report.contains("`tar -xf - -C / < b/dtr-image-backup-"), "{report}");
    }
    site.ok(&format!("{audit} --passphrase-file pw --fail-on warning"));

    let report = site.ok(&format!("truncate -s -9 b/*.gpg; {audit} --passphrase-file pw"));
    assert!(report.contains("warning[rule/not-encrypted]"), "{report}");
}

#[test]
fn an_empty_backup_of_the_images_is_not_blamed_on_the_metadata() {
    let site = site();
    site.ok(
        "now=$(date -u +%Y%m%d-%H_%M_%S); : > b/dtr-image-backup-$now.tar; cp metadata b/dtr-metadata-backup-$now.tar",
    );
    let report = site.fails("veritar audit b --parts dtr,images --format json", 1, &[]);
    let report: serde_json::Value = serde_json::from_str(&report).unwrap();
    let [set] = &report["sets"].as_array().unwrap()[..] else { panic!("{report:#}") };
    assert_eq!([&set["parts"][0]["status"], &set["parts"][1]["status"]], ["present", "damaged"]);
}

/// A node with a replica whose storage is the host path `moved`. Commands that change something are logged in `ran`.
const DOCKER: &str = r#"#!/bin/bash
case "$*" in
    *' backup '*) cat ~/metadata ;;
    'container run'*) echo "$*" >> ~/ran; [[ $* != *' restore '* ]] || cat > ~/input ;;
    'container ls'*) test -z "$ID" || printf "dtr-%s-$ID\n" nginx registry rethinkdb ;;
    'container inspect'*) echo '[{"Config":{"Image":"mirror.example/msr/dtr-registry:2.9.18"},
        "HostConfig":{"PortBindings":{"80/tcp":[{"HostPort":"10081"}],"443/tcp":[{"HostPort":"10444"}]}},
        "Mounts":[{"Type":"bind","Source":"'$HOME/moved'","Destination":"/storage"}]}]' ;;
    info*RootDir*) echo ~/var/lib/docker ;;
esac"#;

#[test]
fn dtr_is_restored_as_it_was_installed_and_only_its_own_replica_is_destroyed() {
    let site = site();
    site.write("bin/docker", DOCKER.as_bytes());
    site.ok("chmod +x bin/docker; export PATH=~/bin:$PATH ID=1a2b3c4d5e6f; rm b/*
        cp -a var/lib/docker/volumes/*/_data moved; touch moved/docker/later
        veritar backup dtr --to b --unencrypted --ucp-url ucp.example:8443 --ucp-username a --ucp-password-file pw \
            --ucp-insecure-tls
        veritar backup images --to b --unencrypted");
    let restore = |replica: &str, options: &str| {
        let (code, ..) = site.run(&format!(
            "rm -rf moved work; : > ran
            PATH=~/bin:$PATH ID={replica} veritar restore b --yes --work-dir work {options} <<< $'a\\nb\\nc'"
        ));
        (code, site.ok("cat ran"))
    };

    let (code, ran) = restore("", "--parts dtr,images");
    assert!(code == 0 && !ran.contains("destroy"), "{code}: {ran}");
    site.ok("test -e moved/docker/later; cmp input metadata; grep -e \"--dtr-storage-volume $HOME/moved\" ran");
    for words in ["mirror.example/msr/dtr:2.9.18", "https://ucp.example:8443", "http-port 10081", "https-port 10444"] {
        assert!(ran.contains(words), "{words}: {ran}");
    }

    assert!(restore("1a2b3c4d5e6f", "--parts dtr,images").1.contains("destroy --replica-id 1a2b3c4d5e6f"));
    assert!(restore("", "--parts dtr --dtr-node w7").1.contains("--ucp-node w7"));
    assert_eq!(restore("000000000002", "--parts dtr,images"), (1, String::new()), "another replica");
    assert_eq!(restore("1a2b3c4d5e6f", "--parts dtr"), (1, String::new()), "images without a backup");
    assert_eq!(restore("", "--parts dtr,images --dtr-node w7"), (3, String::new()), "images for another node");
}

#[test]
fn msr_3_is_never_restored_into_a_guessed_installation() {
    let site = site();
    site.write("bin/kubectl", b"#!/bin/sh\necho \"$*\" >> ~/ran; cat > /dev/null\n");
    let restore = "chmod +x bin/*; rm -rf work
        PATH=~/bin:$PATH veritar restore good/msr-3.1.5-metadata.tar.gz --parts dtr --yes --work-dir work";
    site.fails(restore, 2, &[]);
    site.ok("test ! -e ran");
    site.ok(&format!("{restore} --context spare --namespace registry --installation shop"));
    site.ok("grep -x -e '--context spare --namespace registry exec -i deployment/shop-api -- msr restore -' ran");
}
