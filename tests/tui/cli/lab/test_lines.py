"""The line-based client: commands, confirmations, queries and exit codes."""

import asyncio
from typing import cast

import pytest

from cluster.lab.session.live import LiveSession
from cluster.telemetry.events import CommandDone, LabClosed
from cluster.telemetry.queries.roster import build_roster
from cluster.telemetry.view import ClusterView
from tests.tui import sample_views as views
from tests.tui.fake_session import FakeSession
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, UNKNOWN, USAGE, VIOLATION
from tui.cli.lab.lines import LineClient
from tui.modes.lab.command_validation import validate_command
from tui.shell.store import Store
from tui.state import UiState


def seated(
    view: ClusterView | None = None, *, observer: bool = False, interactive: bool = True
) -> tuple[LineClient, FakeSession]:
    session = FakeSession(observer=observer)
    store = Store(view or views.healthy(), UiState(observer=observer), client_name=session.name)
    return LineClient(cast("LiveSession", session), store, interactive=interactive), session


async def given(seat: LineClient, *lines: str) -> None:
    for line in lines:
        seat.handle_line(line)
    submitting = asyncio.create_task(seat.submit_queued_commands())
    await asyncio.sleep(0)  # the fake session takes them all in one turn
    submitting.cancel()


async def test_command_is_submitted_as_typed() -> None:
    seat, session = seated()
    await given(seat, "pause n1 2s", "put colour blue")
    assert session.submitted == ["pause n1 2s", "put colour blue"]


async def test_quorum_loss_needs_confirmation_and_other_input_cancels_it(
    capsys: pytest.CaptureFixture[str],
) -> None:
    seat, session = seated()
    await given(seat, "disk all hang", "nodes", "yes")
    assert session.submitted == []
    assert (
        f"{validate_command('disk all hang', build_roster(seat.store.view)).consequence.rpartition('. ')[2]}\n"
        "Type 'yes' to confirm" in capsys.readouterr().out
    )
    await given(seat, "disk all hang", "yes")
    assert session.submitted == ["disk n1,n2,n3,n4,n5 hang"]


async def test_data_loss_needs_the_name_typed_out() -> None:
    seat, session = seated()
    await given(seat, "wipe n1", "yes")
    assert session.submitted == []
    await given(seat, "wipe n1", "n1")
    assert session.submitted == ["wipe n1"]


async def test_piped_commands_run_without_confirmation() -> None:
    seat, session = seated(interactive=False)
    await given(seat, "disk all hang", "heal")
    assert session.submitted == ["disk n1,n2,n3,n4,n5 hang", "heal"]


@pytest.mark.parametrize(
    ("line", "ok", "code"), [("heal", True, GOOD), ("heal 7", False, UNKNOWN), ("hael everything", False, USAGE)]
)
async def test_piped_script_exits_after_its_last_response_with_its_status(line: str, ok: bool, code: int) -> None:
    seat, session = seated(interactive=False)
    await given(seat, line)
    seat.handle_eof()
    if session.submitted:
        assert not seat.finished.is_set()
        session.emit(CommandDone(views.NOW, session.name, 1, line, ok, "none is in force"))
        session.end()
        await seat.receive_events()
    assert seat.finished.is_set()
    assert seat.exit_code() == code


async def test_observer_can_query_but_not_send_commands(capsys: pytest.CaptureFixture[str]) -> None:
    seat, session = seated(observer=True)
    await given(seat, "crash n1", "n3")
    assert session.submitted == []
    assert capsys.readouterr().out.splitlines() == [
        "Error: this client is a read-only observer. Type 'help' to list commands.",
        "n3 is the leader in term 8 and has committed up to entry 1204.",
    ]


async def test_phi_query_is_answered_locally(capsys: pytest.CaptureFixture[str]) -> None:
    seat, session = seated()
    await given(seat, "PHI  n9")
    assert session.submitted == []
    assert capsys.readouterr().out.startswith("Error: unknown node 'n9'.")


async def test_stopping_the_lab_needs_two_consecutive_quits() -> None:
    seat, _ = seated()
    await given(seat, "quit", "nodes", "quit")
    assert not seat.finished.is_set()
    await given(seat, "quit")
    assert seat.finished.is_set()
    assert seat.exit_code() == GOOD


async def test_ctrl_c_leaves_as_quit_does_and_counts_as_an_interrupt() -> None:
    seat, _ = seated()
    seat.handle_interrupt()
    assert not seat.finished.is_set()
    seat.handle_interrupt()
    assert seat.finished.is_set()
    assert seat.exit_code() == INTERRUPTED


async def test_exit_code_is_the_checkers_verdict() -> None:
    seat, session = seated(views.violated_check())
    session.emit(LabClosed(views.NOW, True, "the last operator left"))
    session.end()
    await seat.receive_events()
    assert seat.finished.is_set()
    assert seat.exit_code() == VIOLATION


async def test_lost_connection_is_an_environment_failure(capsys: pytest.CaptureFixture[str]) -> None:
    from cluster.lab.session.live import LostSupervisor

    seat, session = seated()
    session.end(LostSupervisor("the supervisor is gone"))
    await seat.receive_events()
    assert seat.exit_code() == ENVIRONMENT
    assert ": the supervisor is gone." in capsys.readouterr().out
