"""Detection time versus false positives for each failure detector.

Simulates a gossip cluster with the settings of a live lab of the same size, under each condition: crashes only, process
pauses, packet loss and jitter. Evaluates every detector and threshold on the same heartbeats, and prints the `tune`
command for the fastest setting that had no false positives.
"""

from collections.abc import Iterator, Sequence
from typing import Final

import click
import msgspec

from cluster.commands.quantities import format_exact_duration, format_percent
from cluster.commands.tunable_parameters import TUNABLE_PARAMETERS
from cluster.commands.tuning import Tuning, TuningChange, with_tuning
from cluster.core.errors import UsageError
from cluster.core.types import NODES_MAX, SECOND, Micros
from cluster.lab.supervisor.profiles import PROFILES, policy_of
from cluster.telemetry.specs import LabSpec
from cluster.text.wrapping import wrap_words
from tui.option_types import DecimalNumber, Duration, TuningAssignment
from tui.tools.bench.detect.plot import plot_tradeoff
from tui.tools.bench.detect.sweep import SettingResult, fastest_without_false_positives, sweep_settings
from tui.tools.bench.detect.trial import Condition, Trial
from tui.tools.bench.parameters import ListOf, LossRate
from tui.tools.bench.report import Progress, Report, table

CONDITIONS: Final = ("crash", "pause", "loss", "jitter")
# The fixed timeouts to evaluate, in gossip intervals.
TIMEOUT_ROUNDS: Final = (2, 3, 5, 7, 10, 15, 20)
# By default, a condition lasts this number divided by the node count, in gossip intervals: 3,000 for five nodes.
_DEFAULT_ROUNDS_TIMES_NODES: Final = 15_000
# Every heartbeat arrival is kept in memory, so this limits a condition to about 500 MB.
ARRIVALS_MAX: Final = 4_000_000
_THRESHOLD: Final = TUNABLE_PARAMETERS["threshold"]

PARAMETERS: list[click.Parameter] = [
    click.Option(["-n", "--nodes"], type=click.IntRange(2, NODES_MAX), default=5, show_default=True, help="Nodes."),
    click.Option(
        ["--conditions"],
        type=ListOf(click.Choice(CONDITIONS, case_sensitive=False)),
        default=",".join(CONDITIONS),
        show_default=True,
        help="The conditions to simulate.",
    ),
    click.Option(
        ["--loss"], type=LossRate(), default="30%", show_default=True, help="Message loss rate in the `loss` condition."
    ),
    click.Option(
        ["--jitter"],
        type=Duration(),
        help="Maximum message delay in the `jitter` condition.  [default: 3 gossip intervals]",
    ),
    click.Option(
        ["--pause"],
        type=Duration(),
        help="Maximum process pause in the `pause` condition.  [default: 8 gossip intervals]",
    ),
    click.Option(
        ["--thresholds"],
        type=ListOf(DecimalNumber(_THRESHOLD.minimum, _THRESHOLD.maximum)),
        default="1,2,4,8,16,32,64",
        show_default=True,
        help="The φ thresholds to evaluate.",
    ),
    click.Option(
        ["--for", "duration_us"],
        type=Duration(),
        help="Simulated time per condition.  [default: depends on the cluster size]",
    ),
    click.Option(
        ["--profile"], type=click.Choice(sorted(PROFILES)), default="demo", show_default=True, help="Timing profile."
    ),
    click.Option(
        ["--set", "tuning"],
        type=TuningAssignment(),
        multiple=True,
        help="Override a gossip or failure detector setting, as in `live --set` (repeatable).",
    ),
    click.Option(["--seed"], type=click.IntRange(0, 2**32), default=1, show_default=True, help="Random seed."),
]


