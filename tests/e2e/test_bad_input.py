"""Invalid arguments, files and environments produce a one-line error and the right exit code."""

import asyncio
import json
import os
import re
import socket
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import pytest

from cluster.core.errors import EnvironmentFailed
from cluster.lab.session.journal import CURRENT_HEADER, Journal
from cluster.telemetry.events import SupervisorTick
from cluster.telemetry.specs import LabSpec
from scenarios.catalog import load_incident
from scenarios.talks.live import open_performance
from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import recording_path
from scenarios.verdict.verdicts import compute_verdict, write_verdict
from tests.cluster.lab.supervisor.labs import Labs
from tests.e2e.cli_process import environment, faultline
from tests.e2e.small_disk import SmallDisk
from tests.linux import needs_linux
from tests.scenarios.run_dirs import ORDERS, charged, stale_lock_run
from tests.tui.sample_raft_gossip import ZERO, lab
from tui.cli import run
from tui.cli.incident.talk_rehearsal import rehearse_talk
from tui.cli.own.examples import EXAMPLES_DIR

pytestmark = pytest.mark.exhaustive

VIOLATION, USAGE, UNKNOWN, ENVIRONMENT = 1, 2, 3, 4
LIVE = ("live", "--headless", "-n", "1", "--for", "0.1s")
OWN_OPTIONS = ("--headless", "--json", "-w", "echo", "-n", "1", "--for", "1s", "--rate", "100")
WRITING_NODE = """
import json, os, sys
init = json.loads(sys.stdin.readline())
body = {"type": "init_ok", "in_reply_to": init["body"]["msg_id"]}
print(json.dumps({"src": init["dest"], "dest": init["src"], "body": body}), flush=True)
for line in sys.stdin:
    with open(os.path.join(os.environ["FAULTLINE_DATA"], "log"), "ab") as log:
        log.write(bytes(500_000))
"""

Cli = Callable[..., subprocess.CompletedProcess[str]]


def assert_rejected(done: subprocess.CompletedProcess[str], code: int, *expected: str) -> None:
    """Assert the exit code, an empty standard output, and one line on standard error that contains `expected`."""
    assert done.returncode == code, done.stderr
    assert done.stdout == ""
    assert len(done.stderr.splitlines()) == 1, done.stderr
    for words in expected:
        assert words in done.stderr


def no_run_dir_left(runtime: Path) -> bool:
    """Return whether no run directory is left."""
    return not list((runtime / "faultline").iterdir())


@pytest.fixture(params=["in-process", pytest.param("subprocess", marks=pytest.mark.slow)])
def cli(request: pytest.FixtureRequest, runtime: Path, capsys: pytest.CaptureFixture[str]) -> Cli:
    """Return a function that runs a command which starts no lab. Only the slow tier pays for a subprocess."""

    def run_command(*arguments: str) -> subprocess.CompletedProcess[str]:
        if request.param == "subprocess":
            return faultline(runtime, *arguments)
        code = run(list(arguments))
        return subprocess.CompletedProcess(arguments, code, *capsys.readouterr())

    return run_command


# ---- the command line -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["lvie"], "unknown command 'lvie' (did you mean 'live'?)"),
        (["live", "--nods", "3"], "No such option '--nods'. (Did you mean"),
        (["live", "-n", "x"], "'x' is not a valid integer"),
        (["live", "-n", "101"], "101 is not in the range 1<=x<=100"),
        (["live", "--profile", "lann"], "unknown profile 'lann' (did you mean 'lan'?)"),
        (["live", "--break", "ack_before_fsnc"], "unknown bug 'ack_before_fsnc' (did you mean 'ack_before_fsync'?)"),
        (["sim", "--break", "none"], "choose from ack_before_fsync, append_without_prev_check, "),
        (["sim", "--seeds", "9..3"], "range of seeds such as 0..1999, got '9..3'"),
        (["sim", "--jobs", "0"], "0 is not in the range 1<=x<=1024"),
        (["sim", "--faults", "crsh"], "unknown fault kind 'crsh' (did you mean 'crash'?)"),
        (["live", "--for", "10s"], "--for and --json require --headless"),
        (["live", "--headless", "--for", "-1s"], "expected a duration such as 10s or 500ms, got '-1s'"),
        (["live", "--headless", "--voters", "9", "-n", "3"], "voter count 9"),
        (["live", "--rate", "nan", "--headless"], "--rate"),
        (["live", "--seed", str(2**64)], f"{2**64} is not in the range"),
        (["live", "here"], "unexpected extra argument (here)"),
        (["export"], "Missing argument 'FILE'"),
        (["completion", "nosh"], "'nosh' is not one of"),
    ],
    ids=lambda value: " ".join(value) if isinstance(value, list) else "",
)
def test_invalid_arguments_are_rejected_in_one_line(cli: Cli, arguments: list[str], expected: str) -> None:
    assert_rejected(cli(*arguments), USAGE, expected)


