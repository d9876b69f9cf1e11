"""Records what a run of servers depends on, and compares it with a replay's.

Only a change to a *program* file or a parameter can count as a fix. Any file that may differ merely because the machine
does, such as a library, an interpreter or a shell tool, is a *system* file.
"""

from __future__ import annotations

import hashlib
import os
import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from functools import cache, partial
from itertools import pairwise

import msgspec

from cluster.external.sim.runtimes.native.build import describe_machine
from cluster.external.sim.runtimes.native.settings import is_program_code
from cluster.external.sim.servers.sandbox import resolve_folder
from cluster.external.targets import Servers
from cluster.server_file.host import build_search_path
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import MASK, mask_passwords
from cluster.server_file.placeholders import expand_constants

# An interpreter, a wrapper or a part of Python's standard library, wherever it is installed
_INTERPRETER_FILE = re.compile(
    r"/(python[\d.]*|ruby[\d.]*|perl|java|node|dotnet|(ba|da|z)?sh|env|nice|timeout|stdbuf|pyvenv\.cfg)$"
    r"|/lib/python[\d.]+/(?!(site|dist)-packages/)"
)
_SHARED_LIBRARY = re.compile(r"\.so[\d.]*$")
_BYTECODE = re.compile(r"__pycache__/([^/.]+)\.[^/]*pyc$")

# The hashes of the files with each base name. Without directories, they can be compared between machines.
Hashes = dict[str, list[str]]


class Dependencies(msgspec.Struct, frozen=True):
    """`machine` has the other facts that can change a run, by the name that messages use."""

    params: dict[str, str]
    programs: Hashes
    system: Hashes
    machine: dict[str, str]


def _hash_file(path: str) -> str:
    status = os.stat(path)
    return _hash_version(path, (status.st_ino, status.st_size, status.st_ctime_ns))


@cache
def _hash_version(path: str, _version: object) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, partial(hashlib.blake2b, digest_size=16)).hexdigest()


def list_params(file: ServerFile) -> dict[str, str]:
    """Return the value of every parameter, with its secrets masked."""
    secrets = Servers(file).list_secrets()
    params = (name for name in file.constants if name.startswith("param."))
    values = {name.removeprefix("param."): _to_stored_text(file.constants[name], secrets) for name in params}
    return {name: MASK if value and name.lower().endswith("password") else value for name, value in values.items()}


def _to_stored_text(text: str, secrets: tuple[str, ...]) -> str:
    return mask_passwords(text, secrets).encode(errors="replace").decode()


def collect_dependencies(file: ServerFile, imports: Iterable[str]) -> Dependencies:
    """Describe a run of `file` on this machine, in which the programs read the files `imports`."""
    secrets = Servers(file).list_secrets()
    places = {f"{{{name}}}": file.constants[name] for name in ("dir", "python") if name in file.constants}
    for server in file.servers:  # Redis, for one, sends this path to its peers
        executable = expand_constants(server.command[0], file.constants)
        path = shutil.which(executable, path=build_search_path(server, file.constants))
        places[f"the path of {server.group}'s executable"] = resolve_folder(path) if path else ""
    machine = describe_machine() | {name: _to_stored_text(path, secrets) for name, path in places.items()}
    found = Dependencies(list_params(file), {}, {}, machine)
    named = _find_named_files(file)
    folder = os.path.realpath(os.path.dirname(file.path))
    # Python reads bytecode in place of its source, and bytecode contains the source's modification time.
    paths = {os.path.realpath(_BYTECODE.sub(r"\1.py", path)) for path in imports}
    for path in sorted(filter(os.path.isfile, paths)):  # a device such as /dev/urandom has no end
        is_code = is_program_code(path) and not _SHARED_LIBRARY.search(path)
        is_program = path in named or path.startswith(f"{folder}/") or is_code
        hashes = found.programs if is_program and not _INTERPRETER_FILE.search(path) else found.system
        with suppress(OSError):
            digest = _hash_file(path)
            hashes.setdefault(_to_stored_text(os.path.basename(named.get(path, path)), secrets), []).append(digest)
    return found


def _find_named_files(file: ServerFile) -> dict[str, str]:
    """Return the words of the servers' commands, by the real path of the executable or file that each may name."""
    named: dict[str, str] = {}
    for server in file.servers:
        words = [expand_constants(word, file.constants) for word in server.command]
        cwd = expand_constants(server.cwd, file.constants)
        named |= {os.path.realpath(os.path.join(cwd, part)): part for word in words for part in re.split("[=:]", word)}
        started_by_shell = [word for previous, word in pairwise(" ".join(words).split()) if previous == "exec"]
        for word in (words[0], *started_by_shell):
            named[os.path.realpath(shutil.which(word, path=build_search_path(server, file.constants)) or word)] = word
    return named


def list_program_changes(stored: Dependencies, current: Dependencies) -> list[str]:
    values = ((name, stored.params.get(name, value), value) for name, value in current.params.items())
    params = [f"--param {name}" for name, before, after in values if before != after and MASK not in before + after]
    return params + _list_changed_files(stored.programs, current.programs)


def list_system_changes(stored: Dependencies, current: Dependencies) -> list[str]:
    facts = [name for name, value in current.machine.items() if stored.machine.get(name, value) != value]
    return facts + _list_changed_files(stored.system, current.system)


def _list_changed_files(stored: Hashes, current: Hashes) -> list[str]:
    # A file that only one run reads proves nothing, because the schedule decides what is loaded.
    versions = ((name, set(stored.get(name, ())), set(digests)) for name, digests in current.items())
    return [name for name, before, after in versions if before - after and after - before]
