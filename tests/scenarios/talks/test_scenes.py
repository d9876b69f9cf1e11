"""Which takes a rehearsal accepts, and what their scenes show, on the recording of a simulated run."""

from functools import cache

import pytest

from cluster.core.errors import UsageError
from cluster.core.gossip.messages import GossipMessage
from cluster.core.types import MS
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION
from cluster.sim.setup import Setup
from cluster.telemetry.tracing.input_kinds import TRACE_STARTED
from cluster.telemetry.tracing.turn_reports import encode_turn_reports
from cluster.telemetry.view import EMPTY
from scenarios.talks.conditions import Condition
from scenarios.talks.scenes import Take
from scenarios.talks.talk import Step
from scenarios.talks.values import VALUES, Observation
from tests.cluster.debugger.live_reports import START_US, events, note_of, reports
from tests.cluster.debugger.runs import election_wins, traced_run
from tests.cluster.telemetry.sample_events import light, opened

SCHEDULE = ("at 0 workload off", "at 0.6 rumor x", "at 1 crash leader for 1s", "at 2.5 isolate n2")
SETUP = Setup(seed=4, nodes=3, clients=1, steps=2_000, uniform_environment=True, fault_kinds=(), schedule=SCHEDULE)


def host_time(at_ms):
    return START_US + at_ms * MS


@cache
def record():
    trace, _ = traced_run(SETUP)
    run = RecordedRun(opened(START_US), over=True)
    for event in (*events(trace), light("linearizable", "violated", host_time(2_400))):
        run.add_event(event)
    for node, body in reports(trace, SETUP.members):
        run.add_reports(node, body)
    run.merge_until(1 << 60)
    return run


def begin(began_ms, *earlier, caption="", **step):
    return Take(Step(caption=caption, **step), earlier, record(), host_time(began_ms))


def build(began_ms, ended_ms, *earlier, **step):
    return begin(began_ms, *earlier, **step).build_scene(host_time(ended_ms), EMPTY)


@pytest.mark.parametrize("position", range(3))
def test_every_expectation_is_checked(position):
    expect = ["role leader", "{votes} = 2"]
    build(900, 1_900, expect=tuple(expect))
    expect.insert(position, "{term} = 9")
    with pytest.raises(UsageError, match=r"expect: '\{term\} = 9' does not hold"):
        build(900, 1_900, expect=tuple(expect))


def test_step_that_misses_its_stop_fails():
    with pytest.raises(UsageError, match="until: 'role leader' did not occur"):
        build(900, 1_010, until="role leader")


@pytest.mark.parametrize(("until", "stops"), [("role leader", [False, True]), ("", [True, True])])
def test_take_runs_until_its_stop(until, stops):
    take = begin(900, until=until)
    assert [take.has_stopped(host_time(at_ms)) for at_ms in (1_010, 1_900)] == stops


def test_scene_lasts_from_its_fault_to_its_stop_and_uses_earlier_values():
    old, new, *_ = election_wins(record().trace)
    before = build(0, 500, id="Old")
    caption = "{node} replaces\n {old.leader} after {elapsed}"
    scene = build(900, 1_900, before, do=("crash {old.leader}",), until="role leader", caption=caption)
    assert scene.commands == (f"crash {old.node}",)
    assert scene.caption == f"{new.node} replaces {old.node} after {round(new.at_us / MS) - 1_000} ms"
    assert record().trace.events_at(scene.footage.first_step + 1)
    assert scene.footage.last_step == new.step


@pytest.mark.parametrize(
    ("marked_ms", "step", "began_ms"),
    [
        (550, {"do": ("rumor x",)}, 600),
        (550, {"do": ("put a 1",)}, 550),
        (550, {"prepare": ("heal",)}, 550),
        pytest.param(2_400, {"do": ("isolate n2",)}, 2_500, id="marked at an earlier event"),
    ],
)
def test_step_with_commands_begins_at_their_effect_or_else_at_its_marker(marked_ms, step, began_ms):
    footage = build(marked_ms, marked_ms + 200, build(0, 400), **step).footage
    assert footage.time_of_step(footage.first_step) == began_ms * MS


def test_step_without_commands_begins_at_the_previous_stop():
    earlier = [build(0, ended_ms) for ended_ms in (200, 300, 400)]
    assert build(550, 700, *earlier).footage.first_step == earlier[-1].footage.last_step


@pytest.mark.parametrize(
    ("period_ms", "step", "protocol", "topic"),
    [
        ((900, 1_900), {"expect": ("{votes} = 2", "no truncate"), "until": "role leader"}, RAFT, "role leader"),
        ((500, 900), {}, RAFT, "commit of leader"),
        ((500, 900), {"view": "spread"}, RUMOUR, "rumor"),
        ((500, 900), {"view": "phi", "peer": "N2"}, SUSPICION, "n2 not suspected"),
        ((2_500, 3_300), {"view": "phi", "peer": "n2"}, SUSPICION, "n2 suspected"),
        ((2_300, 2_400), {}, RAFT, "violation"),
        ((2_400, 2_450), {}, RAFT, "commit"),
    ],
)
def test_why_topic_is_the_subject_of_the_step(period_ms, step, protocol, topic):
    scene = build(*period_ms, **step)
    assert (scene.focus.protocol, scene.why_topic) == (protocol, topic)


