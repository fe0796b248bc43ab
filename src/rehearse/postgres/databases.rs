//! Asks the server for the encoding, locale and settings of the restored databases.

use std::io;

use veritar_history::document::RestoredDatabase;

use super::prerequisites::shown;
use super::server::{Server, Session};
use crate::confinement::{FirstLines, Lines, Watch};
use crate::plan::PostgresPlan;
use crate::{Failure, Rehearsal};

/// The values of settings are left out, because applications keep secrets in them.
const QUERY: &str = "SELECT pg_encoding_to_char(encoding), datcollate,
    (SELECT string_agg(split_part(setting, '=', 1), ',') FROM pg_db_role_setting, unnest(setconfig) AS setting
     WHERE setdatabase = pg_database.oid) FROM pg_database WHERE datname = current_database();";

pub(super) fn report(
    plan: &PostgresPlan<'_>,
    member: Option<&str>,
    server: &Server<'_>,
    watch: &Watch<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let outline = plan.outline;
    let text = |name: &[u8]| shown(name, outline.encoding.as_deref());
    for (name, _) in outline.databases.iter().filter(|(_, database)| database.has_content) {
        let session = Session { database: plan.target_of(name.as_deref()), ..Session::INITIAL };
        let mut answer = Lines::<FirstLines>::default();
        server.query(&session, QUERY.as_bytes(), watch, &mut answer, &mut io::sink())?;
        let answer = answer.finish().lines.concat();
        let [encoding, locale, settings] = answer.split(|byte| *byte == b'|').collect::<Vec<_>>()[..] else { continue };

        match name.as_ref().and_then(|name| outline.created_databases.get(name)).map(|original| &original.locales) {
            None => rehearsal.leave_out("the locale and settings of the original database"),
            Some(locales) if locales.contains(locale) => {}
            Some(locales) => {
                rehearsal.leave_out("the locale of the original database");
                rehearsal.add_prerequisites("locale", locales.iter().map(|locale| text(locale)).collect());
            }
        }
        rehearsal.databases.push(RestoredDatabase {
            member: member.map(str::to_owned),
            name: name.as_deref().map(text),
            encoding: text(encoding),
            locale: text(locale),
            settings: settings.split(|byte| *byte == b',').filter(|name| !name.is_empty()).map(text).collect(),
        });
    }
    Ok(())
}
