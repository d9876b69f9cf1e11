"""`HostedNodes`: notices that one server's process reports for several nodes, as a test does, and checks those."""

from collections import deque
from typing import Any, Final

from msgspec.structs import replace

from cluster.check.states.fields import ProgramState, read_name
from cluster.check.states.groups import GroupReader, Reading, Tally
from cluster.check.states.log import is_number
from cluster.check.states.members import INSTANCE_FIELD, TEST_FIELD
from cluster.check.violation import Violation
from cluster.core.types import Micros, NodeId, Role, is_node_id
from cluster.telemetry.display.server_names import substitute_names
from cluster.telemetry.event_types.reported_state import HOSTED_FIELD, ID_FIELD, to_raft_role

_REPLAYED_MAX: Final = 100  # several nodes show within their first lines


class HostedNodes:
    """The nodes of one process of the server `host`. Their checks count in `tally`, which outlives the process."""

    def __init__(self, host: NodeId, tally: Tally, *, is_only_server: bool) -> None:
        self.is_active = False
        self._host = host
        self._tally = tally
        self._reader = GroupReader(is_whole_cluster=is_only_server)
        self._earlier = deque[tuple[str, Micros]](maxlen=_REPLAYED_MAX)
        self._ids = deque[str](maxlen=_REPLAYED_MAX)
        self._instance: object = None
        self._has_term = False

    def observe(self, line: str, update: dict[str, Any], at_us: Micros) -> list[Reading]:
        """Look at a state line of the host. If it shows a second node, become active and read all lines so far."""
        own_id = read_name(update.get(ID_FIELD))
        if own_id or TEST_FIELD in update:
            self._earlier.append((line, at_us))
        instance = update.get(INSTANCE_FIELD)
        has_restarted = None not in (instance, self._instance) and instance != self._instance
        self._instance = self._instance if instance is None else instance
        self.is_active = has_restarted or (TEST_FIELD in update and not own_id)
        if own_id and own_id not in list(self._ids)[-1:]:
            # A single server can report a provisional ID until it has a term, but it never returns to one.
            self.is_active = own_id in self._ids or self._has_term
            self._ids.append(own_id)
        self._has_term |= bool(own_id) and is_number(update.get("term"), 1)
        return list(filter(None, (self.read_line(*each) for each in self._earlier))) if self.is_active else []

    def read_line(self, line: str, at_us: Micros) -> Reading | None:
        """Return None unless `line` is a state line. Its violations cite the host, and name the nodes in their text."""
        groups = self._reader.open_groups
        reading = self._reader.read_line(line, at_us)
        if reading is None:
            return None
        for group in groups:
            if group not in self._reader.open_groups:
                self._tally.add(group)
        reading.violations = list(map(self._attribute, reading.violations))
        return reading

    def add_current_test(self, tally: Tally) -> None:
        for group in self._reader.open_groups:
            tally.add(group)

    def list_states(self) -> dict[str, ProgramState]:
        group = self._reader.group
        return {name: group.tracker.read_reported(node) for node, name in group.names.items()}

    def summarize(self) -> dict[str, str]:
        """Return the fields to show for the host. It counts as the leader while one of its nodes leads."""
        roles = {name: to_raft_role(state.fields.get("role", "")) for name, state in self.list_states().items()}
        role = Role.LEADER if Role.LEADER in roles.values() else Role.FOLLOWER
        return {"role": role.value, HOSTED_FIELD: ", ".join(map(" ".join, roles.items()))}

    def _attribute(self, violation: Violation) -> Violation:
        # Reports replace a name such as n1 with that of a server.
        names = {node: f"ID-{name}" if is_node_id(name) else name for node, name in self._reader.group.names.items()}
        observations = tuple(
            replace(each, node=self._host, text=substitute_names(names, f"{each.node} {each.text}"))
            for each in violation.observations
        )
        return replace(violation, evidence=substitute_names(names, violation.evidence), observations=observations)
