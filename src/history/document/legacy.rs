//! Derives the facts of a record that has none, because an earlier release wrote it.
//!
//! Only this module reads the messages of veritar. New records keep those phrases, because an earlier release may share
//! their directory.

use std::borrow::Cow;

use serde::Deserialize;
use serde::de::value::{self, StrDeserializer};
use veritar_core::code::{self, Severity};
use veritar_core::{Container, LayerFormat, Protection};

use super::receipt_writing::REPORT_OMITTED;
use super::{ArchiveRecord, Database, DatabaseKind, Finding, Layer, Receipt};
use crate::facts::{ChainLink, Facts, LossSigns, Packaging, PackagingLayer};

/// The entry in [`ArchiveRecord::relaxed`] of an incremental backup whose warning the user has lowered to a note.
const WARNING_LOWERED: &str = "tar/incremental lowered to info";

impl ArchiveRecord {
    /// Returns all dumps and databases, including the backup itself if it is one.
    pub fn all_databases(&self) -> Vec<Database> {
        let stated = self.facts.as_ref().map(|facts| facts.other_databases.clone()).filter(|others| !others.is_empty());
        [self.databases.clone(), stated.unwrap_or_else(|| databases_by_rules(self))].concat()
    }

    /// Returns the facts about the archive.
    pub fn facts(&self) -> Cow<'_, Facts> {
        match &self.facts {
            Some(facts) => Cow::Borrowed(facts),
            None => Cow::Owned(Facts { link: link(self), losses: losses(&self.findings), ..Facts::default() }),
        }
    }

    /// Returns how the archive is packed, compressed and encrypted.
    pub fn packaging(&self) -> Cow<'_, Packaging> {
        match self.facts.as_ref().and_then(|facts| facts.packaging.as_ref()) {
            Some(packaging) => Cow::Borrowed(packaging),
            None => Cow::Owned(Packaging::from_described(&self.layers)),
        }
    }
}

impl Packaging {
    /// Derives the packaging from the names and details with which released outputs describe the layers.
    pub fn from_described(layers: &[Layer]) -> Self {
        // Only the container has no integrity status.
        let (container, layers) = match layers.split_last() {
            Some((last, outer)) if last.integrity.is_none() => (Some(last), outer),
            _ => (None, layers),
        };
        Self {
            has_zip_password: false,
            layers: layers.iter().map(packaging_layer).collect(),
            container: container.map(|container| parse_format(container).unwrap_or(Container::Unknown)),
        }
    }
}

impl Receipt {
    /// Returns the facts about the archive. If the report did not fit into the receipt, they permit no deletion.
    pub fn archive_facts(&self) -> Cow<'_, Facts> {
        if self.warnings.iter().any(|warning| warning == REPORT_OMITTED) {
            let losses = LossSigns { may_be_incomplete: true, ..LossSigns::default() };
            return Cow::Owned(Facts { link: ChainLink::Unknown, losses, ..Facts::default() });
        }
        self.archive_report().map(ArchiveRecord::facts).unwrap_or_default()
    }
}

fn packaging_layer(layer: &Layer) -> PackagingLayer {
    let format = parse_format(layer).unwrap_or(LayerFormat::Unknown);
    let has_detail = |name: &str| layer.details.contains_key(name);
    // An OpenPGP message that is only signed has none of these details. An age file with a damaged header has none
    // either, but age always encrypts.
    let is_encrypted =
        format == LayerFormat::Age || ["cipher", "packet", "s2k", "recipients"].into_iter().any(has_detail);
    let protection = if is_encrypted { Protection::of_encrypted(has_detail) } else { Protection::None };
    PackagingLayer { format, protection }
}

/// The typed formats are serialized under the names that `layers` has always had.
fn parse_format<'de, T: Deserialize<'de>>(layer: &Layer) -> Option<T> {
    T::deserialize(StrDeserializer::<value::Error>::new(&layer.format)).ok()
}

fn databases_by_rules(record: &ArchiveRecord) -> Vec<Database> {
    let is_single_file = record.packaging().is_single_file();
    let databases = record.rules.iter().filter_map(|rules| {
        let captured = |name: &str| rules.captures.get(name).cloned();
        let kind =
            DatabaseKind::of_rule_set(&rules.id).or_else(|| DatabaseKind::of_sql_program(&captured("program")?))?;
        let root = rules.root.clone().and_then(|root| root.into_bytes().ok()).unwrap_or_default();
        let (member, name, version) = (String::from_utf8(root).ok()?, captured("database"), captured("server_version"));
        let database = Database {
            member,
            kind,
            name,
            version,
            is_packed: false,
            lacks_definitions: false,
            content_scope: None,
            is_empty: false,
            replica: None,
        };
        (is_single_file || kind == DatabaseKind::PostgresDirectory).then_some(database)
    });
    databases.collect()
}

fn link(record: &ArchiveRecord) -> ChainLink {
    // The full backup at the start of a chain has a note with the same code.
    let is_warning = |finding: &Finding| finding.code == code::TAR_INCREMENTAL.id && finding.severity > Severity::Info;
    if record.findings.iter().any(is_warning) || record.relaxed.iter().any(|setting| setting == WARNING_LOWERED) {
        return ChainLink::Incremental;
    }
    // If a rule file lowers the warning, the list says so whether or not the warning occurred.
    let may_be_hidden = record.relaxed.iter().any(|setting| setting.starts_with(code::TAR_INCREMENTAL.id));
    if may_be_hidden { ChainLink::Unknown } else { ChainLink::Full }
}

fn losses(findings: &[Finding]) -> LossSigns {
    let mut signs = LossSigns::default();
    for finding in findings {
        if let Some(code) = code::find(&finding.code) {
            signs.add(code, finding.severity, &finding.member_path(), affected_files(finding), u64::MAX);
        }
    }

    // A report always lists the first finding of each code, so only the codes of listed signs can have been left out.
    for note in findings.iter().filter(|finding| finding.code == code::LIMIT_FINDINGS.id) {
        let omitted = note.message.split(' ').find_map(code::find);
        let is_about_signs = signs.codes().any(|listed| omitted.is_none_or(|omitted| omitted.id == listed));
        signs.may_be_incomplete |= is_about_signs;
    }
    signs
}

/// Reads the number from a message such as "3 of 20 listed files".
fn affected_files(finding: &Finding) -> u64 {
    let words: Vec<&str> = finding.message.split(' ').collect();
    let stated = words.windows(4).find_map(|window| match window {
        [count, "of", _, "listed"] => count.parse().ok(),
        _ => None,
    });
    stated.unwrap_or(1)
}
