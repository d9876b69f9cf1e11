"""The members probe: its keys, the completeness of its responses, and the opinions that it reads from them."""

import pytest

from cluster.core.types import SECOND
from cluster.server_file.config import parse_server_file
from cluster.server_file.errors import ServerFileError
from cluster.server_file.model import Allocation, MembersProbe
from cluster.server_file.placeholders import expand_servers
from cluster.telemetry.events import Opinion, OpinionsReported, SuspicionChanged
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.servers import probes
from cluster.user_systems.servers.members import MemberTracker, PatternAudit, explain_no_opinions
from tests.cluster.user_systems.servers.mock_server import http_response, responding

TABLE = """
[server.db]
count = 3
command = ["db"]
ports = ["client"]
proxied = ["client"]
[server.db.members]
tcp = "127.0.0.1:{client}"
"""
LINES = "peer = '^(\\S+) '\nsuspect = 'suspect$'\nfailed = 'failed$'\n"
NAMES = {"n1": "db1", "n2": "db2", "n3": "db3"}


def build_probe(keys):
    """Return the probe of db1. Server N has the port 700N, and the proxy port 800N."""
    file = parse_server_file(TABLE + keys, "db.toml", ("lin-kv",))
    allocations = {
        f"n{n}": Allocation(data_dir="/d", ports={"client": 7000 + n}, proxy_ports={"client": 8000 + n})
        for n in (1, 2, 3)
    }
    return expand_servers(file, allocations, "run")[0].members


def track(keys, *responses):
    """Return the opinions after each response, and the changes. None stands for an unanswered probe."""
    clock = Clock()
    outbox = Outbox(clock)
    tracker = MemberTracker("n1", build_probe(keys), clock, outbox, PatternAudit(NAMES, lambda *_: True))
    for sent_us, response in enumerate(responses, 1):
        tracker.mark_unresponsive() if response is None else tracker.observe(response, sent_us)
    events = [report.event for report in outbox.take()]
    changes = [(e.subject, e.state, e.previous_probe_us) for e in events if isinstance(e, SuspicionChanged)]
    return [event.opinions for event in events if isinstance(event, OpinionsReported)], changes


def read_states(keys, *responses):
    return {peer: opinion.state for peer, opinion in track(keys, *responses)[0][-1].items()}


@pytest.mark.parametrize("alias", ["db2", "DB2", "7002", "8002", "127.0.0.1:8002", "localhost:7002", "node-2"])
def test_peer_is_recognized_by_name_port_address_or_id(alias):
    assert read_states(LINES + 'id = "node-{index}"', f"db1 up\n{alias} failed\n") == {"n2": "failed"}


@pytest.mark.parametrize("alias", ["db22", "17002", "10.0.0.9:7002"])
def test_state_of_a_stranger_is_not_attributed_to_a_server(alias):
    assert read_states(LINES, f"db3 up\n{alias} failed\n") == {"n3": "alive"}


def test_entry_includes_a_state_that_precedes_the_name():
    keys = "peer = '^[UD]N +(\\S+)'\nfailed = '^D'\n"
    assert read_states(keys, "UN  127.0.0.1:7002 1 KiB\nDN  127.0.0.1:7003 1 KiB\n") == {"n2": "alive", "n3": "failed"}


@pytest.mark.parametrize("response", ["db2 up\ndb2 failed\n", "db2 failed\ndb2 up\n"])
def test_worst_entry_of_a_peer_counts(response):
    assert read_states(LINES, response) == {"n2": "failed"}


def test_entry_in_an_undescribed_state_is_unknown_even_if_missing_peers_are_failed():
    keys = LINES + "alive = 'up$'\nmissing = 'failed'"
    assert read_states(keys, "db2 up\ndb3 up\n", "db2 joining\n") == {"n3": "failed"}


def test_missing_peer_is_unknown_by_default_and_failed_only_after_it_was_listed():
    assert read_states(LINES, "db2 up\ndb3 up\n", "db3 up\n") == {"n3": "alive"}
    assert read_states(LINES + "missing = 'failed'", "db2 up\n", "") == {"n2": "failed"}
    assert read_states(LINES + "missing = 'alive'", "db2 failed\n") == {"n2": "failed", "n3": "alive"}


@pytest.mark.parametrize(("text", "tenths"), [("8.26", 83), ("0", 0), ("inf", 10_000_000), ("nan", -1), ("-", -1)])
def test_level_is_read_in_tenths(text, tenths):
    opinions, _ = track(LINES + "level = 'phi=(\\S+)'", f"db2 phi={text}\n")
    assert opinions == [{"n2": Opinion("alive", tenths)}]


