"""Plain-text descriptions of the lab for screen readers and braille displays.

They reuse the dashboard's sentences, with symbols replaced by words, and are never truncated to a width.
"""

# allow-file(prose): converts the symbols in finished text for speech

import re

from msgspec.structs import replace

from cluster.commands import display_command
from cluster.core.types import NodeId
from cluster.telemetry.display.check_names import display_check
from cluster.telemetry.display.violation_text import describe_check
from cluster.telemetry.queries.quorum import current_leader, voters_of
from cluster.telemetry.reducers.log_lines import display_tag
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import fault_remaining_us, is_partitioned, side_letter
from tui.modes.lab.key_commands import is_workload_stopped
from tui.modes.lab.panes import why
from tui.modes.lab.panes.causes import explain_disk_problem, explain_stopped_process
from tui.modes.lab.panes.detector.description import describe_chart
from tui.modes.lab.panes.detector.pair import NodePair, default_observer, most_notable_pair
from tui.modes.lab.panes.hints import format_typed_hints
from tui.modes.lab.panes.log_groups import LARGE_CLUSTER_MIN, LineGroup, group_lines
from tui.modes.lab.panes.narrator import current_hints, current_sentence
from tui.state import Span, UiState
from tui.widgets.drawing.node_glyphs import display_states, state_name
from tui.widgets.drawing.spans import count, duration, join_names

EVENTS_MAX = 12

_UNIT_NAMES = {"ms": "millisecond", "s": "second", "min": "minute", "h": "hour"}
_CLOCK_TIME = re.compile(r"\b(?:(\d+):)?(\d+):(\d\d)\b")
_NUMBER_WITH_UNIT = re.compile(r"\b(\d+(?:\.\d+)?) ?(ms|s|min|h)\b")
# A command that a hint suggests. It must stay as the user has to type it.
_TYPED_COMMAND = re.compile(r"((?:(?<=Type )|(?<=, or ))'[^']+')")
# Symbols and their spoken forms. Screen readers skip most of these symbols, and read the rest by name.
_SYMBOL_WORDS = (
    (re.compile(r"(?<!pace )(?<!at )\b(\d+)/(?=\d)"), r"\1 of "),
    (re.compile(r"(?:\bfault )?#(\d+)"), r"fault \1"),
    (re.compile(r"(\b(?:cut|partition)\b[^|]*?) ?\| ?"), r"\1 from "),
    (re.compile(r" ?\| ?"), ", "),
    (re.compile(r"[▲✖●★◆‖] ?"), ""),
    (re.compile(r" ?(?:>|→) ?"), " to "),
    (re.compile(r"(?<=\d)–(?=\d)"), " to "),
    (re.compile(r",(?=n\d)"), ", "),
    (re.compile(r" ?± ?"), " plus or minus "),
    (re.compile(r" ?×(\d+)"), r", \1 times"),
    (re.compile(r"(?<=\d) × "), " times "),
    (re.compile(r"✓ "), "met: "),
    (re.compile(r"✗ "), "not met: "),
    (re.compile(r" ?[·–—] ?"), ", "),
    (re.compile(r"φ"), "phi"),
    (re.compile(r"[“”]"), '"'),
    (re.compile(r" ?…"), ""),
)


def spell_out_symbols(text: str) -> str:
    """Spell out symbols and units: `cut n1 | n2 for 3s` becomes `cut n1 from n2 for 3 seconds`."""
    return "".join(
        part if index % 2 else _spell_out(part) for index, part in enumerate(_TYPED_COMMAND.split(text))
    ).strip()


def _spell_out(text: str) -> str:
    for pattern, spoken in _SYMBOL_WORDS:
        text = pattern.sub(spoken, text)
    text = _CLOCK_TIME.sub(
        lambda match: f"{f'{int(match[1])} h ' if match[1] else ''}{int(match[2])} min {int(match[3])} s", text
    )
    return _NUMBER_WITH_UNIT.sub(
        lambda match: f"{match[1]} {_UNIT_NAMES[match[2]]}{'' if match[1] == '1' else 's'}", text
    )


def with_full_stop(text: str) -> str:
    """Add a full stop if the text has no final punctuation."""
    return text if text.endswith((".", "?", "!")) else f"{text}."


def with_typed_hints(sentence: str, view: ClusterView) -> str:
    """Append the commands that the user could type next to the narrator's `sentence`."""
    return f"{with_full_stop(sentence)} {format_typed_hints(current_hints(view, UiState()))}".rstrip()


def describe_status(view: ClusterView) -> list[str]:
    """Summarize the lab: what is happening now, the running nodes, active faults and check results."""
    lines = [with_typed_hints(current_sentence(view)[0], view)]
    if view.lab is None or view.closed:
        return lines
    running = sum(node.process == "up" for node in view.nodes.values())
    commit = max((node.state.commit for node in view.nodes.values() if node.state is not None), default=0)
    lines.append(f"{running} of {count(len(view.nodes), 'node')} running. The commit index is {commit}.")
    if is_workload_stopped(view):
        lines.append("The workload is off. Type 'workload on' to start it.")
    return [spell_out_symbols(line) for line in [*lines, *_summarize_active_faults(view), _describe_checks(view)]]


def _summarize_active_faults(view: ClusterView) -> list[str]:
    return [f"{count(len(view.faults), 'active fault')}. Type 'faults' for details."] if view.faults else []


