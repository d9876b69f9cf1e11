"""`faultline drills`: list, rescore and compare saved drills, and show which incidents are due for practice.

An incident becomes *due* some time after the user last practised it. See `scenarios.drill.report.practice.next_due_s`.
"""

import shlex
import time
from collections.abc import Collection, Iterable, Iterator, Sequence
from typing import TYPE_CHECKING
lazy import asyncio

import click
lazy from msgspec.structs import replace

from cluster.core.errors import UsageError
from cluster.text.columns import align_columns
from cluster.text.plaintext import mask_controls
from cluster.text.wrapping import wrap_words
from tui.cli.exits import GOOD, INTERRUPTED, USAGE, print_error
from tui.cli.incident.options import JSON_OPTION, print_progress, print_result
from tui.cli.user_paths import drills_home
from tui.cli.wrapping import output_width, wrap_labelled
lazy from scenarios.catalog import load_specs
lazy from scenarios.drill.report.comparison import compare, exclusion_reason
lazy from scenarios.drill.report.debrief.harms import describe_harm, summarize_harms
lazy from scenarios.drill.report.history import load_all
lazy from scenarios.drill.report.lasting_changes import find_lasting_changes, format_change_cell
lazy from scenarios.drill.report.postmortem import render_postmortem, render_timeline
lazy from scenarios.drill.report.practice import due_times_by_slug, list_due_drills
lazy from scenarios.drill.report.results import Result, ResultSet, read_results, spec_for_reports
lazy from scenarios.drill.saved.resumable import list_resumable
lazy from scenarios.drill.scoring.scorer import CURRENT_RULES_VERSION, score_drill
lazy from scenarios.drill.servers.progress import summarize_progress
lazy from tui.cli.drill.comparison import format_comparison, format_csv, list_notes
lazy from tui.cli.drill.full_screen import show_debrief, supports_full_screen
lazy from tui.cli.drill.lasting_changes import explain_change_column, format_all_changes, format_risky_changes
lazy from tui.cli.drill.report import build_result_json, format_drill_report, with_effects
lazy from tui.cli.drill.trends import format_trends, list_trends

if TYPE_CHECKING:
    from scenarios.drill.saved.saved_drill import SavedDrill
    from scenarios.drill.servers.progress import Progress

_NO_DRILLS = "No saved drills. Start one with `faultline drill`."
UNNAMED_TRAINEE = "me"  # the name shown for the user's own drills if they were saved without a trainee name
_HISTORY_ALIGNMENT = {
    "date": "<",
    "incident": "<",
    "score": ">",
    "changes": ">",
    "level": ">",
    "seed": ">",
    "recovered": "<",
    "next due": "<",
}


@click.command("drills")
@click.argument("files", metavar="[FILE]...", nargs=-1, type=click.Path())
@click.option(
    "--due", is_flag=True, help="List up to three incidents that are due for practice, from different families."
)
@click.option(
    "--score",
    "rescore",
    is_flag=True,
    help="Recompute the scores and print full reports. A drill of earlier scoring rules keeps its stored score.",
)
@click.option("--changes", is_flag=True, help="Print all that each server drill left changed, the riskiest first.")
@click.option("--debrief", is_flag=True, help="Open the debrief screen of the latest drill.")
@click.option("--postmortem", is_flag=True, help="Print the post-mortem of the latest drill, in Markdown.")
@click.option("--timeline", is_flag=True, help="Print the full timeline of the latest drill, in Markdown.")
@click.option(
    "--csv",
    "as_csv",
    is_flag=True,
    help="Print the comparison as CSV, with rows for each drill, each person and the team.",
)
@JSON_OPTION
def command(
    files: tuple[str, ...],
    due: bool,
    rescore: bool,
    changes: bool,
    debrief: bool,
    postmortem: bool,
    timeline: bool,
    as_csv: bool,
    as_json: bool,
) -> int:
    """List past drills and their scores, or compare people's results.

    Without FILE, list your own drills, when each incident is next due for practice, and the causes of server drills
    that you have solved. With FILEs, compare scores and response times, and show the weak areas of each person and of
    the team. Each FILE is the output of `drill --out`, `drill --json` or `drills --json`, or a directory of such files.
    """
    if debrief + postmortem + timeline + due + rescore + changes + as_csv > 1:
        raise UsageError("choose only one of --due, --score, --changes, --debrief, --postmortem, --timeline and --csv")
    other_formats = {"--debrief": debrief, "--postmortem": postmortem, "--timeline": timeline, "--csv": as_csv}
    for option, is_given in other_formats.items():
        if as_json and is_given:
            raise UsageError(f"--json cannot be combined with {option}; omit one of them")
    if files and due:
        raise UsageError("--due applies only to your own drills: omit the FILE arguments")
    found = read_results(files) if files else _load_own_results()
    drills = [result.drill for result in found.results]
    if debrief:
        return _open_debrief(drills)
    if postmortem or timeline:
        _print_postmortem_or_timeline(drills, timeline=timeline)
    elif rescore:
        _rescore_and_print(found, as_json=as_json)
    elif as_csv:
        _print_csv(found)
    elif changes:
        print_result(_build_results_json(found.results), lambda: format_all_changes(found.results), as_json=as_json)
    elif files:
        _print_comparison(found, files, as_json=as_json)
    elif due:
        _print_due(drills, as_json=as_json)
    else:
        _print_history(found.results, as_json=as_json)
    return GOOD


