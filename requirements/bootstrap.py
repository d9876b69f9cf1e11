"""Builds the environment that `./faultline` runs in: a virtual environment holding exactly the locked wheels.

The start script calls this only when the environment's stamp does not match. It uses only the standard library.

Invariants:
- Only wheels whose SHA-256 is in `requirements/*.txt` or `uv.lock` are installed. Nothing is built from source.
- One build runs at a time. The lock is held while any installer runs, even one orphaned by a killed start.
- A marker file is written first and removed last, so an incomplete environment is detected and rebuilt.
- Only an environment that this module has created is ever removed.
- A failure prints one line and exits with code 4.
- An optional package (for incidents or speed) without a wheel is skipped and reported once. A required one is an error.
"""

import errno
import fcntl
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

if __name__ == "__main__":  # run by path with -I, so the checkout is not on the import path
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from requirements.installers import (
    DEBIAN_HINT,
    Diagnosis,
    Installer,
    command_succeeds,
    diagnose,
    find_installers,
    follow_pip,
    installer_environ,
    last_line,
    log_status,
    show_progress,
)
from requirements.locked import CHECKOUT, BootstrapError, count_requirements, group_requirements

EXIT_ENVIRONMENT = 4
EXIT_INTERRUPTED = 130
# The entry points of a lab with a dashboard. Importing them compiles everything that the first start needs.
STARTUP_MODULES = (
    "tui.cli.lab.live",
    "tui.cli.lab.dashboard",
    "cluster.supervisor_main.process",
    "cluster.lab.node.process",
)


@dataclass(frozen=True)
class Environment:
    """A virtual environment and its requirements. `kind` is "runtime", "dev" (tests) or "native" (`compile`)."""

    kind: str
    venv: Path

    @property
    def requirements(self) -> Path:
        return CHECKOUT / "requirements" / f"{self.kind}.txt"

    @property
    def python(self) -> Path:
        return self.venv / "bin" / "python"

    @property
    def unfinished(self) -> Path:
        """The marker that exists while the environment is being changed. It invalidates all stamps."""
        return self.venv / "faultline-unfinished"

    @property
    def log(self) -> Path:
        return self.venv / "faultline-install.log"

    @property
    def made_with(self) -> Path:
        """The file that records the requested FAULTLINE_PYTHON. It is blank if none was requested."""
        return self.venv / "faultline-python.txt"

    @property
    def left_out(self) -> Path:
        """The file that lists the skipped packages, one per line. It exists only if there are any."""
        return self.venv / "faultline-left-out.txt"

    def stamp(self, kind: str) -> Path:
        return self.venv / f"faultline-{kind}.txt"


# ---- inspecting the environment --------------------------------------------------------------------------------------


def is_ready(env: Environment, requested_python: str) -> bool:
    """Return whether the environment is complete and up to date. This must match `ready` in the start script."""
    stamp = env.stamp(env.kind)
    if env.unfinished.exists() or not os.access(env.python, os.X_OK):
        return False
    if not stamp.is_file() or stamp.read_bytes() != env.requirements.read_bytes():
        return False
    return not requested_python or (
        env.made_with.is_file() and env.made_with.read_text().rstrip("\n") == requested_python
    )


def is_usable(env: Environment, requested_python: str) -> bool:
    """Return whether the existing environment can be updated instead of recreated."""
    if env.unfinished.exists() or not os.access(env.python, os.X_OK):
        return False
    if requested_python and env.python.resolve() != Path(sys.executable).resolve():
        return False
    # After an upgrade of the system's python3, the interpreter looks for packages in a directory that does not exist.
    probe = (
        "import os, sys, sysconfig; "
        "sys.exit(sys.version_info < (3, 15) or not os.path.isdir(sysconfig.get_path('purelib')))"
    )
    return command_succeeds([env.python, "-I", "-c", probe])


