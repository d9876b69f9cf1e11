"""Simulated runs for the tests of the story."""

from cluster.sim.scripting.script_parsing import compile_script
from cluster.sim.setup import Setup
from cluster.sim.stepped_run import SteppedRun
from cluster.telemetry.history.history_line import HistoryLine


def simulate(script, seconds, seed=0, nodes=5):
    """Return the events of a run's first `seconds`. The script's lines are separated by semicolons."""
    records = simulate_records(script, seconds, seed, nodes, clients=1)
    return [record for record in records if not isinstance(record, HistoryLine)]


def simulate_records(script, seconds, seed, nodes, clients):
    """Return the events and the lines of the client history."""
    names = [f"n{number + 1}" for number in range(nodes)]
    # Only a script that tunes gossip gets it at the rate of a live lab.
    lines = compile_script(f"at 0 tune interval 100ms; {script}; at 500 heal".replace("; ", "\n"), "script", names)
    setup = Setup(
        seed=seed, nodes=nodes, schedule=(), script=lines, uniform_environment=True, clients=clients, think_us=100_000
    )
    events = []
    run = SteppedRun(setup, events.append)
    while run.world.now < seconds * 1e6 and not run.is_finished:
        run.advance(10)
    return events
