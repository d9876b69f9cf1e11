"""The FAULTS pane, its sentence and its keys."""

import re
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.types import SECOND
from cluster.lab.session.playback import Recording
from cluster.telemetry import events as e
from cluster.telemetry.fold import fold
from cluster.telemetry.view import EMPTY, Speed
from tests.cluster.telemetry.impact.test_impact import Run, long_run
from tests.cluster.telemetry.run_story.test_builder import fault, lab, suspect
from tests.tui import sample_raft_gossip as sample
from tests.tui.builders import ui_state
from tests.tui.modes.lab.test_controller import Bench
from tests.tui.row_text import joined_text, line_with, lines
from tui.modes.lab.panes.fault_selection import list_faults
from tui.modes.lab.panes.faults import narration, timeline
from tui.modes.lab.panes.faults.wording import summarize_outcome
from tui.modes.lab.questions import ask_about_selection
from tui.modes.lab.state import LabState
from tui.modes.own.server_names import with_server_names
from tui.state import UiState

RECORDINGS = sorted(Path(__file__).parents[5].glob("released/*/*.flt"))


def draw(view, **fields):
    return timeline.rows(view, ui_state(**fields), 80, 17)


def narrate(view):
    return " ".join(joined_text(narration.rows(view, UiState(), 80, 2)).split())


def separate_faults():
    run = Run().begin(1).serve(4).end(1).serve(4)
    run.begin(2, "crash n1").reject(6).end(2).serve(4)
    return run.begin(3, "slow n3 200ms").serve(8, latency_ms=200)


def test_worst_fault_is_marked_and_named():
    view = separate_faults().view()
    rows = draw(view)
    assert line_with(rows, "#1 ‖").endswith("no outage")
    assert "3.0 s outage  WORST" in line_with(rows, "#2 ✖")
    assert line_with(rows, "▸#3").endswith("slower for 4.0 s")
    assert narrate(view) == "#2 crash n1 hurt most: no request succeeded for a total of 3.0 s; 120 requests failed."


def test_outage_is_in_the_same_columns_as_the_drop_in_requests():
    rows = draw(separate_faults().view())
    span, rate = line_with(rows, "#2 ✖"), line_with(rows, "▁")
    assert span.index("█") == pytest.approx(rate.index("▁"), abs=1)
    assert span.rindex("█") == pytest.approx(rate.rindex("▁"), abs=1)


def test_overlapping_faults_share_the_outage():
    view = Run().begin(1).serve(6).begin(2, "crash n3").reject(4).view()
    assert line_with(draw(view), "#1 ‖").endswith("no harm without #2")
    assert line_with(draw(view), "▸#2").endswith("2.0 s outage (overlap)")
    assert "Overlap: all of this harm coincided with #1" in joined_text(draw(view))
    assert narrate(view).startswith("Worst: 2.0 s outage, while #1 pause n2 and #2 crash n3 overlapped.")


def test_later_fault_is_not_blamed_for_an_earlier_outage():
    run = Run().begin(1).reject(4).serve(4)
    view = run.begin(2, "crash n3").serve(2, failed=8).view()
    assert line_with(draw(view), "#1 ‖").endswith("2.0 s outage  WORST")
    assert line_with(draw(view), "▸#2").endswith("16 errors (overlap)")


def test_outage_has_one_figure_although_another_fault_begins_during_it():
    view = Run().begin(1).reject(2).begin(2, "crash n3").reject(4).end(1).end(2).serve(8).view()
    rows = draw(view, selected_fault_id=1)
    assert line_with(rows, "▸#1").endswith("3.0 s outage (overlap)")
    assert "Clients: no request succeeded for a total of 3.0 s" in joined_text(rows)
    assert "Overlap: most of this harm coincided with #2" in joined_text(rows)
    assert narrate(view).startswith("Worst: 3.0 s outage, during #1")


def test_single_fault_is_not_ranked():
    view = Run().begin(1).reject(4).view()
    assert line_with(draw(view), "▸#1").endswith("2.0 s outage")
    assert narrate(view).startswith("After #1 pause n2: no request succeeded for a total of 2.0 s")


def test_long_command_is_shortened_by_whole_words():
    view = lab(fault(1000, 1, "disk n1,n2,n4,n5 slow 200ms"), size=5)
    assert line_with(draw(view), "▸#1").startswith("▸#1 ▤ disk 4 nodes slow  ")


