"""Builds the environment that `./faultline` runs in: a virtual environment holding exactly the locked wheels.

Called by the start script when its stamp does not match; never on the usual start. Standard library only.

Laws:
1. Nothing is installed whose SHA-256 is not in `requirements/*.txt` or `uv.lock`, and no source distribution is built.
2. One builder at a time: the lock is held for as long as any installer lives, also one orphaned by a killed start.
3. A mark of work in progress is written first and removed last, so a half-made environment is known and remade.
4. A directory that is not a virtual environment is never removed.
5. What goes wrong is one line for a person, and exit code 4.
6. What only incidents or speed need is left out where it has no wheel, and named once; what the lab needs is not.
"""

from __future__ import annotations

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

if __name__ == "__main__":  # started by its path, with -I: its own folder's parent is not on the import path
    sys.path.insert(0, str(Path(__file__).resolve().parent.parent))

from requirements.installers import (
    DEBIAN_HINT,
    Diagnosis,
    Installer,
    diagnose,
    installer_environ,
    installers,
    last_line,
    runs,
    say,
)
from requirements.locked import CHECKOUT, Trouble, parts

EXIT_ENVIRONMENT = 4
EXIT_INTERRUPTED = 130
# The processes of a lab with a dashboard; what they import is all that a first start needs.
STARTED = ("tui.cli.live", "tui.cli.dashboard", "cluster.supervisor.process", "cluster.node.process")


@dataclass(frozen=True)
class Environment:
    """One virtual environment and the requirements it must hold (`kind`: runtime, dev for the tests, native for `compile`)."""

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
        """Exists from before the first change until after the last one; with it, no stamp counts."""
        return self.venv / "faultline-unfinished"

    @property
    def log(self) -> Path:
        return self.venv / "faultline-install.log"

    @property
    def made_with(self) -> Path:
        """Holds the FAULTLINE_PYTHON that was asked for, empty when none was."""
        return self.venv / "faultline-python.txt"

    @property
    def left_out(self) -> Path:
        """Names what had no wheel, a line each; there only when something was left out."""
        return self.venv / "faultline-left-out.txt"

    def stamp(self, kind: str) -> Path:
        return self.venv / f"faultline-{kind}.txt"


# -------------------------------------------------------------------------------------------------------------- the state


def is_ready(env: Environment, asked_python: str) -> bool:
    """The same question as the start script's `ready`."""
    stamp = env.stamp(env.kind)
    if env.unfinished.exists() or not os.access(env.python, os.X_OK):
        return False
    if not stamp.is_file() or stamp.read_bytes() != env.requirements.read_bytes():
        return False
    return not asked_python or (env.made_with.is_file() and env.made_with.read_text().rstrip("\n") == asked_python)


def is_usable(env: Environment, asked_python: str) -> bool:
    """Whether the environment on disk can be brought up to date rather than made anew."""
    if env.unfinished.exists() or not os.access(env.python, os.X_OK):
        return False
    if asked_python and env.python.resolve() != Path(sys.executable).resolve():
        return False
    # A machine whose python3 was upgraded has an interpreter here that looks for its packages in a folder of another name.
    probe = "import os, sys, sysconfig; sys.exit(sys.version_info < (3, 11) or not os.path.isdir(sysconfig.get_path('purelib')))"
    return runs([env.python, "-I", "-c", probe])


def remove(env: Environment) -> None:
    """Clears the place for a new environment."""
    if not env.venv.exists():
        return
    if not env.venv.is_dir() or (
        any(env.venv.iterdir()) and not (env.unfinished.exists() or (env.venv / "pyvenv.cfg").is_file())
    ):
        raise Trouble(f"{env.venv} exists and is not a virtual environment; move it away or set FAULTLINE_VENV")
    shutil.rmtree(env.venv)


@contextmanager
def exclusive(env: Environment) -> Iterator[int]:
    """Holds the builders' lock, beside the environment because the environment itself may be replaced."""
    path = env.venv.with_name(env.venv.name + ".lock")
    try:
        path.parent.mkdir(parents=True, exist_ok=True)
        lock = path.open("a")
    except OSError as error:
        raise Trouble(
            f"cannot write {path.parent} ({error.strerror}); set FAULTLINE_VENV to a writable directory"
        ) from error
    with lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another process to prepare {shown(env.venv)} ...")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield lock.fileno()


# ---------------------------------------------------------------------------------------------------------- the building


def create(env: Environment) -> None:
    """An empty environment without pip, which Debian's Python may lack the parts for."""
    env.venv.mkdir(parents=True, exist_ok=True)
    env.unfinished.touch()
    # The real path has the version in its name, so an upgrade of the machine's python3 cannot change it under the packages.
    base = Path(sys.executable).resolve()
    clean = installer_environ(os.environ)
    done = subprocess.run(
        [base, "-I", "-m", "venv", "--without-pip", env.venv], capture_output=True, text=True, check=False, env=clean
    )
    if done.returncode != 0:
        raise Trouble(
            f"{base} cannot create a virtual environment ({last_line(done.stderr)}); install the venv module {DEBIAN_HINT}"
        )


