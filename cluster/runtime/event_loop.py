"""Selects the fastest event loop that is installed."""

import asyncio
from collections.abc import Callable

lazy import uvloop


def loop_factory() -> Callable[[], asyncio.AbstractEventLoop]:
    """Return uvloop's event loop factory if it is installed, otherwise asyncio's."""
    try:
        return uvloop.new_event_loop
    except ImportError:
        return asyncio.new_event_loop
