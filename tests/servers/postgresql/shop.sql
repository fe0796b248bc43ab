-- An application with its own roles, and most kinds of objects that hold or show rows.
CREATE ROLE readers;
CREATE ROLE app LOGIN PASSWORD 'app-password';
CREATE ROLE "Night Clerk" LOGIN PASSWORD 'clerk-password';
GRANT readers TO app WITH ADMIN OPTION;
GRANT readers TO "Night Clerk";
CREATE DATABASE shop OWNER app;

\connect shop
CREATE EXTENSION citext;
SET ROLE app;

CREATE TABLE customers (id int GENERATED ALWAYS AS IDENTITY PRIMARY KEY, mail citext UNIQUE, note text, photo bytea);
INSERT INTO customers (mail, note, photo) VALUES
    ('Zoe@example.org', 'Zoë likes 🍵', '\x00ff0a5c'),
    ('bob@example.org', E'it''s\n\\.\nDROP TABLE customers;', ''),
    ('eve@example.org', NULL, NULL);

CREATE TABLE orders (
    id serial,
    customer int REFERENCES customers,
    day date,
    net numeric(8, 2),
    gross numeric GENERATED ALWAYS AS (net * 1.2) STORED
) PARTITION BY RANGE (day);
CREATE TABLE orders_2024 PARTITION OF orders FOR VALUES FROM ('2024-01-01') TO ('2025-01-01');
CREATE TABLE orders_other PARTITION OF orders DEFAULT;

-- If the trigger fired during a restore, the journal would get more rows.
CREATE TABLE journal (change jsonb);
CREATE FUNCTION record_order() RETURNS trigger LANGUAGE plpgsql
    AS $$ BEGIN INSERT INTO public.journal VALUES (to_jsonb(NEW)); RETURN NULL; END $$;
CREATE TRIGGER record_order AFTER INSERT ON orders FOR EACH ROW EXECUTE FUNCTION record_order();
INSERT INTO orders (customer, day, net) SELECT n % 3 + 1, date '2024-12-10' + n, n * 1.25 FROM generate_series(1, 50) n;

CREATE VIEW totals AS SELECT customer, sum(gross) AS total FROM orders GROUP BY customer;
CREATE MATERIALIZED VIEW ranking AS SELECT mail, total FROM totals JOIN customers ON id = customer;
GRANT SELECT ON ALL TABLES IN SCHEMA public TO readers;

CREATE TABLE attachments (name text, content oid);
INSERT INTO attachments VALUES ('invoice', lo_from_bytea(0, repeat('invoice', 1000)::bytea)), ('empty', lo_create(0));
