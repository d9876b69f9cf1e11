"""The narrator of the lab screens: one or two sentences on the most important thing that is happening in the cluster.

The first matching rule in `RULES` provides the text. Rules describe the observed state of the cluster, and never assume
that a command had its intended effect. They take the leader and the quorum from `cluster_status`, as the picture does.

A rule describes one situation, so the faults that its entry in `MENTIONS` does not cover are named after its sentence.
"""

from collections.abc import Callable, Container, Hashable, Sequence

from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import Tuning
from cluster.commands.verbs import FAULT_DISPLAYS
from cluster.core.types import SECOND, NodeId
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.events import NodeState
from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.node_settings import find_impatient_voter, find_policy, is_majority_too_far
from cluster.telemetry.queries.quorum import (
    NO_LEADER,
    NO_QUORUM,
    NO_WRITES,
    blocked_links,
    cluster_status,
    count_reachable_voters,
    count_voters,
    current_leader,
    faulty_disks,
    has_quorum_contact,
    quorum_size,
    running_voters,
    voters_of,
)
from cluster.telemetry.queries.roster import current_members
from cluster.telemetry.queries.zones import count_in_flight, find_commit_path, list_lost_zones
from cluster.telemetry.reducers import overload
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.run_story.wording import name_zones
from cluster.telemetry.view import ClusterView, SuspicionCause
from cluster.text.phrases import join_words, pluralize
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes import hints
from tui.modes.lab.panes.detector.advice import advise
from tui.modes.lab.panes.hints import Hint, wrap_with_hints
from tui.modes.lab.panes.other_faults import Mentioned, describe_other_faults, describe_stopped_nodes
from tui.modes.lab.panes.recent_events import describe_recent_leader_change
from tui.modes.lab.panes.zone_sentences import describe_loss, describe_write
from tui.state import Row, Span, UiState
from tui.widgets.drawing.node_glyphs import display_states
from tui.widgets.drawing.spans import count, duration, fit, join_names
from tui.widgets.narration import append_ending, wrap_narration

# (text, style)
# A rule describes one situation, and returns None if the cluster is not in it.
Rule = Callable[[ClusterView], Span | None]

DISK_STALLED_US = 300_000  # a disk write that is pending for longer counts as stalled
CATCHING_UP_LAG_MIN = 10  # the smallest follower lag that is reported as catching up

VIOLATION_HEADLINES = {
    "linearizable": "The client history is not linearizable",
    "acked": "Data loss",
    "expectations": "Expectation failed",
}

