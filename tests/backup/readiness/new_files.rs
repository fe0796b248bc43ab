//! Ransomware hits only files that no full backup has had, so that increments have their last readable copy.

use support::random::Random;

use super::{NOT_READY, READY, Site};

/// `pack LEVEL` writes an archive of the site.
const WITH_LISTINGS: &str = r#"pack() { [ "$1" = incremental ] || rm -f snapshot; tar -c -g snapshot site; }"#;
const WITHOUT_LISTINGS: &str = r#"pack() {
    [ "$1" = incremental ] || : > packed
    find site -type f -exec md5sum {} + > sums
    grep -vxFf packed sums | cut -c 35- | tar -c --files-from -
    mv sums packed
}"#;
const METHODS: [&str; 2] = [WITH_LISTINGS, WITHOUT_LISTINGS];

/// A site with a script that makes full and incremental backups.
struct Job {
    site: Site,
    random: Random,
}

impl Job {
    fn new(method: &str) -> Self {
        let site = Site::new("mkdir foreign; texts site/contracts 200");
        // tar takes a file for changed unless it is older than the start of the previous run.
        site.shell.write("pack.sh", format!("set -e; {method}; sleep 0.05; pack $1").as_bytes());
        Self { site, random: Random::new(0) }
    }

    /// Runs the shell commands of a `day`, and makes a backup. Returns its name.
    #[track_caller]
    fn night(&self, day: &str, level: &str, code: i32) -> String {
        self.site.prepare(&format!("{day}; date +%N > site/journal"));
        let arguments = format!("command --name job --keep-last 1 --level {level} -- bash pack.sh {level}");
        self.site.back_up(&arguments).expect(code).archive()
    }

    /// Replaces each file in `directory` with random bytes under another name.
    fn encrypt(&mut self, directory: &str) {
        for path in self.site.prepare(&format!("find {directory} -type f")).lines() {
            self.site.shell.write(&format!("{path}.locked"), &self.random.bytes(1000));
        }
        self.site.prepare(&format!("find {directory} -type f ! -name '*.locked' -delete"));
    }

    fn add_encrypted_files(&mut self, prefix: &str, count: usize) {
        for number in 0..count {
            self.site.shell.write(&format!("{prefix}{number}.enc"), &self.random.bytes(1000));
        }
    }

    /// Counts the different readable files below `directory` that GNU tar finds in the remaining archives.
    fn readable_copies(&self, directory: &str) -> usize {
        let archives = self.site.archives().join(" ");
        let extract = format!("rm -rf out; mkdir out; for archive in {archives}; do tar -xf b/$archive -C out; done");
        self.site.prepare(&format!("{extract}; grep -rl '^site/' out/{directory} || true")).lines().count()
    }

    /// Checks that the next full backups fail, that all commands agree, and that `last` stays.
    #[track_caller]
    fn expect_alarm(&self, last: &str) {
        for _ in 0..2 {
            self.night("true", "full", NOT_READY);
        }
        assert!(self.site.archives().iter().any(|archive| archive == last));
        self.site.expect("veritar status b", NOT_READY);
        let report = self.site.expect("veritar audit b", NOT_READY);
        assert!(report.contains("ransomware") && !report.contains("no longer here"), "{report}");
    }
}

#[test]
fn the_increments_with_a_new_directory_stay() {
    for method in METHODS {
        for is_seen_by_increment in [false, true] {
            let mut job = Job::new(method);
            job.night("true", "full", READY);
            job.night("texts site/scans 12 monday", "incremental", READY);
            let last = job.night("texts site/scans 12 tuesday", "incremental", READY);

            job.encrypt("site/scans");
            if is_seen_by_increment {
                // Only listings show that the readable files are gone.
                job.night("true", "incremental", if method == WITH_LISTINGS { NOT_READY } else { READY });
            }
            job.expect_alarm(&last);
            assert_eq!(job.readable_copies("site/scans"), 24, "{method}");
        }
    }
}

#[test]
fn files_that_arrive_slowly_add_up() {
    for method in METHODS {
        let mut job = Job::new(method);
        let mut last = job.night("texts site/scans 2", "full", READY);
        for day in 1..=6 {
            last = job.night(&format!("texts site/scans 3 day{day}-"), "incremental", READY);
        }
        job.encrypt("site/scans");
        job.expect_alarm(&last);
        assert_eq!(job.readable_copies("site/scans"), 20, "{method}");
    }
}

