"""Continues a simulated scene off script: applies the speaker's action at any of its steps, and lets time run on."""

from typing import Final

from cluster.commands.dialect import zoned_dialect
from cluster.core.types import MS, Micros
from cluster.sim.branches.staged_run import Action, StagedRun, StartTimers, StepListener
from cluster.telemetry.tracing.input_kinds import GOSSIP, HEARTBEAT, HEARTBEAT_RESPONSE, TIMER
from scenarios.talks.loading import check_direction
from scenarios.talks.scenes import Scene, choose_why_topic
from scenarios.talks.simulated import CommandSequence, cut_footage, fork_scene

_ROUTINE_INPUTS: Final = (GOSSIP, HEARTBEAT, HEARTBEAT_RESPONSE, TIMER)
_QUIET_US: Final[Micros] = 5 * MS  # many round trips within a zone


def improvise(scene: Scene, step: int, action: Action | str | None, on_step: StepListener | None = None) -> Scene:
    """Return a scene that starts at `step` with `action`. Raise `UsageError` if that is impossible.

    A text is a line as in a step's `do`. Election timers run, even if the script has turned them off. Unless the line
    itself waits, the scene ends when the next burst of Raft activity is over, or after the longest election timeout.
    """
    step = max(step, scene.acted_step)  # the picture may not have reached the previous action yet
    run = fork_scene(scene, step, on_step)
    if not scene.acted_step:
        run.act(StartTimers())
    step, began_us = run.steps_available, run.now_us
    if isinstance(action, str):
        check_direction(action, list(run.nodes), {}, zoned_dialect(run.setup.zones))
        CommandSequence(run, {}, scene.focus.peer).play([action])
    elif action is not None:
        run.act(action)
    has_waited = run.now_us > began_us
    acted_step = step if has_waited else run.steps_available
    if not has_waited:
        _run_until_quiet(run)
    run.check_states()
    footage = cut_footage(run, step)
    return scene._replace(
        run=run,
        footage=footage,
        why_topic=choose_why_topic(footage, scene.focus),
        drops=run.list_drops(),
        acted_step=acted_step,
    )


def _run_until_quiet(run: StagedRun) -> None:
    active_us = None
    for step in run.run_for(run.setup.policy.raft.election_max_us):
        if any(turn.input_kind not in _ROUTINE_INPUTS for turn in run.trace.turns_at(step)):
            active_us = run.now_us
        elif (
            active_us is not None and run.now_us - active_us >= _QUIET_US + run.read_view().zones.longest_round_trip_us
        ):
            return
