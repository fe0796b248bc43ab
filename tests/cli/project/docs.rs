//! Runs the commands in the README and the book, and compares what they print with the output shown there.
//!
//! | fence | treatment |
//! |---|---|
//! | `console` | the lines after `$ ` run, and must print the lines below them |
//! | `sh` | runs; every command must succeed |
//! | `text,output` | what the block above printed |
//! | `sh,needs-…` | does not run, see [`NEEDS`] |
//! | `toml` that begins with `# NAME.toml` | is written to this file |
//! | others | are data |
//!
//! The blocks of a page run in one shell, in order, in an empty folder. `<!-- setup … -->` has commands for the test
//! alone. Options are checked wherever `veritar` is mentioned: in commands that do not run, in data, and in the text.
//!
//! The shell runs on a terminal with 80 columns, so the pages show what a user sees. Progress bars are left out.
//!
//! In output, `…` stands for anything within a line, or alone for any lines. Dates, times and long hexadecimal
//! numbers may differ.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Stdio;

use regex::Regex;
use support::launch::{path_with_veritar, veritar, wrapper};
use support::{corpus, executable, programs, root, scratch};
use tempfile::TempDir;

/// What a command may need that this test does not have.
const NEEDS: &[&str] = &["needs-root", "needs-docker", "needs-cluster", "needs-store", "needs-postgres"];

/// The programs that the commands of the pages use, apart from essential ones.
const PROGRAMS: &[&str] = &["age", "gpg", "openssl", "script"];

/// Languages of data.
const DATA: &[&str] = &["text", "toml", "yaml", "json", "rust", "python"];

/// Absolute directories that the pages use. The test replaces them with temporary ones.
const DIRECTORIES: &[&str] =
    &["/backups", "/etc/veritar", "/var/lib/veritar", "/var/lib/node_exporter", "/var/lib/docker", "/media/usb"];

/// `.ci/run` runs the README's commands with cargo.
const CARGO: &str = "#!/bin/sh\n[ \"$1 $2\" = 'run --' ] || exit 0\nshift 2\nexec veritar \"$@\"\n";

/// The README, and all pages of the book.
fn pages() -> Vec<PathBuf> {
    let directories = ["docs", "docs/reference"].map(|name| fs::read_dir(root().join(name)).unwrap());
    let docs = directories.into_iter().flatten().map(|entry| entry.unwrap().path());
    let mut pages: Vec<PathBuf> = docs.filter(|path| path.extension().is_some_and(|it| it == "md")).collect();
    pages.push(root().join("README.md"));
    pages.sort();
    pages
}

/// A part of a page.
struct Block {
    line: usize,
    /// The words after the fence. Empty for text, and `setup` for a comment with commands.
    info: Vec<String>,
    text: String,
}

/// Splits a page into text, fenced blocks and comments with commands.
fn blocks(page: &str) -> Vec<Block> {
    let mut blocks = vec![Block { line: 1, info: Vec::new(), text: String::new() }];
    // The line that ends the block, and the indentation of its first line.
    let mut end = None;
    for (line, number) in page.lines().zip(1..) {
        let start = line.trim_start();
        let indent = line.len() - start.len();
        let fence = if start == "<!-- setup" {
            Some(("setup", "-->"))
        } else {
            start.strip_prefix("```").map(|info| (info, "```"))
        };
        let info = match (end, fence) {
            (Some((closing, _)), _) if start == closing => {
                end = None;
                Vec::new()
            }
            (None, Some((info, closing))) => {
                assert!(!info.is_empty(), "line {number}: a block without a language");
                end = Some((closing, indent));
                info.split(',').map(str::to_owned).collect()
            }
            (inside, _) => {
                let indent = inside.map_or(0, |(_, indent)| indent);
                writeln!(blocks.last_mut().unwrap().text, "{}", line.get(indent..).unwrap_or("")).unwrap();
                continue;
            }
        };
        blocks.push(Block { line: number + 1, info, text: String::new() });
    }
    assert!(end.is_none(), "the last block has no end");
    blocks
}

/// Commands that run together, and what they must print.
struct Step {
    line: usize,
    commands: String,
    /// Stop at the first error.
    must_succeed: bool,
    output: Option<String>,
}

impl Step {
    fn new(line: usize, commands: String) -> Self {
        Self { line, commands, must_succeed: true, output: None }
    }
}

