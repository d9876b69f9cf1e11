"""The members probe in a running lab, against Sentinel and a small server."""

import asyncio

import pytest

from cluster.core.types import SECOND
from cluster.telemetry.events import NodeWarning
from tests.e2e.test_real_server_files import REDIS_FILE
from tests.e2e.test_servers import describe_server, start, start_text
from tests.programs import needs

pytestmark = pytest.mark.processes


async def read_flags(sentinel, *command):
    """Return the flags that redis-cli prints, by the port of each listed server."""
    port = sentinel.client_address.rpartition(":")[2]
    process = await asyncio.create_subprocess_exec("redis-cli", "-p", port, *command, stdout=asyncio.subprocess.PIPE)
    words = (await process.communicate())[0].decode().splitlines()
    fields = list(zip(words[::2], words[1::2], strict=True))
    ports, flags = ([value for key, value in fields if key == name] for name in ("port", "flags"))
    return dict(zip(map(int, ports), flags, strict=True))


@needs("redis-server", "redis-cli")
async def test_sentinel_suspicions_agree_with_redis_cli_and_the_injected_faults(labs):
    lab = await start(labs, REDIS_FILE, workload="none")
    _, replica, first, _, third = lab.view.servers
    await lab.until(lambda view: all(len(view.nodes[node].opinions) == 4 for node in ("n3", "n4", "n5")))
    await lab.order("pause sentinel3")
    await lab.order("isolate replica")
    await lab.order("expect replica,sentinel3 suspected within 20s")
    assert lab.view.nodes[third.node].opinions == {}
    for peer, kind, cause in ((replica, "replicas", "partitioned"), (third, "sentinels", "paused")):
        assert "s_down" in (await read_flags(first, "sentinel", kind, "main"))[peer.ports[0].proxy_port]
        verdict = [each for each in lab.view.verdicts if (each.observer, each.subject) == (first.node, peer.node)][-1]
        assert (verdict.state, verdict.cause) == ("suspect", cause)
    await lab.order("heal")
    await lab.order("expect replica,sentinel3 not suspected within 20s")


async def test_pattern_that_finds_no_peer_causes_a_warning_that_quotes_the_response(labs):
    probe = """members = { command = ["echo", "a=up s3cret"], peer = '(\\w+):', failed = "down" }\n"""
    lab = await start_text(labs, f'{describe_server()}password = "s3cret"\n{probe}', ready_timeout_us=2 * SECOND)
    (warning,) = lab.all_of(NodeWarning)
    assert warning.message.endswith("`peer` does not match the response: a=up ***")


async def test_expecting_a_suspicion_without_the_probe_is_refused(labs):
    lab = await start_text(labs, describe_server())
    response = await lab.ask("expect db not suspected for 1s")
    assert (response.ok, response.answer) == (False, "'suspected' needs a `members` probe in the server file")


@pytest.mark.exhaustive
async def test_pattern_that_fails_every_peer_from_the_start_causes_a_warning(labs):
    probe = """members = { command = ["echo", "a: up"], peer = '(\\w+):', failed = " " }\n"""
    lab = await start_text(labs, describe_server("a") + describe_server("b") + probe, ready_timeout_us=5 * SECOND)
    (warning,) = lab.all_of(NodeWarning)
    assert warning.message.endswith("no peer is alive, in the response: a: up")
