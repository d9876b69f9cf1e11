"""Suspends the dashboard on ctrl+z, and brings it up to date after `fg`.

Invariants:
- A suspended client stays attached, but the lab sends it no events. It receives the current state when it resumes.
- A replay is paused while the dashboard is suspended.
- The dashboard does not suspend without a job-control shell, because nothing could resume it.
"""

import os
import signal
from collections.abc import Awaitable, Callable
from contextlib import AbstractContextManager, ExitStack
from typing import Protocol, runtime_checkable

from textual.timer import Timer
lazy import psutil  # not needed for the first frame

from cluster.lab.session.live import LiveSession
from cluster.lab.session.protocol import Session
from cluster.telemetry.view import ClusterView

# The time allowed for the last message to the lab to be sent before the process stops.
SEND_BEFORE_SUSPEND_S = 0.05


class Dashboard(Protocol):
    """The parts of the app that suspending uses."""

    @property
    def is_headless(self) -> bool: ...
    def set_timer(self, delay: float, callback: Callable[[], None]) -> Timer: ...
    def show_toast(self, text: str, *, bad: bool = False) -> None: ...
    def suspend(self) -> AbstractContextManager[None]: ...
    def refresh(self, *, layout: bool) -> object: ...


@runtime_checkable
class _ReplaySession(Protocol):
    """A session that replays a recording."""

    @property
    def playing(self) -> bool: ...
    def pause(self) -> None: ...
    def resume(self) -> None: ...


class Suspender:
    """Suspends and resumes the dashboard and its session. `resync` receives the view after a gap in the events."""

    def __init__(self, dashboard: Dashboard, session: Session, resync: Callable[[ClusterView], None]) -> None:
        self._dashboard = dashboard
        self._session = session
        self._playback = session if isinstance(session, _ReplaySession) else None
        self._resync = resync
        self._was_playing = self._is_suspended = False

    def suspend(self) -> None:
        """Pause the session and stop the process group."""
        if self._is_suspended:
            return
        if self._dashboard.is_headless or not has_job_control():
            self._dashboard.show_toast(
                "cannot suspend: the dashboard was not started from a shell with job control", bad=True
            )
            return
        self._is_suspended = True
        if isinstance(self._session, LiveSession):
            self._session.pause_events()
        self._was_playing = self._playback is not None and self._playback.playing
        if self._playback is not None:
            self._playback.pause()
        self._dashboard.set_timer(SEND_BEFORE_SUSPEND_S, _suspend_process_group)

    async def lend_terminal(self, work: Callable[[], Awaitable[None]]) -> None:
        """Restore the terminal for `work`, such as a child process, and take it back afterwards."""
        if self._is_suspended:
            return
        self._is_suspended = True
        suspension = ExitStack()
        suspension.enter_context(self._dashboard.suspend())
        try:
            await work()
        finally:
            suspension.close()  # in a `with` block, Textual would not resume after an exception

    def resume(self) -> None:
        """Resume the session and repaint the whole screen."""
        self._is_suspended = False
        if isinstance(self._session, LiveSession):
            self._session.resume_events(self._resync)
        if self._playback is not None and self._was_playing:
            self._playback.resume()
        self._dashboard.refresh(layout=True)


def _suspend_process_group() -> None:
    """Signal only this process. Its driver stops the group once it has restored the terminal."""
    os.kill(os.getpid(), signal.SIGTSTP)


def has_job_control() -> bool:
    """Return whether a shell can resume this process group, that is, whether it is not orphaned in POSIX terms."""
    group = os.getpgrp()
    parent = os.getppid()
    try:
        while os.getpgid(parent) == group:
            parent = psutil.Process(parent).ppid()
        return parent > 0 and os.getsid(parent) == os.getsid(0)
    except OSError, psutil.Error:
        return False
