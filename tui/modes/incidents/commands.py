"""Tab completion and previews for the `:` prompt of an incident run, which takes commands such as `pause w1 2s`.

The functions take the `text` typed so far, and a `variant`, such as "broken" or "fixed", that selects the run to
receive the command. The preview is the help that appears below the prompt while the user types. A *live setting* is one
that can be changed during a run.
"""

from cluster.commands import find_leading_verb, parse
from cluster.commands.dialect import Dialect, incident_dialect
from cluster.commands.verbs import INCIDENT_VERBS_BY_NAME
from cluster.commands.verbs.incident import ACTIONS
from cluster.core.errors import UsageError
from scenarios.watch.messages import RunDescription
from tui.modes.incidents.view import IncidentView
from tui.state import PreviewLine, hints

VERBS = (
    "pause",
    "crash",
    "restart",
    "resume",
    "heal",
    "set",
    "partition",
    "isolate",
    "latency",
    "loss",
    *INCIDENT_VERBS_BY_NAME,
)
# Replaces the standard help for `set`, which describes the lab's command of the same name.
SET_HELP = "Change a live setting now, or any setting for the next run."
# The space below the prompt in an 80-column terminal.
PREVIEW_ROWS = 2
PREVIEW_WIDTH = 79


def command_dialect(view: IncidentView, variant: str) -> Dialect:
    """Return the names that the command parser accepts for a run: processes, live settings, failpoints and editors.

    Editors are the processes of a collaborative editing incident that accept the `type` command.
    """
    live_settings = {setting.name: setting.values for setting in view.settings if setting.is_live}
    return incident_dialect(
        view.process_names(variant), live_settings, _failpoint_names(view, variant), view.editor_names(variant)
    )


def preview_command(view: IncidentView, variant: str, text: str) -> tuple[PreviewLine, ...]:
    """Return the preview lines for `text`: completions, usage, and the predicted effect or the parse error."""
    next_words = [line[len(text) - len(text.rsplit(" ", 1)[-1]) :] for line in complete_command(view, variant, text)]
    lines = ["  ".join(next_words)] if next_words else []
    verb = find_leading_verb(text) or INCIDENT_VERBS_BY_NAME.get(text.split(" ", 1)[0].lower())
    if " " in text.strip():
        try:
            effect = parse(text, command_dialect(view, variant)).predicted_effect()
            lines = [effect, *lines] if effect else lines
        except UsageError as error:
            return (*hints(*lines[: bool(next_words)]), PreviewLine(str(error), "warning"))
    if verb is not None and verb.name in VERBS and len(lines) < PREVIEW_ROWS:
        description = f"{verb.usage} — {SET_HELP if verb.name == 'set' else verb.help}"
        # A description can wrap only if it is the only line. Otherwise a long one would be truncated.
        lines.append(verb.usage if lines and len(description) > PREVIEW_WIDTH else description)
    return hints(*lines)


def complete_command(view: IncidentView, variant: str, text: str) -> list[str]:
    """Return the completions of `text`, each as a full command line."""
    stem, _, partial = text.rpartition(" ")
    words = stem.split()
    if not words:
        candidates: tuple[str, ...] = VERBS
    elif words[0] == "set":
        named_setting = next((setting for setting in view.settings if setting.name == words[-1]), None)
        if len(words) == 1:
            candidates = tuple(setting.name for setting in view.settings)
        else:
            candidates = named_setting.values if named_setting is not None else ()
    elif words[0] == "arm":
        candidates = (_failpoint_names(view, variant), ACTIONS, ("2s",))[min(len(words), 3) - 1]
    elif words[0] == "type":
        candidates = view.editor_names(variant) if len(words) == 1 else ()
    elif words[0] in INCIDENT_VERBS_BY_NAME:
        candidates = _complete_response_fault(view, variant, words)
    else:
        candidates = view.process_names(variant)
    prefix = f"{stem} " if stem else ""
    return [prefix + word for word in candidates if word.startswith(partial) and word != partial]


def _complete_response_fault(view: IncidentView, variant: str, words: list[str]) -> tuple[str, ...]:
    """Return the candidates for the word after `words` in `drop-response A > B` or `hold-response A > B 800ms`.

    These faults drop or delay RPC responses. They need an RPC proxy on the link, so only the ends of proxied links are
    offered.
    """
    description = _run_description(view, variant)
    run = view.runs.get(variant)
    names = {member.name for member in description.processes} if description is not None else set()
    links = (
        [process.link_ends for process in run.processes.values() if set(process.link_ends) <= names]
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


def _failpoint_names(view: IncidentView, variant: str) -> tuple[str, ...]:
    description = _run_description(view, variant)
    return description.failpoints if description is not None else ()


def _run_description(view: IncidentView, variant: str) -> RunDescription | None:
    run = view.runs.get(variant)
    return run.description if run is not None else None