fn steps(blocks: &[Block]) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    for block in blocks {
        let info: Vec<&str> = block.info.iter().map(String::as_str).collect();
        match info.as_slice() {
            ["sh" | "setup"] => steps.push(Step::new(block.line, block.text.clone())),
            ["sh", needs] if NEEDS.contains(needs) => {}
            ["text", "output"] => steps.last_mut().unwrap().output = Some(block.text.clone()),
            ["console"] => steps.extend(console(block)),
            ["toml"] => {
                let first = block.text.lines().next().unwrap_or_default();
                let name = first.strip_prefix("# ").filter(|name| name.ends_with(".toml") && !name.contains(' '));
                steps.extend(name.map(|name| {
                    Step::new(block.line, format!("cat > {name} <<'END OF FILE'\n{}END OF FILE\n", block.text))
                }));
            }
            [] => {}
            [language] if DATA.contains(language) => {}
            _ => panic!("line {}: unknown kind of block: {info:?}", block.line),
        }
    }
    steps
}

/// The commands of a block with prompts, each with the lines below it.
fn console(block: &Block) -> Vec<Step> {
    let mut steps: Vec<Step> = Vec::new();
    let mut continues = false;
    for (index, line) in block.text.lines().enumerate() {
        if let Some(command) = line.strip_prefix("$ ") {
            let output = Some(String::new());
            let line = block.line + index;
            steps.push(Step { line, commands: format!("{command}\n"), must_succeed: false, output });
        } else {
            let step = steps.last_mut().unwrap_or_else(|| panic!("line {}: no command before the output", block.line));
            let text = if continues { &mut step.commands } else { step.output.as_mut().unwrap() };
            writeln!(text, "{line}").unwrap();
        }
        continues = line.ends_with('\\') && (continues || line.starts_with("$ "));
    }
    steps
}

/// The shell prints this character after each step.
const STEP_END: char = '\u{1e}';

/// Runs `steps` in one shell. Returns for each whether it ran to its end, and its output.
fn run(steps: &[Step], directory: &Path) -> Vec<(bool, String)> {
    let (work, programs) = (directory.join("work"), directory.join("bin"));
    for path in [&work, &programs] {
        fs::create_dir(path).unwrap();
    }
    executable(&programs.join("cargo"), CARGO);

    let mut script = "stty cols 80 rows 50\nexec < /dev/null\ncode=0\n".to_owned();
    for Step { commands, must_succeed, .. } in steps {
        // A command such as `echo $?` sees the exit code of the one before.
        let (before, after) = if *must_succeed { ("set -e", "set +e; code=0") } else { ("(exit $code)", "code=$?") };
        writeln!(script, "{before}\n{commands}{after}\nprintf '{STEP_END}'").unwrap();
    }
    let stand_ins: Vec<TempDir> = DIRECTORIES.iter().map(|name| stand_in(name)).collect();
    for (name, stand_in) in DIRECTORIES.iter().zip(&stand_ins) {
        let places = Regex::new(&format!(r"(?m)(^|[\s='\x22]){name}\b")).unwrap();
        script = places.replace_all(&script, format!("${{1}}{}", stand_in.path().display())).into_owned();
    }
    fs::write(directory.join("page.sh"), script).unwrap();

    let path = format!("{}:{}", programs.display(), path_with_veritar());
    let mut shell = wrapper("script");
    shell.args(["--quiet", "--command", "bash ../page.sh", "/dev/null"]).current_dir(&work).stdin(Stdio::null());
    shell.envs([("PATH", path.as_str()), ("HOME", directory.to_str().unwrap()), ("LC_ALL", "C.UTF-8")]);
    shell.envs([("NO_COLOR", "1"), ("TERM", "dumb")]).env("CORPUS", corpus());
    let mut screen = String::from_utf8_lossy(&shell.output().unwrap().stdout).replace("\r\n", "\n");
    screen = screen.replace(directory.to_str().unwrap(), "");
    for (name, stand_in) in DIRECTORIES.iter().zip(&stand_ins) {
        screen = screen.replace(stand_in.path().to_str().unwrap(), name);
    }

    let finished_steps = screen.matches(STEP_END).count();
    screen.split(STEP_END).enumerate().map(|(index, output)| (index < finished_steps, output.to_owned())).collect()
}

/// Picks an unused path in `/tmp` that is as long as `directory`, so that lines wrap as they do for the reader. The
/// page creates the directory, and the result deletes it.
fn stand_in(directory: &str) -> TempDir {
    let name_length = directory.len() - "/tmp/".len();
    let unused = tempfile::Builder::new().prefix("").rand_bytes(name_length).tempdir_in("/tmp").unwrap();
    fs::remove_dir(unused.path()).unwrap();
    unused
}

