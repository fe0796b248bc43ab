//! `veritar rules test`: verifies archives and compares the results with the expected ones.
//!
//! Environment variables and `veritar.toml` are ignored, so that the result is the same everywhere.

use std::collections::BTreeSet;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use clap::Args as ClapArgs;
use veritar_core::code::{self, Severity};
use veritar_core::{Finding, Limits, PrintedCommand, escaped, escaped_message, escaped_path};
use veritar_rule::{
    Problems, RuleErrors, RuleSelection, RuleSet, Spanned, TableReader, built_in_rules, closest, parse_toml,
};
use veritar_verify::{Archive, HashAlgorithms, Outcome, ReadOptions, VerifyOptions, verify};

use crate::cli::args::secrets::Secrets;
use crate::cli::args::{files, options, times};
use crate::cli::terminal::exit::{CliError, Exit};
use crate::cli::terminal::output;

const EXAMPLES: &str = "\
Examples:
  # Test your own rule file against the cases in cases.toml
  veritar rules test --rules shop.toml cases.toml

  # Test the built-in rule sets
  veritar rules test cases.toml

The file has a table for each case:
  [[case]]
  archive = \"without-database.tar\"
  verdict = \"fail\"

Exit codes: 0 if every case has the expected result, 1 if any does not, and 4
if an archive cannot be read.";

#[derive(Debug, ClapArgs)]
#[command(after_help = EXAMPLES)]
pub(crate) struct RulesTest {
    /// Rule set to test (repeatable) [default: auto]
    ///
    /// Give the ID of a built-in rule set, or a rule file. With `auto`, veritar selects the rule set that matches each
    /// archive.
    #[arg(long, value_name = "ID|FILE")]
    pub(crate) rules: Vec<String>,
    /// TOML files with test cases
    ///
    /// Each `[[case]]` table names an `archive` and its expected `verdict`. All other keys are optional. `codes` lists
    /// the codes of the expected errors and warnings. `at` sets the assumed date of the restore. `passphrase-file` and
    /// `unlock-key-file` name the files with the secrets that the archive needs.
    #[arg(required = true, value_name = "CASES")]
    pub(crate) cases: Vec<PathBuf>,
}

/// An archive and its expected result.
struct Case {
    archive: PathBuf,
    /// The path as written in the file.
    name: String,
    verdict: String,
    /// The expected codes of all errors and warnings, or `None` if any are accepted.
    codes: Option<BTreeSet<String>>,
    passphrase_files: Vec<PathBuf>,
    unlock_key_files: Vec<PathBuf>,
    at: Option<i64>,
}

pub(crate) fn run(args: &RulesTest) -> Result<Exit, CliError> {
    let limits = Limits::default();
    let (mut rules, selection) = options::rules(&args.rules, &[], || built_in_rules().to_vec(), &limits)?;
    // The cases of a rule file test that file, and not the rules of the products that apply beside it.
    for file in rules.iter_mut().filter(|set| set.is_from_user()) {
        *file = Arc::new(file.among(&[]));
    }
    let mut cases = Vec::new();
    for path in &args.cases {
        cases.extend(read(path, &limits)?);
    }

    // All secrets are read before an archive is opened, to find missing files early.
    let secrets = cases.iter().map(|case| Secrets::of_files(&case.passphrase_files, &case.unlock_key_files));
    let secrets = secrets.collect::<Result<Vec<_>, _>>()?;

    let mut out = output::standard();
    let (mut passed, mut result) = (0_usize, Exit::Pass);
    for (case, mut secrets) in cases.iter().zip(secrets) {
        let exit = run_case(&mut out, case, &rules, selection, &mut secrets)?;
        passed += usize::from(exit == Exit::Pass);
        // An unexpected result takes precedence over an archive that could not be read.
        if result == Exit::Pass || exit == Exit::Fail {
            result = exit;
        }
    }
    let written = writeln!(out, "{passed} of {} cases ok", cases.len()).and_then(|()| out.flush());
    written.map_err(|error| CliError::output(&error))?;
    Ok(result)
}

/// Verifies the archive of a case and prints the result.
fn run_case(
    out: &mut dyn Write,
    case: &Case,
    rules: &[Arc<RuleSet>],
    selection: RuleSelection,
    secrets: &mut Secrets,
) -> Result<Exit, CliError> {
    let read = ReadOptions {
        hashes: HashAlgorithms::NONE,
        archive_hashes: HashAlgorithms::NONE,
        restore_time: case.at,
        ..ReadOptions::default()
    };
    let options = VerifyOptions { read, rules: rules.to_vec(), selection, ..VerifyOptions::default() };
    let name = escaped(case.name.as_bytes());
    let (exit, written) = match verify(Archive::at(&case.archive), &options, secrets) {
        Err(error) => (Exit::InputOutput, writeln!(out, "not ok {name}: {}", escaped_message(&error.to_string()))),
        Ok(outcome) => {
            let differences = differences(case, &outcome);
            if differences.is_empty() {
                (Exit::Pass, writeln!(out, "ok     {name}: {}", case.verdict))
            } else {
                let written = writeln!(out, "not ok {name}: {}", outcome.verdict)
                    .and_then(|()| differences.iter().try_for_each(|line| writeln!(out, "         {line}")));
                (Exit::Fail, written)
            }
        }
    };
    written.map_err(|error| CliError::output(&error))?;
    Ok(exit)
}

