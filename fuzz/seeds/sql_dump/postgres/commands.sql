-- PostgreSQL database dump
SET client_encoding = 'UTF8';
\connect shop
\! date
\copy goods from program 'cat goods'
\set now `date`
\o |cat
COPY goods FROM PROGRAM 'cat goods';
SELECT 1 \! date
;
--
-- PostgreSQL database dump complete
--
