"""However a log is prefixed, cluttered, divided into subtests and framed, it keeps its verdict or says why not."""

import json
import random
from collections import Counter

import pytest

from cluster.telemetry.verdict import Verdict
from cluster.user_systems.logs.checking import check_log
from tests.cluster.check.states.test_agreement import CORRECT_PATH, FAILURES, PROGRAMS
from tests.cluster.check.states.traces import generate, load_raft
from tests.cluster.user_systems.logs.lines import election, frame
from tests.marks import slow_except

pytestmark = pytest.mark.exhaustive

# A log does not show whether a vote was sent, so a vote that a restart loses is only a warning.
BUGS = sorted(FAILURES.keys() - {"forgotten-vote"})
LOGGER_PREFIXES = ("", "2026/01/05 10:00:00 ", "    raft.go:12: ", "\x1b[32mDEBUG\x1b[0m ", "no line break")
SERVICE_PREFIXES = ("", "", "2026-01-05T10:00:00.1234567Z ", "raft-1  | ", "test\tRun\t2026-01-05T10:00:00.1Z ")
CLUTTER = (
    "",
    "S1 -> S2 AppendEntries FAIL",
    "ok 3 replies",
    "recovered from panic: no leader",
    "helper: exit status 1",
    '{"Action": "invoke", "type": "rpc"}',
    "    config.go:40: disconnecting 2",
    "état ✓ [bold]",
)


def list_states(turns, run, **extra):
    starts = Counter()
    lines = []
    for turn in turns:
        starts[turn.node] += turn.cause == "start"
        update = {"faultline_id": turn.node, "faultline_instance": f"{run}.{starts[turn.node]}", **turn.state, **extra}
        lines.append(f"faultline-state {json.dumps(update)}")
    return lines


def interleave(rng, *streams):
    turns = [iterator for stream in streams for iterator in [iter(stream)] * len(stream)]
    rng.shuffle(turns)
    return [next(iterator) for iterator in turns]


def add_subtests(rng, name, lines):
    """Let subtests share the nodes of the test `name`."""
    lines = list(lines)
    for position in sorted(rng.sample(range(1, len(lines)), rng.choice((0, 1, 3, 20))), reverse=True):
        lines.insert(position, f"=== RUN   {name}/part{position}")
    return [f"=== RUN   {name}", *lines]


def arrange(rng, layout, traces):
    """Return the output of a process that runs two clusters."""
    is_labelled = layout == "labelled"
    names = ("TestA", "TestB")
    runs = ("same", "same") if layout == "reused instances" else names
    one, two = (
        list_states(turns, run, **({"faultline_test": run} if is_labelled else {}))
        for turns, run in zip(traces, runs, strict=True)
    )
    results = [f"--- PASS: {name} (1.00s)" for name in names]
    if layout == "subtests":
        subtests = [*add_subtests(rng, "TestA/a", one), *add_subtests(rng, "TestA/b", two)]
        return ["=== RUN   TestA", *subtests, results[0]]
    if layout == "parallel" or is_labelled:
        pauses = [f"=== {verb} {name}" for name in names for verb in ("RUN", "PAUSE")]
        return [*pauses, *interleave(rng, ["=== CONT  TestA", *one, results[0]], ["=== CONT  TestB", *two, results[1]])]
    return [*add_subtests(rng, "TestA", one), results[0], *add_subtests(rng, "TestB", two), results[1]]


def disguise(rng, lines):
    prefix = rng.choice(LOGGER_PREFIXES)
    lines = [prefix + line if line.startswith("faultline") else line for line in lines]
    lines = [*interleave(rng, lines, rng.choices(CLUTTER, k=30)), "PASS", "ok  \traft\t2.001s"]
    other_package = ["=== RUN   TestA", *election(), "--- PASS: TestA (0.10s)", "ok  \tkv\t0.101s"]
    if rng.random() < 0.5:
        lines = interleave(rng, frame(lines, width=rng.choice((100, 1024))), frame(other_package, "kv"))
    else:
        lines += other_package
    prefix = rng.choice(SERVICE_PREFIXES)
    ending = rng.choice(("\n", "\r\n"))
    return [f"{prefix}{line}{ending}" for line in lines]


def check_layouts(turns, seeds, expected):
    correct = load_raft(CORRECT_PATH)
    verdicts = Counter()
    for seed in seeds:
        rng = random.Random(seed)
        traces = [turns, generate(correct, rng.choice((3, 5)), rng.randrange(1_000))]
        rng.shuffle(traces)
        for layout in ("tests", "subtests", "reused instances", "labelled", "parallel"):
            report = check_log("log", disguise(rng, arrange(rng, layout, traces)))
            verdict, _ = report.decide(is_strict=False)
            verdicts[verdict] += 1
            assert verdict == expected or (verdict == Verdict.UNKNOWN and report.doubt), (seed, layout)
            assert report.state_line_count + report.ignored.total() == sum(map(len, traces)) + len(election())
            assert (report.failed_count, report.mistake) == (0, None), (seed, layout)
    assert verdicts[expected] > verdicts[Verdict.UNKNOWN]  # a reader that always doubts would be useless


@pytest.mark.parametrize("count", [2, pytest.param(20, marks=pytest.mark.slow)])
@pytest.mark.parametrize("name", slow_except(BUGS, ["double-vote", "late-append", "unchecked-term"]))
def test_log_with_a_violation_never_passes(name, count, tmp_path):
    bug = PROGRAMS[name]
    turns = generate(load_raft(bug.write_program(tmp_path)), bug.nodes, FAILURES[name][0])
    check_layouts(turns, [f"{name} {number}" for number in range(count)], Verdict.VIOLATION)


@pytest.mark.parametrize("count", [2, pytest.param(20, marks=pytest.mark.slow)])
@pytest.mark.parametrize("seed", slow_except(range(6), [0, 1]))
def test_correct_log_is_never_a_violation(seed, count):
    turns = generate(load_raft(CORRECT_PATH), 3, seed)
    check_layouts(turns, [f"{seed} {number}" for number in range(count)], Verdict.PASS)
