"""Samples short runs whose faults overlap, with and without zones, and records them without the debugger."""

import random
from typing import NamedTuple

from msgspec.structs import replace

from cluster.commands.zone_options import parse_zones
from cluster.core.types import MS
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.sim.turn_recorder import TurnRecorder
from cluster.telemetry.events import FaultBegan
from cluster.telemetry.history.history_line import HistoryLine
from cluster.telemetry.tracing.turns import ExternalEvent, Turn
from tests.audits.runs import FAULT_FORMS, LINKS, PRESETS, SOME_NODES, ZONE_FAULTS

# Most faults of the other audits stop the writes. These mostly slow them down.
_SLOWING_FORMS = (
    ("latency {} {}", LINKS, ("5ms", "30ms", "60ms", "20ms ±10ms")),
    ("disk {} slow {}", SOME_NODES, ("10ms", "40ms", "100ms")),
)
_SETTINGS = ("inflight_max 2", "batch_max 1", "heartbeat-interval 30ms", "pre_vote off")
FAULT_MS = 4_000
_STEPS_PER_CHECK = 100


class Recording(NamedTuple):
    turns: list
    faults: list
    history: list
    step_times_us: list


def sample_setup(seed):
    rng = random.Random(f"slow {seed}")
    preset = rng.choice(("", *PRESETS))
    setup = Setup(seed=seed, nodes=rng.choice((3, 5)), steps=1, fault_kinds=(), clients=1, keep_going=True)
    setup = replace(setup, uniform_environment=rng.random() < 0.8, overrides=("before 1 lab clients",))
    forms = [*FAULT_FORMS, *_SLOWING_FORMS * 6]
    lines = []
    if preset:
        setup = replace(setup, nodes=5, zones=parse_zones(preset))
        names = [f"zone:{name}" for name in setup.zones.names]
        forms += [("{}", [form.format(*rng.sample(names, 2)) for form in ZONE_FAULTS])] * 12
        lines.append(f"at 0ms transfer {rng.choice(names)}")
    if rng.random() < 0.3:
        lines.append(f"at 500ms set {rng.choice(_SETTINGS)} at {rng.choice(('leader', 'n2', 'all'))}")
    for _ in range(rng.choice((0, 1, 1, 1, 2, 2, 3))):
        template, *blanks = rng.choice(forms)
        lines.append(f"at 1000ms {template.format(*map(rng.choice, blanks))} for {FAULT_MS}ms")
    return replace(setup, script=(*lines, "at 60s heal"))


def record(setup, until_us):
    """Simulate a run with only a listener and a recorder, which know nothing of `why slow`."""
    records = []
    events = []
    recorder = TurnRecorder(records.append)
    run = SteppedRun(setup, events.append, recorder)
    while run.world.now < until_us + 2_000 * MS and not run.is_finished:
        run.advance(_STEPS_PER_CHECK)
    return Recording(
        turns=[each for each in records if isinstance(each, Turn)],
        faults=[each.event for each in records if isinstance(each, ExternalEvent) and type(each.event) is FaultBegan],
        history=[event for event in events if isinstance(event, HistoryLine)],
        step_times_us=recorder.step_times_us,
    )
