-- Lists the roles and the other objects of a PostgreSQL cluster, and the schema and the data of the current database.
--
-- postgres_dump.py lists most of the schema. This first query has what the dump tools leave out, such as slots and
-- invalid indexes, or print less clearly: to them, a revoked privilege is an added statement. It locks no table.

WITH schemas AS (
  SELECT oid AS id, nspname, nspowner, nspacl FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'
), extension_members AS (
  SELECT objid AS id FROM pg_depend WHERE deptype = 'e'
), relations AS (
  SELECT oid AS id, relkind, relpersistence, relowner, reltablespace, relacl,
    CASE relkind WHEN 'S' THEN 'sequence ' WHEN 'v' THEN 'view ' WHEN 'm' THEN 'view ' ELSE 'table ' END
      || oid::regclass AS name
  FROM pg_class
  WHERE relkind IN ('r', 'p', 'f', 'v', 'm', 'S') AND relnamespace IN (SELECT id FROM schemas)
    AND oid NOT IN (SELECT id FROM extension_members)
), items (name, value, hidden) AS (
  SELECT name::text, concat_ws(', ', 'owner ' || relowner::regrole, CASE relpersistence WHEN 'u' THEN 'unlogged' END,
      (SELECT 'tablespace ' || spcname FROM pg_tablespace WHERE oid = reltablespace)), NULL
  FROM relations
  UNION ALL
  SELECT name || ', privileges of ' || CASE grantee WHEN 0 THEN 'PUBLIC' ELSE grantee::regrole::text END,
    string_agg(privilege_type || CASE WHEN is_grantable THEN '*' ELSE '' END, ' ' ORDER BY privilege_type), NULL
  FROM (
    SELECT name, coalesce(relacl, acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::"char", relowner))
    FROM relations
    UNION ALL SELECT 'schema ' || quote_ident(nspname), coalesce(nspacl, acldefault('n', nspowner)) FROM schemas
    UNION ALL SELECT 'database ' || datname, coalesce(datacl, acldefault('d', datdba)) FROM pg_database
    UNION ALL SELECT name || ', column ' || quote_ident(attname), attacl FROM relations JOIN pg_attribute ON attrelid = id
    -- This includes the built-in functions, such as pg_read_file, on which a role can be granted EXECUTE.
    UNION ALL SELECT 'function ' || oid::regprocedure, coalesce(proacl, acldefault('f', proowner)) FROM pg_proc
    WHERE (proacl IS NOT NULL OR pronamespace IN (SELECT id FROM schemas))
      AND (oid NOT IN (SELECT id FROM extension_members)
        OR proacl IS DISTINCT FROM (SELECT initprivs FROM pg_init_privs WHERE (classoid, objoid) = (pg_proc.tableoid, oid)))
    UNION ALL SELECT concat('new objects (', defaclobjtype, ') of ', defaclrole::regrole,
      ' in ' || nullif(defaclnamespace, 0)::regnamespace), defaclacl FROM pg_default_acl
  ) AS objects (name, acl), aclexplode(acl)
  GROUP BY name, grantee
  UNION ALL
  SELECT name || ', invalid index ' || indexrelid::regclass, NULL, NULL
  FROM relations JOIN pg_index ON indrelid = id WHERE NOT indisvalid
  UNION ALL
  SELECT DISTINCT name || ', enforcement of ' || conname, 'disabled', NULL
  FROM relations JOIN pg_trigger ON tgrelid = id JOIN pg_constraint ON pg_constraint.oid = tgconstraint
  WHERE tgisinternal AND tgenabled IN ('D', 'R')
  UNION ALL
  SELECT 'function ' || oid::regprocedure,
    concat_ws(', ', 'owner ' || proowner::regrole, CASE WHEN prosecdef THEN 'SECURITY DEFINER' END),
    md5(CASE prokind WHEN 'a' THEN prosrc ELSE pg_get_functiondef(oid) END)
  FROM pg_proc WHERE pronamespace IN (SELECT id FROM schemas) AND oid NOT IN (SELECT id FROM extension_members)
  UNION ALL
  SELECT 'role ' || quote_ident(rolname), concat_ws(' ', CASE WHEN rolcanlogin THEN 'LOGIN' ELSE 'NOLOGIN' END,
    CASE WHEN rolsuper THEN 'SUPERUSER' END, CASE WHEN rolcreaterole THEN 'CREATEROLE' END,
    CASE WHEN rolcreatedb THEN 'CREATEDB' END, CASE WHEN rolreplication THEN 'REPLICATION' END,
    CASE WHEN rolbypassrls THEN 'BYPASSRLS' END, CASE WHEN NOT rolinherit THEN 'NOINHERIT' END,
    'CONNECTION LIMIT ' || nullif(rolconnlimit, -1), 'VALID UNTIL ' || rolvaliduntil), NULL
  FROM pg_authid
  UNION ALL
  SELECT 'role ' || quote_ident(rolname) || ', password', NULL, md5(rolpassword) FROM pg_authid WHERE rolpassword IS NOT NULL
  UNION ALL
  SELECT coalesce(nullif(concat_ws(' in ', 'role ' || quote_ident(rolname), 'database ' || datname), ''), 'all roles')
    || ', setting ' || split_part(setting, '=', 1), substring(setting FROM '=(.*)'), NULL
  FROM pg_db_role_setting LEFT JOIN pg_roles ON pg_roles.oid = setrole
    LEFT JOIN pg_database ON pg_database.oid = setdatabase, unnest(setconfig) AS setting
  UNION ALL
  SELECT 'database ' || datname, concat_ws(', ', 'owner ' || datdba::regrole,
    'CONNECTION LIMIT ' || nullif(datconnlimit, -1), CASE WHEN NOT datallowconn THEN 'no connections' END), NULL
  FROM pg_database
  UNION ALL SELECT 'schema ' || quote_ident(nspname), 'owner ' || nspowner::regrole, NULL FROM schemas
  UNION ALL SELECT 'extension ' || extname, extversion, NULL FROM pg_extension
  UNION ALL SELECT 'subscription ' || quote_ident(subname) || ', state', 'enabled', NULL FROM pg_subscription WHERE subenabled
  UNION ALL
  SELECT 'replication slot ' || slot_name, slot_type, NULL FROM pg_replication_slots WHERE NOT temporary
  UNION ALL SELECT 'prepared transaction ' || gid, 'owner ' || owner, NULL FROM pg_prepared_xacts
)
SELECT translate(name, E'\t\n', '  '), regexp_replace(value, '\s+', ' ', 'g'), regexp_replace(hidden, '\s', ' ', 'g')
FROM items ORDER BY name ~ '^(table|view|sequence|function) ' DESC, name COLLATE "C";

