"""Reports the files that the program imports, so that a repro can tell whether the program has changed."""

from __future__ import annotations

import os
import sys
from base64 import b64encode
from typing import Any

from . import LIBRARY_PATHS
from .scheduler import SCHEDULER


def _audit(event: str, args: tuple[Any, ...]) -> None:
    if event == "exec":
        path = getattr(args[0], "co_filename", None)
    elif event == "import":
        path = args[1]  # set only for a native extension
    else:
        return
    if path and ("site-packages" in path or not path.startswith(("<", *LIBRARY_PATHS))):
        name = b64encode(os.fsencode(os.path.abspath(path)))
        SCHEDULER.report_once_started(b'{"type":"import","paths":["%b"]}' % name)


def install() -> None:
    sys.addaudithook(_audit)
