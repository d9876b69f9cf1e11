"""Renders claims about gossip as English text.

Importing this module registers its functions with `answers.rendering`. The rendered text uses the spelling "rumor",
while identifiers use `rumour`.
"""

from collections.abc import Sequence
from typing import Final

from cluster.core.types import NodeId
from cluster.debugger.answers.rendering import describe_losses, render
from cluster.debugger.gossip import claims
from cluster.text.durations import format_duration, format_precise_duration
from cluster.text.escaping import escape_controls
from cluster.text.phrases import format_count, join_words

_NODES_NAMED_MAX: Final = 8


def format_nodes(nodes: Sequence[NodeId]) -> str:
    """Format a list of nodes, such as `n1, n2 and n3`. For a long list, name the first few and count the rest."""
    if len(nodes) <= _NODES_NAMED_MAX:
        return join_words(nodes)
    named = nodes[: _NODES_NAMED_MAX - 2]
    return join_words([*named, f"{len(nodes) - len(named)} other nodes"])


def format_source(sender: NodeId, message_id: int) -> str:
    """Format the sender and the message id, such as `from n2 in m906`. Omit an id of 0."""
    return f"from {sender} in m{message_id}" if message_id else f"from {sender}"


@render.register
def _render_settings_applied(claim: claims.SettingsApplied) -> str:
    if claim.detector == "timeout":
        limits = f"timeout {format_precise_duration(claim.timeout_us)}"
    else:
        limits = f"threshold {claim.threshold:g}, acceptable pause {format_precise_duration(claim.acceptable_pause_us)}"
    gossip = f"fanout {claim.fanout}, interval {format_precise_duration(claim.interval_us)}"
    return f"{claim.node} applies new settings: detector {claim.detector}, {limits}, {gossip}"


@render.register
def _render_gossip_lost(claim: claims.GossipLost) -> str:
    text = describe_losses(claim.losses, claim.node, format_nodes(claim.peers), "gossip message")
    # It is not obvious that a node learns nothing although the messages to it arrive.
    if claim.is_reply_path:
        return f"{text}; without {claim.node}'s requests and replies, these exchanges never complete"
    return text


@render.register
def _render_heartbeat_produced(claim: claims.HeartbeatProduced) -> str:
    return f"{claim.node} advances its heartbeat to {claim.heartbeat} (generation {claim.generation})"


@render.register
def _render_heartbeat_received(claim: claims.HeartbeatReceived) -> str:
    source = format_source(claim.sender, claim.message_id)
    return f"{claim.node} receives {claim.subject}'s heartbeat {claim.heartbeat} {source}"


@render.register
def _render_heartbeat_comparison(claim: claims.HeartbeatComparison) -> str:
    subject = f"{claim.subject} is {'running' if claim.process_state == 'up' else claim.process_state}"
    generation, heartbeat = claim.newest
    if claim.known == claim.newest:
        return f"{subject} and has produced no heartbeat since heartbeat {heartbeat}"
    newest = f"heartbeat {heartbeat}"
    known = "none" if claim.known is None else f"only up to heartbeat {claim.known[1]}"
    if claim.known is not None and claim.known[0] != generation:
        newest += f" of generation {generation}"
        known += f" of generation {claim.known[0]}"
    holders = (
        f"newer heartbeats have reached {format_nodes(claim.holders)}"
        if claim.holders
        else "no other node has a newer heartbeat"
    )
    return f"{subject} and has reached {newest}, but {claim.node} has received {known}; {holders}"


def format_endpoint(claim: claims.EndpointView) -> str:
    """Format a node's gossip state, such as `generation 1, heartbeat 12, version 2; rumour/0 = 'tea'`."""
    keys = [f"{escape_controls(key)} = {value!r}" for key, value in claim.keys]
    keys += [f"{escape_controls(key)} deleted" for key in claim.tombstones]
    versions = f"generation {claim.generation}, heartbeat {claim.heartbeat}, version {claim.version}"
    return f"{versions}; {', '.join(keys)}" if keys else versions


@render.register
def _render_endpoint_view(claim: claims.EndpointView) -> str:
    whose = "own state" if claim.node == claim.subject else f"copy of {claim.subject}'s state"
    return f"{claim.node}'s {whose}: {format_endpoint(claim)}"


@render.register
def _render_generation_started(claim: claims.GenerationStarted) -> str:
    return f"{claim.node} starts with generation {claim.generation}"


@render.register
def _render_key_changed(claim: claims.KeyChanged) -> str:
    is_owner = claim.node == claim.subject
    key = f"its key {claim.key!r}" if is_owner else f"{claim.subject}'s key {claim.key!r}"
    if claim.state is claims.KeyState.ABSENT:
        return f"{claim.node} discards its record of {key}"
    if claim.state is claims.KeyState.LIVE:
        return f"{claim.node} {'sets' if is_owner else 'receives'} {key} (version {claim.version})"
    if is_owner:
        return f"{claim.node} deletes {key} (tombstone, version {claim.version})"
    return f"{claim.node} receives a tombstone for {key} (version {claim.version})"


@render.register
def _render_deletion_skipped(claim: claims.DeletionSkipped) -> str:
    received = f"{claim.node} receives {claim.subject}'s state up to version {claim.version}"
    return f"{received} {format_source(claim.sender, claim.message_id)}, without the tombstone, and keeps {claim.key!r}"


@render.register
def _render_rumour_started(claim: claims.RumourStarted) -> str:
    return f"{claim.node} starts the rumor {claim.text!r}"


@render.register
def _render_rumour_learned(claim: claims.RumourLearned) -> str:
    return f"{claim.node} learns the rumor {claim.text!r} from {claim.sender}"


@render.register
def _render_rumour_relayed(claim: claims.RumourRelayed) -> str:
    waited = "" if claim.waited_us is None else f", {format_duration(claim.waited_us)} after {claim.sender} learned it"
    return f"{claim.node} learns the rumor {format_source(claim.sender, claim.message_id)}{waited}"


@render.register
def _render_rumour_coverage(claim: claims.RumourCoverage) -> str:
    total = len(claim.reached) + len(claim.missing) + len(claim.unknown)
    missing = f"; it has not reached {format_nodes(claim.missing)}" if claim.missing else ""
    unknown = f"; unknown for {format_nodes(claim.unknown)}" if claim.unknown else ""
    uncounted = f"; not counting {format_nodes(claim.uncounted)} (down, or started later)" if claim.uncounted else ""
    reached = f"{len(claim.reached)} of {format_count(total, 'node')}"
    return f"the rumor {claim.text!r} from {claim.origin} has reached {reached}{missing}{unknown}{uncounted}"


@render.register
def _render_rumour_arrival(claim: claims.RumourArrival) -> str:
    outcome = "reaches" if claim.has_arrived else "has not reached"
    return f"the rumor {claim.text!r} {outcome} {claim.node} after {format_duration(claim.delay_us)}"
