//! Users' text stays text in the output of every command, and in the commands that veritar prints.

mod steps;

use std::fmt::Write as _;

use support::shell::Shell;
use support::{at, programs, python_modules};

/// Each fits into the 63 bytes of a name in PostgreSQL.
const AWKWARD: [&str; 5] = [
    "a##[error]b ##vso[task.complete]c",
    "::warning::d",
    "q\"u'o,t;e<&>%41|$(x)`y`\\z$$",
    "line\n::error::two\ttab\x1b[31m",
    "-dash $veritar$ *é=",
];

/// The text is the name of a directory, of archives, members, links, owners, tables, databases and a series.
const SETUP: &str = r#"
    N=$(cat name); B="./$N"; A="$B/$N-2030-01-02.tar"; BAD="$B/$N-2030-01-03.tar"; mkdir "$B" src to out
    cd src; { echo "$N"; seq 999; } > "./$N"; ln -s "./$N" link
    quoted=${N//\"/\"\"}
    printf -- '--\n-- PostgreSQL database dump\n--\nCREATE DATABASE "%s";\nCREATE TABLE public."%s" (a text);
COPY public."%s" (a) FROM stdin;\n1\n\\.\n-- %s\n--\n-- PostgreSQL database dump complete\n--\n' \
        "$quoted" "$quoted" "$quoted" "" > "./$N.sql"
    pack() { tar --no-unquote --owner="${N//:/}:7" -cf "../$1" -- "${@:2}"; }
    pack "$A" "$N" "$N.sql" link; echo more >> "./$N"; gzip < "./$N" | head -c 999 > "./$N.gz"; pack "$BAD" "$N" "$N.gz"
    cd ..; head -c 3000 "$A" > "$B/cut $N.tar"
    openssl genpkey -algorithm ed25519 -out sign.key
    json=$(python3 -c 'import json; print(json.dumps(open("name").read(), ensure_ascii=False))')
    printf '[[entry]]\npath = "absent"\nwhy = %s\nfix = %s\n' "$json" "$json" > "$B/rules.toml"
    printf '[[case]]\narchive = %s\nverdict = "fail"\n' "$json" > cases.toml
    printf '[series.a]\nfiles = ["*"]\ndirectory = %s\n' "$json" > settings.toml
    printf '[[files]]\npath = %s\nto = "to"\nunencrypted = true\n' "$json" > plan.toml
    export N B A BAD"#;

/// Each command with its arguments, and the kind of its output. `*` stands for each value of its `--format`.
const COMMANDS: [(&str, &str, &str); 30] = [
    ("verify", r#""$B" --rules "$B/rules.toml" --sign-key sign.key"#, "*"),
    ("verify", r#""$BAD" --verbose"#, "text"),
    ("audit", r#""$B" --sign-key sign.key"#, "*"),
    ("audit", r#""$A" --print-config"#, "toml"),
    ("rehearse", r#""$BAD""#, "*"),
    ("show", r#""$A""#, "*"),
    ("list", r#""$A""#, "*"),
    ("list", r#""$B" --nested"#, "text"),
    ("find", r#"'*' "$B""#, "*"),
    ("find", r#"--content . '*' "$A""#, "text"),
    ("diff", r#""$A" "$BAD""#, "*"),
    ("diff", r#""$A" src"#, "*"),
    ("extract", r#""$BAD" --to "$B/x$RANDOM$RANDOM""#, "*"),
    ("repair", r#""$B/cut $N.tar" --to "$B/x$RANDOM$RANDOM""#, "*"),
    ("cat", r#""$A" -- "$N""#, "content"),
    ("restore-script", r#""src/$N.sql" --database="$N""#, "unchecked"),
    ("restore", r#""$B""#, "text"),
    ("backup files", r#""src/$N" --name="x $N" --to to --unencrypted"#, "*"),
    ("backup command", r#"--name c --to to --unencrypted -- sh -c 'echo "$N" >&2; exit 1' "$N""#, "*"),
    ("backup all", "--plan plan.toml", "*"),
    ("status", "to", "*"),
    ("prune", "to --keep-last 1 --dry-run", "text"),
    ("series", "to", "text"),
    ("rules check", r#""$B/rules.toml" "$A""#, "text"),
    ("rules test", "cases.toml", "text"),
    ("rules init", r#"--from "$A""#, "unchecked"),
    ("explain", r#"-- "$N""#, "text"),
    ("config show", "--config settings.toml", "toml"),
    ("job swarm", r#"/b --results /r --ignore-series="$N""#, "script"),
    ("job kubernetes", r#"/b --results /r --ignore-series="$N""#, "yaml"),
];

/// These print no text of the user, or share their reports with `backup files`.
const WITHOUT_NAMES: &str = "completions,man,schema,rules list,rules show,unlock-swarm,backup swarm,backup ucp,\
    backup ucp-api,backup dtr,backup msr,backup images";

fn command_at(words: &str) -> clap::Command {
    words.split(' ').fold(veritar::cli::command(), |outer, word| outer.find_subcommand(word).unwrap().clone())
}

fn formats_of(words: &str) -> Vec<String> {
    let command = command_at(words);
    let format = command.get_arguments().find(|option| option.get_long() == Some("format"));
    format.iter().flat_map(|format| format.get_possible_values()).map(|value| value.get_name().to_owned()).collect()
}

#[test]
fn every_command_is_covered() {
    let program = veritar::cli::command();
    for outer in program.get_subcommands() {
        let name = outer.get_name();
        let mut leaves: Vec<String> =
            outer.get_subcommands().map(|inner| format!("{name} {}", inner.get_name())).collect();
        leaves.extend(leaves.is_empty().then(|| name.to_owned()));
        for words in leaves {
            let kinds: Vec<&str> = COMMANDS.iter().filter(|(own, ..)| *own == words).map(|(.., kind)| *kind).collect();
            // A job passes its format on to `audit`.
            let has_own_formats = !formats_of(&words).is_empty() && name != "job";
            let is_covered = if has_own_formats { kinds.contains(&"*") } else { !kinds.is_empty() };
            let is_internal = command_at(&words).is_hide_set();
            assert!(
                is_covered || is_internal || WITHOUT_NAMES.split(',').any(|own| own == words),
                "{words} needs a row"
            );
        }
    }
}

#[test]
fn awkward_names_stay_text_in_every_format() {
    if !programs(&["openssl", "python3", "promtool"]) || !python_modules(&["yaml"]) {
        return;
    }
    let mut script = format!("{SETUP}\n");
    let mut number = 0;
    for (words, arguments, kind) in COMMANDS {
        for format in if kind == "*" { formats_of(words) } else { vec![kind.to_owned()] } {
            number += 1;
            let option = if kind == "*" { format!("--format {format}") } else { String::new() };
            let out = if format == "unchecked" { "/dev/null".to_owned() } else { format!("out/{number}.{format}") };
            writeln!(script, "printf %s '{words}' > out/{number}.command").unwrap();
            writeln!(script, "veritar {words} {option} {arguments} > {out} 2> out/{number}.errors || test $? -le 4")
                .unwrap();
        }
    }
    writeln!(script, "python3 '{}'", at("../tests/cli/texts/parse.py")).unwrap();

    for name in AWKWARD {
        let shell = Shell::new("");
        shell.write("name", name.as_bytes());
        assert_eq!(shell.ok(&script), "", "{name:?}");
    }
}
