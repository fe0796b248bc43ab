//! What retention keeps beyond the policy, and the commands that let it go. `grep` finds the precious data.

use support::program;
use support::shell::Shell;

const FUNCTIONS: &str = r#"
    options='--to b --unencrypted --compress none --keep-last 1'
    night() { veritar backup files site $options "$@" 2>&1; }
    dump() { veritar backup command --name db $options -- cat "$1" 2>&1; }
    files() { mkdir -p "site/$1"; for n in $(seq "$2"); do echo "$3 $n" > "site/$1/$3$n"; done; }
    rows() { sqlite3 "$1" "create table if not exists $2(v); insert into $2 select '$3' from generate_series(1, 99)"; }
"#;

struct Site(Shell);

impl Site {
    fn new(script: &str) -> Self {
        Self(Shell::new(&format!("{FUNCTIONS} mkdir b; files app 20 code; seq 9999 > site/app/large; {script}")))
    }

    #[track_caller]
    fn run(&self, script: &str) -> String {
        self.0.ok(&format!("{FUNCTIONS}{script}"))
    }

    /// Returns the output of a command that must publish a backup that is not ready.
    #[track_caller]
    fn not_ready(&self, command: &str) -> String {
        let output = self.0.fails(&format!("{FUNCTIONS}{command}"), 1, &[]);
        assert!(output.contains("verified and published, but not ready"), "{output}");
        output
    }

    fn has_precious_data(&self) -> bool {
        self.0.run("grep -rq --exclude '*.json' precious b").0 == 0
    }

    fn archives(&self) -> usize {
        self.run("ls b/*.manifest.json").lines().count()
    }

    /// Checks that the precious data stays until the command that `status` prints is run.
    #[track_caller]
    fn assert_kept_until_expired(&self) {
        let listing = self.0.run("veritar prune b --keep-last 1").1;
        assert!(self.has_precious_data(), "{listing}");
        let status = self.run("veritar status b");
        let command = status.split('`').find(|text| text.contains("--expire")).unwrap_or_else(|| panic!("{status}"));
        assert!(listing.contains(command), "{listing}");
        self.run(&format!("{command}; veritar prune b --keep-last 1"));
        assert!(!self.has_precious_data());
    }
}

/// Returns the printed option that accepts a smaller backup.
#[track_caller]
fn size_acceptance(output: &str) -> &str {
    output.split('`').find(|text| text.starts_with("--accept-loss @")).unwrap()
}

#[test]
fn new_files_do_not_release_the_lost_ones() {
    let with_same_names = "for n in $(seq 30); do echo a new and longer text > site/uploads/precious$n; done";
    let site =
        Site::new(&format!("files uploads 30 precious; night; rm site/uploads/*; night; {with_same_names}; night"));
    assert_eq!(site.archives(), 2);

    Site::new("files uploads 30 precious; night; rm site/uploads/*; night; files uploads 300 other; night")
        .assert_kept_until_expired();
}

#[test]
fn files_that_return_release_their_archive() {
    let site =
        Site::new("files uploads 30 old; night; mv site/uploads .; night; mv uploads site; files uploads 9 new; night");
    assert_eq!(site.archives(), 1);
}

#[test]
fn new_rows_do_not_release_the_lost_ones() {
    if program("sqlite3") {
        let loss =
            "sqlite3 shop.db 'delete from orders; vacuum'; dump shop.db; rows shop.db orders ordinary; dump shop.db";
        Site::new(&format!("rows shop.db users x; rows shop.db orders precious; dump shop.db; {loss}"))
            .assert_kept_until_expired();
    }
}

#[test]
fn a_dump_replaces_only_one_of_its_own_database() {
    if program("sqlite3") {
        let site = Site::new("rows shop.db orders precious; rows wiki.db pages x; dump shop.db");
        assert!(site.run("dump wiki.db").contains("another database"));
        let status = site.run("veritar status b");
        assert!(status.contains("the newer archives are dumps of another database"), "{status}");
        let later = site.run("for n in 1 2; do dump shop.db; dump wiki.db; done");
        assert!(site.has_precious_data() && site.archives() == 2 && !later.contains("loss/"), "{later}");
        let audit = site.run("veritar audit b");
        assert_eq!(audit.matches("one of several databases").count(), 2, "{audit}");
    }
}

