"""The text below the PHI SUSPICION matrix: which nodes are suspected, which will be next, and what changed recently.

A *verdict* (`ClassifiedSuspicion`) records that an observer started or stopped suspecting a subject.
"""

from cluster.core.types import MS, NodeId, sorted_by_number
from cluster.telemetry.reducers.freeze import lab_us
from cluster.telemetry.reducers.suspicions import display_cause
from cluster.telemetry.view import ClassifiedSuspicion, ClusterView, SuspicionCause
from cluster.text.durations import format_duration
from tui.modes.lab.connectivity import report_age_us
from tui.modes.lab.panes.suspicion import convicted_peers, current_reports, format_phi, peers_near_conviction
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import clip, duration, width_of

STYLE_BY_CAUSE: dict[SuspicionCause | None, str] = {
    SuspicionCause.CRASHED: "dead",
    SuspicionCause.PARTITIONED: "warn",
    SuspicionCause.PAUSED: "paused",
    SuspicionCause.DISK: "warn",
    SuspicionCause.FALSE: "bad",
}


def render_suspects(view: ClusterView, ui: UiState, width: int) -> list[Row]:
    """Return a line each for the suspected nodes, the next node to be suspected, and the latest verdicts."""
    lines: list[Row] = [
        row for row in (_describe_suspects(view, width), _describe_next_suspect(view, ui, width)) if row
    ] or [(Span(" no suspicion is reported" if view.servers else " no node is suspected", "dim"),)]
    recent = [verdict for verdict in view.verdicts[-4:] if verdict.subject not in view.forgotten]
    recent = [verdict for verdict in recent if not _awaits_report(view, verdict)]
    lines.extend(clip(_describe_verdict(view, verdict, width), width) for verdict in reversed(recent))
    return lines


def _describe_suspects(view: ClusterView, width: int) -> Row:
    """Name the most widely suspected nodes and their observers, as in `n1 suspected by n2 n3`."""
    observers_by_subject: dict[NodeId, list[NodeId]] = {}
    for state in current_reports(view):
        for subject in convicted_peers(state):
            observers_by_subject.setdefault(subject, []).append(state.node)
    if not observers_by_subject:
        return ()
    max_count = max(map(len, observers_by_subject.values()))
    subjects = [node for node in sorted_by_number(observers_by_subject) if len(observers_by_subject[node]) == max_count]
    same_observers = [node for node in subjects if observers_by_subject[node] == observers_by_subject[subjects[0]]]
    observers = observers_by_subject[subjects[0]]
    forms = [
        f" {_names_or_count(view, same_observers, limit)} suspected by {_names_or_count(view, observers, limit)}"
        for limit in (4, 2, 1)
    ]
    return (Span(next((form for form in forms if len(form) <= width), forms[-1]), "warn"),)


def _awaits_report(view: ClusterView, verdict: ClassifiedSuspicion) -> bool:
    """Return whether a verdict contradicts its observer's older report, which the matrix and other screens show."""
    observer = view.nodes.get(verdict.observer)
    if view.has_user_nodes or observer is None or observer.process != "up" or observer.state is None:
        return False
    is_reported = (verdict.subject in convicted_peers(observer.state)) == verdict.is_suspected
    return observer.state.at_us <= verdict.at_us and not is_reported


def _names_or_count(view: ClusterView, nodes: list[NodeId], names_max: int) -> str:
    """List the nodes by name, or count them ("7 nodes") if there are more than `names_max`."""
    if len(nodes) > names_max:
        return f"{len(nodes)} {'servers' if view.servers else 'nodes'}"
    return " ".join(map(view.name_of, sorted_by_number(nodes)))


def _describe_next_suspect(view: ClusterView, ui: UiState, width: int) -> Row:
    """Name the next node to be suspected if it stays silent."""
    soonest: tuple[int, int, NodeId, NodeId] | None = None
    for state in current_reports(view):
        age = report_age_us(view, state)
        for belief in peers_near_conviction(state):
            candidate = (max(0, belief.countdown_us - age), belief.phi_tenths, state.node, belief.node)
            soonest = min(soonest, candidate) if soonest is not None else candidate
    if soonest is None:
        return ()
    remaining_us, tenths, observer, subject = soonest
    phi = f"{'phi' if ui.ascii else 'φ'} {format_phi(tenths)}"
    when = f"in {duration(remaining_us)}" if remaining_us >= MS else "shortly"
    row: Row = (Span(f" {observer} may suspect {subject} {when}", "warn"), Span(f" ({phi})", "dim"))
    return row if width_of(row) <= width else row[:1]


def _describe_verdict(view: ClusterView, verdict: ClassifiedSuspicion, width: int) -> Row:
    """Describe a verdict, such as `n1 suspects n2: crashed, detected in 410 ms`. A narrow pane omits the time."""
    ago = f"{duration(lab_us(view, view.now_us) - lab_us(view, verdict.at_us))} ago"
    observer = view.name_of(verdict.observer)
    subject = view.name_of(verdict.subject)
    if not verdict.is_suspected:
        return (Span(f" {observer} cleared {subject} {ago}", "dim"),)
    cause = display_cause(verdict.cause)
    row: Row
    if verdict.state is not None:  # the matrix has a server's current opinions
        latency = f", {format_duration(verdict.detection_us)}" if verdict.detection_us else ""
        row = (Span(f" {observer}: {subject} {verdict.state}", "dim"), Span(f", {cause}", "dim"), Span(latency, "dim"))
        return row if width_of(row) <= width else (row[0], row[2])
    if _is_still_suspected(view, verdict):
        style = STYLE_BY_CAUSE.get(verdict.cause, "")
        latency = f", detected in {duration(verdict.detection_us)}" if verdict.detection_us else ""
        row = (Span(f" {observer} suspects {subject}: "), Span(cause, style), Span(latency, "dim"))
    else:
        row = (Span(f" {observer} suspected {subject}: {cause}", "dim"), Span(f", {ago}", "dim"))
    return row if width_of(row) <= width else row[:-1]


def _is_still_suspected(view: ClusterView, verdict: ClassifiedSuspicion) -> bool:
    """Return whether the verdict's observer still suspects its subject."""
    observer = view.nodes.get(verdict.observer)
    if observer is None or observer.process == "down":
        return False
    state = observer.state
    changes = [each for each in view.verdicts if (each.observer, each.subject) == (verdict.observer, verdict.subject)]
    if verdict is not changes[-1] and not _awaits_report(view, changes[-1]):
        return False
    # A report that predates the verdict cannot contradict it.
    return state is not None and (state.at_us <= verdict.at_us or verdict.subject in convicted_peers(state))
