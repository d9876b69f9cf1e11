"""The debugger: places, other futures, and the step that mattered."""

from __future__ import annotations

import os
import re
from pathlib import Path

import msgspec
import pytest

from cluster.causes.claims import InvariantViolated
from cluster.causes.reader import NotReached
from cluster.core.errors import UsageError
from cluster.sim.debugger import FUTURES_MAX, Debugger
from cluster.sim.repro import read, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.turns import DISK, REQUEST
from tests.cluster.causes.runs import CUT, leaders, played
from tests.marks import exhaustive_except
from tui.cli.output_files import put_in_place

FAILING = Setup(seed=3, steps=3_000, faults=("crash", "cut"), mistakes=("credit_acks_to_wrong_follower",))


class Files(dict[str, bytes]):
    def write(self, name: str, data: bytes) -> None:
        self[name] = data


def sat(setup: Setup = CUT, *lines: str) -> Debugger:
    debugger = Debugger(setup, Files().write)
    for line in lines:
        debugger.answer(line)
    return debugger


def test_a_place_is_the_same_however_it_is_reached() -> None:
    second = leaders(played(CUT)[0])[1]
    debugger = sat()
    there = debugger.answer(f"to role leader of {second.node}")
    assert there.step == second.step
    assert there.at_us == second.at_us
    shown = debugger.answer("show").text
    for way in (
        ["to 10", f"to {second.step}"],
        ["back 5", "step 5"],
        ["to end", "to begin", f"to m{second.trigger}", "step"],
    ):
        for line in way:
            debugger.answer(line)
        assert debugger.step == second.step
        assert debugger.answer("show").text == shown


def test_who_stands_before_a_message_can_still_drop_it_and_who_stands_behind_it_cannot() -> None:
    won = leaders(played(CUT)[0])[1]
    debugger = sat(CUT, f"to m{won.trigger}")
    assert debugger.step == won.step - 1
    debugger.answer("step")
    with pytest.raises(UsageError, match=f"m{won.trigger} was received at step {won.step}: .*'to m{won.trigger}'"):
        debugger.answer(f"drop m{won.trigger}")


def test_a_dropped_vote_makes_another_future_and_leaves_the_first_as_it_was() -> None:
    won = leaders(played(CUT)[0])[1]
    debugger = sat(CUT, f"to m{won.trigger}", f"drop m{won.trigger}")
    story = debugger.run.story
    debugger.answer("to role leader")
    other = leaders(story)[1]
    assert (other.step, other.node) != (won.step, won.node)
    compared = "\n".join(debugger.answer("compare").text)
    assert f"first difference: step {won.step}\n" in compared
    assert re.search(r"\n  b elects its next leader [0-9]+ ms later\n", compared)
    assert f"  b  VoteResponse m{won.trigger} from {won.sender} to {won.node} is lost: dropped by the user" in compared
    assert [turn for turn in story.turns if turn.step < won.step] == [
        turn for turn in played(CUT)[0].turns if turn.step < won.step
    ]
    debugger.answer("undo")
    assert (debugger.run.name, debugger.step) == ("a", won.step - 1)
    assert debugger.run.outcome() == run(CUT)


def test_one_can_look_inside_and_changes_nothing() -> None:
    debugger = sat(CUT, "to 1.25s")
    old, new = (turn.node for turn in leaders(debugger.run.story))
    log = debugger.answer(f"show {old} log").text
    assert log[0] == f"{old} log"
    assert re.fullmatch(r" +\d+  term 1  on disk    (put|cas) .+", log[-1])
    assert "  committed  " in log[-2]
    progress = debugger.answer("show leader progress").text
    assert progress[0] == f"{new} progress"
    assert len([line for line in progress if line.endswith("no response yet")]) == 2
    assert any(" = " in line for line in debugger.answer(f"show {new} store").text)
    follower = next(node for node in CUT.members if node not in (old, new))
    assert debugger.answer(f"show {follower} progress").text[1] == f"{follower} is not the leader"
    assert debugger.run.outcome() == run(CUT)


def test_the_next_message_needs_no_number() -> None:
    won = leaders(played(CUT)[0])[1]
    debugger = sat(CUT, f"to m{won.trigger}", "drop")
    assert debugger.run.setup.overrides == (f"before {won.step} drop m{won.trigger}",)
    quiet = next(step for step in range(1, won.step) if not played(CUT)[0].at(step))
    with pytest.raises(UsageError, match=f"step {quiet} delivers no message"):
        sat(CUT, f"to {quiet - 1}").answer("drop")


