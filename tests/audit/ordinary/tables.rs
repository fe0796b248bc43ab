//! Series that the user states in tables of the configuration.

use serde_json::{Value, json};
use support::at;
use support::shell::Shell;

use super::{AUDIT, audit, codes, json_of, names, three_nights_and};

const SHOP: &str = "[series.shop]\nfiles = 'shop-*'\n";

fn audit_with(shell: &Shell, config: &str, options: &str) -> (i32, Value) {
    shell.write("c.toml", config.as_bytes());
    audit(shell, &format!("--config c.toml {options}"))
}

#[test]
fn only_the_stated_days_add_to_the_age() {
    // The last backup is that of Friday at 22:00.
    let shell = three_nights_and("rm b/*; night shop-2030-01-0{2,3,4}T2200Z.tgz");
    let working_days = "max-age = '26h'\ndays = 'mon-fri'";
    for (statement, zone, time, expected) in [
        (working_days, "UTC0", "07T23:30", 0),
        (working_days, "UTC0", "08T00:30", 1),
        // Here, the backup is made on Saturday, and Tuesday at 02:00 comes earlier.
        (working_days, "NZST-12", "07T14:30", 1),
        ("max-age = '26h'", "UTC0", "07T07:00", 1),
        ("max-age = 'none'", "UTC0", "30T07:00", 0),
        ("", "UTC0", "05T07:00", 1),
    ] {
        shell.write("c.toml", format!("{SHOP}{statement}").as_bytes());
        for command in ["audit", "verify --allow-unknown"] {
            let (exit, out, errors) = shell
                .run(&format!("TZ={zone} veritar {command} b -q --config c.toml --max-age 1h --at 2030-01-{time}:00Z"));
            assert_eq!(
                (exit, out.is_empty(), &*errors),
                (expected, expected == 0, ""),
                "{command} {statement} {time}: {out}"
            );
        }
    }
}

#[test]
fn a_series_is_missed_by_the_audits_that_include_its_directory() {
    let shell = three_nights_and("mkdir elsewhere; ln -s b link");
    for (statement, expected) in [
        ("", 1),
        ("directory = 'b/wiki'", 1),
        ("directory = 'link/'", 1),
        ("directory = 'elsewhere'", 0),
        ("ignore = true", 0),
    ] {
        let (exit, report) = audit_with(&shell, &format!("[series.wiki]\nfiles = 'wiki-*'\n{statement}"), "");
        assert_eq!(
            (exit, report.to_string().contains("audit/series-missing")),
            (expected, expected == 1),
            "{statement}"
        );
    }

    shell.write("c.toml", b"[series.wiki]\nfiles = 'wiki-*'");
    shell.ok(&format!("export VERITAR_CONFIG=c.toml; {AUDIT} --series shop; veritar verify b --allow-unknown"));
    shell.fails(&format!("{AUDIT} --series shoe"), 2, &["--series shoe"]);
    assert!(shell.run(&format!("{AUDIT} -q --group 'wiki=wiki-*'")).2.contains("--group wiki"));

    shell.write("c.toml", format!("{SHOP}directory = 'misspelled'").as_bytes());
    assert!(shell.run(&format!("{AUDIT} -q --config c.toml")).2.contains("misspelled"));
}

#[test]
fn tables_apply_next_to_a_cluster_and_to_its_archives() {
    let shell = Shell::new(&format!("mkdir b; cp {} b/swarm-2026-11-18.tgz", at("good/swarm.tgz")));
    let swarm = "[series.swarm]\nfiles = 'swarm-*'\n";
    for (config, expected) in [
        (format!("{swarm}max-age = '4d'"), 0),
        (format!("{swarm}max-age = '1d'"), 1),
        (format!("{swarm}require = 'swarm-node.key'"), 0),
        (format!("{swarm}require = 'absent'"), 1),
        (SHOP.to_owned(), 1),
    ] {
        shell.write("c.toml", config.as_bytes());
        assert_eq!(shell.run("veritar audit b --at 2026-11-21 --config c.toml").0, expected, "{config}");
    }
}

