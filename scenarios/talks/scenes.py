"""Turns a step's take into a scene: finds where the step stops, checks its expectations and fills in its caption."""

from collections.abc import Mapping, Sequence
from functools import cache
from typing import Final, NamedTuple

from cluster.commands import model, parse
from cluster.commands.dialect import LAB, Dialect
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.debugger.answers.violations import list_violations
from cluster.debugger.built_in.recorded_run import RecordedRun
from cluster.debugger.debuggable_run import DebuggableRun
from cluster.debugger.picture.clip import Clip, Footage
from cluster.debugger.picture.episodes import find_newest_rumour
from cluster.debugger.picture.focus import RAFT, RUMOUR, SUSPICION, Focus
from cluster.debugger.picture.notes import list_notes
from cluster.telemetry.event_types.command_outcome import CommandOutcome
from cluster.telemetry.events import CommandDone
from cluster.telemetry.tracing.input_kinds import COMMAND
from cluster.telemetry.view import ClusterView
from scenarios.talks.conditions import Condition
from scenarios.talks.talk import Step
from scenarios.talks.values import Lookup, Observation, fill

# The commands that mark the start and the end of each take, and so let a recording be cut into the same takes.
START_MARKER = "messages on"
END_MARKER = "freeze"
STEP_TIMEOUT_S: Final = 30
_PROTOCOL_BY_VIEW: Final = {"rumor": RUMOUR, "spread": RUMOUR, "suspicion": SUSPICION, "phi": SUSPICION}
_EVENTS_IN_ERROR_MAX: Final = 3  # an error must fit in the place of a caption
# The events that `W` explains if a step names none, most notable first.
_NOTABLE_EVENTS: Final = (
    "role leader",
    "truncate",
    "rejected",
    "role",
    "commit of leader",
    "commit",
    "message lost",
    "request",
    "fault",
)


class Scene(NamedTuple):
    """A step that went as scripted.

    Attributes:
        cluster: The lab after the step.
        why_topic: What the `W` key asks about, or "" if nothing has happened.
        overrun: What a live lab did between the stop and the freeze. None if the step is simulated.
        aftermath: What a live lab did outside the footage, in words, or "".
        drops: The step and the id of each message that the script or the speaker has dropped.
        rejection: The command that the cluster rejected as expected, and the reason, or "".
        acted_step: The step of the speaker's latest action, or 0 in a scripted scene.
    """

    step: Step
    caption: str
    commands: tuple[str, ...]
    run: DebuggableRun
    footage: Footage
    focus: Focus
    cluster: ClusterView
    why_topic: str
    question: str = ""
    overrun: Footage | None = None
    aftermath: str = ""
    drops: tuple[tuple[int, int], ...] = ()
    rejection: str = ""
    acted_step: int = 0

    def list_dropped(self, until_step: int) -> set[int]:
        return {number for step, number in self.drops if step <= until_step}

    @property
    def why_step(self) -> int:
        """The step at which to ask about `why_topic`: that of the footage's first violation, or else its last step."""
        trace, _, _, first_step, last_step = self.footage
        steps = (step for step, _ in list_violations(trace) if first_step < step <= last_step)
        return next(steps, last_step)


def collect_values(scenes: Sequence[Scene]) -> dict[str, Lookup]:
    """Return the values of the steps that have an ID."""
    return {
        scene.step.id.lower(): cache(Observation(scene.footage, scene.focus.peer)) for scene in scenes if scene.step.id
    }


