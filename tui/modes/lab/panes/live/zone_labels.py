"""Describes the zones, the clients and the nodes' own settings for the cluster picture."""

from collections.abc import Iterator, Sequence

from cluster.commands.places import NodeSetting
from cluster.commands.settings import display_setting
from cluster.core.types import Micros, NodeId
from cluster.telemetry.event_types.service_report import ZoneService
from cluster.telemetry.queries.quorum import NO_LEADER, NO_QUORUM, QUORUM, cluster_status
from cluster.telemetry.queries.zones import (
    CommitPath,
    find_commit_path,
    is_unserved,
    list_zone_services,
    list_zones_of,
)
from cluster.telemetry.view import ClusterView
from tui.widgets.cluster_picture.scene import OWN_SETTINGS_MARK, ClientGroup, Label, LatencyPart
from tui.widgets.drawing.spans import count, duration

# The styles of the parts of a write. Each part also has its name, if that fits.
_TRIP_STYLE = "follower+inverse"
_COMMIT_STYLE = "leader+inverse"
_OTHER_STYLE = "dim+inverse"
_CLIENT_NAMES_MAX = 2  # more would take room from the bars
_NAME_CUTS = (8, 5, 3)  # a long name is cut to these lengths before the distance beside it is dropped


def label_zone(view: ClusterView, name: str) -> Label:
    """Return a zone's heading, with its round trip to the zone of the latest leader."""
    zones = view.zones
    leader = view.leader_terms[-1].node if view.leader_terms else ""
    origin = zones.zone_of(leader) or zones.names[0]
    names = [name, *(f"{name[:length]}…" for length in _NAME_CUTS if length + 1 < len(name))]
    if name == origin:
        if cluster_status(view).leader != leader:
            return Label(tuple(names), "title")
        return Label((f"{name}  leader's zone", *names), "title")
    distance = duration(zones.round_trip_us(name, origin))
    others = [other for other in zones.names if other not in (name, origin)]
    further = "".join(f", {duration(zones.round_trip_us(name, other))} from {other}" for other in others)
    wordings = [f"{name}  {distance} from {origin}{further}", f"{name}  {distance} from {origin}"]
    wordings += [f"{each}  {distance}" for each in names]
    wordings += [f"{each} {distance.replace(' ', '')}" for each in names]
    return Label((*wordings, *names), "title")


def describe_commit(view: ClusterView, path: CommitPath) -> list[str]:
    """Return wordings such as "commits in ≥80 ms through eu", the longest first."""
    if not path.commit_us:
        return [f"commits within {view.zones.zone_of(path.leader)}"]
    time = f"commits in ≥{duration(path.commit_us)}"
    zones = [zone for zone in list_zones_of(view, path.slowest) if zone != view.zones.zone_of(path.leader)]
    if len(zones) != 1 or not path.is_certain:
        return [time]
    return [f"{time} through {zones[0]}", time]


def label_acknowledgement(ack_us: Micros) -> Label:
    if not ack_us:
        return Label(("acks locally", "local"))
    time = duration(ack_us)
    return Label((f"acks in ≥{time}", f"acks ≥{time}", f"≥{time}", time.replace(" ", "")))


def label_quorum_part(path: CommitPath, follower: NodeId) -> Label:
    """Say whether a commit waits for the follower."""
    if follower in path.required:
        return Label(("in quorum", "quorum"), "good")
    if follower not in path.tied:
        return Label(("not needed", "spare"), "dim")
    share = f"{path.tied_count} of {len(path.tied)}"
    if len(path.tied) > 2:
        return Label((f"quorum: any {share}", f"any {share}", share), "good")
    either = " or ".join(path.tied)
    return Label((f"quorum: {either}", either, share), "good")


