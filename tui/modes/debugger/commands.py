"""Completion and usage hints for the debugger's command line."""

from typing import Final

from cluster.commands import find_leading_verb
from cluster.commands.completion import complete
from cluster.commands.dialect import zoned_dialect
from cluster.commands.roster import Roster
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.errors import UsageError
from cluster.core.types import NodeId
from cluster.debugger import debug_commands
from cluster.debugger.built_in.protocols import PROTOCOLS
from cluster.debugger.protocol_set import ProtocolSet
from cluster.debugger.search.pattern_parser import pattern_names
from tui.state import PreviewLine, hints

USAGES: Final = {
    "to": "to 877 | m906 | 1.2s | end | violation | PATTERN: go to a step, message, time or event",
    "step": "step [N]: go forward N steps",
    "back": "back [N]: go back N steps",
    "continue": "continue [5s]: run for a duration (default: to the next breakpoint or the end)",
    "find": "find role leader | crash | RequestVote from n4 …: list the matches after this step",
    "why": "why [m906 | no leader | slow | n3 suspected | rumor | violation]: list the causes",
    "show": "show [n1,n2 | leader] [log | progress | store | phi | gossip]: show node state, or m906",
    "drop": "drop [m906 | fault 1]: drop a message (default: the selected one) or a fault",
    "delay": "delay [m906] 80ms: delay a message in a new branch",
    "branches": "branches: list the branches",
    "branch": "branch b: switch to a branch",
    "undo": "undo: return to the parent branch; in a live cluster, end the latest fault",
    "compare": "compare [a]: compare this branch with another (default: its parent)",
    "what": "what if drop fault | fault lasts 100ms | drop m906 | set pre_vote off | tune threshold 12",
    "save": "save FILE: save this branch for faultline sim --repro",
    "blame": "blame: find the step at which an injected bug caused the violation",
    "experiment": "experiment 1: undo a cause of your program's failure in a new branch",
    "pdb": "pdb: rerun your program, and stop in its code at this step",
    "break": "break on PATTERN | break off: set a breakpoint, or clear all breakpoints",
    "export": "export shiviz|chrome|mermaid|svg|html FILE [from 1] [to 9]: export the trace",
}
_LIVE_ONLY_COMMANDS = frozenset({"break"})
_BUILT_IN_ONLY_COMMANDS = frozenset({"blame", "what"})
_USER_NODE_ONLY_COMMANDS = frozenset({"experiment", "pdb"})
_COMMANDS_UNSUPPORTED_LIVE = frozenset(
    {"back", "delay", "branches", "branch", "compare", "what", "save", "blame", "experiment", "pdb"}
)
_LAB_QUESTIONS = ("transfer", "rtt", "clients", "crash", "isolate", "set")
_QUESTION_EXAMPLES = {
    "rtt": "Type two zones and their round trip, such as '{0} {1} 200ms'.",
    "clients in": "Type their zones, such as '{1}', or '{1},{1},{0}' for two thirds in {1}.",
    "set": "Type a setting and its nodes, such as 'election-timeout 3s at {1}'.",
}
_PATTERN_NAMES = pattern_names(PROTOCOLS)
_WORDS_AFTER_VERB = {
    "to": ("end", "violation", *_PATTERN_NAMES),
    "break": ("off", *(f"on {word}" for word in _PATTERN_NAMES)),
    "find": _PATTERN_NAMES,
    "why": ("violation", "no leader", "no writes", "slow", *_PATTERN_NAMES),
    "what": (
        "if drop fault",
        "if fault lasts",
        "if set pre_vote off",
        "if set check_quorum off",
        "if transfer",
        *(f"if tune {name}" for name in TUNABLE_PARAMETERS),
    ),
    "export": debug_commands.EXPORT_FORMATS,
}


def complete_command(
    text: str, nodes: tuple[NodeId, ...], zones: Zones = NO_ZONES, *, is_live: bool = False
) -> tuple[str, ...]:
    """Return the completions of `text`, including the lab's fault commands. `is_live` is true for a live cluster."""
    verb, space, rest = text.partition(" ")
    matching_verbs = (
        () if space else tuple(word for word in _supported_commands(is_live) if word.startswith(text.lower()))
    )
    name = debug_commands.command_name(text)
    if matching_verbs or name not in USAGES:
        return matching_verbs or _complete_lab_command(text, nodes, zones)
    words = (*_WORDS_AFTER_VERB.get(name, ()), *_complete_node_arguments(name, rest.lower(), nodes))
    if name == "why" and " " in rest:
        words = (*words, *(f"slow from {zone}" for zone in zones.names))
    if name == "what" and zones:
        words = (*words, "if rtt", "if clients in", "if crash", "if isolate")
    _, _, change = rest.partition(" ")
    if name == "what" and " " in change and debug_commands.command_name(change) in _LAB_QUESTIONS:
        words = (*words, *(f"if {line}" for line in _complete_lab_command(change, nodes, zones)))
    return tuple(f"{verb} {word}" for word in dict.fromkeys(words) if word.lower().startswith(rest.lower()))


