"""The messages between an incident run and an attached UI, over a Unix socket in the run's private directory.

The run sends updates: a `RunDescription` first and `RunFinished` last. In between, it sends its current time and its
records. The UI sends commands, such as "pause w1", and each gets a `CommandResponse`.

Invariants:
- Every event of a run reaches the UI as a record, so a finished run can be viewed like a live one.
- The UI controls a run only through commands.
"""

from typing import Any

import msgspec

from cluster.net.framing import Codec
from scenarios.records.outcome import Outcome
from scenarios.spec.view import View, VulnerableWindow

Record = dict[str, Any]  # one decoded JSON line from a file in the run directory

LINES_MAX = 500  # records per message

# The commands and tags in this module are stored and sent as the strings below, which must not change.
# Commands that control the run as a whole:
START_WORKLOAD = "go"  # start a workload that is waiting
FREEZE = "stand"  # stop all processes and the run's clock
RESUME = "go on"  # end the freeze
# Commands for a manual run, which freezes before each planned fault until the user decides what to inject:
AS_PLANNED = "as it happened"  # inject the planned fault
NO_FAULT = "nothing"  # skip it


class ProcessDescription(msgspec.Struct, frozen=True, array_like=True):
    """A process of the run.

    Attributes:
        app: The module that it runs.
        client: Whether it sends the workload's requests. The run ends when all such processes have finished.
        starts_on_event: Whether it starts only when another process reports a certain event.
        is_editor: Whether it is a text editor that the user can type into.
    """

    name: str
    app: str
    client: bool
    starts_on_event: bool
    is_editor: bool = False


class PlannedFault(msgspec.Struct, frozen=True, array_like=True):
    """A fault in the incident spec.

    Attributes:
        trigger: The trigger or the start time, as text.
        reason: The real-world event that the fault represents.
        is_enabled: False if the run's settings disable the fault.
    """

    fault_type: str
    target: str
    trigger: str
    reason: str
    is_enabled: bool = True


class RunDescription(msgspec.Struct, frozen=True, array_like=True, tag="opened"):
    """The first update, which describes the run.

    Attributes:
        settings: The settings at the start of the run.
        duration_s: The workload's time limit.
        live_settings: The settings that can change during the run, with their allowed values.
        view_spec: The table, counters and curves that the UI shows.
        window: The period in which a fault causes violations, if the spec defines one.
        initial_row_ids: The table rows that exist before their first record, such as order IDs.
        failpoints: The failpoints at which the user may inject a fault, such as "pay.before_charge@w1".
        uses_full_duration: Whether the workload runs until the time limit, rather than doing a fixed amount of work.
    """

    slug: str
    variant: str
    settings: dict[str, str]
    seed: int
    scale: float
    run_dir: str
    duration_s: float
    processes: tuple[ProcessDescription, ...]
    planned_faults: tuple[PlannedFault, ...]
    live_settings: dict[str, tuple[str, ...]]
    view_spec: View
    window: VulnerableWindow | None
    initial_row_ids: tuple[str, ...]
    failpoints: tuple[str, ...] = ()
    uses_full_duration: bool = False


class RecordLines(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """Consecutive records of one file. `first` is the 1-based line number of the first record."""

    file: str
    first: int
    lines: tuple[Record, ...]


class Clock(msgspec.Struct, frozen=True, array_like=True, tag="clock"):
    """The run's current time.

    Attributes:
        unsent_bytes: Bytes of records that are written but not yet sent.
        frozen_for_ns: How long the current freeze has lasted, or 0.
    """

    mono_ns: int
    unsent_bytes: int
    frozen_for_ns: int = 0


class CommandResponse(msgspec.Struct, frozen=True, array_like=True, tag="answered"):
    """The response to a `CommandRequest`. `ok` means that the command was issued; its effect may come later."""

    request: int
    ok: bool
    text: str


class RunFinished(msgspec.Struct, frozen=True, array_like=True, tag="judged"):
    """The last message of a completed run, with its verdict."""

    outcome: Outcome


class CommandRequest(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """A command from the UI, such as "pause w1". `request` is a number that the response repeats."""

    request: int
    text: str


RunUpdate = RunDescription | RecordLines | Clock | CommandResponse | RunFinished
RUN_UPDATES: Codec[RunUpdate] = Codec(RunUpdate)
RUN_COMMANDS: Codec[CommandRequest] = Codec(CommandRequest)


def record_time_ns(record: Record) -> int:
    """Return a record's timestamp.

    The field is `time` in a client's operation history, and `mono_ns` in other files. Both use the same clock.
    """
    at_ns = record.get("mono_ns", record.get("time", 0))
    return at_ns if isinstance(at_ns, int) else 0
