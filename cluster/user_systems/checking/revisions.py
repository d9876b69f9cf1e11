"""Checks the revisions in etcd's responses. Members can disagree about them while every value is still right.

etcd numbers its writes with *revisions*, which all members of a cluster must assign alike:
- A write has one revision.
- A revision belongs to one write.
- A request sees the revision of every write that was seen before it began, and a new write gets a higher one.

Other clients may write too, and a write that timed out may be applied at any time. So no rule expects consecutive
revisions or unique values.
"""

from collections import deque
from collections.abc import Sequence
from typing import Final, NamedTuple

from cluster.check.violation import OK, VIOLATED, CheckStatus
from cluster.core.types import SECOND, Micros, NodeId
from cluster.server_file.model import Server
from cluster.telemetry.control import SCRIPT_CLIENT
from cluster.telemetry.event_types.run_results import CitedOperation
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import Event, FaultBegan, FaultEnded, ProcessChanged
from cluster.telemetry.history.history_line import HistoryLine, Revisions
from cluster.user_systems.checking.final_result import FinalResult

# A response is compared with this many earlier ones. Members that disagree keep doing so, so a few are enough.
_RECENT_MAX: Final = 64


class _Response(NamedTuple):
    request: HistoryLine
    line: HistoryLine
    revisions: Revisions

    @property
    def has_written(self) -> bool:
        return self.line.is_write and self.revisions.modified > 0


