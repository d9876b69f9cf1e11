"""A fixture that runs an example node in a headless lab."""

import json
import os
import sys
from functools import partial

import pytest

from tests.e2e import cli_process
from tests.e2e.conftest import runtime  # noqa: F401 - fixture
from tests.e2e.operated_run import run_own


@pytest.fixture
def own(runtime):  # noqa: F811
    """Provide a function that runs `faultline own` and returns its report. For `operate`, see `run_own`."""
    environment = {
        "XDG_STATE_HOME": str(runtime / "state"),
        # The first python3 on PATH may be a version manager's wrapper, which starts ten times as slowly.
        "PATH": os.path.dirname(sys.executable) + os.pathsep + os.environ["PATH"],
    }

    def run(program, options, script="", operate=None):
        arguments = ["--bin", program, "--json", *(["--script", "-"] if script else []), *options.split()]
        start = partial(run_own, runtime, operate) if operate else partial(cli_process.faultline, runtime, "own")
        done = start(*arguments, stdin=script.encode(), within_s=200, **environment)
        assert done.stdout, done.stderr
        report = json.loads(done.stdout)
        assert report["exit_code"] == done.returncode
        report["violated"] = [name for name, check in report["checks"].items() if check["state"] == "violated"]
        return report

    return run
