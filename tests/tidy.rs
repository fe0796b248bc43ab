//! Checks the invariants of ARCHITECTURE.md that the compiler cannot check: imports inside a crate, and which files may
//! use the file system, the environment and the terminal.

#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

#[path = "tidy/book.rs"]
mod book;
#[path = "tidy/commands.rs"]
mod commands;
#[path = "tidy/imports.rs"]
mod imports;

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use veritar_core::code::{ALL, Code, OnError, Severity};
use veritar_probe::PROBES;
use veritar_rule::BUILT_IN_FILES;

/// Longest source file, without its tests.
const MAX_LINES: usize = 600;

/// The width to which rustfmt wraps code. It does not wrap comments.
const MAX_COLUMNS: usize = 120;

/// Files that may be longer: `code.rs` is a table with an entry for each finding code.
const LONG_FILES: &[&str] = &["core/code.rs"];

struct SourceFile {
    /// Path from `src/`, with slashes.
    name: String,
    text: String,
}

impl SourceFile {
    /// Numbered lines of code, without comments and without the tests at the end of the file.
    fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines = self.text.lines().take_while(|line| *line != "#[cfg(test)]").enumerate();
        lines.map(|(index, line)| (index + 1, line.trim())).filter(|(_, line)| !line.starts_with("//"))
    }
}

fn source_files() -> Vec<SourceFile> {
    let files = rust_files("src");
    assert!(files.len() > 50, "only {} source files found", files.len());
    files
}

fn rust_files(directory: &str) -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join(directory);
    let mut folders = vec![root.clone()];
    let mut files = Vec::new();
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap() {
            let path: PathBuf = entry.unwrap().path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "rs") {
                let name = path.strip_prefix(&root).unwrap().to_str().unwrap().to_owned();
                files.push(SourceFile { name, text: std::fs::read_to_string(&path).unwrap() });
            }
        }
    }
    files.sort_by(|a, b| a.name.cmp(&b.name));
    files
}

