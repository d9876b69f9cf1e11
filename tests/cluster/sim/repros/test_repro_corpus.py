"""Saved repros, one for every injected bug, still replay exactly.

If a change to the protocols or the simulator makes these fail, users' repros diverge too. Avoid the change if possible.
Otherwise raise `SIMULATOR_REVISION`, and replace each file by the one that `faultline sim --repro FILE` finds.
"""

from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.commands.settings import bug_settings
from cluster.core.raft import descriptions
from cluster.sim.repros.repro import decode_repro, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup

pytestmark = pytest.mark.exhaustive

CORPUS = {
    path.stem: decode_repro(path.read_bytes(), path.name) for path in sorted(Path(__file__).parent.glob("*.json"))
}


@pytest.fixture
def reworded(monkeypatch):
    for templates in (descriptions.ROLE_TEMPLATES, descriptions.VOTE_TEMPLATES):
        for code in templates:
            monkeypatch.setitem(templates, code, "different words")
    monkeypatch.setattr(descriptions, "FIRST_ELECTION", "different words")


@pytest.mark.preflight
def test_corpus_covers_every_injected_bug():
    assert {name: repro.setup.injected_bugs for name, repro in CORPUS.items()} == {
        name: (name,) for name in bug_settings()
    }


@pytest.mark.parametrize("name", CORPUS)
@pytest.mark.usefixtures("reworded")
def test_repro_replays_exactly_even_with_reworded_messages(name):
    outcome, same = replay(CORPUS[name])
    assert same
    assert outcome.violation.check_name == CORPUS[name].monitor


@pytest.mark.parametrize("name", ["purge_tombstones_early", "ack_before_fsync", "retry_without_session"])
def test_run_that_keeps_going_ends_and_reports_the_same_violation(name):
    outcome = run(replace(CORPUS[name].setup, keep_going=True))
    assert outcome.violation.check_name == CORPUS[name].monitor
    assert CORPUS[name].at_step <= outcome.at_step < outcome.steps


def test_rewording_changes_neither_verdict_nor_trace_under_transfers_and_throttling(request):
    setup = Setup(
        seed=1,
        steps=4_000,
        schedule=("at 0.1 throttle all 20kB/s for 3s", "at 1 transfer followers.1", "at 2 isolate leader for 1s"),
    )
    before = run(setup)
    request.getfixturevalue("reworded")
    after = run(setup)
    assert (before.violation, before.exercised.transfers) == (None, 1)
    assert (after.violation, after.trace_hash) == (None, before.trace_hash)
