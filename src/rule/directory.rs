//! Implements `[[folder]]`, which recognises a directory on disk as one backup by the names in it.
//!
//! Such a directory is verified as if it were packed into an archive. A *sidecar file* is a file next to an archive
//! that belongs to the same backup. An *alternative* is one expansion of a pattern's braces: `{a,b}/c` has two.
//!
//! To keep the search fast, only subdirectories that a pattern names are listed.

use std::sync::Arc;

use veritar_io::Child;

use crate::pattern::{Component, Pattern, Target};
use crate::set::{Detection, RuleSet};

/// A `[[folder]]` table.
#[derive(Debug, Clone)]
pub(crate) struct DirectoryRule {
    pub(crate) names: Detection,
    /// The components of the path that this directory has when it is packed into an archive. The other patterns of the
    /// rule set refer to that layout. The path is empty for the top of the archive.
    pub(crate) path: Vec<Box<[u8]>>,
    /// If set, the backup is the file that matches this pattern, and the other files in the directory belong to it.
    pub(crate) archive: Option<Pattern>,
}

/// The name patterns of the sidecar files that belong to an archive.
pub struct SidecarPatterns(pub(crate) Vec<Pattern>);

impl SidecarPatterns {
    /// Reads the result of [`Self::texts`].
    pub fn from_texts(texts: &[String]) -> Self {
        Self(texts.iter().filter_map(|text| Pattern::parse_again(text.clone()).ok()).collect())
    }

    /// Returns the patterns as they are written.
    pub fn texts(&self) -> Vec<String> {
        self.0.iter().map(|pattern| pattern.text.clone()).collect()
    }

    /// Returns whether `name` is the name of a sidecar file.
    pub fn contains(&self, name: &[u8]) -> bool {
        self.0.iter().any(|pattern| pattern.matches_name(name))
    }

    /// Returns the exact names of the sidecar files, or `None` if any pattern is more than a literal name.
    pub fn names(&self) -> Option<Vec<&[u8]>> {
        let names = self.0.iter().flat_map(|pattern| &pattern.alternatives).map(|path| match &**path {
            [Component::Literal(name)] => Some(&**name),
            _ => None,
        });
        // Several rules may name the same file, which must be read only once.
        let mut distinct = Vec::new();
        for name in names {
            let name = name?;
            if !distinct.contains(&name) {
                distinct.push(name);
            }
        }
        Some(distinct)
    }
}

/// A directory that rule sets recognise as one backup.
pub struct BackupDirectory<'s>(Vec<(&'s RuleSet, &'s DirectoryRule)>);

impl<'s> BackupDirectory<'s> {
    /// Examines a directory that contains `children`. Returns `None` if none of `sets` recognises it as a backup.
    pub fn find(sets: impl Iterator<Item = &'s Arc<RuleSet>>, children: &[Child]) -> Option<Self> {
        // Parsing all built-in files would take longer than auditing a small directory.
        let may_match = |patterns: &[Pattern]| {
            let mut paths = patterns.iter().flat_map(|pattern| &pattern.alternatives);
            paths.any(|path| contains(children, path.get(..1).unwrap_or_default()))
        };
        let sets = sets.filter(|set| set.outlined_folder_patterns().is_none_or(may_match));
        let rules = sets.flat_map(|set| set.directories.iter().map(|directory| (&**set, directory)));
        let found: Vec<_> = rules.filter(|(_, directory)| directory.recognises(children)).collect();
        (!found.is_empty()).then_some(Self(found))
    }

    /// Returns the path that this directory would have if it were packed into an archive. Returns `None` if the backup
    /// is not the directory as a whole, but one archive file in the directory.
    pub fn path_in_archives(&self) -> Option<Vec<u8>> {
        let packed = self.0.iter().find(|(_, directory)| directory.archive.is_none());
        packed.map(|(_, directory)| directory.path.join(&b'/'))
    }

    /// Returns whether a rule names the file `name`, directly in this directory, as part of the backup. Other files may
    /// be separate backups.
    pub fn has_part(&self, name: &[u8]) -> bool {
        self.0.iter().any(|(set, directory)| {
            let is_archive = directory.archive.as_ref().is_some_and(|archive| archive.matches_name(name));
            let mut rules = set.patterns().filter(|(target, _)| matches!(target, Target::Rule(_)));
            !is_archive && rules.any(|(_, pattern)| directory.names_child(pattern, name))
        })
    }
}

impl DirectoryRule {
    fn recognises(&self, children: &[Child]) -> bool {
        let has = |pattern: &Pattern| pattern.alternatives.iter().any(|path| contains(children, path));
        self.names.is_match(|index| self.names.patterns.get(index).is_some_and(has))
    }

    /// Returns whether `pattern` names the child `name` of this directory. A bare `*` or `**` does not count, because
    /// every file would then belong to the backup.
    fn names_child(&self, pattern: &Pattern, name: &[u8]) -> bool {
        // If this directory is `a/b` in an archive, the pattern `a/b/c/d` names its child `c`.
        let depth = self.path.len();
        let in_directory = pattern.alternatives.iter().filter(|alternative| self.is_parent_of(alternative));
        let child_components = in_directory.filter_map(|alternative| alternative.get(depth));

        // `at_top` holds alternatives such as `/token` from `{server,}/token`. They are meant for archives that were
        // packed from inside this directory. They lack the directory's path, so their first component names the child.
        let top_components = pattern.at_top.iter().filter_map(|alternative| alternative.first());

        child_components.chain(top_components).any(|component| {
            let is_specific = matches!(component, Component::Literal(_) | Component::Affix { .. });
            is_specific && component.matches(name)
        })
    }

    /// Returns whether `alternative`, which is one alternative of a pattern, describes paths below this directory.
    fn is_parent_of(&self, alternative: &[Component]) -> bool {
        alternative.len() > self.path.len()
            && alternative.iter().zip(&self.path).all(|(component, directory_name)| component.matches(directory_name))
    }
}

/// Returns whether `path` matches anything below a directory. `children` must be sorted by name.
fn contains(children: &[Child], path: &[Component]) -> bool {
    let Some((first, below)) = path.split_first() else { return true };
    let matching = match first {
        // A binary search finds the only child that can match a literal name.
        Component::Literal(name) => {
            let at = children.partition_point(|child| *child.name < **name);
            children.get(at..).and_then(|rest| rest.get(..1)).unwrap_or_default()
        }
        _ => children,
    };
    matching.iter().filter(|child| first.matches(&child.name)).any(|child| {
        if below.is_empty() {
            return true;
        }
        child.is_directory && child.path.children().is_ok_and(|children| contains(&children, below))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sidecar_file_that_several_rules_name_is_listed_once() {
        let patterns = ["b", "a", "b"].map(|text| Pattern::parse(text.to_owned()).unwrap());
        assert_eq!(SidecarPatterns(patterns.into()).names().unwrap(), [b"b", b"a"]);
    }
}
