//! Drafts the rules of a tolerant draft, which requires only what a restore is likely to need.
//!
//! The *top* of a backup is the deepest directory that contains all of its members, such as `backup-2026-03-01` or
//! `var/www/shop`. The draft requires:
//!
//! - databases, dumps, configuration files and inner archives, unless they are in a directory such as `uploads`,
//!   `cache` or `vendor`, where files come and go;
//! - the other files at the top, unless there are many;
//! - each directory at the top, and each directory with uploads;
//! - with several archives, the files of a small directory that all archives have.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use veritar_core::{EntryKind, is_attribute_file};

use super::roles::{ChangingDirectory, FileRole, changing_directory, file_role};
use super::{DraftMember, DraftRule, Requirement, expected_minimum, patterns};

/// The maximum number of rules for each kind of requirement. The shallowest paths are kept.
const MAX_RULES: usize = 60;
/// A directory with more files than this is a collection, in which a single file says little.
const MAX_SMALL_DIRECTORY_FILES: usize = 20;
/// Inner archives are required up to this many directories below the top.
const MAX_ARCHIVE_DEPTH: usize = 1;
/// Directories with uploads are required up to this many directories below the top.
const MAX_UPLOADS_DEPTH: usize = 3;
/// A directory may shrink by this factor.
const SHRINK_FACTOR: u64 = 10;
/// A path with at least this many digits is assumed to contain a date or a counter.
const MIN_DATE_DIGITS: usize = 4;
/// These directories only group unrelated data, so their subdirectories count as top-level directories.
const GROUPING_DIRECTORIES: [&[u8]; 6] = [b"var", b"var/lib", b"var/www", b"srv", b"opt", b"mnt"];

/// A member, with its path split at the top of the backup.
struct Located<'m> {
    member: &'m DraftMember,
    /// The length of the path of the top, including its final slash.
    top_bytes: usize,
    /// The directories below the top that lead to the member. A directory member is the last of them.
    directories: Vec<&'m [u8]>,
    /// The first of `directories` in which files come and go, and its index.
    changing: Option<(usize, ChangingDirectory)>,
}

/// Returns the rules for the essential members. Every archive satisfies them.
pub(super) fn rules(members: &[DraftMember], archives: usize) -> Vec<DraftRule> {
    // macOS stores attributes in `._` files, which would hide that everything else is in one directory.
    let relevant: Vec<&DraftMember> = members.iter().filter(|member| !is_attribute_file(&member.path)).collect();
    let depth = top_depth(&relevant);
    let located: Vec<Located<'_>> = relevant.iter().filter_map(|member| Located::new(member, depth)).collect();

    let mut required = required_files(&located, archives);
    required.extend(required_directories(&located));

    let mut requirements = BTreeMap::new();
    for (requirement, selected) in required {
        for pattern in shallowest(patterns::patterns(&selected.iter().collect::<Vec<_>>())) {
            let needs_content = requirement == Requirement::Content && !pattern.ends_with("**");
            let pattern = if needs_content { format!("{pattern}/**/*") } else { pattern };
            requirements.entry(pattern).or_insert(requirement);
        }
    }

    let mut rules = super::rules(members, archives, requirements.keys().cloned().collect());
    // If ordinary files came or went in a directory, the others in it are not required either.
    let is_ordinary = |rule: &DraftRule| requirements.get(&rule.pattern) == Some(&Requirement::File);
    let is_sometimes_absent = |rule: &DraftRule| rule.counts.contains(&0);
    let directory = |rule: &DraftRule| veritar_core::parent_path(rule.pattern.as_bytes()).to_vec();
    let varying: HashSet<Vec<u8>> =
        rules.iter().filter(|rule| is_ordinary(rule) && is_sometimes_absent(rule)).map(directory).collect();
    rules.retain(|rule| !is_sometimes_absent(rule));
    rules.retain(|rule| !is_ordinary(rule) || !varying.contains(&directory(rule)));
    if rules.is_empty() {
        rules = super::rules(members, archives, BTreeSet::from(["**".to_owned()]));
    }
    for rule in &mut rules {
        relax(rule, requirements.get(&rule.pattern).copied().unwrap_or(Requirement::Content));
    }
    remove_implied(&mut rules);
    rules.sort_by_key(|rule| rule.requirement);
    rules
}

/// Removes each rule that only asks for one file in a directory in which another rule already requires a file.
fn remove_implied(rules: &mut Vec<DraftRule>) {
    let is_for_file = |rule: &&DraftRule| !matches!(rule.requirement, Requirement::Content | Requirement::Directory);
    let files: Vec<String> = rules.iter().filter(is_for_file).map(|rule| rule.pattern.clone()).collect();
    rules.retain(|rule| {
        let Some(directory) = rule.pattern.strip_suffix("**/*") else { return true };
        let needs_one_file = rule.requirement == Requirement::Content && min_count(rule) == 1;
        !needs_one_file || !files.iter().any(|file| file.starts_with(directory))
    });
}

