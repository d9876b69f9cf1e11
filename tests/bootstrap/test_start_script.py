"""The `./faultline` script with fake programs on PATH: what it starts, when it builds, and its error messages.

No test builds an environment or uses the network. The interpreters are shell scripts that print their arguments.
"""

import os
import shutil
import subprocess
import tempfile
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

import pytest

CHECKOUT = Path(__file__).resolve().parents[2]
NOBODY = 65534
# A supported interpreter that prints how it was called.
SUITABLE = """#!/bin/sh
case "$*" in -c*) exit 0 ;; esac
echo "$0 $*"
echo "cwd=$PWD path=$PYTHONPATH"
"""
OLD = """#!/bin/sh
case "$*" in *print*) echo 'found only 3.14' ;; *) exit 1 ;; esac
"""


@dataclass(frozen=True)
class Sandbox:
    """A minimal copy of the checkout, the only directory on PATH, and a working directory."""

    checkout: Path
    programs: Path
    elsewhere: Path

    @property
    def venv(self) -> Path:
        return self.checkout / ".venv"

    def program(self, name: str, text: str) -> None:
        write_program(self.programs / name, text)

    def make_ready(self, *kinds: str, venv: Path | None = None) -> None:
        """Fake the interpreter and stamp files of a successful build."""
        venv = venv or self.venv
        write_program(venv / "bin" / "python", SUITABLE)
        for kind in kinds:
            shutil.copy(self.checkout / "requirements" / f"{kind}.txt", venv / f"faultline-{kind}.txt")

    def start(
        self,
        *args: str,
        script: str | Path | None = None,
        cwd: Path | None = None,
        user: int | None = None,
        **environ: str,
    ) -> Result:
        done = subprocess.run(
            [script or self.checkout / "faultline", *args],
            cwd=cwd or self.elsewhere,
            env={"PATH": str(self.programs), "HOME": str(self.elsewhere), **environ},
            capture_output=True,
            text=True,
            check=False,
            user=user,
        )
        return Result(done.returncode, done.stdout, done.stderr)


@dataclass(frozen=True)
class Result:
    code: int
    out: str
    err: str


def write_program(path: Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text)
    path.chmod(0o755)


@pytest.fixture
def sandbox() -> Iterator[Sandbox]:
    with tempfile.TemporaryDirectory() as temporary:
        root = Path(temporary).resolve()
        root.chmod(0o755)  # one test runs as another user
        sandbox = Sandbox(root / "checkout", root / "programs", root / "else where")
        for folder in (sandbox.checkout / "requirements", sandbox.programs, sandbox.elsewhere):
            folder.mkdir(parents=True)
        shutil.copy(CHECKOUT / "faultline", sandbox.checkout)
        for name in ("runtime.txt", "dev.txt"):
            (sandbox.checkout / "requirements" / name).write_text(f"# {name}\n")
        for name in ("cmp", "readlink", "uname"):
            (sandbox.programs / name).symlink_to(str(shutil.which(name)))
        yield sandbox


# ---- normal start ----------------------------------------------------------------------------------------------------


