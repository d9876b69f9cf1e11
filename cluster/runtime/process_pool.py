"""A pool of worker processes for CPU-bound tasks.

Invariant: no worker outlives the pool's `with` block or the parent process, even after Ctrl-C or `kill -9`.
"""

import gc
import multiprocessing
import os
import signal
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from contextlib import contextmanager
from functools import partial
from threading import Thread
from typing import Literal, cast

from cluster.core.errors import EnvironmentFailed

_CLEANUP_SECONDS_MAX = 5.0


class _Pool(ProcessPoolExecutor):
    def submit[**Arguments, Result](
        self, function: Callable[Arguments, Result], /, *args: Arguments.args, **kwargs: Arguments.kwargs
    ) -> Future[Result]:
        # This can start a worker, which inherits the mask. Ctrl-C during its imports would print a traceback.
        mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGINT})
        try:
            return super().submit(_run_task, partial(function, *args, **kwargs))
        finally:
            signal.pthread_sigmask(signal.SIG_SETMASK, mask)


@contextmanager
def process_pool(jobs: int, start_method: Literal["spawn", "fork"]) -> Iterator[ProcessPoolExecutor]:
    """Provide a pool of `jobs` workers. Raise `EnvironmentFailed` if a worker is killed.

    Forked workers need not import anything again, but forking is safe only if the caller has no threads.
    """
    others = set(multiprocessing.active_children())
    # The constructor starts Python's resource tracker, which inherits the mask. It must outlive a closed terminal.
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, {signal.SIGHUP})
    try:
        pool = _Pool(jobs, multiprocessing.get_context(start_method), _initialize_worker)
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
    with pool:
        try:
            yield pool
        except BrokenProcessPool as error:
            raise EnvironmentFailed("a worker process was killed by an external signal") from error
        except BaseException:
            # Terminate the workers. Waiting for them could itself be interrupted, which would leave them running.
            manager = cast("Thread | None", pool._executor_manager_thread)  # the stubs give it the wrong type
            pool.shutdown(wait=False, cancel_futures=True)
            for worker in set(multiprocessing.active_children()) - others:
                worker.terminate()
            if manager is not None:
                # Python's exit hook prints a traceback if it writes to this thread's pipe while the thread closes it.
                manager.join(_CLEANUP_SECONDS_MAX)
            raise


def _initialize_worker() -> None:
    """Make a worker ignore Ctrl-C, which the parent handles, and exit when the parent does."""
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    signal.pthread_sigmask(signal.SIG_UNBLOCK, {signal.SIGINT})
    Thread(target=_exit_with_parent, daemon=True).start()
    gc.disable()  # unpickling the first task imports its modules, whose objects are never garbage


def _run_task[Result](task: Callable[[], Result]) -> Result:
    if not gc.isenabled():  # this is the worker's first task
        gc.freeze()
        gc.enable()
    return task()


def _exit_with_parent() -> None:
    """Exit when the parent process ends. A killed parent cannot stop its workers."""
    parent = multiprocessing.parent_process()
    assert parent is not None
    parent.join()
    os._exit(1)
