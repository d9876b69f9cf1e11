"""Classifies and completes the command lines that the user types on the message timeline.

A line is either a command or a query. A command, such as `drop`, acts on the lab. A query, such as `find`, only reads
the trace. The parameter `branch` holds the trace that the timeline shows.
"""

import re
from typing import Final

from cluster.core.errors import UsageError
from cluster.debugger import debug_commands
from cluster.debugger.search.pattern_parser import pattern_names
from tui.modes.debugger.commands import USAGES
from tui.modes.debugger.view import Branch
from tui.state import PreviewLine, hints

QUERY_USAGES: Final = {
    "to": USAGES["to"],
    "find": "find 17 | 17 lost | gossip from n1 | leader | term > 3 …: list the matches after this step",
    "why": "why [m906 | lost 17 | leader | violation]: list the causes",
    "show": "show [n1|all] [stderr|log|FIELD] | m906: show node state, stderr or a whole message",
    "export": USAGES["export"],
}
_MESSAGE_VERBS: Final = ("deliver", "drop", "dup", "delay", "late", "edit")
_POSITION = re.compile(r"m?[0-9]+\Z")
_MESSAGE_ID = re.compile(r"m[0-9]+\Z")


def is_query(line: str) -> bool:
    """Return whether a command line is a query about the trace.

    All other lines, including `step` and `drop`, are commands for the lab.
    """
    name = debug_commands.command_name(line)
    return name in QUERY_USAGES or _POSITION.match(name) is not None


def with_message_id(line: str, message_id: int) -> str:
    """Insert `message_id` into a command such as `drop`, if the command needs a message ID and has none."""
    verb, *arguments = line.split()
    first = arguments[0].lower() if arguments else ""
    verb = verb.lower()
    if not message_id or verb not in _MESSAGE_VERBS or _MESSAGE_ID.match(first):
        return line
    # With other arguments, `delay` and `dup` are link faults, and `deliver all` needs no ID.
    if verb == "edit" or not first or (verb in ("delay", "late") and first[0].isdigit()):
        return f"{verb} m{message_id}{line.lstrip()[len(verb) :]}"
    return line


def complete_query(text: str, branch: Branch) -> list[str]:
    """Return the query verbs that start with `text`, or the completions of a query's last word."""
    stem, space, last = text.rpartition(" ")
    if not space:
        return [verb for verb in QUERY_USAGES if verb.startswith(text.lower())]
    name = debug_commands.command_name(text)
    words: tuple[str, ...]
    if name == "export":
        words = debug_commands.EXPORT_FORMATS if len(stem.split()) == 1 else ()
    elif name == "show" or stem.split()[-1] in ("from", "to"):
        protocols = branch.trace.protocols
        parts = (*protocols.explainer_by_listing, *protocols.state_fields) if name == "show" else ()
        words = (*map(protocols.name_servers, branch.nodes), *parts)
    else:
        words = (*pattern_names(branch.trace.protocols), "lost", "violation")
    return [f"{stem} {word}" for word in words if word.startswith(last)]


def complete_message_type(text: str, branch: Branch) -> list[str]:
    """Complete the message type in the command `hold TYPE` or `break on TYPE`, from the types in the trace."""
    stem, _, last = text.rpartition(" ")
    if stem.lower().split() not in (["hold"], ["break", "on"]):
        return []
    return [f"{stem} {kind}" for kind in branch.trace.protocols.message_kinds if kind.startswith(last) and kind != last]


def explain_query(text: str, branch: Branch) -> tuple[PreviewLine, ...]:
    """Return the usage of a partly typed query, followed by its syntax error if it has one."""
    usage = hints(QUERY_USAGES.get(debug_commands.command_name(text), QUERY_USAGES["to"]))
    try:
        debug_commands.parse_command(text, branch.trace.protocols)
    except UsageError as error:
        return (*usage, PreviewLine(str(error), "warning")) if " " in text.strip() else usage
    return usage