def label_settings(settings: Sequence[NodeSetting]) -> Label:
    wordings = [f"{OWN_SETTINGS_MARK} {', '.join(each.describe() for each in settings)}"]
    if len(settings) == 1:
        short = f"{display_setting(settings[0].setting).partition('-')[0]} {settings[0].value}"
        wordings.append(settings[0].describe())
        if settings[0].setting in ("election_timeout", "heartbeat_us"):  # other names need their second word
            wordings.append(short)
    return Label((*wordings, count(len(settings), "setting"), f"{len(settings)} set"), "accent")


def list_client_groups(view: ClusterView) -> Iterator[ClientGroup]:
    """Yield the clients of each zone. A simulated run reports none."""
    if view.ops is None:
        return
    services = {service.zone: service for service in list_zone_services(view)}
    is_listed = all(len(service.clients) <= _CLIENT_NAMES_MAX for service in services.values())
    for zone in view.zones.client_zones:
        service = services.get(zone, ZoneService(zone, (), "", None, None, 0))
        names = " ".join(f"c{number}" for number in service.clients)
        group = ClientGroup(zone, Label((names,) if is_listed else (count(len(service.clients), "client"),)))
        if problem := _label_problem(view, service):
            yield group._replace(problem=problem)
        else:
            parts = _divide_write(view, service)
            yield group._replace(write_us=service.write_us, read_us=service.read_us, parts=parts)


def _label_problem(view: ClusterView, service: ZoneService) -> Label | None:
    if view.ops is not None and not view.ops.rate:
        return Label(("stopped",), "dim")
    if is_unserved(view, service):
        text = f"✗ no service for {duration(service.unserved_us)}"
        cause = _explain_no_service(view, service.zone)
        return Label((f"{text}: {cause}", text) if cause else (text,), "bad+bold")
    if not service.clients and any(other.clients for other in list_zone_services(view)):
        return Label(("no requests",), "dim")
    if service.write_us is None and service.read_us is None:
        return Label(("measuring…",), "dim")
    return None


def _explain_no_service(view: ClusterView, zone: str) -> str:
    status = cluster_status(view)
    if status.status == NO_LEADER and status.leader:  # the majority is on another side
        return f"leader {status.leader} has no quorum"
    if status.status != QUORUM:
        return {NO_QUORUM: "no quorum", NO_LEADER: "no leader"}.get(status.status, status.reason)
    return f"cut off from leader {status.leader}" if _are_clients_cut_off(view, zone, status.leader) else ""


def _are_clients_cut_off(view: ClusterView, zone: str, leader: NodeId) -> bool:
    """Return whether a partition blocks every link between the zone and the leader, which its clients share."""
    cut = {frozenset((link.source, link.target)) for link in view.plan.links if link.cut}
    return all(frozenset((node, leader)) in cut for node in view.zones.nodes_in(zone) if node in view.nodes)


def _divide_write(view: ClusterView, service: ZoneService) -> tuple[LatencyPart, ...]:
    """Divide the median write into the trip to the leader, the commit, and the time that neither explains."""
    if service.write_us is None:
        return ()
    leader_zone = view.zones.zone_of(service.node)
    trip_us = view.zones.round_trip_us(service.zone, leader_zone)
    path = find_commit_path(view)
    # After a change, the median lags for a few requests, and the present times do not explain it.
    if path is None or path.leader != service.node or trip_us + path.commit_us > service.write_us:
        return (LatencyPart(Label(style=_OTHER_STYLE), service.write_us),)
    other_us = service.write_us - trip_us - path.commit_us
    return (
        _build_part((f"round trip to {service.node}:", "round trip", "trip"), trip_us, _TRIP_STYLE),
        _build_part(("commit",), path.commit_us, _COMMIT_STYLE),
        _build_part(("other",), other_us, _OTHER_STYLE),
    )


def _build_part(names: Sequence[str], duration_us: Micros, style: str) -> LatencyPart:
    wordings = [f"{name} {duration(duration_us)}" for name in names]
    return LatencyPart(Label((*wordings, names[-1], ""), style), duration_us)
