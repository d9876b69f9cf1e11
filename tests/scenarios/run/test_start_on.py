"""A trace event starts the processes that wait for it, unless the run is shutting down."""

from types import SimpleNamespace

import pytest

from scenarios.run.orchestrator import Orchestrator


@pytest.mark.parametrize(("ending", "expected"), [(False, ["w2"]), (True, [])])
def test_trace_event_starts_a_process_only_while_the_run_is_active(ending, expected):
    started = []
    orchestrator = SimpleNamespace(
        _timeline=SimpleNamespace(on_trace_event=lambda event, name: None),
        _spec=SimpleNamespace(processes=[SimpleNamespace(name="w2", start_on="trace:acquired@w1")]),
        _started=set(),
        _start_app_process=lambda process: started.append(process.name),
        _ending=ending,
    )
    Orchestrator._handle_trace_event(orchestrator, "acquired", "w1")
    assert started == expected
