"""The milestones that a supervisor keeps for re-enactments."""

from contextlib import closing

import pytest

from cluster.core.errors import UsageError
from cluster.lab.session import milestones
from cluster.lab.session.recording import Recording
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.event_types.violations import ViolationDetail
from cluster.telemetry.events import CheckStatusChanged, CommandDone, SupervisorTick
from tests.tui.sample_raft_gossip import healthy

LAB = healthy().lab
COMMAND = CommandDone(LAB.at_us, "me", 1, "heal", ok=True, answer="", outcome=CommandOutcome.DONE)


def test_command_is_readable_at_once_and_periodic_events_are_left_out(tmp_path):
    passed = CheckStatusChanged(LAB.at_us, "acked", "ok", "", 1)
    violated = CheckStatusChanged(LAB.at_us, "acked", "violated", "", 2, ViolationDetail())
    with closing(milestones.MilestoneJournal(tmp_path)) as journal:
        for event in (LAB, SupervisorTick(LAB.at_us, 0), passed, violated, COMMAND):
            journal.write(event)
        with closing(Recording(milestones.find_milestones(tmp_path))) as recording:
            assert list(recording.events(0, recording.event_count)) == [LAB, violated, COMMAND]


def test_full_file_does_not_pass_for_the_whole_run(tmp_path, monkeypatch):
    monkeypatch.setattr(milestones, "FILE_BYTES_MAX", 1_000)
    with closing(milestones.MilestoneJournal(tmp_path)) as journal:
        for event in (LAB, *[COMMAND] * 100):
            journal.write(event)
    with pytest.raises(UsageError, match="were not kept"):
        milestones.find_milestones(tmp_path)
