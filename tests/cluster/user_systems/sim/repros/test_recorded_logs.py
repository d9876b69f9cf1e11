"""The limit on the log that a recorded run keeps in memory."""

from cluster.telemetry.event_types.traffic import StderrLine, StderrLogged
from cluster.user_systems.sim.driver import record_into


def test_huge_log_keeps_its_end_and_counts_the_rest():
    recorded = []
    listener = record_into(recorded)
    text = "x" * 2**20
    for at_us in range(900):
        listener(StderrLogged(at_us, (StderrLine(at_us, "n1", text),)))
    assert [event.at_us for event in recorded if event.lines] == list(range(836, 900))
    assert sum(event.skipped for event in recorded) == 836
