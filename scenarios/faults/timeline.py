"""Decides when each fault of an incident run starts, and passes it to the process, link or clock fault handler.

The steps from the incident spec start in one of three ways:

- At a time, such as 2 s after the workload starts. A step at time 0 is in effect before the workload starts.
- After a trace event, such as acquiring a lock.
- At a failpoint. Before the workload starts, the process is sent an `Arm` message. When the process then hits the
  failpoint, it pauses, kills or delays itself.

Some steps affect a fixed number of operations: they delay the next few hits, or drop the next few RPC responses. The
timeline counts these operations, also across restarts.

A step may target a role, such as `kv.leader`. If no server has that role, the step starts as soon as one does.
"""

import asyncio
import signal
from collections import Counter
from collections.abc import Callable, Iterable, Mapping

import msgspec

from cluster.core.errors import UsageError
from scenarios.faults.clocks import ClockFaults
from scenarios.faults.links import LinkFaults, LinkInjector
from scenarios.faults.log import FaultLog
from scenarios.faults.processes import ProcessFaults
from scenarios.faults.steps import MANUAL_INDEX, FaultStep, build_steps
from scenarios.process_messages import Arm
from scenarios.record_writer import LineFile, now_ns
from scenarios.records import MANUAL_TRIGGER
from scenarios.spec.fault_types import FaultType
from scenarios.spec.faults import LINK_FAULTS, RESPONSE_FAULTS, Fault
from scenarios.spec.link_targets import parse_link_target, selected_links
from scenarios.spec.parts import Trigger

TIMER_TOLERANCE_MS = 0.5  # how early a timer may fire without being rescheduled
VACANT_ROLE_RETRY_MS = 20.0  # the retry interval for a step whose target role is vacant
WARNINGS_MAX = 6  # further steps without effect are only counted


def _resolve_to_itself(target: str) -> tuple[str, ...]:
    return (target,)


def _do_nothing(process: str, message: object) -> None:
    """Ignore a request. This is the default for `Actuators.send_offset` and `Actuators.arm_failpoint`."""


def _start_group_key(step: FaultStep) -> tuple[object, ...]:
    """Return a key that is equal for steps that start together, so that the user is asked about them in one prompt."""
    if step.fault.do == "delay":
        # A `delay` step makes a task sleep at a failpoint. The user must approve it before the workload starts, so it
        # has the same key as the steps at time 0.
        return (0.0, None, 1, 0.0)
    return (step.at_ms, step.trigger, step.fault.nth, step.after_ms)


class Actuators(msgspec.Struct, frozen=True):
    """The callbacks through which a timeline acts on a run.

    Attributes:
        send_signal: Sends a signal to a process.
        restart: Starts a process again. Returns False if it is still running.
        injectors: The proxies and built-in clusters that apply link faults.
        resolve_target: Resolves a name or role (`kv.leader`) to its processes. Raises `UsageError` if there are none.
        send_offset: Sends a process its wall clock offset in milliseconds.
        arm_failpoint: Arms a failpoint in a process.
    """

    send_signal: Callable[[str, signal.Signals], None]
    restart: Callable[[str], bool]
    injectors: tuple[LinkInjector, ...] = ()
    resolve_target: Callable[[str], tuple[str, ...]] = _resolve_to_itself
    send_offset: Callable[[str, float], None] = _do_nothing
    arm_failpoint: Callable[[str, Arm], None] = _do_nothing


