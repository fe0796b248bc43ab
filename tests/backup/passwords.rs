//! Passwords in the arguments of a backup command.

use proptest::proptest;
use serde_json::{Value, json};
use support::launch::library_command;
use support::machine::Machine;
use support::program;
use support::shell::Shell;
use veritar_io::process::{Command, MaskedCommand};

use super::notify::Monitor;

const BACKUP: &str = "veritar backup command --name shop --to b --unencrypted";
const PASSWORD: &str = "Zq7wombat";

/// Ways in which backup scripts pass a password, which `§` stands for.
const FORMS: &[&str] = &[
    "mysqldump -uroot -p§ shop",
    "mysqldump --user=shop --password=§ shop",
    "docker exec db /usr/bin/mariadb-dump -h mongo -p§ --all-databases",
    "docker exec -e MYSQL_PWD=§ db mysqldump shop",
    "docker exec db sh -c 'PGPASSWORD=§ pg_dump -p5433 shop'",
    "env PGPASSWORD=§ pg_dump shop",
    "bash -c 'export SSHPASS=\"§\"\nsshpass -e ssh -p 2222 web tar -c --newer 2026-01-01 site'",
    "pg_dump --dbname=postgresql://shop:§@db:5432/shop",
    "pg_dump 'host=db password=§ dbname=shop'",
    "pg_dump 'postgresql://db/shop?password=§&user=shop'",
    "mongodump --archive -u root -p § --db shop",
    "mongodump --username root --password § --archive",
    "redis-cli -p 6380 -a § --rdb -",
    "sshpass -p § ssh -p 2222 web tar -cp site",
    "ssh db \"sh -c 'mysqldump -p\\\"§\\\" shop | gzip'\"",
    "sqlcmd -S db -U sa -P § -Q 'BACKUP DATABASE shop'",
    "curl -u admin:§ https://wiki.invalid/export",
    "curl -fsSu admin:§ https://wiki.invalid/export",
    "curl -suadmin:§ https://wiki.invalid/export",
    "zip -rP § - site",
    "mysqldump -uroot -Ap§",
    "kubectl exec -n mariadb db-0 -- mariadb-backup --backup --password §",
    "kubectl -n mysql exec db-0 -- ./dump.sh --password §",
    "curl -H 'Authorization: Bearer §' https://wiki.invalid/export",
    "sh -c 'tar -c site | openssl enc -aes256 -pass pass:§'",
    "smbclient //nas/share -U backup%§ -Tc -",
    "ldapsearch -D cn=admin -w § -b dc=shop",
    "expdp system/§@shop logfile=logs/export",
    "sqlpackage 'Server=db;Password=§;Database=shop'",
    "./dump.sh -u shop -p §",
    "ssh web 'echo § | sudo -S tar -c /etc'",
    "sh -c 'echo \"§\" | gpg --batch --passphrase-fd 0 -c -o - site.tar'",
];

/// Builds a command that is only formatted, and never run.
fn command(line: &str, password: &str) -> Command {
    let mut words = shlex::split(line).unwrap().into_iter().map(|word| word.replace('§', password));
    Command { program: words.next().unwrap().into(), ..library_command("false") }.args(words)
}

#[test]
fn the_password_is_masked_and_nothing_else() {
    for form in FORMS {
        let expected = command(form, "[secret]").unmasked_line();
        for password in [PASSWORD, "5433210", "secret", "p@ss/wö:rd!"] {
            assert_eq!(command(form, password).describe(), expected);
        }
        assert_eq!(MaskedCommand::of(&expected).line, expected);
    }
    for form in ["mysqldump -p§ shop", "mysqldump --password=§ shop", "env A=b PGPASSWORD=§ pg_dump shop"] {
        assert_eq!(command(form, "$it's a;b").describe(), command(form, "[secret]").unmasked_line());
    }
}

#[test]
fn words_that_tell_jobs_apart_are_kept() {
    for line in [
        "pg_dump -h mysql -p5433 --password shop",
        "docker exec mysql pg_dump -p 5433 --no-password shop",
        "mysqldump -u root -p shop -P3307",
        "sudo -u backup tar -pcf - --newer=2026-01-01 --exclude=secret /etc/passwd",
        "sh -c 'mysqldump -p\"$SHOP\" --password=$(cat file) shop; mkdir -p out'",
        "docker run -v vault-secret:/data -e PASSWORD_FILE=/run/key image --passphrase-file key",
        "curl https://host:8443/mail@night.tar",
        "./dump.sh -u shop -p 5433",
    ] {
        assert_eq!(command(line, "").describe(), command(line, "").unmasked_line());
    }
}

proptest! {
    #[test]
    fn any_line_can_be_masked(line in r#"(mysql|exp|curl|-p|-u|pass|://|[ '"\\$=:@/?&;()\n07ö]){0,30}"#) {
        MaskedCommand::of(&line);
    }
}

