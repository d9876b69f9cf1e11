"""Builds the environment that `./faultline` runs in: a virtual environment holding exactly the locked wheels.

The start script calls this only when the environment's stamp does not match. It uses only the standard library.

Invariants:
- Only wheels whose SHA-256 is in `requirements/*.txt` or `uv.lock` are installed. Nothing is built from source.
- One build runs at a time. The lock is held while any installer runs, even one orphaned by a killed start.
- A marker file is written first and removed last, so an incomplete environment is detected and rebuilt.
- Only an environment that this module has created is ever removed.
- A failure prints the installer's own error, if there is one, and then one line. It exits with code 4.
"""

import errno
import fcntl
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

if __name__ == "__main__":  # run by path with -I, so the checkout is not on the import path
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from requirements.installers import (
    CHECKOUT,
    DEBIAN_HINT,
    BootstrapError,
    command_succeeds,
    find_installers,
    installer_environ,
    log_status,
)

EXIT_ENVIRONMENT = 4
EXIT_INTERRUPTED = 130
_INSTALL_GUIDE = "docs/guides/install.md#common-problems"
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
    def made_with(self) -> Path:
        """The file that records the requested FAULTLINE_PYTHON. It is blank if none was requested."""
        return self.venv / "faultline-python.txt"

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
        reason = done.stderr.strip().rpartition("\n")[2]
        if f"[Errno {errno.ENOSPC}]" in reason:
            raise BootstrapError(f"cannot prepare {env.venv}: the disk is full; free about 150 MB and try again")
        raise BootstrapError(
            f"{base} cannot create a virtual environment ({reason}); install the venv module {DEBIAN_HINT}"
        )


def install(env: Environment, lock: int) -> None:
    """Install the requirements with the first installer that succeeds. uv can fail because it ignores `pip.conf`."""
    for installer in find_installers(env.python, env.venv):
        done = subprocess.run(
            [*installer.command, "-r", env.requirements],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL,
            cwd=CHECKOUT,
            env=installer.environ,
            pass_fds=[lock],  # the lock then stays held even if this process is killed
            check=False,
        )
        if done.returncode == 0:
            return
        log_status(f"{installer.name} failed with exit code {done.returncode}")
    raise BootstrapError(f"cannot install the dependencies; see the error above, and {_INSTALL_GUIDE}")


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
        begin("-c", f"import {', '.join(STARTUP_MODULES)}").wait()
    except BaseException:
        compiler.kill()
        raise
    finally:
        compiler.wait()


def prepare(env: Environment, requested_python: str) -> None:
    """Create, repair or update the environment so that it matches its requirements."""
    with build_lock(env) as lock:
        if is_ready(env, requested_python):
            return  # a concurrent start has built it
        log_status(f"installing the dependencies into {display_path(env.venv)} ...")
        is_update = is_usable(env, requested_python)
        if not is_update:
            remove(env)
            create(env)
        env.unfinished.touch()
        try:
            with precompile_bytecode(env):
                install(env, lock)
        except BootstrapError:
            # Installers download everything before they change anything, so an offline user keeps what worked.
            if is_update:
                env.unfinished.unlink()
            raise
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