/// Sets the requirement of a rule, and removes the checks that later backups cannot be expected to satisfy.
fn relax(rule: &mut DraftRule, requirement: Requirement) {
    rule.requirement = requirement;
    if matches!(requirement, Requirement::Content | Requirement::Directory) {
        rule.kind = None;
        rule.probe = None;
    }
}

/// Returns the `count.min` of a rule.
pub(super) fn min_count(rule: &DraftRule) -> u64 {
    let expected = expected_minimum(&rule.counts);
    match rule.requirement {
        Requirement::Member | Requirement::Database => expected,
        Requirement::Content => expected.checked_div(SHRINK_FACTOR).unwrap_or_default().max(1),
        Requirement::DatedDatabase | Requirement::Configuration | Requirement::File | Requirement::Directory => 1,
    }
}

fn shallowest(patterns: BTreeSet<String>) -> Vec<String> {
    let mut patterns: Vec<String> = patterns.into_iter().collect();
    patterns.sort_by_key(|pattern| pattern.matches('/').count());
    patterns.truncate(MAX_RULES);
    patterns
}

fn components(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.split(|byte| *byte == b'/')
}

fn name(path: &[u8]) -> &[u8] {
    components(path).next_back().unwrap_or_default()
}

/// Returns the number of components in the path of the top. With several archives, the smallest number applies.
fn top_depth(members: &[&DraftMember]) -> usize {
    let parents: HashSet<&[u8]> = members.iter().map(|member| veritar_core::parent_path(&member.path)).collect();
    let mut tops: HashMap<u32, Vec<&[u8]>> = HashMap::new();
    for member in members.iter().filter(|member| !parents.contains(&*member.path)) {
        let mut directories: Vec<&[u8]> = components(&member.path).collect();
        directories.pop();
        let top = tops.entry(member.archive).or_insert_with(|| directories.clone());
        let common = top.iter().zip(&directories).take_while(|(left, right)| left == right).count();
        top.truncate(common);
    }

    // In a backup of nothing but `uploads`, the top is the parent of that directory, so that its files may change.
    // Backup scripts often collect their files in `tmp`, so that name means nothing here.
    let is_collection = |name: &&[u8]| {
        matches!(changing_directory(name, true), Some(ChangingDirectory::Uploads | ChangingDirectory::Logs))
    };
    let depth = |top: &Vec<&[u8]>| {
        // Uploads are often sorted into directories such as `2026/03`.
        let last_named = top.iter().rposition(|name| !name.iter().all(u8::is_ascii_digit));
        last_named.filter(|index| top.get(*index).is_some_and(is_collection)).unwrap_or(top.len())
    };
    tops.values().map(depth).min().unwrap_or_default()
}

impl<'m> Located<'m> {
    /// Returns `None` for the top itself and for its parents.
    fn new(member: &'m DraftMember, top_depth: usize) -> Option<Self> {
        let top_bytes = components(&member.path).take(top_depth).map(|name| name.len().saturating_add(1)).sum();
        let mut directories: Vec<&[u8]> = components(member.path.get(top_bytes..)?).collect();
        if member.kind != EntryKind::Directory {
            directories.pop();
        }
        let mut indexed = directories.iter().enumerate();
        let changing = indexed.find_map(|(index, name)| Some((index, changing_directory(name, index == 0)?)));
        Some(Self { member, top_bytes, directories, changing })
    }

    /// Returns the full path of the directory at `index` in `directories`.
    fn directory_path(&self, index: usize) -> Option<&'m [u8]> {
        let names = self.directories.get(..=index)?;
        let name_bytes: usize = names.iter().map(|name| name.len()).sum();
        self.member.path.get(..self.top_bytes.saturating_add(name_bytes).saturating_add(index))
    }

    /// Returns the index of the top-level directory that contains the member, or `None` for a file at the top.
    fn top_level_index(&self) -> Option<usize> {
        let is_grouping = |index: &usize| {
            let path = self.directory_path(*index).and_then(|path| path.get(self.top_bytes..));
            path.is_some_and(|path| GROUPING_DIRECTORIES.contains(&path))
        };
        (0..self.directories.len()).find(|index| !is_grouping(index))
    }

    /// Identifies the top-level directory of the member within its archive. Files at the top have an empty path.
    fn area(&self) -> (u32, &'m [u8]) {
        (self.member.archive, self.top_level_index().and_then(|index| self.directory_path(index)).unwrap_or_default())
    }

    fn role(&self) -> FileRole {
        let mut names = components(&self.member.path).rev();
        let (name, directory) = (names.next().unwrap_or_default(), names.next().unwrap_or_default());
        match file_role(directory, name) {
            FileRole::Changing => FileRole::Changing,
            _ if self.has_database_content() => FileRole::Database,
            role => role,
        }
    }

    fn has_database_content(&self) -> bool {
        const PROBES: [&str; 6] =
            ["sqlite", "sql-dump", "postgres-custom-dump", "postgres-toc", "bbolt", "etcd-snapshot"];
        self.member.probe.is_some_and(|probe| PROBES.contains(&probe.content.unwrap_or(probe.kind)))
    }

    /// Old dumps with a date in their path may be deleted, whereas `shard-1.sql` and `shard-2.sql` are both needed.
    fn database_requirement(&self) -> Requirement {
        let digits = self.member.path.iter().skip(self.top_bytes).filter(|byte| byte.is_ascii_digit()).count();
        if digits < MIN_DATE_DIGITS { Requirement::Database } else { Requirement::DatedDatabase }
    }

    /// Returns how the file is required, if at all. `is_fixed` says whether its directory is assumed not to change.
    fn file_requirement(&self, is_fixed: bool) -> Option<Requirement> {
        let role = self.role();
        // Backup scripts often write the dump to /tmp and archive it from there.
        let is_dump_in_tmp = role == FileRole::Database && self.directories == [b"tmp"];
        if self.changing.is_some() && !is_dump_in_tmp {
            return None;
        }
        match role {
            FileRole::Database => Some(self.database_requirement()),
            FileRole::Configuration => Some(Requirement::Configuration),
            FileRole::Archive if self.directories.len() <= MAX_ARCHIVE_DEPTH => Some(Requirement::File),
            FileRole::Archive | FileRole::Other if is_fixed => Some(Requirement::File),
            FileRole::Archive | FileRole::Other | FileRole::Changing => None,
        }
    }
}