def test_duration_stays_on_one_row():
    view = Run().begin(1).reject(4).serve(8, latency_ms=200).view()
    for width in range(40, 100):
        rows = [*timeline.rows(view, UiState(), width, 17), *narration.rows(view, UiState(), width, 2)]
        assert not [line for line in lines(rows) if re.match(r" *m?s\b", line)], width


def test_suspicions_without_a_cause_are_counted_under_the_active_fault():
    view = lab(fault(1000, 1, "dup n3 5%"), suspect(1800, "n1", "n2"), suspect(2500, "n3", "n2"))
    assert "Cause unclear: 2 suspicions from +800 ms on." in joined_text(draw(view))


@pytest.mark.parametrize(("failed_alone", "outcome"), [(0, "no harm without #2"), (8, "harm mostly with #2")])
def test_mild_fault_has_harm_only_with_another_if_it_did_none_alone(failed_alone, outcome):
    run = Run().begin(1).serve(6).serve(1, failed=failed_alone).serve(4)
    view = run.begin(2, "crash n3").reject(4).view()
    assert summarize_outcome(view, list_faults(view)[1]).wordings[0] == outcome


def test_fault_is_not_called_harmless_without_evidence():
    assert line_with(draw(Run().begin(1).serve(1).view()), "▸#1").endswith("measuring…")
    assert line_with(draw(Run().begin(1).serve(6, ok=0).view()), "▸#1").endswith("not measured")


def test_faults_are_not_ranked_after_a_violation():
    view = separate_faults().view()
    view = fold(view, e.CheckStatusChanged(view.now_us, "acked", "violated", "", 1))
    assert "WORST" not in joined_text(draw(view))
    assert narrate(view).startswith("A check failed")


def test_old_worst_fault_keeps_its_row_and_its_effects():
    view = long_run(120).view()
    assert "6 of 120 shown" in joined_text(draw(view))
    assert "◀ at 00:02" in line_with(draw(view), "WORST")
    assert "n1 suspects n3" in joined_text(draw(view, selected_fault_id=1))


def test_details_have_the_times_the_author_and_the_residue():
    view = sample.split_brain()
    assert "active for 3.2 s, 41.0 s left ─" in joined_text(draw(view, selected_fault_id=17))
    shared = replace(view, clients=("you", "ann"))
    assert "until healed, injected by you" in joined_text(draw(shared, selected_fault_id=19))
    assert "41.0 s left, sent by you" in joined_text(draw(shared, selected_fault_id=17))
    assert "Entered as “pause n11 5s”" in joined_text(draw(view, selected_fault_id=18))
    assert "until healed" in line_with(draw(view, selected_fault_id=99), "─ #19")
    frozen = replace(view, speeds=(Speed(view.now_us, view.now_us, 0.0),), now_us=view.now_us + 60 * SECOND)
    assert "active for 3.2 s" in joined_text(draw(frozen, selected_fault_id=17))
    past = joined_text(draw(sample.healed_faults()))
    assert "healed after 5.0 s" in past
    assert "what was in memory is lost" in past


def test_keys_act_on_the_selected_fault():
    bench = Bench(screen="faults")
    bench.store.replace_cluster_view(separate_faults().view())
    bench.press("enter")
    assert bench.store.ui.mode_state(LabState).selected_node == "n3"
    bench.press("pageup", "enter")
    assert bench.store.ui.mode_state(LabState).selected_node == "n2"
    assert bench.press("h").sent == []
    assert bench.press("escape", "h").sent == ["heal 3"]


def test_why_asks_about_the_selected_fault():
    ui = ui_state(screen="faults", selected_fault_id=1)
    assert ask_about_selection(long_run(3).view(), ui, "faultlist", 0).text == "why n1 suspected n3"


@pytest.mark.exhaustive
@pytest.mark.parametrize("path", RECORDINGS, ids=lambda path: f"{path.parent.name}-{path.stem}")
def test_released_recording_shows_each_fault(path):
    recording = Recording(str(path))
    view = EMPTY
    for event in recording.events(0, recording.event_count):
        view = fold(view, event)
        if isinstance(event, e.FaultBegan | e.FaultEnded):
            assert f"▸#{event.id} " in joined_text(draw(with_server_names(view), selected_fault_id=event.id))
    recording.close()
    assert narrate(view).endswith(".")
    failed = sum(tally.alone.failed for tally in view.impact.tallies.values())
    assert failed <= view.impact.meter.reading.failed
