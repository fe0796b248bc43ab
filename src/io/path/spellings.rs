//! Finds the absolute names of a directory, so that paths can be compared however the user has typed them.

use std::path::{Component, Path, PathBuf};

use veritar_core::path_text;

use super::ArchivePath;

/// Returns the absolute name of a path or URL, without `.`, `..` and a final slash. If it leads through a symbolic
/// link, the real name follows. The path need not exist.
pub fn absolute_spellings(name: &str) -> Vec<String> {
    let path = ArchivePath::from_report_source(if name.is_empty() { "." } else { name });
    let Some(absolute) = path.file().and_then(|file| std::path::absolute(file).ok()) else {
        return vec![path.name().trim_end_matches('/').to_owned()];
    };

    let real = absolute
        .ancestors()
        .find_map(|ancestor| Some(ancestor.canonicalize().ok()?.join(absolute.strip_prefix(ancestor).ok()?)));
    let mut spellings: Vec<String> = std::iter::once(&absolute).chain(&real).map(|path| simplified(path)).collect();
    spellings.dedup();
    spellings
}

fn simplified(path: &Path) -> String {
    let mut simple = PathBuf::new();
    for component in path.components() {
        if component == Component::ParentDir {
            simple.pop();
        } else {
            simple.push(component);
        }
    }
    path_text(simple)
}
