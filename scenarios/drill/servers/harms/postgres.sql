-- Writes a line for each row of the current database to the file :items, and prints an `inventory.Part` as JSON.
-- It also writes a connection string for each other database to the file :others. Given one as :other, it reads that.

\if :{?other}
  \connect -reuse-previous=on :other
  SELECT quote_ident(current_database()) || '.' AS prefix, '' AS skipped \gset
\else
  \set prefix ''
\endif

\set start `cat "$START_PARTS"`
SET statement_timeout = 0;
SET jit = off; -- compiling the samples of many tables would take longer than reading them
SET lock_timeout = '2s'; -- the trainee's commands wait meanwhile
SELECT extract(epoch FROM clock_timestamp()) AS began_s \gset
BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY;
SELECT extract(epoch FROM clock_timestamp()) AS ended_s \gset

-- A row is hashed by the columns and the key that its table had at the start, so that neither an added column nor a copy
-- without constraints changes a row. If one of those columns is missing, it may have been renamed, so as many are taken
-- by position. A crash empties an unlogged table, so one that was unlogged from the start holds nothing that must last.
WITH RECURSIVE earlier AS (
  SELECT entry.* FROM unnest(string_to_array(:'start', E'\n')) AS line,
    json_to_recordset(nullif(line, '')::json -> 'tables') AS entry (name text, oid bigint, columns text[], key_columns text[])
  WHERE nullif(line, '')::json ->> 'database' = current_database()
), cascades (child, parent) AS (
  SELECT conrelid, confrelid FROM pg_constraint WHERE confdeltype IN ('c', 'n', 'd')
  UNION SELECT child, confrelid FROM cascades JOIN pg_constraint ON conrelid = parent WHERE confdeltype = 'c'
), tables AS (
  SELECT oid AS id, oid::regclass::text AS name, lower(relname) AS bare_name, relkind, array(
    SELECT attname::text FROM pg_attribute WHERE attrelid = pg_class.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum
  ) AS all_columns, array(
    SELECT attname::text FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey)
    WHERE indrelid = pg_class.oid AND indisprimary
  ) AS own_key
  FROM pg_class
  WHERE relkind IN ('r', 'p') AND NOT relispartition AND oid::regclass::text <> :'skipped'
    AND (relpersistence = 'p' OR oid::regclass::text IN (SELECT name FROM earlier))
    AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
), hashed AS (
  SELECT tables.*, CASE WHEN known IS NULL THEN all_columns WHEN known <@ all_columns THEN known
    ELSE all_columns[1:cardinality(known)] END AS columns,
    CASE WHEN known_key <> '{}' AND known_key <@ all_columns THEN known_key ELSE own_key END AS key_columns
  FROM tables LEFT JOIN LATERAL (
    -- The table itself, under any name, or else the one of which it may be a copy. A restored dump has other OIDs.
    SELECT columns, key_columns FROM earlier, LATERAL (SELECT earlier.name = tables.name, oid = id::bigint) AS same (has_name, has_oid)
    WHERE has_name OR has_oid OR (columns <@ all_columns AND columns @> all_columns)
    ORDER BY (has_name OR has_oid) AND columns <@ all_columns DESC, has_name DESC, has_oid DESC LIMIT 1
  ) AS start (known, known_key) ON true
), described AS (
  SELECT name, bare_name, id::bigint AS oid, columns, key_columns, types, coalesce(integer_key, '') AS integer_key, key_list IS NOT NULL AS has_key,
    array(SELECT lower(relname) FROM cascades JOIN pg_class ON oid = parent WHERE child = id) AS parents,
    format('COPY (SELECT %L, %s, hashtextextended(ROW(%s)::text, 0) FROM %s %s LIMIT %s) TO STDOUT', 'table ' || :'prefix' || name,
      item_key, column_list, scope, name, :items_max + 1) AS query,
    -- 50 rows show whether a column has different values, and cost little even with hundreds of tables.
    format('(%L, (SELECT jsonb_object_agg(key, hashes) FROM (SELECT %s, ARRAY[%s]::int[] FROM %s %s ORDER BY %s LIMIT 50) AS rows (key, hashes) WHERE key IS NOT NULL))',
      name, item_key, hash_list, scope, name, key_list) AS sample_query
  FROM hashed, LATERAL (
    -- A wider integer or string prints the same.
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY place) AS column_list,
      string_agg(format('hashtext(ROW(%I)::text)', attname), ', ' ORDER BY place) AS hash_list, coalesce(string_agg(regexp_replace(
      format_type(atttypid, atttypmod), '^(smallint|integer|bigint|text|character varying.*)$', 'plain'), ', ' ORDER BY place), '') AS types
    FROM unnest(columns) WITH ORDINALITY AS chosen (column_name, place) JOIN pg_attribute ON attrelid = id AND attname = column_name
  ) AS content, LATERAL (
    SELECT string_agg(quote_ident(attname), ', ' ORDER BY attname) AS key_list,
      CASE WHEN count(*) = 1 AND bool_and(atttypid::regtype IN ('int2', 'int4', 'int8')) THEN min(attname::text) END AS integer_key
    FROM pg_attribute WHERE attrelid = id AND attname = ANY (key_columns)
  ) AS primary_key, LATERAL (
    SELECT coalesce(quote_ident(integer_key), 'hashtextextended(ROW(' || key_list || ')::text, 0)', '0') AS item_key,
      CASE relkind WHEN 'r' THEN 'ONLY' END AS scope
  ) AS reading
)
SELECT coalesce(jsonb_agg(to_jsonb(described) - 'query' - 'sample_query'), '[]') AS tables, coalesce(array_agg(query), '{}') AS queries,
  coalesce(string_agg(sample_query, ', ') FILTER (WHERE has_key), '(NULL, NULL)') AS sample_queries
