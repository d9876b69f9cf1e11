"""Derives a server's opinions of its peers, and their changes, from the responses to its members probe.

Invariant: an opinion comes only from a complete response to the latest probe. Any other opinion is unknown.
"""

import re
from collections.abc import Iterator
from typing import Final

from cluster.core.types import Micros, NodeId
from cluster.server_file.model import MembersProbe
from cluster.telemetry.events import Opinion, OpinionsReported, PeerState, SuspicionChanged
from cluster.user_systems.protocol.outbox import Clock, Outbox
from cluster.user_systems.servers.matching import find_matches, search

_LEVEL_MAX: Final = 1e6
_SEVERITY: Final = {PeerState.ALIVE: 0, PeerState.SUSPECT: 1, PeerState.FAILED: 2}


class MemberTracker:
    """Emits the opinions of one process of the server `node`, and a `SuspicionChanged` for each change."""

    def __init__(self, node: NodeId, probe: MembersProbe, clock: Clock, outbox: Outbox) -> None:
        self._node = node
        self._probe = probe
        self._clock = clock
        self._outbox = outbox
        # The last known states. They outlast a failed probe, so that a suspicion is not reported twice.
        self._states: dict[NodeId, PeerState] = {}
        self._opinions: dict[NodeId, Opinion] = {}
        self._previous_probe_us: Micros = 0
        self.has_seen_alive = False  # whether any response has reported a peer as alive

    def observe(self, response: str, sent_us: Micros) -> None:
        """Handle the complete response to a probe that was sent at `sent_us`."""
        opinions = self._read_opinions(response)
        for peer, opinion in opinions.items():
            self._report_change(peer, opinion)
            self.has_seen_alive |= opinion.state is PeerState.ALIVE
        self._previous_probe_us = sent_us
        self._report(opinions)

    def mark_unresponsive(self) -> None:
        self._report({})

    def _read_opinions(self, response: str) -> dict[NodeId, Opinion]:
        listed: set[NodeId] = set()
        opinions: dict[NodeId, Opinion] = {}
        for peer, entry in _split_entries(self._probe, response):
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
