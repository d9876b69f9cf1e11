"""With an unstated initial value, the checker agrees with a brute-force search over all values and orders."""

import random
from typing import Any

import msgspec
import pytest

from cluster.check.formats import read
from cluster.check.history_checker import HistoryResult, check_history
from cluster.check.operations import build_operations
from cluster.check.register import key_checker
from cluster.check.register.initial_values import UNSTATED
from cluster.check.register.witness import build_witness
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check import histories, objects
from tests.cluster.check.histories import random_history
from tests.cluster.check.objects import Store
from tests.cluster.check.register.test_witness import proves
from tests.cluster.check.test_history_checker import entries, violation_positions

pytestmark = pytest.mark.exhaustive


@pytest.fixture(params=["quick", "search"])
def who(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> str:
    """Select the register checker or the depth-first search, which must agree."""
    monkeypatch.setattr(key_checker, "prove_linearizable", lambda operations, start: False)
    if request.param == "search":
        monkeypatch.setattr(
            key_checker.RegisterChecker, "advance", lambda self, steps: setattr(self, "verdict", "unknown")
        )
    return str(request.param)


def unstated(lines: list[HistoryLine]) -> HistoryResult:
    return check_history(build_operations(entries(lines)), initial=UNSTATED)


def tried(lines: list[HistoryLine], value: str) -> bool:
    """Return whether a failed write of `value` was invoked before the value was first observed."""
    returned_at = next(
        (n for n, x in enumerate(lines) if x.kind == "ok" and x.f != "write" and x.value[0] == value), len(lines)
    )
    failed = {x.process for x in lines if x.kind == "fail" and x.f == "write" and x.value == (value,)}
    last: dict[int, HistoryLine] = {}
    for n, line in enumerate(lines):
        if line.kind == "invoke":
            last[line.process] = line
            outcome = next((x.kind for x in lines[n + 1 :] if x.process == line.process), "")
            if (
                line.process in failed
                and outcome == "fail"
                and line.f == "write"
                and line.value == (value,)
                and n < returned_at
            ):
                return True
    return False


def expected(lines: list[HistoryLine], values: list[str]) -> tuple[str, Any]:
    if histories.linearizable(lines):
        return "linearizable" if any(line.kind == "ok" for line in lines) else "unknown", None
    possible = [value for value in values if not tried(lines, value)]
    valid_initial_values = {value for value in possible if histories.linearizable(lines, value)}
    if valid_initial_values:
        return "unknown", valid_initial_values
    return "not-linearizable", max(
        histories.first_inexplicable(lines, first) or 0 for first in (None, *possible)
    ) // 1_000


@pytest.mark.parametrize("seeds", [500, pytest.param(2_500, marks=pytest.mark.slow)])
def test_registers_match_brute_force_for_any_initial_value(who: str, seeds: int) -> None:
    verdicts = {"linearizable": 0, "unknown": 0, "not-linearizable": 0}
    for seed in range(seeds):
        rng = random.Random(seed)
        values = list("abc")[: rng.randrange(1, 4)]
        lines = random_history(rng, rng.randrange(2, 9), rng.randrange(2, 5), values)
        verdict, detail = expected(lines, values)
        judgement = unstated(lines)
        assert judgement.verdict == verdict, seed
        if verdict == "not-linearizable":
            assert violation_positions(judgement) == [detail], seed
        else:
            assert judgement.first_values == ({'"x"': judgement.first_values['"x"']} if detail else {}), seed
            assert {value.strip('"') for value in judgement.first_values.get('"x"', ())} == (detail or set()), seed
        verdicts[verdict] += 1
    assert min(verdicts.values()) > seeds * 12 // 100, "all three occur"


def beginnings(records: list[objects.Record], empty: Any) -> list[Any]:
    """Return every prefix of every value in the history."""
    whole = [r["value"] for r in records if r["f"] in ("get", "put") and r["value"]]
    whole += [value for r in records if r["f"] == "cas" for value in r["value"] if value]
    found = {
        msgspec.json.encode(value[:length]): value[:length] for value in whole for length in range(1, len(value) + 1)
    }
    return [None, *found.values()]


@pytest.mark.parametrize("seeds", [400, pytest.param(1_200, marks=pytest.mark.slow)])
def test_appendable_objects_match_brute_force_for_any_initial_value(seeds: int) -> None:
    verdicts = {"linearizable": 0, "unknown": 0, "not-linearizable": 0}
    for seed in range(seeds):
        rng = random.Random(seed)
        empty: Any = rng.choice(["", []])
        store = Store(rng, empty, rng.choice([0, 0.3]))
        if rng.random() < 0.6:
            store.state = "<0>" if isinstance(empty, str) else [0]
        records = store.run(rng.randrange(2, 8), rng.randrange(2, 4))
        judgement = check_history(build_operations(read(objects.text(records))), initial=UNSTATED)
        firsts = beginnings(records, empty)
        if objects.linearizable(records, empty):
            wanted = "linearizable" if any(r["type"] == "ok" for r in records) else "unknown"
        else:
            wanted = (
                "unknown"
                if any(objects.linearizable(records, empty, first) for first in firsts)
                else "not-linearizable"
            )
            assert bool(judgement.first_values) == (wanted == "unknown"), seed
        assert judgement.verdict == wanted, seed
        if wanted == "not-linearizable":
            assert violation_positions(judgement) == [
                max(objects.first_inexplicable(records, empty, first) or 0 for first in firsts)
            ], seed
        verdicts[wanted] += 1
    assert min(verdicts.values()) > seeds // 40, verdicts


@pytest.mark.parametrize("seeds", [400, pytest.param(2_000, marks=pytest.mark.slow)])
def test_witness_proves_its_violation_from_its_initial_value(seeds: int) -> None:
    found = 0
    for seed in range(seeds):
        rng = random.Random(seed)
        operations = build_operations(
            entries(random_history(rng, rng.randrange(2, 12), rng.randrange(2, 6), list("abc")[: rng.randrange(1, 4)]))
        )
        for finding in check_history(operations, initial=UNSTATED).findings:
            assert proves(build_witness(finding, operations.by_key[finding.key])), seed
            found += 1
    assert found > seeds // 4
