"""The debugger's `what if`: its overrides, its statistics and its answers."""

from collections.abc import Sequence
from functools import partial
from itertools import combinations

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.core.types import MS, SECOND
from cluster.debugger.debug_commands import DropFault
from cluster.lab.workload import client, operation_chooser, router
from cluster.sim.branches.branch import Branch
from cluster.sim.debugging.debugger import Debugger, QuestionResult
from cluster.sim.questions import measures
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.chart import draw_chart, format_answer
from cluster.sim.questions.faults import list_faults
from cluster.sim.questions.observation import Observation, Observer
from cluster.sim.questions.question import build_question
from cluster.sim.questions.reruns import answer_question
from cluster.sim.questions.table import draw_table
from cluster.sim.reenactment.live_run import USED_EVENTS
from cluster.sim.reenactment.search import reenact
from cluster.sim.repros.repro import build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.scripting.overrides import Reseed, format_override, parse_override
from cluster.sim.setup import Setup
from cluster.sim.workload import lab_clients
from cluster.telemetry.event_types.service_report import ServiceReport
from cluster.telemetry.events import NodeReady, OpsCounted, RoleReported, RumourLearned
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR
from cluster.telemetry.specs import LabSpec, WorkloadSpec
from cluster.text.durations import format_duration
from tests.marks import slow_except

QUIET = Setup(seed=4, nodes=3, steps=1, schedule=(), uniform_environment=True, clients=1, think_us=400 * MS)
PAUSE = "at 0.2 pause leader for 1s"


def open_script(*script: str, setup: Setup = QUIET) -> Debugger:
    return Debugger(replace(setup, script=script), lambda name, data: None)


def ask(debugger: Debugger, change: str) -> Answer:
    result = debugger.execute(f"what if {change} seeds 5")
    assert isinstance(result, QuestionResult)
    return result.what_if


def list_codes(answer: Answer) -> list[str]:
    return [note.code for note in answer.notes]


