//! A password, and the content of an encrypted archive, reach nobody who could not read them before.

use support::machine::Machine;
use support::shell::Shell;

use crate::notify::Monitor;

/// Each line of a script gets a password of its own in place of `@`, so that no spelling hides behind another.
const SPELLINGS: [&str; 19] = [
    "PASSPHRASE='correct @ battery'; true --passphrase \"$PASSPHRASE\"",
    "true '--password=two @'",
    "true; echo @ | true --passphrase-fd 0",
    "P=@; true mysqldump -u root -p$P",
    "PGPASSWORD=@ true",
    "export MYSQL_PWD=@",
    "DB_PASS='@'; true \"$DB_PASS\"",
    "PASSWORD=$(echo @)",
    "true --password=@",
    "true --password @",
    "mysqldump -u shop -p@ 2>&1 | cat > /dev/null",
    "true postgresql://shop:@%40x@db/shop",
    "true 'host=db password=@'",
    "true curl -u shop:@ -H 'X-Other: 1'",
    "TOKEN='x;(@'",
    "echo 'cannot open mysql://shop:@@db/shop' >&2",
    "echo '> Authorization: Bearer @' >&2",
    "echo '{\"user\": \"shop\", \"password\": \"@\"}' >&2",
    "echo \"login failed for $SITE_PASSWORD and $1\" >&2",
];

#[test]
fn a_password_appears_in_no_output() {
    let machine = Machine::new();
    let monitor = Monitor::start(&machine, false, "200 OK");
    let shell = Shell::new(
        "mkdir b; printf '#!/bin/sh\\ncat > notified; env | grep ^VERITAR_ >> notified' > tell; chmod +x tell",
    );
    let mut runs = 0;
    for interpreter in ["sh", "bash"] {
        for (number, spelling) in SPELLINGS.iter().enumerate() {
            let line = spelling.replacen('@', &format!("Tr0ub4dor{number}"), 1);
            // A message that a program writes itself is also tested without the trace of its `echo`.
            let trace = if line.starts_with("echo") { "" } else { "set -x" };
            shell.write("dump.sh", format!("{trace}\n{line}\necho 'no route to the database' >&2; exit 1").as_bytes());
            let (code, out, log) = shell.run(&format!(
                "SITE_PASSWORD=Tr0ub4dorEnv VERITAR_LOG=debug veritar backup command --name shop --to b --unencrypted -v \
                 --ping {} --notify ./tell -- {interpreter} dump.sh --password=Tr0ub4dorArg",
                monitor.url
            ));
            assert_eq!((code, out.contains("no route to the database")), (4, true), "{out}{log}");
            runs += 1;

            let (_, stored, _) = shell.run("cat b/*.json notified; veritar status b --format json; true");
            let (_, status, _) = shell.run("veritar status b");
            let (_, ping, _) = monitor.requests(2 * runs).pop().unwrap();
            assert!(ping.contains("exit code 1") && !ping.contains("no route"), "{ping}");

            for text in [out, log, stored, status, ping] {
                assert!(!text.contains("Tr0ub4dor"), "{interpreter}: {line}\n{text}");
            }
        }
    }
}

#[test]
fn a_traced_value_stays_hidden_whatever_its_prompt_and_its_lines() {
    let key = r"-----BEGIN KEY-----\n+Tr0ub4dor=\nTr0ub4dor\n-----END KEY-----";
    for script in [
        "/bin/echo Tr0ub4dor > /dev/null",
        "PS4='[job] '; echo Tr0ub4dor > /dev/null",
        "PS4='+dump.sh:'; echo Tr0ub4dor > /dev/null",
        r#"login=$(cat login); printf '%s\n' "$login" > /dev/null"#,
        r#"pem=$(cat key); echo "$pem" > /dev/null"#,
        "printf 'Dumping... ' >&2; P=Tr0ub4dor",
        r#"BACKUP_KEY=$(tail -n 1 login); sh -c 'echo no route >&2; exit 1' "key='$BACKUP_KEY'" || exit"#,
        "PS4='+ ${LINENO}: '; P=Tr0ub4dor; sh -c 'echo no route >&2' || true; exit 1",
    ] {
        let shell = Shell::new(&format!(r"mkdir b; printf 'me\nTr0ub4dor\n' > login; printf -- '{key}' > key"));
        shell.write("dump.sh", format!("{script}; echo no route >&2; exit 1").as_bytes());
        for program in ["sh", "bash"] {
            let backup = format!("veritar backup command --name shop --to b --unencrypted -v -- {program} -x dump.sh");
            let (_, out, log) = shell.run(&format!("{backup}; cat b/*.json"));
            assert!(!out.contains("Tr0ub4dor") && !log.contains("Tr0ub4dor"), "{out}{log}");
            assert!(out.contains("no route"), "{out}");
        }
    }
}

