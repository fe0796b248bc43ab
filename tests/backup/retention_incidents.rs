//! Incidents that must not cost a good backup, played with the real program on real files.

use support::shell::Shell;
use support::{Need, by_tier, program, skip};

/// `backup` writes the series `app` into `to`. `archives` lists the archives there, the oldest first.
/// `exits CODE COMMAND…` demands that exit code.
const FUNCTIONS: &str = r#"
    data() { mkdir -p "$1"; head -c "$2" /dev/urandom > "$1/file"; }
    backup() { veritar backup command --to to --name app --passphrase-file "${PW:-first}" --seipd 2 --quiet "$@"; }
    plain() { veritar backup command --to to --name app --unencrypted --quiet "$@"; }
    archives() { ls to | grep -E '\.(tar|gpg)$|[0-9]$' | sed 's|^|to/|'; }
    rot() { printf ROTTEN | dd of="$1" bs=1 seek="$2" conv=notrunc status=none; }
    exits() { local code=0; "${@:2}" || code=$?; test $code = $1 || { echo "exit code $code: $*" >&2; exit 99; }; }
    export -f data backup plain archives
"#;

struct Site(Shell);

impl Site {
    fn new() -> Self {
        let site = Self(Shell::new(
            "umask 077; mkdir to; for name in first second third; do echo example-$name > $name; done",
        ));
        site.ok("data d 20k");
        site
    }

    /// A site whose scripts may use `unshare`, or `None` if the system forbids that.
    fn with_namespaces() -> Option<Self> {
        if !program("mount") {
            return None;
        }
        let site = Self::new();
        let is_allowed = site.run("unshare -rmu mount -t tmpfs tmpfs to").0 == 0;
        if !is_allowed {
            skip(Need::UserNamespaces);
        }
        is_allowed.then_some(site)
    }

    fn run(&self, script: &str) -> (i32, String) {
        let (code, out, error) = self.0.run(&format!("{FUNCTIONS}\n{script}"));
        (code, out + &error)
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        self.0.ok(&format!("{FUNCTIONS}\n{script}"))
    }

    fn archives(&self) -> Vec<String> {
        self.ok("archives").lines().map(str::to_owned).collect()
    }

    /// The number of archives that the passphrase in the file `passphrase` opens.
    fn opened_by(&self, passphrase: &str) -> usize {
        let opens =
            |archive: &&String| self.run(&format!("veritar list {archive} --passphrase-file {passphrase}")).0 == 0;
        self.archives().iter().filter(opens).count()
    }
}

#[test]
fn prune_keeps_an_intact_archive_when_the_newest_has_rotted() {
    let site = Site::new();
    site.ok("for night in 1 2 3; do plain --path d; done");
    let before = site.archives();
    site.ok(&format!("rot {} 9000", before[2]));

    let (code, preview) = site.run("veritar prune to --keep-last 1 --dry-run");
    assert_eq!((code, site.archives()), (1, before.clone()), "{preview}");
    let (code, out) = site.run("veritar prune to --keep-last 1");
    assert!(code == 1 && out.contains(&format!("{} is damaged", before[2])), "{out}");
    assert_eq!(site.archives(), before[1..]);
}

#[test]
fn a_rotten_header_is_damage_and_not_a_changed_passphrase() {
    let site = Site::new();
    site.ok("backup --path d; backup --path d");
    let before = site.archives();
    site.ok(&format!("rot {} 12", before[1]));

    let out = site.ok("backup --keep-last 2 --path d");
    assert!(out.contains(&format!("{} is damaged", before[1])) && !out.contains("passphrase"), "{out}");
    assert_eq!(site.opened_by("first"), 2);
}

#[test]
fn a_mistyped_passphrase_is_noticed_when_the_newest_archive_was_moved_away() {
    let site = Site::new();
    site.ok("backup --path d; backup --path d; mv $(archives | tail -n 1) .");
    let out = site.ok("PW=second backup --keep-last 1 --path d");
    assert!(out.contains("does not open"), "{out}");
    assert_eq!((site.opened_by("first"), site.opened_by("second")), (1, 1));
}

#[test]
fn an_acceptance_does_not_cover_later_changes() {
    let site = Site::new();
    site.ok("backup --path d; PW=second backup --path d; veritar series to --accept command/$(uname -n)/app");
    // The first passphrase comes back while its old archive still exists, and is then replaced by mistake.
    site.ok("backup --path d; PW=second backup --keep-last 1 --path d");
    assert_eq!((site.archives().len(), site.opened_by("first")), (2, 1));
}

