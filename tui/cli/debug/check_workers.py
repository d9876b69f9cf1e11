"""Checks several history files on several cores, with the same output as checking them one after another.

Only small regular files go to the workers. The calling process checks the others when their turn comes, so that it can
show their progress and only one large history is in memory at a time.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, contextmanager, redirect_stderr, redirect_stdout
from io import StringIO
from typing import TypeVar

from cluster.runtime.platform.system import usable_core_count
from cluster.text.input_limits import MIB

_WORKERS_MAX = 8
_FILE_BYTES_MAX = 16 * MIB

Result = TypeVar("Result")


@contextmanager
def check_in_workers(check: Callable[[str], Result], paths: Sequence[str]) -> Iterator[Callable[[str], Result]]:
    """Start to run `check` on `paths`, and provide a replacement for `check` that uses the workers' results.

    The replacement waits for the result of one path, and prints what `check` printed in the worker.
    """
    small_files = [path for path in dict.fromkeys(paths) if _is_small_file(path)]
    jobs = min(usable_core_count(), len(small_files), _WORKERS_MAX)
    if jobs < 2:
        yield check
        return
    from cluster.runtime.process_pool import process_pool  # slow to import

    with ExitStack() as stack:
        try:
            pool = stack.enter_context(process_pool(jobs, "fork"))
        except (OSError, NotImplementedError):  # some containers lack the semaphores that a pool needs
            futures = {}
        else:
            futures = {path: pool.submit(_capture_output, check, path) for path in small_files}

        def result_of(path: str) -> Result:
            if path not in futures:
                return check(path)
            result, output, errors = futures[path].result()
            print(errors, end="", file=sys.stderr, flush=True)
            print(output, end="", flush=True)
            return result

        yield result_of


def _is_small_file(path: str) -> bool:
    return path != "-" and os.path.isfile(path) and os.path.getsize(path) <= _FILE_BYTES_MAX


def _capture_output(check: Callable[[str], Result], path: str) -> tuple[Result, str, str]:
    with redirect_stdout(StringIO()) as output, redirect_stderr(StringIO()) as errors:
        return check(path), output.getvalue(), errors.getvalue()