#[test]
fn accepting_another_database_says_that_the_last_dump_may_expire() {
    if program("sqlite3") {
        let site = Site::new("rows shop.db orders precious; rows wiki.db pages x; dump shop.db; dump wiki.db");
        assert!(site.run("veritar series b --accept command/$(uname -n)/db").contains("database may now expire"));
        assert!(site.has_precious_data());
        site.run("dump wiki.db");
        assert!(!site.has_precious_data());
    }
}

#[test]
fn commands_that_take_turns_dump_different_databases() {
    if program("sqlite3") {
        let site = Site::new("rows shop.db orders precious; rows test.db orders ordinary");
        let output = site.run("for n in 1 2 3; do dump shop.db; dump test.db; done");
        assert!(output.contains("another database") && site.has_precious_data() && site.archives() == 2, "{output}");

        let edited = Site::new("rows a.db orders x; cp a.db b.db; dump a.db; dump b.db");
        assert_eq!(edited.archives(), 1);
    }
}

#[test]
fn a_directory_that_is_emptied_and_refilled_in_one_day_keeps_its_last_copy() {
    Site::new("files uploads 29 precious; night; night; rm site/uploads/*; files uploads 5 other; night; night")
        .assert_kept_until_expired();
}

#[test]
fn an_accepted_dump_goes() {
    if program("sqlite3") {
        let dumps =
            "for name in other precious; do rows $name.db $name x; sqlite3 $name.db .dump > site/$name.sql; done";
        let site = Site::new(&format!("{dumps}; night; rm site/precious.sql"));
        site.not_ready("night");
        assert!(site.has_precious_data());
        site.run("night --accept-loss site/precious.sql");
        assert!(!site.has_precious_data());
    }
}

#[test]
fn accepting_a_scope_does_not_accept_another_loss_of_that_night() {
    let site = Site::new("files media 9 film; files letters 9 precious; night --series s; rm -r site/letters");
    site.run("night --series s --exclude media; veritar series b --accept command/s");
    let output = site.run("night --series s --exclude media");
    assert!(output.contains("site/letters") && !output.contains("site/media"), "{output}");
    site.assert_kept_until_expired();
}

#[test]
fn a_period_is_lost_unless_it_was_the_oldest_or_is_only_thinned() {
    let days = "for day in $(seq 10 30); do files bills/2024/05/$day 2 day$day; done";
    let site =
        Site::new(&format!("files bills/2021 9 a; files bills/2022 9 b; files bills/2023 9 precious; {days}; night"));
    let output = site.run("rm -r site/bills/2021 site/bills/2024/05/[12]?; night");
    assert!(!output.contains("loss/") && site.archives() == 1, "{output}");

    assert!(site.run("rm -r site/bills/2023; night").contains("site/bills/2023 is missing"));
    site.assert_kept_until_expired();
}

#[test]
fn all_commands_call_a_cleared_cache_temporary() {
    let site = Site::new("files cache 3 precious; seq 99999 > site/cache/large; night; rm site/cache/*");
    for command in ["night", "veritar status b", "veritar prune b --keep-last 1 || true", "veritar audit b"] {
        let output = site.run(command);
        assert!(!output.contains("shrank") && !output.contains("shrunk"), "{output}");
        assert_eq!(output.contains("temporary files"), !command.contains("audit"), "{output}");
    }
    site.assert_kept_until_expired();
}

#[test]
fn an_expired_archive_stays_with_a_hold_or_without_an_intact_successor() {
    let site = Site::new("files letters 9 precious; night; rm -r site/letters; night");
    let archives = site.run("ls -tr b/*.tar");
    let (old, new) = archives.trim().split_once('\n').unwrap();
    site.run(&format!("veritar series b --expire {old} --hold {old}; veritar prune b --keep-last 1"));
    site.run(&format!("veritar series b --release {old}; chmod u+w {new}; printf X | dd of={new} conv=notrunc"));
    assert_eq!(site.0.run("veritar prune b --keep-last 1").0, 1);
    assert!(site.has_precious_data());
}

