//! The probe `etcd-increment` checks the snapshots that the tool etcd-backup-restore writes.
//!
//! They are named `Full-0-LAST-TIME` or `Incr-FIRST-LAST-TIME`, where `FIRST` and `LAST` are the revisions (numbered
//! changes) that they contain. A restore needs the latest full snapshot and all incremental snapshots after it.

use veritar_core::{base_name, code};

use super::trailer::{LzwTrailerProbe, ZlibTrailerProbe};
use super::{DIGEST_BYTES, LastBytes};
use crate::evidence::{Definition, Evidence, Reference};
use crate::kind::{DigestScope, Probe, ProbeKind};
use crate::result::ProbeResult;

pub(crate) const KIND: ProbeKind = ProbeKind {
    name: "etcd-increment",
    about: "checks a full snapshot (`Full-…`) or an incremental snapshot (`Incr-…`) written by etcd-backup-restore. \
            Each snapshot ends with a SHA-256, which must match its content. With a [reference \
            rule](#checks-across-members), the probe also checks that no incremental snapshot is missing after the \
            latest full snapshot.\n\
            \n\
            Two kinds of snapshot need a second probe to check their SHA-256. Add that probe to the same `[[entry]]`:\n\
            \n\
            - For an uncompressed full snapshot, add the probe `etcd-snapshot`.\n\
            - For a gzip file, add the probe `archive` with `content = \"sha256-trailer\"`",
    settings: &[],
    facts: &[],
    digest: Some(DigestScope::WithoutTrailer(DIGEST_BYTES)),
    reports_layers: false,
    check_settings: |_| Ok(()),
    start: |input| {
        let name = base_name(input.path);
        let name = SnapshotName::parse(name);
        let decoder: Option<Box<dyn Probe>> = match name.as_ref().map(|name| name.compression) {
            Some(Compression::Zlib) => Some(Box::new(ZlibTrailerProbe::new())),
            Some(Compression::Lzw) => Some(Box::new(LzwTrailerProbe::new())),
            _ => None,
        };
        Box::new(IncrementProbe { name, end: LastBytes::default(), decoder })
    },
};

/// Marks the last snapshot before a cluster moves. It comes after the suffix of the compression.
const FINAL_SUFFIX: &str = ".final";

#[derive(Debug, Clone, Copy, PartialEq)]
enum Compression {
    None,
    Gzip,
    Zlib,
    Lzw,
    Unknown,
}

#[derive(Debug, PartialEq)]
struct SnapshotName {
    is_full: bool,
    compression: Compression,
    first: u64,
    last: u64,
}

impl SnapshotName {
    fn parse(name: &[u8]) -> Option<Self> {
        let mut parts = std::str::from_utf8(name).ok()?.trim_end_matches(FINAL_SUFFIX).split('-');
        let is_full = match parts.next()? {
            "Full" => true,
            "Incr" => false,
            _ => return None,
        };
        let (first, last) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let time = parts.next()?;
        let compression = match time.split_once('.').map(|(_, suffix)| suffix) {
            None => Compression::None,
            Some("gz") => Compression::Gzip,
            Some("zlib") => Compression::Zlib,
            Some("Z" | "lzw") => Compression::Lzw,
            Some(_) => Compression::Unknown,
        };
        parts.next().is_none().then_some(Self { is_full, compression, first, last })
    }

    /// Links the snapshot into its chain. `Incr-36-40` provides the name `revision 40` and needs `revision 35`, unless
    /// a full snapshot already contains revision 36.
    fn evidence(&self) -> Vec<Evidence> {
        let name = |revision: u64| format!("revision {revision}");
        let full_up_to = self.is_full.then_some(self.last);

        let mut evidence = Vec::new();
        if !self.is_full {
            evidence.push(Evidence::Reference(Reference {
                role: "previous snapshot".into(),
                name: name(self.first.saturating_sub(1)),
                needed_after: Some(self.first),
                ..Reference::default()
            }));
        }
        evidence.push(Evidence::Definition(Definition { name: name(self.last), full_up_to, ..Definition::default() }));
        evidence
    }
}

struct IncrementProbe {
    name: Option<SnapshotName>,
    end: LastBytes,
    /// Decompresses and checks a snapshot in zlib or LZW format, which the `envelope` crate does not decode.
    decoder: Option<Box<dyn Probe>>,
}

impl Probe for IncrementProbe {
    fn update(&mut self, bytes: &[u8]) {
        self.end.update(bytes);
        if let Some(decoder) = &mut self.decoder {
            decoder.update(bytes);
        }
    }

    fn finish(self: Box<Self>) -> ProbeResult {
        let mut result = self.decoder.map(Probe::finish).unwrap_or_default();
        let Some(name) = self.name.filter(|name| name.compression != Compression::Unknown) else {
            let message = "the snapshot was not checked, because its name does not follow the naming scheme of \
                etcd-backup-restore";
            result.add_fault(&code::CHECKSUM_NOT_COMPARED, None, message);
            return result;
        };
        result.evidence = name.evidence();
        // Only an uncompressed incremental snapshot is checked here. A compressed one is checked after decompression,
        // and a full one by the probe `etcd-snapshot`.
        if !name.is_full && name.compression == Compression::None {
            if self.end.bytes > DIGEST_BYTES {
                result.expected_digest = Some(self.end.expected_digest().into());
            } else {
                result.add_fault(&code::ETCD_DIGEST, None, "the snapshot is truncated: there is no SHA-256 at its end");
            }
        }
        result
    }

    fn evidence_from_path(self: Box<Self>) -> Vec<Evidence> {
        self.name.as_ref().map(SnapshotName::evidence).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_state_revisions() {
        let name = |is_full, compression, first, last| Some(SnapshotName { is_full, compression, first, last });
        assert_eq!(SnapshotName::parse(b"Full-00000000-00000035-1720166401.gz"), name(true, Compression::Gzip, 0, 35));
        assert_eq!(SnapshotName::parse(b"Incr-00000036-00000040-1720166701"), name(false, Compression::None, 36, 40));
        assert_eq!(SnapshotName::parse(b"Incr-00000036-1720166701"), None);
    }
}
