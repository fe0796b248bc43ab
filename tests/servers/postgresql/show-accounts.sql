SELECT rolname, CASE WHEN rolsuper THEN 'SUPER' END, rolcanlogin, rolcreaterole, rolcreatedb, md5(rolpassword)
    FROM pg_authid;
SELECT member::regrole, 'member of', roleid::regrole, admin_option FROM pg_auth_members;