class Timeline:
    """Starts a run's fault steps from timers and trace events.

    Args:
        faults: The faults of the incident spec.
        settings: The run's settings, which select the faults and supply their durations.
        file: The fault log, `faults.jsonl`.

    Attributes:
        processes, links, clocks: The handlers of process, link and clock faults.
        request_approval: An optional callback that asks the user before a step from the spec starts (see
            `FaultPrompt.ask`). The step then waits for `approve` or `skip_steps`.
    """

    def __init__(
        self, faults: tuple[Fault, ...], settings: Mapping[str, str], scale: float, file: LineFile, actuators: Actuators
    ) -> None:
        self._steps = build_steps(faults, settings, scale)
        self._by_index = {step.index: step for step in self._steps}
        self._resolve_target = actuators.resolve_target
        self.arm_process = actuators.arm_failpoint
        self.log = FaultLog(file)
        self.processes = ProcessFaults(self.log, actuators.send_signal, actuators.restart, self.call_later)
        self.clocks = ClockFaults(self.log, actuators.send_offset, self.call_later)
        self.links = LinkFaults(self.log, actuators.injectors, self.call_later)
        self._event_counts: Counter[tuple[str, str]] = Counter()  # by (event, process), across restarts
        self._hits: Counter[tuple[int, str]] = Counter()  # by (step index, `where` value)
        # Steps that will run whatever the workload does.
        self._scheduled = [step for step in self._steps if step.at_ms is not None]
        self._timers: set[asyncio.TimerHandle] = set()
        self._closed = False
        self._manual_count = 0
        self.request_approval: Callable[[tuple[FaultStep, ...], str], None] | None = None
        self._prompted: set[FaultStep] = set()
        self._approved: set[FaultStep] = set()
        self._late_steps: set[FaultStep] = set()  # those that had not started when the clients finished

    def create_manual_step(
        self,
        fault: Fault,
        *,
        duration_ms: float | None = None,
        delay_ms: float = 0.0,
        jitter_ms: float = 0.0,
        skew_ms: float = 0.0,
        trigger: Trigger | None = None,
    ) -> FaultStep:
        """Create and register a step for a manual fault."""
        self._manual_count += 1
        step = FaultStep(
            MANUAL_INDEX - self._manual_count,
            fault,
            trigger=trigger,
            at_ms=None,
            after_ms=0.0,
            duration_ms=duration_ms,
            delay_ms=delay_ms,
            jitter_ms=jitter_ms,
            skew_ms=skew_ms,
        )
        self._by_index[step.index] = step
        return step

    def arm_manually(self, failpoint: str, process: str, fault_type: FaultType, duration_ms: float | None) -> Arm:
        """Create a manual step for the next hit of a failpoint, and return its `Arm` message.

        `duration_ms` is None for a fault that is never undone.
        """
        nth = self._event_counts[failpoint, process] + 1
        step = self.create_manual_step(
            Fault(type=fault_type, target=process, on=MANUAL_TRIGGER, nth=nth),
            trigger=Trigger("failpoint", failpoint, process),
            duration_ms=duration_ms,
        )
        # Keep the step, so that the failpoint is armed again if the process restarts before the hit.
        self._steps = (*self._steps, step)
        arm = self._build_arm_message(step)
        assert arm is not None
        return arm

    # ---- starting steps

    def start_initial_steps(self) -> None:
        """Start the steps at time 0, or prompt for them if they need approval. Call this before the workload starts.

        If a failpoint delay needs approval, this method prompts for it too.
        """
        for step in self._steps:
            if step.at_ms == 0 or (step.fault.do == "delay" and self._needs_approval(step)):
                self._start_or_prompt(step)

    def start_timers(self) -> None:
        """Start the timers of the timed steps. Call this when the workload starts."""
        for step in self._steps:
            if step.at_ms:
                self.call_later(step.at_ms, lambda step=step: self._start_or_prompt(step))  # type: ignore[misc]

    @property
    def pending_steps(self) -> set[str]:
        """The timed or triggered steps that have not taken effect yet, as `fault[INDEX]`. The run waits for them."""
        return {f"fault[{step.index}]" for step in self._scheduled if not self.log.has_started(step)}

    @property
    def pending_initial_steps(self) -> set[str]:
        """The steps at time 0 that have not taken effect yet. The workload must not start before they do."""
        return {
            f"fault[{step.index}]" for step in self._scheduled if step.at_ms == 0 and not self.log.has_started(step)
        }

    def arm_messages(self, process: str) -> list[Arm]:
        """Return the `Arm` messages for a starting process.

        After a restart, the messages cover only the hits that the process had not reached yet.
        """
        arms = (
            self._build_arm_message(step)
            for step in self._steps
            if step.trigger and step.trigger.kind == "failpoint" and step.trigger.process == process
        )
        return [arm for arm in arms if arm is not None]

    def _build_arm_message(self, step: FaultStep) -> Arm | None:
        """Build the `Arm` message for the remaining hits of a failpoint step, or None if there is nothing to arm."""
        assert step.trigger is not None
        fault = step.fault
        nth = step.fault.nth
        if fault.do == "delay" and self._needs_approval(step):
            return None
        for field, values in fault.where.items():
            left = {value: fault.times_per_value - self._hits[step.index, value] for value in values}
            left = {value: count for value, count in left.items() if count > 0}
            if not left:
                return None
            return Arm(
                step.trigger.event,
                fault.do,
                1,
                fault.block_earlier_hits,
                step.index,
                step.duration_ms or 0.0,
                field,
                left,
            )
        nth -= self._event_counts[step.trigger.event, step.trigger.process]
        fault_type = "pause" if self._needs_approval(step) else fault.do
        if nth <= 0:
            return None
        return Arm(step.trigger.event, fault_type, nth, fault.block_earlier_hits, step.index, step.duration_ms or 0.0)

    def on_trace_event(self, event: str, process: str) -> None:
        """Count a trace event and start the steps that it triggers."""
        self._event_counts[event, process] += 1
        for step in self._steps:
            trigger = step.trigger
            if trigger is None or trigger.kind != "trace" or (trigger.event, trigger.process) != (event, process):
                continue
            if step.fault.nth == self._event_counts[event, process]:
                self._schedule_step(step, step.after_ms)

    def on_failpoint(self, process: str, index: int, operation_id: str) -> None:
        """Handle a process's report that it has hit the armed failpoint of step `index`.

        `operation_id` is the value that `Fault.where` matched, such as an order ID, or "".
        """
        step = self._by_index[index]
        self._hits[index, operation_id] += 1
        if self.request_approval is not None and self._needs_approval(step):
            self.request_approval((step,), process)
        elif step.fault.do == "delay":
            self.log.log_hit(step, operation_id, now_ns() // 1_000)
        else:
            self.processes.begin(step, (process,), is_already_signaled=True)

    def _schedule_step(self, step: FaultStep, delay_ms: float) -> None:
        self._scheduled.append(step)
        if delay_ms:
            self.call_later(delay_ms, lambda: self._start_or_prompt(step))
        else:
            self._start_or_prompt(step)

    def _start_or_prompt(self, step: FaultStep) -> None:
        """Start a step that is due, or first ask the user about it and the steps that start with it."""
        if self._closed or step in self._prompted:
            return
        if self.request_approval is not None and self._needs_approval(step):
            together = tuple(other for other in self._steps if _start_group_key(other) == _start_group_key(step))
            self._prompted.update(together)
            self.request_approval(together, "")
        else:
            self._start_or_retry(step)

    def approve(self, step: FaultStep, process: str = "") -> None:
        """Run a step that the user approved. `process` is the one waiting at the step's failpoint, if any."""
        self._approved.add(step)
        if step.fault.do == "delay":
            assert step.trigger is not None
            arm = self._build_arm_message(step)
            assert arm is not None
            self.arm_process(step.trigger.process, arm)
        elif process:
            self.processes.begin(step, (process,))
        else:
            self._start_or_retry(step)

    def _needs_approval(self, step: FaultStep) -> bool:
        """Return whether the user must approve the step first."""
        return self.request_approval is not None and not step.is_manual and step not in self._approved

    def skip_steps(self, steps: Iterable[FaultStep]) -> None:
        """Cancel steps that the user declined."""
        skipped = {*steps}
        self._scheduled = [step for step in self._scheduled if step not in skipped]

    def _start_or_retry(self, step: FaultStep) -> None:
        try:
            self._pass_to_handler(step)
        except UsageError:  # the target role is vacant: retry until it is filled or the run ends
            self.call_later(VACANT_ROLE_RETRY_MS, lambda: self._start_or_retry(step))

    def _pass_to_handler(self, step: FaultStep) -> None:
        if step.fault.do == "skew":
            self.clocks.begin(step, self._resolve_target(step.fault.target))
            return
        if step.fault.do not in LINK_FAULTS:
            self.processes.begin(step, self._resolve_target(step.fault.target))
            return
        link_target = parse_link_target(step.fault.target)
        assert link_target is not None
        self.links.begin(step, selected_links(link_target, self._resolve_target))

    # ---- reports from link injectors

    def on_rules_applied(self, injector: str, version: int) -> None:
        """Handle an acknowledgement that the proxy or cluster `injector` has applied this version of the link rules."""
        self.links.on_rules_applied(injector, version, now_ns() // 1_000)

    def on_response_fault(self, index: int, operation_id: str) -> None:
        """Log that a proxy dropped or held an RPC response for step `index`. `operation_id` is as in `on_failpoint`."""
        step = self._by_index[index]
        self.log.log_hit(step, operation_id, now_ns() // 1_000)
        self._hits[index, operation_id] += 1
        if step.fault.on == MANUAL_TRIGGER and all(
            self._hits[index, selected] >= step.fault.times_per_value for selected in step.fault.where_values
        ):
            self.links.end(step)  # all requested hits have occurred

    # ---- faults without effect

    def on_workload_finished(self) -> None:
        """Note which steps come too late to affect the workload. Call this when the last client has finished."""
        self._late_steps = {step for step in self._steps if not self.log.has_started(step)}

    def describe_ineffective_steps(self) -> list[str]:
        """Return a warning for each step of the spec that lacked some of its effect and was not declined."""
        warnings = [
            f"the fault `{step.fault.type} {step.fault.target}` {problem}"
            for step in self._steps
            if not (step.is_manual or self._needs_approval(step)) and (problem := self._describe_missing_effect(step))
        ]
        if (omitted := len(warnings) - WARNINGS_MAX) > 0:
            return [*warnings[:WARNINGS_MAX], f"other faults that had no effect: {omitted}"]
        return warnings

    def _describe_missing_effect(self, step: FaultStep) -> str:
        fault = step.fault
        if fault.do != "delay" and not self.log.has_started(step):
            if step in self._scheduled:
                return "had not taken effect when the run ended"
            occurrence = f"occurrence {fault.nth} of " if fault.nth > 1 else ""
            return f"was never injected: {occurrence}its trigger {fault.on} did not occur"
        if fault.do == "delay" or fault.do in RESPONSE_FAULTS:
            unaffected = [value for value in fault.where_values if not self._hits[step.index, value]]
            if len(unaffected) == len(fault.where_values):
                return "affected no operation"
            return f"affected no operation with {next(iter(fault.where))} {', '.join(unaffected)}" if unaffected else ""
        if not self.log.has_targets(step):
            return "affected nothing: this run does not use the link"
        if step in self._late_steps:
            return "started after the clients had finished"
        if self._is_idle(step):
            return "met no traffic; change its time or its target, or set `optional = true` if a fix avoids the link"
        return ""

    def list_idle_network_faults(self) -> list[str]:
        """Return the network faults of the spec that have tested nothing, and so keep the run from passing."""
        return [f"{step.fault.type} {step.fault.target}" for step in self._steps if self._is_idle(step)]

    def _is_idle(self, step: FaultStep) -> bool:
        if step.is_manual or step.fault.optional or not self.log.has_started(step):
            return False
        if step.fault.do in RESPONSE_FAULTS:
            has_hit = any(self._hits[step.index, value] for value in step.fault.where_values)
            return self.log.has_targets(step) and not has_hit
        return self.links.is_idle(step)

    # ---- timers and shutdown

    def close(self) -> None:
        """Cancel all timers so that no step starts or is undone later, and log the end of the active steps."""
        self._closed = True
        for timer in self._timers:
            timer.cancel()
        self.log.close(now_ns() // 1_000)

    def call_later(self, delay_ms: float, callback: Callable[[], None]) -> None:
        """Call `callback` after `delay_ms` milliseconds on the run's clock, unless the timeline is closed first."""
        due_ns = now_ns() + round(delay_ms * 1e6)

        def on_timer() -> None:
            self._timers.discard(timer)
            left_ms = (due_ns - now_ns()) / 1e6
            if left_ms > TIMER_TOLERANCE_MS:  # the run was frozen in the meantime
                self.call_later(left_ms, callback)
            else:
                callback()

        if not self._closed:
            timer = asyncio.get_running_loop().call_later(delay_ms / 1_000, on_timer)
            self._timers.add(timer)