def _describe_checks(view: ClusterView) -> str:
    states = [check.state for check in view.checks.values()]
    if not states:
        return "No check results yet."
    failures = [
        f"{display_check(check.check_name)}: {describe_check(check)}"
        for check in view.checks.values()
        if check.state == "violated"
    ]
    if failures:
        return f"{len(failures)} of {len(states)} checks failed. {' '.join(map(with_full_stop, failures))}"
    unknown = states.count("unknown")
    return f"Inconclusive checks: {unknown} of {len(states)}." if unknown else f"All {len(states)} checks pass."


def describe_problems(view: ClusterView) -> list[str]:
    """Explain problems such as a missing leader or a lagging follower, as the dashboard's WHY pane does.

    Rejected votes are included only while there is no leader.
    """
    rejections: list[Span] = []
    if current_leader(view) is not None:
        rejections = why.explain_vote_rejections(view)
    elif view.leader_terms:
        view = replace(view, votes=tuple(vote for vote in view.votes if vote.at_us >= view.leader_terms[-1].ended_us))
    return [
        spell_out_symbols(with_full_stop(text))
        for block in why.explain_problems(view)
        if block != rejections
        for text, _ in block
    ]


def describe_nodes(view: ClusterView) -> list[str]:
    """Describe each node in one line."""
    return [spell_out_symbols(describe_node(view, name)) for name in view.nodes]


def describe_node(view: ClusterView, name: NodeId) -> str:
    """Describe a node's role, progress and problems."""
    node_view = view.nodes[name]
    state = display_states(view)[name]
    report = node_view.state
    side = f", on side {side_letter(node_view.side)}" if is_partitioned(view) else ""
    voter_note = "" if name in voters_of(view) else ", non-voting"
    if node_view.process != "up" or report is None:
        verb = "has been" if node_view.process in ("down", "paused") else "is"
        reason = f": {node_view.reason}" if node_view.process == "down" and node_view.reason else ""
        return f"{name} {verb} {explain_stopped_process(view, name) or 'starting'}{side}{voter_note}{reason}."
    role_text = {
        "leader": f"is the leader in term {report.term}",
        "stale": f"is a stale leader from term {report.term}",
        "candidate": f"is a {state_name(node_view, state)} in term {report.term}",
    }.get(
        state,
        f"follows {report.leader} in term {report.term}"
        if report.leader
        else f"has no known leader in term {report.term}",
    )
    causes = {
        verdict.subject: f": {display_cause(verdict.cause)}"
        for verdict in view.verdicts
        if verdict.observer == name and verdict.is_suspected
    }
    suspects = [belief.node + causes.get(belief.node, "") for belief in report.peer_statuses if not belief.alive]
    details = [f"has committed up to entry {report.commit}"] if not voter_note else []
    details += [f"suspects {join_names(suspects)}"] if suspects else []
    disk = explain_disk_problem(view, name)
    return f"{join_names([f'{name} {role_text}{side}{voter_note}', *details])}.{f' Its {disk}.' if disk else ''}"


def describe_phi_chart(view: ClusterView, observer: NodeId = "", peer: NodeId = "") -> list[str]:
    """Describe the φ chart. Without a `peer`, describe the newest outage or false suspicion, as the chart does."""
    if len(view.nodes) < 2:
        return ["Failure detection needs at least two nodes."]
    pair = None if peer else most_notable_pair(view)
    if pair is None:
        peer = peer or next(iter(view.nodes))
        pair = NodePair(observer or default_observer(view, peer), peer)
    return [spell_out_symbols(line) for line in describe_chart(view, pair)]


def answer_phi_query(view: ClusterView, arguments: list[str]) -> list[str]:
    """Answer `phi`, `phi PEER` or `phi PEER by OBSERVER`, given the words after `phi`."""
    names = [word for word in arguments if word != "by"]
    if unknown := [name for name in names if name not in view.nodes]:
        return [f"Error: unknown node {unknown[0][:30]!r}. Choose from {', '.join(view.nodes)}."]
    if len(names) > 2 or len(set(names)) < len(names):
        given = " ".join(arguments)[:30]
        return [f"Error: expected one peer and a different observer, not {given!r}. Example: 'phi n3 by n1'."]
    peer, observer = (*names, "", "")[:2]
    return describe_phi_chart(view, observer, peer)


def describe_faults(view: ClusterView) -> list[str]:
    """List the active faults with the ids that `heal` accepts."""
    if not view.faults:
        return ["No active faults."]
    lines = []
    for number, active in sorted(view.faults.items()):
        remaining = (
            f"{duration(fault_remaining_us(view, active.fault))} left" if active.fault.until_us else "until healed"
        )
        lines.append(spell_out_symbols(f"Fault {number}: {display_command(active.fault.text)}, {remaining}."))
    return lines


def describe_events(view: ClusterView) -> list[str]:
    """List the most recent events, oldest first, with similar events grouped."""
    zero_us = view.lab.at_us if view.lab is not None else 0
    lines = group_lines(view.log, is_large_cluster=len(view.nodes) >= LARGE_CLUSTER_MIN)[-EVENTS_MAX:]
    return [spell_out_symbols(f"At {duration(line.first_us - zero_us)}, {_describe_event(line)}.") for line in lines]


def _describe_event(line: LineGroup) -> str:
    return f"{join_names(line.nodes) or 'the lab'}, {display_tag(line.kind).lower()}: {line.text}{line.repeat_suffix}"
