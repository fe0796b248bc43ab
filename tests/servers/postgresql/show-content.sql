-- Prints the content of the current database. Each line begins with the name of an object and a tab.
SELECT format($$SELECT %L, count(*), sum(hashtextextended(r::text, 0)) FROM %s r$$, oid::regclass, oid::regclass)
    FROM pg_class WHERE relnamespace = 'public'::regnamespace AND relkind IN ('r', 'p', 'v', 'm') \gexec
SELECT relname, relkind, relowner::regrole, relacl FROM pg_class WHERE relnamespace = 'public'::regnamespace;
SELECT sequencename, last_value FROM pg_sequences;
SELECT 'large object ' || oid, md5(lo_get(oid)) FROM pg_largeobject_metadata;
SELECT 'trigger ' || tgname, tgrelid::regclass, tgenabled FROM pg_trigger WHERE NOT tgisinternal;
SELECT 'extension ' || extname, extversion FROM pg_extension;
SELECT 'settings', setconfig FROM pg_db_role_setting JOIN pg_database d ON d.oid = setdatabase
    WHERE datname = current_database();
