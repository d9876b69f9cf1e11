"""Draws the story of an application as a sequence picture, like that of an incident."""

from __future__ import annotations

from collections.abc import Callable

from cluster.causes.own.failure_story.model import FailureStory, StoryLine
from cluster.core.types import SECOND
from cluster.telemetry.sequence import Actor, Condition, Sequence, Step, Tone
from cluster.telemetry.view import ClusterView
from tui.widgets.sequence import render_sequence

_WIDTH = 128  # columns of the page's monospace font
_CARDS_HEIGHT = 3
_CONDITIONS: dict[str, Condition] = {"pause": "paused", "crash": "down", "stop": "down", "power": "down"}
_CLASSES = {"bad": "fail", "dead": "fail", "paused": "fault", "cut": "info", "faint": "faint", "dim": "faint"}


def draw_story(story: FailureStory, view: ClusterView, escape: Callable[[str], str]) -> str:
    """Return the picture as HTML, or "" if the story has no request."""
    if not any(line.kind == "request" for line in story.lines):
        return ""
    names = {server.node: server.name for server in view.servers}
    conditions: dict[str, Condition] = {}
    steps = []
    for line in story.lines:
        ends = [names.get(node, node) for node in line.nodes]
        if line.kind == "repair" or line.verb in _CONDITIONS:
            conditions = conditions | dict.fromkeys(ends, _CONDITIONS.get(line.verb, ""))
        steps.append(_build_step(line, ends, conditions, story.headline))
    ids = dict.fromkeys(name for step in steps for name in (step.sender, step.receiver) if name)
    sequence = Sequence(tuple(Actor(name, "") for name in ids), tuple(steps), len(steps))
    rows = render_sequence(sequence, _WIDTH, _CARDS_HEIGHT + 2 * len(steps) + 1)
    html = (
        "".join(
            f'<span class="{_CLASSES.get(style.partition("+")[0], "")}">{escape(text)}</span>' for text, style in row
        )
        for row in rows
    )
    return '<pre id="picture" role="img" aria-label="The story as a sequence diagram">{}</pre>'.format("\n".join(html))


def _build_step(line: StoryLine, ends: list[str], conditions: dict[str, Condition], headline: str) -> Step:
    at_s = float(line.time.split()[0]) if line.time else line.at_us / SECOND
    if line.kind == "request":
        return Step(at_s, line.request, *ends[:2], conditions=conditions)
    if line.is_wrong:
        return Step(at_s, headline, tone="harm", conditions=conditions)
    tone: Tone = "" if line.kind == "repair" else "network"
    if line.verb in _CONDITIONS:
        tone = "paused" if line.verb == "pause" else "down"
    return Step(at_s, line.text, receiver=ends[0] if len(ends) == 1 else "", tone=tone, conditions=conditions)