def list_durations_ms(branch: Branch) -> dict[int, int]:
    branch.finish()
    return {fault.id: fault.duration_us // MS for fault in list_faults(branch.trace)}


def test_what_if_overrides_round_trip() -> None:
    for action in (
        "drop fault 2",
        "fault 2 lasts 100ms",
        "set pre_vote off",
        "reseed 3",
        "after 2s heal",
        "run for 4s",
        "lab clients",
    ):
        line = f"before 9 {action}"
        assert format_override(parse_override(line)) == line
    for action in ("reseed x", "fault 2 lasts -1s", "after 2s why", "run for ever", "what if"):
        with pytest.raises(UsageError):
            parse_override(f"before 9 {action}")


def test_p_value_is_exact_also_with_ties() -> None:
    assert measures.compute_p_value([0] * 5, [1] * 5) == 2 / 252
    assert measures.compute_p_value([0] * 5, [0, 1, 1, 1, 1]) == 12 / 252
    assert measures.compute_p_value([1, 2, 4], [3, 5, 6]) == 4 / 20
    assert measures.compute_p_value([7] * 5, [7] * 5) == 1


def test_pairs_that_agree_decide_a_close_call() -> None:
    before = (19, 21, 21, 13, 13, 15, 16, 27, 15, 24)
    after = (16, 18, 10, 9, 7, 9, 12, 17, 11, 21)
    assert measures.compute_paired_p_value(before, after) == 4 / 1024
    assert measures.compute_paired_p_value(before, after[::-1]) == measures.compute_p_value(before, after) > 0.01
    assert measures.compute_paired_p_value(before, [count - 1 for count in before]) > 0.2


def test_invalid_questions_are_explained() -> None:
    debugger = open_script(PAUSE, "at 0.5 crash follower for 1s")
    for line, message in {
        "what now": "column 6: .*'if'",
        "what if heal": "column 9: .*a change",
        "what if fault lasts 2h": "up to 60s",
        "what if drop fault seeds 2": "5 to 50 seeds",
        "what if drop fault 9": "no fault #9",
        "what if drop m999999": "no message",
        "what if set attempts 3": "only at startup",
    }.items():
        with pytest.raises(UsageError, match=message):
            debugger.execute(line)
    assert list(debugger.branches) == ["a"]


@pytest.mark.exhaustive
@pytest.mark.parametrize("repair", ["undo", "heal n1", "resume n1"])
@pytest.mark.parametrize(
    ("edit", "expected"), [("drop fault 2", {}), ("fault 2 lasts 100ms", {2: 100}), ("fault 2 lasts 2s", {2: 2_000})]
)
def test_edit_changes_only_its_fault(repair: str, edit: str, expected: dict[int, int]) -> None:
    script = ("at 0.1 pause n2 for 3s", "at 0.2 pause n1", f"at 1 {repair}", "at 4 crash n3 for 1s")
    branch = Branch("b", replace(QUIET, script=script, overrides=(f"before 1 {edit}",)))
    assert list_durations_ms(branch) == {1: 3_000, **expected, 3: 1_000}


@pytest.mark.exhaustive
def test_drop_fault_keeps_later_debugger_commands() -> None:
    debugger = open_script(setup=replace(QUIET, steps=1_000))
    for line in ("to 0.5s", "crash n1 for 200ms", "to 1s", "isolate n2", "to 2s", "heal"):
        debugger.execute(line)
    before = list_durations_ms(debugger.run)
    debugger.execute("drop fault 1")
    assert list_durations_ms(debugger.run) == {2: before[2]}


@pytest.mark.exhaustive
def test_short_pause_causes_no_election_and_its_branch_replays() -> None:
    debugger = open_script(PAUSE)
    answer = ask(debugger, "fault lasts 100ms")
    assert answer.sentence.startswith("With a pause of 100 ms, there is no election")
    assert answer.measures[measures.ELECTIONS] == measures.Measure((1,) * 5, (0,) * 5, 2 / 252, is_effect=True)
    # Writes resume with the new leader's first commit.
    (outage,) = answer.unchanged.outages
    assert 0 <= outage.end_us - answer.unchanged.elected_at_us[0] < 10 * MS
    assert debugger.run.name == "a"
    debugger.execute("branch b")
    assert list_durations_ms(debugger.run) == {1: 100}
    assert debugger.run.outcome().trace_hash == run(debugger.run.setup).trace_hash


@pytest.mark.exhaustive
def test_pre_vote_prevents_an_election_after_the_heal() -> None:
    debugger = open_script("at 0.2 isolate follower", "at 1.5 heal")
    answer = ask(debugger, "set pre_vote off")
    assert "there is an election after the fault ends" in answer.sentence
    assert not any(answer.measures[measures.OUTAGE].original)
    terms = [period.term for period in answer.changed.candidates if period.end_us < answer.changed.fault[0].end_us]
    assert terms[:3] == [2, 3, 4]  # one for each timeout of the isolated node
    debugger.execute("branch b")
    assert debugger.execute("to role leader").at_us == answer.changed.elected_at_us[0]  # the run in the chart
    assert any("set pre_vote on " in line for line in debugger.execute("what if").text)
    assert "there is no election" in ask(debugger, "set pre_vote on").sentence


@pytest.mark.exhaustive
def test_check_quorum_and_detector_effects_are_found() -> None:
    debugger = open_script("at 0.5 isolate leader for 1.5s", setup=replace(QUIET, tuning=(("interval", "100ms"),)))
    assert "two nodes act as leader for" in ask(debugger, "set check_quorum off").sentence
    detection = ask(debugger, "tune detector timeout").measures[measures.DETECTION]
    assert detection.is_effect
    assert max(detection.original) < 700 * MS < min(detection.changed)


@pytest.mark.exhaustive
def test_comparison_continues_through_a_later_fault() -> None:
    debugger = open_script("at 0.2 disk followers slow 200ms for 3s", "at 0.7 crash leader for 3s")
    answer = ask(debugger, "drop fault 1")
    outage = answer.measures[measures.OUTAGE]
    assert outage.is_effect
    assert max(outage.changed) < 600 * MS
    assert min(outage.original) > 2 * SECOND
    assert answer.end_us > answer.changed.other_faults[0].end_us


@pytest.mark.exhaustive
def test_later_fault_strikes_the_leader_of_each_side() -> None:
    answer = ask(open_script("at 0.2 pause leader for 600ms", "at 1.2 crash leader for 500ms"), "drop fault 1")
    struck = []
    for seen in (answer.unchanged, answer.changed):
        (crash,) = seen.other_faults
        leader = [period.node for period in seen.leaders if period.start_us < crash.start_us][-1]
        assert crash.text == f"crash {leader}"
        struck.append(leader)
    assert struck[0] != struck[1]


@pytest.mark.exhaustive
def test_later_fault_without_a_target_is_reported() -> None:
    answer = ask(open_script("at 0.2 crash leader for 1s", "at 0.25 pause leader for 1s"), "drop fault 1")
    assert "unequal_faults" in list_codes(answer)


@pytest.mark.exhaustive
def test_slower_heartbeats_do_not_remove_the_outage_of_a_failover() -> None:
    answer = ask(open_script("at 0.5 crash leader for 1s"), "set heartbeat_us 120ms")
    assert not any(measure.is_effect for measure in answer.measures.values())


@pytest.mark.exhaustive
def test_late_writes_are_slow_and_not_stopped() -> None:
    answer = ask(open_script("at 0.2 latency all 55ms for 2s", "at 0.3 expect writes for 1s"), "drop fault")
    assert not any(answer.measures[measures.OUTAGE].original)
    assert min(answer.measures[measures.SLOW].original) > 1_500 * MS
    assert answer.sentence == "Without the latency fault, there is still no election, and no response is slow."
    assert "Slow responses: for how long requests took 100 ms or more." in [note.text for note in answer.notes]


@pytest.mark.exhaustive
def test_outage_that_outlasts_the_comparison_is_a_lower_bound() -> None:
    debugger = open_script("at 0.2 crash all", "at 1 expect leader within 1s")
    answer = ask(debugger, "fault lasts 100ms")
    assert answer.end_us == debugger.run.end_us  # and not at the end of the crash, ten minutes later
    assert "instead of at least 1.8 s" in answer.sentence
    assert set(answer.measures[measures.TERM].original) == {1}
    assert debugger.execute("what if").text[0].endswith("crash all, until the run ends")


def list_rows(answer: Answer, title: str) -> list[str]:
    return [line for line in format_answer(answer) if line.startswith(f"  {title} ")]


@pytest.mark.exhaustive
def test_node_that_gets_no_pre_vote_keeps_its_term_in_the_chart() -> None:
    answer = ask(open_script("at 0.2 partition followers > leader for 2s"), "fault lasts 1.9s")
    label = f"{answer.unchanged.leaders[0].node}: pre-votes only, term stays 1"
    assert answer.unchanged.leaders[-1].term > 1
    rows = ["".join(text for text, _ in row) for row in draw_chart(answer, 120)]
    assert [label in row for row in rows if row.startswith("  candidate")] == [True, True]
    assert "no figure in the table changes" in answer.sentence  # but the campaign is shorter


@pytest.mark.exhaustive
def test_outage_that_began_before_the_fault_counts_in_full() -> None:
    debugger = open_script("at 0 workload 100", "at 0.2 pause all for 1.5s", "at 1.2 dup n1 10% for 100ms")
    answer = ask(debugger, "drop fault 2")
    assert min(answer.real[measures.OUTAGE], *answer.measures[measures.OUTAGE].original) > 1_300 * MS
    early_us = answer.start_us - answer.unchanged.client_outages[0].start_us
    assert f", from -{format_duration(early_us)}" in list_rows(answer, "outage")[1]


@pytest.mark.exhaustive
def test_outage_that_is_older_than_the_added_clients_is_a_lower_bound() -> None:
    answer = ask(open_script("at 0.2 pause all for 1.5s", "at 1.2 dup n1 10% for 100ms"), "drop fault 2")
    assert "clients_added" in list_codes(answer)
    table, upper, lower = list_rows(answer, "outage")
    assert (table.count("+"), "at least" in upper, "at least" in lower) == (2, True, True)
    assert "not seen" in table  # the run's own client sent no request during the pause


@pytest.mark.exhaustive
def test_close_call_gets_twice_the_seeds() -> None:
    question = build_question(open_script(PAUSE).run, 0, DropFault(1))

    def observe(overrides: Sequence[str], *, period: int) -> Observation:
        """Every original rerun has an election, but only every `period`-th changed one."""
        seed = next((int(line.split()[-1]) for line in overrides if "reseed" in line), 0)
        has_election = question.change not in overrides or seed % period == 0
        elected_at_us = [question.start_us] if has_election else []
        return Observation(start_us=question.start_us, end_us=question.end_us, elected_at_us=elected_at_us)

    answers = [answer_question(question, partial(observe, period=period)) for period in (1, 2, 100)]
    assert [answer.seeds for answer in answers] == [10, 20, 10]
    assert [answer.measures[measures.ELECTIONS].is_effect for answer in answers] == [False, True, True]


@pytest.mark.exhaustive
def test_changed_election_timeout_applies_to_the_first_timers() -> None:
    debugger = open_script("at 0.5 crash leader for 500ms")
    assert ask(debugger, "set election_max_us 4s").measures[measures.OUTAGE].is_higher


@pytest.mark.exhaustive
def test_question_about_gossip_follows_the_rumor() -> None:
    debugger = open_script("at 0.5 rumor hello", setup=replace(QUIET, nodes=9))
    debugger.execute("to 2s")
    answer = ask(debugger, "tune fanout 1")
    assert answer.sentence.startswith("With fanout 1, the rumor reaches every node after ")
    learned_us = []
    branch = replace(debugger.run.setup, overrides=answer.overrides)
    run(branch, lambda event: isinstance(event, RumourLearned) and learned_us.append(event.at_us))
    assert len(learned_us) == 9
    assert measures.measure(answer.changed, answer.end_us)[measures.RUMOR] == learned_us[-1] - learned_us[0]


@pytest.mark.exhaustive
def test_saved_branch_with_added_clients_needs_version_14() -> None:
    debugger = open_script(PAUSE)
    assert "clients_added" in list_codes(ask(debugger, "drop fault"))
    debugger.execute("branch b")
    repro = decode_repro(encode_repro(build_repro(debugger.run.outcome())), "b.json")
    assert replay(repro)[1]


def test_simulated_lab_clients_have_the_live_settings() -> None:
    assert (LabSpec().clients, LabSpec().workload_rate) == (lab_clients.LAB_CLIENT_COUNT, lab_clients.LAB_RATE)
    assert WorkloadSpec("c1", {}, (), b"", "", 0, 0).timeout_us == lab_clients.REQUEST_TIMEOUT_US
    assert client.CATCH_UP_OPERATIONS == lab_clients.CATCH_UP_OPERATIONS
    assert router._REDIRECTS_MAX == lab_clients.REDIRECTS_MAX
    assert operation_chooser._READ_PERCENT == lab_clients.READ_PERCENT


@pytest.mark.exhaustive
def test_outage_after_the_election_is_explained_only_if_the_clients_wait() -> None:
    for fault, is_explained in (("pause", True), ("crash", False)):
        answer = ask(reenact_script(f"at 1 {fault} leader for 1.5s"), "drop fault")
        assert ("clients_wait" in list_codes(answer)) == is_explained
        assert (min(answer.measures[measures.OUTAGE].original) > 900 * MS) == is_explained


def reenact_script(*script: str, edit=lambda event: event, until_us=10**9, fault_id=1) -> Debugger:
    """Open a re-enactment of a simulated run, whose events stand in for those of a live lab."""
    events = []
    run(replace(QUIET, script=script), events.append)
    events[0] = replace(events[0], profile="demo")
    used = [edit(event) for event in events if isinstance(event, (*USED_EVENTS, HistoryLine))]
    known = [event for event in used if event.at_us <= until_us]
    return Debugger(reenact(known, fault_id=fault_id), lambda name, data: None)


def replace_history_by_report(event, *, is_final: bool):
    if not isinstance(event, HistoryLine):
        return event
    report = ServiceReport(now_us=event.at_us, decided_us=event.at_us, is_final=is_final)
    return OpsCounted(event.at_us, 1, 1, 0, 0, 0, 0, 40, service=report)


@pytest.mark.exhaustive
def test_outage_that_the_lab_may_not_have_reported_yet_is_unknown() -> None:
    script = ("at 0 workload 40", "at 1 pause follower for 1s")
    assert ask(reenact_script(*script), "drop fault").real[measures.OUTAGE] == 0
    for is_final in (False, True):
        edit = partial(replace_history_by_report, is_final=is_final)
        real = ask(reenact_script(*script, edit=edit, until_us=1_500 * MS), "drop fault").real
        assert real.get(measures.OUTAGE) == (0 if is_final else None)


@pytest.mark.exhaustive
def test_history_shows_the_outage_of_a_run_that_ends_soon_after_its_fault() -> None:
    for target, has_outage in (("follower", False), ("all", True)):
        debugger = reenact_script("at 0 workload 40", f"at 1 pause {target} for 1s", until_us=1_700 * MS)
        assert bool(ask(debugger, "drop fault").real[measures.OUTAGE]) == has_outage


@pytest.mark.exhaustive
def test_live_rumor_can_be_asked_about_with_or_without_an_earlier_fault() -> None:
    for faults in ((), ("at 1 pause follower for 100ms",)):
        debugger = reenact_script(*faults, "at 4 rumor hello", fault_id=0)
        assert any("what if tune fanout 1 " in line for line in debugger.execute("what if").text)
        assert measures.RUMOR in ask(debugger, "tune fanout 1").measures


@pytest.mark.exhaustive
def test_rumor_with_which_a_lab_starts_is_not_asked_about() -> None:
    startup = f"at 0.1 rumor {STARTUP_RUMOUR}"
    with pytest.raises(UsageError, match="no fault to ask about"):
        reenact_script(startup, fault_id=0)
    answer = ask(reenact_script(startup, "at 0.1 pause leader for 500ms"), "tune fanout 1")
    assert answer.fault
    assert measures.RUMOR not in answer.measures


@pytest.mark.exhaustive
def test_fault_that_began_before_the_simulation_is_not_compared_with_the_live_run() -> None:
    debugger = reenact_script("at 1 pause follower for 60s", "at 50 pause leader for 1s", fault_id=2)
    answer = ask(debugger, "drop fault 1")
    assert answer.premise.startswith("without fault #1 (pause n")
    assert list_codes(answer)[0] == "fault_moved"
    assert not answer.is_live
    assert draw_table(answer, 80)[0][0][0].split()[3] == "simulated"


@pytest.mark.exhaustive
def test_chart_has_only_the_suspicions_that_the_table_counts() -> None:
    script = ("at 0.5 crash n2 for 4s", "at 2 pause n3 for 1s")
    debugger = open_script(*script, setup=replace(QUIET, nodes=5, tuning=(("interval", "100ms"),)))
    debugger.execute("to 2.5s")
    assert any("without fault #1 (crash n2)" in line for line in debugger.execute("what if").text)
    text = debugger.execute("what if drop fault seeds 5").text
    before, after = (line for line in text if line.startswith("  suspected"))
    assert ("n3" in before, "n2" in before) == (True, False)
    assert after.endswith("no one new")


@pytest.mark.exhaustive
def test_both_sides_include_the_time_that_the_live_restart_took() -> None:
    def delay_restart(event):
        is_restart = isinstance(event, NodeReady) and event.at_us > SECOND
        return replace(event, at_us=event.at_us + 300 * MS) if is_restart else event

    answer = ask(reenact_script("at 1 crash follower for 1s", edit=delay_restart), "fault lasts 200ms")
    lengths_ms = [(seen.fault[0].end_us - answer.start_us) // MS for seen in (answer.unchanged, answer.changed)]
    assert lengths_ms == [1_300, 500]
    assert answer.premise == "with a crash of 200 ms"
    assert "startup_included" in list_codes(answer)


@pytest.mark.exhaustive
def test_answer_has_the_live_run_and_repeats_that_the_simulation_differs() -> None:
    def hide_election(event):
        return replace(event, role="follower") if isinstance(event, RoleReported) and event.term > 1 else event

    answer = ask(reenact_script("at 1 pause leader for 1s", edit=hide_election), "tune threshold 16")
    assert answer.is_live
    assert answer.real[measures.ELECTIONS] == 0
    warnings = [note.text for note in answer.notes if note.is_warning]
    assert warnings[0].startswith("This simulation differs from the live run from ")
    assert warnings[1] == "The live run had no election, unlike every rerun of it."


@pytest.mark.exhaustive
def test_longer_fault_outlasts_the_original_run() -> None:
    answer = ask(open_script(PAUSE), "fault lasts 12s")
    assert not answer.stop_reason
    assert answer.changed.fault[0].end_us - answer.start_us == 12 * SECOND
    assert answer.real_end_us < answer.end_us
    assert "real_run_is_shorter" in list_codes(answer)


@pytest.mark.exhaustive
def test_questions_do_not_use_up_the_branches() -> None:
    debugger = open_script(PAUSE)
    answer = ask(debugger, "drop fault")
    debugger.execute("branch b")
    opened = debugger.run
    debugger.execute("undo")
    debugger.answer_question = lambda question: answer
    for _ in range(20):
        ask(debugger, "drop fault")
    assert debugger.branches["b"] is opened


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", slow_except(range(1, 13), [1, 2]))
def test_unchanged_question_finds_no_effect(seed: int) -> None:
    debugger = open_script("at 0.2 loss all 60% for 1s", setup=replace(QUIET, seed=seed))
    assert ask(debugger, "set pre_vote on").sentence.startswith("With pre-vote, nothing changes: ")


@pytest.mark.exhaustive
def test_chance_alone_is_rarely_called_an_effect() -> None:
    """Unlike in an unchanged question, the two sides have different seeds here, so their runs do differ."""
    question = build_question(open_script("at 0.2 loss all 60% for 1s").run, 0, DropFault(1))
    runs = [Observer(question).observe([question.format_override(Reseed(seed))]) for seed in range(1, 101)]
    assert {bool(seen.elected_at_us) for seen in runs} == {True, False}
    sides = [runs[start : start + 5] for start in range(0, len(runs), 5)]
    verdicts = []
    for first, second in combinations(sides, 2):
        compared = measures.compare_sides(first, second, question.end_us)
        verdicts.append(any(measure.is_effect for measure in compared.values()))
    assert sum(verdicts) <= 0.03 * len(verdicts)


@pytest.mark.exhaustive
def test_compare_of_a_reenactment_stops_at_the_next_fault() -> None:
    debugger = reenact_script("at 1 pause leader for 1s", "at 4 crash leader for 1s")
    assert "there is no election" in ask(debugger, "fault lasts 50ms").sentence
    debugger.execute("branch b")
    result = debugger.execute("compare")
    assert result.conclusion.startswith("until the next fault, branch b elects no new leader, but branch a elects")
    verdicts = [line for line in result.text if "all invariants hold" in line]
    assert len(verdicts) == 2
    assert all("the simulated clients differ" in line for line in verdicts)


@pytest.mark.exhaustive
def test_set_changes_the_running_nodes() -> None:
    debugger = open_script("at 0.2 isolate n2 for 2s")
    for line in ("to 300ms", "set pre_vote off", "set threshold 12", "to 2s"):
        debugger.execute(line)
    assert debugger.run.trace.value("n2", "term", debugger.step) > 4
    assert debugger.run.policy_at(debugger.step).detect.threshold == 12
