"""Writes, reads and replays repro files, which reproduce one simulated run on any machine.

For example, when a seed loses a write, its repro stores all inputs of the run (the `Setup`) and the violation that was
found. Replaying the repro runs that setup again and compares the results. Command-line options do not affect a replay.
"""

import hashlib
from typing import Any, Final

import msgspec

from cluster.check.violation import Violation
from cluster.commands.script import parse_script_lines
from cluster.core.errors import UsageError
from cluster.sim.checking.run_checker import RunListener
from cluster.sim.environment import sample_environment
from cluster.sim.faults.schedule import iter_schedule
from cluster.sim.repros.flight_recorder import record_run
from cluster.sim.repros.migrations import migrate
from cluster.sim.repros.repro_format import FORMAT, StoredRepro, convert_document, parse_repro
from cluster.sim.run import Outcome, run
from cluster.sim.scripting.overrides import parse_override
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup, check_setup
from cluster.text.escaping import quote_path

# The version of the simulator's behaviour. Increment it when a change to the protocols or the simulator alters the run
# of an existing seed. The saved repros in the tests detect such a change.
# Revision 2 affects only runs with more than 64 clients: their final check now reads back the keys of every client.
SIMULATOR_REVISION: Final = 2
_NO_VIOLATION = Violation("", 0, "")


class Repro(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of a repro file.

    Attributes:
        simulator_revision: The `SIMULATOR_REVISION` that wrote the file, or 0 if that is unknown.
        monitor: The name of the violated check, or "" if the run has no violation.
        evidence: A one-line description of the violation, for display.
        witness: The lines that prove the violation, for display.
        at_step: The number of simulation steps up to the violation.
        trace_hash: A hash of all inputs that the nodes handled.
        recording: A recording of the end of the run. The oldest repros have none.
        edited: Whether the setup in the file was changed by hand. This is detected on reading, and is not stored.
    """

    format: str
    simulator_revision: int
    monitor: str
    evidence: str
    witness: tuple[str, ...]
    at_step: int
    trace_hash: str
    setup: Setup
    recording: bytes = b""
    edited: bool = False


def build_repro(outcome: Outcome) -> Repro:
    """Build the repro of a finished run. This runs the simulation once more, to record it."""
    violation = outcome.violation or _NO_VIOLATION
    setup = outcome.setup if outcome.setup.schedule is None else msgspec.structs.replace(outcome.setup, fault_kinds=())
    return Repro(
        format=FORMAT,
        simulator_revision=SIMULATOR_REVISION,
        monitor=violation.check_name,
        evidence=violation.evidence,
        witness=violation.witness,
        at_step=outcome.at_step,
        trace_hash=outcome.trace_hash,
        setup=setup,
        recording=record_run(setup),
    )


def encode_repro(repro: Repro) -> bytes:
    """Encode a repro as JSON that a person can read and edit. The recording is one Base64 string at the end."""
    document = msgspec.to_builtins(repro)
    del document["edited"]
    document["setup_hash"] = _hash_setup(document["setup"])
    document["recording"] = document.pop("recording")
    return msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n"


def decode_repro(data: bytes, name: str) -> Repro:
    """Decode a repro of any version. Raise the errors of `parse_repro`, and `UsageError` if its setup is invalid."""
    return convert_repro(parse_repro(data, name), name)


def convert_repro(stored: StoredRepro, name: str) -> Repro:
    if stored.is_of_program:
        kind, argument = ("servers", "FILE.toml") if stored.is_of_servers else ("a program", "PROGRAM")
        raise UsageError(f"{name} is the repro of {kind}: use `faultline sim --repro {quote_path(name)} {argument}`")
    stored_hash = stored.document.get("setup_hash")
    edited = bool(stored_hash) and stored_hash != _hash_setup(stored.document["setup"])
    repro = convert_document(migrate(stored.document, stored.version), Repro, name)
    try:
        _validate(repro.setup)
    except UsageError as error:
        raise UsageError(f"{name}: {error}") from error
    return msgspec.structs.replace(repro, edited=edited)


def _hash_setup(setup: dict[str, Any]) -> str:
    return hashlib.blake2b(msgspec.json.encode(setup, order="sorted"), digest_size=8).hexdigest()


def _validate(setup: Setup) -> None:
    """Check the setup, including its fault schedule, script and debugger actions. Raise `UsageError` if invalid."""
    check_setup(setup)
    if setup.schedule is not None:
        list(iter_schedule(setup, sample_environment(setup)))
    if setup.reenactment is not None:
        parse_script_lines("\n".join(setup.script))  # its nodes come and go
    elif setup.script:
        compile_script("\n".join(setup.script), "script", setup.members, setup.zones)
    for line in setup.overrides:
        parse_override(line)


def replay(repro: Repro, run_listener: RunListener | None = None) -> tuple[Outcome, bool]:
    """Run the stored setup. Return the outcome, and whether it matches the stored run.

    Raise `UsageError` if a stored debugger action, such as dropping a particular message, cannot be applied.
    """
    outcome = run(repro.setup, run_listener)
    return outcome, is_same_run(repro, outcome)


def try_replay(repro: Repro, run_listener: RunListener | None = None) -> Outcome | None:
    """Run the stored setup. Return None if the run has diverged so that a stored debugger action cannot be applied."""
    try:
        return run(repro.setup, run_listener)
    except UsageError:
        if repro.edited or not repro.setup.overrides:
            raise
        return None


def is_same_run(repro: Repro, outcome: Outcome | None) -> bool:
    """Return whether `outcome` has the stored trace hash, and violates the same check at the same step."""
    if outcome is None:
        return False
    monitor = "" if outcome.violation is None else outcome.violation.check_name
    return (monitor, outcome.at_step, outcome.trace_hash) == (repro.monitor, repro.at_step, repro.trace_hash)
