//! Checks the direction of imports inside the crates. Between crates, Cargo does this.

use std::collections::{BTreeMap, BTreeSet};

use super::{SourceFile, source_files};

/// The modules of a directory that may import only earlier ones, with the path by which the code names that directory.
/// Modules that are not listed come after all of them.
const LAYERS: &[(&str, &str, &[&str])] = &[
    ("io/", "crate::", &["http", "source", "sha1", "sha256", "checksums", "path"]),
    ("archive/", "crate::", &["tar", "cpio", "zip", "detect", "pack", "unpack", "walk"]),
    (
        "history/",
        "crate::",
        &[
            "schema",
            "backup_time",
            "order",
            "text_or_bytes",
            "undated_path",
            "fields",
            "database",
            "size",
            "trend",
            "part",
            "readiness",
            "census",
            "level",
            "baseline",
            "facts",
            "document",
            "migrate",
            "series",
            "judgement",
            "loss",
        ],
    ),
    ("rule/", "crate::", &["extraction"]),
    (
        "verify/",
        "crate::",
        &[
            "document",
            "digest",
            "queue",
            "compare",
            "records",
            "parity",
            "error",
            "severity_overrides",
            "exclusions",
            "options",
        ],
    ),
    (
        "backup/",
        "crate::",
        &["naming", "level", "encrypt", "publish", "series", "error", "context", "product", "product_file", "receipt"],
    ),
    (
        "audit/",
        "crate::",
        &[
            "part",
            "observations",
            "options",
            "readiness",
            "acceptance",
            "alarms",
            "details",
            "policy",
            "record",
            "points",
            "older",
            "run_warnings",
            "receipts",
            "expiry",
            "required",
            "losses",
            "rehearsal_check",
            "series",
            "cluster",
            "assessment",
            "packed",
            "before",
            "render",
        ],
    ),
    ("cli/", "crate::cli::", &["terminal", "args", "read", "reports", "commands"]),
];

/// The modules of `verify` that build on the reading of archives. Only a later module in this list may import one.
const ABOVE_THE_READER: [&str; 7] =
    ["repair", "recovery", "inspection", "entry_points", "extract", "deep_search", "directory_diff"];

/// Code that must not name a path, although its crate may.
const FORBIDDEN: &[(&str, &str)] = &[
    ("archive/tar/", "veritar_envelope"),
    ("verify/digest/", "veritar_probe"),
    ("verify/queue/", "veritar_probe"),
    ("rule/extraction/", "veritar_probe"),
    ("probe/", "veritar_archive::tar"),
];

/// The code of a file on one line, so that a list of imports is not split.
fn joined_code(file: &SourceFile) -> String {
    file.code().flat_map(|(_, line)| [line, " "]).collect()
}

/// The first part of a path without `.rs`: `tar` for `tar/parser.rs`, and `pack` for `pack.rs`.
fn first_module(path: &str) -> &str {
    path.split('/').next().unwrap().trim_end_matches(".rs")
}

/// The modules that `code` names after `prefix`, as in `crate::tar::Parser` or `crate::{cpio::Parser, tar}`.
fn modules_after<'a>(prefix: &str, code: &'a str) -> Vec<&'a str> {
    let first_word =
        |path: &'a str| path.trim().split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap();
    let mut modules = Vec::new();
    for rest in code.split(prefix).skip(1) {
        match rest.strip_prefix('{') {
            Some(list) => modules.extend(list.split('}').next().unwrap().split(',').map(first_word)),
            None => modules.push(first_word(rest)),
        }
    }
    modules
}

/// For each module directly in `directory`, the other modules there that it imports.
fn imports_in(directory: &str, prefix: &str) -> BTreeMap<String, BTreeSet<String>> {
    let mut imports: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for file in source_files() {
        let Some(path) = file.name.strip_prefix(directory) else { continue };
        if matches!(path, "lib.rs" | "mod.rs") {
            continue;
        }
        let (module, code) = (first_module(path), joined_code(&file));
        let mut named = modules_after(prefix, &code);
        let is_directly_inside = !path.trim_end_matches("/mod.rs").contains('/');
        if is_directly_inside {
            named.extend(modules_after("super::", &code));
        }
        let others = named.into_iter().filter(|name| *name != module).map(str::to_owned);
        imports.entry(module.to_owned()).or_default().extend(others);
    }
    let modules: BTreeSet<String> = imports.keys().cloned().collect();
    imports.values_mut().for_each(|named| named.retain(|name| modules.contains(name)));
    imports
}

#[test]
fn modules_import_only_earlier_modules() {
    for (directory, prefix, order) in LAYERS {
        let imports = imports_in(directory, prefix);
        for (position, module) in order.iter().enumerate() {
            for imported in &imports[*module] {
                assert!(order[..position].contains(&imported.as_str()), "{directory}{module} imports {imported}");
            }
        }
    }
    // Proves that the check recognises imports.
    assert!(imports_in("archive/", "crate::")["walk"].contains("tar"));
    assert!(imports_in("cli/", "crate::cli::")["commands"].contains("args"));
}

/// The modules that read an archive import each other, because an inner archive is verified like an outer one. This
/// keeps the other modules out of that cycle.
#[test]
fn the_reader_imports_nothing_that_builds_on_it() {
    let imports = imports_in("verify/", "crate::");
    for (position, upper) in ABOVE_THE_READER.iter().enumerate() {
        assert!(imports.contains_key(*upper), "verify/{upper} does not exist");
        for (module, imported) in &imports {
            let may_import = ABOVE_THE_READER[position..].contains(&module.as_str());
            assert!(may_import || !imported.contains(*upper), "verify/{module} imports {upper}");
        }
    }
    // Proves that the check recognises imports.
    assert!(imports["recovery"].contains("repair"));
}

#[test]
fn no_command_imports_another() {
    let imports = imports_in("cli/commands/", "crate::cli::commands::");
    assert!(imports.contains_key("verify") && imports.contains_key("backup"), "{imports:?}");
    for (command, others) in imports {
        assert!(others.is_empty(), "the command {command} imports {others:?}");
    }
}

/// Without cycles, each module can be read without the modules that use it.
#[test]
fn no_modules_of_the_command_line_import_each_other() {
    assert!(imports_in("cli/args/", "crate::cli::args::")["options"].contains("values"));
    for directory in ["terminal", "args", "read", "reports"] {
        let mut imports = imports_in(&format!("cli/{directory}/"), &format!("crate::cli::{directory}::"));
        // A module that imports none of the remaining ones cannot be part of a cycle.
        loop {
            let remaining: BTreeSet<String> = imports.keys().cloned().collect();
            imports.retain(|_, named| !named.is_disjoint(&remaining));
            if imports.len() == remaining.len() {
                break;
            }
        }
        assert!(imports.is_empty(), "these modules of cli/{directory} are in or above a cycle: {imports:#?}");
    }
}

#[test]
fn independent_modules_do_not_import_each_other() {
    let files = source_files();
    for (directory, path) in FORBIDDEN {
        let inside: Vec<&SourceFile> = files.iter().filter(|file| file.name.starts_with(directory)).collect();
        assert!(!inside.is_empty(), "{directory} has no files");
        for file in inside {
            assert!(!joined_code(file).contains(path), "{} imports {path}", file.name);
        }
    }
}