def test_the_message_that_led_to_a_place_is_the_one_that_is_dropped_there() -> None:
    won = leaders(played(CUT)[0])[1]
    for way in (f"to role leader of {won.node}", f"to VoteResponse from {won.sender} to {won.node} with term = 2"):
        debugger = sat(CUT, "to 1s", way, "drop")
        assert debugger.run.setup.overrides == (f"before {won.step} drop m{won.trigger}",)
        assert debugger.step == won.step - 1
    assert (
        sat(CUT, f"to role leader of {won.node}", "late 30ms").run.letter(won.trigger).taken.at_us == won.at_us + 30_000
    )


def test_who_went_on_from_a_place_no_longer_means_its_message() -> None:
    story = played(CUT)[0]
    won = leaders(story)[1]
    assert not any(turn.sender for turn in story.at(won.step + 1))
    for way in (f"to {won.step}", "step"):
        with pytest.raises(UsageError, match=f"step {won.step + 1} delivers no message: .*step {won.step}, use 'back'"):
            sat(CUT, f"to role leader of {won.node}", "back", way, "drop")


def test_a_lost_message_cannot_be_dropped_where_it_was_lost() -> None:
    with pytest.raises(UsageError, match=r"m\d+ was lost at step \d+: .*'to m\d+'"):
        sat(CUT, "to Heartbeat lost", "drop")


def test_why_before_a_message_is_about_that_message() -> None:
    """The step before it may be another vote, and did not cause this one."""
    won = leaders(played(CUT)[0])[0]
    answer = sat(CUT, f"to m{won.trigger}").answer("why")
    assert (answer.step, answer.reasons[0].step) == (won.step - 1, won.step)
    assert re.match(
        f"{won.sender} receives RequestVote m\\d+ from {won.node} .* and votes for {won.node}$", answer.reasons[2].text
    )
    assert "timer" in sat(CUT, "to timer").answer("why").reasons[0].text


def test_every_step_that_an_answer_names_can_be_asked_about() -> None:
    won = leaders(played(CUT)[0])[1]
    debugger = sat(CUT, f"to role leader of {won.node}")
    answer = debugger.answer("why")
    assert debugger.answer(f"why {won.step}").reasons == answer.reasons
    request = next(
        reason
        for reason in debugger.answer(f"why {answer.reasons[1].step}").reasons
        if "receives RequestVote" in reason.text
    )
    assert debugger.answer(f"why step {request.step}").reasons[0] == request
    assert debugger.step == won.step
    with pytest.raises(NotReached, match="the run ends at step"):
        debugger.answer("why 99999")


def test_an_entry_without_a_node_is_that_of_the_leader() -> None:
    debugger = sat(CUT, "to 1.3s")
    old, new = (turn.node for turn in leaders(debugger.run.story))
    assert debugger.answer("why commit 21").reasons == debugger.answer(f"why commit 21 of {new}").reasons
    assert (
        debugger.answer(f"why commit 21 of {old}")
        .reasons[0]
        .text.startswith(f"entry 21 (term 1) is not committed at {old}: synced by 2 of 5")
    )


@pytest.mark.parametrize(
    ("line", "later"),
    [
        ("why commit 21 of n1", r"'to (\d+)': n1 appends entry 21"),
        ("why commit 21 of leader", r"'to (\d+)': n1 appends entry 21"),
        ("why commit 21", r"'to (\d+)': n1 appends entry 21"),
        ("why fault", r"'to (\d+)': fault #1 began: partition "),
        ("why commit 9999 of n1", "or later$"),
        ("why refused of n5", "or later$"),
    ],
)
def test_who_asks_too_early_is_told_where_it_happens(line: str, later: str) -> None:
    debugger = sat(CUT, "to 823")
    with pytest.raises(NotReached, match=f"'{line[4:]}' up to step 823") as early:
        debugger.answer(line)
    there = re.search(later, str(early.value))
    assert there is not None
    if there.groups():
        assert debugger.answer(f"to {there[1]}").step == int(there[1])
        assert debugger.answer(line).reasons


def test_a_late_message_is_taken_later() -> None:
    won = leaders(played(CUT)[0])[1]
    debugger = sat(CUT, f"to m{won.trigger}", f"late m{won.trigger} 30ms")
    late = debugger.run.letter(won.trigger)
    assert late.taken.at_us == won.at_us + 30_000


