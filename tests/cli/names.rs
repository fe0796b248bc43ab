//! Names that are not UTF-8 or have escapes, in `list`, `cat` and `find`.

use support::program;
use support::shell::Shell;
use veritar_testkit::tarball::Tarball;

/// A shell with `old.tar`, whose files have these names in `charset`, as iconv writes them, and in UTF-8 as their
/// content.
fn archive_in(charset: &str, names: &str) -> Shell {
    Shell::new(&format!(
        "mkdir t; for name in {names}; do printf %s $name > t/\"$(printf %s $name | iconv -f utf8 -t {charset})\"; done
        tar -cf old.tar -C t ."
    ))
}

#[test]
fn names_are_decoded_as_iconv_encodes_them() {
    if !program("iconv") {
        return;
    }
    for (charset, name) in [
        ("latin1", "Größe.txt"),
        ("CP437", "naïve½■"),
        ("ibm850", "SØREN_Ã"),
        ("cp852", "Łódź"),
        ("cp866", "Отчёт"),
        // The second byte of the first character is a backslash.
        ("cp932", "表示"),
        ("iso-2022-jp", "日本"),
    ] {
        let shell = archive_in(charset, name);
        assert_eq!(
            shell.ok(&format!("veritar list --format names --charset {charset} old.tar")),
            format!("./\n./{name}\n")
        );
        assert_eq!(shell.ok(&format!("veritar cat --charset {charset} old.tar {name}")), name);
        assert!(
            shell.ok(&format!("veritar find --charset {charset} '{name}*' old.tar")).starts_with(&format!("{name}\n"))
        );
    }
}

#[test]
fn a_guess_is_marked_and_the_raw_bytes_stay() {
    if !program("iconv") {
        return;
    }
    let shell = archive_in("cp1251", "договор.doc отчёт_за_январь.xls Фотографии письмо.txt");
    let out = shell.fails("veritar list --charset auto old.tar", 0, &["windows-1251, which is a guess"]);
    assert!(out.contains("./письмо.txt  (guessed as windows-1251)\n"), "{out}");
    assert_eq!(shell.fails("veritar cat --charset auto old.tar письмо.txt", 0, &["guess"]), "письмо.txt");
    let found = &shell.lines("veritar find --charset auto --format jsonl 'дог*' old.tar")[0];
    assert!(found["decoded"]["path"] == "договор.doc" && found["decoded"]["guessed"] == true, "{found}");
    let raw = shell.lines("veritar list --format jsonl old.tar");
    let mut decoded = shell.lines("veritar list --format jsonl --charset auto old.tar");
    let names: Vec<_> = decoded.iter_mut().filter_map(|line| line.as_object_mut()?.remove("decoded")).collect();
    assert!(names.len() == 4 && names.iter().all(|it| it["guessed"] == true && it["charset"] == "windows-1251"));
    assert_eq!(decoded, raw);
    let table = shell.ok("veritar list --format csv --charset cp1251 old.tar | grep письмо");
    assert!(table.starts_with(r"./\xef\xe8") && table.ends_with(",./письмо.txt,,windows-1251,false\r\n"), "{table}");
    for (arguments, word) in [
        ("--charset auto - < old.tar", "twice"),
        ("--charset utf-16 old.tar", "latin1"),
        ("--charset latin1 --format mtree old.tar", "raw names"),
    ] {
        shell.fails(&format!("veritar list {arguments}"), 2, &[word]);
    }
}

#[test]
fn cat_and_find_take_names_as_list_prints_them() {
    let shell = Shell::new(
        r#"mkdir t; cd t; n=0; for name in $'caf\xe9' $'two\nlines' 'back\slash' $'\e[1m' $'a\xe2\x80\xaeb' 'x[1]{2}'; do
        echo $((n += 1)) > "$name"; tar --no-unquote -rf ../odd.tar "$name"; done"#,
    );
    let names = shell.ok("veritar list --format names odd.tar");
    assert_eq!(names.lines().count(), 6);
    for (number, name) in (1..).zip(names.lines()) {
        let script = format!("veritar cat odd.tar '{name}'; veritar cat - '{name}' < odd.tar");
        assert_eq!(shell.ok(&script), format!("{number}\n{number}\n"));
        assert!(shell.ok(&format!("veritar find '{name}' odd.tar")).starts_with(&format!("{name}\n")), "{name}");
    }
    shell.ok(r"veritar find '*\xe9' odd.tar; veritar find $'caf\xe9' odd.tar; veritar cat odd.tar 'back\slash'");
    shell.fails(r"veritar find '*\xe8' odd.tar", 1, &[]);
}

#[test]
fn a_name_that_looks_like_an_escape_means_itself() {
    let shell = Shell::new("");
    let tar = Tarball::default().file("a-b.mount", b"dash").file(r"a\x2db.mount", b"systemd");
    shell.write("units.tar", &tar.file("a\nb", b"line feed").file(r"a\nb", b"backslash").end());
    for (arguments, content) in [
        (r"units.tar 'a\x2db.mount'", "systemd"),
        (r"- 'a\x2db.mount' < units.tar", "systemd"),
        (r"units.tar 'a\nb'", "backslash"),
        (r"units.tar 'a\x0ab'", "line feed"),
    ] {
        assert_eq!(shell.run(&format!("veritar cat {arguments}")), (0, content.to_owned(), String::new()));
    }
}
