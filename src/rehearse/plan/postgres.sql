SET standard_conforming_strings = on;

-- Creates a role that the server lacks.
CREATE FUNCTION pg_temp.provide_role(wanted name, superuser text) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_roles WHERE rolname = wanted) THEN RETURN; END IF;
    EXECUTE format('CREATE ROLE %I', wanted);
    IF superuser = 'never' THEN RETURN; END IF;
    EXECUTE format('ALTER ROLE %I SUPERUSER', wanted);
    EXECUTE format('COMMENT ON ROLE %I IS %L', wanted, 'a superuser ' || superuser);
    RAISE WARNING 'the new role % is a superuser %', wanted, superuser;
END $$;

CREATE FUNCTION pg_temp.check_tablespace(wanted name) RETURNS void LANGUAGE plpgsql AS $$
BEGIN
    IF EXISTS (SELECT FROM pg_tablespace WHERE spcname = wanted) THEN RETURN; END IF;
    RAISE WARNING 'the tablespace % is missing, so its data goes into the default tablespace', wanted;
END $$;

-- Returns the options of CREATE DATABASE that come closest to the original ones on this server.
CREATE FUNCTION pg_temp.database_options(charset name, locale text, locales text[], place name) RETURNS text
LANGUAGE plpgsql AS $$
BEGIN
    BEGIN
        PERFORM set_config('lc_time', needed, true) FROM unnest(locales) AS needed;
    EXCEPTION WHEN invalid_parameter_value THEN
        RAISE WARNING 'the locale % is missing, so text may sort differently', array_to_string(locales, ' or ');
        locale := '';
    END;
    IF locale = '' AND pg_char_to_encoding(charset) <> (SELECT encoding FROM pg_database WHERE datname = 'template0') THEN
        locale := 'LC_COLLATE "C" LC_CTYPE "C"';
    END IF;
    RETURN format('TEMPLATE template0 ENCODING %L %s %s', charset, locale,
        (SELECT format('TABLESPACE %I', spcname) FROM pg_tablespace WHERE spcname = place));
END $$;

