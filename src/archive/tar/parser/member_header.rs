//! Parses the header of a member, and combines it with the extension headers before it into an [`Entry`].
//!
//! This file also tracks what a header means for later members: access control lists, volumes and other readers.

use veritar_core::Entry;

use super::Parser;
use crate::tar::Dumpdir;
use crate::tar::anomaly::{Anomaly, AnomalyKind};
use crate::tar::differential::{AlternateChain, next_header};
use crate::tar::extension::is_volume_label;
use crate::tar::frame::{Frame, Step};
use crate::tar::header::{BLOCK_BYTES, RawHeader};
use crate::tar::member::{Member, PayloadLayout, build_entry, join_prefix, payload_layout};
use crate::tar::misplaced::MisplacedField;

impl Parser {
    /// Parses the header of a member, which is the first block of `input`.
    #[inline]
    pub(super) fn read_member<'p>(&'p mut self, input: &'p [u8], at_end: bool, header: RawHeader<'p>) -> Step<'p> {
        let header_offset = self.offset;
        let first_header = self.pending.take().map_or(header_offset, |pending| pending.offset);
        if let Some(bytes) = self.extensions.local.dumpdir.take() {
            let mut list = Dumpdir::default();
            list.feed(&bytes);
            self.pax_listing = Some(bytes);
            self.report(first_header, AnomalyKind::Incremental(list));
        }

        // These anomalies are all located at this header. They are added to the parser's list at the end.
        let mut header_anomalies: Vec<AnomalyKind> = Vec::new();
        let name = header.name();
        let is_joined = join_prefix(header, name, &mut self.joined_path, &mut |kind| header_anomalies.push(kind));
        let layout = {
            let path = if is_joined { &self.joined_path } else { name };
            let path = self.extensions.local.path.value().unwrap_or(path);
            payload_layout(header, path, &self.extensions, &mut |kind| header_anomalies.push(kind))
        };
        let layout = match layout {
            Ok(layout) => layout,
            Err(kind) => {
                header_anomalies.push(kind);
                self.anomalies.extend(header_anomalies.into_iter().map(|kind| Anomaly { offset: header_offset, kind }));
                return self.lose_sync(input, at_end);
            }
        };

        if header_offset == 0 {
            self.writes_no_marker = header.is_of_coherent();
        }
        self.consume(BLOCK_BYTES, |counts| &mut counts.header_bytes);
        self.byte_counts.members = self.byte_counts.members.saturating_add(1);
        self.begin_payload(header, &layout);
        let salvaged = self.has_salvaged;
        if self.has_whole_input {
            self.remember_first_name(header);
            self.end_at_early_header(input);
        }

        let payload_offset = self.offset;
        self.check_access_time(header, &mut header_anomalies);
        self.check_volume_header(header, name, &mut header_anomalies);

        // The path borrows from the parser, so it has to be looked up again after the calls above.
        let path = if is_joined { &self.joined_path } else { name };
        let path = self.extensions.local.path.value().unwrap_or(path);

        if let Some(anomaly) = track_access_list(&mut self.access_list, header, header_offset, path) {
            self.anomalies.push(anomaly);
        }
        track_other_readers(&mut self.alternate, &layout, path, header_offset, payload_offset);

        let report = &mut |kind| header_anomalies.push(kind);
        let entry = Entry {
            archive: self.byte_counts.further_archives,
            salvaged,
            ..build_entry(header, path, &layout, &self.extensions, first_header, &self.limits, report)
        };
        if !header_anomalies.is_empty() {
            self.anomalies.extend(header_anomalies.into_iter().map(|kind| Anomaly { offset: header_offset, kind }));
        }
        Step::Frame { consumed: BLOCK_BYTES, frame: Frame::Member(Member { header, entry }) }
    }

    /// Reports the first header that has an access time. The header of a sparse file (`S`) is not examined.
    #[inline]
    fn check_access_time(&mut self, header: RawHeader<'_>, header_anomalies: &mut Vec<AnomalyKind>) {
        if !self.has_access_times && header.typeflag() != b'S' && header.has_access_time() {
            self.has_access_times = true;
            header_anomalies.push(AnomalyKind::AccessTimes);
        }
    }

    /// Returns the volume label of a global pax header, once.
    pub(crate) fn take_pax_label(&mut self) -> Option<Vec<u8>> {
        self.extensions.global.label.take()
    }

    /// Notes whether the header belongs to a multi-volume archive, and reports a label that is not the first member.
    #[inline]
    fn check_volume_header(&mut self, header: RawHeader<'_>, name: &[u8], header_anomalies: &mut Vec<AnomalyKind>) {
        // `M` continues a file from an earlier volume, and `V` is a volume label.
        match header.typeflag() {
            b'M' => self.has_volume_header = true,
            b'V' if self.byte_counts.members > 1 => {
                header_anomalies.push(AnomalyKind::MisplacedField(MisplacedField::LateVolumeLabel));
            }
            b'V' => self.has_volume_header = is_volume_label(name),
            _ => {}
        }
    }
}

/// A Solaris access control list (typeflag `A`) must be followed by a member with the same path. This function stores
/// such a list in `pending_list`, and returns an anomaly if the previous list does not belong to the member at `path`.
#[inline]
fn track_access_list(
    pending_list: &mut Option<(u64, Vec<u8>)>,
    header: RawHeader<'_>,
    header_offset: u64,
    path: &[u8],
) -> Option<Anomaly> {
    let previous_list = pending_list.take();
    if header.typeflag() == b'A' {
        *pending_list = Some((header_offset, path.to_vec()));
    }

    let (list_offset, list_path) = previous_list?;
    if list_path == path {
        return None;
    }
    Some(Anomaly { offset: list_offset, kind: AnomalyKind::MisplacedField(MisplacedField::LoneAccessList) })
}

/// Records that other readers miss the member at `path`, if they already follow different headers. Otherwise, starts
/// following them if they look for the next header elsewhere.
#[inline]
fn track_other_readers(
    alternate: &mut Option<AlternateChain>,
    layout: &PayloadLayout,
    path: &[u8],
    header_offset: u64,
    payload_offset: u64,
) {
    if let Some(chain) = alternate {
        chain.add_missing(path);
    } else if let Some(size) = layout.alternate
        && let Some(their_next) = next_header(payload_offset, size.bytes)
        && next_header(payload_offset, layout.stored_size) != Some(their_next)
    {
        *alternate = Some(AlternateChain::new(header_offset, their_next, size));
    }
}
