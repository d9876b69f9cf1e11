"""Answers a question in a worker process, so that the screen stays responsive and the user can cancel it.

All reruns share the run up to the fork, which can be much longer than the rest. The worker simulates that part once,
and then copies itself with `os.fork` for each rerun. The UI process cannot do so, because it has threads.
"""

import gc
import os
import subprocess
import sys
import tempfile
from collections.abc import Callable, Sequence
from functools import partial

import msgspec

from cluster.core.errors import EnvironmentFailed, UsageError
from cluster.runtime.platform.processes import die_with_parent
from cluster.sim.questions.answer import Answer
from cluster.sim.questions.observation import Observation, Observer
from cluster.sim.questions.question import Question
from cluster.sim.questions.reruns import answer_question

_NICENESS = 5  # a live lab may be running, and its nodes must not miss a heartbeat


class _Report(msgspec.Struct, omit_defaults=True):
    """One line of the worker's output: its progress, the answer or an error."""

    done: int = 0
    total: int = 0
    answer: Answer | None = None
    error: str = ""


class QuestionWorker:
    """Starts and cancels the worker. `on_progress(done, total)` counts the reruns, in the thread of `answer`."""

    def __init__(self) -> None:
        self.on_progress: Callable[[int, int], object] = lambda done, total: None
        self._process: subprocess.Popen[bytes] | None = None
        self._is_canceled = False

    def answer(self, question: Question) -> Answer:
        """Block until the answer is known. Raise `UsageError` if there is none, or after `cancel`."""
        argv = (sys.executable, "-P", "-m", __name__, str(os.getpid()))
        with tempfile.TemporaryFile() as request:
            request.write(msgspec.json.encode(question))
            request.seek(0)
            process = subprocess.Popen(argv, stdin=request, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self._process = process
        with process:
            try:
                return self._read_answer(process)
            finally:
                process.kill()

    def _read_answer(self, process: subprocess.Popen[bytes]) -> Answer:
        assert process.stdout is not None, "it is a pipe"
        # A killed worker can leave half a line.
        while not self._is_canceled and (line := process.stdout.readline()).endswith(b"\n"):
            report = msgspec.json.decode(line, type=_Report)
            if report.error:
                raise UsageError(report.error)
            if report.answer is not None:
                return report.answer
            self.on_progress(report.done, report.total)
        if self._is_canceled:
            raise UsageError("the question was canceled")
        raise EnvironmentFailed(f"'what if' failed: its worker process exited with status {process.wait()}")

    def cancel(self) -> None:
        """Make `answer` fail, even if it has not been called yet. Any thread may call this."""
        self._is_canceled = True
        if self._process is not None:
            self._process.kill()


def _observe_in_copy(observer: Observer, overrides: Sequence[str]) -> Observation:
    read_end, write_end = os.pipe()
    pid = os.fork()
    if not pid:
        try:
            # If the worker is killed, nothing must wait for this copy, and its own write must fail.
            os.close(sys.stdout.fileno())
            os.close(read_end)
            with open(write_end, "wb") as pipe:
                pipe.write(msgspec.json.encode(_observe_or_explain(observer, overrides)))
        finally:
            os._exit(0)
    os.close(write_end)
    with open(read_end, "rb") as reply:
        result: Observation | str = msgspec.json.decode(reply.read(), type=Observation | str)
    os.waitpid(pid, 0)
    if isinstance(result, str):
        raise UsageError(result)
    return result


def _observe_or_explain(observer: Observer, overrides: Sequence[str]) -> Observation | str:
    try:
        return observer.observe(overrides)
    except UsageError as error:
        return str(error)


def _send(report: _Report) -> None:
    sys.stdout.buffer.write(msgspec.json.encode(report) + b"\n")
    sys.stdout.buffer.flush()


def _run_worker() -> None:
    die_with_parent(int(sys.argv[1]), watchdog=False)  # without a parent, the next report fails
    os.nice(_NICENESS)
    question = msgspec.json.decode(sys.stdin.buffer.read(), type=Question)
    try:
        observe = partial(_observe_in_copy, Observer(question))
        gc.freeze()  # or else the first collection in each copy would touch, and so duplicate, all of its memory
        answer = answer_question(question, observe, lambda done, total: _send(_Report(done, total)))
        _send(_Report(answer=answer))
    except UsageError as error:
        _send(_Report(error=str(error)))


if __name__ == "__main__":
    _run_worker()
