//! Converts the options as the user typed them into validated values. Every invalid option is reported before an
//! archive is opened.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::de::IgnoredAny;
use veritar_core::code::Severity;
use veritar_core::{Limits, decode_text, escaped, escaped_path, parse_size};
use veritar_envelope::{TrustPolicy, has_unknown_key, public_certificates};
use veritar_history::document::{ArchiveRecord, Receipt};
use veritar_history::{Baseline, Census, reported_archives};
use veritar_io::{ArchivePath, read_up_to};
use veritar_rule::{
    RuleSelection, RuleSet, base_rules, built_in_rules, closest, find_built_in, is_vendor_check, parse_rules_with,
};
use veritar_verify::{PathFilter, ReadOptions, SeverityOverrides, VerifyOptions};

use super::files::{read_key, read_text};
use super::values::hashes;
use super::{CheckArgs, FailOn, ReadArgs, RunArgs, codes};
use crate::cli::terminal::exit::CliError;
use crate::cli::terminal::output;

/// Valid values of `--threads`.
pub(crate) const THREADS: std::ops::RangeInclusive<usize> = 1..=1024;

/// Builds the options for reading archives. `hash` names the digests of the members, and `archive_hash` those of the
/// archive file.
pub(crate) fn read_options(typed: &ReadArgs, hash: &str, archive_hash: &str) -> Result<ReadOptions, CliError> {
    Ok(ReadOptions { trust: trust(typed)?, ..basic_read_options(&typed.effort, hash, archive_hash)? })
}

fn basic_read_options(typed: &RunArgs, hash: &str, archive_hash: &str) -> Result<ReadOptions, CliError> {
    let default = ReadOptions::default();
    let threads = typed.threads.unwrap_or(default.threads);
    if typed.threads.is_some() && !THREADS.contains(&threads) {
        return Err(CliError::Usage(format!("--threads takes a number from 1 to 1024, not {threads}")));
    }
    let (limits, hashes, archive_hashes) = (limits(&typed.limit)?, hashes(hash)?, hashes(archive_hash)?);
    let openssl = typed.openssl_enc.as_deref().map(str::parse).transpose();
    let openssl_enc = openssl.map_err(|expected| CliError::Usage(format!("--openssl-enc takes {expected}")))?;
    Ok(ReadOptions { limits, openssl_enc, threads, hashes, archive_hashes, ..default })
}

/// Builds the options for verifying archives. `at` is the date of the restore.
pub(crate) fn verify_options(
    checks: &CheckArgs,
    reading: &ReadArgs,
    at: Option<jiff::Timestamp>,
) -> Result<VerifyOptions, CliError> {
    let mut options = check_options(checks, &reading.effort, || built_in_rules().to_vec())?;
    options.read.trust = trust(reading)?;
    options.read.restore_time = at.map(jiff::Timestamp::as_second);
    Ok(options)
}

/// Builds the options for verifying, without the trust policy. `built_in` returns the rule sets that `auto` selects
/// from in addition to the user's own.
pub(crate) fn check_options(
    checks: &CheckArgs,
    effort: &RunArgs,
    built_in: impl FnOnce() -> Vec<Arc<RuleSet>>,
) -> Result<VerifyOptions, CliError> {
    let hash = checks.hash.as_deref().unwrap_or("sha256");
    let read = basic_read_options(effort, hash, checks.archive_hash.as_deref().unwrap_or(hash))?;
    let (rules, selection) = rules(&checks.rules, &checks.rules_path, built_in, &read.limits)?;
    let options = VerifyOptions {
        read,
        rules,
        selection,
        fail_on_warning: checks.fail_on == Some(FailOn::Warning),
        severities: severities(&checks.severity)?,
        previous_bytes: None,
        judged_content: PathFilter::new(&[], &checks.skip_content)
            .map_err(|invalid| CliError::Usage(format!("--skip-content: {invalid}")))?,
        required: Vec::new(),
        exclusions: Arc::default(),
    };
    Ok(if checks.allow_unknown { options.allow_unknown() } else { options })
}

fn trust(typed: &ReadArgs) -> Result<TrustPolicy, CliError> {
    Ok(TrustPolicy {
        allow_unauthenticated: typed.allow_unauthenticated,
        certificates: typed.certificate.iter().map(|path| certificate(path)).collect::<Result<_, _>>()?,
    })
}

