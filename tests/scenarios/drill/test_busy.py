"""A batch that ran on an overloaded host is retried and not scored."""

from __future__ import annotations

from collections.abc import Callable
from itertools import count

import pytest

from scenarios.catalog import load_incident
from scenarios.drill import session
from scenarios.drill.factory import plan_drill
from tests.scenarios.drill.fakes import LoadSampledSession

CARD = load_incident("stale-lock-holder").spec


@pytest.mark.parametrize(
    ("pace", "scale", "busy"),
    [
        (lambda look: 1.0, 1.0, False),
        (lambda look: 2.0, 1.0, True),
        (lambda look: 2.0, 2.0, False),
        (lambda look: 4.0 if look % 3 == 0 else 1.0, 1.0, False),
    ],
    ids=["idle", "busy", "stretched for it", "a moment"],
)
async def test_batch_is_busy_if_most_samples_exceed_the_time_scale(
    pace: Callable[[int], float], scale: float, busy: bool, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(session, "LOAD_SAMPLE_INTERVAL_S", 0.0)
    drill = LoadSampledSession(CARD, plan_drill(CARD, 7, 2, 3), scale=scale)
    samples = count(1)
    drill.required_scale = lambda: pace(next(samples))
    await drill.run()
    assert {batch.host_overloaded for batch in drill.batches} == {busy}
    assert [batch.number for batch in drill.batches][:2] == ([1, 1] if busy else [1, 2])