TUNING_SHOWN_FOR_US = 5_000_000
ADVICE_SHOWN_FOR_US = 45_000_000
CHURN_ELECTIONS_MIN = 2  # the number of recent unexplained elections that counts as unstable leadership
# The profile with the next longer timeouts.
SLOWER_PROFILE = {"demo": "lan", "lan": "wan"}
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


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Return the sentence, the faults that it leaves out, and its hints."""
    rule, (text, style) = _first_matching_rule(view)
    mentioned = MENTIONS[rule](view) if rule in MENTIONS else Mentioned()
    if endings := describe_other_faults(view, mentioned):
        text = append_ending(text, endings, ui, width, height)
    return render_sentence(Span(text, style), current_hints(view, ui), view, ui, width, height)


def render_sentence(
    sentence: Span, next_steps: Sequence[Hint], view: ClusterView, ui: UiState, width: int, height: int
) -> list[Row]:
    """Lay out a sentence and its hints.

    In presentation mode, add a stopped workload and any recent leader change. The status row normally shows these, but
    in this mode it shows the pressed keys.
    """
    rows = wrap_with_hints(sentence, next_steps, ui, width, height)
    if ui.presenting and is_workload_stopped(view) and sentence != _narrate_clients_stopped(view):
        start = hints.build_hints((hints.START_WORKLOAD,), view, ui)
        rows = [*rows[: height - 1], *wrap_with_hints(Span("Clients stopped.", "warn"), start, ui, width, 1)]
    if ui.presenting and (recent := describe_recent_leader_change(view)):
        forms = [
            wrap_narration(f"Just now: {text}.", "accent", ui, width, height)
            for text in (recent, describe_recent_leader_change(view, brief=True))
        ]
        rows += next((form for form in forms if len(rows) + len(form) <= height), [])
    return fit(rows, width, height)


def current_sentence(view: ClusterView) -> Span:
    """Return the text and style of the first matching rule."""
    return _first_matching_rule(view)[1]


def current_hints(view: ClusterView, ui: UiState) -> list[Hint]:
    """Return the hints that follow the current sentence."""
    return hints.build_hints(STEPS.get(_first_matching_rule(view)[0], ()), view, ui)


def overrides_screen_narration(view: ClusterView) -> bool:
    """Return whether the sentence must be shown even on a screen that has its own narration."""
    return any(
        rule(view) for rule in (_narrate_violation, _narrate_lab_ended, narrate_overload, _narrate_recently_tuned)
    )


def situation_key(view: ClusterView) -> Hashable:
    """Return a value that identifies the narrated situation. It ignores changing numbers, such as elapsed times."""
    rule, (text, _) = _first_matching_rule(view)
    if rule is _narrate_no_write_commits:
        quorum = cluster_status(view)
        return rule, quorum.leader, quorum.voters, tuple(sorted(faulty_disks(view).items()))
    if rule is _narrate_catching_up:
        leader = _require_leader(view)
        return rule, _find_slowest_voter(view)[0], leader.node, leader.term
    if rule is _narrate_pause_advice and (advice := advise(view)):
        return rule, advice.pause, advice.change
    if rule is _narrate_active_fault:
        return rule, text, len(view.faults)
    return rule if rule in (narrate_overload, narrate_unstable_leadership) else (rule, text)


def sentence_for_screen_reader(view: ClusterView, announced_fault_ids: Container[int]) -> str:
    """Return the sentence for screen readers, without naming the faults that were already announced."""
    rule, (text, _) = _first_matching_rule(view)
    if rule is not _narrate_active_fault:
        return text
    if max(view.faults) in announced_fault_ids:
        text = _describe_newest_fault_effect(view)
    return f"{text} {len(view.faults)} faults are active." if len(view.faults) > 1 else text


@memoize_last
def _first_matching_rule(view: ClusterView) -> tuple[Rule, Span]:
    for rule in RULES:
        result = rule(view)
        if result is not None:
            return rule, result
    raise AssertionError("the last rule always matches")


# ---- rules, the most important first ---------------------------------------------------------------------------------


def _narrate_violation(view: ClusterView) -> Span | None:
    """Report a violated check. If there are several, the check for lost writes takes priority."""
    violated = sorted(
        (check for check in view.checks.values() if check.state == "violated"),
        key=lambda check: check.check_name != "acked",
    )
    if not violated:
        return None
    headline = VIOLATION_HEADLINES.get(
        violated[0].check_name, f"Invariant violated ({display_check(violated[0].check_name)})"
    )
    return Span(f"{headline}: {describe_check(violated[0])}", "bad")


def _narrate_lab_ended(view: ClusterView) -> Span | None:
    return Span(f"The lab has stopped: {view.closed}.", "dim") if view.closed else None


def _narrate_lab_frozen(view: ClusterView) -> Span | None:
    return Span(f"The lab is frozen. {_describe_leader(view)}", "warn") if view.frozen else None


def _narrate_starting(view: ClusterView) -> Span | None:
    has_started = view.lab is not None and any(node.state for node in view.nodes.values())
    return None if has_started else Span("The nodes are starting.", "dim")


def narrate_overload(view: ClusterView) -> Span | None:
    """Report an overloaded machine if the cluster misbehaves although there is no fault."""
    delay_us = overload.overload_delay_us(view)
    if view.lab is None or not delay_us or overload.is_disturbed(view):
        return None
    if not (effect := _describe_overload_effect(view)):
        return None
    # A slower profile prevents elections, but writes still wait for a CPU.
    profile = SLOWER_PROFILE.get(view.lab.profile) if _has_lost_leader(view) else None
    remedy = f"--profile {profile}" if profile else "fewer nodes"
    return Span(
        f"This machine is overloaded: CPU waits of {duration(delay_us)} cause {effect}. "
        f"Stop other programs, or use {remedy}.",
        "warn",
    )


def _has_lost_leader(view: ClusterView) -> bool:
    return bool(overload.count_recent_elections(view) or (view.leader_terms and current_leader(view) is None))


def _describe_overload_effect(view: ClusterView) -> str:
    if _has_lost_leader(view):
        return "elections"
    leader = current_leader(view)
    is_write_late = leader is not None and leader.disk_busy_us > DISK_STALLED_US
    if is_write_late or cluster_status(view).status == NO_WRITES:
        return "stalled writes"
    since_us = max([view.now_us - overload.RECENT_US, *(past.ended_us for past in view.past_faults[-1:])])
    if any(verdict.cause is SuspicionCause.FALSE and verdict.at_us > since_us for verdict in view.verdicts):
        return "false suspicions"
    return ""


def _narrate_too_few_voters(view: ClusterView) -> Span | None:
    running = count_voters(view, running_voters(view))
    if running.is_majority:
        return None
    missing = running.needed - running.found
    more = "1 more voter recovers" if missing == 1 else f"{missing} more voters recover"
    return Span(
        f"Quorum lost: {running} voters running, {running.needed} needed. Writes cannot commit until {more}.", "bad"
    )


def _narrate_no_connected_majority(view: ClusterView) -> Span | None:
    quorum = cluster_status(view)
    if quorum.status != NO_QUORUM:
        return None
    outcome = f"Leader {quorum.leader} cannot commit, and no other" if quorum.leader else "No leader"
    return Span(
        f"Quorum lost: the largest connected group has {quorum.voters} voters, {quorum.voters.needed} needed. "
        f"{outcome} can be elected.",
        "bad",
    )


def _narrate_leader_cut_off(view: ClusterView) -> Span | None:
    """Report a running leader that has lost its quorum, while a majority is connected."""
    leader = current_leader(view)
    if leader is None or not cluster_status(view).leader or has_quorum_contact(view, leader):
        return None
    reachable = count_reachable_voters(view, leader.node)
    problem = "gets no response from a majority" if reachable.is_majority else f"reaches only {reachable} voters"
    outlook = (
        "Without check-quorum, it does not step down."
        if not find_policy(view, leader.node).raft.check_quorum
        else "It steps down after one election timeout without a quorum."
    )
    return Span(f"Leader {leader.node} (term {leader.term}) {problem} and cannot commit. {outlook}", "warn")


def _narrate_leaderless(view: ClusterView) -> Span | None:
    quorum = cluster_status(view)
    if quorum.status != NO_LEADER:
        return None
    if not quorum.voters.is_majority:
        reach = " and reach a candidate" if blocked_links(view) else ""
        return Span(
            f"No leader can be elected: {'only ' if quorum.voters.found else ''}{quorum.voters} voters can write "
            f"their vote to disk{reach}, {quorum.voters.needed} needed.",
            "bad",
        )
    if (paused := current_leader(view)) is not None:
        return Span(
            f"Leader {paused.node} (term {paused.term}) is paused. "
            "Without its heartbeats, the followers start an election.",
            "warn",
        )
    if view.leader_terms and (problem := _describe_short_timeout(view, view.leader_terms[-1].node)):
        return Span(f"No leader. {problem}", "warn")
    return Span("No leader. The first voter whose election timeout expires starts an election.", "warn")


def _narrate_no_write_commits(view: ClusterView) -> Span | None:
    """Report a leader that has quorum contact but cannot persist writes."""
    quorum = cluster_status(view)
    if quorum.status != NO_WRITES:
        return None
    leader = _require_leader(view)
    text = f"Writes are stalled under leader {leader.node}: {quorum.reason}."
    if not quorum.voters.is_majority:
        text += f" {quorum.voters} voters can write to disk, {quorum.voters.needed} needed."
    if leader.last_index > leader.commit:
        text += f" {count(leader.last_index - leader.commit, 'write')} pending, none lost."
    return Span(text, "bad")


def _narrate_stale_leader(view: ClusterView) -> Span | None:
    """Report a leader that has not yet seen the newer term."""
    stale = _list_stale_leaders(view)
    if not stale:
        return None
    node = view.nodes[stale[0]]
    assert node.state is not None
    reachable = count_reachable_voters(view, node.node)
    cause = (
        "A majority is in a later term"
        if reachable.is_majority
        else f"It reaches {reachable} voters and needs {reachable.needed}"
    )
    return Span(
        f"{node.node} is a stale leader from term {node.state.term}. {cause}, so writes sent to it cannot commit.",
        "warn",
    )


def _narrate_leader_disk_stalled(view: ClusterView) -> Span | None:
    """Report a late write of the leader. Only a write that cannot complete is certain to make it step down."""
    leader = _require_leader(view).node
    if overload.disk_wait_us(view, leader) <= DISK_STALLED_US:
        return None
    if leader in faulty_disks(view):
        return Span(
            f"Leader {leader} has a stalled disk. Only its followers persist writes, and it will step down.", "warn"
        )
    if overload.has_injected_disk_delay(view, leader):
        return None  # a sentence would come and go with each slow write, and a later rule names the fault
    return Span(f"This machine's disk is slow, and delays the writes of leader {leader}. No fault causes that.", "warn")


def _narrate_zone_lost(view: ClusterView) -> Span | None:
    path = find_commit_path(view)
    if path is None or not (lost := list_lost_zones(view, path.leader)):
        return None
    return Span(f"{describe_loss(view, path, lost)} {_describe_spare_voters(view).capitalize()}.", "warn")


def _narrate_network_partitioned(view: ClusterView) -> Span | None:
    blocked = blocked_links(view)
    if not blocked:
        return None
    leader = _require_leader(view)
    if not is_partitioned(view):
        return _describe_partial_partition(view, leader, len(blocked))
    reachable = count_reachable_voters(view, leader.node).found
    others = [node for node in voters_of(view) if view.nodes[node].side != view.nodes[leader.node].side]
    reach = f"Leader {leader.node} (term {leader.term}) reaches {count(reachable, 'voter')} and can commit."
    if not others:
        return Span(f"Network partition. {reach} All voters are on the leader's side.", "warn")
    if stopped := _list_stopped_beside_leader(view):
        cut_off = f"{join_names(others)} {pluralize(len(others), 'is', 'are')} cut off"
        losses = join_words([cut_off, *describe_stopped_nodes(view, stopped)])
        return Span(f"Network partition: {losses}. {reach} {_describe_spare_voters(view).capitalize()}.", "warn")
    return Span(f"Network partition. {reach} {join_names(others)} cannot elect a leader or commit.", "warn")


def _list_stopped_beside_leader(view: ClusterView) -> list[NodeId]:
    """Return the paused and crashed voters on the leader's side, if a partition has put voters on another."""
    side = view.nodes[_require_leader(view).node].side
    beside = [voter for voter in voters_of(view) if view.nodes[voter].side == side]
    if len(beside) == len(voters_of(view)):
        return []
    return [voter for voter in beside if view.nodes[voter].process in ("paused", "down")]


