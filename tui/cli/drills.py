"""`faultline drills`: list, rescore and compare saved drills, and show which incidents are due for practice.

An incident becomes *due* some time after the user last practised it. `scenarios.drill.history.due_s` has the schedule.
"""

from __future__ import annotations

import time
from collections import Counter
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cluster.core.errors import UsageError
from cluster.text.plaintext import mask_controls
from tui.cli.exits import GOOD, USAGE, print_error
from tui.cli.incident_options import JSON_OPTION, print_result
from tui.cli.user_paths import drills_home
from tui.cli.wrapping import columns

if TYPE_CHECKING:
    from scenarios.drill.history import SavedDrill


@click.command("drills")
@click.argument("files", metavar="[FILE]...", nargs=-1, type=click.Path())
@click.option(
    "--due", is_flag=True, help="List up to three incidents that are due for practice, from different families."
)
@click.option(
    "--score", "rescore", is_flag=True, help="Recompute the scores from the saved drills and print full reports."
)
@click.option(
    "--postmortem", "postmortem", is_flag=True, help="Print a draft post-mortem of the latest drill, in Markdown."
)
@JSON_OPTION
def command(files: tuple[str, ...], due: bool, rescore: bool, postmortem: bool, as_json: bool) -> int:
    """List past drills and their scores, or compare saved drills.

    Without FILE, list your own drills and when each incident is next due for practice. Each FILE is the output of
    `drill --json`, or a directory of such files.
    """
    from scenarios.drill.debrief import render_postmortem
    from scenarios.drill.factory import load_drill_spec

    if postmortem + due + rescore > 1 or (postmortem and as_json):
        raise UsageError("choose only one of --due, --score and --postmortem; --postmortem does not support --json")
    if files and due:
        raise UsageError("--due applies only to your own drills: omit the FILE arguments")
    drills = _read_drills(files)
    if postmortem:
        if not drills:
            raise UsageError("no saved drill to write a post-mortem for; start one with `faultline drill`")
        newest = max(drills.values(), key=lambda drill: drill.at_s)
        print(render_postmortem(newest, load_drill_spec(newest.log.plan.slug, newest.log.plan.seed)), end="")
    elif rescore:
        _rescore(drills, as_json=as_json)
    elif files:
        print_result({"drills": [*drills.values()]}, lambda: _comparison_tables(drills), as_json=as_json)
    elif due:
        _print_due([*drills.values()], as_json=as_json)
    else:
        _print_history([*drills.values()], as_json=as_json)
    return GOOD


def _read_drills(files: Sequence[str]) -> dict[str, SavedDrill]:
    """Load the drills in `files`, or the user's own if there are none, keyed by a unique name."""
    from scenarios.drill.history import load_all, read

    if not files:
        own, errors = load_all(drills_home())
        for error in errors:
            print_error(error, USAGE)
        return {str(number): drill for number, drill in enumerate(own)}
    paths = [
        path for name in files for path in (sorted(Path(name).glob("*.json")) if Path(name).is_dir() else [Path(name)])
    ]
    if not paths:
        raise UsageError(f"{', '.join(files)}: no saved drills (*.json) found")
    stems = Counter(path.stem for path in paths)
    return {path.stem if stems[path.stem] == 1 else str(path): read(path) for path in paths}


def _rescore(drills: dict[str, SavedDrill], *, as_json: bool) -> None:
    from msgspec.structs import replace

    from scenarios.drill.factory import load_drill_spec
    from scenarios.drill.scoring import score_drill
    from tui.cli.drill_report import format_drill_report

    specs = {name: load_drill_spec(drill.log.plan.slug, drill.log.plan.seed) for name, drill in drills.items()}
    rescored = {name: replace(drill, score=score_drill(drill.log, specs[name].drill)) for name, drill in drills.items()}
    print_result(
        {"drills": [*rescored.values()]},
        lambda: "\n\n".join(format_drill_report(specs[name], drill) for name, drill in rescored.items()),
        as_json=as_json,
    )


# ---- the user's own drills ------------------------------------------------------------------------------------------


def _print_history(drills: Sequence[SavedDrill], *, as_json: bool) -> None:
    from scenarios.drill.history import all_due_s

    when = {slug: _day(at_s) for slug, at_s in all_due_s(drills).items()}
    print_result(
        {"drills": drills, "due": when},
        lambda: "\n".join([_format_history(drills, when), *_resumable_notices()]),
        as_json=as_json,
    )


def _resumable_notices() -> Iterable[str]:
    """Yield a notice for each resumable drill, without the incident's name, which the trainee may not know yet."""
    from scenarios.drill.history import list_resumable

    for _, drill in list_resumable(drills_home()):
        until = time.strftime("%H:%M", time.localtime(drill.resumable_until_s))
        yield (
            f"The drill with seed {drill.log.plan.seed} was disconnected. "
            f"Resume it before {until} with `faultline drill --join`."
        )


