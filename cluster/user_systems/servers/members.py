"""Derives a server's opinions of its peers, and their changes, from the responses to its members probe.

Invariant: an opinion comes only from a complete response to the latest probe. Any other opinion is unknown.
"""

import re
from collections.abc import Callable, Iterator, Mapping
from typing import Final, NamedTuple

from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.model import MembersProbe
from cluster.telemetry.events import Opinion, OpinionsReported, PeerState, SuspicionChanged
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.servers.matching import find_matches, search

_LEVEL_MAX: Final = 1e6
# Most detectors need less. A slower one is no error, so the message names both explanations.
_DETECTION_US: Final[Micros] = 10 * SECOND
_SEVERITY: Final = {PeerState.ALIVE: 0, PeerState.SUSPECT: 1, PeerState.FAILED: 2}


class Doubt(NamedTuple):
    """A sign that a pattern is wrong. `text` ends with a colon if there is an `entry` to quote."""

    node: NodeId
    text: str
    entry: str = ""


class PatternAudit:
    """Notices the patterns of one table's members probes that never match, although they should.

    At the start of a run all peers are healthy, so a wrong `suspect` or `failed` shows only during a fault.
    `is_reachable` takes a server and its peer. `names` has the display names.
    """

    def __init__(self, names: Mapping[NodeId, str], is_reachable: Callable[[NodeId, NodeId], bool]) -> None:
        self._names = names
        self._is_reachable = is_reachable
        self._seen_states: set[PeerState] = set()
        self._unreachable_since_us: dict[NodeId, dict[NodeId, Micros]] = {}  # by server and peer
        self._unmatched: Doubt | None = None
        self._undetected: Doubt | None = None

    def record(self, node: NodeId, peer: NodeId, state: PeerState | None, entry: str, now_us: Micros) -> None:
        """Record what a response says about a peer that it lists, or has listed. `entry` is "" in the latter case."""
        name = self._names[peer]
        if state is not None:
            self._seen_states.add(state)
        elif entry:
            self._unmatched = Doubt(node, f"the entry of {name} matches no `alive`, `suspect` or `failed`:", entry)
        since_us = self._unreachable_since_us.setdefault(node, {})
        if self._is_reachable(node, peer):
            since_us.pop(peer, None)
            return
        unreachable_us = now_us - since_us.setdefault(peer, now_us)
        if unreachable_us < _DETECTION_US:
            return
        outage = f"{name} was unreachable for {unreachable_us // SECOND} s, but never suspected"
        if entry:
            text = f"{outage}; the server needs longer, or `suspect` and `failed` miss this entry:"
        else:
            text = f'{outage}; `peer` no longer finds it, so correct that pattern, or set missing = "failed"'
        self._undetected = Doubt(node, text, entry)

    def restart_timers(self, node: NodeId) -> None:
        """Call this if a server has not been running, because it could detect nothing meanwhile."""
        self._unreachable_since_us.pop(node, None)

    def find_doubt(self, probe: MembersProbe) -> Doubt | None:
        """Return the best sign of a wrong pattern. Call this at the end, because a later match dispels a doubt."""
        patterns = {PeerState.SUSPECT: probe.suspect, PeerState.FAILED: probe.failed}
        if self._seen_states.isdisjoint(patterns):
            return self._unmatched or self._undetected
        # If every pattern has matched, an entry that matches none is in a further state, such as "leaving".
        has_unused_pattern = any(pattern and state not in self._seen_states for state, pattern in patterns.items())
        return self._unmatched if has_unused_pattern else None


