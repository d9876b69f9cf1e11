"""The online checker on literal histories, against a brute-force checker, and at its limits."""

import random

import pytest
from hypothesis import event
from hypothesis import strategies as st

from cluster.check.live_checker import LiveChecker, check
from cluster.check.register import register
from cluster.core.errors import ProtocolError
from cluster.telemetry.history.history_line import HistoryLine
from tests.cluster.check.histories import (
    CorrectRegisters,
    first_inexplicable,
    history,
    linearizable,
    random_history,
    small_histories,
)
from tests.cluster.examples import given_examples

GOOD = {
    "absent at first": """
        1 invoke r
        1 ok     r -""",
    "read your write": """
        1 invoke w a
        1 ok     w a
        2 invoke r
        2 ok     r a""",
    "a write may take effect before it returns": """
        1 invoke w a
        2 invoke r
        2 ok     r a
        1 ok     w a""",
    "a read that overlaps may see either": """
        1 invoke w a
        1 ok     w a
        2 invoke w b
        3 invoke r
        3 ok     r a
        2 ok     w b""",
    "a hidden write is seen by an old reader": """
        3 invoke r
        1 invoke w a
        2 invoke w b
        1 ok     w a
        2 ok     w b
        3 ok     r a""",
    "an unknown write shows up late": """
        1 invoke w a
        1 info   w a
        2 invoke r
        2 ok     r -
        2 invoke r
        2 ok     r a""",
    "a chain of swaps": """
        1 invoke w a
        2 invoke c a b
        3 invoke c b c
        3 ok     c b c
        1 ok     w a
        2 ok     c a b""",
    "a refused swap constrains nothing": """
        1 invoke c a b
        1 fail   c a b
        2 invoke r
        2 ok     r -""",
    "a write hidden before an unknown one that feeds a swap": """
        1 invoke w a
        1 ok     w a
        9 invoke w a
        9 info   w a
        2 invoke w b
        3 invoke c a c
        3 ok     c a c
        2 ok     w b
        4 invoke r
        4 ok     r c""",
    "an unknown swap explains its result": """
        1 invoke w a
        1 ok     w a
        2 invoke c a b
        2 info   c a b
        3 invoke r
        3 ok     r b""",
}
# Each with the time (ms) of the first record that makes the history non-linearizable.
BAD = {
    "a value from nowhere": (
        """
        1 invoke r
        1 ok     r a""",
        2,
    ),
    "a stale read": (
        """
        1 invoke w a
        1 ok     w a
        1 invoke w b
        1 ok     w b
        2 invoke r
        2 ok     r a""",
        6,
    ),
    "a read goes back": (
        """
        1 invoke w a
        1 ok     w a
        2 invoke w b
        3 invoke r
        3 ok     r b
        3 invoke r
        3 ok     r a
        2 ok     w b""",
        7,
    ),
    "a lost write": (
        """
        1 invoke w a
        1 ok     w a
        2 invoke r
        2 ok     r -""",
        4,
    ),
    "a failed write is seen": (
        """
        1 invoke w a
        1 fail   w a
        2 invoke r
        2 ok     r a""",
        4,
    ),
    "a write that was seen fails": (
        """
        1 invoke w a
        2 invoke r
        2 ok     r a
        1 fail   w a""",
        4,
    ),
    "two swaps of one value": (
        """
        1 invoke w a
        1 ok     w a
        1 invoke c a b
        2 invoke c a c
        1 ok     c a b
        2 ok     c a c""",
        6,
    ),
    "an unknown write shows up twice": (
        """
        1 invoke w a
        1 info   w a
        2 invoke r
        2 ok     r a
        2 invoke w b
        2 ok     w b
        2 invoke r
        2 ok     r a""",
        8,
    ),
    "two readers disagree on the order": (
        """
        1 invoke w a
        2 invoke w b
        3 invoke r
        3 ok     r a
        3 invoke r
        3 ok     r b
        4 invoke r
        4 ok     r a
        1 ok     w a
        2 ok     w b""",
        8,
    ),
}


@pytest.mark.parametrize("name", GOOD)
def test_linearizable_histories(name: str) -> None:
    lines = history(GOOD[name])
    assert linearizable(lines), "the example itself is right"
    assert check(lines).state == "ok"


@pytest.mark.parametrize("name", BAD)
def test_violation_is_reported_at_the_exact_record(name: str) -> None:
    text, at_ms = BAD[name]
    lines = history(text)
    assert first_inexplicable(lines) == at_ms * 1_000, "the example itself is right"
    checker = check(lines)
    assert checker.state == "violated"
    assert [violation.at_us for violation in checker.violations] == [at_ms * 1_000]


@pytest.mark.exhaustive
@given_examples(ci=300, slow=1_500, lines=small_histories())
def test_verdict_and_failing_record_match_brute_force(lines: list[HistoryLine]) -> None:
    expected = first_inexplicable(lines)
    event("inexplicable" if expected else "explicable")
    checker = check(lines)
    assert [violation.at_us for violation in checker.violations] == ([expected] if expected else [])
    assert checker.state == ("violated" if expected else "ok")


@pytest.fixture(params=[None, 1, 3], ids=["every explanation", "one explanation", "few explanations"])
def room(request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch) -> int | None:
    """Set the number of configurations above which the burst search takes over."""
    if request.param is not None:
        monkeypatch.setattr(register, "HIGH_CONCURRENCY", -1)
        monkeypatch.setattr(register, "HIGH_CONCURRENCY_CONFIGS_MAX", request.param)
        monkeypatch.setattr(register, "HIGH_CONCURRENCY_STEPS_MAX", 4 * request.param)
    value: int | None = request.param
    return value


