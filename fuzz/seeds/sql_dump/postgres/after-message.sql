pg_dump: warning: there are circular constraints
-- PostgreSQL database dump
SET client_encoding = 'UTF8';
CREATE TABLE public.goods (id integer);
--
-- PostgreSQL database dump complete
--
