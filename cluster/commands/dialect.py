"""Defines which targets and settings an operator's command may name in each kind of lab.

The command syntax is always the same, but the valid targets and settings differ. A `Dialect` lists them for one kind of
lab:
- `LAB` is for the built-in nodes. A target is a node, numbered from n1, or a role such as `leader`.
- `zoned_dialect` is the same, but also accepts the names of the lab's zones.
- `USER_NODE_LAB` is for node programs that the user supplies. It also accepts n0.
- With `is_simulated`, the same programs run in virtual time, where they can also lose power.
- `server_dialect` is for real servers, such as etcd, that the user declares in a server file. It also accepts the
  servers' names, and in network faults their proxied ports and `client`.
- `incident_dialect` is for an incident run. A target is one of its processes.

The parser in `grammar` also uses the dialect to decide which verbs are available.
"""

import enum
import re
from collections.abc import Callable, Mapping

import msgspec

from cluster.commands.normalization import match_name, match_value
from cluster.commands.settings import validate_setting
from cluster.commands.targets import CLIENT, ROLES, ZONE_NAME_PATTERN, ZONE_PREFIX, format_zone
from cluster.commands.words import Word, invalid_word
from cluster.commands.zones import NO_ZONES, Zones
from cluster.core.types import NODE_ID_PATTERN, NODES_MAX, NodeId

_NODE_RANGE = re.compile(r"n(0|[1-9][0-9]{0,2})-n?([1-9][0-9]{0,2})\Z")
_NODE_NUMBER_VARIANT = re.compile(r"(?:n|node)?[ _-]?0*([1-9][0-9]{0,2})\Z")
_STORED_ZONE = re.compile(rf"{ZONE_PREFIX}{ZONE_NAME_PATTERN}\Z")
_EXAMPLE_NAMES_MAX = 4


class LabKind(enum.Enum):
    """What a lab runs. The value is the phrase that error messages use."""

    BUILT_IN = "by the built-in nodes"
    MESSAGE_NODES = "by message nodes (faultline own PROGRAM)"
    SERVERS = "with a server file (faultline own FILE.toml)"


NO_USER_ZONES = "only the built-in cluster has zones; to put your own nodes far apart, use 'latency'"


class Dialect(msgspec.Struct, frozen=True):
    """The valid targets and settings of a lab or an incident run.

    Attributes:
        target_pattern: Matches a single target, such as `n3` or `leader`.
        target_noun: How an error describes a valid target: "a node or a role".
        target_noun_in_list: The same text for use before further alternatives: "a node, a role".
        target_noun_with_examples: The same text with examples: "a node (n1, n2 …) or a role (leader …)".
        suggested_targets: The candidates for "did you mean" hints.
        check_setting: Returns the canonical name and value of a setting, or raises `UsageError`.
        failpoints: The places in an incident's code at which the `arm` command can inject a fault.
        editors: The incident's text editor processes, into which the `type` command can insert text.
        has_user_nodes: Whether the user supplies the nodes, either as node programs or as servers.
        servers: Pairs of a name from the server file and the nodes that it stands for. A group name has several.
        endpoints: The same for the targets that only network faults accept: `client`, and ports such as `db.peer`.
    """

    target_pattern: re.Pattern[str]
    target_noun: str
    target_noun_in_list: str
    target_noun_with_examples: str
    suggested_targets: tuple[str, ...]
    check_setting: Callable[[Word, Word], tuple[str, str]]
    is_incident: bool = False
    failpoints: tuple[str, ...] = ()
    editors: tuple[str, ...] = ()
    has_user_nodes: bool = False
    servers: tuple[tuple[str, tuple[NodeId, ...]], ...] = ()
    endpoints: tuple[tuple[str, tuple[str, ...]], ...] = ()
    is_simulated: bool = False
    actions: tuple[str, ...] = ()  # the names of a server file's actions
    zones: Zones = NO_ZONES

    @property
    def is_servers(self) -> bool:
        """Whether this is the dialect of a server file."""
        return bool(self.servers)

    @property
    def lab_kind(self) -> LabKind:
        """The kind of lab whose verbs apply. An incident run uses those of the built-in nodes."""
        if self.is_servers:
            return LabKind.SERVERS
        return LabKind.MESSAGE_NODES if self.has_user_nodes else LabKind.BUILT_IN

    @property
    def disk_modes(self) -> tuple[str, ...]:
        return ("slow", "hang", "fail", "full") if self.is_servers else ("slow", "hang", "fail")

    @property
    def server_names(self) -> tuple[str, ...]:
        return tuple(name for name, _ in self.servers)

    def parse_target(self, text: str) -> tuple[str, ...]:
        """Parse one target, ignoring case, and expand a node range such as `n1-n3`. Return () if it is invalid."""
        name = text.lower()
        if self.target_pattern.match(name):
            return (name,)
        if name in self.zones.names:
            return (format_zone(name),)
        if _STORED_ZONE.match(name) and not (self.is_incident or self.has_user_nodes):
            return (name,)
        if nodes := dict(self.servers + self.endpoints).get(name):
            return nodes
        if name == "follower" and not self.is_incident:  # after the servers, because one can have that name
            return ("followers.1",)
        span = None if self.is_incident else _NODE_RANGE.match(name)
        if span is None or (span[1] == "0" and not self.target_pattern.match("n0")):
            return ()
        first = int(span[1])
        last = int(span[2])
        return tuple(f"n{number}" for number in range(first, last + 1)) if last <= NODES_MAX else ()

    def suggestions_for(self, text: str) -> tuple[str, ...]:
        """Return the "did you mean" candidates for an invalid target."""
        number = None if self.is_incident else _NODE_NUMBER_VARIANT.match(text.lower())
        return (f"n{number[1]}", *self.suggested_targets) if number is not None else self.suggested_targets


