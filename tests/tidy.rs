//! Checks the invariants of ARCHITECTURE.md on the source text: which module may import what, and which may use files,
//! environment and output.

#![expect(clippy::unwrap_used, reason = "tests fail by panicking")]

#[path = "tidy/book.rs"]
mod book;
#[path = "tidy/commands.rs"]
mod commands;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

/// The modules in the order of the data flow: each may import only modules before it.
const MODULES: &[&str] = &[
    "code",
    "condition",
    "finding",
    "integer",
    "limits",
    "location",
    "secret",
    "text",
    "tls",
    "document",
    "hash_index",
    "source",
    "envelope",
    "tar",
    "entry",
    "cpio",
    "pack",
    "walk",
    "digest",
    "compare",
    "extraction",
    "probe",
    "place",
    "parity",
    "rule",
    "error",
    "verify",
    "audit",
    "report",
    "backup",
    "rehearse",
    "repair",
    "cli",
];

/// Modules without logic, which may import each other in any order.
const VOCABULARY: &[&str] = &["code", "condition", "finding", "integer", "limits", "location", "secret", "text"];

/// Allowed imports of a later module. The tar parser describes members as entries, which know nothing of tar.
const ALLOWED_IMPORTS: &[(&str, &str)] = &[("tar", "entry")];

/// Longest source file, without its tests.
const MAX_LINES: usize = 600;

/// Files that may be longer: `code.rs` is a table with an entry for each finding code.
const LONG_FILES: &[&str] = &["code.rs"];

struct SourceFile {
    /// Path from `src/`, with slashes.
    name: String,
    text: String,
}

impl SourceFile {
    /// The top-level module that the file belongs to.
    fn module(&self) -> &str {
        let first = self.name.split('/').next().unwrap();
        first.strip_suffix(".rs").unwrap_or(first)
    }

    /// Numbered lines of code, without comments and without the tests at the end of the file.
    fn code(&self) -> impl Iterator<Item = (usize, &str)> {
        let lines = self.text.lines().take_while(|line| *line != "#[cfg(test)]").enumerate();
        lines.map(|(index, line)| (index + 1, line.trim())).filter(|(_, line)| !line.starts_with("//"))
    }
}

fn source_files() -> Vec<SourceFile> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("src");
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
    assert!(files.len() > 50, "only {} source files found", files.len());
    files
}

/// The modules that some code names after `prefix`, as in `crate::tar::Parser` or `crate::{entry::Entry, tar}`.
fn modules_after<'a>(prefix: &str, code: &'a str) -> impl Iterator<Item = &'a str> {
    code.split(prefix).skip(1).flat_map(|rest| {
        let list: &'a str = rest.strip_prefix('{').map_or(rest, |list| list.split('}').next().unwrap_or(list));
        let is_list = rest.starts_with('{');
        list.split(',').take(if is_list { usize::MAX } else { 1 }).map(|path| {
            let path = path.trim();
            let end = path.find(|letter: char| !letter.is_alphanumeric() && letter != '_').unwrap_or(path.len());
            &path[..end]
        })
    })
}

#[test]
fn modules_import_only_earlier_modules() {
    let files = source_files();
    let mut problems = String::new();
    let mut imports = BTreeSet::new();
    for file in files.iter().filter(|file| !matches!(file.module(), "lib" | "main")) {
        let module = file.module();
        let position = MODULES.iter().position(|name| *name == module);
        let position = position.unwrap_or_else(|| panic!("{} belongs to no module of MODULES", file.name));
        for (number, line) in file.code() {
            for target in modules_after("crate::", line) {
                let Some(target_position) = MODULES.iter().position(|name| *name == target) else { continue };
                imports.insert((module, target));
                let is_allowed = target_position <= position
                    || VOCABULARY.contains(&module) && VOCABULARY.contains(&target)
                    || ALLOWED_IMPORTS.contains(&(module, target));
                if !is_allowed {
                    writeln!(problems, "{}:{number} imports the later module {target}", file.name).unwrap();
                }
            }
        }
    }
    assert!(problems.is_empty(), "{problems}");
    // Proves that the check recognizes imports.
    for import in [("walk", "tar"), ("verify", "rule"), ("cli", "report")] {
        assert!(imports.contains(&import), "{import:?} not found in {imports:?}");
    }
}

