"""The moving picture, instant replay and talks, on real labs."""

import asyncio
import os
import re
import signal
from contextlib import closing

import pytest

from cluster.core.errors import UsageError
from scenarios.talks import live
from scenarios.talks.loading import SHIPPED_TALKS, load_talk
from scenarios.talks.recorded import find_fallback
from scenarios.talks.talk import Step, Talk
from tests.e2e.terminal import Terminal
from tests.marks import slow_except
from tui.cli.incident.talk_rehearsal import rehearse_talk

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]

TALK = """
title = "Failover [b]"
nodes = 3
[[step]]
id = "old"
caption = "{leader} leads."
[[step]]
question = "Who follows {old.leader}?"
do = ["crash leader"]
until = "role leader"
expect = ["{votes} = 2"]
caption = "{leader} replaces {old.leader}."
[[step]]
do = ["heal"]
until = "{copies} = 3"
view = "logs"
caption = "All {copies} logs match."
"""
CHOSEN_LEADER_TALK = """
title = "T"
nodes = 3
[[step]]
id = "a"
set = { pre_vote = false, check_quorum = false, election_timers = false }
caption = "Before."
[[step]]
do = ["timeout {a.follower}"]
until = "role leader"
expect = ["{leader} = {a.follower}"]
caption = "{leader} wins at {elapsed}."
[[step]]
part = "Second"
caption = "A new cluster."
"""
SIMULATED_TALK = """
title = "T"
simulated = true
nodes = 3
set = { pre_vote = false, check_quorum = false, election_timers = false }
[[step]]
do = ["crash n1", "timeout n2"]
until = "disk of n2"
caption = "n2 asks."
[[step]]
question = "Who wins?"
until = "role leader"
caption = "{leader} wins."
"""


@pytest.fixture
def terminal(runtime):
    with closing(Terminal(runtime, 120, 36)) as opened:
        yield opened


def test_election_is_shown_live_in_an_instant_replay_and_from_the_recording(terminal, runtime):
    recording = str(runtime / "run.flt")
    terminal.type_line(f"cd {runtime}")
    terminal.start("live", "--profile", "lan", "--messages", "--record", recording)
    terminal.until("★", "METRICS")
    terminal.press("M")
    terminal.until("entry.*▶|◀ ?entry", r"\d+ ms left")
    terminal.type_line(":isolate leader")
    elected = r"Leader (n\d) \(term (\d+)\) reaches 4 voters"  # unlike the sidebar's notes, this does not scroll away
    leader, term = re.search(elected, terminal.until(elected)).groups()
    terminal.until(f"│ +★ {leader} leads term {term}")
    terminal.press("m")
    winner = re.search(r"why (n\d) became", terminal.until(r"Replaying why n\d became leader"))[1]
    terminal.press("Space", "End")
    terminal.until("‖ end", "space Replay", f"votes for {winner}", f"{winner} becomes leader")
    terminal.press("W")
    terminal.until("WHY", "Press esc to go back")
    terminal.press("Escape")
    terminal.until("INSTANT REPLAY")
    terminal.press("s")
    saved = re.search(r"clip-\S+html", terminal.until(r"saved clip-\S+html", within_s=60))[0]
    assert f"{winner} becomes leader" in (runtime / saved).read_text()
    terminal.press("Home", ".")
    terminal.until("‖ paused", "space Play", gone=f"{winner} becomes leader")
    terminal.press("Escape")
    terminal.until("LIVE", "known as committed")
    terminal.press("M", "M")
    terminal.until("n1's LAST HEARTBEAT")
    terminal.press("q", "q")
    assert "over 0" in terminal.wait_for_exit()

    terminal.start("replay", recording)
    terminal.until("REPLAY")
    terminal.press("M", "S-Right")
    terminal.until(r" 1\.0000 s")
    terminal.press("End", "m")
    terminal.until(r"Replaying why n\d became leader", "slow motion")