#[test]
fn an_acceptance_of_an_earlier_release_covers_only_the_archives_before_the_change() {
    let site = Site::new();
    site.ok("backup --path d; PW=second backup --path d; backup --path d");
    let before = site.archives();
    let receipt: serde_json::Value =
        serde_json::from_slice(&site.0.read(&format!("{}.manifest.json", before[0]))).unwrap();
    let family = receipt["family"].as_str().unwrap();
    let decisions = serde_json::json!({ "series": { family: { "released_secrets": [receipt["secret"]["id"]] } } });
    site.0.write("to/.veritar-series.json", decisions.to_string().as_bytes());

    site.ok("PW=third backup --keep-last 1 --path d");
    assert_eq!(site.archives()[..2], before[1..]);
}

#[test]
fn a_hold_survives_a_copy_without_dot_files() {
    let site = Site::new();
    site.ok("for night in 1 2 3; do plain --path d; done");
    let before = site.archives();
    // The second hold is as an earlier release stored it. The next run that may delete writes its file.
    site.ok(&format!("veritar series to --hold {}=lawsuit --hold {}; rm {}.hold", before[0], before[1], before[1]));
    site.ok("veritar prune to --keep-last 1; mv to original; mkdir to; cp -p original/* to");

    assert!(site.ok("veritar series to").contains(": lawsuit"));
    assert_eq!(site.ok("veritar prune to --keep-last 1 --quiet; veritar verify to --quiet --rules none"), "");
    assert_eq!(site.archives(), before);
    site.ok(&format!("veritar series to --release {}; veritar prune to --keep-last 1", before[0]));
    assert_eq!(site.archives(), before[1..]);
}

#[test]
fn entries_of_a_plan_that_share_a_series_keep_their_own_archives() {
    for (common, names) in [("series = 'prod'", ["a", "b"]), ("", ["app", "app"])] {
        let site = Site::new();
        let plan = format!(
            "[common]\nto = 'to'\nunencrypted = true\nkeep-last = 1\n{common}\n\
             [[command]]\nname = '{}'\npath = 'a'\n[[command]]\nname = '{}'\npath = 'b'\n",
            names[0], names[1]
        );
        site.0.write("plan.toml", plan.as_bytes());
        site.ok("data a 1k; data b 1k; mv a/file a/of-a; mv b/file b/of-b");
        site.ok("for night in 1 2; do veritar backup all --plan plan.toml; done; veritar prune to --keep-last 1");
        let members = site.ok("for archive in $(archives); do tar -tf $archive; done | grep -o 'of-.' | sort");
        assert_eq!(members, "of-a\nof-b\n", "{plan}");

        // The success of the second entry must not hide the failure of the first.
        assert!(!site.ok("veritar status to").contains("secret"), "{plan}");
        assert_eq!(site.run("mv a gone; veritar backup all --plan plan.toml --keep-going").0, 4);
        assert_eq!(site.run("veritar status to").0, 1, "{plan}");
        site.ok("mv gone a; veritar backup all --plan plan.toml; veritar status to");
    }
}

#[test]
fn a_dry_run_announces_what_the_real_run_deletes() {
    let shrink = "data d 1k; exits 1 backup --path d > /dev/null";
    let incidents = [("", 0), ("export PW=second", 0), (shrink, 1), ("rot $(archives | tail -n 1) 12", 0)];
    for (incident, exit) in incidents.into_iter().step_by(by_tier(3, 1)) {
        let site = Site::new();
        let out = site.ok(&format!(
            "for night in 1 2 3; do backup --path d; done; {incident}
             archives > before; backup --keep-last 2 --path d --dry-run --format json
             exits {exit} backup --keep-last 2 --path d > /dev/null"
        ));
        let announced: Vec<String> =
            serde_json::from_value(serde_json::from_str::<serde_json::Value>(&out).unwrap()["expired"].take()).unwrap();
        let deleted = site.ok("grep -vxFf <(archives) before");
        assert_eq!(announced, deleted.lines().collect::<Vec<_>>(), "{incident}");
    }
}

#[test]
fn archives_without_a_matching_receipt_are_named() {
    let site = Site::new();
    site.ok("for night in 1 2 3; do plain -- tar -cC d .; done; touch to/README to/backup.log.1.gz");
    let before = site.archives();
    site.ok(&format!("rm {}.manifest.json; truncate -s 100 {}", before[0], before[1]));

    for command in ["veritar prune to --keep-last 1 --quiet", "plain --keep-last 1 -- tar -cC d ."] {
        let out = site.ok(command);
        assert!(out.contains(&format!("{} has no valid receipt", before[0])), "{out}");
        assert!(out.contains(&format!("{} does not match its receipt", before[1])), "{out}");
        assert_eq!(out.lines().count(), 2, "{out}");
    }
    assert_eq!(site.ok("plain --keep-last 1 -- tar -cC d ."), "", "each is a new warning only once");
}

