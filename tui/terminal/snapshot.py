"""Reads a running app's current frame and pending layout work from Textual's internals, for screenshots."""

from typing import Any

from rich.console import RenderableType
from textual.app import App
from textual.widget import Widget


def has_pending_work(app: App[Any]) -> bool:
    """Return whether any message, resize, layout or repaint is still waiting."""
    widgets = (app.screen, *app.screen.walk_children(Widget))
    return (
        bool(app.message_queue_size)
        or app._resize_event is not None
        or any(widget._layout_required or widget._repaint_required or widget.message_queue_size for widget in widgets)
    )


def render_frame(app: App[Any]) -> RenderableType:
    """Return the whole screen with its styles."""
    update = app.screen._compositor.render_update(full=True, screen_stack=app._background_screens)
    assert update is not None, "a full update of a visible screen is never empty"
    return update


def render_text(app: App[Any]) -> str:
    """Return the whole screen as plain text."""
    strips = app.screen._compositor.render_strips()
    return "\n".join(strip.text.rstrip() for strip in strips) + "\n"