/// So each part of the command line can be read without those that use it.
#[test]
fn no_modules_of_the_command_line_import_each_other() {
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in source_files() {
        let Some(name) = file.name.strip_prefix("cli/").filter(|name| *name != "mod.rs") else { continue };
        let (module, rest) = name.split_once('/').unwrap_or((name.trim_end_matches(".rs"), "mod.rs"));
        let code: String = file.code().flat_map(|(_, line)| [line, " "]).collect();
        let prefixes = if rest == "mod.rs" { &["crate::cli::", "super::"][..] } else { &["crate::cli::"] };
        let named = prefixes.iter().flat_map(|prefix| modules_after(prefix, &code)).map(str::to_owned);
        imports.entry(module.to_owned()).or_default().extend(named.filter(|name| name != module));
    }
    assert!(imports["verify"].contains("options") && imports["options"].contains("args"), "{imports:?}");
    // What imports nothing that is left cannot be part of a circle.
    loop {
        let left: BTreeSet<String> = imports.keys().cloned().collect();
        imports.retain(|_, named| !named.is_disjoint(&left));
        if imports.len() == left.len() {
            break;
        }
    }
    assert!(imports.is_empty(), "in or above a circle: {imports:#?}");
}

#[test]
fn independent_modules_do_not_import_each_other() {
    for (module, other) in [
        ("tar", "envelope"),
        ("envelope", "tar"),
        ("report", "tar"),
        ("report", "envelope"),
        ("rule", "tar"),
        ("rule", "walk"),
        ("extraction", "tar"),
        ("extraction", "walk"),
        ("digest", "probe"),
        ("probe", "digest"),
        ("probe", "extraction"),
        ("probe", "tar"),
    ] {
        for file in source_files().iter().filter(|file| file.module() == module) {
            for (number, line) in file.code() {
                let imports = modules_after("crate::", line).any(|target| target == other);
                assert!(!imports, "{}:{number} imports {other}", file.name);
            }
        }
    }
}

#[test]
fn lib_declares_the_modules_in_order() {
    let files = source_files();
    let lib = files.iter().find(|file| file.name == "lib.rs").unwrap();
    let declared: Vec<&str> =
        lib.code().filter_map(|(_, line)| line.strip_prefix("pub mod ")?.strip_suffix(';')).collect();
    assert_eq!(declared, MODULES);
}

/// Code that only some files may contain, and the beginnings of their paths.
const RESTRICTED: &[(&str, &[&str])] = &[
    // The backup commands read the files that the products wrote.
    (
        "std::fs",
        &[
            "source/",
            "backup/dtr/ucp_ca.rs",
            "backup/command/",
            "backup/images",
            "backup/kubernetes",
            "pack",
            "place/",
            "verify/folder.rs",
            "backup/publish",
            "backup/series.rs",
            "backup/swarm",
            "backup/ucp/output_dir.rs",
            "backup/product_file.rs",
            "rehearse/",
            "cli/",
        ],
    ),
    (
        "fs::File",
        &[
            "source/",
            "pack",
            "place/",
            "verify/folder.rs",
            "backup/command/",
            "backup/publish",
            "backup/swarm",
            "rehearse/",
            "cli/",
        ],
    ),
    (
        "rustix::",
        &[
            "backup/command/",
            "backup/naming",
            "pack",
            "place/",
            "verify/folder.rs",
            "backup/publish",
            "backup/run",
            "backup/swarm",
            "rehearse/",
            "cli/dumps.rs",
            "cli/restore/plan.rs",
            "cli/result_storage.rs",
            "cli/secrets.rs",
        ],
    ),
    ("std::net", &["backup/http/", "cli/restore/host"]),
    // `backup/swarm/downtime.rs` runs in two processes, which exchange JSON on pipes.
    ("std::process", &["cli/", "main.rs", "backup/run", "backup/swarm/downtime.rs", "rehearse/"]),
    ("process::abort", &[]),
    ("std::env", &["cli/", "main.rs", "backup/run", "rehearse/sandbox.rs", "source/object/"]),
    ("println!", &["cli/"]),
    ("print!(", &["cli/"]),
    ("stdout()", &["cli/", "backup/swarm/downtime.rs"]),
    // `backup/run.rs` calls `take_stderr()` of a child process.
    ("stderr()", &["cli/", "backup/run.rs"]),
    ("unsafe ", &["source/guarded_map.rs", "cli/closed_stdout.rs"]),
    (
        "Serialize",
        &[
            "code.rs",
            "document/",
            "report/",
            "backup/context.rs",
            "backup/run",
            "backup/status",
            "backup/swarm",
            "cli/restore/plan.rs",
            "cli/results.rs",
        ],
    ),
    ("#[allow(", &[]),
];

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

