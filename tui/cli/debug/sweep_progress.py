"""Shows the progress of a sweep on standard error, and turns termination signals into interrupts."""

import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import TYPE_CHECKING

from cluster.runtime import native
from cluster.runtime.interrupts import resend_discarded_interrupts
from cluster.runtime.standard_streams import TerminalText
from tui.cli.exits import GOOD, INTERRUPTED, print_error

if TYPE_CHECKING:
    from cluster.sim.sweep.base import BaseTotals

_ESTIMATE_AFTER_S = 2.0  # until then, starting the workers distorts the estimate of the remaining time
_LOG_INTERVAL_S = 10.0
_TERMINAL_INTERVAL_S = 0.2
_QUIET_INTERVAL_S = 60.0  # in a log, more frequent lines would bury the story of a failure
_REPEATED_SIGNAL_S = 1.0
# Suggest `faultline compile` if the sweep's estimated remaining time exceeds this. Even at 1.15 times the speed,
# the compiled simulator then saves about as much time as compiling takes.
SUGGEST_COMPILE_REMAINING_S = 600.0


class Progress:
    """Shows a sweep's progress: one updating line on a terminal, and an occasional line on other streams."""

    def __init__(self, seed_count: int) -> None:
        self._seeds = seed_count
        self._shown_s = time.monotonic()
        self._line_shown = False
        self._preview_height = 0  # the lines above the progress line that the report will replace
        self._log_interval_s = _LOG_INTERVAL_S
        self._is_terminal = sys.stderr.isatty()
        self._advised = native.STATE in (native.USED, native.OFF)
        self._lock = threading.Lock()  # `refresh` writes from another thread

    def _is_due(self) -> bool:
        return time.monotonic() - self._shown_s >= (_TERMINAL_INTERVAL_S if self._is_terminal else self._log_interval_s)

    def show(self, totals: BaseTotals) -> None:
        if not self._is_due():
            return
        left_s = totals.wall_s * (self._seeds - totals.seed_count) / max(1, totals.seed_count)
        if not self._advised and totals.wall_s > _ESTIMATE_AFTER_S and left_s > SUGGEST_COMPILE_REMAINING_S:
            self._advised = True
            self.end()
            print_error(
                f"about {left_s / 60:.0f} minutes remaining; "
                "`faultline compile` takes one minute, and makes later sweeps faster",
                GOOD,
            )
        self.show_line(
            f"{totals.seed_count}/{self._seeds} seeds, {totals.steps:,} steps, "
            f"{totals.messages_per_s:,} messages/s, {totals.violating_seeds} failing"
        )

    def show_line(self, line: str) -> None:
        if not self._is_due():
            return
        self._shown_s = time.monotonic()
        with suppress(OSError, ValueError):  # a line that has wrapped cannot be overwritten
            if columns := os.get_terminal_size(sys.stderr.fileno()).columns:
                line = line[: columns - 1]
        with self._lock:
            self._line_shown = self._is_terminal
            sys.stderr.write(f"\r{line}\x1b[K" if self._is_terminal else f"{line}\n")
            sys.stderr.flush()

    def notify(self, text: str, details: TerminalText | None = None) -> None:
        """Print a message that stays, in place of the progress line. `details` follow it as they are."""
        with self._lock:
            self._erase()
            print_error(text, GOOD)
            if details:
                print(details, file=sys.stderr, flush=True)

    def preview(self, text: TerminalText) -> None:
        """Print text that fits the terminal's width. There, it stays only until the next message or the end."""
        with self._lock:
            self._erase()
            self._log_interval_s = _QUIET_INTERVAL_S
            print(text, file=sys.stderr, flush=True)
            if self._is_terminal and os.environ.get("TERM") != "dumb":
                self._preview_height = text.count("\n") + 1
            else:
                print(file=sys.stderr, flush=True)  # the report may follow in the same log

    def _erase(self) -> None:
        if self._line_shown:
            sys.stderr.write("\r\x1b[K")
        if self._preview_height:
            sys.stderr.write(TerminalText(f"\r\x1b[{self._preview_height}A\x1b[J"))
        sys.stderr.flush()
        self._line_shown = False
        self._preview_height = 0

    @contextmanager
    def refresh(self, describe: Callable[[], str]) -> Iterator[None]:
        """Keep showing the result of `describe`, even while this thread waits for one long run."""
        is_done = threading.Event()

        def repeat() -> None:
            while not is_done.wait(_TERMINAL_INTERVAL_S):
                self.show_line(describe())

        thread = threading.Thread(target=repeat, daemon=True)
        thread.start()
        try:
            yield
        finally:
            is_done.set()
            thread.join()
            self._erase()

    def end(self) -> None:
        if self._line_shown:
            self._line_shown = False
            sys.stderr.write(os.linesep)


@contextmanager
def announce_missing_report() -> Iterator[None]:
    """Explain an interrupt that the sweep has not turned into a report, because it came too early or was repeated."""
    try:
        yield
    except KeyboardInterrupt:
        print_error("interrupted before the report was ready", INTERRUPTED)
        raise


@contextmanager
def interrupt_on_termination() -> Iterator[None]:
    """Treat SIGTERM and SIGHUP like Ctrl-C, unless they are ignored, as under `nohup`. Never lose an interrupt."""
    received_s = -_REPEATED_SIGNAL_S

    def interrupt(_number: int, _frame: object) -> None:
        nonlocal received_s
        # `timeout` and a closing terminal send their signal twice, and a second interrupt would stop the saving.
        if time.monotonic() - received_s >= _REPEATED_SIGNAL_S:
            received_s = time.monotonic()
            raise KeyboardInterrupt

    numbers = [each for each in (signal.SIGTERM, signal.SIGHUP) if signal.getsignal(each) is signal.SIG_DFL]
    for number in numbers:
        signal.signal(number, interrupt)
    try:
        with resend_discarded_interrupts():
            yield
    finally:
        for number in numbers:
            signal.signal(number, signal.SIG_DFL)