fn required_files(located: &[Located<'_>], archives: usize) -> BTreeMap<Requirement, Vec<DraftMember>> {
    let files = || located.iter().filter(|file| file.member.kind != EntryKind::Directory);
    let mut file_counts: HashMap<(u32, &[u8]), usize> = HashMap::new();
    for file in files() {
        let count = file_counts.entry(file.area()).or_default();
        *count = count.saturating_add(1);
    }

    let mut required: BTreeMap<Requirement, Vec<DraftMember>> = BTreeMap::new();
    for file in files() {
        let is_small = file_counts.get(&file.area()).is_some_and(|count| *count <= MAX_SMALL_DIRECTORY_FILES);
        let is_fixed = is_small && (file.directories.is_empty() || archives > 1);
        if let Some(requirement) = file.file_requirement(is_fixed) {
            required.entry(requirement).or_default().push(file.member.clone());
        }
    }

    // If the only databases are in directories such as `media`, the largest one is probably that of the application.
    if !required.contains_key(&Requirement::Database) && !required.contains_key(&Requirement::DatedDatabase) {
        let is_candidate = |file: &&Located<'_>| {
            let is_disposable =
                matches!(file.changing, Some((_, ChangingDirectory::Scratch | ChangingDirectory::Managed)));
            file.has_database_content() && !is_disposable
        };
        if let Some(file) = files().filter(is_candidate).max_by_key(|file| file.member.size) {
            required.entry(file.database_requirement()).or_default().push(file.member.clone());
        }
    }
    required
}

/// A summary of the archive's members in one directory.
#[derive(Default)]
struct DirectoryState {
    is_member: bool,
    has_content: bool,
    kind: Option<ChangingDirectory>,
}

impl DirectoryState {
    /// `is_whole_backup` says that these logs are the purpose of the backup, so they must not be empty.
    fn requirement(&self, is_whole_backup: bool) -> Option<Requirement> {
        let may_become_empty =
            !is_whole_backup && matches!(self.kind, Some(ChangingDirectory::Scratch | ChangingDirectory::Logs));
        if self.is_member && (may_become_empty || !self.has_content) {
            Some(Requirement::Directory)
        } else if self.kind == Some(ChangingDirectory::Scratch) {
            // The archive does not list directories, so an empty cache leaves no trace in it.
            None
        } else {
            Some(Requirement::Content)
        }
    }
}

fn required_directories(located: &[Located<'_>]) -> BTreeMap<Requirement, Vec<DraftMember>> {
    let mut directories: BTreeMap<(u32, &[u8]), DirectoryState> = BTreeMap::new();
    for item in located {
        let uploads =
            item.changing.filter(|(index, kind)| *kind == ChangingDirectory::Uploads && *index <= MAX_UPLOADS_DEPTH);
        // `data/alice/files` disappears with its user, so only the more specific names are required.
        let uploads = uploads
            .map(|(index, _)| index)
            .filter(|index| item.directories.get(*index).is_some_and(|name| *name != b"files"));
        for index in item.top_level_index().into_iter().chain(uploads) {
            let Some(path) = item.directory_path(index) else { continue };
            let state = directories.entry((item.member.archive, path)).or_default();
            let is_directory_itself = *path == *item.member.path;
            state.is_member |= is_directory_itself;
            state.has_content |= !is_directory_itself;
            state.kind = changing_directory(name(path), index == 0);
        }
    }

    let mut required: BTreeMap<Requirement, Vec<DraftMember>> = BTreeMap::new();
    let is_whole_backup = located.iter().all(|item| item.changing.is_some());
    for ((archive, path), state) in directories {
        if let Some(requirement) = state.requirement(is_whole_backup && state.kind == Some(ChangingDirectory::Logs)) {
            let directory =
                DraftMember { archive, path: path.into(), kind: EntryKind::Directory, size: 0, mode: 0, probe: None };
            required.entry(requirement).or_default().push(directory);
        }
    }
    required
}
