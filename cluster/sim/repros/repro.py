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
from cluster.sim.debugging.overrides import adds_lab_clients, parse_override, uses_new_actions
from cluster.sim.environment import sample_environment
from cluster.sim.faults.schedule import iter_schedule
from cluster.sim.repros.flight_recorder import record_run
from cluster.sim.repros.repro_format import REPRO_BYTES_MAX as REPRO_BYTES_MAX
from cluster.sim.repros.repro_format import VERSION as VERSION
from cluster.sim.repros.repro_format import (
    VERSION_WITH_LAB_CLIENTS,
    VERSION_WITH_WHAT_IF,
    ReproHeader,
    is_program_repro,
)
from cluster.sim.run import Outcome, run
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup, check_setup
from cluster.text.documents import DocumentError, decode_json
from cluster.text.escaping import quote_path
from cluster.text.plaintext import decode_text

_VERSION_WITH_KEEP_GOING: Final = 6
_VERSION_WITHOUT_KEEP_GOING: Final = 5
# The version of the simulator's behaviour. Increment it when a change to the protocols or the simulator alters the run
# of an existing seed. The saved repros in the tests detect such a change.
# Revision 2 affects only runs with more than 64 clients: their final check now reads back the keys of every client.
SIMULATOR_REVISION: Final = 2
_NO_VIOLATION = Violation("", 0, "")


class _StoredSetup(msgspec.Struct, frozen=True):
    """The setup exactly as it is in the file, without defaults for the fields that later releases added."""

    setup: dict[str, Any]
    setup_hash: str = ""


class Repro(msgspec.Struct, frozen=True, kw_only=True):
    """The contents of a repro file.

    Attributes:
        simulator_revision: The `SIMULATOR_REVISION` that wrote the file, or 0 before file version 4.
        monitor: The name of the violated check, or "" if the run has no violation.
        evidence: A one-line description of the violation, for display.
        witness: The lines that prove the violation, for display.
        at_step: The number of simulation steps up to the violation.
        trace_hash: A hash of all inputs that the nodes handled.
        recording: A recording of the end of the run. Empty before file version 4.
        edited: Whether the setup in the file was changed by hand. This is detected on reading, and is not stored.
    """

    format: str
    simulator_revision: int = 0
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
        format=f"faultline repro {_choose_version(setup)}",
        simulator_revision=SIMULATOR_REVISION,
        monitor=violation.check_name,
        evidence=violation.evidence,
        witness=violation.witness,
        at_step=outcome.at_step,
        trace_hash=outcome.trace_hash,
        setup=setup,
        recording=record_run(setup),
    )


def _choose_version(setup: Setup) -> int:
    """Return the oldest version that can hold the setup, so that earlier releases read as many files as possible."""
    plan = setup.reenactment
    if (plan is not None and plan.has_lab_clients) or adds_lab_clients(setup.overrides):
        return VERSION_WITH_LAB_CLIENTS
    if plan is not None or uses_new_actions(setup.overrides):
        return VERSION_WITH_WHAT_IF
    return _VERSION_WITH_KEEP_GOING if setup.keep_going else _VERSION_WITHOUT_KEEP_GOING


def encode_repro(repro: Repro) -> bytes:
    """Encode a repro as JSON that a person can read and edit. The recording is one Base64 string at the end."""
    document = msgspec.to_builtins(repro)
    del document["edited"]
    if repro.setup.reenactment is None:
        del document["setup"]["reenactment"]
    document["setup_hash"] = _hash_setup(document["setup"])
    document["recording"] = document.pop("recording")
    return msgspec.json.format(msgspec.json.encode(document), indent=2) + b"\n"


def decode_repro(data: bytes, name: str) -> Repro:
    """Decode a repro of any version, in any common text encoding. `name` is the file name for error messages.

    Raise `NewerFormat` if the file's version is too new for this release, and `UsageError` if the file is invalid.
    """
    if is_program_repro(data, name):
        is_of_servers = decode_json(decode_text(data), ReproHeader).dependencies is not None
        kind, argument = ("servers", "FILE.toml") if is_of_servers else ("a program", "PROGRAM")
        raise UsageError(f"{name} is the repro of {kind}: use `faultline sim --repro {quote_path(name)} {argument}`")
    try:
        repro = _decode(decode_text(data))
    except DocumentError as error:
        raise UsageError(f"{error.location(name)}: not a faultline repro file: {error.reason}") from error
    try:
        _validate(repro.setup)
    except UsageError as error:
        raise UsageError(f"{name}: {error}") from error
    return repro


def _decode(text: str) -> Repro:
    repro = decode_json(text, Repro)
    stored = decode_json(text, _StoredSetup)
    setup = repro.setup
    if setup.script and "script_revision" not in stored.setup:
        setup = msgspec.structs.replace(setup, script_revision=1)
    if "gossip_revision" not in stored.setup:
        setup = msgspec.structs.replace(setup, gossip_revision=1)
    edited = bool(stored.setup_hash) and stored.setup_hash != _hash_setup(stored.setup)
    return msgspec.structs.replace(repro, setup=setup, edited=edited)


def _hash_setup(setup: dict[str, Any]) -> str:
    return hashlib.blake2b(msgspec.json.encode(setup, order="sorted"), digest_size=8).hexdigest()


def _validate(setup: Setup) -> None:
    """Check the setup, including its fault schedule, script and debugger actions. Raise `UsageError` if invalid."""
    check_setup(setup)
    if setup.schedule is not None:
        list(iter_schedule(setup, sample_environment(setup)))
    if setup.reenactment is not None:
        parse_script_lines("\n".join(setup.script))  # it may also have `set`
    elif setup.script:
        compile_script("\n".join(setup.script), "script", setup.members)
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
