--
-- PostgreSQL database cluster dump
DROP DATABASE IF EXISTS shop;
DROP ROLE app;
CREATE ROLE admin;
ALTER ROLE admin WITH SUPERUSER LOGIN;
CREATE USER app WITH PASSWORD 'x';
GRANT staff TO app GRANTED BY admin;
CREATE TABLESPACE fast OWNER admin LOCATION '/srv/fast';
COMMENT ON TABLESPACE fast IS 'flash';
ALTER SYSTEM SET log_statement = 'all';
CREATE DATABASE shop WITH TEMPLATE = template0 ENCODING = 'UTF8' LOCALE_PROVIDER = libc LOCALE = 'C' TABLESPACE = fast OWNER = app CONNECTION LIMIT = 5;
ALTER DATABASE shop OWNER TO app;
ALTER ROLE app IN DATABASE shop SET work_mem TO '1MB';
\connect -reuse-previous=on "dbname='my \'old\' ""shop""'"
\connect shop
-- PostgreSQL database dump
CREATE TABLE public.goods (id integer);
-- PostgreSQL database dump complete
-- PostgreSQL database cluster dump complete