#[test]
fn parsers_use_no_io_and_no_paths() {
    let parsers = [
        "tar/",
        "cpio/",
        "envelope/openpgp/packet.rs",
        "entry.rs",
        "finding.rs",
        "code.rs",
        "location.rs",
        "limits.rs",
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

/// Compares a page of `docs/` with the text generated from the source. With `VERITAR_WRITE_DOCS` set, writes it first.
fn check_page(name: &str, page: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(name);
    if std::env::var_os("VERITAR_WRITE_DOCS").is_some() {
        std::fs::write(&path, page).unwrap();
    }
    let stored = std::fs::read_to_string(&path).unwrap_or_default();
    assert!(stored == page, "docs/{name} is outdated; run `VERITAR_WRITE_DOCS=1 cargo test --test tidy`");
}

/// Writes a page that repeats what the program says. Only packages and the book have it.
fn write_page(name: &str, page: &str) {
    std::fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs").join(name), page).unwrap();
}

#[test]
#[ignore = "nightly: writes a page for packages"]
fn findings_page() {
    let mut page =
        String::from("# Findings\n\nEvery code that veritar can report, as `veritar explain CODE` shows it.\n");
    for code in veritar::code::ALL {
        let decides = match code.on_error {
            veritar::code::OnError::Fail => "fails the archive",
            veritar::code::OnError::Inconclusive => "leaves it undecided",
        };
        write!(
            page,
            "\n## {}\n\n{}{}.\n\n- Severity: {}; as an error it {decides}.\n- Why: {}.\n- Fix: {}.\n",
            code.id,
            code.title[..1].to_uppercase(),
            &code.title[1..],
            code.severity.as_str(),
            code.why,
            code.fix
        )
        .unwrap();
    }
    write_page("findings.md", &page);
}

#[test]
fn probes_page_is_up_to_date() {
    let mut page = String::from(
        "# Probes\n\nProbes check the content of members; `probe = \"...\"` in a rule file requests one. This page is written from the catalogue \
         by\n`VERITAR_WRITE_DOCS=1 cargo test --test tidy`. `veritar explain` lists what they find.\n",
    );
    let list = |page: &mut String, title: &str, lines: &[(&str, &str)]| {
        if !lines.is_empty() {
            write!(page, "\n{title}:\n\n").unwrap();
            lines.iter().for_each(|(name, about)| writeln!(page, "- `{name}`: {about}").unwrap());
        }
    };
    for kind in veritar::probe::ALL {
        write!(page, "\n## {}\n\n{}{}.\n", kind.name, kind.about[..1].to_uppercase(), &kind.about[1..]).unwrap();
        list(&mut page, "Settings", kind.settings);
        list(&mut page, "Facts", kind.facts);
    }
    check_page("probes.md", &page);
}

#[test]
fn every_probe_has_a_test_module() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/it/probe");
    let modules: Vec<String> = std::fs::read_dir(folder)
        .unwrap()
        .map(|entry| entry.unwrap().file_name().to_str().unwrap().trim_end_matches(".rs").replace('_', "-"))
        .collect();
    for kind in veritar::probe::ALL {
        let name = kind.name;
        // Related probes may share a module: `registry-blob` and `registry-link` are tested in `registry`.
        let has = modules.iter().any(|module| module == name || name.split('-').next() == Some(module.as_str()));
        assert!(has, "tests/it/probe has no module for the probe {name}");
    }
}

#[test]
fn every_rule_file_is_described() {
    let page = std::fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/rules.md")).unwrap();
    let missing: Vec<_> =
        veritar::rule::catalog::FILES.iter().map(|(name, _)| name).filter(|name| !page.contains(**name)).collect();
    assert!(missing.is_empty(), "docs/rules.md does not describe {missing:?}");
}
