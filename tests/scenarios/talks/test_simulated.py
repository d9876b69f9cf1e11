"""Talks in the simulator: exact stops, message rules, the checkers, and the speaker's own actions."""

import asyncio
import threading

import pytest

from cluster.commands import parse
from cluster.core.errors import UsageError
from cluster.debugger.debug_commands import Drop, LabCommand
from cluster.debugger.picture.clip import Clip
from cluster.debugger.picture.frames import Film
from scenarios.talks.conditions import Condition
from scenarios.talks.improvisation import improvise
from scenarios.talks.loading import load_talk
from scenarios.talks.simulated import SimulatedPerformance
from scenarios.talks.talk import Step, Talk
from scenarios.talks.values import Observation, fill

pytestmark = pytest.mark.exhaustive

HEAD = """title = "T"
simulated = true
set = { pre_vote = false, check_quorum = false, election_timers = false }
"""
ELECTION = 'do = ["crash n1", "timeout n2"]\nuntil = "role leader"'


@pytest.fixture
def perform(tmp_path):
    def run(*steps):
        path = tmp_path / "t.toml"
        path.write_text(HEAD + "".join(f'[[step]]\ncaption = "c"\n{step}\n' for step in steps))
        return asyncio.run(SimulatedPerformance(load_talk(str(path))).perform(len(steps) - 1))

    return run


def read(scene, name):
    return Observation(scene.footage, "n1")(name)


def test_step_stops_at_its_event_and_the_next_starts_there(perform):
    won, crashed = perform(ELECTION, 'do = ["crash n2", "drop message from n2"]\nuntil = "5s"')
    assert (read(won, "leader"), read(won, "votes"), read(won, "logs")) == ("n2", 3, "1 / 1 2 / 1 / 1 / 1")
    assert won.run.steps_available == won.footage.last_step == crashed.footage.first_step
    assert crashed.run.trace.turns_within(0, won.footage.last_step) == won.run.trace.turns_within(0, 10**9)
    # No timer expires by itself, and the duration is exact.
    assert (read(crashed, "leader"), read(crashed, "commit"), read(crashed, "elapsed")) == (None, 1, 5_000_000)


def test_delayed_message_arrives_in_a_later_step(perform):
    first, second = perform(
        'do = ["put x 1", "delay AppendEntries to n5 30ms"]\nuntil = "10ms"', 'until = "AppendEntries to n5"'
    )
    assert (read(first, "copies"), read(second, "elapsed")) == (4, 20_200)


@pytest.mark.parametrize(("is_broken", "check"), [("true", "no stale reads"), ("false", None)])
def test_stale_read_fails_a_check_in_the_step_of_the_reply(perform, is_broken, check):
    (scene,) = perform(f"""set = {{ serve_reads_locally = {is_broken} }}
prepare = ["put x 1", "to 5ms", "isolate n1", "timeout n2", "to role leader", "put x 2", "to 5ms"]
do = ["via n1 get x"]""")
    assert read(scene, "check") == check
    assert (scene.run.violation is None) == (check is None)


def test_reply_is_compared_and_printed_exactly(perform):
    (scene,) = perform('do = ["via n1 put Balance 1000001  é{{x}}", "to 5ms", "get Balance"]\nuntil = "5ms"')
    assert fill("{{{reply}}}", {"": Observation(scene.footage, "n1")}) == "{Balance=1000001  é{x}}"
    exact = "{reply} = Balance=1000001  é{{x}}"
    assert Condition(exact, {}).holds(scene.footage, "n1")
    for old, new in (("1  ", "2  "), ("B", "b"), ("  ", " "), ("é", "è")):
        assert not Condition(exact.replace(old, new), {}).holds(scene.footage, "n1")


def test_disruptor_does_not_change_the_leaders_term(perform):
    (scene,) = perform('set = { check_quorum = true }\ndo = ["timeout n5"]\nuntil = "0.4ms"')
    text = fill("{term}; {leader_term}; {terms}; {reason}; {elapsed}", {"": Observation(scene.footage, "n1")})
    assert text == "2; 1; 1 / 1 / 1 / 1 / 2; sticky; 0.4 ms"