#[test]
fn new_files_in_the_place_of_a_lost_directory_stay_together_with_the_old_ones() {
    for method in METHODS {
        let mut job = Job::new(method);
        job.night("texts site/scans 30 old", "full", READY);
        job.night("true", "full", READY);
        job.night("rm -r site/scans", "full", READY);
        let last = job.night("texts site/scans 12 new", "incremental", READY);

        job.encrypt("site/scans");
        job.expect_alarm(&last);
        assert_eq!(job.readable_copies("site/scans"), 42, "{method}");
    }
}

#[test]
fn a_renamed_directory_stays_watched() {
    for (method, first_level, level_of_renaming) in [
        (WITH_LISTINGS, "full", Some("incremental")),
        (WITH_LISTINGS, "full", None),
        (WITHOUT_LISTINGS, "incremental", None),
    ] {
        let mut job = Job::new(method);
        job.night("true", "full", READY);
        let mut last = job.night("texts site/scans 12", first_level, READY);
        job.site.prepare("mv site/scans site/papers");
        if let Some(level) = level_of_renaming {
            last = job.night("true", level, READY);
        }
        job.encrypt("site/papers");
        job.site.prepare("for file in site/papers/*; do mv $file ${file%.locked}; done");

        job.expect_alarm(&last);
        assert_eq!(job.readable_copies("site/scans"), 12, "{method}");
    }
}

#[test]
fn a_young_directory_stays_if_it_and_its_files_get_other_names() {
    for (method, level) in [(WITH_LISTINGS, "full"), (WITH_LISTINGS, "incremental"), (WITHOUT_LISTINGS, "incremental")]
    {
        for old_files in [0, 30] {
            let mut job = Job::new(method);
            if old_files > 0 {
                job.night(&format!("texts site/scans {old_files} old"), "full", READY);
            }
            job.night("true", "full", READY);
            job.night("rm -rf site/scans", "full", READY);
            let last = job.night("texts site/scans 12 new", level, READY);
            job.site.prepare("mv site/scans site/x7f3");
            job.encrypt("site/x7f3");

            for _ in 0..2 {
                job.night("true", "full", READY);
            }
            assert!(job.site.archives().contains(&last), "{level} after {old_files} files: {method}");
            assert_eq!(job.readable_copies("site/scans"), old_files + 12, "{level}: {method}");
        }
    }
}

#[test]
fn a_young_directory_stays_if_its_name_returns_or_the_ciphertext_is_deleted() {
    for method in METHODS {
        for (encrypted, afterwards) in [
            ("site/x7f3", "texts site/scans 3 note"),
            ("site/x7f3", "rm -r site/x7f3"),
            ("site/scans", "rm -r site/scans"),
        ] {
            let mut job = Job::new(method);
            job.night("true", "full", READY);
            let last = job.night("texts site/scans 20", "incremental", READY);
            job.site.prepare(&format!("mv site/scans moving; mv moving {encrypted}"));
            job.encrypt(encrypted);

            // In place, listings show the ransomware at once.
            let code = if method == WITH_LISTINGS && encrypted == "site/scans" { NOT_READY } else { READY };
            job.night("true", "incremental", code);
            job.night(afterwards, "full", code);
            job.night("true", "full", code);
            assert!(job.site.archives().contains(&last), "{afterwards}: {method}");
            assert!(job.readable_copies("site/scans") >= 20, "{afterwards}: {method}");
        }
    }
}

#[test]
fn the_acceptance_that_status_prints_for_an_encrypted_archive_works_in_each_command() {
    let site = Site::new("texts site/contracts 200; texts site/scans 12; echo 'a long and secret phrase' > key");
    let backup = "veritar backup files site --name job --to b --passphrase-file key";
    site.prepare(&format!("{backup}; rm -r site/scans; {backup}"));
    let status = site.expect("veritar status b", READY);
    let option = status.split('`').find(|part| part.starts_with("--accept-loss")).unwrap();

    for command in ["veritar status b", "veritar audit b --passphrase-file key"] {
        assert!(site.expect(command, READY).contains("loss/directory"));
        let report = site.expect(&format!("{command} {option}"), READY);
        assert!(!report.contains("loss/directory"), "{report}");
    }
}