#[test]
fn changing_paths_cause_a_warning_whose_remedy_works() {
    let site = Site::new("files other 3 x; veritar backup files site/app $options");
    assert!(!site.run("veritar backup files site/other $options 2>&1; rm b/*").contains("--name"));

    let glob = "veritar backup files site/* $options";
    let output = site.run(&format!("{glob}; files third 3 y; {glob} 2>&1"));
    let command = output.split('`').find(|text| text.contains("--continue")).unwrap();
    site.run(&format!("{glob} --name NAME; {command}; {glob} --name NAME"));
    assert_eq!(site.archives(), 1);
}

#[test]
fn a_command_keeps_the_locale() {
    Site::new("LC_ALL=POSIX veritar backup command --name a $options -- sh -c 'test $LC_ALL = POSIX && tar -c site'");
}

#[test]
fn a_renamed_directory_is_still_expected() {
    let renamed = "files uploads 20 precious; night; night; night; mv site/uploads site/uploads.old; night";
    Site::new(&format!("{renamed}; rm -r site/uploads.old; night; night")).assert_kept_until_expired();
    assert_eq!(Site::new(renamed).archives(), 1);
}

#[test]
fn a_new_directory_from_the_same_template_is_no_move() {
    let shop =
        |name: &str, text: &str| format!("mkdir site/{name}; for n in a b c d; do echo {text} > site/{name}/$n; done");
    let (old, new) = (shop("bakery", "precious orders of a year"), shop("florist", "only a template"));
    Site::new(&format!("{old}; night; rm -r site/bakery; {new}; night; night")).assert_kept_until_expired();
}

#[test]
fn an_inner_archive_without_a_key_is_expected() {
    if !program("openssl") {
        return;
    }
    let encrypt = "for n in 1 2; do seq $n 3 9999 | openssl enc -aes256 -pbkdf2 -k x > site/$n-user.tar.enc; done";
    let start = format!("{encrypt}; mv site/1-user.tar.enc site/precious.tar.enc; night; night; night");
    Site::new(&format!("{start}; rm site/precious.tar.enc; night; night")).assert_kept_until_expired();
    assert_eq!(Site::new(&format!("{start}; mv site/precious.tar.enc site/other.tar.enc; night")).archives(), 1);
}

#[test]
fn mail_that_is_read_is_no_loss() {
    let read = "for mail in site/ann/new/*; do mv $mail site/ann/cur/${mail##*/}:2,S; done";
    let site = Site::new(&format!("files ann/cur 30 seen; files ann/new 9 unseen; night; night; night; {read}"));
    assert_eq!(site.run("night -q"), "");
    assert_eq!(site.archives(), 1);
}

#[test]
fn a_shrinkage_fails_every_night_and_a_further_one_needs_its_own_acceptance() {
    let site = Site::new("seq 99999 > site/video; night; night; night; night; night; night; night; rm site/video");
    let first = site.not_ready("night -q");
    let option = size_acceptance(&first);
    assert_eq!(size_acceptance(&site.not_ready("seq 999 > site/page; night -q")), option);

    // The option names its backup by the second.
    let further = site.not_ready(&format!("sleep 1; rm site/app/large; night -q {option}"));
    assert_ne!(size_acceptance(&further), option);
}

#[test]
fn an_accepted_shrinkage_ends_in_all_commands() {
    let site =
        Site::new("files videos 9 long; seq 99999 > site/videos/a; night; night; night; night; rm -r site/videos");
    site.not_ready("night");
    site.run("night --accept-loss site/videos");
    let later = site.run("night; veritar status b; veritar audit b");
    assert!(!later.contains("shrank") && !later.contains("shrunk"), "{later}");
    assert!(site.not_ready("rm site/app/large; night -q").contains("of data, usually"));
}

#[test]
fn a_small_accepted_loss_does_not_explain_a_shrinkage() {
    let site =
        Site::new("files notes 9 short; seq 99999 > site/video; night; night; night; rm -r site/video site/notes");
    let output = site.not_ready("night --accept-loss site/notes");
    let printed = size_acceptance(&output);
    assert!(!site.run(&format!("night {printed}")).contains("shrank"));
    assert!(!site.run("night").contains("shrank"));
}