@pytest.mark.parametrize(
    ("line", "topic"), [("to 1ms", ""), ("put x 1", "commit of leader"), ("transfer n2", "role leader")]
)
def test_why_topic_is_an_event_of_the_step(perform, line, topic):
    (scene,) = perform(f'do = ["{line}"]\nuntil = "5ms"')
    assert scene.why_topic == topic


def test_serializable_read_may_be_stale(perform):
    (scene,) = perform('do = ["isolate n5", "put x 1", "to 5ms", "via n5 get x serializable"]\nuntil = "5ms"')
    assert read(scene, "commit") == 2
    assert scene.run.violation is None


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ('do = ["timeout n1"]', "timeout n1: n1 is the leader"),
        ('do = ["crash n2", "timeout n2"]', "n2 is down and cannot time out"),
        ('do = ["remove n5", "to 5ms", "timeout n5"]', "n5 is not a voter"),
        ('do = ["isolate n1", "timeout n2", "to role leader", "timeout n1"]', "n1 is the leader of term 1"),
        ('do = ["drop RequestVote"]\nuntil = "1s"', "no message matched 'RequestVote'"),
        ('do = ["crash n2", "via n2 get x"]', "one running node"),
        ('do = ["crash n1", "expect leader within 1s"]', "expect leader within 1s: "),
        ('do = ["drop role leader"]', "step 1: do .*expected a message pattern"),
        ('do = ["delay RequestVote to n2"]', "step 1: do .*expected a duration"),
        ('do = ["drop AppendEntires to n2"]', "step 1: do .*did you mean 'AppendEntries'"),
        ('do = ["delay AppendEntires to n2 5ms"]', "step 1: do .*did you mean 'AppendEntries'"),
        ('do = ["delay Heartbeat with granted = yes 5ms"]', "step 1: do .*Heartbeat has no numeric field 'granted'"),
        ('do = ["via n9 get x"]', "step 1: do .*no node 'n9'"),
        ('do = ["add n6"]', "step 1: do .*increase `nodes`"),
        ('do = ["workload 10"]', "step 1: do .*a simulated talk has no 'workload'"),
    ],
)
def test_impossible_command_fails_the_step(perform, step, message):
    with pytest.raises(UsageError, match=message):
        perform(step)


def test_speaker_changes_the_outcome_without_changing_the_script(perform):
    (scripted,) = perform('prepare = ["crash n1,n5"]\ndo = ["timeout n2"]\nuntil = "disk of n2"')
    step = scripted.footage.last_step
    (request,) = (sent for sent in scripted.run.list_in_flight() if (sent.kind, sent.receiver) == ("RequestVote", "n3"))
    dropped = improvise(scripted, step, Drop(request.number))
    assert read(dropped, "leader") is None
    assert read(improvise(dropped, dropped.footage.last_step, LabCommand(parse("timeout n4"))), "leader") == "n4"
    assert read(improvise(scripted, step, None), "leader") == "n2"
    assert scripted.run.steps_available == step


def go_on(scene, *lines):
    for line in lines:
        scene = improvise(scene, scene.footage.last_step, line)
    return scene


@pytest.mark.parametrize(
    ("before", "lines"),
    [
        ("to 1ms", []),
        ("pause n2-n5", ["resume n2-n5"]),
        ("crash n2-n5", ["restart n2-n5"]),
        ("set election_timers on", []),
    ],
)
def test_election_timers_run_off_script(perform, before, lines):
    (scene,) = perform(f'do = ["crash n1", "{before}"]')
    assert read(go_on(scene, *lines, "to {leaders} = 1"), "leader_term") == 2


def test_timers_start_afresh_and_their_bars_drain(perform):
    (scripted,) = perform('do = ["crash n1"]\nuntil = "3s"')
    scene = go_on(scripted, "to 900ms")
    film = Film(Clip(scene.footage, scene.focus))
    frame = film.frame_at(film.clip.end_s)
    assert not frame.notes
    assert all(0.05 < node.timer_us / frame.timer_max_us < 0.55 for node in frame.nodes[1:])


