"""The narrator's sentences about zones: why a write takes as long as it does, and what a lost zone costs."""

from collections.abc import Sequence

from cluster.core.types import NodeId
from cluster.telemetry.queries.quorum import voters_of
from cluster.telemetry.queries.zones import CommitPath, is_unserved, list_zone_services, list_zones_of
from cluster.telemetry.view import ClusterView
from cluster.text.phrases import join_words, pluralize
from tui.widgets.drawing.spans import count, duration

_NAMES_MAX = 2  # more names would not leave room for the rest of the sentence


def describe_write(view: ClusterView, path: CommitPath) -> str:
    """Return "A write needs n2 and one node in eu, so it takes at least 80 ms. Clients in ap add 150 ms."."""
    zones = view.zones
    home = zones.zone_of(path.leader)
    if path.commit_us:
        text = f"A write needs {_name_quorum(view, path)}, so it takes at least {duration(path.commit_us)}."
    else:
        text = f"A write commits within {home}, which has a majority of the voters."
    farthest = max(zones.client_zones, key=lambda zone: zones.round_trip_us(zone, home), default=home)
    if farthest == home:
        return text
    return f"{text} Clients in {farthest} add {duration(zones.round_trip_us(farthest, home))}."


def _name_quorum(view: ClusterView, path: CommitPath) -> str:
    followers = [node for node in path.required if node != path.leader]
    parts = list(followers)
    if len(followers) > _NAMES_MAX:
        parts = [f"{count(len(followers), 'node')} in {join_words(list_zones_of(view, followers))}"]
    elif not path.tied and len(zones := list_zones_of(view, followers)) == 1:
        return f"{join_words(followers)} in {zones[0]}"
    if path.tied:
        number = "one node" if path.tied_count == 1 else count(path.tied_count, "node")
        parts.append(f"{number} in {join_words(list_zones_of(view, path.tied), 'or')}")
    return join_words(parts)


def describe_loss(view: ClusterView, path: CommitPath, lost: Sequence[str]) -> str:
    """Say what has happened to the `lost` zones, and what that has done to their clients and to commits."""
    names = join_words(lost)
    voters = [voter for voter in voters_of(view) if view.zones.zone_of(voter) in lost]
    text = f"{names} {pluralize(len(lost), 'is', 'are')} {_name_state(view, voters)}"
    unserved = [service.zone for service in list_zone_services(view) if is_unserved(view, service)]
    if set(lost) <= set(unserved):
        text += f", and {pluralize(len(lost), 'its', 'their')} clients get no service"
    return f"{text}. {_describe_commit_change(view, path, names)}"


def _name_state(view: ClusterView, nodes: Sequence[NodeId]) -> str:
    states = {view.nodes[node].process for node in nodes if node in view.nodes}
    if len(states) != 1:
        return "unavailable"
    state = states.pop()
    return "cut off" if state == "up" else state


def _describe_commit_change(view: ClusterView, path: CommitPath, lost_names: str) -> str:
    usual_us = view.zones.predict_commit_us(path.leader, voters_of(view))
    if not path.commit_us:
        return f"Commits stay within {view.zones.zone_of(path.leader)}."
    time = duration(path.commit_us)
    if path.commit_us <= usual_us:
        return f"Commits do not need {lost_names}, and take at least {time}."
    # Beside the loss, a slow link or disk may have added to the time.
    distances_us = sorted(2 * view.zones.one_way_us(path.leader, voter) for voter in path.acks_us)
    if path.commit_us != distances_us[len(voters_of(view)) // 2]:
        return f"Commits take at least {time}, and {duration(usual_us)} without faults."
    awaited = join_words(list_zones_of(view, path.slowest), "or" if path.tied else "and")
    return f"Commits now wait {time} for {awaited} ({duration(usual_us)} with {lost_names})."