def _describe_partial_partition(view: ClusterView, leader: NodeState, blocked_link_count: int) -> Span:
    blocked_text = f"messages are dropped on {count(len(set(map(frozenset, blocked_links(view)))), 'link')}"
    if blocked_link_count == 1:
        ((source, target),) = blocked_links(view)
        blocked_text = f"messages from {source} to {target} are dropped"
    return Span(
        f"Partial partition: {blocked_text}. "
        f"Leader {leader.node} (term {leader.term}) reaches {count_reachable_voters(view, leader.node)} voters "
        "and can commit.",
        "warn",
    )


def _narrate_nodes_paused(view: ClusterView) -> Span | None:
    paused = _list_nodes(view, "paused")
    if not paused:
        return None
    verb = "is" if len(paused) == 1 else "are"
    return Span(
        f"{join_names(paused)} {verb} paused, which peers cannot distinguish from a crash. "
        f"{_describe_fault_tolerance(view)}",
        "warn",
    )


def _narrate_nodes_down(view: ClusterView) -> Span | None:
    down = _list_nodes(view, "down")
    if not down:
        return None
    verb = "is" if len(down) == 1 else "are"
    if view.group is not None and view.group.is_committed and not {*down} & {*current_members(view)}:
        forget = f"The command 'forget {','.join(down)}' stops the gossip about {'it' if len(down) == 1 else 'them'}."
        return Span(f"{join_names(down)} {verb} down, and not in the Raft membership. {forget}", "warn")
    return Span(
        f"{join_names(down)} {verb} down{_describe_unexpected_exit(view, down)}. {_describe_fault_tolerance(view)}",
        "warn",
    )


