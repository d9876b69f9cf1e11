"""Turns the speaker's keys in a simulated picture into a selection, and into actions on it."""

from collections.abc import Sequence
from typing import Final

from cluster.commands import Roster, complete, parse
from cluster.commands.dialect import LAB
from cluster.commands.quantities import format_exact_duration
from cluster.core.errors import UsageError
from cluster.debugger.debug_commands import DelayMessage, Drop, LabCommand
from cluster.sim.branches.staged_run import Action
from cluster.telemetry.tracing.turns import SentMessage
from scenarios.talks.scenes import Scene
from tui.modes.talk.state import DELAY_US
from tui.modes.talk.view import TalkView
from tui.shell.input.verbs import find_verb
from tui.state import PreviewLine, hints

NODE_VERBS: Final = {"crash-node": "crash", "restart-node": "restart", "time-out-node": "timeout"}
_EXAMPLES: Final = "put x 1 · get x · via n2 get x · crash leader · partition n1 | n3 · heal"


def select_message(view: TalkView, scene: Scene, offset: int) -> SentMessage:
    """Return the next (1) or previous (-1) message on screen that is still in flight, in the order of sending."""
    frame = view.picture.frame
    assert frame is not None, "a picture is shown"
    trace = scene.footage.trace
    dropped = scene.list_dropped(frame.step)
    in_flight = [
        message.sent
        for message in (trace.find_message(flight.sent.number) for flight in frame.flights)
        if message is not None
        and trace.message_outcome(message, frame.step) is None
        and message.sent.number not in dropped
    ]
    if not in_flight:
        raise UsageError("no message is in flight: step to one with , or . or press f to run on")
    return _cycle(in_flight, view.selected_message, offset)


def select_node(view: TalkView, offset: int) -> str:
    assert view.picture.frame is not None, "a picture is shown"
    return _cycle([node.node for node in view.picture.frame.nodes], view.selected_node, offset)


def _cycle[T](choices: Sequence[T], current: object, offset: int) -> T:
    if current in choices:
        return choices[(choices.index(current) + offset) % len(choices)]
    return choices[0 if offset > 0 else -1]


def build_action(view: TalkView, name: str) -> tuple[Action, str]:
    """Return the action of a key on the selection, and its text. Raise `UsageError` if it has nothing to act on."""
    if name in NODE_VERBS:
        return _build_node_action(view, NODE_VERBS[name])
    sent = view.selected_message
    if sent is None:
        raise UsageError("select a message first: press tab")
    message = f"{sent.kind} from {sent.sender} to {sent.receiver}"
    if name == "drop-flight":
        return Drop(sent.number), f"drop {message}"
    return DelayMessage(sent.number, DELAY_US), f"delay {message} {format_exact_duration(DELAY_US)}"


def _build_node_action(view: TalkView, verb: str) -> tuple[Action, str]:
    if not view.selected_node:
        raise UsageError("select a node first: press ↑ or ↓")
    line = f"{verb} {view.selected_node}"
    return LabCommand(parse(line)), line


def complete_command(view: TalkView, text: str) -> list[str]:
    if view.scene is None:
        return complete(text, Roster(nodes=(), voters=()))
    nodes = view.scene.footage.nodes
    return complete(text, Roster(nodes=nodes, voters=nodes), view.scene.cluster.dialect)


def preview_command(text: str) -> tuple[PreviewLine, ...]:
    verb = find_verb(text, LAB)
    return hints(_EXAMPLES if verb is None else verb.usage)
