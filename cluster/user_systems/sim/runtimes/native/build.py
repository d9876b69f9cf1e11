"""Compiles the native runtime into the user's cache on first use, and probes whether it works on this machine."""

import hashlib
import os
import re
import shutil
import tempfile
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import Final

from cluster.core.errors import EnvironmentFailed
from cluster.processes.cleaner import remove_on_exit
from cluster.processes.limits import describe_memory_limits
from cluster.runtime.platform.system import describe_system, is_x86_64_linux
from cluster.user_systems.sim.runtimes.native.settings import (
    HOST_FILES,
    RANDOM_DEVICE_FILE,
    RUNTIME_FILE,
    Build,
    build_launch,
)
from cluster.user_systems.sim.runtimes.toolchain import capture_output, create_build_cache

SOURCE_DIR: Final = Path(__file__).parent
_C_STANDARD: Final = "-std=gnu23"
_COMPILER_REQUIREMENT: Final = "GCC 14, Clang 19 or later"  # GCC 13 lacks that option, and Clang 18 lacks `constexpr`
# Distributions turn on protections that need a C library, or its thread-local storage.
_C_FLAGS: Final = (
    "-O1",
    "-D_GNU_SOURCE",
    "-U_FORTIFY_SOURCE",
    "-ffreestanding",
    "-fno-stack-protector",
    "-fno-strict-aliasing",
    "-nostdlib",
)
# Programs that are not relocatable need the usual address. runtime/state.h has the rest of the layout.
_LINK_FLAGS: Final = ("-fPIE", "-static", "-Wl,-Ttext-segment=0x561000000000")
_RESERVED_GIB: Final = 5.2  # for the socket buffers and the threads' stacks in runtime/state.h
_PROBE: Final = ("/bin/sh", "-c", "(echo $$)")  # loads a program, forks and waits


@cache
def find_build() -> Build:
    """Return a working runtime. Raise `EnvironmentFailed` with the reason if there can be none."""
    if not is_x86_64_linux():
        raise EnvironmentFailed(f"the native runtime needs x86-64 Linux, not {describe_system()}")
    sources = b"".join(path.read_bytes() for path in sorted(SOURCE_DIR.rglob("*.[ch]")))
    digest = hashlib.sha256(sources + repr((_C_STANDARD, _C_FLAGS, _LINK_FLAGS, HOST_FILES)).encode()).hexdigest()
    directory = create_build_cache("runtime") / digest[:16]
    if not (directory / RUNTIME_FILE).exists():
        _install(directory)
    with suppress(EnvironmentFailed):  # most AMD processors and some hypervisors cannot trap cpuid
        return _probe(Build(directory, traps_cpuid=True))
    return _probe(Build(directory, traps_cpuid=False))


def explain_unavailable() -> str:
    """Return why native programs cannot be simulated here, or "" if they can."""
    try:
        find_build()
    except EnvironmentFailed as error:
        return str(error)
    return ""


def explain_memory_limit() -> str:
    """Return why a simulated program may be unable to allocate memory, or "" if there is no limit."""
    limits = describe_memory_limits()
    return limits and f"{limits}, but the simulator reserves {_RESERVED_GIB} GiB of address space beside each program"


def _find_compiler() -> str:
    """Return the first compiler on PATH that supports C23."""
    installed = _list_compilers()
    if not installed:
        raise EnvironmentFailed(f"the native runtime needs a C compiler; install {_COMPILER_REQUIREMENT}")
    # A compiler that fails for another reason is chosen too, so that its own error is reported.
    for compiler in installed:
        if not _is_too_old(compiler):
            return compiler
    raise EnvironmentFailed(
        f"the native runtime needs C23, which {installed[0]} does not support; install {_COMPILER_REQUIREMENT}"
    )


def _list_compilers() -> list[str]:
    """Return the compilers on PATH, the default first. A distribution installs a newer one beside it, as `gcc-14`."""
    found = []
    for pattern in ("cc", "gcc", "clang", "gcc-[1-9][0-9]", "clang-[1-9][0-9]"):
        for folder in os.get_exec_path():
            found += sorted(Path(folder).absolute().glob(pattern), reverse=True)
    return [str(path) for path in found if shutil.which(path)]


def _is_too_old(compiler: str) -> bool:
    """Return whether a compiler works, but rejects C23."""
    check = [compiler, "-fsyntax-only", "-x", "c", "/dev/null"]
    status, _, _ = capture_output([*check, _C_STANDARD, "-include", str(SOURCE_DIR / "c23_probe.h")])
    if status == 0:
        return False
    status, _, _ = capture_output(check)
    return status == 0


def run_compiler(directory: Path, arguments: list[str]) -> None:
    variables = {"TMPDIR": str(directory), "LC_ALL": "C"}
    status, _, errors = capture_output([_find_compiler(), _C_STANDARD, *arguments], str(directory), variables)
    if status != 0:
        lines = errors.splitlines() or [f"exit code {status}"]
        reason = next((line for line in lines if "error" in line), lines[-1]).removeprefix(f"{SOURCE_DIR}/")
        raise EnvironmentFailed(f"the C compiler failed: {reason}")


def compile_runtime(directory: Path, *extra_flags: str) -> None:
    flags = [*_C_FLAGS, *extra_flags]
    # One translation unit compiles several times faster, because the headers are read once.
    unit = [word for path in sorted(SOURCE_DIR.glob("runtime/*.c")) for word in ("-include", str(path))]
    run_compiler(directory, [*flags, *_LINK_FLAGS, *unit, "-x", "c", "/dev/null", "-o", RUNTIME_FILE])
    run_compiler(directory, [*flags, "-fPIC", "-shared", str(SOURCE_DIR / "random_device.c"), "-o", RANDOM_DEVICE_FILE])


def _install(directory: Path) -> None:
    scratch = Path(tempfile.mkdtemp(dir=directory.parent))
    with remove_on_exit(scratch):
        compile_runtime(scratch)
        for name, text in HOST_FILES.items():
            (scratch / name).parent.mkdir(parents=True, exist_ok=True)
            (scratch / name).write_text(text, encoding="utf-8")
        # Another process may install the same files meanwhile. The runtime comes last, and marks them as complete.
        for name in (*HOST_FILES, RANDOM_DEVICE_FILE, RUNTIME_FILE):
            (directory / name).parent.mkdir(parents=True, exist_ok=True)
            (scratch / name).replace(directory / name)


def _probe(build: Build) -> Build:
    command, _ = build_launch(build, _PROBE, "probe", {})
    status, output, errors = capture_output(command)
    if '{"type":"exit","number":0}' not in output:  # only a trapped call can report this
        reason = errors.strip().partition("\n")[0] or f"the native runtime failed with status {status}"
        limit = explain_memory_limit()
        raise EnvironmentFailed(f"{limit}; {reason}" if limit else reason)
    return build


@cache
def describe_machine() -> dict[str, str]:
    """Return the properties of this machine that can change a run."""
    build = find_build()
    flags = re.search(r"(?m)^flags\s*: (.*)", Path("/proc/cpuinfo").read_text(encoding="utf-8"))
    return {
        "the CPU": flags[1] if flags else "",
        "CPUID trapping": "on" if build.traps_cpuid else "off",
        "the kernel": os.uname().release,
        "the native runtime": build.directory.name,
    }