@pytest.mark.parametrize(
    "line",
    [
        "crash leader for 300ms",
        "put colour blue",
        *exhaustive_except(["cut n1 | rest for 1s", "pause n2 for 200ms", "transfer followers.1"], ()),
    ],
)
def test_what_was_tried_is_saved_and_played_alike(line: str) -> None:
    files = Files()
    debugger = Debugger(CUT, files.write)
    for said in ("to 0.8s", line, "save run.json"):
        debugger.answer(said)
    repro = read(files["run.json"], "run.json")
    assert repro.format == "faultline repro 4"
    assert len(repro.setup.overrides) == 1
    outcome, same = replay(repro)
    assert same
    assert outcome == debugger.run.outcome()
    assert outcome.trace_hash != run(CUT).trace_hash


def test_a_future_of_a_future_keeps_what_was_done_before_it() -> None:
    debugger = sat(CUT, "to 0.8s", "crash n2 for 1s", "to 0.9s", "crash n3 for 1s")
    assert [line.split(" ", 2)[2] for line in debugger.run.setup.overrides] == ["crash n2 for 1s", "crash n3 for 1s"]
    debugger = sat(CUT, "to 0.8s", "crash n2 for 1s", "to 0.7s", "crash n3 for 1s")
    assert [line.split(" ", 2)[2] for line in debugger.run.setup.overrides] == ["crash n3 for 1s"]


def test_what_means_nothing_at_this_place_makes_no_future() -> None:
    debugger = sat()
    with pytest.raises(UsageError, match="no leader"):
        debugger.answer("crash leader")
    assert list(debugger.futures) == ["a"]
    assert debugger.run.name == "a"


def test_nothing_can_be_done_behind_the_end() -> None:
    with pytest.raises(UsageError, match="at step 3080"):
        sat(CUT, "to end", "crash n2 for 1s")
    with pytest.raises(UsageError, match="before 90000 drop m5: the run ended"):
        run(msgspec.structs.replace(CUT, overrides=("before 90000 drop m5",)))
    with pytest.raises(UsageError, match=r"m99999 .* before step 500"):
        run(msgspec.structs.replace(CUT, overrides=("before 500 drop m99999",)))


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("expect leader within 2s", "^expect .*--script"),
        ("every 5s pause any 1s", "^every .*--script"),
        ("reset", "reset cannot be simulated"),
        ("add n9", "--nodes .*n9"),
        ("future b", r"unknown branch 'b' \(choose from a\)"),
    ],
)
def test_what_a_simulated_run_cannot_do_is_refused(line: str, why: str) -> None:
    with pytest.raises(UsageError, match=why):
        sat(CUT, "to 0.8s", line)


def test_somebodys_own_write_can_be_followed() -> None:
    debugger = sat(CUT, "to 0.8s", "put colour blue", "to 1.9s")
    leader = next(node for node in CUT.members if debugger.run.story.value(node, "role", debugger.step) == "leader")
    assert "colour = blue" in debugger.answer(f"show {leader} store").text


def test_futures_are_bounded() -> None:
    debugger = sat(msgspec.structs.replace(CUT, steps=200))
    for _ in range(FUTURES_MAX - 1):
        debugger.answer("crash n2 for 1s")
    with pytest.raises(UsageError, match=f"limit is {FUTURES_MAX}"):
        debugger.answer("crash n2 for 1s")


def test_the_step_that_mattered_lies_between_a_cure_that_helps_and_one_that_comes_too_late() -> None:
    debugger = sat(FAILING)
    answer = debugger.answer("blame")
    assert answer.step < debugger.run.outcome().at_step
    assert "credit_acks_to_wrong_follower causes" in answer.text[0]
    assert any("AppendResponse" in line for line in answer.text)


def test_several_mistakes_are_blamed_together() -> None:
    setup = Setup(seed=13, calm=True, faults=(), clients=3, mistakes=("serve_reads_locally", "check_quorum"))
    answer = sat(setup, "to 1s", "cut leader,followers.1 | rest for 3s").answer("blame")
    assert answer.text[0].endswith("serve_reads_locally and check_quorum cause the violation")
    assert answer.text[-2] == (
        "If the bugs are fixed before this step, the invariant holds (no stale reads). "
        "If fixed after it, the violation still occurs."
    )