def _describe_unexpected_exit(view: ClusterView, down: list[NodeId]) -> str:
    """Return why a single node exited without an injected fault, such as " (SIGKILL from outside)", or ""."""
    node = view.nodes[down[0]]
    exit = next(
        (exit for exit in reversed(view.exits) if (exit.process, exit.description) == (node.node, node.reason)), None
    )
    if len(down) > 1 or exit is None:
        return ""
    if not exit.crashed:
        return f" ({exit.description})"
    if exit.exit_code is not None:  # `description` would add the last line of its standard error
        return f" (exit code {exit.exit_code})"
    return f" ({exit.signal or 'not started'})"


def _narrate_recently_tuned(view: ClusterView) -> Span | None:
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


def _narrate_pause_advice(view: ClusterView) -> Span | None:
    """Name the setting that would have tolerated a recent pause, until the next fault."""
    advice = advise(view)
    if advice is None or lab_us(view, view.now_us) - lab_us(view, advice.pause.ended_us) >= ADVICE_SHOWN_FOR_US:
        return None
    faults = [active.fault for active in view.faults.values()] + [past.fault for past in view.past_faults]
    if any(fault.at_us > advice.pause.ended_us for fault in faults):
        return None
    return Span(advice.describe(), "accent")


def _narrate_active_fault(view: ClusterView) -> Span | None:
    if not view.faults:
        return None
    return Span(
        f"Active fault: {name_zones(view, view.faults[max(view.faults)].fault.text)}. "
        f"{_describe_newest_fault_effect(view)}",
        "warn",
    )


