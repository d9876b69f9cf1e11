"""Connects the pdb of a simulated node to the terminal, or to the lines of a script on standard input."""

import importlib
import signal
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, redirect_stdout, suppress
from typing import Any, NoReturn

_EXIT_SIGNALS = (signal.SIGTERM, signal.SIGHUP)


class PdbConsole:
    """Reads from `script` if standard input is not a terminal. With `uses_stderr`, standard output stays clean.

    `suspend` takes the terminal from the full-screen debugger.
    """

    def __init__(
        self,
        script: Iterator[str] | None = None,
        *,
        uses_stderr: bool = False,
        suspend: Callable[[], AbstractContextManager[None]] = nullcontext,
    ) -> None:
        self._suspend = suspend
        self._script = script
        self._uses_stderr = uses_stderr

    @contextmanager
    def open(self) -> Iterator[None]:
        # The prompt blocks the full-screen debugger's event loop, which therefore cannot handle signals meanwhile.
        received: list[int] = []

        def end_prompt(number: int, _frame: object) -> NoReturn:
            received.append(number)
            raise KeyboardInterrupt(number)

        handlers = {number: end_prompt for number in _EXIT_SIGNALS if signal.getsignal(number) is not signal.SIG_IGN}
        replacements: dict[signal.Signals, Any] = {
            **handlers,
            signal.SIGINT: signal.default_int_handler,
            signal.SIGTSTP: signal.SIG_DFL,
        }
        suspension = ExitStack()  # in a `with` block, Textual would not resume after an exception
        suspension.enter_context(self._suspend())
        previous = {number: signal.signal(number, handler) for number, handler in replacements.items()}
        wakeup_fd = signal.set_wakeup_fd(-1)
        try:
            with redirect_stdout(sys.stderr if self._uses_stderr else sys.stdout):
                yield
        finally:
            signal.set_wakeup_fd(wakeup_fd)
            for number, handler in previous.items():
                signal.signal(number, handler)
            suspension.close()
            for each in received:
                signal.raise_signal(each)

    def show(self, line: str) -> None:
        print(line, flush=True)

    def read(self, prompt: str) -> str:
        if self._script is not None and not sys.stdin.isatty():
            print(prompt, end="", flush=True)
            line = next(self._script, "quit")
            self.show(line)
            return line
        with suppress(ImportError):
            importlib.import_module("readline")  # gives `input` a history and line editing
        try:
            return input(prompt)
        except EOFError, KeyboardInterrupt:
            self.show("")
            raise
