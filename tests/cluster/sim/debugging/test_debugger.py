"""The simulator's debugger: navigation, branches and `blame`."""

import os
import re
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.debugger.claims import InvariantViolated
from cluster.debugger.debugger import NotReached
from cluster.sim.debugging.branching import BRANCHES_MAX
from cluster.sim.debugging.debugger import Debugger
from cluster.sim.repros.repro import decode_repro, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.tracing.input_kinds import DISK, REQUEST
from cluster.text.output_files import write_atomically
from tests.cluster.debugger.runs import PARTITIONED, election_wins, traced_run

pytestmark = pytest.mark.exhaustive

FAILING = Setup(seed=3, steps=3_000, fault_kinds=("crash", "cut"), injected_bugs=("credit_acks_to_wrong_follower",))


class Files(dict[str, bytes]):
    def write(self, name: str, data: bytes) -> None:
        self[name] = data


def debugger_after(setup: Setup = PARTITIONED, *lines: str) -> Debugger:
    debugger = Debugger(setup, Files().write)
    for line in lines:
        debugger.execute(line)
    return debugger


def test_state_at_a_step_is_independent_of_the_route() -> None:
    second = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after()
    there = debugger.execute(f"to role leader of {second.node}")
    assert there.step == second.step
    assert there.at_us == second.at_us
    shown = debugger.execute("show").text
    for way in (
        ["to 10", f"to {second.step}"],
        ["back 5", "step 5"],
        ["to end", "to begin", f"to m{second.trigger}", "step"],
    ):
        for line in way:
            debugger.execute(line)
        assert debugger.step == second.step
        assert debugger.execute("show").text == shown


def test_message_can_be_dropped_only_before_delivery() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after(PARTITIONED, f"to m{won.trigger}")
    assert debugger.step == won.step - 1
    debugger.execute("step")
    with pytest.raises(UsageError, match=f"m{won.trigger} was received at step {won.step}: .*'to m{won.trigger}'"):
        debugger.execute(f"drop m{won.trigger}")


CALM = Setup(seed=4, fault_kinds=())
NOT_DOWN = "n3 is not down: use 'crash' first, or use 'resume' for a paused node"


@pytest.mark.parametrize(
    ("lines", "expected"),
    [
        (["restart n3"], f"no effect: {NOT_DOWN}"),
        (["pause n3", "restart n3"], f"no effect: {NOT_DOWN}"),
        (["restart all"], "no effect: no node is down"),
        (["heal"], "no effect: no active faults"),
        (["crash n3", "step 5", "crash n3"], "no effect: n3 is already down"),
        (["crash n3 for 2s", "crash n3 for 1s"], "no effect: n3 is already down"),
        (["crash n3 for 1s", "crash n3 for 2s"], "no effect yet: n3 is already down; the crash now lasts until 3.0"),
        (["crash n3 for 1s", "crash n3"], "no effect yet: n3 is already down; the crash now lasts until it is healed"),
        (["crash n3", "pause n3"], "no effect yet: n3 is already down; the pause applies if a restart comes before"),
        (["tune fanout 2", "tune fanout 2"], "no effect: fanout is already 2"),
        (["tune"], "no effect: no setting was given; now detector akka"),
        (["set pre_vote on"], "no effect: pre_vote is already on"),
    ],
)
def test_command_without_effect_says_why(lines, expected):
    debugger = debugger_after(CALM, "to 1s", *lines[:-1])
    _, remark = debugger.execute(lines[-1]).text
    assert remark.startswith(expected)
    is_marked = debugger.execute("branches").text[-1].endswith("(no effect)")
    assert is_marked == expected.startswith("no effect:")


def test_transfer_to_the_leader_has_no_effect():
    debugger = debugger_after(CALM, "to 1s")
    leader = debugger.run.world_at(debugger.step).leader()
    assert debugger.execute("transfer leader").no_effect == f"{leader} is already the leader"


@pytest.mark.parametrize(
    "lines",
    [
        ["crash n3", "restart n3"],
        ["crash n3", "crash n2,n3"],
        ["crash n3", "heal"],
        ["heal", "crash n3"],
        ["transfer n2"],
        ["tune fanout 2"],
        ["set pre_vote off"],
    ],
)
def test_command_with_an_effect_only_announces_its_branch(lines):
    debugger = debugger_after(CALM, "to 1s", *lines[:-1])
    (announcement,) = debugger.execute(lines[-1]).text
    assert announcement.endswith(lines[-1])


