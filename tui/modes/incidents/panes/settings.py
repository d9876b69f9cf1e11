"""The settings pane of the run screen: each setting's value in the broken and fixed variants.

An arrow (→) marks a value that the user has chosen for the next run. A star (*) marks a value that the displayed run
used instead of the spec's default.
"""

from tui.modes.incidents.details import SettingInfo
from tui.modes.incidents.panes.run_status import CHANGED_MARK, VARIANT_LABELS
from tui.modes.incidents.setting_values import displayed_values, editable_values
from tui.modes.incidents.state import VARIANTS, IncidentState
from tui.modes.incidents.view import IncidentView
from tui.state import Row, Span, UiState
from tui.widgets.drawing.spans import fit, pad, window_around, wrap_to_rows

COLUMN_GAP = 2
LIVE_NOTE = "live (t)"  # marks a setting that the `t` key can change in the run in progress
NEXT_RUN_NOTE = "→ next run"
DESCRIPTION_HEIGHT_MIN = 5  # minimum height for showing the selected setting's description


def rows(view: IncidentView, ui: UiState, width: int, height: int) -> list[Row]:
    """Render the settings around the selected one, followed by its description."""
    if not view.settings:
        return fit([[Span(" no settings", "dim")]], width, height)
    selected_index = next(
        (i for i, setting in enumerate(view.settings) if setting.name == ui.mode_state(IncidentState).setting), 0
    )
    description = " ".join(view.settings[selected_index].help.split())
    # The description takes priority over the other settings.
    description_rows = (
        wrap_to_rows(description, width - 1, "dim", "  ", lines_max=height - 2)
        if height >= DESCRIPTION_HEIGHT_MIN
        else []
    )
    shown = window_around(len(view.settings), selected_index, height - 1 - len(description_rows))
    counter = f" {selected_index + 1} of {len(view.settings)}" if len(shown) < len(view.settings) else ""
    offsets = _column_offsets(view, [view.settings[i] for i in shown], counter)
    lines: list[Row | list[Span]] = [
        _render_heading(view, counter, offsets),
        *(_render_setting(view, view.settings[i], ui, offsets, is_selected=i == selected_index) for i in shown),
    ]
    return fit([*lines, *description_rows], width, height, ascii=ui.ascii)


def preferred_width(view: IncidentView) -> int:
    """Return the width of the widest row."""
    last = _column_offsets(view, [*view.settings], f" {len(view.settings)} of {len(view.settings)}")[-1]
    return last + len(NEXT_RUN_NOTE if _has_pending_values(view) else LIVE_NOTE)


def _column_offsets(view: IncidentView, settings: list[SettingInfo], position_text: str) -> list[int]:
    """Return the offset of each variant's column, and then of the column for notes such as `LIVE_NOTE`.

    `position_text` is the selection's position as the heading shows it, such as " 2 of 5".
    """
    offsets = [
        COLUMN_GAP + max([len(f"setting{position_text}"), *(len(setting.name) for setting in settings)]) + COLUMN_GAP
    ]
    for variant in VARIANTS:
        offsets.append(
            offsets[-1]
            + max(
                [
                    len(VARIANT_LABELS[variant]),
                    *(len(_display_value(view, variant, setting.name)[0]) for setting in settings),
                ]
            )
            + COLUMN_GAP
        )
    return offsets


def _display_value(view: IncidentView, variant: str, name: str) -> tuple[str, bool]:
    """Return a setting's display value, and whether it applies only to the next run."""
    next_value = editable_values(view, variant).get(name, "")
    is_pending = (
        variant not in view.queued_variants
        and not view.accepts_commands(variant)
        and next_value != displayed_values(view, variant).get(name, "")
    )
    return (f"→{next_value}" if is_pending else next_value), is_pending


def _render_heading(view: IncidentView, position_text: str, offsets: list[int]) -> list[Span]:
    spans: list[Span] = [Span("  setting", "axis"), Span(position_text, "dim")]
    for i, variant in enumerate(VARIANTS):
        pad(spans, offsets[i])
        spans.append(Span(VARIANT_LABELS[variant].lower(), "axis"))
    if _has_pending_values(view):
        pad(spans, offsets[-1])
        spans.append(Span(NEXT_RUN_NOTE, "warn"))
    return spans


def _has_pending_values(view: IncidentView) -> bool:
    """Return whether any value applies only to the next run."""
    return any(_display_value(view, variant, setting.name)[1] for variant in VARIANTS for setting in view.settings)


def _render_setting(
    view: IncidentView, setting: SettingInfo, ui: UiState, offsets: list[int], *, is_selected: bool
) -> list[Span]:
    state = ui.mode_state(IncidentState)
    highlight = "+selected" if is_selected else ""
    spans: list[Span] = [
        Span("▸ " if is_selected else "  ", "selected" if is_selected else ""),
        Span(setting.name, f"title{highlight}"),
    ]
    for i, variant in enumerate(VARIANTS):
        pad(spans, offsets[i])
        value, is_pending = _display_value(view, variant, setting.name)
        changed = not is_pending and value != setting.default_value(variant)
        value += CHANGED_MARK if changed else ""
        style = "warn" if is_pending or changed else "accent" if setting.broken_value != setting.fixed_value else "dim"
        spans.append(Span(value, f"{style}{'+selected' if is_selected and variant == state.variant else ''}"))
    pad(spans, offsets[-1])
    live = setting.is_live and view.accepts_commands(state.variant)
    spans.append(Span(LIVE_NOTE if live else "live" if setting.is_live else "", "key" if live else "warn"))
    return spans
