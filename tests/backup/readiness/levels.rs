//! An archive replaces others only if it is stated or proved to be full.

use support::http::StandIn;
use support::program;
use veritar_testkit::products::databases::{SQL_DUMP, sqlite};

use super::{READY, RUN_ERROR, Site, TARGET};

const JOB: &str = "command --name job --keep-last 1";
const SCRIPT: &str = "-- sh pack.sh";

fn site_with_data() -> Site {
    let site = Site::new("texts site 3; mkdir dumps; echo 'tar -c site' > pack.sh; find site -type f > list");
    site.shell.write("dumps/shop.sql", SQL_DUMP.as_bytes());
    site.shell.write("shop.db", &sqlite("goods", &["bread", "salt"]));
    site
}

#[test]
fn the_command_or_the_content_decides_the_level() {
    for (variables, arguments, level) in [
        ("", "--level full -- sh pack.sh", "stated"),
        ("", "--path site", "proved"),
        ("", "-- cat dumps/shop.sql", "proved"),
        ("", "-- cat shop.db", "proved"),
        ("", "-- tar -c site", "proved"),
        ("", "-- sh -c 'tar -c site | cat'", "unknown"),
        ("", "-- sh -c 'ls dumps/* | xargs tar -c'", "unknown"),
        ("", "-- tar -c --files-from list", "unknown"),
        ("TAR_OPTIONS=--sort=name", "-- tar -c site", "unknown"),
        ("", "--path copy -- cp -r site copy", "unknown"),
    ] {
        let site = site_with_data();
        let first = site.back_up_with(variables, &format!("{JOB} {arguments}")).expect(READY);
        assert_eq!(first.json["level"], level, "{arguments}");

        let second = site.back_up_with(variables, &format!("{JOB} {arguments}"));
        let expected = if level == "unknown" { (RUN_ERROR, 2) } else { (READY, 1) };
        assert_eq!((second.code, site.archives().len()), expected, "{arguments}: {}", second.messages);
    }
}

#[test]
fn an_unknown_level_fails_the_run_once_it_keeps_an_expired_archive() {
    let site = site_with_data();
    let monitor = StandIn::start(|_| (200, String::new()));
    let job = format!("{JOB} --ping {}/job", monitor.url);
    let last_ping = || monitor.requests().last().unwrap().split(' ').nth(1).unwrap().to_owned();

    site.back_up(&format!("{job} {SCRIPT}")).expect(READY);
    let success = last_ping();

    let second = site.back_up(&format!("{job} {SCRIPT}")).expect(RUN_ERROR);
    let advice = second.warnings().join("\n");
    assert!(advice.contains("--level full") && advice.contains("--level incremental"), "{advice}");
    assert_eq!(last_ping(), "/job/fail");
    assert_eq!(site.archives().len(), 2);
    site.expect("veritar status b", READY);

    let stated = site.back_up(&format!("{job} --level full {SCRIPT}")).expect(READY);
    assert_eq!(last_ping(), success);
    assert_eq!(site.archives(), [stated.archive()]);
}

#[test]
fn an_unknown_level_is_harmless_without_retention() {
    let site = site_with_data();
    for _ in 0..2 {
        site.back_up(&format!("command --name job {SCRIPT}")).expect_silence();
    }
}

#[test]
fn a_dry_run_asks_for_the_level_before_the_first_backup() {
    let site = site_with_data();
    for (arguments, asks) in [(SCRIPT, true), ("--level full -- sh pack.sh", false), ("-- tar -c site", false)] {
        let (_, out, error) = site.shell.run(&format!("veritar backup {JOB} {TARGET} --dry-run {arguments}"));
        let output = (out + &error).split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(output.contains("--level incremental"), asks, "{arguments}: {output}");
    }
    assert_eq!(site.archives(), [""; 0]);
}

#[test]
fn a_plan_continues_after_a_backup_of_unknown_level() {
    let site = site_with_data();
    let plan = |level: &str| {
        let common = "[common]\nto = 'b'\nunencrypted = true\nkeep-last = 1\n";
        let jobs = format!(
            "[[command]]\nname = 'first'\nrun = 'sh pack.sh'\n{level}\n[[command]]\nname = 'second'\npath = 'site'\n"
        );
        site.shell.write("plan.toml", format!("{common}{jobs}").as_bytes());
    };
    let archives_of =
        |job: &str| -> Vec<String> { site.archives().into_iter().filter(|name| name.starts_with(job)).collect() };

    plan("");
    site.expect("veritar backup all --plan plan.toml", READY);
    let earlier = archives_of("second");
    site.expect("veritar backup all --plan plan.toml", RUN_ERROR);
    let later = archives_of("second");
    assert_eq!(archives_of("first").len(), 2);
    assert!(later.len() == 1 && later != earlier, "{earlier:?} {later:?}");

    plan("level = 'full'");
    site.expect("veritar backup all --plan plan.toml", READY);
    assert_eq!(site.archives().len(), 2);
}

#[test]
fn a_git_bundle_is_full_unless_it_has_prerequisites() {
    if !program("git") {
        return;
    }
    let site = Site::new(
        "git init -q -b main work; git config --global user.name test; git config --global user.email test@example.org
         for part in first second; do texts work/$part 40; git -C work add .; git -C work commit -qm $part; done",
    );
    let bundle = |revisions: &str| site.back_up(&format!("{JOB} -- git -C work bundle create -q - {revisions}"));

    bundle("--all").expect_silence();
    let complete = bundle("--all").expect_silence();
    assert_eq!(site.archives(), [complete.as_str()]);

    let partial = bundle("main~1..main");
    assert_eq!(partial.json["level"], "unknown");
    assert_eq!(site.archives(), [complete, partial.archive()]);
}
