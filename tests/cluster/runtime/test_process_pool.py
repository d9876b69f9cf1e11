"""The workers of a pool leave Ctrl-C to their parent."""

import multiprocessing
import os
import signal

import pytest

from cluster.runtime.process_pool import process_pool


@pytest.mark.exhaustive
def test_worker_survives_ctrl_c_while_it_starts():
    others = set(multiprocessing.active_children())
    with process_pool(1, "spawn") as pool:
        future = pool.submit(signal.pthread_sigmask, signal.SIG_BLOCK, ())
        [worker] = set(multiprocessing.active_children()) - others
        os.kill(worker.pid, signal.SIGINT)
        assert signal.SIGINT not in future.result()