/// The maximum size of a certificate file. Even whole keyrings are smaller.
pub(crate) const CERTIFICATE_BYTES: u64 = 64 << 20;

fn certificate(path: &Path) -> Result<Vec<u8>, CliError> {
    let shown = escaped_path(path);
    // The file may be a secret key, which contains a certificate. Only that public part is kept.
    let bytes = read_key(path, CERTIFICATE_BYTES)
        .map_err(|error| CliError::Usage(format!("failed to read certificate {shown}: {error}")))?;
    let certificates = public_certificates(&bytes);
    if certificates.is_empty() && has_unknown_key(&bytes) {
        return Err(CliError::Usage(format!(
            "the key in {shown} has an unsupported version, such as GnuPG's version 5; verify its signatures with `gpg --verify`"
        )));
    }
    if certificates.is_empty() {
        return Err(CliError::Usage(format!("{shown} contains no OpenPGP certificate")));
    }
    Ok(certificates)
}

/// Applies `NAME=VALUE` settings to the default limits.
pub(crate) fn limits(typed: &[String]) -> Result<Limits, CliError> {
    let mut limits = Limits::default();
    for setting in typed {
        let (name, value) = setting
            .split_once('=')
            .ok_or_else(|| CliError::Usage(format!("--limit takes NAME=VALUE, not {setting:?}")))?;
        let value = parse_size(value)
            .map_err(|error| CliError::Usage(format!("--limit {name} cannot be {value:?}: {error}")))?;
        limits.set(name, value).map_err(|unknown| CliError::Usage(unknown.to_string()))?;
    }
    Ok(limits)
}

/// Parses `CODE=SEVERITY` settings.
pub(crate) fn severities(typed: &[String]) -> Result<SeverityOverrides, CliError> {
    let mut severities = SeverityOverrides::default();
    for setting in typed {
        let invalid = || CliError::Usage(format!("--severity takes CODE=error, =warning or =info, not {setting:?}"));
        let (id, word) = setting.split_once('=').ok_or_else(invalid)?;
        let severity = Severity::from_word(word).ok_or_else(invalid)?;
        severities.set(codes::find(id)?, severity).map_err(|locked| CliError::Usage(locked.to_string()))?;
    }
    Ok(severities)
}

/// The maximum size of a JSON report that veritar reads.
pub(crate) const REPORT_BYTES: u64 = 256 << 20;

/// The file that `--previous` names.
pub(crate) enum Previous {
    Archive,
    /// A report, with the name and the census of its archive.
    Report(String, Option<Box<Census>>),
    Receipt(Box<Baseline>),
}

/// Returns the size of the previous backup, and what else is known.
///
/// `path` is either that backup or a JSON report about it.
pub(crate) fn previous(path: &Path) -> Result<(u64, Previous), CliError> {
    let shown = escaped_path(path).to_string();
    let unreadable = |error: std::io::Error| CliError::Usage(format!("failed to read --previous {shown}: {error}"));
    let metadata = std::fs::metadata(path).map_err(unreadable)?;
    if !metadata.is_file() {
        return Err(unreadable(std::io::Error::other("not a regular file")));
    }

    // Anything that is not valid JSON is taken to be the backup itself.
    let start = read_up_to(path, 8).map_err(unreadable)?;
    if metadata.len() > REPORT_BYTES || !decode_text(&start).starts_with(b"{") {
        return Ok((metadata.len(), Previous::Archive));
    }
    let bytes = read_up_to(path, REPORT_BYTES).map_err(unreadable)?;
    if serde_json::from_slice::<IgnoredAny>(&decode_text(&bytes)).is_err() {
        return Ok((metadata.len(), Previous::Archive));
    }

    let archives = reported_archives(&bytes);
    let reason = archives.as_ref().err().map(|reason| format!(": {reason}")).unwrap_or_default();
    let archive = archives.ok().and_then(|archives| archives.into_iter().next());
    let describe = |archive: ArchiveRecord| match veritar_history::load::<Receipt>(&bytes)
        .ok()
        .and_then(|receipt| receipt.baseline)
    {
        Some(baseline) => (archive.bytes, Previous::Receipt(Box::new(baseline))),
        None => (archive.bytes, Previous::Report(archive.source, archive.facts.and_then(|facts| facts.census))),
    };
    archive.filter(|archive| archive.error.is_none()).map(describe).ok_or_else(|| {
        CliError::Usage(format!(
            "--previous {shown} is a JSON file, but not a veritar report that states the size of an archive{reason}"
        ))
    })
}

