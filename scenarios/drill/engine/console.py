"""The on-call console of a drill: validates and performs the trainee's actions, whether typed or scripted.

The `Journal` records what happens, and *announces* it to listeners as text.

The `resolve` command declares the incident over. It is *accepted* if the latest batch was clean. The incident is
*resolved* once a second clean batch has confirmed the recovery.
"""

import asyncio
from collections.abc import Callable, Iterator, Sequence

from msgspec import UNSET
from msgspec.structs import replace

from cluster.commands.words import did_you_mean
from cluster.core.errors import UsageError
from scenarios.drill.engine.changes import hide_original_values, hide_unlisted_releases, list_changes
from scenarios.drill.engine.driver import DeferredEffect, Driver, Servers
from scenarios.drill.engine.journal import Journal
from scenarios.drill.engine.pace import Pace
from scenarios.drill.model.action_records import ActionOutcome, ActionRecord, current_pins, last_action
from scenarios.drill.model.actions import LATEST_RELEASE, NO_SHELL, DrillAction, LineId, Verb, to_display_name
from scenarios.drill.model.batch_result import BatchResult
from scenarios.drill.model.log_lines import ObservedLine
from scenarios.drill.model.plan import Plan
from scenarios.drill.model.questions import parse_answer
from scenarios.drill.model.recovery import is_resolve_accepted
from scenarios.drill.model.setting_change import SettingChange, setting_name
from scenarios.drill.scoring.server_detail import find_rival_names
from scenarios.drill.trainee.observations import BatchObservation, Change

ALREADY_ACKNOWLEDGED = "already acknowledged"
RERUN_NOTICE = "the service will run briefly without your mitigations, for comparison"
_VERBS_REQUIRING_ALERT = (Verb.ACKNOWLEDGE, Verb.HINT, Verb.RESOLVE, Verb.SEVERITY, Verb.UPDATE)


