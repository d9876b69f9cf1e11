"""Checks the clauses that name a fault, and say what it affected."""

import re

from cluster.telemetry.tracing.input_kinds import START
from cluster.telemetry.tracing.turns import LostMessage
from tests.audits.why.clauses.registry import DURATION, FAULT, NODES, checks, list_names, list_numbers

_AFFECTED = rf"{FAULT} (?:blocked|dropped|held up|delayed)"
# What each phrase says about the command of the fault that it cites.
_COMMANDS = {
    "down": "crash ",
    "crashed": "crash ",
    "paused": "pause ",
    "ran fast": r"drift \S+ [1-9]",
    "ran slow": r"drift \S+ 0",
    "jumped ahead": "skew ",
    "slow": r"disk \S+ slow",
    "hung": r"disk \S+ hang",
    "failed": r"disk \S+ fail",
    "partition": "cut |isolate ",
    "packet loss": "loss ",
    "throttled link": "throttle ",
    "slow link": "slow |reorder ",
}


@checks(
    rf"(?:the clocks of |the disks of )?{NODES}(?:'s clock|'s disk)? (?:was |were )?"
    rf"(down|crashed|paused|ran \w+|jumped ahead|slow|hung|failed) {FAULT}"
)
def _node_fault(records, nodes, phrase, numbers):
    faults = [records.faults.get(number) for number in list_numbers(numbers)]
    return all(
        fault and re.match(_COMMANDS[phrase], fault.text) and set(list_names(nodes)) <= set(fault.targets)
        for fault in faults
    )


@checks(rf"(?:a )?(partition|packet loss|throttled link|slow link)s? {FAULT}")
def _network_fault(records, phrase, numbers):
    faults = [records.faults.get(number) for number in list_numbers(numbers)]
    has_loss = any(isinstance(record, LostMessage) and record.cause == "loss" for record in records.all)
    is_kind = all(fault and re.match(_COMMANDS[phrase.lower()], fault.text) for fault in faults)
    return is_kind and (has_loss or phrase.lower() != "packet loss")


def _list_pairs(records, numbers):
    return {frozenset(link) for number in list_numbers(numbers) for link in records.list_links(number)}


@checks(rf"{_AFFECTED} (n\d)'s traffic(?: with {NODES}| with a majority)?")
def _affected_links(records, numbers, node, peers):
    pairs = _list_pairs(records, numbers)
    if peers:
        return all(frozenset((node, peer)) in pairs for peer in list_names(peers))
    return any(node in pair for pair in pairs)


@checks(rf"{_AFFECTED} (n\d)'s heartbeats")
def _affected_heartbeats(records, numbers, sender):
    """Gossip is relayed, and needs both directions of a link. Raft's heartbeats take only the links from the leader."""
    for number in list_numbers(numbers):
        links = records.list_links(number)
        if suspicion := re.search(r"(n\d) suspect", records.conclusion):
            is_affected = any({sender, suspicion[1]} & {*link} for link in links)
        else:
            is_affected = any(source == sender for source, _ in links)
        if not is_affected:
            return False
    return True


@checks(rf"{_AFFECTED} (?:traffic from other zones|traffic|the votes|its election messages|them|it)\b")
def _affected_anything(records, numbers):
    return all(records.list_links(number) for number in list_numbers(numbers))


@checks(rf"{_AFFECTED} the traffic between (n\d) and the clients in (\w+(?:(?:, | and )\w+)*)")
def _affected_clients(records, numbers, leader, names):
    zones = records.place_changes[-1].places.zones
    nodes = [node for zone in re.split(", | and ", names) for node in zones.nodes_in(zone)]
    return all(frozenset((leader, node)) in _list_pairs(records, numbers) for node in nodes)


@checks(r"no other node could relay them")
def _no_relay(records):
    """Each other node is stopped, or has a fault on its link with one of the two."""
    ends = set(re.search(r"(n\d) suspect\w+ (n\d)", records.conclusion).groups())
    pairs = {frozenset(link) for number in records.faults for link in records.list_links(number)}
    stopped = {node for fault in records.faults.values() if fault.kind in ("crash", "pause") for node in fault.targets}
    relays = set(records.nodes) - ends - stopped
    return all(any(frozenset((relay, end)) in pairs for end in ends) for relay in relays)


@checks(r"(n\d) crashed \S+ \S+ and restarted as a follower")
def _restarted(records, node):
    return sum(turn.node == node and turn.input_kind == START for turn in records.turns) > 1


@checks(rf"each vote needed two writes of {DURATION}")
def _two_writes(records, duration):
    return any(f"slow {duration.replace(' ', '')}" in fault.text for fault in records.faults.values())
