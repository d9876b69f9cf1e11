"""The debugger in a real terminal: an election, a dropped vote, and a repro that opens at the violation."""

from pathlib import Path

import pytest

from cluster.sim.repros.repro import build_repro, encode_repro
from cluster.sim.run import run
from cluster.sim.setup import Setup
from tests.e2e.terminal import Terminal
from tests.marks import slow_except
from tests.programs import needs
from tests.tui.cli.debug.test_check_log import DOUBLE_VOTE

pytestmark = [
    pytest.mark.exhaustive,
    pytest.mark.processes,
    pytest.mark.processes,
    needs("tmux"),
]


@pytest.mark.parametrize("size", slow_except([(80, 24), (120, 36), (200, 50)], [(120, 36)]), ids=str)
def test_debugger_opens_at_an_election_and_can_drop_a_vote(runtime: Path, size: tuple[int, int]) -> None:
    t = Terminal(runtime, *size)
    try:
        t.start("debug", "4", "--calm", XDG_STATE_HOME=str(runtime / "state"))
        t.until(r"DEBUG seed 4", r"PreVote", r"vote: yes")
        t.press("n")
        t.until(r"n1 leads term 1", r"n1 has a majority")
        t.press("1")
        t.until(r"CLUSTER", r"★ LEADER")
        t.press(",")
        t.until(r"NO LEADER", r"▲ candidate")
        t.press(".")
        t.press("4")
        t.until(r"n1 leads term 1", r"1 2 3 7 pictures")
        t.press("d")
        t.until(r"branches a b", r"✗", r"is lost: dropped by the user")
        t.press("v")
        t.until(r"a  original run", r"b  drop m")
        t.press("q")
        assert "over 0" in t.wait_for_exit()
    finally:
        t.close()


@pytest.mark.smoke
def test_repro_opens_at_the_violation(runtime: Path) -> None:
    file = runtime / "repro.json"
    file.write_bytes(encode_repro(build_repro(run(Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000)))))
    t = Terminal(runtime, 120, 36)
    try:
        t.start("debug", str(file), XDG_STATE_HOME=str(runtime / "state"))
        t.until(r"The check .* failed", r"✖ ")
        t.press("q")
        assert "over 1" in t.wait_for_exit()
    finally:
        t.close()


def test_log_opens_with_its_story_its_lines_and_the_picture(runtime: Path) -> None:
    file = runtime / "out.log"
    file.write_text("\n".join(DOUBLE_VOTE))
    t = Terminal(runtime, 120, 36)
    try:
        t.start("debug", str(file), XDG_STATE_HOME=str(runtime / "state"))
        t.until(r"│ line 9 │", r"line 6  S1: votes for S0", r"“S1 <- S0 heartbeat”")
        t.press("2")
        t.until(r"RAFT LOGS", r"S0 LEADER")
        t.press("m")
        t.until(r"INSTANT REPLAY", r"S2 term")
        t.press("q")
        assert "over 1" in t.wait_for_exit()
    finally:
        t.close()
