"""`simulate`: runs the built-in cluster, a user's program or real servers in the simulator, like `faultline sim`."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from faultline._connection import StrPath, borrow_engine
from faultline._errors import UsageError
from faultline._report import Latency
from faultline._verdicts import BaseReport, Violation


@dataclass(frozen=True)
class SeedFailure:
    """A seed whose run violated a check. `repro` is the saved run, if `simulate` was given a `repro_dir`."""

    seed: int
    violation: Violation
    repro: Path | None


@dataclass(frozen=True, kw_only=True)
class SimulationReport(BaseReport):
    """The result of `simulate`.

    Attributes:
        seeds: The number of seeds that ran.
        failures: The failing seeds. For a program, there is one for each kind of failure.
        trace_hash: A digest of all runs. The same arguments give the same digest.
        latency: For each zone, over all runs, in simulated time. It is empty without `zones`. Random faults and random
            conditions add to it, unless you pass `faults="none"` and `calm=True`.
    """

    seeds: int
    failures: tuple[SeedFailure, ...]
    trace_hash: str
    latency: Mapping[str, Latency] = field(repr=False, default_factory=dict)


def simulate(
    script: str | None = None,
    *,
    seeds: range | None = None,
    nodes: int | None = None,
    steps: int | None = None,
    faults: str | Sequence[str] | None = None,
    bugs: str | Sequence[str] = (),
    tuning: Mapping[str, str | float] | None = None,
    calm: bool = False,
    gossip: bool = False,
    stop_after: int = 1,
    repro_dir: StrPath | None = None,
    program: StrPath | Sequence[StrPath] | None = None,
    workload: str | None = None,
    consistency: str | None = None,
    rate: float | None = None,
    duration: float | None = None,
    ordered: bool = False,
    watch: Mapping[str, str] | None = None,
    invariants: StrPath | Sequence[StrPath] | None = None,
    runtime: str | None = None,
    servers: StrPath | None = None,
    params: Mapping[str, object] | None = None,
    zones: str | None = None,
) -> SimulationReport:
    """Simulate one run per seed, and check its invariants. Raise `UsageError` for an invalid option.

    Args:
        script: Commands to run on every seed, one per line, such as "at 3 crash leader".
        seeds: Consecutive seeds, by default the first 100, or the first 20 for `servers`.
        nodes: The number of nodes, by default 5, or as many as `zones` has.
        steps: The number of simulated events per seed before all faults are healed.
        faults: The kinds of random faults, "all" or "none". The default is "none" with a script, and otherwise "all".
            For a `program`, the default omits "dup", "reorder" and "crash".
        bugs: Protocol bugs to inject, as in `faultline sim --break`.
        tuning: Protocol settings, as in `faultline sim --set`.
        zones: The zones of the built-in cluster, as in `faultline sim --zones`.
        calm: Whether to use a fast network and fast disks instead of random conditions.
        gossip: Whether to test gossip convergence too.
        stop_after: The number of failing seeds after which to stop, or 0 for no limit.
        repro_dir: The directory in which to save failing runs. For each check, the first run that violates it is
            shrunk to a smaller run.
        program: The command of a Maelstrom node to simulate instead of the built-in cluster. It excludes `steps`,
            `bugs`, `tuning`, `zones` and `gossip`. The remaining arguments require it or `servers`.
        workload: The client workload, by default "lin-kv".
        consistency: The consistency models for transactions, separated by commas.
        rate: The workload's operations per second. By default, each seed chooses a rate.
        duration: The simulated seconds for which the workload runs.
        ordered: Whether each link delivers its messages in order, as for `--ordered`.
        watch: The Python expression that reads each field of a node's state, as for `--watch`.
        invariants: Python files whose functions check the nodes' states, as for `--invariant`.
        runtime: "auto", "native" or "shim", as for `--runtime`.
        servers: The path of a server file to simulate. It excludes `program`, `nodes`, `ordered`, `watch`
            and `runtime`. Its default faults are "partition", "latency", "pause" and "crash".
        params: Values for the `[param]` table of the server file, as for `--param`.
    """
    options = {name: value for name, value in locals().items() if name != "seeds"}  # the other arguments
    options |= {"calm": bool(calm), "gossip": bool(gossip), "ordered": bool(ordered), "bugs": bugs or ()}
    if seeds is None:
        seeds = range(100 if servers is None else 20)
    if not isinstance(seeds, range) or not seeds or seeds.step != 1 or seeds.start < 0:  # type: ignore[redundant-expr]
        raise UsageError(
            f"seeds must be a range of consecutive non-negative integers, such as range(100), not {seeds!r}"
        )
    with borrow_engine() as engine:
        return engine.call(SimulationReport, "simulate", first=seeds[0], last=seeds[-1], options=options).wait()
