"""Makes sure that an interrupt stops a sweep, whichever code it arrives in."""

import signal
import sys
import threading
import warnings
from collections.abc import Iterator
from contextlib import contextmanager

_RESEND_DELAY_S = 0.1  # long enough for the main thread to leave the finalizer


@contextmanager
def resend_discarded_interrupts() -> Iterator[None]:
    """Send SIGINT again whenever Python discards its `KeyboardInterrupt`. Call it in the main thread."""
    previous_hook = sys.unraisablehook

    def resend_interrupt(unraisable: sys.UnraisableHookArgs) -> None:
        # Python discards an exception in a finalizer, and one runs for each asyncio task of the servers' clients.
        if unraisable.exc_type is KeyboardInterrupt:
            threading.Timer(_RESEND_DELAY_S, signal.pthread_kill, (threading.get_ident(), signal.SIGINT)).start()
        # An interrupt can abandon one of those tasks halfway, and its finalizer then complains.
        elif not _is_from_abandoned_task(unraisable):
            previous_hook(unraisable)

    sys.unraisablehook = resend_interrupt
    try:
        with warnings.catch_warnings():
            warnings.filterwarnings("ignore", "coroutine .* was never awaited")  # it can also precede a task's start
            yield
    finally:
        sys.unraisablehook = previous_hook


def _is_from_abandoned_task(unraisable: sys.UnraisableHookArgs) -> bool:
    # allow(prose): Python names the finalized object only in this message
    is_from_coroutine = "<coroutine object" in (unraisable.err_msg or "")
    return is_from_coroutine and unraisable.exc_type in (RuntimeError, BaseExceptionGroup)