/// Code that only some files may contain, and the beginnings of their paths.
const RESTRICTED: &[(&str, &[&str])] = &[
    // The backup commands read the files that the products wrote.
    (
        "std::fs",
        &[
            "io/source/",
            "io/mounts.rs",
            "io/whole_file.rs",
            "backup/dtr/ucp_ca.rs",
            "backup/command/",
            "backup/images",
            "backup/kubernetes",
            "archive/pack",
            "archive/unpack/",
            "io/path/",
            "io/spool.rs",
            "io/store/",
            "verify/records/",
            "verify/search/",
            "verify/read/directory.rs",
            "verify/extract/salvage.rs",
            "backup/publish",
            "backup/series.rs",
            "backup/swarm",
            "backup/ucp/output_dir.rs",
            "backup/product_file.rs",
            "backup/level/source_tree.rs",
            "io/process/path_state.rs",
            "io/process/leftovers.rs",
            "audit/rehearsals.rs",
            "audit/results/",
            "rehearse/",
            "cli/",
        ],
    ),
    (
        "fs::File",
        &[
            "io/source/",
            "archive/pack",
            "archive/unpack/",
            "io/path/",
            "io/spool.rs",
            "io/store/",
            "verify/records/",
            "verify/search/",
            "verify/read/directory.rs",
            "verify/extract/salvage.rs",
            "backup/command/",
            "backup/publish",
            "backup/swarm",
            "audit/rehearsals.rs",
            "rehearse/",
            "cli/",
        ],
    ),
    (
        "rustix::",
        &[
            "io/platform/",
            "backup/command/",
            "backup/naming",
            "archive/pack",
            "archive/unpack/",
            "io/path/",
            "io/spool.rs",
            "io/store/",
            "verify/records/",
            "verify/search/",
            "verify/read/directory.rs",
            "cli/commands/backup/notify.rs",
            "backup/publish",
            "io/process",
            "backup/swarm",
            "rehearse/",
            "cli/terminal/core_dumps.rs",
            "cli/commands/restore/plan.rs",
            "cli/commands/restore/terminal.rs",
            "audit/results/storage.rs",
            "cli/args/secrets.rs",
        ],
    ),
    ("std::net", &["rehearse/confinement/process.rs", "cli/commands/restore/host"]),
    // `backup/swarm/downtime.rs` runs in two processes, which exchange JSON on pipes.
    ("std::process", &["cli/", "main.rs", "io/process", "backup/swarm/downtime.rs", "rehearse/", "audit/results/"]),
    ("process::abort", &[]),
    (
        "std::env",
        &[
            "backup/build.rs",
            "io/build.rs",
            "backup/encrypt/openpgp.rs",
            "backup/command/mod.rs",
            "cli/",
            "main.rs",
            "backup/level/source_tree.rs",
            "io/http/",
            "io/process",
            "rehearse/sandbox.rs",
            "io/source/object/",
        ],
    ),
    ("println!", &["backup/build.rs", "io/build.rs", "cli/"]),
    ("print!(", &["cli/"]),
    ("stdout()", &["cli/", "backup/swarm/downtime.rs"]),
    // `io/process/mod.rs` calls `take_stderr()` of a child process.
    ("stderr()", &["cli/", "io/process/mod.rs"]),
    ("unsafe ", &["io/source/guarded_map.rs", "cli/terminal/closed_stdout.rs"]),
    (
        "Serialize",
        &[
            "probe/raft/object_content.rs",
            "verify/search/kind.rs",
            "verify/search/known_kinds.rs",
            "core/code.rs",
            "core/formats.rs",
            "core/kind.rs",
            "core/validity.rs",
            "history/",
            "verify/document/",
            "report/",
            "backup/context.rs",
            "io/process",
            "backup/status",
            "backup/ucp_api/history.rs",
            "backup/swarm",
            "cli/terminal/output.rs",
            "cli/commands/restore/plan.rs",
            "audit/series/contents.rs",
            "audit/render/points.rs",
            "audit/render/series_json.rs",
            "audit/render/json.rs",
            "audit/results/",
            "verify/member_list/summary.rs",
        ],
    ),
    ("#[allow(", &[]),
];