def _describe_newest_fault_effect(view: ClusterView) -> str:
    display = FAULT_DISPLAYS.get(view.faults[max(view.faults)].fault.kind)
    effect = display.narration if display and display.narration else "the fault stays active until healed"
    return f"{effect[:1].upper()}{effect[1:]}."


def _narrate_short_timeout(view: ClusterView) -> Span | None:
    leader = _require_leader(view).node
    problem = _describe_short_timeout(view, leader)
    return Span(f"{leader} leads. {problem}", "warn") if problem else None


def _describe_short_timeout(view: ClusterView, leader: NodeId) -> str:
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


def narrate_unstable_leadership(view: ClusterView) -> Span | None:
    elections = overload.count_recent_elections(view)
    if elections < CHURN_ELECTIONS_MIN:
        return None
    return Span(
        f"Leadership is unstable: {elections} elections without a fault in the last {overload.RECENT_US // SECOND} s. "
        f"{_describe_leader(view)}",
        "warn",
    )


def _narrate_clients_stopped(view: ClusterView) -> Span | None:
    if not is_workload_stopped(view):
        return None
    return Span(f"Clients stopped: the cluster receives no requests. {_describe_leader(view)}", "warn")


def _narrate_catching_up(view: ClusterView) -> Span | None:
    """Report a follower that still lags after all faults have ended."""
    leader = _require_leader(view)
    worst, lag = _find_slowest_voter(view)
    # Reports can be a second old, so ignore a lag of less than one second of writes.
    commits_per_s = view.series[-1].commit_per_s if view.series else 0.0
    if lag < max(CATCHING_UP_LAG_MIN, commits_per_s) + count_in_flight(view, leader.node, worst):
        return None
    return Span(
        f"No active faults. {worst} is catching up: {lag:,} entries behind leader {leader.node} (term {leader.term}).",
        "good",
    )


def _find_slowest_voter(view: ClusterView) -> tuple[NodeId, int]:
    """Return the voter with the lowest commit index, and its distance from the leader's."""
    commit = _require_leader(view).commit
    lags = [
        (n.node, commit - n.state.commit)
        for n in view.nodes.values()
        if n.state is not None and n.node in voters_of(view)
    ]
    return max(lags, key=lambda lag: lag[1], default=("", 0))


