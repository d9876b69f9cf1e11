"""A recorded pair of real incident runs (broken and fixed), and the incident view at any point in them.

Only the runs' messages are stored. The incident list and the spec come from the current catalog.

`python -m tests.tui.golden.recorded_runs RUNS_DIR SLUG` stores the newest pair from a runs directory.
"""

import sys
from functools import cache
from pathlib import Path

import msgspec
from msgspec.structs import replace

from scenarios.catalog import find_entry, list_entries
from scenarios.verdict.verdicts import last_runs
from scenarios.watch.description import load_updates
from scenarios.watch.messages import Clock, RecordLines, RunFinished, RunUpdate
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tui.modes.incidents.loading import build_catalog_entry, build_incident_details
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView, with_differences

FILE = Path(__file__).with_name("pair.runs")
NO_RUNS = Path(__file__).with_name("no-runs")


class RecordedRuns(msgspec.Struct, frozen=True):
    """The stored runs of one incident. `news` maps each variant to all messages of its run."""

    slug: str
    news: dict[str, list[RunUpdate]]


@cache
def load_recorded_runs() -> RecordedRuns:
    pair = msgspec.msgpack.decode(FILE.read_bytes(), type=RecordedRuns)
    for news in pair.news.values():
        news[0] = replace(news[0], view_spec=find_entry(pair.slug).spec.view)
    return pair


@cache
def initial_incident_view() -> IncidentView:
    """Return the view before any run is opened: the incident list with the pair's verdicts, and the spec."""
    pair = load_recorded_runs()
    last = {
        side: told.outcome.verdict for side, news in pair.news.items() for told in news if isinstance(told, RunFinished)
    }
    listed = (build_catalog_entry(one, NO_RUNS) for one in list_entries())
    return IncidentView(
        catalog=tuple(replace(one, last_verdicts=last) if one.slug == pair.slug else one for one in listed),
        incident=build_incident_details(find_entry(pair.slug)),
    )


@cache
def incidents_at(at_s: float = 0.0, sides: tuple[str, ...] = VARIANTS) -> IncidentView:
    """Return the view `at_s` seconds after the workload started, or after the runs finished if `at_s` is 0."""
    news = load_recorded_runs().news
    runs = {side: apply_updates(RunView(), news[side] if not at_s else _until(news[side], at_s)) for side in sides}
    ours = frozenset(run.description.run_dir for run in runs.values() if run.description is not None)
    return with_differences(
        replace(initial_incident_view(), runs=runs, running_variants=sides if at_s else (), session_run_dirs=ours)
    )


def _until(news: list[RunUpdate], at_s: float) -> list[RunUpdate]:
    went_ns = apply_updates(RunView(), news).workload_start_ns
    last_ns = went_ns + round(at_s * 1e9)
    told = [
        _cut(one, last_ns) if isinstance(one, RecordLines) else one
        for one in news
        if not isinstance(one, RunFinished | Clock)
    ]
    return [*told, Clock(last_ns, 0)]


def _cut(told: RecordLines, last_ns: int) -> RecordLines:
    return RecordLines(
        told.file, told.first, tuple(line for line in told.lines if line.get("mono_ns", line.get("time", 0)) <= last_ns)
    )


def _keep(runs: Path, slug: str) -> None:
    card = find_entry(slug).spec
    assert card is not None
    news = {side: load_updates(card, last.run_dir) for side, last in last_runs(runs, slug).items()}
    FILE.write_bytes(msgspec.msgpack.encode(RecordedRuns(slug, news)))


if __name__ == "__main__":
    _keep(Path(sys.argv[1]), sys.argv[2])