/// A name in a string compiles even if nothing writes it any more.
#[test]
fn facts_and_products_are_looked_up_by_constants() {
    let by_literal = regex::Regex::new(
        r#"\b(captured|recorded|fact|facts\.get|facts\.contains_key|captures\.get)\("|\b(product(\(\))?|(rules|set)\.id) [!=]= ""#,
    )
    .unwrap();
    assert!(by_literal.is_match(r#"rules.product == "ucp""#) && by_literal.is_match(r#"receipt.fact("host")"#));
    for file in source_files().iter().filter(|file| !file.name.ends_with("tests.rs")) {
        for (number, line) in file.code() {
            assert!(!by_literal.is_match(line), "{}:{number} needs a constant from core/known.rs", file.name);
        }
    }
}

#[test]
fn files_environment_and_output_are_used_only_where_allowed() {
    let mut problems = String::new();
    let mut found = BTreeSet::new();
    for file in source_files() {
        for (number, line) in file.code() {
            for (text, allowed) in RESTRICTED.iter().filter(|(text, _)| line.contains(text)) {
                found.insert(*text);
                if !allowed.iter().any(|path| file.name.starts_with(path)) {
                    writeln!(problems, "{}:{number} must not contain `{text}`", file.name).unwrap();
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems}");
    // Proves that the check reads the lines.
    for text in ["std::fs", "std::process", "unsafe ", "Serialize"] {
        assert!(found.contains(text), "`{text}` not found in any file");
    }
}

/// Ways to start or find a program without declaring it, and the files in `tests` that may use them.
const UNDECLARED_PROGRAMS: &[(&str, &[&str])] = &[
    // `backup/run.rs` tests the library's own type of this name.
    ("Command::new", &["support/launch.rs", "backup/run.rs"]),
    ("Command as ", &[]),
    ("unrestricted(", &["support/launch.rs", "support/programs.rs"]),
    ("env_clear", &["support/launch.rs"]),
    ("env_remove(\"PATH\")", &[]),
    ("var(\"PATH\")", &["support/programs.rs"]),
    ("var_os(\"PATH\")", &[]),
    ("env!(\"PATH\")", &[]),
    ("/usr/bin:", &[]),
    (":/usr/", &["support/programs.rs", "audit/rehearse/containers.rs"]),
];

/// The source files whose unit tests start a program. They only need `sh`, or are skipped without valgrind.
const UNIT_TESTS_WITH_PROGRAMS: &[&str] =
    &["backup/command/mod.rs", "cli/commands/backup/notify.rs", "io/sha256/mod.rs"];

/// The integration tests and their helpers. The name of each file is its path from `tests/`.
fn test_files() -> Vec<SourceFile> {
    let mut files = rust_files("tests");
    files.retain(|file| !file.name.starts_with("tidy"));
    assert!(files.len() > 200, "only {} test files found", files.len());
    files
}

#[test]
fn tests_start_only_declared_programs() {
    let mut problems = String::new();
    for file in test_files() {
        for (number, line) in (1..).zip(file.text.lines()) {
            for (text, allowed) in UNDECLARED_PROGRAMS {
                if line.contains(text) && !allowed.contains(&file.name.as_str()) {
                    writeln!(problems, "tests/{}:{number} must not contain `{text}`", file.name).unwrap();
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems}Use `tool`, `wrapper` or `search_path` from tests/support.");
}

/// The only reasons to ignore a test. Each belongs to a stage of `.ci/run` that runs such tests.
const IGNORED: [&str; 2] = ["#[ignore = \"nightly: ", "#[ignore = \"needs the test files of other projects\"]"];

#[test]
fn no_test_passes_silently_without_running() {
    let own_message = regex::Regex::new(r#"(?i)print(ln)?!\(".*(skipp|not checked)"#).unwrap();
    // `bash -e` does not stop at a negated command, so `!` only checks anything in the last command of a script.
    let negated_command = regex::Regex::new(r#"^! [^"|]*$|(^|; |")! [^;"|]*; "#).unwrap();

    let mut problems = String::new();
    for file in test_files() {
        for (number, line) in file.code() {
            let problem = if own_message.is_match(line) {
                "prints that it is skipped; call `skip`"
            } else if line.contains("if !is_root() ||") {
                "leaves out a test silently; call `has_root`"
            } else if line.starts_with("#[ignore") && !IGNORED.iter().any(|reason| line.starts_with(reason)) {
                "ignores a test that no stage of CI runs"
            } else if negated_command.is_match(line) {
                "has a negated command that cannot fail; write `if COMMAND; then exit 1; fi`"
            } else {
                continue;
            };
            writeln!(problems, "tests/{}:{number} {problem}", file.name).unwrap();
        }
    }
    assert!(problems.is_empty(), "{problems}");
}

/// Unit tests and examples have no way to declare a program, so a test that needs one is an integration test.
#[test]
fn unit_tests_and_examples_start_no_programs() {
    let starts_program =
        |line: &str| [".spawn()", ".output()", "process::Command"].iter().any(|call| line.contains(call));
    for file in source_files().iter().filter(|file| !UNIT_TESTS_WITH_PROGRAMS.contains(&file.name.as_str())) {
        let tests = file.text.lines().skip_while(|line| *line != "#[cfg(test)]");
        let documentation = file.text.lines().filter(|line| line.trim_start().starts_with("//"));
        let found = tests.chain(documentation).find(|line| starts_program(line));
        assert_eq!(found, None, "{} starts a program; make it an integration test", file.name);
    }
}

#[test]
fn parsers_use_no_io_and_no_paths() {
    let parsers = [
        "archive/tar/",
        "archive/cpio/",
        "archive/zip/",
        "envelope/openpgp/packet.rs",
        "core/entry.rs",
        "core/finding.rs",
        "core/code.rs",
        "core/location.rs",
        "core/limits.rs",
    ];
    // Names from the tar format that contain `Path` or `PATH`.
    let format_terms = ["LongPath", "TAR_LONG_PATH", "ENTRY_UNSAFE_PATH"];
    let mut checked_files = 0;
    for file in source_files().iter().filter(|file| parsers.iter().any(|name| file.name.starts_with(name))) {
        checked_files += 1;
        for (number, line) in file.code().filter(|(_, line)| !format_terms.iter().any(|term| line.contains(term))) {
            for text in ["std::io", "io::", "std::fs", "Path", "OsStr", "SystemTime"] {
                assert!(!line.contains(text), "{}:{number} must not contain `{text}`", file.name);
            }
        }
    }
    assert!(checked_files > 10, "only {checked_files} files checked");
}

#[test]
fn files_have_a_module_comment_and_are_short() {
    let mut problems = String::new();
    for file in source_files() {
        if !file.text.starts_with("//! ") {
            writeln!(problems, "{} does not begin with a module comment", file.name).unwrap();
        }
        let lines = file.text.lines().take_while(|line| *line != "#[cfg(test)]").count();
        let max_lines = if file.name == "main.rs" { 40 } else { MAX_LINES };
        if lines > max_lines && !LONG_FILES.contains(&file.name.as_str()) {
            writeln!(problems, "{} has {lines} lines, more than {max_lines}", file.name).unwrap();
        }
    }
    assert!(problems.is_empty(), "{problems}");
}

#[test]
fn comments_are_wrapped() {
    let mut problems = String::new();
    for directory in ["src", "tests", "benches", "fuzz/src", "examples"] {
        for file in rust_files(directory) {
            for (number, line) in (1..).zip(file.text.lines()) {
                if line.trim_start().starts_with("//") && line.chars().count() > MAX_COLUMNS {
                    writeln!(problems, "{directory}/{}:{number} is wider than {MAX_COLUMNS} columns", file.name)
                        .unwrap();
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems}");
}

/// Compares a reference page with the text generated from the source. With `VERITAR_WRITE_DOCS` set, writes it first.
fn check_page(name: &str, page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference").join(name);
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        std::fs::write(&path, page).unwrap();
    }
    let stored = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(stored == page, "docs/reference/{name} is outdated; run `VERITAR_WRITE_DOCS=1 cargo test --test tidy`");
}

/// The result of a run that reports `code` as an error.
fn effect_of_error(code: &Code) -> &'static str {
    match (code.area(), code.on_error) {
        ("audit", OnError::Fail) => "the series or cluster is not ready",
        ("audit", OnError::Inconclusive) => "the audit is undecided",
        ("rehearse", OnError::Fail) => "the rehearsal fails",
        ("rehearse", OnError::Inconclusive) => "the rehearsal is inconclusive",
        (_, OnError::Fail) => "the archive fails",
        (_, OnError::Inconclusive) => "the verdict is inconclusive",
    }
}

#[test]
fn findings_page_is_up_to_date() {
    let mut page = String::from(include_str!("tidy/findings-introduction.md"));
    for code in ALL {
        let severity = match code.severity {
            Severity::Error => format!("error, so {}", effect_of_error(code)),
            severity => severity.to_string(),
        };
        let title = code.title;
        write!(page, "\n## {}\n\n- Finding: {title}\n- Severity: {severity}\n", code.id).unwrap();
        write!(page, "- Kind: {}\n- Why: {}\n- Fix: {}\n", code.kind().as_str(), code.why, code.fix).unwrap();
    }
    check_page("findings.md", &page);
}

#[test]
fn probes_page_is_up_to_date() {
    let mut page = String::from(include_str!("tidy/probes-introduction.md"));
    let list = |page: &mut String, title: &str, items: &[(&str, &str)]| {
        if !items.is_empty() {
            write!(page, "\n{title}:\n\n").unwrap();
        }
        for (name, about) in items {
            // Further lines of a description form a nested list.
            writeln!(page, "- `{name}`: {}", about.replace('\n', "\n  ")).unwrap();
        }
    };
    for kind in PROBES {
        write!(page, "\n## {}\n\n{}{}.\n", kind.name, kind.about[..1].to_uppercase(), &kind.about[1..]).unwrap();
        list(&mut page, "Settings", kind.settings);
        list(&mut page, "Facts", kind.facts);
    }
    check_page("probes.md", &page);
}

#[test]
fn limits_page_is_up_to_date() {
    let mut page = String::from(include_str!("tidy/limits-introduction.md"));
    page.push_str("\n| name | default | what it limits |\n|---|--:|---|\n");
    for (name, default, about) in veritar_core::Limits::ALL {
        let is_size = *default > 0 && (name.contains("bytes") || name.contains("memory"));
        let units = [(1_000_000_000, "GB"), (1 << 30, "GiB"), (1 << 20, "MiB"), (1 << 10, "KiB")];
        let default = match units.into_iter().find(|(bytes, _)| is_size && default.is_multiple_of(*bytes)) {
            Some((bytes, unit)) => format!("{} {unit}", default / bytes),
            None => default.to_string(),
        };
        writeln!(page, "| `{name}` | {default} | {} |", about.trim()).unwrap();
    }
    check_page("limits.md", &page);
}

#[test]
fn every_probe_has_a_test_module() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/probes/probe");
    let modules: Vec<String> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_str().unwrap().trim_end_matches(".rs").replace('_', "-"))
        .collect();
    for kind in PROBES {
        let name = kind.name;
        // Related probes may share a module: `registry-blob` and `registry-link` are tested in `registry`.
        let has = modules.iter().any(|module| module == name || name.split('-').next() == Some(module.as_str()));
        assert!(has, "tests/probes/probe has no module for the probe {name}");
    }
}

#[test]
fn every_rule_file_is_described() {
    let page =
        std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/products.md")).unwrap();
    let missing: Vec<_> = BUILT_IN_FILES.iter().map(|(name, _)| name).filter(|name| !page.contains(**name)).collect();
    assert!(missing.is_empty(), "docs/reference/products.md does not describe {missing:?}");
}

/// These files explain the command line, and know no archive.
const USAGE_TEXTS: [&str; 4] =
    ["cli/args/typing_errors.rs", "cli/commands/cat/mod.rs", "cli/commands/rules/cases.rs", "cli/commands/show.rs"];

/// Whether a command in backticks is more than a name, such as `veritar rules init`. Users paste such a command.
fn has_arguments(command: &str) -> bool {
    let mut current = veritar::cli::command();
    for word in command.split(' ').skip(1) {
        match current.find_subcommand(word) {
            Some(subcommand) => current = subcommand.clone(),
            None => return true,
        }
    }
    false
}

#[test]
fn no_command_is_formatted_by_hand() {
    let mut problems = String::new();
    for file in source_files().iter().filter(|file| file.name != "core/command.rs") {
        let code: Vec<&str> = file.code().map(|(_, line)| line).collect();
        // A string that continues on the next line ends with a backslash.
        let code = code.join("\n").replace("\\\n", "");
        for (start, _) in code.match_indices("veritar ") {
            let (before, rest) = code.split_at(start);
            let command = rest.split(['`', '"', '\n']).next().unwrap();
            let subcommand = command.split(' ').nth(1).unwrap();
            let is_variable = subcommand.starts_with('{') && command.matches('{').count() > 1 && before.ends_with('`');
            let is_command = before.ends_with(['`', '"'])
                && (is_variable || veritar::cli::command().find_subcommand(subcommand).is_some());
            let is_complete = ["veritar verify -", "veritar rules show template"].contains(&command);
            let is_advice = before.ends_with('`') && !USAGE_TEXTS.contains(&file.name.as_str());
            let has_placeholder = is_command && is_advice && !is_complete && has_arguments(command);
            let is_start_of_builder = rest[command.len()..].starts_with("\".to_owned()") && before.ends_with('"');
            if is_command && (command.contains('{') || has_placeholder || is_start_of_builder) {
                writeln!(problems, "src/{}: {command}", file.name).unwrap();
            }
        }
    }
    assert!(problems.is_empty(), "{problems}Build these commands with `PrintedCommand`.");
}
