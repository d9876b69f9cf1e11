"""Runs a drill for one trainee or for a team, prints its result and returns the exit code.

The interface is `full_screen`, `text_mode`, or `share` for a team in browsers.
"""

import sys
from contextlib import nullcontext
from typing import TYPE_CHECKING

from tui.cli.drill.full_screen import run_full_screen_drill, supports_full_screen
from tui.cli.drill.output import ResultSink, stdout_on_terminal
from tui.cli.drill.text_mode import run_text_drill
from tui.cli.exits import ENVIRONMENT, GOOD, INTERRUPTED, UNKNOWN, VIOLATION, print_error
from tui.cli.incident.options import print_progress, print_result
from tui.cli.launcher_name import with_launcher_name
from tui.cli.user_paths import drills_home
lazy from scenarios.drill.model.team import Team
lazy from scenarios.drill.report.debrief.timeline import format_repeat_command
lazy from scenarios.drill.report.history import load_all
lazy from scenarios.drill.saved.saved_drill import QUIT
lazy from tui.cli.drill.report import build_drill_json, format_drill_report
lazy from tui.cli.drill.share import build_team, host_team_drill
lazy from tui.modes.drill.run import DrillOptions

if TYPE_CHECKING:
    from scenarios.drill.model.actions import DrillAction
    from scenarios.drill.model.plan import Plan
    from tui.web.settings import ShareSettings

_QUIT_NOTICE = "The drill was ended early and saved. To see the answer: faultline drills --postmortem"


def run_solo_drill_and_report(
    options: DrillOptions,
    plan: Plan,
    actions: tuple[DrillAction, ...],
    sink: ResultSink,
    *,
    interactive: bool,
    lines: bool,
    as_json: bool,
) -> int:
    """Run a drill for one trainee, print its result and return the exit code.

    Args:
        interactive: Whether the trainee is at a terminal. Otherwise only the scripted `actions` are performed.
        lines: Whether `--lines` requested a text prompt instead of the full-screen console.
    """
    try:
        with stdout_on_terminal() if interactive and as_json else nullcontext():
            if interactive and not lines and supports_full_screen():
                interrupted = run_full_screen_drill(options)
            else:
                interrupted = False
                run_text_drill(options, plan, actions, interactive=interactive)
    finally:  # a drill that was scored is reported even if saving it failed
        _print_last_result(sink, as_json=as_json, interactive=interactive)
    return _conclude(sink, interrupted=interrupted, as_json=as_json)


def host_team_drill_and_report(
    options: DrillOptions, responders: tuple[str, ...], share: ShareSettings, sink: ResultSink, *, as_json: bool
) -> int:
    """Host a team drill, print its result and return the exit code."""
    saved_members = options.checkpoint.log.members if options.checkpoint is not None else ()
    team = Team(saved_members) if saved_members else build_team(responders)
    try:
        interrupted = host_team_drill(options, team, share)
    finally:  # a drill that was scored is reported even if saving it failed
        _print_last_result(sink, as_json=as_json, interactive=False)
    return _conclude(sink, interrupted=interrupted, as_json=as_json)


def _conclude(sink: ResultSink, *, interrupted: bool, as_json: bool) -> int:
    """Return the exit code. With `as_json`, also print an empty result if the trainee quit before the incident."""
    if interrupted:
        return INTERRUPTED
    if sink.latest is None:
        print_progress("drill not scored: you quit before it finished")
        if as_json:  # print a document that `drills` accepts
            print_result({"drills": []}, str, as_json=True)
    if sink.errors:
        return ENVIRONMENT
    if sink.latest is None or not sink.latest.has_final_score or sink.latest.is_success_unknown:
        return UNKNOWN
    return GOOD if sink.latest.succeeded else VIOLATION


def _print_last_result(sink: ResultSink, *, as_json: bool, interactive: bool) -> None:
    """Print the last drill's result, if there is one, and say which files were written."""
    if (drill := sink.latest) is None:
        return
    history, _ = load_all(drills_home())
    text = with_launcher_name(_QUIT_NOTICE) if drill.stop_reason == QUIT else format_drill_report(drill, history)
    print_result(build_drill_json(drill), lambda: text, as_json=as_json)
    if as_json and interactive and not sys.stdout.isatty():
        print(text, file=sys.stderr)
    if repeat := format_repeat_command(drill.log):
        print_progress("To repeat this drill, or to share it without revealing its cause:")
        print(with_launcher_name(f"  {repeat}"), file=sys.stderr)  # not wrapped, so that it can be copied
    for notice in sink.notices:
        print_progress(notice)
    for error in sink.errors:
        print_error(error, ENVIRONMENT)