/// Loads the rule sets that `--rules` names, and returns them with the way to select among them. A rule set in
/// `directories` can be named and detected like a built-in one. It replaces a built-in rule set with the same ID.
pub(crate) fn rules(
    names: &[String],
    directories: &[PathBuf],
    built_in: impl FnOnce() -> Vec<Arc<RuleSet>>,
    limits: &Limits,
) -> Result<(Vec<Arc<RuleSet>>, RuleSelection), CliError> {
    let user_sets = read_rule_directories(directories, limits)?;
    let find = |name: &String| match user_sets.iter().find(|set| set.id() == name) {
        Some(set) => Ok(Arc::clone(set)),
        None => rule_set(name, limits),
    };
    let mut sets = built_in();
    sets.retain(|set| !user_sets.iter().any(|user_set| user_set.id() == set.id()));
    sets.extend(user_sets.iter().cloned());

    let vendor_checks: BTreeSet<&String> = names.iter().filter(|name| is_vendor_check(name)).collect();
    if vendor_checks.len() > 1 {
        let message = "each archive must meet all rule sets that you name, but the vendor's checks are for different \
            archives; run `veritar verify` once for each check. An audit needs the built-in rules, so run \
            `veritar audit` without the vendor's checks";
        return Err(CliError::Usage(message.to_owned()));
    }

    let is_auto = names.is_empty() || names.iter().any(|name| name == "auto");
    if !is_auto {
        let named_sets = names.iter().map(|name| Ok(Arc::new(find(name)?.among(&sets))));
        return Ok((named_sets.collect::<Result<_, CliError>>()?, RuleSelection::Named));
    }

    let mut fallback = None;
    let mut files: Vec<Arc<RuleSet>> = Vec::new();
    for name in names.iter().filter(|name| *name != "auto") {
        let set = find(name)?;
        if find_built_in(name).is_some() {
            if fallback.replace(set).is_some() {
                let message =
                    "--rules auto can be combined with only one built-in rule set, which applies if no other matches";
                return Err(CliError::Usage(message.to_owned()));
            }
        } else if files.iter().any(|file| file.id() == set.id()) {
            return Err(CliError::Usage(format!("two rule files have the ID {}; give each its own `id`", set.id())));
        } else {
            sets.retain(|other| !Arc::ptr_eq(other, &set));
            files.push(Arc::new(set.as_addition()));
        }
    }

    // `AutoOrLast` expects the fallback at the end of the list. Without a built-in one, a single file is the fallback.
    let has_fallback = fallback.is_some() || files.len() == 1;
    sets.extend(files.into_iter().chain(fallback));
    Ok((sets, if has_fallback { RuleSelection::AutoOrLast } else { RuleSelection::Auto }))
}

/// Reads all `.toml` files in `directories`. If two rule sets have the same ID, the first one is used.
fn read_rule_directories(directories: &[PathBuf], limits: &Limits) -> Result<Vec<Arc<RuleSet>>, CliError> {
    let mut sets: Vec<Arc<RuleSet>> = Vec::new();
    for directory in directories {
        let entries = std::fs::read_dir(directory).and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
        let mut files: Vec<PathBuf> = entries.map_err(|error| {
            CliError::Usage(format!("failed to read the directory of rule files {}: {error}", escaped_path(directory)))
        })?;
        files.retain(|path| path.extension().is_some_and(|suffix| suffix == "toml"));
        files.sort();
        for file in files {
            let set = rule_file(&file, limits)?;
            if !sets.iter().any(|known| known.id() == set.id()) {
                sets.push(Arc::new(set));
            }
        }
    }
    Ok(sets)
}

/// Returns the built-in rule set with the ID `name`, or else reads the file `name`.
pub(crate) fn rule_set(name: &str, limits: &Limits) -> Result<Arc<RuleSet>, CliError> {
    if let Some(set) = find_built_in(name) {
        return Ok(Arc::clone(set));
    }
    let path = Path::new(name);
    if !path.exists() {
        let hint = hint_for_unknown_rules(name);
        return Err(CliError::Usage(format!("{} is neither a rule set nor a file; {hint}", escaped(name.as_bytes()))));
    }
    rule_file(path, limits).map(Arc::new)
}

