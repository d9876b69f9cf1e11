"""The on-call console of a drill: validates and performs the trainee's actions, whether typed or scripted.

A batch is one run of the service's workload. It is clean if it had no violations and served enough requests. The
`Driver` runs the service, and the `Journal` records what happens in the drill.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from msgspec.structs import replace

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.drill.actions import DrillAction, Verb, command_name
from scenarios.drill.driver import Driver
from scenarios.drill.journal import Journal
from scenarios.drill.scoring import ActionRecord

COMPARISON_NOTICE = "one more request batch will run without your mitigations, for comparison"


class Console:
    """Applies actions through the driver and records them in the journal.

    Attributes:
        resolve_requested: Whether the last `resolve` was accepted, which requires that the latest batch was clean.
        resolved_while_idle: Set when `resolve` succeeds between two batches, so that the session stops waiting.
    """

    def __init__(self, journal: Journal, driver: Driver, hints: Sequence[str]) -> None:
        self._journal = journal
        self._driver = driver
        self._hints = hints
        self.resolve_requested = False
        self.resolved_while_idle = asyncio.Event()

    @property
    def resolved(self) -> bool:
        """Whether the trainee has resolved the incident and the service has recovered."""
        return self.resolve_requested and self._journal.recovered

    @property
    def status(self) -> str:
        """The output of the `status` command: the last batch and the state of the page."""
        journal = self._journal
        if not journal.alerts:
            return f"{journal.progress}; no alerts"
        acknowledged = any(record.action.verb == Verb.ACKNOWLEDGE for record in journal.actions)
        state = "acknowledged" if acknowledged else "not acknowledged"
        return f"{journal.progress}; last alert {journal.alerts[-1].name}, {state}"

    @property
    def log_files(self) -> tuple[str, ...]:
        """The log files that have had records so far, and can therefore be pinned."""
        observations = (*self._journal.observations, self._driver.observe())
        return tuple(dict.fromkeys(file for observation in observations for file in observation.files))

    def perform(self, action: DrillAction) -> str:
        """Perform an action and return its result, if it has one. Raise `UsageError` if it is not possible now."""
        if action.verb == Verb.STATUS:
            return self.status
        if action.verb in (Verb.ACKNOWLEDGE, Verb.HINT, Verb.RESOLVE) and not self._journal.paged.is_set():
            raise UsageError(f"{command_name(action.verb)}: you have not been paged yet")
        effect = ""
        if action.verb == Verb.MITIGATE:
            effect = self._driver.change_setting(action.argument)
        elif action.verb == Verb.RESTART:
            effect = self._driver.restart(action.argument)
        elif action.verb == Verb.RESOLVE:
            effect = self._resolve()
        elif action.verb == Verb.HINT:
            action = replace(action, argument=self._next_hint())
        elif action.verb == Verb.PIN:
            self._check_log_file(action.argument)
        self._journal.add_action(ActionRecord(self._journal.now_s(), action, effect))
        return effect

    def perform_scripted(self, action: DrillAction) -> None:
        """Perform an action from a script. Errors are announced instead of raised, since a script cannot retry."""
        try:
            result = self.perform(action)
            if action.verb == Verb.STATUS:
                self._journal.announce(result)
        except UsageError as error:
            self._journal.announce(str(error))

    def resume(self) -> None:
        """Recompute `resolve_requested` after the journal was restored."""
        journal = self._journal
        requested_s = max(
            (record.at_s for record in journal.actions if record.action.verb == Verb.RESOLVE), default=0.0
        )
        before = [batch for batch in journal.affected if batch.ended_s <= requested_s]
        self.resolve_requested = bool(before) and before[-1].clean

    def _check_log_file(self, file: str) -> None:
        known = self.log_files
        if known and file not in known:
            raise UsageError(f"unknown log file {file!r}{did_you_mean(file, known)}; choose from {', '.join(known)}")

    def _next_hint(self) -> str:
        given = sum(record.action.verb == Verb.HINT for record in self._journal.actions)
        if given == len(self._hints):
            raise UsageError("hint: you have used all the hints")
        return self._hints[given]

    def _resolve(self) -> str:
        """Handle `resolve` and describe the outcome: rejected, pending or resolved."""
        affected = self._journal.affected
        self.resolve_requested = bool(affected) and affected[-1].clean
        if not self.resolve_requested:
            return "rejected: the service has not recovered yet"
        if not self._journal.recovered:
            return "pending: waiting for a second clean request batch to confirm recovery"
        comparison = f"; {COMPARISON_NOTICE}" if self._driver.needs_comparison else ""
        if self._journal.running:
            return f"pending: waiting for the current request batch to confirm recovery{comparison}"
        self.resolved_while_idle.set()
        return f"incident resolved{comparison}"
