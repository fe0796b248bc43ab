//! Follows the advice that ends an alarm, and then repeats the mishap.

use serde_json::{Value, json};
use support::shell::Shell;

use super::{json_of, names};

/// Defines `nights COUNT`, which backs up the directories `shop` and `wiki`. Marker files stop or freeze a job.
const JOBS: &str = r#"
fill() { mkdir -p $1/app $1/videos; seq 9000 > $1/app/orders; seq 90000 | tee $1/videos/{a,b,c} > /dev/null; }
nights() {
    for _ in $(seq $1); do
        day=$(date -ud "$(cat day) 1 day" +%F); echo $day > day
        for job in shop wiki; do
            [ -e $job.frozen ] || echo $day >> $job/app/orders
            [ -e $job.off ] || { tar -c $job | gzip -1 > b/$job-$day.tgz; touch -d "$day 02:00Z" b/$job-$day.tgz; }
        done
    done
}
"#;

struct Site {
    shell: Shell,
    options: String,
}

impl Site {
    fn new(setup: &str) -> Self {
        let site = Self { shell: Shell::new("mkdir b; echo 2025-03-02 > day; : > c.toml"), options: String::new() };
        site.run(&format!("fill shop; fill wiki; nights 5; {setup}"));
        site
    }

    fn run(&self, script: &str) {
        self.shell.ok(&format!("{JOBS}\n{script}"));
    }

    fn command(&self) -> String {
        format!("veritar audit b --config c.toml --at $(cat day)T03:00:00Z {}", self.options)
    }

    fn series(&self, job: &str) -> Value {
        let (_, report) = json_of(&self.shell, &self.command());
        names(&report)
            .iter()
            .position(|name| name.starts_with(job))
            .map_or(Value::Null, |at| report["series"][at].clone())
    }

    fn advice(&self, job: &str, code: &str) -> String {
        let series = self.series(job);
        let finding = series["findings"].as_array().unwrap().iter().find(|finding| finding["code"] == code);
        finding.unwrap_or_else(|| panic!("{job} has no {code}: {series:#}"))["help"].as_str().unwrap().to_owned()
    }

    /// Adds the last option in the advice, and expects silence.
    fn follow(&mut self, job: &str, code: &str) {
        let advice = self.advice(job, code);
        self.options += &format!(" {}", advice.split('`').rfind(|text| text.starts_with("--")).unwrap());
        self.assert_silent();
    }

    fn assert_silent(&self) {
        assert_eq!(self.shell.ok(&format!("{} -q 2>&1", self.command())), "", "{}", self.options);
    }
}

const DRAFT: &str =
    "nights 3; veritar audit b --config c.toml --print-config --at $(cat day)T03:00:00Z > draft; cat draft >> c.toml";

/// `mishap` and `repair` act on `$s`.
fn assert_covers_one_event(code: &str, setup: &str, mishap: &str, repair: &str) {
    let mut site = Site::new(setup);
    site.assert_silent();
    site.run(&format!("s=shop; {mishap}"));
    site.follow("shop", code);
    site.run("nights 2");
    site.assert_silent();

    site.run(&format!("s=wiki; {mishap}"));
    site.follow("wiki", code);
    site.run(&format!("s=shop; {repair}; {mishap}"));
    site.follow("shop", code);
}

#[test]
fn one_option_accepts_a_clean_up() {
    assert_covers_one_event("audit/newest-shrunk", "", "rm -r $s/videos; nights 2", "fill $s; nights 12");
}