-- A table with an exclusive lock, or a queue for one, is skipped, so that it does not block the others. So is whatever
-- could read it: its parents, and the views. A lock that ends within 2 s, as with a lock_timeout, is worth the wait.
SELECT array(SELECT virtualtransaction FROM pg_locks JOIN pg_database ON pg_database.oid = database
  WHERE mode = 'AccessExclusiveLock' AND locktype = 'relation' AND datname = current_database()) AS lockers
\gset
SELECT pg_sleep(CASE :'lockers' WHEN '{}' THEN 0 ELSE 2 END) AS slept
\gset
WITH RECURSIVE locked (id) AS (
  SELECT relation FROM pg_locks JOIN pg_class ON pg_class.oid = relation
  WHERE mode = 'AccessExclusiveLock' AND virtualtransaction = ANY (:'lockers') AND relpersistence <> 't'
    AND relkind IN ('r', 'p', 'f', 'v', 'm', 'S')
  UNION SELECT inhparent FROM pg_inherits JOIN locked ON inhrelid = id
), skipped AS (
  SELECT oid AS id, format('%s."%s"', relnamespace::regnamespace, replace(relname, '"', '""')) AS name FROM pg_class
  WHERE oid IN (SELECT id FROM locked)
    OR relkind IN ('v', 'm') AND EXISTS (SELECT FROM locked) AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
)
SELECT array(SELECT id FROM skipped) AS skipped, json_build_object(
  'database', current_database(),
  'programs', (SELECT setting FROM pg_config WHERE name = 'BINDIR'),
  'skipped', array(SELECT name FROM skipped),
  'locked', (SELECT string_agg(id::regclass::text, ', ') FROM locked)) AS server
\gset

-- As a child of psql, the program also inherits what a wrapper of psql has set, such as PGPASSWORD.
\setenv PGHOST :HOST
\setenv PGPORT :PORT
\setenv PGUSER :USER
\setenv LISTER_SERVER :server
\! "$LISTER_PYTHON" -IS "$LISTER_FOLDER/postgres_dump.py" 2>&4 && echo complete >&4

-- The ledger covers the rows of orders. A sequence's position is left out too, because the application advances it.
SELECT format($$SELECT %L, count(*), sum(('x' || left(md5(ROW(entry.*)::text), 15))::bit(60)::bigint) FROM ONLY %s entry$$,
  translate(CASE relkind WHEN 'm' THEN 'view ' ELSE 'table ' END || oid::regclass || ', rows', E'\t\n', '  '), oid::regclass)
FROM pg_class
WHERE relkind IN ('r', 'm') AND relispopulated AND oid IS DISTINCT FROM to_regclass('orders') AND oid <> ALL (:'skipped')
  AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
ORDER BY relname
\gexec

SELECT 'large objects', count(DISTINCT loid), sum(('x' || left(md5(ROW(page.*)::text), 15))::bit(60)::bigint)
FROM pg_largeobject page HAVING count(*) > 0;
