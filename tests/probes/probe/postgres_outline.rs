//! The outline of a PostgreSQL dump. The tests of rehearsals also compare it with real servers.

use veritar_probe::{Adjustment, DumpOutline, OutlineReader};

/// Reads a dump in one piece and byte by byte, which must give the same outline.
fn outline(dump: &str) -> DumpOutline {
    let [whole, in_bytes] = [dump.len(), 1].map(|piece_bytes| {
        let mut reader = OutlineReader::default();
        dump.as_bytes().chunks(piece_bytes).for_each(|piece| reader.update(piece));
        reader.finish()
    });
    let summary = |outline: &DumpOutline| format!("{:?}{:?}", outline.databases, outline.used_roles);
    assert_eq!(summary(&whole), summary(&in_bytes));
    whole
}

fn text(name: &[u8]) -> &str {
    std::str::from_utf8(name).unwrap()
}

#[test]
fn rows_are_counted_for_each_table() {
    let outline = outline(
        r#"CREATE TABLE public.empty (a text);
COPY public.empty (a) FROM stdin;
\.
COPY "My ""Schema"""."a.b" (a) FROM stdin;
one

\\.
\.
CREATE FUNCTION f() RETURNS void BEGIN ATOMIC INSERT INTO t VALUES (1); INSERT INTO t VALUES (2); END;
\connect -reuse-previous=on "dbname='it\'s ""new""'"
SET search_path = old, pg_catalog;
INSERT INTO Option_Values (a, b) VALUES (1, '),('), (2, point(1, 2));
INSERT INTO option_values (a, b) OVERRIDING SYSTEM VALUE VALUES (3, NULL) ON CONFLICT DO NOTHING;
INSERT /* a */ INTO public.bare DEFAULT VALUES;
"#,
    );
    let mut found = Vec::new();
    for (database, content) in &outline.databases {
        for (name, table) in &content.tables {
            found.push((database.as_deref().map(text), text(&name.schema), text(&name.table), table.rows));
        }
    }
    let other = Some("it's \"new\"");
    let expected = [
        (None, "My \"Schema\"", "a.b", 3),
        (None, "public", "empty", 0),
        (other, "old", "option_values", 3),
        (other, "public", "bare", 1),
    ];
    assert_eq!(found, expected);
}

#[test]
fn roles_are_found_in_all_statements_that_need_them() {
    let outline = outline(
        r#"ALTER TABLE public.t OWNER TO a;
GRANT SELECT("to"), UPDATE ON TABLE public.t TO "B b", c WITH GRANT OPTION;
REVOKE ALL ON SCHEMA public FROM PUBLIC;
ALTER DEFAULT PRIVILEGES FOR ROLE d IN SCHEMA public GRANT SELECT ON TABLES TO e;
CREATE POLICY p ON public.t FOR SELECT TO f, g USING (true);
CREATE POLICY q ON public.t USING ((a SIMILAR TO nobody));
CREATE USER MAPPING FOR h SERVER s;
SET SESSION AUTHORIZATION 'i';
CREATE DATABASE x WITH OWNER = j;
COMMENT ON TABLE public.t IS 'OWNER TO nobody';
"#,
    );
    let roles: Vec<&str> = outline.used_roles.iter().map(|role| text(role)).collect();
    assert_eq!(roles, ["B b", "a", "c", "d", "e", "f", "g", "h", "i", "j"]);
    assert!(outline.created_roles.is_empty());
}

#[test]
fn only_drops_before_the_first_object_are_initial() {
    let dump =
        "-- a\nALTER TABLE ONLY a DROP CONSTRAINT c;\n/* b */ DROP TABLE a;\nCREATE TABLE a ();\nDROP TABLE b;\n";
    let omitted = outline(dump)
        .adjustments
        .into_iter()
        // The semicolon with which the reader completes a last statement is not part of the dump.
        .filter(|(_, adjustment)| !matches!(adjustment, Adjustment::Empty))
        .map(|(position, _)| &dump[position.start as usize..position.end as usize]);
    assert_eq!(omitted.collect::<Vec<_>>(), ["ALTER TABLE ONLY a DROP CONSTRAINT c;", "DROP TABLE a;"]);
}
