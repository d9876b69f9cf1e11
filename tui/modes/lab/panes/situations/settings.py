"""The rules about settings that have just changed, or that the user should change."""

from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import Tuning
from cluster.core.types import NodeId
from cluster.telemetry.queries.node_settings import find_impatient_voter, find_policy, is_majority_too_far
from cluster.telemetry.queries.quorum import (
    voters_of,
)
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.advice import advise
from tui.modes.lab.panes.situations.phrases import require_leader
from tui.state import Span
from tui.widgets.drawing.spans import duration

TUNING_SHOWN_FOR_US = 5_000_000
ADVICE_SHOWN_FOR_US = 45_000_000
# The effects of raising and of lowering a setting. `EFFECT_OF_TOLERANCE` applies to the settings that are not listed.
EFFECT_OF_TUNING = {
    "fanout": (
        "Gossip spreads faster and sends more messages.",
        "Gossip spreads more slowly and sends fewer messages.",
    ),
    "interval": (
        "Nodes gossip less often, so updates spread more slowly.",
        "Nodes gossip more often, so updates spread faster.",
    ),
}
EFFECT_OF_TOLERANCE = (
    "False suspicions become less likely, and failures are detected later.",
    "Failures are detected sooner, and false suspicions become more likely.",
)


def narrate_recently_tuned(view: ClusterView) -> Span | None:
    """Report a change of the gossip or failure detector settings, and its effect, for a few seconds."""
    if len(view.tunings) < 2 or view.now_us - view.tunings[-1].since_us >= TUNING_SHOWN_FOR_US:
        return None
    if any(active.fault.at_us > view.tunings[-1].since_us for active in view.faults.values()):
        return None  # the newer fault matters more
    before = view.tunings[-2].tuning
    after = view.tunings[-1].tuning
    fields = before.changed_parameters(after)
    if not fields:
        return None
    action = "Tuned" if view.tunings[-1].cause == "tune" else "Tuning reverted"
    effect = f" {_describe_tuning_effect(fields[0], before, after)}" if len(fields) == 1 else ""
    return Span(f"{action}: {before.describe_change(after)}.{effect}", "accent")


def _describe_tuning_effect(field: str, before: Tuning, after: Tuning) -> str:
    if field == "detector":
        return f"The {after.detector} detector now decides which nodes are suspected."
    if after.detector not in TUNABLE_PARAMETERS[field].used_by:
        return f"This setting does not affect the detector in use ({after.detector})."
    if_raised, if_lowered = EFFECT_OF_TUNING.get(field, EFFECT_OF_TOLERANCE)
    return if_raised if float(after.value(field)) > float(before.value(field)) else if_lowered


def narrate_pause_advice(view: ClusterView) -> Span | None:
    """Name the setting that would have tolerated a recent pause, until the next fault."""
    advice = advise(view)
    if advice is None or lab_us(view, view.now_us) - lab_us(view, advice.pause.ended_us) >= ADVICE_SHOWN_FOR_US:
        return None
    faults = [active.fault for active in view.faults.values()] + [past.fault for past in view.past_faults]
    if any(fault.at_us > advice.pause.ended_us for fault in faults):
        return None
    return Span(advice.describe(), "accent")


def narrate_short_timeout(view: ClusterView) -> Span | None:
    leader = require_leader(view).node
    problem = describe_short_timeout(view, leader)
    return Span(f"{leader} leads. {problem}", "warn") if problem else None


def describe_short_timeout(view: ClusterView, leader: NodeId) -> str:
    raft = find_policy(view, leader).raft
    heartbeat = duration(raft.heartbeat_us)
    if voter := find_impatient_voter(view, leader):
        timeout = duration(find_policy(view, voter).raft.election_min_us)
        return f"The election timeout of {voter} ({timeout}) can expire between heartbeats of {leader} ({heartbeat})."
    if is_majority_too_far(view, leader):
        wait = duration(raft.heartbeat_us + view.zones.predict_commit_us(leader, voters_of(view)))
        return (
            f"The election timeout of {leader} ({duration(raft.election_min_us)}) is too short: "
            f"it can wait {wait} to hear from a majority. Elections may repeat."
        )
    return ""
