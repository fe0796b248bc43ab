//! Tells from its first bytes how much work the content check has with a member. This needs no earlier result.

use veritar_archive::{ContentKind, ContentOrigin, FileName, HEAD_BYTES, Treatment, classify, treatment};
use veritar_core::{Limits, base_name};
use veritar_probe::{ProbeInput, ProbeSettings, database_log_probe};

use super::small_gzip::stated_size;
use crate::split::is_part_member;

#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Head {
    /// The member needs no check.
    Plain { has_data: bool },
    /// The member is probably an ordinary compressed file, which a [`GzipCheck`](super::GzipCheck) can confirm.
    SmallGzip,
    /// The member needs [`ContentCheck`](super::ContentCheck), or its first bytes are not known yet.
    #[default]
    Other,
}

impl Head {
    /// Classifies a member of `size` bytes by its `start`, which is its whole content or at least its head.
    pub(crate) fn of(path: &[u8], start: &[u8], size: u64, is_whole: bool, limits: &Limits) -> Self {
        let (head, name) = (start.get(..HEAD_BYTES).unwrap_or(start), FileName::new(path));
        let input = ProbeInput { path, size, settings: &ProbeSettings::new(), limits, restore_time: None };
        if database_log_probe(head, &input).is_some() {
            return Self::Other;
        }
        let kind = classify(name, head, ContentOrigin::Member);
        match (kind, treatment(kind, name.promise(), ContentOrigin::Member)) {
            (ContentKind::Zeros, _) => Self::Other,
            (_, Treatment::Skip) => Self::Plain { has_data: kind != ContentKind::Empty },
            (ContentKind::Layer, Treatment::Check) if is_whole && path.ends_with(b".gz") => {
                let may_be_backup = name.inside_layers().promise().is_backup() || is_part_member(base_name(path), size);
                if stated_size(start).is_some() && !may_be_backup { Self::SmallGzip } else { Self::Other }
            }
            _ => Self::Other,
        }
    }
}