class MemberTracker:
    """Emits the opinions of one process of the server `node`, and a `SuspicionChanged` for each change."""

    def __init__(self, node: NodeId, probe: MembersProbe, clock: Clock, outbox: Outbox, audit: PatternAudit) -> None:
        self._node = node
        self._audit = audit
        self._probe = probe
        self._clock = clock
        self._outbox = outbox
        # The last known states. They outlast a failed probe, so that a suspicion is not reported twice.
        self._states: dict[NodeId, PeerState] = {}
        self._opinions: dict[NodeId, Opinion] = {}
        self._previous_probe_us: Micros = 0
        self.has_seen_alive = False  # whether any response has reported a peer as alive
        audit.restart_timers(node)

    def observe(self, response: str, sent_us: Micros) -> None:
        """Handle the complete response to a probe that was sent at `sent_us`."""
        entries = list(_split_entries(self._probe, response))
        opinions = self._read_opinions(entries)
        self._audit_patterns(dict(entries), opinions)
        for peer, opinion in opinions.items():
            self._report_change(peer, opinion)
            self.has_seen_alive |= opinion.state is PeerState.ALIVE
        self._previous_probe_us = sent_us
        self._report(opinions)

    def mark_unresponsive(self) -> None:
        self._audit.restart_timers(self._node)
        self._report({})

    def _audit_patterns(self, entries: dict[NodeId, str], opinions: dict[NodeId, Opinion]) -> None:
        for peer in sorted((entries.keys() | self._states.keys()) - {self._node}):
            state = opinions[peer].state if peer in opinions else None
            self._audit.record(self._node, peer, state, entries.get(peer, ""), self._clock.lab_us)

    def _read_opinions(self, entries: list[tuple[NodeId, str]]) -> dict[NodeId, Opinion]:
        listed: set[NodeId] = set()
        opinions: dict[NodeId, Opinion] = {}
        for peer, entry in entries:
            listed.add(peer)
            opinion = _read_entry(self._probe, entry)
            # Some systems list a peer once as a member, and again as unreachable.
            if opinion and (peer not in opinions or _SEVERITY[opinion.state] > _SEVERITY[opinions[peer].state]):
                opinions[peer] = opinion
        if self._probe.missing:
            state = PeerState(self._probe.missing)
            # A peer that has never been listed may not have joined yet.
            expected = self._probe.probed_nodes if state is PeerState.ALIVE else self._states
            opinions |= {peer: Opinion(state) for peer in expected if peer not in listed}
        opinions.pop(self._node, None)
        return opinions

    def _report_change(self, peer: NodeId, opinion: Opinion) -> None:
        before = self._states.get(peer, PeerState.ALIVE)
        self._states[peer] = opinion.state
        is_suspected = opinion.state is not PeerState.ALIVE
        # A change from failed to suspect neither detects anything nor ends the suspicion.
        if opinion.state is before or (is_suspected and before is PeerState.FAILED):
            return
        self._outbox.emit(
            SuspicionChanged(
                node=self._node,
                at_us=self._clock.machine_us,
                subject=peer,
                is_suspected=is_suspected,
                phi_tenths=opinion.level_tenths,
                detector="",
                silence_us=0,
                state=opinion.state,
                previous_probe_us=self._previous_probe_us,
            )
        )

    def _report(self, opinions: dict[NodeId, Opinion]) -> None:
        # Unchanged opinions are repeated, because the view discards them whenever the server is paused or resumed.
        emit = self._outbox.emit_later if opinions == self._opinions else self._outbox.emit
        emit(OpinionsReported(self._node, self._clock.machine_us, opinions))
        self._opinions = opinions


def explain_no_opinions(node: NodeId, probe: MembersProbe, response: str) -> str:
    """Return which pattern is the reason that a response of `node` reported no peer as alive."""
    if entries := [entry for peer, entry in _split_entries(probe, response) if peer != node]:
        if any(_read_entry(probe, entry) for entry in entries):
            return "`suspect` or `failed` matches, and no peer is alive, in the response"
        return "no peer's entry matches `alive`, `suspect` or `failed` in the response"
    if _search(probe.peer, response):
        return "`peer` captures no other server's name, port or `id` in the response"
    return "`peer` does not match the response"


def _split_entries(probe: MembersProbe, response: str) -> Iterator[tuple[NodeId, str]]:
    """Yield each of the lab's servers that the response lists, and the text from there to the next member."""
    matches = find_matches(probe.peer, response, re.MULTILINE)
    starts = [*(found.start() for found in matches), len(response)]
    for found, end in zip(matches, starts[1:], strict=True):
        if peer := probe.nodes_by_alias.get((found[1] or "").strip().lower()):
            yield peer, response[found.start() : end]


def _read_entry(probe: MembersProbe, entry: str) -> Opinion | None:
    if _search(probe.failed, entry):
        state = PeerState.FAILED
    elif _search(probe.suspect, entry):
        state = PeerState.SUSPECT
    elif not probe.alive or _search(probe.alive, entry):
        state = PeerState.ALIVE
    else:
        return None
    found = _search(probe.level, entry)
    try:
        level = float(found[1] or "") if found else -1
    except ValueError:
        level = -1
    return Opinion(state, round(10 * min(level, _LEVEL_MAX))) if level >= 0 else Opinion(state)


def _search(pattern: str, entry: str) -> re.Match[str] | None:
    return search(pattern, entry, re.MULTILINE) if pattern else None