#[test]
fn only_the_trace_of_the_failed_command_has_arguments() {
    let shell = Shell::new(r"printf 'me\nTr0ub4dor\n' > login; echo 'echo connected >&2' > client");
    let script = r#"
        read -r _ word < login.line; login=$(cat login)
        set -x
        [ -n "$word" ]
        [ -n "$login" ]
        sh client shop "$word"
        test "$word"
        tar -c "$1""#;
    shell.write("login.line", b"me Tr0ub4dor\n");
    shell.write("dump.sh", script.as_bytes());
    for program in ["sh", "bash"] {
        for (file, expected_code) in [("client", 0), ("absent", 4)] {
            let (code, out, log) = shell.run(&format!(
                "rm -rf b; mkdir b
                 veritar backup command --name shop --to b --unencrypted --level full -v -- {program} dump.sh {file}"
            ));
            let stored = shell.ok("cat b/*.json");
            assert_eq!(code, expected_code, "{out}{log}");
            assert_eq!(stored.contains(&format!("+ tar -c {file}")), code != 0, "{stored}");
            for text in [out, log, stored] {
                assert!(!text.contains("Tr0ub4dor"), "{program}, {file}: {text}");
            }
        }
    }
}

/// Returns each way in which two processes can write these pieces to one pipe.
fn interleavings(left: &[&str], right: &[&str]) -> Vec<String> {
    let (Some((own, left_rest)), Some((other, right_rest))) = (left.split_first(), right.split_first()) else {
        return vec![[left, right].concat().concat()];
    };
    let left_first = interleavings(left_rest, right).into_iter().map(|rest| format!("{own}{rest}"));
    left_first.chain(interleavings(left, right_rest).into_iter().map(|rest| format!("{other}{rest}"))).collect()
}

#[test]
fn a_password_stays_hidden_however_the_traces_of_a_pipeline_mix() {
    // strace shows that dash writes its traces in these pieces.
    let mixtures = interleavings(&["+ ", "echo", " Tr0ub4dor@", "\n"], &["+ ", "gpg", " --passphrase-fd", " 0", "\n"]);
    let with_message =
        |(number, mixed): (usize, &String)| mixed.replace('@', &format!("{number:03}")) + "+ expr 1 + 2\nno route\n";
    let shell = Shell::new("mkdir b; echo 'cat traces >&2; exit 1' > dump.sh");
    shell.write("traces", mixtures.iter().enumerate().map(with_message).collect::<String>().as_bytes());

    let (_, out, log) =
        shell.run("veritar backup command --name shop --to b --unencrypted -v --format json -- sh dump.sh");
    assert!(!out.contains("Tr0ub4dor") && !log.contains("Tr0ub4dor"), "{out}{log}");
    for harmless in ["\"+ expr ", "\"no route\""] {
        assert_eq!(out.matches(harmless).count(), mixtures.len(), "{out}");
    }
}

#[test]
fn decrypted_files_and_stored_results_are_private() {
    let shell = Shell::new(
        "umask 022; mkdir b plain site; seq 90000 > site/page; (umask 077; echo phrase > pw)
        veritar backup command --name site --level full --to b --passphrase-file pw -- tar -C site -c .
        tar -czf plain/a.tgz site; head -c -30 b/*.gpg > cut.gpg",
    );
    let modes = |script: &str, paths: &str| shell.ok(&format!("umask 022; {script} > /dev/null; stat -c %a {paths}"));
    let extract = "veritar extract b/*.gpg --passphrase-file pw --to";
    assert_eq!(modes(&format!("{extract} new/out"), "new new/out new/out/page"), "755\n700\n644\n");
    assert_eq!(modes("veritar extract plain/a.tgz --to public", "public"), "755\n");
    let salvage = "{ veritar extract --salvage cut.gpg --passphrase-file pw --allow-unauthenticated --to saved || :; }";
    assert_eq!(modes(salvage, "saved"), "700\n");

    assert_eq!(modes("veritar audit plain --results own", "own"), "700\n");
    assert_eq!(shell.ok("find own -perm /077"), "");
    shell.ok("mkdir -m 775 shared; umask 077; veritar audit plain --results shared");
    let modes_in_shared = shell.ok("find shared -name .catalog -prune -o -type f -printf '%m\\n' | sort -u");
    assert_eq!(modes_in_shared, "640\n");
}
