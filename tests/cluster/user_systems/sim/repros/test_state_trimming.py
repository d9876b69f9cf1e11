"""The recording of a run with more changes of state than a repro can hold."""

from cluster.debugger.user_systems.states import StateTurns, find_state_change
from cluster.telemetry.event_types.reported_state import STATES_MERGED, ReportedLog, StateViolated
from cluster.user_systems.sim.repros.repro import encode_recording
from cluster.user_systems.sim.repros.state_trimming import trim_states
from tests.cluster.debugger.user_systems.sample_lab import SampleLab


def test_steps_before_a_violation_and_the_end_are_kept_with_whole_states(monkeypatch):
    lab = SampleLab()
    lab.report("n0", ReportedLog(1, 7), role="leader")
    for number in range(100):
        lab.tick()
        lab.report("n0", number=number, padding="x" * 900)
        if number == 30:
            lab.add(StateViolated(lab.now_us, "n0", "invariant small", ()))
    monkeypatch.setattr("cluster.user_systems.sim.repros.repro.RECORDING_BYTES_MAX", 20_000)
    assert encode_recording(lab.events)

    lab.events = trim_states(lab.events, 5_000)
    run = lab.run()
    states = [find_state_change(turn).after for turn in run.trace.protocol_index(StateTurns).by_node["n0"]]
    assert [state.value("number") for state in states] == [27, 28, 29, 30, 96, 97, 98, 99]
    assert {(state.value("role"), state.log.last_index) for state in states} == {("leader", 7)}
    assert run.gap_warning == STATES_MERGED