def remove(env: Environment) -> None:
    """Delete the environment. Raises `BootstrapError` if the path holds anything else."""
    if not env.venv.exists():
        return
    if not _is_own(env):
        raise BootstrapError(
            f"{env.venv} cannot be used, and faultline did not create it; move it away or set FAULTLINE_VENV"
        )
    shutil.rmtree(env.venv)


def _is_own(env: Environment) -> bool:
    if not env.venv.is_dir():
        return False
    config = env.venv / "pyvenv.cfg"
    if not config.is_file():
        return env.unfinished.exists() or not any(env.venv.iterdir())
    # The user's own environment has our files too, once we have installed into it. Its command tells them apart.
    return any(env.venv.glob("faultline-*")) and b" -m venv --without-pip " in config.read_bytes()


@contextmanager
def build_lock(env: Environment) -> Iterator[int]:
    """Hold the build lock and yield its descriptor. The lock file is outside the environment, which may be deleted."""
    path = env.venv.with_name(env.venv.name + ".lock")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        lock = path.open("a")
    except OSError as error:
        raise BootstrapError(
            f"cannot write to {path.parent} ({error.strerror}); set FAULTLINE_VENV to a writable directory"
        ) from error
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            log_status(f"waiting for another process to prepare {display_path(env.venv)} ...")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield lock.fileno()


# ---- building the environment ----------------------------------------------------------------------------------------


def create(env: Environment) -> None:
    """Create an empty environment without pip, because Debian's Python may lack `ensurepip`."""
    env.venv.mkdir(parents=True, exist_ok=True)
    env.unfinished.touch()
    # The resolved path includes the version, so upgrading the system's python3 does not switch this interpreter.
    base = Path(sys.executable).resolve()
    clean = installer_environ(os.environ)
    done = subprocess.run(
        [base, "-I", "-m", "venv", "--without-pip", env.venv], capture_output=True, text=True, check=False, env=clean
    )
    if done.returncode != 0:
        reason = last_line(done.stderr)
        if f"[Errno {errno.ENOSPC}]" in reason:
            raise BootstrapError(f"cannot prepare {env.venv}: {diagnose(reason).message}")
        raise BootstrapError(
            f"{base} cannot create a virtual environment ({reason}); install the venv module {DEBIAN_HINT}"
        )


def install(env: Environment, lock: int) -> list[str]:
    """Install the requirements with the first installer that succeeds. Return the optional packages it skipped."""
    failed = Diagnosis("no package installer found")
    with env.log.open("w+", encoding="utf-8", errors="replace") as log:
        for installer in find_installers(env.python, env.venv):
            work = InstallAttempt(env, installer, log, lock)
            outcome = work.install_all()
            if isinstance(outcome, Diagnosis) and outcome.is_missing_wheel:
                outcome = work.install_by_group()
            if not isinstance(outcome, Diagnosis):
                return outcome
            failed = outcome
    if failed.is_harmless:
        env.unfinished.unlink()
    raise BootstrapError(f"{failed.message} (details: {env.log})")


@dataclass(frozen=True)
class InstallAttempt:
    """An attempt to fill an environment with one installer. It gives the skipped packages, or a `Diagnosis`."""

    env: Environment
    installer: Installer
    log: IO[str]
    lock: int

    def install_all(self) -> list[str] | Diagnosis:
        return self.run_installer(self.env.requirements) or []

    def install_by_group(self) -> list[str] | Diagnosis:
        """Install the required packages, then each optional one separately, skipping those without a wheel."""
        left_out: list[str] = []
        listed = self.env.venv / "faultline-part.txt"
        lock_text = (CHECKOUT / "uv.lock").read_text(encoding="utf-8")
        for part in group_requirements(self.env.kind, self.env.requirements.read_text(encoding="utf-8"), lock_text):
            listed.write_text(part.requirements, encoding="utf-8")
            failed = self.run_installer(listed)
            if failed and not (part.name and failed.is_missing_wheel):
                return replace(failed, is_harmless=False)  # other parts may be installed by now
            if failed:
                left_out.append(part.name)
        listed.unlink()
        return left_out

    def run_installer(self, requirements: Path) -> Diagnosis | None:
        """Run the installer on a requirements file. Return None on success, otherwise the diagnosis."""
        command = [*self.installer.command, "-r", str(requirements)]
        self.log.write(f"$ {' '.join(command)}\n")
        self.log.flush()
        began = self.log.tell()
        # The installer inherits the lock, so the lock stays held even if this process is killed.
        with subprocess.Popen(
            command,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=self.log,
            cwd=CHECKOUT,
            env=self.installer.environ,
            pass_fds=[self.lock],
        ) as process:
            try:
                follow_pip(process.stdout or (), count_requirements(requirements.read_text(encoding="utf-8")))
            except BaseException:
                process.kill()
                raise
        self.log.seek(began)
        output = self.log.read()
        return diagnose(output) if process.returncode != 0 else None


