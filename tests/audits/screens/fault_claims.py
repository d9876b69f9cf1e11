"""Judges how the screens name faults, and whether the home screen's sentence leaves one out.

Each function takes the `Sample` and the values in the statement. It returns None if the run cannot decide.
"""

import re

from tests.audits.screens.durations import parse_duration
from tests.audits.screens.raft_claims import FAULT_KINDS

_PROCESS_STATES = {"crash": "down", "pause": "paused"}
_NAMES = r"\b(?:n\d|us|eu|ap|az\d)\b"
# The words that show a sentence to be about a blocked link, and those for the other kinds that are not their verbs.
_BLOCKED_WORDS = r"[Pp]artition|cut off|connected group|reaches only|It reaches|reach a candidate"
_WORDS = {"slow": "latency", "cut": _BLOCKED_WORDS, "isolate": f"isolate|{_BLOCKED_WORDS}"}


def _expand_names(sample, text):
    zones = sample.now.places.zones
    names = re.findall(_NAMES, text)
    return {node for name in names for node in (zones.nodes_in(name) if name in zones.names else [name])}


def _is_command_of(sample, command, fault):
    """Return whether the command is the fault's. It may lack some nodes and values, but not have others."""
    verb, *words = re.split("[ ,]", re.sub(r"\d nodes", "rest", command))
    if verb != "disk" and words[-1:] == ["slow"]:  # the next column, which has the harm
        words.pop()
    real_words = re.split("[ ,]", fault.text)
    values = [word for word in words if word not in ("all", "rest") and not re.fullmatch(_NAMES, word)]
    is_for_all = "all" not in words or "all" in real_words or set(real_words) >= sample.now.nodes.keys()
    has_nodes = is_for_all and _expand_names(sample, command) <= set(real_words)
    return fault.kind == FAULT_KINDS.get(verb, verb) and has_nodes and set(values) <= set(real_words)


def has_begun(sample, command, number=None):
    return any(_is_command_of(sample, command, fault) and number in (None, fault.number) for fault in sample.faults)


def is_active(sample, command):
    return any(_is_command_of(sample, command, fault) for fault in sample.active_faults)


def _is_mentioned(sample, fault, sentence):
    if state := _PROCESS_STATES.get(fault.kind):
        stopped = {node for node in fault.targets if sample.now.nodes[node].process == state}
        subjects = re.findall(
            rf"((?:{_NAMES}(?:, | and )?)+)(?: \(term \d+\))? (?:is|are) (?:{state}|unavailable)", sentence
        )
        is_counted = re.search(r"voters (?:are )?running, \d needed", sentence)
        return bool(is_counted) or stopped <= _expand_names(sample, " ".join(subjects))
    words = _WORDS.get(fault.kind, fault.kind)
    if fault.kind == "loss" and " 100%" in fault.text:
        words += f"|{_BLOCKED_WORDS}"
    if fault.kind == "disk":
        words = r"\bdisk (?:n\d|all|us|eu|ap|az\d)|active: [^.]*disk|stalled disk|disks? (?:hang|fail)|vote to disk"
    return bool(re.search(words, sentence))


def are_all_mentioned(sample):
    """The sentence names each stopped node, unless it counts them as a lost quorum, and each other fault's kind."""
    return all(_is_mentioned(sample, fault, sample.source.text) for fault in sample.active_faults)


def _list_link_faults(sample, node, way, peers):
    peers = peers or sample.now.nodes.keys() - {node}
    links = [(node, peer) for peer in peers if way != "←"] + [(peer, node) for peer in peers if way != "→"]
    return [sample.now.link_faults.get(link) for link in links]


def _has_effect(fault, effect):
    """Return whether a link has an effect such as "70% loss", "200 ms slow" or "throttled"."""
    if fault is None:
        return False
    *amount, word = effect.split()
    chances = {"loss": fault.loss, "dup": fault.duplicate, "reorder": fault.reorder}
    if word in chances:
        return abs(100 * chances[word] - float(amount[0].rstrip("%"))) < 0.1 if amount else chances[word] > 0
    if amount:
        return fault.delay_us > 0 and parse_duration(" ".join(amount)).matches(fault.delay_us)
    return bool({"cut": fault.cut, "throttled": fault.bytes_per_s, "slow": fault.delay_us or fault.bytes_per_s}[word])


def has_link_faults(sample, node, effects, way=None, peers=None, number=1):
    """The links with these peers, or with all, have each effect. Without a direction, `number` links have them."""

    def has_all(fault):
        return all(_has_effect(fault, effect) for effect in effects.split(", "))

    found = [has_all(fault) for fault in _list_link_faults(sample, node, way, peers)]
    return all(found) if way else sum(found) >= number


def has_skew(sample, node, sign, time):
    fault = sample.now.node_faults.get(node)
    return fault is not None and time.matches(fault.skew_us if sign == "+" else -fault.skew_us)


def has_drift(sample, node, value):
    return abs(sample.now.drifts.get(node, 1) / value - 1) < 0.01  # it is printed with three digits


def has_clock_fault(sample, node):
    fault = sample.now.node_faults.get(node)
    return fault is not None and (fault.skew_us != 0 or fault.drift != 1)


def has_faulty_disk(sample, node):
    return node in sample.now.disks
