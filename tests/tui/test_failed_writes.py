"""A write that fails halfway is reported with the file's name, and leaves every file as it was."""

import errno
import json
import os
import resource
from contextlib import contextmanager
from unittest import mock

import pytest

from cluster.clock.lab_clock import create_clock_page
from cluster.core.errors import EnvironmentFailed
from cluster.lab.supervisor.data_dir import write_membership
from cluster.lab.supervisor.event_hub import EventHub
from cluster.lab.supervisor.output_files import OutputFiles
from cluster.lab.supervisor.shutdown import end_lab
from cluster.reports.skips import INCOMPLETE_FILE, RunWarning, list_file_warnings
from cluster.telemetry.events import CommandDone, LabClosed
from cluster.telemetry.specs import LabSpec
from cluster.text.output_files import write_atomically
from requirements import bootstrap
from scenarios import record_writer
from scenarios.backends.redis.embedded import configure_server
from scenarios.packs.scaffold import create_incident
from tui.cli.drill.output import ResultSink
from tui.cli.own.examples import copy_examples
from tui.modes.drill.run import DrillRun
from tui.shell.config import CHOICES_FILE_NAME, save_choice
from tui.terminal.clipboard import SAVED_COPY_NAME, Clipboard
from tui.tools.bench.suites.check import _check_in_subprocess

REASON = os.strerror(errno.EFBIG)
WRITERS = {
    "export": lambda folder: write_atomically(folder / "old.json", b"new content"),
    "record": lambda folder: record_writer.write_atomically(folder / "old.json", b"new content"),
    "membership": lambda folder: write_membership(folder, LabSpec(nodes=1), ("n1",)),
    "redis": lambda folder: configure_server(folder, 1, program="redis-server"),
    "examples": copy_examples,
    "new": lambda folder: create_incident(folder, "mine"),
}


@contextmanager
def failing_writes():
    limits = resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (4, limits[1]))
    try:
        with mock.patch("sys.dont_write_bytecode", True):  # a lazy import would leave a truncated file
            yield
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)


@contextmanager
def unchanged_by_failing_writes(folder, old_file="old.json", content='{"theme": "old"}'):
    (folder / old_file).write_text(content)
    with failing_writes():
        yield
    assert {path.name: path.read_text() for path in folder.iterdir()} == {old_file: content}


@pytest.mark.parametrize("writer", WRITERS)
def test_error_names_the_file(writer, tmp_path):
    with unchanged_by_failing_writes(tmp_path), pytest.raises((OSError, EnvironmentFailed), match=REASON) as raised:
        WRITERS[writer](tmp_path)
    assert f"{tmp_path}/" in str(raised.value)


def test_postmortem_can_be_written_after_a_failed_attempt(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("tui.modes.drill.run.render_postmortem", lambda *_: "# Postmortem")
    drill = mock.Mock(**{"last_saved.at_s": 0, "_options.spec.slug": "mine"})
    with unchanged_by_failing_writes(tmp_path), pytest.raises(OSError, match="postmortem-mine"):
        DrillRun.write_post_mortem(drill)
    assert (tmp_path / DrillRun.write_post_mortem(drill)).read_text() == "# Postmortem"
    assert DrillRun.write_post_mortem(drill).endswith(".2.md")  # the first may have been edited


def test_drill_result_leaves_no_partial_backup(tmp_path, monkeypatch):
    result = {"format": 1, "at_s": 0.0, "blind": False}
    monkeypatch.setattr("tui.cli.drill.output.build_drill_json", lambda _: result)
    sink = ResultSink(str(tmp_path / "old.json"))
    with unchanged_by_failing_writes(tmp_path, content=json.dumps(result)):
        sink.add(mock.Mock())
    assert sink.notices == []
    assert REASON in sink.errors[0]


def test_setting_is_not_reported_as_saved(tmp_path):
    with unchanged_by_failing_writes(tmp_path, CHOICES_FILE_NAME):
        message = save_choice(mock.Mock(values={}), tmp_path, "theme", "new")
    assert message.endswith(f"cannot save it in {tmp_path / CHOICES_FILE_NAME}: {REASON}")


def test_copied_text_is_not_reported_as_saved(tmp_path):
    dashboard = mock.Mock()
    with unchanged_by_failing_writes(tmp_path, SAVED_COPY_NAME):
        Clipboard(dashboard, tmp_path).copy("new content")
    assert SAVED_COPY_NAME not in dashboard.show_toast.call_args.args[0]


async def test_failure_to_record_the_last_event_is_reported_before_the_lab_closes(tmp_path):
    path = tmp_path / "run.flt"
    files = OutputFiles(LabSpec(record=str(path)), mock.Mock(path=tmp_path))
    hub = EventHub()
    events = []
    hub.listen(events.append)
    lab = mock.MagicMock(event_hub=hub, stop_gracefully=mock.AsyncMock(), **{"fault_table.frozen": False})
    with failing_writes():
        await end_lab(lab, mock.AsyncMock(), mock.Mock(), mock.AsyncMock(), files, "finished")
    assert [type(event) for event in events] == [CommandDone, LabClosed]
    assert list_file_warnings(hub.view) == [RunWarning(INCOMPLETE_FILE, f"recording {path} stopped: {REASON}")]


def test_setup_does_not_blame_the_venv_module_for_a_full_disk(tmp_path, monkeypatch):
    failure = mock.Mock(returncode=1, stderr="Error: [Errno 28] No space left on device")
    monkeypatch.setattr(bootstrap.subprocess, "run", mock.Mock(return_value=failure))
    with pytest.raises(bootstrap.BootstrapError, match="the disk is full"):
        bootstrap.create(bootstrap.Environment("runtime", tmp_path))


def test_error_names_the_clock_file(tmp_path):
    with failing_writes(), pytest.raises(OSError, match=f"{REASON}.*/clock"):
        create_clock_page(str(tmp_path / "clock"))


@pytest.mark.exhaustive
def test_benchmark_reports_a_check_that_wrote_nothing(tmp_path):
    with pytest.raises(EnvironmentFailed, match="no complete report"):
        _check_in_subprocess(tmp_path / "missing.edn")
