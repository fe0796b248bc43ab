//! The options and the text of `list`, `cat`, `find`, `diff` and `repair`.

use serde_json::Value;
use support::archives::tar_of;
use support::program;
use support::shell::Shell;
use veritar_core::unescaped;

/// The directory `app`, and its backups of three days in `b`. The contract is missing from the last backup.
/// Removes the fields that describe a listing instead of its members, which come last.
const WITHOUT_MARKS: &str = r#"sed 's/,"filtered":.*/}/'"#;

fn backups() -> Shell {
    Shell::new(
        r"mkdir -p b app/config app/files
          echo 'port: 1' > app/app.yml; echo a > app/config/a.conf; printf 'x\0y' > app/files/contract-7.pdf
          tar --sort=name -czf b/app-2026-12-01.tar.gz app
          echo 'port: 2' > app/app.yml; tar --sort=name -czf b/app-2026-12-02.tar.gz app
          cp b/app-2026-12-02.tar.gz a.tar.gz
          rm app/files/contract-7.pdf; tar --sort=name -czf b/app-2026-12-03.tar.gz app",
    )
}

fn document(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

fn field<'a>(objects: &'a [Value], name: &str) -> Vec<&'a str> {
    objects.iter().map(|object| object[name].as_str().unwrap_or("-")).collect()
}

/// Runs `command` on a pseudo-terminal with 40 columns, and returns its exit code and what it shows.
fn on_terminal(shell: &Shell, command: &str) -> (i32, String) {
    let script = format!("script --quiet --return --command 'stty cols 40; NO_COLOR=1 {command}' /dev/null");
    let (code, screen, _) = shell.run(&script);
    (code, screen.replace("\r\n", "\n"))
}

#[test]
fn only_selects_the_same_members_as_tar() {
    let shell = backups();
    for path in ["app/config", "app/config/", "app/app.yml", "app"] {
        let listed = shell.ok(&format!("veritar list --format names a.tar.gz --only {path}"));
        assert_eq!(listed, shell.ok(&format!("tar -tf a.tar.gz {path}")));
    }
    let listed = shell.fails("veritar list --format names a.tar.gz --only '*.conf' --only absent", 1, &["absent"]);
    assert_eq!(listed, "app/config/a.conf\n");
    shell.fails("veritar list a.tar.gz --only '['", 2, &["--only"]);
}

#[test]
fn selected_members_keep_their_digests_and_conditions() {
    let shell = backups();
    shell.ok("gzip -d < a.tar.gz > damaged.tar; printf XXXX | dd of=damaged.tar bs=1 seek=520 conv=notrunc");
    for arguments in ["a.tar.gz --hash sha256,md5", "damaged.tar --salvage --hash sha256"] {
        let list = format!("veritar list --format jsonl {arguments}");
        let (_, all, _) = shell.run(&format!("{list} | {WITHOUT_MARKS}"));
        let (_, selected, _) = shell.run(&format!("{list} --only a.conf --only '*.pdf' | {WITHOUT_MARKS}"));
        let expected: Vec<_> = all.lines().filter(|line| line.contains("a.conf") || line.contains(".pdf")).collect();
        assert_eq!(expected.len(), 2, "{all}");
        assert_eq!(selected.lines().collect::<Vec<_>>(), expected);
    }
}

#[test]
fn json_has_the_objects_of_jsonl() {
    let shell = backups();
    for (command, array) in [
        ("list a.tar.gz --hash sha256", "members"),
        ("list a.tar.gz --frames", "frames"),
        ("find app.yml b", "members"),
    ] {
        let lines = shell.lines(&format!("veritar {command} --format jsonl | {WITHOUT_MARKS}"));
        assert_eq!(document(&shell.ok(&format!("veritar {command} --format json")))[array], Value::Array(lines));
    }
    let layers = document(&shell.ok("veritar list --layers --format json a.tar.gz"));
    assert_eq!(shell.lines("veritar list --layers --format jsonl a.tar.gz"), [layers]);
}

#[test]
fn the_json_listing_of_a_damaged_file_is_a_complete_document() {
    let shell = backups();
    shell.ok("head -c -20 a.tar.gz > truncated.tar.gz; : > empty.tar");
    for arguments in ["truncated.tar.gz", "truncated.tar.gz --anomalies", "truncated.tar.gz --frames", "empty.tar"] {
        let (code, out, _) = shell.run(&format!("veritar list --format json {arguments}"));
        assert_ne!(code, 0);
        assert!(document(&out)["findings"][0]["code"].is_string(), "{out}");
    }
    let listing = document(&shell.ok("veritar list --format json --archive-hash md5 a.tar.gz"));
    assert_eq!(listing["archive_files"][0]["digests"]["md5"], shell.ok("md5sum a.tar.gz")[..32]);
}

