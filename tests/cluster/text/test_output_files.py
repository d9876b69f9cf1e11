"""The writer replaces only its own kind of output, atomically and privately."""

import json
import os
import signal
import stat
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

import pytest

from cluster.core.errors import UsageError
from cluster.runtime.platform.files import open_unnamed_file
from cluster.text.output_files import (
    SHARED_MODE,
    check_output,
    open_growing_output,
    save_output,
    write_new_file,
    write_output,
)
from cluster.text.output_marks import LOG_HEADER, OutputKind, identify_output, seal_output

RELEASED = Path(__file__).parents[2] / "released"
LOG = LOG_HEADER + b"new\n"
SEALED_LOG = seal_output(LOG)
PAGE = b'<!doctype html>\n<html lang="en">\n<meta charset="utf-8">\n<meta name="generator" content="faultline">old'
REPRO = b'{\n  "format": "faultline repro 15",\n  "evidence": "old"\n}\n'
SHIVIZ_HEADER = rb"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})" + b"\n\n"
# How the pages of 0.11.0 begin.
OLD_PAGES = [
    """<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'">
<title>shop.toml</title>
<style>
body { max-width: 1100px; margin: 2em auto; padding: 0 1em; font: 15px/1.45 system-ui, sans-serif; color: #1f2328; }
""",
    """<!doctype html>
<html lang="en">
  <head>
    <meta charset="utf-8">
    <meta http-equiv="Content-Security-Policy" content="default-src 'none'; base-uri 'none'; form-action 'none'">
    <meta name="viewport" content="width=device-width, initial-scale=1">
    <title>Instant replay</title>
    <style>/* screen.js sets the two colours and the cell size from each frame. */
""",
]


@pytest.fixture(params=["unnamed", "named"])
def folder(request, tmp_path, monkeypatch):
    """Test with both kinds of temporary file, because macOS has only named ones."""
    if request.param == "named":
        monkeypatch.setattr("cluster.text.output_files.open_unnamed_file", lambda *_: None)
    umask = os.umask(0o022)
    yield tmp_path
    os.umask(umask)


@pytest.mark.parametrize("old", [None, b"", seal_output(LOG_HEADER + b"old\n")])
@pytest.mark.parametrize(("arguments", "mode"), [((), 0o600), ((SHARED_MODE,), 0o644)])
def test_output_replaces_an_empty_file_or_its_own(folder, old, arguments, mode):
    path = folder / "a.log"
    if old is not None:
        path.write_bytes(old)
    write_output(path, LOG, *arguments)
    assert list(folder.iterdir()) == [path]
    assert path.read_bytes() == SEALED_LOG
    assert stat.S_IMODE(path.stat().st_mode) == mode


@pytest.mark.parametrize("old", [b"mine\n" + LOG_HEADER, b'{"format": "faultline repro 5"}'])
def test_output_keeps_a_foreign_file_and_another_kind_behind_a_link(folder, old):
    (folder / "target").write_bytes(old)
    link = folder / "a.log"
    link.symlink_to("target")
    with pytest.raises(UsageError, match=r"--log: .*a\.log is not faultline's log; remove it"):
        check_output("--log", str(link), OutputKind.LOG)
    with pytest.raises(UsageError, match=r"a\.log is not faultline's log"):
        write_output(link, LOG)
    assert [save_output(link, LOG), save_output(link, LOG)] == [folder / "a.2.log"] * 2
    assert link.read_bytes() == old


@pytest.mark.parametrize(
    "edit", [lambda data: data + b"<p>mine", lambda data: data.replace(b"old", b"my"), lambda data: data[:-20]]
)
@pytest.mark.parametrize("content", [PAGE, REPRO, LOG_HEADER + b"old\n"])
def test_edited_output_is_kept(tmp_path, edit, content):
    path = tmp_path / "a.out"
    assert [save_output(path, content), save_output(path, content)] == [path, path]
    edited = edit(path.read_bytes())
    path.write_bytes(edited)
    assert save_output(path, content) == tmp_path / "a.2.out"
    assert path.read_bytes() == edited


