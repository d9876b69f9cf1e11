"""The narrator of the lab screens: one or two sentences on the most important thing that is happening in the cluster.

The first matching rule in `RULES` (see `situations`) provides the text. A rule describes one situation, so the faults
that its entry in `MENTIONS` does not cover are named after its sentence.
"""

from collections.abc import Container, Hashable, Sequence

from cluster.telemetry.queries.memoize import memoize_last
from cluster.telemetry.queries.quorum import (
    cluster_status,
    faulty_disks,
)
from cluster.telemetry.view import ClusterView
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes import hints
from tui.modes.lab.panes.detector.advice import advise
from tui.modes.lab.panes.hints import Hint, wrap_with_hints
from tui.modes.lab.panes.other_faults import Mentioned, describe_other_faults
from tui.modes.lab.panes.recent_events import describe_recent_leader_change
from tui.modes.lab.panes.situations.faults import (
    describe_newest_fault_effect,
    narrate_active_fault,
    narrate_network_partitioned,
    narrate_nodes_down,
    narrate_nodes_paused,
    narrate_zone_lost,
)
from tui.modes.lab.panes.situations.lab import (
    find_slowest_voter,
    narrate_catching_up,
    narrate_clients_stopped,
    narrate_healthy,
    narrate_lab_ended,
    narrate_lab_frozen,
    narrate_overload,
    narrate_starting,
    narrate_unstable_leadership,
    narrate_violation,
)
from tui.modes.lab.panes.situations.mentions import MENTIONS
from tui.modes.lab.panes.situations.phrases import Rule, require_leader
from tui.modes.lab.panes.situations.quorum import (
    narrate_leader_cut_off,
    narrate_leader_disk_stalled,
    narrate_leaderless,
    narrate_no_connected_majority,
    narrate_no_write_commits,
    narrate_stale_leader,
    narrate_too_few_voters,
)
from tui.modes.lab.panes.situations.settings import narrate_pause_advice, narrate_recently_tuned, narrate_short_timeout
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit
from tui.widgets.narration import append_ending, wrap_narration

# The narration rules, most important first.
RULES: tuple[Rule, ...] = (
    narrate_violation,
    narrate_lab_ended,
    narrate_lab_frozen,
    narrate_starting,
    narrate_overload,
    narrate_too_few_voters,
    narrate_no_connected_majority,
    narrate_leader_cut_off,
    narrate_leaderless,
    narrate_no_write_commits,
    narrate_stale_leader,
    narrate_leader_disk_stalled,
    narrate_recently_tuned,
    narrate_zone_lost,
    narrate_network_partitioned,
    narrate_nodes_paused,
    narrate_pause_advice,
    narrate_nodes_down,
    narrate_active_fault,
    narrate_short_timeout,
    narrate_unstable_leadership,
    narrate_catching_up,
    narrate_clients_stopped,
    narrate_healthy,
)
# The suggested next steps that follow a rule's sentence, most important first.
STEPS: dict[Rule, tuple[hints.Step, ...]] = {
    narrate_lab_frozen: (hints.RESUME,),
    narrate_overload: (hints.SLOW_DOWN,),
    narrate_too_few_voters: (hints.RESTART, hints.HEAL),
    narrate_no_connected_majority: (hints.HEAL,),
    narrate_leaderless: (hints.SHOW_RAFT,),
    narrate_no_write_commits: (hints.SHOW_RAFT,),
    narrate_pause_advice: hints.ADVICE_STEPS,
    narrate_zone_lost: (hints.HEAL,),
    narrate_network_partitioned: (hints.HEAL,),
    narrate_nodes_paused: (hints.SHOW_CHART, hints.HEAL),
    narrate_nodes_down: (hints.RESTART,),
    narrate_active_fault: (hints.HEAL,),
    narrate_unstable_leadership: (hints.SHOW_RAFT,),
    narrate_clients_stopped: (hints.START_WORKLOAD,),
}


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
    if ui.presenting and is_workload_stopped(view) and sentence != narrate_clients_stopped(view):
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
    return any(rule(view) for rule in (narrate_violation, narrate_lab_ended, narrate_overload, narrate_recently_tuned))


def situation_key(view: ClusterView) -> Hashable:
    """Return a value that identifies the narrated situation. It ignores changing numbers, such as elapsed times."""
    rule, (text, _) = _first_matching_rule(view)
    if rule is narrate_no_write_commits:
        quorum = cluster_status(view)
        return rule, quorum.leader, quorum.voters, tuple(sorted(faulty_disks(view).items()))
    if rule is narrate_catching_up:
        leader = require_leader(view)
        return rule, find_slowest_voter(view)[0], leader.node, leader.term
    if rule is narrate_pause_advice and (advice := advise(view)):
        return rule, advice.pause, advice.change
    if rule is narrate_active_fault:
        return rule, text, len(view.faults)
    return rule if rule in (narrate_overload, narrate_unstable_leadership) else (rule, text)


def sentence_for_screen_reader(view: ClusterView, announced_fault_ids: Container[int]) -> str:
    """Return the sentence for screen readers, without naming the faults that were already announced."""
    rule, (text, _) = _first_matching_rule(view)
    if rule is not narrate_active_fault:
        return text
    if max(view.faults) in announced_fault_ids:
        text = describe_newest_fault_effect(view)
    return f"{text} {len(view.faults)} faults are active." if len(view.faults) > 1 else text


@memoize_last
def _first_matching_rule(view: ClusterView) -> tuple[Rule, Span]:
    for rule in RULES:
        result = rule(view)
        if result is not None:
            return rule, result
    raise AssertionError("the last rule always matches")