#[test]
fn no_output_and_no_file_has_the_password() {
    let monitor = Monitor::start(&Machine::new(), false, "200 OK");
    for form in FORMS {
        // The stand-in only prints its arguments, and runs none of them.
        let shell = Shell::new("mkdir b; seq 100 > data");
        shell.write("stand-in", b"#!/bin/sh\necho \"got $*\" >&2; tar -c data; exit $CODE");
        let line = format!("./stand-in {}", form.replace('§', PASSWORD));
        let text = shell.ok(&format!(
            "exec 2>&1; chmod +x stand-in
            {BACKUP} --dry-run -- {line}
            {BACKUP} --dry-run --format json -- {line}
            CODE=0 {BACKUP} --verbose -- {line}
            CODE=7 {BACKUP} --notify cat --ping {} -- {line} || true
            veritar status b || veritar status b --format json || true
            veritar audit b --results r --report json=audit.json --report html=audit.html || true",
            monitor.url
        ));
        assert!(text.contains("`./stand-in` failed with exit code 7") && !text.contains(PASSWORD), "{text}");
        assert_eq!(shell.run(&format!("grep -r {PASSWORD} b r audit.json audit.html")), (1, "".into(), "".into()));
        assert_eq!(shell.ok("grep -lF '[secret]' b/*.json").lines().count(), 2, "a receipt and a failure report");
    }

    let bodies: String = monitor.requests(2 * FORMS.len()).into_iter().map(|(_, body, _)| body).collect();
    assert!(bodies.matches("`./stand-in` failed").count() >= FORMS.len() && !bodies.contains(PASSWORD), "{bodies}");
}

#[test]
fn messages_have_no_arguments_at_all() {
    for line in ["false §", "missing §", "'missing §'", "KEY=§"] {
        let line = line.replace('§', PASSWORD);
        let (_, text, _) = Shell::new("mkdir b").run(&format!("exec 2>&1; {BACKUP} -- {line} || veritar status b"));
        assert!(text.contains("failed") && !text.contains(PASSWORD), "{text}");
    }
}

fn edit_json(shell: &Shell, path: &str, edit: impl Fn(&mut Value)) {
    let mut document = serde_json::from_slice(&shell.read(path)).unwrap();
    edit(&mut document);
    shell.write(path, document.to_string().as_bytes());
}

#[test]
fn the_failure_report_of_an_earlier_release_is_masked() {
    let shell = Shell::new(&format!("mkdir b; {BACKUP} -- false || true"));
    edit_json(&shell, shell.ok("ls b/*.json").trim(), |report| {
        let line = format!("mysqldump -p{PASSWORD} shop");
        report["troubles"] = json!([format!("`{line}` failed with exit code 2; stderr: {PASSWORD} is wrong")]);
        report["ran"][0]["command"] = json!(line);
    });
    let (_, text, _) = shell.run("veritar status b");
    assert!(text.contains("`mysqldump` failed with exit code 2; stderr: [secret] is wrong"), "{text}");
}

#[test]
fn jobs_outlast_the_upgrade_and_their_old_digests_are_not_passed_on() {
    if !program("sqlite3") {
        return;
    }
    let line = |database: &str, password: &str| format!("env PASSWORD={password} cat {database}");
    let old_digest = |database| blake3::hash(line(database, PASSWORD).as_bytes()).to_hex()[..8].to_owned();
    for new_password in [PASSWORD, "changed"] {
        // Only their commands tell these two databases apart.
        let shell = Shell::new("mkdir b; sqlite3 shop 'create table t(v); insert into t values (1)'; cp shop wiki");
        let back_up = |database, password| -> Value {
            let receipt = shell.ok(&format!("{BACKUP} --keep-last 1 --format json -- {}", line(database, password)));
            serde_json::from_str(&receipt).unwrap()
        };
        let [_, _, shop, wiki] = ["shop", "wiki", "shop", "wiki"].map(|database| back_up(database, PASSWORD));
        assert_ne!(shop["job"]["id"], wiki["job"]["id"]);
        for (receipt, own, other) in [(&shop, "shop", "wiki"), (&wiki, "wiki", "shop")] {
            edit_json(&shell, &format!("b/{}.manifest.json", receipt["archive"].as_str().unwrap()), |receipt| {
                let tables = receipt["job"]["database"]["tables"].take();
                receipt["job"]["database"] =
                    json!({ "tables": tables, "command": old_digest(own), "earlier_commands": [old_digest(other)] });
                receipt["scope"]["command"] = json!(old_digest(own));
                receipt["ran"][0]["command"] = json!(line(own, PASSWORD));
            });
        }

        for (database, earlier) in [("shop", &shop), ("shop", &shop), ("wiki", &wiki), ("shop", &shop)] {
            let receipt = back_up(database, new_password);
            assert_eq!(receipt["job"]["id"], earlier["job"]["id"]);
            assert_eq!(receipt["scope"], earlier["scope"]);
            assert_eq!(receipt["new_warnings"], json!([]));
            let text = receipt.to_string();
            assert!(!text.contains(&old_digest("shop")) && !text.contains(&old_digest("wiki")), "{text}");
            assert_eq!(shell.ok("ls b/*.manifest.json").lines().count(), 2);
        }
    }
}
