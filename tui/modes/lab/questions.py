"""Chooses the questions that the `W` key asks the debugger, from the selection and the event log.

An *episode* is a fault or a rumor together with the elections and suspicions that follow it.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

from cluster.commands import parse
from cluster.commands.model import Put
from cluster.core.errors import UsageError
from cluster.core.types import SECOND, Micros, NodeId
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.leader_request import COMMAND_TIMEOUT_US
from cluster.telemetry.queries.outages import peer_outages
from cluster.telemetry.queries.quorum import NO_QUORUM, NO_WRITES, cluster_status
from cluster.telemetry.queries.roster import find_running_leader
from cluster.telemetry.reducers.freeze import lab_age_us, lab_duration_us
from cluster.telemetry.reducers.log_lines import KIND_CHECK, KIND_RUMOUR, LogLine
from cluster.telemetry.reducers.rumours import STARTUP_RUMOUR
from cluster.telemetry.run_story.model import ActionKind
from cluster.telemetry.view import ClusterView
from tui.modes.lab.panes.detector.pair import NodePair, selected_pair
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.state import LabState
from tui.state import UiState

QUESTIONS_MAX = 9
# An election or a suspicion starts an episode of its own after this long without one.
_EPISODE_GAP_US: Micros = 10 * SECOND
# A rumor that has not reached every node is explained as of this long after its start.
_RUMOUR_WAIT_MAX_US: Micros = 20 * SECOND
# These limit how much of the trace is read for an answer. Reading a minute of it takes about three seconds.
_LEAD_S = 4
_CAUSE_AGE_MAX_S = 15
_EPISODE_AGE_MAX_S = 45
_WRITE_LEAD_S = COMMAND_TIMEOUT_US // SECOND + _LEAD_S
_VIOLATION_LEAD_S = 30  # a checker may notice a violation long after its cause
# By kind of log line: the search pattern of the event, and the question in words. A node's name alone matches any
# change of its role.
_EVENT_QUESTIONS = {
    "LEADER": ("leader of {node}", "why {node} became leader"),
    "ELECT": ("{node}", "why {node} started an election"),
    "RESIGN": ("{node}", "why {node} stepped down"),
    "STALL": ("{node}", "why {node} stepped down"),
    "TRUNC": ("truncate of {node}", "why {node} overwrote log entries"),
    "SUSPECT": ("{subject} suspected by {node}", "why {node} suspected {subject}"),
    "CLEAR": ("{subject} cleared by {node}", "why {node} stopped suspecting {subject}"),
}


class Question(NamedTuple):
    """The debugger command `why TOPIC`, and the moment that it is about.

    Attributes:
        text: The question in words, such as "why n3 became leader".
        at_us: A host time, or 0 for the present.
        is_event: Whether `topic` is the search pattern of an event that a node reported at `at_us`.
        lead_s: How many seconds of the trace before that moment the answer needs.
        write: The key and the value, if the question is about a `put` that was answered at `at_us`.
    """

    topic: str
    text: str
    at_us: Micros = 0
    is_event: bool = False
    lead_s: int = _LEAD_S
    write: tuple[str, str] | None = None


def ask_about_selection(view: ClusterView, ui: UiState, pane: str, node_selected_us: Micros) -> Question | None:
    """Return the question about the selected event, φ cell, rumor, fault or node, or None if nothing is selected.

    Some node is always selected, so the node counts only if the user selected it, at `node_selected_us`, after the
    latest notable event.
    """
    state = ui.mode_state(LabState)
    if not ui.follow and (groups := filtered_groups(view, ui)):
        group = groups[selected_index(groups, ui)]
        identity = (group.first_us, group.kind, group.nodes[0])
        return _ask_about_line(view, next(line for line in view.log if (line.at_us, line.kind, line.node) == identity))
    selects_pair = ui.screen == "detector" or (pane == "phi" and state.observer_node)
    if selects_pair and (pair := selected_pair(view, ui)) is not None:
        return _ask_about_pair(view, pair)
    if ui.screen == "gossip" and 0 < state.rumour_index < len(view.rumours):
        return _ask_about_rumour(view, view.rumours[-1 - state.rumour_index].began_us)
    if pane == "faultlist" and state.selected_fault_id:
        for episode in _split_into_episodes(view.log):
            if episode and episode[0].fault == state.selected_fault_id:
                return next(iter(_ask_about_episode(view, episode, ui.screen)), None)
    latest = _split_into_episodes(view.log)[-1]
    if state.selected_node in view.nodes and node_selected_us > max((line.at_us for line in latest), default=0):
        return _ask_about_node(view, state.selected_node, latest)
    return None


def timeline_lead_s(view: ClusterView) -> int:
    """Return how far back a newly opened timeline goes: to before the latest episode, unless that is long past."""
    age_s = max((lab_age_us(view, line.at_us) // SECOND for line in _split_into_episodes(view.log)[-1]), default=0)
    return _LEAD_S + (age_s if age_s <= _EPISODE_AGE_MAX_S else 0)


def list_notable_questions(view: ClusterView, screen: str, writes: Sequence[Question] = ()) -> list[Question]:
    """Return the questions about a failed check, and about the episodes and `writes` from the newest to the oldest."""
    questions = [*_ask_about_violation(view)]
    writes = list(writes)
    for episode in reversed(_split_into_episodes(view.log)):
        while writes and (not episode or writes[-1].at_us > episode[0].at_us):
            questions.append(writes.pop())
        questions += _ask_about_episode(view, episode, screen)
        if len(questions) >= QUESTIONS_MAX:
            break
    return questions[:QUESTIONS_MAX]


def ask_about_outage(view: ClusterView) -> Question | None:
    """Return the question about the outage that the built-in cluster has now, if any."""
    if view.has_user_nodes or view.lab is None or not (view.leader_terms or view.faults):
        return None
    status = cluster_status(view)
    has_leader = find_running_leader(view) is not None
    if has_leader and not (status.leader and status.status in (NO_WRITES, NO_QUORUM)):
        return None
    # Start before the last leader was lost, and before the faults that may have caused that.
    starts_us = [known.fault.at_us for known in view.faults.values()]
    starts_us += [term.ended_us for term in view.leader_terms[-1:] if term.ended_us]
    lead_s = _lead_s(min(starts_us, default=view.now_us), view.now_us)
    # While no node runs, none reports, so the trace ends before the present.
    at_us = view.now_us if any(node.process == "up" for node in view.nodes.values()) else 0
    if has_leader:
        return Question("no writes", "why no write is committed", at_us, lead_s=lead_s)
    return Question("no leader", "why there is no leader", at_us, lead_s=lead_s)


def list_writes(view: ClusterView) -> list[Question]:
    """Return the `put` commands, oldest first. An instant replay can show them, but the debugger has no such topic."""
    writes = []
    for entry in view.story.entries:
        if entry.kind in (ActionKind.COMMAND, ActionKind.FAILED_COMMAND):
            with suppress(UsageError):  # a failed command may not parse
                if isinstance(put := parse(entry.text, view.dialect), Put):
                    text = f"the write of {put.key[:30]!r}"
                    writes.append(Question("", text, entry.at_us, lead_s=_WRITE_LEAD_S, write=(put.key, put.value)))
    return writes


def find_latest_event(view: ClusterView) -> Question | None:
    """Return the election or suspicion at which a timeline opens, unless it is long past or the lab's first."""
    event = next((each for each in list_notable_questions(view, "timeline") if each.is_event), None)
    if event is None or lab_age_us(view, event.at_us) > _EPISODE_AGE_MAX_S * SECOND:
        return None
    return None if view.leader_terms_total == 1 and event.at_us == view.leader_terms[0].began_us else event


