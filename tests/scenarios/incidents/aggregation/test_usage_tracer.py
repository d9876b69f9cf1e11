"""The quota usage that a gateway of the rate-limit-bypass incident traces."""

import asyncio
from pathlib import Path
from typing import cast

from scenarios.incidents.aggregation.rate_limit_bypass.gateway import UsageTracer
from scenarios.kit.limiter import FixedWindows, Limit
from scenarios.kit.process import Process
from tests.scenarios.fake_process import FakeProcess


async def test_usage_counts_only_admitted_requests_of_each_user(tmp_path: Path) -> None:
    process = FakeProcess(tmp_path, {}, asyncio.TaskGroup(), {"limiter": "local"})
    limiter = FixedWindows(Limit(250, 60_000.0))
    tracer = UsageTracer(cast(Process, process), lambda: limiter)
    admitted = [await tracer.admit(user, 0.0) for user in ["carol"] * 99 + ["mallory"] * 400]
    assert sum(admitted) == 99 + 250
    first, *usage = process.traced
    assert first == ("quota.first_request", {})
    assert [(fields["user"], fields["admitted"]) for _, fields in usage] == [
        ("mallory", 100),
        ("mallory", 200),
    ]
