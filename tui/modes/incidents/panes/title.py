"""The title row of the incident screens: the incident, the state of its two runs, and the screen tabs."""

from tui.modes.incidents.panes.run_status import (
    CHANGED_MARK,
    VARIANT_LABELS,
    ProgressFormat,
    abbreviate_run_state,
    describe_run_state,
)
from tui.modes.incidents.state import VARIANTS
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, width_of
from tui.widgets.tabs import title_width, waiting_badge, with_tabs

_LOGO: Span = Span("╱╱ ", "accent")
_SEPARATOR: Span = Span(" │ ", "line")


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the longest form of the title that fits, dropping parts from the right if necessary."""
    max_width = title_width(ui, width)
    full = [[Span("faultline", "title")], *_build_parts(view, ui, brief=False)]
    forms = [full, *(_build_parts(view, ui, brief=True, progress_format=form) for form in ProgressFormat)]
    is_active = ui.waiting or (view.running_variants and view.incident is not None and ui.screen != "incidents")
    if is_active and _width_needed(forms[-1][:2]) > max_width:
        # The state of an active run is shown nowhere else, so it replaces the name. The narrator reports the verdicts.
        forms += [form[1:] for form in forms[1:]]
    parts = next((form for form in forms if _width_needed(form) <= max_width), forms[-1])
    left: list[Span] = [Span(" "), *parts[0]]
    if width_of(left) > max_width:
        left = [Span(" "), parts[0][-1]]  # omit the label
    if _width_needed(parts) + width_of([_LOGO]) <= max_width:
        left.insert(1, _LOGO)
    for part in [*parts[1:], *_render_seed_and_time_scale(view, ui)]:
        if width_of([*left, _SEPARATOR, *part]) > max_width:
            break  # the remaining parts are less important
        left += [_SEPARATOR, *part]
    return fit([with_tabs(left, ui, width)], width, height, ascii=ui.ascii)


def _width_needed(parts: list[list[Span]]) -> int:
    return 1 + sum(map(width_of, parts)) + width_of([_SEPARATOR]) * (len(parts) - 1)


def _build_parts(
    view: IncidentView, ui: UiState, *, brief: bool, progress_format: ProgressFormat = ProgressFormat.LONG
) -> list[list[Span]]:
    """Return the parts of the title, most important first.

    `brief` omits the INCIDENT badge and the seed of each run. If the two finished runs can be compared, it also omits
    the labels "broken" and "fixed" before their verdicts.
    """
    badge = [waiting_badge(ui)] if ui.waiting and (ui.screen == "incidents" or not view.awaits_input) else []
    if ui.screen == "incidents" or view.incident is None:
        implemented = sum(1 for entry in view.catalog if entry.implemented)
        total = len(view.catalog)
        return [
            [Span("INCIDENTS", "badge")],
            *badge,
            [Span(f"{total} available" if implemented == total else f"{implemented} of {total} available", "dim")],
        ]
    named = Span(
        f"{view.incident.number:02} {view.incident.slug}" if view.incident.number else view.incident.slug, "title"
    )
    parts: list[list[Span]] = [[named] if brief else [Span("INCIDENT", "badge"), Span(" "), named], *badge]
    frozen_variant = next((variant for variant, run in view.runs.items() if run.pending_faults), "")
    if frozen_variant:
        parts.append([Span(describe_run_state(view, frozen_variant)[0], "warn")])
    elif view.manual_variants and not brief:
        parts.append([Span("MANUAL", "warn")])
    both_running = all(
        variant in view.running_variants and variant in view.runs and view.runs[variant].phase == "running"
        for variant in VARIANTS
    )
    # In the brief form a running variant comes first, because its progress is shown nowhere else. The verdicts of a
    # pair are unlabelled, so they keep their order, even while one variant's processes are still exiting.
    for variant in sorted(
        VARIANTS,
        key=lambda variant: brief and view.comparable_outcomes is None and variant not in view.running_variants,
    ):
        if variant == frozen_variant or (
            brief
            and variant not in view.runs
            and variant not in (*view.running_variants, *view.queued_variants)
            and view.runs
        ):
            continue
        if both_running and not _has_separate_origins(view):
            if variant == max(VARIANTS, key=view.remaining_s):
                parts.append(
                    [Span("both ", "dim"), Span(abbreviate_run_state(view, variant, progress_format)[0], "accent")]
                )
            continue
        unlabelled = brief and view.comparable_outcomes is not None
        label = (
            [] if unlabelled else [Span(f"{VARIANT_LABELS[variant].lower()}{_change_marker(view, variant)} ", "dim")]
        )
        parts.append([*label, abbreviate_run_state(view, variant, progress_format)])
        description = view.runs[variant].description if variant in view.runs else None
        if _has_separate_origins(view) and description is not None and not brief:
            seed = "" if ui.presenting else f" seed {description.seed}"
            parts[-1].append(Span(f"{seed}{f' time ×{description.scale:g}' if description.scale != 1 else ''}", "warn"))
        if brief and not frozen_variant and variant == next(iter(view.manual_variants), ""):
            parts.append([Span("MANUAL", "warn")])  # before the other variant, which may not fit
    return parts


def _has_separate_origins(view: IncidentView) -> bool:
    """Return whether the displayed runs differ in seed or time scale, or only one was started in this session."""
    origins = {
        (run.description.seed, run.description.scale, view.is_from_earlier_session(variant))
        for variant, run in view.runs.items()
        if run.description is not None
    }
    return len(origins) > 1


def _change_marker(view: IncidentView, variant: str) -> str:
    """Return a star if the variant's run used settings other than its defaults, else ""."""
    run = view.runs.get(variant)
    changed = run is not None and any(
        run.settings.get(setting.name, setting.default_value(variant)) != setting.default_value(variant)
        for setting in view.settings
    )
    return CHANGED_MARK if changed else ""


def _render_seed_and_time_scale(view: IncidentView, ui: UiState) -> list[list[Span]]:
    """Render the seed and time scale, if the displayed runs share them."""
    common = next((run.description for run in view.runs.values() if run.description is not None), None)
    if ui.screen == "incidents" or view.incident is None or common is None or _has_separate_origins(view):
        return []
    parts: list[list[Span]] = [] if ui.presenting else [[Span(f"seed {common.seed}", "dim")]]
    return [*parts, *([[Span(f"time ×{common.scale:g}", "warn")]] if common.scale != 1 else [])]
