//! `--accept-loss` in an audit of two series. GNU tar writes the archives.

use support::shell::Shell;

use super::AUDIT;

/// `night DAY` backs up two sites.
const NIGHT: &str = "night() { for site in shop wiki; do tar -C $site -cf b/$site-2030-01-0$1.tar .; done; }; ";

#[test]
fn the_printed_option_covers_one_loss_of_one_series() {
    let shell = Shell::new(
        "mkdir -p b {shop,wiki}/uploads; seq 9999 | tee {shop,wiki}/code; seq 9 | tee {shop,wiki}/uploads/{1..4}",
    );
    let run = |script: &str| shell.ok(&format!("{NIGHT}{script}"));
    let codes =
        |option: &str| run(&format!("{AUDIT} {option} | grep -oE '\\[loss/[a-z-]+' | cut -c2- | xargs || true"));

    run("night 1; mv shop/uploads away; night 2");
    let report = run(AUDIT);
    let option = report.split('`').find(|quoted| quoted.starts_with("--accept-loss")).unwrap();
    assert_eq!(codes(option), "\n");
    assert_eq!(codes("--accept-loss uploads"), "loss/broad-acceptance\n");

    run("night 3");
    assert_eq!(codes("--accept-loss uploads"), "\n");
    // The option still applies if the first archive without the item is deleted.
    run("rm b/shop-*2.tar");
    assert_eq!(codes(option), "\n");

    run("mv wiki/uploads wiki-uploads; rm b/wiki-*2.tar; night 3; night 4");
    assert_eq!(codes(option), "loss/directory\n");
    assert_eq!(codes("--accept-loss uploads"), "loss/broad-acceptance loss/broad-acceptance\n");

    run("mv wiki-uploads wiki/uploads; mv away shop/uploads; night 3; rm -r shop/uploads; night 4");
    assert_eq!(codes(option), "loss/directory\n");
}
