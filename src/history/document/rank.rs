//! Decides in which order people read the findings of an archive, so that all reports lead with the same cause.
//!
//! A truncated `backup.tar.gz` has a truncated gzip stream. As a result, the tar inside is truncated too, and no rule
//! set recognises it. The first of these errors is the *cause*, and the other two are its *symptoms*.

use serde::Serialize;
use veritar_core::code::{self, Code, OnError, Severity};
use veritar_core::{Area, PlainCause, Precedence};

/// The properties of a finding that decide its rank. An outcome and its record give the same.
pub struct Ranked {
    code: &'static Code,
    severity: Severity,
    precedence: Precedence,
    member: Option<Vec<u8>>,
    layer: Option<u8>,
    has_rule: bool,
}

impl From<&super::Finding> for Ranked {
    fn from(finding: &super::Finding) -> Self {
        let super::Finding { severity, layer, .. } = *finding;
        let (code, precedence, member) = (finding.known_code(), finding.precedence(), finding.member());
        Self { code, severity, precedence, member, layer, has_rule: finding.rule.is_some() }
    }
}

impl From<&veritar_core::Finding> for Ranked {
    fn from(finding: &veritar_core::Finding) -> Self {
        let veritar_core::Finding { code, severity, ref location, .. } = *finding;
        let (member, layer) = (location.entry.clone(), location.offset.map(|_| location.depth.0));
        Self { code, severity, precedence: finding.precedence(), member, layer, has_rule: finding.rule.is_some() }
    }
}

/// The place of a finding in a report for people.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct Rank {
    /// The lowest number comes first. The numbers of different archives are comparable.
    pub order: u16,
    /// Whether the finding only follows from another one.
    pub is_symptom: bool,
    /// Whether an audit has raised the finding, and not the verification of an archive.
    pub is_of_audit: bool,
    /// What the finding means, if its message needs knowledge of the format.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub plain_cause: Option<&'static str>,
}

impl Rank {
    /// Returns the rank of each finding of an archive . `has_failed` says whether the check of a layer has failed.
    #[must_use]
    pub fn of_all(findings: impl Iterator<Item: Into<Ranked>>, has_failed: &dyn Fn(usize) -> bool) -> Vec<Self> {
        let findings: &[Ranked] = &findings.map(Into::into).collect::<Vec<_>>();
        let cause = first_damage(findings);
        // Rules may only fail to match because a part of the archive is elsewhere.
        let is_partial = findings.iter().any(|finding| {
            finding.severity == Severity::Error
                && [&code::TAR_NEXT_VOLUME, &code::RULE_TAR_POLICY].contains(&finding.code)
        });
        let mut ranks = Vec::new();
        for finding in findings {
            let mut rank = Self::of(finding);
            match cause {
                Some(cause) if std::ptr::eq(cause, finding) => rank.order = 0,
                Some(cause) => rank.is_symptom = follows_from(finding, cause, has_failed),
                None => rank.is_symptom = is_partial && *finding.code == code::RULES_NONE,
            }
            ranks.push(rank);
        }
        ranks
    }

    /// Returns the rank of a finding that stands alone, such as one about a series.
    #[must_use]
    pub fn of(finding: &Ranked) -> Self {
        let is_of_audit = Area::of(finding.code) == Area::Audit;
        let plain_cause = PlainCause::of(finding.code).map(|cause| cause.text);
        Self { order: order(finding), is_symptom: false, is_of_audit, plain_cause }
    }
}

impl super::ArchiveRecord {
    /// Returns the rank of each finding.
    pub fn ranks(&self) -> Vec<Rank> {
        let integrity = |depth: usize| self.layers.get(depth)?.integrity.as_deref();
        Rank::of_all(self.findings.iter(), &|depth| integrity(depth) == Some("failed"))
    }

    /// Gives each finding its rank, which the HTML page needs.
    pub fn rank_findings(&mut self) {
        let ranks = self.ranks();
        for (finding, rank) in self.findings.iter_mut().zip(ranks) {
            finding.rank = Some(rank);
        }
    }
}

/// With the same precedence, the findings of rules come last. The number 0 is left for the cause.
fn order(finding: &Ranked) -> u16 {
    1 + 2 * finding.precedence.position() + u16::from(finding.has_rule)
}

/// Returns the damage that best explains why the archive fails, or `None` if its layers and container are intact.
fn first_damage(findings: &[Ranked]) -> Option<&Ranked> {
    let mut damage = findings.iter().filter(|finding| is_damage(finding));
    // The findings are sorted by layer, so the first one is the outermost.
    damage.clone().find(|finding| is_mangled_archive(finding)).or_else(|| damage.next())
}

fn follows_from(finding: &Ranked, cause: &Ranked, has_failed: &dyn Fn(usize) -> bool) -> bool {
    // A finding about the file as a whole, such as a comparison with its recorded digest, is evidence of its own.
    if Area::of(finding.code) == Area::Source {
        return false;
    }
    let is_in_same_member = cause.member.is_some() && finding.member == cause.member;
    is_mangled_archive(cause)
        || is_inside_damaged_layer(finding, cause, has_failed)
        || is_in_same_member
        || is_same_damage(finding, cause)
        || *finding.code == code::RULES_NONE
}

/// Whether `finding` describes the damage of `cause` once more.
fn is_same_damage(finding: &Ranked, cause: &Ranked) -> bool {
    let is_any = |finding: &Ranked, codes: &[&Code]| codes.contains(&finding.code);
    // Reading stops at a damaged header, and a second finding counts the unread bytes.
    let is_unread_rest =
        is_any(cause, &[&code::TAR_HEADER, &code::TAR_NUMBER]) && is_any(finding, &[&code::TAR_HEADER]);
    let is_early_end = is_any(cause, &[&code::TAR_SECOND_ARCHIVE, &code::TAR_LONE_ZERO_BLOCK]);
    is_unread_rest || (is_early_end && is_any(finding, &[&code::RULE_TAR_POLICY]))
}

fn is_inside_damaged_layer(finding: &Ranked, cause: &Ranked, has_failed: &dyn Fn(usize) -> bool) -> bool {
    let damaged = cause.layer.unwrap_or(0);
    if !has_failed(usize::from(damaged)) {
        return false;
    }
    match finding.layer {
        Some(layer) => layer > damaged,
        None => !Area::of(finding.code).is_about_layer_or_container(),
    }
}

fn is_damage(finding: &Ranked) -> bool {
    finding.severity == Severity::Error
        && finding.code.on_error == OnError::Fail
        && Area::of(finding.code).is_about_layer_or_container()
}

/// Whether the finding says that the archive itself was mangled, and not just one of its members.
fn is_mangled_archive(finding: &Ranked) -> bool {
    Area::of(finding.code) == Area::Mangled && finding.member.is_none()
}
