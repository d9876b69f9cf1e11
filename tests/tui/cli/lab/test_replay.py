"""`faultline replay` with recordings and repros."""

import json
from pathlib import Path

import msgspec
import pytest

from cluster.core.errors import UsageError
from cluster.sim.repros.repro import build_repro, encode_repro
from cluster.sim.run import run
from cluster.sim.setup import Setup
from tui.cli import run as run_command
from tui.cli.lab.replay import open_playback

pytestmark = pytest.mark.exhaustive

DRILL = str(Path(__file__).parents[2] / "golden" / "drill.flt")
FAILING = Setup(seed=0, injected_bugs=("apply_before_commit",), steps=2_000)


async def test_a_repro_is_a_recording_that_ends_with_its_violation(tmp_path: Path) -> None:
    outcome = run(FAILING)
    file = tmp_path / "repro.json"
    file.write_bytes(encode_repro(build_repro(outcome)))
    playback = open_playback(str(file))
    assert playback.damage_warning == ""
    assert playback.initial.lab is not None
    assert playback.initial.lab.injected_bugs == FAILING.injected_bugs
    view = playback.seek(playback.length_us)
    await playback.close()
    assert outcome.violation is not None
    assert view.checks[outcome.violation.check_name].evidence == outcome.violation.evidence
    assert playback.length_us == outcome.virtual_us


async def test_diverged_repro_opens_with_a_warning(tmp_path: Path) -> None:
    repro = msgspec.structs.replace(build_repro(run(FAILING)), trace_hash="0" * 32)
    file = tmp_path / "repro.json"
    file.write_bytes(encode_repro(repro))
    playback = open_playback(str(file))
    await playback.close()
    assert "showing the stored recording" in playback.damage_warning


@pytest.mark.parametrize(
    ("data", "words"), [(b"", "not a recording"), (b"{}", "not a faultline repro"), (b"[1]", "not a recording")]
)
def test_unrecognized_file_is_rejected(tmp_path: Path, data: bytes, words: str) -> None:
    file = tmp_path / "file"
    file.write_bytes(data)
    with pytest.raises(UsageError, match=words):
        open_playback(str(file))


def test_unreadable_file_is_rejected(tmp_path: Path) -> None:
    with pytest.raises(UsageError, match="cannot read"):
        open_playback(str(tmp_path / "missing"))


def test_chapters_are_listed_without_the_dashboard(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_command(["replay", DRILL, "--chapters", "--json"]) == 0
    found = json.loads(capsys.readouterr().out)
    assert found["chapters"][1]["said"][0] == "partition n1,n2 | rest"
    assert run_command(["replay", DRILL, "--chapters"]) == 0
    lines = capsys.readouterr().out.splitlines()
    assert len(lines) == len(found["chapters"])
    assert lines[4] == "  5  00:07.8  n1 is killed"
    part = tmp_path / "part.flt"
    part.write_bytes(Path(DRILL).read_bytes()[:100_000])
    assert run_command(["replay", str(part), "--chapters"]) == 0
    assert "playback stops there" in capsys.readouterr().err, "what is missing is said"


def test_json_requires_chapters(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run_command(["replay", DRILL, "--json"]) == 2
    assert run_command(["replay", str(tmp_path), "--chapters"]) == 2
    assert "--chapters needs a recording" in capsys.readouterr().err


def test_lines_prints_timestamped_sentences(capsys: pytest.CaptureFixture[str]) -> None:
    assert run_command(["replay", DRILL, "--lines"]) == 0
    told = capsys.readouterr().out
    assert told.replace("\n", "").isprintable()
    assert told.isascii()
    assert "seconds: Fault 1: partition n1, n2 from n3, n4, n5" in told
    assert "seconds: Network partition. " in told
