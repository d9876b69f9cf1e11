"""The text prompt of a drill (`drill --lines`): answers the trainee's queries and passes actions to the session."""

from collections.abc import Callable

from cluster.core.errors import UsageError
from cluster.text.durations import format_minutes
from cluster.text.escaping import escape_line
from scenarios.drill.engine.alerting import list_alerts
from scenarios.drill.engine.session import DrillSession
from scenarios.drill.model.actions import Verb, parse_action, require_available
from scenarios.drill.model.plan import Plan
from scenarios.drill.model.team import Member
from scenarios.drill.prompt import queries
from scenarios.drill.prompt.batch_states import observed_batches
from scenarios.drill.prompt.log_archive import archive_logs
from scenarios.drill.trainee.overview import SEVERITIES, describe_service
from scenarios.drill.trainee.routes import format_routes
from scenarios.drill.trainee.search import SearchResult
from scenarios.drill.trainee.trends import BatchState, ObservedBatch
from scenarios.spec.model import IncidentSpec

# Action -> (the next action to suggest, the suggestion's text). An action that was already taken is not suggested.
_NEXT_STEPS: dict[str, tuple[Verb, str]] = {
    Verb.ACKNOWLEDGE: (Verb.SEVERITY, "Next, set the severity. Type `severity` to read the policy."),
    Verb.SEVERITY: (Verb.UPDATE, "Next, post a status update with `update TEXT`, and repeat it every few minutes."),
    Verb.UPDATE: (Verb.PIN, "Investigate with `metrics` and `find`, and `pin` the lines that show the cause."),
    Verb.RESOLVE: (Verb.NOTE, "Before the debrief, type `note TEXT` to summarize the root cause and your evidence."),
}


