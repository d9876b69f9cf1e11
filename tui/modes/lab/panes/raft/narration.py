"""The sentence of the Raft screen, which explains the most notable difference between the logs."""

from collections.abc import Sequence

from cluster.telemetry.queries.quorum import QUORUM, cluster_status, count_voters, voters_of
from cluster.telemetry.view import ClusterView
from tui.modes.lab.connectivity import is_partitioned
from tui.modes.lab.panes import hints, narrator
from tui.modes.lab.panes.node_logs import compare_node_logs
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import count, join_names
from tui.widgets.logs_picture.comparison import IN_FLIGHT_MAX, Comparison, Fate, Standing

_NAMES_MAX = 4  # more do not fit into two rows of 80 columns


def rows(view: ClusterView, ui: UiState, width: int, height: int) -> list[Row]:
    """Explain the logs, or else the cluster as a whole."""
    sentence = None if narrator.overrides_screen_narration(view) else _explain(view)
    if sentence is None:
        return narrator.rows(view, ui, width, height)
    needs_restart = not is_partitioned(view) and any(node.process == "down" for node in view.nodes.values())
    step = hints.RESUME if view.frozen else hints.RESTART if needs_restart else hints.HEAL
    return narrator.render_sentence(sentence, hints.build_hints((step,), view, ui), view, ui, width, height)


def _explain(view: ClusterView) -> Span | None:
    comparison = compare_node_logs(view)
    quorum = cluster_status(view)
    if quorum.status != QUORUM:
        return explain_divergence(comparison) or _explain_uncommitted(view, comparison)
    if sentence := explain_logs(comparison):
        return sentence
    if view.faults or narrator.current_sentence(view)[1] != "good":
        return None
    return Span(
        f"Leader {quorum.leader} appends each write to its log and sends it to the followers. "
        f"A write is committed once {quorum.voters.needed} of the {quorum.voters.total} voters have acknowledged it.",
        "good",
    )


def explain_logs(comparison: Comparison) -> Span | None:
    """Explain a divergence, a lag or a recent overwrite. This needs nothing but the logs."""
    return explain_divergence(comparison) or _explain_lag(comparison) or _explain_replacement(comparison)


def explain_divergence(comparison: Comparison) -> Span | None:
    for fate in (Fate.CONFLICT, Fate.ELECTED, Fate.OVERWRITTEN, Fate.UNDECIDED):
        if diverged := [each for each in comparison.standings.values() if each.fate is fate]:
            return _describe_fate(
                comparison, [each for each in diverged if each.diverges_at == diverged[0].diverges_at]
            )
    return None


def _describe_fate(comparison: Comparison, diverged: Sequence[Standing]) -> Span:
    first = diverged[0]
    index = first.diverges_at
    rival = first.rival
    rival_term = comparison.standings[rival].log.term_at(index)
    names = _join([each.node.name for each in diverged])
    if first.fate is Fate.CONFLICT:
        return Span(f"{rival} has committed one entry {index}, and {names} another. Raft must never allow that.", "bad")
    if first.fate is Fate.ELECTED:
        return Span(
            f"{rival} has committed entry {index}, but a later leader lacks it. Raft must never allow that.", "bad"
        )
    if first.fate is Fate.UNDECIDED:
        return Span(
            f"Entry {index} is from term {rival_term} on {rival}, but from another term on {names}. "
            "Once one version is committed, the other will be overwritten.",
            "warn",
        )
    entries = _name_entries(index, max(each.log.last_index for each in diverged))
    terms = {each.log.term_at(at) for each in diverged for at in (index, each.log.last_index)}
    origin = f" (term {terms.pop()})" if len(terms) == 1 else ""
    return Span(
        f"Uncommitted {entries}{origin} on {names} will be overwritten: "
        f"{rival} has a different, committed entry {index} (term {rival_term}).",
        "warn",
    )


def _explain_lag(comparison: Comparison) -> Span | None:
    lagging = sorted((each for each in comparison.standings.values() if each.behind), key=lambda each: -each.behind)
    if not lagging or lagging[0].behind <= IN_FLIGHT_MAX:  # behind a lossy link, the sentence would come and go
        return None
    worst = lagging[0]
    alike = [e.node.name for e in lagging if (e.behind, e.node.obstacle) == (worst.behind, worst.node.obstacle)]
    others = [each.node.name for each in lagging if each.node.name not in alike]
    entries = count(worst.behind, "committed entry", "committed entries")
    cause = f": {worst.node.obstacle}" if worst.node.obstacle else ""
    ending = f"{_say_lag(others)} too." if others else "A commit needs only a majority."
    return Span(f"{_say_lag(alike)} by {entries}{cause}. {ending}", "warn")


def _say_lag(names: Sequence[str]) -> str:
    return f"{_join(names)} {'lags' if len(names) == 1 else 'lag'}"


def _explain_replacement(comparison: Comparison) -> Span | None:
    replaced = [(name, each.node.replaced) for name, each in comparison.standings.items() if each.node.replaced]
    if not replaced:
        return None
    newest_name, newest = min(replaced, key=lambda pair: pair[1].age_us)
    first = newest.first_index
    same = {name: old.log.last_index for name, old in replaced if old.first_index == first}
    term = comparison.standings[newest_name].log.term_at(first)
    return Span(
        f"{_join(list(same))} discarded {_name_entries(first, max(same.values()))}, and took the version of "
        f"the leader of term {term}. A leader's log overwrites any entries that conflict with it.",
        "good",
    )


def _explain_uncommitted(view: ClusterView, comparison: Comparison) -> Span | None:
    """Explain the newest entry, if it waits for a majority."""
    if any(node.state is None for node in view.nodes.values() if node.node in voters_of(view)):
        return None  # a voter that has just restarted may have the entry too
    standings = comparison.standings
    end = max((each.log.last_index for each in standings.values()), default=0)
    names = [name for name, each in standings.items() if each.log.last_index == end]
    holders = count_voters(view, names)
    # A crash may have lost an entry that was not yet on disk.
    if end <= comparison.commit or holders.is_majority or all(view.nodes[name].process == "down" for name in names):
        return None
    return Span(
        f"Entry {end} is on {holders} voters, and needs {holders.needed} to commit. "
        "It is not lost yet: a later leader may commit it or overwrite it.",
        "warn",
    )


def _name_entries(first: int, last: int) -> str:
    return f"entry {first}" if first == last else f"entries {first}–{last}"


def _join(names: Sequence[str]) -> str:
    return join_names(names, _NAMES_MAX)
