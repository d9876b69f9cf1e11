"""A click on an event or a fault selects it, and leaves the target of the fault keys alone."""

import pytest

from tests.tui.modes.debugger.test_why_key import running_lab, suspicions
from tests.tui.modes.lab.test_escape_and_shift import press
from tests.tui.running_app import painted, text_of
from tui.modes.lab.panes import events, story
from tui.modes.lab.panes.faults import journal, timeline
from tui.modes.lab.panes.log_lines import filtered_groups, selected_index
from tui.modes.lab.panes.status import render_target
from tui.modes.lab.state import LabState
from tui.shell.reducer import StateChanged

pytestmark = pytest.mark.exhaustive

PANES = {"story": story.rows, "events": events.rows, "journal": journal.rows, "faultlist": timeline.rows}


async def click(lab, pane, text):
    """Click on the last occurrence of `text`."""
    await painted(lab.pilot)
    lines = text_of(lab.app, pane).splitlines()
    row = max(number for number, line in enumerate(lines) if text in line)
    await lab.pilot.click(f"#{pane}", offset=(lines[row].rindex(text), row))
    await painted(lab.pilot)


def find_selected_event(lab):
    ui = lab.app.store.ui
    assert not ui.follow
    groups = filtered_groups(lab.app.store.view, ui)
    return groups[selected_index(groups, ui)]


def find_target(lab):
    return lab.app.store.ui.mode_state(LabState).selected_node


async def move_target_away(lab):
    """Select a node that no fault has struck, so that a click on a fault's text would change the target."""
    view = lab.app.store.view
    struck = {node for past in view.past_faults for node in past.fault.targets}
    target = max(view.nodes.keys() - struck)
    lab.app.store.dispatch(StateChanged(LabState(selected_node=target)))
    await painted(lab.pilot)
    return target


async def test_clicked_action_is_selected_and_explained_although_a_newer_one_exists():
    turn, subject = suspicions()[0]
    async with running_lab(selectors=PANES, size=(120, 36)) as lab:
        lab.play_until(10.5)
        target = await move_target_away(lab)
        await click(lab, "story", f"pause {subject}")
        assert any("▸" in line and f"pause {subject}" in line for line in text_of(lab.app, "events").splitlines())
        assert find_target(lab) == target
        await lab.why()
        assert lab.debug_view.command == f"why {subject} suspected by {turn.node}"


@pytest.mark.parametrize("size", [(80, 24), (160, 45)], ids=["shared-row", "tree"])
async def test_click_tells_an_effect_from_its_action(size):
    async with running_lab(selectors=PANES, size=size) as lab:
        lab.play_until(14)
        for text, kind in (("isolate", "FAULT"), ("★", "LEADER")):
            await click(lab, "story", text)
            event = find_selected_event(lab)
            assert (event.kind, event.first_us >= lab.app.store.view.faults[3].fault.at_us) == (kind, True)
            await press(lab.pilot, "e")


@pytest.mark.parametrize(("keys", "pane"), [(("e",), "events"), (("6", "tab"), "journal")])
async def test_click_in_a_full_list_selects_that_row(keys, pane):
    async with running_lab(selectors=PANES, size=(80, 24)) as lab:
        lab.play_until(10.5)
        target = await move_target_away(lab)
        await press(lab.pilot, *keys)
        await click(lab, pane, "FAULT")
        assert (find_selected_event(lab).kind, find_selected_event(lab).fault_id) == ("FAULT", 2)
        assert find_target(lab) == target


async def test_faults_screen_has_one_cursor_and_names_the_keys_of_each_selection():
    async with running_lab(selectors=PANES, size=(80, 24)) as lab:
        lab.play_until(10.5)
        store = lab.app.store
        target = await move_target_away(lab)
        assert "cursor" in [span.style for span in render_target(store.view, store.ui)]
        await press(lab.pilot, "6")
        await click(lab, "faultlist", "#1 ‖")
        assert "▸#1" in text_of(lab.app, "faultlist")
        assert "↑↓ select for h W I" in text_of(lab.app, "faultlist")
        assert text_of(lab.app, "status").startswith(f" new faults target {target}")
        assert "cursor" not in [span.style for span in render_target(store.view, store.ui)]