def _load_own_results() -> ResultSet:
    """Load the user's own drills, and report the files that cannot be read."""
    own, errors = load_all(drills_home())
    for error in errors:
        print_error(error, USAGE)
    return ResultSet(tuple(Result(drill.responder_label, drill) for drill in own))


def _build_results_json(results: Sequence[Result]) -> dict[str, object]:
    """Build the JSON fields that `read_results` reads back.

    The field `names` lists each drill's trainee. It is needed because a trainee's name may come from the name of the
    drill's file, and is then missing from the drill itself.
    """
    return {
        "drills": _build_drills_json(result.drill for result in results),
        "names": [result.person for result in results],
    }


def _build_drills_json(drills: Iterable[SavedDrill]) -> list[dict[str, object]]:
    return [build_result_json(drill) for drill in drills]


def _print_comparison(found: ResultSet, files: Sequence[str], *, as_json: bool) -> None:
    trends = list_trends(found.results)
    document = {
        **_build_results_json(found.results),
        "comparisons": compare(found.results),
        "duplicates": found.duplicates,
        "trends": trends,
    }

    def format_text() -> str:
        # The changes come last, so that they stay on the screen.
        changes = [*format_risky_changes(found.results), *explain_change_column(found.results, files)]
        return "\n".join([format_comparison(found), *format_trends(trends), *changes])

    print_result(document, format_text, as_json=as_json)


def _find_newest(drills: Sequence[SavedDrill], purpose: str) -> SavedDrill:
    if not drills:
        raise UsageError(f"cannot {purpose}: there are no saved drills; start one with `faultline drill`")
    return with_effects(max(drills, key=lambda drill: drill.at_s))


def _open_debrief(drills: Sequence[SavedDrill]) -> int:
    newest = _find_newest(drills, "open a debrief")
    if not supports_full_screen():
        raise UsageError("--debrief needs a terminal; use --score for a text report")
    return INTERRUPTED if asyncio.run(show_debrief(newest, drills)) else GOOD


def _print_postmortem_or_timeline(drills: Sequence[SavedDrill], *, timeline: bool) -> None:
    """Print the post-mortem or the timeline of the newest drill."""
    newest = _find_newest(drills, "write a timeline" if timeline else "write a post-mortem")
    render = render_timeline if timeline else render_postmortem
    print(render(newest, spec_for_reports(newest)), end="")


def _print_csv(result_set: ResultSet) -> None:
    named = tuple(replace(result, person=result.person or UNNAMED_TRAINEE) for result in result_set.results)
    print(format_csv(replace(result_set, results=named)), end="")
    for note in list_notes(result_set):
        print_error(note.removeprefix("* "), GOOD)


def _rescore_and_print(result_set: ResultSet, *, as_json: bool) -> None:
    results = [replace(result, drill=_recompute_score(result.drill)) for result in result_set.results]
    drills = [result.drill for result in results]
    print_result(
        _build_results_json(results),
        lambda: "\n\n".join(format_drill_report(drill, drills) for drill in drills) or _NO_DRILLS,
        as_json=as_json,
    )


