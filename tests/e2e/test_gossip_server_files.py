"""The example server files for Consul and Serf, against the installed programs and their own tools."""

import asyncio
import json

import pytest

from cluster.telemetry.event_types.traffic import PHASE_RUNNING
from cluster.telemetry.queries.roster import find_running_leader
from tests.cluster.lab.supervisor.labs import DEADLINE_S
from tests.e2e import cli_process
from tests.e2e.operated_run import run_own, wait_for_successes
from tests.e2e.test_servers import finish, list_failed_checks, start
from tests.namespaces import WITHOUT_NAMESPACES, needs_namespaces
from tests.programs import needs

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

EXAMPLES = cli_process.ROOT / "cluster/examples"
NODES = ("n1", "n2", "n3")


async def run_tool(program, command, server, *arguments):
    """Run a command of `consul` or `serf` against a server, and return its output."""
    option = "-http-addr" if program == "consul" else "-rpc-addr"
    process = await asyncio.create_subprocess_exec(
        program, command, f"{option}={server.client_address}", *arguments, stdout=asyncio.subprocess.PIPE
    )
    output, _ = await process.communicate()
    assert process.returncode == 0
    return output.decode()


async def wait_for_matrix(lab, program, isolated=None):
    """Wait until only the pairs that include `isolated` are failed, and compare that with each server's own list."""
    expected = {
        node: {peer: "failed" if isolated in (node, peer) else "alive" for peer in NODES if peer != node}
        for node in NODES
    }

    def read_matrix(view):
        return {node: {peer: opinion.state for peer, opinion in view.nodes[node].opinions.items()} for node in NODES}

    await lab.until(lambda view: read_matrix(view) == expected, 2 * DEADLINE_S)  # Consul reconnects every 30 s
    nodes = {server.name: server.node for server in lab.view.servers}
    for server in lab.view.servers:
        rows = map(str.split, (await run_tool(program, "members", server)).splitlines())
        listed = {nodes[name]: status for name, _address, status, *_ in rows if name in nodes}
        assert listed == {server.node: "alive", **expected[server.node]}


async def start_consul(labs, **params):
    lab = await start(labs, EXAMPLES / "consul.toml", params=params, rate=30, ready_timeout_us=60_000_000)
    assert lab.view.traffic.phase == PHASE_RUNNING, lab.view.traffic.failure
    await wait_for_successes(lab, 20)
    return lab


@needs("consul")
@needs_namespaces
async def test_consul_replaces_and_fails_an_isolated_leader_until_it_is_healed(labs):
    lab = await start_consul(labs)
    await wait_for_matrix(lab, "consul")
    old = find_running_leader(await lab.until(find_running_leader))
    await lab.order(f"isolate {old}")
    await lab.until(lambda view: find_running_leader(view) not in (None, old))
    await wait_for_matrix(lab, "consul", isolated=old)
    await wait_for_successes(lab, 20)
    await lab.order("heal")
    await wait_for_matrix(lab, "consul")
    view = await finish(lab)
    assert (list_failed_checks(view), view.traffic.result.vacuous_reason) == ([], "")


@needs("consul")
@needs_namespaces
@pytest.mark.slow
async def test_stale_consul_reads_are_not_linearizable(labs):
    lab = await start_consul(labs, reads="stale")
    await lab.order("isolate followers.1")
    view = await lab.until(list_failed_checks)
    assert list_failed_checks(view) == ["linearizable"]


async def query_serf(server):
    """Return the agents that acknowledge a query. Serf sends both the query and the acknowledgements only over UDP."""
    return set(json.loads(await run_tool("serf", "query", server, "-format=json", "-timeout=1s", "ping"))["Acks"] or ())


async def wait_for_udp(server):
    async with asyncio.timeout(DEADLINE_S):
        while await query_serf(server) != {"serf1", "serf2", "serf3"}:
            pass


@needs("serf")
@pytest.mark.parametrize(
    "prefix",
    [
        pytest.param([], id="private", marks=[needs_namespaces, pytest.mark.slow]),
        pytest.param(WITHOUT_NAMESPACES, id="proxies"),
    ],
)
def test_serf_loses_udp_only_while_it_is_isolated(runtime, prefix):
    async def operate(lab):
        serf3 = lab.view.servers[2]
        await wait_for_udp(serf3)
        await lab.order("isolate serf3")
        assert await query_serf(serf3) <= {"serf3"}
        await wait_for_matrix(lab, "serf", isolated=serf3.node)
        await lab.order("heal")
        await wait_for_matrix(lab, "serf")
        await wait_for_udp(serf3)

    done = run_own(runtime, operate, str(EXAMPLES / "serf.toml"), "--headless", "--json", prefix=prefix)
    assert done.returncode == 0, done.stdout + done.stderr
