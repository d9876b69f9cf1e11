"""Wall clock skew faults: sending, confirmation, overlap and undo."""

from pathlib import Path

import pytest

from cluster.commands.model import Skew
from cluster.core.errors import UsageError
from scenarios.faults.clocks import ClockFaults
from scenarios.faults.log import FaultLog
from scenarios.faults.steps import FaultStep
from scenarios.record_writer import LineFile
from scenarios.spec.faults import Fault


def test_skew_takes_effect_when_confirmed_and_overlapping_skews_add_up(tmp_path: Path) -> None:
    told: list[tuple[str, float]] = []
    later: list[tuple[float, object]] = []
    log = FaultLog(LineFile(tmp_path / "faults.jsonl"))
    clocks = ClockFaults(log, lambda name, ms: told.append((name, ms)), lambda ms, do: later.append((ms, do)))
    ahead = FaultStep(0, Fault(type="skew", target="w1", skew_ms=2_000), None, 0, 0, None, 0, 0, 2_000)
    behind = FaultStep(1, Fault(type="skew", target="w1", skew_ms=-500), None, 0, 0, 1_000, 0, 0, -500)
    clocks.begin(ahead, ("w1",))
    assert not log.has_started(ahead)
    clocks.begin(behind, ("w1",))
    clocks.on_offset_applied("w1", 2_000)
    assert (log.has_started(ahead), log.has_started(behind)) == (True, False)
    clocks.on_offset_applied("w1", 1_500)
    assert log.has_started(behind)
    ((after_ms, end),) = later
    assert after_ms == 1_000
    end()
    clocks.on_offset_applied("w1", 2_000)
    assert told == [("w1", 2_000), ("w1", 1_500), ("w1", 2_000)]
    clocks.resend_offset("w1")  # after a restart
    assert told[-1] == ("w1", 2_000)
    assert '"phase":"ended"' in (tmp_path / "faults.jsonl").read_text()


def test_manual_skew_is_one_step_and_heal_ends_it(tmp_path: Path) -> None:
    told: list[tuple[str, float]] = []
    log = FaultLog(LineFile(tmp_path / "faults.jsonl"))
    clocks = ClockFaults(log, lambda name, ms: told.append((name, ms)), lambda ms, do: None)

    def adopt(fault: Fault, **numbers) -> FaultStep:
        return FaultStep(
            -2,
            fault,
            **{
                "trigger": None,
                "at_ms": None,
                "after_ms": 0,
                "duration_ms": None,
                "delay_ms": 0,
                "jitter_ms": 0,
                **numbers,
            },
        )

    assert clocks.execute(Skew(targets=("w1",), skew_us=-500_000), adopt, {"w1"}) == "skew w1 -500ms"
    clocks.on_offset_applied("w1", -500)
    with pytest.raises(UsageError, match="cannot skew db1"):
        clocks.execute(Skew(targets=("db1",), skew_us=1), adopt, {"w1"})
    assert clocks.heal(("w2",)) == ""
    assert clocks.heal(()) == "heal w1"
    assert told == [("w1", -500), ("w1", 0)]
