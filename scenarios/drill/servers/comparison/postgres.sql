-- Lists the roles and the other objects of a PostgreSQL cluster, and the schema and the data of the current database.

WITH schemas AS (
  SELECT oid AS id, nspname, nspowner, nspacl FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'
), extension_members AS (
  SELECT objid AS id FROM pg_depend WHERE deptype = 'e'
), relations AS (
  SELECT oid AS id, relkind, relpersistence, relowner, reloptions, relrowsecurity, relacl,
    CASE relkind WHEN 'S' THEN 'sequence ' WHEN 'v' THEN 'view ' WHEN 'm' THEN 'view ' ELSE 'table ' END
      || oid::regclass AS name
  FROM pg_class
  WHERE relkind IN ('r', 'p', 'f', 'v', 'm', 'S') AND relnamespace IN (SELECT id FROM schemas)
    AND oid NOT IN (SELECT id FROM extension_members)
), items (name, value, hidden) AS (
  SELECT name::text, concat_ws(', ', 'owner ' || relowner::regrole, CASE relpersistence WHEN 'u' THEN 'unlogged' END,
      CASE WHEN relrowsecurity THEN 'row security' END, array_to_string(reloptions, ', ')),
    CASE WHEN relkind IN ('v', 'm') THEN md5(pg_get_viewdef(id)) END
  FROM relations
  UNION ALL
  SELECT name || ', privileges of ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
    string_agg(privilege_type || CASE WHEN is_grantable THEN '*' ELSE '' END, ' ' ORDER BY privilege_type), NULL
  FROM (
    SELECT name, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner))
    FROM relations
    UNION ALL SELECT 'schema ' || nspname, coalesce(nspacl, acldefault('n', nspowner)) FROM schemas
    UNION ALL SELECT 'database ' || datname, coalesce(datacl, acldefault('d', datdba)) FROM pg_database
    UNION ALL SELECT name || ', column ' || attname, attacl FROM relations JOIN pg_attribute ON attrelid = id
    -- This includes the built-in functions, such as pg_read_file, on which a role can be granted EXECUTE.
    UNION ALL SELECT 'function ' || oid::regprocedure, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc
    WHERE (proacl IS NOT NULL OR pronamespace IN (SELECT id FROM schemas))
      AND oid NOT IN (SELECT id FROM extension_members)
    UNION ALL SELECT format('new objects (%s) of %s', defaclobjtype, defaclrole::regrole), defaclacl FROM pg_default_acl
  ) AS objects (name, acl), aclexplode(acl)
  GROUP BY name, grantee
  UNION ALL
  SELECT name || ', column ' || attname, concat_ws(' ', format_type(atttypid, atttypmod),
    CASE WHEN attnotnull THEN 'NOT NULL' END, CASE WHEN attidentity <> '' THEN 'IDENTITY' END), NULL
  FROM relations JOIN pg_attribute ON attrelid = id
  WHERE attnum > 0 AND NOT attisdropped AND relkind IN ('r', 'p', 'f')
  UNION ALL
  SELECT name || ', default of ' || attname, pg_get_expr(adbin, adrelid), NULL
  FROM relations JOIN pg_attrdef ON adrelid = id JOIN pg_attribute ON (attrelid, attnum) = (adrelid, adnum)
  UNION ALL
  SELECT name || ', constraint ' || conname, pg_get_constraintdef(oid, true), NULL
  FROM relations JOIN pg_constraint ON conrelid = id WHERE contype <> 'n' -- a column shows its NOT NULL
  UNION ALL
  SELECT name || ', index ' || indexrelid::regclass, concat_ws(' ', CASE WHEN NOT indisvalid THEN 'INVALID' END,
    CASE WHEN indisunique THEN 'UNIQUE' END, substring(pg_get_indexdef(indexrelid) FROM ' USING (.*)')), NULL
  FROM relations JOIN pg_index ON indrelid = id
  WHERE indexrelid NOT IN (SELECT conindid FROM pg_constraint WHERE contype <> 'f')
  UNION ALL
  SELECT name || ', trigger ' || tgname,
    concat(CASE tgenabled WHEN 'D' THEN 'disabled, ' END, 'runs ', tgfoid::regproc),
    concat(tgenabled, md5(pg_get_triggerdef(oid)))
  FROM relations JOIN pg_trigger ON tgrelid = id WHERE NOT tgisinternal OR tgenabled = 'D'
  UNION ALL
  SELECT name || ', rule ' || rulename, NULL, concat(ev_enabled, md5(pg_get_ruledef(oid)))
  FROM relations JOIN pg_rewrite ON ev_class = id WHERE rulename <> '_RETURN'
  UNION ALL
  SELECT name || ', policy ' || polname, pg_get_expr(polqual, id),
    concat(polcmd, polpermissive, polroles, pg_get_expr(polwithcheck, id))
  FROM relations JOIN pg_policy ON polrelid = id
  UNION ALL
  SELECT name || ', range', concat(seqtypid::regtype, ' ', seqmin, ' to ', seqmax, ' by ', seqincrement,
    CASE WHEN seqcycle THEN ', CYCLE' END), concat(seqstart, ' ', seqcache)
  FROM relations JOIN pg_sequence ON seqrelid = id
  UNION ALL
  SELECT name || ', comment' || coalesce(' on ' || attname, ''), NULL, md5(description)
  FROM relations JOIN pg_description ON objoid = id LEFT JOIN pg_attribute ON (attrelid, attnum) = (id, objsubid)
  UNION ALL
  SELECT 'function ' || oid::regprocedure, NULL,
    md5(CASE prokind WHEN 'a' THEN prosrc ELSE pg_get_functiondef(oid) END) || proowner::regrole
  FROM pg_proc WHERE pronamespace IN (SELECT id FROM schemas) AND oid NOT IN (SELECT id FROM extension_members)
  UNION ALL
  SELECT 'type ' || oid::regtype, NULL, NULL FROM pg_type
  WHERE typtype IN ('d', 'e') AND typnamespace IN (SELECT id FROM schemas)
  UNION ALL
  SELECT 'role ' || rolname, concat_ws(' ', CASE WHEN rolcanlogin THEN 'LOGIN' ELSE 'NOLOGIN' END,
    CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcreaterole THEN 'CREATEROLE' END,
    CASE WHEN rolcreatedb THEN 'CREATEDB' END, CASE WHEN rolreplication THEN 'REPLICATION' END,
    CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
    'CONNECTION LIMIT ' || nullif(rolconnlimit, -1), 'VALID UNTIL ' || rolvaliduntil), NULL
  FROM pg_authid
  UNION ALL
  SELECT 'role ' || rolname || ', password', NULL, md5(rolpassword) FROM pg_authid WHERE rolpassword IS NOT NULL
  UNION ALL
  SELECT format('role %s, membership in %s', member::regrole, roleid::regrole), NULL, admin_option::text
  FROM pg_auth_members
  UNION ALL
  SELECT coalesce(nullif(concat_ws(' in ', 'role ' || rolname, 'database ' || datname), ''), 'all roles')
    || ', setting ' || split_part(setting, '=', 1), substring(setting FROM '=(.*)'), NULL
  FROM pg_db_role_setting LEFT JOIN pg_roles ON pg_roles.oid = setrole
    LEFT JOIN pg_database ON pg_database.oid = setdatabase, unnest(setconfig) AS setting
  UNION ALL
  SELECT 'database ' || datname, concat_ws(', ', 'owner ' || datdba::regrole,
    'CONNECTION LIMIT ' || nullif(datconnlimit, -1), CASE WHEN NOT datallowconn THEN 'no connections' END), NULL
  FROM pg_database
  UNION ALL SELECT 'schema ' || nspname, 'owner ' || nspowner::regrole, NULL FROM schemas
  UNION ALL SELECT 'extension ' || extname, extversion, NULL FROM pg_extension
  UNION ALL SELECT 'event trigger ' || evtname, 'runs ' || evtfoid::regproc, evtenabled::text FROM pg_event_trigger
  UNION ALL SELECT 'statistics ' || stxname, 'on ' || stxrelid::regclass, NULL FROM pg_statistic_ext
  UNION ALL SELECT 'foreign server ' || srvname, NULL, md5(srvoptions::text) FROM pg_foreign_server
  UNION ALL SELECT 'subscription ' || subname, NULL, md5(subconninfo) || subenabled FROM pg_subscription
  UNION ALL
  SELECT 'publication ' || pubname, string_agg(tablename, ', ' ORDER BY tablename), NULL
  FROM pg_publication LEFT JOIN pg_publication_tables USING (pubname) GROUP BY pubname
  UNION ALL
  SELECT 'replication slot ' || slot_name, slot_type, NULL FROM pg_replication_slots WHERE NOT temporary
  UNION ALL SELECT 'prepared transaction ' || gid, 'owner ' || owner, NULL FROM pg_prepared_xacts
)
SELECT translate(name, E'\t\n', '  '), regexp_replace(value, '\s+', ' ', 'g'), regexp_replace(hidden, '\s', ' ', 'g')
FROM items ORDER BY name ~ '^(table|view|sequence|function) ' DESC, name COLLATE "C";

-- The ledger covers the rows of orders. A sequence's position is left out too, because the application advances it.
SELECT format($$SELECT %L, count(*), sum(('x' || left(md5(ROW(entry.*)::text), 15))::bit(60)::bigint) FROM ONLY %s entry$$,
  translate('table ' || oid::regclass || ', rows', E'\t\n', '  '), oid::regclass)
FROM pg_class
WHERE relkind = 'r' AND oid IS DISTINCT FROM to_regclass('orders')
  AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
ORDER BY relname
\gexec