@pytest.mark.parametrize(
    ("setup", "why"),
    [
        (CUT, "no invariant is violated"),
        (
            msgspec.structs.replace(FAILING, mistakes=("retry_without_session",), seed=1),
            "no invariant is violated|client-side",
        ),
    ],
)
def test_there_is_not_always_somebody_to_blame(setup: Setup, why: str) -> None:
    with pytest.raises(UsageError, match=why):
        sat(setup).answer("blame")


def test_a_violation_is_told_with_the_steps_of_its_witnesses() -> None:
    debugger = sat(FAILING)
    found = run(FAILING)
    answer = debugger.answer("why violation")
    assert answer.step == found.at_step
    assert answer.reasons[0].claim == InvariantViolated(found.at_step, found.violation.light, found.violation.evidence)
    assert any(reason.step < found.at_step for reason in answer.reasons[1 : 1 + len(found.violation.witness)])


def test_why_violation_suggests_blame_outside_its_reasons() -> None:
    debugger = sat(FAILING)
    answer = debugger.answer("why violation")
    assert "'blame'" in answer.text[-1]
    assert len(answer.text) == len(answer.reasons) + 1
    assert "'blame'" not in debugger.answer("why").text[-1]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("to 99999", "the run ends at step 3,0"),
        ("back", "back 1 from step 0"),
        ("to 1h", "the run ends at "),
        ("to violation", "no invariant is violated"),
        ("to crash", "no match for 'crash'"),
        ("to m99999", "there is no message m99999"),
        ("why refused of n5", "no match for 'refused of n5'"),
    ],
)
def test_a_place_that_is_not_there_is_told(line: str, said: str) -> None:
    with pytest.raises(NotReached, match=said):
        sat().answer(line)


def test_a_number_that_is_no_message_s_is_told_as_what_it_is() -> None:
    story = played(CUT)[0]
    written = next(turn for turn in story.turns if turn.took == DISK)
    asked = next(turn for turn in story.turns if turn.took == REQUEST)
    with pytest.raises(UsageError, match=f"m{written.trigger} is a disk write on {written.node}, not a message"):
        sat(CUT, f"to {written.step}", f"drop m{written.trigger}")
    with pytest.raises(UsageError, match=f"m{asked.trigger} is a client request to {asked.node}, not a message"):
        sat(CUT, "to end", f"why m{asked.trigger}")


def test_a_node_that_is_not_there_is_told() -> None:
    for line in ("show n9", "find role leader of n9", "to RequestVote from n9"):
        with pytest.raises(UsageError, match="unknown node n9"):
            sat().answer(line)


def test_a_run_that_is_too_long_to_be_recorded_is_refused() -> None:
    with pytest.raises(UsageError, match="too long"):
        sat(Setup(seed=1, steps=1_000_000))


def test_a_file_is_put_in_place_whole_and_a_pipe_stays_a_pipe(tmp_path: Path) -> None:
    file, link, pipe = tmp_path / "file", tmp_path / "link", tmp_path / "pipe"
    put_in_place(file, b"old")
    link.symlink_to(file)
    put_in_place(link, b"new")
    assert link.is_symlink()
    assert file.read_bytes() == b"new"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
    put_in_place(pipe, b"through")
    assert os.read(reader, 100) == b"through"
    os.close(reader)
    assert pipe.is_fifo()
    with pytest.raises(FileNotFoundError) as refused:
        put_in_place(tmp_path / "nowhere" / "file", b"")
    if Path("/dev/full").exists():
        with pytest.raises(OSError, match="No space left on device: '/dev/full'"):
            put_in_place(Path("/dev/full"), b"much")
    assert refused.value.filename == str(tmp_path / "nowhere" / "file")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["file", "link", "pipe"]


def test_continue_runs_for_a_duration_or_to_the_end() -> None:
    debugger = sat(CUT, "to 0.5s")
    assert debugger.answer("continue 300ms").step == sat().answer("to 0.8s").step
    assert debugger.answer("continue").step == sat().answer("to end").step
    with pytest.raises(UsageError, match="--live"):
        debugger.answer("break on RequestVote")


def test_branches_show_standard_words_and_store_released_ones() -> None:
    debugger = sat(CUT, "to 0.5s", "partition n1 | rest for 1s", "to Heartbeat", "delay 5ms")
    assert [line.split()[2] for line in debugger.run.setup.overrides] == ["cut", "late"]
    assert [line.split(": ")[1].split()[0] for line in debugger.answer("branches").text[1:]] == ["partition", "delay"]
    assert debugger.answer("branch b").future == "b"
