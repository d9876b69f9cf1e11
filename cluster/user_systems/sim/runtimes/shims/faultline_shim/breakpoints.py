"""Replaces `breakpoint` and `pdb.set_trace`, and traces the user's code in a rerun for the source debugger.

`cluster.user_systems.sim.debugger.source` describes the reruns, and `FAULTLINE_STOP` holds its request.

Invariant: until pdb first stops, the run is the same as without any of these calls.
"""

from __future__ import annotations

import importlib
import json
import os
import sys
from types import FrameType, ModuleType
from typing import TYPE_CHECKING, Any

from . import is_user_code, locate_caller, patch
from .scheduler import SCHEDULER

if TYPE_CHECKING:
    from .prompt import NodePdb


class _Tracer:
    """Numbers the lines that the user's code runs, in all threads, and passes their events to the finder or to pdb."""

    def __init__(self, request: dict[str, Any]) -> None:
        from .places import PlaceFinder

        self.from_us: int = request["from_us"]
        self.finder = PlaceFinder(request["search"]) if request["search"] else None
        self._place: int = request["place"]
        self._line_count = 0
        self._pdb: NodePdb | None = None

    @property
    def _is_needed(self) -> bool:
        if self.finder is not None or self._line_count < self._place:
            return SCHEDULER.tick_us >= self.from_us
        return self._pdb is not None and self._pdb.can_stop

    def attach(self) -> None:
        """Trace the calling thread, including the functions that it is already in."""
        if self._is_needed:
            frame: FrameType | None = sys._getframe()
            while frame is not None:
                if is_user_code(frame):
                    frame.f_trace = self._trace
                frame = frame.f_back
            sys.settrace(self._trace)

    def stop(self) -> None:
        """Open pdb at the current thread's next line."""
        if self._pdb is None:
            with SCHEDULER.freeze():
                from .prompt import NodePdb

                self._pdb = NodePdb()
        self._pdb.stop_in_current_thread()

    def _trace(self, frame: FrameType, event: str, argument: object) -> Any:
        if SCHEDULER.is_switching:  # a `--watch` expression can call the user's code
            return None
        if not self._is_needed:
            sys.settrace(None)
            return None
        if self.finder is not None and event == "call":
            self.finder.inspect_call(frame)
        if not is_user_code(frame):
            return None
        if event == "line":
            self._line_count += 1
            if self.finder is not None:
                self.finder.inspect_line(frame, self._line_count)
            elif self._line_count == self._place:
                self.stop()
        if self._pdb is not None:
            self._pdb.trace_dispatch(frame, event, argument)
        return self._trace


class _State:
    tracer: _Tracer | None = None
    has_skipped = False


def set_trace(*_args: object, **_options: object) -> None:
    tracer = _State.tracer
    if tracer is None:
        if not _State.has_skipped:
            _State.has_skipped = True
            SCHEDULER.report_once_started(json.dumps({"type": "breakpoint", "location": locate_caller()}).encode())
    elif tracer.finder is None and SCHEDULER.tick_us >= tracer.from_us and not SCHEDULER.is_switching:
        tracer.stop()
        tracer.attach()


class _LazyPdb(ModuleType):
    """Stands in for `pdb` until more than `set_trace` is used. Importing the real module could shift the run."""

    def __getattr__(self, name: str) -> Any:
        if name.startswith("__"):  # `inspect` and `pickle` probe every module
            raise AttributeError(name)
        if sys.modules.get("pdb") is self:
            del sys.modules["pdb"]
            patch(importlib.import_module("pdb"), set_trace=set_trace)
        return getattr(sys.modules["pdb"], name)


def install() -> None:
    if os.environ.get("PYTHONBREAKPOINT") != "0":
        sys.breakpointhook = set_trace
    patch(sys.modules.setdefault("pdb", _LazyPdb("pdb")), set_trace=set_trace)
    if request := os.environ.pop("FAULTLINE_STOP", ""):
        _State.tracer = _Tracer(json.loads(request))
        SCHEDULER.on_resume = _State.tracer.attach
        _State.tracer.attach()
