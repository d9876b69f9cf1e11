"""Runs chaos cases: `python -m tests.scenarios.chaos RUNS_DIR 0-4 [SLUG …]`.

Runs every incident, or the given ones, with each seed, two at a time. Prints a line per case, a summary table and the
failed cases. To repeat a case, pass its seed and slug.
"""

import asyncio
import sys
from collections import Counter
from pathlib import Path

from scenarios.catalog import load_specs
from tests.scenarios.chaos.case_runner import run_until_injected
from tests.scenarios.chaos.cases import KINDS, Case, sample_case
from tests.scenarios.chaos.checks import find_problems

AT_ONCE = 2


async def main(runs: Path, seeds: range, slugs: list[str]) -> int:
    cases = [sample_case(slug, seed) for seed in seeds for slug in slugs]
    table: Counter[tuple[str, str]] = Counter()
    wrong: list[str] = []
    turn = asyncio.Semaphore(AT_ONCE)

    async def play(case: Case) -> None:
        async with turn:
            ended = await run_until_injected(case, runs)
        found = await asyncio.to_thread(find_problems, ended)
        outcome = ended.outcome
        table[ended.blow.partition(" ")[0] or "too late", outcome.verdict if outcome else "none"] += 1
        said = (
            f"{outcome.verdict} {outcome.violations.count} {outcome.error or _missing(outcome.coverage)}"
            if outcome
            else "no verdict"
        )
        _say(f"{case} {case.variant}, {ended.blow or 'over before'}: {said}")
        for line in found:
            wrong.append(f"{case}: {line}")
            _say(f"  !! {line}")

    async with asyncio.TaskGroup() as tasks:
        for case in cases:
            tasks.create_task(play(case))
    verdicts = ("PASS", "FAIL", "VACUOUS", "ERROR", "none")
    _say(f"{'':10}" + "".join(f"{verdict:>9}" for verdict in verdicts))
    for kind in (*KINDS, "too late"):
        _say(f"{kind:10}" + "".join(f"{table[kind, verdict]:9}" for verdict in verdicts))
    _say("\n".join(wrong) or "nothing wrong")
    return bool(wrong)


def _missing(coverage: dict[str, bool]) -> str:
    return ", ".join(name for name, there in coverage.items() if not there)


def _say(line: str) -> None:
    sys.stdout.write(f"{line}\n")
    sys.stdout.flush()


if __name__ == "__main__":
    first, _, last = sys.argv[2].partition("-")
    everyone = [card.slug for card in load_specs()]
    sys.exit(
        asyncio.run(
            main(Path(sys.argv[1]).resolve(), range(int(first), int(last or first) + 1), sys.argv[3:] or everyone)
        )
    )
