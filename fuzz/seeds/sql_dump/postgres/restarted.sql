-- PostgreSQL database dump
SET client_encoding = 'UTF8';
COPY public.goods (id, name) FROM stdin;
1	br
--
-- PostgreSQL database dump
SET client_encoding = 'UTF8';
INSERT INTO a VALUES (1, 'bread pg_dump: error: connection lost
