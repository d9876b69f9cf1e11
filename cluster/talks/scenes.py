"""Turns a step's take into a scene: finds where the step stops, checks its expectations and fills in its caption."""

from __future__ import annotations

from collections.abc import Sequence
from functools import cache
from typing import NamedTuple

from cluster.causes.lab.recorded_run import RecordedRun
from cluster.causes.picture.clip import Footage
from cluster.causes.picture.episodes import find_newest_rumour
from cluster.causes.picture.focus import RAFT, RUMOUR, SUSPICION, Focus
from cluster.commands import model, parse
from cluster.core.errors import UsageError
from cluster.core.types import Micros, NodeId
from cluster.talks.conditions import Condition
from cluster.talks.talk import Step
from cluster.talks.values import Lookup, Observation, fill
from cluster.telemetry.input_kinds import COMMAND
from cluster.telemetry.view import ClusterView

# The commands that mark the start and the end of each take, and so let a recording be cut into the same takes.
START_MARKER = "messages on"
END_MARKER = "freeze"


class Scene(NamedTuple):
    """A step that went as scripted. `cluster` is the lab after it, and `why_topic` is what the `W` key asks about."""

    step: Step
    caption: str
    commands: tuple[str, ...]
    run: RecordedRun
    footage: Footage
    focus: Focus
    cluster: ClusterView
    why_topic: str


def collect_values(scenes: Sequence[Scene]) -> dict[str, Lookup]:
    """Return the values of the steps that have an ID."""
    return {
        scene.step.id.lower(): cache(Observation(scene.footage, scene.focus.peer)) for scene in scenes if scene.step.id
    }


class Take:
    """A step that began at the host time `began_us`, after the `earlier` scenes of its part."""

    def __init__(self, step: Step, earlier: Sequence[Scene], run: RecordedRun, began_us: Micros) -> None:
        self._step = step
        self._run = run
        self._began_us = began_us
        self._values = collect_values(earlier)
        # The lab runs on briefly after a stop. A step without commands includes that time, so that it misses nothing.
        self._previous_stop = earlier[-1].footage.last_step if earlier and not (step.do or step.prepare) else None
        self._until = Condition(step.until, self._values) if step.until else None
        self._tested_step = 0
        self._peer: NodeId = fill(step.peer, self._values).lower()
        self.commands = tuple(fill(line, self._values) for line in step.do)

    def has_stopped(self, at_us: Micros) -> bool:
        """Return whether the step has reached its stop. Call it with increasing times, until it returns True."""
        footage = self._cut(at_us)
        since_step, self._tested_step = self._tested_step, footage.last_step
        return self._until is None or self._until.find_stop(footage, self._peer, since_step) is not None

    def build_scene(self, ended_us: Micros, cluster: ClusterView) -> Scene:
        """Return the scene. Raise `UsageError` if the step did not go as scripted."""
        footage = self._cut(ended_us)
        if self._until is not None:
            stop = self._until.find_stop(footage, self._peer)
            if stop is None:
                raise UsageError(f"until: {self._until.describe_miss(footage, self._peer)}")
            footage = footage._replace(last_step=stop)
        for text in self._step.expect:
            if not (expectation := Condition(text, self._values)).holds(footage, self._peer):
                raise UsageError(f"expect: {expectation.describe_miss(footage, self._peer)}")
        observation = Observation(footage, self._peer)
        caption = fill(" ".join(self._step.caption.split()), {**self._values, "": observation})
        rumour = find_newest_rumour(footage.trace, footage.last_step)
        protocol = {"rumor": RUMOUR, "spread": RUMOUR, "suspicion": SUSPICION, "phi": SUSPICION}.get(
            self._step.view, RAFT
        )
        focus = Focus(protocol, self._peer, rumour)
        topic = self._choose_why_topic(protocol, observation)
        return Scene(self._step, caption, self.commands, self._run, footage, focus, cluster, topic)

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
        command = parse(self.commands[0]) if self.commands else None
        effect = None
        if isinstance(command, model.Rumour):
            effect = next((turn.step for turn in run.trace.turns_after(marked) if turn.input_kind == COMMAND), None)
        elif isinstance(command, model.FaultChange):
            effect = next((event.step for event in run.trace.events if event.step > marked), None)
        return (marked, run.to_trace_time(self._began_us)) if effect is None else (effect - 1, run.at_us(effect))

    def _choose_why_topic(self, protocol: str, observation: Observation) -> str:
        if observation("violations"):
            return "violation"
        if protocol == RUMOUR:
            return "rumor"
        if protocol == SUSPICION:
            return f"{self._peer} {'' if observation('silence') else 'not '}suspected"
        conditions = [Condition(text, self._values) for text in (*self._step.expect, self._step.until) if text]
        return next((each.pattern.text for each in conditions if each.pattern and not each.is_negated), "leader")
