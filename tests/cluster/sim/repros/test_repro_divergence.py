"""If a repro's seed produces a different run, the failure is shown from its recording and searched for again."""

import base64
import functools
import json
import zlib
from pathlib import Path

import pytest

from cluster.core.raft import election
from cluster.lab.session.recorded_trace import load_recorded_run
from cluster.lab.session.recording import Recording
from cluster.sim.branches.branch import Branch
from cluster.sim.repros.flight_recorder import RECORDING_BYTES_MAX, decompress_recording, record_run
from cluster.sim.repros.repro import SIMULATOR_REVISION, build_repro, decode_repro, encode_repro, replay
from cluster.sim.run import run
from cluster.sim.setup import Setup
from cluster.telemetry.events import CheckStatusChanged, FaultBegan
from cluster.telemetry.fold import fold_all
from cluster.telemetry.tracing.turns import FIELDS
from cluster.telemetry.view import EMPTY
from tests.marks import slow_except
from tui.cli import run as faultline
from tui.cli.lab.replay import open_playback

pytestmark = pytest.mark.exhaustive

MONITOR = "leaders are heard"
FAILING = Setup(
    seed=0,
    steps=3_000,
    uniform_environment=True,
    clients=1,
    injected_bugs=("check_quorum",),
    schedule=("at 1 isolate leader for 5s",),
)


@functools.cache
def saved_repro():
    return encode_repro(build_repro(run(FAILING)))


@pytest.fixture(autouse=True)
def _in_scratch_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def save(document=None, **changes):
    Path("repro.json").write_text(json.dumps((document or json.loads(saved_repro())) | changes))
    return "repro.json"


def save_older_repro(**setup_changes):
    """Write a version 1 repro whose setup no longer produces its violation."""
    document = json.loads(saved_repro())
    for added_later in ("simulator_revision", "setup_hash", "recording"):
        del document[added_later]
    return save(document, format="faultline repro 1", setup=document["setup"] | setup_changes)


def sim(capsys, file, *options):
    code = faultline(["sim", "--repro", file, "--json", *options])
    return code, json.loads(capsys.readouterr().out)


@pytest.fixture
def changed_protocol(monkeypatch):
    """Change Raft after the repro was saved: no node starts an election, so the violation cannot occur."""
    saved_repro()
    monkeypatch.setattr(election, "begin_pre_vote", lambda *_: None)
    monkeypatch.setattr("cluster.sim.stepped_run.RECOVERY_STEPS_MAX", 200)


def test_repro_records_the_simulator_revision():
    assert json.loads(saved_repro())["simulator_revision"] == SIMULATOR_REVISION


def test_reworded_evidence_is_the_same_run(capsys):
    code, report = sim(capsys, save(evidence="other words", witness=["other words"]))
    assert (code, report["same"], report["search"]) == (1, True, None)


@pytest.fixture(params=slow_except(["short runs", "full runs"], ["short runs"]))
def search_length(request, monkeypatch):
    """Run the search with its real step limit, or with a lower one to save time."""
    if request.param == "short runs":
        monkeypatch.setattr("cluster.sim.repros.repro_search.SEARCH_STEPS_MAX", 5_000)


def test_diverged_repro_is_found_again_with_another_seed_and_saved(capsys):
    file = save_older_repro(schedule=["at 900 isolate leader for 5s"])
    before = Path(file).read_bytes()
    code, report = sim(capsys, file)
    assert (code, report["same"], report["monitor"]) == (1, False, "")
    assert report["stored"]["monitor"] == report["search"]["violation"]["monitor"] == MONITOR
    assert Path(file).read_bytes() == before
    code, again = sim(capsys, report["search"]["repro"])
    assert (code, again["same"], again["monitor"]) == (1, True, MONITOR)