def _recompute_score(drill: SavedDrill) -> SavedDrill:
    """Return the drill with a recomputed score. A drill that ran under earlier rules keeps its stored score."""
    log = drill.log
    if log.rules_version == CURRENT_RULES_VERSION:
        return replace(drill, score=score_drill(log))
    notice = f"{log.plan.slug} ran under scoring rules {log.rules_version}: its stored score is shown, not recomputed"
    print_error(notice, GOOD)
    return drill


# ---- the user's own drills ------------------------------------------------------------------------------------------


def _print_history(results: Sequence[Result], *, as_json: bool) -> None:
    drills = [result.drill for result in results]
    trends = list_trends(results)
    progress = summarize_progress(drills)
    when = {slug: _format_day(at_s) for slug, at_s in due_times_by_slug(drills).items()}
    print_result(
        {"drills": _build_drills_json(drills), "due": when, "progress": progress, "trends": trends},
        lambda: "\n".join(
            [
                _format_history(drills, when),
                *format_trends(trends),
                *_format_progress(progress),
                *explain_change_column(results),
                *_describe_resumable_drills(),
            ]
        ),
        as_json=as_json,
    )


def _format_progress(progress_by_system: dict[str, Progress]) -> list[str]:
    cells = [("system", "solved", "cause", "best score", "changes")]
    for system, progress in progress_by_system.items():
        heading = (mask_controls(system), f"{len(progress.solved)} of {progress.causes}")
        solved = [
            (mask_controls(name), str(score), format_change_cell(progress.lasting_changes[name]))
            for name, score in progress.solved.items()
        ]
        for cause in solved or [("", "", "")]:
            cells.append((*heading, *cause))
            heading = ("", "")
    return ["", *align_columns(cells, "<<<>")] if progress_by_system else []


def _describe_resumable_drills() -> Iterable[str]:
    """Yield a notice for each resumable drill, without the incident's name, which the trainee may not know yet."""
    for _, drill in list_resumable(drills_home()):
        until = time.strftime("%H:%M", time.localtime(drill.resumable_until_s))
        yield (
            f"The drill with seed {drill.log.plan.seed} was disconnected. "
            f"Resume it before {until} with `faultline drill --join`."
        )


def _print_due(drills: Sequence[SavedDrill], *, as_json: bool) -> None:
    now_s = time.time()
    when = due_times_by_slug(drills)
    due_drills = list_due_drills(load_specs(), drills, now_s)
    due = {drill.log.plan.slug: _format_day(when[drill.log.plan.slug]) for drill in due_drills}

    def format_text() -> str:
        if not due_drills:
            return _describe_next_due(when)
        legend = explain_change_column([Result(drill.responder_label, drill) for drill in due_drills])
        return "\n".join([_format_history(due_drills, due), *legend])

    print_result({"drills": _build_drills_json(due_drills), "due": due}, format_text, as_json=as_json)
    for drill in () if as_json else due_drills:
        if drill.log.servers is not None:
            command = f"faultline drill --servers {shlex.quote(drill.log.servers.source)}"
            print_progress(mask_controls(f"to repeat {drill.log.plan.slug}: {command}"))


def _describe_next_due(due_s_by_slug: dict[str, float]) -> str:
    if not due_s_by_slug:
        return "No drills are due. Start your first drill with `faultline drill`."
    slug = min(due_s_by_slug, key=lambda slug: due_s_by_slug[slug])
    day = _format_day(due_s_by_slug[slug])
    return f"No drills are due. The next is {slug} on {day}. Run `faultline drill` to try a new incident."


