"""Saved drills of every release load as the current format, and lose nothing when they are written again."""

import copy
import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from cluster.core.errors import UsageError
from scenarios.drill.report.lasting_changes import find_lasting_changes
from scenarios.drill.saved.resumable import Checkpoint, ResumeState
from scenarios.drill.saved.saved_drill import FORMAT, SavedDrill, from_document, read, write
from scenarios.drill.scoring.targets import target_times

RELEASED = Path(__file__).parents[3] / "released"
SAMPLES = {sample.relative_to(RELEASED).as_posix(): sample for sample in sorted(RELEASED.glob("*/drill-*.json"))}
SAMPLES["unreleased"] = Path(__file__).with_name("drill-12.json")  # a repair with FLUSHALL


def test_every_format_has_a_sample():
    assert {json.loads(sample.read_bytes())["format"] for sample in SAMPLES.values()} == set(range(1, FORMAT + 1))


@pytest.mark.parametrize("name", SAMPLES)
def test_sample_keeps_its_score_and_survives_the_current_format(name, tmp_path):
    stored = json.loads(SAMPLES[name].read_bytes())
    document = copy.deepcopy(stored)
    drill = from_document(document, SavedDrill, name)
    assert document == stored
    assert (drill.format, drill.score.total) == (FORMAT, stored["score"]["total"])
    write(tmp_path / "drill.json", drill)
    assert read(tmp_path / "drill.json") == drill


def test_spec_is_written_with_the_names_that_it_was_read_with(tmp_path):
    sample = SAMPLES["7ca404ecf/drill-incident-5.json"]
    write(tmp_path / "drill.json", read(sample))
    written = json.loads((tmp_path / "drill.json").read_bytes())
    for fault in written["spec"]["fault"]:
        assert fault.pop("optional") is False  # a newer key
    assert written["spec"] == json.loads(sample.read_bytes())["spec"]


@pytest.mark.parametrize(("version", "targets_s"), [(5, (30, 180)), (FORMAT, (20, 45))])
def test_short_target_times_apply_except_in_an_older_drill(version, targets_s):
    document = json.loads(SAMPLES["7ca404ecf/drill-incident-5.json"].read_bytes()) | {"format": version}
    document["log"]["rubric"] |= {"ack_target_s": 20.0, "recovery_target_s": 45.0}
    log = from_document(document, SavedDrill, "drill").log
    targets = target_times(replace(log, target_multiplier=1))
    assert (targets.ack_s, targets.recovery_s) == targets_s


@pytest.mark.parametrize(
    ("name", "compared", "caveat"),
    [
        ("529c98ffb/drill-8.json", "none", "the servers were not compared"),
        ("03a7d3d73/drill-9.json", "partial", "only settings were compared"),
    ],
)
def test_old_server_drill_says_what_was_not_compared(name, compared, caveat):
    changes = find_lasting_changes(read(SAMPLES[name]))
    assert changes.compared == compared
    assert changes.caveats == (f"{caveat}, because an earlier release saved this result",)


def test_old_checkpoint_keeps_its_resume_state(tmp_path):
    document = json.loads(SAMPLES["7ca404ecf/drill-incident-5.json"].read_bytes())
    document["rest"] = {"scale": 2.0, "quiet": {"count history:ok": 40.0}}
    checkpoint = from_document(document, Checkpoint, "checkpoint")
    assert checkpoint.resume_state == ResumeState(2.0, {"count history:ok": 40.0})
    write(tmp_path / "checkpoint.json", checkpoint)
    assert json.loads((tmp_path / "checkpoint.json").read_bytes())["rest"]["quiet"] == document["rest"]["quiet"]


@pytest.mark.parametrize("damage", [{"log": 5}, {"log": {"servers": []}}, {"spec": [5]}, {"format": "8"}])
def test_malformed_old_drill_is_rejected(damage):
    document = json.loads(SAMPLES["529c98ffb/drill-8.json"].read_bytes())
    with pytest.raises(UsageError, match=r"^file: not a saved drill: "):
        from_document(document | damage, SavedDrill, "file")