@pytest.mark.parametrize(("line", "reason"), [("resume n3", "n3 is not paused"), ("heal n3", "no fault affects n3")])
def test_rejected_command_says_why_and_creates_no_branch(line, reason):
    debugger = debugger_after(CALM, "to 1s")
    with pytest.raises(UsageError, match=f"^no effect: {reason}$"):
        debugger.execute(line)
    assert list(debugger.branches) == ["a"]


def test_dropped_vote_creates_a_branch_and_keeps_the_original() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after(PARTITIONED, f"to m{won.trigger}", f"drop m{won.trigger}")
    trace = debugger.run.trace
    debugger.execute("to role leader")
    other = election_wins(trace)[1]
    assert (other.step, other.node) != (won.step, won.node)
    compared = "\n".join(debugger.execute("compare").text)
    assert f"first difference: step {won.step}\n" in compared
    assert re.match(r"branch b elects its next leader [0-9]+ ms later than branch a \(n", compared)
    assert f"  b  VoteResponse m{won.trigger} from {won.sender} to {won.node} is lost: dropped by the user" in compared
    assert [turn for turn in trace.turns if turn.step < won.step] == [
        turn for turn in traced_run(PARTITIONED)[0].turns if turn.step < won.step
    ]
    debugger.execute("undo")
    assert (debugger.run.name, debugger.step) == ("a", won.step - 1)
    assert debugger.run.outcome() == run(PARTITIONED)


def test_show_inspects_a_node_without_changing_the_run() -> None:
    debugger = debugger_after(PARTITIONED, "to 1.25s")
    old, new = (turn.node for turn in election_wins(debugger.run.trace))
    log = debugger.execute(f"show {old} log").text
    assert log[0] == f"{old} log"
    assert re.fullmatch(r" +\d+  term 1  on disk    (put|cas) .+", log[-1])
    assert "  committed  " in log[-2]
    progress = debugger.execute("show leader progress").text
    assert progress[0] == f"{new} progress"
    assert len([line for line in progress if line.endswith("no response yet")]) == 2
    assert any(" = " in line for line in debugger.execute(f"show {new} store").text)
    follower = next(node for node in PARTITIONED.members if node not in (old, new))
    assert debugger.execute(f"show {follower} progress").text[1] == f"{follower} is not the leader"
    assert debugger.run.outcome() == run(PARTITIONED)


def test_drop_defaults_to_the_next_message() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after(PARTITIONED, f"to m{won.trigger}", "drop")
    assert debugger.run.setup.overrides == (f"before {won.step} drop m{won.trigger}",)
    quiet = next(step for step in range(1, won.step) if not traced_run(PARTITIONED)[0].turns_at(step))
    with pytest.raises(UsageError, match=f"step {quiet} delivers no message"):
        debugger_after(PARTITIONED, f"to {quiet - 1}").execute("drop")


def test_drop_and_delay_default_to_the_matched_message() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    for way in (f"to role leader of {won.node}", f"to VoteResponse from {won.sender} to {won.node} with term = 2"):
        debugger = debugger_after(PARTITIONED, "to 1s", way, "drop")
        assert debugger.run.setup.overrides == (f"before {won.step} drop m{won.trigger}",)
        assert debugger.step == won.step - 1
    assert (
        debugger_after(PARTITIONED, f"to role leader of {won.node}", "late 30ms")
        .run.find_message(won.trigger)
        .received.at_us
        == won.at_us + 30_000
    )


def test_matched_message_is_forgotten_after_moving() -> None:
    trace = traced_run(PARTITIONED)[0]
    won = election_wins(trace)[1]
    assert not any(turn.sender for turn in trace.turns_at(won.step + 1))
    for way in (f"to {won.step}", "step"):
        with pytest.raises(UsageError, match=f"step {won.step + 1} delivers no message: .*step {won.step}, run 'back'"):
            debugger_after(PARTITIONED, f"to role leader of {won.node}", "back", way, "drop")


