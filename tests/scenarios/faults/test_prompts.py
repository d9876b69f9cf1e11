"""In a manual run, the timeline prompts before each fault and runs the approved ones like any other step."""

import signal
from pathlib import Path

from scenarios.faults.steps import FaultStep
from scenarios.faults.timeline import Timeline
from scenarios.process_messages import Arm
from scenarios.spec.faults import Fault
from tests.scenarios.faults.test_timeline import KILLS, Kernel, phases, timeline_of

Asked = list[tuple[list[str], str]]  # the proposed faults, and the process stopped at its failpoint


def asking(kernel: Kernel, tmp_path: Path, *faults: Fault) -> tuple[Timeline, Asked, list[FaultStep]]:
    timeline, asked, steps = timeline_of(kernel, tmp_path, *faults), [], []

    def ask(together: tuple[FaultStep, ...], process: str) -> None:
        steps.extend(together)
        asked.append(([f"{step.fault.do} {step.fault.target}" for step in together], process))

    timeline.request_approval = ask
    return timeline, asked, steps


async def test_kill_at_a_failpoint_stops_the_process_and_kills_it_if_approved(tmp_path: Path) -> None:
    kernel = Kernel()
    timeline, asked, steps = asking(kernel, tmp_path, KILLS[0])
    assert [(arm.action, arm.nth) for arm in timeline.arm_messages("r")] == [("pause", 2)]
    timeline.on_failpoint("r", 0, "")
    assert (asked, kernel.signals) == ([(["kill r"], "r")], [])
    timeline.approve(steps[0], "r")
    assert kernel.signals == [("r", signal.SIGKILL)]
    timeline.processes.on_exited("r", -signal.SIGKILL, 7)
    assert phases(tmp_path) == [(0, "landed")]


def test_simultaneous_faults_share_one_prompt(tmp_path: Path) -> None:
    both = [Fault(on="trace:filled@w1", type="pause", target=target, duration_ms=5) for target in ("w1", "w2")]
    timeline, asked, steps = asking(
        Kernel(), tmp_path, *both, Fault(on="trace:emptied@w1", type="pause", target="w1", duration_ms=5)
    )
    timeline.on_trace_event("filled", "w1")
    assert asked == [(["pause w1", "pause w2"], "")]
    assert timeline.pending_steps
    timeline.skip_steps(steps)
    assert timeline.pending_steps == set()  # the run does not wait for declined faults


def test_pause_target_is_known_before_the_kernel_reports_the_stop(tmp_path: Path) -> None:
    """The target is already frozen with the other processes, and must not resume with them."""
    timeline, _, steps = asking(
        Kernel(), tmp_path, Fault(on="trace:filled@w1", type="pause", target="w2", duration_ms=5)
    )
    timeline.on_trace_event("filled", "w1")
    assert timeline.processes.pending_pauses == frozenset()
    timeline.approve(steps[0])
    assert timeline.processes.pending_pauses == {"w2"}


def test_delay_is_prompted_before_the_workload_and_then_armed(tmp_path: Path) -> None:
    slow = Fault(on="failpoint:pay.in_flight@r", type="delay", target="r", duration_ms=900, where={"payment": ("p-1",)})
    armed: list[tuple[str, Arm]] = []
    timeline, asked, steps = asking(Kernel(), tmp_path, slow)
    timeline.arm_process = lambda process, arm: armed.append((process, arm))
    assert timeline.arm_messages("r") == []
    timeline.start_initial_steps()
    assert asked == [(["delay r"], "")]
    timeline.approve(steps[0])
    assert armed == [
        ("r", Arm("pay.in_flight", "delay", delay_ms=900.0, match_field="payment", hits_left_by_value={"p-1": 1}))
    ]
    assert timeline.arm_messages("r") == [armed[0][1]]  # also after a restart
