"""The demo's step indicator below the title, and the status row that shows the presenter which step comes next.

If the demo replays a recorded run, the indicator also shows a label such as "recorded 23 Dec 09:12".
"""

import re
from pathlib import PurePath

from msgspec.structs import replace

from tui.modes.demo.state import DemoState
from tui.modes.incidents.state import BROKEN, FIXED, VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of

STEP_LABELS = {
    "question": "question",
    BROKEN: "broken run",
    "remedies": "fixes",
    FIXED: "fixed run",
    "lesson": "lesson",
}
MARGIN_WIDTH = 3
_RUN_TIMESTAMP = re.compile(r"\d{4}(\d\d)(\d\d)-(\d\d)(\d\d)\d\d\.")
_MONTHS = ("Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec")
_NEXT_STEP_TEXTS = {
    "question": "the broken run",
    BROKEN: "possible fixes",
    "remedies": "the fixed run",
    FIXED: "the lesson",
    "lesson": "the next incident",
}


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the steps with the current one highlighted, and the recording label if there is one."""
    state = ui.mode_state(DemoState)
    view = hide_runs_during_restart(view, ui)
    current_step = state.step if state.slugs else ""
    steps: list[Span] = [
        Span(f"{STEP_LABELS[step]}   ", "title" if step == current_step else "faint") for step in DemoState.STEPS
    ]
    recording = "" if current_step == DemoState.STEPS[0] else _replay_label(state.trial or view)
    if MARGIN_WIDTH + width_of(steps) + len(recording) >= width:  # the recording label takes priority
        steps = [step for step in steps if step[1] == "title"]
    gap = max(0, width - MARGIN_WIDTH - width_of(steps) - len(recording) - 1)
    return fit(
        [[Span(" " * MARGIN_WIDTH), *steps, Span(" " * gap), Span(recording, "warn")]], width, height, ascii=ui.ascii
    )


def hide_runs_during_restart(view: IncidentView, ui: UiState) -> IncidentView:
    """Return the view without its runs while the demo stops them for a restart, to hide their partial results."""
    return replace(view, runs={}) if ui.mode_state(DemoState).are_results_hidden else view


def _replay_label(view: IncidentView) -> str:
    """Return the "recorded …" label if a displayed run is a recording, else ""."""
    return next(
        (
            recording_label(run.description.run_dir)
            for variant, run in view.runs.items()
            if run.description is not None and view.is_from_earlier_session(variant)
        ),
        "",
    )


def recording_label(run_dir: str) -> str:
    """Return a label such as "recorded 23 Dec 09:12" from the timestamp in a run directory's name."""
    match = _RUN_TIMESTAMP.match(PurePath(run_dir).name)
    if match is None or not 1 <= int(match[1]) <= len(_MONTHS):
        return "recorded"
    return f"recorded {int(match[2])} {_MONTHS[int(match[1]) - 1]} {match[3]}:{match[4]}"


def render_presenter_status(view: IncidentView, ui: UiState) -> Row:
    """Render the status row: the step that the `n` key shows next, and whether that step is ready."""
    view = hide_runs_during_restart(view, ui)
    demo = ui.mode_state(DemoState)
    if not demo.slugs:
        return ()
    if demo.quit_pending:
        return (Span(" press q again to quit, or any other key to stay", "warn"),)
    if demo.agenda_cursor >= 0:
        return (Span(" select an incident with ↑ ↓ and press enter, or press esc to close the list", "dim"),)
    if demo.moment is not None:
        frozen = " (frozen)" if demo.is_frozen else ""
        return (
            Span(f" step {demo.moment_label}{frozen}: press . for the next step, or , for the previous one", "warn"),
        )
    if demo.is_frozen:
        return (Span(" the runs and their clocks are frozen: press space to resume", "warn"),)
    if demo.step == DemoState.STEPS[-1] and demo.agenda_index + 1 == len(demo.slugs):
        return (Span(" this is the last incident: press q to quit", "dim"),)
    if demo.trial is not None:
        return (Span(" p returns to the fixes", "dim"), _describe_run_progress(demo.trial, BROKEN))
    status = (Span(f" next: {_NEXT_STEP_TEXTS[demo.step]}", "dim"), _describe_readiness(view, demo))
    fix = demo.find_chosen_fix(view)
    if fix is not None and fix.settings and not demo.recorded_only:
        return (Span(" press r to watch it fail", "key"), Span(" ·", "dim"), *status)
    return status


def _describe_readiness(view: IncidentView, demo: DemoState) -> Span:
    """Describe the current run's progress, or whether the next step's run is ready to start."""
    if demo.step in VARIANTS:
        return _describe_run_progress(view, demo.step)
    next_variant = next(
        (variant for variant in VARIANTS if DemoState.STEPS.index(variant) == DemoState.STEPS.index(demo.step) + 1), ""
    )
    run = view.runs.get(next_variant)
    if not next_variant or (
        run is not None and run.workload_start_ns and not view.is_from_earlier_session(next_variant)
    ):
        return Span("")
    if run is not None and run.phase == "waiting":
        return Span(" · ready", "good")
    if not (next_variant in view.queued_variants and view.running_variants):
        return Span(" · starting", "warn")
    return Span(f" · {describe_fixed_run_start(view, brief=True)}", "warn")


def _describe_run_progress(view: IncidentView, variant: str) -> Span:
    """Describe whether the displayed run has finished."""
    run = view.runs.get(variant)
    if run is None or not run.workload_start_ns:
        return Span("")
    if run.is_over:
        return Span(" · this run has finished", "good")
    if run.phase == "ending":
        return Span(" · checking this run's records", "warn")
    remaining_s = view.remaining_s(variant) if variant in view.running_variants else 0
    return Span(f" · this run is in progress{f', about {remaining_s:.0f} s left' if remaining_s >= 1 else ''}", "warn")


def describe_fixed_run_start(view: IncidentView, *, brief: bool = False) -> str:
    """Describe when the fixed run will start, if it is queued behind the broken run. `brief` shortens the text."""
    if (broken := view.runs.get(BROKEN)) is not None and broken.is_over and BROKEN not in view.queued_variants:
        return "in a moment" if brief else "in a moment, after the broken run's servers stop"
    remaining_s = view.remaining_s(BROKEN)
    if remaining_s < 1:
        return "after the broken run"
    return f"in about {remaining_s:.0f} s{'' if brief else ', after the broken run'}"