class RevisionCheck:
    """Call `feed` with each history line and `handle_event` with each event, both timed since the lab opened."""

    name = "revisions"

    def __init__(self, servers: Sequence[Server], *, is_simulated: bool) -> None:
        self._servers = {each.node: each for each in servers if each.client and each.client.kind == "etcd"}
        self._is_simulated = is_simulated
        self._down: set[NodeId] = set()
        self._planned: dict[int, tuple[NodeId, ...]] = {}  # the targets of the crashes that no person ends, by ID
        self._restores: set[int] = set()  # the IDs of the running actions that may replace data
        self._since_us: Micros = 0
        self._recent = deque[_Response](maxlen=_RECENT_MAX)
        self._newest: dict[str, _Response] = {}  # the response with the newest write, by cluster
        self._pending: dict[int, tuple[HistoryLine, dict[str, _Response]]] = {}  # with `_newest` at that time
        self._first_revisions: dict[str, int] = {}  # by cluster
        self._has_varied = False
        self.checked = 0
        self.violation: FinalResult | None = None

    def status(self) -> CheckStatus:
        return self.violation.status if self.violation else CheckStatus(OK, self.checked, "")

    def handle_event(self, event: Event, at_us: Micros) -> None:
        """Start afresh whenever a server's data may have been replaced, because revisions can then go back."""
        match event:
            case FaultBegan(kind="wipe"):
                self._forget(at_us)
            case FaultBegan(kind="action") if self._may_restore(event):
                self._restores.add(event.id)
            case FaultBegan(kind="crash" | "stop") if event.until_us or event.by == SCRIPT_CLIENT:
                self._planned[event.id] = event.targets
            case FaultEnded() if event.id in self._planned:
                del self._planned[event.id]
            case FaultEnded() if event.id in self._restores:
                self._restores.remove(event.id)
                self._forget(at_us)
            case ProcessChanged() if event.state != "down":
                self._down.discard(event.node)
            case ProcessChanged():
                self._down.add(event.node)
                if not self._is_simulated and self._may_restore_by_hand():
                    self._forget(at_us)

    def _may_restore_by_hand(self) -> bool:
        """Return whether all members stay down until the user restarts them, perhaps from a backup."""
        planned = {node for targets in self._planned.values() for node in targets}
        return self._down - planned >= self._servers.keys()

    def _may_restore(self, event: FaultBegan) -> bool:
        [node] = event.targets
        if node not in self._servers:
            return bool(self._down)
        server = self._servers[node]
        action = server.actions[event.text.split()[1]]
        if action.effect or action.is_maintenance:  # a rejoin reports its wipe
            return action.effect == "damage"
        return bool(self._down) or server.is_attached

    def _forget(self, at_us: Micros) -> None:
        self._since_us = at_us  # in a live lab, older lines can still arrive
        self._recent.clear()
        self._pending.clear()
        self._newest = {}

    def feed(self, line: HistoryLine) -> None:
        if not self._servers or self.violation or self._restores or line.at_us < self._since_us:
            return
        if line.kind == "invoke":
            self._pending[line.process] = (line, self._newest)
        elif (pending := self._pending.pop(line.process, None)) and line.revisions:
            request, newest_before = pending
            self._check(_Response(request, line, line.revisions), newest_before.get(line.revisions.cluster))
        elif line.error and not line.revisions and any(each.is_attached for each in self._servers.values()):
            self._forget(line.at_us)  # an error is the only sign that such a server has stopped

    def _check(self, response: _Response, preceding: _Response | None) -> None:
        self.checked += 1
        cluster, current, modified = response.revisions
        self._has_varied |= self._first_revisions.setdefault(cluster, current) != current
        if modified:
            for earlier in reversed(self._recent):
                # Only responses that share a key or a revision can contradict each other.
                is_related = earlier.line.key == response.line.key or earlier.revisions.modified == modified
                if is_related and earlier.revisions.cluster == cluster:
                    self._compare(earlier, response)
            self._recent.append(response)
            if cluster not in self._newest or modified > self._newest[cluster].revisions.modified:
                self._newest = {**self._newest, cluster: response}
        if preceding and current < preceding.revisions.modified + response.has_written:
            verb = "gave a new write" if response.has_written else "was at"
            text = f"{self._name(preceding)} had returned revision {preceding.revisions.modified}"
            self._report(preceding, response, f"{self._name(response)} {verb} revision {current} after {text}")

    def _compare(self, first: _Response, second: _Response) -> None:
        old, new = (first, second) if first.revisions.modified <= second.revisions.modified else (second, first)
        is_same_key = old.line.key == new.line.key
        is_same_value = is_same_key and old.line.value[-1] == new.line.value[-1]
        if old.revisions.modified == new.revisions.modified:
            writes = old.has_written + new.has_written
            # Another client's transaction can give one revision to two keys that the workload only reads.
            if writes == 2 or (not is_same_value and (writes or is_same_key)):
                names = " and ".join(dict.fromkeys(map(self._name, (first, second))))
                self._report(first, second, f"{names} gave revision {old.revisions.modified} to two different writes")
        # If the value had been written again, a read at that revision or later would show the second write.
        elif is_same_value and new.revisions.modified <= old.revisions.current:
            places = " but ".join(f"revision {each.revisions.modified} on {self._name(each)}" for each in (old, new))
            self._report(first, second, f"the write of {old.line.value[-1]} to key {old.line.key} has {places}")

    def _report(self, first: _Response, second: _Response, reason: str) -> None:
        if self.violation or not self._has_varied:  # a compatible server without revisions sends a constant
            return
        nodes = tuple(dict.fromkeys((second.line.node, first.line.node)))
        cited = tuple(
            CitedOperation(row, f"c{line.process}", line.node, request.message_id, line.message_id, request.at_us)
            for row, (request, line, _) in enumerate((first, second))
        )
        status = CheckStatus(VIOLATED, self.checked, reason, ViolationDetail(nodes))
        self.violation = FinalResult(status, (self._describe(first), self._describe(second)), cited=cited)

    def _name(self, response: _Response) -> str:
        return self._servers[response.line.node].name

    def _describe(self, response: _Response) -> str:
        request, line, (_, current, modified) = response
        if not line.key:
            action = f"ran {line.f}" + (f" {request.value[0]}" if line.is_write else "")
        elif response.has_written:
            action = f"wrote {line.value[-1]} to key {line.key}"
        else:
            action = f"read key {line.key}" + (f" (value {line.value[-1]} of revision {modified})" if modified else "")
        span = f"{request.at_us / SECOND:.4f} to {line.at_us / SECOND:.4f} s"
        return f"{span}: c{line.process} {action} on {self._name(response)}, at revision {current}"