@pytest.mark.exhaustive
@pytest.mark.parametrize("seeds", [400, pytest.param(4_000, marks=pytest.mark.slow)])
def test_wider_histories_match_brute_force_with_any_strategy(room: int | None, seeds: int) -> None:
    """The histories are fixed, because few of them expose a subtle bug."""
    verdicts = {"ok": 0, "violated": 0}
    for seed in range(seeds):
        rng = random.Random(seed)
        lines = random_history(rng, rng.randrange(4, 13), rng.randrange(3, 7), list("abc")[: rng.randrange(1, 4)])
        checker = check(lines)
        verdicts[checker.state] += 1
        expected = first_inexplicable(lines)
        assert [violation.at_us for violation in checker.violations] == ([expected] if expected else []), seed
    assert min(verdicts.values()) > seeds // 10, "both verdicts occur"


def test_indeterminate_write_stays_pending_after_a_burst(room: int | None) -> None:
    """An isolated read after a burst does not settle the value while a write is indeterminate."""
    lines = history("""
        1 invoke w a
        9 invoke w late
        2 invoke w b
        3 invoke c b d
        4 invoke c a b
        9 info   w late
        1 ok     w a
        4 ok     c a b
        3 ok     c b d
        2 ok     w b
        5 invoke r
        5 ok     r b
        5 invoke r
        5 ok     r late
    """)
    assert linearizable(lines)
    assert check(lines).state == "ok"
    lines[-1] = HistoryLine(5, "ok", "read", "x", ("a",), lines[-1].at_us, "n1")
    assert check(lines).state == "violated"


@given_examples(ci=200, slow=600, lines=small_histories(), allowed=st.sampled_from([1, 3, 10]))
def test_verdict_is_correct_at_low_limits(lines: list[HistoryLine], allowed: int) -> None:
    """With very low configuration limits, the burst search takes over and gives the same verdict."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(register, "HIGH_CONCURRENCY", -1)
        patch.setattr(register, "HIGH_CONCURRENCY_CONFIGS_MAX", allowed)
        patch.setattr(register, "HIGH_CONCURRENCY_STEPS_MAX", allowed)
        checker = check(lines)
    expected = first_inexplicable(lines)
    event(checker.state)
    assert [violation.at_us for violation in checker.violations] == ([expected] if expected else [])


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("clients", "keys", "unknown"), [(4, 6, 0.0), (4, 1, 0.05), (8, 1, 0.05), (16, 1, 0.0), (16, 3, 0.02)]
)
def test_long_valid_history_passes_and_a_corrupted_read_is_found(clients: int, keys: int, unknown: float) -> None:
    lines = CorrectRegisters(7, clients, keys, unknown).run(1_500)
    checker = check(lines)
    assert checker.state == "ok", checker.evidence
    # Every write is checked, including rejected ones; reads that returned nothing constrain nothing.
    assert checker.checked == sum(line.kind == "ok" or (line.kind != "invoke" and line.f != "read") for line in lines)
    middle = next(n for n, line in enumerate(lines) if n > len(lines) // 2 and line.kind == "ok" and line.f == "read")
    read = lines[middle]
    lie = next(line.value for line in lines if line.kind == "ok" and line.f == "write" and line.key == read.key)
    lines[middle] = HistoryLine(read.process, "ok", "read", read.key, lie, read.at_us, read.node)
    assert check(lines).state == "violated"


def test_violation_is_reported_immediately_when_nothing_is_pending() -> None:
    checker = LiveChecker()
    completed_at = [checker.feed(line) for line in history(BAD["a stale read"][0])]
    assert [violation is not None for violation in completed_at] == [False] * 5 + [True]


def test_witness_is_the_shortest_prefix_with_times_processes_and_replicas() -> None:
    lines = history("""
        1 invoke w old
        1 ok     w old
        1 invoke w a
        2 invoke w b
        1 ok     w a
        2 ok     w b
        4 invoke w later
        3 invoke r
        3 ok     r old
        4 ok     w later
    """)
    (violation,) = check(lines).violations
    assert violation.evidence == "x: no linearizable order exists for read 'old' by process 3 at n1"
    assert violation.witness == (
        "(1 earlier operation on x)",
        "0.003000–0.005000  write 'a' by process 1  n2  ok",
        "0.004000–0.006000  write 'b' by process 2  n3  ok",
        "0.007000–…  write 'later' by process 4  n2  open",
        "0.008000–0.009000  read 'old' by process 3  n1  ok  ← not linearizable",
    )


def test_verdict_waits_for_pending_reads_and_names_the_earlier_record() -> None:
    checker = LiveChecker()
    *lines, last = history("""
        1 invoke w a
        1 ok     w a
        9 invoke r
        2 invoke r
        2 ok     r nonsense
        9 ok     r a
    """)
    assert [checker.feed(line) for line in lines] == [None] * 5
    assert (checker.state, sum(len(key.buffered) for key in checker._keys.values())) == ("ok", 3)
    violation = checker.feed(last)
    assert violation is not None
    assert violation.at_us == 5_000


def test_completion_without_invocation_is_ignored() -> None:
    assert check(history("1 ok r a\n1 invoke r\n1 ok r -\n1 ok r a")).state == "ok"


def test_overlapping_operations_of_one_process_make_the_key_unknown() -> None:
    assert check(history("1 invoke w a\n1 invoke w b")).state == "unknown"


@pytest.mark.parametrize(("f", "value"), [("write", ()), ("cas", ("a",)), ("append", ("a",)), ("read", ("a", "b"))])
def test_non_register_operation_is_rejected(f: str, value: tuple[str, ...]) -> None:
    with pytest.raises(ProtocolError):
        LiveChecker().feed(HistoryLine(1, "invoke", f, "x", value, 1, "n1"))
