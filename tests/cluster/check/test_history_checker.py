"""The offline checker against brute-force checkers, on hard histories, and at its limits."""

import random
from typing import Any

import msgspec
import pytest
from hypothesis import event
from hypothesis import strategies as st

from cluster.check import history_checker
from cluster.check.formats import read
from cluster.check.formats.entry import HistoryEntry, Malformed
from cluster.check.history_checker import HistoryResult, check_history
from cluster.check.operations import build_operations
from cluster.check.register import (
    excerpt,
    indexed_history,
    key_checker,
    key_search,
    linearization_graph,
    register,
    register_checker,
    violation_locator,
)
from cluster.check.register.bounds import Bounds
from cluster.check.register.linearization_graph import LinearizationGraph
from cluster.check.register.look_ahead import LookAhead
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check import histories, objects
from tests.cluster.check.histories import CorrectRegisters, concurrent_history, random_history, small_histories
from tests.cluster.check.objects import Record, Store
from tests.cluster.examples import given_examples
from tests.marks import interpreted

pytestmark = pytest.mark.exhaustive


def entries(lines: list[HistoryLine]) -> list[HistoryEntry]:
    def value(line: HistoryLine) -> Any:
        return line.value if line.f == "cas" else line.value[0] if line.value else None

    return [
        HistoryEntry(
            line=n, kind=line.kind, process=str(line.process), f=line.f, value=value(line), key=line.key, node=line.node
        )
        for n, line in enumerate(lines, 1)
    ]


def check_lines(lines: list[HistoryLine], steps: int = history_checker.STEPS_MAX) -> HistoryResult:
    return check_history(build_operations(entries(lines)), steps)


def check_records(records: list[Record], steps: int = history_checker.STEPS_MAX) -> HistoryResult:
    return check_history(build_operations(read(objects.text(records))), steps)


def violation_positions(result: HistoryResult) -> list[int]:
    return [finding.place for finding in result.findings]


@pytest.fixture
def step_by_step(monkeypatch: pytest.MonkeyPatch) -> None:
    """Disable the fast test for distinct values, so that every history reaches the full checkers."""
    monkeypatch.setattr(key_checker, "prove_linearizable", lambda operations, start: False)


@pytest.fixture(params=["quick", "approximate", "search"])
def who(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch, step_by_step: None) -> str:
    """Select the register checker (also with aggressive pruning) or the depth-first search, which must agree."""
    if request.param == "approximate":
        for name in ("APPROXIMATE_CONFIGS_MAX", "APPROXIMATE_INDETERMINATE_MAX"):
            monkeypatch.setattr(register, name, 1)
    if request.param == "search":
        monkeypatch.setattr(
            key_checker.RegisterChecker, "advance", lambda self, steps: setattr(self, "verdict", "unknown")
        )
    return str(request.param)


# ---- agreement with brute force --------------------------------------------------------------------------------------