class TextPrompt:
    """Executes typed lines. Create it before the session runs, so that it can keep each batch's log for searches.

    In a team drill, the prompt acts as `member` and has only the permissions of that member's role.
    """

    def __init__(self, session: DrillSession, spec: IncidentSpec, plan: Plan, member: Member | None = None) -> None:
        self._member = member
        self._session = session
        self._spec = spec
        self._plan = plan
        self._archive = archive_logs(session)
        self._queries: dict[str, Callable[[str], list[str]]] = {
            "help": lambda rest: queries.format_help(spec),
            "?": lambda rest: queries.format_help(spec),
            "service": lambda rest: self._query_service(),
            "alerts": lambda rest: self._query_alerts(),
            "metrics": self._query_metrics,
            "ps": lambda rest: [
                f"  {session.progress}",
                *queries.format_processes(self._last_completed_batch().observation),
            ],
            "log": self._query_log,
            "find": self._query_find,
            "changes": lambda rest: queries.format_changes(session.changes, plan),
            "settings": lambda rest: queries.format_settings(plan.ordered_settings(spec), session.visible_settings),
            "causes": lambda rest: [*queries.format_causes(plan), *self._format_detail_question()],
            "pins": lambda rest: queries.format_pins(session.pins),
        }
        # Without an argument, these actions list their choices.
        self._listings: dict[str, Callable[[], list[str]]] = {
            Verb.PIN: lambda: [f"  {' '.join(self._last_completed_batch().observation.files)}"],
            Verb.UNPIN: lambda: queries.format_pins(session.pins),
            Verb.SEVERITY: lambda: [f"  {level}  {meaning}" for level, meaning in SEVERITIES.items()],
            Verb.ANSWER: lambda: [f"  {asked.prompt}" for asked in session.open_questions] or ["  no open question"],
            Verb.DETAIL: lambda: self._format_detail_question() or ["  this drill has no detail question"],
        }

    def execute(self, line: str) -> list[str]:
        """Execute a line and return its output, with control characters escaped. Raise `UsageError` if it fails."""
        verb, rest = queries.split_command(line)
        require_available(verb, self._spec)
        if not verb:
            output = [f"  {self._session.status}"]
        elif verb in self._queries:
            output = self._queries[verb](rest)
        elif verb in self._listings and not rest:
            output = self._listings[verb]()
        else:
            output = self._perform(line)
        return list(map(escape_line, output))

    def _perform(self, line: str) -> list[str]:
        """Perform an action, and return a suggested next step, if any. The session reports the action itself."""
        session = self._session
        action = parse_action(line, self._spec, self._plan.choices)
        recorded_count = len(session.actions)
        result = session.perform(action) if self._member is None else session.perform_as(self._member, action)
        if len(session.actions) == recorded_count:  # `status` and a repeated `ack` are not announced
            return [f"  {result}"]
        if action.verb == Verb.DIAGNOSE and not session.detail_answer:
            return self._format_detail_question()
        next_verb, suggestion = _NEXT_STEPS.get(action.verb, (action.verb, ""))
        if self._member is not None and not self._member.may_perform(next_verb):
            return []
        return [] if any(record.action.verb == next_verb for record in session.actions) else [f"  {suggestion}"]

    def _format_detail_question(self) -> list[str]:
        question = self._session.detail_question
        return [f"  {question} Answer with `detail TEXT`."] if question else []

    def _query_service(self) -> list[str]:
        observations = (batch.observation for batch in observed_batches(self._session))
        return queries.format_service(describe_service(self._spec.drill.service, observations), self._spec.report.goal)

    def _query_metrics(self, phrase: str) -> list[str]:
        batches = observed_batches(self._session)
        lines = queries.format_metrics(batches, phrase)
        if phrase or not batches or not batches[-1].observation.routes:
            return lines
        observation = batches[-1].observation
        return [*(f"  {line}" for line in format_routes(observation.routes, observation.queues)), "", *lines]

    def _query_alerts(self) -> list[str]:
        session = self._session
        alerts = list_alerts(session.alerts, session.alert_states, session.batches)
        return queries.format_alerts(alerts)

    def _last_completed_batch(self) -> ObservedBatch:
        completed = [batch for batch in observed_batches(self._session) if batch.state != BatchState.RUNNING]
        if not completed:
            raise UsageError("no results yet; try again in a few seconds")
        return completed[-1]

    def _query_log(self, argument: str) -> list[str]:
        name, _, phrase = argument.partition(" ")
        batch = self._last_completed_batch()
        return [f"  {self._session.progress}", *queries.format_log(batch, name, phrase)]

    def _query_find(self, argument: str) -> list[str]:
        """Search the completed batches and the running one. If they reuse IDs, list the matches of only one."""
        session = self._session
        phrase, number = queries.split_batch_option(argument)
        batches = observed_batches(session)
        result = self._search(phrase)
        if not number and not session.pace.has_steady_traffic:
            number = result.choose_batch(batches)
        if not number:
            return [f"  {session.progress}", *queries.format_search(result)]
        batch = {batch.number: batch for batch in batches}.get(number)  # a rerun replaces the first run
        if batch is None:
            raise UsageError(f"find: batch {number} has not started")
        lines = [f"  {self._describe_batch(batch)}", *queries.format_search(self._search(phrase, number))]
        if not session.pace.has_steady_traffic:
            lines += queries.format_other_batches(result, number)
        return lines

    def _search(self, phrase: str, batch_number: int | None = None) -> SearchResult:
        """Search every batch, or only the one with `batch_number`."""
        session = self._session
        completed = [batch for batch in session.batches if batch_number in (None, batch.number)]
        result = self._archive.search(completed, phrase)
        running = session.live_observation
        current = session.current_batch
        if running is not None and current is not None and batch_number in (None, current.number):
            result = result.with_batch(current.number, running)
        return result

    def _describe_batch(self, batch: ObservedBatch) -> str:
        if batch.state == BatchState.RUNNING:
            return f"batch {batch.number}, running since {format_minutes(batch.observation.setup_s)}"
        result = next(result for result in reversed(self._session.batches) if result.number == batch.number)
        return f"batch {batch.number}, {self._session.summarize_batch(result)}"
