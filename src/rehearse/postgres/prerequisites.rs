//! Lists what a dump needs from the server into which it is restored.

use veritar_core::{Charset, escaped_short};

use super::server::SUPERUSER;
use crate::Rehearsal;
use crate::plan::PostgresPlan;

pub(super) fn report(plan: &PostgresPlan<'_>, rehearsal: &mut Rehearsal) {
    let outline = plan.outline;
    let lists: [(_, Vec<&[u8]>); 6] = [
        ("role", plan.missing_roles().filter(|role| *role != SUPERUSER.as_bytes()).collect()),
        ("tablespace", plan.missing_tablespaces().collect()),
        ("extension", outline.extensions.iter().map(Vec::as_slice).collect()),
        ("preloaded extension", plan.preloaded_libraries().into_iter().map(str::as_bytes).collect()),
        ("tablespace location", outline.created_tablespaces.values().map(|space| space.location.as_slice()).collect()),
        ("server encoding", Vec::from_iter(plan.server_encoding().map(str::as_bytes))),
    ];
    for (kind, names) in lists {
        rehearsal.add_prerequisites(kind, names.iter().map(|name| shown(name, outline.encoding.as_deref())).collect());
    }
}

/// Converts a name in the `encoding` of a dump to text for a report.
pub(super) fn shown(name: &[u8], encoding: Option<&str>) -> String {
    let charset = encoding.and_then(|encoding| Charset::named(&encoding.replacen("WIN", "windows-", 1)));
    match charset.and_then(|charset| charset.decode(name)) {
        Some(decoded) => escaped_short(decoded.as_bytes()),
        None => escaped_short(name),
    }
}