@pytest.mark.parametrize(
    ("ended_ms", "caption", "text"),
    [
        (50, "{votes} {copies} {reached}", "0 0 0"),
        (990, "{term} {copies} {reached} {violations} {suspecting}", "1 3 3 0 0"),
        (1_900, "{term} {copies} {reached}", "2 2 2"),
        pytest.param(2_000, "{reached}", "2", id="a restart loses the rumor"),
        (3_300, "{violations} {check} {suspecting}", "1 linearizability 2"),
    ],
)
def test_caption_has_the_values_at_the_end_of_the_step(ended_ms, caption, text):
    assert build(0, ended_ms, caption=caption, peer="n2").caption == text


@pytest.mark.parametrize("name", ["leader", "voters", "silence", "check"])
def test_caption_with_a_missing_value_fails(name):
    with pytest.raises(UsageError, match="the run has no value"):
        build(0, 50, caption=f"{{{name}}}")


@pytest.mark.parametrize("text", ["role leader", "{votes} = 2"])
def test_stop_is_found_in_the_last_step_but_not_after_it(text):
    footage = build(900, 1_900, until="role leader").footage
    won = footage.last_step
    condition = Condition(text, {})
    assert condition.find_stop(footage._replace(first_step=won - 1), "n1") == won
    assert condition.find_stop(footage._replace(first_step=won - 2, last_step=won - 1), "n1") is None


def test_stop_of_the_previous_step_is_not_used_again():
    previous = build(0, 900, until="{term} = 1")
    assert not begin(900, previous, until="{term} = 1").has_stopped(host_time(1_900))


def test_node_is_reached_even_if_its_report_of_the_rumor_was_dropped():
    (dropped,) = record().trace.turns_at(build(550, 900, until="{reached} = 2").footage.last_step)
    trace, _ = traced_run(SETUP)
    run = RecordedRun(opened(START_US), over=True)
    for event in events(trace):
        run.add_event(event)
    for node in SETUP.members:
        turns = [turn for turn in trace.turns if turn.node == node]
        before = [note_of(turn, trace) for turn in turns if turn.at_us < dropped.at_us]
        after = [note_of(turn, trace) for turn in turns if turn.at_us > dropped.at_us]
        run.add_reports(node, encode_turn_reports(before))
        run.add_reports(node, encode_turn_reports(after), dropped_count=1)
    ended_us = host_time(1_900)  # the two running nodes have since reported their full state
    run.merge_until(ended_us)
    assert Take(Step(caption="{reached}"), [], run, START_US).build_scene(ended_us, EMPTY).caption == "2"
    take = Take(Step(caption="", until="{reached} = 2"), [], run, START_US)
    footage = take.build_scene(ended_us, EMPTY).footage
    before, at_stop = (Observation(footage._replace(last_step=footage.last_step - back), "n1") for back in (1, 0))
    assert (before("reached"), at_stop("reached"), at_stop("node")) == (1, 2, dropped.node)
    resumed = [turn.step for turn in run.trace.turns if turn.input_kind == TRACE_STARTED]
    assert [VALUES["reached"].may_change_at(run.trace, step) for step in resumed] == [True] * 3


def test_step_can_stop_at_a_crash():
    footage = build(900, 1_900, until="{reached} = 2").footage
    assert footage.time_of_step(footage.last_step) == 1_000 * MS


def test_loss_is_counted_in_only_one_of_two_steps():
    first = build(2_500, 3_000, until="{lost} = 1", caption="{lost}")
    second = build(3_000, 3_000, first, caption="{lost}")
    assert int(first.caption) + int(second.caption) == int(build(2_500, 3_000, caption="{lost}").caption)


def test_silence_and_limit_are_those_of_the_peer():
    crashed, successor, *_ = (turn.node for turn in election_wins(record().trace))
    footage = build(900, 1_900).footage
    values = Observation(footage, crashed)
    limits_us = [snapshot.silence_limits_us[0] for snapshot in values.list_detectors()]
    assert values("silence") in limits_us
    assert values("limit") == sum(limits_us) // 2
    assert Observation(footage, successor)("silence") is None
    assert Observation(footage, "n9")("limit") is None


def test_gossip_rate_is_per_second():
    footage = build(500, 1_000).footage  # the crash is exactly at its end
    count = sum(isinstance(sent.message, GossipMessage) for turn in footage.list_turns() for sent in turn.sent)
    assert Observation(footage, "n1")("gossip_rate") == 2 * count > 0


def test_two_values_can_be_compared_without_naming_a_node():
    Condition("{leader} != {follower}", {}).check_comparison(lambda name: VALUES[name].example, ["n1"])
