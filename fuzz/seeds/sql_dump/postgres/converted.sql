-- PostgreSQL database dump
SET client_encoding = 'UTF8';
-- Data
INSERT INTO public.goods VALUES (1, 'two
lines');
--
-- PostgreSQL database dump complete
--
-- café
