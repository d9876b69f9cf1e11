"""Implements `faultline compile`: compiles the hot-path modules with mypyc and verifies them against the sources.

Invariants:
- The sources are not modified: the compiler works on a copy. In a checkout, the build tools are installed from
  locked requirements into a separate environment.
- A build is installed only if it gives the same simulator results as the sources for a set of seeds.
- A partial build is never used. An interrupted compilation leaves the previous build in place.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import sysconfig
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import msgspec
import psutil

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime import extras, native
from cluster.text.input_files import starts_with

Progress = Callable[[str], None]

VERIFICATION_SEEDS = 8
_COMPILE_TIMEOUT_S = 1_200
_VERIFY_TIMEOUT_S = 300
# On SIGTERM, or when the parent exits, kill the whole process group, which includes the C compilers.
_EXIT_WITH_PARENT_SCRIPT = """\
import os, signal, threading, time
signal.signal(signal.SIGTERM, lambda *_: os.killpg(0, signal.SIGKILL))
def watch_parent(parent):
    while os.getppid() == parent:
        time.sleep(0.1)
    os.killpg(0, signal.SIGKILL)
threading.Thread(target=watch_parent, args=(os.getppid(),), daemon=True).start()
"""
# Runs in the build tools' interpreter, with the copy of the sources as its working directory.
_COMPILE_SCRIPT = """\
import json, os, sys
os.nice(10)  # give priority to any running lab
from mypyc.build import mypycify
from setuptools import setup
files, python = json.loads(sys.argv[1])
options = ["--config-file=", "--cache-dir=/dev/null", "--ignore-missing-imports", f"--python-executable={python}"]
extensions = mypycify([*options, *files], opt_level="2")
for extension in extensions:  # GCC spends half a minute on this warning, in 30 MB of generated code
    extension.extra_compile_args = [*extension.extra_compile_args, "-Wno-misleading-indentation"]
arguments = ["-q", "build_ext", "--inplace", f"-j{os.cpu_count() or 1}"]
setup(name="native", packages=[], ext_modules=extensions, script_args=arguments)
"""
# Runs the verification seeds after a warm-up run, and prints their outcomes and CPU time.
_VERIFY_SCRIPT = """\
import json, sys, time
from cluster.runtime import extras, native
from cluster.sim.run import run
from cluster.sim.setup import Setup
run(Setup(seed=0, steps=2_000))
began = time.process_time()
outcomes = [run(Setup(seed=seed, steps=6_000)) for seed in range(int(sys.argv[1]))]
cpu_s = time.process_time() - began
print(json.dumps({"state": native.STATE, "cpu_s": cpu_s, "outcomes": [repr(outcome) for outcome in outcomes]}))
"""
_MODULE_FILE_NAME = re.compile(r"cluster\.[\w.]+\.so|\w+__mypyc\.so")


class BuildResult(msgspec.Struct, frozen=True):
    """The result of a build. `speedup` is the sources' CPU time divided by that of the compiled modules."""

    modules: int
    seeds: int
    speedup: float
    path: str


def compile_modules(on_progress: Progress) -> BuildResult:
    """Compile, verify and install the modules.

    Raise `EnvironmentFailed` if a tool is missing or fails, or if the build and the sources give different results.
    """
    _require_compiler()
    target = native.build_directory()
    _reject_foreign_files(target)
    with _build_folder(target) as build_dir:
        on_progress("preparing the compiler ...")
        tools = _compiler_python(target.with_name("faultline-tools"))
        on_progress(f"compiling {len(native.MODULES)} modules (takes about a minute) ...")
        _compile(tools, build_dir)
        output = build_dir / "output"
        _collect_compiled_files(build_dir / "copy", output)
        on_progress(f"running {VERIFICATION_SEEDS} seeds with and without the compiled modules ...")
        speedup = _compare_with_sources(output)
        remove_build(target)
        output.rename(target)
    return BuildResult(len(native.MODULES), VERIFICATION_SEEDS, speedup, str(target))


def remove_build(target: Path) -> bool:
    """Remove `target`, the directory of the installed build. Return whether it existed."""
    _reject_foreign_files(target)
    _remove_abandoned_folders(target)
    if not target.exists():
        return False
    (target / native.MANIFEST).unlink(missing_ok=True)  # first, so that a partly removed build is never loaded
    shutil.rmtree(target)
    return True


def _reject_foreign_files(target: Path) -> None:
    """Raise `UsageError` unless `target` holds only a build, because the user can choose that directory."""
    for path in target.glob("*"):
        if path.name == native.MANIFEST and starts_with(path, b"for ."):
            continue
        if not _MODULE_FILE_NAME.fullmatch(path.name):
            raise UsageError(f"{path} is not a compiled module: set {native.ENV_VAR} to a new directory")


def _require_compiler() -> None:
    command = str(sysconfig.get_config_var("CC") or "cc").split()[0]
    if shutil.which(command) is None and shutil.which("cc") is None:
        raise EnvironmentFailed(
            f"C compiler not found ({command}): install one (Debian, Ubuntu: apt-get install gcc python3-dev)"
        )
    header = Path(sysconfig.get_path("include")) / "Python.h"
    if not header.is_file():
        raise EnvironmentFailed(
            f"{header} is missing: install Python's headers (Debian, Ubuntu: apt-get install python3-dev)"
        )
    if not _in_checkout() and (missing := extras.missing_packages("native")):
        raise EnvironmentFailed(
            f"compiling needs {' and '.join(missing)} from the 'native' extra: {extras.install_command('native')}"
        )


