//! `[[folder]]`: finds folders that are one backup, by the names in them. Only the folders that a pattern names are listed.

use std::sync::Arc;

use veritar_io::Child;

use crate::pattern::{Component, Pattern, Target};
use crate::set::{Detection, RuleSet};

/// `[[folder]]`.
#[derive(Debug, Clone)]
pub(crate) struct FolderRule {
    pub(crate) names: Detection,
    /// Where the folder is in archives, which the other patterns are about. Empty for their top.
    pub(crate) path: Vec<Box<[u8]>>,
    /// The file in it that is the backup. The others belong to it.
    pub(crate) archive: Option<Pattern>,
}

/// What belongs to an archive and may lie beside it.
pub struct MembersBeside(pub(crate) Vec<Pattern>);

impl MembersBeside {
    /// Whether a file with this name is one of them.
    pub fn contains(&self, name: &[u8]) -> bool {
        self.0.iter().any(|pattern| pattern.matches_name(name))
    }

    /// Their names, unless there is a wildcard in one.
    pub fn names(&self) -> Option<Vec<&[u8]>> {
        let names = self.0.iter().flat_map(|pattern| &pattern.alternatives).map(|path| match &**path {
            [Component::Literal(name)] => Some(&**name),
            _ => None,
        });
        names.collect()
    }
}

/// A folder that rule sets recognise as one backup.
pub struct BackupFolder<'s>(Vec<(&'s RuleSet, &'s FolderRule)>);

impl<'s> BackupFolder<'s> {
    /// The folder with these `children`, if one of `sets` recognises it.
    pub fn find(sets: impl Iterator<Item = &'s Arc<RuleSet>>, children: &[Child]) -> Option<Self> {
        let rules = sets.flat_map(|set| set.folders.iter().map(|folder| (&**set, folder)));
        let found: Vec<_> = rules.filter(|(_, folder)| folder.recognises(children)).collect();
        (!found.is_empty()).then_some(Self(found))
    }

    /// The path of the folder in an archive. `None` if the backup is a file in it.
    pub fn path_in_archives(&self) -> Option<Vec<u8>> {
        let packed = self.0.iter().find(|(_, folder)| folder.archive.is_none());
        packed.map(|(_, folder)| folder.path.join(&b'/'))
    }

    /// Whether a file with this name, directly in the folder, belongs to the backup: a rule names it. Others may be backups of their own.
    pub fn has_part(&self, name: &[u8]) -> bool {
        self.0.iter().any(|(set, folder)| {
            let is_archive = folder.archive.as_ref().is_some_and(|archive| archive.matches_name(name));
            let mut rules = set.patterns().filter(|(target, _)| matches!(target, Target::Rule(_)));
            !is_archive && rules.any(|(_, pattern)| folder.is_about(pattern, name))
        })
    }
}

impl FolderRule {
    fn recognises(&self, children: &[Child]) -> bool {
        let has = |pattern: &Pattern| pattern.alternatives.iter().any(|path| contains(children, path));
        self.names.is_match(|index| self.names.patterns.get(index).is_some_and(has))
    }

    /// Whether a pattern of the rules names this file or folder. Wildcards alone do not: everything would belong to the backup.
    fn is_about(&self, pattern: &Pattern, name: &[u8]) -> bool {
        let in_folder = |path: &&Arc<[Component]>| {
            let start = path.iter().zip(&self.path);
            path.len() > self.path.len() && start.into_iter().all(|(one, other)| one.matches(other))
        };
        let below = pattern.alternatives.iter().filter(in_folder).filter_map(|path| path.get(self.path.len()));
        let named = below.chain(pattern.at_top.iter().filter_map(|path| path.first()));
        let mut exact = named.filter(|component| matches!(component, Component::Literal(_) | Component::Affix(..)));
        exact.any(|component| component.matches(name))
    }
}

/// Whether there is such a path below a folder with these children.
fn contains(children: &[Child], path: &[Component]) -> bool {
    let Some((first, below)) = path.split_first() else { return true };
    let matching = match first {
        Component::Literal(name) => {
            let at = children.partition_point(|child| *child.name < **name);
            children.get(at..).and_then(|rest| rest.get(..1)).unwrap_or_default()
        }
        _ => children,
    };
    let is_there = |child: &Child| {
        first.matches(&child.name)
            && (below.is_empty()
                || child.is_folder && child.path.children().is_ok_and(|children| contains(&children, below)))
    };
    matching.iter().any(is_there)
}