/// Describes each difference from the expected result in one line.
fn differences(case: &Case, outcome: &Outcome) -> Vec<String> {
    let mut lines = Vec::new();
    let verdict = outcome.verdict.to_string();
    if verdict != case.verdict {
        lines.push(format!("verdict {verdict}, expected {}", case.verdict));
    }
    let findings: Vec<&Finding> = outcome.findings.iter().filter(|finding| finding.severity > Severity::Info).collect();
    let Some(expected) = &case.codes else {
        // The findings explain the verdict.
        if !lines.is_empty() {
            lines.extend(findings.iter().map(|finding| finding_line("found", finding)));
        }
        return lines;
    };
    let found: BTreeSet<&str> = findings.iter().map(|finding| finding.code.id).collect();
    lines.extend(expected.iter().filter(|id| !found.contains(id.as_str())).map(|id| format!("missing    {id}")));
    let unexpected = findings.iter().filter(|finding| !expected.contains(finding.code.id));
    lines.extend(unexpected.map(|finding| finding_line("unexpected", finding)));
    lines
}

fn finding_line(word: &str, finding: &Finding) -> String {
    let rule = finding.rule.as_ref().map_or_else(String::new, |rule| format!(" ({})", escaped_message(rule)));
    format!("{word:<10} {}[{}]{rule} {}", finding.severity.as_str(), finding.code.id, escaped_message(&finding.message))
}

/// Reads a file with cases.
fn read(path: &Path, limits: &Limits) -> Result<Vec<Case>, CliError> {
    let shown = escaped_path(path).to_string();
    let text = files::read_text("test cases", path, limits.rule_file_bytes)?;
    if text.parse::<toml::Table>().is_ok_and(|keys| keys.contains_key("schema") && keys.contains_key("id")) {
        return Err(CliError::Usage(format!(
            "{shown} is a rule file, but this command takes a file of test cases, as `veritar rules test -h` shows; to \
             try the rules on one archive, name it after `{}`",
            PrintedCommand::new("verify").option("--rules", path)
        )));
    }
    parse(&shown, path.parent().unwrap_or(Path::new("")), &text).map_err(CliError::Rules)
}

fn parse(name: &str, directory: &Path, text: &str) -> Result<Vec<Case>, RuleErrors> {
    let problems = Problems::default();
    let table = parse_toml(text, &problems);
    let mut root = TableReader::new(table.get_ref(), 0..0, "the file", &problems);
    let tables = root.tables("case", "[[case]]");
    root.finish();
    if tables.is_empty() {
        problems.missing(0..0, "the file has no [[case]]");
    }
    let cases: Vec<Case> = tables.into_iter().filter_map(|table| case(table, directory, &problems)).collect();
    if problems.is_empty() { Ok(cases) } else { Err(problems.into_errors(name, text)) }
}

fn case(mut table: TableReader<'_>, directory: &Path, problems: &Problems) -> Option<Case> {
    table.require("archive");
    table.require("verdict");
    let archive = table.string("archive");
    let verdict = table.string("verdict");
    let codes = table.strings("codes");
    let mut files = |key| -> Vec<PathBuf> {
        table.strings(key).unwrap_or_default().into_iter().map(|file| directory.join(file.value)).collect()
    };
    let passphrase_files = files("passphrase-file");
    let unlock_key_files = files("unlock-key-file");
    let at = table.string("at");
    table.finish();

    if let Some(verdict) = verdict.as_ref().filter(|verdict| !VERDICTS.contains(&verdict.value.as_str())) {
        let help = format!("use one of {}", VERDICTS.join(", "));
        problems.invalid_with_help(&verdict.span, format!("unknown verdict `{}`", verdict.value), help);
    }
    for id in codes.iter().flatten().filter(|id| code::find(&id.value).is_none()) {
        unknown_code(id, problems);
    }
    let at = at.and_then(|at| {
        let time = times::restore_time(&at.value).map(jiff::Timestamp::as_second);
        if time.is_err() {
            problems.invalid(&at.span, "`at` must be a date or a time, such as 2026-03-01 or 2026-03-01T08:00:00Z");
        }
        time.ok()
    });
    let archive = archive?.value;
    Some(Case {
        archive: directory.join(&archive),
        name: archive,
        verdict: verdict?.value,
        codes: codes.map(|codes| codes.into_iter().map(|id| id.value).collect()),
        passphrase_files,
        unlock_key_files,
        at,
    })
}

const VERDICTS: [&str; 3] = ["pass", "fail", "inconclusive"];

fn unknown_code(id: &Spanned<String>, problems: &Problems) {
    let ids: Vec<&str> = code::ALL.iter().map(|code| code.id).collect();
    let help = closest(&id.value, &ids)
        .map_or("`veritar explain` lists all codes".to_owned(), |known| format!("did you mean `{known}`?"));
    problems.invalid_with_help(&id.span, format!("unknown finding code `{}`", id.value), help);
}
