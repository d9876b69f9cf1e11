"""Draws the story of an application as a sequence picture, like that of an incident."""

from collections.abc import Callable, Iterator, Mapping
from pathlib import PurePath
from textwrap import dedent

from msgspec.structs import replace

from cluster.debugger.user_systems.requests.wording import build_request_arrow, build_response_arrow
from cluster.failure_story.model import FailureStory, StoryLine
from cluster.telemetry.display.sequence import Actor, Condition, Sequence, Step, Tone
from tui.browser.run_page.timeline import Timeline
from tui.widgets.sequence import render_sequence

_WIDTH = 128  # columns of the page's monospace font
_CARDS_HEIGHT = 4
_CONDITIONS: dict[str, Condition] = {"pause": "paused", "crash": "down", "stop": "down", "power": "down"}
_CLASSES = {
    "bad": "fail",
    "dead": "fail",
    "paused": "fault",
    "warn": "fault",
    "cut": "fail",
    "faint": "faint",
    "dim": "faint",
}


def draw_story(story: FailureStory, run: Timeline, escape: Callable[[str], str]) -> str:
    """Return the picture as HTML, or "" if the story has no request."""
    if not any(line.request for line in story.lines):
        return ""
    names = {server.node: server.name for server in run.view.servers}
    steps = [step for line in story.lines for step in _list_steps(line, story, names, run)]
    steps.sort(key=lambda step: step.at_s)
    conditions: dict[str, Condition] = {}
    for index, step in enumerate(steps):
        conditions = conditions | step.conditions
        steps[index] = replace(step, conditions=conditions)
    programs = {server.name: PurePath(server.command.partition(" ")[0]).name for server in run.view.servers}
    ids = dict.fromkeys(name for step in steps for name in (step.sender, step.receiver) if name)
    actors = tuple(Actor(name, programs.get(name, "")) for name in ids)
    rows = render_sequence(Sequence(actors, tuple(steps), len(steps)), _WIDTH, _CARDS_HEIGHT + 2 * len(steps))
    html = "\n".join("".join(_wrap(escape(text), style) for text, style in row) for row in rows)
    html = dedent(html)  # the picture is centered, and a phone would show only its margin
    return f'<pre id="picture" role="img" aria-label="The story as a sequence diagram">{html}</pre>'


def _wrap(html: str, style: str) -> str:
    name = _CLASSES.get(style.partition("+")[0])
    content = html.lstrip(" ")
    indent = html.removesuffix(content)
    return f"{indent}<span class={name}>{content}</span>" if name and content else html


def _list_steps(line: StoryLine, story: FailureStory, names: Mapping[str, str], run: Timeline) -> Iterator[Step]:
    """Yield the steps of a line. Their `conditions` are only those that they change."""

    def name(node: str) -> str:
        return names.get(node, node)

    at_s = run.to_seconds(line.at_us)
    ends = list(map(name, line.nodes))
    receiver = ends[0] if len(ends) == 1 else ""
    if request := line.request:
        yield build_request_arrow(request, run.to_seconds(request.sent_us), name, story.followed_id)
        if request.result or request.loss:
            yield build_response_arrow(request, run.to_seconds(request.ended_us), name, story.followed_id)
    elif line.is_wrong:
        yield Step(at_s, story.headline, tone="harm")
    elif line.kind == "repair" or line.verb in _CONDITIONS:
        condition = _CONDITIONS.get(line.verb, "")
        tone: Tone = "paused" if condition == "paused" else "down" if condition else ""
        yield Step(at_s, line.text, receiver=receiver, tone=tone, conditions=dict.fromkeys(ends, condition))
    elif line.kind == "exit":
        yield Step(at_s, line.text, receiver=receiver)
    elif line.verb not in ("lose-request", "lose-response"):  # the arrow of the response shows that
        yield Step(at_s, line.text, receiver=receiver, tone="network")