def _complete_lab_command(text: str, nodes: tuple[NodeId, ...], zones: Zones) -> tuple[str, ...]:
    return tuple(complete(text, Roster(nodes=nodes, voters=nodes, zones=zones), zoned_dialect(zones)))


def _complete_node_arguments(verb: str, typed: str, nodes: tuple[NodeId, ...]) -> tuple[str, ...]:
    """Complete `typed`, the text after `verb`, to arguments that name nodes, such as `n3 suspected by n1`."""
    *words, last_word = typed.split(" ")
    following: tuple[str, ...] = ()
    if verb == "show" and len(words) < 2:
        following = tuple(PROTOCOLS.explainer_by_listing) if words else (*nodes, "leader", "followers", "all")
    elif verb in ("to", "find", "why"):
        following = _pattern_continuations(words, last_word, nodes)
    elif verb == "break" and words:
        following = _pattern_continuations(words[1:], last_word, nodes)
    return tuple(" ".join([*words, continuation]) for continuation in following)


def _pattern_continuations(words: list[str], last_word: str, nodes: tuple[NodeId, ...]) -> tuple[str, ...]:
    """Complete a pattern about a suspicion or a gossip rumor. `words` precede `last_word`, which is being typed."""
    match words:
        case [] if last_word:
            return nodes
        case [subject] if subject in nodes:
            return "suspected", "cleared"
        case [subject, "suspected" | "cleared"]:
            return tuple(f"by {node}" for node in nodes if node != subject)
        case [subject, "suspected" | "cleared", "by"]:
            return tuple(node for node in nodes if node != subject)
        case ["rumor" | "rumour"]:
            return tuple(f"at {node}" for node in nodes)
        case ["rumor" | "rumour", "at"]:
            return nodes
    return ()


def complete_pattern(text: str, protocols: ProtocolSet = PROTOCOLS) -> tuple[str, ...]:
    """Return the search patterns that start with `text`."""
    return tuple(word for word in pattern_names(protocols) if word.lower().startswith(text.lower()))


def _supported_commands(is_live: bool) -> tuple[str, ...]:
    """Return the commands that a live or a simulated run supports."""
    unsupported = _COMMANDS_UNSUPPORTED_LIVE if is_live else _LIVE_ONLY_COMMANDS
    return tuple(word for word in USAGES if word not in unsupported)


def usage_hints(text: str, protocols: ProtocolSet = PROTOCOLS, *, is_live: bool = False) -> tuple[PreviewLine, ...]:
    """Return the usage hint for a partly typed command, followed by its syntax error if it has one."""
    verb = debug_commands.command_name(text)
    unsupported = _BUILT_IN_ONLY_COMMANDS if protocols.has_user_nodes else _USER_NODE_ONLY_COMMANDS
    commands = [word for word in _supported_commands(is_live) if word not in unsupported]
    if not verb:
        return hints(f"{', '.join(commands)}, or a fault such as 'crash n3 for 1s'")
    if verb == "what" and text.split()[-1] == "lasts":
        return hints("Type a duration, such as 150ms or 3s, and press enter.")
    if verb == "what" and text.split()[-1] == "tune":
        return hints("Type a setting, such as 'threshold 12', 'acceptable-pause 1s' or 'detector cassandra'.")
    if verb == "what" and (example := _QUESTION_EXAMPLES.get(" ".join(text.split()[2:]))):
        return hints(example.format(*(protocols.dialect.zones.names or ("n1", "n2"))))
    if verb not in USAGES:
        matching_verbs = [word for word in commands if word.startswith(verb)]
        fault = find_leading_verb(text)
        usage = hints(f"{fault.usage}: {fault.help}") if fault is not None else ()
        return (
            hints(", ".join(matching_verbs)) if matching_verbs else (*usage, *_describe_syntax_error(text, protocols))
        )
    return (*hints(USAGES[verb]), *(_describe_syntax_error(text, protocols) if " " in text.strip() else ()))


def _describe_syntax_error(text: str, protocols: ProtocolSet) -> tuple[PreviewLine, ...]:
    try:
        debug_commands.parse_command(text, protocols)
    except UsageError as error:
        return (PreviewLine(str(error), "warning"),)
    return ()