def _narrate_healthy(view: ClusterView) -> Span | None:
    leader = _require_leader(view)
    if view.lab is not None and view.lab.injected_bugs:
        bugs = f"Injected bug{'s' if len(view.lab.injected_bugs) > 1 else ''}: {join_names(view.lab.injected_bugs)}"
        return Span(
            f"{leader.node} is the leader in term {leader.term}. {bugs}. Inject faults and watch the checks.", "warn"
        )
    if path := find_commit_path(view):
        return Span(
            f"Healthy: {leader.node} leads from {view.zones.zone_of(leader.node)}. {describe_write(view, path)}", "good"
        )
    durable = f"Every acknowledged write is on at least {count(quorum_size(view), 'disk')}."
    return Span(f"Healthy: {leader.node} is the leader in term {leader.term}. {durable}", "good")


# The narration rules, most important first.
RULES: tuple[Rule, ...] = (
    _narrate_violation,
    _narrate_lab_ended,
    _narrate_lab_frozen,
    _narrate_starting,
    narrate_overload,
    _narrate_too_few_voters,
    _narrate_no_connected_majority,
    _narrate_leader_cut_off,
    _narrate_leaderless,
    _narrate_no_write_commits,
    _narrate_stale_leader,
    _narrate_leader_disk_stalled,
    _narrate_recently_tuned,
    _narrate_zone_lost,
    _narrate_network_partitioned,
    _narrate_nodes_paused,
    _narrate_pause_advice,
    _narrate_nodes_down,
    _narrate_active_fault,
    _narrate_short_timeout,
    narrate_unstable_leadership,
    _narrate_catching_up,
    _narrate_clients_stopped,
    _narrate_healthy,
)
# The suggested next steps that follow a rule's sentence, most important first.
STEPS: dict[Rule, tuple[hints.Step, ...]] = {
    _narrate_lab_frozen: (hints.RESUME,),
    narrate_overload: (hints.SLOW_DOWN,),
    _narrate_too_few_voters: (hints.RESTART, hints.HEAL),
    _narrate_no_connected_majority: (hints.HEAL,),
    _narrate_leaderless: (hints.SHOW_RAFT,),
    _narrate_no_write_commits: (hints.SHOW_RAFT,),
    _narrate_pause_advice: hints.ADVICE_STEPS,
    _narrate_zone_lost: (hints.HEAL,),
    _narrate_network_partitioned: (hints.HEAL,),
    _narrate_nodes_paused: (hints.SHOW_CHART, hints.HEAL),
    _narrate_nodes_down: (hints.RESTART,),
    _narrate_active_fault: (hints.HEAL,),
    narrate_unstable_leadership: (hints.SHOW_RAFT,),
    _narrate_clients_stopped: (hints.START_WORKLOAD,),
}


# ---- what each sentence accounts for ---------------------------------------------------------------------------------


def _mention_everything(view: ClusterView) -> Mentioned:
    """For a sentence that matters so much more than any fault that it needs all the room."""
    return Mentioned(view.nodes, view.faults)


def _list_blocking_faults(view: ClusterView) -> set[int]:
    """Return the partitions, and the losses of every message. A link names only one of the faults that block it."""
    partitions = {fault_id for fault_id, active in view.faults.items() if active.fault.kind in ("cut", "isolate")}
    return partitions | set(blocked_links(view).values())


def _list_disk_faults(view: ClusterView) -> set[int]:
    return {fault_id for fault_id, active in view.faults.items() if active.fault.kind == "disk"}


def _mention_reach(view: ClusterView, node: NodeId) -> Mentioned:
    """A sentence that a node reaches too few voters accounts for the blocked links."""
    is_cut_off = not count_reachable_voters(view, node).is_majority
    return Mentioned(fault_ids=_list_blocking_faults(view) if is_cut_off else ())


def _mention_leaderless(view: ClusterView) -> Mentioned:
    if not cluster_status(view).voters.is_majority:
        return Mentioned(fault_ids=_list_disk_faults(view) | _list_blocking_faults(view))
    paused = current_leader(view)
    return Mentioned(nodes=[paused.node] if paused else ())