FROM described \gset

SELECT coalesce(jsonb_object_agg(name, sample), '{}') AS samples
FROM (VALUES :sample_queries) AS sampled (name, sample) WHERE sample IS NOT NULL \gset

\o :items
SELECT unnest(:'queries'::text[]) \gexec
\o :others
-- A database that has stopped accepting connections still has its rows, so it must fail the listing instead of missing.
SELECT format('dbname=''%s''', regexp_replace(datname, '[''\\]', '\\\&', 'g')) FROM pg_database
WHERE datname NOT IN (current_database(), 'template0', 'template1') AND (datallowconn OR datname IN (
  SELECT nullif(line, '')::json ->> 'database' FROM unnest(string_to_array(:'start', E'\n')) AS line));
\o

-- "public" stands for every role, including a future one. A superuser has every right, so only that is listed.
WITH RECURSIVE logins AS (
  SELECT oid AS id, rolname::text AS login, rolsuper, rolcreaterole, rolcreatedb, rolreplication, rolbypassrls
  FROM pg_roles WHERE rolcanlogin
  UNION ALL SELECT NULL, 'public', false, false, false, false, false
), limited AS (
  SELECT * FROM logins WHERE NOT rolsuper
), relations AS (
  SELECT oid AS id, relkind, relrowsecurity,
    CASE relkind WHEN 'S' THEN 'sequence ' WHEN 'v' THEN 'view ' WHEN 'm' THEN 'view ' ELSE 'table ' END || oid::regclass AS name
  FROM pg_class
  WHERE relkind IN ('r', 'p', 'f', 'v', 'm', 'S') AND NOT relispartition
    AND (relnamespace::regnamespace::text !~ '^(pg_|information_schema$)' OR relname IN ('pg_authid', 'pg_shadow'))
), view_reads (view_id, source_id) AS (
  -- A view reads with its owner's rights, unless it is a security invoker.
  SELECT DISTINCT ev_class, refobjid FROM pg_rewrite JOIN pg_class ON pg_class.oid = ev_class
    JOIN pg_depend ON classid = 'pg_rewrite'::regclass AND objid = pg_rewrite.oid AND refclassid = 'pg_class'::regclass
  WHERE refobjid <> ev_class AND ev_class IN (SELECT id FROM relations)
    AND NOT coalesce(reloptions && ARRAY['security_invoker=true', 'security_invoker=on'], false)
), view_sources (view_id, source_id) AS (
  TABLE view_reads
  UNION SELECT view_sources.view_id, view_reads.source_id
  FROM view_sources JOIN view_reads ON view_reads.view_id = view_sources.source_id
), functions AS (
  SELECT oid AS id, 'function ' || oid::regprocedure AS name FROM pg_proc
  WHERE proacl IS NOT NULL OR pronamespace::regnamespace::text !~ '^(pg_|information_schema$)'
), schemas AS (
  SELECT oid AS id, 'schema ' || quote_ident(nspname) AS name FROM pg_namespace WHERE nspname !~ '^(pg_|information_schema$)'
), objects AS (
  SELECT name FROM relations UNION ALL SELECT name FROM functions UNION ALL SELECT name FROM schemas
  UNION ALL SELECT 'role ' || quote_ident(rolname) FROM pg_roles
), rules AS (
  SELECT *, CASE WHEN netmask IS NULL THEN address IN ('all', 'samehost', 'samenet', 'localhost')
      WHEN address !~ ':' THEN (netmask::inet & '127.0.0.1') = (netmask::inet & address::inet) END AS has_this_host,
    address !~ '^(127\.|::1$|samehost$|localhost$)' AS has_other_hosts
  FROM pg_hba_file_rules WHERE error IS NULL AND type <> 'local'
), matches AS (
  SELECT login, purpose, rules.* FROM logins, rules, unnest(ARRAY['access', 'replication']) AS purpose
  WHERE (user_name && ARRAY['all', login] OR EXISTS (
      SELECT FROM pg_roles WHERE '+' || rolname = ANY (user_name) AND pg_has_role(id, oid, 'MEMBER')))
    AND CASE purpose WHEN 'access' THEN database && ARRAY['all', current_database()::text]
      ELSE 'replication' = ANY (database) END
), rights (login, object, privilege) AS (
  SELECT login, '', attribute FROM logins, LATERAL (VALUES (rolsuper, 'SUPERUSER'), (rolcreaterole, 'CREATEROLE'),
    (rolcreatedb, 'CREATEDB'), (rolreplication, 'REPLICATION'), (rolbypassrls, 'BYPASSRLS')) AS attributes (is_set, attribute)
  WHERE is_set
  UNION ALL
  SELECT login, 'role ' || quote_ident(rolname), 'membership' FROM limited, pg_roles
  WHERE oid <> id AND pg_has_role(id, oid, 'MEMBER')
  UNION ALL
  SELECT login, name, privilege FROM limited, relations, unnest(ARRAY['SELECT', 'INSERT', 'UPDATE', 'DELETE', 'TRUNCATE']) AS privilege
  WHERE CASE WHEN relkind = 'S' THEN false
    WHEN privilege IN ('DELETE', 'TRUNCATE') THEN has_table_privilege(login, relations.id, privilege)
    ELSE has_any_column_privilege(login, relations.id, privilege) END
  UNION ALL
  SELECT login, name, privilege FROM limited, relations, unnest(ARRAY['USAGE', 'UPDATE']) AS privilege
  WHERE CASE relkind WHEN 'S' THEN has_sequence_privilege(login, relations.id, privilege) END
  UNION ALL
  SELECT 'public', name, 'no row security' FROM relations WHERE relkind IN ('r', 'p') AND NOT relrowsecurity
  UNION ALL
  SELECT login, name, 'EXECUTE' FROM limited, functions WHERE has_function_privilege(login, functions.id, 'EXECUTE')
  UNION ALL
  SELECT login, name, privilege FROM limited, schemas, unnest(ARRAY['USAGE', 'CREATE']) AS privilege
  WHERE has_schema_privilege(login, schemas.id, privilege)
  UNION ALL
  SELECT login, '', purpose || ' without a password' FROM (
    SELECT DISTINCT ON (login, purpose) * FROM matches WHERE has_this_host ORDER BY login, purpose, line_number
  ) AS first_matches WHERE auth_method = 'trust'
  UNION ALL
  SELECT login, '', concat(purpose, ' without a password from ', address, '/' || netmask) FROM matches
  WHERE has_other_hosts AND auth_method = 'trust'
)
SELECT jsonb_build_object(
  'port', current_setting('port')::int, 'database', current_database(), 'prefix', :'prefix', 'began_s', :began_s, 'ended_s', :ended_s, 'tables', :'tables'::jsonb,
  'samples', :'samples'::jsonb, 'logins', array(SELECT login FROM logins), 'objects', array(SELECT name FROM objects),
  'view_sources', array(SELECT jsonb_build_array(views.name, sources.name) FROM view_sources
    JOIN relations AS views ON views.id = view_id JOIN relations AS sources ON sources.id = source_id WHERE sources.relkind IN ('r', 'p')),
  'rights', array(SELECT jsonb_build_array(login, object, privilege) FROM rights));
COMMIT;
