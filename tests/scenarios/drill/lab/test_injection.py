"""An instructor's faults in a real cluster."""

import asyncio

import pytest

from scenarios.drill.lab.plan import plan_lab_drill
from scenarios.drill.lab.spec import build_spec
from scenarios.drill.launch.factory import create_session

pytestmark = pytest.mark.processes


async def test_only_a_fault_that_took_effect_is_recorded(tmp_path):
    session = create_session(build_spec(1), plan_lab_drill(1, 2), (), tmp_path, 1.0, {}, lambda text: None)
    responses = asyncio.Queue()
    results = {}
    async with session._driver.start():
        for line in ("crash n9", "restart n2", "crash n2"):
            session.inject(line, responses.put_nowait)
            results[line] = await responses.get()
    assert [text.partition(":")[0] for text in results.values()] == ["failed", "failed", "injected"]
    assert "n9" in results["crash n9"]
    assert [remark.text for remark in session._journal.remarks] == ["crash n2"]