def _split_into_episodes(log: Sequence[LogLine]) -> list[list[LogLine]]:
    """Return the notable lines of each episode, oldest first. The first episode, before any fault, may be empty."""
    episodes: list[list[LogLine]] = [[]]
    for line in log:
        if line.kind in ("FAULT", KIND_RUMOUR):
            episodes.append([line])
        elif line.kind in ("LEADER", "SUSPECT"):
            if episodes[-1] and line.at_us - episodes[-1][-1].at_us > _EPISODE_GAP_US:
                episodes.append([])
            episodes[-1].append(line)
    return episodes


def _ask_about_episode(view: ClusterView, episode: Sequence[LogLine], screen: str) -> list[Question]:
    """Return the questions about an episode. The screen and the kind of fault decide which comes first."""
    elections = [_ask_about_event(view, line) for line in reversed(episode) if line.kind == "LEADER"]
    first_suspicions: dict[NodeId, Question] = {}
    for line in episode:
        if line.kind == "SUSPECT":
            first_suspicions.setdefault(line.subject, _ask_about_event(view, line))
    pause = [*_ask_about_pause(view, episode[0].fault)] if episode else []
    tolerated = [question for node, question in pause if node not in first_suspicions]
    suspicions = [*first_suspicions.values(), *tolerated]
    # The user did not send the startup rumor, so it is of interest only on the screen that shows it.
    rumours = [
        _ask_about_rumour(view, line.at_us)
        for line in episode
        if line.kind == KIND_RUMOUR and (screen == "gossip" or line.text != STARTUP_RUMOUR)
    ]
    is_about_detection = screen in ("gossip", "detector") or (bool(pause) and screen != "raft")
    questions = [*suspicions, *elections] if is_about_detection else [*elections, *suspicions]
    return [*filter(None, rumours), *questions]


