"""The versions, header and size limits of repro files, both of the built-in cluster and of a user's system.

Invariant: this module does not import the built-in simulator, which the repro of a user's system does not need.
"""

import re
from typing import Final

import msgspec

from cluster.core.errors import NewerFormat, UsageError
from cluster.text.documents import DocumentError, decode_json
from cluster.text.plaintext import TextDecodeError, decode_text

# The version of the file format. Each version added something:
# 2: command scripts (`Setup.script`).
# 3: debugger actions (`Setup.overrides`), and runs without a violation.
# 4: `simulator_revision`, `Setup.script_revision` and `recording`.
# 5: the gossip rate, tuning and workload.
# 6: `Setup.keep_going`. A run without it is still saved as version 5.
# 7: a run of a user's program (see `cluster.user_systems.sim.repros.repro`). The built-in cluster never uses this
# version. 8: more kinds of input in a program's setup, runs with an unknown verdict, and the causes of a failure. 9:
# `ProgramSetup.simulates_directories`, the hashes of a program's arguments and imported files, ordered links, and
#    the state that nodes report.
# 10: a run of a server file, with its dependencies. Other programs are still saved as version 9.
# 11: the crash points and waits of servers, and `ProgramSetup.numbers_repetitions`. Other programs need this version
#     only for a script with `every`.
# 12: `ProgramSetup.rereads_missing`, `checks_writes` and `keeps_lock_files`, `CrashPoint.tears`, and the facts of a
#     story as fields. It replaces version 11.
# 13: `ProgramSetup.follows_requests`, patterns that end in `returns data`, and the results of an application's requests
#     and checks. It replaces version 12. The built-in cluster uses it for `Setup.reenactment`, and for the
#     overrides of `what if`. It also has `ProgramSetup.resolves_names`.
# 14: the clients of a live lab in the built-in cluster, and `Reenactment.live`. For programs, it replaces version 13,
#     and has the options `baseline`, `restarts_drivers`, `has_refined_recovery` and `recovery_min_us`, as well as
#     `ProgramSetup.masks_tokens`, `Dependencies.checksums`, and two more aimed faults.
# 15: for programs, it replaces version 14. It has `ProgramSetup.keeps_settings`, and masked arguments and scripts.
VERSION: Final = 15
PROGRAM_VERSIONS: Final = (7, 8, 9, 10, 11, 12, 13, 14, 15)
VERSION_WITH_WHAT_IF: Final = 13
VERSION_WITH_LAB_CLIENTS: Final = 14
REPRO_BYTES_MAX: Final = 64 * 1024 * 1024
RECORDING_BYTES_MAX: Final = 8 * 1024 * 1024  # before compression
_FORMAT = re.compile(r"faultline repro ([1-9][0-9]{0,5})\Z")  # allow(prose): the name of the file format


class ReproHeader(msgspec.Struct, frozen=True):
    format: str
    program: object = None
    dependencies: object = None  # only a repro of servers has them


def is_program_repro(data: bytes, name: str) -> bool:
    """Return whether a repro is of a user's program or servers. Raise the same errors as `read_version`."""
    version = read_version(data, name)
    if version >= VERSION_WITH_WHAT_IF:
        return decode_json(decode_text(data), ReproHeader).program is not None
    return version in PROGRAM_VERSIONS


def read_version(data: bytes, name: str) -> int:
    """Return the format version of a repro file. Raise `NewerFormat` if it is too new, or `UsageError` if invalid."""
    try:
        written_as = " ".join(decode_json(decode_text(data), ReproHeader).format.split())
    except TextDecodeError as error:
        raise UsageError(f"{name}:{error.line}: not a faultline repro file: {error.reason}") from None
    except DocumentError as error:
        raise UsageError(f"{error.location(name)}: not a faultline repro file: {error.reason}") from error
    version = _FORMAT.match(written_as)
    if version is None:
        raise UsageError(
            f"{name}: not a faultline repro file: its format is {written_as!r}, not 'faultline repro {VERSION}'"
        )
    if int(version[1]) > VERSION:
        raise NewerFormat(name, "repro", int(version[1]), VERSION)
    return int(version[1])
