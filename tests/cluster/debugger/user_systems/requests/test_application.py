"""The debugger's commands in the run of an application."""

import pytest

from cluster.debugger.debugger import NotReached
from cluster.debugger.user_systems.evidence import SIMULATED_RUN
from cluster.debugger.user_systems.requests.debugger import RequestDebugger
from cluster.debugger.user_systems.steps import find_story_step
from cluster.failure_story.model import StoryLine
from cluster.telemetry.event_types.messages import MessageRecord, MessagesLogged
from cluster.telemetry.event_types.requests import RequestsLogged
from cluster.telemetry.event_types.traffic import StderrLine, StderrLogged
from cluster.telemetry.events import ProcessChanged, UnexpectedExit
from tests.cluster.debugger.user_systems.requests.application_runs import build_run, request

POP = request(1, "worker redis", "BLPOP parcels 0", 10, 25, "[parcels, P702]")
PUSH = request(2, "web redis", "RPUSH parcels P702 n1", 20, 22, "1")


def ask(run, *commands):
    debugger = RequestDebugger(run, print)
    return ["\n".join(debugger.execute(command).text) for command in commands]


def test_result_is_listed_when_it_is_answered():
    [listing] = ask(build_run([POP, PUSH, request(3, "web redis", "GET P7020", 30, 31)]), "requests P702")
    heading, waiting, push, answer = listing.splitlines()
    assert "2 of 3 recorded requests" in heading
    assert waiting.endswith("worker to redis: “BLPOP parcels 0”")
    assert push.endswith("“RPUSH parcels P702 n1” → 1 after 2 ms")
    assert answer.endswith("→ [parcels, P702] after 15 ms")


def test_requests_that_share_a_step_are_visited_in_turn():
    run = build_run([POP, PUSH])
    first, second, result = ask(run, "to request", "to request", "to P702")
    assert first.startswith("step 0, 0.0100 s: worker to redis")
    assert second.startswith("step 0, 0.0200 s: web to redis")
    assert result.startswith("step 0, 0.0250 s: redis to worker")
    with pytest.raises(NotReached):
        ask(run, "to RPUSH from worker")


def test_word_in_a_log_still_leads_to_that_line():
    run = build_run([POP, PUSH], StderrLogged(40_000, (StderrLine(at_us=40_000, node="n3", text="packed P702"),)))
    assert "packed P702" in ask(run, "to P702")[0]
    assert "RPUSH" in ask(run, "find P702")[0]


def test_followed_write_comes_with_its_rollback_and_an_outage_with_its_end():
    write = request(1, "web db", "INSERT A118", 10, 11, fate="rolled-back", settled_by=2)
    changes = [(15, "down"), (50, "up"), (90, "down")]
    events = [ProcessChanged(at_ms * 1000, "n4", state, 1, 1, "crash") for at_ms, state in changes]
    run = build_run([write, request(2, "web db", "ROLLBACK", 20, 21)], RequestsLogged(0, (), 5), *events)
    heading, insert, down, rollback, up = ask(run, "requests A118")[0].splitlines()
    assert heading.endswith("others were not recorded")
    assert insert.endswith("rolled back")
    assert "ROLLBACK" in rollback
    assert down.endswith("redis is down: crash")
    assert up.endswith("redis is up again")


def test_request_and_lost_response_have_the_steps_of_their_packets():
    lost = request(1, "buyer web", "POST /tickets", 1, 4, "201 Created", loss="response")
    packets = (
        MessageRecord(1, 1000, "n1", "n1", "n2", "tcp", "{}", 9, "delivered", 2000),
        MessageRecord(2, 3000, "n2", "n2", "n1", "tcp", "{}", 9, "delivered", 4000),
        MessageRecord(3, 4000, "n1", "n1", "n2", "tcp", "{}", 9, "delivered", 5000),
    )
    run = build_run([lost], MessagesLogged(5000, packets), run=SIMULATED_RUN)
    lines = [StoryLine(at_us, "request", (), "", request=lost) for at_us in (lost.sent_us, lost.ended_us)]
    assert [find_story_step(run, line) for line in lines] == [1, 4]
    [text] = ask(run, "to 4")
    assert "╳ 201 Created" in text
    assert "m2 from web to buyer is lost" in text


@pytest.mark.parametrize(
    ("node", "code", "expected"),
    [("n1", 0, "buyer has finished"), ("n1", 1, "buyer is down: exited"), ("n2", 0, "web is down: exited")],
)
def test_only_a_driver_that_succeeds_has_finished(node, code, expected):
    events = ProcessChanged(9, node, "down", 1, 1, "exited"), UnexpectedExit(9, node, 1, "", "", code, (), bool(code))
    assert ask(build_run([POP], *events), "to crash")[0].endswith(expected)