def _mention_stalled_writes(view: ClusterView) -> Mentioned:
    return Mentioned(fault_ids=() if cluster_status(view).voters.is_majority else _list_disk_faults(view))


def _mention_leader_disk(view: ClusterView) -> Mentioned:
    leader = _require_leader(view).node
    faults = [each for each in _list_disk_faults(view) if view.faults[each].fault.targets == (leader,)]
    return Mentioned(fault_ids=faults)


def _mention_lost_zones(view: ClusterView) -> Mentioned:
    lost = list_lost_zones(view, _require_leader(view).node)
    nodes = [node for zone in lost for node in view.zones.nodes_in(zone) if node in view.nodes]
    stopped = [node for node in nodes if view.nodes[node].process != "up"]
    return Mentioned(stopped, () if stopped else _list_blocking_faults(view))


MENTIONS: dict[Rule, Callable[[ClusterView], Mentioned]] = {
    _narrate_violation: _mention_everything,
    _narrate_lab_ended: _mention_everything,
    _narrate_too_few_voters: lambda view: Mentioned(nodes=voters_of(view)),
    _narrate_no_connected_majority: lambda view: Mentioned(fault_ids=_list_blocking_faults(view)),
    _narrate_leader_cut_off: lambda view: _mention_reach(view, _require_leader(view).node),
    _narrate_leaderless: _mention_leaderless,
    _narrate_no_write_commits: _mention_stalled_writes,
    _narrate_stale_leader: lambda view: _mention_reach(view, _list_stale_leaders(view)[0]),
    _narrate_leader_disk_stalled: _mention_leader_disk,
    _narrate_zone_lost: _mention_lost_zones,
    _narrate_network_partitioned: lambda view: Mentioned(
        _list_stopped_beside_leader(view), _list_blocking_faults(view)
    ),
    _narrate_nodes_paused: lambda view: Mentioned(nodes=_list_nodes(view, "paused")),
    _narrate_nodes_down: lambda view: Mentioned(nodes=_list_nodes(view, "down")),
    _narrate_active_fault: lambda view: Mentioned(fault_ids=[max(view.faults)]),
    _narrate_lab_frozen: lambda view: Mentioned(nodes=[leader.node] if (leader := current_leader(view)) else ()),
}


# ---- helpers ---------------------------------------------------------------------------------------------------------


def _list_nodes(view: ClusterView, process: str) -> list[NodeId]:
    return [name for name, node in view.nodes.items() if node.process == process]


def _list_stale_leaders(view: ClusterView) -> list[NodeId]:
    return [node for node, state in display_states(view).items() if state == "stale"]


def _require_leader(view: ClusterView) -> NodeState:
    leader = current_leader(view)
    assert leader is not None, "an earlier rule matches when there is no leader"
    return leader


def _describe_leader(view: ClusterView) -> str:
    """Describe the current leader and any stale leaders."""
    leader = current_leader(view)
    if leader is None:
        candidates = [node for node, state in display_states(view).items() if state == "candidate"]
        return f"No leader{f': {join_names(candidates)} is requesting votes' if len(candidates) == 1 else ''}."
    node = leader.node
    term = leader.term
    if view.nodes[node].process == "paused":
        return f"Leader {node} (term {term}) is paused."
    stale = _list_stale_leaders(view)
    if stale:
        unaware = f"{join_names(stale)} {'has' if len(stale) == 1 else 'have'} not seen term {term} and cannot commit"
        return f"{join_names([node, *stale])} {'both' if len(stale) == 1 else 'all'} act as leader: {unaware}."
    return f"Leader {node} (term {term}) reaches {count_reachable_voters(view, node)} voters."


def _describe_fault_tolerance(view: ClusterView) -> str:
    """Describe how many more voter failures the cluster tolerates."""
    usable = cluster_status(view).voters
    condition = "are running" if usable == count_voters(view, running_voters(view)) else "can write"
    return f"{usable} voters {condition}: {_describe_spare_voters(view)}."


def _describe_spare_voters(view: ClusterView) -> str:
    usable = cluster_status(view).voters
    if spare := usable.found - usable.needed:
        return f"the cluster tolerates {count(spare, 'more failure')}"
    return "one more failure stops all writes"