def install(env: Environment, lock: int) -> list[str]:
    """Installs the requirements with the first installer that manages it. Returns what had to be left out (law 6)."""
    failed = Diagnosis("no package installer found")
    with env.log.open("w+", encoding="utf-8", errors="replace") as log:
        for installer in installers(env.python, env.venv):
            work = Work(env, installer, log, lock)
            outcome = work.all_at_once()
            if isinstance(outcome, Diagnosis) and outcome.is_for_want_of_a_wheel:
                outcome = work.part_by_part()
            if not isinstance(outcome, Diagnosis):
                return outcome
            failed = outcome
    if failed.is_harmless:
        env.unfinished.unlink()
    raise Trouble(f"{failed.meaning} (details: {env.log})")


@dataclass(frozen=True)
class Work:
    """One installer at work on one environment. What it did is the names that were left out, or why it failed."""

    env: Environment
    installer: Installer
    log: IO[str]
    lock: int

    def all_at_once(self) -> list[str] | Diagnosis:
        return self.perform(self.env.requirements) or []

    def part_by_part(self) -> list[str] | Diagnosis:
        """Some wheel is missing: the lab's own packages, then one by one those that serve incidents or speed."""
        left_out: list[str] = []
        listed = self.env.venv / "faultline-part.txt"
        lock_text = (CHECKOUT / "uv.lock").read_text(encoding="utf-8")
        for part in parts(self.env.kind, self.env.requirements.read_text(encoding="utf-8"), lock_text):
            listed.write_text(part.requirements, encoding="utf-8")
            failed = self.perform(listed)
            if failed and not (part.name and failed.is_for_want_of_a_wheel):
                return replace(failed, is_harmless=False)  # other parts may be installed by now
            if failed:
                left_out.append(part.name)
        listed.unlink()
        return left_out

    def perform(self, requirements: Path) -> Diagnosis | None:
        """Why it failed, or None."""
        command = [*self.installer.command, "-r", str(requirements)]
        self.log.write(f"$ {' '.join(command)}\n")
        self.log.flush()
        began = self.log.tell()
        # Law 2: the installer inherits the lock, which is free only when the last holder of the file is gone.
        done = subprocess.run(
            command,
            stdin=subprocess.DEVNULL,
            stdout=self.log,
            stderr=self.log,
            cwd=CHECKOUT,
            env=self.installer.environ,
            pass_fds=[self.lock],
            check=False,
        )
        self.log.seek(began)
        said = self.log.read()
        return diagnose(said) if done.returncode != 0 else None


@contextmanager
def compiled_meanwhile(env: Environment) -> Iterator[None]:
    """Our own modules become bytecode while packages are fetched, and theirs afterwards: the first start has nothing left to compile.

    A failure here is not told: what is missing is compiled by the start, which says what is wrong.
    """
    environ = installer_environ(os.environ) | {"PYTHONPATH": str(CHECKOUT)}
    if not os.access(CHECKOUT, os.W_OK):
        environ["PYTHONPYCACHEPREFIX"] = str(env.venv / "pycache")  # where the start script has it

    def begin(*arguments: str) -> subprocess.Popen[bytes]:
        quiet = subprocess.DEVNULL
        return subprocess.Popen(
            [env.python, "-P", *arguments], stdin=quiet, stdout=quiet, stderr=quiet, cwd=CHECKOUT, env=environ
        )

    ours = begin("-m", "compileall", "-q", "cluster", "scenarios", "tui")
    try:
        yield
        begin("-c", f"import {', '.join(STARTED)}").wait()
    except BaseException:
        ours.kill()
        raise
    finally:
        ours.wait()


def prepare(env: Environment, asked_python: str) -> None:
    """Brings the environment to hold exactly what its requirements say, whatever it is now."""
    with exclusive(env) as lock:
        if is_ready(env, asked_python):
            return  # another start was faster
        say(f"preparing {shown(env.venv)} (first run, up to 20 s; longer on a busy machine) ...")
        if not is_usable(env, asked_python):
            remove(env)
            create(env)
        env.unfinished.touch()
        with compiled_meanwhile(env):
            left_out = install(env, lock)
        env.left_out.unlink(missing_ok=True)
        if left_out:
            env.left_out.write_text("".join(f"{name}\n" for name in left_out), encoding="utf-8")
            say(
                f"no locked wheel of {', '.join(left_out)} for this platform; continuing without (see ./faultline doctor)"
            )
        env.made_with.write_text(f"{asked_python}\n")
        # The development requirements contain those of the product.
        for kind in ("runtime", "dev") if env.kind == "dev" else (env.kind,):
            shutil.copyfile(CHECKOUT / "requirements" / f"{kind}.txt", env.stamp(kind))
        env.unfinished.unlink()


def shown(path: Path) -> str:
    return path.name if path.parent == CHECKOUT else str(path)


def main(argv: Sequence[str]) -> int:
    """`bootstrap.py runtime|dev|native VENV`; returns the exit code."""
    env = Environment(kind=argv[1], venv=Path(argv[2]))
    try:
        prepare(env, os.environ.get("FAULTLINE_PYTHON", ""))
    except Trouble as trouble:
        say(str(trouble))
        return EXIT_ENVIRONMENT
    except OSError as error:
        say(f"cannot prepare {env.venv}: {error}")
        return EXIT_ENVIRONMENT
    except KeyboardInterrupt:
        say(f"interrupted; the next start will repair {shown(env.venv)}")
        return EXIT_INTERRUPTED
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv))