/// Whether `output` is what a page shows.
fn is_as_shown(output: &str, shown: &str) -> bool {
    let time = Regex::new(r"20\d\d-\d\d-\d\d([T ]\d\d:\d\d(:\d\d)?)?").unwrap();
    let digest = Regex::new(r"\b[0-9a-f]{12,}\b").unwrap();
    let plain = |text: &str| digest.replace_all(&time.replace_all(text, "TIME"), "DIGEST").into_owned();
    let mut pattern = String::from(r"\A");
    for line in plain(shown).lines() {
        if line.trim() == "…" {
            pattern.push_str(r"(.*\n)*");
        } else {
            let parts: Vec<String> = line.split('…').map(regex::escape).collect();
            write!(pattern, r"{}\n", parts.join(".*")).unwrap();
        }
    }
    Regex::new(&(pattern + r"\z")).unwrap().is_match(&plain(output))
}

#[test]
fn commands_print_what_the_pages_show() {
    if !programs(PROGRAMS) {
        return;
    }
    let mut problems = String::new();
    let mut compared = 0;
    // `VERITAR_PAGE=docs/damage.md` selects one page.
    let selected = std::env::var("VERITAR_PAGE").ok();
    for page in pages() {
        let name = page.strip_prefix(root()).unwrap().display().to_string();
        if selected.as_ref().is_some_and(|selected| *selected != name) {
            continue;
        }
        let steps = steps(&blocks(&fs::read_to_string(&page).unwrap()));
        let folder = scratch();
        let results = if steps.is_empty() { Vec::new() } else { run(&steps, folder.path()) };
        for (step, (is_done, output)) in steps.iter().zip(results) {
            let place = format!("{name}:{}", step.line);
            if !is_done {
                writeln!(problems, "--- {place} failed:\n{}{output}", step.commands).unwrap();
                break;
            }
            let Some(shown) = &step.output else { continue };
            compared += 1;
            if !is_as_shown(&output, shown) {
                let commands = &step.commands;
                writeln!(problems, "--- {place} prints something else:\n{commands}{output}--- shown:\n{shown}")
                    .unwrap();
            }
        }
    }
    assert!(problems.is_empty(), "{problems}");
    assert!(selected.is_some() || compared > 20, "only {compared} outputs compared");
}

/// The arguments of each `veritar` in `text`, up to the end of the command.
fn mentioned(text: &str) -> Vec<Vec<String>> {
    let text = text.replace("\\\n", " ").replace("\\|", "|");
    let start = Regex::new(r"(?m)(^|[\s`(])(/usr/bin/)?veritar[ \t]+[a-z-]").unwrap();
    let commands = start.find_iter(&text).map(|found| {
        let line = text[found.end() - 1..].lines().next().unwrap_or_default();
        let (mut quote, mut before) = (None, ' ');
        let end = line.find(|letter| {
            let is_end = quote.is_none()
                && (matches!(letter, '|' | ';' | '&' | '<' | '>' | ')' | '`') || letter == '#' && before == ' ');
            match quote {
                Some(open) if open == letter => quote = None,
                None if matches!(letter, '\'' | '"') => quote = Some(letter),
                _ => {}
            }
            before = letter;
            is_end
        });
        let command = &line[..end.unwrap_or(line.len())];
        shlex::split(command).unwrap_or_else(|| panic!("quotes do not match: {command}"))
    });
    commands.collect()
}

#[test]
fn all_options_in_the_pages_exist() {
    let mut commands: BTreeSet<(Vec<String>, String)> = BTreeSet::new();
    let span = Regex::new(r"`[^`]+`").unwrap();
    // These pages are generated, and `cli::help` checks the examples in the first.
    for page in pages().into_iter().filter(|page| !page.ends_with("commands.md") && !page.ends_with("findings.md")) {
        let name = page.strip_prefix(root()).unwrap().display().to_string();
        for block in blocks(&fs::read_to_string(&page).unwrap()) {
            let is_text = block.info.is_empty();
            // In text, only what is marked as code.
            let code: Vec<&str> = span.find_iter(&block.text).map(|found| found.as_str()).collect();
            let arguments = mentioned(&if is_text { code.join("\n") } else { block.text.clone() });
            commands.extend(arguments.into_iter().map(|arguments| (arguments, name.clone())));
        }
    }
    assert!(commands.len() > 100, "only {} commands found", commands.len());
    let mut problems = String::new();
    // Many pages show the same command.
    let distinct = BTreeMap::from_iter(commands);
    for (arguments, page) in distinct {
        // Everything before --help is checked, and nothing runs. What follows `--` belongs to another program.
        let own = arguments.split(|word| word == "--").next().unwrap();
        let output = veritar().args(own).arg("--help").output().unwrap();
        if !output.status.success() {
            let error = String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned();
            writeln!(problems, "{page}: veritar {}: {error}", arguments.join(" ")).unwrap();
        }
    }
    assert!(problems.is_empty(), "{problems}");
}
