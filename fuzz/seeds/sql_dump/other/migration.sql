/* Adds the table of goods. */
CREATE TABLE goods (id integer, path text DEFAULT 'C:\');
\set ON_ERROR_STOP on
CREATE FUNCTION f() RETURNS int AS $body$ BEGIN RETURN $1; END $body$;
CREATE TRIGGER t AFTER INSERT ON goods BEGIN SELECT 1 - 2 / 3 END;
UPDATE goods SET path = E'\t';
INSERT INTO goods SELECT 1;
COPY goods (id) FROM stdin;
1
\.
INSERT INTO goods VALUES (1,