def compose_scene(
    step: Step, values: Mapping[str, Lookup], run: DebuggableRun, footage: Footage, cluster: ClusterView
) -> Scene:
    """Return the scene of footage that ends at the step's stop. Raise `UsageError` if an expectation does not hold."""
    peer = fill(step.peer, values).lower()
    for text in step.expect:
        if not (expectation := Condition(text, values)).holds(footage, peer):
            raise UsageError(f"expect: {expectation.describe_miss(footage, peer)}")
    observation = Observation(footage, peer)
    caption = fill(" ".join(step.caption.split()), {**values, "": observation})
    question = fill(" ".join(step.question.split()), values)
    # `to {copies} = 2` is about the step's own values, so it stays as it is written.
    commands = tuple(line if line.lower().split()[0] == "to" else fill(line, values) for line in step.do)
    focus = Focus(
        _PROTOCOL_BY_VIEW.get(step.view, RAFT),
        peer,
        find_newest_rumour(footage.trace, footage.last_step),
        is_detailed=not isinstance(run, RecordedRun),
    )
    topic = choose_why_topic(footage, focus, [Condition(text, values) for text in (*step.expect, step.until) if text])
    return Scene(step, caption, commands, run, footage, focus, cluster, topic, question)


def describe_instead(awaited: Condition, footage: Footage, peer: NodeId, view: str) -> str:
    """Say what happened while a step waited in vain: the last events of its view, and the state that they led to."""
    focus = Focus(_PROTOCOL_BY_VIEW.get(view, RAFT), peer, find_newest_rumour(footage.trace, footage.last_step))
    notes = list_notes(Clip(footage, focus, is_slow_motion=False), footage.first_step)
    newest_first = list(dict.fromkeys(note.text for note in reversed(notes)))
    events = newest_first[:_EVENTS_IN_ERROR_MAX][::-1]
    heading = "Last events" if len(events) < len(newest_first) else "Events"
    text = f"{heading}: {'; '.join(events)}" if events else "No notable events"
    end = Observation(footage, peer)
    if focus.protocol == RAFT:
        text += f". Leader: {end('leader') or 'none'}, commit index: {end('commit') or 0}"
    if awaited.needs_snapshot and end("snapshot") == 0:
        text += ". The log is not compacted: lower snapshot_every and snapshot_trailing"
    return text


def check_rejection(step: Step, values: Mapping[str, Lookup], reason: str) -> str:
    """Return `Scene.rejection`, given why the last command was rejected, or "". Raise `UsageError` on a mismatch."""
    if not step.rejection:
        return ""
    outcome = f"'{fill(step.do[-1], values)}' was {f'rejected: {reason}' if reason else 'accepted'}"
    if (expected := fill(step.rejection, values)).lower() not in reason.lower():
        raise UsageError(f"rejection: expected '{expected}', but {outcome}")
    return outcome


def read_rejection(done: CommandDone) -> str:
    """Return why a lab rejected a command, or "". A command whose effect already holds counts as accepted."""
    return "" if done.ok or done.outcome is CommandOutcome.NEEDLESS else done.answer


def choose_why_topic(footage: Footage, focus: Focus, conditions: Sequence[Condition] = ()) -> str:
    """Return the subject of the footage, preferably one of `conditions`, or "" if it has none."""
    observation = Observation(footage, focus.peer)
    if observation("violations"):
        return "violation"
    if focus.protocol == RUMOUR:
        return "rumor"
    if focus.protocol == SUSPICION:
        return f"{observation.peer} {'' if observation('silence') else 'not '}suspected"
    candidates = [*conditions, *(Condition(text, {}) for text in _NOTABLE_EVENTS)]
    patterns = (each.pattern for each in candidates if not each.is_negated and each.holds(footage, focus.peer))
    return next((pattern.text for pattern in patterns if pattern), "")


