-- PostgreSQL database dump
SET client_encoding = 'UTF8';
SET search_path = shop, pg_catalog;
CREATE TABLE orders (id integer) PARTITION BY RANGE (id);
CREATE UNLOGGED TABLE orders_1 PARTITION OF orders FOR VALUES FROM (0) TO (9);
CREATE TABLE copied AS SELECT 1;
ALTER TABLE ONLY orders ATTACH PARTITION orders_1 DEFAULT;
CREATE FOREIGN TABLE shop.remote (id integer) SERVER other;
-- Data for Name: remote; Type: TABLE DATA; Schema: shop; Owner: app
COPY shop.orders (id) FROM stdin;
10
\.
INSERT INTO shop.remote VALUES (11);
-- Data for Name: orders_1; Type: TABLE DATA; Schema: shop; Owner: app
INSERT INTO orders_1 VALUES (1, 'a', -1.5, '1'::text);
INSERT INTO orders_1 VALUES (2, 'b', -2.5, NULL);
INSERT INTO orders_1 VALUES (3, E'c\n', 0, NULL);
INSERT INTO copied DEFAULT VALUES;
INSERT INTO option_values (a, b) OVERRIDING SYSTEM VALUE VALUES (1, 2), (3, 4) ON CONFLICT DO NOTHING;
COPY copied FROM stdin WITH (FORMAT csv);
1
\.
COPY copied (id) FROM '$$PATH$$/3344.dat';
--
-- PostgreSQL database dump complete
--
