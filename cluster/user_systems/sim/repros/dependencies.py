"""Records what a run of servers depends on, and compares it with a replay's.

Only a change to a *program* file or a parameter can count as a fix. Any file that may differ merely because the machine
does, such as a library, an interpreter or a shell tool, is a *system* file. A change from one shipped version of a
file to another is no fix either, even in a copy.

A repro masks its secrets, and replacing a masked value is no fix. A parameter with a token has a checksum, by which
a replay knows whether the file's default is the stored value.
"""

import hashlib
import os
import re
import shutil
from collections.abc import Iterable
from contextlib import suppress
from functools import cache, partial
from itertools import pairwise
from pathlib import Path

import msgspec

import cluster
from cluster.server_file.host import build_search_path
from cluster.server_file.model import ServerFile
from cluster.server_file.passwords import MASK, mask_passwords
from cluster.server_file.placeholders import expand_constants
from cluster.server_file.secret_references import compute_checksum, has_reference, hide_variables, is_hidden_form
from cluster.user_systems.sim.runtimes.native.build import describe_machine
from cluster.user_systems.sim.runtimes.native.settings import is_program_code
from cluster.user_systems.targets import Servers
lazy from cluster.user_systems.sim.servers.sandbox import resolve_folder  # other programs start faster without it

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
    shipped: tuple[str, ...] = ()  # the hashes of faultline's examples at that time
    checksums: dict[str, str] = {}  # of the `params` in which a token is masked


def _hash_file(path: str) -> str:
    status = os.stat(path)
    return _hash_version(path, (status.st_ino, status.st_size, status.st_ctime_ns))


@cache
def _hash_version(path: str, _version: object) -> str:
    with open(path, "rb") as file:
        return hashlib.file_digest(file, partial(hashlib.blake2b, digest_size=16)).hexdigest()


def _hash_examples() -> tuple[str, ...]:
    paths = sorted((Path(cluster.__file__).parent / "examples").iterdir())
    return tuple(_hash_file(str(path)) for path in paths if path.suffix in (".toml", ".py"))


def are_shipped(stored: Dependencies | None, hashes: Iterable[str]) -> bool:
    """Return whether these versions of a file all came with faultline, either now or when `stored` was recorded."""
    return set(hashes) <= {*_hash_examples(), *(stored.shipped if stored else ())}


def list_params(file: ServerFile) -> dict[str, str]:
    """Return the value of every parameter, with its secrets masked."""
    return _mask_params(file, Servers(file).list_secrets())


def _mask_params(file: ServerFile, secrets: tuple[str, ...]) -> dict[str, str]:
    params = (name for name in file.constants if name.startswith("param."))
    values = {name.removeprefix("param."): _to_stored_text(file.constants[name], secrets) for name in params}
    return {name: MASK if value and name.lower().endswith("password") else value for name, value in values.items()}


def _list_checksums(file: ServerFile) -> dict[str, str]:
    masked = list_params(file)
    values = _mask_params(file, Servers(file).list_other_secrets()).items()
    return {name: compute_checksum(value) for name, value in values if value != masked[name] and MASK not in value}


def has_param(file: ServerFile, name: str, value: str, stored: Dependencies | None) -> bool:
    """Return whether a parameter of the file has the `value` that a repro stores, as far as that can be told."""
    with_tokens = _mask_params(file, Servers(file).list_other_secrets())[name]
    if stored and name in stored.checksums:
        return compute_checksum(with_tokens) == stored.checksums[name]
    return is_hidden_form(value, list_params(file)[name]) or value == with_tokens  # an older repro has its tokens


def _to_stored_text(text: str, secrets: tuple[str, ...]) -> str:
    return mask_passwords(text, secrets).encode(errors="replace").decode()


def collect_dependencies(file: ServerFile, imports: Iterable[str]) -> Dependencies:
    """Describe a run of `file` on this machine, in which the programs read the files `imports`."""
    kind = Servers(file)
    secrets = kind.list_private_values()
    variables = kind.list_variables()
    params = {name: hide_variables(value, variables) for name, value in list_params(file).items()}
    places = {f"{{{name}}}": file.constants[name] for name in ("dir", "python") if name in file.constants}
    for server in file.servers:  # Redis, for one, sends this path to its peers
        executable = expand_constants(server.command[0], file.constants)
        path = shutil.which(executable, path=build_search_path(server, file.constants))
        places[f"the path of {server.group}'s executable"] = resolve_folder(path) if path else ""
    machine = describe_machine() | {name: _to_stored_text(path, secrets) for name, path in places.items()}
    found = Dependencies(params, {}, {}, machine, _hash_examples(), _list_checksums(file))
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
    params = [f"--param {name}" for name in current.params if _has_param_changed(stored, current, name)]
    updated = _list_updated_files(stored, current)
    return params + [name for name in _list_changed_files(stored.programs, current.programs) if name not in updated]


def _has_param_changed(stored: Dependencies, current: Dependencies, name: str) -> bool:
    if name not in stored.params:
        return False
    before = stored.params[name]
    after = current.params[name]
    if has_reference(before):  # it has the value of an `{env.NAME}` that is no secret
        return before != after and not is_hidden_form(before, after)
    if MASK in before:
        return False
    if has_reference(after):
        return not is_hidden_form(after, before)
    if MASK in after:  # a token in place of a setting can be a fix, as with `idempotency_key`
        return name in current.checksums and compute_checksum(before) != current.checksums[name]
    return before != after


def _list_updated_files(stored: Dependencies, current: Dependencies) -> list[str]:
    changed = _list_changed_files(stored.programs, current.programs)
    return [name for name in changed if are_shipped(stored, stored.programs[name] + current.programs[name])]


def list_system_changes(stored: Dependencies, current: Dependencies) -> list[str]:
    facts = [name for name, value in current.machine.items() if stored.machine.get(name, value) != value]
    updated = [f"the shipped {name}" for name in _list_updated_files(stored, current)]
    return updated + facts + _list_changed_files(stored.system, current.system)


def _list_changed_files(stored: Hashes, current: Hashes) -> list[str]:
    # A file that only one run reads proves nothing, because the schedule decides what is loaded.
    versions = ((name, set(stored.get(name, ())), set(digests)) for name, digests in current.items())
    return [name for name, before, after in versions if before - after and after - before]
