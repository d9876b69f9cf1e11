"""The tables of verbs (command names). Each submodule declares the types, parsers and help of related commands.

A verb has a *stored name*, which events and files use, and possibly other *spellings*. For example, "partition" is the
displayed spelling of the verb that is stored as "cut".

In a submodule, `_parse_crash` parses the arguments of the verb `crash`, and so on. `BaseCommand` documents the methods
that all commands share, such as `canonical`, which formats a command as text again.

Invariant: the example in each verb's help is a valid command.
"""

import re
from collections.abc import Callable

from cluster.commands.command import BaseCommand
from cluster.commands.dialect import LabKind
from cluster.commands.normalization import normalize_characters
from cluster.commands.settings import display_setting
from cluster.commands.targets import ZONE_PREFIX
from cluster.commands.verb import FaultDisplay, Verb
from cluster.commands.verbs import (
    data,
    debugging,
    incident,
    keep,
    lab_time,
    machine,
    membership,
    network,
    partitions,
    processes,
    repair,
    scripting,
    settings,
    zones,
)

# In help order.
_KNOWN_VERBS: tuple[Verb, ...] = (
    *partitions.VERBS,
    *network.VERBS,
    *processes.VERBS,
    *machine.VERBS,
    *repair.VERBS,
    *lab_time.VERBS,
    *keep.VERBS,
    *debugging.VERBS,
    *membership.VERBS,
    *data.VERBS,
    *settings.VERBS,
    *zones.VERBS,
    *scripting.VERBS,
)
# The verbs of a lab of built-in nodes.
VERBS = tuple(verb for verb in _KNOWN_VERBS if LabKind.BUILT_IN in verb.labs)
BY_STORED_NAME: dict[str, Verb] = {verb.verb: verb for verb in _KNOWN_VERBS}
BY_SPELLING: dict[str, Verb] = {spelling: verb for verb in _KNOWN_VERBS for spelling in verb.spellings}
FAULT_DISPLAYS: dict[str, FaultDisplay] = {verb.verb: verb.fault for verb in _KNOWN_VERBS if verb.fault}
# The verbs that are available only while an incident (a scripted failure scenario) is running.
INCIDENT_VERBS: tuple[Verb, ...] = incident.VERBS
INCIDENT_VERBS_BY_NAME: dict[str, Verb] = {verb.verb: verb for verb in INCIDENT_VERBS}
_WITH_POWER = {**BY_STORED_NAME, "power": processes.POWER_VERB}
CLOCK_FAULTS = tuple(verb.verb for verb in _KNOWN_VERBS if verb.group == "clock")
# Seeds sample the random faults in these orders, so a change would alter every run. Unlisted faults follow.
_BUILT_IN_ORDER = "crash cut pause slow loss dup reorder throttle disk skew drift transfer group"
_USER_NODE_ORDER = "partition latency loss pause dup reorder crash power skew drift disk"
# Words that can precede a verb, each followed by one argument: `at 3`, `before 700`, `every 5s for 1min`.
_TIMING_WORDS = ("at", "before", "every", "for")
_ZONE_PREFIXES = re.compile(rf"(?<![^\s,]){ZONE_PREFIX}")
_ZONE_PREFIX_AT_END = re.compile(rf"(?<= from ){ZONE_PREFIX}(?=\S+\Z)")  # allow(prose): a command's syntax


def faults_of(lab: LabKind) -> list[FaultDisplay]:
    """Return the faults that this kind of lab supports, in help order."""
    faults = (verb.fault for verb in _KNOWN_VERBS if verb.fault and lab in verb.labs)
    return [fault._replace(choices=tuple(each for each in fault.choices if lab in each.labs)) for fault in faults]


def select_verbs(is_wanted: Callable[[Verb], bool]) -> tuple[str, ...]:
    """Return the stored names of the matching verbs."""
    return tuple(name for name, verb in _WITH_POWER.items() if is_wanted(verb))


def list_random_kinds(lab: LabKind, *, only_defaults: bool = False) -> tuple[str, ...]:
    """Return the kinds of fault that `sim --faults` accepts, under the names that this simulator's repros store."""
    kinds = select_verbs(lambda verb: lab in (verb.default_in if only_defaults else verb.random_in))
    if lab is LabKind.BUILT_IN:
        kinds += ("group",)  # a mix of `add`, `remove` and `replace`
        order = _BUILT_IN_ORDER.split()
    else:
        kinds = tuple(map(display_command, kinds))
        order = _USER_NODE_ORDER.split()
    return tuple(sorted(kinds, key=[*order, *kinds].index))


def can_simulate(command: BaseCommand, lab: LabKind) -> bool:
    verb = _WITH_POWER.get(command.verb)
    # `resume` is one verb with two commands, and only a live lab can be unfrozen.
    return verb is not None and verb.is_simulated_in(lab) and not isinstance(command, lab_time.Thaw)


def find_leading_verb(line: str) -> Verb | None:
    """Return the verb that a line starts with, under any of its spellings and in any letter case."""
    words = normalize_characters(line).lower().split(maxsplit=1)
    return BY_SPELLING.get(words[0].strip("\"'")) if words else None


def display_command(text: str) -> str:
    """Replace a command's stored name with its displayed spelling: `cut n1 | n2` -> `partition n1 | n2`.

    `text` may also be a verb alone, or have a timing prefix such as `at 3`. The result parses to the same command. Text
    that is not a command is returned unchanged. Zones and settings get their displayed names too.
    """
    words = text.split(" ")
    position = 0
    while position < len(words) and words[position] in _TIMING_WORDS:
        position += 2
    if position >= len(words) or words[position] not in BY_STORED_NAME:
        return text
    verb = words[position]
    words[position] = BY_STORED_NAME[verb].name
    if verb == "set" and position + 1 < len(words):
        words[position + 1] = display_setting(words[position + 1])
    shown = " ".join(words)
    if verb == "rumour":
        return shown
    if verb == "put":  # its value is the user's text
        return _ZONE_PREFIX_AT_END.sub("", shown)
    if verb == "get":  # and so is its key
        head = " ".join(words[: position + 2])
        return head + _ZONE_PREFIXES.sub("", shown[len(head) :])
    return _ZONE_PREFIXES.sub("", shown)
