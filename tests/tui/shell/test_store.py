import pytest

from cluster.telemetry import events as e
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.queries.roster import build_roster
from tests.tui.builders import running_context, ui_state
from tests.tui.modes.own import sample_servers
from tests.tui.sample_raft_gossip import ZERO, cut, healthy, lab, split_brain
from tui.modes.lab.reducer import CursorMoved, describe_undo
from tui.modes.lab.state import LabState
from tui.shell.store import UNANSWERED_COMMANDS_MAX, Store


def store(**ui: object) -> Store:
    return running_context(healthy(), ui_state(**ui), seat="me").store


def fault(number: int, by: str, text: str = "isolate n1", kind: str = "isolate") -> e.FaultBegan:
    return e.FaultBegan(ZERO, number, kind, text, text, ("n1",), 0, by)


def test_listener_is_called_once_per_change() -> None:
    known = store()
    heard: list[int] = []
    known.listen(lambda: heard.append(1))
    known.dispatch(CursorMoved(1, ("n1", "n2")))
    known.apply_events((e.SupervisorTick(ZERO, 0), e.SupervisorTick(ZERO + 1, 0)))
    assert len(heard) == 2


def test_no_op_does_not_notify_listeners() -> None:
    known = store()
    heard: list[int] = []
    known.listen(lambda: heard.append(1))
    known.dispatch(CursorMoved(1, ()))
    known.set_ui_fields(paused=False)
    assert heard == []


def test_response_is_matched_by_client_and_request() -> None:
    known = store()
    known.track_command(7, "isolate n1")
    mine = e.CommandDone(ZERO, "me", 7, "isolate n1", True, "#4 isolate n1")
    assert (
        known.apply_events(
            (e.CommandDone(ZERO, "you", 7, "crash n1", True, ""), e.CommandDone(ZERO, "me", 6, "heal", True, ""))
        )
        == []
    )
    (answer,) = known.apply_events((mine,))
    assert (answer.command, answer.ok, answer.undoable) == ("isolate n1", True, True)
    assert known.apply_events((mine,)) == [], "an answer is given once"


@pytest.mark.parametrize(("text", "is_shown"), [("rumor n5", True), ("remove n5", True), ("rumor from n5", False)])
def test_response_that_can_hold_a_hint_is_shown(text: str, is_shown: bool) -> None:
    known = store()
    known.track_command(7, text)
    (answer,) = known.apply_events((e.CommandDone(ZERO, "me", 7, text, True, "done"),))
    assert answer.informative == is_shown


def test_rejection_stays_in_the_status_row() -> None:
    known = store()
    known.track_command(1, "restart n1")
    (answer,) = known.apply_events((e.CommandDone(ZERO, "me", 1, "restart n1", False, "n1 is running"),))
    assert not answer.ok
    assert known.ui.status.text == "restart n1: n1 is running"
    assert known.ui.status.failed


def test_read_result_stays_in_the_status_row() -> None:
    known = store()
    known.track_command(1, "get colour lease")
    (answer,) = known.apply_events(
        (e.CommandDone(ZERO, "me", 1, "get colour lease", True, "colour = blue (n1, revision 7)"),)
    )
    assert answer.informative
    assert known.ui.status.text == answer.line == "get colour lease: colour = blue (n1, revision 7)"
    assert not known.ui.status.failed


def test_pending_commands_are_bounded() -> None:
    known = store()
    for request in range(UNANSWERED_COMMANDS_MAX + 1):
        known.track_command(request, "heal")
    assert known.apply_events((e.CommandDone(ZERO, "me", 0, "heal", True, ""),)) == []
    assert len(known.apply_events((e.CommandDone(ZERO, "me", UNANSWERED_COMMANDS_MAX, "heal", True, ""),))) == 1


def test_undo_names_the_newest_fault_of_this_client() -> None:
    known = store()
    known.apply_events(
        (fault(1, "me"), fault(2, "me", "pause n1 for 3s", "pause"), fault(3, "you", "crash n1", "crash"))
    )
    assert known.ui.mode_state(LabState).undo_description.text.startswith("pause n1 for 3s (")
    assert known.ui.mode_state(LabState).undo_description.short == "pause n1 for 3s"
    known.apply_events((e.FaultEnded(ZERO, 2, "expired", ""), e.FaultEnded(ZERO, 1, "healed", "")))
    assert known.ui.mode_state(LabState).undo_description.text == ""


def test_undo_reports_what_it_cannot_restore() -> None:
    known = store()
    known.apply_events((fault(1, "me", "crash n1", "crash"),))
    assert "in-memory state is lost" in describe_undo(known.view, "me").text


def test_cursor_and_marks_are_on_nodes_that_exist() -> None:
    known = running_context(healthy(9), ui_state(selected_node="n9", marked_nodes=("n2", "n9")), seat="me").store
    known.apply_events((lab(5, 5),))
    assert known.ui.mode_state(LabState).selected_node == "n1"
    assert known.ui.mode_state(LabState).marked_nodes == ("n2",)


def test_roster_determines_process_state() -> None:
    roster = build_roster(split_brain())
    assert roster.down == ("n12",)
    assert roster.paused == ("n11",)
    assert roster.leader == "n3"
    assert set(roster.faults) == {17, 18, 19}
    assert ("n1", "n4") in roster.severed
    assert ("n1", "n2") not in roster.severed


def test_dead_node_is_not_the_leader() -> None:
    known = store()
    assert build_roster(known.view).leader == "n3"
    known.apply_events((e.ProcessChanged(known.view.now_us, "n3", "down", 0, 1, "SIGKILL (crash #1)"),))
    assert build_roster(known.view).leader is None


def test_partition_by_another_client_is_shown_but_not_undoable() -> None:
    known = store()
    known.apply_events(tuple(cut(ZERO, 1, ("n1", "n2"), ("n3", "n4", "n5"))))
    assert 1 in known.view.faults
    assert known.ui.mode_state(LabState).undo_description.text == ""


def test_recording_indicator_clears_when_recording_stops() -> None:
    known = store(recording=True)
    known.apply_events((e.CommandDone(ZERO, "you", 1, "heal 9", False, "#9 is not in force"),))
    known.apply_events(
        (
            e.CommandDone(
                ZERO, e.RECORDER, 0, "record", False, "recording of the history ended", CommandOutcome.HISTORY_STOPPED
            ),
        )
    )
    assert known.ui.mode_state(LabState).recording
    known.apply_events(
        (e.CommandDone(ZERO, e.RECORDER, 0, "record", False, "disk full", CommandOutcome.RECORDING_STOPPED),)
    )
    assert not known.ui.mode_state(LabState).recording


def test_response_names_the_server_that_a_key_targeted():
    known = Store(sample_servers.split_brain().view, ui_state(), "me")
    known.track_command(7, "crash n1")
    (response,) = known.apply_events((e.CommandDone(ZERO, "me", 7, "crash n1", True, ""),))
    assert response.line == "crash etcd1"
