//! Warns about patterns that match nothing, because they lead out of what is compared.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use veritar_core::{escaped_path, shell_quoted};
use veritar_verify::{NamePattern, absolute_paths};

use crate::cli::terminal::output;

/// Prints a warning for each of the `patterns` that names a file in an inner archive.
pub(super) fn warn_if_inner(patterns: &[String]) {
    for pattern in patterns {
        if NamePattern::new(pattern.as_bytes(), false).is_ok_and(|pattern| pattern.names_inner_archive()) {
            let pattern = shell_quoted(pattern);
            output::print_warning(&format!("{pattern} is not compared; to compare inner archives, use --inside"));
        }
    }
}

/// Prints a warning for each of the `patterns` that is an absolute path, or begins with the name of `directory`.
pub(super) fn warn_unless_relative(patterns: &[String], directory: &Path) {
    for pattern in patterns {
        let step = match below_own_path(pattern, directory) {
            // Without a slash, the pattern would match that name in every directory.
            Some(rest) if !rest.contains('/') => format!("write `{}`", shell_quoted(&format!("./{rest}"))),
            Some(rest) => format!("write `{}`", shell_quoted(rest)),
            None if is_outside(pattern, directory) => "give a path below it".to_owned(),
            None => continue,
        };
        let (pattern, directory) = (shell_quoted(pattern), escaped_path(directory));
        output::print_warning(&format!(
            "the pattern `{pattern}` matches nothing, because patterns are relative to {directory}; {step}"
        ));
    }
}

/// Returns the rest of a pattern that begins with the path of `directory`, or with the end of that path. Such a pattern
/// is correct if the directory has a subdirectory of the same name, as in `app/app`.
fn below_own_path<'a>(pattern: &'a str, directory: &Path) -> Option<&'a str> {
    let typed = Path::new(pattern.trim_start_matches("./").trim_start_matches('/'));
    for path in absolute_paths(directory) {
        let names: Vec<&OsStr> = path.iter().skip(1).collect();
        for first in 0..names.len() {
            let own: PathBuf = names[first..].iter().collect();
            let rest = typed.strip_prefix(&own).ok().and_then(Path::to_str).filter(|rest| !rest.is_empty());
            if rest.is_some() && !directory.join(&own).exists() {
                return rest;
            }
        }
    }
    None
}

/// Whether a pattern begins with a directory at the top of the file system that `directory` does not have. A leading
/// slash alone is no mistake, because it anchors the pattern at `directory`.
fn is_outside(pattern: &str, directory: &Path) -> bool {
    let first = pattern.strip_prefix('/').and_then(|rest| rest.split('/').next());
    first.is_some_and(|first| Path::new("/").join(first).exists() && !directory.join(first).exists())
}
