//! Backups of tables, of commands that fail halfway, and of mistyped paths.

use support::program;
use support::shell::Shell;

const BACKUP: &str = "veritar backup command --name shop --unencrypted --to b";

#[test]
fn a_table_is_published_unless_it_is_truncated_or_a_message() {
    for rows in [3, 500, 50_000] {
        let shell = Shell::new(&format!("mkdir b; (echo id,name,city; seq -f %g,chair,Rome {rows}) > table"));
        shell.ok(&format!(
            "{BACKUP} --suffix csv --compress gzip -- cat table; veritar verify b; zcat b/*.gz | cmp - table; rm b/*"
        ));
        let (code, out, _) = shell.run(&format!("{BACKUP} -- cat table"));
        assert!(code != 0 && out.contains("--suffix csv"), "{out}");
        shell.fails(&format!("{BACKUP} --suffix csv -- head -c -8 table"), 1, &[]);
        shell.fails(&format!("{BACKUP} --suffix csv -- echo 'psql: error: refused, sorry'"), 1, &[]);
    }
}

#[test]
fn the_report_on_a_failed_command_describes_the_file_that_is_kept() {
    for bytes in [2_000, 300_000] {
        let shell = Shell::new("mkdir b; seq 90000 > numbers; tar -cf data.tar numbers");
        let (code, out, _) = shell.run(&format!("{BACKUP} -- sh -c 'head -c {bytes} data.tar; exit 1'"));
        let digest = shell.ok("sha256sum b/*.failed | cut -c 1-64");
        assert!(code == 4 && out.contains(digest.trim()), "{out}");

        let (code, out, _) = shell.run(&format!("{BACKUP} -- sh -c 'cat data.tar; exit 1'"));
        assert!(code == 4 && !out.contains("PASS"), "{out}");
    }
}

#[test]
fn the_series_of_a_mistyped_path_can_be_ended() {
    let shell = Shell::new("mkdir b site; seq 99 > site/numbers; veritar backup files site --unencrypted --to b");
    shell.fails("veritar backup files typo --unencrypted --to b", 4, &[]);
    shell.fails("veritar status b", 1, &[]);
    shell.ok(r#"veritar series b --end "$(veritar status b --format json | grep -o 'command/[^"]*typo' | head -1)""#);
    shell.ok("veritar status b");
}

#[test]
fn an_audit_leaves_out_the_failed_runs_before_the_end_of_a_series() {
    let shell = Shell::new("mkdir b site; seq 99 > site/numbers; veritar backup files site --unencrypted --to b");
    for _ in 0..2 {
        shell.fails(&format!("{BACKUP} -- echo 'no such database'"), 1, &[]);
        shell.fails("veritar audit b", 1, &[]);
        shell.ok(r#"veritar series b --end "$(grep -oh 'command/[^"]*shop' b/*.failed.json | head -1)""#);
        shell.ok("veritar audit b");
    }
}

#[test]
fn the_suggested_command_salvages_the_file_that_is_kept() {
    if !program("script") {
        return;
    }
    let shell = Shell::new("mkdir b; seq 99 > first; seq 9000 > second; tar -czf data.tgz first second");
    shell.ok(&format!(
        "NO_COLOR=1 script -qc 'stty cols 80 rows 24; {BACKUP} -- head -c 5000 data.tgz' /dev/null > screen
        tr -s '\r\n ' ' ' < screen > shown
        $(grep -o 'veritar extract [^`]*' shown | head -1) || true
        cmp first restored-*/first"
    ));
}

#[test]
fn a_backup_without_keep_options_does_not_warn_about_deletion() {
    let shell = Shell::new("mkdir -m 777 b; mkdir site; seq 99 > site/numbers");
    let warns =
        |options: &str| shell.ok(&format!("{BACKUP} --path site {options} 2>&1")).contains("no archive was deleted");
    assert!(!warns(""));
    assert!(warns("--keep-last 1"));
}
