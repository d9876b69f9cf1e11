"""Unit tests of the gossip-storm oracle on synthetic records."""

from pathlib import Path

import pytest

from scenarios.records.outcome import Outcome
from tests.scenarios.synthetic_runs import judged, run_dir

pytestmark = pytest.mark.exhaustive

S = 1_000_000_000
NODES = [f"n{number}" for number in range(1, 51)]
CLIENTS = ("c1", "c2", "c3", "c4")
# Every range moved to the previous node; the first node's range moved twice.
ACTUAL_OWNERS = [
    NODES[-2],
    *NODES[:-1],
]
LAST_MOVE_S = 10.0
OWNERS_BY_STATE = {"true": ACTUAL_OWNERS, "old": [NODES[0], *ACTUAL_OWNERS[1:]]}


def ledger(converged_s: float | None, until_s: float = 28.0, stale_node: str = "n7", moves: int = 51) -> list[dict]:
    """Build map samples every 250 ms. `stale_node` stays stale until `converged_s` after the last move."""
    ranges = [
        (0, NODES[-1]),
        *((number, NODES[number - 1]) for number in range(1, 49)),
        (49, NODES[-2]),
        (0, NODES[-2]),
    ]
    lines: list[dict] = [
        {
            "kind": "moved",
            "range": range_,
            "owner": owner,
            "epoch": epoch,
            "mono_ns": round((LAST_MOVE_S - (len(ranges) - epoch) / 10) * S),
        }
        for epoch, (range_, owner) in enumerate(ranges[:moves], 1)
    ]
    for sample in range(1, round(until_s * 4) + 1):
        after_s = sample / 4
        for node in NODES:
            kind = "old" if node == stale_node and (converged_s is None or after_s < converged_s) else "true"
            read = {"look": sample, "node": node, "owners": " ".join(OWNERS_BY_STATE[kind])}
            lines.append({"kind": "map", **read, "mono_ns": round((LAST_MOVE_S + after_s) * S)})
        if converged_s is not None and after_s >= converged_s:
            break
    return lines


def supervisor_log(restarted: int = 50, down: str = "") -> list[dict]:
    lines: list[dict] = [{"process": node, "event": "started", "mono_ns": 0} for node in NODES]
    for node in NODES[:restarted]:
        lines.append({"process": node, "event": "exited", "status": -9, "mono_ns": 5 * S})
        lines.append({"process": node, "event": "started", "mono_ns": 5 * S + 1})
    return lines + ([{"process": down, "event": "exited", "status": -9, "mono_ns": 11 * S}] if down else [])


def history(responses: int = 100, lost_s: float = 0.0) -> list[dict]:
    """Build a client history. `lost_s` is the time after the last move of a request that finds no owner."""
    lines: list[dict] = []
    for index in range(1, responses + 2):
        lost = index > responses
        if lost and not lost_s:
            continue
        at_ns = round((LAST_MOVE_S + (lost_s if lost else 0)) * S)
        begun = {"process": "c1", "index": index, "f": "get", "time": at_ns, "value": {"slot": index}}
        value = {"slot": index, "hops": 5 if lost else 0}
        lines += [
            {**begun, "type": "invoke"},
            {**begun, "type": "fail" if lost else "ok", "time": at_ns + 1, "value": value},
        ]
    return lines


def run(
    root: Path,
    rollout_ledger: list[dict],
    supervisor: list[dict] | None = None,
    client_history: list[dict] | None = None,
) -> Outcome:
    histories = {f"history_{client}": history() for client in CLIENTS}
    records = {
        "supervisor": supervisor_log() if supervisor is None else supervisor,
        **histories,
        **({} if client_history is None else {"history_c1": client_history}),
    }
    return judged(run_dir(root, "gossip-storm", "broken", {}, [], ledger_rollout=rollout_ledger, **records))


def test_each_second_beyond_two_counts(tmp_path: Path) -> None:
    outcome = run(tmp_path, ledger(16.5))
    assert (outcome.verdict, outcome.violations.by_rule) == ("FAIL", {"old_maps": 15})
    assert (outcome.metrics["converged_s"], outcome.metrics["rounds"]) == (16.5, 165)
    assert (
        outcome.violations.evidence[0].text
        == "1 of 50 slot maps is stale or missing in second 1 past the convergence deadline"
    )


@pytest.mark.parametrize(("converged_s", "verdict"), [(0.5, "PASS"), (2.0, "PASS"), (2.25, "FAIL")])
def test_two_seconds_are_allowed(tmp_path: Path, converged_s: float, verdict: str) -> None:
    assert run(tmp_path, ledger(converged_s)).verdict == verdict


def test_maps_that_never_converge_are_late_until_the_last_sample(tmp_path: Path) -> None:
    assert run(tmp_path / "long", ledger(None, until_s=12)).violations.count == 10
    assert run(tmp_path / "short", ledger(None, until_s=1)).verdict == "VACUOUS"


def test_identical_but_stale_maps_are_not_converged(tmp_path: Path) -> None:
    rollout_ledger = [
        {**line, "owners": " ".join(OWNERS_BY_STATE["old"])} if line["kind"] == "map" else line for line in ledger(6)
    ]
    assert run(tmp_path, rollout_ledger).verdict == "FAIL"


@pytest.mark.parametrize("converged_s", [5.0, None])
def test_last_violation_names_the_last_stale_node(tmp_path: Path, converged_s: float | None) -> None:
    evidence = run(tmp_path, ledger(converged_s, until_s=6.0, stale_node="n31")).violations.evidence
    assert [violation.subjects for violation in evidence if violation.subjects] == [("n31",)]


@pytest.mark.parametrize(("after_s", "count"), [(1.5, 0), (2.5, 1)])
def test_redirect_counts_as_impact_only_after_the_deadline(tmp_path: Path, after_s: float, count: int) -> None:
    *earlier, last = history(lost_s=after_s)
    outcome = run(tmp_path, ledger(5.0), client_history=[*earlier, last | {"type": "ok"}])
    assert outcome.metrics["redirected_after_deadline"] == count


def test_lost_request_counts_only_after_the_deadline(tmp_path: Path) -> None:
    assert run(tmp_path / "late", ledger(1), client_history=history(lost_s=2.5)).violations.by_rule == {
        "lost_request": 1
    }
    assert run(tmp_path / "early", ledger(1), client_history=history(lost_s=1.5)).verdict == "PASS"


@pytest.mark.parametrize(
    ("supervisor", "rollout_ledger", "client_history"),
    [
        (supervisor_log(restarted=49), ledger(1), None),
        (supervisor_log(down="n9"), ledger(3), None),
        (None, ledger(1, moves=48), None),
        (None, ledger(1), history(responses=99)),
        (None, [], None),
    ],
    ids=[
        "a node was not restarted",
        "a node was down after the last move",
        "some ranges did not move",
        "a client had too few responses",
        "no records",
    ],
)
def test_run_with_unmet_coverage_is_vacuous(
    tmp_path: Path, supervisor: list[dict] | None, rollout_ledger: list[dict], client_history: list[dict] | None
) -> None:
    assert run(tmp_path, rollout_ledger, supervisor, client_history).verdict == "VACUOUS"


def test_duplicate_or_incomplete_records_do_not_pass(tmp_path: Path) -> None:
    complete = ledger(1)
    assert run(tmp_path / "whole", complete).verdict == "PASS"
    assert run(tmp_path / "twice", [line for line in complete for _ in range(2)]).verdict == "VACUOUS"
    assert run(tmp_path / "without n3", [line for line in complete if line.get("node") != "n3"]).verdict == "VACUOUS"
