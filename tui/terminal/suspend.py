"""To the shell with ctrl+z, and back with `fg`, to what is known by then.

Law 1: whoever is away costs the lab nothing, and loses no seat: it is told nothing, and everything at once on return.
Law 2: a recording stands meanwhile.
Law 3: nobody goes where no way leads back: a terminal may run the dashboard without a shell, and then nothing could say `fg`.
"""

from __future__ import annotations

import os
import signal
from collections.abc import Callable
from typing import Protocol, runtime_checkable

from textual.timer import Timer

from cluster.session.live import LiveSession
from cluster.session.protocol import Session
from cluster.telemetry.view import ClusterView

# So long the last words to the lab take to leave this process.
SEND_BEFORE_SUSPEND_S = 0.05


class Dashboard(Protocol):
    """What goes away (`tui.app`)."""

    @property
    def is_headless(self) -> bool: ...
    def set_timer(self, delay: float, callback: Callable[[], None]) -> Timer: ...
    def say(self, text: str, *, bad: bool = False) -> None: ...
    def refresh(self, *, layout: bool) -> object: ...


@runtime_checkable
class _Pausable(Protocol):
    """A session that replays a recording."""

    @property
    def playing(self) -> bool: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


class Suspender:
    """`go()`: the shell has the terminal until `fg`. `resync` receives the view after a gap in the events."""

    def __init__(self, dashboard: Dashboard, session: Session, resync: Callable[[ClusterView], None]) -> None:
        self._dashboard = dashboard
        self._session = session
        self._playback = session if isinstance(session, _Pausable) else None
        self._resync = resync
        self._was_playing = self._away = False

    def go(self) -> None:
        if self._away:
            return
        if self._dashboard.is_headless or not shell_waits():
            self._dashboard.say("cannot suspend: the dashboard was not started from a shell with job control", bad=True)
            return
        self._away = True
        if isinstance(self._session, LiveSession):
            self._session.rest()
        self._was_playing = self._playback is not None and self._playback.playing
        if self._playback is not None:
            self._playback.pause()
        self._dashboard.set_timer(SEND_BEFORE_SUSPEND_S, _suspend_process_group)

    def back(self) -> None:
        """The terminal is ours again, and shows nothing yet."""
        self._away = False
        if isinstance(self._session, LiveSession):
            self._session.come_back(self._resync)
        if self._playback is not None and self._was_playing:
            self._playback.resume()
        self._dashboard.refresh(layout=True)


def _suspend_process_group() -> None:
    """As a terminal does it: also whoever started us and waits, such as a script. Textual's driver gives the terminal back first."""
    os.killpg(os.getpgrp(), signal.SIGTSTP)


def shell_waits() -> bool:
    """Whether somebody of our session, outside our process group, can bring the group back (POSIX: it is not orphaned)."""
    import psutil  # to be loaded when it is wanted, and not before the first picture

    group = os.getpgrp()
    parent = os.getppid()
    try:
        while os.getpgid(parent) == group:
            parent = psutil.Process(parent).ppid()
        return parent > 0 and os.getsid(parent) == os.getsid(0)
    except (OSError, psutil.Error):
        return False
