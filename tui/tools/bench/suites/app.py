"""CPU time until `faultline app` has explained its first failure, compared with `faultline sim` of the same file.

Each measurement is one whole command on one core, with its start, its programs, its repro and its pages.
"""

import json
import os
import subprocess
import sys
from collections.abc import Sequence
from pathlib import Path

import click
import msgspec

from cluster.core.errors import EnvironmentFailed
from cluster.processes.cleaner import temporary_directory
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
    file: str
    app_cpu_s: float
    sim_cpu_s: float

    @property
    def ratio(self) -> float:
        return self.app_cpu_s / self.sim_cpu_s


def measure(report_progress: Progress, files: Sequence[str]) -> Report:
    samples = []
    for file in files or [str(_TREE / "cluster" / "examples" / "shop.toml")]:
        path = Path(file).absolute()
        name = f"{path.parent.name}/{path.name}"
        times_s = {}
        for command in ("app", "sim"):
            report_progress(f"{command} {name}")
            times_s[command] = _time_first_failure(command, path)
        samples.append(Sample(name, times_s["app"], times_s["sim"]))
    rows = [(each.file, f"{each.app_cpu_s:.1f}", f"{each.sim_cpu_s:.1f}", f"{each.ratio:.2f}") for each in samples]
    return Report(
        {"samples": msgspec.to_builtins(samples)},
        (*table(("File", "app, CPU seconds", "sim, CPU seconds", "Ratio"), rows), ""),
        tuple(Target(f"{each.file}: app's share of sim's time", _RATIO_MAX, each.ratio, "×") for each in samples),
    )


def _time_first_failure(command: str, path: Path) -> float:
    with temporary_directory("faultline-bench-") as directory:
        words = [sys.executable, "-P", "-m", "tui", command, str(path), "--json", "--stop=1", "--jobs=1"]
        environment = os.environ | {"PYTHONPATH": str(_TREE)}
        began_cpu_s = sum(os.times()[2:4])
        result = subprocess.run(words, cwd=directory, env=environment, capture_output=True, text=True, check=False)
        cpu_s = sum(os.times()[2:4]) - began_cpu_s
    report = json.loads(result.stdout or "{}")
    if not (report.get("failures") or report.get("violations")):
        last_line = result.stderr.strip().rpartition("\n")[2] or "it passes"
        raise EnvironmentFailed(f"`faultline {command}` found no failure in {path}: {last_line}")
    return round(cpu_s, 2)
