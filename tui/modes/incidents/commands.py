"""What may stand in the command line of an incident's run: its processes, toggles, editors, links and failpoints.

Law 1: pure: all of it is read from what is known of the run.
"""

from __future__ import annotations

from cluster.commands import parse, verb_at
from cluster.commands.dialect import Dialect, of_run
from cluster.commands.verbs import RUN_BY_NAME
from cluster.commands.verbs.of_runs import ACTIONS
from cluster.core.errors import UsageError
from scenarios.watch.messages import Opened
from tui.modes.incidents.view import IncidentView
from tui.state import PreviewLine, hints

VERBS = ("pause", "crash", "restart", "resume", "heal", "set", "partition", "isolate", "latency", "loss", *RUN_BY_NAME)


def dialect(view: IncidentView, side: str) -> Dialect:
    """The names that the grammar knows in this run."""
    hot = {toggle.name: toggle.values for toggle in view.toggles if toggle.hot}
    return of_run(view.processes(side), hot, _failpoints(view, side), view.editors(side))


def explained(view: IncidentView, side: str, text: str) -> tuple[PreviewLine, ...]:
    """What could stand next, and what would come of the line as it stands."""
    begun = [line[len(text) - len(text.rsplit(" ", 1)[-1]) :] for line in offers(view, side, text)]
    lines = ["  ".join(begun)] if begun else []
    verb = verb_at(text) or RUN_BY_NAME.get(text.split(" ", 1)[0].lower())
    if verb is not None and verb.name in VERBS:
        lines.append(f"{verb.usage} — {verb.help}")
    if " " in text.strip():
        try:
            said = parse(text, dialect(view, side)).predicted_effect()
            lines = [said, *lines] if said else lines
        except UsageError as error:
            return (*hints(*lines[: bool(begun)]), PreviewLine(str(error), "warning"))
    return hints(*lines)


def offers(view: IncidentView, side: str, text: str) -> list[str]:
    """Whole lines that begin with what is written."""
    stem, _, begun = text.rpartition(" ")
    words = stem.split()
    if not words:
        among: tuple[str, ...] = VERBS
    elif words[0] == "set":
        named = next((toggle for toggle in view.toggles if toggle.name == words[-1]), None)
        among = (
            tuple(toggle.name for toggle in view.toggles)
            if len(words) == 1
            else named.values
            if named is not None
            else ()
        )
    elif words[0] == "arm":
        among = (_failpoints(view, side), ACTIONS, ("2s",))[min(len(words), 3) - 1]
    elif words[0] == "type":
        among = view.editors(side) if len(words) == 1 else ()
    elif words[0] in RUN_BY_NAME:
        among = _links_with_proxy(view, side, words)
    else:
        among = view.processes(side)
    lead = f"{stem} " if stem else ""
    return [lead + word for word in among if word.startswith(begun) and word != begun]


def _links_with_proxy(view: IncidentView, side: str, words: list[str]) -> tuple[str, ...]:
    """What may follow in `drop-response A > B`: those whose link has a proxy that knows calls."""
    opened = _opened(view, side)
    run = view.runs.get(side)
    clients = {member.name for member in opened.processes} if opened is not None else set()
    ways = (
        [process.between for process in run.processes.values() if set(process.between) <= clients]
        if run is not None
        else []
    )
    ways = [way for way in ways if way]
    match words[1:]:
        case []:
            return tuple(dict.fromkeys(way[0] for way in ways))
        case [_]:
            return (">",)
        case [caller, ">"]:
            return tuple(way[1] for way in ways if way[0] == caller)
    return ("800ms",) if words[0] == "hold-response" and len(words) == 4 else ()


def _failpoints(view: IncidentView, side: str) -> tuple[str, ...]:
    opened = _opened(view, side)
    return opened.failpoints if opened is not None else ()


def _opened(view: IncidentView, side: str) -> Opened | None:
    run = view.runs.get(side)
    return run.opened if run is not None else None
