"""The recordings that rehearsals of a talk keep."""

import os

from scenarios.talks.loading import load_talk
from scenarios.talks.recorded import recording_path
from tui.cli.exits import GOOD, VIOLATION
from tui.cli.incident import talk_rehearsal


def test_passing_rehearsal_displaces_only_passing_ones(tmp_path, monkeypatch):
    async def record_steps(_talk, record):
        record.write_text(str(results[0]))
        return results.pop(0)

    monkeypatch.setattr(talk_rehearsal, "_record_steps", record_steps)
    monkeypatch.setattr(talk_rehearsal, "RECORDINGS_KEPT", 1)
    talk = load_talk("raft")
    path = recording_path(talk, tmp_path)
    results = [False, True]
    assert talk_rehearsal.rehearse_talk(talk, tmp_path) == VIOLATION
    mine, older, newer = (path.with_name(f"{name}.flt") for name in ("mine", "a" * 16, "b" * 16))
    for age, file in enumerate((newer, older, mine, path.with_suffix(".failed.flt"))):
        file.touch()
        os.utime(file, (100 - age, 100 - age))
    assert talk_rehearsal.rehearse_talk(talk, tmp_path) == GOOD
    assert (mine.exists(), older.exists(), newer.exists()) == (True, False, True)
    assert (path.with_suffix(".failed.flt").read_text(), path.read_text()) == ("False", "True")
