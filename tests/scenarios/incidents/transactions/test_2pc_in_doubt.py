"""End-to-end runs of 2pc-in-doubt, which check the specific rules that each variant violates."""

from pathlib import Path

import pytest

from scenarios.records import Records
from scenarios.watch.client import RunSession
from scenarios.watch.request import RunOptions, RunRequest
from tests.programs import needs
from tests.scenarios.faultline_runs import faultline
from tests.scenarios.real_runs import RealRuns
from tests.scenarios.watch.test_client import watch

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive, pytest.mark.timeout(400)]

SLUG = "2pc-in-doubt"
IN_DOUBT = 5


def test_coordinator_outage_blocks_transfers_and_most_local_moves(real_runs: RealRuns) -> None:
    broken, fixed = (real_runs.pair(SLUG)[variant] for variant in ("broken", "canonical"))
    assert broken["violations"]["by_rule"].keys() == {"in_doubt"}
    assert broken["metrics"]["longest_in_doubt_ms"] > 8_000
    assert broken["metrics"]["turned_away"] > 100 > 0 == fixed["metrics"]["turned_away"]
    assert broken["metrics"]["gave_up_waiting"] > fixed["metrics"]["gave_up_waiting"]
    assert fixed["metrics"]["committed"] > 2 * broken["metrics"]["committed"]


def count_torn_transfers(run_dir: str) -> int:
    records = Records(Path(run_dir))
    committed = {line["txn"] for line in records.ledger("banka") if line["kind"] == "committed"}
    aborted = {line["txn"] for line in records.ledger("bankb") if line["kind"] == "aborted"}
    return len(committed & aborted)


@pytest.mark.slow
def test_wrong_guesses_tear_transfers_without_blocking(real_runs: RealRuns) -> None:
    cases = real_runs.cases(SLUG)
    rules = {name: case["outcome"]["violations"]["by_rule"] for name, case in cases.items()}
    for name in ("heuristic abort after the decision", "standby with no decision log, crash after the decision"):
        torn = count_torn_transfers(cases[name]["outcome"]["run_dir"])
        assert torn >= IN_DOUBT  # the fault holds five; on a busy machine, more can reach the first bank meanwhile
        assert rules[name] == {"torn": torn, "sum": 1}
    assert rules["table-level locking"] == {"in_doubt": 1}
    assert rules["replicated log without a standby"].keys() == rules["shorter lock wait timeout"].keys() == {"in_doubt"}


@pytest.mark.slow
async def test_paused_raft_leader_does_not_delay_decisions_for_long(tmp_path: Path) -> None:
    """After the crashed coordinator's transfers are resolved, the Raft leader pauses beyond the in-doubt limit."""
    session = await RunSession.open(RunRequest(SLUG, RunOptions("canonical", seed=5), str(tmp_path)))
    run = await watch(session, lambda run: sum(mark.event == "txn.settled" for mark in run.trace_events) >= IN_DOUBT)
    roles = [line for node in ("kv1", "kv2", "kv3") for line in Records(session.run_dir).trace(node, "raft.role")]
    leader = max((line for line in roles if line["role"] == "leader"), key=lambda line: line["mono_ns"])["process"]
    session.submit(f"pause {leader} 3s")
    run = await watch(session, run=run)
    await session.close()
    assert run.outcome is not None
    assert (run.outcome.verdict, run.outcome.manual_action_log) == ("PASS", (f"pause {leader}",)), run.outcome


@pytest.mark.slow
@needs("etcd")
def test_recovery_is_as_fast_with_decisions_in_etcd(tmp_path: Path) -> None:
    code, outcome = faultline("run", SLUG, "--variant", "canonical", "--backend", "kv=etcd", "--runs", tmp_path)
    assert (code, outcome["verdict"]) == (0, "PASS"), outcome
    assert all(outcome["coverage"].values())
