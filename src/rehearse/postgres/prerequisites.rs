//! Lists what a dump needs from the server into which it is restored.

use veritar_core::{Charset, escaped_short};
use veritar_probe::DumpOutline;

use crate::Rehearsal;
use crate::plan::PostgresPlan;

const DEFAULT_SUPERUSER: &[u8] = b"postgres";
/// These extensions can only be created if their libraries are in `shared_preload_libraries`. Citus must be the first.
const PRELOADED: [&str; 11] = [
    "citus",
    "timescaledb",
    "pg_cron",
    "pgaudit",
    "pglogical",
    "pg_squeeze",
    "pg_stat_kcache",
    "pg_wait_sampling",
    "pg_search",
    "pg_duckdb",
    "vchord",
];

/// Returns the name of the role that `initdb` must create. Since version 16, memberships can only be restored if that
/// role has its original name. It is the one that has granted them.
pub(super) fn superuser(outline: &DumpOutline) -> &[u8] {
    outline.granting_superuser.as_deref().unwrap_or(DEFAULT_SUPERUSER)
}

pub(super) fn preloaded_libraries(outline: &DumpOutline) -> Vec<&'static str> {
    PRELOADED.into_iter().filter(|name| outline.extensions.contains(name.as_bytes())).collect()
}

pub(super) fn report(plan: &PostgresPlan<'_>, rehearsal: &mut Rehearsal) {
    let (outline, superuser) = (plan.outline, superuser(plan.outline));
    let lists: [(_, Vec<&[u8]>); 6] = [
        ("role", plan.missing_roles().filter(|role| *role != superuser).collect()),
        ("tablespace", plan.missing_tablespaces().collect()),
        ("extension", outline.extensions.iter().map(Vec::as_slice).collect()),
        ("preloaded extension", preloaded_libraries(outline).into_iter().map(str::as_bytes).collect()),
        ("tablespace location", outline.created_tablespaces.values().map(|space| space.location.as_slice()).collect()),
        ("initial superuser", Vec::from_iter(Some(superuser).filter(|name| *name != DEFAULT_SUPERUSER))),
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
