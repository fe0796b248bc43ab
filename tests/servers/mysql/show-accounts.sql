SELECT user, host, plugin, CRC32(authentication_string) FROM mysql.user;
SELECT grantee, privilege_type, is_grantable FROM information_schema.user_privileges;
SELECT grantee, table_schema, privilege_type, is_grantable FROM information_schema.schema_privileges;
SELECT grantee, table_schema, table_name, privilege_type FROM information_schema.table_privileges;