#[test]
fn a_member_in_place_of_a_volume_is_explained() {
    let shell = backups();
    shell.fails("veritar list a.tar.gz app/app.yml", 1, &["veritar list a.tar.gz --only app/app.yml"]);
    shell.fails("veritar list a.tar.gz etc/absent", 4, &["--only etc/absent"]);
    shell.fails("veritar list a.tar.gz app/config", 2, &["--only app/config"]);
    let (_, _, error) = shell.run("gzip -dk a.tar.gz; veritar list a.tar app/app.yml");
    assert!(error.contains("--only app/app.yml"), "{error}");
}

#[test]
fn volumes_follow_the_option_or_the_archive() {
    let shell = backups();
    let expected = shell.ok("split -n 3 a.tar.gz part-; veritar list a.tar.gz");
    for volumes in ["part-aa --volumes part-ab part-ac", "part-aa part-ab part-ac"] {
        assert_eq!(shell.run(&format!("veritar list {volumes}")), (0, expected.clone(), String::new()));
        // The output must not be appended to a volume.
        assert_eq!(shell.run(&format!("veritar list {volumes} >> part-ac")).0, 2);
    }
}

#[test]
fn find_searches_listings() {
    let shell = backups();
    shell.ok("mkdir hashed plain; for a in $(ls b); do veritar list --format jsonl b/$a > plain/$a.jsonl
              veritar list --format jsonl --hash sha256 b/$a > hashed/$a.jsonl; done");
    let in_archives = shell.lines("veritar find --format jsonl app.yml b");
    for listings in ["hashed", "hashed/*"] {
        let found = shell.lines(&format!("veritar find --format jsonl app.yml {listings}"));
        assert_eq!(field(&found, "change"), ["first", "changed", "same"]);
        assert_eq!(field(&found, "sha256"), field(&in_archives, "sha256"));
    }
    let found = shell.lines("veritar find --format jsonl app.yml plain");
    assert_eq!(field(&found, "change"), ["first", "unknown", "unknown"]);

    shell.ok("veritar list --format jsonl a.tar.gz | veritar find app.yml -");
    for format in ["csv", "json"] {
        shell.fails(&format!("veritar list --format {format} a.tar.gz > l; veritar find app.yml l"), 2, &["jsonl"]);
    }
}

#[test]
fn find_suggests_a_pattern_that_matches() {
    let shell = backups();
    for (word, suggested) in
        [("contract", "'*contract*'"), ("CONTRACT", "--ignore-case '*CONTRACT*'"), ("files/con", "'**/*files/con*'")]
    {
        shell.fails(&format!("veritar find {word} b"), 1, &[suggested, "app/files/contract-7.pdf"]);
        shell.ok(&format!("veritar find {suggested} b"));
    }
    assert_eq!(shell.run("veritar find absent b").2, "");
    assert_eq!(shell.run("veritar find --quiet contract b").2, "");
}

#[test]
fn find_says_when_a_member_left_its_series() {
    let shell = backups();
    // Neither another series nor a truncated archive shows that a member was removed.
    shell.ok("tar -cf b/other-2026-12-04.tar app/config; head -c 60 a.tar.gz > b/app-2026-12-05.tar.gz");
    let removals = |name: &str| {
        let (_, out, _) = shell.run(&format!("veritar find --format json {name} b"));
        field(document(&out)["members"].as_array().unwrap(), "removed_in").join(" ")
    };
    assert_eq!(removals("contract-7.pdf"), "- b/app-2026-12-03.tar.gz");
    assert_eq!(removals("app.yml"), "- - -");

    let (_, text, _) = shell.run("veritar find contract-7.pdf b");
    let row: Vec<_> = text.lines().nth(3).unwrap().split_whitespace().collect();
    assert_eq!(row, ["removed", "b/app-2026-12-03.tar.gz"]);
}

#[test]
fn the_rows_of_find_are_not_wrapped() {
    if !program("script") {
        return;
    }
    let shell = backups();
    let command = "veritar find --progress never contract-7.pdf b";
    assert_eq!(on_terminal(&shell, command), (0, shell.ok(command)));
}

#[test]
fn cat_suggests_similar_paths() {
    let shell = backups();
    shell.fails("veritar cat a.tar.gz etc/app.yml", 1, &["\n  app/app.yml\n"]);
    shell.fails("veritar cat a.tar.gz Contract", 1, &["\n  app/files/contract-7.pdf\n"]);
    assert_eq!(shell.run("veritar cat a.tar.gz absent").2.lines().count(), 1);
}

#[test]
fn cat_shows_only_text_on_a_terminal() {
    if !program("script") {
        return;
    }
    let shell = backups();
    assert_eq!(on_terminal(&shell, "veritar cat -q a.tar.gz app/app.yml"), (0, "port: 2\n".to_owned()));
    for arguments in ["", "--salvage", "app/files/contract-7.pdf"] {
        let (code, screen) = on_terminal(&shell, &format!("veritar cat -q a.tar.gz {arguments}"));
        assert!(code == 2 && screen.contains("> FILE") && !screen.contains('\0'), "{code} {screen}");
    }
    assert_eq!(shell.ok("veritar cat a.tar.gz app/files/contract-7.pdf"), "x\0y");
}

#[test]
fn names_are_not_printed_as_workflow_commands() {
    let names = ["::error::a", "  ::error::b", "##[error]c", "d/##[error]e"];
    let shell = Shell::new("tar -cf empty.tar -T /dev/null");
    shell.write("a.tar", &tar_of(&names.map(|name| (name, &b"x"[..])), &[]));
    for command in [
        "list a.tar",
        "list --format names a.tar",
        "list --format csv a.tar",
        "list --format bodyfile a.tar",
        "list --frames a.tar",
        "find '*' a.tar",
        "diff empty.tar a.tar",
        "cat a.tar error",
    ] {
        let (_, out, error) = shell.run(&format!("veritar {command}"));
        let text = out + &error;
        assert!(text.contains("error::a") && !text.contains("##["), "{command}: {text}");
        assert!(!text.lines().any(|line| line.trim_start().starts_with("::")), "{command}: {text}");
    }

    let listed = shell.ok("veritar list --format names a.tar");
    for (shown, name) in listed.lines().zip(names) {
        assert_eq!(unescaped(shown.as_bytes()).unwrap(), name.as_bytes());
        assert_eq!(shell.ok(&format!("cat a.tar | veritar cat - '{shown}'")), "x");
        assert_eq!(shell.ok(&format!("veritar list --format names a.tar --only '{shown}'")), format!("{shown}\n"));
    }
}

#[test]
fn csv_escapes_a_formula_after_white_space() {
    let shell = Shell::new("true");
    shell.write("a.tar", &tar_of(&[(" =1+1", b"x"), ("\u{a0}@A1", b"x")], &[]));
    let table = shell.ok("veritar list --format csv a.tar");
    assert!(table.contains("\" \\x3d1+1\",") && table.contains("\"\u{a0}\\x40A1\","), "{table}");
}

#[test]
fn diff_accepts_the_option_of_tar_for_exclusions() {
    let shell = backups();
    let diff = "veritar diff b/app-2026-12-02.tar.gz b/app-2026-12-03.tar.gz";
    assert_eq!(shell.run(diff).0, 1);
    let with_own_name = shell.ok(&format!("{diff} --exclude-member '*.pdf' --ignore-property mtime"));
    assert_eq!(shell.ok(&format!("{diff} --exclude '*.pdf' --ignore-property mtime")), with_own_name);
}

#[test]
fn find_suggests_the_next_command() {
    let shell = backups();
    shell.fails("veritar find '*CONTRACT*' b", 1, &["--ignore-case '*CONTRACT*'"]);
    let (_, screen) = on_terminal(&shell, "stty rows 24; veritar find contract-7.pdf b");
    assert!(screen.ends_with("veritar cat b/app-2026-12-02.tar.gz app/files/contract-7.pdf\n"), "{screen}");
    assert!(!shell.ok("veritar find contract-7.pdf b").contains("veritar cat"));
}

#[test]
fn find_reports_a_truncation_once() {
    let shell = Shell::new("seq 100000 > numbers; tar -czf a.tar.gz numbers; truncate -s 50000 a.tar.gz");
    let (code, _, error) = shell.run("veritar find numbers a.tar.gz");
    assert_eq!((code, error.matches("/truncated").count()), (1, 1), "{error}");
}

#[test]
fn cat_shows_how_to_extract_a_directory() {
    let shell = backups();
    shell.ok("tar -czf dot.tar.gz ./app");
    let advice = "veritar extract dot.tar.gz --to restored ./app/config";
    shell.fails("veritar cat dot.tar.gz app/config", 1, &[advice]);
    shell.ok(&format!("{advice}; diff -r app/config restored/app/config"));
}
