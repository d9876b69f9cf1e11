"""How `own` and `sim` start a program, and what they report when it does not start."""

import platform
import re
import sys
from pathlib import Path

import pytest

from cluster.user_systems.sim.runtimes.choice import resolve_runtime
from cluster.user_systems.sim.runtimes.turns import NodeRefused
from tests.cluster.user_systems.sim.programs import run
from tests.e2e import cli_process
from tests.programs import needs, require

pytestmark = [pytest.mark.processes, pytest.mark.exhaustive]
COMMANDS = {"own": ("own", "--headless"), "sim": ("sim", "--seeds", "0..0")}
TYPESCRIPT = "const delay: number = 5; setTimeout(console.log, delay, 'typed'); process.stdin.resume();"


def fail_to_start(runtime, command, *arguments):
    """Return the error message, and the log that it names."""
    done = cli_process.faultline(
        runtime,
        *COMMANDS[command],
        "--init-timeout=30s",
        *arguments,
        "-w",
        "echo",
        "-n1",
        XDG_STATE_HOME=str(runtime / "state"),
        FAULTLINE_PYTHONPATH=str(runtime),
    )
    error = done.stderr
    assert done.returncode == 4, error
    return error, Path(re.search(r"\(see (.*)\)", error)[1]).read_text()


@pytest.mark.parametrize("command", COMMANDS)
def test_syntax_error_in_a_module_names_the_file_line_and_python_version(runtime, command):
    (runtime / "newer.py").write_text("import json\nfuture syntax\n")
    error, log = fail_to_start(runtime, command, sys.executable, "-u", "-m", "newer")
    assert f"newer.py, line 2; Python {platform.python_version()})" in error
    assert "future syntax" in log


# `own` waits for the whole timeout in real time.
@pytest.mark.parametrize("command", ["sim", pytest.param("own", marks=pytest.mark.slow)])
def test_stderr_of_a_silent_node_is_quoted(runtime, command):
    source = r"import sys; input(); print('unknown field: id\n', file=sys.stderr); sys.stdin.read()"
    error, log = fail_to_start(runtime, command, sys.executable, "-c", source)
    assert "sent nothing for 30 s" in error
    assert 'its stderr ends with "unknown field: id"' in error
    assert log == "unknown field: id\n\n"


@needs("node")
def test_typescript_runs_directly(tmp_path):
    (script := tmp_path / "node.ts").write_text(TYPESCRIPT)
    assert run(resolve_runtime([str(script)])) == [(5, "typed")]


def test_typescript_without_type_stripping_needs_transpiling(runtime):
    """Before 22.18, Node.js behaves as it does with this option."""
    (script := runtime / "node.ts").write_text(TYPESCRIPT)
    (node := runtime / "node").write_text(f'#!/bin/sh\nexec "{require("node")}" --no-strip-types "$@"\n')
    node.chmod(0o700)
    error, _ = fail_to_start(runtime, "sim", str(node), str(script))
    assert re.search(r"Node\.js v\d+\.", error)
    assert f"transpile it: npx esbuild {script} " in error


@needs("node")
def test_refusal_of_tsx_explains_how_to_transpile(tmp_path):
    (tsx := tmp_path / "tsx").write_text("#!/usr/bin/env node\nrequire('child_process').spawn('true');")
    with pytest.raises(NodeRefused, match=r"transpile it: npx esbuild node\.ts "):
        run(resolve_runtime([str(tsx), "node.ts"]))
