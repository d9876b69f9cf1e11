"""The next steps that the narrator suggests, such as "Press r to restart n5."

Invariant: a hint is shown only if the user may press its key and the lab would accept its command.
"""

from collections.abc import Sequence
from typing import NamedTuple

from cluster.telemetry.view import ClusterView
from tui.modes.lab.key_commands import command_of_key, find_unusable_actions, restart_targets
from tui.modes.lab.keys import ACTIONS
from tui.shell.action import Action
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import join_names
from tui.widgets.narration import fits_narration, wrap_narration

_ACTION_BY_NAME = {action.name: action for action in ACTIONS}


class Step(NamedTuple):
    """A possible next step.

    Attributes:
        action_name: The action whose key takes the step.
        purpose: The end of the sentence "Press KEY …". `{down}` stands for the nodes that the restart key restarts.
        query: What to type in plain-text mode if the action sends no command, or "" if there is no equivalent.
    """

    action_name: str
    purpose: str
    query: str = ""


RESUME = Step("freeze", "to resume")
RESTART = Step("restart", "to restart {down}")
HEAL = Step("heal-all", "to heal")
START_WORKLOAD = Step("workload", "to start the clients")
START_RUMOUR = Step("rumour", "to start a rumor")
SLOW_DOWN = Step("slow-down", "to slow the lab")
APPLY_ADVICE = Step("apply-advice", "to apply")
SHOW_CHART = Step("detector", "for the chart", query="phi")
SHOW_RAFT = Step("raft", "for details", query="why")
ADVICE_STEPS = (APPLY_ADVICE, SHOW_CHART)


class Hint(NamedTuple):
    """A step that is possible now. `command` is what the action's key sends, or "" if it only changes the screen."""

    action: Action
    purpose: str
    command: str
    query: str


def build_hints(steps: Sequence[Step], view: ClusterView, ui: UiState) -> list[Hint]:
    """Return a hint for each step that the user can take now."""
    if not steps:
        return []
    # Without a fault, `heal` is accepted but does nothing. A node can also be paused or killed from outside.
    pointless = {*find_unusable_actions(view, ui), ui.screen, *(() if view.faults else ("heal-all",))}
    down = join_names(restart_targets(view, ui))
    return [
        Hint(action, step.purpose.format(down=down), command_of_key(action, view, ui), step.query)
        for step in steps
        if (action := _ACTION_BY_NAME[step.action_name]).is_allowed(ui) and action.name not in pointless
    ]


def wrap_with_hints(sentence: Span, hints: Sequence[Hint], ui: UiState, width: int, height: int) -> list[Row]:
    """Wrap a text, which is given with its style, and the leading hints that fit after it."""
    text, style = sentence
    for kept in range(len(hints), 0, -1):
        keys = ", ".join(f"{hint.action.key_label} {hint.purpose}" for hint in hints[:kept])
        if fits_narration(hinted := f"{text} Press {keys}.", ui, width, height):
            return wrap_narration(hinted, style, ui, width, height)
    return wrap_narration(text, style, ui, width, height)


def format_typed_hints(hints: Sequence[Hint]) -> str:
    """Return a sentence for plain-text mode, such as "Type 'heal' to heal.", or "" if there is nothing to type."""
    steps = [f"'{hint.command or hint.query}' {hint.purpose}" for hint in hints if hint.command or hint.query]
    return f"Type {', or '.join(steps)}." if steps else ""
