"""Whether an SQL statement reads, writes, or calls something that may write."""

import pytest

from cluster.user_systems.decoding.sql import describe_statement

STATEMENTS = {
    "EXPLAIN ANALYZE EXECUTE charge (7)": "call",
    "EXPLAIN ANALYSE VERBOSE CREATE TABLE u AS SELECT 1": "write",
    "EXPLAIN (BUFFERS, ANALYZE) REFRESH MATERIALIZED VIEW v": "write",
    "EXPLAIN (ANALYZE off, ANALYZE 1) DELETE FROM t": "write",
    'EXPLAIN ("analyze") DELETE FROM t': "write",
    "EXPLAIN ANALYZE SELECT charge(7)": "call",
    "EXPLAIN ANALYZE (SELECT 1)": "read",
    "EXPLAIN (ANALYZE, ANALYZE false) DELETE FROM t": "read",
    "EXPLAIN (FORMAT JSON) DELETE FROM analytics": "read",
    "EXPLAIN ANALYZE": "read",
    "SELECT billing.count(7)": "call",
    'SELECT * FROM "Billing" . replace(7, 8)': "call",
    "SELECT shop.billing.max(7)": "call",
    "SELECT pg_catalog.count(t.a), a::pg_catalog.numeric(5) FROM t": "read",
    "-- SELECT\rUPDATE t SET a = 1": "write",
    "/* a */ -- SELECT\rUPDATE t SET a = 1": "write",
    "COPY t TO PROGRAM 'gzip > t.gz'": "call",
    "COPY (SELECT a FROM t) TO '/tmp/t.csv'": "call",
    "COPY shop.t (a) FROM PROGRAM 'cat'": "write",
    "COPY shop.t (a) TO STDOUT": "read",
    "COPY (SELECT a FROM t WHERE a SIMILAR TO 'x') TO STDOUT": "read",
    "WITH n (a) AS (SELECT 1), m (b, c) AS NOT MATERIALIZED (VALUES (2, 3)) SELECT * FROM n, m": "read",
    "WITH RECURSIVE n (a) AS (SELECT 1), m (b) AS (SELECT charge(7)) SELECT * FROM m": "call",
    "SELECT * FROM t, charge(a) AS (b int)": "call",
}


@pytest.mark.parametrize(("sql", "access"), STATEMENTS.items())
def test_statement_has_its_access(sql, access):
    description, _ = describe_statement(sql)
    assert description.access == access
