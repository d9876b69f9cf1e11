"""The generic debugger explains a protocol that it has never seen, given only an `Explainer`."""

import subprocess
import sys

import msgspec
import pytest

from cluster.core.effects import FromPeer
from cluster.core.errors import UsageError
from cluster.core.raft.ready import Tick
from cluster.debugger import claims
from cluster.debugger.answers.rendering import render
from cluster.debugger.debugger import ReadOnlyDebugger
from cluster.debugger.diagrams.diagram import build_rows
from cluster.debugger.explainer import Causes, Explainer, StateListing
from cluster.debugger.message_kinds import MessageKind
from cluster.debugger.pattern_events import EventType
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.search.patterns import find_matches
from cluster.debugger.traces.trace import RunTrace
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.tracing.input_kinds import TIMER
from cluster.telemetry.tracing.turns import ExternalEvent, FieldChange, LostMessage, SentMessage, Turn
from tests.architecture.source import read_contracts


class Token(msgspec.Struct, frozen=True):
    lap: int


class TokenAcquired(claims.Claim, frozen=True):
    node: str
    lap: int


@render.register
def render_token_acquired(claim: TokenAcquired):
    return f"{claim.node} holds the token in lap {claim.lap}"


class TokenRing(Explainer):
    message_kinds = (MessageKind("Token"),)
    message_fields = ("lap",)
    events = (EventType("acquired", "a node gets the token", lambda turn, pattern: turn.change("lap") is not None),)
    state_fields = {"lap": 0}  # noqa: RUF012
    listing_names = ("ring",)

    def explain_turn(self, trace, turn):
        if turn.sender:
            return Causes([TokenAcquired(turn.step, turn.node, turn.change("lap").after)], trace.cause_of(turn))
        return None

    def build_listing(self, trace, node, part, step):
        return StateListing([f"lap {trace.value(node, 'lap', step)}"])


class RingRun:
    """n1 passes a token to n2, n2 passes it to n3, and a partition drops it on the way back to n1."""

    name = "a"
    nodes = ("n1", "n2", "n3")
    steps_available = 4
    violation = None

    def __init__(self):
        self.trace = RunTrace(ProtocolSet(TokenRing()))
        self.pass_token(1, "n1", TIMER, Tick(), "n2")
        self.pass_token(2, "n2", "Token", FromPeer("n1", Token(1)), "n3")
        self.trace.add(ExternalEvent(3, FaultBegan(3_000, 1, "isolate", "isolate n1", "", ("n1",), 0, "test")))
        self.pass_token(4, "n3", "Token", FromPeer("n2", Token(1)), "n1", trigger=12)
        self.trace.add(LostMessage(14, 4, 4_000, "sender", "cut", 1))

    def pass_token(self, step, node, kind, input, receiver, trigger=None):
        sent = SentMessage(10 + step, step, step * 1_000, node, receiver, "Token", Token(1))
        changed = (FieldChange("lap", 0, 1),)
        self.trace.add(Turn(step, step * 1_000, node, kind, trigger or 9 + step, input, changed, (sent,), (), ()))

    def at_us(self, step):
        return step * 1_000

    def advance_to(self, step):
        return step <= self.steps_available

    def finish(self):
        pass

    def find_message(self, number):
        return self.trace.find_message(number)

    def find_matches(self, pattern, after):
        return find_matches(self.trace, pattern, after)


@pytest.fixture
def debugger():
    return ReadOnlyDebugger(RingRun(), lambda name, data: None)


def test_lost_message_is_traced_through_the_protocols_claims_to_a_timer(debugger):
    reasons = debugger.execute("why Token lost").reasons
    assert [(reason.step, type(reason.claim)) for reason in reasons] == [
        (4, claims.MessageLost),
        (3, claims.FaultStarted),
        (4, claims.MessagesSent),
        (4, claims.InputHandled),
        (4, TokenAcquired),
        (2, claims.InputHandled),
        (2, TokenAcquired),
        (1, claims.InputHandled),
    ]
    assert reasons[4].text == "n3 holds the token in lap 1"
    assert msgspec.to_builtins(reasons[4].claim) == {"type": "token_acquired", "step": 4, "node": "n3", "lap": 1}


def test_protocols_events_messages_and_state_are_searchable(debugger):
    assert [hit.step for hit in debugger.execute("find acquired").matches] == [1, 2, 4]
    assert [hit.message_id for hit in debugger.execute("find token from n2 with lap = 1").matches] == [12]
    assert debugger.execute("to n2 acquired").step == 2
    assert debugger.execute("show n2 ring").text == ("n2 ring", "lap 1")
    assert debugger.execute("show n3 lap").text == ("n3  lap 0",)


@pytest.mark.parametrize("line", ["find RequestVote", "find commit 3", "why n3 suspected", "show n1 log"])
def test_words_of_the_built_in_protocols_are_unknown(debugger, line):
    with pytest.raises(UsageError):
        debugger.execute(line)


@pytest.mark.parametrize("export_format", ["mermaid", "chrome", "shiviz"])
def test_diagram_and_exports_show_the_protocols_messages(debugger, export_format):
    assert [row.messages for row in build_rows(debugger.run.trace) if row.messages] == [(11,), (12,), (14,)]
    assert "Token" in "".join(debugger.execute(f"export {export_format} -").text)


def test_generic_debugger_loads_no_built_in_explanation():
    script = "import sys, cluster.debugger.debugger, cluster.debugger.diagrams.diagram; print(*sys.modules)"
    modules = subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout.split()
    assert "cluster.debugger.answers.why" in modules
    layers = read_contracts()["debugger-layers"]["layers"].replace("|", " ").split()
    specific = {f"cluster.debugger.{name}" for name in layers[: layers.index("debugger")]}
    assert "cluster.debugger.raft" in specific
    assert set(modules) & specific == set()
