"""Imports the mypyc-compiled hot-path modules that `faultline compile` builds, in place of their sources.

`FAULTLINE_NATIVE=0` disables them, and `FAULTLINE_NATIVE=PATH` selects their directory.

Invariants:
- Compiled modules are optional, and behave like their sources.
- Either all are used or none, because they depend on each other's internals. A changed source file or a different
  Python version disables all of them.
"""

import importlib.util
import os
import sys
import zlib
from collections.abc import Mapping, Sequence
from importlib.machinery import EXTENSION_SUFFIXES, ModuleSpec
from pathlib import Path
from typing import Final
lazy import hashlib

# The state machines, the simulator and the checker. A compiled module must not define msgspec structs, which mypyc does
# not support, and classes must not inherit between compiled and interpreted modules in either direction.
MODULES: Final = (
    "cluster.net.framing",
    "cluster.storage.wal_writer",
    "cluster.check.register.append_content",
    "cluster.check.register.burst",
    "cluster.check.register.configuration",
    "cluster.check.register.dominance",
    "cluster.check.register.incremental_checker",
    "cluster.check.register.indexed_history",
    "cluster.check.register.last_observers",
    "cluster.check.register.linearization_graph",
    "cluster.check.live_checker",
    "cluster.check.register.live_witness",
    "cluster.check.register.look_ahead",
    "cluster.check.models",
    "cluster.check.register.register",
    "cluster.check.register.register_operations",
    "cluster.check.register.register_transitions",
    "cluster.check.register.search",
    "cluster.core.clock",
    "cluster.core.detect.phi",
    "cluster.core.detect.detector",
    "cluster.core.detect.window",
    "cluster.core.gossip.deltas",
    "cluster.core.gossip.machine",
    "cluster.core.gossip.state",
    "cluster.core.kv.history",
    "cluster.core.kv.keyspace",
    "cluster.core.kv.validation",
    "cluster.core.kv.span",
    "cluster.core.kv.store",
    "cluster.core.kv.txn",
    "cluster.core.raft.reconfiguration",
    "cluster.core.raft.compaction",
    "cluster.core.raft.election",
    "cluster.core.raft.lease",
    "cluster.core.raft.log",
    "cluster.core.raft.machine",
    "cluster.core.raft.write_tracker",
    "cluster.core.raft.progress",
    "cluster.core.raft.quorum",
    "cluster.core.raft.read_index",
    "cluster.core.raft.replication",
    "cluster.core.raft.snapshots",
    "cluster.core.raft.state",
    "cluster.core.raft.snapshot_sender",
    "cluster.core.raft.terms",
    "cluster.core.replica",
    "cluster.core.proposals",
    "cluster.sim.auditor",
    "cluster.sim.workload.clients",
    "cluster.sim.rng",
    "cluster.sim.machines.disk",
    "cluster.sim.workload.hot_keys",
    "cluster.sim.machines.host",
    "cluster.sim.workload.housekeeper",
    "cluster.sim.workload.lab_clients",
    "cluster.sim.checking.run_checker",
    "cluster.sim.machines.network",
    "cluster.sim.machines.steered_host",
    "cluster.sim.machines.steered_link",
    "cluster.sim.workload.script_clients",
    "cluster.sim.trace_hash",
    "cluster.sim.world",
    "cluster.telemetry.node_reports.replica_events",
)
ROOT: Final = Path(__file__).resolve().parents[2]
ENV_VAR: Final = "FAULTLINE_NATIVE"
MANIFEST: Final = "manifest"
# Identifies the Python version and platform that an extension module was built for.
_EXTENSION_SUFFIX: Final = EXTENSION_SUFFIXES[0]

# The states of the compiled modules: in use, disabled by `ENV_VAR`, not built, or out of date.
USED = "used"
OFF = "off"
NONE = "none"
STALE = "stale"


def build_directory() -> Path:
    """Return the directory for this checkout's compiled modules, by default inside the Python environment."""
    switch = os.environ.get(ENV_VAR, "1")
    if switch not in ("0", "1", ""):
        return Path(switch)
    checkout = f"{zlib.crc32(os.fsencode(ROOT)):08x}"  # every start needs this, and `hashlib` is slow to import
    return Path(sys.prefix) / "faultline-native" / checkout


def source_path(module: str) -> Path:
    """Return a module's source path, relative to the project root."""
    return Path(*module.split(".")).with_suffix(".py")


def build_manifest(files: Mapping[str, str], sources: Path) -> str:
    """Build the manifest for compiled `files` (module -> file name), with digests of the sources in `sources`."""
    lines = [f"for {_EXTENSION_SUFFIX}"]
    lines += [f"source {module} {_file_digest(sources / source_path(module))}" for module in MODULES]
    lines += [f"module {module} {name}" for module, name in files.items()]
    return "\n".join((*lines, ""))


def inspect_build(folder: Path, sources: Path) -> tuple[str, dict[str, Path]]:
    """Validate the build in `folder`. Return the build's state, and the compiled file of each module.

    No files are returned unless the state is `USED`.
    """
    try:
        lines = [line.split(" ") for line in (folder / MANIFEST).read_text(encoding="utf-8").splitlines()]
    except OSError, ValueError:
        return NONE, {}
    digests = {line[1]: line[2] for line in lines if line[0] == "source" and len(line) == 3}
    files = {line[1]: folder / line[2] for line in lines if line[0] == "module" and len(line) == 3}
    if (
        lines[:1] != [["for", _EXTENSION_SUFFIX]]
        or digests.keys() != set(MODULES)
        or not digests.keys() <= files.keys()
    ):
        return STALE, {}
    if any(_file_digest(sources / source_path(module)) != digest for module, digest in digests.items()):
        return STALE, {}
    return (USED, files) if all(path.is_file() for path in files.values()) else (STALE, {})


def _file_digest(path: Path) -> str:
    try:
        return hashlib.blake2b(path.read_bytes(), digest_size=16).hexdigest()
    except OSError:
        return "unreadable"


class _Finder:
    """A meta path finder that resolves modules to their compiled files."""

    def __init__(self, files: Mapping[str, Path]) -> None:
        self._files = files

    def find_spec(self, name: str, path: Sequence[str] | None, target: object = None) -> ModuleSpec | None:
        file = self._files.get(name)
        return None if file is None else importlib.util.spec_from_file_location(name, file)


def install_finder() -> str:
    """Make later imports use the compiled modules if they are enabled and up to date. Return the state."""
    if os.environ.get(ENV_VAR) == "0":
        return OFF
    state, files = inspect_build(build_directory(), ROOT)
    if files:
        sys.meta_path.insert(0, _Finder(files))
    return state


STATE: Final = install_finder()
