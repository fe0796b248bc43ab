//! Retention keeps the last archive with a private key, unless another key has taken its place.

use support::program;

use super::{READY, Site};

const JOB: &str = "files site --keep-last 1";

fn new_key(name: &str) -> String {
    format!("openssl genpkey -algorithm ed25519 -out site/tls/{name}.key")
}

/// Returns a site with one backup, and the name of its archive.
fn site_with_key() -> Option<(Site, String)> {
    if !program("openssl") {
        return None;
    }
    let site = Site::new(&format!("texts site/tls 5; {}", new_key("first")));
    let archive = site.back_up(JOB).expect_silence();
    Some((site, archive))
}

#[test]
fn a_lost_key_is_a_warning_and_keeps_its_last_archive() {
    let Some((site, with_key)) = site_with_key() else { return };
    site.prepare("mv site/tls/first.key .");

    let warnings = site.back_up(JOB).expect(READY).warnings().join("\n");
    assert!(warnings.contains("site/tls/first.key"), "{warnings}");
    let newest = site.back_up(JOB).expect(READY).archive();
    assert_eq!(site.archives(), [with_key, newest]);

    site.prepare("mv first.key site/tls");
    let returned = site.back_up(JOB).expect_silence();
    assert_eq!(site.archives(), [returned]);
}

#[test]
fn a_new_key_under_the_same_name_is_no_loss() {
    let Some((site, _)) = site_with_key() else { return };
    site.prepare(&new_key("first"));

    let newest = site.back_up(JOB).expect_silence();
    assert_eq!(site.archives(), [newest]);
}

#[test]
fn only_the_latest_replacement_of_a_key_keeps_an_archive() {
    let Some((site, mut previous)) = site_with_key() else { return };
    for name in ["second", "third", "fourth", "fifth"] {
        site.prepare(&format!("rm site/tls/*.key; {}", new_key(name)));

        let newest = site.back_up(JOB).expect_silence();
        assert_eq!(site.archives(), [previous, newest.clone()], "{name}");
        previous = newest;
    }
}
