"""Executes the commands that the user enters during an incident run, such as `pause w1`, `heal` or `set fencing on`.

A fault command becomes a `FaultStep`, which is injected and logged like a fault from the incident spec.

Invariants:
- A fault is logged only after the component that applies it, such as the kernel or a proxy, has confirmed it.
- Every manual fault is marked as manual, so the run cannot be mistaken for an unmodified one.
"""

from collections.abc import Callable, Container

from cluster.commands.model import (
    ArmFailpoint,
    Command,
    Crash,
    Heal,
    Pause,
    Restart,
    Resume,
    SetSetting,
    Thaw,
    TypeInEditor,
)
from cluster.commands.verbs import display_command
from cluster.core.errors import UsageError
from scenarios import process_messages as control
from scenarios.faults.manual_links import ManualLinkFaults
from scenarios.faults.timeline import Timeline
from scenarios.record_writer import now_ns
from scenarios.records import MANUAL_TRIGGER
from scenarios.spec.fault_types import FaultType
from scenarios.spec.faults import Fault

SUPPORTED_COMMANDS_TEXT = (
    "pause, resume, crash, restart, partition, isolate, latency, loss, drop-response, hold-response, skew, arm, type, "
    "heal and set"
)
_STATE_DESCRIPTIONS = {"up": "is running", "paused": "is paused", "gone": "is down"}


class ManualFaults:
    """Dispatches manual commands to the process, link and clock fault handlers.

    Args:
        app_processes: The spec's application processes, whose clocks can be skewed.
        send_message: Sends a control message to a process.
        change_setting: Changes a setting while the incident runs, given its name and new value.
    """

    def __init__(
        self,
        timeline: Timeline,
        links: ManualLinkFaults,
        app_processes: Container[str],
        send_message: Callable[[str, control.RunnerMessage], None],
        change_setting: Callable[[str, str], None],
    ) -> None:
        self._timeline = timeline
        self._processes = timeline.processes
        self._links = links
        self._app_processes = app_processes
        self._send_message = send_message
        self._change_setting = change_setting

    def execute(self, command: Command) -> str:
        """Execute a command and return the response text. Raise `UsageError` if the run cannot execute it now."""
        match command:
            case Pause(targets=targets, for_us=for_us):
                return self._inject_process_fault("pause", targets, ("up",), for_us)
            case Crash(targets=targets, for_us=for_us):
                return self._inject_process_fault("kill", targets, ("up", "paused"), for_us)
            case Restart(targets=targets):
                return self._inject_process_fault("restart", targets, ("gone",))
            case Resume(targets=targets):
                return self._resume(targets)
            case Thaw():
                return self._resume(
                    tuple(name for name, state in sorted(self._processes.states.items()) if state == "paused")
                )
            case Heal():
                return self._heal(command)
            case ArmFailpoint():
                return self._arm_failpoint(command)
            case SetSetting(setting=setting, value=value):
                self._change_setting(setting, value)
                self._timeline.log.log_manual_action("set", f"{setting}={value}", now_ns() // 1_000)
                return f"{setting} set to {value}"
            case TypeInEditor(editor=editor, text=text):
                self._require_state(editor, ("up",))
                self._send_message(editor, control.TypeText(text))
                self._timeline.log.log_manual_action("type", editor, now_ns() // 1_000)
                return f"typed into {editor}: {text}"
        result = self._links.execute(command)
        if not result:
            result = self._timeline.clocks.execute(
                command, self._timeline.create_manual_step, self._skewable_processes()
            )
        if result:
            return result
        raise UsageError(
            f"{display_command(command.verb)} is not available in an incident run; available commands: "
            f"{SUPPORTED_COMMANDS_TEXT}"
        )

    def _skewable_processes(self) -> set[str]:
        return {
            name for name, state in self._processes.states.items() if state != "gone" and name in self._app_processes
        }

    def _require_state(self, process: str, allowed_states: tuple[str, ...]) -> None:
        state = self._processes.states.get(process, "")
        if state not in allowed_states:
            raise UsageError(f"{process} {_STATE_DESCRIPTIONS.get(state, 'has not started')}")

    def _inject_process_fault(
        self, fault_type: FaultType, targets: tuple[str, ...], allowed_states: tuple[str, ...], duration_us: int = 0
    ) -> str:
        for name in targets:
            self._require_state(name, allowed_states)
        for name in targets:
            step = self._timeline.create_manual_step(
                Fault(type=fault_type, target=name, on=MANUAL_TRIGGER),
                duration_ms=duration_us / 1_000 if duration_us else None,
            )
            self._processes.begin(step, (name,))
        return f"{fault_type} {' '.join(targets)}"

    def record_external_stop(self, name: str, at_us: int) -> None:
        """Record a SIGSTOP from outside faultline as a manual pause, because it also modifies the run."""
        self._processes.begin(
            self._timeline.create_manual_step(Fault(type="pause", target=name, on=MANUAL_TRIGGER)),
            (name,),
            is_already_signaled=True,
        )
        self._processes.on_stopped(name, at_us)

    def _resume(self, targets: tuple[str, ...]) -> str:
        """End the pauses of these processes. Unlike `_heal`, this leaves link and clock faults active."""
        if not targets:
            raise UsageError("nothing to resume: no process is paused")
        for name in targets:
            self._require_state(name, ("paused",))
        for name in targets:
            self._processes.heal(name)
        return f"resume {' '.join(targets)}"

    def _heal(self, command: Heal) -> str:
        """End the manual link and clock faults of the targets, and resume any paused targets."""
        if command.ids:
            raise UsageError("faults in an incident run have no IDs; use 'heal all' or 'heal PROCESS'")
        results = [self._links.heal(command.targets), self._timeline.clocks.heal(command.targets)]
        states = sorted(self._processes.states.items())
        paused = [
            name for name, state in states if state == "paused" and (not command.targets or name in command.targets)
        ]
        for name in paused:
            self._processes.heal(name)
        if paused:
            results.append(f"heal {' '.join(paused)}")
        if not any(results):
            raise UsageError("nothing to heal: no process is paused and no manual fault is active")
        return "; ".join(filter(None, results))

    def _arm_failpoint(self, command: ArmFailpoint) -> str:
        name = command.process
        if self._processes.states.get(name, "gone") == "gone":
            raise UsageError(f"cannot arm a failpoint: {name} is not running")
        fault_type: FaultType = "kill" if command.action == "crash" else command.action  # type: ignore[assignment]
        ms = command.for_us / 1_000 if command.for_us else None
        self._send_message(name, self._timeline.arm_manually(command.failpoint, name, fault_type, ms))
        return f"armed: {command.predicted_effect()}"