def _ask_about_event(view: ClusterView, line: LogLine) -> Question:
    topic, text = (template.format(node=line.node, subject=line.subject) for template in _EVENT_QUESTIONS[line.kind])
    if view.has_user_nodes and line.subject:
        topic = f"suspects of {line.node}"
    # Start before the faults that may have caused the event.
    faults = (fault for fault in view.log if fault.kind == "FAULT")
    ages_s = (lab_duration_us(view, fault.at_us, line.at_us) // SECOND for fault in faults)
    lead_s = max((age_s for age_s in ages_s if age_s <= _CAUSE_AGE_MAX_S), default=0) + _LEAD_S
    return Question(topic, text, line.at_us, is_event=True, lead_s=lead_s)


def _lead_s(since_us: Micros, at_us: Micros) -> int:
    return min((at_us - since_us) // SECOND, _EPISODE_AGE_MAX_S) + _LEAD_S


def _ask_about_pause(view: ClusterView, fault_id: int) -> Iterator[tuple[NodeId, Question]]:
    """If the fault is a pause, ask for each target why it was not suspected by the end of the pause."""
    faults = [(active.fault, 0) for active in view.faults.values()]
    faults += [(past.fault, past.ended_us) for past in view.past_faults]
    for fault, ended_us in faults:
        if fault.id == fault_id and fault.kind == "pause" and not view.has_user_nodes:
            for node in fault.targets:
                yield (
                    node,
                    Question(
                        f"{node} not suspected",
                        f"why {node} was not suspected",
                        ended_us,
                        lead_s=_lead_s(fault.at_us, ended_us or view.now_us),
                    ),
                )


def _ask_about_rumour(view: ClusterView, began_us: Micros) -> Question | None:
    """Ask how the rumor that started at `began_us` spread. Return None if the view no longer has it."""
    rumour = next((rumour for rumour in view.rumours if rumour.began_us == began_us), None)
    if rumour is None:
        return None
    # The debugger explains the newest rumor, so stop before the next one starts.
    later = [other.began_us - 1 for other in view.rumours if other.began_us > began_us]
    at_us = min(view.now_us, began_us + _RUMOUR_WAIT_MAX_US, *later)
    if {learned.node for learned in rumour.learned} >= view.nodes.keys():
        at_us = min(at_us, rumour.learned[-1].at_us + SECOND)
    return Question("rumor", f"how the rumor {rumour.text[:30]!r} spread", at_us, lead_s=_lead_s(began_us, at_us))


def _ask_about_violation(view: ClusterView) -> Iterator[Question]:
    """Ask about the check that failed first, if any."""
    violated = [check for check in view.checks.values() if check.state == "violated"]
    if violated:
        first = min(violated, key=lambda check: check.at_us)
        text = f"why the check “{display_check(first.check_name)}” failed"
        yield Question("violation", text, first.at_us, lead_s=_VIOLATION_LEAD_S)


def _ask_about_pair(view: ClusterView, pair: NodePair) -> Question:
    """Ask why the observer did or did not suspect the peer in its latest outage, or else about the present."""
    observer, peer = pair
    if view.has_user_nodes:
        return Question(f"suspects of {observer}", f"which peers {observer} suspects")
    outages = peer_outages(view, observer, peer)
    for line in reversed(view.log):
        if outages and line.at_us < outages[-1].began_us:
            break
        if (line.kind, line.node, line.subject) == ("SUSPECT", observer, peer):
            return _ask_about_event(view, line)
    if outages and (ended_us := outages[-1].ended_us):
        text = f"why {observer} did not suspect {peer}"
        return Question(
            f"{peer} not suspected by {observer}", text, ended_us, lead_s=_lead_s(outages[-1].began_us, ended_us)
        )
    return Question(f"{peer} suspected by {observer}", f"whether {observer} suspects {peer}")


def _ask_about_node(view: ClusterView, node: NodeId, episode: Sequence[LogLine]) -> Question:
    """Ask about the node's election or suspicion in the latest episode, or else about its present state."""
    for line in episode:
        if (line.kind, node) in (("LEADER", line.node), ("SUSPECT", line.subject)):
            return _ask_about_event(view, line)
    return Question(node, f"what affects {node}")


def _ask_about_line(view: ClusterView, line: LogLine) -> Question | None:
    """Ask about the event on a log line. For a fault, whose cause is the user, ask about its first consequence."""
    if line.kind in _EVENT_QUESTIONS:
        return _ask_about_event(view, line)
    if line.kind == "VOTE":
        is_pre_vote = any(vote.pre for vote in view.votes if (vote.at_us, vote.node) == (line.at_us, line.node))
        topic = f"{'PreVote' if is_pre_vote else 'RequestVote'} to {line.node}"
        return Question(topic, f"why {line.node} was asked to vote", line.at_us, is_event=True)
    if line.kind == KIND_RUMOUR:
        return _ask_about_rumour(view, line.at_us)
    if line.kind == KIND_CHECK:
        return next(_ask_about_violation(view), None)
    if line.fault:
        episodes = (episode for episode in _split_into_episodes(view.log) if episode and episode[0].fault == line.fault)
        if consequences := _ask_about_episode(view, next(episodes, ()), ""):
            return consequences[0]
    return Question(line.node, f"what affected {line.node}", line.at_us) if line.node in view.nodes else None