def test_sealed_repro_is_json():
    assert list(json.loads(seal_output(REPRO))) == ["format", "evidence", "faultline checksum"]


def test_interrupted_growing_output_is_sealed(tmp_path):
    path = save_output(tmp_path / "a.log", LOG_HEADER)
    with suppress(KeyboardInterrupt), open_growing_output(path, LOG_HEADER) as file:
        file.write(b"new\n")
        assert path.read_bytes() == LOG
        raise KeyboardInterrupt
    assert path.read_bytes() == SEALED_LOG


def test_empty_export_is_replaced(tmp_path):
    assert {save_output(tmp_path / "a.log", SHIVIZ_HEADER) for _ in range(2)} == {tmp_path / "a.log"}


def test_new_file_replaces_nothing(folder):
    write_new_file(folder / "a", b"first")
    with pytest.raises(FileExistsError):
        write_new_file(folder / "a", b"second")
    assert [path.read_bytes() for path in folder.iterdir()] == [b"first"]


def test_pipe_takes_any_output(tmp_path):
    pipe = tmp_path / "pipe"
    os.mkfifo(pipe)
    with open(os.open(pipe, os.O_RDWR | os.O_NONBLOCK), "rb", 0) as reader:
        check_output("--log", str(pipe), OutputKind.LOG)
        assert save_output(pipe, LOG) == pipe
        assert reader.read() == SEALED_LOG


def test_redirected_standard_output_takes_any_output(capfdbinary):
    os.write(1, b"report\n")
    check_output("--log", "/dev/stdout", OutputKind.LOG)
    write_output("/dev/stdout", LOG)
    os.write(1, b"verdict\n")
    assert capfdbinary.readouterr().out == b"report\n" + SEALED_LOG + b"verdict\n"


@pytest.mark.exhaustive
def test_process_killed_in_a_write_leaves_only_the_old_file(tmp_path):
    descriptor = open_unnamed_file(tmp_path, 0o600)
    if descriptor is None:
        pytest.skip("this system has no unnamed files")
    os.close(descriptor)
    path = tmp_path / "a.log"
    path.write_bytes(SEALED_LOG)
    program = f"""
import resource, signal
from cluster.text.output_files import write_output
signal.signal(signal.SIGXFSZ, signal.SIG_DFL)  # like SIGKILL, it lets no cleanup run
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
resource.setrlimit(resource.RLIMIT_FSIZE, (100, 100))
write_output({str(path)!r}, {LOG!r} * 100)
"""
    done = subprocess.run([sys.executable, "-B", "-c", program], cwd=RELEASED.parents[1], check=False)
    assert done.returncode == -signal.SIGXFSZ
    assert [each.read_bytes() for each in tmp_path.iterdir()] == [SEALED_LOG]


@pytest.mark.parametrize(
    ("pattern", "kind"),
    [
        ("repro-*.json", OutputKind.REPRO),
        ("*.flt", OutputKind.RECORDING),
        ("drill-*.json", OutputKind.DRILL_RESULT),
        ("effects-*.json", OutputKind.EFFECTS),
        ("*.toml", None),
        ("*.log", None),
    ],
)
def test_files_of_earlier_releases_are_recognized(pattern, kind):
    assert {identify_output(path.read_bytes()) for path in RELEASED.glob(f"*/{pattern}")} == {kind}


@pytest.mark.parametrize("page", OLD_PAGES)
def test_page_without_a_generator_is_recognized_by_its_style(page):
    assert identify_output(page.encode()) is OutputKind.PAGE
    assert identify_output(page.partition("<style>")[0].encode()) is None


@pytest.mark.parametrize(
    "content",
    [
        b"sequenceDiagram\n    participant n1\n",
        SHIVIZ_HEADER + b'Initialization complete\nclient {"client": 1}\n',
        b'{"traceEvents": [{"ph": "M", "name": "process_name", "pid": 1000, "args": {"name": "mine"}}]}',
        b'<svg xmlns="http://www.w3.org/2000/svg" width="16" height="16"><title>faultline</title></svg>',
    ],
)
def test_diagram_of_another_tool_is_foreign(content):
    assert identify_output(content) is None
