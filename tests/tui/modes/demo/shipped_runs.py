"""The demo's shipped recordings, as views for tests.

`python -m tests.tui.modes.demo.shipped_runs RUNS_DIR [SLUG ...]` replaces the recordings with the newest pairs there.
"""

import sys
from functools import cache
from pathlib import Path
from zipfile import ZIP_DEFLATED, ZipFile

from scenarios.catalog import find_entry, load_incident, load_specs
from scenarios.verdict.verdicts import VERDICT_FILE, last_good_pair, read_verdict
from scenarios.watch.description import load_updates
from scenarios.watch.playback import Playback
from scenarios.watch.reducer import apply_updates
from scenarios.watch.run_view import RunView
from tui.modes.demo.recordings import FOLDER, find_shipped_pair, open_run_dir
from tui.modes.incidents.loading import build_incident_details
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView, with_differences

MOMENTS_PER_SECOND = 2
SLUGS = [spec.slug for spec in load_specs()]


def shipped_run(slug, variant):
    """Return a context manager that yields the directory of a shipped run."""
    return open_run_dir(find_shipped_pair(slug)[VARIANTS.index(variant)])


@cache
def moments_of(slug, variant):
    """Return snapshots of a shipped run, from the start of its workload to its verdict."""
    with shipped_run(slug, variant) as run_dir:
        playback = Playback(load_updates(load_incident(slug).spec, run_dir))
    moments = [RunView()]
    while not playback.is_over:
        elapsed_ns = round((len(moments) - 1) * playback.scale * 1e9 / MOMENTS_PER_SECOND)
        moments.append(apply_updates(moments[-1], playback.advance_to(playback.workload_start_ns + elapsed_ns)))
    return moments[1:]


def views_of(slug, variant):
    """Yield the demo's view at each moment of a run. The other run has finished."""
    incident = build_incident_details(find_entry(slug))
    finished = {name: moments_of(slug, name)[-1] for name in VARIANTS}
    for run in moments_of(slug, variant):
        yield with_differences(IncidentView(incident=incident, runs={**finished, variant: run}))


def _store(run_dir):
    original_dir = read_verdict(run_dir).outcome.run_dir  # the run may have been moved since
    with ZipFile(FOLDER / f"{run_dir.name}.zip", "w", ZIP_DEFLATED, compresslevel=9) as archive:
        for path in sorted(run_dir.rglob("*.json*")):
            content = path.read_bytes()
            if path.name == VERDICT_FILE:  # it is not a record, and holds the run's absolute path
                content = content.replace(original_dir.encode(), run_dir.name.encode())
            archive.writestr(str(path.relative_to(run_dir)), content)


if __name__ == "__main__":
    for name in sys.argv[2:] or SLUGS:
        pair = last_good_pair(Path(sys.argv[1]).resolve(), name) or sys.exit(f"no usable runs of {name}")
        for old in find_shipped_pair(name) or ():
            old.unlink()
        for directory in pair:
            _store(directory)
