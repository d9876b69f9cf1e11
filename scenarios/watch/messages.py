"""The messages between an incident run and an attached UI, over a Unix socket in the run's private directory.

The run sends a `RunDescription` first and `RunFinished` last. In between, it sends its records, which are the JSON
lines that it writes to its files (`RecordLines`), and the current time (`Clock`). The UI can send a command, such as
`pause w1`, in a `CommandRequest`, and gets a `CommandResponse`. The user who enters commands is called the operator.

Invariants:
- Every event of a run reaches the UI as a record, so a finished run can be viewed like a live one.
- The UI controls a run only through commands.
"""

from __future__ import annotations

from typing import Any

import msgspec

from cluster.net.framing import Codec
from scenarios.records.outcome import Outcome
from scenarios.spec.view import View, Window

LINES_MAX = 500  # record lines per message
# Commands that the UI may send besides fault commands. Their texts must not change, for compatibility.
GO = "go"  # start a workload that is waiting
FREEZE = "stand"  # stop all processes and the run's clock
RESUME = "go on"  # end the freeze
# A manual run freezes before each planned fault and asks the operator what to inject. The answer `AS_PLANNED` injects
# the planned fault, and `NO_FAULT` skips it. Run directories store these values.
AS_PLANNED = "as it happened"
NO_FAULT = "nothing"


class ProcessDescription(msgspec.Struct, frozen=True, array_like=True):
    """A process of the run.

    Attributes:
        app: The module that it runs.
        client: Whether it sends the workload's requests. The run ends when all such processes have finished.
        starts_on_event: Whether it starts only when another process reports a certain event.
        editor: Whether an operator can type into it.
    """

    name: str
    app: str
    client: bool
    starts_on_event: bool
    editor: bool = False


class PlannedFault(msgspec.Struct, frozen=True, array_like=True):
    """A fault in the incident spec.

    Attributes:
        fault_type: The fault type, such as "pause".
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
    """The first message, which describes the run.

    Attributes:
        settings: The settings at the start of the run.
        planned_faults: The faults in the incident spec.
        live_settings: The settings that can change during the run, with their allowed values.
        rows: The IDs of the rows of the UI's table that are known before their first record, such as order IDs.
        failpoints: The places in the code at which an operator may inject a fault, such as "pay.before_charge@w1".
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
    view: View
    window: Window | None
    rows: tuple[str, ...]
    failpoints: tuple[str, ...] = ()
    uses_full_duration: bool = False


class RecordLines(msgspec.Struct, frozen=True, array_like=True, tag="told"):
    """Consecutive lines of one record file. `first` is the 1-based number of the first line."""

    file: str
    first: int
    lines: tuple[dict[str, Any], ...]


class Clock(msgspec.Struct, frozen=True, array_like=True, tag="clock"):
    """The run's current time.

    Attributes:
        unsent_bytes: Bytes of records that are written but not yet sent.
        frozen_ns: How long the current freeze has lasted, or 0.
    """

    mono_ns: int
    unsent_bytes: int
    frozen_ns: int = 0


class CommandResponse(msgspec.Struct, frozen=True, array_like=True, tag="answered"):
    """The response to a `CommandRequest`. `ok` means that the command was issued; its effect may come later."""

    request: int
    ok: bool
    text: str


class RunFinished(msgspec.Struct, frozen=True, array_like=True, tag="judged"):
    """The last message of a completed run, with its verdict."""

    outcome: Outcome


class CommandRequest(msgspec.Struct, frozen=True, array_like=True, tag="ask"):
    """A command line from the UI, such as `pause w1` or `GO`. `request` is a number that the response repeats."""

    request: int
    text: str


RunUpdate = RunDescription | RecordLines | Clock | CommandResponse | RunFinished
RUN_UPDATES: Codec[RunUpdate] = Codec(RunUpdate)
RUN_COMMANDS: Codec[CommandRequest] = Codec(CommandRequest)
