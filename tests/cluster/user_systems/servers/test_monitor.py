"""The monitor's warnings about a server that never recovers, and about a slow pattern."""

from types import SimpleNamespace
from unittest.mock import AsyncMock

import pytest

from cluster.core.types import SECOND
from cluster.server_file.model import Probe, Server
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.protocol.outbox import Outbox
from cluster.user_systems.servers import monitor, probes
from cluster.user_systems.servers.matching import PatternTimeout

REFUSED = probes.ProbeFailed("refused")


async def check_recovery(monkeypatch, read_errors, **probe_errors):
    """Return the warnings about a server with these probes. Each read takes half of the time limit."""
    monkeypatch.setattr(monitor, "ROLE_INTERVAL_S", 0)
    monkeypatch.setattr(probes, "check_ready", AsyncMock(side_effect=probe_errors.get("ready")))
    monkeypatch.setattr(probes, "read_role", AsyncMock(side_effect=probe_errors.get("role")))
    clock = SimpleNamespace(lab_us=0, machine_us=0, wait_until_running=AsyncMock())
    outbox = Outbox(clock)
    server = Server(node="n1", name="db", group="db", command=("db",), **dict.fromkeys(probe_errors, Probe()))
    options = UserNodeOptions(command=(), log_dir="", init_timeout_us=2 * SECOND)
    remaining = iter(read_errors)

    async def try_read():
        clock.lab_us += SECOND
        return next(remaining)

    await monitor.ServerMonitor(server, options, clock, outbox, None, None, str).check_recovery(try_read, lambda: True)
    return [problem.text for problem in outbox.take()]


@pytest.mark.parametrize(
    ("read_errors", "probe_errors", "reason"),
    [
        (["timeout", ""], {"ready": REFUSED}, ""),
        (["error: not the leader"], {"ready": None}, ""),
        ([None], {"ready": REFUSED, "role": None}, ""),  # a promoted replica
        (["timeout"] * 2, {"ready": None}, "its reads still time out"),
        (["error: disk"] * 2, {"ready": REFUSED, "role": None}, "its ready probe still fails: refused"),
        ([None] * 2, {"ready": REFUSED}, "its ready probe still fails: refused"),
        ([None] * 2, {"ready": None, "role": REFUSED}, "its role probe still fails: refused"),
    ],
)
async def test_server_must_work_again_before_the_deadline(monkeypatch, read_errors, probe_errors, reason):
    text = f"db never recovered: 2 s after the run ended, {reason}; if it is only slow, raise ready_timeout"
    expected = [text] if reason else []
    assert await check_recovery(monkeypatch, read_errors, **probe_errors) == expected


@pytest.mark.parametrize("name", ["ready", "role"])
async def test_slow_pattern_causes_one_warning_that_names_the_probe(monkeypatch, name):
    warning, _ = await check_recovery(monkeypatch, [None] * 2, **{name: PatternTimeout("(x+)+y", "xxx")})
    assert warning.startswith(f"the {name} probe timed out: the pattern '(x+)+y'")
