"""Tab completion and inline help for the commands that a trainee types during an on-call drill.

A command is either an *action*, which is recorded in the drill, such as `restart w1`, or a *query*, which only displays
something, such as `ps`. The modules `actions` and `queries` define them. Scripts and the plain-text interface
(`faultline drill --lines`) use the same commands. The functions here are pure.
"""

from cluster.core.errors import UsageError
from scenarios.drill.model.actions import (
    LATEST_RELEASE,
    VERBS,
    Verb,
    is_available,
    parse_action,
    to_display_name,
    to_stored_verb,
)
from scenarios.drill.model.plan import Plan
from scenarios.drill.scoring.score import HINT_COST
from scenarios.spec.model import IncidentSpec

USAGES = {
    "ack": "ack: acknowledge the page",
    "status": "status: show the latest request results and the page status",
    "service": "service: show the components of the service and their dependencies",
    "alerts": "alerts: list the alerts with their current values",
    "metrics": "metrics [TEXT]: compare metrics and event counts with the baseline",
    "ps": "ps: list processes and their longest gaps in logging",
    "log": "log PROCESS [TEXT]: show the log of a process",
    "find": "find TEXT: search all logs, for example for an order ID",
    "changes": "changes: list changes made by you or by a release",
    "pin": "pin FILE PHRASE, or pin BATCH:FILE:LINE: pin a log line as evidence",
    "unpin": "unpin FILE PHRASE, or unpin BATCH:FILE:LINE: remove a pin",
    "pins": "pins: list the pinned log lines",
    "causes": "causes: list the possible root causes",
    "diagnose": "diagnose CAUSE: choose the root cause by letter, ID or a unique phrase",
    "detail": "detail TEXT: answer the follow-up question about the diagnosis",
    "severity": "severity 1|2|3: set the severity (1 is the most severe)",
    "update": "update TEXT: post a status update",
    "answer": "answer TEXT: answer a stakeholder's question with yes, no, a number or a time",
    "note": "note TEXT: write the summary for the post-mortem",
    "hint": f"hint: show the next hint (costs {HINT_COST} points)",
    "settings": "settings: list the service settings and their values",
    "mitigate": "mitigate SETTING VALUE: change a setting",
    "rollback": "rollback RELEASE: roll back a release, such as rel-48213 or latest",
    "restart": "restart PROCESS: restart a process",
    "shell": "shell [COMMAND]: open a shell, or run one command",
    "resolve": "resolve: close the incident once the service has recovered",
}


def complete_line(
    text: str,
    spec: IncidentSpec,
    plan: Plan,
    processes: tuple[str, ...],
    files: tuple[str, ...],
    releases: tuple[str, ...] = (),
) -> tuple[str, ...]:
    """Return the completed command lines that start with `text`.

    Args:
        spec: Supplies the settings and values for `mitigate`.
        plan: Supplies the candidate root causes for `diagnose`. Each has a letter, as in a multiple-choice question.
        processes: The process names for `log` and `restart`.
        files: The log files for `pin`.
        releases: The release ids for `rollback`.
    """
    verb, space, rest = text.partition(" ")
    if not space:
        return tuple(word for word in USAGES if word.startswith(text.lower()) and is_available(word, spec))
    name, has_name, _ = rest.partition(" ")
    adjustable = {setting.name: setting.values for setting in plan.ordered_settings(spec)}
    arguments = {
        "log": processes,
        Verb.RESTART: processes,
        Verb.ROLLBACK: (*releases, LATEST_RELEASE),
        Verb.PIN: files,
        Verb.UNPIN: files,
        Verb.SEVERITY: ("1", "2", "3"),
        Verb.DIAGNOSE: tuple("ABCDEFGH"[: len(plan.choice_texts)]),
        Verb.MITIGATE: tuple(f"{name} {value}" for value in adjustable.get(name, ()))
        if has_name
        else tuple(adjustable),
    }
    return tuple(
        f"{verb} {word}" for word in arguments.get(to_stored_verb(verb), ()) if word.lower().startswith(rest.lower())
    )


def explain_line(text: str, spec: IncidentSpec, plan: Plan) -> tuple[str, ...]:
    """Return help lines for the partly typed command `text`. `plan` holds the candidate root causes for `diagnose`.

    - An unknown command gives the command names that start with it, or all names if none does.
    - A query, or an action without an argument, gives its usage.
    - An action with an invalid argument gives its usage and the error.
    - Any other action is shown with its parsed argument.
    """
    verb, _, rest = text.strip().partition(" ")
    name = to_display_name(verb)
    available = [word for word in USAGES if is_available(word, spec)]
    if name not in available:
        found = [word for word in available if word.startswith(name)]
        return (" · ".join(found or available),)
    if to_stored_verb(verb) not in VERBS or not rest:
        return (USAGES[name],)
    try:
        action = parse_action(text, spec, plan.choices)
    except UsageError as error:
        return (USAGES[name], str(error))
    return (f"{name} {action.argument}",)