#[test]
fn a_young_directory_may_go_while_encrypted_files_arrive_elsewhere() {
    for method in METHODS {
        let mut job = Job::new(method);
        job.night("true", "full", READY);
        job.night("texts site/scans 12", "incremental", READY);
        job.site.prepare("rm -r site/scans; mkdir site/contracts/signed");
        job.add_encrypted_files("site/contracts/signed/", 12);
        let newest = job.night("true", "full", READY);
        assert_eq!(job.site.archives(), [newest], "{method}");
    }
}

#[test]
fn an_increment_can_accept_the_loss() {
    for method in METHODS {
        let mut job = Job::new(method);
        job.night("texts site/scans 12", "full", READY);
        job.encrypt("site/scans");
        job.night("true", "full", NOT_READY);

        let accepting = "--level incremental --accept-loss site/scans -- bash pack.sh incremental";
        job.site.back_up(&format!("command --name job --keep-last 1 {accepting}")).expect(READY);
        job.night("true", "incremental", READY);
        job.site.expect("veritar status b", READY);
        job.site.expect("veritar audit b", READY);
        let newest = job.night("true", "full", READY);
        assert_eq!(job.site.archives(), [newest], "{method}");
    }
}

#[test]
fn the_receipts_of_encrypted_increments_name_no_directory() {
    for method in METHODS {
        let job = Job::new(method);
        let backup = "veritar backup command --name job --to b --passphrase-file key --level";
        job.site.prepare(&format!(
            "echo 'a long and secret phrase' > key; {backup} full -- bash pack.sh full; texts site/scans 12
             echo Salted__1234567812345678 > site/scans/sealed; {backup} incremental -- bash pack.sh incremental"
        ));
        let receipts = job.site.prepare("cat b/*.manifest.json");
        assert!(!receipts.contains("contracts") && !receipts.contains("scans"), "{receipts}");
    }
}

#[test]
fn a_restore_ends_the_alarm() {
    for method in METHODS {
        let mut job = Job::new(method);
        job.night("true", "full", READY);
        let last = job.night("texts site/scans 12", "incremental", READY);
        job.encrypt("site/scans");
        job.night("true", "full", NOT_READY);

        let restored = job.night(&format!("rm -r site/scans; tar -xf b/{last} site/scans"), "full", READY);
        assert_eq!(job.site.archives(), [restored], "{method}");
    }
}

#[test]
fn an_audit_needs_no_receipts_and_names_the_last_readable_increment() {
    for method in METHODS {
        let mut job = Job::new(method);
        let pack = |job: &Job, day: &str, level: &str, days_ago: u32| {
            let name = format!("foreign/site-$(date -d '{days_ago} days ago' +%F)-{level}.tar");
            job.site.prepare(&format!("{day}; bash pack.sh {level} > {name}; echo {name}")).trim().to_owned()
        };
        pack(&job, "true", "full", 3);
        let last = pack(&job, "texts site/scans 24", "incremental", 2);
        job.encrypt("site/scans");
        pack(&job, "texts site/scans 2 later", "incremental", 1);
        pack(&job, "true", "full", 0);

        let report = job.site.expect("veritar audit foreign", NOT_READY);
        assert!(report.contains("ransomware") && report.contains(&format!("Keep {last}")), "{report}");
    }
}

#[test]
fn files_that_are_encrypted_on_purpose_raise_no_alarm() {
    for method in METHODS {
        let mut job = Job::new(method);
        job.night("texts site/status 4; mkdir site/exports site/vault", "full", READY);
        for day in 1..=6 {
            // Each export is encrypted on the next day, and the same few reports are rewritten every day.
            job.site.prepare(&format!("rm -f site/exports/plain*; texts site/exports 6 plain{day}-"));
            job.add_encrypted_files(&format!("site/exports/day{day}-"), 6);
            job.add_encrypted_files(&format!("site/vault/day{day}-"), 12);
            job.night(&format!("sed -i s/$/{day}/ site/status/*"), "incremental", READY);
        }
        job.night("mv site/vault site/safe", "incremental", READY);

        job.add_encrypted_files("site/status/weekly", 20);
        let newest = job.night("true", "full", READY);
        assert_eq!(job.site.archives(), [newest], "{method}");
        job.site.expect("veritar audit b", READY);
    }
}
