"""Whatever befalls a run, it ends with a verdict that its files bear out, and leaves nothing; and who looks for that finds it.

Each incident has one case among the slow tests. `python -m tests.scenarios.chaos` plays as many as one likes.
"""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.card.model import Card
from scenarios.catalog import cards
from tests.scenarios.chaos.cases import Case, drawn
from tests.scenarios.chaos.complaints import complaints
from tests.scenarios.chaos.playing import played, struck
from tests.scenarios.real_runs import RealRuns

pytestmark = [pytest.mark.processes, pytest.mark.timeout(600)]

SEED = 0
KILLED = Case("stale-lock-holder", 51, "canonical", "SIGKILL", at=0.05, ms=0)

each_card = pytest.mark.parametrize("card", [pytest.param(card, id=card.slug) for card in cards()])


@pytest.mark.slow
@each_card
def test_whatever_befalls_it_a_run_says_what_it_came_to(card: Card, real_runs: RealRuns, tmp_path: Path) -> None:
    with real_runs.place(card.slug):
        ended = asyncio.run(struck(drawn(card.slug, SEED), tmp_path))
    assert complaints(ended) == [], ended


async def test_a_process_that_is_killed_from_outside_is_in_the_verdict(tmp_path: Path) -> None:
    ended = await played(KILLED, tmp_path)
    assert complaints(ended) == []
    assert ended.outcome is not None
    assert (ended.victim, ended.outcome.why) == (
        "fraud",
        "fraud was killed by SIGKILL, which was not an injected fault",
    )
    # The same run, had it said something else.
    hidden = replace(ended, outcome=replace(ended.outcome, verdict="PASS", why=""))
    assert [line.partition(",")[0] for line in complaints(hidden)] == [
        "it passes without {}",
        "the verdict is PASS ()",
        "fraud was killed",
    ]


async def test_what_a_run_leaves_and_what_it_shows_are_seen(tmp_path: Path) -> None:
    ended = await played(replace(KILLED, kind="pause", ms=300), tmp_path, "tests.scenarios.chaos.untidy")
    assert ended.blow
    found = complaints(ended)
    assert found[0].startswith("the runner said: Traceback (most recent call last):")
    assert found[1:] == ["it left the process sleep 60", "it left the file forgotten"]


def test_as_many_seeds_as_there_are_kinds_bring_all_of_them() -> None:
    assert drawn("stale-lock-holder", 7) == drawn("stale-lock-holder", 7)
    for card in cards():
        assert len({drawn(card.slug, seed).kind for seed in range(5)}) == 5
