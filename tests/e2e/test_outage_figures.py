"""The report, the Faults screen and EVENTS agree on the outage of a real run."""

from contextlib import closing

import pytest

from cluster.core.types import SECOND
from cluster.lab.session.recording import Recording
from cluster.telemetry.fold import fold_all
from cluster.telemetry.view import EMPTY
from cluster.text.durations import format_duration
from tests.cluster.telemetry.run_story.test_builder import read
from tests.e2e.cli_process import faultline
from tui.cli.lab.summary import describe_outages
from tui.modes.lab.panes.fault_selection import list_faults
from tui.modes.lab.panes.faults.wording import summarize_outcome


@pytest.mark.processes
def test_real_run_has_one_figure(runtime, tmp_path):
    script = tmp_path / "script.txt"
    script.write_text("at 1 crash followers for 2s\n")
    path = tmp_path / "run.flt"
    options = ["-n", "3", "--headless", "--for", "5s", "--script", script, "--record", path]
    done = faultline(runtime, "live", *map(str, options))
    assert done.returncode == 0, done.stdout + done.stderr
    with closing(Recording(str(path))) as recording:
        view = fold_all(EMPTY, recording.events(0, recording.event_count))
    service = view.ops.service
    assert service.longest_outage_us > SECOND
    assert f"outages    {describe_outages(service)}\n" in done.stdout

    # A busy machine can add outages, so the figure of the fault is compared as a part of the total.
    listed = [effect for entry in view.story.entries for effect in entry.effects if effect.outage_count]
    assert sum(effect.duration_us for effect in listed) == service.outage_us
    (entry,) = (entry for entry in view.story.entries if entry.faults == (1,) and entry.kind == "fault")
    fault_us = sum(effect.duration_us for effect in entry.effects if effect.outage_count)
    assert view.impact.tallies[1].total.outage_us == fault_us >= service.longest_outage_us
    assert summarize_outcome(view, list_faults(view)[1]).wordings[0] == f"{format_duration(fault_us)} outage"
    assert any(format_duration(fault_us) in line for line in read(view)[view.story.entries.index(entry) - 1])