/// Says which rule sets the user may have meant. The most similar version number would be the wrong one, so a name such
/// as `ucp-3.8` gets a list of the product's sets.
fn hint_for_unknown_rules(name: &str) -> String {
    let word = name.split(|character: char| !character.is_ascii_alphabetic()).next().unwrap_or_default();
    let is_file_name = name.ends_with(".toml") || name.contains('/');
    let base = match word.to_ascii_lowercase().as_str() {
        "ucp" | "mke" if !is_file_name => "ucp",
        "dtr" | "msr" if !is_file_name => "dtr",
        _ => {
            let ids: Vec<&str> = built_in_rules().iter().map(|set| set.id()).collect();
            return match closest(name, &ids) {
                Some(id) => format!("did you mean {id}?"),
                None => "`veritar rules list` shows the rule sets".to_owned(),
            };
        }
    };

    let sets =
        built_in_rules().iter().filter(|set| set.product() == base && set.is_detectable() && set.versions().is_some());
    let versions: Vec<String> = sets.map(|set| format!("{} ({})", set.id(), set.title())).collect();
    format!("did you mean {base}? It selects the right one of {}; `veritar rules list` shows all", versions.join(", "))
}

/// Reads a rule file and its bases, which are the rule sets that it extends. A base whose name ends with `.toml` is a
/// file in the same directory.
pub(crate) fn rule_file(path: &Path, limits: &Limits) -> Result<RuleSet, CliError> {
    read_with_bases(path, limits, MAX_EXTENDS_DEPTH, &RefCell::default())
}

/// Returns the files that a rule file extends, directly or indirectly. Each item is the name as it is written in the
/// extending file, and the path that this name resolves to.
pub(crate) fn extended_files(path: &Path, limits: &Limits) -> Result<Vec<(String, PathBuf)>, CliError> {
    let files = RefCell::default();
    read_with_bases(path, limits, MAX_EXTENDS_DEPTH, &files)?;
    Ok(files.into_inner())
}

/// The maximum length of a chain of rule files that extend each other.
const MAX_EXTENDS_DEPTH: usize = 8;

/// Reads a rule file and, recursively, its bases. Each base that is a file is added to `files`.
fn read_with_bases(
    path: &Path,
    limits: &Limits,
    remaining_depth: usize,
    files: &RefCell<Vec<(String, PathBuf)>>,
) -> Result<RuleSet, CliError> {
    let shown = escaped_path(path).to_string();
    if path.is_dir() {
        return Err(CliError::Usage(format!(
            "{shown} is a directory; use `--rules-path {shown}` to select from the rule files in it"
        )));
    }
    // One extra byte is allowed, so that the rule parser can report a file that is too large.
    let text = read_text("rule file", path, limits.rule_file_bytes.saturating_add(1))?;
    let base = |id: &str| {
        if !id.ends_with(".toml") {
            return base_rules(id);
        }
        let Some(remaining_depth) = remaining_depth.checked_sub(1) else {
            return Err(format!("more than {MAX_EXTENDS_DEPTH} rule files extend each other; check for a cycle"));
        };
        let path = path.parent().unwrap_or(Path::new("")).join(id);
        files.borrow_mut().push((id.to_owned(), path.clone()));
        read_with_bases(&path, limits, remaining_depth, files).map(Arc::new).map_err(|error| match error {
            CliError::Rules(errors) => format!("`{id}` is invalid: {}", first_line(&errors.to_string())),
            CliError::Usage(message) | CliError::InputOutput(message) => message,
            _ => format!("`{id}` could not be read"),
        })
    };
    parse_rules_with(&shown, &text, limits, &base).map_err(CliError::Rules)
}

fn first_line(text: &str) -> &str {
    text.lines().next().unwrap_or_default()
}

/// Returns the members that `--inside` names, outermost first.
pub(crate) fn inside(typed: &ReadArgs) -> Vec<Vec<u8>> {
    typed.inside.iter().map(|member| member.as_encoded_bytes().to_vec()).collect()
}

/// Rejects standard input given twice, and warns about other duplicates.
pub(crate) fn check_archives(paths: &[ArchivePath]) -> Result<(), CliError> {
    if paths.iter().filter(|path| path.is_standard_input()).count() > 1 {
        return Err(CliError::Usage("standard input can be read only once, but `-` is given twice".to_owned()));
    }
    for (index, path) in paths.iter().enumerate() {
        if paths.iter().take(index).any(|before| before == path) {
            output::print_warning(&format!("{path} is given twice"));
        }
    }
    Ok(())
}