#[test]
fn a_pattern_skips_sidecar_files_and_links_but_must_not_overlap() {
    let shell = three_nights_and("cd b; ln -s shop-2030-01-03.tar.gz shop-latest.tar.gz; sha256sum shop-*3.tar.gz > shop-2030-01-03.tar.gz.sha256
        seq 9 | tee shop-2030-01-04.{log,info}");
    let (exit, report) = audit_with(&shell, SHOP, "");
    assert_eq!((exit, names(&report)), (0, vec!["shop"]));
    assert_eq!(report["series"][0]["history"].as_array().unwrap().len(), 3);

    let (exit, report) = audit_with(&shell, &format!("{SHOP}[series.third]\nfiles = '*-03.*'"), "");
    assert_eq!((exit, names(&report)), (3, vec!["shop", "third"]));
    assert_eq!(codes(&report["series"][1]), ["audit/series-overlap"]);
}

#[test]
fn a_table_that_matches_two_jobs_causes_a_warning() {
    for (more, expected) in [
        ("night shop-db-2030-01-0{1,2}.tar.gz", true),
        ("cp -a b mirror; mv mirror b", true),
        ("night shop-renamed-2030-01-0{3,4}.tar.gz", false),
        ("night shop-archive-{2029-12-26,2030-01-02}.tar.gz", false),
    ] {
        let (_, report) = audit_with(&three_nights_and(more), SHOP, "");
        assert_eq!(codes(&report["series"][0]).contains(&"audit/series-mixed"), expected, "{more}");
    }
}

#[test]
fn a_wrong_table_is_reported_with_its_line() {
    let shell = three_nights_and("");
    for line in [
        "max-age = '26'",
        "days = 'mo-fr'",
        "full = '[a'",
        "requires = 'a'",
        "severity = 'tar/truncated=info'",
        "directory = '$HOME/b'",
    ] {
        shell.write("c.toml", format!("{SHOP}{line}").as_bytes());
        shell.fails(&format!("{AUDIT} --config c.toml"), 2, &["c.toml:3"]);
    }
}

#[test]
fn a_severity_applies_to_one_series_and_its_archives() {
    let shell = three_nights_and(
        "(cd data; sha256sum orders > SHA256SUMS); touch -d yesterday data/SHA256SUMS; seq 9001 > data/orders; night {shop,wiki}-2030-01-04.tar.gz",
    );
    assert_eq!(audit(&shell, "--results r").0, 0);
    let (_, report) =
        audit_with(&shell, &format!("{SHOP}severity = {{ 'checksum/differs' = 'error' }}"), "--results r");
    assert_eq!([0, 1].map(|series| &report["series"][series]["verdict"]), ["not-ready", "ready"]);
}

/// GNU tar restores each chain, and shows whether the file is there.
#[test]
fn a_required_file_may_come_from_any_link_of_the_chain() {
    for change in [":", "rm data/old/licence", ": > data/old/licence", "mv data/old data/new"] {
        let shell = Shell::new(&format!(
"mkdir -p b data/old back; seq 9000 > data/orders; echo 1 > data/old/licence
            night() {{ sleep .05; date +%N > data/log; tar -czf b/shop-$(date -d \"$1 days ago\" +%F).tgz -g snapshot data; sleep .05; }}
            night 2; {change}; night 1; night 0
            for archive in b/*; do tar -xGf $archive -C back; done"));
        let expected = shell.run("test -s back/data/*/licence").0;
        shell.write("c.toml", format!("{SHOP}require = 'licence'").as_bytes());
        shell.run("veritar audit b --results r");
        for command in ["audit --results r", "verify --allow-unknown", "rehearse --work-dir ."] {
            let (exit, out, _) = shell.run(&format!("veritar {command} b --config c.toml"));
            assert_eq!(
                (exit, out.contains("licence is required")),
                (expected, expected == 1),
                "{command} after {change}: {out}"
            );
        }
    }
}

#[test]
fn required_files_need_evidence_also_in_a_distributed_audit() {
    let shell =
        Shell::new("mkdir b; seq 99 > orders; tar -czf b/shop-1.tgz orders; veritar audit b --format json > old.json");
    shell.write("c.toml", format!("{SHOP}require = 'licence'\ndays = 'mon-fri'").as_bytes());
    let (exit, report) = json_of(&shell, "veritar audit old.json --config c.toml");
    assert_eq!((exit, codes(&report["series"][0])), (3, vec!["audit/required-unchecked"]));

    shell.ok("veritar audit b --config c.toml --results r --partition 1/1");
    assert_eq!(shell.run("veritar audit b --config c.toml --results r --merge").0, 1);
    let manifest = shell.ok("TZ=IST-5:30 veritar job kubernetes b --results r --config c.toml");
    assert_eq!((manifest.matches("licence").count(), manifest.contains("-5:30")), (2, true), "{manifest}");
}

#[test]
fn stated_full_backups_define_the_chain_unless_listings_contradict() {
    let shell = three_nights_and(
        "rm b/*; night shop-2030-01-02-a.tgz; for day in 3 4; do echo 1 > data/$day; tar -czf b/shop-2030-01-0$day-b.tgz data/$day; done",
    );
    assert_eq!(audit_with(&shell, SHOP, "").0, 1);
    let (exit, report) = audit_with(&shell, &format!("{SHOP}full = '*-a.tgz'"), "");
    assert_eq!((exit, report["series"][0]["to_restore"].as_array().unwrap().len()), (0, 3));

    shell.ok("rm b/*; for day in 3 4; do sleep .05; tar -czf b/shop-2030-01-0$day-a.tgz -g snapshot data; done");
    let series = &audit(&shell, "--config c.toml").1["series"][0];
    assert_eq!(codes(series), ["audit/level-contradicted"]);
    assert_eq!(series["to_restore"], json!(["b/shop-2030-01-03-a.tgz", "b/shop-2030-01-04-a.tgz"]));
}

#[test]
fn an_accepted_loss_survives_another_file_name_and_a_table() {
    let shell = three_nights_and("rm b/*; mkdir data/bob; seq 9 | tee data/bob/{1,2,3}
        day=1; for slot in Tuesday Wednesday Thursday week1; do
            [ $slot != week1 ] || rm -r data/bob; night files-$slot.tgz; touch -d 2030-01-0$((day++))T23:00Z b/files-$slot.tgz
        done");
    assert_eq!(names(&audit(&shell, "").1), ["files-*"]);
    let warning = shell.ok(&format!("{AUDIT} -q"));
    let option = warning.split('`').find(|text| text.starts_with("--accept-loss")).unwrap();
    shell.write("c.toml", b"[series.home]\nfiles = 'files-*'");
    // The second name is the one that an earlier release printed on this day.
    for option in [option, &option.replace("files-*", "files*")] {
        assert_eq!(shell.ok(&format!("{AUDIT} -q {option}; {AUDIT} -q {option} --config c.toml")), "");
    }
}

#[test]
fn the_printed_table_settles_a_guess() {
    let shell = three_nights_and(
        "night shop-2030-01-04.tar.gz; rm -r data/*; seq 50 > data/users; night 'shop-[\"db\"]'-2029-12-{16,23,30}.tar.gz",
    );
    let (exit, report) = audit(&shell, "--max-age 30h");
    assert_eq!(exit, 1);
    assert_eq!(audit_with(&shell, report["series"][1]["proposed_table"].as_str().unwrap(), "--max-age 30h").0, 0);

    let draft = shell.ok(&format!("{AUDIT} --print-config"));
    let (exit, report) = audit_with(&shell, &draft, "");
    assert_eq!((exit, names(&report)), (0, vec!["shop", "shop-db"]), "{draft}");
    assert_eq!(
        shell.ok(&format!(
            "veritar config show --config c.toml > shown.toml; {AUDIT} --config shown.toml --print-config"
        )),
        "# Every series already has a table.\n"
    );
}

#[test]
fn a_table_adds_its_age_to_series_with_receipts() {
    let shell = Shell::new(
        "mkdir b data; seq 99 > data/orders; for name in shop wiki; do veritar backup files data --name $name --unencrypted --to b; done; sleep 2",
    );
    shell.write("c.toml", format!("{SHOP}max-age = '1s'").as_bytes());
    for command in ["status", "audit"] {
        let exit = |options: &str| shell.run(&format!("veritar {command} b --config c.toml {options}")).0;
        assert_eq!(["", "--series shop", "--series wiki", "--series blog"].map(exit), [1, 1, 0, 2], "{command}");
    }
    shell.write("c.toml", b"[series.all]\nfiles = '*'");
    assert_eq!(
        names(&json_of(&shell, "veritar audit b --config c.toml").1),
        names(&json_of(&shell, "veritar audit b").1)
    );
}

#[test]
fn a_rehearsal_restores_the_archives_that_the_audit_prints() {
    for (full, increment, extra) in [
        ("site", "site", "ln -s $file b/latest.tgz"),
        ("site", "site", "cp -p b/$file b/latest.tgz"),
        ("site-base", "site-changes", ":"),
        ("site-base", "site-changes", "rm snapshot; night 0 site-base"),
    ] {
        let shell = Shell::new(&format!(
            r#"mkdir site b; for n in $(seq 30); do seq $n 300 > site/file$n; done; touch -d '100 days ago' site/*
            night() {{
                sleep .05; seq 50$1 > site/new$1; touch -d "$1 days ago 1 hour ago" site/new$1; file=$2-$(date -d "$1 days ago" +%F).tgz
                tar -czf b/$file -g snapshot site; touch -d "$1 days ago" b/$file
            }}
            night 4 {full}; for ago in 3 2 1; do night $ago {increment}; done; {extra}"#
        ));
        let (_, audited) = json_of(&shell, "veritar audit b");
        let (exit, rehearsed) = json_of(&shell, "veritar rehearse b --work-dir .");
        let sources: Vec<&Value> = rehearsed["archives"].as_array().unwrap().iter().map(|own| &own["source"]).collect();
        assert_eq!((exit, sources), (0, vec![&audited["series"][0]["newest"]]), "{increment} {extra}");
    }
}