def measure(
    report_progress: Progress,
    *,
    nodes: int,
    conditions: Sequence[str],
    loss: float,
    jitter: Micros | None,
    pause: Micros | None,
    thresholds: Sequence[float],
    duration_us: Micros | None,
    profile: str,
    tuning: Sequence[TuningChange],
    seed: int,
) -> Report:
    """Simulate each condition once, and evaluate all settings on it."""
    policy = with_tuning(policy_of(LabSpec(nodes=nodes, profile=profile)), tuning)
    round_us = policy.gossip.interval_us
    duration_us = duration_us or _DEFAULT_ROUNDS_TIMES_NODES // nodes * round_us
    jitter = jitter or 3 * round_us
    pause = pause or 8 * round_us
    _check_durations(nodes, round_us, duration_us, longest_fault_us=max(jitter, pause))
    known = {
        "crash": Condition("crash"),
        "pause": Condition("pause", pause_us=pause),
        "loss": Condition("loss", loss=loss),
        "jitter": Condition("jitter", jitter_us=jitter),
    }
    timeouts_us = [rounds * round_us for rounds in TIMEOUT_ROUNDS]
    settings = Tuning.from_policy(policy)
    lines = [f"{nodes} simulated nodes, {format_exact_duration(duration_us)} per condition"]
    lines += wrap_words(f"Current settings: {settings.describe()}", 79)
    documents = []
    for condition in (known[name] for name in conditions):
        report_progress(f"simulating {_describe_condition(condition)}")
        trial = Trial(nodes, policy, condition, seed).run(duration_us)
        results = sweep_settings(trial, duration_us, policy.detect, thresholds, timeouts_us)
        best = fastest_without_false_positives(results)
        lines += ["", *_format_condition(condition, results, best)]
        documents.append(
            {
                **condition._asdict(),
                "silences": len(trial.healthy),
                "detections": len(trial.at_crashes),
                "results": msgspec.to_builtins(results),
                "recommended": best and _tune_command(best),
            }
        )
    document = {
        "nodes": nodes,
        "seed": seed,
        "duration_s": duration_us / SECOND,
        "settings": msgspec.structs.asdict(settings),
        "conditions": documents,
    }
    return Report(document, tuple(lines))


def _check_durations(node_count: int, round_us: Micros, duration_us: Micros, longest_fault_us: Micros) -> None:
    longest_us = ARRIVALS_MAX // (node_count * (node_count - 1)) * round_us
    if duration_us > longest_us:
        raise UsageError(
            f"--for is too long: with {node_count} nodes, the maximum is {format_exact_duration(longest_us)}"
        )
    if longest_fault_us >= duration_us:
        raise UsageError(f"--for must be longer than --pause and --jitter ({format_exact_duration(longest_fault_us)})")


def _describe_condition(condition: Condition) -> str:
    if condition.pause_us:
        return f"process pauses of up to {format_exact_duration(condition.pause_us)}"
    if condition.jitter_us:
        return f"message delays of up to {format_exact_duration(condition.jitter_us)}"
    if condition.loss:
        return f"{format_percent(condition.loss)} message loss"
    return "crashes on a healthy network"


def _tune_command(result: SettingResult) -> str:
    return f"tune detector {result.detector} {result.field} {result.value}"


def _format_condition(
    condition: Condition, results: Sequence[SettingResult], best: SettingResult | None
) -> Iterator[str]:
    yield f"Condition: {_describe_condition(condition)}"
    yield from table(
        ("detector", "setting", "detection p50", "p99", "false positives", "per hour"),
        [
            (
                f"{result.detector} (current)" if result.is_current else result.detector,
                f"φ {result.value}" if result.field == "threshold" else result.value,
                f"{result.detection_p50_ms:.0f} ms",
                f"{result.detection_p99_ms:.0f} ms",
                f"{result.false_positives:,}",
                f"{result.false_positives_per_hour:,.0f}",
            )
            for result in results
        ],
    )
    yield ""
    yield from plot_tradeoff(results)
    yield ""
    if best is None:
        yield "  Every setting had false positives. Try higher --thresholds."
    else:
        yield f"  Fastest setting without false positives ({best.detection_p50_ms:.0f} ms):"
        yield f"    {_tune_command(best)}"