@pytest.mark.parametrize("descriptor", [1, 2])
def test_closed_stdout_or_stderr_does_not_crash(runtime: Path, descriptor: int) -> None:
    done = subprocess.run(
        [sys.executable, "-P", "-m", "tui", "doctor"],
        capture_output=True,
        env=environment(runtime),
        check=False,
        preexec_fn=lambda: os.close(descriptor),
    )
    assert done.returncode in (0, ENVIRONMENT)
    assert b"Traceback" not in done.stderr


@needs_linux
def test_full_stdout_is_reported_once(runtime: Path) -> None:
    with Path("/dev/full").open("wb") as full:
        done = subprocess.run(
            [sys.executable, "-P", "-m", "tui", "doctor"],
            stdout=full,
            stderr=subprocess.PIPE,
            env=environment(runtime),
            check=False,
        )
    assert done.returncode == ENVIRONMENT
    assert re.fullmatch(
        r"faultline: standard output: No space left on device( \(the exit code would have been 0\))?\n",
        done.stderr.decode(),
    )


# ---- scripts --------------------------------------------------------------------------------------------------------


def test_every_script_error_is_reported_with_its_position(cli: Cli, runtime: Path) -> None:
    script = runtime / "drill.txt"
    script.write_text("at 1 crash leadr\nat 2 pause n1 2s\nat 3 paus n1\nat x heal\n")
    done = cli(*LIVE, "--script", str(script))
    assert done.returncode == USAGE
    places = [line.split(": ")[1] for line in done.stderr.splitlines()]
    assert places == [f"{script}:1:12", f"{script}:3:6", f"{script}:4:4"]
    assert "did you mean 'leader'?" in done.stderr
    assert "did you mean 'pause'?" in done.stderr


def test_invalid_utf8_on_stdin_is_reported_with_its_line(runtime: Path) -> None:
    done = faultline(runtime, *LIVE, "--script", "-", stdin=b"at 1 heal\n\xff\xfe\n")
    assert_rejected(done, USAGE, "standard input:2: not UTF-8 text (byte 0xff)")


@pytest.mark.parametrize(
    ("name", "expected"),
    [("/dev/zero", "not a regular file"), ("/tmp", "Is a directory"), ("/no", "No such file")],
)
def test_unreadable_script_is_rejected(cli: Cli, name: str, expected: str) -> None:
    assert_rejected(cli(*LIVE, "--script", name), USAGE, name, expected)


@pytest.mark.processes
def test_rejected_script_line_is_reported_and_the_run_continues(runtime: Path) -> None:
    done = faultline(runtime, *LIVE, "--script", "-", stdin=b"at 0 restart n1\nat 0 put a b\n")
    assert done.returncode == UNKNOWN
    assert "restart n1: n1 is not down" in done.stdout
    assert "shutdown   clean" in done.stdout


@pytest.mark.processes
@pytest.mark.parametrize("at_s", ["0.6", "1"])
def test_lab_frozen_at_the_end_is_still_checked(runtime: Path, at_s: str) -> None:
    done = faultline(
        runtime, "live", "--headless", "-n", "3", "--for", "1s", "--script", "-", stdin=f"at {at_s} freeze\n".encode()
    )
    assert done.returncode == 0, done.stderr
    assert "frozen at the end of the run" in done.stderr
    assert "none lost" in done.stdout


# ---- recordings -----------------------------------------------------------------------------------------------------


@pytest.fixture
def recording(runtime: Path) -> Path:
    """Write a recording of four frames with one event each."""
    path = runtime / "whole.flt"
    journal = Journal(str(path), print)
    for event in (lab(3, 3), *(SupervisorTick(ZERO + beat, 0) for beat in range(3))):
        journal.write(event)
        journal.flush()
    journal.close()
    return path


def test_truncated_recording_is_read_up_to_the_truncation(cli: Cli, recording: Path) -> None:
    recording.write_bytes(recording.read_bytes()[:-3])
    done = cli("export", str(recording))
    assert done.returncode == 0
    assert len(done.stdout.splitlines()) == 3
    assert f"{recording}: recording is truncated within a frame at offset" in done.stderr


def test_damaged_recording_frames_are_skipped(cli: Cli, recording: Path) -> None:
    recording.write_bytes(recording.read_bytes() + b"\x00\x00\x00\x05hello" + b"\xffgarbage")
    done = cli("export", str(recording))
    assert done.returncode == 0
    assert len(done.stdout.splitlines()) == 4
    end = recording.stat().st_size - 8
    assert (
        f"{recording}: damaged frames skipped: 1, the first at offset {end - 9}; recording is damaged at offset {end}"
        in done.stderr
    )


