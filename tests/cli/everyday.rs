//! Everyday tasks that span several commands.

use support::shell::Shell;

const SITE: &str = "umask 077; mkdir site backups; seq 90000 > site/data";
const COMMON: &str = "[common]\nto = 'backups'\nunencrypted = true\n";

#[test]
fn a_plan_continues_a_job_of_backup_files_and_its_alert_names_the_failure() {
    let shell = Shell::new(SITE);
    shell.ok("veritar backup files site --to backups --unencrypted");
    shell.write("plan", format!("{COMMON}[[files]]\npath = 'site'\n").as_bytes());
    shell.ok("veritar backup all --plan plan; test $(ls backups/*.tar.zst | wc -l) = 2");
    shell.fails("veritar status backups --expect 2", 1, &[]);

    shell.write("plan", format!("{COMMON}[[files]]\npath = ['site']\n[[files]]\npath = 'stie'\n").as_bytes());
    let printed =
        shell.fails("veritar backup all -q --plan plan --notify 'sh -c \"printenv VERITAR_SUMMARY > sent\"'", 4, &[]);
    assert!(!printed.contains("PASS"), "{printed}");
    shell.ok("head -n 1 sent | grep 'files stie failed: .*No such file'");

    let status = shell.fails("veritar status backups", 1, &[]);
    shell.ok(status.split('`').find(|text| text.starts_with("veritar series")).unwrap());
    shell.ok("veritar status backups");
}

#[test]
fn an_error_in_a_plan_has_a_line_and_a_suggestion() {
    let shell = Shell::new(SITE);
    shell.write("plan", format!("{COMMON}[[files]]\npath = 'a'\n[[files]]\npath = 'b'\nkep-daily = 7\n").as_bytes());
    shell.fails("veritar backup all --plan plan", 2, &["line 8", "`keep-daily`"]);
    shell.write("plan", format!("{COMMON}[[file]]\npath = 'a'\n").as_bytes());
    shell.fails("veritar backup all --plan plan", 2, &["line 4", "mean [files]"]);
}

#[test]
fn a_compressed_backup_is_the_same_for_any_number_of_threads() {
    Shell::new(SITE).ok("seq 3000000 > site/data; mkdir -m 700 1 3
        for threads in 1 3; do veritar backup files site --to $threads --unencrypted --threads $threads; done
        cmp 1/*.zst 3/*.zst");
}

#[test]
fn cat_and_extract_take_the_names_of_find() {
    let shell = Shell::new(
        "mkdir -p site/a site/b; echo 1 > site/a/only; echo 2 | tee site/a/twice site/b/twice > site/a/top; echo 3 > top
         tar -czf inner.tgz site top; tar -cf outer.tar inner.tgz",
    );
    let nested = shell.lines("veritar find --nested only outer.tar --format jsonl")[0]["path"].clone();
    for (arguments, file) in
        [("inner.tgz only", "site/a/only"), (&format!("outer.tar {nested}"), "site/a/only"), ("inner.tgz top", "top")]
    {
        shell.ok(&format!("veritar cat {arguments} | cmp - {file}"));
        shell.ok(&format!("rm -rf out; veritar extract {arguments} --to out; cmp out/{file} {file}"));
    }
    assert_eq!(shell.fails("veritar cat inner.tgz twice", 1, &["site/a/twice", "site/b/twice"]), "");
    shell.fails("veritar extract inner.tgz twice --to none", 1, &[]);
}

#[test]
fn the_advice_of_explain_silences_a_warning() {
    let shell = Shell::new("echo a > a; tar -cf a.tar a; printf X | dd of=a.tar bs=1 seek=900 conv=notrunc");
    let verify = "veritar verify --allow-unknown --fail-on warning a.tar";
    shell.fails(verify, 1, &[]);

    let explanation = shell.ok("veritar explain tar/padding");
    let advice: Vec<&str> = explanation.lines().last().unwrap().split('`').skip(1).step_by(2).collect();
    shell.ok(&format!("{verify} {}", advice[0]));
    shell.write("settings.toml", format!("{}\n{}\n", advice[2], advice[1]).as_bytes());
    shell.ok(&format!("{verify} --config settings.toml"));
}

#[test]
fn show_checks_all_members_that_the_passphrase_opens_and_counts_the_others() {
    if !support::programs(&["gpg"]) {
        return;
    }
    let shell = Shell::new(
        "umask 077; echo right > right; echo wrong > wrong
         seq 900 | gpg --batch --no-autostart --passphrase-file right --s2k-count 65536 --symmetric > note1.gpg
         for number in 2 3 4 5; do cp note1.gpg note$number.gpg; done; tar -cf good.tar note*
         truncate -s -9 note5.gpg; tar -cf bad.tar note*",
    );
    shell.fails("veritar show bad.tar --passphrase-file right", 1, &[]);
    assert!(!shell.ok("veritar show good.tar --passphrase-file right").contains("not checked"));
    assert!(shell.ok("veritar show good.tar --passphrase-file wrong").contains("the inside of 5 members"));
}
