//! Runs probes on small members in one call, on any thread.

use std::sync::Arc;

use veritar_core::{Limits, to_u64};

use crate::json::JsonRows;
use crate::kind::ProbeInput;
use crate::registry;
use crate::result::ProbeResult;
use crate::runner::ProbeSpec;

/// A probe that needs nothing but the path and the content of a member, and whose results have no facts. Nothing has to
/// wait for them.
pub struct RowProbe(Kind);

enum Kind {
    Json(Box<JsonRows>),
    Registry(ProbeSpec),
}

impl RowProbe {
    /// Returns `None` if `spec` is not such a probe.
    pub fn new(spec: &ProbeSpec, limits: &Limits) -> Option<Self> {
        if registry::ROW_KINDS.contains(&spec.kind) {
            return Some(Self(Kind::Registry(spec.clone())));
        }
        JsonRows::new(spec, limits).map(|rows| Self(Kind::Json(Box::new(rows))))
    }

    /// Whether the probe may unpack the member, which is charged to the budget and to `--limit layer-bytes`.
    pub fn may_unpack(&self) -> bool {
        matches!(&self.0, Kind::Registry(spec) if spec.kind.digest.is_some())
    }

    /// Checks the whole `content` of the member with this normalised `path`.
    pub fn check(&self, path: &[u8], content: &[u8], limits: &Limits) -> Arc<ProbeResult> {
        match &self.0 {
            Kind::Json(rows) => {
                let mut shared = Arc::<ProbeResult>::default();
                if let Some(result) = Arc::get_mut(&mut shared) {
                    rows.check(path, content, result);
                }
                shared
            }
            Kind::Registry(ProbeSpec { kind, settings, .. }) => {
                let size = to_u64(content.len());
                let mut probe = (kind.start)(&ProbeInput { path, size, settings, limits, restore_time: None });
                probe.update(content);
                Arc::new(probe.finish())
            }
        }
    }
}