class Console:
    """Applies actions through the driver and records them in the journal.

    Attributes:
        servers: Set only in a server drill.
        has_accepted_resolve: Whether the trainee's last `resolve` command was accepted.
        resolved_event: Set if the incident is resolved at once, without waiting for the result of a batch.
        change_event: Set by each change of a setting, and by each restart.
        load_batch: Loads a completed batch's log lines. A UI that caches them sets this to avoid reading the files.
    """

    def __init__(
        self,
        journal: Journal,
        driver: Driver,
        hints: Sequence[str],
        plan: Plan,
        servers: Servers | None = None,
        pace: Pace | None = None,
    ) -> None:
        self.pace = pace or Pace(journal)
        self.servers = servers
        self._plan = plan
        self._journal = journal
        self._driver = driver
        self._hints = hints
        self.has_accepted_resolve = False
        self.resolved_event: asyncio.Event = asyncio.Event()
        self.change_event: asyncio.Event = asyncio.Event()
        self.load_batch: Callable[[BatchResult], BatchObservation] | None = None

    @property
    def resolved(self) -> bool:
        """Whether `resolve` was accepted and the recovery is confirmed."""
        return self.has_accepted_resolve and self._journal.recovered

    @property
    def would_accept_resolve(self) -> bool:
        """Whether a `resolve` command would be accepted now."""
        affected = self._journal.valid_affected_batches
        return bool(affected) and affected[-1].clean

    @property
    def status(self) -> str:
        """The output of the `status` command: the last batch, the last alert and whether it was acknowledged."""
        journal = self._journal
        if not journal.alerts:
            return f"{journal.progress}; no alerts"
        acknowledged = any(record.action.verb == Verb.ACKNOWLEDGE for record in journal.actions)
        state = "acknowledged" if acknowledged else "not acknowledged"
        return f"{journal.progress}; last alert {journal.alerts[-1].name}, {state}"

    @property
    def log_files(self) -> tuple[str, ...]:
        """The log files that have had records so far, and can therefore be pinned as evidence."""
        observations = (*self._journal.observations, self._driver.observe())
        return tuple(dict.fromkeys(file for observation in observations for file in observation.files))

    @property
    def changes(self) -> tuple[Change, ...]:
        """The changes to the service so far, by the trainee and by releases."""
        journal = self._journal
        running = None
        if journal.is_batch_running and journal.batch_began_monotonic_s:
            running = round(journal.batch_offset_s, 3), self._driver.settings
        changes = list_changes(journal.batches, journal.actions, running)
        if self.servers is not None:
            return tuple(sorted((*changes, *self.servers.changes), key=lambda change: change.at_s))
        changes = hide_unlisted_releases(changes, self._plan.unlisted_settings)
        return tuple(hide_original_values(changes)) if self._plan.cause else changes

    @property
    def releases(self) -> dict[str, Change]:
        """The releases so far by their ids, oldest first."""
        return {self._plan.release_id(change.text): change for change in self.changes if change.author == "release"}

    def perform(self, action: DrillAction, actor: str = "", *, is_scripted: bool = False) -> str:
        """Perform an action and return its result, if it has one. Raise `UsageError` if it is not possible now."""
        if action.verb in _VERBS_REQUIRING_ALERT and not self._journal.paged.is_set():
            raise UsageError(f"{to_display_name(action.verb)}: you have not been paged yet")
        if reply := self.reply_without_recording(action):
            return reply
        if action.verb == Verb.SHELL or (action.verb == Verb.RESTART and self.servers is not None):
            return self._run_command(action)
        if action.verb in (Verb.MITIGATE, Verb.ROLLBACK, Verb.RESTART):
            record = self._restart(action) if action.verb == Verb.RESTART else self._change_setting(action)
            if isinstance(record.result, DeferredEffect):
                record = replace(record, result=str(record.result), outcome=ActionOutcome.DEFERRED)
            self._journal.add_action(replace(record, actor=actor or UNSET))
            self.change_event.set()
            return record.result
        effect = ""
        if action.verb == Verb.ANSWER:
            self._check_answer_fits(action.argument)
        elif action.verb == Verb.DETAIL:
            self._ask_which_name(action.argument, is_scripted=is_scripted)
        elif action.verb == Verb.RESOLVE:
            effect = self._resolve()
        elif action.verb == Verb.HINT:
            action = replace(action, argument=self._next_hint())
        elif action.verb in (Verb.PIN, Verb.UNPIN):
            target, effect = self._resolve_pin(action)
            action = replace(action, argument=target)
        self._journal.add_action(ActionRecord(self._journal.now_s(), action, effect, actor=actor or UNSET))
        return effect

    def _ask_which_name(self, answer: str, *, is_scripted: bool) -> None:
        if self.servers is not None and (names := find_rival_names(answer, self.servers.outcome.detail_candidates)):
            question = f"detail: which is at fault, {' or '.join(names)}? Name only that one"
            if not is_scripted:  # a script cannot reply, so its sentence is scored
                raise UsageError(question)
            self._journal.announce(question)

    def _run_command(self, action: DrillAction) -> str:
        """Submit a shell command or a server's restart. The driver records it when it runs."""
        if self.servers is None:
            raise UsageError(NO_SHELL)
        if action.verb == Verb.RESTART:
            return self._driver.restart(action.argument)
        return self.servers.submit_command(action.argument)

    def _change_setting(self, action: DrillAction) -> ActionRecord:
        release = ""
        if action.verb == Verb.ROLLBACK:
            release, change = self._find_rollback(action.argument)
            action = replace(action, verb=Verb.MITIGATE.value, argument=change)
        name = setting_name(action.argument)
        before = self._driver.settings[name]
        effect = self._driver.apply_mitigation(action.argument)
        previous = before if self._driver.settings[name] != before else ""
        return ActionRecord(self._journal.now_s(), action, effect, previous=previous, release=release)

    def _restart(self, action: DrillAction) -> ActionRecord:
        is_down = any(
            process.name == action.argument and not process.up for process in self._driver.observe().processes
        )
        effect = self._driver.restart(action.argument)
        outcome = ActionOutcome.RESTARTED_DOWN_PROCESS if is_down else ActionOutcome.NONE
        return ActionRecord(self._journal.now_s(), action, effect, outcome=outcome)

    def reply_without_recording(self, action: DrillAction) -> str:
        """Return the reply to an action that changes nothing: `status` or a repeated `ack`. Return "" for any other.

        Such an action is neither recorded nor announced, so the caller shows the reply.
        """
        if action.verb == Verb.STATUS:
            return self.status
        if action.verb == Verb.ACKNOWLEDGE and (earlier := last_action(self._journal.actions, Verb.ACKNOWLEDGE)):
            return f"{ALREADY_ACKNOWLEDGED} by {earlier.actor}" if earlier.actor else ALREADY_ACKNOWLEDGED
        return ""

    def perform_scripted(self, action: DrillAction) -> str:
        """Perform an action from a script. Announce and return an error instead of raising, since it cannot retry."""
        try:
            if reply := self.reply_without_recording(action):
                self._journal.announce(reply)
            else:
                self.perform(action, is_scripted=True)
        except UsageError as error:
            self._journal.announce(str(error))
            return str(error)
        return ""

    def restore_from_journal(self) -> None:
        """Recompute the console's state after the journal of an interrupted drill was loaded."""
        request = last_action(self._journal.actions, Verb.RESOLVE)
        self.has_accepted_resolve = request is not None and is_resolve_accepted(
            self._journal.valid_affected_batches, request.at_s
        )

    def _find_rollback(self, argument: str) -> tuple[str, SettingChange]:
        """Return the id of the release that `rollback` names, and the change that undoes it.

        `latest` is the latest release that is still in force, so that repeating the command goes further back.
        """
        releases = self.releases
        undoing = {release: f"{setting_name(change.text)}={change.previous}" for release, change in releases.items()}
        current = {f"{name}={value}" for name, value in self._driver.settings.items()}
        in_force = [release for release, change in undoing.items() if change not in current]
        release = in_force[-1] if argument == LATEST_RELEASE and in_force else argument
        if release in in_force:
            return release, undoing[release]
        if release in releases:
            raise UsageError(f"rollback: {release} is already rolled back")
        if not in_force:
            raise UsageError("rollback: there is no release to roll back")
        raise UsageError(f"rollback: unknown release {release}; choose from {', '.join(in_force)}")

    def _check_answer_fits(self, text: str) -> None:
        questions = self._journal.questions
        if not questions:
            raise UsageError("answer: no stakeholder has asked a question; to give a diagnosis, use `diagnose`")
        if all(question.topic != parse_answer(text).topic for question in questions):
            asked = " ".join(question.prompt for question in questions)
            raise UsageError(f"answer: {text!r} does not fit. {asked}")

    def _resolve_pin(self, action: DrillAction) -> tuple[str, str]:
        """Return the target of a `pin` or `unpin`, and the text to record with it."""
        argument = self._journal.mask(action.argument)  # as the lines are
        if action.verb == Verb.PIN:
            return self._find_pin_target(argument)
        return self._find_pin_to_remove(argument), ""

    def _find_pin_target(self, argument: str) -> tuple[str, str]:
        """Convert the argument of a `pin` command to (line id, line text), or to (file, "") for a whole log file.

        Raise `UsageError` if there is no such line or file.
        """
        if line_id := LineId.parse(argument):
            if line := self._find_line(line_id):
                return argument, line.text
            raise UsageError(f"pin: there is no log line {argument}; expected BATCH:FILE:LINE as shown in the log")
        file, _, phrase = argument.partition(" ")
        self._check_log_file(file)
        if not phrase:
            return file, ""
        for number, lines in self._lines_by_batch():
            for line in reversed(lines):
                if line.file == file and line.mentions(phrase):
                    return str(LineId(number, file, line.number)), line.text
        raise UsageError(f"pin: no line of {file} contains {phrase!r}; try a shorter phrase")

    def _find_line(self, line_id: LineId) -> ObservedLine | None:
        lines = (line for _, batch_lines in self._lines_by_batch(line_id.batch) for line in batch_lines)
        return next((line for line in lines if (line.file, line.number) == (line_id.file, line_id.number)), None)

    def _lines_by_batch(self, batch_number: int | None = None) -> Iterator[tuple[int, Sequence[ObservedLine]]]:
        """Yield the number and log lines of each batch, newest first. With `batch_number`, yield only that batch."""
        journal = self._journal
        load_batch = self.load_batch or self._driver.load_observation
        if (
            journal.is_batch_running
            and journal.current_batch is not None
            and batch_number in (None, journal.current_batch.number)
        ):
            yield journal.current_batch.number, self._driver.observe().lines
        for batch, observation in reversed([*zip(journal.batches, journal.observations, strict=False)]):
            if batch_number in (None, batch.number):
                yield batch.number, observation.lines or load_batch(batch).lines

    def _find_pin_to_remove(self, argument: str) -> str:
        """Return the latest pin that matches the argument of an `unpin` command. Raise `UsageError` if none does."""
        pins = current_pins(self._journal.actions)
        if argument in pins:
            return argument
        file, _, phrase = argument.partition(" ")
        for target, record in reversed(pins.items()):
            line_id = LineId.parse(target)
            if line_id is None or line_id.file != file:
                continue
            if phrase.lower() in record.result.lower() or (
                (line := self._find_line(line_id)) and line.mentions(phrase)
            ):
                return target
        raise UsageError(f"unpin: {argument!r} is not pinned; pinned: {', '.join(pins) or 'nothing'}")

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
        self.has_accepted_resolve = self.would_accept_resolve
        if not self.has_accepted_resolve:
            if self._journal.batches and self._journal.batches[-1].invalid:
                return "rejected: recovery is unknown, because the last period was not scored; try again shortly"
            return "rejected: the service has not recovered yet; wait until it shows no impact"
        if not self._journal.recovered:
            return "pending: the service must stay healthy a little longer"
        comparison = f"; {RERUN_NOTICE}" if self._driver.needs_unmitigated_rerun else ""
        if self._journal.is_batch_running and not self.pace.may_drop_batch():
            return f"pending: waiting for the current requests to confirm recovery{comparison}"
        self.resolved_event.set()
        return f"incident resolved{comparison}"
