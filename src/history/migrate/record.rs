//! Gives the records of earlier releases the facts that they lack.

use serde::Deserialize;
use serde::de::value::{self, StrDeserializer};
use veritar_core::code::{self, Severity};
use veritar_core::known::{Capture, capture};
use veritar_core::{Container, LayerFormat, Protection};

use super::Stored;
use crate::document::{ArchiveRecord, Database, DatabaseKind, Finding, Layer};
use crate::facts::{ChainLink, Facts, LossSigns, Packaging, PackagingLayer};

/// The entry in [`ArchiveRecord::relaxed`] of an incremental backup whose warning the user has lowered to a note.
const WARNING_LOWERED: &str = "tar/incremental lowered to info";

impl Stored for ArchiveRecord {
    fn migrate(&mut self) {
        if self.error.is_some() {
            return;
        }
        let stated = self.facts.take();
        let mut facts =
            stated.unwrap_or_else(|| Facts { link: link(self), losses: losses(&self.findings), ..Facts::default() });
        facts.packaging.get_or_insert_with(|| from_described(&self.layers));
        if facts.other_databases.is_empty() {
            facts.other_databases = databases_by_rules(self, facts.packaging());
        }
        let is_redis_member =
            |database: &mut Database| database.kind == DatabaseKind::RedisSnapshot && !database.member.is_empty();
        self.databases.extend(facts.other_databases.extract_if(.., is_redis_member));
        self.facts = Some(facts);
    }
}

/// Derives the packaging from the names and details of the layers.
fn from_described(layers: &[Layer]) -> Packaging {
    // Only the container has no integrity status.
    let (container, layers) = match layers.split_last() {
        Some((last, outer)) if last.integrity.is_none() => (Some(last), outer),
        _ => (None, layers),
    };
    Packaging {
        has_zip_password: false,
        layers: layers.iter().map(packaging_layer).collect(),
        container: container.map(|container| parse_format(container).unwrap_or(Container::Unknown)),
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

fn databases_by_rules(record: &ArchiveRecord, packaging: &Packaging) -> Vec<Database> {
    let is_single_file = packaging.is_single_file();
    let databases = record.rules.iter().filter_map(|rules| {
        let captured = |capture: Capture<str>| capture.find_in(&rules.captures).map(str::to_owned);
        let kind = DatabaseKind::of_rule_set(&rules.id)
            .or_else(|| DatabaseKind::of_sql_program(&captured(capture::PROGRAM)?))?;
        let root = rules.root.clone().and_then(|root| root.into_bytes().ok()).unwrap_or_default();
        let (member, name, version) =
            (String::from_utf8(root).ok()?, captured(capture::DATABASE), captured(capture::SERVER_VERSION));
        let database = Database { name, version, ..Database::new(member, kind) };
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
