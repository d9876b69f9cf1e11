"""After any fault, a run ends with a verdict that its files support and leaks nothing. The checks are tested too.

Each incident has one case in the slow tier. `python -m tests.scenarios.chaos` runs any number of cases.
"""

import asyncio
from pathlib import Path

import pytest
from msgspec.structs import replace

from scenarios.catalog import load_specs
from scenarios.spec.model import IncidentSpec
from tests.linux import needs_linux
from tests.scenarios.chaos.case_runner import run_case, run_until_injected
from tests.scenarios.chaos.cases import Case, sample_case
from tests.scenarios.chaos.checks import find_problems

pytestmark = [pytest.mark.processes, pytest.mark.timeout(600)]

SEED = 0
KILLED = Case("stale-lock-holder", 51, "canonical", "SIGKILL", at=0.05, ms=0)

each_card = pytest.mark.parametrize("card", [pytest.param(card, id=card.slug) for card in load_specs()])


@pytest.mark.slow
@each_card
@needs_linux
def test_run_ends_cleanly_after_a_random_fault(card: IncidentSpec, tmp_path: Path) -> None:
    ended = asyncio.run(run_until_injected(sample_case(card.slug, SEED), tmp_path))
    assert find_problems(ended) == [], ended


@pytest.mark.exhaustive
@needs_linux
async def test_externally_killed_process_is_named_in_the_verdict(tmp_path: Path) -> None:
    ended = await run_case(KILLED, tmp_path)
    assert find_problems(ended) == []
    assert ended.outcome is not None
    assert (ended.victim, ended.outcome.error) == (
        "fraud",
        "fraud was killed by SIGKILL, which was not an injected fault",
    )
    # The same run with a false verdict.
    hidden = replace(ended, outcome=replace(ended.outcome, verdict="PASS", error=""))
    assert [line.partition(",")[0] for line in find_problems(hidden)] == [
        "PASS with unmet coverage {}",
        "the verdict is PASS ()",
        "fraud was killed",
    ]


@pytest.mark.exhaustive
@needs_linux
async def test_leaked_process_file_and_traceback_are_detected(tmp_path: Path) -> None:
    ended = await run_case(replace(KILLED, kind="pause", ms=300), tmp_path, "tests.scenarios.chaos.untidy")
    assert ended.blow
    found = find_problems(ended)
    assert found[0].startswith("the runner wrote to stderr: Traceback (most recent call last):")
    assert found[1:] == ["leaked process sleep 60", "leaked file forgotten"]


def test_five_consecutive_seeds_cover_all_fault_kinds() -> None:
    assert sample_case("stale-lock-holder", 7) == sample_case("stale-lock-holder", 7)
    for card in load_specs():
        assert len({sample_case(card.slug, seed).kind for seed in range(5)}) == 5
