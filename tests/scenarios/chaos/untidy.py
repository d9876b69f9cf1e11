"""A faulty runner for testing the chaos checks: it leaks a process and a file, and prints a traceback."""

import subprocess
import sys
import tempfile
import traceback
from pathlib import Path

from scenarios.__main__ import main

if __name__ == "__main__":
    status = main()
    silent = subprocess.DEVNULL
    subprocess.Popen(["sleep", "60"], start_new_session=True, stdin=silent, stdout=silent, stderr=silent)
    (Path(tempfile.gettempdir()) / "forgotten").touch()
    try:
        raise RuntimeError("planted")
    except RuntimeError:
        traceback.print_exc()
    sys.exit(status)
