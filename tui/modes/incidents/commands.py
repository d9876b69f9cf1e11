"""Completion and previews for the command line of an incident run. All functions are pure."""

from __future__ import annotations

from cluster.commands import parse, verb_at
from cluster.commands.dialect import Dialect, incident_dialect
from cluster.commands.verbs import RUN_BY_NAME
from cluster.commands.verbs.incident import ACTIONS
from cluster.core.errors import UsageError
from scenarios.watch.messages import RunDescription
from tui.modes.incidents.view import IncidentView
from tui.state import PreviewLine, hints

VERBS = ("pause", "crash", "restart", "resume", "heal", "set", "partition", "isolate", "latency", "loss", *RUN_BY_NAME)


def dialect(view: IncidentView, side: str) -> Dialect:
    """Return the command dialect of a run: its processes, live settings, failpoints and editors."""
    hot = {toggle.name: toggle.values for toggle in view.toggles if toggle.hot}
    return incident_dialect(view.processes(side), hot, _failpoints(view, side), view.editors(side))


def preview_lines(view: IncidentView, side: str, text: str) -> tuple[PreviewLine, ...]:
    """Return the preview lines for `text`: completions, usage, and the predicted effect or the parse error."""
    partial = [line[len(text) - len(text.rsplit(" ", 1)[-1]) :] for line in completions(view, side, text)]
    lines = ["  ".join(partial)] if partial else []
    verb = verb_at(text) or RUN_BY_NAME.get(text.split(" ", 1)[0].lower())
    if verb is not None and verb.name in VERBS:
        lines.append(f"{verb.usage} — {verb.help}")
    if " " in text.strip():
        try:
            effect = parse(text, dialect(view, side)).predicted_effect()
            lines = [effect, *lines] if effect else lines
        except UsageError as error:
            return (*hints(*lines[: bool(partial)]), PreviewLine(str(error), "warning"))
    return hints(*lines)


def completions(view: IncidentView, side: str, text: str) -> list[str]:
    """Return the completions of `text`, each as a full command line."""
    stem, _, partial = text.rpartition(" ")
    words = stem.split()
    if not words:
        candidates: tuple[str, ...] = VERBS
    elif words[0] == "set":
        named = next((toggle for toggle in view.toggles if toggle.name == words[-1]), None)
        if len(words) == 1:
            candidates = tuple(toggle.name for toggle in view.toggles)
        else:
            candidates = named.values if named is not None else ()
    elif words[0] == "arm":
        candidates = (_failpoints(view, side), ACTIONS, ("2s",))[min(len(words), 3) - 1]
    elif words[0] == "type":
        candidates = view.editors(side) if len(words) == 1 else ()
    elif words[0] in RUN_BY_NAME:
        candidates = _links_with_proxy(view, side, words)
    else:
        candidates = view.processes(side)
    lead = f"{stem} " if stem else ""
    return [lead + word for word in candidates if word.startswith(partial) and word != partial]


def _links_with_proxy(view: IncidentView, side: str, words: list[str]) -> tuple[str, ...]:
    """Return candidates for the next word of `drop-response A > B`. Only links with an RPC proxy qualify."""
    opened = _opened(view, side)
    run = view.runs.get(side)
    clients = {member.name for member in opened.processes} if opened is not None else set()
    links = (
        [process.between for process in run.processes.values() if set(process.between) <= clients]
        if run is not None
        else []
    )
    links = [link for link in links if link]
    match words[1:]:
        case []:
            return tuple(dict.fromkeys(link[0] for link in links))
        case [_]:
            return (">",)
        case [caller, ">"]:
            return tuple(link[1] for link in links if link[0] == caller)
    return ("800ms",) if words[0] == "hold-response" and len(words) == 4 else ()


def _failpoints(view: IncidentView, side: str) -> tuple[str, ...]:
    opened = _opened(view, side)
    return opened.failpoints if opened is not None else ()


def _opened(view: IncidentView, side: str) -> RunDescription | None:
    run = view.runs.get(side)
    return run.opened if run is not None else None