@contextmanager
def _build_folder(target: Path) -> Iterator[Path]:
    """Create a temporary build directory next to the installation directory, `target`."""
    build_dir = target.with_name(f"faultline-build.{os.getpid()}")
    try:
        _remove_abandoned_folders(target)
        build_dir.mkdir(parents=True)
        yield build_dir
    except OSError as error:
        raise EnvironmentFailed(f"cannot write {error.filename or target.parent}: {error.strerror}") from error
    finally:
        shutil.rmtree(build_dir, ignore_errors=True)


def _remove_abandoned_folders(target: Path) -> None:
    """Remove the temporary build directories next to `target` whose `faultline compile` process was killed."""
    for left in target.parent.glob("faultline-build.*"):
        if left.suffix[1:].isdecimal() and not psutil.pid_exists(int(left.suffix[1:])):
            shutil.rmtree(left)


def _compiler_python(venv: Path) -> Path:
    """Return the Python interpreter that has the build tools.

    In a source checkout, this is the interpreter of `venv`. In any other installation, it is the current one.
    """
    if not _in_checkout():
        return Path(sys.executable)
    bootstrap = [sys.executable, "-I", str(native.ROOT / "requirements" / "bootstrap.py"), "native", str(venv)]
    if _are_tools_current(venv):
        return venv / "bin" / "python"
    if subprocess.run(bootstrap, stdin=subprocess.DEVNULL, check=False).returncode != 0:
        raise EnvironmentFailed("cannot install the build tools (see the previous message)")
    return venv / "bin" / "python"


def _in_checkout() -> bool:
    return extras.install_method() == extras.CHECKOUT


def _are_tools_current(venv: Path) -> bool:
    stamp = venv / "faultline-native.txt"
    wanted = native.ROOT / "requirements" / "native.txt"
    return (
        not (venv / "faultline-unfinished").exists() and stamp.is_file() and stamp.read_bytes() == wanted.read_bytes()
    )


def _compile(python: Path, build_dir: Path) -> None:
    copy = build_dir / "copy"
    shutil.copytree(native.ROOT / "cluster", copy / "cluster", ignore=shutil.ignore_patterns("__pycache__", "*.so"))
    files = [str(native.source_path(module)) for module in native.MODULES]
    command = [str(python), "-I", "-c", _EXIT_WITH_PARENT_SCRIPT + _COMPILE_SCRIPT, json.dumps([files, sys.executable])]
    # With TMPDIR in the build folder, the temporary files of a killed compiler are removed with it.
    done = _run_command(command, copy, _COMPILE_TIMEOUT_S, {**os.environ, "TMPDIR": str(build_dir)})
    if done.returncode != 0:
        log = native.build_directory().with_name("faultline-compile.log")
        log.write_text(done.stdout + done.stderr, encoding="utf-8")
        raise EnvironmentFailed(f"compilation failed: {_last_line(done.stderr or done.stdout)} (details: {log})")


def _collect_compiled_files(source_copy: Path, output: Path) -> None:
    """Copy the extension modules into `output`, without subdirectories, and write the manifest."""
    output.mkdir()
    files: dict[str, str] = {}
    for path in sorted(source_copy.rglob("*.so")):
        if "build" in path.relative_to(source_copy).parts:
            continue
        module = ".".join((*path.relative_to(source_copy).parts[:-1], path.name.partition(".")[0]))
        files[module] = f"{module}.so"
        shutil.copyfile(path, output / files[module])
    (output / native.MANIFEST).write_text(native.build_manifest(files, source_copy), encoding="utf-8")


def _compare_with_sources(output: Path) -> float:
    """Check that the compiled modules and the sources give the same results, and return the speedup."""
    compiled = _run_verification(str(output))
    sources = _run_verification("0")
    if (compiled["state"], sources["state"]) != (native.USED, native.OFF):
        raise EnvironmentFailed(
            f"the compiled modules did not load (state: {compiled['state']}); the Python sources remain in use"
        )
    if compiled["outcomes"] != sources["outcomes"]:
        raise EnvironmentFailed(
            "the compiled simulator gives different results; the Python sources remain in use. Please report this bug"
        )
    return round(float(sources["cpu_s"]) / max(1e-9, float(compiled["cpu_s"])), 2)


def _run_verification(native_setting: str) -> dict[str, Any]:
    """Run `_VERIFY_SCRIPT` with `FAULTLINE_NATIVE` set to `native_setting`, and return its JSON output."""
    environ = {**os.environ, native.ENV_VAR: native_setting, "PYTHONPATH": str(native.ROOT)}
    done = _run_command(
        [sys.executable, "-P", "-c", _VERIFY_SCRIPT, str(VERIFICATION_SEEDS)], native.ROOT, _VERIFY_TIMEOUT_S, environ
    )
    if done.returncode != 0:
        raise EnvironmentFailed(
            f"the simulator failed with {native.ENV_VAR}={native_setting}: {_last_line(done.stderr)}"
        )
    found: dict[str, Any] = json.loads(done.stdout)
    return found


def _run_command(
    command: list[str], folder: Path, timeout_s: float, environ: dict[str, str]
) -> subprocess.CompletedProcess[str]:
    """Run a command to completion. On a timeout or an interrupt, kill its whole process group."""
    pipe = subprocess.PIPE
    with subprocess.Popen(
        command,
        cwd=folder,
        env=environ,
        stdin=subprocess.DEVNULL,
        stdout=pipe,
        stderr=pipe,
        text=True,
        start_new_session=True,
    ) as process:
        try:
            stdout, stderr = process.communicate(timeout=timeout_s)
        except subprocess.TimeoutExpired as error:
            raise EnvironmentFailed(f"the build timed out after {timeout_s:.0f} s") from error
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
    return subprocess.CompletedProcess(command, process.returncode, stdout, stderr)


def _last_line(text: str) -> str:
    lines = [line for line in text.splitlines() if line.strip()]
    return lines[-1].strip() if lines else "no error message"