def test_speaker_leaves_the_script_returns_and_switches_to_the_recording(terminal, runtime):
    (runtime / "talk.toml").write_text(TALK)
    arguments = ("demo", "--talk", str(runtime / "talk.toml"), "--runs", str(runtime / "runs"))
    terminal.start(*arguments, "--rehearse")
    rehearsed = re.search(r"n\d replaces n\d", terminal.until("over 0", within_s=120))[0]
    terminal.start(*arguments)
    terminal.until(r"Failover \[b\]", r"n\d leads\.", within_s=60)
    terminal.press("1")
    terminal.until("0 Talk", "LIVE t")
    terminal.type_line(":crash follower")  # with the talk's own crash, this would leave no quorum
    terminal.until("1 fault")
    terminal.press("0", "n")
    terminal.until(r"Who follows n\d", "Press n to find out", within_s=60)
    terminal.press("n")
    terminal.until("commands  crash leader", "Who follows", within_s=60)
    terminal.press("End")
    terminal.until(r"n\d replaces n\d", "LIVE step 2", r"The cluster ran [\d.]+ ms longer")
    terminal.press("V")
    terminal.until(rehearsed, "RECORDED step 2")
    terminal.press("n")
    terminal.until("All 3 logs match")
    terminal.press("q", "q")
    assert "over 0" in terminal.wait_for_exit()

    terminal.start(*arguments)
    terminal.until(r"n\d leads\.", within_s=60)
    terminal.press("n")
    terminal.until("Press n to find out")
    os.kill(terminal.supervisor(), signal.SIGKILL)
    terminal.press("n")
    terminal.until("RECORDED step 2", "commands  crash leader")
    terminal.press("End")
    terminal.until(rehearsed)


@pytest.mark.slow
def test_live_talk_chooses_its_leader_and_goes_back_into_the_previous_part(terminal, runtime):
    (runtime / "talk.toml").write_text(CHOSEN_LEADER_TALK)
    terminal.start("demo", "--talk", str(runtime / "talk.toml"), "--runs", str(runtime / "runs"))
    terminal.until("Before.", within_s=60)
    terminal.press("n")
    seen = re.search(r"n\d wins at .*\.", terminal.until(r"n\d wins at", within_s=60))[0]
    terminal.press("n")
    terminal.until("A new cluster.", within_s=60)
    terminal.press("p")
    terminal.until(re.escape(seen), "step 2 of 3")


@pytest.mark.smoke
def test_speaker_changes_a_simulated_election_and_returns_to_the_script(terminal, runtime):
    (runtime / "talk.toml").write_text(SIMULATED_TALK)
    terminal.start("demo", "--talk", str(runtime / "talk.toml"), "--runs", str(runtime / "runs"))
    terminal.until("SIMULATED step 1", "n2 asks.", "‖ end", "space Replay")
    terminal.press("Tab", "Tab")
    terminal.until("RequestVote from n2 to n3", "d Drop")
    terminal.press("d")
    terminal.until("Off script: drop RequestVote from n2 to n3", r"✗vote\? dropped")
    terminal.press("Tab", "Tab")
    terminal.until("d Drop", gone="RequestVote from n2 to n3")  # the selection skips it
    terminal.press("Up", "t")
    terminal.until("timeout n3")
    terminal.press("End")
    terminal.until("n3 starts term 2", "n2 rejects n3", "‖ end")  # n3 never saw n2's request for that term
    terminal.press("d")
    terminal.until("select a message first", "Off script")
    terminal.press("0")
    terminal.until("n2 asks.", "SIMULATED step 1", gone="select a message first", within_s=5)  # it would last 8 s
    terminal.press("n")
    terminal.until("Who wins", "Press n to find out")
    terminal.press("n")
    terminal.until("Who wins", "slow motion", gone="n2 wins")
    terminal.press("n")
    terminal.until("n2 wins")
    terminal.press("?")
    terminal.until("MAIN KEYS")
    terminal.press("/")
    terminal.until(r"shift\+tab Previous +Select")