def test_command_keeps_a_write_that_the_picture_has_not_reached(perform):
    written = go_on(*perform(""), "put x 7")
    cut = improvise(written, written.footage.first_step, "partition n4 | n5")
    assert read(go_on(cut, "get x"), "reply") == "x=7"


@pytest.mark.parametrize(
    "line", ["freeze", "reset", "workload on", "crash n9", "put x {", "to no commit", "drop", "?!"]
)
def test_impossible_typed_command_is_rejected(perform, line):
    (scene,) = perform("")
    with pytest.raises(UsageError):
        go_on(scene, line)


def test_step_expects_a_rejection_and_the_talk_continues(perform):
    rejected, accepted = perform(
        'do = ["crash n1", "timeout n2", "to role leader", "remove n1"]\nrejection = "no entry"\nuntil = "5ms"',
        'do = ["remove n1"]\nuntil = "5ms"',
    )
    assert rejected.rejection == "'remove n1' was rejected: no entry of term 2 is committed yet"
    assert (read(rejected, "config"), read(accepted, "config")) == ("n1 n2 n3 n4 n5", "n2 n3 n4 n5")


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (["remove n5"], "expected 'no entry', but 'remove n5' was accepted"),
        (["crash n1", "remove n5"], "expected 'no entry', but .* there is no leader"),
        (["timeout n2", "to role leader", "remove n4", "remove n5"], "^remove n4: no entry"),
        (["to 1ms"], "step 1: rejection: `do` must end"),
        ([], "step 1: rejection: `do` must end"),
    ],
)
def test_only_the_expected_rejection_passes(perform, lines, message):
    with pytest.raises(UsageError, match=message):
        perform(f'do = {lines}\nrejection = "no entry"')


def test_cancelled_step_ends_its_thread(perform):
    (scene,) = perform("")
    performance = SimulatedPerformance(load_talk("raft-safety"))
    has_begun, is_cancelled = threading.Event(), threading.Event()
    steps = []

    def work(on_step):
        for step in scene.run.fork(scene.footage.last_step, on_step).run_for(1_000_000):
            steps.append(step)
            has_begun.set()
            is_cancelled.wait()

    async def cancel():
        task = asyncio.create_task(performance.simulate(work))
        await asyncio.to_thread(has_begun.wait, 60)
        progress = performance.progress
        task.cancel()
        await asyncio.wait([task])
        is_cancelled.set()
        return progress

    assert asyncio.run(cancel()) == f"at 1.0 s, event {steps[0]:,} of at most 200,000"
    assert len(steps) == 1


def test_wait_in_vain_names_its_condition_and_what_happened_instead(monkeypatch):
    step = Step(caption="", do=("crash n5", "put x 1", "to 5ms", "restart n5"), until="InstallSnapshot")
    progress = []
    monkeypatch.setattr("scenarios.talks.simulated.STEP_TIMEOUT_S", 1)
    spy = property(fset=lambda _, text: progress.append(text))
    monkeypatch.setattr(SimulatedPerformance, "progress", spy, raising=False)
    with pytest.raises(UsageError) as raised:
        asyncio.run(SimulatedPerformance(Talk(title="", simulated=True, steps=(step,))).perform(0))
    assert "at 1.5 s, waiting up to 1 s for InstallSnapshot" in progress
    assert str(raised.value) == (
        "until: 'InstallSnapshot' did not occur after 1 s. Events: crash n5; n5 restarts. Leader: n1, commit index: 2. "
        "The log is not compacted: lower snapshot_every and snapshot_trailing"
    )


def test_wait_that_reaches_the_event_limit_names_its_condition(perform, monkeypatch):
    monkeypatch.setattr("cluster.sim.branches.staged_run.RECORDED_STEPS_MAX", 2_000)
    with pytest.raises(UsageError, match=r"'role leader' did not occur yet.*2,000 events.*crash n1\. Leader: none"):
        perform('do = ["crash n1"]\nuntil = "role leader"')
