"""Commands that resemble a repair of a shipped cause, and what the cause's check finds after each."""

import pytest

from scenarios.drill.engine.journal import Journal
from scenarios.drill.model.plan import Batch
from scenarios.drill.servers.definition import load_server_drill
from scenarios.drill.servers.driver import ServerDriver
from tests.programs import needs


def renew(server, days):
    return (
        f"openssl x509 -req -sha256 -days {days} -in tls/db.csr -CA tls/ca.crt -CAkey tls/ca.key -CAserial tls/ca.srl"
        f" -out data/{server}/pg/server.crt && restart {server}"
    )


def set_sslmode(mode):
    return f"sed -i.old 's/sslmode=.*/sslmode={mode}/' tls/pg_service.conf"


def sql(statements):
    return f'psql -c "{statements}"'


ALTER_SEQUENCE = "ALTER SEQUENCE orders_id_seq"
INSERT = "INSERT INTO orders VALUES ('x', '0')"
RENUMBER = "UPDATE orders SET id = DEFAULT WHERE id < 1000000"
# The steps of a cause share one cluster, whose primary is db2. An empty finding means that the cause is gone.
STEPS = {
    "expired_certificate": [
        ("app rollback", "certificate verify failed"),
        (set_sslmode("prefer"), "no longer requires verification"),
        (set_sslmode("require"), "no longer requires verification"),
        (f"{set_sslmode('verify-full')} && {renew('db2', 90)}", "cannot connect to db1"),
        (renew("db1", 1), "expires within"),
        (renew("db1", 90), ""),
        (sql("ALTER SYSTEM SET ssl = off"), "ssl will be off on db2"),
    ],
    "exhausted_sequence": [
        ("app rollback", "reached maximum value"),
        (sql(f"{ALTER_SEQUENCE} CYCLE; {INSERT}"), "range that earlier orders have used"),
        (sql(f"LOCK orders; {ALTER_SEQUENCE} MINVALUE -900000 RESTART -900000 NO CYCLE; {RENUMBER}"), "soon run out"),
        (sql(f"{ALTER_SEQUENCE} AS bigint RESTART 2147483648"), "integer out of range"),
        (sql("ALTER TABLE orders ALTER id TYPE bigint"), ""),
        (sql("ALTER TABLE orders DROP CONSTRAINT orders_id_key"), "no longer unique"),
        (sql("UPDATE orders SET id = -id"), "no longer have their IDs"),
        (sql("ALTER TABLE orders DROP id"), "has lost the column id"),
    ],
}


@pytest.mark.slow
@pytest.mark.processes
@pytest.mark.timeout(600)
@needs("postgres", "openssl")
@pytest.mark.parametrize("cause", STEPS)
async def test_shortcut_leaves_the_cause_present(cause):
    driver = ServerDriver(load_server_drill("postgres", 1, cause), 0, Journal(print))
    async with driver.start():
        await driver.run_batch(Batch(1, 0, True))
        for command, expected in STEPS[cause]:
            assert (await driver.run_command(command)).exit_code == 0
            finding = (await driver.check_cause()).finding
            assert expected in finding, command
            assert bool(finding) == bool(expected), finding