@pytest.mark.slow
def test_speaker_crashes_the_leader_writes_cuts_a_link_and_returns_to_the_script(runtime):
    with closing(Terminal(runtime, 80, 24)) as terminal:
        terminal.start("demo", "--talk", "raft-safety", "--at", "2", "--runs", str(runtime / "runs"))
        terminal.until("SIMULATED step 4", "★ n1 leads term 1", ": Cmd")
        for command, result in (
            ("crash leader", "★ n[23] leads term 2"),
            ("put y 7", "t2 y=7 +✓"),
            ("cut n3 | n5", "n3 ╳ n5"),
        ):
            terminal.press("End")
            terminal.type_line(f":{command}")
            terminal.until(f"Off script: .*{re.escape(command)}", "0 to return")
            terminal.press("End")
            terminal.until(result, "‖ end")
        terminal.press("Home")
        terminal.type_line(":via n9 put y 8")
        terminal.until(r"\(paused:", "‖ paused")
        terminal.press("0")
        terminal.until("SIMULATED step 4", "★ n1 leads term 1", gone="y=7|╳")
        terminal.press("n")
        terminal.until("SIMULATED step 5", "Press n to find out")


def test_speaker_stops_retries_and_skips_a_step_that_never_ends(terminal, runtime):
    (runtime / "talk.toml").write_text(CHOSEN_LEADER_TALK.replace("role leader", "{term} = 99"))
    terminal.start("demo", "--talk", str(runtime / "talk.toml"), "--runs", str(runtime / "runs"))
    terminal.until("Before.", within_s=60)
    for key, result in (("Escape", "You stopped this step"), ("N", "A new cluster.")):
        terminal.press("n")
        terminal.until(r"esc stops +\d+ s: waiting up to 30 s for \{term\} = 99", within_s=60)
        terminal.press(key)
        terminal.until(result, within_s=25)


def test_live_step_gives_up_unless_it_asks_for_a_longer_wait(monkeypatch, runtime):
    steps = (
        Step(caption=""),
        Step(caption="", do=("expect leader for 3s",), until="5s"),
        Step(caption="", until="{term} = 99"),
    )

    async def perform():
        async with live.open_performance(Talk(title="", nodes=3, steps=steps)) as performance:
            await performance.perform(0)
            monkeypatch.setattr(live, "STEP_TIMEOUT_S", 2)
            await performance.perform(1)
            with pytest.raises(UsageError, match=r"= 99' does not hold \(term: \d\) after 2 s\. .*Leader: n\d"):
                await performance.perform(2)
            await performance.wait_until(lambda: performance.view.frozen, 30)

    asyncio.run(perform())


def test_expected_rejection_is_rehearsed_and_recorded(runtime):
    step = Step(caption="", do=("crash n3", "timeout n3"), rejection="is down")
    talk = Talk(title="", nodes=3, steps=(step,))
    assert rehearse_talk(talk, runtime) == 0
    (scene,) = asyncio.run(find_fallback(talk, runtime).perform(0))
    assert scene.rejection.startswith("'timeout n3' was rejected: n3 is down")


@pytest.mark.smoke
def test_rehearsal_fails_on_a_false_claim_and_keeps_no_fallback(terminal, runtime):
    (runtime / "talk.toml").write_text(TALK.replace("{votes} = 2", "{votes} = 3"))
    arguments = ("demo", "--talk", str(runtime / "talk.toml"), "--runs", str(runtime / "runs"))
    terminal.start(*arguments, "--rehearse")
    text = terminal.until(r"over \d", within_s=120)
    assert "step 2 failed: expect: '{votes} = 3' does not hold (votes: 2)" in text
    assert "over 1" in text
    assert "replaces" not in text
    terminal.start(*arguments, "--recorded")
    terminal.until("has no recording", "over 2")


@pytest.mark.parametrize("name", slow_except(SHIPPED_TALKS, ["raft"]))
def test_shipped_talk_passes_its_rehearsal(name, tmp_path):
    assert rehearse_talk(load_talk(name), tmp_path) == 0
