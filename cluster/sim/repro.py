"""Repro files: the setup of a simulated run, its expected result, and a recording of how it ended.

A *step* is one event of the simulation. An *override* is a debugger action at one step, such as dropping a message.

The file alone determines the run, regardless of command-line options or the machine. A replay matches the stored run if
the same checker reports a violation at the same step, and the trace hash (a hash of all node inputs) is the same. The
text of the violation is not compared.
"""

from __future__ import annotations

import hashlib
import re
from typing import Any, Final

import msgspec

from cluster.check.violation import Violation
from cluster.core.errors import NewerFormat, UsageError
from cluster.sim.flight_recorder import record_run
from cluster.sim.overrides import parse_override
from cluster.sim.run import Outcome, run
from cluster.sim.run_checker import RunListener
from cluster.sim.schedule import iter_schedule
from cluster.sim.script_run import compile_script
from cluster.sim.setup import Setup, check_setup, sample_environment
from cluster.text.documents import DocumentError, decode_json
from cluster.text.plaintext import TextDecodeError, decode_text

# The version of the file format. Version 2 added scripts. Version 3 added debugger overrides and runs without a
# violation. Version 4 added `simulator_revision`, `Setup.script_revision` and the recording. Version 5 added the gossip
# rate, tuning and workload.
VERSION: Final = 5
# The version of the simulator's behaviour. Increment it when a change to the protocols or the simulator alters the run
# of an existing seed; the saved repros in the tests detect such a change. Revision 2 affects only runs with more than
# 64 clients: their final check now reads back the keys of every client.
SIMULATOR_REVISION: Final = 2
REPRO_BYTES_MAX: Final = 64 * 1024 * 1024
_NO_VIOLATION = Violation("", 0, "")
_FORMAT = re.compile(r"faultline repro ([1-9][0-9]{0,5})\Z")


class _FormatField(msgspec.Struct, frozen=True):
    format: str


class _StoredSetup(msgspec.Struct, frozen=True):
    """The setup exactly as it is in the file, without defaults for the fields that later releases added."""

    setup: dict[str, Any]
    setup_hash: str = ""


class Repro(msgspec.Struct, frozen=True, kw_only=True):
    """A run in which checker `monitor` reports a violation at step `at_step`. `monitor` is empty if there is none.

    `evidence` describes the violation in one line, and `witness` lists the records that prove it; both are for display.
    In files before version 4, `simulator_revision` is 0 and `recording` is empty. `edited` is not stored: it is true if
    the setup was changed by hand after the file was written.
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
    setup = outcome.setup if outcome.setup.schedule is None else msgspec.structs.replace(outcome.setup, faults=())
    return Repro(
        format=f"faultline repro {VERSION}",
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
    """Decode a repro of any version, in any common text encoding.

    Raise `NewerFormat` if the file's version is too new for this release, and `UsageError` if the file is invalid.
    """
    try:
        repro = _decode(decode_text(data), name)
    except TextDecodeError as error:
        raise UsageError(f"{name}:{error.line}: not a faultline repro file: {error.reason}") from None
    except DocumentError as error:
        raise UsageError(f"{error.location(name)}: not a faultline repro file: {error.reason}") from error
    try:
        _validate(repro.setup)
    except UsageError as error:
        raise UsageError(f"{name}: {error}") from error
    return repro


def _decode(text: str, name: str) -> Repro:
    written_as = " ".join(decode_json(text, _FormatField).format.split())
    version = _FORMAT.match(written_as)
    if version is None:
        raise UsageError(
            f"{name}: not a faultline repro file: its format is {written_as!r}, not 'faultline repro {VERSION}'"
        )
    if int(version[1]) > VERSION:
        raise NewerFormat(name, "repro", int(version[1]), VERSION)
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
    """Parse every line of the setup. Raise `UsageError` if one is invalid."""
    check_setup(setup)
    if setup.schedule is not None:
        list(iter_schedule(setup, sample_environment(setup)))
    if setup.script:
        compile_script("\n".join(setup.script), "script", setup.members)
    for line in setup.overrides:
        parse_override(line)


def replay(repro: Repro, run_listener: RunListener | None = None) -> tuple[Outcome, bool]:
    """Run the setup again. Return the outcome, and whether it matches the stored run.

    Raise `UsageError` if an override does not apply.
    """
    outcome = run(repro.setup, run_listener)
    return outcome, is_same_run(repro, outcome)


def try_replay(repro: Repro, run_listener: RunListener | None = None) -> Outcome | None:
    """Run the setup again. Return None if the run differs so much that a debugger override no longer applies."""
    try:
        return run(repro.setup, run_listener)
    except UsageError:
        if repro.edited or not repro.setup.overrides:
            raise
        return None


def is_same_run(repro: Repro, outcome: Outcome | None) -> bool:
    """Return whether `outcome` is the stored run, input for input, with the same violation at the same step."""
    if outcome is None:
        return False
    monitor = "" if outcome.violation is None else outcome.violation.check_name
    return (monitor, outcome.at_step, outcome.trace_hash) == (repro.monitor, repro.at_step, repro.trace_hash)