@pytest.mark.parametrize("command", ["export", "replay"])
@pytest.mark.parametrize(
    ("content", "expected"),
    [
        (b"", "is not a recording"),
        (b"\x7fELF", "is not a recording"),
        (CURRENT_HEADER.replace(b"1", b"7"), "recording version 7 (this faultline reads up to 1)"),
        (CURRENT_HEADER, "contains no events"),
        (CURRENT_HEADER + b"\xff\xff\xff\xff", "damaged at offset"),
    ],
    ids=["empty", "program", "version", "head", "length"],
)
def test_invalid_recording_is_rejected(cli: Cli, runtime: Path, command: str, content: bytes, expected: str) -> None:
    path = runtime / "x.flt"
    path.write_bytes(content)
    assert_rejected(cli(command, str(path)), USAGE, str(path), expected)


@pytest.mark.parametrize(("command", "expected"), [("export", "is a directory"), ("replay", "is not a run directory")])
def test_directory_is_rejected_as_recording(cli: Cli, runtime: Path, command: str, expected: str) -> None:
    """`replay` accepts the run directory of an incident, but no other directory."""
    assert_rejected(cli(command, str(runtime)), USAGE, str(runtime), expected)


# ---- the machine ----------------------------------------------------------------------------------------------------


def test_port_in_use_is_reported(runtime: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert_rejected(faultline(runtime, *LIVE, "--port", str(port)), ENVIRONMENT, f"port {port} is in use")


@pytest.mark.parametrize(
    ("arguments", "expected"),
    [
        (["--data", "/proc/x"], "cannot use /proc/x for data"),
        (["--record", "/proc/x"], "cannot write /proc/x"),
        (["--record", "/dev/null/x"], "cannot write /dev/null/x: Not a directory"),
    ],
)
def test_unwritable_path_is_reported(runtime: Path, arguments: list[str], expected: str) -> None:
    assert_rejected(faultline(runtime, *LIVE, *arguments), ENVIRONMENT, expected)
    assert no_run_dir_left(runtime)


@pytest.mark.parametrize(
    "where", [{"XDG_RUNTIME_DIR": "/proc"}, {"XDG_RUNTIME_DIR": "", "TMPDIR": "/proc"}], ids=["xdg", "tmpdir"]
)
def test_unusable_runtime_directory_is_skipped(runtime: Path, where: dict[str, str]) -> None:
    """Ignore the exit code: a run of 0.1 s may have too few operations to check."""
    done = faultline(runtime, *LIVE, **where)
    assert re.search(r"leaders +n1", done.stdout), done.stderr
    assert re.search(r"shutdown +clean", done.stdout), done.stderr


@pytest.mark.processes
@needs_linux
def test_full_disk_stops_the_recording_but_not_the_lab(runtime: Path) -> None:
    done = faultline(runtime, "live", "--headless", "-n", "1", "--for", "1s", "--record", "/dev/full")
    assert (done.returncode, done.stderr) == (0, "faultline: recording /dev/full stopped: No space left on device\n")
    assert "recording /dev/full stopped: No space left on device" in done.stdout
    assert "shutdown   clean" in done.stdout


@pytest.mark.processes
@needs_linux
def test_own_warns_about_an_incomplete_recording_without_failing_strict(runtime: Path) -> None:
    arguments = ("own", str(EXAMPLES_DIR / "echo.py"), *OWN_OPTIONS, "--strict", "--record", "/dev/full")
    done = faultline(runtime, *arguments)
    assert done.returncode == 0, done.stderr
    report = json.loads(done.stdout)
    assert [(warning["code"], warning["text"]) for warning in report["warnings"]] == [
        ("incomplete_file", "recording /dev/full stopped: No space left on device")
    ]
    text = faultline(runtime, *(argument for argument in arguments if argument != "--json")).stdout
    assert text.rstrip().endswith("PASS (with warnings)")


@pytest.mark.processes
@pytest.mark.parametrize("command", ["own", "sim"])
def test_program_that_exits_on_a_full_disk_is_no_violation(runtime: Path, small_disk: SmallDisk, command: str) -> None:
    program = runtime / "writer.py"
    program.write_text(WRITING_NODE)
    small_disk.path.chmod(0o700)
    options = OWN_OPTIONS if command == "own" else ("-w", "echo", "-n", "1", "--seeds", "1", "--out", str(runtime))
    disk = str(small_disk.path)
    done = faultline(runtime, command, sys.executable, str(program), *options, TMPDIR=disk, XDG_RUNTIME_DIR=disk)
    assert done.returncode == ENVIRONMENT
    assert f"no space left for the nodes' data in {disk}" in done.stderr


@pytest.mark.processes
@needs_linux
def test_rehearsal_on_a_full_disk_keeps_the_previous_recording(runtime: Path) -> None:
    talk = runtime / "talk.toml"
    talk.write_text('title = "Short"\nnodes = 3\n[[step]]\ncaption = "{leader} leads."\n')
    previous = recording_path(load_talk(str(talk)), runtime)
    previous.parent.mkdir()
    previous.write_text("previous")

    def open_on_full_disk(talk, record):
        Path(record).symlink_to("/dev/full")
        return open_performance(talk, record)

    with (
        mock.patch("tui.cli.incident.talk_rehearsal.open_performance", open_on_full_disk),
        pytest.raises(EnvironmentFailed, match=r"cannot save the rehearsal: .* No space left on device"),
    ):
        rehearse_talk(load_talk(str(talk)), runtime)
    assert list(previous.parent.iterdir()) == [previous]
    assert previous.read_text() == "previous"


@pytest.mark.processes
def test_node_reports_full_data_disk(runtime: Path, small_disk: SmallDisk) -> None:
    done = faultline(runtime, "live", "--headless", "-n", "3", "--for", "1s", "--data", str(small_disk.path / "data"))
    assert done.returncode == ENVIRONMENT
    assert re.fullmatch(rf"faultline: n\d exited: {small_disk.path}/data/n\d: No space left on device\n", done.stderr)
    assert no_run_dir_left(runtime)


@pytest.mark.processes
async def test_files_of_a_running_lab_cannot_be_reused(runtime: Path, labs: Labs) -> None:
    recording, data = runtime / "a.flt", runtime / "data"
    await labs.open(LabSpec(nodes=1, record=str(recording), data_dir=str(data)), stand=False)
    second = await asyncio.to_thread(faultline, runtime, *LIVE, "--record", str(recording))
    assert_rejected(second, USAGE, f"{recording} is in use by a running lab")
    second = await asyncio.to_thread(faultline, runtime, *LIVE, "--data", str(data))
    assert_rejected(second, ENVIRONMENT, f"{data} is in use by a running lab")
    assert no_run_dir_left(runtime)


def test_sweep_reports_violation_when_repro_cannot_be_written(runtime: Path, small_disk: SmallDisk) -> None:
    repro = small_disk.path / "repro-apply_before_commit-0.json"
    repro.write_text("of before")
    small_disk.fill()
    done = faultline(
        runtime, "sim", "--json", "--break", "apply_before_commit", "--seeds", "0", "--out", str(small_disk.path)
    )
    assert done.returncode == VIOLATION
    assert done.stderr == f"faultline: {repro}: No space left on device\n"
    (found,) = json.loads(done.stdout)["violations"]
    assert (found["seed"], found["repro"]) == (0, "")
    assert repro.read_text() == "of before"
    assert {path.name for path in small_disk.path.iterdir()} == {"rest", repro.name}


@pytest.mark.parametrize("arguments", [["live"], []], ids=["live", "default"])
def test_dashboard_without_terminal_is_rejected(runtime: Path, arguments: list[str]) -> None:
    assert_rejected(faultline(runtime, *arguments), ENVIRONMENT, "the dashboard needs a terminal")


# ---- output encodings -----------------------------------------------------------------------------------------------


@pytest.mark.parametrize("encoding", [pytest.param("ascii", marks=pytest.mark.slow), "latin-1"])
def test_json_escapes_characters_missing_from_the_output_encoding(runtime: Path, encoding: str) -> None:
    plain, poor = (
        subprocess.run(
            [sys.executable, "-P", "-m", "tui", "incidents", "--json"],
            capture_output=True,
            env=environment(runtime) | {"PYTHONIOENCODING": by},
            check=False,
        )
        for by in ("utf-8", encoding)
    )
    assert (plain.returncode, poor.returncode, poor.stderr) == (0, 0, b"")
    assert plain.stdout.decode() != poor.stdout.decode(encoding)
    assert json.loads(plain.stdout) == json.loads(poor.stdout.decode(encoding))


def test_non_utf8_path_is_rejected_in_json_and_escaped_in_text(runtime: Path) -> None:
    made = stale_lock_run(runtime / "even", [charged(order, "w2") for order in ORDERS])
    write_verdict(made, compute_verdict(load_incident("stale-lock-holder"), made, 1.0))
    odd = str(made.rename(runtime / "odd\udcff"))
    assert_rejected(faultline(runtime, "verify", odd, "--json"), USAGE, "odd\\udcff' is not valid UTF-8")
    assert faultline(runtime, "verify", odd).stdout.splitlines()[-1].endswith("odd\\udcff")
