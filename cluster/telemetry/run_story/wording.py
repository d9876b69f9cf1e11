"""Describes the story's actions and effects in short phrases, with the names of servers."""

import re
from collections import Counter
from collections.abc import Collection

from cluster.commands import display_command
from cluster.core.types import Micros, NodeId, sorted_by_number
from cluster.telemetry.display.server_names import name_servers
from cluster.telemetry.reducers.freeze import lab_duration_us
from cluster.telemetry.reducers.rumours import quote_rumour
from cluster.telemetry.run_story.model import ActionKind, Effect, EffectKind, Entry
from cluster.telemetry.view import ClusterView
from cluster.text.durations import format_duration
from cluster.text.event_phrases import format_election, format_predicate
from cluster.text.phrases import format_count

_NAMES_MAX = 4  # a longer list is harder to read than its count
_NODES = re.compile(r"(?<= )n\d+(?:,n\d+)*\b")
_NODE_LIST = re.compile(r"\bn\d+(?:,n\d+)+\b(?!\.)")  # not a port, as in n1.peer
# `{s}` is the ending of a verb whose subject is `{nodes}`.
_EFFECT_TEXTS = {
    EffectKind.ELECTED: "{nodes} {election}",
    EffectKind.STEPPED_DOWN: "{nodes} " + format_predicate("step down"),
    EffectKind.LEADER_CUT_OFF: "{nodes} loses its quorum",
    EffectKind.QUORUM_LOST: "no quorum: writes stop",
    EffectKind.QUORUM_BACK: "a quorum is back",
    EffectKind.MEMBERS_CHANGED: "committed: {text}",
    EffectKind.WRITES_BACK: "writes commit again",
    EffectKind.REQUESTS_STALLED: "no request succeeds",
    EffectKind.REQUESTS_BACK: "{outages}, then requests work again",
    EffectKind.CLIENTS_STOPPED: "the clients stop after {outages}",
    EffectKind.RESPONSES_SLOW: "responses are slow for {duration}",
    EffectKind.ZONE_UNSERVED: "clients in {text} get no service",
    EffectKind.ZONE_SERVED: "clients in {text} are served again",
    EffectKind.SUSPECTED: "{nodes} suspect{s} {subjects}",
    EffectKind.MARKED_FAILED: "{nodes} mark{s} {subjects} failed",
    EffectKind.CLEARED: "{nodes} trust{s} {subjects} again",
    EffectKind.RUMOUR_ARRIVED: "“{text}” reached {nodes}",
    EffectKind.AUDIT_PASSED: "audit: no write lost",
    EffectKind.VIOLATED: "VIOLATION {text}",
    EffectKind.EXITED: "{nodes} is down: {text}",
    EffectKind.WARNED: "{nodes} warning: {text}",
}


def list_nodes(view: ClusterView, nodes: Collection[NodeId], names_max: int = _NAMES_MAX) -> str:
    """Return `n2 n10`. A longer list becomes its zones, such as `us ap`, or else `7 nodes`."""
    if len(nodes) > names_max > 0 and (zones := _name_whole_zones(view, nodes)):
        return " ".join(zones)
    if len(nodes) > names_max:
        return format_count(len(nodes), "server" if view.servers else "node")
    return " ".join(map(view.name_of, sorted(nodes, key=lambda node: (len(node), node))))


def name_zones(view: ClusterView, command: str) -> str:
    """Return a stored command for display, with a zone's name for its nodes: `crash n3,n4` becomes `crash eu`."""
    text = display_command(command)
    if not view.zones:
        return text
    sides = [found[0].split(",") for found in _NODES.finditer(text)]
    # A node that is alone in its zone keeps its name, unless the command separates whole zones.
    has_only_zones = len(sides) > 1 and all(_name_whole_zones(view, side) for side in sides)
    pattern = _NODES if has_only_zones else _NODE_LIST
    return pattern.sub(lambda found: ",".join(_name_whole_zones(view, found[0].split(","))) or found[0], text)


def _name_whole_zones(view: ClusterView, nodes: Collection[NodeId]) -> list[str]:
    """Return the zones that consist of exactly these nodes, or nothing if there are no such zones."""
    whole = [zone for zone in view.zones.zones if set(zone.nodes) <= set(nodes)]
    return [zone.name for zone in whole] if sum(len(zone.nodes) for zone in whole) == len(nodes) else []


def describe_delay(view: ClusterView, entry: Entry, at_us: Micros) -> str:
    """Return the lab time since an action: `+212 ms`, or `after 1.2 s` where only the order is known."""
    duration_us = lab_duration_us(view, entry.at_us, at_us)
    return f"after {duration_us / 1e6:.1f} s" if view.servers else f"+{format_duration(duration_us)}"