LAB = Dialect(
    re.compile(
        NODE_ID_PATTERN + r"\Z|leader(\+[0-9]{1,3})?\Z|followers(\.[1-9][0-9]{0,2})?\Z"
        r"|any\Z|minority\Z|majority\Z|rest\Z|all\Z"
    ),
    "a node or a role",
    "a node, a role",
    "a node (n1, n2 …) or a role (leader, followers, rest …)",
    ROLES,
    validate_setting,
)


USER_NODE_LAB = msgspec.structs.replace(
    LAB,
    target_pattern=re.compile(r"n0\Z|" + LAB.target_pattern.pattern),
    target_noun_with_examples="a node (n0, n1 …) or a role (leader, followers, rest …)",
    has_user_nodes=True,
)


def zoned_dialect(zones: Zones) -> Dialect:
    """Return the dialect of a built-in lab with these zones, which may be empty."""
    if not zones:
        return LAB
    return msgspec.structs.replace(
        LAB,
        target_noun="a node, a zone or a role",
        target_noun_in_list="a node, a zone, a role",
        target_noun_with_examples=f"a node (n1, n2 …), a zone ({', '.join(zones.names)}) or a role (leader, rest …)",
        suggested_targets=(*zones.names, *ROLES),
        zones=zones,
    )


def server_dialect(
    targets: Mapping[str, tuple[NodeId, ...]], proxied: Mapping[NodeId, tuple[str, ...]] | None = None
) -> Dialect:
    """Build the dialect of a server file.

    `targets` maps each lowercase server or group name to its nodes, and `proxied` has the nodes' proxied ports.
    """
    endpoints: dict[str, tuple[str, ...]] = {}
    if CLIENT not in targets:  # a server can have that name
        endpoints[CLIENT] = (CLIENT,)
        if "clients" not in targets:  # the label in the LINKS pane
            endpoints["clients"] = (CLIENT,)
    if proxied:
        for name, nodes in (*targets.items(), *((node, (node,)) for node in proxied)):
            for port in proxied[nodes[0]]:  # the servers of a group have the same ports
                endpoints[f"{name}.{port}"] = tuple(f"{node}.{port}" for node in nodes)
    examples = ", ".join(list(targets)[:_EXAMPLE_NAMES_MAX]) + (" …" if len(targets) > _EXAMPLE_NAMES_MAX else "")
    return msgspec.structs.replace(
        LAB,
        target_noun="a server or a role",
        target_noun_in_list="a server, a role",
        target_noun_with_examples=f"a server ({examples}) or a role (leader, followers, rest …)",
        suggested_targets=(*targets, *ROLES, *endpoints),
        has_user_nodes=True,
        servers=tuple(targets.items()),
        endpoints=tuple(endpoints.items()),
    )


def incident_dialect(
    processes: tuple[str, ...],
    settings: Mapping[str, tuple[str, ...]],
    failpoints: tuple[str, ...] = (),
    editors: tuple[str, ...] = (),
) -> Dialect:
    """Build the dialect of an incident run. `settings` maps each setting that can change at runtime to its values."""

    def check(setting: Word, value: Word) -> tuple[str, str]:
        name = match_name(setting.text, settings)
        if name is None:
            names = ", ".join(settings) or "this incident has none"
            raise invalid_word(setting, f"a setting that can change during a run ({names})", settings)
        chosen = match_value(value.text, settings[name])
        if chosen is None:
            raise invalid_word(value, f"a value for {name} ({', '.join(settings[name])})", settings[name])
        return name, chosen

    names = "|".join(map(re.escape, processes)) or r"(?!)"
    description = (
        f"a process of this run ({', '.join(processes)})" if processes else "a process name (no process is running)"
    )
    return Dialect(
        target_pattern=re.compile(rf"(?:{names})\Z"),
        target_noun="a process",
        target_noun_in_list="a process",
        target_noun_with_examples=description,
        suggested_targets=processes,
        check_setting=check,
        is_incident=True,
        failpoints=failpoints,
        editors=editors,
    )
