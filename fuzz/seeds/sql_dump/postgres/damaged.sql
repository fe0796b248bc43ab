-- PostgreSQL database dump
SET client_encoding = 'UTF8';
COPY public.goods (id, name) FROM stdin;
1	bread
2
\.
3	salt
\.
warning: disk is full
CREATE TABLE public.a (id integer));
--
-- PostgreSQL database dump complete
--
