"""CPU time until `faultline sim` has shrunk and explained a failing seed, and the size of its repros.

Each seed is one `faultline sim` command, whose time includes its start, its nodes and its pages. The programs are Redis
Sentinel, the tutorial's Raft, and the planted bugs of `bench search`. A full run takes about 15 CPU minutes.
"""

import json
import os
import statistics
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

import click
import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.processes.cleaner import temporary_directory
from cluster.runtime.platform.cpu_time import count_cpu_time
from tui.tools.bench.parameters import ListOf
from tui.tools.bench.planted_bugs import load_bugs
from tui.tools.bench.report import Progress, Report, Target, table

_TREE = Path(__file__).parents[4]
_BUGS = load_bugs()
_SEEDS_MAX = 100  # for each program, in case its bug is no longer found

PARAMETERS: list[click.Parameter] = [
    click.Option(
        ["--programs"],
        type=ListOf(click.Choice(["redis", "socket-raft", *_BUGS])),
        default="redis,socket-raft,optimistic-ack,early-read,retry-limit",
        show_default=True,
        help="Server files and planted bugs.",
    ),
    click.Option(["--failures"], type=click.IntRange(1), default=4, show_default=True, help="Failing seeds of each."),
    click.Option(["--first-seed"], type=click.IntRange(0), default=0, show_default=True, help="First seed to run."),
    click.Option(["--jobs"], type=click.IntRange(1), default=1, show_default=True, help="As for `faultline sim`."),
    click.Option(["--baseline"], type=click.Path(file_okay=False), help="Another source tree to compare with."),
]


class Sample(msgspec.Struct, frozen=True):
    """One failing seed. The counts are sums over its repros, of which `explained` have a cause."""

    program: str
    seed: int
    cpu_s: float
    repros: int
    explained: int
    operations: int
    faults: int


def measure(
    report_progress: Progress, programs: Sequence[str], failures: int, first_seed: int, jobs: int, baseline: str | None
) -> Report:
    """Measure the first seeds of each program that fail in every tree."""
    trees = {"current": _TREE}
    if baseline:
        trees["baseline"] = Path(baseline).absolute()
        if not (trees["baseline"] / "tui").is_dir():  # Python would import the installed version instead
            raise UsageError(f"--baseline: {baseline} is not a source tree of faultline")
    rows: list[list[Sample]] = []
    for program in programs:
        wanted = len(rows) + failures
        for seed in range(first_seed, first_seed + _SEEDS_MAX):
            report_progress(f"{program}, seed {seed}")
            samples = [sample for tree in trees.values() if (sample := _run_seed(tree, program, seed, jobs))]
            if len(samples) == len(trees):
                rows.append(samples)
            if len(rows) == wanted:
                break
        else:
            raise EnvironmentFailed(f"{program} fails in fewer than {failures} of {_SEEDS_MAX} seeds; lower --failures")
    return build_report(dict(zip(trees, zip(*rows, strict=True), strict=True)))


def _run_seed(tree: Path, program: str, seed: int, jobs: int) -> Sample | None:
    with temporary_directory("faultline-bench-") as directory, count_cpu_time() as read_cpu_s:
        command = [sys.executable, "-P", "-m", "tui", "sim", "--json", f"--seeds={seed}..{seed}", f"--jobs={jobs}"]
        if bug := _BUGS.get(program):
            command += [sys.executable, str(bug.write_program(Path(directory))), f"-w{bug.workload}", f"-n{bug.nodes}"]
            command += ["--faults", bug.faults] if bug.faults else []
        else:
            command.append(str(tree / "cluster" / "examples" / f"{program}.toml"))
        environment = os.environ | {"PYTHONPATH": str(tree)}
        result = subprocess.run(command, cwd=directory, env=environment, capture_output=True, text=True, check=False)
        cpu_s = read_cpu_s()
    violations = json.loads(result.stdout or "{}").get("violations")
    if violations is None:
        raise EnvironmentFailed(f"cannot simulate {program} (see --programs): {result.stderr.strip()}")
    if not violations:
        return None
    return Sample(
        program=program,
        seed=seed,
        cpu_s=round(cpu_s, 2),
        repros=len(violations),
        explained=sum(bool(each["causes"]) for each in violations),
        operations=sum(each["operations"] for each in violations),
        faults=sum(len(each["faults"]) for each in violations),
    )


def build_report(samples: Mapping[str, Sequence[Sample]]) -> Report:
    """Summarize the samples of each tree."""
    rows = []
    medians = {tree: statistics.median(each.cpu_s for each in column) for tree, column in samples.items()}
    for same_seed in zip(*samples.values(), strict=True):
        for tree, each in zip(samples, same_seed, strict=True):
            counts = (each.repros, each.explained, each.operations, each.faults)
            rows.append((f"{each.program} {each.seed}, {tree}", f"{each.cpu_s:.1f}", *map(str, counts)))
    rows += [(f"Median, {tree}", f"{median:.1f}", "", "", "", "") for tree, median in medians.items()]
    targets = []
    if "baseline" in samples:
        pairs = zip(samples["current"], samples["baseline"], strict=True)
        larger = sum((new.faults, new.operations) > (old.faults, old.operations) for new, old in pairs)
        targets.append(Target("speedup of the median", 3, medians["baseline"] / medians["current"], "×", at_least=True))
        targets.append(Target("seeds with more faults, or as many and more operations", 0, larger, ""))
    return Report(
        {"samples": msgspec.to_builtins(samples), "median_cpu_s": medians},
        (*table(("Seed", "CPU seconds", "Repros", "Explained", "Operations", "Faults"), rows), ""),
        tuple(targets),
    )