def test_ready_environment_starts_without_system_python(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    result = sandbox.start("live", "-n", "3 4")
    assert result == Result(
        0, f"{sandbox.venv}/bin/python -P -m tui live -n 3 4\ncwd={sandbox.elsewhere} path={sandbox.checkout}\n", ""
    )


def test_python_environment_variables_are_not_inherited(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    write_program(
        sandbox.venv / "bin" / "python",
        '#!/bin/sh\necho "$PYTHONPATH ${PYTHONHOME-none} ${PYTHONOPTIMIZE-none} '
        '${PYTHONDONTWRITEBYTECODE-none} $FAULTLINE_PYTHONPATH"\n',
    )
    output = sandbox.start(
        PYTHONPATH="/opt/ros/python3.8", PYTHONHOME="/nowhere", PYTHONOPTIMIZE="2", PYTHONDONTWRITEBYTECODE="1"
    ).out
    assert output == f"{sandbox.checkout} none none none /opt/ros/python3.8\n"


def test_script_starts_through_symlinks(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    (sandbox.elsewhere / "first").symlink_to(sandbox.checkout / "faultline")
    (sandbox.elsewhere / "second").symlink_to("first")
    for script in (sandbox.elsewhere / "second", "./second"):
        assert sandbox.start(script=script).out.endswith(f"cwd={sandbox.elsewhere} path={sandbox.checkout}\n")


def test_test_command_runs_pytest_in_the_checkout(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime", "dev")
    result = sandbox.start("test", "--all", "-k", "quorum")
    assert result.out.startswith(f"{sandbox.venv}/bin/python -P -m pytest -n auto --all -k quorum\n")
    assert f"cwd={sandbox.checkout} " in result.out


def test_exit_code_is_passed_through(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    write_program(sandbox.venv / "bin" / "python", "#!/bin/sh\nexit 3\n")
    assert sandbox.start().code == 3


def test_faultline_venv_selects_the_environment(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime", venv=sandbox.elsewhere / "env")
    assert sandbox.start(FAULTLINE_VENV="env").out.startswith(f"{sandbox.elsewhere}/env/bin/python ")


# ---- building the environment ----------------------------------------------------------------------------------------


def ran_builder(result: Result, sandbox: Sandbox, kind: str = "runtime", python: str = "python3") -> bool:
    """Return whether the named interpreter ran the builder."""
    return f"{sandbox.programs}/{python} -I {sandbox.checkout}/requirements/bootstrap.py {kind} " in result.out


@pytest.mark.parametrize("kind", ["runtime", "dev"])
def test_first_start_builds_the_environment(sandbox: Sandbox, kind: str) -> None:
    sandbox.program("python3", SUITABLE)
    assert ran_builder(sandbox.start(*["test"] * (kind == "dev")), sandbox, kind)


def test_changed_requirements_are_installed(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.make_ready("runtime")
    (sandbox.checkout / "requirements" / "runtime.txt").write_text("# another\n")
    assert ran_builder(sandbox.start(), sandbox)


def test_test_command_builds_the_dev_environment(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.make_ready("runtime")
    assert ran_builder(sandbox.start("test"), sandbox, "dev")


def test_unfinished_environment_is_rebuilt(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.make_ready("runtime")
    (sandbox.venv / "faultline-unfinished").touch()
    assert ran_builder(sandbox.start(), sandbox)


def test_environment_with_missing_interpreter_is_rebuilt(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.make_ready("runtime")
    (sandbox.venv / "bin" / "python").unlink()
    (sandbox.venv / "bin" / "python").symlink_to("/nowhere/python3.11")
    assert ran_builder(sandbox.start(), sandbox)


def test_versioned_python_is_used_when_python3_is_too_old(sandbox: Sandbox) -> None:
    sandbox.program("python3", OLD)
    sandbox.program("python3.15", SUITABLE)
    assert ran_builder(sandbox.start(), sandbox, python="python3.15")


def test_faultline_python_selects_the_interpreter(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.program("mine", SUITABLE)
    sandbox.make_ready("runtime")
    assert ran_builder(sandbox.start(FAULTLINE_PYTHON="mine"), sandbox, python="mine")


def test_environment_built_with_faultline_python_is_reused(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    (sandbox.venv / "faultline-python.txt").write_text("mine\n")
    assert sandbox.start(FAULTLINE_PYTHON="mine").out.startswith(f"{sandbox.venv}/bin/python -P -m tui")


def test_failed_build_starts_nothing(sandbox: Sandbox) -> None:
    sandbox.program("python3", '#!/bin/sh\ncase "$*" in -c*) exit 0 ;; esac\nexit 4\n')
    assert sandbox.start() == Result(4, "", "")


def test_uv_provides_python_when_none_is_installed(sandbox: Sandbox) -> None:
    write_program(sandbox.elsewhere / "managed", SUITABLE)
    sandbox.program("uv", f"#!/bin/sh\ncase \"$*\" in *find*) echo '{sandbox.elsewhere}/managed' ;; esac\n")
    assert f"{sandbox.elsewhere}/managed -I {sandbox.checkout}/requirements/bootstrap.py runtime" in sandbox.start().out


def test_read_only_checkout_builds_in_the_user_cache(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    sandbox.checkout.chmod(0o555)
    name = "venv" + str(sandbox.checkout).replace("/", "-")
    # Root can write to any directory, so switch to the user `nobody`.
    result = sandbox.start(user=NOBODY if os.geteuid() == 0 else None, XDG_CACHE_HOME="/cache")
    assert f"requirements/bootstrap.py runtime /cache/faultline/{name}" in result.out
    assert result.err.startswith(
        f"faultline: the checkout is read-only; creating the environment in /cache/faultline/{name}\n"
    )


# ---- errors ----------------------------------------------------------------------------------------------------------


def is_error(result: Result, *words: str) -> bool:
    """Return whether the script started nothing and exited with code 4 and one error line containing `words`."""
    return (
        result.code == 4
        and result.out == ""
        and result.err.count("\n") == 1
        and all(word in result.err for word in ("faultline: ", *words))
    )


def test_missing_python_error_says_what_to_install(sandbox: Sandbox) -> None:
    assert is_error(sandbox.start(), "needs Python 3.15 or newer, but found none", "pipx install uv", "brew install")


def test_old_python_error_names_the_version(sandbox: Sandbox) -> None:
    sandbox.program("python3", OLD)
    assert is_error(sandbox.start(), "needs Python 3.15 or newer, but found only 3.14;")


def test_unsuitable_faultline_python_is_rejected(sandbox: Sandbox) -> None:
    sandbox.program("python3", SUITABLE)
    assert is_error(sandbox.start(FAULTLINE_PYTHON="/nowhere/python"), "FAULTLINE_PYTHON=/nowhere/python is not")


def test_windows_error_suggests_wsl(sandbox: Sandbox) -> None:
    (sandbox.programs / "uname").unlink()
    sandbox.program("uname", "#!/bin/sh\necho MINGW64_NT-10.0\n")
    assert is_error(sandbox.start(), "use WSL 2")


def test_checkout_path_with_colon_is_rejected(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    moved = sandbox.checkout.rename(sandbox.checkout.with_name("10:30"))
    assert is_error(sandbox.start(script=moved / "faultline"), "contains a colon", "move the checkout")


def test_checkout_path_may_contain_spaces_and_non_ascii(sandbox: Sandbox) -> None:
    sandbox.make_ready("runtime")
    moved = sandbox.checkout.rename(sandbox.checkout.with_name("Prüf stand 'ß'"))
    assert sandbox.start("-n", "3", script=moved / "faultline").out.startswith(
        f"{moved}/.venv/bin/python -P -m tui -n 3\n"
    )