def test_process_events_match_the_role_before_the_event() -> None:
    schedule = ("at 0.5 crash followers.1 for 100ms", "at 1 crash leader for 100ms")
    setup = Setup(seed=4, steps=3_000, uniform_environment=True, schedule=schedule)
    first, second = (debugger_after(setup, *["to crash"] * times).step for times in (1, 2))
    assert first < second
    assert debugger_after(setup, "to crash of followers").step == first
    assert debugger_after(setup, "to crash of leader").step == second


def test_lost_message_cannot_be_dropped() -> None:
    with pytest.raises(UsageError, match=r"m\d+ was lost at step \d+: .*'to m\d+'"):
        debugger_after(PARTITIONED, "to Heartbeat lost", "drop")


def test_why_before_a_delivery_explains_that_message() -> None:
    """The preceding step may deliver another vote, which is not the cause of this one."""
    won = election_wins(traced_run(PARTITIONED)[0])[0]
    answer = debugger_after(PARTITIONED, f"to m{won.trigger}").execute("why")
    assert (answer.step, answer.reasons[0].step) == (won.step - 1, won.step)
    assert re.match(
        f"{won.sender} receives RequestVote m\\d+ from {won.node} .* and votes for {won.node}$", answer.reasons[2].text
    )
    assert "timer" in debugger_after(PARTITIONED, "to timer").execute("why").reasons[0].text


def test_every_step_cited_by_why_can_be_queried() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after(PARTITIONED, f"to role leader of {won.node}")
    answer = debugger.execute("why")
    assert debugger.execute(f"why {won.step}").reasons == answer.reasons
    request = next(
        reason
        for reason in debugger.execute(f"why {answer.reasons[1].step}").reasons
        if "receives RequestVote" in reason.text
    )
    assert debugger.execute(f"why step {request.step}").reasons[0] == request
    assert debugger.step == won.step
    with pytest.raises(NotReached, match="the run ends at step"):
        debugger.execute("why 99999")


