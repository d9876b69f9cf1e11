"""What a run tells the user about its nodes: a failed start, an unsaved term, and untested durability."""

from collections.abc import Container, Iterable, Sequence
from typing import Final

from cluster.check.invariants.monotonic_term import MonotonicTerm
from cluster.core.types import Micros
from cluster.processes.state_dir import state_home
from cluster.telemetry.event_types.reported_state import StateViolated
from cluster.text.output_files import write_atomically
from cluster.user_systems.sim.disk.machine import Machine, list_first
from cluster.user_systems.sim.disk.mappings import MAPPED_BYTES_MAX
from cluster.user_systems.sim.runtimes.base import Runtime

FSYNC_NOTE: Final = "fsync"  # the key of a note that does not apply to a sweep in which another seed lost power
UNTESTED_POWER_NOTE: Final = "untested power"  # the key of a note that makes a sweep vacuous
_USE_NATIVE: Final = "pass --runtime native, which needs x86-64 Linux, or use crash instead of power"


def save_log(node: str, lines: Sequence[str]) -> str:
    """Save the stderr of a node that failed to start, and return an error suffix with the path, if any."""
    if not lines or (home := state_home()) is None:
        return ""
    path = home / "sim" / f"{node}.log"
    try:
        path.parent.mkdir(mode=0o700, exist_ok=True)
        write_atomically(path, "\n".join([*lines, ""]).encode())
    except OSError as error:
        return f" (cannot write {path}: {error.strerror})"
    return f" (see {path})"


def explain_lost_term(violation: StateViolated, exited_us: Micros) -> str:
    """Return a hint if a node's term decreased in a restart, or "". Its previous process ended at `exited_us`."""
    if violation.check_name != MonotonicTerm.name or violation.facts[0].at_us > exited_us:
        return ""
    return (
        f"{violation.node} did not save its term durably, or did not load it. That hides other bugs; "
        "to search without crashes, use --faults partition,latency,pause"
    )


def list_disk_notes(runtime: Runtime, machines: Iterable[Machine], verbs: Container[str]) -> dict[str, str]:
    """Return what the injected faults, which have these verbs, did not test. The keys identify the notes."""
    if "crash" not in verbs and "power" not in verbs:
        return {}
    if "power" not in verbs:
        options = " and pass --runtime native" if runtime.untested_fsync_note else ""
        return {FSYNC_NOTE: f"a crash keeps all written data, so fsync was not tested; add power to --faults{options}"}
    if runtime.untested_fsync_note:
        return {UNTESTED_POWER_NOTE: f"{runtime.untested_fsync_note}; {_USE_NATIVE}"}
    disks = [each.disk for each in machines if each.disk]
    if mapped := sorted({path for disk in disks for path in disk.untested_paths}):
        reasons = f"over {MAPPED_BYTES_MAX >> 20} MiB, or appended to"
        return {UNTESTED_POWER_NOTE: f"power loss left these mapped files intact ({reasons}): {list_first(mapped)}"}
    paths = sorted({path for disk in disks for path in disk.pinned_paths})
    if not paths:
        return {}
    text = f"power loss left these files intact ({runtime.pinning_reasons}): {list_first(paths)}"
    # The native runtime spares only what needs no sync, such as SQLite's index, or what no runtime can follow.
    return {"pinned": text} if runtime.reports_byte_ranges else {UNTESTED_POWER_NOTE: f"{text}; {_USE_NATIVE}"}