def _print_due(drills: Sequence[SavedDrill], *, as_json: bool) -> None:
    from scenarios.catalog import load_specs
    from scenarios.drill.history import all_due_s, due_now

    now_s = time.time()
    when = all_due_s(drills)
    due_drills = due_now(load_specs(), drills, now_s)
    due = {drill.log.plan.slug: _day(when[drill.log.plan.slug]) for drill in due_drills}
    document = {"drills": due_drills, "due": due}
    print_result(
        document, lambda: _format_history(due_drills, due) if due_drills else _nothing_due_text(when), as_json=as_json
    )


def _nothing_due_text(when: dict[str, float]) -> str:
    if not when:
        return "No drills are due. Start your first drill with `faultline drill`."
    slug = min(when, key=lambda slug: when[slug])
    return f"No drills are due. The next is {slug} on {_day(when[slug])}. Run `faultline drill` to try a new incident."


def _format_history(drills: Sequence[SavedDrill], due: dict[str, str]) -> str:
    if not drills:
        return "No saved drills. Start one with `faultline drill`."
    lines = _rows(drills, due, "%Y-%m-%d %H:%M")
    if max(map(len, lines)) > columns():  # too wide: drop the time of day
        lines = _rows(drills, due, "%Y-%m-%d")
    return "\n".join([*lines, *_footnote(drills), *_interruption_note(drills)])


def _rows(drills: Sequence[SavedDrill], due: dict[str, str], when: str) -> list[str]:
    """Format the drills as a table with a header row. `when` is the `strftime` format of the date column."""
    cells = [("date", "incident", "score", "level", "seed", "recovered", "next due")]
    for drill in drills:
        at = time.strftime(when, time.localtime(drill.at_s))
        plan = drill.log.plan
        cells.append(
            (
                at,
                mask_controls(plan.slug),
                _points(drill),
                str(plan.level),
                str(plan.seed),
                _recovered(drill),
                due.get(plan.slug, ""),
            )
        )
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    return [
        "  ".join(f"{cell:{side}{width}}" for cell, side, width in zip(row, "<<>>><<", widths, strict=True)).rstrip()
        for row in cells
    ]


def _day(at_s: float) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(at_s))


def _points(drill: SavedDrill) -> str:
    return "–" if drill.score.unscored_reason else f"{drill.score.total}{'*' * drill.log.has_injected_fault}"


def _footnote(drills: Iterable[SavedDrill]) -> list[str]:
    return (
        ["* not comparable with other scores: an instructor injected a fault"]
        if any(drill.log.has_injected_fault for drill in drills)
        else []
    )


def _interruption_note(drills: Iterable[SavedDrill]) -> list[str]:
    if all(drill.ended for drill in drills):
        return []
    return [
        "interrupted: the terminal closed or the host went down; `faultline drills --score` shows the partial score"
    ]


def _recovered(drill: SavedDrill) -> str:
    if not drill.ended:
        return "interrupted"
    return (
        f"in {drill.score.times.recover_s:g} s"
        if drill.score.recovered and drill.score.times.recover_s is not None
        else "no"
    )


# ---- comparison -----------------------------------------------------------------------------------------------------


def _comparison_tables(drills: dict[str, SavedDrill]) -> str:
    """Format one comparison table for each combination of incident, seed and level."""
    groups: dict[tuple[str, int, int], dict[str, SavedDrill]] = {}
    for name, drill in drills.items():
        plan = drill.log.plan
        groups.setdefault((plan.slug, plan.seed, plan.level), {})[name] = drill
    return "\n\n".join("\n".join(_comparison_rows(group_key, group)) for group_key, group in groups.items())


def _comparison_rows(group_key: tuple[str, int, int], drills: dict[str, SavedDrill]) -> Iterable[str]:
    from scenarios.drill.scoring import MAX_POINTS, PART_NAMES

    names = 2 + max(map(len, drills))
    yield mask_controls("{}, seed {}, level {}".format(*group_key))
    headings = "  ".join(f"{PART_NAMES[part]:>9}" for part in MAX_POINTS)
    yield f"  {'':<{names}}{'score':>5}  {headings}  {'hints':>5}  {'time to ack':>11}  recovered"
    for name, drill in drills.items():
        score = drill.score
        ack_time = f"{score.times.acknowledge_s:g} s" if score.times.acknowledge_s is not None else "never"
        parts = "  ".join(f"{score.parts[part]:>9g}" for part in MAX_POINTS)
        yield (
            f"  {mask_controls(name):<{names}}{_points(drill):>5}  {parts}  "
            f"{score.hints:>5}  {ack_time:>11}  {_recovered(drill)}"
        )
    yield from _footnote(drills.values())