def test_why_commit_defaults_to_the_leader() -> None:
    debugger = debugger_after(PARTITIONED, "to 1.3s")
    old, new = (turn.node for turn in election_wins(debugger.run.trace))
    assert debugger.execute("why commit 21").reasons == debugger.execute(f"why commit 21 of {new}").reasons
    assert (
        debugger.execute(f"why commit 21 of {old}")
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
def test_question_about_a_later_event_suggests_its_step(line: str, later: str) -> None:
    debugger = debugger_after(PARTITIONED, "to 823")
    with pytest.raises(NotReached, match=f"'{line[4:]}' up to step 823") as early:
        debugger.execute(line)
    there = re.search(later, str(early.value))
    assert there is not None
    if there.groups():
        assert debugger.execute(f"to {there[1]}").step == int(there[1])
        assert debugger.execute(line).reasons


def test_delayed_message_is_received_later() -> None:
    won = election_wins(traced_run(PARTITIONED)[0])[1]
    debugger = debugger_after(PARTITIONED, f"to m{won.trigger}", f"late m{won.trigger} 30ms")
    late = debugger.run.find_message(won.trigger)
    assert late.received.at_us == won.at_us + 30_000


@pytest.mark.parametrize(
    "line",
    [
        "crash leader for 300ms",
        "put colour blue",
        pytest.param("cut n1 | rest for 1s", marks=pytest.mark.slow),
        pytest.param("pause n2 for 200ms", marks=pytest.mark.slow),
        pytest.param("transfer followers.1", marks=pytest.mark.slow),
    ],
)
def test_saved_branch_replays_exactly(line: str) -> None:
    files = Files()
    debugger = Debugger(PARTITIONED, files.write)
    for said in ("to 0.8s", line, "save run.json"):
        debugger.execute(said)
    repro = decode_repro(files["run.json"], "run.json")
    assert len(repro.setup.overrides) == 1
    outcome, same = replay(repro)
    assert same
    assert outcome == debugger.run.outcome()
    assert outcome.trace_hash != run(PARTITIONED).trace_hash


def test_nested_branch_inherits_only_earlier_overrides() -> None:
    debugger = debugger_after(PARTITIONED, "to 0.8s", "crash n2 for 1s", "to 0.9s", "crash n3 for 1s")
    assert [line.split(" ", 2)[2] for line in debugger.run.setup.overrides] == ["crash n2 for 1s", "crash n3 for 1s"]
    debugger = debugger_after(PARTITIONED, "to 0.8s", "crash n2 for 1s", "to 0.7s", "crash n3 for 1s")
    assert [line.split(" ", 2)[2] for line in debugger.run.setup.overrides] == ["crash n3 for 1s"]


def test_inapplicable_command_creates_no_branch() -> None:
    debugger = debugger_after()
    with pytest.raises(UsageError, match="no leader"):
        debugger.execute("crash leader")
    assert list(debugger.branches) == ["a"]
    assert debugger.run.name == "a"


def test_override_after_the_end_or_of_an_unknown_message_is_rejected() -> None:
    with pytest.raises(UsageError, match="at step 3080"):
        debugger_after(PARTITIONED, "to end", "crash n2 for 1s")
    with pytest.raises(UsageError, match="before 90000 drop m5: the run ended"):
        run(msgspec.structs.replace(PARTITIONED, overrides=("before 90000 drop m5",)))
    with pytest.raises(UsageError, match=r"m99999 .* before step 500"):
        run(msgspec.structs.replace(PARTITIONED, overrides=("before 500 drop m99999",)))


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
def test_unsupported_command_is_rejected(line: str, why: str) -> None:
    with pytest.raises(UsageError, match=why):
        debugger_after(PARTITIONED, "to 0.8s", line)


def test_user_write_reaches_the_store() -> None:
    debugger = debugger_after(PARTITIONED, "to 0.8s", "put colour blue", "to 1.9s")
    leader = next(
        node for node in PARTITIONED.members if debugger.run.trace.value(node, "role", debugger.step) == "leader"
    )
    assert "colour = blue" in debugger.execute(f"show {leader} store").text


def test_branch_count_is_limited() -> None:
    debugger = debugger_after(msgspec.structs.replace(PARTITIONED, steps=200))
    for _ in range(BRANCHES_MAX - 1):
        debugger.execute("crash n2 for 1s")
    with pytest.raises(UsageError, match=f"limit is {BRANCHES_MAX}"):
        debugger.execute("crash n2 for 1s")


def test_blame_finds_the_culprit_step_before_the_violation() -> None:
    debugger = debugger_after(FAILING)
    answer = debugger.execute("blame")
    assert answer.step < debugger.run.outcome().at_step
    assert "credit_acks_to_wrong_follower causes" in answer.text[0]
    assert any("AppendResponse" in line for line in answer.text)


def test_blame_names_all_injected_bugs() -> None:
    setup = Setup(
        seed=13,
        uniform_environment=True,
        fault_kinds=(),
        clients=3,
        injected_bugs=("serve_reads_locally", "check_quorum"),
    )
    answer = debugger_after(setup, "to 1s", "cut leader,followers.1 | rest for 3s").execute("blame")
    assert answer.text[0].endswith("serve_reads_locally and check_quorum cause the violation")
    assert answer.text[-2] == (
        "If the bugs are fixed before this step, the invariant holds (no stale reads). "
        "If the fix comes later, the violation still occurs."
    )


@pytest.mark.parametrize(
    ("setup", "why"),
    [
        (PARTITIONED, "no violation to analyze"),
        (
            msgspec.structs.replace(FAILING, injected_bugs=("retry_without_session",), seed=1),
            "no violation to analyze|client-side",
        ),
    ],
)
def test_blame_needs_a_server_side_violation(setup: Setup, why: str) -> None:
    with pytest.raises(UsageError, match=why):
        debugger_after(setup).execute("blame")


def test_why_violation_cites_the_witness_steps() -> None:
    debugger = debugger_after(FAILING)
    found = run(FAILING)
    answer = debugger.execute("why violation")
    assert answer.step == found.at_step
    assert answer.reasons[0].claim == InvariantViolated(
        found.at_step, found.violation.check_name, found.violation.evidence
    )
    assert any(reason.step < found.at_step for reason in answer.reasons[1 : 1 + len(found.violation.witness)])


def test_why_violation_suggests_blame_outside_its_reasons() -> None:
    debugger = debugger_after(FAILING)
    answer = debugger.execute("why violation")
    assert "'blame'" in answer.text[-1]
    assert len(answer.text[1:-1]) == len(answer.reasons)
    assert "The injected bug credit_acks_to_wrong_follower" in answer.conclusion
    assert "fault" not in answer.conclusion
    assert "'blame'" not in debugger.execute("why").text[-1]


@pytest.mark.parametrize(
    ("line", "said"),
    [
        ("to 99999", "the run ends at step 3,0"),
        ("back", "'back 1' at step 0"),
        ("to 1h", "the run ends at "),
        ("to violation", "no invariant is violated"),
        ("to crash", "no match for 'crash'"),
        ("to m99999", "there is no message m99999"),
        ("why refused of n5", "no match for 'refused of n5'"),
    ],
)
def test_unreachable_position_is_reported(line: str, said: str) -> None:
    with pytest.raises(NotReached, match=said):
        debugger_after().execute(line)


def test_search_from_the_end_names_the_first_match() -> None:
    debugger = debugger_after()
    first = debugger.execute("find RequestVote").text[0].partition(", ")[0]
    debugger.execute("to end")
    assert debugger.execute("find RequestVote").text[0].endswith(f"; the first match is at {first}")
    assert debugger.execute("find crash").text[0].endswith(")")


def test_id_of_a_disk_write_or_request_is_not_a_message() -> None:
    trace = traced_run(PARTITIONED)[0]
    written = next(turn for turn in trace.turns if turn.input_kind == DISK)
    asked = next(turn for turn in trace.turns if turn.input_kind == REQUEST)
    with pytest.raises(UsageError, match=f"m{written.trigger} is a disk write on {written.node}, not a message"):
        debugger_after(PARTITIONED, f"to {written.step}", f"drop m{written.trigger}")
    with pytest.raises(UsageError, match=f"m{asked.trigger} is a client request to {asked.node}, not a message"):
        debugger_after(PARTITIONED, "to end", f"why m{asked.trigger}")


def test_unknown_node_is_rejected() -> None:
    for line in ("show n9", "find role leader of n9", "to RequestVote from n9"):
        with pytest.raises(UsageError, match="unknown node n9"):
            debugger_after().execute(line)


def test_run_too_long_to_trace_is_rejected() -> None:
    with pytest.raises(UsageError, match="too long"):
        debugger_after(Setup(seed=1, steps=1_000_000))


def test_output_replaces_files_and_preserves_symlinks_and_pipes(tmp_path: Path) -> None:
    file, link, pipe = tmp_path / "file", tmp_path / "link", tmp_path / "pipe"
    write_atomically(file, b"old")
    link.symlink_to(file)
    write_atomically(link, b"new")
    assert link.is_symlink()
    assert file.read_bytes() == b"new"
    os.mkfifo(pipe)
    reader = os.open(pipe, os.O_RDWR | os.O_NONBLOCK)
    write_atomically(pipe, b"through")
    assert os.read(reader, 100) == b"through"
    os.close(reader)
    assert pipe.is_fifo()
    with pytest.raises(FileNotFoundError) as refused:
        write_atomically(tmp_path / "nowhere" / "file", b"")
    if Path("/dev/full").exists():
        with pytest.raises(OSError, match="No space left on device: '/dev/full'"):
            write_atomically(Path("/dev/full"), b"much")
    assert refused.value.filename == str(tmp_path / "nowhere" / "file")
    assert sorted(path.name for path in tmp_path.iterdir()) == ["file", "link", "pipe"]


def test_continue_runs_for_a_duration_or_to_the_end() -> None:
    debugger = debugger_after(PARTITIONED, "to 0.5s")
    assert debugger.execute("continue 300ms").step == debugger_after().execute("to 0.8s").step
    assert debugger.execute("continue").step == debugger_after().execute("to end").step
    with pytest.raises(UsageError, match="--live"):
        debugger.execute("break on RequestVote")


def test_branches_show_standard_words_and_store_released_ones() -> None:
    debugger = debugger_after(PARTITIONED, "to 0.5s", "partition n1 | rest for 1s", "to Heartbeat", "delay 5ms")
    assert [line.split()[2] for line in debugger.run.setup.overrides] == ["cut", "late"]
    assert [line.split(": ")[1].split()[0] for line in debugger.execute("branches").text[1:]] == ["partition", "delay"]
    assert debugger.execute("branch b").branch == "b"