@pytest.mark.usefixtures("search_length")
def test_violation_that_is_not_found_again_is_unknown_and_keeps_its_evidence(capsys):
    file = save_older_repro(mistakes=[])
    code, report = sim(capsys, file, "--seeds", "1..1")
    assert (code, report["search"]) == (3, {"runs": 3, "seed": None, "violation": None, "repro": ""})
    assert faultline(["sim", "--repro", file, "--seeds", "1..1"]) == 3
    out, err = capsys.readouterr()
    assert json.loads(saved_repro())["evidence"] in out
    assert "may still be present" in out
    assert "the simulator changed" in err


def test_override_that_no_longer_applies_starts_the_search(capsys):
    code, report = sim(capsys, save_older_repro(overrides=["before 5 drop m999999"]))
    assert (code, report["same"], report["search"]["violation"]["monitor"]) == (1, False, MONITOR)
    code, again = sim(capsys, report["search"]["repro"])
    assert (code, again["same"], again["monitor"]) == (1, True, MONITOR)


def test_edited_setup_runs_as_edited_without_a_search(capsys):
    file = save(setup=json.loads(saved_repro())["setup"] | {"mistakes": []})
    code, report = sim(capsys, file)
    assert (code, report["edited"], report["monitor"], report["search"]) == (3, True, "", None)
    assert faultline(["debug", file, "--do", "show", "--json"]) == 3
    assert json.loads(capsys.readouterr().out)["violations"] == []


@pytest.mark.usefixtures("changed_protocol")
def test_debug_opens_the_stored_recording_after_a_protocol_change(capsys):
    assert faultline(["debug", save(), "--do", "why violation", "--json"]) == 3
    out, err = capsys.readouterr()
    assert [violation["monitor"] for violation in json.loads(out)["violations"]] == [MONITOR]
    assert "stored recording" in err
    faultline(["debug", save(), "--rerun", "--do", "show", "--json"])
    assert MONITOR not in [violation["monitor"] for violation in json.loads(capsys.readouterr().out)["violations"]]


@pytest.mark.usefixtures("changed_protocol")
def test_replay_opens_the_stored_recording_after_a_protocol_change():
    recording = open_playback(save()).recording
    events = list(recording.events(0, recording.event_count))
    recording.close()
    assert [event.check_name for event in events if isinstance(event, CheckStatusChanged)] == [MONITOR]


@pytest.mark.parametrize(
    "damaged",
    [b"not zlib", zlib.compress(b"x" * 999)[:-6], zlib.compress(bytes(RECORDING_BYTES_MAX + 1))],
    ids=["garbage", "cut", "bomb"],
)
def test_damaged_recording_is_a_one_line_error_and_does_not_prevent_a_replay(damaged, capsys):
    recording = base64.b64encode(damaged).decode()
    assert faultline(["replay", save(recording=recording, trace_hash="0"), "--chapters"]) == 2
    assert capsys.readouterr().err.count("\n") == 1
    assert replay(decode_repro(Path(save(recording=recording)).read_bytes(), "repro.json"))[1]


@pytest.mark.parametrize(
    "limits", [{}, {"items_max": 150}, {"bytes_max": 20_000}], ids=["whole", "item limit", "size limit"]
)
def test_recording_ends_in_the_state_of_the_simulation(limits):
    frames = decompress_recording(record_run(FAILING, **limits), "test")
    assert len(frames) <= limits.get("bytes_max", RECORDING_BYTES_MAX)
    Path("run.flt").write_bytes(b"FAULTLINE-RECORDING 1\n" + frames)
    recording = Recording("run.flt")
    recorded = load_recorded_run(recording)
    events = list(recording.events(0, recording.event_count))
    recording.close()
    simulated = Branch("a", FAILING)
    simulated.finish()

    assert recording.damage_warning == ""
    assert (len(recorded.trace.turns) < len(simulated.trace.turns)) == bool(limits)
    for node in FAILING.members:
        assert [recorded.trace.value(node, field, recorded.steps_available) for field in FIELDS] == [
            simulated.trace.value(node, field, simulated.steps_available) for field in FIELDS
        ]
    assert [event.kind for event in events if isinstance(event, FaultBegan)] == ["isolate"]
    assert {node.process for node in fold_all(EMPTY, events).nodes.values()} == {"up"}
    assert recorded.violation.check_name == MONITOR