class Take:
    """A live step that began at the host time `began_us`, after the `earlier` scenes of its part."""

    def __init__(
        self, step: Step, earlier: Sequence[Scene], run: RecordedRun, began_us: Micros, dialect: Dialect = LAB
    ) -> None:
        self._step = step
        self._dialect = dialect
        self._run = run
        self._began_us = began_us
        self._values = collect_values(earlier)
        # The lab runs on briefly after a stop. A step without commands includes that time, so that it misses nothing.
        self._previous_stop = earlier[-1].footage.last_step if earlier and not (step.do or step.prepare) else None
        overrun = earlier[-1].overrun if earlier and not step.prepare else None
        self._resumed_step = None if overrun is None else overrun.last_step
        self._until = Condition(step.until, self._values) if step.until else None
        self._tested_step = 0
        self._peer: NodeId = fill(step.peer, self._values).lower()
        self.commands = tuple(fill(line, self._values) for line in step.accepted_commands)

    def has_stopped(self, at_us: Micros) -> bool:
        """Return whether the step has reached its stop. Call it with increasing times, until it returns True."""
        footage = self._cut(at_us)
        since_step, self._tested_step = self._tested_step, footage.last_step
        return self._until is None or self._until.find_stop(footage, self._peer, since_step) is not None

    def describe_miss(self, at_us: Micros, when: str) -> str:
        assert self._until is not None, "the step has not stopped"
        footage = self._cut(at_us)
        instead = describe_instead(self._until, footage, self._peer, self._step.view)
        return f"until: {self._until.describe_miss(footage, self._peer)} {when}. {instead}"

    def build_scene(self, ended_us: Micros, cluster: ClusterView, reason: str = "") -> Scene:
        """Return the scene, or raise `UsageError` if the step went wrong. `reason` is that of `check_rejection`."""
        rejection = check_rejection(self._step, self._values, reason)
        footage = self._cut(ended_us)
        frozen_step = footage.last_step
        if self._until is not None:
            stop = self._until.find_stop(footage, self._peer)
            if stop is None:
                raise UsageError(self.describe_miss(ended_us, "before the freeze"))
            footage = footage._replace(last_step=stop)
        scene = compose_scene(self._step, self._values, self._run, footage, cluster)
        overrun = footage._replace(first_step=footage.last_step, last_step=frozen_step)
        return scene._replace(overrun=overrun, aftermath=self._describe_unseen(scene, overrun), rejection=rejection)

    def _describe_unseen(self, scene: Scene, overrun: Footage) -> str:
        """Describe what the lab did between the stop and the freeze, and between its resumption and the start."""
        sentences = []
        if overrun.last_step > overrun.first_step:
            duration = Observation(overrun, self._peer).elapsed()
            events = _list_events(overrun, scene.focus)
            sentences.append(f"The cluster ran {duration} longer{f': {events}' if events else ''}.")
        if self._resumed_step is not None and self._resumed_step < scene.footage.first_step:
            lead_in = Footage(
                overrun.trace, overrun.nodes, self._run.at_us, self._resumed_step, scene.footage.first_step
            )
            if events := _list_events(lead_in, scene.focus):
                sentences.append(f"Just before this step: {events}.")
        return " ".join(sentences)

    def _cut(self, ended_us: Micros) -> Footage:
        run = self._run
        first, began_us = self._find_start()
        last = max(first, run.step_at_host_time(ended_us))
        return Footage(run.trace, run.nodes, lambda step: max(began_us, run.at_us(step)), first, last)

    def _find_start(self) -> tuple[int, Micros]:
        """Return the step before the take, and the take's start time. A first fault or rumor is the exact start."""
        run = self._run
        if self._previous_stop is not None:
            return self._previous_stop, run.at_us(self._previous_stop)
        marked = run.step_at_host_time(self._began_us)
        command = parse(self.commands[0], self._dialect) if self.commands else None
        effect = None
        if isinstance(command, model.Rumour):
            effect = next((turn.step for turn in run.trace.turns_after(marked) if turn.input_kind == COMMAND), None)
        elif isinstance(command, model.FaultChange):
            effect = next((event.step for event in run.trace.events if event.step > marked), None)
        return (marked, run.to_trace_time(self._began_us)) if effect is None else (effect - 1, run.at_us(effect))


def _list_events(footage: Footage, focus: Focus) -> str:
    return "; ".join(note.text for note in list_notes(Clip(footage, focus), footage.first_step))