def test_unanswered_probe_makes_opinions_unknown_without_changing_a_suspicion():
    opinions, changes = track(
        LINES, "db2 up", "db2 suspect", None, "db2 suspect", "db2 failed", "db2 suspect", "db2 up"
    )
    assert opinions[2] == {}
    assert changes == [("n2", "suspect", 1), ("n2", "failed", 4), ("n2", "alive", 6)]


@pytest.mark.parametrize(
    ("response", "key"), [("error", "`peer` does not"), ("db1 up\nx up", "`id`"), ("db2 odd", "`alive`")]
)
def test_lack_of_opinions_names_the_key_to_fix(response, key):
    assert key in explain_no_opinions("n1", build_probe(LINES + "alive = 'up$'"), response)


@pytest.mark.parametrize(
    ("keys", "key"),
    [
        ("failed = 'x'", "members.peer"),
        ("peer = 'x'\nfailed = 'x'", "members.peer"),
        ("peer = '(x)'", "members"),
        ("peer = '(x)'\nmissing = 'dead'", "members.missing"),
        ("peer = '(x)'\nfailed = '('", "members.failed"),
        ("peer = '(x)'\nfailed = 'x'\nlevel = 'phi'", "members.level"),
        ("peer = '(x)'\nfailed = 'x'\nid = '{number}'", "members.id"),
    ],
)
def test_invalid_probe_names_its_key(keys, key):
    with pytest.raises(ServerFileError) as raised:
        build_probe(keys)
    assert raised.value.key == f"server.db.{key}"


async def read(response, *, scheme="tcp", closes=True, end=""):
    async with responding(response, closes=closes) as (port, _):
        url = f"{scheme}://127.0.0.1:{port}"
        return await probes.read_members(MembersProbe(url=url, payload="LIST\n", peer="(x)", end=end))


@pytest.mark.processes
@pytest.mark.parametrize("options", [{}, {"closes": False, "end": "END"}])
async def test_tcp_response_is_read_to_its_end(options):
    response = b"db2 up\n" * 20_000 + b"END"
    assert await read(response, **options) == response.decode()


@pytest.mark.processes
@pytest.mark.parametrize(
    ("response", "options", "reason"),
    [
        (b"db2 fai", {"end": "END"}, "does not match"),
        (b"db2 fai", {"closes": False}, "set `end`"),
        (b"", {}, "without a response"),
        (b"x" * 300_000, {}, "exceeds"),
        (http_response(b"x" * 300_000), {"scheme": "http"}, "exceeds"),
        (http_response(b"db2 up", 500), {"scheme": "http"}, "status 500"),
        (http_response(b"db2 failed")[:-3], {"scheme": "http"}, "closed"),
    ],
    ids=range(7),
)
async def test_incomplete_response_fails_the_probe(response, options, reason):
    with pytest.raises(probes.ProbeFailed, match=reason):
        await read(response, **options)


def test_lines_may_end_with_crlf():
    assert read_states(LINES, "db2 failed\r\ndb3 suspect\r\n") == {"n2": "failed", "n3": "suspect"}


@pytest.mark.parametrize(
    ("keys", "responses", "doubt"),
    [
        ("", ["db2 dead"] * 11, "db2 was unreachable for 10 s, but never suspected; the server needs longer"),
        ("", ["db2 dead"] * 10, ""),
        ("", ["db2 dead", *[None] * 10, "db2 dead"], ""),
        ("", ["db2 up"] * 20 + ["db2 failed"], ""),
        ("", ["db3 dead"] * 20, ""),
        ("", ["db2 up"] + ["db3 up"] * 10, "`peer` no longer finds it"),
        ("missing = 'failed'", ["db2 up"] + ["db3 up"] * 10, ""),
        ("alive = 'up$'", ["db2 dead"], "the entry of db2 matches no"),
        ("alive = 'up$'", ["db2 suspected", "db2 failed"], "the entry of db2 matches no"),
        ("alive = 'up$'", ["db2 suspect", "db2 leaving", "db2 failed"], ""),
    ],
)
def test_pattern_that_should_have_matched_is_doubted(keys, responses, doubt):
    """There is one response per second, and only db2 is unreachable."""
    clock = Clock()
    probe = build_probe(LINES + keys)
    audit = PatternAudit(NAMES, lambda _node, peer: peer != "n2")
    tracker = MemberTracker("n1", probe, clock, Outbox(clock), audit)
    for response in responses:
        clock.lab_us += SECOND
        tracker.mark_unresponsive() if response is None else tracker.observe(response, 0)
    found = audit.find_doubt(probe)
    assert doubt in found.text if doubt else found is None
