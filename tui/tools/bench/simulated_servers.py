"""Measures the speed and the memory of `faultline sim` with the shipped etcd and Redis files."""

from contextlib import suppress
from pathlib import Path

import psutil

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.core.types import MS, SECOND, Micros
from cluster.runtime.platform.cpu_time import check_cpu_counter, count_cpu_time
from cluster.runtime.platform.memory import measure_proportional_bytes
from cluster.telemetry.specs import UserNodeOptions
from cluster.user_systems.server_spec import count_default_clients
from cluster.user_systems.sim.driver import run_program
from cluster.user_systems.sim.plan import DEFAULT_DURATION_US, build_plan, choose_setup
from cluster.user_systems.sim.run.launcher import Launcher
from cluster.user_systems.sim.search.sweep import open_servers
from cluster.user_systems.sim.servers.files import add_servers, load_simulated_servers
from cluster.user_systems.sim.setup import ProgramSetup
from tui.tools.bench.report import Progress, Report, Target, table

_EXAMPLES = Path(__file__).parents[3] / "cluster" / "examples"
_SPEED_TARGETS = {"etcd": 10, "redis": 30}
_SAMPLE_INTERVAL_US: Micros = 250 * MS


def measure_servers(report_progress: Progress, seeds: int = 4, duration_us: Micros = DEFAULT_DURATION_US) -> Report:
    """Run the first seeds of a default sweep. Their loads differ, so every machine must run the same ones."""
    document: dict[str, object] = {f"{name}_simulation": None for name in _SPEED_TARGETS}
    rows = []
    skipped = []
    targets = []
    for name, speed_min in _SPEED_TARGETS.items():
        try:
            file = load_simulated_servers(str(_EXAMPLES / f"{name}.toml"))
            check_cpu_counter()
        except (UsageError, EnvironmentFailed) as error:
            skipped.append(f"  {name} skipped: {error}")
            continue
        report_progress(f"simulated {name}")
        options = add_servers(UserNodeOptions(command=()), file)
        plan = build_plan(options, file.nodes, count_default_clients(file), duration_us=duration_us)
        setups = [choose_setup(plan, seed) for seed in range(seeds)]
        with count_cpu_time() as read_cpu_s, open_servers(file) as program:
            memory_mib = _measure_peak_bytes(program.launcher, setups[0]) / 2**20  # apart, because sampling is slow
            began_cpu_s = read_cpu_s()
            simulated_us = sum(run_program(program.launcher, setup).virtual_us for setup in setups)
            speed = simulated_us / SECOND / (read_cpu_s() - began_cpu_s)
        figures = {"seeds": seeds, "simulated_s_per_cpu_s": round(speed, 3), "peak_memory_mib": round(memory_mib, 1)}
        document[f"{name}_simulation"] = figures
        rows.append((f"{name}.toml", f"{speed:.1f}", f"{memory_mib:,.0f}"))
        targets.append(Target(f"simulated seconds per CPU second, {name}", speed_min, speed, "", at_least=True))
    heading = ("Simulated servers", "Simulated s per CPU second", "Peak memory (MiB)")
    return Report(document, (*table(heading, rows), *skipped, ""), tuple(targets))


def _measure_peak_bytes(launcher: Launcher, setup: ProgramSetup) -> int:
    """Return the highest total PSS of this process and its descendants, which counts shared pages once."""
    simulator = psutil.Process()
    samples: dict[int, int] = {}

    def sample(now_us: Micros, *_: object) -> None:
        if (interval := now_us // _SAMPLE_INTERVAL_US) not in samples:
            samples[interval] = 0
            for process in (simulator, *simulator.children(recursive=True)):
                with suppress(psutil.NoSuchProcess):
                    samples[interval] += measure_proportional_bytes(process)

    run_program(launcher, setup, watch=sample)
    return max(samples.values())
