"""CPU time until `faultline app` has explained its first failure, compared with `faultline sim` of the same file.

Each measurement is one whole command on one core, with its start, its programs, its repro and its pages. For
`app`, the time until it prints the failure's story is reported too. The rest is mostly spent on testing whether the
failed check would pass later.
"""

import json
import os
import sys
from collections.abc import Sequence
from pathlib import Path
from subprocess import PIPE, Popen
from tempfile import TemporaryFile
from typing import Any, NamedTuple

import click
import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.processes.cleaner import temporary_directory
from cluster.runtime.platform.cpu_time import count_cpu_time
from tui.tools.bench.report import Progress, Report, Target, table

_TREE = Path(__file__).parents[4]
_RATIO_MAX = 1 / 3

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--file", "files"],
        type=click.Path(exists=True, dir_okay=False),
        multiple=True,
        help="An application with a bug. Repeatable.  [default: the shop of `faultline examples`]",
    ),
]


class Sample(msgspec.Struct, frozen=True):
    """`app_explained_cpu_s` ends when `app` prints its first story. The other times are those of whole commands."""

    file: str
    app_explained_cpu_s: float
    app_cpu_s: float
    sim_cpu_s: float

    @property
    def ratio(self) -> float:
        return self.app_cpu_s / self.sim_cpu_s


class _TimedCommand(NamedTuple):
    """`log` has each line of standard error, with the CPU seconds until it was printed."""

    report: dict[str, Any]
    log: list[tuple[float, str]]
    cpu_s: float


def measure(report_progress: Progress, files: Sequence[str]) -> Report:
    samples = []
    rows = []
    for file in files or [str(_TREE / "cluster" / "examples" / "shop.toml")]:
        path = Path(file).absolute()
        name = f"{path.parent.name}/{path.name}"
        report_progress(f"app {name}")
        app = _run_until_failure("app", path)
        report_progress(f"sim {name}")
        sim = _run_until_failure("sim", path)
        sample = Sample(name, _find_story_time(app), app.cpu_s, sim.cpu_s)
        samples.append(sample)
        times = [f"{cpu_s:.1f}" for cpu_s in (sample.app_explained_cpu_s, sample.app_cpu_s, sample.sim_cpu_s)]
        rows.append((name, *times, f"{sample.ratio:.2f}"))
    heading = ("CPU seconds", "app, until explained", "app, in all", "sim, in all", "Ratio")
    return Report(
        {"samples": msgspec.to_builtins(samples)},
        (*table(heading, rows), ""),
        tuple(Target(f"{each.file}: app's share of sim's time", _RATIO_MAX, each.ratio, "×") for each in samples),
    )


def _run_until_failure(command: str, path: Path) -> _TimedCommand:
    words = [sys.executable, "-P", "-m", "tui", command, str(path), "--json", "--stop=1", "--jobs=1"]
    environment = os.environ | {"PYTHONPATH": str(_TREE)}
    with (
        temporary_directory("faultline-bench-") as directory,
        TemporaryFile() as output,  # a pipe could fill up while standard error is being read
        count_cpu_time() as read_cpu_s,
    ):
        with Popen(words, cwd=directory, env=environment, stdout=output, stderr=PIPE, encoding="utf-8") as process:
            assert process.stderr is not None
            log = [(round(read_cpu_s(), 2), line.strip()) for line in process.stderr]
        cpu_s = round(read_cpu_s(), 2)
        output.seek(0)
        report = json.loads(output.read() or "{}")
    if not (report.get("failures") or report.get("violations")):
        last_line = log[-1][1] if log else "it passes"
        raise EnvironmentFailed(f"`faultline {command}` found no failure in {path}: {last_line}")
    return _TimedCommand(report, log, cpu_s)


def _find_story_time(app: _TimedCommand) -> float:
    """Return the CPU seconds until the first failure's story was printed, which is at the latest in the report."""
    lines = app.report["failures"][0]["story"]["lines"]
    fault = next(line["text"] for line in lines if line["mark"] == "fault")
    return next((cpu_s for cpu_s, line in app.log if line.endswith(fault)), app.cpu_s)
