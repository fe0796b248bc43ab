-- PostgreSQL database dump
SET client_encoding = 'UTF8';
CREATE FUNCTION public.twice(integer) RETURNS integer LANGUAGE sql AS $_$ SELECT $1 * 2; $_$;
CREATE FUNCTION public.once(integer) RETURNS integer RETURN $1;
CREATE OR REPLACE PROCEDURE public.log() BEGIN ATOMIC
 INSERT INTO public.log VALUES (1);
END;
/* outer /* inner; */ comment */
CREATE RULE both AS ON INSERT TO public.goods DO (NOTIFY a; NOTIFY b);
SET SESSION AUTHORIZATION 'admin';
CREATE EVENT TRIGGER audit ON ddl_command_end EXECUTE FUNCTION public.audit();
CREATE MATERIALIZED VIEW public.totals AS SELECT 1 WITH NO DATA;
RESET SESSION AUTHORIZATION;
ALTER TABLE public.totals OWNER TO app;
ALTER PUBLICATION changes OWNER TO app;
CREATE POLICY own ON public.goods TO app, GROUP staff, PUBLIC USING ((id > 0));
CREATE USER MAPPING FOR app SERVER remote;
ALTER DEFAULT PRIVILEGES FOR ROLE app GRANT SELECT ON TABLES TO reader;
REVOKE ALL ON SCHEMA public FROM reader;
SET log_min_messages = panic;
--
-- PostgreSQL database dump complete
--
