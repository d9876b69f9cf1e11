"""Stands in for a live lab: an unsteered simulation, whose seed the re-enactment does not know."""

from functools import cache

from msgspec.structs import replace

from cluster.commands.zone_options import parse_zones
from cluster.sim.run import run
from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from cluster.telemetry.events import FaultBegan, RoleReported
from cluster.telemetry.history.history_line import HistoryLine


def list_events(setup):
    events = []
    run(setup, events.append)
    return [event for event in events if not isinstance(event, HistoryLine)]


@cache
def play(script, seed=100, nodes=3, bugs=(), zones=""):
    """Return the events of a script, whose lines are separated by semicolons."""
    setup = Setup(
        seed=seed,
        nodes=nodes,
        steps=1,
        schedule=(),
        uniform_environment=True,
        tuning=(("detector", "akka"),),
        injected_bugs=bugs,
        keep_going=True,
        zones=parse_zones(zones),
    )
    lines = compile_script("at 0 workload 40\n" + script.replace(";", "\n"), "script", setup.members, setup.zones)
    lab, *events = list_events(replace(setup, script=lines))
    return (replace(lab, profile=setup.zones.default_profile), *events)


def is_election(event):
    return isinstance(event, RoleReported) and event.role == "leader"


def list_leaders(events):
    return [(event.term, event.node) for event in events if is_election(event)]


def list_faults(events):
    return [event for event in events if isinstance(event, FaultBegan)]
