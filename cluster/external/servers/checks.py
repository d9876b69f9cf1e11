"""`ApplicationChecks`: runs the `[check.NAME]` commands of a server file, in real and in virtual time.

A check runs once before the drivers start, where a failure is an error in the file, and again after the faults have
ended and the drivers have stopped. Only that last run can give a verdict.
"""

from __future__ import annotations

import asyncio
import os
from collections import Counter
from collections.abc import Callable, Sequence

from cluster.check.violation import OK, UNKNOWN, VIOLATED
from cluster.commands.targets import CLIENT
from cluster.core.types import SECOND
from cluster.external.application.work import WorkTally
from cluster.external.protocol.control import ProblemKind, RouterSpec
from cluster.external.protocol.outbox import Outbox
from cluster.external.proxy.links import LinkCounters
from cluster.external.router.live_clock import LiveClock
from cluster.external.servers.probes import COMMAND_RUNNER
from cluster.server_file.model import Check
from cluster.server_file.passwords import mask_passwords
from cluster.telemetry.events import CheckStatusChanged
from cluster.text.phrases import format_count
from cluster.text.plaintext import mask_controls

_DRAIN_S = 1.0  # for the servers to finish the drivers' last requests
# Each attempt starts a process, which costs the simulator far more than waiting does, so the interval doubles.
_FIRST_RETRY_S = 0.5
_RETRY_MAX_S = 10.0
_OUTPUT_BYTES_MAX = 1 << 20
_EVIDENCE_CHARS_MAX = 200  # it is a headline


class ApplicationChecks:
    """`list_links` returns the traffic counters so far. `tally` counts only between the two runs of the checks."""

    def __init__(
        self,
        spec: RouterSpec,
        clock: LiveClock,
        outbox: Outbox,
        list_links: Callable[[], Sequence[LinkCounters]],
        tally: WorkTally,
    ) -> None:
        self._spec = spec
        self._clock = clock
        self._outbox = outbox
        self._list_links = list_links
        self._tally = tally
        self._sent_before_work = Counter[str]()

    def _count_sent(self) -> Counter[str]:
        counts = Counter[str]()
        for link in self._list_links():
            counts[link.source] += link.reads if link.target in (CLIENT, *self._spec.nodes) else 0
        return counts

    def _warn_of_unused_servers(self) -> None:
        """A check of a database that the application has never reached passes all too easily."""
        sent = self._count_sent() - self._sent_before_work
        for server in self._spec.servers:
            if server.proxied and not sent[server.node]:
                text = f"{server.name} served no request during the work; check that programs connect to its proxy port"
                self._outbox.report_problem("", f"unused {server.name}", text, ProblemKind.WARNING)

    async def run_first(self) -> None:
        """Report the first check that fails as an error in the file."""
        for check in self._spec.checks:
            state, evidence = await self._run_until_true(check) if check.runs_first else (OK, "")
            if state != OK:
                text = (
                    f"{check.table} failed before the work began: {evidence}; a check must print nothing and exit "
                    "with 0, so correct it, or set precheck = false if it can pass only after the work"
                )
                self._outbox.report_problem("", check.name, text, ProblemKind.MISCONFIGURED)
                return
            self._outbox.emit(CheckStatusChanged(self._clock.machine_us, check.name, OK, "", checked_count=0))
        self._sent_before_work = self._count_sent()
        self._tally.is_counting = True

    async def run_last(self) -> None:
        if not self._spec.checks:
            return
        await asyncio.sleep(_DRAIN_S)
        self._tally.is_counting = False
        self._warn_of_unused_servers()
        # The checks that wait come first, so that the others also see what the application does while it catches up.
        for check in sorted(self._spec.checks, key=lambda each: not each.within_us):
            state, evidence = await self._run_until_true(check)
            self._clock.update()
            self._outbox.emit(CheckStatusChanged(self._clock.machine_us, check.name, state, evidence, checked_count=1))

    async def _run_until_true(self, check: Check) -> tuple[str, str]:
        now_s = asyncio.get_running_loop().time
        deadline_s = now_s() + check.within_us / SECOND
        interval_s = _FIRST_RETRY_S
        while True:
            is_last = now_s() >= deadline_s
            state, evidence = await self._run(check)
            if state == OK or is_last:
                return state, evidence
            await asyncio.sleep(max(0, min(interval_s, deadline_s - now_s())))
            interval_s = min(2 * interval_s, _RETRY_MAX_S)

    async def _run(self, check: Check) -> tuple[str, str]:
        """Return the check's state and its evidence."""
        timeout_s = self._spec.options.init_timeout_us / SECOND
        program = os.path.basename(check.command[0])
        command = ("/bin/sh", "-c", 'cd "$0" && exec "$@"', check.cwd, *check.command) if check.cwd else check.command
        try:
            async with asyncio.timeout(timeout_s):
                status, output = await COMMAND_RUNNER.get()(command, check.env, _OUTPUT_BYTES_MAX)
        except TimeoutError:
            return UNKNOWN, f"{program} did not finish within {timeout_s:g} s (ready_timeout)"
        except OSError as error:
            return UNKNOWN, f"cannot execute {program}: {error.strerror}"
        text = _summarize(mask_passwords(output.decode(errors="replace"), check.masked))
        if status:
            ending = f"exited with {status}" if status > 0 else f"was killed by signal {-status}"
            text = f"{text} ({program} {ending})" if text else f"{program} {ending}"
        return (VIOLATED if text else OK), text


def _summarize(output: str) -> str:
    """Return the line of a check's output that says most, and the number of the others."""
    lines = [line for line in output.splitlines() if line.strip()]
    if not lines:
        return ""
    if "Traceback (most recent call last):" in lines:
        lines = lines[-1:]
    text = mask_controls(" ".join(lines[0].split()))
    text = text if len(text) <= _EVIDENCE_CHARS_MAX else f"{text[:_EVIDENCE_CHARS_MAX]}…"
    return text + (f" (and {format_count(len(lines) - 1, 'more line')})" if lines[1:] else "")
