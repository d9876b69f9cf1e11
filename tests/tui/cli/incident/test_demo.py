"""`faultline demo`: the playlist, rehearsals and option errors."""

import asyncio
import shutil
from collections.abc import AsyncIterator
from functools import partial
from pathlib import Path
from typing import ClassVar

import pytest

from cluster.text.output_files import write_output
from scenarios.catalog import load_incident, resolve_incident
from scenarios.records import RunParams
from scenarios.records.outcome import Outcome, ViolationSummary
from scenarios.watch.description import describe_run
from scenarios.watch.messages import START_WORKLOAD, RecordLines, RunFinished, RunUpdate
from scenarios.watch.request import RunRequest
from tui.browser.run_page.page import render_document
from tui.cli import run
from tui.cli.exits import ENVIRONMENT, GOOD, USAGE, VIOLATION
from tui.cli.incident.demo import PLAYLIST, build_playlist
from tui.cli.incident.rehearsal import RehearsalResult, format_rehearsal
from tui.modes.demo.recordings import find_shipped_pair


@pytest.fixture
def one_shipped_pair(tmp_path_factory, monkeypatch):
    """Leave every incident but stale-lock-holder without a recording, as a user's own incident is."""
    folder = tmp_path_factory.mktemp("recordings")
    for archive in find_shipped_pair("stale-lock-holder"):
        shutil.copy(archive, folder)
    monkeypatch.setattr("tui.modes.demo.recordings.FOLDER", folder)


def test_playlist_shows_start_times(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["demo", "--list", "--only", "2,election storm", "--minutes", "9", "--runs", str(tmp_path)]) == GOOD
    lines = capsys.readouterr().out.splitlines()
    entries = [line for line in lines if not line.startswith(8 * " ")]
    assert [line.split()[:2] for line in entries] == [["0:00", "stale-lock-holder"], ["4:30", "election-storm"]]
    assert all(line.endswith("not run yet; ships with a recording") for line in entries)
    demo = load_incident("stale-lock-holder").spec.demo
    assert demo is not None
    assert lines[1].strip() == demo.summary


def test_playlist_has_the_prompts_and_references(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["demo", "--list", "--only", "stale-lock-holder", "--runs", str(tmp_path)]) == GOOD
    question, fix, *notes = map(str.strip, capsys.readouterr().out.splitlines()[2:])
    assert question == "Ask the audience: How many customers are charged twice? Answer d: all ten"
    assert fix == "After the broken run, ask: Which change fixes the failure? Answer d: Enable fencing tokens"
    assert any(line.startswith("See also: ") and "Kleppmann" in line for line in notes)
    assert notes[0].startswith("Not a (Increase the lock TTL): A pause can outlast any TTL.")