#[test]
fn an_accepted_clean_up_hides_no_earlier_loss_and_no_further_collapse() {
    let mut site = Site::new("rm -r shop/videos; nights 1");
    site.follow("shop", "audit/newest-shrunk");
    site.run("nights 1; : > shop/app/orders; nights 1");
    site.advice("shop", "audit/newest-shrunk");
    site.run("rm b/shop-2025-03-0[89].tgz");
    site.advice("shop", "audit/newest-shrunk");

    let mut site = Site::new(
        "mkdir shop/keys; seq 9 | tee shop/keys/{a,b,c}; nights 3; rm -r shop/keys; nights 1; rm -r shop/videos; nights 1",
    );
    site.options = site.advice("shop", "audit/newest-shrunk").split('`').nth(3).unwrap().to_owned();
    assert_eq!(site.series("shop")["lost_items"][0]["name"], "shop/keys");

    // One acceptance is in the file, and the other on the command line.
    site.run(&format!(r#"set -- {}; echo "accept-loss = ['$2']" > c.toml"#, site.options));
    site.options.clear();
    site.follow("shop", "loss/directory");
}

#[test]
fn frozen_data_is_accepted_until_it_changes() {
    assert_covers_one_event("audit/frozen", "", "touch $s.frozen; nights 8", "rm $s.frozen; nights 14");
}

#[test]
fn a_lower_compression_is_accepted() {
    let mishap = "for file in $s/videos/*; do head -c 500000 /dev/urandom > $file; done; nights 1";
    assert_covers_one_event("audit/compression-collapsed", "", mishap, "fill $s; nights 12");
}

#[test]
fn a_link_is_accepted_while_it_lasts() {
    let setup = "rm -r b/* */videos; seq 900 | tee */app/orders; nights 4";
    assert_covers_one_event("audit/only-links", setup, "ln -s /mnt/data $s/data; nights 1", "rm $s/data; nights 1");
}

#[test]
fn a_warning_about_a_member_is_accepted_while_it_lasts() {
    let mishap = "seq 999 | gzip > $s/blob; truncate -s -9 $s/blob; nights 1";
    assert_covers_one_event("gzip/truncated", "", mishap, "rm $s/blob; nights 1");
}

#[test]
fn a_pause_is_accepted() {
    assert_covers_one_event("audit/missed-backups", DRAFT, "touch $s.off; nights 1; rm $s.off; nights 1", "nights 3");
}

#[test]
fn a_pause_is_mailed_once_and_retention_makes_none() {
    let site = Site::new(DRAFT);
    let is_mailed = |script: &str, options: &str| {
        site.run(script);
        !site.shell.run(&format!("{} -q {options} 2>&1", site.command())).1.is_empty()
    };
    assert!(!is_mailed("nights 11; rm b/*-03-{0[4-9],1[1-6],18,19}.tgz", ""));
    let mornings = ["nights 3", "touch shop.off; nights 1", "rm shop.off; nights 1", "nights 1"];
    assert_eq!(mornings.map(|script| is_mailed(script, "--results r")), [false, false, true, false]);
    let mornings = ["touch shop.off; nights 2", "rm shop.off; nights 1"];
    assert_eq!(mornings.map(|script| is_mailed(script, "--results r")), [true, false]);
}

#[test]
fn a_retired_job_does_not_retire_another() {
    for code in ["audit/too-old", "audit/run-incomplete"] {
        let stop = if code == "audit/too-old" { "nights 5" } else { "nights 3" };
        let mut site = Site::new(&format!("touch shop.off; {stop}"));
        site.follow("shop", code);
        site.run("touch wiki.off; nights 5");
        site.advice("wiki", "audit/too-old");
    }
}

#[test]
fn a_warning_of_a_run_is_accepted_while_it_lasts() {
    let shell = Shell::new("mkdir b");
    let back_up = |job: &str, script: &str| {
        shell.ok(&format!(
            "sleep 1; veritar backup command --name {job} --to b --unencrypted --suffix csv -- sh -c '{script}'"
        ));
    };
    let mut options = String::new();
    for job in ["shop", "wiki", "shop"] {
        back_up(job, "seq -f %g,a 1000");
        back_up(job, "(seq -f %g,a 990; sleep 2; echo 1,a) &");
        let mail = shell.ok(&format!("veritar audit b -q {options}"));
        assert!(mail.contains("audit/unchecked-writer"), "{job}: {mail}");
        options += &format!(" {}", mail.split('`').find(|text| text.starts_with("--accept-loss")).unwrap());
        assert_eq!(shell.ok(&format!("veritar audit b -q {options} 2>&1")), "");
    }
}

#[test]
fn a_severity_is_lowered_only_in_the_table_of_its_series() {
    let site = Site::new(DRAFT);
    // Too many members have this warning to accept it for each.
    site.run(
        r"printf -- '--\n-- PostgreSQL database dump\n--\nCOPY public.a (id) FROM stdin;\n1\n\\.\n--\n-- PostgreSQL database dump complete\n--\n\n' |
        tee {shop,wiki}/{a..z}.sql; nights 1",
    );
    let advice = site.advice("shop", "dump/no-definitions");
    let key = advice.split('`').find(|text| text.starts_with("severity.")).unwrap();
    site.run(&format!("sed -i '/series.shop/a {key}' c.toml"));

    let mail = site.shell.ok(&format!("{} -q", site.command()));
    assert!(mail.contains("[dump/no-definitions] wiki") && !mail.contains("shop"), "{mail}");
}

#[test]
fn a_second_draft_can_be_appended() {
    let site = Site::new(&format!(
        "{DRAFT}; for file in b/shop*; do cp -p $file ${{file/shop/shop-test}}; done; nights() {{ :; }}; {DRAFT}; {DRAFT}"
    ));
    site.assert_silent();
    assert_eq!(site.shell.ok("grep '^\\[' c.toml"), "[series.shop]\n[series.wiki]\n[series.shop-test]\n");
}

#[test]
fn the_steps_recover_a_required_file() {
    let site = Site::new(
        r#"printf '[series.shop]\nfiles = "shop-*"\nrequire = "level.dat"\n' > c.toml
        seq 99 | tee original > shop/level.dat; nights 1; : > shop/level.dat; nights 2"#,
    );
    for step in site.series("shop")["steps"].as_array().unwrap() {
        site.run(step["command"].as_str().unwrap_or("true"));
    }
    site.run("cmp original recovered-*/shop/level.dat; cmp shop/app/orders restored-shop/shop/app/orders");
}

/// Makes a full backup with `tar -g`, and five further archives. `before` runs before each of those.
fn chain(before: &str) -> Site {
    Site::new(&format!(
        r#"rm b/*; touch -d 2025-01-01 shop/*/*; echo 2025-03-08 > day
        pack() {{ sleep 0.03; tar -g state -czf b/shop-2025-03-0$1.tgz shop; touch -d "2025-03-0$1 02:00Z" b/*$1.tgz; sleep 0.03; }}
        pack 3; cp state full
        for n in 4 5 6 7 8; do seq $n 999 > shop/app/new$n; touch -d "2025-03-0$((n - 1)) 15:00Z" shop/app/new$n; {before}; pack $n; done"#
    ))
}

#[test]
fn only_a_differential_makes_up_for_a_lost_archive() {
    for (before, is_differential) in [("cp full state", true), ("true", false), ("chmod -R g+w shop/videos", false)] {
        let mut site = chain(before);
        site.options = "--results r".to_owned();
        site.run("cp -a b all");
        for mishap in ["truncate -s 90 b/*04.tgz", "truncate -s 90 b/*06.tgz", "rm b/*04.tgz", "rm b/*07.tgz"] {
            site.run(&format!("rm -rf b r restored*; cp -a all b; {}; {mishap}", site.command()));
            let series = site.series("shop");
            assert_eq!(series["verdict"] == "ready", is_differential, "{before}; {mishap}: {series:#}");
            if is_differential {
                site.run(&format!("{}\ndiff -r shop restored*/shop", series["steps"][0]["command"].as_str().unwrap()));
            }
        }
    }
}

#[test]
fn an_accepted_gap_covers_neither_a_wider_one_nor_another() {
    let mut site = chain("true");
    site.run("rm b/*05.tgz; printf '[series.shop]\\nfiles = \"shop-*\"\\nmax-age = \"9d\"\\n' > c.toml");
    site.follow("shop", "audit/chain-gap");
    for day in [4, 6, 7] {
        site.run(&format!("mv b/*0{day}.tgz ."));
        site.advice("shop", "audit/chain-gap");
        site.run("mv *.tgz b");
    }
}

#[test]
fn an_hour_or_a_counter_after_the_date_splits_only_machines() {
    for (further, series) in [
        ("pack 12 01 09:00; pack 13 01 15:00", 1),
        ("pack 12 09 09:40; pack 17 15 15:05", 1),
        ("for day in 10 11 12; do pack $day 01 00:50; done", 2),
        ("for day in $(seq 10 24); do pack $day 01 01:10; done", 2),
    ] {
        let shell = Shell::new(&format!(
            r#"mkdir b; pack() {{ echo $* >> log; touch -d "2025-03-$1 $3Z" log; tar -cf b/chat-2025-03-$1-$2.tar log; touch -r log b/*$1-$2.tar; }}
            seq 999 > log; for day in $(seq 10 24); do pack $day 00 00:10; done; {further}"#
        ));
        let (_, report) = json_of(&shell, "veritar audit b --at 2025-03-24T08:00:00Z");
        assert_eq!(json!(names(&report).len()), series, "{further}");
    }
}