@given_examples(ci=200, slow=600, lines=small_histories())
def test_registers_match_brute_force(lines: list[HistoryLine]) -> None:
    result = check_lines(lines)
    expected = histories.first_inexplicable(lines)
    event(result.verdict)
    assert violation_positions(result) == ([expected // 1_000] if expected else [])
    answered = any(line.kind == "ok" for line in lines)
    assert result.verdict == ("not-linearizable" if expected else "linearizable" if answered else "unknown")


@pytest.mark.parametrize("seeds", [300, pytest.param(1_500, marks=pytest.mark.slow)])
def test_wider_register_histories_match_brute_force(who: str, seeds: int) -> None:
    found = 0
    for seed in range(seeds):
        rng = random.Random(seed)
        lines = random_history(rng, rng.randrange(4, 13), rng.randrange(3, 7), list("abc")[: rng.randrange(1, 4)])
        expected = histories.first_inexplicable(lines)
        found += expected is not None
        assert violation_positions(check_lines(lines)) == ([expected // 1_000] if expected else []), seed
    assert seeds // 10 < found < seeds * 9 // 10, "both verdicts occur"


def scattered_objects(rng: random.Random) -> tuple[list[Record], Any]:
    empty: Any = rng.choice(["", []])
    return Store(rng, empty, rng.choice([0, 0.3, 0.6])).run(rng.randrange(3, 10), rng.randrange(2, 5)), empty


@given_examples(ci=100, slow=400, seed=st.integers(0, 2**32))
def test_appendable_objects_match_brute_force(seed: int) -> None:
    records, empty = scattered_objects(random.Random(seed))
    result = check_records(records)
    expected = objects.first_inexplicable(records, empty)
    event(result.verdict)
    assert violation_positions(result) == ([expected] if expected else [])


@pytest.mark.parametrize("seeds", [500, pytest.param(2_000, marks=pytest.mark.slow)])
def test_appendable_objects_match_brute_force_on_fixed_seeds(seeds: int) -> None:
    """The histories are fixed, because few of them expose a bug in a single pruning rule."""
    found = 0
    for seed in range(seeds):
        records, empty = scattered_objects(random.Random(seed))
        expected = objects.first_inexplicable(records, empty)
        found += expected is not None
        assert violation_positions(check_records(records)) == ([expected] if expected else []), seed
    assert found > seeds // 20


@pytest.mark.parametrize(("owner", "weakened"), [(LinearizationGraph, "_is_unobservable"), (LookAhead, "is_viable")])
def test_pruning_does_not_change_the_verdict(owner: type, weakened: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(owner, weakened, lambda self, *_: weakened == "is_viable")
    for seed in range(300):
        records, empty = scattered_objects(random.Random(seed))
        expected = objects.first_inexplicable(records, empty)
        assert violation_positions(check_records(records)) == ([expected] if expected else []), seed


@interpreted
@pytest.mark.parametrize(
    ("owner", "broken", "planted"),
    [
        (LinearizationGraph, "_is_unobservable", lambda self, state, first: state is not None),
        (LookAhead, "is_viable", lambda self, node: node[0] is None),
    ],
)
def test_unsound_pruning_is_detected(owner: type, broken: str, planted: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(owner, broken, planted)
    wrong = 0
    for seed in range(300):
        records, empty = scattered_objects(random.Random(seed))
        expected = objects.first_inexplicable(records, empty)
        wrong += violation_positions(check_records(records)) != ([expected] if expected else [])
    assert wrong > 0


# ---- literal key-value histories -------------------------------------------------------------------------------------


def kv(text: str) -> HistoryResult:
    """Parse one `process kind f value` record per line, all on one key."""
    records = []
    for line in text.strip().splitlines():
        process, kind, f, *value = line.split(None, 3)
        records.append(
            f'{{"type": "{kind}", "process": {process}, "f": "{f}", "key": "k", '
            f'"value": {value[0] if value else "null"}}}'
        )
    return check_history(build_operations(read("\n".join(records))))


GOOD_KV = {
    "absent is empty text": (
        '1 invoke append "a"\n2 invoke get\n2 ok get ""\n1 ok append "a"\n2 invoke get\n2 ok get "a"'
    ),
    "absent is an empty list": (
        "1 invoke append 1\n2 invoke get\n2 ok get []\n1 ok append 1\n2 invoke get\n2 ok get [1]"
    ),
    "two orders": (
        '1 invoke append "a"\n2 invoke append "b"\n2 ok append "b"\n1 ok append "a"\n1 invoke get\n1 ok get "ba"'
    ),
    "a put hides an append": (
        '1 invoke append "a"\n2 invoke put "b"\n2 ok put "b"\n1 ok append "a"\n1 invoke get\n1 ok get "b"'
    ),
    "an unknown append shows up late": (
        '1 invoke append "a"\n1 info append\n2 invoke get\n2 ok get\n2 invoke get\n2 ok get "a"'
    ),
    "a store that answers empty text for absent": '1 invoke get\n1 ok get ""\n1 invoke put "a"\n1 ok put "a"',
    "deleted": '1 invoke put "a"\n1 ok put "a"\n1 invoke delete\n1 ok delete\n1 invoke get\n1 ok get null',
    "swapped on a list": (
        "1 invoke append 1\n1 ok append 1\n1 invoke cas [[1], [7]]\n1 ok cas [[1], [7]]\n1 invoke get\n1 ok get [7]"
    ),
    "quotes within": (
        '1 invoke append "\\""\n1 ok append "\\""\n1 invoke append "é"\n1 ok append "é"\n1 invoke get\n1 ok get "\\"é"'
    ),
}
BAD_KV = {
    "an append is lost": (
        '1 invoke append "a"\n1 ok append "a"\n1 invoke append "b"\n1 ok append "b"\n1 invoke get\n1 ok get "b"'
    ),
    "an append happens twice": '1 invoke append "a"\n1 ok append "a"\n1 invoke get\n1 ok get "aa"',
    "a failed append is seen": "1 invoke append 1\n1 fail append 1\n1 invoke get\n1 ok get [1]",
    "elements run together": (
        "1 invoke append 1\n1 ok append 1\n1 invoke append 2\n1 ok append 2\n1 invoke get\n1 ok get [12]"
    ),
    "numbers are not text": '1 invoke put "1"\n1 ok put "1"\n2 invoke put 1\n2 ok put 1\n1 invoke get\n1 ok get "1"',
    "empty text was written and is gone": '1 invoke put ""\n1 ok put ""\n1 invoke get\n1 ok get null',
    "undeleted": '1 invoke put "a"\n1 ok put "a"\n1 invoke delete\n1 ok delete\n1 invoke get\n1 ok get "a"',
}


@pytest.mark.parametrize("name", GOOD_KV)
def test_linearizable_objects(name: str) -> None:
    assert kv(GOOD_KV[name]).verdict == "linearizable"


@pytest.mark.parametrize("name", BAD_KV)
def test_non_linearizable_objects(name: str) -> None:
    result = kv(BAD_KV[name])
    assert result.verdict == "not-linearizable"
    assert violation_positions(result) == [len(BAD_KV[name].splitlines())]


@pytest.mark.parametrize(
    "text",
    [
        "1 invoke append 1\n1 ok append 1\n2 invoke put 5",
        '1 invoke append "a"\n2 invoke append 1\n3 invoke get\n3 ok get "a"',
    ],
)
def test_impossible_values_are_malformed(text: str) -> None:
    with pytest.raises(Malformed, match="expected a list"):
        kv(text)


# ---- hard histories, in steps ---------------------------------------------------------------------------------------


@pytest.mark.usefixtures("step_by_step")
@pytest.mark.parametrize("shares", [(1, 1, 0), (1, 1, 1), (2, 1, 4)])
@pytest.mark.parametrize("values", [[], list("01234")], ids=["unique", "few"])
def test_150_concurrent_operations(shares: tuple[float, float, float], values: list[str]) -> None:
    for seed in range(3):
        lines = concurrent_history(random.Random(seed), 150, shares, values)
        result = check_lines(lines)
        assert (result.verdict, result.steps < 10_000) == ("linearizable", True), seed


PUT_APPEND_GET = "get get put append append append"


@pytest.mark.usefixtures("step_by_step")
def test_step_count_is_independent_of_value_names() -> None:
    """The steps therefore do not depend on hash order either."""
    lines = CorrectRegisters(seed=3, clients=12, keys=1, unknown=0.05).run(600)
    steps = set()
    for prefix in "abcdefgh":
        renamed = [
            msgspec.structs.replace(line, value=tuple(value and prefix + value for value in line.value))
            for line in lines
        ]
        result = check_lines(renamed)
        assert result.verdict == "linearizable"
        steps.add(result.steps)
    assert len(steps) == 1, steps


@pytest.mark.parametrize("clients", [5, 10, 30])
def test_long_append_histories_take_few_steps(clients: int) -> None:
    """Without look-ahead, a depth-first search is infeasible after a few hundred operations."""
    records = Store(random.Random(1), "", 0, PUT_APPEND_GET, repeats=0).run(1_000, clients, unknown=0.0)
    result = check_records(records)
    assert (result.verdict, result.steps < 10_000) == ("linearizable", True), result.steps
    middle = next(n for n, r in enumerate(records) if n > len(records) // 2 and r["type"] == "ok" and r["f"] == "get")
    records[middle] = {**records[middle], "value": "<never>"}
    result = check_records(records)
    assert (result.verdict, violation_positions(result), result.steps < 10_000) == (
        "not-linearizable",
        [middle + 1],
        True,
    )


def test_ten_thousand_operations_on_two_hundred_registers() -> None:
    lines = CorrectRegisters(5, 20, 200, unknown=0.01).run(10_000)
    assert check_lines(lines).verdict == "linearizable"
    reads = [n for n, line in enumerate(lines) if line.kind == "ok" and line.f == "read" and n > 15_000]
    key = lines[reads[0]].key
    old = next(line.value for line in lines if line.kind == "ok" and line.f == "write" and line.key == key)
    lines[reads[0]] = HistoryLine(lines[reads[0]].process, "ok", "read", key, old, 0, "n1")
    result = check_lines(lines)
    assert violation_positions(result) == [reads[0] + 1]
    assert result.findings[0].key == f'"{key}"'


@pytest.mark.usefixtures("step_by_step")
def test_indeterminate_writes_do_not_compound_the_cost() -> None:
    """Each write could take effect at any time, but most are never observed and the rest only briefly."""
    per_operation = []
    for operations in (2_000, 20_000):
        lines = CorrectRegisters(5, 8, 1, unknown=0.1).run(operations)
        result = check_lines(lines)
        assert result.verdict == "linearizable"
        per_operation.append(result.steps / operations)
    assert per_operation[1] < 1.5 * per_operation[0], per_operation


def test_indeterminate_writes_of_few_values_do_not_compound_the_cost() -> None:
    """Any of the writes may be the source of any later read."""
    per_operation = []
    for operations in (2_000, 20_000):
        lines = CorrectRegisters(5, 6, 1, unknown=0.02, values=5).run(operations)
        result = check_lines(lines)
        assert result.verdict == "linearizable"
        per_operation.append(result.steps / operations)
    assert per_operation[1] < 1.5 * per_operation[0], per_operation


@pytest.mark.usefixtures("step_by_step")
@pytest.mark.parametrize("seeds", [1, pytest.param(6, marks=pytest.mark.slow)])
def test_long_history_with_indeterminate_writes_is_checked_by_excerpts(
    monkeypatch: pytest.MonkeyPatch, seeds: int
) -> None:
    """Any indeterminate write may be the source of a later read, so an exhaustive search never finishes."""
    monkeypatch.setattr(key_checker.RegisterChecker, "advance", lambda self, steps: setattr(self, "verdict", "unknown"))
    for seed in range(seeds):
        lines = CorrectRegisters(seed, 6, 1, unknown=0.01).run(2_000)
        good = check_lines(lines)
        reads = [n for n, line in enumerate(lines) if n > 3_600 and line.kind == "ok" and line.f == "read"]
        old = next(line.value for line in lines if line.kind == "ok" and line.f == "write")
        lines[reads[0]] = HistoryLine(lines[reads[0]].process, "ok", "read", lines[reads[0]].key, old, 0, "n1")
        assert (good.verdict, violation_positions(check_lines(lines))) == ("linearizable", [reads[0] + 1]), seed


@pytest.mark.usefixtures("step_by_step")
@interpreted
@pytest.mark.parametrize("size", [1, 3, 6])
@pytest.mark.parametrize("seeds", [150, pytest.param(1_000, marks=pytest.mark.slow)])
def test_excerpts_cause_no_false_verdict(size: int, monkeypatch: pytest.MonkeyPatch, seeds: int) -> None:
    """Treat every history as long and every search as stuck, so that excerpts are always used."""
    monkeypatch.setattr(key_checker.RegisterChecker, "advance", lambda self, steps: setattr(self, "verdict", "unknown"))
    monkeypatch.setattr(violation_locator, "_SHORT_HISTORY_OPERATIONS_MAX", 0)
    monkeypatch.setattr(violation_locator, "_EXCERPT_OPERATIONS", size)
    monkeypatch.setattr(key_search, "_BLOCKED_CALLS_BEFORE_PROBE", 1)
    monkeypatch.setattr(history_checker, "SLICE_STEPS", 1)
    monkeypatch.setattr(linearization_graph, "_SLICE_STEPS", 1)
    monkeypatch.setattr(excerpt, "_PRECEDING_OPERATIONS_KEPT", 2 * size)
    for seed in range(202_000, 202_000 + seeds):
        rng = random.Random(seed)
        values = list("abc")[: rng.randrange(1, 4)]
        lines = random_history(rng, rng.randrange(4, 13), rng.randrange(2, 5), values)
        assert bool(check_lines(lines).findings) == (histories.first_inexplicable(lines) is not None), seed


# ---- bounds ---------------------------------------------------------------------------------------------------------


def hard(key: str) -> list[Record]:
    """Build concurrent appends of even length and a read of odd length, which forces trying every subset."""
    fs = [{"process": f"{key}{n}", "f": "append", "key": key, "value": "aaaa"[: 2 + 2 * (n % 2)]} for n in range(24)]
    reader = {"process": f"{key}r", "f": "get", "key": key}
    seen = 71 * "a"
    return [{**f, "type": kind} for kind in ("invoke", "ok") for f in fs] + [
        {**reader, "type": "invoke", "value": None},
        {**reader, "type": "ok", "value": seen},
    ]


def stale(key: str) -> list[Record]:
    def did(f: str, value: Any) -> list[Record]:
        return [{"process": key, "type": kind, "f": f, "key": key, "value": value} for kind in ("invoke", "ok")]

    return [*did("put", "old"), *did("append", "!"), *did("get", "old")]


def test_reaching_a_limit_gives_unknown_with_a_reason() -> None:
    result = check_records(hard("h"), steps=300)
    assert (result.verdict, result.findings) == ("unknown", ())
    assert result.undecided == {'"h"': "search limit of 300 steps reached"}
    assert result.steps < 300 + 2 * history_checker.SLICE_STEPS


def test_hard_key_does_not_hide_a_violation_on_another() -> None:
    hard_first = [*hard("h"), *[record for n in range(20) for record in stale(f"k{n}")]]
    result = check_records(hard_first, steps=50_000)
    assert result.verdict == "not-linearizable"
    assert '"k7"' in [finding.key for finding in result.findings]
    assert result.steps < 20 * history_checker.SLICE_STEPS, "the hard key had its turns, and no more"


def test_hard_register_falls_back_to_search(monkeypatch: pytest.MonkeyPatch) -> None:
    from cluster.check.register import burst

    for name, value in (
        ("HIGH_CONCURRENCY", -1),
        ("HIGH_CONCURRENCY_CONFIGS_MAX", 1),
        ("HIGH_CONCURRENCY_STEPS_MAX", 1),
    ):
        monkeypatch.setattr(register, name, value)
    monkeypatch.setattr(burst, "SEARCH_STEPS_MAX", 1)
    search_started = 0
    for seed in range(300):
        rng = random.Random(seed)
        lines = random_history(rng, 12, 6, list("ab"))
        expected = histories.first_inexplicable(lines)
        cases = [key_checker.KeyChecker("x", build_operations(entries(lines)).by_key['"x"'])]
        history_checker._run_round_robin(cases, 10_000)
        search_started += cases[0].uses_search
        assert cases[0].result.verdict == ("violated" if expected else "ok"), seed
    assert search_started > 20


@pytest.mark.parametrize("records_max", [1, 2, 3])
def test_search_takes_over_when_the_burst_buffer_fills(monkeypatch, records_max):
    """The record that fills the buffer may be an invocation or a completion."""
    monkeypatch.setattr(register, "CONFIGS_MAX", 0)
    monkeypatch.setattr(register_checker, "_BOUNDS_OF_FINISHED_HISTORY", Bounds(buffered_records_max=records_max))
    for seed in range(200):
        lines = random_history(random.Random(seed), 10, 4, list("ab"))
        assert bool(check_lines(lines).findings) != histories.linearizable(lines), seed


def test_too_many_overlaps_give_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(indexed_history, "OVERLAPS_MAX", 100)
    result = check_records(hard("h"))
    assert (result.verdict, result.undecided) == ("unknown", {'"h"': "too many operations overlap"})


@pytest.mark.parametrize(
    "text",
    ["", '{"type": "invoke", "process": 1, "f": "read"}', '{"type": "info", "process": "nemesis", "f": "start"}'],
)
def test_history_without_completions_is_unknown(text: str) -> None:
    assert check_history(build_operations(read(text))).verdict == "unknown"