@pytest.mark.usefixtures("one_shipped_pair")
def test_playlist_counts_the_incidents_without_any_recording(
    tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    assert run(["demo", "--list", "--only", "stale-lock-holder,retry-double-charge", "--runs", str(tmp_path)]) == GOOD
    assert capsys.readouterr().out.splitlines()[-1].startswith("Incidents not recorded: 1 of 2. Use --rehearse")


@pytest.mark.parametrize("minutes", [1, 4, 20, 23, 24, 39, 40, 500])
def test_playlist_fits_the_time_limit(minutes: int) -> None:
    stops, each_s = build_playlist((), minutes)
    assert len(stops) == min(max(1, minutes // 4), len(PLAYLIST))
    assert len(stops) * each_s <= minutes * 60
    assert [slug for slug in PLAYLIST if slug in stops] == [*stops]


def test_start_position_beyond_the_playlist_is_an_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["demo", "--at", "3", "--only", "2,4"]) == USAGE
    assert "--at 3 is out of range: the playlist ends at position 2" in capsys.readouterr().err


def test_unknown_incident_is_an_error(capsys: pytest.CaptureFixture[str]) -> None:
    assert run(["demo", "--list", "--only", "stale-lock-holdre"]) == USAGE
    assert "stale-lock-holder" in capsys.readouterr().err
    assert run(["demo", "--list", "--only", ","]) == USAGE
    assert "--only: expected" in capsys.readouterr().err


def test_demo_requires_a_terminal(capsys: pytest.CaptureFixture[str], tmp_path: Path) -> None:
    assert run(["demo", "--runs", str(tmp_path)]) == ENVIRONMENT
    assert "needs a terminal" in capsys.readouterr().err


class Acted:
    """A fake run client that is ready at once, waits for its cue, and ends with the verdict in `ends`."""

    ends: ClassVar[dict[str, str]] = {}

    def __init__(self, request: RunRequest) -> None:
        self._request = request
        self._told_to_go = asyncio.Event()

    @classmethod
    async def open(cls, request: RunRequest) -> Acted:
        return cls(request)

    def submit(self, text: str) -> int:
        assert text == START_WORKLOAD
        self._told_to_go.set()
        return 1

    async def updates(self) -> AsyncIterator[tuple[RunUpdate, ...]]:
        slug, variant = self._request.slug, self._request.options.variant
        card = load_incident(slug).spec
        yield (
            describe_run(card, RunParams(slug, variant, card.variant_settings(variant), 1, 1.0), Path("now"), []),
            _phase("waiting"),
        )
        await self._told_to_go.wait()
        verdict = self.ends.get(slug, "PASS" if variant == "canonical" else "FAIL")
        violations = ViolationSummary(card.verdict.min_violations if verdict == "FAIL" else 0, {}, ())
        yield (
            _phase("running"),
            RunFinished(
                Outcome(slug, variant, card.variant_settings(variant), 1, 1.0, verdict, violations, {}, {}, 1.0, "")
            ),
        )

    async def close(self) -> None:
        """Do nothing: there is no process to stop."""


def _phase(phase: str) -> RecordLines:
    return RecordLines("phases.jsonl", 1, ({"mono_ns": 1, "phase": phase},))


@pytest.mark.parametrize("field", ["error", "write_error"])
def test_rehearsal_that_cannot_be_saved_is_an_environment_failure(field, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("tui.modes.incidents.runs.RunSession", Acted)
    monkeypatch.setitem(globals(), "Outcome", partial(Outcome, **{field: "No space left on device"}))
    assert run(["demo", "--rehearse", "--only", "2", "--runs", str(tmp_path)]) == ENVIRONMENT
    assert "NOT READY No space left on device" in " ".join(capsys.readouterr().out.split())


@pytest.mark.exhaustive
def test_rehearsal_reports_readiness_and_fallbacks(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr("tui.modes.incidents.runs.RunSession", Acted)
    command = ["demo", "--rehearse", "--only", "2,4", "--runs", str(tmp_path)]
    assert run(command) == GOOD
    said = capsys.readouterr().out
    assert said.count("  ready") == 2
    assert "NOT READY" not in said

    monkeypatch.setattr(Acted, "ends", {"stale-lock-holder": "VACUOUS"})
    assert run(command) == VIOLATION
    lines = capsys.readouterr().out.splitlines()
    assert lines[0].startswith("stale-lock-holder          broken VACUOUS, fixed VACUOUS")
    assert lines[0].endswith("NOT READY")
    assert "the demo replays the runs recorded" in lines[1]
    assert lines[-1] == "to skip the failed incidents: faultline demo --only election-storm"

    monkeypatch.setattr("tui.modes.demo.recordings.FOLDER", tmp_path)
    assert run(command) == VIOLATION
    assert "no recording" in capsys.readouterr().out

    kept = tmp_path / "20261222-091203.123-stale-lock-holder-broken"
    monkeypatch.setattr("tui.cli.incident.rehearsal.last_good_pair", lambda _runs, _slug: (kept, kept))
    assert run(command) == VIOLATION
    assert "recorded 22 Dec 09:12" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("options", "rehearsed"),
    [([], ["retry-double-charge"]), (["--rehearse"], ["stale-lock-holder", "retry-double-charge"])],
)
@pytest.mark.usefixtures("one_shipped_pair")
def test_failed_rehearsal_exports_nothing(options, rehearsed, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("tui.modes.incidents.runs.RunSession", Acted)
    monkeypatch.setattr(Acted, "ends", {"retry-double-charge": "VACUOUS"})
    file = tmp_path / "demo.html"
    write_output(file, render_document("previous", ()).encode())
    previous = file.read_text()
    command = ["demo", "stale-lock-holder,retry-double-charge", "--runs", str(tmp_path), "--export", str(file)]
    assert run([*command, *options]) == VIOLATION
    out, err = capsys.readouterr()
    assert [line.split()[0] for line in out.splitlines() if ", fixed " in line] == rehearsed
    assert "nothing was exported" in err
    assert file.read_text() == previous


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        (["missing/demo.html"], "cannot write missing/demo.html"),
        (["demo.txt"], "ends in .html"),
        (["demo.html", "--theme", "none"], "unknown theme"),
        (["demo.html", "--list"], "saves a whole playlist"),
        (["demo.html", "--recorded"], "no recorded runs of retry-double-charge"),
        (["demo.html", "--recorded", "--rehearse"], "cannot be combined with --recorded"),
    ],
)
@pytest.mark.usefixtures("one_shipped_pair")
def test_bad_export_option_fails_before_the_rehearsal(arguments, error, tmp_path, monkeypatch, capsys):
    monkeypatch.setattr("tui.modes.incidents.runs.RunSession", Acted)
    monkeypatch.chdir(tmp_path)
    assert run(["demo", "retry-double-charge", "--runs", "runs", "--export", *arguments]) == USAGE
    out, err = capsys.readouterr()
    assert (out, error in err) == ("", True)


def test_slow_startup_suggests_how_to_fill_the_wait() -> None:
    verdicts = {"broken": "FAIL 10", "canonical": "PASS"}
    assert "\n" not in format_rehearsal(
        RehearsalResult("x", succeeded=True, verdicts=verdicts, startup_s=7.0, between_runs_s=9.0), Path()
    )
    said = format_rehearsal(
        RehearsalResult("x", succeeded=True, verdicts=verdicts, startup_s=12.0, between_runs_s=15.0), Path()
    )
    assert "startup takes 12 s" in said
    assert "15 s wait" in said


@pytest.mark.usefixtures("one_shipped_pair")
def test_recorded_demo_requires_saved_pairs(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], monkeypatch: pytest.MonkeyPatch
) -> None:
    assert run(["demo", "--recorded", "--only", "2,3", "--runs", str(tmp_path)]) == USAGE
    said = capsys.readouterr().err
    assert f"no recorded runs of {resolve_incident('3')}: run faultline demo --rehearse --only" in said
    monkeypatch.setattr("tui.cli.incident.demo.last_good_pair", lambda _runs, _slug: (tmp_path, tmp_path))
    # With the pairs present, only the terminal is missing.
    assert run(["demo", "--recorded", "--only", "2,3", "--runs", str(tmp_path)]) == ENVIRONMENT
