//! What the user names or excludes in `veritar backup files`. GNU tar says which files the archives have.

use support::shell::Shell;
use support::{Need, program, sampled, skip};

/// `files DIRECTORY COUNT` writes files. `copies NAME` counts the archives in which that file has content.
const FUNCTIONS: &str = r#"
    files() { mkdir -p $1; for n in $(seq $2); do seq $n 300 > $1/${1##*/}$n; done; }
    back_up() { veritar backup files --to b --unencrypted --compress none --keep-last 2 "$@" 2>&1; }
    copies() { for archive in b/*.tar; do tar -xOf $archive $1 2>/dev/null | tail -n 1 || true; done | wc -l; }
    archives() { ls b/*.tar | wc -l; }
"#;

struct Site(Shell);

impl Site {
    fn new(setup: &str) -> Self {
        Self(Shell::new(&format!("{FUNCTIONS} mkdir b; files etc 20; {setup}")))
    }

    #[track_caller]
    fn ok(&self, script: &str) -> String {
        self.0.ok(&format!("{FUNCTIONS}{script}"))
    }

    #[track_caller]
    fn number(&self, script: &str) -> u32 {
        self.ok(script).trim().parse().unwrap()
    }
}

#[test]
fn a_named_path_keeps_its_last_copy_whatever_its_name_or_size() {
    let cases = [
        ("seq 99 > vault.kdbx", "vault.kdbx", ": > vault.kdbx", "vault.kdbx"),
        ("files keys 2", "keys", "rm keys/*; echo not mounted > keys/README", "keys/keys1"),
        ("files mnt/cache/app 5", "mnt/cache/app", "rm mnt/cache/app/*; touch mnt/cache/app/x", "mnt/cache/app/app1"),
        ("files tmp/app/a 9; files tmp/app/b 4; mv tmp cache", "cache/app", "rm -r cache/app/b", "cache/app/b/b1"),
        ("files logs 3", "logs", "rm logs/*; touch logs/x", "logs/logs1"),
    ];
    for (setup, path, mishap, file) in sampled(2, cases) {
        let site = Site::new(setup);
        let output = site.ok(&format!("back_up etc {path}; {mishap}; back_up etc {path}; back_up etc {path}"));
        assert_eq!(site.number(&format!("copies {file}")), 1, "{path}");

        let option = output.split('`').find(|quoted| quoted.starts_with("--accept-loss")).unwrap();
        assert!(site.ok("veritar audit b").contains(option), "{path}");
        site.ok(&format!("back_up etc {path} {option}"));
        assert_eq!(site.number("archives"), 2, "{path}");
    }
}

#[test]
fn a_named_file_is_protected_from_the_first_night_after_an_upgrade() {
    if !program("jq") {
        return;
    }
    let site = Site::new(
        "seq 99 > vault; back_up etc vault
        jq 'del(.scope, .job, .baseline.items.vault)' b/*.json > edited; cat edited > b/*.json",
    );
    assert!(site.ok(": > vault; back_up etc vault; back_up etc vault").contains("loss/file"));
    assert_eq!(site.number("copies vault"), 1);
}

#[test]
fn a_cache_below_a_named_path_is_still_a_cache() {
    let site = Site::new("files app/cache 50; files app/code 2; back_up app; rm app/cache/*");
    assert!(!site.ok("back_up app").contains("loss/"));
}

#[test]
fn a_disk_that_keeps_failing_is_no_cache() {
    let site = Site::new("files etc/uploaded 5; back_up etc");
    site.ok("for outage in 1 2; do mv etc/uploaded away; back_up etc; mv away etc/uploaded; back_up etc; done");
    site.ok("rm -r etc/uploaded; back_up etc; back_up etc");
    assert_eq!(site.number("copies etc/uploaded/uploaded1"), 1);
}

#[test]
fn two_jobs_share_a_series_without_alarms() {
    let site = Site::new("files etc/media 60; back_up etc --exclude media; back_up etc");
    let output =
        site.ok("for week in 1 2; do back_up etc --exclude media; back_up etc --exclude media; back_up etc; done");
    assert!(!output.contains("warning"), "{output}");

    site.ok("veritar series b --accept command/$(uname -n)/$PWD/etc");
    site.ok("back_up etc --exclude media; veritar prune b --keep-last 2");
    assert_eq!((site.number("archives"), site.number("copies etc/media/media1")), (4, 2));
    assert_eq!(site.ok("veritar audit b --quiet"), "");
    assert!(site.ok("veritar audit b").contains("(without media)"));
    assert!(site.ok("veritar status b").contains("other job"));
}

#[test]
fn the_failure_of_one_job_is_not_resolved_by_another() {
    let job =
        |options: &str| format!("veritar backup command --name site --to b --unencrypted -- tar -c {options} etc");
    let (nightly, weekly) = (job("--exclude etc1"), job(""));
    let site = Site::new(&format!("{weekly}; {nightly}; if {weekly} missing; then exit 1; fi; {nightly}"));
    assert_eq!(site.0.run("veritar status b").0, 1);
    site.ok(&format!("{weekly}; veritar status b"));
}

#[test]
fn a_disk_that_is_only_attached_for_one_job_keeps_its_archive() {
    for weekly_options in ["", "--keep-weekly 4"] {
        let site = Site::new("files usb 2; for n in 1 2 3; do back_up etc --name site; done");
        site.ok(&format!("back_up etc usb --name site {weekly_options}; mv usb away"));
        site.ok("for n in 1 2 3; do back_up etc --name site; done");
        assert_eq!(site.number("copies usb/usb1"), 1, "{weekly_options}");
    }
}

/// The receipts get the times of three weeks. The weekly job runs on every seventh day.
#[test]
fn an_audit_gives_each_job_its_own_schedule() {
    if !program("jq") {
        return;
    }
    let site = Site::new(
        r#"for day in $(seq 10 25); do
            back_up etc --keep-within 99d $( ((day % 7 == 3)) || echo --exclude etc1 )
            receipt=$(ls b/*.json | tail -n 1)
            jq ".created = \"2030-01-${day}T02:00:00Z\"" $receipt > edited; cat edited > $receipt
        done"#,
    );
    let findings = |day: u32| site.0.run(&format!("veritar audit b --at 2030-01-{day}T08:00:00Z")).1;
    assert!(!findings(26).contains("audit/too-old"), "{}", findings(26));
    assert_eq!(findings(31).matches("audit/too-old").count(), 1, "{}", findings(31));
}

#[test]
fn a_narrower_scope_keeps_the_last_wider_archive_until_it_is_accepted() {
    let jobs = [
        ("back_up etc --name site", "back_up etc --name site --exclude media"),
        ("back_up etc/media etc/etc1 --name site", "back_up etc/etc1 --name site"),
        ("tar_job etc", "tar_job --exclude media etc"),
        ("tar_job etc", "tar_job etc/etc1"),
    ];
    let tar_job = "tar_job() { veritar backup command --name site --to b --unencrypted --suffix tar --keep-last 2 -- \
        tar -c \"$@\" 2>&1; }";
    for (wide, narrow) in sampled(2, jobs) {
        let site = Site::new("files etc/media 60");
        let output = site.ok(&format!("{tar_job}; {wide}; {wide}; {narrow}; {narrow}; {narrow}"));
        assert_eq!(output.matches("\nwarning: this backup leaves out").count(), 1, "{output}");
        assert_eq!((site.number("archives"), site.number("copies etc/media/media1")), (3, 1), "{narrow}");

        let status = site.ok("veritar status b");
        let accept = status.split('`').find(|quoted| quoted.starts_with("veritar series")).unwrap();
        site.ok(accept);
        let output = site.ok(&format!("{tar_job}; {narrow}"));
        assert!(!output.contains("warning"), "{output}");
        assert_eq!(site.number("archives"), 2, "{narrow}");
    }
}

#[test]
fn a_script_that_names_its_newest_output_is_one_job() {
    let site = Site::new("mkdir out");
    site.ok(
        "for run in 1 2 3 4; do sleep 0.02; seq 300 > out/export-$run; back_up out/export-$run --name export; done",
    );
    assert_eq!(site.number("archives"), 2);
}

#[test]
fn only_the_job_itself_can_give_up_a_last_copy() {
    let plan = |table: &str| {
        let accept = |name: &str| if name == table { "accept-loss = 'uploaded'" } else { "" };
        let (common, own) = (accept("common"), accept("command"));
        format!(
            "echo \"[common]\nto = 'b'\nunencrypted = true\nkeep-last = 1\n{common}\n[command]\nname = 'site'\n\
             path = 'etc'\n{own}\" > plan; veritar backup all --plan plan"
        )
    };
    let job = "veritar backup command --name site --path etc --to b --unencrypted --keep-last 1";
    let cases = [
        (format!("VERITAR_ACCEPT_LOSS=uploaded {job}"), 1),
        (format!("echo \"accept-loss = ['uploaded']\" > config; {job} --config config"), 1),
        (plan("common"), 1),
        (format!("{job} --accept-loss uploaded@2999-01-01T000000Z@command/other/site"), 1),
        (format!("{job} --accept-loss uploaded@2001-01-01T000000Z@command/$(uname -n)/site"), 1),
        (plan("command"), 0),
        (format!("VERITAR_ACCEPT_LOSS=uploaded {job} --accept-loss uploaded"), 0),
    ];
    for (run, copies) in cases {
        let site = Site::new(&format!("files etc/uploaded 4; {job}; rm -r etc/uploaded; {run}"));
        assert_eq!(site.number("copies ./uploaded/uploaded1"), copies, "{run}");
    }
}

#[test]
fn a_database_and_its_log_are_packed_once() {
    if !program("sqlite3") {
        return;
    }
    let site = Site::new(
        "mkdir data; seq 9 > data/notes-wal
        sqlite3 app.db 'PRAGMA journal_mode=WAL' 'CREATE TABLE t AS SELECT 7' '.system cp app.db* data'",
    );
    site.ok("back_up data/*");
    assert_eq!(site.ok("tar -tf b/*.tar"), "data/app.db\ndata/app.db-shm\ndata/app.db-wal\ndata/notes-wal\n");
    assert_eq!(site.ok("mkdir out; tar -C out -xf b/*.tar; sqlite3 out/data/app.db 'SELECT * FROM t'"), "7\n");
}

#[test]
fn the_target_is_left_out_behind_a_bind_mount() {
    if !program("mount") {
        return;
    }
    let site = Site::new("mkdir etc/backups");
    if site.0.run("unshare -rm mount --bind etc/backups b").0 != 0 {
        skip(Need::UserNamespaces);
        return;
    }
    let job = "veritar backup files etc --to b --unencrypted --compress none";
    let output = site.ok(&format!("unshare -rm sh -c 'mount --bind etc/backups b && {job} && {job}'"));
    assert!(output.contains("etc/backups was left out"), "{output}");
    assert!(!site.ok("for archive in etc/backups/*.tar; do tar -tf $archive; done").contains("backups"));
    assert_eq!(site.0.run(&format!("unshare -rm sh -c 'mount --bind etc b && {job}'")).0, 2);
}

#[test]
fn a_file_that_was_rewritten_while_it_was_read_fails_backup_status_and_audit() {
    let site = Site::new("head -c 30M /dev/urandom > etc/disk.img");
    let backup = "(while test -e etc/etc1; do printf %09d $((++n)) 1<> etc/disk.img; done) &
        trap 'rm etc/etc1; wait' EXIT; back_up etc";
    for command in [backup, "veritar status b", "veritar audit b --quiet"] {
        let output = site.0.fails(&format!("{FUNCTIONS}{command}"), 1, &[]);
        assert!(output.contains("etc/disk.img was rewritten"), "{output}");
    }
    site.0.fails("veritar audit b >&2", 1, &["error[audit/changed-file]"]);
}

#[test]
fn a_file_that_only_got_a_new_time_while_it_was_read_is_ready() {
    let site = Site::new("head -c 30M /dev/urandom > etc/disk.img");
    site.ok("(while test -e etc/etc1; do touch etc/disk.img; done) & trap 'rm etc/etc1; wait' EXIT; back_up etc");
    assert_eq!(site.ok("veritar status b --quiet; veritar audit b --quiet"), "");
}