def describe_action(view: ClusterView, entry: Entry, names_max: int = _NAMES_MAX) -> str:
    nodes = list_nodes(view, entry.nodes, names_max)
    match entry.kind:
        case ActionKind.START:
            zones = f" in {format_count(len(view.zones.names), 'zone')}" if view.zones else ""
            return f"start {list_nodes(view, entry.nodes, names_max=0)}{zones}"
        case ActionKind.SETTING:
            return name_zones(view, entry.text)
        case ActionKind.UNDO:
            return f"undo {name_zones(view, entry.text)}"
        case ActionKind.RUMOUR:
            return f"rumor {quote_rumour(entry.text)} from {nodes}"
        case ActionKind.EXIT:
            return f"{nodes} is down: {entry.text}"
        case ActionKind.FAULT:
            return name_servers(view, shorten_fault(view, entry.text, names_max))
        case ActionKind.REPAIR if len(entry.faults) <= 1 and entry.nodes:
            verb = "resume" if entry.verb == "pause" else "restart"
            return f"{nodes} {format_predicate(verb, len(entry.nodes))}"
        case ActionKind.REPAIR if len(entry.faults) > 1:
            return (
                f"{len(entry.faults)} faults end" if entry.detail == "expired" else f"heal {len(entry.faults)} faults"
            )
        case ActionKind.REPAIR:
            fault = name_servers(view, shorten_fault(view, entry.text, names_max))
            if entry.verb != "every":
                fault = omit_duration(fault)
            return f"end of {fault}" if entry.detail == "expired" else f"heal {fault}"
        case ActionKind.FAILED_COMMAND:
            return name_servers(view, f"{display_command(entry.text)} failed: {entry.detail}")
    return name_servers(view, display_command(entry.text)) + (f" → {entry.detail}" if entry.detail else "")


def omit_duration(command: str) -> str:
    words = command.split()
    return " ".join(words[:-2] if words[-2:-1] == ["for"] else words)


def shorten_fault(view: ClusterView, text: str, names_max: int) -> str:
    """Return the fault's command, with `rest` for the last side of a partition and counts for long lists."""
    command = name_zones(view, text)
    names_all_nodes = set(re.findall(r"n\d+", text)) == view.nodes.keys()

    def shorten(found: re.Match[str]) -> str:
        nodes = found[0].split(",")
        if names_all_nodes and found.start() == command.rfind("|") + 2:
            return "rest"
        return ",".join(sorted_by_number(nodes)) if len(nodes) <= names_max else list_nodes(view, nodes, names_max)

    return _NODE_LIST.sub(shorten, command)


def describe_effect(view: ClusterView, effect: Effect, names_max: int = _NAMES_MAX) -> str:
    """Describe one result of `list_effects`. Lists of more than `names_max` nodes become counts."""
    if effect.counts:
        return _describe_flapping(view, effect, names_max)
    template = _EFFECT_TEXTS[effect.kind]
    if effect.repeats:
        template = f"{{nodes}} {format_count(max(1, len(effect.nodes)) + effect.repeats, 'warning')}: {{text}}"
    if effect.kind is EffectKind.RUMOUR_ARRIVED and not effect.text:
        is_complete = len(effect.nodes) + 1 == len(view.nodes)
        template = f"reached all {len(view.nodes)} nodes" if is_complete else "reached {nodes}"
    if effect.kind is EffectKind.REQUESTS_BACK and not effect.duration_us:  # in an old recording
        template = "requests work again"
    duration = format_duration(effect.duration_us)
    outages = f"{effect.outage_count} outages, {duration} in all"
    return template.format(
        duration=duration,
        outages=outages if effect.outage_count > 1 else f"an outage of {duration}",
        nodes=list_nodes(view, effect.nodes, names_max),
        subjects=list_nodes(view, effect.subjects, max(2, names_max)),
        s="s" if len(effect.nodes) == 1 else "",
        election=format_election(effect.term),
        text=name_servers(view, effect.text),
    ).strip()


def count_decisions(kind: EffectKind, total: int) -> str:
    """Return `59 suspicions` or `55 suspicions cleared`."""
    if kind is EffectKind.MARKED_FAILED:
        return format_count(total, "failure verdict")
    suspicions = format_count(total, "suspicion")
    return f"{suspicions} cleared" if kind is EffectKind.CLEARED else suspicions


def _describe_flapping(view: ClusterView, effect: Effect, names_max: int) -> str:
    total = count_decisions(effect.kind, effect.decision_count)
    if effect.kind is EffectKind.CLEARED:
        return total
    period = format_duration(lab_duration_us(view, effect.at_us, effect.last_us))
    (first, first_count), *others = Counter(effect.counts).most_common()
    # A node with bad links suspects each peer now and then, but all of them suspect it.
    if len(effect.subjects) > 2 and first_count >= 2 * others[0][1]:
        return f"{total} in {period}, most often of {view.name_of(first)}"
    return f"{total} of {list_nodes(view, effect.subjects, names_max)} in {period}"


def abbreviate_effect(view: ClusterView, effect: Effect) -> str:
    """Describe a suspicion or an effect on the clients in few words. Return "" for any other effect."""
    if effect.counts:
        return count_decisions(effect.kind, effect.decision_count)
    if effect.kind is EffectKind.SUSPECTED and len(effect.nodes) > 1:
        return f"{list_nodes(view, effect.subjects, names_max=2)} suspected"
    if effect.kind is EffectKind.QUORUM_LOST:
        return "no quorum"
    if effect.kind is EffectKind.ZONE_UNSERVED:
        return f"no service in {effect.text}"
    if not effect.duration_us:
        return ""
    duration = format_duration(effect.duration_us)
    if effect.kind is EffectKind.RESPONSES_SLOW:
        return f"slow for {duration}"
    if effect.outage_count > 1:
        return f"{effect.outage_count} outages: {duration}"
    return f"outage: {duration}"
