"""Builds a Python interpreter that starts with macOS behaviour imposed.

It is a virtual environment whose .pth file adds the current environment's packages and installs the emulation.
faultline starts its Python children with `sys.executable`, so all are affected, whatever their environment variables.
"""

import os
import site
import venv
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
# As in /var/folders/xx/xxxxxxxxxxxxxxxxxxxxxxxxxxxxxx/T: too long for the socket paths of a run directory.
TMPDIR_LENGTH = 48


def build_interpreter(folder: Path) -> Path:
    """Create the environment in `folder` and return the path of its Python."""
    venv.create(folder, symlinks=True)
    (packages,) = folder.glob("lib/python*/site-packages")
    (packages / "macos_emulation").symlink_to(Path(__file__).parent)
    lines = [f"import site; site.addsitedir({path!r})" for path in site.getsitepackages()]
    lines.append("import macos_emulation.emulation; macos_emulation.emulation.install()")
    (packages / "macos_emulation.pth").write_text("\n".join(lines) + "\n")
    return folder / "bin" / "python"


def macos_environment(scratch: Path) -> dict[str, str]:
    """Return this process's environment as on macOS: no XDG_RUNTIME_DIR, and a long TMPDIR created in `scratch`."""
    temporary = Path(f"{scratch}/T".ljust(TMPDIR_LENGTH, "x"))
    temporary.mkdir(exist_ok=True)
    inherited = {
        name: value for name, value in os.environ.items() if name not in ("XDG_RUNTIME_DIR", "PYTEST_XDIST_WORKER")
    }
    return {**inherited, "PYTHONPATH": str(ROOT), "TMPDIR": str(temporary)}
