"""The commands of a server file: server names as targets, `reject`, and the verbs that byte streams cannot support."""

import pytest
from msgspec.structs import replace

from cluster.commands import Roster, complete, parse
from cluster.commands.completion import verbs_of
from cluster.commands.dialect import LAB, USER_NODE_LAB, Dialect, incident_dialect, server_dialect
from cluster.commands.grammar import UnknownVerb
from cluster.commands.model import Crash, Latency, Reject
from cluster.commands.verb import Verb
from cluster.core.errors import UsageError
from cluster.faults.fault_table import FaultTable

SERVERS = server_dialect({"main-db": ("n1",), "sentinel1": ("n2",), "sentinel2": ("n3",), "sentinel": ("n2", "n3")})
NODES = ("n1", "n2", "n3")
ROSTER = Roster(nodes=NODES, voters=NODES, leader="n1")


@pytest.mark.parametrize(
    ("text", "nodes"),
    [("Main-DB", ("n1",)), ("sentinel", ("n2", "n3")), ("sentinel2, n1", ("n3", "n1")), ("n1-n2", ("n1", "n2"))],
)
def test_names_are_targets(text: str, nodes: tuple[str, ...]) -> None:
    assert parse(f"crash {text}", SERVERS) == Crash(targets=nodes)


@pytest.mark.parametrize("verb", verbs_of(SERVERS), ids=lambda verb: verb.verb)
def test_example_of_every_verb_round_trips(verb: Verb) -> None:
    dialect = replace(SERVERS, actions=("remove",))
    command = parse(verb.example, dialect)
    assert parse(command.canonical(), dialect) == command


def test_verb_typed_with_a_space_suggests_its_hyphen() -> None:
    with pytest.raises(UsageError, match="did you mean 'lose-response'"):
        parse("lose response main-db after COMMIT", SERVERS)


def test_delay_is_the_link_fault() -> None:
    assert isinstance(parse("delay main-db 80ms", SERVERS), Latency)


@pytest.mark.parametrize(
    "text",
    [
        *("duplicate n1 5%", "reorder n1 5%", "every 1s reorder n1 5%", "skew n1 +1s"),
        *("hold x", "break on x", "deliver", "drop", "late 1s", "edit a=1", "send n1 {}", "step"),
        *("crash n0", "crash n0-n2", "crash sentinel3", "reject n1 > n2", "reject ring", "reject n1"),
        *("refuse client", "refuse n1 once", "blackhole n1 | n2 once", "isolate n1 on 5%"),
        *("reject n1 | n2 on", "reject n1 | n2 on 0%", "reject n1 | n2 on 101%", "reject n1 | n2 once on 5%"),
    ],
)
def test_unsupported_command_is_explained(text: str) -> None:
    with pytest.raises(UsageError) as raised:
        parse(text, SERVERS)
    assert not isinstance(raised.value, UnknownVerb)


@pytest.mark.parametrize("dialect", [LAB, USER_NODE_LAB, incident_dialect(("n1", "n2"), {})])
def test_reject_needs_a_server_file(dialect: Dialect) -> None:
    with pytest.raises(UsageError) as raised:
        parse("reject n1 | n2", dialect)
    assert not isinstance(raised.value, UnknownVerb)
    assert complete("rej", ROSTER, dialect) == complete("reject ", ROSTER, dialect) == []


def test_completion_offers_reject_and_server_names() -> None:
    assert complete("rej", ROSTER, SERVERS) == ["reject"]
    assert complete("reject n1 | ma", ROSTER, SERVERS) == ["reject n1 | majority", "reject n1 | main-db"]
    assert complete("reor", ROSTER, SERVERS) == []


def test_completion_offers_each_server_by_its_name_only() -> None:
    offers = {line.split()[1] for line in complete("crash ", ROSTER, SERVERS)}
    assert offers & {*NODES, *SERVERS.server_names} == {"main-db", "sentinel", "sentinel1", "sentinel2"}


def test_only_servers_have_connections_to_select() -> None:
    assert complete("latency n1 5ms o", ROSTER, SERVERS) == ["latency n1 5ms once", "latency n1 5ms on"]
    assert complete("latency o", ROSTER, SERVERS) == complete("latency n1 5ms o", ROSTER, LAB) == []
    with pytest.raises(UsageError, match="'once' selects TCP connections"):
        parse("partition n1 | n2 once", USER_NODE_LAB)


@pytest.mark.parametrize(("text", "verb"), [("refuse n1 once", "reject"), ("blackhole n1 | n2 on 5%", "partition")])
def test_fault_on_all_connections_names_its_selective_alternative(text: str, verb: str) -> None:
    with pytest.raises(UsageError, match=f"cannot select connections; use '{verb}'"):
        parse(text, SERVERS)


def test_partition_of_one_connection_does_not_split_the_cluster() -> None:
    table = FaultTable()
    table.add(parse("partition n1 | n2 once", SERVERS), ROSTER, "", "test", 0)
    assert [link.cut for link in table.plan().links] == [False, False]


def test_server_named_follower_takes_precedence_over_the_role() -> None:
    assert parse("crash follower", server_dialect({"follower": ("n1",)})) == Crash(targets=("n1",))


def test_reject_overrides_a_partition_until_its_lease_ends() -> None:
    leases = FaultTable()
    command = parse("reject leader | sentinel1 for 3s", SERVERS).resolved(ROSTER)
    assert command == Reject(sides=(("n1",), ("n2",)), for_us=3_000_000)
    reject = leases.add(command, ROSTER, "", "test", 0)
    leases.add(parse("isolate n1", SERVERS), ROSTER, "", "test", 0)
    assert reject.kind == "reject"
    assert {(link.source, link.target): link.fault_id for link in leases.plan().links if link.reject} == {
        ("n1", "n2"): reject.id,
        ("n2", "n1"): reject.id,
    }
    leases.end(reject.id)
    assert [(link.cut, link.reject) for link in leases.plan().links] == [(True, False)] * 4
