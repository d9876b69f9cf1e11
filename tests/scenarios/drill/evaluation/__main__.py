"""`python -m tests.scenarios.drill.evaluation`: compare the scores of drill strategies."""

import asyncio
import tempfile
from collections.abc import Iterable
from pathlib import Path
from statistics import fmean

import click

from scenarios.drill.launch.selection import SEEDED_SLUGS
from scenarios.drill.model.plan import LAB
from scenarios.drill.scoring.scorer import score_drill
from tests.scenarios.drill.evaluation.real import create_real_trainee
from tests.scenarios.drill.evaluation.simulation import simulate
from tests.scenarios.drill.evaluation.strategies import BLIND_STRATEGIES, LAZY_STRATEGIES, STRATEGIES, investigation
from tests.scenarios.drill.evaluation.table import score_causes, score_strategy, simulated_total

SLUG_ARGUMENT = click.argument("slug", type=click.Choice([*SEEDED_SLUGS, LAB]), metavar="SLUG")
SEED_OPTION = click.option("--seed", default=1, show_default=True)
LEVEL_OPTION = click.option("--level", type=click.IntRange(1, 3), default=2, show_default=True)


def _echo_row(label: str, cells: Iterable[str]) -> None:
    click.echo(" ".join((f"{label:26}", *cells)))


@click.group()
def main() -> None:
    """Compare the scores of drill strategies. SLUG is a built-in incident, or `lab`."""


@main.command()
@click.option("--seeds", type=click.IntRange(1), default=8, show_default=True, help="Seeds per incident.")
@click.option("--causes", is_flag=True, help="Play the lazy strategies on the services with three or more causes.")
def table(seeds: int, causes: bool) -> None:
    """Print each strategy's mean simulated score per drill, at level 2."""
    strategies = {**LAZY_STRATEGIES, "investigation": investigation} if causes else STRATEGIES
    score = score_causes if causes else score_strategy
    columns = [score(strategy, range(1, seeds + 1)) for strategy in strategies.values()]
    _echo_row("", (f"{name:>16}" for name in strategies))
    for drill in columns[0]:
        _echo_row(drill, (f"{fmean(column[drill]):16.0f}" for column in columns))
    _echo_row("mean", (f"{fmean(map(fmean, column.values())):16.1f}" for column in columns))
    _echo_row("minimum", (f"{min(map(min, column.values())):16}" for column in columns))


@main.command()
@click.argument("strategy", type=click.Choice([*BLIND_STRATEGIES]))
@SLUG_ARGUMENT
@SEED_OPTION
@LEVEL_OPTION
def script(strategy: str, slug: str, seed: int, level: int) -> None:
    """Print a simulated drill as a script for `faultline drill --script`.

    An investigation depends on the records of its own drill, so only `real` can print its script.
    """
    trainee = simulate(STRATEGIES[strategy], slug, seed, level)
    click.echo(f"# faultline drill {'--lab' if slug == LAB else slug} --seed {seed} --level {level} --script FILE")
    click.echo(f"# simulated score: {score_drill(trainee.log()).total}")
    click.echo("\n".join(trainee.script))


@main.command()
@click.argument("strategy", type=click.Choice([*STRATEGIES, *LAZY_STRATEGIES]))
@SLUG_ARGUMENT
@SEED_OPTION
@LEVEL_OPTION
@click.option("--scale", type=click.FloatRange(0.1, 10), default=1.0, show_default=True, help="Time scale.")
@click.option("--cause", default="", help="The cause's name.")
@click.option("--batches", type=click.IntRange(0), default=0, help="End after this many batches.")
def real(strategy: str, slug: str, seed: int, level: int, scale: float, cause: str, batches: int) -> None:
    """Play a real drill, then print its script and its real and simulated scores. Takes several minutes."""
    play = (STRATEGIES | LAZY_STRATEGIES)[strategy]
    with tempfile.TemporaryDirectory(prefix="drill-") as runs:
        trainee = create_real_trainee(slug, seed, level, Path(runs), scale, cause, batches)
        score = score_drill(asyncio.run(trainee.run(play)))
    click.echo("\n".join(trainee.script))
    for deduction in score.deductions:
        click.echo(f"# -{deduction.points:g} {deduction.text}")
    simulated = simulated_total(play, slug, seed, level, cause)
    click.echo(f"# {strategy} {slug} seed {seed}: real {score.unscored_reason or score.total}, simulated {simulated}")


if __name__ == "__main__":
    main()