@contextmanager
def precompile_bytecode(env: Environment) -> Iterator[None]:
    """Compile our modules to bytecode while the block runs, and the dependencies after it, for a fast first start.

    Failures are ignored. The start compiles whatever is missing and reports any error.
    """
    environ = installer_environ(os.environ) | {"PYTHONPATH": str(CHECKOUT)}
    if not os.access(CHECKOUT, os.W_OK):
        environ["PYTHONPYCACHEPREFIX"] = str(env.venv / "pycache")  # as in the start script

    def begin(*arguments: str) -> subprocess.Popen[bytes]:
        quiet = subprocess.DEVNULL
        return subprocess.Popen(
            [env.python, "-P", *arguments], stdin=quiet, stdout=quiet, stderr=quiet, cwd=CHECKOUT, env=environ
        )

    compiler = begin("-m", "compileall", "-q", "cluster", "scenarios", "tui")
    try:
        yield
        show_progress("  compiling")
        begin("-c", f"import {', '.join(STARTUP_MODULES)}").wait()
    except BaseException:
        compiler.kill()
        raise
    finally:
        compiler.wait()
        show_progress("")


def prepare(env: Environment, requested_python: str) -> None:
    """Create, repair or update the environment so that it matches its requirements."""
    with build_lock(env) as lock:
        if is_ready(env, requested_python):
            return  # a concurrent start has built it
        log_status(f"installing the dependencies into {display_path(env.venv)} ...")
        show_progress("  running the installer")
        if not is_usable(env, requested_python):
            remove(env)
            create(env)
        env.unfinished.touch()
        with precompile_bytecode(env):
            left_out = install(env, lock)
        env.left_out.unlink(missing_ok=True)
        if left_out:
            env.left_out.write_text("".join(f"{name}\n" for name in left_out), encoding="utf-8")
            names = ", ".join(left_out)
            log_status(f"skipped {names}: uv.lock has no wheel for this platform (see ./faultline doctor)")
        env.made_with.write_text(f"{requested_python}\n")
        # The development requirements include the runtime requirements.
        for kind in ("runtime", "dev") if env.kind == "dev" else (env.kind,):
            shutil.copyfile(CHECKOUT / "requirements" / f"{kind}.txt", env.stamp(kind))
        env.unfinished.unlink()


def display_path(path: Path) -> str:
    return path.name if path.parent == CHECKOUT else str(path)


def main(argv: Sequence[str]) -> int:
    """Run `bootstrap.py runtime|dev|native VENV` and return the exit code."""
    env = Environment(kind=argv[1], venv=Path(argv[2]))
    try:
        prepare(env, os.environ.get("FAULTLINE_PYTHON", ""))
    except BootstrapError as error:
        log_status(str(error))
        return EXIT_ENVIRONMENT
    except OSError as error:
        log_status(f"cannot prepare {env.venv}: {error}")
        return EXIT_ENVIRONMENT
    except KeyboardInterrupt:
        log_status(f"setup was interrupted; run faultline again to repair {display_path(env.venv)}")
        return EXIT_INTERRUPTED
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv))
