//! Runs the corpus through all reading commands. The `.expect` files say what is wrong with each archive.

use std::path::{Path, PathBuf};

use support::shell::Shell;
use support::{corpus, passphrase, sampled};

/// How far a command looks. The table "What each command checks" in `docs/reference/outputs.md` gives the reasons.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// The layers and the headers.
    Structure,
    /// Also the inside of a dump or database.
    Content,
    /// Also the rules of the product.
    Rules,
}

const COMMANDS: [(&str, Reach); 14] = [
    ("verify --allow-unknown $A", Reach::Rules),
    ("show $A", Reach::Rules),
    ("audit --no-steps $A", Reach::Rules),
    ("repair $A --to new", Reach::Content),
    ("extract $A --to new", Reach::Content),
    ("cat $A > /dev/null", Reach::Content),
    ("cat $A absent", Reach::Structure),
    ("list $A", Reach::Structure),
    ("list $A --format jsonl --hash sha256", Reach::Structure),
    ("list $A --layers", Reach::Structure),
    ("find absent $A", Reach::Structure),
    ("find --content absent '*' $A", Reach::Structure),
    ("diff $A $A", Reach::Structure),
    ("rules init --from $A > /dev/null", Reach::Structure),
];

/// These errors are unusual, but show no damage.
const NO_DAMAGE: [&str; 6] =
    ["tar/incremental", "tar/long-path", "tar/no-members", "tar/prefix", "tar/slash-file", "tar/volume-label"];

fn archives_in(directories: &[&str]) -> Vec<(PathBuf, toml::Table)> {
    let entries = directories.iter().flat_map(|directory| std::fs::read_dir(corpus().join(directory)).unwrap());
    let mut paths: Vec<PathBuf> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.retain(|path| path.extension().is_some_and(|extension| extension == "expect"));
    paths.sort();
    paths
        .iter()
        .map(|path| (path.with_extension(""), std::fs::read_to_string(path).unwrap().parse().unwrap()))
        .collect()
}

fn codes<'a>(expected: &'a toml::Table, key: &str) -> impl Iterator<Item = &'a str> {
    expected.get(key).into_iter().flat_map(|codes| codes.as_array().unwrap()).map(|code| code.as_str().unwrap())
}

fn reach_needed(code: &str) -> Reach {
    match code.split_once('/').unwrap().0 {
        _ if NO_DAMAGE.contains(&code) => Reach::Rules,
        _ if code == "rule/archive-form" => Reach::Structure,
        "source" | "mangled" | "gzip" | "compressed" | "openpgp" | "tar" => Reach::Structure,
        "sql" | "sqlite" | "postgres" => Reach::Content,
        _ => Reach::Rules,
    }
}

/// Runs each command quietly and not. Returns those whose exit code and output `is_right` rejects.
fn wrong_runs(archive: &Path, is_right: impl Fn(&str, Reach, i32, &str) -> bool) -> Vec<String> {
    // The names in the corpus describe their damage, which must not count as output.
    let name = archive.file_name().unwrap().to_str().unwrap();
    let copy = format!("archive.{}", name.split_once('.').map_or("bin", |(_, suffixes)| suffixes));
    let shell = Shell::new(&format!(
        "cp '{}' {copy}; install -m 600 '{}' key",
        archive.display(),
        corpus().join("unlock-key").display()
    ));
    let mut wrong = Vec::new();
    for (command, reach) in COMMANDS {
        for quiet in ["", "--quiet"] {
            let secrets = format!("--passphrase-file {} --unlock-key-file key", passphrase());
            let (exit, out, error) = shell.run(&format!("rm -rf new*; A={copy}; veritar {command} {quiet} {secrets}"));
            if !is_right(command, reach, exit, &format!("{out}{error}")) {
                wrong.push(format!("{name}: {command} {quiet}: {exit}: {:.300?}", format!("{error}{out}")));
            }
        }
    }
    wrong
}

#[test]
fn no_command_is_silent_about_damage_that_it_has_read() {
    let mut archives = archives_in(&["bad", "kept"]);
    archives.retain(|(_, expected)| expected["verdict"].as_str() == Some("fail"));
    assert!(archives.len() > 140);
    let mut wrong = Vec::new();
    for (archive, expected) in sampled(17, archives) {
        let needed = codes(&expected, "errors").map(reach_needed).min().unwrap();
        let warnings = codes(&expected, "warnings").filter(|code| code.starts_with("tar/"));
        let problems: Vec<&str> = codes(&expected, "errors").chain(warnings).collect();
        wrong.extend(wrong_runs(&archive, |_, reach, _, output| {
            reach < needed || problems.iter().any(|code| output.contains(code))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn no_command_calls_a_healthy_archive_damaged() {
    let mut archives = archives_in(&["good", "kept"]);
    archives.retain(|(_, expected)| expected["verdict"].as_str() == Some("pass"));
    assert!(archives.len() > 25);
    let mut wrong = Vec::new();
    for (archive, _) in sampled(13, archives) {
        wrong.extend(wrong_runs(&archive, |command, _, exit, output| {
            // One archive alone need not make a cluster ready.
            let may_fail = command.contains("absent") || command.starts_with("audit");
            let has_accusation =
                ["damaged", "truncated", "corrupt", "incomplete"].iter().any(|word| output.contains(word));
            !has_accusation && (exit == 0 || (may_fail && exit != 2))
        }));
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}
