"""Reads and replays the repros that `sim --known` names."""

import os
from collections.abc import Iterable
from pathlib import Path

from msgspec.structs import replace

from cluster.check.violation import UNKNOWN
from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.scripts.expectation import CHECK_NAME
from cluster.sim.repros.repro_format import REPRO_BYTES_MAX
from cluster.text.input_files import read_input
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.repros.repro import Program, ProgramRepro, check_servers, decode_program_repro
from cluster.user_systems.sim.run.signature import Signature, hash_crash, list_needs
from cluster.user_systems.sim.setup import parse_lines

_TWINS = {"watch": "mvcc", "mvcc": "watch"}  # these workloads check watches by the same rules, and with the same codes


def load_known_failures(paths: Iterable[str], program: Program) -> dict[Signature, str]:
    """Return the path of the repro with each signature. A directory stands for its `.json` files."""
    repros: dict[str, tuple[Signature, ...]] = {}
    for path in paths:
        files = sorted(map(str, Path(path).glob("*.json"))) if os.path.isdir(path) else [path]
        repros |= {file: _read_signatures(file, program) for file in files}
    others = {signature: file for file, signatures in repros.items() for signature in signatures[1:]}
    return others | {signatures[0]: file for file, signatures in repros.items()}


def replay_known(path: str, program: Program) -> str:
    """Replay a known failure's repro. Return a warning, or "" if it still fails.

    If its bug is fixed, whatever matches its signature is another bug.
    """
    repro = decode_program_repro(read_input(path, REPRO_BYTES_MAX), path)
    assert repro is not None
    try:
        check_servers(repro, program)
        if run_program(program.launcher, repro.setup).find(repro.finding.kind):
            return ""
    except (UsageError, EnvironmentFailed) as error:
        return f"{path} cannot be replayed, so the failures that matched it may be another bug: {error}"
    return f"{path} no longer fails, so the failures that matched it may be another bug; search without it"


def _read_signatures(path: str, program: Program) -> tuple[Signature, ...]:
    repro = decode_program_repro(read_input(path, REPRO_BYTES_MAX), path)
    if repro is None:
        raise UsageError(f"--known: {path} is a repro of the built-in cluster")
    if not _is_of_program(repro, program):  # another program's failure could hide a bug of this one
        raise UsageError(f"--known: {path} is a failure of {repro.program.command}, not of {program.identity.command}")
    if repro.finding.check in (UNKNOWN, CHECK_NAME):
        raise UsageError(f"--known: {path} shows a stopped or vacuous run, or a missed `expect`, and no failed check")
    setup = repro.setup
    needs = list_needs([*parse_lines(setup, setup.faults), *parse_lines(setup, setup.script)])
    signatures = repro.signatures or (Signature(repro.finding.kind, needs, hash_crash(repro.finding)),)
    twins = (replace(each, kind=(_TWINS[each.kind[0]], each.kind[1])) for each in signatures if each.kind[0] in _TWINS)
    return (*signatures, *twins)


def _is_of_program(repro: ProgramRepro, program: Program) -> bool:
    """Compare only names, because a known failure stays known while the program is being changed."""
    stored, file = repro.setup.options.servers, program.launcher.servers
    if stored and file:
        return bool({each.group for each in stored.servers} & {each.group for each in file.servers})
    name = os.path.basename(program.launcher.runtime.program)
    return not (stored or file) and (name in repro.program.command or name not in program.identity.command)
