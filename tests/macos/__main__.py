"""`python -m tests.macos ARGS` runs `faultline ARGS` with macOS behaviour imposed."""

import signal
import subprocess
import sys
import tempfile
from pathlib import Path

from tests.macos.interpreter import build_interpreter, macos_environment


def main() -> int:
    with tempfile.TemporaryDirectory(prefix="fl-macos-") as name:
        scratch = Path(name)
        python = build_interpreter(scratch / "venv")
        # faultline also receives these signals from the terminal. Wait for it to exit, then clean up.
        for signum in (signal.SIGINT, signal.SIGHUP):
            signal.signal(signum, lambda *_: None)
        return subprocess.run(
            [python, "-P", "-m", "tui", *sys.argv[1:]], env=macos_environment(scratch), check=False
        ).returncode


if __name__ == "__main__":
    sys.exit(main())