def _format_history(drills: Sequence[SavedDrill], due_text_by_slug: dict[str, str]) -> str:
    if not drills:
        return _NO_DRILLS
    has_servers = any(drill.log.servers is not None for drill in drills)
    omitted = set() if has_servers else {"changes"}
    lines = _format_table(drills, due_text_by_slug, "%Y-%m-%d %H:%M", omitted)
    if max(map(len, lines)) > output_width():  # too wide: drop the time of day
        lines = _format_table(drills, due_text_by_slug, "%Y-%m-%d", omitted)
    for column in ("level", "seed"):
        if has_servers and max(map(len, lines)) > output_width():  # make room for the changes
            omitted.add(column)
            lines = _format_table(drills, due_text_by_slug, "%Y-%m-%d", omitted)
    notes = [*_format_harm_notes(drills), *_format_comparability_notes(drills), *_format_interruption_note(drills)]
    return "\n".join([*lines, *notes])


def _format_harm_notes(drills: Sequence[SavedDrill]) -> Iterator[str]:
    harmful = [drill for drill in drills if summarize_harms(drill.log.servers)]
    if harmful:
        yield ""
    for drill in harmful:
        when = time.strftime("%Y-%m-%d %H:%M", time.localtime(drill.at_s))
        note = f"{when} {drill.log.plan.slug}: {summarize_harms(drill.log.servers)}"
        assert drill.log.servers is not None
        if harms := drill.log.servers.harms:
            note += f" ({describe_harm(harms[0])}{f'; and {len(harms) - 1} more' if harms[1:] else ''})"
        yield from wrap_words(mask_controls(note), output_width(), next_prefix="  ")


def _format_table(
    drills: Sequence[SavedDrill], due_text_by_slug: dict[str, str], date_format: str, omitted: Collection[str]
) -> list[str]:
    """Format the drills as a table without the `omitted` columns. `date_format` is a format of `strftime`."""
    columns = [column for column in _HISTORY_ALIGNMENT if column not in omitted]
    cells = [columns]
    newest_rules = _newest_rules_version(drills)
    for drill in drills:
        plan = drill.log.plan
        row = {
            "date": time.strftime(date_format, time.localtime(drill.at_s)),
            "incident": mask_controls(plan.slug),
            "score": _format_points(drill, newest_rules),
            "changes": format_change_cell(find_lasting_changes(drill)),
            "level": str(plan.level),
            "seed": str(plan.seed),
            "recovered": _format_recovery(drill),
            "next due": due_text_by_slug.get(plan.slug, ""),
        }
        cells.append([row[column] for column in columns])
    return align_columns(cells, "".join(_HISTORY_ALIGNMENT[column] for column in columns))


def _format_day(at_s: float) -> str:
    return time.strftime("%Y-%m-%d", time.localtime(at_s))


def _format_points(drill: SavedDrill, newest_rules_version: int) -> str:
    if drill.score.unscored_reason:
        return "–"
    return f"{drill.score.total}{'*' if _describe_incomparability(drill, newest_rules_version) else ''}"


def _describe_incomparability(drill: SavedDrill, newest_rules_version: int) -> str:
    """Return why a finished drill's score is not comparable with the other listed scores, or "" if it is."""
    if not drill.has_final_score:
        return ""
    is_older = drill.log.rules_version != newest_rules_version
    return exclusion_reason(drill) or (
        f"scored under earlier rules (version {drill.log.rules_version})" if is_older else ""
    )


def _newest_rules_version(drills: Iterable[SavedDrill]) -> int:
    return max(drill.log.rules_version for drill in drills)


def _format_comparability_notes(drills: Sequence[SavedDrill]) -> list[str]:
    newest_rules = _newest_rules_version(drills)
    caveats = dict.fromkeys(_describe_incomparability(drill, newest_rules) for drill in drills)
    return [wrap_labelled(f"* not comparable with other scores: {mask_controls(text)}") for text in caveats if text]


def _format_interruption_note(drills: Iterable[SavedDrill]) -> list[str]:
    causes = dict.fromkeys(
        f"{drill.stop_label}: {mask_controls(drill.stop_reason) or 'the terminal closed or the host went down'}"
        for drill in drills
        if not drill.ended
    )
    return [f"{cause}; `faultline drills --score` shows the partial score" for cause in causes]


def _format_recovery(drill: SavedDrill) -> str:
    if not drill.ended:
        return drill.stop_label
    return (
        f"in {drill.score.times.recover_s:g} s"
        if drill.score.recovered and drill.score.times.recover_s is not None
        else "no"
    )