#[test]
fn data_that_shrinks_night_by_night_is_reported() {
    let site = Site::new();
    // The usual size is the median of the backups that had not shrunk, which is 600k from the third night on.
    for (size, expected) in [(1000, 0), (600, 0), (360, 0), (216, 1), (130, 1)] {
        let (code, out) = site.run(&format!("data d {size}k; plain --keep-last 1 --path d"));
        assert_eq!((code, out.contains("of data, usually")), (expected, expected == 1), "{size}: {out}");
    }
    let sizes = site.ok("for archive in $(archives); do tar -xOf $archive | wc -c; done");
    assert_eq!(sizes, format!("{}\n{}\n", 360 << 10, 130 << 10), "the last ready backup stays");
}

#[test]
fn status_remembers_that_the_data_shrank() {
    let site = Site::new();
    site.ok("plain --path d; data d 1k");
    for _ in 0..3 {
        assert_eq!(site.run("plain --keep-last 1 --path d").0, 1);
    }
    let status: serde_json::Value =
        serde_json::from_str(&site.0.fails("veritar status to --format json", 1, &[])).unwrap();
    let shrank = &status["series"][0]["shrank"];
    assert_eq!((&shrank["earlier_content_bytes"], &shrank["content_bytes"]), (&20_480.into(), &1024.into()));
    assert_eq!(format!("to/{}", shrank["archive"].as_str().unwrap()), site.archives()[0]);
}

#[test]
fn status_fails_until_a_run_succeeds_again() {
    for series in ["", "--series prod"] {
        // The command fails, leaves nothing behind, does not exist, or an option is invalid.
        for failure in ["-- false", "--discard-failed -- false", "-- no-such-program", "--compress rar --path d"] {
            let site = Site::new();
            site.ok(&format!("plain {series} --path d; veritar status to; ! plain {series} {failure}"));
            let (code, out) = site.run("veritar status to");
            assert!(code == 1 && out.contains("1 series"), "{series} {failure}: {out}");
            site.ok(&format!("plain {series} --path d; veritar status to"));
        }
    }
}

#[test]
fn status_forgets_an_old_failure_when_the_earlier_receipts_were_moved_away() {
    let site = Site::new();
    site.ok("plain --path d; plain --path d; ! plain -- false");
    site.ok("mkdir tape; mv to/*.tar to/*.manifest.json tape; plain --path d; veritar status to");
}

#[test]
fn status_fails_when_the_disk_had_no_space_for_a_report() {
    let Some(site) = Site::with_namespaces() else { return };
    let codes = site.ok("unshare -rm bash -c '
         code() { \"$@\" > /dev/null 2>&1; printf \"%s \" $?; }
         mount -t tmpfs -o size=10m,mode=700 tmpfs to
         code plain --path d; cat /dev/zero > to/other 2> /dev/null
         code plain --path d; code veritar status to; rm to/other
         code plain --path d; code veritar status to'");
    assert_eq!(codes, "0 4 1 0 0 ");
}

#[test]
fn making_room_keeps_the_last_archive_before_the_data_shrank() {
    let Some(site) = Site::with_namespaces() else { return };
    let out = site.ok("data big 600k; unshare -rm bash -ec '
         mount -t tmpfs -o size=16m,mode=700 tmpfs to
         plain --keep-last 2 --path big > /dev/null
         for night in 1 2 3; do plain --keep-last 2 --path d > /dev/null; done
         head -c 9M /dev/zero > to/other
         if plain --keep-last 2 --path d > /dev/null; then exit 1; fi
         find to -name \"*.tar\" -size +500k | wc -l; archives | wc -l'");
    assert_eq!(out, "1\n2\n");
}

#[test]
fn room_is_made_for_a_command_of_unknown_size() {
    let Some(site) = Site::with_namespaces() else { return };
    // With archives of 12 MiB, room is made before each run. Then the data grows: the size of the latest archive still
    // fits, so that one run fails, and makes room for the next.
    let cases =
        [("plain", "12 12 12 12", "0 0 0 0 "), ("plain", "7 7 22 22", "0 0 4 0 "), ("backup", "7 7 22 22", "0 0 4 0 ")];
    for (backup, sizes, codes) in cases.into_iter().take(by_tier(1, 3)) {
        let out = site.ok(&format!(
            "unshare -rm bash -c '
             mount -t tmpfs -o size=34m,mode=700 tmpfs to
             for size in {sizes}; do
                 data d ${{size}}M; {backup} --keep-last 2 -- tar -cC d . > /dev/null 2>&1; printf \"%s \" $?
             done'"
        ));
        assert_eq!(out, codes, "{backup}");
    }
}

#[test]
fn only_a_job_with_retention_is_told_that_an_open_directory_stops_it() {
    let site = Site::new();
    site.ok("chmod 777 to");
    for (options, is_told) in [("", false), ("--keep-last 1", true)] {
        let output = site.ok(&format!("plain {options} -- tar -c d 2>&1"));
        assert_eq!(output.contains("could forge receipts"), is_told, "{output}");
    }
}
