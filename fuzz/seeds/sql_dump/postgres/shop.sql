-- PostgreSQL database dump
SET client_encoding = 'UTF8';
\restrict key1
-- Dumped from database version 17.2
-- Dumped by pg_dump version 17.2
SET transaction_timeout = 0;
SELECT pg_catalog.set_config('search_path', '', false);
DROP TABLE IF EXISTS public.goods;
ALTER TABLE ONLY public.goods DROP CONSTRAINT goods_pkey;
-- Name: shop; Type: SCHEMA; Schema: -; Owner: app
CREATE SCHEMA shop AUTHORIZATION app;
CREATE SCHEMA public;
CREATE EXTENSION IF NOT EXISTS plpgsql;
CREATE EXTENSION IF NOT EXISTS pgcrypto WITH SCHEMA public;
SET default_tablespace = fast;
-- Name: goods; Type: TABLE; Schema: public; Owner: app
CREATE TABLE public.goods (id integer, "Full ""Name""" text DEFAULT E'it\'s');
ALTER TABLE public.goods OWNER TO app;
-- Data for Name: goods; Type: TABLE DATA; Schema: public; Owner: app
COPY public.goods (id, "Full ""Name""") FROM stdin;
1	crème brûlée
2	\N
\.
;
SELECT pg_catalog.lo_create('16402');
--
-- PostgreSQL database dump complete
--
\unrestrict key1
