"""The targets that only network faults accept in a lab of servers: `client`, and one port of a server."""

import pytest

from cluster.commands import Roster, complete, parse
from cluster.commands.dialect import LAB, USER_NODE_LAB, Dialect, server_dialect
from cluster.core.errors import UsageError
from cluster.faults.fault_table import ActiveFault, FaultTable

NAMES = {"db1": ("n1",), "db2": ("n2",), "db": ("n1", "n2")}
SERVERS = server_dialect(NAMES, {"n1": ("client", "peer"), "n2": ("client", "peer")})
ROSTER = Roster(nodes=("n1", "n2"), voters=("n1", "n2"), leader="n1")


def inject(text: str, table: FaultTable | None = None, dialect: Dialect = SERVERS) -> ActiveFault:
    command = parse(text, dialect).resolved(ROSTER)
    assert parse(command.canonical(), dialect) == command
    return (FaultTable() if table is None else table).add(command, ROSTER, text, "test", 0)


def links_of(fault: ActiveFault) -> set[str]:
    return {f"{link.source}>{link.target}" for link in fault.plan.links}


@pytest.mark.parametrize(
    ("text", "links"),
    [
        ("latency client>db1 500ms", "client>n1"),
        ("partition db1 > Clients", "n1>client"),
        ("partition client | leader", "client>n1 n1>client"),
        ("reject client | rest", "client>n1 n1>client client>n2 n2>client"),
        ("blackhole client | db2", "client>n2 n2>client"),
        ("truncate db1>client 0B for 2s", "n1>client"),
        ("truncate db1>client 0B once for 2s", "n1>client"),
        ("latency db1>client 5ms ±1ms on 12.5 % for 2s", "n1>client"),
        ("throttle db1>client 1kB/s ONCE 2s", "n1>client"),
        ("partition db1 > client once", "n1>client"),
        ("reject db1 | client on 30%", "n1>client client>n1"),
        ("refuse db1", "n2>n1 client>n1"),
        ("refuse db1.peer", "n2>n1.peer client>n1.peer"),
        ("isolate client", "client>n1 n1>client client>n2 n2>client"),
        ("partition client db1 | rest", "client>n2 n2>client n1>n2 n2>n1"),
        ("throttle db.client > client 1kB/s", "n1.client>client n2.client>client"),
        ("latency db1.client 5ms", "n1.client>client client>n1.client n1.client>n2 n2>n1.client"),
        ("partition db1.peer | rest", "n1.peer>n2 n2>n1.peer"),
        ("partition db1.peer > db2.peer", "n1.peer>n2 n1>n2.peer"),
    ],
)
def test_fault_covers_the_named_links(text: str, links: str) -> None:
    fault = inject(text)
    assert links_of(fault) == set(links.split())
    assert ("client" in fault.targets) == ("client" in links.replace(">", " ").split())


@pytest.mark.parametrize(
    "text", ["latency db1 5ms", "throttle all 1kB/s", "isolate db", "partition leader | rest", "reject db1 | rest"]
)
def test_fault_that_names_only_servers_spares_clients(text: str) -> None:
    assert links_of(inject(text)) == {"n1>n2", "n2>n1"}


def test_server_named_client_keeps_its_name() -> None:
    dialect = server_dialect({"db": ("n1",), "client": ("n2",)})
    assert links_of(inject("partition client | db", dialect=dialect)) == {"n1>n2", "n2>n1"}
    assert parse("crash client", dialect) == parse("crash n2", dialect)


@pytest.mark.parametrize("text", ["crash client", "pause db1,client", "restart db1.peer", "expect client down"])
def test_only_network_faults_accept_clients_and_ports(text: str) -> None:
    with pytest.raises(UsageError, match="is a target only in network faults"):
        parse(text, SERVERS)


def test_misspelled_port_gets_a_suggestion() -> None:
    with pytest.raises(UsageError, match=r"did you mean 'db1\.peer'"):
        parse("latency db1.per 5ms", SERVERS)


@pytest.mark.parametrize("dialect", [LAB, USER_NODE_LAB])
def test_other_labs_have_no_client_target(dialect: Dialect) -> None:
    with pytest.raises(UsageError, match="invalid argument 'client'"):
        parse("latency client>n1 5ms", dialect)


@pytest.mark.parametrize(("target", "ids"), [("client", [2]), ("db1.peer", [3]), ("db1", [1, 3]), ("db2", [2, 3])])
def test_heal_selects_faults_by_endpoint(target: str, ids: list[int]) -> None:
    table = FaultTable()
    for text in ("latency db1 5ms", "partition client | db2", "latency db1.peer>db2 5ms"):
        inject(text, table)
    assert [fault.id for fault in table.matching(parse(f"heal {target}", SERVERS).resolved(ROSTER))] == ids


def test_completion_offers_endpoints_only_where_they_are_valid() -> None:
    assert complete("latency cl", ROSTER, SERVERS) == ["latency client"]
    assert complete("isolate db1.", ROSTER, SERVERS) == ["isolate db1.client", "isolate db1.peer"]
    assert complete("crash cl", ROSTER, SERVERS) == []
