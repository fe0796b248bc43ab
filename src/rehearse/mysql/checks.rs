//! Queries the restored databases: their rows, views, foreign keys and character sets.

use std::io;

use veritar_core::{code, escaped_short, to_usize};
use veritar_history::document::RestoredDatabase;
use veritar_probe::ClientTable;

use super::messages::ClientError;
use super::server::Server;
use crate::confinement::{FirstLines, Lines, Watch};
use crate::counts::{Answers, Count, Counted};
use crate::plan::{MysqlPlan, backquoted, filled};
use crate::{Failure, Rehearsal, listed};

/// Prints a query for each foreign key. That query prints the name of the table if a row has no parent.
const ORPHAN_QUERIES: &str = "SET group_concat_max_len = 65536;
SELECT CONCAT('SELECT ', QUOTE(table_name), ' FROM `', child, '` c WHERE ',
    GROUP_CONCAT('c.`', own, '` IS NOT NULL' SEPARATOR ' AND '),
    ' AND NOT EXISTS (SELECT 1 FROM `', parent, '` p WHERE ',
    GROUP_CONCAT('p.`', referenced, '` = c.`', own, '`' SEPARATOR ' AND '), ') LIMIT 1;')
FROM (SELECT table_name, constraint_name,
    CONCAT(REPLACE(table_schema, '`', '``'), '`.`', REPLACE(table_name, '`', '``')) AS child,
    CONCAT(REPLACE(referenced_table_schema, '`', '``'), '`.`', REPLACE(referenced_table_name, '`', '``')) AS parent,
    REPLACE(column_name, '`', '``') AS own, REPLACE(referenced_column_name, '`', '``') AS referenced
    FROM information_schema.key_column_usage WHERE referenced_table_name IS NOT NULL) AS columns_of_keys
GROUP BY child, table_name, constraint_name, parent;";

type Key = (Option<Vec<u8>>, Vec<u8>);

/// Returns the tables and views, except those of the server itself, which it changes as it runs.
fn own_tables<'o>(plan: &MysqlPlan<'o>) -> impl Iterator<Item = (&'o Key, &'o ClientTable)> {
    plan.outline.tables.iter().filter(|((database, _), _)| !matches!(database.as_deref(), Some(b"mysql" | b"sys")))
}

fn target_of(database: Option<&[u8]>, plan: &MysqlPlan<'_>) -> Vec<u8> {
    backquoted(database.or(plan.initial_database.as_deref()).unwrap_or_default())
}

/// Returns a script with one line for each table. `template` takes the number and the name of the table.
fn for_each(template: &str, tables: &[(&Key, &ClientTable)], plan: &MysqlPlan<'_>) -> Vec<u8> {
    let mut script = Vec::new();
    for (number, ((database, name), table)) in tables.iter().enumerate() {
        let history: &[u8] = if table.is_versioned { b" FOR SYSTEM_TIME ALL" } else { b"" };
        let name = filled("{}.{}{}", &[&target_of(database.as_deref(), plan), &backquoted(name), history]);
        script.extend(filled(template, &[number.to_string().as_bytes(), &name]));
    }
    script
}

pub(super) fn count_rows(
    plan: &MysqlPlan<'_>,
    server: &Server<'_>,
    watch: &Watch<'_>,
) -> Result<Vec<Counted>, Failure> {
    let tables: Vec<_> = own_tables(plan).filter(|(_, table)| !table.is_view).collect();
    let mut answers = Lines::new(Answers(vec![Count::Unknown; tables.len()]));
    server.query(&for_each("SELECT {}, COUNT(*) FROM {};\n", &tables, plan), watch, &mut answers, &mut io::sink())?;
    let counts = tables.into_iter().zip(answers.finish().0);
    Ok(counts.map(|((key, table), found)| Counted::of_client_table(key, table, plan.outline, found)).collect())
}

pub(super) fn query_views(
    plan: &MysqlPlan<'_>,
    server: &Server<'_>,
    watch: &Watch<'_>,
    is_original_version: bool,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    const MAX_REPORTED: usize = 10;

    let views: Vec<_> = own_tables(plan).filter(|(_, table)| table.is_view).collect();
    if views.is_empty() {
        return Ok(());
    }
    let (mut answers, mut errors) =
        (Lines::new(Answers(vec![Count::Unknown; views.len()])), Lines::<FirstLines>::default());
    server.query(
        &for_each("SELECT {}, COUNT(*) FROM {} WHERE FALSE;\n", &views, plan),
        watch,
        &mut answers,
        &mut errors,
    )?;
    for answer in answers.finish().0 {
        rehearsal.count("view", 1, (answer != Count::Unknown).into());
    }
    for error in errors.finish().lines.iter().filter_map(|line| ClientError::parse(line)).take(MAX_REPORTED) {
        let name = views.get(to_usize(error.line).saturating_sub(1)).map(|((_, name), _)| escaped_short(name));
        rehearsal.fail(error.about(&format!("a query of the view {}", name.unwrap_or_default()), is_original_version));
    }
    Ok(())
}

/// A dump switches the checks of foreign keys off, so a restore accepts rows without parents.
pub(super) fn find_orphans(server: &Server<'_>, watch: &Watch<'_>, rehearsal: &mut Rehearsal) -> Result<(), Failure> {
    let queries = ask(server, ORPHAN_QUERIES.as_bytes(), watch)?;
    if queries.is_empty() {
        return Ok(());
    }
    let mut tables: Vec<String> =
        ask(server, &queries.join(&b'\n'), watch)?.iter().map(|name| escaped_short(name)).collect();
    tables.dedup();
    if !tables.is_empty() {
        rehearsal.add(&code::REHEARSE_ORPHANS, format!("rows refer to missing rows, in {}", listed(&tables)));
    }
    Ok(())
}

pub(super) fn describe_databases(
    plan: &MysqlPlan<'_>,
    member: Option<&str>,
    server: &Server<'_>,
    watch: &Watch<'_>,
    rehearsal: &mut Rehearsal,
) -> Result<(), Failure> {
    let mut names: Vec<Option<&[u8]>> = own_tables(plan).map(|((database, _), _)| database.as_deref()).collect();
    names.dedup();
    let query = |name: &Option<&[u8]>| {
        filled("USE {};\nSELECT @@character_set_database, @@collation_database;\n", &[&target_of(*name, plan)])
    };
    let answers = ask(server, &names.iter().flat_map(query).collect::<Vec<u8>>(), watch)?;
    for (name, answer) in names.into_iter().zip(answers) {
        let mut fields = answer.split(|byte| *byte == b'\t').map(escaped_short);
        let Some((encoding, locale)) = fields.next().zip(fields.next()) else { continue };
        rehearsal.databases.push(RestoredDatabase {
            member: member.map(str::to_owned),
            name: name.map(escaped_short),
            encoding,
            locale,
            settings: Vec::new(),
        });
    }
    Ok(())
}

fn ask(server: &Server<'_>, script: &[u8], watch: &Watch<'_>) -> Result<Vec<Vec<u8>>, Failure> {
    let mut answer = Lines::<FirstLines>::default();
    server.query(script, watch, &mut answer, &mut io::sink())?;
    Ok(answer.finish().lines)
}
